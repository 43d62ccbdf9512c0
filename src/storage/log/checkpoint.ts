/**
 * The checkpoint of a log: its start offsets, epochs, segments, damaged ranges, recovery point and compaction passes.
 * The checkpoint is stored in two files, so that the log still has a checkpoint when one file is damaged.
 *
 *   crc32c 4 | magic 4 | format 4 | sequence 8 | generation 8 | local log start offset 8 | log start offset 8 |
 *   truncating: 0 or 1, 4 | active: base 8, position 4, offset 8, first timestamp 8, max timestamp 8 |
 *   epochs: count 4, per epoch: epoch 4, start 8 |
 *   sealed segments: count 4, per segment: base 8, next 8, size 4, max timestamp 8 |
 *   damaged ranges: count 4, per range: segment 8, position 4, end 4, from 8, to 8 |
 *   only in format 2: segments being replaced: count 4, per segment: base 8 |
 *   compaction passes: count 4, per pass: end offset 8, first time 8, last time 8, has tombstones: 0 or 1, 4
 *
 * A log that was never compacted uses format 1, which older releases can read.
 *
 * The field `active` describes the active segment up to the recovery point. All data before the recovery point is
 * verified and durable, so a restart scans only the bytes after it. Each timestamp is stored as its value plus one,
 * because the value -1 (no timestamp) could not be stored otherwise.
 */
import { assert } from '../../base/assert.ts';
import type { EpochStart } from '../../base/epoch-history.ts';
import { leaderEpoch, offset, type Offset } from '../../base/positions.ts';
import { isPosition } from '../../base/result.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';
import type { SegmentPoint } from '../segment/header-checksums.ts';
import type { DamagedRange, SegmentSummary } from '../segment/segment.ts';

export interface CompactionPass {
  /** The pass compacted the log up to this offset. Before this offset, the log has only the last record of each key. */
  readonly endOffset: Offset;
  /**
   * Time of the pass on the broker's clock. The log can merge several passes into one. `firstAtMs` is the time of the
   * first merged pass, and `lastAtMs` is the time of the last one.
   */
  readonly firstAtMs: number;
  readonly lastAtMs: number;
  /**
   * True if the log contains tombstones between the end offset of the previous pass and the end offset of this pass.
   * Compaction deletes these tombstones after their retention time.
   */
  readonly hasTombstones: boolean;
}

/**
 * Maximum number of compaction passes in a checkpoint. Above this limit, the log merges the two passes that are closest
 * in time. After the merge, the tombstones of the older pass expire together with those of the newer pass.
 */
const compactionPassesMax = 64;

/**
 * The value of `lastAtMs` for a pass that could not remove all older records of its keys. The tombstones of this pass
 * and of all later passes do not expire.
 */
const neverExpiresMs = 2 ** 52;

export function compactedEndOffset(marks: readonly CompactionPass[]): Offset {
  return marks.at(-1)?.endOffset ?? offset(0);
}

/**
 * Returns the offset below which compaction can delete all tombstones, because their retention time has passed. The
 * retention time of a tombstone starts when compaction has removed all older records with the same key.
 */
export function expiredTombstonesBelow(
  marks: readonly CompactionPass[],
  { nowMs, forMs }: { nowMs: number; forMs: number },
): Offset {
  const blocking = marks.findIndex(({ lastAtMs, hasTombstones }) => hasTombstones && lastAtMs === neverExpiresMs);
  const candidates = blocking < 0 ? marks : marks.slice(0, blocking);
  return candidates.findLast(({ lastAtMs }) => nowMs - lastAtMs >= forMs)?.endOffset ?? offset(0);
}

export function passesBefore(marks: readonly CompactionPass[], end: Offset): readonly CompactionPass[] {
  const kept = marks.filter(({ endOffset }) => endOffset <= end);
  const cut = marks[kept.length];
  const before = compactedEndOffset(kept);
  return cut === undefined || before === end ? kept : [...kept, { ...cut, endOffset: end }];
}

/**
 * Adds a compaction pass to the list. `tombstonesIn` returns true if the log still contains tombstones between the
 * offsets `from` and `to`.
 */
export function addPass(
  marks: readonly CompactionPass[],
  pass: {
    readonly upTo: Offset;
    readonly atMs: number;
    /** True if the pass could not remove all older records of its keys. */
    readonly keptOlderRecords?: boolean;
    readonly tombstonesIn: (from: Offset, to: Offset) => boolean;
  },
): readonly CompactionPass[] {
  const { upTo: endOffset, atMs, tombstonesIn } = pass;
  const lastAtMs = pass.keptOlderRecords === true ? neverExpiresMs : atMs;
  assert(endOffset >= compactedEndOffset(marks), 'the compacted part of a log must never shrink', {
    upTo: endOffset,
    before: compactedEndOffset(marks),
  });
  const all =
    endOffset > compactedEndOffset(marks)
      ? [...marks, { endOffset, firstAtMs: atMs, lastAtMs, hasTombstones: true }]
      : marks;
  const known = all.map((mark, at) => {
    const from = all[at - 1]?.endOffset ?? offset(0);
    return { ...mark, hasTombstones: tombstonesIn(from, mark.endOffset) };
  });
  // The list keeps the passes with tombstones. It also keeps the last pass, because the last pass stores the offset up
  // to which the log is compacted.
  const relevant = known.filter(({ hasTombstones }, at) => hasTombstones || at === known.length - 1);
  return relevant.length > compactionPassesMax ? mergeClosest(relevant) : relevant;
}

function mergeClosest(marks: readonly CompactionPass[]): readonly CompactionPass[] {
  let closest = 0;
  const spanMs = (at: number): number => (marks[at + 1]?.lastAtMs ?? Infinity) - (marks[at]?.firstAtMs ?? 0);
  // The loop never merges the last pass, because its time shows when the log was last compacted.
  for (let at = 1; at < marks.length - 2; at += 1) if (spanMs(at) < spanMs(closest)) closest = at;
  const [one, next] = [marks[closest], marks[closest + 1]];
  assert(one !== undefined && next !== undefined, 'a merge of compaction passes must have at least two passes');
  const joined = { ...next, firstAtMs: one.firstAtMs, lastAtMs: Math.max(one.lastAtMs, next.lastAtMs) };
  return [...marks.slice(0, closest), joined, ...marks.slice(closest + 2)];
}

export interface RecoveryPoint extends SegmentPoint {
  readonly base: Offset;
  readonly firstTimestampMs: number;
  readonly maxTimestampMs: number;
}

export interface LogCheckpoint {
  readonly sequence: number;
  /**
   * The generation increases with each truncation. The log ignores the results of operations that started in an older
   * generation.
   */
  readonly generation: number;
  readonly localLogStartOffset: Offset;
  readonly logStartOffset: Offset;
  /**
   * True while a truncation is running. During the truncation, `active` describes the new end of the log. If the
   * process stops, the next start finishes the truncation.
   */
  readonly isTruncating: boolean;
  readonly active: RecoveryPoint;
  readonly epochs: readonly EpochStart[];
  readonly sealed: readonly SegmentSummary[];
  readonly damaged: readonly DamagedRange[];
  /** Base offsets of the segments that are being replaced with compacted files. */
  readonly swapping: readonly Offset[];
  readonly compacted: readonly CompactionPass[];
}

export type CheckpointReading =
  | { readonly type: 'whole'; readonly checkpoint: LogCheckpoint }
  | { readonly type: 'damaged' }
  | { readonly type: 'newer-format'; readonly format: number };

export const checkpointNames = ['checkpoint', 'checkpoint.copy'] as const;
export const logFormat = 2;
const plainFormat = 1;
/** Maximum size of a checkpoint file, which is enough for a million segments. */
export const checkpointBytesMax = 64 * 1024 * 1024;

const magic = 0x4f_44_4c_43; // "ODLC"
const headBytes = 4 + 4 + 4 + 8 * 4 + 4 + (8 + 4 + 8 + 8 + 8);
const epochBytes = 12;
const segmentBytes = 28;
const rangeBytes = 32;
const swappedBytes = 8;
const markBytes = 28;

export function encodeCheckpoint(checkpoint: LogCheckpoint): Uint8Array {
  const { active, epochs, sealed, damaged, isTruncating, swapping, compacted } = checkpoint;
  const logBytes = 4 + epochs.length * epochBytes + 4 + sealed.length * segmentBytes + 4 + damaged.length * rangeBytes;
  const isCompacted = swapping.length > 0 || compacted.length > 0;
  const compactionBytes = isCompacted ? 4 + swapping.length * swappedBytes + 4 + compacted.length * markBytes : 0;
  const writer = new ByteWriter(headBytes + logBytes + compactionBytes)
    .uint32(0)
    .uint32(magic)
    .uint32(isCompacted ? logFormat : plainFormat)
    .position(checkpoint.sequence)
    .position(checkpoint.generation)
    .position(checkpoint.localLogStartOffset)
    .position(checkpoint.logStartOffset)
    .uint32(isTruncating ? 1 : 0)
    .position(active.base)
    .uint32(active.position)
    .position(active.offset)
    .position(active.firstTimestampMs + 1)
    .position(active.maxTimestampMs + 1);
  writer.uint32(epochs.length);
  for (const { epoch, start } of epochs) writer.uint32(epoch).position(start);
  writer.uint32(sealed.length);
  for (const segment of sealed)
    writer
      .position(segment.base)
      .position(segment.next)
      .uint32(segment.sizeBytes)
      .position(segment.maxTimestampMs + 1);
  writer.uint32(damaged.length);
  for (const range of damaged)
    writer
      .position(range.segment)
      .uint32(range.position)
      .uint32(range.endPosition)
      .position(range.from)
      .position(range.to);
  if (isCompacted) writeCompaction(writer, checkpoint);
  return writer.finishWithChecksum();
}

function writeCompaction(writer: ByteWriter, { swapping, compacted }: LogCheckpoint): void {
  writer.uint32(swapping.length);
  for (const base of swapping) writer.position(base);
  writer.uint32(compacted.length);
  for (const { endOffset, firstAtMs, lastAtMs, hasTombstones } of compacted)
    writer
      .position(endOffset)
      .position(firstAtMs)
      .position(lastAtMs)
      .uint32(hasTombstones ? 1 : 0);
}

export function decodeCheckpoint(borrowedBytes: Uint8Array): CheckpointReading {
  const reader = new ByteReader(borrowedBytes);
  const checksum = reader.uint32();
  const magicFound = reader.uint32();
  const format = reader.uint32();
  if (!reader.sound || magicFound !== magic || checksum !== checksumAfter(borrowedBytes)) return { type: 'damaged' };
  // All formats begin with the same three fields, so that an older release can distinguish a newer format from damage.
  if (format > logFormat) return { type: 'newer-format', format };
  return checkFields(reader, readFields(reader, format));
}

function checkFields(reader: ByteReader, checkpoint: LogCheckpoint): CheckpointReading {
  const isWhole = reader.sound && reader.remaining === 0 && isConsistent(checkpoint);
  return isWhole ? { type: 'whole', checkpoint } : { type: 'damaged' };
}

function readFields(reader: ByteReader, format: number): LogCheckpoint {
  const sequence = reader.position();
  const generation = reader.position();
  const localLogStartOffset = offset(reader.position());
  const logStartOffset = offset(reader.position());
  const isTruncating = reader.uint32() === 1;
  const active = {
    base: offset(reader.position()),
    position: reader.uint32(),
    offset: offset(reader.position()),
    firstTimestampMs: reader.position() - 1,
    maxTimestampMs: reader.position() - 1,
  };
  const epochs = readMany(reader, epochBytes, () => ({
    epoch: leaderEpoch(reader.uint32()),
    start: offset(reader.position()),
  }));
  const sealed = readMany(reader, segmentBytes, () => ({
    base: offset(reader.position()),
    next: offset(reader.position()),
    sizeBytes: reader.uint32(),
    maxTimestampMs: reader.position() - 1,
  }));
  const damaged = readMany(reader, rangeBytes, () => ({
    segment: offset(reader.position()),
    position: reader.uint32(),
    endPosition: reader.uint32(),
    from: offset(reader.position()),
    to: offset(reader.position()),
  }));
  const swapping = format === plainFormat ? [] : readMany(reader, swappedBytes, () => offset(reader.position()));
  const compacted =
    format === plainFormat
      ? []
      : readMany(reader, markBytes, () => ({
          endOffset: offset(reader.position()),
          firstAtMs: reader.position(),
          lastAtMs: reader.position(),
          hasTombstones: reader.uint32() === 1,
        }));
  return {
    sequence,
    generation,
    localLogStartOffset,
    logStartOffset,
    isTruncating,
    active,
    epochs,
    sealed,
    damaged,
    swapping,
    compacted,
  };
}

/**
 * Reads a list. If the item count is too large for the remaining bytes, the function rejects the list without
 * allocating memory.
 */
function readMany<Item>(reader: ByteReader, itemBytes: number, read: () => Item): readonly Item[] {
  const count = reader.uint32();
  if (count * itemBytes > reader.remaining) {
    reader.raw(reader.remaining + 1);
    return [];
  }
  return Array.from({ length: count }, read);
}

/**
 * Returns false if the fields of the checkpoint contradict each other. The checksum has already been verified, so the
 * file is not damaged. A contradiction means that a bug wrote wrong values.
 */
function isConsistent({ sequence, active, sealed, localLogStartOffset }: LogCheckpoint): boolean {
  assert(isPosition(sequence), 'a decoded position must be a valid number');
  const bases = [...sealed.map(({ base }) => base), active.base];
  return (
    bases.every((base, at) => at === 0 || base > (bases[at - 1] ?? 0)) &&
    active.offset >= active.base &&
    localLogStartOffset >= 0
  );
}

export function newerCheckpoint(readings: readonly CheckpointReading[]): LogCheckpoint | undefined {
  const whole = readings.flatMap((reading) => (reading.type === 'whole' ? [reading.checkpoint] : []));
  return whole.reduce<LogCheckpoint | undefined>(
    (newest, next) => (newest === undefined || next.sequence > newest.sequence ? next : newest),
    undefined,
  );
}

/**
 * Returns how many of the two checkpoint files contain this checkpoint. A file can also be unreadable, or contain an
 * older checkpoint.
 */
export function copiesOf(checkpoint: LogCheckpoint | undefined, readings: readonly CheckpointReading[]): number {
  return readings.filter((each) => each.type === 'whole' && each.checkpoint.sequence === checkpoint?.sequence).length;
}
