/**
 * Tests brokers that are not voters, with a quorum of three voters.
 */
import { expect, test } from 'vitest';
import { getQuorumRequestCodec, quorumResponseCodec } from '../../src/wire/api/quorum.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { LogCluster } from './log-cluster.ts';

/** Tries one broker after the other until one accepts the record. */
async function write(log: LogCluster, brokers: readonly number[], text: string, withinMs = 30_000): Promise<number> {
  const { world } = log.cluster.simulation;
  const endMs = world.nowMs + withinMs;
  while (world.nowMs < endMs) {
    for (const broker of brokers) {
      const reply = await log.tryProduce(broker, 0, testBatch(text));
      if (reply !== undefined && reply.problem === undefined) return broker;
    }
    await log.cluster.run(50);
  }
  throw new Error(`no broker accepted ${text} within ${withinMs} ms`);
}

test('a broker joins its cluster through the address of one voter, and continues when that voter stops', async () => {
  const log = await new LogCluster(21, [[4, 5]], { separateBrokers: 2 }).start();
  expect(await log.produce(4, 0, testBatch('a'))).toMatchObject({ problem: undefined, baseOffset: 0 });
  expect(await log.fetch(4, 0, 0)).toMatchObject({ highWatermark: 1, problem: undefined });
  log.cluster.nodes[0]?.crash();
  await log.cluster.run(5_000);
  // Brokers that know only the removed voter would be fenced at this point.
  await write(log, [4, 5], 'b');
  log.cluster.nodes[3]?.powerCut();
  expect(await write(log, [5], 'c')).toBe(5);
  log.cluster.nodes[0]?.start();
  log.cluster.nodes[3]?.start();
  await log.cluster.run(15_000);
  expect(new Set(await log.recordTexts(4, 0))).toEqual(new Set(['a', 'b', 'c']));
});

test('a broker-only node describes the quorum, and forwards voter requests to a voter', async () => {
  const log = await new LogCluster(22, [[4]], { separateBrokers: 1 }).start();
  const { cluster: whole } = log;
  const quorum = await whole.call(
    4,
    'QuorumService/GetQuorum',
    [getQuorumRequestCodec, quorumResponseCodec],
    undefined,
  );
  expect(quorum.voters.map(({ apiEndpoint }) => apiEndpoint)).toEqual(['n1:7081', 'n2:7081', 'n3:7081']);
  expect(quorum.leaderId).toBeDefined();
  const moved = await whole.callUnary(4, 'odradek.v1.QuorumService/TransferLeadership', new Uint8Array(0));
  expect(moved.ok ? '' : moved.problem.message).toBe('');
  await whole.run(2_000);
  const after = await whole.call(4, 'QuorumService/GetQuorum', [getQuorumRequestCodec, quorumResponseCodec], undefined);
  expect(after.leaderId).not.toBe(quorum.leaderId);
  const records = 'odradek.v1.QuorumService/GetMetadataRecords';
  const [there, here] = [
    await whole.stream(1, records, new Uint8Array(0), 5_000),
    await whole.stream(4, records, new Uint8Array(0), 5_000),
  ];
  expect(there.replies.length).toBeGreaterThan(0);
  expect(here).toEqual(there);
  // The node forwards the error of the voter without changes.
  const removal = await whole.callUnary(4, 'odradek.v1.QuorumService/RemoveVoter', new Uint8Array(0));
  expect(removal).toMatchObject({ ok: false, problem: { name: 'invalid-argument' } });
  for (const node of whole.nodes.slice(0, 3)) node.crash();
  await whole.run(5_000);
  const alone = await whole.call(4, 'QuorumService/GetQuorum', [getQuorumRequestCodec, quorumResponseCodec], undefined);
  expect(alone).toMatchObject({ clusterId: quorum.clusterId, leaderId: undefined });
});

test('P1: four of five replicas may stop one after another, and the last one has all records and accepts new ones', async () => {
  const ids = [4, 5, 6, 7, 8];
  const configs = { 'min.insync.replicas': '1' };
  const log = await new LogCluster(23, [ids], { separateBrokers: 5, configs }).start();
  const { nodes } = log.cluster;
  const sent: string[] = [];
  const left = [...ids];
  for (const gone of [4, 5, 6, 7]) {
    sent.push(`with-${left.length}`);
    await write(log, left, sent.at(-1) ?? '');
    nodes[gone - 1]?.powerCut();
    left.shift();
  }
  sent.push('alone');
  expect(await write(log, [8], 'alone')).toBe(8);
  expect(new Set(await log.recordTexts(8, 0))).toEqual(new Set(sent));

  for (const gone of [4, 5, 6, 7]) nodes[gone - 1]?.start();
  await log.cluster.run(25_000);
  // All replicas are in sync again, so the preferred replica is the leader.
  sent.push('together');
  expect(await log.tryProduce(4, 0, testBatch('together'))).toMatchObject({ problem: undefined });
  expect(new Set(await log.recordTexts(4, 0))).toEqual(new Set(sent));
});

test('P12: with unclean elections a replica with missing records leads when no other can, and reports possible loss', async () => {
  const configs = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' };
  const log = await new LogCluster(24, [[4, 5]], { separateBrokers: 2, configs }).start();
  const { nodes, simulation } = log.cluster;
  const countLogLines = (): number =>
    simulation.world.reached.get('logged: records of a partition may be lost because of an unclean leader election');
  await write(log, [4], 'both');
  nodes[4]?.powerCut();
  await write(log, [4], 'one-alone');
  nodes[3]?.powerCut();
  await log.cluster.run(3_000);
  nodes[4]?.start();
  expect(countLogLines()).toBe(0);
  expect(await write(log, [5], 'without')).toBe(5);
  expect(countLogLines()).toBe(1);
  expect(await log.recordTexts(5, 0)).toEqual(['both', 'without']);

  nodes[3]?.start();
  await log.cluster.run(20_000);
  expect(await log.recordTexts(4, 0)).toEqual(['both', 'without']);
});

test('P12: without unclean elections the partition waits for a replica with all records', async () => {
  const log = await new LogCluster(25, [[4, 5]], {
    separateBrokers: 2,
    configs: { 'min.insync.replicas': '1' },
  }).start();
  const { nodes } = log.cluster;
  await write(log, [4], 'both');
  nodes[4]?.powerCut();
  await write(log, [4], 'one-alone');
  nodes[3]?.powerCut();
  await log.cluster.run(3_000);
  nodes[4]?.start();
  await expect(write(log, [5], 'without', 20_000)).rejects.toThrow('no broker accepted without');
  nodes[3]?.start();
  await write(log, [4, 5], 'after');
  expect(new Set(await log.recordTexts(4, 0))).toEqual(new Set(['both', 'one-alone', 'after']));
});

test('P14: acks=leader may lose an acknowledged record; acks=all does not acknowledge that record', async () => {
  const log = await new LogCluster(26, [[4, 5, 6]], { separateBrokers: 3 }).start();
  const { nodes, simulation } = log.cluster;
  await write(log, [4], 'all-have-it');
  // The followers receive no messages for a moment, and must stay in the in-sync set.
  for (const follower of ['n5', 'n6']) simulation.network.cut('n4', follower);
  expect(await log.produce(4, 0, testBatch('leader-alone-has-it'), 'leader')).toMatchObject({
    problem: undefined,
    baseOffset: 1,
  });
  nodes[3]?.powerCut();
  for (const follower of ['n5', 'n6']) simulation.network.heal('n4', follower);
  const leader = await write(log, [5, 6], 'after');
  expect(await log.recordTexts(leader, 0)).toEqual(['all-have-it', 'after']);
  nodes[3]?.start();
  await log.cluster.run(15_000);
  expect(await log.recordTexts(4, 0)).toEqual(['all-have-it', 'after']);
});
