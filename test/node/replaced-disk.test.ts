/**
 * Tests brokers that restart with an empty disk, or without their partition logs.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import type { SimulatedProcess } from '../../src/simulation/process.ts';
import { getHealthResponseCodec, getHealthRequestCodec } from '../../src/wire/api/cluster.ts';
import { electLeadersRequestCodec, electLeadersResponseCodec } from '../../src/wire/api/topics.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

const texts = Array.from({ length: 20 }, (_, at) => `record-${at}`);

function nodeOf({ cluster: whole }: LogCluster, node: number): SimulatedProcess {
  const found = whole.nodes[node - 1];
  assert(found !== undefined, 'the cluster has this node', { node });
  return found;
}

/** Each broker except the last one leaves the in-sync set before the next broker stops. */
async function stop(log: LogCluster, ...nodes: readonly number[]): Promise<void> {
  for (const node of nodes) {
    nodeOf(log, node).powerCut();
    await log.cluster.run(5_000);
  }
}

async function findingsOf(log: LogCluster): Promise<readonly unknown[]> {
  const codecs = [getHealthRequestCodec, getHealthResponseCodec] as const;
  const { findings } = await log.cluster.call(1, 'ClusterService/GetHealth', codecs, {});
  return findings.map(({ code, subjects }) => [code, ...subjects]);
}

const logFolder = 'broker/partitions';
const savedFolder = 'saved-partitions';

/** Renames a folder on the disk of a stopped node, as an operator does. */
async function moveFolder(log: LogCluster, node: number, from: string, to: string): Promise<void> {
  const life = nodeOf(log, node).disk.incarnation();
  const move = async (): Promise<void> => {
    await life.disk.rename(from, to);
    for (const parent of ['', 'broker']) await life.disk.syncFolder(parent);
  };
  const moved = move();
  await log.cluster.run(1_000);
  await moved;
  life.kill();
}

async function electUnclean(log: LogCluster): Promise<void> {
  const topic = { by: 'name', name: 'orders', topicId: undefined } as const;
  const command = { type: 'elect-leaders', election: 'unclean', topic, partitions: [], validateOnly: false } as const;
  const codecs = [electLeadersRequestCodec, electLeadersResponseCodec] as const;
  const request = { command, requestId: undefined };
  expect(await log.cluster.call(1, 'ClusterService/ElectLeaders', codecs, request)).toMatchObject({ electedCount: 1 });
}

test('M17, M19: a broker with an empty disk gets its replica back from a replica that has all records', async () => {
  const log = await new LogCluster(61, [[6, 4, 5]], { separateBrokers: 3 }).start();
  for (const text of texts) expect(await log.produce(6, 0, testBatch(text))).toMatchObject({ problem: undefined });
  await stop(log, 5, 4, 6);
  nodeOf(log, 6).disk.replace();
  nodeOf(log, 6).start();
  await log.cluster.run(10_000);
  expect(await log.tryProduce(6, 0)).toMatchObject({ problem: { error: 'leader-not-available' } });

  for (const node of [4, 5]) nodeOf(log, node).start();
  // Long enough for elections that move leadership back to the preferred replica.
  await log.cluster.run(20_000);
  expect(await findingsOf(log)).toEqual([]);
  // Broker 6 has all records again and leads, because it is the preferred leader.
  expect(await log.recordTexts(6, 0)).toEqual(texts);
  expect(await log.produce(6, 0, testBatch('after'))).toMatchObject({ problem: undefined });
  await stop(log, 4, 5);
  expect(await log.recordTexts(6, 0)).toEqual([...texts, 'after']);
});

test('M19: after the loss of all disks of a partition, an operator accepts the loss and the partition is used again', async () => {
  const log = await new LogCluster(62, [[4]], { separateBrokers: 1 }).start();
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  await stop(log, 4);
  nodeOf(log, 4).disk.replace();
  nodeOf(log, 4).start();
  await log.cluster.run(20_000);
  expect(await findingsOf(log)).toEqual([['PARTITION_LEADERLESS', 'orders-0']]);
  await electUnclean(log);
  await log.cluster.run(10_000);
  expect(await log.produce(4, 0, testBatch('after'))).toMatchObject({ problem: undefined });
  expect(await log.recordTexts(4, 0)).toEqual(['after']);
  expect(await findingsOf(log)).toEqual([]);
});

test('M17: without its folder of partition logs, the last in-sync replica does not lead, and no other replica loses records', async () => {
  const log = await new LogCluster(63, [[4, 5]], { separateBrokers: 2 }).start();
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  await stop(log, 5, 4);
  await moveFolder(log, 4, logFolder, savedFolder);
  for (const node of [4, 5]) {
    nodeOf(log, node).start();
    await log.cluster.run(10_000);
  }
  expect(await findingsOf(log)).toContainEqual(['PARTITION_LEADERLESS', 'orders-0']);
  await electUnclean(log);
  // Broker 4 gets the records from broker 5 and leads, because it is the preferred leader.
  await log.cluster.run(20_000);
  expect(await log.recordTexts(4, 0)).toEqual(texts);
  expect(await findingsOf(log)).toEqual([]);
});

test('M17: a replica leads again with all records when its folder of partition logs returns', async () => {
  const log = await new LogCluster(64, [[4, 5]], { separateBrokers: 2 }).start();
  await stop(log, 5);
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  await stop(log, 4);
  await moveFolder(log, 4, logFolder, savedFolder);
  for (const node of [4, 5]) nodeOf(log, node).start();
  await log.cluster.run(10_000);
  await stop(log, 4);
  await moveFolder(log, 4, logFolder, 'empty-partitions');
  await moveFolder(log, 4, savedFolder, logFolder);
  nodeOf(log, 4).start();
  await log.cluster.run(10_000);
  expect(await log.recordTexts(4, 0)).toEqual(texts);
  expect(await findingsOf(log)).toEqual([]);
});
