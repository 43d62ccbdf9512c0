/**
 * Tests two brokers that cannot reach each other, while all other nodes can reach both brokers.
 */
import { expect, test } from 'vitest';
import { SimulatedRandom } from '../../src/simulation/random.ts';
import { LogCluster } from './log-cluster.ts';

/** Broker 4 leads partition 0, broker 5 leads partition 1, and broker 6 leads partition 2. */
const assignments = [
  [4, 5, 6],
  [5, 6, 4],
  [6, 4, 5],
];

/** Returns the time until the partition acknowledges a new record. */
async function writableMs(log: LogCluster, partition: number, withinMs: number): Promise<number> {
  const { world } = log.cluster.simulation;
  const startMs = world.nowMs;
  while (world.nowMs < startMs + withinMs) {
    const reply = await log.tryProduce(partition + 4, partition);
    if (reply !== undefined && reply.problem === undefined) return world.nowMs - startMs;
    await log.cluster.run(50);
  }
  return Number.POSITIVE_INFINITY;
}

test('brokers that are disconnected from each other soon continue without each other', async () => {
  const log = await new LogCluster(31, assignments, { separateBrokers: 3 }).start();
  for (const partition of [0, 1, 2]) expect(await writableMs(log, partition, 1_000)).toBeLessThan(1_000);
  const { network } = log.cluster.simulation;
  network.cut('n4', 'n5');
  network.cut('n5', 'n4');
  expect(await writableMs(log, 2, 1_000)).toBeLessThan(1_000);
  for (const partition of [0, 1]) expect(await writableMs(log, partition, 30_000)).toBeLessThan(5_000);
  network.healAmong(new Set(['n4', 'n5']));
  await log.cluster.run(5_000);
  // With min.insync.replicas=2, the partitions accept records only when both brokers are in sync again.
  log.cluster.nodes[5]?.powerCut();
  for (const partition of [0, 1]) expect(await writableMs(log, partition, 30_000)).toBeLessThan(5_000);
});

test('a producer that writes to one partition after another waits only once for a disconnected broker', async () => {
  const log = await new LogCluster(32, assignments, { separateBrokers: 3 }).start();
  for (const partition of [0, 1, 2]) expect(await writableMs(log, partition, 1_000)).toBeLessThan(1_000);
  // The leader of partition 1 then has no requests in flight.
  await log.cluster.run(3_000);
  const { network } = log.cluster.simulation;
  network.cut('n4', 'n5');
  network.cut('n5', 'n4');
  expect(await writableMs(log, 0, 30_000)).toBeLessThan(5_000);
  expect(await writableMs(log, 1, 30_000)).toBeLessThan(1_000);
});

test('a reset connection between brokers delays producers only briefly', async () => {
  const log = await new LogCluster(33, assignments, { separateBrokers: 3 }).start();
  const { network } = log.cluster.simulation;
  const random = new SimulatedRandom(7);
  const waitedMs: number[] = [];
  for (let round = 0; round < 20; round += 1) {
    for (const partition of [0, 1, 2]) await writableMs(log, partition, 1_000);
    await log.cluster.run(2_000);
    network.resetOne(random);
    await log.cluster.run(3);
    waitedMs.push(await writableMs(log, round % 3, 5_000));
  }
  expect(Math.max(...waitedMs)).toBeLessThan(200);
});
