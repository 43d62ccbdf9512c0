/**
 * Tests a log that restarts at a later offset, with a power failure after every step.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { logFolder, makeBatch, openLog, readAll } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const states = [0, 1, 2].map((value) => Uint8Array.of(7, 7, value));
const [oldState = new Uint8Array(), midState = new Uint8Array(), newState = new Uint8Array()] = states;

async function fill(log: PartitionLog, from: number, count: number): Promise<void> {
  await log.append(Array.from({ length: count }, (_, at) => makeBatch({ at: from + at }, `record ${from + at}`)));
  await log.flush();
}

const servedOffsets = async (log: PartitionLog): Promise<number> => (await readAll(log)).length;

test('a reset log is empty, continues at the given offset, and has the given producer state', async () => {
  const harness = new StorageHarness(1);
  const reported: number[] = [];
  const log = await harness.waitFor(openLog(harness, { onProgress: ({ generation }) => reported.push(generation) }));
  await harness.waitFor(fill(log, 0, 20));
  await harness.waitFor(log.resetTo(offset(100), newState));
  expect([log.localLogStartOffset, log.logStartOffset, log.logEndOffset, log.latestEpoch]).toEqual([
    100,
    100,
    100,
    undefined,
  ]);
  expect(log.position).toEqual({ generation: 1, written: 100, durable: 100 });
  expect(reported.at(-1)).toBe(1);
  expect((await harness.waitFor(log.findProducerSnapshot()))?.ownedBytes).toEqual(newState);
  await harness.waitFor(fill(log, 100, 5));
  expect(await harness.waitFor(servedOffsets(log))).toBe(5);
  await harness.waitFor(log.close());

  const again = await harness.waitFor(openLog(harness));
  expect([again.localLogStartOffset, again.logEndOffset, again.position.generation]).toEqual([100, 105, 1]);
  expect(again.report.damaged).toEqual([]);
  expect(await harness.waitFor(servedOffsets(again))).toBe(5);
});

test('the files of a reset log are deleted from disk after a delay', async () => {
  const harness = new StorageHarness(2);
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(fill(log, 0, 20));
  await harness.waitFor(log.resetTo(offset(30), newState));
  await harness.waitFor(new Promise<void>((resolve) => harness.clock.callAfterMs(1000, resolve)));
  await harness.waitFor(new Promise<void>((resolve) => harness.clock.callAfterMs(1000, resolve)));
  const names = await harness.waitFor(harness.ports.disk.list(logFolder));
  expect(names.filter((name) => name.includes('.log'))).toEqual(['00000000000000000030.log']);
});

test('S8: after a power failure during a log reset, the log is the old one or the new one, complete', async () => {
  const seen = new Set<string>();
  for (let cutAt = 0; ; cutAt += 1) {
    const harness = new StorageHarness(cutAt);
    const log = await harness.waitFor(openLog(harness));
    await harness.waitFor(fill(log, 0, 12));
    await harness.waitFor(log.saveProducerSnapshot(() => oldState));
    const outcome = await harness.interruptAfter(log.resetTo(offset(40), newState), cutAt);
    if (outcome !== 'cut') break;
    const again = await harness.waitFor(openLog(harness));
    expect(again.report.damaged, `power cut after ${cutAt} operations`).toEqual([]);
    const state = (await harness.waitFor(again.findProducerSnapshot()))?.ownedBytes;
    const isNew = again.localLogStartOffset === 40;
    expect([again.logEndOffset, await harness.waitFor(servedOffsets(again)), state]).toEqual(
      isNew ? [40, 0, newState] : [12, 12, oldState],
    );
    seen.add(isNew ? 'new' : 'old');
    await harness.waitFor(fill(again, again.logEndOffset, 3));
    expect(await harness.waitFor(servedOffsets(again))).toBe(isNew ? 3 : 15);
  }
  expect([...seen].sort()).toEqual(['new', 'old']);
});

test('S8: the same holds when a log is reset to an offset before its start, because other replicas diverged', async () => {
  const seen = new Set<string>();
  for (let cutAt = 0; ; cutAt += 1) {
    const harness = new StorageHarness(cutAt);
    const log = await harness.waitFor(openLog(harness));
    await harness.waitFor(log.resetTo(offset(40), oldState));
    await harness.waitFor(fill(log, 40, 12));
    const outcome = await harness.interruptAfter(log.resetTo(offset(5), newState), cutAt);
    if (outcome !== 'cut') break;
    const again = await harness.waitFor(openLog(harness));
    expect(again.report.damaged, `power cut after ${cutAt} operations`).toEqual([]);
    const isNew = again.localLogStartOffset === 5;
    const state = (await harness.waitFor(again.findProducerSnapshot()))?.ownedBytes;
    expect([again.logStartOffset, again.logEndOffset, state]).toEqual(isNew ? [5, 5, newState] : [40, 52, oldState]);
    seen.add(isNew ? 'new' : 'old');
    await harness.waitFor(fill(again, again.logEndOffset, 3));
    expect(await harness.waitFor(servedOffsets(again))).toBe(isNew ? 3 : 15);
  }
  expect([...seen].sort()).toEqual(['new', 'old']);
});

test('a producer snapshot is removed with its records, and the previous snapshot is used again', async () => {
  const harness = new StorageHarness(4);
  const log = await harness.waitFor(openLog(harness));
  const saved = async (bytes: Uint8Array): Promise<void> => harness.waitFor(log.saveProducerSnapshot(() => bytes));
  const found = async (): Promise<unknown> => {
    const state = await harness.waitFor(log.findProducerSnapshot());
    return state === undefined ? undefined : [state.offset, [...state.ownedBytes]];
  };
  expect(await found()).toBe(undefined);
  for (const [at, bytes] of states.entries()) {
    await harness.waitFor(fill(log, at * 10, 10));
    await saved(bytes);
  }
  expect(await found()).toEqual([30, [...newState]]);
  await harness.waitFor(log.truncate(offset(25)));
  expect(await found()).toEqual([20, [...midState]]);
  // The log keeps only two snapshots, so it rebuilds earlier state from the batches.
  await harness.waitFor(log.truncate(offset(15)));
  expect(await found()).toBe(undefined);
});

test('a damaged producer snapshot is ignored like a missing one', async () => {
  const harness = new StorageHarness(5);
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(fill(log, 0, 4));
  await harness.waitFor(log.saveProducerSnapshot(() => oldState));
  await harness.waitFor(fill(log, 4, 4));
  await harness.waitFor(log.saveProducerSnapshot(() => newState));
  const [spoiled] = await harness
    .waitFor(harness.ports.disk.list(logFolder))
    .then((names) => names.filter((name) => name.endsWith('8.producers')));
  const file = await harness.waitFor(harness.ports.disk.openFile(`${logFolder}/${spoiled}`, 'existing'));
  await harness.waitFor(file.write(20, [Uint8Array.of(9)]));
  await harness.waitFor(file.close());
  expect((await harness.waitFor(log.findProducerSnapshot()))?.offset).toBe(4);
});
