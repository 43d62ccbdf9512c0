/**
 * Tests of the transaction coordinator.
 */
import { expect, test } from 'vitest';
import { groupId, producerId } from '../../src/base/ids.ts';
import { firstId, group, partitionOf, TestCoordinator, TestTransactions } from './coordinator-harness.ts';

const refusedAs = (type: string) => ({ type: 'refused', problem: { type } });
const done = { type: 'done' };
const producerAt = (producerEpoch: number, id = firstId) => ({
  type: 'done',
  answer: { type: 'producer', producerId: id, producerEpoch },
});

test('a transaction ends in all its participants before the next one begins', () => {
  const harness = new TestTransactions();
  expect(harness.init('app')).toEqual(producerAt(0));
  expect(harness.add('app', 0, [0, 1, 0])).toMatchObject(done);
  expect(harness.add('app', 0, [1, 2])).toMatchObject(done);
  expect(harness.end('app', 0, 'commit')).toMatchObject(done);
  expect(harness.add('app', 0, [0])).toEqual(refusedAs('concurrent-transaction'));
  const participants = { partitions: [0, 1, 2].map(partitionOf), groups: [group] };
  expect(harness.applyOutcome()).toMatchObject({
    outcome: 'commit',
    transaction: 1,
    producerEpoch: 0,
    ...participants,
  });
  expect(harness.add('app', 0, [0])).toMatchObject(done);
  expect(harness.coordinator.core.producers.get('app')).toMatchObject({ transaction: 2, partitions: [partitionOf(0)] });
});

test('T3: the outcome of a transaction does not change, even if the producer repeats or changes its request', () => {
  const harness = new TestTransactions();
  harness.init('app');
  expect(harness.end('app', 0, 'commit')).toMatchObject(refusedAs('invalid-state'));
  harness.add('app', 0, [0]);
  harness.end('app', 0, 'commit');
  expect(harness.end('app', 0, 'commit')).toMatchObject(done);
  expect(harness.end('app', 0, 'abort')).toMatchObject(refusedAs('invalid-state'));
  harness.replaceCoordinator();
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'commit' });
  expect(harness.end('app', 0, 'commit')).toMatchObject(done);
  expect(harness.end('app', 0, 'abort')).toMatchObject(refusedAs('invalid-state'));
});

test('T6: a new instance of a program aborts the transaction of the earlier instance and fences it', () => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.add('app', 0, [0]);
  expect(harness.init('app')).toEqual(refusedAs('concurrent-transaction'));
  expect(harness.end('app', 0, 'commit')).toMatchObject(refusedAs('producer-fenced'));
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'abort', producerEpoch: 1 });
  expect(harness.init('app')).toEqual(producerAt(2));
  expect(harness.add('app', 0, [0])).toMatchObject(refusedAs('producer-fenced'));
  expect(harness.check(0, partitionOf(0))).toBe('fenced');
});

test('a producer that replaces its own epoch gets the same epoch when it repeats the request', () => {
  const harness = new TestTransactions();
  harness.init('app');
  expect(harness.init('app', { epoch: 0 })).toEqual(producerAt(1));
  expect(harness.init('app', { epoch: 0 })).toEqual(producerAt(1));
  // Another instance has the next epoch, so the first instance is fenced.
  expect(harness.init('app')).toEqual(producerAt(2));
  expect(harness.init('app', { epoch: 1 })).toMatchObject(refusedAs('producer-fenced'));
});

test('a producer that the coordinator has forgotten can commit and replace its first epoch under its new id', () => {
  const [committing, replacing] = [new TestTransactions(), new TestTransactions()];
  const forgotten = { epoch: 0, producer: firstId + 1 };
  expect(committing.init('app', forgotten)).toEqual(producerAt(0));
  committing.add('app', 0, [0]);
  expect(committing.endAndRenew(0, 'commit')).toMatchObject({ answer: { type: 'ended', producerEpoch: 1 } });
  replacing.init('app', forgotten);
  expect(replacing.init('app', { epoch: 0 })).toEqual(producerAt(1));
});

test('a repeated Transact request continues its transaction, and an earlier request does not run again', () => {
  const harness = new TestTransactions();
  const begun = { type: 'done', answer: { type: 'begun', phase: 'ongoing', producerId: firstId, producerEpoch: 0 } };
  expect(harness.begin('app', 5, [0])).toEqual(begun);
  harness.replaceCoordinator();
  expect(harness.begin('app', 5, [0])).toEqual(begun);
  harness.end('app', 0, 'commit');
  harness.applyOutcome();
  expect(harness.begin('app', 5, [0])).toMatchObject({ answer: { phase: 'complete-commit', producerEpoch: 0 } });
  expect(harness.begin('app', 6, [1])).toMatchObject({ answer: { phase: 'ongoing', producerEpoch: 1 } });
  expect(harness.begin('app', 5, [0])).toEqual({ type: 'refused', problem: { type: 'older-request', latest: 6 } });
});

test('T6: a later Transact request aborts the open transaction of an earlier request', () => {
  const harness = new TestTransactions();
  harness.begin('app', 5, [0]);
  expect(harness.begin('app', 6, [1])).toEqual(refusedAs('concurrent-transaction'));
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'abort', partitions: [partitionOf(0)] });
  expect(harness.begin('app', 6, [1])).toMatchObject({ answer: { phase: 'ongoing', producerEpoch: 2 } });
  expect(harness.end('app', 0, 'commit')).toMatchObject(refusedAs('producer-fenced'));
});

test('after the last epoch of a producer id, the producer gets a new id', () => {
  const harness = new TestTransactions();
  harness.init('app');
  const last = harness.log[0];
  if (last?.type !== 'producer' || last.value === undefined) throw new Error('the log begins with the producer');
  harness.log.push({ ...last, value: { ...last.value, producerEpoch: 32_766 } });
  harness.replaceCoordinator();
  const next = harness.init('app');
  expect(next).toMatchObject({ answer: { producerEpoch: 0 } });
  expect(next).not.toEqual(producerAt(0));
});

test('a producer can continue in a new epoch after each transaction, and repeat the request without a second effect', () => {
  const harness = new TestTransactions();
  const endedAt = (producerEpoch: number) => ({
    type: 'done',
    answer: { type: 'ended', producerId: firstId, producerEpoch },
  });
  harness.init('app');
  expect([harness.checkAndAdd(0, partitionOf(0)), harness.checkAndAdd(0, group)]).toEqual(['open', 'open']);
  expect([harness.endAndRenew(0, 'commit'), harness.endAndRenew(0, 'commit')]).toEqual([endedAt(1), endedAt(1)]);
  expect(harness.endAndRenew(0, 'abort')).toMatchObject(refusedAs('invalid-state'));
  expect([harness.checkAndAdd(0, partitionOf(1)), harness.checkAndAdd(1, partitionOf(1))]).toEqual([
    'fenced',
    'ending',
  ]);
  const participants = { partitions: [partitionOf(0)], groups: [group] };
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'commit', producerEpoch: 1, ...participants });
  expect(harness.endAndRenew(0, 'commit')).toEqual(endedAt(1));
  expect(harness.checkAndAdd(1, partitionOf(1))).toBe('open');
  // The request belongs to the previous transaction, so it does not end the current one.
  expect(harness.endAndRenew(0, 'commit')).toMatchObject(refusedAs('invalid-state'));
  expect(harness.endAndRenew(1, 'abort')).toEqual(endedAt(2));
  harness.applyOutcome();
  expect(harness.endAndRenew(2, 'commit')).toMatchObject(refusedAs('invalid-state'));
  expect([harness.endAndRenew(2, 'abort'), harness.endAndRenew(2, 'abort')]).toEqual([endedAt(3), endedAt(3)]);
  expect(harness.coordinator.ending).toEqual([]);
});

test('a producer that has used all epochs gets a new id at the end of its transaction', () => {
  const harness = new TestTransactions();
  harness.init('app');
  const last = harness.log[0];
  if (last?.type !== 'producer' || last.value === undefined) throw new Error('the log begins with the producer');
  harness.log.push({ ...last, value: { ...last.value, producerEpoch: 32_766 } });
  harness.replaceCoordinator();
  harness.checkAndAdd(32_766, partitionOf(0));
  expect(harness.endAndRenew(32_766, 'commit')).toEqual(refusedAs('concurrent-transaction'));
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'commit', producerId: firstId, producerEpoch: 32_767 });
  expect(harness.endAndRenew(32_766, 'commit')).toEqual(refusedAs('needs-producer-id'));
  const renewed = { type: 'done', answer: { type: 'ended', producerId: producerId(2_400), producerEpoch: 0 } };
  expect(harness.endAndRenew(32_766, 'commit', producerId(2_400))).toEqual(renewed);
  expect(harness.endAndRenew(32_766, 'commit')).toEqual(renewed);
});

test('no producer can use the epoch that is reserved for markers, because the next marker would be invalid', () => {
  const harness = new TestTransactions();
  harness.init('app');
  const last = harness.log[0];
  if (last?.type !== 'producer' || last.value === undefined) throw new Error('the log begins with the producer');
  harness.log.push({ ...last, value: { ...last.value, producerEpoch: 32_766 } });
  harness.replaceCoordinator();
  harness.add('app', 32_766, [0]);
  harness.endAndRenew(32_766, 'abort');
  expect(harness.applyOutcome()).toMatchObject({ producerEpoch: 32_767 });
  expect(harness.add('app', 32_767, [0])).toMatchObject(refusedAs('producer-fenced'));
  expect(harness.checkAndAdd(32_767, partitionOf(0))).toBe('none');
  expect(harness.endAndRenew(32_767, 'abort')).toMatchObject(refusedAs('producer-fenced'));
  expect(harness.init('app', { epoch: 32_766 })).toMatchObject({ answer: { producerEpoch: 0 } });
});

test('T9: the coordinator aborts a transaction after its timeout, also if the coordinator has changed', () => {
  const harness = new TestTransactions();
  harness.init('app', undefined, 10_000);
  harness.add('app', 0, [0]);
  harness.pass(4_000);
  harness.replaceCoordinator();
  harness.pass(5_000);
  expect(harness.coordinator.ending).toEqual([]);
  harness.pass(1_000);
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'abort', producerEpoch: 1 });
  expect(harness.add('app', 0, [0])).toMatchObject(refusedAs('producer-fenced'));
  expect(harness.init('app', undefined, 0)).toMatchObject(refusedAs('invalid-timeout'));
});

test('a producer can end its transaction after a change of the coordinator, even if the timeout has passed', () => {
  for (const isCommitted of [true, false]) {
    const harness = new TestTransactions();
    harness.init('app', undefined, 10_000);
    harness.add('app', 0, [0]);
    harness.pass(9_000);
    // No coordinator is available for two seconds.
    harness.time.nowMs += 2_000;
    harness.replaceCoordinator();
    harness.pass(4_000);
    if (isCommitted) expect(harness.endAndRenew(0, 'commit')).toMatchObject(done);
    harness.pass(1_000);
    expect(harness.applyOutcome()).toMatchObject({ outcome: isCommitted ? 'commit' : 'abort' });
  }
});

test('a producer can abort its next transaction while the previous one is still ending', () => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.checkAndAdd(0, group);
  harness.endAndRenew(0, 'commit');
  expect(harness.endAndRenew(1, 'abort')).toEqual(refusedAs('concurrent-transaction'));
  harness.applyOutcome();
  expect(harness.endAndRenew(1, 'abort')).toMatchObject(done);
});

test('T5: a participant belongs to a transaction only after the producer has added it and until the transaction ends', () => {
  expect(new TestTransactions().check(0, group)).toBe('unknown');
  const harness = new TestTransactions();
  harness.init('app');
  expect(harness.check(0, group)).toBe('none');
  harness.add('app', 0, [0]);
  expect([harness.check(0, group), harness.check(0, partitionOf(0)), harness.check(0, partitionOf(1))]).toEqual([
    'open',
    'open',
    'none',
  ]);
  harness.end('app', 0, 'abort');
  expect(harness.check(0, group)).toBe('ending');
  harness.applyOutcome();
  expect(harness.check(0, group)).toBe('none');
});

test('T7: the coordinator responds only after a write that began after its decision', () => {
  const harness = new TestTransactions();
  harness.init('app');
  const { coordinator } = harness;
  const first = coordinator.call({ type: 'list' });
  const second = coordinator.call({
    type: 'check',
    producerId: firstId,
    producerEpoch: 0,
    participant: group,
    openSince: undefined,
  });
  expect(coordinator.write).toEqual([{ type: 'no-op' }]);
  coordinator.write = undefined;
  coordinator.step({ type: 'written' });
  expect([first, second].map((callId) => coordinator.outcomes.has(callId))).toEqual([true, false]);
  coordinator.step({ type: 'lost-leadership' });
  expect(coordinator.outcomes.get(second)).toEqual({ type: 'outcome-unknown' });
});

test('a rejected write reverts its decisions and all later ones', () => {
  const harness = new TestTransactions();
  harness.init('app');
  const { coordinator } = harness;
  const before = coordinator.core.producers.get('app');
  const producer = { transactionalId: 'app', producerId: firstId, producerEpoch: 0 };
  const added = coordinator.call({ type: 'add', ...producer, partitions: [partitionOf(0)], groups: [] });
  const ended = coordinator.call({ type: 'end', ...producer, outcome: 'commit' });
  coordinator.write = undefined;
  coordinator.step({ type: 'write-refused' });
  expect([added, ended].map((callId) => coordinator.outcomes.get(callId)?.type)).toEqual([
    'not-written',
    'not-written',
  ]);
  expect(coordinator.core.producers.get('app')).toEqual(before);
  expect(coordinator.ending).toEqual([]);
});

test('a rejected write of the end of a transaction is repeated without new markers', () => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.add('app', 0, [0]);
  harness.end('app', 0, 'commit');
  const { coordinator } = harness;
  const ending = coordinator.ending.shift();
  coordinator.step({ type: 'outcome-applied', transactionalId: 'app', transaction: ending?.transaction ?? 0 });
  coordinator.write = undefined;
  coordinator.step({ type: 'write-refused' });
  expect(coordinator.core.producers.get('app')?.phase).toBe('prepare-commit');
  harness.pass(250);
  expect(coordinator.core.producers.get('app')?.phase).toBe('complete-commit');
  expect(coordinator.ending).toEqual([]);
});

test('T9: a partition that lacks the marker of an earlier transaction gets an abort marker', () => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.add('app', 0, [0]);
  expect(harness.check(0, partitionOf(0), true)).toBe('open');
  expect(harness.check(0, partitionOf(1), true)).toBe('ending');
  expect(harness.coordinator.ending).toEqual([]);
  harness.end('app', 0, 'commit');
  harness.applyOutcome();
  expect(harness.check(0, partitionOf(1), true)).toBe('ending');
  expect(harness.add('app', 0, [1])).toEqual(refusedAs('concurrent-transaction'));
  expect(harness.applyOutcome()).toMatchObject({ outcome: 'abort', partitions: [partitionOf(1)], groups: [] });
  expect(harness.add('app', 0, [1])).toMatchObject(done);
  expect(harness.coordinator.core.producers.get('app')?.transaction).toBe(2);
});

test('T9: several partitions that lack the marker of a transaction get their markers at the same time', () => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.add('app', 0, [0, 1]);
  harness.end('app', 0, 'commit');
  harness.applyOutcome();
  for (const partition of [0, 1]) expect(harness.check(0, partitionOf(partition), true)).toBe('ending');
  for (const partition of [0, 1]) {
    expect(harness.add('app', 0, [0])).toEqual(refusedAs('concurrent-transaction'));
    expect(harness.applyOutcome()).toMatchObject({ outcome: 'commit', partitions: [partitionOf(partition)] });
  }
  expect(harness.add('app', 0, [0])).toMatchObject(done);
});

test('T3: a partition that lacks the marker of the last transaction gets a marker with the same outcome', () => {
  const harness = new TestTransactions();
  harness.init('app');
  for (const outcome of ['commit', 'abort'] as const) {
    const epoch = harness.coordinator.core.producers.get('app')?.producerEpoch ?? 0;
    harness.add('app', epoch, [0]);
    harness.end('app', epoch, outcome);
    harness.applyOutcome();
    // A new instance of the program starts before the leader notices the missing marker.
    harness.init('app');
    expect(harness.check(epoch, partitionOf(0), true)).toBe('ending');
    expect(harness.applyOutcome()).toMatchObject({ outcome, partitions: [partitionOf(0)] });
  }
});

test('only new producers need a new producer id', () => {
  const harness = new TestTransactions();
  const command = { type: 'init-producer', transactionalId: 'app', timeoutMs: 1_000, current: undefined } as const;
  expect(harness.call({ ...command, newProducerId: undefined })).toEqual(refusedAs('needs-producer-id'));
  expect(harness.call({ ...command, newProducerId: firstId })).toEqual(producerAt(0));
  expect(harness.call({ ...command, newProducerId: undefined })).toEqual(producerAt(1));
});

test('the coordinator forgets a producer that has had no transaction for a week', () => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.pass(0);
  harness.pass(8 * 24 * 3_600_000);
  expect(harness.log.at(-1)).toEqual({ type: 'producer', transactionalId: 'app', value: undefined });
  expect(harness.init('app')).toEqual(producerAt(0, producerId(firstId + 12 * (harness.log.length - 1))));
});

test('an operator aborts an open transaction, and the producer is fenced', () => {
  const harness = new TestTransactions();
  const abort = () => harness.call({ type: 'abort', transactionalId: 'app' });
  expect(abort()).toEqual(refusedAs('unknown-producer'));
  harness.init('app');
  expect(abort()).toMatchObject({ answer: { producer: { phase: 'empty', producerEpoch: 0 } } });
  const { producerId: id = firstId } = harness.coordinator.core.producers.get('app') ?? {};
  const producer = { transactionalId: 'app', producerId: id, producerEpoch: 0 };
  harness.call({ type: 'add', ...producer, partitions: [partitionOf(0)], groups: [] });
  expect(abort()).toMatchObject({ answer: { producer: { phase: 'prepare-abort', producerEpoch: 1 } } });
  expect(harness.call({ type: 'end', ...producer, outcome: 'commit' })).toMatchObject(refusedAs('producer-fenced'));
  harness.applyOutcome();
  expect(abort()).toMatchObject({ answer: { producer: { phase: 'complete-abort', producerEpoch: 1 } } });
});

test('a transaction cannot contain more groups than fit into its record', () => {
  const harness = new TestTransactions();
  harness.init('app');
  const groups = Array.from({ length: 1_001 }, (_, at) => groupId(`group-${at}`));
  expect(harness.add('app', 0, [], groups.slice(1))).toMatchObject(done);
  expect(harness.add('app', 0, [], groups)).toMatchObject({ problem: { type: 'limit-reached', limit: 'groupsMax' } });
});

test.each([
  ['a nearly full coordinator deletes', 16, { problem: { type: 'unknown-producer' } }],
  ['a half full coordinator keeps', 10, done],
])('%s a producer that has been idle for an hour', (_, largeCount, expected) => {
  const harness = new TestTransactions();
  harness.init('app');
  harness.add('app', 0, [0], []);
  harness.end('app', 0, 'commit');
  harness.applyOutcome();
  const partitions = Array.from({ length: 10_000 }, (_item, at) => at);
  for (let at = 0; at < largeCount; at += 1) harness.begin(`large-${at}`, 1, partitions);
  harness.pass(1);
  harness.pass(3_500_000);
  expect(harness.end('app', 0, 'commit')).toMatchObject(done);
  harness.pass(200_000);
  expect(harness.end('app', 0, 'commit')).toMatchObject(expected);
});

test('a full coordinator rejects new ids and larger transactions, but ends open transactions', () => {
  const harness = new TestTransactions();
  const partitions = Array.from({ length: 10_000 }, (_, at) => at);
  const limitOf = (limit: string) => ({ problem: { type: 'limit-reached', limit } });
  harness.init('app');
  harness.add('app', 0, [0], []);
  const idle = Array.from({ length: 10 }, (_, at) => `idle-${at}`);
  for (const id of idle) harness.init(id);
  const started = Array.from({ length: 20 }, (_, at) => harness.begin(`new-${at}`, 1, partitions));
  expect(started.at(-1)).toMatchObject(limitOf('newStateBytesMax'));
  const continued = idle.map((id) => harness.begin(id, 1, partitions));
  expect([continued[0], continued.at(-1)]).toMatchObject([done, limitOf('stateBytesMax')]);
  harness.coordinator = new TestCoordinator(harness.log, harness.time);
  expect(harness.add('app', 0, [1], [])).toMatchObject(limitOf('stateBytesMax'));
  expect(harness.end('app', 0, 'commit')).toMatchObject(done);
  harness.applyOutcome();
  expect(harness.add('app', 0, [1], [])).toMatchObject(done);
});
