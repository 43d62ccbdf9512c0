/**
 * Writes to a topic with half of the highest rate that the cluster reaches, and measures the latency of the producer.
 */
import { cpus } from 'node:os';
import { allOf, type Latencies } from '../speed/latencies.ts';
import { LoadProcesses, type LoadResult } from '../speed/load-processes.ts';
import type { Load, LoadJob } from '../speed/load.ts';
import { findSustainableRun } from '../speed/sustainable-run.ts';
import type { OneFault } from './fault-workload.ts';
import { RecordPartitions } from './record-partitions.ts';

const loadTopic = 'load';
const partitionCount = 6;
const replicationFactor = 3;
const recordBytes = 1000;
const recordsAtOnce = 128;
const lanesMax = 16;
const fullLoadMs = 10_000;
const warmUpMs = 1_000;
/** The latency is measured in pieces of this duration, because the end of a move is not known in advance. */
const pieceMs = 5_000;
const mebibyte = 1024 * 1024;
/** The brokers keep few records of the load, so that a run of any duration fits on the disk, and moves copy little. */
const configs = [
  { name: 'segment.bytes', value: String(4 * mebibyte) },
  { name: 'retention.bytes', value: String(16 * mebibyte) },
];

export interface LoadMeasurement {
  /** 99th percentile of the latency of the producer. */
  readonly p99Ms: number;
  /** 99th percentile in each piece of the measurement. */
  readonly piecesP99Ms: readonly number[];
  /** Share of the time in which the processors of the machine worked for any program. */
  readonly busyShare: number;
}

export class HalfLoad {
  readonly #processes: LoadProcesses;
  readonly #endpoints: readonly string[];
  readonly #recordsPerSecond: number;

  private constructor(processes: LoadProcesses, endpoints: readonly string[], recordsPerSecond: number) {
    this.#processes = processes;
    this.#endpoints = endpoints;
    this.#recordsPerSecond = recordsPerSecond;
  }

  /** Creates the topic, and measures the highest rate. */
  static async start({ quorum, timeline }: OneFault): Promise<HalfLoad> {
    const endpoints = quorum.brokers.map(({ process: each }) => each.addresses.api);
    const places = new RecordPartitions(endpoints, loadTopic);
    const create = async (): Promise<true | undefined> =>
      (await places.createTopic(partitionCount, replicationFactor, configs)) || undefined;
    await quorum.until('a topic for the load', create);
    places.close();
    const processes = new LoadProcesses();
    const full = await findSustainableRun((share) => {
      const lanes = Math.ceil(lanesMax * share);
      const job = jobOf(endpoints, { type: 'flood', lanes, recordsAtOnce, recordBytes });
      return processes.run([job], [], { warmUpMs, lastsMs: fullLoadMs });
    });
    const recordsPerSecond = Math.max(1, Math.floor(averageRate(full) / 2));
    const megabytes = (recordsPerSecond * recordBytes) / 1e6;
    timeline.print(`half of the maximum write rate: ${recordsPerSecond} records/s, ${megabytes.toFixed(1)} MB/s`);
    return new HalfLoad(processes, endpoints, recordsPerSecond);
  }

  measureFor(lastsMs: number): Promise<LoadMeasurement> {
    return measured(async () => [await this.#run(lastsMs)]);
  }

  measureDuring(work: () => Promise<unknown>): Promise<LoadMeasurement> {
    return measured(async () => {
      const over = new AbortController();
      const working = work().finally(() => over.abort());
      // The function throws this error after the current piece.
      working.catch(() => {});
      const pieces: Latencies[] = [];
      do pieces.push(await this.#run(pieceMs));
      while (!over.signal.aborted);
      await working;
      return pieces;
    });
  }

  end(): void {
    this.#processes.end();
  }

  async #run(lastsMs: number): Promise<Latencies> {
    const job = jobOf(this.#endpoints, { type: 'paced', recordsPerSecond: this.#recordsPerSecond, recordBytes });
    return allOf((await this.#processes.run([job], [], { warmUpMs, lastsMs })).latencies);
  }
}

function jobOf(endpoints: readonly string[], load: Load): LoadJob {
  const module = new URL('../speed/odradek-log-client.ts', import.meta.url).href;
  return { client: { module, endpoints, topic: loadTopic, options: {} }, load };
}

function averageRate({ rates }: LoadResult): number {
  return rates.reduce((sum, slots) => sum + slots.reduce((all, rate) => all + rate, 0) / slots.length, 0);
}

async function measured(run: () => Promise<readonly Latencies[]>): Promise<LoadMeasurement> {
  const before = processorTimes();
  const pieces = await run();
  const after = processorTimes();
  const busyMs = after.busyMs - before.busyMs;
  const p99Of = (latencies: Latencies): number => latencies.at(0.99) ?? Number.NaN;
  return {
    p99Ms: p99Of(allOf(pieces)),
    piecesP99Ms: pieces.map(p99Of),
    busyShare: busyMs / (busyMs + after.idleMs - before.idleMs),
  };
}

function processorTimes(): { readonly busyMs: number; readonly idleMs: number } {
  let [busyMs, idleMs] = [0, 0];
  for (const { times } of cpus()) {
    busyMs += times.user + times.nice + times.sys + times.irq;
    idleMs += times.idle;
  }
  return { busyMs, idleMs };
}
