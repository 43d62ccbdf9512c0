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
class ElectionStage extends DecisionHarness {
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

function threeBrokers(configs: Readonly<Record<string, string>> = {}): ElectionStage {
  const stage = new ElectionStage();
  for (const number of [1, 2, 3]) stage.registerAndUnfence(number);
  const set = Object.entries(configs).map(([name, value]) => ({ name, value }));
  stage.request(createTopic('a', { assignments: [brokers(1, 2, 3)], configs: set }));
  return stage;
}

test('shorter election rounds start at once, not after the end of the long round', () => {
  const rounds = new PeriodicChanges();
  const stage = threeBrokers();
  const setRound = (ms: string): void => {
    const configs = [{ name: 'leader.election.round.ms', value: ms }];
    stage.request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
  };
  setRound('86400000');
  rounds.findDue(stage.image, 0);
  stage.fence(1);
  stage.unfence(1);
  stage.inSync('a', 1, 2, 3);
  expect(rounds.findDue(stage.image, 1_000)).toEqual([]);
  setRound('100');
  const elected = [1_010, 1_110, 1_210].flatMap((nowMs) => rounds.findDue(stage.image, nowMs));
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
    const stage = threeBrokers();
    stage.fence(1);
    stage.unfence(1);
    expect(stage.request(ask({}))).toMatchObject({ electedCount: 0 });
    stage.inSync('a', 1, 2, 3);
    expect(stage.request(ask({ topic: a, partitions: [0] }))).toMatchObject({ electedCount: 1, leftCount: 0 });
    expect(stage.partition('a')).toMatchObject({ leader: 1, inSync: [1, 2, 3] });
  });

  test('are unclean only for partitions without a leader, and only for a named topic', () => {
    const stage = threeBrokers({ 'min.insync.replicas': '1' });
    expect(stage.request(ask({ election: 'unclean', topic: a }))).toMatchObject({ electedCount: 0 });
    for (const number of [2, 3, 1]) stage.fence(number);
    stage.unfence(2);
    expect(stage.partition('a').leader).toBe(undefined);
    expect(stage.request(ask({ election: 'unclean' }))).toMatchObject({ type: 'invalid', field: 'topic' });
    expect(stage.request(ask({ topic: a, partitions: [7] }))).toMatchObject({ type: 'invalid', field: 'partitions' });
    expect(stage.request(ask({ election: 'unclean', topic: a }))).toMatchObject({ electedCount: 1 });
    expect(stage.partition('a')).toMatchObject({ leader: 2, inSync: [2], recovery: 'recovering' });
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
    const stage = threeBrokers({ 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' });
    for (const number of [1, 2, 3]) stage.reportFailure('a', number, true);
    stage.rounds(5);
    expect(stage.partition('a')).toMatchObject({ leader: undefined, inSync: [3], failed: [1, 2, 3] });
    expect(stage.request(asked)).toMatchObject({ electedCount: 1 });
    const { leaderEpoch } = stage.partition('a');
    const elected = { leader: 3, inSync: [3], failed: [1, 2], recovery: 'recovering', uncleanEpoch: leaderEpoch };
    expect(stage.partition('a')).toMatchObject(elected);
    expect(stage.request(asked)).toMatchObject({ electedCount: 0 });
  });

  test('elects the next live replica when the elected one fails again', () => {
    const stage = threeBrokers({ 'min.insync.replicas': '1' });
    for (const number of [1, 2, 3]) stage.reportFailure('a', number);
    const leaders = [1, 2, 3, 4].map(() => {
      stage.request(asked);
      const { leader = 0 } = stage.partition('a');
      stage.reportFailure('a', leader);
      return leader;
    });
    expect(leaders).toEqual([3, 1, 2, 3]);
    for (const number of [1, 2, 3]) stage.fence(number);
    expect(stage.request(asked)).toMatchObject({ electedCount: 0 });
  });

  test('prefers replicas that have not failed', () => {
    const stage = threeBrokers({ 'min.insync.replicas': '1' });
    stage.inSync('a', 1);
    stage.reportFailure('a', 1);
    stage.reportFailure('a', 2);
    stage.request(asked);
    expect(stage.partition('a')).toMatchObject({ leader: 3, inSync: [3], failed: [1, 2] });
  });
});

describe('the preferred leader', () => {
  test('leads again two rounds after it is in sync, and not earlier', () => {
    const stage = threeBrokers();
    stage.rounds(3);
    stage.fence(1);
    stage.unfence(1);
    stage.rounds(3);
    expect(stage.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 1 });
    stage.inSync('a', 1, 2, 3);
    stage.round();
    expect(stage.partition('a')).toMatchObject({ leader: 2 });
    stage.round();
    expect(stage.partition('a')).toMatchObject({ leader: 1, leaderEpoch: 2, inSync: [1, 2, 3] });
    stage.rounds(3);
    expect(stage.partition('a')).toMatchObject({ leader: 1, leaderEpoch: 2 });
    expect(stage.counts).toEqual({ preferred: 1, unclean: 0, placed: 0, reassigned: 0 });
  });

  test('has to be available in both rounds', () => {
    const stage = threeBrokers();
    stage.fence(1);
    stage.unfence(1);
    stage.inSync('a', 1, 2, 3);
    stage.rounds(2);
    stage.fence(1);
    stage.round();
    stage.unfence(1);
    stage.inSync('a', 1, 2, 3);
    stage.round();
    expect(stage.partition('a')).toMatchObject({ leader: 2 });
  });

  test('is not restored when the cluster disables it', () => {
    const stage = threeBrokers();
    const configs = [{ name: 'auto.leader.rebalance.enable', value: 'false' }];
    stage.request({ type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
    stage.fence(1);
    stage.unfence(1);
    stage.inSync('a', 1, 2, 3);
    stage.rounds(5);
    expect(stage.partition('a')).toMatchObject({ leader: 2 });
  });

  test('is not elected while it is shutting down', () => {
    const stage = threeBrokers();
    const { brokerEpoch } = stage.broker(1);
    stage.request({ type: 'shut-down-broker', brokerId: brokerId(1), brokerEpoch });
    stage.rounds(5);
    expect(stage.partition('a')).toMatchObject({ leader: 2 });
  });

  test('gives two brokers with six partitions three leaderships each, whichever broker restarted', () => {
    const stage = new ElectionStage();
    for (const number of [1, 2]) stage.registerAndUnfence(number);
    stage.request(createTopic('a', { partitionCount: 6, replicationFactor: 2 }));
    for (const [life, number] of [1, 2, 2, 1].entries()) {
      stage.registerAndUnfence(number, life + 2);
      const { topicId, partitions } = [...stage.image.topics.values()][0] ?? { partitions: [] };
      if (topicId === undefined) throw new Error('there is a topic');
      partitions.forEach(({ leader, leaderEpoch, partitionEpoch: before }, partition) => {
        if (leader === undefined) throw new Error('each is led');
        const epochs = { leaderEpoch, partitionEpoch: partitionEpoch(before + 1) };
        stage.replay([{ type: 'partition-changed', topicId, partition, ...epochs, inSync: brokers(1, 2) }]);
      });
      stage.rounds(3);
      expect([stage.broker(1).leaderCount, stage.broker(2).leaderCount]).toEqual([3, 3]);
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

  function atLevel(level: number, inSyncMin = 'auto'): ElectionStage {
    const stage = new ElectionStage();
    stage.replay([{ type: 'feature-level-set', name: 'metadata', level }]);
    for (const number of [1, 2, 3]) stage.registerAndUnfence(number);
    const configs = [{ name: 'min.insync.replicas', value: inSyncMin }];
    stage.request(createTopic('a', { assignments: [brokers(1, 2, 3)], configs }));
    return stage;
  }

  test('is placed again two rounds later, and joins the in-sync replicas only with its new placement', () => {
    const stage = atLevel(3);
    const before = stage.partition('a');
    const old = stage.membersOf(before, [1, 2, 3]);
    stage.registerAndUnfence(3, 2, newDisk(3));
    stage.rounds(2);
    expect(stage.partition('a').replicas).toEqual(before.replicas);
    stage.round();
    const { leaderEpoch, partitionEpoch: epoch, replicas, inSync, eligible } = stage.partition('a');
    const placed = { brokerId: 3, directory: idOf(3003), placedAt: stage.image.revision, role: 'joining' };
    expect([replicas, inSync, eligible]).toEqual([[...before.replicas.slice(0, 2), placed], [1, 2], []]);
    stage.rounds(3);
    expect([stage.counts.placed, stage.partition('a').replicas]).toEqual([1, replicas]);
    const topicId = stage.image.topicIdsByName.get('a') ?? topicOf(1);
    const change = { topicId, partition: 0, leaderEpoch, partitionEpoch: epoch, recovery: 'recovered' } as const;
    const { brokerEpoch } = stage.broker(1);
    const current = stage.membersOf(stage.partition('a'), [1, 2, 3]);
    const late = current.map((member, at) => ({ ...member, placedAt: old[at]?.placedAt ?? member.placedAt }));
    for (const [members, outcome] of [
      [late, 'refused'],
      [current, 'accepted'],
    ] as const)
      expect(
        stage.request({
          type: 'change-in-sync',
          brokerId: brokerId(1),
          brokerEpoch,
          changes: [{ ...change, members }],
        }),
      ).toMatchObject({ outcomes: [outcome] });
    expect(stage.partition('a').replicas).toEqual(replicas.map((replica) => ({ ...replica, role: 'member' })));
  });

  test('M20: is placed again if another replica of a compacted topic leads before the replica is in sync', () => {
    for (const [policy, isPlacedAgain] of [
      ['compact', true],
      ['delete', false],
    ] as const) {
      const stage = atLevel(3);
      stage.request(updateTopic('a', { configs: [{ name: 'cleanup.policy', value: policy }] }));
      stage.registerAndUnfence(3, 2, newDisk(3));
      stage.rounds(3);
      const placedAtOf = () => stage.partition('a').replicas.map(({ placedAt }) => placedAt);
      const [first, second, third = 0] = placedAtOf();
      stage.fence(1);
      expect(stage.partition('a')).toMatchObject({ leader: 2, inSync: [2] });
      const placedAt = isPlacedAgain ? stage.image.revision : third;
      expect(placedAtOf()).toEqual([first, second, placedAt]);
    }
  });

  test('is placed only if two checks in a row have found the same disk', () => {
    const stage = atLevel(3);
    stage.rounds(2);
    for (const life of [2, 3, 4]) {
      stage.registerAndUnfence(3, life, newDisk(life));
      stage.round();
    }
    expect(stage.counts.placed).toBe(0);
    stage.round();
    expect(stage.counts.placed).toBe(1);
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
    const stage = atLevel(3, '1');
    stage.fence(3);
    stage.unfence(3);
    stage.registerAndUnfence(1, 2, newDisk(1));
    stage.rounds(3);
    expect(stage.partition('a')).toMatchObject({ leader: 2, inSync: [2] });
    expect(stage.counts.placed).toBe(1);
    stage.fence(2);
    expect(stage.request({ ...elect, topic: named('a') })).toMatchObject({ electedCount: 1 });
    expect(stage.partition('a').leader).toBe(3);
  });

  test('leads without records only on request, and only if no broker may have any', () => {
    const stage = atLevel(3);
    for (const number of [2, 3]) stage.registerAndUnfence(number, 2, newDisk(number));
    stage.fence(1);
    const topic = named('a');
    expect(stage.request({ ...elect, topic })).toMatchObject({ electedCount: 0 });
    stage.registerAndUnfence(1, 2, newDisk(1));
    stage.rounds(5);
    expect(stage.partition('a').leader).toBeUndefined();
    expect(stage.request({ ...elect, topic })).toMatchObject({ electedCount: 1 });
    const { leaderEpoch } = stage.partition('a');
    expect(stage.partition('a')).toMatchObject({ leader: 1, inSync: [1], uncleanEpoch: leaderEpoch });
    stage.rounds(3);
    const directories = stage.partition('a').replicas.map(({ directory }) => directory);
    expect(directories).toEqual([3001, 3002, 3003].map(idOf));
  });
});

describe('M16: an unclean election', () => {
  const allowed = { 'unclean.leader.election.enable': 'true' };

  /** Only replica 1 is in sync, but its broker is fenced. Brokers 2 and 3 are active. */
  function leaderless(configs: Readonly<Record<string, string>>): ElectionStage {
    const stage = threeBrokers({ 'min.insync.replicas': '1', ...configs });
    stage.inSync('a', 1);
    stage.round();
    stage.fence(1);
    return stage;
  }

  test('does not happen unless the topic allows it', () => {
    const stage = leaderless({});
    stage.rounds(5);
    expect(stage.partition('a')).toMatchObject({ leader: undefined, inSync: [1], uncleanEpoch: undefined });
    stage.request(updateTopic('a', { configs: [{ name: 'unclean.leader.election.enable', value: 'true' }] }));
    stage.rounds(3);
    expect(stage.partition('a')).toMatchObject({ leader: 2, inSync: [2], recovery: 'recovering' });
  });

  test('is recorded with its epoch, together with the previous one', () => {
    const stage = leaderless(allowed);
    stage.rounds(2);
    expect(stage.partition('a')).toMatchObject({ leader: 2, leaderEpoch: 2, uncleanEpoch: 2, eligible: [] });
    stage.inSync('a', 2);
    stage.fence(2);
    stage.rounds(2);
    const { uncleanEpoch, previousUncleanEpoch, leader, leaderEpoch } = stage.partition('a');
    expect([leader, leaderEpoch, uncleanEpoch, previousUncleanEpoch]).toEqual([3, 4, 4, 2]);
    expect(stage.counts).toEqual({ preferred: 0, unclean: 2, placed: 0, reassigned: 0 });
  });

  test('does not happen if a replica with all records returns in time', () => {
    const stage = leaderless(allowed);
    stage.round();
    stage.registerAndUnfence(1, 2);
    stage.rounds(3);
    expect(stage.partition('a')).toMatchObject({ leader: 1, uncleanEpoch: undefined });
  });

  test('never elects a failed replica, and stops when all replicas have failed', () => {
    const stage = leaderless(allowed);
    stage.rounds(2);
    for (const number of [2, 3]) {
      stage.reportFailure('a', number);
      stage.rounds(3);
    }
    expect(stage.partition('a')).toMatchObject({ leader: undefined, inSync: [3], failed: [2, 3], uncleanEpoch: 4 });
    const { partitionEpoch: before } = stage.partition('a');
    stage.rounds(5);
    expect(stage.partition('a').partitionEpoch).toBe(before);
  });
});

describe('M15: a failed replica', () => {
  test('is not elected, and a heartbeat does not make it lead again', () => {
    const stage = threeBrokers({ 'min.insync.replicas': '1' });
    stage.reportFailure('a', 1);
    expect(stage.partition('a')).toMatchObject({ leader: 2, inSync: [2, 3], failed: [1] });
    stage.reportFailure('a', 2);
    stage.reportFailure('a', 3);
    expect(stage.partition('a')).toMatchObject({ leader: undefined, inSync: [3], failed: [1, 2, 3] });
    stage.fence(3);
    stage.unfence(3);
    expect(stage.partition('a')).toMatchObject({ leader: undefined });
  });

  test('counts as healthy after a new registration or when it is in sync again', () => {
    const stage = threeBrokers();
    stage.reportFailure('a', 1);
    stage.reportFailure('a', 3);
    stage.registerAndUnfence(3, 2);
    expect(stage.partition('a')).toMatchObject({ leader: 2, failed: [1] });
    const { leaderEpoch, partitionEpoch: epoch } = stage.partition('a');
    const topicId = stage.image.topicIdsByName.get('a');
    if (topicId === undefined) throw new Error('there is such a topic');
    const members = stage.membersOf(stage.partition('a'), [1, 2]);
    const change = {
      topicId,
      partition: 0,
      leaderEpoch,
      partitionEpoch: epoch,
      members,
      recovery: 'recovered',
    } as const;
    const { brokerEpoch } = stage.broker(2);
    stage.request({ type: 'change-in-sync', brokerId: brokerId(2), brokerEpoch, changes: [change] });
    expect(stage.partition('a')).toMatchObject({ inSync: [1, 2], failed: [] });
  });
});

describe('M15: a recovered replica', () => {
  test('is no longer failed, and leads a partition that has no leader', () => {
    const stage = threeBrokers({ 'min.insync.replicas': '1' });
    stage.inSync('a', 1);
    stage.reportFailure('a', 1);
    expect(stage.partition('a')).toMatchObject({ leader: undefined, inSync: [1], failed: [1] });
    stage.comeBack('a', 1);
    expect(stage.partition('a')).toMatchObject({ leader: 1, inSync: [1], failed: [] });
    const { partitionEpoch: before, leaderEpoch: led } = stage.partition('a');
    // The replica reports the same failure again, for the same leadership.
    stage.comeBack('a', 1, led - 1);
    expect(stage.partition('a').partitionEpoch).toBe(before);
  });

  test('leads in a new epoch if its earlier failure was never reported', () => {
    const stage = threeBrokers();
    const { leaderEpoch: led } = stage.partition('a');
    stage.comeBack('a', 1);
    expect(stage.partition('a')).toMatchObject({ leader: 1, leaderEpoch: led + 1, inSync: [1, 2, 3] });
  });

  test('waits until its leader adds it to the in-sync replicas', () => {
    const stage = threeBrokers();
    stage.reportFailure('a', 1);
    stage.comeBack('a', 1);
    expect(stage.partition('a')).toMatchObject({ leader: 2, inSync: [2, 3], failed: [] });
  });

  test('does not lead while its broker is fenced', () => {
    const stage = threeBrokers({ 'min.insync.replicas': '1' });
    stage.inSync('a', 1);
    stage.reportFailure('a', 1);
    stage.fence(1);
    stage.comeBack('a', 1);
    expect(stage.partition('a')).toMatchObject({ leader: undefined, failed: [] });
    stage.unfence(1);
    expect(stage.partition('a')).toMatchObject({ leader: 1 });
  });
});
