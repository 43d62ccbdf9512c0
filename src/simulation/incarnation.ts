/**
 * One run of a simulated process, from its start to a crash, power failure or exit. If the process ends in the middle
 * of a turn, its remaining operations in that turn have no effect. An operation of the ended process in a later turn is
 * a bug, and fails the simulation.
 */
import { assert, FaultError } from '../base/assert.ts';
import type { SimulatedWorld } from './world.ts';

export type Ending =
  | 'crash' // the process is killed; its machine resets the open streams and refuses new connections
  | 'exit' // the process stops itself after a fault; its machine resets the open streams and refuses new connections
  | 'power-cut'; // the machine loses power: it does not answer, and unsynced data may be lost

/** Maximum number of events that wait for a paused process. The simulation reaches this limit only because of a bug. */
const heldWhilePausedMax = 1_000_000;

export class Incarnation {
  readonly processName: string;
  /** Number of this run of the process. The first run has the number 1. */
  readonly number: number;
  readonly world: SimulatedWorld;
  readonly #onExit: (fault: FaultError) => void;
  readonly #onDeath: ((ending: Ending) => void)[] = [];
  #state: 'running' | 'paused' | 'dead' = 'running';
  #changedAtAction = -1;
  #held: (() => void)[] = [];
  #plannedCrash: { operationsLeft: number; readonly crash: () => void } | undefined;

  constructor(world: SimulatedWorld, processName: string, number: number, onExit: (fault: FaultError) => void) {
    this.world = world;
    this.processName = processName;
    this.number = number;
    this.#onExit = onExit;
  }

  get isAlive(): boolean {
    return this.#state !== 'dead';
  }

  get isPaused(): boolean {
    return this.#state === 'paused';
  }

  /**
   * Runs `action` in this simulated process. If the process is paused, the action waits until it resumes. If the
   * process has ended, the action never runs.
   */
  enter(action: () => void): void {
    if (this.#state === 'dead') return;
    if (this.#state === 'paused') {
      assert(
        this.#held.length < heldWhilePausedMax,
        'the number of events queued for a paused process must not exceed its limit',
        {
          heldWhilePausedMax,
        },
      );
      this.#held.push(action);
      return;
    }
    this.world.enteredLast = this;
    try {
      action();
    } catch (fault) {
      this.onUncaught(fault);
    }
  }

  /**
   * Returns true if the process may perform an operation now. If the result is false, the caller must not perform the
   * operation or settle any promise.
   */
  mayAct(operation: string): boolean {
    if (this.#plannedCrash !== undefined) this.#countDownToCrash(this.#plannedCrash);
    if (this.#state === 'running' || this.#changedAtAction === this.world.scheduler.actionsRun)
      return this.#state !== 'dead';
    this.world.fail({
      what: 'a process must not perform operations while it is paused or after it has ended',
      facts: { process: this.processName, incarnation: this.number, state: this.#state, operation },
    });
    return false;
  }

  /**
   * Calls `crash` just before the nth operation from now. In this way, a process can crash between two operations of
   * the same turn. `crash` must end the process.
   */
  crashAt(nthOperation: number, crash: () => void): void {
    assert(nthOperation >= 1, 'the number of the operation must be at least 1', { nthOperation });
    this.#plannedCrash = { operationsLeft: nthOperation, crash };
  }

  spare(): void {
    this.#plannedCrash = undefined;
  }

  /** Registers a function that runs when the process ends. The functions run in the order of their registration. */
  onDeath(cleanUp: (ending: Ending) => void): void {
    assert(this.isAlive, 'a process must be alive to register an onDeath callback', { process: this.processName });
    this.#onDeath.push(cleanUp);
  }

  /**
   * Handles an error that the process has not caught. A FaultError ends the process. Any other error is a bug and fails
   * the simulation.
   */
  onUncaught(thrown: unknown): void {
    if (!this.isAlive) return;
    if (thrown instanceof FaultError) {
      this.#onExit(thrown);
      return;
    }
    this.world.fail({
      what: 'a process must throw only errors of the class FaultError',
      facts: { process: this.processName, incarnation: this.number, thrown: String(thrown), ...factsOf(thrown) },
      cause: thrown,
    });
  }

  pause(): void {
    assert(this.#state === 'running', 'only a running process can be paused', { state: this.#state });
    this.#become('paused');
  }

  /** Continues the process after a pause. Each event that arrived during the pause runs in a separate turn. */
  resume(): void {
    assert(this.#state === 'paused', 'only a paused process can be resumed', { state: this.#state });
    this.#become('running');
    const held = this.#held;
    this.#held = [];
    for (const action of held) this.world.scheduler.soon(() => this.enter(action));
  }

  end(ending: Ending): void {
    assert(this.isAlive, 'a process must not end twice', { process: this.processName });
    this.#become('dead');
    this.#held = [];
    for (const cleanUp of this.#onDeath) cleanUp(ending);
  }

  #countDownToCrash(plannedCrash: { operationsLeft: number; readonly crash: () => void }): void {
    plannedCrash.operationsLeft -= 1;
    if (plannedCrash.operationsLeft > 0) return;
    this.#plannedCrash = undefined;
    if (this.#state === 'running') plannedCrash.crash();
  }

  #become(state: 'running' | 'paused' | 'dead'): void {
    this.#state = state;
    this.#changedAtAction = this.world.scheduler.actionsRun;
  }
}

function factsOf(thrown: unknown): object {
  const facts: unknown = thrown instanceof Error && 'facts' in thrown ? thrown.facts : undefined;
  return typeof facts === 'object' && facts !== null ? { facts } : {};
}
