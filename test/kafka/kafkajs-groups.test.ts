/**
 * Consumers of kafkajs in one group, on a cluster with three brokers whose coordinator fails.
 */
import { Kafka, logLevel, type Consumer } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { findCoordinatorApi } from '../../src/kafka/messages/groups.ts';
import { startCluster, type TestCluster, type TestNode } from '../../src/testing/index.ts';
import { KafkaTestClient } from './kafka-client.ts';

let cluster: TestCluster;
let kafka: Kafka;
const partitions = 6;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3, kafka: true });
  kafka = new Kafka({
    clientId: 'shop',
    brokers: [...cluster.kafkaEndpoints],
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 50, retries: 50 },
  });
});

afterAll(() => cluster.close());

/** Records that the members of a group have processed, and the partitions of each member. */
class Group {
  readonly handled = new Map<string, number>();
  readonly members = new Map<string, { readonly consumer: Consumer; assigned: readonly number[] }>();
  readonly #groupId: string;
  readonly #topic: string;

  constructor(groupId: string, topic: string) {
    this.#groupId = groupId;
    this.#topic = topic;
  }

  async start(name: string): Promise<void> {
    const timeouts = { sessionTimeout: 6_000, heartbeatInterval: 100, maxWaitTimeInMs: 100 };
    const consumer = kafka.consumer({ groupId: this.#groupId, ...timeouts });
    const member = { consumer, assigned: [] as readonly number[] };
    this.members.set(name, member);
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
      member.assigned = payload.memberAssignment[this.#topic] ?? [];
    });
    await consumer.connect();
    await consumer.subscribe({ topics: [this.#topic], fromBeginning: true });
    await consumer.run({
      autoCommitInterval: 100,
      eachMessage: async ({ message }) => {
        const value = message.value?.toString() ?? '';
        this.handled.set(value, (this.handled.get(value) ?? 0) + 1);
      },
    });
  }

  async stop(name: string): Promise<void> {
    await this.members.get(name)?.consumer.disconnect();
    this.members.delete(name);
  }

  /** Number of partitions that each member has, if every partition has exactly one member. */
  get shares(): readonly number[] {
    const assigned = [...this.members.values()].map((member) => member.assigned);
    const isComplete = new Set(assigned.flat()).size === partitions;
    return isComplete ? assigned.map(({ length }) => length).sort((left, right) => left - right) : [];
  }

  async close(): Promise<void> {
    await Promise.all([...this.members.keys()].map((name) => this.stop(name)));
  }
}

async function coordinatorOf(group: string): Promise<TestNode | undefined> {
  const { network } = await cluster.openMachine();
  const client = new KafkaTestClient(network, cluster.kafkaEndpoints[0] ?? '');
  const { nodeId } = await client.call(findCoordinatorApi, 0, { key: group, coordinatorKeys: [] });
  return cluster.nodes.find((node) => node.nodeId === nodeId);
}

async function produce(topic: string, from: number, to: number): Promise<void> {
  const producer = kafka.producer();
  await producer.connect();
  const messages = Array.from({ length: to - from }, (_, at) => ({ value: String(from + at) }));
  await producer.send({ topic, messages: messages.map((message, at) => ({ ...message, partition: at % partitions })) });
  await producer.disconnect();
}

test('members share the partitions, and the group continues after the loss of a member and of its coordinator', async () => {
  const client = await cluster.connect();
  await client.admin().topics.create('orders', { partitions });
  const group = new Group('billing', 'orders');
  await group.start('a');
  await produce('orders', 0, 60);
  await expect.poll(() => group.handled.size).toBe(60);
  expect(group.shares).toEqual([6]);

  await group.start('b');
  await group.start('c');
  await expect.poll(() => group.shares).toEqual([2, 2, 2]);
  await group.stop('a');
  await expect.poll(() => group.shares).toEqual([3, 3]);

  const admin = kafka.admin();
  await admin.connect();
  const { groups } = await admin.describeGroups(['billing']);
  expect(groups).toMatchObject([{ state: 'Stable', protocolType: 'consumer', members: [{}, {}] }]);
  const coordinator = await coordinatorOf('billing');
  coordinator?.kill();
  await produce('orders', 60, 120);
  await expect.poll(() => group.handled.size, { timeout: 40_000 }).toBe(120);

  await coordinator?.start();
  await group.close();
  const offsets = await admin.fetchOffsets({ groupId: 'billing', topics: ['orders'] });
  expect(offsets[0]?.partitions.reduce((sum, { offset }) => sum + Number(offset), 0)).toBe(120);
  await admin.deleteGroups(['billing']);
  await admin.disconnect();
}, 120_000);
