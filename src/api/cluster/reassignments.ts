/**
 * ClusterService/AlterPartitionReassignments and ListPartitionReassignments: moves replicas to other brokers.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { TopicId } from '../../base/ids.ts';
import { ok } from '../../base/result.ts';
import type { MetadataImage, PartitionImage, Reassignment } from '../../metadata/image.ts';
import { isActive } from '../../metadata/leader-election.ts';
import { findReassignmentObstacle } from '../../metadata/reassignment.ts';
import {
  alterReassignmentsRequestCodec,
  alterReassignmentsResponseCodec,
  listReassignmentsRequestCodec,
  listReassignmentsResponseCodec,
  type OngoingReassignment,
} from '../../wire/api/topics.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { updatePaths } from '../metadata/topic-service.ts';
import { pageOfFixed } from '../server/list-page.ts';
import { unaryMethod } from '../server/methods.ts';
import type { Method } from '../server/services.ts';

const paths = { ...updatePaths, assignments: 'partitions' };

export function reassignmentMethods(metadata: MetadataClient): Readonly<Record<string, Method>> {
  return {
    AlterPartitionReassignments: unaryMethod(
      alterReassignmentsRequestCodec,
      alterReassignmentsResponseCodec,
      async (context, { command, requestId }) => {
        const made = await metadata.change(context, 'reassignments-altered', { command, requestId, paths });
        return made.ok ? ok({ revision: made.value.revision }) : made;
      },
    ),
    ListPartitionReassignments: unaryMethod(
      listReassignmentsRequestCodec,
      listReassignmentsResponseCodec,
      async (context, { page, consistency }) => {
        const image = await metadata.read(context, consistency);
        if (!image.ok) return image;
        const { rows, nextPageToken } = pageOfFixed(listReassignments(image.value), page);
        return ok({ reassignments: rows, nextPageToken, revision: image.value.revision });
      },
    ),
  };
}

interface NamedReassignment extends OngoingReassignment {
  /** Topic name and partition number. The API lists the reassignments sorted by this field. */
  readonly name: string;
}

export function listReassignments(image: MetadataImage): readonly NamedReassignment[] {
  const found: NamedReassignment[] = [];
  for (const topicId of image.topicIdsByName.values()) {
    const { name: topic = '', partitions = [] } = image.topics.get(topicId) ?? {};
    for (const [number, partition] of partitions.entries()) {
      const { replicas, reassignment } = partition;
      if (reassignment === undefined) continue;
      const removing = replicas.flatMap(({ brokerId }) => (reassignment.target.includes(brokerId) ? [] : brokerId));
      found.push({
        // A space sorts before every character that a topic name can contain, so the list is sorted by topic first.
        name: `${topic} ${String(number).padStart(5, '0')}`,
        topic,
        partition: number,
        ...reassignment,
        removing,
        waitingFor: describeObstacle(image, topicId, partition, reassignment),
      });
    }
  }
  return found;
}

function describeObstacle(
  image: MetadataImage,
  topicId: TopicId,
  partition: PartitionImage,
  reassignment: Reassignment,
): string {
  const obstacle = findReassignmentObstacle(image, topicId, partition, reassignment);
  if (obstacle === undefined) return 'the next check by the controller';
  switch (obstacle.type) {
    case 'not-in-sync': {
      if (partition.leader === undefined) return 'a leader of the partition, because no in-sync replica is running';
      const stopped = obstacle.brokerIds.filter((brokerId) => !isActive(image, brokerId));
      if (stopped.length > 0) return `the start of broker ${stopped.join(', ')}`;
      return `broker ${obstacle.brokerIds.join(', ')} to copy the log`;
    }
    case 'too-few-in-sync':
      return `${obstacle.needed} in-sync replicas on the target brokers (now ${obstacle.inSync})`;
    case 'recovering':
      return 'the recovery of the leader after an unclean election';
    case 'no-leader':
      return 'a target broker that can lead the partition';
    default:
      return assertUnreachable(obstacle);
  }
}
