/**
 * The folder of one log, with its file names and its two checkpoint files. At a restart, this module compares the files
 * in the folder with the checkpoint.
 */
import { assert } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';
import type { Disk } from '../../ports/disk.ts';
import { readWholeFile, replaceFiles } from '../atomic-file.ts';
import type { FileHandles, PooledFile } from '../segment/file-handles.ts';
import {
  compactedEnding,
  deletedEnding,
  findOffsetInName,
  partialEnding,
  segmentFileKinds,
  segmentFileName,
  type DamagedRange,
  type SegmentSummary,
  type SegmentFileKind,
} from '../segment/segment.ts';
import {
  checkpointBytesMax,
  checkpointNames,
  decodeCheckpoint,
  encodeCheckpoint,
  type CheckpointReading,
  type LogCheckpoint,
} from './checkpoint.ts';

export class LogFolder {
  readonly disk: Disk;
  readonly path: string;
  readonly handles: FileHandles;
  #sequence = 0;
  readonly #unnamed: ReadonlySet<string>;

  /**
   * `unnamed` contains the paths of compacted files that already belong to the log, but still have the extension
   * `.cleaned`.
   */
  constructor(disk: Disk, path: string, handles: FileHandles, unnamed: ReadonlySet<string> = new Set()) {
    this.disk = disk;
    this.path = path;
    this.handles = handles;
    this.#unnamed = unnamed;
  }

  pathOf(base: Offset, kind: SegmentFileKind): string {
    const path = `${this.path}/${segmentFileName(base, kind)}`;
    return this.#unnamed.has(path + compactedEnding) ? path + compactedEnding : path;
  }

  use<Value>(base: Offset, kind: SegmentFileKind, act: (file: PooledFile) => Promise<Value>): Promise<Value> {
    return this.handles.use(this.pathOf(base, kind), 'existing', act);
  }

  useOrCreate<Value>(base: Offset, kind: SegmentFileKind, act: (file: PooledFile) => Promise<Value>): Promise<Value> {
    return this.handles.use(this.pathOf(base, kind), 'create-or-existing', act);
  }

  readHeaderChecksums(base: Offset, mode: 'existing' | 'create-or-existing' = 'existing'): Promise<Uint8Array> {
    return this.handles.use(this.pathOf(base, 'stamps'), mode, async (file) => file.read(0, await file.sizeBytes()));
  }

  async readCheckpoints(): Promise<readonly CheckpointReading[]> {
    const files = await Promise.all(
      checkpointNames.map((name) => readWholeFile(this.disk, `${this.path}/${name}`, checkpointBytesMax)),
    );
    return files.flatMap((bytes) => (bytes === undefined ? [] : [decodeCheckpoint(bytes)]));
  }

  /** Both checkpoint files are durable when the returned promise resolves. */
  async saveCheckpoint(checkpoint: Omit<LogCheckpoint, 'sequence'>): Promise<void> {
    this.#sequence += 1;
    const ownedBytes = encodeCheckpoint({ ...checkpoint, sequence: this.#sequence });
    await replaceFiles(
      this.disk,
      this.path,
      checkpointNames.map((name) => ({ name, ownedBytes })),
    );
  }

  resumeSequence(sequence: number): void {
    assert(
      sequence >= this.#sequence,
      'S8: each checkpoint must have a higher sequence number than the previous checkpoint',
      { sequence },
    );
    this.#sequence = sequence;
  }

  /**
   * Renames the files of a segment, so that they no longer belong to the log. Reads in progress can still use the
   * files. The caller must sync the folder after this call.
   */
  async markDeleted(base: Offset): Promise<readonly string[]> {
    const existing = new Set(await this.disk.list(this.path));
    const names = segmentFileKinds.map((kind) => segmentFileName(base, kind)).filter((name) => existing.has(name));
    for (const name of names) {
      await this.handles.close(`${this.path}/${name}`);
      await this.disk.rename(`${this.path}/${name}`, `${this.path}/${name}${deletedEnding}`);
    }
    return names.map((name) => name + deletedEnding);
  }
}

export interface FolderContent {
  readonly bases: readonly Offset[];
  readonly partial: readonly string[];
  readonly deleted: readonly string[];
  readonly dropped: readonly string[];
  /** Compacted segments that have not replaced the original segments yet. */
  readonly compacted: readonly string[];
}

export const droppedPrefix = 'dropped-';

export function classifyFiles(names: readonly string[]): FolderContent {
  const bases = names.flatMap((name) => findOffsetInName(name, '.log') ?? []);
  return {
    bases: bases.toSorted((a, b) => a - b),
    partial: names.filter((name) => name.endsWith(partialEnding)),
    deleted: names.filter((name) => name.endsWith(deletedEnding)),
    dropped: names.filter((name) => name.startsWith(droppedPrefix) && !name.endsWith(partialEnding)),
    compacted: names.filter((name) => name.endsWith(compactedEnding)),
  };
}

export interface FolderInventory {
  /**
   * The sealed segments in the checkpoint. A restart does not scan them, because the log verifies their data when it
   * reads them.
   */
  readonly sealed: readonly SegmentSummary[];
  /**
   * Base offsets of the segments that the loader must scan: the active segment of the checkpoint, and all later
   * segments.
   */
  readonly unscanned: readonly Offset[];
  /** Segments that no longer belong to the log. The previous process stopped while it was deleting these segments. */
  readonly obsolete: readonly Offset[];
  /** Segments that are missing in the middle of the log. The records of these segments are lost. */
  readonly missing: readonly DamagedRange[];
  /** If the first segments of the log are missing, this field is the new start offset. Otherwise it is undefined. */
  readonly startsAt: Offset | undefined;
}

/**
 * Returns the checkpoint for a new log, or for a log without a readable checkpoint. Without a checkpoint, the loader
 * must scan all segments. Only the `.stamps` file of each segment then tells the loader the durable length.
 */
export function emptyCheckpoint(first: Offset): LogCheckpoint {
  return {
    sequence: 0,
    generation: 0,
    localLogStartOffset: first,
    logStartOffset: first,
    isTruncating: false,
    active: { base: first, position: 0, offset: first, firstTimestampMs: -1, maxTimestampMs: -1 },
    epochs: [],
    sealed: [],
    damaged: [],
    swapping: [],
    compacted: [],
  };
}

/**
 * Returns the base offsets of the segments. If a truncation is unfinished, the result omits the segments that the
 * truncation will remove.
 */
export function logBaseOffsets({ isTruncating, active }: LogCheckpoint, bases: readonly Offset[]): readonly Offset[] {
  return isTruncating ? bases.filter((base) => base <= active.base) : bases;
}

export function inventoryFolder(checkpoint: LogCheckpoint, bases: readonly Offset[]): FolderInventory {
  const existing = new Set<number>(bases);
  const { active, sealed } = checkpoint;
  const known = new Set<number>(sealed.map(({ base }) => base));
  const firstExisting = sealed.findIndex(({ base }) => existing.has(base));
  // A log deletes its oldest segments first. If segments are missing at the start of the log, the log has deleted them
  // since the last checkpoint. This is not damage.
  const kept = firstExisting < 0 ? [] : sealed.slice(firstExisting);
  const lost = kept.filter(({ base }) => !existing.has(base)).map(wholeSegment);
  const toScan = [active.base, ...bases.filter((base) => base > active.base)];
  assert(
    toScan.every((base, at) => at === 0 || base > (toScan[at - 1] ?? 0)),
    'segments must be sorted by offset',
    { toScan },
  );
  return {
    sealed: kept,
    unscanned: toScan,
    obsolete: bases.filter((base) => base < active.base && !known.has(base)),
    missing: lost,
    startsAt: kept.length === sealed.length ? undefined : (kept[0]?.base ?? active.base),
  };
}

function wholeSegment({ base, next, sizeBytes }: SegmentSummary): DamagedRange {
  return { segment: base, position: 0, endPosition: sizeBytes, from: base, to: next };
}
