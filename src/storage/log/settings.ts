/**
 * Settings of a partition log, the rules that use them (flush, roll, retention), and the problems that a log reports.
 */
import { assert } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';
import { findDiskError } from '../../ports/disk.ts';
import { storedBatchBytesMax } from '../segment/batch.ts';
import { segmentBytesLimit } from '../segment/header-checksums.ts';
import type { DamagedRange, SegmentSummary } from '../segment/segment.ts';

/**
 * Returns true if a write failed because the disk is full. Such a write has lost no data. For a failed sync, the
 * function always returns false, because the sync may have lost data.
 */
export function isOutOfSpace(cause: unknown): boolean {
  const error = findDiskError(cause);
  return error?.problem === 'full' && error.facts['operation'] !== 'sync';
}

export type OpenProblem =
  /** A later release wrote the log in a newer format. The log was not opened, and no file was changed. */
  { readonly type: 'newer-format'; readonly found: number; readonly known: number };

export type ReadProblem =
  | { readonly type: 'offset-out-of-range'; readonly localLogStartOffset: Offset; readonly logEndOffset: Offset }
  | { readonly type: 'damaged'; readonly range: DamagedRange };

/** Describes an incomplete write at the end of the log. The loader has removed its bytes from the log. */
export interface TruncatedEnd {
  readonly from: Offset;
  readonly bytes: number;
  /** Name of the file with the removed bytes; undefined when all removed bytes were zeros. */
  readonly savedAs: string | undefined;
}

export interface OpenReport {
  /** True if the folder of the log was missing or empty. */
  readonly wasCreated: boolean;
  readonly scannedBytes: number;
  readonly dropped: TruncatedEnd | undefined;
  readonly damaged: readonly DamagedRange[];
  /** The files that were missing or damaged. The loader has rebuilt them. */
  readonly rebuilt: readonly ('checkpoint' | 'checkpoint-copy' | 'index')[];
  readonly lostStart: { readonly from: Offset; readonly to: Offset } | undefined;
}

/**
 * Selects when the log flushes the appended batches. With every policy, the log also flushes before it starts a new
 * segment, moves the recovery point, or closes.
 */
export type FlushPolicy =
  /**
   * For `durability=flushed`: the log flushes after every write. Batches that are written during a flush share the next
   * flush.
   */
  | { readonly type: 'each-append' }
  /**
   * For `durability=replicated`: the log never flushes automatically, because the replicas on other brokers protect the
   * records.
   */
  | { readonly type: 'never' }
  /**
   * The log flushes when it has at least `bytes` unflushed bytes, or when a batch has been unflushed for `ms`
   * milliseconds.
   */
  | { readonly type: 'every'; readonly bytes: number; readonly ms: number };

export interface LogSettings {
  readonly flush: FlushPolicy;
  /** Maximum size of a segment. A segment with only one batch can be larger. */
  readonly segmentBytesMax: number;
  /**
   * Maximum time difference between the first batch and the last batch of a segment. If the next batch would exceed
   * this limit, the log starts a new segment. Without this limit, records would never expire in a log that receives
   * little data, because retention does not delete the active segment. `rollIsDue` has an exception for logs with many
   * segments.
   */
  readonly segmentAgeMsMax: number;
  /**
   * True for a compacted log. Its replicas may contain different bytes, but they all have the last record of each key.
   */
  readonly isCompacted: boolean;
  readonly indexEveryBytes: number;
  /** Maximum number of bytes after the recovery point. A restart after a crash must scan all these bytes. */
  readonly recoverBytesMax: number;
  /** Maximum size of one write. A write with only one batch can be larger. */
  readonly writeBytesMax: number;
  /** Maximum size of all batches that wait for a write. The callers of `append` must respect this limit. */
  readonly pendingBytesMax: number;
  /** The log first renames deleted files, and removes them from the disk after this delay. */
  readonly removalDelayMs: number;
  readonly droppedFilesMax: number;
}

export const logSettingsDefault: LogSettings = {
  flush: { type: 'each-append' },
  segmentBytesMax: 512 * 1024 * 1024,
  segmentAgeMsMax: 7 * 24 * 3600 * 1000,
  isCompacted: false,
  indexEveryBytes: 64 * 1024,
  recoverBytesMax: 64 * 1024 * 1024,
  writeBytesMax: 4 * 1024 * 1024,
  pendingBytesMax: 256 * 1024 * 1024,
  removalDelayMs: 60_000,
  droppedFilesMax: 8,
};

/** Checks the settings. The topic configuration was already validated, so an invalid setting is a bug. */
export function assertSettings(settings: LogSettings): void {
  const { segmentBytesMax, indexEveryBytes, recoverBytesMax, writeBytesMax } = settings;
  assert(
    segmentBytesMax > 0 && segmentBytesMax <= segmentBytesLimit - storedBatchBytesMax,
    'every position in a segment must fit into four bytes, even if the last batch has the maximum size',
    { segmentBytesMax },
  );
  assert(Math.min(indexEveryBytes, recoverBytesMax, writeBytesMax) > 0, 'all size settings must be positive', () => ({
    ...settings,
  }));
}

/**
 * If a log has at least `manySegments` segments, the age limit does not apply to a segment that is smaller than
 * `smallSegmentBytes`. The age comes from timestamps that producers choose. Without this exception, a producer could
 * force a roll with every small batch.
 */
const manySegments = 256;
const smallSegmentBytes = 1024 * 1024;

export function rollIsDue(
  { segmentBytesMax, segmentAgeMsMax }: LogSettings,
  segment: { readonly sizeBytes: number; readonly firstTimestampMs: number; readonly segmentCount: number },
  next: { readonly sizeBytes: number; readonly maxTimestampMs: number },
): boolean {
  if (segment.sizeBytes === 0) return false;
  if (segment.sizeBytes + next.sizeBytes > segmentBytesMax) return true;
  if (segment.segmentCount >= manySegments && segment.sizeBytes < smallSegmentBytes) return false;
  return segment.firstTimestampMs >= 0 && next.maxTimestampMs - segment.firstTimestampMs >= segmentAgeMsMax;
}

export interface RetentionRule {
  /**
   * Retention deletes the oldest segment if the remaining segments together still have at least this many bytes. If the
   * value is undefined, no segment is deleted because of the size of the log.
   */
  readonly bytesMax: number | undefined;
  /**
   * Retention deletes a segment if all its timestamps are earlier than this time. If the value is undefined, no segment
   * is deleted because of its age.
   */
  readonly keepFromMs: number | undefined;
  /** The high watermark: retention keeps records at or above this offset. */
  readonly below: Offset;
}

/** Returns true if retention can delete the segment because of its age. A segment without timestamps never expires. */
export function isExpired({ sizeBytes, next, maxTimestampMs }: SegmentSummary, rule: RetentionRule): boolean {
  const { keepFromMs, below } = rule;
  return (
    sizeBytes > 0 && next <= below && keepFromMs !== undefined && maxTimestampMs >= 0 && maxTimestampMs < keepFromMs
  );
}

/**
 * Returns the offset at which the log begins after retention. Retention never deletes the active segment. Retention
 * deletes a segment without timestamps only if the log is too large.
 */
export function retentionStart(
  { bytesMax, keepFromMs, below }: RetentionRule,
  {
    segments,
    localLogStartOffset,
  }: { readonly segments: readonly SegmentSummary[]; readonly localLogStartOffset: Offset },
): Offset {
  let bytes = segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  let start = localLogStartOffset;
  for (const [at, { sizeBytes, maxTimestampMs }] of segments.entries()) {
    const nextBase = segments[at + 1]?.base;
    const exceedsAge = keepFromMs !== undefined && maxTimestampMs >= 0 && maxTimestampMs < keepFromMs;
    const exceedsSize = bytesMax !== undefined && bytes - sizeBytes >= bytesMax;
    if (nextBase === undefined || nextBase > below || !(exceedsAge || exceedsSize)) break;
    bytes -= sizeBytes;
    if (nextBase > start) start = nextBase;
  }
  assert(start >= localLogStartOffset, 'S13: retention must not lower the local log start offset', { start });
  return start;
}
