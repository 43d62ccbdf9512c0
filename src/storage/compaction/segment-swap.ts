/**
 * Writes compacted segments, and replaces the old segments in steps, so that a restart can finish an interrupted
 * replacement.
 *
 * When the compacted files are complete, the log saves a checkpoint that lists them. From this moment on, these files
 * belong to the log, although they still have temporary names. The log then renames the files, and saves a second
 * checkpoint, which confirms that the replacement is finished.
 */
import { assert } from '../../base/assert.ts';
import type { EpochStart } from '../../base/epoch-history.ts';
import { offset, type Offset } from '../../base/positions.ts';
import type { DiskFile } from '../../ports/disk.ts';
import { BatchHeader } from '../../record/header.ts';
import type { LogCheckpoint } from '../log/checkpoint.ts';
import { classifyFiles, type FolderContent, type LogFolder } from '../log/folder.ts';
import type { LogReader } from '../log/reader.ts';
import { replaceSegments, type LogSegments } from '../log/segments.ts';
import { newestTimestampMs } from '../segment/batch.ts';
import { encodeHeaderChecksumEntry, prefixChecksum, type SegmentPoint } from '../segment/header-checksums.ts';
import { writeIndex, type IndexCache } from '../segment/index-files.ts';
import {
  ActiveSegment,
  compactedEnding,
  segmentFileKinds,
  segmentFileName,
  type DamagedRange,
  type SegmentSummary,
} from '../segment/segment.ts';
import { SparseIndex } from '../segment/sparse-index.ts';

/**
 * Compaction writes and flushes a new segment in parts of about this size. A single flush of the whole segment would
 * delay the flushes of all other logs on the disk.
 */
const writtenAtOnceBytes = 256 * 1024;

export class CompactedSegment {
  readonly #folder: LogFolder;
  readonly #active: ActiveSegment;
  readonly #start: SegmentPoint;
  readonly #log: BufferedFile;
  readonly #headerChecksums: BufferedFile;

  private constructor(folder: LogFolder, active: ActiveSegment, [log, headerChecksums]: readonly [DiskFile, DiskFile]) {
    this.#folder = folder;
    this.#active = active;
    this.#start = active.end;
    this.#log = new BufferedFile(log);
    this.#headerChecksums = new BufferedFile(headerChecksums);
  }

  static async begin(folder: LogFolder, base: Offset, indexEveryBytes: number): Promise<CompactedSegment> {
    const open = async (kind: 'log' | 'stamps'): Promise<DiskFile> => {
      const file = await folder.disk.openFile(folder.pathOf(base, kind) + compactedEnding, 'create-or-existing');
      await file.truncate(0);
      return file;
    };
    const files = [await open('log'), await open('stamps')] as const;
    return new CompactedSegment(folder, new ActiveSegment(base, new SparseIndex(indexEveryBytes)), files);
  }

  get sizeBytes(): number {
    return this.#active.sizeBytes;
  }

  get hasMany(): boolean {
    return this.#log.waitingBytes >= writtenAtOnceBytes;
  }

  add(borrowedBatch: Uint8Array): void {
    const header = new BatchHeader(borrowedBatch);
    assert(header.sizeBytes === borrowedBatch.length, 'a segment must not contain incomplete batches', {
      at: header.baseOffset,
    });
    const { position } = this.#active.end;
    const baseOffset = offset(header.baseOffset);
    this.#active.add({
      position,
      baseOffset,
      nextOffset: offset(header.nextOffset),
      sizeBytes: borrowedBatch.length,
      maxTimestampMs: newestTimestampMs(header),
    });
    const headerChecksum = { position, baseOffset, prefixChecksum: prefixChecksum(borrowedBatch) };
    this.#log.add(borrowedBatch);
    this.#headerChecksums.add(encodeHeaderChecksumEntry({ headerChecksum, durable: this.#start }));
  }

  async write(): Promise<void> {
    await Promise.all([this.#log.write(), this.#headerChecksums.write()]);
    await this.#log.file.sync();
  }

  /**
   * Flushes the batches and header checksums of the new segment. The index and the directory entries are not durable
   * yet.
   */
  async finish(): Promise<SegmentSummary> {
    const { end, index, base, summary } = this.#active;
    this.#headerChecksums.add(encodeHeaderChecksumEntry({ headerChecksum: undefined, durable: end }));
    await Promise.all([this.#log.write(), this.#headerChecksums.write()]);
    assert(this.#log.end === end.position, 'the size of a segment must be the sum of its batch sizes', {
      end: this.#log.end,
    });
    await Promise.all([this.#log.file.sync(), this.#headerChecksums.file.sync()]);
    const cover = { bytes: end.position, next: end.offset, maxTimestampMs: summary.maxTimestampMs };
    await writeIndex(this.#folder, base, index, cover, compactedEnding);
    return summary;
  }

  async close(): Promise<void> {
    await Promise.all([this.#log.file.close(), this.#headerChecksums.file.close()]);
  }
}

class BufferedFile {
  readonly file: DiskFile;
  #bytes = new Uint8Array(4096);
  #waitingBytes = 0;
  #end = 0;

  constructor(file: DiskFile) {
    this.file = file;
  }

  get end(): number {
    return this.#end;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  add(borrowedPart: Uint8Array): void {
    const needed = this.#waitingBytes + borrowedPart.length;
    if (needed > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(needed, 2 * this.#bytes.length));
      larger.set(this.#bytes.subarray(0, this.#waitingBytes));
      this.#bytes = larger;
    }
    this.#bytes.set(borrowedPart, this.#waitingBytes);
    this.#waitingBytes = needed;
  }

  /** Writes the buffered bytes to the file. The caller must not add bytes during a write. */
  async write(): Promise<void> {
    const bytes = this.#waitingBytes;
    if (bytes === 0) return;
    await this.file.write(this.#end, [this.#bytes.subarray(0, bytes)]);
    assert(this.#waitingBytes === bytes, 'the caller must not add bytes during a write', { bytes });
    this.#waitingBytes = 0;
    this.#end += bytes;
  }
}

export interface SwapContext {
  readonly folder: LogFolder;
  readonly segments: LogSegments;
  readonly reader: LogReader;
  readonly indexes: IndexCache;
  readonly generation: () => number;
  readonly onMarkedDeleted: () => void;
}

/**
 * Replaces the segments in `group` by the segments in `added`. If the new segments are a copy from another replica,
 * `epochs` contains the leader epochs of the log after the replacement. The caller must first block all writes and
 * flushes of the log with a barrier.
 */
export async function swapSegments(
  { folder, segments, reader, indexes, generation, onMarkedDeleted }: SwapContext,
  group: readonly SegmentSummary[],
  added: readonly SegmentSummary[],
  epochs?: readonly EpochStart[],
): Promise<void> {
  // The names of the new files must be durable before the checkpoint lists the files.
  await folder.disk.syncFolder(folder.path);
  const swapping = added.map(({ base }) => base);
  const inTheirPlace = { sealed: replaceSegments(segments.sealed, group, added), swapping };
  const isOfThem = (range: DamagedRange): boolean => group.some(({ base }) => base === range.segment);
  const damaged = segments.damaged.filter((range) => !isOfThem(range));
  const before = segments.checkpoint(generation());
  const begun = { ...before, ...inTheirPlace, damaged, ...(epochs === undefined ? {} : ofOther(epochs, before)) };
  await folder.saveCheckpoint(begun);
  await reader.duringSwap(async () => {
    await renameSwappedFiles(folder, swapping);
    segments.swap(group, added);
    if (epochs !== undefined) {
      segments.epochs.replace(epochs);
      segments.recordCompaction([]);
    }
    for (const { base } of [...group, ...added]) reader.onSegmentRemoved(base);
    for (const { base } of added) indexes.remove(folder, base);
  });
  await finishSwap(folder, begun);
  if (group.length > 1) onMarkedDeleted();
}

/**
 * Returns the checkpoint fields that change if the new segments come from another replica. The list of compaction
 * passes becomes empty, because this log does not know when retention began for the copied tombstones.
 */
function ofOther(
  epochs: readonly EpochStart[],
  { active }: LogCheckpoint,
): Pick<LogCheckpoint, 'epochs' | 'compacted'> {
  return { epochs: epochs.filter(({ start }) => start < active.offset), compacted: [] };
}

/**
 * Gives the compacted files their final names. If a read has already opened an original file, it can continue to use
 * that file.
 */
export async function renameSwappedFiles(folder: LogFolder, bases: readonly Offset[]): Promise<void> {
  const existing = new Set(await folder.disk.list(folder.path));
  for (const base of bases)
    for (const kind of segmentFileKinds) {
      const name = segmentFileName(base, kind);
      if (existing.has(name + compactedEnding))
        await folder.disk.rename(`${folder.path}/${name}${compactedEnding}`, `${folder.path}/${name}`);
      await folder.handles.close(`${folder.path}/${name}`);
    }
}

async function finishSwap(folder: LogFolder, begun: LogCheckpoint): Promise<LogCheckpoint> {
  assert(begun.swapping.length > 0, 'the checkpoint must record that a segment swap is in progress');
  const known = new Set<Offset>(begun.sealed.map(({ base }) => base));
  const { bases } = classifyFiles(await folder.disk.list(folder.path));
  for (const base of bases) if (base < begun.active.base && !known.has(base)) await folder.markDeleted(base);
  await folder.disk.syncFolder(folder.path);
  const done: LogCheckpoint = { ...begun, swapping: [] };
  await folder.saveCheckpoint(done);
  return done;
}

/** Finishes the segment swap that is recorded in the checkpoint. Also deletes the files of unfinished compactions. */
export async function recoverSwap(
  folder: LogFolder,
  found: LogCheckpoint,
  { compacted }: Pick<FolderContent, 'compacted'>,
): Promise<LogCheckpoint> {
  const isBegun = found.swapping.length > 0;
  if (isBegun) await renameSwappedFiles(folder, found.swapping);
  if (compacted.length > 0) await removeUnfinishedCompaction(folder);
  return isBegun ? finishSwap(folder, found) : found;
}

export async function removeUnfinishedCompaction(folder: LogFolder): Promise<void> {
  const { compacted } = classifyFiles(await folder.disk.list(folder.path));
  for (const name of compacted) await folder.disk.removeFile(`${folder.path}/${name}`);
}
