import { expect, test } from 'vitest';
import { groupEpoch, groupId, memberId, type TopicId } from '../../src/base/ids.ts';
import type { GroupRecord } from '../../src/group/records.ts';
import { partitionSetOf } from '../../src/group/topics.ts';
import {
  billing,
  CoordinatorHarness,
  heartbeat,
  orders,
  partitions,
  returns,
  spec,
  toCommit,
  topicsWith,
} from './coordinator-harness.ts';

const offsetsOf = { type: 'fetch-offsets', groupId: billing } as const;

function commitWithoutMember(harness: CoordinatorHarness, partition: number, at: number): number {
  return harness.call({
    type: 'commit-offsets',
    groupId: billing,
    member: undefined,
    offsets: [toCommit(partition, at)],
  });
}

test('G7: a partition without a committed offset returns no offset instead of 0', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 1, 0);
  const outcome = harness.callAndExpectAnswer(offsetsOf);
  const offsets =
    outcome.type === 'done' && outcome.answer.type === 'offsets' ? outcome.answer.offsets.get(orders) : undefined;
  expect(offsets?.get(1)?.offset).toBe(0);
  expect(offsets?.has(0)).toBe(false);
});

test('G1: every later coordinator has an acknowledged offset', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 41);
  commitWithoutMember(harness, 0, 42);
  harness.replaceCoordinator();
  expect(harness.callAndExpectAnswer(offsetsOf)).toMatchObject({
    answer: { offsets: new Map([[orders, new Map([[0, expect.objectContaining({ offset: 42 })]])]]) },
  });
});

test('G6: a coordinator answers only when the described state is in the log', () => {
  const harness = new CoordinatorHarness();
  harness.commitsAtOnce = false;
  const commit = commitWithoutMember(harness, 0, 42);
  const fetch = harness.call(offsetsOf);
  const description = harness.call({ type: 'describe-group', groupId: billing });
  expect([commit, fetch, description].map((call) => harness.outcomes.has(call))).toEqual([false, false, false]);
  harness.commitWrite();
  expect([commit, fetch, description].map((call) => harness.outcomes.has(call))).toEqual([true, false, true]);
  harness.commitWrite();
  expect(harness.outcomes.get(fetch)).toMatchObject({ type: 'done' });
});

test('G6: after a rejected write, all state that was decided on it is reverted', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 42);
  harness.commitsAtOnce = false;
  const calls = [
    commitWithoutMember(harness, 0, 50),
    commitWithoutMember(harness, 1, 1),
    commitWithoutMember(harness, 0, 60),
  ];
  const joining = harness.call(heartbeat('a', 0, { spec: spec() }));
  harness.rejectWrite();
  expect(calls.map((call) => harness.outcomes.get(call)?.type)).toEqual(['not-written', 'not-written', 'not-written']);
  expect(harness.outcomes.get(joining)).toEqual({ type: 'not-written' });
  harness.commitsAtOnce = true;
  const outcome = harness.callAndExpectAnswer(offsetsOf);
  expect(outcome).toMatchObject({
    answer: { offsets: new Map([[orders, new Map([[0, expect.objectContaining({ offset: 42 })]])]]) },
  });
});

test('G10: a deposed coordinator that does not know its successor answers no offset request', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 42);
  // All further writes of this coordinator stay in flight.
  harness.commitsAtOnce = false;
  const fetch = harness.call(offsetsOf);
  harness.advance(60_000);
  expect(harness.outcomes.has(fetch)).toBe(false);
  harness.step({ type: 'lost-leadership' });
  expect(harness.outcomes.get(fetch)).toEqual({ type: 'outcome-unknown' });
});

test('G10: a deposed coordinator stops answering heartbeats shortly after its last write', () => {
  const harness = new CoordinatorHarness();
  const { epoch, assigned } = harness.heartbeat('a', 0);
  harness.commitsAtOnce = false;
  harness.advance(250);
  const early = harness.call(heartbeat('a', epoch, { owned: assigned, waitMs: 2_000 }));
  harness.advance(2_000);
  expect(harness.outcomes.has(early), 'the heartbeat arrived in time').toBe(true);
  expect(harness.outcomes.has(harness.call(heartbeat('a', epoch, { owned: assigned })))).toBe(false);
});

test('G1: a delayed commit does not overwrite later commits of the member, also at the next coordinator', () => {
  const harness = new CoordinatorHarness();
  const { epoch } = harness.heartbeat('a', 0);
  const commit = (number: number, at: number): void => {
    const member = { memberId: memberId('a'), epoch, number };
    const outcome = harness.callAndExpectAnswer({
      type: 'commit-offsets',
      groupId: billing,
      member,
      offsets: [toCommit(0, at)],
    });
    expect(outcome).toMatchObject({ answer: { outcomes: ['committed'] } });
  };
  const offsetNow = (): unknown => harness.table.get(billing)?.offsets.get(orders)?.get(0)?.offset;
  commit(1, 10);
  commit(2, 20);
  commit(1, 10);
  expect(offsetNow()).toBe(20);
  harness.replaceCoordinator();
  commit(1, 10);
  expect(offsetNow()).toBe(20);
  // A consumer may commit a lower offset with a later commit.
  commit(3, 5);
  expect(offsetNow()).toBe(5);
});

test('a commit without a member requires a group without members', () => {
  const harness = new CoordinatorHarness();
  harness.heartbeat('a', 0);
  expect(harness.outcomes.get(commitWithoutMember(harness, 0, 1))).toMatchObject({
    problem: { type: 'group-active', members: 1 },
  });
  harness.callAndExpectAnswer({ type: 'leave', groupId: billing, memberId: memberId('a') });
  expect(harness.outcomes.get(commitWithoutMember(harness, 0, 1))).toMatchObject({ type: 'done' });
});

test('offsets of a group with members are reset only by force, and then all members restart from them', () => {
  const harness = new CoordinatorHarness();
  const a = harness.heartbeat('a', 0);
  const reset = { type: 'reset-offsets', groupId: billing, offsets: [toCommit(0, 5)] } as const;
  expect(harness.callAndExpectAnswer({ ...reset, force: false })).toMatchObject({ problem: { type: 'group-active' } });
  expect(harness.callAndExpectAnswer({ ...reset, force: true })).toMatchObject({
    answer: { type: 'reset', membersFenced: 1 },
  });
  const byA = { memberId: memberId('a'), epoch: a.epoch };
  const late = harness.callAndExpectAnswer({
    type: 'commit-offsets',
    groupId: billing,
    member: byA,
    offsets: [toCommit(0, 900)],
  });
  expect(late).toMatchObject({ problem: { type: 'unknown-member' } });
  expect(harness.table.get(billing)?.offsets.get(orders)?.get(0)?.offset).toBe(5);
});

test('G9: offsets expire only while their group is empty, counted from the time when it became empty', () => {
  const harness = new CoordinatorHarness();
  const weekMs = 7 * 24 * 3_600_000;
  commitWithoutMember(harness, 0, 42);
  let a = harness.heartbeat('a', 0);
  harness.advance(250);
  for (let week = 0; week < 3; week += 1) {
    harness.nowMs += weekMs;
    harness.step({ type: 'tick', offsetRetentionMs: weekMs });
    a = harness.heartbeat('a', a.epoch, a.assigned);
  }
  expect(harness.table.get(billing)?.offsets.get(orders)?.get(0)?.offset).toBe(42);
  harness.callAndExpectAnswer({ type: 'leave', groupId: billing, memberId: memberId('a') });
  harness.nowMs += weekMs / 2;
  harness.step({ type: 'tick', offsetRetentionMs: weekMs });
  expect(harness.table.get(billing)?.offsets.get(orders)?.get(0)?.offset).toBe(42);
  harness.nowMs += weekMs;
  harness.step({ type: 'tick', offsetRetentionMs: weekMs });
  expect(harness.table.get(billing), 'the group is deleted').toBeUndefined();
});

test('offsets of a deleted topic are removed, but not because of old metadata', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 42);
  harness.step({ type: 'topics', topics: topicsWith({}) });
  harness.advance(30_000);
  expect(harness.table.get(billing)?.offsets.size).toBe(1);
  harness.advance(40_000);
  expect(harness.table.get(billing)?.offsets.size).toBe(0);
});

test('offsets are deleted while a group has members, but not for a topic that a member reads', () => {
  const harness = new CoordinatorHarness();
  harness.step({ type: 'topics', topics: topicsWith({ orders: 4, returns: 1 }) });
  const old = { ...toCommit(0, 7), topicId: returns };
  harness.callAndExpectAnswer({
    type: 'commit-offsets',
    groupId: billing,
    member: undefined,
    offsets: [toCommit(0, 42), old],
  });
  harness.heartbeat('a', 0);
  const remove = (topicId: TopicId): unknown =>
    harness.callAndExpectAnswer({
      type: 'delete-offsets',
      groupId: billing,
      partitions: partitionSetOf([[topicId, 0]]),
    });
  expect(remove(orders)).toMatchObject({ problem: { type: 'topic-subscribed', topic: 'orders' } });
  expect(remove(returns)).toMatchObject({ answer: { type: 'deleted' } });
  expect([...(harness.table.get(billing)?.offsets.keys() ?? [])]).toEqual([orders]);
});

test('a member that reads the offsets must send its current epoch', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 42);
  const { epoch } = harness.heartbeat('a', 0);
  const readAs = (name: string, memberEpoch: number): unknown => {
    const member = { memberId: memberId(name), epoch: groupEpoch(memberEpoch) };
    return harness.callAndExpectAnswer({ ...offsetsOf, member });
  };
  expect(readAs('a', epoch)).toMatchObject({ answer: { type: 'offsets' } });
  expect(readAs('a', epoch - 1)).toMatchObject({ problem: { type: 'fenced-member-epoch', current: epoch } });
  expect(readAs('b', epoch)).toMatchObject({ problem: { type: 'unknown-member' } });
  expect(harness.callAndExpectAnswer(offsetsOf), 'without a member').toMatchObject({ answer: { type: 'offsets' } });
});

test('a group is deleted completely, and only without members', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 42);
  harness.heartbeat('a', 0);
  expect(harness.callAndExpectAnswer({ type: 'delete-group', groupId: billing })).toMatchObject({
    problem: { type: 'group-active' },
  });
  harness.callAndExpectAnswer({ type: 'leave', groupId: billing, memberId: memberId('a') });
  expect(
    harness.callAndExpectAnswer({ type: 'delete-offsets', groupId: billing, partitions: partitions(0, 3) }),
  ).toMatchObject({
    answer: { type: 'deleted' },
  });
  expect(harness.table.get(billing)?.offsets.size).toBe(0);
  harness.callAndExpectAnswer({ type: 'delete-group', groupId: billing });
  expect(harness.table.groups.size).toBe(0);
  expect(harness.callAndExpectAnswer({ type: 'delete-group', groupId: billing })).toMatchObject({
    problem: { type: 'group-not-found' },
  });
});

test('a request over a limit gets an error that names the limit, and changes nothing', () => {
  const harness = new CoordinatorHarness();
  const long = { ...toCommit(0, 1), note: 'x'.repeat(5_000) };
  expect(
    harness.callAndExpectAnswer({ type: 'commit-offsets', groupId: billing, member: undefined, offsets: [long] }),
  ).toMatchObject({
    problem: { type: 'limit-reached', limit: 'noteLengthMax' },
  });
  expect(harness.log).toEqual([]);
});

test('groups are filtered by their state', () => {
  const harness = new CoordinatorHarness();
  commitWithoutMember(harness, 0, 1);
  harness.heartbeat('a', 0, partitions(), { groupId: groupId('stable') });
  harness.heartbeat('a', 0, partitions(), { groupId: groupId('moving') });
  harness.heartbeat('b', 0, partitions(), { groupId: groupId('moving') });
  const outcome = harness.callAndExpectAnswer({ type: 'list-groups' });
  const groups = outcome.type === 'done' && outcome.answer.type === 'groups' ? outcome.answer.groups : [];
  expect(groups.map(({ groupId: id, state }) => [id, state])).toEqual([
    ['billing', 'empty'],
    ['stable', 'stable'],
    ['moving', 'rebalancing'],
  ]);
});

test('one write has one record for each key, even if the key changed several times', () => {
  const harness = new CoordinatorHarness();
  harness.commitsAtOnce = false;
  commitWithoutMember(harness, 3, 1);
  for (let at = 0; at < 100; at += 1) commitWithoutMember(harness, 0, at);
  harness.commitWrite();
  const records: readonly GroupRecord[] = harness.writing ?? [];
  expect(records).toHaveLength(1);
  expect(records[0]).toMatchObject({ type: 'offset', value: { offset: 99 } });
});
