/**
 * Decisions about committed offsets: commit, reset, delete and expire.
 */
import { groupEpoch, type GroupId, type TopicId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { findClassicProblem, removeClassicMembers } from './classic.ts';
import { removeMembers, type DecideContext } from './members.ts';
import {
  checkStateSize,
  limitReached,
  type CommitOffsets,
  type CommitOutcome,
  type CommittingMember,
  type FetchOffsets,
  type GroupAnswer,
  type GroupCommand,
  type GroupRefusal,
  type OffsetToCommit,
  type ResetOffsets,
} from './commands.ts';
import { consumerProtocolType, topicsOfSubscription } from './consumer-protocol.ts';
import type { CommittedOffset, NumberedCommit } from './records.ts';
import { countMembers, type GroupEdit, type Group } from './table.ts';
import {
  intersection,
  matchTopics,
  partitionSetOf,
  partitionsIn,
  type PartitionSet,
  type TopicsView,
} from './topics.ts';

/** Commits an offset, or keeps it until the end of its transaction. */
type StoreOffset = (offset: OffsetToCommit, by: NumberedCommit | undefined) => 'committed';

/** Commits offsets outside of a transaction. */
export function decideCommit(
  edit: GroupEdit,
  command: CommitOffsets,
  context: DecideContext,
): Result<GroupAnswer, GroupRefusal> {
  const committed: OffsetToCommit[] = [];
  const decided = storeAcceptedOffsets(edit, command, context, (offset, by) => {
    committed.push(offset);
    return putOffset(edit, command.groupId, offset, { ...context, by });
  });
  dropFromTransactions(edit, command.groupId, partitionsOf(committed));
  return decided;
}

/** Checks the commit, and calls `store` for each offset that the client may commit. */
export function storeAcceptedOffsets(
  edit: GroupEdit,
  command: CommitOffsets,
  context: DecideContext,
  store: StoreOffset,
): Result<GroupAnswer, GroupRefusal> {
  const { groupId, member, offsets } = command;
  const problem = checkOffsetLimits(edit, command, context);
  if (problem !== undefined) return refused(problem);
  const group = edit.table.get(groupId);
  if (member === undefined) {
    const idleProblem = checkIdle(edit, group, context);
    if (idleProblem !== undefined) return refused(idleProblem);
    return ok({ type: 'committed', outcomes: offsets.map((offset) => store(offset, undefined)) });
  }
  if (group?.state?.classic !== undefined) return commitOfClassicMember(edit, { ...command, member }, store);
  const state = group?.members.get(member.memberId);
  if (state === undefined) return refused({ type: 'unknown-member', memberId: member.memberId });
  const { memberId, epoch, number } = member;
  const by = number === undefined ? undefined : { memberId, number };
  if (epoch > state.epoch) return refused({ type: 'fenced-member-epoch', epoch, current: state.epoch });
  const outcomes = offsets.map((offset): CommitOutcome => {
    // G3: a commit must not be older than the epoch in which the member got the partition. Before that epoch, another
    // member may have owned the partition.
    const sinceEpoch = state.owned.get(offset.topicId)?.get(offset.partition);
    const isOwner = sinceEpoch !== undefined && epoch >= sinceEpoch;
    if (!isOwner) return 'not-owned';
    // G1: a delayed retry of a commit must not replace a later commit.
    if (by !== undefined && isOvertaken(group?.offsets.get(offset.topicId)?.get(offset.partition), by))
      return 'committed';
    return store(offset, by);
  });
  return ok({ type: 'committed', outcomes });
}

/** G3: the coordinator accepts a commit of a classic member only in the current generation. */
function commitOfClassicMember(
  edit: GroupEdit,
  { groupId, member, offsets, hasUnknownPartition }: CommitOffsets & { readonly member: CommittingMember },
  store: StoreOffset,
): Result<GroupAnswer, GroupRefusal> {
  const { memberId, epoch: generation, instanceId } = member;
  const state = edit.table.get(groupId)?.state;
  const problem = findClassicProblem(state, { memberId, instanceId, generation });
  if (problem !== undefined) return refused(problem);
  if (state?.classic?.phase === 'completing') return refused({ type: 'rebalance-in-progress' });
  // The coordinator does not check which partitions a classic member owns, so the member could name a partition that
  // does not exist.
  if (hasUnknownPartition === true) return refused({ type: 'unknown-partition' });
  return ok({ type: 'committed', outcomes: offsets.map((offset) => store(offset, undefined)) });
}

export function decideReset(
  edit: GroupEdit,
  command: ResetOffsets,
  context: DecideContext,
): Result<GroupAnswer, GroupRefusal> {
  const { groupId, offsets, force } = command;
  const problem = checkOffsetLimits(edit, command, context);
  if (problem !== undefined) return refused(problem);
  const group = edit.table.get(groupId);
  const membersFenced = group === undefined ? 0 : countMembers(group);
  if (membersFenced > 0 && !force) return refused({ type: 'group-active', members: membersFenced });
  removeMembers(edit, { groupId, memberIds: [...(group?.members.keys() ?? [])] }, context);
  removeClassicMembers({ edit, wallMs: context.wallMs }, groupId);
  const idleProblem = checkIdle(edit, edit.table.get(groupId), context);
  if (idleProblem !== undefined) return refused(idleProblem);
  for (const offset of offsets) putOffset(edit, groupId, offset, context);
  dropFromTransactions(edit, groupId, partitionsOf(offsets));
  return ok({ type: 'reset', membersFenced });
}

/**
 * Returns an error if the client must not read the committed offsets. As in Kafka, the function checks the client only
 * if the group has members with the protocol of KIP-848. In other groups, both classic members and non-members can
 * always read the offsets.
 */
export function findReaderProblem(group: Group | undefined, reader: FetchOffsets['member']): GroupRefusal | undefined {
  if (group === undefined || reader === undefined || group.members.size === 0) return undefined;
  const member = group.members.get(reader.memberId);
  if (member === undefined) return { type: 'unknown-member', memberId: reader.memberId };
  return reader.epoch === member.epoch
    ? undefined
    : { type: 'fenced-member-epoch', epoch: reader.epoch, current: member.epoch };
}

/**
 * Deletes a group or some of its offsets. While the group has members, the coordinator deletes only offsets of topics
 * that no member reads.
 */
export function decideDelete(
  edit: GroupEdit,
  command: Extract<GroupCommand, { type: 'delete-offsets' | 'delete-group' }>,
  { topics }: DecideContext,
): Result<GroupAnswer, GroupRefusal> {
  const { groupId } = command;
  const group = edit.table.get(groupId);
  if (group === undefined) return refused({ type: 'group-not-found', groupId });
  const members = countMembers(group);
  const areConsumers = group.members.size > 0 || group.state?.classic?.protocolType === consumerProtocolType;
  if (members > 0 && (command.type === 'delete-group' || !areConsumers))
    return refused({ type: 'group-active', members });
  if (members > 0 && command.type === 'delete-offsets')
    for (const topicId of command.partitions.keys()) {
      const topic = topics.findById(topicId)?.name ?? topicId;
      if (isRead(group, { topicId, topic }, topics)) return refused({ type: 'topic-subscribed', topic });
    }
  const partitions = command.type === 'delete-group' ? group.offsets : command.partitions;
  for (const [topicId, partition] of partitionsIn(partitions))
    if (group.offsets.get(topicId)?.has(partition) === true)
      edit.put({ type: 'offset', groupId, topicId, partition, value: undefined });
  dropFromTransactions(edit, groupId, partitions);
  if (command.type === 'delete-group') {
    for (const producerId of group.transactions.keys())
      edit.put({ type: 'transaction', groupId, producerId, value: undefined });
    edit.put({ type: 'group', groupId, value: undefined });
  }
  return ok({ type: 'deleted' });
}

function isRead(
  { members, state }: Group,
  { topicId, topic }: { readonly topicId: TopicId; readonly topic: string },
  topics: TopicsView,
): boolean {
  for (const { owned, topics: subscription } of members.values())
    if (owned.has(topicId) || matchTopics(topics, subscription).some((found) => found.topicId === topicId)) return true;
  for (const { protocols } of state?.classic?.members.values() ?? []) {
    const [protocol] = protocols;
    const subscription = protocol === undefined ? [] : topicsOfSubscription(protocol.ownedMetadata);
    // If the subscription of a member cannot be decoded, the function assumes that the member reads the topic.
    if (subscription?.includes(topic) !== false) return true;
  }
  return false;
}

interface OffsetPolicy {
  /** Undefined if offsets never expire. */
  readonly retentionMs: number | undefined;
  readonly wallMs: number;
  readonly topics: TopicsView;
}

/**
 * G9: deletes all offsets of deleted topics. Other offsets expire only if the group has had no members during the
 * retention time.
 */
export function expireOffsets(edit: GroupEdit, group: Group, { retentionMs, wallMs, topics }: OffsetPolicy): void {
  const { groupId, state, offsets, transactions } = group;
  const isEmpty = countMembers(group) === 0;
  const isExpired = (sinceMs: number): boolean =>
    isEmpty && retentionMs !== undefined && wallMs - Math.max(sinceMs, state?.emptySinceMs ?? 0) > retentionMs;
  for (const [topicId, partition] of partitionsIn(offsets)) {
    const committedMs = offsets.get(topicId)?.get(partition)?.committedMs ?? wallMs;
    if (topics.findById(topicId) === undefined || isExpired(committedMs))
      edit.put({ type: 'offset', groupId, topicId, partition, value: undefined });
  }
  if (offsets.size + transactions.size === 0 && isExpired(0)) edit.put({ type: 'group', groupId, value: undefined });
}

function isOvertaken(committed: CommittedOffset | undefined, { memberId, number }: NumberedCommit): boolean {
  return committed?.by?.memberId === memberId && committed.by.number >= number;
}

function partitionsOf(offsets: readonly OffsetToCommit[]): PartitionSet {
  return partitionSetOf(offsets.map(({ topicId, partition }) => [topicId, partition]));
}

/**
 * Removes the offsets of these partitions from all open transactions, because a later commit or deletion overrides
 * those offsets. Call this function only once per command: it copies the offsets of each changed transaction, and the
 * edit keeps every copy.
 */
function dropFromTransactions(edit: GroupEdit, groupId: GroupId, partitions: PartitionSet): void {
  for (const [producerId, pending] of edit.table.get(groupId)?.transactions ?? []) {
    const dropped = [...partitionsIn(intersection(partitions, pending.offsets))];
    if (dropped.length === 0) continue;
    const offsets = new Map(Array.from(pending.offsets, ([id, ofTopic]) => [id, new Map(ofTopic)]));
    for (const [topicId, partition] of dropped) offsets.get(topicId)?.delete(partition);
    edit.put({ type: 'transaction', groupId, producerId, value: { ...pending, offsets } });
  }
}

export function ensureGroup(edit: GroupEdit, groupId: GroupId, { wallMs }: Pick<DecideContext, 'wallMs'>): void {
  if (edit.table.get(groupId)?.state !== undefined) return;
  edit.put({ type: 'group', groupId, value: { epoch: groupEpoch(0), assignor: 'balanced', emptySinceMs: wallMs } });
}

export function putOffset(
  edit: GroupEdit,
  groupId: GroupId,
  { topicId, partition, offset, leaderEpoch, note }: OffsetToCommit,
  context: DecideContext & { readonly by?: NumberedCommit | undefined },
): 'committed' {
  const { wallMs, by } = context;
  ensureGroup(edit, groupId, context);
  const value = { offset, leaderEpoch, note, committedMs: wallMs, by };
  edit.put({ type: 'offset', groupId, topicId, partition, value });
  return 'committed';
}

/**
 * Checks a commit against the size limits. Even at `stateBytesMax`, a commit may replace an existing offset, unless the
 * new note is longer.
 */
export function checkOffsetLimits(
  { table }: GroupEdit,
  { groupId, offsets }: Pick<CommitOffsets, 'groupId' | 'offsets'>,
  { limits }: DecideContext,
): GroupRefusal | undefined {
  if (offsets.some(({ note }) => note.length > limits.noteLengthMax)) return limitReached(limits, 'noteLengthMax');
  const group = table.get(groupId);
  const problem = checkStateSize(table, limits, group === undefined ? 'newStateBytesMax' : 'stateBytesMax');
  if (problem === undefined) return undefined;
  const needsMemory = ({ topicId, partition, note }: OffsetToCommit): boolean =>
    note.length > (group?.offsets.get(topicId)?.get(partition)?.note.length ?? -1);
  return group === undefined || offsets.some(needsMemory) ? problem : undefined;
}

function checkIdle(
  { table }: GroupEdit,
  group: Group | undefined,
  { limits }: DecideContext,
): GroupRefusal | undefined {
  if (group === undefined && table.groups.size >= limits.groupsMax) return limitReached(limits, 'groupsMax');
  const members = group === undefined ? 0 : countMembers(group);
  return members > 0 ? { type: 'group-active', members } : undefined;
}
