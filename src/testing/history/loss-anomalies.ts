/**
 * Finds values that consumers should not have polled, because the send failed or the transaction was not committed.
 * Also finds acknowledged values that are missing from the log.
 */
import { quote, type AnomalyReport, type LogAnomalyName } from './anomaly.ts';
import {
  highestOffsetOf,
  lineOfPlace,
  type LogOperation,
  type ObservedLog,
  type ObservedValue,
  type PartitionRead,
} from './observed-log.ts';
import type { PollJump } from './poll-anomalies.ts';
import { VersionOrder } from './version-order.ts';

/** Reports values that a client polled although their send had failed. */
export function findAbortedReads(log: ObservedLog, report: AnomalyReport): void {
  for (const { value, writer, isPolled, places } of log.values.values()) {
    if (!isPolled || writer?.outcome !== 'fail') continue;
    report.add('aborted-read', () => ({
      log,
      values: [value],
      offsets: places.map(({ offset }) => offset),
      lines: [writer.invokedLine, writer.completedLine, ...places.map(lineOfPlace)],
      explanation:
        `${quote([value])} was polled from ${log.name}, ` +
        `although line ${writer.completedLine} says that its ${writer.f} certainly failed.`,
    }));
  }
}

export function findTransactionReads(operation: LogOperation, report: AnomalyReport): void {
  for (const read of operation.reads) {
    const own = operation.sends.length === 0 ? [] : read.values.filter(({ writer }) => writer === operation);
    if (own.length > 0) reportPrecommitted({ operation, read, own }, report);
    const last = read.values.at(-1);
    const writer = last?.writer;
    if (last === undefined || writer?.f !== 'txn' || writer === operation || writer.outcome === 'fail') continue;
    const reached = highestOffsetOf(last) ?? 0;
    const hasMore = writer.sends.some((sent) => sent.log === read.log && (highestOffsetOf(sent) ?? -1) > reached);
    if (hasMore) reportIntermediate({ operation, last, writer }, report);
  }
}

function reportPrecommitted(
  { operation, read, own }: { operation: LogOperation; read: PartitionRead; own: readonly ObservedValue[] },
  report: AnomalyReport,
): void {
  report.add('precommitted-read', () => {
    const values = own.map(({ value }) => value);
    return {
      log: read.log,
      values,
      offsets: own.flatMap(({ places }) => places.map(({ offset }) => offset)),
      lines: [operation.invokedLine, operation.completedLine],
      explanation: `A transaction polled ${quote(values)} from ${read.log.name}, but it had sent these values itself and not committed them yet.`,
    };
  });
}

function reportIntermediate(
  { operation, last, writer }: { operation: LogOperation; last: ObservedValue; writer: LogOperation },
  report: AnomalyReport,
): void {
  report.add('intermediate-read', () => ({
    log: last.log,
    values: [last.value],
    offsets: last.places.map(({ offset }) => offset),
    lines: [writer.invokedLine, writer.completedLine, operation.completedLine],
    explanation: `A poll of ${last.log.name} ended with ${quote([last.value])}, but the transaction that sent this value also sent later values.`,
  }));
}

// An acknowledged value that no client polled.
//
// The value is certainly lost if a consumer polled a later offset without getting the value, or polled another value at
// its offset. Otherwise, the value counts as lost only if clients have read all partitions to the end.

interface Missing {
  readonly value: ObservedValue;
  readonly writer: LogOperation;
  readonly offset: number | undefined;
}

export interface LossQuestion {
  readonly order: VersionOrder;
  readonly jumps: readonly PollJump[];
  readonly readToTheEnd: boolean;
}

export function findLosses({ order, jumps, readToTheEnd }: LossQuestion, report: AnomalyReport): void {
  const { log } = order;
  const missing = missingFrom(order);
  const passed = passedBy(missing, jumps);
  const unseen: Missing[] = [];
  for (const one of missing) {
    const jump = passed.get(one);
    const isPassed = jump !== undefined || isTaken(order, one);
    const isStrong = (one.value.terms.acks ?? 'all') === 'all';
    if (one.writer.outcome === 'unknown') {
      if (isPassed || readToTheEnd) reportMissing('torn-transaction', { one, jump }, report);
    } else if (!isStrong) {
      if (isPassed || readToTheEnd) reportMissing('lost-weak-write', { one, jump }, report);
    } else if (isPassed) {
      reportMissing('lost-write', { one, jump }, report);
    } else unseen.push(one);
  }
  if (unseen.length > 0) reportUnseen(readToTheEnd ? 'unseen' : 'not-yet-seen', { log, all: unseen }, report);
}

/** Returns the missing values, sorted by offset. Values without a known offset are at the end. */
function missingFrom(order: VersionOrder): readonly Missing[] {
  const missing: Missing[] = [];
  for (const value of order.log.values.values()) {
    const { writer, isPolled } = value;
    if (writer === undefined || isPolled || !mustBeInLog(writer) || order.mayVanish(value)) continue;
    missing.push({ value, writer, offset: highestOffsetOf(value) ?? value.acknowledgedOffset });
  }
  return missing.sort((left, right) => (left.offset ?? Infinity) - (right.offset ?? Infinity) || 0);
}

/**
 * Returns true if the log must contain the values of the operation. This applies to every successful operation. It also
 * applies to a transaction with an unknown outcome if a client polled one of its values.
 */
function mustBeInLog({ outcome, f, sends }: LogOperation): boolean {
  return outcome === 'ok' || (outcome === 'unknown' && f === 'txn' && sends.some(({ isPolled }) => isPolled));
}

/** Returns the missing values that a consumer skipped. `missing` must be sorted by offset. */
function passedBy(missing: readonly Missing[], jumps: readonly PollJump[]): ReadonlyMap<Missing, PollJump> {
  const forward = jumps
    .filter(({ scope, from, to }) => to > from && (scope === 'internal' || scope === 'assigned'))
    .sort((left, right) => left.from - right.from);
  const passed = new Map<Missing, PollJump>();
  let next = 0;
  let widest: PollJump | undefined;
  for (const one of missing) {
    if (one.offset === undefined) break;
    for (let jump = forward[next]; jump !== undefined && jump.from <= one.offset; jump = forward[next]) {
      if (widest === undefined || jump.to > widest.to) widest = jump;
      next += 1;
    }
    if (widest !== undefined && widest.to > one.offset) passed.set(one, widest);
  }
  return passed;
}

function isTaken(order: VersionOrder, { value, offset }: Missing): boolean {
  if (offset === undefined) return false;
  const places = VersionOrder.between(order.places, { from: offset, to: offset + 1 });
  return places.some((place) => place.value !== value && place.polledLine !== undefined);
}

function reportMissing(
  name: LogAnomalyName,
  { one, jump }: { one: Missing; jump: PollJump | undefined },
  report: AnomalyReport,
): void {
  const { value, writer, offset } = one;
  const { log } = value;
  report.add(name, () => {
    const seen = writer.sends.find(({ isPolled }) => isPolled);
    const promised =
      name === 'torn-transaction' && seen !== undefined
        ? `belongs to the same transaction as ${quote([seen.value])}, which a client polled,`
        : `was acknowledged in line ${writer.completedLine}`;
    const where = offset === undefined ? '' : ` at offset ${offset}`;
    const end =
      jump === undefined
        ? 'no client polled the value'
        : `no client polled the value, although the consumer in line ${jump.line} continued at a later offset`;
    return {
      log,
      values: [value.value],
      offsets: offset === undefined ? [] : [offset],
      lines: [writer.invokedLine, writer.completedLine, jump?.line, seen?.places[0]?.polledLine],
      explanation: `${quote([value.value])} ${promised}${where} of ${log.name}, and ${end}.`,
    };
  });
}

function reportUnseen(
  name: 'unseen' | 'not-yet-seen',
  { log, all }: { log: ObservedLog; all: readonly Missing[] },
  report: AnomalyReport,
): void {
  report.add(name, () => {
    const values = all.map(({ value }) => value.value);
    const missed =
      name === 'unseen'
        ? `Clients read ${log.name} to the end, but did not get these acknowledged values`
        : `No client has polled these acknowledged values of ${log.name}`;
    return {
      log,
      values,
      offsets: all.flatMap(({ offset }) => (offset === undefined ? [] : [offset])),
      lines: all.slice(0, 10).map(({ writer }) => writer.completedLine),
      explanation: `${missed}: ${quote(values)}.`,
    };
  });
}
