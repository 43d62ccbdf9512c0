/**
 * Record batches in the form that the core uses: the bytes, and the header fields that the core needs. Only the leader
 * changes the bytes: it writes the base offset and the leader epoch. The checksum does not include these two fields.
 */
import { assert } from '../base/assert.ts';
import { leaderEpoch, offset, offsetAfter, type LeaderEpoch, type Offset } from '../base/positions.ts';
import { producerId, type ProducerId } from '../base/ids.ts';
import { BatchHeader } from '../record/header.ts';
import { readMarker, type TransactionMarker } from '../record/marker.ts';

/** Sequence numbers have 31 bits and wrap to 0 (I4). */
export const sequenceCount = 2 ** 31;

/** `lastSequence` is lower than `baseSequence` if the sequence numbers restart at 0 within the batch. */
export interface BatchProducer {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
}

/** The caller has validated the format, the checksum, the size, the attributes and the producer of the batch. */
export interface NewBatch {
  /** Only the leader may change the bytes: it writes the offsets into them. */
  readonly ownedBytes: Uint8Array;
  /** Number of offsets that belong to the batch: the last offset delta of the batch plus one. */
  readonly offsetCount: number;
  readonly maxTimestampMs: number;
  readonly isTransactional: boolean;
  /** The outcome of a transaction; undefined if the batch does not end a transaction. */
  readonly marker: TransactionMarker | undefined;
  /** This field is undefined if the batch has no producer id. Without an id, the leader cannot detect retries. */
  readonly producer: BatchProducer | undefined;
}

/** A batch to which the leader has assigned a base offset and a leader epoch. All replicas store the same bytes. */
export interface AssignedBatch {
  readonly ownedBytes: Uint8Array;
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  readonly maxTimestampMs: number;
  readonly isTransactional: boolean;
  /** The outcome of a transaction; undefined if the batch does not end a transaction. */
  readonly marker: TransactionMarker | undefined;
  readonly producer: BatchProducer | undefined;
}

export function newBatch(ownedBytes: Uint8Array): NewBatch {
  const header = new BatchHeader(ownedBytes);
  assert(header.lastOffsetDelta >= 0, 'a validated batch must have at least one offset');
  return {
    ownedBytes,
    offsetCount: header.lastOffsetDelta + 1,
    maxTimestampMs: header.maxTimestampMs,
    isTransactional: header.isTransactional && !header.isControl,
    marker: header.isControl ? readMarker(header) : undefined,
    producer: batchProducer(header),
  };
}

/** The caller has validated the bytes of the batch. */
export function assignedBatch(ownedBytes: Uint8Array): AssignedBatch {
  const header = new BatchHeader(ownedBytes);
  return {
    ownedBytes,
    baseOffset: offset(header.baseOffset),
    nextOffset: offset(header.nextOffset),
    leaderEpoch: leaderEpoch(header.leaderEpoch),
    maxTimestampMs: header.maxTimestampMs,
    isTransactional: header.isTransactional && !header.isControl,
    marker: header.isControl ? readMarker(header) : undefined,
    producer: batchProducer(header),
  };
}

export function assignOffsets(batch: NewBatch, baseOffset: Offset, epoch: LeaderEpoch): AssignedBatch {
  const { ownedBytes, maxTimestampMs, isTransactional, marker, producer } = batch;
  new BatchHeader(ownedBytes).assign({ baseOffset, leaderEpoch: epoch });
  const nextOffset = offsetAfter(baseOffset, batch.offsetCount);
  assert(nextOffset > baseOffset, 'P13: a batch must have at least one offset', () => ({ baseOffset, nextOffset }));
  return {
    ownedBytes,
    baseOffset,
    nextOffset,
    leaderEpoch: epoch,
    maxTimestampMs,
    isTransactional,
    marker,
    producer,
  };
}

function batchProducer(header: BatchHeader): BatchProducer | undefined {
  const { producerId: id, producerEpoch, baseSequence, lastOffsetDelta } = header;
  if (id < 0) return undefined;
  if (header.isControl) {
    // The only control batches of a producer are its transaction markers, which have no sequence numbers.
    const isMarker = readMarker(header) !== undefined;
    return isMarker ? { producerId: producerId(id), producerEpoch, baseSequence: 0, lastSequence: 0 } : undefined;
  }
  const lastSequence = (baseSequence + lastOffsetDelta) % sequenceCount;
  return { producerId: producerId(id), producerEpoch, baseSequence, lastSequence };
}
