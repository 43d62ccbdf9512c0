/**
 * Reduces a failing seed: it searches for a shorter run with fewer machines, faults and steps that fails in the same
 * way.
 *
 * The search is greedy. The search first removes large parts and then smaller parts, and keeps each reduction that
 * still fails. The result is not the smallest possible run.
 */
import { assert } from '../../src/base/assert.ts';
import { runSeed, type SeedReport } from '../../src/simulation/run-seed.ts';
import type { Scenario } from '../../src/simulation/scenario.ts';
import { noReduction, type SeedReduction } from '../../src/simulation/fault-injector.ts';

export interface ShrinkLimits {
  readonly runsMax: number;
  /** Called before each run. Returns false if no time is left. */
  readonly hasTime: () => boolean;
}

export interface ShrunkSeed {
  readonly cuts: SeedReduction;
  /** The result of the original run and the result of the reduced run. */
  readonly whole: SeedReport;
  readonly least: SeedReport;
  readonly runs: number;
}

/** Number of attempts to shorten a run by binary search. */
const halvings = 6;
/**
 * Maximum number of parts that each round removes one by one. A part that was necessary in an earlier round may become
 * unnecessary later.
 */
const piecesOfRounds = [32, 128, Infinity, Infinity];

export async function shrinkSeed(scenario: Scenario, whole: SeedReport, limits: ShrinkLimits): Promise<ShrunkSeed> {
  assert(whole.problem !== undefined, 'only a failing seed is shrunk', { seed: whole.seed });
  const shrinking = new Shrinking(scenario, whole, limits);
  await shrinking.run();
  return { cuts: shrinking.cuts, whole, least: shrinking.least, runs: shrinking.runs };
}

class Shrinking {
  cuts = noReduction;
  least: SeedReport;
  runs = 0;
  readonly #scenario: Scenario;
  readonly #whole: SeedReport;
  readonly #limits: ShrinkLimits;

  constructor(scenario: Scenario, whole: SeedReport, limits: ShrinkLimits) {
    this.#scenario = scenario;
    this.#whole = whole;
    this.#limits = limits;
    this.least = whole;
  }

  async run(): Promise<void> {
    for (const pieces of piecesOfRounds) {
      await this.#shorten();
      await this.#leaveOut(this.#whole.machines, 'machines', pieces);
      await this.#leaveOut(this.least.faults, 'faults', pieces);
      const steps = Array.from({ length: this.least.steps }, (_, at) => at + 1);
      await this.#leaveOut(steps, 'steps', pieces);
    }
  }

  async #shorten(): Promise<void> {
    let tooShortMs = 0;
    for (let count = 0; count < halvings; count += 1) {
      const safetyMsMax = (tooShortMs + Math.min(this.cuts.safetyMsMax, this.least.virtualMs)) / 2;
      if (!(await this.#failsWith({ ...this.cuts, safetyMsMax }))) tooShortMs = safetyMsMax;
    }
  }

  async #leaveOut(
    all: readonly (string | number)[],
    kind: 'machines' | 'faults' | 'steps',
    piecesMax: number,
  ): Promise<void> {
    const isLeft = (item: string | number): boolean => !(this.cuts[kind] as ReadonlySet<unknown>).has(item);
    const items = all.filter(isLeft);
    for (let size = items.length; size >= 1 && items.length / size <= piecesMax; size = Math.floor(size / 2))
      for (let at = 0; at < items.length; at += size) {
        const piece = items.slice(at, at + size).filter(isLeft);
        if (piece.length > 0) await this.#failsWith({ ...this.cuts, [kind]: new Set([...this.cuts[kind], ...piece]) });
      }
  }

  /** Returns true if the run fails in the same way. A failing run then becomes the smallest known failure. */
  async #failsWith(cuts: SeedReduction): Promise<boolean> {
    if (this.runs >= this.#limits.runsMax || !this.#limits.hasTime()) return false;
    this.runs += 1;
    const report = await runSeed(this.#scenario, this.#whole.seed, { cuts });
    // A run with another problem has another cause.
    if (report.problem?.what !== this.#whole.problem?.what || report.virtualMs > this.#whole.virtualMs) return false;
    this.cuts = cuts;
    this.least = report;
    return true;
  }
}
