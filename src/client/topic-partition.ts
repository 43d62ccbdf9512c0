/**
 * Types that identify a partition or a position in it. This file also checks the offsets and timestamps that a program
 * passes to the client.
 */
import { parseOffset, type LeaderEpoch, type Offset } from '../base/positions.ts';
import type { OffsetSpec, PartitionRef } from '../wire/api/log-values.ts';
import { OdradekError } from './errors.ts';

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

/** Position of a consumer in a partition. The program has finished all records before `offset`. */
export interface Position extends PartitionName {
  readonly offset: number;
}

export interface TopicPartition extends PartitionRef {
  readonly topic: string;
}

/**
 * Position at which a consumer starts to read. Unless the position is already an offset, the client asks the leader for
 * the offset. `leaderEpoch` is the epoch of the record before `offset`, if that epoch is known (R4).
 */
export type ReadFrom =
  | { readonly type: 'offset'; readonly offset: Offset; readonly leaderEpoch?: LeaderEpoch | undefined }
  | OffsetSpec;

export function checkOffset(value: number): Offset {
  const offset = parseOffset(value);
  if (offset.ok) return offset.value;
  throw new OdradekError({ code: 'invalid-request', message: `offset is ${value}; use a whole number of at least 0` });
}

/** The `odradek` command uses the names `start` and `end`, and Kafka uses the names `earliest` and `latest`. */
const boundaries = { earliest: 'earliest', start: 'earliest', latest: 'latest', end: 'latest' } as const;

/** The first record of a partition (`earliest` or `start`), or the next new record (`latest` or `end`). */
export type LogBoundary = keyof typeof boundaries;

export function isLogBoundary(value: unknown): value is LogBoundary {
  return typeof value === 'string' && Object.hasOwn(boundaries, value);
}

export function boundaryOf(boundary: LogBoundary): 'earliest' | 'latest' {
  return boundaries[boundary];
}

export function readFrom(from: LogBoundary | Date): ReadFrom {
  return from instanceof Date ? { type: 'at-time', timestampMs: timestampOf(from) } : { type: boundaryOf(from) };
}

export function timestampOf(value: Date): number {
  const timestampMs = value.getTime();
  if (timestampMs >= 0) return timestampMs;
  throw new OdradekError({ code: 'invalid-request', message: `the time is ${String(value)}; use a Date after 1970` });
}

/** Returns a string that identifies a partition. */
export function partitionKey({ topicId, partition }: PartitionRef): string {
  return `${topicId}-${partition}`;
}
