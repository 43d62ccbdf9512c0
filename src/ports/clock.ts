/**
 * The interface to clocks and timers.
 */

export interface Clock {
  /** Use the monotonic clock for intervals and deadlines. */
  monotonicMs(): number;
  /**
   * The wall clock may jump by years in both directions. Use the wall clock only for timestamps, never for decisions.
   */
  wallMs(): number;
  /** Calls `action` after the delay. Even if the delay is 0, `action` runs in a later turn of the event loop. */
  callAfterMs(delayMs: number, action: () => void): Timer;
  /** Calls `action` at the end of the current turn of the event loop, like `setImmediate`. */
  callSoon(action: () => void): void;
}

export interface Timer {
  cancel(): void;
}

/** Resolves after `delayMs`. A core must not call this function: a core gets the time only from its events. */
export function delay(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    clock.callAfterMs(delayMs, resolve);
  });
}
