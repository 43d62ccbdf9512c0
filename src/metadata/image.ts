/**
 * The metadata image: an immutable view of brokers, topics, partitions, configs and features at one revision. All maps
 * are sorted by key, so every node lists them in the same order.
 */
import { assertUnreachable } from '../base/assert.ts';
import {
  groupId,
  type BrokerId,
  type DirectoryId,
  type GroupId,
  type IncarnationId,
  type TopicId,
} from '../base/ids.ts';
import { OrderedMap } from '../base/ordered-map.ts';
import {
  indexZero,
  type BrokerEpoch,
  type LeaderEpoch,
  type LogIndex,
  type PartitionEpoch,
} from '../base/positions.ts';
import type { Acl, Quota, ScramCredential } from './access.ts';

export type MetadataAnswer =
  | TopicCreated
  | {
      readonly type: 'topic-updated';
      readonly topicId: TopicId;
      readonly name: string;
      readonly partitionCount: number;
    }
  /** `topicId` is undefined if the topic did not exist and the command has the option `ifExists`. */
  | { readonly type: 'topic-deleted'; readonly topicId: TopicId | undefined; readonly name: string | undefined }
  | { readonly type: 'configs-updated' }
  | { readonly type: 'features-updated' }
  | { readonly type: 'broker-registered'; readonly brokerId: BrokerId; readonly incarnation: IncarnationId }
  /**
   * `leadershipsKept` is the number of partitions that the broker still leads, because no other replica can lead them.
   */
  | { readonly type: 'broker-shutting-down'; readonly brokerId: BrokerId; readonly leadershipsKept: number }
  | { readonly type: 'producer-ids-allocated'; readonly firstProducerId: number; readonly count: number }
  /** The list contains one outcome for each change of the command, in the same order. */
  | { readonly type: 'in-sync-changed'; readonly outcomes: readonly InSyncChangeOutcome[] }
  | { readonly type: 'replica-failure-reported'; readonly brokerId: BrokerId }
  /**
   * One command can elect the leaders of at most `partitionChangesMax` partitions. `leftCount` is the number of
   * partitions that still need an election.
   */
  | { readonly type: 'leaders-elected'; readonly electedCount: number; readonly leftCount: number }
  | { readonly type: 'reassignments-altered'; readonly topicId: TopicId; readonly name: string }
  | { readonly type: 'broker-changed'; readonly brokerId: BrokerId }
  /** ACLs, passwords or quotas have changed. */
  | { readonly type: 'access-updated' };

export interface TopicCreated {
  readonly type: 'topic-created';
  readonly topicId: TopicId;
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly existedBefore: boolean;
}

/**
 * `stale` means that the partition has changed after the leader made its proposal. For example, the leader has sent the
 * same proposal twice, and the controller has already accepted the first copy.
 */
export type InSyncChangeOutcome = 'accepted' | 'refused' | 'stale';

export interface MetadataImage {
  /** Index of the last log entry that this image includes. */
  readonly revision: LogIndex;
  /** Number of the last applied batch. The next batch must have the number `batchCount + 1`. */
  readonly batchCount: number;
  readonly brokers: OrderedMap<BrokerId, BrokerImage>;
  readonly topics: OrderedMap<TopicId, TopicImage>;
  readonly topicIdsByName: OrderedMap<string, TopicId>;
  readonly partitionCount: number;
  /** The keys come from `configKey`. Only resources with at least one config are in the map. */
  readonly configs: OrderedMap<string, ConfigValues>;
  /** A feature that is not in the map has level 0, which means off. */
  readonly features: OrderedMap<string, number>;
  /** The keys come from `aclKey`. */
  readonly acls: OrderedMap<string, Acl>;
  /** The keys come from `credentialKey`. */
  readonly credentials: OrderedMap<string, ScramCredential>;
  /** The keys are user names. */
  readonly quotas: OrderedMap<string, Quota>;
  readonly nextProducerId: number;
  readonly requests: RequestCache;
}

/**
 * A `fenced` broker sends no heartbeats, or has not applied its registration yet. A `shutting-down` broker transfers
 * its leaderships and gets no new ones.
 */
export type BrokerState = 'fenced' | 'active' | 'shutting-down';

export interface BrokerImage {
  readonly brokerId: BrokerId;
  readonly incarnation: IncarnationId;
  readonly brokerEpoch: BrokerEpoch;
  /** A broker has at least one directory. */
  readonly directories: readonly DirectoryId[];
  readonly rack: string | undefined;
  readonly endpoints: BrokerEndpoints;
  readonly features: readonly FeatureRange[];
  readonly state: BrokerState;
  /**
   * True if an operator is draining the broker. The controller moves its replicas away, and places no new replicas on
   * it.
   */
  readonly isDraining: boolean;
  readonly replicaCount: number;
  readonly leaderCount: number;
}

export interface RegisteredEndpoints {
  /** Endpoint for clients. */
  readonly api: string;
  /** Endpoint for other nodes. */
  readonly peer: string;
}

export interface BrokerEndpoints extends RegisteredEndpoints {
  /**
   * Endpoint for Kafka clients. It is undefined if the broker has no Kafka listener, or has sent no heartbeat after its
   * registration. It is also undefined while the level of the feature `metadata` is below `listenerAddressesLevel`.
   */
  readonly kafka?: string | undefined;
}

export interface FeatureRange {
  readonly name: string;
  readonly levelMin: number;
  readonly levelMax: number;
}

export interface TopicImage {
  readonly topicId: TopicId;
  readonly name: string;
  /** Index of the last log entry that changed the configs or the number of partitions of this topic. */
  readonly changedRevision: LogIndex;
  /** A topic has at least one partition. */
  readonly partitions: readonly PartitionImage[];
}

export interface PartitionImage {
  /** The first replica is the preferred leader. */
  readonly replicas: readonly Replica[];
  /** The in-sync replicas. The last in-sync replica stays in this list even if its broker is fenced. */
  readonly inSync: readonly BrokerId[];
  /** Eligible leader replicas (ELR, KIP-966): they are not in sync, but still have all acknowledged records. */
  readonly eligible: readonly BrokerId[];
  /**
   * Replicas that have reported a failure. The controller removes a replica from this list in three cases: the replica
   * has recovered, it is in sync again, or its broker registers again.
   */
  readonly failed: readonly BrokerId[];
  readonly reassignment: Reassignment | undefined;
  /** The leader is undefined while no replica can lead. */
  readonly leader: BrokerId | undefined;
  /**
   * The state is `recovering` after an election that may have lost records. In this state, the leader checks its log
   * before it serves clients.
   */
  readonly recovery: RecoveryState;
  /**
   * Leader epoch of the last unclean election. `previousUncleanEpoch` is the leader epoch of the second-to-last unclean
   * election.
   */
  readonly uncleanEpoch: LeaderEpoch | undefined;
  readonly previousUncleanEpoch: LeaderEpoch | undefined;
  /** The leader epoch increases with every new leader, and when the broker of the leader registers again. */
  readonly leaderEpoch: LeaderEpoch;
  readonly partitionEpoch: PartitionEpoch;
}

/**
 * A replica in a directory of a broker. If the controller later places the replica in another directory, the replica
 * gets a new `placedAt` and starts with an empty log.
 */
export interface Replica {
  readonly brokerId: BrokerId;
  readonly directory: DirectoryId;
  /**
   * Metadata revision at which the controller placed the replica in its directory. The value is 0 for replicas that
   * were placed before level 3 of the feature `metadata`.
   */
  readonly placedAt: LogIndex;
  readonly role: ReplicaRole;
}

/** A `joining` replica started with an empty log, and has not caught up with the leader yet. */
export type ReplicaRole = 'member' | 'joining';

/**
 * A reassignment in progress. Until it completes, the partition has both its original replicas and the added replicas.
 */
export interface Reassignment {
  /** The brokers that have the replicas after the reassignment. The first broker is the preferred leader. */
  readonly target: readonly BrokerId[];
  readonly adding: readonly BrokerId[];
}

export type RecoveryState = 'recovered' | 'recovering';

export type ConfigScope = 'cluster' | 'broker' | 'topic' | 'group';

export type ConfigResource =
  | { readonly scope: 'cluster' }
  | { readonly scope: 'broker'; readonly brokerId: BrokerId }
  | { readonly scope: 'topic'; readonly topicId: TopicId }
  /** A group can have configs before the group is created, and after the group was deleted. */
  | { readonly scope: 'group'; readonly groupId: GroupId };

export type ConfigValues = ReadonlyMap<string, string>;

/**
 * The responses to recent requests. If a client repeats a request, the controller finds the response here, and does not
 * execute the request again.
 */
export interface RequestCache {
  readonly byId: OrderedMap<string, CachedRequest>;
  /**
   * The request ids of each log entry. The key is the index of the log entry. The cache removes the oldest entry first.
   */
  readonly idsByIndex: OrderedMap<number, readonly string[]>;
}

export interface CachedRequest {
  readonly index: LogIndex;
  readonly answer: MetadataAnswer;
}

export function findTopicByName({ topics, topicIdsByName }: MetadataImage, name: string): TopicImage | undefined {
  const topicId = topicIdsByName.get(name);
  return topicId === undefined ? undefined : topics.get(topicId);
}

/** The keys of groups in `MetadataImage.configs` begin with this text. */
const groupKeyPrefix = 'group/';

/** Returns the names of the groups with configs of their own. */
export function groupsWithConfigs({ configs }: Pick<MetadataImage, 'configs'>): readonly GroupId[] {
  return [...configs.keys()]
    .filter((key) => key.startsWith(groupKeyPrefix))
    .map((key) => groupId(key.slice(groupKeyPrefix.length)));
}

export function configKey(resource: ConfigResource): string {
  switch (resource.scope) {
    case 'cluster':
      return 'cluster';
    case 'broker':
      return `broker/${resource.brokerId}`;
    case 'topic':
      return `topic/${resource.topicId}`;
    case 'group':
      return `${groupKeyPrefix}${resource.groupId}`;
    default:
      return assertUnreachable(resource);
  }
}

export const emptyImage: MetadataImage = {
  revision: indexZero,
  batchCount: 0,
  brokers: OrderedMap.empty(),
  topics: OrderedMap.empty(),
  topicIdsByName: OrderedMap.empty(),
  partitionCount: 0,
  configs: OrderedMap.empty(),
  features: OrderedMap.empty(),
  acls: OrderedMap.empty(),
  credentials: OrderedMap.empty(),
  quotas: OrderedMap.empty(),
  nextProducerId: 0,
  requests: { byId: OrderedMap.empty(), idsByIndex: OrderedMap.empty() },
};

export interface MetadataDelta {
  readonly before: MetadataImage;
  readonly after: MetadataImage;
  /**
   * True if the image comes from a snapshot. In that case, any part of the image may have changed, and the delta does
   * not list the changes.
   */
  readonly isFromSnapshot: boolean;
  /** Brokers that have registered again, changed their state, or been removed. */
  readonly brokers: ReadonlySet<BrokerId>;
  /** Topics that were created. The delta does not list their partitions. */
  readonly topicsCreated: ReadonlySet<TopicId>;
  readonly topicsDeleted: ReadonlySet<TopicId>;
  /** New or changed partitions of topics that exist both before and after the change. */
  readonly partitions: ReadonlyMap<TopicId, ReadonlySet<number>>;
  /** Resources with changed configs. The values come from `configKey`. */
  readonly configs: ReadonlySet<string>;
  readonly features: ReadonlySet<string>;
}

export function topicsWithChangedConfigs(configs: ReadonlySet<string>, image: MetadataImage): readonly TopicId[] {
  if (configs.size === 0) return [];
  return [...image.topics.keys()].filter((topicId) => configs.has(configKey({ scope: 'topic', topicId })));
}

/**
 * Internal topic with the records of group coordinators. Clients can read internal topics, but cannot write to them.
 */
export const groupsTopic = '__groups';
export const transactionsTopic = '__transactions';
/** The names of the internal topics for Kafka clients. */
export const internalNamesInKafka: ReadonlyMap<string, string> = new Map([
  [groupsTopic, '__consumer_offsets'],
  [transactionsTopic, '__transaction_state'],
]);

/**
 * Returns true if both images have the same brokers, topics and configs. In that case, both images need the same leader
 * elections and replica moves.
 */
export function hasSamePlacement(one: MetadataImage, other: MetadataImage | undefined): boolean {
  return one.brokers === other?.brokers && one.topics === other.topics && one.configs === other.configs;
}

export function isInternalTopic(name: string): boolean {
  return name === groupsTopic || name === transactionsTopic;
}
