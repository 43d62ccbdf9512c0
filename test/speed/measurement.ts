/**
 * One row of the table with the function that measures it.
 */
import type { LoadProcesses, LoadTimes } from './load-processes.ts';
import type { MachineLimits } from './machine-limits.ts';
import type { OdradekCluster } from './odradek-cluster.ts';
import type { Figure, Row } from './row.ts';

export interface MeasurementContext {
  readonly cluster: OdradekCluster;
  readonly loadProcesses: LoadProcesses;
  readonly times: LoadTimes;
  readonly limits: MachineLimits;
  /** Results that several rows use, so that each result is measured once. */
  readonly known: Map<string, Promise<Figure>>;
}

export interface Measurement {
  /** Start of the row text, which is compared with `ONLY`. */
  readonly what: string;
  /** Number of nodes in the cluster for this row. */
  readonly nodes: 1 | 3;
  readonly run: (harness: MeasurementContext) => Promise<readonly Row[]>;
}
