/**
 * Planted bugs (RC) in the consumer. Each planted bug breaks one of the guarantees R1 to R9 in src/client/README.md.
 */
import type { Mutant } from './mutant.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'find' | 'replace' | 'breaks'>;

const ofReading: readonly Plan[] = [
  {
    id: 'RC01',
    bug: 'a fetch continues at the start of the previous subscription',
    find: "this.#from = { type: 'offset', offset: next };",
    replace: '',
    breaks: /R1/,
  },
  {
    id: 'RC02',
    bug: 'records of an ended subscription are accepted',
    find: 'if (event.subscription === this.#subscription?.number) this.#onReceived(event.received, nowMs);',
    replace: 'this.#onReceived(event.received, nowMs);',
    breaks: /R1/,
  },
  {
    id: 'RC03',
    bug: 'deleted records are skipped without a report',
    find: "else this.#fail({ type: 'missing', missing });",
    replace: '',
    breaks: /R2/,
  },
  {
    id: 'RC04',
    bug: 'the consumer fetches more although its buffer is full',
    find: 'if (this.#bufferedBytes >= this.#rules.bufferBytesMax) this.#isFull = true;',
    replace: '',
    breaks: /R3/,
  },
  {
    id: 'RC05',
    bug: 'the consumer assumes that a new leader has all records of the old one',
    find: 'this.#epoch < leaderEpoch && this.#checkedEpoch !== leaderEpoch',
    replace: 'this.#epoch > leaderEpoch',
    breaks: /R[14]/,
  },
  {
    id: 'RC06',
    bug: 'unread records that were lost are not fetched again',
    find: 'this.#restart(unread < from ? unread : from);',
    replace: 'this.#restart(to);',
    breaks: /R4/,
  },
  {
    id: 'RC07',
    bug: 'the consumer waits forever for a partition that no broker serves',
    find: "return this.#fail({ type: 'outage', error: outage.error });",
    replace: 'return undefined;',
    breaks: /R5/,
  },
  {
    id: 'RC08',
    bug: 'the consumer reports lost records when a nearby replica has a shorter log',
    find: 'if (wasNear) {',
    replace: 'if (wasNear && error.retriable) {',
    breaks: /a replica nearby|R1: a nearby replica continues/,
  },
  {
    id: 'RC14',
    bug: 'a consumer reports the end of an outage only when new records arrive',
    find: 'else if (this.#outage?.isReported === true &&',
    replace: 'else if (this.#outage?.isReported === undefined &&',
    breaks: /a long outage of a partition is reported once/,
  },
];

const others: readonly Mutant[] = [
  {
    id: 'RC09',
    bug: 'a record counts as finished as soon as the program gets it',
    file: 'src/client/consumer/consumer.ts',
    find: 'partition.unfinished.add(record.offset);',
    replace: '',
    tests: ['test/client/consumer/consumer.test.ts'],
    breaks: /R6/,
  },
  {
    id: 'RC10',
    bug: 'records with the same key are processed at the same time',
    file: 'src/client/consumer/record-processor.ts',
    find: 'if (waiting !== undefined) {',
    replace: 'if (waiting !== undefined && waiting.length > 1_000) {',
    tests: ['test/client/consumer/consumer.test.ts'],
    breaks: /R7/,
  },
  {
    id: 'RC11',
    bug: 'a record with an invalid value is reported and also returned',
    file: 'src/client/consumer/fetcher.ts',
    find: 'return false;',
    replace: 'return true;',
    tests: ['test/client/consumer/consumer.test.ts'],
    breaks: /R8/,
  },
  {
    id: 'RC12',
    bug: 'a partition that is added later is read from the configured start',
    file: 'src/client/consumer/assignment.ts',
    find: "if (this.#hasBegun) return { type: 'earliest' };",
    replace: '',
    tests: ['test/client/stale-metadata.test.ts'],
    breaks: /R9/,
  },
  {
    id: 'RC13',
    bug: 'a consumer creates the topics that it reads',
    file: 'src/client/metadata-watch.ts',
    find: 'createMissing = false } = lookup',
    replace: 'createMissing = true } = lookup',
    tests: ['test/client/consumer/consumer.test.ts'],
    breaks: /a consumer creates no topic/,
  },
];

export const consumerMutants: readonly Mutant[] = [
  ...ofReading.map((plan) => ({
    ...plan,
    file: 'src/client/consumer/fetch-state.ts',
    tests: ['test/client/consumer/fetch-state.test.ts'],
  })),
  ...others,
];
