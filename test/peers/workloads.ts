/**
 * The workloads of the comparison. All logs run the same workloads with the same program.
 */
import type { LoadJob } from '../speed/load.ts';
import type { LoadProcesses, LoadTimes } from '../speed/load-processes.ts';
import { ackMsMax, figureOf, figureOfLatencies, ratesOf, type Figure } from '../speed/row.ts';
import { findSustainableRun } from '../speed/sustainable-run.ts';
import {
  consumerRate,
  pacedRecordsPerSecond,
  producerLatency,
  producerRates,
  transactionRate,
  type KafkaTarget,
} from './kafka-tools.ts';
import type { Peer, PeerCluster, Safety } from './peer.ts';

/** One cell of the table: its row, its column and its value. */
export interface Cell {
  readonly row: string;
  readonly peer: string;
  readonly figure: Figure;
  /** Reason why the measured value is not valid. */
  readonly refused?: string;
}

interface Run {
  readonly peer: Peer;
  readonly replicas: 1 | 3;
  readonly safety: Safety;
  readonly cluster: PeerCluster;
  readonly loadProcesses: LoadProcesses;
  readonly times: LoadTimes;
}

interface Workload {
  readonly what: string;
  readonly isFor: (run: Pick<Run, 'replicas' | 'safety'>) => boolean;
  readonly measure: (run: Run, topic: string) => Promise<Pick<Cell, 'figure' | 'refused'> | undefined>;
}

/** Number of unacknowledged bytes. `make bench` has the same number, in batches of the same size. */
const inFlightBytes = 2 * 1024 * 1024;
const atOnceBytes = 128 * 1024;
const storedRecords = 500_000;

function produce(recordBytes: number): Workload['measure'] {
  return async ({ cluster, loadProcesses, times }, topic) => {
    const plan = await cluster.makeTopic(topic);
    const measured = await findSustainableRun((share) => {
      const lanes = Math.ceil((inFlightBytes * share) / atOnceBytes);
      const recordsAtOnce = Math.floor(atOnceBytes / recordBytes);
      const load = { type: 'flood', lanes, recordsAtOnce, recordBytes } as const;
      return loadProcesses.run([{ client: { ...plan, topic }, load }], cluster.pids, times);
    });
    const p99 = measured.latencies[0]?.at(0.99);
    const figure = ratesOf(measured, [0]);
    if (p99 === undefined) return { figure, refused: 'nothing in time' };
    return p99 > ackMsMax ? { figure, refused: `p99 ${Math.round(p99)} ms` } : { figure };
  };
}

async function sendOne({ cluster, loadProcesses, times }: Run, topic: string): Promise<{ readonly figure: Figure }> {
  const plan = await cluster.makeTopic(topic);
  const load = { type: 'flood', lanes: 1, recordsAtOnce: 1, recordBytes: 100 } as const;
  const measured = await loadProcesses.run([{ client: { ...plan, topic }, load }], cluster.pids, times);
  const [latencies] = measured.latencies;
  if (latencies === undefined) throw new Error('a load returned no result');
  return { figure: figureOfLatencies(latencies) };
}

async function readStored({ cluster, loadProcesses, times }: Run, topic: string): Promise<{ readonly figure: Figure }> {
  const plan = await cluster.makeTopic(topic);
  const client = { ...plan, topic, options: { ...plan.options, stored: storedRecords } };
  const job: LoadJob = {
    client,
    load: { type: 'read', from: 'earliest', stamped: false, filledWith: storedRecords },
  };
  return { figure: ratesOf(await loadProcesses.run([job], cluster.pids, times), [0]) };
}

async function byOwnTool({ cluster, times }: Run, topic: string): Promise<{ readonly figure: Figure } | undefined> {
  if (cluster.ownTool === undefined) return undefined;
  await cluster.makeTopic(topic);
  return { figure: figureOf('records/s', await cluster.ownTool(topic, times.lastsMs / 1000)) };
}

/** Runs one of Kafka's load programs if the log serves Kafka clients. */
function byKafkaTool(
  measure: (target: KafkaTarget, topic: string, seconds: number) => Promise<Figure>,
): Workload['measure'] {
  return async ({ cluster, times }, topic) => {
    if (cluster.kafka === undefined) return undefined;
    await cluster.makeTopic(topic);
    return { figure: await measure(cluster.kafka, topic, times.lastsMs / 1000) };
  };
}

function produceByKafkaTool(settings: readonly string[]): Workload['measure'] {
  return byKafkaTool(async (target, topic, seconds) =>
    figureOf('records/s', await producerRates({ ...target, topic, seconds, settings })),
  );
}

function commitTransactions(producers: number): Workload {
  return {
    what: `transactions of 100 records in 3 partitions and an offset, ${producers === 1 ? 'one Kafka producer' : `${producers} Kafka producers`}`,
    isFor: ({ replicas }) => replicas === 3,
    measure: byKafkaTool((target, topic, seconds) => transactionRate({ ...target, topic, seconds }, producers)),
  };
}

const producerTool = 'kafka-producer-perf-test 100 B';

export const workloads: readonly Workload[] = [
  { what: 'produce 100 B from Node.js', isFor: () => true, measure: produce(100) },
  { what: 'produce 100 B by its own tool', isFor: () => true, measure: byOwnTool },
  {
    what: 'produce 1 KiB from Node.js',
    isFor: ({ replicas }) => replicas === 1,
    measure: produce(1024),
  },
  { what: 'one record in flight', isFor: () => true, measure: sendOne },
  {
    what: 'consume 100 B from Node.js',
    isFor: ({ replicas, safety }) => replicas === 1 && safety === 'fast',
    measure: readStored,
  },
  { what: producerTool, isFor: () => true, measure: produceByKafkaTool([]) },
  {
    what: `${producerTool}, batch.size=262144`,
    isFor: ({ replicas }) => replicas === 1,
    measure: produceByKafkaTool(['batch.size=262144']),
  },
  {
    what: `${producerTool}, p99 at ${pacedRecordsPerSecond} records/s`,
    isFor: () => true,
    measure: byKafkaTool((target, topic, seconds) => producerLatency({ ...target, topic, seconds, settings: [] })),
  },
  {
    what: 'kafka-consumer-perf-test 100 B',
    isFor: ({ replicas, safety }) => replicas === 1 && safety === 'fast',
    measure: byKafkaTool(consumerRate),
  },
  commitTransactions(1),
  commitTransactions(8),
];

export function rowName(what: string, { replicas, safety }: Pick<Run, 'replicas' | 'safety'>): string {
  return `${what}, RF ${replicas}, ${safety === 'synced' ? 'on disk when acknowledged' : 'not waiting for the disk'}`;
}
