/**
 * Simulates the duration and the failures of operations on a disk or a key-value store. Concurrent operations can
 * complete in any order.
 */
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { SimulatedRandom } from '../random.ts';
import type { DiskLatency } from './faults.ts';

/** Only a bug in the simulated program can cause this many concurrent operations. */
const operationsInFlightMax = 100_000;

export interface DeviceOptions<Fault extends string> {
  readonly clock: Pick<Clock, 'monotonicMs' | 'callAfterMs'>;
  readonly random: SimulatedRandom;
  readonly onFault: (fault: Fault) => void;
}

export class SimulatedDevice<Fault extends string> {
  readonly random: SimulatedRandom;
  readonly onFault: (fault: Fault) => void;
  readonly #clock: Pick<Clock, 'monotonicMs' | 'callAfterMs'>;
  #stuckUntilMs = -Infinity;
  #inFlight = 0;

  constructor({ clock, random, onFault }: DeviceOptions<Fault>) {
    this.#clock = clock;
    this.random = random;
    this.onFault = onFault;
  }

  chance(probability: number): boolean {
    // A disabled fault draws no random number, so it does not change the random numbers of the other faults.
    return probability > 0 && this.random.chance(probability);
  }

  stickFor(durationMs: number): void {
    this.#stuckUntilMs = Math.max(this.#stuckUntilMs, this.#clock.monotonicMs() + durationMs);
  }

  /**
   * Ends the effect of `stickFor` for new operations. Operations that are already blocked still complete at the time
   * that `stickFor` has set.
   */
  unstick(): void {
    this.#stuckUntilMs = -Infinity;
  }

  /** Calls `onComplete` after a random time, which simulates the duration of the operation. */
  start(latency: DiskLatency, onComplete: () => void): { cancel(): void } {
    assert(this.#inFlight < operationsInFlightMax, 'the number of operations in flight must not exceed its limit', {
      operationsInFlightMax,
    });
    this.#inFlight += 1;
    let timer: Timer;
    let isOver = false;
    const over = (): void => {
      assert(!isOver, 'an operation must not end twice');
      isOver = true;
      this.#inFlight -= 1;
    };
    const waitMs = (delayMs: number): void => {
      timer = this.#clock.callAfterMs(delayMs, () => {
        const stuckForMs = this.#stuckUntilMs - this.#clock.monotonicMs();
        if (stuckForMs > 0) {
          waitMs(stuckForMs);
          return;
        }
        over();
        onComplete();
      });
    };
    waitMs(latency.msMin + this.random.exponential(latency.msMean));
    return {
      cancel() {
        timer.cancel();
        over();
      },
    };
  }
}

// An operation on a disk or a store takes effect when it completes. If the simulated process is killed before that, the
// promise never settles. An interrupted write may leave a part of its bytes on the disk.

export interface StorageUser {
  /** Runs `action` immediately, or when the paused process resumes. If the process has ended, the action never runs. */
  enter(action: () => void): void;
  /**
   * Returns true if the operation may take effect. If the result is false, the promise of the operation never settles.
   */
  mayAct(operation: string): boolean;
}

/** Tests without simulated processes use this implementation. */
export const singleProcessUser: StorageUser = {
  enter(action) {
    action();
  },
  mayAct: () => true,
};

export interface StorageOperation<Value> {
  readonly name: string;
  readonly latency: DiskLatency;
  /** Performs the operation. If this function throws an error, the promise of the operation rejects. */
  readonly work: () => Value;
  /** Called if the process is killed before the operation completes. */
  readonly cutShort?: (() => void) | undefined;
}

export class StorageSession<Fault extends string> {
  readonly #device: SimulatedDevice<Fault>;
  readonly #user: StorageUser;
  readonly #inFlight = new Set<() => void>();
  #isAlive = true;

  constructor(device: SimulatedDevice<Fault>, user: StorageUser) {
    this.#device = device;
    this.#user = user;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** Stops all operations in flight. Their promises never settle. */
  end(): void {
    this.#isAlive = false;
    for (const abandon of this.#inFlight) abandon();
    this.#inFlight.clear();
  }

  perform<Value>({ name, latency, work, cutShort }: StorageOperation<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      if (!this.#isAlive || !this.#user.mayAct(name)) return;
      const started = this.#device.start(latency, () => {
        assert(this.#isAlive, 'no operation may complete after its process has ended', { name });
        this.#inFlight.delete(abandon);
        try {
          const value = work();
          this.#user.enter(() => resolve(value));
        } catch (fault) {
          this.#user.enter(() => reject(fault));
        }
      });
      const abandon = (): void => {
        started.cancel();
        cutShort?.();
      };
      this.#inFlight.add(abandon);
    });
  }
}
