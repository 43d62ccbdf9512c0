import { describe, expect, test } from 'vitest';
import { brokerId, directoryId, type TopicId } from '../../src/base/ids.ts';
import { featureDefinitions } from '../../src/metadata/features.ts';
import { PeriodicChanges } from '../../src/metadata/periodic-changes.ts';
import { completeReassignment, findReassignmentObstacle } from '../../src/metadata/reassignment.ts';
import { createTopic, DecisionHarness, named, registerBroker, updateTopic } from './decide-fixture.ts';
import { idOf } from './image-fixture.ts';

const level = (number: number) => [{ type: 'feature-level-set', name: 'metadata', level: number } as const];

/** Five running brokers, and the topic `a` with one partition on the brokers in `numbers`. */
function start(numbers: readonly number[], configs: readonly { name: string; value: string }[] = []): DecisionHarness {
  const harness = new DecisionHarness();
  harness.replay(level(4));
  for (const number of [1, 2, 3, 4, 5]) harness.registerAndUnfence(number);
  harness.request(createTopic('a', { assignments: [numbers.map(brokerId)], configs }));
  return harness;
}

function move(harness: DecisionHarness, numbers: readonly number[] | undefined): unknown {
  const partitions = [{ partition: 0, brokerIds: numbers?.map(brokerId) }];
  return harness.request({ type: 'alter-reassignments', topic: named('a'), partitions, validateOnly: false });
}

function topicIdOf({ image }: DecisionHarness): TopicId {
  const topicId = image.topicIdsByName.get('a');
  if (topicId === undefined) throw new Error('the topic does not exist');
  return topicId;
}

/** The leader proposes these in-sync replicas. */
function sync(harness: DecisionHarness, numbers: readonly number[]): unknown {
  const partition = harness.partition('a');
  const { leader, leaderEpoch, partitionEpoch } = partition;
  const topicId = topicIdOf(harness);
  if (leader === undefined) throw new Error('the partition has no leader');
  const members = harness.membersOf(partition, numbers);
  const change = { topicId, partition: 0, leaderEpoch, partitionEpoch, members, recovery: 'recovered' } as const;
  const { brokerEpoch } = harness.broker(leader);
  return harness.request({ type: 'change-in-sync', brokerId: leader, brokerEpoch, changes: [change] });
}

function shape(harness: DecisionHarness) {
  const { replicas, inSync, leader, reassignment } = harness.partition('a');
  return {
    replicas: replicas.map((replica) => replica.brokerId),
    inSync,
    leader,
    isMoving: reassignment !== undefined,
  };
}

describe('a reassignment', () => {
  test('E1: removes the old replicas in the record that brings the last new replica into sync', () => {
    const harness = start([1, 2, 3]);
    expect(move(harness, [4, 5, 3])).toMatchObject({ type: 'reassignments-altered', name: 'a' });
    expect(shape(harness)).toEqual({ replicas: [1, 2, 3, 4, 5], inSync: [1, 2, 3], leader: 1, isMoving: true });
    sync(harness, [1, 2, 3, 4]);
    expect(shape(harness)).toEqual({ replicas: [1, 2, 3, 4, 5], inSync: [1, 2, 3, 4], leader: 1, isMoving: true });
    sync(harness, [1, 2, 3, 4, 5]);
    expect(shape(harness)).toEqual({ replicas: [4, 5, 3], inSync: [4, 5, 3], leader: 4, isMoving: false });
    expect(harness.partition('a').leaderEpoch).toBe(1);
  });

  test('E1: waits until enough of the new brokers are in sync', () => {
    const harness = start([1, 2, 3], [{ name: 'min.insync.replicas', value: '2' }]);
    move(harness, [3, 4]);
    harness.fence(3);
    sync(harness, [1, 2, 4]);
    expect(shape(harness)).toMatchObject({ inSync: [1, 2, 4], isMoving: true });
    const partition = harness.partition('a');
    const { reassignment } = partition;
    if (reassignment === undefined) throw new Error('the partition is not being reassigned');
    expect(findReassignmentObstacle(harness.image, topicIdOf(harness), partition, reassignment)).toEqual({
      type: 'too-few-in-sync',
      inSync: 1,
      needed: 2,
    });
    harness.unfence(3);
    sync(harness, [1, 2, 3, 4]);
    expect(shape(harness)).toEqual({ replicas: [3, 4], inSync: [3, 4], leader: 3, isMoving: false });
  });

  test('M3: can start together with a change of min.insync.replicas that clears the eligible replicas', () => {
    const harness = start([1, 2, 3], [{ name: 'min.insync.replicas', value: '3' }]);
    harness.fence(2);
    expect(harness.partition('a').eligible).toEqual([2]);
    const configs = [{ name: 'min.insync.replicas', value: '2' }];
    expect(harness.request(updateTopic('a', { replicationFactor: 4, configs }))).toMatchObject({
      type: 'topic-updated',
    });
    expect(shape(harness).isMoving).toBe(true);
    expect(harness.partition('a').eligible).toEqual([]);
  });

  test('E3: added replicas do not increase the number of in-sync replicas that writes need', () => {
    const harness = start([1]);
    expect(harness.request(updateTopic('a', { replicationFactor: 3 }))).toMatchObject({ type: 'topic-updated' });
    expect(shape(harness)).toMatchObject({ inSync: [1], leader: 1, isMoving: true });
    // If the needed number were 2, the last in-sync replica would make other replicas eligible.
    const [, second = 0, third = 0] = harness.partition('a').replicas.map((replica) => replica.brokerId);
    sync(harness, [1, second]);
    sync(harness, [1]);
    expect(harness.partition('a').eligible).toEqual([]);
    sync(harness, [1, second, third]);
    expect(shape(harness)).toMatchObject({ inSync: [1, second, third], isMoving: false });
  });

  test('removes replicas immediately when it adds none, first those that are not in sync', () => {
    const harness = start([1, 2, 3]);
    harness.fence(2);
    expect(harness.request(updateTopic('a', { replicationFactor: 2 }))).toMatchObject({ type: 'topic-updated' });
    expect(shape(harness)).toEqual({ replicas: [1, 3], inSync: [1, 3], leader: 1, isMoving: false });
    expect(harness.broker(2).replicaCount).toBe(0);
  });

  test('can get another target, which removes the added replicas that it does not contain', () => {
    const harness = start([1, 2, 3]);
    move(harness, [1, 2, 4]);
    sync(harness, [1, 2, 3, 4]);
    move(harness, [1, 2, 4]);
    expect(shape(harness)).toMatchObject({ replicas: [1, 2, 4], isMoving: false });
    move(harness, [1, 2, 5]);
    move(harness, [1, 2, 3]);
    expect(shape(harness)).toMatchObject({ replicas: [1, 2, 4, 3], inSync: [1, 2, 4], isMoving: true });
  });

  test('E2: a replica that returns to a broker has a new placement and starts out of sync', () => {
    const harness = start([1, 2, 3]);
    const before = harness.partition('a').replicas[2]?.placedAt ?? 0;
    move(harness, [1, 2]);
    move(harness, [1, 2, 3]);
    const after = harness.partition('a').replicas[2]?.placedAt ?? 0;
    expect(after).toBeGreaterThan(before);
    expect(shape(harness)).toMatchObject({ replicas: [1, 2, 3], inSync: [1, 2], isMoving: true });
  });

  test('E5: completes at a regular check when a lower min.insync.replicas allows it', () => {
    const harness = start([1, 2, 3], [{ name: 'min.insync.replicas', value: '2' }]);
    harness.fence(2);
    move(harness, [1, 2]);
    expect(shape(harness)).toMatchObject({ isMoving: true });
    harness.request(updateTopic('a', { configs: [{ name: 'min.insync.replicas', value: '1' }] }));
    const rounds = new PeriodicChanges();
    for (const hour of [0, 1, 2]) harness.replay(rounds.findDue(harness.image, hour * 3_600_000));
    expect(shape(harness)).toEqual({ replicas: [1, 2], inSync: [1], leader: 1, isMoving: false });
  });

  test('does not copy records to a replaced disk that it removes', () => {
    const harness = start([1, 2, 3]);
    move(harness, [1, 2, 4]);
    harness.fence(3);
    harness.registerAndUnfence(3, 2, { directories: [directoryId(idOf(9999))] });
    const rounds = new PeriodicChanges();
    for (const hour of [0, 1, 2]) harness.replay(rounds.findDue(harness.image, hour * 3_600_000));
    expect(harness.partition('a').replicas.map(({ role }) => role)).toEqual(['member', 'member', 'member', 'joining']);
  });
});

describe('a cancelled reassignment', () => {
  test('restores the original replicas in their order', () => {
    const harness = start([1, 2, 3]);
    move(harness, [5, 3, 4]);
    sync(harness, [1, 2, 3, 4]);
    expect(move(harness, undefined)).toMatchObject({ type: 'reassignments-altered' });
    expect(shape(harness)).toEqual({ replicas: [1, 2, 3], inSync: [1, 2, 3], leader: 1, isMoving: false });
    expect(move(harness, undefined)).toEqual({ type: 'no-reassignment', name: 'a', partition: 0 });
  });

  test('E1: is refused while the original replicas are not in sync, so that it never leaves no leader', () => {
    const harness = start([1, 2]);
    move(harness, [4, 5]);
    sync(harness, [1, 2, 4]);
    harness.fence(1);
    harness.fence(2);
    expect(shape(harness)).toMatchObject({ inSync: [4], leader: 4 });
    expect(move(harness, undefined)).toMatchObject({ type: 'invalid-assignment', partition: 0 });
    expect(shape(harness)).toMatchObject({ inSync: [4], leader: 4, isMoving: true });
  });

  test('E1: is refused while fewer original replicas are in sync than writes need', () => {
    const harness = start([1, 2, 3]);
    move(harness, [1, 4, 5]);
    sync(harness, [1, 2, 3, 4]);
    harness.fence(2);
    harness.fence(3);
    expect(move(harness, undefined)).toMatchObject({ type: 'invalid-assignment', partition: 0 });
    expect(shape(harness)).toMatchObject({ inSync: [1, 4], leader: 1, isMoving: true });
  });

  test('gives the leadership back to an original replica', () => {
    const harness = start([1, 2]);
    move(harness, [4, 5]);
    sync(harness, [1, 2, 4]);
    harness.fence(1);
    harness.fence(2);
    harness.unfence(2);
    sync(harness, [2, 4]);
    move(harness, undefined);
    expect(shape(harness)).toEqual({ replicas: [1, 2], inSync: [2], leader: 2, isMoving: false });
  });
});

test('M18: replicas cannot be reassigned below level 4 of the feature metadata', () => {
  const harness = start([1, 2, 3]);
  const earlier = featureDefinitions.map((definition) => ({ ...definition, levelMax: 3 }));
  const old = new DecisionHarness({ features: earlier });
  old.replay(level(3));
  for (const number of [1, 2]) old.registerAndUnfence(number);
  old.request(createTopic('a', { assignments: [[brokerId(1)]] }));
  const refusal = { type: 'feature-level-too-low', name: 'metadata', level: 4, current: 3 };
  expect(move(old, [2])).toEqual(refusal);
  expect(old.request(updateTopic('a', { replicationFactor: 2 }))).toEqual(refusal);
  expect(move(harness, [9])).toMatchObject({ type: 'invalid-assignment', why: 'broker 9 is not registered' });
  expect(move(harness, [])).toMatchObject({ type: 'invalid-assignment' });
  expect(move(harness, [1, 1])).toMatchObject({ type: 'invalid-assignment' });
});

test('a partition without a reassignment has nothing to complete', () => {
  const harness = start([1, 2, 3]);
  expect(completeReassignment(harness.image, topicIdOf(harness), harness.partition('a'))).toBeUndefined();
});

test('a higher replication factor needs enough running brokers, and prefers new racks', () => {
  const harness = new DecisionHarness();
  harness.replay(level(4));
  for (const [number, rack] of [
    [1, 'x'],
    [2, 'x'],
    [3, 'y'],
  ] as const) {
    harness.request(registerBroker(number, 1, { rack }));
    harness.unfence(number);
  }
  harness.request(createTopic('a', { assignments: [[brokerId(1)]] }));
  expect(harness.request(updateTopic('a', { replicationFactor: 4 }))).toMatchObject({
    type: 'too-few-brokers',
    wanted: 4,
  });
  harness.request(updateTopic('a', { replicationFactor: 2 }));
  expect(shape(harness).replicas).toEqual([1, 3]);
});
