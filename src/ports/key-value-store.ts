/**
 * The interface to an ordered map on disk.
 *
 * Keys are printable ASCII, so they sort in the same order as strings and as bytes. Numbers in keys are padded with
 * zeros to a fixed width, so that the keys sort in numeric order.
 *
 * *Do not trust the store*: if the disk is damaged, a record may be missing although later records exist, and a read
 * may return a wrong value without an error. Callers must verify important values with their own checksums and sequence
 * numbers.
 */
import { assert, FaultError } from '../base/assert.ts';

const printableAscii = /^[\x20-\x7e]+$/;

/** Only the code of Odradek creates keys, so an invalid key is a bug. */
export function assertStoreKey(key: string): void {
  assert(printableAscii.test(key), 'a key must be printable ASCII and not empty', () => ({ key }));
}

/**
 * The files of the store are damaged. Any other `FaultError` of the store can have a temporary cause, such as a full
 * disk.
 */
export class StoreDamageError extends FaultError {}

export type KeyValueWrite =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'remove'; readonly key: string };

export interface KeyRange {
  readonly from: string;
  readonly below: string;
  readonly entriesMax: number;
  readonly reverse?: boolean;
}

export interface KeyValueStore {
  get(key: string): Promise<Uint8Array | undefined>;
  range(range: KeyRange): Promise<readonly (readonly [key: string, value: Uint8Array])[]>;
  /**
   * Writes the entries in the given order. The batch is atomic, even if the power fails. With `sync`, this batch and
   * all earlier batches are durable when the promise resolves. After `batch` has rejected with a FaultError, the store
   * accepts no more writes.
   */
  batch(writes: readonly KeyValueWrite[], options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

/** Only one caller at a time can open a store. */
export interface KeyValueStores {
  open(path: string): Promise<KeyValueStore>;
}
