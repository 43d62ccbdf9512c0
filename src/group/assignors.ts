/**
 * The assignors of consumer groups: an assignor decides which member gets which partition. All assignors use
 * `AssignmentBuilder`.
 */
import { assert } from '../base/assert.ts';
import type { MemberId, TopicId } from '../base/ids.ts';
import { partitionsIn, type PartitionSet, type TopicInfo } from './topics.ts';

export interface Assignee {
  readonly memberId: MemberId;
  readonly instanceId: string | undefined;
  readonly rack: string | undefined;
  readonly topics: readonly TopicInfo[];
  readonly previous: PartitionSet;
}

interface MemberAssignment extends Assignee {
  readonly partitions: Map<TopicId, Set<number>>;
  count: number;
}

interface SubscribedTopic {
  readonly topic: TopicInfo;
  readonly subscribers: MemberAssignment[];
}

export type Assignor = (assignees: readonly Assignee[]) => ReadonlyMap<MemberId, PartitionSet>;

class AssignmentBuilder {
  /** The members are sorted by id, so that every coordinator computes the same assignment. */
  readonly members: readonly MemberAssignment[];
  readonly topics = new Map<TopicId, SubscribedTopic>();
  readonly #owners = new Map<TopicId, (MemberAssignment | undefined)[]>();

  constructor(assignees: readonly Assignee[]) {
    this.members = assignees
      .map((assignee): MemberAssignment => ({ ...assignee, partitions: new Map(), count: 0 }))
      .sort((left, right) => (left.memberId < right.memberId ? -1 : 1));
    for (const member of this.members) {
      for (const topic of member.topics) {
        const known = this.topics.get(topic.topicId);
        if (known === undefined) this.topics.set(topic.topicId, { topic, subscribers: [member] });
        else known.subscribers.push(member);
      }
    }
  }

  ownerOf(topicId: TopicId, partition: number): MemberAssignment | undefined {
    return this.#owners.get(topicId)?.[partition];
  }

  assign(topicId: TopicId, partition: number, member: MemberAssignment): void {
    const owners = this.#owners.get(topicId) ?? [];
    assert(owners[partition] === undefined, 'G5: a partition must be assigned to only one member', {
      topicId,
      partition,
    });
    owners[partition] = member;
    this.#owners.set(topicId, owners);
    const numbers = member.partitions.get(topicId) ?? new Set<number>();
    member.partitions.set(topicId, numbers.add(partition));
    member.count += 1;
  }

  unassign(topicId: TopicId, partition: number): void {
    const owners = this.#owners.get(topicId);
    const member = owners?.[partition];
    assert(owners !== undefined && member !== undefined, 'a partition must be assigned before it is unassigned', {
      topicId,
      partition,
    });
    owners[partition] = undefined;
    const numbers = member.partitions.get(topicId);
    numbers?.delete(partition);
    if (numbers?.size === 0) member.partitions.delete(topicId);
    member.count -= 1;
  }

  move(topicId: TopicId, partition: number, to: MemberAssignment): void {
    this.unassign(topicId, partition);
    this.assign(topicId, partition, to);
  }

  build(): ReadonlyMap<MemberId, PartitionSet> {
    return new Map(this.members.map(({ memberId, partitions }) => [memberId, partitions]));
  }
}

function leastLoaded(members: readonly MemberAssignment[]): MemberAssignment {
  return members.reduce((least, member) => (member.count < least.count ? member : least));
}

/**
 * Assigns the same number of partitions to each member if possible, and moves as few partitions as possible. When a
 * member joins, partitions move only to the new member.
 */
export const assignBalanced: Assignor = (assignees) => assignEvenly(assignees).build();

/**
 * Balances like `assignBalanced`, and then swaps partitions so that more members read from a replica in their own rack.
 * A swap never makes the assignment less balanced.
 */
export const assignByRack: Assignor = (assignees) => {
  const builder = assignEvenly(assignees);
  // A swap can make a better balance possible, so `balance` runs again.
  while (preferNearReplicas(builder)) while (balance(builder));
  return builder.build();
};

/**
 * Moves partitions to members that have a replica of the partition in their own rack. Returns false if no partition has
 * moved. Every move increases the number of partitions with a replica in their owner's rack. This number cannot exceed
 * the partition count, so the caller's loop always ends.
 */
function preferNearReplicas(builder: AssignmentBuilder): boolean {
  let hasMoved = false;
  for (const { topic, subscribers } of builder.topics.values())
    for (let partition = 0; partition < topic.partitionCount; partition += 1)
      if (moveToNearReplica(builder, { topic, subscribers }, partition)) hasMoved = true;
  return hasMoved;
}

function assignEvenly(assignees: readonly Assignee[]): AssignmentBuilder {
  const builder = new AssignmentBuilder(assignees);
  keepPrevious(builder);
  for (const [topicId, { topic, subscribers }] of builder.topics)
    for (let partition = 0; partition < topic.partitionCount; partition += 1)
      if (builder.ownerOf(topicId, partition) === undefined)
        builder.assign(topicId, partition, leastLoaded(subscribers));
  while (balance(builder));
  return builder;
}

function keepPrevious(builder: AssignmentBuilder): void {
  for (const member of builder.members) {
    const counts = new Map(member.topics.map(({ topicId, partitionCount }) => [topicId, partitionCount]));
    for (const [topicId, partition] of partitionsIn(member.previous))
      if (partition < (counts.get(topicId) ?? 0) && builder.ownerOf(topicId, partition) === undefined)
        builder.assign(topicId, partition, member);
  }
}

/** Moves one partition to a member with fewer partitions. Returns false if no move improves the balance. */
function balance(builder: AssignmentBuilder): boolean {
  const { count: least } = builder.members.length === 0 ? { count: 0 } : leastLoaded(builder.members);
  const fullest = builder.members
    .filter(({ count }) => count > least + 1)
    .sort((left, right) => right.count - left.count);
  for (const member of fullest) {
    for (const [topicId, numbers] of member.partitions) {
      const to = leastLoaded(builder.topics.get(topicId)?.subscribers ?? [member]);
      const partition = Math.max(...numbers);
      if (to.count + 1 >= member.count) continue;
      builder.move(topicId, partition, to);
      return true;
    }
  }
  return false;
}

/**
 * Gives a partition to a member that has a replica of the partition in its own rack. If this member has at least as
 * many partitions as the current owner, the two members swap partitions. The member gives away a partition with a
 * replica in its rack only if the receiver's rack also has a replica.
 */
function moveToNearReplica(
  builder: AssignmentBuilder,
  { topic, subscribers }: SubscribedTopic,
  partition: number,
): boolean {
  const { topicId } = topic;
  const owner = builder.ownerOf(topicId, partition);
  const racks = topic.racksOf(partition);
  if (owner === undefined || hasReplicaInRack(owner, racks)) return false;
  const nearerMembers = subscribers.filter((member) => hasReplicaInRack(member, racks));
  const free = nearerMembers.find((member) => member.count < owner.count);
  if (free !== undefined) {
    builder.move(topicId, partition, free);
    return true;
  }
  for (const member of nearerMembers) {
    for (const [otherId, other] of partitionsIn(member.partitions)) {
      const otherRacks = builder.topics.get(otherId)?.topic.racksOf(other) ?? [];
      const isSubscribed = owner.topics.some((subscribed) => subscribed.topicId === otherId);
      if (!isSubscribed || (hasReplicaInRack(member, otherRacks) && !hasReplicaInRack(owner, otherRacks))) continue;
      builder.unassign(otherId, other);
      builder.move(topicId, partition, member);
      builder.assign(otherId, other, owner);
      return true;
    }
  }
  return false;
}

function hasReplicaInRack({ rack }: MemberAssignment, racks: readonly string[]): boolean {
  return rack !== undefined && racks.includes(rack);
}

/**
 * If several topics have the same number of partitions, a member gets the same partition numbers of each topic. The
 * member can therefore combine records that have the same key in different topics. This assignor moves more partitions
 * than `assignBalanced`.
 */
export const assignRange: Assignor = (assignees) => {
  const builder = new AssignmentBuilder(assignees);
  // Members are sorted by instance id, so a static member keeps its position after a restart.
  const nameOf = ({ instanceId, memberId }: MemberAssignment): string => instanceId ?? memberId;
  for (const [topicId, { topic, subscribers }] of builder.topics) {
    const sorted = [...subscribers].sort((left, right) => (nameOf(left) < nameOf(right) ? -1 : 1));
    for (let partition = 0; partition < topic.partitionCount; partition += 1) {
      const member = sorted[positionOf(partition, topic.partitionCount, sorted.length)];
      if (member !== undefined) builder.assign(topicId, partition, member);
    }
  }
  return builder.build();
};

/**
 * Returns the position of the member that gets the partition, in the sorted list of members. If the partitions cannot
 * be divided evenly, the first members in the list get one extra partition.
 */
function positionOf(partition: number, partitionCount: number, members: number): number {
  const share = Math.floor(partitionCount / members);
  const largerShares = partitionCount % members;
  const inLargerShares = largerShares * (share + 1);
  return partition < inLargerShares
    ? Math.floor(partition / (share + 1))
    : largerShares + Math.floor((partition - inLargerShares) / share);
}
