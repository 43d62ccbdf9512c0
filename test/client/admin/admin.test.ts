/**
 * Tests the administration interface of the client library with a real cluster, so that real nodes check each call.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Admin } from '../../../src/client/admin/admin.ts';
import type { OdradekClient } from '../../../src/client/client.ts';
import { startCluster, type TestCluster } from '../../../src/testing/cluster/test-cluster.ts';

let cluster: TestCluster;
let client: OdradekClient;
let admin: Admin;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3, topicsOnFirstUse: false });
  client = await cluster.connect();
  admin = client.admin();
});
afterAll(() => cluster.close());

async function namesOf(rows: AsyncIterable<{ readonly name: string }>): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const { name } of rows) names.push(name);
  return names;
}

test('topics are created with their configs and leaders, listed, changed, and deleted', async () => {
  const made = await admin.topics.create('orders', { partitions: 2, configs: { 'retention.ms': 60_000 } });
  expect(made).toMatchObject({ created: true, partitionCount: 2, replicationFactor: 3 });
  const { partitions, configs } = await admin.topics.get('orders');
  expect(partitions.every(({ leader }) => leader !== undefined)).toBe(true);
  expect([...configs]).toEqual([['retention.ms', '60000']]);
  await expect(admin.topics.create('orders')).rejects.toMatchObject({
    code: 'topic-already-exists',
    message: expect.stringMatching(/or set ifNotExists$/) as string,
  });
  expect((await admin.topics.create('orders', { ifNotExists: true })).created).toBe(false);
  await admin.topics.create('clicks', { validateOnly: true });
  const odd = admin.topics.create('clicks', { configs: { 'retention.ms': 'long' } });
  await expect(odd).rejects.toThrow('has the value "long", but must be milliseconds');
  for (const partitions of [1.5, NaN, 2 ** 32 + 1])
    await expect(admin.topics.create('clicks', { partitions })).rejects.toThrow(`partitions is ${partitions}`);
  expect(await namesOf(admin.topics.list())).toEqual(['orders']);
  await admin.topics.update('orders', { partitions: 3, configs: { 'retention.ms': null } });
  expect((await admin.topics.get('orders')).configs.size).toBe(0);
  expect((await admin.topics.delete('orders')).deleted).toBe(true);
  expect((await admin.topics.delete('orders', { ifExists: true })).deleted).toBe(false);
  await expect(admin.topics.get('orders')).rejects.toMatchObject({ code: 'unknown-topic' });
});

test('the cluster description contains health, brokers, and configs', async () => {
  expect(await admin.cluster.get()).toMatchObject({ brokerCount: 3, voterCount: 3 });
  expect(Array.isArray(await admin.cluster.health())).toBe(true);
  const brokers: number[] = [];
  for await (const { brokerId } of admin.cluster.brokers()) brokers.push(brokerId);
  expect(brokers).toEqual([1, 2, 3]);
  expect((await admin.cluster.broker(2)).brokerId).toBe(2);
  await expect(admin.cluster.broker(-1)).rejects.toThrow('-1 is not a broker id');
  expect((await admin.cluster.quorum()).voters).toHaveLength(3);
  expect((await namesOf(admin.cluster.features())).length).toBeGreaterThan(0);
  await admin.cluster.setConfigs('cluster', { 'retention.ms': 3_600_000 });
  const [retention] = await admin.cluster.configs('cluster', { names: ['retention.ms'] });
  expect(retention).toMatchObject({ value: '3600000', source: 'cluster' });
});

test('offsets are found by position and timestamp, and records are deleted before a timestamp', async () => {
  await admin.topics.create('log');
  const place = { topic: 'log', partition: 0 };
  const producer = client.producer();
  for (const timestampMs of [1_000, 2_000, 3_000].map((ms) => Date.now() + ms))
    await producer.send('log', { value: 'x', timestampMs });
  expect(await admin.offsets.get('log')).toEqual([{ ...place, start: 0, end: 3 }]);
  expect(await admin.offsets.at(place, new Date(Date.now() + 60_000))).toBe(undefined);
  expect(await admin.offsets.at(place, new Date(0))).toBe(0);
  expect(await admin.offsets.deleteRecords(place, 2)).toBe(2);
  expect(await admin.offsets.get('log')).toEqual([{ ...place, start: 2, end: 3 }]);
  await expect(admin.offsets.at({ topic: 'log', partition: 9 }, new Date())).rejects.toThrow('there is no partition 9');
});

test('committed offsets of a group are set, copied to another group, and deleted', async () => {
  const { groups } = admin;
  const place = { topic: 'sales', partition: 0 };
  await admin.topics.create('sales', { partitions: 1 });
  await client.producer().sendMany('sales', [{ value: '1' }, { value: '2' }, { value: '3' }]);
  await groups.resetOffsets('billing', { positions: [{ ...place, offset: 1, note: 'by hand' }] });
  expect(await groups.get('billing')).toMatchObject({ state: 'empty', totalLag: 2 });
  await groups.resetOffsets('copy', { group: 'billing' });
  await groups.resetOffsets('copy', { shift: 1 }, { partitions: [{ topic: 'sales' }] });
  expect(await groups.offsets('copy')).toMatchObject([{ ...place, offset: 2 }]);
  await groups.resetOffsets('copy', 'latest', { validateOnly: true });
  expect(await groups.offsets('copy')).toMatchObject([{ ...place, offset: 2 }]);
  expect(await groups.deleteOffsets('copy', [{ topic: 'sales' }])).toBe(1);
  await groups.delete('copy');
  const names: string[] = [];
  for await (const { group } of groups.list()) names.push(group);
  expect(names).toEqual(['billing']);
  await expect(groups.get('copy')).rejects.toMatchObject({ code: 'group-not-found' });
  await expect(groups.resetOffsets('', 'latest')).rejects.toThrow('"" is not the name of a group');
});

test('partitions are listed, and their replicas and leaders are moved', async () => {
  const { partitions } = admin;
  await admin.topics.create('moved', { assignments: [[1, 2]] });
  const find = async () => {
    for await (const found of partitions.list()) if (found.topic === 'moved') return found;
    return undefined;
  };
  expect(await find()).toMatchObject({ partition: 0, leader: 1, replicaIds: [1, 2] });
  await partitions.move('moved', [{ partition: 0, brokers: [3, 2] }]);
  await expect.poll(find).toMatchObject({ replicaIds: [3, 2] });
  await partitions.electLeaders({ topic: 'moved' });
  await expect.poll(find).toMatchObject({ leader: 3 });
  for await (const { topic } of partitions.moves()) expect(topic).not.toBe('moved');
  await expect(partitions.move('moved', [{ partition: 0, brokers: [0] }])).rejects.toThrow('0 is not a broker id');
});

test('R2: a consumer of deleted records learns their offsets and continues after them', async () => {
  await admin.topics.create('short');
  const producer = client.producer();
  for (let at = 0; at < 4; at += 1) await producer.send('short', { value: `${at}` });
  await admin.offsets.deleteRecords({ topic: 'short', partition: 0 }, 3);
  const positions = [{ topic: 'short', partition: 0, offset: 1 }];
  const consumer = client.consumer({ topics: ['short'], positions });
  await expect(consumer.next()).rejects.toMatchObject({
    code: 'records-missing',
    facts: { topic: 'short', partition: 0, reason: 'deleted', from: 1, to: 2 },
  });
  expect((await consumer.next())?.offset).toBe(3);
  const onMissing = (): never => {
    throw new Error('the list must be complete');
  };
  const strict = client.consumer({ topics: ['short'], positions, onMissing });
  await expect(strict.next()).rejects.toThrow('the list must be complete');
  expect((await strict.next())?.offset).toBe(3);
});

test('an offset lookup for a missing topic does not create it, even with auto-creation', async () => {
  await using small = await startCluster();
  const { topics, offsets } = (await small.connect()).admin();
  const place = { topic: 'ordres', partition: 0 };
  const unknown = { code: 'unknown-topic' };
  await expect(offsets.get('ordres')).rejects.toMatchObject(unknown);
  await expect(offsets.at(place, new Date(0))).rejects.toMatchObject(unknown);
  await expect(offsets.deleteRecords(place, 0)).rejects.toMatchObject(unknown);
  expect(await namesOf(topics.list())).toEqual([]);
});
