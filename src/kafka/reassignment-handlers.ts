/**
 * The APIs that move replicas to other brokers.
 */
import { listReassignments } from '../api/cluster/reassignments.ts';
import type { FieldPaths } from '../api/metadata/problems.ts';
import { checkAccess, clusterAccess } from '../api/server/access.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import type { RequestContext } from '../api/server/request-context.ts';
import { parseBrokerId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { PartitionReassignment } from '../metadata/commands.ts';
import { findTopicByName, type PartitionImage } from '../metadata/image.ts';
import { targetOf } from '../metadata/leader-election.ts';
import { nameFromKafka, nameInKafka } from './cluster-view.ts';
import { adminErrorCode, errorFields, kafkaErrors } from './errors.ts';
import { changeEach, contextWithin, handle, type KafkaCall, type ServedApi } from './handler.ts';
import { alterPartitionReassignmentsApi, listPartitionReassignmentsApi } from './messages/topics.ts';
import { partitionsByTopic } from './partitions.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

/** Kafka's field names, for use in error messages. */
const paths: FieldPaths = {
  name: 'name',
  partitionCount: 'partitions',
  replicationFactor: 'replicas',
  assignments: 'partitions',
  configs: 'configs',
};

type AskedPartition = RequestOf<typeof alterPartitionReassignmentsApi>['topics'][number]['partitions'][number];

/**
 * Returns a separate result for each partition. If the controller rejects the command for a whole topic, the broker
 * retries with one command per partition.
 */
async function alterReassignments(
  call: KafkaCall,
  { topics, timeoutMs, allowReplicationFactorChange }: RequestOf<typeof alterPartitionReassignmentsApi>,
): Promise<ResponseOf<typeof alterPartitionReassignmentsApi>> {
  const context = contextWithin(call, timeoutMs);
  const fields = { allowReplicationFactorChange, errorMessage: null };
  const image = await call.metadata.read(context, 'linearizable');
  const allowed = image.ok ? checkAccess(context, image.value, clusterAccess('alter')) : image;
  if (!image.ok || !allowed.ok) return { ...fields, ...errorFields(allowed), responses: [] };
  const responses = [];
  for (const { name, partitions } of topics) {
    const topic = nameFromKafka(name);
    const states = findTopicByName(image.value, topic)?.partitions ?? [];
    const problems = new Map<number, ApiProblem>();
    const changes: PartitionReassignment[] = [];
    for (const asked of partitions) {
      const change = readChange(states[asked.partitionIndex], asked, allowReplicationFactorChange);
      if (change.ok) changes.push(change.value);
      else problems.set(asked.partitionIndex, change.problem);
    }
    for (const [partition, problem] of await alterTopic(call, context, topic, changes))
      problems.set(partition, problem);
    responses.push({
      name,
      partitions: partitions.map(({ partitionIndex }) => {
        const problem = problems.get(partitionIndex);
        return { partitionIndex, ...errorFields(problem === undefined ? ok(undefined) : refused(problem)) };
      }),
    });
  }
  return { ...fields, errorCode: kafkaErrors.none, responses };
}

function readChange(
  state: PartitionImage | undefined,
  { partitionIndex: partition, replicas }: AskedPartition,
  allowsOtherFactor: boolean,
): Result<PartitionReassignment, ApiProblem> {
  if (state === undefined) return refused({ error: 'unknown-topic', message: 'the partition does not exist' });
  if (replicas === null) return ok({ partition, brokerIds: undefined });
  const ids = replicas.flatMap((replica) => {
    const id = parseBrokerId(replica);
    return id.ok ? [id.value] : [];
  });
  if (ids.length < replicas.length)
    return refused({
      error: 'invalid-replica-assignment',
      message: 'the list of replicas contains an invalid broker id',
    });
  const count = targetOf(state).length;
  if (!allowsOtherFactor && ids.length !== count)
    return refused({
      error: 'invalid-replication-factor',
      message: `the partition has ${count} replicas, and the request does not allow a change of the replication factor`,
    });
  return ok({ partition, brokerIds: ids });
}

/** Returns the errors of the partitions that the controller did not change. */
async function alterTopic(
  { metadata }: KafkaCall,
  context: RequestContext,
  name: string,
  partitions: readonly PartitionReassignment[],
): Promise<ReadonlyMap<number, ApiProblem>> {
  const problems = new Map<number, ApiProblem>();
  if (partitions.length === 0) return problems;
  const change = async (changed: readonly PartitionReassignment[]) => {
    const topic = { by: 'name', name, topicId: undefined } as const;
    const command = { type: 'alter-reassignments', topic, partitions: changed, validateOnly: false } as const;
    const made = await metadata.change(context, 'reassignments-altered', { command, requestId: undefined, paths });
    // This node waits until its copy of the metadata contains the change, so that the client's next request sees it.
    if (made.ok) await metadata.read({ ...context, metadataRevision: made.value.revision }, 'local');
    return made;
  };
  const all = await change(partitions);
  if (all.ok) return problems;
  // The controller rejects the whole command even if only one partition is invalid. The broker therefore sends a
  // separate command for each partition.
  const results = partitions.length === 1 ? [all] : await changeEach(partitions, (partition) => change([partition]));
  for (const [at, result] of results.entries())
    if (!result.ok) problems.set(partitions[at]?.partition ?? 0, result.problem);
  return problems;
}

async function handleListReassignments(
  { metadata, context }: KafkaCall,
  { topics: asked }: RequestOf<typeof listPartitionReassignmentsApi>,
): Promise<ResponseOf<typeof listPartitionReassignmentsApi>> {
  const image = await metadata.read(context, 'linearizable');
  if (!image.ok) return { errorCode: adminErrorCode(image.problem), errorMessage: image.problem.message, topics: [] };
  const topics = new Map<
    string,
    ResponseOf<typeof listPartitionReassignmentsApi>['topics'][number]['partitions'][number][]
  >();
  const wanted = asked === null ? undefined : partitionsByTopic(asked);
  for (const { topic: name, partition, target, adding, removing } of listReassignments(image.value)) {
    const topic = nameInKafka(name);
    if (wanted !== undefined && wanted.get(topic)?.has(partition) !== true) continue;
    const row = {
      partitionIndex: partition,
      // Kafka's tools expect the new replicas first.
      replicas: [...target, ...removing],
      addingReplicas: adding,
      removingReplicas: removing,
    };
    const rows = topics.get(topic);
    if (rows === undefined) topics.set(topic, [row]);
    else rows.push(row);
  }
  return {
    errorCode: kafkaErrors.none,
    errorMessage: null,
    topics: [...topics].map(([name, partitions]) => ({ name, partitions })),
  };
}

export const reassignmentApis: readonly ServedApi[] = [
  handle(alterPartitionReassignmentsApi, alterReassignments, { needsController: true }),
  handle(listPartitionReassignmentsApi, handleListReassignments, { needsController: true }),
];
