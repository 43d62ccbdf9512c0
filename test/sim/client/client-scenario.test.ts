import { expect, test } from 'vitest';
import { runSeed } from '../../../src/simulation/run-seed.ts';
import { clientScenario, kafkaScenario } from './client-scenario.ts';

/** A short campaign. `make sim SCENARIO=client SEEDS=50` runs a longer one. */
test.each([
  ['the client library', clientScenario],
  ['Kafka producers', kafkaScenario],
])(
  '%s get the correct outcomes of their records, after any broker faults',
  { timeout: 300_000 },
  async (_, scenario) => {
    const briefly = { ...scenario, planLimits: { safetyMsMin: 4_000, safetyMsMax: 6_000 } };
    const report = await runSeed(briefly, 15);
    expect(report.problem, `make sim SCENARIO=${scenario.name}`).toBeUndefined();
    const counters = new Map(report.counters);
    for (const counter of ['client: written', 'client: judged'])
      expect(counters.get(counter), counter).toBeGreaterThan(0);
  },
);
