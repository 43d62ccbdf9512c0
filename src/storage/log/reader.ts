/**
 * Reads batches from the segments.
 *
 * For each batch, the reader verifies the header, the order of the offsets, and the header checksum. The header
 * checksum is not sent to consumers and followers, so only the reader can verify it. Consumers and followers verify the
 * batch checksum themselves. For all other callers, the reader verifies the batch checksum as well (`check`). If a
 * check fails, the batch is damaged or the index is wrong. To find the cause, the reader verifies the whole segment
 * (`inspection.ts`).
 */
import { assert, FaultError } from '../../base/assert.ts';
import type { EpochHistory } from '../../base/epoch-history.ts';
import { offset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import type { ReadBuffer } from '../../base/read-buffer.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { DiskError } from '../../ports/disk.ts';
import { isPlaceholder, placeholderFrom } from '../../record/compaction.ts';
import {
  BatchHeader,
  batchHeaderBytes,
  batchMagic,
  bytesBeforeLength,
  position,
  readInt64,
} from '../../record/header.ts';
import { checkStoredBatch, storedBatchBytesMax, type BatchFlaw } from '../segment/batch.ts';
import { HeaderChecksumTable, prefixChecksum, type SegmentPoint } from '../segment/header-checksums.ts';
import type { IndexCache } from '../segment/index-files.ts';
import type { DamagedRange, SegmentSummary } from '../segment/segment.ts';
import type { SparseIndex } from '../segment/sparse-index.ts';
import type { LogFolder } from './folder.ts';
import type { LogSegments } from './segments.ts';
import type { ReadProblem } from './settings.ts';
import type { LogWriter } from './writer.ts';

interface ActiveRead {
  /**
   * The read returns only records below this offset. If the log is truncated during the read, the truncation lowers
   * this value.
   */
  below: Offset;
}

/**
 * Maximum number of reads that run at the same time. The callers start far fewer reads, so only a bug can exceed this
 * limit.
 */
const readsMax = 1_000_000;

interface SelectOptions {
  readonly ownedBytes: Uint8Array;
  readonly start: SegmentPoint;
  /**
   * True if the position of the first batch comes from an index entry. In that case, the base offset of the batch must
   * equal the offset in the entry.
   */
  readonly startIsExact: boolean;
  readonly isAll: boolean;
  readonly isShort: boolean;
  readonly from: Offset;
  readonly below: Offset;
  readonly bytesMax: number;
  readonly check: 'stamps' | 'whole';
  readonly epochs: EpochHistory;
  /** Header checksums of the segment, which the reader loads only if a batch needs them. */
  readonly headerChecksums: HeaderChecksumTable | undefined;
}

interface SelectedBatches {
  readonly ownedBytes: Uint8Array;
  /** End of the last batch that the reader selected or skipped. */
  readonly end: SegmentPoint;
  /** Why the batch at `end` is invalid. */
  readonly flaw: BatchFlaw | undefined;
  /**
   * Number of bytes that the reader must read from `end`, if the buffer does not contain the whole next batch. The
   * value is undefined if the reader needs no more batches.
   */
  readonly bytesNeeded: number | undefined;
}

function selectBatches(options: SelectOptions): SelectedBatches {
  const { ownedBytes, start, from, below, bytesMax, isAll } = options;
  const fields = new DataView(ownedBytes.buffer, ownedBytes.byteOffset, ownedBytes.length);
  let at = 0;
  let pickedFrom: number | undefined;
  let point = start.offset;
  const run = (flaw?: BatchFlaw, bytesNeeded?: number): SelectedBatches => ({
    ownedBytes: ownedBytes.subarray(pickedFrom ?? at, at),
    end: { position: start.position + at, offset: point },
    flaw,
    bytesNeeded,
  });
  while (at < ownedBytes.length) {
    const isPlain = isContiguous(fields, at, point, options.epochs.epochAt(point));
    const flaw = isPlain ? undefined : checkBatch(options, at, point);
    if (flaw !== undefined) {
      const isCut = flaw.type === 'incomplete' || (flaw.type === 'zeros' && ownedBytes.length - at < batchHeaderBytes);
      if (!isCut || isAll) return run(flaw);
      if (pickedFrom !== undefined) return run();
      return run(undefined, flaw.type === 'incomplete' ? flaw.bytesNeeded : batchHeaderBytes);
    }
    const sizeBytes = bytesBeforeLength + fields.getInt32(at + position.length);
    const baseOffset = readInt64(fields, at + position.baseOffset);
    const nextOffset = offset(baseOffset + fields.getInt32(at + position.lastOffsetDelta) + 1);
    assert(nextOffset > point, 'S13: the offsets of batches must increase', () => ({ nextOffset, point }));
    const isWanted = nextOffset > from;
    if (isWanted) {
      const picked = at - (pickedFrom ?? at);
      // This batch ends after `below`, so the reader does not return it. But its last offset could be wrong because of
      // damage. Only the batch checksum can show such damage, so the reader verifies the checksum.
      if (nextOffset > below)
        return run(baseOffset >= below || checksumMatches(ownedBytes, at) ? undefined : { type: 'bad-checksum' });
      if (picked > 0 && picked + sizeBytes > bytesMax) return run();
      if (options.check === 'whole' && !checksumMatches(ownedBytes, at)) return run({ type: 'bad-checksum' });
      pickedFrom ??= at;
    } else if (!checksumMatches(ownedBytes, at)) {
      return run({ type: 'bad-checksum' });
    }
    at += sizeBytes;
    point = nextOffset;
  }
  if (pickedFrom !== undefined) return run();
  // The file ends after a complete batch, but is shorter than the log expects, so later batches are missing.
  if (options.isShort) return run({ type: 'incomplete', bytesNeeded: batchHeaderBytes });
  return run(undefined, isAll ? undefined : batchHeaderBytes);
}

function checksumMatches(borrowedBytes: Uint8Array, at: number): boolean {
  return new BatchHeader(borrowedBytes, at).checksumMatches();
}

/**
 * Returns true if the batch follows the previous batch without a gap and has the same epoch. This is true for almost
 * all batches, and such batches need no further checks. The complete checks in `checkBatch` take ten times as long.
 */
function isContiguous(fields: DataView, at: number, point: Offset, epoch: LeaderEpoch | undefined): boolean {
  const available = fields.byteLength - at;
  if (available < batchHeaderBytes || fields.getInt8(at + position.magic) !== batchMagic) return false;
  if (readInt64(fields, at) !== point || fields.getInt32(at + position.leaderEpoch) !== epoch) return false;
  const lastOffsetDelta = fields.getInt32(at + position.lastOffsetDelta);
  const sizeBytes = bytesBeforeLength + fields.getInt32(at + position.length);
  const isWhole = sizeBytes >= batchHeaderBytes && sizeBytes <= Math.min(available, storedBatchBytesMax);
  return isWhole && lastOffsetDelta >= 0 && point + lastOffsetDelta < Number.MAX_SAFE_INTEGER;
}

/**
 * Checks a batch. A batch needs no header checksum if it begins at the end offset of the previous batch and has the
 * expected epoch. For every other batch, the segment must contain a matching header checksum.
 */
function checkBatch(
  { ownedBytes, start, startIsExact, epochs, headerChecksums }: SelectOptions,
  at: number,
  point: Offset,
): BatchFlaw | undefined {
  const after = { offset: point, epoch: epochs.epochBefore(point) };
  const checked = checkStoredBatch(ownedBytes, at, after);
  if (!checked.ok) return checked.problem;
  const { baseOffset, leaderEpoch } = checked.value;
  if (leaderEpoch !== epochs.epochAt(offset(baseOffset))) return { type: 'wrong-header-checksum' };
  if (baseOffset === point) return undefined;
  if (at === 0 && startIsExact) return { type: 'wrong-header-checksum' };
  const headerChecksum = headerChecksums?.at(start.position + at);
  if (headerChecksum === undefined) return { type: 'no-header-checksum' };
  const isStamped =
    headerChecksum.baseOffset === baseOffset && headerChecksum.prefixChecksum === prefixChecksum(ownedBytes, at);
  return isStamped ? undefined : { type: 'wrong-header-checksum' };
}

export interface ReadRequest {
  readonly from: Offset;
  /** Maximum size of the result; the read returns the first batch even if the batch is larger. */
  readonly bytesMax: number;
  /** The read returns only records below this offset, for example below the high watermark. */
  readonly below?: Offset;
  /**
   * With `whole`, the reader verifies header checksums and batch checksums. With `stamps`, the reader verifies only the
   * header checksums (the `.stamps` file). Consumers and followers verify the batch checksums themselves, so their
   * fetches use `stamps`.
   */
  readonly check: 'stamps' | 'whole';
  /** A reusable buffer for the result. The next read into this buffer overwrites the returned bytes. */
  readonly into?: ReadBuffer | undefined;
}

export interface ReadBatches {
  /** The first batch contains the offset `from`, or is the next batch after this offset. */
  readonly ownedBytes: Uint8Array;
  readonly nextOffset: Offset;
}

export interface LogReaderOptions {
  readonly folder: LogFolder;
  readonly segments: LogSegments;
  readonly indexes: IndexCache;
  readonly writer: Pick<LogWriter, 'readableEnd'>;
  readonly inspect: (segment: SegmentSummary) => Promise<void>;
}

/**
 * Maximum number of file positions that the reader remembers. The reader remembers where recent reads ended, so that
 * the next read can continue there without the index.
 */
const cursorsMax = 64;
const nothing = new Uint8Array(0);
/**
 * How often one log read may scan a segment for errors. A wrong index can cause one scan, and damage can cause a second
 * scan. A third scan is needed only if the disk returns different bytes for the same position.
 */
const inspectionsMax = 3;

export class LogReader {
  readonly #options: LogReaderOptions;
  readonly #activeReads = new Set<ActiveRead>();
  /**
   * A segment swap replaces the files of some segments by new files. This promise resolves when the running segment
   * swap is finished.
   */
  #swap: Promise<void> | undefined;
  #swaps = 0;
  /**
   * The positions at which the latest reads ended. The key is the offset at which the next read would continue. The
   * oldest entry is the first one.
   */
  readonly #cursors = new Map<Offset, { readonly segment: Offset; readonly position: number }>();

  constructor(options: LogReaderOptions) {
    this.#options = options;
  }

  /** Number of segment swaps since the log was opened. */
  get swapCount(): number {
    return this.#swaps;
  }

  /** Reads batches. If a segment swap has renamed files during the read, the method repeats the read. */
  async read(request: ReadRequest): Promise<Result<ReadBatches, ReadProblem>> {
    for (;;) {
      while (this.#swap !== undefined) await this.#swap;
      const begunAt = this.#swaps;
      try {
        const read = await this.#readOnce(request);
        if (begunAt === this.#swaps) return read;
      } catch (cause) {
        if (begunAt === this.#swaps) throw cause;
      }
    }
  }

  /** Runs `act`, which renames segment files. New reads must wait until `act` has ended. */
  async duringSwap(act: () => Promise<void>): Promise<void> {
    assert(this.#swap === undefined, 'two segment swaps must not run at the same time');
    this.#swaps += 1;
    const acting = act();
    this.#swap = acting.catch(() => {});
    try {
      await acting;
    } finally {
      this.#swap = undefined;
    }
  }

  /**
   * Reads batches, without a retry after a segment swap. If the log deletes the segment during the read, the method
   * reports that the offset is before the start of the log.
   */
  async #readOnce(request: ReadRequest): Promise<Result<ReadBatches, ReadProblem>> {
    const { segments, writer } = this.#options;
    const end = writer.readableEnd;
    const { from } = request;
    if (from < segments.localLogStartOffset || from > end) return this.#outOfRange();
    assert(this.#activeReads.size < readsMax, 'the number of running reads must not exceed its limit', { readsMax });
    const limit = { below: offset(Math.min(end, request.below ?? end)) };
    this.#activeReads.add(limit);
    try {
      return await this.#readLimited(request, limit);
    } catch (cause) {
      if (!(cause instanceof DiskError)) throw cause;
      if (from < segments.localLogStartOffset) return this.#outOfRange();
      if (from >= limit.below) return ok({ ownedBytes: nothing, nextOffset: from });
      throw cause;
    } finally {
      assert(this.#activeReads.delete(limit), 'a read must not end twice');
    }
  }

  /** Limits all running reads to the records below `end`. */
  beforeTruncation(end: Offset): void {
    for (const read of this.#activeReads) read.below = offset(Math.min(read.below, end));
    this.#cursors.clear();
  }

  /**
   * All records before the returned offset have a lower timestamp than `timestampMs`. A search for this timestamp can
   * therefore begin at the returned offset. The offset comes from the index of the segment.
   */
  async floorByTime(segment: SegmentSummary, timestampMs: number): Promise<Offset | undefined> {
    const index = await this.#indexOf(segment);
    return index?.floorByTime(timestampMs)?.baseOffset;
  }

  onSegmentRemoved(base: Offset): void {
    for (const [at, { segment }] of this.#cursors) if (segment === base) this.#cursors.delete(at);
    this.#options.indexes.remove(this.#options.folder, base);
  }

  async #readLimited(request: ReadRequest, limit: ActiveRead): Promise<Result<ReadBatches, ReadProblem>> {
    const { segments, inspect } = this.#options;
    let inspections = 0;
    let segment = segments.segmentAt(request.from);
    while (segment !== undefined && request.from < limit.below && request.from >= segments.localLogStartOffset) {
      const range = segments.damaged.find(({ from, to }) => from <= request.from && request.from < to);
      if (range !== undefined) return refused({ type: 'damaged', range });
      const run = await this.#readFrom(segment, request, limit);
      if (run.ownedBytes.length > 0) return ok(this.#finishRead(segment.base, run, request.from));
      if (run.flaw === undefined) {
        segment = segments.segmentAfter(segment.base);
        continue;
      }
      // If a truncation removed the requested records during the read, the invalid bytes do not indicate damage.
      if (request.from >= limit.below) break;
      inspections += 1;
      if (inspections > inspectionsMax)
        throw new FaultError(
          'reads of a segment return invalid data, although an inspection of the segment found no damage',
          {
            segment: segment.base,
            flaw: run.flaw,
          },
        );
      await inspect(segment);
      this.#cursors.clear();
      segment = segments.segmentAt(request.from);
    }
    if (request.from < segments.localLogStartOffset) return this.#outOfRange();
    return ok({ ownedBytes: nothing, nextOffset: request.from });
  }

  #outOfRange(): Result<ReadBatches, ReadProblem> {
    const { segments, writer } = this.#options;
    return refused({
      type: 'offset-out-of-range',
      localLogStartOffset: segments.localLogStartOffset,
      logEndOffset: writer.readableEnd,
    });
  }

  /**
   * The first batch can be a placeholder that begins before `from`. The log of the fetching replica may already contain
   * a batch that ends at `from`. To avoid an overlap, the function moves the start of the placeholder to `from`.
   */
  #finishRead(segment: Offset, run: SelectedBatches, from: Offset): ReadBatches {
    const { ownedBytes, end } = run;
    const first = new BatchHeader(ownedBytes);
    if (first.baseOffset < from && isPlaceholder(first)) ownedBytes.set(placeholderFrom(first, from));
    assert(end.offset > 0, 'the end offset of a read must be positive');
    const oldest = this.#cursors.keys().next();
    if (this.#cursors.size >= cursorsMax && oldest.done !== true) this.#cursors.delete(oldest.value);
    this.#cursors.set(end.offset, { segment, position: end.position });
    return { ownedBytes, nextOffset: end.offset };
  }

  /** Reads batches from one segment. The result is empty if no batch in the segment ends after `request.from`. */
  async #readFrom(segment: SegmentSummary, request: ReadRequest, limit: ActiveRead): Promise<SelectedBatches> {
    const { folder, segments } = this.#options;
    let start = this.#cursorAt(segment, request.from) ?? (await this.#startIn(segment, request.from));
    let length = start.skipBytes + Math.max(request.bytesMax, batchHeaderBytes);
    let headerChecksums: HeaderChecksumTable | undefined;
    for (;;) {
      const { position } = start;
      const availableBytes = intactUpTo(segments.damaged, segment, position) - position;
      if (availableBytes <= 0) return { ownedBytes: nothing, end: start, flaw: undefined, bytesNeeded: undefined };
      const wanted = Math.min(availableBytes, length);
      const ownedBytes = await folder.use(segment.base, 'log', (file) =>
        file.read(position, wanted, request.into?.borrow(wanted, position)),
      );
      const run = selectBatches({
        ...request,
        ownedBytes,
        start,
        startIsExact: start.isExact,
        isAll: wanted === availableBytes || ownedBytes.length < wanted,
        isShort: ownedBytes.length < wanted,
        below: limit.below,
        epochs: segments.epochs,
        headerChecksums,
      });
      if (
        run.flaw?.type === 'no-header-checksum' &&
        headerChecksums === undefined &&
        this.#cursors.delete(request.from)
      ) {
        // This read began where a previous read ended. If the previous read ended with a damaged batch, this position
        // can be wrong. The reader therefore looks up the position in the index, and reads again.
        start = await this.#startIn(segment, request.from);
        continue;
      }
      if (run.flaw?.type === 'no-header-checksum' && headerChecksums === undefined) {
        headerChecksums = new HeaderChecksumTable(await folder.readHeaderChecksums(segment.base));
        continue;
      }
      if (run.bytesNeeded === undefined) return run;
      assert(
        run.end.position > position || run.bytesNeeded > wanted,
        'each step of a read must advance the offset',
        () => ({
          ...run.end,
        }),
      );
      length = Math.max(length, run.bytesNeeded);
      start = { ...run.end, skipBytes: 0, isExact: start.isExact && run.end.position === position };
    }
  }

  #cursorAt({ base }: SegmentSummary, from: Offset): StartPosition | undefined {
    const cursor = this.#cursors.get(from);
    if (cursor?.segment !== base) return undefined;
    return { position: cursor.position, offset: from, skipBytes: 0, isExact: false };
  }

  async #startIn(segment: SegmentSummary, from: Offset): Promise<StartPosition> {
    const { segments } = this.#options;
    const index = await this.#indexOf(segment);
    const hint = index?.floor(from);
    const everyBytes = index?.everyBytes ?? 0;
    const first = { position: 0, offset: segment.base, skipBytes: everyBytes, isExact: false };
    const indexed =
      hint === undefined
        ? first
        : {
            position: hint.position,
            offset: hint.baseOffset,
            skipBytes: hint.baseOffset === from ? 0 : everyBytes,
            isExact: true,
          };
    // A damaged range can lie between the indexed position and `from`. In that case, the read starts at the first
    // intact batch after this range.
    const damage = segments.damaged.findLast(
      (range) => range.segment === segment.base && range.to <= from && range.endPosition > indexed.position,
    );
    if (damage === undefined) return indexed;
    return { position: damage.endPosition, offset: damage.to, skipBytes: everyBytes, isExact: false };
  }

  async #indexOf(segment: SegmentSummary): Promise<SparseIndex | undefined> {
    const { segments, folder, indexes, inspect } = this.#options;
    if (segment.base === segments.active.base) return segments.active.index;
    const found = await indexes.find(folder, segment.base, segment.sizeBytes);
    if (found !== undefined) return found;
    await inspect(segment);
    return indexes.find(folder, segment.base, segment.sizeBytes);
  }
}

interface StartPosition extends SegmentPoint {
  /** Maximum number of bytes between `position` and the start of the requested batch. */
  readonly skipBytes: number;
  /** True if a batch with the base offset `offset` must begin at `position`. */
  readonly isExact: boolean;
}

function intactUpTo(damaged: readonly DamagedRange[], segment: SegmentSummary, position: number): number {
  let end = segment.sizeBytes;
  for (const range of damaged)
    if (range.segment === segment.base && range.endPosition > position) end = Math.min(end, range.position);
  return end;
}
