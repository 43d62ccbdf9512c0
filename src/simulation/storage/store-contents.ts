/**
 * The content of a simulated key-value store. The store works like LevelDB, so that damage has the same consequences.
 * New batches go into a log, and the store later moves them into a table. When a process opens the store, damaged
 * batches in the log are skipped without an error. If the table is damaged, a read can return a wrong value.
 */
import { assert } from '../../base/assert.ts';
import { countLeading } from '../../base/binary-search.ts';
import type { KeyRange, KeyValueWrite } from '../../ports/key-value-store.ts';
import type { SimulatedDevice } from './device.ts';
import type { StoreFault } from './faults.ts';

/**
 * Maximum number of batches in the log. The maximum is small, so that short simulations also move batches from the log
 * into the table.
 */
const logBatchesMax = 64;

interface LoggedBatch {
  readonly writes: readonly KeyValueWrite[];
  isSynced: boolean;
  isDamaged: boolean;
}

export class SimulatedStoreContents {
  readonly #device: SimulatedDevice<StoreFault>;
  /** All these entries are durable. */
  readonly #table = new Map<string, Uint8Array>();
  /**
   * The batches that are not in the table yet, beginning with the oldest. Synced batches come before unsynced batches.
   */
  #log: LoggedBatch[] = [];
  readonly #seen = new Map<string, Uint8Array>();
  #seenKeys: string[] = [];

  constructor(device: SimulatedDevice<StoreFault>) {
    this.#device = device;
  }

  get(key: string): Uint8Array | undefined {
    return this.#seen.get(key);
  }

  range({ from, below, entriesMax, reverse = false }: KeyRange): readonly (readonly [string, Uint8Array])[] {
    const start = this.#placeOf(from);
    const end = Math.max(start, this.#placeOf(below));
    const keys = reverse
      ? this.#seenKeys.slice(Math.max(start, end - entriesMax), end).toReversed()
      : this.#seenKeys.slice(start, Math.min(end, start + entriesMax));
    return keys.map((key) => {
      const value = this.#seen.get(key);
      assert(value !== undefined, 'every sorted key must have a value', { key });
      return [key, value];
    });
  }

  /** Adds a batch to the log. With `sync`, this batch and all earlier batches survive a power failure. */
  append(ownedWrites: readonly KeyValueWrite[], sync: boolean): void {
    this.#log.push({ writes: ownedWrites, isSynced: false, isDamaged: false });
    for (const write of ownedWrites) this.#show(write);
    if (!sync) return;
    for (const batch of this.#log) batch.isSynced = true;
    if (this.#log.length > logBatchesMax) this.#makeTable();
  }

  /**
   * Adds a batch whose write has failed, but whose bytes have still reached the log. The values of this batch become
   * visible only after the next `open`.
   */
  appendFailed(ownedWrites: readonly KeyValueWrite[]): void {
    this.#log.push({ writes: ownedWrites, isSynced: false, isDamaged: false });
  }

  /** Drops a random number of the newest unsynced batches. */
  powerCut(keepsBatch: number): void {
    const firstLost = this.#log.findIndex(({ isSynced }) => !isSynced && !this.#device.chance(keepsBatch));
    if (firstLost < 0) return;
    for (let lost = firstLost; lost < this.#log.length; lost += 1) this.#device.onFault('power cut lost a batch');
    assert(
      this.#log.slice(firstLost).every(({ isSynced }) => !isSynced),
      'a power failure must not lose a synced batch',
    );
    this.#log.length = firstLost;
  }

  /** Skips damaged batches of the log. */
  recover(): void {
    this.#log = this.#log.filter(({ isDamaged }) => {
      if (isDamaged) this.#device.onFault('store skipped a damaged batch');
      return !isDamaged;
    });
    this.#makeTable();
    this.#seen.clear();
    for (const [key, value] of this.#table) this.#seen.set(key, value);
    this.#seenKeys = [...this.#seen.keys()].sort();
  }

  /** Damages a random batch of the log, and sometimes also the next batches. Returns false if the log is empty. */
  damageLog(): boolean {
    if (this.#log.length === 0) return false;
    let at = this.#device.random.integerBelow(this.#log.length);
    for (let batch = this.#log[at]; batch !== undefined; batch = this.#log[at]) {
      batch.isDamaged = true;
      this.#device.onFault('store batch damaged');
      if (!this.#device.chance(0.5)) break;
      at += 1;
    }
    return true;
  }

  /** Flips a random bit of a value in the table. Returns false if the table has no value with a matching key. */
  flipBit(concerns: (key: string) => boolean): boolean {
    const keys = [...this.#table.keys()].filter((key) => concerns(key) && this.#table.get(key)?.length !== 0).sort();
    if (keys.length === 0) return false;
    this.flipBitOf(keys[this.#device.random.integerBelow(keys.length)] as string);
    return true;
  }

  /**
   * Flips a bit of the value in the table. If the log contains a newer value of the key, a read returns the newer,
   * undamaged value.
   */
  flipBitOf(key: string): void {
    const value = this.#table.get(key);
    if (value === undefined || value.length === 0) return;
    const flipped = Uint8Array.from(value);
    const at = this.#device.random.integerBelow(value.length);
    flipped[at] = (flipped[at] as number) ^ (1 << this.#device.random.integerBelow(8));
    this.#table.set(key, flipped);
    if (this.#seen.get(key) === value) this.#seen.set(key, flipped);
    this.#device.onFault('store value flipped');
  }

  #makeTable(): void {
    for (const write of this.#log.flatMap(({ writes }) => writes)) {
      if (write.type === 'put') this.#table.set(write.key, write.value);
      else this.#table.delete(write.key);
    }
    this.#log = [];
  }

  #show(write: KeyValueWrite): void {
    const { key } = write;
    const isKnown = this.#seen.has(key);
    if (write.type === 'put') {
      this.#seen.set(key, write.value);
      if (!isKnown) this.#seenKeys.splice(this.#placeOf(key), 0, key);
    } else if (isKnown) {
      this.#seen.delete(key);
      this.#seenKeys.splice(this.#placeOf(key), 1);
    }
    assert(this.#seen.size === this.#seenKeys.length, 'the sorted keys must match the stored values', { key });
  }

  /** Returns the index of the first key that is not less than `key`. */
  #placeOf(key: string): number {
    return countLeading(this.#seenKeys, (each) => each < key);
  }
}
