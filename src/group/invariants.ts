/**
 * Checks the invariants of all groups. These checks read the complete state of all groups, so only tests and
 * simulations use them. The production code contains only assertions that need little time.
 */
import { assert } from '../base/assert.ts';
import type { MemberId } from '../base/ids.ts';
import type { ClassicState, GroupState } from './records.ts';
import { countMembers, type Group, type GroupTable } from './table.ts';
import { intersection, hasPartition, partitionsIn, difference } from './topics.ts';

export function assertGroupInvariants(table: GroupTable): void {
  table.checkComplete();
  for (const group of table.groups.values()) {
    assertOneOwner(group);
    assertEpochs(group);
    const { groupId, state } = group;
    const memberCount = countMembers(group);
    assert(
      (state?.emptySinceMs === undefined) === memberCount > 0,
      'G9: `emptySinceMs` must be set if and only if the group is empty',
      () => {
        return { groupId, facts: state, memberCount };
      },
    );
    if (state?.classic !== undefined) assertClassic(group, state.classic);
  }
}

/** Both states must come from the same group: if a group is deleted and created again, its epoch starts again at 0. */
export function assertEpochGrows(before: GroupState, after: GroupState): void {
  assert(after.epoch >= before.epoch, 'G4: a group epoch must never decrease', { before, after });
  const [earlier, later] = [before.classic, after.classic];
  if (before.epoch !== after.epoch || earlier?.phase !== 'stable' || later?.phase !== 'stable') return;
  // A static member that starts again keeps its assignment under a new member id.
  const assignments = ({ members }: ClassicState): readonly string[] =>
    Array.from(members.values(), ({ ownedAssignment }) => ownedAssignment.join()).sort();
  assert(
    earlier.protocol === later.protocol && assignments(earlier).join(' ') === assignments(later).join(' '),
    'G14: the protocol and the assignment must not change within a generation',
    { before, after },
  );
}

function assertClassic(
  { groupId, members }: Group,
  { phase, protocol, leader, members: classicMembers }: ClassicState,
): void {
  const facts = { groupId, phase, protocol, leader };
  assert(members.size === 0, 'G13: the members of a group must use one protocol', facts);
  assert(
    phase === 'preparing' || (leader !== undefined && classicMembers.has(leader)),
    'G14: the leader of a generation must be a member',
    facts,
  );
  const supportsProtocol = [...classicMembers.values()].every(({ protocols }) =>
    protocols.some(({ name }) => name === protocol),
  );
  assert(supportsProtocol, 'G14: all members must support the protocol of their generation', facts);
}

function assertOneOwner({ groupId, members }: Group): void {
  const all = [...members];
  all.forEach(([memberId, member], at) => {
    const state = (other: MemberId) => () => ({ groupId, memberId, other });
    for (const [other, { owned, target }] of all.slice(at + 1)) {
      assert(intersection(member.owned, owned).size === 0, 'G2: a partition must not have two owners', state(other));
      assert(
        intersection(member.target, target).size === 0,
        'G5: a partition must be in the target assignment of only one member',
        state(other),
      );
    }
    assert(
      difference(member.revoking, member.owned).size === 0,
      'G2: a member must own the partitions that it revokes',
      () => {
        return { groupId, memberId };
      },
    );
  });
}

function assertEpochs({ groupId, state, members }: Group): void {
  for (const [memberId, { epoch, owned }] of members) {
    assert(epoch <= (state?.epoch ?? 0), 'G4: the epoch of a member must not be higher than the epoch of its group', {
      groupId,
      memberId,
      epoch,
    });
    for (const [topicId, partition] of partitionsIn(owned)) {
      const sinceEpoch = owned.get(topicId)?.get(partition) ?? Infinity;
      assert(
        sinceEpoch <= epoch && hasPartition(owned, topicId, partition),
        'G3: the assignment epoch of a partition must not be higher than the epoch of the member that owns it',
        { groupId, memberId, sinceEpoch },
      );
    }
  }
}
