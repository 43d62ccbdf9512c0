/**
 * Verifies all files of a log without changing them, for `odradek storage verify`. The verification uses the same rules
 * as a restart (`segment/scan.ts`): the `.stamps` file of each segment contains the durable length of the segment.
 * Invalid data within this length is damage. Invalid data beyond this length is an incomplete write.
 */
import { EpochHistory } from '../../base/epoch-history.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { DiskError } from '../../ports/disk.ts';
import {
  decodeHeaderChecksumEntry,
  headerChecksumBytes,
  HeaderChecksumTable,
  type SegmentPoint,
} from '../segment/header-checksums.ts';
import { readIndex } from '../segment/index-files.ts';
import { scanSegment, type ScannedBatch, type ScanResult } from '../segment/scan.ts';
import { findOffsetInName, offsetInName, segmentFileName, type DamagedRange } from '../segment/segment.ts';
import type { SparseIndex } from '../segment/sparse-index.ts';
import {
  checkpointNames,
  copiesOf,
  logFormat,
  newerCheckpoint,
  type CheckpointReading,
  type LogCheckpoint,
} from './checkpoint.ts';
import {
  classifyFiles,
  emptyCheckpoint,
  inventoryFolder,
  logBaseOffsets,
  LogFolder,
  type FolderInventory,
} from './folder.ts';
import { durableIn } from './loader.ts';
import { findProducerSnapshot, producersEnding } from './producer-snapshots.ts';

class SegmentIndexChecker {
  readonly #index: SparseIndex | undefined;
  readonly #headerChecksums: HeaderChecksumTable;
  /**
   * The `.stamps` file has header checksums up to this position. Every batch that begins before this position must have
   * a header checksum.
   */
  readonly #checksummedEnd: number;
  missingChecksumCount = 0;
  wrongEntryCount = 0;

  constructor(
    index: SparseIndex | undefined,
    {
      headerChecksums,
      checksummedEnd,
    }: { readonly headerChecksums: HeaderChecksumTable; readonly checksummedEnd: number },
  ) {
    this.#index = index;
    this.#headerChecksums = headerChecksums;
    this.#checksummedEnd = checksummedEnd;
  }

  onBatch({ position, sizeBytes, baseOffset }: ScannedBatch): void {
    if (position < this.#checksummedEnd && this.#headerChecksums.at(position) === undefined)
      this.missingChecksumCount += 1;
    const entry = this.#index?.after(position - 1);
    if (entry === undefined || entry.position >= position + sizeBytes) return;
    if (entry.position !== position || entry.baseOffset !== baseOffset) this.wrongEntryCount += 1;
  }
}

export interface LogFinding {
  readonly type:
    | 'damaged-records'
    | 'missing-records'
    | 'wrong-epoch'
    | 'unreadable-checkpoint'
    | 'unreadable-hint'
    | 'unfinished-end'
    | 'unfinished-truncation'
    | 'unfinished-compaction'
    | 'kept-aside';
  /** True if data on this disk is lost; false if a restart can repair the problem. */
  readonly isDamage: boolean;
  readonly file: string;
  /** Range of affected offsets; undefined if no records are affected. */
  readonly range: { readonly from: Offset; readonly to: Offset } | undefined;
  readonly what: string;
}

export interface VerifiedLog {
  readonly start: Offset;
  readonly end: Offset;
  readonly segmentCount: number;
  readonly batchCount: number;
  readonly scannedBytes: number;
  readonly findings: readonly LogFinding[];
}

export type VerifyProblem =
  | { readonly type: 'no-log' }
  | { readonly type: 'newer-format'; readonly found: number; readonly known: number };

export function isDamaged({ findings }: Pick<VerifiedLog, 'findings'>): boolean {
  return findings.some(({ isDamage }) => isDamage);
}

/**
 * Maximum number of attempts. The verification starts again if a running broker has changed the segments in the
 * meantime.
 */
const attemptsMax = 5;

export async function verifyLog(folder: LogFolder): Promise<Result<VerifiedLog, VerifyProblem>> {
  for (let attempt = 1; ; attempt += 1) {
    const readings = await folder.readCheckpoints();
    const isLast = attempt === attemptsMax;
    try {
      const verified = await verifyOnce(folder, readings);
      const isWhole = verified.ok && !isDamaged(verified.value);
      if (isWhole || isLast || !(await hasGoneOn(folder, readings))) return verified;
    } catch (cause) {
      const isGone = cause instanceof DiskError && cause.problem === 'missing';
      if (!isGone || isLast || !(await hasGoneOn(folder, readings))) throw cause;
    }
    await folder.handles.closeBelow(folder.path);
  }
}

async function hasGoneOn(folder: LogFolder, before: readonly CheckpointReading[]): Promise<boolean> {
  const now = newerCheckpoint(await folder.readCheckpoints());
  return now?.sequence !== newerCheckpoint(before)?.sequence;
}

async function verifyOnce(
  folder: LogFolder,
  readings: readonly CheckpointReading[],
): Promise<Result<VerifiedLog, VerifyProblem>> {
  const newer = readings.find((reading) => reading.type === 'newer-format');
  if (newer !== undefined) return refused({ type: 'newer-format', found: newer.format, known: logFormat });
  const names = await folder.disk.list(folder.path);
  const [first] = classifyFiles(names).bases;
  if (first === undefined) return refused({ type: 'no-log' });
  const newest = newerCheckpoint(readings);
  const checkpoint = newest ?? emptyCheckpoint(first);
  const verification = new Verification(afterSwap(folder, checkpoint, names), names, checkpoint);
  return ok(await verification.run(copiesOf(newest, readings)));
}

/**
 * If the process stopped during a segment swap, the new files still have the extension `.cleaned`. The returned folder
 * uses these files instead of the original files.
 */
function afterSwap(folder: LogFolder, { swapping }: LogCheckpoint, names: readonly string[]): LogFolder {
  const { disk, path, handles } = folder;
  const isTaking = (name: string): boolean => swapping.some((base) => name.startsWith(`${offsetInName(base)}.`));
  const unnamed = classifyFiles(names).compacted.filter(isTaking);
  return unnamed.length === 0
    ? folder
    : new LogFolder(disk, path, handles, new Set(unnamed.map((name) => `${path}/${name}`)));
}

class Verification {
  readonly #folder: LogFolder;
  readonly #names: ReadonlySet<string>;
  readonly #checkpoint: LogCheckpoint;
  readonly #epochs: EpochHistory;
  readonly #findings: LogFinding[] = [];
  #batchCount = 0;
  #scannedBytes = 0;

  constructor(folder: LogFolder, names: readonly string[], checkpoint: LogCheckpoint) {
    this.#folder = folder;
    this.#names = new Set(names);
    this.#checkpoint = checkpoint;
    this.#epochs = new EpochHistory(checkpoint.epochs);
  }

  async run(checkpointCopies: number): Promise<VerifiedLog> {
    this.#checkCheckpoints(checkpointCopies);
    const { bases, dropped } = classifyFiles([...this.#names]);
    const inventory = inventoryFolder(this.#checkpoint, logBaseOffsets(this.#checkpoint, bases));
    this.#checkStart(inventory);
    for (const range of inventory.missing) this.#addMissing(range);
    const segments = [...inventory.sealed.map(({ base }) => base), ...inventory.unscanned];
    let end: SegmentPoint = { position: 0, offset: this.#checkpoint.localLogStartOffset };
    for (const [at, base] of segments.entries()) {
      const sealed = inventory.sealed[at];
      // This segment is missing, and the verification has already reported it.
      if (sealed !== undefined && !this.#names.has(segmentFileName(base, 'log'))) continue;
      end = await this.#checkSegment(base, sealed?.next ?? segments[at + 1], sealed?.sizeBytes);
    }
    await this.#checkProducerSnapshots();
    for (const file of dropped) this.#add({ type: 'kept-aside', isDamage: false, file, what: savedBytesFinding });
    return {
      start: offset(Math.max(this.#checkpoint.localLogStartOffset, inventory.startsAt ?? 0)),
      end: end.offset,
      segmentCount: segments.length,
      batchCount: this.#batchCount,
      scannedBytes: this.#scannedBytes,
      findings: this.#findings,
    };
  }

  #checkStart({ startsAt }: FolderInventory): void {
    const { isTruncating, active, localLogStartOffset, swapping } = this.#checkpoint;
    if (isTruncating) {
      const what = `a truncation at offset ${active.offset} is not finished; the broker finishes it at the next start`;
      this.#add({ type: 'unfinished-truncation', isDamage: false, file: checkpointNames[0], what });
    }
    if (swapping.length > 0) {
      const what = 'compaction has not finished replacing the old segments; the broker finishes this at the next start';
      this.#add({ type: 'unfinished-compaction', isDamage: false, file: checkpointNames[0], what });
    }
    if (startsAt === undefined) return;
    const file = segmentFileName(localLogStartOffset, 'log');
    const range = { from: localLogStartOffset, to: startsAt };
    this.#add({ type: 'missing-records', isDamage: true, file, range, what: 'the first segments are missing' });
  }

  async #checkSegment(base: Offset, next: Offset | undefined, sealedBytes: number | undefined): Promise<ScanResult> {
    const folder = this.#folder;
    const file = segmentFileName(base, 'log');
    const { active, isTruncating } = this.#checkpoint;
    if (!this.#names.has(file)) {
      const what = 'the active segment is missing';
      this.#add({ type: 'missing-records', isDamage: active.position > 0, file, what });
      return { position: 0, offset: base, flaw: undefined };
    }
    const headerChecksumTable = (await this.#readHeaderChecksums(base)) ?? new Uint8Array(0);
    const sizeBytes = await folder.use(base, 'log', (log) => log.sizeBytes());
    const known: SegmentPoint = base === active.base ? active : { position: 0, offset: base };
    const isCut = isTruncating && base === active.base;
    const fileBytes = isCut ? Math.min(sizeBytes, known.position) : sizeBytes;
    const headerChecksums = new HeaderChecksumTable(headerChecksumTable);
    const durable = isCut ? known : durableIn({ known, next, fileBytes, headerChecksums });
    const hints = await this.#openIndexes(base, { headerChecksums, checksummedEnd: sealedBytes ?? known.position });
    const hasCheckpoint = this.#checkpoint.sequence > 0;
    const found = await folder.use(base, 'log', (log) =>
      scanSegment({
        segment: base,
        file: log,
        sizeBytes: fileBytes,
        from: { position: 0, offset: base, epoch: this.#epochs.epochBefore(base) },
        until: next,
        durable,
        headerChecksums: new HeaderChecksumTable(headerChecksumTable),
        knownEpochAt: (at) => (at < active.offset ? this.#epochs.epochAt(at) : undefined),
        trustsFirstEpoch: !hasCheckpoint,
        onBatch: (batch) => this.#onBatch(file, batch, hints),
        onDamage: (range) => this.#addDamage(range),
      }),
    );
    this.#scannedBytes += fileBytes;
    this.#checkIndexes(base, hints);
    if (next !== undefined && found.offset < next) {
      const range = { from: found.offset, to: next };
      this.#add({ type: 'missing-records', isDamage: true, file, range, what: 'the end of the segment is missing' });
    } else if (next === undefined && found.position < fileBytes) {
      const what = `bytes ${found.position} to ${fileBytes} are an incomplete write`;
      this.#add({ type: 'unfinished-end', isDamage: false, file, what });
    }
    return found;
  }

  async #readHeaderChecksums(base: Offset): Promise<Uint8Array | undefined> {
    const file = segmentFileName(base, 'stamps');
    if (!this.#names.has(file)) return undefined;
    const bytes = await this.#folder.readHeaderChecksums(base);
    let unreadable = bytes.length % headerChecksumBytes === 0 ? 0 : 1;
    for (let at = 0; at + headerChecksumBytes <= bytes.length; at += headerChecksumBytes)
      if (decodeHeaderChecksumEntry(bytes, at) === undefined) unreadable += 1;
    if (unreadable > 0) {
      const what = `${unreadable} header checksums are unreadable; the verification checked the batches without them`;
      this.#add({ type: 'unreadable-hint', isDamage: false, file, what });
    }
    return bytes;
  }

  /**
   * Compares the leader epoch of the batch with the epoch history in the checkpoint. If they differ, the history is
   * wrong, because the header checksum has already confirmed the epoch of the batch.
   */
  #onBatch(file: string, batch: ScannedBatch, hints: SegmentIndexChecker): void {
    const { baseOffset, nextOffset, leaderEpoch, position } = batch;
    const { active } = this.#checkpoint;
    this.#batchCount += 1;
    hints.onBatch(batch);
    if (baseOffset >= active.offset) return this.#epochs.append(leaderEpoch, baseOffset);
    if (this.#checkpoint.sequence === 0 || this.#epochs.epochAt(baseOffset) === leaderEpoch) return;
    const range = { from: baseOffset, to: nextOffset };
    const what = `the batch at byte ${position} has epoch ${leaderEpoch}, but the epoch history has a different epoch for the offset of this batch`;
    this.#add({ type: 'wrong-epoch', isDamage: true, file, range, what });
  }

  async #openIndexes(
    base: Offset,
    beside: { headerChecksums: HeaderChecksumTable; checksummedEnd: number },
  ): Promise<SegmentIndexChecker> {
    const file = segmentFileName(base, 'index');
    const hasIndexFiles = this.#names.has(file) && this.#names.has(segmentFileName(base, 'timeindex'));
    const found = hasIndexFiles ? await readIndex(this.#folder, base) : undefined;
    if (hasIndexFiles && found === undefined)
      this.#add({
        type: 'unreadable-hint',
        isDamage: false,
        file,
        what: 'the index is unreadable; the next read rebuilds it',
      });
    return new SegmentIndexChecker(found?.index, beside);
  }

  #checkIndexes(base: Offset, { missingChecksumCount, wrongEntryCount }: SegmentIndexChecker): void {
    const add = (kind: 'stamps' | 'index', what: string): void =>
      this.#add({ type: 'unreadable-hint', isDamage: false, file: segmentFileName(base, kind), what });
    if (missingChecksumCount > 0)
      add(
        'stamps',
        `${missingChecksumCount} batches have no header checksum; the verification checked these batches without it`,
      );
    if (wrongEntryCount > 0)
      add('index', `${wrongEntryCount} index entries are wrong; the next read rebuilds the index`);
  }

  async #checkProducerSnapshots(): Promise<void> {
    for (const file of this.#names) {
      const at = findOffsetInName(file, producersEnding);
      if (at === undefined) continue;
      const found = await findProducerSnapshot(this.#folder, at);
      if (found?.offset === at) continue;
      const what =
        'the producer snapshot is unreadable; at the next start, the broker uses an older snapshot or reads the producer state from the log';
      this.#add({ type: 'unreadable-hint', isDamage: false, file, what });
    }
  }

  #checkCheckpoints(checkpointCopies: number): void {
    if (checkpointCopies === checkpointNames.length) return;
    const [file] = checkpointNames;
    if (checkpointCopies > 0) {
      const what =
        'one of the two checkpoint files is unreadable or outdated; the broker rewrites this file at the next start';
      this.#add({ type: 'unreadable-checkpoint', isDamage: false, file, what });
      return;
    }
    const what =
      'both checkpoint files are unreadable; at the next start, the broker rebuilds them from the batches, but cannot know which batches were durable';
    this.#add({ type: 'unreadable-checkpoint', isDamage: true, file, what });
  }

  #addDamage({ segment, position, endPosition, from, to }: DamagedRange): void {
    const file = segmentFileName(segment, 'log');
    const what = `bytes ${position} to ${endPosition} are damaged`;
    this.#add({ type: 'damaged-records', isDamage: true, file, range: { from, to }, what });
  }

  #addMissing({ segment, from, to }: DamagedRange): void {
    const file = segmentFileName(segment, 'log');
    this.#add({ type: 'missing-records', isDamage: true, file, range: { from, to }, what: 'the segment is missing' });
  }

  #add(finding: Omit<LogFinding, 'range'> & Partial<Pick<LogFinding, 'range'>>): void {
    this.#findings.push({ range: undefined, ...finding });
  }
}

const savedBytesFinding =
  'this file contains bytes that the broker removed from the log after an interrupted write; the file can be deleted';
