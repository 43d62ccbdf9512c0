/**
 * Validates batches from producers. `checkProducedBatch` reads the header and verifies the checksum, but decodes no
 * records.
 */
import type { Offset } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { findCodecName } from './compression/codecs.ts';
import { recordBytesMin, type UnreadableRecords } from './cursor.ts';
import { decompressedBytes, decompressionDefaults, decompressRecords, type DecompressionLimits } from './decompress.ts';
import { attribute, BatchHeader, batchHeaderBytes, batchMagic, noProducer } from './header.ts';

export type KeyProblem =
  | UnreadableRecords
  | {
      readonly type: 'record-without-key';
      /** Offset of the first record without a key. */
      readonly offset: Offset;
      /**
       * For each record without a key, its index in the batch. The list contains at most `invalidRecordsMax` indexes.
       */
      readonly invalidRecords: readonly number[];
    };

/** Maximum length of the list `invalidRecords`. This limit keeps the response to the producer small. */
const invalidRecordsMax = 10_000;

/**
 * Checks that every record of a batch has a key. An empty key is allowed. Returns the decompressed size of the batch.
 * The caller must first check the batch with `checkProducedBatch`.
 */
export function checkKeyedRecords(header: BatchHeader, limits?: DecompressionLimits): Result<number, KeyProblem> {
  const records = decompressRecords(header, limits);
  if (!records.ok) return records;
  const cursor = records.value;
  const invalidRecords: number[] = [];
  let offset: Offset | undefined;
  for (let position = 0; cursor.next() && invalidRecords.length < invalidRecordsMax; position += 1) {
    if (cursor.hasKey) continue;
    offset ??= cursor.offset;
    invalidRecords.push(position);
  }
  if (offset !== undefined) return refused({ type: 'record-without-key', offset, invalidRecords });
  return cursor.problem === undefined ? ok(decompressedBytes(header, records)) : refused(cursor.problem);
}

export interface ProduceRules {
  readonly batchBytesMax: number;
  readonly mayBeTransactional: boolean;
  readonly mayBeControl: boolean;
  /**
   * Limits for the timestamps that a producer sets. A timestamp can be at most `aheadMsMax` in the future and at most
   * `behindMsMax` in the past, measured from the broker's time (`nowMs`). `producerTimes` is undefined if the broker
   * writes the timestamps.
   */
  readonly producerTimes:
    | { readonly nowMs: number; readonly aheadMsMax: number; readonly behindMsMax: number }
    | undefined;
}

export type ProduceBatchProblem =
  | { readonly type: 'batch-cut-short'; readonly givenBytes: number }
  | { readonly type: 'batch-too-large'; readonly sizeBytes: number; readonly batchBytesMax: number }
  | { readonly type: 'wrong-length'; readonly sizeBytes: number; readonly givenBytes: number }
  | { readonly type: 'unknown-magic'; readonly magic: number }
  | { readonly type: 'checksum-mismatch' }
  | { readonly type: 'unknown-codec'; readonly codecNumber: number }
  | { readonly type: 'reserved-attributes'; readonly attributes: number }
  | { readonly type: 'broker-attributes'; readonly attributes: number }
  | { readonly type: 'transaction-not-allowed' }
  | { readonly type: 'control-not-allowed' }
  | { readonly type: 'wrong-count'; readonly recordCount: number; readonly lastOffsetDelta: number }
  | { readonly type: 'wrong-times'; readonly baseTimestampMs: number; readonly maxTimestampMs: number }
  | { readonly type: 'time-out-of-bounds'; readonly maxTimestampMs: number; readonly nowMs: number }
  | {
      readonly type: 'wrong-producer';
      readonly producerId: number;
      readonly producerEpoch: number;
      readonly baseSequence: number;
    };

/** Checks the header and the checksum of a batch from a producer. `borrowedBatch` must contain exactly one batch. */
export function checkProducedBatch(
  borrowedBatch: Uint8Array,
  rules: ProduceRules,
): Result<BatchHeader, ProduceBatchProblem> {
  const givenBytes = borrowedBatch.length;
  if (givenBytes < batchHeaderBytes) return refused({ type: 'batch-cut-short', givenBytes });
  const header = new BatchHeader(borrowedBatch);
  const refusal =
    findFrameProblem(header, givenBytes, rules) ??
    findAttributeProblem(header, rules) ??
    findCountProblem(header) ??
    findTimestampProblem(header, rules) ??
    findProducerProblem(header);
  return refusal === undefined ? ok(header) : refused(refusal);
}

function findFrameProblem(
  header: BatchHeader,
  givenBytes: number,
  { batchBytesMax }: ProduceRules,
): ProduceBatchProblem | undefined {
  const { magic, sizeBytes } = header;
  // The function checks the magic byte first, because other batch formats have a different layout.
  if (magic !== batchMagic) return { type: 'unknown-magic', magic };
  if (sizeBytes !== givenBytes) return { type: 'wrong-length', sizeBytes, givenBytes };
  if (sizeBytes > batchBytesMax) return { type: 'batch-too-large', sizeBytes, batchBytesMax };
  return header.checksumMatches() ? undefined : { type: 'checksum-mismatch' };
}

function findAttributeProblem(header: BatchHeader, rules: ProduceRules): ProduceBatchProblem | undefined {
  const { attributes, codecNumber } = header;
  if ((attributes & attribute.reservedMask) !== 0) return { type: 'reserved-attributes', attributes };
  // Only a broker may set these attributes: `hasAppendTime` when it appends a batch, and `hasDeleteHorizon` during
  // compaction.
  if (header.hasAppendTime || header.hasDeleteHorizon) return { type: 'broker-attributes', attributes };
  if (header.isControl && !rules.mayBeControl) return { type: 'control-not-allowed' };
  if (header.isTransactional && !rules.mayBeTransactional) return { type: 'transaction-not-allowed' };
  return findCodecName(codecNumber) === undefined ? { type: 'unknown-codec', codecNumber } : undefined;
}

/**
 * Checks the record count. A batch from a producer must have exactly one record for each offset. With fewer records,
 * the log would have unused offsets.
 */
function findCountProblem(header: BatchHeader): ProduceBatchProblem | undefined {
  const { recordCount, lastOffsetDelta, sizeBytes, codecNumber } = header;
  const recordsBytesMax = codecNumber === 0 ? sizeBytes - batchHeaderBytes : decompressionDefaults.bytesMax;
  const isRight = recordCount >= 1 && recordCount === lastOffsetDelta + 1;
  return isRight && recordCount * recordBytesMin <= recordsBytesMax
    ? undefined
    : { type: 'wrong-count', recordCount, lastOffsetDelta };
}

/** Indexes and checkpoints store a timestamp plus one, and JavaScript must be able to represent this sum exactly. */
const producedTimestampMsMax = 2 ** 52;

/**
 * Checks the timestamps of a batch. A record must not have a timestamp far in the future. Otherwise, retention would
 * never delete its segment, and every lookup by a recent timestamp would find this record.
 */
function findTimestampProblem(header: BatchHeader, { producerTimes }: ProduceRules): ProduceBatchProblem | undefined {
  const { baseTimestampMs, maxTimestampMs } = header;
  // A comparison with NaN is false, so this check also rejects NaN.
  if (!(baseTimestampMs >= 0 && baseTimestampMs <= maxTimestampMs && maxTimestampMs <= producedTimestampMsMax))
    return { type: 'wrong-times', baseTimestampMs, maxTimestampMs };
  if (producerTimes === undefined) return undefined;
  const { nowMs, aheadMsMax, behindMsMax } = producerTimes;
  const isNear = maxTimestampMs - nowMs <= aheadMsMax && nowMs - maxTimestampMs <= behindMsMax;
  return isNear ? undefined : { type: 'time-out-of-bounds', maxTimestampMs, nowMs };
}

/**
 * Checks the producer id, the epoch and the sequence number. If a batch has no producer id, the function ignores the
 * other two fields, because clients fill these unused fields in different ways.
 */
function findProducerProblem(header: BatchHeader): ProduceBatchProblem | undefined {
  const { producerId, producerEpoch, baseSequence, isTransactional, isControl } = header;
  const isIdempotent = producerId >= 0 && producerEpoch >= 0 && (baseSequence >= 0 || isControl);
  const isAnonymous = producerId === noProducer && !isTransactional;
  return isIdempotent || isAnonymous ? undefined : { type: 'wrong-producer', producerId, producerEpoch, baseSequence };
}
