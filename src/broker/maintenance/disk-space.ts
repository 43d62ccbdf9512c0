/**
 * Keeps a reserve of free disk space, because the broker needs space to delete topics, to write metadata and to
 * restart. A reserve file takes up a quarter of this space. If other programs fill the disk, the broker deletes the
 * reserve file to get free space.
 */
import { topicIdPartitionText, type BrokerId } from '../../base/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { DiskError, type Disk } from '../../ports/disk.ts';
import type { EventLog } from '../../ports/event-log.ts';
import { removeIfExists } from '../../storage/atomic-file.ts';
import type { LogDisk } from '../../storage/log/disk.ts';
import type { ControllerClient } from '../controller-client.ts';
import { findPartition } from '../metadata.ts';
import { leaderEpochZero, type ReplicaDriver } from '../replication/replica-driver.ts';

export interface DiskSpaceMonitorOptions {
  readonly disk: Disk;
  /** Disk state that is shared by all logs of the broker. While `isFull` is true, the logs reject new records. */
  readonly logs: Pick<LogDisk, 'isFull' | 'removals'>;
  readonly appendedBytes: () => number;
  readonly path: string;
  /** Disk space that the broker keeps free; 0 disables this reserve. */
  readonly reserveBytes: number;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly onChecked: () => void;
  readonly onFatal: (fault: unknown) => void;
}

const checkIntervalMsMin = 20;
const checkIntervalMsMax = 1000;
/**
 * Delay between the start of the broker and the creation of the reserve file. Short tests end before this delay, so
 * they do not have to write the file.
 */
const reserveFileAfterMs = 10_000;
/**
 * If the free space is less than the reserve plus this value, the broker removes the files of deleted segments
 * immediately. Otherwise, the broker keeps these files for some time.
 */
const spareBytes = 512 * 1024 * 1024;
const writeBytes = 1024 * 1024;

export interface DiskSpaceState {
  readonly isFull: boolean;
  readonly hasReserveFile: boolean;
}

/**
 * Decides whether the disk counts as full, and whether the reserve file must exist. After the disk was full, the broker
 * accepts records again only when the free space is 25 % larger than the reserve. Without this margin, the broker could
 * switch rapidly between rejecting and accepting records.
 */
export function decideDiskSpace(
  { isFull, hasReserveFile }: DiskSpaceState,
  freeBytes: number,
  reserveBytes: number,
): DiskSpaceState {
  const fileBytes = fileBytesOf(reserveBytes);
  if (freeBytes < fileBytes) return { isFull: true, hasReserveFile: false };
  if (freeBytes < reserveBytes) return { isFull: true, hasReserveFile };
  if (freeBytes < reserveBytes + fileBytes) return { isFull, hasReserveFile };
  return { isFull: false, hasReserveFile: true };
}

function fileBytesOf(reserveBytes: number): number {
  return Math.floor(reserveBytes / 4);
}

export class DiskSpaceMonitor {
  readonly #options: DiskSpaceMonitorOptions;
  readonly #startedMs: number;
  /** Free disk space at the last check; undefined before the first check. */
  freeBytes: number | undefined;
  #hasReserveFile = false;
  #lastCheck: { readonly atMs: number; readonly bytes: number; readonly nextMs: number };
  #timer: Timer | undefined;
  #check: Promise<void> | undefined;
  #isOver = false;

  constructor(options: DiskSpaceMonitorOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
    this.#lastCheck = { atMs: this.#startedMs, bytes: 0, nextMs: checkIntervalMsMax };
  }

  start(): void {
    if (this.#options.reserveBytes > 0) this.#scheduleCheck(0);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    this.#timer?.cancel();
    await this.#check;
  }

  #scheduleCheck(delayMs: number): void {
    if (this.#isOver) return;
    const { clock, onFatal } = this.#options;
    this.#timer = clock.callAfterMs(delayMs, () => {
      this.#check = this.#checkSpace().then(
        (nextMs) => this.#scheduleCheck(nextMs),
        (cause: unknown) => {
          // If the disk returns an error, the broker continues to run and checks the free space again later. This is
          // safe because no acknowledged record depends on this check.
          if (cause instanceof DiskError) this.#scheduleCheck(checkIntervalMsMax);
          else onFatal(cause);
        },
      );
    });
  }

  async #checkSpace(): Promise<number> {
    const { clock, disk, logs, reserveBytes, onChecked } = this.#options;
    let freeBytes = await disk.freeBytes();
    const hasRemoved = freeBytes < reserveBytes + spareBytes && (await logs.removals.removeOldest());
    if (hasRemoved) freeBytes = await disk.freeBytes();
    // A simulated disk can have infinite space.
    this.freeBytes = Math.min(freeBytes, Number.MAX_SAFE_INTEGER);
    const before = { isFull: logs.isFull, hasReserveFile: this.#hasReserveFile };
    const plan = decideDiskSpace(before, freeBytes, reserveBytes);
    if (plan.isFull !== before.isFull) this.#setFull(plan.isFull, freeBytes);
    if (!plan.hasReserveFile) await this.#removeReserveFile();
    else if (!before.hasReserveFile && clock.monotonicMs() - this.#startedMs >= reserveFileAfterMs)
      await this.#createReserveFile();
    onChecked();
    const nextCheckMs = this.#nextCheckMs(freeBytes - reserveBytes);
    return hasRemoved ? 0 : nextCheckMs;
  }

  #setFull(isFull: boolean, freeBytes: number): void {
    const { logs, eventLog, reserveBytes } = this.#options;
    logs.isFull = isFull;
    if (isFull)
      eventLog.emit('error', 'the disk is nearly full: the broker rejects records until there is free space', {
        freeBytes,
        reserveBytes,
        remedy: 'delete topics or records, reduce their retention, or use a larger disk',
      });
    else eventLog.emit('info', 'the disk has free space: the broker accepts records again', { freeBytes });
  }

  /**
   * Returns the delay before the next check. At the current write rate, the broker uses at most half of the remaining
   * space during this delay. Each delay is at most twice as long as the previous delay, because the write rate can
   * increase suddenly.
   */
  #nextCheckMs(remainingBytes: number): number {
    const { clock, appendedBytes, logs } = this.#options;
    const { atMs, bytes, nextMs } = this.#lastCheck;
    const nowMs = clock.monotonicMs();
    const appendedSinceBytes = appendedBytes() - bytes;
    const halfMs = appendedSinceBytes === 0 ? Infinity : (remainingBytes / 2 / appendedSinceBytes) * (nowMs - atMs);
    const next = logs.isFull
      ? checkIntervalMsMax
      : Math.min(checkIntervalMsMax, Math.max(checkIntervalMsMin, Math.min(halfMs, 2 * nextMs)));
    this.#lastCheck = { atMs: nowMs, bytes: bytes + appendedSinceBytes, nextMs: next };
    return next;
  }

  async #createReserveFile(): Promise<void> {
    const { disk, path, reserveBytes } = this.#options;
    const file = await disk.openFile(path, 'create-or-existing');
    const sizeBytes = fileBytesOf(reserveBytes);
    try {
      // The function fills the file with zeros, because a sparse file uses no disk space.
      for (let at = 0; at < sizeBytes && !this.#isOver; at += writeBytes)
        await file.write(at, [new Uint8Array(Math.min(writeBytes, sizeBytes - at))]);
      await file.truncate(sizeBytes);
      this.#hasReserveFile = true;
    } finally {
      await file.close();
    }
  }

  async #removeReserveFile(): Promise<void> {
    const { disk, path } = this.#options;
    this.#hasReserveFile = false;
    await removeIfExists(disk, path);
  }
}

export interface ReplicaStates {
  readonly image: MetadataImage;
  readonly drivers: Iterable<ReplicaDriver>;
  readonly isFull: boolean;
  readonly nowMs: number;
}

/**
 * Interval between two reports of the same replica while the disk is full. The controller removes a reported replica
 * from the in-sync replicas. But in an idle partition, the replica stays up to date, so the leader adds it to the
 * in-sync replicas again. One report is therefore not enough.
 */
const reportAgainMs = 10_000;

/**
 * Reports the replicas on a full disk to the controller, so that in-sync replicas on other brokers become the leaders.
 * If no other replica is in sync, the broker does not report its replica, and the replica continues to serve reads. If
 * a report is lost, a later call of `report` sees that the metadata is unchanged, and sends the report again.
 */
export class FullDiskReporter {
  readonly #brokerId: BrokerId;
  readonly #controller: Pick<ControllerClient, 'reportFailure'>;
  readonly #reported = new Map<string, number>();

  constructor(brokerId: BrokerId, controller: Pick<ControllerClient, 'reportFailure'>) {
    this.#brokerId = brokerId;
    this.#controller = controller;
  }

  report({ image, drivers, isFull, nowMs }: ReplicaStates): void {
    if (!isFull && this.#reported.size === 0) return;
    for (const { key, view } of drivers) {
      const partition = findPartition(image, key);
      if (partition === undefined || view.failure !== undefined) continue;
      const { inSync, failed, leaderEpoch } = partition;
      const isFailed = failed.includes(this.#brokerId);
      const name = topicIdPartitionText(key);
      const isDue = nowMs - (this.#reported.get(name) ?? Number.NEGATIVE_INFINITY) >= reportAgainMs;
      if (isFull && isDue && !isFailed && inSync.includes(this.#brokerId) && inSync.length > 1) {
        this.#reported.set(name, nowMs);
        this.#controller.reportFailure({ key, leaderEpoch, reason: 'disk-full' });
      } else if (!isFull && this.#reported.has(name)) {
        // The controller client sends reports in order, so the report `repaired` arrives after the report `disk-full`.
        this.#controller.reportFailure({ key, leaderEpoch: leaderEpochZero, reason: 'repaired' });
        if (!isFailed) this.#reported.delete(name);
      }
    }
  }
}
