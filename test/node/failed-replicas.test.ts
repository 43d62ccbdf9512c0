/**
 * Tests partitions whose available replicas have all failed, and an unclean election by an operator.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import type { SimulatedProcess } from '../../src/simulation/process.ts';
import { electLeadersResponseCodec, electLeadersRequestCodec } from '../../src/wire/api/topics.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

const texts = Array.from({ length: 20 }, (_, at) => `record-${at}`);
const lossLogLine = 'logged: records of a partition may be lost because of an unclean leader election';

async function elect(log: LogCluster) {
  const topic = { by: 'name', name: 'orders', topicId: undefined } as const;
  const command = { type: 'elect-leaders', election: 'unclean', topic, partitions: [], validateOnly: false } as const;
  const codecs = [electLeadersRequestCodec, electLeadersResponseCodec] as const;
  return log.cluster.call(1, 'ClusterService/ElectLeaders', codecs, { command, requestId: undefined });
}

/** The disk acknowledges flushes, but loses the data in a power failure. */
async function loseLog(log: LogCluster, node: number): Promise<void> {
  const partitions = 'broker/partitions';
  const prefix = `${log.topicPartition(0).topicId}-0`;
  const life = nodeOf(log, node).disk.incarnation();
  const { disk } = life;
  const loseFiles = async (): Promise<void> => {
    const folder = (await disk.list(partitions)).find((name) => name.startsWith(prefix));
    assert(folder !== undefined, 'the log has a folder', { node });
    for (const name of await disk.list(`${partitions}/${folder}`))
      await disk.removeFile(`${partitions}/${folder}/${name}`);
  };
  const lost = loseFiles();
  await log.cluster.run(1_000);
  await lost;
  life.kill();
}

function nodeOf({ cluster: whole }: LogCluster, node: number): SimulatedProcess {
  const found = whole.nodes[node - 1];
  assert(found !== undefined, 'there is such a node', { node });
  return found;
}

test('P12: when only a replica with lost records is left, it leads after a requested unclean election, and not before', async () => {
  const log = await new LogCluster(51, [[4, 5]], { separateBrokers: 2 }).start();
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  // Waits until the new leader knows the high watermark and has removed the other replica from the in-sync set.
  for (const node of [5, 4]) {
    await log.cluster.run(12_000);
    nodeOf(log, node).powerCut();
  }
  await loseLog(log, 4);
  nodeOf(log, 4).start();
  await log.cluster.run(20_000);
  const { reached } = log.cluster.simulation.world;
  expect(await log.tryProduce(4, 0)).toMatchObject({ problem: { error: 'leader-not-available' } });
  expect(reached.get(lossLogLine)).toBe(0);
  expect(await elect(log)).toMatchObject({ electedCount: 1, impossible: [] });
  await log.cluster.run(5_000);
  expect(reached.get(lossLogLine)).toBe(1);
  expect(await log.tryProduce(4, 0, testBatch('after'))).toMatchObject({ problem: undefined });
  expect(await log.recordTexts(4, 0)).toEqual(['after']);
});

test('M15: a replica whose log is closed for lack of space does not count as a leader, even after a requested election', async () => {
  const log = await new LogCluster(52, [[4]], { separateBrokers: 1 }).start();
  expect(await log.produce(4, 0, testBatch('a'))).toMatchObject({ problem: undefined });
  const { disk } = nodeOf(log, 4);
  const { knobs } = disk;
  disk.knobs = { ...knobs, capacityBytes: 0 };
  expect(await log.tryProduce(4, 0, testBatch('b'))).toMatchObject({ problem: { error: 'outcome-unknown' } });
  await log.cluster.run(2_000);
  expect(await elect(log)).toMatchObject({ electedCount: 1 });
  await log.cluster.run(2_000);
  expect(await elect(log)).toMatchObject({ electedCount: 1 });
  disk.knobs = knobs;
  await log.cluster.run(5_000);
  expect(await log.tryProduce(4, 0, testBatch('c'))).toMatchObject({ problem: undefined });
  expect((await log.recordTexts(4, 0)).filter((text) => text !== 'b')).toEqual(['a', 'c']);
});
