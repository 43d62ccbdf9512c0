/**
 * Virtual time: a heap of scheduled actions. If two actions have the same time, the seed decides their order. Times are
 * multiples of 1/1024 ms, so sums are exact and no timer fires too early because of rounding.
 */
import { assert } from '../base/assert.ts';
import type { SimulatedRandom } from './random.ts';

/**
 * Maximum number of actions that run at the same virtual time. A program that needs more actions probably contains an
 * endless loop without a delay.
 */
const actionsAtOneInstantMax = 100_000;
const actionsWaitingMax = 4_000_000;

export interface ScheduledAction {
  cancel(): void;
}

class HeapEntry implements ScheduledAction {
  readonly atMs: number;
  readonly tieBreak: number;
  readonly sequence: number;
  action: (() => void) | undefined;

  constructor(atMs: number, tieBreak: number, sequence: number, action: () => void) {
    this.atMs = atMs;
    this.tieBreak = tieBreak;
    this.sequence = sequence;
    this.action = action;
  }

  cancel(): void {
    this.action = undefined;
  }

  isBefore(other: HeapEntry): boolean {
    if (this.atMs !== other.atMs) return this.atMs < other.atMs;
    if (this.tieBreak !== other.tieBreak) return this.tieBreak < other.tieBreak;
    return this.sequence < other.sequence;
  }
}

export function onGridMs(timeMs: number): number {
  return Math.ceil(timeMs * 1024) / 1024;
}

export class SimulatedScheduler {
  onNewNext: (() => void) | undefined;
  readonly #heap: HeapEntry[] = [];
  readonly #tieBreaks: SimulatedRandom;
  #nowMs = 0;
  #sequence = 0;
  #ran = 0;
  #ranAtThisInstant = 0;

  constructor(random: SimulatedRandom) {
    this.#tieBreaks = random.fork('tie-breaks');
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Number of actions that have run. Two events belong to the same turn if this number is the same for both. */
  get actionsRun(): number {
    return this.#ran;
  }

  get nextMs(): number | undefined {
    while (this.#heap[0]?.action === undefined && this.#heap.length > 0) this.#pop();
    return this.#heap[0]?.atMs;
  }

  /** Runs `action` after a delay. If several actions have the same time, their order depends on the seed. */
  after(delayMs: number, action: () => void): ScheduledAction {
    assert(delayMs >= 0, 'a delay must not be negative', () => ({ delayMs }));
    return this.#push(this.#nowMs + onGridMs(delayMs), this.#tieBreaks.word(), action);
  }

  /**
   * Runs `action` at the current virtual time. Actions from earlier calls of `soon` run first. Actions that `after` has
   * scheduled for the same time run later.
   */
  soon(action: () => void): ScheduledAction {
    return this.#push(this.#nowMs, -1, action);
  }

  /** Runs the next action. Returns false if no action is scheduled. */
  runNext(): boolean {
    if (this.nextMs === undefined) return false;
    const next = this.#pop();
    const action = next?.action;
    assert(next !== undefined && action !== undefined, 'the heap must contain the next action');
    this.#advanceTo(next.atMs);
    this.#ran += 1;
    next.action = undefined;
    action();
    return true;
  }

  passUntil(timeMs: number): void {
    assert(timeMs <= (this.nextMs ?? Infinity), 'time must not advance beyond the next action', { timeMs });
    this.#nowMs = Math.max(this.#nowMs, Math.floor(timeMs * 1024) / 1024);
  }

  #advanceTo(timeMs: number): void {
    assert(timeMs >= this.#nowMs, 'virtual time must never go back', () => ({ timeMs, nowMs: this.#nowMs }));
    this.#ranAtThisInstant = timeMs === this.#nowMs ? this.#ranAtThisInstant + 1 : 0;
    assert(
      this.#ranAtThisInstant < actionsAtOneInstantMax,
      'virtual time must advance: the program may contain an endless loop without a delay',
      () => ({ nowMs: this.#nowMs, actionsAtOneInstantMax }),
    );
    this.#nowMs = timeMs;
  }

  #push(atMs: number, tieBreak: number, action: () => void): HeapEntry {
    const heap = this.#heap;
    assert(heap.length < actionsWaitingMax, 'the number of scheduled actions must not exceed its limit', () => ({
      actionsWaitingMax,
    }));
    this.#sequence += 1;
    const entry = new HeapEntry(atMs, tieBreak, this.#sequence, action);
    let at = heap.length;
    while (at > 0) {
      const parentAt = (at - 1) >> 1;
      const parent = heap[parentAt] as HeapEntry;
      if (!entry.isBefore(parent)) break;
      heap[at] = parent;
      at = parentAt;
    }
    heap[at] = entry;
    if (at === 0) this.onNewNext?.();
    return entry;
  }

  #pop(): HeapEntry | undefined {
    const heap = this.#heap;
    const top = heap[0];
    const last = heap.pop();
    if (top === undefined || last === undefined || heap.length === 0) return top;
    let at = 0;
    for (;;) {
      let childAt = at * 2 + 1;
      if (childAt >= heap.length) break;
      const sibling = heap[childAt + 1];
      if (sibling?.isBefore(heap[childAt] as HeapEntry) === true) childAt += 1;
      const child = heap[childAt] as HeapEntry;
      if (!child.isBefore(last)) break;
      heap[at] = child;
      at = childAt;
    }
    heap[at] = last;
    return top;
  }
}
