/**
 * The interface to files and folders below one root folder. `test/conformance/disk.ts` tests that the real and the
 * simulated disk behave as the comments in this file say.
 *
 * Paths are relative to the root, with `/` between names.
 *
 * After a failed `sync`, only the data that was already durable is reliable. The kernel may have dropped unwritten
 * pages, so a second `sync` can succeed although data was lost.
 */
import { assert, FaultError } from '../base/assert.ts';

export type DiskProblem = 'missing' | 'exists' | 'full' | 'io' | 'closed' | 'locked' | 'not-empty';

export class DiskError extends FaultError {
  readonly problem: DiskProblem;

  constructor(problem: DiskProblem, facts: { readonly operation: string; readonly path: string }, cause?: unknown) {
    super(`the disk failed to ${facts.operation} ${facts.path}: ${problem}`, facts, cause);
    this.problem = problem;
  }
}

export function findDiskError(fault: unknown): DiskError | undefined {
  for (let cause = fault; cause instanceof Error; cause = cause.cause) if (cause instanceof DiskError) return cause;
  return undefined;
}

export interface Disk {
  /**
   * The mode `create` fails with `exists` if the file exists. The mode `existing` fails with `missing` if the file does
   * not exist.
   */
  openFile(path: string, mode: 'create' | 'existing' | 'create-or-existing'): Promise<DiskFile>;
  /** Returns the sorted names of files and folders. */
  list(folder: string): Promise<readonly string[]>;
  /** The folder is durable after `syncFolder` has run on every folder above it. */
  makeFolder(folder: string): Promise<void>;
  /**
   * If the file `to` exists, it is replaced atomically. The change is durable after `syncFolder` has run on both parent
   * folders.
   */
  rename(from: string, to: string): Promise<void>;
  /** A process that opened the file before its removal can still read and write it. */
  removeFile(path: string): Promise<void>;
  /** Fails with `not-empty` if the folder is not empty. */
  removeFolder(folder: string): Promise<void>;
  /** Makes the changes to the entries of `folder` durable: creations, renames and deletions. */
  syncFolder(folder: string): Promise<void>;
  freeBytes(): Promise<number>;
  /**
   * Returns an id that changes with every boot of the machine, or undefined if the system has no such id. While the id
   * stays the same, a new process can read all written data, even unsynced data. Exception: after a failed sync, some
   * unsynced data may be missing.
   */
  bootId(): Promise<string | undefined>;
  /** Locks the folder until the returned function is called or the process ends. */
  lockFolder(folder: string): Promise<() => Promise<void>>;
}

export interface DiskFile {
  readonly path: string;
  sizeBytes(): Promise<number>;
  /**
   * If the write fails, the file may contain a part of the bytes. The caller must not change `ownedParts` until the
   * promise settles. If `position` is after the end of the file, the bytes in between become zeros.
   */
  write(position: number, ownedParts: readonly Uint8Array[]): Promise<void>;
  /**
   * Writes the bytes. The bytes are durable when the promise resolves. `writeDurably` needs one disk operation, while
   * `write` and `sync` need two. The file must have no unsynced changes from other operations.
   */
  writeDurably(position: number, ownedParts: readonly Uint8Array[]): Promise<void>;
  /**
   * Reads `length` bytes, or fewer at the end of the file. `into` must have space for `length` bytes, and the caller
   * must not use `into` until the promise settles.
   */
  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array>;
  /** After `sync` resolves, all writes that had completed before the call survive a power failure. */
  sync(): Promise<void>;
  /** The change is durable after `sync`. */
  truncate(sizeBytes: number): Promise<void>;
  /** Closes the file without `sync`. */
  close(): Promise<void>;
}

/** Splits a path into its names. Only Odradek's own code builds paths, so an invalid path is a bug. */
export function diskPathNames(path: string): readonly string[] {
  if (path === '') return [];
  const names = path.split('/');
  for (const name of names)
    assert(
      name !== '' && name !== '.' && name !== '..' && !name.includes('\0'),
      'a path must stay below its root',
      () => ({
        path,
      }),
    );
  return names;
}

export function splitDiskPath(path: string): { readonly folder: string; readonly name: string } {
  const name = diskPathNames(path).at(-1);
  assert(name !== undefined, 'a path that is split into parent and name must not be the root folder');
  return { folder: path.slice(0, Math.max(0, path.length - name.length - 1)), name };
}
