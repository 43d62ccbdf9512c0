/**
 * Tests the state that a broker stores for its next start.
 */
import { expect, test } from 'vitest';
import { offset } from '../../src/base/positions.ts';
import { BrokerCheckpoint } from '../../src/broker/checkpoint.ts';
import { StorageHarness } from '../storage/harness.ts';

const folder = 'notes';

async function withFolder(seed: number): Promise<StorageHarness> {
  const harness = new StorageHarness(seed);
  await harness.waitFor(harness.ports.disk.makeFolder(folder));
  await harness.waitFor(harness.ports.disk.syncFolder(''));
  return harness;
}

const take = (harness: StorageHarness): Promise<BrokerCheckpoint> =>
  harness.waitFor(BrokerCheckpoint.open(harness.ports.disk, folder));

test('a clean shutdown is visible to the next start only', async () => {
  for (let seed = 1; seed <= 12; seed += 1) {
    const harness = await withFolder(seed);
    const first = await take(harness);
    expect(first.areUnflushedWritesKept).toBe(false);
    await harness.waitFor(first.saveCleanShutdown());
    harness.powerFailure();
    expect((await take(harness)).areUnflushedWritesKept, `seed ${seed}`).toBe(true);
    // The process ends without a clean shutdown.
    harness.powerFailure();
    expect((await take(harness)).areUnflushedWritesKept, `seed ${seed}`).toBe(false);
  }
});

test('written data counts as complete after every process crash, but not after a power failure', async () => {
  for (let seed = 1; seed <= 12; seed += 1) {
    const harness = await withFolder(seed);
    await harness.waitFor((await take(harness)).saveBootId());
    for (let start = 0; start < 2; start += 1) {
      harness.kill();
      expect((await take(harness)).areUnflushedWritesKept, `seed ${seed}`).toBe(true);
    }
    harness.powerFailure();
    expect((await take(harness)).areUnflushedWritesKept, `seed ${seed}`).toBe(false);
    // The broker has not saved the boot id.
    harness.kill();
    expect((await take(harness)).areUnflushedWritesKept, `seed ${seed}`).toBe(false);
  }
});

test('a broker does not rely on unflushed data that may be incomplete', async () => {
  const harness = await withFolder(1);
  await harness.waitFor((await take(harness)).saveBootId());
  harness.kill();
  await harness.waitFor((await take(harness)).removeBootId());
  harness.kill();
  expect((await take(harness)).areUnflushedWritesKept).toBe(false);
});

test('the next start reads the committed offsets of partitions, and ignores a damaged checkpoint', async () => {
  const harness = await withFolder(1);
  const highWatermarks = new Map([
    ['orders-0', offset(17)],
    ['orders-1', offset(0)],
  ]);
  await harness.waitFor((await take(harness)).saveHighWatermarks(highWatermarks));
  harness.powerFailure();
  expect((await take(harness)).highWatermarks).toEqual(highWatermarks);
  harness.disk.flipBits(1, (path) => path.endsWith('watermarks'));
  expect((await take(harness)).highWatermarks).toEqual(new Map());
});
