/**
 * Tests of the replicated register with all kinds of faults, of deterministic seeds, and of planted bugs.
 */
import { expect, test } from 'vitest';
import { faultCounter, faultKinds, type FaultKind } from '../../../src/simulation/fault-plan.ts';
import { CoverageCounters } from '../../../src/simulation/trace.ts';
import { runSeed, type SeedReport } from '../../../src/simulation/run-seed.ts';
import type { Scenario } from '../../../src/simulation/scenario.ts';
import { registerScenario } from './register-scenario.ts';
import type { RegisterBug } from './planted-bug.ts';

const seedsTwice = 40;
const seedsPerBugMax = 150;

test(`${seedsTwice} seeds run twice give the same traces, no violation, and every kind of fault`, async () => {
  const scenario = registerScenario();
  const reached = new CoverageCounters();
  const hashes = new Set<string>();
  for (let seed = 1; seed <= seedsTwice; seed += 1) {
    const first = await runSeed(scenario, seed);
    const second = await runSeed(scenario, seed);
    expect({ seed, problem: first.problem }).toEqual({ seed, problem: undefined });
    expect(summaryOf(second)).toEqual(summaryOf(first));
    reached.addAll(first.counters);
    hashes.add(first.hash);
  }
  expect(hashes.size).toBe(seedsTwice);
  expect(faultKinds.map(faultCounter).filter((name) => reached.get(name) === 0)).toEqual([]);
});

const summaryOf = ({ hash, events, virtualMs, counters }: SeedReport): object => ({
  hash,
  events,
  virtualMs,
  counters,
});

const forgets = 'a replica never loses a version that it reported as durable';
const oneCopy = 'every register behaves like a single copy';

/**
 * Some bugs need a rare combination of faults. A scenario with fewer kinds of faults reaches the combination sooner.
 */
test.each<[RegisterBug, string, readonly FaultKind[] | undefined]>([
  ['acknowledges before the sync', forgets, undefined],
  ['takes one replica for a quorum', oneCopy, undefined],
  ['asks only once', 'after the faults end, the machines must converge within the time limit', undefined],
  ['reuses its writer id after a restart', oneCopy, ['crash', 'rough weather']],
  ['starts over with what is left of a damaged journal', forgets, ['bit rot', 'crash']],
  ['serves what it read without making it durable again', forgets, ['sync failure', 'power cut']],
  ['reads without writing back', oneCopy, undefined],
])('the planted bug "%s" is found as: %s', async (bug, what, kinds) => {
  const scenario = registerScenario(bug, kinds);
  const report = await firstFailure(scenario, seedsPerBugMax);
  expect(report?.problem?.what).toBe(what);
  expect(report?.lastLines.at(-1)).toContain(`PROBLEM: ${what}`);
  // The same seed fails again with the same error and the same trace.
  const again = await runSeed(scenario, report?.seed ?? 0);
  expect(again.hash).toBe(report?.hash);
  expect(again.problem?.facts).toEqual(report?.problem?.facts);
});

async function firstFailure(scenario: Scenario, seedsMax: number): Promise<SeedReport | undefined> {
  for (let seed = 1; seed <= seedsMax; seed += 1) {
    const report = await runSeed(scenario, seed);
    if (report.problem !== undefined) return report;
  }
  return undefined;
}
