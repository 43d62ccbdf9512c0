/**
 * A scenario defines a cluster, a workload, checks, and the condition for convergence. `run-seed.ts` adds the faults.
 * Each seed can have a different cluster, for example with a different number of nodes.
 */
import type { Facts } from '../base/assert.ts';
import type { FaultScope, PlanLimits } from './fault-plan.ts';
import type { SimulatedRandom } from './random.ts';
import type { Simulation } from './simulation.ts';

export interface Scenario {
  readonly name: string;
  /**
   * Names of coverage counters that must be greater than 0 after a test campaign. A campaign is a run of many seeds.
   */
  readonly mustReach: readonly string[];
  /** A test campaign checks `mustReach` only if it runs at least this number of seeds. */
  readonly mustReachWithinSeeds: number;
  readonly planLimits?: PlanLimits;
  build(simulation: Simulation, random: SimulatedRandom): ScenarioRun;
}

/** A failed check. `what` is the rule that was broken, and `facts` contains details. */
export interface Finding {
  readonly what: string;
  readonly facts: Facts;
}

export interface ScenarioRun {
  readonly scope: FaultScope;
  /** Mean time between two steps of the workload. */
  readonly stepMsMean: number;
  /**
   * Performs one step of the workload, in the safety phase and in the liveness phase. The function must use
   * `SimulatedProcess.run` to call code of a process.
   */
  step(): void;
  /** A fast check that runs after every turn. */
  check(): Finding | undefined;
  /** A slow check that runs only sometimes during a run, and once at its end. */
  checkDeeply(): Finding | undefined;
  /**
   * Chooses the core: the machines whose faults end before the liveness phase. The core must be able to make progress
   * without the other machines, and must not contain a machine with damaged data.
   */
  chooseCore(random: SimulatedRandom, damaged: ReadonlySet<string>): readonly string[];
  /** The simulation calls this function at the start of the liveness phase, when all faults in the core have ended. */
  onCoreHealed(core: readonly string[]): void;
  /** Returns true if the core works again: for example, its machines answer all requests and have the same data. */
  hasConverged(): boolean;
  /** Maximum virtual time from the start of the liveness phase until the core has converged. */
  readonly convergenceMsMax: number;
}
