/**
 * Snappy compression in the formats of Kafka's clients.
 *
 * A block begins with its decompressed length as a varint. The elements of the block follow the length, and each
 * element is a literal or a copy. The lowest two bits of the first byte show the type of an element:
 *
 *   00  literal: length - 1 in the six upper bits; values from 60 to 63 mean that length - 1 is in the next 1 to 4 bytes
 *   01  copy: length - 4 in three bits, distance in the upper three bits and the next byte
 *   10  copy: length - 1 in the six upper bits, distance in the next 2 bytes
 *   11  copy: length - 1 in the six upper bits, distance in the next 4 bytes
 *
 * All integers in a block are little-endian.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { copyLiterals, copyMatch, findMatches, matchBytesMin, type MatchSink } from './lz-matcher.ts';
import { DecompressedBytes, type DecompressProblem } from './output.ts';

const tag = { literal: 0, nearCopy: 1, copy: 2 };
/**
 * A literal stores its length minus 1. If this number is below `longLiteral`, it fits into the first byte of the
 * element. Otherwise, it is in the next 1 to 4 bytes.
 */
const longLiteral = 60;
const copyBytesMax = 64;
const nearBytesMax = 11;
const nearDistanceMax = 0x7ff;
const lengthBytesMax = 5;
/** One compressed byte can produce at most this number of decompressed bytes. */
const blockRatioMax = 64;
const invalidBlock = -1;

export function snappyBlockBytesMax(sourceBytes: number): number {
  return sourceBytes + Math.ceil(sourceBytes / 6) + 32;
}

export class SnappyBlockWriter implements MatchSink {
  readonly #source: Uint8Array;
  readonly #target: Uint8Array;
  #at = 0;
  #literalsFrom = 0;

  constructor(borrowedSource: Uint8Array, target: Uint8Array) {
    this.#source = borrowedSource;
    this.#target = target;
  }

  write(start: number, end: number, at: number): number {
    this.#at = at;
    this.#literalsFrom = start;
    this.#putLength(end - start);
    findMatches(this.#source, { start, end, freeTailBytes: matchBytesMin, literalTailBytes: 0 }, this);
    this.#writeLiterals(end);
    return this.#at;
  }

  onMatch(start: number, distance: number, bytes: number): void {
    this.#writeLiterals(start);
    this.#literalsFrom = start + bytes;
    let left = bytes;
    for (; left > copyBytesMax; left -= copyBytesMax) this.#writeCopy(distance, copyBytesMax);
    this.#writeCopy(distance, left);
  }

  #writeCopy(distance: number, bytes: number): void {
    const target = this.#target;
    const at = this.#at;
    if (bytes >= matchBytesMin && bytes <= nearBytesMax && distance <= nearDistanceMax) {
      target[at] = tag.nearCopy | ((bytes - matchBytesMin) << 2) | ((distance >>> 8) << 5);
      target[at + 1] = distance & 0xff;
      this.#at = at + 2;
      return;
    }
    target[at] = tag.copy | ((bytes - 1) << 2);
    target[at + 1] = distance & 0xff;
    target[at + 2] = distance >>> 8;
    this.#at = at + 3;
  }

  #writeLiterals(literalsEnd: number): void {
    const literals = literalsEnd - this.#literalsFrom;
    if (literals === 0) return;
    const length = literals - 1;
    const lengthBytes = length < longLiteral ? 0 : length < 0x100 ? 1 : length < 0x1_0000 ? 2 : 3;
    this.#put(tag.literal | ((lengthBytes === 0 ? length : longLiteral - 1 + lengthBytes) << 2));
    for (let byte = 0; byte < lengthBytes; byte += 1) this.#put((length >>> (8 * byte)) & 0xff);
    copyLiterals(this.#target, this.#at, this.#source, this.#literalsFrom, literals);
    this.#at += literals;
  }

  #putLength(length: number): void {
    let rest = length;
    for (; rest > 0x7f; rest >>>= 7) this.#put((rest & 0x7f) | 0x80);
    this.#put(rest);
  }

  #put(byte: number): void {
    this.#target[this.#at] = byte;
    this.#at += 1;
  }
}

export function readSnappyBlock(borrowedBlock: Uint8Array, output: DecompressedBytes): DecompressProblem | undefined {
  const head = readLength(borrowedBlock);
  if (head === undefined || head.length > (borrowedBlock.length - head.bytes) * blockRatioMax) return 'garbage';
  const start = output.end;
  const end = output.reserve(head.length);
  if (end - start < head.length) return 'too-large';
  const to = readElements(borrowedBlock, head.bytes, { target: output.bytes, start, end });
  if (to !== end) return 'garbage';
  output.advanceTo(end);
  return undefined;
}

interface Room {
  readonly target: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * Decompresses the elements of the block into `target`. Returns the position after the last written byte. If this
 * position differs from `end`, the block is invalid.
 */
function readElements(block: Uint8Array, headBytes: number, { target, start, end }: Room): number {
  const fields = new DataView(block.buffer, block.byteOffset, block.byteLength);
  let to = start;
  for (let from = headBytes; from < block.length;) {
    const first = block[from] as number;
    const kind = first & 0x03;
    from += 1;
    if (kind === tag.literal) {
      const lengthBytes = Math.max(0, (first >>> 2) - longLiteral + 1);
      if (lengthBytes > block.length - from) return invalidBlock;
      const bytes = 1 + (lengthBytes === 0 ? first >>> 2 : readLow(fields, from, lengthBytes));
      from += lengthBytes;
      if (bytes > block.length - from || bytes > end - to) return invalidBlock;
      copyLiterals(target, to, block, from, bytes);
      from += bytes;
      to += bytes;
      continue;
    }
    const distanceBytes = kind === tag.nearCopy ? 1 : kind === tag.copy ? 2 : 4;
    if (distanceBytes > block.length - from) return invalidBlock;
    const high = kind === tag.nearCopy ? (first >>> 5) << 8 : 0;
    const bytes = kind === tag.nearCopy ? ((first >>> 2) & 0x07) + matchBytesMin : (first >>> 2) + 1;
    const distance = high + readLow(fields, from, distanceBytes);
    from += distanceBytes;
    if (distance === 0 || distance > to - start || bytes > end - to) return invalidBlock;
    copyMatch(target, to, distance, bytes);
    to += bytes;
  }
  return to;
}

function readLow(fields: DataView, at: number, bytes: number): number {
  if (bytes === 1) return fields.getUint8(at);
  if (bytes === 2) return fields.getUint16(at, true);
  if (bytes === 3) return fields.getUint16(at, true) + fields.getUint8(at + 2) * 0x1_0000;
  return fields.getUint32(at, true);
}

function readLength(block: Uint8Array): { readonly length: number; readonly bytes: number } | undefined {
  let length = 0;
  for (let at = 0; at < lengthBytesMax; at += 1) {
    const byte = block[at];
    if (byte === undefined) return undefined;
    length += (byte & 0x7f) * 2 ** (7 * at);
    if (byte < 0x80) return length < 2 ** 32 ? { length, bytes: at + 1 } : undefined;
  }
  return undefined;
}

// The Snappy format of Kafka's Java client, which puts blocks into frames.
// Some other clients send one Snappy block without a frame.
//
//   magic 8 bytes | version 4 bytes (= 1) | oldest compatible version 4 bytes (= 1) | blocks
//   per block: block size 4 bytes | block
//
// The integers of a frame are big-endian, but the integers in a block are little-endian.
// The writer always uses frames, because all clients can read frames.

const magic = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00);
const version = 1;
const headBytes = 16;
/** A copy can refer back at most 64 KiB, so larger blocks would not improve the compression. */
const blockBytes = 64 * 1024;

export function compressSnappy(borrowedBytes: Uint8Array): Uint8Array {
  const blocks = Math.ceil(borrowedBytes.length / blockBytes);
  const target = new Uint8Array(headBytes + blocks * (4 + snappyBlockBytesMax(blockBytes)));
  const fields = new DataView(target.buffer);
  target.set(magic);
  fields.setInt32(8, version);
  fields.setInt32(12, version);
  const writer = new SnappyBlockWriter(borrowedBytes, target);
  let at = headBytes;
  for (let start = 0; start < borrowedBytes.length; start += blockBytes) {
    const end = writer.write(start, Math.min(start + blockBytes, borrowedBytes.length), at + 4);
    fields.setInt32(at, end - at - 4);
    at = end;
  }
  return target.slice(0, at);
}

export function decompressSnappy(borrowedBytes: Uint8Array, bytesMax: number): Result<Uint8Array, DecompressProblem> {
  const output = new DecompressedBytes(bytesMax, borrowedBytes.length * 2);
  const problem = isFramed(borrowedBytes) ? readBlocks(borrowedBytes, output) : readSnappyBlock(borrowedBytes, output);
  return problem === undefined ? ok(output.finish()) : refused(problem);
}

/**
 * Returns true if the bytes begin with the magic bytes of a frame. A valid block without a frame never begins with
 * these bytes. In a block, these bytes would mean a copy from a position before the start of the block.
 */
function isFramed(bytes: Uint8Array): boolean {
  return bytes.length >= headBytes && magic.every((byte, at) => byte === bytes[at]);
}

function readBlocks(bytes: Uint8Array, output: DecompressedBytes): DecompressProblem | undefined {
  const fields = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  for (let at = headBytes; at < bytes.length;) {
    if (bytes.length - at < 4) return 'garbage';
    const length = fields.getInt32(at);
    at += 4;
    if (length < 0 || length > bytes.length - at) return 'garbage';
    const problem = readSnappyBlock(bytes.subarray(at, at + length), output);
    if (problem !== undefined) return problem;
    at += length;
  }
  return undefined;
}
