/**
 * Tests upper limits for the messages, flushes and timers of replication. A change that exceeds a limit must be
 * intended.
 */
import { expect, test, vi } from 'vitest';
import { AppendStats } from '../../../src/broker/replication/replica-pushes.ts';
import { LogDisk } from '../../../src/storage/log/disk.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { logSettingsDefault } from '../../../src/storage/log/settings.ts';
import { testBatch } from '../../partition/batch-fixture.ts';
import { CountingDisk } from '../../storage/counting-disk.ts';
import { ReplicaHarness } from './replica-harness.ts';

const rounds = 50;
const underWay = 8;

/** Each producer has one batch in flight. */
async function produceSideBySide(harness: ReplicaHarness, producers = underWay): Promise<void> {
  const producer = async (): Promise<void> => {
    for (let round = 0; round < rounds; round += 1)
      await new Promise<void>((resolve) => {
        const { ownedBytes: ownedBatch } = testBatch('x');
        harness.handle(1).produce({ acks: 'all', ownedBatch, leaderEpoch: undefined, deadlineMs: 1e9 }, (end) => {
          expect(end.type).toBe('done');
          resolve();
        });
      });
  };
  await harness.storage.waitFor(Promise.all(Array.from({ length: producers }, producer)));
}

/** Starts a partition with one replicated batch. `hasRoom` decides whether the leader can cache batches. */
async function harnessWithMemory(replicas: number, hasRoom: () => boolean): Promise<ReplicaHarness> {
  const harness = new ReplicaHarness({ replicas });
  const appended = Object.assign(new AppendStats(), { reserve: hasRoom, release: () => {} });
  for (let id = 1; id <= replicas; id += 1) await harness.open(id, { appendStats: appended });
  harness.publishMetadata();
  expect(await harness.produce(1, 'first')).toMatchObject({ type: 'done' });
  await harness.advance(100);
  return harness;
}

function slowDown({ storage: { disk } }: ReplicaHarness, writeMs: number): void {
  const slow = { msMin: writeMs, msMean: writeMs };
  disk.knobs = { ...disk.knobs, latency: { ...disk.knobs.latency, write: slow, sync: slow } };
}

test('under load, each flush costs the leader one push and one report per follower, and no read', async () => {
  const harness = await new ReplicaHarness({ replicas: 3, limits: { pushBytesMax: 1_000_000 } }).start();
  expect(await harness.produce(1, 'first')).toMatchObject({ type: 'done' });
  await harness.advance(100);
  const reads = vi.spyOn(harness.replica(1).log, 'read');
  harness.sent.clear();
  const timersBefore = harness.timersCreated;
  await produceSideBySide(harness);
  const batches = rounds * underWay;
  const [pushes = 0, reports = 0] = [harness.sent.get('push'), harness.sent.get('progress')];
  // The number includes the messages to both followers.
  // Eight batches that arrive together are sent in one push and flushed once.
  expect(pushes).toBeLessThan(0.5 * batches);
  expect(reports).toBeLessThan(0.5 * batches);
  // Each log sets a few timers for its checkpoints. One timer per message would exceed the limit.
  expect(harness.timersCreated - timersBefore).toBeLessThan(0.35 * batches);
  expect(reads).not.toHaveBeenCalled();
  expect(harness.bugs).toEqual([]);
});

test('batches that did not fit into memory are read once for each follower, after they are written', async () => {
  const harness = await harnessWithMemory(3, () => false);
  const reads = vi.spyOn(harness.replica(1).log, 'read');
  expect(await harness.produce(1, 'second')).toMatchObject({ type: 'done' });
  expect(reads).toHaveBeenCalledTimes(2);
});

test('only the leader counts new records for catch-up, once for each follower that catches up', async () => {
  const harness = new ReplicaHarness({ replicas: 5, limits: { replicaLagMsMax: 300 } });
  const stats = [1, 2, 3, 4, 5].map(() => new AppendStats());
  for (const [at, appendStats] of stats.entries()) await harness.open(at + 1, { appendStats });
  harness.publishMetadata();
  const batch = testBatch('x');
  const counted = (): readonly number[] => stats.map(({ catchUpBytes }) => catchUpBytes / batch.ownedBytes.length);
  expect(await harness.produce(1, 'in sync')).toMatchObject({ type: 'done' });
  for (const id of [4, 5]) harness.setDisconnected(id, true);
  expect(await harness.produce(1, 'the last one in sync', { waitMs: 5000 })).toMatchObject({ type: 'done' });
  expect(await harness.produce(1, 'not sent to stopped followers')).toMatchObject({ type: 'done' });
  expect(counted()).toEqual([0, 0, 0, 0, 0]);
  for (const id of [4, 5]) harness.setPushesBlocked(id, true);
  for (const id of [4, 5]) harness.setDisconnected(id, false);
  await harness.advance(2000);
  expect(await harness.produce(1, batch)).toMatchObject({ type: 'done' });
  expect(counted()).toEqual([2, 0, 0, 0, 0]);
  harness.setDisconnected(5, true);
  expect(await harness.produce(1, batch)).toMatchObject({ type: 'done' });
  expect(counted()).toEqual([3, 0, 0, 0, 0]);
});

test('a leader with a slow disk does not delay pushes of other partitions', async () => {
  const harness = await harnessWithMemory(2, () => false);
  slowDown(harness, 500);
  harness.pushQueueHeldMs = 0;
  expect(await harness.produce(1, 'second', { waitMs: 10_000 })).toMatchObject({ type: 'done' });
  expect(harness.pushQueueHeldMs).toBeLessThan(100);
});

test('a batch that left memory while its push waited is read from disk after it is written', async () => {
  let hasRoom = true;
  const harness = await harnessWithMemory(2, () => hasRoom);
  slowDown(harness, 50);
  const reads = vi.spyOn(harness.replica(1).log, 'read');
  harness.setPushesBlocked(2, true);
  const second = harness.produce(1, 'second');
  await harness.advance(1);
  hasRoom = false;
  const third = harness.produce(1, 'third');
  await harness.advance(1);
  harness.setPushesBlocked(2, false);
  expect([await second, await third]).toMatchObject([{ type: 'done' }, { type: 'done' }]);
  const found = await Promise.all(reads.mock.results.map(({ value }) => value as ReturnType<PartitionLog['read']>));
  expect(found.map((read) => read.ok && read.value.ownedBytes.length > 0)).not.toContain(false);
  expect(found.length).toBeGreaterThan(0);
});

test('a high watermark is sent with the next batches, also when a producer awaits each record', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  expect(await harness.produce(1, 'first')).toMatchObject({ type: 'done' });
  await harness.advance(100);
  harness.sent.clear();
  await produceSideBySide(harness, 1);
  // The number includes the messages to both followers.
  // A flush often takes longer than the delay of the high watermark.
  expect(harness.sent.get('push')).toBeLessThan(1.8 * 2 * rounds);
  expect(harness.sent.get('progress')).toBeLessThan(1.8 * 2 * rounds);
});

test('a follower that catches up flushes from time to time, and is fully durable when it joins', async () => {
  const limits = { replicaLagMsMax: 300, pushBytesMax: 200, followerWindowBytes: 400 };
  const harness = await new ReplicaHarness({ replicas: 3, limits, settings: logSettingsDefault }).start();
  harness.setDisconnected(3, true);
  await produceSideBySide(harness);
  expect(harness.controller.inSync).toEqual([1, 2]);
  await harness.stop(3);
  harness.setDisconnected(3, false);
  const disk = new CountingDisk(harness.storage.ports.disk);
  harness.controller.register(harness.machine(3).brokerId);
  await harness.open(3, { disk: new LogDisk(disk) });
  disk.calls.clear();
  harness.controller.unfence(harness.machine(3).brokerId);
  harness.publishMetadata();
  await harness.advance(3000);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  expect(harness.replica(3).view.durable).toBe(rounds * underWay);
  expect(disk.calls.get('write log')).toBeGreaterThan(100);
  expect(disk.calls.get('sync log')).toBeLessThan(4);
});

test('the leader copies two megabytes to another replica with a few reads and pushes', async () => {
  const limits = { replicaLagMsMax: 300 };
  const harness = await new ReplicaHarness({ replicas: 3, limits, settings: logSettingsDefault }).start();
  harness.setDisconnected(3, true);
  for (let count = 0; count < 100; count += 1)
    expect(await harness.produce(1, 'x'.repeat(20_000))).toMatchObject({ type: 'done' });
  expect(harness.controller.inSync).toEqual([1, 2]);
  const reads = vi.spyOn(harness.replica(1).log, 'read');
  harness.setDisconnected(3, false);
  await harness.advance(3000);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  expect(harness.replica(3).view.durable).toBe(100);
  expect(reads.mock.calls.length).toBeGreaterThan(0);
  expect(reads.mock.calls.length).toBeLessThan(8);
});
