/**
 * Writes batches to the active segment and flushes them.
 *
 * While a write is running, new batches wait for the next write. While a flush is running, newly written batches wait
 * for the next flush (group commit).
 *
 * A **barrier** (roll, truncation, close) waits until the current write and flush have finished. New writes and flushes
 * then wait until the barrier ends. After any failure, the log accepts no operations (S5, S6), because a failed write
 * may have stored only some of its bytes. A failed sync may have lost bytes, although the page cache still returns
 * them.
 */
import { mergeAdjacentParts } from '../../base/adjacent-parts.ts';
import { assert, FaultError, InvariantError } from '../../base/assert.ts';
import { oncePerTurn } from '../../base/once-per-turn.ts';
import type { Offset, RequiredDurability } from '../../base/positions.ts';
import { RingQueue } from '../../base/queue.ts';
import type { Semaphore } from '../../base/semaphore.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { StoredBatch } from '../segment/batch.ts';
import { LostSyncError } from '../segment/file-handles.ts';
import {
  encodeHeaderChecksumEntry,
  headerChecksumBytes,
  prefixChecksum,
  type HeaderChecksum,
  type SegmentPoint,
} from '../segment/header-checksums.ts';
import { saveIndex } from '../segment/index-files.ts';
import type { PlacedBatch } from '../segment/segment.ts';
import type { LogFolder } from './folder.ts';
import { OffsetWaiters, type LogPosition, type LogPositions } from './positions.ts';
import { recoveryPointAt, rollSegment, type LogSegments } from './segments.ts';
import { isOutOfSpace, rollIsDue, type LogSettings } from './settings.ts';

type LogOperation = 'write' | 'flush';

/** Maximum number of barriers that wait at the same time. Only a bug can cause more. */
const barriersWaitingMax = 1024;

class LogLocks {
  readonly #onFree: () => void;
  readonly #busy = { write: false, flush: false };
  #barriers: (() => void)[] = [];
  #barrierRuns = false;

  constructor(onFree: () => void) {
    this.#onFree = onFree;
  }

  /**
   * Returns true if the caller may start the operation (a write or a flush). Returns false if another operation of the
   * same kind is running, or if a barrier is waiting or running.
   */
  tryAcquire(operation: LogOperation): boolean {
    if (this.#busy[operation] || this.#barrierRuns || this.#barriers.length > 0) return false;
    this.#busy[operation] = true;
    return true;
  }

  release(operation: LogOperation): void {
    assert(this.#busy[operation] && !this.#barrierRuns, 'no write or flush may end during a barrier', { operation });
    this.#busy[operation] = false;
    this.#next();
  }

  async runExclusive<Value>(act: () => Promise<Value>): Promise<Value> {
    assert(this.#barriers.length < barriersWaitingMax, 'the number of waiting barriers must not exceed its limit', {
      barriersWaitingMax,
    });
    const turn = new Promise<void>((resolve) => this.#barriers.push(resolve));
    this.#startBarrier();
    await turn;
    try {
      return await act();
    } finally {
      assert(this.#barrierRuns && !this.#busy.write && !this.#busy.flush, 'no write or flush may run during a barrier');
      this.#barrierRuns = false;
      this.#next();
    }
  }

  #next(): void {
    if (this.#startBarrier()) return;
    this.#onFree();
  }

  #startBarrier(): boolean {
    if (this.#barrierRuns || this.#busy.write || this.#busy.flush) return false;
    const start = this.#barriers.shift();
    if (start === undefined) return false;
    this.#barrierRuns = true;
    start();
    return true;
  }
}

interface PendingAppend {
  readonly batches: readonly StoredBatch[];
  readonly awaited: RequiredDurability;
  /** Number of batches of this append that are already part of a write. A large append can need several writes. */
  takenCount: number;
  readonly resolve: () => void;
  readonly reject: (fault: FaultError) => void;
}

interface BatchToWrite extends PlacedBatch, HeaderChecksum {
  /**
   * True if there is an offset gap before the batch, or if the batch starts a new epoch. A restart accepts such a batch
   * only if it has a header checksum.
   */
  readonly isEssential: boolean;
}

interface WriteBatch {
  readonly batches: readonly BatchToWrite[];
  readonly parts: readonly Uint8Array[];
  readonly sizeBytes: number;
  /** True if the log must write the header checksums together with the batches. */
  readonly hasEssential: boolean;
  readonly isAwaitedDurable: boolean;
  /** The calls to `append()` whose last batch is in this write. */
  readonly appends: readonly PendingAppend[];
}

function takeWriteBatch(
  waiting: RingQueue<PendingAppend>,
  { active, sealed, epochs }: LogSegments,
  settings: LogSettings,
): WriteBatch {
  const { end } = active;
  let { position, offset } = end;
  let { firstTimestampMs } = active;
  let epoch = epochs.epochBefore(offset);
  const batches: BatchToWrite[] = [];
  const buffers: Uint8Array[] = [];
  const appends: PendingAppend[] = [];
  let isAwaitedDurable = true;
  for (let append = waiting.peek(); append !== undefined; append = waiting.peek()) {
    const batch = append.batches[append.takenCount];
    if (batch === undefined) {
      appends.push(append);
      waiting.shift();
      continue;
    }
    const { ownedBytes, baseOffset, nextOffset, leaderEpoch, maxTimestampMs } = batch;
    const sizeBytes = ownedBytes.length;
    if (batches.length > 0) {
      const isFull = position - end.position + sizeBytes > settings.writeBytesMax;
      const segment = { sizeBytes: position, firstTimestampMs, segmentCount: sealed.length + 1 };
      if (isFull || rollIsDue(settings, segment, { sizeBytes, maxTimestampMs })) break;
    }
    if (firstTimestampMs < 0) firstTimestampMs = maxTimestampMs;
    const isEssential = baseOffset !== offset || leaderEpoch !== epoch;
    batches.push({
      position,
      sizeBytes,
      baseOffset,
      nextOffset,
      maxTimestampMs,
      isEssential,
      prefixChecksum: prefixChecksum(ownedBytes),
    });
    buffers.push(ownedBytes);
    position += sizeBytes;
    offset = nextOffset;
    epoch = leaderEpoch;
    append.takenCount += 1;
    isAwaitedDurable &&= append.awaited === 'durable';
  }
  assert(batches.length > 0, 'a write must have at least one batch');
  const hasEssential = batches.some(({ isEssential }) => isEssential);
  const sizeBytes = position - end.position;
  return {
    batches,
    parts: mergeSmallBuffers(mergeAdjacentParts(buffers)),
    sizeBytes,
    hasEssential,
    isAwaitedDurable,
    appends,
  };
}

/**
 * Before a write, the log merges adjacent buffers that are smaller than this size. Copying them costs less than writing
 * many small buffers.
 */
const mergeBelowBytes = 4096;
const mergedBytesMax = 64 * 1024;

function mergeSmallBuffers(buffers: readonly Uint8Array[]): readonly Uint8Array[] {
  const parts: Uint8Array[] = [];
  let small: Uint8Array[] = [];
  let smallBytes = 0;
  const mergeSmall = (): void => {
    const [first] = small;
    if (first === undefined) return;
    const merged = small.length === 1 ? first : Buffer.concat(small);
    assert(merged.length === smallBytes, 'the merged buffer must contain all bytes', { smallBytes });
    parts.push(merged);
    small = [];
    smallBytes = 0;
  };
  for (const buffer of buffers) {
    const isSmall = buffer.length < mergeBelowBytes;
    if (!isSmall || smallBytes + buffer.length > mergedBytesMax) mergeSmall();
    if (isSmall) {
      small.push(buffer);
      smallBytes += buffer.length;
    } else parts.push(buffer);
  }
  mergeSmall();
  return parts;
}

/**
 * After a flush, the log waits this long before it stores the durable length in the `.stamps` file. Without this delay,
 * every flush would need an extra write and would cost twice as much.
 */
const markDelayMs = 50;
/**
 * The log writes the header checksums when this many entries are waiting. Together, these entries fill a page of 4 KiB.
 */
const waitingEntriesMax = 128;

/**
 * Writes the `.stamps` file of the active segment: header checksums of the batches, and the durable length. An
 * **essential** header checksum belongs to a batch that follows an offset gap or starts a new epoch. The log writes an
 * essential header checksum together with its batch, and one flush syncs both. If the checksum were missing, a restart
 * would reject the batch.
 */
class HeaderChecksumWriter {
  readonly #options: Pick<LogWriterOptions, 'folder' | 'segments' | 'clock'>;
  #endBytes: number;
  #waiting: Uint8Array[] = [];
  #hasEssential = false;
  #durable: SegmentPoint;
  #durableWritten: SegmentPoint;
  #essentialWritten = 0;
  #essentialSynced = 0;
  /** Time at which the log must write the durable length, or Infinity if the file is up to date. */
  #markDueMs = Infinity;

  /**
   * The caller must ensure that the active segment is durable, and that the first `endBytes` of the `.stamps` file
   * contain the segment's header checksums.
   */
  constructor(options: Pick<LogWriterOptions, 'folder' | 'segments' | 'clock'>, endBytes: number) {
    assert(endBytes % headerChecksumBytes === 0, 'the header checksum file must not contain incomplete entries', {
      endBytes,
    });
    this.#options = options;
    this.#endBytes = endBytes;
    this.#durable = options.segments.active.end;
    this.#durableWritten = this.#durable;
  }

  /**
   * Time until the log must write to the `.stamps` file. The value 0 means now. Infinity means that the log has nothing
   * to write.
   */
  get dueInMs(): number {
    if (this.#waiting.length >= waitingEntriesMax) return 0;
    return this.#markDueMs === Infinity ? Infinity : Math.max(0, this.#markDueMs - this.#options.clock.monotonicMs());
  }

  /** Returns true if the log has written essential header checksums that are not synced yet. */
  get needsSync(): boolean {
    return this.#essentialWritten > this.#essentialSynced;
  }

  add(batches: readonly BatchToWrite[]): void {
    for (const batch of batches) {
      this.#waiting.push(encodeHeaderChecksumEntry({ headerChecksum: batch, durable: this.#durable }));
      this.#hasEssential ||= batch.isEssential;
    }
    this.#durableWritten = this.#durable;
  }

  setDurable(point: SegmentPoint): void {
    assert(point.position >= this.#durable.position, 'S7: the durable point must never decrease', () => ({ ...point }));
    this.#durable = point;
    if (this.#markDueMs === Infinity) this.#markDueMs = this.#options.clock.monotonicMs() + markDelayMs;
  }

  /**
   * Writes the waiting header checksums. If the last entry does not contain the current durable point, the method also
   * writes an entry with only the durable point.
   */
  async write(): Promise<void> {
    this.#markDueMs = Infinity;
    if (this.#durableWritten.position !== this.#durable.position) {
      this.#waiting.push(encodeHeaderChecksumEntry({ headerChecksum: undefined, durable: this.#durable }));
      this.#durableWritten = this.#durable;
    }
    if (this.#waiting.length === 0) return;
    const ownedBytes = Buffer.concat(this.#waiting);
    const position = this.#endBytes;
    const hasEssential = this.#hasEssential;
    this.#endBytes += ownedBytes.length;
    this.#waiting = [];
    this.#hasEssential = false;
    const { folder, segments } = this.#options;
    await folder.use(segments.active.base, 'stamps', (file) => file.write(position, [ownedBytes]));
    if (hasEssential) this.#essentialWritten = Math.max(this.#essentialWritten, position + ownedBytes.length);
  }

  async sync(): Promise<void> {
    if (!this.needsSync) return;
    const covered = this.#essentialWritten;
    const { folder, segments } = this.#options;
    await folder.use(segments.active.base, 'stamps', (file) => file.sync());
    assert(covered <= this.#essentialWritten, 'S7: a sync must cover only writes that ended before the sync began', {
      covered,
    });
    this.#essentialSynced = Math.max(this.#essentialSynced, covered);
  }
}

export interface LogWriterOptions {
  readonly folder: LogFolder;
  readonly segments: LogSegments;
  readonly progress: LogPositions;
  readonly headerChecksumBytes: number;
  readonly settings: LogSettings;
  readonly clock: Pick<Clock, 'monotonicMs' | 'callAfterMs' | 'callSoon'>;
  readonly flushes: Semaphore;
  readonly onProgress: (position: LogPosition) => void;
  readonly onFault: (fault: FaultError) => void;
}

/** Maximum number of appends that wait for a write. Only a bug can cause more. */
const appendsWaitingMax = 1 << 20;
/** Above this size, the write and the flush are two separate calls, so that the next write can run during the flush. */
const durableWriteBytesMax = 128 * 1024;

/**
 * Flush limits for the batches that a follower copies while it is far behind its leader. No produce request waits for
 * these batches, so their flush is not urgent. Each flush delays the flushes of all other logs on the disk, so the log
 * collects many of these batches for one flush.
 */
const backgroundFlush = { bytes: 256 * 1024, ms: 1000 };

export class LogWriter {
  readonly #options: LogWriterOptions;
  readonly #locks: LogLocks;
  readonly #waiting = new RingQueue<PendingAppend>(appendsWaitingMax);
  #waitingBytes = 0;
  #headerChecksums: HeaderChecksumWriter;
  #settings: LogSettings;
  readonly #flushWaiters = new OffsetWaiters();
  readonly #writeWaiters = new OffsetWaiters();
  /** End offset of the last append whose caller waits for the write or for the flush. */
  #awaitedEnd: Offset;
  #durablePosition: number;
  #unflushedSinceMs = 0;
  #wakeTimer: Timer | undefined;
  #failure: FaultError | undefined;
  /**
   * After a failure, the log returns only records below this offset, because later records may be lost. The value is
   * undefined until the log fails.
   */
  #confirmedEnd: Offset | undefined;
  #isRollRequested = false;
  /**
   * Starts the next write at the end of the event loop turn. An immediate write would contain only the first of several
   * batches that arrive together, and the other batches would need a second flush.
   */
  readonly #startNextSoon: () => void;

  constructor(options: LogWriterOptions) {
    this.#options = options;
    this.#headerChecksums = new HeaderChecksumWriter(options, options.headerChecksumBytes);
    this.#settings = options.settings;
    this.#durablePosition = options.segments.active.sizeBytes;
    this.#awaitedEnd = options.progress.assigned;
    this.#locks = new LogLocks(() => this.#startNext());
    this.#startNextSoon = oncePerTurn(options.clock, () => this.#startNext());
  }

  get failure(): FaultError | undefined {
    return this.#failure;
  }

  get readableEnd(): Offset {
    return this.#confirmedEnd ?? this.#options.progress.written;
  }

  get settings(): LogSettings {
    return this.#settings;
  }

  changeSettings(settings: LogSettings): void {
    this.#settings = settings;
    this.#startNext();
  }

  /**
   * Appends batches. With `awaited: 'more'`, the caller tells the log that more batches follow soon, so the log may
   * delay the flush.
   */
  append(batches: readonly StoredBatch[], awaited: RequiredDurability): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    assert(batches.length > 0, 'an append must have at least one batch');
    const { progress, segments } = this.#options;
    let sizeBytes = 0;
    for (const batch of batches) {
      progress.assign(batch);
      segments.epochs.append(batch.leaderEpoch, batch.baseOffset);
      sizeBytes += batch.ownedBytes.length;
    }
    if (awaited !== 'more') this.#awaitedEnd = progress.assigned;
    this.#waitingBytes += sizeBytes;
    assert(
      this.#waitingBytes <= this.#settings.pendingBytesMax,
      'the size of the waiting appends must not exceed its limit',
      () => ({
        waitingBytes: this.#waitingBytes,
      }),
    );
    return new Promise((resolve, reject) => {
      const queued = this.#waiting.push({ batches, awaited, takenCount: 0, resolve, reject });
      assert(queued.ok, 'the number of waiting appends must not exceed its limit', { appendsWaitingMax });
      this.#startNextSoon();
    });
  }

  flush(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const { progress } = this.#options;
    if (progress.durable === progress.assigned) return Promise.resolve();
    const flushed = this.#flushWaiters.wait(progress.assigned);
    this.#startNext();
    return flushed;
  }

  /**
   * Waits until no write or flush is running, and then runs `act`. New writes and flushes wait until `act` has ended.
   * If `act` rejects, the log accepts no writes until it is opened again.
   */
  async barrier<Value>(act: () => Promise<Value>): Promise<Value> {
    await this.#written();
    return this.#locks.runExclusive(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        return await act();
      } catch (cause) {
        throw this.#fail(cause);
      }
    });
  }

  /** Flushes the log. The caller must first block all other writes and flushes with a barrier. */
  async flushWithinBarrier(): Promise<void> {
    const { folder, segments, progress, onProgress } = this.#options;
    const { active } = segments;
    await this.#headerChecksums.write();
    await folder.use(active.base, 'log', (file) => file.sync());
    await folder.use(active.base, 'stamps', (file) => file.sync());
    // The writer syncs the header checksums first, and then stores the durable length. In the opposite order, a crash
    // could leave durable batches without header checksums. A restart would treat these batches as damage.
    if (this.#onFlushed(progress.generation, active.end)) onProgress(progress.position);
    await this.#headerChecksums.write();
  }

  /**
   * Prepares the writer for a new active segment. The active segment changes after a roll, a truncation or a reset. The
   * caller must run this function within a barrier.
   */
  restart(bytesOfHeaderChecksums = 0): void {
    this.#headerChecksums = new HeaderChecksumWriter(this.#options, bytesOfHeaderChecksums);
    this.#durablePosition = this.#options.segments.active.sizeBytes;
    this.#wakeTimer?.cancel();
    this.#wakeTimer = undefined;
  }

  /**
   * Starts a new segment, unless the active segment is empty. The caller must first block all other writes and flushes
   * with a barrier.
   */
  async rollWithinBarrier(): Promise<void> {
    const { folder, segments, progress } = this.#options;
    await this.flushWithinBarrier();
    if (segments.active.sizeBytes === 0) return;
    await rollSegment(folder, segments, { settings: this.#settings, generation: progress.generation });
    this.restart();
  }

  async end(fault: FaultError): Promise<void> {
    this.#failure ??= fault;
    this.#wakeTimer?.cancel();
    await this.#locks.runExclusive(async () => {});
  }

  #startNext(): void {
    if (this.#failure !== undefined) return;
    this.#startWrite();
    this.#startFlush();
  }

  #startWrite(): void {
    const next = this.#waiting.peek();
    if (next === undefined) return;
    const { segments } = this.#options;
    const first = next.batches[next.takenCount];
    assert(first !== undefined, 'a waiting append must have a batch to write');
    const size = { sizeBytes: first.ownedBytes.length, maxTimestampMs: first.maxTimestampMs };
    const { sizeBytes, firstTimestampMs } = segments.active;
    const segment = { sizeBytes, firstTimestampMs, segmentCount: segments.sealed.length + 1 };
    if (rollIsDue(this.#settings, segment, size)) return this.#startRoll();
    if (!this.#locks.tryAcquire('write')) return;
    const batch = takeWriteBatch(this.#waiting, segments, this.#settings);
    if (this.#mayWriteDurably(batch) && this.#locks.tryAcquire('flush'))
      void this.#runLocked('flush', () => this.#writeDurably(batch));
    else void this.#runLocked('write', () => this.#write(batch, 'written'));
  }

  /**
   * Returns true if the log should write and flush the batches with a single call. A single call is faster under two
   * conditions: every caller waits for durability, and no other flush is necessary or running.
   */
  #mayWriteDurably({ sizeBytes, hasEssential, isAwaitedDurable }: WriteBatch): boolean {
    const { progress, flushes } = this.#options;
    return (
      isAwaitedDurable &&
      flushes.isFree &&
      sizeBytes <= durableWriteBytesMax &&
      this.#settings.flush.type === 'each-append' &&
      progress.durable === progress.written &&
      !hasEssential &&
      !this.#headerChecksums.needsSync
    );
  }

  async #writeDurably(batch: WriteBatch): Promise<void> {
    await this.#runLocked('write', () => this.#options.flushes.run(() => this.#write(batch, 'durable')));
    if (this.#failure === undefined) await this.#completeFlush();
  }

  async #write(batch: WriteBatch, stage: 'written' | 'durable'): Promise<void> {
    const { progress, segments } = this.#options;
    try {
      await this.#writeBatch(batch, stage);
      if (stage === 'durable') {
        this.#onFlushed(progress.generation, segments.active.end);
        assert(
          progress.durable === progress.written,
          'S7: all written data must be durable after a durable write',
          () => ({
            ...progress.position,
          }),
        );
      }
      for (const append of batch.appends) append.resolve();
    } catch (cause) {
      const fault = this.#fail(cause, 'write');
      for (const append of batch.appends) append.reject(fault);
    }
    this.#options.onProgress(progress.position);
  }

  async #writeBatch(
    { batches, parts, sizeBytes, hasEssential }: WriteBatch,
    stage: 'written' | 'durable',
  ): Promise<void> {
    const { folder, segments, progress, clock } = this.#options;
    const { active } = segments;
    const { position } = active.end;
    if (hasEssential) this.#headerChecksums.add(batches);
    await Promise.all([
      folder.use(active.base, 'log', (file) =>
        stage === 'durable' ? file.writeDurably(position, parts) : file.write(position, parts),
      ),
      hasEssential ? this.#headerChecksums.write() : undefined,
    ]);
    // If a sync failed while this write was running, the bytes of this write may be lost as well.
    if (this.#failure !== undefined) throw this.#failure;
    if (!hasEssential) this.#headerChecksums.add(batches);
    for (const batch of batches) active.add(batch);
    assert(active.sizeBytes === position + sizeBytes, 'the segment must grow by the size of the write', () => ({
      position,
    }));
    this.#waitingBytes -= sizeBytes;
    if (progress.durable === progress.written) this.#unflushedSinceMs = clock.monotonicMs();
    progress.onWritten(active.end.offset);
    this.#writeWaiters.reached(progress.written);
  }

  #startFlush(): void {
    if (!this.#flushIsDue()) {
      const { dueInMs } = this.#headerChecksums;
      if (dueInMs > 0) this.#scheduleFlush(dueInMs);
      else if (this.#locks.tryAcquire('flush')) void this.#runLocked('flush', () => this.#headerChecksums.write());
      return;
    }
    if (!this.#locks.tryAcquire('flush')) return;
    void this.#runLocked('flush', async () => {
      await this.#options.flushes.run(() => this.#flushOnce());
      await this.#completeFlush();
    });
  }

  /** Returns true if the log must flush now; otherwise schedules the next check. */
  #flushIsDue(): boolean {
    const { progress, segments, clock } = this.#options;
    const { flush, recoverBytesMax } = this.#settings;
    const { sizeBytes } = segments.active;
    if (progress.durable === progress.written) return false;
    if (!this.#flushWaiters.isEmpty || sizeBytes - segments.recoveryPoint.position >= recoverBytesMax) return true;
    if (flush.type === 'never') return false;
    if (flush.type === 'each-append' && this.#awaitedEnd > progress.durable) return true;
    const { bytes, ms } = flush.type === 'every' ? flush : backgroundFlush;
    const waitedMs = clock.monotonicMs() - this.#unflushedSinceMs;
    if (sizeBytes - this.#durablePosition >= bytes || waitedMs >= ms) return true;
    this.#scheduleFlush(ms - waitedMs);
    return false;
  }

  /**
   * Sets a timer for the next flush, unless a timer is already running. A new timer for each flush would cost CPU time.
   */
  #scheduleFlush(delayMs: number): void {
    if (delayMs === Infinity) return;
    this.#wakeTimer ??= this.#options.clock.callAfterMs(delayMs, () => {
      this.#wakeTimer = undefined;
      this.#startNext();
    });
  }

  /** Runs one flush. All bytes that were written before the start of the sync become durable. */
  async #flushOnce(): Promise<void> {
    const { folder, segments, progress, clock, onProgress } = this.#options;
    const { active } = segments;
    const { generation } = progress;
    const covered = active.end;
    this.#unflushedSinceMs = clock.monotonicMs();
    await Promise.all([folder.use(active.base, 'log', (file) => file.sync()), this.#headerChecksums.sync()]);
    if (this.#onFlushed(generation, covered)) onProgress(progress.position);
  }

  #onFlushed(generation: number, covered: SegmentPoint): boolean {
    const { progress } = this.#options;
    this.#durablePosition = covered.position;
    this.#headerChecksums.setDurable(covered);
    if (!progress.onFlushed(generation, covered.offset)) return false;
    this.#flushWaiters.reached(progress.durable);
    return true;
  }

  /**
   * Writes the header checksums, and moves the recovery point if necessary. The log calls this method after it has
   * reported the flush to the waiting callers, so acknowledgements do not wait for these writes.
   */
  async #completeFlush(): Promise<void> {
    const { segments } = this.#options;
    const isFar = segments.active.sizeBytes - segments.recoveryPoint.position >= this.#settings.recoverBytesMax;
    if (isFar || this.#headerChecksums.dueInMs === 0) await this.#headerChecksums.write();
    if (isFar) await this.#moveRecoveryPoint();
  }

  async #moveRecoveryPoint(): Promise<void> {
    const { folder, segments, progress } = this.#options;
    const { active } = segments;
    const point = { ...recoveryPointAt(active), position: this.#durablePosition, offset: progress.durable };
    await Promise.all([folder.use(active.base, 'stamps', (file) => file.sync()), saveIndex(folder, active, point)]);
    segments.moveRecoveryPoint(point);
    await folder.saveCheckpoint(segments.checkpoint(progress.generation));
  }

  #startRoll(): void {
    if (this.#isRollRequested) return;
    this.#isRollRequested = true;
    void this.#locks.runExclusive(async () => {
      try {
        if (this.#failure === undefined) await this.rollWithinBarrier();
      } catch (cause) {
        // The log must be marked as failed before the exclusive lock is released, so that no further write starts.
        this.#fail(cause);
      }
      this.#isRollRequested = false;
    });
  }

  async #runLocked(operation: LogOperation, act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (cause) {
      this.#fail(cause, operation);
    } finally {
      this.#locks.release(operation);
    }
  }

  #written(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const { written, assigned } = this.#options.progress;
    if (written === assigned) return Promise.resolve();
    return this.#writeWaiters.wait(assigned);
  }

  /**
   * Stops the log after an error, and returns the failure with which all later writes are rejected. An `InvariantError`
   * is a bug, so the method throws it again.
   */
  #fail(cause: unknown, operation?: LogOperation): FaultError {
    if (cause instanceof InvariantError) throw cause;
    if (this.#failure !== undefined) return this.#failure;
    const { progress, folder, onFault } = this.#options;
    const fault = new FaultError(
      'the log failed and accepts no writes until it is opened again',
      { folder: folder.path },
      cause,
    );
    this.#failure = fault;
    const isWrite = operation === 'write' && !(cause instanceof LostSyncError);
    this.#confirmedEnd = isWrite || isOutOfSpace(cause) ? progress.written : progress.durable;
    this.#wakeTimer?.cancel();
    for (let append = this.#waiting.shift(); append !== undefined; append = this.#waiting.shift()) append.reject(fault);
    this.#writeWaiters.fail(fault);
    this.#flushWaiters.fail(fault);
    onFault(fault);
    return fault;
  }
}
