/**
 * Tests of offsets in transactions. The tests play the part of the transaction coordinator.
 */
import { expect, onTestFinished, test, vi } from 'vitest';
import { producerId } from '../../src/base/ids.ts';
import type { CallOutcome, CommitInTransaction } from '../../src/group/commands.ts';
import { groupLimits } from '../../src/group/records.ts';
import { GroupEdit } from '../../src/group/table.ts';
import { billing, CoordinatorHarness, orders, toCommit, topicsWith } from './coordinator-harness.ts';

const producer = { producerId: producerId(7), producerEpoch: 0 };

class TransactionHarness extends CoordinatorHarness {
  send(at: number, transaction: number, more: Partial<CommitInTransaction> = {}): CallOutcome {
    const command = {
      type: 'commit-in-transaction',
      groupId: billing,
      member: undefined,
      offsets: [toCommit(0, at)],
      verified: undefined,
      ...producer,
      ...more,
    } as const;
    const first = this.callAndExpectAnswer(command);
    if (first.type !== 'refused' || first.problem.type !== 'unverified-transaction') return first;
    const { verification } = first.problem;
    return this.callAndExpectAnswer({ ...command, verified: { verification, transaction } });
  }

  end(transaction: number, outcome: 'commit' | 'abort'): CallOutcome {
    const { producerId: id } = producer;
    return this.callAndExpectAnswer({
      type: 'end-transaction',
      groupId: billing,
      producerId: id,
      transaction,
      outcome,
    });
  }

  /** Returns the committed offset of partition 0, and whether a transaction can change it. */
  get offset(): readonly [offset: number | undefined, isUnstable: boolean] {
    const outcome = this.callAndExpectAnswer({ type: 'fetch-offsets', groupId: billing });
    if (outcome.type !== 'done' || outcome.answer.type !== 'offsets') throw new Error(outcome.type);
    const { offsets, unstable } = outcome.answer;
    return [offsets.get(orders)?.get(0)?.offset, unstable.get(orders)?.has(0) === true];
  }
}

const committed = { type: 'done', answer: { type: 'committed', outcomes: ['committed'] } };

test('T1: offsets of a transaction take effect only when the transaction is committed', () => {
  const harness = new TransactionHarness();
  expect(harness.send(5, 1)).toEqual(committed);
  expect(harness.send(6, 1)).toEqual(committed);
  expect(harness.offset).toEqual([undefined, true]);
  harness.replaceCoordinator();
  harness.end(1, 'commit');
  expect(harness.offset).toEqual([6, false]);
  harness.send(9, 2);
  harness.end(2, 'abort');
  expect(harness.offset).toEqual([6, false]);
});

test('T4: a late request does not end a later transaction of the same producer', () => {
  const harness = new TransactionHarness();
  harness.send(5, 1);
  harness.end(1, 'abort');
  harness.send(6, 2);
  expect(harness.end(1, 'commit')).toMatchObject({ type: 'done' });
  expect(harness.offset).toEqual([undefined, true]);
  harness.end(2, 'commit');
  expect(harness.offset).toEqual([6, false]);
});

test('T5: a verification is no longer valid when a transaction of the producer has ended', () => {
  const harness = new TransactionHarness();
  const command = { groupId: billing, member: undefined, offsets: [toCommit(0, 5)], ...producer } as const;
  const send = (verification?: number): number | undefined => {
    const verified = verification === undefined ? undefined : { verification, transaction: 1 };
    const outcome = harness.callAndExpectAnswer({ type: 'commit-in-transaction', ...command, verified });
    const problem = outcome.type === 'refused' ? outcome.problem : undefined;
    return problem?.type === 'unverified-transaction' ? problem.verification : undefined;
  };
  const verification = send();
  harness.end(1, 'commit');
  expect(send(verification)).toBeGreaterThan(verification ?? Infinity);
  expect(harness.offset).toEqual([undefined, false]);
});

test('a later commit outside of the transaction replaces its offset', () => {
  const harness = new TransactionHarness();
  harness.send(5, 1);
  const command = { type: 'commit-offsets', groupId: billing, member: undefined, offsets: [toCommit(0, 8)] } as const;
  expect(harness.callAndExpectAnswer(command)).toEqual(committed);
  expect(harness.offset).toEqual([8, false]);
  harness.end(1, 'commit');
  expect(harness.offset).toEqual([8, false]);
});

const laterOffsets = [0, 1, 2].map((partition) => toCommit(partition, 8));

test.each([
  { type: 'commit-offsets', groupId: billing, member: undefined, offsets: laterOffsets },
  { type: 'reset-offsets', groupId: billing, force: false, offsets: laterOffsets },
  { type: 'delete-offsets', groupId: billing, partitions: new Map([[orders, new Set([0, 1, 2])]]) },
] as const)('$type changes each open transaction only once for all partitions', (command) => {
  const harness = new TransactionHarness({ topics: topicsWith({ orders: 4 }) });
  const offsets = [0, 1, 2, 3].map((partition) => toCommit(partition, 5));
  for (const id of [7, 8]) harness.send(5, 1, { producerId: producerId(id), offsets });
  const put = vi.spyOn(GroupEdit.prototype, 'put');
  onTestFinished(() => put.mockRestore());
  expect(harness.callAndExpectAnswer(command)).toMatchObject({ type: 'done' });
  const pendingPartitions = put.mock.calls.flatMap(([record]) =>
    record.type === 'transaction' ? [[...(record.value?.offsets.get(orders)?.keys() ?? [])]] : [],
  );
  expect(pendingPartitions).toEqual([[3], [3]]);
});

test('a deleted group forgets the offsets of open transactions', () => {
  const harness = new TransactionHarness();
  harness.send(5, 1);
  expect(harness.callAndExpectAnswer({ type: 'delete-group', groupId: billing })).toMatchObject({ type: 'done' });
  harness.end(1, 'commit');
  expect(harness.offset).toEqual([undefined, false]);
});

test('a transaction cannot contain more offsets than one record can', () => {
  const limits = { ...groupLimits, transactionBytesMax: 100 };
  const harness = new TransactionHarness({ topics: topicsWith({ orders: 4 }), limits });
  expect(harness.send(5, 1)).toEqual(committed);
  const problem = { type: 'limit-reached', limit: 'transactionBytesMax' };
  expect(harness.send(5, 1, { offsets: [toCommit(1, 5)] })).toMatchObject({ problem });
  expect(harness.send(6, 1)).toEqual(committed);
});
