/**
 * Tests of the reduction of failing seeds.
 */
import { expect, test } from 'vitest';
import { runSeed } from '../../src/simulation/run-seed.ts';
import { registerScenario } from './register/register-scenario.ts';
import { describeFailedSeed } from './failure-report.ts';
import { shrinkSeed } from './shrink-seed.ts';

const limits = { runsMax: 400, hasTime: () => true };
/** The first seed that finds this bug. */
const seed = 1;

test('a planted bug is reported with the machines, faults and operations that it needs', async () => {
  const scenario = registerScenario('acknowledges before the sync');
  const whole = await runSeed(scenario, seed);
  expect(whole.problem?.what).toBe('a replica never loses a version that it reported as durable');
  const { least, cuts, runs } = await shrinkSeed(scenario, whole, limits);
  expect(least.problem?.what).toBe(whole.problem?.what);
  expect(whole.faults.length).toBeGreaterThan(10);
  expect(least.faults.length).toBeLessThan(4);
  expect(least.steps - cuts.steps.size).toBeLessThan(10);
  expect(cuts.machines.size).toBeGreaterThan(0);
  expect(runs).toBeLessThan(limits.runsMax);
  // The reduced run has a normal history.
  const again = await runSeed(scenario, seed, { cuts });
  expect(again.hash).toBe(least.hash);
  const description = await describeFailedSeed(scenario, seed, limits);
  expect(description.split('\n').length).toBeLessThan(40);
  expect(description).toMatch(/seed 1 shrunk in .* of \d+ faults/);
  expect(description).toContain(`PROBLEM: ${whole.problem?.what}`);
});

test('a seed without a failure is reported as such, and without time a seed is reported unreduced', async () => {
  expect(await describeFailedSeed(registerScenario(), seed, limits)).toBe('seed 1 does not fail\n');
  const description = await describeFailedSeed(registerScenario('acknowledges before the sync'), seed, {
    ...limits,
    hasTime: () => false,
  });
  expect(description).toContain('shrunk in 0 runs');
});
