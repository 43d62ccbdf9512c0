/**
 * Tests of transactions in one partition. The tests play the part of the transaction coordinator.
 */
import { expect, test } from 'vitest';
import { producerId } from '../../src/base/ids.ts';
import { offset, type Offset } from '../../src/base/positions.ts';
import type { TransactionOutcome } from '../../src/base/transactions.ts';
import { newBatch, type NewBatch } from '../../src/partition/batch.ts';
import type { PartitionEffect, RequestId } from '../../src/partition/events.ts';
import type { PartitionLimits } from '../../src/partition/options.ts';
import { PartitionTransactions } from '../../src/partition/transactions.ts';
import { encodeMarker } from '../../src/record/marker.ts';
import { testBatch } from './batch-fixture.ts';
import { TestCluster } from './test-cluster.ts';

interface MarkerTerms {
  readonly outcome?: TransactionOutcome;
  readonly epoch?: number;
  readonly coordinatorEpoch?: number;
  readonly start?: Offset;
}

function markerOf(id: number, { outcome = 'commit', epoch = 0, coordinatorEpoch = 1 }: MarkerTerms): NewBatch {
  return newBatch(
    encodeMarker({ outcome, coordinatorEpoch }, { producerId: id, producerEpoch: epoch, timestampMs: 1 }),
  );
}

function verificationFrom(answer: PartitionEffect | undefined): number | undefined {
  const problem = answer?.type === 'produce-refused' ? answer.problem : undefined;
  return problem?.type === 'unverified-transaction' ? problem.verification : undefined;
}

class Transactions {
  readonly cluster: TestCluster;

  constructor(replicas = 1, limits: Partial<PartitionLimits> = {}) {
    this.cluster = TestCluster.settled({ replicas, inSyncMin: 1, limits });
  }

  /** Writes a record in a transaction. The coordinator confirms that the transaction is open. */
  write(id: number, sequence: number, epoch = 0): unknown {
    const first = this.#produce(id, sequence, epoch, undefined);
    const verification = verificationFrom(first);
    return verification === undefined ? first : this.#produce(id, sequence, epoch, verification);
  }

  end(id: number, terms: MarkerTerms = {}): unknown {
    const leader = this.cluster.leader();
    const start = leader.view.transactions.findOpen(producerId(id))?.firstOffset;
    const requestId = this.cluster.produce(leader, markerOf(id, terms), { transactionStart: terms.start ?? start });
    return this.#answerTo(requestId);
  }

  #produce(id: number, sequence: number, epoch: number, verification: number | undefined) {
    const batch = testBatch(`${id}-${sequence}`, { id, epoch, sequence, isTransactional: true });
    return this.#answerTo(this.cluster.produce(this.cluster.leader(), batch, { verification }));
  }

  #answerTo(requestId: RequestId) {
    this.cluster.deliverAll();
    return this.cluster.leader().answerTo(requestId);
  }
}

test('T2: the last stable offset is the first offset of the oldest open transaction', () => {
  const harness = new Transactions(3);
  harness.cluster.write('plain');
  harness.write(1, 0);
  harness.write(2, 0);
  harness.write(1, 1);
  const stable = (): number[] => harness.cluster.replicas.map(({ view }) => view.lastStableOffset);
  harness.cluster.run(100);
  expect(stable()).toEqual([1, 1, 1]);
  harness.end(1);
  harness.cluster.run(100);
  expect(stable()).toEqual([2, 2, 2]);
  harness.end(2, { outcome: 'abort' });
  harness.cluster.run(100);
  expect(stable()).toEqual([6, 6, 6]);
});

test('a consumer of committed records reads up to the last stable offset, and gets the aborted transactions', () => {
  const harness = new Transactions();
  const { cluster } = harness;
  const leader = cluster.leader();
  harness.write(1, 0);
  const waiting = cluster.fetch(leader, offset(0), { isolation: 'read-committed', deadlineMs: 5000 });
  expect(leader.answerTo(waiting)).toBe(undefined);
  const all = cluster.fetch(leader, offset(0), { isolation: 'read-uncommitted' });
  expect(leader.answerTo(all)).toMatchObject({ upTo: 1, lastStableOffset: 0 });
  harness.end(1, { outcome: 'abort' });
  expect(leader.answerTo(waiting)).toMatchObject({ upTo: 2, lastStableOffset: 2 });
  const { transactions } = leader.view;
  expect(transactions.abortedBetween(offset(0), offset(2))).toEqual([{ producerId: 1, firstOffset: 0 }]);
  expect(transactions.abortedBetween(offset(2), offset(9))).toEqual([]);
});

test('T5: the leader accepts the first batch of a transaction only after a verification that is still valid', () => {
  const { cluster } = new Transactions();
  const leader = cluster.leader();
  const send = (sequence: number, verification?: number) => {
    const batch = testBatch(`late-${sequence}`, { id: 1, sequence, isTransactional: true });
    return leader.answerTo(cluster.produce(leader, batch, { verification }));
  };
  const first = verificationFrom(send(0));
  // The marker shows that the verified transaction has ended in the meantime.
  cluster.produce(leader, markerOf(1, { outcome: 'abort' }));
  const second = verificationFrom(send(0, first));
  expect(second).toBeGreaterThan(first ?? Infinity);
  expect(send(0, second)).toMatchObject({ type: 'produce-done', baseOffset: 1 });
  // Later batches of the open transaction need no verification.
  expect(send(1)).toMatchObject({ type: 'produce-done', baseOffset: 2 });
});

test('many producers can begin their transactions at the same time', () => {
  const { cluster } = new Transactions();
  const leader = cluster.leader();
  const batches = Array.from({ length: 1_500 }, (_, id) =>
    testBatch(`first-${id}`, { id, sequence: 0, isTransactional: true }),
  );
  const verifications = batches.map((batch) => verificationFrom(leader.answerTo(cluster.produce(leader, batch))));
  for (const [at, verification] of verifications.entries()) {
    const requestId = cluster.produce(leader, batches[at] ?? expect.unreachable(), { verification });
    expect(leader.answerTo(requestId)).toMatchObject({ type: 'produce-done' });
  }
});

test('T5: a verification from an earlier leader epoch is not valid', () => {
  const { cluster } = new Transactions(2);
  const leader = cluster.leader();
  const batch = testBatch('late', { id: 1, sequence: 0, isTransactional: true });
  const verification = verificationFrom(leader.answerTo(cluster.produce(leader, batch)));
  cluster.moveLeader(3 - leader.brokerId);
  cluster.moveLeader(leader.brokerId);
  const late = cluster.produce(leader, batch, { verification });
  expect(verificationFrom(leader.answerTo(late))).toBeGreaterThan(verification ?? Infinity);
});

test('T4: a marker for an earlier transaction, or from a replaced coordinator, does not end a transaction', () => {
  const harness = new Transactions();
  harness.write(1, 0);
  expect(harness.end(1, { coordinatorEpoch: 5 })).toMatchObject({ type: 'produce-done' });
  harness.write(1, 1);
  const other = { type: 'other-transaction', transactionStart: 2 };
  expect(harness.end(1, { start: offset(0), coordinatorEpoch: 5 })).toMatchObject({ problem: other });
  const replaced = { type: 'fenced-coordinator', coordinatorEpoch: 5 };
  expect(harness.end(1, { coordinatorEpoch: 4 })).toMatchObject({ problem: replaced });
  // The id 13 has the same coordinator as the id 1, and the id 2 has another coordinator.
  expect(harness.end(13, { coordinatorEpoch: 4 })).toMatchObject({ problem: replaced });
  expect(harness.end(2, { coordinatorEpoch: 4 })).toMatchObject({ type: 'produce-done' });
  expect(harness.cluster.leader().view.transactions.openTransactions).toMatchObject([
    { producerId: 1, firstOffset: 2 },
  ]);
});

test('a new epoch of a producer waits until its earlier transaction has ended, and fences the earlier epoch', () => {
  const harness = new Transactions();
  harness.write(1, 0, 3);
  expect(harness.write(1, 0, 4)).toMatchObject({ problem: { type: 'transaction-ending' } });
  expect(harness.write(1, 1, 2)).toMatchObject({ problem: { type: 'fenced-producer-epoch', producerEpoch: 3 } });
  harness.end(1, { epoch: 4, outcome: 'abort' });
  expect(harness.write(1, 0, 4)).toMatchObject({ type: 'produce-done' });
});

test('T8: a producer with an open transaction is never evicted', () => {
  const cluster = TestCluster.settled({ replicas: 1, inSyncMin: 1, limits: { producersMax: 2 } });
  const leader = cluster.leader();
  const batch = testBatch('open', { id: 1, sequence: 0, isTransactional: true });
  const verification = verificationFrom(leader.answerTo(cluster.produce(leader, batch)));
  cluster.produce(leader, batch, { verification });
  for (const id of [2, 3, 4, 5]) cluster.produce(leader, testBatch(`other-${id}`, { id, sequence: 0 }));
  expect(leader.view.producerTable.producers.map(({ producerId: id }) => id)).toEqual([1, 5]);
});

test('records of an open transaction cannot be deleted', () => {
  const harness = new Transactions();
  harness.cluster.write('plain');
  harness.write(1, 0);
  harness.cluster.write('plain');
  const leader = harness.cluster.leader();
  const refused = leader.answerTo(harness.cluster.deleteRecords(leader, offset(2)));
  expect(refused).toMatchObject({ problem: { type: 'offset-out-of-range', highWatermark: 1 } });
  expect(leader.answerTo(harness.cluster.deleteRecords(leader, undefined))).toMatchObject({ logStartOffset: 1 });
  leader.step({ type: 'retention', before: offset(3) });
  expect(leader.view.logStartOffset).toBe(1);
});

test('a partition stores only the latest aborted transactions, and knows from which offset on they are complete', () => {
  const harness = new Transactions(1, { abortedTransactionsMax: 4 });
  const { cluster } = harness;
  for (let id = 1; id <= 7; id += 1) {
    harness.write(id, 0);
    harness.end(id, { outcome: 'abort' });
  }
  const { transactions } = cluster.leader().view;
  // Each transaction has one record and one marker.
  const all = () => transactions.abortedBetween(offset(0), offset(14)).map(({ firstOffset }) => firstOffset);
  expect([transactions.missingBelow, all()]).toEqual([6, [6, 8, 10, 12]]);
  const restored = new PartitionTransactions(cluster.leader().view.producerTable.transactions, 4);
  expect(restored.missingBelow).toBeGreaterThanOrEqual(6);
  restored.forgetAborted(offset(9));
  expect(restored.missingBelow).toBe(0);
});
