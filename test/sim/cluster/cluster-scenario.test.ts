import { expect, test } from 'vitest';
import { CoverageCounters } from '../../../src/simulation/trace.ts';
import { runSeed } from '../../../src/simulation/run-seed.ts';
import { clusterScenario } from './cluster-scenario.ts';

/** The seed once found a bug: a leader had ended a replication session, and the follower never caught up again. */
const regressionSeeds = [10];

test('clients of a whole cluster get only correct answers under many faults', { timeout: 300_000 }, async () => {
  const reached = new CoverageCounters();
  for (const seed of [...regressionSeeds, 5]) {
    const report = await runSeed(clusterScenario, seed);
    expect(report.problem, `make sim SCENARIO=cluster SEED=${seed}`).toBeUndefined();
    reached.addAll(report.counters);
  }
  for (const counter of ['cluster: produce done', 'cluster: poll done', 'cluster: judged'])
    expect(reached.get(counter), counter).toBeGreaterThan(0);
});
