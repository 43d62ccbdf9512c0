import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { groupEpoch, memberId, type MemberId, type TopicId } from '../../src/base/ids.ts';
import type {
  ClassicGeneration,
  GroupAnswer,
  GroupCommand,
  GroupRefusal,
  JoinClassic,
  SyncClassic,
} from '../../src/group/commands.ts';
import { groupLimits } from '../../src/group/records.ts';
import { partitionSetOf } from '../../src/group/topics.ts';
import { joinRequest } from './classic-member.ts';
import {
  billing,
  CoordinatorHarness,
  heartbeat,
  orders,
  returns,
  spec,
  toCommit,
  topicsWith,
} from './coordinator-harness.ts';

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));

/** The coordinator of one classic group, with the requests of its members. */
class ClassicHarness extends CoordinatorHarness {
  join(name: string, more: Partial<JoinClassic> = {}): number {
    return this.call(joinRequest(name, more));
  }

  rejoin(name: string, more: Partial<JoinClassic> = {}): number {
    return this.join(name, { memberId: memberId(name), ...more });
  }

  sync({ memberId: id, generation }: ClassicGeneration, assignments: Record<string, string> = {}): number {
    const ownedAssignments = new Map(
      Object.entries(assignments).map(([name, text]): [MemberId, Uint8Array] => [memberId(name), bytes(text)]),
    );
    return this.call({ ...syncRequest(id, generation), ownedAssignments });
  }

  /** Creates a group that members a and b have joined. The leader a has assigned `for a` to a and `for b` to b. */
  stable(more: Partial<JoinClassic> = {}): ClassicGeneration {
    const first = this.generationOf(this.join('a', more));
    this.sync(first, {});
    const calls = [this.join('b', more), this.rejoin('a', more)];
    const [follower, leader] = calls.map((call) => this.generationOf(call));
    assert(follower !== undefined && leader !== undefined, 'both members have joined');
    this.sync(follower);
    this.sync(leader, { a: 'for a', b: 'for b' });
    return leader;
  }

  heartbeatOf(name: string, generation: number): GroupRefusal['type'] | GroupAnswer['type'] {
    const member = { memberId: memberId(name), generation: groupEpoch(generation), instanceId: undefined };
    return this.resultOf(this.call({ type: 'classic-heartbeat', groupId: billing, ...member }));
  }

  commitOf(name: string, generation: number): GroupRefusal['type'] | GroupAnswer['type'] {
    const member = { memberId: memberId(name), epoch: groupEpoch(generation) };
    return this.resultOf(this.call({ type: 'commit-offsets', groupId: billing, member, offsets: [toCommit(0, 5)] }));
  }

  resultOf(callId: number): GroupRefusal['type'] | GroupAnswer['type'] {
    const outcome = this.outcomes.get(callId);
    if (outcome?.type === 'refused') return outcome.problem.type;
    assert(outcome?.type === 'done', 'the coordinator has answered', { outcome });
    return outcome.answer.type;
  }

  generationOf(callId: number): ClassicGeneration {
    const outcome = this.outcomes.get(callId);
    assert(outcome?.type === 'done' && outcome.answer.type === 'classic-generation', 'the member has joined', {
      outcome,
    });
    return outcome.answer;
  }

  assignmentOf(callId: number): string {
    const outcome = this.outcomes.get(callId);
    assert(outcome?.type === 'done' && outcome.answer.type === 'classic-assignment', 'the member has an assignment', {
      outcome,
    });
    return Buffer.from(outcome.answer.ownedAssignment).toString();
  }
}

function syncRequest(id: MemberId, generation: number): SyncClassic {
  const member = { memberId: id, generation: groupEpoch(generation), instanceId: undefined };
  const protocol = { protocolType: undefined, protocol: undefined };
  return { type: 'sync-classic', groupId: billing, ...member, ...protocol, ownedAssignments: new Map() };
}

test('the leader gets all members with their metadata, and every member gets the assignment of the leader', () => {
  const group = new ClassicHarness();
  const first = group.generationOf(group.join('a'));
  expect(first).toMatchObject({ generation: 1, leader: 'a', protocol: 'range' });
  expect(group.assignmentOf(group.sync(first, { a: 'all' }))).toBe('all');

  const joining = group.join('b');
  expect(group.outcomes.has(joining), 'b waits for a').toBe(false);
  expect(group.heartbeatOf('a', 1)).toBe('rebalance-in-progress');
  const leader = group.generationOf(group.rejoin('a'));
  const follower = group.generationOf(joining);
  expect(leader.members.map((member) => member.memberId).sort()).toEqual(['a', 'b']);
  expect(follower).toMatchObject({ generation: 2, leader: 'a', members: [] });

  const waiting = group.sync(follower);
  expect(group.outcomes.has(waiting), 'b waits for the leader').toBe(false);
  expect(group.assignmentOf(group.sync(leader, { a: 'one', b: 'two' }))).toBe('one');
  expect(group.assignmentOf(waiting)).toBe('two');
  expect(group.heartbeatOf('b', 2)).toBe('classic-alive');
});

test('a member gets no generation and no assignment before they are in the log', () => {
  const group = new ClassicHarness();
  group.commitsAtOnce = false;
  const joining = group.join('a');
  expect(group.outcomes.has(joining)).toBe(false);
  group.commitWrite();
  const generation = group.generationOf(joining);
  const syncing = group.sync(generation, { a: 'all' });
  expect(group.outcomes.has(syncing), 'G6: the assignment is not in the log').toBe(false);
  group.commitWrite();
  expect(group.assignmentOf(syncing)).toBe('all');
});

test('the next coordinator continues with the same generation and the same assignment', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable();
  group.replaceCoordinator();
  expect(group.heartbeatOf('a', generation)).toBe('classic-alive');
  expect(group.assignmentOf(group.call(syncRequest(memberId('b'), generation)))).toBe('for b');
  expect(group.commitOf('b', generation)).toBe('committed');
});

test('the next coordinator lets the leader complete a rebalance', () => {
  const group = new ClassicHarness();
  const joined = group.generationOf(group.join('a'));
  group.replaceCoordinator();
  expect(group.assignmentOf(group.sync(joined, { a: 'all' }))).toBe('all');
});

test('after a member has left, the next coordinator also asks the others to join again', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable();
  group.call({
    type: 'leave-classic',
    groupId: billing,
    members: [{ memberId: memberId('b'), instanceId: undefined }],
  });
  group.replaceCoordinator();
  expect(group.heartbeatOf('a', generation)).toBe('rebalance-in-progress');
  expect(group.generationOf(group.rejoin('a')).members).toHaveLength(1);
});

test('G3: a member commits in its own generation, but not between JoinGroup and the assignment', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable();
  expect(group.commitOf('b', generation)).toBe('committed');
  expect(group.commitOf('b', generation - 1)).toBe('illegal-generation');
  expect(group.commitOf('c', generation)).toBe('unknown-member');

  group.rejoin('a');
  expect(group.commitOf('b', generation), 'b has not joined again').toBe('committed');
  group.rejoin('b');
  expect(group.commitOf('b', generation)).toBe('illegal-generation');
  expect(group.commitOf('b', generation + 1)).toBe('rebalance-in-progress');
});

test('members that do not join again within the rebalance timeout lose their membership', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable({ rebalanceMs: 5_000 });
  const joining = group.rejoin('a', { rebalanceMs: 5_000 });
  for (let second = 0; second < 5; second += 1) {
    group.advance(1_000);
    group.heartbeatOf('b', generation);
  }
  expect(group.generationOf(joining).members).toHaveLength(1);
  expect(group.heartbeatOf('b', generation)).toBe('unknown-member');
});

test('a leader that sends heartbeats but no assignment loses its membership', () => {
  const group = new ClassicHarness();
  const calls = [group.join('a', { initialDelayMs: 250 }), group.join('b', { initialDelayMs: 250 })];
  group.advance(500);
  const [leader, follower] = calls.map((call) => group.generationOf(call));
  assert(leader !== undefined && follower !== undefined, 'both members have joined');
  const waiting = group.sync(follower);
  for (let second = 0; second < 13; second += 1) {
    group.heartbeatOf('a', leader.generation);
    group.advance(1_000);
  }
  expect(group.resultOf(waiting)).toBe('rebalance-in-progress');
  expect(group.generationOf(group.rejoin('b'))).toMatchObject({ leader: 'b' });
});

test('G12: a member without heartbeats loses its membership, and a waiting member keeps it', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable({ rebalanceMs: 60_000 });
  const joining = group.rejoin('a');
  group.advance(10_500);
  expect(group.generationOf(joining)).toMatchObject({ generation: generation + 1 });
  expect(group.heartbeatOf('b', generation)).toBe('unknown-member');
});

test('an empty group waits for more members before its first generation', () => {
  const group = new ClassicHarness();
  const first = group.join('a', { initialDelayMs: 1_000 });
  group.advance(750);
  const second = group.join('b', { initialDelayMs: 1_000 });
  group.advance(750);
  expect(group.outcomes.has(first), 'b has extended the delay').toBe(false);
  group.advance(250);
  expect(group.generationOf(first)).toMatchObject({ generation: 1, members: [{}, {}] });
  expect(group.generationOf(second)).toMatchObject({ generation: 1 });
});

test('a new member first gets an id, and only joins with this id', () => {
  const group = new ClassicHarness();
  const refusal = group.outcomes.get(group.join('a', { joinsWithId: true }));
  expect(refusal).toEqual({ type: 'refused', problem: { type: 'member-id-required', memberId: 'a' } });
  expect(group.table.groups.size, 'nothing is stored').toBe(0);
  expect(group.resultOf(group.rejoin('b', { joinsWithId: true }))).toBe('unknown-member');
  expect(group.generationOf(group.rejoin('a', { joinsWithId: true }))).toMatchObject({ memberId: 'a' });
});

test('G15: a static member that starts again keeps its assignment without a rebalance', () => {
  const group = new ClassicHarness();
  const first = group.generationOf(group.join('a', { instanceId: 'till' }));
  group.sync(first, { a: 'all' });
  const again = group.generationOf(group.join('a2', { instanceId: 'till' }));
  expect(again).toMatchObject({ generation: first.generation, leader: 'a2', isAssigned: true, members: [{}] });
  expect(group.assignmentOf(group.sync(again))).toBe('all');

  const stale = { ...syncRequest(memberId('a'), first.generation), instanceId: 'till' };
  expect(group.resultOf(group.call(stale)), 'the earlier process').toBe('fenced-instance');
  const older = group.generationOf(group.join('a3', { instanceId: 'till', canSkipAssignment: false }));
  expect(older, 'an older client must not assign partitions').toMatchObject({ leader: 'a2', members: [] });
});

test('a follower that repeats JoinGroup gets the same generation, and the leader starts a rebalance', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable();
  expect(group.generationOf(group.rejoin('b'))).toMatchObject({ generation });
  expect(group.heartbeatOf('b', generation)).toBe('classic-alive');
  group.rejoin('a');
  expect(group.heartbeatOf('b', generation)).toBe('rebalance-in-progress');
});

test('the members get the protocol that all of them support and most of them prefer', () => {
  const group = new ClassicHarness();
  const protocolsOf = (...names: string[]) => ({
    protocols: names.map((name) => ({ name, ownedMetadata: bytes(name) })),
    initialDelayMs: 250,
  });
  const joining = group.join('a', protocolsOf('sticky', 'range', 'own'));
  group.join('b', protocolsOf('range', 'sticky'));
  group.join('c', protocolsOf('range', 'sticky'));
  expect(group.resultOf(group.join('d', protocolsOf('own')))).toBe('inconsistent-protocol');
  expect(group.resultOf(group.join('e', { protocolType: 'connect' }))).toBe('inconsistent-protocol');
  group.advance(500);
  const { protocol, members } = group.generationOf(joining);
  expect(protocol).toBe('range');
  expect(members.map(({ ownedMetadata }) => Buffer.from(ownedMetadata).toString())).toEqual([
    'range',
    'range',
    'range',
  ]);
});

test('G13: a group has members of one protocol, and changes the protocol while it is empty', () => {
  const group = new ClassicHarness();
  const { generation } = group.generationOf(group.join('a'));
  const joining = heartbeat('x', 0, { spec: spec() });
  expect(group.resultOf(group.call(joining))).toBe('other-protocol');
  const leave = (name: string): GroupCommand => {
    return { type: 'leave-classic', groupId: billing, members: [{ memberId: memberId(name), instanceId: undefined }] };
  };
  group.call(leave('a'));
  const { epoch } = group.heartbeat('x', 0);
  expect(epoch, 'G4: the epoch of the group grows').toBeGreaterThan(generation);
  expect(group.resultOf(group.join('a'))).toBe('other-protocol');
  group.call({ type: 'leave', groupId: billing, memberId: memberId('x') });
  expect(group.generationOf(group.join('a')).generation).toBeGreaterThan(epoch);
});

test('offsets of a group with classic members are deleted only for topics that no consumer reads', () => {
  const subscription = [0, 0, 0, 0, 0, 1, 0, 6, ...Buffer.from('orders'), 255, 255, 255, 255];
  const protocols = [{ name: 'range', ownedMetadata: Uint8Array.from(subscription) }];
  const removeFrom = (topicId: TopicId, more: Partial<JoinClassic>): string => {
    const group = new ClassicHarness();
    group.step({ type: 'topics', topics: topicsWith({ orders: 1, returns: 1 }) });
    group.stable(more);
    const partitions = partitionSetOf([[topicId, 0]]);
    return group.resultOf(group.call({ type: 'delete-offsets', groupId: billing, partitions }));
  };
  expect(removeFrom(orders, { protocols })).toBe('topic-subscribed');
  expect(removeFrom(returns, { protocols })).toBe('deleted');
  expect(removeFrom(returns, {}), 'an unreadable subscription').toBe('topic-subscribed');
  expect(removeFrom(returns, { protocols, protocolType: 'connect' })).toBe('group-active');
});

test('a group with classic members cannot be deleted, and a forced reset removes the members', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable();
  const outside = { type: 'commit-offsets', groupId: billing, member: undefined, offsets: [toCommit(0, 1)] } as const;
  expect(group.resultOf(group.call(outside))).toBe('group-active');
  expect(group.resultOf(group.call({ type: 'delete-group', groupId: billing }))).toBe('group-active');
  const reset = { type: 'reset-offsets', groupId: billing, offsets: [toCommit(0, 1)], force: true } as const;
  expect(group.callAndExpectAnswer(reset)).toMatchObject({ answer: { membersFenced: 2 } });
  expect(group.heartbeatOf('a', generation)).toBe('unknown-member');
  expect(group.resultOf(group.call(outside))).toBe('committed');
});

test('a rejected write leaves the group in its previous generation', () => {
  const group = new ClassicHarness();
  const { generation } = group.stable();
  group.commitsAtOnce = false;
  const calls = [group.rejoin('a'), group.rejoin('b')];
  group.rejectWrite();
  expect(calls.map((call) => group.outcomes.get(call)?.type)).toEqual(['not-written', 'not-written']);
  expect(group.heartbeatOf('a', generation)).toBe('classic-alive');
});

test('a member whose metadata would not fit into the group record cannot join', () => {
  const limits = { ...groupLimits, classicBytesMax: 1_000 };
  const group = new ClassicHarness({ topics: topicsWith({ orders: 1 }), limits });
  const large = [{ name: 'range', ownedMetadata: new Uint8Array(1_000) }];
  expect(group.resultOf(group.join('a', { protocols: large }))).toBe('limit-reached');
  const empty = Array.from({ length: 500 }, () => ({ name: '', ownedMetadata: new Uint8Array(0) }));
  expect(group.resultOf(group.join('a', { protocols: empty }))).toBe('limit-reached');
  const joined = group.generationOf(group.join('a'));
  expect(group.resultOf(group.sync(joined, { a: 'x'.repeat(1_001) }))).toBe('limit-reached');
});
