/**
 * Records the periods in which a server did not respond to repeated requests. The gate measures operations that depend
 * on the server without these periods.
 */
import { sessionMs, type GroupMember } from './group-member.ts';

export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Normal time between two responses. */
const usualMsMax = 300;

export class UnavailablePeriods {
  readonly #gaps: TimeRange[] = [];
  #answeredMs = 0;

  answered(atMs: number): void {
    if (atMs - this.#answeredMs > usualMsMax) this.#gaps.push({ fromMs: this.#answeredMs, toMs: atMs });
    this.#answeredMs = Math.max(this.#answeredMs, atMs);
  }

  until(nowMs: number): readonly TimeRange[] {
    const isLate = nowMs - this.#answeredMs > usualMsMax;
    return isLate ? [...this.#gaps, { fromMs: this.#answeredMs, toMs: nowMs }] : this.#gaps;
  }
}

/** Returns the total time in the given period during which at least one of the servers did not respond. */
export function unavailableMsWithin(all: readonly UnavailablePeriods[], { fromMs, toMs }: TimeRange): number {
  const gaps = all.flatMap((one) => one.until(toMs)).sort((left, right) => left.fromMs - right.fromMs);
  let [totalMs, countedToMs] = [0, fromMs];
  for (const gap of gaps) {
    const endMs = Math.min(gap.toMs, toMs);
    totalMs += Math.max(0, endMs - Math.max(gap.fromMs, countedToMs));
    countedToMs = Math.max(countedToMs, endMs);
  }
  return totalMs;
}

/**
 * Checks the records that the members of a consumer group have processed: missing and repeated records, and the pauses
 * of partitions after a member or the coordinator has stopped.
 */

interface Handled {
  readonly by: GroupMember;
  readonly atMs: number;
}

/**
 * Cause of a pause: the member of the partition was killed or closed, the member stayed, or the member stayed while a
 * killed broker was unavailable.
 */
type PauseKind = 'killed' | 'closed' | 'untouched' | 'duringOutage';

/** Time between two commits, plus delays by a new coordinator and by the output of the process. */
const uncommittedMsMax = 12_000;
/** Tolerance in addition to the session timeout, and time until the next record of the partition. */
const movesMsMax = 1_000 + 200;
/** The last output of a member may be lost when a broker is killed. */
const brokerGoneMs = 5_000;

export class GroupCheck {
  readonly problems: string[] = [];
  /** The periods in which no group coordinator could write. */
  readonly coordinator = new UnavailablePeriods();
  /** The periods in which producers could not write to a partition. */
  readonly partitions: readonly UnavailablePeriods[];
  readonly #handled = new Map<number, Handled>();
  readonly #latest = new Map<number, Handled>();
  readonly #brokerKillsMs: number[] = [];
  readonly #longestMs: Record<PauseKind, number> = { killed: 0, closed: 0, untouched: 0, duringOutage: 0 };
  #movedDuringOutage = 0;
  #repeated = 0;

  constructor(partitionCount: number) {
    this.partitions = Array.from({ length: partitionCount }, () => new UnavailablePeriods());
  }

  get count(): number {
    return this.#handled.size;
  }

  onBrokerKilled(atMs: number): void {
    this.#brokerKillsMs.push(atMs);
  }

  onRecord({ value, partition }: { value: number; partition: number }, now: Handled): void {
    this.#checkRepeat(value, now);
    this.#handled.set(value, now);
    const before = this.#latest.get(partition);
    this.#latest.set(partition, now);
    if (before !== undefined) this.#checkPause(partition, before, now);
  }

  /** Returns the results. The gate prints only the last line. */
  describe(): readonly string[] {
    const { killed, closed, untouched, duringOutage } = this.#longestMs;
    const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
    const byKilled = [...this.#handled.values()].filter(({ by }) => by.ended?.how === 'killed').length;
    return [
      `${byKilled} records handled by members that were killed; ${this.#movedDuringOutage} partitions moved while a broker was gone`,
      `${this.count} records handled, ${this.#repeated} twice; partitions of killed members moved within ${seconds(killed)}, ` +
        `of closed ones ${seconds(closed)}, and others paused for ${seconds(untouched)}, ${seconds(duringOutage)} during a broker failure`,
    ];
  }

  #checkRepeat(value: number, { atMs }: Handled): void {
    const before = this.#handled.get(value);
    if (before === undefined) return;
    this.#repeated += 1;
    const { ended } = before.by;
    const isCutShort = ended?.how === 'killed' || (ended !== undefined && this.#isBrokerGone(ended.atMs, atMs));
    if (ended === undefined || !isCutShort)
      this.problems.push(`record ${value} was processed again, although no process with this record was killed`);
    else if (ended.atMs - before.atMs > uncommittedMsMax)
      this.problems.push(
        `record ${value} was processed again ${(ended.atMs - before.atMs).toFixed(0)} ms after the first time`,
      );
  }

  #checkPause(partition: number, before: Handled, now: Handled): void {
    const { ended } = before.by;
    const isDuringOutage = this.#isBrokerGone(before.atMs, now.atMs);
    if (before.by === now.by) return this.#note(isDuringOutage ? 'duringOutage' : 'untouched', now.atMs - before.atMs);
    if (ended === undefined || ended.atMs > now.atMs) return undefined;
    if (isDuringOutage) this.#movedDuringOutage += 1;
    const gapMs = this.#gapMs(partition, ended.atMs, now.atMs);
    const tookMs = now.atMs - ended.atMs - gapMs;
    this.#note(ended.how, tookMs);
    const boundMs = movesMsMax + (ended.how === 'killed' ? sessionMs : 0);
    if (tookMs > boundMs)
      this.problems.push(
        `partition ${partition} was stalled for ${tookMs.toFixed(0)} ms after its member was ${ended.how}, not counting ${gapMs.toFixed(0)} ms ` +
          `in which its leader or the group's coordinator was gone; ${boundMs} are allowed`,
      );
    return undefined;
  }

  /** Returns the time during which no member could read the partition or receive it in an assignment. */
  #gapMs(partition: number, fromMs: number, toMs: number): number {
    const ofPartition = this.partitions[partition];
    return unavailableMsWithin(ofPartition === undefined ? [this.coordinator] : [this.coordinator, ofPartition], {
      fromMs,
      toMs,
    });
  }

  #note(what: PauseKind, ms: number): void {
    this.#longestMs[what] = Math.max(this.#longestMs[what], ms);
  }

  #isBrokerGone(fromMs: number, toMs: number): boolean {
    return this.#brokerKillsMs.some((killedMs) => killedMs <= toMs && killedMs + brokerGoneMs >= fromMs);
  }
}
