/**
 * Compares the metrics of a node with the responses to its clients.
 */
import { afterAll, expect, test } from 'vitest';
import { metricTable } from '../../src/base/metrics.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { BrokerClient } from './broker-client.ts';
import { ProcessFixture, type ServingNode } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

async function scrape(node: ServingNode): Promise<ReadonlyMap<string, number>> {
  const { status, text } = await node.page('/metrics');
  expect(status).toBe(200);
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]));
}

test('metrics contain the counts of clients, and every metric of the table exists', async () => {
  const node = await bench.serve(bench.folder(), ['node.roles=quorum,broker']);
  const client = new BrokerClient(node.api);
  const topicId = await client.makeTopic('orders', 2);
  const sent = { records: 0, bytes: 0, refused: 0 };
  const write = async (partition: number, text: string): Promise<void> => {
    const { ownedBytes } = testBatch(text);
    sent.refused += (await client.untilWritten(topicId, partition, () => Uint8Array.from(ownedBytes))) - 1;
    sent.records += 1;
    sent.bytes += ownedBytes.length;
  };
  for (let count = 0; count < 20; count += 1) await write(count % 2, 'x'.repeat(count * 100));
  const damaged = Uint8Array.from(testBatch('y').ownedBytes).fill(0, 60);
  expect(await client.produce(topicId, 0, damaged)).toMatchObject({ problem: { error: 'corrupt-batch' } });
  const read = (await client.readAll(topicId, 0)) + (await client.readAll(topicId, 1));
  expect(read).toBe(sent.bytes);

  const values = await scrape(node);
  expect(values.get('odradek_topic_records_in_total{topic="orders"}')).toBe(sent.records);
  expect(values.get('odradek_topic_bytes_in_total{topic="orders"}')).toBe(sent.bytes);
  expect(values.get('odradek_topic_bytes_out_total{topic="orders"}')).toBe(read);
  expect(values.get('odradek_partition_refusals_total{call="produce",error="CORRUPT_BATCH"}')).toBe(1);
  expect(values.get('odradek_produce_duration_seconds_count')).toBe(sent.records + sent.refused + 1);
  const produces = 'odradek_calls_total{method="odradek.v1.LogService/Produce",status="ok"}';
  expect(values.get(produces)).toBe(sent.records + sent.refused + 1);
  expect(values.get('odradek_partition_high_watermark{topic="orders",partition="1"}')).toBe(10);
  expect(values.get('odradek_partitions{role="leader"}')).toBe(2);
  expect(values.get('odradek_raft_is_leader')).toBe(1);
  expect(values.get('process_resident_memory_bytes')).toBeGreaterThan(10_000_000);

  // Metrics of followers and of compacted topics do not exist, because the partition has one replica and the topic is
  // not compacted.
  const names = new Set([...values.keys()].map((name) => name.replace(/(_bucket|_sum|_count)?(\{.*)?$/, '')));
  const missing = Object.keys(metricTable).filter((name) => !names.has(name));
  expect(missing).toEqual([
    'odradek_partition_dirty_ratio',
    'odradek_partition_compacted_timestamp_seconds',
    'odradek_replica_lag_records',
  ]);
  client.close();
  expect(await node.end('SIGTERM')).toBe(0);
});

test('a node reports liveness and readiness, and lists its HTTP pages', async () => {
  const brokerOnly = ['node.roles=broker', 'node.id=4', 'quorum.voters=1@127.0.0.1:1'];
  const waiting = await bench.serve(bench.folder(), brokerOnly);
  expect(await waiting.page('/healthz')).toEqual({ status: 200, text: 'ok\n' });
  expect(await waiting.page('/readyz')).toEqual({
    status: 503,
    text: 'the node is not ready: the broker has started, but has not registered with the controller yet\n',
  });
  expect(await waiting.page('/missing')).toEqual({
    status: 404,
    text: 'page not found; available: /, /metrics, /healthz, /readyz\n',
  });
  const node = await bench.serve(bench.folder(), ['metrics.partitions=false']);
  // The broker of the node joins the cluster a moment later.
  await expect.poll(() => node.page('/readyz')).toEqual({ status: 200, text: 'ok\n' });
});
