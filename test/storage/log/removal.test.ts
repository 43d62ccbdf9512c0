/** Tests the deletion of a whole partition log. */
import { expect, test } from 'vitest';
import { logIndex } from '../../../src/base/positions.ts';
import { LogDisk, removeDeletedLogs, removeLog, type LogRemovalOptions } from '../../../src/storage/log/disk.ts';
import { logFolder, makeBatch, openLog } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const parent = logFolder.slice(0, logFolder.lastIndexOf('/'));
const deletedFolder = 'orders-0.77.deleted';
const decision = { revision: logIndex(77) };

function optionsOf(stage: StorageHarness, delayMs = 50): LogRemovalOptions {
  const eventLog = { emit: () => {}, with: () => eventLog };
  return { on: new LogDisk(stage.ports.disk), clock: stage.clock, eventLog, delayMs };
}

async function closedLog(seed: number): Promise<StorageHarness> {
  const stage = new StorageHarness(seed);
  const log = await stage.waitFor(openLog(stage));
  await stage.waitFor(log.append([makeBatch({ at: 0 })]));
  await stage.waitFor(log.close());
  return stage;
}

const namesIn = (stage: StorageHarness): Promise<readonly string[]> => stage.waitFor(stage.ports.disk.list(parent));
const pass = (stage: StorageHarness, ms: number): Promise<void> =>
  stage.waitFor(new Promise<void>((resolve) => stage.clock.callAfterMs(ms, resolve)));

test('a deleted log is renamed at once and removed from disk after the delay', async () => {
  const stage = await closedLog(1);
  await stage.waitFor(removeLog(optionsOf(stage), logFolder, decision));
  expect(await namesIn(stage)).toEqual([deletedFolder]);
  await pass(stage, 49);
  expect(await namesIn(stage)).toEqual([deletedFolder]);
  await pass(stage, 100);
  expect(await namesIn(stage)).toEqual([]);
});

test('a log with the same name may be created while the deleted one still waits', async () => {
  const stage = await closedLog(2);
  await stage.waitFor(removeLog(optionsOf(stage), logFolder, decision));
  const log = await stage.waitFor(openLog(stage));
  expect(log.logEndOffset).toBe(0);
  await pass(stage, 200);
  await stage.waitFor(log.append([makeBatch({ at: 0 })]));
  expect(await namesIn(stage)).toEqual(['orders-0']);
});

test('a deleted log does not return after a power failure, and its remaining files are removed later', async () => {
  const stage = await closedLog(3);
  await stage.waitFor(removeLog(optionsOf(stage), logFolder, decision));
  stage.powerFailure();
  expect(await namesIn(stage)).toEqual([deletedFolder]);
  await stage.waitFor(removeDeletedLogs(optionsOf(stage), parent));
  await pass(stage, 200);
  expect(await namesIn(stage)).toEqual([]);
});
