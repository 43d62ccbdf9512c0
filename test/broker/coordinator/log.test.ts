import { expect, test, vi } from 'vitest';
import { groupEpoch, groupId } from '../../../src/base/ids.ts';
import { leaderEpoch } from '../../../src/base/positions.ts';
import { coordinatorBatchBytesMax, CoordinatorLog } from '../../../src/broker/coordinator/log.ts';
import type { PartitionHandle } from '../../../src/broker/partition-handles.ts';
import type { GroupLogEntry } from '../../../src/group/records.ts';
import { groupLogCodec } from '../../../src/wire/internal/group-records.ts';
import { ReplicaHarness } from '../replication/replica-harness.ts';

const entryOf = (name: string): GroupLogEntry => {
  return {
    type: 'group',
    groupId: groupId(name),
    value: { epoch: groupEpoch(1), assignor: 'balanced', emptySinceMs: undefined },
  };
};

test('a coordinator loads its groups although a part of the only group log is damaged', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  const { clock, ports } = harness.storage;
  const log = new CoordinatorLog({
    partitionHandle: harness.handle(1),
    leaderEpoch: leaderEpoch(harness.controller.current.leaderEpoch),
    codec: groupLogCodec,
    clock: { monotonicMs: () => clock.monotonicMs(), wallMs: () => clock.monotonicMs() },
    isOnlyReplica: () => true,
  });
  for (const name of ['first', 'second', 'third']) await harness.storage.waitFor(log.write([entryOf(name)]));
  // The broker writes the records after the damaged part a little later.
  await harness.advance(100);
  const file = await harness.storage.waitFor(
    ports.disk.openFile('broker-1/orders-0/00000000000000000000.log', 'existing'),
  );
  const sizeBytes = await harness.storage.waitFor(file.sizeBytes());
  // The damage is in the second of three batches of about the same size.
  await harness.storage.waitFor(file.write(Math.floor(sizeBytes / 2), [Uint8Array.of(255)]));
  const groups: string[] = [];
  const loaded = await harness.storage.waitFor(
    log.load((entry) => {
      if (entry.type === 'group') groups.push(entry.groupId);
    }),
  );
  expect(loaded).toMatchObject({ ok: true, value: { recordCount: 2, unreadableCount: 1 } });
  expect(groups).toEqual(['first', 'third']);
  expect(harness.bugs).toEqual([]);
});

test('a write with a record that does not fit into a batch is refused, and writes none of its records', async () => {
  const [tooLarge, largeValue] = [entryOf('large'), new Uint8Array(coordinatorBatchBytesMax)];
  const produce = vi.fn<PartitionHandle['produce']>();
  const log = new CoordinatorLog({
    partitionHandle: { produce } as object as PartitionHandle,
    leaderEpoch: leaderEpoch(0),
    codec: {
      ...groupLogCodec,
      encode: (entry) => ({ ...groupLogCodec.encode(entry), ...(entry === tooLarge && { value: largeValue }) }),
    },
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    isOnlyReplica: () => true,
  });
  expect(await log.write([tooLarge])).toBe('refused');
  expect(await log.write([entryOf('small'), tooLarge])).toBe('refused');
  expect(produce).not.toHaveBeenCalled();
});
