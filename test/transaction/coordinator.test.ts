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
  const stage = new TestTransactions();
  expect(stage.init('app')).toEqual(producerAt(0));
  expect(stage.add('app', 0, [0, 1, 0])).toMatchObject(done);
  expect(stage.add('app', 0, [1, 2])).toMatchObject(done);
  expect(stage.end('app', 0, 'commit')).toMatchObject(done);
  expect(stage.add('app', 0, [0])).toEqual(refusedAs('concurrent-transaction'));
  const participants = { partitions: [0, 1, 2].map(partitionOf), groups: [group] };
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'commit', transaction: 1, producerEpoch: 0, ...participants });
  expect(stage.add('app', 0, [0])).toMatchObject(done);
  expect(stage.coordinator.core.producers.get('app')).toMatchObject({ transaction: 2, partitions: [partitionOf(0)] });
});

test('T3: the outcome of a transaction does not change, even if the producer repeats or changes its request', () => {
  const stage = new TestTransactions();
  stage.init('app');
  expect(stage.end('app', 0, 'commit')).toMatchObject(refusedAs('invalid-state'));
  stage.add('app', 0, [0]);
  stage.end('app', 0, 'commit');
  expect(stage.end('app', 0, 'commit')).toMatchObject(done);
  expect(stage.end('app', 0, 'abort')).toMatchObject(refusedAs('invalid-state'));
  stage.replaceCoordinator();
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'commit' });
  expect(stage.end('app', 0, 'commit')).toMatchObject(done);
  expect(stage.end('app', 0, 'abort')).toMatchObject(refusedAs('invalid-state'));
});

test('T6: a new instance of a program aborts the transaction of the earlier instance and fences it', () => {
  const stage = new TestTransactions();
  stage.init('app');
  stage.add('app', 0, [0]);
  expect(stage.init('app')).toEqual(refusedAs('concurrent-transaction'));
  expect(stage.end('app', 0, 'commit')).toMatchObject(refusedAs('producer-fenced'));
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'abort', producerEpoch: 1 });
  expect(stage.init('app')).toEqual(producerAt(2));
  expect(stage.add('app', 0, [0])).toMatchObject(refusedAs('producer-fenced'));
  expect(stage.check(0, partitionOf(0))).toBe('fenced');
});

test('a producer that replaces its own epoch gets the same epoch when it repeats the request', () => {
  const stage = new TestTransactions();
  stage.init('app');
  expect(stage.init('app', { epoch: 0 })).toEqual(producerAt(1));
  expect(stage.init('app', { epoch: 0 })).toEqual(producerAt(1));
  // Another instance has the next epoch, so the first instance is fenced.
  expect(stage.init('app')).toEqual(producerAt(2));
  expect(stage.init('app', { epoch: 1 })).toMatchObject(refusedAs('producer-fenced'));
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
  const stage = new TestTransactions();
  const begun = { type: 'done', answer: { type: 'begun', phase: 'ongoing', producerId: firstId, producerEpoch: 0 } };
  expect(stage.begin('app', 5, [0])).toEqual(begun);
  stage.replaceCoordinator();
  expect(stage.begin('app', 5, [0])).toEqual(begun);
  stage.end('app', 0, 'commit');
  stage.applyOutcome();
  expect(stage.begin('app', 5, [0])).toMatchObject({ answer: { phase: 'complete-commit', producerEpoch: 0 } });
  expect(stage.begin('app', 6, [1])).toMatchObject({ answer: { phase: 'ongoing', producerEpoch: 1 } });
  expect(stage.begin('app', 5, [0])).toEqual({ type: 'refused', problem: { type: 'older-request', latest: 6 } });
});

test('T6: a later Transact request aborts the open transaction of an earlier request', () => {
  const stage = new TestTransactions();
  stage.begin('app', 5, [0]);
  expect(stage.begin('app', 6, [1])).toEqual(refusedAs('concurrent-transaction'));
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'abort', partitions: [partitionOf(0)] });
  expect(stage.begin('app', 6, [1])).toMatchObject({ answer: { phase: 'ongoing', producerEpoch: 2 } });
  expect(stage.end('app', 0, 'commit')).toMatchObject(refusedAs('producer-fenced'));
});

test('after the last epoch of a producer id, the producer gets a new id', () => {
  const stage = new TestTransactions();
  stage.init('app');
  const last = stage.log[0];
  if (last?.type !== 'producer' || last.value === undefined) throw new Error('the log begins with the producer');
  stage.log.push({ ...last, value: { ...last.value, producerEpoch: 32_766 } });
  stage.replaceCoordinator();
  const next = stage.init('app');
  expect(next).toMatchObject({ answer: { producerEpoch: 0 } });
  expect(next).not.toEqual(producerAt(0));
});

test('a producer can continue in a new epoch after each transaction, and repeat the request without a second effect', () => {
  const stage = new TestTransactions();
  const endedAt = (producerEpoch: number) => ({
    type: 'done',
    answer: { type: 'ended', producerId: firstId, producerEpoch },
  });
  stage.init('app');
  expect([stage.checkAndAdd(0, partitionOf(0)), stage.checkAndAdd(0, group)]).toEqual(['open', 'open']);
  expect([stage.endAndRenew(0, 'commit'), stage.endAndRenew(0, 'commit')]).toEqual([endedAt(1), endedAt(1)]);
  expect(stage.endAndRenew(0, 'abort')).toMatchObject(refusedAs('invalid-state'));
  expect([stage.checkAndAdd(0, partitionOf(1)), stage.checkAndAdd(1, partitionOf(1))]).toEqual(['fenced', 'ending']);
  const participants = { partitions: [partitionOf(0)], groups: [group] };
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'commit', producerEpoch: 1, ...participants });
  expect(stage.endAndRenew(0, 'commit')).toEqual(endedAt(1));
  expect(stage.checkAndAdd(1, partitionOf(1))).toBe('open');
  // The request belongs to the previous transaction, so it does not end the current one.
  expect(stage.endAndRenew(0, 'commit')).toMatchObject(refusedAs('invalid-state'));
  expect(stage.endAndRenew(1, 'abort')).toEqual(endedAt(2));
  stage.applyOutcome();
  expect(stage.endAndRenew(2, 'commit')).toMatchObject(refusedAs('invalid-state'));
  expect([stage.endAndRenew(2, 'abort'), stage.endAndRenew(2, 'abort')]).toEqual([endedAt(3), endedAt(3)]);
  expect(stage.coordinator.ending).toEqual([]);
});

test('a producer that has used all epochs gets a new id at the end of its transaction', () => {
  const stage = new TestTransactions();
  stage.init('app');
  const last = stage.log[0];
  if (last?.type !== 'producer' || last.value === undefined) throw new Error('the log begins with the producer');
  stage.log.push({ ...last, value: { ...last.value, producerEpoch: 32_766 } });
  stage.replaceCoordinator();
  stage.checkAndAdd(32_766, partitionOf(0));
  expect(stage.endAndRenew(32_766, 'commit')).toEqual(refusedAs('concurrent-transaction'));
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'commit', producerId: firstId, producerEpoch: 32_767 });
  expect(stage.endAndRenew(32_766, 'commit')).toEqual(refusedAs('needs-producer-id'));
  const renewed = { type: 'done', answer: { type: 'ended', producerId: producerId(2_400), producerEpoch: 0 } };
  expect(stage.endAndRenew(32_766, 'commit', producerId(2_400))).toEqual(renewed);
  expect(stage.endAndRenew(32_766, 'commit')).toEqual(renewed);
});

test('no producer can use the epoch that is reserved for markers, because the next marker would be invalid', () => {
  const stage = new TestTransactions();
  stage.init('app');
  const last = stage.log[0];
  if (last?.type !== 'producer' || last.value === undefined) throw new Error('the log begins with the producer');
  stage.log.push({ ...last, value: { ...last.value, producerEpoch: 32_766 } });
  stage.replaceCoordinator();
  stage.add('app', 32_766, [0]);
  stage.endAndRenew(32_766, 'abort');
  expect(stage.applyOutcome()).toMatchObject({ producerEpoch: 32_767 });
  expect(stage.add('app', 32_767, [0])).toMatchObject(refusedAs('producer-fenced'));
  expect(stage.checkAndAdd(32_767, partitionOf(0))).toBe('none');
  expect(stage.endAndRenew(32_767, 'abort')).toMatchObject(refusedAs('producer-fenced'));
  expect(stage.init('app', { epoch: 32_766 })).toMatchObject({ answer: { producerEpoch: 0 } });
});

test('T9: the coordinator aborts a transaction after its timeout, also if the coordinator has changed', () => {
  const stage = new TestTransactions();
  stage.init('app', undefined, 10_000);
  stage.add('app', 0, [0]);
  stage.pass(4_000);
  stage.replaceCoordinator();
  stage.pass(5_000);
  expect(stage.coordinator.ending).toEqual([]);
  stage.pass(1_000);
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'abort', producerEpoch: 1 });
  expect(stage.add('app', 0, [0])).toMatchObject(refusedAs('producer-fenced'));
  expect(stage.init('app', undefined, 0)).toMatchObject(refusedAs('invalid-timeout'));
});

test('a producer can end its transaction after a change of the coordinator, even if the timeout has passed', () => {
  for (const isCommitted of [true, false]) {
    const stage = new TestTransactions();
    stage.init('app', undefined, 10_000);
    stage.add('app', 0, [0]);
    stage.pass(9_000);
    // No coordinator is available for two seconds.
    stage.time.nowMs += 2_000;
    stage.replaceCoordinator();
    stage.pass(4_000);
    if (isCommitted) expect(stage.endAndRenew(0, 'commit')).toMatchObject(done);
    stage.pass(1_000);
    expect(stage.applyOutcome()).toMatchObject({ outcome: isCommitted ? 'commit' : 'abort' });
  }
});

test('a producer can abort its next transaction while the previous one is still ending', () => {
  const stage = new TestTransactions();
  stage.init('app');
  stage.checkAndAdd(0, group);
  stage.endAndRenew(0, 'commit');
  expect(stage.endAndRenew(1, 'abort')).toEqual(refusedAs('concurrent-transaction'));
  stage.applyOutcome();
  expect(stage.endAndRenew(1, 'abort')).toMatchObject(done);
});

test('T5: a participant belongs to a transaction only after the producer has added it and until the transaction ends', () => {
  expect(new TestTransactions().check(0, group)).toBe('unknown');
  const stage = new TestTransactions();
  stage.init('app');
  expect(stage.check(0, group)).toBe('none');
  stage.add('app', 0, [0]);
  expect([stage.check(0, group), stage.check(0, partitionOf(0)), stage.check(0, partitionOf(1))]).toEqual([
    'open',
    'open',
    'none',
  ]);
  stage.end('app', 0, 'abort');
  expect(stage.check(0, group)).toBe('ending');
  stage.applyOutcome();
  expect(stage.check(0, group)).toBe('none');
});

test('T7: the coordinator responds only after a write that began after its decision', () => {
  const stage = new TestTransactions();
  stage.init('app');
  const { coordinator } = stage;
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
  const stage = new TestTransactions();
  stage.init('app');
  const { coordinator } = stage;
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
  const stage = new TestTransactions();
  stage.init('app');
  stage.add('app', 0, [0]);
  stage.end('app', 0, 'commit');
  const { coordinator } = stage;
  const ending = coordinator.ending.shift();
  coordinator.step({ type: 'outcome-applied', transactionalId: 'app', transaction: ending?.transaction ?? 0 });
  coordinator.write = undefined;
  coordinator.step({ type: 'write-refused' });
  expect(coordinator.core.producers.get('app')?.phase).toBe('prepare-commit');
  stage.pass(250);
  expect(coordinator.core.producers.get('app')?.phase).toBe('complete-commit');
  expect(coordinator.ending).toEqual([]);
});

test('T9: a partition that lacks the marker of an earlier transaction gets an abort marker', () => {
  const stage = new TestTransactions();
  stage.init('app');
  stage.add('app', 0, [0]);
  expect(stage.check(0, partitionOf(0), true)).toBe('open');
  expect(stage.check(0, partitionOf(1), true)).toBe('ending');
  expect(stage.coordinator.ending).toEqual([]);
  stage.end('app', 0, 'commit');
  stage.applyOutcome();
  expect(stage.check(0, partitionOf(1), true)).toBe('ending');
  expect(stage.add('app', 0, [1])).toEqual(refusedAs('concurrent-transaction'));
  expect(stage.applyOutcome()).toMatchObject({ outcome: 'abort', partitions: [partitionOf(1)], groups: [] });
  expect(stage.add('app', 0, [1])).toMatchObject(done);
  expect(stage.coordinator.core.producers.get('app')?.transaction).toBe(2);
});

test('T9: several partitions that lack the marker of a transaction get their markers at the same time', () => {
  const stage = new TestTransactions();
  stage.init('app');
  stage.add('app', 0, [0, 1]);
  stage.end('app', 0, 'commit');
  stage.applyOutcome();
  for (const partition of [0, 1]) expect(stage.check(0, partitionOf(partition), true)).toBe('ending');
  for (const partition of [0, 1]) {
    expect(stage.add('app', 0, [0])).toEqual(refusedAs('concurrent-transaction'));
    expect(stage.applyOutcome()).toMatchObject({ outcome: 'commit', partitions: [partitionOf(partition)] });
  }
  expect(stage.add('app', 0, [0])).toMatchObject(done);
});

test('T3: a partition that lacks the marker of the last transaction gets a marker with the same outcome', () => {
  const stage = new TestTransactions();
  stage.init('app');
  for (const outcome of ['commit', 'abort'] as const) {
    const epoch = stage.coordinator.core.producers.get('app')?.producerEpoch ?? 0;
    stage.add('app', epoch, [0]);
    stage.end('app', epoch, outcome);
    stage.applyOutcome();
    // A new instance of the program starts before the leader notices the missing marker.
    stage.init('app');
    expect(stage.check(epoch, partitionOf(0), true)).toBe('ending');
    expect(stage.applyOutcome()).toMatchObject({ outcome, partitions: [partitionOf(0)] });
  }
});

test('only new producers need a new producer id', () => {
  const stage = new TestTransactions();
  const command = { type: 'init-producer', transactionalId: 'app', timeoutMs: 1_000, current: undefined } as const;
  expect(stage.call({ ...command, newProducerId: undefined })).toEqual(refusedAs('needs-producer-id'));
  expect(stage.call({ ...command, newProducerId: firstId })).toEqual(producerAt(0));
  expect(stage.call({ ...command, newProducerId: undefined })).toEqual(producerAt(1));
});

test('the coordinator forgets a producer that has had no transaction for a week', () => {
  const stage = new TestTransactions();
  stage.init('app');
  stage.pass(0);
  stage.pass(8 * 24 * 3_600_000);
  expect(stage.log.at(-1)).toEqual({ type: 'producer', transactionalId: 'app', value: undefined });
  expect(stage.init('app')).toEqual(producerAt(0, producerId(firstId + 12 * (stage.log.length - 1))));
});

test('an operator aborts an open transaction, and the producer is fenced', () => {
  const stage = new TestTransactions();
  const abort = () => stage.call({ type: 'abort', transactionalId: 'app' });
  expect(abort()).toEqual(refusedAs('unknown-producer'));
  stage.init('app');
  expect(abort()).toMatchObject({ answer: { producer: { phase: 'empty', producerEpoch: 0 } } });
  const { producerId: id = firstId } = stage.coordinator.core.producers.get('app') ?? {};
  const producer = { transactionalId: 'app', producerId: id, producerEpoch: 0 };
  stage.call({ type: 'add', ...producer, partitions: [partitionOf(0)], groups: [] });
  expect(abort()).toMatchObject({ answer: { producer: { phase: 'prepare-abort', producerEpoch: 1 } } });
  expect(stage.call({ type: 'end', ...producer, outcome: 'commit' })).toMatchObject(refusedAs('producer-fenced'));
  stage.applyOutcome();
  expect(abort()).toMatchObject({ answer: { producer: { phase: 'complete-abort', producerEpoch: 1 } } });
});

test('a transaction cannot contain more groups than fit into its record', () => {
  const stage = new TestTransactions();
  stage.init('app');
  const groups = Array.from({ length: 1_001 }, (_, at) => groupId(`group-${at}`));
  expect(stage.add('app', 0, [], groups.slice(1))).toMatchObject(done);
  expect(stage.add('app', 0, [], groups)).toMatchObject({ problem: { type: 'limit-reached', limit: 'groupsMax' } });
});

test('a full coordinator rejects new ids and larger transactions, but ends open transactions', () => {
  const stage = new TestTransactions();
  const partitions = Array.from({ length: 10_000 }, (_, at) => at);
  const limitOf = (limit: string) => ({ problem: { type: 'limit-reached', limit } });
  stage.init('app');
  stage.add('app', 0, [0], []);
  const idle = Array.from({ length: 10 }, (_, at) => `idle-${at}`);
  for (const id of idle) stage.init(id);
  const started = Array.from({ length: 20 }, (_, at) => stage.begin(`new-${at}`, 1, partitions));
  expect(started.at(-1)).toMatchObject(limitOf('newStateBytesMax'));
  const continued = idle.map((id) => stage.begin(id, 1, partitions));
  expect([continued[0], continued.at(-1)]).toMatchObject([done, limitOf('stateBytesMax')]);
  stage.coordinator = new TestCoordinator(stage.log, stage.time);
  expect(stage.add('app', 0, [1], [])).toMatchObject(limitOf('stateBytesMax'));
  expect(stage.end('app', 0, 'commit')).toMatchObject(done);
  stage.applyOutcome();
  expect(stage.add('app', 0, [1], [])).toMatchObject(done);
});
