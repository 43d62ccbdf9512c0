/**
 * Decides whether a log must be compacted, and up to which offset.
 *
 *   local log start      compacted up to              up to                      active segment
 *        v                     v                        v                             v
 *        | clean ..............| dirty .................| too young, not committed ...| ......
 *
 * Compaction stores the keys of the dirty part, and removes older records of these keys from the clean and the dirty
 * part. Compaction ignores uncommitted records. A leader change could truncate an uncommitted record. Compaction must
 * therefore keep the last committed record with the same key.
 */
import { assert } from '../../base/assert.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { compactedEndOffset, expiredTombstonesBelow, type CompactionPass } from '../log/checkpoint.ts';
import type { SegmentSummary } from '../segment/segment.ts';

export interface CompactionPolicy {
  /** Compaction starts when the dirty part is at least this fraction of the clean and dirty parts together. */
  readonly dirtyRatioMin: number;
  /**
   * Compaction ignores a record that is younger than `lagMsMin`. If the age of a record exceeds `lagMsMax`, compaction
   * starts even if the dirty part is small.
   */
  readonly lagMsMin: number;
  readonly lagMsMax: number;
  readonly tombstoneMs: number;
}

export interface CompactableLog {
  readonly sealed: readonly SegmentSummary[];
  readonly active: SegmentSummary & { readonly firstTimestampMs: number };
  readonly localLogStartOffset: Offset;
  readonly passes: readonly CompactionPass[];
  /** Number of truncations of the log. A plan is valid only until the next truncation. */
  readonly generation: number;
  /** The last stable offset: records at or above this offset are not committed, or belong to an open transaction. */
  readonly below: Offset;
  /**
   * True if every replica has all committed records. Compaction deletes tombstones only if this field is true.
   * Otherwise, a replica could miss a tombstone and keep the older records of its key.
   */
  readonly isHeldByAll: boolean;
}

export interface CompactionPlan {
  /**
   * `roll` means that the log must first seal the active segment, because that segment contains records that must be
   * compacted.
   */
  readonly nextAction: 'compact' | 'roll' | undefined;
  readonly compactedBytes: number;
  readonly dirtyBytes: number;
  readonly dirtyRatio: number;
  readonly from: Offset;
  readonly upTo: Offset;
  readonly tombstonesBelow: Offset;
  /** Generation of the log for which the plan was made. If the log has another generation now, the plan is invalid. */
  readonly generation: number;
}

export function planCompaction(rule: CompactionPolicy, log: CompactableLog, nowMs: number): CompactionPlan {
  const from = offset(Math.max(compactedEndOffset(log.passes), log.localLogStartOffset));
  const dirty = dirtySegments(rule, log, { from, nowMs });
  const upTo = dirty.at(-1)?.next ?? from;
  const dirtyBytes = sizeOf(dirty);
  const cleanBytes = sizeOf(log.sealed.filter(({ next }) => next <= from));
  const dirtyRatio = dirtyBytes === 0 ? 0 : dirtyBytes / (cleanBytes + dirtyBytes);
  const shown = expiredTombstonesBelow(log.passes, { nowMs, forMs: rule.tombstoneMs });
  const tombstonesBelow = log.isHeldByAll ? shown : offset(0);
  assert(
    upTo >= from && upTo <= Math.max(from, log.active.base),
    'S15: compaction must not change the active segment',
    { upTo },
  );
  // A record must be compacted within `lagMsMax`. This takes two steps, and each step gets half of the time. The log
  // seals the active segment when its first record is older than `lagMsMax / 2`. The log compacts a sealed segment when
  // its last record is older than `lagMsMax / 2`.
  const isLate = dirty.some(({ maxTimestampMs }) => isOlder(maxTimestampMs, nowMs, rule.lagMsMax / 2));
  const hasShown = log.passes.some((mark) => mark.hasTombstones && mark.endOffset <= tombstonesBelow);
  const isDue = dirtyBytes > 0 && (dirtyRatio >= rule.dirtyRatioMin || isLate);
  const waitsTooLong = isOlder(log.active.firstTimestampMs, nowMs, rule.lagMsMax / 2) && log.active.sizeBytes > 0;
  const due = isDue || hasShown ? 'compact' : waitsTooLong ? 'roll' : undefined;
  return {
    nextAction: due,
    compactedBytes: cleanBytes,
    dirtyBytes,
    dirtyRatio,
    from,
    upTo,
    tombstonesBelow,
    generation: log.generation,
  };
}

function dirtySegments(
  { lagMsMin }: CompactionPolicy,
  { sealed, below }: CompactableLog,
  { from, nowMs }: { readonly from: Offset; readonly nowMs: number },
): readonly SegmentSummary[] {
  const waiting = sealed.filter(({ next }) => next > from);
  const firstLeft = waiting.findIndex(({ next, maxTimestampMs }) => {
    return next > below || (lagMsMin > 0 && maxTimestampMs > nowMs - lagMsMin);
  });
  return firstLeft < 0 ? waiting : waiting.slice(0, firstLeft);
}

function isOlder(timestampMs: number, nowMs: number, ageMs: number): boolean {
  return timestampMs >= 0 && nowMs - timestampMs >= ageMs;
}

function sizeOf(segments: readonly SegmentSummary[]): number {
  return segments.reduce((bytes, { sizeBytes }) => bytes + sizeBytes, 0);
}

/**
 * Divides the segments into groups. Each group becomes one segment during compaction, so that small segments do not
 * accumulate.
 */
export function groupSegments(
  sealed: readonly SegmentSummary[],
  { upTo, segmentBytesMax }: { readonly upTo: Offset; readonly segmentBytesMax: number },
): readonly (readonly SegmentSummary[])[] {
  const groups: SegmentSummary[][] = [];
  let bytes = 0;
  for (const segment of sealed) {
    if (segment.base >= upTo) break;
    const group = groups.at(-1);
    if (group !== undefined && bytes + segment.sizeBytes <= segmentBytesMax) group.push(segment);
    else groups.push([segment]);
    bytes = group === groups.at(-1) ? bytes + segment.sizeBytes : segment.sizeBytes;
  }
  return groups;
}
