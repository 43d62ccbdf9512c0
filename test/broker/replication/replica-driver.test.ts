/**
 * Tests replicas with real cores, drivers and logs on simulated disks. The tests in test/partition check the rules of
 * the core.
 */
import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import { BatchHeader, checksummedFrom, position } from '../../../src/record/header.ts';
import { crc32c } from '../../../src/record/crc32c.ts';
import { testBatch } from '../../partition/batch-fixture.ts';
import { ReplicaHarness } from './replica-harness.ts';

const names = (count: number, prefix = 'r'): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

async function produceAll(harness: ReplicaHarness, texts: readonly string[], leader = harness.leader): Promise<void> {
  for (const text of texts) expect(await harness.produce(leader, text)).toMatchObject({ type: 'done' });
}

test('records acknowledged by one replica are read byte for byte, also after a restart', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  const batch = testBatch('first');
  const sent = Uint8Array.from(batch.ownedBytes);
  expect(await harness.produce(1, batch)).toEqual({ type: 'done', baseOffset: 0, logStartOffset: 0 });
  await produceAll(harness, names(20));
  const read = await harness.fetch(1, 0, 0, 1);
  if (read.type !== 'read') throw new Error(`the fetch ended ${read.type}`);
  expect(Buffer.from(read.ownedBytes).subarray(16).equals(Buffer.from(sent).subarray(16))).toBe(true);
  expect(read).toMatchObject({ next: 1, highWatermark: 21, lastStableOffset: 21, logStartOffset: 0 });

  await harness.stop(1);
  await harness.restart(1);
  expect(await harness.recordTexts(1)).toEqual(['first', ...names(20)]);
  await produceAll(harness, ['more']);
  expect(harness.bugs).toEqual([]);
});

test('records acknowledged by three replicas are on each disk, and followers serve them', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, names(30));
  for (const id of [1, 2, 3]) expect(harness.replica(id).view.durable).toBe(30);
  await harness.advance(2000);
  for (const id of [1, 2, 3]) expect(await harness.recordTexts(id)).toEqual(names(30));
  const files = [1, 2, 3].map((id) => harness.replica(id).log.segments);
  expect(files[1]).toEqual(files[0]);
  expect(files[2]).toEqual(files[0]);
  expect(harness.bugs).toEqual([]);
});

test('the leader alone answers acks=leader, and acks=none completes at once', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, ['a']);
  harness.setDisconnected(2, true);
  harness.setDisconnected(3, true);
  expect(await harness.produce(1, 'b', { acks: 'leader' })).toEqual({ type: 'done', baseOffset: 1, logStartOffset: 0 });
  expect(await harness.produce(1, 'c', { acks: 'none' })).toEqual({
    type: 'done',
    baseOffset: undefined,
    logStartOffset: 0,
  });
  expect(await harness.produce(1, 'd', { waitMs: 500 })).toEqual({ type: 'outcome-unknown', why: 'timed-out' });
  expect(await harness.recordTexts(1)).toEqual(['a']);
});

test('when the leader stops, another replica leads with all acknowledged records, and the old leader follows it', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, names(12));
  await harness.stop(1);
  harness.controller.fence(harness.machine(1).brokerId);
  harness.publishMetadata();
  expect(harness.leader).toBe(2);
  await produceAll(harness, names(12, 's'));
  await harness.restart(1);
  await harness.advance(12_000);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  for (const id of [1, 2, 3]) expect(await harness.recordTexts(id)).toEqual([...names(12), ...names(12, 's')]);
  expect(await harness.produce(1, 'x')).toMatchObject({ type: 'refused', problem: { type: 'not-leader', leader: 2 } });
  expect(harness.bugs).toEqual([]);
});

test('a disconnected follower leaves the in-sync replicas, delays no request, and catches up', async () => {
  const harness = await new ReplicaHarness({ replicas: 3, limits: { replicaLagMsMax: 300 } }).start();
  await produceAll(harness, ['a']);
  harness.setDisconnected(3, true);
  const waiting = harness.produce(1, 'b', { waitMs: 5000 });
  expect(await waiting).toMatchObject({ type: 'done', baseOffset: 1 });
  expect(harness.controller.inSync).toEqual([1, 2]);
  await produceAll(harness, names(40));
  harness.setDisconnected(3, false);
  await harness.advance(3000);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  expect(await harness.recordTexts(3)).toEqual(['a', 'b', ...names(40)]);
});

test('records that only the old leader has are truncated when it follows the next leader', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, names(5));
  harness.setDisconnected(1, true);
  const lost = harness.produce(1, 'only on leader', { waitMs: 200 });
  harness.controller.fence(harness.machine(1).brokerId);
  harness.invariants.onController(harness.controller.committed);
  for (const id of [2, 3]) harness.replica(id).onMetadata(harness.controller.current);
  expect(await lost).toEqual({ type: 'outcome-unknown', why: 'timed-out' });
  await produceAll(harness, names(3, 's'));
  expect(harness.replica(1).view.logEndOffset).toBe(6);
  await harness.stop(1);
  harness.setDisconnected(1, false);
  await harness.restart(1);
  await harness.advance(3000);
  expect(await harness.recordTexts(1)).toEqual([...names(5), ...names(3, 's')]);
  expect(harness.replica(1).log.endOfEpoch(leaderEpoch(99))?.end).toBe(8);
  expect(harness.bugs).toEqual([]);
});

test('S1, P1: a power failure of all machines at once loses no acknowledged record', async () => {
  for (let seed = 1; seed <= 6; seed += 1) {
    const harness = await new ReplicaHarness({ replicas: 3, seed }).start();
    await produceAll(harness, names(10 + seed));
    // These batches are in flight during the power failure.
    for (const text of names(5, 'late'))
      harness
        .handle(1)
        .produce(
          { acks: 'all', ownedBatch: testBatch(text).ownedBytes, leaderEpoch: undefined, deadlineMs: 1e9 },
          () => {},
        );
    const { storage: machines } = harness;
    for (const id of [1, 2, 3]) harness.machine(id).driver = undefined;
    machines.powerFailure();
    for (const id of [1, 2, 3]) harness.controller.register(harness.machine(id).brokerId);
    for (const id of [1, 2, 3]) {
      await harness.open(id);
      harness.controller.unfence(harness.machine(id).brokerId);
    }
    harness.publishMetadata();
    await harness.advance(15_000);
    const texts = await harness.recordTexts(harness.leader);
    expect(texts.slice(0, 10 + seed), `seed ${seed}`).toEqual(names(10 + seed));
    await produceAll(harness, ['after']);
    expect(harness.bugs).toEqual([]);
  }
});

test('I2: a batch sent again after a restart gets its first offset', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  const send = (sequence: number) => harness.produce(harness.leader, testBatch(`s${sequence}`, { id: 7, sequence }));
  for (const sequence of [0, 1, 2]) expect(await send(sequence)).toMatchObject({ baseOffset: sequence });
  for (const id of [1, 2, 3]) await harness.stop(id);
  for (const id of [1, 2, 3]) await harness.restart(id);
  await harness.advance(3000);
  expect(await send(2)).toMatchObject({ type: 'done', baseOffset: 2 });
  expect(await send(3)).toMatchObject({ type: 'done', baseOffset: 3 });
  expect(await send(9)).toMatchObject({ type: 'refused', problem: { type: 'out-of-order-sequence', expected: 4 } });
});

test('a fetch at the end of the log waits for the next record, its timeout, or its cancellation', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  const request = { from: offset(0), bytesMin: 1, bytesMax: 1000, allowFollower: false, leaderEpoch: undefined };
  const waiting = harness.handle(1).fetch({ ...request, deadlineMs: 1e9 });
  await produceAll(harness, ['a']);
  expect(await harness.storage.waitFor(waiting.outcome)).toMatchObject({ type: 'read', next: 1 });
  const beginMs = harness.storage.clock.monotonicMs();
  expect(await harness.fetch(1, 1, 300)).toMatchObject({ type: 'read', next: 1, highWatermark: 1 });
  expect(harness.storage.clock.monotonicMs() - beginMs).toBeGreaterThanOrEqual(300);
  const cancelled = harness.handle(1).fetch({ ...request, from: offset(1), deadlineMs: 1e9 });
  cancelled.cancel();
  cancelled.cancel();
  expect(await cancelled.outcome).toEqual({ type: 'gone' });
  expect(harness.replica(1).view.delayedFetchCount).toBe(0);
  expect(await harness.fetch(1, 5)).toMatchObject({ type: 'refused', problem: { type: 'offset-out-of-range' } });
});

test('offsets are found by position and by timestamp, and epochs by their end offsets', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  await produceAll(harness, names(3));
  const list = (spec: Parameters<ReturnType<typeof harness.handle>['listOffset']>[0]['spec'], epoch?: number) =>
    harness.storage.waitFor(
      harness.handle(1).listOffset({ spec, leaderEpoch: epoch === undefined ? undefined : leaderEpoch(epoch) }),
    );
  expect(await list({ type: 'earliest' })).toMatchObject({ offset: 0 });
  expect(await list({ type: 'latest' })).toMatchObject({ offset: 3 });
  expect(await list({ type: 'at-time', timestampMs: 1 })).toMatchObject({ offset: 0, timestampMs: 1 });
  expect(await list({ type: 'at-time', timestampMs: 2 })).toMatchObject({ type: 'found', offset: undefined });
  expect(await list({ type: 'latest' }, 99)).toMatchObject({ problem: { type: 'unknown-leader-epoch' } });
  const { leaderEpoch: led } = harness.controller.current;
  expect(harness.handle(1).epochEnd({ epoch: led, leaderEpoch: undefined })).toEqual({
    type: 'found',
    epoch: led,
    endOffset: 3,
  });
});

test('records are deleted on all replicas, and a replica without them starts at the new log start offset', async () => {
  const harness = await new ReplicaHarness({ replicas: 3, limits: { replicaLagMsMax: 300 } }).start();
  const send = (sequence: number) => harness.produce(1, testBatch(`s${sequence}`, { id: 7, sequence }));
  for (let sequence = 0; sequence < 40; sequence += 1) await send(sequence);
  harness.setDisconnected(3, true);
  for (let sequence = 40; sequence < 120; sequence += 1) await send(sequence);
  const deleting = harness.handle(1).deleteRecords({ before: offset(110), leaderEpoch: undefined, deadlineMs: 1e9 });
  expect(await harness.storage.waitFor(deleting)).toEqual({ type: 'done', logStartOffset: 110 });
  await harness.advance(1000);
  for (const id of [1, 2]) expect(harness.replica(id).log.localLogStartOffset).toBeGreaterThan(50);
  expect(await harness.fetch(1, 50)).toMatchObject({
    type: 'refused',
    problem: { type: 'offset-out-of-range', logStartOffset: 110 },
  });
  harness.setDisconnected(3, false);
  await harness.advance(3000);
  expect(harness.replica(3).log.localLogStartOffset).toBe(harness.replica(1).log.localLogStartOffset);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  // The replica still has the producer state after a restart, and as a leader.
  await harness.stop(3);
  await harness.restart(3);
  await harness.advance(3000);
  expect(harness.controller.moveLeader(harness.machine(3).brokerId)).toBe(true);
  harness.publishMetadata();
  await harness.advance(1000);
  expect(await harness.produce(3, testBatch('s119', { id: 7, sequence: 119 }))).toMatchObject({ baseOffset: 119 });
  expect(harness.bugs).toEqual([]);
});

test('a leader with a failed disk answers with an unknown outcome and marks its replica as failed', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  await produceAll(harness, names(4));
  const { disk } = harness.storage;
  const normalSettings = disk.knobs;
  disk.knobs = { ...normalSettings, fails: { ...normalSettings.fails, sync: 1 } };
  expect(await harness.produce(1, 'on a bad disk')).toEqual({ type: 'outcome-unknown', why: 'log-failed' });
  disk.knobs = normalSettings;
  expect(harness.machine(1).logMessages).toContain('the log failed');
  expect(harness.machine(1).logMessages).toContain('the replica has failed: another replica should lead the partition');
  expect(await harness.produce(1, 'too late')).toMatchObject({ type: 'refused', problem: { type: 'not-leader' } });
  await harness.stop(1);
  await harness.restart(1);
  await harness.advance(1000);
  expect((await harness.recordTexts(1)).slice(0, 4)).toEqual(names(4));
  expect(harness.bugs).toEqual([]);
});

test('an idle partition has no timer and sends no message', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, names(3));
  await harness.advance(30_000);
  const [timers, sent] = [harness.timersCreated, JSON.stringify([...harness.sent])];
  await harness.advance(3_600_000);
  expect(harness.timersCreated).toBe(timers);
  expect(JSON.stringify([...harness.sent])).toBe(sent);
});

test('invalid records inside a valid checksum are accepted and returned unchanged', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  const batch = testBatch('anything');
  batch.ownedBytes.fill(0xff, 61);
  const view = new DataView(batch.ownedBytes.buffer, batch.ownedBytes.byteOffset);
  view.setUint32(position.checksum, crc32c(batch.ownedBytes.subarray(checksummedFrom)));
  const sent = Uint8Array.from(batch.ownedBytes);
  expect(await harness.produce(1, batch)).toMatchObject({ type: 'done' });
  const read = await harness.fetch(1, 0);
  if (read.type !== 'read') throw new Error(`the fetch ended ${read.type}`);
  expect(new BatchHeader(read.ownedBytes).baseOffset).toBe(0);
  expect(read.ownedBytes.subarray(16)).toEqual(sent.subarray(16));
});

test('a follower with blocked pushes delays no other follower, and later gets the newest positions', async () => {
  const limits = { followerWindowBytes: 300, replicaLagMsMax: 300 };
  const harness = await new ReplicaHarness({ replicas: 3, limits }).start();
  await produceAll(harness, ['a']);
  harness.machine(3).isSilent = true;
  await produceAll(harness, names(6, 'fills its window'));
  expect(harness.controller.inSync).toEqual([1, 2]);
  harness.setPushesBlocked(3, true);
  await produceAll(harness, names(100));
  expect(harness.machine(3).blockedPushes?.length).toBe(1);
  harness.machine(3).isSilent = false;
  harness.setPushesBlocked(3, false);
  await harness.advance(3000);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  expect(await harness.recordTexts(3)).toEqual(await harness.recordTexts(1));
  expect(harness.bugs).toEqual([]);
});

test('a core gets its required events, even with many requests in the same turn', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  const request = { bytesMin: 1, bytesMax: 1, allowFollower: false, leaderEpoch: undefined, deadlineMs: 1e9 };
  const flood = (): void => {
    for (let at = 0; at < 6000; at += 1) void harness.handle(1).fetch({ ...request, from: offset(9) });
    harness.controller.fence(harness.machine(1).brokerId);
    harness.publishMetadata();
  };
  const flooding = new Promise<void>((resolve) => {
    harness.handle(1).produce({ ...request, acks: 'all', ownedBatch: testBatch('a').ownedBytes }, () => {
      flood();
      resolve();
    });
  });
  await harness.storage.waitFor(flooding);
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  expect(harness.replica(1).view.role).toBe('idle');
});

test('a follower whose leader has lost its connection unnoticed reconnects automatically', async () => {
  const harness = await new ReplicaHarness({ replicas: 3, limits: { replicaLagMsMax: 300 } }).start();
  await produceAll(harness, names(3));
  await harness.advance(2000);
  harness.setDisconnected(3, true, false);
  await produceAll(harness, names(5, 'without-it'));
  await harness.advance(1000);
  expect(harness.controller.inSync).toEqual([1, 2]);
  harness.setDisconnected(3, false, false);
  await harness.advance(5000);
  expect(harness.controller.inSync).toEqual([1, 2, 3]);
  expect(await harness.recordTexts(3)).toEqual([...names(3), ...names(5, 'without-it')]);
});

test.each([3, 1])('an offset lookup fails when a disk does not answer, with %i replicas', async (replicas) => {
  const harness = await new ReplicaHarness({ replicas }).start();
  await produceAll(harness, names(4));
  const { disk } = harness.storage;
  const normalSettings = disk.knobs;
  disk.knobs = { ...normalSettings, fails: { ...normalSettings.fails, read: 1 } };
  const looking = harness.handle(1).listOffset({ spec: { type: 'at-time', timestampMs: 1 }, leaderEpoch: undefined });
  expect(await harness.storage.waitFor(looking)).toMatchObject({ type: 'refused', problem: { type: 'not-leader' } });
  disk.knobs = normalSettings;
  await harness.advance(1000);
  expect(harness.machine(1).logMessages).not.toContain('the log failed');
  expect(harness.leader === 1).toBe(replicas === 1);
  expect(await harness.recordTexts(harness.leader)).toEqual(names(4));
});

test('a produce request is answered exactly once, even if the replica is removed meanwhile', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, ['a']);
  const ends: string[] = [];
  const request = { acks: 'all', leaderEpoch: undefined, deadlineMs: 1e9 } as const;
  const produce = (text: string): void =>
    harness
      .handle(1)
      .produce({ ...request, ownedBatch: testBatch(text).ownedBytes }, (end) => ends.push(`${text} ${end.type}`));
  produce('b');
  await harness.advance(100);
  harness.setDisconnected(1, true);
  produce('c');
  await harness.advance(100);
  await harness.stop(1);
  await harness.advance(100);
  expect(ends).toEqual(['b done', 'c outcome-unknown']);
});

test('S7: a batch is never durable before its log reports it', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  const { log, view } = harness.replica(1);
  let written = 0;
  harness
    .handle(1)
    .produce({ acks: 'all', ownedBatch: testBatch('a').ownedBytes, leaderEpoch: undefined, deadlineMs: 1e9 }, () => {
      expect(log.position.durable).toBe(1);
      written += 1;
    });
  while (log.position.durable === 0) {
    expect(view.durable).toBe(0);
    await harness.advance(0.01);
  }
  expect(written).toBe(1);
});

test('I3: truncated batches are removed from the producer state', async () => {
  const harness = await new ReplicaHarness({ replicas: 3 }).start();
  await produceAll(harness, names(3));
  const send = (sequence: number, waitMs = 2000) =>
    harness.produce(harness.leader, testBatch(`s${sequence}`, { id: 7, sequence }), { waitMs });
  harness.setDisconnected(1, true);
  expect(await send(0, 200)).toEqual({ type: 'outcome-unknown', why: 'timed-out' });
  harness.controller.fence(harness.machine(1).brokerId);
  harness.publishMetadata();
  await produceAll(harness, names(5, 't'));
  harness.setDisconnected(1, false);
  harness.controller.unfence(harness.machine(1).brokerId);
  harness.publishMetadata();
  await harness.advance(3000);
  expect(harness.replica(1).view.generation).toBe(1);
  expect(harness.replica(1).view.producerTable.producers).toEqual([]);
  expect(await send(0)).toMatchObject({ type: 'done', baseOffset: 8 });
  expect(harness.bugs).toEqual([]);
});

test('files that cannot be deleted are reported, and the log continues', async () => {
  const harness = await new ReplicaHarness({ replicas: 1, settings: { removalDelayMs: 500 } }).start();
  await produceAll(harness, names(120));
  const deleting = harness.handle(1).deleteRecords({ before: offset(110), leaderEpoch: undefined, deadlineMs: 1e9 });
  expect(await harness.storage.waitFor(deleting)).toEqual({ type: 'done', logStartOffset: 110 });
  await harness.advance(100);
  expect(harness.replica(1).log.localLogStartOffset).toBeGreaterThan(50);
  const { disk } = harness.storage;
  const normalSettings = disk.knobs;
  disk.knobs = { ...normalSettings, fails: { ...normalSettings.fails, folder: 1 } };
  await harness.advance(1000);
  disk.knobs = normalSettings;
  expect(harness.machine(1).logMessages).toContain('could not remove files that a log no longer uses');
  await produceAll(harness, ['more']);
  expect(harness.machine(1).logMessages).not.toContain('the log failed');
});
