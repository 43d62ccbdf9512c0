/**
 * Encodes and decodes the fixed-width fields of the disk formats. All integers are big-endian. The reader rejects
 * values above 2^53-1 as damage, because JavaScript numbers cannot represent them exactly.
 */
import { assert } from '../base/assert.ts';
import { isPosition } from '../base/result.ts';
import { crc32c } from '../record/crc32c.ts';

const twoTo32 = 2 ** 32;
const checksumBytes = 4;

export function checksumAfter(borrowedBytes: Uint8Array, start = 0, end = borrowedBytes.length): number {
  return crc32c(borrowedBytes.subarray(start + checksumBytes, end));
}

export class ByteWriter {
  readonly bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(lengthBytes: number) {
    this.bytes = new Uint8Array(lengthBytes);
    this.#view = new DataView(this.bytes.buffer);
  }

  uint8(value: number): this {
    this.#view.setUint8(this.#at, value);
    return this.#moveBy(1);
  }

  restart(): this {
    this.#at = 0;
    return this;
  }

  uint32(value: number): this {
    assert(value >>> 0 === value, 'a four-byte field must contain an integer from 0 to 2^32-1');
    this.#view.setUint32(this.#at, value);
    return this.#moveBy(4);
  }

  position(value: number): this {
    assert(isPosition(value), 'an eight-byte field must contain an integer from 0 to 2^53-1');
    this.#view.setUint32(this.#at, Math.floor(value / twoTo32));
    this.#view.setUint32(this.#at + 4, value % twoTo32);
    return this.#moveBy(8);
  }

  raw(bytes: Uint8Array): this {
    this.bytes.set(bytes, this.#at);
    return this.#moveBy(bytes.length);
  }

  /** Writes an id of 32 hexadecimal digits as 16 bytes. If the id is undefined, writes 16 zeros. */
  uniqueId(id: string | undefined): this {
    for (let pair = 0; pair < 16; pair += 1) {
      const digits = id?.slice(pair * 2, pair * 2 + 2) ?? '00';
      this.#view.setUint8(this.#at + pair, Number.parseInt(digits, 16));
    }
    return this.#moveBy(16);
  }

  /** Fills the first four bytes of the buffer with a checksum of the remaining bytes. */
  finishWithChecksum(): Uint8Array {
    const bytes = this.finish();
    this.#view.setUint32(0, checksumAfter(bytes));
    return bytes;
  }

  /** Returns the encoded bytes. The caller must have filled the whole buffer. */
  finish(): Uint8Array {
    assert(this.#at === this.bytes.length, 'the encoder must fill the whole buffer');
    return this.bytes;
  }

  #moveBy(count: number): this {
    this.#at += count;
    return this;
  }
}

/**
 * Reads fields from a buffer. The caller must read all fields, and then check `sound` to find out whether the values
 * are valid.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at: number;
  #sound = true;

  constructor(borrowedBytes: Uint8Array, at = 0) {
    this.#bytes = borrowedBytes;
    this.#view = new DataView(borrowedBytes.buffer, borrowedBytes.byteOffset, borrowedBytes.byteLength);
    this.#at = at;
  }

  /** False if the reader has found invalid data. The caller must then ignore all values from this reader. */
  get sound(): boolean {
    return this.#sound;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  uint8(): number {
    return this.#take(1, (at) => this.#view.getUint8(at));
  }

  uint32(): number {
    return this.#take(4, (at) => this.#view.getUint32(at));
  }

  position(): number {
    const value = this.#take(8, (at) => this.#view.getUint32(at) * twoTo32 + this.#view.getUint32(at + 4));
    if (isPosition(value)) return value;
    this.#sound = false;
    return 0;
  }

  raw(length: number): Uint8Array {
    if (length > this.remaining) this.#sound = false;
    const end = this.#sound ? this.#at + length : this.#at;
    const bytes = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return bytes;
  }

  uniqueId(): string {
    return Array.from(this.raw(16), (byte) => byte.toString(16).padStart(2, '0')).join('');
  }

  #take(width: number, read: (at: number) => number): number {
    if (width > this.remaining) this.#sound = false;
    if (!this.#sound) return 0;
    const value = read(this.#at);
    this.#at += width;
    return value;
  }
}
