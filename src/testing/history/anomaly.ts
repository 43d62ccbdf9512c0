/**
 * Names, severities and meanings of all anomalies, and the report of the checker.
 *
 * A `violation` breaks a guarantee. A `noted` anomaly is allowed, for example because the producer used acks=leader. A
 * test compares the table `logAnomalies` with the README.
 */
import type { HistoryPartition, HistoryValue } from './history.ts';
import type { ObservedLog } from './observed-log.ts';

export type Severity = 'violation' | 'noted';

export const logAnomalies = {
  'inconsistent-offsets': { severity: 'violation', meaning: 'Two values have the same offset.' },
  duplicate: { severity: 'violation', meaning: 'A value of an idempotent producer has two offsets.' },
  'retry-duplicate': { severity: 'noted', meaning: 'A value of a producer without idempotence has two offsets.' },
  'phantom-read': { severity: 'violation', meaning: 'A client polled a value that no client had sent.' },
  'aborted-read': {
    severity: 'violation',
    meaning: 'A client polled a value from a send that had failed (G1a).',
  },
  'precommitted-read': { severity: 'violation', meaning: 'A transaction polled its own uncommitted values.' },
  'intermediate-read': {
    severity: 'noted',
    meaning: 'A poll returned only some of the values of a transaction (G1b).',
  },
  'lost-write': {
    severity: 'violation',
    meaning: 'An acknowledged value was never polled, although a consumer read past its offset.',
  },
  'lost-weak-write': {
    severity: 'noted',
    meaning: 'An acknowledged value is missing, but the client had sent it with acks none or leader.',
  },
  'torn-transaction': {
    severity: 'violation',
    meaning: 'The outcome of a transaction is unknown, and the log contains only some of its values.',
  },
  unseen: {
    severity: 'violation',
    meaning: 'An acknowledged value is missing, although clients read all partitions to the end.',
  },
  'not-yet-seen': {
    severity: 'noted',
    meaning: 'An acknowledged value was never polled, but clients did not read the partitions to the end.',
  },
  'internal-nonmonotonic-poll': {
    severity: 'violation',
    meaning: 'The offsets within one poll or transaction decreased.',
  },
  'internal-poll-skip': {
    severity: 'violation',
    meaning: 'One poll or transaction skipped a value: it returned the values before and after the skipped value.',
  },
  'nonmonotonic-poll': {
    severity: 'violation',
    meaning: 'A consumer got a value again, although its position was after this value.',
  },
  'poll-skip': {
    severity: 'violation',
    meaning: 'A consumer skipped a value: it continued at a higher offset without polling the value.',
  },
  'rebalance-rewind': {
    severity: 'noted',
    meaning: 'A group member got a value again, possibly because of a rebalance.',
  },
  'rebalance-skip': {
    severity: 'noted',
    meaning: 'A group member skipped a value, possibly because of a rebalance.',
  },
  'commit-ahead': {
    severity: 'violation',
    meaning: 'A consumer committed an offset although it had not polled all values before this offset.',
  },
  'repeated-input': {
    severity: 'violation',
    meaning: 'Two committed transactions of a consumer group have processed the same value.',
  },
  'skipped-input': {
    severity: 'violation',
    meaning: 'The committed transactions of a consumer group skipped a value: they processed earlier and later values.',
  },
  'internal-nonmonotonic-send': {
    severity: 'violation',
    meaning: 'The log changed the order of the values of a transaction.',
  },
  'nonmonotonic-send': {
    severity: 'violation',
    meaning: 'The log changed the order of the values of an idempotent producer.',
  },
  'reordered-retry': {
    severity: 'noted',
    meaning: 'The log changed the order of the values of a producer without idempotence.',
  },
  'realtime-nonmonotonic-send': {
    severity: 'violation',
    meaning: 'A client sent value B after the log had stored value A, but B has a lower offset than A.',
  },
  'send-skip': {
    severity: 'noted',
    meaning: 'In the log, values of other producers are between the values of a transaction.',
  },
  G1c: {
    severity: 'violation',
    meaning: 'Operations depend on each other in a cycle: each operation polled a value that the next operation sent.',
  },
  'G1c-realtime': {
    severity: 'violation',
    meaning:
      'Operations depend on each other in a cycle, although one operation ended before the next operation began.',
  },
  'G1c-with-writes': {
    severity: 'noted',
    meaning: 'Operations depend on each other in a cycle, partly because of the order of their sends.',
  },
  G0: {
    severity: 'noted',
    meaning: 'Two partitions contain the values of two transactions in opposite orders.',
  },
  G2: {
    severity: 'noted',
    meaning:
      'Operations depend on each other in a cycle, partly because one operation polled a partition before the next operation sent a value to it.',
  },
  'too-many-unknown': {
    severity: 'violation',
    meaning:
      'The fraction of sends with an unknown outcome is larger than unknownShareMax, so the other checks prove little.',
  },
} as const satisfies Record<string, { severity: Severity; meaning: string }>;

export type LogAnomalyName = keyof typeof logAnomalies;

export interface LogAnomaly {
  readonly name: LogAnomalyName;
  readonly severity: Severity;
  /** The partition is undefined if the anomaly concerns several partitions. */
  readonly partition: HistoryPartition | undefined;
  /** Affected values. If an anomaly affects many values, the list contains only the first few. */
  readonly values: readonly HistoryValue[];
  readonly offsets: readonly number[];
  /** Numbers of the history lines that prove the anomaly. The first line has the number 1. */
  readonly lines: readonly number[];
  /** One sentence that describes the anomaly. */
  readonly explanation: string;
}

export interface AnomalyEvidence {
  readonly log?: ObservedLog;
  readonly values?: readonly HistoryValue[];
  readonly offsets?: readonly number[];
  readonly lines: readonly (number | undefined)[];
  readonly explanation: string;
}

export const valuesNamedMax = 10;

/** For each anomaly name, the report keeps only the first few anomalies. */
export class AnomalyReport {
  readonly #keptPerNameMax: number;
  readonly #counts = new Map<LogAnomalyName, number>();
  readonly #kept: LogAnomaly[] = [];

  constructor(keptPerNameMax: number) {
    this.#keptPerNameMax = keptPerNameMax;
  }

  get counts(): ReadonlyMap<LogAnomalyName, number> {
    return this.#counts;
  }

  /** Returns the reported anomalies, sorted in the order of the table `logAnomalies`. */
  get anomalies(): readonly LogAnomaly[] {
    const names = Object.keys(logAnomalies);
    return this.#kept.toSorted((left, right) => names.indexOf(left.name) - names.indexOf(right.name));
  }

  /**
   * Adds an anomaly to the report. The report keeps at most `keptPerNameMax` anomalies with the same name. Above this
   * limit, the method only counts the anomaly, and does not call `evidence`.
   */
  add(name: LogAnomalyName, evidence: () => AnomalyEvidence): void {
    const count = (this.#counts.get(name) ?? 0) + 1;
    this.#counts.set(name, count);
    if (count > this.#keptPerNameMax) return;
    const { log, values = [], offsets = [], lines, explanation } = evidence();
    const proof = new Set(lines.filter((line) => line !== undefined));
    this.#kept.push({
      name,
      severity: logAnomalies[name].severity,
      partition: log && { topic: log.topic, partition: log.partition },
      values: values.slice(0, valuesNamedMax),
      offsets: offsets.slice(0, valuesNamedMax),
      lines: [...proof].toSorted((left, right) => left - right),
      explanation,
    });
  }
}

export function quote(values: readonly HistoryValue[]): string {
  const named = values.slice(0, valuesNamedMax).map((value) => JSON.stringify(value));
  return values.length > named.length
    ? `${named.join(', ')} and ${values.length - named.length} more`
    : named.join(', ');
}
