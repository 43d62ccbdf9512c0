/**
 * Groups with Kafka's classic protocol, in which one member, the leader, assigns the partitions. The group record
 * contains the generation, the members and the assignment. Waiting requests exist only in memory, so the members repeat
 * them after a change of the coordinator.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { groupBy } from '../base/group-by.ts';
import { groupEpoch, type GroupEpoch, type GroupId, type MemberId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { sumOf } from '../base/sum-of.ts';
import {
  checkStateSize,
  limitReached,
  type ClassicCommand,
  type ClassicGeneration,
  type ClassicHeartbeat,
  type GroupAnswer,
  type GroupRefusal,
  type JoinClassic,
  type LeaveClassic,
  type LeavingMember,
  type SyncClassic,
} from './commands.ts';
import type { ClassicMember, ClassicState, GroupLimits, GroupState } from './records.ts';
import { classicMemberBytes } from './state-size.ts';
import type { Group, GroupEdit } from './table.ts';

export interface ClassicContext {
  readonly edit: GroupEdit;
  readonly nowMs: number;
  readonly wallMs: number;
  readonly limits: GroupLimits;
}

/**
 * An answer to a client. The coordinator sends the answer when the state changes that the answer reports are committed.
 */
export interface ClassicAnswer {
  readonly callId: number;
  readonly groupId: GroupId;
  /**
   * The session timeout of this member starts again when the coordinator sends this answer. The field is undefined if
   * the request did not come from a member.
   */
  readonly memberId: MemberId | undefined;
  readonly decided: Result<GroupAnswer, GroupRefusal>;
}

type CallOfMember = Omit<ClassicAnswer, 'decided'>;

interface WaitingJoin {
  readonly callId: number;
  readonly command: JoinClassic;
}

interface Activity {
  readonly joins: Map<MemberId, WaitingJoin>;
  /** Call ids of the waiting SyncGroup requests. */
  readonly syncs: Map<MemberId, number>;
  /** Undefined if no rebalance is in progress. */
  rebalance: { earliestEndMs: number; deadlineMs: number } | undefined;
  /** Members whose SyncGroup request is missing. The coordinator removes these members at `deadlineMs`. */
  expectedSyncs: ExpectedSyncs | undefined;
}

interface ExpectedSyncs {
  readonly generation: GroupEpoch;
  readonly memberIds: Set<MemberId>;
  readonly deadlineMs: number;
}

const unusedIdsMax = 10_000;

export class ClassicGroups {
  readonly #activities = new Map<GroupId, Activity>();
  /** New member ids whose clients have not joined yet, and the times at which these ids expire. */
  readonly #unusedIds = new Map<MemberId, number>();
  #answers: ClassicAnswer[] = [];

  get isActive(): boolean {
    return this.#activities.size > 0 || this.#unusedIds.size > 0;
  }

  isRebalancing(groupId: GroupId): boolean {
    return this.#activities.get(groupId)?.rebalance !== undefined;
  }

  /**
   * Returns true if the member waits for the response to JoinGroup or SyncGroup. Its session does not time out while it
   * waits.
   */
  isWaiting(groupId: GroupId, memberId: MemberId): boolean {
    const activity = this.#activities.get(groupId);
    return activity !== undefined && (activity.joins.has(memberId) || activity.syncs.has(memberId));
  }

  *waitingCalls(): IterableIterator<number> {
    for (const { joins, syncs } of this.#activities.values()) {
      for (const { callId } of joins.values()) yield callId;
      yield* syncs.values();
    }
  }

  handle(callId: number, command: ClassicCommand, context: ClassicContext): readonly ClassicAnswer[] {
    return this.#collectAnswers(command.groupId, () => {
      switch (command.type) {
        case 'join-classic':
          return this.#join(callId, command, context);
        case 'sync-classic':
          return this.#sync(callId, command, context);
        case 'classic-heartbeat':
          return this.#heartbeat(callId, command, context);
        case 'leave-classic':
          return this.#leave(callId, command, context);
        default:
          return assertUnreachable(command);
      }
    });
  }

  removeMembers(
    { groupId, memberIds }: { readonly groupId: GroupId; readonly memberIds: readonly MemberId[] },
    context: ClassicContext,
  ): readonly ClassicAnswer[] {
    return this.#collectAnswers(groupId, () => this.#remove(groupId, memberIds, context));
  }

  /**
   * Ends the rebalance steps whose deadlines have passed, and continues the rebalances that the previous coordinator
   * started.
   */
  tick(context: ClassicContext): readonly ClassicAnswer[] {
    const { nowMs, edit } = context;
    for (const [memberId, expiresMs] of this.#unusedIds) if (nowMs >= expiresMs) this.#unusedIds.delete(memberId);
    for (const { groupId, state } of edit.table.groups.values())
      if (state?.classic !== undefined && state.classic.phase !== 'stable') this.#resume(groupId, state, context);
    return [...this.#activities.keys()].flatMap((groupId) =>
      this.#collectAnswers(groupId, () => {
        this.#removeWithoutSync(groupId, context);
        this.#completeIfReady(groupId, context);
      }),
    );
  }

  /** Removes a waiting request that the client has cancelled, and returns the member that sent it. */
  onCallerGone(callId: number): { readonly groupId: GroupId; readonly memberId: MemberId } | undefined {
    for (const [groupId, { joins, syncs, expectedSyncs }] of this.#activities) {
      for (const [memberId, join] of joins)
        if (join.callId === callId) {
          joins.delete(memberId);
          return { groupId, memberId };
        }
      for (const [memberId, syncId] of syncs)
        if (syncId === callId) {
          syncs.delete(memberId);
          expectedSyncs?.memberIds.add(memberId);
          return { groupId, memberId };
        }
    }
    return undefined;
  }

  #collectAnswers(groupId: GroupId, decide: () => void): readonly ClassicAnswer[] {
    this.#answers = [];
    decide();
    const { joins, syncs, rebalance, expectedSyncs } = this.#activityOf(groupId);
    if (joins.size + syncs.size === 0 && rebalance === undefined && expectedSyncs === undefined)
      this.#activities.delete(groupId);
    return this.#answers;
  }

  #join(callId: number, command: JoinClassic, context: ClassicContext): void {
    const { groupId, instanceId, memberId, newMemberId, joinsWithId, sessionMs } = command;
    const { joins } = this.#activityOf(groupId);
    const group = context.edit.table.get(groupId);
    const members = nextMembers(group?.state?.classic, joins);
    const previousId = findStaticMember(members, instanceId);
    const knownId = memberId ?? previousId;
    const others = [...members].filter(([id]) => id !== knownId).map(([, member]) => member);
    const protocolType = joins.values().next().value?.command.protocolType ?? group?.state?.classic?.protocolType;
    const problem =
      checkJoin(command, { group, others, protocolType }, context) ??
      checkGrowth(command, knownId === undefined ? undefined : members.get(knownId), context);
    if (problem !== undefined) return this.#refuse(callId, groupId, problem);
    if (memberId === undefined) {
      if (previousId !== undefined) return this.#replaceStaticMember(callId, command, previousId, context);
      if (!joinsWithId || instanceId !== undefined) return this.#addJoin(callId, newMemberId, command, context);
      if (this.#unusedIds.size >= unusedIdsMax) this.#unusedIds.delete(firstOf(this.#unusedIds.keys()));
      this.#unusedIds.set(newMemberId, context.nowMs + sessionMs);
      return this.#refuse(callId, groupId, { type: 'member-id-required', memberId: newMemberId });
    }
    if (instanceId !== undefined && previousId !== undefined && previousId !== memberId)
      return this.#refuse(callId, groupId, { type: 'fenced-instance', instanceId });
    if (!members.has(memberId) && !this.#unusedIds.has(memberId))
      return this.#refuse(callId, groupId, { type: 'unknown-member', memberId });
    const state = group?.state;
    if (state !== undefined && !this.isRebalancing(groupId) && hasCurrentGeneration(state, memberId, command))
      return this.#answer({ callId, groupId, memberId }, ok(generationFor(state, memberId)));
    return this.#addJoin(callId, memberId, command, context);
  }

  #addJoin(callId: number, memberId: MemberId, command: JoinClassic, context: ClassicContext): void {
    const { groupId, initialDelayMs, rebalanceMs } = command;
    const { nowMs, edit } = context;
    const activity = this.#activityOf(groupId);
    const members = edit.table.get(groupId)?.state?.classic?.members;
    const rebalance = activity.rebalance ?? this.#startRebalance(groupId, members, { nowMs, rebalanceMs });
    const earlier = activity.joins.get(memberId);
    if (earlier !== undefined) this.#refuse(earlier.callId, groupId, { type: 'rebalance-in-progress' });
    const isFirstGeneration = members === undefined || members.size === 0;
    if (isFirstGeneration && earlier === undefined)
      rebalance.earliestEndMs = Math.min(nowMs + initialDelayMs, rebalance.deadlineMs);
    this.#unusedIds.delete(memberId);
    activity.joins.set(memberId, { callId, command });
    this.#completeIfReady(groupId, context);
  }

  #startRebalance(
    groupId: GroupId,
    members: ClassicState['members'] = new Map(),
    { nowMs, rebalanceMs = 0 }: { readonly nowMs: number; readonly rebalanceMs?: number },
  ): NonNullable<Activity['rebalance']> {
    const activity = this.#activityOf(groupId);
    for (const [memberId, callId] of activity.syncs)
      this.#answer({ callId, groupId, memberId }, refused({ type: 'rebalance-in-progress' }));
    activity.syncs.clear();
    activity.expectedSyncs = undefined;
    const deadlineMs = nowMs + Math.max(rebalanceMs, longestRebalanceMs(members));
    activity.rebalance = { earliestEndMs: nowMs, deadlineMs };
    return activity.rebalance;
  }

  #completeIfReady(groupId: GroupId, context: ClassicContext): void {
    const { rebalance, joins } = this.#activityOf(groupId);
    if (rebalance === undefined) return;
    const { nowMs, edit } = context;
    const members = edit.table.get(groupId)?.state?.classic?.members ?? new Map<MemberId, ClassicMember>();
    const haveAllJoined = [...members.keys()].every((memberId) => joins.has(memberId));
    if (nowMs >= rebalance.deadlineMs || (haveAllJoined && nowMs >= rebalance.earliestEndMs))
      this.#complete(groupId, context);
  }

  #complete(groupId: GroupId, context: ClassicContext): void {
    const { nowMs, edit } = context;
    const activity = this.#activityOf(groupId);
    const { joins } = activity;
    const group = edit.table.get(groupId);
    const earlier = group?.state?.classic;
    activity.rebalance = undefined;
    if (group !== undefined && group.members.size > 0) {
      for (const { callId } of joins.values())
        this.#refuse(callId, groupId, { type: 'other-protocol', members: group.members.size });
      return joins.clear();
    }
    const late = [...(earlier?.members ?? [])].filter(([memberId]) => !joins.has(memberId));
    // A static member that has not joined in time keeps its partitions until its session times out.
    const lateDynamic = late.filter(([, { instanceId }]) => instanceId === undefined).map(([memberId]) => memberId);
    if (joins.size === 0) return this.#remove(groupId, lateDynamic, context);
    const members = selectMembers(late, joins);
    const protocol = commonProtocols(members.values())[0];
    assert(protocol !== undefined, 'G14: all members must support the protocol of their generation', { groupId });
    const leader = earlier?.leader !== undefined && joins.has(earlier.leader) ? earlier.leader : firstOf(joins.keys());
    const { protocolType } = firstOf(joins.values()).command;
    const state = nextState(group?.state, { protocolType, protocol, phase: 'completing', leader, members });
    edit.put({ type: 'group', groupId, value: state });
    activity.expectedSyncs = {
      generation: state.epoch,
      memberIds: new Set(joins.keys()),
      deadlineMs: nowMs + longestRebalanceMs(members),
    };
    for (const [memberId, { callId }] of joins)
      this.#answer({ callId, groupId, memberId }, ok(generationFor(state, memberId)));
    return joins.clear();
  }

  /**
   * If a process joins with the instance id of an earlier member, it gets a new member id and takes over that member's
   * assignment. The group rebalances only if the protocol changes or if a rebalance has already started.
   */
  #replaceStaticMember(callId: number, command: JoinClassic, previousId: MemberId, context: ClassicContext): void {
    const { groupId, newMemberId, instanceId = '', canSkipAssignment } = command;
    const { joins, syncs, expectedSyncs } = this.#activityOf(groupId);
    for (const waitingId of [joins.get(previousId)?.callId, syncs.get(previousId)])
      if (waitingId !== undefined) this.#refuse(waitingId, groupId, { type: 'fenced-instance', instanceId });
    joins.delete(previousId);
    syncs.delete(previousId);
    expectedSyncs?.memberIds.delete(previousId);
    const state = context.edit.table.get(groupId)?.state;
    const { classic } = state ?? {};
    const previous = classic?.members.get(previousId);
    if (state === undefined || classic === undefined || previous === undefined)
      return this.#addJoin(callId, newMemberId, command, context);
    const member = { ...memberOf(command), ownedAssignment: previous.ownedAssignment };
    const members = new Map([...classic.members].map((one) => (one[0] === previousId ? [newMemberId, member] : one)));
    const leader = classic.leader === previousId ? newMemberId : classic.leader;
    const next = { ...state, classic: { ...classic, members, leader } };
    context.edit.put({ type: 'group', groupId, value: next });
    const keepsProtocol = commonProtocols(members.values())[0] === classic.protocol;
    if (this.isRebalancing(groupId) || classic.phase !== 'stable' || !keepsProtocol)
      return this.#addJoin(callId, newMemberId, command, context);
    const generation = generationFor(next, newMemberId);
    // A client that does not support KIP-814 computes a new assignment whenever it is the leader. To prevent a new
    // assignment, the answer names the previous member id as the leader.
    const isHidden = leader === newMemberId && !canSkipAssignment;
    const answer = isHidden ? { ...generation, leader: previousId, members: [] } : generation;
    return this.#answer({ callId, groupId, memberId: newMemberId }, ok(answer));
  }

  #sync(callId: number, command: SyncClassic, context: ClassicContext): void {
    const { groupId, memberId, protocolType, protocol, ownedAssignments } = command;
    const { edit, limits } = context;
    const state = edit.table.get(groupId)?.state;
    const problem = findClassicProblem(state, command);
    if (problem !== undefined) return this.#refuse(callId, groupId, problem);
    const { classic } = state ?? {};
    assert(state !== undefined && classic !== undefined, 'a group with classic members must have a classic state');
    const isSameProtocol =
      (protocolType ?? classic.protocolType) === classic.protocolType &&
      (protocol ?? classic.protocol) === classic.protocol;
    if (!isSameProtocol) return this.#refuse(callId, groupId, { type: 'inconsistent-protocol' });
    if (this.isRebalancing(groupId) || classic.phase === 'preparing')
      return this.#answer({ callId, groupId, memberId }, refused({ type: 'rebalance-in-progress' }));
    const { syncs, expectedSyncs } = this.#activityOf(groupId);
    expectedSyncs?.memberIds.delete(memberId);
    if (classic.phase === 'stable')
      return this.#answer({ callId, groupId, memberId }, ok(assignmentFor(classic, memberId)));
    const earlier = syncs.get(memberId);
    if (earlier !== undefined) this.#refuse(earlier, groupId, { type: 'rebalance-in-progress' });
    syncs.set(memberId, callId);
    if (memberId !== classic.leader) return undefined;
    const sizeProblem =
      sumOf(ownedAssignments.values(), ({ length }) => length) > limits.classicBytesMax
        ? limitReached(limits, 'classicBytesMax')
        : checkStateSize(edit.table, limits, 'stateBytesMax');
    if (sizeProblem !== undefined) {
      syncs.delete(memberId);
      return this.#refuse(callId, groupId, sizeProblem);
    }
    const members = new Map(
      Array.from(classic.members, ([id, member]) => {
        return [id, { ...member, ownedAssignment: ownedAssignments.get(id) ?? new Uint8Array(0) }];
      }),
    );
    const assigned: ClassicState = { ...classic, phase: 'stable', members };
    edit.put({ type: 'group', groupId, value: { ...state, classic: assigned } });
    for (const [id, syncId] of syncs)
      this.#answer({ callId: syncId, groupId, memberId: id }, ok(assignmentFor(assigned, id)));
    return syncs.clear();
  }

  #heartbeat(callId: number, command: ClassicHeartbeat, { edit }: ClassicContext): void {
    const { groupId, memberId } = command;
    const state = edit.table.get(groupId)?.state;
    const problem = findClassicProblem(state, command);
    if (problem !== undefined) return this.#refuse(callId, groupId, problem);
    const mustJoin = this.isRebalancing(groupId) || state?.classic?.phase === 'preparing';
    const decided = mustJoin
      ? refused({ type: 'rebalance-in-progress' } as const)
      : ok({ type: 'classic-alive' } as const);
    return this.#answer({ callId, groupId, memberId }, decided);
  }

  #leave(callId: number, { groupId, members: leaving }: LeaveClassic, context: ClassicContext): void {
    const { joins } = this.#activityOf(groupId);
    const members = nextMembers(context.edit.table.get(groupId)?.state?.classic, joins);
    const results = leaving.map((member) => this.#findLeaving(members, member));
    const memberIds = results.flatMap((found) => (found.ok ? [found.value] : []));
    this.#remove(groupId, memberIds, context);
    const problems = results.map((found) => (found.ok ? undefined : found.problem));
    this.#answer({ callId, groupId, memberId: undefined }, ok({ type: 'classic-left', problems }));
  }

  #findLeaving(
    members: ReadonlyMap<MemberId, ClassicMember>,
    { memberId, instanceId }: LeavingMember,
  ): Result<MemberId, GroupRefusal> {
    const staticId = findStaticMember(members, instanceId);
    if (memberId === undefined)
      return staticId === undefined ? refused({ type: 'unknown-member', memberId: instanceId ?? '' }) : ok(staticId);
    if (instanceId !== undefined && staticId !== undefined && staticId !== memberId)
      return refused({ type: 'fenced-instance', instanceId });
    return members.has(memberId) || this.#unusedIds.delete(memberId)
      ? ok(memberId)
      : refused({ type: 'unknown-member', memberId });
  }

  /** Removes members from the group. The remaining members must join again. */
  #remove(groupId: GroupId, memberIds: readonly MemberId[], context: ClassicContext): void {
    const { joins, syncs, expectedSyncs, rebalance } = this.#activityOf(groupId);
    for (const memberId of memberIds) {
      for (const callId of [joins.get(memberId)?.callId, syncs.get(memberId)])
        if (callId !== undefined) this.#refuse(callId, groupId, { type: 'unknown-member', memberId });
      joins.delete(memberId);
      syncs.delete(memberId);
      expectedSyncs?.memberIds.delete(memberId);
    }
    const state = context.edit.table.get(groupId)?.state;
    const members = new Map(state?.classic?.members);
    for (const memberId of memberIds) members.delete(memberId);
    if (state?.classic !== undefined && members.size < state.classic.members.size) {
      putRemaining(context, groupId, state, members);
      if (rebalance === undefined && members.size > 0) this.#startRebalance(groupId, members, context);
    }
    this.#completeIfReady(groupId, context);
  }

  /**
   * Continues an interrupted rebalance. Either the previous coordinator started the rebalance, or a failed write
   * reverted it.
   */
  #resume(groupId: GroupId, { epoch, classic }: GroupState, context: ClassicContext): void {
    const activity = this.#activityOf(groupId);
    if (classic === undefined || classic.members.size === 0 || activity.rebalance !== undefined) return;
    if (classic.phase === 'preparing') this.#startRebalance(groupId, classic.members, context);
    if (classic.phase !== 'completing' || activity.expectedSyncs?.generation === epoch) return;
    activity.expectedSyncs = {
      generation: epoch,
      memberIds: new Set([...classic.members.keys()].filter((memberId) => !activity.syncs.has(memberId))),
      deadlineMs: context.nowMs + longestRebalanceMs(classic.members),
    };
  }

  #removeWithoutSync(groupId: GroupId, context: ClassicContext): void {
    const activity = this.#activityOf(groupId);
    const { expectedSyncs } = activity;
    if (expectedSyncs === undefined) return;
    const { generation, memberIds, deadlineMs } = expectedSyncs;
    const state = context.edit.table.get(groupId)?.state;
    const isOver = generation !== state?.epoch || (memberIds.size === 0 && state.classic?.phase === 'stable');
    if (isOver) activity.expectedSyncs = undefined;
    else if (context.nowMs >= deadlineMs) this.#remove(groupId, [...memberIds], context);
  }

  #activityOf(groupId: GroupId): Activity {
    const known = this.#activities.get(groupId);
    if (known !== undefined) return known;
    const activity = { joins: new Map(), syncs: new Map(), rebalance: undefined, expectedSyncs: undefined };
    this.#activities.set(groupId, activity);
    return activity;
  }

  #refuse(callId: number, groupId: GroupId, problem: GroupRefusal): void {
    this.#answer({ callId, groupId, memberId: undefined }, refused(problem));
  }

  #answer(call: CallOfMember, decided: ClassicAnswer['decided']): void {
    this.#answers.push({ ...call, decided });
  }
}

function nextMembers(
  classic: ClassicState | undefined,
  joins: ReadonlyMap<MemberId, WaitingJoin>,
): ReadonlyMap<MemberId, ClassicMember> {
  const joined = Array.from(joins, ([memberId, { command }]) => [memberId, memberOf(command)] as const);
  return new Map([...(classic?.members ?? []), ...joined]);
}

/**
 * Returns the members of the next generation. All members that have joined in time are included. A late static member
 * is included if it supports a protocol that the others support.
 */
function selectMembers(
  late: readonly (readonly [MemberId, ClassicMember])[],
  joins: ReadonlyMap<MemberId, WaitingJoin>,
): ReadonlyMap<MemberId, ClassicMember> {
  const members = new Map(Array.from(joins, ([memberId, { command }]) => [memberId, memberOf(command)]));
  for (const [memberId, member] of late) {
    if (member.instanceId === undefined || commonProtocols([...members.values(), member]).length === 0) continue;
    members.set(memberId, { ...member, ownedAssignment: noBytes });
  }
  return members;
}

const noBytes = new Uint8Array(0);

function memberOf(command: JoinClassic): ClassicMember {
  const { instanceId, clientId, host, sessionMs, rebalanceMs, protocols } = command;
  return { instanceId, clientId, host, sessionMs, rebalanceMs, protocols, ownedAssignment: noBytes };
}

function findStaticMember(
  members: ReadonlyMap<MemberId, ClassicMember>,
  instanceId: string | undefined,
): MemberId | undefined {
  if (instanceId === undefined) return undefined;
  return [...members].find(([, member]) => member.instanceId === instanceId)?.[0];
}

interface OtherMembers {
  readonly group: Group | undefined;
  readonly others: readonly ClassicMember[];
  readonly protocolType: string | undefined;
}

function checkJoin(
  command: JoinClassic,
  { group, others, protocolType }: OtherMembers,
  { edit, limits }: ClassicContext,
): GroupRefusal | undefined {
  const { sessionMs, protocols } = command;
  const { sessionMsMin, sessionMsMax } = limits;
  if (sessionMs < sessionMsMin || sessionMs > sessionMsMax)
    return { type: 'invalid', field: 'session_timeout_ms', why: `must be between ${sessionMsMin} and ${sessionMsMax}` };
  if (group !== undefined && group.members.size > 0) return { type: 'other-protocol', members: group.members.size };
  if (group === undefined && edit.table.groups.size >= limits.groupsMax) return limitReached(limits, 'groupsMax');
  if (others.length >= limits.membersPerGroupMax) return limitReached(limits, 'membersPerGroupMax');
  const members = [...others, memberOf(command)];
  const isSameType = others.length === 0 || command.protocolType === protocolType;
  if (command.protocolType === '' || protocols.length === 0 || !isSameType || commonProtocols(members).length === 0)
    return { type: 'inconsistent-protocol' };
  return sumOf(members, metadataBytes) > limits.classicBytesMax ? limitReached(limits, 'classicBytesMax') : undefined;
}

function checkGrowth(
  command: JoinClassic,
  previous: ClassicMember | undefined,
  { edit, limits }: ClassicContext,
): GroupRefusal | undefined {
  if (edit.table.get(command.groupId) === undefined) return checkStateSize(edit.table, limits, 'newStateBytesMax');
  const grows = previous === undefined || classicMemberBytes(memberOf(command)) > classicMemberBytes(previous);
  return grows ? checkStateSize(edit.table, limits, 'stateBytesMax') : undefined;
}

/** Returns the protocols that all members support. The protocol that most members prefer comes first. */
function commonProtocols(members: Iterable<ClassicMember>): readonly string[] {
  const all = [...members];
  const supported = new Map<string, number>();
  for (const { protocols } of all)
    for (const name of new Set(protocols.map((protocol) => protocol.name)))
      supported.set(name, (supported.get(name) ?? 0) + 1);
  const isCommon = (name: string): boolean => supported.get(name) === all.length;
  const voters = groupBy(all, ({ protocols }) => protocols.find(({ name }) => isCommon(name))?.name);
  const votesFor = (name: string): number => voters.get(name)?.length ?? 0;
  return [...supported.keys()].filter(isCommon).sort((left, right) => votesFor(right) - votesFor(left));
}

/**
 * Returns true if the JoinGroup request changes nothing, so that the coordinator can answer with the current
 * generation. Returns false if the leader joins again after it has sent the assignment, because that request starts a
 * rebalance.
 */
function hasCurrentGeneration({ classic }: GroupState, memberId: MemberId, { protocols }: JoinClassic): boolean {
  const member = classic?.members.get(memberId);
  if (classic === undefined || member === undefined || classic.phase === 'preparing') return false;
  if (classic.phase === 'stable' && classic.leader === memberId) return false;
  return (
    protocols.length === member.protocols.length &&
    protocols.every(({ name, ownedMetadata }, at) => {
      const known = member.protocols[at];
      return known?.name === name && areSameBytes(known.ownedMetadata, ownedMetadata);
    })
  );
}

function areSameBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, at) => byte === right[at]);
}

function nextState(state: GroupState | undefined, classic: ClassicState): GroupState {
  const epoch = groupEpoch((state?.epoch ?? 0) + 1);
  return { epoch, assignor: state?.assignor ?? 'balanced', emptySinceMs: undefined, classic };
}

function generationFor({ epoch: generation, classic }: GroupState, memberId: MemberId): ClassicGeneration {
  assert(classic?.leader !== undefined, 'G14: a generation must have a leader', { generation, memberId });
  const { protocolType, protocol, phase, leader } = classic;
  const members = Array.from(classic.members, ([id, { instanceId, protocols }]) => {
    const ownedMetadata = protocols.find(({ name }) => name === protocol)?.ownedMetadata ?? noBytes;
    return { memberId: id, instanceId, ownedMetadata };
  });
  return {
    type: 'classic-generation',
    memberId,
    generation,
    protocolType,
    protocol,
    leader,
    members: memberId === leader ? members : [],
    isAssigned: phase === 'stable',
  };
}

function assignmentFor({ protocolType, protocol, members }: ClassicState, memberId: MemberId): GroupAnswer {
  const ownedAssignment = members.get(memberId)?.ownedAssignment ?? noBytes;
  return { type: 'classic-assignment', protocolType, protocol, ownedAssignment };
}

export function findClassicProblem(
  state: GroupState | undefined,
  { memberId, instanceId, generation }: Pick<ClassicHeartbeat, 'memberId' | 'instanceId' | 'generation'>,
): GroupRefusal | undefined {
  const members = state?.classic?.members ?? new Map<MemberId, ClassicMember>();
  const staticId = findStaticMember(members, instanceId);
  if (instanceId !== undefined && staticId !== memberId)
    return staticId === undefined ? { type: 'unknown-member', memberId } : { type: 'fenced-instance', instanceId };
  if (state === undefined || !members.has(memberId)) return { type: 'unknown-member', memberId };
  return generation === state.epoch ? undefined : { type: 'illegal-generation', generation, current: state.epoch };
}

/** Removes all members with the classic protocol. The coordinator rejects their later requests. */
export function removeClassicMembers(context: Pick<ClassicContext, 'edit' | 'wallMs'>, groupId: GroupId): void {
  const state = context.edit.table.get(groupId)?.state;
  if (state?.classic !== undefined && state.classic.members.size > 0) putRemaining(context, groupId, state, new Map());
}

/**
 * Stores the group with only the given members. The group's phase becomes `preparing`, so that a new coordinator knows
 * that these members must join again.
 */
function putRemaining(
  { edit, wallMs }: Pick<ClassicContext, 'edit' | 'wallMs'>,
  groupId: GroupId,
  state: GroupState,
  members: ClassicState['members'],
): void {
  const { classic } = state;
  assert(classic !== undefined, 'only a classic group may have classic members', { groupId });
  const isEmpty = members.size === 0;
  const leader = classic.leader !== undefined && members.has(classic.leader) ? classic.leader : undefined;
  edit.put({
    type: 'group',
    groupId,
    value: {
      ...state,
      epoch: isEmpty ? groupEpoch(state.epoch + 1) : state.epoch,
      emptySinceMs: isEmpty ? wallMs : undefined,
      classic: { ...classic, protocol: isEmpty ? '' : classic.protocol, phase: 'preparing', leader, members },
    },
  });
}

function longestRebalanceMs(members: ClassicState['members']): number {
  return Math.max(0, ...Array.from(members.values(), ({ rebalanceMs }) => rebalanceMs));
}

/** The group record needs up to this number of bytes for a protocol, in addition to its name and its metadata. */
const protocolOverheadBytes = 16;

function metadataBytes({ clientId, host, instanceId = '', protocols }: ClassicMember): number {
  const textLength = clientId.length + host.length + instanceId.length;
  const protocolBytes = sumOf(protocols, ({ name, ownedMetadata }) => 3 * name.length + ownedMetadata.length);
  return 3 * textLength + protocolBytes + protocolOverheadBytes * protocols.length;
}

function firstOf<Item>(items: Iterable<Item>): Item {
  for (const item of items) return item;
  throw new RangeError('the list must have at least one item');
}
