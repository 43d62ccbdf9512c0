/**
 * Decisions about topics: creation, changes and deletion.
 */
import { assert } from '../base/assert.ts';
import { topicId, type BrokerId } from '../base/ids.ts';
import { indexZero, leaderEpoch, partitionEpoch } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import {
  findTopic,
  type Assignment,
  type CreateTopic,
  type DecideContext,
  type DecisionResult,
  type DeleteTopic,
  type MetadataRefusal,
  type UpdateTopic,
} from './commands.ts';
import { configValue } from './configs.ts';
import { changesInSyncMin, checkConfigChanges, checkMetadataLevel, configRecords } from './decide-configs.ts';
import { hasMetadataLevel, reassignmentLevel, replicaIdentityLevel } from './features.ts';
import type { BrokerImage, MetadataImage, TopicCreated, TopicImage } from './image.ts';
import { placementBrokers, clearEligible, isActive, placeReplica, recordOf, targetOf } from './leader-election.ts';
import { checkTopicName, metadataLimits } from './limits.ts';
import { candidatesOf, placePartitions } from './placement.ts';
import { chooseTarget, reassign } from './reassignment.ts';
import type { MetadataRecord, PartitionChanged, PartitionCreated, PlacedReplica } from './records.ts';

interface NewPartitions {
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** If the list is empty, the controller chooses the brokers of the partitions. */
  readonly assignments: readonly Assignment[];
  /**
   * If true, fenced brokers get up to half of the replicas when too few brokers are active. Without this option, the
   * automatic creation of topics would fail while a broker restarts.
   */
  readonly mayUseFenced?: boolean;
}

function decideReplicas(
  image: MetadataImage,
  request: NewPartitions,
  context: DecideContext,
): Result<readonly PartitionCreated['partition'][], MetadataRefusal> {
  const { partitionCount, replicationFactor, assignments } = request;
  const { replicationFactorMax, replicasPerCommandMax } = metadataLimits;
  if (!(replicationFactor >= 1 && replicationFactor <= replicationFactorMax))
    return refused({ type: 'invalid-replication-factor', wanted: replicationFactor, max: replicationFactorMax });
  if (partitionCount * replicationFactor > replicasPerCommandMax)
    return refused({ type: 'limit-reached', limit: 'replicasPerCommandMax', max: replicasPerCommandMax });
  const placed = assignments.length > 0 ? checkAssignments(image, request) : place(image, request, context);
  if (!placed.ok) return placed;
  assert(placed.value.length === partitionCount, 'every new partition must have an assignment', { partitionCount });
  const added = new Map<BrokerId, number>();
  return ok(placed.value.map((assignment) => newPartition(image, assignment, added)));
}

function place(
  image: MetadataImage,
  { partitionCount, replicationFactor, mayUseFenced = false }: NewPartitions,
  { integerBelow }: DecideContext,
): Result<readonly Assignment[], MetadataRefusal> {
  const candidates = placementBrokers(image);
  const activeCount = Math.min(candidates.length, replicationFactor);
  const fencedCount = replicationFactor - activeCount;
  const fenced = remainingBrokers(image).filter(({ state }) => state !== 'active');
  if (fencedCount > (mayUseFenced ? Math.min(fenced.length, activeCount) : 0))
    return refused({ type: 'too-few-brokers', wanted: replicationFactor, available: candidates.length });
  const placed = placePartitions({ candidates, partitionCount, replicationFactor: activeCount, integerBelow });
  const fencedIds = fenced.slice(0, fencedCount).map(({ brokerId }) => brokerId);
  return ok(placed.map((activeIds) => [...activeIds, ...fencedIds]));
}

function checkAssignments(
  image: MetadataImage,
  request: NewPartitions,
): Result<readonly Assignment[], MetadataRefusal> {
  const { partitionCount, replicationFactor, assignments } = request;
  if (assignments.length !== partitionCount)
    return refused({
      type: 'invalid-assignment',
      partition: Math.min(assignments.length, partitionCount),
      why: `the command has ${assignments.length} assignments for ${partitionCount} partitions`,
    });
  for (const [partition, brokerIds] of assignments.entries()) {
    const why = findAssignmentProblem(image, brokerIds, replicationFactor);
    if (why !== undefined) return refused({ type: 'invalid-assignment', partition, why });
  }
  return ok(assignments);
}

function findAssignmentProblem(
  image: MetadataImage,
  brokerIds: Assignment,
  replicationFactor: number,
): string | undefined {
  if (brokerIds.length !== replicationFactor)
    return `the assignment has ${brokerIds.length} brokers instead of ${replicationFactor}`;
  if (new Set(brokerIds).size < brokerIds.length) return 'the assignment contains a broker twice';
  const unknown = brokerIds.find((brokerId) => !image.brokers.has(brokerId));
  if (unknown !== undefined) return `broker ${unknown} is not registered`;
  return brokerIds.some((brokerId) => isActive(image, brokerId))
    ? undefined
    : 'none of the brokers in the assignment is active';
}

/**
 * Creates a partition with one replica on each broker of the assignment. A replica on a fenced broker starts out of
 * sync. It joins the in-sync replicas after the broker is active and the replica has caught up.
 */
function newPartition(
  image: MetadataImage,
  assignment: Assignment,
  added: Map<BrokerId, number>,
): PartitionCreated['partition'] {
  const inSync = assignment.filter((brokerId) => isActive(image, brokerId));
  assert(inSync.length > 0, 'M4: a new partition must have an in-sync replica');
  return {
    replicas: assignment.map((brokerId) => newReplica(image, brokerId, added)),
    inSync,
    eligible: [],
    leader: inSync[0],
    failed: [],
    reassignment: undefined,
    recovery: 'recovered',
    uncleanEpoch: undefined,
    previousUncleanEpoch: undefined,
    leaderEpoch: leaderEpoch(0),
    partitionEpoch: partitionEpoch(0),
  };
}

function newReplica(image: MetadataImage, brokerId: BrokerId, added: Map<BrokerId, number>): PlacedReplica {
  const broker = image.brokers.get(brokerId);
  assert(broker !== undefined, 'M11: a replica must be placed on a registered broker');
  const before = added.get(brokerId) ?? 0;
  added.set(brokerId, before + 1);
  const placed = placeReplica(broker, broker.replicaCount + before);
  return hasMetadataLevel(image, replicaIdentityLevel) ? placed : { ...placed, placedAt: indexZero };
}

export function decideCreateTopic(image: MetadataImage, command: CreateTopic, context: DecideContext): DecisionResult {
  const { name, assignments, configs } = command;
  const isName = checkTopicName(name);
  if (!isName.ok) return refused({ type: 'invalid-topic-name', name, why: isName.problem });
  const existing = findTopic(image, { by: 'name', name, topicId: undefined });
  if (existing !== undefined) {
    if (command.ifNotExists) return ok({ answer: createdAnswer(existing, true), records: [] });
    return refused({ type: 'topic-exists', name, topicId: existing.topicId });
  }
  const partitionCount =
    command.partitionCount ?? (assignments.length || Number(configValue(image, cluster, 'num.partitions')));
  const areConfigs = checkConfigChanges(configs, 'topic', partitionCount);
  if (!areConfigs.ok) return areConfigs;
  const count = checkPartitionCount(image, { wanted: partitionCount, existing: 0 });
  if (!count.ok) return count;
  const replicationFactor = command.replicationFactor ?? assignments[0]?.length ?? defaultReplicationFactor(image);
  const mayUseFenced = command.replicationFactor === undefined;
  const wanted = { partitionCount: count.value, replicationFactor, assignments, mayUseFenced };
  const replicas = decideReplicas(image, wanted, context);
  if (!replicas.ok) return replicas;
  const id = topicId(context.uniqueId());
  const resource = { scope: 'topic', topicId: id } as const;
  return ok({
    answer: createdAnswer({ topicId: id, name, partitions: replicas.value }, false),
    records: [
      { type: 'topic-created', topicId: id, name, changedRevision: undefined },
      ...replicas.value.map((partition) => ({ type: 'partition-created', topicId: id, partition }) as const),
      ...configRecords(image, resource, configs),
    ],
  });
}

export function decideUpdateTopic(image: MetadataImage, command: UpdateTopic, context: DecideContext): DecisionResult {
  const found = checkTopic(image, command);
  if (!found.ok) return found;
  const topic = found.value;
  const { configs, assignments } = command;
  const existing = topic.partitions.length;
  const areConfigs = checkConfigChanges(configs, 'topic', existing);
  if (!areConfigs.ok) return areConfigs;
  const count = checkPartitionCount(image, { wanted: command.partitionCount ?? existing, existing });
  if (!count.ok) return count;
  const replicationFactor = command.replicationFactor ?? replicationFactorOf(topic);
  const addedCount = count.value - existing;
  const added = decideAddedReplicas(image, { topic, added: addedCount, assignments, replicationFactor }, context);
  if (!added.ok) return added;
  const reassigned = decideReplicationFactor(image, topic, command.replicationFactor, context);
  if (!reassigned.ok) return reassigned;
  const configured = configRecords(image, { scope: 'topic', topicId: topic.topicId }, configs);
  const cleared = changesInSyncMin(configured) ? clearEligible(image, ({ topicId }) => topicId === topic.topicId) : [];
  // M3: if a partition is in both `reassigned` and `cleared`, the two changes have the same new partition epoch. They
  // must therefore be merged into one record.
  const changes = new Map(reassigned.value.map((change) => [change.partition, change]));
  for (const change of cleared)
    changes.set(change.partition, { ...(changes.get(change.partition) ?? change), eligible: [] });
  const records: MetadataRecord[] = [
    ...changes.values(),
    ...added.value.map((partition) => ({ type: 'partition-created', topicId: topic.topicId, partition }) as const),
    ...configured,
  ];
  const { topicId: id, name } = topic;
  return ok({ answer: { type: 'topic-updated', topicId: id, name, partitionCount: count.value }, records });
}

export function decideDeleteTopic(image: MetadataImage, command: DeleteTopic): DecisionResult {
  const found = checkTopic(image, command);
  if (!found.ok) {
    if (found.problem.type !== 'topic-not-found' || !command.ifExists) return found;
    return ok({ answer: { type: 'topic-deleted', topicId: undefined, name: undefined }, records: [] });
  }
  const { topicId: id, name } = found.value;
  return ok({
    answer: { type: 'topic-deleted', topicId: id, name },
    records: [{ type: 'topic-deleted', topicId: id }],
  });
}

export function checkTopic(
  image: MetadataImage,
  { topic, expectedRevision }: Pick<DeleteTopic, 'topic' | 'expectedRevision'>,
): Result<TopicImage, MetadataRefusal> {
  const found = findTopic(image, topic.by === 'id' ? topic : { ...topic, topicId: undefined });
  if (found === undefined) return refused({ type: 'topic-not-found', topic });
  const { name, topicId: current, changedRevision } = found;
  const named = topic.topicId;
  if (named !== undefined && named !== current) return refused({ type: 'topic-id-mismatch', name, named, current });
  if (expectedRevision !== undefined && expectedRevision !== changedRevision)
    return refused({ type: 'topic-changed', name, expected: expectedRevision, changedRevision });
  return ok(found);
}

function decideAddedReplicas(
  image: MetadataImage,
  { topic, added, ...request }: { topic: TopicImage; added: number } & Omit<NewPartitions, 'partitionCount'>,
  context: DecideContext,
): Result<readonly PartitionCreated['partition'][], MetadataRefusal> {
  if (added === 0 && request.assignments.length > 0)
    return refused({
      type: 'invalid-assignment',
      partition: topic.partitions.length,
      why: 'the request adds no partitions',
    });
  if (added === 0) return ok([]);
  return decideReplicas(image, { partitionCount: added, ...request }, context);
}

/** Returns the replication factor that the topic will have when all running reassignments are complete. */
export function replicationFactorOf({ partitions: [first] }: Pick<TopicImage, 'partitions'>): number {
  return first === undefined ? 0 : targetOf(first).length;
}

function decideReplicationFactor(
  image: MetadataImage,
  topic: TopicImage,
  replicationFactor: number | undefined,
  { integerBelow }: DecideContext,
): Result<readonly PartitionChanged[], MetadataRefusal> {
  const { topicId: id, partitions } = topic;
  if (partitions.every((partition) => targetOf(partition).length === (replicationFactor ?? targetOf(partition).length)))
    return ok([]);
  const wanted = replicationFactor ?? 0;
  const level = checkMetadataLevel(image, reassignmentLevel);
  if (!level.ok) return level;
  const { replicationFactorMax: max, replicasPerCommandMax } = metadataLimits;
  if (!(wanted >= 1 && wanted <= max)) return refused({ type: 'invalid-replication-factor', wanted, max });
  if (partitions.length * wanted > replicasPerCommandMax)
    return refused({ type: 'limit-reached', limit: 'replicasPerCommandMax', max: replicasPerCommandMax });
  const candidates = candidatesOf(placementBrokers(image), integerBelow);
  const changes: PartitionChanged[] = [];
  for (const [number, partition] of partitions.entries()) {
    const target = chooseTarget(image, partition, wanted, candidates);
    if (target === undefined) return refused({ type: 'too-few-brokers', wanted, available: candidates.length });
    const change = reassign(image, { topicId: id, number, partition }, target);
    if (!change.ok) return refused({ type: 'invalid-assignment', partition: number, why: change.problem });
    if (change.value !== undefined) changes.push(recordOf(image, topic, number, change.value));
  }
  return ok(changes);
}

function checkPartitionCount(
  image: MetadataImage,
  { wanted, existing }: { wanted: number; existing: number },
): Result<number, MetadataRefusal> {
  const { partitionsPerTopicMax: max, partitionsMax } = metadataLimits;
  const min = Math.max(1, existing);
  if (!Number.isSafeInteger(wanted) || wanted < min || wanted > max)
    return refused({ type: 'invalid-partition-count', wanted, min, max });
  if (image.partitionCount + wanted - existing > partitionsMax)
    return refused({ type: 'limit-reached', limit: 'partitionsMax', max: partitionsMax });
  return ok(wanted);
}

const cluster = { scope: 'cluster' } as const;

/**
 * Returns the default replication factor. With `auto`, fenced brokers also count. Otherwise, a topic created during a
 * broker restart would have too few replicas forever.
 */
export function defaultReplicationFactor(image: MetadataImage): number {
  const value = configValue(image, cluster, 'default.replication.factor');
  if (value !== 'auto') return Number(value);
  return Math.max(1, Math.min(3, remainingBrokers(image).length));
}

/** Returns the registered brokers that are not draining. */
function remainingBrokers({ brokers }: MetadataImage): readonly BrokerImage[] {
  return [...brokers.values()].filter(({ isDraining }) => !isDraining);
}

function createdAnswer(
  {
    topicId: id,
    name,
    partitions,
  }: Pick<TopicImage, 'topicId' | 'name'> & {
    readonly partitions: readonly PartitionCreated['partition'][];
  },
  existedBefore: boolean,
): TopicCreated {
  return {
    type: 'topic-created',
    topicId: id,
    name,
    partitionCount: partitions.length,
    replicationFactor: partitions[0]?.replicas.length ?? 0,
    existedBefore,
  };
}
