/**
 * The partition log of one replica. Each operation that changes the segment list runs in a barrier, which blocks writes
 * and flushes. The log reports a change only after the change is durable. After a failure, the log accepts no appends
 * but can still be read (S5, S6).
 */
import { assert, FaultError } from '../../base/assert.ts';
import type { EpochEnd, EpochStart } from '../../base/epoch-history.ts';
import { offset, type LeaderEpoch, type Offset, type RequiredDurability } from '../../base/positions.ts';
import { ReadBuffer } from '../../base/read-buffer.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { Clock } from '../../ports/clock.ts';
import { BatchHeader } from '../../record/header.ts';
import { LogCompaction } from '../compaction/compaction.ts';
import { newestTimestampMs, type StoredBatch } from '../segment/batch.ts';
import { saveIndex } from '../segment/index-files.ts';
import { ActiveSegment, type DamagedRange, type SegmentSummary } from '../segment/segment.ts';
import { SparseIndex } from '../segment/sparse-index.ts';
import { LogRemoval, type LogDisk } from './disk.ts';
import { LogFolder } from './folder.ts';
import { LogInspector } from './inspection.ts';
import { openLogFiles, type OpenedFiles } from './loader.ts';
import { LogPositions, type LogPosition } from './positions.ts';
import {
  deleteProducerSnapshots,
  findProducerSnapshot,
  saveProducerSnapshot,
  type ProducerSnapshot,
} from './producer-snapshots.ts';
import { LogReader, type ReadBatches, type ReadRequest } from './reader.ts';
import { SegmentRepairer, type FetchBatches, type RepairOutcome } from './repair.ts';
import { recoveryPointAt, type LogSegments } from './segments.ts';
import {
  assertSettings,
  logSettingsDefault,
  type LogSettings,
  type OpenProblem,
  type OpenReport,
  type ReadProblem,
} from './settings.ts';
import { findTruncationPoint, finishTruncation } from './truncation.ts';
import { LogWriter } from './writer.ts';

export interface PartitionLogOptions {
  readonly on: LogDisk;
  readonly path: string;
  readonly clock: Pick<Clock, 'monotonicMs' | 'callAfterMs' | 'callSoon'>;
  readonly startAt?: Offset;
  readonly settings?: LogSettings;
  readonly onProgress?: (position: LogPosition) => void;
  /**
   * The log calls this function when it fails. The log also calls this function when a file cannot be deleted, although
   * this error does not stop the log.
   */
  readonly onFault?: (fault: FaultError) => void;
  readonly onDamage?: (range: DamagedRange) => void;
}

const noop = (): void => {};

export class PartitionLog {
  readonly report: OpenReport;
  readonly compaction: LogCompaction;
  readonly #options: PartitionLogOptions;
  readonly #folder: LogFolder;
  readonly #segments: LogSegments;
  readonly #progress: LogPositions;
  readonly #writer: LogWriter;
  readonly #reader: LogReader;
  readonly #removal: LogRemoval;
  readonly #repairer: SegmentRepairer;
  #pendingRoll: Promise<void> | undefined;
  #isEnding = false;
  #wasClosedCleanly = false;
  #truncations = 0;

  private constructor(options: PartitionLogOptions, folder: LogFolder, files: OpenedFiles) {
    const { on, clock, settings = logSettingsDefault } = options;
    const { onProgress = noop, onFault = noop, onDamage = noop } = options;
    const { segments } = files;
    const { flushes, indexes, removals } = on;
    const progress = new LogPositions(files.generation, segments.active.end.offset);
    const writer = new LogWriter({ ...files, folder, progress, settings, clock, flushes, onProgress, onFault });
    const shared = { folder, segments, writer, indexes, generation: () => progress.generation };
    const inspector = new LogInspector({ ...shared, onDamage });
    const reader = new LogReader({ ...shared, inspect: (segment) => inspector.inspect(segment) });
    this.report = files.report;
    this.#options = options;
    this.#folder = folder;
    this.#segments = segments;
    this.#progress = progress;
    this.#writer = writer;
    this.#reader = reader;
    this.#removal = new LogRemoval({ folder, removals, clock, onFault });
    this.#scheduleRemoval();
    const replacing = { ...shared, reader, onMarkedDeleted: () => this.#scheduleRemoval() };
    this.#repairer = new SegmentRepairer(replacing);
    this.compaction = new LogCompaction(replacing);
  }

  /** Opens the log, or creates it if it does not exist. The promise resolves when the whole log is durable. */
  static async open(options: PartitionLogOptions): Promise<Result<PartitionLog, OpenProblem>> {
    const { on, path, settings = logSettingsDefault, startAt = offset(0) } = options;
    assertSettings(settings);
    const folder = new LogFolder(on.disk, path, on.handles);
    const files = await openLogFiles({ folder, settings, startAt });
    return files.ok ? ok(new PartitionLog(options, folder, files.value)) : files;
  }

  get position(): LogPosition {
    return this.#progress.position;
  }

  /** The log end offset: the next record gets this offset or a higher offset. */
  get logEndOffset(): Offset {
    return this.#progress.assigned;
  }

  get localLogStartOffset(): Offset {
    return this.#segments.localLogStartOffset;
  }

  get logStartOffset(): Offset {
    return this.#segments.logStartOffset;
  }

  get latestEpoch(): LeaderEpoch | undefined {
    return this.#segments.epochs.latest;
  }

  get damaged(): readonly DamagedRange[] {
    return this.#segments.damaged;
  }

  /** All segments of the log; the last one is the active segment. */
  get segments(): readonly SegmentSummary[] {
    return this.#segments.all;
  }

  /** Counts how often a compaction or a repair has replaced segments since the log was opened. */
  get segmentSwapCount(): number {
    return this.#reader.swapCount;
  }

  get failure(): FaultError | undefined {
    return this.#writer.failure;
  }

  get epochs(): readonly EpochStart[] {
    return this.#segments.epochs.starts;
  }

  /** True if the log was closed without a failure. This means that all its records are durable. */
  get wasClosedCleanly(): boolean {
    return this.#wasClosedCleanly;
  }

  endOfEpoch(epoch: LeaderEpoch): EpochEnd | undefined {
    return this.#segments.epochs.endOf(epoch, this.logEndOffset);
  }

  changeSettings(settings: LogSettings): void {
    assertSettings(settings);
    this.#writer.changeSettings(settings);
  }

  /**
   * Appends batches to the log. The log end offset changes during this call. The promise resolves when the batches are
   * written. The callback `onProgress` reports when they are durable.
   */
  append(batches: readonly StoredBatch[], awaited: RequiredDurability = 'written'): Promise<void> {
    assert(!this.#isEnding, 'a closed log must not accept appends');
    assert(this.#truncations === 0, 'no batch may be appended during a truncation');
    return this.#writer.append(batches, awaited);
  }

  /** Flushes all appended batches, even if the flush policy does not require it. */
  flush(): Promise<void> {
    return this.#writer.flush();
  }

  read(request: ReadRequest): Promise<Result<ReadBatches, ReadProblem>> {
    return this.#reader.read(request);
  }

  /**
   * Replaces the damaged range by batches from another replica. The repaired records are durable when the promise
   * resolves.
   */
  repair(range: DamagedRange, fetch: FetchBatches): Promise<RepairOutcome> {
    return this.#repairer.repair({ range, fetch, isEndUnknown: this.isEndUnknown(range) });
  }

  /**
   * Returns true if the damaged range is at the end of the log and already existed when the log was opened. In that
   * case, the log does not know which leader epochs the damaged range contains.
   */
  isEndUnknown(range: DamagedRange): boolean {
    return range.to === this.logEndOffset && this.report.damaged.some(({ to }) => to === range.to);
  }

  /**
   * Latest timestamp in all segments; -1 if the log is empty. The record with this timestamp may be before the log
   * start offset, where consumers cannot read it.
   */
  get maxTimestampMs(): number {
    return this.#segments.all.reduce((latest, { maxTimestampMs }) => Math.max(latest, maxTimestampMs), -1);
  }

  /**
   * Finds the first batch with a record whose timestamp is at least `timestampMs`. The search begins at the offset
   * `start` and ends before the offset `below`.
   */
  findByTime(
    timestampMs: number,
    below = this.logEndOffset,
    start = this.localLogStartOffset,
  ): Promise<Result<TimedBatch | undefined, ReadProblem>> {
    return findByTime({ segments: this.#segments, reader: this.#reader, start, below }, timestampMs);
  }

  /** Removes all batches that end after `to`. The caller must not append during a truncation. */
  async truncate(to: Offset): Promise<Offset> {
    assert(to >= this.localLogStartOffset, 'S13: a log must not be truncated below its start', {
      to,
      start: this.localLogStartOffset,
    });
    this.#truncations += 1;
    try {
      return await this.#writer.barrier(async () => {
        if (to < this.logEndOffset) await this.#truncate(to);
        return this.logEndOffset;
      });
    } finally {
      this.#truncations -= 1;
    }
  }

  /**
   * Replaces the log by an empty log that begins at `start`. The old log must not contain this offset. After a crash,
   * the folder contains either the old log or the new log.
   */
  async resetTo(start: Offset, ownedProducers: Uint8Array): Promise<void> {
    const { logEndOffset, localLogStartOffset } = this;
    assert(
      start >= logEndOffset || start < localLogStartOffset,
      'S13: when a log is reset, its new start offset must be outside its old offset range',
      {
        start,
        logEnd: logEndOffset,
      },
    );
    this.#truncations += 1;
    try {
      await this.#writer.barrier(() => this.#reset(start, ownedProducers));
    } finally {
      this.#truncations -= 1;
    }
  }

  /**
   * Saves a snapshot of the producer state at the log end offset. The promise resolves when the snapshot and the log up
   * to this offset are durable.
   */
  saveProducerSnapshot(encode: () => Uint8Array | undefined): Promise<void> {
    // The log encodes the producer state before it waits for the barrier. The snapshot must describe the state at the
    // offset `at`, and an append during the wait would change this state.
    const { assigned: at, generation } = this.#progress;
    const ownedBytes = encode();
    return this.#writer.barrier(async () => {
      await this.#writer.flushWithinBarrier();
      if (ownedBytes === undefined || generation !== this.#progress.generation) return;
      assert(at <= this.#progress.durable, 'S7: a producer snapshot must not cover batches that are not durable', {
        at,
      });
      await saveProducerSnapshot(this.#folder, { offset: at, ownedBytes }, this.localLogStartOffset);
    });
  }

  /**
   * Returns the newest readable producer snapshot. It covers only the batches before its offset. To get the current
   * producer state, the caller must also read all later batches.
   */
  findProducerSnapshot(): Promise<ProducerSnapshot | undefined> {
    return findProducerSnapshot(this.#folder, this.logEndOffset);
  }

  /**
   * Flushes the appended batches, and starts a new segment. If a roll is already pending, the call only waits for that
   * roll and flushes. In that case, the new segment can contain batches that were appended between the two calls.
   * Sharing the roll keeps periodic calls from accumulating barriers on a slow disk.
   */
  roll(): Promise<void> {
    if (this.#pendingRoll !== undefined) return this.#pendingRoll.then(() => this.#writer.flush());
    this.#pendingRoll = this.#writer
      .barrier(() => this.#writer.rollWithinBarrier())
      .finally(() => (this.#pendingRoll = undefined));
    return this.#pendingRoll;
  }

  /** Raises the log start offset, and makes the log durable up to this offset. */
  async advanceLogStart(start: Offset): Promise<void> {
    await this.#writer.barrier(async () => {
      if (start <= this.logStartOffset) return;
      // The log must be durable up to its new start offset. Otherwise, after a crash, the log could end before its
      // start offset. New records would then get offsets below the start offset, where consumers cannot read them.
      if (start > this.#progress.durable) await this.#writer.flushWithinBarrier();
      this.#segments.advanceLogStart(start);
      await this.#saveCheckpoint();
    });
  }

  /**
   * Deletes the segments that end before `start`. `encodeProducers` returns the producer state at the new start of the
   * log, and the log saves this state as a snapshot.
   */
  async advanceLocalLogStart(start: Offset, encodeProducers?: (start: Offset) => Uint8Array): Promise<void> {
    await this.#writer.barrier(() => this.#advanceLocalLogStart(start, encodeProducers));
  }

  /**
   * Closes the log after all its records are durable. After such a clean close, the next start does not have to scan
   * the log.
   */
  async close(): Promise<void> {
    this.#isEnding = true;
    await this.compaction.end();
    try {
      if (this.failure === undefined) {
        await this.#writer.barrier(() => this.#saveCleanEnd());
        this.#wasClosedCleanly = true;
      }
    } finally {
      this.#removal.end();
      await this.#writer.end(new FaultError('the log was closed', { path: this.#folder.path }));
      for (const { base } of this.segments) {
        this.#reader.onSegmentRemoved(base);
        await this.#folder.handles.close(this.#folder.pathOf(base, 'log'));
        await this.#folder.handles.close(this.#folder.pathOf(base, 'stamps'));
      }
    }
  }

  async #saveCleanEnd(): Promise<void> {
    const { active } = this.#segments;
    await this.#writer.flushWithinBarrier();
    await saveIndex(this.#folder, active, active.end);
    this.#segments.moveRecoveryPoint(recoveryPointAt(active));
    await this.#saveCheckpoint();
  }

  /**
   * Truncates the log. The method first flushes the log, and then saves a checkpoint with the new end offset. If the
   * process stops after this checkpoint, the next start completes the truncation. That start does not need to scan the
   * remaining records.
   */
  async #truncate(to: Offset): Promise<void> {
    const folder = this.#folder;
    const segments = this.#segments;
    await this.#writer.flushWithinBarrier();
    const cut = await findTruncationPoint({ folder, segments, settings: this.#writer.settings }, to);
    this.#reader.beforeTruncation(offset(Math.min(to, cut.end.offset)));
    const removed = this.segments.filter(({ base }) => base >= cut.base);
    segments.truncate(cut);
    await saveIndex(folder, cut, cut.end);
    // If the first segment begins after `to`, the truncation removes all records. In that case, the producer snapshots
    // above `to` describe records that no longer exist.
    if (to < cut.end.offset) await deleteProducerSnapshots(folder, { above: to });
    await this.#saveTruncation(this.#progress.generation + 1);
    for (const { base } of removed) this.#reader.onSegmentRemoved(base);
    this.#progress.onTruncated(cut.end.offset);
    this.#continueTruncated(await folder.use(cut.base, 'stamps', (file) => file.sizeBytes()));
  }

  /**
   * Replaces the log by an empty log that begins at `start`. The producer snapshot must be durable before the log is
   * reset. Otherwise, after a crash, this replica could become the leader and be unable to detect duplicate batches.
   */
  async #reset(start: Offset, ownedProducers: Uint8Array): Promise<void> {
    const folder = this.#folder;
    await this.#writer.flushWithinBarrier();
    const logStart = offset(Math.min(start, this.localLogStartOffset));
    await saveProducerSnapshot(folder, { offset: start, ownedBytes: ownedProducers }, logStart);
    this.#reader.beforeTruncation(this.localLogStartOffset);
    const removed = this.segments;
    this.#segments.reset(new ActiveSegment(start, new SparseIndex(this.#writer.settings.indexEveryBytes)));
    this.#progress.onReset(start);
    await this.#saveTruncation(this.#progress.generation);
    for (const { base } of removed) {
      this.#reader.onSegmentRemoved(base);
      if (base !== start) await folder.markDeleted(base);
    }
    this.#continueTruncated(0);
  }

  async #saveTruncation(generation: number): Promise<void> {
    const begun = this.#segments.checkpoint(generation, true);
    await this.#folder.saveCheckpoint(begun);
    await finishTruncation(this.#folder, begun);
  }

  #continueTruncated(bytesOfHeaderChecksums: number): void {
    this.#writer.restart(bytesOfHeaderChecksums);
    this.#scheduleRemoval();
    this.#options.onProgress?.(this.position);
  }

  /** Deletes the segments that end before `to`. The segment that contains `to` stays in the log. */
  async #advanceLocalLogStart(to: Offset, encodeProducers?: (start: Offset) => Uint8Array): Promise<void> {
    const start = this.#segments.segmentAt(to)?.base;
    if (start === undefined || start <= this.localLogStartOffset) return;
    assert(start <= this.#progress.durable, 'S7: the local log start offset must not exceed the durable offset', {
      start,
      ...this.position,
    });
    if (encodeProducers !== undefined)
      await saveProducerSnapshot(this.#folder, { offset: start, ownedBytes: encodeProducers(start) }, start);
    const dropped = this.#segments.advanceLocalLogStart(start);
    await this.#saveCheckpoint();
    for (const { base } of dropped) {
      this.#reader.onSegmentRemoved(base);
      await this.#folder.markDeleted(base);
    }
    this.#scheduleRemoval();
  }

  async #saveCheckpoint(): Promise<void> {
    const { generation } = this.#progress;
    await this.#folder.saveCheckpoint(this.#segments.checkpoint(generation));
  }

  #scheduleRemoval(): void {
    this.#removal.schedule(this.#writer.settings.removalDelayMs);
  }
}

export interface TimedBatch {
  readonly baseOffset: Offset;
  readonly maxTimestampMs: number;
}

interface TimeSearch {
  readonly segments: LogSegments;
  readonly reader: LogReader;
  readonly start: Offset;
  readonly below: Offset;
}

const readAtOnceBytes = 256 * 1024;

/**
 * Finds the first batch with a record whose timestamp is at least `timestampMs`. The search reads only the headers of
 * batches, so the caller must search for the record within the batch. The function also verifies the checksum of the
 * batch that it returns.
 */
export async function findByTime(
  { segments, reader, start, below }: TimeSearch,
  timestampMs: number,
): Promise<Result<TimedBatch | undefined, ReadProblem>> {
  const into = new ReadBuffer();
  for (const segment of segments.all) {
    if (segment.maxTimestampMs < timestampMs) continue;
    const hint = await reader.floorByTime(segment, timestampMs);
    let from = offset(Math.max(hint ?? segment.base, segments.localLogStartOffset, start));
    while (from < Math.min(segment.next, below)) {
      const read = await reader.read({ from, bytesMax: readAtOnceBytes, below, check: 'whole', into });
      if (!read.ok) {
        // The timestamps of a damaged batch are unknown, so the search continues with the next intact batch.
        if (read.problem.type !== 'damaged') return refused(read.problem);
        from = read.problem.range.to;
        continue;
      }
      const found = firstBatchSince(read.value.ownedBytes, timestampMs);
      if (found !== undefined) return ok(found);
      if (read.value.ownedBytes.length === 0) break;
      from = read.value.nextOffset;
    }
  }
  return ok(undefined);
}

function firstBatchSince(borrowedBytes: Uint8Array, timestampMs: number): TimedBatch | undefined {
  for (let at = 0; at < borrowedBytes.length;) {
    const header = new BatchHeader(borrowedBytes, at);
    const maxTimestampMs = newestTimestampMs(header);
    if (maxTimestampMs >= timestampMs) return { baseOffset: offset(header.baseOffset), maxTimestampMs };
    at += header.sizeBytes;
  }
  return undefined;
}
