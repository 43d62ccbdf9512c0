/**
 * Failures of partition logs that the simulation has found (`make sim SCENARIO=partition-log`), each reduced to its
 * shortest sequence.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { position } from '../../../src/record/header.ts';
import { checkpointNames } from '../../../src/storage/log/checkpoint.ts';
import { LogDisk } from '../../../src/storage/log/disk.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { logSettingsDefault } from '../../../src/storage/log/settings.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { someTimeMs } from '../../record/batch-fixture.ts';
import { ExpectedLog } from '../../sim/partition-log/expected-log.ts';
import { logFolder, makeBatch, openLog, readAll, tinySettings } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const chain = (count: number, from = 0): StoredBatch[] =>
  Array.from({ length: count }, (_, at) => makeBatch({ at: from + at }, `record ${from + at}`));

const bytesOf = (batches: readonly StoredBatch[]): Uint8Array[] => batches.map(({ ownedBytes }) => ownedBytes);

async function opened(
  count: number,
  { seed = 1, settings = tinySettings } = {},
): Promise<{ harness: StorageHarness; log: PartitionLog }> {
  const harness = new StorageHarness(seed);
  const log = await harness.waitFor(openLog(harness, { settings }));
  if (count > 0) await harness.waitFor(log.append(chain(count)));
  return { harness, log };
}

const stepMs = 0.25;

function wait(harness: StorageHarness, delayMs: number): Promise<void> {
  return harness.waitFor(new Promise<void>((resolve) => harness.clock.callAfterMs(delayMs, resolve)));
}

test('a log rolls only once when its owner rolls it during an automatic roll', async () => {
  const { harness, log } = await opened(9);
  const rolled = log.roll();
  await wait(harness, stepMs);
  const large = makeBatch({ at: 9 }, 'x'.repeat(tinySettings.segmentBytesMax));
  await harness.waitFor(Promise.all([rolled, log.append([large])]));
  expect(log.segments.map(({ base }) => base)).toEqual([0, 9]);
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf([...chain(9), large]));
});

test('S5: a log accepts no append after a failed roll', async () => {
  const { harness, log } = await opened(9, { settings: { ...tinySettings, recoverBytesMax: 1_000_000 } });
  harness.disk.failNext('write', (path) => path.endsWith('checkpoint.partial'));
  await expect(harness.waitFor(log.append(chain(20, 9)))).rejects.toThrow('the log failed');
  await wait(harness, 10);
  const names = await harness.waitFor(harness.ports.disk.list(logFolder));
  const newest = names.findLast((name) => name.endsWith('.log'));
  const file = await harness.waitFor(harness.ports.disk.openFile(`${logFolder}/${newest}`, 'existing'));
  expect(log.segments.at(-1)?.base).toBe(Number(newest?.slice(0, -'.log'.length)));
  expect(await harness.waitFor(file.sizeBytes())).toBe(0);
});

test('S1: a log survives a power failure although its first start was interrupted', async () => {
  for (let steps = 0; steps < 90; steps += 1) {
    const harness = new StorageHarness(steps);
    void openLog(harness);
    await wait(harness, steps * stepMs);
    harness.kill();
    const log = await harness.waitFor(openLog(harness));
    await harness.waitFor(log.append(chain(3)).then(() => log.flush()));
    harness.powerFailure();
    const again = await harness.waitFor(openLog(harness));
    expect(await harness.waitFor(readAll(again)), `killed after ${steps} steps`).toEqual(bytesOf(chain(3)));
  }
});

/** Only two files can be open, so a read closes the written files. */
async function withFewFiles(count: number): Promise<{ harness: StorageHarness; on: LogDisk; log: PartitionLog }> {
  const harness = new StorageHarness(3);
  const on = new LogDisk(harness.ports.disk, { openFilesMax: 2, flushesMax: 1, indexBytesMax: 2000 });
  const log = await harness.waitFor(openLog(harness, { on }));
  await harness.waitFor(log.append(chain(count)));
  return { harness, on, log };
}

test('S6: records in a closed file with a failed sync are not served after the log has failed', async () => {
  const { harness, log } = await withFewFiles(40);
  await harness.waitFor(log.flush());
  const { durable } = log.position;
  await harness.waitFor(log.append(chain(1, 40)));
  harness.disk.failNext('sync', (path) => path.endsWith('.log'));
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(41)));
  await expect(harness.waitFor(log.append(chain(1, 41)))).rejects.toThrow('the log failed');
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(durable)));
});

test('a log with a failed file sync is opened again in the same process', async () => {
  const { harness, on, log } = await withFewFiles(40);
  harness.disk.failNext('sync', (path) => path.endsWith('.log'));
  await harness.waitFor(readAll(log));
  await expect(harness.waitFor(log.flush())).rejects.toThrow('the log failed');
  await harness.waitFor(log.close());
  const again = await harness.waitFor(openLog(harness, { on }));
  await harness.waitFor(again.append(chain(1, 40)).then(() => again.flush()));
  harness.powerFailure();
  const last = await harness.waitFor(openLog(harness));
  expect(await harness.waitFor(readAll(last))).toEqual(bytesOf(chain(41)));
});

test('a file whose close fails has lost no data', async () => {
  const { harness, log } = await withFewFiles(40);
  await harness.waitFor(log.flush());
  for (let count = 0; count < 4; count += 1) {
    harness.disk.failNext('folder', (path) => path.endsWith('.log'));
    await harness.waitFor(readAll(log)).catch(() => {});
  }
  harness.disk.forgetFailures();
  expect(await harness.waitFor(readAll(log))).toEqual(bytesOf(chain(40)));
  await harness.waitFor(log.append(chain(1, 40)).then(() => log.flush()));
});

test('a read that meets a truncation ends at the truncation point', async () => {
  for (let steps = 0; steps < 24; steps += 1) {
    const { harness, log } = await opened(60, { seed: steps });
    const cut = harness.waitFor(log.truncate(offset(20)));
    await wait(harness, steps * stepMs);
    const reads = [25, 35, 45, 55].map((from) => log.read({ from: offset(from), bytesMax: 1, check: 'whole' }));
    await harness.waitFor(Promise.all([...reads, log.findByTime(0)]));
    await cut;
    expect(log.logEndOffset).toBe(20);
  }
});

test('S4: a read that ends after a truncation returns no truncated records', async () => {
  let late = 0;
  for (let seed = 0; seed < 24; seed += 1) {
    const { harness, log } = await opened(60, { seed });
    const { knobs } = harness.disk;
    harness.disk.knobs = { ...knobs, readsGiveOld: 1, latency: { ...knobs.latency, read: { msMin: 0, msMean: 20 } } };
    const reads = Array.from({ length: 4 }, async () => {
      const read = await log.read({ from: offset(25), bytesMax: 1, check: 'whole' });
      if (log.logEndOffset > 20) return;
      late += 1;
      expect(read.ok ? read.value.ownedBytes : []).toHaveLength(0);
    });
    await harness.waitFor(Promise.all([log.truncate(offset(20)), ...reads]));
  }
  expect(late).toBeGreaterThan(0);
});

test('S3: a power failure during a roll does not turn unflushed records into damage', async () => {
  let cuts = 0;
  for (let seed = 0; seed < 15; seed += 1)
    for (let cutAt = 4; cutAt < 12; cutAt += 1) {
      const harness = new StorageHarness(seed);
      const settings = { ...tinySettings, writeBytesMax: 1 };
      const log = await harness.waitFor(openLog(harness, { settings }));
      await harness.waitFor(log.append(chain(2)));
      const outcome = await harness.interruptAfter(log.roll(), cutAt);
      if (outcome !== 'cut') harness.powerFailure();
      else cuts += 1;
      const again = await harness.waitFor(openLog(harness));
      expect(again.damaged, `seed ${seed}, cut after ${cutAt} operations`).toEqual([]);
    }
  expect(cuts).toBeGreaterThan(50);
});

test('S2: a lookup never returns a damaged timestamp', async () => {
  const { harness, log } = await opened(3);
  await harness.waitFor(log.flush());
  const file = await harness.waitFor(harness.ports.disk.openFile(`${logFolder}/00000000000000000000.log`, 'existing'));
  await harness.waitFor(file.write(position.maxTimestamp, [Uint8Array.of(0, 1)]));
  const found = await harness.waitFor(log.findByTime(someTimeMs));
  expect(found).toMatchObject({ ok: true, value: { baseOffset: 1, maxTimestampMs: someTimeMs } });
});

const textOf = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString();

test('S7: a producer snapshot contains only the records in the log at the time of the request', async () => {
  const { harness, log } = await opened(3);
  const kept = log.saveProducerSnapshot(() => Buffer.from(`up to ${log.logEndOffset}`));
  await harness.waitFor(Promise.all([log.append(chain(2, 3)), kept, log.append(chain(2, 5))]));
  const found = await harness.waitFor(log.findProducerSnapshot());
  expect([found?.offset, textOf(found?.ownedBytes)]).toEqual([3, 'up to 3']);
});

test('S4: a producer snapshot beyond the log end is not used for later records at these offsets', async () => {
  for (let cutAt = 0; ; cutAt += 1) {
    const { harness, log } = await opened(3, { seed: cutAt });
    await harness.waitFor(log.flush());
    const outcome = await harness.interruptAfter(log.resetTo(offset(5), Buffer.from('further on')), cutAt);
    if (outcome !== 'cut') break;
    const again = await harness.waitFor(openLog(harness));
    if (again.logEndOffset > 3) continue;
    await harness.waitFor(again.append(chain(4, 3)).then(() => again.flush()));
    harness.powerFailure();
    const last = await harness.waitFor(openLog(harness));
    expect(await harness.waitFor(last.findProducerSnapshot()), `power cut after ${cutAt} operations`).toBeUndefined();
  }
});

test('a log that was reset does not use producer snapshots from before the reset', async () => {
  const { harness, log } = await opened(3);
  await harness.waitFor(log.saveProducerSnapshot(() => Buffer.from('before')));
  await harness.waitFor(log.resetTo(offset(9), Buffer.from('after')));
  const path = `${logFolder}/00000000000000000009.producers`;
  const file = await harness.waitFor(harness.ports.disk.openFile(path, 'existing'));
  await harness.waitFor(file.write(0, [Uint8Array.of(0, 0, 0, 0)]));
  expect(await harness.waitFor(log.findProducerSnapshot())).toBeUndefined();
});

test('S3: a segment that was truncated exactly after a batch is damaged, and not skipped', async () => {
  const { harness, log } = await opened(40);
  await harness.waitFor(log.close());
  const file = await harness.waitFor(harness.ports.disk.openFile(`${logFolder}/00000000000000000000.log`, 'existing'));
  const cut = chain(2).reduce((sum, { ownedBytes }) => sum + ownedBytes.length, 0);
  await harness.waitFor(file.truncate(cut));
  const again = await harness.waitFor(openLog(harness));
  expect(await harness.waitFor(again.read({ from: offset(2), bytesMax: 1, check: 'whole' }))).toMatchObject({
    ok: false,
    problem: { type: 'damaged', range: { from: 2, to: again.segments[1]?.base } },
  });
});

test('S4: a truncation completed by a start after a failed sync is not undone by the next power failure', async () => {
  let finished = 0;
  for (let cutAt = 0; ; cutAt += 1) {
    const { harness, log } = await opened(6, { seed: cutAt });
    await harness.waitFor(log.flush());
    harness.disk.knobs = { ...harness.disk.knobs, failedSyncDrops: 1 };
    const outcome = await harness.interruptAfter(log.truncate(offset(2)), cutAt);
    if (outcome !== 'cut') break;
    harness.disk.failNext('sync', (path) => path.endsWith('.log'));
    await harness.waitFor(openLog(harness)).catch(() => {});
    harness.disk.forgetFailures();
    harness.kill();
    const again = await harness.waitFor(openLog(harness));
    if (again.logEndOffset === 2) finished += 1;
    const { logEndOffset } = again;
    harness.powerFailure();
    expect((await harness.waitFor(openLog(harness))).logEndOffset, `power cut after ${cutAt} operations`).toBe(
      logEndOffset,
    );
  }
  expect(finished).toBeGreaterThan(0);
});

test('S8: an interrupted start without a checkpoint loses no records, and the next start may not report the rebuild', async () => {
  let unreported = 0;
  for (let cutAt = 0; ; cutAt += 1) {
    const { harness, log } = await opened(6, { seed: cutAt });
    await harness.waitFor(log.truncate(offset(2)).then(() => log.close()));
    const expected = new ExpectedLog(offset(0));
    Object.assign(expected, { batches: chain(2), position: log.position, wasOpened: true, isDamaged: true });
    for (const name of checkpointNames) harness.disk.flipBits(1, (path) => path === `${logFolder}/${name}`);
    const outcome = await harness.interruptAfter(openLog(harness), cutAt);
    if (outcome !== 'cut') break;
    const again = await harness.waitFor(openLog(harness));
    if (!again.report.rebuilt.includes('checkpoint')) {
      unreported += 1;
      expected.startsBegun = 1;
      expect(() => expected.checkOpened(again)).toThrow('generations only increase');
    }
    expected.startsBegun = 2;
    expected.checkOpened(again);
    expect(await harness.waitFor(readAll(again)), `power cut after ${cutAt} operations`).toEqual(bytesOf(chain(2)));
  }
  expect(unreported).toBeGreaterThan(0);
});

test('many calls of roll share one pending roll', async () => {
  const { harness, log } = await opened(3);
  await harness.waitFor(Promise.all(Array.from({ length: 2_000 }, () => log.roll())));
  await harness.waitFor(log.append(chain(1, 3)).then(() => log.roll()));
  expect(log.segments.map(({ base }) => base)).toEqual([0, 3, 4]);
});

test('timestamps alone cannot make a log create more than 256 small segments', async () => {
  const { harness, log } = await opened(0, { settings: { ...logSettingsDefault, segmentAgeMsMax: 1000 } });
  const batchAt = (at: number, text?: string) => makeBatch({ at, timestampMs: at * 1000 }, text);
  await harness.waitFor(log.append(Array.from({ length: 300 }, (_, at) => batchAt(at))));
  expect(log.segments).toHaveLength(256);
  await harness.waitFor(log.append([batchAt(300, 'x'.repeat(1024 * 1024)), batchAt(301), batchAt(302)]));
  expect(log.segments.slice(255).map(({ base }) => base)).toEqual([255, 301]);
});
