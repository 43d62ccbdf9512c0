/**
 * Measures the processor time that brokers need to copy one megabyte to new replicas, for batches of different sizes,
 * and compares the duration with the prediction of `--plan`. Run: node --import tsx test/bench/replica-copy.ts
 *
 * A prediction is useful only with a rate limit that the brokers can reach, for example with
 * RATE=32MiB COPY_MB=10000 BATCH_KB=64. With PROFILES=FOLDER, each broker writes a CPU profile.
 */
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import type { Channel } from '../../src/ports/stream.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';
import { RecordPartitions } from '../chaos/record-partitions.ts';
import { builtProgram } from '../e2e/built-program.ts';
import { produceRequests } from './record-flows.ts';

const copiedBytes = Number(process.env['COPY_MB'] ?? 300) * 1e6;
const batchSizes = (process.env['BATCH_KB'] ?? '4,64').split(',').map((size) => Number(size) * 1024);
const rate = process.env['RATE'] ?? '16GiB';
const profiles = process.env['PROFILES'];
const brokersCount = 3;
const recordBytes = 1000;
const requestsAtOnce = 64;
/** The controller plans moves with the sizes of the logs, which the brokers report every few seconds. */
const reportMs = 6_000;
const network = clientNetwork();

const quorum = await LocalQuorum.start(1, {
  separateBrokers: brokersCount,
  settings: [`broker.catch_up_rate=${rate}`],
  flagsOf: () => (profiles === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profiles}`]),
});
try {
  for (const batchBytes of batchSizes) await measureCopy(batchBytes);
  if (profiles !== undefined) for (const { process: each } of quorum.brokers) await each.stop();
} finally {
  await quorum.end({ keepData: false });
}
process.exit(0);

async function measureCopy(batchBytes: number): Promise<void> {
  const name = `batches-${batchBytes}`;
  const endpoints = quorum.brokers.map(({ process: each }) => each.addresses.api);
  const places = new RecordPartitions(endpoints, name);
  const leaders = await quorum.until(`topic ${name} has leaders`, async () => {
    const isCreated = (await places.createTopic(brokersCount, 1)) && (await places.refresh());
    await delay(50);
    const found = places.partitions.flatMap(({ endpoint }) => endpoint ?? []);
    return isCreated && found.length === brokersCount ? found : undefined;
  });
  for (const [partition, leader] of leaders.entries()) {
    const topic = { topicId: places.topicId, partition, channel: (): Channel => network.channel(leader) };
    const requests = produceRequests(topic, batchOf(batchBytes));
    for (let sent = 0; sent < copiedBytes / brokersCount; sent += requestsAtOnce * requests.bytes)
      await Promise.all(Array.from({ length: requestsAtOnce }, () => requests.send()));
    requests.close();
  }
  await delay(reportMs);
  const { durationMs } = JSON.parse(await addReplicas(name, '--plan', '--output', 'json')) as { durationMs: number };
  const before = processorTimes();
  const [startMs, startUs] = [performance.now(), process.hrtime.bigint() / 1000n];
  await addReplicas(name);
  while (!(await places.refresh()) || places.partitions.some(({ inSync }) => inSync < 2)) await delay(100);
  const tookMs = performance.now() - startMs;
  const after = processorTimes();
  const perMegabyte = (thread: 'main' | 'others'): string =>
    (((after[thread] - before[thread]) * 1e6) / copiedBytes).toFixed(1);
  console.log(`${copiedBytes / 1e6} MB in batches of ${batchBytes / 1024} KiB:`);
  console.log(`  predicted ${(durationMs / 1000).toFixed(1)} s, took ${(tookMs / 1000).toFixed(1)} s`);
  console.log(`  processor time of all brokers per copied megabyte:`);
  console.log(`  ${perMegabyte('main')} ms in JavaScript, ${perMegabyte('others')} ms in other threads`);
  if (profiles !== undefined)
    console.log(`  time in the profiles: ${startUs} to ${process.hrtime.bigint() / 1000n} us`);
}

async function addReplicas(topic: string, ...options: readonly string[]): Promise<string> {
  const brokers = quorum.brokers[0]?.process.addresses.api ?? '';
  const words = [builtProgram(), 'topic', 'alter', topic, '--replicas', '2', '--brokers', brokers, ...options];
  return (await promisify(execFile)(process.execPath, words)).stdout;
}

/** Processor time of the threads that run JavaScript, and of all other threads of the brokers. */
function processorTimes(): { readonly main: number; readonly others: number } {
  let [main, others] = [0, 0];
  for (const { process: each } of quorum.brokers)
    for (const thread of readdirSync(`/proc/${each.pid}/task`)) {
      const [ran] = readFileSync(`/proc/${each.pid}/task/${thread}/schedstat`, 'utf8').split(' ');
      if (thread === String(each.pid)) main += Number(ran) / 1e6;
      else others += Number(ran) / 1e6;
    }
  return { main, others };
}

function batchOf(sizeBytes: number): Uint8Array {
  const encoder = new BatchEncoder({ batchBytesTarget: 2 * sizeBytes, batchBytesMax: 4 * sizeBytes });
  for (let bytes = 0; bytes < sizeBytes - recordBytes / 2; bytes += recordBytes + 10)
    encoder.append({ key: null, value: 'x'.repeat(recordBytes), timestampMs: Date.now() });
  return encoder.finishOwned();
}
