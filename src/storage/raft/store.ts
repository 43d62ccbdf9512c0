/**
 * The durable state of a voter: term, vote, log and snapshot. Each change is one batch in the key-value store and in
 * the redo log. The batch is durable in both places when `persist` resolves. If a write fails or data is damaged, the
 * store accepts no calls until it is opened again.
 */
import { assert } from '../../base/assert.ts';
import { logIndex, nextIndex, previousIndex, type LogIndex } from '../../base/positions.ts';
import { ok, type Result } from '../../base/result.ts';
import type { KeyValueStore } from '../../ports/key-value-store.ts';
import { RaftBatchWriter } from './batch-writer.ts';
import { checkRead, RaftLogIndex, readRows, type TermRun } from './log-index.ts';
import { openRaftFiles, type OpenedFiles, type RaftStoreOptions, type RecoveryVerdict } from './open.ts';
import {
  encodeEntryRecord,
  RaftDamageError,
  type LogPlace,
  type RaftDamage,
  type RaftEntryRecord,
  type RaftHardState,
} from './records.ts';
import type { RaftSnapshots, SnapshotChunk, SnapshotDescription, WantedChunk, SnapshotWriter } from './snapshots.ts';

/** One atomic change: truncate the log, then append entries, then set the hard state. */
export interface RaftChange {
  readonly hardState: RaftHardState | undefined;
  readonly truncateFrom: LogIndex | undefined;
  /** New entries, which follow the remaining log without a gap. */
  readonly entries: readonly RaftEntryRecord[];
}

export interface RaftStoreContent {
  readonly hardState: RaftHardState;
  readonly logStart: LogPlace;
  readonly logLast: LogPlace;
  readonly termRuns: readonly TermRun[];
  readonly recentEntries: readonly RaftEntryRecord[];
  /**
   * The value is `agree` if the key-value store and the redo log contained the same last batch. Otherwise, one of the
   * two lacked the last batch, and the Raft store has restored this batch.
   */
  readonly recovery: RecoveryVerdict['type'];
}

interface ReadInProgress {
  /**
   * The read returns only entries below this index. If the log is truncated during the read, the truncation lowers this
   * value.
   */
  below: LogIndex;
}

export class RaftStore {
  readonly #store: KeyValueStore;
  readonly #writer: RaftBatchWriter;
  readonly #snapshots: RaftSnapshots;
  readonly #reads = new Set<ReadInProgress>();
  readonly #recovery: RecoveryVerdict['type'];
  #log: RaftLogIndex;
  #recentEntries: readonly RaftEntryRecord[];
  /** Only the entries below this index can be read. The other entries are not durable yet, or are being replaced. */
  #stableBelow: LogIndex;

  private constructor(files: OpenedFiles) {
    this.#store = files.store;
    this.#writer = new RaftBatchWriter(files);
    this.#snapshots = files.snapshots;
    this.#log = files.scan.log;
    this.#recentEntries = files.scan.recent;
    this.#recovery = files.recovery;
    this.#stableBelow = nextIndex(this.#log.last.index);
  }

  static async open(options: RaftStoreOptions): Promise<Result<RaftStore, RaftDamage>> {
    const files = await openRaftFiles(options);
    return files.ok ? ok(new RaftStore(files.value)) : files;
  }

  /**
   * Returns the contents of the store, with the newest log entries. The store does not keep these entries in memory, so
   * only the first call returns them.
   */
  takeContent(): RaftStoreContent {
    const { hardState, logStart, logLast } = this.#writer.state;
    const recentEntries = this.#recentEntries;
    this.#recentEntries = [];
    const termRuns = this.#log.termRuns;
    return { hardState, logStart, logLast, termRuns, recentEntries, recovery: this.#recovery };
  }

  /** Returns the term and chain value of a log entry, or of the entry directly before the first log entry. */
  placeAt(index: LogIndex): LogPlace | undefined {
    return this.#log.covers(index) ? this.#log.placeAt(index) : undefined;
  }

  /** Makes a change durable. After a crash, the store contains either the whole change or no part of it. */
  persist(change: RaftChange): Promise<void> {
    return this.#writer.runInOrder(() => this.#append(change));
  }

  /**
   * Returns entries, starting at the index `from`. The result is limited to about `bytesMax` bytes, but contains at
   * least one entry. Returns an empty list if the log does not contain the entry at `from`.
   */
  async entries(wanted: { from: LogIndex; to: LogIndex; bytesMax: number }): Promise<readonly RaftEntryRecord[]> {
    assert(wanted.from <= wanted.to, 'a read must request at least one entry', { from: wanted.from, to: wanted.to });
    const read = { below: logIndex(Math.min(wanted.to + 1, this.#stableBelow)) };
    this.#reads.add(read);
    try {
      return await this.#writer.orFail(() => this.#read(wanted, read));
    } finally {
      this.#reads.delete(read);
    }
  }

  /** Deletes the entries up to `upTo`. The newest snapshot must cover these entries. */
  async compact(upTo: LogIndex): Promise<void> {
    const from = await this.#writer.runInOrder(async () => {
      const before = nextIndex(this.#log.start.index);
      const { state } = this.#writer;
      assert(
        state.snapshot !== undefined && upTo <= state.snapshot.place.index,
        'a snapshot must cover all deleted entries',
        { upTo },
      );
      if (upTo < before) return before;
      await this.#writer.commit({ ...state, logStart: this.#log.placeAt(upTo) }, []);
      this.#log.startAt(upTo);
      return before;
    });
    await this.#writer.dropEntries({ from, to: upTo });
  }

  get snapshot(): SnapshotDescription | undefined {
    return this.#snapshots.newest;
  }

  /**
   * Starts to write a snapshot. The snapshot becomes valid when `finishSnapshot` resolves. The store writes only one
   * snapshot at a time.
   */
  beginSnapshot(index: LogIndex, context: Uint8Array): Promise<SnapshotWriter> {
    return this.#writer.orFail(() => this.#snapshots.beginLocal(this.#log.placeAt(index), context));
  }

  /**
   * Installs the locally written snapshot as the newest one. Another voter may already have sent a snapshot that is at
   * least as new. In that case, the method deletes the local snapshot and returns false.
   */
  async finishSnapshot(writer: SnapshotWriter): Promise<boolean> {
    const written = await this.#writer.orFail(() => this.#snapshots.finishLocal(writer));
    return this.#writer.runInOrder(async () => {
      const { state } = this.#writer;
      const isNewer = state.snapshot === undefined || written.place.index > state.snapshot.place.index;
      if (!isNewer) await this.#snapshots.remove(written);
      else {
        await this.#writer.commit({ ...state, snapshot: written.pointer }, []);
        await this.#snapshots.pointAt(written);
      }
      return isNewer;
    });
  }

  /**
   * Stores a chunk of a snapshot from another voter. A chunk at offset 0 starts a new snapshot. If the offset is not
   * the expected one, the store ignores the chunk. Returns the offset that the next chunk must have.
   */
  receiveSnapshotChunk(chunk: SnapshotChunk): Promise<{ readonly nextOffset: number }> {
    return this.#writer.orFail(() => this.#snapshots.receive(chunk));
  }

  /** Installs the received snapshot as the newest one and deletes the whole log, in one batch. */
  async installSnapshot(index: LogIndex, hardState: RaftHardState | undefined): Promise<void> {
    const replaced = await this.#writer.runInOrder(async () => {
      const { start, last } = this.#log;
      const received = this.#snapshots.takeReceived(index);
      const { place, pointer } = received;
      this.#expectReplacementFrom(nextIndex(this.#log.start.index));
      const facts = { logStart: place, logLast: place, snapshot: pointer, hardState: this.#nextHardState(hardState) };
      await this.#writer.commit(facts, []);
      this.#log = new RaftLogIndex(place);
      this.#stableBelow = nextIndex(place.index);
      await this.#snapshots.pointAt(received);
      return { from: nextIndex(start.index), to: Math.min(last.index, index) };
    });
    await this.#writer.dropEntries(replaced);
  }

  /**
   * Reads a part of a snapshot. Returns undefined if the snapshot no longer exists or ends before the requested offset.
   */
  readSnapshotChunk(wanted: WantedChunk): Promise<SnapshotChunk | undefined> {
    return this.#writer.orFail(() => this.#snapshots.read(wanted));
  }

  /** Closes the store. The store rejects all later calls. */
  async close(): Promise<void> {
    await this.#writer.close();
    await this.#snapshots.close();
  }

  async #append({ hardState, truncateFrom, entries }: RaftChange): Promise<void> {
    const { state } = this.#writer;
    const kept = truncateFrom === undefined ? this.#log.last.index : previousIndex(truncateFrom);
    if (truncateFrom !== undefined) {
      assert(truncateFrom <= this.#log.last.index, 'a truncation must begin within the log', { truncateFrom });
      assert(
        kept >= (state.snapshot?.place.index ?? 0),
        'a truncation must not remove entries that a snapshot covers',
        { truncateFrom },
      );
      this.#expectReplacementFrom(truncateFrom);
    }
    const base = this.#log.placeAt(kept);
    const chained = RaftLogIndex.chained(base, entries);
    const newest = chained.at(-1) ?? base;
    const nextHardState = this.#nextHardState(hardState);
    const records = chained.map((entry) => ({ index: entry.index, record: encodeEntryRecord(entry) }));
    const logLast = { index: newest.index, term: newest.term, chain: newest.chain };
    await this.#writer.commit({ ...state, hardState: nextHardState, logLast }, records);
    if (truncateFrom !== undefined) this.#log.truncateFrom(truncateFrom);
    for (const entry of chained) this.#log.append(entry);
    this.#stableBelow = nextIndex(newest.index);
  }

  #nextHardState(next: RaftHardState | undefined): RaftHardState {
    const current = this.#writer.state.hardState;
    if (next === undefined) return current;
    assert(next.term >= current.term, 'the term of a voter must never decrease', {
      next: next.term,
      current: current.term,
    });
    assert(
      next.term > current.term || current.votedFor === undefined || next.votedFor === current.votedFor,
      'a voter must not vote twice in a term',
      { term: next.term, next: next.votedFor, current: current.votedFor },
    );
    return next;
  }

  /**
   * Hides the entries at or above the index `from` from all reads, including reads that are already running. Call this
   * method before a write replaces these entries.
   */
  #expectReplacementFrom(from: LogIndex): void {
    this.#stableBelow = from;
    for (const read of this.#reads) read.below = logIndex(Math.min(read.below, from));
  }

  async #read(
    { from, bytesMax }: { from: LogIndex; bytesMax: number },
    read: ReadInProgress,
  ): Promise<readonly RaftEntryRecord[]> {
    const isHeld = (): boolean => from > this.#log.start.index && from < read.below;
    if (!isHeld()) return [];
    const rows = await readRows(this.#store, { from, below: read.below, bytesMax });
    // The log may have been truncated or compacted during the read.
    if (!isHeld()) return [];
    const checked = checkRead(this.#log, from, rows.slice(0, read.below - from));
    if (!checked.ok) throw new RaftDamageError(checked.problem);
    return checked.value;
  }
}
