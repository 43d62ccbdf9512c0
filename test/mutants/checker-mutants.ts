/**
 * Planted bugs of the history checker. A checker that misses an anomaly accepts every run, so each bug must be detected
 * by a small history.
 */
import type { Mutant } from './mutant.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'>;

const plans: readonly Plan[] = [
  {
    id: 'H01',
    bug: 'the checker does not report lost records below the position of a consumer',
    file: 'src/testing/history/loss-anomalies.ts',
    find: 'if (widest !== undefined && widest.to > one.offset) passed.set(one, widest);',
    replace: '',
    breaks: /shows 'lost-write'/,
  },
  {
    id: 'H02',
    bug: 'the checker reports records after the last poll as lost',
    file: 'src/testing/history/loss-anomalies.ts',
    find: 'if (widest !== undefined && widest.to > one.offset)',
    replace: 'if (widest !== undefined)',
    breaks: /does not show/,
  },
  {
    id: 'H03',
    bug: 'the checker does not report missing records of a transaction',
    file: 'src/testing/history/loss-anomalies.ts',
    find: "f === 'txn' && sends.some",
    replace: "f === 'poll' && sends.some",
    breaks: /shows 'torn-transaction'/,
  },
  {
    id: 'H04',
    bug: 'the checker treats records with acks=leader as acknowledged by all replicas',
    file: 'src/testing/history/observed-history.ts',
    find: "(observed.terms.acks ?? 'all') === 'all';",
    replace: "observed.terms.acks !== 'none';",
    breaks: /does not show|shows 'lost-weak-write'/,
  },
  {
    id: 'H05',
    bug: 'the checker ignores the seek of a consumer',
    file: 'src/testing/history/poll-anomalies.ts',
    find: ': { next: offset, line };',
    replace: ': positionIn(consumer, log);',
    breaks: /does not show/,
  },
  {
    id: 'H06',
    bug: 'the checker forgets the position of a consumer after each poll',
    file: 'src/testing/history/poll-anomalies.ts',
    find: 'consumer.positions.set(log, { next: last + 1, line });',
    replace: 'consumer.fromStart = false;',
    breaks: /shows '(?:nonmonotonic-poll|poll-skip)'/,
  },
  {
    id: 'H07',
    bug: 'the checker treats a producer before and after a crash as the same one',
    file: 'src/testing/history/observed-history.ts',
    find: 'this.#incarnations.set(line.process, this.#incarnationOf(line.process) + 1);',
    replace: '',
    breaks: /does not show|is rejected with the line number for/,
  },
  {
    id: 'H08',
    bug: 'the checker applies the rules of other topics to compacted topics',
    file: 'src/testing/history/version-order.ts',
    find: 'compactedTopics.includes(log.topic) ?',
    replace: 'compactedTopics.includes(log.name) ?',
    breaks: /does not show/,
  },
  {
    id: 'H09',
    bug: 'the checker accepts any loss in a compacted topic',
    file: 'src/testing/history/version-order.ts',
    find: 'return others > 0 || facts.highest > (highestOffsetOf(value) ?? -1);',
    replace: 'return others >= 0 || facts.highest >= 0;',
    breaks: /requires the last value of every/,
  },
  {
    id: 'H10',
    bug: 'the checker ignores all but the first value at an offset',
    file: 'src/testing/history/version-order.ts',
    find: 'if (sorted[at - 1]?.offset !== place.offset) continue;',
    replace: 'if (sorted[at - 1]?.offset !== place.offset || at > 0) continue;',
    breaks: /shows 'inconsistent-offsets'/,
  },
  {
    id: 'H11',
    bug: 'the checker assumes that a send happened later than necessary',
    file: 'src/testing/history/observed-log.ts',
    find: 'observed.floor = this.#highest;',
    replace: 'observed.floor = this.#highest + 1;',
    breaks: /and nothing else|with its proof, and no other anomaly|does not show/,
  },
  {
    id: 'H12',
    bug: 'the checker searches for cycles in only one direction',
    file: 'src/testing/history/cycle-anomalies.ts',
    find: 'else if (component[to] === -1) low[node]',
    replace: 'else if (component[to] === -2) low[node]',
    breaks: /shows '(?:send-skip|G0|G1c)'/,
  },
  {
    id: 'H13',
    bug: 'the checker ignores the real-time order of operations',
    file: 'src/testing/history/cycle-anomalies.ts',
    find: 'if (past > 0 && tookEffect(operation))',
    replace: 'if (past < 0 && tookEffect(operation))',
    breaks: /shows 'G1c-realtime'/,
  },
  {
    id: 'H14',
    bug: 'the checker ignores an unknown field',
    file: 'src/testing/history/format.ts',
    find: 'if (check === undefined) return `has the unknown field ${field}`;',
    replace: 'if (check === undefined) continue;',
    breaks: /with a field too many/,
  },
];

export const checkerMutants: readonly Mutant[] = plans.map((plan) => ({
  ...plan,
  // The tests with short histories name the anomaly; the random model would only report a difference.
  tests: ['test/testing/history/checker.test.ts', 'test/testing/history/format.test.ts'],
}));
