/**
 * Three end offsets of a log. All batches before `assigned` have received offsets. All batches before `written` are in
 * the file. All batches before `durable` survive a power failure. Callers can wait until one of these offsets reaches a
 * certain value.
 */
import { assert, type FaultError } from '../../base/assert.ts';
import type { Offset } from '../../base/positions.ts';

interface Waiter {
  readonly upTo: Offset;
  readonly resolve: () => void;
  readonly reject: (fault: FaultError) => void;
}

export class OffsetWaiters {
  #waiting: Waiter[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  wait(upTo: Offset): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ upTo, resolve, reject });
    });
  }

  reached(end: Offset): void {
    if (this.isEmpty) return;
    for (const { upTo, resolve } of this.#waiting) if (upTo <= end) resolve();
    this.#waiting = this.#waiting.filter(({ upTo }) => upTo > end);
  }

  fail(fault: FaultError): void {
    for (const { reject } of this.#waiting) reject(fault);
    this.#waiting = [];
  }
}

// Tracks the three end offsets of a log: assigned >= written >= durable (S7). A truncation starts a new generation. The
// log ignores the results of operations that started in an older generation.

export interface LogPosition {
  /** The owner of the log ignores positions of older generations. */
  readonly generation: number;
  /** The file contains all records below this offset, but they may not be durable yet. */
  readonly written: Offset;
  readonly durable: Offset;
}

export class LogPositions {
  #generation: number;
  #assigned: Offset;
  #written: Offset;
  #durable: Offset;

  constructor(generation: number, end: Offset) {
    this.#generation = generation;
    this.#assigned = end;
    this.#written = end;
    this.#durable = end;
  }

  get generation(): number {
    return this.#generation;
  }

  /** The log end offset. */
  get assigned(): Offset {
    return this.#assigned;
  }

  get written(): Offset {
    return this.#written;
  }

  get durable(): Offset {
    return this.#durable;
  }

  get position(): LogPosition {
    return { generation: this.#generation, written: this.#written, durable: this.#durable };
  }

  assign(batch: { readonly baseOffset: Offset; readonly nextOffset: Offset }): void {
    assert(batch.baseOffset >= this.#assigned, 'S13: the offsets of batches must increase', () => ({
      baseOffset: batch.baseOffset,
      logEnd: this.#assigned,
    }));
    assert(batch.nextOffset > batch.baseOffset, 'a batch must have at least one record', () => ({ ...batch }));
    this.#assigned = batch.nextOffset;
  }

  onWritten(upTo: Offset): void {
    assert(
      upTo >= this.#written && upTo <= this.#assigned,
      'S7: an offset must be assigned before its record is written',
      () => ({
        upTo,
        ...this.position,
        assigned: this.#assigned,
      }),
    );
    this.#written = upTo;
  }

  /** Returns true if the durable offset has advanced. */
  onFlushed(generation: number, upTo: Offset): boolean {
    if (generation !== this.#generation) return false;
    assert(upTo <= this.#written, 'S7: an offset must be written before it becomes durable', () => ({
      upTo,
      ...this.position,
    }));
    const moves = upTo > this.#durable;
    if (moves) this.#durable = upTo;
    return moves;
  }

  /**
   * Sets all three offsets to the new end after a truncation. The whole remaining log must be durable, and no write or
   * flush may still be running.
   */
  onTruncated(end: Offset): void {
    assert(end <= this.#assigned, 'a truncation must not extend the log', { end, assigned: this.#assigned });
    this.#begin(end);
  }

  /**
   * Sets all three offsets to the new start after the log was replaced by an empty log. All writes and flushes must
   * have finished.
   */
  onReset(start: Offset): void {
    this.#begin(start);
  }

  #begin(end: Offset): void {
    assert(this.#written === this.#assigned, 'a truncation must wait until all writes have finished', () => ({
      ...this.position,
    }));
    this.#generation += 1;
    this.#assigned = end;
    this.#written = end;
    this.#durable = end;
  }
}
