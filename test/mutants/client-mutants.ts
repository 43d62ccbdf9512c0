/**
 * Planted bugs (PC) in the producer and the metadata of the client. Most of the planted bugs are in the delivery core.
 */
import type { Mutant } from './mutant.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'>;

const delivery = 'src/client/producer/delivery.ts';

const ofDelivery: readonly Plan[] = [
  {
    id: 'PC12',
    bug: 'a batch that may be written is sent again with a new producer id after an eviction',
    file: delivery,
    find: "if (unresolved.size > 0) this.#failFirst('refused');",
    replace: "if (unresolved.size < 0) this.#failFirst('refused');",
    breaks: /C[234]/,
  },
  {
    id: 'PC01',
    bug: 'a batch that may be written is sent again with another sequence number',
    file: delivery,
    find: 'if (entry.numbering === this.#numbering && entry.unresolved.size > 0) return entry.baseSequence;',
    replace: '',
    breaks: /C[234]/,
  },
  {
    id: 'PC02',
    bug: 'a batch gets the sequence number after a repeated batch, although a later batch is already written',
    file: delivery,
    find: 'before !== undefined && before.position > this.#lastWrittenPosition',
    replace: 'before !== undefined',
    breaks: /C4/,
  },
  {
    id: 'PC03',
    bug: 'a lost connection counts as proof that a batch is not written',
    file: delivery,
    find: "if (end.type === 'lost') return end.isUnsent;",
    replace: "if (end.type === 'lost') return true;",
    breaks: /C[234]/,
  },
  {
    id: 'PC04',
    bug: 'after a batch failed with an unknown outcome, the next batch gets its sequence number',
    file: delivery,
    find: 'if (mayBeWritten && entry.position > this.#lastWrittenPosition) this.#nextSequence = undefined;',
    replace: '',
    breaks: /C[234]/,
  },
  {
    id: 'PC05',
    bug: 'after a failure of a batch that is not the first of the queue, there is no delay',
    file: delivery,
    find: 'Math.max(1, this.#failuresInARow)',
    replace: 'this.#failuresInARow',
    breaks: /a pause follows a failure/,
  },
  {
    id: 'PC06',
    bug: 'a batch counts as not written after an error with an unknown outcome',
    file: delivery,
    find: "return error !== 'internal' && errorCodes[error].action !== 'resolve-outcome';",
    replace: 'return true;',
    breaks: /C[234]/,
  },
  {
    id: 'PC11',
    bug: 'a batch gets another sequence number while an earlier copy of it may still arrive',
    file: delivery,
    find: 'else if (this.#mayArriveLate) return;',
    replace: '',
    breaks: /C3/,
  },
  {
    id: 'PC10',
    bug: 'a batch that may be written is split and sent again',
    file: delivery,
    find: 'batch.recordCount > 1 && unresolved.size === 0 && batch.expiresAtMs > nowMs',
    replace: 'batch.recordCount > 1 && batch.expiresAtMs > nowMs',
    breaks: /C[234]/,
  },
];

const others: readonly Mutant[] = [
  {
    id: 'PC07',
    bug: 'the producer waits for a leader that hangs, although another broker leads',
    file: 'src/client/producer/stream.ts',
    find: 'if (ageMs >= lateMs) metadata.refresh();',
    replace: '',
    tests: ['test/client/producer/producer.test.ts'],
    breaks: /a leader that hangs/,
  },
  {
    id: 'PC08',
    bug: 'the client uses a leader hint with an old epoch',
    file: 'src/client/cluster-view.ts',
    find: 'if (leaderEpoch <= known.leaderEpoch) return false;',
    replace: '',
    tests: ['test/client/cluster-view.test.ts'],
    breaks: /greater epoch/,
  },
  {
    id: 'PC09',
    bug: 'the memory of a settled batch is not released',
    file: 'src/client/producer/sender.ts',
    find: 'this.#context.memory.release(batch.memoryBytes);',
    replace: '',
    tests: ['test/client/producer/known-issues.test.ts'],
    breaks: /node-rdkafka #877, #179, #181/,
  },
  {
    id: 'PC13',
    bug: 'the type of a value depends on the network and the compression',
    file: 'src/client/consumer/record.ts',
    find: 'return fieldAt(this.#source.borrowedBuffer,',
    replace: 'return fieldAt(this.#source.cursor.borrowedRecords as Buffer,',
    tests: ['test/testing/cluster/test-cluster.test.ts'],
    breaks: /a consumer returns Buffers/,
  },
  {
    id: 'PC14',
    bug: 'an open test cluster keeps the process running forever',
    file: 'src/testing/cluster/test-cluster.ts',
    find: 'new NodeClock({ keepsRunning: false })',
    replace: 'new NodeClock()',
    tests: ['test/testing/cluster/test-cluster.test.ts'],
    breaks: /an open cluster keeps the process running/,
  },
  {
    id: 'PC15',
    bug: 'a producer does not report that its records wait during an outage',
    file: 'src/client/producer/sender.ts',
    find: 'if (!this.#hasWritten && !isReported) this.#reportOutage();',
    replace: '',
    tests: ['test/client/quorum-outage.test.ts'],
    breaks: /a producer warns once that its record waits/,
  },
  {
    id: 'PC16',
    bug: 'a consumer that cannot join its group reports an unknown outcome',
    file: 'src/client/consumer/group.ts',
    find: "codecs, waitMs: state.waitMs, effect: 'read' }",
    replace: "codecs, waitMs: state.waitMs, effect: 'repeatable' }",
    tests: ['test/client/quorum-outage.test.ts'],
    breaks: /fails with a retriable error/,
  },
  {
    id: 'PC17',
    bug: 'a new client stays at a node without metadata',
    file: 'src/client/metadata-watch.ts',
    find: 'if (change.revision > indexZero || !hasOtherNodes)',
    replace: 'if (change.revision >= indexZero || !hasOtherNodes)',
    tests: ['test/client/empty-node.test.ts'],
    breaks: /skips a node without metadata/,
  },
];

export const clientMutants: readonly Mutant[] = [
  ...ofDelivery.map((plan) => ({ ...plan, tests: ['test/client/producer/delivery.test.ts'] })),
  ...others,
];
