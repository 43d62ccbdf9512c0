/**
 * Tracks the changes to the log and to the hard state. Each change is in one of three states: waiting for a write,
 * being written, or durable. A follower may overwrite entries in its log while they are being written. The new entries
 * become durable only with the next write (R7).
 */
import { assert } from '../base/assert.ts';
import { logIndex, previousIndex, type LogIndex, type Term } from '../base/positions.ts';
import { entryBytes, type Entry, type HardState, type LogPosition, type SnapshotMetadata } from './entry.ts';
import type { InstallSnapshotEffect, PersistEffect } from './events.ts';
import type { RaftLog } from './log.ts';

interface WriteInFlight {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMetadata | undefined;
  readonly bytes: number;
  /**
   * The last entry of this write. If the log is truncated during the write, `end` moves back to the last remaining
   * entry.
   */
  end: LogPosition;
}

export class RaftPersistence {
  readonly #log: RaftLog;
  #hardState: HardState;
  #durableHardState: HardState;
  #durableIndex: LogIndex;
  #storedEnd: LogIndex;
  #truncateFrom: LogIndex | undefined;
  #inFlight: WriteInFlight | undefined;
  #waitingBytes = 0;
  #sequence = 0;

  constructor(log: RaftLog, hardState: HardState) {
    this.#log = log;
    this.#hardState = hardState;
    this.#durableHardState = hardState;
    this.#durableIndex = log.lastIndex;
    this.#storedEnd = log.lastIndex;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get durableHardState(): HardState {
    return this.#durableHardState;
  }

  get durableIndex(): LogIndex {
    return this.#durableIndex;
  }

  /** True if the current term and vote are durable. Until then, messages must not contain them. */
  get isHardStateDurable(): boolean {
    return this.#durableHardState === this.#hardState;
  }

  get isIdle(): boolean {
    return this.#inFlight === undefined;
  }

  /** True while a snapshot replaces the log on disk. After a crash, the disk has either the old log or the snapshot. */
  get isInstalling(): boolean {
    return this.#inFlight?.snapshot !== undefined;
  }

  get unpersistedBytes(): number {
    return this.#waitingBytes + (this.#inFlight?.bytes ?? 0);
  }

  setHardState(hardState: HardState): void {
    const { term, votedFor } = this.#hardState;
    assert(hardState.term >= term, 'the term must never decrease', () => ({ term, next: hardState.term }));
    assert(hardState.term > term || votedFor === undefined, 'a vote must not change within a term', () => ({
      term,
      votedFor,
    }));
    this.#hardState = hardState;
  }

  onAppend(entry: Entry): void {
    this.#waitingBytes += entryBytes(entry);
  }

  /**
   * Handles a truncation of the log. The caller must call this method before the log removes the entries from `index`
   * on.
   */
  onTruncate(index: LogIndex): void {
    const end = previousIndex(index);
    if (index <= this.#storedEnd) {
      this.#truncateFrom = logIndex(Math.min(this.#truncateFrom ?? index, index));
      this.#storedEnd = end;
    }
    const kept = end > this.#storedEnd ? this.#entries(logIndex(this.#storedEnd + 1), end) : [];
    this.#waitingBytes = kept.reduce((bytes, entry) => bytes + entryBytes(entry), 0);
    if (this.#durableIndex > end) this.#durableIndex = end;
    if (this.#inFlight !== undefined && this.#inFlight.end.index > end) {
      this.#inFlight.end = { index: end, term: this.#log.mustTermAt(end) };
    }
  }

  /**
   * Starts the next write. Returns undefined if another write is in flight, or if the disk already contains the whole
   * state.
   */
  start(): PersistEffect | undefined {
    if (this.#inFlight !== undefined) return undefined;
    const hasEntries = this.#log.lastIndex > this.#storedEnd;
    if (!hasEntries && this.#truncateFrom === undefined && this.isHardStateDurable) return undefined;
    const entries = hasEntries ? this.#entries(logIndex(this.#storedEnd + 1), this.#log.lastIndex) : [];
    const effect: PersistEffect = {
      type: 'persist',
      sequence: this.#sequence + 1,
      hardState: this.isHardStateDurable ? undefined : this.#hardState,
      truncateFrom: this.#truncateFrom,
      entries,
    };
    this.#sequence = effect.sequence;
    this.#inFlight = {
      hardState: this.#hardState,
      snapshot: undefined,
      bytes: this.#waitingBytes,
      end: this.#log.last,
    };
    this.#waitingBytes = 0;
    this.#storedEnd = this.#log.lastIndex;
    this.#truncateFrom = undefined;
    return effect;
  }

  /**
   * Starts to replace the log with the snapshot. Until the write completes, only applied entries count as durable: they
   * are in both the old log and the snapshot, so a crash cannot lose them.
   */
  startInstall(snapshot: SnapshotMetadata, appliedIndex: LogIndex): InstallSnapshotEffect {
    assert(this.isIdle, 'a snapshot may be installed only when no other write is in flight');
    assert(appliedIndex < snapshot.lastIndex, 'an installed snapshot must be ahead of the applied entries', () => ({
      appliedIndex,
    }));
    this.#sequence += 1;
    const end = { index: snapshot.lastIndex, term: snapshot.lastTerm };
    this.#inFlight = { hardState: this.#hardState, snapshot, bytes: 0, end };
    const hardState = this.isHardStateDurable ? undefined : this.#hardState;
    this.#log.reset(snapshot);
    this.#durableIndex = logIndex(Math.min(this.#durableIndex, appliedIndex));
    this.#storedEnd = snapshot.lastIndex;
    this.#waitingBytes = 0;
    this.#truncateFrom = undefined;
    return { type: 'install-snapshot', sequence: this.#sequence, hardState, snapshot };
  }

  /** Ends the write with this sequence number. If the write installed a snapshot, the method returns this snapshot. */
  complete(sequence: number): SnapshotMetadata | undefined {
    const done = this.#inFlight;
    assert(done !== undefined && sequence === this.#sequence, 'only the write in flight may complete', () => ({
      sequence,
      last: this.#sequence,
    }));
    const { end } = done;
    assert(this.#termAt(end.index) === end.term, 'a completed write must still be in the log', () => ({ end }));
    assert(end.index >= this.#durableIndex, 'the durable index must never decrease', () => ({ end }));
    this.#durableIndex = end.index;
    this.#durableHardState = done.hardState;
    this.#inFlight = undefined;
    return done.snapshot;
  }

  #termAt(index: LogIndex): Term | undefined {
    // The store may have compacted the written entries during the write. Compacted entries are durable in the snapshot.
    return index < this.#log.previous.index ? this.#inFlight?.end.term : this.#log.termAt(index);
  }

  #entries(from: LogIndex, to: LogIndex): readonly Entry[] {
    const { MAX_SAFE_INTEGER } = Number;
    const entries = this.#log.recent({ from, to, bytesMax: MAX_SAFE_INTEGER, entriesMax: MAX_SAFE_INTEGER });
    assert(entries !== undefined, 'entries must be in memory until they are durable', () => ({ from }));
    return entries;
  }
}
