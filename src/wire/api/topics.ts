/**
 * Messages of `odradek.v1.TopicService`, and messages of `odradek.v1.ClusterService` about leader elections and
 * reassignments. The codecs reject a value only if a controller command cannot represent it. The controller does all
 * other validation.
 */
import { parseBrokerId, parseDirectoryId, parseTopicId, type BrokerId, type TopicId } from '../../base/ids.ts';
import { parseLeaderEpoch, parseLogIndex, parsePartitionEpoch, type LogIndex } from '../../base/positions.ts';
import type {
  AlterReassignments,
  Assignment,
  CreateTopic,
  DeleteTopic,
  ElectLeaders,
  TopicRef,
  UpdateTopic,
} from '../../metadata/commands.ts';
import type { PartitionImage, Replica } from '../../metadata/image.ts';
import type { Codec } from '../../ports/codec.ts';
import { messageCodec, failField, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  configChangesFromWire,
  configChangesToWire,
  configsFromWire,
  consistencyFromWire,
  consistencyToWire,
  count,
  enumNames,
  listRequestCodec,
  optionalFrom,
  requestIdFromWire,
  revisionFrom,
  type ConsistencyName,
} from '../request-fields.ts';

type WireTopic = odradek.v1.Topic.$Properties;
type WirePartition = odradek.v1.Partition.$Properties;
type WireSummary = odradek.v1.TopicSummary.$Properties;
type WireAssignment = odradek.v1.ReplicaAssignment.$Properties;

type ReplicaDescription = Pick<Replica, 'brokerId' | 'directory'>;
export type PartitionDescription = Omit<PartitionImage, 'replicas'> & {
  readonly replicas: readonly ReplicaDescription[];
};

export interface TopicDescription {
  readonly name: string;
  readonly topicId: TopicId;
  readonly partitions: readonly PartitionDescription[];
  /** Configs that are set for the topic itself, without the inherited configs. */
  readonly configs: ReadonlyMap<string, string>;
  readonly changedRevision: LogIndex;
}

export interface TopicSummary {
  readonly name: string;
  readonly topicId: TopicId;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly leaderlessCount: number;
  readonly underReplicatedCount: number;
}

/** Returns the message fields that select the topic. A missing name or id becomes an empty string. */
export function topicRefToWire(topic: TopicRef): { name: string; topicId: string } {
  return { name: topic.by === 'name' ? topic.name : '', topicId: topic.topicId ?? '' };
}

export function topicRefFromWire(wire: { readonly name: string; readonly topicId: string }): TopicRef {
  const { name } = wire;
  const topicId = wire.topicId === '' ? undefined : valueOrFail('topic_id', parseTopicId(wire.topicId));
  if (name !== '') return { by: 'name', name, topicId };
  return topicId === undefined
    ? failField('name', name, 'must be a topic name; set the name or the id of the topic')
    : { by: 'id', topicId };
}

export function assignmentsToWire(assignments: readonly Assignment[]): { brokerIds: number[] }[] {
  return assignments.map((brokerIds) => ({ brokerIds: [...brokerIds] }));
}

export function assignmentsFromWire(
  field: string,
  assignments: readonly WireAssignment[] | null | undefined,
): readonly Assignment[] {
  return (assignments ?? []).map(({ brokerIds }, partition) =>
    (brokerIds ?? []).map((brokerId) => valueOrFail(`${field}[${partition}].broker_ids`, parseBrokerId(brokerId))),
  );
}

export function topicToWire({ name, topicId, partitions, configs, changedRevision }: TopicDescription): WireTopic {
  return {
    name,
    topicId,
    partitions: partitions.map(partitionToWire),
    configs: Object.fromEntries(configs),
    changedRevision,
  };
}

export function topicFromWire(wire: WireTopic): TopicDescription {
  return {
    name: wire.name ?? '',
    topicId: valueOrFail('topic.topic_id', parseTopicId(wire.topicId ?? '')),
    partitions: (wire.partitions ?? []).map(partitionFromWire),
    configs: new Map(configsFromWire('topic.configs', wire.configs).map(({ name, value }) => [name, value])),
    changedRevision: valueOrFail('topic.changed_revision', parseLogIndex(wire.changedRevision ?? 0)),
  };
}

export function summaryToWire(summary: TopicSummary): WireSummary {
  return { ...summary };
}

export function summaryFromWire(wire: WireSummary): TopicSummary {
  return {
    name: wire.name ?? '',
    topicId: valueOrFail('topics.topic_id', parseTopicId(wire.topicId ?? '')),
    partitionCount: count('topics.partition_count', wire.partitionCount),
    replicationFactor: count('topics.replication_factor', wire.replicationFactor),
    leaderlessCount: count('topics.leaderless_count', wire.leaderlessCount),
    underReplicatedCount: count('topics.under_replicated_count', wire.underReplicatedCount),
  };
}

function partitionToWire(partition: PartitionDescription, number: number): WirePartition {
  return {
    partition: number,
    leaderId: partition.leader ?? null,
    leaderEpoch: partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch,
    replicas: partition.replicas.map(({ brokerId, directory }) => ({ brokerId, directoryId: directory })),
    inSyncIds: [...partition.inSync],
    eligibleIds: [...partition.eligible],
    isRecovering: partition.recovery === 'recovering',
    asideIds: [...partition.failed],
    uncleanEpochs: [partition.uncleanEpoch, partition.previousUncleanEpoch].filter((epoch) => epoch !== undefined),
    targetIds: [...(partition.reassignment?.target ?? [])],
    addingIds: [...(partition.reassignment?.adding ?? [])],
  };
}

function partitionFromWire(wire: WirePartition): PartitionDescription {
  const [uncleanEpoch, previousUncleanEpoch] = (wire.uncleanEpochs ?? []).map((epoch) =>
    valueOrFail('partitions.unclean_epochs', parseLeaderEpoch(epoch)),
  );
  const target = brokersFrom('partitions.target_ids', wire.targetIds);
  return {
    leader: optionalFrom(wire.leaderId, (id) => valueOrFail('partitions.leader_id', parseBrokerId(id))),
    leaderEpoch: valueOrFail('partitions.leader_epoch', parseLeaderEpoch(wire.leaderEpoch)),
    partitionEpoch: valueOrFail('partitions.partition_epoch', parsePartitionEpoch(wire.partitionEpoch)),
    replicas: (wire.replicas ?? []).map(replicaFromWire),
    inSync: (wire.inSyncIds ?? []).map((id) => valueOrFail('partitions.in_sync_ids', parseBrokerId(id))),
    eligible: (wire.eligibleIds ?? []).map((id) => valueOrFail('partitions.eligible_ids', parseBrokerId(id))),
    failed: (wire.asideIds ?? []).map((id) => valueOrFail('partitions.aside_ids', parseBrokerId(id))),
    reassignment:
      target.length === 0 ? undefined : { target, adding: brokersFrom('partitions.adding_ids', wire.addingIds) },
    recovery: wire.isRecovering === true ? 'recovering' : 'recovered',
    uncleanEpoch,
    previousUncleanEpoch,
  };
}

function brokersFrom(field: string, ids: readonly number[] | null | undefined): readonly BrokerId[] {
  return (ids ?? []).map((id) => valueOrFail(field, parseBrokerId(id)));
}

function replicaFromWire({ brokerId, directoryId }: odradek.v1.Replica.$Properties): ReplicaDescription {
  return {
    brokerId: valueOrFail('replicas.broker_id', parseBrokerId(brokerId)),
    directory: valueOrFail('replicas.directory_id', parseDirectoryId(directoryId ?? '')),
  };
}

const wire = odradek.v1;

export interface CreateTopicRequest {
  readonly command: CreateTopic;
  /** Request id that the client has chosen; undefined if the node chooses the id. */
  readonly requestId: string | undefined;
}

export interface CreateTopicResponse {
  readonly name: string;
  /** Id of the new topic; undefined if the node only validated the request. */
  readonly topicId: TopicId | undefined;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly created: boolean;
  /** True if all partitions have a leader, so that the topic accepts records. */
  readonly isReady: boolean;
  readonly revision: LogIndex;
}

export interface GetTopicRequest {
  readonly topic: TopicRef;
  readonly consistency: ConsistencyName;
}

export interface GetTopicResponse {
  readonly topic: TopicDescription;
  readonly revision: LogIndex;
}

export interface ListTopicsResponse {
  readonly topics: readonly TopicSummary[];
  /** Token for requesting the next page; empty on the last page. */
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export interface UpdateTopicRequest {
  readonly command: UpdateTopic;
  readonly requestId: string | undefined;
}

export interface UpdateTopicResponse {
  readonly name: string;
  readonly topicId: TopicId;
  readonly partitionCount: number;
  /** True if all partitions have a leader, including the new partitions. */
  readonly isReady: boolean;
  readonly revision: LogIndex;
}

export interface DeleteTopicRequest {
  readonly command: DeleteTopic;
  readonly requestId: string | undefined;
}

export interface DeleteTopicResponse {
  readonly deleted: boolean;
  readonly topicId: TopicId | undefined;
  readonly revision: LogIndex;
}

export const createTopicRequestCodec: Codec<CreateTopicRequest> = messageCodec(
  wire.CreateTopicRequest,
  ({ command, requestId }) => ({
    topic: {
      name: command.name,
      partitionCount: command.partitionCount ?? null,
      replicationFactor: command.replicationFactor ?? null,
      assignments: assignmentsToWire(command.assignments),
      configs: configChangesToWire(command.configs).setConfigs,
    },
    validateOnly: command.validateOnly,
    ifNotExists: command.ifNotExists,
    requestId: requestId ?? '',
  }),
  ({ topic, validateOnly, ifNotExists, requestId }) => ({
    command: {
      type: 'create-topic',
      name: topic?.name ?? '',
      partitionCount: topic?.partitionCount ?? undefined,
      replicationFactor: topic?.replicationFactor ?? undefined,
      assignments: assignmentsFromWire('topic.assignments', topic?.assignments),
      configs: configsFromWire('topic.configs', topic?.configs),
      ifNotExists,
      validateOnly,
    },
    requestId: requestIdFromWire(requestId),
  }),
);

export const createTopicResponseCodec: Codec<CreateTopicResponse> = messageCodec(
  wire.CreateTopicResponse,
  ({ topicId, revision, ...reply }) => ({ ...reply, topicId: topicId ?? '', metadataRevision: revision }),
  (message) => ({
    name: message.name,
    topicId: idFrom(message.topicId),
    partitionCount: count('partition_count', message.partitionCount),
    replicationFactor: count('replication_factor', message.replicationFactor),
    created: message.created,
    isReady: message.isReady,
    revision: revisionFrom(message),
  }),
);

export const getTopicRequestCodec: Codec<GetTopicRequest> = messageCodec(
  wire.GetTopicRequest,
  ({ topic, consistency }) => ({ ...topicRefToWire(topic), consistency: consistencyToWire(consistency) }),
  (message) => ({ topic: topicRefFromWire(message), consistency: consistencyFromWire(message.consistency) }),
);

export const getTopicResponseCodec: Codec<GetTopicResponse> = messageCodec(
  wire.GetTopicResponse,
  ({ topic, revision }) => ({ topic: topicToWire(topic), metadataRevision: revision }),
  (message) => ({ topic: topicFromWire(message.topic ?? {}), revision: revisionFrom(message) }),
);

export const listTopicsRequestCodec = listRequestCodec(wire.ListTopicsRequest);

export const listTopicsResponseCodec: Codec<ListTopicsResponse> = messageCodec(
  wire.ListTopicsResponse,
  ({ topics, nextPageToken, revision }) => ({
    topics: topics.map(summaryToWire),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    topics: message.topics.map(summaryFromWire),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

export const updateTopicRequestCodec: Codec<UpdateTopicRequest> = messageCodec(
  wire.UpdateTopicRequest,
  ({ command, requestId }) => ({
    ...topicRefToWire(command.topic),
    partitionCount: command.partitionCount ?? null,
    replicationFactor: command.replicationFactor ?? null,
    assignments: assignmentsToWire(command.assignments),
    ...configChangesToWire(command.configs),
    validateOnly: command.validateOnly,
    requestId: requestId ?? '',
    expectedRevision: command.expectedRevision ?? null,
  }),
  (message) => ({
    command: {
      type: 'update-topic',
      topic: topicRefFromWire(message),
      partitionCount: optionalFrom(message.partitionCount, (partitions) => partitions),
      replicationFactor: optionalFrom(message.replicationFactor, (replicas) => replicas),
      assignments: assignmentsFromWire('assignments', message.assignments),
      configs: configChangesFromWire(message),
      expectedRevision: expectedFrom(message),
      validateOnly: message.validateOnly,
    },
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const updateTopicResponseCodec: Codec<UpdateTopicResponse> = messageCodec(
  wire.UpdateTopicResponse,
  ({ revision, ...reply }) => ({ ...reply, metadataRevision: revision }),
  (message) => ({
    name: message.name,
    topicId: valueOrFail('topic_id', parseTopicId(message.topicId)),
    partitionCount: count('partition_count', message.partitionCount),
    isReady: message.isReady,
    revision: revisionFrom(message),
  }),
);

export const deleteTopicRequestCodec: Codec<DeleteTopicRequest> = messageCodec(
  wire.DeleteTopicRequest,
  ({ command: { topic, ifExists, expectedRevision, validateOnly }, requestId }) => ({
    ...topicRefToWire(topic),
    ifExists,
    validateOnly,
    requestId: requestId ?? '',
    expectedRevision: expectedRevision ?? null,
  }),
  (message) => ({
    command: {
      type: 'delete-topic',
      topic: topicRefFromWire(message),
      ifExists: message.ifExists,
      expectedRevision: expectedFrom(message),
      validateOnly: message.validateOnly,
    },
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const deleteTopicResponseCodec: Codec<DeleteTopicResponse> = messageCodec(
  wire.DeleteTopicResponse,
  ({ deleted, topicId, revision }) => ({ deleted, topicId: topicId ?? '', metadataRevision: revision }),
  (message) => ({ deleted: message.deleted, topicId: idFrom(message.topicId), revision: revisionFrom(message) }),
);

function idFrom(topicId: string): TopicId | undefined {
  return topicId === '' ? undefined : valueOrFail('topic_id', parseTopicId(topicId));
}

function expectedFrom({ expectedRevision }: { readonly expectedRevision?: number | null }): LogIndex | undefined {
  return optionalFrom(expectedRevision, (revision) => valueOrFail('expected_revision', parseLogIndex(revision)));
}

const kinds = enumNames<ElectLeaders['election']>({
  preferred: wire.LeaderElectionKind.LEADER_ELECTION_KIND_PREFERRED,
  unclean: wire.LeaderElectionKind.LEADER_ELECTION_KIND_UNCLEAN,
});

export interface ElectLeadersRequest {
  readonly command: ElectLeaders;
  readonly requestId: string | undefined;
}

export interface ElectLeadersResponse {
  readonly electedCount: number;
  readonly impossible: readonly ImpossibleElection[];
  readonly impossibleCount: number;
  readonly leftCount: number;
  readonly revision: LogIndex;
}

export interface ImpossibleElection {
  readonly topic: string;
  readonly partition: number;
  readonly message: string;
}

export const electLeadersRequestCodec: Codec<ElectLeadersRequest> = messageCodec(
  wire.ElectLeadersRequest,
  ({ command: { election, topic, partitions, validateOnly }, requestId }) => ({
    kind: kinds.toWire(election),
    ...(topic === undefined ? {} : topicRefToWire(topic)),
    partitions: [...partitions],
    validateOnly,
    requestId: requestId ?? '',
  }),
  (message) => ({
    command: {
      type: 'elect-leaders',
      election:
        message.kind === wire.LeaderElectionKind.LEADER_ELECTION_KIND_UNSPECIFIED
          ? 'preferred'
          : kinds.fromWire('kind', message.kind),
      topic: message.name === '' && message.topicId === '' ? undefined : topicRefFromWire(message),
      partitions: message.partitions.map((partition) => count('partitions', partition)),
      validateOnly: message.validateOnly,
    },
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const electLeadersResponseCodec: Codec<ElectLeadersResponse> = messageCodec(
  wire.ElectLeadersResponse,
  ({ revision, impossible, ...counts }) => ({ ...counts, impossible: [...impossible], metadataRevision: revision }),
  (message) => ({
    electedCount: count('elected_count', message.electedCount),
    impossible: message.impossible.map(({ topic, partition, message: why }) => {
      return { topic: topic ?? '', partition: count('impossible.partition', partition), message: why ?? '' };
    }),
    impossibleCount: count('impossible_count', message.impossibleCount),
    leftCount: count('left_count', message.leftCount),
    revision: revisionFrom(message),
  }),
);

export interface AlterReassignmentsRequest {
  readonly command: AlterReassignments;
  readonly requestId: string | undefined;
}

export interface OngoingReassignment {
  readonly topic: string;
  readonly partition: number;
  readonly target: readonly BrokerId[];
  readonly adding: readonly BrokerId[];
  readonly removing: readonly BrokerId[];
  /** A text that describes what the reassignment is waiting for. */
  readonly waitingFor: string;
}

export interface ListReassignmentsResponse {
  readonly reassignments: readonly OngoingReassignment[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export const alterReassignmentsRequestCodec: Codec<AlterReassignmentsRequest> = messageCodec(
  wire.AlterPartitionReassignmentsRequest,
  ({ command: { topic, partitions, validateOnly }, requestId }) => ({
    ...topicRefToWire(topic),
    partitions: partitions.map(({ partition, brokerIds = [] }) => ({ partition, brokerIds: [...brokerIds] })),
    validateOnly,
    requestId: requestId ?? '',
  }),
  (message) => ({
    command: {
      type: 'alter-reassignments',
      topic: topicRefFromWire(message),
      partitions: message.partitions.map(({ partition, brokerIds }) => ({
        partition: count('partitions.partition', partition),
        brokerIds: brokerIds?.length ? brokersFrom('partitions.broker_ids', brokerIds) : undefined,
      })),
      validateOnly: message.validateOnly,
    },
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const alterReassignmentsResponseCodec: Codec<{ readonly revision: LogIndex }> = messageCodec(
  wire.AlterPartitionReassignmentsResponse,
  ({ revision }) => ({ metadataRevision: revision }),
  (message) => ({ revision: revisionFrom(message) }),
);

export const listReassignmentsRequestCodec = listRequestCodec(wire.ListPartitionReassignmentsRequest);

export const listReassignmentsResponseCodec: Codec<ListReassignmentsResponse> = messageCodec(
  wire.ListPartitionReassignmentsResponse,
  ({ reassignments, nextPageToken, revision }) => ({
    reassignments: reassignments.map(({ topic, partition, target, adding, removing, waitingFor }) => {
      return {
        topic,
        partition,
        targetIds: [...target],
        addingIds: [...adding],
        removingIds: [...removing],
        waitingFor,
      };
    }),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    reassignments: message.reassignments.map((each) => ({
      topic: each.topic ?? '',
      partition: count('reassignments.partition', each.partition),
      target: brokersFrom('reassignments.target_ids', each.targetIds),
      adding: brokersFrom('reassignments.adding_ids', each.addingIds),
      removing: brokersFrom('reassignments.removing_ids', each.removingIds),
      waitingFor: each.waitingFor ?? '',
    })),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);
