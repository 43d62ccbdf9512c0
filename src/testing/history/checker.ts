/**
 * Checks the history of a log. Histories come from simulations, from tests with real processes, or from users.
 *
 * The checker knows only the requests and responses of clients. From these, the checker derives the content of the log,
 * and reports contradictions. Jepsen's Kafka workload and Elle use the same method. For n lines and polled values, the
 * checker needs O(n log n) time and O(n) memory.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { findCycles } from './cycle-anomalies.ts';
import { AnomalyReport, logAnomalies, valuesNamedMax, type LogAnomaly, type LogAnomalyName } from './anomaly.ts';
import { parseHistoryLine } from './format.ts';
import type { HistoryFlaw, HistoryLine } from './history.ts';
import { findInputAnomalies } from './input-anomalies.ts';
import { findAbortedReads, findLosses, findTransactionReads } from './loss-anomalies.ts';
import { ObservedHistory } from './observed-history.ts';
import type { LogOperation, ObservedLog } from './observed-log.ts';
import { findLateSends, findOffsetAnomalies, findSendAnomalies } from './send-anomalies.ts';
import { findPollAnomalies, findPollJumps, type PollJump } from './poll-anomalies.ts';
import { VersionOrder, type VanishRules } from './version-order.ts';

export interface LogCheckOptions extends VanishRules {
  /** True if a client read every partition to its end after all sends had finished. */
  readonly readToTheEnd?: boolean;
  /**
   * Maximum fraction of sends with an unknown outcome. Without this limit, a log that never answers would pass all
   * checks.
   */
  readonly unknownShareMax?: number;
  /** Maximum number of reported anomalies for each name. The summary counts all anomalies. */
  readonly keptPerNameMax?: number;
}

export interface LogVerdict {
  /** True if the history has no violation. */
  readonly holds: boolean;
  /** All anomalies, including the anomalies that are not violations. `logAnomalies` defines their order. */
  readonly anomalies: readonly LogAnomaly[];
  readonly counts: ReadonlyMap<LogAnomalyName, number>;
  readonly summary: LogSummary;
}

/** Statistics of the history. A check of a history with few operations proves little. */
export interface LogSummary {
  readonly lines: number;
  readonly partitions: number;
  readonly highestOffset: number | undefined;
  readonly sends: SendCounts;
  /** Number of values that were polled at least once. */
  readonly valuesPolled: number;
  readonly polls: number;
  readonly transactions: number;
  readonly crashes: number;
  readonly faults: number;
}

export interface SendCounts {
  readonly ok: number;
  readonly failed: number;
  readonly unknown: number;
  /** Number of polled values whose send has an unknown outcome. */
  readonly unknownPolled: number;
}

const keptPerNameMaxDefault = 100;

/** Checks a history line by line. */
export class LogHistoryChecker {
  readonly #history = new ObservedHistory();
  readonly #options: LogCheckOptions;

  constructor(options: LogCheckOptions = {}) {
    this.#options = options;
  }

  /** Adds a line. After the first invalid line, the checker cannot check the rest of the history. */
  add(line: HistoryLine): Result<void, HistoryFlaw> {
    return this.#history.add(line);
  }

  /** Parses a line of text, and adds it to the history. */
  addText(text: string): Result<void, HistoryFlaw> {
    const parsed = parseHistoryLine(text);
    return parsed.ok ? this.add(parsed.value) : refused({ line: this.#history.lines + 1, reason: parsed.problem });
  }

  finish(): LogVerdict {
    const history = this.#history;
    const { readToTheEnd = false, keptPerNameMax = keptPerNameMaxDefault, unknownShareMax = 1 } = this.#options;
    const report = new AnomalyReport(keptPerNameMax);
    const orders = new Map(history.logs.map((log) => [log, new VersionOrder(log, this.#options)]));
    const jumps = findPollJumps(history);
    const jumpsOf = groupByLog(jumps);
    for (const [log, order] of orders) {
      findOffsetAnomalies(order, report);
      findAbortedReads(log, report);
      findLateSends(order, report);
      findLosses({ order, jumps: jumpsOf.get(log) ?? [], readToTheEnd }, report);
    }
    for (const operation of history.operations) findTransactionReads(operation, report);
    findPollAnomalies(jumps, orders, report);
    findInputAnomalies(history, orders, report);
    findSendAnomalies(history.operations, orders, report);
    findCycles(history.operations, orders, report);
    const summary = summaryOf(history);
    findTooManyUnknown(history, unknownShareMax, report);
    const holds = [...report.counts.keys()].every((name) => logAnomalies[name].severity === 'noted');
    return { holds, anomalies: report.anomalies, counts: report.counts, summary };
  }
}

/** Checks a complete history. */
export function checkLogHistory(
  lines: Iterable<HistoryLine>,
  options: LogCheckOptions = {},
): Result<LogVerdict, HistoryFlaw> {
  const checker = new LogHistoryChecker(options);
  for (const line of lines) {
    const added = checker.add(line);
    if (!added.ok) return added;
  }
  return ok(checker.finish());
}

function groupByLog(jumps: readonly PollJump[]): ReadonlyMap<ObservedLog, PollJump[]> {
  const groups = new Map<ObservedLog, PollJump[]>();
  for (const jump of jumps) {
    const group = groups.get(jump.log);
    if (group === undefined) groups.set(jump.log, [jump]);
    else group.push(jump);
  }
  return groups;
}

/**
 * Reports an anomaly if too many sends have an unknown outcome. A send does not count if its client crashed during the
 * send, because in that case the missing response is not the fault of the log.
 */
function findTooManyUnknown(history: ObservedHistory, unknownShareMax: number, report: AnomalyReport): void {
  const sends = history.operations.filter((each) => each.sends.length > 0 && !history.isCutOff(each));
  const unknown = sends.filter(({ outcome }) => outcome === 'unknown');
  const [allCount, unknownCount] = [valuesOf(sends), valuesOf(unknown)];
  if (unknownCount <= unknownShareMax * allCount) return;
  report.add('too-many-unknown', () => ({
    lines: unknown.slice(0, valuesNamedMax).map(({ invokedLine }) => invokedLine),
    explanation: `The outcome of ${unknownCount} of ${allCount} sent values is unknown.`,
  }));
}

function valuesOf(operations: readonly LogOperation[]): number {
  return operations.reduce((sum, { sends }) => sum + sends.length, 0);
}

function summaryOf({ lines, logs, operations, marks }: ObservedHistory): LogSummary {
  const sends = { ok: 0, failed: 0, unknown: 0, unknownPolled: 0 };
  const counted = { polls: 0, transactions: 0 };
  for (const { f, outcome, sends: values } of operations) {
    if (f === 'poll') counted.polls += 1;
    if (f === 'txn') counted.transactions += 1;
    sends[outcome === 'fail' ? 'failed' : outcome] += values.length;
    if (outcome === 'unknown') sends.unknownPolled += values.filter(({ isPolled }) => isPolled).length;
  }
  let valuesPolled = 0;
  for (const { values } of logs) for (const { isPolled } of values.values()) if (isPolled) valuesPolled += 1;
  const highest = Math.max(-1, ...logs.map(({ highestOffset }) => highestOffset));
  return {
    lines,
    partitions: logs.length,
    highestOffset: highest < 0 ? undefined : highest,
    sends,
    valuesPolled,
    ...counted,
    ...marks,
  };
}
