/**
 * Follows the position of every consumer, and reports values that a consumer got twice or did not get. A consumer group
 * can change the position of a member. After a crash, the position of a consumer is unknown until its next assignment.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { quote, type AnomalyReport, type LogAnomalyName } from './anomaly.ts';
import type { ConsumerStep, LogOffset, ObservedHistory } from './observed-history.ts';
import type { LogOperation, ObservedLog } from './observed-log.ts';
import { VersionOrder } from './version-order.ts';

export interface PollJump {
  readonly log: ObservedLog;
  /**
   * Where the consumer skipped or repeated offsets. `internal` means within one poll or transaction. `assigned` means
   * between two polls of a consumer without a group. `group` means between two polls of a group member; the group may
   * have changed the member's position. `commit` means that the consumer committed an offset that differs from its
   * position.
   */
  readonly scope: 'internal' | 'assigned' | 'group' | 'commit';
  readonly process: number;
  /** The consumer should have continued at the offset `from`, but continued at the offset `to`. */
  readonly from: number;
  readonly to: number;
  /** `fromLine` is undefined if the consumer began at the start of the partition. */
  readonly fromLine: number | undefined;
  readonly line: number;
}

interface Position {
  readonly next: number;
  readonly line: number | undefined;
}

interface Consumer {
  positions: Map<ObservedLog, Position>;
  /**
   * This flag applies to each partition that is not in `positions`. If true, the consumer starts at the first record of
   * the partition. If false, the position of the consumer is unknown.
   */
  fromStart: boolean;
  /** True if the consumer is a member of a group. The group may change the member's position between two polls. */
  isInGroup: boolean;
}

export function findPollJumps({ operations, steps }: ObservedHistory): readonly PollJump[] {
  const jumps: PollJump[] = [];
  for (const operation of operations) if (operation.reads.length > 0) findInternalJumps(operation, jumps);
  const consumers = new Map<number, Consumer>();
  for (const step of steps) {
    const known = consumers.get(step.process);
    const consumer = known ?? { positions: new Map(), fromStart: true, isInGroup: false };
    if (known === undefined) consumers.set(step.process, consumer);
    follow(consumer, step, jumps);
  }
  return jumps;
}

function findInternalJumps(operation: LogOperation, jumps: PollJump[]): void {
  const line = operation.completedLine ?? operation.invokedLine;
  const { process, reads } = operation;
  const ends = reads.length > 1 ? new Map<ObservedLog, number>() : undefined;
  for (const { log, offsets } of reads) {
    let from = ends?.get(log);
    for (const to of offsets) {
      if (from !== undefined && to !== from)
        jumps.push({ log, scope: 'internal', process, from, to, fromLine: line, line });
      from = to + 1;
    }
    if (from !== undefined) ends?.set(log, from);
  }
}

function follow(consumer: Consumer, step: ConsumerStep, jumps: PollJump[]): void {
  switch (step.type) {
    case 'polled':
      return followPoll(consumer, step, jumps);
    case 'assigned':
      consumer.positions = assignedPositions(consumer, step);
      consumer.isInGroup = false;
      return;
    case 'committed':
      // The group may have changed the position of a member, so the checker does not compare this position with the
      // commit.
      if (!consumer.isInGroup) followCommit(consumer, step, jumps);
      return;
    case 'subscribed':
    case 'lost-track':
      consumer.positions.clear();
      consumer.fromStart = false;
      consumer.isInGroup = true;
      return;
    case 'crashed':
      consumer.positions.clear();
      consumer.fromStart = false;
      consumer.isInGroup = false;
      return;
    default:
      return assertUnreachable(step);
  }
}

function positionIn({ positions, fromStart }: Consumer, log: ObservedLog): Position | undefined {
  return positions.get(log) ?? (fromStart ? { next: 0, line: undefined } : undefined);
}

function followPoll(
  consumer: Consumer,
  { process, line, operation }: ConsumerStep & { type: 'polled' },
  jumps: PollJump[],
): void {
  const scope = consumer.isInGroup ? 'group' : 'assigned';
  const jumped = operation.reads.length > 1 ? new Set<ObservedLog>() : undefined;
  for (const { log, offsets } of operation.reads) {
    const [to] = offsets;
    const last = offsets.at(-1);
    if (to === undefined || last === undefined) continue;
    const position = positionIn(consumer, log);
    // If the transaction has polled this partition before, `findInternalJumps` reports the skipped or repeated offsets
    // instead.
    if (position !== undefined && position.next !== to && jumped?.has(log) !== true)
      jumps.push({ log, scope, process, from: position.next, to, fromLine: position.line, line });
    jumped?.add(log);
    consumer.positions.set(log, { next: last + 1, line });
  }
}

/**
 * Returns the positions of a consumer after an `assign` line. If the line has no offset for a partition, the position
 * in that partition does not change.
 */
function assignedPositions(
  consumer: Consumer,
  { to, line }: { readonly to: readonly LogOffset[]; readonly line: number },
): Map<ObservedLog, Position> {
  const positions = new Map<ObservedLog, Position>();
  for (const { log, offset } of to) {
    const position = offset === undefined ? positionIn(consumer, log) : { next: offset, line };
    if (position !== undefined) positions.set(log, position);
  }
  return positions;
}

function followCommit(
  { positions }: Consumer,
  { process, line, at }: ConsumerStep & { type: 'committed' },
  jumps: PollJump[],
): void {
  for (const { log, offset: to } of at) {
    const position = positions.get(log);
    if (position === undefined || to === undefined || to <= position.next) continue;
    jumps.push({ log, scope: 'commit', process, from: position.next, to, fromLine: position.line, line });
  }
}

// The following functions report consumers that got a value twice. These functions also report a skipped value if
// another client has polled it. `loss-anomalies.ts` reports values that no client polled.

const names = {
  internal: { back: 'internal-nonmonotonic-poll', over: 'internal-poll-skip' },
  assigned: { back: 'nonmonotonic-poll', over: 'poll-skip' },
  group: { back: 'rebalance-rewind', over: 'rebalance-skip' },
  commit: { back: undefined, over: 'commit-ahead' },
} as const satisfies Record<PollJump['scope'], { back: LogAnomalyName | undefined; over: LogAnomalyName }>;

export function findPollAnomalies(
  jumps: readonly PollJump[],
  orders: ReadonlyMap<ObservedLog, VersionOrder>,
  report: AnomalyReport,
): void {
  for (const jump of jumps) {
    const { back, over } = names[jump.scope];
    const lasting = orders.get(jump.log)?.lasting ?? [];
    if (jump.to < jump.from) {
      if (back !== undefined) reportRewind(back, jump, report);
    } else if (VersionOrder.hasBetween(lasting, jump)) {
      reportSkip(over, { jump, skipped: VersionOrder.between(lasting, jump) }, report);
    }
  }
}

function reportRewind(name: LogAnomalyName, jump: PollJump, report: AnomalyReport): void {
  const { log, process, from, to, fromLine, line } = jump;
  report.add(name, () => ({
    log,
    offsets: [from, to],
    lines: [fromLine, line],
    explanation: `Process ${process} was at offset ${from} of ${log.name} and then got offset ${to} again.`,
  }));
}

function reportSkip(
  name: LogAnomalyName,
  { jump, skipped }: { jump: PollJump; skipped: VersionOrder['lasting'] },
  report: AnomalyReport,
): void {
  const { log, process, from, to, fromLine, line } = jump;
  report.add(name, () => {
    const values = skipped.map((place) => place.value.value);
    const did = name === 'commit-ahead' ? 'committed' : 'got';
    return {
      log,
      values,
      offsets: skipped.map(({ offset }) => offset),
      lines: [fromLine, line, skipped[0]?.polledLine],
      explanation:
        `Process ${process} was at offset ${from} of ${log.name} and ${did} offset ${to}, ` +
        `so it skipped ${quote(values)}.`,
    };
  });
}
