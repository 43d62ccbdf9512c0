/**
 * LZ4 compression in the frame format of Kafka's clients.
 *
 * A block consists of sequences. Each sequence has literals and a match:
 *
 *   +------------------------+---------------+----------+--------------+-------------+
 *   | literals | match - 4   | more literals | literals | distance     | more match  |
 *   | 4 bits   | 4 bits      | 0-n if 15     | 0-n      | 2, low first | 0-n if 15   |
 *   +------------------------+---------------+----------+--------------+-------------+
 *
 * The last sequence has only literals, at least five bytes. No match begins within the last twelve bytes of a block.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import { copyLiterals, copyMatch, findMatches, matchBytesMin, type MatchSink } from './lz-matcher.ts';
import { DecompressedBytes, type DecompressProblem } from './output.ts';

const literalTailBytes = 5;
const freeTailBytes = 12;
const nibbleMax = 15;

export function lz4BlockBytesMax(sourceBytes: number): number {
  return sourceBytes + Math.ceil(sourceBytes / 255) + 16;
}

/**
 * Compresses one block into a target buffer, which must have space for the maximum compressed size
 * (`lz4BlockBytesMax`).
 */
export class Lz4BlockWriter implements MatchSink {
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
    findMatches(this.#source, { start, end, freeTailBytes, literalTailBytes }, this);
    return this.#writeLiterals(end, 0);
  }

  onMatch(start: number, distance: number, bytes: number): void {
    const more = bytes - matchBytesMin;
    const at = this.#writeLiterals(start, Math.min(more, nibbleMax));
    this.#literalsFrom = start + bytes;
    this.#target[at] = distance & 0xff;
    this.#target[at + 1] = distance >>> 8;
    this.#at = more < nibbleMax ? at + 2 : writeMore(this.#target, at + 2, more - nibbleMax);
  }

  #writeLiterals(literalsEnd: number, matchNibble: number): number {
    const literals = literalsEnd - this.#literalsFrom;
    let at = this.#at;
    this.#target[at] = (Math.min(literals, nibbleMax) << 4) | matchNibble;
    at = literals < nibbleMax ? at + 1 : writeMore(this.#target, at + 1, literals - nibbleMax);
    copyLiterals(this.#target, at, this.#source, this.#literalsFrom, literals);
    return at + literals;
  }
}

function writeMore(target: Uint8Array, start: number, more: number): number {
  let at = start;
  for (let left = more; left >= 255; left -= 255) {
    target[at] = 255;
    at += 1;
  }
  target[at] = more % 255;
  return at + 1;
}

export interface Lz4BlockRoom {
  readonly at: number;
  readonly end: number;
  /**
   * A match cannot refer to bytes before this position. If the blocks of a frame are linked, a match can refer to bytes
   * of the previous blocks.
   */
  readonly windowStart: number;
}

export class Lz4BlockReader {
  readonly #block: Uint8Array;
  #from = 0;

  constructor(borrowedBlock: Uint8Array) {
    this.#block = borrowedBlock;
  }

  /**
   * Decompresses the block into `target`, starting at the position `at`. Returns the position after the last
   * decompressed byte.
   */
  read(target: Uint8Array, { at, end, windowStart }: Lz4BlockRoom): Result<number, DecompressProblem> {
    const block = this.#block;
    let to = at;
    while (this.#from < block.length) {
      const token = block[this.#from] as number;
      this.#from += 1;
      const literals = this.#readCount(token >>> 4);
      if (literals > block.length - this.#from) return refused('garbage');
      if (literals > end - to) return refused('too-large');
      copyLiterals(target, to, block, this.#from, literals);
      this.#from += literals;
      to += literals;
      if (this.#from === block.length) return ok(to);
      const distance = (block[this.#from] as number) | ((block[this.#from + 1] ?? 0) << 8);
      this.#from += 2;
      const bytes = this.#readCount(token & nibbleMax) + matchBytesMin;
      if (distance === 0 || distance > to - windowStart) return refused('garbage');
      if (bytes > end - to) return refused('too-large');
      copyMatch(target, to, distance, bytes);
      to += bytes;
    }
    return refused('garbage');
  }

  /**
   * Reads a literal length or a match length. If the block ends too early, the method reads zeros, and `read` reports
   * the incomplete block.
   */
  #readCount(nibble: number): number {
    let count = nibble;
    for (let more = nibble < nibbleMax ? 0 : 255; more === 255;) {
      more = this.#block[this.#from] ?? 0;
      this.#from += 1;
      count += more;
    }
    return count;
  }
}

// Calculates the 32-bit xxHash with seed 0, the checksum in LZ4 frames.

const prime1 = 0x9e3779b1;
const prime2 = 0x85ebca77;
const prime3 = 0xc2b2ae3d;
const prime4 = 0x27d4eb2f;
const prime5 = 0x165667b1;
const stripeBytes = 16;

export function xxhash32(bytes: Uint8Array): number {
  const fields = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let at = 0;
  let sum = prime5;
  if (bytes.length >= stripeBytes) {
    let [first, second, third, fourth] = [(prime1 + prime2) | 0, prime2 | 0, 0, -prime1 | 0];
    for (; at + stripeBytes <= bytes.length; at += stripeBytes) {
      first = round(first, fields.getInt32(at, true));
      second = round(second, fields.getInt32(at + 4, true));
      third = round(third, fields.getInt32(at + 8, true));
      fourth = round(fourth, fields.getInt32(at + 12, true));
    }
    sum = rotated(first, 1) + rotated(second, 7) + rotated(third, 12) + rotated(fourth, 18);
  }
  sum = (sum + bytes.length) | 0;
  for (; at + 4 <= bytes.length; at += 4) {
    sum = (sum + Math.imul(fields.getInt32(at, true), prime3)) | 0;
    sum = Math.imul(rotated(sum, 17), prime4);
  }
  for (; at < bytes.length; at += 1) {
    sum = (sum + Math.imul(bytes[at] as number, prime5)) | 0;
    sum = Math.imul(rotated(sum, 11), prime1);
  }
  sum = Math.imul(sum ^ (sum >>> 15), prime2);
  sum = Math.imul(sum ^ (sum >>> 13), prime3);
  return (sum ^ (sum >>> 16)) >>> 0;
}

function round(lane: number, input: number): number {
  return Math.imul(rotated((lane + Math.imul(input, prime2)) | 0, 13), prime1);
}

function rotated(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits));
}

// The LZ4 frame format. All integers of an LZ4 frame are little-endian.
//
//   magic 4 bytes | flags 1 byte | code of the maximum block size 1 byte | content size 8 bytes, if flagged |
//   dictionary id 4 bytes, if flagged | header checksum 1 byte | blocks | end mark 4 bytes (= 0) |
//   content checksum 4 bytes, if flagged
//   per block: block size 4 bytes | block | block checksum 4 bytes, if flagged
//
// The highest bit of a block size marks an uncompressed block.
// The writer uses independent blocks, because Kafka's Java client supports only independent blocks.
// The writer adds no checksum, because the batch already has a checksum.
// The reader supports all LZ4 frames, except frames with a dictionary.

const magic = 0x184d2204;
const versionMask = 0xc0;
const version = 0x40;
const flag = { independent: 0x20, blockChecksum: 0x10, contentSize: 0x08, contentChecksum: 0x04, dictionary: 0x01 };
const endMark = 0;
const storedBit = 0x8000_0000;
/** One compressed byte can produce at most this number of decompressed bytes. */
const blockRatioMax = 255;
const headBytes = 7;

const writtenCode = 5;
const writtenBlockBytes = blockBytesOf(writtenCode);

function blockBytesOf(code: number): number {
  return 2 ** (8 + 2 * code);
}

export function compressLz4(borrowedBytes: Uint8Array): Uint8Array {
  const blocks = Math.ceil(borrowedBytes.length / writtenBlockBytes);
  const target = new Uint8Array(headBytes + blocks * (4 + lz4BlockBytesMax(writtenBlockBytes)) + 4);
  const fields = new DataView(target.buffer);
  fields.setUint32(0, magic, true);
  target[4] = version | flag.independent;
  target[5] = writtenCode << 4;
  target[6] = headChecksum(target.subarray(4, 6));
  const writer = new Lz4BlockWriter(borrowedBytes, target);
  let at = headBytes;
  for (let start = 0; start < borrowedBytes.length; start += writtenBlockBytes) {
    const end = Math.min(start + writtenBlockBytes, borrowedBytes.length);
    const blockEnd = writer.write(start, end, at + 4);
    const bytes = Math.min(blockEnd - at - 4, end - start);
    const isStored = bytes === end - start;
    if (isStored) target.set(borrowedBytes.subarray(start, end), at + 4);
    fields.setUint32(at, isStored ? bytes + storedBit : bytes, true);
    at += 4 + bytes;
  }
  // If compression made the last block longer, the frame contains the uncompressed block instead. In that case,
  // `target` has leftover bytes after `at`. The end mark overwrites some of them, and `slice` removes the rest.
  fields.setUint32(at, endMark, true);
  return target.slice(0, at + 4);
}

function headChecksum(descriptor: Uint8Array): number {
  return (xxhash32(descriptor) >>> 8) & 0xff;
}

export function decompressLz4(borrowedFrame: Uint8Array, bytesMax: number): Result<Uint8Array, DecompressProblem> {
  const head = readHead(borrowedFrame);
  if (head === undefined) return refused('garbage');
  const output = new DecompressedBytes(bytesMax, borrowedFrame.length * 4);
  const fields = new DataView(borrowedFrame.buffer, borrowedFrame.byteOffset, borrowedFrame.byteLength);
  let at = head.bytes;
  for (;;) {
    if (borrowedFrame.length - at < 4) return refused('garbage');
    const word = fields.getUint32(at, true);
    at += 4;
    if (word === endMark) break;
    const blockBytes = word % storedBit;
    const trailer = head.blockChecksum ? 4 : 0;
    if (blockBytes > borrowedFrame.length - at - trailer || blockBytes > head.blockBytesMax) return refused('garbage');
    const block = borrowedFrame.subarray(at, at + blockBytes);
    at += blockBytes;
    if (head.blockChecksum && xxhash32(block) !== fields.getUint32(at, true)) return refused('garbage');
    at += trailer;
    const problem = readBlock(block, { isStored: word >= storedBit, head, output });
    if (problem !== undefined) return refused(problem);
  }
  const bytes = output.finish();
  if (head.contentChecksum) {
    if (borrowedFrame.length - at < 4 || xxhash32(bytes) !== fields.getUint32(at, true)) return refused('garbage');
    at += 4;
  }
  return at === borrowedFrame.length ? ok(bytes) : refused('garbage');
}

interface FrameHead {
  readonly bytes: number;
  readonly blockBytesMax: number;
  readonly independent: boolean;
  readonly blockChecksum: boolean;
  readonly contentChecksum: boolean;
}

function readHead(frame: Uint8Array): FrameHead | undefined {
  if (frame.length < headBytes) return undefined;
  const fields = new DataView(frame.buffer, frame.byteOffset, frame.byteLength);
  const flags = fields.getUint8(4);
  const code = (fields.getUint8(5) >>> 4) & 0x07;
  if (fields.getUint32(0, true) !== magic || (flags & versionMask) !== version) return undefined;
  if (code < 4 || (flags & flag.dictionary) !== 0) return undefined;
  const bytes = headBytes + ((flags & flag.contentSize) === 0 ? 0 : 8);
  if (frame.length < bytes || headChecksum(frame.subarray(4, bytes - 1)) !== frame[bytes - 1]) return undefined;
  return {
    bytes,
    blockBytesMax: blockBytesOf(code),
    independent: (flags & flag.independent) !== 0,
    blockChecksum: (flags & flag.blockChecksum) !== 0,
    contentChecksum: (flags & flag.contentChecksum) !== 0,
  };
}

function readBlock(
  block: Uint8Array,
  { isStored, head, output }: { isStored: boolean; head: FrameHead; output: DecompressedBytes },
): DecompressProblem | undefined {
  const at = output.end;
  const end = output.reserve(isStored ? block.length : Math.min(head.blockBytesMax, block.length * blockRatioMax));
  if (isStored) {
    if (end - at < block.length) return 'too-large';
    output.bytes.set(block, at);
    output.advanceTo(end);
    return undefined;
  }
  const room = { at, end, windowStart: head.independent ? at : 0 };
  const read = new Lz4BlockReader(block).read(output.bytes, room);
  if (!read.ok) return read.problem;
  output.advanceTo(read.value);
  return undefined;
}
