/**
 * The sparse index of a segment. At regular distances, the index contains the position and the offset of a batch, and
 * the largest timestamp before this batch.
 *
 * Readers verify that a batch exists at the position in the index. The index of the active segment is in memory, and
 * the log loads the index of a sealed segment when a read needs it. Each index consists of two files, `.index` and
 * `.timeindex`:
 *
 *   0         4         8         12        20             28           32        36
 *   +---------+---------+---------+---------+--------------+------------+---------+-----------------------------
 *   | crc32c  | magic   | covered | next    | max          | entries    | every   | per entry: key 8, position 4
 *   | 4       | 4       | bytes 4 | offset 8| timestamp 8  | 4          | bytes 4 |
 *   +---------+---------+---------+---------+--------------+------------+---------+-----------------------------
 *
 * In `.index` files, the key of an entry is the offset of a batch. In `.timeindex` files, the key is the largest
 * timestamp before this batch.
 *
 * The index describes only the first `covered` bytes of the segment. `next offset` is the offset after this part, and
 * `max timestamp` is the largest timestamp in this part. `every` is the minimum distance in bytes between the positions
 * of two entries.
 */
import { assert } from '../../base/assert.ts';
import { offset, parseOffset, type Offset } from '../../base/positions.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';

export interface IndexedBatch {
  readonly position: number;
  readonly baseOffset: Offset;
  readonly maxTimestampMs: number;
}

export interface IndexEntry {
  readonly position: number;
  readonly baseOffset: Offset;
}

export interface IndexCover {
  readonly bytes: number;
  readonly next: Offset;
  readonly maxTimestampMs: number;
}

const magics = { index: 0x4f_44_49_31, timeindex: 0x4f_44_54_31 } as const; // "ODI1", "ODT1"
const headBytes = 36;
const entryBytes = 12;
/**
 * The timestamp -1 means that a batch has no timestamp, but the file format has no negative numbers. The file therefore
 * stores `timestamp + 1`.
 */
const timestampShift = 1;

export class SparseIndex {
  /** Minimum distance in bytes between two entries. */
  readonly #everyBytes: number;
  #offsets = new Float64Array(16);
  #timestampsBefore = new Float64Array(16);
  #positions = new Uint32Array(16);
  #count = 0;
  #maxTimestampMs = -1;

  constructor(everyBytes: number) {
    assert(everyBytes > 0, 'the distance between index entries must be positive', { everyBytes });
    this.#everyBytes = everyBytes;
  }

  get everyBytes(): number {
    return this.#everyBytes;
  }

  get sizeBytes(): number {
    return this.#offsets.byteLength + this.#timestampsBefore.byteLength + this.#positions.byteLength;
  }

  get maxTimestampMs(): number {
    return this.#maxTimestampMs;
  }

  /** The caller must call this method for every batch of the segment, in order. */
  add({ position, baseOffset, maxTimestampMs }: IndexedBatch): void {
    const last = this.#count - 1;
    const lastPosition = last < 0 ? -Infinity : (this.#positions[last] ?? 0);
    assert(position > lastPosition, 'batches must be added to the index in order', () => ({ position, lastPosition }));
    if (position - lastPosition >= this.#everyBytes) this.#push(position, baseOffset, this.#maxTimestampMs);
    if (maxTimestampMs > this.#maxTimestampMs) this.#maxTimestampMs = maxTimestampMs;
  }

  floor(wanted: Offset): IndexEntry | undefined {
    return this.#entry(this.#countWhile((at) => (this.#offsets[at] ?? 0) <= wanted) - 1);
  }

  /**
   * Returns the entry at which a search by time can begin: all batches before this entry have lower timestamps than
   * `timestampMs`.
   */
  floorByTime(timestampMs: number): IndexEntry | undefined {
    return this.#entry(this.#countWhile((at) => (this.#timestampsBefore[at] ?? 0) < timestampMs) - 1);
  }

  after(position: number): IndexEntry | undefined {
    return this.#entry(this.#countWhile((at) => (this.#positions[at] ?? 0) <= position));
  }

  /**
   * Keeps only the entries for the first `bytes` bytes of the segment. The method does not update `maxTimestampMs`,
   * which may still be the timestamp of a removed batch.
   */
  truncateTo(bytes: number): void {
    this.#count = this.#countWhile((at) => (this.#positions[at] ?? 0) < bytes);
  }

  encode(kind: keyof typeof magics, { bytes, next, maxTimestampMs }: IndexCover): Uint8Array {
    const count = this.#countWhile((at) => (this.#positions[at] ?? 0) < bytes);
    const writer = new ByteWriter(headBytes + count * entryBytes)
      .uint32(0)
      .uint32(magics[kind])
      .uint32(bytes)
      .position(next)
      .position(maxTimestampMs + timestampShift)
      .uint32(count)
      .uint32(this.#everyBytes);
    const keys = kind === 'index' ? this.#offsets : this.#timestampsBefore;
    const shift = kind === 'index' ? 0 : timestampShift;
    for (let at = 0; at < count; at += 1) writer.position((keys[at] ?? 0) + shift).uint32(this.#positions[at] ?? 0);
    return writer.finishWithChecksum();
  }

  /** Decodes an index, or returns undefined if a file is damaged or if the two files do not belong together. */
  static decode(
    files: Readonly<Record<keyof typeof magics, Uint8Array>>,
  ): { readonly index: SparseIndex; readonly cover: IndexCover } | undefined {
    const byOffset = decodeFile('index', files.index);
    const byTime = decodeFile('timeindex', files.timeindex);
    if (byOffset === undefined || byTime === undefined) return undefined;
    if (byOffset.count !== byTime.count || byOffset.cover.bytes !== byTime.cover.bytes) return undefined;
    const index = new SparseIndex(byOffset.everyBytes);
    for (let at = 0; at < byOffset.count; at += 1) {
      const baseOffset = parseOffset(byOffset.reader.position());
      const timestampBefore = byTime.reader.position() - timestampShift;
      const position = byOffset.reader.uint32();
      if (!baseOffset.ok || byTime.reader.uint32() !== position) return undefined;
      index.#push(position, baseOffset.value, timestampBefore);
    }
    index.#maxTimestampMs = byOffset.cover.maxTimestampMs;
    return byOffset.reader.sound && byTime.reader.sound ? { index, cover: byOffset.cover } : undefined;
  }

  #push(position: number, baseOffset: number, timestampBefore: number): void {
    if (this.#count === this.#positions.length) {
      this.#offsets = grown(this.#offsets, new Float64Array(this.#count * 2));
      this.#timestampsBefore = grown(this.#timestampsBefore, new Float64Array(this.#count * 2));
      this.#positions = grown(this.#positions, new Uint32Array(this.#count * 2));
    }
    this.#offsets[this.#count] = baseOffset;
    this.#timestampsBefore[this.#count] = timestampBefore;
    this.#positions[this.#count] = position;
    this.#count += 1;
  }

  #entry(at: number): IndexEntry | undefined {
    if (at < 0 || at >= this.#count) return undefined;
    return { position: this.#positions[at] ?? 0, baseOffset: offset(this.#offsets[at] ?? 0) };
  }

  #countWhile(fits: (at: number) => boolean): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (fits(middle)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export interface IndexFile {
  readonly cover: IndexCover;
  readonly everyBytes: number;
  /** The key of an entry is an offset in `.index` files, and a timestamp in `.timeindex` files. */
  readonly entries: readonly { readonly key: number; readonly position: number }[];
}

export function decodeIndexFile(kind: keyof typeof magics, borrowedBytes: Uint8Array): IndexFile | undefined {
  const decoded = decodeFile(kind, borrowedBytes);
  if (decoded === undefined) return undefined;
  const { reader, count, cover, everyBytes } = decoded;
  const shift = kind === 'index' ? 0 : timestampShift;
  const entries = Array.from({ length: count }, () => ({ key: reader.position() - shift, position: reader.uint32() }));
  return { cover, everyBytes, entries };
}

function decodeFile(
  kind: keyof typeof magics,
  borrowedBytes: Uint8Array,
):
  | { readonly reader: ByteReader; readonly count: number; readonly everyBytes: number; readonly cover: IndexCover }
  | undefined {
  if (borrowedBytes.length < headBytes) return undefined;
  const reader = new ByteReader(borrowedBytes);
  const checksum = reader.uint32();
  const magic = reader.uint32();
  const bytes = reader.uint32();
  const next = parseOffset(reader.position());
  const maxTimestampMs = reader.position() - timestampShift;
  const count = reader.uint32();
  const everyBytes = reader.uint32();
  if (magic !== magics[kind] || borrowedBytes.length < headBytes + count * entryBytes || !next.ok) return undefined;
  // The checksum does not cover bytes after the last entry. Such bytes can be left over from an earlier, longer index
  // in the same file.
  if (checksum !== checksumAfter(borrowedBytes, 0, headBytes + count * entryBytes)) return undefined;
  return { reader, count, everyBytes, cover: { bytes, next: next.value, maxTimestampMs } };
}

function grown<Numbers extends Float64Array | Uint32Array>(from: Numbers, into: Numbers): Numbers {
  into.set(from);
  return into;
}
