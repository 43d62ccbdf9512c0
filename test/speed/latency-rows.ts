/**
 * Measures the latency of single records, with no other load and with a part of the maximum load.
 */
import { figureOfLatencies, type Figure, type Limit, type Row, ratesOf } from './row.ts';
import type { LoadResult } from './load-processes.ts';
import type { Measurement, MeasurementContext } from './measurement.ts';
import { fullLoads, rateLimitedLoads, readers, sends } from './odradek-loads.ts';

type Replicas = 1 | 3;

function alone(replicas: Replicas): Measurement {
  return {
    what: `latency, RF ${replicas}, flushed on all, one in flight`,
    nodes: replicas,
    async run(harness) {
      const { cluster, loadProcesses, times } = harness;
      const measured = await cluster.withTopic({ replicas, partitions: 1 }, (topic) =>
        loadProcesses.run([sends({ cluster, topic }, 1)], cluster.pids, times),
      );
      const [latencies] = measured.latencies;
      return latencies === undefined
        ? []
        : [{ figure: figureOfLatencies(latencies), latencies, limit: limitOf(harness, replicas) }];
    },
  };
}

function atShare(replicas: Replicas, share: number): Measurement {
  return {
    what: `latency, RF ${replicas}, flushed on all, at ${share * 100} % of the maximum`,
    nodes: replicas,
    async run(harness) {
      let { rate, measured } = await loadedTo(harness, { replicas, share });
      // The machine has become slower since the measurement of the maximum, so the current rate is the new maximum.
      for (let left = attemptsMax - 1; left > 0 && !keepsUp(measured); left -= 1) {
        harness.known.set(nameOfMaximum(replicas), Promise.resolve(ratesOf(measured, [0])));
        ({ rate, measured } = await loadedTo(harness, { replicas, share }));
      }
      return measured.latencies.map((latencies, job): Row => {
        const of = job === 0 ? `acknowledged, ${Math.round(rate)} records/s` : 'read by a consumer';
        return { of, figure: figureOfLatencies(latencies), latencies, limit: limitOf(harness, replicas) };
      });
    },
  };
}

const nameOfMaximum = (replicas: Replicas): string => `maximum of RF ${replicas}`;
/** If records wait longer than this time, the queue grows without limit. */
const dueMsMax = 1000;
const attemptsMax = 3;
const keepsUp = ({ latencies }: LoadResult): boolean => (latencies[0]?.at(0.5) ?? Infinity) <= dueMsMax;

async function loadedTo(
  harness: MeasurementContext,
  { replicas, share }: { readonly replicas: Replicas; readonly share: number },
): Promise<{ readonly rate: number; readonly measured: LoadResult }> {
  const { cluster, loadProcesses, times, known } = harness;
  const name = nameOfMaximum(replicas);
  const maximum = known.get(name) ?? findMaximum(harness, replicas);
  known.set(name, maximum);
  const rate = (await maximum).median * share;
  if (rate < 1) throw new Error('there is no maximum: nothing was read in most of its seconds');
  const measured = await cluster.withTopic({ replicas, partitions: replicas }, (topic) => {
    const on = { cluster, topic };
    return loadProcesses.run(
      [rateLimitedLoads(on, rate), ...readers(on, 1, { from: 'latest', stamped: true })],
      cluster.pids,
      times,
    );
  });
  return { rate, measured };
}

/** Measures the maximum rate with a consumer, because the latency measurement also has a consumer. */
async function findMaximum({ cluster, loadProcesses, times }: MeasurementContext, replicas: Replicas): Promise<Figure> {
  const measured = await cluster.withTopic({ replicas, partitions: replicas }, (topic) => {
    const on = { cluster, topic };
    return loadProcesses.run(
      [...readers(on, 1, { from: 'latest' }), ...fullLoads(on, { producers: 1, recordBytes: 100 })],
      cluster.pids,
      times,
    );
  });
  return ratesOf(measured, [0]);
}

/** The limit is one round trip to the leader and one flush; replicas need one more message. */
function limitOf({ limits: { flushMs, roundTripMs } }: MeasurementContext, replicas: Replicas): Limit {
  return { name: 'messages and a flush', value: flushMs + roundTripMs * (replicas === 1 ? 1 : 2) };
}

const ofReplicas = (replicas: Replicas): readonly Measurement[] => [
  alone(replicas),
  ...[0.01, 0.5, 0.9].map((share) => atShare(replicas, share)),
];

export const latencyMeasurements: readonly Measurement[] = [...ofReplicas(1), ...ofReplicas(3)];
