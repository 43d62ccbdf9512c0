/**
 * A record that a consumer returns to the program. A record refers to the bytes of its batch, and decodes a field when
 * the program reads the field. A batch therefore stays in memory as long as the program keeps one of its records.
 */
import type { LeaderEpoch } from '../../base/positions.ts';
import { fieldAt, headersAt, type RecordCursor } from '../../record/cursor.ts';
import type { TopicPartition } from '../topic-partition.ts';
import { consumedMark, type Serde, type TypedTopic } from '../topic.ts';

export interface ConsumedHeader {
  readonly name: string;
  readonly value: Buffer | null;
}

export class BatchSource<Key = unknown, Value = unknown> {
  readonly topic: TypedTopic<Key, Value>;
  readonly place: TopicPartition;
  readonly cursor: RecordCursor;
  /**
   * The bytes of the records, as a Buffer. All fields of the records are views into this Buffer.
   * `cursor.borrowedRecords` contains the same bytes, but is not always a Buffer.
   */
  readonly borrowedBuffer: Buffer;

  constructor(topic: TypedTopic<Key, Value>, place: TopicPartition, cursor: RecordCursor) {
    const { buffer, byteOffset, byteLength } = cursor.borrowedRecords;
    this.topic = topic;
    this.place = place;
    this.cursor = cursor;
    this.borrowedBuffer = Buffer.from(buffer, byteOffset, byteLength);
  }
}

const notDecoded = Symbol('not decoded');

/** A record that a consumer has read. The fields of a record are getters, so `{ ...record }` copies only `offset`. */
export class ConsumedRecord<Key = unknown, Value = unknown> {
  readonly offset: number;
  readonly [consumedMark] = true;
  readonly #source: BatchSource<Key, Value>;
  readonly #startAt: number;
  readonly #valueStart: number;
  readonly #valueBytes: number;
  #key: Key | typeof notDecoded = notDecoded;
  #value: Value | typeof notDecoded = notDecoded;

  constructor(source: BatchSource<Key, Value>) {
    const { cursor } = source;
    this.offset = cursor.offset;
    this.#source = source;
    this.#startAt = cursor.startAt;
    this.#valueStart = cursor.valueStart;
    this.#valueBytes = cursor.valueBytes;
  }

  get topic(): string {
    return this.#source.topic.name;
  }

  get partition(): number {
    return this.#source.place.partition;
  }

  /**
   * Timestamp in milliseconds since 1970. The topic config `message.timestamp.type` decides whether the producer or the
   * broker sets the timestamp.
   */
  get timestampMs(): number {
    return this.#source.cursor.timestampMsAt(this.#startAt);
  }

  /** Epoch of the partition leader that wrote the record. */
  get leaderEpoch(): LeaderEpoch {
    // The fetcher has rejected batches with a negative epoch.
    return this.#source.cursor.leaderEpoch as LeaderEpoch;
  }

  /**
   * Returns true if the consumer read the record during the assignment that `place` identifies. Each assignment of a
   * partition creates a new `place` object.
   */
  isFrom(place: TopicPartition): boolean {
    return this.#source.place === place;
  }

  /** In a topic without types, the key is a Buffer or null. `String(record.key)` returns its text. */
  get key(): Key {
    if (this.#key === notDecoded) {
      const { start, bytes } = this.#source.cursor.keyAt(this.#startAt);
      this.#key = decodeAt(this.#source.topic.key, this.#source, start, bytes);
    }
    return this.#key;
  }

  /** In a topic without types, the value is a Buffer or null. `String(record.value)` returns its text. */
  get value(): Value {
    if (this.#value === notDecoded)
      this.#value = decodeAt(this.#source.topic.value, this.#source, this.#valueStart, this.#valueBytes);
    return this.#value;
  }

  /** The original bytes of the key, without decoding. */
  get keyBytes(): Buffer | null {
    const { cursor, borrowedBuffer } = this.#source;
    const { start, bytes } = cursor.keyAt(this.#startAt);
    return fieldAt(borrowedBuffer, start, bytes);
  }

  get isKeyNull(): boolean {
    return this.#source.cursor.keyAt(this.#startAt).bytes < 0;
  }

  get isValueNull(): boolean {
    return this.#valueBytes < 0;
  }

  /** The original bytes of the value, without decoding. */
  get valueBytes(): Buffer | null {
    return fieldAt(this.#source.borrowedBuffer, this.#valueStart, this.#valueBytes);
  }

  /** Headers in their original order. Several headers can have the same name. */
  get headers(): readonly ConsumedHeader[] {
    const headersStart = this.#valueStart + Math.max(0, this.#valueBytes);
    return headersAt(this.#source.borrowedBuffer, headersStart).map(({ name, value }) => ({
      name: name.toString(),
      value,
    }));
  }

  /** Returns all fields of the record, for logs and tests. */
  toJSON(): object {
    const { topic, partition, offset, timestampMs, key, value, headers } = this;
    return { topic, partition, offset, timestampMs, key, value, headers };
  }

  /** Returns the object that `console.log` prints for a record in Node.js. */
  [Symbol.for('nodejs.util.inspect.custom')](): object {
    return this.toJSON();
  }
}

function decodeAt<Value>(serde: Serde<Value>, source: BatchSource, start: number, bytes: number): Value {
  return bytes >= 0 && serde.decodeWithin !== undefined
    ? serde.decodeWithin(source.borrowedBuffer, start, start + bytes)
    : serde.decode(fieldAt(source.borrowedBuffer, start, bytes));
}
