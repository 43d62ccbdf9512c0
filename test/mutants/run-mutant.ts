/**
 * Runs the tests of one planted bug, and then seeds of its scenario, until a run fails because of the bug.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Mutant } from './mutant.ts';
import { copyProjectWith, removeCopy, runIn, type RunOutcome } from './project-copy.ts';

export interface MutantLimits {
  readonly testsMsMax: number;
  readonly seedsMsMax: number;
  readonly seedsMax: number;
}

export type Verdict =
  | { readonly type: 'killed'; readonly killer: string; readonly seeds: number | undefined }
  | { readonly type: 'wrong-reason'; readonly output: string }
  | { readonly type: 'survived' };

export async function runMutant(mutant: Mutant, limits: MutantLimits): Promise<Verdict> {
  const folder = copyProjectWith(mutant);
  try {
    const byTests = mutant.tests.length === 0 ? undefined : await detectByTests(folder, mutant, limits);
    if (byTests?.type === 'killed' || mutant.scenario === undefined) return byTests ?? { type: 'survived' };
    const bySeeds = judge(mutant, await runSeeds(folder, mutant.scenario, limits), seedKiller);
    return bySeeds.type === 'survived' ? (byTests ?? bySeeds) : bySeeds;
  } finally {
    removeCopy(folder);
  }
}

/** Runs the test files whose text matches `breaks` first, because one of them usually detects the bug. */
async function detectByTests(folder: string, mutant: Mutant, limits: MutantLimits): Promise<Verdict> {
  const all = readdirSync(join(folder, 'test'), { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path}`)
    .filter((path) => path.endsWith('.test.ts') && mutant.tests.some((named) => path.includes(named)));
  const likely = all.filter((path) => mutant.breaks.test(readFileSync(join(folder, path), 'utf8')));
  if (likely.length > 0 && likely.length < all.length) {
    const verdict = await detectByFiles(folder, { ...mutant, tests: likely }, limits);
    if (verdict.type === 'killed') return verdict;
  }
  return detectByFiles(folder, mutant, limits);
}

/**
 * Runs the tests until the first failure. If the first failure does not match `breaks`, the function runs all tests,
 * because another failure may match.
 */
async function detectByFiles(folder: string, mutant: Mutant, limits: MutantLimits): Promise<Verdict> {
  const first = await runTests(folder, mutant, limits, ['--bail=1']);
  const verdict = judge(mutant, first, testKiller);
  if (verdict.type !== 'wrong-reason' || first.timedOut) return verdict;
  return judge(mutant, await runTests(folder, mutant, limits), testKiller);
}

function runTests(
  folder: string,
  mutant: Mutant,
  limits: MutantLimits,
  more: readonly string[] = [],
): Promise<RunOutcome> {
  const argv = ['node_modules/vitest/vitest.mjs', 'run', ...more, '--reporter=verbose', ...mutant.tests];
  return runIn(folder, argv, limits.testsMsMax);
}

function runSeeds(folder: string, scenario: string, limits: MutantLimits): Promise<RunOutcome> {
  const argv = ['--import', 'tsx', 'test/sim/main.ts', '--scenario', scenario, '--seeds', String(limits.seedsMax)];
  return runIn(folder, [...argv, '--workers', '1', '--stop-at-first'], limits.seedsMsMax);
}

/**
 * A failure counts only if it matches `breaks`. A ReferenceError never counts, because it shows that the replacement
 * uses a name that no longer exists.
 */
function judge(mutant: Mutant, outcome: RunOutcome, killerOf: (output: string, breaks: RegExp) => Killer): Verdict {
  if (outcome.exitCode === 0 && !outcome.timedOut) return { type: 'survived' };
  // The verbose report also lists tests that passed or were skipped.
  const output = outcome.output.replaceAll(/^\s*[✓·↓].*$/gm, '');
  if (output.includes('ReferenceError')) return { type: 'wrong-reason', output };
  if (mutant.breaks.test(output)) return { type: 'killed', ...killerOf(output, mutant.breaks) };
  return { type: 'wrong-reason', output };
}

interface Killer {
  readonly killer: string;
  readonly seeds: number | undefined;
}

function testKiller(output: string, breaks: RegExp): Killer {
  const failed = Array.from(output.matchAll(/^ *(?:FAIL|×) +(.+?)(?: \d+ms)?$/gm), ([, test = '']) => test);
  const name = failed.find((test) => breaks.test(test)) ?? failed[0] ?? 'a test that named no name';
  // Random tests start at seed 1 and print the seed that failed.
  const seed = /_SEED=(\d+)/.exec(output)?.[1];
  return {
    killer: name.split(' > ').slice(1).join(' > ') || name,
    seeds: seed === undefined ? undefined : Number(seed),
  };
}

function seedKiller(output: string): Killer {
  const needed = /needed (\d+) seeds?/.exec(output)?.[1];
  const problem = /problem: (.+)/.exec(output)?.[1] ?? 'a seed';
  return { killer: problem, seeds: needed === undefined ? undefined : Number(needed) };
}
