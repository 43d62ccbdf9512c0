/**
 * Applies the retention settings of topics to the logs of a broker. The replica manager calls `applyRetention` from a
 * timer. `retentionStart` in `storage/log/settings.ts` contains the rules for size and age.
 *
 * No segment is deleted at once. The leader first replicates the new log start offset, so that a later leader cannot
 * serve the deleted records. When all in-sync replicas have stored this offset, each replica deletes its segments below
 * the offset.
 */
import { assert } from '../../base/assert.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { isExpired, retentionStart } from '../../storage/log/settings.ts';
import { retentionOf } from '../metadata.ts';
import type { ReplicaDriver } from '../replication/replica-driver.ts';
import { ignoreLogFault } from '../replication/open-replica.ts';

/**
 * Rolls the active segment of each replica if this segment has expired. If this broker leads a partition, the function
 * also proposes a new log start offset, which the leader sends to the followers.
 */
export function applyRetention(drivers: Iterable<ReplicaDriver>, image: MetadataImage, nowMs: number): void {
  for (const driver of drivers) {
    const { bytesMax, ageMsMax } = retentionOf(image, driver.key);
    if (bytesMax === undefined && ageMsMax === undefined) continue;
    const keepFromMs = ageMsMax === undefined ? undefined : nowMs - ageMsMax;
    const active = driver.log.segments.at(-1);
    assert(active !== undefined, 'a log must have an active segment');
    const rule = { bytesMax, keepFromMs, below: driver.view.highWatermark };
    // Retention never deletes the active segment. Without new writes, an expired segment would stay active forever, so
    // leaders and followers roll it here.
    if (isExpired(active, rule)) driver.log.roll().catch(ignoreLogFault);
    if (!driver.view.isEstablished) continue;
    const start = retentionStart(rule, driver.log);
    if (start > driver.view.logStartOffset) driver.submit({ type: 'retention', before: start });
  }
}
