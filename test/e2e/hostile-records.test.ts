/**
 * Runs a real broker with clients that send invalid records, read nothing, or connect and disconnect. Each client must
 * get the correct error, and normal clients must not be affected. `make hostile` measures the latencies of normal
 * clients during the attacks.
 */
import { afterAll, expect, test } from 'vitest';
import { testBatch } from '../partition/batch-fixture.ts';
import { BrokerClient } from './broker-client.ts';
import { openIdleStreams, fetchWithoutReading, sendInvalidBatches } from './hostile-records.ts';
import { ProcessFixture } from './node-process.ts';
import { callUnary } from '../../src/ports/unary.ts';
import { healthRequestCodec } from '../../src/wire/api/grpc-services.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

test('invalid batches get their errors, and blocked readers are disconnected before memory is low', async () => {
  const megabyte = 1024 * 1024;
  const node = await bench.serve(bench.folder(), ['node.roles=quorum,broker', 'limits.memory=16MiB']);
  const client = new BrokerClient(node.api);
  const topicId = await client.makeTopic('orders', 1);
  const big = testBatch('x'.repeat(60_000)).ownedBytes;
  await client.untilWritten(topicId, 0, () => Uint8Array.from(big));
  expect(await sendInvalidBatches(client, topicId, await client.newProducerId())).toEqual({});

  for (let count = 1; count < 40; count += 1) await client.produce(topicId, 0, Uint8Array.from(big));
  const before = await node.metric('process_resident_memory_bytes');
  const readers = await fetchWithoutReading(node.api, topicId, { connections: 8, streams: 40 });
  const reached = `odradek_limit_reached_total{limit="unread_bytes",listener="${node.api}"}`;
  for (let attempt = 0; attempt < 100 && (await node.metric(reached)) === 0; attempt += 1)
    expect(await client.produce(topicId, 0, Uint8Array.from(big))).toMatchObject({ problem: undefined });
  expect(await node.metric(reached)).toBeGreaterThan(0);
  expect((await node.metric('process_resident_memory_bytes')) - before).toBeLessThan(200 * megabyte);
  expect(await client.produce(topicId, 0, Uint8Array.from(big))).toMatchObject({ problem: undefined });
  for (const reader of readers) reader.destroy();
  expect(node.events.filter(({ level }) => level === 'error')).toEqual([]);
  client.close();
  expect(await node.end('SIGTERM')).toBe(0);
});

test('a new client is served with any number of idle streams of other clients', async () => {
  const node = await bench.serve(bench.folder(), ['node.roles=quorum,broker']);
  const setup = new BrokerClient(node.api);
  const topicId = await setup.makeTopic('orders', 2);
  await setup.untilWritten(topicId, 0, () => testBatch('first').ownedBytes);
  const calls = (what: string) => node.metric(`odradek_limit_${what}{limit="calls_open",listener="${node.api}"}`);
  const crowds = [
    { connections: 1, streams: 1024, areAllOpen: false },
    { connections: 300, streams: 4, areAllOpen: true },
    { connections: 1000, streams: 4, areAllOpen: true },
    { connections: 6, streams: 1024, areAllOpen: false },
  ];
  for (const { connections, streams, areAllOpen } of crowds) {
    const refusedBefore = await calls('reached_total');
    const idle = await openIdleStreams(node.api, topicId, { connections, streams });
    const arrived = async () => (await calls('used')) + (await calls('reached_total')) - refusedBefore;
    for (let attempt = 0; attempt < 200 && (await arrived()) < connections * streams; attempt += 1) await pause(100);
    expect((await calls('reached_total')) === refusedBefore).toBe(areAllOpen);

    const client = new BrokerClient(node.api);
    const health = await callUnary(client.channel, {
      method: 'grpc.health.v1.Health/Check',
      request: [healthRequestCodec.encode({ service: '' })],
      options: { deadlineMs: 20_000, headers: {} },
    });
    expect(health.ok).toBe(true);
    expect(await client.produce(topicId, 0, testBatch('new').ownedBytes)).toMatchObject({ problem: undefined });
    expect(await client.readAll(topicId, 0)).toBeGreaterThan(0);
    // The normal client waits for records while the other streams are open.
    expect(await client.readAll(topicId, 1, 50)).toBe(0);
    client.close();
    for (const connection of idle) connection.destroy();
    for (let attempt = 0; attempt < 200 && (await calls('used')) > 0; attempt += 1) await pause(100);
    expect(await calls('used')).toBe(0);
  }
  setup.close();
}, 120_000);
