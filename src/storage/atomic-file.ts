/**
 * Replaces small files atomically. The new file is durable before it gets its final name. After a crash, a file
 * therefore has either its old or its new contents.
 */
import { DiskError, type Disk } from '../ports/disk.ts';
import { partialEnding } from './segment/segment.ts';

export interface NamedBytes {
  readonly name: string;
  readonly ownedBytes: Uint8Array;
}

/**
 * Replaces each file atomically, but not all files together: after a crash, some files can still have their old
 * contents.
 */
export async function replaceFiles(disk: Disk, folder: string, files: readonly NamedBytes[]): Promise<void> {
  await Promise.all(files.map(({ name, ownedBytes }) => writePartial(disk, `${folder}/${name}`, ownedBytes)));
  for (const { name } of files) await disk.rename(`${folder}/${name}${partialEnding}`, `${folder}/${name}`);
  await disk.syncFolder(folder);
}

/**
 * Reads a file, or returns undefined if the file does not exist. If the file is longer than `bytesMax`, the result has
 * `bytesMax + 1` bytes. The extra byte tells the caller that the file is too long.
 */
export async function readWholeFile(disk: Disk, path: string, bytesMax: number): Promise<Uint8Array | undefined> {
  let file;
  try {
    file = await disk.openFile(path, 'existing');
  } catch (cause) {
    if (cause instanceof DiskError && cause.problem === 'missing') return undefined;
    throw cause;
  }
  try {
    return await file.read(0, Math.min(await file.sizeBytes(), bytesMax + 1));
  } finally {
    await file.close();
  }
}

export async function removeIfExists(disk: Disk, path: string): Promise<boolean> {
  try {
    await disk.removeFile(path);
    return true;
  } catch (cause) {
    if (cause instanceof DiskError && cause.problem === 'missing') return false;
    throw cause;
  }
}

async function writePartial(disk: Disk, path: string, ownedBytes: Uint8Array): Promise<void> {
  const file = await disk.openFile(path + partialEnding, 'create-or-existing');
  try {
    await file.truncate(0);
    await file.write(0, [ownedBytes]);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Syncs all parent folders of `folder`, so that its directory entry is durable. */
export async function syncParents(disk: Disk, folder: string): Promise<void> {
  const names = folder.split('/');
  await Promise.all(names.map((_, depth) => disk.syncFolder(names.slice(0, depth).join('/'))));
}
