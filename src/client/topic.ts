/**
 * Typed topics: the conversion between the values of a program and the bytes of records. Strings and numbers have the
 * same format as with Kafka's serializers.
 */
import type { FieldToWrite, NewHeader } from '../record/new-record.ts';
import { describeValue, OdradekError } from './errors.ts';

/**
 * A record to send. The client encodes strings as UTF-8. In a compacted topic, a record with a null value deletes the
 * earlier values of its key.
 */
export interface RecordToSend {
  readonly key?: FieldToWrite | undefined;
  readonly value: FieldToWrite;
  readonly headers?: Readonly<Record<string, FieldToWrite>> | readonly NewHeader[] | undefined;
  /** Timestamp in milliseconds since 1970. The default is the current time. */
  readonly timestampMs?: number | undefined;
  /** Partition of the record. By default, the partitioner of the producer chooses the partition. */
  readonly partition?: number | undefined;
}

export function headerList(headers: NonNullable<RecordToSend['headers']>): readonly NewHeader[] {
  const isList = (given: typeof headers): given is readonly NewHeader[] => Array.isArray(given);
  return isList(headers) ? headers : Object.entries(headers).map(([name, value]) => ({ name, value }));
}

/** Converts the key or the value of records. `encode` and `decode` throw an error if they cannot convert a field. */
export interface Serde<Read, Write = Read> {
  encode(value: Write): FieldToWrite;
  decode(borrowedBytes: Buffer | null): Read;
  /** Optional: decodes the bytes from `start` to `end` of a larger buffer. This avoids a new array for each record. */
  decodeWithin?(borrowedBytes: Buffer, start: number, end: number): Read;
  /**
   * Set this property if `decode` never throws an error, or throws an error only for null. With this property, the
   * consumer decodes a field only when the program reads it. Without this property, the consumer decodes the field
   * before the program gets the record, and passes any error to `onUndecodable`.
   */
  readonly accepts?: 'anything' | 'anything-but-null';
}

/** A schema of any library that supports Standard Schema (standardschema.dev). */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => StandardResult<Output> | Promise<StandardResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type StandardResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly StandardIssue[] };

interface StandardIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/**
 * Reads and writes the bytes of a field unchanged. The program reads a Buffer or null, and can write any Uint8Array or
 * null.
 */
export function bytes(): Serde<Buffer | null, Uint8Array | null> {
  return { encode: (value) => value, decode: (borrowedBytes) => borrowedBytes, accepts: 'anything' };
}

/** Reads and writes text as UTF-8. Invalid bytes are read as U+FFFD. */
export function string(): Serde<string> {
  return {
    encode: (value) => {
      if (typeof value === 'string') return value;
      throw new TypeError(`${String(value)} is not a string`);
    },
    decode: (borrowedBytes) => notNull(borrowedBytes).toString(),
    decodeWithin: (borrowedBytes, start, end) => borrowedBytes.toString('utf8', start, end),
    accepts: 'anything-but-null',
  };
}

/**
 * Adds null to the values that `serde` accepts. Use this function for fields that can be null, such as the value of a
 * tombstone.
 */
export function nullable<Read, Write>(serde: Serde<Read, Write>): Serde<Read | null, Write | null> {
  return {
    encode: (value) => (value === null ? null : serde.encode(value)),
    decode: (borrowedBytes) => (borrowedBytes === null ? null : serde.decode(borrowedBytes)),
    ...(serde.decodeWithin === undefined ? {} : { decodeWithin: serde.decodeWithin.bind(serde) }),
    ...(serde.accepts === undefined ? {} : { accepts: 'anything' }),
  };
}

/** Reads and writes a 32-bit integer in big-endian order. */
export function int32(): Serde<number> {
  return numberOf(4, {
    write: (view, value) => view.setInt32(0, value),
    read: (view) => view.getInt32(0),
    isValid: (value) => (value | 0) === value,
  });
}

/**
 * Reads and writes a 64-bit integer in big-endian order. Numbers beyond 2^53-1 cause an error when the program writes
 * or reads them.
 */
export function int64(): Serde<number> {
  return numberOf(8, {
    write: (view, value) => view.setBigInt64(0, BigInt(value)),
    read: (view) => Number(view.getBigInt64(0)),
    isValid: Number.isSafeInteger,
  });
}

/** Reads and writes a 64-bit floating-point number in big-endian order. */
export function float64(): Serde<number> {
  return numberOf(8, {
    write: (view, value) => view.setFloat64(0, value),
    read: (view) => view.getFloat64(0),
    isValid: () => true,
  });
}

/** Reads and writes JSON without validating it. `Value` is the type that the program expects. */
export function json<Value = unknown>(): Serde<Value>;
/** Reads and writes JSON. The schema checks each value when the program writes or reads the value. */
export function json<Input, Output>(schema: StandardSchema<Input, Output>): Serde<Output, Input>;
export function json(schema?: StandardSchema): Serde<unknown> {
  const parse = (text: string): unknown => {
    const value: unknown = JSON.parse(text);
    return schema === undefined ? value : validated(schema, value);
  };
  return {
    encode: (value) => {
      if (schema !== undefined) validated(schema, value);
      const text = JSON.stringify(value) as string | undefined;
      if (text === undefined) throw new TypeError(`JSON cannot represent the type ${typeof value}`);
      return text;
    },
    decode: (borrowedBytes) => parse(notNull(borrowedBytes).toString()),
    decodeWithin: (borrowedBytes, start, end) => parse(borrowedBytes.toString('utf8', start, end)),
  };
}

function validated(schema: StandardSchema, value: unknown): unknown {
  const result = schema['~standard'].validate(value);
  if (result instanceof Promise)
    throw new TypeError('the schema validates asynchronously, which is not supported; use a synchronous schema');
  if (result.issues === undefined) return result.value;
  const problems = result.issues.map(({ message, path = [] }) => {
    const names = path.map((part) => String(typeof part === 'object' ? part.key : part));
    return names.length === 0 ? message : `${names.join('.')}: ${message}`;
  });
  throw new TypeError(problems.join('; '));
}

interface NumberFormat {
  readonly write: (view: DataView, value: number) => void;
  readonly read: (view: DataView) => number;
  readonly isValid: (value: number) => boolean;
}

function numberOf(length: number, { write, read, isValid }: NumberFormat): Serde<number> {
  const check = (value: number): number => {
    if (typeof value === 'number' && isValid(value)) return value;
    throw new TypeError(`${value} is not a number that fits into ${length} bytes`);
  };
  return {
    encode: (value) => {
      const ownedBytes = new Uint8Array(length);
      write(new DataView(ownedBytes.buffer), check(value));
      return ownedBytes;
    },
    decode: (borrowedBytes) => {
      const { buffer, byteOffset, byteLength } = notNull(borrowedBytes);
      if (byteLength !== length) throw new TypeError(`the field has ${byteLength} bytes instead of ${length}`);
      return check(read(new DataView(buffer, byteOffset)));
    },
  };
}

function notNull(borrowedBytes: Buffer | null): Buffer {
  if (borrowedBytes === null) throw new TypeError('the field is null; use nullable() to allow null');
  return borrowedBytes;
}

/** A topic with the types of its keys and values. Producers and consumers accept a typed topic instead of a name. */
export interface TypedTopic<Key = unknown, Value = unknown, WriteKey = Key, WriteValue = Value> {
  readonly name: string;
  readonly key: Serde<Key, WriteKey>;
  readonly value: Serde<Value, WriteValue>;
}

/** Types of the keys and values of a topic. The default is `bytes()`. */
export interface TopicShape<Key, Value, WriteKey, WriteValue> {
  readonly key?: Serde<Key, WriteKey>;
  readonly value?: Serde<Value, WriteValue>;
}

/**
 * The type that a program can write to a field. If the program reads the field as a Buffer, it can write any
 * Uint8Array.
 */
type Writable<Field> = Field extends Buffer ? Uint8Array : Field;

/**
 * Defines a topic with the types of its keys and values:
 *
 *   const orders = topic('orders', { key: string(), value: json(orderSchema) });
 */
export function topic<
  Key = Buffer | null,
  Value = Buffer | null,
  WriteKey = Writable<Key>,
  WriteValue = Writable<Value>,
>(
  name: string,
  shape: TopicShape<Key, Value, WriteKey, WriteValue> = {},
): TypedTopic<Key, Value, WriteKey, WriteValue> {
  const { key = bytes(), value = bytes() } = shape as TopicShape<unknown, unknown, unknown, unknown>;
  return { name, key, value } as TypedTopic<Key, Value, WriteKey, WriteValue>;
}

export function isTypedTopic(given: unknown): given is TypedTopic {
  const { name, key, value } = (given ?? {}) as Partial<TypedTopic>;
  return typeof name === 'string' && typeof key?.encode === 'function' && typeof value?.encode === 'function';
}

export function asTopic(nameOrTopic: string | TypedTopic): TypedTopic {
  return typeof nameOrTopic === 'string' ? topic(nameOrTopic) : nameOrTopic;
}

/** A record of a typed topic. A program can omit the key if the topic allows null keys. */
export interface TypedRecord<Key, Value> extends Omit<RecordToSend, 'key' | 'value'> {
  readonly key?: Key;
  readonly value: Value;
}

/** Marks a consumed record. `{ ...record }` copies the mark, so `checkRecord` can detect such a copy. */
export const consumedMark: unique symbol = Symbol.for('odradek.consumed');

/**
 * Throws an error if the record is not an object. A program in JavaScript can pass a string instead of a record by
 * mistake. Also rejects a `{ ...record }` copy of a consumed record if the copy lacks `key` or `headers`.
 */
export function checkRecord(given: unknown): void {
  const isObject = typeof given === 'object' && given !== null;
  if (isObject && (!(consumedMark in given) || ('key' in given && 'headers' in given))) return;
  const message = isObject
    ? '{ ...record } does not copy the key and the headers of a consumed record; name the fields: { key: record.key, headers: record.headers, value }'
    : `the record is ${describeValue(given)}; use an object, such as { key: 'u1', value: 'a coat' }`;
  throw new OdradekError({ code: 'invalid-request', message });
}

/**
 * Returns a function that encodes the key and the value of a record. If the topic has no types, the returned function
 * does not change the record.
 */
export function encoderOf(nameOrTopic: string | TypedTopic): (record: RecordToSend) => RecordToSend {
  if (typeof nameOrTopic === 'string') return (record) => record;
  if (!isTypedTopic(nameOrTopic))
    throw new OdradekError({
      code: 'invalid-request',
      message: `the topic is ${describeValue(nameOrTopic)}; pass the topic first and the data second, such as send('orders', { key: 'u1', value: 'a coat' }) or sendMany('orders', records)`,
    });
  const { name, key, value } = nameOrTopic;
  const encode = (field: 'key' | 'value', serde: Serde<unknown>, given: unknown): FieldToWrite => {
    try {
      return serde.encode(given);
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      const message = `cannot send a record to ${name}: the record ${field} does not have the type that the topic defines: ${why}`;
      throw new OdradekError({ code: 'invalid-request', message, facts: { topic: name, field }, cause });
    }
  };
  return (record) => {
    checkRecord(record);
    return {
      ...record,
      // `...record` does not copy these fields of a consumed record, because they are getters.
      headers: record.headers,
      timestampMs: record.timestampMs,
      key: record.key === undefined && key.accepts === 'anything' ? null : encode('key', key, record.key),
      value: encode('value', value, record.value),
    };
  };
}

export type AnyIterable<Item> = Iterable<Item> | AsyncIterable<Item>;

/** Returns the converted items. The function calls `map` for an item only when the caller requests this item. */
export function mapEach<Item, Mapped>(items: AnyIterable<Item>, map: (item: Item) => Mapped): AnyIterable<Mapped> {
  async function* mapAsync(source: AsyncIterable<Item>): AsyncGenerator<Mapped, void, undefined> {
    for await (const item of source) yield map(item);
  }
  function* mapSync(source: Iterable<Item>): Generator<Mapped, void, undefined> {
    for (const item of source) yield map(item);
  }
  return Symbol.asyncIterator in items ? mapAsync(items) : mapSync(items);
}
