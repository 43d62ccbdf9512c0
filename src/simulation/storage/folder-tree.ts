/**
 * The folders of a simulated disk: their current state, and their state after a power failure. A power failure keeps or
 * drops each unsynced creation, rename and deletion completely. As on a real disk, a power failure can drop a change to
 * one name but keep a later change to another name.
 */
import { assert } from '../../base/assert.ts';
import { DiskError, diskPathNames, splitDiskPath } from '../../ports/disk.ts';
import type { SimulatedDevice } from './device.ts';
import { SimulatedDiskFile } from './file.ts';
import type { DiskFault, PowerCutChances } from './faults.ts';

export class SimulatedDiskFolder {
  readonly kind = 'folder';
  entries = new Map<string, DiskNode>();
  readonly durable = new Map<string, DiskNode>();
}
export type DiskNode = SimulatedDiskFile | SimulatedDiskFolder;

interface EntryChange {
  readonly folder: SimulatedDiskFolder;
  readonly name: string;
  /** The file or folder that gets the name; undefined if the edit deletes the name. */
  readonly to: DiskNode | undefined;
}

interface Edit {
  readonly sequence: number;
  readonly changes: readonly EntryChange[];
  readonly unsyncedFolders: Set<SimulatedDiskFolder>;
}

/** Maximum number of unsynced edits of folders. Only a program that never syncs a folder reaches this limit. */
const unsyncedEditsMax = 1_000_000;

export class SimulatedDiskTree {
  readonly #root = new SimulatedDiskFolder();
  #journal: Edit[] = [];
  #sequence = 0;

  find(path: string): DiskNode | undefined {
    let node: DiskNode | undefined = this.#root;
    for (const name of diskPathNames(path)) node = node?.kind === 'folder' ? node.entries.get(name) : undefined;
    return node;
  }

  folder(path: string, operation: string): SimulatedDiskFolder {
    const node = this.find(path);
    if (node?.kind !== 'folder') throw new DiskError('missing', { operation, path });
    return node;
  }

  createFile(path: string): SimulatedDiskFile {
    const { folder, name } = splitDiskPath(path);
    const parent = this.folder(folder, 'create');
    const file = new SimulatedDiskFile();
    this.#edit([{ folder: parent, name, to: file }]);
    return file;
  }

  makeFolder(path: string): void {
    let parent = this.#root;
    for (const name of diskPathNames(path)) {
      const node = parent.entries.get(name) ?? new SimulatedDiskFolder();
      if (node.kind !== 'folder') throw new DiskError('exists', { operation: 'make folder', path });
      if (!parent.entries.has(name)) this.#edit([{ folder: parent, name, to: node }]);
      parent = node;
    }
  }

  rename(fromPath: string, toPath: string): void {
    const from = splitDiskPath(fromPath);
    const to = splitDiskPath(toPath);
    const facts = { operation: 'rename', path: fromPath };
    assert(
      !`${toPath}/`.startsWith(`${fromPath}/`) || fromPath === toPath,
      'a folder must not be moved into itself',
      facts,
    );
    const fromFolder = this.folder(from.folder, 'rename');
    const toFolder = this.folder(to.folder, 'rename');
    const node = fromFolder.entries.get(from.name);
    if (node === undefined) throw new DiskError('missing', facts);
    const replaced = toFolder.entries.get(to.name);
    if (replaced === node) return;
    if (replaced !== undefined && replaced.kind !== node.kind) throw new DiskError('io', facts);
    if (replaced?.kind === 'folder' && replaced.entries.size > 0) throw new DiskError('not-empty', facts);
    this.#edit([
      { folder: fromFolder, name: from.name, to: undefined },
      { folder: toFolder, name: to.name, to: node },
    ]);
  }

  remove(path: string, kind: DiskNode['kind']): void {
    const { folder, name } = splitDiskPath(path);
    const facts = { operation: 'remove', path };
    const parent = this.folder(folder, 'remove');
    const node = parent.entries.get(name);
    if (node === undefined) throw new DiskError('missing', facts);
    if (node.kind !== kind) throw new DiskError('io', facts);
    if (node.kind === 'folder' && node.entries.size > 0) throw new DiskError('not-empty', facts);
    this.#edit([{ folder: parent, name, to: undefined }]);
  }

  /** Returns the number of the latest edit. A sync that starts now makes only the edits up to this number durable. */
  syncMark(): number {
    return this.#sequence;
  }

  folderSynced(folder: SimulatedDiskFolder, mark: number): void {
    for (const edit of this.#journal) if (edit.sequence <= mark) edit.unsyncedFolders.delete(folder);
    const durable = new Set<Edit>();
    const settledNames = new EntryNames();
    // If an edit is durable, all previous edits of the same name are also durable. To find these previous edits, the
    // loop goes from the newest edit to the oldest.
    for (const edit of this.#journal.toReversed()) {
      if (edit.unsyncedFolders.size > 0 && !settledNames.hasAnyOf(edit)) continue;
      settledNames.add(edit);
      durable.add(edit);
    }
    for (const edit of this.#journal) if (durable.has(edit)) remember(edit);
    this.#journal = this.#journal.filter((edit) => !durable.has(edit));
  }

  powerCut(device: SimulatedDevice<DiskFault>, chances: PowerCutChances): void {
    const forgottenNames = new EntryNames();
    for (const edit of this.#journal) {
      if (!forgottenNames.hasAnyOf(edit) && device.chance(chances.entrySurvives)) {
        remember(edit);
        continue;
      }
      forgottenNames.add(edit);
      device.onFault('power cut lost a creation, rename or deletion');
    }
    this.#journal = [];
    restoreBelow(this.#root);
    for (const { file } of this.files()) file.powerCut(device, chances);
  }

  /** Returns all files in the order of their paths. */
  *files(): Iterable<{ readonly path: string; readonly file: SimulatedDiskFile }> {
    yield* filesBelow(this.#root, '');
  }

  #edit(changes: readonly EntryChange[]): void {
    assert(this.#journal.length < unsyncedEditsMax, 'folders must be synced before the journal reaches its limit', {
      unsyncedEditsMax,
    });
    for (const { folder, name, to } of changes) {
      if (to === undefined) folder.entries.delete(name);
      else folder.entries.set(name, to);
    }
    this.#sequence += 1;
    const unsyncedFolders = new Set(changes.map(({ folder }) => folder));
    this.#journal.push({ sequence: this.#sequence, changes, unsyncedFolders });
  }
}

class EntryNames {
  readonly #names = new Map<SimulatedDiskFolder, Set<string>>();

  add({ changes }: Edit): void {
    for (const { folder, name } of changes) {
      const names = this.#names.get(folder);
      if (names === undefined) this.#names.set(folder, new Set([name]));
      else names.add(name);
    }
  }

  hasAnyOf({ changes }: Edit): boolean {
    return changes.some(({ folder, name }) => this.#names.get(folder)?.has(name) === true);
  }
}

function remember({ changes }: Edit): void {
  for (const { folder, name, to } of changes) {
    if (to === undefined) folder.durable.delete(name);
    else folder.durable.set(name, to);
  }
}

function restoreBelow(folder: SimulatedDiskFolder): void {
  folder.entries = new Map(folder.durable);
  for (const node of folder.entries.values()) if (node.kind === 'folder') restoreBelow(node);
}

function* filesBelow(
  folder: SimulatedDiskFolder,
  prefix: string,
): Iterable<{ readonly path: string; readonly file: SimulatedDiskFile }> {
  for (const [name, node] of [...folder.entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
    if (node.kind === 'file') yield { path: prefix + name, file: node };
    else yield* filesBelow(node, `${prefix}${name}/`);
  }
}
