/**
 * Tests of the conversion between values and bytes.
 */
import { describe, expect, test } from 'vitest';
import {
  bytes,
  encoderOf,
  float64,
  int32,
  int64,
  json,
  nullable,
  string,
  topic,
  type Serde,
  type StandardSchema,
} from '../../src/client/topic.ts';

function roundTrip<Value>(serde: Serde<Value>, value: Value): Value {
  const written = serde.encode(value);
  return serde.decode(written === null ? null : Buffer.from(written as Uint8Array));
}

/** A schema like those of zod and other libraries. */
const order: StandardSchema<{ readonly total: string }, { readonly total: number }> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) => {
      const total = Number((value as { total?: unknown }).total);
      return Number.isFinite(total) ? { value: { total } } : { issues: [{ message: 'is no number', path: ['total'] }] };
    },
  },
};

describe('client serdes', () => {
  test('return the value that was written', () => {
    expect(roundTrip(string(), 'grüße 🧵')).toBe('grüße 🧵');
    expect(roundTrip(int32(), -(2 ** 31))).toBe(-(2 ** 31));
    expect(roundTrip(int64(), -Number.MAX_SAFE_INTEGER)).toBe(-Number.MAX_SAFE_INTEGER);
    expect(roundTrip(float64(), 0.1)).toBe(0.1);
    expect(roundTrip(json(), { a: [1, null] })).toEqual({ a: [1, null] });
    expect(roundTrip(nullable(string()), null)).toBe(null);
    expect([bytes().encode(null), bytes().decode(null)]).toEqual([null, null]);
  });

  test('write numbers like the Kafka serializers', () => {
    expect(int32().encode(258)).toEqual(Uint8Array.of(0, 0, 1, 2));
    expect(int64().encode(-2)).toEqual(Uint8Array.of(255, 255, 255, 255, 255, 255, 255, 254));
  });

  test('reject values that they cannot write or read, and say why', () => {
    expect(() => int32().encode(1.5)).toThrow('1.5 is not a number that fits into 4 bytes');
    expect(() => int64().decode(Buffer.alloc(4))).toThrow('the field has 4 bytes instead of 8');
    expect(() => int64().decode(Buffer.of(127, 0, 0, 0, 0, 0, 0, 0))).toThrow('not a number that fits');
    expect(() => string().decode(null)).toThrow('use nullable() to allow null');
    expect(() => json().encode(undefined)).toThrow('JSON cannot represent the type undefined');
  });

  test('a schema checks on write and on read, and may convert the value on read', () => {
    const serde = json(order);
    expect(serde.encode({ total: '7' })).toBe('{"total":"7"}');
    expect(serde.decode(Buffer.from('{"total":"7"}'))).toEqual({ total: 7 });
    expect(() => serde.encode({ total: 'much' })).toThrow('total: is no number');
    expect(() => serde.decode(Buffer.from('{}'))).toThrow('total: is no number');
  });

  test('a record that does not match its topic schema is rejected with the invalid field', () => {
    const encode = encoderOf(topic('orders', { key: string(), value: json(order) }));
    expect(() => encode({ value: '{}' })).toThrow(
      'cannot send a record to orders: the record key does not have the type that the topic defines',
    );
    expect(encoderOf(topic('orders'))({ value: 'as it is' })).toMatchObject({ key: null, value: 'as it is' });
  });
});
