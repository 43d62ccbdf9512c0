/**
 * Offsets and epochs of partitions, and indexes and terms of the metadata quorum.
 *
 * Record offsets increase within a log, but they can have gaps. A gap exists at each control batch, and wherever
 * compaction has removed records.
 */
import { assert } from './assert.ts';
import {
  isPosition,
  ok,
  parsePosition,
  positionType,
  refused,
  type Branded,
  type OutOfRange,
  type Result,
} from './result.ts';

export type Offset = Branded<number, 'Offset'>;
/** The maximum leader epoch is 2^31-1, because the disk format stores the epoch in four bytes. */
export type LeaderEpoch = Branded<number, 'LeaderEpoch'>;

const leaderEpochMax = 2 ** 31 - 1;

export function offset(value: number): Offset {
  assert(isPosition(value), 'an offset must be a whole number from 0 to 2^53-1', () => ({ value }));
  return value as Offset;
}

export function parseOffset(value: unknown): Result<Offset, OutOfRange> {
  return parsePosition<Offset>('offset', value);
}

export function offsetAfter(start: Offset, count: number): Offset {
  return offset(start + count);
}

export function leaderEpoch(value: number): LeaderEpoch {
  assert(isLeaderEpoch(value), 'a leader epoch must be a whole number from 0 to 2^31-1', () => ({ value }));
  return value as LeaderEpoch;
}

export function parseLeaderEpoch(value: unknown): Result<LeaderEpoch, OutOfRange> {
  return isLeaderEpoch(value)
    ? ok(value as LeaderEpoch)
    : refused({ type: 'out-of-range', what: 'leader epoch', value });
}

function isLeaderEpoch(value: unknown): value is number {
  return isPosition(value) && value <= leaderEpochMax;
}

/** Identifies one registration of a broker. The value is the index of the registration in the metadata log. */
export type BrokerEpoch = Branded<number, 'BrokerEpoch'>;
/** The partition epoch increases by one with every change of a partition's state. */
export type PartitionEpoch = Branded<number, 'PartitionEpoch'>;

export const [brokerEpoch, parseBrokerEpoch] = positionType<BrokerEpoch>('broker epoch');
export const [partitionEpoch, parsePartitionEpoch] = positionType<PartitionEpoch>('partition epoch');

/** The term is 0 only before the first election. The term stored in a storage directory never decreases. */
export type Term = Branded<number, 'Term'>;
/** The first entry has index 1, so the index 0 means "before the first entry". */
export type LogIndex = Branded<number, 'LogIndex'>;

export const [term, parseTerm] = positionType<Term>('term');
export const [logIndex, parseLogIndex] = positionType<LogIndex>('log index');

export function nextTerm(current: Term): Term {
  return term(current + 1);
}

export function nextIndex(index: LogIndex): LogIndex {
  return logIndex(index + 1);
}

export function previousIndex(index: LogIndex): LogIndex {
  assert(index > 0, 'an index must be greater than 0 to have a previous index');
  return logIndex(index - 1);
}

export const termZero = term(0);
export const indexZero = logIndex(0);

/**
 * Specifies what the caller of an append waits for. With `durable`, the caller waits until the batches are durable.
 * With `written`, it waits until they are written. With `more`, the caller does not wait and will soon append more
 * batches, so the log may delay the flush.
 */
export type RequiredDurability = 'durable' | 'written' | 'more';
