/**
 * Runs three brokers that are also voters, and kills the leader of the quorum, which also leads a partition. The logs of
 * the other brokers must describe the failover without a warning, because an administrator does not need to act.
 */
import { afterAll, expect, test } from 'vitest';
import { brokerSessionMsDefault } from '../../src/quorum/controller-driver.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { BrokerClient } from './broker-client.ts';
import { ProcessFixture, freeQuorumPort, type ServingNode } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

async function startThree(): Promise<readonly ServingNode[]> {
  const first = await freeQuorumPort();
  const ids = [1, 2, 3];
  const voters = ids.map((id) => `${id}@127.0.0.1:${first + 100 + id - 1}`).join(',');
  return Promise.all(
    ids.map((id) =>
      bench.serve(bench.folder(), [
        `node.id=${id}`,
        'node.roles=quorum,broker',
        `api.listen=127.0.0.1:${first + id - 1}`,
        `peer.listen=127.0.0.1:${first + 100 + id - 1}`,
        `quorum.voters=${voters}`,
      ]),
    ),
  );
}

/** Retries until the condition is true, because a busy machine can cause delays. */
async function until(what: string, isSo: () => Promise<boolean>): Promise<void> {
  for (let attempt = 0; attempt < 300; attempt += 1) {
    if (await isSo()) return;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Error(`the condition did not become true in time: ${what}`);
}

test('a killed leader is replaced before its session times out, and no warning is logged', async () => {
  const nodes = await startThree();
  await until('all are ready', async () => {
    const pages = await Promise.all(nodes.map((node) => node.page('/readyz')));
    return pages.every(({ status }) => status === 200);
  });
  const [any] = nodes;
  if (any === undefined) throw new Error('there are three nodes');
  const victim = nodes[(await any.metric('odradek_raft_leader')) - 1];
  if (victim === undefined) throw new Error('the leader is one of them');
  const others = nodes.filter((node) => node !== victim);

  const client = new BrokerClient(victim.api);
  const topicId = await client.makeTopic('orders', 3, 3);
  const clients = [client, ...others.map((node) => new BrokerClient(node.api))];
  // Writes a batch to the leader of the partition.
  const writeTo = async (partition: number): Promise<boolean> => {
    const { ownedBytes } = testBatch('x');
    const results = await Promise.all(clients.map((each) => each.findProduced(topicId, partition, ownedBytes)));
    return results.some((result) => result !== undefined && result.problem === undefined);
  };
  const partitions = [0, 1, 2];
  for (const partition of partitions) await until(`partition ${partition} is led`, () => writeTo(partition));
  expect(await victim.metric('odradek_partitions_under_replicated')).toBe(0);

  const killedMs = Date.now();
  await victim.end('SIGKILL');
  clients.shift()?.close();
  for (const partition of partitions) await until(`partition ${partition} is led again`, () => writeTo(partition));
  await until('there is another leader', async () => {
    const leaders = await Promise.all(others.map((node) => node.metric('odradek_raft_is_leader')));
    return leaders.includes(1);
  });
  const events = others
    .flatMap((node) => node.events)
    .map(({ msg, level, time, ...facts }) => ({ msg, level, timeMs: Date.parse(String(time)), facts }))
    .filter(({ timeMs }) => timeMs >= killedMs);
  expect(events.map(({ msg }) => msg)).toContain('became the leader of a partition');
  expect(events.filter(({ level }) => level !== 'info')).toEqual([]);
  // The session of the killed broker starts again when the quorum has a new leader.
  const timesOf = (message: string) => events.filter(({ msg }) => msg === message).map(({ timeMs }) => timeMs);
  const fencedMs = Math.min(...timesOf('fenced a broker'));
  const electedMs = Math.max(
    ...timesOf('this voter committed its first entry as leader').filter((timeMs) => timeMs < fencedMs),
  );
  expect(fencedMs - electedMs).toBeLessThan(brokerSessionMsDefault);
  for (const each of clients) each.close();
});
