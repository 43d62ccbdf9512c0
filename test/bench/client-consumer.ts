/**
 * Measures the processor time of the consumer per record of 100 bytes, with a simulated broker. For comparison, the
 * benchmark measures a cursor over the same bytes and the decoders of other clients (kafkajs; platformatic.ts). The
 * benchmark then measures the time until three brokers of `startCluster` have acknowledged a first record.
 *
 * Run: node --import tsx test/bench/client-consumer.ts
 */
import { NodeClock } from '../../src/adapters/clock.ts';
import { NodeRandom } from '../../src/adapters/random.ts';
import { silentLog } from '../../src/adapters/client-network.ts';
import { OdradekClient } from '../../src/client/client.ts';
import { string, topic } from '../../src/client/topic.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { decompressRecords } from '../../src/record/decompress.ts';
import { startCluster } from '../../src/testing/cluster/test-cluster.ts';
import { decodeByKafkajs } from '../record/kafkajs-batch.ts';
import { at, median } from './percentile.ts';
import { decodingByPlatformatic } from './platformatic.ts';
import { batchesOf, sendingEndpoint, sendingNetwork, sentTopic } from './sending-broker.ts';

const batches = batchesOf(100, Buffer.alloc(100, 'x'));
const recordCount = new BatchHeader(batches.at(-1) ?? new Uint8Array(0)).nextOffset;
const rounds = 8;
const starts = 20;

const ports = {
  clock: new NodeClock(),
  random: new NodeRandom(),
  network: sendingNetwork(batches),
  eventLog: silentLog,
};
const client = await OdradekClient.connect(ports, { brokers: [sendingEndpoint] });
const texts = topic(sentTopic, { value: string() });
let looked = 0;

const variants: Readonly<Record<string, () => Promise<unknown> | void>> = {
  'a cursor over the bytes': () => {
    for (const batch of batches) {
      const header = new BatchHeader(batch);
      const records = header.checksumMatches() ? decompressRecords(header) : undefined;
      if (records?.ok !== true) throw new Error('the encoded records are readable');
      const cursor = records.value;
      while (cursor.next()) looked += cursor.offset;
    }
  },
  batches: async () => {
    let count = 0;
    const consumer = client.consumer({ topics: [sentTopic] });
    for await (const batch of consumer.batches()) {
      for (const record of batch) looked += record.offset;
      if ((count += batch.length) === recordCount) break;
    }
    await consumer.close();
  },
  'batches, values as strings': async () => {
    let count = 0;
    const consumer = client.consumer({ topics: [texts] });
    for await (const batch of consumer.batches()) {
      for (const record of batch) looked += record.value.length;
      if ((count += batch.length) === recordCount) break;
    }
    await consumer.close();
  },
  'for await': async () => {
    const consumer = client.consumer({ topics: [sentTopic] });
    for await (const { offset } of consumer) {
      looked += offset;
      if (offset === recordCount - 1) break;
    }
    await consumer.close();
  },
  'kafkajs, decoding alone': async () => {
    for (const batch of batches) looked += (await decodeByKafkajs(batch)).records.length;
  },
  ...decodingByPlatformatic(batches, (count) => (looked += count)),
};

const best = new Map<string, number>();
for (let round = 0; round < rounds; round += 1)
  for (const [name, variant] of Object.entries(variants)) {
    const before = process.cpuUsage();
    await variant();
    const { user, system } = process.cpuUsage(before);
    best.set(name, Math.min(best.get(name) ?? Infinity, ((user + system) * 1000) / recordCount));
  }
await client.close();
const [bare = 1] = best.values();
console.log(
  `records of 100 B: ns of processor each, records/s of one core, times the cursor (${looked > 0 ? 'read' : ''})`,
);
for (const [name, ns] of best) {
  const perSecond = Math.round(1e9 / ns).toLocaleString('en');
  console.log(
    `  ${name.padEnd(38)}${ns.toFixed(0).padStart(7)}${perSecond.padStart(14)}${(ns / bare).toFixed(1).padStart(7)}`,
  );
}

const firstMs: number[] = [];
for (let round = 0; round < starts; round += 1) {
  const startMs = performance.now();
  const cluster = await startCluster({ brokers: 3 });
  const own = await cluster.connect();
  await own.producer().send('first', { value: 'hello' });
  firstMs.push(performance.now() - startMs);
  await cluster.close();
}
console.log(`startCluster of three brokers to an acknowledged record, ${starts} times, goal 300 ms (p95):`);
console.log(
  `  first ${firstMs[0]?.toFixed(0)} ms, median ${median(firstMs).toFixed(0)} ms, p95 ${at(firstMs, 0.95).toFixed(0)} ms`,
);
