/** Tests the deletion of a whole partition log. */
import { expect, test } from 'vitest';
import { logIndex } from '../../../src/base/positions.ts';
import { LogDisk, removeDeletedLogs, removeLog, type LogRemovalOptions } from '../../../src/storage/log/disk.ts';
import { logFolder, makeBatch, openLog } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const parent = logFolder.slice(0, logFolder.lastIndexOf('/'));
const deletedFolder = 'orders-0.77.deleted';
const decision = { revision: logIndex(77) };

function optionsOf(harness: StorageHarness, delayMs = 50): LogRemovalOptions {
  const eventLog = { emit: () => {}, with: () => eventLog };
  return { on: new LogDisk(harness.ports.disk), clock: harness.clock, eventLog, delayMs };
}

async function closedLog(seed: number): Promise<StorageHarness> {
  const harness = new StorageHarness(seed);
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(log.append([makeBatch({ at: 0 })]));
  await harness.waitFor(log.close());
  return harness;
}

const namesIn = (harness: StorageHarness): Promise<readonly string[]> =>
  harness.waitFor(harness.ports.disk.list(parent));
const pass = (harness: StorageHarness, ms: number): Promise<void> =>
  harness.waitFor(new Promise<void>((resolve) => harness.clock.callAfterMs(ms, resolve)));

test('a deleted log is renamed at once and removed from disk after the delay', async () => {
  const harness = await closedLog(1);
  await harness.waitFor(removeLog(optionsOf(harness), logFolder, decision));
  expect(await namesIn(harness)).toEqual([deletedFolder]);
  await pass(harness, 49);
  expect(await namesIn(harness)).toEqual([deletedFolder]);
  await pass(harness, 100);
  expect(await namesIn(harness)).toEqual([]);
});

test('a log with the same name may be created while the deleted one still waits', async () => {
  const harness = await closedLog(2);
  await harness.waitFor(removeLog(optionsOf(harness), logFolder, decision));
  const log = await harness.waitFor(openLog(harness));
  expect(log.logEndOffset).toBe(0);
  await pass(harness, 200);
  await harness.waitFor(log.append([makeBatch({ at: 0 })]));
  expect(await namesIn(harness)).toEqual(['orders-0']);
});

test('a deleted log does not return after a power failure, and its remaining files are removed later', async () => {
  const harness = await closedLog(3);
  await harness.waitFor(removeLog(optionsOf(harness), logFolder, decision));
  harness.powerFailure();
  expect(await namesIn(harness)).toEqual([deletedFolder]);
  await harness.waitFor(removeDeletedLogs(optionsOf(harness), parent));
  await pass(harness, 200);
  expect(await namesIn(harness)).toEqual([]);
});
