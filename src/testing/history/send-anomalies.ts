/**
 * Checks the values that clients sent. Each value must have exactly one offset and one sender, and the values of a
 * client must be in the order of its sends.
 */
import { quote, type AnomalyEvidence, type AnomalyReport } from './anomaly.ts';
import {
  lineOfPlace,
  onlyOffset,
  type LogOperation,
  type ObservedLog,
  type ObservedValue,
  type Place,
} from './observed-log.ts';
import { VersionOrder } from './version-order.ts';

export function findOffsetAnomalies(order: VersionOrder, report: AnomalyReport): void {
  const { log } = order;
  for (const places of order.conflicts) {
    report.add('inconsistent-offsets', () => {
      const values = places.map(({ value }) => value.value);
      const offset = places[0]?.offset ?? 0;
      const explanation = `Offset ${offset} of ${log.name} contains several values: ${quote(values)}.`;
      return { log, values, offsets: [offset], lines: places.map(lineOfPlace), explanation };
    });
  }
  for (const value of log.values.values()) {
    if (isTwice(value)) reportDuplicate(value, report);
    if (value.writer === undefined && value.isPolled) {
      report.add('phantom-read', () => ({
        log,
        values: [value.value],
        offsets: value.places.map(({ offset }) => offset),
        lines: value.places.map(lineOfPlace),
        explanation: `${quote([value.value])} was polled from ${log.name}, but no client sent it to this partition.`,
      }));
    }
  }
}

/**
 * Returns true if the value has two offsets. With acks=leader, this can happen in a correct log: the log can lose an
 * acknowledged value, and a retry can store the value again.
 */
function isTwice({ places, acknowledgedOffset, isPolled }: ObservedValue): boolean {
  return (
    places.length > 1 || (acknowledgedOffset !== undefined && isPolled && places[0]?.offset !== acknowledgedOffset)
  );
}

function reportDuplicate(value: ObservedValue, report: AnomalyReport): void {
  const { log, places, acknowledgedOffset, writer } = value;
  const isPromised = value.terms.idempotent !== false && places.length > 1;
  report.add(isPromised ? 'duplicate' : 'retry-duplicate', () => {
    const known = places.map(({ offset }) => offset);
    const offsets =
      acknowledgedOffset === undefined || known.includes(acknowledgedOffset) ? known : [...known, acknowledgedOffset];
    offsets.sort((left, right) => left - right);
    return {
      log,
      values: [value.value],
      offsets,
      lines: [writer?.invokedLine, ...places.map(lineOfPlace)],
      explanation: `${quote([value.value])} was sent to ${log.name} once and is at the offsets ${offsets.join(', ')}.`,
    };
  });
}

// The last send of a client. The checker compares the client's next send with it.
//
// The log must keep the order of the sends of one producer, even if several sends are in flight. After a crash, a
// client counts as a new producer, because its earlier sends can still be in flight.

interface LastSend {
  readonly value: ObservedValue;
  readonly operation: LogOperation;
}

/**
 * Compares the order of the sends of each client with the order of the values in the log. `operations` must be in the
 * order of the `invoke` lines.
 */
export function findSendAnomalies(
  operations: readonly LogOperation[],
  orders: ReadonlyMap<ObservedLog, VersionOrder>,
  report: AnomalyReport,
): void {
  const lastOf = new Map<number, Map<ObservedLog, LastSend>>();
  for (const operation of operations) {
    if (operation.sends.length === 0) continue;
    let lasts = lastOf.get(operation.process);
    if (lasts === undefined) lastOf.set(operation.process, (lasts = new Map<ObservedLog, LastSend>()));
    for (const value of operation.sends) {
      const offset = onlyOffset(value);
      if (offset === undefined || orders.get(value.log)?.isConflicted(offset) === true) continue;
      const last = lasts.get(value.log);
      if (last?.operation.incarnation === operation.incarnation)
        comparePair({ last, value, operation }, orders, report);
      lasts.set(value.log, { value, operation });
    }
  }
}

/**
 * Reports a value whose offset is too low: before its send began, the log already had another value at a higher offset.
 */
export function findLateSends(order: VersionOrder, report: AnomalyReport): void {
  const { log } = order;
  for (const value of log.values.values()) {
    const { writer, floor, floorLine, places } = value;
    const seenBefore = places.some((place) => lineOfPlace(place) < (writer?.invokedLine ?? 0));
    // If a client polled the value before its send, the checker reports the anomaly `G1c-realtime` instead.
    if (writer === undefined || writer.outcome === 'fail' || seenBefore) continue;
    for (const place of places) {
      if (place.offset > floor || order.isConflicted(place.offset)) continue;
      report.add('realtime-nonmonotonic-send', () => ({
        log,
        values: [value.value],
        offsets: [place.offset, floor],
        lines: [floorLine, writer.invokedLine, lineOfPlace(place)],
        explanation:
          `${quote([value.value])} is at offset ${place.offset} of ${log.name}, although another value was already at offset ` +
          `${floor} (line ${floorLine}) when the client sent this value.`,
      }));
    }
  }
}

interface SendPair {
  readonly last: LastSend;
  readonly value: ObservedValue;
  readonly operation: LogOperation;
}

function comparePair(pair: SendPair, orders: ReadonlyMap<ObservedLog, VersionOrder>, report: AnomalyReport): void {
  const { last, value, operation } = pair;
  const before = onlyOffset(last.value) as number;
  const after = onlyOffset(value) as number;
  const isInternal = last.operation === operation;
  if (after <= before) {
    const isPromised = last.value.terms.idempotent !== false && value.terms.idempotent !== false;
    const external = isPromised ? 'nonmonotonic-send' : 'reordered-retry';
    report.add(isInternal ? 'internal-nonmonotonic-send' : external, () => describeInversion(pair, [before, after]));
    return;
  }
  if (!isInternal) return;
  const places = orders.get(value.log)?.places ?? [];
  const gap = { from: before + 1, to: after };
  if (VersionOrder.hasBetween(places, gap))
    report.add('send-skip', () => describeSkip(pair, VersionOrder.between(places, gap)));
}

function describeInversion(pair: SendPair, offsets: readonly [number, number]): AnomalyEvidence {
  const { last, value, operation } = pair;
  const { log } = value;
  const values = [last.value.value, value.value];
  const explanation =
    `Process ${operation.process} sent ${quote(values)} to ${log.name} in this order, ` +
    `and they are at the offsets ${offsets.join(' and ')}.`;
  return { log, values, offsets, lines: linesOf(pair), explanation };
}

function describeSkip(pair: SendPair, skipped: readonly Place[]): AnomalyEvidence {
  const { last, value } = pair;
  const { log } = value;
  const own = [last.value.value, value.value];
  const between = skipped.map((place) => place.value.value);
  const offsets = skipped.map(({ offset }) => offset);
  const explanation = `A transaction sent ${quote(own)} to ${log.name}, but the log has ${quote(between)} between these values.`;
  return { log, values: [...own, ...between], offsets, lines: linesOf(pair), explanation };
}

function linesOf({ last, value, operation }: SendPair): number[] {
  const places = [...last.value.places, ...value.places];
  return [last.operation.invokedLine, operation.invokedLine, ...places.map(lineOfPlace)];
}
