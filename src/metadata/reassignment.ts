/**
 * Reassigns the replicas of a partition to other brokers. A reassignment first adds empty replicas, which copy the log
 * of the leader. When all added replicas are in sync, one record ends the reassignment. This record removes the
 * replicas that are not in the target.
 */
import { assert } from '../base/assert.ts';
import type { BrokerId, TopicId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Assignment } from './commands.ts';
import type { MetadataImage, PartitionImage, Reassignment } from './image.ts';
import {
  inSyncNeeded,
  inSyncNeededFor,
  mayLead,
  originalReplicas,
  placeReplica,
  targetOf,
  type PartitionChange,
} from './leader-election.ts';
import { metadataLimits } from './limits.ts';
import { addReplicas, type Candidate } from './placement.ts';

export type ReassignmentObstacle =
  | { readonly type: 'recovering' }
  | { readonly type: 'not-in-sync'; readonly brokerIds: readonly BrokerId[] }
  | { readonly type: 'too-few-in-sync'; readonly inSync: number; readonly needed: number }
  | { readonly type: 'no-leader' };

/** Returns the reason why the reassignment cannot complete yet, or undefined if it can complete (E5). */
export function findReassignmentObstacle(
  image: MetadataImage,
  topicId: TopicId,
  partition: PartitionImage,
  { target, adding }: Reassignment,
): ReassignmentObstacle | undefined {
  const { replicas, inSync, recovery } = partition;
  const missing = adding.filter((brokerId) => !inSync.includes(brokerId));
  if (missing.length > 0) return { type: 'not-in-sync', brokerIds: missing };
  const remaining = inSync.filter((brokerId) => target.includes(brokerId));
  const needed = inSyncNeededFor(image, topicId, target.length);
  const removesReplicas = replicas.length > target.length;
  // If too few replicas are in sync, a reassignment can complete only if both conditions are true: it removes no
  // replica, and it does not raise the required number of in-sync replicas. A reassignment that an operator has
  // cancelled meets both conditions.
  if (remaining.length < needed && (removesReplicas || needed > inSyncNeeded(image, topicId, partition)))
    return { type: 'too-few-in-sync', inSync: remaining.length, needed };
  if (!removesReplicas) return undefined;
  if (recovery === 'recovering') return { type: 'recovering' };
  return findLeaderIn(image, partition, target) === undefined ? { type: 'no-leader' } : undefined;
}

function findLeaderIn(
  image: MetadataImage,
  partition: PartitionImage,
  target: readonly BrokerId[],
): BrokerId | undefined {
  const { leader, inSync } = partition;
  if (leader !== undefined && target.includes(leader)) return leader;
  return target.find((brokerId) => inSync.includes(brokerId) && mayLead(image, partition, brokerId));
}

export function completeReassignment(
  image: MetadataImage,
  topicId: TopicId,
  partition: PartitionImage,
): PartitionChange | undefined {
  const { replicas, reassignment, inSync, eligible, failed, leader: before } = partition;
  if (reassignment === undefined) return undefined;
  if (findReassignmentObstacle(image, topicId, partition, reassignment) !== undefined) return undefined;
  const { target } = reassignment;
  const isInTarget = (brokerId: BrokerId): boolean => target.includes(brokerId);
  const remaining = target.filter((brokerId) => inSync.includes(brokerId));
  assert(remaining.length > 0, 'E1: a partition must have an in-sync replica after its reassignment', () => ({
    partition,
  }));
  const leader = replicas.length > target.length ? findLeaderIn(image, partition, target) : before;
  return {
    replicas: target.flatMap((brokerId) => replicas.find((replica) => replica.brokerId === brokerId) ?? []),
    reassignment: 'none',
    inSync: remaining,
    eligible: remaining.length >= inSyncNeededFor(image, topicId, target.length) ? [] : eligible.filter(isInTarget),
    failed: failed.filter(isInTarget),
    ...(leader !== undefined && leader !== before && { leader }),
  };
}

/**
 * Returns the change that starts a reassignment, or gives a new target to the reassignment in progress. The change
 * immediately removes any added replicas that are not in the new target. Returns undefined if the partition already has
 * this target. If the partition cannot be reassigned, the function returns the reason.
 */
export function reassign(
  image: MetadataImage,
  {
    topicId,
    number,
    partition,
  }: { readonly topicId: TopicId; readonly number: number; readonly partition: PartitionImage },
  target: Assignment,
): Result<PartitionChange | undefined, string> {
  const problem = findTargetProblem(image, target);
  if (problem !== undefined) return refused(problem);
  if (areEqual(target, targetOf(partition))) return ok(undefined);
  const originalIds = originalReplicas(partition).map(({ brokerId }) => brokerId);
  const adding = target.filter((brokerId) => !originalIds.includes(brokerId));
  const isKept = (brokerId: BrokerId): boolean => originalIds.includes(brokerId) || adding.includes(brokerId);
  const kept = partition.replicas.filter(({ brokerId }) => isKept(brokerId));
  const inSync = partition.inSync.filter(isKept);
  const needed = inSyncNeeded(image, topicId, partition);
  if (inSync.length < partition.inSync.length && inSync.length < needed)
    return refused(`the number of in-sync replicas would be ${inSync.length}, but writes need at least ${needed}`);
  const isLeaderRemoved = partition.leader !== undefined && !isKept(partition.leader);
  const leader = isLeaderRemoved ? inSync.find((brokerId) => mayLead(image, partition, brokerId)) : partition.leader;
  if (isLeaderRemoved && leader === undefined) return refused('none of the remaining replicas can lead the partition');
  const change = {
    replicas: kept,
    reassignment: { target, adding },
    inSync,
    eligible: partition.eligible.filter(isKept),
    failed: partition.failed.filter(isKept),
    ...(isLeaderRemoved && leader !== undefined && { leader }),
  };
  const placed = adding.flatMap((brokerId) => {
    const broker = image.brokers.get(brokerId);
    if (broker === undefined || kept.some((replica) => replica.brokerId === brokerId)) return [];
    return { ...placeReplica(broker, broker.replicaCount + number), role: 'joining' as const };
  });
  if (placed.length > 0) return ok({ ...change, replicas: [...kept, ...placed] });
  return ok({ ...change, ...completeReassignment(image, topicId, { ...partition, ...change }) });
}

function areEqual(one: Assignment, other: Assignment): boolean {
  return one.length === other.length && one.every((brokerId, at) => brokerId === other[at]);
}

function findTargetProblem({ brokers }: MetadataImage, target: Assignment): string | undefined {
  const { replicationFactorMax } = metadataLimits;
  if (target.length === 0 || target.length > replicationFactorMax)
    return `the assignment has ${target.length} brokers, but only 1 to ${replicationFactorMax} are allowed`;
  if (new Set(target).size < target.length) return 'the assignment contains a broker twice';
  const unknown = target.find((brokerId) => !brokers.has(brokerId));
  return unknown === undefined ? undefined : `broker ${unknown} is not registered`;
}

/** Chooses the brokers for the replicas of a partition. Returns undefined if there are fewer brokers than replicas. */
export function chooseTarget(
  { brokers }: MetadataImage,
  partition: PartitionImage,
  replicationFactor: number,
  candidates: readonly Candidate[],
): Assignment | undefined {
  const current = targetOf(partition);
  if (replicationFactor <= current.length) return chooseKept(brokers, partition, replicationFactor);
  const free = candidates.filter(({ brokerId }) => !current.includes(brokerId));
  if (current.length + free.length < replicationFactor) return undefined;
  const chosen = current.map((brokerId) => ({ brokerId, rack: brokers.get(brokerId)?.rack, replicas: 0, leaders: 0 }));
  return addReplicas(candidates, chosen, replicationFactor).map(({ brokerId }) => brokerId);
}

function chooseKept(brokers: MetadataImage['brokers'], partition: PartitionImage, count: number): Assignment {
  const current = targetOf(partition);
  const kept = new Set<BrokerId>();
  const racks = new Set<string>();
  while (kept.size < count) {
    const rate = (brokerId: BrokerId): number => {
      const rack = brokers.get(brokerId)?.rack;
      const isOnNewRack = rack === undefined || !racks.has(rack);
      return (partition.inSync.includes(brokerId) ? 2 : 0) + (isOnNewRack ? 1 : 0);
    };
    const [next] = current.filter((brokerId) => !kept.has(brokerId)).toSorted((one, other) => rate(other) - rate(one));
    assert(next !== undefined, 'the number of replicas to keep must not exceed the number of current replicas', {
      count,
    });
    kept.add(next);
    racks.add(brokers.get(next)?.rack ?? `broker ${next}`);
  }
  return current.filter((brokerId) => kept.has(brokerId));
}
