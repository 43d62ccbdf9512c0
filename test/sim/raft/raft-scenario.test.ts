import { expect, test } from 'vitest';
import { CoverageCounters } from '../../../src/simulation/trace.ts';
import { runSeed } from '../../../src/simulation/run-seed.ts';
import { CounterHistory } from './counter-history.ts';
import { raftScenario } from './raft-scenario.ts';

/**
 * The first seeds once found two bugs: an acknowledgement during the installation of a snapshot, and a snapshot that
 * became outdated during its transfer.
 */
const regressionSeeds = [19, 108];

test('voters keep every invariant under many faults, and recover', async () => {
  const reached = new CoverageCounters();
  for (const seed of [...regressionSeeds, 1, 4]) {
    const report = await runSeed(raftScenario, seed);
    expect(report.problem, `make sim SCENARIO=raft SEED=${seed}`).toBeUndefined();
    reached.addAll(report.counters);
  }
  for (const counter of ['raft: leader change', 'raft: snapshot installed', 'raft: voters changed'])
    expect(reached.get(counter), counter).toBeGreaterThan(0);
});

test('the same voter seed gives the same history', async () => {
  const [first, second] = [await runSeed(raftScenario, 3), await runSeed(raftScenario, 3)];
  expect(second.hash).toBe(first.hash);
});

test('a counter history that no single counter can produce is rejected', () => {
  const violationOf = (...events: readonly (readonly [string, number])[]): string | undefined => {
    const history = new CounterHistory();
    for (const [requestId, answer] of events) {
      if (answer === 0) history.onSent(requestId);
      else if (requestId === 'read') history.onRead(answer, history.highest);
      else history.onAdded(requestId, answer);
    }
    return history.problem?.what.slice(0, 3);
  };
  expect(violationOf(['a', 0], ['b', 0], ['b', 1], ['a', 2], ['read', 2], ['a', 2])).toBeUndefined();
  expect(violationOf(['a', 0], ['b', 0], ['a', 1], ['b', 1])).toBe('R17');
  expect(violationOf(['a', 0], ['b', 0], ['a', 1], ['a', 2])).toBe('R17');
  expect(violationOf(['x', 1])).toBe('R17');
  expect(violationOf(['a', 0], ['b', 0], ['a', 2], ['c', 0], ['c', 1])).toBe('R10');
  expect(violationOf(['a', 0], ['a', 2])).toBe('R10');
  expect(violationOf(['a', 0], ['b', 0], ['b', 2], ['read', 1])).toBe('R10');
});
