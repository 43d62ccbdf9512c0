/**
 * Repairs a damaged replica with batches from other replicas, and reads local batches for the repair of replicas on
 * other brokers.
 */
import { FaultError } from '../../base/assert.ts';
import type { BrokerId, TopicIdPartition } from '../../base/ids.ts';
import type { LeaderEpoch, Offset } from '../../base/positions.ts';
import { ReadBuffer } from '../../base/read-buffer.ts';
import type { Semaphore } from '../../base/semaphore.ts';
import type { ReadBatchesResponse } from '../../partition/messages.ts';
import type { PartitionLimits } from '../../partition/options.ts';
import type { ProducerTable } from '../../partition/producer-state.ts';
import type { PartitionView } from '../../partition/view.ts';
import { delay, type Clock } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { PartitionLog } from '../../storage/log/log.ts';
import type { RepairOutcome } from '../../storage/log/repair.ts';
import type { DamagedRange } from '../../storage/segment/segment.ts';
import { ignoreLogFault, replayProducers } from '../replication/open-replica.ts';
import { readBatchesBytesMax, type ReplicaPeers } from '../replication/protocol.ts';

export interface LogRepairerOptions {
  readonly key: TopicIdPartition;
  readonly log: PartitionLog;
  readonly eventLog: EventLog;
  /** The other brokers that have a replica of the partition. The leader comes first. */
  readonly sources: () => readonly BrokerId[];
  readonly read: (from: BrokerId, offset: Offset) => Promise<ReadBatchesResponse | undefined>;
  /**
   * Called if this replica has diverged from the leader: at the offset `from`, the leader has no batch, or a different
   * batch.
   */
  readonly onDiverged: (from: Offset, leaderEpoch: LeaderEpoch) => void;
}

const repairReadBytes = 1024 * 1024;

/**
 * Result of one pass through the damaged log. `progress` means that the pass repaired a part of the log or found more
 * damage.
 */
type RepairPass = 'complete' | 'progress' | 'no-progress';

export class LogRepairer {
  readonly #options: LogRepairerOptions;
  #isStopped = false;
  #isRead = false;

  constructor(options: LogRepairerOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#isStopped = true;
  }

  async runPass(): Promise<RepairPass> {
    const { log } = this.#options;
    const before = log.damaged;
    if (before.length === 0) this.#isRead = (await this.#readAll()) || this.#isRead;
    const [range] = log.damaged;
    if (range === undefined) return this.#isRead ? 'complete' : 'no-progress';
    // At this point, the damaged ranges of the log are known. The repair is complete when these ranges are repaired,
    // even if the disk returns an error during the final read of the whole log.
    this.#isRead = true;
    return (await this.#repairFrom(range)) || before !== log.damaged ? 'progress' : 'no-progress';
  }

  #isOver(): boolean {
    return this.#isStopped || this.#options.log.failure !== undefined;
  }

  /** Reads the whole log to find damage. Returns false if the disk returned an error. */
  async #readAll(): Promise<boolean> {
    const { log } = this.#options;
    const buffer = new ReadBuffer();
    for (let from = log.localLogStartOffset; from < log.logEndOffset && !this.#isOver();) {
      try {
        const read = await log.read({ from, bytesMax: repairReadBytes, check: 'whole', into: buffer });
        if (read.ok && read.value.nextOffset === from) return true;
        if (read.ok) from = read.value.nextOffset;
        else from = read.problem.type === 'damaged' ? read.problem.range.to : log.localLogStartOffset;
      } catch (cause) {
        if (!(cause instanceof FaultError)) throw cause;
        return false;
      }
    }
    return true;
  }

  async #repairFrom(range: DamagedRange): Promise<boolean> {
    const { key, log, eventLog, sources, read } = this.#options;
    const isEndUnknown = log.isEndUnknown(range);
    for (const source of sources()) {
      if (this.#isOver()) return false;
      let leaderEpoch: LeaderEpoch | undefined;
      const outcome = await log.repair(range, async (from) => {
        const batches = await read(source, from);
        leaderEpoch = batches?.leaderEpoch;
        return isEndUnknown && leaderEpoch === undefined ? undefined : batches?.ownedBatches;
      });
      if (outcome.type === 'changed') return true;
      if (outcome.type === 'repaired') {
        eventLog.emit('warn', 'repaired a damaged part of a log with data from another replica', {
          ...key,
          from: range.from,
          to: range.to,
          source,
        });
        return true;
      }
      if (outcome.type !== 'no-answer')
        eventLog.emit('debug', 'could not repair a damaged part of a log', { ...key, ...range, source, end: outcome });
      const divergedAt = findDivergence(outcome, range.from);
      if (divergedAt !== undefined && leaderEpoch !== undefined) this.#options.onDiverged(divergedAt, leaderEpoch);
    }
    return false;
  }
}

/**
 * Returns the first offset at which the other replica has no batch, or a different batch. If the other replica is the
 * leader, the local batches at or above this offset were never committed. If the other replica is a follower, a missing
 * batch proves nothing, because a follower may lack committed batches.
 */
function findDivergence(outcome: RepairOutcome, from: Offset): Offset | undefined {
  if (outcome.type === 'no-bytes') return outcome.at === from ? from : undefined;
  if (outcome.type !== 'refused') return undefined;
  const { problem } = outcome;
  if (problem.type === 'diverged') return problem.at;
  if (problem.type === 'other-epoch') return problem.baseOffset === from ? from : undefined;
  return problem.type === 'does-not-fit' && problem.at === from ? from : undefined;
}

export interface ReplicaRepairOptions extends Omit<LogRepairerOptions, 'sources' | 'read'> {
  readonly brokerId: BrokerId;
  readonly view: PartitionView;
  readonly limits: PartitionLimits;
  readonly peers: ReplicaPeers;
  readonly clock: Clock;
  readonly repairLimit: Semaphore;
  readonly onRepaired: (producers: ProducerTable) => void;
  readonly onReadFailed: (cause: unknown) => void;
  readonly onBug: (bug: unknown) => void;
}

const truncationPollMs = 10;
const retryMsMin = 500;
const retryMsMax = 30_000;
const scrubReadBytes = 256 * 1024;

export class ReplicaRepair {
  readonly #options: ReplicaRepairOptions;
  #running: LogRepairer | undefined;
  #isOver = false;

  constructor(options: ReplicaRepairOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#running !== undefined || this.#isOver) return;
    const { key, peers, onBug } = this.#options;
    const repairer = new LogRepairer({
      ...this.#options,
      sources: () => this.#otherReplicas(),
      read: (broker, from) => peers.readBatches(broker, key, from),
    });
    this.#running = repairer;
    this.#run(repairer).catch(onBug);
  }

  stop(): void {
    this.#isOver = true;
    this.#running?.stop();
  }

  /**
   * Reads batches for the repair of a replica on another broker. Returns undefined if this replica cannot read the
   * batches.
   */
  async readForPeer(from: Offset): Promise<ReadBatchesResponse | undefined> {
    const { log, view } = this.#options;
    const leaderEpoch = view.isEstablished ? view.leaderEpoch : undefined;
    if (from >= log.logEndOffset) return { ownedBatches: new Uint8Array(0), leaderEpoch };
    try {
      const read = await log.read({ from, bytesMax: readBatchesBytesMax, check: 'whole' });
      return read.ok ? { ownedBatches: read.value.ownedBytes, leaderEpoch } : undefined;
    } catch (cause) {
      this.#reportReadFailure(cause);
      return undefined;
    }
  }

  get logEndOffset(): Offset {
    return this.#options.log.logEndOffset;
  }

  async scrub(
    position: Offset | undefined,
    buffer: ReadBuffer,
  ): Promise<{ readonly next: Offset; readonly bytes: number } | undefined> {
    const { log } = this.#options;
    const from = position === undefined || position < log.localLogStartOffset ? log.localLogStartOffset : position;
    if (this.#isOver || this.#running !== undefined || log.failure !== undefined || from >= log.logEndOffset)
      return undefined;
    try {
      const read = await log.read({ from, bytesMax: scrubReadBytes, check: 'whole', into: buffer });
      if (!read.ok) return read.problem.type === 'damaged' ? { next: read.problem.range.to, bytes: 0 } : undefined;
      const { nextOffset: next, ownedBytes } = read.value;
      return next === from ? undefined : { next, bytes: ownedBytes.length };
    } catch (cause) {
      this.#reportReadFailure(cause);
      return undefined;
    }
  }

  /** Reports a read error. Errors that occur while the log is being closed are normal, and are not reported. */
  #reportReadFailure(cause: unknown): void {
    if (!this.#isOver) this.#options.onReadFailed(cause);
  }

  /**
   * Repairs the log of this replica. Only a limited number of repairs run at the same time. After each attempt, this
   * repair lets other repairs run. Otherwise, a repair that cannot succeed would block the repairs of other logs.
   */
  async #run(repairer: LogRepairer): Promise<void> {
    const { clock, repairLimit, onRepaired } = this.#options;
    let waitMs = retryMsMin;
    while (this.#canContinue()) {
      const pass = await repairLimit.run(async () =>
        this.#canContinue() ? repairer.runPass().catch(ignoreLogFault) : undefined,
      );
      const producers = pass === 'complete' ? await this.#replay().catch(ignoreLogFault) : undefined;
      if (producers !== undefined && this.#canContinue()) {
        this.#running = undefined;
        return onRepaired(producers);
      }
      if (pass === 'progress') waitMs = retryMsMin;
      else {
        await delay(clock, waitMs);
        waitMs = Math.min(2 * waitMs, retryMsMax);
      }
    }
    this.#running = undefined;
  }

  /** A repair needs another replica, so this method returns false if the partition has only one replica. */
  #canContinue(): boolean {
    const { log, view } = this.#options;
    const isAlone = view.metadata?.replicas.length === 1 && view.failure === undefined;
    return !this.#isOver && log.failure === undefined && !isAlone;
  }

  /** Rebuilds the producer table from the repaired log. Returns undefined if a part of the log still cannot be read. */
  async #replay(): Promise<ProducerTable | undefined> {
    const { log, view, limits, clock } = this.#options;
    // The replay waits until pending appends and truncations have finished, because they change the batches of the log.
    await log.flush();
    while (view.isTruncating && this.#canContinue()) await delay(clock, truncationPollMs);
    const producers = await replayProducers(log, limits);
    return log.damaged.length === 0 ? producers : undefined;
  }

  #otherReplicas(): readonly BrokerId[] {
    const { view, brokerId } = this.#options;
    const { leader, replicas = [] } = view.metadata ?? {};
    const others = replicas.map((replica) => replica.brokerId).filter((id) => id !== brokerId);
    return others.sort((left, right) => Number(right === leader) - Number(left === leader));
  }
}
