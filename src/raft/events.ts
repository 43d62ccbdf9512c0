/**
 * The events and effects of the Raft core, and the contract with its driver.
 *
 * `step` takes one event and returns effects. The driver starts the effects in order, and may start an effect before
 * the previous effect has ended. Some effects are safe only after a change is durable, such as the message that grants
 * a vote. The core returns such an effect only after the driver has reported the change as durable. Delayed, concurrent
 * or lost effects therefore cannot violate an invariant. A follower, for example, acknowledges entries only after the
 * `persisted` event for these entries. A leader does not have to wait: it sends new entries to the followers while its
 * own disk still writes them.
 *
 * Duties of the driver:
 * 1. The driver passes one event at a time, in order, and never while `step` is running.
 * 2. The driver performs each `persist` and each `install-snapshot` as one atomic, flushed write, and reports the end
 *    of the write with `persisted`. Only one such write is in flight at a time. If the write fails, the process must
 *    end, because the state of the disk is unknown.
 * 3. The driver answers every `load-entries`, `load-snapshot-chunk` and `store-snapshot-chunk` once, in any order.
 * 4. The driver sends the messages to one peer in order if possible. Lost, repeated and reordered messages cause only
 *    delays. A message can also be a reply to a candidate that is not in the current voter set. The driver has no
 *    connection to such a candidate, so it sends the reply on the stream on which the request arrived, or drops the
 *    reply.
 * 5. The driver passes `apply` and `restore-snapshot` to the state machine in order. The driver restores the newest
 *    snapshot before it creates the core.
 * 6. After `read-ready`, the driver waits until the state machine has applied the entry at `index`, and then answers
 *    the read.
 * 7. The driver compacts only applied entries, and reports each compaction with `compacted`. It does not delete a
 *    snapshot while a peer receives this snapshot.
 * 8. The driver sends applied entries to observers.
 */
import type { DirectoryId, VoterId } from '../base/ids.ts';
import type { LogIndex, Term } from '../base/positions.ts';
import type { Branded } from '../base/result.ts';
import type { Entry, HardState, SnapshotMetadata, Voter } from './entry.ts';
import type { RaftMessage } from './messages.ts';

/** The id is unique among the driver's pending proposals. */
export type ProposalId = Branded<number, 'ProposalId'>;
export type ReadId = Branded<number, 'ReadId'>;

export interface Proposal {
  readonly proposalId: ProposalId;
  /** The bytes of the command. The caller must not change these bytes after it has passed the event to the core. */
  readonly bytes: Uint8Array;
}

export type VoterChange =
  /** The voter joins the voter set after it has caught up. */
  | { readonly type: 'add'; readonly voter: Voter }
  | { readonly type: 'remove'; readonly voterId: VoterId; readonly directoryId: DirectoryId }
  /** Changes the endpoints of a voter. The node id and the directory id of the voter stay the same. */
  | { readonly type: 'update'; readonly voter: Voter };

/**
 * The core loads entries from the store for one of two purposes: to send them to a follower (`replicate`), or to apply
 * them to the state machine (`apply`).
 */
export type LoadPurpose = { readonly type: 'apply' } | { readonly type: 'replicate'; readonly to: VoterId };

export interface SnapshotChunk {
  readonly snapshot: SnapshotMetadata;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

export type RaftEvent =
  /**
   * Tells the core the time of a monotonic clock in milliseconds. No other event contains a time, so the core uses the
   * time of the last tick. The driver sends a tick at `wakeAtMs`. If the last tick is too old when another event
   * arrives, the driver first sends a new tick.
   */
  | { readonly type: 'tick'; readonly nowMs: number }
  /** The driver has checked the cluster id and the directory id of the sender. */
  | {
      readonly type: 'message';
      readonly from: VoterId;
      readonly fromDirectory: DirectoryId;
      readonly message: RaftMessage;
    }
  | { readonly type: 'propose'; readonly proposals: readonly Proposal[] }
  | { readonly type: 'change-voters'; readonly proposalId: ProposalId; readonly change: VoterChange }
  | { readonly type: 'read'; readonly readId: ReadId }
  /** Transfers the leadership to `target`, or to the voter with the most complete log if `target` is undefined. */
  | { readonly type: 'transfer'; readonly target: VoterId | undefined }
  /** The `persist` or `install-snapshot` with this sequence number is durable. */
  | { readonly type: 'persisted'; readonly sequence: number }
  /**
   * The store has loaded log entries. They begin at the requested index and have no gaps. The list is empty if the
   * store no longer has the entry at this index.
   */
  | { readonly type: 'entries-loaded'; readonly purpose: LoadPurpose; readonly entries: readonly Entry[] }
  /** `chunk` is undefined if the store no longer has the requested snapshot. */
  | { readonly type: 'snapshot-chunk-loaded'; readonly to: VoterId; readonly chunk: SnapshotChunk | undefined }
  /**
   * The store has written a chunk of a snapshot. If the checksum of the complete snapshot is wrong, the store sets
   * `nextOffset` to 0 and `isLast` to false. This restarts the transfer (R14).
   */
  | {
      readonly type: 'snapshot-chunk-stored';
      readonly snapshot: SnapshotMetadata;
      readonly nextOffset: number;
      readonly isLast: boolean;
    }
  /**
   * The snapshot is durable, and the store deletes the entries below `firstIndex`. `firstIndex` is at most
   * snapshot.lastIndex + 1.
   */
  | { readonly type: 'compacted'; readonly snapshot: SnapshotMetadata; readonly firstIndex: LogIndex };

export type NotLeader = { readonly type: 'not-leader'; readonly leader: VoterId | undefined };

/** The reason why the leader did not append a proposal. */
export type ProposalProblem =
  | NotLeader
  | { readonly type: 'transfer-in-progress'; readonly target: VoterId }
  | { readonly type: 'limit-reached'; readonly limit: string }
  | { readonly type: 'command-too-large'; readonly bytesMax: number }
  /** The leader has not committed an entry of its own term yet, so it cannot change the voter set. */
  | { readonly type: 'term-not-committed' }
  | { readonly type: 'change-in-progress' }
  | { readonly type: 'already-a-voter' }
  | { readonly type: 'not-a-voter' }
  | { readonly type: 'last-voter' }
  | { readonly type: 'catch-up-timed-out' };

/**
 * The reason why the core refused a read. A new leader does not refuse reads, but delays them until it has committed an
 * entry of its term.
 */
export type ReadProblem = NotLeader | { readonly type: 'limit-reached'; readonly limit: string };

export type TransferOutcome = 'done' | 'timed-out' | 'not-leader' | 'no-such-voter' | 'already-leader';

/** One atomic, flushed write: remove all entries from `truncateFrom` on, append `entries`, and set the hard state. */
export interface PersistEffect {
  readonly type: 'persist';
  readonly sequence: number;
  readonly hardState: HardState | undefined;
  readonly truncateFrom: LogIndex | undefined;
  readonly entries: readonly Entry[];
}

/**
 * One atomic, flushed write: the snapshot replaces the whole log. If `hardState` is defined, the same write sets the
 * hard state.
 */
export interface InstallSnapshotEffect {
  readonly type: 'install-snapshot';
  readonly sequence: number;
  readonly hardState: HardState | undefined;
  readonly snapshot: SnapshotMetadata;
}

export interface MessageProblem {
  readonly field: string;
  readonly value: number;
  readonly why: string;
}

export type RaftEffect =
  | PersistEffect
  | InstallSnapshotEffect
  /** A chunk at offset 0 starts a new transfer and deletes all earlier chunks. */
  | { readonly type: 'store-snapshot-chunk'; readonly chunk: SnapshotChunk }
  /** Loads entries from the range [from, to]: at most `bytesMax` bytes, but at least one entry. */
  | {
      readonly type: 'load-entries';
      readonly purpose: LoadPurpose;
      readonly from: LogIndex;
      readonly to: LogIndex;
      readonly bytesMax: number;
    }
  /** If `snapshotIndex` is undefined, the first chunk of the newest snapshot is loaded. */
  | {
      readonly type: 'load-snapshot-chunk';
      readonly to: VoterId;
      readonly snapshotIndex: LogIndex | undefined;
      readonly offset: number;
      readonly bytesMax: number;
    }
  /**
   * A vote reply sets `toDirectory`, and must reach only the candidate with that directory id. After a disk was
   * replaced, two processes can have the same voter id, and neither may count a vote that was granted to the other.
   */
  | {
      readonly type: 'send';
      readonly to: VoterId;
      readonly message: RaftMessage;
      readonly toDirectory: DirectoryId | undefined;
    }
  /** Applies committed and durable entries to the state machine, in order. Each entry is applied once. */
  | { readonly type: 'apply'; readonly entries: readonly Entry[] }
  /**
   * Replaces the contents of the state machine with the snapshot. The next `apply` effect starts with the entry after
   * the snapshot.
   */
  | { readonly type: 'restore-snapshot'; readonly snapshot: SnapshotMetadata }
  /**
   * The entry of the proposal is committed. The core returns this effect after the `apply` effect that contains this
   * entry.
   */
  | {
      readonly type: 'proposal-committed';
      readonly proposalId: ProposalId;
      readonly index: LogIndex;
      readonly term: Term;
    }
  | { readonly type: 'proposal-refused'; readonly proposalId: ProposalId; readonly problem: ProposalProblem }
  /**
   * This voter lost the leadership. The next leader may commit the proposal's entry or overwrite it. The outcome is
   * also unknown if an installed snapshot covers the entry.
   */
  | { readonly type: 'proposal-outcome-unknown'; readonly proposalId: ProposalId }
  | { readonly type: 'read-ready'; readonly readId: ReadId; readonly index: LogIndex }
  | { readonly type: 'read-refused'; readonly readId: ReadId; readonly problem: ReadProblem }
  | { readonly type: 'transfer-ended'; readonly target: VoterId | undefined; readonly outcome: TransferOutcome }
  // The following effects report changes. The driver updates its connections, starts or stops the controller, and
  // writes messages to the event log.
  | { readonly type: 'became-follower'; readonly term: Term; readonly leader: VoterId | undefined }
  | { readonly type: 'became-candidate'; readonly term: Term; readonly isPreVote: boolean }
  | { readonly type: 'became-leader'; readonly term: Term }
  /** The leader has applied the first entry of its term, so its state contains all entries of earlier leaders. */
  | { readonly type: 'leadership-established'; readonly term: Term; readonly index: LogIndex }
  /** The voters to which this core sends messages: the other voters, and the joining voter. */
  | { readonly type: 'peers-changed'; readonly peers: readonly Voter[] }
  /** Only a bug or a sender with a forged identity can cause an invalid message. */
  | ({
      readonly type: 'message-rejected';
      readonly from: VoterId;
      readonly message: RaftMessage['type'];
    } & MessageProblem)
  /**
   * A new voter set has taken effect. Its entry may not be committed yet. If the entry is truncated, the previous voter
   * set is restored.
   */
  | { readonly type: 'voters-changed'; readonly index: LogIndex; readonly voters: readonly Voter[] };
