/**
 * Encodes records into a batch for a producer. This code runs for every record and must be fast, so it creates no
 * object per record. To avoid objects, its functions also take several numbers as separate parameters.
 */
import { assert } from '../base/assert.ts';
import { codecNumberOf, findCodec, type CodecName } from './compression/codecs.ts';
import type { CodecRoutines } from './compression/zstd.ts';
import { crc32c } from './crc32c.ts';
import {
  attribute,
  batchHeaderBytes,
  batchMagic,
  bytesBeforeLength,
  checksummedFrom,
  noLeaderEpoch,
  noProducer,
  position,
  writeInt64,
} from './header.ts';
import type { FieldToWrite, NewHeader, NewRecord } from './new-record.ts';
import {
  sizeOfLength,
  sizeOfVarint,
  smallVarintMax,
  varintMagnitudeMax,
  writeSmallVarint,
  writeVarint,
} from './varint.ts';

/** Up to this number of characters, encoding a text in a loop is faster than calling `Buffer.write`. */
export const loopTextLengthMax = 20;

/**
 * Writes the text in UTF-8, and returns the number of written bytes. The caller must reserve three bytes per character.
 */
export function writeAsciiOrUtf8(buffer: Buffer, at: number, text: string): number {
  const letters = text.length;
  if (letters > loopTextLengthMax) return buffer.write(text, at);
  for (let from = 0; from < letters; from += 1) {
    const letter = text.charCodeAt(from);
    if (letter > 0x7f) return buffer.write(text, at);
    buffer[at + from] = letter;
  }
  return letters;
}

// A call of `Buffer.write` for each small record would be slow. `TextRun` therefore collects several records, and
// writes their keys and values (the texts) in one call. If a text is not pure ASCII, `write` returns false, and the
// encoder writes the records one by one.

/**
 * Maximum number of records that are written with one call of `Buffer.write`. A higher number would hardly be faster,
 * because the joined text would not fit into the processor cache.
 */
const recordsMax = 16;
/** The encoder writes a record separately if its key and value together have more than this number of characters. */
export const runTextLengthMax = 512;
/**
 * `TextRun` stores five numbers per record: timestamp delta, offset delta, key length, value length and record length.
 */
const numbersPerRecord = 5;
const noHeadersBytes = 1;
/**
 * Maximum number of bytes between the texts of two records. These bytes contain the header count of the first record.
 * They also contain the record length, the attributes, the two deltas, the key length and the value length of the
 * second record.
 */
export const gapBytesMax = noHeadersBytes + 5 + 1 + 5 + 5 + 5 + 5;
const gaps = Array.from({ length: gapBytesMax + 1 }, (_, bytes) => '\0'.repeat(bytes));

const noKey = -1;

export interface TextRecord {
  readonly key: string | null;
  readonly value: string;
  readonly timestampDelta: number;
  readonly offsetDelta: number;
}

export class TextRun {
  #text = '';
  #end = 0;
  readonly #numbers = new Int32Array(recordsMax * numbersPerRecord);

  get isFull(): boolean {
    return this.#end === this.#numbers.length;
  }

  /**
   * Size of the encoded records if all characters are ASCII. Otherwise, the records can be up to three times as large.
   */
  get sizeBytes(): number {
    return this.#end === 0 ? 0 : this.#text.length + noHeadersBytes;
  }

  /** Adds a record. Its timestamp delta and its offset delta must fit into 30 bits. */
  add(key: string | null, value: string, timestampDelta: number, offsetDelta: number): void {
    const numbers = this.#numbers;
    const at = this.#end;
    const keyLetters = key === null ? noKey : key.length;
    const valueLetters = value.length;
    const beforeKey = 1 + sizeOfDelta(timestampDelta) + sizeOfLength(offsetDelta) + sizeOfLength(keyLetters);
    const beforeValue = sizeOfLength(valueLetters);
    const bodyBytes = beforeKey + (key === null ? 0 : keyLetters) + beforeValue + valueLetters + noHeadersBytes;
    const gap = (at === 0 ? 0 : noHeadersBytes) + sizeOfLength(bodyBytes) + beforeKey;
    numbers[at] = timestampDelta;
    numbers[at + 1] = offsetDelta;
    numbers[at + 2] = keyLetters;
    numbers[at + 3] = valueLetters;
    numbers[at + 4] = bodyBytes;
    this.#end = at + numbersPerRecord;
    if (key === null) this.#text += (gaps[gap + beforeValue] as string) + value;
    else this.#text += (gaps[gap] as string) + key + (gaps[beforeValue] as string) + value;
  }

  /**
   * Writes the collected records. The buffer must have space for three times `sizeBytes`. Returns false if the text is
   * not ASCII. In that case, the caller writes `records` one by one.
   */
  write(buffer: Buffer, start: number): boolean {
    if (buffer.write(this.#text, start) !== this.#text.length) return false;
    const numbers = this.#numbers;
    let next = start;
    for (let at = 0; at < this.#end; at += numbersPerRecord) {
      const keyLetters = numbers[at + 2] as number;
      const valueLetters = numbers[at + 3] as number;
      next = writeSmallVarint(buffer, next, numbers[at + 4] as number);
      buffer[next] = 0;
      next = writeSmallVarint(buffer, next + 1, numbers[at] as number);
      next = writeSmallVarint(buffer, next, numbers[at + 1] as number);
      next = writeSmallVarint(buffer, next, keyLetters);
      if (keyLetters > 0) next += keyLetters;
      next = writeSmallVarint(buffer, next, valueLetters) + valueLetters;
      buffer[next] = 0;
      next += noHeadersBytes;
    }
    assert(next - start === this.sizeBytes, 'the encoded records must have exactly the calculated size');
    return true;
  }

  get records(): readonly TextRecord[] {
    const records: TextRecord[] = [];
    const numbers = this.#numbers;
    let end = 0;
    for (let at = 0; at < this.#end; at += numbersPerRecord) {
      const keyLetters = numbers[at + 2] as number;
      const valueLetters = numbers[at + 3] as number;
      const bodyBytes = numbers[at + 4] as number;
      end += sizeOfLength(bodyBytes) + bodyBytes;
      const valueAt = end - noHeadersBytes - valueLetters;
      const keyEnd = valueAt - sizeOfLength(valueLetters);
      records.push({
        key: keyLetters === noKey ? null : this.#text.slice(keyEnd - keyLetters, keyEnd),
        value: this.#text.slice(valueAt, valueAt + valueLetters),
        timestampDelta: numbers[at] as number,
        offsetDelta: numbers[at + 1] as number,
      });
    }
    return records;
  }

  clear(): void {
    this.#text = '';
    this.#end = 0;
  }
}

function sizeOfDelta(delta: number): number {
  return sizeOfLength(delta < 0 ? -delta - 1 : delta);
}

// A record starts with its length, but the UTF-8 size of its text is known only after encoding. To reserve space for
// the length field, the encoder assumes that the text is ASCII. If this space is too small, the encoder moves the
// contents of the record.

const loopBytesMax = 8;
/** A character of a JavaScript string takes at most three bytes in UTF-8. */
const bytesPerLetterMax = 3;
/**
 * The buffer grows by this factor when it is too small. The factor is high, because a batch that exceeds its buffer
 * usually reaches the maximum batch size.
 */
const growthFactor = 8;
/**
 * After a non-ASCII text, the encoder writes this number of records one by one, because the next texts are probably not
 * ASCII either.
 */
const singlyAfterWideLetters = 256;

export class RecordWriter {
  #buffer: Buffer;
  readonly #startAt: number;
  /** Position after the last record in the buffer. The records in `#run` are not in the buffer yet. */
  #end: number;
  readonly #run = new TextRun();
  #singlyLeft = 0;

  /** The first `startAt` bytes of the buffer are reserved for the header. */
  constructor(startAt: number, firstBufferBytes: number) {
    assert(startAt <= firstBufferBytes, 'the buffer must have room for the header');
    this.#buffer = Buffer.allocUnsafeSlow(firstBufferBytes);
    this.#startAt = startAt;
    this.#end = startAt;
  }

  /**
   * The buffer with the encoded records. The caller must read this property again after each write, because the writer
   * replaces a full buffer with a larger one.
   */
  get borrowedBuffer(): Buffer {
    this.#endRun();
    return this.#buffer;
  }

  get end(): number {
    this.#endRun();
    return this.#end;
  }

  /**
   * Position after the last record, assuming that the records in `#run` contain only ASCII. The exact position (`end`)
   * can be higher. Reading this property is fast, because it does not write those records to the buffer.
   */
  get endAtLeast(): number {
    return this.#end + this.#run.sizeBytes;
  }

  restart(): void {
    this.#run.clear();
    this.#end = this.#startAt;
  }

  /** Writes a record. Returns false and writes nothing if the record would end after `endMax`. */
  write(record: NewRecord, timestampDelta: number, offsetDelta: number, endMax: number): boolean {
    const { key, value, headers } = record;
    if (
      typeof value === 'string' &&
      (key === null || typeof key === 'string') &&
      (headers === undefined || headers.length === 0) &&
      this.#gather(key, value, timestampDelta, offsetDelta, endMax)
    )
      return true;
    this.#endRun();
    return this.#writeSingly(record, timestampDelta, offsetDelta, endMax);
  }

  /**
   * Adds the record to `#run`, whose records are later written together. Returns false if the record is large or the
   * buffer may be too small. In that case, the encoder must write the record separately.
   */
  #gather(key: string | null, value: string, timestampDelta: number, offsetDelta: number, endMax: number): boolean {
    if (this.#singlyLeft > 0) {
      this.#singlyLeft -= 1;
      return false;
    }
    const letters = value.length + (key === null ? 0 : key.length);
    if (letters > runTextLengthMax || timestampDelta > smallVarintMax || timestampDelta < -smallVarintMax) return false;
    const run = this.#run;
    if (letters <= loopTextLengthMax && run.sizeBytes === 0) return false;
    const bytesMax = (run.sizeBytes + gapBytesMax + letters) * bytesPerLetterMax;
    if (bytesMax > Math.min(this.#buffer.length, endMax) - this.#end) return false;
    run.add(key, value, timestampDelta | 0, offsetDelta);
    if (run.isFull) this.#endRun();
    return true;
  }

  #endRun(): void {
    const run = this.#run;
    const { sizeBytes } = run;
    if (sizeBytes === 0) return;
    if (run.write(this.#buffer, this.#end)) this.#end += sizeBytes;
    else {
      this.#singlyLeft = singlyAfterWideLetters;
      for (const record of run.records) {
        const isWritten = this.#writeSingly(record, record.timestampDelta, record.offsetDelta, this.#buffer.length);
        assert(isWritten, 'the buffer must have room for the collected records, even if their text is not ASCII');
      }
    }
    run.clear();
  }

  #writeSingly(
    record: Omit<NewRecord, 'timestampMs'>,
    timestampDelta: number,
    offsetDelta: number,
    endMax: number,
  ): boolean {
    const { key, value, headers } = record;
    const hasHeaders = headers !== undefined && headers.length > 0;
    const bodyGuess =
      1 +
      sizeOfVarint(timestampDelta) +
      sizeOfLength(offsetDelta) +
      guessBytes(key) +
      guessBytes(value) +
      (hasHeaders ? guessHeadersBytes(headers) : 1);
    const lengthGuess = sizeOfLength(bodyGuess);
    const start = this.#end;
    // If the buffer has enough space for three bytes per character, the encoder does not calculate the exact size.
    if ((lengthGuess + bodyGuess) * bytesPerLetterMax > Math.min(this.#buffer.length, endMax) - start) {
      const exact = lengthGuess + bodyGuess + extraBytes(record, bodyGuess);
      if (exact > endMax - start) return false;
      this.#growTo(start + exact, endMax);
    }
    const buffer = this.#buffer;
    const bodyStart = start + lengthGuess;
    buffer[bodyStart] = 0;
    let at = writeVarint(buffer, bodyStart + 1, timestampDelta);
    at = writeSmallVarint(buffer, at, offsetDelta);
    at = writeField(buffer, at, key);
    at = writeField(buffer, at, value);
    if (hasHeaders) at = writeHeaders(buffer, at, headers);
    else buffer[at++] = 0;
    const bodyBytes = at - bodyStart;
    const shift = bodyBytes === bodyGuess ? 0 : sizeOfLength(bodyBytes) - lengthGuess;
    if (shift !== 0) buffer.copyWithin(bodyStart + shift, bodyStart, at);
    writeSmallVarint(buffer, start, bodyBytes);
    this.#end = at + shift;
    return true;
  }

  #growTo(bytes: number, bytesMax: number): void {
    if (bytes <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.min(Math.max(bytes, this.#buffer.length * growthFactor), bytesMax));
    grown.set(this.#buffer.subarray(0, this.#end));
    this.#buffer = grown;
  }
}

/** Returns the minimum size of an encoded field. This size is exact if the field contains bytes or ASCII text. */
function guessBytes(field: FieldToWrite): number {
  return field === null ? 1 : sizeOfLength(field.length) + field.length;
}

function guessHeadersBytes(headers: readonly NewHeader[]): number {
  let bytes = sizeOfLength(headers.length);
  for (const { name, value } of headers) bytes += guessBytes(name) + guessBytes(value);
  return bytes;
}

/**
 * Returns the difference between the exact size and the minimum size of a record. The difference is 0 if all texts are
 * ASCII. This function is slow, because it reads the whole text. The encoder calls it only when the record may not fit.
 */
function extraBytes(record: Omit<NewRecord, 'timestampMs'>, bodyGuess: number): number {
  let extra = extraFieldBytes(record.key) + extraFieldBytes(record.value);
  for (const { name, value } of record.headers ?? []) extra += extraFieldBytes(name) + extraFieldBytes(value);
  return extra + sizeOfLength(bodyGuess + extra) - sizeOfLength(bodyGuess);
}

function extraFieldBytes(field: FieldToWrite): number {
  if (typeof field !== 'string') return 0;
  const bytes = Buffer.byteLength(field);
  return bytes - field.length + sizeOfLength(bytes) - sizeOfLength(field.length);
}

function writeHeaders(buffer: Buffer, start: number, headers: readonly NewHeader[]): number {
  let at = writeSmallVarint(buffer, start, headers.length);
  for (const { name, value } of headers) at = writeField(buffer, writeField(buffer, at, name), value);
  return at;
}

function writeField(buffer: Buffer, start: number, field: FieldToWrite): number {
  if (field === null) return writeSmallVarint(buffer, start, -1);
  if (typeof field === 'string') return writeText(buffer, start, field);
  const at = writeSmallVarint(buffer, start, field.length);
  if (field.length > loopBytesMax) buffer.set(field, at);
  else for (let from = 0; from < field.length; from += 1) buffer[at + from] = field[from] as number;
  return at + field.length;
}

function writeText(buffer: Buffer, start: number, text: string): number {
  const letters = text.length;
  const at = start + sizeOfLength(letters);
  const bytes = writeAsciiOrUtf8(buffer, at, text);
  const shift = bytes === letters ? 0 : sizeOfLength(bytes) - sizeOfLength(letters);
  if (shift !== 0) buffer.copyWithin(at + shift, at, at + bytes);
  writeSmallVarint(buffer, start, bytes);
  return at + shift + bytes;
}

export interface BatchEncoderOptions {
  /** Maximum size of a batch that contains more than one record. */
  readonly batchBytesTarget: number;
  /** Maximum size of a batch that contains only one record. */
  readonly batchBytesMax: number;
  /** Codec that compresses the records. It must be available in this installation (`compression/codecs.ts`). */
  readonly codec?: CodecName;
}

export type AppendOutcome = 'appended' | 'batch-full' | 'record-too-large';

export interface BatchIdentity {
  readonly producer?: { readonly id: number; readonly epoch: number; readonly baseSequence: number };
  readonly isTransactional?: boolean;
  readonly isControl?: boolean;
}

const firstBufferBytes = 4096;

export class BatchEncoder {
  readonly #options: BatchEncoderOptions;
  readonly #codec: CodecRoutines | undefined;
  readonly #writer: RecordWriter;
  #recordCount = 0;
  #baseTimestampMs = 0;
  #maxTimestampMs = 0;

  constructor(options: BatchEncoderOptions) {
    const { batchBytesTarget, batchBytesMax, codec = 'none' } = options;
    assert(batchBytesTarget > batchHeaderBytes, 'the target size of a batch must be larger than a header', {
      batchBytesTarget,
    });
    assert(batchBytesTarget <= batchBytesMax, 'the target size of a batch must not exceed the maximum size', {
      ...options,
    });
    this.#options = options;
    this.#codec = codec === 'none' ? undefined : findCodec(codec);
    assert(codec === 'none' || this.#codec !== undefined, 'this installation must support the codec of the producer', {
      codec,
    });
    this.#writer = new RecordWriter(batchHeaderBytes, Math.min(firstBufferBytes, batchBytesMax));
  }

  get recordCount(): number {
    return this.#recordCount;
  }

  /** Size of the batch before compression, including the header. */
  get sizeBytes(): number {
    return this.#writer.end;
  }

  /**
   * Minimum size of the batch before compression. The exact size (`sizeBytes`) can be slightly larger, but its
   * calculation is too slow for a check after each record.
   */
  get sizeBytesAtLeast(): number {
    return this.#writer.endAtLeast;
  }

  /** Adds a record to the batch. If the record does not fit, the batch does not change. */
  append(record: NewRecord): AppendOutcome {
    const { timestampMs } = record;
    if (!isTimestamp(timestampMs))
      assert(false, 'a timestamp must be a valid number of milliseconds since 1970', { timestampMs });
    const isFirst = this.#recordCount === 0;
    const timestampDelta = isFirst ? 0 : timestampMs - this.#baseTimestampMs;
    const { batchBytesTarget, batchBytesMax } = this.#options;
    const endMax = isFirst ? batchBytesMax : batchBytesTarget;
    if (!this.#writer.write(record, timestampDelta, this.#recordCount, endMax))
      return isFirst ? 'record-too-large' : 'batch-full';
    if (isFirst) this.#baseTimestampMs = timestampMs;
    if (isFirst || timestampMs > this.#maxTimestampMs) this.#maxTimestampMs = timestampMs;
    this.#recordCount += 1;
    return 'appended';
  }

  /** Finishes the batch and returns it without copying. The next `append` overwrites the returned bytes. */
  finishBorrowed(identity: BatchIdentity = {}): Uint8Array {
    assert(this.#recordCount > 0, 'a batch must have at least one record');
    const compressed = this.#compressed();
    const borrowedBatch = compressed ?? this.#writer.borrowedBuffer.subarray(0, this.#writer.end);
    const codecNumber = compressed === undefined ? 0 : codecNumberOf(this.#options.codec ?? 'none');
    this.#writeHeader(borrowedBatch, codecNumber, identity);
    this.#writer.restart();
    this.#recordCount = 0;
    return borrowedBatch;
  }

  finishOwned(identity: BatchIdentity = {}): Uint8Array {
    return Uint8Array.from(this.finishBorrowed(identity));
  }

  /**
   * Returns the compressed batch. Returns undefined if the encoder has no codec, or if compression does not make the
   * batch smaller.
   */
  #compressed(): Uint8Array | undefined {
    const payload = this.#codec?.compress(this.#writer.borrowedBuffer.subarray(batchHeaderBytes, this.#writer.end));
    if (payload === undefined || payload.length >= this.#writer.end - batchHeaderBytes) return undefined;
    const batch = new Uint8Array(batchHeaderBytes + payload.length);
    batch.set(payload, batchHeaderBytes);
    return batch;
  }

  #writeHeader(batch: Uint8Array, codecNumber: number, identity: BatchIdentity): void {
    const { producer, isTransactional = false, isControl = false } = identity;
    const fields = new DataView(batch.buffer, batch.byteOffset, batch.byteLength);
    writeInt64(fields, position.baseOffset, 0);
    fields.setInt32(position.length, batch.length - bytesBeforeLength);
    fields.setInt32(position.leaderEpoch, noLeaderEpoch);
    fields.setInt8(position.magic, batchMagic);
    const kinds = (isTransactional ? attribute.transactional : 0) | (isControl ? attribute.control : 0);
    fields.setUint16(position.attributes, codecNumber | kinds);
    fields.setInt32(position.lastOffsetDelta, this.#recordCount - 1);
    writeInt64(fields, position.baseTimestamp, this.#baseTimestampMs);
    writeInt64(fields, position.maxTimestamp, this.#maxTimestampMs);
    writeInt64(fields, position.producerId, producer?.id ?? noProducer);
    fields.setInt16(position.producerEpoch, producer?.epoch ?? noProducer);
    fields.setInt32(position.baseSequence, producer?.baseSequence ?? noProducer);
    fields.setInt32(position.recordCount, this.#recordCount);
    fields.setUint32(position.checksum, crc32c(batch.subarray(checksummedFrom)));
  }
}

/**
 * Returns true if the encoder can store this timestamp. The limit ensures that the difference between any two
 * timestamps fits into a varint.
 */
function isTimestamp(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0 && value <= varintMagnitudeMax;
}
