/**
 * A storage directory and the file that identifies its owner. If the directory belongs to another node or cluster, the
 * node refuses to start, and changes no file.
 */
import { assert, assertUnreachable, FaultError } from '../base/assert.ts';
import {
  directoryId,
  parseClusterId,
  parseDirectoryId,
  parseNodeId,
  uniqueIdFromBytes,
  type ClusterId,
  type DirectoryId,
  type NodeId,
} from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { DiskError, type Disk } from '../ports/disk.ts';
import type { Random } from '../ports/random.ts';
import { crc32c } from '../record/crc32c.ts';
import { readWholeFile, replaceFiles, syncParents } from './atomic-file.ts';
import { partialEnding } from './segment/segment.ts';

export type DirectoryProblem =
  | { readonly type: 'in-use' }
  | { readonly type: 'other-node'; readonly found: NodeId; readonly wanted: NodeId }
  | { readonly type: 'other-cluster'; readonly found: ClusterId; readonly wanted: ClusterId }
  | { readonly type: 'newer-format'; readonly found: number; readonly known: number }
  /** The directory contains files, but no `meta` file. */
  | { readonly type: 'not-ours'; readonly names: readonly string[] }
  | { readonly type: 'damaged'; readonly what: string };

export function describeDirectoryProblem(folder: string, problem: DirectoryProblem): string {
  const where = `the storage directory ${folder}`;
  switch (problem.type) {
    case 'in-use':
      return `${where} is in use by another process: stop that process, or give this process another directory`;
    case 'other-node':
      return (
        `${where} belongs to node ${problem.found}, but this node is node ${problem.wanted}: ` +
        `start node ${problem.found} with this directory, or give node ${problem.wanted} an empty directory`
      );
    case 'other-cluster':
      return (
        `${where} belongs to cluster ${problem.found}, but this node must join cluster ${problem.wanted}: ` +
        'correct the cluster id, or give the node an empty directory'
      );
    case 'newer-format':
      return (
        `${where} has format ${problem.found}, but this release supports only formats up to ${problem.known}: ` +
        'start a newer release; no file was changed'
      );
    case 'not-ours':
      return (
        `${where} contains files (${problem.names.join(', ')}) but no file "meta": ` +
        'use an empty directory; ' +
        'if a node used this directory and the file "meta" was lost, remove the node from the cluster and add it again with an empty directory'
      );
    case 'damaged':
      return (
        `the file "meta" of ${where} is damaged (${problem.what}): remove this node from the cluster and add it ` +
        'again with an empty directory, or restore a copy of the whole directory'
      );
    default:
      return assertUnreachable(problem);
  }
}

// The file `meta`, which identifies the owner of a storage directory. The file contains readable text:
//
//   odradek-directory 1
//   node 2
//   directory 3f0c…             32 random hexadecimal digits
//   cluster 77ab…               `cluster unknown` until the node has joined a cluster
//   stores raft log             names of the stores; if the directory has no stores, the line is only `stores`
//   crc32c 0badcafe             checksum of all bytes above
//
// The file must contain exactly the text that `encodeMeta` writes; any other text is damage. In every future format,
// the first line must still contain the format number, and the last line the checksum, so that an older release can
// detect that the format is newer.

export interface DirectoryMeta {
  readonly nodeId: NodeId;
  readonly directoryId: DirectoryId;
  readonly clusterId: ClusterId | undefined;
  readonly stores: readonly string[];
}

export type MetaProblem =
  | { readonly type: 'newer-format'; readonly found: number; readonly known: number }
  | { readonly type: 'damaged'; readonly what: string };

export const directoryFormat = 1;
const metaBytesMax = 4096;
const trailerBytes = 'crc32c 00000000\n'.length;

export function encodeMeta(meta: DirectoryMeta): Uint8Array {
  const body = [
    `odradek-directory ${directoryFormat}`,
    `node ${meta.nodeId}`,
    `directory ${meta.directoryId}`,
    `cluster ${meta.clusterId ?? 'unknown'}`,
    ['stores', ...meta.stores].join(' '),
    '',
  ].join('\n');
  const encoder = new TextEncoder();
  return encoder.encode(body + trailerFor(encoder.encode(body)));
}

export function decodeMeta(bytes: Uint8Array): Result<DirectoryMeta, MetaProblem> {
  const bodyEnd = Math.max(0, bytes.length - trailerBytes);
  const decoder = new TextDecoder();
  const body = decoder.decode(bytes.subarray(0, bodyEnd));
  if (decoder.decode(bytes.subarray(bodyEnd)) !== trailerFor(bytes.subarray(0, bodyEnd)))
    return damaged('the checksum is wrong');
  const lines = body.split('\n');
  const format = Number(fieldOf(lines, 'odradek-directory'));
  if (!Number.isSafeInteger(format)) return damaged('the first line does not contain a format number');
  if (format > directoryFormat) return refused({ type: 'newer-format', found: format, known: directoryFormat });
  const meta = metaFromLines(lines);
  if (meta === undefined) return damaged('a line is missing or has an invalid value');
  const canonical = new TextDecoder().decode(encodeMeta(meta).subarray(0, bodyEnd));
  return canonical === body ? ok(meta) : damaged('the format of a line is wrong');
}

function metaFromLines(lines: readonly string[]): DirectoryMeta | undefined {
  const nodeId = parseNodeId(Number(fieldOf(lines, 'node')));
  const directoryId = parseDirectoryId(fieldOf(lines, 'directory') ?? '');
  const cluster = fieldOf(lines, 'cluster') ?? '';
  const clusterId = cluster === 'unknown' ? ok(undefined) : parseClusterId(cluster);
  const stores = lines.find((line) => line === 'stores' || line.startsWith('stores '));
  if (!nodeId.ok || !directoryId.ok || !clusterId.ok || stores === undefined) return undefined;
  return {
    nodeId: nodeId.value,
    directoryId: directoryId.value,
    clusterId: clusterId.value,
    stores: stores.split(' ').slice(1),
  };
}

function fieldOf(lines: readonly string[], name: string): string | undefined {
  return lines.find((line) => line.startsWith(`${name} `))?.slice(name.length + 1);
}

function trailerFor(body: Uint8Array): string {
  return `crc32c ${crc32c(body).toString(16).padStart(8, '0')}\n`;
}

function damaged(what: string): ReturnType<typeof refused<MetaProblem>> {
  return refused({ type: 'damaged', what });
}

// `stores` lists the stores that were created completely. If a listed store is missing, the directory is damaged. If a
// store exists but is not listed, the first start of the node was interrupted during the creation of that store.

export interface DirectoryOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly random: Random;
  readonly nodeId: NodeId;
  /** Cluster to which the directory must belong. If the value is undefined, the directory can belong to any cluster. */
  readonly clusterId: ClusterId | undefined;
}

const metaName = 'meta';
/**
 * Files that an otherwise empty directory may contain. An interrupted first start or `mkfs` leaves these files behind.
 */
const harmlessNames: readonly string[] = [metaName + partialEnding, 'lost+found'];

export class StorageDirectory {
  readonly folder: string;
  readonly #disk: Disk;
  readonly #random: Random;
  readonly #release: () => Promise<void>;
  #meta: DirectoryMeta;
  #failure: FaultError | undefined;

  private constructor(options: DirectoryOptions, meta: DirectoryMeta, release: () => Promise<void>) {
    this.folder = options.folder;
    this.#disk = options.disk;
    this.#random = options.random;
    this.#meta = meta;
    this.#release = release;
  }

  static async open(options: DirectoryOptions): Promise<Result<StorageDirectory, DirectoryProblem>> {
    const release = await claim(options);
    if (release === undefined) return refused({ type: 'in-use' });
    try {
      const meta = await findOrDrawMeta(options);
      if (meta.ok) return ok(new StorageDirectory(options, meta.value, release));
      await release();
      return meta;
    } catch (cause) {
      await release();
      throw cause;
    }
  }

  get nodeId(): NodeId {
    return this.#meta.nodeId;
  }

  get directoryId(): DirectoryId {
    return this.#meta.directoryId;
  }

  get clusterId(): ClusterId | undefined {
    return this.#meta.clusterId;
  }

  hasStore(name: string): boolean {
    return this.#meta.stores.includes(name);
  }

  /** Adds a store to the list in the file `meta`. Later starts fail if a listed store is missing. */
  async addStore(name: string): Promise<void> {
    assert(/^[a-z-]{1,32}$/.test(name), 'the name of a store must consist of 1 to 32 lower-case letters and hyphens', {
      name,
    });
    assert(!this.hasStore(name), 'a store must not be added twice', { name });
    await this.#replaceMeta({ ...this.#meta, stores: [...this.#meta.stores, name] });
  }

  /**
   * Opens the folder of the partition logs. The folder contains a copy of `meta`, so the node can check under which
   * directory id the logs were written. If the folder is missing or empty, the directory gets a new id. With the old
   * id, a replica on this broker could become the leader with an empty log. If the old folder appears again, the
   * directory gets its old id back. With the new id, the broker would delete the logs in that folder.
   */
  async openLogFolder(name: string): Promise<'unchanged' | 'lost' | 'returned'> {
    const path = `${this.folder}/${name}`;
    const exists = (await this.#disk.list(this.folder)).includes(name);
    const names = exists ? await this.#disk.list(path) : [];
    const isLost = this.hasStore(name) && names.every((found) => harmlessNames.includes(found));
    const bytes = await readWholeFile(this.#disk, `${path}/${metaName}`, metaBytesMax);
    const copy = bytes === undefined ? undefined : decodeMeta(bytes);
    const isReturned = copy?.ok === true && copy.value.directoryId !== this.directoryId;
    // The new id must be durable before the first file is created in the folder. Otherwise, a crash could leave the
    // directory with the old id and an empty log.
    if (isLost) await this.#replaceMeta({ ...this.#meta, directoryId: drawDirectoryId(this.#random) });
    if (isReturned) await this.#replaceMeta({ ...this.#meta, directoryId: copy.value.directoryId });
    if (copy?.ok !== true) {
      await this.#disk.makeFolder(path);
      await writeMeta(this.#disk, path, this.#meta);
      await syncParents(this.#disk, path);
    }
    if (!this.hasStore(name)) await this.addStore(name);
    if (isLost) return 'lost';
    return isReturned ? 'returned' : 'unchanged';
  }

  async joinCluster(clusterId: ClusterId): Promise<Result<void, DirectoryProblem>> {
    const found = this.#meta.clusterId;
    if (found === clusterId) return ok(undefined);
    if (found !== undefined) return refused({ type: 'other-cluster', found, wanted: clusterId });
    await this.#replaceMeta({ ...this.#meta, clusterId });
    return ok(undefined);
  }

  /** The caller must close the stores in the directory first. */
  async close(): Promise<void> {
    await this.#release();
  }

  async #replaceMeta(meta: DirectoryMeta): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      await writeMeta(this.#disk, this.folder, meta);
      this.#meta = meta;
    } catch (cause) {
      this.#failure = new FaultError(
        'failed to write the file "meta" of the storage directory',
        { cause: metaName },
        cause,
      );
      throw this.#failure;
    }
  }
}

async function claim({ disk, folder }: DirectoryOptions): Promise<(() => Promise<void>) | undefined> {
  await disk.makeFolder(folder);
  try {
    return await disk.lockFolder(folder);
  } catch (cause) {
    if (cause instanceof DiskError && cause.problem === 'locked') return undefined;
    throw cause;
  }
}

async function findOrDrawMeta(options: DirectoryOptions): Promise<Result<DirectoryMeta, DirectoryProblem>> {
  const { disk, folder, nodeId, clusterId, random } = options;
  const names = await disk.list(folder);
  const existing = await readWholeFile(disk, `${folder}/${metaName}`, metaBytesMax);
  if (existing !== undefined) return checkedMeta(options, existing);
  const strangers = names.filter((name) => !harmlessNames.includes(name));
  if (strangers.length > 0) return refused({ type: 'not-ours', names: strangers.slice(0, 5) });
  const meta = { nodeId, directoryId: drawDirectoryId(random), clusterId, stores: [] };
  await syncParents(disk, folder);
  await writeMeta(disk, folder, meta);
  return ok(meta);
}

function drawDirectoryId(random: Random): DirectoryId {
  return directoryId(uniqueIdFromBytes(random.bytes(16)));
}

async function checkedMeta(
  { disk, folder, nodeId, clusterId }: DirectoryOptions,
  bytes: Uint8Array,
): Promise<Result<DirectoryMeta, DirectoryProblem>> {
  const meta = decodeMeta(bytes);
  if (!meta.ok) return meta;
  const found = meta.value;
  if (found.nodeId !== nodeId) return refused({ type: 'other-node', found: found.nodeId, wanted: nodeId });
  if (clusterId === undefined || found.clusterId === clusterId) return ok(found);
  if (found.clusterId !== undefined)
    return refused({ type: 'other-cluster', found: found.clusterId, wanted: clusterId });
  const joined = { ...found, clusterId };
  await writeMeta(disk, folder, joined);
  return ok(joined);
}

async function writeMeta(disk: Disk, folder: string, meta: DirectoryMeta): Promise<void> {
  await replaceFiles(disk, folder, [{ name: metaName, ownedBytes: encodeMeta(meta) }]);
}
