import { expect, test } from 'vitest';
import { BatchHeader, position } from '../../../src/record/header.ts';
import { testBatch } from '../../partition/batch-fixture.ts';
import { ReplicaHarness } from './replica-harness.ts';

test('P11: a replica that may lack records still reports it when its log is reopened after a full disk', async () => {
  const harness = await new ReplicaHarness({ replicas: 2, settings: { flush: { type: 'never' } } }).start();
  await harness.produce(1, 'acknowledged');
  await harness.stop(2);
  await harness.open(2, { areUnflushedWritesKept: false });
  const { reopenState, view } = harness.replica(2);
  expect(view.mayHaveLostRecords).toBe(true);
  await harness.stop(2);
  await harness.open(2, { areUnflushedWritesKept: false, reopenState });
  expect(harness.replica(2).view.mayHaveLostRecords).toBe(true);
  expect(harness.bugs).toEqual([]);
});

test('I3: a log start ignores the producer state of a damaged batch', async () => {
  const harness = await new ReplicaHarness({ replicas: 1 }).start();
  for (const sequence of [0, 1]) await harness.produce(1, testBatch('of a producer', { id: 7, sequence }));
  await harness.stop(1);
  const { disk } = harness.storage.ports;
  const folder = 'broker-1/orders-0';
  const damage = async (): Promise<void> => {
    for (const name of await disk.list(folder))
      if (name.endsWith('.producers')) await disk.removeFile(`${folder}/${name}`);
    const file = await disk.openFile(`${folder}/00000000000000000000.log`, 'existing');
    const bytes = await file.read(0, await file.sizeBytes());
    const second = new BatchHeader(bytes).sizeBytes;
    // Without the checksum, the field would contain the id of another producer.
    await file.write(second + position.producerId + 7, [Uint8Array.of(8)]);
    await file.sync();
    await file.close();
  };
  await harness.storage.waitFor(damage());
  await harness.restart(1);
  expect(harness.replica(1).view.producerTable.producers.map((state) => state.producerId)).toEqual([7]);
  expect(harness.bugs).toEqual([]);
});
