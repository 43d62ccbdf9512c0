/**
 * Tests that producer snapshots belong to the records before their offset.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { FileHandles } from '../../../src/storage/segment/file-handles.ts';
import { LogFolder } from '../../../src/storage/log/folder.ts';
import {
  deleteProducerSnapshots,
  findProducerSnapshot,
  saveProducerSnapshot,
} from '../../../src/storage/log/producer-snapshots.ts';
import { logFolder } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const folderOf = ({ ports }: StorageHarness): LogFolder =>
  new LogFolder(ports.disk, logFolder, new FileHandles(ports.disk, 3));

async function withStates(seed: number, places: readonly number[]): Promise<StorageHarness> {
  const harness = new StorageHarness(seed);
  await harness.waitFor(harness.ports.disk.makeFolder(logFolder));
  for (const at of places)
    await harness.waitFor(
      saveProducerSnapshot(folderOf(harness), { offset: offset(at), ownedBytes: Uint8Array.of(at) }, offset(0)),
    );
  // The parent folders are durable.
  for (const path of ['', ...logFolder.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'))])
    await harness.waitFor(harness.ports.disk.syncFolder(path));
  return harness;
}

test('the producer state at an offset never contains later records', async () => {
  const harness = await withStates(1, [3, 9]);
  for (const [upTo, found] of [
    [2, undefined],
    [3, 3],
    [8, 3],
    [9, 9],
  ] as const)
    expect(
      (await harness.waitFor(findProducerSnapshot(folderOf(harness), offset(upTo))))?.offset,
      `up to ${upTo}`,
    ).toBe(found);
});

test('truncated producer state does not return after a power failure', async () => {
  for (let seed = 1; seed <= 12; seed += 1) {
    const harness = await withStates(seed, [3, 9]);
    await harness.waitFor(deleteProducerSnapshots(folderOf(harness), { above: offset(5) }));
    harness.powerFailure();
    expect((await harness.waitFor(findProducerSnapshot(folderOf(harness), offset(20))))?.offset, `seed ${seed}`).toBe(
      3,
    );
  }
});
