/**
 * Tests the producer state of replicas whose records were deleted.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { testBatch } from '../../partition/batch-fixture.ts';
import { ReplicaHarness } from './replica-harness.ts';

async function produceMany(harness: ReplicaHarness, count: number): Promise<void> {
  for (let at = 0; at < count; at += 1)
    expect(await harness.produce(harness.leader, `r${at}`)).toMatchObject({ type: 'done' });
}

test('I1: a retry of a deleted batch is detected after a crash and after a truncation', async () => {
  const harness = await new ReplicaHarness({ replicas: 3, limits: { replicaLagMsMax: 300 } }).start();
  const send = () => harness.produce(harness.leader, testBatch('once', { id: 7, sequence: 0 }));
  expect(await send()).toMatchObject({ type: 'done', baseOffset: 0 });
  await produceMany(harness, 119);
  const deleting = harness.handle(1).deleteRecords({ before: offset(110), leaderEpoch: undefined, deadlineMs: 1e9 });
  expect(await harness.storage.waitFor(deleting)).toEqual({ type: 'done', logStartOffset: 110 });
  await harness.advance(1000);
  for (const id of [1, 2, 3]) expect(harness.replica(id).log.localLogStartOffset).toBeGreaterThan(50);

  // The batch that only replica 1 has is truncated when replica 1 becomes a follower.
  harness.setDisconnected(1, true);
  expect(await harness.produce(1, 'alone', { waitMs: 200 })).toMatchObject({ type: 'outcome-unknown' });
  harness.controller.fence(harness.machine(1).brokerId);
  harness.publishMetadata();
  await produceMany(harness, 3);
  harness.setDisconnected(1, false);
  harness.controller.unfence(harness.machine(1).brokerId);
  harness.publishMetadata();
  await harness.advance(3000);
  expect(harness.replica(1).view.generation).toBe(1);
  expect(harness.controller.moveLeader(harness.machine(1).brokerId)).toBe(true);
  harness.publishMetadata();
  await harness.advance(1000);
  expect(await send()).toMatchObject({ type: 'done', baseOffset: 0 });

  for (const id of [1, 2, 3]) harness.machine(id).driver = undefined;
  harness.storage.kill();
  for (const id of [1, 2, 3]) await harness.restart(id);
  await harness.advance(3000);
  expect(await send()).toMatchObject({ type: 'done', baseOffset: 0 });
  expect(harness.bugs).toEqual([]);
});
