import { expect, test } from 'vitest';
import { StorageDirectory } from '../../../src/storage/directory.ts';
import { RaftStore } from '../../../src/storage/raft/store.ts';
import { CountingDisk } from '../counting-disk.ts';
import { ourCluster, ourNode, testFolder, StorageHarness } from '../harness.ts';

/** Counts the syncs of each slot of the redo log while the store opens. */
async function slotSyncs(harness: StorageHarness): Promise<readonly (number | undefined)[]> {
  const disk = new CountingDisk(harness.ports.disk);
  const identity = { folder: testFolder, random: harness.random, nodeId: ourNode, clusterId: ourCluster };
  const directory = await harness.waitFor(StorageDirectory.open({ disk, ...identity }));
  if (!directory.ok) throw new Error(directory.problem.type);
  const { stores } = harness.ports;
  const opened = await harness.waitFor(
    RaftStore.open({ disk, stores, directory: directory.value, recentBytesMax: 1024 }),
  );
  expect(opened.ok).toBe(true);
  return [0, 1].map((slot) => disk.calls.get(`sync ${testFolder}/raft/sentinel-${slot}`));
}

test('a first start writes each redo log slot once; a later start writes only one slot', async () => {
  const harness = new StorageHarness(1);
  expect(await slotSyncs(harness)).toEqual([1, 1]);
  harness.kill();
  expect(await slotSyncs(harness)).toEqual([undefined, 1]);
});
