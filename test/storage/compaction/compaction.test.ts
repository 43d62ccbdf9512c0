/**
 * Tests which batches and records remain after compaction.
 */
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import type { TransactionOutcome } from '../../../src/base/transactions.ts';
import { BatchEncoder, type BatchIdentity } from '../../../src/record/encoder.ts';
import { xxhash32 } from '../../../src/record/compression/lz4.ts';
import { BatchHeader, batchHeaderBytes, bytesBeforeLength, position } from '../../../src/record/header.ts';
import { encodeMarker } from '../../../src/record/marker.ts';
import { placeholderBatch } from '../../../src/record/compaction.ts';
import { filteredBytesMax } from '../../../src/storage/compaction/batch-filter.ts';
import { segmentBytesLimit } from '../../../src/storage/segment/header-checksums.ts';
import type { LogSettings } from '../../../src/storage/log/settings.ts';
import { planCompaction } from '../../../src/storage/compaction/plan.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { storedBatch } from '../../../src/storage/segment/batch.ts';
import { batchOf, withNewChecksum, someTimeMs } from '../../record/batch-fixture.ts';
import { compactOnce, compactImmediately, remainingRecords, keyedBatch, describeBatches } from './fixture.ts';
import { openLog, readAll, tinySettings } from '../log/fixture.ts';
import { StorageHarness } from '../harness.ts';

interface Harness {
  readonly harness: StorageHarness;
  readonly log: PartitionLog;
  /** Appends these records as batches in a separate segment. */
  readonly segment: (...batches: readonly (readonly string[])[]) => Promise<void>;
}

async function opened(settings: Partial<LogSettings> = {}): Promise<Harness> {
  const harness = new StorageHarness(1);
  const log = await harness.waitFor(
    openLog(harness, { settings: { ...tinySettings, segmentBytesMax: 100_000, ...settings } }),
  );
  return {
    harness,
    log,
    segment: async (...batches) => {
      for (const texts of batches) await harness.waitFor(log.append([keyedBatch({ at: log.logEndOffset }, texts)]));
      await harness.waitFor(log.roll());
    },
  };
}

test('the last record of each key keeps its offset, and the active segment is not compacted', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1', 'b=1'], ['a=2'], ['c=1']);
  await segment(['b=2'], ['a=3']);
  await harness.waitFor(log.append([keyedBatch({ at: 6 }, ['c=2'])]));
  const end = await harness.waitFor(compactOnce(log));
  expect(end).toMatchObject({ type: 'compacted', upTo: 6, unreadable: [] });
  expect(await harness.waitFor(describeBatches(log))).toBe('(3) [3:c=1] [4:b=2] [5:a=3] [6:c=2]');
  expect(log.segments.map(({ base, next }) => [base, next])).toEqual([
    [0, 6],
    [6, 7],
  ]);
});

test('T10: an aborted record does not delete the committed record with the same key', async () => {
  const { harness, log } = await opened();
  const identity = { producer: { id: 7, epoch: 0, baseSequence: 0 }, isTransactional: true };
  const append = (texts: readonly string[], more = {}): Promise<void> =>
    harness.waitFor(log.append([keyedBatch({ at: log.logEndOffset }, texts, more)]));
  await append(['a=1', 'b=1']);
  await append(['a=aborted', 'c=aborted'], identity);
  await append(['b=committed'], { ...identity, producer: { ...identity.producer, id: 8 } });
  await append(['c=1']);
  await harness.waitFor(log.roll());
  const isAborted = (producer: number, baseOffset: number): boolean => producer === 7 && baseOffset === 2;
  await harness.waitFor(compactOnce(log, { isAborted }));
  const batches = await harness.waitFor(describeBatches(log));
  expect(batches).toMatch(/^\[0:a=1\].*\[4:b=committed\] \[5:c=1\]$/);
  expect(batches).not.toContain('aborted');
});

test('T10: the marker of a committed transaction is deleted after its batches', async () => {
  const { harness, log } = await opened();
  const append = (texts: readonly string[], identity: BatchIdentity): Promise<void> =>
    harness.waitFor(log.append([keyedBatch({ at: log.logEndOffset }, texts, identity)]));
  const transact = async (text: string, outcome: TransactionOutcome, id = 12): Promise<void> => {
    const producer = { id, epoch: 0, baseSequence: 0 };
    await append([text], { producer, isTransactional: true });
    const bytes = encodeMarker({ outcome, coordinatorEpoch: 1 }, { producerId: id, producerEpoch: 0, timestampMs: 1 });
    new BatchHeader(bytes).assign({ baseOffset: log.logEndOffset, leaderEpoch: leaderEpoch(1) });
    await harness.waitFor(log.append([storedBatch(bytes)]));
  };
  const compact = async (nowMs = someTimeMs): Promise<string> => {
    await harness.waitFor(log.roll());
    const isAborted = (_: number, baseOffset: number): boolean => baseOffset === 2;
    await harness.waitFor(compactOnce(log, { isAborted, nowMs }));
    return harness.waitFor(describeBatches(log));
  };
  await transact('a=1', 'commit');
  await transact('a=aborted', 'abort');
  await transact('b=1', 'commit', 13);
  await transact('a=2', 'commit');
  expect(await compact()).toBe('(1) marker 1 (1) marker 3 [4:b=1] marker 5 [6:a=2] marker 7');
  // The retention time of the markers has not passed.
  await transact('c=1', 'commit');
  expect(await compact(someTimeMs + 999)).toMatch(/^\(1\) marker 1 /);
  await transact('a=3', 'commit');
  expect(await compact(someTimeMs + 2_000)).toBe(
    '(3) marker 3 [4:b=1] marker 5 (1) marker 7 [8:c=1] marker 9 [10:a=3] marker 11',
  );
});

test('a read at a removed offset returns the next existing record', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1'], ['b=1'], ['a=2'], ['c=1']);
  await harness.waitFor(compactOnce(log));
  const read = await harness.waitFor(log.read({ from: offset(0), bytesMax: 10_000, check: 'whole' }));
  expect(read.ok && read.value.nextOffset).toBe(4);
  expect((await harness.waitFor(remainingRecords(log))).map(({ offset: at }) => at)).toEqual([1, 2, 3]);
});

test('a placeholder batch can be read from any of its offsets', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1'], ['a=2'], ['a=3'], ['a=4'], ['b=1']);
  await segment(['a=5']);
  await harness.waitFor(compactOnce(log));
  expect(await harness.waitFor(describeBatches(log))).toBe('(4) [4:b=1] [5:a=5]');
  const batches = await harness.waitFor(readAll(log, 10_000, offset(2)));
  expect(batches[0]).toHaveLength(61);
  expect(new BatchHeader(batches[0] ?? new Uint8Array(0)).baseOffset).toBe(2);
  const read = await harness.waitFor(log.read({ from: offset(2), bytesMax: 1, check: 'whole' }));
  expect(read).toMatchObject({ ok: true, value: { nextOffset: 4 } });
});

test('S16: a placeholder batch ends with its epoch, and the epochs stay unchanged', async () => {
  const { harness, log } = await opened();
  const batches = [1, 1, 2, 2, 4].map((epoch, at) => keyedBatch({ at, epoch }, [`a=${at}`]));
  await harness.waitFor(log.append(batches).then(() => log.roll()));
  const { epochs } = log;
  await harness.waitFor(compactOnce(log));
  expect(await harness.waitFor(describeBatches(log))).toBe('(2) (2) [4:a=4]');
  expect(log.epochs).toEqual(epochs);
  const again = await harness.waitFor(log.close().then(() => openLog(harness)));
  expect(again.epochs).toEqual(epochs);
  expect(again.damaged).toEqual([]);
});

test('a tombstone is kept for its retention time, and its removal restores no older record', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1'], ['b=1'], ['a']);
  expect(await harness.waitFor(compactOnce(log))).toMatchObject({ type: 'compacted' });
  expect(await harness.waitFor(describeBatches(log))).toBe('(1) [1:b=1] [2:a]');
  expect(await harness.waitFor(compactOnce(log, { nowMs: someTimeMs + 999 }))).toBe(undefined);
  // A replica without the tombstone would keep the deleted record.
  expect(await harness.waitFor(compactOnce(log, { nowMs: someTimeMs + 1000, isHeldByAll: false }))).toBe(undefined);
  expect(await harness.waitFor(compactOnce(log, { nowMs: someTimeMs + 1000 }))).toMatchObject({ type: 'compacted' });
  expect(await harness.waitFor(describeBatches(log))).toBe('(1) [1:b=1] (1)');
  expect(await harness.waitFor(compactOnce(log, { nowMs: someTimeMs + 9000 }))).toBe(undefined);
});

test('a record is removed only if its newer record is committed', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1'], ['b=1']);
  await segment(['a=2'], ['b=2']);
  expect(await harness.waitFor(compactOnce(log, { below: offset(3) }))).toMatchObject({ type: 'compacted', upTo: 2 });
  expect(await harness.waitFor(describeBatches(log))).toBe('[0:a=1] [1:b=1] [2:a=2] [3:b=2]');
});

test('compaction keeps the producer state: the header of a batch without records stays', async () => {
  const { harness, log } = await opened();
  const producer = (baseSequence: number) => ({ producer: { id: 7, epoch: 0, baseSequence } });
  for (const at of [0, 1, 2]) await harness.waitFor(log.append([keyedBatch({ at }, [`a=${at}`], producer(at))]));
  await harness.waitFor(log.roll());
  await harness.waitFor(compactOnce(log, { remembered: [1, 2] }));
  expect(await harness.waitFor(describeBatches(log))).toBe('(1) [] [2:a=2]');
});

test('unreadable records are kept unchanged and reported', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1']);
  const garbage = batchOf([{ key: 'a', value: 'garbage', timestampMs: someTimeMs }]);
  garbage.fill(0xff, 61);
  const broken = withNewChecksum(garbage);
  new BatchHeader(broken).assign({ baseOffset: offset(1), leaderEpoch: leaderEpoch(1) });
  await harness.waitFor(log.append([storedBatch(broken)]));
  await segment(['a=3']);
  const end = await harness.waitFor(compactOnce(log));
  expect(end).toMatchObject({ unreadable: [{ type: 'garbage-records', firstOffset: 1, lastOffset: 1 }] });
  const [placeholder, kept, last] = await harness.waitFor(readAll(log, 10_000));
  expect([placeholder?.length, kept]).toEqual([61, broken]);
  expect(last).toEqual(keyedBatch({ at: 2 }, ['a=3']).ownedBytes);
});

test('a compaction pass with a full offset map leaves the rest to the next pass, until all is compacted', async () => {
  const { harness, log, segment } = await opened();
  const keys = Array.from({ length: 200 }, (_, at) => `k${at}`);
  for (const round of [1, 2])
    for (let at = 0; at < keys.length; at += 20) await segment(keys.slice(at, at + 20).map((key) => `${key}=${round}`));
  let passes = 0;
  for (; passes < 50; passes += 1)
    if ((await harness.waitFor(compactOnce(log, { keyBytesMax: 1024 }))) === undefined) break;
  expect(passes).toBeGreaterThan(5);
  const left = await harness.waitFor(remainingRecords(log));
  expect(left.map(({ key, value }) => `${key}=${value}`)).toEqual(keys.map((key) => `${key}=2`));
  expect(log.segments.length).toBeLessThan(4);
});

test('a log without removable records is not rewritten', async () => {
  const { harness, log, segment } = await opened({ segmentBytesMax: 200 });
  await segment(['a=1'], ['b=1']);
  await segment(['c=1'], ['d=1']);
  const before = log.segments;
  expect(await harness.waitFor(compactOnce(log))).toMatchObject({ type: 'compacted' });
  expect(log.segments.slice(0, 2)).toEqual(before.slice(0, 2));
});

test('records after a truncation are compacted like any new records', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1'], ['b=1'], ['b=2']);
  await harness.waitFor(compactOnce(log));
  await harness.waitFor(log.truncate(offset(1)));
  await segment(['c=1'], ['c=2']);
  expect(await harness.waitFor(compactOnce(log))).toMatchObject({ type: 'compacted' });
  expect(await harness.waitFor(describeBatches(log))).toBe('[0:a=1] (1) [2:c=2]');
});

test('compaction of batches of several megabytes yields after each batch', async () => {
  const { harness, log, segment } = await opened();
  const bombs = 5;
  for (let at = 0; at < bombs; at += 1) {
    const bytes = batchOf([{ key: `${at}`, value: 'x'.repeat(2 * 1024 * 1024), timestampMs: 1 }], {}, 'zstd');
    new BatchHeader(bytes).assign({ baseOffset: offset(at), leaderEpoch: leaderEpoch(1) });
    await harness.waitFor(log.append([storedBatch(bytes)]));
  }
  await segment();
  let turns = 0;
  const pace = async (bytes: number): Promise<boolean> => {
    if (bytes === 0) turns += 1;
    return true;
  };
  expect(await harness.waitFor(compactOnce(log, { pace }))).toMatchObject({ type: 'compacted' });
  // The compaction reads batches once for their keys and once to filter them.
  expect(turns).toBe(2 * bombs);
});

test('a compaction pass does not start if the log was truncated after the plan was made', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1'], ['b=1']);
  // The log now contains a committed record at the offset of the aborted record.
  const beforePass = async (): Promise<void> => {
    await log.truncate(offset(1));
    await log.append([keyedBatch({ at: 1 }, ['c=committed'], { isTransactional: true })]);
    await log.roll();
  };
  const isAborted = (_: number, baseOffset: number): boolean => baseOffset === 1;
  const outcome = await harness.waitFor(compactOnce(log, { isAborted, beforePass }));
  expect(outcome).toEqual({ type: 'interrupted', why: 'changed' });
  expect(await harness.waitFor(describeBatches(log))).toBe('[0:a=1] [1:c=committed]');
});

test('a log that is truncated during a compaction pass keeps the records that the pass would have removed', async () => {
  const { harness, log, segment } = await opened({ segmentBytesMax: 100 });
  await segment(['a=1']);
  await segment(['b=1']);
  await segment(['a=2']);
  let pieces = 0;
  const pace = async (): Promise<boolean> => {
    pieces += 1;
    // At this time, all keys are stored, and the compaction reads the first batch for the second time.
    if (pieces === 4) await log.truncate(offset(2));
    return true;
  };
  expect(await harness.waitFor(compactOnce(log, { pace }))).toMatchObject({ type: 'interrupted' });
  expect(await harness.waitFor(describeBatches(log))).toBe('[0:a=1] [1:b=1]');
  expect(
    await harness.waitFor(compactOnce(log, { rule: { ...compactImmediately, dirtyRatioMin: 1 } })),
  ).not.toMatchObject({
    type: 'interrupted',
  });
});

/**
 * Returns an LZ4 batch at offset 0 with the keys `a` and `b`. The second value repeats 65,535 random bytes. The frame
 * has linked blocks, which refer to earlier blocks. The broker writes independent blocks, which need much more space.
 */
function linkedLz4Batch(): Uint8Array {
  const periodBytes = 65_535;
  const period = createHash('shake256', { outputLength: periodBytes }).digest();
  const encoder = new BatchEncoder({ batchBytesTarget: 10_000_000, batchBytesMax: 10_000_000 });
  encoder.append({ key: 'a', value: '1', timestampMs: someTimeMs });
  encoder.append({ key: 'b', value: Buffer.alloc(5_400_000, period), timestampMs: someTimeMs });
  const plain = encoder.finishOwned();
  const records = plain.subarray(batchHeaderBytes);
  const word = (value: number): Uint8Array => new Uint8Array(Uint32Array.of(value).buffer);
  const firstBlock = records.subarray(0, periodBytes + 100);
  // Each further block consists of one match and 12 literals.
  const blocks = [records.subarray(firstBlock.length, 3_000_000), records.subarray(3_000_000)].flatMap((part) => {
    const extraLength = part.length - 12 - 19;
    const block = Buffer.concat([
      Buffer.of(0x0f, 0xff, 0xff),
      Buffer.alloc(Math.floor(extraLength / 255), 255),
      Buffer.of(extraLength % 255, 0xc0),
      part.subarray(-12),
    ]);
    return [word(block.length), block];
  });
  const descriptor = Buffer.of(0x40, 0x70);
  const batch = Buffer.concat([
    plain.subarray(0, batchHeaderBytes),
    word(0x18_4d_22_04),
    descriptor,
    Buffer.of((xxhash32(descriptor) >>> 8) & 0xff),
    word(2 ** 31 + firstBlock.length),
    firstBlock,
    ...blocks,
    word(0),
  ]);
  batch.writeUInt16BE(3, position.attributes);
  batch.writeInt32BE(batch.length - bytesBeforeLength, position.length);
  const checked = withNewChecksum(Uint8Array.from(batch));
  new BatchHeader(checked).assign({ baseOffset: offset(0), leaderEpoch: leaderEpoch(1) });
  return checked;
}

test('a batch that would grow too much is kept, and the tombstone of its record does not expire', async () => {
  const { harness, log, segment } = await opened();
  const batch = linkedLz4Batch();
  await harness.waitFor(log.append([storedBatch(batch)]));
  await segment(['a']);
  expect(await harness.waitFor(compactOnce(log))).toMatchObject({ type: 'compacted', oversized: [0] });
  for (const step of [1, 2, 3]) {
    await segment([`c${step}`]);
    await harness.waitFor(compactOnce(log, { nowMs: someTimeMs + step * 10_000 }));
  }
  const [first] = await harness.waitFor(readAll(log, 700));
  expect(first?.length).toBe(batch.length);
  expect(await harness.waitFor(remainingRecords(log))).toContainEqual({ offset: 2, key: 'a', value: null });
});

test('a filtered batch may grow, but must fit into a message and into its segment', () => {
  expect(filteredBytesMax(100, 2 ** 20)).toBeGreaterThan(1000);
  expect(filteredBytesMax(100_000, 2 ** 31)).toBeGreaterThan(150_000);
  expect(filteredBytesMax(7 * 2 ** 20, 2 ** 24)).toBeLessThan(8 * 2 ** 20);
  for (const groupBytes of [2 ** 29, 2 ** 31, 2 ** 32 - 128])
    expect(filteredBytesMax(128, groupBytes) * (groupBytes / 128)).toBeLessThanOrEqual(segmentBytesLimit);
});

test('a compaction pass over more than 2^32 offsets ends at a batch boundary', async () => {
  const { harness, log, segment } = await opened();
  const boundary = 2 ** 32 - 3;
  for (const next of [2 ** 31, boundary]) {
    const range = { baseOffset: log.logEndOffset, nextOffset: offset(next), leaderEpoch: leaderEpoch(1) };
    await harness.waitFor(log.append([storedBatch(placeholderBatch({ ...range, maxTimestampMs: someTimeMs }))]));
  }
  await harness.waitFor(log.append([keyedBatch({ at: boundary }, ['a=1', 'a=2'])]));
  await segment(['b=1']);
  expect(await harness.waitFor(compactOnce(log))).toMatchObject({ upTo: boundary });
  expect(await harness.waitFor(compactOnce(log))).toMatchObject({ upTo: boundary + 3 });
  expect((await harness.waitFor(remainingRecords(log))).map(({ value }) => value)).toEqual(['2', '1']);
});

test('a compaction pass can start within a batch', async () => {
  const { harness, log, segment } = await opened();
  await segment(['a=1', 'a=2']);
  const facts = { ...log.compaction.summary, below: log.logEndOffset, isHeldByAll: true };
  const pass = log.compaction.run({
    plan: { ...planCompaction(compactImmediately, facts, someTimeMs), from: offset(1) },
    nowMs: someTimeMs,
    keyBytesMax: 1024,
    secret: { low: 1, high: 2 },
    remembered: new Set(),
    throttle: () => Promise.resolve(true),
  });
  expect(await harness.waitFor(pass)).toMatchObject({ upTo: 2 });
  expect(await harness.waitFor(describeBatches(log))).toBe('[1:a=2]');
});
