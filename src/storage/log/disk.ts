/**
 * Resources that all logs on one disk share (open files, flushes, cached indexes), and the delayed deletion of files.
 */
import { assert, InvariantError, type FaultError } from '../../base/assert.ts';
import type { LogIndex } from '../../base/positions.ts';
import { Semaphore } from '../../base/semaphore.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { DiskError, splitDiskPath, type Disk } from '../../ports/disk.ts';
import type { EventLog } from '../../ports/event-log.ts';
import { removeIfExists } from '../atomic-file.ts';
import { FileHandles } from '../segment/file-handles.ts';
import { IndexCache } from '../segment/index-files.ts';
import { deletedEnding } from '../segment/segment.ts';
import { classifyFiles, type LogFolder } from './folder.ts';

// Deletes files after a delay, so that reads in progress can finish and an operator can still copy the files. If the
// disk is nearly full, the broker deletes the files earlier (`removeOldest`).

interface RemovalDelay {
  readonly clock: Pick<Clock, 'callAfterMs'>;
  readonly delayMs: number;
}

export class DelayedRemovals {
  /** The pending deletions, oldest first. */
  readonly #waiting = new Set<() => Promise<void>>();

  /** Calls `remove` after the delay. The function `remove` must handle its own errors. */
  add({ clock, delayMs }: RemovalDelay, remove: () => Promise<void>): Timer {
    const cancel = (): void => {
      timer.cancel();
      this.#waiting.delete(begin);
    };
    const begin = (): Promise<void> => {
      assert(this.#waiting.has(begin), 'a scheduled deletion must not run twice');
      cancel();
      return remove();
    };
    const timer = clock.callAfterMs(delayMs, () => void begin());
    this.#waiting.add(begin);
    return { cancel };
  }

  async removeOldest(): Promise<boolean> {
    const [oldest] = this.#waiting;
    await oldest?.();
    return oldest !== undefined;
  }
}

export interface LogDiskLimits {
  readonly openFilesMax: number;
  /**
   * Maximum number of flushes that run at the same time. Each flush uses a thread of Node.js, and reads also need these
   * threads.
   */
  readonly flushesMax: number;
  readonly indexBytesMax: number;
}

const logDiskLimitsDefault: LogDiskLimits = {
  openFilesMax: 2048,
  flushesMax: 2,
  indexBytesMax: 16 * 1024 * 1024,
};

export class LogDisk {
  readonly disk: Disk;
  readonly handles: FileHandles;
  /** Limits the number of concurrent flushes to `flushesMax`. */
  readonly flushes: Semaphore;
  readonly indexes: IndexCache;
  readonly removals = new DelayedRemovals();
  /**
   * True while the disk has too little free space. The broker then rejects produce requests, and its follower replicas
   * do not store new batches.
   */
  isFull = false;

  constructor(disk: Disk, limits: LogDiskLimits = logDiskLimitsDefault) {
    this.disk = disk;
    this.handles = new FileHandles(disk, limits.openFilesMax);
    this.flushes = new Semaphore(limits.flushesMax);
    this.indexes = new IndexCache(limits.indexBytesMax);
  }
}

// Deletes the `.deleted` files of one log.

interface RemovalOptions {
  readonly folder: LogFolder;
  readonly removals: DelayedRemovals;
  readonly clock: Pick<Clock, 'callAfterMs'>;
  readonly onFault: (fault: FaultError) => void;
}

export class LogRemoval {
  readonly #options: RemovalOptions;
  #timer: Timer | undefined;
  #isAgain = false;

  constructor(options: RemovalOptions) {
    this.#options = options;
  }

  /**
   * Waits for `delayMs`, and then deletes the files that were marked as deleted before the call. If more files are
   * marked during this delay, the method deletes them after another delay.
   */
  schedule(delayMs: number): void {
    if (this.#timer !== undefined) {
      this.#isAgain = true;
      return;
    }
    const { folder, removals, clock } = this.#options;
    const names = folder.disk.list(folder.path).then((found) => classifyFiles(found).deleted);
    // If this promise rejects, `#remove` handles the error, but only after the delay. Without this line, Node.js would
    // report an unhandled rejection during the delay.
    names.catch(() => {});
    this.#timer = removals.add({ clock, delayMs }, () => {
      this.#timer = undefined;
      if (this.#isAgain) this.schedule(delayMs);
      this.#isAgain = false;
      return this.#remove(names);
    });
  }

  end(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Deletes the files. The files no longer belong to the log, so a failed deletion does not stop the log. */
  async #remove(names: Promise<readonly string[]>): Promise<void> {
    const { folder, onFault } = this.#options;
    try {
      // A previous call of `#remove` may already have deleted some of these files.
      for (const name of await names) await removeIfExists(folder.disk, `${folder.path}/${name}`);
    } catch (cause) {
      if (!(cause instanceof DiskError)) throw cause;
      onFault(cause);
    }
  }
}

export interface LogRemovalOptions {
  readonly on: Pick<LogDisk, 'disk' | 'handles' | 'removals'>;
  readonly clock: Pick<Clock, 'callAfterMs'>;
  readonly eventLog: EventLog;
  readonly delayMs: number;
}

/**
 * Renames the folder of the log, and deletes it after a delay. `revision` is the index of the committed metadata record
 * that removed the replica from this broker. The revision is part of the new folder name, because the log can be
 * created and removed several times. After the promise has resolved, a restart no longer opens this log.
 */
export async function removeLog(
  options: LogRemovalOptions,
  folder: string,
  decision: { readonly revision: LogIndex },
): Promise<void> {
  const { disk, handles } = options.on;
  // If the log could not be opened completely, some of its files may still be open. The disk frees the space of a
  // deleted file only after the file is closed.
  await handles.closeBelow(folder);
  const marked = `${folder}.${decision.revision}${deletedEnding}`;
  await disk.rename(folder, marked);
  await disk.syncFolder(splitDiskPath(folder).folder);
  scheduleRemoval(options, marked);
}

export async function removeDeletedLogs(options: LogRemovalOptions, parent: string): Promise<void> {
  const names = await options.on.disk.list(parent);
  for (const name of names) if (name.endsWith(deletedEnding)) scheduleRemoval(options, `${parent}/${name}`);
}

/**
 * Deletes the folder of a deleted log after a delay. If the folder cannot be deleted, the next start of the broker
 * tries again. Until then, the folder uses disk space, but has no other effect.
 */
function scheduleRemoval({ on, clock, eventLog, delayMs }: LogRemovalOptions, folder: string): void {
  on.removals.add({ clock, delayMs }, async () => {
    try {
      await removeFolder(on.disk, folder);
    } catch (cause) {
      if (cause instanceof InvariantError) throw cause;
      eventLog.emit('warn', 'failed to delete the folder of a deleted log; the broker tries again at the next start', {
        folder,
        cause: String(cause),
      });
    }
  });
}

async function removeFolder(disk: Disk, folder: string): Promise<void> {
  assert(folder.endsWith(deletedEnding), 'S10: a folder must be marked as deleted before it is removed', { folder });
  for (const name of await disk.list(folder)) await removeIfExists(disk, `${folder}/${name}`);
  await disk.removeFolder(folder);
}
