/**
 * Defines stored batches, which have assigned offsets and a leader epoch. Checks these batches when they are read from
 * a file.
 *
 * The checksum of a batch does not cover the header fields that the leader writes. The header fields are valid if a
 * separate header checksum matches them (`header-checksums.ts`). These fields are also valid if the batch follows the
 * previous batch without a gap, and its epoch matches the epoch history of the log.
 */
import { assert } from '../../base/assert.ts';
import {
  leaderEpoch,
  parseLeaderEpoch,
  offset,
  parseOffset,
  type LeaderEpoch,
  type Offset,
} from '../../base/positions.ts';
import { refused, type Result } from '../../base/result.ts';
import { frameBatch, type FrameProblem } from '../../record/frame.ts';
import { BatchHeader } from '../../record/header.ts';

/**
 * Maximum size of a batch on the disk. Every valid batch is smaller. If the length field of a batch is damaged, this
 * limit prevents a restart from reading too many bytes.
 */
export const storedBatchBytesMax = 64 * 1024 * 1024;

export interface StoredBatch {
  /** The caller must not change the bytes until the log has written them. */
  readonly ownedBytes: Uint8Array;
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  readonly maxTimestampMs: number;
}

/** The reason why the bytes at a position of a file are not the expected batch. */
export type BatchFlaw =
  | FrameProblem
  | { readonly type: 'bad-checksum' }
  | { readonly type: 'bad-offsets' }
  | { readonly type: 'offset-goes-back'; readonly baseOffset: number }
  | { readonly type: 'epoch-goes-back'; readonly leaderEpoch: number }
  /** The base offset or the leader epoch in the header differs from the value that was originally written. */
  | { readonly type: 'wrong-header-checksum' }
  /** The batch follows an offset gap or starts a new epoch, but has no header checksum. */
  | { readonly type: 'no-header-checksum' };

export interface LogPoint {
  readonly offset: Offset;
  /** Leader epoch of the previous batch; undefined at the start of the log. */
  readonly epoch: LeaderEpoch | undefined;
}

/**
 * Reads the offsets, the epoch and the timestamp in the header of a batch. The caller must have verified the contents
 * of the batch, because this function checks only its size.
 */
export function storedBatch(ownedBytes: Uint8Array): StoredBatch {
  const header = new BatchHeader(ownedBytes);
  assert(header.sizeBytes === ownedBytes.length, 'the length in the header must be the size of the batch', () => ({
    sizeBytes: header.sizeBytes,
    given: ownedBytes.length,
  }));
  assert(ownedBytes.length <= storedBatchBytesMax, 'an appended batch must not exceed the maximum read size', () => ({
    sizeBytes: ownedBytes.length,
  }));
  return {
    ownedBytes,
    baseOffset: offset(header.baseOffset),
    nextOffset: offset(header.nextOffset),
    leaderEpoch: leaderEpoch(header.leaderEpoch),
    maxTimestampMs: newestTimestampMs(header),
  };
}

/**
 * Checks that the batch starts after the end of the previous batch, and does not have a lower epoch. The function
 * verifies no checksums. The caller must verify the batch checksum and the header checksum.
 */
export function checkStoredBatch(
  borrowedBytes: Uint8Array,
  at: number,
  after: LogPoint,
): Result<BatchHeader, BatchFlaw> {
  const framed = frameBatch(borrowedBytes, at, storedBatchBytesMax);
  if (!framed.ok) return framed;
  const { baseOffset, nextOffset, lastOffsetDelta, leaderEpoch: epoch } = framed.value;
  if (lastOffsetDelta < 0 || !parseOffset(baseOffset).ok || !parseOffset(nextOffset).ok)
    return refused({ type: 'bad-offsets' });
  if (baseOffset < after.offset) return refused({ type: 'offset-goes-back', baseOffset });
  if (!parseLeaderEpoch(epoch).ok || epoch < (after.epoch ?? 0))
    return refused({ type: 'epoch-goes-back', leaderEpoch: epoch });
  return framed;
}

/**
 * Returns the latest timestamp of the batch, or -1 if the batch has no timestamp. A timestamp that the producer has set
 * may be wrong.
 */
export function newestTimestampMs({ maxTimestampMs }: BatchHeader): number {
  return maxTimestampMs >= 0 ? maxTimestampMs : -1;
}
