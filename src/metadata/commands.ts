/**
 * The commands that change the metadata, and the reasons why the controller can refuse them. The controller recognises
 * a retry by its request id, and executes the command only once.
 */
import type { BrokerId, ClusterId, DirectoryId, IncarnationId, TopicId, VoterId } from '../base/ids.ts';
import type { BrokerEpoch, LeaderEpoch, LogIndex, PartitionEpoch } from '../base/positions.ts';
import type { Result } from '../base/result.ts';
import type { Acl, Quota, ScramCredential } from './access.ts';
import type { FeatureDefinition } from './features.ts';
import type {
  ConfigResource,
  ConfigScope,
  FeatureRange,
  MetadataAnswer,
  MetadataImage,
  RecoveryState,
  RegisteredEndpoints,
  TopicImage,
} from './image.ts';
import type { MetadataRecord } from './records.ts';

export interface MetadataRequest {
  /**
   * The request id has 1 to `requestIdLengthMax` characters. The sender uses the same id for all retries of the
   * request.
   */
  readonly requestId: string;
  readonly command: MetadataCommand;
}

export type MetadataCommand =
  | CreateTopic
  | UpdateTopic
  | DeleteTopic
  | UpdateConfigs
  | UpdateFeatures
  | RegisterBroker
  | ShutDownBroker
  | AllocateProducerIds
  | ChangeInSync
  | ReportReplicaFailure
  | ElectLeaders
  | AlterReassignments
  | SetBrokerDraining
  | RemoveBroker
  | UpdateAcls
  | UpdateCredentials
  | SetQuota;

/**
 * A reference with only a name selects the topic that currently has this name. If the reference also has an id, both
 * the name and the id must match.
 */
export type TopicRef =
  | { readonly by: 'name'; readonly name: string; readonly topicId: TopicId | undefined }
  | { readonly by: 'id'; readonly topicId: TopicId };

export interface ConfigChange {
  readonly name: string;
  /** New value of the config. If it is undefined, the command removes the config, and the inherited value applies. */
  readonly value: string | undefined;
}

/** The brokers that store the replicas of a partition. The first broker is the preferred leader. */
export type Assignment = readonly BrokerId[];

export interface CreateTopic {
  readonly type: 'create-topic';
  readonly name: string;
  /**
   * Number of partitions of the new topic. If it is undefined, the controller uses the number of assignments. If there
   * are no assignments either, it uses the cluster config `num.partitions`.
   */
  readonly partitionCount: number | undefined;
  readonly replicationFactor: number | undefined;
  /** If the list is empty, the controller chooses the brokers of the partitions. */
  readonly assignments: readonly Assignment[];
  readonly configs: readonly ConfigChange[];
  readonly ifNotExists: boolean;
  readonly validateOnly: boolean;
}

/** The controller makes either all changes of the command or none of them. */
export interface UpdateTopic {
  readonly type: 'update-topic';
  readonly topic: TopicRef;
  /**
   * New number of partitions, which cannot be lower than the current number. If the value is undefined, the number does
   * not change.
   */
  readonly partitionCount: number | undefined;
  /**
   * A new replication factor starts reassignments, which copy the records to the added replicas. If the value is
   * undefined, the partitions keep their replicas.
   */
  readonly replicationFactor?: number | undefined;
  /** If the list is empty, the controller chooses the brokers of the new partitions. */
  readonly assignments: readonly Assignment[];
  readonly configs: readonly ConfigChange[];
  /**
   * The controller refuses the command if `changedRevision` of the topic differs from this value. If the value is
   * undefined, the controller does not compare the revisions.
   */
  readonly expectedRevision: LogIndex | undefined;
  readonly validateOnly: boolean;
}

export interface DeleteTopic {
  readonly type: 'delete-topic';
  readonly topic: TopicRef;
  readonly ifExists: boolean;
  readonly expectedRevision: LogIndex | undefined;
  readonly validateOnly: boolean;
}

/** Changes configs of the cluster, a broker or a group. The command `update-topic` changes the configs of a topic. */
export interface UpdateConfigs {
  readonly type: 'update-configs';
  readonly resource: Exclude<ConfigResource, { readonly scope: 'topic' }>;
  readonly configs: readonly ConfigChange[];
  readonly validateOnly: boolean;
}

export interface UpdateFeatures {
  readonly type: 'update-features';
  readonly updates: readonly FeatureUpdate[];
  readonly validateOnly: boolean;
}

export interface FeatureUpdate {
  readonly name: string;
  readonly level: number;
  readonly allowDowngrade: boolean;
}

export interface RegisterBroker {
  readonly type: 'register-broker';
  readonly brokerId: BrokerId;
  readonly clusterId: ClusterId;
  readonly incarnation: IncarnationId;
  readonly directories: readonly DirectoryId[];
  readonly rack: string | undefined;
  readonly endpoints: RegisteredEndpoints;
  readonly features: readonly FeatureRange[];
}

export interface ShutDownBroker {
  readonly type: 'shut-down-broker';
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
}

export interface AllocateProducerIds {
  readonly type: 'allocate-producer-ids';
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  /**
   * First producer id of a new cluster. If the cluster has already assigned producer ids, the controller ignores this
   * field.
   */
  readonly firstIdMin: number;
}

/**
 * Changes the in-sync replicas of partitions. The controller accepts or rejects the change of each partition
 * separately.
 */
export interface ChangeInSync {
  readonly type: 'change-in-sync';
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  /** The list contains 1 to `partitionChangesMax` changes, and at most one change for each partition. */
  readonly changes: readonly InSyncChange[];
}

/**
 * New in-sync replicas of a partition. The controller accepts them only if `leaderEpoch` and `partitionEpoch` are still
 * current.
 */
export interface InSyncChange {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  readonly partitionEpoch: PartitionEpoch;
  readonly members: readonly InSyncMember[];
  readonly recovery: RecoveryState;
}

/**
 * A replica that the leader proposes as in sync. The controller compares `brokerEpoch` and `placedAt` with the
 * metadata, because the broker may have restarted or the replica may have moved since the proposal (KIP-903).
 */
export interface InSyncMember {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly placedAt: LogIndex;
}

export interface ReportReplicaFailure {
  readonly type: 'report-replica-failure';
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  /**
   * The list contains 1 to `partitionChangesMax` replicas. The controller ignores a reported failure if the leader
   * epoch of the partition has changed since the failure.
   */
  readonly partitions: readonly FailedReplica[];
}

export interface FailedReplica {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly leaderEpoch: LeaderEpoch;
  /**
   * True if the replica may have lost acknowledged records, and therefore must not be an eligible leader replica (ELR).
   */
  readonly hasLost: boolean;
  /** True if the replica has recovered and is no longer marked as failed. */
  readonly isBack: boolean;
}

export interface ElectLeaders {
  readonly type: 'elect-leaders';
  /**
   * `preferred` elects the preferred leader, which is the first replica of the partition. `unclean` elects a leader for
   * each partition without a leader, even if the new leader may lack acknowledged records.
   */
  readonly election: 'preferred' | 'unclean';
  /** If the topic is undefined, the command selects all topics. */
  readonly topic: TopicRef | undefined;
  /** An empty list selects all partitions of the topic. */
  readonly partitions: readonly number[];
  readonly validateOnly: boolean;
}

export interface AlterReassignments {
  readonly type: 'alter-reassignments';
  readonly topic: TopicRef;
  /** The list contains 1 to `partitionChangesMax` partitions of the topic, each at most once. */
  readonly partitions: readonly PartitionReassignment[];
  readonly validateOnly: boolean;
}

export interface SetBrokerDraining {
  readonly type: 'set-broker-draining';
  readonly brokerId: BrokerId;
  readonly isDraining: boolean;
  readonly validateOnly: boolean;
}

/** Removes a broker without replicas from the cluster. If the broker is still running, its process stops. */
export interface RemoveBroker {
  readonly type: 'remove-broker';
  readonly brokerId: BrokerId;
  readonly ifExists: boolean;
  readonly validateOnly: boolean;
}

/** The controller makes either all changes of the command or none of them. */
export interface UpdateAcls {
  readonly type: 'update-acls';
  readonly added: readonly Acl[];
  /** The controller ignores ACLs that do not exist. */
  readonly removed: readonly Acl[];
  readonly validateOnly: boolean;
}

export interface UpdateCredentials {
  readonly type: 'update-credentials';
  /** New password hashes. Each of them replaces the existing hash of the same user and mechanism. */
  readonly credentials: readonly ScramCredential[];
  readonly removed: readonly Pick<ScramCredential, 'user' | 'mechanism'>[];
}

export interface SetQuota {
  readonly type: 'set-quota';
  /** If this quota contains no limits, the command deletes the existing quota of the user. */
  readonly quota: Quota;
}

export interface PartitionReassignment {
  readonly partition: number;
  /**
   * The brokers to which the replicas move. If this list is undefined, the command cancels the reassignment in
   * progress.
   */
  readonly brokerIds: Assignment | undefined;
}

/** The reason why the controller refused a command. A refused command had no effect. */
export type MetadataRefusal =
  /**
   * `field` is the name of the invalid field in the command, such as `configs`. `why` is a complete sentence. This
   * sentence does not name the field, because each API has its own field names.
   */
  | { readonly type: 'invalid'; readonly field: string; readonly why: string }
  | { readonly type: 'invalid-topic-name'; readonly name: string; readonly why: string }
  | { readonly type: 'topic-exists'; readonly name: string; readonly topicId: TopicId }
  | { readonly type: 'topic-not-found'; readonly topic: TopicRef }
  | { readonly type: 'topic-id-mismatch'; readonly name: string; readonly named: TopicId; readonly current: TopicId }
  | {
      readonly type: 'topic-changed';
      readonly name: string;
      readonly expected: LogIndex;
      readonly changedRevision: LogIndex;
    }
  | { readonly type: 'invalid-partition-count'; readonly wanted: number; readonly min: number; readonly max: number }
  | { readonly type: 'invalid-replication-factor'; readonly wanted: number; readonly max: number }
  | { readonly type: 'too-few-brokers'; readonly wanted: number; readonly available: number }
  | { readonly type: 'invalid-assignment'; readonly partition: number; readonly why: string }
  | { readonly type: 'no-reassignment'; readonly name: string; readonly partition: number }
  | { readonly type: 'unknown-config'; readonly name: string }
  | { readonly type: 'config-not-settable'; readonly name: string; readonly scopes: readonly ConfigScope[] }
  /** The text `why` completes the error message "The value must be …". */
  | { readonly type: 'invalid-config'; readonly name: string; readonly value: string; readonly why: string }
  | { readonly type: 'unknown-feature'; readonly name: string }
  /**
   * `brokerId` is the broker that does not support the feature level. It is undefined if the controller itself does not
   * support the level.
   */
  | {
      readonly type: 'unsupported-feature-level';
      readonly name: string;
      readonly level: number;
      readonly levelMin: number;
      readonly levelMax: number;
      readonly brokerId: BrokerId | undefined;
    }
  | { readonly type: 'feature-level-too-low'; readonly name: string; readonly level: number; readonly current: number }
  | { readonly type: 'downgrade-not-allowed'; readonly name: string; readonly level: number; readonly current: number }
  | { readonly type: 'broker-not-found'; readonly brokerId: BrokerId }
  | { readonly type: 'broker-not-empty'; readonly brokerId: BrokerId; readonly replicaCount: number }
  | { readonly type: 'stale-broker-epoch'; readonly brokerId: BrokerId; readonly current: BrokerEpoch }
  | { readonly type: 'cluster-id-mismatch'; readonly named: ClusterId; readonly ours: ClusterId }
  /**
   * Another running process uses the same broker id. The broker id is free again when the session of that process ends.
   */
  | { readonly type: 'broker-id-in-use'; readonly brokerId: BrokerId; readonly incarnation: IncarnationId }
  | { readonly type: 'request-id-reused'; readonly requestId: string }
  | { readonly type: 'limit-reached'; readonly limit: string; readonly max: number };

export interface DecideContext {
  readonly clusterId: ClusterId;
  /** Returns a new random id of 32 hexadecimal digits. */
  readonly uniqueId: () => string;
  readonly integerBelow: (bound: number) => number;
  readonly hasSession: (brokerId: BrokerId) => boolean;
  readonly features: readonly FeatureDefinition[];
  readonly peerMetadataLevels: () => ReadonlyMap<VoterId, number>;
}

/**
 * The response to a command, and the records that describe the changes of the command. The list of records is empty if
 * the command changes nothing.
 */
export interface Decision {
  readonly answer: MetadataAnswer;
  readonly records: readonly MetadataRecord[];
}

export type DecisionResult = Result<Decision, MetadataRefusal>;

export function findTopic(image: MetadataImage, topic: TopicRef): TopicImage | undefined {
  if (topic.by === 'id') return image.topics.get(topic.topicId);
  const topicId = image.topicIdsByName.get(topic.name);
  if (topicId === undefined || (topic.topicId !== undefined && topic.topicId !== topicId)) return undefined;
  return image.topics.get(topicId);
}
