/**
 * The state that all roles share, and the operations that do not depend on the role: append, truncate, persist, apply.
 *
 * A voter applies an entry when the entry is committed and durable on this voter. In terms of indexes: applied <=
 * committed and applied <= durable.
 */
import { assert } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import { logIndex, nextIndex, type LogIndex, type Term } from '../base/positions.ts';
import { RingQueue } from '../base/queue.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Entry, HardState, SnapshotMetadata } from './entry.ts';
import type { ProposalId, ProposalProblem, RaftEffect } from './events.ts';
import { RaftLog } from './log.ts';
import type { RaftMessage } from './messages.ts';
import { assertLimits, type RaftLimits, type RaftOptions } from './options.ts';
import { RaftPersistence } from './persistence.ts';
import { firstRound, type Progress, type RaftRole } from './roles.ts';
import { VoterSets } from './voter-sets.ts';

/**
 * Maximum number of messages that wait until the current term and the vote are durable. Above this limit, the core
 * drops the oldest message.
 */
const unsentMessagesMax = 64;

interface PendingProposal {
  readonly proposalId: ProposalId;
  readonly index: LogIndex;
  readonly term: Term;
  readonly bytes: number;
}

/**
 * The proposals whose entries are not applied yet. When this voter loses the leadership, proposals with committed
 * entries stay in the queue. For all other proposals, the core reports an unknown outcome.
 */
class PendingProposals {
  readonly #queue: RingQueue<PendingProposal>;
  readonly #limits: RaftLimits;
  #bytes = 0;
  #lastIndex = 0;

  constructor(limits: RaftLimits) {
    this.#queue = new RingQueue(limits.uncommittedEntriesMax);
    this.#limits = limits;
  }

  /**
   * Returns a problem if a new proposal would exceed a limit for pending proposals. If no other proposal is pending, a
   * single command may be larger than the byte limit.
   */
  checkRoom(bytes: number): Result<void, ProposalProblem> {
    if (this.#queue.length >= this.#limits.uncommittedEntriesMax) {
      return refused({ type: 'limit-reached', limit: 'uncommittedEntriesMax' });
    }
    if (this.#queue.length > 0 && this.#bytes + bytes > this.#limits.uncommittedBytesMax) {
      return refused({ type: 'limit-reached', limit: 'uncommittedBytesMax' });
    }
    return ok(undefined);
  }

  add(proposal: PendingProposal): void {
    assert(this.#queue.length === 0 || proposal.index > this.#lastIndex, 'proposals must be queued in log order');
    const pushed = this.#queue.push(proposal);
    assert(pushed.ok, 'the caller must have checked that the proposal queue has room');
    this.#bytes += proposal.bytes;
    this.#lastIndex = proposal.index;
  }

  takeUpTo(index: LogIndex): readonly PendingProposal[] {
    const taken: PendingProposal[] = [];
    for (let oldest = this.#queue.peek(); oldest !== undefined; oldest = this.#queue.peek()) {
      if (oldest.index > index) break;
      taken.push(oldest);
      this.#bytes -= oldest.bytes;
      this.#queue.shift();
    }
    return taken;
  }

  takeAfter(commitIndex: LogIndex): readonly PendingProposal[] {
    const committed = this.takeUpTo(commitIndex);
    const rest: PendingProposal[] = [];
    for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift()) rest.push(next);
    this.#bytes = 0;
    for (const proposal of committed) this.add(proposal);
    return rest;
  }
}

export type RaftView = Pick<
  RaftCore,
  | 'voterId'
  | 'directoryId'
  | 'limits'
  | 'term'
  | 'votedFor'
  | 'leader'
  | 'commitIndex'
  | 'appliedIndex'
  | 'isVoter'
  | 'mayCampaign'
  | 'isEstablished'
  | 'wakeAtMs'
  | 'peers'
> & {
  readonly role: Readonly<RaftRole>;
  readonly log: Pick<RaftLog, 'previous' | 'firstIndex' | 'last' | 'recentBytes' | 'termAt'>;
  readonly persistence: Pick<RaftPersistence, 'durableHardState' | 'durableIndex'>;
  readonly voterSets: Pick<VoterSets, 'current' | 'at'>;
};

export class RaftCore {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
  readonly limits: RaftLimits;
  readonly log: RaftLog;
  readonly persistence: RaftPersistence;
  readonly voterSets: VoterSets;
  readonly proposals: PendingProposals;
  readonly #integerBelow: (bound: number) => number;
  role: RaftRole;
  nowMs: number;
  isStoringChunk = false;
  /** True if the set of peers may have changed. In that case, the core tells the driver which connections it needs. */
  arePeersChanged = false;
  #commitIndex: LogIndex;
  #appliedIndex: LogIndex;
  #isLoadingToApply = false;
  #unsentMessages: Omit<Extract<RaftEffect, { type: 'send' }>, 'type'>[] = [];
  #effects: RaftEffect[] = [];

  constructor(options: RaftOptions) {
    const { initial } = options;
    assertLimits(options.limits);
    this.voterId = options.voterId;
    this.directoryId = options.directoryId;
    this.limits = options.limits;
    this.nowMs = options.nowMs;
    this.#integerBelow = options.integerBelow;
    this.log = new RaftLog(initial);
    assert(
      this.log.termAt(initial.snapshot.lastIndex) === initial.snapshot.lastTerm,
      'the log and its snapshot must have the same term at the last index of the snapshot',
      {
        snapshot: initial.snapshot,
        previous: this.log.previous,
        lastIndex: initial.lastIndex,
      },
    );
    assert(this.log.last.term <= initial.hardState.term, 'no entry may have a later term than the voter', {
      last: this.log.last,
      hardState: initial.hardState,
    });
    this.persistence = new RaftPersistence(this.log, initial.hardState);
    this.voterSets = new VoterSets(initial.snapshot, initial.voterSets);
    this.proposals = new PendingProposals(this.limits);
    this.#commitIndex = initial.snapshot.lastIndex;
    this.#appliedIndex = initial.snapshot.lastIndex;
    this.role = {
      name: 'follower',
      leader: undefined,
      leaderContactMs: Number.NEGATIVE_INFINITY,
      electionDeadlineMs: this.nextElectionDeadlineMs(),
      verifiedIndex: logIndex(0),
      round: 0,
      isAckDue: false,
      ackedIndex: logIndex(0),
      ackedRound: firstRound,
      incoming: undefined,
    };
  }

  get term(): Term {
    return this.persistence.hardState.term;
  }

  get votedFor(): VoterId | undefined {
    return this.persistence.hardState.votedFor;
  }

  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get leader(): VoterId | undefined {
    if (this.role.name === 'leader') return this.voterId;
    return this.role.name === 'follower' ? this.role.leader : undefined;
  }

  /**
   * True if this voter is the leader and has applied an entry of its own term. This implies that it has applied all
   * entries of earlier leaders.
   */
  get isEstablished(): boolean {
    return this.role.name === 'leader' && this.role.isEstablished;
  }

  /** Time at which the driver must send the next tick. The time is infinite for a leader without peers. */
  get wakeAtMs(): number {
    if (this.role.name !== 'leader') return this.role.electionDeadlineMs;
    return this.role.progress.size === 0 ? Infinity : this.role.heartbeatDueMs;
  }

  /** Replication progress of each peer. The list is empty unless this voter leads. */
  get peers(): readonly Readonly<Progress>[] {
    return this.role.name === 'leader' ? [...this.role.progress.values()] : [];
  }

  /** Returns true if the current voter set contains this voter with this directory id. */
  get isVoter(): boolean {
    return this.voterSets.includes(this.voterId, this.directoryId);
  }

  /**
   * True if this voter may start an election. It may do so even if an uncommitted entry removes it from the voter set.
   * If no other voter has this entry, the removed voter has the longest log. It may be the only voter that can win the
   * election (Raft thesis, section 4.2.2).
   */
  get mayCampaign(): boolean {
    const { voterId, directoryId } = this;
    return this.voterSets
      .since(this.#commitIndex)
      .some(({ voters }) => voters.some((voter) => voter.voterId === voterId && voter.directoryId === directoryId));
  }

  /**
   * True if an entry of the current term is committed. This implies that all entries of earlier leaders are committed
   * as well (R8).
   */
  get isTermCommitted(): boolean {
    return this.log.mustTermAt(this.#commitIndex) === this.term;
  }

  /**
   * Returns the time of the next election: now for a sole voter, and after the election timeout for all other voters.
   */
  nextElectionDeadlineMs(): number {
    return this.isVoter && this.voterSets.voters.length === 1 ? this.nowMs : this.candidacyDeadlineMs();
  }

  /**
   * Returns the time at which the election timeout expires. The timeout starts when the next heartbeat is due. So a
   * pause of the leader causes an election only if the pause is longer than the minimum election timeout. A sole voter
   * starts its first election immediately, but waits for the timeout before every further election. Without this delay,
   * the voter could start the next term before its vote in the current term is durable.
   */
  candidacyDeadlineMs(): number {
    const { heartbeatMs, electionTimeoutMsMin, electionTimeoutMsMax } = this.limits;
    const spread = electionTimeoutMsMax - electionTimeoutMsMin;
    return this.nowMs + heartbeatMs + electionTimeoutMsMin + this.#integerBelow(spread + 1);
  }

  emit(effect: RaftEffect): void {
    this.#effects.push(effect);
  }

  takeEffects(): readonly RaftEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  send(to: VoterId, message: RaftMessage, toDirectory?: DirectoryId): void {
    assert(to !== this.voterId, 'a voter must not send messages to itself');
    assert(
      message.term === this.term && this.persistence.isHardStateDurable,
      'a term must be durable before it is sent',
      () => ({ type: message.type, term: this.term }),
    );
    this.#effects.push({ type: 'send', to, message, toDirectory });
  }

  /**
   * Sends the message when the current term and vote are durable. If the term changes before that, the core drops the
   * message.
   */
  sendWhenDurable(to: VoterId, message: RaftMessage, toDirectory?: DirectoryId): void {
    if (this.persistence.isHardStateDurable) {
      this.send(to, message, toDirectory);
      return;
    }
    if (this.#unsentMessages.length >= unsentMessagesMax) this.#unsentMessages.shift();
    this.#unsentMessages.push({ to, message, toDirectory });
  }

  sendDurable(): void {
    if (this.#unsentMessages.length === 0 || !this.persistence.isHardStateDurable) return;
    const unsent = this.#unsentMessages;
    this.#unsentMessages = [];
    for (const { to, message, toDirectory } of unsent) this.send(to, message, toDirectory);
  }

  setHardState(hardState: HardState): void {
    if (hardState.term > this.term) this.#unsentMessages = [];
    this.persistence.setHardState(hardState);
  }

  append(entry: Entry): void {
    assert(entry.term <= this.term, 'no entry may have a later term than the voter', () => ({ index: entry.index }));
    this.log.append(entry);
    this.persistence.onAppend(entry);
    if (this.voterSets.onAppend(entry)) this.#onVotersChanged();
  }

  truncateFrom(index: LogIndex): void {
    assert(this.role.name !== 'leader', 'a leader must never remove entries of its own log', () => ({ index }));
    assert(index > this.#commitIndex, 'committed entries must never be truncated', () => ({
      index,
      commitIndex: this.#commitIndex,
    }));
    this.persistence.onTruncate(index);
    this.log.truncateFrom(index);
    if (this.voterSets.onTruncate(index)) this.#onVotersChanged();
  }

  /** Commits the entries up to `index`. If they are already committed, the call has no effect. */
  commitTo(index: LogIndex): void {
    assert(index <= this.log.lastIndex, 'only entries of the log may be committed', () => ({
      index,
      lastIndex: this.log.lastIndex,
    }));
    if (index > this.#commitIndex) this.#commitIndex = index;
  }

  persist(): void {
    const effect = this.persistence.start();
    if (effect !== undefined) this.#effects.push(effect);
  }

  installSnapshot(snapshot: SnapshotMetadata): void {
    assert(snapshot.lastIndex > this.#commitIndex, 'an installed snapshot must be ahead of the commit index', () => ({
      snapshot,
    }));
    this.#effects.push(this.persistence.startInstall(snapshot, this.#appliedIndex));
    // The snapshot can contain commands that this voter proposed when it was the leader. These commands are committed,
    // but the snapshot does not contain their results.
    for (const { proposalId } of this.proposals.takeUpTo(snapshot.lastIndex))
      this.emit({ type: 'proposal-outcome-unknown', proposalId });
    this.voterSets.reset(snapshot);
    this.#commitIndex = snapshot.lastIndex;
    this.#onVotersChanged();
  }

  onPersisted(sequence: number): void {
    const installed = this.persistence.complete(sequence);
    if (installed === undefined) return;
    assert(
      installed.lastIndex > this.#appliedIndex,
      'an installed snapshot must be ahead of the state machine',
      () => ({
        installed,
      }),
    );
    this.#appliedIndex = installed.lastIndex;
    this.#effects.push({ type: 'restore-snapshot', snapshot: installed });
  }

  apply(): void {
    const upTo = logIndex(Math.min(this.#commitIndex, this.persistence.durableIndex));
    while (this.#appliedIndex < upTo && !this.#isLoadingToApply) {
      const from = nextIndex(this.#appliedIndex);
      const bytesMax = this.limits.loadBytesMax;
      const entries = this.log.recent({ from, to: upTo, bytesMax, entriesMax: Number.MAX_SAFE_INTEGER });
      if (entries === undefined) {
        this.#isLoadingToApply = true;
        const to = logIndex(Math.min(upTo, this.log.recentFirstIndex - 1));
        this.emit({ type: 'load-entries', purpose: { type: 'apply' }, from, to, bytesMax });
        return;
      }
      this.#applyEntries(entries);
    }
  }

  /**
   * Applies entries that the store has loaded. If a snapshot was installed during the load, the core ignores the
   * entries.
   */
  onLoadedToApply(entries: readonly Entry[]): void {
    this.#isLoadingToApply = false;
    const first = entries[0];
    if (first === undefined || first.index > this.#appliedIndex + 1) {
      assert(
        this.log.previous.index >= this.#appliedIndex,
        'the store must keep every entry until the entry is applied',
        () => ({
          appliedIndex: this.#appliedIndex,
          first: first?.index,
        }),
      );
      return;
    }
    const unapplied = entries.slice(this.#appliedIndex + 1 - first.index);
    if (unapplied.length > 0) this.#applyEntries(unapplied);
  }

  onCompacted(snapshot: SnapshotMetadata, firstIndex: LogIndex): void {
    assert(snapshot.lastIndex <= this.#appliedIndex, 'a snapshot must cover only applied entries', () => ({
      snapshot,
    }));
    assert(
      firstIndex >= 1 && firstIndex <= snapshot.lastIndex + 1,
      'there must be no gap between the snapshot and the log',
      () => ({
        snapshot,
        firstIndex,
      }),
    );
    // The voter may have installed a newer snapshot from the leader while it was writing its own snapshot. In that
    // case, the log already begins after `firstIndex`.
    if (firstIndex <= this.log.previous.index) return;
    this.log.compact(logIndex(firstIndex - 1));
    this.voterSets.onCompact(snapshot);
  }

  evict(): void {
    if (this.log.recentBytes <= this.limits.recentBytesMax) return;
    const upTo = logIndex(Math.min(this.#appliedIndex, this.persistence.durableIndex));
    this.log.evict(upTo, this.limits.recentBytesMax);
  }

  #applyEntries(entries: readonly Entry[]): void {
    const last = entries.at(-1);
    assert(
      last !== undefined && entries[0]?.index === this.#appliedIndex + 1,
      'entries must be applied in order',
      () => ({
        appliedIndex: this.#appliedIndex,
        first: entries[0]?.index,
      }),
    );
    assert(
      last.index <= this.#commitIndex && last.index <= this.persistence.durableIndex,
      'only committed and durable entries may be applied',
      () => ({ last: last.index, commitIndex: this.#commitIndex, durableIndex: this.persistence.durableIndex }),
    );
    assert(this.log.termAt(last.index) === last.term, 'applied entries must match the entries in the log', () => ({
      last,
    }));
    this.#appliedIndex = last.index;
    this.emit({ type: 'apply', entries });
    for (const done of this.proposals.takeUpTo(last.index)) {
      const { proposalId, index, term } = done;
      assert(
        this.log.termAt(index) === term,
        'a committed proposal must have the same term as the log entry at its index',
        () => ({ index, term }),
      );
      this.emit({ type: 'proposal-committed', proposalId, index, term });
    }
  }

  #onVotersChanged(): void {
    this.arePeersChanged = true;
    const { index, voters } = this.voterSets.current;
    this.emit({ type: 'voters-changed', index, voters });
  }
}
