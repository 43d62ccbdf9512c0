/**
 * Runs one seed of a scenario. In the safety phase, all faults of the plan can happen, and the checks must not fail. In
 * the liveness phase, the faults end on only one group of machines (the core). The core must converge within a time
 * limit. Some bugs would stay hidden if the faults ended on all machines.
 */
import { describePlan, drawFaultPlan } from './fault-plan.ts';
import { FaultInjector, noReduction, type SeedReduction } from './fault-injector.ts';
import type { Scenario, ScenarioRun } from './scenario.ts';
import type { SimulationProblem } from './world.ts';
import { Simulation } from './simulation.ts';

export interface SeedReport {
  readonly scenario: string;
  readonly seed: number;
  /** Hash of the complete trace. Identical runs have the same hash. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly counters: readonly (readonly [name: string, count: number])[];
  readonly problem: SimulationProblem | undefined;
  /** Last lines of the trace. */
  readonly lastLines: readonly string[];
  /** Machines, faults and steps of the run, so that a later run can omit some of them (`SeedReduction`). */
  readonly machines: readonly string[];
  readonly faults: readonly string[];
  /** Number of workload steps in the safety phase. */
  readonly steps: number;
}

export interface SeedOptions {
  /** This function receives every line of the trace. */
  readonly observe?: (line: string) => void;
  readonly cuts?: SeedReduction;
}

interface SeedProgress {
  machines: readonly string[];
  faults: readonly string[];
  steps: number;
}

const turnsBetweenDeepChecks = 2_000;
/**
 * Number of turns between two slow checks in a run that omits faults or steps. The checks run more often than usual, so
 * that the report shows the time of the failure more precisely.
 */
const turnsBetweenDeepChecksWithCuts = 50;

export async function runSeed(
  scenario: Scenario,
  seed: number,
  { observe, cuts = noReduction }: SeedOptions = {},
): Promise<SeedReport> {
  const progress: SeedProgress = { machines: [], faults: [], steps: 0 };
  const simulation = new Simulation({ seed, ...(observe === undefined ? {} : { observe }) });
  const { world } = simulation;
  try {
    await runPhases(simulation, scenario, { cuts, progress });
  } catch (fault) {
    // The seed also fails if the scenario or the simulator throws an error.
    world.fail({ what: 'the simulator must not throw errors', facts: { thrown: String(fault) }, cause: fault });
  }
  return {
    scenario: scenario.name,
    seed,
    hash: world.trace.outcome.hash,
    events: world.scheduler.actionsRun,
    virtualMs: world.nowMs,
    counters: world.reached.entries(),
    problem: world.problem,
    lastLines: world.trace.lastLines(),
    ...progress,
  };
}

async function runPhases(
  simulation: Simulation,
  scenario: Scenario,
  { cuts, progress }: { readonly cuts: SeedReduction; readonly progress: SeedProgress },
): Promise<void> {
  const { world } = simulation;
  const random = world.random.fork('run');
  const run = scenario.build(simulation, random.fork('scenario'));
  const plan = drawFaultPlan(random.fork('plan'), run.scope, scenario.planLimits);
  world.trace.record('world', describePlan(plan));
  world.reached.drawn('kinds of faults', plan.intervalMsMean.size);
  world.reached.drawn('machines to damage', plan.machinesToDamage.length);
  for (const kind of plan.intervalMsMean.keys()) world.reached.drawn('faults', kind);
  const injector = new FaultInjector({ simulation, plan, scope: run.scope, random: random.fork('faults'), cuts });
  progress.machines = run.scope.machines;
  progress.faults = injector.injected;
  injector.start();
  let isCoreHealed = false;
  keepStepping(simulation, run, () => {
    if (isCoreHealed) return true;
    progress.steps += 1;
    return !cuts.steps.has(progress.steps);
  });
  const check = checker(
    simulation,
    run,
    cuts === noReduction ? turnsBetweenDeepChecks : turnsBetweenDeepChecksWithCuts,
  );

  await simulation.run({ untilMs: Math.min(plan.safetyMs, cuts.safetyMsMax), until: check });
  if (world.problem !== undefined) return;

  const core = run.chooseCore(random.fork('core'), injector.damaged);
  world.trace.record('world', `core: ${core.join(' ')}`);
  isCoreHealed = true;
  injector.freezeExcept(core);
  run.onCoreHealed(core);
  const end = await simulation.run({
    untilMs: world.nowMs + run.convergenceMsMax,
    until: () => check() || run.hasConverged(),
  });
  checkDeeply(simulation, run);
  if (end === 'time-is-up' || end === 'nothing-left-to-do')
    world.fail({
      what: 'after the faults end, the machines must converge within the time limit',
      facts: { core, convergenceMsMax: run.convergenceMsMax },
    });
}

/** Creates a function that performs the checks of the scenario. That function returns true if a check has failed. */
function checker(simulation: Simulation, run: ScenarioRun, turnsBetween: number): () => boolean {
  const { world } = simulation;
  let turns = 0;
  return () => {
    turns += 1;
    const finding = run.check();
    if (finding !== undefined) world.fail(finding);
    if (turns % turnsBetween === 0) checkDeeply(simulation, run);
    return world.problem !== undefined;
  };
}

function checkDeeply({ world }: Simulation, run: ScenarioRun): void {
  const finding = run.checkDeeply();
  if (finding !== undefined) world.fail(finding);
}

function keepStepping({ world }: Simulation, run: ScenarioRun, isWanted: () => boolean): void {
  const random = world.random.fork('workload');
  const step = (): void => {
    if (isWanted()) run.step();
    world.scheduler.after(random.exponential(run.stepMsMean), step);
  };
  step();
}
