/**
 * Handles the requests that the coordinator of a group receives. The functions convert the requests to commands for
 * `src/group`, and the answers to responses.
 */
import { groupEpoch, type GroupEpoch, type GroupId, type MemberId, type TopicId } from '../../base/ids.ts';
import { offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { GroupOutcome } from '../../broker/coordinator/groups.ts';
import { consumerProtocolType, partitionsOfAssignment, topicsOfSubscription } from '../../group/consumer-protocol.ts';
import type { GroupAnswer, GroupCommand, OffsetToCommit } from '../../group/commands.ts';
import type { Group } from '../../group/table.ts';
import type { ClassicMember, ClassicState } from '../../group/records.ts';
import {
  hasPartition,
  isPattern,
  noPartitions,
  partitionsIn,
  partitionSetOf,
  type PartitionSet,
} from '../../group/topics.ts';
import { assignedPartitions, hasReachedTarget } from '../../group/rebalance.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type {
  MemberDescription,
  GroupPartitionDescription,
  GroupDescription,
  GroupListing,
  GroupPositions,
  ListGroupsRequest,
} from '../../wire/api/group-admin.ts';
import type {
  CommitOffsetsRequest,
  CommittedOffsetResult,
  FetchOffsetsRequest,
  GroupHeartbeatRequest,
  GroupHeartbeatResponse,
} from '../../wire/api/group-members.ts';
import type { OffsetToSet, PartitionSelector, TopicSelector } from '../../wire/api/group-values.ts';
import type { PartitionRef, PartitionResult } from '../../wire/api/log-values.ts';
import { checkAccess, checkAllNames, findTopicProblem } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import { noSuchPartition, groupProblem } from './problems.ts';
import { unknownTopic } from '../metadata/problems.ts';
import type { LocalBroker, LogCall } from '../log/requests.ts';
import { hostOfCaller, type RequestContext } from '../server/request-context.ts';

type CoordinatorResult<Reply> = Promise<Result<Reply, ApiProblem>>;

/**
 * Checks that the client may describe the subscribed topics. A pattern can match every topic, so it requires the
 * permission to describe all topics.
 */
export function checkSubscription(
  context: RequestContext,
  image: MetadataImage,
  topics: readonly string[],
): Result<void, ApiProblem> {
  for (const topic of topics) {
    const allowed = isPattern(topic)
      ? checkAllNames(context, image, { operation: 'describe', resource: 'topic' })
      : checkAccess(context, image, { operation: 'describe', resource: 'topic', name: topic });
    if (!allowed.ok) return allowed;
  }
  return ok(undefined);
}

/**
 * Checks the permission of the client for the topics. As in Kafka, a change of offsets needs `read`. If the request
 * selects a topic by id, the error does not reveal the topic name.
 */
export function checkTopics(
  context: RequestContext,
  image: MetadataImage,
  topics: readonly TopicSelector[],
  operation: 'describe' | 'read',
): Result<void, ApiProblem> {
  for (const { topicId, topic: name } of topics) {
    // This node rejects an unknown id without a name, because it cannot check the ACLs for that topic. The coordinator
    // may already know the id, and would not check them.
    if (topicId !== undefined && (name === '' || image.topics.has(topicId))) {
      const problem = findTopicProblem(context, image, { operation, topicId });
      if (problem !== undefined) return refused(problem);
    } else {
      const allowed = checkAccess(context, image, { operation, resource: 'topic', name });
      if (!allowed.ok) return allowed;
    }
  }
  return ok(undefined);
}

export async function handleHeartbeat(
  call: LogCall,
  asked: GroupHeartbeatRequest,
): CoordinatorResult<GroupHeartbeatResponse> {
  const { host, context } = call;
  const { group: groupId, memberId, epoch, member, waitMs } = asked;
  if (member?.topics.length === 0) {
    const problem = {
      type: 'invalid',
      field: 'member.topics',
      why: 'must contain at least one topic or pattern',
    } as const;
    return refused(groupProblem(groupId, { type: 'refused', problem }));
  }
  const owned = findPartitions(host.image, asked.owned);
  if (!owned.ok) return owned;
  const client = { clientId: context.clientId, host: hostOfCaller(context), rack: context.rack };
  const spec = member && { ...withoutAssignor(member), ...client };
  const beat = { type: 'heartbeat', groupId, memberId, epoch, spec, assignor: member?.assignor, waitMs } as const;
  const answer = await callGroups(call, groupId, { ...beat, owned: owned.value }, 'assignment');
  if (!answer.ok) return answer;
  const { assigned, heartbeatMs } = answer.value;
  // Uses the newest metadata. The coordinator can delay a heartbeat response, and a topic may have been created during
  // this delay.
  const current = call.find();
  const { image } = current.ok ? current.value : host;
  return ok({ epoch: answer.value.epoch, assigned: namedPartitions(image, assigned), heartbeatMs });
}

export async function handleCommit(
  call: LogCall,
  { group, member, offsets, producer }: CommitOffsetsRequest,
): CoordinatorResult<PartitionResult<object>[]> {
  const found = findOffsets(call.host.image, offsets);
  if (!found.ok) return found;
  const missing = found.value.find((place) => !partitionExists(call.host.image, place));
  if (missing !== undefined && member === undefined)
    return refused(noSuchPartition({ ...missing, topic: topicName(call.host.image, missing.topicId) }));
  // If a member commits an offset for an unknown partition, the coordinator decides whether to accept it. The
  // coordinator may have assigned a new partition that is not in the metadata of this node yet.
  const commit = { groupId: group, member, offsets: found.value, hasUnknownPartition: missing !== undefined };
  const command: GroupCommand =
    producer === undefined
      ? { type: 'commit-offsets', ...commit }
      : { type: 'commit-in-transaction', ...commit, ...producer, verified: undefined };
  const answer = await callGroups(call, group, command, 'committed');
  if (!answer.ok) return answer;
  return ok(
    found.value.map(({ topicId, partition }, at) => {
      const isCommitted = answer.value.outcomes[at] === 'committed';
      return { topicId, partition, problem: isCommitted ? undefined : notOwned(partition) };
    }),
  );
}

export async function handleFetchOffsets(
  call: LogCall,
  { group, topics, requireStable }: FetchOffsetsRequest,
): CoordinatorResult<CommittedOffsetResult[]> {
  const answer = await callGroups(call, group, { type: 'fetch-offsets', groupId: group }, 'offsets');
  if (!answer.ok) return answer;
  const unstable = requireStable === true ? answer.value.unstable : noPartitions;
  const replies = Array.from(answer.value.offsets, ([topicId, ofTopic]) => {
    const topic = topicName(call.host.image, topicId);
    return Array.from(ofTopic, ([partition, { by: _by, ...committed }]) => ({
      ...committed,
      topicId,
      topic,
      partition,
      isUnstable: false,
    }));
  });
  const stable = replies.flat().filter(({ topicId, partition }) => !hasPartition(unstable, topicId, partition));
  const changing = Array.from(partitionsIn(unstable), ([topicId, partition]): CommittedOffsetResult => {
    const unknown = { offset: offset(0), leaderEpoch: undefined, note: '', committedMs: 0 };
    return { ...unknown, topicId, topic: topicName(call.host.image, topicId), partition, isUnstable: true };
  });
  return ok([...stable, ...changing].filter(({ topic }) => topics.length === 0 || topics.includes(topic)));
}

export async function handleDescribeGroup(call: LogCall, group: GroupId): CoordinatorResult<GroupDescription> {
  const answer = await callGroups(call, group, { type: 'describe-group', groupId: group }, 'group');
  return answer.ok ? ok(groupReply(call, answer.value)) : answer;
}

export async function handleListGroups(
  call: LogCall,
  { internalPartition = 0, topicId, includeLag = false }: ListGroupsRequest,
): CoordinatorResult<GroupListing[]> {
  const { brokerId, groups, image } = call.host;
  const listed = await groups.list(internalPartition, { topicId, withGroups: includeLag });
  const answer = answerOf(undefined, listed, 'groups');
  if (!answer.ok) return answer;
  return ok(
    answer.value.groups.map(({ groupId, state, protocolType = '', memberCount, partitionsWithOffset, group }) => {
      const counts = { memberCount, partitionCount: partitionsWithOffset };
      const listing = { group: groupId, state, protocolType, ...counts, coordinatorId: brokerId };
      return group === undefined ? listing : { ...listing, positions: positionsOf(image, group, topicId) };
    }),
  );
}

/** Returns the committed offsets of the group for one topic, or for all topics if `topicId` is undefined. */
function positionsOf(image: MetadataImage, group: Group, topicId: TopicId | undefined): GroupPositions[] {
  const partitions = [...partitionsOfGroup(image, group)];
  const selected = topicId === undefined ? partitions : partitions.filter(([each]) => each === topicId);
  return selected.map(([each, numbers]) => {
    const committed = group.offsets.get(each);
    return {
      topicId: each,
      offsets: new Map(Array.from(numbers, (number) => [number, committed?.get(number)?.offset])),
    };
  });
}

export async function callGroups<Type extends GroupAnswer['type']>(
  { host, context }: LogCall,
  groupId: GroupId,
  command: GroupCommand,
  type: Type,
): CoordinatorResult<Extract<GroupAnswer, { type: Type }>> {
  return answerOf(groupId, await requestGroup(host, groupId, command, context.cancelled), type);
}

/** Sends a command to the coordinator of a group on this broker. */
export function requestGroup(
  { groups, transactions }: Pick<LocalBroker, 'groups' | 'transactions'>,
  groupId: GroupId,
  command: GroupCommand,
  cancelled?: AbortSignal,
): Promise<GroupOutcome> {
  return command.type === 'commit-in-transaction'
    ? transactions.commitOffsets(command, cancelled)
    : groups.request(groupId, command, cancelled);
}

function answerOf<Type extends GroupAnswer['type']>(
  group: GroupId | undefined,
  end: GroupOutcome,
  type: Type,
): Result<Extract<GroupAnswer, { type: Type }>, ApiProblem> {
  if (end.type !== 'done') return refused(groupProblem(group, end));
  return isOfType(end.answer, type) ? ok(end.answer) : refused(groupProblem(group, { type: 'outcome-unknown' }));
}

function isOfType<Type extends GroupAnswer['type']>(
  answer: GroupAnswer,
  type: Type,
): answer is Extract<GroupAnswer, { type: Type }> {
  return answer.type === type;
}

export function findTopicId(image: MetadataImage, { topicId, topic }: TopicSelector): Result<TopicId, ApiProblem> {
  const found = topicId ?? image.topicIdsByName.get(topic);
  // The id and the name must refer to the same topic. A node that does not know the id yet checks the ACLs only for the
  // name.
  const nameOfId = topic === '' || topicId === undefined ? undefined : image.topics.get(topicId)?.name;
  return found === undefined || (nameOfId ?? topic) !== topic
    ? refused(unknownTopic({ by: 'name', name: topic, topicId: undefined }))
    : ok(found);
}

export function findOffsets(
  image: MetadataImage,
  offsets: readonly OffsetToSet[],
): Result<readonly OffsetToCommit[], ApiProblem> {
  const found: OffsetToCommit[] = [];
  for (const { partition, offset, leaderEpoch, note, ...named } of offsets) {
    const topicId = findTopicId(image, named);
    if (!topicId.ok) return topicId;
    found.push({ topicId: topicId.value, partition, offset, leaderEpoch, note });
  }
  return ok(found);
}

/**
 * Returns the selected partition numbers of each topic, without duplicates. If a selector has no partition numbers, the
 * function uses the partitions that `allOf` returns. It calls `allOf` at most once per topic, so repeated selectors do
 * not multiply the work.
 */
export function findPartitions(
  image: MetadataImage,
  named: readonly PartitionSelector[],
  allOf: (topicId: TopicId) => Iterable<number> = () => [],
): Result<PartitionSet, ApiProblem> {
  const pairs: (readonly [TopicId, number])[] = [];
  const wholeTopics = new Set<TopicId>();
  for (const { partitions, ...topic } of named) {
    const topicId = findTopicId(image, topic);
    if (!topicId.ok) return topicId;
    if (partitions.length === 0) wholeTopics.add(topicId.value);
    for (const partition of partitions) pairs.push([topicId.value, partition]);
  }
  for (const topicId of wholeTopics) for (const partition of allOf(topicId)) pairs.push([topicId, partition]);
  return ok(partitionSetOf(pairs));
}

export function partitionExists({ topics }: MetadataImage, { topicId, partition }: PartitionRef): boolean {
  return topics.get(topicId)?.partitions[partition] !== undefined;
}

export function topicName(image: MetadataImage, topicId: TopicId): string {
  return image.topics.get(topicId)?.name ?? '';
}

function namedPartitions(image: MetadataImage, set: PartitionSet): PartitionSelector[] {
  return Array.from(set, ([topicId, numbers]) => {
    return { topicId, topic: topicName(image, topicId), partitions: [...numbers.keys()] };
  });
}

function withoutAssignor({ assignor: _assignor, ...member }: NonNullable<GroupHeartbeatRequest['member']>) {
  return member;
}

function notOwned(partition: number): ApiProblem {
  return {
    error: 'stale-member-epoch',
    message: `partition ${partition} is no longer assigned to this member; send a heartbeat to get its current partitions`,
  };
}

function groupReply(
  { host: { image, brokerId } }: LogCall,
  { group, state }: Extract<GroupAnswer, { type: 'group' }>,
): GroupDescription {
  const { epoch = groupEpoch(0), assignor = 'balanced', classic } = group.state ?? {};
  const members = [
    ...memberReplies(image, group),
    ...(classic === undefined ? [] : classicMembers(image, epoch, classic)),
  ];
  return {
    group: group.groupId,
    state,
    epoch,
    assignor,
    protocolType: classic?.protocolType ?? '',
    protocol: classic?.protocol ?? '',
    coordinatorId: brokerId,
    members: members.sort((left, right) => (left.memberId < right.memberId ? -1 : 1)),
    partitions: partitionReplies(image, group),
    totalLag: 0,
  };
}

function memberReplies(image: MetadataImage, { members }: Group): MemberDescription[] {
  return Array.from(members, ([memberId, member]) => {
    const { clientId, host, topics, epoch } = member;
    return {
      memberId,
      instanceId: member.instanceId ?? '',
      clientId,
      host,
      rack: member.rack ?? '',
      topics,
      epoch,
      assigned: namedPartitions(image, assignedPartitions(member)),
      revoking: namedPartitions(image, member.revoking),
      isMoving: !hasReachedTarget(member),
    };
  });
}

function classicMembers(image: MetadataImage, epoch: GroupEpoch, classic: ClassicState): MemberDescription[] {
  return Array.from(classic.members, ([memberId, member]) => {
    const { clientId, host } = member;
    return {
      memberId,
      instanceId: member.instanceId ?? '',
      clientId,
      host,
      rack: '',
      topics: classicSubscription(classic, member),
      epoch,
      assigned: namedPartitions(image, classicAssignment(image, classic, member)),
      revoking: [],
      isMoving: classic.phase !== 'stable',
    };
  });
}

/**
 * Returns the topics to which the member subscribes. The list is empty if the members of the group are not consumers,
 * for example in a group of Kafka Connect.
 */
export function classicSubscription(
  { protocolType, protocol }: ClassicState,
  member: ClassicMember,
): readonly string[] {
  const metadata = member.protocols.find(({ name }) => name === protocol)?.ownedMetadata;
  if (metadata === undefined || protocolType !== consumerProtocolType) return [];
  return topicsOfSubscription(metadata) ?? [];
}

function classicAssignment(image: MetadataImage, { protocolType }: ClassicState, member: ClassicMember): PartitionSet {
  if (protocolType !== consumerProtocolType) return noPartitions;
  return partitionsOfAssignment(member.ownedAssignment, (topic) => image.topicIdsByName.get(topic));
}

/** Returns the partitions that each member owns. */
function ownedPartitions(image: MetadataImage, { members, state }: Group): (readonly [MemberId, PartitionSet])[] {
  const classic = state?.classic;
  return [
    ...Array.from(members, ([memberId, { owned }]) => [memberId, owned] as const),
    ...Array.from(classic?.members ?? [], ([memberId, member]) => {
      return [memberId, classic ? classicAssignment(image, classic, member) : noPartitions] as const;
    }),
  ];
}

/** Returns all partitions that have a committed offset, or that are in the current or target assignment of a member. */
function partitionsOfGroup(image: MetadataImage, group: Group): ReadonlyMap<TopicId, ReadonlySet<number>> {
  const targets = Array.from(group.members.values(), ({ target }) => target);
  const owned = ownedPartitions(image, group).map(([, partitions]) => partitions);
  return partitionSetOf([...targets, ...owned, group.offsets].flatMap((set) => [...partitionsIn(set)]));
}

/**
 * Describes the partitions of a group with their committed offsets. `lag.ts` adds the log end offsets and the lag
 * later.
 */
function partitionReplies(image: MetadataImage, group: Group): GroupPartitionDescription[] {
  const owners = new Map<string, string>();
  for (const [memberId, partitions] of ownedPartitions(image, group))
    for (const [topicId, partition] of partitionsIn(partitions)) owners.set(`${topicId}-${partition}`, memberId);
  const places = [...partitionsIn(partitionsOfGroup(image, group))];
  const replies = places.map(([topicId, partition]): GroupPartitionDescription => {
    const committed = group.offsets.get(topicId)?.get(partition);
    return {
      topicId,
      topic: topicName(image, topicId),
      partition,
      memberId: owners.get(`${topicId}-${partition}`) ?? '',
      offset: committed?.offset,
      end: undefined,
      lag: undefined,
      lagMs: undefined,
      committedMs: committed && Math.floor(committed.committedMs),
      note: committed?.note ?? '',
    };
  });
  return replies
    .filter(({ topic }) => topic !== '')
    .sort((left, right) =>
      left.topic === right.topic ? left.partition - right.partition : left.topic < right.topic ? -1 : 1,
    );
}
