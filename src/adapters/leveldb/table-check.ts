/**
 * Verifies the tables of a LevelDB folder before LevelDB opens it. LevelDB does not verify the checksums of tables, and
 * a damaged table causes wrong values or ends the process. The check reads only the tables that the manifest lists.
 * Other tables may be incomplete after a power failure, and LevelDB deletes them.
 */
import { DiskError, type Disk } from '../../ports/disk.ts';
import { StoreDamageError } from '../../ports/key-value-store.ts';
import { crc32c } from '../../record/crc32c.ts';

/**
 * Reads the values in a file of LevelDB. If a read goes past the end of the data, the field `sound` becomes false. In
 * that case, the returned values are invalid.
 */
export class LevelBytes {
  readonly #bytes: Buffer;
  #at: number;
  #sound = true;

  constructor(borrowedBytes: Uint8Array, at = 0) {
    this.#bytes = Buffer.from(borrowedBytes.buffer, borrowedBytes.byteOffset, borrowedBytes.byteLength);
    this.#at = at;
  }

  get sound(): boolean {
    return this.#sound;
  }

  get atEnd(): boolean {
    return !this.#sound || this.#at >= this.#bytes.length;
  }

  /**
   * Reads a varint. Each byte contains seven bits of the number, and the lowest bits come first. Numbers up to 2^53 are
   * exact.
   */
  varint(): number {
    let value = 0;
    for (let shift = 0; shift < 64; shift += 7) {
      const byte = this.#bytes[this.#at];
      this.#at += 1;
      if (byte === undefined) break;
      value += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) return value;
    }
    this.#sound = false;
    return 0;
  }

  take(length: number): Buffer {
    const end = this.#at + length;
    if (end > this.#bytes.length) this.#sound = false;
    const bytes = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return bytes;
  }

  takePrefixed(): Buffer {
    return this.take(this.varint());
  }
}

/**
 * LevelDB rotates each checksum and adds a constant, because a plain CRC is weak if the checked data also contains
 * CRCs.
 */
export function maskedCrc(crc: number): number {
  return ((((crc >>> 15) | (crc << 17)) >>> 0) + 0xa282ead8) >>> 0;
}

export function maskedCrcOf(bytes: Uint8Array): number {
  return maskedCrc(crc32c(bytes));
}

// The following functions read the manifest, which lists the tables in use. The manifest is a log of edits, in blocks
// of 32 KiB. An edit consists of one or more fragments. Format of a fragment, with sizes in bytes: CRC (4), length (2),
// kind (1), content. LevelDB verifies the manifest.

export interface LiveTable {
  readonly number: number;
  readonly sizeBytes: number;
}

const blockBytes = 32 * 1024;
const fragmentHeadBytes = 7;

type Tables = Map<number, LiveTable>;

/** Readers for the fields of a version edit, which is one record of the MANIFEST file. The keys are the field tags. */
const readersByTag: ReadonlyMap<number, (bytes: LevelBytes, live: Tables) => void> = new Map([
  [1, (bytes) => void bytes.takePrefixed()], // the name of the comparator
  [2, (bytes) => void bytes.varint()], // the number of the write-ahead log
  [3, (bytes) => void bytes.varint()], // the number of the next new file
  [4, (bytes) => void bytes.varint()], // the last sequence number
  [5, skipLevelAndKey], // the key at which the next compaction of a level begins
  [6, removeTable],
  [7, addTable],
  [9, (bytes) => void bytes.varint()], // the number of the previous write-ahead log
]);

export function liveTablesOfLevelManifest(manifest: Uint8Array): readonly LiveTable[] | undefined {
  const edits = editsOf(Buffer.from(manifest));
  const live: Tables = new Map();
  for (const edit of edits ?? []) if (!applyEdit(live, edit)) return undefined;
  return edits === undefined ? undefined : [...live.values()];
}

/** Splits the manifest into edits. Like LevelDB, the function ignores an incomplete edit at the end. */
function editsOf(manifest: Buffer): readonly Buffer[] | undefined {
  const edits: Buffer[] = [];
  let fragments: Buffer[] = [];
  for (let at = 0; at + fragmentHeadBytes <= manifest.length;) {
    const leftInBlock = blockBytes - (at % blockBytes);
    if (leftInBlock < fragmentHeadBytes) {
      at += leftInBlock;
      continue;
    }
    const end = at + fragmentHeadBytes + manifest.readUInt16LE(at + 4);
    const kind = manifest.readUInt8(at + 6);
    if (end > manifest.length) return edits;
    if (manifest.readUInt32LE(at) !== maskedCrcOf(manifest.subarray(at + 6, end))) return undefined;
    fragments.push(manifest.subarray(at + fragmentHeadBytes, end));
    // Kind 1 is a whole edit. Kinds 2, 3 and 4 are the first, middle and last fragments of an edit.
    if (kind === 1 || kind === 4) {
      edits.push(Buffer.concat(fragments));
      fragments = [];
    }
    at = end;
  }
  return edits;
}

/** Updates `live` with the tables that the edit adds and removes. Returns false if the edit cannot be read. */
function applyEdit(live: Tables, edit: Buffer): boolean {
  const bytes = new LevelBytes(edit);
  while (!bytes.atEnd) {
    const read = readersByTag.get(bytes.varint());
    if (read === undefined) return false;
    read(bytes, live);
  }
  return bytes.sound;
}

function skipLevelAndKey(bytes: LevelBytes): void {
  bytes.varint();
  bytes.takePrefixed();
}

function removeTable(bytes: LevelBytes, live: Tables): void {
  bytes.varint();
  live.delete(bytes.varint());
}

function addTable(bytes: LevelBytes, live: Tables): void {
  bytes.varint();
  const table = { number: bytes.varint(), sizeBytes: bytes.varint() };
  // Skips the smallest and the largest key of the table.
  bytes.takePrefixed();
  bytes.takePrefixed();
  live.set(table.number, table);
}

// Format of a table file. Numbers in parentheses are sizes in bytes:
//
//   table    data blocks, filter block, metaindex block, index block, footer (48)
//   block    contents, kind (1; the value 0 means uncompressed), masked CRC of the contents and the kind (4)
//   footer   offset and size of the metaindex block, offset and size of the index block, zeros, magic number (8)
//   index    one entry for each data block, then the list of restart positions
//   entry    number of key bytes that are equal to the previous key, number of other key bytes, number of value bytes
//            (1 to 5 each), the other key bytes, the value (offset and size of the data block)

interface BlockHandle {
  readonly offset: number;
  readonly length: number;
}

const footerBytes = 48;
const trailerBytes = 5;
const magic = 'db4775248b80fb57';

/**
 * Verifies all tables that the manifest lists. If a table is damaged, rejects with a StoreDamageError that names the
 * table and the problem.
 */
export async function checkLevelTables(disk: Disk, folder: string): Promise<void> {
  const current = await readWhole(disk, `${folder}/CURRENT`);
  const manifestName = /^(MANIFEST-\d+)\n$/.exec(Buffer.from(current ?? []).toString('latin1'))?.[1];
  const manifest = manifestName === undefined ? undefined : await readWhole(disk, `${folder}/${manifestName}`);
  // A new folder has no manifest. If the manifest of an old folder is missing or damaged, LevelDB reports this error
  // when it opens the folder.
  for (const table of (manifest && liveTablesOfLevelManifest(manifest)) ?? []) {
    const path = `${folder}/${String(table.number).padStart(6, '0')}.ldb`;
    const bytes = await readWhole(disk, path);
    const problem = bytes === undefined ? 'it is missing' : findTableProblem(Buffer.from(bytes), table);
    if (problem !== undefined)
      throw new StoreDamageError(`a table of a key-value store is damaged: ${problem}`, { path });
  }
}

async function readWhole(disk: Disk, path: string): Promise<Uint8Array | undefined> {
  try {
    const file = await disk.openFile(path, 'existing');
    try {
      return await file.read(0, await file.sizeBytes());
    } finally {
      await file.close();
    }
  } catch (cause) {
    if (cause instanceof DiskError && cause.problem === 'missing') return undefined;
    throw cause;
  }
}

export function findTableProblem(table: Buffer, { sizeBytes }: Pick<LiveTable, 'sizeBytes'>): string | undefined {
  if (table.length !== sizeBytes || sizeBytes < footerBytes)
    return 'the size of the table differs from the size in the manifest';
  const footer = table.subarray(table.length - footerBytes);
  if (footer.readBigUInt64LE(footerBytes - 8).toString(16) !== magic) return 'the footer of the table is invalid';
  const handles = new LevelBytes(footer);
  const metaindex = readHandle(handles);
  const index = readHandle(handles);
  for (const [name, block] of [
    ['metaindex', metaindex],
    ['index', index],
  ] as const)
    if (!isWhole(table, block)) return `the checksum of the ${name} block does not match`;
  // Odradek's stores are not compressed. This check ignores compressed tables.
  if (isCompressed(table, metaindex) || isCompressed(table, index)) return undefined;
  const blocks = [...handlesIn(table, metaindex), ...handlesIn(table, index)];
  // The blocks must cover every byte before the footer. Otherwise, the index contains a damaged block position.
  const coveredBytes = [metaindex, index, ...blocks].reduce((sum, { length }) => sum + length + trailerBytes, 0);
  if (coveredBytes !== table.length - footerBytes) return 'the blocks of the table do not match its index';
  const damaged = blocks.find((block) => !isWhole(table, block));
  return damaged === undefined ? undefined : `the checksum of the block at ${damaged.offset} does not match`;
}

function readHandle(bytes: LevelBytes): BlockHandle {
  return { offset: bytes.varint(), length: bytes.varint() };
}

function isWhole(table: Buffer, { offset, length }: BlockHandle): boolean {
  const end = offset + length + 1;
  if (end + 4 > table.length - footerBytes) return false;
  return table.readUInt32LE(end) === maskedCrcOf(table.subarray(offset, end));
}

function isCompressed(table: Buffer, { offset, length }: BlockHandle): boolean {
  return table.readUInt8(offset + length) !== 0;
}

function handlesIn(table: Buffer, { offset, length }: BlockHandle): readonly BlockHandle[] {
  const block = table.subarray(offset, offset + length);
  if (length < 4) return [];
  const restarts = block.readUInt32LE(length - 4);
  const entries = new LevelBytes(block.subarray(0, Math.max(0, length - 4 - 4 * restarts)));
  const handles: BlockHandle[] = [];
  while (!entries.atEnd) {
    entries.varint();
    const ownBytes = entries.varint();
    const value = entries.varint();
    entries.take(ownBytes);
    handles.push(readHandle(new LevelBytes(entries.take(value))));
  }
  return handles;
}
