import { describe, expect, test } from 'vitest';
import { brokerId } from '../../src/base/ids.ts';
import { logIndex } from '../../src/base/positions.ts';
import type { MetadataCommand } from '../../src/metadata/commands.ts';
import { createTopic, DecisionHarness, deleteTopic, named, unknownTopic, updateTopic } from './decide-fixture.ts';
import { brokers } from './image-fixture.ts';

function threeBrokers(): DecisionHarness {
  const harness = new DecisionHarness();
  for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
  return harness;
}

function topicIdOf(harness: DecisionHarness, name: string): string | undefined {
  return harness.image.topicIdsByName.get(name);
}

describe('a topic is created', () => {
  test('with one partition on three brokers by default', () => {
    const harness = threeBrokers();
    expect(harness.request(createTopic('orders'))).toMatchObject({ partitionCount: 1, replicationFactor: 3 });
    const partition = harness.partition('orders');
    expect(partition.inSync).toEqual(partition.replicas.map((replica) => replica.brokerId));
    expect(partition.leader).toBe(partition.replicas[0]?.brokerId);
  });

  test('with the cluster configs, unless the command has its own', () => {
    const harness = threeBrokers();
    const configs = [
      { name: 'num.partitions', value: '4' },
      { name: 'default.replication.factor', value: '2' },
    ];
    harness.request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
    expect(harness.request(createTopic('a'))).toMatchObject({ partitionCount: 4, replicationFactor: 2 });
    const wish = { partitionCount: 1, replicationFactor: 1 };
    expect(harness.request(createTopic('b', wish))).toMatchObject(wish);
  });

  test('with the given replicas, and fenced brokers are out of sync until they return', () => {
    const harness = threeBrokers();
    harness.fence(3);
    const assignments = [brokers(3, 1), brokers(2, 3)];
    expect(harness.request(createTopic('a', { assignments }))).toMatchObject({
      partitionCount: 2,
      replicationFactor: 2,
    });
    expect(harness.partition('a', 0)).toMatchObject({
      inSync: [1],
      leader: 1,
      replicas: [{ brokerId: 3 }, { brokerId: 1 }],
    });
    expect(harness.partition('a', 1)).toMatchObject({ inSync: [2], leader: 2 });
  });

  test('with three replicas by default, also while one of three brokers is fenced', () => {
    const harness = threeBrokers();
    harness.fence(3);
    expect(harness.request(createTopic('a', { partitionCount: 2 }))).toMatchObject({ replicationFactor: 3 });
    const partitions = [0, 1].map((number) => harness.partition('a', number));
    for (const { inSync } of partitions) expect(new Set(inSync)).toEqual(new Set([1, 2]));
    expect(new Set(partitions.map(({ leader }) => leader))).toEqual(new Set([1, 2]));
  });

  test('only if at least half of its default replicas are on active brokers', () => {
    const harness = threeBrokers();
    harness.fence(2);
    harness.fence(3);
    expect(harness.request(createTopic('a'))).toMatchObject({ type: 'too-few-brokers', wanted: 3, available: 1 });
  });

  test('with a long config value only if it has many partitions, so that configs cannot fill the metadata', () => {
    const harness = threeBrokers();
    const configs = [{ name: 'leader.replication.throttled.replicas', value: `${'0:1,'.repeat(100)}0:1` }];
    expect(harness.request(createTopic('a', { configs }))).toMatchObject({ type: 'invalid', field: 'configs' });
    expect(harness.request(createTopic('a', { configs, partitionCount: 2 }))).toMatchObject({ partitionCount: 2 });
    expect(harness.request(updateTopic('a', { configs }))).toMatchObject({ type: 'topic-updated' });
  });

  test('M6: with a new topic id when a deleted name is used again', () => {
    const harness = threeBrokers();
    harness.request(createTopic('a', { configs: [{ name: 'retention.ms', value: '5' }] }));
    const first = topicIdOf(harness, 'a');
    harness.request(deleteTopic('a'));
    expect([harness.image.topics.size, harness.image.configs.size]).toEqual([0, 0]);
    harness.request(createTopic('a'));
    expect(topicIdOf(harness, 'a')).not.toBe(first);
  });

  test('once, and a second request gets the id of the existing topic', () => {
    const harness = threeBrokers();
    harness.request(createTopic('a', { partitionCount: 2 }));
    const id = topicIdOf(harness, 'a');
    expect(harness.request(createTopic('a'))).toMatchObject({ type: 'topic-exists', topicId: id });
    const revision = harness.image.revision;
    const again = harness.decide(createTopic('a', { ifNotExists: true, partitionCount: 7 }));
    expect(again).toMatchObject({
      ok: true,
      value: { answer: { existedBefore: true, partitionCount: 2 }, records: [] },
    });
    expect(harness.image.revision).toBe(revision);
  });

  test('only in a dry run when the request asks to validate', () => {
    const harness = threeBrokers();
    const decided = harness.decide(createTopic('a', { partitionCount: 5, validateOnly: true }));
    expect(decided).toMatchObject({ ok: true, value: { answer: { partitionCount: 5 }, records: [] } });
  });
});

const refusals: readonly (readonly [string, MetadataCommand, object])[] = [
  ['a bad name', createTopic('a/b'), { type: 'invalid-topic-name' }],
  ['no partitions', createTopic('x', { partitionCount: 0 }), { type: 'invalid-partition-count', min: 1, max: 10_000 }],
  ['half a partition', createTopic('x', { partitionCount: 1.5 }), { type: 'invalid-partition-count' }],
  ['too many partitions', createTopic('x', { partitionCount: 10_001 }), { type: 'invalid-partition-count' }],
  ['no replicas', createTopic('x', { replicationFactor: 0 }), { type: 'invalid-replication-factor', max: 32 }],
  ['more replicas than brokers', createTopic('x', { replicationFactor: 4 }), { type: 'too-few-brokers', available: 3 }],
  [
    'more replicas than a command may place',
    createTopic('x', { partitionCount: 10_000, replicationFactor: 6 }),
    { type: 'limit-reached' },
  ],
  ['a broker twice', createTopic('x', { assignments: [brokers(1, 1)] }), { type: 'invalid-assignment', partition: 0 }],
  [
    'a broker that is not there',
    createTopic('x', { assignments: [brokers(1), brokers(9)] }),
    { type: 'invalid-assignment', partition: 1 },
  ],
  [
    'uneven assignments',
    createTopic('x', { assignments: [brokers(1), brokers(1, 2)] }),
    { type: 'invalid-assignment', partition: 1 },
  ],
  [
    'assignments for other partitions',
    createTopic('x', { assignments: [brokers(1)], partitionCount: 2 }),
    { type: 'invalid-assignment' },
  ],
  ['an unknown config', createTopic('x', { configs: [{ name: 'x', value: '1' }] }), { type: 'unknown-config' }],
  [
    'a config of the cluster',
    createTopic('x', { configs: [{ name: 'num.partitions', value: '1' }] }),
    { type: 'config-not-settable', scopes: ['cluster'] },
  ],
  [
    'a bad config',
    createTopic('x', { configs: [{ name: 'retention.ms', value: 'week' }] }),
    { type: 'invalid-config' },
  ],
  [
    'a config twice',
    updateTopic('a', {
      configs: [
        { name: 'retention.ms', value: '1' },
        { name: 'retention.ms', value: '2' },
      ],
    }),
    { type: 'invalid' },
  ],
  [
    'fewer partitions than there are',
    updateTopic('a', { partitionCount: 1 }),
    { type: 'invalid-partition-count', min: 2 },
  ],
  [
    'an assignment without a new partition',
    updateTopic('a', { assignments: [brokers(1)] }),
    { type: 'invalid-assignment' },
  ],
  ['a topic that is not there', updateTopic('b'), { type: 'topic-not-found' }],
  ['to delete one that is not there', deleteTopic('b'), { type: 'topic-not-found' }],
  [
    'an id that is not there',
    deleteTopic('b', { topic: { by: 'id', topicId: unknownTopic } }),
    { type: 'topic-not-found' },
  ],
  [
    'another topic of that name',
    deleteTopic('a', { topic: { ...named('a'), by: 'name', topicId: unknownTopic } as never }),
    { type: 'topic-id-mismatch' },
  ],
  ['a topic that was changed since', deleteTopic('a', { expectedRevision: logIndex(1) }), { type: 'topic-changed' }],
];

test.each(refusals)('rejected without effect: %s', (_what, command, problem) => {
  const harness = threeBrokers();
  harness.request(createTopic('a', { partitionCount: 2 }));
  const before = harness.image;
  expect(harness.request(command)).toMatchObject(problem);
  expect(harness.image).toBe(before);
});

test('new partitions and configs are applied together, and existing partitions stay unchanged', () => {
  const harness = threeBrokers();
  harness.request(createTopic('a', { replicationFactor: 2 }));
  const first = harness.partition('a');
  const configs = [{ name: 'retention.ms', value: '5' }];
  expect(harness.request(updateTopic('a', { partitionCount: 3, configs }))).toMatchObject({ partitionCount: 3 });
  expect(harness.partition('a')).toBe(first);
  expect(harness.partition('a', 2).replicas).toHaveLength(2);
  const topic = [...harness.image.topics.values()][0];
  expect(topic?.changedRevision).toBe(harness.image.revision);
  harness.fence(1);
  expect([...harness.image.topics.values()][0]?.changedRevision).toBe(topic?.changedRevision);
});

test('an update without a change writes no record', () => {
  const harness = threeBrokers();
  harness.request(createTopic('a', { configs: [{ name: 'retention.ms', value: '5' }] }));
  const same = updateTopic('a', { partitionCount: 1, configs: [{ name: 'retention.ms', value: '5' }] });
  expect(harness.decide(same)).toMatchObject({ ok: true, value: { records: [] } });
  expect(harness.decide(deleteTopic('b', { ifExists: true }))).toMatchObject({ ok: true, value: { records: [] } });
});

test('the partition limit applies to all topics together', () => {
  const harness = threeBrokers();
  for (const name of ['a', 'b', 'c', 'd', 'e'])
    harness.request(createTopic(name, { partitionCount: 10_000, replicationFactor: 1 }));
  expect(harness.image.partitionCount).toBe(50_000);
  expect(harness.request(createTopic('f'))).toMatchObject({ type: 'limit-reached', limit: 'partitionsMax' });
  expect(harness.broker(1).replicaCount + harness.broker(2).replicaCount + harness.broker(3).replicaCount).toBe(50_000);
  expect(brokerId(1)).toBe(harness.broker(1).brokerId);
});
