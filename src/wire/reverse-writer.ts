/**
 * Writes a protobuf message from its end to its beginning. The length of an inner message is therefore known before its
 * header is written. The caller must write the fields in reverse order. The writer only counts the last
 * `followingBytes` bytes of the message: the caller sends them separately, after the writer's output.
 */
import { assert } from '../base/assert.ts';

const bytesAtFirst = 128;
const varintWireType = 0;
const lengthWireType = 2;
const twoTo28 = 2 ** 28;

export class ReverseWriter {
  #bytes = new Uint8Array(bytesAtFirst);
  #at = bytesAtFirst;
  readonly #followingBytes: number;

  constructor(followingBytes = 0) {
    this.#followingBytes = followingBytes;
  }

  /** Size of the written bytes together with `followingBytes`. */
  get length(): number {
    return this.#bytes.length - this.#at + this.#followingBytes;
  }

  /**
   * Writes a varint field with a value from 0 to 2^53-1. Does not use the ZigZag encoding of sint32 and sint64. Omits
   * the value 0, because 0 is the default.
   */
  number(field: number, value: number): void {
    if (value === 0) return;
    this.#varint(value);
    this.#varint(field * 8 + varintWireType);
  }

  bytes(field: number, borrowedBytes: Uint8Array): void {
    this.fields(borrowedBytes);
    this.close(field, this.length - borrowedBytes.length);
  }

  fields(borrowedBytes: Uint8Array): void {
    this.#reserve(borrowedBytes.length);
    this.#bytes.set(borrowedBytes, this.#at);
  }

  /**
   * Writes the tag and the length in front of an inner message. `lengthBefore` is the value that `length` had before
   * the inner message was written.
   */
  close(field: number, lengthBefore: number): void {
    this.#varint(this.length - lengthBefore);
    this.#varint(field * 8 + lengthWireType);
  }

  finishOwned(): Uint8Array {
    return this.#bytes.subarray(this.#at);
  }

  #varint(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, 'a varint must be a whole number from 0 to 2^53-1', () => ({
      value,
    }));
    let rest = value;
    let sizeBytes = 1;
    for (let left = value; left >= 0x80; left = Math.floor(left / 0x80)) sizeBytes += 1;
    this.#reserve(sizeBytes);
    let at = this.#at;
    // Bitwise operators support only 32 bits, so the first loop uses division for large values.
    for (; rest >= twoTo28; rest = Math.floor(rest / 0x80)) this.#bytes[at++] = 0x80 | (rest % 0x80);
    for (; rest >= 0x80; rest >>>= 7) this.#bytes[at++] = 0x80 | (rest & 0x7f);
    this.#bytes[at] = rest;
  }

  #reserve(sizeBytes: number): void {
    if (this.#at < sizeBytes) {
      const larger = new Uint8Array(2 * this.#bytes.length + sizeBytes);
      const moved = larger.length - this.#bytes.length;
      larger.set(this.#bytes, moved);
      this.#bytes = larger;
      this.#at += moved;
    }
    this.#at -= sizeBytes;
  }
}
