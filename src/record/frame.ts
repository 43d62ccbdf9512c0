/**
 * Finds the end of a batch in untrusted bytes, which may be incomplete or invalid. `frameBatch` does not verify the
 * checksum.
 */
import { isPosition, ok, refused, type Result } from '../base/result.ts';
import { BatchHeader, batchHeaderBytes, batchMagic } from './header.ts';

export type FrameProblem =
  /**
   * The batch continues after the given bytes. The caller must call the function again with at least `bytesNeeded`
   * bytes.
   */
  | { readonly type: 'incomplete'; readonly bytesNeeded: number }
  /**
   * The whole header consists of zeros, either because the space is preallocated or because a write was interrupted.
   * The function checks the whole header, because a valid batch also begins with zeros if its base offset is small.
   */
  | { readonly type: 'zeros' }
  | { readonly type: 'bad-length'; readonly sizeBytes: number }
  | { readonly type: 'unknown-magic'; readonly magic: number }
  /** An offset is negative or above 2^53-1, or the last offset is lower than the first offset. */
  | { readonly type: 'bad-offsets'; readonly baseOffset: number; readonly lastOffsetDelta: number };

export function frameBatch(
  borrowedBytes: Uint8Array,
  at: number,
  batchBytesMax: number,
): Result<BatchHeader, FrameProblem> {
  const available = borrowedBytes.length - at;
  if (isZeros(borrowedBytes, at)) return refused({ type: 'zeros' });
  if (available < batchHeaderBytes) return refused({ type: 'incomplete', bytesNeeded: batchHeaderBytes });
  const header = new BatchHeader(borrowedBytes, at);
  const { magic, sizeBytes } = header;
  if (magic !== batchMagic) return refused({ type: 'unknown-magic', magic });
  if (sizeBytes < batchHeaderBytes || sizeBytes > batchBytesMax) return refused({ type: 'bad-length', sizeBytes });
  const { baseOffset, nextOffset, lastOffsetDelta } = header;
  if (!isPosition(baseOffset) || lastOffsetDelta < 0 || !isPosition(nextOffset))
    return refused({ type: 'bad-offsets', baseOffset, lastOffsetDelta });
  return sizeBytes > available ? refused({ type: 'incomplete', bytesNeeded: sizeBytes }) : ok(header);
}

function isZeros(bytes: Uint8Array, start: number): boolean {
  const end = Math.min(start + batchHeaderBytes, bytes.length);
  for (let at = start; at < end; at += 1) if (bytes[at] !== 0) return false;
  return end > start;
}
