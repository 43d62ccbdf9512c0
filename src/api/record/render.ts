/**
 * Converts records to text, JSON or bytes. If a value cannot be converted to the requested form, the result uses
 * another form and gives the reason.
 */
import type { TopicId } from '../../base/ids.ts';
import { offset, offsetAfter, type Offset } from '../../base/positions.ts';
import { AbortedBatches } from '../../record/aborted-batches.ts';
import type { BorrowedHeader, RecordCursor } from '../../record/cursor.ts';
import {
  decompressedBytes,
  decompressRecords,
  splitBatches,
  type DecompressionLimits,
} from '../../record/decompress.ts';
import { BatchHeader } from '../../record/header.ts';
import type { FieldToWrite } from '../../record/new-record.ts';
import {
  jsonDepthMax,
  type JsonValue,
  type ReadResponse,
  type RenderedRecord,
  type RenderedValue,
  type RenderingName,
  type SkippedRecords,
} from '../../wire/api/records.ts';
import type { FetchResult } from '../../wire/api/log-values.ts';
import { timestampMsMax } from '../../wire/fields.ts';

interface RenderingOptions {
  readonly rendering: RenderingName;
  /** Maximum number of bytes of each field in the result. The end of a longer field is omitted. */
  readonly fieldBytesMax: number;
}

/** The returned record contains copies of the bytes, because the memory of the batch is reused. */
function renderRecord(
  partition: number,
  cursor: RecordCursor,
  { rendering, fieldBytesMax }: RenderingOptions,
): RenderedRecord {
  const notRendered: string[] = [];
  const textOf = (name: string, borrowedBytes: Uint8Array | null): FieldToWrite => {
    if (borrowedBytes === null) return null;
    const borrowedStart = startOf(borrowedBytes, fieldBytesMax);
    const text = rendering === 'bytes' ? undefined : findText(borrowedStart);
    if (text !== undefined) return text;
    if (rendering !== 'bytes') notRendered.push(`${name} is not UTF-8 text, so it is returned as bytes`);
    return Uint8Array.from(borrowedStart);
  };
  const valueOf = (): RenderedValue => {
    const value = textOf('the value', cursor.borrowedValue);
    if (rendering !== 'json' || typeof value !== 'string') return value;
    if ((cursor.borrowedValue?.length ?? 0) > fieldBytesMax) {
      notRendered.push(
        'the response contains only the start of the value, so the value is returned as text instead of JSON',
      );
      return value;
    }
    const json = findJson(value);
    if (typeof json !== 'string') return json;
    notRendered.push(`${json}, so the value is returned as text`);
    return value;
  };
  const { timestampMs } = cursor;
  const hasDate = timestampMs >= 0 && timestampMs <= timestampMsMax;
  if (!hasDate) notRendered.push(`the timestamp ${timestampMs} ms cannot be converted to a date, so it is omitted`);
  return {
    partition,
    offset: cursor.offset,
    timestampMs: hasDate ? timestampMs : undefined,
    key: textOf('the key', cursor.borrowedKey),
    value: valueOf(),
    headers:
      cursor.headerCount === 0
        ? []
        : cursor.borrowedHeaders().map(({ name, value }) => {
            return headerOf({ name: startOf(name, fieldBytesMax), value }, textOf);
          }),
    notRendered,
  };
}

function headerOf(
  { name, value }: BorrowedHeader,
  textOf: (name: string, borrowedBytes: Uint8Array | null) => FieldToWrite,
): RenderedRecord['headers'][number] {
  const shown = new TextDecoder().decode(name);
  return { name: shown, value: textOf(`the header ${JSON.stringify(shown)}`, value) };
}

/** Returns at most the first `bytesMax` bytes. The function never splits a UTF-8 character. */
function startOf(borrowedBytes: Uint8Array, bytesMax: number): Uint8Array {
  if (borrowedBytes.length <= bytesMax) return borrowedBytes;
  let end = bytesMax;
  // The second and all later bytes of a character begin with the bits 10. A character has at most four bytes.
  while (end > Math.max(0, bytesMax - 3) && ((borrowedBytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return borrowedBytes.subarray(0, end);
}

/**
 * Returns a size limit for each field, so that all fields together fit into `bytesMax`. Only the longest fields are
 * shortened.
 */
function findFieldBytesMax(sizes: readonly number[], bytesMax: number): number {
  let remaining = bytesMax;
  for (const [at, size] of sizes.toSorted((left, right) => left - right).entries()) {
    const share = Math.floor(remaining / (sizes.length - at));
    if (size > share) return share;
    remaining -= size;
  }
  return Infinity;
}

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function findText(borrowedBytes: Uint8Array): string | undefined {
  try {
    return strictDecoder.decode(borrowedBytes);
  } catch {
    return undefined;
  }
}

/** Returns the JSON value, or the reason why the text cannot be returned as JSON. */
function findJson(text: string): { readonly json: JsonValue } | string {
  try {
    return checkJson(text, JSON.parse(text) as JsonValue);
  } catch (error) {
    // A regular expression overflows the stack (RangeError) if the JSON contains a string of many megabytes.
    return error instanceof RangeError ? 'the value is JSON with a string that is too long' : 'the value is not JSON';
  }
}

function checkJson(text: string, json: JsonValue): { readonly json: JsonValue } | string {
  // The depth is checked first, because `JSON.stringify` would overflow the stack on a deeply nested value.
  if (depthOf(text) > jsonDepthMax) return `the value is JSON with more than ${jsonDepthMax} nested levels`;
  if (halfCharacter.test(JSON.stringify(json)))
    return 'the value contains half of a UTF-16 surrogate pair, which protobuf cannot encode';
  return hasInexactNumber(text) ? 'the value contains a number that a 64-bit float cannot represent exactly' : { json };
}

/**
 * Matches an escape sequence such as `\ud83d`. `JSON.stringify` writes this form only for half of a surrogate pair. An
 * escaped backslash before `ud83d` does not match.
 */
const halfCharacter = /(?<!\\)(?:\\\\)*\\ud[89a-f]/;
const strings = /"(?:[^"\\]|\\.)*"/g;

function depthOf(text: string): number {
  let [depth, deepest] = [0, 0];
  for (const [bracket] of text.replaceAll(strings, '').matchAll(/[[\]{}]/g)) {
    depth += bracket === '[' || bracket === '{' ? 1 : -1;
    deepest = Math.max(deepest, depth);
  }
  return deepest;
}

/** Finds numbers that JSON.parse would change, for example ids with 19 digits. */
function hasInexactNumber(text: string): boolean {
  const numbers = text.replaceAll(strings, '').matchAll(/-?\d[\d.eE+-]*/g);
  for (const [digits] of numbers) {
    const value = Number(digits);
    if (!Number.isFinite(value)) return true;
    if (/^-?\d{16,}$/.test(digits) && BigInt(digits) !== BigInt(value)) return true;
  }
  return false;
}

export interface PartitionReadRange {
  readonly topicId: TopicId;
  readonly partition: number;
  next: Offset;
  /** Reading stops before this offset. The field is undefined if there is no end. */
  readonly end: Offset | undefined;
  /**
   * Reading starts at the first record with this timestamp or a later one. The field becomes undefined when that record
   * is found.
   */
  fromTimeMs: number | undefined;
  /** Reading stops before the first record with this timestamp or a later one. */
  readonly untilTimeMs: number | undefined;
  isOver: boolean;
}

const pageBytes = 64 * 1024;
const mebibyte = 1024 * 1024;
/**
 * Maximum decompressed size of a batch. This limit is higher than a topic's maximum batch size, which counts compressed
 * bytes. The client library allows more, but here a long decompression would block the event loop of the node.
 */
const decompression: DecompressionLimits = { freeBytes: 12 * mebibyte, ratioMax: 1, bytesMax: 12 * mebibyte };
const decompressedBytesMax = mebibyte;
/** A search pauses after this many non-matching records, so that it does not block the event loop. */
const mismatchesMax = 10_000;
/**
 * Maximum number of headers of a record in a response. Each header becomes an object, and even a small compressed batch
 * can contain millions of empty headers.
 */
const headersMax = 10_000;
/**
 * The size of a page includes this overhead for each field. Otherwise, empty records and empty headers would never fill
 * a page.
 */
const fieldOverheadBytes = 8;
const useConsumer = 'read the record with a consumer, for example: odradek consume';

export interface RecordPageOptions {
  readonly rendering: RenderingName;
  /** Maximum size of a response. If a record is larger, the response contains a description instead of the record. */
  readonly responseBytesMax: number;
  /**
   * Maximum size of a record in a response. If a record is larger, its longest fields are truncated. Its other fields
   * stay complete.
   */
  readonly recordBytesMax?: number | undefined;
  /** The filter of a search. Without a filter, the responses contain all records. */
  readonly matches?: ((cursor: RecordCursor) => boolean) | undefined;
}

/**
 * Divides the batches of a fetch into responses, and decompresses each batch only when a response needs its records.
 */
export class RecordPages {
  readonly #range: PartitionReadRange;
  readonly #options: RecordPageOptions;
  readonly #batches: Uint8Array[];
  readonly #aborted: AbortedBatches;
  #cursor: RecordCursor | undefined;
  #decompressedBytes = 0;

  constructor(
    range: PartitionReadRange,
    { ownedBatches, aborted }: Pick<FetchResult, 'ownedBatches' | 'aborted'>,
    options: RecordPageOptions,
  ) {
    this.#range = range;
    this.#options = options;
    this.#batches = splitBatches(ownedBatches);
    this.#aborted = new AbortedBatches(aborted);
  }

  /**
   * Returns true if the next response needs the records of a compressed batch. In that case, the caller must wait for
   * the decompression limiter before it calls `take` on this object.
   */
  get mustDecompress(): boolean {
    if (this.#cursor !== undefined || this.#range.isOver) return false;
    const next = this.#batches[0];
    return next !== undefined && new BatchHeader(next).codecNumber !== 0;
  }

  get reachedDecompressionLimit(): boolean {
    return this.#decompressedBytes >= decompressedBytesMax;
  }

  /** Returns the next response, or undefined after the last batch. A response can be empty. */
  take(recordsMax: number): ReadResponse | undefined {
    const { matches, responseBytesMax, recordBytesMax = Infinity, rendering } = this.#options;
    const mayDecompress = this.mustDecompress;
    const records: RenderedRecord[] = [];
    const unreadable: SkippedRecords[] = [];
    let [bytes, mismatches] = [0, 0];
    this.#decompressedBytes = 0;
    while (!this.#range.isOver && records.length < recordsMax && bytes < pageBytes && mismatches < mismatchesMax) {
      if (this.mustDecompress && (!mayDecompress || this.reachedDecompressionLimit)) break;
      const cursor = this.#cursor ?? this.#openNext(unreadable);
      if (cursor === undefined) break;
      if (cursor === 'skipped') continue;
      if (!cursor.next()) {
        this.#cursor = undefined;
        if (cursor.problem !== undefined) unreadable.push(this.#skipped(cursor.problem));
        continue;
      }
      if (!this.#isInRange(cursor)) continue;
      this.#range.next = offsetAfter(cursor.offset, 1);
      if (cursor.headerCount > headersMax) {
        const why = `the record has ${cursor.headerCount} headers, but a response can contain at most ${headersMax}; ${useConsumer}`;
        unreadable.push(this.#skipped({ firstOffset: cursor.offset, lastOffset: cursor.offset, why }));
        continue;
      }
      if (matches?.(cursor) === false) {
        mismatches += 1;
        continue;
      }
      const sizes = fieldSizes(cursor);
      const completeBytes = sizes.reduce((sum, size) => sum + size, 0);
      const sizeBytes = Math.min(completeBytes, recordBytesMax);
      if (sizeBytes > responseBytesMax) {
        const why = `the record has ${sizeBytes} bytes, but a response can contain at most ${responseBytesMax}; ${useConsumer}`;
        unreadable.push(this.#skipped({ firstOffset: cursor.offset, lastOffset: cursor.offset, why }));
        continue;
      }
      const isComplete = completeBytes === sizeBytes;
      const fieldBytesMax = isComplete ? Infinity : findFieldBytesMax(sizes, recordBytesMax);
      const record = renderRecord(this.#range.partition, cursor, { rendering, fieldBytesMax });
      records.push(isComplete ? record : { ...record, completeBytes });
      bytes += sizeBytes + fieldOverheadBytes * sizes.length;
    }
    const isAtEnd = this.#range.isOver || (this.#cursor === undefined && this.#batches.length === 0);
    return records.length + unreadable.length === 0 && isAtEnd ? undefined : { records, unreadable };
  }

  #openNext(unreadable: SkippedRecords[]): RecordCursor | 'skipped' | undefined {
    const batch = this.#batches.shift();
    if (batch === undefined) return undefined;
    const header = new BatchHeader(batch);
    // Control batches contain transaction markers and no records.
    if (this.#aborted.includes(header) || header.isControl) return 'skipped';
    const opened = decompressRecords(header, decompression);
    this.#decompressedBytes += decompressedBytes(header, opened);
    if (!opened.ok) {
      unreadable.push(this.#skipped(opened.problem));
      return 'skipped';
    }
    this.#cursor = opened.value;
    return opened.value;
  }

  #isInRange(cursor: RecordCursor): boolean {
    const range = this.#range;
    const { end, untilTimeMs } = range;
    if (cursor.offset < range.next) return false;
    const isPast = untilTimeMs !== undefined && cursor.timestampMs >= untilTimeMs;
    range.isOver ||= isPast || (end !== undefined && cursor.offset >= end);
    if (range.isOver || (range.fromTimeMs !== undefined && cursor.timestampMs < range.fromTimeMs)) return false;
    range.fromTimeMs = undefined;
    return true;
  }

  #skipped({ firstOffset, lastOffset, why }: { firstOffset: Offset; lastOffset: Offset; why: string }): SkippedRecords {
    const { partition, next } = this.#range;
    return { partition, firstOffset: offset(Math.max(firstOffset, next)), lastOffset, message: why };
  }
}

function fieldSizes(cursor: RecordCursor): readonly number[] {
  const { borrowedKey, borrowedValue, headerCount } = cursor;
  const headers = headerCount === 0 ? [] : cursor.borrowedHeaders();
  const fields = [borrowedKey, borrowedValue, ...headers.flatMap(({ name, value }) => [name, value])];
  return fields.map((field) => field?.length ?? 0);
}
