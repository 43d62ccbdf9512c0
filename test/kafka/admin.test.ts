import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  alterConfigsApi,
  alterReplicaLogDirsApi,
  describeConfigsApi,
  describeLogDirsApi,
  describeProducersApi,
  describeQuorumApi,
  incrementalAlterConfigsApi,
  listConfigResourcesApi,
} from '../../src/kafka/messages/cluster.ts';
import { describeTopicPartitionsApi } from '../../src/kafka/messages/metadata.ts';
import { describeAclsApi } from '../../src/kafka/messages/security.ts';
import {
  alterPartitionReassignmentsApi,
  createPartitionsApi,
  createTopicsApi,
  deleteRecordsApi,
  deleteTopicsApi,
  electLeadersApi,
  listPartitionReassignmentsApi,
} from '../../src/kafka/messages/topics.ts';
import type { Decoded, Encodable } from '../../src/kafka/schema.ts';
import { startCluster, type TestCluster } from '../../src/testing/index.ts';
import { KafkaTestClient } from './kafka-client.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3, kafka: true });
});

afterAll(() => cluster.close());

async function connect(broker = 0): Promise<KafkaTestClient> {
  const { network } = await cluster.openMachine();
  return new KafkaTestClient(network, cluster.kafkaEndpoints[broker] ?? '');
}

type NewTopic = Encodable<(typeof createTopicsApi)['request']>['topics'][number];

function newTopic(name: string, options: Partial<NewTopic> = {}): NewTopic {
  return { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [], ...options };
}

async function createTopic(client: KafkaTestClient, name: string, options: Partial<NewTopic> = {}): Promise<void> {
  const { topics } = await client.call(createTopicsApi, 7, { topics: [newTopic(name, options)] });
  expect(topics).toMatchObject([{ name, errorCode: 0, errorMessage: null }]);
}

const ofTopic = (resourceName: string) => ({ resourceType: 2, resourceName });
const ofBrokers = { resourceType: 4, resourceName: '' };

/** Returns the values of the named configs, or of all configs. */
async function configsOf(
  client: KafkaTestClient,
  resource: { readonly resourceType: number; readonly resourceName: string },
  configurationKeys: readonly string[] | null = null,
): Promise<Record<string, string | null>> {
  const { results } = await client.call(describeConfigsApi, 4, { resources: [{ ...resource, configurationKeys }] });
  expect(results).toMatchObject([{ errorCode: 0, ...resource }]);
  return Object.fromEntries((results[0]?.configs ?? []).map(({ name, value }) => [name, value]));
}

test('a created topic has its partitions, replicas and configs, also for clients of the gRPC API', async () => {
  const client = await connect();
  const configs = [
    { name: 'cleanup.policy', value: 'delete,compact' },
    { name: 'message.timestamp.type', value: 'LogAppendTime' },
  ];
  const options = { numPartitions: 2, replicationFactor: 3, configs };
  const { topics } = await client.call(createTopicsApi, 7, { topics: [newTopic('created', options)] });
  expect(topics).toMatchObject([{ errorCode: 0, numPartitions: 2, replicationFactor: 3 }]);
  expect(topics[0]?.configs).toContainEqual(
    expect.objectContaining({ name: 'cleanup.policy', value: 'delete,compact' }),
  );
  const { partitions, configs: set } = await (await cluster.connect()).admin().topics.get('created');
  expect(partitions.map(({ replicas }) => replicas.length)).toEqual([3, 3]);
  expect(Object.fromEntries(set)).toEqual({
    'cleanup.policy': 'delete,compact',
    'message.timestamp.type': 'log-append-time',
  });
});

test('each topic that cannot be created gets the error code that Kafka uses', async () => {
  const client = await connect();
  await createTopic(client, 'taken');
  const invalid = [
    [36, newTopic('taken')],
    [17, newTopic('a name')],
    [40, newTopic('unknown-config', { configs: [{ name: 'foo', value: '1' }] })],
    [40, newTopic('invalid-value', { configs: [{ name: 'retention.ms', value: 'abc' }] })],
    [40, newTopic('no-value', { configs: [{ name: 'retention.ms', value: null }] })],
    [38, newTopic('many-replicas', { replicationFactor: 4 })],
    [38, newTopic('no-replicas', { replicationFactor: 0 })],
    [37, newTopic('no-partitions', { numPartitions: 0 })],
    [39, newTopic('gap', { assignments: [{ partitionIndex: 1, brokerIds: [1] }] })],
    [39, newTopic('no-broker', { assignments: [{ partitionIndex: 0, brokerIds: [7] }] })],
    [39, newTopic('empty', { assignments: [{ partitionIndex: 0, brokerIds: [] }] })],
    [42, newTopic('both', { numPartitions: 1, assignments: [{ partitionIndex: 0, brokerIds: [1] }] })],
    [36, newTopic('__consumer_offsets')],
    [42, newTopic('twice')],
  ] as const;
  const requested = [...invalid.map(([, topic]) => topic), newTopic('twice'), newTopic('valid')];
  const { topics } = await client.call(createTopicsApi, 7, { topics: requested, validateOnly: true });
  expect(topics.map(({ name, errorCode }) => [errorCode, name])).toEqual([
    ...invalid.map(([errorCode, { name }]) => [errorCode, name]),
    [0, 'valid'],
  ]);
  const messages = topics.flatMap(({ errorMessage }) => errorMessage ?? []);
  expect(messages).toContainEqual(expect.stringMatching(/^topic taken already exists \(id \w+\)$/));
  expect(messages.join('; '), 'a message names no method or field of the gRPC API').not.toMatch(/[a-z][A-Z]|\w_\w/);
  expect(await client.call(describeTopicPartitionsApi, 0, { topics: [{ name: 'valid' }] })).toMatchObject({
    topics: [{ errorCode: 3 }],
  });
});

test('an error message may repeat a name of the maximum length', async () => {
  const client = await connect();
  const name = 'x'.repeat(32_767);
  const { topics } = await client.call(createTopicsApi, 7, { topics: [newTopic(name), newTopic(name)] });
  expect(topics).toMatchObject([{ name, errorCode: 42, errorMessage: expect.stringContaining('xxx') as unknown }]);
});

test('a topic gets more partitions, but not fewer and not the same number', async () => {
  const client = await connect();
  await createTopic(client, 'growing', { numPartitions: 2 });
  const grow = async (count: number): Promise<number | undefined> => {
    const topics = [{ name: 'growing', count, assignments: null }];
    const { results } = await client.call(createPartitionsApi, 3, { topics, timeoutMs: 5000, validateOnly: false });
    return results[0]?.errorCode;
  };
  expect([await grow(2), await grow(1), await grow(4)]).toEqual([37, 37, 0]);
  const { topics } = await client.call(describeTopicPartitionsApi, 0, { topics: [{ name: 'growing' }] });
  expect(topics[0]?.partitions).toHaveLength(4);
});

type TopicPage = Decoded<(typeof describeTopicPartitionsApi)['response']>;

test('topics are described in pages', async () => {
  const client = await connect();
  for (const name of ['page-a', 'page-b', 'page-c']) await createTopic(client, name, { numPartitions: 2 });
  const request = { topics: ['page-c', 'page-b', 'page-a'].map((name) => ({ name })), responsePartitionLimit: 3 };
  const pages: string[][] = [];
  let cursor: TopicPage['nextCursor'] = null;
  do {
    const response: TopicPage = await client.call(describeTopicPartitionsApi, 0, { ...request, cursor });
    pages.push(
      response.topics.flatMap(({ name, partitions }) => partitions.map((one) => `${name}/${one.partitionIndex}`)),
    );
    cursor = response.nextCursor;
  } while (cursor !== null);
  expect(pages).toEqual([
    ['page-a/0', 'page-a/1', 'page-b/0'],
    ['page-b/1', 'page-c/0', 'page-c/1'],
  ]);
});

test('topics are deleted by name or id', async () => {
  const client = await connect();
  await createTopic(client, 'by-name');
  await createTopic(client, 'by-id');
  const { topics } = await client.call(describeTopicPartitionsApi, 0, { topics: [{ name: 'by-id' }] });
  const topicId = topics[0]?.topicId;
  const request = { topics: [{ name: 'by-name' }, { topicId }, { topicId }], topicNames: [], timeoutMs: 5000 };
  expect(await client.call(deleteTopicsApi, 6, request)).toMatchObject({
    responses: [
      { name: 'by-name', errorCode: 0 },
      { name: null, topicId, errorCode: 42 },
    ],
  });
  const again = { ...request, topics: [{ name: 'by-name' }, { topicId }] };
  expect(await client.call(deleteTopicsApi, 6, again)).toMatchObject({
    responses: [{ errorCode: 3 }, { name: 'by-id', topicId, errorCode: 0 }],
  });
  const both = { ...request, topics: [{ name: 'by-name', topicId }] };
  expect(await client.call(deleteTopicsApi, 6, both)).toMatchObject({ responses: [{ errorCode: 42 }] });
  expect(await client.call(deleteTopicsApi, 6, { ...request, topics: [{ topicId }] })).toMatchObject({
    responses: [{ name: null, topicId, errorCode: 100 }],
  });
});

test('a client changes, extends and deletes single configs of a topic', async () => {
  const client = await connect();
  await createTopic(client, 'configured', { configs: [{ name: 'segment.bytes', value: '2000000' }] });
  const change = async (name: string, configOperation: number, value: string | null): Promise<number | undefined> => {
    const resources = [{ ...ofTopic('configured'), configs: [{ name, configOperation, value }] }];
    const { responses } = await client.call(incrementalAlterConfigsApi, 1, { resources, validateOnly: false });
    return responses[0]?.errorCode;
  };
  expect(await change('retention.ms', 0, '1000')).toBe(0);
  expect(await change('max.compaction.lag.ms', 0, '9223372036854775807')).toBe(0);
  expect(await change('segment.bytes', 1, null)).toBe(0);
  expect(await change('max.message.bytes', 0, '10485760'), 'larger than any batch').toBe(0);
  expect(await change('max.message.bytes', 0, '-1')).toBe(40);
  expect(await change('cleanup.policy', 2, 'compact')).toBe(0);
  expect(await change('retention.ms', 2, '1')).toBe(40);
  const keys = ['retention.ms', 'max.compaction.lag.ms', 'max.message.bytes', 'segment.bytes', 'cleanup.policy'];
  expect(await configsOf(client, ofTopic('configured'), keys)).toEqual({
    'retention.ms': '1000',
    'max.compaction.lag.ms': '9223372036854775807',
    'max.message.bytes': String(8128 * 1024),
    'segment.bytes': String(512 * 1024 * 1024),
    'cleanup.policy': 'delete,compact',
  });
  expect(await change('cleanup.policy', 3, 'delete')).toBe(0);
  expect(await configsOf(client, ofTopic('configured'), ['cleanup.policy'])).toEqual({ 'cleanup.policy': 'compact' });
  expect(await change('cleanup.policy', 3, 'compact')).toBe(0);
  expect(await configsOf(client, ofTopic('configured'), ['cleanup.policy'])).toEqual({ 'cleanup.policy': '' });
});

test('AlterConfigs replaces all configs of a topic', async () => {
  const client = await connect();
  await createTopic(client, 'replaced', { configs: [{ name: 'retention.ms', value: '1000' }] });
  const resources = [{ ...ofTopic('replaced'), configs: [{ name: 'segment.bytes', value: '2000000' }] }];
  expect(await client.call(alterConfigsApi, 2, { resources, validateOnly: false })).toMatchObject({
    responses: [{ errorCode: 0 }],
  });
  const { configs } = await (await cluster.connect()).admin().topics.get('replaced');
  expect(Object.fromEntries(configs)).toEqual({ 'segment.bytes': '2000000' });
});

test('configs of Kafka without an effect are stored, except if they switch on a missing function', async () => {
  const client = await connect();
  await createTopic(client, 'copied', {
    configs: [
      { name: 'compression.type', value: 'lz4' },
      { name: 'flush.messages', value: '100' },
      { name: 'remote.storage.enable', value: 'false' },
    ],
  });
  expect(await configsOf(client, ofTopic('copied'), ['compression.type', 'flush.messages', 'flush.ms'])).toEqual({
    'compression.type': 'lz4',
    'flush.messages': '100',
    'flush.ms': '9223372036854775807',
  });
  const unknown = newTopic('unknown', { configs: [{ name: 'compression.type', value: 'zip' }] });
  expect(await client.call(createTopicsApi, 7, { topics: [unknown] })).toMatchObject({ topics: [{ errorCode: 40 }] });
  const tiered = newTopic('tiered', { configs: [{ name: 'remote.storage.enable', value: 'true' }] });
  expect(await client.call(createTopicsApi, 7, { topics: [tiered] })).toMatchObject({ topics: [{ errorCode: 40 }] });
});

test('a config of all brokers has the name that Kafka uses, and applies to topics without an own value', async () => {
  const client = await connect();
  await createTopic(client, 'inheriting');
  const alter = async (resource: typeof ofBrokers): Promise<number | undefined> => {
    const configs = [{ name: 'log.retention.ms', configOperation: 0, value: '5000000' }];
    const resources = [{ ...resource, configs }];
    return (await client.call(incrementalAlterConfigsApi, 1, { resources, validateOnly: false })).responses[0]
      ?.errorCode;
  };
  expect(await alter({ ...ofBrokers, resourceName: '2' })).toBe(40);
  expect(await alter({ ...ofBrokers, resourceName: '9' })).toBe(42);
  expect(await alter(ofBrokers)).toBe(0);
  expect(await configsOf(client, ofBrokers)).toEqual({ 'log.retention.ms': '5000000' });
  expect(await configsOf(client, ofTopic('inheriting'), ['retention.ms', 'min.insync.replicas'])).toEqual({
    'retention.ms': '5000000',
    'min.insync.replicas': '2',
  });
  expect(await configsOf(client, { ...ofBrokers, resourceName: '2' }, ['default.replication.factor'])).toEqual({
    'default.replication.factor': '3',
  });
});

test('a broker has its listener and its own values among its configs', async () => {
  const client = await connect();
  const second = { ...ofBrokers, resourceName: '2' };
  const configs = [
    { name: 'background.threads', configOperation: 0, value: '9' },
    { name: 'config.of.a.plugin', configOperation: 0, value: '9' },
  ];
  const resources = [{ ...second, configs }];
  expect(await client.call(incrementalAlterConfigsApi, 1, { resources, validateOnly: false })).toMatchObject({
    responses: [{ errorCode: 0 }],
  });
  const keys = ['advertised.listeners', 'background.threads', 'broker.id'];
  expect(await configsOf(client, second, keys)).toEqual({
    'advertised.listeners': `PLAINTEXT://${cluster.kafkaEndpoints[1]}`,
    'background.threads': '9',
    'broker.id': '2',
  });
  expect(await configsOf(client, { ...ofBrokers, resourceName: '1' }, ['background.threads'])).toEqual({
    'background.threads': '10',
  });
});

test('a group inherits the configs of the cluster, and the list of resources contains groups with their own configs', async () => {
  const client = await connect();
  const ofGroup = { resourceType: 32, resourceName: 'billing' };
  const inherited = {
    'consumer.assignment.interval.ms': '1000',
    'consumer.heartbeat.interval.ms': '3000',
    'consumer.session.timeout.ms': '45000',
  };
  expect(await configsOf(client, ofGroup)).toEqual(inherited);
  const configs = [{ name: 'consumer.session.timeout.ms', configOperation: 0, value: '50000' }];
  const resources = [{ ...ofGroup, configs }];
  await client.call(incrementalAlterConfigsApi, 1, { resources, validateOnly: false });
  expect(await configsOf(client, ofGroup)).toEqual({ ...inherited, 'consumer.session.timeout.ms': '50000' });
  const listed = await client.call(listConfigResourcesApi, 1, { resourceTypes: [32] });
  expect(listed.configResources).toEqual([ofGroup]);
});

test('records are deleted up to an offset that the partition has, and the producers stay known', async () => {
  const client = await connect();
  const assignments = [{ partitionIndex: 0, brokerIds: [1] }];
  await createTopic(client, 'shortened', { assignments });
  const producer = (await cluster.connect()).producer();
  for (const value of ['a', 'b', 'c']) await producer.send('shortened', { value });
  const deleteUpTo = async (offset: number, partitionIndex = 0): Promise<unknown> => {
    const topics = [{ name: 'shortened', partitions: [{ partitionIndex, offset }] }];
    const { topics: results } = await client.call(deleteRecordsApi, 2, { topics, timeoutMs: 0 });
    return results[0]?.partitions[0];
  };
  const asked = { topics: [{ name: 'shortened', partitionIndexes: [0, 1] }] };
  expect((await client.call(describeProducersApi, 0, asked)).topics[0]?.partitions).toMatchObject([
    { errorCode: 0, activeProducers: [{ producerEpoch: 0, lastSequence: 2, currentTxnStartOffset: -1 }] },
    { errorCode: 3, activeProducers: [] },
  ]);
  expect(await deleteUpTo(2)).toEqual({ partitionIndex: 0, lowWatermark: 2, errorCode: 0 });
  expect(await deleteUpTo(4)).toEqual({ partitionIndex: 0, lowWatermark: -1, errorCode: 1 });
  expect(await deleteUpTo(-1)).toEqual({ partitionIndex: 0, lowWatermark: 3, errorCode: 0 });
  expect(await deleteUpTo(0, 1)).toEqual({ partitionIndex: 1, lowWatermark: -1, errorCode: 3 });
  const { results } = await client.call(describeLogDirsApi, 4, { topics: [{ topic: 'shortened', partitions: [0] }] });
  expect(results).toMatchObject([
    { errorCode: 0, topics: [{ name: 'shortened', partitions: [{ partitionIndex: 0 }] }] },
  ]);
  const dirs = [results[0]?.logDir ?? '', 'missing'].map((path) => {
    return { path, topics: [{ name: 'shortened', partitions: [0, 1] }] };
  });
  const moved = await client.call(alterReplicaLogDirsApi, 2, { dirs });
  expect(moved.results.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode))).toEqual([
    [0, 9],
    [57, 57],
  ]);
});

test('every broker describes the quorum with the positions of all voters', async () => {
  for (const broker of [0, 1, 2]) {
    const client = await connect(broker);
    const request = { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] };
    const { topics, nodes } = await client.call(describeQuorumApi, 2, request);
    const voters = topics[0]?.partitions[0]?.currentVoters ?? [];
    expect(voters.map(({ replicaId, logEndOffset }) => [replicaId, logEndOffset > 0])).toEqual([
      [1, true],
      [2, true],
      [3, true],
    ]);
    expect(nodes.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3]);
  }
});

test('the preferred leader leads again after an election', async () => {
  const client = await connect();
  await createTopic(client, 'elected', { assignments: [{ partitionIndex: 0, brokerIds: [3, 1] }] });
  const electionOf = async (partitions: readonly number[]): Promise<unknown> => {
    const topicPartitions = [{ topic: 'elected', partitions }];
    const response = await client.call(electLeadersApi, 2, { electionType: 0, topicPartitions });
    return response.replicaElectionResults[0]?.partitionResult.map(({ errorCode }) => errorCode);
  };
  expect(await electionOf([0, 1])).toEqual([84, 3]);
  cluster.nodes[2]?.kill();
  const admin = (await cluster.connect()).admin();
  const leader = async (): Promise<number | undefined> => (await admin.topics.get('elected')).partitions[0]?.leader;
  await expect.poll(leader).toBe(1);
  expect(await electionOf([0])).toEqual([80]);
  await cluster.nodes[2]?.start();
  await expect.poll(() => electionOf([0])).not.toEqual([80]);
  expect(await leader()).toBe(3);
});

test('the replicas of a partition move, and each partition has its own error', async () => {
  const client = await connect();
  await createTopic(client, 'moved', { assignments: [{ partitionIndex: 0, brokerIds: [1] }] });
  const alter = async (replicas: readonly number[] | null, partitionIndex = 0, allowReplicationFactorChange = true) => {
    const topics = [{ name: 'moved', partitions: [{ partitionIndex, replicas }] }];
    const answer = await client.call(alterPartitionReassignmentsApi, 1, { topics, allowReplicationFactorChange });
    expect(answer).toMatchObject({ errorCode: 0, responses: [{ name: 'moved' }] });
    return answer.responses[0]?.partitions[0]?.errorCode;
  };
  expect(await alter([2, 3], 0, false)).toBe(38);
  expect(await alter([7])).toBe(39);
  expect(await alter([])).toBe(39);
  expect(await alter([2], 4)).toBe(3);
  expect(await alter(null)).toBe(85);
  expect(await alter([2, 3])).toBe(0);
  const asked = { topics: [{ name: 'moved', partitionIndexes: [0] }] };
  for (let tries = 0; tries < 100; tries += 1) {
    const { topics } = await client.call(listPartitionReassignmentsApi, 0, asked);
    if (topics.length === 0) break;
    expect(topics).toMatchObject([
      { name: 'moved', partitions: [{ replicas: [2, 3, 1], addingReplicas: [2, 3], removingReplicas: [1] }] },
    ]);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const { topics } = await client.call(describeTopicPartitionsApi, 0, { topics: [{ name: 'moved' }] });
  expect(topics).toMatchObject([{ partitions: [{ replicaNodes: [2, 3], leaderId: 2 }] }]);
});

test('a cluster without reassignments and access rules says so', async () => {
  const client = await connect();
  expect(await client.call(listPartitionReassignmentsApi, 0, {})).toMatchObject({ errorCode: 0, topics: [] });
  const anyRule = { resourceTypeFilter: 1, resourceNameFilter: null, principalFilter: null, hostFilter: null };
  expect(await client.call(describeAclsApi, 3, { ...anyRule, operation: 1, permissionType: 1 })).toMatchObject({
    errorCode: 54,
  });
  const { configResources } = await client.call(listConfigResourcesApi, 1, { resourceTypes: [4] });
  expect(configResources.map(({ resourceName }) => resourceName)).toEqual(['1', '2', '3']);
});
