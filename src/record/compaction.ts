/**
 * Placeholder batches and filtered batches, which replace batches during compaction. A placeholder batch is a header
 * without records. One placeholder batch covers the offsets of one or many removed batches, so that the offsets of the
 * log have no gaps.
 */
import { assert } from '../base/assert.ts';
import type { LeaderEpoch, Offset } from '../base/positions.ts';
import type { Result } from '../base/result.ts';
import { findCodec, findCodecName } from './compression/codecs.ts';
import { crc32c } from './crc32c.ts';
import type { RecordCursor, UnreadableRecords } from './cursor.ts';
import { decompressedBytes, decompressRecords } from './decompress.ts';
import {
  attribute,
  BatchHeader,
  batchHeaderBytes,
  batchMagic,
  bytesBeforeLength,
  checksummedFrom,
  noProducer,
  position,
  writeInt64,
} from './header.ts';

export interface PlaceholderRange {
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  /** Largest timestamp of the removed batches, for retention and lookups by time. */
  readonly maxTimestampMs: number;
}

/**
 * Maximum number of offsets in a placeholder batch. The header contains the difference between the last and the first
 * offset as a signed 32-bit integer.
 */
export const placeholderOffsetsMax = 2 ** 31;

export function placeholderBatch({
  baseOffset,
  nextOffset,
  leaderEpoch,
  maxTimestampMs,
}: PlaceholderRange): Uint8Array {
  const offsetCount = nextOffset - baseOffset;
  assert(
    offsetCount > 0 && offsetCount <= placeholderOffsetsMax,
    'a placeholder batch must contain between 1 and 2^31 offsets',
    { baseOffset, nextOffset },
  );
  const ownedBatch = new Uint8Array(batchHeaderBytes);
  const fields = new DataView(ownedBatch.buffer);
  fields.setInt32(position.length, batchHeaderBytes - bytesBeforeLength);
  fields.setInt8(position.magic, batchMagic);
  fields.setInt32(position.lastOffsetDelta, offsetCount - 1);
  writeInt64(fields, position.baseTimestamp, maxTimestampMs);
  writeInt64(fields, position.maxTimestamp, maxTimestampMs);
  writeInt64(fields, position.producerId, noProducer);
  fields.setInt16(position.producerEpoch, noProducer);
  fields.setInt32(position.baseSequence, noProducer);
  fields.setUint32(position.checksum, crc32c(ownedBatch.subarray(checksummedFrom)));
  new BatchHeader(ownedBatch).assign({ baseOffset, leaderEpoch });
  return ownedBatch;
}

/**
 * Returns true if the batch only covers the offsets of removed batches. An empty batch with a producer id is not a
 * placeholder. Compaction keeps such an empty batch to preserve the last sequence number of the producer.
 */
export function isPlaceholder({ recordCount, producerId, isControl }: BatchHeader): boolean {
  return recordCount === 0 && producerId === noProducer && !isControl;
}

/**
 * Returns the part of a placeholder batch that starts at the offset `from`. Replicas compact their logs independently,
 * so their batch boundaries can differ. A follower can therefore request an offset within a placeholder batch of the
 * leader.
 */
export function placeholderFrom(placeholder: BatchHeader, from: Offset): Uint8Array {
  assert(isPlaceholder(placeholder) && from >= placeholder.baseOffset, 'only a placeholder batch may be split', {
    from,
  });
  return placeholderBatch({
    baseOffset: from,
    nextOffset: placeholder.nextOffset as Offset,
    leaderEpoch: placeholder.leaderEpoch as LeaderEpoch,
    maxTimestampMs: placeholder.maxTimestampMs,
  });
}

// In a filtered batch, the remaining records have the same bytes and offsets as before, and the header has the same
// producer and timestamps. Each call of `BatchFilter.step` filters a limited number of records, so that a large batch
// does not block the event loop.

export type FilteredBatch =
  | { readonly type: 'same' }
  | { readonly type: 'filtered'; readonly ownedBatch: Uint8Array; readonly recordCount: number }
  /** The records cannot be decoded, so compaction keeps all of them. */
  | { readonly type: 'unreadable'; readonly problem: UnreadableRecords };

const same: FilteredBatch = { type: 'same' };

export class BatchFilter {
  readonly #header: BatchHeader;
  readonly #borrowedBatch: Uint8Array;
  readonly #keepsRecord: (record: RecordCursor) => boolean;
  readonly #records: Result<RecordCursor, UnreadableRecords>;
  readonly #retained: Uint8Array[] = [];
  #recordCount = 0;
  /**
   * Position of the first record that the filter keeps but has not copied yet, or -1 if there is none. The filter
   * copies adjacent records in one operation.
   */
  #runStart = -1;

  /** `borrowedBatch` must be the complete batch that `header` describes, with a valid checksum. */
  constructor(header: BatchHeader, borrowedBatch: Uint8Array, keeps: (record: RecordCursor) => boolean) {
    this.#header = header;
    this.#borrowedBatch = borrowedBatch;
    this.#keepsRecord = keeps;
    this.#records = decompressRecords(header);
  }

  get unpackedBytes(): number {
    return decompressedBytes(this.#header, this.#records);
  }

  /** Filters the next `recordsMax` records. Returns undefined until all records of the batch are filtered. */
  step(recordsMax: number): FilteredBatch | undefined {
    if (!this.#records.ok) return { type: 'unreadable', problem: this.#records.problem };
    const cursor = this.#records.value;
    for (let left = recordsMax; cursor.next(); left -= 1) {
      this.#scanRecords(cursor);
      if (left === 1) return undefined;
    }
    return cursor.problem === undefined ? this.#end(cursor) : { type: 'unreadable', problem: cursor.problem };
  }

  #scanRecords(cursor: RecordCursor): void {
    if (this.#keepsRecord(cursor)) {
      this.#recordCount += 1;
      if (this.#runStart < 0) this.#runStart = cursor.startAt;
    } else if (this.#runStart >= 0) {
      this.#retained.push(cursor.borrowedRecords.subarray(this.#runStart, cursor.startAt));
      this.#runStart = -1;
    }
  }

  #end({ borrowedRecords }: RecordCursor): FilteredBatch {
    const recordCount = this.#recordCount;
    if (recordCount === this.#header.recordCount) return same;
    if (this.#runStart >= 0) this.#retained.push(borrowedRecords.subarray(this.#runStart));
    const ownedBatch = rewrite(this.#header, this.#borrowedBatch, { kept: this.#retained, recordCount });
    return { type: 'filtered', ownedBatch, recordCount };
  }
}

function rewrite(
  header: BatchHeader,
  borrowedBatch: Uint8Array,
  { kept, recordCount }: { readonly kept: readonly Uint8Array[]; readonly recordCount: number },
): Uint8Array {
  const plain = Buffer.concat(kept);
  const codec = findCodecName(header.codecNumber);
  const compressed = codec === undefined || codec === 'none' ? undefined : findCodec(codec)?.compress(plain);
  // An empty batch has no payload, so it is not compressed.
  const isCompressed = compressed !== undefined && recordCount > 0 && compressed.length < plain.length;
  const payload = isCompressed ? compressed : plain;
  const ownedBatch = new Uint8Array(batchHeaderBytes + payload.length);
  ownedBatch.set(borrowedBatch.subarray(0, batchHeaderBytes));
  ownedBatch.set(payload, batchHeaderBytes);
  const fields = new DataView(ownedBatch.buffer);
  fields.setInt32(position.length, ownedBatch.length - bytesBeforeLength);
  if (!isCompressed) fields.setUint16(position.attributes, header.attributes & ~attribute.codecMask);
  fields.setInt32(position.recordCount, recordCount);
  fields.setUint32(position.checksum, crc32c(ownedBatch.subarray(checksummedFrom)));
  assert(
    recordCount > 0 || ownedBatch.length === batchHeaderBytes,
    'a batch without records must consist only of its header',
  );
  return ownedBatch;
}
