import { describe, expect, test } from 'vitest';
import { brokerId, clusterId, directoryId } from '../../src/base/ids.ts';
import { createTopic, DecisionHarness, named, registerBroker, unknownEpoch } from './decide-fixture.ts';
import { brokers, idOf } from './image-fixture.ts';

/** Topic `a` has replicas on brokers 1, 2 and 3, and leader 1. Topic `alone` is on broker 1. */
function threeBrokersWithTopics(): DecisionHarness {
  const harness = new DecisionHarness();
  for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
  harness.request(createTopic('a', { assignments: [brokers(1, 2, 3)] }));
  harness.request(createTopic('alone', { assignments: [brokers(1)] }));
  return harness;
}

describe('a broker that registers', () => {
  test('is fenced, with the epoch of its registration entry, until it is unfenced', () => {
    const harness = new DecisionHarness();
    expect(harness.request(registerBroker(1))).toMatchObject({ type: 'broker-registered', brokerId: 1 });
    expect(harness.broker(1)).toMatchObject({ state: 'fenced', brokerEpoch: harness.image.revision });
    harness.unfence(1);
    expect(harness.broker(1).state).toBe('active');
  });

  test('twice with one incarnation id is registered once', () => {
    const harness = new DecisionHarness();
    harness.registerAndUnfence(1);
    expect(harness.decide(registerBroker(1))).toMatchObject({ ok: true, value: { records: [] } });
  });

  test('with the id of a live broker is rejected until that broker times out', () => {
    const harness = new DecisionHarness();
    harness.registerAndUnfence(1);
    harness.sessions.add(brokerId(1));
    expect(harness.request(registerBroker(1, 2))).toMatchObject({ type: 'broker-id-in-use', incarnation: idOf(1001) });
    harness.sessions.clear();
    expect(harness.request(registerBroker(1, 2))).toMatchObject({ type: 'broker-registered', incarnation: idOf(1002) });
  });

  test('M3: never leads with the epoch of its earlier registration, even as the only in-sync replica', () => {
    const harness = threeBrokersWithTopics();
    harness.request(registerBroker(1, 2));
    expect(harness.partition('alone')).toMatchObject({ leader: undefined, leaderEpoch: 1, inSync: [1] });
    expect(harness.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 1, inSync: [2, 3] });
    harness.unfence(1);
    expect(harness.partition('alone')).toMatchObject({ leader: 1, leaderEpoch: 2 });
    expect(harness.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 1 });
  });

  test('from another cluster is rejected with both cluster ids', () => {
    const other = clusterId(idOf(99));
    expect(new DecisionHarness().request(registerBroker(1, 1, { clusterId: other }))).toMatchObject({
      type: 'cluster-id-mismatch',
      named: other,
      ours: idOf(1),
    });
  });

  test('with a release too old for an active feature is rejected', () => {
    const harness = new DecisionHarness();
    harness.replay([{ type: 'feature-level-set', name: 'metadata', level: 1 }]);
    const problem = { type: 'unsupported-feature-level', name: 'metadata', level: 1, levelMax: 0, brokerId: 1 };
    expect(harness.request(registerBroker(1, 1, { features: [] }))).toMatchObject(problem);
    expect(harness.request(registerBroker(1))).toMatchObject({ type: 'broker-registered' });
  });

  test.each([
    ['directories', { directories: [] }],
    ['rack', { rack: '' }],
    ['endpoints.api', { endpoints: { api: '', peer: 'b1:1' } }],
    ['endpoints.peer', { endpoints: { api: 'b1:1', peer: 'x'.repeat(256) } }],
  ])('with an invalid %s is rejected', (field, more) => {
    expect(new DecisionHarness().request(registerBroker(1, 1, more))).toMatchObject({ type: 'invalid', field });
  });
});

describe('a fenced broker', () => {
  test('M7: leads no partition; an in-sync replica takes over, or the partition has no leader', () => {
    const harness = threeBrokersWithTopics();
    harness.fence(1);
    expect(harness.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 1, inSync: [2, 3] });
    expect(harness.partition('alone')).toMatchObject({ leader: undefined, leaderEpoch: 1, inSync: [1] });
    expect(harness.broker(1)).toMatchObject({ leaderCount: 0, replicaCount: 2 });
  });

  test('M4: leaves the in-sync replicas unless it is the last one', () => {
    const harness = threeBrokersWithTopics();
    for (const number of [1, 3, 2]) harness.fence(number);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [2] });
    harness.unfence(1);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [2] });
    harness.unfence(2);
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2] });
  });

  test('gets no new partitions', () => {
    const harness = threeBrokersWithTopics();
    harness.fence(1);
    harness.request(createTopic('b', { partitionCount: 6, replicationFactor: 2 }));
    for (let partition = 0; partition < 6; partition += 1)
      expect(new Set(harness.partition('b', partition).inSync)).toEqual(new Set([2, 3]));
  });
});

describe('M17: a broker whose disk was replaced', () => {
  const newDisk = { directories: [directoryId(idOf(3000))] };
  const uncleanElection = {
    type: 'elect-leaders',
    election: 'unclean',
    topic: named('a'),
    partitions: [],
    validateOnly: false,
  } as const;

  test('is not elected although it was the last in-sync replica; the eligible replica is elected', () => {
    const harness = threeBrokersWithTopics();
    for (const number of [2, 1, 3]) harness.fence(number);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [3], eligible: [1] });
    harness.registerAndUnfence(3, 2, newDisk);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, eligible: [1] });
    harness.unfence(1);
    expect(harness.partition('a')).toMatchObject({ leader: 1, inSync: [1], eligible: [] });
  });

  test('is no longer an eligible replica', () => {
    const harness = threeBrokersWithTopics();
    for (const number of [2, 3]) harness.fence(number);
    expect(harness.partition('a')).toMatchObject({ leader: 1, inSync: [1], eligible: [3] });
    harness.registerAndUnfence(3, 2, newDisk);
    expect(harness.partition('a')).toMatchObject({ leader: 1, inSync: [1], eligible: [] });
    harness.fence(1);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [1], eligible: [] });
  });

  test('is skipped by an unclean election, which elects a replica with records', () => {
    const harness = threeBrokersWithTopics();
    for (const number of [2, 3, 1]) harness.fence(number);
    harness.registerAndUnfence(1, 2, newDisk);
    expect(harness.request(uncleanElection)).toMatchObject({ electedCount: 0 });
    harness.unfence(2);
    expect(harness.partition('a').leader).toBeUndefined();
    expect(harness.request(uncleanElection)).toMatchObject({ electedCount: 1 });
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2], recovery: 'recovering' });
  });

  test('does not join the in-sync replicas', () => {
    const harness = threeBrokersWithTopics();
    harness.registerAndUnfence(3, 2, newDisk);
    const topicId = harness.image.topicIdsByName.get('a');
    if (topicId === undefined) throw new Error('topic a exists');
    const { leaderEpoch, partitionEpoch } = harness.partition('a');
    const members = harness.membersOf(harness.partition('a'), [1, 2, 3]);
    const change = { topicId, partition: 0, leaderEpoch, partitionEpoch, members, recovery: 'recovered' } as const;
    const { brokerEpoch } = harness.broker(1);
    expect(
      harness.request({ type: 'change-in-sync', brokerId: brokerId(1), brokerEpoch, changes: [change] }),
    ).toMatchObject({
      outcomes: ['refused'],
    });
  });

  test('leads again when it returns with the old disk', () => {
    const harness = threeBrokersWithTopics();
    harness.registerAndUnfence(1, 2, newDisk);
    expect(harness.partition('alone')).toMatchObject({ leader: undefined, inSync: [1] });
    harness.registerAndUnfence(1, 3);
    expect(harness.partition('alone')).toMatchObject({ leader: 1, inSync: [1] });
  });
});

describe('a broker that shuts down', () => {
  test('moves its leaderships to other replicas, and leads the rest until it stops', () => {
    const harness = threeBrokersWithTopics();
    const { brokerEpoch } = harness.broker(1);
    const command = { type: 'shut-down-broker', brokerId: brokerId(1), brokerEpoch } as const;
    expect(harness.request(command)).toMatchObject({ type: 'broker-shutting-down', leadershipsKept: 1 });
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2, 3] });
    expect(harness.partition('alone')).toMatchObject({ leader: 1, leaderEpoch: 0 });
    expect(harness.decide(command)).toMatchObject({ ok: true, value: { answer: { leadershipsKept: 1 }, records: [] } });
    harness.fence(1);
    expect(harness.partition('alone').leader).toBeUndefined();
  });

  test('is accepted only with its own broker epoch', () => {
    const harness = threeBrokersWithTopics();
    const stale = { type: 'shut-down-broker', brokerId: brokerId(1), brokerEpoch: unknownEpoch } as const;
    expect(harness.request(stale)).toMatchObject({
      type: 'stale-broker-epoch',
      current: harness.broker(1).brokerEpoch,
    });
    expect(harness.request({ ...stale, brokerId: brokerId(9) })).toMatchObject({ type: 'broker-not-found' });
  });
});

test('M8: producer id blocks never overlap', () => {
  const harness = threeBrokersWithTopics();
  const starts = [1, 2, 1].map((number) => {
    const { brokerEpoch } = harness.broker(number);
    const answer = harness.request({
      type: 'allocate-producer-ids',
      brokerId: brokerId(number),
      brokerEpoch,
      firstIdMin: 500,
    });
    return answer.type === 'producer-ids-allocated' ? answer.firstProducerId : answer;
  });
  expect(starts, 'the first block starts at the requested id').toEqual([500, 1500, 2500]);
});

describe('features', () => {
  const features = [
    { name: 'a', levelMin: 1, levelMax: 3, doc: '' },
    { name: 'metadata', levelMin: 1, levelMax: 1, doc: '' },
  ];
  const update = (level: number, allowDowngrade = false, name = 'a') =>
    ({ type: 'update-features', updates: [{ name, level, allowDowngrade }], validateOnly: false }) as const;

  test('can be raised to the highest level that every registered broker supports', () => {
    const harness = new DecisionHarness({ features });
    harness.request(registerBroker(1, 1, { features: [{ name: 'a', levelMin: 1, levelMax: 2 }] }));
    expect(harness.request(update(3))).toMatchObject({ type: 'unsupported-feature-level', brokerId: 1, levelMax: 2 });
    expect(harness.request(update(4))).toMatchObject({ type: 'unsupported-feature-level', brokerId: undefined });
    expect(harness.request(update(2))).toEqual({ type: 'features-updated' });
    expect(harness.image.features.get('a')).toBe(2);
    expect(harness.decide(update(2))).toMatchObject({ ok: true, value: { records: [] } });
  });

  test('M18: cannot return from a permanent level, even when that is allowed', () => {
    const harness = new DecisionHarness();
    harness.request(update(3, false, 'metadata'));
    expect(harness.request(update(2, true, 'metadata'))).toMatchObject({ type: 'downgrade-not-allowed', current: 3 });
  });

  test('can be lowered only when that is allowed, and only if they exist', () => {
    const harness = new DecisionHarness({ features });
    harness.request(update(2));
    expect(harness.request(update(1))).toMatchObject({ type: 'downgrade-not-allowed', current: 2 });
    expect(harness.request(update(1, true))).toEqual({ type: 'features-updated' });
    expect(harness.request(update(1, true, 'b'))).toMatchObject({ type: 'unknown-feature', name: 'b' });
  });
});
