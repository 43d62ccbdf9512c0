/**
 * A pool of open files, shared by all logs of one disk.
 *
 * The pool syncs a file before it closes the file. The kernel may report a write error only to the file descriptor that
 * was used for the write. Without the sync, the broker could miss this error. If this sync fails, the pool rejects the
 * next write or sync of the file. The file can still be read, because the part that was already durable is intact.
 */
import { assert, FaultError } from '../../base/assert.ts';
import type { Disk, DiskFile } from '../../ports/disk.ts';
import { Semaphore } from '../../base/semaphore.ts';

export type PooledFile = Pick<DiskFile, 'read' | 'write' | 'writeDurably' | 'sync' | 'truncate' | 'sizeBytes'>;

/**
 * The last sync of the file has failed. The bytes that were written before this sync may be lost, even if a read still
 * returns them from memory.
 */
export class LostSyncError extends FaultError {
  constructor(facts: { readonly path: string }, cause: unknown) {
    super('a file could not be synced before it was closed', facts, cause);
  }
}

interface Handle {
  readonly path: string;
  readonly file: Promise<TrackedFile>;
  users: number;
  onIdle: (() => void) | undefined;
}

export class FileHandles {
  readonly #disk: Disk;
  readonly #slots: Semaphore;
  readonly #openMax: number;
  /** The least recently used file is the first entry of the map. */
  readonly #handles = new Map<string, Handle>();
  readonly #lostSyncs = new Map<string, LostSyncError>();
  #closing: Promise<unknown> = Promise.resolve();

  constructor(disk: Disk, openMax: number) {
    assert(openMax >= 2, 'the limit for open files must allow at least two files', { openMax });
    this.#disk = disk;
    this.#openMax = openMax;
    this.#slots = new Semaphore(openMax);
  }

  /**
   * Opens the file if necessary, and calls `act` with it. `act` must not call `use` itself. The pool limits the number
   * of running calls, so nested calls could cause a deadlock.
   */
  async use<Value>(
    path: string,
    mode: 'existing' | 'create-or-existing',
    act: (file: PooledFile) => Promise<Value>,
  ): Promise<Value> {
    const turn = this.#slots.acquire();
    if (turn !== undefined) await turn;
    try {
      const handle = this.#takeOpen(path) ?? (await this.#open(path, mode));
      try {
        return await act(await handle.file);
      } finally {
        handle.users -= 1;
        if (handle.users === 0) handle.onIdle?.();
      }
    } finally {
      this.#slots.release();
    }
  }

  /** Closes the file. The log calls this method before it renames, replaces or deletes a file. */
  async close(path: string): Promise<void> {
    this.#lostSyncs.delete(path);
    const handle = this.#handles.get(path);
    if (handle === undefined) return;
    this.#handles.delete(path);
    await closeWhenIdle(handle);
  }

  /** Closes all files in a folder. If the sync of one of these files has failed, the pool forgets this failure. */
  async closeBelow(folder: string): Promise<void> {
    const paths = [...this.#handles.keys(), ...this.#lostSyncs.keys()];
    for (const path of paths) if (path.startsWith(`${folder}/`)) await this.close(path);
  }

  /**
   * Returns the file if it is open. The method also increments the user count of the file, so that the pool does not
   * close the file while it is in use.
   */
  #takeOpen(path: string): Handle | undefined {
    const handle = this.#handles.get(path);
    if (handle === undefined) return undefined;
    handle.users += 1;
    // Moves the file to the end of the map, because the map is sorted by the time of the last use.
    this.#handles.delete(path);
    this.#handles.set(path, handle);
    return handle;
  }

  async #open(path: string, mode: 'existing' | 'create-or-existing'): Promise<Handle> {
    // Callers make room for a new file one at a time. Otherwise, two callers could each close a file, although one
    // closed file would be enough.
    const room = this.#closing.then(() => this.#makeRoom());
    this.#closing = room;
    await room;
    const found = this.#takeOpen(path);
    if (found !== undefined) return found;
    const lost = this.#lostSyncs.get(path);
    const file = this.#disk.openFile(path, mode).then((opened) => new TrackedFile(opened, lost));
    const handle: Handle = { path, file, users: 1, onIdle: undefined };
    this.#handles.set(path, handle);
    file.catch(() => {
      if (this.#handles.get(path) === handle) this.#handles.delete(path);
    });
    assert(this.#handles.size <= this.#openMax, 'the number of open files must not exceed its limit', () => ({
      open: this.#handles.size,
    }));
    return handle;
  }

  async #makeRoom(): Promise<void> {
    while (this.#handles.size >= this.#openMax) {
      const idle = [...this.#handles.values()].find(({ users }) => users === 0);
      assert(idle !== undefined, 'a full pool must have an idle file to close when a caller holds a permit');
      this.#handles.delete(idle.path);
      const file = await idle.file.catch(() => undefined);
      try {
        if (file?.isDirty === true) await file.sync();
      } catch (cause) {
        this.#lostSyncs.set(idle.path, new LostSyncError({ path: idle.path }, cause));
      }
      // The file is synced, so an error during `close` loses no data.
      await file?.close().catch(() => {});
    }
  }
}

async function closeWhenIdle(handle: Handle): Promise<void> {
  if (handle.users > 0)
    await new Promise<void>((resolve) => {
      handle.onIdle = resolve;
    });
  const file = await handle.file.catch(() => undefined);
  await file?.close();
}

class TrackedFile implements PooledFile {
  readonly #file: DiskFile;
  readonly #lost: LostSyncError | undefined;
  #changesBegun = 0;
  #changesSettled = 0;
  #changesSynced = 0;

  constructor(file: DiskFile, lost: LostSyncError | undefined) {
    this.#file = file;
    this.#lost = lost;
  }

  get isDirty(): boolean {
    return this.#changesSynced < this.#changesBegun;
  }

  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    return this.#file.read(position, length, into);
  }

  write(position: number, ownedParts: readonly Uint8Array[]): Promise<void> {
    return this.#change(() => this.#file.write(position, ownedParts));
  }

  /**
   * Writes and syncs the parts in one call. If the file has other unsynced changes, for example from a repair of the
   * active segment, the method calls `write` and `sync` separately.
   */
  async writeDurably(position: number, ownedParts: readonly Uint8Array[]): Promise<void> {
    if (this.isDirty) {
      await this.write(position, ownedParts);
      await this.sync();
      return;
    }
    const covered = this.#changesSettled + 1;
    await this.#change(() => this.#file.writeDurably(position, ownedParts));
    assert(this.#changesSettled === covered, 'S7: no other change of a file may run during a durable write');
    this.#changesSynced = covered;
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#change(() => this.#file.truncate(sizeBytes));
  }

  sizeBytes(): Promise<number> {
    return this.#file.sizeBytes();
  }

  async sync(): Promise<void> {
    if (this.#lost !== undefined) throw this.#lost;
    const covered = this.#changesSettled;
    await this.#file.sync();
    this.#changesSynced = Math.max(this.#changesSynced, covered);
    assert(
      this.#changesSynced <= this.#changesSettled,
      'S7: a sync must cover only writes that ended before the sync began',
    );
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #change(act: () => Promise<void>): Promise<void> {
    if (this.#lost !== undefined) throw this.#lost;
    this.#changesBegun += 1;
    try {
      await act();
    } finally {
      this.#changesSettled += 1;
    }
  }
}
