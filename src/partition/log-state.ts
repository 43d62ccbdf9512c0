/**
 * The state of the local log that the core needs, and the comparison of the local log with the log of another replica.
 * Each truncation starts a new generation of the log. The core ignores reports of earlier generations, because the same
 * offset can hold a different record after the truncation. No batch is appended during a truncation.
 */
import { assert } from '../base/assert.ts';
import { EpochHistory, type EpochEnd } from '../base/epoch-history.ts';
import type { Offset } from '../base/positions.ts';
import type { AssignedBatch } from './batch.ts';
import type { LogAdvancedEvent } from './events.ts';
import type { AttachMessage } from './messages.ts';
import type { OpenedLog } from './options.ts';

export class ReplicaLog {
  readonly epochs: EpochHistory;
  readonly bytes: CumulativeBytes;
  #generation: number;
  /** The generation that began with the last reset of the log. */
  #resetGeneration: number;
  #localLogStartOffset: Offset;
  #logEndOffset: Offset;
  #written: Offset;
  #durable: Offset;
  #state: 'open' | 'truncating' | 'failed' = 'open';

  constructor({ generation, localLogStartOffset, logEndOffset, epochs }: OpenedLog) {
    this.#generation = generation;
    this.#resetGeneration = generation;
    this.#localLogStartOffset = localLogStartOffset;
    this.#logEndOffset = logEndOffset;
    this.#written = logEndOffset;
    this.#durable = logEndOffset;
    this.epochs = new EpochHistory(epochs);
    this.bytes = new CumulativeBytes(logEndOffset);
  }

  get generation(): number {
    return this.#generation;
  }

  get localLogStartOffset(): Offset {
    return this.#localLogStartOffset;
  }

  get logEndOffset(): Offset {
    return this.#logEndOffset;
  }

  get written(): Offset {
    return this.#written;
  }

  get durable(): Offset {
    return this.#durable;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get isTruncating(): boolean {
    return this.#state === 'truncating';
  }

  get unwrittenBytes(): number {
    return this.bytes.total - this.bytes.below(this.#written);
  }

  append(batch: AssignedBatch): void {
    const { baseOffset, nextOffset, leaderEpoch } = batch;
    const logEndOffset = this.#logEndOffset;
    assert(this.#state === 'open', 'no batch may be appended during a truncation or after a log failure', {
      baseOffset,
    });
    assert(baseOffset === logEndOffset, 'P13: a batch must start at the log end', () => ({ baseOffset, logEndOffset }));
    this.epochs.append(leaderEpoch, baseOffset);
    this.bytes.add(nextOffset, batch.ownedBytes.length);
    this.#logEndOffset = nextOffset;
  }

  /**
   * Advances the written and the durable offset. The method never lowers them, because the reports of the log can
   * arrive out of order.
   */
  onAdvanced({ generation, written, durable }: LogAdvancedEvent): void {
    if (generation !== this.#generation || this.#state !== 'open') return;
    const isOrdered = durable <= written && written <= this.#logEndOffset;
    assert(isOrdered, 'the offsets must satisfy: log end offset >= written offset >= durable offset', () => ({
      written,
      durable,
      assigned: this.#logEndOffset,
    }));
    if (written > this.#written) this.#written = written;
    if (durable > this.#durable) this.#durable = durable;
  }

  /**
   * Starts a truncation, which removes all records from the offset `end` on. When the truncation ends, the remaining
   * records are durable.
   */
  truncate(end: Offset): void {
    assert(this.#state === 'open', 'only one truncation may run at a time', { end });
    const isShorter = end < this.#logEndOffset && end >= this.#localLogStartOffset;
    assert(isShorter, 'P9: a truncation must shorten the log', { end, logEndOffset: this.#logEndOffset });
    this.epochs.truncateTo(end);
    this.#startGeneration(end);
  }

  /** Removes all records from the log. The next record gets the offset `start`. */
  reset(start: Offset): void {
    assert(this.#state === 'open', 'only one truncation may run at a time', { start });
    this.epochs.truncateTo(this.#localLogStartOffset);
    this.#localLogStartOffset = start;
    this.#startGeneration(start);
    this.#resetGeneration = this.#generation;
  }

  onTruncated(generation: number): void {
    const isCurrent = this.#state === 'truncating' && generation === this.#generation;
    assert(isCurrent, 'a reported truncation must be the truncation in progress', { generation });
    this.#state = 'open';
  }

  onFailed(): void {
    this.#state = 'failed';
  }

  /** The log can delete segments even during a truncation, because a truncation changes only the end of the log. */
  onSegmentsDeleted(generation: number, localLogStartOffset: Offset): void {
    if (generation < this.#resetGeneration || localLogStartOffset <= this.#localLogStartOffset) return;
    assert(localLogStartOffset <= this.#written, 'P15: only written records may be deleted', { localLogStartOffset });
    this.#localLogStartOffset = localLogStartOffset;
    this.epochs.startAt(localLogStartOffset);
  }

  #startGeneration(logEndOffset: Offset): void {
    this.#generation += 1;
    this.#state = 'truncating';
    this.#logEndOffset = logEndOffset;
    this.#written = logEndOffset;
    this.#durable = logEndOffset;
    this.bytes.truncateTo(logEndOffset);
  }
}

// Counts the bytes below a given offset, but only the bytes that were appended after the replica was opened. The number
// is exact for recent offsets. For older offsets, the number can be lower than the exact value, but never higher.

interface Mark {
  readonly offset: Offset;
  readonly bytes: number;
}

const marksMax = 512;

class CumulativeBytes {
  /**
   * Each mark stores an offset and the total size of the batches that were added before this offset. The core needs no
   * sizes for offsets below the first mark.
   */
  #marks: Mark[];

  constructor(logEndOffset: Offset) {
    this.#marks = [{ offset: logEndOffset, bytes: 0 }];
  }

  get total(): number {
    return this.#marks.at(-1)?.bytes ?? 0;
  }

  add(nextOffset: Offset, bytes: number): void {
    const last = this.#marks.at(-1);
    assert(last !== undefined && nextOffset > last.offset, 'byte counts must be added in ascending order of offset', {
      nextOffset,
    });
    this.#marks.push({ offset: nextOffset, bytes: last.bytes + bytes });
    if (this.#marks.length <= marksMax) return;
    this.#marks = this.#marks.filter((_, at) => at % 2 === 0 || at === this.#marks.length - 1);
  }

  below(offset: Offset): number {
    return this.#lastUpTo(offset)?.bytes ?? 0;
  }

  forgetBelow(offset: Offset): void {
    const last = this.#lastUpTo(offset);
    const first = this.#marks[0];
    if (last === undefined || first === undefined || first === last) return;
    const at = this.#marks.indexOf(last);
    // Each removal copies the rest of the list. To save time, this method waits until it can remove many marks at once.
    if (at >= marksMax / 4 || at === this.#marks.length - 1) this.#marks.splice(0, at);
  }

  /** After a truncation, `total` still includes the bytes of the truncated batches. */
  truncateTo(end: Offset): void {
    this.#marks = [{ offset: end, bytes: this.total }];
  }

  #lastUpTo(offset: Offset): Mark | undefined {
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#marks[middle]?.offset ?? offset) <= offset) low = middle + 1;
      else high = middle;
    }
    return this.#marks[low - 1];
  }
}

// Finds the offset where two logs diverge (KIP-101, KIP-279, KIP-320). Each exchange between follower and leader
// removes at least one epoch from the follower's log, so the number of exchanges is limited. High watermarks cannot
// show where logs diverge: a follower learns the high watermark late, so the leader may already have acknowledged
// records above the follower's value.

export type LocalLog = Pick<ReplicaLog, 'epochs' | 'localLogStartOffset' | 'logEndOffset'>;

type LogComparison =
  | { readonly type: 'fits' }
  | { readonly type: 'reset' }
  | ({ readonly type: 'diverged' } & EpochEnd);

/**
 * Runs on the leader: compares the follower's log with this log. The result is `fits` if the follower's log is a prefix
 * of this log.
 */
export function compareWithFollower(
  own: LocalLog,
  { lastEpoch, logEndOffset }: Pick<AttachMessage, 'lastEpoch' | 'logEndOffset'>,
): LogComparison {
  if (logEndOffset < own.localLogStartOffset) return { type: 'reset' };
  if (lastEpoch === undefined) return { type: logEndOffset <= own.logEndOffset ? 'fits' : 'reset' };
  const found = own.epochs.endOf(lastEpoch, own.logEndOffset);
  // All records of the leader's log have later epochs than the follower's last record, so the logs cannot be compared.
  if (found === undefined) return { type: 'reset' };
  if (found.epoch === lastEpoch && logEndOffset <= found.end) return { type: 'fits' };
  return { type: 'diverged', epoch: found.epoch, end: found.end };
}

/**
 * Runs on the follower: returns the offset at which to truncate, based on the latest epoch that both logs may share.
 */
export function findTruncationOffset(own: LocalLog, shared: EpochEnd): Offset {
  const found = own.epochs.endOf(shared.epoch, own.logEndOffset);
  // All records of the follower's log have later epochs than the epoch in the leader's answer, so the follower removes
  // all its records.
  if (found === undefined) return own.localLogStartOffset;
  const end = found.epoch === shared.epoch && shared.end < found.end ? shared.end : found.end;
  assert(end <= own.logEndOffset, 'P9: a truncation must shorten the log', () => ({
    end,
    shared,
    own: own.logEndOffset,
  }));
  return end;
}
