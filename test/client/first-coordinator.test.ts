/**
 * The first consumer group and the first transaction of a cluster create the internal topics of the coordinators.
 */
import { expect, test } from 'vitest';
import { LogCluster } from '../node/log-cluster.ts';
import { ClientProcess } from './client-process.ts';

/** Starts three voters and the brokers 4, 5 and 6. Stops `stoppedCount` brokers, and waits until they are fenced. */
async function startWithStoppedBrokers(seed: number, stoppedCount: number) {
  const { cluster } = await new LogCluster(seed, [[4], [4]], { separateBrokers: 3 }).start();
  const stopped = cluster.nodes.slice(-stoppedCount);
  for (const node of stopped) node.crash();
  await cluster.run(20_000);
  const machine = new ClientProcess(cluster);
  return { machine, client: await machine.connect({ brokers: ['n4:7081'] }) };
}

test('the first group and the first transaction start while one of three brokers is stopped', async () => {
  const { machine, client } = await startWithStoppedBrokers(251, 1);
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], outageMsMax: 10_000 });
  await machine.run(() => consumer.positions());
  // A transaction with only one batch needs no coordinator.
  await machine.run(() =>
    client.transaction((transaction) => {
      for (const partition of [0, 1]) transaction.send('orders', { partition, value: 'first' });
    }),
  );
  expect(String((await machine.run(() => consumer.next()))?.value)).toBe('first');
  for (const name of ['__groups', '__transactions']) {
    const { partitions } = await machine.run(() => client.admin().topics.get(name));
    expect(new Set(partitions.map(({ replicas }) => replicas.length))).toEqual(new Set([3]));
  }
});

test('the first group waits while only one of three brokers is active', async () => {
  const { machine, client } = await startWithStoppedBrokers(252, 2);
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], outageMsMax: 10_000 });
  const failed = await machine.run(() => consumer.next().catch((error: unknown) => error));
  expect(failed).toMatchObject({ code: 'coordinator-not-available' });
});
