import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { groupEpoch, memberId } from '../../src/base/ids.ts';
import { noPartitions } from '../../src/group/topics.ts';
import {
  billing,
  CoordinatorHarness,
  heartbeat,
  numbersIn,
  partitions,
  spec,
  toCommit,
  topicsWith,
} from './coordinator-harness.ts';

test('the only member gets all partitions, and a second member gets half after the first has revoked them', () => {
  const harness = new CoordinatorHarness();
  const first = harness.heartbeat('a', 0);
  expect(numbersIn(first.assigned)).toEqual([0, 1, 2, 3]);

  expect(numbersIn(harness.heartbeat('b', 0).assigned), 'nothing is free yet').toEqual([]);
  const revoked = harness.heartbeat('a', first.epoch, first.assigned);
  expect(numbersIn(revoked.assigned)).toHaveLength(2);
  expect(numbersIn(harness.heartbeat('b', 2).assigned), 'a has not confirmed the revocation').toEqual([]);

  harness.heartbeat('a', revoked.epoch, revoked.assigned);
  const second = harness.heartbeat('b', 2);
  expect(new Set([...numbersIn(revoked.assigned), ...numbersIn(second.assigned)])).toEqual(new Set([0, 1, 2, 3]));
});

test('a heartbeat from before a revocation does not confirm the revocation', () => {
  const harness = new CoordinatorHarness();
  const first = harness.heartbeat('a', 0);
  harness.heartbeat('b', 0);
  harness.heartbeat('a', first.epoch, first.assigned);
  // The heartbeat is delayed: the member sent it before it received its partitions.
  harness.heartbeat('a', first.epoch, noPartitions);
  expect(numbersIn(harness.heartbeat('b', 2).assigned)).toEqual([]);
});

test('a member that keeps its partitions is not disturbed when other members join and leave', () => {
  const harness = new CoordinatorHarness({ topics: topicsWith({ orders: 2, audit: 2 }) });
  const unaffected = harness.heartbeat('calm', 0, noPartitions, { spec: spec({ topics: ['audit'] }) });
  harness.heartbeat('a', 0);
  harness.heartbeat('b', 0);
  harness.callAndExpectAnswer({ type: 'leave', groupId: billing, memberId: memberId('a') });
  const later = harness.heartbeat('calm', unaffected.epoch, unaffected.assigned);
  expect(later).toEqual(unaffected);
});

test('a waiting heartbeat returns a new assignment at once', () => {
  const harness = new CoordinatorHarness();
  const { epoch, assigned } = harness.heartbeat('a', 0);
  const waiting = harness.call(heartbeat('a', epoch, { owned: assigned, waitMs: 2_000 }));
  expect(harness.outcomes.has(waiting)).toBe(false);
  harness.heartbeat('b', 0);
  expect(harness.outcomes.get(waiting)).toMatchObject({ type: 'done', answer: { epoch: 2 } });
});

test('a waiting heartbeat is answered in time although nothing changes', () => {
  const harness = new CoordinatorHarness();
  const { epoch, assigned } = harness.heartbeat('a', 0);
  const waiting = harness.call(heartbeat('a', epoch, { owned: assigned, waitMs: 60_000 }));
  harness.advance(2_250);
  expect(harness.outcomes.get(waiting)).toMatchObject({ type: 'done', answer: { epoch } });
});

test('the partitions of an idle member move after its session timeout, not before', () => {
  const harness = new CoordinatorHarness();
  harness.heartbeat('a', 0);
  const waiting = harness.heartbeat('b', 0);
  let b = waiting;
  for (let second = 0; second < 9; second += 1) {
    harness.advance(1_000);
    b = harness.heartbeat('b', b.epoch, b.assigned);
  }
  expect(numbersIn(b.assigned)).toEqual([]);
  harness.advance(2_000);
  b = harness.heartbeat('b', b.epoch, b.assigned);
  expect(numbersIn(b.assigned)).toEqual([0, 1, 2, 3]);
  expect(harness.callAndExpectAnswer(heartbeat('a', 1))).toMatchObject({
    type: 'refused',
    problem: { type: 'unknown-member' },
  });
});

test('a pause of the coordinator does not expire member sessions', () => {
  const harness = new CoordinatorHarness();
  const { epoch, assigned } = harness.heartbeat('a', 0);
  harness.advance(250);
  harness.nowMs += 60_000;
  harness.step({ type: 'tick', offsetRetentionMs: undefined });
  expect(numbersIn(harness.heartbeat('a', epoch, assigned).assigned)).toEqual([0, 1, 2, 3]);
});

test('the first member of a coordinator expires in time, even if the coordinator had no ticks for minutes', () => {
  const harness = new CoordinatorHarness();
  harness.step({ type: 'tick', offsetRetentionMs: undefined });
  // A coordinator without groups gets no ticks.
  harness.nowMs += 300_000;
  const { epoch, assigned } = harness.heartbeat('a', 0, noPartitions, { spec: spec({ sessionMs: 10_000 }) });
  harness.advance(11_000);
  expect(harness.callAndExpectAnswer(heartbeat('a', epoch, { owned: assigned }))).toMatchObject({
    problem: { type: 'unknown-member' },
  });
});

test('a member that does not revoke a partition in time loses all its partitions', () => {
  const harness = new CoordinatorHarness();
  let a = harness.heartbeat('a', 0, noPartitions, { spec: spec({ revocationMs: 5_000 }) });
  let b = harness.heartbeat('b', 0);
  const { assigned: owned } = a;
  for (let second = 0; second < 5; second += 1) {
    a = harness.heartbeat('a', a.epoch, owned);
    b = harness.heartbeat('b', b.epoch, b.assigned);
    harness.advance(1_000);
  }
  harness.advance(1_000);
  expect(harness.callAndExpectAnswer(heartbeat('a', a.epoch, { owned }))).toMatchObject({
    problem: { type: 'unknown-member' },
  });
  expect(numbersIn(harness.heartbeat('b', b.epoch, b.assigned).assigned)).toEqual([0, 1, 2, 3]);
});

test('new partitions and new topics that match a pattern are assigned automatically', () => {
  const harness = new CoordinatorHarness({ topics: topicsWith({ 'orders.eu': 1 }) });
  const { epoch, assigned } = harness.heartbeat('a', 0, noPartitions, { spec: spec({ topics: ['orders.*'] }) });
  const waiting = harness.call(heartbeat('a', epoch, { owned: assigned, waitMs: 2_000 }));
  harness.step({ type: 'topics', topics: topicsWith({ 'orders.eu': 2, 'orders.us': 1, audit: 1 }) });
  const outcome = harness.outcomes.get(waiting);
  expect(outcome).toMatchObject({ type: 'done', answer: { type: 'assignment' } });
  const answer = outcome?.type === 'done' && outcome.answer.type === 'assignment' ? outcome.answer : undefined;
  expect(numbersIn(answer?.assigned ?? noPartitions)).toEqual([0, 0, 1]);
});

test('a member that returns with its instance id gets its partitions at once, and its earlier process is fenced', () => {
  const harness = new CoordinatorHarness();
  const instance = { spec: spec({ instanceId: 'shop-1' }) };
  const members = new Map([
    ['a', harness.heartbeat('a', 0, noPartitions, instance)],
    ['b', harness.heartbeat('b', 0)],
  ]);
  harness.rebalance(members);
  const before = members.get('a');

  const again = harness.heartbeat('a2', 0, noPartitions, instance);
  expect(again.assigned).toEqual(
    new Map(
      [...(before?.assigned ?? [])].map(([topic, numbers]) => [
        topic,
        new Map(Array.from(numbers.keys(), (number) => [number, again.epoch])),
      ]),
    ),
  );
  const earlier = heartbeat('a', before?.epoch ?? 0, { ...instance, owned: before?.assigned ?? noPartitions });
  expect(harness.callAndExpectAnswer(earlier)).toMatchObject({
    problem: { type: 'fenced-instance', instanceId: 'shop-1' },
  });
});

test('an unknown member epoch is rejected', () => {
  const harness = new CoordinatorHarness();
  harness.heartbeat('a', 0);
  expect(harness.callAndExpectAnswer(heartbeat('a', 9))).toMatchObject({
    problem: { type: 'fenced-member-epoch', current: 1 },
  });
});

test.each([
  ['a very short session', { sessionMs: 10 }, 'member.session_ms'],
  ['a session of one week', { sessionMs: 7 * 24 * 3_600_000 }, 'member.session_ms'],
  ['no time for revocations', { revocationMs: 0 }, 'member.revocation_ms'],
])('a member with %s gets an error that names the field', (_, wrong, field) => {
  const harness = new CoordinatorHarness();
  expect(harness.callAndExpectAnswer(heartbeat('a', 0, { spec: spec(wrong) }))).toMatchObject({
    problem: { type: 'invalid', field },
  });
  expect(harness.log).toEqual([]);
});

test('G3: a commit from before a partition moved to another member and back is rejected', () => {
  const harness = new CoordinatorHarness({ topics: topicsWith({ orders: 1 }) });
  const a = harness.heartbeat('a', 0);
  harness.callAndExpectAnswer({ type: 'leave', groupId: billing, memberId: memberId('a') });
  const b = harness.heartbeat('b', 0);
  const byB = { memberId: memberId('b'), epoch: b.epoch };
  harness.callAndExpectAnswer({ type: 'commit-offsets', groupId: billing, member: byB, offsets: [toCommit(0, 100)] });
  harness.callAndExpectAnswer({ type: 'leave', groupId: billing, memberId: memberId('b') });
  const again = harness.heartbeat('a', 0);
  expect(numbersIn(again.assigned)).toEqual([0]);

  const late = { memberId: memberId('a'), epoch: a.epoch };
  const outcome = harness.callAndExpectAnswer({
    type: 'commit-offsets',
    groupId: billing,
    member: late,
    offsets: [toCommit(0, 50)],
  });
  expect(outcome).toMatchObject({ type: 'done', answer: { outcomes: ['not-owned'] } });
  expect(harness.table.get(billing)?.offsets.get(toCommit(0, 0).topicId)?.get(0)?.offset).toBe(100);
});

test('a member may commit offsets of a revoked partition until it has confirmed the revocation', () => {
  const harness = new CoordinatorHarness();
  const a = harness.heartbeat('a', 0);
  harness.heartbeat('b', 0);
  const revoked = harness.heartbeat('a', a.epoch, a.assigned);
  const lost = numbersIn(a.assigned).find((number) => !numbersIn(revoked.assigned).includes(number)) ?? -1;
  const commit = (epoch: number) =>
    harness.callAndExpectAnswer({
      type: 'commit-offsets',
      groupId: billing,
      member: { memberId: memberId('a'), epoch: groupEpoch(epoch) },
      offsets: [toCommit(lost, 7)],
    });
  expect(commit(a.epoch)).toMatchObject({ answer: { outcomes: ['committed'] } });
  harness.heartbeat('a', revoked.epoch, revoked.assigned);
  expect(commit(revoked.epoch)).toMatchObject({ answer: { outcomes: ['not-owned'] } });
  expect(numbersIn(partitions(lost))).toEqual([lost]);
});

test('new partitions are assigned even if the first write about them is rejected', () => {
  const harness = new CoordinatorHarness({ topics: topicsWith({ orders: 1 }) });
  let a = harness.heartbeat('a', 0);
  harness.commitsAtOnce = false;
  harness.step({ type: 'topics', topics: topicsWith({ orders: 2 }) });
  harness.rejectWrite();
  harness.commitsAtOnce = true;
  harness.advance(250);
  a = harness.heartbeat('a', a.epoch, a.assigned);
  expect(numbersIn(a.assigned), 'after a rejected write').toEqual([0, 1]);
});

test('a member that joins again is not affected by late messages from its earlier process', () => {
  const harness = new CoordinatorHarness();
  const earlier = harness.heartbeat('a', 0);
  const again = harness.heartbeat('a', 0);
  expect(again.epoch).toBeGreaterThan(earlier.epoch);
  const late = { memberId: memberId('a'), epoch: earlier.epoch };
  const outcome = harness.callAndExpectAnswer({
    type: 'commit-offsets',
    groupId: billing,
    member: late,
    offsets: [toCommit(0, 9)],
  });
  expect(outcome).toMatchObject({ answer: { outcomes: ['not-owned'] } });
});

test('a coordinator without a lease of its predecessor gives members a full session, and reassigns partitions after it', () => {
  const harness = new CoordinatorHarness();
  const { epoch, assigned } = harness.heartbeat('a', 0);
  harness.replaceCoordinator({ hasLease: false });
  harness.advance(13_000);
  expect(numbersIn(harness.heartbeat('a', epoch, assigned).assigned)).toEqual([0, 1, 2, 3]);
});

test('a new process of a Kafka client gets the instance id only after the earlier process has stopped', () => {
  const harness = new CoordinatorHarness();
  const instance = { spec: spec({ instanceId: 'one' }), fencesInstance: false };
  const join = (name: string) => harness.callAndExpectAnswer(heartbeat(name, 0, instance));
  const leave = (name: string, isTemporary: boolean) =>
    harness.callAndExpectAnswer({
      type: 'leave',
      groupId: billing,
      memberId: memberId(name),
      instanceId: 'one',
      isTemporary,
    });
  expect(join('a')).toMatchObject({ type: 'done' });
  expect(join('b')).toMatchObject({ problem: { type: 'instance-in-use' } });
  expect(leave('b', true)).toMatchObject({ answer: { problem: { type: 'fenced-instance' } } });
  expect(leave('a', true)).toMatchObject({ answer: { problem: undefined } });
  const replaced = join('b');
  assert(replaced.type === 'done' && replaced.answer.type === 'assignment', 'the new process gets an assignment');
  expect(numbersIn(replaced.answer.assigned)).toEqual([0, 1, 2, 3]);
  const late = harness.callAndExpectAnswer(heartbeat('a', 1, { instanceId: 'one' }));
  expect(late).toMatchObject({ problem: { type: 'fenced-instance' } });
  harness.replaceCoordinator();
  expect(join('c'), 'the new coordinator does not know whether the process runs').toMatchObject({ type: 'done' });
  expect(leave('c', false)).toMatchObject({ answer: { problem: undefined } });
  expect(leave('c', false)).toMatchObject({ answer: { problem: { type: 'unknown-member' } } });
});

test('a regular expression matches an internal topic only if it contains the name of the topic', () => {
  const harness = new CoordinatorHarness({ topics: topicsWith({ orders: 1, __consumer_offsets: 2 }) });
  const join = (regex: string) => harness.heartbeat('a', 0, noPartitions, { spec: spec({ topics: [`/${regex}/`] }) });
  expect(numbersIn(join('.*').assigned)).toEqual([0]);
  expect(numbersIn(join('(orders|__consumer_offsets)').assigned)).toEqual([0, 0, 1]);
});

test('a member with more than four regular expressions cannot join', () => {
  const harness = new CoordinatorHarness();
  const join = (topics: string[]) => harness.callAndExpectAnswer(heartbeat('a', 0, { spec: spec({ topics }) }));
  const topics = ['/a/', '/b/', '/c/', '/d/', 'orders', 'orders-*'];
  expect(join([...topics, '/e/'])).toMatchObject({ problem: { type: 'limit-reached', limit: 'regexesPerMemberMax' } });
  expect(join(topics)).toMatchObject({ type: 'done' });
});

test('a member cannot join if its regular expression needs too much work for the existing topics', () => {
  const harness = new CoordinatorHarness({ topics: topicsWith({ ['a'.repeat(200)]: 1 }) });
  const join = (regex: string) => harness.callAndExpectAnswer(heartbeat('a', 0, { spec: spec({ topics: [regex] }) }));
  expect(join('/((.?){1000}){3}/')).toMatchObject({ problem: { type: 'invalid', field: 'member.topics' } });
  expect(join('/(.?){200}/')).toMatchObject({ type: 'done' });
  const changed = heartbeat('a', 1, { spec: spec({ topics: ['/((.?){1000}){3}/'] }) });
  expect(harness.callAndExpectAnswer(changed)).toMatchObject({ problem: { type: 'invalid' } });
});

test('a member whose topic names would not fit into its record cannot join', () => {
  const harness = new CoordinatorHarness();
  const topics = Array.from({ length: 100 }, (_, at) => `${at}-${'x'.repeat(9_000)}`);
  const outcome = harness.callAndExpectAnswer(heartbeat('a', 0, { spec: spec({ topics }) }));
  expect(outcome).toMatchObject({ problem: { type: 'limit-reached', limit: 'subscriptionLengthMax' } });
});
