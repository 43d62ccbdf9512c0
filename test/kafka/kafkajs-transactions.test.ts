/**
 * A transactional producer and a consumer of kafkajs on a cluster with three brokers.
 */
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../../src/testing/index.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3, kafka: true });
});

afterAll(() => cluster.close());

test('T1: kafkajs reads the records and offsets of committed transactions, and none of aborted ones', async () => {
  const client = await cluster.connect();
  for (const name of ['orders', 'invoices']) await client.admin().topics.create(name, { partitions: 3 });
  const retry = { initialRetryTime: 50, retries: 50 };
  const kafka = new Kafka({ brokers: [...cluster.kafkaEndpoints], logLevel: logLevel.NOTHING, retry });
  const producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  const committed: string[] = [];
  for (let number = 0; number < 20; number += 1) {
    const transaction = await producer.transaction();
    const messages = [0, 1, 2].map((partition) => ({ partition, value: `${number}/${partition}` }));
    await transaction.send({ topic: 'invoices', messages });
    const partitions = [{ partition: 0, offset: String(number + 1) }];
    await transaction.sendOffsets({ consumerGroupId: 'billing', topics: [{ topic: 'orders', partitions }] });
    if (number % 3 === 0) await transaction.abort();
    else {
      await transaction.commit();
      committed.push(...messages.map(({ value }) => value));
    }
  }
  await producer.disconnect();

  const received: string[] = [];
  const consumer = kafka.consumer({ groupId: 'readers', readUncommitted: false, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topics: ['invoices'], fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void received.push(message.value?.toString() ?? '') });
  await expect.poll(() => [...received].sort()).toEqual([...committed].sort());
  await consumer.disconnect();

  const admin = kafka.admin();
  await admin.connect();
  const offsets = await admin.fetchOffsets({ groupId: 'billing', topics: ['orders'] });
  expect(offsets[0]?.partitions.find(({ partition }) => partition === 0)?.offset).toBe('20');
  await admin.disconnect();
}, 120_000);
