/**
 * Tests the creation, growth, elections and deletion of topics on complete nodes.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { brokerId, nodeId, type TopicId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import {
  electLeadersResponseCodec,
  electLeadersRequestCodec,
  createTopicResponseCodec,
  createTopicRequestCodec,
  deleteTopicResponseCodec,
  deleteTopicRequestCodec,
  getTopicResponseCodec,
  getTopicRequestCodec,
  updateTopicResponseCodec,
  updateTopicRequestCodec,
} from '../../src/wire/api/topics.ts';
import {
  logDirsResponseCodec,
  logDirsRequestCodec,
  logLevelResponseCodec,
  logLevelRequestCodec,
} from '../../src/wire/api/node-admin.ts';
import { fetchRequestCodec, fetchResponseCodec, produceRequestCodec } from '../../src/wire/api/log.ts';
import { topicNamed } from '../api/admin-server.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster, produceCodecs } from './log-cluster.ts';

const create = [createTopicRequestCodec, createTopicResponseCodec] as const;
const update = [updateTopicRequestCodec, updateTopicResponseCodec] as const;
const remove = [deleteTopicRequestCodec, deleteTopicResponseCodec] as const;
const get = [getTopicRequestCodec, getTopicResponseCodec] as const;
const elect = [electLeadersRequestCodec, electLeadersResponseCodec] as const;
const logDirs = [logDirsRequestCodec, logDirsResponseCodec] as const;
const byName = (name: string) => ({ by: 'name', name, topicId: undefined }) as const;
const everywhere = [[1, 2, 3]];

async function partitionsOf(log: LogCluster, name: string) {
  const request = { topic: byName(name), consistency: 'linearizable' } as const;
  return (await log.cluster.call(2, 'TopicService/GetTopic', get, request)).topic.partitions;
}

/** Makes one attempt to write to each partition, at its leader. */
async function produceEverywhere(log: LogCluster, name: string, topicId: TopicId): Promise<unknown[]> {
  const problems: unknown[] = [];
  for (const [partition, { leader }] of (await partitionsOf(log, name)).entries()) {
    assert(leader !== undefined, 'the partition has a leader', { partition });
    const partitions = [{ topicId, partition, leaderEpoch: undefined, ownedBatch: testBatch('first').ownedBytes }];
    const call = { acks: 'all', timeoutMs: undefined, partitions } as const;
    const [result] = await log.cluster.call(leader, 'LogService/Produce', produceCodecs, call);
    problems.push(result?.problem);
  }
  return problems;
}

const anyTime = [{ name: 'retention.ms', value: '-1' }];

test('a new topic accepts records at once, and so do added partitions', async () => {
  const log = await new LogCluster(31, everywhere).start();
  const command = topicNamed('carts', { partitionCount: 6, replicationFactor: 3, configs: anyTime });
  const made = await log.cluster.call(2, 'TopicService/CreateTopic', create, { command, requestId: undefined });
  assert(made.topicId !== undefined, 'it has an id');
  expect(made.isReady).toBe(true);
  expect(await produceEverywhere(log, 'carts', made.topicId)).toEqual(new Array(6).fill(undefined));
  const nothing = { assignments: [], configs: [], expectedRevision: undefined, validateOnly: false };
  const grown = await log.cluster.call(3, 'TopicService/UpdateTopic', update, {
    command: { type: 'update-topic', topic: byName('carts'), partitionCount: 9, ...nothing },
    requestId: undefined,
  });
  expect(grown).toMatchObject({ isReady: true, partitionCount: 9 });
  expect(await produceEverywhere(log, 'carts', made.topicId)).toEqual(new Array(9).fill(undefined));
});

test('a topic whose leader does not answer is created, and is reported as not ready', async () => {
  const log = await new LogCluster(32, everywhere).start();
  // The broker has stopped, but the controller has not fenced the broker yet.
  log.cluster.nodes[2]?.powerCut();
  const command = topicNamed('carts', { assignments: [[brokerId(3)]], configs: anyTime });
  const made = await log.cluster.call(1, 'TopicService/CreateTopic', create, { command, requestId: undefined });
  expect(made).toMatchObject({ created: true, isReady: false });
});

test('a request that waits on a deleted topic ends with that reason, and every broker deletes the files', async () => {
  const log = await new LogCluster(33, everywhere).start();
  await log.produce(1, 0, testBatch('a'));
  const partitions = [{ ...log.topicPartition(0), from: offset(1), bytesMax: undefined }];
  const asked = { maxWaitMs: 20_000, bytesMin: 1, bytesMax: undefined, mayFollow: false, partitions };
  const outcomes: string[] = [];
  const method = 'odradek.v1.LogService/Fetch';
  const request = fetchRequestCodec.encode(asked);
  log.cluster.begin({ id: 1, method, request, deadlineMs: 25_000 }, (outcome) => {
    const reply = outcome.ok ? fetchResponseCodec.decode(outcome.value) : outcome;
    outcomes.push(reply.ok ? (reply.value[0]?.problem?.error ?? 'nothing') : 'failed');
  });
  await log.cluster.run(500);
  const deletion = { ifExists: false, expectedRevision: undefined, validateOnly: false };
  const command = { type: 'delete-topic', topic: byName('orders'), ...deletion } as const;
  await log.cluster.call(2, 'TopicService/DeleteTopic', remove, { command, requestId: undefined });
  await log.cluster.run(1_000);
  expect(outcomes).toEqual(['unknown-topic']);
  expect((await log.produce(1, 0, testBatch('b'))).problem).toMatchObject({ error: 'unknown-topic' });
  const allLogs = { brokerId: undefined, topic: '', omitLogs: false };
  const kept = await log.cluster.call(3, 'ClusterService/DescribeLogDirs', logDirs, allLogs);
  expect(kept.map(({ logDirs: dirs }) => dirs.flatMap((dir) => dir.logs))).toEqual([[], [], []]);
});

test('a producer whose topic is deleted gets an error for the deleted topic', async () => {
  const log = await new LogCluster(34, everywhere).start();
  const leader = (await partitionsOf(log, 'orders'))[0]?.leader ?? 0;
  const [follower = 0, other = 0] = [1, 2, 3].filter((id) => id !== leader);
  const outcomes: unknown[] = [];
  // The leader waits for the follower until the topic is deleted.
  log.cluster.nodes[follower - 1]?.powerCut();
  const partitions = [{ ...log.topicPartition(0), ownedBatch: testBatch('x').ownedBytes }];
  const request = produceRequestCodec.encode({ acks: 'all', timeoutMs: 20_000, partitions });
  const method = 'odradek.v1.LogService/Produce';
  log.cluster.begin({ id: leader, method, request, deadlineMs: 25_000 }, (outcome) => {
    const reply = outcome.ok ? produceCodecs[1].decode(outcome.value) : outcome;
    outcomes.push(reply.ok ? reply.value[0]?.problem : 'failed');
  });
  await log.cluster.run(50);
  const deletion = { ifExists: false, expectedRevision: undefined, validateOnly: false };
  const command = { type: 'delete-topic', topic: byName('orders'), ...deletion } as const;
  await log.cluster.call(other, 'TopicService/DeleteTopic', remove, { command, requestId: undefined });
  await log.cluster.run(3_000, () => outcomes.length > 0);
  expect(outcomes).toMatchObject([{ error: 'unknown-topic' }]);
});

test('a requested election returns leadership to preferred replicas, and explains where it cannot', async () => {
  const log = await new LogCluster(35, everywhere, { configs: {} }).start();
  const { cluster: whole } = log;
  const request = (validateOnly: boolean) => {
    const topic = byName('orders');
    const command = { type: 'elect-leaders', election: 'preferred', topic, partitions: [], validateOnly } as const;
    return { command, requestId: undefined };
  };
  whole.nodes[0]?.powerCut();
  await whole.run(4_000);
  expect((await partitionsOf(log, 'orders'))[0]?.leader).not.toBe(1);
  const early = await whole.call(2, 'ClusterService/ElectLeaders', elect, request(false));
  expect(early).toMatchObject({ electedCount: 0, impossible: [{ topic: 'orders', partition: 0 }], impossibleCount: 1 });
  expect(early.impossible[0]?.message).toContain('broker 1 is not running');
  whole.nodes[0]?.start();
  // The broker is in sync again, but the controller has not checked the preferred leaders yet.
  for (let tries = 0; tries < 200 && (await partitionsOf(log, 'orders'))[0]?.inSync.length !== 3; tries += 1)
    await whole.run(20);
  expect(await whole.call(3, 'ClusterService/ElectLeaders', elect, request(true))).toMatchObject({ electedCount: 1 });
  expect(await whole.call(3, 'ClusterService/ElectLeaders', elect, request(false))).toMatchObject({
    electedCount: 1,
    impossibleCount: 0,
    leftCount: 0,
  });
  expect((await partitionsOf(log, 'orders'))[0]).toMatchObject({ leader: 1, inSync: [1, 2, 3] });
});

test('any node describes the replicas of every broker, and names brokers that do not answer', async () => {
  const log = await new LogCluster(36, everywhere).start();
  for (const text of ['a', 'b', 'c']) await log.produce(1, 0, testBatch(text));
  await log.cluster.run(200);
  const ask = (topic: string, options: { omitLogs?: boolean; trafficOnly?: boolean } = {}) => {
    const request = { brokerId: undefined, topic, omitLogs: false, ...options };
    return log.cluster.call(2, 'ClusterService/DescribeLogDirs', logDirs, request);
  };
  const kept = await ask('');
  expect(kept.map((broker) => [broker.brokerId, broker.problem])).toEqual([1, 2, 3].map((id) => [id, undefined]));
  for (const { brokerId: id, logDirs: dirs } of kept)
    expect(dirs.flatMap(({ logs }) => logs)).toMatchObject([
      { topic: 'orders', partition: 0, startOffset: 0, endOffset: 3, segmentCount: 1, isLeader: id === 1 },
    ]);
  expect((await ask('clicks')).flatMap((broker) => broker.logDirs.flatMap(({ logs }) => logs))).toEqual([]);
  const [leader, ...followers] = await ask('', { omitLogs: true });
  const { sizeBytes } = kept[0]?.logDirs[0] ?? {};
  expect(leader?.logDirs).toMatchObject([{ sizeBytes, logs: [] }]);
  expect(leader?.traffic).toEqual({ recordsIn: 3, bytesIn: sizeBytes, bytesOut: 0 });
  expect(followers).toMatchObject([{ traffic: { recordsIn: 0 } }, { traffic: { recordsIn: 0 } }]);
  expect(await ask('', { trafficOnly: true })).toMatchObject([
    { logDirs: [], traffic: leader?.traffic },
    { logDirs: [], traffic: { recordsIn: 0 } },
    { logDirs: [], traffic: { recordsIn: 0 } },
  ]);
  log.cluster.nodes[2]?.powerCut();
  await log.cluster.run(4_000);
  expect((await ask('')).map(({ problem }) => problem?.error)).toEqual([undefined, undefined, 'leader-not-available']);
});

test('the log level of a node is set through any other node, also for a voter without partitions', async () => {
  const log = await new LogCluster(37, [[4]], { separateBrokers: 1 }).start();
  const codecs = [logLevelRequestCodec, logLevelResponseCodec] as const;
  const component = 'broker' as const;
  for (const id of [2, 4])
    await log.cluster.call(1, 'ClusterService/SetLogLevel', codecs, { nodeId: nodeId(id), level: 'debug', component });
  await log.cluster.call(4, 'ClusterService/SetLogLevel', codecs, {
    nodeId: undefined,
    level: 'warn',
    component: undefined,
  });
  expect(log.cluster.logLevels).toEqual([
    [2, 'debug', 'broker'],
    [4, 'debug', 'broker'],
    [4, 'warn', undefined],
  ]);
  const unknown = logLevelRequestCodec.encode({ nodeId: nodeId(99), level: 'debug', component });
  expect(await log.cluster.callUnary(1, 'odradek.v1.ClusterService/SetLogLevel', unknown)).toMatchObject({
    ok: false,
    problem: { name: 'not-found' },
  });
});
