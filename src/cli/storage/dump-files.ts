/**
 * Decodes the files of a partition log for `odradek storage dump`, and never changes them. Each file is decoded
 * separately, so the command cannot find contradictions between a segment and its index.
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { assertUnreachable } from '../../base/assert.ts';
import { refused, type Result } from '../../base/result.ts';
import { findCodecName } from '../../record/compression/codecs.ts';
import type { RecordCursor } from '../../record/cursor.ts';
import { decompressRecords } from '../../record/decompress.ts';
import { frameBatch, type FrameProblem } from '../../record/frame.ts';
import {
  batchHeaderBytes,
  batchMagic,
  noProducer,
  position as fieldPosition,
  type BatchHeader,
} from '../../record/header.ts';
import { checkpointBytesMax, decodeCheckpoint } from '../../storage/log/checkpoint.ts';
import { decodeHeaderChecksumEntry, headerChecksumBytes } from '../../storage/segment/header-checksums.ts';
import { decodeIndexFile } from '../../storage/segment/sparse-index.ts';
import { CliError } from '../errors.ts';
import type { DumpedField, DumpEntry } from './dump-format.ts';

export interface FileBytes {
  readonly sizeBytes: number;
  /** Returns fewer than `length` bytes only at the end of the file. */
  read(position: number, length: number): Uint8Array;
}

/**
 * Opens a file and passes it to the callback `use`. If a running node appends data to the file, `use` does not read the
 * new data.
 */
export async function withFileBytes(path: string, use: (file: FileBytes) => Promise<void>): Promise<void> {
  const handle = open(path);
  try {
    const stats = fstatSync(handle);
    if (stats.isDirectory()) throw new CliError({ exit: 'failed', message: `${path} is a folder, not a file` });
    const { size: sizeBytes } = stats;
    await use({
      sizeBytes,
      read: (position, length) => {
        const bytes = new Uint8Array(Math.max(0, Math.min(length, sizeBytes - position)));
        return bytes.subarray(0, readSync(handle, bytes, 0, bytes.length, position));
      },
    });
  } finally {
    closeSync(handle);
  }
}

function open(path: string): number {
  try {
    return openSync(path, 'r');
  } catch (cause) {
    throw cannotOpen(path, cause);
  }
}

/** Returns the error for a file that cannot be opened. The keys of `hints` are system error codes, such as ENOTDIR. */
export function cannotOpen(path: string, cause: unknown, hints: Readonly<Record<string, string>> = {}): CliError {
  const code = cause instanceof Error && 'code' in cause ? String(cause.code) : 'unknown';
  const hint = hints[code] === undefined ? {} : { hint: hints[code] };
  const exit = code === 'ENOENT' ? 'not-found' : 'failed';
  return new CliError({ exit, message: `cannot open ${path} (${code})`, ...hint }, cause);
}

const windowBytes = 1024 * 1024;
/** Maximum size of a stored batch. If a batch header contains a larger size, the header is damaged. */
const batchBytesMax = 64 * 1024 * 1024;

type BatchProblem = FrameProblem | { readonly type: 'checksum-mismatch' };

class SegmentReader {
  readonly #file: FileBytes;
  #start = 0;
  #window: Uint8Array = new Uint8Array(0);

  constructor(file: FileBytes) {
    this.#file = file;
  }

  get sizeBytes(): number {
    return this.#file.sizeBytes;
  }

  /**
   * Returns the header of the batch at this position, or a problem if the batch is damaged. The header is valid until
   * the next call.
   */
  batchAt(position: number): Result<BatchHeader, BatchProblem> {
    let framed = this.#frame(position, batchHeaderBytes);
    if (!framed.ok && framed.problem.type === 'incomplete') framed = this.#frame(position, framed.problem.bytesNeeded);
    if (!framed.ok) return framed;
    return framed.value.checksumMatches() ? framed : refused({ type: 'checksum-mismatch' });
  }

  /**
   * Returns the position of the next valid batch after a damaged batch. The method first tries the batch size from the
   * damaged batch's header. The fallback is a byte-by-byte search, which is less reliable because a record value can
   * look like a batch.
   */
  findBatchAfter(damagedPosition: number): number | undefined {
    const declaredEnd = this.#declaredEnd(damagedPosition);
    if (declaredEnd === this.sizeBytes) return undefined;
    if (declaredEnd !== undefined && this.batchAt(declaredEnd).ok) return declaredEnd;
    for (let position = damagedPosition + 1; position + batchHeaderBytes <= this.sizeBytes; position += 1)
      if (this.#hasMagicAt(position) && this.batchAt(position).ok) return position;
    return undefined;
  }

  #declaredEnd(position: number): number | undefined {
    const framed = this.#frame(position, batchHeaderBytes);
    if (framed.ok) return position + framed.value.sizeBytes;
    return framed.problem.type === 'incomplete' ? position + framed.problem.bytesNeeded : undefined;
  }

  isZerosFrom(from: number): boolean {
    for (let position = from; position < this.sizeBytes; position += windowBytes)
      if (this.#file.read(position, windowBytes).some((byte) => byte !== 0)) return false;
    return true;
  }

  #frame(position: number, bytesNeeded: number): Result<BatchHeader, FrameProblem> {
    const at = this.#load(position, bytesNeeded);
    return frameBatch(this.#window, at, batchBytesMax);
  }

  /**
   * Checks only the magic byte of a possible batch, because decoding a whole header at every position would be much
   * slower.
   */
  #hasMagicAt(position: number): boolean {
    const at = this.#load(position, batchHeaderBytes);
    return this.#window[at + fieldPosition.magic] === batchMagic;
  }

  /** Reads the part of the file at `position` into `#window`, and returns the index of `position` in `#window`. */
  #load(position: number, bytes: number): number {
    const isLoaded = position >= this.#start && position + bytes <= this.#start + this.#window.length;
    if (!isLoaded) {
      this.#start = position;
      this.#window = this.#file.read(position, Math.max(bytes, windowBytes));
    }
    return position - this.#start;
  }
}

function describeBatchProblem(problem: BatchProblem): string {
  switch (problem.type) {
    case 'incomplete':
      return 'the file ends inside a batch';
    case 'zeros':
      return 'zeros';
    case 'bad-length':
      return `the batch has an invalid size of ${problem.sizeBytes} bytes`;
    case 'unknown-magic':
      return `the bytes are not a batch (magic ${problem.magic} instead of ${batchMagic})`;
    case 'bad-offsets':
      return `the batch has invalid offsets: base offset ${problem.baseOffset}, last offset delta ${problem.lastOffsetDelta}`;
    case 'checksum-mismatch':
      return 'the checksum is wrong';
    default:
      return assertUnreachable(problem);
  }
}

/** Yields an entry for each batch of a segment. With `isDeep`, the generator also yields the records of the batches. */
export function* dumpSegment(file: FileBytes, isDeep: boolean): Generator<DumpEntry> {
  const segment = new SegmentReader(file);
  let nextOffset: number | null = null;
  for (let position = 0; position < segment.sizeBytes;) {
    const batch = segment.batchAt(position);
    if (!batch.ok) {
      const entry = invalidEntry(segment, { position, nextOffset, why: describeBatchProblem(batch.problem) });
      yield entry;
      position = entry.endPosition;
      continue;
    }
    const { sizeBytes } = batch.value;
    ({ nextOffset } = batch.value);
    yield batchEntry(batch.value, position);
    if (isDeep) yield* recordEntries(batch.value);
    position += sizeBytes;
  }
}

type InvalidEntry = DumpEntry & { readonly kind: 'damage' | 'unwritten' };

function invalidEntry(
  segment: SegmentReader,
  { position, nextOffset, why }: { position: number; nextOffset: number | null; why: string },
): InvalidEntry {
  const nextPosition = segment.findBatchAfter(position);
  const endPosition = nextPosition ?? segment.sizeBytes;
  if (nextPosition === undefined && segment.isZerosFrom(position)) return { kind: 'unwritten', position, endPosition };
  const next = nextPosition === undefined ? undefined : segment.batchAt(nextPosition);
  const lastOffset = next?.ok === true ? next.value.baseOffset - 1 : null;
  return { kind: 'damage', position, endPosition, firstOffset: nextOffset, lastOffset, why };
}

function batchEntry(header: BatchHeader, position: number): DumpEntry {
  const { producerId, producerEpoch, baseSequence } = header;
  return {
    kind: 'batch',
    position,
    sizeBytes: header.sizeBytes,
    baseOffset: header.baseOffset,
    lastOffset: header.lastOffset,
    recordCount: header.recordCount,
    leaderEpoch: header.leaderEpoch,
    codec: findCodecName(header.codecNumber) ?? `unknown (${header.codecNumber})`,
    timestamps: header.hasAppendTime ? 'append' : 'producer',
    baseTimestampMs: header.baseTimestampMs,
    maxTimestampMs: header.maxTimestampMs,
    producer: producerId === noProducer ? null : { id: producerId, epoch: producerEpoch, baseSequence },
    isTransactional: header.isTransactional,
    isControl: header.isControl,
    hasDeleteHorizon: header.hasDeleteHorizon,
  };
}

function* recordEntries(header: BatchHeader): Generator<DumpEntry> {
  const opened = decompressRecords(header);
  if (opened.ok) while (opened.value.next()) yield recordEntry(opened.value);
  const problem = opened.ok ? opened.value.problem : opened.problem;
  if (problem === undefined) return;
  const { firstOffset, lastOffset, why } = problem;
  yield { kind: 'unreadable-records', firstOffset, lastOffset, why };
}

function recordEntry(cursor: RecordCursor): DumpEntry {
  return {
    kind: 'record',
    offset: cursor.offset,
    timestampMs: cursor.timestampMs,
    key: dumpedField(cursor.borrowedKey),
    value: dumpedField(cursor.borrowedValue),
    headers: cursor
      .borrowedHeaders()
      .map(({ name, value }) => ({ name: dumpedField(name), value: dumpedField(value) })),
  };
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function dumpedField(borrowedBytes: Uint8Array | null): DumpedField {
  if (borrowedBytes === null) return null;
  try {
    return { text: utf8.decode(borrowedBytes) };
  } catch {
    return { base64: Buffer.from(borrowedBytes).toString('base64') };
  }
}

/** Every index file is smaller than this limit, even for a 4 GiB segment with an index entry every 4 KiB. */
const indexBytesMax = 64 * 1024 * 1024;
const checksumsAtOnce = 4096;

export function* dumpHeaderChecksums(file: FileBytes): Generator<DumpEntry> {
  for (let from = 0; from < file.sizeBytes; from += checksumsAtOnce * headerChecksumBytes) {
    const bytes = file.read(from, checksumsAtOnce * headerChecksumBytes);
    for (let at = 0; at < bytes.length; at += headerChecksumBytes) {
      const position = from + at;
      const entry = decodeHeaderChecksumEntry(bytes, at);
      if (entry === undefined) {
        yield damage(
          position,
          Math.min(position + headerChecksumBytes, file.sizeBytes),
          'these bytes are not the checksum of a batch header',
        );
        continue;
      }
      const { headerChecksum, durable } = entry;
      yield {
        kind: 'stamp',
        position,
        batch: headerChecksum ? { position: headerChecksum.position, baseOffset: headerChecksum.baseOffset } : null,
        durable,
      };
    }
  }
}

export function dumpIndex(kind: 'index' | 'timeindex'): (file: FileBytes) => Generator<DumpEntry> {
  return function* dump(file) {
    const index = decodeIndexFile(kind, file.read(0, indexBytesMax));
    if (index === undefined) {
      yield damage(
        0,
        file.sizeBytes,
        'the file is not an index, or the index is damaged; the broker rebuilds the index at its next start',
      );
      return;
    }
    yield { kind: 'index', covered: index.cover, everyBytes: index.everyBytes };
    for (const { key, position } of index.entries)
      yield kind === 'index'
        ? { kind: 'index-entry', position, offset: key, timestampMsBefore: null }
        : { kind: 'index-entry', position, offset: null, timestampMsBefore: key };
  };
}

export function* dumpCheckpoint(file: FileBytes): Generator<DumpEntry> {
  const reading = decodeCheckpoint(file.read(0, checkpointBytesMax));
  if (reading.type === 'whole') yield { kind: 'checkpoint', checkpoint: reading.checkpoint };
  else
    yield damage(
      0,
      file.sizeBytes,
      reading.type === 'damaged'
        ? 'the file is not a checkpoint, or the checkpoint is damaged; the same folder contains a copy of the checkpoint'
        : `this release cannot read format ${reading.format}`,
    );
}

function damage(position: number, endPosition: number, why: string): DumpEntry {
  return { kind: 'damage', position, endPosition, firstOffset: null, lastOffset: null, why };
}
