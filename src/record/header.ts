/**
 * The layout of a batch: Kafka's RecordBatch, version 2. All integers of a batch are big-endian, and signed except for
 * the checksum.
 *
 *   0        8        12       16      17       21           23           27          35          43         51
 *   +--------+--------+--------+-------+--------+------------+------------+-----------+-----------+----------+---------
 *   | base   | length | leader | magic | crc32c | attributes | last       | base      | max       | producer | producer
 *   | offset |        | epoch  | (= 2) |        |            | offset     | timestamp | timestamp | id       | epoch
 *   | 8      | 4      | 4      | 1     | 4      | 2          | delta 4    | 8         | 8         | 8        | 2
 *   +--------+--------+--------+-------+--------+------------+------------+-----------+-----------+----------+---------
 *
 *   53         57       61
 *   +----------+--------+--------------------------------------------------------
 *   | base     | record | records, compressed together if attributes name a codec
 *   | sequence | count  |
 *   | 4        | 4      |
 *   +----------+--------+--------------------------------------------------------
 *
 * The field `length` counts the bytes after the field itself. The checksum covers all bytes after the checksum field.
 * The base offset and the leader epoch are before the checksum, so the leader can write them without calculating a new
 * checksum. The storage layer has a separate checksum for the base offset and the leader epoch.
 *
 * Attributes, starting with the lowest bit:
 *
 *   0-2 codec   3 append timestamps   4 transactional   5 control   6 has a delete horizon   7-15 zero
 *
 * Format of a record. The attributes are one byte, and all other integers are zigzag varints:
 *
 *   length | attributes 1 (= 0) | timestamp delta | offset delta | key length, key | value length, value |
 *   header count, per header: name length, name, value length, value
 *
 * A length of -1 stands for null, which differs from an empty string. Header names are never null.
 */
import { assert } from '../base/assert.ts';
import type { LeaderEpoch, Offset } from '../base/positions.ts';
import { crc32c } from './crc32c.ts';

export const batchHeaderBytes = 61;
/**
 * Number of bytes at the start of a batch that the batch checksum does not cover. The leader changes some of these
 * bytes.
 */
export const assignedPrefixBytes = 17;
export const batchMagic = 2;

/** Number of bytes that the field `length` does not count: the base offset and the field itself. */
export const bytesBeforeLength = 12;

export const position = {
  baseOffset: 0,
  length: 8,
  leaderEpoch: 12,
  magic: 16,
  checksum: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  recordCount: 57,
} as const;

export const checksummedFrom = position.attributes;

export const attribute = {
  codecMask: 0x07,
  appendTime: 0x08,
  transactional: 0x10,
  control: 0x20,
  deleteHorizon: 0x40,
  reservedMask: 0xff80,
} as const;

/** Value of the field `leader epoch` until the leader writes its epoch into the batch. */
export const noLeaderEpoch = -1;
/** Producer id, epoch and sequence number in a batch from a non-idempotent producer. */
export const noProducer = -1;

// These functions read and write an eight-byte integer as two four-byte integers, because the functions of `DataView`
// for eight-byte integers take twice as long.

const twoTo32 = 2 ** 32;

/**
 * Reads an eight-byte integer. Returns NaN for values above 2^53-1, because a JavaScript number may not represent them
 * exactly. The range checks of the callers reject NaN.
 */
export function readInt64(fields: DataView, at: number): number {
  const value = fields.getInt32(at) * twoTo32 + fields.getUint32(at + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

export function writeInt64(fields: DataView, at: number, value: number): void {
  assert(Number.isSafeInteger(value), 'an eight-byte field must contain an integer between -2^53 and 2^53', () => ({
    value,
  }));
  const high = Math.floor(value / twoTo32);
  fields.setInt32(at, high);
  fields.setUint32(at + 4, value - high * twoTo32);
}

/**
 * Reads and writes the fields of a batch header. The bytes may be damaged or malicious. This class does not check the
 * bytes, so the caller must first call `frameBatch`.
 */
export class BatchHeader {
  readonly #bytes: Uint8Array;
  readonly #fields: DataView;

  /** The object does not copy `borrowedBytes`: each property reads its value from these bytes. */
  constructor(borrowedBytes: Uint8Array, at = 0) {
    assert(at >= 0 && borrowedBytes.length - at >= batchHeaderBytes, 'the buffer must contain a whole batch header');
    this.#bytes = borrowedBytes;
    this.#fields = new DataView(borrowedBytes.buffer, borrowedBytes.byteOffset + at);
  }

  /** All eight-byte fields return NaN if their value is above 2^53-1. */
  get baseOffset(): number {
    return readInt64(this.#fields, position.baseOffset);
  }

  get lastOffset(): number {
    return this.baseOffset + this.lastOffsetDelta;
  }

  get nextOffset(): number {
    return this.lastOffset + 1;
  }

  get sizeBytes(): number {
    return bytesBeforeLength + this.#fields.getInt32(position.length);
  }

  get leaderEpoch(): number {
    return this.#fields.getInt32(position.leaderEpoch);
  }

  get magic(): number {
    return this.#fields.getInt8(position.magic);
  }

  get checksum(): number {
    return this.#fields.getUint32(position.checksum);
  }

  get attributes(): number {
    return this.#fields.getUint16(position.attributes);
  }

  /** Number of the codec, from 0 to 7; `compression/codecs.ts` has the names. */
  get codecNumber(): number {
    return this.attributes & attribute.codecMask;
  }

  /**
   * True if the batch uses Kafka's LogAppendTime: the broker wrote the timestamp, and `maxTimestamp` is the timestamp
   * of every record.
   */
  get hasAppendTime(): boolean {
    return (this.attributes & attribute.appendTime) !== 0;
  }

  get isTransactional(): boolean {
    return (this.attributes & attribute.transactional) !== 0;
  }

  get isControl(): boolean {
    return (this.attributes & attribute.control) !== 0;
  }

  /**
   * True if the field `baseTimestamp` contains the earliest time at which compaction may delete the tombstones of the
   * batch.
   */
  get hasDeleteHorizon(): boolean {
    return (this.attributes & attribute.deleteHorizon) !== 0;
  }

  get lastOffsetDelta(): number {
    return this.#fields.getInt32(position.lastOffsetDelta);
  }

  get baseTimestampMs(): number {
    return readInt64(this.#fields, position.baseTimestamp);
  }

  get maxTimestampMs(): number {
    return readInt64(this.#fields, position.maxTimestamp);
  }

  get producerId(): number {
    return readInt64(this.#fields, position.producerId);
  }

  get producerEpoch(): number {
    return this.#fields.getInt16(position.producerEpoch);
  }

  get baseSequence(): number {
    return this.#fields.getInt32(position.baseSequence);
  }

  get recordCount(): number {
    return this.#fields.getInt32(position.recordCount);
  }

  /** The records of the batch, which may be compressed. The batch must be complete. */
  get borrowedPayload(): Uint8Array {
    return this.#wholeBatch().subarray(batchHeaderBytes);
  }

  checksumMatches(): boolean {
    return this.checksum === this.#computeChecksum();
  }

  /** Writes the base offset and the leader epoch. The checksum does not cover these two fields. */
  assign({ baseOffset, leaderEpoch }: { baseOffset: Offset; leaderEpoch: LeaderEpoch }): void {
    writeInt64(this.#fields, position.baseOffset, baseOffset);
    this.#fields.setInt32(position.leaderEpoch, leaderEpoch);
  }

  /**
   * Sets the batch's LogAppendTime and calculates a new checksum. The caller must first verify the old checksum.
   * Otherwise, the new checksum could hide damaged bytes.
   */
  setAppendTime(appendTimeMs: number): void {
    assert(
      Number.isSafeInteger(appendTimeMs) && appendTimeMs >= 0,
      'an append time must be a valid number of milliseconds since 1970',
    );
    this.#fields.setUint16(position.attributes, this.attributes | attribute.appendTime);
    writeInt64(this.#fields, position.maxTimestamp, appendTimeMs);
    this.#fields.setUint32(position.checksum, this.#computeChecksum());
  }

  /**
   * Sets the producer fields and calculates a new checksum. The batch must be complete. If the batch comes from a
   * client, the caller must have verified the old checksum.
   */
  setProducer({ id, epoch, baseSequence }: { id: number; epoch: number; baseSequence: number }): void {
    writeInt64(this.#fields, position.producerId, id);
    this.#fields.setInt16(position.producerEpoch, epoch);
    this.#fields.setInt32(position.baseSequence, baseSequence);
    this.#fields.setUint32(position.checksum, this.#computeChecksum());
  }

  /**
   * Marks the batch as transactional, which makes its checksum wrong. The caller must then call `setProducer` to
   * calculate the new checksum.
   */
  setTransactional(): void {
    this.#fields.setUint16(position.attributes, this.attributes | attribute.transactional);
  }

  #computeChecksum(): number {
    return crc32c(this.#wholeBatch().subarray(checksummedFrom));
  }

  #wholeBatch(): Uint8Array {
    const start = this.#fields.byteOffset - this.#bytes.byteOffset;
    const end = start + this.sizeBytes;
    const isComplete = end >= start + batchHeaderBytes && end <= this.#bytes.length;
    assert(isComplete, 'the batch must be complete', () => ({ start, end, bytes: this.#bytes.length }));
    return this.#bytes.subarray(start, end);
  }
}
