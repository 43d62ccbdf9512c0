/**
 * Zigzag varints, the variable-length integers in records. The encoding first maps the values 0, -1, 1, -2, 2 to 0, 1,
 * 2, 3, 4. Then it writes the result with seven bits per byte, starting with the lowest bits.
 */

/**
 * Maximum absolute value of a varint. The encoding multiplies the value by 2. The result must not exceed 2^53, because
 * larger integers can lose precision in JavaScript.
 */
export const varintMagnitudeMax = 2 ** 52 - 1;

const twoTo7 = 2 ** 7;
/** Maximum value of a small varint. Its encoded value must fit into a signed 32-bit integer. */
export const smallVarintMax = 2 ** 30 - 1;

/** Returns the number of bytes that a length field needs. A length of -1 stands for null. */
export function sizeOfLength(value: number): number {
  if (value < 64) return 1;
  if (value < 8192) return 2;
  if (value < 1_048_576) return 3;
  return value < 134_217_728 ? 4 : 5;
}

export function sizeOfVarint(value: number): number {
  if (value >= 0) return value <= smallVarintMax ? sizeOfLength(value | 0) : sizeOfLarge(value * 2);
  return value >= -smallVarintMax ? sizeOfLength((-value - 1) | 0) : sizeOfLarge(-value * 2 - 1);
}

function sizeOfLarge(zigzag: number): number {
  let size = 1;
  for (let rest = zigzag; rest >= twoTo7; rest = Math.floor(rest / twoTo7)) size += 1;
  return size;
}

/** Writes an integer between -`varintMagnitudeMax` and `varintMagnitudeMax`. */
export function writeVarint(bytes: Uint8Array, start: number, value: number): number {
  if (value > smallVarintMax || value < -smallVarintMax)
    return writeLarge(bytes, start, value < 0 ? -value * 2 - 1 : value * 2);
  return writeSmallVarint(bytes, start, value | 0);
}

/** Writes a small varint. This function exists because JavaScript calculates faster with 32-bit integers. */
export function writeSmallVarint(bytes: Uint8Array, start: number, value: number): number {
  let rest = ((value << 1) ^ (value >> 31)) >>> 0;
  let at = start;
  while (rest > 0x7f) {
    bytes[at] = (rest & 0x7f) | 0x80;
    at += 1;
    rest >>>= 7;
  }
  bytes[at] = rest;
  return at + 1;
}

function writeLarge(bytes: Uint8Array, start: number, zigzag: number): number {
  let rest = zigzag;
  let at = start;
  while (rest >= twoTo7) {
    bytes[at] = (rest % twoTo7) | 0x80;
    at += 1;
    rest = Math.floor(rest / twoTo7);
  }
  bytes[at] = rest;
  return at + 1;
}

// For an invalid varint, the reader returns `malformedVarint` or NaN. The callers check that every length, count and
// timestamp is within its limits. These checks reject both `malformedVarint` and NaN.

/** The reader returns this value for an invalid varint. No valid length, offset delta or count has this value. */
export const malformedVarint = -(2 ** 31);

const smallBytesMax = 5;
const largeBytesMax = 10;

export class VarintReader {
  readonly #bytes: Uint8Array;
  #at: number;

  constructor(borrowedBytes: Uint8Array, at = 0) {
    this.#bytes = borrowedBytes;
    this.#at = at;
  }

  get at(): number {
    return this.#at;
  }

  /** Skips `count` bytes. The method does not check whether enough bytes remain. */
  skip(count: number): number {
    this.#at += count;
    return this.#at;
  }

  read(): number {
    const first = this.#bytes[this.#at];
    if (first === undefined) return malformedVarint;
    if (first <= 0x7f) {
      this.#at += 1;
      return (first >>> 1) ^ -(first & 1);
    }
    const second = this.#bytes[this.#at + 1];
    if (second === undefined || second > 0x7f) return this.#readLong();
    this.#at += 2;
    const zigzag = (first & 0x7f) | (second << 7);
    return (zigzag >>> 1) ^ -(zigzag & 1);
  }

  /** Reads a varint that may exceed 32 bits. Returns NaN if the varint is invalid or above 2^53-1. */
  readLarge(): number {
    const start = this.#at;
    const small = this.read();
    if (small !== malformedVarint) return small;
    this.#at = start;
    return this.#readByteByByte();
  }

  #readByteByByte(): number {
    let zigzag = 0;
    let scale = 1;
    for (let count = 0; count < largeBytesMax; count += 1) {
      const byte = this.#bytes[this.#at];
      if (byte === undefined) return Number.NaN;
      this.#at += 1;
      zigzag += (byte & 0x7f) * scale;
      if (byte < 0x80) return fromZigzag(zigzag);
      scale *= 0x80;
    }
    return Number.NaN;
  }

  #readLong(): number {
    let zigzag = 0;
    for (let count = 0; count < smallBytesMax; count += 1) {
      const byte = this.#bytes[this.#at];
      if (byte === undefined) return malformedVarint;
      this.#at += 1;
      zigzag |= (byte & 0x7f) << (count * 7);
      if (byte < 0x80) {
        // The first four bytes contain 28 bits, so the fifth byte of a 32-bit varint can contain only four bits.
        return count === smallBytesMax - 1 && byte > 0x0f ? malformedVarint : (zigzag >>> 1) ^ -(zigzag & 1);
      }
    }
    return malformedVarint;
  }
}

function fromZigzag(zigzag: number): number {
  if (zigzag > Number.MAX_SAFE_INTEGER) return Number.NaN;
  return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
}
