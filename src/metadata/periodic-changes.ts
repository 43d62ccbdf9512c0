/**
 * Finds the partition changes that the controller makes by itself, such as the election of the preferred leader. The
 * controller calls this code at regular intervals.
 */
import type { BrokerId, DirectoryId } from '../base/ids.ts';
import type { PartitionChangeCounts } from './controller-events.ts';
import { configValue } from './configs.ts';
import { hasSamePlacement, type MetadataImage, type PartitionImage, type TopicImage } from './image.ts';
import {
  changeOnDeparture,
  changesOf,
  hasReplica,
  preferredLeaderChange,
  replacedDiskChange,
  uncleanLeaderChangeIfAllowed,
} from './leader-election.ts';
import { metadataLimits } from './limits.ts';
import { completeReassignment } from './reassignment.ts';
import type { PartitionChanged } from './records.ts';

/**
 * Checks all partitions at regular intervals, and returns a change only if two consecutive checks have found it. For
 * example, a broker that restarts quickly is back before the second check, so no unclean election happens.
 */
export class PeriodicChanges {
  #nextMs: number | undefined;
  /** The image in which the last check found no necessary changes. The controller does not check this image again. */
  #checkedImage: MetadataImage | undefined;
  #candidates: ReadonlySet<string> = new Set();

  findDue(image: MetadataImage, nowMs: number): readonly PartitionChanged[] {
    const roundMs = Number(configValue(image, { scope: 'cluster' }, 'leader.election.round.ms'));
    // If the configured interval becomes shorter, the next check starts earlier.
    const nextMs = this.#nextMs === undefined ? undefined : Math.min(this.#nextMs, nowMs + roundMs);
    this.#nextMs = nextMs;
    if (nextMs === undefined || nowMs >= nextMs) this.#nextMs = nowMs + roundMs;
    if (nextMs === undefined || nowMs < nextMs || hasSamePlacement(image, this.#checkedImage)) return [];
    const found = findChanges(image);
    const due = found.filter((change) => this.#candidates.has(keyOf(change)));
    this.#candidates = new Set(found.map(keyOf));
    this.#checkedImage = found.length === 0 ? image : undefined;
    return due.slice(0, metadataLimits.partitionChangesMax);
  }
}

/** Returns a text that identifies a change. The same change produces the same text in two consecutive checks. */
function keyOf({ topicId, partition, leaderEpoch, replicas = [] }: PartitionChanged): string {
  const filled = replicas.filter(({ placedAt }) => placedAt === undefined).map(({ directory }) => directory);
  return [topicId, partition, leaderEpoch, ...filled].join(' ');
}

function findChanges(image: MetadataImage): readonly PartitionChanged[] {
  const isBalanced = configValue(image, { scope: 'cluster' }, 'auto.leader.rebalance.enable') === 'true';
  const directories = new Map([...image.brokers.values()].map((broker) => [broker.brokerId, broker.directories]));
  return changesOf(image, (topic, partition) => {
    // Most partitions need no change. This fast check skips the slower checks below for them.
    if (isUnchanged(partition, directories)) return undefined;
    const { leader } = partition;
    if (leader === undefined)
      return allowsUnclean(image, topic) ? uncleanLeaderChangeIfAllowed(image, partition) : undefined;
    if (!hasReplica(image, partition, leader))
      return changeOnDeparture(image, { topic, partition }, leader, 'loses-leadership');
    const placed = replacedDiskChange(image, partition);
    if (placed !== undefined) return placed;
    const completed = completeReassignment(image, topic.topicId, partition);
    if (completed !== undefined) return completed;
    return isBalanced ? preferredLeaderChange(image, partition) : undefined;
  });
}

/**
 * Returns true if the preferred leader is the current leader, no disk was replaced, and the partition is not being
 * reassigned.
 */
function isUnchanged(
  { leader, replicas, reassignment }: PartitionImage,
  directories: ReadonlyMap<BrokerId, readonly DirectoryId[]>,
): boolean {
  return (
    leader !== undefined &&
    leader === replicas[0]?.brokerId &&
    reassignment === undefined &&
    replicas.every(({ brokerId, directory }) => directories.get(brokerId)?.includes(directory))
  );
}

function allowsUnclean(image: MetadataImage, { topicId }: TopicImage): boolean {
  return configValue(image, { scope: 'topic', topicId }, 'unclean.leader.election.enable') === 'true';
}

export function countChanges(changes: readonly PartitionChanged[]): PartitionChangeCounts {
  const unclean = changes.filter(({ recovery }) => recovery === 'recovering').length;
  const reassigned = changes.filter(({ reassignment }) => reassignment === 'none').length;
  const placed = changes.filter(({ replicas }) => replicas !== undefined).length - reassigned;
  return { preferred: changes.length - unclean - placed - reassigned, unclean, placed, reassigned };
}
