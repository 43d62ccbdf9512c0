/**
 * Implements the interface `Disk` on the file system. Files are synced with fdatasync and folders with fsync. On Linux
 * and macOS, both calls also flush the cache of the drive.
 */
import { constants } from 'node:fs';
import { dirname, join } from 'node:path';
import { DiskError, diskPathNames, type Disk, type DiskFile } from '../../ports/disk.ts';
import { codeOf, NodeDiskFile, withDiskErrors } from './file.ts';
import { nodeDiskFunctions, type DiskFunctions } from './functions.ts';
import { isLockName, lockFolderOfDisk } from './lock.ts';

const openFlags = {
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  existing: constants.O_RDWR,
  'create-or-existing': constants.O_RDWR | constants.O_CREAT,
} as const;

export class NodeDisk implements Disk {
  readonly #root: string;
  readonly #functions: DiskFunctions;

  /** If the folder `root` does not exist, `makeFolder('')` creates it. */
  constructor(root: string, functions: DiskFunctions = nodeDiskFunctions) {
    this.#root = root;
    this.#functions = functions;
  }

  openFile(path: string, mode: keyof typeof openFlags): Promise<DiskFile> {
    return withDiskErrors({ operation: 'open', path }, async () => {
      const descriptor = await this.#functions.open(this.#absolute(path), openFlags[mode]);
      return new NodeDiskFile(path, descriptor, this.#functions);
    });
  }

  list(folder: string): Promise<readonly string[]> {
    return withDiskErrors({ operation: 'list', path: folder }, async () => {
      const names = await this.#functions.list(this.#absolute(folder));
      return names.filter((name) => !isLockName(name)).sort();
    });
  }

  makeFolder(folder: string): Promise<void> {
    return withDiskErrors({ operation: 'make folder', path: folder }, async () => {
      try {
        const made = await this.#functions.makeFolder(this.#absolute(folder));
        if (made !== undefined) await this.#syncAboveRoot(made);
      } catch (cause) {
        // ENOTDIR means that the path leads to a file.
        if (codeOf(cause) !== 'ENOTDIR') throw cause;
        throw new DiskError('exists', { operation: 'make folder', path: folder }, cause);
      }
    });
  }

  rename(from: string, to: string): Promise<void> {
    return withDiskErrors({ operation: 'rename', path: from }, () =>
      this.#functions.rename(this.#absolute(from), this.#absolute(to)),
    );
  }

  removeFile(path: string): Promise<void> {
    return withDiskErrors({ operation: 'remove', path }, () => this.#functions.removeFile(this.#absolute(path)));
  }

  removeFolder(folder: string): Promise<void> {
    return withDiskErrors({ operation: 'remove', path: folder }, () =>
      this.#functions.removeFolder(this.#absolute(folder)),
    );
  }

  freeBytes(): Promise<number> {
    return withDiskErrors({ operation: 'report its free space', path: '' }, () =>
      this.#functions.freeBytes(this.#root),
    );
  }

  bootId(): Promise<string | undefined> {
    return this.#functions.bootId();
  }

  syncFolder(folder: string): Promise<void> {
    return withDiskErrors({ operation: 'sync folder', path: folder }, () => this.#sync(this.#absolute(folder)));
  }

  lockFolder(folder: string): Promise<() => Promise<void>> {
    return withDiskErrors({ operation: 'lock', path: folder }, () => lockFolderOfDisk(folder, this.#absolute(folder)));
  }

  /**
   * If `makeFolder` has created the root folder, this method syncs the parent folders. Callers cannot sync the parents,
   * because all paths in the interface `Disk` are inside the root folder.
   */
  async #syncAboveRoot(made: string): Promise<void> {
    for (let folder = this.#absolute(''); folder.length >= made.length; folder = dirname(folder))
      await this.#sync(dirname(folder));
  }

  async #sync(absolute: string): Promise<void> {
    const descriptor = await this.#functions.open(absolute, constants.O_RDONLY | constants.O_DIRECTORY);
    try {
      await this.#functions.sync(descriptor);
    } finally {
      await this.#functions.close(descriptor);
    }
  }

  #absolute(path: string): string {
    return join(this.#root, ...diskPathNames(path));
  }
}
