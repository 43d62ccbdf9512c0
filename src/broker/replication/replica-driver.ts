/**
 * Driver of one replica. It passes requests, messages, metadata and time to the partition core. It also performs the
 * effects that the core returns, such as appends to the log and messages to other brokers.
 */
import { assert, InvariantError, type FaultError } from '../../base/assert.ts';
import type { BrokerId, TopicIdPartition } from '../../base/ids.ts';
import { leaderEpoch, offset, type BrokerEpoch, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import { ok, type Result } from '../../base/result.ts';
import type { Semaphore } from '../../base/semaphore.ts';
import {
  Driver,
  driverLimitsDefault,
  watched,
  type Outcome,
  type Schedule,
  type StepWatch,
  type SubmitProblem,
} from '../../drive/driver.ts';
import type { InSyncProposal, PartitionEffect, PartitionEvent, ResetEffect } from '../../partition/events.ts';
import type { PartitionMetadata } from '../../partition/metadata.ts';
import { Partition } from '../../partition/partition.ts';
import { encodeProducers, type ProducerTable } from '../../partition/producer-state.ts';
import type { PartitionView } from '../../partition/view.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import { isPlaceholder, placeholderBatch } from '../../record/compaction.ts';
import { BatchHeader } from '../../record/header.ts';
import type { LogDisk } from '../../storage/log/disk.ts';
import type { PartitionLog } from '../../storage/log/log.ts';
import type { LogSettings, OpenProblem } from '../../storage/log/settings.ts';
import { storedBatch } from '../../storage/segment/batch.ts';
import type { ControllerClient } from '../controller-client.ts';
import { ReplicaRepair } from '../maintenance/repair.ts';
import {
  ignoreLogFault,
  openReplica,
  replayProducers,
  type OpenedReplica,
  type ReopenState,
  type ReplicaOptions,
} from './open-replica.ts';
import type { ReplicaPeers } from './protocol.ts';
import { ReplicaPushes, type AppendStats } from './replica-pushes.ts';
import { ReplicaRequests } from './replica-requests.ts';
import { UnflushedMarker } from './unflushed-marker.ts';

type LatestEvent = Extract<
  PartitionEvent,
  { type: 'log-moved' | 'log-failed' | 'damage-found' | 'read-failed' | 'repaired' | 'metadata' }
>;

export class LatestEventQueue {
  readonly #clock: Pick<Clock, 'callSoon'>;
  readonly #submit: (event: PartitionEvent) => Result<void, SubmitProblem>;
  /** Events that did not fit into the driver's queue, oldest first. Only the latest event of each type is kept. */
  readonly #pending = new Map<LatestEvent['type'], LatestEvent>();

  constructor(clock: Pick<Clock, 'callSoon'>, submit: (event: PartitionEvent) => Result<void, SubmitProblem>) {
    this.#clock = clock;
    this.#submit = submit;
  }

  submit(event: LatestEvent): void {
    // This fast path comes first, because `submit` runs for every batch, and the map of pending events is normally
    // empty.
    if (this.#pending.size === 0) {
      const submitted = this.#submit(event);
      if (submitted.ok || submitted.problem === 'stopped') return;
      this.#retryLater();
    }
    // Deleting the old entry moves the event to the end of the map, so the core receives the pending events in the
    // order in which they happened. For example, if the log finds new damage after a repair, the core first receives
    // the event for the repair.
    this.#pending.delete(event.type);
    this.#pending.set(event.type, event);
  }

  #retryLater(): void {
    this.#clock.callSoon(() => {
      for (const [type, event] of this.#pending) {
        const submitted = this.#submit(event);
        if (!submitted.ok && submitted.problem === 'queue-full') return this.#retryLater();
        this.#pending.delete(type);
      }
    });
  }
}

/**
 * Removes all records at or above the offset `end`. The promise resolves when the remaining log is durable. After
 * compaction, the offset `end` can lie within a placeholder batch, which replaces several removed batches. In that
 * case, the function replaces the placeholder with a shorter one that ends at `end`.
 */
async function truncateLog(log: PartitionLog, end: Offset): Promise<void> {
  const placeholder = await findPlaceholderAt(log, end);
  const newEnd = await log.truncate(end);
  if (newEnd === end) return;
  assert(placeholder !== undefined && newEnd < end, 'a log must be truncated only at a batch boundary', {
    end,
    newEnd,
  });
  await log.append([storedBatch(placeholderBatch({ ...placeholder, baseOffset: newEnd, nextOffset: end }))]);
  await log.flush();
}

async function findPlaceholderAt(
  log: PartitionLog,
  end: Offset,
): Promise<{ readonly leaderEpoch: LeaderEpoch; readonly maxTimestampMs: number } | undefined> {
  if (end <= log.localLogStartOffset) return undefined;
  const read = await log.read({ from: offset(end - 1), bytesMax: 1, check: 'whole' }).catch(ignoreLogFault);
  // An unreadable or missing batch does not count as a compaction placeholder.
  if (read?.ok !== true || read.value.ownedBytes.length === 0) return undefined;
  const header = new BatchHeader(read.value.ownedBytes);
  if (!isPlaceholder(header) || header.nextOffset <= end) return undefined;
  return { leaderEpoch: header.leaderEpoch as LeaderEpoch, maxTimestampMs: header.maxTimestampMs };
}

const logMessages = {
  'became-leader': ['info', 'became the leader of a partition'],
  'became-follower': ['info', 'became a follower of a partition'],
  'became-idle': ['debug', 'stopped replicating a partition'],
  'leadership-established': ['debug', 'the leader has determined the high watermark and can serve requests'],
  'possible-loss': ['error', 'records of a partition may be lost because of an unclean leader election'],
  'push-refused': ['warn', 'rejected batches from the leader: their offsets or leader epochs do not continue the log'],
  'message-rejected': ['error', 'rejected an invalid message from another replica'],
  'placement-rejected': ['info', 'ignored a message that belongs to an earlier or later assignment of a replica'],
  'report-replica-failure': ['warn', 'the replica has failed: another replica should lead the partition'],
} as const;

type LoggedEffect = Extract<PartitionEffect, { type: keyof typeof logMessages }>;

function logPartitionEvent(eventLog: EventLog, key: TopicIdPartition, { type, ...facts }: LoggedEffect): undefined {
  const [level, message] = logMessages[type];
  eventLog.emit(level, message, { ...key, ...facts });
}

export type PartitionWatch = StepWatch<PartitionView, PartitionEvent, PartitionEffect>;

export interface ReplicaDriverOptions extends ReplicaOptions {
  readonly key: TopicIdPartition;
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly disk: LogDisk;
  readonly path: string;
  readonly settings: LogSettings;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly peers: ReplicaPeers;
  readonly controller: ControllerClient;
  readonly repairLimit: Semaphore;
  readonly appendStats: AppendStats;
  readonly watch?: PartitionWatch | undefined;
  /** Called when the log has failed. After that, the replica no longer takes part in replication. */
  readonly onLogFailed: () => void;
  readonly onBug: (bug: unknown) => void;
}

const immediately: Schedule = { kind: 'now' };
/**
 * The leader epoch that the broker sends in a failure report with the reason `repaired`. The controller accepts any
 * leader epoch in these reports.
 */
export const leaderEpochZero = leaderEpoch(0);
const logLane: Schedule = { kind: 'lane', lane: 'log' };
/** After a restart, the broker replays at most this number of bytes to rebuild the producer state. */
const producerSnapshotIntervalBytes = 256 * 1024 * 1024;

export class ReplicaDriver {
  readonly key: TopicIdPartition;
  readonly requests: ReplicaRequests;
  readonly #options: ReplicaDriverOptions;
  readonly #partition: Partition;
  readonly #driver: Driver<PartitionEvent, PartitionEffect>;
  readonly #latestEvents: LatestEventQueue;
  readonly #pushes: ReplicaPushes;
  readonly repair: ReplicaRepair;
  readonly log: PartitionLog;
  readonly unflushedMarker: UnflushedMarker;
  #timer: { readonly timer: Timer; readonly atMs: number } | undefined;
  /**
   * The log and the partition core both count the truncations of the log (`generation`), but the log counts a reset as
   * two truncations. This field is the difference between the two counts.
   */
  #generationGap = 0;
  #appendedBytes = 0;
  #hasFailed = false;
  #isOver = false;

  private constructor(options: ReplicaDriverOptions, partition: Partition, { log, hasUnflushedMarker }: OpenedReplica) {
    this.key = options.key;
    this.#options = options;
    this.#partition = partition;
    this.log = log;
    const { clock, onBug } = options;
    this.#driver = new Driver({
      machine: watched(partition, options.watch),
      schedule: scheduleOf,
      perform: (effect) => this.#perform(effect),
      onFatal: onBug,
      clock,
      limits: driverLimitsDefault,
    });
    this.#latestEvents = new LatestEventQueue(clock, (event) => this.submit(event));
    const readOptions = {
      disk: options.disk,
      log,
      view: partition.view,
      onDamage: (from: Offset, to: Offset) => this.onDamage(from, to),
      onReadFailed: (cause: unknown) => this.#onReadFailed(cause),
    };
    this.requests = new ReplicaRequests({ ...options, ...readOptions, submit: (event) => this.submit(event).ok });
    this.#pushes = new ReplicaPushes({ ...options, ...readOptions });
    this.unflushedMarker = new UnflushedMarker({
      disk: options.disk.disk,
      folder: options.path,
      exists: hasUnflushedMarker,
      log,
      view: partition.view,
      onMetadata: (metadata) => this.#latestEvents.submit({ type: 'metadata', metadata }),
      onFault: (cause) => (cause instanceof InvariantError ? onBug(cause) : this.logFailed()),
    });
    this.repair = new ReplicaRepair({
      ...options,
      log,
      view: partition.view,
      onDiverged: (from, leaderEpoch) => this.submit({ type: 'damage-diverged', from, leaderEpoch }),
      onRepaired: (producers) => this.#latestEvents.submit({ type: 'repaired', epochs: log.epochs, producers }),
      onReadFailed: readOptions.onReadFailed,
    });
  }

  static async open(options: ReplicaDriverOptions): Promise<Result<ReplicaDriver, OpenProblem>> {
    const { disk, path, clock, settings, brokerId, brokerEpoch, limits } = options;
    // The driver does not exist yet while the log opens. It misses no call of `onProgress`: a newly opened log is
    // already durable and has no progress to report.
    const opened: { driver?: ReplicaDriver } = {};
    const replica = await openReplica(options, {
      on: disk,
      path,
      clock,
      settings,
      onProgress: () => opened.driver?.onLogAdvanced(),
      onFault: (fault) => opened.driver?.onFault(fault),
      onDamage: ({ from, to }) => opened.driver?.onDamage(from, to),
    });
    if (!replica.ok) return replica;
    const partition = new Partition({
      brokerId,
      brokerEpoch,
      reopened: options.reopenState?.reopened,
      limits,
      log: replica.value.openedLog,
      nowMs: clock.monotonicMs(),
    });
    opened.driver = new ReplicaDriver(options, partition, replica.value);
    return ok(opened.driver);
  }

  get view(): PartitionView {
    return this.#partition.view;
  }

  get reopenState(): ReopenState {
    const { reopenState: reopened, highWatermark } = this.view;
    return { reopened, written: this.log.position.written, highWatermark };
  }

  onMetadata(metadata: PartitionMetadata): void {
    this.unflushedMarker.onMetadata(metadata);
    if (this.view.role !== 'leader') this.#pushes.onLeadershipEnded();
  }

  /** If the event queue is full, the driver drops the event, because peers repeat lost messages. */
  submit(event: PartitionEvent): Result<void, SubmitProblem> {
    return this.#driver.submit(event);
  }

  onDamage(from: Offset, to: Offset): void {
    this.#latestEvents.submit({ type: 'damage-found', from, to });
  }

  /**
   * Handles a fault of the log. If the log only failed to remove unused files, it continues to work. The broker removes
   * these files at its next start.
   */
  onFault(fault: FaultError): void {
    if (this.log.failure !== undefined) this.logFailed();
    else
      this.#options.eventLog.emit('warn', 'could not remove files that a log no longer uses', {
        ...this.key,
        ...fault.facts,
      });
  }

  logFailed(): void {
    if (this.#hasFailed || this.#isOver) return;
    this.#hasFailed = true;
    this.#latestEvents.submit({ type: 'log-failed' });
    this.#options.onLogFailed();
  }

  /** A read error does not stop the broker, because the other logs and the appends to this log may still work. */
  #onReadFailed(cause: unknown): void {
    if (cause instanceof InvariantError) return this.#options.onBug(cause);
    this.#options.eventLog.emit('error', 'could not read records from a log', { ...this.key, cause: String(cause) });
    this.#latestEvents.submit({ type: 'read-failed' });
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    this.#timer?.timer.cancel();
    this.#pushes.close();
    this.repair.stop();
    await this.#driver.stop();
    await this.unflushedMarker.end();
    this.requests.close();
    try {
      if (this.log.failure === undefined) await this.log.saveProducerSnapshot(() => this.#encodeProducers());
      await this.log.close();
    } catch (cause) {
      if (cause instanceof InvariantError) throw cause;
      this.#options.eventLog.emit('warn', 'could not close a log cleanly', { ...this.key, cause: String(cause) });
    }
  }

  onLogAdvanced(): void {
    if (this.#isOver || this.#hasFailed) return;
    const { generation, written, durable } = this.log.position;
    this.#latestEvents.submit({ type: 'log-moved', generation: generation + this.#generationGap, written, durable });
  }

  #perform(effect: PartitionEffect): Outcome<PartitionEvent> {
    const { peers, key, eventLog, controller } = this.#options;
    switch (effect.type) {
      case 'append':
        this.#append(effect);
        return undefined;
      case 'truncate':
        return this.#callLog(() => this.#truncate(effect));
      case 'reset':
        return this.#callLog(() => this.#reset(effect));
      case 'write-log-start':
        return this.#callLog(async () => {
          await this.log.advanceLogStart(effect.logStartOffset);
          return { type: 'log-start-written', logStartOffset: effect.logStartOffset };
        });
      case 'delete-below':
        return this.#callLog(async () => {
          const generation = this.log.position.generation + this.#generationGap;
          await this.log.advanceLocalLogStart(effect.logStartOffset, (logStartOffset) =>
            encodeProducers(this.view.producersBelow(logStartOffset)),
          );
          return { type: 'dropped', generation, localLogStartOffset: this.log.localLogStartOffset };
        });
      case 'send':
        if (effect.message.type !== 'push') peers.send(effect.to, key, effect.message);
        else return this.#pushes.sendPositions(effect.to, effect.message);
        return undefined;
      case 'push':
        return this.#pushes.push(effect);
      case 'propose-in-sync':
        return this.#propose(effect.proposal);
      case 'report-replica-failure': {
        const { leaderEpoch } = this.view.metadata ?? {};
        if (leaderEpoch !== undefined) controller.reportFailure({ key, leaderEpoch, reason: effect.reason });
        return logPartitionEvent(eventLog, key, effect);
      }
      case 'replica-recovered':
        controller.reportFailure({
          key,
          leaderEpoch: this.view.metadata?.leaderEpoch ?? leaderEpochZero,
          reason: 'repaired',
        });
        return undefined;
      case 'repair':
        this.repair.start();
        return undefined;
      case 'wake':
        this.#scheduleTick(effect.atMs);
        return undefined;
      default:
        if (!('requestId' in effect)) return logPartitionEvent(eventLog, key, effect);
        this.requests.onRequestEnded(effect);
        return undefined;
    }
  }

  /**
   * The log reports its progress and its failures through callbacks, so the driver ignores the result of the append.
   */
  #append({ batches, awaited }: Extract<PartitionEffect, { type: 'append' }>): void {
    const written = this.log.append(batches, awaited).catch(() => {});
    this.#pushes.onAppending(batches, written);
    this.#appendedBytes += this.#options.appendStats.add(batches, this.#pushes.catchUpFollowers);
    if (this.#appendedBytes < producerSnapshotIntervalBytes) return;
    this.#appendedBytes = 0;
    this.log.saveProducerSnapshot(() => this.#encodeProducers()).catch(() => {});
  }

  /**
   * Returns undefined while the log is being truncated, because the producer state may still contain the truncated
   * batches.
   */
  #encodeProducers(): Uint8Array | undefined {
    const { view } = this;
    if (view.isTruncating || view.logEndOffset !== this.log.logEndOffset) return undefined;
    return encodeProducers(view.producerTable);
  }

  async #callLog(call: () => Promise<PartitionEvent>): Promise<PartitionEvent | undefined> {
    try {
      return await call();
    } catch (cause) {
      if (cause instanceof InvariantError) throw cause;
      this.logFailed();
      return undefined;
    }
  }

  async #truncate({ generation, end }: Extract<PartitionEffect, { type: 'truncate' }>): Promise<PartitionEvent> {
    await truncateLog(this.log, end);
    return this.#onTruncated(generation, await replayProducers(this.log, this.#options.limits));
  }

  async #reset({ generation, logStartOffset, producers }: ResetEffect): Promise<PartitionEvent> {
    const { log } = this;
    // `resetTo` requires a start offset outside the current log. If the start offset is inside the current log, the
    // driver first removes all records.
    if (logStartOffset >= log.localLogStartOffset && logStartOffset < log.logEndOffset)
      await log.truncate(log.localLogStartOffset);
    await log.resetTo(logStartOffset, encodeProducers(producers));
    return this.#onTruncated(generation, producers);
  }

  #onTruncated(generation: number, producers: ProducerTable): PartitionEvent {
    this.#generationGap = generation - this.log.position.generation;
    return { type: 'log-truncated', generation, producers };
  }

  async #propose(proposal: InSyncProposal): Promise<PartitionEvent> {
    const outcome = await this.#options.controller.proposeInSync({ key: this.key, proposal });
    return { type: 'in-sync-proposal-ended', partitionEpoch: proposal.partitionEpoch, outcome };
  }

  #scheduleTick(atMs: number): void {
    if (this.#isOver || (this.#timer !== undefined && this.#timer.atMs <= atMs)) return;
    const { clock } = this.#options;
    this.#timer?.timer.cancel();
    const timer = clock.callAfterMs(Math.max(0, Math.ceil(atMs - clock.monotonicMs())), () => {
      this.#timer = undefined;
      const ticked = this.submit({ type: 'tick', nowMs: clock.monotonicMs() });
      if (!ticked.ok && ticked.problem === 'queue-full') this.#scheduleTick(atMs + 1);
    });
    this.#timer = { timer, atMs };
  }
}

function scheduleOf({ type }: PartitionEffect): Schedule {
  return type === 'truncate' || type === 'reset' || type === 'write-log-start' || type === 'delete-below'
    ? logLane
    : immediately;
}
