import { expect, test } from 'vitest';
import { CoverageCounters } from '../../../src/simulation/trace.ts';
import { runSeed } from '../../../src/simulation/run-seed.ts';
import { metadataScenario } from './metadata-scenario.ts';

/**
 * The seeds once found a bug: a rejection contained a revision at which the rejection was not valid. The log contained
 * another entry, or the rejection was sent before the commit of the batch that it depended on.
 */
const regressionSeeds = [24, 33];

test('topics, brokers and clients keep every invariant under many faults, and recover', async () => {
  const reached = new CoverageCounters();
  for (const seed of [...regressionSeeds, 1, 2]) {
    const report = await runSeed(metadataScenario, seed);
    expect(report.problem, `make sim SCENARIO=metadata SEED=${seed}`).toBeUndefined();
    reached.addAll(report.counters);
  }
  for (const counter of ['metadata: broker active', 'metadata: request done', 'metadata: topic deleted'])
    expect(reached.get(counter), counter).toBeGreaterThan(0);
});

test('the same metadata seed gives the same history', async () => {
  const [first, second] = [await runSeed(metadataScenario, 3), await runSeed(metadataScenario, 3)];
  expect(second.hash).toBe(first.hash);
});
