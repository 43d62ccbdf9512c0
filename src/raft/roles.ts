/**
 * The three roles of a voter, each with its own state, and the replication progress of a leader's peers.
 */
import { assert } from '../base/assert.ts';
import type { VoterId } from '../base/ids.ts';
import { indexZero, logIndex, nextIndex, type LogIndex } from '../base/positions.ts';
import { RingQueue } from '../base/queue.ts';
import type { SnapshotMetadata, Voter } from './entry.ts';
import type { ProposalId, ReadId } from './events.ts';
import type { RaftLimits } from './options.ts';

interface AppendInFlight {
  readonly lastIndex: LogIndex;
  readonly bytes: number;
}

/**
 * The progress of a snapshot transfer to a peer. `snapshot` is undefined until the store has loaded the first chunk.
 */
export interface SnapshotTransfer {
  snapshot: SnapshotMetadata | undefined;
  offset: number;
  /**
   * Offset after the last byte that the leader has sent. The leader ignores a reply that confirms bytes beyond this
   * offset.
   */
  sentEnd: number;
  isLoading: boolean;
  sentMs: number;
}

/**
 * The way in which the leader sends entries to a peer.
 *
 * - `probe`: the leader does not know the peer's log. In this mode, the leader sends one append and waits for the
 *   reply.
 * - `replicate`: both logs match. In this mode, the leader sends appends without waiting for replies, until the number
 *   or the size of unanswered appends reaches its limit.
 * - `snapshot`: the log of the leader no longer has the entries that the peer needs. In this mode, the leader sends one
 *   chunk at a time.
 */
export type ProgressMode =
  /**
   * `sent` describes the entries that the leader has sent in probe mode. The peer may reply before it has stored them
   * durably. In that case, they still count as in flight when `replicate` mode begins.
   */
  | { readonly name: 'probe'; isWaiting: boolean; sent: AppendInFlight | undefined }
  | { readonly name: 'replicate' }
  | { readonly name: 'snapshot'; readonly transfer: SnapshotTransfer };

export class Progress {
  readonly peer: Voter;
  /** A joining peer receives all entries, but does not count toward any majority (R12). */
  isVoter: boolean;
  mode: ProgressMode = { name: 'probe', isWaiting: false, sent: undefined };
  loadingFrom: LogIndex | undefined;
  lastContactMs: number;
  /** The highest heartbeat round that the peer has answered in this term. */
  ackedRound = 0;
  commitIndexSent: LogIndex = indexZero;
  #matchedIndex: LogIndex = indexZero;
  #nextIndex: LogIndex;
  readonly #inFlight: RingQueue<AppendInFlight>;
  #inFlightBytes = 0;
  readonly #limits: RaftLimits;

  constructor(options: {
    readonly peer: Voter;
    readonly isVoter: boolean;
    readonly nextIndex: LogIndex;
    readonly nowMs: number;
    readonly limits: RaftLimits;
  }) {
    this.peer = options.peer;
    this.isVoter = options.isVoter;
    this.#nextIndex = options.nextIndex;
    this.lastContactMs = options.nowMs;
    this.#limits = options.limits;
    this.#inFlight = new RingQueue(options.limits.inFlightAppendsMax);
  }

  /** The peer has durably stored the leader's log up to this index. The matched index never decreases. */
  get matchedIndex(): LogIndex {
    return this.#matchedIndex;
  }

  /**
   * Index of the next entry that the leader sends to the peer. In probe mode, the leader does not know yet whether the
   * peer has all earlier entries.
   */
  get nextIndex(): LogIndex {
    return this.#nextIndex;
  }

  get inFlightCount(): number {
    return this.#inFlight.length;
  }

  get hasRoom(): boolean {
    return (
      this.#inFlight.length < this.#limits.inFlightAppendsMax && this.#inFlightBytes < this.#limits.inFlightBytesMax
    );
  }

  onContact(nowMs: number, round: number): void {
    this.lastContactMs = nowMs;
    this.ackedRound = Math.max(this.ackedRound, round);
  }

  onSent(lastIndex: LogIndex, bytes: number): void {
    assert(lastIndex >= this.#nextIndex, 'the leader must send only entries that it has not sent yet', () => ({
      lastIndex,
    }));
    assert(this.mode.name !== 'snapshot', 'a peer must not get entries during a snapshot transfer');
    if (this.mode.name === 'probe') {
      this.mode.sent = { lastIndex, bytes };
      return;
    }
    const pushed = this.#inFlight.push({ lastIndex, bytes });
    assert(pushed.ok, 'the leader must send an append only when the window has room');
    this.#inFlightBytes += bytes;
    this.#nextIndex = nextIndex(lastIndex);
  }

  /**
   * Handles an acknowledgement of all entries up to `index`. A late reply has no effect if its index is below the
   * matched index.
   */
  onMatched(index: LogIndex): void {
    if (index > this.#matchedIndex) this.#matchedIndex = index;
    if (this.#nextIndex <= this.#matchedIndex) this.#nextIndex = nextIndex(this.#matchedIndex);
    for (let oldest = this.#inFlight.peek(); oldest !== undefined; oldest = this.#inFlight.peek()) {
      if (oldest.lastIndex > this.#matchedIndex) break;
      this.#inFlightBytes -= oldest.bytes;
      this.#inFlight.shift();
    }
    assert(this.#inFlightBytes >= 0, 'the bytes in flight must never be negative', () => ({
      bytes: this.#inFlightBytes,
    }));
  }

  probeFrom(next: LogIndex): void {
    assert(next > this.#matchedIndex, 'a probe must start after the matched index', () => ({
      next,
      matchedIndex: this.#matchedIndex,
    }));
    this.#clearInFlight();
    this.mode = { name: 'probe', isWaiting: false, sent: undefined };
    this.#nextIndex = next;
  }

  replicate(): void {
    const sent = this.mode.name === 'probe' ? this.mode.sent : undefined;
    this.#clearInFlight();
    this.mode = { name: 'replicate' };
    this.#nextIndex = nextIndex(this.#matchedIndex);
    if (sent !== undefined && sent.lastIndex > this.#matchedIndex) this.onSent(sent.lastIndex, sent.bytes);
  }

  sendSnapshot(nowMs: number): SnapshotTransfer {
    this.#clearInFlight();
    const transfer = { snapshot: undefined, offset: 0, sentEnd: 0, isLoading: false, sentMs: nowMs };
    this.mode = { name: 'snapshot', transfer };
    this.#nextIndex = logIndex(this.#matchedIndex + 1);
    return transfer;
  }

  #clearInFlight(): void {
    this.#inFlight.clear();
    this.#inFlightBytes = 0;
  }
}

/**
 * Number of the first heartbeat round of a leader. No read waits for this round, so the leader does not need a fast
 * reply. If a follower gets new entries in this round, it can wait until they are durable and reply only once.
 */
export const firstRound = 1;

export interface FollowerRole {
  readonly name: 'follower';
  leader: VoterId | undefined;
  leaderContactMs: number;
  electionDeadlineMs: number;
  /** The follower's log matches the leader's log up to this index. The verified index never decreases within a term. */
  verifiedIndex: LogIndex;
  round: number;
  /** True if the follower must send a reply in this step, even if no new entries have become durable. */
  isAckDue: boolean;
  ackedIndex: LogIndex;
  ackedRound: number;
  incoming: IncomingSnapshot | undefined;
}

export interface IncomingSnapshot {
  readonly snapshot: SnapshotMetadata;
  nextOffset: number;
  /** True if the follower has stored all chunks. The installation starts when no other write is in flight. */
  isComplete: boolean;
}

export interface CandidateRole {
  readonly name: 'candidate';
  /** True if the candidate only requests pre-votes, which change neither the term nor the disk (R15). */
  readonly isPreVote: boolean;
  readonly electionDeadlineMs: number;
  /** The voters that have granted their vote. The set contains this voter as soon as its own vote is durable. */
  readonly granted: Set<VoterId>;
  readonly refused: Set<VoterId>;
}

export interface LeaderRole {
  readonly name: 'leader';
  /** Index of the no-op entry that starts this term. */
  readonly firstOwnIndex: LogIndex;
  /** Replication progress of all other voters and of the joining voter. */
  readonly progress: Map<VoterId, Progress>;
  heartbeatDueMs: number;
  round: number;
  isEstablished: boolean;
  reads: LeaderReads;
  transfer: LeaderTransfer | undefined;
  joining: JoiningVoter | undefined;
}

export interface PendingRead {
  readonly readId: ReadId;
  /**
   * The read is answered only after the state machine has applied all entries up to this index. These entries include
   * all entries that were acknowledged before the read arrived.
   */
  readonly index: LogIndex;
}

export interface LeaderReads {
  /** Reads that wait until a majority answers the round `confirmRound`. */
  confirming: PendingRead[];
  confirmRound: number;
  /** Reads that arrived after the start of `confirmRound`. These reads wait for the next round. */
  waiting: PendingRead[];
}

export interface LeaderTransfer {
  readonly target: VoterId;
  readonly deadlineMs: number;
}

export interface JoiningVoter {
  readonly proposalId: ProposalId;
  readonly voter: Voter;
  readonly deadlineMs: number;
  /**
   * The joining voter copies the log in rounds. `roundTargetIndex` is the last index of the leader's log at the start
   * of the current round (Raft thesis, section 4.2.1).
   */
  roundTargetIndex: LogIndex;
  roundStartMs: number;
}

export type RaftRole = FollowerRole | CandidateRole | LeaderRole;
