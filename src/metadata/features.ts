/**
 * The features of this release. The controller raises a level only if all registered brokers and all connected voters
 * support the new level. The controller cannot check a disconnected voter. If that voter does not support the new
 * level, it stops when it replays the record with this level.
 */
import type { FeatureRange, MetadataImage } from './image.ts';

/** Lowest level of the feature `metadata` at which one log entry may contain the records of several commands. */
export const sharedBatchesLevel = 2;
/** Lowest level of the feature `metadata` at which the metadata contains `placedAt` for each replica. */
export const replicaIdentityLevel = 3;
/** Lowest level of the feature `metadata` at which the metadata contains the Kafka endpoints of the brokers. */
export const listenerAddressesLevel = 3;
/** Lowest level of the feature `metadata` at which the replicas of a partition can be reassigned to other brokers. */
export const reassignmentLevel = 4;
/**
 * Lowest level of the feature `metadata` at which producers can use transactions. Earlier releases cannot read the
 * records of transaction coordinators, and do not know which records of a partition belong to an open transaction.
 */
export const transactionsLevel = 5;
/** Lowest level of the feature `metadata` at which the metadata contains ACLs, passwords and quotas. */
export const accessControlLevel = 6;

/**
 * Lowest level of the feature `metadata` at which clients can send a whole transaction in one Transact request. Earlier
 * releases would commit the consumer offsets before the transaction ends. These releases also do not store the sequence
 * number of the last Transact request. Without this number, the coordinator could execute a delayed copy of an old
 * request.
 */
export const transactLevel = 7;

/**
 * Lowest level of the feature `metadata` at which Kafka clients can use version 2 of the transaction protocol
 * (KIP-890). With version 2, a produce request or an offset commit also adds its partition or group to the transaction.
 * In earlier releases, the transaction coordinator can only check whether the partition or group is already in the
 * transaction.
 */
export const transactionVersion2Level = 8;

/** Lowest level of the feature `metadata` at which quotas can limit requests and connections. */
export const requestQuotasLevel = 9;

/** Lowest level of the feature `metadata` at which consumer groups can have configs of their own. */
export const groupConfigsLevel = 10;

/**
 * Lowest level of the feature `metadata` at which a producer can send a batch with an expected end offset. The leader
 * then writes the batch only if the log ends at this offset. A leader of an earlier release would always write the
 * batch.
 */
export const expectedEndOffsetLevel = 11;

export interface FeatureDefinition extends FeatureRange {
  /** A cluster that has finalised this level can never return to a lower level. */
  readonly permanentLevel?: number;
  readonly doc: string;
}

export const featureDefinitions: readonly FeatureDefinition[] = [
  {
    name: 'metadata',
    levelMin: 1,
    levelMax: expectedEndOffsetLevel,
    // From this level on, no downgrade is allowed: an earlier release would ignore fields that are already in the
    // metadata.
    permanentLevel: replicaIdentityLevel,
    doc: 'Format of the metadata log. This feature cannot be turned off.',
  },
];

/**
 * Returns true if the cluster has finalised `level` or a higher level of the feature `metadata`. The controller writes
 * new records and fields only after their level is finalised. Otherwise, nodes of an earlier release would skip the new
 * fields, and build a different image.
 */
export function hasMetadataLevel({ features }: Pick<MetadataImage, 'features'>, level: number): boolean {
  return (features.get('metadata') ?? 0) >= level;
}

export function canLower(definition: FeatureDefinition | undefined, current: number): boolean {
  return current < (definition?.permanentLevel ?? Infinity);
}

/**
 * Returns the supported levels of the feature. If the feature is not in `ranges`, the node supports only level 0, which
 * turns the feature off.
 */
export function rangeOf(ranges: readonly FeatureRange[], name: string): FeatureRange {
  return ranges.find((range) => range.name === name) ?? { name, levelMin: 0, levelMax: 0 };
}

export function includesLevel({ levelMin, levelMax }: FeatureRange, level: number): boolean {
  return level >= levelMin && level <= levelMax;
}
