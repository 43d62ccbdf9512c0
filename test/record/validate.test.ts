import { describe, expect, test } from 'vitest';
import { position } from '../../src/record/header.ts';
import { checkProducedBatch, type ProduceBatchProblem, type ProduceRules } from '../../src/record/validate.ts';
import { batchOf, plainRecords, withNewChecksum, someTimeMs, withBitFlipped } from './batch-fixture.ts';

const rules: ProduceRules = {
  batchBytesMax: 1024 * 1024,
  mayBeTransactional: false,
  mayBeControl: false,
  producerTimes: { nowMs: someTimeMs, aheadMsMax: 3_600_000, behindMsMax: Infinity },
};
const producer = { id: 12, epoch: 0, baseSequence: 0 };
const good = batchOf(plainRecords(3), { producer });

function refusalOf(batch: Uint8Array, changes: Partial<ProduceRules> = {}): ProduceBatchProblem | undefined {
  const checked = checkProducedBatch(batch, { ...rules, ...changes });
  return checked.ok ? undefined : checked.problem;
}

/** A valid batch with changed header fields and a correct checksum. */
function changedBatch(change: (fields: DataView) => void, from = good): Uint8Array {
  const batch = Uint8Array.from(from);
  change(new DataView(batch.buffer));
  return withNewChecksum(batch);
}

test('a valid batch is accepted, compressed or not, idempotent or not', () => {
  expect(checkProducedBatch(good, rules)).toMatchObject({ ok: true, value: { recordCount: 3 } });
  for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)
    expect(refusalOf(batchOf(plainRecords(30), {}, codec))).toBeUndefined();
});

describe('a produced batch is rejected', () => {
  test('if its length field does not match its size', () => {
    expect(refusalOf(good.subarray(0, 60))).toEqual({ type: 'batch-cut-short', givenBytes: 60 });
    expect(refusalOf(new Uint8Array(0))).toEqual({ type: 'batch-cut-short', givenBytes: 0 });
    const sizes = { sizeBytes: good.length, givenBytes: good.length - 1 };
    expect(refusalOf(good.subarray(0, good.length - 1))).toEqual({ type: 'wrong-length', ...sizes });
    expect(refusalOf(Uint8Array.from([...good, 0]))).toMatchObject({ type: 'wrong-length' });
    expect(refusalOf(Uint8Array.from([...good, ...good]))).toMatchObject({ type: 'wrong-length' });
    expect(refusalOf(good, { batchBytesMax: good.length - 1 })).toMatchObject({ type: 'batch-too-large' });
    expect(refusalOf(good, { batchBytesMax: good.length })).toBeUndefined();
  });

  test('if it has another format version', () => {
    expect(refusalOf(changedBatch((fields) => fields.setInt8(position.magic, 1)))).toEqual({
      type: 'unknown-magic',
      magic: 1,
    });
    expect(refusalOf(new Uint8Array(100))).toEqual({ type: 'unknown-magic', magic: 0 });
  });

  test('if it was damaged in transit', () => {
    expect(refusalOf(withBitFlipped(good, good.length * 8 - 1))).toEqual({ type: 'checksum-mismatch' });
    expect(refusalOf(withBitFlipped(good, position.checksum * 8))).toEqual({ type: 'checksum-mismatch' });
  });

  test('if it has an unknown attribute, or one that only brokers set', () => {
    const withAttributes = (attributes: number): unknown =>
      refusalOf(changedBatch((fields) => fields.setUint16(position.attributes, attributes)));
    for (let bit = 7; bit < 16; bit += 1)
      expect(withAttributes(1 << bit)).toMatchObject({ type: 'reserved-attributes' });
    expect(withAttributes(0x08)).toEqual({ type: 'broker-attributes', attributes: 0x08 });
    expect(withAttributes(0x40)).toEqual({ type: 'broker-attributes', attributes: 0x40 });
    for (const codecNumber of [5, 6, 7])
      expect(withAttributes(codecNumber)).toEqual({ type: 'unknown-codec', codecNumber });
  });

  test('if it is a transaction or a marker without permission', () => {
    const transactional = batchOf(plainRecords(1), { producer, isTransactional: true });
    const marker = batchOf(plainRecords(1), { producer, isTransactional: true, isControl: true });
    expect(refusalOf(transactional)).toEqual({ type: 'transaction-not-allowed' });
    expect(refusalOf(transactional, { mayBeTransactional: true })).toBeUndefined();
    expect(refusalOf(marker, { mayBeTransactional: true })).toEqual({ type: 'control-not-allowed' });
    expect(refusalOf(marker, { mayBeTransactional: true, mayBeControl: true })).toBeUndefined();
  });

  test('if its record count does not match its offsets, is zero, or exceeds its bytes', () => {
    const withCount = (recordCount: number, lastOffsetDelta: number, from = good): unknown =>
      refusalOf(
        changedBatch((fields) => {
          fields.setInt32(position.recordCount, recordCount);
          fields.setInt32(position.lastOffsetDelta, lastOffsetDelta);
        }, from),
      );
    expect(withCount(3, 3)).toEqual({ type: 'wrong-count', recordCount: 3, lastOffsetDelta: 3 });
    expect(withCount(4, 2)).toMatchObject({ type: 'wrong-count' });
    expect(withCount(0, -1)).toMatchObject({ type: 'wrong-count' });
    expect(withCount(-1, -2)).toMatchObject({ type: 'wrong-count' });
    expect(withCount(1000, 999)).toMatchObject({ type: 'wrong-count' });
    expect(withCount(2 ** 31 - 1, 2 ** 31 - 2, batchOf(plainRecords(9), {}, 'lz4'))).toMatchObject({
      type: 'wrong-count',
    });
  });

  test('if its timestamps are impossible for a producer', () => {
    const withTimes = (base: bigint, max: bigint, changes?: Partial<ProduceRules>): unknown =>
      refusalOf(
        changedBatch((fields) => {
          fields.setBigInt64(position.baseTimestamp, base);
          fields.setBigInt64(position.maxTimestamp, max);
        }),
        changes,
      );
    const now = BigInt(someTimeMs);
    expect(withTimes(now, now - 1n)).toMatchObject({ type: 'wrong-times' });
    expect(withTimes(-1n, now)).toMatchObject({ type: 'wrong-times' });
    expect(withTimes(-1n, -1n)).toMatchObject({ type: 'wrong-times' });
    expect(withTimes(now, 2n ** 62n)).toMatchObject({ type: 'wrong-times' });
    expect(withTimes(now, 2n ** 53n - 1n, { producerTimes: undefined })).toMatchObject({ type: 'wrong-times' });
    expect(withTimes(now, now + 3_600_000n)).toBeUndefined();
    expect(withTimes(now, now + 3_600_001n)).toMatchObject({ type: 'time-out-of-bounds', nowMs: someTimeMs });
    expect(withTimes(0n, 0n)).toBeUndefined();
    const producerTimes = { nowMs: someTimeMs, aheadMsMax: 0, behindMsMax: 1000 };
    expect(withTimes(0n, now - 1000n, { producerTimes })).toBeUndefined();
    expect(withTimes(0n, now - 1001n, { producerTimes })).toMatchObject({ type: 'time-out-of-bounds' });
    expect(withTimes(now, now + 2n ** 50n, { producerTimes: undefined })).toBeUndefined();
  });

  test('if its producer id is invalid, or it has a transaction without a producer', () => {
    const withProducer = (id: bigint, epoch: number, sequence: number): unknown =>
      refusalOf(
        changedBatch((fields) => {
          fields.setBigInt64(position.producerId, id);
          fields.setInt16(position.producerEpoch, epoch);
          fields.setInt32(position.baseSequence, sequence);
        }),
      );
    expect(withProducer(5n, 0, 2 ** 31 - 1)).toBeUndefined();
    expect(withProducer(-1n, -1, -1)).toBeUndefined();
    // Clients without idempotence write zeros into these fields.
    expect(withProducer(-1n, 0, 0)).toBeUndefined();
    expect(withProducer(-2n, 0, 0)).toMatchObject({ type: 'wrong-producer' });
    expect(withProducer(5n, -1, 0)).toMatchObject({ type: 'wrong-producer' });
    expect(withProducer(5n, 0, -1)).toMatchObject({ type: 'wrong-producer' });
    expect(withProducer(2n ** 60n, 0, 0)).toMatchObject({ type: 'wrong-producer' });
    const withoutProducerId = batchOf(plainRecords(1), { isTransactional: true });
    expect(refusalOf(withoutProducerId, { mayBeTransactional: true })).toMatchObject({ type: 'wrong-producer' });
  });
});

test('every flipped bit of a batch is rejected, except in the prefix that the leader overwrites', () => {
  for (let bit = 0; bit < good.length * 8; bit += 1) {
    const at = bit >> 3;
    const refusal = refusalOf(withBitFlipped(good, bit))?.type;
    if (at < position.length || (at >= position.leaderEpoch && at < position.magic)) expect(refusal).toBeUndefined();
    else if (at < position.leaderEpoch) expect(refusal).toBe('wrong-length');
    else if (at === position.magic) expect(refusal).toBe('unknown-magic');
    else expect(refusal).toBe('checksum-mismatch');
  }
});
