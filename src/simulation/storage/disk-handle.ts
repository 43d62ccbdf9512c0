/**
 * Implements the disk interface (`src/ports`) for one run of a simulated process.
 */
import { assert } from '../../base/assert.ts';
import { DiskError, type Disk, type DiskFile } from '../../ports/disk.ts';
import { StorageSession, type SimulatedDevice, type StorageUser } from './device.ts';
import type { DiskFault, DiskOperationKind, DiskSettings } from './faults.ts';
import type { SimulatedDiskFile } from './file.ts';
import type { SimulatedDiskFolder, SimulatedDiskTree } from './folder-tree.ts';

/** The disk state that is shared by all runs of the simulated process. */
export interface SharedDiskState {
  readonly device: SimulatedDevice<DiskFault>;
  readonly tree: SimulatedDiskTree;
  /** For each locked folder, the disk handle that has locked it. */
  readonly locked: Map<SimulatedDiskFolder, DiskPerformer>;
  readonly knobs: () => DiskSettings;
  /** Returns true if the operation must fail, because of a call of `failNext` or because of a random fault. */
  readonly mustFail: (kind: DiskOperationKind, path: string) => boolean;
  readonly usedBytes: () => number;
  readonly memoryId: () => string;
}

export interface DiskOperation<Value> {
  readonly kind: DiskOperationKind;
  readonly name: string;
  readonly path: string;
  readonly work: () => Value;
  /** Called before the operation rejects. */
  readonly onFailure?: () => void;
  /** Called if the process is killed before the operation completes. */
  readonly cutShort?: (() => void) | undefined;
}

export interface DiskPerformer {
  perform<Value>(operation: DiskOperation<Value>): Promise<Value>;
}

export interface OpenFileOptions {
  readonly path: string;
  readonly stored: SimulatedDiskFile;
  readonly inside: SharedDiskState;
  readonly handle: DiskPerformer;
}

export class SimulatedOpenFile implements DiskFile {
  readonly path: string;
  readonly #stored: SimulatedDiskFile;
  readonly #inside: SharedDiskState;
  readonly #handle: DiskPerformer;
  #isOpen = true;

  constructor({ path, stored, inside, handle }: OpenFileOptions) {
    this.path = path;
    this.#stored = stored;
    this.#inside = inside;
    this.#handle = handle;
  }

  sizeBytes(): Promise<number> {
    return this.#perform({ kind: 'folder', name: 'size', work: () => this.#stored.sizeBytes });
  }

  write(position: number, ownedParts: readonly Uint8Array[]): Promise<void> {
    assertPosition(position, this.path);
    const { device } = this.#inside;
    const writeSome = (): void => {
      const bytes = joined(ownedParts);
      const length = device.random.integerBelow(bytes.length + 1);
      this.#stored.write(position, bytes.subarray(0, length));
    };
    return this.#perform({
      kind: 'write',
      name: 'write',
      work: () => {
        const bytes = joined(ownedParts);
        const fits = this.#bytesThatFit(position, bytes.length);
        this.#stored.write(position, bytes.subarray(0, fits));
        if (fits < bytes.length) this.#throwFull('write');
      },
      onFailure: () => {
        if (!device.chance(0.5)) return;
        device.onFault('disk write failed after writing only a part of the bytes');
        writeSome();
      },
      cutShort: () => {
        if (!device.chance(0.5)) return;
        device.onFault('disk write cut short by a crash');
        writeSome();
      },
    });
  }

  async writeDurably(position: number, ownedParts: readonly Uint8Array[]): Promise<void> {
    // This method uses `sync`, which also flushes earlier writes. A durable write on a real disk does not flush them.
    // The assertion ensures that no unsynced writes exist, so both disks behave the same.
    assert(this.#stored.isSynced, 'the file must have no other unsynced writes', { path: this.path });
    await this.write(position, ownedParts);
    await this.sync();
  }

  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    assertPosition(position, this.path);
    assertPosition(length, this.path);
    assert(into === undefined || into.length >= length, 'the buffer must be large enough for the read', { length });
    const { device, knobs } = this.#inside;
    // If another operation changes the file during a read, a real disk can return the old or the new bytes.
    const old = device.chance(knobs().readsGiveOld) ? this.#stored.read(position, length) : undefined;
    return this.#perform({
      kind: 'read',
      name: 'read',
      work: () => {
        this.#rotSome(position, length);
        const ownedBytes = old ?? this.#stored.read(position, length);
        if (into === undefined) return ownedBytes;
        into.set(ownedBytes);
        return into.subarray(0, ownedBytes.length);
      },
    });
  }

  sync(): Promise<void> {
    const stored = this.#stored;
    const mark = stored.syncMark();
    return this.#perform({
      kind: 'sync',
      name: 'sync',
      work: () => stored.synced(mark),
      onFailure: () => stored.syncFailed(mark, this.#inside.device, this.#inside.knobs()),
    });
  }

  truncate(sizeBytes: number): Promise<void> {
    assertPosition(sizeBytes, this.path);
    return this.#perform({
      kind: 'write',
      name: 'truncate',
      work: () => {
        if (this.#bytesThatFit(0, sizeBytes) < sizeBytes) this.#throwFull('truncate');
        this.#stored.truncate(sizeBytes);
      },
    });
  }

  close(): Promise<void> {
    const closed = this.#perform({ kind: 'folder', name: 'close', work: () => undefined });
    this.#isOpen = false;
    return closed;
  }

  #perform<Value>(operation: Omit<DiskOperation<Value>, 'path'>): Promise<Value> {
    if (this.#isOpen) return this.#handle.perform({ ...operation, path: this.path });
    return Promise.reject(new DiskError('closed', { operation: operation.name, path: this.path }));
  }

  #bytesThatFit(position: number, length: number): number {
    const growth = position + length - this.#stored.sizeBytes;
    const { capacityBytes } = this.#inside.knobs();
    if (growth <= 0 || capacityBytes === Infinity) return length;
    const missing = growth - Math.max(0, capacityBytes - this.#inside.usedBytes());
    return Math.max(0, length - Math.max(0, missing));
  }

  #throwFull(operation: string): never {
    this.#inside.device.onFault('disk full');
    throw new DiskError('full', { operation, path: this.path });
  }

  #rotSome(position: number, length: number): void {
    const { device, knobs } = this.#inside;
    const below = Math.min(position + length, this.#stored.durableSizeBytes);
    if (below <= position || !device.chance(knobs().readRots)) return;
    this.#stored.flipBit(position + device.random.integerBelow(below - position), device.random.integerBelow(8));
    device.onFault('disk bit flipped');
  }
}

function assertPosition(value: number, path: string): void {
  assert(
    Number.isSafeInteger(value) && value >= 0,
    'a position in a file must be a whole number from 0 to 2^53-1',
    () => ({
      value,
      path,
    }),
  );
}

/** Copies the bytes, because the caller may change them after the write. */
function joined(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((total, part) => total + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

// Gives one run of a simulated process access to the disk. When the process ends, this object becomes unusable, but the
// files stay on the disk.

export class SimulatedDiskHandle implements Disk, DiskPerformer {
  readonly #inside: SharedDiskState;
  readonly #session: StorageSession<DiskFault>;

  constructor(inside: SharedDiskState, user: StorageUser) {
    this.#inside = inside;
    this.#session = new StorageSession(inside.device, user);
  }

  get isAlive(): boolean {
    return this.#session.isAlive;
  }

  /** Stops all operations in flight. Their promises never settle. */
  kill(): void {
    if (!this.isAlive) return;
    this.#session.end();
    for (const [folder, holder] of this.#inside.locked) if (holder === this) this.#inside.locked.delete(folder);
  }

  openFile(path: string, mode: 'create' | 'existing' | 'create-or-existing'): Promise<DiskFile> {
    return this.#perform('folder', 'open', path, () => {
      const { tree } = this.#inside;
      const found = tree.find(path);
      if (found !== undefined && mode === 'create') throw new DiskError('exists', { operation: 'create', path });
      if (found?.kind === 'folder') throw new DiskError('io', { operation: 'open', path });
      if (found === undefined && mode === 'existing') throw new DiskError('missing', { operation: 'open', path });
      const stored = found ?? tree.createFile(path);
      return new SimulatedOpenFile({ path, stored, inside: this.#inside, handle: this });
    });
  }

  list(folder: string): Promise<readonly string[]> {
    return this.#perform('folder', 'list', folder, () =>
      [...this.#inside.tree.folder(folder, 'list').entries.keys()].sort(),
    );
  }

  makeFolder(folder: string): Promise<void> {
    return this.#perform('folder', 'make folder', folder, () => this.#inside.tree.makeFolder(folder));
  }

  freeBytes(): Promise<number> {
    return this.#perform('folder', 'report its free space', '', () => {
      const { capacityBytes } = this.#inside.knobs();
      return Math.max(0, capacityBytes - this.#inside.usedBytes());
    });
  }

  bootId(): Promise<string> {
    return this.#perform('folder', 'read the boot id of', '', () => this.#inside.memoryId());
  }

  rename(from: string, to: string): Promise<void> {
    return this.#perform('folder', 'rename', from, () => this.#inside.tree.rename(from, to));
  }

  removeFile(path: string): Promise<void> {
    return this.#perform('folder', 'remove', path, () => this.#inside.tree.remove(path, 'file'));
  }

  removeFolder(folder: string): Promise<void> {
    return this.#perform('folder', 'remove', folder, () => this.#inside.tree.remove(folder, 'folder'));
  }

  syncFolder(folder: string): Promise<void> {
    const { tree } = this.#inside;
    const mark = tree.syncMark();
    return this.#perform('sync', 'sync folder', folder, () =>
      tree.folderSynced(tree.folder(folder, 'sync folder'), mark),
    );
  }

  lockFolder(folder: string): Promise<() => Promise<void>> {
    return this.#perform('folder', 'lock', folder, () => {
      const { tree, locked } = this.#inside;
      const claimed = tree.folder(folder, 'lock');
      if (locked.has(claimed)) throw new DiskError('locked', { operation: 'lock', path: folder });
      locked.set(claimed, this);
      let isHeld = true;
      return () =>
        this.#perform('folder', 'unlock', folder, () => {
          if (isHeld) locked.delete(claimed);
          isHeld = false;
        });
    });
  }

  #perform<Value>(kind: DiskOperationKind, name: string, path: string, work: () => Value): Promise<Value> {
    return this.perform({ kind, name, path, work });
  }

  perform<Value>({ kind, name, path, work, onFailure, cutShort }: DiskOperation<Value>): Promise<Value> {
    const { knobs, mustFail } = this.#inside;
    return this.#session.perform({
      name: `${name} on the disk`,
      latency: knobs().latency[kind],
      work: () => {
        if (!mustFail(kind, path)) return work();
        onFailure?.();
        throw new DiskError('io', { operation: name, path });
      },
      cutShort,
    });
  }
}
