/**
 * Messages of `odradek.v1.MetadataService`: the brokers, topics and leaders that clients need, and the properties of a
 * node.
 */
import { assertUnreachable } from '../../base/assert.ts';
import {
  parseBrokerId,
  parseClusterId,
  parseNodeId,
  parseTopicId,
  parseVoterId,
  type BrokerId,
  type ClusterId,
  type NodeId,
  type TopicId,
  type VoterId,
} from '../../base/ids.ts';
import { parseLeaderEpoch, parseLogIndex, type LogIndex } from '../../base/positions.ts';
import { parsePosition } from '../../base/result.ts';
import type { BrokerImage, PartitionImage, TopicImage } from '../../metadata/image.ts';
import type { Codec } from '../../ports/codec.ts';
import {
  emptyMessageCodec,
  failField,
  failUnknown,
  messageCodec,
  timestampFromWire,
  timestampToWire,
  valueOrFail,
} from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  consistencyFromWire,
  consistencyToWire,
  namesFromWire,
  optionalFrom,
  pageFromWire,
  pageToWire,
  revisionFrom,
  type ListRequest,
} from '../request-fields.ts';

const wire = odradek.v1;
type WireTopic = odradek.v1.TopicMetadata.$Properties;
type WireBroker = odradek.v1.BrokerMetadata.$Properties;
type WirePartition = odradek.v1.PartitionMetadata.$Properties;

export const topicNamesMax = 1000;

export interface GetMetadataRequest extends ListRequest {
  readonly topics: readonly string[];
  readonly allTopics: boolean;
  /** If true, the node creates missing topics, unless the config `auto.create.topics.enable` forbids it. */
  readonly createMissing: boolean;
}

export type PartitionLocation = Pick<PartitionImage, 'leader' | 'leaderEpoch' | 'inSync'> & {
  readonly replicaIds: readonly BrokerId[];
};

export type TopicLocation =
  | {
      readonly isKnown: true;
      readonly name: string;
      readonly topicId: TopicId;
      readonly partitions: readonly PartitionLocation[];
    }
  | { readonly isKnown: false; readonly name: string };

export interface BrokerAddress {
  readonly brokerId: BrokerId;
  readonly endpoint: string;
  readonly rack: string | undefined;
}

export interface GetMetadataResponse {
  readonly clusterId: ClusterId;
  readonly controllerId: VoterId | undefined;
  readonly brokers: readonly BrokerAddress[];
  readonly topics: readonly TopicLocation[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export interface WatchMetadataRequest {
  /** Revision that the client already has. If the revision is 0, the response begins with the complete metadata. */
  readonly fromRevision: LogIndex;
}

/**
 * One message of the WatchMetadata stream. Each update contains either changes or the complete metadata. The node
 * divides a large update into several messages.
 */
export interface MetadataChange {
  readonly revision: LogIndex;
  readonly isRestart: boolean;
  readonly isComplete: boolean;
  readonly brokers: readonly BrokerAddress[];
  readonly removedBrokerIds: readonly BrokerId[];
  readonly topics: readonly TopicLocation[];
  readonly removedTopicIds: readonly TopicId[];
}

export function brokerAddress({ brokerId, endpoints, rack }: BrokerImage): BrokerAddress {
  return { brokerId, endpoint: endpoints.api, rack };
}

export function topicLocation({ name, topicId, partitions }: TopicImage): TopicLocation {
  const places = partitions.map(({ leader, leaderEpoch, inSync, replicas }) => ({
    leader,
    leaderEpoch,
    inSync,
    replicaIds: replicas.map(({ brokerId }) => brokerId),
  }));
  return { isKnown: true, name, topicId, partitions: places };
}

export const getMetadataRequestCodec: Codec<GetMetadataRequest> = messageCodec(
  wire.GetMetadataRequest,
  ({ topics, allTopics, page, consistency, createMissing }) => ({
    topics: [...topics],
    allTopics,
    createMissing,
    ...pageToWire(page),
    consistency: consistencyToWire(consistency),
  }),
  (message) => {
    if (message.topics.length > topicNamesMax)
      return failField('topics', `${message.topics.length} names`, `must have at most ${topicNamesMax} names`);
    if (message.allTopics && message.topics.length > 0)
      return failField('topics', message.topics[0], 'must be empty if all_topics is set');
    return {
      topics: namesFromWire('topics', message.topics),
      allTopics: message.allTopics,
      createMissing: message.createMissing,
      page: pageFromWire(message),
      consistency: consistencyFromWire(message.consistency),
    };
  },
);

export const getMetadataResponseCodec: Codec<GetMetadataResponse> = messageCodec(
  wire.GetMetadataResponse,
  (reply) => ({
    clusterId: reply.clusterId,
    controllerId: reply.controllerId ?? null,
    brokers: reply.brokers.map(brokerToWire),
    topics: reply.topics.map(topicToWire),
    nextPageToken: reply.nextPageToken,
    metadataRevision: reply.revision,
  }),
  (message) => ({
    clusterId: valueOrFail('cluster_id', parseClusterId(message.clusterId)),
    controllerId: optionalFrom(message.controllerId, (id) => valueOrFail('controller_id', parseVoterId(id))),
    brokers: message.brokers.map(brokerFromWire),
    topics: message.topics.map(topicFromWire),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

export const watchMetadataRequestCodec: Codec<WatchMetadataRequest> = messageCodec(
  wire.WatchMetadataRequest,
  ({ fromRevision }) => ({ fromRevision }),
  ({ fromRevision }) => ({ fromRevision: valueOrFail('from_revision', parseLogIndex(fromRevision)) }),
);

export const watchMetadataResponseCodec: Codec<MetadataChange> = messageCodec(
  wire.WatchMetadataResponse,
  (change) => ({
    metadataRevision: change.revision,
    isRestart: change.isRestart,
    isComplete: change.isComplete,
    brokers: change.brokers.map(brokerToWire),
    removedBrokerIds: [...change.removedBrokerIds],
    topics: change.topics.map(topicToWire),
    removedTopicIds: [...change.removedTopicIds],
  }),
  (message) => ({
    revision: revisionFrom(message),
    isRestart: message.isRestart,
    isComplete: message.isComplete,
    brokers: message.brokers.map(brokerFromWire),
    removedBrokerIds: message.removedBrokerIds.map((id) => valueOrFail('removed_broker_ids', parseBrokerId(id))),
    topics: message.topics.map(topicFromWire),
    removedTopicIds: message.removedTopicIds.map((id) => valueOrFail('removed_topic_ids', parseTopicId(id))),
  }),
);

function brokerToWire({ brokerId, endpoint, rack }: BrokerAddress): WireBroker {
  return { brokerId, endpoint, rack: rack ?? '' };
}

function brokerFromWire({ brokerId, endpoint, rack }: WireBroker): BrokerAddress {
  return {
    brokerId: valueOrFail('brokers.broker_id', parseBrokerId(brokerId)),
    endpoint: endpoint ?? '',
    rack: rack ? rack : undefined,
  };
}

function topicToWire(topic: TopicLocation): WireTopic {
  const { name } = topic;
  if (!topic.isKnown) return { name, errorCode: wire.ErrorCode.ERROR_CODE_UNKNOWN_TOPIC };
  return { name, topicId: topic.topicId, partitions: topic.partitions.map(partitionToWire) };
}

function topicFromWire({ errorCode, name, topicId, partitions }: WireTopic): TopicLocation {
  if (errorCode) return { isKnown: false, name: name ?? '' };
  return {
    isKnown: true,
    name: name ?? '',
    topicId: valueOrFail('topics.topic_id', parseTopicId(topicId ?? '')),
    partitions: (partitions ?? []).map(partitionFromWire),
  };
}

function partitionToWire(
  { leader, leaderEpoch, inSync, replicaIds }: PartitionLocation,
  number: number,
): WirePartition {
  return {
    partition: number,
    leaderId: leader ?? null,
    leaderEpoch,
    replicaIds: [...replicaIds],
    inSyncIds: [...inSync],
  };
}

function partitionFromWire(message: WirePartition): PartitionLocation {
  return {
    leader: optionalFrom(message.leaderId, (id) => valueOrFail('partitions.leader_id', parseBrokerId(id))),
    leaderEpoch: valueOrFail('partitions.leader_epoch', parseLeaderEpoch(message.leaderEpoch ?? 0)),
    replicaIds: (message.replicaIds ?? []).map((id) => valueOrFail('partitions.replica_ids', parseBrokerId(id))),
    inSync: (message.inSyncIds ?? []).map((id) => valueOrFail('partitions.in_sync_ids', parseBrokerId(id))),
  };
}

export type NodeRoleName = 'quorum' | 'broker';

export interface ServerInfo {
  readonly version: string;
  /** Id of the cluster; undefined until the quorum has created the cluster. */
  readonly clusterId: ClusterId | undefined;
  readonly nodeId: NodeId;
  readonly roles: readonly NodeRoleName[];
  readonly apiPackages: readonly string[];
  readonly messageBytesMax: number;
  readonly startedAtWallMs: number;
}

export const getServerInfoRequestCodec = emptyMessageCodec(odradek.v1.GetServerInfoRequest);

export const serverInfoCodec: Codec<ServerInfo> = messageCodec(
  odradek.v1.GetServerInfoResponse,
  (info) => ({
    version: info.version,
    clusterId: info.clusterId ?? '',
    nodeId: info.nodeId,
    roles: info.roles.map(roleToWire),
    apiPackages: [...info.apiPackages],
    messageBytesMax: info.messageBytesMax,
    startedAt: timestampToWire(info.startedAtWallMs),
  }),
  (wire) => ({
    version: wire.version,
    clusterId: wire.clusterId === '' ? undefined : valueOrFail('cluster_id', parseClusterId(wire.clusterId)),
    nodeId: valueOrFail('node_id', parseNodeId(wire.nodeId)),
    roles: wire.roles.map(roleFromWire),
    apiPackages: wire.apiPackages,
    messageBytesMax: valueOrFail('message_bytes_max', parsePosition('size', wire.messageBytesMax)),
    startedAtWallMs: timestampFromWire('started_at', wire.startedAt),
  }),
);

function roleToWire(role: NodeRoleName): odradek.v1.NodeRole {
  switch (role) {
    case 'quorum':
      return odradek.v1.NodeRole.NODE_ROLE_QUORUM;
    case 'broker':
      return odradek.v1.NodeRole.NODE_ROLE_BROKER;
    default:
      return assertUnreachable(role);
  }
}

function roleFromWire(wire: odradek.v1.NodeRole): NodeRoleName {
  if (wire === odradek.v1.NodeRole.NODE_ROLE_QUORUM) return 'quorum';
  if (wire === odradek.v1.NodeRole.NODE_ROLE_BROKER) return 'broker';
  return failUnknown('roles', wire);
}
