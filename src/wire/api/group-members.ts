/**
 * Messages of `odradek.v1.GroupService` for consumers: coordinators, heartbeats and offset commits.
 */
import {
  parseBrokerId,
  parseProducerId,
  parseTopicId,
  type BrokerId,
  type GroupEpoch,
  type GroupId,
  type MemberId,
  type TopicId,
} from '../../base/ids.ts';
import type { LeaderEpoch, Offset } from '../../base/positions.ts';
import type { CommittingMember } from '../../group/commands.ts';
import type { AssignorName } from '../../group/records.ts';
import type { Codec } from '../../ports/codec.ts';
import type { ProducerEpoch } from '../../transaction/commands.ts';
import { checkLength, emptyMessageCodec, messageCodec, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  assignors,
  groupEpochFrom,
  groupFrom,
  memberFrom,
  offsetsFromWire,
  offsetToWire,
  partitionsFromWire,
  partitionsToWire,
  type OffsetToSet,
  type PartitionSelector,
} from './group-values.ts';
import {
  epochFrom,
  offsetFrom,
  partitionErrorToWire,
  partitionResultFrom,
  partitionsPerRequestMax,
  type PartitionResult,
} from './log-values.ts';
import { count, optionalFrom, textFrom } from '../request-fields.ts';

const v1 = odradek.v1;

export interface CoordinatorLocation {
  readonly group: GroupId;
  /** The coordinator of the group; undefined if the group has no coordinator at the moment. */
  readonly brokerId: BrokerId | undefined;
  readonly endpoint: string;
}

export interface ConsumerSpec {
  readonly topics: readonly string[];
  readonly instanceId: string | undefined;
  readonly sessionMs: number;
  readonly revocationMs: number;
  readonly assignor: AssignorName | undefined;
}

export interface GroupHeartbeatRequest {
  readonly group: GroupId;
  readonly memberId: MemberId;
  readonly epoch: GroupEpoch;
  readonly member: ConsumerSpec | undefined;
  readonly owned: readonly PartitionSelector[];
  readonly waitMs: number;
}

export interface GroupHeartbeatResponse {
  readonly epoch: GroupEpoch;
  readonly assigned: readonly PartitionSelector[];
  readonly heartbeatMs: number;
}

export interface LeaveGroupRequest {
  readonly group: GroupId;
  readonly memberId: MemberId;
}

export interface CommitOffsetsRequest {
  readonly group: GroupId;
  /** The member that commits the offsets; undefined if the client is not a member of the group. */
  readonly member: CommittingMember | undefined;
  readonly offsets: readonly OffsetToSet[];
  /**
   * If the offsets are part of a transaction, this field identifies the producer of the transaction. Only nodes set
   * this field. Clients never do.
   */
  readonly producer?: ProducerEpoch | undefined;
}

export interface FetchOffsetsRequest {
  readonly group: GroupId;
  /** An empty list selects all topics. */
  readonly topics: readonly string[];
  /**
   * If true, the response shows for each partition whether an open transaction contains a newer offset (`isUnstable`).
   */
  readonly requireStable?: boolean;
}

export interface CommittedOffsetResult {
  readonly topicId: TopicId;
  /** Name of the topic; empty if the topic was deleted. */
  readonly topic: string;
  readonly partition: number;
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch | undefined;
  readonly note: string;
  readonly committedMs: number;
  /**
   * True if an open transaction contains a newer offset for this partition. In that case, the response does not contain
   * the committed offset.
   */
  readonly isUnstable: boolean;
}

export const sessionMsDefault = 10_000;
export const revocationMsDefault = 60_000;

export const findCoordinatorRequestCodec: Codec<readonly GroupId[]> = messageCodec(
  v1.FindCoordinatorRequest,
  (groups) => ({ groups: [...groups] }),
  ({ groups }) => {
    checkLength('groups', groups, partitionsPerRequestMax);
    return groups.map((group, at) => groupFrom(`groups[${at}]`, group));
  },
);

export const findCoordinatorResponseCodec: Codec<readonly CoordinatorLocation[]> = messageCodec(
  v1.FindCoordinatorResponse,
  (found) => ({ coordinators: found.map(({ brokerId, ...rest }) => ({ ...rest, brokerId: brokerId ?? null })) }),
  ({ coordinators }) =>
    coordinators.map(({ group, brokerId, endpoint }) => ({
      group: groupFrom('coordinators.group', group),
      brokerId: optionalFrom(brokerId, (id) => valueOrFail('coordinators.broker_id', parseBrokerId(id))),
      endpoint: endpoint ?? '',
    })),
);

export const heartbeatRequestCodec: Codec<GroupHeartbeatRequest> = messageCodec(
  v1.GroupHeartbeatRequest,
  ({ group, memberId, epoch, member, owned, waitMs }) => ({
    group,
    memberId,
    memberEpoch: epoch,
    member: member === undefined ? null : consumerSpecToWire(member),
    owned: owned.map(partitionsToWire),
    maxWaitMs: waitMs,
  }),
  (message) => ({
    group: groupFrom('group', message.group),
    memberId: memberFrom('member_id', message.memberId),
    epoch: groupEpochFrom('member_epoch', message.memberEpoch),
    member: optionalFrom(message.member, consumerSpecFromWire),
    owned: partitionsFromWire('owned', message.owned),
    waitMs: count('max_wait_ms', message.maxWaitMs),
  }),
);

export const heartbeatResponseCodec: Codec<GroupHeartbeatResponse> = messageCodec(
  v1.GroupHeartbeatResponse,
  ({ epoch, assigned, heartbeatMs }) => ({ memberEpoch: epoch, assigned: assigned.map(partitionsToWire), heartbeatMs }),
  ({ memberEpoch, assigned, heartbeatMs }) => ({
    epoch: groupEpochFrom('member_epoch', memberEpoch),
    assigned: partitionsFromWire('assigned', assigned),
    heartbeatMs: count('heartbeat_ms', heartbeatMs),
  }),
);

export const leaveRequestCodec: Codec<LeaveGroupRequest> = messageCodec(
  v1.LeaveGroupRequest,
  (call) => call,
  ({ group, memberId }) => ({ group: groupFrom('group', group), memberId: memberFrom('member_id', memberId) }),
);

export const leaveResponseCodec = emptyMessageCodec(v1.LeaveGroupResponse);

export const commitRequestCodec: Codec<CommitOffsetsRequest> = messageCodec(
  v1.CommitOffsetsRequest,
  commitToWire,
  commitFromWire,
);

export function commitToWire({
  group,
  member,
  offsets,
  producer,
}: CommitOffsetsRequest): odradek.v1.CommitOffsetsRequest.$Properties {
  return {
    group,
    memberId: member?.memberId ?? '',
    memberEpoch: member?.epoch ?? 0,
    offsets: offsets.map(offsetToWire),
    commitNumber: member?.number ?? 0,
    producerId: producer?.producerId ?? null,
    producerEpoch: producer?.producerEpoch ?? 0,
  };
}

export function commitFromWire(message: odradek.v1.CommitOffsetsRequest.$Properties): CommitOffsetsRequest {
  const { group, memberId, offsets, producerId, producerEpoch } = message;
  return {
    group: groupFrom('group', group),
    member: (memberId ?? '') === '' ? undefined : committingMember(message),
    offsets: offsetsFromWire('offsets', offsets ?? []),
    producer: optionalFrom(producerId, (id) => ({
      producerId: valueOrFail('producer_id', parseProducerId(id)),
      producerEpoch: count('producer_epoch', producerEpoch),
    })),
  };
}

function committingMember({
  memberId,
  memberEpoch,
  commitNumber,
}: odradek.v1.CommitOffsetsRequest.$Properties): CommittingMember {
  const number = count('commit_number', commitNumber);
  return {
    memberId: memberFrom('member_id', memberId),
    epoch: groupEpochFrom('member_epoch', memberEpoch),
    number: number === 0 ? undefined : number,
  };
}

export const commitResponseCodec: Codec<readonly PartitionResult<object>[]> = messageCodec(
  v1.CommitOffsetsResponse,
  (results) => ({
    results: results.map(({ topicId, partition, problem }) => ({
      topicId,
      partition,
      ...partitionErrorToWire(problem),
    })),
  }),
  ({ results }) => results.map((result) => partitionResultFrom(result, {})),
);

export const fetchOffsetsRequestCodec: Codec<FetchOffsetsRequest> = messageCodec(
  v1.FetchOffsetsRequest,
  ({ group, topics, requireStable = false }) => ({ group, topics: [...topics], requireStable }),
  ({ group, topics, requireStable }) => ({
    group: groupFrom('group', group),
    topics: topics.map((topic, at) => textFrom(`topics[${at}]`, topic)),
    requireStable,
  }),
);

export const fetchOffsetsResponseCodec: Codec<readonly CommittedOffsetResult[]> = messageCodec(
  v1.FetchOffsetsResponse,
  (offsets) => ({
    offsets: offsets.map(({ leaderEpoch, committedMs, ...rest }) => {
      return { ...rest, leaderEpoch: leaderEpoch ?? null, committedMs: Math.floor(committedMs) };
    }),
  }),
  ({ offsets }) =>
    offsets.map((wire) => ({
      topicId: valueOrFail('offsets.topic_id', parseTopicId(wire.topicId ?? '')),
      topic: wire.topic ?? '',
      partition: count('offsets.partition', wire.partition),
      offset: offsetFrom('offsets.offset', wire.offset),
      leaderEpoch: optionalFrom(wire.leaderEpoch, (value) => epochFrom('offsets.leader_epoch', value)),
      note: wire.note ?? '',
      committedMs: count('offsets.committed_ms', wire.committedMs),
      isUnstable: wire.isUnstable ?? false,
    })),
);

function consumerSpecToWire({
  topics,
  instanceId,
  assignor,
  ...rest
}: ConsumerSpec): odradek.v1.MemberSpec.$Properties {
  const wireAssignor = assignor === undefined ? 0 : assignors.toWire(assignor);
  return { ...rest, topics: [...topics], instanceId: instanceId ?? '', assignor: wireAssignor };
}

function consumerSpecFromWire(wire: odradek.v1.MemberSpec.$Properties): ConsumerSpec {
  const instanceId = textFrom('member.instance_id', wire.instanceId ?? '');
  return {
    topics: (wire.topics ?? []).map((topic, at) => textFrom(`member.topics[${at}]`, topic)),
    instanceId: instanceId === '' ? undefined : instanceId,
    sessionMs: count('member.session_ms', wire.sessionMs) || sessionMsDefault,
    revocationMs: count('member.revocation_ms', wire.revocationMs) || revocationMsDefault,
    assignor: (wire.assignor ?? 0) === 0 ? undefined : assignors.fromWire('member.assignor', wire.assignor),
  };
}
