import { describe, expect, test } from 'vitest';
import { directoryId, voterId } from '../../src/base/ids.ts';
import { logIndex } from '../../src/base/positions.ts';
import { controlReply, countReply } from '../quorum/producer-id-counter.ts';
import { endpointOf, SimulatedQuorum, type SimulatedVoter } from '../quorum/simulated-quorum.ts';

async function startedQuorum(options: {
  seed: number;
  voters?: number;
  entriesBetweenSnapshots?: number;
}): Promise<SimulatedQuorum> {
  const { seed, voters = 3, entriesBetweenSnapshots = 1000 } = options;
  const quorum = new SimulatedQuorum({ voters, seed, snapshotLimits: { entriesBetweenSnapshots, retainedEntries: 5 } });
  quorum.start();
  await quorum.waitForLeader();
  return quorum;
}

function followersOf(quorum: SimulatedQuorum, leader: SimulatedVoter): [SimulatedVoter, SimulatedVoter] {
  const [first, second] = quorum.voters.filter((node) => node !== leader);
  if (first === undefined || second === undefined) throw new Error('three voters have two followers');
  return [first, second];
}

const counted = (counter: number): object => ({ type: 'counted', counter });

describe('founding a cluster', () => {
  test('three fresh voters found one cluster and elect a leader', async () => {
    const quorum = await startedQuorum({ seed: 1 });
    await quorum.waitForAgreement();
    const descriptions = quorum.voters.map(({ voter }) => voter?.describe());
    expect(new Set(descriptions.map((description) => description?.clusterId)).size).toBe(1);
    expect(descriptions[0]?.clusterId).toBeDefined();
    expect(descriptions.filter((description) => description?.role === 'leader')).toHaveLength(1);
    expect(descriptions.map((description) => description?.voters.map((voter) => voter.directoryId))).toEqual(
      descriptions.map(() => quorum.voters.map(({ voter }) => voter?.directoryId)),
    );
  });

  test('no cluster is founded while a listed voter is missing, and it is founded when the voter starts', async () => {
    const quorum = new SimulatedQuorum({ voters: 3, seed: 2 });
    quorum.node(1).process.start();
    quorum.node(2).process.start();
    await quorum.advance(5000);
    expect(quorum.voters.map(({ voter }) => voter?.describe().clusterId)).toEqual([undefined, undefined, undefined]);
    quorum.node(3).process.start();
    await quorum.waitForLeader();
    await quorum.waitForAgreement();
  });
});

describe('replicating commands', () => {
  test('a write sent to any voter is committed on all', async () => {
    const quorum = await startedQuorum({ seed: 3 });
    let expected = 0;
    for (const node of quorum.voters) {
      expected += 1;
      expect(await quorum.count(node, `asked of ${node.id}`)).toEqual(counted(expected));
    }
    await quorum.waitForAgreement();
    expect(quorum.counts()).toEqual([3, 3, 3]);
  });

  test('a leader failure loses no acknowledged write, and writes continue', async () => {
    const quorum = await startedQuorum({ seed: 4 });
    const leader = await quorum.waitForLeader();
    const [survivor] = followersOf(quorum, leader);
    await quorum.count(survivor, 'before');
    leader.process.powerCut();
    const crashedMs = quorum.simulation.world.nowMs;
    expect(await quorum.count(survivor, 'after')).toEqual(counted(2));
    expect(quorum.simulation.world.nowMs - crashedMs).toBeLessThan(2000);
    leader.process.start();
    await quorum.waitForAgreement();
    expect(quorum.countOn(leader)).toBe(2);
  });

  test('all voters lose power at once and return with all acknowledged writes', async () => {
    const quorum = await startedQuorum({ seed: 5 });
    for (const id of ['a', 'b', 'c']) await quorum.count(quorum.node(1), id);
    const before = quorum.node(1).voter?.describe();
    for (const { process } of quorum.voters) process.powerCut();
    quorum.start();
    await quorum.waitForLeader();
    await quorum.waitForAgreement();
    expect(quorum.counts()).toEqual([3, 3, 3]);
    expect(quorum.node(1).voter?.describe().clusterId).toBe(before?.clusterId);
  });

  test('a command with a lost response is sent again and applied once', async () => {
    const quorum = await startedQuorum({ seed: 6 });
    const leader = await quorum.waitForLeader();
    const [asked] = followersOf(quorum, leader);
    await quorum.count(asked, 'before');
    let replies = 0;
    asked.process.run(() => {
      void asked.voter?.request(quorum.countCall('once'), 10_000).then((answer) => {
        replies += 1;
        expect(answer.type === 'done' && countReply(controlReply(answer.reply))).toEqual(counted(2));
      });
    });
    // The followers have committed the entry, but the leader fails before it responds.
    await quorum.waitUntil(() => quorum.countOn(leader) === 2);
    leader.process.powerCut();
    await quorum.waitUntil(() => replies === 1);
    leader.process.start();
    await quorum.waitForAgreement();
    expect(quorum.counts()).toEqual([2, 2, 2]);
  });

  test('a read index covers all writes acknowledged before the read', async () => {
    const quorum = await startedQuorum({ seed: 7 });
    const [asked] = followersOf(quorum, await quorum.waitForLeader());
    await quorum.count(quorum.node(1), 'a');
    const answer = await quorum.request(asked, { type: 'read-index' });
    if (answer.type !== 'done') throw new Error(answer.type);
    await quorum.waitUntil(() => (asked.voter?.describe().commitIndex ?? 0) >= answer.index);
    expect(quorum.countOn(asked)).toBe(1);
  });

  test('a voter that was down for long catches up through a snapshot', async () => {
    const quorum = await startedQuorum({ seed: 8, entriesBetweenSnapshots: 10 });
    const [away, present] = followersOf(quorum, await quorum.waitForLeader());
    away.process.crash();
    for (let number = 1; number <= 50; number += 1) await quorum.count(present, `request ${number}`);
    await quorum.waitUntil(() => (quorum.leader()?.voter?.describe().firstIndex ?? 0) > 30);
    away.process.start();
    await quorum.waitForAgreement();
    expect(quorum.countOn(away)).toBe(50);
    expect(await quorum.count(away, 'request 50')).toEqual(counted(50));
  });

  test('leadership transfers to the requested voter, and a stopping leader transfers it', async () => {
    const quorum = await startedQuorum({ seed: 9 });
    const leader = await quorum.waitForLeader();
    const [target, other] = followersOf(quorum, leader);
    expect(await quorum.request(other, { type: 'transfer', target: target.id })).toMatchObject({ type: 'done' });
    await quorum.waitUntil(() => quorum.leader() === target);
    let stopped = false;
    target.process.run(() => {
      void target.voter?.stop().then(() => {
        stopped = true;
      });
    });
    const beganMs = quorum.simulation.world.nowMs;
    await quorum.waitUntil(() => stopped);
    target.process.crash();
    await quorum.waitForLeader();
    // No voter has waited for an election timeout.
    expect(quorum.simulation.world.nowMs - beganMs).toBeLessThan(300);
  });
});

describe('changing the voter set', () => {
  test('a wiped voter does not vote until its old directory is removed and the new one is added', async () => {
    const quorum = await startedQuorum({ seed: 10 });
    const [wiped, other] = followersOf(quorum, await quorum.waitForLeader());
    await quorum.count(other, 'before');
    const oldDirectory = wiped.voter?.directoryId ?? directoryId('0'.repeat(32));
    wiped.process.powerCut();
    wiped.process.disk.replace();
    wiped.process.stores.replace();
    wiped.process.start();
    await quorum.waitUntil(() => wiped.voter !== undefined);
    await quorum.advance(3000);
    expect(
      quorum.simulation.world.reached.get(
        'logged: the cluster has a different directory id for this voter, so this node does not vote',
      ),
    ).toBe(1);
    expect(wiped.voter?.describe().leaderId).toBeUndefined();
    const voter = {
      voterId: wiped.id,
      directoryId: wiped.voter?.directoryId ?? oldDirectory,
      peerEndpoint: endpointOf(wiped.id),
      apiEndpoint: 'somewhere:7081',
    };
    expect(voter.directoryId).not.toBe(oldDirectory);
    const add = { type: 'change-voters', change: { type: 'add', voter } } as const;
    expect(await quorum.request(other, add)).toEqual({ type: 'refused', problem: { type: 'already-a-voter' } });
    const remove = { type: 'remove', voterId: wiped.id, directoryId: oldDirectory } as const;
    expect(await quorum.request(other, { type: 'change-voters', change: remove })).toMatchObject({ type: 'done' });
    expect(await quorum.request(other, add)).toMatchObject({ type: 'done' });
    await quorum.waitForAgreement();
    expect(quorum.countOn(wiped)).toBe(1);
    expect(await quorum.count(wiped, 'after')).toEqual(counted(2));
  });

  test('the quorum grows from three to five voters and shrinks again while writes continue', async () => {
    const quorum = await startedQuorum({ seed: 11, entriesBetweenSnapshots: 10 });
    let written = 0;
    const write = async (): Promise<void> => {
      written += 1;
      expect(await quorum.count(quorum.node(1), `write ${written}`)).toEqual(counted(written));
    };
    for (let times = 0; times < 30; times += 1) await write();
    for (const number of [4, 5]) {
      const node = quorum.addVoter(number);
      node.process.start();
      await quorum.waitUntil(() => node.voter !== undefined);
      await write();
      const voter = {
        voterId: node.id,
        directoryId: node.voter?.directoryId ?? directoryId('0'.repeat(32)),
        peerEndpoint: endpointOf(node.id),
        apiEndpoint: 'somewhere:7081',
      };
      await quorum.waitUntil(() => node.voter?.describe().clusterId !== undefined);
      const answer = await quorum.request(quorum.node(2), { type: 'change-voters', change: { type: 'add', voter } });
      expect(answer).toMatchObject({ type: 'done' });
      await write();
    }
    await quorum.waitForAgreement();
    expect(quorum.counts()).toEqual([34, 34, 34, 34, 34]);
    for (const number of [3, 2]) {
      const node = quorum.node(number);
      const { directoryId: leaving } = node.voter ?? { directoryId: directoryId('0'.repeat(32)) };
      const change = { type: 'remove', voterId: voterId(number), directoryId: leaving } as const;
      expect(await quorum.request(quorum.node(1), { type: 'change-voters', change })).toMatchObject({ type: 'done' });
      node.process.crash();
      await write();
    }
    await quorum.waitUntil(() => quorum.countOn(quorum.node(5)) === 36);
    expect(
      quorum
        .node(5)
        .voter?.describe()
        .voters.map((voter) => voter.voterId),
    ).toEqual([1, 4, 5]);
  });
});

test('the committed log can be followed on any voter, from its log start', async () => {
  const quorum = await startedQuorum({ seed: 12 });
  const [follower] = followersOf(quorum, await quorum.waitForLeader());
  await quorum.count(follower, 'a');
  await quorum.waitForAgreement();
  const records = follower.voter?.records;
  let seen: readonly string[] = [];
  follower.process.run(() => {
    void records?.read(logIndex(1), 1024).then((read) => {
      if (read.ok) seen = read.value.map(({ index, payload }) => `${index} ${payload.type}`);
    });
  });
  await quorum.waitUntil(() => seen.length > 0);
  // The founding batch, the registration of the counter's broker, and the counter.
  expect(seen).toEqual(['1 no-op', '2 command', '3 command', '4 command']);
  expect(records?.lastIndex).toBe(4);
});

test('pauses of 250 ms on every voter cause no election in a minute of writes', async () => {
  const quorum = await startedQuorum({ seed: 13 });
  await quorum.waitForAgreement();
  const before = quorum.node(1).voter?.describe().term;
  for (let round = 0; round < 60; round += 1) {
    const paused = quorum.node(1 + (round % 3));
    const asked = quorum.node(1 + ((round + 1) % 3));
    paused.process.pause();
    await quorum.advance(250);
    paused.process.resume();
    await quorum.count(asked, `round ${round}`);
    await quorum.advance(700);
  }
  expect(quorum.voters.map(({ voter }) => voter?.describe().term)).toEqual([before, before, before]);
});
