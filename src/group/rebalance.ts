/**
 * Rebalancing as in KIP-848: a change of members or topics starts a new epoch with new target assignments. A member
 * gets a new partition only after the previous owner has confirmed the revocation in a heartbeat (G2).
 */
import { assert } from '../base/assert.ts';
import { groupEpoch, type GroupEpoch, type GroupId, type MemberId, type TopicId } from '../base/ids.ts';
import { assignBalanced, assignByRack, assignRange, type Assignor } from './assignors.ts';
import type { AssignorName, GroupState, MemberState, OwnedPartitions } from './records.ts';
import type { GroupEdit, Group } from './table.ts';
import {
  areEqual,
  difference,
  hasPartition,
  intersection,
  matchTopics,
  partitionsIn,
  type PartitionSet,
  type TopicInfo,
  type TopicsView,
} from './topics.ts';

const assignors: Readonly<Record<AssignorName, Assignor>> = {
  balanced: assignBalanced,
  range: assignRange,
  rack: assignByRack,
};

export interface RebalanceContext {
  readonly topics: TopicsView;
  readonly wallMs: number;
}

export function rebalance(edit: GroupEdit, groupId: GroupId, context: RebalanceContext): void {
  const group = existingGroup(edit, groupId);
  startEpoch(edit, group, { targets: computeTargets(group, context), wallMs: context.wallMs });
}

export function rebalanceIfNeeded(edit: GroupEdit, groupId: GroupId, context: RebalanceContext): void {
  const group = existingGroup(edit, groupId);
  const targets = computeTargets(group, context);
  const isSame = [...group.members].every(([id, { target }]) => areEqual(target, targets.get(id) ?? new Map()));
  if (!isSame) startEpoch(edit, group, { targets, wallMs: context.wallMs });
}

function computeTargets({ state, members }: Group, { topics }: RebalanceContext): ReadonlyMap<MemberId, PartitionSet> {
  const assignor = assignors[state?.assignor ?? 'balanced'];
  // Caches the topics of each subscription. Most members have the same subscription, and comparing a pattern with every
  // topic name is slow.
  const matches = new Map<string, readonly TopicInfo[]>();
  return assignor(
    Array.from(members, ([memberId, { instanceId, rack, target, topics: subscription }]) => {
      const key = JSON.stringify(subscription);
      const matched = matches.get(key) ?? matchTopics(topics, subscription);
      matches.set(key, matched);
      return { memberId, instanceId, rack, topics: matched, previous: target };
    }),
  );
}

function startEpoch(
  edit: GroupEdit,
  { groupId, state, members }: Group,
  { targets, wallMs }: { targets: ReadonlyMap<MemberId, PartitionSet>; wallMs: number },
): void {
  const next: GroupState = {
    epoch: groupEpoch((state?.epoch ?? 0) + 1),
    assignor: state?.assignor ?? 'balanced',
    emptySinceMs: members.size > 0 ? undefined : (state?.emptySinceMs ?? wallMs),
  };
  edit.put({ type: 'group', groupId, value: next });
  for (const [memberId, member] of members) {
    const target = targets.get(memberId);
    assert(target !== undefined, 'G5: every member must have a target assignment', () => ({ groupId, memberId }));
    if (!areEqual(member.target, target)) edit.put({ type: 'member', groupId, memberId, value: { ...member, target } });
  }
}

/**
 * Removes the revoked partitions from the member. `reported` contains all partitions that the member still processes.
 * The member must have sent this list in the epoch in which the coordinator requested the revocation.
 */
export function acknowledgeRevocation(
  edit: GroupEdit,
  { groupId, memberId }: { groupId: GroupId; memberId: MemberId },
  reported: PartitionSet | undefined,
): void {
  if (reported === undefined) return;
  const member = existingMember(edit, groupId, memberId);
  const released = difference(member.revoking, reported);
  if (released.size === 0) return;
  const owned = withoutOwned(member.owned, released);
  const revoking = difference(member.revoking, released);
  edit.put({ type: 'member', groupId, memberId, value: { ...member, owned, revoking } });
}

export function reconcile(edit: GroupEdit, groupId: GroupId, memberId: MemberId): void {
  const group = existingGroup(edit, groupId);
  const member = existingMember(edit, groupId, memberId);
  if (member.revoking.size > 0) return;
  const epoch = group.state?.epoch ?? member.epoch;
  const revoking = difference(member.owned, member.target);
  if (revoking.size > 0) {
    // Each revocation uses a new epoch, so that the coordinator cannot mistake an earlier heartbeat for the
    // confirmation of this revocation.
    assert(
      epoch > member.epoch,
      'G4: the epoch that revokes a partition must be higher than the epoch that assigned it',
      () => {
        return { groupId, memberId, epoch, memberEpoch: member.epoch };
      },
    );
    edit.put({ type: 'member', groupId, memberId, value: { ...member, epoch, revoking } });
    return;
  }
  const free = withoutOwner(group, memberId, difference(member.target, member.owned));
  if (free.size === 0) return;
  const owned = withOwned(member.owned, free, epoch);
  edit.put({ type: 'member', groupId, memberId, value: { ...member, epoch, owned } });
}

export function assignedPartitions({ owned, revoking }: MemberState): PartitionSet {
  return revoking.size === 0 ? owned : difference(owned, revoking);
}

export function hasReachedTarget({ owned, revoking, target }: MemberState): boolean {
  return revoking.size === 0 && areEqual(owned, target);
}

function withoutOwner({ members }: Group, memberId: MemberId, subscription: PartitionSet): PartitionSet {
  let free = subscription;
  for (const [other, { owned }] of members) {
    if (free.size === 0) break;
    if (other !== memberId && intersection(free, owned).size > 0) free = difference(free, owned);
  }
  return free;
}

function withOwned(owned: OwnedPartitions, added: PartitionSet, epoch: GroupEpoch): OwnedPartitions {
  const all = new Map<TopicId, Map<number, GroupEpoch>>();
  for (const [topicId, numbers] of owned) all.set(topicId, new Map(numbers));
  for (const [topicId, partition] of partitionsIn(added)) {
    const numbers = all.get(topicId) ?? new Map<number, GroupEpoch>();
    assert(!numbers.has(partition), 'G2: a member must not get a partition that it already owns', {
      topicId,
      partition,
    });
    all.set(topicId, numbers.set(partition, epoch));
  }
  return all;
}

export function withoutOwned(owned: OwnedPartitions, released: PartitionSet): OwnedPartitions {
  const remaining = new Map<TopicId, Map<number, GroupEpoch>>();
  for (const [topicId, numbers] of owned) {
    const keptNumbers = new Map([...numbers].filter(([partition]) => !hasPartition(released, topicId, partition)));
    if (keptNumbers.size > 0) remaining.set(topicId, keptNumbers);
  }
  return remaining;
}

function existingGroup({ table }: GroupEdit, groupId: GroupId): Group {
  const group = table.get(groupId);
  assert(group !== undefined, 'only an existing group may be rebalanced', { groupId });
  return group;
}

function existingMember(edit: GroupEdit, groupId: GroupId, memberId: MemberId): MemberState {
  const member = edit.table.get(groupId)?.members.get(memberId);
  assert(member !== undefined, 'only a member may own partitions', { groupId, memberId });
  return member;
}
