/**
 * Reads the records of a batch in place, and creates no object for a record. Example:
 *
 *   while (cursor.next()) use(cursor.offset, cursor.borrowedKey, cursor.borrowedValue);
 *   if (cursor.problem !== undefined) skipRestOfBatch();
 *
 * The broker does not check the records that a producer sends, so a batch with a valid checksum can contain invalid
 * records. The cursor therefore compares each length and count with the number of remaining bytes.
 * `decompressRecords` creates the cursor.
 */
import { offset, type Offset } from '../base/positions.ts';
import type { BatchHeader } from './header.ts';
import { VarintReader } from './varint.ts';

/**
 * A range of unreadable records in a batch, from `firstOffset` to `lastOffset`. The records before `firstOffset` are
 * valid.
 */
export interface UnreadableRecords {
  readonly type: 'garbage-records' | 'decompressed-too-large' | 'codec-missing';
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  readonly why: string;
}

/** The name and the value are views into the batch. */
export interface BorrowedHeader<Bytes extends Uint8Array = Uint8Array> {
  readonly name: Bytes;
  readonly value: Bytes | null;
}

/**
 * Minimum size of a record: one byte each for the record length, the attributes, the timestamp delta, the offset delta,
 * the key length, the value length and the header count.
 */
export const recordBytesMin = 7;
const headerBytesMin = 2;
const nullLength = -1;

export class RecordCursor {
  readonly #bytes: Uint8Array;
  readonly #reader: VarintReader;
  readonly #baseOffset: number;
  readonly #lastOffset: Offset;
  readonly #lastOffsetDelta: number;
  readonly #baseTimestampMs: number;
  readonly #appendTimeMs: number | undefined;
  readonly #recordCount: number;
  #readCount = 0;
  #why: string | undefined;

  /** Offset of the current record minus the base offset of the batch; -1 before the first record. */
  #offsetDelta = -1;
  startAt = 0;
  timestampMs = 0;
  keyStart = 0;
  /** Length of the key in bytes, or -1 if the key is null. `valueBytes` is the length of the value. */
  keyBytes = nullLength;
  valueStart = 0;
  valueBytes = nullLength;
  headerCount = 0;
  /** Leader epoch in the header of the batch. */
  readonly leaderEpoch: number;

  /** The keys and values that the cursor returns are views into `borrowedRecords`. */
  constructor(header: BatchHeader, borrowedRecords: Uint8Array) {
    this.#bytes = borrowedRecords;
    this.#reader = new VarintReader(borrowedRecords);
    this.leaderEpoch = header.leaderEpoch;
    this.#baseOffset = header.baseOffset;
    this.#lastOffsetDelta = header.lastOffsetDelta;
    this.#baseTimestampMs = header.baseTimestampMs;
    this.#appendTimeMs = header.hasAppendTime ? header.maxTimestampMs : undefined;
    this.#recordCount = header.recordCount;
    this.#lastOffset = offset(header.baseOffset + header.lastOffsetDelta);
  }

  /**
   * Moves the cursor to the next record. Returns false at the end of the batch, or if the next record is invalid
   * (`problem`).
   */
  next(): boolean {
    if (this.#why !== undefined || this.#readCount === this.#recordCount) return false;
    this.#why = this.#readRecord();
    if (this.#why !== undefined) return false;
    this.#readCount += 1;
    return true;
  }

  get problem(): UnreadableRecords | undefined {
    if (this.#why === undefined) return undefined;
    const firstOffset = offset(this.#baseOffset + this.#offsetDelta + 1);
    return { type: 'garbage-records', firstOffset, lastOffset: this.#lastOffset, why: this.#why };
  }

  get offset(): Offset {
    // This offset is a valid number, because `frameBatch` has checked the last offset of the batch.
    return (this.#baseOffset + this.#offsetDelta) as Offset;
  }

  get hasKey(): boolean {
    return this.keyBytes !== nullLength;
  }

  get borrowedKey(): Uint8Array | null {
    return this.#field(this.keyStart, this.keyBytes);
  }

  get hasValue(): boolean {
    return this.valueBytes !== nullLength;
  }

  get borrowedValue(): Uint8Array | null {
    return this.#field(this.valueStart, this.valueBytes);
  }

  borrowedHeaders(): BorrowedHeader[] {
    return headersAt(this.#bytes, this.valueStart + Math.max(0, this.valueBytes));
  }

  get borrowedRecords(): Uint8Array {
    return this.#bytes;
  }

  /** Returns the timestamp of the record that begins at `startAt`. */
  timestampMsAt(startAt: number): number {
    if (this.#appendTimeMs !== undefined) return this.#appendTimeMs;
    const reader = new VarintReader(this.#bytes, startAt);
    reader.read();
    reader.skip(1);
    return this.#baseTimestampMs + reader.readLarge();
  }

  /** Returns the position and length of the key in the record that begins at `startAt`. */
  keyAt(startAt: number): { readonly start: number; readonly bytes: number } {
    const reader = new VarintReader(this.#bytes, startAt);
    reader.read();
    reader.skip(1);
    reader.readLarge();
    reader.read();
    const bytes = reader.read();
    return { start: reader.at, bytes };
  }

  #field(start: number, bytes: number): Uint8Array | null {
    return fieldAt(this.#bytes, start, bytes);
  }

  /**
   * Reads the fields of the next record. If this record is invalid, the method returns a sentence that describes the
   * problem, and the cursor stays at the previous record.
   */
  #readRecord(): string | undefined {
    const reader = this.#reader;
    const startAt = reader.at;
    const bodyBytes = reader.read();
    const end = reader.at + bodyBytes;
    const isLast = this.#readCount === this.#recordCount - 1;
    if (bodyBytes < recordBytesMin - 1 || end > this.#bytes.length)
      return 'a record extends beyond the end of the batch';
    if (isLast && end !== this.#bytes.length) return 'the last record ends before the end of the batch';
    reader.skip(1); // The reader ignores the attributes of a record.
    const timestampDelta = reader.readLarge();
    const offsetDelta = reader.read();
    // Each record has a higher offset than the previous one, so enough offsets must remain for the rest of the batch.
    const offsetDeltaMax = this.#lastOffsetDelta - (this.#recordCount - this.#readCount - 1);
    if (offsetDelta <= this.#offsetDelta || offsetDelta > offsetDeltaMax)
      return 'the offsets of the records are not in order';
    const keyBytes = reader.read();
    const keyStart = reader.at;
    if (keyBytes < nullLength || keyBytes > end - keyStart) return 'a key extends beyond the end of its record';
    if (keyBytes > 0) reader.skip(keyBytes);
    const valueBytes = reader.read();
    const valueStart = reader.at;
    if (valueBytes < nullLength || valueBytes > end - valueStart) return 'a value extends beyond the end of its record';
    if (valueBytes > 0) reader.skip(valueBytes);
    const headerCount = reader.read();
    const headersStart = reader.at;
    if (headerCount < 0 || headerCount * headerBytesMin > end - headersStart)
      return 'the header count of a record is too large';
    if (!this.#skipHeaders(headerCount, end) || reader.at !== end)
      return 'the headers of a record do not end where the record ends';
    const timestampMs = this.#appendTimeMs ?? this.#baseTimestampMs + timestampDelta;
    if (!Number.isSafeInteger(timestampMs)) return 'a timestamp exceeds 2^53-1';
    this.startAt = startAt;
    this.#offsetDelta = offsetDelta;
    this.timestampMs = timestampMs;
    this.keyStart = keyStart;
    this.keyBytes = keyBytes;
    this.valueStart = valueStart;
    this.valueBytes = valueBytes;
    this.headerCount = headerCount;
    return undefined;
  }

  #skipHeaders(count: number, end: number): boolean {
    const reader = this.#reader;
    for (let left = count; left > 0; left -= 1) {
      const nameBytes = reader.read();
      if (nameBytes < 0 || nameBytes > end - reader.at) return false;
      reader.skip(nameBytes);
      const valueBytes = reader.read();
      if (valueBytes < nullLength || valueBytes > end - reader.at) return false;
      if (valueBytes > 0) reader.skip(valueBytes);
    }
    return true;
  }
}

/**
 * Returns a key, header name or value as a view into `borrowedBytes`. The view has the same type as `borrowedBytes`:
 * Buffer or Uint8Array.
 */
export function fieldAt<Bytes extends Uint8Array>(borrowedBytes: Bytes, start: number, length: number): Bytes | null {
  return length === nullLength ? null : (borrowedBytes.subarray(start, start + length) as Bytes);
}

/** Returns the headers of a record. `start` is the position directly after the record's value. */
export function headersAt<Bytes extends Uint8Array>(borrowedBytes: Bytes, start: number): BorrowedHeader<Bytes>[] {
  const headers: BorrowedHeader<Bytes>[] = [];
  const reader = new VarintReader(borrowedBytes, start);
  const count = reader.read();
  while (headers.length < count) {
    const nameBytes = reader.read();
    const name = borrowedBytes.subarray(reader.at, reader.skip(nameBytes)) as Bytes;
    const valueBytes = reader.read();
    const value = fieldAt(borrowedBytes, reader.at, valueBytes);
    if (value !== null) reader.skip(valueBytes);
    headers.push({ name, value });
  }
  return headers;
}
