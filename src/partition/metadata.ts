/**
 * The metadata of one partition at one revision, with the fields that the replicas need. The core trusts the metadata,
 * because the quorum has committed it.
 */
import { assert } from '../base/assert.ts';
import type { BrokerEpoch, PartitionEpoch, LeaderEpoch, LogIndex } from '../base/positions.ts';
import type { BrokerId } from '../base/ids.ts';

export interface ReplicaMetadata {
  readonly brokerId: BrokerId;
  /**
   * Metadata revision that placed the replica on this broker. If the replica is removed and assigned again, it gets a
   * new revision and an empty log (P20).
   */
  readonly placedAt: LogIndex;
  readonly brokerEpoch: BrokerEpoch;
  /** True if the broker is not fenced and not shutting down, and still has the directory of the replica. */
  readonly isActive: boolean;
  /** True if the replica has not been in sync yet since the controller assigned it to this broker. */
  readonly isJoining: boolean;
}

export interface PartitionMetadata {
  /** Index of the last metadata log entry that these values reflect. */
  readonly revision: LogIndex;
  readonly replicas: readonly ReplicaMetadata[];
  /** The in-sync replicas include the leader. */
  readonly inSync: readonly BrokerId[];
  /**
   * Replicas that a clean election may choose: the in-sync replicas and the eligible leader replicas, except those that
   * have reported a failure.
   */
  readonly electable: readonly BrokerId[];
  readonly leader: BrokerId | undefined;
  /** The leader epoch increases with every change of the leader, and with every registration of the leading broker. */
  readonly leaderEpoch: LeaderEpoch;
  /** The partition epoch increases with every change of the partition's metadata. */
  readonly partitionEpoch: PartitionEpoch;
  /** `recovering` means that the leader was elected uncleanly and has not finished its recovery. */
  readonly recovery: 'recovered' | 'recovering';
  /**
   * Leader epoch that began with the last unclean election. Replicas may have to truncate records that were committed
   * before this epoch.
   */
  readonly uncleanEpoch: LeaderEpoch | undefined;
  /**
   * Leader epoch that began with the second-to-last unclean election. If the high watermark of a replica is older than
   * this epoch, the replica has missed that election. Its whole log can then differ from the leader's log.
   */
  readonly previousUncleanEpoch: LeaderEpoch | undefined;
  /**
   * Value of `min.insync.replicas`, but at most the number of replicas. That number excludes the replicas that a
   * running reassignment is adding.
   */
  readonly inSyncMin: number;
  /** Selects whether the high watermark counts flushed offsets or written offsets. */
  readonly durability: 'flushed' | 'replicated';
}

export function findReplica(metadata: PartitionMetadata, broker: BrokerId): ReplicaMetadata | undefined {
  return metadata.replicas.find(({ brokerId }) => brokerId === broker);
}

/** Returns the number of in-sync replicas that a write with acks=all needs, but at most the number of replicas. */
export function inSyncNeeded({ inSyncMin, replicas }: PartitionMetadata): number {
  return Math.min(inSyncMin, replicas.length);
}

/** Returns true if all other replicas of the partition are still joining, and have therefore never been in sync. */
export function isOnlyReplica({ replicas }: PartitionMetadata, broker: BrokerId): boolean {
  return replicas.every(({ brokerId, isJoining }) => (brokerId === broker) !== isJoining);
}

/** Returns true if a running replica on another broker has all committed records, and may lead the partition. */
export function canOtherReplicaLead({ replicas, electable }: PartitionMetadata, broker: BrokerId): boolean {
  return replicas.some(
    ({ brokerId, isActive, isJoining }) =>
      brokerId !== broker && isActive && !isJoining && electable.includes(brokerId),
  );
}

/**
 * Returns true if at least `min.insync.replicas` replicas are in sync (P7). A replica that the leader has only proposed
 * does not count, because the controller may reject the proposal.
 */
export function isEnoughInSync(metadata: PartitionMetadata): boolean {
  return metadata.inSync.length >= inSyncNeeded(metadata);
}

/** Returns true if the partition would reject writes with `acks=all` after the failure of one in-sync replica. */
export function isFragile(metadata: PartitionMetadata): boolean {
  return metadata.inSync.length <= inSyncNeeded(metadata);
}

/**
 * Compares new metadata with the previous metadata. The controller has already validated the new metadata, so invalid
 * metadata is a bug.
 */
export function assertValidSuccessor(before: PartitionMetadata | undefined, after: PartitionMetadata): void {
  const facts = (): Record<string, unknown> => ({ before, after });
  assert(after.leader === undefined || after.inSync.includes(after.leader), 'P6: a leader must be in sync', facts);
  assert(
    (after.uncleanEpoch ?? 0) <= after.leaderEpoch,
    'P12: the epoch of an unclean election must not be above the leader epoch',
    facts,
  );
  if (before === undefined) return;
  assert(after.revision >= before.revision, 'P10: metadata revisions must not go back', facts);
  assert(after.leaderEpoch >= before.leaderEpoch, 'P10: leader epochs must not go back', facts);
  assert(after.partitionEpoch >= before.partitionEpoch, 'P10: partition epochs must not go back', facts);
  for (const { brokerId, placedAt } of before.replicas)
    assert(
      (findReplica(after, brokerId)?.placedAt ?? placedAt) >= placedAt,
      'P20: the placement revision of a replica (placedAt) must not decrease',
      facts,
    );
  assert(
    after.leaderEpoch > before.leaderEpoch || after.leader === before.leader || after.leader === undefined,
    'P10: a leader epoch must have only one leader',
    facts,
  );
}
