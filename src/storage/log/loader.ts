/**
 * Opens a log after any kind of stop: a clean stop, a crash, or a disk failure.
 *
 * The `.stamps` file of a segment stores the durable point: all data before this point was flushed. Invalid data before
 * the durable point is damage. Invalid data after the durable point can be an incomplete write (`segment/scan.ts`).
 *
 * The loader copies the batches beyond the durable point to a new segment, syncs the copy, and then removes the batches
 * from the old file. It would not be safe to simply sync the old file again. If the last sync failed, the kernel may
 * have dropped the unwritten bytes, and a new sync would still succeed. Rewriting the batches in place is not safe
 * either: a crash during this write could destroy durable batches. The loader saves the bytes after the last complete
 * batch in a separate file.
 */
import { assert } from '../../base/assert.ts';
import { EpochHistory } from '../../base/epoch-history.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { DiskError } from '../../ports/disk.ts';
import { replaceFiles, syncParents } from '../atomic-file.ts';
import { recoverSwap } from '../compaction/segment-swap.ts';
import { headerChecksumBytes, HeaderChecksumTable, type SegmentPoint } from '../segment/header-checksums.ts';
import { readIndex, saveIndex } from '../segment/index-files.ts';
import { scanSegment, SegmentBuilder } from '../segment/scan.ts';
import {
  ActiveSegment,
  offsetInName,
  partialEnding,
  segmentFileName,
  type DamagedRange,
  type SegmentSummary,
} from '../segment/segment.ts';
import { SparseIndex } from '../segment/sparse-index.ts';
import { checkpointNames, copiesOf, logFormat, newerCheckpoint, type LogCheckpoint } from './checkpoint.ts';
import {
  classifyFiles,
  droppedPrefix,
  emptyCheckpoint,
  inventoryFolder,
  logBaseOffsets,
  type FolderContent,
  type FolderInventory,
  type LogFolder,
} from './folder.ts';
import { deleteProducerSnapshots } from './producer-snapshots.ts';
import { createSegment, LogSegments } from './segments.ts';
import type { LogSettings, OpenProblem, OpenReport, TruncatedEnd } from './settings.ts';
import { finishTruncation } from './truncation.ts';

/** The batches that the scan of one segment file has found. */
interface FoundTail {
  /** The batches before the durable point. */
  readonly build: SegmentBuilder;
  /** The batches from the durable point to `end`. Only the last segment of a log can have such batches. */
  readonly tail: SegmentBuilder;
  readonly durable: SegmentPoint;
  readonly end: SegmentPoint;
  readonly fileBytes: number;
}

interface RecoveredTail {
  /**
   * If the loader has copied batches to a new segment, this list contains the old active segment. Otherwise the list is
   * empty.
   */
  readonly sealed: readonly SegmentSummary[];
  readonly active: ActiveSegment;
  readonly headerChecksumBytes: number;
  readonly dropped: TruncatedEnd | undefined;
}

const copiedAtOnceBytes = 1024 * 1024;
const droppedDigits = 10;

/**
 * Removes from the `.stamps` file the header checksums of batches that were never written. New batches will take their
 * positions in the segment, and would not match the old checksums.
 */
async function acceptCleanTail(folder: LogFolder, { build }: FoundTail): Promise<RecoveredTail> {
  const keptBytes = await folder.use(build.base, 'stamps', async (file) => {
    const sizeBytes = await file.sizeBytes();
    const table = new HeaderChecksumTable(await file.read(0, sizeBytes));
    if (sizeBytes % headerChecksumBytes === 0 && table.from(build.active.sizeBytes) === undefined) return sizeBytes;
    const bytes = table.bytesBefore(build.active.sizeBytes);
    await file.truncate(bytes);
    await file.sync();
    return bytes;
  });
  return { sealed: [], active: build.active, headerChecksumBytes: keptBytes, dropped: undefined };
}

async function recoverTail(
  options: FoundTail & { readonly folder: LogFolder; readonly settings: LogSettings },
): Promise<RecoveredTail> {
  const { folder, build, tail, durable, end } = options;
  assert(
    build.active.sizeBytes === durable.position,
    'S3: the loader must not truncate the log below the durable point',
    () => ({
      ...durable,
      ...build.active.summary,
    }),
  );
  const dropped = await keepDropped(options);
  if (end.position > durable.position) await copyTail(folder, options);
  if (end.position > durable.position && tail.base === build.base) {
    // All batches of the old segment file were beyond the durable point, so the new file contains all of them. The new
    // file has replaced the old file under the same name.
    return { sealed: [], active: tail.active, headerChecksumBytes: tail.takeHeaderChecksums().length, dropped };
  }
  await folder.use(build.base, 'log', async (file) => {
    // The code truncates the file even if it already has the new size. If an earlier sync failed, the disk may still
    // have the old file size. Without a new truncation, the next sync would not write the size to the disk.
    await file.truncate(Math.min(options.fileBytes, durable.position));
    await file.sync();
  });
  await saveSideFiles(folder, build, build.finishHeaderChecksums());
  return end.position > durable.position
    ? {
        sealed: [build.active.summary],
        active: tail.active,
        headerChecksumBytes: tail.takeHeaderChecksums().length,
        dropped,
      }
    : { sealed: [], active: build.active, headerChecksumBytes: build.finishHeaderChecksums().length, dropped };
}

/**
 * The process may have stopped in `recoverTail`, before the old file was truncated. In that case, the copied batches
 * are in both files. This function removes these batches from the old file. The copy is already durable.
 */
async function cutCopiedEnd(
  folder: LogFolder,
  { build, end, fileBytes }: Pick<FoundTail, 'build' | 'end' | 'fileBytes'>,
): Promise<void> {
  if (fileBytes <= end.position) return;
  await folder.use(build.base, 'log', async (file) => {
    await file.truncate(end.position);
    await file.sync();
  });
}

async function saveSideFiles(
  folder: LogFolder,
  build: SegmentBuilder,
  ownedHeaderChecksums: Uint8Array,
): Promise<void> {
  await folder.handles.close(folder.pathOf(build.base, 'stamps'));
  const name = segmentFileName(build.base, 'stamps');
  await replaceFiles(folder.disk, folder.path, [{ name, ownedBytes: ownedHeaderChecksums }]);
  await saveIndex(folder, build.active, build.active.end);
}

/**
 * Copies the batches beyond the durable point to a new segment file, and then renames this file to its final name. The
 * header checksums of the copy are durable before the rename, because a restart rejects batches without header
 * checksums. Before the rename, the `.stamps` file must not contain the durable length of the copy. Otherwise, after a
 * crash before the rename, the restart would compare this length with an old segment file of the same name, and report
 * damage.
 */
async function copyTail(folder: LogFolder, { build, tail, durable, end }: FoundTail): Promise<void> {
  assert(
    tail.base === durable.offset && tail.active.sizeBytes === end.position - durable.position,
    'the copy must contain all batches beyond the durable point',
    () => ({ ...tail.active.summary, ...durable }),
  );
  const name = segmentFileName(tail.base, 'log');
  const copy = await folder.disk.openFile(`${folder.path}/${name}${partialEnding}`, 'create-or-existing');
  try {
    await copy.truncate(0);
    for (let at = durable.position; at < end.position; at += copiedAtOnceBytes) {
      const length = Math.min(copiedAtOnceBytes, end.position - at);
      const bytes = await folder.use(build.base, 'log', (file) => file.read(at, length));
      assert(bytes.length === length, 'a read of bytes that were already scanned must return the full length', {
        at,
        length,
      });
      await copy.write(at - durable.position, [bytes]);
    }
    await copy.sync();
  } finally {
    await copy.close();
  }
  await saveSideFiles(folder, tail, tail.takeHeaderChecksums());
  await folder.handles.close(`${folder.path}/${name}`);
  await folder.disk.rename(`${folder.path}/${name}${partialEnding}`, `${folder.path}/${name}`);
  await folder.disk.syncFolder(folder.path);
}

/**
 * Saves the bytes after the last complete batch in a separate file, unless all these bytes are zeros (preallocated
 * space).
 */
async function keepDropped({
  folder,
  settings,
  build,
  end,
  fileBytes,
}: FoundTail & { readonly folder: LogFolder; readonly settings: LogSettings }): Promise<TruncatedEnd | undefined> {
  const bytes = fileBytes - end.position;
  if (bytes <= 0) return undefined;
  const kept = classifyFiles(await folder.disk.list(folder.path)).dropped;
  const number = 1 + Number(kept.at(-1)?.slice(droppedPrefix.length, droppedPrefix.length + droppedDigits) ?? 0);
  const name = `${droppedPrefix}${String(number).padStart(droppedDigits, '0')}-${offsetInName(end.offset)}`;
  const file = await folder.disk.openFile(`${folder.path}/${name}${partialEnding}`, 'create-or-existing');
  let hasData = false;
  try {
    await file.truncate(0);
    for (let at = end.position; at < fileBytes; at += copiedAtOnceBytes) {
      const part = await folder.use(build.base, 'log', (log) =>
        log.read(at, Math.min(copiedAtOnceBytes, fileBytes - at)),
      );
      hasData ||= part.some((byte) => byte !== 0);
      await file.write(at - end.position, [part]);
    }
    await file.sync();
  } finally {
    await file.close();
  }
  if (!hasData) {
    await folder.disk.removeFile(`${folder.path}/${name}${partialEnding}`);
    return { from: end.offset, bytes, savedAs: undefined };
  }
  await folder.disk.rename(`${folder.path}/${name}${partialEnding}`, `${folder.path}/${name}`);
  await folder.disk.syncFolder(folder.path);
  for (const old of kept.slice(0, Math.max(0, kept.length + 1 - settings.droppedFilesMax)))
    await folder.disk.removeFile(`${folder.path}/${old}`);
  return { from: end.offset, bytes, savedAs: name };
}

export interface OpenedFiles {
  readonly segments: LogSegments;
  readonly headerChecksumBytes: number;
  readonly generation: number;
  readonly report: OpenReport;
}

interface OpeningOptions {
  readonly folder: LogFolder;
  readonly settings: LogSettings;
  /** First offset of a new log: 0, or the log start offset of its leader. */
  readonly startAt: Offset;
}

export async function openLogFiles(options: OpeningOptions): Promise<Result<OpenedFiles, OpenProblem>> {
  const { folder } = options;
  await folder.handles.closeBelow(folder.path);
  const content = await listFolder(folder);
  if (content === undefined) return ok(await createLog(options));
  const readings = await folder.readCheckpoints();
  for (const reading of readings)
    if (reading.type === 'newer-format')
      return refused({ type: 'newer-format', found: reading.format, known: logFormat });
  const newest = newerCheckpoint(readings);
  const [first] = content.bases;
  if (newest === undefined && first === undefined) return ok(await createLog(options));
  // The previous process may have created files whose directory entries are not durable yet.
  if (newest === undefined) await syncParents(folder.disk, folder.path);
  await folder.disk.syncFolder(folder.path);
  for (const name of content.partial) await folder.disk.removeFile(`${folder.path}/${name}`);
  const found = newest ?? emptyCheckpoint(first ?? options.startAt);
  folder.resumeSequence(found.sequence);
  const checkpoint = await recoverSwap(folder, found, content);
  const settled = checkpoint === found ? content : classifyFiles(await folder.disk.list(folder.path));
  return ok(await new LogLoader(options, copiesOf(newest, readings)).run(checkpoint, settled));
}

async function listFolder(folder: LogFolder): Promise<FolderContent | undefined> {
  try {
    return classifyFiles(await folder.disk.list(folder.path));
  } catch (cause) {
    if (cause instanceof DiskError && cause.problem === 'missing') return undefined;
    throw cause;
  }
}

async function createLog({ folder, settings, startAt }: OpeningOptions): Promise<OpenedFiles> {
  await folder.disk.makeFolder(folder.path);
  await syncParents(folder.disk, folder.path);
  const active = new ActiveSegment(startAt, new SparseIndex(settings.indexEveryBytes));
  await createSegment(folder, startAt);
  const segments = new LogSegments(emptyCheckpoint(startAt), active);
  await folder.saveCheckpoint(segments.checkpoint(0));
  const report = {
    wasCreated: true,
    scannedBytes: 0,
    dropped: undefined,
    damaged: [],
    rebuilt: [],
    lostStart: undefined,
  };
  return { segments, headerChecksumBytes: 0, generation: 0, report };
}

class LogLoader {
  readonly #folder: LogFolder;
  readonly #settings: LogSettings;
  readonly #rebuilt: OpenReport['rebuilt'][number][] = [];
  readonly #damaged: DamagedRange[] = [];
  #epochs = new EpochHistory();
  #scannedBytes = 0;

  constructor({ folder, settings }: OpeningOptions, checkpointCopies: number) {
    this.#folder = folder;
    this.#settings = settings;
    if (checkpointCopies === 0) this.#rebuilt.push('checkpoint');
    else if (checkpointCopies < checkpointNames.length) this.#rebuilt.push('checkpoint-copy');
  }

  async run(found: LogCheckpoint, content: FolderContent): Promise<OpenedFiles> {
    const folder = this.#folder;
    const checkpoint = found.isTruncating ? await finishTruncation(folder, found) : found;
    const inventory = inventoryFolder(checkpoint, logBaseOffsets(found, content.bases));
    this.#epochs = new EpochHistory(checkpoint.epochs);
    for (const base of inventory.obsolete) await folder.markDeleted(base);
    const { unscanned } = inventory;
    const scanned: FoundTail[] = [];
    for (const [at, base] of unscanned.entries())
      scanned.push(await this.#scanOne(checkpoint, base, unscanned[at + 1]));
    const last = scanned.at(-1);
    assert(last !== undefined, 'the loader must scan at least the active segment');
    return this.#finish({ checkpoint, inventory, scanned, last });
  }

  async #finish({
    checkpoint,
    inventory,
    scanned,
    last,
  }: {
    checkpoint: LogCheckpoint;
    inventory: FolderInventory;
    scanned: readonly FoundTail[];
    last: FoundTail;
  }): Promise<OpenedFiles> {
    const folder = this.#folder;
    const { active } = checkpoint;
    const isUntouched =
      scanned.length === 1 && last.fileBytes === active.position && last.end.position === active.position;
    const kept = isUntouched
      ? await acceptCleanTail(folder, last)
      : await recoverTail({ folder, settings: this.#settings, ...last });
    for (const segment of scanned.slice(0, -1)) {
      await cutCopiedEnd(folder, segment);
      await saveSideFiles(folder, segment.build, segment.build.finishHeaderChecksums());
    }
    const sealed = [
      ...inventory.sealed,
      ...scanned.slice(0, -1).map(({ build }) => build.active.summary),
      ...kept.sealed,
    ];
    const localLogStartOffset = offset(Math.max(checkpoint.localLogStartOffset, inventory.startsAt ?? 0));
    const found = { ...checkpoint, localLogStartOffset, epochs: this.#epochs.starts, sealed, damaged: [] };
    const segments = new LogSegments(found, kept.active);
    // The loader may have removed the end of the log. The damaged ranges in the removed part no longer apply, because
    // new batches will reuse their offsets.
    const known = checkpoint.damaged.filter(({ from }) => from < kept.active.end.offset);
    for (const range of [...known, ...inventory.missing, ...this.#damaged]) segments.addDamage(range);
    const isClean = isUntouched && inventory.startsAt === undefined && this.#rebuilt.length === 0;
    if (!isClean) {
      await saveIndex(folder, kept.active, kept.active.end);
      await folder.saveCheckpoint(segments.checkpoint(checkpoint.generation));
    }
    await deleteProducerSnapshots(folder, { above: segments.active.end.offset });
    const { generation } = checkpoint;
    const { startsAt } = inventory;
    const report: OpenReport = {
      wasCreated: false,
      scannedBytes: this.#scannedBytes,
      dropped: kept.dropped,
      damaged: segments.damaged,
      rebuilt: this.#rebuilt,
      lostStart: startsAt === undefined ? undefined : { from: checkpoint.localLogStartOffset, to: startsAt },
    };
    return { segments, headerChecksumBytes: kept.headerChecksumBytes, generation, report };
  }

  async #scanOne(checkpoint: LogCheckpoint, base: Offset, next: Offset | undefined): Promise<FoundTail> {
    const folder = this.#folder;
    const fileBytes = await folder.useOrCreate(base, 'log', (file) => file.sizeBytes());
    const headerChecksumBytes = await folder.readHeaderChecksums(base, 'create-or-existing');
    const isActive = base === checkpoint.active.base;
    const known: SegmentPoint = isActive ? checkpoint.active : { position: 0, offset: base };
    const durable = durableIn({
      known,
      next,
      fileBytes,
      headerChecksums: new HeaderChecksumTable(headerChecksumBytes),
    });
    const restored = isActive && fileBytes >= known.position ? await this.#restoreActive(checkpoint) : undefined;
    const active = restored ?? new ActiveSegment(base, this.#newIndex());
    const from = active.end;
    const keptBytes = new HeaderChecksumTable(headerChecksumBytes).bytesBefore(from.position);
    const build = new SegmentBuilder(active, 0, headerChecksumBytes.subarray(0, keptBytes));
    const tail = new SegmentBuilder(new ActiveSegment(durable.offset, this.#newIndex()), durable.position);
    const onDamage = (range: DamagedRange): void => {
      this.#damaged.push(range);
      const survivors = new HeaderChecksumTable(headerChecksumBytes).between(range.position, range.endPosition);
      build.skip({ position: range.endPosition, offset: range.to }, survivors);
    };
    const found = await folder.use(base, 'log', (file) =>
      scanSegment({
        segment: base,
        file,
        sizeBytes: fileBytes,
        from: { ...from, epoch: this.#epochs.epochBefore(from.offset) },
        until: next,
        durable,
        headerChecksums: new HeaderChecksumTable(headerChecksumBytes),
        knownEpochAt: (at) => (at < known.offset ? this.#epochs.epochAt(at) : undefined),
        trustsFirstEpoch: checkpoint.sequence === 0,
        onBatch: (batch) => {
          (next === undefined && batch.position >= durable.position ? tail : build).add(batch);
          if (batch.baseOffset >= known.offset) this.#epochs.append(batch.leaderEpoch, batch.baseOffset);
        },
        onDamage,
      }),
    );
    this.#scannedBytes += found.position - from.position;
    if (next === undefined || found.offset >= next) return { build, tail, durable, end: found, fileBytes };
    // There is a gap between the end offset of this segment and the base offset of the next one, so records are
    // missing. The number of missing bytes is unknown, so the damaged range covers one byte.
    const missing = {
      segment: base,
      position: found.position,
      endPosition: found.position + 1,
      from: found.offset,
      to: next,
    };
    onDamage(missing);
    return { build, tail, durable, end: build.active.end, fileBytes };
  }

  /**
   * Restores the active segment from its index. Returns undefined if the index is unusable; the loader then scans the
   * whole segment.
   */
  async #restoreActive({ active }: LogCheckpoint): Promise<ActiveSegment | undefined> {
    if (active.position === 0) return undefined;
    const found = await readIndex(this.#folder, active.base);
    if (found === undefined || found.cover.bytes < active.position) {
      this.#rebuilt.push('index');
      return undefined;
    }
    found.index.truncateTo(active.position);
    return ActiveSegment.restore(active.base, found.index, active);
  }

  #newIndex(): SparseIndex {
    return new SparseIndex(this.#settings.indexEveryBytes);
  }
}

/**
 * Returns the durable point of a segment. If a later segment exists, the whole segment is durable, because the log
 * syncs each segment before it creates the next one.
 */
export function durableIn({
  known,
  next,
  fileBytes,
  headerChecksums,
}: {
  known: SegmentPoint;
  next: Offset | undefined;
  fileBytes: number;
  headerChecksums: HeaderChecksumTable;
}): SegmentPoint {
  const written = headerChecksums.durable(known);
  return next === undefined ? written : { position: Math.max(fileBytes, written.position), offset: next };
}
