/**
 * Tests complete nodes while replicas move to other brokers.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { brokerId } from '../../src/base/ids.ts';
import { parseLogFolderName } from '../../src/broker/metadata.ts';
import {
  drainBrokerRequestCodec,
  drainBrokerResponseCodec,
  removeBrokerRequestCodec,
  removeBrokerResponseCodec,
} from '../../src/wire/api/cluster.ts';
import {
  alterReassignmentsRequestCodec,
  alterReassignmentsResponseCodec,
  getTopicRequestCodec,
  getTopicResponseCodec,
  listReassignmentsRequestCodec,
  listReassignmentsResponseCodec,
} from '../../src/wire/api/topics.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

const texts = Array.from({ length: 20 }, (_, at) => `record-${at}`);
const orders = { by: 'name', name: 'orders', topicId: undefined } as const;

async function move({ cluster }: LogCluster, numbers: readonly number[]): Promise<void> {
  const codecs = [alterReassignmentsRequestCodec, alterReassignmentsResponseCodec] as const;
  const partitions = [{ partition: 0, brokerIds: numbers.map(brokerId) }];
  const command = { type: 'alter-reassignments', topic: orders, partitions, validateOnly: false } as const;
  await cluster.call(1, 'ClusterService/AlterPartitionReassignments', codecs, { command, requestId: undefined });
}

async function listMoves({ cluster }: LogCluster) {
  const codecs = [listReassignmentsRequestCodec, listReassignmentsResponseCodec] as const;
  const request = { page: { size: undefined, token: '' }, consistency: 'linearizable' } as const;
  return (await cluster.call(2, 'ClusterService/ListPartitionReassignments', codecs, request)).reassignments;
}

async function replicasOf({ cluster }: LogCluster): Promise<readonly number[] | undefined> {
  const codecs = [getTopicRequestCodec, getTopicResponseCodec] as const;
  const { topic } = await cluster.call(1, 'TopicService/GetTopic', codecs, {
    topic: orders,
    consistency: 'linearizable',
  });
  return topic.partitions[0]?.replicas.map((replica) => replica.brokerId);
}

/** Returns the number of log folders on the disk of a broker. */
function logCount({ cluster }: LogCluster, node: number): number {
  const process = cluster.nodes[node - 1];
  assert(process !== undefined, 'the cluster has this node', { node });
  const paths = [...process.disk.contents((path) => path.endsWith('.log')).keys()];
  const folders = new Set(paths.map((path) => path.split('/').at(-2) ?? ''));
  return [...folders].filter((folder) => parseLogFolderName(folder) !== undefined).length;
}

test('E4: all records move to other brokers, and the old broker deletes its log after the end of the move', async () => {
  const log = await new LogCluster(71, [[4]], { separateBrokers: 3 }).start();
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  log.cluster.nodes[4]?.powerCut();
  await log.cluster.run(5_000);
  await move(log, [5, 6]);
  await log.cluster.run(5_000);
  expect(await listMoves(log)).toMatchObject([
    {
      topic: 'orders',
      partition: 0,
      target: [5, 6],
      adding: [5, 6],
      removing: [4],
      waitingFor: 'the start of broker 5',
    },
  ]);
  expect(await log.produce(4, 0, testBatch('during'))).toMatchObject({ problem: undefined });
  expect(logCount(log, 4)).toBe(1);

  log.cluster.nodes[4]?.start();
  await log.cluster.run(20_000);
  expect(await listMoves(log)).toEqual([]);
  expect(await replicasOf(log)).toEqual([5, 6]);
  expect(await log.recordTexts(5, 0)).toEqual([...texts, 'during']);
  expect(await log.produce(5, 0, testBatch('after'))).toMatchObject({ problem: undefined });
  expect(logCount(log, 4)).toBe(0);

  await move(log, [4]);
  await log.cluster.run(20_000);
  expect(await log.recordTexts(4, 0)).toEqual([...texts, 'during', 'after']);
});

test('a draining broker gives its replicas to other brokers, and stops when it is removed', async () => {
  const log = await new LogCluster(72, [[4, 5]], { separateBrokers: 3 }).start();
  const { cluster } = log;
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  const drain = [drainBrokerRequestCodec, drainBrokerResponseCodec] as const;
  const broker = { brokerId: brokerId(4), validateOnly: false } as const;
  const draining = { type: 'set-broker-draining', isDraining: true, ...broker } as const;
  const started = await cluster.call(1, 'ClusterService/DrainBroker', drain, {
    command: draining,
    requestId: undefined,
  });
  expect(started.replicaCount).toBe(1);
  await cluster.run(20_000);
  expect(await replicasOf(log)).toEqual([6, 5]);
  expect(logCount(log, 4)).toBe(0);
  expect(await log.recordTexts(6, 0)).toEqual(texts);

  const codecs = [removeBrokerRequestCodec, removeBrokerResponseCodec] as const;
  const command = { type: 'remove-broker', ifExists: false, ...broker } as const;
  await cluster.call(1, 'ClusterService/RemoveBroker', codecs, { command, requestId: undefined });
  await cluster.run(5_000);
  expect(cluster.nodes[3]?.state).toBe('down');
  const image = cluster.voters[0]?.metadata?.image;
  expect([...(image?.brokers.keys() ?? [])]).toEqual([5, 6]);
});
