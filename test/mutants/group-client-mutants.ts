/**
 * Planted bugs in consumer groups that only tests with members, coordinators and a network can detect.
 */
import type { Mutant } from './mutant.ts';

const scenario = 'groups';
const tests: readonly string[] = [];

export const groupClientMutants: readonly Mutant[] = [
  {
    id: 'X51',
    bug: 'a coordinator that is still loading reports that nothing is committed, so partitions are read from the start',
    file: 'src/broker/coordinator/shard.ts',
    find: "if (this.#driver === undefined) return Promise.resolve({ type: 'loading' });",
    replace: `if (this.#driver === undefined && command.type === 'fetch-offsets')
      return Promise.resolve({ type: 'done', answer: { type: 'offsets', offsets: new Map() } });
    if (this.#driver === undefined) return Promise.resolve({ type: 'loading' });`,
    tests: ['test/broker/coordinator/shard.test.ts'],
    scenario,
    breaks: /G1: |G3: |G7: /,
  },
  {
    id: 'GC02',
    bug: 'records that the program has not finished are committed',
    file: 'src/client/consumer/fetcher.ts',
    find: 'Math.max(Math.min(this.unfinished.lowest ?? next, next), this.#finishedTo)',
    replace: 'next',
    tests,
    scenario,
    breaks: /at least once: /,
  },
  {
    id: 'GC03',
    bug: 'the offsets of an earlier assignment are used as the start of a new one',
    file: 'src/client/consumer/group.ts',
    find: 'return this.#owned.get(partitionKey(place)) === place;',
    replace: 'return this.#owned.has(partitionKey(place));',
    tests: ['test/client/consumer/group-membership.test.ts'],
    scenario,
    breaks: /G1: |a partition that was lost and assigned/,
  },
  {
    id: 'GC04',
    bug: 'a member takes partitions after its session has expired',
    file: 'src/client/consumer/group.ts',
    find: 'isExpired || unstable',
    replace: 'unstable',
    tests: ['test/client/consumer/rebalance.test.ts'],
    breaks: /takes no partitions from an old response/,
  },
  {
    id: 'GC05',
    bug: 'a revocation commits the offsets of a failed transaction',
    file: 'src/client/consumer/group.ts',
    find: ' || this.#membership.isLeaving(place)',
    replace: '',
    tests: ['test/client/transaction.test.ts'],
    breaks: /fails while its partition is revoked/,
  },
  {
    id: 'GC06',
    bug: 'a member that starts at a committed offset ignores the committed leader epoch',
    file: 'src/client/consumer/fetch-state.ts',
    find: "if (from.type === 'offset') this.#epoch = from.leaderEpoch;",
    replace: '',
    tests: ['test/client/consumer/committed-epoch.test.ts'],
    breaks: /R4: a member that starts at a committed offset/,
  },
];
