/**
 * Deadlines and retry delays of calls. A call waits only with the methods of its `Deadline`, so every wait ends when
 * the call times out or is aborted.
 */
import type { Clock } from '../ports/clock.ts';
import type { Random } from '../ports/random.ts';
import { OdradekError } from './errors.ts';

const retryMsMin = 20;
const retryMsMax = 500;
const retryGrowth = 1.25;

/**
 * Returns the delay before the next attempt. The delay grows with each failure, but only up to half a second, so that
 * the client soon notices the end of an outage.
 */
export function retryDelayMs(failuresInARow: number): number {
  return Math.round(Math.min(retryMsMin * retryGrowth ** Math.max(0, failuresInARow - 1), retryMsMax));
}

/** Returns a partly random delay, so that many clients do not reconnect to a restarted node at the same time. */
export function jitteredRetryDelayMs(failuresInARow: number, random: Pick<Random, 'integerBelow'>): number {
  const certainMs = retryDelayMs(failuresInARow) >> 1;
  return certainMs + random.integerBelow(certainMs + 1);
}

/** Options that every call of this library accepts. */
export interface CallOptions {
  /** Time after which the call fails. The timeout error tells whether the call may have taken effect. */
  readonly timeoutMs?: number | undefined;
  /** Signal that aborts the call. */
  readonly signal?: AbortSignal | undefined;
}

const callTimeoutMsDefault = 30_000;
/** Minimum remaining time for a new attempt. With less time, the node could not answer before the deadline. */
const attemptMsMin = 20;
/**
 * Minimum remaining time for the retry of a change that a node has rejected. If the timeout of the call is shorter than
 * 5 seconds, the minimum is a tenth of the timeout.
 */
const changeMsMin = 500;

export interface DeadlineOptions extends CallOptions {
  /** Name of the option that sets the timeout. The timeout error contains this name. Default: `timeoutMs`. */
  readonly option?: string;
}

interface Condition<Value> {
  /** Returns undefined to continue waiting. If the result is an error, the wait ends with this error. */
  readonly check: () => Value | OdradekError | undefined;
  /** Calls `onChange` after each change that can affect `check`. Returns a function that removes the listener. */
  readonly listen: (onChange: () => void) => () => void;
  /** Returns the reason why the wait is not over. The timeout error contains this reason. */
  readonly explain?: () => OdradekError | undefined;
}

export class Deadline {
  readonly #clock: Clock;
  readonly #endMs: number;
  readonly #changeMsMin: number;
  readonly #signal: AbortSignal | undefined;
  readonly #option: string;
  /** Description of the call for error messages, such as "create the topic orders". */
  readonly operation: string;

  constructor(clock: Clock, options: DeadlineOptions, operation: string) {
    const { timeoutMs = callTimeoutMsDefault, signal, option = 'timeoutMs' } = options;
    if (!(timeoutMs >= 0))
      throw new OdradekError({
        code: 'invalid-request',
        message: `timeoutMs is ${timeoutMs}; use at least 0 milliseconds`,
      });
    this.#clock = clock;
    this.#endMs = clock.monotonicMs() + timeoutMs;
    this.#changeMsMin = Math.min(changeMsMin, timeoutMs / 10);
    this.#signal = signal;
    this.#option = option;
    this.operation = operation;
  }

  get remainingMs(): number {
    return Math.max(0, this.#endMs - this.#clock.monotonicMs());
  }

  /** Options for another call that must end at the same deadline. */
  get remainingOptions(): DeadlineOptions {
    return { timeoutMs: this.remainingMs, signal: this.#signal, option: this.#option };
  }

  /**
   * Returns an error if the call has timed out or was aborted, and undefined if the call can continue. `latest` is the
   * error of the last attempt. Also returns an error if a node has rejected a change shortly before the deadline,
   * because a retry could time out with an unknown outcome.
   */
  findExpiry(latest?: OdradekError, isChange = false): OdradekError | undefined {
    const isLateChange = isChange && latest?.mayHaveHappened === false && this.remainingMs < this.#changeMsMin;
    if (!this.#hasExpired && !isLateChange) return undefined;
    const mayHaveHappened = latest?.mayHaveHappened ?? false;
    if (this.#signal?.aborted === true) {
      const message = `could not ${this.operation}: the AbortSignal was aborted`;
      return new OdradekError({ code: 'aborted', message, mayHaveHappened, cause: this.#signal.reason });
    }
    const reason = latest === undefined ? '' : `: ${latest.message}`;
    const { code = 'time-over' } = latest ?? {};
    const message = `could not ${this.operation} before the timeout${reason}`;
    const facts = { ...latest?.facts, option: this.#option };
    return new OdradekError({ code, message, mayHaveHappened, facts, cause: latest });
  }

  /**
   * Waits until `check` returns a result or an error. The method calls `check` at once, and after every change that
   * `listen` reports.
   */
  waitFor<Value>({ check, listen, explain }: Condition<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const tryOnce = (): void => {
        // Creating an error is expensive, so the code creates the timeout error only after the deadline.
        const found = check() ?? (this.#hasExpired ? this.findExpiry(explain?.()) : undefined);
        if (found === undefined) return;
        timer?.cancel();
        stopListening();
        this.#signal?.removeEventListener('abort', tryOnce);
        if (found instanceof OdradekError) reject(found);
        else resolve(found);
      };
      // The timer fires one millisecond after the deadline, so that the deadline has certainly expired.
      const timer = this.#endMs < Infinity ? this.#clock.callAfterMs(this.remainingMs + 1, tryOnce) : undefined;
      const stopListening = listen(tryOnce);
      this.#signal?.addEventListener('abort', tryOnce);
      tryOnce();
    });
  }

  /** Waits for the result of `work`. Returns undefined if the deadline expires first, and ignores a later result. */
  race<Value>(work: Promise<Value>): Promise<Value | undefined> {
    const signal = this.#signal;
    if (signal === undefined && this.#endMs === Infinity) return work;
    return new Promise((resolve, reject) => {
      const stop = (): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', stop);
        resolve(undefined);
      };
      const timer = this.#endMs < Infinity ? this.#clock.callAfterMs(this.remainingMs, stop) : undefined;
      signal?.addEventListener('abort', stop);
      if (signal?.aborted === true) stop();
      work.then(resolve, reject).finally(stop);
    });
  }

  /** Waits for `pauseMs`. If that would leave too little time for another attempt, waits until the deadline instead. */
  sleep(pauseMs: number): Promise<void> {
    const waitMs = pauseMs + attemptMsMin > this.remainingMs ? this.remainingMs : pauseMs;
    return new Promise((resolve) => {
      const done = (): void => {
        timer.cancel();
        this.#signal?.removeEventListener('abort', done);
        resolve();
      };
      const timer = this.#clock.callAfterMs(waitMs, done);
      this.#signal?.addEventListener('abort', done);
    });
  }

  get #hasExpired(): boolean {
    return this.#signal?.aborted === true || this.remainingMs === 0;
  }
}
