/**
 * Decisions about partitions: in-sync replicas, failed replicas, reassignments, and leader elections on request.
 */
import { ok, refused, type Result } from '../base/result.ts';
import type {
  AlterReassignments,
  ChangeInSync,
  DecisionResult,
  ElectLeaders,
  InSyncChange,
  MetadataRefusal,
  ReportReplicaFailure,
} from './commands.ts';
import { checkBrokerEpoch } from './decide-brokers.ts';
import { checkMetadataLevel } from './decide-configs.ts';
import { reassignmentLevel } from './features.ts';
import { checkTopic } from './decide-topics.ts';
import type { BrokerImage, InSyncChangeOutcome, MetadataImage, PartitionImage, Replica } from './image.ts';
import {
  changeOnReplicaFailure,
  changeOnReplicaRecovery,
  changesOf,
  emptyLeaderChange,
  hasReplica,
  isActive,
  isAvailable,
  originalReplicas,
  preferredLeaderChange,
  recordOf,
  uncleanLeaderChange,
  uncleanLeaderChangeIfAllowed,
  withInSync,
  type PartitionChange,
} from './leader-election.ts';
import { metadataLimits } from './limits.ts';
import { completeReassignment, reassign } from './reassignment.ts';
import type { PartitionChanged } from './records.ts';

export function decideChangeInSync(image: MetadataImage, command: ChangeInSync): DecisionResult {
  const { changes } = command;
  const checked = checkPartitions(image, command, 'changes', changes);
  if (!checked.ok) return checked;
  const decisions = changes.map((change) => decideChange(image, command, change));
  const records = decisions.flatMap(({ record }) => (record === undefined ? [] : [record]));
  return ok({ answer: { type: 'in-sync-changed', outcomes: decisions.map(({ outcome }) => outcome) }, records });
}

export function decideReplicaFailure(image: MetadataImage, command: ReportReplicaFailure): DecisionResult {
  const { brokerId, partitions } = command;
  const checked = checkPartitions(image, command, 'partitions', partitions);
  if (!checked.ok) return checked;
  const records = partitions.flatMap(({ topicId, partition, leaderEpoch, hasLost, isBack }) => {
    const place = { topicId, partition };
    const isCurrent = image.topics.get(topicId)?.partitions[partition]?.leaderEpoch === leaderEpoch;
    const failure = isCurrent ? changeOnReplicaFailure(image, place, { brokerId, hasLost }) : undefined;
    const change = isBack ? changeOnReplicaRecovery(image, place, { brokerId, leaderEpoch }) : failure;
    return change === undefined ? [] : [change];
  });
  return ok({ answer: { type: 'replica-failure-reported', brokerId }, records });
}

function decideChange(
  image: MetadataImage,
  { brokerId }: ChangeInSync,
  change: InSyncChange,
): { readonly outcome: InSyncChangeOutcome; readonly record?: PartitionChanged } {
  const { topicId, partition, leaderEpoch, members, recovery } = change;
  const topic = image.topics.get(topicId);
  const before = topic?.partitions[partition];
  if (topic === undefined || before?.leader !== brokerId || before.leaderEpoch !== leaderEpoch)
    return { outcome: 'refused' };
  if (before.partitionEpoch !== change.partitionEpoch) return { outcome: 'stale' };
  if (!areMembers(image, before, change, brokerId)) return { outcome: 'refused' };
  const memberIds = members.map((member) => member.brokerId);
  const sets = withInSync(image, topicId, before, memberIds);
  // An in-sync replica has all records, so it is no longer marked as failed.
  const failed = before.failed.filter((member) => !memberIds.includes(member));
  const hasJoined = ({ brokerId: id, role }: Replica): boolean => role === 'joining' && memberIds.includes(id);
  const replicas = before.replicas.some(hasJoined)
    ? before.replicas.map((replica): Replica => (hasJoined(replica) ? { ...replica, role: 'member' } : replica))
    : undefined;
  const decided = { ...sets, failed, recovery, ...(replicas && { replicas }) };
  // If this change completes a reassignment, the same record also removes the old replicas.
  const completed = completeReassignment(image, topicId, { ...before, ...decided });
  // The record increases the partition epoch even if the in-sync replicas do not change. From the new epoch, the leader
  // learns that its proposal was accepted.
  return { outcome: 'accepted', record: recordOf(image, topic, partition, { ...decided, ...completed }) };
}

/**
 * Returns true if the leader may propose these in-sync replicas (M14). For each replica, the proposal must contain the
 * current `placedAt` and the current broker epoch. The broker must still have the directory of the replica. All
 * replicas except the leader must be on active brokers.
 */
function areMembers(
  image: MetadataImage,
  partition: PartitionImage,
  change: InSyncChange,
  leader: ChangeInSync['brokerId'],
): boolean {
  const ids = new Set(change.members.map(({ brokerId }) => brokerId));
  if (ids.size !== change.members.length || !ids.has(leader)) return false;
  if (change.recovery === 'recovering' && partition.recovery === 'recovered') return false;
  return change.members.every(
    ({ brokerId, brokerEpoch, placedAt }) =>
      hasReplica(image, partition, brokerId) &&
      partition.replicas.some((replica) => replica.brokerId === brokerId && replica.placedAt === placedAt) &&
      image.brokers.get(brokerId)?.brokerEpoch === brokerEpoch &&
      (brokerId === leader || isActive(image, brokerId)),
  );
}

function checkPartitions(
  image: MetadataImage,
  command: Pick<BrokerImage, 'brokerId' | 'brokerEpoch'>,
  field: string,
  partitions: readonly { readonly topicId: string; readonly partition: number }[],
): Result<void, MetadataRefusal> {
  const broker = checkBrokerEpoch(image, command);
  if (!broker.ok) return broker;
  const { partitionChangesMax } = metadataLimits;
  if (partitions.length === 0 || partitions.length > partitionChangesMax)
    return refused({ type: 'invalid', field, why: `the request must contain 1 to ${partitionChangesMax} partitions` });
  const names = new Set(partitions.map(({ topicId, partition }) => `${topicId}-${partition}`));
  if (names.size < partitions.length)
    return refused({ type: 'invalid', field, why: 'the request contains a partition twice' });
  return ok(undefined);
}

/**
 * Starts, changes or cancels reassignments of partitions of a topic. If one partition is invalid, the function refuses
 * the whole command.
 */
export function decideAlterReassignments(image: MetadataImage, command: AlterReassignments): DecisionResult {
  const { partitions } = command;
  const level = checkMetadataLevel(image, reassignmentLevel);
  if (!level.ok) return level;
  const found = checkTopic(image, { topic: command.topic, expectedRevision: undefined });
  if (!found.ok) return found;
  const { topicId, name } = found.value;
  const { partitionChangesMax } = metadataLimits;
  if (partitions.length === 0 || partitions.length > partitionChangesMax)
    return refused({
      type: 'invalid',
      field: 'partitions',
      why: `the request must contain 1 to ${partitionChangesMax} partitions`,
    });
  if (new Set(partitions.map(({ partition }) => partition)).size < partitions.length)
    return refused({ type: 'invalid', field: 'partitions', why: 'the request contains a partition twice' });
  const records: PartitionChanged[] = [];
  for (const { partition: number, brokerIds } of partitions) {
    const partition = found.value.partitions[number];
    if (partition === undefined)
      return refused({ type: 'invalid', field: 'partitions', why: `the topic has no partition ${number}` });
    if (brokerIds === undefined && partition.reassignment === undefined)
      return refused({ type: 'no-reassignment', name, partition: number });
    const target = brokerIds ?? originalReplicas(partition).map(({ brokerId }) => brokerId);
    const change = reassign(image, { topicId, number, partition }, target);
    if (!change.ok) return refused({ type: 'invalid-assignment', partition: number, why: change.problem });
    if (change.value !== undefined) records.push(recordOf(image, found.value, number, change.value));
  }
  return ok({ answer: { type: 'reassignments-altered', topicId, name }, records });
}

/**
 * An operator can start an unclean election even if `unclean.leader.election.enable` is false, but the command must
 * name the topic. If all replicas on active brokers are marked as failed, the controller elects one of the failed
 * replicas. The periodic elections never elect a failed replica.
 */
export function decideElectLeaders(image: MetadataImage, command: ElectLeaders): DecisionResult {
  const { election, partitions } = command;
  if (command.topic === undefined && (election === 'unclean' || partitions.length > 0))
    return refused({
      type: 'invalid',
      field: 'topic',
      why: 'the topic name is required for an unclean election or for a list of partitions',
    });
  const found = command.topic && checkTopic(image, { topic: command.topic, expectedRevision: undefined });
  if (found?.ok === false) return found;
  const topic = found?.value;
  const missing = partitions.find((number) => topic?.partitions[number] === undefined);
  if (missing !== undefined)
    return refused({ type: 'invalid', field: 'partitions', why: `the topic has no partition ${missing}` });
  const selected = new Set(partitions.map((number) => topic?.partitions[number]));
  const elect = election === 'preferred' ? preferredLeaderChange : operatorElection;
  const changes = changesOf(image, (of, partition) => {
    const isSelected = (topic === undefined || of === topic) && (selected.size === 0 || selected.has(partition));
    return isSelected ? elect(image, partition) : undefined;
  });
  const records = changes.slice(0, metadataLimits.partitionChangesMax);
  const leftCount = changes.length - records.length;
  return ok({ answer: { type: 'leaders-elected', electedCount: records.length, leftCount }, records });
}

/**
 * Returns the unclean election that an operator has requested, or undefined if no replica can lead. If the disks of all
 * replicas were replaced, the controller elects an empty replica.
 */
function operatorElection(image: MetadataImage, partition: PartitionImage): PartitionChange | undefined {
  const { leader, inSync, failed, recovery } = partition;
  const election = uncleanLeaderChangeIfAllowed(image, partition);
  if (leader !== undefined || election !== undefined) return election;
  const available = failed.filter((member) => isAvailable(image, partition, member));
  // The function prefers a failed replica that is still in sync, because it has the most records. Exception: during the
  // recovery from an unclean election, only the elected leader is in sync. That leader may have fewer records than the
  // other replicas.
  const last = recovery === 'recovered' ? available.find((member) => inSync.includes(member)) : undefined;
  const elected = last ?? available[0];
  if (elected === undefined) return emptyLeaderChange(image, partition);
  return { ...uncleanLeaderChange(elected), failed: failed.filter((member) => member !== elected) };
}
