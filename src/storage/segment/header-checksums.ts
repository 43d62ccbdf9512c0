/**
 * Format of the `.stamps` file of a segment. The batch checksum does not cover the header fields that the leader
 * writes. The `.stamps` file therefore contains a separate checksum of these fields for each batch (the header
 * checksum). The `.stamps` file also contains the durable length of the segment.
 *
 *   0         4          8             16            20           24
 *   +---------+----------+-------------+-------------+------------+-----------------
 *   | crc32c  | position | base offset | header      | durable    | durable offset
 *   | 4       | 4        | 8           | checksum 4  | position 4 | 8
 *   +---------+----------+-------------+-------------+------------+-----------------
 *
 * The file contains one entry per batch, in the order of the batches. Between the entries, the file contains marks
 * (position ffffffff) with only the durable position and offset. In the segment, invalid data before the durable
 * position is damage, and invalid data after this position can be an incomplete write.
 *
 * A restart rebuilds a missing entry from its batch if the batch follows the previous batch without a gap and in the
 * same epoch. Every other batch is valid only if its entry exists, so the log flushes this entry together with the
 * batch.
 */
import { assert } from '../../base/assert.ts';
import { parseOffset, type Offset } from '../../base/positions.ts';
import { crc32c } from '../../record/crc32c.ts';
import { assignedPrefixBytes } from '../../record/header.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';

export const headerChecksumBytes = 32;
const markPosition = 0xffff_ffff;
/** Maximum size of a segment, because the disk format stores a position in four bytes. */
export const segmentBytesLimit = 2 ** 32 - 2;

export interface SegmentPoint {
  readonly position: number;
  readonly offset: Offset;
}

export interface HeaderChecksum {
  readonly position: number;
  readonly baseOffset: Offset;
  readonly prefixChecksum: number;
}

export interface HeaderChecksumEntry {
  /**
   * Header checksum of a batch. The value is undefined if the entry is a mark, which contains only the durable position
   * and offset.
   */
  readonly headerChecksum: HeaderChecksum | undefined;
  readonly durable: SegmentPoint;
}

export function prefixChecksum(borrowedBytes: Uint8Array, at = 0): number {
  return crc32c(borrowedBytes.subarray(at, at + assignedPrefixBytes));
}

/** All entries share this writer, because creating a new writer for each batch would take longer than the encoding. */
const entryWriter = new ByteWriter(headerChecksumBytes);

export function encodeHeaderChecksumEntry({ headerChecksum, durable }: HeaderChecksumEntry): Uint8Array {
  assert(durable.position <= segmentBytesLimit, 'positions in a segment must fit into four bytes');
  assert(
    headerChecksum === undefined || headerChecksum.position >= durable.position,
    'a header checksum must be created before its batch is durable',
    () => ({ stamp: headerChecksum, durable }),
  );
  return entryWriter
    .restart()
    .uint32(0)
    .uint32(headerChecksum?.position ?? markPosition)
    .position(headerChecksum?.baseOffset ?? 0)
    .uint32(headerChecksum?.prefixChecksum ?? 0)
    .uint32(durable.position)
    .position(durable.offset)
    .finishWithChecksum()
    .slice();
}

/**
 * Returns undefined if the entry is damaged. An entry of only zeros also counts as damaged, because its checksum does
 * not match.
 */
export function decodeHeaderChecksumEntry(borrowedBytes: Uint8Array, at: number): HeaderChecksumEntry | undefined {
  if (borrowedBytes.length - at < headerChecksumBytes) return undefined;
  const reader = new ByteReader(borrowedBytes, at);
  const checksum = reader.uint32();
  if (checksum !== checksumAfter(borrowedBytes, at, at + headerChecksumBytes)) return undefined;
  const position = reader.uint32();
  const baseOffset = parseOffset(reader.position());
  const prefix = reader.uint32();
  const durablePosition = reader.uint32();
  const durableOffset = parseOffset(reader.position());
  if (!reader.sound || !baseOffset.ok || !durableOffset.ok) return undefined;
  const durable = { position: durablePosition, offset: durableOffset.value };
  if (position === markPosition) return { headerChecksum: undefined, durable };
  return { headerChecksum: { position, baseOffset: baseOffset.value, prefixChecksum: prefix }, durable };
}

/**
 * Finds the header checksums of batches. The table is read only once from start to end, so the caller must call `from`
 * and `at` with increasing positions.
 */
export class HeaderChecksumTable {
  readonly #bytes: Uint8Array;
  #at = 0;
  #entry: HeaderChecksumEntry | undefined;

  constructor(ownedBytes: Uint8Array) {
    this.#bytes = ownedBytes;
    this.#skipToHeaderChecksum();
  }

  durable(atLeast: SegmentPoint): SegmentPoint {
    let most = atLeast;
    for (let at = 0; at + headerChecksumBytes <= this.#bytes.length; at += headerChecksumBytes) {
      const durable = decodeHeaderChecksumEntry(this.#bytes, at)?.durable;
      if (durable !== undefined && durable.position > most.position) most = durable;
    }
    return most;
  }

  bytesBefore(position: number): number {
    let end = 0;
    for (let at = 0; at + headerChecksumBytes <= this.#bytes.length; at += headerChecksumBytes) {
      const headerChecksum = decodeHeaderChecksumEntry(this.#bytes, at)?.headerChecksum;
      if (headerChecksum === undefined) continue;
      if (headerChecksum.position >= position) break;
      end = at + headerChecksumBytes;
    }
    return end;
  }

  between(from: number, below: number): readonly HeaderChecksum[] {
    const found: HeaderChecksum[] = [];
    for (let at = 0; at + headerChecksumBytes <= this.#bytes.length; at += headerChecksumBytes) {
      const headerChecksum = decodeHeaderChecksumEntry(this.#bytes, at)?.headerChecksum;
      if (headerChecksum !== undefined && headerChecksum.position >= from && headerChecksum.position < below)
        found.push(headerChecksum);
    }
    return found;
  }

  /**
   * Returns the first header checksum at or after `position`. The position must not be lower than in the previous call.
   */
  from(position: number): HeaderChecksum | undefined {
    while (this.#entry?.headerChecksum !== undefined && this.#entry.headerChecksum.position < position) {
      this.#at += headerChecksumBytes;
      this.#skipToHeaderChecksum();
    }
    return this.#entry?.headerChecksum;
  }

  at(position: number): HeaderChecksum | undefined {
    const headerChecksum = this.from(position);
    return headerChecksum?.position === position ? headerChecksum : undefined;
  }

  #skipToHeaderChecksum(): void {
    for (; this.#at + headerChecksumBytes <= this.#bytes.length; this.#at += headerChecksumBytes) {
      this.#entry = decodeHeaderChecksumEntry(this.#bytes, this.#at);
      if (this.#entry?.headerChecksum !== undefined) return;
    }
    this.#entry = undefined;
  }
}
