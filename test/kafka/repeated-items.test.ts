/**
 * A request that repeats an item must not multiply a large response or expensive work.
 */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { describeConfigsApi, describeQuorumApi, incrementalAlterConfigsApi } from '../../src/kafka/messages/cluster.ts';
import { listOffsetsApi, produceApi } from '../../src/kafka/messages/data.ts';
import {
  findCoordinatorApi,
  leaveGroupApi,
  offsetCommitApi,
  offsetDeleteApi,
  offsetFetchApi,
} from '../../src/kafka/messages/groups.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { startCluster, type TestCluster } from '../../src/testing/index.ts';
import { committing, createTopic, oneRecord, produced, timeoutMs, type Ask, type Session } from './compared/session.ts';
import { KafkaTestClient } from './kafka-client.ts';

let cluster: TestCluster;
let ask: Ask;

beforeAll(async () => {
  cluster = await startCluster({ kafka: true });
  const { network } = await cluster.openMachine();
  const client = new KafkaTestClient(network, cluster.kafkaEndpoints[0] ?? '');
  ask = client.call.bind(client) as Ask;
  await createTopic({ prepare: ask } as Session, 'orders', { numPartitions: 2 });
  await ask(findCoordinatorApi, 3, { key: 'billing' });
  const commit = () => ask(offsetCommitApi, 8, committing('billing', 'orders'));
  await vi.waitFor(
    async () => expect(await commit()).toMatchObject({ topics: [{ partitions: [{ errorCode: 0 }] }] }),
    timeoutMs,
  );
});

afterAll(() => cluster.close());

const orders = { resourceType: 2, resourceName: 'orders' };

test('DescribeConfigs describes a repeated resource at most twice', async () => {
  const broker = { resourceType: 4, resourceName: '1' };
  const { results } = await ask(describeConfigsApi, 4, { resources: [orders, broker, orders, orders] });
  expect(results).toMatchObject([orders, broker, orders].map((resource) => ({ ...resource, errorCode: 0 })));
});

test('DescribeConfigs accepts only one notation of a broker id', async () => {
  const resources = ['1', '01', ' 1', '1.0'].map((resourceName) => ({ resourceType: 4, resourceName }));
  const { results } = await ask(describeConfigsApi, 4, { resources });
  expect(results.map(({ errorCode }) => errorCode)).toEqual([0, 42, 42, 42]);
});

test('IncrementalAlterConfigs stops at the first repeated config', async () => {
  const append = { name: 'cleanup.policy', configOperation: 2, value: 'compact' };
  const configs = [append, append, { ...append, name: 'retention.ms' }];
  const { responses } = await ask(incrementalAlterConfigsApi, 1, { resources: [{ ...orders, configs }] });
  expect(responses).toMatchObject([{ errorMessage: 'the request contains the config cleanup.policy twice' }]);
});

test('OffsetFetch returns the offset of a repeated partition at most twice', async () => {
  const topics = [
    [0, 0],
    [1, 0],
  ].map((partitionIndexes) => ({ name: 'orders', partitionIndexes }));
  const fetched = await ask(offsetFetchApi, 7, { groupId: 'billing', topics });
  expect(fetched.topics).toMatchObject([{ partitions: [1, 1, -1].map((committedOffset) => ({ committedOffset })) }]);
});

test('OffsetDelete deletes the offsets of a repeated topic with one command', async () => {
  const topic = { name: 'orders', partitions: [{ partitionIndex: 1 }] };
  const { topics } = await ask(offsetDeleteApi, 0, { groupId: 'billing', topics: [topic, topic] });
  expect(topics).toMatchObject([{ name: 'orders' }]);
});

test('ListOffsets rejects a partition that occurs in two entries of its topic', async () => {
  const topics = [0, 1, 0].map((partitionIndex) => ({ name: 'orders', partitions: [{ partitionIndex }] }));
  const listed = await ask(listOffsetsApi, 5, { replicaId: -1, topics });
  expect(listed.topics).toMatchObject([{ partitions: [{ errorCode: 42 }, { errorCode: 0 }] }]);
});

test('Produce does not send a transactional id that is too long to the coordinator', async () => {
  const batch = oneRecord({ id: 1, epoch: 0, baseSequence: 0 });
  const header = new BatchHeader(batch);
  header.setTransactional();
  header.setProducer({ id: 1, epoch: 0, baseSequence: 0 });
  const { responses } = await ask(produceApi, 9, produced('orders', batch, { transactionalId: 't'.repeat(1_025) }));
  expect(responses).toMatchObject([{ partitionResponses: [{ errorCode: 42 }] }]);
});

test('DescribeQuorum describes the quorum once', async () => {
  const topic = { topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }, { partitionIndex: 0 }] };
  const { topics } = await ask(describeQuorumApi, 2, { topics: [topic, topic] });
  expect(topics).toMatchObject([{ partitions: [{ errorCode: 0 }] }]);
});

test('LeaveGroup rejects a request with more members than a group can have', async () => {
  const members = Array.from({ length: 1_001 }, () => ({ groupInstanceId: 'reader' }));
  expect(await ask(leaveGroupApi, 3, { groupId: 'billing', members })).toMatchObject({ errorCode: 42, members: [] });
});
