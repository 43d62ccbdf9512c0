/**
 * The invariants of README.md, checked after every step of every voter in tests and simulations.
 */
import { assert, type Facts } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import { indexZero, termZero, type LogIndex, type Term } from '../base/positions.ts';
import type { RaftView } from './core.ts';
import { majorityOf } from './election.ts';
import type { Entry, EntryPayload, HardState, Voter, VoterSet } from './entry.ts';
import type { InstallSnapshotEffect, PersistEffect, RaftEffect, RaftEvent } from './events.ts';
import type { RaftMessage } from './messages.ts';
import type { RaftRole } from './roles.ts';
import { voterDifference } from './voter-sets.ts';

interface VoterState {
  readonly term: Term;
  readonly votedFor: VoterId | undefined;
  readonly role: RaftRole['name'];
  readonly commitIndex: LogIndex;
  readonly commitTerm: Term | undefined;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly durableTerm: Term;
}

function stateOf(view: RaftView): VoterState {
  const { term, votedFor, role, commitIndex, appliedIndex, log, persistence } = view;
  return {
    term,
    votedFor,
    role: role.name,
    commitIndex,
    commitTerm: log.termAt(commitIndex),
    appliedIndex,
    lastIndex: log.last.index,
    lastTerm: log.last.term,
    durableTerm: persistence.durableHardState.term,
  };
}

class VoterInvariants {
  readonly #view: RaftView;
  #before: VoterState;
  #nowMs = Number.NEGATIVE_INFINITY;
  /**
   * Time of the last reply of each peer. If a peer has not replied yet, its value is the time of the leader's first
   * tick.
   */
  readonly #lastContactMs = new Map<DirectoryId, number>();
  /** Time at which this voter, as a follower, last heard from the current leader. */
  #leaderContactMs = Number.NEGATIVE_INFINITY;

  constructor(view: RaftView) {
    this.#view = view;
    this.#before = stateOf(view);
  }

  onStep(event: RaftEvent): void {
    const before = this.#before;
    const after = stateOf(this.#view);
    this.#before = after;
    this.#checkState(after);
    this.#checkChange(before, after);
    if (event.type === 'message') this.#checkCandidacy(event.message, before.term);
    if (after.term !== before.term || after.role !== before.role) {
      this.#lastContactMs.clear();
      this.#leaderContactMs = Number.NEGATIVE_INFINITY;
    }
    if (event.type === 'tick') this.#checkContact(event.nowMs, before.role);
    if (event.type !== 'message' || event.message.term !== after.term) return;
    const { type } = event.message;
    const isFromLeader = type === 'append-request' || type === 'snapshot-chunk-request';
    const isReply = type === 'append-reply' || type === 'append-rejection' || type === 'snapshot-chunk-reply';
    if (after.role === 'follower' && isFromLeader) this.#leaderContactMs = this.#nowMs;
    if (after.role === 'leader' && isReply) this.#lastContactMs.set(event.fromDirectory, this.#nowMs);
  }

  #checkState(now: VoterState): void {
    const { voterId, log, peers, persistence } = this.#view;
    const facts = (): Facts => ({ voter: voterId, ...now });
    const { appliedIndex, commitIndex, lastIndex } = now;
    assert(
      appliedIndex <= commitIndex && commitIndex <= lastIndex,
      'R9: the indexes must satisfy: applied index <= commit index <= last index',
      facts,
    );
    assert(appliedIndex <= persistence.durableIndex, 'R9: applied entries must be durable', facts);
    assert(
      persistence.durableIndex <= lastIndex,
      'R7: the durable index must not be after the last index of the log',
      facts,
    );
    assert(log.previous.index <= commitIndex, 'R14: only committed entries may be compacted', facts);
    assert(now.lastTerm <= now.term, 'R6: no entry may have a later term than the voter', facts);
    assert(now.durableTerm <= now.term, 'R6: the durable term must not be later than the current term', facts);
    if (now.role !== 'leader') return;
    assert(now.votedFor === voterId, 'R1: a leader must have voted for itself', facts);
    assert(now.durableTerm === now.term, 'R6: the term of a leader must be durable', facts);
    const isAhead = peers.some(({ matchedIndex }) => matchedIndex > lastIndex);
    assert(!isAhead, 'R7: a peer must not acknowledge entries that the leader does not have', facts);
  }

  #checkChange(before: VoterState, after: VoterState): void {
    const { voterId, log } = this.#view;
    const facts = (): Facts => ({ voter: voterId, before, after });
    assert(after.term >= before.term, 'R6: the term must never decrease', facts);
    assert(after.durableTerm >= before.durableTerm, 'R6: the durable term must never decrease', facts);
    const isSameTerm = after.term === before.term;
    const isSameVote = before.votedFor === undefined || after.votedFor === before.votedFor;
    assert(!isSameTerm || isSameVote, 'R6: a voter must vote at most once per term', facts);
    assert(after.commitIndex >= before.commitIndex, 'R9: the commit index must never decrease', facts);
    assert(after.appliedIndex >= before.appliedIndex, 'R5: an entry must not be applied twice', facts);
    const committedTerm = log.termAt(before.commitIndex) ?? before.commitTerm;
    const isKept = before.commitTerm === undefined || committedTerm === before.commitTerm;
    assert(isKept, 'R9: committed entries must never change', facts);
    if (before.role === 'leader' && after.role === 'leader' && isSameTerm) {
      assert(after.lastIndex >= before.lastIndex, 'R2: a leader must not remove entries', facts);
      assert(log.termAt(before.lastIndex) === before.lastTerm, 'R2: a leader must not overwrite entries', facts);
      const isOwn = after.commitIndex === before.commitIndex || after.commitTerm === after.term;
      assert(isOwn, 'R8: a leader must not commit entries of earlier terms by counting replicas', facts);
    }
    const isElected = after.role === 'leader' && before.role !== 'leader';
    assert(
      !isElected || after.lastIndex > before.lastIndex,
      'R8: a new leader must append an entry of its own term',
      facts,
    );
  }

  #checkContact(nowMs: number, roleBefore: RaftRole['name']): void {
    const { voterId, term, role, isVoter, limits, voterSets } = this.#view;
    this.#nowMs = nowMs;
    const { voters } = voterSets.current;
    const facts = (): Facts => ({ voter: voterId, term, nowMs, lastContactMs: [...this.#lastContactMs] });
    const isSoleLeader = roleBefore === 'leader' && isVoter && voters.length === 1;
    assert(!isSoleLeader || role.name === 'leader', 'RL2: a sole voter must never resign', facts);
    if (role.name !== 'leader') return;
    const active = voters.filter((voter) => {
      if (voter.voterId === voterId) return true;
      const contactMs = this.#lastContactMs.get(voter.directoryId) ?? nowMs;
      this.#lastContactMs.set(voter.directoryId, contactMs);
      return nowMs - contactMs < limits.heartbeatMs + limits.electionTimeoutMsMax;
    });
    assert(active.length >= majorityOf(voters.length), 'RL2: a leader must have contact with a majority', facts);
  }

  #checkCandidacy(message: RaftMessage, termBefore: Term): void {
    const { voterId, term, limits } = this.#view;
    const isCandidacy = message.type === 'pre-vote-request' || (message.type === 'vote-request' && !message.isTransfer);
    const hasLeader = this.#nowMs - this.#leaderContactMs < limits.heartbeatMs + limits.electionTimeoutMsMin;
    const isIgnored = !isCandidacy || !hasLeader || term === termBefore;
    assert(isIgnored, 'RL3: a voter in contact with its leader must ignore candidates', () => ({
      voter: voterId,
      message,
    }));
  }
}

/**
 * The expected contents of a voter's disk. After a crash, the disk must contain either all changes of the write that
 * was in flight, or none of them.
 */
class DurableModel {
  hardState: HardState;
  firstIndex: number;
  terms: Term[] = [];
  #inFlight: PersistEffect | InstallSnapshotEffect | undefined;

  constructor({ log, persistence }: RaftView) {
    this.hardState = persistence.durableHardState;
    this.firstIndex = log.previous.index;
    for (let index = this.firstIndex; index <= log.last.index; index += 1) {
      const term = log.termAt(index as LogIndex);
      assert(term !== undefined, 'a log must have a term for each entry', () => ({ index }));
      this.terms.push(term);
    }
  }

  get lastIndex(): number {
    return this.firstIndex + this.terms.length - 1;
  }

  termAt(index: number): Term | undefined {
    return this.terms[index - this.firstIndex];
  }

  onWrite(effect: PersistEffect | InstallSnapshotEffect): void {
    assert(this.#inFlight === undefined, 'R7: only one write may be in flight', () => ({ sequence: effect.sequence }));
    this.#inFlight = effect;
  }

  onPersisted(sequence: number): void {
    assert(this.#inFlight?.sequence === sequence, 'only the write in flight may complete', () => ({ sequence }));
    this.#complete(this.#inFlight);
  }

  onRestart(view: RaftView): DurableModel {
    const found = new DurableModel(view);
    const facts = (): Facts => ({ voter: view.voterId, expected: this, found });
    if (!this.#isEqual(found)) {
      assert(this.#inFlight !== undefined, 'R6: a restarted voter must have all durable entries', facts);
      this.#complete(this.#inFlight);
      assert(
        this.#isEqual(found),
        'R6: after a crash, the disk must contain all changes of a write or none of them',
        facts,
      );
    }
    return found;
  }

  #complete(write: PersistEffect | InstallSnapshotEffect): void {
    this.#inFlight = undefined;
    const { term } = this.hardState;
    this.hardState = write.hardState ?? this.hardState;
    assert(this.hardState.term >= term, 'R6: the term on disk must never decrease', () => ({ write }));
    if (write.type === 'install-snapshot') {
      this.firstIndex = write.snapshot.lastIndex;
      this.terms = [write.snapshot.lastTerm];
      return;
    }
    if (write.truncateFrom !== undefined) this.terms.length = write.truncateFrom - this.firstIndex;
    for (const entry of write.entries) {
      assert(entry.index === this.lastIndex + 1, 'entries must be written without gaps', () => ({ entry }));
      this.terms.push(entry.term);
    }
  }

  /**
   * Compares this model with the state that a restarted voter has loaded. The store can delete old entries without a
   * write request from the core. The method therefore compares only the entries that are in both the model and the
   * loaded state.
   */
  #isEqual(found: DurableModel): boolean {
    const { term, votedFor } = this.hardState;
    if (term !== found.hardState.term || votedFor !== found.hardState.votedFor) return false;
    if (this.lastIndex !== found.lastIndex) return false;
    for (let index = Math.max(this.firstIndex, found.firstIndex); index <= found.lastIndex; index += 1) {
      if (this.termAt(index) !== found.termAt(index)) return false;
    }
    return true;
  }
}

/** The data that the checks store about a voter. A voter with a new directory is a different voter (R13). */
interface Watched {
  readonly invariants: VoterInvariants;
  readonly durable: DurableModel;
  commitIndex: LogIndex;
  appliedIndex: LogIndex;
  voterSet: VoterSet;
  /**
   * True if the voter was the leader at the end of its previous step. The checks need this value because a leader can
   * commit an entry and resign in the same step.
   */
  isLeader: boolean;
  /** For each read, the highest commit index in the cluster at the time when the read arrived. */
  readonly reads: Map<number, number>;
}

/**
 * Checks the invariants that involve several voters of a cluster. The object stores the terms and entries of all
 * voters, so the checks also work after a voter has crashed or lost its disk.
 */
export class RaftClusterInvariants {
  /** Tests set this flag if they send invalid messages. */
  hasInvalidMessages = false;
  readonly #watched = new Map<DirectoryId, Watched>();
  readonly #leaderTerms = new Set<Term>();
  readonly #written = new Map<string, { readonly payload: EntryPayload; readonly previousTerm: Term | undefined }>();
  readonly #committed: Term[] = [];
  readonly #applied: Entry[] = [];

  get committedIndex(): number {
    return this.#committed.length - 1;
  }

  /** The test must call this method for every new or restarted core. */
  onStart(view: RaftView): void {
    const before = this.#watched.get(view.directoryId);
    if (this.#committed.length === 0) this.#committed.push(view.log.termAt(indexZero) ?? termZero);
    this.#watched.set(view.directoryId, {
      invariants: new VoterInvariants(view),
      durable: before?.durable.onRestart(view) ?? new DurableModel(view),
      commitIndex: view.commitIndex,
      appliedIndex: view.appliedIndex,
      voterSet: view.voterSets.current,
      isLeader: false,
      reads: new Map(),
    });
  }

  onStep(view: RaftView, event: RaftEvent, effects: readonly RaftEffect[]): void {
    const watched = this.#watched.get(view.directoryId);
    assert(watched !== undefined, 'onStart must be called before onStep', () => ({ voter: view.voterId }));
    if (event.type === 'persisted') watched.durable.onPersisted(event.sequence);
    if (event.type === 'read') watched.reads.set(event.readId, this.committedIndex);
    watched.invariants.onStep(event);
    this.#checkCommit(view, watched);
    this.#checkVoterSet(view, watched);
    for (const effect of effects) this.#checkEffect(view, watched, effect);
    watched.isLeader = view.role.name === 'leader';
  }

  #checkEffect(view: RaftView, watched: Watched, effect: RaftEffect): void {
    const facts = (): Facts => ({ voter: view.voterId, effect });
    if (effect.type === 'persist') {
      watched.durable.onWrite(effect);
      for (const entry of effect.entries) this.#checkWritten(view, entry);
    } else if (effect.type === 'install-snapshot') {
      watched.durable.onWrite(effect);
      const { lastIndex, lastTerm } = effect.snapshot;
      assert(this.#committed[lastIndex] === lastTerm, 'R14: a snapshot must contain only committed entries', facts);
    } else if (effect.type === 'send') {
      this.#checkSend(view, watched.durable, effect.to, effect.message);
    } else if (effect.type === 'apply') {
      for (const entry of effect.entries) this.#checkApplied(view, watched, entry);
    } else if (effect.type === 'restore-snapshot') {
      assert(
        effect.snapshot.lastIndex > watched.appliedIndex,
        'R5: a snapshot must be ahead of the applied entries',
        facts,
      );
      watched.appliedIndex = effect.snapshot.lastIndex;
    } else if (effect.type === 'became-leader') {
      this.#checkElected(view);
    } else if (effect.type === 'read-ready') {
      const committedIndex = watched.reads.get(effect.readId);
      assert(committedIndex !== undefined, 'R10: a read must be answered only once', facts);
      assert(
        effect.index >= committedIndex,
        'R10: a read must include all entries that were committed before the read',
        facts,
      );
      watched.reads.delete(effect.readId);
    } else if (effect.type === 'message-rejected') {
      assert(this.hasInvalidMessages, `R4, R7: voters must send only valid messages: ${effect.why}`, facts);
    }
  }

  #checkElected(view: RaftView): void {
    const facts = (): Facts => ({ term: view.term, voter: view.voterId });
    assert(!this.#leaderTerms.has(view.term), 'R1: a term must have at most one leader', facts);
    assert(view.mayCampaign, 'R12: a leader must be a voter', facts);
    this.#leaderTerms.add(view.term);
    for (let index: number = view.log.previous.index; index <= this.committedIndex; index += 1) {
      const term = view.log.termAt(index as LogIndex);
      const committed = this.#committed[index];
      assert(term === committed, 'R4: a leader must have all committed entries', () => ({
        ...facts(),
        index,
        committed,
      }));
    }
  }

  #checkCommit(view: RaftView, watched: Watched): void {
    if (view.commitIndex === watched.commitIndex) return;
    const from = Math.max(watched.commitIndex + 1, view.log.previous.index);
    watched.commitIndex = view.commitIndex;
    const isLeader = watched.isLeader || view.role.name === 'leader';
    if (isLeader && view.commitIndex > this.committedIndex) this.#checkMajority(view, watched.voterSet);
    for (let index = from; index <= view.commitIndex; index += 1) {
      const term = view.log.termAt(index as LogIndex);
      const facts = (): Facts => ({ voter: view.voterId, index, term, committed: this.#committed[index] });
      assert(term !== undefined, 'every committed entry must have a term', facts);
      if (index > this.committedIndex) {
        assert(isLeader, 'R9: a follower must not commit an entry before the leader has committed it', facts);
        this.#committed.push(term);
      }
      assert(
        this.#committed[index] === term,
        'R3: two different entries must not be committed at the same index',
        facts,
      );
    }
  }

  /**
   * Checks that every committed entry is on the disks of a majority of the voters (R7, R8, R12, R13). The leader may
   * also have changed the voter set in this step. In that case, the check accepts a majority of the old or of the new
   * set.
   */
  #checkMajority(view: RaftView, setBefore: VoterSet): void {
    const index = view.commitIndex;
    const term = view.log.termAt(index);
    const isHolder = ({ directoryId }: Voter): boolean =>
      this.#watched.get(directoryId)?.durable.termAt(index) === term;
    const hasMajority = ({ voters }: VoterSet): boolean => voters.filter(isHolder).length >= majorityOf(voters.length);
    assert(
      hasMajority(setBefore) || hasMajority(view.voterSets.current),
      'R7: committed entries must be durable on a majority',
      () => ({ leader: view.voterId, index, term, holders: view.voterSets.current.voters.filter(isHolder) }),
    );
  }

  #checkVoterSet(view: RaftView, watched: Watched): void {
    const before = watched.voterSet;
    const after = view.voterSets.current;
    if (after === before) return;
    watched.voterSet = after;
    if (view.role.name !== 'leader' || after.index <= before.index) return;
    const facts = (): Facts => ({ leader: view.voterId, before, after });
    assert(voterDifference(before.voters, after.voters) <= 1, 'R11: voters must change one at a time', facts);
    assert(
      before.index <= this.committedIndex,
      'R11: a voter change must be committed before the next voter change',
      facts,
    );
    assert(
      this.#committed.includes(view.term),
      'R11: a leader must commit an entry of its term before it changes the voters',
      facts,
    );
  }

  #checkSend(view: RaftView, durable: DurableModel, to: VoterId, message: RaftMessage): void {
    const facts = (): Facts => ({ from: view.voterId, to, message });
    const { term, votedFor } = durable.hardState;
    assert(term >= message.term, 'R6: a term must be durable before it is sent', facts);
    if (message.type === 'vote-request') {
      assert(
        term === message.term,
        'R6: the new term of a candidate must be durable before the candidate requests votes',
        facts,
      );
      assert(votedFor === view.voterId, 'R6: a candidate must have durably stored its vote for itself', facts);
    }
    if (message.type === 'vote-reply' && message.granted)
      assert(term === message.term && votedFor === to, 'R6: a vote must be durable before it is sent', facts);
    if (message.type !== 'append-reply') return;
    const { matchedIndex } = message;
    assert(durable.lastIndex >= matchedIndex, 'R7: acknowledged entries must be durable', facts);
    // Entries below the log start are in a durable snapshot.
    const isEqual =
      matchedIndex < view.log.previous.index || durable.termAt(matchedIndex) === view.log.termAt(matchedIndex);
    assert(isEqual, 'R7: acknowledged entries must match the entries on disk', facts);
  }

  /**
   * Checks that two entries with the same index and term are equal. The entries directly before them must also have the
   * same term. It follows that all earlier entries are also equal (R3).
   */
  #checkWritten(view: RaftView, entry: Entry): void {
    const previousTerm = view.log.termAt((entry.index - 1) as LogIndex);
    const key = `${entry.index}/${entry.term}`;
    const known = this.#written.get(key) ?? { payload: entry.payload, previousTerm };
    this.#written.set(key, known);
    const facts = (): Facts => ({ voter: view.voterId, entry, known, previousTerm });
    assert(
      isSamePayload(known.payload, entry.payload),
      'R3: two different entries must not have the same index and term',
      facts,
    );
    const isSamePrevious = known.previousTerm === previousTerm || previousTerm === undefined;
    assert(isSamePrevious, 'R3: if two logs contain the same entry, all earlier entries must be equal too', facts);
  }

  #checkApplied(view: RaftView, watched: Watched, entry: Entry): void {
    const facts = (): Facts => ({ voter: view.voterId, entry, appliedIndex: watched.appliedIndex });
    assert(
      entry.index === watched.appliedIndex + 1,
      'R5: every entry must be applied exactly once and in order',
      facts,
    );
    assert(this.#committed[entry.index] === entry.term, 'R5: only committed entries may be applied', facts);
    watched.appliedIndex = entry.index;
    const known = (this.#applied[entry.index] ??= entry);
    assert(isSamePayload(known.payload, entry.payload), 'R5: all voters must apply the same entries', facts);
  }
}

function isSamePayload(one: EntryPayload, other: EntryPayload): boolean {
  if (one === other) return true;
  if (one.type === 'command' && other.type === 'command') {
    return one.bytes.length === other.bytes.length && one.bytes.every((byte, at) => byte === other.bytes[at]);
  }
  if (one.type === 'voters' && other.type === 'voters') return voterDifference(one.voters, other.voters) === 0;
  return one.type === other.type;
}
