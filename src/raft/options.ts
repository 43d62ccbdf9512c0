/**
 * Options of the Raft core: identity, time limits, size limits, and the state that the store has loaded.
 */
import { assert } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import type { LogIndex } from '../base/positions.ts';
import type { Entry, HardState, SnapshotMetadata, TermStart, VoterSet } from './entry.ts';

export interface RaftLimits {
  readonly heartbeatMs: number;
  /** Each election timeout is a random value between the minimum and the maximum. */
  readonly electionTimeoutMsMin: number;
  readonly electionTimeoutMsMax: number;
  readonly commandBytesMax: number;
  /** Maximum size of the entries in an append request. A request with a single entry may be larger. */
  readonly appendBytesMax: number;
  readonly appendEntriesMax: number;
  /** Maximum number of unanswered append requests per follower. Only requests with entries count. */
  readonly inFlightAppendsMax: number;
  readonly inFlightBytesMax: number;
  /** Maximum number of proposals that are not committed yet. At this limit, the leader refuses new proposals. */
  readonly uncommittedEntriesMax: number;
  readonly uncommittedBytesMax: number;
  /** Maximum size of the entries that wait for a write to disk. At this limit, a follower accepts no new entries. */
  readonly unpersistedBytesMax: number;
  /**
   * Maximum size of the log entries in memory. Above this limit, the log removes the oldest entries from memory. When a
   * slow follower needs the removed entries, the store loads them again.
   */
  readonly recentBytesMax: number;
  readonly loadBytesMax: number;
  readonly snapshotChunkBytesMax: number;
  readonly pendingReadsMax: number;
  /** Time limit for a new voter to copy the log. After this time, the leader rejects the request to add the voter. */
  readonly catchUpMsMax: number;
}

const mebibyte = 1024 * 1024;

export const defaultRaftLimits: RaftLimits = {
  heartbeatMs: 100,
  electionTimeoutMsMin: 300,
  electionTimeoutMsMax: 600,
  commandBytesMax: 4 * mebibyte,
  appendBytesMax: mebibyte,
  appendEntriesMax: 4096,
  inFlightAppendsMax: 8,
  inFlightBytesMax: 4 * mebibyte,
  uncommittedEntriesMax: 16_384,
  uncommittedBytesMax: 32 * mebibyte,
  unpersistedBytesMax: 32 * mebibyte,
  recentBytesMax: 16 * mebibyte,
  loadBytesMax: mebibyte,
  snapshotChunkBytesMax: 256 * 1024,
  pendingReadsMax: 4096,
  catchUpMsMax: 60_000,
};

export interface RaftInitialState {
  readonly hardState: HardState;
  /** The newest snapshot. The driver has already restored the state machine from it. */
  readonly snapshot: SnapshotMetadata;
  /** Index of the first log entry. If the log is empty, this index is `lastIndex` + 1. */
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /**
   * First index of each term in the log. The list begins with the term of the entry at `firstIndex` - 1. If there is no
   * such entry, the first element has index 0 and term 0.
   */
  readonly termStarts: readonly TermStart[];
  /** All voter sets in the log after snapshot.lastIndex, sorted by index. */
  readonly voterSets: readonly VoterSet[];
  /** The newest entries of the log. They have no gaps and end at `lastIndex`. */
  readonly recentEntries: readonly Entry[];
}

export interface RaftOptions {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
  readonly limits: RaftLimits;
  readonly initial: RaftInitialState;
  readonly nowMs: number;
  readonly integerBelow: (bound: number) => number;
}

export function assertLimits(limits: RaftLimits): void {
  for (const [name, value] of Object.entries(limits)) {
    assert(Number.isSafeInteger(value) && value >= 1, 'every Raft limit must be a positive integer', { name, value });
  }
  assert(
    limits.electionTimeoutMsMin >= 2 * limits.heartbeatMs,
    'the minimum election timeout must be at least 2 heartbeat intervals',
    {
      electionTimeoutMsMin: limits.electionTimeoutMsMin,
      heartbeatMs: limits.heartbeatMs,
    },
  );
  assert(
    limits.electionTimeoutMsMin < limits.electionTimeoutMsMax,
    'the minimum election timeout must be less than the maximum',
    {
      electionTimeoutMsMin: limits.electionTimeoutMsMin,
      electionTimeoutMsMax: limits.electionTimeoutMsMax,
    },
  );
}
