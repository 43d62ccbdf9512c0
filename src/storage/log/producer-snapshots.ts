/**
 * Snapshots of the producer state, so that a restart does not need to read the whole log. The storage layer does not
 * decode the producer state; the partition core encodes it. A producer snapshot depends only on the records before its
 * offset. If a truncation removes some of these records, the log deletes the snapshot. If a producer snapshot is
 * damaged, a restart takes longer, but still restores the correct producer state.
 *
 *   0         4       8          16         20
 *   +---------+-------+----------+----------+--------
 *   | crc32c  | magic | offset 8 | length 4 | bytes
 *   +---------+-------+----------+----------+--------
 */
import { assert } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';
import { readWholeFile, replaceFiles } from '../atomic-file.ts';
import type { LogFolder } from './folder.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';
import { findOffsetInName, offsetInName } from '../segment/segment.ts';

export interface ProducerSnapshot {
  /** The snapshot includes all batches before this offset. */
  readonly offset: Offset;
  readonly ownedBytes: Uint8Array;
}

const producerStateBytesMax = 64 * 1024 * 1024;
/** The log keeps two producer snapshots, and uses the older snapshot if the newer one is damaged. */
const snapshotsRetained = 2;
export const producersEnding = '.producers';
const magic = 0x4f_44_50_53; // "ODPS"
const headBytes = 20;

/**
 * Saves a producer snapshot, and deletes old ones. The function never deletes the snapshot at the log start. The broker
 * could not rebuild this snapshot, because the batches before the log start no longer exist.
 */
export async function saveProducerSnapshot(
  folder: LogFolder,
  { offset, ownedBytes }: ProducerSnapshot,
  logStartOffset: Offset,
): Promise<void> {
  assert(ownedBytes.length <= producerStateBytesMax, 'the producer state must not exceed its maximum size', {
    bytes: ownedBytes.length,
  });
  await replaceFiles(folder.disk, folder.path, [
    { name: offsetInName(offset) + producersEnding, ownedBytes: encode({ offset, ownedBytes }) },
  ]);
  for (const old of (await listStates(folder)).slice(snapshotsRetained))
    if (old !== logStartOffset) await removeState(folder, old);
}

/**
 * Returns the newest readable producer snapshot up to the offset `upTo`. Without a snapshot, the broker rebuilds the
 * producer state from the log.
 */
export async function findProducerSnapshot(folder: LogFolder, upTo: Offset): Promise<ProducerSnapshot | undefined> {
  for (const offset of await listStates(folder)) {
    if (offset > upTo) continue;
    const bytes = await readWholeFile(folder.disk, pathOf(folder, offset), headBytes + producerStateBytesMax);
    const state = bytes === undefined ? undefined : decode(bytes);
    if (state !== undefined && state.offset === offset) return state;
  }
  return undefined;
}

/** Returns the offset of the oldest producer snapshot after the offset `above`, or undefined if there is none. */
export async function oldestSnapshotOffset(folder: LogFolder, above: Offset): Promise<Offset | undefined> {
  return (await listStates(folder)).findLast((offset) => offset > above);
}

/**
 * Deletes all producer snapshots whose offset is greater than `above`. If the log is empty and has a snapshot exactly
 * at `above`, the function also deletes the older snapshots. Those older snapshots describe the log before its last
 * reset.
 */
export async function deleteProducerSnapshots(
  folder: LogFolder,
  { above, isEmpty = false }: { readonly above: Offset; readonly isEmpty?: boolean },
): Promise<void> {
  const states = await listStates(folder);
  const startsAtSnapshot = isEmpty && states.includes(above);
  const dropped = states.filter((offset) => offset > above || (startsAtSnapshot && offset < above));
  for (const offset of dropped) await removeState(folder, offset);
  // Without this sync, a deleted snapshot could reappear after a crash, although the batches that it describes no
  // longer exist.
  if (dropped.length > 0) await folder.disk.syncFolder(folder.path);
}

function removeState(folder: LogFolder, offset: Offset): Promise<void> {
  return folder.disk.removeFile(pathOf(folder, offset));
}

function pathOf(folder: LogFolder, offset: Offset): string {
  return `${folder.path}/${offsetInName(offset)}${producersEnding}`;
}

async function listStates(folder: LogFolder): Promise<readonly Offset[]> {
  const names = await folder.disk.list(folder.path);
  return names.flatMap((name) => findOffsetInName(name, producersEnding) ?? []).toSorted((a, b) => b - a);
}

function encode({ offset, ownedBytes }: ProducerSnapshot): Uint8Array {
  return new ByteWriter(headBytes + ownedBytes.length)
    .uint32(0)
    .uint32(magic)
    .position(offset)
    .uint32(ownedBytes.length)
    .raw(ownedBytes)
    .finishWithChecksum();
}

function decode(ownedBytes: Uint8Array): ProducerSnapshot | undefined {
  const reader = new ByteReader(ownedBytes);
  const checksum = reader.uint32();
  const magicFound = reader.uint32();
  const offset = reader.position() as Offset;
  const length = reader.uint32();
  if (!reader.sound || magicFound !== magic || length !== reader.remaining) return undefined;
  if (checksum !== checksumAfter(ownedBytes)) return undefined;
  return { offset, ownedBytes: reader.raw(length) };
}
