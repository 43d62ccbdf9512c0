import { describe, expect, test } from 'vitest';
import { leaderEpoch as epochOf, partitionEpoch } from '../../src/base/positions.ts';
import { brokerId, directoryId } from '../../src/base/ids.ts';
import { countChanges, PeriodicChanges } from '../../src/metadata/periodic-changes.ts';
import { createTopic, DecisionHarness, named, registerBroker, updateTopic } from './decide-fixture.ts';
import {
  unfenced,
  brokers,
  created,
  idOf,
  imageAfter,
  partitionOn,
  partitionCreated,
  registered,
  topicOf,
} from './image-fixture.ts';

const roundMs = 3000;

/** A cluster whose periodic elections the test starts. */
class ElectionHarness extends DecisionHarness {
  readonly #rounds = new PeriodicChanges();
  #nowMs = 0;
  counts = { preferred: 0, unclean: 0, placed: 0, reassigned: 0 };

  /** Runs the next periodic check, and applies the result. */
  round(): void {
    const changes = this.#rounds.findDue(this.image, this.#nowMs);
    this.#nowMs += roundMs;
    const { preferred, unclean, placed } = countChanges(changes);
    this.counts.preferred += preferred;
    this.counts.unclean += unclean;
    this.counts.placed += placed;
    this.replay(changes);
  }

  rounds(count: number): void {
    for (let round = 0; round < count; round += 1) this.round();
  }

  /** Changes the in-sync replicas, like a leader whose followers have caught up. */
  inSync(name: string, ...numbers: readonly number[]): void {
    const topicId = this.image.topicIdsByName.get(name);
    const { leader, leaderEpoch, partitionEpoch: before } = this.partition(name);
    if (topicId === undefined || leader === undefined) throw new Error('it is led');
    const epoch = partitionEpoch(before + 1);
    const [inSync, recovery] = [brokers(...numbers), 'recovered'] as const;
    this.replay([
      { type: 'partition-changed', topicId, partition: 0, leaderEpoch, partitionEpoch: epoch, inSync, recovery },
    ]);
  }

  reportFailure(name: string, number: number, hasLost = false): void {
    this.#print(name, number, false, { hasLost });
  }

  comeBack(name: string, number: number, epoch?: number): void {
    this.#print(name, number, true, { epoch });
  }

  #print(name: string, number: number, isBack: boolean, more: { epoch?: number | undefined; hasLost?: boolean }): void {
    const topicId = this.image.topicIdsByName.get(name);
    if (topicId === undefined) throw new Error('there is such a topic');
    const leaderEpoch = epochOf(more.epoch ?? this.partition(name).leaderEpoch);
    const { brokerEpoch } = this.broker(number);
    const partitions = [{ topicId, partition: 0, leaderEpoch, hasLost: more.hasLost ?? false, isBack }];
    this.request({ type: 'report-replica-failure', brokerId: brokerId(number), brokerEpoch, partitions });
  }
}

function threeBrokers(configs: Readonly<Record<string, string>> = {}): ElectionHarness {
  const harness = new ElectionHarness();
  for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
  const set = Object.entries(configs).map(([name, value]) => ({ name, value }));
  harness.request(createTopic('a', { assignments: [brokers(1, 2, 3)], configs: set }));
  return harness;
}

test('shorter election rounds start at once, not after the end of the long round', () => {
  const rounds = new PeriodicChanges();
  const harness = threeBrokers();
  const setRound = (ms: string): void => {
    const configs = [{ name: 'leader.election.round.ms', value: ms }];
    harness.request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
  };
  setRound('86400000');
  rounds.findDue(harness.image, 0);
  harness.fence(1);
  harness.unfence(1);
  harness.inSync('a', 1, 2, 3);
  expect(rounds.findDue(harness.image, 1_000)).toEqual([]);
  setRound('100');
  const elected = [1_010, 1_110, 1_210].flatMap((nowMs) => rounds.findDue(harness.image, nowMs));
  expect(elected).toMatchObject([{ leader: 1 }]);
});

describe('requested elections', () => {
  const ask = (more: object) =>
    ({
      type: 'elect-leaders',
      election: 'preferred',
      topic: undefined,
      partitions: [],
      validateOnly: false,
      ...more,
    }) as const;
  const a = named('a');

  test('elect a preferred leader that is in sync, in one step', () => {
    const harness = threeBrokers();
    harness.fence(1);
    harness.unfence(1);
    expect(harness.request(ask({}))).toMatchObject({ electedCount: 0 });
    harness.inSync('a', 1, 2, 3);
    expect(harness.request(ask({ topic: a, partitions: [0] }))).toMatchObject({ electedCount: 1, leftCount: 0 });
    expect(harness.partition('a')).toMatchObject({ leader: 1, inSync: [1, 2, 3] });
  });

  test('are unclean only for partitions without a leader, and only for a named topic', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1' });
    expect(harness.request(ask({ election: 'unclean', topic: a }))).toMatchObject({ electedCount: 0 });
    for (const number of [2, 3, 1]) harness.fence(number);
    harness.unfence(2);
    expect(harness.partition('a').leader).toBe(undefined);
    expect(harness.request(ask({ election: 'unclean' }))).toMatchObject({ type: 'invalid', field: 'topic' });
    expect(harness.request(ask({ topic: a, partitions: [7] }))).toMatchObject({ type: 'invalid', field: 'partitions' });
    expect(harness.request(ask({ election: 'unclean', topic: a }))).toMatchObject({ electedCount: 1 });
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2], recovery: 'recovering' });
  });
});

describe('M15: when all live replicas have failed, a requested unclean election', () => {
  const asked = {
    type: 'elect-leaders',
    election: 'unclean',
    topic: named('a'),
    partitions: [],
    validateOnly: false,
  } as const;

  test('elects the last in-sync replica, which the automatic rounds never do', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' });
    for (const number of [1, 2, 3]) harness.reportFailure('a', number, true);
    harness.rounds(5);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [3], failed: [1, 2, 3] });
    expect(harness.request(asked)).toMatchObject({ electedCount: 1 });
    const { leaderEpoch } = harness.partition('a');
    const elected = { leader: 3, inSync: [3], failed: [1, 2], recovery: 'recovering', uncleanEpoch: leaderEpoch };
    expect(harness.partition('a')).toMatchObject(elected);
    expect(harness.request(asked)).toMatchObject({ electedCount: 0 });
  });

  test('elects the next live replica when the elected one fails again', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1' });
    for (const number of [1, 2, 3]) harness.reportFailure('a', number);
    const leaders = [1, 2, 3, 4].map(() => {
      harness.request(asked);
      const { leader = 0 } = harness.partition('a');
      harness.reportFailure('a', leader);
      return leader;
    });
    expect(leaders).toEqual([3, 1, 2, 3]);
    for (const number of [1, 2, 3]) harness.fence(number);
    expect(harness.request(asked)).toMatchObject({ electedCount: 0 });
  });

  test('prefers replicas that have not failed', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1' });
    harness.inSync('a', 1);
    harness.reportFailure('a', 1);
    harness.reportFailure('a', 2);
    harness.request(asked);
    expect(harness.partition('a')).toMatchObject({ leader: 3, inSync: [3], failed: [1, 2] });
  });
});

describe('the preferred leader', () => {
  test('leads again two rounds after it is in sync, and not earlier', () => {
    const harness = threeBrokers();
    harness.rounds(3);
    harness.fence(1);
    harness.unfence(1);
    harness.rounds(3);
    expect(harness.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 1 });
    harness.inSync('a', 1, 2, 3);
    harness.round();
    expect(harness.partition('a')).toMatchObject({ leader: 2 });
    harness.round();
    expect(harness.partition('a')).toMatchObject({ leader: 1, leaderEpoch: 2, inSync: [1, 2, 3] });
    harness.rounds(3);
    expect(harness.partition('a')).toMatchObject({ leader: 1, leaderEpoch: 2 });
    expect(harness.counts).toEqual({ preferred: 1, unclean: 0, placed: 0, reassigned: 0 });
  });

  test('has to be available in both rounds', () => {
    const harness = threeBrokers();
    harness.fence(1);
    harness.unfence(1);
    harness.inSync('a', 1, 2, 3);
    harness.rounds(2);
    harness.fence(1);
    harness.round();
    harness.unfence(1);
    harness.inSync('a', 1, 2, 3);
    harness.round();
    expect(harness.partition('a')).toMatchObject({ leader: 2 });
  });

  test('is not restored when the cluster disables it', () => {
    const harness = threeBrokers();
    const configs = [{ name: 'auto.leader.rebalance.enable', value: 'false' }];
    harness.request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
    harness.fence(1);
    harness.unfence(1);
    harness.inSync('a', 1, 2, 3);
    harness.rounds(5);
    expect(harness.partition('a')).toMatchObject({ leader: 2 });
  });

  test('is not elected while it is shutting down', () => {
    const harness = threeBrokers();
    const { brokerEpoch } = harness.broker(1);
    harness.request({ type: 'shut-down-broker', brokerId: brokerId(1), brokerEpoch });
    harness.rounds(5);
    expect(harness.partition('a')).toMatchObject({ leader: 2 });
  });

  test('gives two brokers with six partitions three leaderships each, whichever broker restarted', () => {
    const harness = new ElectionHarness();
    for (const number of [1, 2]) harness.registerAndUnfence(number);
    harness.request(createTopic('a', { partitionCount: 6, replicationFactor: 2 }));
    for (const [life, number] of [1, 2, 2, 1].entries()) {
      harness.registerAndUnfence(number, life + 2);
      const { topicId, partitions } = [...harness.image.topics.values()][0] ?? { partitions: [] };
      if (topicId === undefined) throw new Error('there is a topic');
      partitions.forEach(({ leader, leaderEpoch, partitionEpoch: before }, partition) => {
        if (leader === undefined) throw new Error('each is led');
        const epochs = { leaderEpoch, partitionEpoch: partitionEpoch(before + 1) };
        harness.replay([{ type: 'partition-changed', topicId, partition, ...epochs, inSync: brokers(1, 2) }]);
      });
      harness.rounds(3);
      expect([harness.broker(1).leaderCount, harness.broker(2).leaderCount]).toEqual([3, 3]);
    }
  });
});

test('M17: a leader with a replaced disk, elected by an earlier release, is replaced two rounds later', () => {
  const newDisk = { directories: [directoryId(idOf(3000))] };
  const image = imageAfter([
    [registered(1, newDisk), registered(2), unfenced(1), unfenced(2)],
    [created(1, 'a'), partitionCreated(1, partitionOn(1, 2)), created(2, 'b'), partitionCreated(2, partitionOn(1))],
  ]);
  const rounds = new PeriodicChanges();
  const elected = [0, roundMs, 2 * roundMs].flatMap((nowMs) => rounds.findDue(image, nowMs));
  expect(elected).toMatchObject([
    { topicId: topicOf(1), leader: 2, inSync: [2], eligible: [] },
    { topicId: topicOf(2), leader: 'none' },
  ]);
});

describe('M19: a replica on a replaced disk', () => {
  const newDisk = (number: number) => ({ directories: [directoryId(idOf(3000 + number))] });
  const elect = { type: 'elect-leaders', election: 'unclean', partitions: [], validateOnly: false } as const;

  function atLevel(level: number, inSyncMin = 'auto'): ElectionHarness {
    const harness = new ElectionHarness();
    harness.replay([{ type: 'feature-level-set', name: 'metadata', level }]);
    for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
    const configs = [{ name: 'min.insync.replicas', value: inSyncMin }];
    harness.request(createTopic('a', { assignments: [brokers(1, 2, 3)], configs }));
    return harness;
  }

  test('is placed again two rounds later, and joins the in-sync replicas only with its new placement', () => {
    const harness = atLevel(3);
    const before = harness.partition('a');
    const old = harness.membersOf(before, [1, 2, 3]);
    harness.registerAndUnfence(3, 2, newDisk(3));
    harness.rounds(2);
    expect(harness.partition('a').replicas).toEqual(before.replicas);
    harness.round();
    const { leaderEpoch, partitionEpoch: epoch, replicas, inSync, eligible } = harness.partition('a');
    const placed = { brokerId: 3, directory: idOf(3003), placedAt: harness.image.revision, role: 'joining' };
    expect([replicas, inSync, eligible]).toEqual([[...before.replicas.slice(0, 2), placed], [1, 2], []]);
    harness.rounds(3);
    expect([harness.counts.placed, harness.partition('a').replicas]).toEqual([1, replicas]);
    const topicId = harness.image.topicIdsByName.get('a') ?? topicOf(1);
    const change = { topicId, partition: 0, leaderEpoch, partitionEpoch: epoch, recovery: 'recovered' } as const;
    const { brokerEpoch } = harness.broker(1);
    const current = harness.membersOf(harness.partition('a'), [1, 2, 3]);
    const late = current.map((member, at) => ({ ...member, placedAt: old[at]?.placedAt ?? member.placedAt }));
    for (const [members, outcome] of [
      [late, 'refused'],
      [current, 'accepted'],
    ] as const)
      expect(
        harness.request({
          type: 'change-in-sync',
          brokerId: brokerId(1),
          brokerEpoch,
          changes: [{ ...change, members }],
        }),
      ).toMatchObject({ outcomes: [outcome] });
    expect(harness.partition('a').replicas).toEqual(replicas.map((replica) => ({ ...replica, role: 'member' })));
  });

  test('M20: is placed again if another replica of a compacted topic leads before the replica is in sync', () => {
    for (const [policy, isPlacedAgain] of [
      ['compact', true],
      ['delete', false],
    ] as const) {
      const harness = atLevel(3);
      harness.request(updateTopic('a', { configs: [{ name: 'cleanup.policy', value: policy }] }));
      harness.registerAndUnfence(3, 2, newDisk(3));
      harness.rounds(3);
      const placedAtOf = () => harness.partition('a').replicas.map(({ placedAt }) => placedAt);
      const [first, second, third = 0] = placedAtOf();
      harness.fence(1);
      expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2] });
      const placedAt = isPlacedAgain ? harness.image.revision : third;
      expect(placedAtOf()).toEqual([first, second, placedAt]);
    }
  });

  test('is placed only if two checks in a row have found the same disk', () => {
    const harness = atLevel(3);
    harness.rounds(2);
    for (const life of [2, 3, 4]) {
      harness.registerAndUnfence(3, life, newDisk(life));
      harness.round();
    }
    expect(harness.counts.placed).toBe(0);
    harness.round();
    expect(harness.counts.placed).toBe(1);
  });

  test('stays lost below level 3, while its broker is fenced, and while no intact replica leads', () => {
    const old = atLevel(2);
    old.registerAndUnfence(3, 2, newDisk(3));
    old.rounds(5);
    const fenced = atLevel(3);
    fenced.request(registerBroker(3, 2, newDisk(3)));
    fenced.rounds(5);
    const last = atLevel(3, '1');
    for (const number of [1, 2]) last.fence(number);
    for (const number of [1, 2]) last.unfence(number);
    last.registerAndUnfence(3, 2, newDisk(3));
    last.rounds(5);
    expect([old, fenced, last].map(({ counts }) => counts.placed)).toEqual([0, 0, 0]);
    expect(last.partition('a')).toMatchObject({ leader: undefined, inSync: [3] });
  });

  test('is not preferred in an unclean election, because it may still be empty', () => {
    const harness = atLevel(3, '1');
    harness.fence(3);
    harness.unfence(3);
    harness.registerAndUnfence(1, 2, newDisk(1));
    harness.rounds(3);
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2] });
    expect(harness.counts.placed).toBe(1);
    harness.fence(2);
    expect(harness.request({ ...elect, topic: named('a') })).toMatchObject({ electedCount: 1 });
    expect(harness.partition('a').leader).toBe(3);
  });

  test('leads without records only on request, and only if no broker may have any', () => {
    const harness = atLevel(3);
    for (const number of [2, 3]) harness.registerAndUnfence(number, 2, newDisk(number));
    harness.fence(1);
    const topic = named('a');
    expect(harness.request({ ...elect, topic })).toMatchObject({ electedCount: 0 });
    harness.registerAndUnfence(1, 2, newDisk(1));
    harness.rounds(5);
    expect(harness.partition('a').leader).toBeUndefined();
    expect(harness.request({ ...elect, topic })).toMatchObject({ electedCount: 1 });
    const { leaderEpoch } = harness.partition('a');
    expect(harness.partition('a')).toMatchObject({ leader: 1, inSync: [1], uncleanEpoch: leaderEpoch });
    harness.rounds(3);
    const directories = harness.partition('a').replicas.map(({ directory }) => directory);
    expect(directories).toEqual([3001, 3002, 3003].map(idOf));
  });
});

describe('M16: an unclean election', () => {
  const allowed = { 'unclean.leader.election.enable': 'true' };

  /** Only replica 1 is in sync, but its broker is fenced. Brokers 2 and 3 are active. */
  function leaderless(configs: Readonly<Record<string, string>>): ElectionHarness {
    const harness = threeBrokers({ 'min.insync.replicas': '1', ...configs });
    harness.inSync('a', 1);
    harness.round();
    harness.fence(1);
    return harness;
  }

  test('does not happen unless the topic allows it', () => {
    const harness = leaderless({});
    harness.rounds(5);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [1], uncleanEpoch: undefined });
    harness.request(updateTopic('a', { configs: [{ name: 'unclean.leader.election.enable', value: 'true' }] }));
    harness.rounds(3);
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2], recovery: 'recovering' });
  });

  test('is recorded with its epoch, together with the previous one', () => {
    const harness = leaderless(allowed);
    harness.rounds(2);
    expect(harness.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 2, uncleanEpoch: 2, eligible: [] });
    harness.inSync('a', 2);
    harness.fence(2);
    harness.rounds(2);
    const { uncleanEpoch, previousUncleanEpoch, leader, leaderEpoch } = harness.partition('a');
    expect([leader, leaderEpoch, uncleanEpoch, previousUncleanEpoch]).toEqual([3, 4, 4, 2]);
    expect(harness.counts).toEqual({ preferred: 0, unclean: 2, placed: 0, reassigned: 0 });
  });

  test('does not happen if a replica with all records returns in time', () => {
    const harness = leaderless(allowed);
    harness.round();
    harness.registerAndUnfence(1, 2);
    harness.rounds(3);
    expect(harness.partition('a')).toMatchObject({ leader: 1, uncleanEpoch: undefined });
  });

  test('never elects a failed replica, and stops when all replicas have failed', () => {
    const harness = leaderless(allowed);
    harness.rounds(2);
    for (const number of [2, 3]) {
      harness.reportFailure('a', number);
      harness.rounds(3);
    }
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [3], failed: [2, 3], uncleanEpoch: 4 });
    const { partitionEpoch: before } = harness.partition('a');
    harness.rounds(5);
    expect(harness.partition('a').partitionEpoch).toBe(before);
  });
});

describe('M15: a failed replica', () => {
  test('is not elected, and a heartbeat does not make it lead again', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1' });
    harness.reportFailure('a', 1);
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2, 3], failed: [1] });
    harness.reportFailure('a', 2);
    harness.reportFailure('a', 3);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [3], failed: [1, 2, 3] });
    harness.fence(3);
    harness.unfence(3);
    expect(harness.partition('a')).toMatchObject({ leader: undefined });
  });

  test('counts as healthy after a new registration or when it is in sync again', () => {
    const harness = threeBrokers();
    harness.reportFailure('a', 1);
    harness.reportFailure('a', 3);
    harness.registerAndUnfence(3, 2);
    expect(harness.partition('a')).toMatchObject({ leader: 2, failed: [1] });
    const { leaderEpoch, partitionEpoch: epoch } = harness.partition('a');
    const topicId = harness.image.topicIdsByName.get('a');
    if (topicId === undefined) throw new Error('there is such a topic');
    const members = harness.membersOf(harness.partition('a'), [1, 2]);
    const change = {
      topicId,
      partition: 0,
      leaderEpoch,
      partitionEpoch: epoch,
      members,
      recovery: 'recovered',
    } as const;
    const { brokerEpoch } = harness.broker(2);
    harness.request({ type: 'change-in-sync', brokerId: brokerId(2), brokerEpoch, changes: [change] });
    expect(harness.partition('a')).toMatchObject({ inSync: [1, 2], failed: [] });
  });
});

describe('M15: a recovered replica', () => {
  test('is no longer failed, and leads a partition that has no leader', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1' });
    harness.inSync('a', 1);
    harness.reportFailure('a', 1);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, inSync: [1], failed: [1] });
    harness.comeBack('a', 1);
    expect(harness.partition('a')).toMatchObject({ leader: 1, inSync: [1], failed: [] });
    const { partitionEpoch: before, leaderEpoch: led } = harness.partition('a');
    // The replica reports the same failure again, for the same leadership.
    harness.comeBack('a', 1, led - 1);
    expect(harness.partition('a').partitionEpoch).toBe(before);
  });

  test('leads in a new epoch if its earlier failure was never reported', () => {
    const harness = threeBrokers();
    const { leaderEpoch: led } = harness.partition('a');
    harness.comeBack('a', 1);
    expect(harness.partition('a')).toMatchObject({ leader: 1, leaderEpoch: led + 1, inSync: [1, 2, 3] });
  });

  test('waits until its leader adds it to the in-sync replicas', () => {
    const harness = threeBrokers();
    harness.reportFailure('a', 1);
    harness.comeBack('a', 1);
    expect(harness.partition('a')).toMatchObject({ leader: 2, inSync: [2, 3], failed: [] });
  });

  test('does not lead while its broker is fenced', () => {
    const harness = threeBrokers({ 'min.insync.replicas': '1' });
    harness.inSync('a', 1);
    harness.reportFailure('a', 1);
    harness.fence(1);
    harness.comeBack('a', 1);
    expect(harness.partition('a')).toMatchObject({ leader: undefined, failed: [] });
    harness.unfence(1);
    expect(harness.partition('a')).toMatchObject({ leader: 1 });
  });
});
