/**
 * The interface between a broker and the metadata quorum. This file also has functions that look up the state and the
 * configs of a partition in the metadata.
 */
import { assert } from '../base/assert.ts';
import {
  parseTopicIdPartition,
  topicIdPartitionText,
  type BrokerId,
  type DirectoryId,
  type TopicIdPartition,
} from '../base/ids.ts';
import { indexZero, parseLogIndex, type LogIndex } from '../base/positions.ts';
import type { MetadataRefusal, MetadataRequest } from '../metadata/commands.ts';
import { cleanupPolicy, configValue } from '../metadata/configs.ts';
import type { BrokerHeartbeat } from '../metadata/controller-events.ts';
import type {
  ConfigResource,
  MetadataAnswer,
  MetadataDelta,
  MetadataImage,
  PartitionImage,
} from '../metadata/image.ts';
import { hasReplica, inSyncNeeded, isAvailable } from '../metadata/leader-election.ts';
import type { PartitionMetadata, ReplicaMetadata } from '../partition/metadata.ts';
import type { CompactionPolicy } from '../storage/compaction/plan.ts';
import { logSettingsDefault, type LogSettings } from '../storage/log/settings.ts';
import { storedBatchBytesMax } from '../storage/segment/batch.ts';
import { segmentBytesLimit } from '../storage/segment/header-checksums.ts';

export type ControllerOutcome =
  | { readonly type: 'done'; readonly answer: MetadataAnswer; readonly revision: LogIndex }
  | { readonly type: 'refused'; readonly problem: MetadataRefusal; readonly revision: LogIndex }
  /** No controller has processed the request, so the metadata did not change. */
  | { readonly type: 'not-served' }
  | { readonly type: 'outcome-unknown' };

export interface BrokerQuorum {
  readonly image: MetadataImage;
  onChange(listener: (delta: MetadataDelta) => void): () => void;
  /** If a command is repeated with the same request id, the controller applies the command only once. */
  request(request: MetadataRequest, waitMs: number): Promise<ControllerOutcome>;
  /** The promise resolves when the controller has received the heartbeat, or after `waitMs` without a response. */
  heartbeat(heartbeat: BrokerHeartbeat, waitMs: number): Promise<unknown>;
}

export function findPartition(
  image: MetadataImage,
  { topicId, partition }: TopicIdPartition,
): PartitionImage | undefined {
  return image.topics.get(topicId)?.partitions[partition];
}

/**
 * Returns the metadata revision in which the controller assigned the replica to the given log directory, or undefined
 * if the directory has no replica of the partition.
 */
export function findPlacement(
  image: MetadataImage,
  key: TopicIdPartition,
  place: { readonly brokerId: BrokerId; readonly directory: DirectoryId },
): LogIndex | undefined {
  const replicas = findPartition(image, key)?.replicas ?? [];
  return replicas.find(({ brokerId, directory }) => brokerId === place.brokerId && directory === place.directory)
    ?.placedAt;
}

/**
 * Identifies one log of a replica. `placedAt` is the metadata revision in which the replica was assigned to the broker.
 * The controller may remove the replica and later assign it to the same broker again. In that case, the replica gets a
 * new log with a higher `placedAt`.
 */
export interface ReplicaLogId {
  readonly key: TopicIdPartition;
  readonly placedAt: LogIndex;
}

/**
 * The name contains the metadata revision in which the controller assigned the replica to this broker. This revision is
 * 0 if the replica was assigned before the feature `metadata` reached level 3. With revision 0, the name is the same as
 * in earlier releases.
 */
export function logFolderName({ key, placedAt }: ReplicaLogId): string {
  return placedAt === indexZero ? topicIdPartitionText(key) : `${topicIdPartitionText(key)}-${placedAt}`;
}

export function parseLogFolderName(name: string): ReplicaLogId | undefined {
  const [topic = '', partition = '', revision = '0'] = name.split('-');
  const key = parseTopicIdPartition(`${topic}-${partition}`);
  const placedAt = parseLogIndex(Number(revision));
  if (key === undefined || !placedAt.ok) return undefined;
  const found = { key, placedAt: placedAt.value };
  return logFolderName(found) === name ? found : undefined;
}

export function replicaMetadata(image: MetadataImage, key: TopicIdPartition): PartitionMetadata | undefined {
  const partition = findPartition(image, key);
  if (partition === undefined) return undefined;
  const { inSync, eligible, failed, leader, leaderEpoch, partitionEpoch } = partition;
  const { recovery, uncleanEpoch, previousUncleanEpoch } = partition;
  const replicas = partition.replicas.map(({ brokerId, placedAt, role }): ReplicaMetadata => {
    const broker = image.brokers.get(brokerId);
    assert(broker !== undefined, 'M11: a replica must be placed on a registered broker', { brokerId });
    const isActive = isAvailable(image, partition, brokerId);
    return { brokerId, placedAt, brokerEpoch: broker.brokerEpoch, isActive, isJoining: role === 'joining' };
  });
  return {
    revision: image.revision,
    replicas,
    inSync,
    electable: [...inSync, ...eligible].filter(
      (member) => !failed.includes(member) && hasReplica(image, partition, member),
    ),
    leader,
    leaderEpoch,
    partitionEpoch,
    recovery,
    uncleanEpoch,
    previousUncleanEpoch,
    inSyncMin: inSyncNeeded(image, key.topicId, partition),
    durability: configOf(image, key, 'durability') === 'replicated' ? 'replicated' : 'flushed',
  };
}

export function catchUpBytesPerSecond(
  image: MetadataImage,
  { brokerId, byDefault }: { readonly brokerId: BrokerId; readonly byDefault: number },
): number {
  const value = configValue(image, { scope: 'broker', brokerId }, 'leader.replication.throttled.rate');
  return value === 'auto' ? byDefault : Number(value);
}

export function logSettings(image: MetadataImage, key: TopicIdPartition): LogSettings {
  // Records can be compacted only after their segment is closed. To leave time for compaction, the log closes a segment
  // after half of the maximum compaction lag.
  const compaction = compactionPolicyOf(image, key);
  const waitMsMax = (compaction?.lagMsMax ?? Infinity) / 2;
  return {
    ...logSettingsDefault,
    flush:
      configOf(image, key, 'durability') === 'replicated'
        ? { type: 'every', bytes: replicatedFlushBytes, ms: 1000 }
        : { type: 'each-append' },
    isCompacted: compaction !== undefined,
    // A segment can exceed `segmentBytesMax` by one batch. Each byte position in the segment must still fit into four
    // bytes.
    segmentBytesMax: Math.min(numberOf(image, key, 'segment.bytes'), segmentBytesLimit - storedBatchBytesMax),
    segmentAgeMsMax: Math.min(numberOf(image, key, 'segment.ms'), waitMsMax),
  };
}

/** Limits for the size and the age of a log. An undefined value means that there is no limit. */
export interface Retention {
  readonly bytesMax: number | undefined;
  readonly ageMsMax: number | undefined;
}

export function retentionOf(image: MetadataImage, key: TopicIdPartition): Retention {
  if (!cleanupPolicy(image, key.topicId).deletes) return { bytesMax: undefined, ageMsMax: undefined };
  return {
    bytesMax: limitOf(numberOf(image, key, 'retention.bytes')),
    ageMsMax: limitOf(numberOf(image, key, 'retention.ms')),
  };
}

/** Returns undefined if the topic is not compacted. */
export function compactionPolicyOf(image: MetadataImage, key: TopicIdPartition): CompactionPolicy | undefined {
  if (!cleanupPolicy(image, key.topicId).compacts) return undefined;
  return {
    dirtyRatioMin: Number(configOf(image, key, 'min.cleanable.dirty.ratio')),
    lagMsMin: numberOf(image, key, 'min.compaction.lag.ms'),
    lagMsMax: numberOf(image, key, 'max.compaction.lag.ms'),
    tombstoneMs: numberOf(image, key, 'delete.retention.ms'),
  };
}

/**
 * With `durability=replicated`, at most this number of bytes is lost if all replicas lose power at the same time. With
 * a larger limit, each flush would take longer and delay other requests. A limit of 32 MiB caused delays of 250 ms.
 */
const replicatedFlushBytes = 4 * 1024 * 1024;

function limitOf(value: number): number | undefined {
  return value < 0 ? undefined : value;
}

function numberOf(image: MetadataImage, key: TopicIdPartition, name: string): number {
  const value = Number(configOf(image, key, name));
  assert(Number.isSafeInteger(value), 'numeric configs must be validated when they are set', { name, value });
  return value;
}

function configOf(image: MetadataImage, { topicId }: TopicIdPartition, name: string): string {
  const topic: ConfigResource = { scope: 'topic', topicId };
  return configValue(image, topic, name);
}
