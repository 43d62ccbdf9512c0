/**
 * Tests that brokers detect damaged records on their disks, repair them from another replica, and never return them to
 * clients.
 */
import { expect, test } from 'vitest';
import { fetchErrorCode, kafkaErrorCode } from '../../src/kafka/errors.ts';
import { deleteTopicRequestCodec } from '../../src/wire/api/topics.ts';
import { ClientProcess } from '../client/client-process.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

const repairedLogLine = 'logged: repaired a damaged part of a log with data from another replica';
/** Long texts, because most flipped bits must damage the records, not the header of their batch. */
const sent = Array.from({ length: 30 }, (_, at) => `r${at}-`.padEnd(500, 'x'));

async function written(seed: number, assignment: readonly number[]): Promise<LogCluster> {
  const log = await new LogCluster(seed, [assignment], { separateBrokers: assignment.length }).start();
  for (const text of sent) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  return log;
}

function flip(log: LogCluster, node: number, files: RegExp, count = 3): void {
  const flipped = log.cluster.nodes[node - 1]?.disk.flipBits(count, (path) => files.test(path)) ?? [];
  expect(flipped.length).toBeGreaterThan(0);
}

const reached = (log: LogCluster, what: string): number => log.cluster.simulation.world.reached.get(what);

/** Writes each text of `sent` as one record, and returns a function that reads until the end or the first error. */
async function writtenByClient(seed: number, assignment: readonly number[]) {
  const log = await new LogCluster(seed, [assignment], { separateBrokers: assignment.length }).start();
  const machine = new ClientProcess(log.cluster);
  const client = await machine.connect();
  const producer = client.producer({ compression: 'none' });
  for (const value of sent) await machine.run(() => producer.send('orders', { value }));
  const consume = () =>
    machine.run(async () => {
      const consumer = client.consumer({ topics: ['orders'], outageMsMax: 20_000 });
      const texts: string[] = [];
      try {
        while (texts.length < sent.length) texts.push(String((await consumer.next())?.value));
        return { texts, error: undefined };
      } catch (error) {
        return { texts, error };
      }
    });
  return { log, machine, consume };
}

async function firstFetchError(log: LogCluster) {
  let read = await log.fetch(4, 0, 0);
  while (read.problem === undefined && read.next < sent.length) read = await log.fetch(4, 0, read.next);
  return read.problem;
}

test('flipped bits on a follower are found without a reader, and repaired', async () => {
  const log = await written(31, [4, 5, 6]);
  flip(log, 5, /partitions\/.*\.log$/);
  await log.cluster.run(15_000);
  expect(reached(log, repairedLogLine)).toBeGreaterThan(0);
  // The test stops the other brokers, because the repaired replica has all records and can be the only replica.
  for (const other of [4, 6]) log.cluster.nodes[other - 1]?.powerCut();
  await log.cluster.run(5_000);
  expect(await log.tryProduce(5, 0, testBatch('after'))).toMatchObject({ problem: { error: 'not-enough-replicas' } });
  expect(await log.recordTexts(5, 0)).toEqual(sent);
});

test('a leader that finds damage lets another replica lead, is repaired, and leads again', async () => {
  const log = await written(32, [4, 5, 6]);
  flip(log, 4, /partitions\/.*\.log$/, 5);
  // A client reads the damaged records before the scrubber finds them, and gets a retriable error.
  const texts = await log.recordTexts(4, 0);
  expect(texts).toEqual(sent.slice(0, texts.length));
  expect(texts.length).toBeLessThan(sent.length);
  await log.cluster.run(20_000);
  expect(reached(log, repairedLogLine)).toBeGreaterThan(0);
  expect(await log.recordTexts(4, 0)).toEqual(sent);
  expect(await log.tryProduce(4, 0, testBatch('after'))).toMatchObject({ problem: undefined });
});

test('a consumer reads all records without an error if only the leader has damage', async () => {
  const { log, consume } = await writtenByClient(38, [4, 5, 6]);
  flip(log, 4, /partitions\/.*\.log$/);
  expect(await consume()).toEqual({ texts: sent, error: undefined });
  await log.cluster.run(5_000);
  expect(reached(log, repairedLogLine)).toBeGreaterThan(0);
});

test('the Kafka error for damaged records is NOT_LEADER_OR_FOLLOWER if another replica can lead', async () => {
  const log = await written(39, [4, 5, 6]);
  flip(log, 4, /partitions\/.*\.log$/);
  const problem = await firstFetchError(log);
  expect(problem?.message).toContain('are damaged on this replica');
  expect(fetchErrorCode(kafkaErrorCode(problem?.error ?? 'internal'))).toBe(6);
});

test('a consumer gets records-damaged if the partition has only one replica', async () => {
  const { log, consume } = await writtenByClient(40, [4]);
  flip(log, 4, /partitions\/.*\.log$/, 1);
  const { texts, error } = await consume();
  expect(error).toMatchObject({ code: 'records-damaged', retriable: false });
  expect(texts).toEqual(sent.slice(0, texts.length));
  // The message must not name an intact record as damaged.
  const damaged = texts.length;
  expect(String(error)).toContain(`offsets ${damaged} to ${damaged} are damaged`);
});

test('a fetch gets records-damaged if the other replica is stopped', async () => {
  const log = await written(42, [4, 5]);
  log.cluster.nodes[4]?.powerCut();
  await log.cluster.run(5_000);
  flip(log, 4, /partitions\/.*\.log$/);
  expect(await firstFetchError(log)).toMatchObject({ error: 'records-damaged' });
});

test('a consumer warns and then fails if the same records are damaged on all replicas', async () => {
  const { log, machine, consume } = await writtenByClient(41, [4, 5, 6]);
  for (const node of [4, 5, 6]) flip(log, node, /partitions\/.*\.log$/, 300);
  expect(await consume()).toMatchObject({ texts: [], error: { facts: { option: 'outageMsMax' } } });
  expect(machine.output).toContainEqual(expect.stringMatching(/^warn: /));
});

test('a complete segment file that is missing after a restart is restored', async () => {
  const log = await written(33, [4, 5, 6]);
  log.cluster.nodes[5]?.crash();
  flip(log, 6, /partitions\/.*\.(log|stamps|index)$/, 40);
  log.cluster.nodes[5]?.start();
  await log.cluster.run(20_000);
  expect(reached(log, repairedLogLine)).toBeGreaterThan(0);
  for (const other of [4, 5]) log.cluster.nodes[other - 1]?.powerCut();
  await log.cluster.run(5_000);
  expect(await log.recordTexts(6, 0)).toEqual(sent);
});

test('the last in-sync replica leads again after it is repaired from another replica', async () => {
  const configs = { 'min.insync.replicas': '1' };
  const log = await new LogCluster(35, [[4, 5]], { separateBrokers: 2, configs }).start();
  for (const text of sent) await log.produce(4, 0, testBatch(text));
  log.cluster.nodes[4]?.powerCut();
  await log.cluster.run(5_000);
  // The damage is before the last records, because no other replica has these records and could repair them.
  flip(log, 4, /partitions\/.*\.log$/, 1);
  expect(await log.tryProduce(4, 0, testBatch('alone'))).toMatchObject({ problem: undefined });
  await log.cluster.run(8_000);
  expect(await log.tryProduce(4, 0)).toMatchObject({ problem: { error: 'leader-not-available' } });
  log.cluster.nodes[4]?.start();
  await log.cluster.run(15_000);
  expect(reached(log, repairedLogLine)).toBe(1);
  expect(await log.tryProduce(4, 0, testBatch('after'))).toMatchObject({ problem: undefined });
  expect(await log.recordTexts(4, 0)).toEqual([...sent, 'alone', 'after']);
});

test('a single replica leads with damage, and reports which records are unreadable', async () => {
  const log = await written(34, [4]);
  flip(log, 4, /partitions\/.*\.log$/, 1);
  await log.cluster.run(10_000);
  expect(await log.tryProduce(4, 0, testBatch('after'))).toMatchObject({ problem: undefined });
  const texts: string[] = [];
  let damaged = 0;
  for (let from = 0; from <= sent.length; from += 1) {
    const read = await log.fetch(4, 0, from);
    if (read.problem === undefined) texts.push(...(await log.recordTexts(4, 0, from)).slice(0, 1));
    else damaged += 1;
  }
  expect(damaged).toBe(1);
  expect([...sent, 'after'].filter((text) => texts.includes(text))).toHaveLength(sent.length);
});

test('a range that no replica can repair does not block other repairs', async () => {
  const assignments = [
    [4, 5],
    [4, 5],
    [4, 5],
    [4, 6],
  ];
  const configs = { 'min.insync.replicas': '1' };
  const log = await new LogCluster(36, assignments, { separateBrokers: 3, configs }).start();
  for (const partition of assignments.keys())
    for (const text of sent.slice(0, 10)) await log.produce(4, partition, testBatch(text));
  // Three partitions cannot be repaired, because their other replica is stopped.
  // The number of damaged partitions is higher than the limit of concurrent repairs.
  log.cluster.nodes[4]?.powerCut();
  await log.cluster.run(3_000);
  for (const partition of assignments.keys())
    flip(log, 4, new RegExp(`partitions/[^-]*-${partition}-[^/]*/.*\\.log$`), 1);
  await log.cluster.run(20_000);
  expect(reached(log, repairedLogLine)).toBe(1);
  expect(await log.recordTexts(4, 3)).toEqual(sent.slice(0, 10));
  log.cluster.nodes[4]?.start();
  await log.cluster.run(60_000);
  expect(reached(log, repairedLogLine)).toBe(4);
  for (const partition of assignments.keys()) expect(await log.recordTexts(4, partition)).toEqual(sent.slice(0, 10));
});

test('deleting a topic during a log repair stops nothing else', async () => {
  const log = await written(37, [4, 5, 6]);
  for (const other of ['n5', 'n6']) log.cluster.simulation.network.cut('n4', other);
  flip(log, 4, /partitions\/.*\.log$/, 2);
  await log.cluster.run(3_000);
  const command = { type: 'delete-topic', topic: { by: 'name', name: 'orders', topicId: undefined } } as const;
  const more = { ifExists: false, expectedRevision: undefined, validateOnly: false };
  const request = deleteTopicRequestCodec.encode({ command: { ...command, ...more }, requestId: undefined });
  expect(await log.cluster.callUnary(1, 'odradek.v1.TopicService/DeleteTopic', request)).toMatchObject({ ok: true });
  for (const other of ['n5', 'n6']) log.cluster.simulation.network.heal('n4', other);
  await log.cluster.run(20_000);
  expect(log.cluster.nodes[3]?.starts).toBe(1);
});
