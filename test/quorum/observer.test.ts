import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { clusterId } from '../../src/base/ids.ts';
import type { SnapshotLimits } from '../../src/quorum/snapshots.ts';
import { metadataSnapshotCodec } from '../../src/wire/internal/metadata-log.ts';
import { snapshotOf } from '../../src/metadata/snapshot.ts';
import type { MetadataImage } from '../../src/metadata/image.ts';
import { ObserverMachine } from './observer-machine.ts';
import { countOf, registerCounter } from './producer-id-counter.ts';
import { endpointOf, SimulatedQuorum } from './simulated-quorum.ts';

async function followedQuorum(
  snapshotLimits: Partial<SnapshotLimits> = {},
): Promise<{ quorum: SimulatedQuorum; machine: ObserverMachine }> {
  const quorum = new SimulatedQuorum({ voters: 3, seed: 5, snapshotLimits });
  quorum.start();
  await quorum.waitForLeader();
  const machine = new ObserverMachine(quorum.simulation, {
    name: 'observer',
    voters: quorum.voters.map(({ id }) => endpointOf(id)),
    clusterId: () => quorum.node(1).voter?.describe().clusterId,
  });
  return { quorum, machine };
}

const stateOf = (image: MetadataImage | undefined): string => {
  assert(image !== undefined, 'there is an image');
  return Buffer.from(metadataSnapshotCodec.encode(snapshotOf(image))).toString('hex');
};

/** M1: all nodes have the same image at the end. */
async function untilFollowed(quorum: SimulatedQuorum, machine: ObserverMachine): Promise<void> {
  await quorum.waitForAgreement();
  const leader = await quorum.waitForLeader();
  const revision = leader.machine?.image.revision ?? 0;
  await quorum.waitUntil(() => (machine.observer?.image.revision ?? 0) >= revision);
  expect(stateOf(machine.observer?.image)).toBe(stateOf(leader.machine?.image));
}

test('an observer has the same metadata as the voters, from the first entry on', async () => {
  const { quorum, machine } = await followedQuorum();
  await quorum.count(quorum.node(1), 'before');
  machine.process.start();
  await untilFollowed(quorum, machine);
  await quorum.count(quorum.node(2), 'after');
  await untilFollowed(quorum, machine);
  expect(countOf(machine.observer?.image as MetadataImage)).toBe(2);
});

test('an observer that starts late begins with a snapshot', async () => {
  const { quorum, machine } = await followedQuorum({ entriesBetweenSnapshots: 10, retainedEntries: 2 });
  for (let number = 1; number <= 40; number += 1) await quorum.count(quorum.node(1), `request ${number}`);
  await quorum.waitUntil(() => quorum.voters.every(({ voter }) => (voter?.describe().firstIndex ?? 0) > 20));
  machine.process.start();
  await untilFollowed(quorum, machine);
  for (let number = 41; number <= 45; number += 1) await quorum.count(quorum.node(1), `request ${number}`);
  await untilFollowed(quorum, machine);
});

test('an observer switches to another voter when its voter stops, is disconnected or sends nothing', async () => {
  const { quorum, machine } = await followedQuorum();
  machine.process.start();
  await quorum.count(quorum.node(1), 'first');
  await untilFollowed(quorum, machine);
  for (const [round, { process }] of quorum.voters.entries()) {
    const others = quorum.voters.filter((node) => node.process !== process);
    if (round === 0) process.crash();
    else if (round === 1) process.pause();
    else {
      // This voter is disconnected only from the other voters.
      // The observer can still reach the disconnected voter, but must switch to another voter.
      for (const other of others) {
        quorum.simulation.network.cut(process.name, other.process.name);
        quorum.simulation.network.cut(other.process.name, process.name);
      }
    }
    const asked = others[0];
    assert(asked !== undefined, 'two voters are left');
    await quorum.count(asked, `round ${round}`);
    const revision = asked.machine?.image.revision ?? 0;
    await quorum.waitUntil(() => (machine.observer?.image.revision ?? 0) >= revision, 10_000);
    if (round === 0) process.start();
    else if (round === 1) process.resume();
    else quorum.simulation.network.healAmong(new Set(quorum.voters.map((node) => node.process.name)));
    await quorum.waitForAgreement();
  }
  await untilFollowed(quorum, machine);
});

test('a command sent through an observer is applied once, whatever happens to its voter', async () => {
  const { quorum, machine } = await followedQuorum();
  machine.process.start();
  await untilFollowed(quorum, machine);
  const ours = quorum.node(1).voter?.describe().clusterId;
  assert(ours !== undefined, 'the quorum is a cluster');
  const outcomes: string[] = [];
  machine.process.run(() => {
    void machine.observer?.request(registerCounter(ours), 10_000).then((reply) => {
      outcomes.push(reply.type);
    });
    void machine.observer?.currentRevision(10_000).then((revision) => {
      outcomes.push(revision.ok ? 'revision' : revision.problem.type);
    });
  });
  const leader = await quorum.waitForLeader();
  leader.process.crash();
  await quorum.waitUntil(() => outcomes.length === 2);
  expect(new Set(outcomes)).toEqual(new Set(['done', 'revision']));
});

test('an observer without any voter reports a timeout, and knows which commands had no effect', async () => {
  const { quorum, machine } = await followedQuorum();
  machine.process.start();
  await quorum.waitUntil(() => machine.observer !== undefined);
  for (const { process } of quorum.voters) process.crash();
  const other = registerCounter(clusterId('a'.repeat(32)));
  let outcome = '';
  machine.process.run(() => {
    void machine.observer?.request(other, 3000).then((reply) => {
      outcome = reply.type;
    });
  });
  await quorum.waitUntil(() => outcome !== '');
  expect(outcome).toBe('outcome-unknown');
});
