import { expect, test } from 'vitest';
import { brokerId, topicIdPartitionText, type BrokerId } from '../../src/base/ids.ts';
import type { MetadataCommand } from '../../src/metadata/commands.ts';
import { featureDefinitions } from '../../src/metadata/features.ts';
import { planMoves, type MovePlan, type PlanRequest } from '../../src/metadata/move-plan.ts';
import { createTopic, DecisionHarness, named, ourCluster, updateTopic } from './decide-fixture.ts';

const megabyte = 1_000_000;

/** Four brokers, and a topic with partitions of 50 MB on the brokers 1 and 2. */
class PlannedCluster extends DecisionHarness {
  constructor(partitionCount: number) {
    super();
    this.replay([{ type: 'feature-level-set', name: 'metadata', level: 4 }]);
    for (const number of [1, 2, 3, 4]) this.registerAndUnfence(number);
    const assignments = Array.from({ length: partitionCount }, () => [1, 2].map(brokerId));
    this.request(createTopic('a', { assignments }));
  }

  plan(commands: readonly MetadataCommand[], more: Partial<PlanRequest> = {}): MovePlan {
    const logBytes = new Map(this.keys().map((key) => [key, 50 * megabyte]));
    const plan = planMoves({
      image: this.image,
      storage: new Map<BrokerId, { freeBytes: number; logBytes: ReadonlyMap<string, number> }>([
        [brokerId(1), { freeBytes: Infinity, logBytes }],
      ]),
      commands,
      bytesPerSecond: 10 * megabyte,
      context: {
        clusterId: ourCluster,
        uniqueId: () => '',
        integerBelow: () => 0,
        hasSession: () => true,
        features: featureDefinitions,
        peerMetadataLevels: () => new Map(),
      },
      ...more,
    });
    if (!plan.ok) throw new Error(`the plan was refused: ${JSON.stringify(plan.problem)}`);
    return plan.value;
  }

  keys(): readonly string[] {
    return [...this.image.topics.values()].flatMap(({ topicId, partitions }) =>
      partitions.map((_, partition) => topicIdPartitionText({ topicId, partition })),
    );
  }
}

const drainBroker2 = {
  type: 'set-broker-draining',
  brokerId: brokerId(2),
  isDraining: true,
  validateOnly: false,
} as const;

function moveTo(...brokers: readonly number[]): MetadataCommand {
  const partitions = [{ partition: 0, brokerIds: brokers.map(brokerId) }];
  return { type: 'alter-reassignments', topic: named('a'), partitions, validateOnly: false };
}

test('a plan contains each move of a drained broker with its size and duration', () => {
  const harness = new PlannedCluster(4);
  const { moves, fragile } = harness.plan([drainBroker2]);
  expect(moves.map(({ partition, from, to, bytes }) => [partition, from, to, bytes])).toEqual([
    [0, [1, 2], [1, 3], 50 * megabyte],
    [1, [1, 2], [1, 4], 50 * megabyte],
    [2, [1, 2], [1, 3], 50 * megabyte],
    [3, [1, 2], [1, 4], 50 * megabyte],
  ]);
  // One leader sends 200 MB at 10 MB/s.
  expect(moves.at(-1)).toMatchObject({ endMs: 20_000, reason: 'draining-broker' });
  expect(fragile).toEqual([{ atMs: 0, partitions: 0 }]);
  expect(harness.partition('a').replicas.map((replica) => replica.brokerId)).toEqual([1, 2]);
});

test('a plan knows the size of a partition after its leadership has moved to a new broker', () => {
  const harness = new PlannedCluster(4);
  const reassigned = harness.plan([moveTo(3, 2), { ...drainBroker2, brokerId: brokerId(3) }]);
  // The log moves to broker 3 and on to another broker.
  const ofFirst = reassigned.moves.filter(({ partition }) => partition === 0);
  expect(ofFirst.map(({ bytes }) => bytes)).toEqual([50 * megabyte, 50 * megabyte]);
  expect(ofFirst[1]?.startMs).toBeGreaterThanOrEqual(5_000);
  expect(ofFirst[1]?.endMs).toBeGreaterThanOrEqual(10_000);
});

test('a plan names the replicas that no other broker can receive', () => {
  const harness = new PlannedCluster(2);
  expect(harness.plan([drainBroker2]).unmovable).toEqual([]);
  harness.fence(3);
  harness.fence(4);
  const { moves, unmovable } = harness.plan([drainBroker2]);
  expect({ moves, unmovable }).toEqual({ moves: [], unmovable: [{ brokerId: 2, partitions: ['a-0', 'a-1'] }] });
  expect(harness.plan([]).unmovable).toEqual([]);
});

test('a plan contains the rest of the moves that are in progress', () => {
  const harness = new PlannedCluster(1);
  harness.request(moveTo(1, 3));
  const [key = ''] = harness.keys();
  const { moves } = harness.plan([], { copiedBytes: new Map([[key, 40 * megabyte]]) });
  expect(moves).toMatchObject([{ from: [1, 2], to: [1, 3], bytes: 50 * megabyte, startMs: 0, endMs: 1_000 }]);
});

test('a plan ends if a move waits for a stopped broker', () => {
  const harness = new PlannedCluster(1);
  harness.fence(4);
  expect(harness.plan([moveTo(1, 4)]).moves).toMatchObject([{ to: [1, 4], endMs: undefined }]);
});

test('a plan contains no copies for new partitions', () => {
  const harness = new PlannedCluster(1);
  expect(harness.plan([updateTopic('a', { partitionCount: 3 })]).moves).toEqual([]);
});
