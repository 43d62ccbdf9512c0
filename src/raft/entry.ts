/**
 * The values that Raft replicates or stores: entries, hard state, voters and snapshot metadata.
 */
import type { DirectoryId, VoterId } from '../base/ids.ts';
import type { LogIndex, Term } from '../base/positions.ts';

/**
 * A voter is identified by its voter id and its directory id. A node whose disk was wiped has a new directory id, and
 * therefore counts as a new voter (R13).
 */
export interface Voter {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
  readonly peerEndpoint: string;
  readonly apiEndpoint: string;
}

export type EntryPayload =
  /** The first entry that a leader appends in its term. */
  | { readonly type: 'no-op' }
  /** The caller must not change the bytes of the command after it has created the entry. */
  | { readonly type: 'command'; readonly bytes: Uint8Array }
  /** A voter set takes effect when its entry is appended. */
  | { readonly type: 'voters'; readonly voters: readonly Voter[] };

export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly payload: EntryPayload;
}

/** A voter stores its term and its vote in one durable write before it sends them in a message. */
export interface HardState {
  readonly term: Term;
  readonly votedFor: VoterId | undefined;
}

export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * Describes a snapshot: the last log entry that it includes, and the voter set at this entry. A log that was never
 * compacted has an empty snapshot at index 0 and term 0. The empty snapshot contains the first voter set. On a node
 * that has not been added to the voter set yet, the empty snapshot contains no voters.
 */
export interface SnapshotMetadata {
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly voters: readonly Voter[];
  /** Checksum of all entries up to `lastIndex`. For the same index, all voters have the same checksum. */
  readonly committedChain: number;
}

export interface TermStart {
  readonly term: Term;
  readonly firstIndex: LogIndex;
}

/**
 * A voter set and the index of its log entry. If the voter set comes from a snapshot, `index` is the last index of the
 * snapshot.
 */
export interface VoterSet {
  readonly index: LogIndex;
  readonly voters: readonly Voter[];
}

/**
 * `entryOverheadBytes` is the maximum encoded size of an entry without its payload. `voterBytes` is the maximum encoded
 * size of one voter in a voter set.
 */
const entryOverheadBytes = 32;
const voterBytes = 160;

export function entryBytes(entry: Entry): number {
  const { payload } = entry;
  if (payload.type === 'command') return entryOverheadBytes + payload.bytes.length;
  return payload.type === 'voters' ? entryOverheadBytes + voterBytes * payload.voters.length : entryOverheadBytes;
}
