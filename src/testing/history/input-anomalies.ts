/**
 * Finds values that a consumer group has processed twice, or not at all. Neither should happen, because the
 * transactions of the group commit the input offsets together with the output.
 */
import { quote, type AnomalyReport } from './anomaly.ts';
import type { ObservedHistory } from './observed-history.ts';
import type { LogOperation, ObservedLog, TransactionInput } from './observed-log.ts';
import { VersionOrder } from './version-order.ts';

interface ProcessedRange extends TransactionInput {
  readonly operation: LogOperation;
}

export function findInputAnomalies(
  { operations }: ObservedHistory,
  orders: ReadonlyMap<ObservedLog, VersionOrder>,
  report: AnomalyReport,
): void {
  const groups = new Map<string, ProcessedRange[]>();
  for (const operation of operations)
    for (const input of operation.inputs) {
      const key = `${input.log.name} ${input.group}`;
      const ranges = groups.get(key);
      if (ranges === undefined) groups.set(key, [{ ...input, operation }]);
      else ranges.push({ ...input, operation });
    }
  for (const ranges of groups.values()) checkGroup(ranges, orders, report);
}

function checkGroup(
  ranges: readonly ProcessedRange[],
  orders: ReadonlyMap<ObservedLog, VersionOrder>,
  report: AnomalyReport,
): void {
  const committed = ranges
    .filter(({ operation }) => isCommitted(operation))
    .toSorted((one, other) => one.from - other.from);
  const unknown = ranges.filter(({ operation }) => operation.outcome === 'unknown');
  let before: ProcessedRange | undefined;
  for (const range of committed) {
    if (before !== undefined && range.from < before.to) reportRepeated(before, range, report);
    // A transaction with an unknown outcome may have processed the values between the ranges `before` and `range`.
    else if (before !== undefined && !unknown.some(({ from, to }) => from < range.from && to > (before?.to ?? 0)))
      reportSkipped(before, range, { orders, report });
    if (before === undefined || range.to > before.to) before = range;
  }
}

/**
 * Returns true if the transaction was certainly committed. A transaction that succeeded was committed. A transaction
 * with an unknown outcome was committed if a client polled one of its values.
 */
function isCommitted({ outcome, sends }: LogOperation): boolean {
  return outcome === 'ok' || (outcome === 'unknown' && sends.some(({ isPolled }) => isPolled));
}

function reportRepeated(before: ProcessedRange, range: ProcessedRange, report: AnomalyReport): void {
  const { log, group, from } = range;
  report.add('repeated-input', () => ({
    log,
    offsets: [from],
    lines: [before.operation.completedLine, range.operation.completedLine],
    explanation: `Two committed transactions of the group ${group} have processed the value at offset ${from} of ${log.name}.`,
  }));
}

function reportSkipped(
  before: ProcessedRange,
  range: ProcessedRange,
  { orders, report }: { readonly orders: ReadonlyMap<ObservedLog, VersionOrder>; readonly report: AnomalyReport },
): void {
  const { log, group } = range;
  const skipped = VersionOrder.between(orders.get(log)?.lasting ?? [], { from: before.to, to: range.from });
  if (skipped.length === 0) return;
  report.add('skipped-input', () => {
    const values = skipped.map((place) => place.value.value);
    return {
      log,
      values,
      offsets: skipped.map(({ offset }) => offset),
      lines: [before.operation.completedLine, range.operation.completedLine, skipped[0]?.polledLine],
      explanation: `No committed transaction of the group ${group} has processed ${quote(values)} of ${log.name}.`,
    };
  });
}
