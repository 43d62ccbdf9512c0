/**
 * Reads and writes the primitive values of the Kafka protocol: big-endian numbers, texts, UUIDs and variable-length
 * numbers.
 */
import { assert } from '../base/assert.ts';
import { uniqueIdFromBytes } from '../base/ids.ts';

/**
 * Error for bytes that are not a valid message. `decodeRequest` and `decodeResponse` catch this error, and return the
 * problem in a `Result`.
 */
export class MalformedMessage extends Error {
  override readonly name = 'MalformedMessage';
}

/**
 * Maximum number of array elements in one message. An element that takes one byte in the message can take a hundred
 * bytes in memory.
 */
const elementsMax = 250_000;
/** Maximum length of a text in the Kafka protocol. */
const textBytesMax = 2 ** 15 - 1;
/**
 * Limits the number of long strings in a message. Above 16,383 characters, V8 hashes only the length of a string, so
 * filling a Map with many such keys takes quadratic time. `longTextLength` is lower than 16,383 because a handler can
 * add a prefix to a key.
 */
const longTextLength = 16_000;
const longTextsMax = 100;
/** Maximum valid length of a name that comes before a list in a request, such as a topic name before its partitions. */
const nameLengthMax = 255;
/**
 * Maximum number of elements in the lists that follow names longer than `nameLengthMax`. A handler may copy or check
 * the name once for each element. Without this limit, a small request could need gigabytes of memory.
 */
const elementsOfLongNamesMax = 100;
/** For speed, the reader decodes texts up to this length without a TextDecoder. */
const shortTextBytes = 32;

const textDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const textEncoder = new TextEncoder();

/** A reader checks the remaining length before it reads or allocates, and throws only MalformedMessage. */
export class MessageReader {
  /** Name of the current field, for errors. */
  field = '';
  readonly #bytes: Uint8Array;
  #at = 0;
  #elementCount = 0;
  #longTextCount = 0;
  #elementsOfLongNames = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  fail(reason: string): never {
    throw new MalformedMessage(`${this.field}: ${reason}`);
  }

  /** Returns the current position, and moves the reader forward by `byteCount` bytes. */
  skip(byteCount: number): number {
    const start = this.#at;
    if (byteCount > this.#bytes.length - start)
      this.fail(`needs ${byteCount} bytes, but the message has only ${this.#bytes.length - start} more`);
    this.#at = start + byteCount;
    return start;
  }

  int8(): number {
    return (this.#byte(this.skip(1)) << 24) >> 24;
  }

  int16(): number {
    return (this.uint16() << 16) >> 16;
  }

  uint16(): number {
    const start = this.skip(2);
    return (this.#byte(start) << 8) | this.#byte(start + 1);
  }

  int32(): number {
    const start = this.skip(4);
    const upper = (this.#byte(start) << 24) | (this.#byte(start + 1) << 16);
    return upper | (this.#byte(start + 2) << 8) | this.#byte(start + 3);
  }

  /**
   * Reads a 64-bit number, and returns the nearest safe integer of JavaScript. Some clients send the largest 64-bit
   * number, for example as a time in the far future.
   */
  int64(): number {
    const value = this.int32() * 2 ** 32 + (this.int32() >>> 0);
    return Math.max(Number.MIN_SAFE_INTEGER, Math.min(value, Number.MAX_SAFE_INTEGER));
  }

  float64(): number {
    const bytes = this.bytes(8);
    return new DataView(bytes.buffer, bytes.byteOffset).getFloat64(0);
  }

  uuid(): string {
    return uniqueIdFromBytes(this.bytes(16));
  }

  /** Reads a 32-bit number with seven bits in each byte; the first byte contains the lowest bits. */
  unsignedVarint(): number {
    let value = 0;
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.#byte(this.skip(1));
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value < 2 ** 32 ? value : this.fail('is a varint that does not fit into 32 bits');
    }
    return this.fail('is a varint with more than 5 bytes');
  }

  /** Returns a part of the message without copying it. */
  bytes(byteCount: number): Uint8Array {
    const start = this.skip(byteCount);
    return this.#bytes.subarray(start, start + byteCount);
  }

  text(byteCount: number): string {
    if (byteCount > textBytesMax)
      this.fail(`is a string of ${byteCount} bytes, but the maximum is ${textBytesMax} bytes`);
    const start = this.skip(byteCount);
    const short = byteCount <= shortTextBytes ? this.#asciiText(start, start + byteCount) : undefined;
    if (short !== undefined) return short;
    const text = this.#utf8Text(start, start + byteCount);
    if (text.length > longTextLength) this.#longTextCount += 1;
    if (this.#longTextCount > longTextsMax)
      this.fail(`the message has more than ${longTextsMax} strings that are longer than ${longTextLength} characters`);
    return text;
  }

  #utf8Text(start: number, end: number): string {
    try {
      return textDecoder.decode(this.#bytes.subarray(start, end));
    } catch {
      return this.fail('is not valid UTF-8');
    }
  }

  /** Decodes an ASCII text. Returns undefined if the text contains a character that is not ASCII. */
  #asciiText(start: number, end: number): string | undefined {
    let text = '';
    for (let at = start; at < end; at += 1) {
      const byte = this.#byte(at);
      if (byte >= 0x80) return undefined;
      text += String.fromCharCode(byte);
    }
    return text;
  }

  #byte(at: number): number {
    return this.#bytes[at] ?? 0;
  }

  /** Reads a value that has `byteCount` bytes. */
  sized<Value>(byteCount: number, read: (reader: MessageReader) => Value): Value {
    const start = this.skip(byteCount);
    this.#at = start;
    const value = read(this);
    const readBytes = this.#at - start;
    if (readBytes !== byteCount) this.fail(`has ${readBytes} bytes, but its length field contains ${byteCount}`);
    return value;
  }

  /**
   * Checks the length of an array before the array is read. Each array element needs at least `elementBytesMin` bytes.
   */
  checkCount(count: number, elementBytesMin: number): void {
    const remainingBytes = this.#bytes.length - this.#at;
    if (count * elementBytesMin > remainingBytes)
      this.fail(`has ${count} elements, but the message has only ${remainingBytes} more bytes`);
    this.#elementCount += count;
    if (this.#elementCount > elementsMax) this.fail(`the message has more than ${elementsMax} array elements`);
  }

  /** Number of elements in all arrays that the reader has begun to read. */
  get elementCount(): number {
    return this.#elementCount;
  }

  /** Enforces `elementsOfLongNamesMax` for a name that comes before a list of `elementCount` elements. */
  checkName({ length }: string, elementCount: number): void {
    if (length > nameLengthMax) this.#elementsOfLongNames += elementCount;
    if (this.#elementsOfLongNames > elementsOfLongNamesMax)
      this.fail(`is a name of ${length} characters, but the maximum is ${nameLengthMax} characters`);
  }
}

/** Initial size of the memory for a message, which is sufficient for most messages without records. */
const firstBytes = 256;

/** Builds an encoded message as a list of parts. `part` adds a byte field without copying it. */
export class MessageWriter {
  // `allocUnsafe` takes a small buffer from a pool. This is ten times faster than the allocation of new memory.
  #bytes = Buffer.allocUnsafe(firstBytes);
  /** Start of the written bytes that are not in `#parts` yet. */
  #partStart = 0;
  #at = 0;
  readonly #parts: Uint8Array[] = [];

  /** Returns the parts of the encoded message. After this call, the writer cannot be used again. */
  finish(): readonly Uint8Array[] {
    this.#endPart();
    return this.#parts;
  }

  int8(value: number): void {
    const start = this.#reserve(1);
    this.#bytes[start] = value;
  }

  int16(value: number): void {
    const start = this.#reserve(2);
    this.#bytes[start] = value >> 8;
    this.#bytes[start + 1] = value;
  }

  int32(value: number): void {
    const start = this.#reserve(4);
    this.#bytes[start] = value >> 24;
    this.#bytes[start + 1] = value >> 16;
    this.#bytes[start + 2] = value >> 8;
    this.#bytes[start + 3] = value;
  }

  int64(value: number): void {
    assert(Number.isSafeInteger(value), 'an int64 field must be a whole number from -(2^53-1) to 2^53-1', () => ({
      value,
    }));
    this.int32(Math.floor(value / 2 ** 32));
    this.int32(value);
  }

  float64(value: number): void {
    const start = this.#reserve(8);
    this.#bytes.writeDoubleBE(value, start);
  }

  uuid(value: string): void {
    assert(value.length === 32, 'a UUID must have 32 hex digits', () => ({ value }));
    for (let at = 0; at < 32; at += 8) this.int32(Number.parseInt(value.slice(at, at + 8), 16));
  }

  unsignedVarint(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.int8((rest & 0x7f) | 0x80);
      rest = Math.floor(rest / 128);
    }
    this.int8(rest);
  }

  /** Writes the length of the text with `writeLength`, and then the text. */
  text(text: string, writeLength: (byteCount: number) => void): void {
    if (text.length <= shortTextBytes && isAscii(text)) {
      writeLength(text.length);
      const start = this.#reserve(text.length);
      for (let at = 0; at < text.length; at += 1) this.#bytes[start + at] = text.charCodeAt(at);
      return;
    }
    const bytes = encodeText(text);
    writeLength(bytes.length);
    this.bytes(bytes);
  }

  /** Copies the bytes into the message. */
  bytes(value: Uint8Array): void {
    const start = this.#reserve(value.length);
    this.#bytes.set(value, start);
  }

  /** Adds the bytes as a separate part, without copying them. */
  part(value: Uint8Array): void {
    this.#endPart();
    this.#parts.push(value);
  }

  #endPart(): void {
    if (this.#at > this.#partStart) this.#parts.push(this.#bytes.subarray(this.#partStart, this.#at));
    this.#partStart = this.#at;
  }

  #reserve(byteCount: number): number {
    const start = this.#at;
    if (start + byteCount > this.#bytes.length) return this.#grow(byteCount);
    this.#at = start + byteCount;
    return start;
  }

  /** Allocates new memory for the next bytes. The bytes of earlier parts are not moved. */
  #grow(byteCount: number): number {
    const pending = this.#bytes.subarray(this.#partStart, this.#at);
    this.#bytes = Buffer.allocUnsafe(Math.max(2 * this.#bytes.length, 2 * (pending.length + byteCount)));
    this.#bytes.set(pending);
    this.#partStart = 0;
    this.#at = pending.length + byteCount;
    return pending.length;
  }
}

function isAscii(text: string): boolean {
  for (let at = 0; at < text.length; at += 1) if (text.charCodeAt(at) >= 0x80) return false;
  return true;
}

/**
 * Encodes a text, and truncates it if it exceeds Kafka's limit. A text is this long only when an error message quotes a
 * value from the request.
 */
function encodeText(text: string): Uint8Array {
  const bytes = textEncoder.encode(text);
  if (bytes.length <= textBytesMax) return bytes;
  // `encodeInto` writes only complete characters.
  const { written } = textEncoder.encodeInto(text, bytes.subarray(0, textBytesMax));
  return bytes.subarray(0, written);
}
