/**
 * Measures acknowledged records for different numbers of producers, record sizes, numbers of replicas and levels of
 * safety.
 */
import type { MachineLimits } from './machine-limits.ts';
import type { Measurement, MeasurementContext } from './measurement.ts';
import { allOf } from './latencies.ts';
import type { LoadJob } from './load.ts';
import type { TopicPlan } from './odradek-cluster.ts';
import { fullLoads, sends, type FullLoadPlan, type LoadedTopic } from './odradek-loads.ts';
import { cpuOf, lowest, ratesOf, type Limit, type Row } from './row.ts';
import { findSustainableRun } from './sustainable-run.ts';

const safeties = {
  'flushed on all': { acks: 'all', durability: 'flushed' },
  'written on all': { acks: 'all', durability: 'replicated' },
  'written by the leader': { acks: 'leader', durability: 'flushed' },
} as const;

interface ProducePlan extends FullLoadPlan {
  readonly replicas: 1 | 3;
  readonly safety: keyof typeof safeties;
  readonly partitions?: number;
}

const plain: ProducePlan = {
  producers: 1,
  recordBytes: 100,
  replicas: 1,
  safety: 'flushed on all',
};

function matrix(replicas: 1 | 3): readonly Measurement[] {
  return (Object.keys(safeties) as (keyof typeof safeties)[]).flatMap((safety) =>
    [100, 1024].flatMap((recordBytes) =>
      [1, 8].map((producers) => produce({ replicas, safety, recordBytes, producers })),
    ),
  );
}

function produce(plan: ProducePlan, more = ''): Measurement {
  const { producers, recordBytes, replicas, safety } = plan;
  const producerCount = `${producers} producer${producers === 1 ? '' : 's'}`;
  return {
    what: `produce, RF ${replicas}, ${safety}, ${recordBytes} B, ${producerCount}${more}`,
    nodes: replicas,
    run: (harness) =>
      measure(harness, plan, (on, share) => fullLoads(on, { ...plan, acks: safeties[safety].acks, share })),
  };
}

type JobsOn = (on: LoadedTopic, share: number) => readonly LoadJob[];

function measure(harness: MeasurementContext, plan: ProducePlan, jobsOn: JobsOn): Promise<readonly Row[]> {
  return harness.cluster.withTopic(topicOf(plan), async (topic) => [await load(harness, plan, topic, jobsOn)]);
}

/** A topic with three replicas has three partitions, so that each broker leads one partition. */
function topicOf({ replicas, partitions = replicas, safety }: ProducePlan): TopicPlan {
  return { replicas, partitions, configs: { durability: safeties[safety].durability } };
}

async function load(harness: MeasurementContext, plan: ProducePlan, topic: string, jobsOn: JobsOn): Promise<Row> {
  const { cluster, loadProcesses, times, limits } = harness;
  const measured = await findSustainableRun((share) =>
    loadProcesses.run(jobsOn({ cluster, topic }, share), cluster.pids, times),
  );
  const figure = ratesOf(measured, [...measured.rates.keys()]);
  return {
    figure,
    limit: lowest(limitsOf(limits, plan)),
    latencies: allOf(measured.latencies),
    cpuMsPerMegabyte: cpuOf(measured, figure, plan.recordBytes),
    residentBytes: measured.servers.residentBytesMax,
  };
}

function limitsOf(limits: MachineLimits, { replicas, safety, recordBytes, producers }: ProducePlan): readonly Limit[] {
  const disk = safety === 'flushed on all' ? limits.flushedBytes : limits.writtenBytes;
  return [
    {
      name: safety === 'flushed on all' ? 'disk, flushed' : 'disk',
      value: disk[replicas] / recordBytes,
    },
    // The bytes are sent once per replica, and all brokers share the same cores.
    { name: 'stream', value: limits.streamBytes / replicas / recordBytes },
    {
      name: 'encoder',
      value: (limits.encodedRecords[recordBytes] ?? Infinity) * Math.min(producers, 2),
    },
  ];
}

const awaitedSends: Measurement = {
  what: 'produce, RF 1, flushed on all, 100 B, up to 6,000 awaited sends',
  nodes: 1,
  // With many more waiting calls, the garbage collector of V8 would copy their promises repeatedly.
  run: (harness) => measure(harness, plain, (on, share) => [sends(on, 6_000 * share)]),
};

const keptBytes = 20e9;

/** Runs the same load twice in a log that keeps much data. Only the number of stored records differs. */
const muchStored: Measurement = {
  what: 'produce, RF 1, flushed on all, 100 B, 1 producer, large log',
  nodes: 1,
  run(harness) {
    const { replicas, partitions, configs } = topicOf(plain);
    const kept = { replicas, partitions, configs: { ...configs, 'retention.bytes': keptBytes } };
    return harness.cluster.withTopic(kept, async (topic) => {
      const jobsOn: JobsOn = (on, share) => fullLoads(on, { ...plain, share });
      const first = await load(harness, plain, topic, jobsOn);
      const writtenBytes = (first.figure.median * plain.recordBytes * harness.times.lastsMs) / 1000;
      const second = await load(harness, plain, topic, jobsOn);
      return [
        { ...first, of: 'empty log' },
        { ...second, of: `log of ${Math.floor(Math.min(writtenBytes, keptBytes) / 1e9)} GB` },
      ];
    });
  },
};

export const produceMeasurements: readonly Measurement[] = [
  ...matrix(1),
  awaitedSends,
  produce({ ...plain, recordBytes: 10_240 }),
  produce({ ...plain, partitions: 12, keyed: true }, ', keys on 12 partitions'),
  produce({ ...plain, partitions: 100 }, ', 100 partitions'),
  produce({ ...plain, partitions: 1000 }, ', 1,000 partitions'),
  muchStored,
  ...matrix(3),
];
