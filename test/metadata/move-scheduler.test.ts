import { describe, expect, test } from 'vitest';
import { brokerId } from '../../src/base/ids.ts';
import type { StorageReport } from '../../src/metadata/controller-events.ts';
import { groupsTopic, type MetadataImage } from '../../src/metadata/image.ts';
import { MoveScheduler } from '../../src/metadata/move-scheduler.ts';
import * as fc from '../properties.ts';
import { createTopic, DecisionHarness, registerBroker } from './decide-fixture.ts';
import { LargeCluster } from './large-cluster.ts';

const hourMs = 3_600_000;

/** A cluster in which added replicas are in sync at once. */
class MovingCluster extends DecisionHarness {
  readonly scheduler = new MoveScheduler();
  readonly storage = new Map<ReturnType<typeof brokerId>, StorageReport>();
  readonly reasons = new Set<string>();
  nowMs = 0;

  constructor(racks: readonly (string | undefined)[]) {
    super();
    this.replay([{ type: 'feature-level-set', name: 'metadata', level: 4 }]);
    racks.forEach((rack, at) => this.join(at + 1, rack));
  }

  join(number: number, rack?: string): void {
    this.request(registerBroker(number, 1, { rack }));
    this.unfence(number);
  }

  /** Returns the number of moves that started. */
  check(passedMs = hourMs): number {
    this.nowMs += passedMs;
    const moves = this.scheduler.findDue(this.image, this.nowMs, this.storage);
    for (const { reason } of moves) this.reasons.add(reason);
    this.replay(moves.map(({ change }) => change));
    return moves.length;
  }

  /** The new replicas of some partitions join the in-sync replicas. The default is all partitions. */
  copy(partitionsMax = Infinity): void {
    let left = partitionsMax;
    for (const { topicId, partitions } of this.image.topics.values())
      for (const [partition, state] of partitions.entries()) {
        if (state.reassignment === undefined || state.leader === undefined || left === 0) continue;
        left -= 1;
        const { leader, leaderEpoch, partitionEpoch } = state;
        const numbers = state.replicas
          .map((replica) => replica.brokerId)
          .filter((id) => this.image.brokers.get(id)?.state === 'active');
        const members = this.membersOf(state, numbers);
        const changes = [{ topicId, partition, leaderEpoch, partitionEpoch, members, recovery: 'recovered' as const }];
        this.request({
          type: 'change-in-sync',
          brokerId: leader,
          brokerEpoch: this.broker(leader).brokerEpoch,
          changes,
        });
      }
  }

  /** Returns the number of moves until no replica needs to move. */
  settle(): number {
    let moves = 0;
    for (let round = 0; round < 200; round += 1) {
      const started = this.check();
      this.copy();
      moves += started;
      if (started === 0 && this.check() === 0) return moves;
    }
    throw new Error('E6: the scheduler must reach a state in which no replica needs to move');
  }

  replicaCounts(image: MetadataImage = this.image): readonly number[] {
    return [...image.brokers.values()].map(({ replicaCount }) => replicaCount);
  }
}

describe('the scheduler', () => {
  test('empties a draining broker, and then the broker can be removed', () => {
    const harness = new MovingCluster([undefined, undefined, undefined, undefined]);
    harness.request(createTopic('a', { partitionCount: 40, replicationFactor: 3 }));
    const id = brokerId(2);
    expect(
      harness.request({ type: 'remove-broker', brokerId: id, ifExists: false, validateOnly: false }),
    ).toMatchObject({
      type: 'broker-not-empty',
    });
    harness.request({ type: 'set-broker-draining', brokerId: id, isDraining: true, validateOnly: false });
    harness.settle();
    expect(harness.replicaCounts()).toEqual([40, 0, 40, 40]);
    harness.request(createTopic('b', { partitionCount: 4, replicationFactor: 3 }));
    expect(harness.broker(2).replicaCount).toBe(0);
    expect(
      harness.request({ type: 'remove-broker', brokerId: id, ifExists: false, validateOnly: false }),
    ).toMatchObject({
      type: 'broker-changed',
    });
    expect(harness.image.brokers.size).toBe(3);
  });

  test('moves replicas away from a stopped broker only if it drains', () => {
    const harness = new MovingCluster([undefined, undefined, undefined, undefined]);
    harness.request(createTopic('a', { partitionCount: 4, replicationFactor: 3 }));
    const before = harness.replicaCounts();
    harness.fence(2);
    expect(harness.settle()).toBe(0);
    expect(harness.replicaCounts()).toEqual(before);
    harness.request({ type: 'set-broker-draining', brokerId: brokerId(2), isDraining: true, validateOnly: false });
    harness.settle();
    expect(harness.broker(2).replicaCount).toBe(0);
  });

  test('gives an internal topic three replicas when the cluster has three brokers, and no other topic', () => {
    const harness = new MovingCluster([undefined]);
    for (const name of [groupsTopic, 'a'])
      harness.request(createTopic(name, { partitionCount: 2, replicationFactor: 1 }));
    expect(harness.settle()).toBe(0);
    harness.join(2);
    harness.join(3);
    harness.settle();
    expect(harness.partition(groupsTopic).replicas).toHaveLength(3);
    expect(harness.partition('a').replicas).toHaveLength(1);
  });

  test('E6: adds replicas to an internal topic while the only broker of this topic drains', () => {
    const harness = new MovingCluster([undefined]);
    harness.request(createTopic(groupsTopic, { partitionCount: 2, replicationFactor: 1 }));
    for (const number of [2, 3, 4]) harness.join(number);
    harness.request({ type: 'set-broker-draining', brokerId: brokerId(1), isDraining: true, validateOnly: false });
    harness.settle();
    expect(harness.replicaCounts()).toEqual([0, 2, 2, 2]);
  });

  test('gives a new broker replicas and leaderships after a delay', () => {
    const harness = new MovingCluster([undefined, undefined, undefined]);
    harness.request(createTopic('a', { partitionCount: 40, replicationFactor: 3 }));
    harness.settle();
    harness.join(4);
    expect(harness.check(1_000)).toBe(0);
    harness.settle();
    expect(Math.min(...harness.replicaCounts())).toBeGreaterThanOrEqual(27);
    const leaders = [...harness.image.topics.values()].flatMap(({ partitions }) =>
      partitions.map(({ replicas }) => replicas[0]?.brokerId),
    );
    expect(leaders.filter((leader) => leader === 4).length).toBeGreaterThanOrEqual(8);
  });

  test('gives new brokers their share of each topic, and moves no partition to two new brokers', () => {
    const harness = new MovingCluster([undefined, undefined, undefined]);
    for (const name of ['a', 'b', 'c'])
      harness.request(createTopic(name, { partitionCount: 10, replicationFactor: 3 }));
    harness.join(4);
    harness.join(5);
    harness.settle();
    for (const { partitions } of harness.image.topics.values()) {
      const ids = partitions.map(({ replicas }) => replicas.map((replica) => Number(replica.brokerId)));
      for (const joined of [4, 5]) expect(ids.filter((each) => each.includes(joined)).length).toBeGreaterThanOrEqual(4);
      expect(ids.filter((each) => each.includes(4) && each.includes(5)).length).toBeLessThanOrEqual(2);
    }
  });

  test('starts the next move to a new broker when one of its moves has ended', () => {
    const harness = new MovingCluster([undefined, undefined, undefined]);
    harness.request(createTopic('a', { partitionCount: 60, replicationFactor: 3 }));
    harness.join(4);
    expect([harness.check(), harness.check(), harness.check()]).toEqual([0, 16, 0]);
    harness.copy(4);
    expect(harness.check()).toBe(4);
  });

  test('moves only some replicas at the same time, and none to a disk without enough space', () => {
    const harness = new MovingCluster([undefined, undefined]);
    harness.request(
      createTopic('a', { partitionCount: 100, assignments: Array.from({ length: 100 }, () => [brokerId(1)]) }),
    );
    harness.request({ type: 'set-broker-draining', brokerId: brokerId(1), isDraining: true, validateOnly: false });
    harness.storage.set(brokerId(2), { freeBytes: 1_000, logBytes: new Map() });
    expect(harness.check()).toBe(0);
    harness.storage.clear();
    expect(harness.check()).toBe(16);
    expect(harness.check()).toBe(0);
    harness.copy();
    expect(harness.check()).toBe(16);
    harness.copy();
    const [topic] = harness.image.topics.values();
    const sizes = topic?.partitions.map((_, partition) => [`${topic.topicId}-${partition}`, 40 * 1024 ** 2] as const);
    harness.storage.set(brokerId(1), { freeBytes: Infinity, logBytes: new Map(sizes) });
    expect(harness.check()).toBe(1);
  });
});

test('E6: the controller starts to drain a broker within 2 s, and later balances the replicas', () => {
  const { startedMs, replicaCounts } = new LargeCluster(1_000).drainAndReturn(5);
  expect(startedMs).toBeLessThanOrEqual(2_000);
  expect(Math.min(...replicaCounts)).toBeGreaterThanOrEqual(540);
});

test('E6: every cluster reaches a state in which no replica needs to move', () => {
  const clusters = fc.record({
    racks: fc.array(fc.option(fc.constantFrom('x', 'y', 'z'), { nil: undefined }), { minLength: 3, maxLength: 7 }),
    topics: fc.array(
      fc.record({ partitionCount: fc.integer({ min: 1, max: 30 }), replicationFactor: fc.integer({ min: 1, max: 3 }) }),
      { minLength: 1, maxLength: 4 },
    ),
    joining: fc.array(fc.option(fc.constantFrom('x', 'y', 'z'), { nil: undefined }), { maxLength: 3 }),
    draining: fc.subarray([1, 2, 3], { maxLength: 2 }),
  });
  fc.assert(
    fc.property(clusters, ({ racks, topics, joining, draining }) => {
      const harness = new MovingCluster(racks);
      for (const [at, topic] of topics.entries()) harness.request(createTopic(`topic-${at}`, topic));
      harness.settle();
      for (const [at, rack] of joining.entries()) harness.join(racks.length + at + 1, rack);
      for (const number of draining)
        harness.request({
          type: 'set-broker-draining',
          brokerId: brokerId(number),
          isDraining: true,
          validateOnly: false,
        });
      harness.settle();
      expect(harness.check()).toBe(0);
    }),
    { numRuns: 20, endOnFailure: true },
  );
});
