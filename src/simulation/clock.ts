/**
 * The clocks and timers of simulated processes. Each monotonic clock starts at a random time, to find bugs in which
 * code compares the monotonic times of two processes. A wall clock can show the wrong time, run too fast or too slow,
 * and jump.
 */
import { assert } from '../base/assert.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Incarnation } from './incarnation.ts';
import { onGridMs } from './scheduler.ts';

/** The wall clock starts at 2026-01-01. */
const wallAtStartMs = 1_767_225_600_000;

/** The wall clock of a simulated machine. The clock continues to run when the process of the machine ends. */
export class SimulatedWallClock {
  #offsetMs: number;
  #driftPerMs = 0;
  #driftSinceMs = 0;

  constructor(offsetMs: number) {
    this.#offsetMs = offsetMs;
  }

  readMs(nowMs: number): number {
    return Math.floor(wallAtStartMs + nowMs + this.#offsetMs + (nowMs - this.#driftSinceMs) * this.#driftPerMs);
  }

  jump(byMs: number): void {
    this.#offsetMs += byMs;
  }

  /** Changes the speed of the clock. With `gainPerMs` 0.001, the clock gains one millisecond per second from now on. */
  drift(nowMs: number, gainPerMs: number): void {
    this.#offsetMs += (nowMs - this.#driftSinceMs) * this.#driftPerMs;
    this.#driftSinceMs = nowMs;
    this.#driftPerMs = gainPerMs;
  }
}

const noTimer: Timer = { cancel() {} };

export class SimulatedClock implements Clock {
  readonly #incarnation: Incarnation;
  readonly #wall: SimulatedWallClock;
  readonly #monotonicOffsetMs: number;

  constructor(incarnation: Incarnation, wall: SimulatedWallClock, monotonicOffsetMs: number) {
    assert(
      onGridMs(monotonicOffsetMs) === monotonicOffsetMs,
      'times must be multiples of 1/1024 ms, so that sums are exact',
      { monotonicOffsetMs },
    );
    this.#incarnation = incarnation;
    this.#wall = wall;
    this.#monotonicOffsetMs = monotonicOffsetMs;
  }

  monotonicMs(): number {
    return this.#incarnation.world.nowMs + this.#monotonicOffsetMs;
  }

  wallMs(): number {
    return this.#wall.readMs(this.#incarnation.world.nowMs);
  }

  callAfterMs(delayMs: number, action: () => void): Timer {
    assert(delayMs >= 0 && delayMs < Infinity, 'a timer must have a finite delay', () => ({ delayMs }));
    const incarnation = this.#incarnation;
    if (!incarnation.mayAct('set a timer')) return noTimer;
    // A paused process queues the callback of an expired timer. If the process then cancels the timer, the callback
    // must not run.
    let isCancelled = false;
    const scheduled = incarnation.world.scheduler.after(delayMs, () =>
      incarnation.enter(() => {
        if (!isCancelled) action();
      }),
    );
    return {
      cancel() {
        isCancelled = true;
        scheduled.cancel();
      },
    };
  }

  callSoon(action: () => void): void {
    const incarnation = this.#incarnation;
    if (incarnation.mayAct('call soon')) incarnation.world.scheduler.soon(() => incarnation.enter(action));
  }
}
