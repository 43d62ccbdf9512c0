/**
 * Tests full disks: no record is lost, existing records are readable, and writes continue when the disk has free space
 * again.
 */
import { expect, test } from 'vitest';
import { odradek } from '../../src/wire/generated/messages.js';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

/** Limits the free space of the disk until the returned function is called. */
function fill(log: LogCluster, node: number, leftBytes = Number.NEGATIVE_INFINITY): () => void {
  const disk = log.cluster.nodes[node - 1]?.disk;
  if (disk === undefined) throw new Error(`there is a node ${node}`);
  const before = disk.knobs;
  disk.knobs = { ...before, capacityBytes: Math.max(0, disk.usedBytes + leftBytes) };
  return () => (disk.knobs = before);
}

const lives = (log: LogCluster, node: number): number | undefined => log.cluster.nodes[node - 1]?.starts;

test('a leader with a full disk lets another replica lead, and leads again when it has space', async () => {
  const log = await new LogCluster(41, [[4, 5, 6]], { separateBrokers: 3 }).start();
  for (const text of ['a', 'b']) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  const makeRoom = fill(log, 4);
  expect(await log.tryProduce(4, 0, testBatch('c'))).toMatchObject({ problem: { error: 'outcome-unknown' } });
  await log.cluster.run(2_000);
  expect(await log.tryProduce(4, 0, testBatch('d'))).toMatchObject({ problem: { error: 'disk-full' } });
  expect(await log.tryProduce(5, 0, testBatch('d'))).toMatchObject({ problem: undefined });
  makeRoom();
  await log.cluster.run(15_000);
  expect(await log.tryProduce(4, 0, testBatch('e'))).toMatchObject({ problem: undefined });
  const texts = await log.recordTexts(4, 0);
  expect(texts.filter((text) => text !== 'c')).toEqual(['a', 'b', 'd', 'e']);
  expect([4, 5, 6].map((node) => lives(log, node))).toEqual([1, 1, 1]);
});

test('a single replica loses nothing with a full disk, and recovers automatically', async () => {
  const log = await new LogCluster(42, [[4], [4]], { separateBrokers: 1 }).start();
  for (const text of ['a', 'b']) await log.produce(4, 0, testBatch(text));
  expect(await log.produce(4, 1, testBatch('other'))).toMatchObject({ problem: undefined });
  // The broker writes some files after the acknowledgement.
  await log.cluster.run(500);
  const makeRoom = fill(log, 4);
  expect(await log.tryProduce(4, 0, testBatch('c'))).toMatchObject({ problem: { error: 'outcome-unknown' } });
  await log.cluster.run(3_000);
  // The other partition received no records, so its records are still readable.
  expect(await log.recordTexts(4, 1)).toEqual(['other']);
  makeRoom();
  await log.cluster.run(5_000);
  expect(await log.tryProduce(4, 0, testBatch('d'))).toMatchObject({ problem: undefined });
  const texts = await log.recordTexts(4, 0);
  expect(texts.filter((text) => text !== 'c')).toEqual(['a', 'b', 'd']);
  expect(lives(log, 4)).toBe(1);
});

test('a follower with a full disk leaves the in-sync replicas, and catches up when it has space', async () => {
  const log = await new LogCluster(43, [[4, 5, 6]], { separateBrokers: 3 }).start();
  await log.produce(4, 0, testBatch('a'));
  const makeRoom = fill(log, 6);
  for (const text of ['b', 'c'])
    expect(await log.tryProduce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  makeRoom();
  await log.cluster.run(10_000);
  for (const other of [4, 5]) log.cluster.nodes[other - 1]?.powerCut();
  await log.cluster.run(5_000);
  expect(await log.recordTexts(6, 0)).toEqual(['a', 'b', 'c']);
  expect(lives(log, 6)).toBe(1);
});

/** The free space is smaller than the disk reserve of these nodes, and larger than the reserve file. */
const littleBytes = 20_000;

test('a broker with little disk space accepts no records, and serves everything else', async () => {
  const log = await new LogCluster(44, [[4], [4]], { separateBrokers: 1 }).start();
  for (const text of ['a', 'b']) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  const makeRoom = fill(log, 4, littleBytes);
  await log.cluster.run(2_000);
  for (const partition of [0, 1])
    expect(await log.tryProduce(4, partition)).toMatchObject({ problem: { error: 'disk-full' } });
  expect(await log.recordTexts(4, 0)).toEqual(['a', 'b']);
  const { topicId } = log.topicPartition(0);
  const request = odradek.v1.DeleteRecordsRequest.encode({ partitions: [{ topicId, partition: 0, beforeOffset: 1 }] });
  const answer = await log.cluster.callUnary(4, 'odradek.v1.LogService/DeleteRecords', request.finish());
  const deleted = answer.ok ? odradek.v1.DeleteRecordsResponse.decode(answer.value) : undefined;
  expect(deleted?.results).toMatchObject([{ logStartOffset: 1 }]);
  makeRoom();
  await log.cluster.run(2_000);
  expect(await log.tryProduce(4, 0, testBatch('c'))).toMatchObject({ problem: undefined });
  expect(await log.recordTexts(4, 0, 1)).toEqual(['b', 'c']);
});

test('a replica on a broker with space takes over; when all brokers are almost full, the last one serves reads', async () => {
  const log = await new LogCluster(45, [[4, 5]], { separateBrokers: 2 }).start();
  await log.produce(4, 0, testBatch('a'));
  const makeRoom = [fill(log, 4, littleBytes)];
  await log.cluster.run(3_000);
  expect(await log.tryProduce(4, 0)).toMatchObject({ problem: { error: 'not-leader' } });
  expect(await log.tryProduce(5, 0, testBatch('b'))).toMatchObject({ problem: undefined });

  makeRoom.push(fill(log, 5, littleBytes));
  await log.cluster.run(3_000);
  expect(await log.tryProduce(5, 0)).toMatchObject({ problem: { error: 'disk-full' } });
  expect(await log.recordTexts(5, 0)).toEqual(['a', 'b']);

  for (const make of makeRoom) make();
  await log.cluster.run(15_000);
  expect(await log.tryProduce(4, 0, testBatch('c'))).toMatchObject({ problem: undefined });
  expect(await log.recordTexts(4, 0)).toEqual(['a', 'b', 'c']);
});
