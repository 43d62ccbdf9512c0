/**
 * The leader epochs of the batches that a consumer has received from one partition. A commit contains the epoch of the
 * record before its offset (R4, KIP-320). That epoch must be exact: an older epoch causes a false report of lost
 * records, and a newer epoch hides lost records.
 */
import type { LeaderEpoch } from '../../base/positions.ts';

/** The offsets from `from` (inclusive) to `to` (exclusive) were written in `epoch`. */
export interface EpochRange {
  readonly epoch: LeaderEpoch;
  readonly from: number;
  to: number;
}

export class ReceivedEpochs {
  /** In offset order. Compaction can leave a gap between two ranges. The epoch of an offset in a gap is unknown. */
  #ranges: EpochRange[] = [];

  /** Takes ownership of `range`. */
  add(range: EpochRange): void {
    const last = this.#ranges.at(-1);
    if (last?.epoch === range.epoch) last.to = range.to;
    else this.#ranges.push(range);
  }

  /** Returns the epoch of the offset `position - 1`, or undefined if that epoch is unknown. */
  epochBefore(position: number): LeaderEpoch | undefined {
    return this.#ranges.find(({ from, to }) => from < position && position <= to)?.epoch;
  }

  /** Returns the end offset of `epoch`. If a record of `epoch` has this offset or a higher one, the record was lost. */
  endOf(epoch: LeaderEpoch): number {
    // The search starts at the end, because the first range can have a committed epoch that is too large.
    const at = this.#ranges.findLastIndex((range) => range.epoch <= epoch);
    return this.#ranges[at + 1]?.from ?? this.#ranges[at]?.to ?? 0;
  }

  /** Removes the ranges that `epochBefore` does not need for `position` or a later position. */
  dropBefore(position: number): void {
    while ((this.#ranges[0]?.to ?? Infinity) < position) this.#ranges.shift();
  }

  /** Removes the epochs of the offset `end` and of all later offsets. */
  truncateTo(end: number): void {
    const kept = this.#ranges.filter(({ from }) => from < end);
    this.#ranges = kept.map((range) => ({ ...range, to: Math.min(range.to, end) }));
  }
}
