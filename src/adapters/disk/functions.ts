/**
 * The file system calls that NodeDisk uses. A test can replace these functions to simulate a power failure, which
 * removes all unsynced data.
 */
import * as fs from 'node:fs';
import { promisify } from 'node:util';
import type { DurationHistogram } from '../../base/metrics.ts';

/** All paths are absolute, and all functions reject with the error of the system. */
export interface DiskFunctions {
  /** Resolves to the file descriptor. */
  open(path: string, flags: number): Promise<number>;
  close(descriptor: number): Promise<void>;
  /** Resolves to the number of written bytes, which may be smaller than requested. */
  write(descriptor: number, parts: readonly Uint8Array[], position: number): Promise<number>;
  /**
   * Opens a second descriptor of the same file for `writeDurably`. Resolves to undefined if the system cannot write and
   * sync in one operation.
   */
  openDurable(descriptor: number): Promise<number | undefined>;
  /** The data is durable when the promise resolves. */
  writeDurably(descriptor: number, parts: readonly Uint8Array[], position: number): Promise<number>;
  /** Resolves to the number of bytes that were read, which is 0 at the end of the file. */
  read(descriptor: number, into: Uint8Array, position: number): Promise<number>;
  sizeBytes(descriptor: number): Promise<number>;
  truncate(descriptor: number, sizeBytes: number): Promise<void>;
  /** Makes the data of a file durable, together with its size. */
  syncData(descriptor: number): Promise<void>;
  /** Makes the data and all metadata of a file or folder durable. */
  sync(descriptor: number): Promise<void>;
  /** Resolves to the free space that a process without root permissions can use. */
  freeBytes(path: string): Promise<number>;
  /**
   * Resolves to an id that changes with every boot of the machine. Resolves to undefined if the system has no boot id.
   */
  bootId(): Promise<string | undefined>;
  list(path: string): Promise<readonly string[]>;
  /** Resolves to the topmost folder that was created, or to undefined if all folders existed. */
  makeFolder(path: string): Promise<string | undefined>;
  rename(from: string, to: string): Promise<void>;
  removeFile(path: string): Promise<void>;
  removeFolder(path: string): Promise<void>;
}

/** Only the user who runs the process can read and write the files. */
const fileMode = 0o600;
const folderMode = 0o700;

const open = promisify(fs.open);
const writev = promisify(fs.writev);
const read = promisify(fs.read);
const stat = promisify(fs.fstat);

async function write(descriptor: number, parts: readonly Uint8Array[], position: number): Promise<number> {
  return (await writev(descriptor, parts, position)).bytesWritten;
}

export const nodeDiskFunctions: DiskFunctions = {
  open: (path, flags) => open(path, flags, fileMode),
  close: promisify(fs.close),
  write,
  async openDurable(descriptor) {
    // On systems other than Linux, O_DSYNC does not always flush the cache of the drive.
    if (process.platform !== 'linux') return undefined;
    try {
      // Opens the file through its descriptor, because the path of the file may now belong to another file.
      return await open(`/proc/self/fd/${descriptor}`, fs.constants.O_WRONLY | fs.constants.O_DSYNC);
    } catch {
      return undefined;
    }
  },
  writeDurably: write,
  async read(descriptor, into, position) {
    return (await read(descriptor, into, 0, into.length, position)).bytesRead;
  },
  async sizeBytes(descriptor) {
    return (await stat(descriptor)).size;
  },
  truncate: promisify(fs.ftruncate),
  syncData: promisify(fs.fdatasync),
  sync: promisify(fs.fsync),
  async freeBytes(path) {
    const { bavail, bsize } = await fs.promises.statfs(path);
    return bavail * bsize;
  },
  async bootId() {
    try {
      return await fs.promises.readFile('/proc/sys/kernel/random/boot_id', 'utf8');
    } catch {
      return undefined;
    }
  },
  list: promisify(fs.readdir),
  makeFolder: (path) => fs.promises.mkdir(path, { recursive: true, mode: folderMode }),
  rename: promisify(fs.rename),
  removeFile: promisify(fs.unlink),
  removeFolder: promisify(fs.rmdir),
};

/** Measures the duration of each sync and of each durable write. */
export function timedDiskFunctions(functions: DiskFunctions, flushTimes: DurationHistogram): DiskFunctions {
  const timed = async <Value>(act: () => Promise<Value>): Promise<Value> => {
    const beganMs = performance.now();
    const value = await act();
    flushTimes.observe(performance.now() - beganMs);
    return value;
  };
  return {
    ...functions,
    syncData: (descriptor) => timed(() => functions.syncData(descriptor)),
    writeDurably: (...given) => timed(() => functions.writeDurably(...given)),
  };
}
