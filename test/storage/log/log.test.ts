/**
 * Tests the operations of a partition log, and its failure after disk errors.
 */
import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { LogPosition } from '../../../src/storage/log/positions.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { retentionStart } from '../../../src/storage/log/settings.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { someTimeMs } from '../../record/batch-fixture.ts';
import { logFolder, LogHistory, makeBatch, openLog, readAll, tinySettings } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

/** Returns consecutive batches, ten milliseconds apart. */
function chain(count: number, { from = 0, epoch = 1 }: { from?: number; epoch?: number } = {}): StoredBatch[] {
  return Array.from({ length: count }, (_, at) =>
    makeBatch({ at: from + at, epoch, timestampMs: someTimeMs + (from + at) * 10 }, `record ${from + at}`),
  );
}

async function opened(
  count: number,
  options: Parameters<typeof openLog>[1] = {},
): Promise<{ harness: StorageHarness; log: PartitionLog }> {
  const harness = new StorageHarness(1);
  const log = await harness.waitFor(openLog(harness, options));
  if (count > 0) await harness.waitFor(log.append(chain(count)));
  return { harness, log };
}

const bytesOf = (batches: readonly StoredBatch[]): Uint8Array[] => batches.map(({ ownedBytes }) => ownedBytes);

test('a batch is read from the log byte for byte as it was appended', async () => {
  const { harness, log } = await opened(40);
  expect(log.segments.length).toBeGreaterThan(2);
  expect(log.logEndOffset).toBe(40);
  for (const bytesMax of [1, 300, 301, 100_000])
    expect(await harness.waitFor(readAll(log, bytesMax))).toEqual(bytesOf(chain(40)));
});

test('a read starts with the batch that contains the offset and ends within its byte limit and its end offset', async () => {
  const { harness, log } = await opened(0);
  const batches = [
    makeBatch({ at: 0, records: 5 }),
    makeBatch({ at: 5, records: 5 }),
    makeBatch({ at: 20, records: 2 }),
  ];
  await harness.waitFor(log.append(batches));
  const sizes = batches.map(({ ownedBytes }) => ownedBytes.length);
  const read = async (from: number, bytesMax: number, below?: number): Promise<unknown> => {
    const bound = below === undefined ? {} : { below: offset(below) };
    const found = await harness.waitFor(log.read({ from: offset(from), bytesMax, check: 'whole', ...bound }));
    return found.ok ? [found.value.ownedBytes.length, found.value.nextOffset] : found.problem.type;
  };
  const [first = 0, second = 0, third = 0] = sizes;
  expect(await read(3, 1)).toEqual([first, 5]);
  expect(await read(3, first + second)).toEqual([first + second, 10]);
  expect(await read(3, first + second + third - 1)).toEqual([first + second, 10]);
  expect(await read(12, 1)).toEqual([third, 22]);
  expect(await read(0, 10_000, 9)).toEqual([first, 5]);
  expect(await read(22, 10_000)).toEqual([0, 22]);
  expect(await read(23, 10_000)).toBe('offset-out-of-range');
});

test('S7: written comes before durable, a flush covers all written batches, and both are reported', async () => {
  const reported: LogPosition[] = [];
  const { harness, log } = await opened(0, { onProgress: (position) => reported.push(position) });
  const writing = log.append(chain(3));
  expect(log.logEndOffset).toBe(3);
  expect(log.position).toEqual({ generation: 0, written: 0, durable: 0 });
  await harness.waitFor(writing);
  expect(log.position).toEqual({ generation: 0, written: 3, durable: 0 });
  await harness.waitFor(log.flush());
  expect(reported.at(-1)).toEqual({ generation: 0, written: 3, durable: 3 });
  expect(reported.every(({ written, durable }) => durable <= written)).toBe(true);
});

test('appends that come during a flush share the next one', async () => {
  const harness = new StorageHarness(3);
  const settings = { ...tinySettings, segmentBytesMax: 1_000_000, recoverBytesMax: 1_000_000, writeBytesMax: 100_000 };
  const durables = new Set<number>();
  const log = await harness.waitFor(
    openLog(harness, {
      settings: { ...settings, flush: { type: 'each-append' } },
      onProgress: ({ durable }) => durables.add(durable),
    }),
  );
  const appends = chain(64).map((batch) => log.append([batch]));
  await harness.waitFor(Promise.all(appends).then(() => log.flush()));
  expect(log.position.durable).toBe(64);
  expect(durables.size).toBeLessThanOrEqual(4);
});

test('a log with a flush interval in bytes or milliseconds flushes automatically', async () => {
  const settings = {
    ...tinySettings,
    recoverBytesMax: 1_000_000,
    flush: { type: 'every', bytes: 400, ms: 50 },
  } as const;
  const { harness, log } = await opened(1, { settings });
  expect(log.position.durable).toBe(0);
  await harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(60, resolve)));
  expect(log.position.durable).toBe(1);
  await harness.waitFor(log.append(chain(8, { from: 1 })));
  await harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(20, resolve)));
  expect(log.position.durable).toBeGreaterThan(5);
  await harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(80, resolve)));
  expect(log.position.durable).toBe(9);
});

test('a log that was closed opens with the same state, without reading its batches', async () => {
  const { harness, log } = await opened(30);
  await harness.waitFor(log.advanceLogStart(offset(7)));
  await harness.waitFor(log.close());
  harness.kill();
  const again = await harness.waitFor(openLog(harness));
  expect(again.report).toMatchObject({
    wasCreated: false,
    scannedBytes: 0,
    dropped: undefined,
    rebuilt: [],
    damaged: [],
  });
  expect(again.segments).toEqual(log.segments);
  expect([again.logEndOffset, again.logStartOffset, again.latestEpoch]).toEqual([30, 7, 1]);
  expect(await harness.waitFor(readAll(again))).toEqual(bytesOf(chain(30)));
});

test('S4: a truncation removes whole batches, and truncated records are never served again', async () => {
  const { harness, log } = await opened(20);
  await harness.waitFor(log.append(chain(10, { from: 20, epoch: 3 })));
  expect(await harness.waitFor(log.truncate(offset(9)))).toBe(9);
  expect([log.logEndOffset, log.latestEpoch, log.position.generation]).toEqual([9, 1, 1]);
  await harness.waitFor(log.append(chain(4, { from: 9, epoch: 4 })));
  const wanted = bytesOf([...chain(9), ...chain(4, { from: 9, epoch: 4 })]);
  expect(await harness.waitFor(readAll(log))).toEqual(wanted);
  await harness.waitFor(log.flush());
  harness.powerFailure();
  expect(await harness.waitFor(openLog(harness).then((again) => readAll(again)))).toEqual(wanted);
});

test('a batch that spans the truncation point is removed', async () => {
  const { harness, log } = await opened(0);
  await harness.waitFor(log.append([makeBatch({ at: 0, records: 3 }), makeBatch({ at: 3, records: 4 })]));
  expect(await harness.waitFor(log.truncate(offset(5)))).toBe(3);
  expect(await harness.waitFor(log.truncate(offset(3)))).toBe(3);
  expect(await harness.waitFor(log.truncate(offset(0)))).toBe(0);
  expect(await harness.waitFor(readAll(log))).toEqual([]);
});

test('followers find the point of divergence by the epochs of a log', async () => {
  const { harness, log } = await opened(5);
  await harness.waitFor(log.append(chain(5, { from: 5, epoch: 4 })));
  expect(log.endOfEpoch(leaderEpoch(0))).toBeUndefined();
  expect(log.endOfEpoch(leaderEpoch(1))).toEqual({ epoch: 1, end: 5 });
  expect(log.endOfEpoch(leaderEpoch(3))).toEqual({ epoch: 1, end: 5 });
  expect(log.endOfEpoch(leaderEpoch(9))).toEqual({ epoch: 4, end: 10 });
});

test('retention deletes whole segments by size and by age, and never above the high watermark', async () => {
  const { harness, log } = await opened(60);
  const bases = log.segments.map(({ base }) => base);
  const retain = async (rule: { bytesMax?: number; keepFromMs?: number; below?: number }): Promise<number> => {
    const { bytesMax, keepFromMs, below = 60 } = rule;
    await harness.waitFor(
      log.advanceLocalLogStart(retentionStart({ bytesMax, keepFromMs, below: offset(below) }, log)),
    );
    return log.localLogStartOffset;
  };
  expect(await retain({})).toBe(0);
  expect(await retain({ bytesMax: 0, below: (bases[1] ?? 0) - 1 })).toBe(0);
  expect(await retain({ keepFromMs: someTimeMs + (bases[1] ?? 0) * 10 })).toBe(bases[1]);
  expect(await retain({ bytesMax: 0 })).toBe(bases.at(-1));
  const gone = await harness.waitFor(log.read({ from: offset(0), bytesMax: 1, check: 'whole' }));
  expect(gone).toMatchObject({
    ok: false,
    problem: { type: 'offset-out-of-range', localLogStartOffset: bases.at(-1) },
  });
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(60)).slice(bases.at(-1)));
});

test('files of deleted segments are renamed at once and deleted after a delay', async () => {
  const { harness, log } = await opened(60);
  await harness.waitFor(log.advanceLocalLogStart(offset(60)));
  const deleted = async (): Promise<number> =>
    (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) => name.endsWith('.deleted')).length;
  expect(await deleted()).toBeGreaterThan(0);
  await harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(200, resolve)));
  expect(await deleted()).toBe(0);
});

test('segments deleted while other files wait for deletion are deleted after them, without an error', async () => {
  const faults: unknown[] = [];
  const { harness, log } = await opened(60, { onFault: (fault) => faults.push(fault) });
  const bases = log.segments.map(({ base }) => base);
  const pass = (ms: number): Promise<void> =>
    harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(ms, resolve)));
  await pass(100);
  for (const base of bases.slice(1)) {
    await harness.waitFor(log.advanceLocalLogStart(base));
    await pass(tinySettings.removalDelayMs / 4);
  }
  await pass(200);
  const names = await harness.waitFor(harness.ports.disk.list(logFolder));
  expect(names.filter((name) => name.endsWith('.deleted'))).toEqual([]);
  expect(faults).toEqual([]);
});

test('a timestamp lookup finds the first batch that is as new, across segments', async () => {
  const { harness, log } = await opened(50);
  for (const at of [0, 1, 17, 33, 49])
    expect(await harness.waitFor(log.findByTime(someTimeMs + at * 10 - 5))).toEqual({
      ok: true,
      value: { baseOffset: at, maxTimestampMs: someTimeMs + at * 10 },
    });
  expect(await harness.waitFor(log.findByTime(someTimeMs + 500))).toEqual({ ok: true, value: undefined });
  expect(await harness.waitFor(log.findByTime(someTimeMs + 400, offset(40)))).toEqual({ ok: true, value: undefined });
});

test('a log that starts at an offset accepts no batch before it', async () => {
  const { harness, log } = await opened(0, { startAt: offset(100) });
  expect([log.localLogStartOffset, log.logEndOffset]).toEqual([100, 100]);
  await harness.waitFor(log.append(chain(2, { from: 100 })));
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(2, { from: 100 })));
});

test('S5: after a failed write a log accepts no append, and serves the earlier records', async () => {
  const { harness, log } = await opened(4);
  harness.disk.failNext('write', (path) => path.endsWith('.log'));
  await expect(harness.waitFor(log.append(chain(1, { from: 4 })))).rejects.toThrow('the log failed');
  await expect(log.append(chain(1, { from: 5 }))).rejects.toThrow('the log failed');
  expect(log.failure).toBeDefined();
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(4)));
});

test('a full disk ends the appends of a log but not its reads', async () => {
  const { harness, log } = await opened(4);
  harness.disk.knobs = { ...harness.disk.knobs, capacityBytes: 100 };
  await expect(harness.waitFor(log.append(chain(1, { from: 4 })))).rejects.toMatchObject({
    cause: { problem: 'full' },
  });
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(4)));
});

test('S6: after a failed flush a log serves and reports only records that were durable before', async () => {
  const { harness, log } = await opened(4);
  await harness.waitFor(log.flush());
  await harness.waitFor(log.append(chain(2, { from: 4 })));
  harness.disk.failNext('sync', (path) => path.endsWith('.log'));
  await expect(harness.waitFor(log.flush())).rejects.toThrow('the log failed');
  expect(log.position.durable).toBe(4);
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(4)));
  harness.kill();
  const again = await harness.waitFor(openLog(harness));
  expect((await harness.waitFor(readAll(again))).slice(0, 4)).toEqual(bytesOf(chain(4)));
});

test('S13: offsets, epochs and log start offsets never decrease', async () => {
  const { harness, log } = await opened(5);
  expect(() => void log.append(chain(1, { from: 4 }))).toThrow('S13');
  const { log: other } = await opened(5);
  expect(() => void other.append([makeBatch({ at: 5, epoch: 0 })])).toThrow('epochs must never decrease');
  await harness.waitFor(log.advanceLogStart(offset(3)));
  await harness.waitFor(log.advanceLogStart(offset(2)));
  expect(log.logStartOffset).toBe(3);
});

test('a read from any offset finds its batch, with any byte limit and after any earlier reads', async () => {
  const { harness, log } = await opened(0);
  const batches = Array.from({ length: 40 }, (_, at) =>
    makeBatch({ at: at * 3, records: 1 + (at % 3) }, 'x'.repeat((at * 37) % 200)),
  );
  await harness.waitFor(log.append(batches).then(() => log.close()));
  for (let from = 0; from <= 117; from += 1) {
    harness.kill();
    const fresh = await harness.waitFor(openLog(harness));
    const wanted = batches.find(({ nextOffset }) => nextOffset > from);
    const read = await harness.waitFor(fresh.read({ from: offset(from), bytesMax: 1, check: 'whole' }));
    expect(read.ok && read.value.nextOffset, `from ${from}`).toBe(wanted?.nextOffset);
    await harness.waitFor(fresh.close());
  }
});

test('a log that was appended, rolled and read in any order serves the same batches as its model', async () => {
  const history = new LogHistory(new StorageHarness(9));
  const random = new SimulatedRandom(9);
  const { harness } = history;
  const log = await harness.waitFor(history.open({ type: 'each-append' }));
  for (let round = 0; round < 30; round += 1) {
    await harness.waitFor(log.append(Array.from({ length: 4 }, () => history.drawBatch(random))));
    const from = offset(random.integerBelow(log.logEndOffset));
    const wanted = history.batches.filter(({ nextOffset }) => nextOffset > from);
    expect(await harness.waitFor(readAll(log, 333, from))).toEqual(bytesOf(wanted));
  }
});
