/**
 * A world of simulated machines in one thread, on virtual time. Each turn runs one action and all its promise
 * callbacks. Real events cannot interrupt a turn, so a seed always has the same result.
 */
import { assert } from '../base/assert.ts';
import type { StreamLimits } from '../ports/stream.ts';
import { setAmbientTrap } from './ambient-trap.ts';
import { catchRejections, runTurns } from './turn-loop.ts';
import { SimulatedNetwork } from './network/network.ts';
import { SimulatedProcess, type Boot } from './process.ts';
import { SimulatedWorld, type WorldOptions } from './world.ts';

export interface RunLimits {
  /** The run stops at this virtual time. The value Infinity means no limit. */
  readonly untilMs: number;
  /** The simulation calls this function after every turn. The run stops when this function returns true. */
  readonly until?: () => boolean;
}

/** Reason why a run stopped. */
export type RunEnd = 'condition-holds' | 'time-is-up' | 'nothing-left-to-do' | 'problem';

export interface SimulationOptions extends WorldOptions {
  readonly streamLimits?: StreamLimits;
}

export class Simulation {
  readonly world: SimulatedWorld;
  readonly network: SimulatedNetwork;
  readonly #processes = new Map<string, SimulatedProcess>();
  #isRunning = false;

  constructor(options: SimulationOptions) {
    this.world = new SimulatedWorld(options);
    this.network = new SimulatedNetwork(this.world, options.streamLimits);
  }

  get processes(): readonly SimulatedProcess[] {
    return [...this.#processes.values()];
  }

  /** Adds a machine with one process. The caller must start the process separately. */
  addProcess(name: string, boot: Boot): SimulatedProcess {
    assert(!this.#processes.has(name), 'names of machines must be unique', { name });
    const process = new SimulatedProcess({ name, world: this.world, network: this.network, boot });
    this.#processes.set(name, process);
    return process;
  }

  mustFindProcess(name: string): SimulatedProcess {
    const process = this.#processes.get(name);
    assert(process !== undefined, 'a machine with this name must exist', { name });
    return process;
  }

  /** Runs the simulation until it reaches one of the limits. Another call continues the same simulation. */
  async run({ untilMs, until }: RunLimits): Promise<RunEnd> {
    assert(!this.#isRunning, 'a simulation must not start while it is already running');
    this.#isRunning = true;
    const { world } = this;
    const { scheduler } = world;
    let end: RunEnd = 'condition-holds';
    const trap = setAmbientTrap((what) => {
      world.fail({
        what: 'simulated code must use only the simulated clock and simulated random numbers',
        facts: { touched: what },
      });
    });
    const stopListening = catchRejections((reason) => {
      if (world.enteredLast === undefined)
        world.fail({
          what: 'every rejected promise must be handled',
          facts: { reason: String(reason) },
          cause: reason,
        });
      else world.enteredLast.onUncaught(reason);
    });
    const stopAs = (why: RunEnd): boolean => {
      end = why;
      return false;
    };
    try {
      await runTurns({
        turn: () => {
          if (world.problem !== undefined) return stopAs('problem');
          if (until?.() === true) return stopAs('condition-holds');
          const nextMs = scheduler.nextMs;
          if (nextMs === undefined || nextMs > untilMs) {
            if (untilMs < Infinity) scheduler.passUntil(untilMs);
            return stopAs(nextMs === undefined ? 'nothing-left-to-do' : 'time-is-up');
          }
          world.trace.foldNumber(nextMs * 1024);
          return scheduler.runNext();
        },
        onBatchStart: () => {
          trap.armed = true;
        },
        onBatchEnd: () => {
          trap.armed = false;
        },
      });
    } finally {
      stopListening();
      trap.remove();
      this.#isRunning = false;
    }
    return end;
  }
}
