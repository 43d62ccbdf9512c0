/**
 * Rules that determine the in-sync replicas, the eligible leader replicas (ELR) and the leader of a partition, for
 * example after a broker failure or after the replacement of a disk. A replica that leaves the in-sync replicas joins
 * the ELR if fewer than `min.insync.replicas` remain in sync. With so few in-sync replicas, the partition acknowledges
 * no further writes with acks=all. Every replica in the ELR therefore still has all acknowledged records.
 */
import { assert } from '../base/assert.ts';
import type { BrokerId, TopicId } from '../base/ids.ts';
import { leaderEpoch, partitionEpoch, type LeaderEpoch } from '../base/positions.ts';
import { cleanupPolicy, configValue } from './configs.ts';
import { hasMetadataLevel, replicaIdentityLevel } from './features.ts';
import type { BrokerImage, MetadataImage, PartitionImage, Replica, TopicImage } from './image.ts';
import type { PartitionChanged, PlacedReplica } from './records.ts';

/**
 * Returns the number of in-sync replicas that `min.insync.replicas=auto` requires. With three or more replicas, a write
 * with acks=all needs two in-sync replicas. An acknowledged record therefore survives the loss of one disk.
 */
export function automaticInSyncMin(replicaCount: number): number {
  return replicaCount >= 3 ? 2 : 1;
}

export function inSyncNeededFor(image: MetadataImage, topicId: TopicId, replicaCount: number): number {
  const value = configValue(image, { scope: 'topic', topicId }, 'min.insync.replicas');
  return Math.min(value === 'auto' ? automaticInSyncMin(replicaCount) : Number(value), replicaCount);
}

/**
 * Returns the number of in-sync replicas that a write with acks=all needs. During a reassignment, the added replicas do
 * not increase this number (E3).
 */
export function inSyncNeeded(image: MetadataImage, topicId: TopicId, partition: ReplicasOfPartition): number {
  return inSyncNeededFor(image, topicId, originalReplicas(partition).length);
}

type ReplicasOfPartition = Pick<PartitionImage, 'replicas' | 'reassignment'>;

export function originalReplicas({ replicas, reassignment }: ReplicasOfPartition): readonly Replica[] {
  return reassignment === undefined
    ? replicas
    : replicas.filter(({ brokerId }) => !reassignment.adding.includes(brokerId));
}

export function targetOf({ replicas, reassignment }: ReplicasOfPartition): readonly BrokerId[] {
  return reassignment?.target ?? replicas.map(({ brokerId }) => brokerId);
}

export type Members = Required<Pick<PartitionChanged, 'inSync' | 'eligible'>>;

/**
 * Returns whether the broker still has the directory of its replica (M17). If the disk was replaced, the replica keeps
 * the id of its old directory until the controller places an empty replica on the new disk. Until then, an operator can
 * reconnect the old disk.
 */
export function hasReplica({ brokers }: MetadataImage, { replicas }: PartitionImage, brokerId: BrokerId): boolean {
  const replica = replicas.find((each) => each.brokerId === brokerId);
  return replica !== undefined && brokers.get(brokerId)?.directories.includes(replica.directory) === true;
}

/**
 * Returns an empty replica in one of the broker's directories. Consecutive values of `number` select different
 * directories, so that the broker uses all its disks.
 */
export function placeReplica({ brokerId, directories }: BrokerImage, number: number): PlacedReplica {
  const directory = directories[number % directories.length];
  assert(directory !== undefined, 'M11: a broker must have a directory', { brokerId });
  return { brokerId, directory, placedAt: undefined, role: 'member' };
}

/**
 * Returns the change that places empty replicas on replaced disks. Returns undefined if the disks of all replicas are
 * unchanged, or if the partition has no leader, or the leader's disk was replaced. The change skips replicas that a
 * reassignment is about to remove. An election cannot choose the new, empty replica (M19). The old replica left the
 * in-sync replicas and the ELR when its broker registered with the new disk.
 */
export function replacedDiskChange(image: MetadataImage, partition: PartitionImage): PartitionChange | undefined {
  const { replicas, leader, inSync, eligible, failed } = partition;
  if (!hasMetadataLevel(image, replicaIdentityLevel)) return undefined;
  if (leader === undefined || !hasReplica(image, partition, leader)) return undefined;
  const target = targetOf(partition);
  const lost = replicas.filter(
    ({ brokerId }) =>
      target.includes(brokerId) &&
      isActive(image, brokerId) &&
      !hasReplica(image, partition, brokerId) &&
      ![...inSync, ...eligible].includes(brokerId),
  );
  if (lost.length === 0) return undefined;
  const lostIds = lost.map(({ brokerId }) => brokerId);
  return { ...placeAgain(image, partition, lostIds), failed: failed.filter((member) => !lostIds.includes(member)) };
}

function placeAgain(
  { brokers }: MetadataImage,
  { replicas }: { readonly replicas: readonly PlacedReplica[] },
  brokerIds: readonly BrokerId[],
): Pick<PartitionChange, 'replicas'> {
  return {
    replicas: replicas.map((replica) => {
      const broker = brokerIds.includes(replica.brokerId) ? brokers.get(replica.brokerId) : undefined;
      return broker === undefined ? replica : { ...placeReplica(broker, broker.replicaCount), role: 'joining' };
    }),
  };
}

/**
 * Returns the change that elects an empty replica. This election loses all records of the partition, so only an
 * operator may request it. Returns undefined if at least one replica still has its original disk. That disk may contain
 * the records, even if its broker is stopped.
 */
export function emptyLeaderChange(image: MetadataImage, partition: PartitionImage): PartitionChange | undefined {
  const brokerIds = partition.replicas.map(({ brokerId }) => brokerId);
  if (!hasMetadataLevel(image, replicaIdentityLevel)) return undefined;
  if (brokerIds.some((brokerId) => hasReplica(image, partition, brokerId))) return undefined;
  const elected = brokerIds.find((brokerId) => isActive(image, brokerId));
  return elected && { ...placeAgain(image, partition, [elected]), ...uncleanLeaderChange(elected), failed: [] };
}

/**
 * Returns `members` as the new in-sync replicas, together with the new eligible leader replicas (ELR). `members` must
 * not be empty.
 */
export function withInSync(
  image: MetadataImage,
  topicId: TopicId,
  partition: PartitionImage,
  members: readonly BrokerId[],
): Members {
  const { inSync, eligible, replicas } = partition;
  const held = new Set([...inSync, ...eligible].filter((brokerId) => hasReplica(image, partition, brokerId)));
  const ordered = replicas.map(({ brokerId }) => brokerId);
  const isEnough = members.length >= inSyncNeeded(image, topicId, partition);
  return {
    inSync: ordered.filter((brokerId) => members.includes(brokerId)),
    eligible: isEnough ? [] : ordered.filter((brokerId) => held.has(brokerId) && !members.includes(brokerId)),
  };
}

/**
 * The reason why a broker stops leading its partitions:
 *
 * - `loses-leadership`: the broker is fenced.
 * - `shuts-down`: the broker is about to stop. The broker continues to lead partitions that no other replica can lead.
 * - `restarts`: the broker registers again. The broker may have lost records that were not flushed.
 */
type BrokerDeparture = 'loses-leadership' | 'shuts-down' | 'restarts';

export function changesOnDeparture(
  image: MetadataImage,
  brokerId: BrokerId,
  departure: BrokerDeparture,
): readonly PartitionChanged[] {
  return changesOf(image, (topic, partition) => {
    const change = changeOnDeparture(image, { topic, partition }, brokerId, departure);
    return departure === 'restarts' ? changeOnRestart(image, { topic, partition }, brokerId, change) : change;
  });
}

/** Removes the replica from the eligible leader replicas (ELR) if the restart of its broker may have lost records. */
function changeOnRestart(
  image: MetadataImage,
  { topic, partition }: PartitionPlace,
  brokerId: BrokerId,
  change: PartitionChange | undefined,
): PartitionChange | undefined {
  const { eligible, failed } = { ...partition, ...change };
  const others = (members: readonly BrokerId[]): readonly BrokerId[] => members.filter((member) => member !== brokerId);
  const mayHaveLost = countsUnflushed(image, topic) || !hasReplica(image, partition, brokerId);
  const isNoLongerEligible = mayHaveLost && eligible.includes(brokerId);
  if (!isNoLongerEligible && !failed.includes(brokerId)) return change;
  return { ...change, failed: others(failed), eligible: isNoLongerEligible ? others(eligible) : eligible };
}

/**
 * Returns the change of a partition when a broker stops, restarts or is fenced. The replica on this broker leaves the
 * in-sync replicas, unless it is the last one (M4). A replica does not lead while its broker is fenced (M7).
 */
export function changeOnDeparture(
  image: MetadataImage,
  { topic, partition }: PartitionPlace,
  brokerId: BrokerId,
  departure: BrokerDeparture,
): PartitionChange | undefined {
  if (!partition.inSync.includes(brokerId)) return undefined;
  const others = partition.inSync.filter((member) => member !== brokerId);
  if (partition.leader !== brokerId)
    return others.length === 0 ? undefined : withInSync(image, topic.topicId, partition, others);
  const successor = nextLeader(image, topic.topicId, partition, brokerId);
  if (successor !== undefined) return successor;
  if (departure === 'shuts-down') return undefined;
  const sets = others.length === 0 ? {} : withInSync(image, topic.topicId, partition, others);
  return { ...sets, leader: 'none' };
}

interface PartitionPlace {
  readonly topic: TopicImage;
  readonly partition: PartitionImage;
}

function countsUnflushed(image: MetadataImage, { topicId }: TopicImage): boolean {
  return configValue(image, { scope: 'topic', topicId }, 'durability') === 'replicated';
}

export function changesOnReturn(image: MetadataImage, brokerId: BrokerId): readonly PartitionChanged[] {
  return changesOf(image, (topic, partition) => changeOnReturn(image, { topic, partition }, brokerId));
}

function changeOnReturn(
  image: MetadataImage,
  { topic, partition }: PartitionPlace,
  brokerId: BrokerId,
): PartitionChange | undefined {
  const { leader, inSync, eligible, failed } = partition;
  if (leader !== undefined || failed.includes(brokerId)) return undefined;
  const isIntact = hasReplica(image, partition, brokerId);
  if (isIntact && inSync.includes(brokerId)) return { leader: brokerId };
  // At this point, no in-sync replica can become the leader. The eligible leader replicas (ELR) also have all
  // acknowledged records. If the replica on `brokerId` is one of them, it becomes the leader.
  if (isIntact && eligible.includes(brokerId))
    return { ...withInSync(image, topic.topicId, partition, [brokerId]), leader: brokerId };
  const isReplica = partition.replicas.some((replica) => replica.brokerId === brokerId);
  return isReplica && countsUnflushed(image, topic) ? requestReelection(image, partition) : undefined;
}

/**
 * Elects a failed replica again if it is still in the in-sync set and no eligible leader replica (ELR) can replace it.
 */
function requestReelection(image: MetadataImage, partition: PartitionImage): PartitionChange | undefined {
  const { inSync, eligible, failed } = partition;
  const last = inSync.find((member) => failed.includes(member) && isAvailable(image, partition, member));
  if (last === undefined || eligible.length > 0) return undefined;
  return { leader: last, failed: failed.filter((member) => member !== last) };
}

export function changeOnReplicaRecovery(
  image: MetadataImage,
  { topicId, partition: number }: { readonly topicId: TopicId; readonly partition: number },
  { brokerId, leaderEpoch: asked }: { readonly brokerId: BrokerId; readonly leaderEpoch: LeaderEpoch },
): PartitionChanged | undefined {
  const topic = image.topics.get(topicId);
  const before = topic?.partitions[number];
  if (topic === undefined || before === undefined) return undefined;
  // The replica failed while it was the leader. The replica recovered before it reported the failure to the controller,
  // so the metadata still lists it as the leader. The replica has stopped leading in the current epoch, and can lead
  // again only in a new leader epoch.
  if (before.leader === brokerId && before.leaderEpoch === asked)
    return recordOf(image, topic, number, { leader: brokerId });
  if (!before.failed.includes(brokerId)) return undefined;
  const failed = before.failed.filter((member) => member !== brokerId);
  const partition = { ...before, failed };
  const led = isActive(image, brokerId) ? changeOnReturn(image, { topic, partition }, brokerId) : undefined;
  return recordOf(image, topic, number, { failed, ...led });
}

/**
 * Returns the change after a replica has reported a failure: normally, the replica leaves the in-sync replicas. If it
 * is the last in-sync replica, a replica in the ELR replaces it. Without a replacement, the failed replica stays in
 * sync (M4). If this replica has lost records and the ELR has no other replica, it can still lead, through an unclean
 * election. This happens only if the topic acknowledges unflushed records.
 */
export function changeOnReplicaFailure(
  image: MetadataImage,
  { topicId, partition: number }: { readonly topicId: TopicId; readonly partition: number },
  { brokerId, hasLost }: { readonly brokerId: BrokerId; readonly hasLost: boolean },
): PartitionChanged | undefined {
  const topic = image.topics.get(topicId);
  const partition = topic?.partitions[number];
  if (topic === undefined || partition === undefined) return undefined;
  const { inSync, eligible, failed, leader } = partition;
  const isMember = inSync.includes(brokerId);
  const others = inSync.filter((member) => member !== brokerId);
  const sets = isMember && others.length > 0 ? withInSync(image, topicId, partition, others) : { inSync, eligible };
  const successor = leader === brokerId ? nextLeader(image, topicId, partition, brokerId) : undefined;
  const change: PartitionChange = successor ?? (leader === brokerId ? { ...sets, leader: 'none' } : sets);
  // A replica that has lost records is not an eligible leader replica (ELR).
  const kept = (change.eligible ?? eligible).filter((member) => !hasLost || member !== brokerId);
  if (
    hasLost &&
    isMember &&
    others.length + kept.length === 0 &&
    countsUnflushed(image, topic) &&
    isAvailable(image, partition, brokerId)
  )
    return recordOf(image, topic, number, {
      ...uncleanLeaderChange(brokerId),
      failed: failed.filter((member) => member !== brokerId),
    });
  const isNewFailure =
    !failed.includes(brokerId) && partition.replicas.some((replica) => replica.brokerId === brokerId);
  const staysMember = isMember && others.length === 0;
  const isSame = change.leader === undefined && (staysMember || !isMember) && kept.length === eligible.length;
  if (isSame && !isNewFailure) return undefined;
  return recordOf(image, topic, number, {
    ...change,
    eligible: kept,
    failed: isNewFailure ? [...failed, brokerId] : failed,
  });
}

/**
 * Returns the change that elects `leader` in an unclean election. All other replicas must first copy the log of the new
 * leader (M16). The change therefore removes them from the in-sync replicas and from the eligible leader replicas
 * (ELR).
 */
export function uncleanLeaderChange(leader: BrokerId): PartitionChange {
  return { leader, inSync: [leader], eligible: [], recovery: 'recovering' };
}

export function canReceiveReplicas({ state, isDraining }: BrokerImage): boolean {
  return state === 'active' && !isDraining;
}

export function placementBrokers({ brokers }: Pick<MetadataImage, 'brokers'>): readonly BrokerImage[] {
  return [...brokers.values()].filter(canReceiveReplicas);
}

export function isActive(image: MetadataImage, brokerId: BrokerId): boolean {
  return image.brokers.get(brokerId)?.state === 'active';
}

export function isAvailable(image: MetadataImage, partition: PartitionImage, brokerId: BrokerId): boolean {
  return isActive(image, brokerId) && hasReplica(image, partition, brokerId);
}

export function mayLead(image: MetadataImage, partition: PartitionImage, brokerId: BrokerId): boolean {
  return isAvailable(image, partition, brokerId) && !partition.failed.includes(brokerId);
}

/**
 * Clears the eligible leader replicas (ELR) of the affected topics: after a change of `min.insync.replicas`, it is
 * unknown which replicas have all acknowledged records (M13).
 */
export function clearEligible(
  image: MetadataImage,
  isAffected: (topic: TopicImage) => boolean,
): readonly PartitionChanged[] {
  return changesOf(image, (topic, { eligible }) =>
    eligible.length > 0 && isAffected(topic) ? { eligible: [] } : undefined,
  );
}

function nextLeader(
  image: MetadataImage,
  topicId: TopicId,
  partition: PartitionImage,
  brokerId: BrokerId,
): PartitionChange | undefined {
  const others = partition.inSync.filter((member) => member !== brokerId);
  const leader = others.find((member) => mayLead(image, partition, member));
  if (leader !== undefined) return { ...withInSync(image, topicId, partition, others), leader };
  const eligible = partition.eligible.find((member) => member !== brokerId && mayLead(image, partition, member));
  if (eligible === undefined) return undefined;
  return { ...withInSync(image, topicId, partition, [eligible]), leader: eligible };
}

/**
 * The changed fields of a partition, without the epochs. The function `recordOf` converts these fields to a record, and
 * adds the new epochs.
 */
export type PartitionChange = Omit<
  PartitionChanged,
  'type' | 'topicId' | 'partition' | 'leaderEpoch' | 'partitionEpoch'
>;

export function changesOf(
  image: MetadataImage,
  changeOf: (topic: TopicImage, partition: PartitionImage) => PartitionChange | undefined,
): readonly PartitionChanged[] {
  const changes: PartitionChanged[] = [];
  for (const topic of image.topics.values()) {
    topic.partitions.forEach((partition, number) => {
      const change = changeOf(topic, partition);
      if (change !== undefined) changes.push(recordOf(image, topic, number, change));
    });
  }
  return changes;
}

/**
 * If a partition of a compacted topic gets a new leader, its joining replicas start again with empty logs (M20).
 *
 * If a joining replica copied from two leaders, it could get a record from the first leader, but not its later
 * tombstone. On the second leader, compaction may have already removed both. The joining replica would never see the
 * tombstone, and would keep the record. A replica that has been in sync at least once since it was placed does not have
 * this problem. Compaction deletes a tombstone only while all replicas are in sync, so this replica has received every
 * tombstone.
 */
function withJoiningPlacedAgain(
  image: MetadataImage,
  topicId: TopicId,
  before: PartitionImage,
  change: PartitionChange,
): PartitionChange {
  const { leader, inSync = before.inSync, eligible = before.eligible, replicas = before.replicas } = change;
  if (leader === undefined || leader === 'none' || leader === before.leader) return change;
  const joining = replicas.filter(
    ({ brokerId, role }) => role === 'joining' && ![...inSync, ...eligible].includes(brokerId),
  );
  if (joining.length === 0 || !cleanupPolicy(image, topicId).compacts) return change;
  const joiningIds = joining.map(({ brokerId }) => brokerId);
  return { ...change, ...placeAgain(image, { replicas }, joiningIds) };
}

export function recordOf(
  image: MetadataImage,
  { topicId, partitions }: TopicImage,
  partition: number,
  decided: PartitionChange,
): PartitionChanged {
  const before = partitions[partition] as PartitionImage;
  const change = withJoiningPlacedAgain(image, topicId, before, decided);
  return {
    type: 'partition-changed',
    topicId,
    partition,
    leaderEpoch: change.leader === undefined ? before.leaderEpoch : leaderEpoch(before.leaderEpoch + 1),
    partitionEpoch: partitionEpoch(before.partitionEpoch + 1),
    ...change,
  };
}

export function preferredLeaderChange(image: MetadataImage, partition: PartitionImage): PartitionChange | undefined {
  const { replicas, inSync, leader, recovery } = partition;
  const preferred = replicas[0]?.brokerId;
  if (preferred === undefined || preferred === leader || recovery === 'recovering') return undefined;
  return inSync.includes(preferred) && mayLead(image, partition, preferred) ? { leader: preferred } : undefined;
}

/**
 * Returns an unclean election if the topic allows it. The function elects the replica with the lowest `placedAt`,
 * because a replica that was placed later may still be empty.
 */
export function uncleanLeaderChangeIfAllowed(
  image: MetadataImage,
  partition: PartitionImage,
): PartitionChange | undefined {
  if (partition.leader !== undefined) return undefined;
  const candidates = partition.replicas.filter(({ brokerId }) => mayLead(image, partition, brokerId));
  const [elected] = candidates.toSorted((left, right) => left.placedAt - right.placedAt);
  return elected && uncleanLeaderChange(elected.brokerId);
}
