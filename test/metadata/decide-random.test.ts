import { expect, test } from 'vitest';
import { brokerId, directoryId } from '../../src/base/ids.ts';
import type { MetadataCommand } from '../../src/metadata/commands.ts';
import { reassignmentLevel } from '../../src/metadata/features.ts';
import { PeriodicChanges } from '../../src/metadata/periodic-changes.ts';
import { imageOf, snapshotOf } from '../../src/metadata/snapshot.ts';
import * as fc from '../properties.ts';
import { createTopic, DecisionHarness, deleteTopic, named, registerBroker, updateTopic } from './decide-fixture.ts';
import { idOf } from './image-fixture.ts';

type Act = (harness: DecisionHarness) => void;

const name = fc.constantFrom('a', 'b', 'c');
const broker = fc.integer({ min: 1, max: 4 });
const act: fc.Arbitrary<Act> = fc.oneof(
  asked(
    fc.record({
      name,
      partitionCount: fc.integer({ min: 1, max: 4 }),
      replicationFactor: fc.integer({ min: 1, max: 4 }),
    }),
    (input) => createTopic(input.name, input),
  ),
  asked(fc.record({ name, partitionCount: fc.integer({ min: 1, max: 6 }) }), (input) =>
    updateTopic(input.name, { partitionCount: input.partitionCount }),
  ),
  asked(fc.tuple(name, fc.constantFrom('1', '2', undefined)), ([topic, value]) =>
    updateTopic(topic, { configs: [{ name: 'retention.ms', value }] }),
  ),
  asked(name, (topic) => deleteTopic(topic)),
  asked(fc.tuple(broker, fc.nat({ max: 5 })), ([number, life]) => registerBroker(number, life)),
  asked(fc.tuple(broker, fc.nat({ max: 5 }), fc.nat({ max: 1 })), ([number, life, disk]) =>
    registerBroker(number, life, { directories: [directoryId(idOf(3000 + 10 * number + disk))] }),
  ),
  onRegistered((harness, number) => {
    harness.fence(number);
  }),
  onRegistered((harness, number) => {
    harness.unfence(number);
  }),
  onRegistered((harness, number) => {
    harness.request({
      type: 'shut-down-broker',
      brokerId: brokerId(number),
      brokerEpoch: harness.broker(number).brokerEpoch,
    });
  }),
  asked(fc.tuple(name, fc.constantFrom('1', '2', 'auto')), ([topic, value]) =>
    updateTopic(topic, { configs: [{ name: 'min.insync.replicas', value }] }),
  ),
  fc.tuple(name, fc.subarray([1, 2, 3, 4])).map(
    ([topic, members]) =>
      (harness: DecisionHarness) =>
        changeInSync(harness, topic, members),
  ),
  fc.tuple(name, broker, fc.boolean()).map(
    ([topic, number, hasLost]) =>
      (harness: DecisionHarness) =>
        reportFailure(harness, topic, number, hasLost),
  ),
  fc.constant((harness: DecisionHarness) => {
    const rounds = new PeriodicChanges();
    for (const hour of [0, 1, 2]) harness.replay(rounds.findDue(harness.image, hour * 3_600_000));
  }),
  asked(name, (topic) => ({
    type: 'elect-leaders',
    election: 'unclean',
    topic: named(topic),
    partitions: [],
    validateOnly: false,
  })),
  asked(fc.record({ name, replicationFactor: fc.integer({ min: 1, max: 4 }) }), (input) =>
    updateTopic(input.name, { replicationFactor: input.replicationFactor }),
  ),
  asked(fc.tuple(name, fc.option(fc.shuffledSubarray([1, 2, 3, 4]), { nil: undefined })), ([topic, numbers]) => ({
    type: 'alter-reassignments',
    topic: named(topic),
    partitions: [{ partition: 0, brokerIds: numbers?.map(brokerId) }],
    validateOnly: false,
  })),
  // The leader adds all running replicas, so reassignments complete.
  fc.tuple(name, fc.constant([1, 2, 3, 4])).map(
    ([topic, numbers]) =>
      (harness: DecisionHarness) =>
        changeInSync(harness, topic, numbers, true),
  ),
  onRegistered((harness, number) => {
    harness.request({
      type: 'allocate-producer-ids',
      firstIdMin: 0,
      brokerId: brokerId(number),
      brokerEpoch: harness.broker(number).brokerEpoch,
    });
  }),
);

/** The harness checks M3 M4 M5 M6 M7 M8 M9 M11 M12 M17 M18 M19 E1 E3 E5 after every batch. */
test('every invariant holds after every batch of random commands', () => {
  let leaderless = 0;
  let moving = 0;
  fc.assert(
    fc.property(fc.array(act, { minLength: 10, maxLength: 60 }), (acts) => {
      const harness = new DecisionHarness();
      harness.replay([{ type: 'feature-level-set', name: 'metadata', level: reassignmentLevel }]);
      for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
      for (const one of acts) one(harness);
      for (const { partitions } of harness.image.topics.values())
        leaderless += partitions.filter(({ leader }) => leader === undefined).length;
      for (const { partitions } of harness.image.topics.values())
        moving += partitions.filter(({ reassignment }) => reassignment !== undefined).length;
      const restored = imageOf(snapshotOf(harness.image));
      expect(describeImage(restored)).toEqual(describeImage(harness.image));
    }),
    { numRuns: 300 },
  );
  expect(leaderless).toBeGreaterThan(0);
  expect(moving).toBeGreaterThan(0);
});

function changeInSync(harness: DecisionHarness, topic: string, numbers: readonly number[], areRunning = false): void {
  const topicId = harness.image.topicIdsByName.get(topic);
  const partition = topicId === undefined ? undefined : harness.image.topics.get(topicId)?.partitions[0];
  if (topicId === undefined || partition?.leader === undefined) return;
  const { leader, leaderEpoch, partitionEpoch } = partition;
  const registeredNumbers = numbers.filter((number) => {
    const state = harness.image.brokers.get(brokerId(number))?.state;
    const isReplica = partition.replicas.some((replica) => replica.brokerId === number);
    return areRunning ? state === 'active' && isReplica : state !== undefined;
  });
  const members = harness.membersOf(partition, registeredNumbers);
  const change = { topicId, partition: 0, leaderEpoch, partitionEpoch, members, recovery: 'recovered' } as const;
  const { brokerEpoch } = harness.broker(leader);
  harness.request({ type: 'change-in-sync', brokerId: leader, brokerEpoch, changes: [change] });
}

function reportFailure(harness: DecisionHarness, topic: string, number: number, hasLost: boolean): void {
  const topicId = harness.image.topicIdsByName.get(topic);
  const partition = topicId === undefined ? undefined : harness.image.topics.get(topicId)?.partitions[0];
  const known = harness.image.brokers.get(brokerId(number));
  if (topicId === undefined || partition === undefined || known === undefined) return;
  const { leaderEpoch } = partition;
  const partitions = [{ topicId, partition: 0, leaderEpoch, hasLost, isBack: false }];
  harness.request({
    type: 'report-replica-failure',
    brokerId: known.brokerId,
    brokerEpoch: known.brokerEpoch,
    partitions,
  });
}

function describeImage(image: DecisionHarness['image']): unknown {
  const { records, requests, ...position } = snapshotOf(image);
  return { ...position, records: [...records], requests: [...requests], brokers: [...image.brokers.values()] };
}

function asked<Input>(inputs: fc.Arbitrary<Input>, commandOf: (input: Input) => MetadataCommand): fc.Arbitrary<Act> {
  return inputs.map((input) => (harness: DecisionHarness) => {
    harness.request(commandOf(input));
  });
}

function onRegistered(change: (harness: DecisionHarness, number: number) => void): fc.Arbitrary<Act> {
  return broker.map((number) => (harness: DecisionHarness) => {
    if (harness.image.brokers.has(brokerId(number))) change(harness, number);
  });
}
