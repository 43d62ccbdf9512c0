/**
 * The clock and the timers of this machine. By default, timers keep the process alive. Otherwise, a command could end
 * while it waits to retry a failed call. When a component stops, it must cancel its timers.
 */
import { performance } from 'node:perf_hooks';
import { assert } from '../base/assert.ts';
import { DurationHistogram } from '../base/metrics.ts';
import type { Clock, Timer } from '../ports/clock.ts';

/** Maximum time by which a timer can fire too early, because Node.js counts whole milliseconds. */
const earlyMsMax = 1;
/** The clock adds `earlyMsMax` to delays of at least this length, so that their timers never fire too early. */
const longDelayMs = 20;

/** Longest delay that Node.js supports. Node.js fires a timer with a longer delay immediately. */
const nodeDelayMsMax = 2 ** 31 - 1;

export class NodeClock implements Clock {
  /**
   * Measures how late the callback of each timer starts. A long delay means that other code has blocked the event loop.
   */
  readonly timerDelays = new DurationHistogram();
  readonly #keepsRunning: boolean;
  #delayMsMax = 0;

  /** If `keepsRunning` is false, the process can end while timers of this clock are waiting. */
  constructor({ keepsRunning = true }: { readonly keepsRunning?: boolean } = {}) {
    this.#keepsRunning = keepsRunning;
  }

  takeDelayMsMax(): number {
    const delayMsMax = this.#delayMsMax;
    this.#delayMsMax = 0;
    return delayMsMax;
  }

  monotonicMs(): number {
    return performance.now();
  }

  wallMs(): number {
    return Date.now();
  }

  callAfterMs(delayMs: number, action: () => void): Timer {
    assert(delayMs >= 0 && delayMs < Infinity, 'a timer must have a finite delay', () => ({ delayMs }));
    const dueMs = performance.now() + delayMs;
    let timer: NodeJS.Timeout;
    const wait = (remainingMs: number): void => {
      timer = setTimeout(
        () => {
          const leftMs = dueMs - performance.now();
          if (leftMs > 0) {
            wait(leftMs);
            return;
          }
          this.timerDelays.observe(-leftMs);
          this.#delayMsMax = Math.max(this.#delayMsMax, -leftMs);
          action();
        },
        Math.min(Math.ceil(remainingMs) + (remainingMs >= longDelayMs ? earlyMsMax : 0), nodeDelayMsMax),
      );
      if (!this.#keepsRunning) timer.unref();
    };
    wait(delayMs);
    return {
      cancel() {
        clearTimeout(timer);
      },
    };
  }

  callSoon(action: () => void): void {
    setImmediate(action);
  }
}
