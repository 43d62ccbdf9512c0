/**
 * The snapshots of a Raft store: their file format, and how they are written, received and read.
 *
 *   header: crc32c 4 | magic 4 | version 1 | index 8 | term 8 | chain 4 | chunk size 4 | context length 4 | context
 *   chunk: crc32c 4 | number 4 | length 4 | bytes
 *
 * Each chunk contains `chunk size` bytes of the snapshot; only the last chunk can contain fewer bytes.
 *
 * Each chunk of a snapshot has its own checksum, which every read verifies. The state record contains the size and
 * checksum of the whole snapshot, so that a missing chunk is detected. The context contains the voter set. `src/quorum`
 * encodes it, and the storage layer does not decode it.
 */
import { assert } from '../../base/assert.ts';
import { logIndex, term, type LogIndex } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { DiskError, type Disk, type DiskFile } from '../../ports/disk.ts';
import { crc32c } from '../../record/crc32c.ts';
import { ByteReader, ByteWriter, checksumAfter } from '../byte-codec.ts';
import { partialEnding } from '../segment/segment.ts';
import { RaftDamageError, refusedAsDamaged, type LogPlace, type RaftDamage, type SnapshotPointer } from './records.ts';

export interface SnapshotHeader {
  readonly place: LogPlace;
  readonly context: Uint8Array;
}

/** Size of a chunk. Each read and each message contains at most one chunk. */
export const chunkBytes = 256 * 1024;
const contextBytesMax = 64 * 1024;

const magic = 0x4f_44_53_4e; // "ODSN"
const version = 1;
const fixedHeaderBytes = 37;
const headerBytesMax = fixedHeaderBytes + contextBytesMax;
const chunkHeadBytes = 12;

/**
 * Each snapshot has a different file name. A new snapshot therefore never overwrites the current snapshot, which the
 * state record describes.
 */
function snapshotFileName({ place, contentCrc }: SnapshotPointer): string {
  const index = String(place.index).padStart(16, '0');
  return `${index}-${place.term}-${contentCrc.toString(16).padStart(8, '0')}.snapshot`;
}

function encodeHeader({ place, context }: SnapshotHeader): Uint8Array {
  assert(context.length <= contextBytesMax, 'the snapshot context must not exceed the maximum size', {
    bytes: context.length,
  });
  return new ByteWriter(fixedHeaderBytes + context.length)
    .uint32(0)
    .uint32(magic)
    .uint8(version)
    .position(place.index)
    .position(place.term)
    .uint32(place.chain)
    .uint32(chunkBytes)
    .uint32(context.length)
    .raw(context)
    .finishWithChecksum();
}

/** The decoded context is a view into `ownedBytes`. */
function decodeHeader(ownedBytes: Uint8Array): Result<SnapshotHeader, string> {
  const reader = new ByteReader(ownedBytes);
  const checksum = reader.uint32();
  const isOurs = reader.uint32() === magic && reader.uint8() === version;
  const index = reader.position();
  const placeTerm = reader.position();
  const chain = reader.uint32();
  const isKnownChunking = reader.uint32() === chunkBytes;
  const context = reader.raw(reader.uint32());
  if (!reader.sound || !isOurs || !isKnownChunking) return refused('a snapshot file has an unknown format');
  if (checksum !== checksumAfter(ownedBytes, 0, fixedHeaderBytes + context.length))
    return refused('the checksum of a snapshot header is wrong');
  return ok({ place: { index: logIndex(index), term: term(placeTerm), chain }, context });
}

function chunkSpan(
  header: SnapshotHeader,
  { number, sizeBytes }: { number: number; sizeBytes: number },
): { readonly position: number; readonly length: number } {
  const contentBytes = Math.min(chunkBytes, sizeBytes - number * chunkBytes);
  return {
    position: fixedHeaderBytes + header.context.length + number * (chunkHeadBytes + chunkBytes),
    length: chunkHeadBytes + contentBytes,
  };
}

function encodeChunk(number: number, content: Uint8Array): Uint8Array {
  return new ByteWriter(chunkHeadBytes + content.length)
    .uint32(0)
    .uint32(number)
    .uint32(content.length)
    .raw(content)
    .finishWithChecksum();
}

/** The returned content is a view into `ownedBytes`. */
function decodeChunk(ownedBytes: Uint8Array, number: number): Result<Uint8Array, string> {
  const reader = new ByteReader(ownedBytes);
  const checksum = reader.uint32();
  const isNumbered = reader.uint32() === number;
  const content = reader.raw(reader.uint32());
  if (!reader.sound || !isNumbered || reader.remaining > 0)
    return refused('a chunk of a snapshot is incomplete or misplaced');
  if (checksum !== checksumAfter(ownedBytes)) return refused('the checksum of a chunk of a snapshot is wrong');
  return ok(content);
}

/** Writes a snapshot to a temporary file, and renames the file once it is durable. */
export class SnapshotWriter {
  readonly header: SnapshotHeader;
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #partialName: string;
  readonly #file: DiskFile;
  readonly #pending = new Uint8Array(chunkBytes);
  #pendingBytes = 0;
  #chunksWritten = 0;
  #contentCrc = 0;
  /**
   * True while a chunk is being written. After a failed write, the value stays true, so that no further write is
   * possible.
   */
  #isChunkInFlight = false;
  #state: 'writing' | 'finished' | 'abandoned' = 'writing';

  private constructor(options: SnapshotWriterOptions, file: DiskFile) {
    this.header = options.header;
    this.#disk = options.disk;
    this.#folder = options.folder;
    this.#partialName = options.name + partialEnding;
    this.#file = file;
  }

  static async begin(options: SnapshotWriterOptions): Promise<SnapshotWriter> {
    const path = `${options.folder}/${options.name}${partialEnding}`;
    const file = await options.disk.openFile(path, 'create-or-existing');
    await file.truncate(0);
    await file.write(0, [encodeHeader(options.header)]);
    return new SnapshotWriter(options, file);
  }

  get sizeBytes(): number {
    return this.#chunksWritten * chunkBytes + this.#pendingBytes;
  }

  /** The caller must wait until each call of `append` has finished before it makes the next call. */
  async append(borrowedContent: Uint8Array): Promise<void> {
    assert(this.#state === 'writing', 'no content may be appended to a finished snapshot', { state: this.#state });
    for (let at = 0; at < borrowedContent.length;) {
      const part = borrowedContent.subarray(at, at + chunkBytes - this.#pendingBytes);
      this.#pending.set(part, this.#pendingBytes);
      this.#pendingBytes += part.length;
      at += part.length;
      if (this.#pendingBytes === chunkBytes) await this.#writeChunk();
    }
  }

  async finish(): Promise<SnapshotPointer> {
    assert(this.#state === 'writing', 'a snapshot must not be finished twice', { state: this.#state });
    assert(!this.#isChunkInFlight, 'all writes of a snapshot must succeed before the snapshot is finished');
    const sizeBytes = this.sizeBytes;
    if (this.#pendingBytes > 0) await this.#writeChunk();
    this.#state = 'finished';
    await this.#file.sync();
    await this.#file.close();
    const pointer = { place: this.header.place, sizeBytes, contentCrc: this.#contentCrc };
    await this.#disk.rename(`${this.#folder}/${this.#partialName}`, `${this.#folder}/${snapshotFileName(pointer)}`);
    await this.#disk.syncFolder(this.#folder);
    return pointer;
  }

  /** Deletes the file of an unfinished snapshot. For a finished snapshot, the method has no effect. */
  async abandon(): Promise<void> {
    if (this.#state !== 'writing') return;
    this.#state = 'abandoned';
    await this.#file.close();
    await this.#disk.removeFile(`${this.#folder}/${this.#partialName}`);
  }

  async #writeChunk(): Promise<void> {
    const content = this.#pending.subarray(0, this.#pendingBytes);
    const number = this.#chunksWritten;
    const { position } = chunkSpan(this.header, { number, sizeBytes: this.sizeBytes });
    this.#contentCrc = crc32c(content, this.#contentCrc);
    assert(!this.#isChunkInFlight, 'a write to a snapshot must not begin until the previous write has succeeded', {
      number,
    });
    this.#isChunkInFlight = true;
    await this.#file.write(position, [encodeChunk(number, content)]);
    this.#isChunkInFlight = false;
    this.#chunksWritten += 1;
    this.#pendingBytes = 0;
  }
}

interface SnapshotWriterOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly name: string;
  readonly header: SnapshotHeader;
}

// `RaftSnapshots` keeps the two newest snapshots, because the leader may still be sending the older one to a slow
// follower. The newest snapshot is verified completely when the store opens.

export interface SnapshotDescription extends SnapshotHeader {
  readonly pointer: SnapshotPointer;
}

export interface WantedChunk {
  /** Index of the requested snapshot. If the index is undefined, the store reads the newest snapshot. */
  readonly snapshotIndex: LogIndex | undefined;
  readonly offset: number;
  readonly bytesMax: number;
}

export interface SnapshotChunk extends SnapshotHeader {
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

export class RaftSnapshots {
  readonly #disk: Disk;
  readonly #folder: string;
  #newest: SnapshotDescription | undefined;
  #previous: SnapshotDescription | undefined;
  #local: SnapshotWriter | undefined;
  #incoming: SnapshotWriter | undefined;
  #received: SnapshotDescription | undefined;

  private constructor(disk: Disk, folder: string, newest: SnapshotDescription | undefined) {
    this.#disk = disk;
    this.#folder = folder;
    this.#newest = newest;
  }

  /** Verifies the snapshot that `pointer` refers to, and deletes all other files in the snapshot folder. */
  static async open(
    disk: Disk,
    folder: string,
    pointer: SnapshotPointer | undefined,
  ): Promise<Result<RaftSnapshots, RaftDamage>> {
    const names = await listed(disk, folder);
    const wanted = pointer === undefined ? undefined : snapshotFileName(pointer);
    if (wanted !== undefined && !names.includes(wanted))
      return refusedAsDamaged('the snapshot is missing', { file: wanted });
    const newest = pointer === undefined ? ok(undefined) : await checkWhole(disk, folder, pointer);
    if (!newest.ok) return newest;
    for (const name of names) if (name !== wanted) await disk.removeFile(`${folder}/${name}`);
    return ok(new RaftSnapshots(disk, folder, newest.value));
  }

  get newest(): SnapshotDescription | undefined {
    return this.#newest;
  }

  async beginLocal(place: LogPlace, context: Uint8Array): Promise<SnapshotWriter> {
    await this.#local?.abandon();
    this.#local = await SnapshotWriter.begin({
      disk: this.#disk,
      folder: this.#folder,
      name: 'local',
      header: { place, context },
    });
    return this.#local;
  }

  async finishLocal(writer: SnapshotWriter): Promise<SnapshotDescription> {
    assert(writer === this.#local, 'only the newest snapshot writer may finish its snapshot');
    this.#local = undefined;
    return { ...writer.header, pointer: await writer.finish() };
  }

  async receive({ place, context, offset, bytes, isLast }: SnapshotChunk): Promise<{ readonly nextOffset: number }> {
    if (offset === 0) {
      await this.#dropIncoming();
      const header = { place, context: Uint8Array.from(context) };
      this.#incoming = await SnapshotWriter.begin({ disk: this.#disk, folder: this.#folder, name: 'incoming', header });
    }
    const incoming = this.#incoming;
    if (incoming === undefined || !isSamePlace(incoming.header.place, place)) return { nextOffset: 0 };
    if (offset !== incoming.sizeBytes) return { nextOffset: incoming.sizeBytes };
    await incoming.append(bytes);
    const nextOffset = incoming.sizeBytes;
    if (isLast) {
      this.#incoming = undefined;
      this.#received = { ...incoming.header, pointer: await incoming.finish() };
    }
    return { nextOffset };
  }

  takeReceived(index: LogIndex): SnapshotDescription {
    const received = this.#received;
    assert(
      received?.place.index === index,
      'the last chunk of a snapshot must arrive before the snapshot is installed',
      { index },
    );
    this.#received = undefined;
    return received;
  }

  /**
   * Makes `newest` the current snapshot, and deletes the snapshots that are no longer needed. The caller must first
   * save a state record that describes this snapshot.
   */
  async pointAt(newest: SnapshotDescription): Promise<void> {
    assert(
      this.#newest === undefined || newest.place.index >= this.#newest.place.index,
      'an older snapshot must not replace the newest snapshot',
      { newest: newest.place.index },
    );
    const dropped = this.#previous;
    this.#previous = this.#newest;
    this.#newest = newest;
    if (dropped !== undefined) await this.remove(dropped);
  }

  async remove({ pointer }: SnapshotDescription): Promise<void> {
    const name = snapshotFileName(pointer);
    const held = [this.#newest, this.#previous].filter((kept) => kept !== undefined);
    // If the store has received the same snapshot twice, both copies have the same file name. In that case, the store
    // must keep the file.
    if (held.some((kept) => snapshotFileName(kept.pointer) === name)) return;
    await this.#disk.removeFile(`${this.#folder}/${name}`);
  }

  async read({ snapshotIndex, offset, bytesMax }: WantedChunk): Promise<SnapshotChunk | undefined> {
    const held =
      snapshotIndex === undefined
        ? this.#newest
        : [this.#newest, this.#previous].find((kept) => kept?.place.index === snapshotIndex);
    assert(bytesMax > 0, 'a read of a snapshot must request at least one byte', { bytesMax });
    if (held === undefined || offset > held.pointer.sizeBytes) return undefined;
    const { place, context, pointer } = held;
    const number = Math.floor(offset / chunkBytes);
    const path = `${this.#folder}/${snapshotFileName(pointer)}`;
    const content = offset < pointer.sizeBytes ? await this.#readChunk(path, held, number) : new Uint8Array();
    const start = offset - number * chunkBytes;
    const bytes = content.subarray(start, start + bytesMax);
    return { place, context, offset, bytes, isLast: offset + bytes.length === pointer.sizeBytes };
  }

  async close(): Promise<void> {
    await this.#local?.abandon();
    await this.#incoming?.abandon();
  }

  async #readChunk(path: string, held: SnapshotDescription, number: number): Promise<Uint8Array> {
    const file = await this.#disk.openFile(path, 'existing');
    try {
      const content = await readChunk(file, held, number);
      if (!content.ok) throw new RaftDamageError(content.problem);
      return content.value;
    } finally {
      await file.close();
    }
  }

  async #dropIncoming(): Promise<void> {
    await this.#incoming?.abandon();
    this.#incoming = undefined;
    const received = this.#received;
    this.#received = undefined;
    if (received !== undefined) await this.remove(received);
  }
}

async function listed(disk: Disk, folder: string): Promise<readonly string[]> {
  try {
    return await disk.list(folder);
  } catch (cause) {
    if (!(cause instanceof DiskError) || cause.problem !== 'missing') throw cause;
    await disk.makeFolder(folder);
    return [];
  }
}

async function checkWhole(
  disk: Disk,
  folder: string,
  pointer: SnapshotPointer,
): Promise<Result<SnapshotDescription, RaftDamage>> {
  const file = await disk.openFile(`${folder}/${snapshotFileName(pointer)}`, 'existing');
  try {
    const header = decodeHeader(await file.read(0, headerBytesMax));
    if (!header.ok) return refusedAsDamaged(header.problem);
    const described = { ...header.value, pointer };
    if (!isSamePlace(described.place, pointer.place))
      return refusedAsDamaged('the snapshot and the state record disagree about the last entry of the snapshot', {
        index: pointer.place.index,
      });
    let contentCrc = 0;
    for (let number = 0; number * chunkBytes < pointer.sizeBytes; number += 1) {
      const content = await readChunk(file, described, number);
      if (!content.ok) return content;
      contentCrc = crc32c(content.value, contentCrc);
    }
    return contentCrc === pointer.contentCrc
      ? ok({ ...described, context: Uint8Array.from(described.context) })
      : refusedAsDamaged('the checksum of the snapshot is wrong', { index: pointer.place.index });
  } finally {
    await file.close();
  }
}

async function readChunk(
  file: DiskFile,
  held: SnapshotDescription,
  number: number,
): Promise<Result<Uint8Array, RaftDamage>> {
  const { position, length } = chunkSpan(held, { number, sizeBytes: held.pointer.sizeBytes });
  const content = decodeChunk(await file.read(position, length), number);
  return content.ok ? content : refusedAsDamaged(content.problem, { index: held.place.index, chunk: number });
}

function isSamePlace(one: LogPlace, other: LogPlace): boolean {
  return one.index === other.index && one.term === other.term && one.chain === other.chain;
}
