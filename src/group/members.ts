/**
 * Decisions about members: join, heartbeat and leave. Each function either succeeds, or rejects the request without
 * changing anything.
 */
import { assert } from '../base/assert.ts';
import { groupEpoch, type GroupId, type MemberId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import {
  checkStateSize,
  limitReached,
  type Assignment,
  type GroupRefusal,
  type Heartbeat,
  type LeaveGroup,
} from './commands.ts';
import type { GroupLimits, MemberState, MemberSpec } from './records.ts';
import { specBytes } from './state-size.ts';
import type { GroupEdit, Group } from './table.ts';
import { TopicRegex } from './topic-regex.ts';
import { isTooComplex, matchTopics, noPartitions, regexIn } from './topics.ts';
import { acknowledgeRevocation, assignedPartitions, rebalance, reconcile, type RebalanceContext } from './rebalance.ts';

export interface DecideContext extends RebalanceContext {
  readonly limits: GroupLimits;
}

/** A member sends several heartbeats per session timeout, so that its session survives a lost heartbeat. */
export const heartbeatsPerSession = 5;

export function decideHeartbeat(
  edit: GroupEdit,
  command: Heartbeat,
  context: DecideContext,
): Result<Assignment, GroupRefusal> {
  const { groupId, memberId, epoch, spec } = command;
  const problem = spec === undefined ? undefined : checkSpec(spec, context);
  if (problem !== undefined) return refused(problem);
  if (epoch === 0) return join(edit, command, context);
  const group = edit.table.get(groupId);
  const member = group?.members.get(memberId);
  if (group === undefined || member === undefined)
    return refused(findMemberProblem(group, { memberId, instanceId: command.instanceId ?? spec?.instanceId }));
  if (command.instanceId !== undefined && command.instanceId !== member.instanceId)
    return refused({ type: 'unknown-member', memberId });
  if (epoch > member.epoch) return refused({ type: 'fenced-member-epoch', epoch, current: member.epoch });
  const isChanged = spec !== undefined && !isSameSpec(spec, member);
  const limitProblem = isChanged
    ? (checkLimits(edit, { group, isNew: false, spec }, context) ??
      checkGrowth(edit, { previous: member, spec }, context))
    : undefined;
  if (limitProblem !== undefined) return refused(limitProblem);
  if (epoch === member.epoch) acknowledgeRevocation(edit, command, command.owned);
  if (isChanged) {
    const current = edit.table.get(groupId)?.members.get(memberId) ?? member;
    edit.put({ type: 'member', groupId, memberId, value: { ...current, ...spec } });
    rebalance(edit, groupId, context);
  }
  reconcile(edit, groupId, memberId);
  return ok(assignmentOf(edit, groupId, memberId));
}

export function findLeavingProblem(
  group: Group | undefined,
  { groupId, memberId, instanceId }: LeaveGroup,
): GroupRefusal | undefined {
  if (group === undefined) return { type: 'group-not-found', groupId };
  const member = group.members.get(memberId);
  const isMember = member !== undefined && (instanceId === undefined || instanceId === member.instanceId);
  return isMember ? undefined : findMemberProblem(group, { memberId, instanceId });
}

/**
 * Removes members from the group, and starts a rebalance. The coordinator rejects later requests of the removed
 * members.
 */
export function removeMembers(
  edit: GroupEdit,
  { groupId, memberIds }: { groupId: GroupId; memberIds: readonly MemberId[] },
  context: RebalanceContext,
): void {
  if (memberIds.length === 0) return;
  for (const memberId of memberIds) edit.put({ type: 'member', groupId, memberId, value: undefined });
  rebalance(edit, groupId, context);
}

function join(edit: GroupEdit, command: Heartbeat, context: DecideContext): Result<Assignment, GroupRefusal> {
  const { groupId, memberId, spec, assignor } = command;
  if (spec === undefined)
    return refused({
      type: 'invalid',
      field: 'member',
      why: 'is missing; a request to join the group must contain this field',
    });
  if (command.owned !== undefined && command.owned.size > 0)
    return refused({ type: 'invalid', field: 'owned', why: 'must be empty when a member joins' });
  const group = edit.table.get(groupId);
  const classicMembers = group?.state?.classic?.members.size ?? 0;
  if (classicMembers > 0) return refused({ type: 'other-protocol', members: classicMembers });
  const previous = findPreviousMember(group, memberId, spec);
  const problem =
    checkLimits(edit, { group, isNew: previous === undefined, spec }, context) ??
    checkGrowth(edit, { previous: previous?.[1], spec }, context);
  if (problem !== undefined) return refused(problem);
  const target = previous?.[1].target ?? noPartitions;
  if (previous !== undefined) edit.put({ type: 'member', groupId, memberId: previous[0], value: undefined });
  if (assignor !== undefined || group?.state === undefined) {
    const { epoch = groupEpoch(0), emptySinceMs, assignor: current = 'balanced' } = group?.state ?? {};
    edit.put({ type: 'group', groupId, value: { epoch, emptySinceMs, assignor: assignor ?? current } });
  }
  const newMember = { ...spec, epoch: groupEpoch(0), owned: new Map(), revoking: noPartitions, target };
  edit.put({ type: 'member', groupId, memberId, value: newMember });
  // The rebalance always increases the group epoch, so that the coordinator rejects delayed requests from an earlier
  // session of this member.
  rebalance(edit, groupId, context);
  const joined = edit.table.get(groupId);
  const member = joined?.members.get(memberId);
  assert(joined?.state !== undefined && member !== undefined, 'a consumer that has joined the group must be a member', {
    groupId,
    memberId,
  });
  edit.put({ type: 'member', groupId, memberId, value: { ...member, epoch: joined.state.epoch } });
  reconcile(edit, groupId, memberId);
  return ok(assignmentOf(edit, groupId, memberId));
}

/** Finds the earlier member with the same id or instance id. The new member takes over its target assignment. */
function findPreviousMember(
  group: Group | undefined,
  memberId: MemberId,
  { instanceId }: MemberSpec,
): readonly [MemberId, MemberState] | undefined {
  return [...(group?.members ?? [])].find(
    ([id, member]) => id === memberId || (instanceId !== undefined && member.instanceId === instanceId),
  );
}

function assignmentOf(edit: GroupEdit, groupId: GroupId, memberId: MemberId): Assignment {
  const member = edit.table.get(groupId)?.members.get(memberId);
  assert(member !== undefined, 'only a member may get an assignment', { groupId, memberId });
  const heartbeatMs = Math.floor(member.sessionMs / heartbeatsPerSession);
  return { type: 'assignment', epoch: member.epoch, assigned: assignedPartitions(member), heartbeatMs };
}

/** Returns the error for a request with a member id that the group does not contain. */
function findMemberProblem(
  group: Group | undefined,
  { memberId, instanceId }: { readonly memberId: MemberId; readonly instanceId: string | undefined },
): GroupRefusal {
  const isReplaced =
    instanceId !== undefined && [...(group?.members.values() ?? [])].some((other) => other.instanceId === instanceId);
  return isReplaced ? { type: 'fenced-instance', instanceId } : { type: 'unknown-member', memberId };
}

function isSameSpec(spec: MemberSpec, member: MemberState): boolean {
  const { topics, ...rest } = spec;
  const isSame = (Object.keys(rest) as (keyof typeof rest)[]).every((name) => rest[name] === member[name]);
  return isSame && topics.length === member.topics.length && topics.every((topic, at) => topic === member.topics[at]);
}

function checkSpec(spec: MemberSpec, { limits }: DecideContext): GroupRefusal | undefined {
  const { sessionMsMin, sessionMsMax, revocationMsMax } = limits;
  const { topics, sessionMs, revocationMs } = spec;
  if (topics.length > limits.topicsPerMemberMax) return limitReached(limits, 'topicsPerMemberMax');
  const length = topics.reduce((sum, topic) => sum + topic.length, 0);
  if (length > limits.subscriptionLengthMax) return limitReached(limits, 'subscriptionLengthMax');
  const regexes = topics.flatMap((topic) => regexIn(topic) ?? []);
  if (regexes.length > limits.regexesPerMemberMax) return limitReached(limits, 'regexesPerMemberMax');
  for (const regex of regexes) {
    const parsed = TopicRegex.parse(regex);
    if (!parsed.ok) return { type: 'invalid', field: 'member.topics', why: parsed.problem };
  }
  if (sessionMs < sessionMsMin || sessionMs > sessionMsMax)
    return { type: 'invalid', field: 'member.session_ms', why: `must be between ${sessionMsMin} and ${sessionMsMax}` };
  if (revocationMs < 1 || revocationMs > revocationMsMax)
    return { type: 'invalid', field: 'member.revocation_ms', why: `must be between 1 and ${revocationMsMax}` };
  return undefined;
}

function checkLimits(
  { table }: GroupEdit,
  { group, isNew, spec }: { group: Group | undefined; isNew: boolean; spec: MemberSpec },
  { limits, topics }: DecideContext,
): GroupRefusal | undefined {
  if (group === undefined && table.groups.size >= limits.groupsMax) return limitReached(limits, 'groupsMax');
  const sizeProblem = group === undefined ? checkStateSize(table, limits, 'newStateBytesMax') : undefined;
  if (sizeProblem !== undefined) return sizeProblem;
  if (isNew && (group?.members.size ?? 0) >= limits.membersPerGroupMax)
    return limitReached(limits, 'membersPerGroupMax');
  if (spec.topics.flatMap((topic) => regexIn(topic) ?? []).some((regex) => isTooComplex(topics, regex)))
    return {
      type: 'invalid',
      field: 'member.topics',
      why: 'contains a regular expression that is too complex to match against the topic names of this cluster',
    };
  const partitions = matchTopics(topics, spec.topics).reduce((total, { partitionCount }) => total + partitionCount, 0);
  if (partitions > limits.partitionsPerGroupMax) return limitReached(limits, 'partitionsPerGroupMax');
  return undefined;
}

/**
 * Rejects a new member or a larger subscription if the state has reached its size limit. Any new topic or pattern
 * counts as growth, because it adds partitions to the group.
 */
function checkGrowth(
  { table }: GroupEdit,
  { previous, spec }: { previous: MemberSpec | undefined; spec: MemberSpec },
  { limits }: DecideContext,
): GroupRefusal | undefined {
  const problem = checkStateSize(table, limits, 'stateBytesMax');
  if (problem === undefined || previous === undefined) return problem;
  const known = new Set(previous.topics);
  return specBytes(spec) > specBytes(previous) || spec.topics.some((topic) => !known.has(topic)) ? problem : undefined;
}
