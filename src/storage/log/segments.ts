/**
 * The segments of one log in memory, with its epochs, start offsets and damaged ranges. This file also contains the
 * function that starts a new segment.
 *
 *   log start          local log start                                active.end
 *        v                v                                               v
 *        |  (deleted)     | sealed | sealed | … | sealed | active ........|
 *
 * `localLogStartOffset` is the first offset on this disk. `logStartOffset` is the first offset that consumers can read.
 * `localLogStartOffset` can be lower or higher than `logStartOffset`. Both offsets only increase (S13). The list of
 * segments changes only within barriers.
 */
import { assert, FaultError } from '../../base/assert.ts';
import { EpochHistory } from '../../base/epoch-history.ts';
import type { Offset } from '../../base/positions.ts';
import { saveIndex } from '../segment/index-files.ts';
import { ActiveSegment, damagedRangesMax, type DamagedRange, type SegmentSummary } from '../segment/segment.ts';
import { SparseIndex } from '../segment/sparse-index.ts';
import {
  compactedEndOffset,
  passesBefore,
  type CompactionPass,
  type LogCheckpoint,
  type RecoveryPoint,
} from './checkpoint.ts';
import type { LogFolder } from './folder.ts';
import type { LogSettings } from './settings.ts';

export class LogSegments {
  readonly epochs: EpochHistory;
  #sealed: SegmentSummary[];
  #active: ActiveSegment;
  #localLogStartOffset: Offset;
  #logStartOffset: Offset;
  #damaged: readonly DamagedRange[];
  #recoveryPoint: RecoveryPoint;
  #compactionPasses: readonly CompactionPass[];

  constructor(
    found: Pick<
      LogCheckpoint,
      'localLogStartOffset' | 'logStartOffset' | 'epochs' | 'sealed' | 'damaged' | 'compacted'
    >,
    active: ActiveSegment,
  ) {
    this.epochs = new EpochHistory(found.epochs);
    this.#sealed = [...found.sealed];
    this.#active = active;
    this.#localLogStartOffset = found.localLogStartOffset;
    this.#logStartOffset = found.logStartOffset;
    this.#damaged = found.damaged;
    this.#compactionPasses = passesBefore(found.compacted, active.base);
    this.#recoveryPoint = recoveryPointAt(active);
    this.#assertOrdered();
  }

  get sealed(): readonly SegmentSummary[] {
    return this.#sealed;
  }

  get active(): ActiveSegment {
    return this.#active;
  }

  /** All segments of the log; the last one is the active segment. */
  get all(): readonly SegmentSummary[] {
    return [...this.#sealed, this.#active.summary];
  }

  get localLogStartOffset(): Offset {
    return this.#localLogStartOffset;
  }

  get logStartOffset(): Offset {
    return this.#logStartOffset;
  }

  /** Damaged ranges, sorted by position. Readers depend on this order. */
  get damaged(): readonly DamagedRange[] {
    return this.#damaged;
  }

  get compactionPasses(): readonly CompactionPass[] {
    return this.#compactionPasses;
  }

  get recoveryPoint(): RecoveryPoint {
    return this.#recoveryPoint;
  }

  segmentAt(offset: Offset): SegmentSummary | undefined {
    if (offset >= this.#active.base) return this.#active.summary;
    let low = 0;
    let high = this.#sealed.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#sealed[middle]?.base ?? Infinity) <= offset) low = middle + 1;
      else high = middle;
    }
    return this.#sealed[low - 1];
  }

  segmentAfter(base: Offset): SegmentSummary | undefined {
    const next = this.#sealed.find((segment) => segment.base > base);
    return next ?? (this.#active.base > base ? this.#active.summary : undefined);
  }

  /**
   * Returns the contents of a new checkpoint. The checkpoint omits the epochs that begin after the recovery point. A
   * restart finds these epochs when it scans that part of the log.
   */
  checkpoint(generation: number, isTruncating = false): LogCheckpoint {
    const { offset } = this.#recoveryPoint;
    return {
      sequence: 0,
      generation,
      localLogStartOffset: this.#localLogStartOffset,
      logStartOffset: this.#logStartOffset,
      isTruncating,
      active: this.#recoveryPoint,
      epochs: this.epochs.starts.filter(({ start }) => start < offset),
      sealed: this.#sealed,
      damaged: this.#damaged,
      swapping: [],
      compacted: this.#compactionPasses,
    };
  }

  /**
   * Sets the recovery point. All data before `point` in the active segment must be durable, including the header
   * checksums.
   */
  moveRecoveryPoint(point: RecoveryPoint): void {
    assert(
      point.base === this.#active.base && point.position <= this.#active.sizeBytes,
      'S7: all data before the recovery point must be durable',
      () => ({ ...point, active: this.#active.summary }),
    );
    this.#recoveryPoint = point;
  }

  /** Makes `next` the active segment. The previous active segment must be durable. */
  roll(next: ActiveSegment): void {
    assert(
      next.base === this.#active.end.offset && next.base > this.#active.base,
      'a segment must begin at the end offset of the previous segment',
      () => ({ next: next.base, active: this.#active.summary }),
    );
    this.#sealed.push(this.#active.summary);
    this.#active = next;
    this.#recoveryPoint = recoveryPointAt(next);
  }

  /** Makes `active` the last segment. The caller truncates the files on the disk after this call. */
  truncate(active: ActiveSegment): void {
    const end = active.end.offset;
    assert(end >= this.#localLogStartOffset, 'S13: a log must not be truncated below its start', {
      end,
      localStart: this.#localLogStartOffset,
    });
    this.#sealed = this.#sealed.filter(({ base }) => base < active.base);
    this.#active = active;
    this.#recoveryPoint = recoveryPointAt(active);
    this.#damaged = this.#damaged.flatMap((range) => truncateRange(range, active));
    // If the truncation removes compacted records, new records will get the same offsets. The new records must not
    // count as compacted.
    this.#compactionPasses = passesBefore(this.#compactionPasses, active.base);
    this.epochs.truncateTo(end);
    this.#assertOrdered();
  }

  reset(active: ActiveSegment): void {
    const start = active.base;
    const isElsewhere = start >= this.#active.end.offset || start < this.#localLogStartOffset;
    assert(
      isElsewhere && active.sizeBytes === 0,
      'S13: when a log is reset, its new start offset must be outside its old offset range',
      {
        start,
        end: this.#active.end.offset,
      },
    );
    this.epochs.truncateTo(this.epochs.starts[0]?.start ?? start);
    this.#sealed = [];
    this.#damaged = [];
    this.#compactionPasses = [];
    this.#active = active;
    this.#localLogStartOffset = start;
    this.#logStartOffset = start;
    this.#recoveryPoint = recoveryPointAt(active);
  }

  advanceLogStart(start: Offset): void {
    assert(start >= this.#logStartOffset, 'S13: the log start offset must never decrease', {
      start,
      before: this.#logStartOffset,
    });
    this.#logStartOffset = start;
  }

  /** Removes the segments before `start` from the list, and returns them. */
  advanceLocalLogStart(start: Offset): readonly SegmentSummary[] {
    assert(
      start >= this.#localLogStartOffset && start <= this.#active.end.offset,
      'S13: the local log start offset must never decrease',
      { start, before: this.#localLogStartOffset },
    );
    this.#localLogStartOffset = start;
    const firstKept = this.#sealed.findIndex((_, at) => this.#nextBase(at) > start);
    const dropped = this.#sealed.splice(0, firstKept < 0 ? this.#sealed.length : firstKept);
    this.#damaged = this.#damaged.filter(({ segment }) => !dropped.some(({ base }) => base === segment));
    this.#dropEpochsBefore(this.#sealed[0]?.base ?? this.#active.base);
    return dropped;
  }

  /**
   * Adds a damaged range, and merges it with adjacent and overlapping damaged ranges. Returns false if the list already
   * contains the whole range.
   */
  addDamage(range: DamagedRange): boolean {
    assert(
      range.endPosition > range.position && range.to >= range.from,
      'S3: a damaged range must not be empty',
      () => ({
        ...range,
      }),
    );
    const known = this.#damaged.some((other) => isWithin(range, other));
    if (known) return false;
    const apart = this.#damaged.filter((other) => !overlap(range, other));
    const joined = this.#damaged.filter((other) => overlap(range, other)).reduce(joinRanges, range);
    const all = [...apart, joined];
    this.#damaged = inOrder(all.length > damagedRangesMax ? joinWithin(range.segment, all) : all);
    return true;
  }

  replaceSealed(summary: SegmentSummary, damaged: readonly DamagedRange[]): void {
    const at = this.#sealed.findIndex(({ base }) => base === summary.base);
    const before = this.#sealed[at];
    assert(
      before !== undefined && before.next === summary.next && before.sizeBytes === summary.sizeBytes,
      'S3: a repair must not change the length of a segment',
      () => ({ before, summary }),
    );
    this.#sealed[at] = summary;
    this.#damaged = inOrder([...this.#damaged.filter(({ segment }) => segment !== summary.base), ...damaged]);
  }

  /**
   * Replaces the segments in `group` by the segments in `added`. The method also removes the damaged ranges of the old
   * segments.
   */
  swap(group: readonly SegmentSummary[], added: readonly SegmentSummary[]): void {
    this.#sealed = replaceSegments(this.#sealed, group, added);
    this.#damaged = this.#damaged.filter(({ segment }) => !group.some(({ base }) => base === segment));
    this.#assertOrdered();
  }

  recordCompaction(marks: readonly CompactionPass[]): void {
    const upTo = compactedEndOffset(marks);
    assert(upTo <= this.#active.base, 'S15: compaction must not change the active segment', {
      upTo,
      active: this.#active.base,
    });
    this.#compactionPasses = marks;
  }

  /**
   * Removes the epochs that end before `base`. An epoch that crosses `base` keeps its start offset. If that offset were
   * raised to `base`, the epoch could begin after the recovery point, and the next checkpoint would omit the epoch.
   */
  #dropEpochsBefore(base: Offset): void {
    const reaching = this.epochs.starts.findLast(({ start }) => start <= base);
    if (reaching !== undefined) this.epochs.startAt(reaching.start);
  }

  #nextBase(at: number): Offset {
    return this.#sealed[at + 1]?.base ?? this.#active.base;
  }

  #assertOrdered(): void {
    const { all } = this;
    for (let at = 1; at < all.length; at += 1) {
      const [before, after] = [all[at - 1], all[at]];
      assert(
        before !== undefined && after !== undefined && before.next <= after.base && before.base < after.base,
        'S13: the segments of a log must be sorted by offset',
        () => ({ before, after }),
      );
    }
  }
}

export function replaceSegments(
  sealed: readonly SegmentSummary[],
  group: readonly SegmentSummary[],
  added: readonly SegmentSummary[],
): SegmentSummary[] {
  const first = group[0];
  assert(
    first?.base === added[0]?.base && group.at(-1)?.next === added.at(-1)?.next,
    'S13: the new segments must cover the same offsets as the old segments',
    () => ({ group, added }),
  );
  return sealed.flatMap((segment) => (segment === first ? added : group.includes(segment) ? [] : [segment]));
}

export function recoveryPointAt(active: ActiveSegment): RecoveryPoint {
  const { base, end, firstTimestampMs, summary } = active;
  return { base, ...end, firstTimestampMs, maxTimestampMs: summary.maxTimestampMs };
}

function truncateRange(range: DamagedRange, active: ActiveSegment): readonly DamagedRange[] {
  if (range.segment < active.base) return [range];
  const { position, offset } = active.end;
  if (range.segment > active.base || range.position >= position) return [];
  return range.endPosition <= position ? [range] : [{ ...range, endPosition: position, to: offset }];
}

function inOrder(ranges: readonly DamagedRange[]): readonly DamagedRange[] {
  return ranges.toSorted((one, other) => one.segment - other.segment || one.position - other.position);
}

function isWithin(inner: DamagedRange, outer: DamagedRange): boolean {
  return inner.segment === outer.segment && inner.position >= outer.position && inner.endPosition <= outer.endPosition;
}

/** Returns true if two damaged ranges overlap or touch, so that they must be merged. */
function overlap(one: DamagedRange, other: DamagedRange): boolean {
  return one.segment === other.segment && one.position <= other.endPosition && other.position <= one.endPosition;
}

function joinWithin(segment: Offset, ranges: readonly DamagedRange[]): readonly DamagedRange[] {
  const [first, ...rest] = ranges.filter((range) => range.segment === segment);
  const others = ranges.filter((range) => range.segment !== segment);
  return first === undefined ? others : [...others, rest.reduce(joinRanges, first)];
}

function joinRanges(one: DamagedRange, other: DamagedRange): DamagedRange {
  const [first, second] = one.position <= other.position ? [one, other] : [other, one];
  const last = first.endPosition >= second.endPosition ? first : second;
  return { ...first, endPosition: last.endPosition, to: last.to };
}

/**
 * Starts a new segment. The caller must run this function within a barrier. The active segment and its header checksums
 * must already be durable. Each segment is therefore durable before the next segment exists (S7). If bytes are missing
 * in any segment except the last one, the cause is a disk fault and not a crash.
 */
export async function rollSegment(
  folder: LogFolder,
  segments: LogSegments,
  { settings, generation }: { readonly settings: LogSettings; readonly generation: number },
): Promise<void> {
  const { active } = segments;
  await saveIndex(folder, active, active.end);
  const next = new ActiveSegment(active.end.offset, new SparseIndex(settings.indexEveryBytes));
  assert(next.base > active.base, 'a sealed segment must not be empty', { base: active.base });
  await createSegment(folder, next.base);
  segments.roll(next);
  await folder.saveCheckpoint(segments.checkpoint(generation));
}

/**
 * Creates the files of a segment. If an interrupted roll has left a `.stamps` file, the function removes its contents.
 */
export async function createSegment(folder: LogFolder, base: Offset): Promise<void> {
  const sizeBytes = await folder.useOrCreate(base, 'log', (file) => file.sizeBytes());
  if (sizeBytes > 0)
    throw new FaultError('the file of a new segment already contains data', { path: folder.pathOf(base, 'log') });
  await folder.useOrCreate(base, 'stamps', async (file) => {
    if ((await file.sizeBytes()) === 0) return;
    await file.truncate(0);
    await file.sync();
  });
  await folder.disk.syncFolder(folder.path);
}
