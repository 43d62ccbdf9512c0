/**
 * A hash table with the offset of the last record of each key. If three quarters of the table are in use, the table
 * accepts no new keys, but still updates the offsets of known keys.
 */
import { assert } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';
import type { RecordCursor } from '../../record/cursor.ts';
import { KeyFingerprint, type FingerprintSecret } from '../../record/key-fingerprint.ts';

export interface OffsetMapOptions {
  readonly bytesMax: number;
  /**
   * Maximum number of keys that the caller will add. The table allocates only the memory that these keys need, up to
   * the memory limit.
   */
  readonly keysMax: number;
  readonly secret: FingerprintSecret;
  readonly from: Offset;
}

/**
 * A slot has four 32-bit words. The first three contain the fingerprint of a key. The last contains `offset - from + 1`
 * for the record, or 0 if the slot is empty.
 */
const slotWords = 4;
const slotBytes = slotWords * 4;
const slotsMin = 64;
const loadMax = 0.75;
export const offsetMapRangeMax = 2 ** 32 - 2;

export class OffsetMap {
  readonly #slots: Uint32Array;
  readonly #mask: number;
  readonly from: number;
  readonly #fingerprint: KeyFingerprint;
  #count = 0;

  constructor({ bytesMax, keysMax, secret, from }: OffsetMapOptions) {
    const most = 2 ** Math.floor(Math.log2(Math.max(slotsMin, bytesMax / slotBytes)));
    const needed = 2 ** Math.ceil(Math.log2(Math.max(slotsMin, (keysMax + 1) / loadMax)));
    const slotCount = Math.min(most, needed);
    this.#slots = new Uint32Array(slotCount * slotWords);
    this.#mask = slotCount - 1;
    this.from = from;
    this.#fingerprint = new KeyFingerprint(secret);
    assert((slotCount & this.#mask) === 0, 'the size of the table must be a power of two', { slotCount });
  }

  /**
   * The caller must pass the records in the order of their offsets. Returns false when the table is full and does not
   * contain the key.
   */
  put(record: RecordCursor): boolean {
    const { offset } = record;
    const at = this.#find(record);
    const slots = this.#slots;
    const place = offset - this.from + 1;
    assert(place > 0 && place <= offsetMapRangeMax + 1, 'the offset must be within the range of the table', { offset });
    if (slots[at + 3] === 0) {
      if (this.#count + 1 > loadMax * (this.#mask + 1)) return false;
      this.#count += 1;
      slots[at] = this.#fingerprint.first;
      slots[at + 1] = this.#fingerprint.second;
      slots[at + 2] = this.#fingerprint.third;
    }
    slots[at + 3] = place;
    return true;
  }

  /** Returns the offset of the last record with the same key, or -1 if the table does not contain the key. */
  latest(record: RecordCursor): number {
    const place = this.#slots[this.#find(record) + 3] as number;
    return place === 0 ? -1 : this.from + place - 1;
  }

  /**
   * Returns the position of the key's slot, or of an empty slot if the key is missing. At least a quarter of the slots
   * is empty, so the search always ends.
   */
  #find({ borrowedRecords, keyStart, keyBytes }: RecordCursor): number {
    const fingerprint = this.#fingerprint;
    fingerprint.take(borrowedRecords, keyStart, keyBytes);
    const first = fingerprint.first >>> 0;
    const second = fingerprint.second >>> 0;
    const third = fingerprint.third >>> 0;
    const slots = this.#slots;
    for (let slot = first & this.#mask; ; slot = (slot + 1) & this.#mask) {
      const at = slot * slotWords;
      if (slots[at + 3] === 0) return at;
      if (slots[at] === first && slots[at + 1] === second && slots[at + 2] === third) return at;
    }
  }
}
