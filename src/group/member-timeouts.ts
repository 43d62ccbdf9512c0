/**
 * Liveness of group members: their last heartbeats and their deadlines to revoke partitions. A new coordinator reads
 * the idle times of the members from the log, and continues to count from these values. If an idle time is not known
 * exactly, the coordinator uses a lower estimate. So no member loses its partitions too early (G2, G10).
 */
import type { GroupId, MemberId } from '../base/ids.ts';
import type { CoordinatorLease, MemberIdleTime, MemberState } from './records.ts';
import { hasMember, type GroupMembers } from './table.ts';

/** Times of the last heartbeats that the previous coordinator received, on the clock of this broker. */
export interface PreviousHeartbeats {
  readonly lastHeartbeatMs: number;
  readonly idle: readonly IdleMember[];
}

interface MemberRef {
  readonly groupId: GroupId;
  readonly memberId: MemberId;
}

export interface IdleMember extends MemberRef {
  readonly lastHeartbeatMs: number;
}

/** The key is unique, because the member id contains no space. */
export function memberKey({ groupId, memberId }: MemberRef): string {
  return `${memberId} ${groupId}`;
}

/**
 * Converts the idle times in a lease to times on the clock of this broker. This broker received the previous
 * coordinator's last lease at `leaseSeenMs`, and that coordinator's last write at `lastWriteSeenMs`.
 */
export function previousHeartbeats(
  { leaseMs, idleMembers }: CoordinatorLease,
  { leaseSeenMs, lastWriteSeenMs }: { readonly leaseSeenMs: number; readonly lastWriteSeenMs: number },
): PreviousHeartbeats {
  return {
    lastHeartbeatMs: lastWriteSeenMs + leaseMs,
    idle: idleMembers.map(({ idleMs, ...member }) => ({ ...member, lastHeartbeatMs: leaseSeenMs - idleMs })),
  };
}

interface MemberTimers extends MemberRef {
  lastHeartbeatMs: number;
  /** True if the member has sent a heartbeat to this coordinator, and has not left temporarily since then. */
  isRunning: boolean;
  /**
   * Time from which the coordinator expects the next heartbeat; undefined while the coordinator delays the response to
   * a heartbeat.
   */
  expectedSinceMs: number | undefined;
  /** Start of the current revocation; undefined if the member has no partitions to revoke. */
  revokingSinceMs: number | undefined;
}

export type MemberTimeouts = Pick<MemberState, 'sessionMs' | 'revocationMs' | 'revoking'>;

/** `expired` means that the session of the member has timed out, or the member revoked its partitions too slowly. */
type MemberStatus = 'active' | 'idle' | 'expired';

/** A member is idle if its next heartbeat is late by more than this time. */
const idleMsMin = 200;
/**
 * Minimum time that every member gets to send a heartbeat to a new coordinator. This also applies if the session timed
 * out while the group had no coordinator.
 */
const rejoinMsMin = 500;
/**
 * A coordinator that runs an earlier release writes no lease. After another broker takes over, that coordinator can
 * still answer heartbeats for one third of a session timeout.
 */
const previousLeasesPerSession = 3;

export class MemberLiveness {
  readonly #previous: PreviousHeartbeats | undefined;
  readonly #timers = new Map<string, MemberTimers>();
  #tickedMs: number | undefined;
  /**
   * Until this time, the previous coordinator may still answer heartbeats. This coordinator does not see those
   * heartbeats.
   */
  #incompleteUntilMs = -Infinity;

  constructor(previous: PreviousHeartbeats | undefined) {
    this.#previous = previous;
  }

  isComplete(nowMs: number): boolean {
    return nowMs >= this.#incompleteUntilMs;
  }

  onHeartbeat(member: MemberRef, nowMs: number): void {
    const timers = this.#timers.get(memberKey(member)) ?? this.#startMember(member, nowMs);
    timers.lastHeartbeatMs = nowMs;
    timers.isRunning = true;
    timers.expectedSinceMs = undefined;
  }

  onLeftTemporarily(member: MemberRef): void {
    const timers = this.#timers.get(memberKey(member));
    if (timers !== undefined) timers.isRunning = false;
  }

  isRunning(member: MemberRef): boolean {
    return this.#timers.get(memberKey(member))?.isRunning === true;
  }

  /** Call this method when the member got a response to its heartbeat, or stopped waiting for the response. */
  expectHeartbeat(member: MemberRef, fromMs: number): void {
    const timers = this.#timers.get(memberKey(member));
    if (timers !== undefined) timers.expectedSinceMs = fromMs;
  }

  lastHeartbeatMs(member: MemberRef): number {
    return this.#timers.get(memberKey(member))?.lastHeartbeatMs ?? Infinity;
  }

  remove(member: MemberRef): void {
    this.#timers.delete(memberKey(member));
  }

  retainOnly(groups: ReadonlyMap<GroupId, GroupMembers>): void {
    for (const [key, { groupId, memberId }] of this.#timers) {
      const group = groups.get(groupId);
      if (group === undefined || !hasMember(group, memberId)) this.#timers.delete(key);
    }
  }

  /**
   * If the process of this broker was paused, the method extends all sessions by the length of the pause. The broker
   * could not receive heartbeats while it was paused. The adjusted heartbeat time is never later than `nowMs`. This
   * limit is often needed: a coordinator without groups gets no ticks, so its first heartbeat seems to follow a long
   * pause.
   */
  excludeProcessPause(nowMs: number, pauseMsMin: number): void {
    const pausedMs = nowMs - (this.#tickedMs ?? nowMs);
    this.#tickedMs = nowMs;
    if (pausedMs < pauseMsMin) return;
    for (const timers of this.#timers.values())
      if (timers.lastHeartbeatMs < nowMs) timers.lastHeartbeatMs = Math.min(nowMs, timers.lastHeartbeatMs + pausedMs);
  }

  check(member: MemberRef, state: MemberTimeouts, nowMs: number): MemberStatus {
    const timers =
      this.#timers.get(memberKey(member)) ??
      this.#startMember(member, this.#previousHeartbeatMs(member, state.sessionMs, nowMs));
    if (state.revoking.size === 0) timers.revokingSinceMs = undefined;
    else timers.revokingSinceMs ??= nowMs;
    const { lastHeartbeatMs, revokingSinceMs, expectedSinceMs } = timers;
    const isSlow = revokingSinceMs !== undefined && nowMs - revokingSinceMs > state.revocationMs;
    if (isSlow || nowMs - lastHeartbeatMs > state.sessionMs) return 'expired';
    const isIdle = expectedSinceMs !== undefined && nowMs - Math.max(expectedSinceMs, lastHeartbeatMs) > idleMsMin;
    return isIdle ? 'idle' : 'active';
  }

  #previousHeartbeatMs(member: MemberRef, sessionMs: number, nowMs: number): number {
    const idleMember = this.#previous?.idle.find((idle) => memberKey(idle) === memberKey(member));
    const leaseEndMs = nowMs + sessionMs / previousLeasesPerSession;
    if (this.#previous === undefined) this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, leaseEndMs);
    const lastHeartbeatMs = idleMember?.lastHeartbeatMs ?? this.#previous?.lastHeartbeatMs ?? leaseEndMs;
    return Math.max(lastHeartbeatMs, nowMs + rejoinMsMin - sessionMs);
  }

  #startMember({ groupId, memberId }: MemberRef, lastHeartbeatMs: number): MemberTimers {
    const timers: MemberTimers = {
      groupId,
      memberId,
      lastHeartbeatMs,
      isRunning: false,
      expectedSinceMs: lastHeartbeatMs,
      revokingSinceMs: undefined,
    };
    this.#timers.set(memberKey(timers), timers);
    return timers;
  }
}

/**
 * Maximum number of idle members in a lease. If more members are idle, the lease contains the members that have been
 * idle longest. The session timeouts of the other idle members start again when the coordinator changes.
 */
const idleMembersMax = 1_000;

/**
 * Tracks which members are idle now, and which members the last written lease lists as idle. The next coordinator
 * continues with the idle times from this lease. So if a listed member sends a heartbeat, the coordinator first writes
 * a new lease without this member, and then responds (G10).
 */
export class IdleMembers {
  #idle = new Map<string, IdleMember>();
  #written: ReadonlySet<string> = new Set();
  #beingWritten: ReadonlySet<string> | undefined;

  /**
   * Replaces the list of idle members. Returns true if at least one of these members is not yet listed as idle in the
   * log. In that case, the coordinator must write a new lease.
   */
  replace(idleMembers: readonly IdleMember[]): boolean {
    const longest =
      idleMembers.length > idleMembersMax
        ? [...idleMembers].sort((left, right) => left.lastHeartbeatMs - right.lastHeartbeatMs).slice(0, idleMembersMax)
        : idleMembers;
    this.#idle = new Map(longest.map((member) => [memberKey(member), member]));
    return longest.some((member) => !this.isInLog(member));
  }

  onHeartbeat(member: MemberRef): void {
    this.#idle.delete(memberKey(member));
  }

  /** Returns true if the log or the write in flight lists the member as idle. */
  isInLog(member: MemberRef): boolean {
    const key = memberKey(member);
    return this.#written.has(key) || this.#beingWritten?.has(key) === true;
  }

  takeForWrite(nowMs: number): readonly MemberIdleTime[] {
    this.#beingWritten = new Set(this.#idle.keys());
    return Array.from(this.#idle.values(), ({ lastHeartbeatMs, ...member }) => ({
      ...member,
      idleMs: nowMs - lastHeartbeatMs,
    }));
  }

  onWritten(): void {
    this.#written = this.#beingWritten ?? this.#written;
    this.#beingWritten = undefined;
  }

  onRejected(): void {
    this.#beingWritten = undefined;
  }
}
