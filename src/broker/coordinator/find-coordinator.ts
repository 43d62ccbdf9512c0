/**
 * Finds the coordinator of a group or of a transactional producer. The state of a group or producer is stored in one
 * partition of an internal topic. The leader of that partition is the coordinator.
 */
import {
  coordinatorPartitionOf,
  type BrokerId,
  type GroupId,
  type ProducerId,
  type TopicIdPartition,
} from '../../base/ids.ts';
import type { LeaderEpoch } from '../../base/positions.ts';
import {
  findTopicByName,
  groupsTopic,
  transactionsTopic,
  type MetadataImage,
  type TopicImage,
} from '../../metadata/image.ts';
import { partitionOfKey } from '../../record/key-hash.ts';

export interface CoordinatorPartition {
  readonly key: TopicIdPartition;
  /** The field `leader` is undefined while the partition has no leader. */
  readonly leader: BrokerId | undefined;
  readonly leaderEpoch: LeaderEpoch;
}

export function findGroupsTopic(image: MetadataImage): TopicImage | undefined {
  return findTopicByName(image, groupsTopic);
}

/** Returns the partition that stores the group, or undefined if the internal topic does not exist yet. */
export function findCoordinatorPartition(image: MetadataImage, groupId: GroupId): CoordinatorPartition | undefined {
  return findByKey(findGroupsTopic(image), groupId);
}

/** Returns the partition that stores the transactional id, or undefined if the internal topic does not exist yet. */
export function findTransactionCoordinator(
  image: MetadataImage,
  transactionalId: string,
): CoordinatorPartition | undefined {
  return findByKey(findTopicByName(image, transactionsTopic), transactionalId);
}

/** The producer id of a transactional producer determines its coordinator. */
export function findCoordinatorOfProducer(
  image: MetadataImage,
  producer: ProducerId,
): CoordinatorPartition | undefined {
  const topic = findTopicByName(image, transactionsTopic);
  return topic && coordinatorPartitions(topic)[coordinatorPartitionOf(producer)];
}

function findByKey(topic: TopicImage | undefined, key: string): CoordinatorPartition | undefined {
  return topic && coordinatorPartitions(topic)[partitionOfKey(Buffer.from(key), topic.partitions.length)];
}

export function coordinatorPartitions({ topicId, partitions }: TopicImage): readonly CoordinatorPartition[] {
  return partitions.map(({ leader, leaderEpoch }, partition) => ({ key: { topicId, partition }, leader, leaderEpoch }));
}
