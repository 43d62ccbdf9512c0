/**
 * ClusterService/ElectLeaders: runs preferred or unclean leader elections. The response lists the partitions for which
 * the election failed, with the reasons.
 */
import { ok } from '../../base/result.ts';
import { findTopic, type ElectLeaders } from '../../metadata/commands.ts';
import { hasReplica } from '../../metadata/leader-election.ts';
import type { MetadataImage, PartitionImage, TopicImage } from '../../metadata/image.ts';
import { electLeadersResponseCodec, electLeadersRequestCodec, type ImpossibleElection } from '../../wire/api/topics.ts';
import type { MetadataClient } from '../metadata/client.ts';
import type { Method } from '../server/services.ts';
import { updatePaths } from '../metadata/topic-service.ts';
import { unaryMethod } from '../server/methods.ts';

/** Maximum number of failed elections that a response lists. */
const shownMax = 100;

export function electLeaders(metadata: MetadataClient): Method {
  return unaryMethod(electLeadersRequestCodec, electLeadersResponseCodec, async (context, { command, requestId }) => {
    const made = await metadata.change(context, 'leaders-elected', { command, requestId, paths: updatePaths });
    if (!made.ok) return made;
    const { answer, revision } = made.value;
    const image = await metadata.read({ ...context, metadataRevision: revision }, 'local');
    if (!image.ok) return image;
    const impossible = impossibleElections(image.value, command);
    const { electedCount, leftCount } = answer;
    const counts = { electedCount, leftCount, impossibleCount: impossible.length };
    return ok({ ...counts, impossible: impossible.slice(0, shownMax), revision });
  });
}

function impossibleElections(image: MetadataImage, command: ElectLeaders): readonly ImpossibleElection[] {
  const named = command.topic && findTopic(image, command.topic);
  const topics: Iterable<TopicImage> = command.topic === undefined ? image.topics.values() : named ? [named] : [];
  const impossible: ImpossibleElection[] = [];
  for (const { name, partitions } of topics)
    for (const [number, partition] of partitions.entries()) {
      if (command.partitions.length > 0 && !command.partitions.includes(number)) continue;
      const message =
        command.election === 'preferred'
          ? preferredElectionProblem(image, partition)
          : uncleanElectionProblem(image, partition);
      if (message !== undefined) impossible.push({ topic: name, partition: number, message });
    }
  return impossible;
}

/**
 * Returns the reason why the preferred replica cannot become the leader, or undefined if the replica can lead or
 * already leads.
 */
export function preferredElectionProblem(image: MetadataImage, partition: PartitionImage): string | undefined {
  const { replicas, leader, failed, inSync } = partition;
  const preferred = replicas[0]?.brokerId;
  if (preferred === undefined || preferred === leader) return undefined;
  if (image.brokers.get(preferred)?.state !== 'active') return `broker ${preferred} is not running; start it`;
  if (!hasReplica(image, partition, preferred))
    return `the disk of broker ${preferred} was replaced; run "odradek cluster health"`;
  if (failed.includes(preferred))
    return `the replica on broker ${preferred} is damaged; wait until the broker has repaired the replica`;
  return inSync.includes(preferred) ? undefined : `broker ${preferred} is not in sync; wait until it has caught up`;
}

export function uncleanElectionProblem(image: MetadataImage, partition: PartitionImage): string | undefined {
  if (partition.leader !== undefined) return undefined;
  const brokerIds = partition.replicas.map(({ brokerId }) => brokerId);
  const withData = brokerIds.filter((brokerId) => hasReplica(image, partition, brokerId));
  if (withData.length === 0)
    return `the disks of all brokers of the partition were replaced (${brokerIds.join(', ')}); run "odradek cluster health"`;
  return `the brokers that have the data of the partition are not running (${withData.join(', ')}); start one of these brokers`;
}
