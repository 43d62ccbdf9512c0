/**
 * Repairs damaged ranges with batches from another replica.
 *
 * The log treats the range as damaged until the whole segment is verified. If the process stops during a repair, the
 * range is still marked as damaged after the restart. While a repair is writing to the file, the log does not append,
 * flush or truncate.
 *
 * Replicas compact their logs independently, so the batches of another replica may have a different size than the
 * damaged range. If the sizes differ, `copySegments` replaces the whole compacted part of the log.
 */
import { assert } from '../../base/assert.ts';
import { EpochHistory, type EpochStart } from '../../base/epoch-history.ts';
import { offset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { DiskError } from '../../ports/disk.ts';
import { isPlaceholder, placeholderBatch } from '../../record/compaction.ts';
import type { BatchHeader } from '../../record/header.ts';
import { replaceFiles } from '../atomic-file.ts';
import {
  CompactedSegment,
  removeUnfinishedCompaction,
  swapSegments,
  type SwapContext,
} from '../compaction/segment-swap.ts';
import { checkStoredBatch, type BatchFlaw, type LogPoint } from '../segment/batch.ts';
import {
  encodeHeaderChecksumEntry,
  HeaderChecksumTable,
  prefixChecksum,
  type HeaderChecksum,
} from '../segment/header-checksums.ts';
import { writeIndex } from '../segment/index-files.ts';
import { segmentFileName, type DamagedRange, type SegmentSummary } from '../segment/segment.ts';
import { compactedEndOffset } from './checkpoint.ts';
import { inspectSegment, type Inspection } from './inspection.ts';
import { deleteProducerSnapshots } from './producer-snapshots.ts';
import type { LogWriter } from './writer.ts';

export type RepairOutcome =
  | { readonly type: 'repaired' }
  /** The damaged range was deleted, or merged with another damaged range. */
  | { readonly type: 'changed' }
  | { readonly type: 'no-answer' }
  /** The log of the other replica ends before the damaged range. */
  | { readonly type: 'no-bytes'; readonly at: Offset }
  | { readonly type: 'refused'; readonly problem: RepairProblem | LogsDiverged }
  /** The log cannot read the data that the repair has just written, so the disk is defective. */
  | { readonly type: 'still-damaged' }
  | { readonly type: 'disk-refused'; readonly cause: DiskError };

/** The two logs diverge at the offset `at`: this log has readable records that the other log does not have. */
interface LogsDiverged {
  readonly type: 'diverged';
  readonly at: Offset;
}

/**
 * Fetches batches from another replica. The first batch contains the offset `from`, or is the next batch after this
 * offset. The result is empty if the log of the other replica ends before `from`. The result is undefined if the
 * replica did not answer.
 */
export type FetchBatches = (from: Offset) => Promise<Uint8Array | undefined>;

export interface RepairRequest {
  readonly range: DamagedRange;
  readonly fetch: FetchBatches;
  /**
   * True if the damaged range is at the end of the log and its leader epochs are unknown. In that case, the broker must
   * fetch the missing batches from the leader, and not from another follower.
   */
  readonly isEndUnknown: boolean;
}

// An offset and a leader epoch identify a batch. The fetched batches must therefore have the same leader epochs as the
// damaged range. The batches must also have the same total size as the range. If the damage already existed when the
// log was opened, some leader epochs in the range may be unknown. In that case, the repair also checks that both
// replicas have the same epoch directly before or after the range.

export type RepairProblem =
  | { readonly type: 'flawed'; readonly flaw: BatchFlaw }
  | { readonly type: 'other-epoch'; readonly baseOffset: number; readonly leaderEpoch: number }
  | { readonly type: 'does-not-fit'; readonly at: Offset };

interface RepairedBytes {
  readonly position: number;
  readonly ownedBytes: Uint8Array;
}

export class RangeRepair {
  readonly range: DamagedRange;
  readonly headerChecksums: HeaderChecksum[] = [];
  readonly #epochs: EpochHistory;
  readonly #isEndUnknown: boolean;
  #position: number;
  #next: Offset;
  #epoch: LeaderEpoch | undefined;
  #trustsOrder = false;

  constructor({ range, isEndUnknown }: Omit<RepairRequest, 'fetch'>, epochs: EpochHistory) {
    this.range = range;
    this.#epochs = epochs;
    this.#isEndUnknown = isEndUnknown;
    this.#position = range.position;
    this.#next = range.from;
    this.#epoch = epochs.epochBefore(range.from);
  }

  get next(): Offset {
    return this.#next;
  }

  get isFull(): boolean {
    return this.#position === this.range.endPosition;
  }

  /**
   * True if the log does not know which epoch a fetched batch should have. In that case, the repair must compare the
   * epochs of both logs directly before or after the range.
   */
  get needsSecondSource(): boolean {
    return this.#trustsOrder;
  }

  add(ownedBytes: Uint8Array): Result<RepairedBytes, RepairProblem> {
    const position = this.#position;
    let at = 0;
    while (at < ownedBytes.length && !this.isFull) {
      const checked = checkStoredBatch(ownedBytes, at, { offset: this.#next, epoch: this.#epoch });
      if (!checked.ok) return refused({ type: 'flawed', flaw: checked.problem });
      const problem = this.#add(checked.value, prefixChecksum(ownedBytes, at));
      if (problem !== undefined) return refused(problem);
      at += checked.value.sizeBytes;
    }
    return at > 0 ? ok({ position, ownedBytes: ownedBytes.subarray(0, at) }) : refused(this.#mismatch);
  }

  #add(header: BatchHeader, prefix: number): RepairProblem | undefined {
    const { sizeBytes, baseOffset, nextOffset, leaderEpoch } = header;
    const { to, endPosition } = this.range;
    if (!header.checksumMatches()) return { type: 'flawed', flaw: { type: 'bad-checksum' } };
    if (nextOffset > to || this.#position + sizeBytes > endPosition) return this.#mismatch;
    if (leaderEpoch !== this.#epochs.epochAt(offset(baseOffset))) {
      const isLater = !this.#isEndUnknown && leaderEpoch > (this.#epochs.epochAt(to) ?? -1);
      if (isLater) return { type: 'other-epoch', baseOffset, leaderEpoch };
      this.#trustsOrder = true;
    }
    this.headerChecksums.push({ position: this.#position, baseOffset: offset(baseOffset), prefixChecksum: prefix });
    this.#position += sizeBytes;
    this.#next = offset(nextOffset);
    this.#epoch = leaderEpoch as LeaderEpoch;
    return undefined;
  }

  get #mismatch(): RepairProblem {
    return { type: 'does-not-fit', at: this.#next };
  }
}

// Replaces the compacted part of a damaged log with a copy from another replica. A copy of only one segment would not
// be safe. The other replica may already have removed a tombstone from that segment. If another segment of this log
// still contained an older record with the same key, the deleted key would reappear. The log counts as damaged until
// the copy is complete.

interface SegmentCopyOptions extends SwapContext {
  readonly writer: LogWriter;
}

interface Copied {
  readonly added: readonly SegmentSummary[];
  readonly epochs: readonly EpochStart[];
}

/**
 * Replaces the compacted part of the log by a copy from another replica. The damaged range must be in a sealed segment.
 */
async function copySegments(options: SegmentCopyOptions, request: RepairRequest): Promise<RepairOutcome> {
  const { range } = request;
  const { segments, folder, writer } = options;
  const behind = Math.max(range.to, compactedEndOffset(segments.compactionPasses));
  const group = segments.sealed.filter(({ base }) => base < behind);
  assert(group.length > 0, 'S14: the copied segments must include the damaged segment', () => ({ ...range }));
  try {
    const copied = await new SegmentCopy(options, group, request).run();
    if ('type' in copied) return copied;
    return await writer.barrier(async () => {
      if (!group.every((segment) => segments.sealed.includes(segment))) return { type: 'changed' };
      // Replicas compact their logs independently, so the copied segments can contain different batches. The old
      // producer snapshots do not describe these batches, so a restart must rebuild the producer state from the log.
      await deleteProducerSnapshots(folder, { above: segments.localLogStartOffset });
      const end = copied.added.at(-1)?.next ?? 0;
      const later = segments.epochs.starts.filter(({ start }) => start >= end);
      await swapSegments(options, group, copied.added, [...copied.epochs, ...later].filter(startsNewEpoch));
      return { type: 'repaired' };
    });
  } catch (cause) {
    if (writer.failure !== undefined || !(cause instanceof DiskError)) throw cause;
    await removeUnfinishedCompaction(folder).catch(() => {});
    return { type: 'disk-refused', cause };
  }
}

/**
 * Returns false if the previous entry in the list has the same epoch. This happens when an epoch begins in the replaced
 * part of the log and continues after it.
 */
function startsNewEpoch({ epoch }: EpochStart, at: number, all: readonly EpochStart[]): boolean {
  return all[at - 1]?.epoch !== epoch;
}

class SegmentCopy {
  readonly #options: SegmentCopyOptions;
  readonly #fetch: FetchBatches;
  readonly #isEndUnknown: boolean;
  readonly #start: Offset;
  readonly #end: Offset;
  readonly #added: SegmentSummary[] = [];
  readonly #epochs: EpochStart[] = [];
  #segment: CompactedSegment | undefined;
  #point: LogPoint;

  constructor(options: SegmentCopyOptions, group: readonly SegmentSummary[], request: RepairRequest) {
    const [first, last] = [group[0], group.at(-1)];
    assert(first !== undefined && last !== undefined, 'a group of segments must not be empty');
    this.#options = options;
    this.#fetch = request.fetch;
    this.#isEndUnknown = request.isEndUnknown;
    this.#start = offset(Math.max(first.base, options.segments.localLogStartOffset));
    this.#end = last.next;
    this.#point = { offset: first.base, epoch: undefined };
  }

  async run(): Promise<Copied | RepairOutcome> {
    try {
      while (this.#point.offset < this.#end) {
        const problem = await this.#copyPiece();
        if (problem !== undefined) return problem;
      }
      const problem = await this.#findDivergence();
      if (problem !== undefined) return problem;
      await this.#seal();
      return { added: this.#added, epochs: this.#epochs };
    } finally {
      await this.#segment?.close();
    }
  }

  async #copyPiece(): Promise<RepairOutcome | undefined> {
    const ownedBytes = await this.#fetch(this.#point.offset);
    if (ownedBytes === undefined) return { type: 'no-answer' };
    if (ownedBytes.length === 0) return { type: 'no-bytes', at: this.#point.offset };
    for (let at = 0; at < ownedBytes.length && this.#point.offset < this.#end;) {
      const checked = checkStoredBatch(ownedBytes, at, this.#point);
      if (!checked.ok) return { type: 'refused', problem: { type: 'flawed', flaw: checked.problem } };
      const { sizeBytes } = checked.value;
      const batch = this.#fitting(checked.value, ownedBytes.subarray(at, at + sizeBytes));
      if (!batch.ok) return batch.problem;
      await this.#add(checked.value, batch.value);
      at += sizeBytes;
    }
    return undefined;
  }

  /**
   * If a placeholder for removed batches ends after the replaced part of the log, the method shortens the placeholder.
   * All other batches must end within the replaced part.
   */
  #fitting(header: BatchHeader, ownedBatch: Uint8Array): Result<Uint8Array, RepairOutcome> {
    const { baseOffset, nextOffset, maxTimestampMs } = header;
    const at = this.#point.offset;
    if (!header.checksumMatches())
      return refused({ type: 'refused', problem: { type: 'flawed', flaw: { type: 'bad-checksum' } } });
    if (baseOffset !== at) return refused({ type: 'refused', problem: { type: 'does-not-fit', at } });
    if (nextOffset <= this.#end) return { ok: true, value: ownedBatch };
    if (!isPlaceholder(header)) return refused({ type: 'refused', problem: { type: 'does-not-fit', at } });
    const leaderEpoch = header.leaderEpoch as LeaderEpoch;
    const part = placeholderBatch({ baseOffset: at, nextOffset: this.#end, leaderEpoch, maxTimestampMs });
    return { ok: true, value: part };
  }

  async #add(header: BatchHeader, ownedBatch: Uint8Array): Promise<void> {
    const { folder, writer } = this.#options;
    const { segmentBytesMax, indexEveryBytes } = writer.settings;
    if (this.#segment !== undefined && this.#segment.sizeBytes + ownedBatch.length > segmentBytesMax)
      await this.#seal();
    this.#segment ??= await CompactedSegment.begin(folder, this.#point.offset, indexEveryBytes);
    this.#segment.add(ownedBatch);
    if (this.#segment.hasMany) await this.#segment.write();
    const epoch = header.leaderEpoch as LeaderEpoch;
    if (epoch !== this.#point.epoch) this.#epochs.push({ epoch, start: this.#point.offset });
    this.#point = { offset: offset(Math.min(header.nextOffset, this.#end)), epoch };
  }

  async #seal(): Promise<void> {
    const segment = this.#segment;
    if (segment === undefined) return;
    this.#added.push(await segment.finish());
    await segment.close();
    this.#segment = undefined;
  }

  /**
   * Checks that the copied segments fit the rest of this log. The later records do not change, so both logs must have
   * the same leader epoch directly after the copied segments.
   */
  async #findDivergence(): Promise<RepairOutcome | undefined> {
    const { segments } = this.#options;
    const theirs = new EpochHistory(this.#epochs);
    let last = offset(this.#end - 1);
    if (this.#end < segments.active.end.offset) {
      last = this.#end;
      const ownedBytes = await this.#fetch(last);
      if (ownedBytes === undefined) return { type: 'no-answer' };
      const epoch = epochOfBatchAt(ownedBytes, last);
      if (epoch === undefined) return { type: 'refused', problem: { type: 'diverged', at: last } };
      theirs.append(epoch, last);
    }
    const at = this.#firstDifference(theirs, last);
    return at === undefined ? undefined : { type: 'refused', problem: { type: 'diverged', at } };
  }

  /**
   * Returns the first offset at which the epochs of the two logs differ. If two logs have the same epoch at an offset,
   * they are equal up to that offset. The method skips damaged ranges, because this log may not know their epochs. The
   * exception is damage at the end of the log that was found after the log was opened: its epochs are known.
   */
  #firstDifference(theirs: EpochHistory, last: Offset): Offset | undefined {
    const { epochs, damaged, active } = this.#options.segments;
    const unknown = damaged.filter(({ to }) => this.#isEndUnknown || to < active.end.offset);
    const epochStarts = [...epochs.starts, ...theirs.starts].map(({ start }) => start);
    const compared = [this.#start, ...epochStarts, ...unknown.map(({ to }) => to)]
      .filter((at) => at >= this.#start && at <= last && !unknown.some(({ from, to }) => from <= at && at < to))
      .sort((left, right) => left - right);
    return compared[compared.findLastIndex((at) => epochs.epochAt(at) === theirs.epochAt(at)) + 1];
  }
}

export class SegmentRepairer {
  readonly #options: SegmentCopyOptions;

  constructor(options: SegmentCopyOptions) {
    this.#options = options;
  }

  /**
   * Replaces the damaged range with batches from another replica. In a compacted log, the other replica may have
   * different batches, which do not fit into the range. In that case, the method replaces all compacted segments.
   */
  async repair(request: RepairRequest): Promise<RepairOutcome> {
    const { segments, writer } = this.#options;
    const end = await this.#repairInPlace(request);
    const mayFitOtherwise = end.type === 'refused' && end.problem.type === 'does-not-fit';
    if (!mayFitOtherwise || !writer.settings.isCompacted) return end;
    if (request.range.segment === segments.active.base) await writer.barrier(() => writer.rollWithinBarrier());
    return copySegments(this.#options, request);
  }

  async #repairInPlace(request: RepairRequest): Promise<RepairOutcome> {
    const { segments, writer } = this.#options;
    const { range, fetch } = request;
    const rangeRepair = new RangeRepair(request, segments.epochs);
    while (!rangeRepair.isFull) {
      const ownedBytes = await fetch(rangeRepair.next);
      if (!segments.damaged.includes(range)) return { type: 'changed' };
      if (ownedBytes === undefined) return { type: 'no-answer' };
      if (ownedBytes.length === 0) return { type: 'no-bytes', at: rangeRepair.next };
      const piece = rangeRepair.add(ownedBytes);
      if (!piece.ok) return { type: 'refused', problem: piece.problem };
      const end = await writer.barrier(() => this.#write(range, piece.value));
      if (end !== undefined) return end;
    }
    const problem = rangeRepair.needsSecondSource ? await this.#checkNeighbours(request) : undefined;
    return problem ?? writer.barrier(() => this.#finish(rangeRepair));
  }

  /** A disk error stops only the repair, not the log. */
  async #write(range: DamagedRange, { position, ownedBytes }: RepairedBytes): Promise<RepairOutcome | undefined> {
    const { segments, folder } = this.#options;
    if (!segments.damaged.includes(range)) return { type: 'changed' };
    try {
      await folder.useOrCreate(range.segment, 'log', (file) => file.write(position, [ownedBytes]));
      return undefined;
    } catch (cause) {
      if (cause instanceof DiskError) return { type: 'disk-refused', cause };
      throw cause;
    }
  }

  /**
   * Checks that both logs have the same leader epoch directly before or after the damaged range. If two logs have the
   * same epoch at an offset, they are equal up to that offset. Their stored batches can still differ, because replicas
   * compact their logs independently.
   */
  async #checkNeighbours({ range, fetch, isEndUnknown }: RepairRequest): Promise<RepairOutcome | undefined> {
    const { from, to } = range;
    const { reader, segments } = this.#options;
    if (isEndUnknown && from <= segments.localLogStartOffset) return undefined;
    const beside = isEndUnknown ? offset(from - 1) : to;
    const ours = await reader.read({ from: beside, bytesMax: 1, check: 'whole' });
    // This log cannot read its own batch next to the damaged range, so the comparison is not possible now.
    if (!ours.ok) return { type: 'no-answer' };
    const theirs = await fetch(beside);
    if (theirs === undefined) return { type: 'no-answer' };
    const epoch = epochOfBatchAt(ours.value.ownedBytes, beside);
    const isSame = epoch !== undefined && epoch === epochOfBatchAt(theirs, beside);
    return isSame ? undefined : { type: 'refused', problem: { type: 'diverged', at: from } };
  }

  async #finish(rangeRepair: RangeRepair): Promise<RepairOutcome> {
    const { folder, segments, reader, indexes, writer, generation } = this.#options;
    const { range } = rangeRepair;
    if (!segments.damaged.includes(range)) return { type: 'changed' };
    if (range.segment === segments.active.base) await writer.rollWithinBarrier();
    const segment = segments.sealed.find(({ base }) => base === range.segment);
    if (segment === undefined) return { type: 'changed' };
    await folder.useOrCreate(segment.base, 'log', (file) => file.sync());
    const inspection = await this.#verify(rangeRepair, segment);
    if (inspection instanceof DiskError) return { type: 'disk-refused', cause: inspection };
    const { damaged, found, epochs } = inspection;
    const { maxTimestampMs } = found.summary;
    const { sizeBytes: bytes, next } = segment;
    await writeIndex(folder, segment.base, found.index, { bytes, next, maxTimestampMs });
    reader.onSegmentRemoved(segment.base);
    indexes.put(folder, segment.base, found.index);
    // If the segment is still damaged, the inspection may have missed epochs, so the log keeps its epoch history.
    if (damaged.length === 0) segments.epochs.replace(epochsWith(segments.epochs.starts, segment, epochs));
    segments.replaceSealed({ ...segment, maxTimestampMs }, damaged);
    await folder.saveCheckpoint(segments.checkpoint(generation()));
    const isLeft = damaged.some(({ from, to }) => from < range.to && range.from < to);
    return { type: isLeft ? 'still-damaged' : 'repaired' };
  }

  /** A disk error stops only the repair, not the log. */
  async #verify(rangeRepair: RangeRepair, segment: SegmentSummary): Promise<Inspection | DiskError> {
    const { folder, segments, writer } = this.#options;
    const { indexEveryBytes } = writer.settings;
    try {
      await this.#replaceHeaderChecksums(rangeRepair, segment);
      return await inspectSegment({ folder, segment, epochs: segments.epochs.starts, indexEveryBytes });
    } catch (cause) {
      if (cause instanceof DiskError) return cause;
      throw cause;
    }
  }

  async #replaceHeaderChecksums(
    { range, headerChecksums }: RangeRepair,
    { base, sizeBytes, next }: SegmentSummary,
  ): Promise<void> {
    const { folder } = this.#options;
    const known = await folder.readHeaderChecksums(base, 'create-or-existing');
    const table = new HeaderChecksumTable(known);
    const all: readonly HeaderChecksum[] = [
      ...table.between(0, range.position),
      ...headerChecksums,
      ...table.between(range.endPosition, Infinity),
    ];
    const start = { position: 0, offset: base };
    const ownedBytes = Buffer.concat([
      ...all.map((headerChecksum) => encodeHeaderChecksumEntry({ headerChecksum, durable: start })),
      encodeHeaderChecksumEntry({ headerChecksum: undefined, durable: { position: sizeBytes, offset: next } }),
    ]);
    await folder.handles.close(folder.pathOf(base, 'stamps'));
    await replaceFiles(folder.disk, folder.path, [{ name: segmentFileName(base, 'stamps'), ownedBytes }]);
  }
}

/**
 * Returns the leader epoch of the first batch, or undefined if this batch is invalid or does not contain the offset.
 */
function epochOfBatchAt(borrowedBytes: Uint8Array, at: Offset): LeaderEpoch | undefined {
  const checked = checkStoredBatch(borrowedBytes, 0, { offset: offset(0), epoch: undefined });
  if (!checked.ok) return undefined;
  const { baseOffset, nextOffset, leaderEpoch } = checked.value;
  return baseOffset <= at && at < nextOffset ? (leaderEpoch as LeaderEpoch) : undefined;
}

function epochsWith(
  known: readonly EpochStart[],
  { base, next }: SegmentSummary,
  found: readonly EpochStart[],
): readonly EpochStart[] {
  const history = new EpochHistory(known.filter(({ start }) => start < base));
  const later = known.filter(({ start }) => start >= next);
  for (const { epoch, start } of [...found, ...later]) history.append(epoch, start);
  return history.starts;
}
