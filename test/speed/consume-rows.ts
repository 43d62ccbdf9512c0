/**
 * Measures consumers that read new records, or that read all stored records repeatedly.
 */
import { type Limit, type Row, cpuOf, lowest, ratesOf } from './row.ts';
import type { MachineLimits } from './machine-limits.ts';
import type { Measurement, MeasurementContext } from './measurement.ts';
import { fullLoads, readers } from './odradek-loads.ts';

const recordBytes = 100;
const storedBytes = 400e6;

const consumers = (count: number): string => `${count} consumer${count === 1 ? '' : 's'}`;

/** The consumers share the cores with the producer of their records. */
function tail(count: number): Measurement {
  return {
    what: `consume, new records, 100 B, ${consumers(count)}`,
    nodes: 1,
    async run(harness) {
      const { cluster, loadProcesses, times } = harness;
      const measured = await cluster.withTopic({ replicas: 1, partitions: 1 }, (topic) => {
        const on = { cluster, topic };
        return loadProcesses.run(
          [...readers(on, count, { from: 'latest' }), ...fullLoads(on, { producers: 1, recordBytes })],
          cluster.pids,
          times,
        );
      });
      const figure = ratesOf(measured, [...measured.rates.keys()].slice(0, count));
      return [{ figure, limit: limitOf(harness.limits, count), residentBytes: measured.servers.residentBytesMax }];
    },
  };
}

function catchUp(count: number, oneByOne: boolean): Measurement {
  return {
    what: `consume, stored records, 100 B, ${consumers(count)}, ${oneByOne ? 'for await' : 'batches'}`,
    nodes: 1,
    run: (harness) => readStored(harness, count, oneByOne),
  };
}

async function readStored(harness: MeasurementContext, count: number, oneByOne: boolean): Promise<readonly Row[]> {
  const { cluster, loadProcesses, times, limits } = harness;
  const configs = { 'retention.bytes': -1 };
  const measured = await cluster.withTopic({ replicas: 1, partitions: 1, configs }, async (topic) => {
    await cluster.fill(topic, storedBytes);
    return loadProcesses.run(readers({ cluster, topic }, count, { from: 'earliest', oneByOne }), cluster.pids, times);
  });
  const figure = ratesOf(measured, [...measured.rates.keys()]);
  const { servers } = measured;
  return [
    {
      figure,
      limit: limitOf(limits, count),
      cpuMsPerMegabyte: cpuOf(measured, figure, recordBytes),
      residentBytes: servers.residentBytesMax,
    },
  ];
}

function limitOf(limits: MachineLimits, count: number): Limit | undefined {
  return lowest([
    { name: 'stream', value: limits.streamBytes / recordBytes },
    { name: 'decoder', value: (limits.decodedRecords[recordBytes] ?? Infinity) * Math.min(count, 2) },
  ]);
}

export const consumeMeasurements: readonly Measurement[] = [
  tail(1),
  tail(4),
  catchUp(1, false),
  catchUp(4, false),
  catchUp(1, true),
];
