/**
 * The file names of a segment, and the segment metadata that the log keeps in memory. As in Kafka, the file name is the
 * offset at which the log ended when the segment was created. Sorting the files by name therefore sorts them by offset.
 */
import { assert } from '../../base/assert.ts';
import { parseOffset, type Offset } from '../../base/positions.ts';
import { segmentBytesLimit, type SegmentPoint } from './header-checksums.ts';
import type { IndexedBatch, SparseIndex } from './sparse-index.ts';

/** File name extensions of the files of a segment. A restart can rebuild the `index` and `timeindex` files. */
export const segmentFileKinds = ['log', 'stamps', 'index', 'timeindex'] as const;
export type SegmentFileKind = (typeof segmentFileKinds)[number];

/** File name extension of files that are not complete yet. A restart deletes these files. */
export const partialEnding = '.partial';
/**
 * File name extension of compacted segments that have not replaced the original segments yet
 * (`compaction/segment-swap.ts`).
 */
export const compactedEnding = '.cleaned';
export const deletedEnding = '.deleted';

/** File names contain 20 digits, as in Kafka. The largest offset, 2^53-1, has 16 digits. */
const offsetDigits = 20;

export function offsetInName(offset: Offset): string {
  return String(offset).padStart(offsetDigits, '0');
}

export function segmentFileName(base: Offset, kind: SegmentFileKind): string {
  return `${offsetInName(base)}.${kind}`;
}

export function findOffsetInName(name: string, ending: string): Offset | undefined {
  if (!name.endsWith(ending)) return undefined;
  const digits = name.slice(0, -ending.length);
  if (digits.length !== offsetDigits || !/^\d+$/.test(digits)) return undefined;
  const offset = parseOffset(Number(digits));
  if (!offset.ok) return undefined;
  assert(offsetInName(offset.value) === digits, 'a file name must correspond to exactly one offset', { name });
  return offset.value;
}

/** A part of a segment with damaged bytes. The log does not delete these bytes, but never returns them to readers. */
export interface DamagedRange {
  readonly segment: Offset;
  /** The range begins at the first damaged batch, and ends at the next intact batch or at the end of the segment. */
  readonly position: number;
  readonly endPosition: number;
  readonly from: Offset;
  readonly to: Offset;
}

/**
 * Maximum number of damaged ranges that a log stores. Above this limit, the log merges all damaged ranges of a segment
 * into one.
 */
export const damagedRangesMax = 1024;

export interface SegmentSummary {
  /** The offset in the file names of the segment. The first batch has this base offset or a higher one. */
  readonly base: Offset;
  /**
   * The offset after the last record of the segment. The next segment normally begins at this offset. If records
   * between the two segments were removed, the next segment begins at a higher offset.
   */
  readonly next: Offset;
  readonly sizeBytes: number;
  /** Largest timestamp of the segment, or -1 if no batch has a timestamp. */
  readonly maxTimestampMs: number;
}

export interface PlacedBatch extends IndexedBatch {
  readonly nextOffset: Offset;
  readonly sizeBytes: number;
}

interface RestoredEnd extends SegmentPoint {
  readonly firstTimestampMs: number;
}

export class ActiveSegment {
  readonly base: Offset;
  readonly index: SparseIndex;
  #next: Offset;
  #sizeBytes = 0;
  /** Timestamp of the first batch. If a new batch has a much later timestamp, the log starts a new segment. */
  #firstTimestampMs = -1;

  constructor(base: Offset, index: SparseIndex) {
    this.base = base;
    this.#next = base;
    this.index = index;
  }

  get end(): SegmentPoint {
    return { position: this.#sizeBytes, offset: this.#next };
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  get firstTimestampMs(): number {
    return this.#firstTimestampMs;
  }

  get summary(): SegmentSummary {
    const { base, index } = this;
    return { base, next: this.#next, sizeBytes: this.#sizeBytes, maxTimestampMs: index.maxTimestampMs };
  }

  static restore(base: Offset, index: SparseIndex, { position, offset, firstTimestampMs }: RestoredEnd): ActiveSegment {
    const segment = new ActiveSegment(base, index);
    segment.#firstTimestampMs = firstTimestampMs;
    segment.#moveTo({ position, offset });
    return segment;
  }

  add(batch: PlacedBatch): void {
    assert(batch.position === this.#sizeBytes, 'a batch must begin at the end of the previous batch', () => ({
      ...batch,
    }));
    assert(batch.baseOffset >= this.#next, 'S13: the offsets of batches must increase', () => ({
      ...batch,
      next: this.#next,
    }));
    this.index.add(batch);
    if (this.#firstTimestampMs < 0) this.#firstTimestampMs = batch.maxTimestampMs;
    this.#moveTo({ position: batch.position + batch.sizeBytes, offset: batch.nextOffset });
  }

  skipTo(point: SegmentPoint): void {
    assert(point.position > this.#sizeBytes && point.offset >= this.#next, 'a damaged range must not be empty', () => ({
      ...point,
    }));
    this.#moveTo(point);
  }

  #moveTo({ position, offset }: SegmentPoint): void {
    assert(position <= segmentBytesLimit, 'positions in a segment must fit into four bytes', { position });
    this.#sizeBytes = position;
    this.#next = offset;
  }
}
