/**
 * The loads of the rows, with their numbers of unacknowledged records.
 */
import type { ProducerOptions } from '../../src/index.ts';
import type { LoadJob } from './load.ts';
import type { OdradekCluster } from './odradek-cluster.ts';

export interface LoadedTopic {
  readonly cluster: OdradekCluster;
  readonly topic: string;
}

export interface FullLoadPlan {
  readonly producers: number;
  readonly recordBytes: number;
  readonly acks?: NonNullable<ProducerOptions['acks']>;
  /** Each record has one of a thousand keys. */
  readonly keyed?: boolean;
  /** Part of the usual number of unacknowledged bytes. */
  readonly share?: number;
}

/**
 * Unacknowledged bytes of all producers together. With more bytes, records would only wait longer; with fewer bytes,
 * the log would sometimes have no work.
 */
const inFlightBytes = 2 * 1024 * 1024;
const atOnceBytes = 128 * 1024;

const clientModule = new URL('odradek-log-client.ts', import.meta.url).href;

function clientOf({ cluster: { endpoints, certificates }, topic }: LoadedTopic, options = {}): LoadJob['client'] {
  const tls = certificates === undefined ? {} : { certificates };
  return { module: clientModule, endpoints, topic, options: { ...options, ...tls } };
}

/** Each producer calls `sendMany` repeatedly. */
export function fullLoads(
  on: LoadedTopic,
  { producers, recordBytes, acks = 'all', keyed = false, share = 1 }: FullLoadPlan,
): readonly LoadJob[] {
  const lanes = Math.ceil((inFlightBytes * share) / atOnceBytes / producers);
  const recordsAtOnce = Math.floor(atOnceBytes / recordBytes);
  const load = { type: 'flood', lanes, recordsAtOnce, recordBytes } as const;
  return Array.from({ length: producers }, () => ({ client: clientOf(on, { acks, keyed }), load }));
}

/** Each producer has `awaited` calls of `send` at the same time. After each acknowledgement, it calls `send` again. */
export function sends(on: LoadedTopic, awaited: number): LoadJob {
  return {
    client: clientOf(on),
    load: { type: 'flood', lanes: awaited, recordsAtOnce: 1, recordBytes: 100 },
  };
}

export function rateLimitedLoads(on: LoadedTopic, recordsPerSecond: number): LoadJob {
  return { client: clientOf(on), load: { type: 'paced', recordsPerSecond, recordBytes: 100 } };
}

export function readers(
  on: LoadedTopic,
  count: number,
  how: {
    readonly from: 'earliest' | 'latest';
    readonly stamped?: boolean;
    readonly oneByOne?: boolean;
  },
): readonly LoadJob[] {
  const { from, stamped = false, oneByOne = false } = how;
  return Array.from({ length: count }, () => ({
    client: clientOf(on, { oneByOne }),
    load: { type: 'read', from, stamped },
  }));
}
