/**
 * The leader epochs of a log, each with its first offset (KIP-101). If a truncation removes all records of an epoch,
 * the history must also remove the epoch.
 */
import { assert } from './assert.ts';
import { countLeading } from './binary-search.ts';
import type { LeaderEpoch, Offset } from './positions.ts';

export interface EpochStart {
  readonly epoch: LeaderEpoch;
  /** First offset of the epoch. If the log starts in the middle of the epoch, this is the first offset of the log. */
  readonly start: Offset;
}

export interface EpochEnd {
  readonly epoch: LeaderEpoch;
  /** First offset of the next epoch, or the log end offset. */
  readonly end: Offset;
}

export class EpochHistory {
  #starts: EpochStart[] = [];

  constructor(starts: readonly EpochStart[] = []) {
    this.replace(starts);
  }

  get starts(): readonly EpochStart[] {
    return this.#starts;
  }

  get latest(): LeaderEpoch | undefined {
    return this.#starts.at(-1)?.epoch;
  }

  epochAt(offset: Offset): LeaderEpoch | undefined {
    return this.#starts[countLeading(this.#starts, (start) => start.start <= offset) - 1]?.epoch;
  }

  /** Returns the epoch at the last offset before `end`, or undefined if the log has no epoch before `end`. */
  epochBefore(end: Offset): LeaderEpoch | undefined {
    return this.#starts[countLeading(this.#starts, ({ start }) => start < end) - 1]?.epoch;
  }

  /**
   * Finds the largest epoch in this log that is less than or equal to `epoch`. Returns that epoch and its end offset
   * (KIP-279).
   */
  endOf(epoch: LeaderEpoch, logEndOffset: Offset): EpochEnd | undefined {
    const count = countLeading(this.#starts, (start) => start.epoch <= epoch);
    const found = this.#starts[count - 1];
    if (found === undefined) return undefined;
    const end = this.#starts[count]?.start ?? logEndOffset;
    assert(end >= found.start, 'an epoch must not end before its start', () => ({ ...found, end }));
    return { epoch: found.epoch, end };
  }

  append(epoch: LeaderEpoch, start: Offset): void {
    const { latest } = this;
    assert(latest === undefined || epoch >= latest, 'leader epochs must never decrease within a log', () => ({
      epoch,
      latest,
    }));
    if (epoch === latest) return;
    // If the latest epoch and the new epoch start at the same offset, the latest epoch has no records. The new epoch
    // replaces it.
    if (this.#starts.at(-1)?.start === start) this.#starts.pop();
    this.#starts.push({ epoch, start });
    this.#assertOrdered(this.#starts.length - 1);
  }

  truncateTo(end: Offset): void {
    this.#starts.length = countLeading(this.#starts, ({ start }) => start < end);
    assert((this.#starts.at(-1)?.start ?? -1) < end, 'every epoch of a log must start before the log end offset', {
      end,
    });
  }

  /** Removes the epochs before the offset `start`. Afterwards, the epoch that contains `start` begins at `start`. */
  startAt(start: Offset): void {
    const gone = countLeading(this.#starts, (epochStart) => epochStart.start <= start) - 1;
    if (gone < 0) return;
    const first = this.#starts[gone];
    assert(first !== undefined, 'the history must contain the epoch at the start of the log', { start });
    this.#starts.splice(0, gone + 1, { epoch: first.epoch, start });
  }

  replace(starts: readonly EpochStart[]): void {
    this.#starts = [...starts];
    for (let at = 1; at < this.#starts.length; at += 1) this.#assertOrdered(at);
  }

  #assertOrdered(at: number): void {
    const before = this.#starts[at - 1];
    const after = this.#starts[at];
    assert(
      before === undefined || after === undefined || (before.epoch < after.epoch && before.start < after.start),
      'a later epoch must start at a later offset',
      () => ({ before, after }),
    );
  }
}
