/**
 * Tests that each config with a documented immediate effect changes running nodes.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { brokerId } from '../../src/base/ids.ts';
import { configDefinitions } from '../../src/metadata/configs.ts';
import { newBatch } from '../../src/partition/batch.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { updateConfigsRequestCodec } from '../../src/wire/api/configs.ts';
import { getMetadataResponseCodec, getMetadataRequestCodec } from '../../src/wire/api/metadata.ts';
import { logDirsResponseCodec, logDirsRequestCodec, type LogOnDisk } from '../../src/wire/api/node-admin.ts';
import {
  createTopicResponseCodec,
  createTopicRequestCodec,
  getTopicResponseCodec,
  getTopicRequestCodec,
} from '../../src/wire/api/topics.ts';
import { topicNamed } from '../api/admin-server.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { batchOf } from '../record/batch-fixture.ts';
import { configChanges, LogCluster } from './log-cluster.ts';

const create = [createTopicRequestCodec, createTopicResponseCodec] as const;
const get = [getTopicRequestCodec, getTopicResponseCodec] as const;
const metadata = [getMetadataRequestCodec, getMetadataResponseCodec] as const;
const logDirs = [logDirsRequestCodec, logDirsResponseCodec] as const;
const orders = { by: 'name', name: 'orders', topicId: undefined } as const;

class ConfigHarness extends LogCluster {
  readonly #brokers: number;

  /** The topic has one partition on the brokers 1 to 3, or on the brokers 4 to 6, which are not voters. */
  constructor(separateBrokers = 0) {
    super(51, [separateBrokers > 0 ? [4, 5, 6] : [1, 2, 3]], { separateBrokers });
    this.#brokers = separateBrokers > 0 ? 4 : 1;
  }

  async ofCluster(configs: Readonly<Record<string, string>>): Promise<void> {
    const resource = { scope: 'cluster' } as const;
    const request = { resource, configs: configChanges(configs), validateOnly: false, requestId: undefined };
    const answer = await this.cluster.callUnary(
      2,
      'odradek.v1.ClusterService/UpdateConfigs',
      updateConfigsRequestCodec.encode(request),
    );
    assert(answer.ok, 'the config is set', { answer });
    await this.cluster.run(100);
  }

  async newTopic(name: string) {
    const unspecified = { partitionCount: undefined, replicationFactor: undefined };
    const request = { command: topicNamed(name, unspecified), requestId: undefined };
    return this.cluster.call(2, 'TopicService/CreateTopic', create, request);
  }

  async partition() {
    const { topic } = await this.cluster.call(2, 'TopicService/GetTopic', get, { topic: orders, consistency: 'local' });
    const [partition] = topic.partitions;
    assert(partition !== undefined, 'the topic has a partition');
    return partition;
  }

  /**
   * Writes one batch through the first broker, and returns the error, or undefined if the broker acknowledged the
   * batch.
   */
  async write(batch = testBatch('x')): Promise<string | undefined> {
    const reply = await this.tryProduce(this.#brokers, 0, batch);
    return reply === undefined ? 'no answer' : reply.problem?.error;
  }

  async kept(): Promise<LogOnDisk> {
    const [broker] = await this.cluster.call(2, 'ClusterService/DescribeLogDirs', logDirs, {
      brokerId: undefined,
      topic: 'orders',
      omitLogs: false,
    });
    const log = broker?.logDirs[0]?.logs[0];
    assert(log !== undefined, 'the first broker keeps it');
    return log;
  }

  /** Writes two segments. The first segment is full. */
  async fillTwoFiles(): Promise<void> {
    await this.setTopicConfigs({ 'segment.ms': '1000' });
    // The age of a segment is the age of its records.
    for (const timestampMs of [1, 5_000]) await this.write(batchAt(timestampMs));
    expect(await this.kept()).toMatchObject({ startOffset: 0, segmentCount: 2 });
  }
}

function batchAt(timestampMs: number) {
  return newBatch(batchOf([{ key: null, value: 'x', timestampMs }]));
}

type Play = (harness: ConfigHarness) => Promise<void>;

const plays: Readonly<Record<string, Play>> = {
  async 'auto.create.topics.enable'(harness) {
    const getOrCreate = async (name: string): Promise<boolean | undefined> => {
      const page = { size: undefined, token: '' };
      const request = {
        topics: [name],
        allTopics: false,
        createMissing: true,
        page,
        consistency: 'linearizable',
      } as const;
      const { topics } = await harness.cluster.call(2, 'MetadataService/GetMetadata', metadata, request);
      return topics[0]?.isKnown;
    };
    await harness.ofCluster({ 'auto.create.topics.enable': 'true' });
    expect(await getOrCreate('first')).toBe(true);
    await harness.ofCluster({ 'auto.create.topics.enable': 'false' });
    expect(await getOrCreate('second')).toBe(false);
  },
  async 'auto.leader.rebalance.enable'(harness) {
    await harness.ofCluster({ 'auto.leader.rebalance.enable': 'false' });
    harness.cluster.nodes[0]?.powerCut();
    await harness.cluster.run(3_000);
    harness.cluster.nodes[0]?.start();
    await harness.cluster.run(15_000);
    expect((await harness.partition()).leader).not.toBe(1);
    await harness.ofCluster({ 'auto.leader.rebalance.enable': 'true' });
    await harness.cluster.run(8_000);
    expect((await harness.partition()).leader).toBe(1);
  },
  async 'cleanup.policy'(harness) {
    expect(await harness.write()).toBe(undefined);
    await harness.setTopicConfigs({ 'cleanup.policy': 'compact' });
    expect(await harness.write()).toBe('invalid-record');
    expect((await harness.kept()).compaction).toEqual({ dirtyRatio: 0, dirtyBytes: 0, compactedAtMs: undefined });
    await harness.setTopicConfigs({ 'cleanup.policy': 'delete' });
    expect((await harness.kept()).compaction).toBe(undefined);
    expect(await harness.write()).toBe(undefined);
  },
  async 'default.replication.factor'(harness) {
    expect((await harness.newTopic('before')).replicationFactor).toBe(3);
    await harness.ofCluster({ 'default.replication.factor': '2' });
    expect((await harness.newTopic('after')).replicationFactor).toBe(2);
  },
  async durability() {
    const harness = await new ConfigHarness(3).start();
    const slowDisks = (isSlow: boolean): void => {
      for (const { disk } of harness.cluster.nodes.slice(3)) {
        const { latency } = disk.knobs;
        const sync = isSlow ? { msMin: 4_000, msMean: 0 } : { msMin: 0.5, msMean: 1 };
        disk.knobs = { ...disk.knobs, latency: { ...latency, sync } };
      }
    };
    slowDisks(true);
    // The request waits for the disks, but not longer than its deadline.
    expect(await harness.write()).not.toBe(undefined);
    slowDisks(false);
    await harness.cluster.run(10_000);
    await harness.setTopicConfigs({ durability: 'replicated' });
    await harness.cluster.run(500);
    slowDisks(true);
    expect(await harness.write()).toBe(undefined);
  },
  async 'leader.election.round.ms'(harness) {
    await harness.ofCluster({ 'leader.election.round.ms': String(24 * 60 * 60 * 1000) });
    // A check with the old value may still run.
    await harness.cluster.run(4_000);
    harness.cluster.nodes[1]?.powerCut();
    await harness.cluster.run(3_000);
    harness.cluster.nodes[1]?.start();
    harness.cluster.nodes[0]?.powerCut();
    await harness.cluster.run(3_000);
    harness.cluster.nodes[0]?.start();
    await harness.cluster.run(15_000);
    expect(await harness.partition()).toMatchObject({ inSync: [1, 2, 3] });
    expect((await harness.partition()).leader).not.toBe(1);
    await harness.ofCluster({ 'leader.election.round.ms': '100' });
    await harness.cluster.run(1_000);
    expect((await harness.partition()).leader).toBe(1);
  },
  async 'auto.replica.rebalance.delay.ms'(harness) {
    const assignments = Array.from({ length: 12 }, (_, at) => [brokerId((at % 2) + 1)]);
    const command = topicNamed('uneven', { partitionCount: undefined, replicationFactor: undefined, assignments });
    await harness.cluster.call(2, 'TopicService/CreateTopic', create, { command, requestId: undefined });
    const topic = { by: 'name', name: 'uneven', topicId: undefined } as const;
    const isBalanced = async (): Promise<boolean> => {
      const answer = await harness.cluster.call(2, 'TopicService/GetTopic', get, { topic, consistency: 'local' });
      return answer.topic.partitions.some(({ replicas }) => replicas[0]?.brokerId === 3);
    };
    await harness.cluster.run(10_000);
    expect(await isBalanced()).toBe(false);
    await harness.ofCluster({ 'auto.replica.rebalance.delay.ms': '1000' });
    await harness.cluster.run(10_000);
    expect(await isBalanced()).toBe(true);
  },
  async 'leader.replication.throttled.rate'(harness) {
    harness.cluster.nodes[2]?.powerCut();
    await harness.cluster.run(4_000);
    for (let count = 0; count < 40; count += 1) await harness.write(testBatch('x'.repeat(60_000)));
    await harness.ofCluster({ 'leader.replication.throttled.rate': String(64 * 1024) });
    // The rate of catch-up also depends on the rate of new records since its last adjustment.
    await harness.cluster.run(30_000);
    harness.cluster.nodes[2]?.start();
    await harness.cluster.run(12_000);
    expect((await harness.partition()).inSync).toEqual([1, 2]);
    await harness.ofCluster({ 'leader.replication.throttled.rate': String(1024 ** 3) });
    await harness.cluster.run(10_000);
    expect((await harness.partition()).inSync).toEqual([1, 2, 3]);
  },
  async 'max.message.bytes'(harness) {
    const large = (): ReturnType<typeof testBatch> => testBatch('x'.repeat(2000));
    expect(await harness.write(large())).toBe(undefined);
    await harness.setTopicConfigs({ 'max.message.bytes': '1024' });
    expect(await harness.write(large())).toBe('message-too-large');
  },
  async 'message.timestamp.after.max.ms'(harness) {
    const farAhead = 2_000_000_000_000;
    expect(await harness.write(batchAt(farAhead))).toBe('invalid-timestamp');
    await harness.setTopicConfigs({ 'message.timestamp.after.max.ms': String(Number.MAX_SAFE_INTEGER) });
    expect(await harness.write(batchAt(farAhead))).toBe(undefined);
  },
  async 'message.timestamp.before.max.ms'(harness) {
    expect(await harness.write(batchAt(1))).toBe(undefined);
    await harness.setTopicConfigs({ 'message.timestamp.before.max.ms': '1000' });
    expect(await harness.write(batchAt(1))).toBe('invalid-timestamp');
  },
  async 'message.timestamp.type'(harness) {
    await harness.write();
    await harness.setTopicConfigs({ 'message.timestamp.type': 'log-append-time' });
    await harness.write();
    const kinds: (boolean | undefined)[] = [];
    for (const from of [0, 1]) {
      const { ownedBatches } = await harness.fetch(1, 0, from);
      kinds.push(ownedBatches && new BatchHeader(ownedBatches).hasAppendTime);
    }
    expect(kinds).toEqual([false, true]);
  },
  async 'min.insync.replicas'(harness) {
    harness.cluster.nodes[2]?.powerCut();
    await harness.cluster.run(4_000);
    expect(await harness.write()).toBe(undefined);
    await harness.setTopicConfigs({ 'min.insync.replicas': '3' });
    expect(await harness.write()).toBe('not-enough-replicas');
    await harness.setTopicConfigs({ 'min.insync.replicas': '1' });
    expect(await harness.write()).toBe(undefined);
  },
  async 'num.partitions'(harness) {
    expect((await harness.newTopic('before')).partitionCount).toBe(1);
    await harness.ofCluster({ 'num.partitions': '4' });
    expect((await harness.newTopic('after')).partitionCount).toBe(4);
  },
  async 'retention.bytes'(harness) {
    await harness.fillTwoFiles();
    await harness.setTopicConfigs({ 'retention.bytes': '0' });
    await harness.cluster.run(25_000);
    expect((await harness.kept()).startOffset).toBeGreaterThan(0);
  },
  async 'retention.ms'(harness) {
    await harness.fillTwoFiles();
    await harness.setTopicConfigs({ 'retention.ms': '1000' });
    await harness.cluster.run(25_000);
    expect((await harness.kept()).startOffset).toBeGreaterThan(0);
  },
  async 'segment.bytes'(harness) {
    const large = () => newBatch(batchOf([{ key: null, value: 'x'.repeat(600_000), timestampMs: 1 }]));
    for (let count = 0; count < 2; count += 1) await harness.write(large());
    expect((await harness.kept()).segmentCount).toBe(1);
    await harness.setTopicConfigs({ 'segment.bytes': String(1024 * 1024) });
    for (let count = 0; count < 3; count += 1) await harness.write(large());
    expect((await harness.kept()).segmentCount).toBeGreaterThan(2);
  },
  async 'segment.ms'(harness) {
    for (const timestampMs of [1, 5_000]) await harness.write(batchAt(timestampMs));
    expect((await harness.kept()).segmentCount).toBe(1);
    await harness.setTopicConfigs({ 'segment.ms': '1000' });
    await harness.write(batchAt(10_000));
    expect((await harness.kept()).segmentCount).toBe(2);
  },
  async 'unclean.leader.election.enable'() {
    const harness = await new ConfigHarness(3).start();
    await harness.setTopicConfigs({ 'min.insync.replicas': '1' });
    const [, , , first, second, third] = harness.cluster.nodes;
    second?.powerCut();
    third?.powerCut();
    await harness.cluster.run(4_000);
    expect(await harness.write()).toBe(undefined);
    // The remaining broker does not have the last record.
    first?.powerCut();
    second?.start();
    await harness.cluster.run(15_000);
    expect((await harness.partition()).leader).toBe(undefined);
    await harness.setTopicConfigs({ 'unclean.leader.election.enable': 'true' });
    await harness.cluster.run(8_000);
    expect((await harness.partition()).leader).toBe(5);
  },
};

test('expired records are deleted on every replica, also without new writes', async () => {
  const harness = await new ConfigHarness().start();
  await harness.write(batchAt(1));
  await harness.setTopicConfigs({ 'retention.ms': '1000' });
  await harness.cluster.run(35_000);
  const request = { brokerId: undefined, topic: 'orders', omitLogs: false };
  const brokers = await harness.cluster.call(2, 'ClusterService/DescribeLogDirs', logDirs, request);
  const logs = brokers.flatMap((broker) => broker.logDirs.flatMap((directory) => directory.logs));
  const nothing = { startOffset: 1, endOffset: 1, sizeBytes: 0, segmentCount: 1 };
  expect(logs).toMatchObject([nothing, nothing, nothing]);
});

/** Other tests check the effect of these configs: compacted-topic.test.ts, group-service.test.ts and kafka/groups.test.ts. */
const seenElsewhere = [
  'delete.retention.ms',
  'group.consumer.heartbeat.interval.ms',
  'group.consumer.session.timeout.ms',
  'group.initial.rebalance.delay.ms',
  'max.compaction.lag.ms',
  'min.cleanable.dirty.ratio',
  'min.compaction.lag.ms',
  'offsets.retention.ms',
];

test.each(Object.entries(plays))('config %s applies while nodes run', async (_name, play) => {
  await play(await new ConfigHarness().start());
});

test('every config documented as dynamic is tested', () => {
  const dynamic = configDefinitions.filter(({ isDynamic }) => isDynamic).map(({ name }) => name);
  expect(dynamic).toEqual([...Object.keys(plays), ...seenElsewhere].sort());
});
