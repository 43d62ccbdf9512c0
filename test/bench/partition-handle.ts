/**
 * Measures the cost of a replica compared with its log: batches that a partition with one replica acknowledges after
 * the flush, and the same batches in a log with the same settings. Both targets have the same number of unacknowledged
 * bytes.
 *
 * Both targets run in turn. Each turn has a new log, so that both targets write to unused memory pages. The benchmark
 * then measures each step of the core separately.
 *
 * Run: node --import tsx test/bench/partition-handle.ts
 */
import { promises as fs } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NodeClock } from '../../src/adapters/clock.ts';
import { NodeDisk } from '../../src/adapters/disk/disk.ts';
import { brokerEpoch, indexZero, partitionEpoch, leaderEpoch, offset, logIndex } from '../../src/base/positions.ts';
import { brokerId, directoryId, topicId } from '../../src/base/ids.ts';
import { AppendStats } from '../../src/broker/replication/replica-pushes.ts';
import { ReplicaDriver } from '../../src/broker/replication/replica-driver.ts';
import { newBatch } from '../../src/partition/batch.ts';
import type { RequestId } from '../../src/partition/events.ts';
import type { PartitionMetadata } from '../../src/partition/metadata.ts';
import { defaultPartitionLimits } from '../../src/partition/options.ts';
import { emptyProducerTable } from '../../src/partition/producer-state.ts';
import { Partition } from '../../src/partition/partition.ts';
import type { EventLog } from '../../src/ports/event-log.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { LogDisk } from '../../src/storage/log/disk.ts';
import { logSettingsDefault } from '../../src/storage/log/settings.ts';
import { Semaphore } from '../../src/base/semaphore.ts';
import { PartitionLog } from '../../src/storage/log/log.ts';
import { storedBatch } from '../../src/storage/segment/batch.ts';

const kibibyte = 1024;
const batchSizes = [64 * kibibyte, 256 * kibibyte];
const inFlightBytes = 2048 * kibibyte;
const turnBytes = 64 * 1024 * kibibyte;
const turns = 5;
const recordBytes = 1000;
const timeMs = 1_700_000_000_000;

const root = await fs.mkdtemp(join(process.env['ODRADEK_BENCH_FOLDER'] ?? tmpdir(), 'odradek-partition-handle-'));
const clock = new NodeClock();
const on = new LogDisk(new NodeDisk(root));
const silent: EventLog = { emit() {}, with: () => silent };
const directory = directoryId('d0'.repeat(16));
const metadata: PartitionMetadata = {
  revision: logIndex(2),
  replicas: [
    { brokerId: brokerId(1), placedAt: indexZero, brokerEpoch: brokerEpoch(1), isActive: true, isJoining: false },
  ],
  inSync: [brokerId(1)],
  electable: [brokerId(1)],
  leader: brokerId(1),
  leaderEpoch: leaderEpoch(1),
  partitionEpoch: partitionEpoch(1),
  recovery: 'recovered',
  uncleanEpoch: undefined,
  previousUncleanEpoch: undefined,
  inSyncMin: 1,
  durability: 'flushed',
};
let logsMade = 0;

/** Appends a batch, and calls the callback after the acknowledgement. */
interface Target {
  take(ownedBytes: Uint8Array, onEnd: () => void): void;
  close(): Promise<void>;
}

function batchOf(sizeBytes: number): Uint8Array {
  const encoder = new BatchEncoder({ batchBytesTarget: sizeBytes, batchBytesMax: 2 * sizeBytes });
  const value = 'x'.repeat(recordBytes);
  for (let bytes = 0; bytes < sizeBytes - recordBytes; bytes += recordBytes + 10)
    encoder.append({ key: null, value, timestampMs: timeMs });
  return encoder.finishOwned();
}

async function openLog(): Promise<Target> {
  let next = offset(0);
  const waiting: { readonly upTo: number; readonly onEnd: () => void }[] = [];
  const opened = await PartitionLog.open({
    on,
    path: `log-${(logsMade += 1)}`,
    clock,
    settings: logSettingsDefault,
    onProgress: ({ durable }) => {
      while ((waiting[0]?.upTo ?? Infinity) <= durable) waiting.shift()?.onEnd();
    },
  });
  if (!opened.ok) throw new Error('the log cannot be opened');
  const log = opened.value;
  return {
    take(ownedBytes, onEnd) {
      new BatchHeader(ownedBytes).assign({ baseOffset: next, leaderEpoch: leaderEpoch(1) });
      const batch = storedBatch(ownedBytes);
      next = batch.nextOffset;
      waiting.push({ upTo: next, onEnd });
      void log.append([batch]);
    },
    close: () => log.close(),
  };
}

async function openPartitionHandle(): Promise<Target> {
  const opened = await ReplicaDriver.open({
    key: { topicId: topicId('ab'.repeat(16)), partition: 0 },
    brokerId: brokerId(1),
    brokerEpoch: brokerEpoch(1),
    directory,
    placedAt: indexZero,
    limits: defaultPartitionLimits,
    checkpointedHighWatermark: offset(0),
    areUnflushedWritesKept: true,
    disk: on,
    path: `log-${(logsMade += 1)}`,
    settings: logSettingsDefault,
    clock,
    eventLog: silent,
    repairLimit: new Semaphore(1),
    appendStats: new AppendStats(),
    reopenState: undefined,
    peers: { send() {}, push: () => Promise.resolve(false), readBatches: () => Promise.resolve(undefined) },
    controller: { proposeInSync: () => Promise.resolve('unknown'), reportFailure() {} },
    onLogFailed: () => {
      throw new Error('the log failed');
    },
    onBug: (bug) => {
      throw bug;
    },
  });
  if (!opened.ok) throw new Error('the log cannot be opened');
  const driver = opened.value;
  driver.onMetadata(metadata);
  return {
    take(ownedBatch, onEnd) {
      const deadlineMs = clock.monotonicMs() + 60_000;
      const asked = { acks: 'all', ownedBatch, leaderEpoch: undefined, deadlineMs } as const;
      driver.requests.produce(asked, ({ type }) => {
        if (type !== 'done') throw new Error(`a batch ended ${type}`);
        onEnd();
      });
    },
    close: () => driver.stop(),
  };
}

/** Returns the megabytes per second from the first batch to the last acknowledgement. */
async function throughput(target: Target, batches: readonly Uint8Array[]): Promise<number> {
  const sizeBytes = batches[0]?.length ?? 1;
  const count = Math.ceil(turnBytes / sizeBytes);
  const startMs = performance.now();
  await new Promise<void>((resolve) => {
    let taken = 0;
    let ended = 0;
    const next = (ownedBytes: Uint8Array): void => {
      if (taken === count) return;
      taken += 1;
      target.take(ownedBytes, () => {
        ended += 1;
        if (ended === count) resolve();
        else next(ownedBytes);
      });
    };
    for (const batch of batches) next(batch);
  });
  const seconds = (performance.now() - startMs) / 1000;
  await target.close();
  return (count * sizeBytes) / seconds / 1e6;
}

function at(values: readonly number[], fraction: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))] ?? Number.NaN;
}

async function compare(sizeBytes: number): Promise<string> {
  const template = batchOf(sizeBytes);
  const batches = Array.from({ length: inFlightBytes / sizeBytes }, () => Uint8Array.from(template));
  const seen: { readonly log: number; readonly partitionHandle: number }[] = [];
  // The first turn is a warm-up for both targets.
  for (let turn = 0; turn <= turns; turn += 1) {
    const log = await throughput(await openLog(), batches);
    const partitionHandle = await throughput(await openPartitionHandle(), batches);
    if (turn > 0) seen.push({ log, partitionHandle });
    for (const folder of await fs.readdir(root)) await fs.rm(join(root, folder), { recursive: true, force: true });
  }
  const median = (pick: (one: { log: number; partitionHandle: number }) => number): number => at(seen.map(pick), 0.5);
  return [
    String(sizeBytes / kibibyte).padStart(9),
    median(({ log }) => log)
      .toFixed(0)
      .padStart(9),
    median(({ partitionHandle }) => partitionHandle)
      .toFixed(0)
      .padStart(12),
    median(({ log, partitionHandle }) => partitionHandle / log)
      .toFixed(2)
      .padStart(6),
  ].join(' ');
}

/** Returns the microseconds of each step that receives, writes and acknowledges a batch. */
function stepTimes(ownedBytes: Uint8Array, count: number): readonly number[] {
  const log = {
    directory,
    placedAt: indexZero,
    generation: 0,
    localLogStartOffset: offset(0),
    logStartOffset: offset(0),
    logEndOffset: offset(0),
    epochs: [],
    producers: emptyProducerTable,
    highWatermark: offset(0),
    mayHaveLostRecords: false,
    hadTornEnd: false,
    isDamaged: false,
  };
  const self = { brokerId: brokerId(1), brokerEpoch: brokerEpoch(1), reopened: undefined };
  const core = new Partition({ ...self, limits: defaultPartitionLimits, log, nowMs: 0 });
  core.step({ type: 'metadata', metadata });
  const times: number[] = [];
  const timed = (event: Parameters<Partition['step']>[0]): void => {
    const startMs = performance.now();
    core.step(event);
    times.push((performance.now() - startMs) * 1000);
  };
  for (let made = 1; made <= count; made += 1) {
    const requestId = made as RequestId;
    const batch = newBatch(ownedBytes);
    timed({ type: 'produce', requestId, acks: 'all', batch, leaderEpoch: undefined, deadlineMs: 1e9 });
    const end = core.view.logEndOffset;
    if (made % 8 === 0) timed({ type: 'log-moved', generation: 0, written: end, durable: end });
  }
  return times;
}

try {
  console.log('batch KiB  log MB/s  handle MB/s  ratio (medians of the turns)');
  for (const sizeBytes of batchSizes) console.log(await compare(sizeBytes));
  const template = batchOf(64 * kibibyte);
  stepTimes(template, 50_000);
  const times = stepTimes(template, 100_000);
  const figures = [0.5, 0.99, 0.999].map((fraction) => `p${fraction * 100} ${at(times, fraction).toFixed(1)} us`);
  console.log(`steps of the core, one replica: ${figures.join(', ')}`);
} finally {
  await fs.rm(root, { recursive: true, force: true });
}
