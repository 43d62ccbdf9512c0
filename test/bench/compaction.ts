/**
 * Measures the compaction of ten million keys, with memory for a third of the keys, and compares it with a plain copy
 * of the same files. The benchmark also measures the latencies of writers and readers during a compaction with the
 * default pace of the broker.
 *
 * `KEYS_M=1` uses one million keys, and `KEYS_M=0` skips the first part. Run: node --import tsx
 * test/bench/compaction.ts
 */
import { promises as fs } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { assert } from '../../src/base/assert.ts';
import { offset } from '../../src/base/positions.ts';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { splitBatches } from '../../src/record/decompress.ts';
import { planCompaction, type CompactionPolicy } from '../../src/storage/compaction/plan.ts';
import { logSettingsDefault } from '../../src/storage/log/settings.ts';
import type { PartitionLog } from '../../src/storage/log/log.ts';
import { updateTopicResponseCodec, updateTopicRequestCodec } from '../../src/wire/api/topics.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';
import { RecordPartitions } from '../chaos/record-partitions.ts';
import { BenchDisk, LogTarget } from './log-targets.ts';
import { at, median } from './percentile.ts';
import { deliveryMs, produceRequests, type BenchTopic } from './record-flows.ts';

const mebibyte = 1024 * 1024;
const keysCount = Number(process.env['KEYS_M'] ?? 10) * 1e6;
const keyBytesMax = 64 * mebibyte;
const batchRecords = 2_000;
const timeMs = 1_700_000_000_000;
const rule: CompactionPolicy = { dirtyRatioMin: 0, lagMsMin: 0, lagMsMax: Number.MAX_SAFE_INTEGER, tombstoneMs: 0 };
/** The compaction of this number of bytes takes about ten seconds. */
const tableBytes = 64 * mebibyte;
const restMs = 3_000;
const openMs = 1_000;
const turns = 3;
const turnMs = 7_000;
const deliveries = 1_000;
const goal = 1.3;

if (keysCount > 0) await manyKeys();
await besideOthers();
process.exit(0);

async function manyKeys(): Promise<void> {
  const root = await fs.mkdtemp(join(process.env['ODRADEK_BENCH_FOLDER'] ?? tmpdir(), 'odradek-compaction-'));
  try {
    const target = await LogTarget.open(new BenchDisk(root), {
      ...logSettingsDefault,
      flush: { type: 'never' },
      segmentBytesMax: 128 * mebibyte,
    });
    // Writes every key once, and every fourth key a second time.
    await fill(target, keysCount, 1);
    await fill(target, keysCount / 4, 4);
    await target.log.roll();
    const before = sizeOf(target.log);
    const [folder = ''] = await fs.readdir(root);
    const copied = await copyFiles(join(root, folder), join(root, 'copy'));
    const { passes, readBytes, memoryBytes, ...cost } = await measured(() => compact(target.log));
    const left = await countRecords(target.log);
    assert(left === keysCount, 'one record of each key is left', { left });
    console.log(
      `${keysCount / 1e6} million keys, ${keyBytesMax / mebibyte} MiB for them, a log of ${(before / 1e9).toFixed(2)} GB`,
    );
    console.log(
      `  ${passes} passes, ${(readBytes / 1e9).toFixed(1)} GB read, memory grew by ${(memoryBytes / mebibyte).toFixed(0)} MiB at most`,
    );
    printCost('a plain copy of the files', copied, before);
    printCost('compaction, per GB of the log', cost, before);
    printCost('compaction, per GB read', cost, readBytes);
    await target.end();
  } finally {
    await fs.rm(root, { recursive: true, force: true });
  }
}

interface Cost {
  readonly seconds: number;
  readonly processorSeconds: number;
}

async function measured<Value extends object | void>(act: () => Promise<Value>): Promise<Value & Cost> {
  const before = process.cpuUsage();
  const startMs = performance.now();
  const value = await act();
  const { user, system } = process.cpuUsage(before);
  return { ...value, seconds: (performance.now() - startMs) / 1000, processorSeconds: (user + system) / 1e6 };
}

function printCost(what: string, { seconds, processorSeconds }: Cost, bytes: number): void {
  const perGigabyte = (value: number): string => (value / (bytes / 1e9)).toFixed(2).padStart(6);
  console.log(`  ${what.padEnd(34)} ${perGigabyte(seconds)} s/GB, ${perGigabyte(processorSeconds)} s of a processor`);
}

async function fill(target: LogTarget, count: number, stride: number): Promise<void> {
  const encoder = new BatchEncoder({ batchBytesTarget: mebibyte, batchBytesMax: 2 * mebibyte });
  for (let key = 0; key < count;) {
    for (let record = 0; record < batchRecords && key < count; record += 1, key += 1)
      encoder.append({
        key: `key-${key * stride}`,
        value: `of round ${stride}, ${key}`.padEnd(64, '.'),
        timestampMs: timeMs,
      });
    await target.append(encoder.finishOwned());
  }
}

async function compact(log: PartitionLog): Promise<{ passes: number; readBytes: number; memoryBytes: number }> {
  const atFirst = process.memoryUsage.rss();
  const total = { passes: 0, readBytes: 0, memoryBytes: 0 };
  for (;;) {
    const plan = planCompaction(
      rule,
      { ...log.compaction.summary, below: log.logEndOffset, isHeldByAll: true },
      timeMs,
    );
    if (plan.nextAction !== 'compact') return total;
    const end = await log.compaction.run({
      plan,
      nowMs: timeMs,
      keyBytesMax,
      secret: { low: 1, high: 2 },
      remembered: new Set(),
      throttle: (bytes) => {
        total.readBytes += bytes;
        total.memoryBytes = Math.max(total.memoryBytes, process.memoryUsage.rss() - atFirst);
        return Promise.resolve(true);
      },
    });
    assert(end.type === 'compacted', 'the compaction pass completes', () => ({ ...end }));
    total.passes += 1;
  }
}

async function copyFiles(from: string, to: string): Promise<Cost> {
  await fs.mkdir(to);
  return measured(async () => {
    for (const name of await fs.readdir(from)) {
      const [source, copy] = [await fs.open(join(from, name), 'r'), await fs.open(join(to, name), 'w')];
      for (;;) {
        const { bytesRead, buffer } = await source.read(Buffer.allocUnsafe(mebibyte), 0, mebibyte);
        if (bytesRead === 0) break;
        await copy.write(buffer, 0, bytesRead);
      }
      await copy.sync();
      await Promise.all([source.close(), copy.close()]);
    }
  });
}

async function countRecords(log: PartitionLog): Promise<number> {
  let count = 0;
  for (let from = offset(0); from < log.logEndOffset;) {
    const read = await log.read({ from, bytesMax: mebibyte, check: 'stamps' });
    assert(read.ok, 'the log can be read');
    for (const batch of splitBatches(read.value.ownedBytes)) count += new BatchHeader(batch).recordCount;
    from = read.value.nextOffset;
  }
  return count;
}

function sizeOf(log: PartitionLog): number {
  return log.segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/**
 * Measures writers and readers while the broker compacts a table. Each turn has a table that is not compacted yet,
 * because the policy starts the compaction.
 */
async function besideOthers(): Promise<void> {
  const settings = ['broker.compaction_interval=100ms'];
  const quorum = await LocalQuorum.start(1, { roles: 'quorum,broker', settings });
  try {
    const [member] = quorum.members;
    assert(member !== undefined, 'there is a broker');
    const { api } = member.process.addresses;
    const orders = await makeTopic(quorum, api, 'orders');
    const tables = Array.from({ length: turns }, (_, turn) => `table-${turn + 1}`);
    for (const name of tables) {
      const table = await makeTopic(quorum, api, name);
      await configure(api, name, { 'segment.bytes': String(8 * mebibyte) });
      await fillTable(table);
    }
    let felt = 0;
    // Each reader gets a new topic, so it does not have to read old records first.
    const measureOnce = async (): Promise<Latencies> =>
      measureLatencies(orders, await makeTopic(quorum, api, `news-${(felt += 1)}`));
    const ratios = { write: [] as number[], read: [] as number[] };
    await measureOnce();
    for (const name of tables) {
      const quiet = await measureOnce();
      await configure(api, name, { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' });
      await delay(500);
      const busy = await measureOnce();
      console.log(`  quiet ${describeLatencies(quiet)}; as ${name} is compacted ${describeLatencies(busy)}`);
      ratios.write.push(busy.write / quiet.write);
      ratios.read.push(busy.read / quiet.read);
      await delay(restMs);
    }
    console.log(
      `  p99 of writers changed by ${median(ratios.write).toFixed(2)}, of readers by ${median(ratios.read).toFixed(2)}; goal: ${goal} at most`,
    );
  } finally {
    await quorum.end({ keepData: false });
  }
}

interface Latencies {
  readonly write: number;
  readonly read: number;
}

function describeLatencies({ write, read }: Latencies): string {
  return `p99 ${write.toFixed(1)} ms to write, ${read.toFixed(1)} ms to read`;
}

/** Writes 16 KiB every five milliseconds, and measures the latency of the writer and of a waiting reader. */
async function measureLatencies(orders: BenchTopic, news: BenchTopic): Promise<Latencies> {
  const requests = produceRequests(orders, keyedBatch(0, 16 * 1024));
  const tookMs: number[] = [];
  const under: Promise<void>[] = [];
  const startMs = performance.now();
  const reading = deliveryMs(news, keyedBatch(1, 1024), deliveries);
  for (let sent = 0; performance.now() - startMs < turnMs; sent += 1) {
    const atMs = performance.now();
    under.push(requests.send().then(() => void tookMs.push(performance.now() - atMs)));
    await delay(Math.max(0, startMs + (sent + 1) * 5 - performance.now()));
  }
  await Promise.all(under);
  requests.close();
  return { write: at(tookMs, 0.99), read: at(await reading, 0.99) };
}

async function makeTopic(quorum: LocalQuorum, api: string, name: string): Promise<BenchTopic> {
  const places = new RecordPartitions([api], name);
  await quorum.until(`topic ${name} has leaders`, async () => {
    const isCreated = (await places.createTopic(1, 1)) && (await places.refresh());
    await delay(50);
    return (isCreated && places.partitions[0]?.endpoint !== undefined) || undefined;
  });
  // The broker opens the log during this time, and accepts no records before.
  await delay(openMs);
  return { topicId: places.topicId, channel: () => clientNetwork().channel(api) };
}

/** Writes the same few thousand keys repeatedly. */
async function fillTable(topic: BenchTopic): Promise<void> {
  const sizeBytes = 128 * 1024;
  const flows = Array.from({ length: 8 }, (_, round) => produceRequests(topic, keyedBatch(round, sizeBytes)));
  for (let sent = 0; sent < tableBytes; sent += 8 * sizeBytes) await Promise.all(flows.map((flow) => flow.send()));
  for (const flow of flows) flow.close();
}

async function configure(api: string, name: string, set: Readonly<Record<string, string>>): Promise<void> {
  const configs = Object.entries(set).map(([config, value]) => ({ name: config, value }));
  const unchanged = { partitionCount: undefined, assignments: [], expectedRevision: undefined, validateOnly: false };
  const command = {
    type: 'update-topic',
    topic: { by: 'name', name, topicId: undefined },
    configs,
    ...unchanged,
  } as const;
  const changed = await new RecordPartitions([api], name).call(api, {
    method: 'odradek.v1.TopicService/UpdateTopic',
    request: { command, requestId: undefined },
    requestCodec: updateTopicRequestCodec,
    replyCodec: updateTopicResponseCodec,
    deadlineMs: 5_000,
  });
  assert(changed.ok, 'the config change succeeds', () => ({ ...changed }));
}

function keyedBatch(round: number, sizeBytes: number): Uint8Array {
  const encoder = new BatchEncoder({ batchBytesTarget: 256 * 1024, batchBytesMax: 512 * 1024 });
  for (let key = 0; encoder.sizeBytes < sizeBytes - 200; key += 1)
    encoder.append({ key: `key-${key}`, value: `of round ${round}`.padEnd(90, '.'), timestampMs: Date.now() });
  return encoder.finishOwned();
}
