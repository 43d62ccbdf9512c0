/**
 * Tests topics with `durability=replicated`, whose records are flushed after the acknowledgement, when all brokers fail
 * at the same time.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import type { SimulatedProcess } from '../../src/simulation/process.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

const configs = { durability: 'replicated' };
const loss = 'logged: records of a partition may be lost because of an unclean leader election';
const texts = Array.from({ length: 20 }, (_, at) => `record-${at}`);

/** Writes records that all brokers have received and no broker has flushed. All nodes then fail and start again. */
async function endAll(seed: number, end: (node: SimulatedProcess) => void, apartMs = 0): Promise<LogCluster> {
  const log = await new LogCluster(seed, [[1, 2, 3]], { configs }).start();
  for (const text of texts) expect(await log.produce(1, 0, testBatch(text))).toMatchObject({ problem: undefined });
  for (const node of log.cluster.nodes) end(node);
  for (const node of log.cluster.nodes) {
    node.start();
    await log.cluster.run(apartMs);
  }
  await log.cluster.run(20_000);
  return log;
}

test('a replicated topic keeps all written records after all brokers are killed at once, and reports no possible loss', async () => {
  for (const seed of [1, 2, 3]) {
    const log = await endAll(seed, (node) => node.crash());
    expect(await log.recordTexts(1, 0)).toEqual(texts);
    expect(log.cluster.simulation.world.reached.get(loss)).toBe(0);
    expect(await log.produce(1, 0, testBatch('after'))).toMatchObject({ problem: undefined, baseOffset: 20 });
  }
});

test('P12: a replicated topic has a leader after a power failure of all brokers, and reports possible loss', async () => {
  for (const [seed, apartMs] of [
    [4, 0],
    [5, 0],
    [6, 4_000],
    [7, 4_000],
  ] as const) {
    const log = await endAll(seed, (node) => node.powerCut(), apartMs);
    const { reached } = log.cluster.simulation.world;
    expect(reached.get(loss)).toBeGreaterThan(0);
    expect(await log.produce(1, 0, testBatch('after'))).toMatchObject({ problem: undefined });
    const left = await log.recordTexts(1, 0);
    expect(left).toEqual([...texts.slice(0, left.length - 1), 'after']);
  }
});

/** The brokers 4 and 5 are not voters. Both brokers have acknowledged all records, but have not flushed them. */
async function twoBrokers(seed: number) {
  const replicated = { ...configs, 'min.insync.replicas': '2' };
  const log = await new LogCluster(seed, [[4, 5]], { separateBrokers: 2, configs: replicated }).start();
  for (const text of texts) expect(await log.produce(4, 0, testBatch(text))).toMatchObject({ problem: undefined });
  const [, , , leader, follower] = log.cluster.nodes;
  assert(leader !== undefined && follower !== undefined, 'there are five nodes');
  // A power failure leaves the file empty. With an incomplete batch, the next start would detect the loss.
  const nothing = { changeSurvives: 0, writeTears: 0, entrySurvives: 0 };
  follower.disk.knobs = { ...follower.disk.knobs, powerCut: nothing };
  return { log, leader, follower };
}

test('P11: no acknowledged record is lost when durability changes to flushed after a power failure of one replica', async () => {
  const { log, leader, follower } = await twoBrokers(11);
  follower.powerCut();
  await log.setTopicConfigs({ durability: 'flushed' });
  leader.crash();
  follower.start();
  await log.cluster.run(15_000);
  leader.start();
  await log.cluster.run(15_000);
  expect(await log.recordTexts(4, 0)).toEqual(texts);
});

test('P11: a replica with lost records is not complete after a second restart, with any durability setting', async () => {
  const { log, leader, follower } = await twoBrokers(12);
  follower.powerCut();
  await log.setTopicConfigs({ durability: 'flushed' });
  await log.setTopicConfigs({ durability: 'replicated' });
  await log.setTopicConfigs({ durability: 'flushed' });
  leader.crash();
  for (let life = 0; life < 2; life += 1) {
    follower.start();
    await log.cluster.run(15_000);
    follower.crash();
  }
  follower.start();
  await log.cluster.run(15_000);
  leader.start();
  await log.cluster.run(15_000);
  expect(await log.recordTexts(4, 0)).toEqual(texts);
});

test('after a change to flushed, power failures of all brokers cost no record and no leader', async () => {
  const { log, leader, follower } = await twoBrokers(13);
  leader.disk.knobs = { ...leader.disk.knobs, powerCut: follower.disk.knobs.powerCut };
  await log.setTopicConfigs({ durability: 'flushed' });
  for (const node of [leader, follower]) node.powerCut();
  for (const node of [leader, follower]) node.start();
  await log.cluster.run(30_000);
  expect(await log.recordTexts(4, 0)).toEqual(texts);
});
