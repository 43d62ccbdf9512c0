/**
 * Measures how much a returning broker slows producers while it copies a missing gigabyte. The benchmark runs three
 * brokers, kills one of them during writes, and sends records at a constant rate before and after the restart. Run:
 * node --import tsx test/bench/catch-up.ts
 */
import { setTimeout as delay } from 'node:timers/promises';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import type { Channel } from '../../src/ports/stream.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';
import { RecordPartitions } from '../chaos/record-partitions.ts';
import { at } from './percentile.ts';
import { keepInFlight, produceRequests, type BenchTopic } from './record-flows.ts';

const missedBytes = Number(process.env['MISSED_MB'] ?? 1000) * 1e6;
const pacedBytes = 16 * 1024;
const pacedEveryMs = 10;
const beforeMs = 15_000;
const goal = 1.5;
const network = clientNetwork();

const quorum = await LocalQuorum.start(3, { roles: 'quorum,broker' });
try {
  const { topic, leader, inSync } = await makeTopic('orders');
  const away = quorum.members.find(({ process: each }) => each.addresses.api !== leader)?.process;
  if (away === undefined) throw new Error('one broker must not be the leader');
  const paced = produceRequests(topic, batchOf(pacedBytes));
  await steady(paced, () => false, 3_000);
  await away.kill();
  await quorum.until('the killed broker has left the in-sync replicas', async () =>
    (await inSync()) === 2 ? true : undefined,
  );
  const large = produceRequests(topic, batchOf(128 * 1024));
  const startMs = performance.now();
  for (let sent = 0; sent < missedBytes; sent += 100 * 128 * 1024)
    await keepInFlight({ ...large, send: () => sendMany(large, 12) }, 8, 1);
  console.log(`missed ${(missedBytes / 1e6).toFixed(0)} MB in ${((performance.now() - startMs) / 1000).toFixed(0)} s`);
  large.close();
  const before = await steady(paced, () => false, beforeMs);
  const followerMessage = 'became a follower of a partition';
  const linesBefore = away.countLogLines(followerMessage);
  away.start();
  await quorum.until('it follows', () =>
    Promise.resolve(away.countLogLines(followerMessage) > linesBefore || undefined),
  );
  const beganMs = performance.now();
  let isBack = false;
  const watching = (async (): Promise<void> => {
    while ((await inSync()) !== 3) await delay(100);
    isBack = true;
  })();
  const during = await steady(paced, () => isBack, 120_000);
  await watching;
  const tookMs = performance.now() - beganMs;
  const rate = missedBytes / 1e6 / (tookMs / 1000);
  const [p99Before, p99During] = [at(before, 0.99), at(during, 0.99)];
  console.log(`caught up in ${(tookMs / 1000).toFixed(1)} s: ${rate.toFixed(0)} MB/s`);
  console.log(`acks=all, ${pacedBytes / 1024} KiB every ${pacedEveryMs} ms`);
  console.log(`  before catch-up  p50 ${at(before, 0.5).toFixed(1)} ms, p99 ${p99Before.toFixed(1)} ms`);
  console.log(`  during catch-up  p50 ${at(during, 0.5).toFixed(1)} ms, p99 ${p99During.toFixed(1)} ms`);
  console.log(`  p99 changed by ${(p99During / p99Before).toFixed(2)}; goal: ${goal} at most`);
} finally {
  await quorum.end({ keepData: false });
}
process.exit(0);

/** Sends batches at a constant rate without waiting for earlier batches, and returns the latency of each batch. */
async function steady(
  requests: ReturnType<typeof produceRequests>,
  isOver: () => boolean,
  lastsMs: number,
): Promise<readonly number[]> {
  const tookMs: number[] = [];
  const startMs = performance.now();
  const under: Promise<void>[] = [];
  for (let sent = 0; performance.now() - startMs < lastsMs && !isOver(); sent += 1) {
    const atMs = performance.now();
    under.push(requests.send().then(() => void tookMs.push(performance.now() - atMs)));
    await delay(Math.max(0, startMs + (sent + 1) * pacedEveryMs - performance.now()));
  }
  await Promise.all(under);
  return tookMs.sort((left, right) => left - right);
}

async function sendMany(requests: ReturnType<typeof produceRequests>, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent += 1) await requests.send();
}

async function makeTopic(
  name: string,
): Promise<{ topic: BenchTopic; leader: string; inSync: () => Promise<number | undefined> }> {
  const places = new RecordPartitions(
    quorum.members.map(({ process: each }) => each.addresses.api),
    name,
  );
  const leader = await quorum.until(`topic ${name} has leaders`, async () => {
    const isCreated = (await places.createTopic(1, 3)) && (await places.refresh());
    const [partition] = places.partitions;
    await delay(50);
    return isCreated && partition?.inSync === 3 ? partition.endpoint : undefined;
  });
  const topic = { topicId: places.topicId, channel: (): Channel => network.channel(leader) };
  // A restarted broker first uses the metadata from the time before its stop.
  const atLeader = new RecordPartitions([leader], name);
  const inSync = async (): Promise<number | undefined> => {
    await atLeader.refresh();
    return atLeader.partitions[0]?.inSync;
  };
  return { topic, leader, inSync };
}

function batchOf(sizeBytes: number): Uint8Array {
  const encoder = new BatchEncoder({ batchBytesTarget: 128 * 1024, batchBytesMax: 256 * 1024 });
  for (let bytes = 0; bytes < sizeBytes - 1100; bytes += 1010)
    encoder.append({ key: null, value: 'x'.repeat(1000), timestampMs: Date.now() });
  return encoder.finishOwned();
}
