/**
 * The coordinator of consumer groups. This core handles the groups of one partition of the internal topic. It runs
 * while its broker leads that partition.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { GroupId, MemberId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { StateMachine, EventTime } from '../base/state-machine.ts';
import { TransactionVerifications } from '../base/transactions.ts';
import { ClassicGroups, type ClassicAnswer, type ClassicContext } from './classic.ts';
import {
  limitReached,
  type Assignment,
  type CallOutcome,
  type ClassicCommand,
  type CoordinatorEffect,
  type CoordinatorEvent,
  type FetchOffsets,
  type GroupAnswer,
  type GroupCommand,
  type GroupRefusal,
  type GroupState,
  type GroupSummary,
  type ListGroups,
  type Heartbeat,
  type LeaveGroup,
} from './commands.ts';
import {
  IdleMembers,
  memberKey,
  MemberLiveness,
  type IdleMember,
  type MemberTimeouts,
  type PreviousHeartbeats,
} from './member-timeouts.ts';
import { decideHeartbeat, findLeavingProblem, removeMembers, type DecideContext } from './members.ts';
import { decideCommit, decideDelete, decideReset, expireOffsets, findReaderProblem } from './offsets.ts';
import { hasReachedTarget, rebalanceIfNeeded, withoutOwned } from './rebalance.ts';
import { groupLimits, type GroupLimits, type LeaseEntry } from './records.ts';
import { countMembers, GroupEdit, hasHadMembers, type Group, type GroupTable } from './table.ts';
import {
  decideTransactionCommit,
  decideTransactionEnd,
  unstablePartitions,
  type GroupVerifications,
} from './transactions.ts';
import { areEqual, countPartitions, noPartitions, partitionSetOf, partitionsIn, type TopicsView } from './topics.ts';

/** Copies the members and offsets of a group, because they can change before the node sends the response. */
function copyOf(group: Group): Group {
  return { ...group, members: new Map(group.members), offsets: copyOffsets(group) };
}

function copyOffsets(group: Group | undefined): Group['offsets'] {
  return new Map(Array.from(group?.offsets ?? [], ([topicId, ofTopic]) => [topicId, new Map(ofTopic)]));
}

class PendingWrite {
  readonly edit: GroupEdit;
  readonly answers: { readonly callId: number; readonly outcome: CallOutcome }[] = [];
  /** True if the coordinator must write to verify that this broker is still the leader, even without new records. */
  isLeaseDue = false;
  /** Time at which the write started. A committed write proves that this broker was still the leader at `startedMs`. */
  startedMs = 0;

  constructor(table: GroupTable) {
    this.edit = new GroupEdit(table);
  }
}

interface DelayedHeartbeat {
  readonly callId: number;
  readonly command: Heartbeat;
  readonly untilMs: number;
}

/**
 * A large write needs several batches, so a crash can leave it only partly committed. This function repairs the groups
 * after such a crash. No client got a response for an incomplete write, so the coordinator can choose any consistent
 * result.
 */
function repairPartialWrites(edit: GroupEdit, wallMs: number): void {
  for (const group of edit.table.groups.values()) {
    repairOwners(edit, group);
    const { groupId, state, members } = group;
    if (state === undefined) continue;
    // G13: the group changed from the consumer protocol to the classic protocol, but the log contains only a part of
    // this change.
    const hasTwoKinds = members.size > 0 && state.classic !== undefined;
    const isEmpty = countMembers(group) === 0;
    if (!hasTwoKinds && isEmpty === (state.emptySinceMs !== undefined)) continue;
    const classic = hasTwoKinds ? undefined : state.classic;
    edit.put({ type: 'group', groupId, value: { ...state, classic, emptySinceMs: isEmpty ? wallMs : undefined } });
  }
}

/**
 * G2: if two members own the same partition, the member that got it in the later epoch loses it. This is safe, because
 * the later owner does not know yet that it owns the partition.
 */
function repairOwners(edit: GroupEdit, { groupId, members }: Group): void {
  const firstEpochs = new Map<string, number>();
  for (const { owned } of members.values())
    for (const [topicId, numbers] of owned)
      for (const [partition, epoch] of numbers) {
        const key = `${topicId}-${partition}`;
        firstEpochs.set(key, Math.min(epoch, firstEpochs.get(key) ?? epoch));
      }
  for (const [memberId, member] of members) {
    const laterPartitions = [...partitionsIn(member.owned)].filter(([topicId, partition]) => {
      const sinceEpoch = member.owned.get(topicId)?.get(partition) ?? 0;
      return sinceEpoch > (firstEpochs.get(`${topicId}-${partition}`) ?? sinceEpoch);
    });
    if (laterPartitions.length === 0) continue;
    const owned = withoutOwned(member.owned, partitionSetOf(laterPartitions));
    edit.put({ type: 'member', groupId, memberId, value: { ...member, owned } });
  }
}

export interface CoordinatorStart {
  readonly table: GroupTable;
  readonly topics: TopicsView;
  readonly limits?: GroupLimits;
  /**
   * Heartbeats that the previous coordinator received. If the log contains no valid lease of the previous coordinator,
   * this field is undefined, and the session timer of every member restarts.
   */
  readonly previous?: PreviousHeartbeats | undefined;
}

type Decided = Result<GroupAnswer, GroupRefusal>;

export const coordinatorTickMs = 250;
const pauseMsMin = 4 * coordinatorTickMs;
const offsetExpiryIntervalMs = 60_000;
/**
 * Duration of the lease, from the start of the last write. A heartbeat that arrives during the lease needs no new
 * write. After the lease, another broker may already have become the coordinator.
 */
const leaseMs = 250;
/** Clients with the classic protocol send at least this number of heartbeats per session. */
const classicHeartbeatsPerSession = 3;
const classicTypes: ReadonlySet<GroupCommand['type']> = new Set<ClassicCommand['type']>([
  'join-classic',
  'sync-classic',
  'classic-heartbeat',
  'leave-classic',
]);

/**
 * The coordinator decides each request immediately, based on a table that includes uncommitted decisions. The
 * coordinator responds when its decision is committed (G6). If the log rejects a write, the coordinator reverts the
 * decisions in this write and all decisions after them. The coordinator never returns outdated offsets (G10): it first
 * completes a write, which fails if another broker has become the leader.
 */
export class GroupCoordinator implements StateMachine<CoordinatorEvent, CoordinatorEffect> {
  readonly #table: GroupTable;
  readonly #limits: GroupLimits;
  readonly #liveness: MemberLiveness;
  readonly #idleMembers = new IdleMembers();
  readonly #classic = new ClassicGroups();
  readonly #verifications: GroupVerifications = new TransactionVerifications();
  /**
   * The coordinator answers a delayed heartbeat when the assignment of the member changes, or after a timeout (long
   * polling).
   */
  readonly #delayedHeartbeats = new Map<string, DelayedHeartbeat>();
  #topics: TopicsView;
  #next: PendingWrite;
  #inFlight: PendingWrite | undefined;
  /** Time at which the last committed write started. The write proves that this broker was the leader at this time. */
  #leadershipConfirmedMs = -Infinity;
  /**
   * True if the coordinator must check the target assignments of all groups again. This is necessary after a rejected
   * write, which may have contained new targets.
   */
  #hasOldTargets = false;
  #offsetsExpiredMs: number | undefined;
  #hasBegun = false;
  #isOver = false;
  #effects: CoordinatorEffect[] = [];

  constructor({ table, topics, limits = groupLimits, previous }: CoordinatorStart) {
    table.checkComplete();
    this.#table = table;
    this.#topics = topics;
    this.#limits = limits;
    this.#liveness = new MemberLiveness(previous);
    this.#next = new PendingWrite(table);
  }

  get groups(): GroupTable['groups'] {
    return this.#table.groups;
  }

  get wantsTicks(): boolean {
    return this.#table.groups.size > 0 || this.#classic.isActive;
  }

  step(event: CoordinatorEvent): readonly CoordinatorEffect[] {
    assert(!this.#isOver, 'a coordinator must not receive events after it was replaced', { type: event.type });
    this.#effects = [];
    if (!this.#hasBegun) this.#start(event);
    this.#handle(event);
    if (event.type !== 'lost-leadership') {
      this.#answerDelayed(event);
      this.#write(event);
    }
    return this.#effects;
  }

  #start(moment: EventTime): void {
    this.#hasBegun = true;
    // Verification numbers start at the current time in milliseconds. So they are higher than those of any earlier
    // coordinator on this broker.
    this.#verifications.restart(moment.wallMs);
    repairPartialWrites(this.#next.edit, moment.wallMs);
    this.#rebalanceForTopics(moment);
    // The coordinator first checks which members are idle, because its first write contains a list of all idle members.
    this.#expireMembers(moment);
  }

  #handle(event: CoordinatorEvent): void {
    switch (event.type) {
      case 'call':
        return this.#call(event.callId, event.command, event);
      case 'caller-gone':
        return this.#onCallerGone(event.callId, event.nowMs);
      case 'topics':
        this.#topics = event.topics;
        return this.#rebalanceForTopics(event);
      case 'tick':
        return this.#tick(event, event.offsetRetentionMs);
      case 'written':
        return this.#onWritten();
      case 'write-refused':
        return this.#rollBack();
      case 'lost-leadership':
        return this.#onLeadershipLost();
      default:
        return assertUnreachable(event);
    }
  }

  #call(callId: number, command: GroupCommand, moment: EventTime): void {
    if (this.#next.answers.length >= this.#limits.answersWaitingMax)
      return this.#answer(callId, { type: 'refused', problem: limitReached(this.#limits, 'answersWaitingMax') });
    if (command.type === 'heartbeat') return this.#heartbeat(callId, command, moment);
    if (isClassic(command))
      return this.#answerClassic(this.#classic.handle(callId, command, this.#classicContextAt(moment)), moment);
    const outcome = outcomeOf(this.#decide(command, this.#contextAt(moment)));
    const groupId = command.type === 'list-groups' ? undefined : command.groupId;
    // Only a committed write shows that this broker is still the leader and has the newest offsets.
    const isFresh = command.type !== 'fetch-offsets' && command.type !== 'end-transaction';
    return this.#answerWhenCommitted(callId, outcome, { groupId, isFresh });
  }

  #decide(command: Exclude<GroupCommand, Heartbeat | ClassicCommand>, context: DecideContext): Decided {
    const { edit } = this.#next;
    switch (command.type) {
      case 'leave':
        return ok({ type: 'left', problem: this.#leave(command, context) });
      case 'commit-offsets':
        return decideCommit(edit, command, context);
      case 'commit-in-transaction':
        return decideTransactionCommit(edit, command, { ...context, verifications: this.#verifications });
      case 'end-transaction':
        return decideTransactionEnd(edit, command, { ...context, verifications: this.#verifications });
      case 'fetch-offsets':
        return this.#fetchOffsets(command);
      case 'describe-group':
        return this.#describe(command.groupId);
      case 'list-groups':
        return ok({ type: 'groups', groups: this.#list(command) });
      case 'reset-offsets':
        return decideReset(edit, command, context);
      case 'delete-offsets':
      case 'delete-group':
        return decideDelete(edit, command, context);
      default:
        return assertUnreachable(command);
    }
  }

  #leave(command: LeaveGroup, context: DecideContext): GroupRefusal | undefined {
    const { groupId, memberId, isTemporary = false } = command;
    const problem = findLeavingProblem(this.#table.get(groupId), command);
    if (problem !== undefined) return problem;
    this.#delayedHeartbeats.delete(memberKey(command));
    if (isTemporary) {
      this.#liveness.onLeftTemporarily(command);
      return undefined;
    }
    this.#liveness.remove(command);
    removeMembers(this.#next.edit, { groupId, memberIds: [memberId] }, context);
    return undefined;
  }

  #fetchOffsets({ groupId, member }: FetchOffsets): Decided {
    const group = this.#table.get(groupId);
    const problem = findReaderProblem(group, member);
    if (problem !== undefined) return refused(problem);
    return ok({ type: 'offsets', offsets: copyOffsets(group), unstable: unstablePartitions(group) });
  }

  #describe(groupId: GroupId): Decided {
    const group = this.#table.get(groupId);
    if (group === undefined) return refused({ type: 'group-not-found', groupId });
    const { classic } = group.state ?? {};
    // Clients must see the phase `preparing` during every rebalance. But the coordinator stores this phase only if a
    // member has left the group. So this code sets the phase in the answer.
    const isPreparing = classic !== undefined && classic.members.size > 0 && this.#classic.isRebalancing(groupId);
    const state =
      isPreparing && group.state
        ? { ...group.state, classic: { ...classic, phase: 'preparing' } as const }
        : group.state;
    return ok({ type: 'group', group: { ...copyOf(group), state }, state: this.#stateOf(group) });
  }

  #list({ topicId, withGroups = false }: ListGroups): readonly GroupSummary[] {
    const groups = [...this.#table.groups.values()];
    const selected = topicId === undefined ? groups : groups.filter(({ offsets }) => offsets.has(topicId));
    return selected.map((group) => ({ ...this.#summaryOf(group), group: withGroups ? copyOf(group) : undefined }));
  }

  #summaryOf(group: Group): Omit<GroupSummary, 'group'> {
    const { groupId, offsets, state } = group;
    return {
      groupId,
      state: this.#stateOf(group),
      protocolType: state?.classic?.protocolType,
      hasHadMembers: hasHadMembers(group),
      memberCount: countMembers(group),
      partitionsWithOffset: countPartitions(offsets),
    };
  }

  #stateOf(group: Group): GroupState {
    const { groupId, members, state } = group;
    if (countMembers(group) === 0) return 'empty';
    const isStable =
      members.size > 0
        ? [...members.values()].every(hasReachedTarget)
        : state?.classic?.phase === 'stable' && !this.#classic.isRebalancing(groupId);
    return isStable ? 'stable' : 'rebalancing';
  }

  #answerClassic(answers: readonly ClassicAnswer[], { nowMs }: EventTime): void {
    for (const { callId, groupId, memberId, decided } of answers) {
      const sessionMs =
        memberId === undefined ? undefined : this.#table.get(groupId)?.state?.classic?.members.get(memberId)?.sessionMs;
      if (memberId === undefined || sessionMs === undefined) {
        this.#answerWhenCommitted(callId, outcomeOf(decided), { groupId, isFresh: true });
        continue;
      }
      const member = { groupId, memberId };
      this.#liveness.onHeartbeat(member, nowMs);
      this.#idleMembers.onHeartbeat(member);
      this.#answerMember(callId, member, decided);
      this.#liveness.expectHeartbeat(member, nowMs + sessionMs / classicHeartbeatsPerSession);
    }
  }

  #heartbeat(callId: number, command: Heartbeat, moment: EventTime): void {
    const key = memberKey(command);
    const earlier = this.#delayedHeartbeats.get(key);
    this.#delayedHeartbeats.delete(key);
    const problem = this.#findInstanceProblem(command);
    const decided =
      problem === undefined ? decideHeartbeat(this.#next.edit, command, this.#contextAt(moment)) : refused(problem);
    if (earlier !== undefined) this.#answerHeartbeat(earlier.callId, command, decided, moment);
    if (decided.ok) {
      this.#liveness.onHeartbeat(command, moment.nowMs);
      this.#idleMembers.onHeartbeat(command);
      const waitMs = Math.min(command.waitMs, decided.value.heartbeatMs);
      const canWait = waitMs > 0 && this.#delayedHeartbeats.size < this.#limits.heartbeatsWaitingMax;
      if (canWait && !hasChanged(command, decided.value)) {
        this.#delayedHeartbeats.set(key, { callId, command, untilMs: moment.nowMs + waitMs });
        return;
      }
    }
    this.#answerHeartbeat(callId, command, decided, moment);
  }

  #findInstanceProblem({ groupId, memberId, epoch, spec, fencesInstance }: Heartbeat): GroupRefusal | undefined {
    const instanceId = spec?.instanceId;
    if (fencesInstance !== false || epoch !== 0 || instanceId === undefined) return undefined;
    const isInUse = [...(this.#table.get(groupId)?.members ?? [])].some(
      ([id, member]) =>
        id !== memberId && member.instanceId === instanceId && this.#liveness.isRunning({ groupId, memberId: id }),
    );
    return isInUse ? { type: 'instance-in-use', instanceId } : undefined;
  }

  #answerHeartbeat(
    callId: number,
    command: Heartbeat,
    decided: Result<Assignment, GroupRefusal>,
    { nowMs }: EventTime,
  ): void {
    this.#answerMember(callId, command, decided);
    // A member that uses long polling sends its next heartbeat immediately after a response.
    const untilNextMs = command.waitMs > 0 || !decided.ok ? 0 : decided.value.heartbeatMs;
    if (decided.ok) this.#liveness.expectHeartbeat(command, nowMs + untilNextMs);
  }

  /**
   * G10: a response extends the member's session. The extended session ends one session timeout after the arrival of
   * the heartbeat. The next coordinator must be able to compute the end of this session from the log.
   */
  #answerMember(
    callId: number,
    member: { readonly groupId: GroupId; readonly memberId: MemberId },
    decided: Decided,
  ): void {
    const isCovered =
      this.#liveness.lastHeartbeatMs(member) - this.#leadershipConfirmedMs <= leaseMs &&
      !this.#idleMembers.isInLog(member);
    const isFresh = !decided.ok || isCovered;
    this.#answerWhenCommitted(callId, outcomeOf(decided), { groupId: member.groupId, isFresh });
  }

  /**
   * If a member stops waiting for a response, its session timer keeps running, because the process of the member may
   * have crashed.
   */
  #onCallerGone(callId: number, nowMs: number): void {
    for (const [key, delayed] of this.#delayedHeartbeats) {
      if (delayed.callId !== callId) continue;
      this.#delayedHeartbeats.delete(key);
      this.#liveness.expectHeartbeat(delayed.command, nowMs);
    }
    const classicMember = this.#classic.onCallerGone(callId);
    if (classicMember !== undefined) this.#liveness.expectHeartbeat(classicMember, nowMs);
  }

  #answerDelayed(moment: CoordinatorEvent): void {
    const changedGroups = this.#next.edit.takeRebalanced();
    if (changedGroups.size === 0 && moment.type !== 'tick') return;
    for (const [key, { callId, command, untilMs }] of this.#delayedHeartbeats) {
      const isDue = moment.nowMs >= untilMs;
      if (!isDue && !changedGroups.has(command.groupId)) continue;
      const decided = decideHeartbeat(this.#next.edit, command, this.#contextAt(moment));
      if (decided.ok && !isDue && !hasChanged(command, decided.value)) continue;
      this.#delayedHeartbeats.delete(key);
      this.#answerHeartbeat(callId, command, decided, moment);
    }
  }

  #rebalanceForTopics(moment: EventTime): void {
    this.#hasOldTargets = false;
    for (const { groupId, members } of this.#table.groups.values())
      if (members.size > 0) rebalanceIfNeeded(this.#next.edit, groupId, this.#contextAt(moment));
  }

  #tick(moment: EventTime, retentionMs: number | undefined): void {
    const { nowMs, wallMs } = moment;
    this.#liveness.excludeProcessPause(nowMs, pauseMsMin);
    if (this.#hasOldTargets) this.#rebalanceForTopics(moment);
    this.#expireMembers(moment);
    this.#answerClassic(this.#classic.tick(this.#classicContextAt(moment)), moment);
    // The coordinator deletes no offsets right after it starts. This broker may not know a new topic yet, and would
    // treat that topic as deleted.
    this.#offsetsExpiredMs ??= nowMs;
    if (nowMs - this.#offsetsExpiredMs < offsetExpiryIntervalMs) return;
    this.#offsetsExpiredMs = nowMs;
    this.#liveness.retainOnly(this.#table.groups);
    for (const group of this.#table.groups.values())
      expireOffsets(this.#next.edit, group, { retentionMs, wallMs, topics: this.#topics });
  }

  #expireMembers(moment: EventTime): void {
    const { nowMs } = moment;
    const idle: IdleMember[] = [];
    for (const { groupId, members, state } of this.#table.groups.values()) {
      const expired: MemberId[] = [];
      const check = (memberId: MemberId, timeouts: MemberTimeouts): void => {
        const member = { groupId, memberId };
        const status = this.#liveness.check(member, timeouts, nowMs);
        if (status === 'expired') expired.push(memberId);
        // If this broker crashes during the next write, the log may contain the new lease but not the records that
        // remove the expired members. The lease therefore also lists the expired members.
        if (status !== 'active') idle.push({ ...member, lastHeartbeatMs: this.#liveness.lastHeartbeatMs(member) });
      };
      for (const [memberId, timeouts] of members) check(memberId, timeouts);
      for (const [memberId, { sessionMs }] of state?.classic?.members ?? []) {
        if (this.#classic.isWaiting(groupId, memberId)) this.#liveness.onHeartbeat({ groupId, memberId }, nowMs);
        check(memberId, { sessionMs, revocationMs: Infinity, revoking: noPartitions });
      }
      if (expired.length === 0) continue;
      const removal = { groupId, memberIds: expired };
      if (members.size > 0) removeMembers(this.#next.edit, removal, this.#contextAt(moment));
      else this.#answerClassic(this.#classic.removeMembers(removal, this.#classicContextAt(moment)), moment);
    }
    if (this.#idleMembers.replace(idle)) this.#next.isLeaseDue = true;
  }

  #answerWhenCommitted(
    callId: number,
    outcome: CallOutcome,
    { groupId, isFresh }: { groupId: GroupId | undefined; isFresh: boolean },
  ): void {
    const changes = ({ edit }: PendingWrite): boolean =>
      groupId === undefined ? !edit.isEmpty : edit.changes(groupId);
    if (!isFresh) this.#next.isLeaseDue = true;
    if (!isFresh || changes(this.#next)) this.#next.answers.push({ callId, outcome });
    else if (this.#inFlight !== undefined && changes(this.#inFlight)) this.#inFlight.answers.push({ callId, outcome });
    else this.#answer(callId, outcome);
  }

  #write({ nowMs }: EventTime): void {
    const write = this.#next;
    if (this.#inFlight !== undefined || (write.edit.isEmpty && !write.isLeaseDue)) return;
    // The first write always contains a lease, which replaces the lease of the previous coordinator.
    const hasLease = write.isLeaseDue || this.#leadershipConfirmedMs === -Infinity;
    write.startedMs = nowMs;
    this.#inFlight = write;
    this.#next = new PendingWrite(this.#table);
    this.#effects.push({
      type: 'write',
      records: write.edit.records,
      lease: hasLease ? this.#lease(nowMs) : undefined,
    });
  }

  #lease(nowMs: number): LeaseEntry {
    const idleMembers = this.#idleMembers.takeForWrite(nowMs);
    return { type: 'lease', value: this.#liveness.isComplete(nowMs) ? { leaseMs, idleMembers } : undefined };
  }

  #onWritten(): void {
    const write = this.#inFlight;
    assert(write !== undefined, 'G6: a write must be in flight when its result arrives');
    this.#inFlight = undefined;
    this.#leadershipConfirmedMs = write.startedMs;
    this.#idleMembers.onWritten();
    for (const { callId, outcome } of write.answers) this.#answer(callId, outcome);
  }

  #rollBack(): void {
    assert(this.#inFlight !== undefined, 'G6: a write must be in flight when its result arrives');
    const writes = [this.#next, this.#inFlight];
    this.#inFlight = undefined;
    this.#idleMembers.onRejected();
    this.#next = new PendingWrite(this.#table);
    this.#hasOldTargets = true;
    for (const { edit, answers } of writes) {
      edit.rollBack();
      for (const { callId } of answers) this.#answer(callId, { type: 'not-written' });
    }
  }

  #onLeadershipLost(): void {
    this.#isOver = true;
    for (const { callId } of this.#inFlight?.answers ?? []) this.#answer(callId, { type: 'outcome-unknown' });
    for (const { callId } of [...this.#next.answers, ...this.#delayedHeartbeats.values()])
      this.#answer(callId, { type: 'not-coordinator' });
    for (const callId of this.#classic.waitingCalls()) this.#answer(callId, { type: 'not-coordinator' });
  }

  #classicContextAt({ nowMs, wallMs }: EventTime): ClassicContext {
    return { edit: this.#next.edit, nowMs, wallMs, limits: this.#limits };
  }

  #contextAt({ wallMs }: EventTime): DecideContext {
    return { topics: this.#topics, wallMs, limits: this.#limits };
  }

  #answer(callId: number, outcome: CallOutcome): void {
    this.#effects.push({ type: 'answer', callId, outcome });
  }
}

function isClassic(command: Exclude<GroupCommand, Heartbeat>): command is ClassicCommand {
  return classicTypes.has(command.type);
}

function hasChanged({ epoch, owned }: Heartbeat, current: Assignment): boolean {
  return epoch !== current.epoch || (owned !== undefined && !areEqual(owned, current.assigned));
}

function outcomeOf(decided: Decided): CallOutcome {
  return decided.ok ? { type: 'done', answer: decided.value } : { type: 'refused', problem: decided.problem };
}
