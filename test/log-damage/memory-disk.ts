/**
 * A disk in memory without delays and faults, which can open a log a hundred thousand times. The simulated disk has
 * delays and faults.
 */
import { DiskError, type Disk, type DiskFile } from '../../src/ports/disk.ts';

export type Files = ReadonlyMap<string, Uint8Array>;

export class MemoryDisk implements Disk {
  readonly #files: Map<string, Uint8Array>;

  /** A write never changes the bytes in `files`, but replaces them. */
  constructor(files: Files = new Map()) {
    this.#files = new Map(files);
  }

  get files(): Files {
    return this.#files;
  }

  async openFile(path: string, mode: 'create' | 'existing' | 'create-or-existing'): Promise<DiskFile> {
    const exists = this.#files.has(path);
    if (mode === 'existing' && !exists) throw new DiskError('missing', { operation: 'open', path });
    if (mode === 'create' && exists) throw new DiskError('exists', { operation: 'open', path });
    if (!exists) this.#files.set(path, new Uint8Array(0));
    const read = (): Uint8Array => this.#files.get(path) ?? new Uint8Array(0);
    const replace = (bytes: Uint8Array): void => void this.#files.set(path, bytes);
    const write = async (position: number, ownedParts: readonly Uint8Array[]): Promise<void> =>
      replace(overwritten(read(), position, Buffer.concat(ownedParts)));
    return {
      path,
      sizeBytes: async () => read().length,
      read: async (position, length) => read().slice(position, position + length),
      write,
      writeDurably: write,
      truncate: async (sizeBytes) => replace(overwritten(read().subarray(0, sizeBytes), sizeBytes, new Uint8Array(0))),
      sync: async () => {},
      close: async () => {},
    };
  }

  async list(folder: string): Promise<readonly string[]> {
    const names = [...this.#files.keys()].filter((path) => path.startsWith(`${folder}/`));
    if (names.length === 0) throw new DiskError('missing', { operation: 'list', path: folder });
    return names.map((path) => path.slice(folder.length + 1)).sort();
  }

  async rename(from: string, to: string): Promise<void> {
    const bytes = this.#files.get(from);
    if (bytes === undefined) throw new DiskError('missing', { operation: 'rename', path: from });
    this.#files.delete(from);
    this.#files.set(to, bytes);
  }

  async removeFile(path: string): Promise<void> {
    if (!this.#files.delete(path)) throw new DiskError('missing', { operation: 'remove', path });
  }

  async freeBytes(): Promise<number> {
    return Infinity;
  }

  async bootId(): Promise<undefined> {}

  async makeFolder(): Promise<void> {}

  async removeFolder(): Promise<void> {}

  async syncFolder(): Promise<void> {}

  async lockFolder(): Promise<() => Promise<void>> {
    return async () => {};
  }
}

/** Returns the content with the bytes at a position. The function fills a gap with zeros. */
export function overwritten(bytes: Uint8Array, position: number, written: Uint8Array): Uint8Array {
  const whole = new Uint8Array(Math.max(bytes.length, position + written.length));
  whole.set(bytes);
  whole.set(written, position);
  return whole;
}
