/**
 * Runs a simulation at the speed of the real clock, so that a test can use a simulated cluster like a real cluster.
 * Virtual time stops while the thread is blocked, for example by a debugger, so the simulated nodes do not time out.
 */
import { assert } from '../base/assert.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { ProcessPorts } from './process.ts';
import type { SimulationProblem, SimulatedWorld } from './world.ts';
import { runTurns } from './turn-loop.ts';

/**
 * If an action is late by more than this time, the simulation assumes that the thread was blocked. The blocked time
 * does not count as virtual time.
 */
const behindMsMax = 20;

export interface LiveTimeOptions {
  readonly world: SimulatedWorld;
  readonly clock: Clock;
  readonly onProblem: (problem: SimulationProblem) => void;
}

interface FastForward {
  readonly condition: () => boolean;
  readonly untilMs: number;
  readonly onEnd: (holds: boolean) => void;
}

export class LiveTime {
  readonly #options: LiveTimeOptions;
  #allowedMs: number;
  #checkedAtMs: number;
  #fastForward: FastForward | undefined;
  #timer: Timer | undefined;
  #isRunning = false;
  #isStopped = false;

  constructor(options: LiveTimeOptions) {
    this.#options = options;
    this.#allowedMs = options.world.nowMs;
    this.#checkedAtMs = options.clock.monotonicMs();
    options.world.scheduler.onNewNext = () => this.#wake();
    this.#wake();
  }

  /**
   * Returns a clock for code outside of the simulation, such as a client in a test. The monotonic time of this clock is
   * virtual time, and its wall time is real time.
   */
  clockOf({ clock }: Pick<ProcessPorts, 'clock'>): Clock {
    return {
      monotonicMs: () => {
        this.#passTime();
        return clock.monotonicMs();
      },
      wallMs: () => this.#options.clock.wallMs(),
      callAfterMs: (delayMs, action) => {
        this.#passTime();
        return clock.callAfterMs(delayMs, action);
      },
      callSoon: (action) => clock.callSoon(action),
    };
  }

  /**
   * Runs the simulation as fast as possible until `condition` returns true. The promise resolves to false if `withinMs`
   * of virtual time passes first, or if the simulation has stopped.
   */
  fastForwardUntil(condition: () => boolean, withinMs: number): Promise<boolean> {
    assert(this.#fastForward === undefined, 'only one fast forward may run at a time');
    if (this.#isStopped) return Promise.resolve(false);
    return new Promise((resolve) => {
      const onEnd = (holds: boolean): void => {
        this.#fastForward = undefined;
        this.#allowedMs = this.#options.world.nowMs;
        this.#checkedAtMs = this.#options.clock.monotonicMs();
        resolve(holds);
      };
      this.#fastForward = { condition, untilMs: this.#options.world.nowMs + withinMs, onEnd };
      this.#wake();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#options.world.scheduler.onNewNext = undefined;
    this.#fastForward?.onEnd(false);
  }

  /**
   * Advances virtual time, so that it follows the real clock. Without this call, virtual time would advance only when
   * an action runs.
   */
  #passTime(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#checkProgress();
    const { scheduler } = this.#options.world;
    scheduler.passUntil(Math.min(this.#allowedMs, scheduler.nextMs ?? Infinity));
  }

  #wake(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#timer?.cancel();
    this.#isRunning = true;
    runTurns({ turn: () => this.#turn(), onBatchStart() {}, onBatchEnd() {} }).then(
      () => {
        this.#isRunning = false;
        this.#sleep();
      },
      (bug: unknown) => this.#end({ what: 'the simulator must not throw errors', facts: {}, cause: bug }),
    );
  }

  /** Runs the next action that is due. Returns false if no action is due. */
  #turn(): boolean {
    const { scheduler, problem } = this.#options.world;
    if (this.#isStopped) return false;
    if (problem !== undefined) {
      this.#end(problem);
      return false;
    }
    const nextMs = scheduler.nextMs;
    const fastForward = this.#fastForward;
    if (fastForward !== undefined) {
      const holds = fastForward.condition();
      if (!holds && (nextMs ?? Infinity) <= fastForward.untilMs) return scheduler.runNext();
      if (!holds) scheduler.passUntil(fastForward.untilMs);
      fastForward.onEnd(holds);
    }
    if (nextMs === undefined) return false;
    if (nextMs > this.#allowedMs) this.#checkProgress();
    return nextMs <= this.#allowedMs && scheduler.runNext();
  }

  #sleep(): void {
    const nextMs = this.#options.world.scheduler.nextMs;
    if (nextMs === undefined || this.#isStopped) return;
    this.#checkProgress();
    if (nextMs <= this.#allowedMs || this.#fastForward !== undefined) this.#wake();
    else this.#timer = this.#options.clock.callAfterMs(nextMs - this.#allowedMs, () => this.#wake());
  }

  #checkProgress(): void {
    const { clock, world } = this.#options;
    const nowMs = clock.monotonicMs();
    const passedMs = nowMs - this.#checkedAtMs;
    this.#checkedAtMs = nowMs;
    const latestMs = (world.scheduler.nextMs ?? Infinity) + behindMsMax;
    this.#allowedMs = Math.max(this.#allowedMs, Math.min(this.#allowedMs + passedMs, latestMs));
  }

  #end(problem: SimulationProblem): void {
    this.stop();
    this.#options.onProblem(problem);
  }
}
