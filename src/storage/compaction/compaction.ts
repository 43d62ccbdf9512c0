/**
 * Compacts a log in passes. A compaction pass first stores the last offset of each key, until the memory for keys is
 * full. Then the pass rewrites all segments that contain older records of the stored keys.
 *
 * While compacted segments replace the original segments (`segment-swap.ts`), the log accepts neither writes nor
 * flushes.
 */
import { assert, FaultError } from '../../base/assert.ts';
import { coordinatorPartitionOf, producerId } from '../../base/ids.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { ReadBuffer } from '../../base/read-buffer.ts';
import { DiskError } from '../../ports/disk.ts';
import type { UnreadableRecords } from '../../record/cursor.ts';
import { decompressedBytes, decompressRecords, splitBatches } from '../../record/decompress.ts';
import { BatchHeader } from '../../record/header.ts';
import type { FingerprintSecret } from '../../record/key-fingerprint.ts';
import { addPass, type CompactionPass } from '../log/checkpoint.ts';
import { oldestSnapshotOffset } from '../log/producer-snapshots.ts';
import type { ReadProblem } from '../log/settings.ts';
import type { LogWriter } from '../log/writer.ts';
import type { SegmentSummary } from '../segment/segment.ts';
import {
  BatchCompaction,
  CompactedBatches,
  filteredBytesMax,
  MarkerFilter,
  type CompactionFilter,
} from './batch-filter.ts';
import { OffsetMap, offsetMapRangeMax } from './offset-map.ts';
import { groupSegments, type CompactableLog, type CompactionPlan } from './plan.ts';
import { CompactedSegment, removeUnfinishedCompaction, swapSegments, type SwapContext } from './segment-swap.ts';

/**
 * Limits the rate at which compaction reads. Compaction calls this function after each read, with the number of bytes,
 * and continues when the promise resolves. If the promise resolves to false, the compaction must stop. A call with 0
 * bytes only lets other tasks run.
 */
export type ReadThrottle = (bytes: number) => Promise<boolean>;

/** Compaction reads a log in pieces of this size, so that each read blocks other tasks only for a short time. */
const pieceBytes = 128 * 1024;

// Lets other tasks run whenever compaction has decompressed 1 MiB of data. Even a small part of a log can contain
// thousands of compressed batches. Decompressing one batch can take milliseconds.

const unpackedBytesMax = 1024 * 1024;

class DecompressionThrottle {
  readonly #throttle: ReadThrottle;
  #bytes = 0;

  constructor(throttle: ReadThrottle) {
    this.#throttle = throttle;
  }

  /**
   * Call this method after each decompressed batch, with its size. The promise resolves to false when the compaction
   * must stop.
   */
  async pauseAfter(unpackedBytes: number): Promise<boolean> {
    this.#bytes += unpackedBytes;
    if (this.#bytes < unpackedBytesMax) return true;
    this.#bytes = 0;
    return this.#throttle(0);
  }
}

export interface LogCompactionOptions extends SwapContext {
  readonly writer: LogWriter;
}

export interface CompactionRequest {
  readonly plan: CompactionPlan;
  /** Time of the compaction pass. The retention time of newly compacted tombstones starts at this time. */
  readonly nowMs: number;
  readonly keyBytesMax: number;
  readonly secret: FingerprintSecret;
  readonly remembered: ReadonlySet<number>;
  /**
   * Returns true if the batch belongs to an aborted transaction. This field is undefined if the log contains no
   * transactions.
   */
  readonly isAborted?: ((producerId: number, baseOffset: number) => boolean) | undefined;
  readonly throttle: ReadThrottle;
}

export type CompactionOutcome =
  | {
      readonly type: 'compacted';
      /**
       * The log is now compacted up to this offset. If the keys did not fit into memory, this offset is lower than the
       * planned end.
       */
      readonly upTo: Offset;
      readonly bytesBefore: number;
      readonly bytesAfter: number;
      /** The records that compaction could not read. Compaction keeps their batches unchanged. */
      readonly unreadable: readonly UnreadableRecords[];
      /**
       * Base offsets of the batches that compaction keeps unchanged, because they would be too large after the rewrite.
       */
      readonly oversized: readonly Offset[];
    }
  /** The log was truncated during the compaction pass, or the log is damaged. A later compaction pass can succeed. */
  | {
      readonly type: 'interrupted';
      readonly why: ReadProblem['type'] | 'stopped' | 'changed';
    }
  | { readonly type: 'disk-refused'; readonly cause: FaultError };

interface Pass {
  filter: CompactionFilter;
  readonly throttle: ReadThrottle;
  readonly decompression: DecompressionThrottle;
  readonly startGeneration: number;
}

interface OffsetMapSource extends Pick<CompactionFilter, 'isAborted'> {
  readonly from: Offset;
  readonly upTo: Offset;
  readonly onMarker: (marker: BatchHeader) => void;
}

type Interruption = Extract<CompactionOutcome, { type: 'interrupted' }>;

/** Number of records that compaction processes without a pause; this work takes a third of a millisecond. */
const recordsAtOnceMax = 1000;
const reportedBatchesMax = 16;

export class LogCompaction {
  readonly #options: LogCompactionOptions;
  #running: Promise<unknown> | undefined;
  #isOver = false;

  constructor(options: LogCompactionOptions) {
    this.#options = options;
  }

  get summary(): Pick<CompactableLog, 'sealed' | 'active' | 'localLogStartOffset' | 'passes' | 'generation'> {
    const { sealed, active, localLogStartOffset, compactionPasses } = this.#options.segments;
    return {
      sealed,
      active: { ...active.summary, firstTimestampMs: active.firstTimestampMs },
      localLogStartOffset,
      passes: compactionPasses,
      generation: this.#options.generation(),
    };
  }

  /** Runs a compaction pass. Only one pass can run on a log at a time. No pass runs after a call of `end`. */
  async run(request: CompactionRequest): Promise<CompactionOutcome> {
    assert(this.#running === undefined, 'a log must not have two compaction passes at the same time');
    if (this.#isOver) return interrupted('stopped');
    const throttle: ReadThrottle = async (bytes) => (await request.throttle(bytes)) && !this.#isOver;
    const running = this.#runPasses({ ...request, throttle });
    this.#running = running;
    try {
      return await running;
    } finally {
      this.#running = undefined;
    }
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#running?.catch(() => {});
  }

  async #runPasses(request: CompactionRequest): Promise<CompactionOutcome> {
    const { folder, writer } = this.#options;
    try {
      return await this.#pass(request);
    } catch (cause) {
      if (writer.failure !== undefined || !(cause instanceof FaultError)) throw cause;
      // A full disk or an unreadable sector stops the compaction pass, but not the log.
      await removeUnfinishedCompaction(folder).catch((again: unknown) => {
        if (!(again instanceof DiskError)) throw again;
      });
      return { type: 'disk-refused', cause };
    }
  }

  async #pass(request: CompactionRequest): Promise<CompactionOutcome> {
    const { folder, segments, writer, generation } = this.#options;
    const { plan, keyBytesMax, secret } = request;
    const { from, generation: startGeneration } = plan;
    // The caller makes the plan, searches the log for aborted transactions, and then starts the pass. If the log was
    // truncated during this search, the plan and the list of aborted transactions are outdated.
    if (generation() !== startGeneration) return interrupted('changed');
    const most = offset(Math.min(plan.upTo, from + offsetMapRangeMax));
    const keys = new OffsetMap({ bytesMax: keyBytesMax, keysMax: most - from, secret, from });
    const isAborted = ({ isTransactional, producerId, baseOffset }: BatchHeader): boolean =>
      isTransactional && request.isAborted?.(producerId, baseOffset) === true;
    const latest = new Map<number, number>();
    const onMarker = ({ producerId: id, baseOffset }: BatchHeader): void => {
      latest.set(coordinatorPartitionOf(producerId(id)), baseOffset);
    };
    const upTo = await this.#buildOffsetMap(keys, { from, upTo: most, isAborted, onMarker }, request.throttle);
    if (typeof upTo !== 'number') return upTo;
    assert(upTo <= plan.upTo, 'S15: compaction must not let an uncommitted record replace an older record', {
      upTo,
      planned: plan.upTo,
    });
    const unreadable: UnreadableRecords[] = [];
    const oversized = new Set<Offset>();
    const tombstones = new TombstonePlaces(segments.compactionPasses, upTo);
    const { tombstonesBelow } = plan;
    // After a restart, the broker loads a producer snapshot and replays the log from the offset of the snapshot. A
    // transaction can be open in the snapshot. Compaction must keep the marker of that transaction, or the transaction
    // would stay open after the replay.
    const replayedFrom = await oldestSnapshotOffset(folder, segments.localLogStartOffset);
    const below = offset(Math.min(tombstonesBelow, replayedFrom ?? tombstonesBelow));
    const filter: CompactionFilter = {
      latest: (record) => keys.latest(record),
      tombstonesBelow,
      remembered: request.remembered,
      isAborted,
      markers: new MarkerFilter({ latest, below }),
      onTombstone: (at) => tombstones.add(at),
      onUnreadable: (problem) => {
        if (unreadable.length < reportedBatchesMax) unreadable.push(problem);
      },
      onOversized: (at) => {
        if (oversized.size < reportedBatchesMax) oversized.add(at);
      },
    };
    const total = { bytesBefore: 0, bytesAfter: 0 };
    const { segmentBytesMax } = writer.settings;
    const pass: Pass = {
      filter,
      throttle: request.throttle,
      decompression: new DecompressionThrottle(request.throttle),
      startGeneration,
    };
    for (const group of groupSegments(segments.sealed, { upTo, segmentBytesMax })) {
      const summary = await this.#compactGroup(group, pass);
      if ('type' in summary) return summary;
      total.bytesBefore += sizeOf(group);
      total.bytesAfter += summary.sizeBytes;
    }
    // A skipped oversized batch can still contain deleted records. In that case, the tombstones must not expire.
    const finished = {
      upTo,
      atMs: request.nowMs,
      tombstonesIn: tombstones.areIn,
      keptOlderRecords: oversized.size > 0,
    };
    const isSaved = await writer.barrier(() => this.#recordPass(startGeneration, finished));
    return isSaved
      ? { type: 'compacted', upTo, ...total, unreadable, oversized: [...oversized] }
      : interrupted('changed');
  }

  /**
   * Stores the last offset of each key in `keys`. Returns the offset up to which the method has read the log. If the
   * keys did not fit into memory, this offset is lower than `upTo`, and the next pass continues there. The offset is
   * always a batch boundary.
   */
  async #buildOffsetMap(
    keys: OffsetMap,
    { from, upTo, isAborted, onMarker }: OffsetMapSource,
    throttle: ReadThrottle,
  ): Promise<Offset | Interruption> {
    const decompression = new DecompressionThrottle(throttle);
    // `upTo` can be within a batch. The reader omits that batch, so the next pass must start with that batch.
    let end = from;
    const interruption = await this.#visitBatches({ from, upTo }, throttle, async (borrowedBatch) => {
      const header = new BatchHeader(borrowedBatch);
      if (header.isControl) onMarker(header);
      // T10: compaction must not delete a committed record because of a later aborted record with the same key.
      const stored = isAborted(header) ? 'all' : await addKeysOf(header, keys, { throttle, decompression });
      if (stored === 'all') end = offset(header.nextOffset);
      if (stored === 'some') end = offset(header.baseOffset > from ? header.baseOffset : header.nextOffset);
      return stored === 'all' ? 'next' : stored === 'some' ? 'done' : 'stopped';
    });
    return interruption ?? end;
  }

  /**
   * Calls `visit` for each batch between two offsets. If `visit` returns a value other than `next`, the method stops.
   */
  async #visitBatches(
    { from, upTo }: { readonly from: Offset; readonly upTo: Offset },
    throttle: ReadThrottle,
    visit: (borrowedBatch: Uint8Array) => Promise<'next' | 'done' | 'stopped'>,
  ): Promise<Interruption | undefined> {
    const { reader } = this.#options;
    const into = new ReadBuffer();
    for (let next = from; next < upTo;) {
      const read = await reader.read({ from: next, bytesMax: pieceBytes, below: upTo, check: 'whole', into });
      if (!read.ok) return interrupted(read.problem.type);
      const { ownedBytes, nextOffset } = read.value;
      if (ownedBytes.length === 0) return undefined;
      assert(nextOffset > next, 'each step of a compaction pass must advance the offset', { nextOffset });
      next = nextOffset;
      if (!(await throttle(ownedBytes.length))) return interrupted('stopped');
      for (const borrowedBatch of splitBatches(ownedBytes)) {
        const outcome = await visit(borrowedBatch);
        if (outcome !== 'next') return outcome === 'done' ? undefined : interrupted('stopped');
      }
    }
    return undefined;
  }

  async #compactGroup(
    group: readonly SegmentSummary[],
    pass: Pass,
  ): Promise<{ readonly sizeBytes: number } | Interruption> {
    const [first] = group;
    assert(first !== undefined, 'a group of segments must not be empty');
    const markers = pass.filter.markers.copy();
    if (group.length === 1) {
      const isClean = await this.#isCompacted(first, pass);
      if (isClean === true) return { sizeBytes: first.sizeBytes };
      if (isClean !== false) return isClean;
      pass.filter = { ...pass.filter, markers };
    }
    const { folder, writer } = this.#options;
    const segment = await CompactedSegment.begin(folder, first.base, writer.settings.indexEveryBytes);
    try {
      const written = await this.#write(segment, group, pass);
      if (written !== undefined) return written;
      const summary = await segment.finish();
      const isSwapped = await writer.barrier(() => this.#swap(group, summary, pass));
      return isSwapped ? summary : interrupted('changed');
    } finally {
      await segment.close();
    }
  }

  async #isCompacted(segment: SegmentSummary, pass: Pass): Promise<boolean | Interruption> {
    const batches = new CompactedBatches([], () => {});
    const { base: from, next: upTo } = segment;
    const interruption = await this.#visitBatches({ from, upTo }, pass.throttle, async (borrowedBatch) => {
      if (!(await compactBatch(borrowedBatch, batches, { ...pass, groupBytes: segment.sizeBytes }))) return 'stopped';
      return batches.hasChanged ? 'done' : 'next';
    });
    return interruption ?? !batches.hasChanged;
  }

  async #write(
    segment: CompactedSegment,
    group: readonly SegmentSummary[],
    pass: Pass,
  ): Promise<Interruption | undefined> {
    const [from, upTo] = [group[0]?.base, group.at(-1)?.next];
    assert(from !== undefined && upTo !== undefined, 'a group of segments must not be empty');
    const groupBytes = sizeOf(group);
    const borders = group.slice(1).map(({ base }) => base);
    const batches = new CompactedBatches(borders, (borrowedBatch) => segment.add(borrowedBatch));
    const interruption = await this.#visitBatches({ from, upTo }, pass.throttle, async (borrowedBatch) => {
      if (!(await compactBatch(borrowedBatch, batches, { ...pass, groupBytes }))) return 'stopped';
      if (segment.hasMany) await segment.write();
      return 'next';
    });
    if (interruption === undefined) batches.end();
    return interruption;
  }

  /**
   * Replaces a group of segments by a compacted segment. Returns false if one of the segments was deleted or damaged,
   * or if the log was truncated. After a truncation, the compacted segment would be wrong. Compaction has kept only the
   * last record of each key, and the truncation may have removed exactly that record. The caller must first block all
   * writes and flushes of the log with a barrier.
   */
  async #swap(group: readonly SegmentSummary[], summary: SegmentSummary, { startGeneration }: Pass): Promise<boolean> {
    const { segments, generation } = this.#options;
    const segmentsExist = group.every((segment) => segments.sealed.includes(segment));
    const isWhole = !segments.damaged.some((range) => group.some(({ base }) => base === range.segment));
    if (!segmentsExist || !isWhole || generation() !== startGeneration) return false;
    await swapSegments(this.#options, group, [summary]);
    return true;
  }

  /**
   * Adds the finished pass to the checkpoint. Returns false if the log was truncated during the pass. The caller must
   * run this function within a barrier.
   */
  async #recordPass(startGeneration: number, finished: Parameters<typeof addPass>[1]): Promise<boolean> {
    const { folder, segments, generation } = this.#options;
    if (generation() !== startGeneration) return false;
    segments.recordCompaction(addPass(segments.compactionPasses, finished));
    await folder.saveCheckpoint(segments.checkpoint(generation()));
    return true;
  }
}

/**
 * Finds out which parts of the log still contain tombstones. A part is the range between the end offsets of two
 * consecutive compaction passes.
 */
class TombstonePlaces {
  readonly #ends: readonly Offset[];
  readonly #found = new Set<Offset>();

  constructor(compactionPasses: readonly CompactionPass[], upTo: Offset) {
    this.#ends = [...compactionPasses.map((mark) => mark.endOffset), upTo];
  }

  add(at: Offset): void {
    const end = this.#ends.find((other) => at < other);
    if (end !== undefined) this.#found.add(end);
  }

  readonly areIn = (from: Offset, to: Offset): boolean => [...this.#found].some((end) => end > from && end <= to);
}

/**
 * Stores the keys of the batch in the offset map. Returns `some` if the map became full before all keys were stored. If
 * the batch is unreadable, the function stores none of its keys. In that case, compaction keeps the older records with
 * the same keys.
 */
async function addKeysOf(
  header: BatchHeader,
  keys: OffsetMap,
  { throttle, decompression }: Pick<Pass, 'throttle' | 'decompression'>,
): Promise<'all' | 'some' | 'stopped'> {
  if (header.isControl) return 'all';
  const records = decompressRecords(header);
  if (!(await decompression.pauseAfter(decompressedBytes(header, records)))) return 'stopped';
  if (!records.ok) return 'all';
  const cursor = records.value;
  for (let stored = 0; cursor.next(); stored += 1) {
    // An older release could end a pass within a batch, so the first records of this batch can be before `keys.from`.
    if (cursor.hasKey && cursor.offset >= keys.from && !keys.put(cursor)) return 'some';
    if (stored % recordsAtOnceMax === recordsAtOnceMax - 1 && !(await throttle(0))) return 'stopped';
  }
  return 'all';
}

/** Compacts a batch and adds the result to `batches`. Returns false if the compaction must stop. */
async function compactBatch(
  borrowedBatch: Uint8Array,
  batches: CompactedBatches,
  { filter, throttle, decompression, groupBytes }: Pass & { readonly groupBytes: number },
): Promise<boolean> {
  const compaction = new BatchCompaction(borrowedBatch, filter, filteredBytesMax(borrowedBatch.length, groupBytes));
  let compacted = compaction.step(recordsAtOnceMax);
  for (; compacted === undefined; compacted = compaction.step(recordsAtOnceMax)) if (!(await throttle(0))) return false;
  if (!(await decompression.pauseAfter(compaction.unpackedBytes))) return false;
  batches.take(borrowedBatch, compacted);
  return true;
}

function interrupted(why: Interruption['why']): Interruption {
  return { type: 'interrupted', why };
}

function sizeOf(segments: readonly SegmentSummary[]): number {
  return segments.reduce((bytes, { sizeBytes }) => bytes + sizeBytes, 0);
}
