import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { ok } from '../../../src/base/result.ts';
import { produce, type LogCall } from '../../../src/api/log/requests.ts';
import type { PartitionHandle } from '../../../src/broker/partition-handles.ts';
import type { TransactionCoordinators } from '../../../src/broker/transaction/coordinators.ts';
import { transactionsLevel } from '../../../src/metadata/features.ts';
import type { ProduceProblem } from '../../../src/partition/events.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import {
  created,
  imageAfter,
  partitionCreated,
  partitionOn,
  registered,
  topicOf,
} from '../../metadata/image-fixture.ts';
import { testBatch } from '../../partition/batch-fixture.ts';
import { ManualClock } from '../memory-call.ts';

const openTransaction = { type: 'checked', state: 'open', transaction: 1 } as const;

type Check = TransactionCoordinators['check'];

/** A call to a broker with one partition. */
function callTo(handle: Partial<PartitionHandle>, check: Check, clock: ManualClock): LogCall {
  const image = imageAfter([[registered(1), created(1, 'orders'), partitionCreated(1, partitionOn(1))]]);
  const host = {
    image: { ...image, nextProducerId: 10, features: new Map([['metadata', transactionsLevel]]) },
    partitionHandles: { find: () => handle },
    transactions: { check },
  };
  return {
    clock,
    host,
    find: () => ok(host),
    context: {},
    waiting: { reserve: () => true, release() {} },
    traffic: { onProduceReply() {}, onProduced() {} },
    quotas: { findProblem() {}, charge() {} },
  } as object as LogCall;
}

test('a request ends at its deadline if a partition never accepts its transaction', async () => {
  const clock = new ManualClock();
  const problem = { type: 'unverified-transaction', verification: 0 } as const;
  const handle = { produce: (_, onOutcome) => onOutcome({ type: 'refused', problem }) } as Partial<PartitionHandle>;
  const check: Check = () => Promise.resolve(clock.advance(100)).then(() => openTransaction);
  const ownedBatch = testBatch('first', { id: 1, sequence: 0 }).ownedBytes;
  const partitions = [{ topicId: topicOf(1), partition: 0, leaderEpoch: undefined, ownedBatch }];
  const results = await produce(callTo(handle, check, clock), { acks: 'all', timeoutMs: 1_000, partitions });
  expect(results).toMatchObject([{ problem: { error: 'leader-not-available' } }]);
});

test('batches keep their order if the previous transaction ends between them', async () => {
  let isEnding = true;
  let nextSequence = 0;
  const handle: Partial<PartitionHandle> = {
    produce: ({ ownedBatch, verification }, onOutcome) => {
      const { baseSequence } = new BatchHeader(ownedBatch);
      const refuse = (problem: ProduceProblem): void => onOutcome({ type: 'refused', problem });
      if (isEnding) return refuse({ type: 'transaction-ending' });
      if (nextSequence === 0 && verification === undefined)
        return refuse({ type: 'unverified-transaction', verification: 1 });
      if (baseSequence !== nextSequence) return refuse({ type: 'out-of-order-sequence', expected: nextSequence });
      nextSequence += 1;
      return onOutcome({ type: 'done', baseOffset: offset(baseSequence), logStartOffset: offset(0) });
    },
  };
  // Batches that wait for the same answer of the coordinator continue in their order.
  let asked: Promise<typeof openTransaction> | undefined;
  const check: Check = () => {
    asked ??= Promise.resolve().then(() => {
      asked = undefined;
      return openTransaction;
    });
    return asked;
  };
  const call = callTo(handle, check, new ManualClock());
  const send = (sequence: number): ReturnType<typeof produce> => {
    const ownedBatch = testBatch(`batch ${sequence}`, { id: 1, sequence, isTransactional: true }).ownedBytes;
    const partitions = [{ topicId: topicOf(1), partition: 0, leaderEpoch: undefined, ownedBatch }];
    return produce(call, { acks: 'all', timeoutMs: 1_000, partitions, addsPartitions: true });
  };
  const first = send(0);
  isEnding = false;
  const second = send(1);
  expect(await Promise.all([first, second])).toMatchObject([[{ baseOffset: 0 }], [{ baseOffset: 1 }]]);
});
