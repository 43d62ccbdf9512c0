/**
 * Measures the limits of this machine without a log, in the same run as the log: a stream with responses, a file with
 * regular flushes, and the encoder and decoder of records.
 *
 * Both ends of the stream need a heap with the initial size of a broker's heap, which make passes to this process. With
 * a small heap, garbage collections reduce the stream to a fifth of its speed.
 */
import { fork } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { clientNetwork } from '../../src/adapters/client-network.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { decompressRecords } from '../../src/record/decompress.ts';
import { BenchDisk, RawTarget } from '../bench/log-targets.ts';
import { at } from '../bench/percentile.ts';
import { keepInFlight, rawRequests, type Flow } from '../bench/record-flows.ts';
import { limitPageCache } from './limit-page-cache.ts';

const batchBytes = 512 * 1024;
const inFlight = 8;
const fileBytes = 64 * 1024 * 1024;
const smallBytes = 200;
/** Time of each measurement. The warm-up of the streams takes the same time. */
const eachMs = 1000;

export interface MachineLimits {
  /** Bytes per second of one stream, and of one or three files with and without flushes. */
  readonly streamBytes: number;
  readonly flushedBytes: Readonly<Record<1 | 3, number>>;
  readonly writtenBytes: Readonly<Record<1 | 3, number>>;
  /** Records per second on one core, by the number of bytes per record. */
  readonly encodedRecords: Readonly<Record<number, number>>;
  readonly decodedRecords: Readonly<Record<number, number>>;
  /** Median time of a small message with its response, and of a small write with its flush. */
  readonly roundTripMs: number;
  readonly flushMs: number;
}

export async function measureMachine(recordSizes: readonly number[]): Promise<MachineLimits> {
  const byDisk = async (isFlushed: boolean): Promise<Record<1 | 3, number>> => ({
    1: await diskBytes(1, isFlushed, eachMs),
    3: await diskBytes(3, isFlushed, eachMs),
  });
  const [flushedBytes, writtenBytes] = [await byDisk(true), await byDisk(false)];
  const streams = await measureStreams(eachMs);
  const codecs = recordSizes.map((bytes) => ({ bytes, ...measureCodec(bytes, eachMs / 2) }));
  return {
    ...streams,
    flushedBytes,
    writtenBytes,
    flushMs: await onDisk((disk) => smallFlushMs(disk, eachMs)),
    encodedRecords: Object.fromEntries(codecs.map(({ bytes, encoded }) => [bytes, encoded])),
    decodedRecords: Object.fromEntries(codecs.map(({ bytes, decoded }) => [bytes, decoded])),
  };
}

async function onDisk<Value>(use: (disk: BenchDisk) => Promise<Value>): Promise<Value> {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-raw-'));
  const letCacheGrow = limitPageCache(folder);
  try {
    return await use(new BenchDisk(folder));
  } finally {
    letCacheGrow();
    rmSync(folder, { recursive: true });
  }
}

/** Returns the bytes per second of each file, which is comparable with one replica. */
function diskBytes(files: number, isFlushed: boolean, lastsMs: number): Promise<number> {
  return onDisk(async (disk) => {
    const flows = await Promise.all(Array.from({ length: files }, () => appendOn(disk, isFlushed, lastsMs)));
    return (flows.reduce((sum, { megabytesPerSecond }) => sum + megabytesPerSecond, 0) * 1e6) / files;
  });
}

/** The function starts a new file regularly, like a log. */
async function appendOn(disk: BenchDisk, isFlushed: boolean, lastsMs: number): Promise<Flow> {
  const bytes = new Uint8Array(batchBytes).fill(1);
  const ended: RawTarget[] = [];
  let target = await RawTarget.open(disk, { isFlushed });
  let next: Promise<unknown> = Promise.resolve();
  let left = fileBytes;
  const send = async (): Promise<void> => {
    await next;
    left -= bytes.length;
    if (left < 0) {
      left = fileBytes;
      next = RawTarget.open(disk, { isFlushed }).then((opened) => {
        ended.push(target);
        target = opened;
      });
      await next;
    }
    await target.append(bytes);
  };
  const flow = await keepInFlight({ bytes: bytes.length, send, close() {} }, inFlight, lastsMs);
  for (const each of [...ended, target]) await each.end();
  return flow;
}

async function smallFlushMs(disk: BenchDisk, lastsMs: number): Promise<number> {
  const target = await RawTarget.open(disk, { isFlushed: true });
  const bytes = new Uint8Array(smallBytes).fill(1);
  const flow = await keepInFlight({ bytes: smallBytes, send: () => target.append(bytes), close() {} }, 1, lastsMs);
  await target.end();
  return at(flow.latenciesMs, 0.5);
}

async function measureStreams(lastsMs: number): Promise<Pick<MachineLimits, 'streamBytes' | 'roundTripMs'>> {
  const path = fileURLToPath(new URL('../bench/echo-process.ts', import.meta.url));
  const answering = fork(path, { execArgv: process.execArgv });
  try {
    const endpoint = await new Promise<string>((resolve) =>
      answering.once('message', (message) => resolve(message as string)),
    );
    const flowOf = async (bytes: number, count: number): Promise<Flow> => {
      const requests = rawRequests(clientNetwork().channel(endpoint), new Uint8Array(bytes));
      await keepInFlight(requests, count, lastsMs);
      const flow = await keepInFlight(requests, count, lastsMs);
      requests.close();
      return flow;
    };
    const large = await flowOf(batchBytes, inFlight);
    const small = await flowOf(smallBytes, 1);
    return { streamBytes: large.megabytesPerSecond * 1e6, roundTripMs: at(small.latenciesMs, 0.5) };
  } finally {
    answering.kill('SIGKILL');
  }
}

/** Returns the records per second of one core without other work. */
function measureCodec(recordBytes: number, lastsMs: number): { readonly encoded: number; readonly decoded: number } {
  const encoder = new BatchEncoder({ batchBytesTarget: batchBytes, batchBytesMax: 4 * batchBytes });
  const value = 'x'.repeat(recordBytes);
  const count = Math.floor(batchBytes / (recordBytes + 12));
  const encode = (): Uint8Array => {
    for (let made = 0; made < count; made += 1) encoder.append({ key: null, value, timestampMs: 1_700_000_000_000 });
    return encoder.finishBorrowed();
  };
  const batch = Uint8Array.from(encode());
  const decode = (): void => {
    const records = decompressRecords(new BatchHeader(batch));
    if (!records.ok) throw new Error(records.problem.type);
    let bytes = 0;
    while (records.value.next()) bytes += records.value.valueBytes;
    if (bytes !== count * recordBytes) throw new Error('a batch lost records');
  };
  return {
    encoded: count * perSecond(encode, lastsMs),
    decoded: count * perSecond(decode, lastsMs),
  };
}

function perSecond(action: () => unknown, lastsMs: number): number {
  const warmMs = performance.now() + lastsMs / 4;
  while (performance.now() < warmMs) action();
  const beganMs = performance.now();
  let times = 0;
  for (; performance.now() - beganMs < lastsMs; times += 1) action();
  return (times * 1000) / (performance.now() - beganMs);
}
