/**
 * Planted bugs of the producer table of a partition, by which a leader detects duplicate batches.
 */
import type { Mutant } from './mutant.ts';

const bySequences = ['test/partition/producer-state.test.ts'];

export const producerMutants: readonly Mutant[] = [
  {
    id: 'X38',
    bug: 'a follower does not add the batches that it receives to its producer table',
    file: 'src/partition/follower.ts',
    find: '    core.producers.replay(batch);\n',
    replace: '',
    tests: bySequences,
    breaks: /I3: a replay of the log must give the same producer table|I1: /,
  },
  {
    id: 'X39',
    bug: 'a leader detects only retries of the latest batch',
    file: 'src/partition/options.ts',
    find: 'producerWindow: 5,',
    replace: 'producerWindow: 1,',
    tests: bySequences,
    breaks: /I1: |I2: /,
  },
  {
    id: 'X40',
    bug: 'an unknown producer may start at any sequence number (KIP-360)',
    file: 'src/partition/producer-state.ts',
    find: 'return isNew && facts.baseSequence === 0 ? next',
    replace: 'return isNew ? next',
    tests: bySequences,
    breaks: /I6: /,
  },
  {
    id: 'P-evicted-retry',
    bug: 'a late retry of an evicted producer is appended again',
    file: 'src/partition/producer-state.ts',
    find: 'const isNew = hasNewId || facts.producerEpoch > this.#evictedEpochMax;',
    replace: 'const isNew = true;',
    tests: ['test/partition/random.test.ts'],
    breaks: /I1: |I2: |I3: |I6: |toEqual/,
  },
  {
    id: 'P-evicted-epoch',
    bug: 'a late retry of a producer that was evicted in a later epoch is appended again',
    file: 'src/partition/producer-state.ts',
    find: '    this.#evictedEpochMax = Math.max(producerEpoch, this.#evictedEpochMax);\n',
    replace: '',
    tests: bySequences,
    breaks: /I6: a table with many later epochs/,
  },
  {
    id: 'P-evicted-next-epoch',
    bug: 'a partition rejects an evicted producer in all its epochs, so a Kafka producer can never continue',
    file: 'src/partition/producer-state.ts',
    find: 'const isNew = hasNewId || facts.producerEpoch > this.#evictedEpochMax;',
    replace: 'const isNew = hasNewId;',
    tests: bySequences,
    breaks: /I6: an evicted producer continues/,
  },
  {
    id: 'P-table-full',
    bug: 'a partition with a full producer table rejects new producers',
    file: 'src/partition/client-requests.ts',
    find: "  if (sequence !== undefined && sequence.type !== 'next') return reject(sequence);\n",
    replace:
      "  if (sequence !== undefined && sequence.type !== 'next') return reject(sequence);\n" +
      '  if (batch.producer !== undefined && core.producers.snapshot().producers.length === core.limits.producersMax)\n' +
      "    return reject({ type: 'limit-reached', limit: 'producersMax' });\n",
    tests: bySequences,
    breaks: /I6: every replica takes new producers/,
  },
  {
    id: 'P-evicted-reset',
    bug: 'a replica that starts after deleted records accepts retries of evicted producers',
    file: 'src/partition/producer-state.ts',
    find: 'evictedIdMax: this.#evictedIdMax, ',
    replace: 'evictedIdMax: undefined, ',
    tests: bySequences,
    breaks: /I6: a replica whose log begins after|I3: /,
  },
  {
    id: 'P-rollback',
    bug: 'the producer table is not rebuilt when the log is truncated',
    file: 'src/partition/partition.ts',
    find: '  log.onTruncated(generation);\n  core.replaceProducers(producers);\n',
    replace: '  log.onTruncated(generation);\n',
    tests: bySequences,
    breaks: /I3: /,
  },
  {
    id: 'P-reset',
    bug: 'a replica that starts after deleted records has an empty producer table',
    file: 'src/partition/leader.ts',
    find: 'const producers = core.producers.snapshotBelow(logStartOffset);',
    replace: 'const producers = { producers: [], evictedIdMax: undefined, evictedEpochMax: 0 };',
    tests: bySequences,
    breaks: /I1: a replica detects a retry|I1: the log must not contain|I3: /,
  },
  {
    id: 'P-old-ids',
    bug: 'a broker assigns producer ids that are so old that partitions reject them',
    file: 'src/broker/producer-id-manager.ts',
    find: 'if (newerIds > (newest ? 0 : newerIdsMax))',
    replace: 'if (newest && newerIds > 0)',
    tests: ['test/broker/producer-id-manager.test.ts'],
    breaks: /a broker that rarely assigns ids/,
  },
];
