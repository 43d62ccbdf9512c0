/**
 * The records of the metadata log. A record describes a change that the controller has already decided, so a replay
 * cannot refuse a record. Every node applies either all records of a batch or none of them.
 */
import type { BrokerId, TopicId } from '../base/ids.ts';
import type { BrokerEpoch, LeaderEpoch, LogIndex, PartitionEpoch } from '../base/positions.ts';
import type { Acl, Quota, ScramCredential, ScramMechanism } from './access.ts';
import type {
  BrokerImage,
  BrokerState,
  ConfigResource,
  MetadataAnswer,
  PartitionImage,
  Reassignment,
  RecoveryState,
  RegisteredEndpoints,
  Replica,
} from './image.ts';

/** One log entry: the changes of one or several commands, or a change that the controller made without a command. */
export interface MetadataBatch {
  /**
   * Number of the batch. It must be the number of the previous batch plus 1. Otherwise, an earlier batch is missing
   * from the log, and every node ignores this batch.
   */
  readonly number: number;
  /**
   * The requests that caused the changes. The list is empty if the controller made the changes without a request, for
   * example when it fenced a broker.
   */
  readonly requests: readonly AnsweredRequest[];
  readonly records: readonly MetadataRecord[];
}

export interface AnsweredRequest {
  readonly requestId: string;
  readonly answer: MetadataAnswer;
}

export type MetadataRecord =
  | BrokerRegistered
  | { readonly type: 'broker-state-changed'; readonly brokerId: BrokerId; readonly state: BrokerState }
  | { readonly type: 'broker-draining-set'; readonly brokerId: BrokerId; readonly isDraining: boolean }
  | { readonly type: 'broker-removed'; readonly brokerId: BrokerId }
  /** Sets the endpoint for Kafka clients. The next registration of the broker removes this endpoint. */
  | { readonly type: 'kafka-endpoint-set'; readonly brokerId: BrokerId; readonly endpoint: string }
  | TopicCreatedRecord
  | { readonly type: 'topic-deleted'; readonly topicId: TopicId }
  | PartitionCreated
  | PartitionChanged
  /** If the value is undefined, the record removes the config, and the inherited value applies. */
  | {
      readonly type: 'config-set';
      readonly resource: ConfigResource;
      readonly name: string;
      readonly value: string | undefined;
    }
  /** If `isPresent` is false, the record removes the ACL. */
  | { readonly type: 'acl-set'; readonly acl: Acl; readonly isPresent: boolean }
  | { readonly type: 'credential-set'; readonly credential: ScramCredential }
  /** If `quota` contains no limits, the record deletes the existing quota of the user. */
  | { readonly type: 'quota-set'; readonly quota: Quota }
  | { readonly type: 'credential-removed'; readonly user: string; readonly mechanism: ScramMechanism }
  | { readonly type: 'feature-level-set'; readonly name: string; readonly level: number }
  /** All producer ids below `nextProducerId` have been assigned. */
  | { readonly type: 'producer-ids-allocated'; readonly nextProducerId: number };

export interface TopicCreatedRecord {
  readonly type: 'topic-created';
  readonly topicId: TopicId;
  readonly name: string;
  /** Only a snapshot contains this field. For a record in the log, the revision is the index of the log entry. */
  readonly changedRevision: LogIndex | undefined;
}

/** Registers a broker. The broker stays fenced until it has applied this record. */
export type BrokerRegistered = Omit<
  BrokerImage,
  'brokerEpoch' | 'state' | 'isDraining' | 'endpoints' | 'replicaCount' | 'leaderCount'
> & {
  readonly type: 'broker-registered';
  readonly endpoints: RegisteredEndpoints;
  /** Only a snapshot contains this field. For a record in the log, the broker epoch is the index of the log entry. */
  readonly brokerEpoch: BrokerEpoch | undefined;
};

/**
 * A replica in a record. If the record places a new replica, `placedAt` is undefined, and the replay sets it to the
 * index of the log entry.
 */
export type PlacedReplica = Omit<Replica, 'placedAt'> & { readonly placedAt: LogIndex | undefined };

export interface PartitionCreated {
  readonly type: 'partition-created';
  readonly topicId: TopicId;
  readonly partition: Omit<PartitionImage, 'replicas'> & { readonly replicas: readonly PlacedReplica[] };
}

/** Changes a partition. Fields that the record omits keep their previous values. */
export interface PartitionChanged {
  readonly type: 'partition-changed';
  readonly topicId: TopicId;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly partitionEpoch: PartitionEpoch;
  /** This field requires level 3 of the feature `metadata`. */
  readonly replicas?: readonly PlacedReplica[];
  /** `none` means that the partition has no leader. */
  readonly leader?: BrokerId | 'none';
  readonly inSync?: readonly BrokerId[];
  readonly eligible?: readonly BrokerId[];
  readonly failed?: readonly BrokerId[];
  /** If a record sets both `leader` and the state `recovering`, the record describes an unclean election. */
  readonly recovery?: RecoveryState;
  /** `none` means that the reassignment has ended. This field requires level 4 of the feature `metadata`. */
  readonly reassignment?: Reassignment | 'none';
}
