/**
 * Truncates a log in steps, so that a restart can finish an interrupted truncation.
 *
 * A truncation saves two checkpoints. The first contains the new end of the log, and is durable before any record is
 * removed. The log appends new batches only after the second checkpoint is durable (S7). Until then, a restart would
 * repeat the truncation and could remove the new batches.
 */
import { assert } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';
import { HeaderChecksumTable } from '../segment/header-checksums.ts';
import { scanSegment } from '../segment/scan.ts';
import { ActiveSegment } from '../segment/segment.ts';
import { SparseIndex } from '../segment/sparse-index.ts';
import type { LogCheckpoint } from './checkpoint.ts';
import { classifyFiles, type LogFolder } from './folder.ts';
import { deleteProducerSnapshots } from './producer-snapshots.ts';
import type { LogSegments } from './segments.ts';
import type { LogSettings } from './settings.ts';

/**
 * Removes the files and bytes after the new end, and then saves a checkpoint that confirms the truncation. Returns this
 * checkpoint.
 */
export async function finishTruncation(folder: LogFolder, begun: LogCheckpoint): Promise<LogCheckpoint> {
  const { active } = begun;
  assert(begun.isTruncating, 'the checkpoint must record that a truncation is in progress');
  const { bases } = classifyFiles(await folder.disk.list(folder.path));
  for (const base of bases) if (base > active.base) await folder.markDeleted(base);
  const isEmpty = active.position === 0 && begun.sealed.length === 0;
  await deleteProducerSnapshots(folder, { above: active.offset, isEmpty });
  await folder.disk.syncFolder(folder.path);
  await folder.useOrCreate(active.base, 'stamps', async (file) => {
    const table = new HeaderChecksumTable(await file.read(0, await file.sizeBytes()));
    await file.truncate(table.bytesBefore(active.position));
    await file.sync();
  });
  await folder.useOrCreate(active.base, 'log', async (file) => {
    // The code truncates the file even if it already has the new size. If an earlier sync failed, the disk may still
    // have the old file size. Without a new truncation, the next sync would not write the size to the disk.
    await file.truncate(Math.min(active.position, await file.sizeBytes()));
    await file.sync();
  });
  const done = { ...begun, isTruncating: false };
  await folder.saveCheckpoint(done);
  return done;
}

/**
 * Returns the last segment as it will be after the truncation. If `to` is in the middle of a batch, the whole batch is
 * removed, so the log can end before `to`.
 */
export async function findTruncationPoint(
  { folder, segments, settings }: { folder: LogFolder; segments: LogSegments; settings: LogSettings },
  to: Offset,
): Promise<ActiveSegment> {
  const summary = segments.all.findLast(({ base }) => base < to) ?? segments.all[0];
  assert(summary !== undefined, 'a log must have at least one segment');
  const { base, next, sizeBytes } = summary;
  const cut = new ActiveSegment(base, new SparseIndex(settings.indexEveryBytes));
  let isComplete = false;
  const headerChecksums = new HeaderChecksumTable(await folder.readHeaderChecksums(base));
  await folder.use(base, 'log', (file) =>
    scanSegment({
      segment: base,
      file,
      sizeBytes,
      from: { position: 0, offset: base, epoch: segments.epochs.epochBefore(base) },
      until: to,
      durable: { position: sizeBytes, offset: next },
      headerChecksums,
      knownEpochAt: (at) => segments.epochs.epochAt(at),
      trustsFirstEpoch: false,
      onBatch: (batch) => {
        isComplete ||= batch.nextOffset > to;
        if (!isComplete) cut.add(batch);
      },
      onDamage: (range) => {
        isComplete ||= range.to > to;
        if (!isComplete) cut.skipTo({ position: range.endPosition, offset: range.to });
      },
    }),
  );
  assert(
    cut.end.offset <= to || cut.sizeBytes === 0,
    'a truncation must remove all batches after the truncation offset',
    () => ({
      ...cut.summary,
      to,
    }),
  );
  return cut;
}
