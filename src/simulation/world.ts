/**
 * The objects that all parts of a simulation share: virtual time, random numbers, the trace, the coverage counters, and
 * the first problem that the simulation has found.
 */
import type { Facts } from '../base/assert.ts';
import type { Clock } from '../ports/clock.ts';
import { CoverageCounters, SimulationTrace } from './trace.ts';
import { SimulatedRandom } from './random.ts';
import { SimulatedScheduler } from './scheduler.ts';

export interface SimulationProblem {
  /** The rule that was broken. The text contains no values, so that the same problem has the same text in each seed. */
  readonly what: string;
  readonly facts: Facts;
  /** The thrown error; undefined if no error was thrown. */
  readonly cause?: unknown;
}

export interface WorldOptions {
  readonly seed: number;
  readonly traceLinesKept?: number;
  /** The simulation calls this function with every new line of the trace. */
  readonly observe?: (line: string) => void;
}

const traceLinesKeptDefault = 50;

export class SimulatedWorld {
  readonly seed: number;
  readonly random: SimulatedRandom;
  readonly scheduler: SimulatedScheduler;
  readonly trace: SimulationTrace;
  readonly reached = new CoverageCounters();
  /**
   * The process whose code ran last. If a promise callback throws an error, the simulation assumes that this process
   * has caused the error.
   */
  enteredLast: { onUncaught(reason: unknown): void } | undefined;
  #problem: SimulationProblem | undefined;

  constructor({ seed, traceLinesKept = traceLinesKeptDefault, observe }: WorldOptions) {
    this.seed = seed;
    this.random = new SimulatedRandom(seed);
    this.scheduler = new SimulatedScheduler(this.random.fork('scheduler'));
    this.trace = new SimulationTrace(() => this.scheduler.nowMs, {
      linesKept: traceLinesKept,
      ...(observe === undefined ? {} : { observe }),
    });
  }

  /** The clock for objects that do not belong to a process, such as a disk. */
  get clock(): Pick<Clock, 'monotonicMs' | 'callAfterMs'> {
    const { scheduler } = this;
    return {
      monotonicMs: () => scheduler.nowMs,
      callAfterMs: (delayMs, action) => scheduler.after(delayMs, action),
    };
  }

  get nowMs(): number {
    return this.scheduler.nowMs;
  }

  /**
   * The first problem that the simulation has found. The simulation stops after this problem. It ignores later
   * problems, because they are usually consequences of the first one.
   */
  get problem(): SimulationProblem | undefined {
    return this.#problem;
  }

  fail(problem: SimulationProblem): void {
    if (this.#problem !== undefined) return;
    this.#problem = problem;
    this.trace.record('world', `PROBLEM: ${problem.what}`);
  }
}
