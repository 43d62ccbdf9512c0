/**
 * Metrics of the partitions on a broker, and the sizes of their logs.
 */
import { topicIdPartitionText, type BrokerId } from '../base/ids.ts';
import type { MetricsPage } from '../base/metrics.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { inSyncNeeded, originalReplicas } from '../metadata/leader-election.ts';
import { compactionPlanFor } from './maintenance/compactor.ts';
import { findPartition } from './metadata.ts';
import type { CompactionInfo, ReplicaLogInfo } from './partition-handles.ts';
import type { ReplicaDriver } from './replication/replica-driver.ts';

export function replicaLogInfo(
  driver: ReplicaDriver,
  { brokerId, image, nowMs }: { readonly brokerId: BrokerId; readonly image: MetadataImage; readonly nowMs: number },
): ReplicaLogInfo {
  const { key, log, view } = driver;
  const { segments, localLogStartOffset: startOffset, logEndOffset: endOffset } = log;
  const isLeader = view.metadata?.leader === brokerId;
  const compaction = compactionInfo(driver, image, nowMs);
  return { key, sizeBytes: sizeOf(log), segmentCount: segments.length, startOffset, endOffset, isLeader, compaction };
}

/** Returns the log sizes of the partitions that this broker leads. The keys come from `topicIdPartitionText`. */
export function ledLogBytes(drivers: Iterable<ReplicaDriver>): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>();
  for (const { key, log, view } of drivers)
    if (view.role === 'leader') sizes.set(topicIdPartitionText(key), sizeOf(log));
  return sizes;
}

function sizeOf({ segments }: ReplicaDriver['log']): number {
  return segments.reduce((bytes, segment) => bytes + segment.sizeBytes, 0);
}

function compactionInfo(driver: ReplicaDriver, image: MetadataImage, nowMs: number): CompactionInfo | undefined {
  const plan = compactionPlanFor(driver, image, nowMs);
  if (plan === undefined) return undefined;
  const { dirtyRatio, dirtyBytes } = plan;
  return { dirtyRatio, dirtyBytes, compactedAtMs: driver.log.compaction.summary.passes.at(-1)?.firstAtMs };
}

interface PartitionMetricsSource {
  readonly drivers: Iterable<ReplicaDriver>;
  readonly image: MetadataImage;
  readonly forEach: boolean;
  readonly nowMs: number;
}

export function writePartitionMetrics(
  page: MetricsPage,
  { drivers, image, forEach, nowMs }: PartitionMetricsSource,
): void {
  const roles = { leader: 0, follower: 0, idle: 0 };
  const waiting = { produce: 0, fetch: 0 };
  let underReplicated = 0;
  let underMinIsr = 0;
  for (const driver of drivers) {
    const { view, key } = driver;
    roles[view.role] += 1;
    waiting.produce += view.delayedProduceCount;
    waiting.fetch += view.delayedFetchCount;
    const found = findPartition(image, key);
    // The metadata no longer contains the partition, and the broker will soon remove the replica.
    if (found === undefined) continue;
    const { inSync } = found;
    const isMissing = originalReplicas(found).some(({ brokerId }) => !inSync.includes(brokerId));
    if (view.role === 'leader' && isMissing) underReplicated += 1;
    if (view.role === 'leader' && inSync.length < inSyncNeeded(image, key.topicId, found)) underMinIsr += 1;
    if (!forEach) continue;
    const labels = { topic: image.topics.get(key.topicId)?.name ?? '', partition: key.partition };
    writeCompaction(page, labels, compactionInfo(driver, image, nowMs));
    writePartition(page, labels, driver);
    if (view.role === 'leader') page.write('odradek_partition_in_sync_replicas', labels, inSync.length);
  }
  for (const [role, count] of Object.entries(roles)) page.write('odradek_partitions', { role }, count);
  for (const [call, count] of Object.entries(waiting)) page.write('odradek_requests_waiting', { call }, count);
  page.write('odradek_partitions_under_replicated', {}, underReplicated);
  page.write('odradek_partitions_under_min_isr', {}, underMinIsr);
}

type PartitionLabels = Readonly<Record<'topic' | 'partition', string | number>>;

function writeCompaction(page: MetricsPage, labels: PartitionLabels, compaction: CompactionInfo | undefined): void {
  if (compaction === undefined) return;
  const { dirtyRatio, compactedAtMs } = compaction;
  page.write('odradek_partition_dirty_ratio', labels, dirtyRatio);
  if (compactedAtMs !== undefined)
    page.write('odradek_partition_compacted_timestamp_seconds', labels, compactedAtMs / 1000);
}

function writePartition(page: MetricsPage, labels: PartitionLabels, { view, log }: ReplicaDriver): void {
  page.write('odradek_partition_high_watermark', labels, view.highWatermark);
  page.write('odradek_partition_log_start', labels, view.logStartOffset);
  page.write('odradek_partition_log_end', labels, view.logEndOffset);
  page.write('odradek_partition_size_bytes', labels, sizeOf(log));
  if (view.role !== 'leader') return;
  for (const { brokerId: broker, durable } of view.followers()) {
    const lag = view.logEndOffset - (durable ?? view.logStartOffset);
    page.write('odradek_replica_lag_records', { ...labels, broker }, lag);
  }
}
