/**
 * Decides which records of a batch remain after compaction:
 *
 * - Compaction deletes the records of aborted transactions.
 * - For each key, compaction keeps the last record that does not belong to an aborted transaction.
 * - Compaction keeps a tombstone (a record without a value) until its retention time has passed.
 * - Compaction keeps records without a key.
 * - Compaction keeps a whole batch if the filtered batch would be too large (`filteredBytesMax`).
 */
import { assert } from '../../base/assert.ts';
import { coordinatorPartitionOf, producerId } from '../../base/ids.ts';
import { offset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import {
  BatchFilter,
  isPlaceholder,
  placeholderBatch,
  placeholderOffsetsMax,
  type PlaceholderRange,
} from '../../record/compaction.ts';
import type { RecordCursor, UnreadableRecords } from '../../record/cursor.ts';
import { BatchHeader } from '../../record/header.ts';
import { readMarker } from '../../record/marker.ts';
import { segmentBytesLimit } from '../segment/header-checksums.ts';

export interface CompactionFilter {
  /**
   * Returns the offset of the last record in the log with the same key as `record`. Returns -1 if the compaction pass
   * has not stored this key.
   */
  readonly latest: (record: RecordCursor) => number;
  readonly tombstonesBelow: Offset;
  /**
   * Base offsets of the latest batches of each producer. To detect duplicates, the leader compares new batches with the
   * headers of these batches. Compaction therefore keeps the headers (I2).
   */
  readonly remembered: ReadonlySet<number>;
  readonly isAborted: (batch: BatchHeader) => boolean;
  readonly markers: MarkerFilter;
  readonly onTombstone: (at: Offset) => void;
  readonly onUnreadable: (problem: UnreadableRecords) => void;
  /** Reports a batch that keeps all its records, because the filtered batch would be too large. */
  readonly onOversized: (baseOffset: Offset) => void;
}

const growthFactorMax = 4;
const extraGrowthBytes = 4096;
/** The highest value of `max.message.bytes`. Consumers and followers may be unable to receive a larger batch. */
const messageBatchBytesMax = 8 * 1024 * 1024 - 64 * 1024;

/**
 * Returns the maximum size of a batch after filtering. A batch can grow although it loses records, because the producer
 * may compress better than the broker. `groupBytes` is the size of the original segments that become one segment. Each
 * batch may use only its proportional share of `segmentBytesLimit`, so that the compacted segment cannot exceed this
 * limit.
 */
export function filteredBytesMax(batchBytes: number, groupBytes: number): number {
  const shareBytes = Math.floor(batchBytes * (segmentBytesLimit / groupBytes));
  const grownBytes = batchBytes * growthFactorMax + extraGrowthBytes;
  return Math.max(batchBytes, Math.min(grownBytes, shareBytes, messageBatchBytesMax));
}

export type CompactedBatch =
  | { readonly type: 'same' }
  | { readonly type: 'filtered'; readonly ownedBatch: Uint8Array }
  | { readonly type: 'placeholder' };

const same: CompactedBatch = { type: 'same' };
const placeholder: CompactedBatch = { type: 'placeholder' };

export class BatchCompaction {
  readonly #header: BatchHeader;
  readonly #borrowedBatch: Uint8Array;
  readonly #rules: CompactionFilter;
  readonly #bytesMax: number;
  #filter: BatchFilter | undefined;

  constructor(borrowedBatch: Uint8Array, filter: CompactionFilter, bytesMax: number) {
    this.#header = new BatchHeader(borrowedBatch);
    this.#bytesMax = bytesMax;
    this.#borrowedBatch = borrowedBatch;
    this.#rules = filter;
  }

  /** Size of the decompressed batch. The size is known after the first call of `step`. */
  get unpackedBytes(): number {
    return this.#filter?.unpackedBytes ?? 0;
  }

  /** Filters the next `recordsMax` records of the batch. Returns undefined until all records are filtered. */
  step(recordsMax: number): CompactedBatch | undefined {
    const [header, filter] = [this.#header, this.#rules];
    if (isPlaceholder(header)) return placeholder;
    if (header.isControl) return filter.markers.keeps(header) ? same : placeholder;
    if (header.isTransactional) filter.markers.onBatch(header);
    const isRemembered = filter.remembered.has(header.baseOffset);
    if (header.recordCount === 0) return isRemembered ? same : placeholder;
    if (this.#filter === undefined) {
      const isAborted = filter.isAborted(header);
      const keeps = (record: RecordCursor): boolean => !isAborted && keepsRecord(record, filter);
      this.#filter = new BatchFilter(header, this.#borrowedBatch, keeps);
    }
    const filtered = this.#filter.step(recordsMax);
    if (filtered === undefined) return undefined;
    if (filtered.type === 'unreadable') filter.onUnreadable(filtered.problem);
    if (filtered.type !== 'filtered') return same;
    if (filtered.ownedBatch.length > this.#bytesMax) {
      filter.onOversized(offset(header.baseOffset));
      return same;
    }
    return filtered.recordCount === 0 && !isRemembered
      ? placeholder
      : { type: 'filtered', ownedBatch: filtered.ownedBatch };
  }
}

function keepsRecord(record: RecordCursor, { latest, tombstonesBelow, onTombstone }: CompactionFilter): boolean {
  const { offset } = record;
  if (!record.hasKey) return true;
  if (latest(record) > offset) return false;
  if (record.hasValue) return true;
  if (offset < tombstonesBelow) return false;
  onTombstone(offset);
  return true;
}

export interface MarkerRules {
  /** For each transaction coordinator, the offset of the latest marker that the compaction pass has found. */
  readonly latest: ReadonlyMap<number, number>;
  /** Compaction can delete markers below this offset: all replicas have them, and `delete.retention.ms` has passed. */
  readonly below: Offset;
}

/**
 * T10: compaction deletes the marker of a committed transaction if an earlier pass has deleted all batches of the
 * transaction. The following markers remain:
 *
 * - The marker of an aborted transaction. Consumers skip the records of the producer until they read this marker.
 * - The latest marker of each coordinator. The partition compares the epochs of new markers with this marker, and
 *   rejects markers of an old coordinator.
 */
export class MarkerFilter {
  readonly #rules: MarkerRules;
  /**
   * The producers that have a batch after their latest marker. Compaction keeps the next marker of such a producer,
   * because its transaction still has batches.
   */
  readonly #withBatches: Set<number>;

  constructor(rules: MarkerRules, withBatches: Iterable<number> = []) {
    this.#rules = rules;
    this.#withBatches = new Set(withBatches);
  }

  /**
   * A compaction pass reads some segments twice. The pass copies the filter before the first read, so that the second
   * read starts with the same state.
   */
  copy(): MarkerFilter {
    return new MarkerFilter(this.#rules, this.#withBatches);
  }

  onBatch({ producerId: id }: BatchHeader): void {
    this.#withBatches.add(id);
  }

  keeps(marker: BatchHeader): boolean {
    const { producerId: id, baseOffset } = marker;
    const { latest, below } = this.#rules;
    const hasBatches = this.#withBatches.delete(id);
    const isLatest = baseOffset >= (latest.get(coordinatorPartitionOf(producerId(id))) ?? 0);
    return hasBatches || isLatest || baseOffset >= below || readMarker(marker)?.outcome !== 'commit';
  }
}

// Compaction replaces removed batches by a placeholder batch, which covers their offsets but has no records. A
// placeholder batch covers only one leader epoch, because replicas compare their logs by epochs. A placeholder batch
// also never extends beyond the end of an original segment. A crash can leave a mix of original and compacted segments,
// and their offsets must still have no overlaps and no gaps.

interface PlaceholderRun extends PlaceholderRange {
  /** If an earlier compaction has already written the same placeholder batch, this field holds its bytes. */
  readonly ownedBefore: Uint8Array | undefined;
}

export class CompactedBatches {
  readonly #borders: Offset[];
  readonly #emit: (borrowedBatch: Uint8Array) => void;
  #run: PlaceholderRun | undefined;
  #hasChanged = false;

  /** `borders` is a sorted list of offsets. A placeholder batch never crosses one of these offsets. */
  constructor(borders: readonly Offset[], emit: (borrowedBatch: Uint8Array) => void) {
    this.#borders = [...borders];
    this.#emit = emit;
  }

  get hasChanged(): boolean {
    return this.#hasChanged;
  }

  take(borrowedBatch: Uint8Array, compacted: CompactedBatch): void {
    const header = new BatchHeader(borrowedBatch);
    const border = this.#borders[0];
    if (border !== undefined && header.baseOffset >= border) {
      this.#endRun();
      this.#borders.shift();
    }
    if (compacted.type === 'placeholder') return this.#addToRun(header, borrowedBatch);
    this.#endRun();
    if (compacted.type === 'filtered') this.#hasChanged = true;
    this.#emit(compacted.type === 'filtered' ? compacted.ownedBatch : borrowedBatch);
  }

  end(): void {
    this.#endRun();
  }

  #addToRun(header: BatchHeader, borrowedBatch: Uint8Array): void {
    const place: PlaceholderRange = {
      baseOffset: offset(header.baseOffset),
      nextOffset: offset(header.nextOffset),
      leaderEpoch: header.leaderEpoch as LeaderEpoch,
      maxTimestampMs: header.maxTimestampMs,
    };
    const run = this.#run;
    const wasPlaceholder = isPlaceholder(header);
    const goesOn =
      run !== undefined &&
      run.leaderEpoch === place.leaderEpoch &&
      place.nextOffset - run.baseOffset <= placeholderOffsetsMax;
    // The code sets `#hasChanged` here and not in `end`, because some callers read this flag without calling `end`.
    if (goesOn || !wasPlaceholder) this.#hasChanged = true;
    if (!goesOn) {
      this.#endRun();
      this.#run = { ...place, ownedBefore: wasPlaceholder ? Uint8Array.from(borrowedBatch) : undefined };
      return;
    }
    assert(place.baseOffset >= run.nextOffset, 'S13: the offsets of batches must increase', () => ({
      ...place,
      after: run.nextOffset,
    }));
    const maxTimestampMs = Math.max(run.maxTimestampMs, place.maxTimestampMs);
    this.#run = { ...place, baseOffset: run.baseOffset, maxTimestampMs, ownedBefore: undefined };
  }

  #endRun(): void {
    const run = this.#run;
    if (run === undefined) return;
    this.#run = undefined;
    this.#emit(run.ownedBefore ?? placeholderBatch(run));
  }
}
