/**
 * Tests of the limits for the total size of all groups of a coordinator.
 */
import { expect, test } from 'vitest';
import { groupEpoch, groupId, memberId, producerId } from '../../src/base/ids.ts';
import { groupProblem } from '../../src/api/group/problems.ts';
import { answerOf } from '../../src/kafka/group-calls.ts';
import { limitReached, type GroupCommand, type OffsetToCommit } from '../../src/group/commands.ts';
import { groupLimits } from '../../src/group/records.ts';
import { GroupEdit, GroupTable } from '../../src/group/table.ts';
import { joinRequest } from './classic-member.ts';
import { billing, CoordinatorHarness, heartbeat, spec, toCommit, topicsWith } from './coordinator-harness.ts';

const other = groupId('other');
const noted = (partition: number, length: number) => ({ ...toCommit(partition, 1), note: 'x'.repeat(length) });
const commit = (offsets: readonly OffsetToCommit[], id = other) =>
  ({ type: 'commit-offsets', groupId: id, member: undefined, offsets }) as const;
const join = (name: string, topics = ['orders']) => heartbeat(name, 0, { spec: spec({ topics }) });

class SmallCoordinator extends CoordinatorHarness {
  constructor(stateBytesMax: number) {
    const limits = { ...groupLimits, newStateBytesMax: 8_000, stateBytesMax };
    super({ topics: topicsWith({ orders: 4, events: 4 }), limits });
  }

  /** Commits an offset that needs more than 8,000 bytes. */
  fill(): void {
    expect(this.send(commit([noted(0, 4_000)]))).toBe('done');
  }

  /** Returns `done`, or the reason for the refusal. For a limit, the reason is the name of the limit. */
  send(command: GroupCommand): string {
    const outcome = this.callAndExpectAnswer(command);
    if (outcome.type !== 'refused') return outcome.type;
    return outcome.problem.type === 'limit-reached' ? outcome.problem.limit : outcome.problem.type;
  }

  commitInTransaction(id = other): string {
    const producer = { producerId: producerId(7), producerEpoch: 0, verified: undefined };
    const command = { ...commit([noted(0, 0)], id), type: 'commit-in-transaction', ...producer } as const;
    const first = this.callAndExpectAnswer(command);
    if (first.type !== 'refused' || first.problem.type !== 'unverified-transaction') return this.send(command);
    return this.send({ ...command, verified: { verification: first.problem.verification, transaction: 1 } });
  }
}

test('a full coordinator rejects new groups, members and offsets until a group is deleted', () => {
  const harness = new SmallCoordinator(8_000);
  harness.fill();
  harness.replaceCoordinator();
  const growing: readonly GroupCommand[] = [
    commit([noted(1, 0)]),
    commit([noted(0, 4_001)]),
    { type: 'reset-offsets', groupId: other, offsets: [noted(1, 0)], force: true },
    { ...join('a'), groupId: other },
    { ...joinRequest('a'), groupId: other },
  ];
  for (const command of growing) expect(harness.send(command)).toBe('stateBytesMax');
  for (const command of [commit([noted(0, 0)], billing), join('a'), joinRequest('a')])
    expect(harness.send(command)).toBe('newStateBytesMax');
  expect(harness.commitInTransaction(billing)).toBe('newStateBytesMax');
  expect(harness.send({ type: 'delete-group', groupId: other })).toBe('done');
  expect(harness.send(join('a'))).toBe('done');
});

test('a member of a full coordinator can send heartbeats, replace its offsets, join again and leave', () => {
  const harness = new SmallCoordinator(8_000);
  const member = { memberId: memberId('a'), epoch: groupEpoch(1) };
  const commitOfMember = { ...commit([noted(0, 10)], billing), member };
  expect([harness.send(join('a')), harness.send(commitOfMember)]).toEqual(['done', 'done']);
  harness.fill();
  expect(harness.send(heartbeat('a', 1, { spec: spec() }))).toBe('done');
  expect(harness.send(commitOfMember)).toBe('done');
  expect(harness.send(heartbeat('a', 1, { spec: spec({ topics: ['*'] }) }))).toBe('stateBytesMax');
  expect(harness.send(join('a', ['orders', 'events']))).toBe('stateBytesMax');
  expect(harness.commitInTransaction()).toBe('stateBytesMax');
  expect(harness.send(join('a'))).toBe('done');
  expect(harness.send({ type: 'leave', groupId: billing, memberId: member.memberId })).toBe('done');
});

test('existing groups can use the reserve for members, offsets, subscriptions and transactions', () => {
  const harness = new SmallCoordinator(100_000);
  harness.send(join('a'));
  harness.fill();
  expect(harness.send(heartbeat('a', 1, { spec: spec({ topics: ['*'] }) }))).toBe('done');
  expect(harness.commitInTransaction()).toBe('done');
  expect([harness.send(join('b')), harness.send(commit([noted(1, 10)]))]).toEqual(['done', 'done']);
});

test.each([
  [100_000, 'done'],
  [8_000, 'stateBytesMax'],
])('with a limit of %i bytes, the rebalance of a classic group has the result %s', (stateBytesMax, result) => {
  const harness = new SmallCoordinator(stateBytesMax);
  const joined = harness.callAndExpectAnswer(joinRequest('a'));
  if (joined.type !== 'done' || joined.answer.type !== 'classic-generation') throw new Error(joined.type);
  const { memberId: id, generation } = joined.answer;
  harness.fill();
  expect(harness.send(joinRequest('a', { memberId: id }))).toBe('done');
  const sync = { type: 'sync-classic', groupId: billing, memberId: id, generation, instanceId: undefined } as const;
  const ownedAssignments = new Map([[id, new Uint8Array(100)]]);
  expect(harness.send({ ...sync, protocolType: undefined, protocol: undefined, ownedAssignments })).toBe(result);
  const protocols = [{ name: 'range', ownedMetadata: new Uint8Array(1_000) }];
  expect(harness.send(joinRequest('a', { memberId: id, protocols }))).toBe(result);
});

test('the size of the table returns to zero when all changes are reverted', () => {
  const harness = new SmallCoordinator(100_000);
  harness.send(join('a'));
  harness.fill();
  harness.commitInTransaction();
  const edit = new GroupEdit(new GroupTable());
  for (const record of harness.log.flat()) edit.put(record);
  expect(edit.table.sizeBytes).toBeGreaterThan(8_000);
  edit.rollBack();
  expect(edit.table.sizeBytes).toBe(0);
});

test('both APIs have a suitable error for a full coordinator', () => {
  const outcome = { type: 'refused', problem: limitReached(groupLimits, 'newStateBytesMax') } as const;
  expect(groupProblem(billing, outcome).message).toContain('delete unused groups');
  expect(answerOf(outcome, 'committed')).toMatchObject({ problem: { code: 28 } });
  expect(answerOf(outcome, 'classic-generation')).toMatchObject({ problem: { code: 81 } });
});
