/**
 * Messages of `odradek.v1.GroupService` for operators: list, describe, watch, reset and delete groups.
 */
import { assertUnreachable } from '../../base/assert.ts';
import {
  parseBrokerId,
  parseTopicId,
  type BrokerId,
  type GroupEpoch,
  type GroupId,
  type TopicId,
} from '../../base/ids.ts';
import type { Offset } from '../../base/positions.ts';
import type { GroupState } from '../../group/commands.ts';
import type { AssignorName } from '../../group/records.ts';
import type { Codec } from '../../ports/codec.ts';
import {
  checkLength,
  emptyMessageCodec,
  failField,
  messageCodec,
  timestampFromWire,
  timestampToWire,
  valueOrFail,
} from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  assignors,
  groupEpochFrom,
  groupFrom,
  groupStates,
  offsetsFromWire,
  offsetToWire,
  partitionsFromWire,
  partitionsToWire,
  type OffsetToSet,
  type PartitionSelector,
} from './group-values.ts';
import { offsetFrom } from './log-values.ts';
import { count, optionalFrom, pageFromWire, pageToWire, type PageRequest } from '../request-fields.ts';

const v1 = odradek.v1;

export interface ListGroupsRequest {
  readonly page: PageRequest;
  /**
   * A partition of `__groups`. The response contains only the groups that are stored in this partition. If the field is
   * undefined, the response contains all groups of the cluster.
   */
  readonly internalPartition: number | undefined;
  /**
   * The response contains only groups with a committed offset for this topic. If the topic id is undefined, this filter
   * does not apply.
   */
  readonly topicId?: TopicId | undefined;
  readonly includeLag?: boolean;
  /** For the first page, the node may use a cached list of groups that is at most `maxAgeMs` old. */
  readonly maxAgeMs?: number;
}

export interface GroupListing {
  readonly group: GroupId;
  readonly state: GroupState;
  readonly protocolType: string;
  readonly memberCount: number;
  readonly partitionCount: number;
  readonly coordinatorId: BrokerId;
  /** The group's lag, summed over all its partitions; undefined if the lag is unknown or was not requested. */
  readonly totalLag?: number | undefined;
  /** Committed offsets of the group. The field is set only when a coordinator responds to another node. */
  readonly positions?: readonly GroupPositions[];
}

export interface GroupPositions {
  readonly topicId: TopicId;
  /** The committed offset of each partition; undefined if the group has not committed an offset for the partition. */
  readonly offsets: ReadonlyMap<number, Offset | undefined>;
}

export interface ListGroupsResponse {
  readonly groups: readonly GroupListing[];
  readonly nextPageToken: string;
}

export interface GroupDescription {
  readonly group: GroupId;
  readonly state: GroupState;
  readonly epoch: GroupEpoch;
  readonly assignor: AssignorName;
  /** Protocol type of a group with the classic protocol; empty for all other groups. */
  readonly protocolType: string;
  readonly protocol: string;
  readonly coordinatorId: BrokerId;
  readonly members: readonly MemberDescription[];
  readonly partitions: readonly GroupPartitionDescription[];
  readonly totalLag: number;
}

export interface MemberDescription {
  readonly memberId: string;
  readonly instanceId: string;
  readonly clientId: string;
  readonly host: string;
  readonly rack: string;
  readonly topics: readonly string[];
  readonly epoch: GroupEpoch;
  readonly assigned: readonly PartitionSelector[];
  readonly revoking: readonly PartitionSelector[];
  readonly isMoving: boolean;
}

/** The progress of a group in one partition. A field is undefined if its value is unknown or does not exist. */
export interface GroupPartitionDescription {
  readonly topicId: TopicId;
  readonly topic: string;
  readonly partition: number;
  readonly memberId: string;
  readonly offset: Offset | undefined;
  readonly end: Offset | undefined;
  readonly lag: number | undefined;
  readonly lagMs: number | undefined;
  readonly committedMs: number | undefined;
  readonly note: string;
}

export interface WatchGroupRequest {
  readonly group: GroupId;
  /** Minimum time between two descriptions of the group. If the interval is undefined, the node uses its default. */
  readonly intervalMs: number | undefined;
}

export type ResetTo =
  | { readonly type: 'earliest' }
  | { readonly type: 'latest' }
  | { readonly type: 'offset'; readonly offset: Offset }
  | { readonly type: 'at-time'; readonly wallMs: number }
  | { readonly type: 'shift'; readonly by: number }
  | { readonly type: 'back'; readonly ms: number }
  | { readonly type: 'like-group'; readonly group: GroupId }
  | { readonly type: 'offsets'; readonly offsets: readonly OffsetToSet[] };

export interface ResetOffsetsRequest {
  readonly group: GroupId;
  /** The partitions whose offsets change. An empty list selects all partitions with a committed offset. */
  readonly partitions: readonly PartitionSelector[];
  readonly to: ResetTo;
  readonly validateOnly: boolean;
  readonly force: boolean;
}

export interface ResetOffsetsResponse {
  readonly results: readonly OffsetResetResult[];
  readonly membersFenced: number;
}

export interface OffsetResetResult {
  readonly topicId: TopicId;
  readonly topic: string;
  readonly partition: number;
  readonly before: Offset | undefined;
  readonly after: Offset;
}

export interface DeleteOffsetsRequest {
  readonly group: GroupId;
  readonly partitions: readonly PartitionSelector[];
}

export const listGroupsRequestCodec: Codec<ListGroupsRequest> = messageCodec(
  v1.ListGroupsRequest,
  ({ page, internalPartition, topicId, includeLag = false, maxAgeMs = 0 }) => ({
    ...pageToWire(page),
    internalPartition: internalPartition ?? null,
    topicId: topicId ?? '',
    includeLag,
    maxAgeMs,
  }),
  (message) => ({
    page: pageFromWire(message),
    topicId: message.topicId === '' ? undefined : valueOrFail('topic_id', parseTopicId(message.topicId)),
    internalPartition: optionalFrom(message.internalPartition, (value) => count('internal_partition', value)),
    includeLag: message.includeLag,
    maxAgeMs: count('max_age_ms', message.maxAgeMs),
  }),
);

const noOffset = -1;

function positionsToWire({ topicId, offsets }: GroupPositions): odradek.v1.GroupPositions.$Properties {
  return {
    topicId,
    partitions: [...offsets.keys()],
    offsets: Array.from(offsets.values(), (committed) => committed ?? noOffset),
  };
}

function positionsFromWire(wire: odradek.v1.GroupPositions.$Properties): GroupPositions {
  const partitions = wire.partitions ?? [];
  const committed = wire.offsets ?? [];
  if (partitions.length !== committed.length)
    return failField('groups.positions.offsets', committed.length, 'must have one offset for each partition');
  const offsets = partitions.map((partition, at) => {
    const offset = committed[at] === noOffset ? undefined : offsetFrom('groups.positions.offsets', committed[at]);
    return [count('groups.positions.partitions', partition), offset] as const;
  });
  return {
    topicId: valueOrFail('groups.positions.topic_id', parseTopicId(wire.topicId ?? '')),
    offsets: new Map(offsets),
  };
}

export const listGroupsResponseCodec: Codec<ListGroupsResponse> = messageCodec(
  v1.ListGroupsResponse,
  ({ groups, nextPageToken }) => ({
    groups: groups.map(({ state, totalLag, positions = [], ...rest }) => ({
      ...rest,
      state: groupStates.toWire(state),
      totalLag: totalLag ?? null,
      positions: positions.map(positionsToWire),
    })),
    nextPageToken,
  }),
  ({ groups, nextPageToken }) => ({
    groups: groups.map((wire) => ({
      group: groupFrom('groups.group', wire.group),
      state: groupStates.fromWire('groups.state', wire.state),
      protocolType: wire.protocolType ?? '',
      memberCount: count('groups.member_count', wire.memberCount),
      partitionCount: count('groups.partition_count', wire.partitionCount),
      coordinatorId: valueOrFail('groups.coordinator_id', parseBrokerId(wire.coordinatorId)),
      totalLag: optionalFrom(wire.totalLag, (value) => count('groups.total_lag', value)),
      ...(wire.positions?.length ? { positions: wire.positions.map(positionsFromWire) } : {}),
    })),
    nextPageToken,
  }),
);

export const getGroupRequestCodec: Codec<GroupId> = messageCodec(
  v1.GetGroupRequest,
  (group) => ({ group }),
  ({ group }) => groupFrom('group', group),
);

export const getGroupResponseCodec: Codec<GroupDescription> = messageCodec(
  v1.GetGroupResponse,
  (group) => ({ group: groupToWire(group) }),
  ({ group }) => groupFromWire(group ?? failField('group', '', 'must not be empty')),
);

export const watchGroupRequestCodec: Codec<WatchGroupRequest> = messageCodec(
  v1.WatchGroupRequest,
  ({ group, intervalMs }) => ({ group, intervalMs: intervalMs ?? 0 }),
  ({ group, intervalMs }) => {
    const wanted = count('interval_ms', intervalMs);
    if (wanted > 0 && wanted < watchMsMin) return failField('interval_ms', wanted, `must be ${watchMsMin} or higher`);
    return { group: groupFrom('group', group), intervalMs: wanted === 0 ? undefined : wanted };
  },
);

const watchMsMin = 100;
/** Maximum number of offsets in a reset request. A group cannot store more committed offsets than this. */
const offsetsPerResetMax = 20_000;

/**
 * Decodes the partitions whose offsets the request resets or deletes. `offsetsPerResetMax` also limits the selectors,
 * because a request needs at most one selector per committed offset.
 */
function selectorsFromWire(wires: readonly odradek.v1.TopicPartitions.$Properties[]): readonly PartitionSelector[] {
  if (wires.length > 0) checkLength('partitions', wires, offsetsPerResetMax);
  return partitionsFromWire('partitions', wires);
}

export const watchGroupResponseCodec: Codec<GroupDescription> = messageCodec(
  v1.WatchGroupResponse,
  (group) => ({ group: groupToWire(group) }),
  ({ group }) => groupFromWire(group ?? failField('group', '', 'must not be empty')),
);

export const resetRequestCodec: Codec<ResetOffsetsRequest> = messageCodec(
  v1.ResetOffsetsRequest,
  ({ group, partitions, to, validateOnly, force }) => ({
    group,
    partitions: partitions.map(partitionsToWire),
    ...resetToWire(to),
    validateOnly,
    force,
  }),
  (message) => ({
    group: groupFrom('group', message.group),
    partitions: selectorsFromWire(message.partitions),
    to: resetFromWire(message),
    validateOnly: message.validateOnly,
    force: message.force,
  }),
);

export const resetResponseCodec: Codec<ResetOffsetsResponse> = messageCodec(
  v1.ResetOffsetsResponse,
  ({ results, membersFenced }) => ({
    results: results.map(({ before, ...rest }) => ({ ...rest, before: before ?? null })),
    membersFenced,
  }),
  ({ results, membersFenced }) => ({
    results: results.map((wire) => ({
      topicId: valueOrFail('results.topic_id', parseTopicId(wire.topicId ?? '')),
      topic: wire.topic ?? '',
      partition: count('results.partition', wire.partition),
      before: optionalFrom(wire.before, (value) => offsetFrom('results.before', value)),
      after: offsetFrom('results.after', wire.after),
    })),
    membersFenced: count('members_fenced', membersFenced),
  }),
);

export const deleteOffsetsRequestCodec: Codec<DeleteOffsetsRequest> = messageCodec(
  v1.DeleteOffsetsRequest,
  ({ group, partitions }) => ({ group, partitions: partitions.map(partitionsToWire) }),
  ({ group, partitions }) => {
    if (partitions.length === 0)
      return failField('partitions', '', 'must contain at least one topic; to delete all offsets, delete the group');
    return { group: groupFrom('group', group), partitions: selectorsFromWire(partitions) };
  },
);

export const deleteOffsetsResponseCodec: Codec<number> = messageCodec(
  v1.DeleteOffsetsResponse,
  (deletedCount) => ({ deletedCount }),
  (message) => count('deleted_count', message.deletedCount),
);

export const deleteGroupRequestCodec: Codec<GroupId> = messageCodec(
  v1.DeleteGroupRequest,
  (group) => ({ group }),
  ({ group }) => groupFrom('group', group),
);

export const deleteGroupResponseCodec = emptyMessageCodec(v1.DeleteGroupResponse);

function groupToWire({
  state,
  assignor,
  members,
  partitions,
  ...rest
}: GroupDescription): odradek.v1.Group.$Properties {
  return {
    ...rest,
    state: groupStates.toWire(state),
    assignor: assignors.toWire(assignor),
    members: members.map(({ epoch, assigned, revoking, topics, ...member }) => ({
      ...member,
      topics: [...topics],
      memberEpoch: epoch,
      assigned: assigned.map(partitionsToWire),
      revoking: revoking.map(partitionsToWire),
    })),
    partitions: partitions.map(({ offset, end, lag, lagMs, committedMs, ...place }) => {
      const known = { offset: offset ?? null, endOffset: end ?? null, lag: lag ?? null, lagMs: lagMs ?? null };
      return { ...place, ...known, committedMs: committedMs ?? null };
    }),
  };
}

function groupFromWire(wire: odradek.v1.Group.$Properties): GroupDescription {
  return {
    group: groupFrom('group.group', wire.group),
    state: groupStates.fromWire('group.state', wire.state),
    epoch: groupEpochFrom('group.epoch', wire.epoch),
    assignor: assignors.fromWire('group.assignor', wire.assignor),
    protocolType: wire.protocolType ?? '',
    protocol: wire.protocol ?? '',
    coordinatorId: valueOrFail('group.coordinator_id', parseBrokerId(wire.coordinatorId)),
    members: (wire.members ?? []).map((member) => ({
      memberId: member.memberId ?? '',
      instanceId: member.instanceId ?? '',
      clientId: member.clientId ?? '',
      host: member.host ?? '',
      rack: member.rack ?? '',
      topics: member.topics ?? [],
      epoch: groupEpochFrom('members.member_epoch', member.memberEpoch),
      assigned: partitionsFromWire('members.assigned', member.assigned ?? []),
      revoking: partitionsFromWire('members.revoking', member.revoking ?? []),
      isMoving: member.isMoving ?? false,
    })),
    partitions: (wire.partitions ?? []).map(partitionFromWire),
    totalLag: count('group.total_lag', wire.totalLag),
  };
}

function partitionFromWire(wire: odradek.v1.GroupPartition.$Properties): GroupPartitionDescription {
  return {
    topicId: valueOrFail('partitions.topic_id', parseTopicId(wire.topicId ?? '')),
    topic: wire.topic ?? '',
    partition: count('partitions.partition', wire.partition),
    memberId: wire.memberId ?? '',
    offset: optionalFrom(wire.offset, (value) => offsetFrom('partitions.offset', value)),
    end: optionalFrom(wire.endOffset, (value) => offsetFrom('partitions.end_offset', value)),
    lag: optionalFrom(wire.lag, (value) => count('partitions.lag', value)),
    lagMs: optionalFrom(wire.lagMs, (value) => count('partitions.lag_ms', value)),
    committedMs: optionalFrom(wire.committedMs, (value) => count('partitions.committed_ms', value)),
    note: wire.note ?? '',
  };
}

function resetToWire(to: ResetTo): odradek.v1.ResetOffsetsRequest.$Properties {
  switch (to.type) {
    case 'earliest':
      return { earliest: true };
    case 'latest':
      return { latest: true };
    case 'offset':
      return { offset: to.offset };
    case 'at-time':
      return { toTimestamp: timestampToWire(to.wallMs) };
    case 'shift':
      return { shiftBy: to.by };
    case 'back':
      return { backMs: to.ms };
    case 'like-group':
      return { likeGroup: to.group };
    case 'offsets':
      return { offsets: { offsets: to.offsets.map(offsetToWire) } };
    default:
      return assertUnreachable(to);
  }
}

function resetFromWire(wire: odradek.v1.ResetOffsetsRequest): ResetTo {
  if (wire.earliest === true) return { type: 'earliest' };
  if (wire.latest === true) return { type: 'latest' };
  if (isSet(wire.offset)) return { type: 'offset', offset: offsetFrom('offset', wire.offset) };
  if (wire.toTimestamp) return { type: 'at-time', wallMs: timestampFromWire('to_timestamp', wire.toTimestamp) };
  if (isSet(wire.shiftBy)) return { type: 'shift', by: shiftFrom(wire.shiftBy) };
  if (isSet(wire.backMs)) return { type: 'back', ms: count('back_ms', wire.backMs) };
  if (isSet(wire.likeGroup)) return { type: 'like-group', group: groupFrom('like_group', wire.likeGroup) };
  if (wire.offsets)
    return {
      type: 'offsets',
      offsets: offsetsFromWire('offsets.offsets', wire.offsets.offsets ?? [], offsetsPerResetMax),
    };
  return failField(
    'to',
    '',
    'must be one of earliest, latest, offset, to_timestamp, shift_by, back_ms, like_group, offsets',
  );
}

function isSet<Value>(value: Value | null | undefined): value is Value {
  return value !== null && value !== undefined;
}

function shiftFrom(value: number): number {
  return Number.isSafeInteger(value) ? value : failField('shift_by', value, 'must be a whole number below 2^53');
}
