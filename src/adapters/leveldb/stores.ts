/**
 * Implements key-value stores with LevelDB. All stores are in one root folder. A batch is guaranteed to survive a power
 * failure only if this batch or a later one was written with `sync`. Callers must verify stored bytes themselves: in a
 * test, one flipped bit made LevelDB skip a whole block of its log without an error.
 */
import { join } from 'node:path';
import { Level } from 'level';
import { FaultError } from '../../base/assert.ts';
import { diskPathNames, type Disk } from '../../ports/disk.ts';
import {
  assertStoreKey,
  StoreDamageError,
  type KeyRange,
  type KeyValueStore,
  type KeyValueStores,
  type KeyValueWrite,
} from '../../ports/key-value-store.ts';
import { NodeDisk } from '../disk/disk.ts';
import { checkLevelTables } from './table-check.ts';

/** These errors, such as a full disk, do not mean that the stored data is damaged. */
const passing =
  /No space left|quota|Permission denied|Operation not permitted|Too many open files|Read-only file system|Input\/output error|Cannot allocate|already held|temporarily unavailable/i;

export function isLevelDamage(cause: unknown): boolean {
  for (let error = cause; error instanceof Error; error = error.cause) {
    if (error instanceof StoreDamageError || codeOf(error) === 'LEVEL_CORRUPTION') return true;
    if (codeOf(error) === 'LEVEL_IO_ERROR') return !passing.test(error.message);
  }
  return false;
}

function levelFault(what: string, facts: FaultError['facts'], cause: unknown): FaultError {
  return isLevelDamage(cause) ? new StoreDamageError(what, facts, cause) : new FaultError(what, facts, cause);
}

function codeOf(error: Error): unknown {
  return 'code' in error ? error.code : undefined;
}

export type LevelWrite =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string };

export interface LevelRange {
  readonly gte: string;
  readonly lt: string;
  readonly limit: number;
  readonly reverse: boolean;
}

/** The LevelDB functions that a store uses. Tests can replace them. */
export interface LevelDatabase {
  get(key: string): Promise<Uint8Array | undefined>;
  iterator(range: LevelRange): { all(): Promise<[string, Uint8Array][]> };
  batch(writes: LevelWrite[], options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

class LevelKeyValueStore implements KeyValueStore {
  readonly #path: string;
  readonly #database: LevelDatabase;
  #isOpen = true;
  /**
   * The error of a failed batch. After this error, the store accepts no more batches, because LevelDB's log may contain
   * a part of the failed batch.
   */
  #writeFault: FaultError | undefined;

  /** `path` is used only in error messages. `close` also closes `ownedDatabase`. */
  constructor(path: string, ownedDatabase: LevelDatabase) {
    this.#path = path;
    this.#database = ownedDatabase;
  }

  get(key: string): Promise<Uint8Array | undefined> {
    assertStoreKey(key);
    return this.#perform('get', async () => {
      const value = await this.#database.get(key);
      return value === undefined ? undefined : plain(value);
    });
  }

  range({ from, below, entriesMax, reverse = false }: KeyRange): Promise<readonly (readonly [string, Uint8Array])[]> {
    return this.#perform('range', async () => {
      // A negative limit must not reach LevelDB, because LevelDB treats it as "no limit".
      if (entriesMax <= 0 || from >= below) return [];
      const entries = await this.#database.iterator({ gte: from, lt: below, limit: entriesMax, reverse }).all();
      return entries.map(([key, value]) => [key, plain(value)] as const);
    });
  }

  batch(writes: readonly KeyValueWrite[], { sync }: { readonly sync: boolean }): Promise<void> {
    for (const { key } of writes) assertStoreKey(key);
    return this.#perform('batch', async () => {
      if (this.#writeFault !== undefined) throw this.#writeFault;
      try {
        await this.#database.batch(this.#operationsOf(writes, sync), { sync });
      } catch (cause) {
        this.#writeFault = this.#fault('batch', 'a write batch failed, so the store rejects all further writes', cause);
        throw this.#writeFault;
      }
    });
  }

  async close(): Promise<void> {
    await this.#perform('close', () => {
      this.#isOpen = false;
      return this.#database.close();
    });
  }

  /** LevelDB ignores an empty batch, even with `sync`. To force the sync, the function deletes an unused key. */
  #operationsOf(writes: readonly KeyValueWrite[], sync: boolean): LevelWrite[] {
    if (writes.length === 0 && sync) return [{ type: 'del', key: keyNeverUsed }];
    return writes.map((write) => (write.type === 'put' ? write : { type: 'del', key: write.key }));
  }

  async #perform<Value>(operation: string, call: () => Promise<Value>): Promise<Value> {
    if (!this.#isOpen) throw this.#fault(operation, 'the store is closed');
    try {
      return await call();
    } catch (cause) {
      if (cause instanceof FaultError) throw cause;
      throw this.#fault(operation, 'the database failed', cause);
    }
  }

  #fault(operation: string, why: string, cause?: unknown): FaultError {
    return levelFault('an operation of a key-value store failed', { operation, path: this.#path, why }, cause);
  }
}

/** Callers cannot use this key, because their keys are printable. */
const keyNeverUsed = '\u0000';

/** Converts a Buffer to a Uint8Array, because `Uint8Array.slice` copies the bytes, but `Buffer.slice` does not. */
function plain({ buffer, byteOffset, byteLength }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}

export type OpenLevelDatabase = (location: string) => Promise<LevelDatabase>;

export const openLevelDatabase: OpenLevelDatabase = async (location) => {
  // Compression is disabled, so that `table-check.ts` can verify the tables.
  const options = { keyEncoding: 'utf8', valueEncoding: 'view', compression: false };
  const database = new Level<string, Uint8Array>(location, options);
  await database.open();
  return database;
};

/**
 * Opens the stores, and syncs their parent folders. LevelDB syncs only its files. Without a sync of the folders, a
 * power failure could remove a whole store.
 */
export class LevelKeyValueStores implements KeyValueStores {
  readonly #root: string;
  readonly #disk: Disk;
  readonly #openDatabase: OpenLevelDatabase;

  /** `disk` must have the same root folder as the stores. */
  constructor(root: string, openDatabase = openLevelDatabase, disk: Disk = new NodeDisk(root)) {
    this.#root = root;
    this.#disk = disk;
    this.#openDatabase = openDatabase;
  }

  async open(path: string): Promise<KeyValueStore> {
    const names = diskPathNames(path);
    try {
      await this.#disk.makeFolder(path);
      await checkLevelTables(this.#disk, path);
      const database = await this.#openDatabase(join(this.#root, ...names));
      try {
        const folders = [...names.keys(), names.length].map((depth) => names.slice(0, depth).join('/'));
        await Promise.all(folders.map((folder) => this.#disk.syncFolder(folder)));
      } catch (cause) {
        await database.close();
        throw cause;
      }
      return new LevelKeyValueStore(path, database);
    } catch (cause) {
      throw levelFault('cannot open a key-value store', { path }, cause);
    }
  }
}
