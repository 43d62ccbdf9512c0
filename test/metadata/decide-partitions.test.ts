/**
 * Changes of the in-sync and eligible replicas, by leaders, fencing and configs.
 */
import { expect, test } from 'vitest';
import { brokerEpoch, leaderEpoch, logIndex, partitionEpoch } from '../../src/base/positions.ts';
import { brokerId } from '../../src/base/ids.ts';
import type { ChangeInSync, InSyncChange, ReportReplicaFailure } from '../../src/metadata/commands.ts';
import {
  createTopic,
  DecisionHarness,
  registerBroker,
  unknownEpoch,
  unknownTopic,
  updateTopic,
} from './decide-fixture.ts';

const name = 'orders';

function threeReplicas(configs: Record<string, string> = {}): DecisionHarness {
  const harness = new DecisionHarness();
  for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
  const assignments = [[1, 2, 3].map(brokerId)];
  const changes = Object.entries(configs).map(([config, value]) => ({ name: config, value }));
  expect(harness.request(createTopic(name, { assignments, configs: changes }))).toMatchObject({
    type: 'topic-created',
  });
  return harness;
}

function topicIdOf(harness: DecisionHarness) {
  return harness.image.topicIdsByName.get(name) ?? unknownTopic;
}

function changeOf(
  harness: DecisionHarness,
  members: readonly number[],
  more: Partial<InSyncChange> = {},
): InSyncChange {
  const partition = harness.partition(name);
  const { leaderEpoch: led, partitionEpoch: at } = partition;
  return {
    topicId: topicIdOf(harness),
    partition: 0,
    leaderEpoch: led,
    partitionEpoch: at,
    members: harness.membersOf(partition, members),
    recovery: 'recovered',
    ...more,
  };
}

function ask(harness: DecisionHarness, leader: number, ...changes: readonly InSyncChange[]) {
  const { brokerEpoch: epoch } = harness.broker(leader);
  const command: ChangeInSync = { type: 'change-in-sync', brokerId: brokerId(leader), brokerEpoch: epoch, changes };
  return harness.request(command);
}

function reportFailure(harness: DecisionHarness, number: number, hasLost = false) {
  const partitions = [
    {
      topicId: topicIdOf(harness),
      partition: 0,
      leaderEpoch: harness.partition(name).leaderEpoch,
      hasLost,
      isBack: false,
    },
  ];
  const { brokerEpoch: epoch } = harness.broker(number);
  const command: ReportReplicaFailure = {
    type: 'report-replica-failure',
    brokerId: brokerId(number),
    brokerEpoch: epoch,
    partitions,
  };
  return harness.request(command);
}

const setsOf = (harness: DecisionHarness): unknown[] => {
  const { leader, inSync, eligible } = harness.partition(name);
  return [leader, inSync, eligible];
};

const outcome = (word: string): unknown => ({ type: 'in-sync-changed', outcomes: [word] });

test('a leader removes replicas from the in-sync replicas and adds them again', () => {
  const harness = threeReplicas();
  expect(ask(harness, 1, changeOf(harness, [1, 3]))).toEqual(outcome('accepted'));
  expect(setsOf(harness)).toEqual([1, [1, 3], []]);
  expect(ask(harness, 1, changeOf(harness, [3, 2, 1]))).toEqual(outcome('accepted'));
  expect(setsOf(harness)).toEqual([1, [1, 2, 3], []]);
  const { partitionEpoch: before } = harness.partition(name);
  expect(ask(harness, 1, changeOf(harness, [1, 2, 3]))).toEqual(outcome('accepted'));
  expect(harness.partition(name).partitionEpoch).toBe(before + 1);
});

test('M14: an in-sync change is rejected unless the leader sends it, in its epoch, for live replicas', () => {
  const harness = threeReplicas();
  const { brokerEpoch: life } = harness.broker(2);
  expect(ask(harness, 2, changeOf(harness, [2]))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, [1], { leaderEpoch: leaderEpoch(9) }))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, [1], { topicId: unknownTopic }))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, [1], { partition: 4 }))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, [2, 3]))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, []))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, [1, 1]))).toEqual(outcome('refused'));
  expect(ask(harness, 1, changeOf(harness, [1], { recovery: 'recovering' }))).toEqual(outcome('refused'));
  harness.registerAndUnfence(4);
  expect(ask(harness, 1, changeOf(harness, [1, 4]))).toEqual(outcome('refused'));
  harness.fence(3);
  expect(ask(harness, 1, changeOf(harness, [1, 2, 3]))).toEqual(outcome('refused'));
  harness.request(registerBroker(2, 2));
  harness.unfence(2);
  const [leader, member] = changeOf(harness, [1, 2]).members;
  if (leader === undefined || member === undefined) throw new Error('the change has two members');
  for (const stale of [{ brokerEpoch: life }, { placedAt: logIndex(1) }]) {
    const members = [leader, { ...member, ...stale }];
    expect(ask(harness, 1, changeOf(harness, [1, 2], { members }))).toEqual(outcome('refused'));
  }
  expect(ask(harness, 1, changeOf(harness, [1, 2]))).toEqual(outcome('accepted'));
});

test('a change to an old partition epoch is stale, and each change of a command is decided separately', () => {
  const harness = threeReplicas();
  const stale = changeOf(harness, [1, 2], {
    partitionEpoch: partitionEpoch(harness.partition(name).partitionEpoch + 1),
  });
  expect(ask(harness, 1, stale)).toEqual(outcome('stale'));
  const elsewhere = changeOf(harness, [1], { topicId: unknownTopic });
  expect(ask(harness, 1, elsewhere, changeOf(harness, [1, 2]))).toEqual({
    type: 'in-sync-changed',
    outcomes: ['refused', 'accepted'],
  });
  expect(ask(harness, 1)).toMatchObject({ type: 'invalid', field: 'changes' });
  expect(ask(harness, 1, elsewhere, elsewhere)).toMatchObject({ type: 'invalid', field: 'changes' });
  const command = {
    type: 'change-in-sync',
    brokerId: brokerId(1),
    brokerEpoch: unknownEpoch,
    changes: [stale],
  } as const;
  expect(harness.request(command)).toMatchObject({ type: 'stale-broker-epoch' });
  expect(harness.request({ ...command, brokerId: brokerId(9), brokerEpoch: brokerEpoch(1) })).toMatchObject({
    type: 'broker-not-found',
  });
});

test('M13: a replica that leaves below min in-sync replicas stays eligible until enough are in sync again', () => {
  const harness = threeReplicas();
  ask(harness, 1, changeOf(harness, [1, 2]));
  expect(setsOf(harness)).toEqual([1, [1, 2], []]);
  ask(harness, 1, changeOf(harness, [1]));
  expect(setsOf(harness)).toEqual([1, [1], [2]]);
  ask(harness, 1, changeOf(harness, [1, 3]));
  expect(setsOf(harness)).toEqual([1, [1, 3], []]);
});

test('when no in-sync replica can lead, an eligible replica leads, and the last in-sync replica becomes eligible', () => {
  const harness = threeReplicas();
  for (const number of [3, 2]) harness.fence(number);
  expect(setsOf(harness)).toEqual([1, [1], [2]]);
  harness.fence(1);
  expect(setsOf(harness)).toEqual([undefined, [1], [2]]);
  harness.unfence(3);
  expect(setsOf(harness)).toEqual([undefined, [1], [2]]);
  harness.unfence(2);
  expect(setsOf(harness)).toEqual([2, [2], [1]]);
});

test('M13: a change of min.insync.replicas ends all eligibility, for the topic or for the cluster', () => {
  for (const change of ['topic', 'cluster'] as const) {
    const harness = threeReplicas();
    for (const number of [3, 2]) harness.fence(number);
    expect(setsOf(harness)).toEqual([1, [1], [2]]);
    const configs = [{ name: 'min.insync.replicas', value: '1' }];
    if (change === 'topic') harness.request(updateTopic(name, { configs }));
    else harness.request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
    expect(setsOf(harness), change).toEqual([1, [1], []]);
  }
});

test('M13: with durability=replicated, a replica of a restarted broker is not eligible', () => {
  for (const [durability, eligible] of [
    ['replicated', []],
    ['flushed', [2]],
  ] as const) {
    const harness = threeReplicas({ durability });
    for (const number of [3, 2]) harness.fence(number);
    harness.request(registerBroker(2, 2));
    expect(setsOf(harness), durability).toEqual([1, [1], eligible]);
  }
});

test('a failed replica no longer leads, and the leader does not wait for it', () => {
  const harness = threeReplicas();
  expect(reportFailure(harness, 1)).toEqual({ type: 'replica-failure-reported', brokerId: 1 });
  expect(setsOf(harness)).toEqual([2, [2, 3], []]);
  reportFailure(harness, 3);
  expect(setsOf(harness)).toEqual([2, [2], [3]]);
  reportFailure(harness, 3, true);
  expect(setsOf(harness)).toEqual([2, [2], []]);
  const { partitionEpoch: before } = harness.partition(name);
  reportFailure(harness, 3, true);
  expect(harness.partition(name).partitionEpoch).toBe(before);
});

test('M4: the last in-sync replica stays in sync when it fails; an eligible replica leads instead', () => {
  const alone = threeReplicas();
  ask(alone, 1, changeOf(alone, [1, 2]));
  alone.fence(2);
  alone.fence(3);
  reportFailure(alone, 1, true);
  expect(setsOf(alone)).toEqual([undefined, [1], [2]]);
  alone.unfence(2);
  expect(setsOf(alone)).toEqual([2, [2], [1]]);

  const harness = threeReplicas();
  ask(harness, 1, changeOf(harness, [1, 2]));
  ask(harness, 1, changeOf(harness, [1]));
  reportFailure(harness, 1, true);
  expect(setsOf(harness)).toEqual([2, [2], []]);
});

test('M16: with durability=replicated, the last in-sync replica leads after a power failure, and the loss is recorded', () => {
  for (const durability of ['replicated', 'flushed'] as const) {
    const isReplicated = durability === 'replicated';
    const harness = threeReplicas({ durability, 'min.insync.replicas': '1' });
    for (const number of [1, 2, 3]) harness.registerAndUnfence(number, 2);
    expect(setsOf(harness)).toEqual([3, [3], []]);
    reportFailure(harness, 3, true);
    const { leaderEpoch: led, uncleanEpoch, recovery, failed } = harness.partition(name);
    expect(setsOf(harness), durability).toEqual([isReplicated ? 3 : undefined, [3], []]);
    expect([uncleanEpoch, recovery, failed]).toEqual(
      isReplicated ? [led, 'recovering', []] : [undefined, 'recovered', [3]],
    );
  }
});

test('M16: damage is not an accepted loss, and the partition waits for a replica with all records', () => {
  const damaged = threeReplicas({ durability: 'replicated' });
  for (const number of [1, 2]) damaged.fence(number);
  damaged.registerAndUnfence(1, 2);
  damaged.registerAndUnfence(2, 2);
  expect(setsOf(damaged)).toEqual([3, [3], []]);
  reportFailure(damaged, 3, false);
  expect(setsOf(damaged)).toEqual([undefined, [3], []]);

  const harness = threeReplicas({ durability: 'replicated' });
  for (const number of [1, 2]) harness.fence(number);
  expect(setsOf(harness)).toEqual([3, [3], [2]]);
  reportFailure(harness, 3, true);
  expect(setsOf(harness)).toEqual([undefined, [3], [2]]);
  // Replica 2 has also lost records, so the controller elects the other replica again.
  harness.registerAndUnfence(2, 2);
  expect([...setsOf(harness), harness.partition(name).recovery]).toEqual([3, [3], [], 'recovered']);
  reportFailure(harness, 3, true);
  expect([...setsOf(harness), harness.partition(name).recovery]).toEqual([3, [3], [], 'recovering']);
});

test('a replica failure counts only in the leader epoch in which the replica reported it', () => {
  const harness = threeReplicas();
  const { brokerEpoch: epoch } = harness.broker(1);
  const partitions = [
    { topicId: topicIdOf(harness), partition: 0, leaderEpoch: leaderEpoch(7), hasLost: true, isBack: false },
  ];
  const before = harness.partition(name);
  harness.request({ type: 'report-replica-failure', brokerId: brokerId(1), brokerEpoch: epoch, partitions });
  expect(harness.partition(name)).toBe(before);
});
