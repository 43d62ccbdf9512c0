/**
 * Compacts the logs of compacted topics on this broker, one at a time, beginning with the highest dirty ratio. Each
 * replica compacts its own log, with a limited read rate.
 */
import type { TopicIdPartition } from '../../base/ids.ts';
import type { Offset } from '../../base/positions.ts';
import { compactionPolicyOf } from '../metadata.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { delay, type Clock, type Timer } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { Random } from '../../ports/random.ts';
import type { CompactionOutcome } from '../../storage/compaction/compaction.ts';
import { planCompaction, type CompactableLog, type CompactionPlan } from '../../storage/compaction/plan.ts';
import { findAllAborted } from '../replication/aborted-search.ts';
import { ignoreLogFault } from '../replication/open-replica.ts';
import type { ReplicaDriver } from '../replication/replica-driver.ts';

export interface CompactionRate {
  /** Maximum rate at which compaction reads logs; 0 disables compaction. */
  readonly bytesPerSecond: number;
  readonly keyBytesMax: number;
  /** Time that the compactor waits after it has compacted all logs, before it checks them again. */
  readonly checkIntervalMs: number;
}

export interface LogCompactorOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly eventLog: EventLog;
  readonly rate: CompactionRate;
  readonly drivers: () => Iterable<ReplicaDriver>;
  readonly image: () => MetadataImage;
  readonly onBug: (bug: unknown) => void;
}

interface Candidate {
  readonly driver: ReplicaDriver;
  readonly plan: CompactionPlan;
}

const pauseMsMax = 1000;
/**
 * The compactor pauses after each piece of work. The length of the pause is this factor times the duration of the work.
 * Compaction therefore slows down when the disk or the processor is busy.
 */
const restsPerPiece = 4;
const wordsCount = 2 ** 32;

export class LogCompactor {
  readonly #options: LogCompactorOptions;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: LogCompactorOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#options.rate.bytesPerSecond > 0) this.#scheduleCheck();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #scheduleCheck(): void {
    if (this.#isStopped) return;
    const { clock, rate, onBug } = this.#options;
    this.#timer = clock.callAfterMs(rate.checkIntervalMs, () => {
      this.#compactAll().then(() => this.#scheduleCheck(), onBug);
    });
  }

  async #compactAll(): Promise<void> {
    const done = new Set<ReplicaDriver>();
    for (;;) {
      const next = await this.#findNext(done);
      if (next === undefined || this.#isStopped) return;
      if (!(await this.#compact(next))) done.add(next.driver);
    }
  }

  async #findNext(done: ReadonlySet<ReplicaDriver>): Promise<Candidate | undefined> {
    const { drivers, image, clock } = this.#options;
    let dirtiest: Candidate | undefined;
    for (const driver of drivers()) {
      if (done.has(driver)) continue;
      const plan = compactionPlanFor(driver, image(), clock.wallMs());
      if (plan?.nextAction === 'roll') await driver.log.roll().catch(ignoreLogFault);
      if (plan?.nextAction !== 'compact') continue;
      if (dirtiest === undefined || plan.dirtyRatio > dirtiest.plan.dirtyRatio) dirtiest = { driver, plan };
    }
    return dirtiest;
  }

  /** Returns true if the log must be compacted again, because the compactor did not have enough memory for all keys. */
  async #compact({ driver, plan }: Candidate): Promise<boolean> {
    const { clock, random, rate, eventLog } = this.#options;
    const { key, log, view } = driver;
    let sinceMs = clock.monotonicMs();
    const throttle = async (bytes: number): Promise<boolean> => {
      // `pauseMsMax` limits the pause, because the log cannot be closed during the pause.
      const restMs = restsPerPiece * (clock.monotonicMs() - sinceMs);
      await delay(clock, Math.min(pauseMsMax, Math.max(restMs, (bytes * 1000) / rate.bytesPerSecond)));
      sinceMs = clock.monotonicMs();
      return !this.#isStopped;
    };
    const isAborted = await findAllAborted(driver, throttle).catch(ignoreLogFault);
    if (isAborted === undefined) return false;
    const outcome = await log.compaction
      .run({
        plan,
        nowMs: clock.wallMs(),
        keyBytesMax: rate.keyBytesMax,
        secret: { low: random.integerBelow(wordsCount) | 0, high: random.integerBelow(wordsCount) | 0 },
        remembered: new Set(
          view.producerTable.producers.flatMap(({ batches }) => batches.map(({ baseOffset }) => baseOffset)),
        ),
        isAborted,
        throttle,
      })
      .catch(ignoreLogFault);
    if (outcome !== undefined) logOutcome(eventLog, { ...key }, outcome);
    if (outcome?.type === 'compacted' && outcome.unreadable.length === 0)
      driver.submit({ type: 'compacted', upTo: outcome.upTo });
    return outcome?.type === 'compacted' && outcome.upTo < plan.upTo;
  }
}

/** The data that the compactor uses to decide whether the log of a replica needs compaction. */
export interface CompactableReplica {
  readonly key: TopicIdPartition;
  readonly view: {
    readonly metadata: { readonly inSync: readonly unknown[]; readonly replicas: readonly unknown[] } | undefined;
    readonly lastStableOffset: Offset;
  };
  readonly log: {
    readonly failure: unknown;
    readonly damaged: readonly unknown[];
    readonly compaction: { readonly summary: Omit<CompactableLog, 'below' | 'isHeldByAll'> };
  };
}

/** Returns undefined if the topic is not compacted, or if the log has failed or is damaged. */
export function compactionPlanFor(
  { key, view, log }: CompactableReplica,
  image: MetadataImage,
  nowMs: number,
): CompactionPlan | undefined {
  const rule = compactionPolicyOf(image, key);
  const { metadata, lastStableOffset } = view;
  if (rule === undefined || metadata === undefined || log.failure !== undefined || log.damaged.length > 0)
    return undefined;
  const isHeldByAll = metadata.inSync.length === metadata.replicas.length;
  return planCompaction(rule, { ...log.compaction.summary, below: lastStableOffset, isHeldByAll }, nowMs);
}

function logOutcome(eventLog: EventLog, key: Readonly<Record<string, unknown>>, outcome: CompactionOutcome): void {
  if (outcome.type === 'interrupted')
    eventLog.emit('debug', 'interrupted the compaction of a log', { ...key, why: outcome.why });
  if (outcome.type === 'disk-refused')
    eventLog.emit('warn', 'could not compact a log; the broker will retry', { ...key, cause: String(outcome.cause) });
  if (outcome.type !== 'compacted') return;
  const { upTo, bytesBefore, bytesAfter, unreadable, oversized } = outcome;
  eventLog.emit('debug', 'compacted a log', { ...key, upTo, bytesBefore, bytesAfter });
  for (const { firstOffset, lastOffset, why } of unreadable)
    eventLog.emit('warn', 'compaction kept unreadable records', { ...key, firstOffset, lastOffset, why });
  for (const baseOffset of oversized)
    eventLog.emit(
      'warn',
      'compaction left a batch unchanged, because the rewritten batch would be too large; later tombstones may not expire',
      {
        ...key,
        baseOffset,
      },
    );
}
