/**
 * Manages all replicas of a broker: opens, updates and removes them as the committed metadata requires, and finds them
 * for requests.
 */
import { assert, FaultError } from '../base/assert.ts';
import { topicIdPartitionText, type BrokerId, type DirectoryId, type TopicIdPartition } from '../base/ids.ts';
import { offset, type BrokerEpoch, type Offset } from '../base/positions.ts';
import { Semaphore } from '../base/semaphore.ts';
import { configKey, topicsWithChangedConfigs, type MetadataDelta, type MetadataImage } from '../metadata/image.ts';
import type { PartitionMessage, ReadBatchesResponse } from '../partition/messages.ts';
import { defaultPartitionLimits, type PartitionLimits } from '../partition/options.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Disk } from '../ports/disk.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import { LogDisk, removeDeletedLogs, removeLog, type LogRemovalOptions } from '../storage/log/disk.ts';
import { isOutOfSpace, logSettingsDefault } from '../storage/log/settings.ts';
import { BrokerCheckpoint } from './checkpoint.ts';
import type { ControllerClient } from './controller-client.ts';
import { LogCompactor, type CompactionRate } from './maintenance/compactor.ts';
import { applyRetention } from './maintenance/retention.ts';
import { LogScrubber, type ScrubRate } from './maintenance/scrubber.ts';
import {
  findPartition,
  findPlacement,
  logFolderName,
  logSettings,
  parseLogFolderName,
  replicaMetadata,
  type BrokerQuorum,
  type ReplicaLogId,
} from './metadata.ts';
import { replicaLogInfo } from './metrics.ts';
import type { PartitionHandle, PartitionHandles, PartitionUnavailable, ReplicaLogInfo } from './partition-handles.ts';
import { logCloseReason, logCloseReasons, type ClosedLog } from './replication/open-replica.ts';
import type { ReplicaPeerEvents, ReplicaPeers } from './replication/protocol.ts';
import { leaderEpochZero, ReplicaDriver, type PartitionWatch } from './replication/replica-driver.ts';
import { AppendStats } from './replication/replica-pushes.ts';

function logRecovery(eventLog: EventLog, { key, log: { report, logEndOffset } }: ReplicaDriver): void {
  if (report.dropped !== undefined)
    eventLog.emit('warn', 'removed incomplete records from the end of a log', { ...key, ...report.dropped });
  if (report.lostStart !== undefined)
    eventLog.emit('error', 'the first segments of a log are missing', { ...key, ...report.lostStart });
  for (const { from, to } of report.damaged)
    eventLog.emit('error', 'found damaged records in a log', { ...key, from, to });
  eventLog.emit('debug', 'opened a log', { ...key, logEnd: logEndOffset, scannedBytes: report.scannedBytes });
}

/**
 * Maximum number of partitions for which the broker keeps messages until the replica is open. The limit is needed
 * because some replicas may never open. Above the limit, the broker drops the messages of the partition that has waited
 * longest.
 */
const partitionsMax = 10_000;

/**
 * Keeps the latest message from each peer while the log of a replica is not open yet. If the broker dropped these
 * messages, the peers would repeat them only after a timeout. This timeout would delay the first write to a new topic,
 * and all writes after a restart.
 */
class EarlyMessages {
  readonly #byPartition = new Map<string, Map<BrokerId, PartitionMessage>>();

  add(from: BrokerId, key: TopicIdPartition, message: PartitionMessage): void {
    const name = topicIdPartitionText(key);
    const messages = this.#byPartition.get(name) ?? new Map<BrokerId, PartitionMessage>();
    messages.set(from, message);
    this.#byPartition.set(name, messages);
    const [oldest] = this.#byPartition.keys();
    if (this.#byPartition.size > partitionsMax && oldest !== undefined) this.#byPartition.delete(oldest);
  }

  take(key: TopicIdPartition): Iterable<readonly [from: BrokerId, message: PartitionMessage]> {
    const name = topicIdPartitionText(key);
    const messages = this.#byPartition.get(name) ?? [];
    this.#byPartition.delete(name);
    return messages;
  }

  /**
   * Call this method after the connection to the broker `from` was lost. The stored messages of that broker belong to
   * replication sessions that have ended.
   */
  dropFrom(from: BrokerId): void {
    for (const messages of this.#byPartition.values()) messages.delete(from);
  }
}

export interface MaintenanceRates {
  readonly scrub: ScrubRate;
  readonly compaction: CompactionRate;
}

export interface ReplicaManagerOptions {
  readonly brokerId: BrokerId;
  /**
   * Epoch of the current registration of this broker. The metadata of this process already contains the registration.
   */
  readonly brokerEpoch: BrokerEpoch;
  readonly directory: DirectoryId;
  readonly disk: Disk;
  readonly folder: string;
  readonly quorum: Pick<BrokerQuorum, 'image' | 'onChange'>;
  readonly peers: ReplicaPeers;
  readonly controller: ControllerClient;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly random: Random;
  readonly maintenanceRates: MaintenanceRates;
  readonly limits?: Partial<PartitionLimits> | undefined;
  readonly watchOf?: (key: TopicIdPartition) => PartitionWatch | undefined;
  /** Called when the broker must stop, because an invariant has failed or a disk may have lost flushed data. */
  readonly onFatal: (fault: unknown) => void;
}

interface HostedReplica extends ReplicaLogId {
  driver: ReplicaDriver | undefined;
  /**
   * The running operation on the log, or undefined if none is running. When the operation ends, the manager applies the
   * newest metadata.
   */
  operation: Promise<void> | undefined;
  isRemoved: boolean;
  hasFailed: boolean;
  closed?: ClosedLog | undefined;
}

const concurrentOpensMax = 8;
const concurrentRepairsMax = 2;
/**
 * The broker writes the first checkpoint soon after its start. Without a checkpoint, the next start has to assume that
 * all logs may be incomplete.
 */
const firstMaintenanceMs = 500;
const maintenanceIntervalMs = 10_000;

export class ReplicaManager implements PartitionHandles, ReplicaPeerEvents {
  readonly #options: ReplicaManagerOptions;
  readonly disk: LogDisk;
  readonly #checkpoint: BrokerCheckpoint;
  readonly #replicas = new Map<string, HostedReplica>();
  readonly #earlyMessages = new EarlyMessages();
  readonly #openLimit = new Semaphore(concurrentOpensMax);
  readonly #repairLimit = new Semaphore(concurrentRepairsMax);
  #unsubscribe: () => void = () => {};
  readonly #scrubber: LogScrubber;
  readonly #compactor: LogCompactor;
  readonly appendStats = new AppendStats();
  #timer: Timer | undefined;
  #isOver = false;

  private constructor(options: ReplicaManagerOptions, checkpoint: BrokerCheckpoint) {
    this.#options = options;
    this.#checkpoint = checkpoint;
    this.disk = new LogDisk(options.disk);
    const { scrub, compaction } = options.maintenanceRates;
    this.#scrubber = new LogScrubber({
      clock: options.clock,
      rate: scrub,
      logs: () => Array.from(this.drivers(), ({ repair }) => repair),
      onBug: options.onFatal,
    });
    this.#compactor = new LogCompactor({
      ...options,
      rate: compaction,
      drivers: () => this.drivers(),
      image: () => options.quorum.image,
      onBug: options.onFatal,
    });
  }

  /** The promise resolves before the replicas are open. */
  static async start(options: ReplicaManagerOptions): Promise<ReplicaManager> {
    const { disk, folder, quorum, brokerEpoch } = options;
    assert(
      quorum.image.revision >= brokerEpoch,
      'the metadata must contain the registration of a broker before the broker opens its replicas',
      {
        revision: quorum.image.revision,
        brokerEpoch,
      },
    );
    await disk.makeFolder(folder);
    const manager = new ReplicaManager(options, await BrokerCheckpoint.open(disk, folder));
    await removeDeletedLogs(manager.#removalOptions, folder);
    for (const name of await disk.list(folder)) {
      const found = parseLogFolderName(name);
      if (found !== undefined) manager.#addReplica(found);
    }
    // The manager subscribes to metadata changes only after it has found all log folders. Otherwise, the manager could
    // create a second log for a replica that still has an old log folder.
    manager.#unsubscribe = quorum.onChange((delta) => manager.#onChange(delta));
    manager.#updateAll(quorum.image);
    manager.#scheduleMaintenance(firstMaintenanceMs);
    manager.#scrubber.start();
    manager.#compactor.start();
    return manager;
  }

  find(key: TopicIdPartition): PartitionHandle | PartitionUnavailable {
    const { image } = this.#options.quorum;
    const replica = this.#replicas.get(topicIdPartitionText(key));
    if (replica?.driver !== undefined && replica.operation === undefined) return replica.driver.requests;
    if (replica?.closed?.reason === 'full') return { type: 'disk-full' };
    if (findPartition(image, key) === undefined) return { type: 'no-such-partition' };
    return findPlacement(image, key, this.#options) === undefined ? { type: 'not-hosted' } : { type: 'opening' };
  }

  *drivers(): IterableIterator<ReplicaDriver> {
    for (const { driver } of this.#replicas.values()) if (driver !== undefined) yield driver;
  }

  *logs(): IterableIterator<ReplicaLogInfo> {
    const { brokerId, quorum, clock } = this.#options;
    const view = { brokerId, image: quorum.image, nowMs: clock.wallMs() };
    for (const driver of this.drivers()) yield replicaLogInfo(driver, view);
  }

  onMessage(from: BrokerId, key: TopicIdPartition, message: PartitionMessage): void {
    // While the disk is full, this broker ignores batches from leaders, because it cannot store them. The controller
    // removes the replicas of this broker from the in-sync replicas.
    if (this.disk.isFull && message.type === 'push') return;
    const driver = this.#replicas.get(topicIdPartitionText(key))?.driver;
    if (driver === undefined) this.#earlyMessages.add(from, key, message);
    else driver.submit({ type: 'message', from, message });
  }

  onLinkLost(broker: BrokerId): void {
    this.#earlyMessages.dropFrom(broker);
    for (const driver of this.drivers()) driver.submit({ type: 'link-lost', broker });
  }

  async readForPeer(key: TopicIdPartition, from: Offset): Promise<ReadBatchesResponse | undefined> {
    return this.#replicas.get(topicIdPartitionText(key))?.driver?.repair.readForPeer(from);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#unsubscribe();
    this.#scrubber.stop();
    this.#compactor.stop();
    for (const { closed } of this.#replicas.values()) closed?.timer.cancel();
    await Promise.all([...this.#replicas.values()].map(async (replica) => replica.operation));
    const highWatermarks = this.#highWatermarks();
    const drivers = [...this.drivers()];
    const areAllOpen = drivers.length === this.#replicas.size;
    await Promise.all(drivers.map((driver) => this.#openLimit.run(() => driver.stop())));
    this.#replicas.clear();
    if (drivers.some(({ log, view }) => !log.wasClosedCleanly || view.mayHaveLostRecords))
      return this.#checkpoint.removeBootId();
    if (!areAllOpen) return;
    await this.#checkpoint.saveHighWatermarks(highWatermarks);
    await this.#checkpoint.saveCleanShutdown();
    this.#options.eventLog.emit('debug', 'closed all logs', { partitions: drivers.length });
  }

  get #removalOptions(): LogRemovalOptions {
    const { clock, eventLog } = this.#options;
    return { on: this.disk, clock, eventLog, delayMs: logSettingsDefault.removalDelayMs };
  }

  #onChange(delta: MetadataDelta): void {
    if (this.#isOver) return;
    const { after, configs } = delta;
    const isForAll = delta.isFromSnapshot || configs.has(configKey({ scope: 'cluster' }));
    if (isForAll || delta.brokers.size > 0) this.#updateAll(after);
    if (isForAll) return;
    for (const topicId of [...delta.topicsCreated, ...topicsWithChangedConfigs(configs, after)])
      for (const partition of after.topics.get(topicId)?.partitions.keys() ?? [])
        this.#updatePartition(after, { topicId, partition });
    for (const [topicId, partitions] of delta.partitions)
      for (const partition of partitions) this.#updatePartition(after, { topicId, partition });
    for (const topicId of delta.topicsDeleted)
      for (const partition of delta.before.topics.get(topicId)?.partitions.keys() ?? [])
        this.#updatePartition(after, { topicId, partition });
  }

  #updateAll(image: MetadataImage): void {
    for (const { key } of this.#replicas.values()) this.#updatePartition(image, key);
    for (const { topicId, partitions } of image.topics.values())
      for (const partition of partitions.keys())
        if (!this.#replicas.has(topicIdPartitionText({ topicId, partition })))
          this.#updatePartition(image, { topicId, partition });
  }

  #updatePartition(image: MetadataImage, key: TopicIdPartition): void {
    const placedAt = findPlacement(image, key, this.#options);
    const known = this.#replicas.get(topicIdPartitionText(key));
    const replica = known ?? (placedAt === undefined ? undefined : this.#addReplica({ key, placedAt }));
    if (replica !== undefined) this.#advance(replica);
  }

  /** Throws an error if two folders contain logs of the same replica. */
  #addReplica({ key, placedAt }: ReplicaLogId): HostedReplica {
    const name = topicIdPartitionText(key);
    if (this.#replicas.has(name))
      throw new FaultError('two folders contain logs of the same replica; move one folder out of the data folder', {
        ...key,
        placedAt,
      });
    const state = { driver: undefined, operation: undefined, isRemoved: false, hasFailed: false };
    const replica: HostedReplica = { key, placedAt, ...state };
    this.#replicas.set(name, replica);
    return replica;
  }

  /** Starts the next operation of a replica, such as opening its log. Only one operation per replica runs at a time. */
  #advance(replica: HostedReplica): void {
    if (replica.operation !== undefined || replica.isRemoved || replica.hasFailed || this.#isOver) return;
    if (replica.closed?.isWaiting === true) return this.#resignClosedLog(replica);
    const { image } = this.#options.quorum;
    if (findPlacement(image, replica.key, this.#options) !== replica.placedAt)
      this.#runExclusive(replica, () => this.#remove(replica, image));
    else if (replica.driver === undefined) this.#runExclusive(replica, () => this.#open(replica, image));
    else this.#updateDriver(replica.driver, image);
  }

  /**
   * Tells the controller that the replica has failed, if this broker is the leader and the log is closed. The
   * controller may have elected this broker before the controller knew that the log was closed.
   */
  #resignClosedLog({ key }: HostedReplica): void {
    const { quorum, brokerId, controller } = this.#options;
    const { leader, leaderEpoch } = findPartition(quorum.image, key) ?? {};
    if (leader !== brokerId || leaderEpoch === undefined) return;
    controller.reportFailure({ key, leaderEpoch, reason: 'log-failed' });
  }

  #runExclusive(replica: HostedReplica, act: () => Promise<void>): void {
    replica.operation = this.#openLimit
      .run(act)
      .catch((cause: unknown) => {
        const reason = logCloseReason(cause);
        if (reason !== undefined)
          return this.#scheduleReopen(replica, { reason, reopenState: replica.closed?.reopenState }, cause);
        replica.hasFailed = true;
        this.#failBroker(cause);
      })
      .then(() => {
        replica.operation = undefined;
        if (replica.isRemoved) this.#updatePartition(this.#options.quorum.image, replica.key);
        else this.#advance(replica);
      });
  }

  #updateDriver(driver: ReplicaDriver, image: MetadataImage): void {
    const metadata = replicaMetadata(image, driver.key);
    assert(metadata !== undefined, 'a local replica must belong to an existing partition', { ...driver.key });
    driver.log.changeSettings(logSettings(image, driver.key));
    driver.onMetadata(metadata);
  }

  async #open(replica: HostedReplica, image: MetadataImage): Promise<void> {
    if (this.#isOver) return;
    const { eventLog, controller, watchOf, limits } = this.#options;
    const { key, placedAt } = replica;
    const settings = logSettings(image, key);
    const opened = await ReplicaDriver.open({
      ...this.#options,
      key,
      placedAt,
      disk: this.disk,
      path: this.#pathOf(replica),
      settings,
      limits: { ...defaultPartitionLimits, ...limits },
      checkpointedHighWatermark: this.#checkpoint.highWatermarks.get(logFolderName(replica)) ?? offset(0),
      // A failed attempt to open the log may have removed incomplete records from the log. The broker therefore does
      // not assume that the log still contains all unflushed writes.
      areUnflushedWritesKept: this.#checkpoint.areUnflushedWritesKept && replica.closed?.reason !== 'unreadable',
      repairLimit: this.#repairLimit,
      appendStats: this.appendStats,
      watch: watchOf?.(key),
      reopenState: replica.closed?.reopenState,
      onLogFailed: () => this.#onLogFailed(replica),
      onBug: this.#options.onFatal,
    });
    if (!opened.ok)
      throw new FaultError('a log was written by a newer release of Odradek; run the newer release', {
        ...key,
        ...opened.problem,
      });
    replica.driver = opened.value;
    if (replica.closed !== undefined) {
      eventLog.emit('info', logCloseReasons[replica.closed.reason].reopened, { ...key });
      // If the log was open earlier in this process, the partition core tells the controller that the replica works
      // again. Otherwise, the replica manager sends this report.
      if (replica.closed.reopenState === undefined)
        controller.reportFailure({ key, leaderEpoch: leaderEpochZero, reason: 'repaired' });
    }
    replica.closed = undefined;
    logRecovery(eventLog, opened.value);
    for (const [from, message] of this.#earlyMessages.take(key))
      opened.value.submit({ type: 'message', from, message });
  }

  /**
   * Removes the log of a replica that is no longer in the metadata (P20). Throws an error if the log is newer than the
   * metadata. This can happen after the quorum was restored from an old backup.
   */
  async #remove(replica: HostedReplica, { revision }: MetadataImage): Promise<void> {
    const { key, placedAt, driver } = replica;
    if (placedAt >= revision)
      throw new FaultError('a log is newer than the metadata; restore the newest metadata', {
        ...key,
        placedAt,
        revision,
      });
    replica.driver = undefined;
    await driver?.stop();
    const { disk, folder, eventLog } = this.#options;
    if ((await disk.list(folder)).includes(logFolderName(replica))) {
      await removeLog(this.#removalOptions, this.#pathOf(replica), { revision });
      eventLog.emit('info', 'removed a log', { ...key, placedAt, revision });
    }
    replica.isRemoved = true;
    this.#replicas.delete(topicIdPartitionText(key));
  }

  /**
   * After a failed write or flush, the contents of the disk are unknown. The broker stops, and examines the log at its
   * next start. The exception is a write that failed because the disk is full: the broker then closes only this log.
   */
  #onLogFailed(replica: HostedReplica): void {
    const { key, driver } = replica;
    const cause = driver?.log.failure;
    if (driver !== undefined && isOutOfSpace(cause)) return this.#closeFullLog(replica, driver);
    this.#failBroker(new FaultError('the log of a partition has failed', { ...key }, cause));
  }

  /**
   * Deletes the saved boot id and stops the broker. With an unchanged boot id, the next start would assume that no
   * unflushed records were lost. But a broken disk can lose records without a reboot.
   */
  #failBroker(fault: unknown): void {
    const giveUp = (): void => this.#options.onFatal(fault);
    this.#checkpoint.removeBootId().then(giveUp, giveUp);
  }

  /**
   * Closes a log after a write has failed on a full disk. The log is opened again when the disk has free space. No data
   * is lost.
   */
  #closeFullLog(replica: HostedReplica, driver: ReplicaDriver): void {
    if (replica.operation !== undefined) return;
    this.#scheduleReopen(replica, { reason: 'full', reopenState: driver.reopenState }, driver.log.failure?.cause);
    this.#runExclusive(replica, async () => {
      replica.driver = undefined;
      await driver.stop();
    });
  }

  #scheduleReopen(replica: HostedReplica, log: Pick<ClosedLog, 'reason' | 'reopenState'>, cause: unknown): void {
    const { eventLog, clock } = this.#options;
    if (replica.closed?.reason !== log.reason)
      eventLog.emit('error', logCloseReasons[log.reason].closed, { ...replica.key, cause: String(cause) });
    replica.closed?.timer.cancel();
    const timer = clock.callAfterMs(logCloseReasons[log.reason].retryMs, () => {
      if (replica.closed !== undefined) replica.closed.isWaiting = false;
      this.#advance(replica);
    });
    replica.closed = { ...log, timer, isWaiting: true };
  }

  #pathOf(replica: ReplicaLogId): string {
    return `${this.#options.folder}/${logFolderName(replica)}`;
  }

  #highWatermarks(): ReadonlyMap<string, Offset> {
    const highWatermarks = new Map<string, Offset>();
    for (const replica of this.#replicas.values()) {
      const { driver, closed } = replica;
      const name = logFolderName(replica);
      const highWatermark =
        driver?.view.highWatermark ?? closed?.reopenState?.highWatermark ?? this.#checkpoint.highWatermarks.get(name);
      if (highWatermark !== undefined) highWatermarks.set(name, highWatermark);
    }
    return highWatermarks;
  }

  #scheduleMaintenance(delayMs: number): void {
    if (this.#isOver) return;
    this.#timer = this.#options.clock.callAfterMs(delayMs, () => {
      applyRetention(this.drivers(), this.#options.quorum.image, this.#options.clock.wallMs());
      this.#saveCheckpoint().then(
        () => this.#scheduleMaintenance(maintenanceIntervalMs),
        (cause: unknown) => {
          // If the disk is full, the previous checkpoint remains valid. A checkpoint only makes the next start faster.
          if (isOutOfSpace(cause)) this.#scheduleMaintenance(maintenanceIntervalMs);
          else this.#options.onFatal(cause);
        },
      );
    });
  }

  async #saveCheckpoint(): Promise<void> {
    await this.#checkpoint.saveHighWatermarks(this.#highWatermarks());
    const drivers = [...this.drivers()];
    for (const driver of drivers) driver.unflushedMarker.update();
    if (drivers.some(({ view }) => view.mayHaveLostRecords)) await this.#checkpoint.removeBootId();
    else if (drivers.length === this.#replicas.size) await this.#checkpoint.saveBootId();
  }
}
