/**
 * Tests complete nodes with a quorum, and a client that uses only the public API.
 */
import { expect, test } from 'vitest';
import { voterId } from '../../src/base/ids.ts';
import { logIndex } from '../../src/base/positions.ts';
import { getHealthRequestCodec, getHealthResponseCodec } from '../../src/wire/api/cluster.ts';
import { getQuorumRequestCodec, quorumResponseCodec, type GetQuorumResponse } from '../../src/wire/api/quorum.ts';
import { ClusterHarness } from './cluster-harness.ts';

const getQuorum = [getQuorumRequestCodec, quorumResponseCodec] as const;

/** Returns the response of node `id`, or undefined if it does not respond. */
async function quorumOf(cluster: ClusterHarness, id: number): Promise<GetQuorumResponse | undefined> {
  const [requestCodec, replyCodec] = getQuorum;
  const method = 'odradek.v1.QuorumService/GetQuorum';
  const answer = await cluster.callUnary(id, method, requestCodec.encode(undefined), 200);
  const reply = answer.ok ? replyCodec.decode(answer.value) : answer;
  return reply.ok ? reply.value : undefined;
}

/** Runs until all nodes in `ids` report the same leader. The function fails after a timeout. */
async function untilLed(cluster: ClusterHarness, ids: readonly number[]): Promise<GetQuorumResponse> {
  for (let attempt = 0; attempt < 200; attempt += 1) {
    await cluster.run(50);
    const replies: (GetQuorumResponse | undefined)[] = [];
    for (const id of ids) replies.push(await quorumOf(cluster, id));
    const [first] = replies;
    const leaders = new Set(replies.map((reply) => reply?.leaderId));
    if (first?.leaderId !== undefined && leaders.size === 1) return first;
  }
  throw new Error('no leader in ten seconds');
}

test('a single node leads at once, and continues with its cluster after a power failure', async () => {
  const cluster = new ClusterHarness(1, 1);
  const before = await untilLed(cluster, [1]);
  expect(before).toMatchObject({ voterId: 1, leaderId: 1, role: 'leader' });
  expect(before.voters[0]).toMatchObject({ apiEndpoint: 'n1:7081', peerEndpoint: 'n1:7181' });
  expect(cluster.simulation.world.nowMs).toBeLessThan(1000);

  const [node] = cluster.nodes;
  node?.powerCut();
  node?.start();
  const after = await untilLed(cluster, [1]);
  expect(after.clusterId).toBe(before.clusterId);
  expect(after.voters[0]?.directoryId).toBe(before.voters[0]?.directoryId);
  expect(after.term).toBeGreaterThan(before.term);
});

test('three nodes elect a leader, return the addresses of all nodes, and survive the loss of that leader', async () => {
  const cluster = new ClusterHarness(3, 2);
  const before = await untilLed(cluster, [1, 2, 3]);
  expect(before.voters.map(({ apiEndpoint }) => apiEndpoint)).toEqual(['n1:7081', 'n2:7081', 'n3:7081']);

  const leader = before.leaderId ?? voterId(1);
  cluster.nodes[leader - 1]?.crash();
  const survivors = [1, 2, 3].filter((id) => id !== leader);
  await cluster.run(2000);
  const after = await untilLed(cluster, survivors);
  expect(after.leaderId).not.toBe(leader);
  expect(after.clusterId).toBe(before.clusterId);
  expect(after.term).toBeGreaterThan(before.term);
});

test('nodes at the same commit index have the same hash chain', async () => {
  const cluster = new ClusterHarness(3, 3);
  await untilLed(cluster, [1, 2, 3]);
  await cluster.run(1000);
  const replies = [await quorumOf(cluster, 1), await quorumOf(cluster, 2), await quorumOf(cluster, 3)];
  expect(new Set(replies.map((reply) => reply?.commitIndex)).size).toBe(1);
  expect(new Set(replies.map((reply) => reply?.committedChain)).size).toBe(1);
  expect(replies[0]?.commitIndex).toBeGreaterThan(0);
});

test('every node names the same stopped nodes, also when the quorum has lost its majority', async () => {
  const cluster = new ClusterHarness(3, 4, ['quorum', 'broker'], 1);
  const { leaderId = 1 } = await untilLed(cluster, [1, 2, 3, 4]);
  const healthOf = async (id: number) => {
    const codecs = [getHealthRequestCodec, getHealthResponseCodec] as const;
    const { findings, silentNodeIds } = await cluster.call(id, 'ClusterService/GetHealth', codecs, {});
    const relevant = findings.filter(({ code }) => /^(NO_LEADER|VOTER|BROKER)/.test(code));
    return { findings: relevant.map(({ code, subjects }) => [code, ...subjects]), silentNodeIds };
  };
  await cluster.run(10_000);
  const [stopped = 2, survivor = 3] = [1, 2, 3].filter((id) => id !== leaderId);
  cluster.nodes[stopped - 1]?.crash();
  await cluster.run(15_000);
  const oneStopped = [
    ['VOTER_SILENT', `voter ${stopped}`],
    ['BROKER_FENCED', `broker ${stopped}`],
  ];
  for (const id of [leaderId, survivor, 4])
    expect(await healthOf(id)).toEqual({ findings: oneStopped, silentNodeIds: [stopped] });

  cluster.nodes[leaderId - 1]?.crash();
  await cluster.run(5_000);
  const silent = [stopped, leaderId].toSorted((one, other) => one - other);
  const twoStopped = [
    ['NO_LEADER', ...silent.map((id) => `voter ${id}`)],
    ['BROKER_FENCED', ...silent.map((id) => `broker ${id}`)],
  ];
  for (const id of [survivor, 4]) expect(await healthOf(id)).toEqual({ findings: twoStopped, silentNodeIds: silent });
});

test.each(['leader', 'follower'])('a waiting health request on a %s ends when the quorum is lost', async (role) => {
  const cluster = new ClusterHarness(3, 4, ['quorum', 'broker']);
  const { leaderId = 1 } = await untilLed(cluster, [1, 2, 3]);
  await cluster.run(10_000);
  const id = role === 'leader' ? leaderId : (leaderId % 3) + 1;
  const request = getHealthRequestCodec.encode({ revisionMin: logIndex(1_000_000), maxWaitMs: 15_000 });
  let codes: readonly string[] | undefined;
  cluster.begin({ id, method: 'odradek.v1.ClusterService/GetHealth', request, deadlineMs: 20_000 }, (answer) => {
    const reply = answer.ok ? getHealthResponseCodec.decode(answer.value) : answer;
    codes = reply.ok ? reply.value.findings.map(({ code }) => code) : [];
  });
  await cluster.run(2_500);
  expect(codes).toBeUndefined();
  for (const other of [1, 2, 3]) if (other !== id) cluster.nodes[other - 1]?.crash();
  await cluster.run(4_000);
  expect(codes).toContain('NO_LEADER');
});
