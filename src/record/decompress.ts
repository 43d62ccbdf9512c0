/**
 * Decompresses the records of a batch, and limits the decompressed size.
 */
import { assert } from '../base/assert.ts';
import { offset } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { findCodec, findCodecName } from './compression/codecs.ts';
import { recordBytesMin, RecordCursor, type UnreadableRecords } from './cursor.ts';
import { BatchHeader } from './header.ts';

/**
 * Limits for the decompressed size of a batch. The size must not exceed `bytesMax`. A size above `freeBytes` must also
 * not exceed `ratioMax` times the compressed size. Only malicious batches exceed this ratio.
 */
export interface DecompressionLimits {
  readonly freeBytes: number;
  readonly ratioMax: number;
  readonly bytesMax: number;
}

export const decompressionDefaults: DecompressionLimits = {
  // This size equals the default value of the setting `limits.message_size`.
  freeBytes: 8 * 1024 * 1024,
  ratioMax: 1000,
  bytesMax: 64 * 1024 * 1024,
};

/**
 * Decompresses a batch, and returns a cursor that reads its records. The caller must have checked the batch with
 * `frameBatch` and verified its checksum. If the batch is not compressed, the keys and values of the cursor are views
 * into the batch.
 */
export function decompressRecords(
  header: BatchHeader,
  limits: DecompressionLimits = decompressionDefaults,
): Result<RecordCursor, UnreadableRecords> {
  const { recordCount, lastOffsetDelta } = header;
  if (recordCount < 0 || recordCount > lastOffsetDelta + 1)
    return unreadable(header, 'garbage-records', 'the record count is invalid');
  const records = recordsOf(header, limits);
  if (!records.ok) return records;
  const bytes = records.value.length;
  // A batch without records has no payload. Compaction creates empty batches to keep the sequence number of a producer.
  if (recordCount === 0 ? bytes > 0 : recordCount * recordBytesMin > bytes)
    return unreadable(header, 'garbage-records', 'the record count does not match the size of the records');
  return ok(new RecordCursor(header, records.value));
}

/**
 * Returns the decompressed size of a batch. The result is 0 if the batch is not compressed, and Infinity if
 * `decompressRecords` rejected the batch. A caller that decompresses many batches uses this size to decide when to
 * yield to other tasks.
 */
export function decompressedBytes(
  { codecNumber }: BatchHeader,
  opened: Result<RecordCursor, UnreadableRecords>,
): number {
  if (codecNumber === 0) return 0;
  return opened.ok ? opened.value.borrowedRecords.length : Infinity;
}

function recordsOf(header: BatchHeader, limits: DecompressionLimits): Result<Uint8Array, UnreadableRecords> {
  const payload = header.borrowedPayload;
  const name = findCodecName(header.codecNumber);
  if (name === undefined) return unreadable(header, 'garbage-records', 'the compression codec is unknown');
  if (name === 'none') return ok(payload);
  const codec = findCodec(name);
  if (codec === undefined) return unreadable(header, 'codec-missing', `this installation does not support ${name}`);
  const bytesMax = Math.min(limits.bytesMax, Math.max(limits.freeBytes, payload.length * limits.ratioMax));
  const decompressed = codec.decompress(payload, bytesMax);
  if (decompressed.ok) return decompressed;
  return decompressed.problem === 'too-large'
    ? unreadable(header, 'decompressed-too-large', `the decompressed records exceed ${bytesMax} bytes`)
    : unreadable(header, 'garbage-records', `the records cannot be decompressed with the codec ${name}`);
}

function unreadable(
  { baseOffset, lastOffset }: BatchHeader,
  type: UnreadableRecords['type'],
  why: string,
): { readonly ok: false; readonly problem: UnreadableRecords } {
  return refused({ type, why, firstOffset: offset(baseOffset), lastOffset: offset(lastOffset) });
}

/** Divides a buffer into its batches. The buffer must contain only complete batches. */
export function splitBatches(ownedBytes: Uint8Array): Uint8Array[] {
  const batches: Uint8Array[] = [];
  for (let at = 0; at < ownedBytes.length;) {
    const end = at + new BatchHeader(ownedBytes, at).sizeBytes;
    assert(end > at && end <= ownedBytes.length, 'the buffer must not contain incomplete batches', { at, end });
    batches.push(ownedBytes.subarray(at, end));
    at = end;
  }
  return batches;
}
