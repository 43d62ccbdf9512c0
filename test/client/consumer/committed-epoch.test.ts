/**
 * Tests the leader epoch that a group member commits with an offset (R4, KIP-320), with a cluster in this process.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { leaderEpoch } from '../../../src/base/positions.ts';
import type { OdradekClient } from '../../../src/client/client.ts';
import type { Consumer } from '../../../src/client/consumer/consumer.ts';
import { ReceivedEpochs } from '../../../src/client/consumer/received-epochs.ts';
import type { ConsumedRecord } from '../../../src/client/consumer/record.ts';
import { startCluster, type TestCluster } from '../../../src/testing/cluster/test-cluster.ts';

let cluster: TestCluster;
let client: OdradekClient;
const patiently = { timeout: 30_000 };

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3 });
  client = await cluster.connect();
});
afterAll(() => cluster.close());

async function send(topic: string, ...values: readonly string[]): Promise<void> {
  await using producer = client.producer();
  await producer.sendMany(
    topic,
    values.map((value) => ({ value })),
  );
}

async function read(consumer: Consumer, count: number): Promise<ConsumedRecord[]> {
  const records: ConsumedRecord[] = [];
  while (records.length < count) {
    const record = await consumer.next({ timeoutMs: 20_000 });
    assert(record !== undefined, 'the consumer must return a record');
    records.push(record);
  }
  return records;
}

async function partitionOf(topic: string) {
  const [partition] = (await client.admin().topics.get(topic)).partitions;
  assert(partition !== undefined, 'the topic must have a partition');
  return partition;
}

async function committed(group: string): Promise<readonly unknown[]> {
  const [first] = await client.admin().groups.offsets(group);
  return [first?.offset, first?.leaderEpoch];
}

test('R4: an offset has no epoch in a gap between two epochs, or after the truncation of its record', () => {
  const epochs = new ReceivedEpochs();
  epochs.add({ epoch: leaderEpoch(1), from: 0, to: 2 });
  epochs.add({ epoch: leaderEpoch(1), from: 4, to: 5 });
  epochs.add({ epoch: leaderEpoch(3), from: 8, to: 10 });
  const before = (...positions: number[]) => positions.map((position) => epochs.epochBefore(position));
  expect(before(0, 3, 5, 8, 9, 11)).toEqual([undefined, 1, 1, undefined, 3, undefined]);
  epochs.dropBefore(5);
  epochs.truncateTo(9);
  expect(before(5, 9, 10)).toEqual([1, 3, undefined]);
});

test('R4: a committed epoch that is too large does not mark received records as lost', () => {
  const epochs = new ReceivedEpochs();
  epochs.add({ epoch: leaderEpoch(99), from: 9, to: 10 });
  epochs.add({ epoch: leaderEpoch(2), from: 10, to: 20 });
  epochs.add({ epoch: leaderEpoch(4), from: 20, to: 30 });
  expect([2, 3, 4].map((epoch) => epochs.endOf(leaderEpoch(epoch)))).toEqual([20, 20, 30]);
});

test('R4: each kind of commit contains the leader epoch of the record before the offset', async () => {
  const topic = 'moved';
  await client.admin().topics.create(topic, { partitions: 1, replicationFactor: 1 });
  await send(topic, 'a', 'b');
  const { leader, leaderEpoch: first } = await partitionOf(topic);
  const other = cluster.nodes.find(({ nodeId }) => nodeId !== leader)?.nodeId ?? 0;
  await client.admin().partitions.move(topic, [{ partition: 0, brokers: [other] }]);
  await expect.poll(async () => (await partitionOf(topic)).leader, patiently).toBe(other);
  await send(topic, 'c', 'd', 'e');
  const { leaderEpoch: second } = await partitionOf(topic);

  await using consumer = client.consumer({ group: topic, topics: [topic] });
  // The record at offset 2 is the first record of the second epoch, and is not finished.
  const records = await read(consumer, 3);
  await consumer.commit();
  expect(await committed(topic)).toEqual([2, first]);
  await consumer.commit({ through: records });
  expect(await committed(topic)).toEqual([3, second]);
  const next = await read(consumer, 1);
  await client.transaction((transaction) => transaction.commit(consumer, next));
  await expect.poll(() => committed(topic)).toEqual([4, second]);
  await consumer.close();

  // A member that has finished no record keeps the committed epoch.
  await using successor = client.consumer({ group: topic, topics: [topic] });
  await read(successor, 1);
  await successor.commit();
  expect(await committed(topic)).toEqual([4, second]);
  await successor.seek({ topic, partition: 0 }, 1);
  await successor.commit();
  expect(await committed(topic)).toEqual([1, undefined]);
  await read(successor, 2);
  await successor.close();
  expect(await committed(topic)).toEqual([2, first]);

  await client.admin().groups.resetOffsets(topic, { shift: 2 });
  expect(await committed(topic)).toEqual([4, undefined]);
}, 60_000);

/**
 * Creates a topic with three records. The returned function causes an unclean election, and replaces the last two
 * records with three new records.
 */
async function prepareLoss(topic: string): Promise<() => Promise<void>> {
  const configs = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' };
  await client.admin().topics.create(topic, { partitions: 1, replicationFactor: 2, configs });
  await send(topic, 'kept');
  const { leader: leaderId, inSync } = await partitionOf(topic);
  const leader = cluster.nodes.find(({ nodeId }) => nodeId === leaderId);
  const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leaderId && inSync.some((id) => id === nodeId));
  assert(leader !== undefined && follower !== undefined, 'the partition must have two replicas');
  follower.kill();
  await expect.poll(async () => (await partitionOf(topic)).inSync, patiently).toEqual([leaderId]);
  await send(topic, 'lost 1', 'lost 2');
  return async () => {
    leader.kill();
    await follower.start();
    await expect.poll(async () => (await partitionOf(topic)).leader, patiently).toBe(follower.nodeId);
    await leader.start();
    await send(topic, 'new 1', 'new 2', 'new 3');
  };
}

async function positionOf(consumer: Consumer): Promise<number | undefined> {
  return (await consumer.positions())[0]?.offset;
}

test('R4: a member that starts at a committed offset detects an earlier unclean election', async () => {
  const topic = 'truncated';
  const loseRecords = await prepareLoss(topic);
  await using before = client.consumer({ group: topic, topics: [topic] });
  await before.commit({ through: await read(before, 3) });
  await before.close();
  await loseRecords();

  // A member that closes before it has reported the loss leaves the report to the next member.
  await using silent = client.consumer({ group: topic, topics: [topic] });
  await expect.poll(() => positionOf(silent), patiently).toBe(1);
  await silent.close();
  expect((await committed(topic))[0]).toBe(3);

  await using after = client.consumer({ group: topic, topics: [topic] });
  await expect(read(after, 1)).rejects.toMatchObject({
    code: 'records-missing',
    facts: { reason: 'lost', from: 1, to: 2 },
  });
  expect((await read(after, 3)).map(({ value }) => String(value))).toEqual(['new 1', 'new 2', 'new 3']);
  // The position is the committed offset again, but its leader epoch has changed.
  await after.close();
  expect(await committed(topic)).toEqual([3, (await partitionOf(topic)).leaderEpoch]);
}, 120_000);

test('R4: lost records do not move the position past the new records at their offsets', async () => {
  const topic = 'replaced';
  const loseRecords = await prepareLoss(topic);
  let losses = 0;
  const options = { topics: [topic], onMissing: () => void (losses += 1) };
  const startingAt = (offset: number) => client.consumer({ ...options, positions: [{ topic, partition: 0, offset }] });
  const fail = (): never => {
    throw new Error('the handler fails');
  };

  await using committing = client.consumer(options);
  const { value: held = [] } = await committing.batches({ recordsMax: 3, waitMs: 20_000 }).next();
  await using returnedBefore = startingAt(2);
  await expect(returnedBefore.run(fail)).rejects.toThrow('the handler fails');
  // The two lost records arrive together. After the first read, the record at offset 2 is in the buffer.
  await using returnedAfter = startingAt(1);
  await read(returnedAfter, 1);
  let release = (): void => {};
  const running = returnedAfter.run(() => new Promise<void>((resolve) => (release = resolve)).then(fail));
  await using batching = startingAt(1);
  await read(batching, 1);
  const batch = batching.batches({ recordsMax: 4, waitMs: 100_000 }).next();

  await loseRecords();
  await expect.poll(() => losses, patiently).toBe(4);
  committing.offsetsAfter(held).onCommitted();
  release();
  await expect(running).rejects.toThrow('the handler fails');
  expect((await batch).value?.map(({ offset }) => offset)).toEqual([2, 1, 2, 3]);
  const positions = await Promise.all([committing, returnedBefore, returnedAfter, batching].map(positionOf));
  expect(positions).toEqual([1, 1, 1, 1]);
}, 120_000);
