/**
 * Tests maps that follow a topic, while a cluster of three brokers compacts the topic.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { OdradekClient } from '../../../src/client/client.ts';
import { json, string, topic } from '../../../src/client/topic.ts';
import { startCluster, type TestCluster } from '../../../src/testing/cluster/test-cluster.ts';

const prices = topic('prices', { key: string(), value: json<number>() });
let cluster: TestCluster;
let client: OdradekClient;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3 });
  client = await cluster.connect();
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': 1000, 'min.cleanable.dirty.ratio': 0 };
  await client.admin().topics.create('prices', { partitions: 2, configs });
});
afterAll(() => cluster.close());

test('a materialized topic has the last value of each key, follows the topic, and removes deleted keys', async () => {
  const producer = client.producer();
  for (let round = 0; round < 5; round += 1)
    for (const key of ['apple', 'pear', 'plum']) await producer.send(prices, { key, value: round });
  const map = await client.materialize(prices);
  expect(Object.fromEntries(map)).toEqual({ apple: 4, pear: 4, plum: 4 });

  await producer.send(prices, { key: 'apple', value: 9 });
  const last = await producer.send('prices', { key: 'plum', value: null });
  await map.until(last);
  expect([map.get('plum'), map.has('plum'), map.size]).toEqual([undefined, false, 2]);
  await expect.poll(() => map.get('apple')).toBe(9);
  await map.close();
  expect(() => map.get('apple')).toThrow('was closed');
});

test('a materialized topic is the same after compaction', async () => {
  const producer = client.producer();
  const startMs = Date.now();
  // According to the timestamps of the records, each segment covers one second.
  for (let round = 0; round < 12; round += 1)
    for (const key of ['apple', 'pear', 'plum'])
      await producer.send(prices, { key, value: round, timestampMs: startMs + round * 400 });
  const looksCompacted = async (): Promise<boolean> => {
    let count = 0;
    for await (const _record of client.consumer({ topics: ['prices'], until: 'end' })) count += 1;
    return count < 36;
  };
  await expect.poll(looksCompacted).toBe(true);
  await using map = await client.materialize(prices);
  expect(Object.fromEntries(map)).toEqual({ apple: 11, pear: 11, plum: 11 });
});

test('materializing a topic with unreadable records reports an error', async () => {
  await client.producer().send('prices', { key: 'apple', value: 'no number' });
  await expect(client.materialize(prices)).rejects.toThrow('of topic prices');
});
