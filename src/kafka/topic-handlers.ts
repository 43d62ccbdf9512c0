/**
 * The APIs that create, change and delete topics and their records. Each topic of a request has a separate result.
 */
import { preferredElectionProblem, uncleanElectionProblem } from '../api/cluster/elections.ts';
import { deleteRecords } from '../api/log/service.ts';
import { missingTopic } from '../api/metadata/client.ts';
import type { FieldPaths } from '../api/metadata/problems.ts';
import { waitUntilServed } from '../api/metadata/topic-ready.ts';
import { canDescribeConfigs, checkAccess, clusterAccess, visibleTo } from '../api/server/access.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import type { RequestContext } from '../api/server/request-context.ts';
import { parseBrokerId } from '../base/ids.ts';
import { parseOffset } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { Assignment, ElectLeaders, TopicRef } from '../metadata/commands.ts';
import { cleanupPolicy } from '../metadata/configs.ts';
import { findTopicByName, isInternalTopic, type MetadataImage, type PartitionImage } from '../metadata/image.ts';
import { checkTopicName } from '../metadata/limits.ts';
import { nameFromKafka, nameInKafka, noTopicId } from './cluster-view.ts';
import { configRows, readChanges } from './config-handlers.ts';
import { adminErrorCode, errorFields, kafkaErrorCode, kafkaErrors, messageForKafka } from './errors.ts';
import { changeEach, contextWithin, handle, type KafkaCall, type ServedApi } from './handler.ts';
import { allowedOperations, findNameProblem, topicRow } from './metadata-handlers.ts';
import { describeTopicPartitionsApi } from './messages/metadata.ts';
import {
  createPartitionsApi,
  createTopicsApi,
  deleteRecordsApi,
  deleteTopicsApi,
  electLeadersApi,
} from './messages/topics.ts';
import { lastOfEach, partitionErrorCode, servePartitions } from './partitions.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

/** A client sends -1 to request the cluster's default value. In DeleteRecords, -1 means the high watermark. */
const notChosen = -1;

/** Kafka's field names, for use in error messages. */
const paths: FieldPaths = {
  name: 'name',
  partitionCount: 'num_partitions',
  replicationFactor: 'replication_factor',
  assignments: 'assignments',
  configs: 'configs',
};

/**
 * Calls `change` for each topic. As in Kafka, a topic that occurs twice in a request gets an error and stays unchanged.
 */
async function changeTopics<Topic, Value>(
  topics: readonly Topic[],
  nameOf: (topic: Topic) => string,
  change: (topic: Topic) => Promise<Result<Value, ApiProblem>>,
): Promise<readonly { readonly topic: Topic; readonly result: Result<Value, ApiProblem> }[]> {
  const byName = new Map<string, { readonly topic: Topic; isTwice: boolean }>();
  for (const topic of topics) {
    const known = byName.get(nameOf(topic));
    if (known === undefined) byName.set(nameOf(topic), { topic, isTwice: false });
    else known.isTwice = true;
  }
  return changeEach([...byName.values()], async ({ topic, isTwice }) => ({
    topic,
    result: isTwice ? refused(occursTwice(nameOf(topic))) : await change(topic),
  }));
}

function occursTwice(name: string): ApiProblem {
  return { error: 'invalid-request', message: `the request contains the topic ${name} several times` };
}

type NewTopic = RequestOf<typeof createTopicsApi>['topics'][number];
type CreatedTopic = ResponseOf<typeof createTopicsApi>['topics'][number];

async function createTopics(
  call: KafkaCall,
  { topics, timeoutMs, validateOnly }: RequestOf<typeof createTopicsApi>,
): Promise<ResponseOf<typeof createTopicsApi>> {
  const context = contextWithin(call, timeoutMs);
  const created = await changeTopics(
    topics,
    ({ name }) => name,
    (topic) => createTopic(call, context, { topic, validateOnly }),
  );
  return {
    topics: created.map(({ topic: { name }, result }) =>
      result.ok ? result.value : { name, ...errorFields(result), configs: [] },
    ),
  };
}

async function createTopic(
  call: KafkaCall,
  context: RequestContext,
  { topic, validateOnly }: { readonly topic: NewTopic; readonly validateOnly: boolean },
): Promise<Result<CreatedTopic, ApiProblem>> {
  const { name: askedName, numPartitions, replicationFactor } = topic;
  const name = nameFromKafka(askedName);
  if (replicationFactor !== notChosen && replicationFactor < 1)
    return refused({
      error: 'invalid-replication-factor',
      message: `the replication factor is ${replicationFactor}; use at least 1, or -1 for the default`,
    });
  if (isInternalTopic(name))
    return refused({ error: 'topic-already-exists', message: 'the cluster creates its internal topics itself' });
  const known = call.metadata.find();
  const problem = known.ok ? findNameProblem(call, known.value.image, name) : undefined;
  if (problem !== undefined) return refused(problem);
  // If a request contains a config twice, the last value applies, as in Kafka.
  const configs = readChanges([...new Map(topic.configs.map((one) => [one.name, one])).values()], 'topic');
  if (!configs.ok) return configs;
  if (topic.assignments.length > 0 && (numPartitions !== notChosen || replicationFactor !== notChosen))
    return refused({
      error: 'invalid-request',
      message:
        'if the request contains replica assignments, the number of partitions and the replication factor must be -1',
    });
  const byPartition = topic.assignments.toSorted((one, other) => one.partitionIndex - other.partitionIndex);
  if (byPartition.some(({ partitionIndex }, at) => partitionIndex !== at)) return refused(partitionsMissing);
  const assignments = readAssignments(byPartition);
  if (!assignments.ok) return assignments;
  const command = {
    type: 'create-topic',
    name,
    partitionCount: numPartitions === notChosen ? undefined : numPartitions,
    replicationFactor: replicationFactor === notChosen ? undefined : replicationFactor,
    assignments: assignments.value,
    configs: configs.value,
    ifNotExists: false,
    validateOnly,
  } as const;
  const made = await call.metadata.change(context, 'topic-created', { command, requestId: undefined, paths });
  if (!made.ok) return made;
  const { answer, revision: metadataRevision } = made.value;
  const image = await call.metadata.read({ ...context, metadataRevision }, 'local');
  // The broker waits until the new partitions have leaders, so that the next requests of clients succeed.
  if (!validateOnly && image.ok) await waitUntilServed(call, context, answer.topicId);
  return ok({
    name: askedName,
    ...(!validateOnly && { topicId: answer.topicId }),
    errorCode: kafkaErrors.none,
    errorMessage: null,
    numPartitions: answer.partitionCount,
    replicationFactor: answer.replicationFactor,
    configs:
      image.ok && canDescribeConfigs(context.identity, image.value, name)
        ? configRows(image.value, { scope: 'topic', topicId: answer.topicId })
        : [],
  });
}

const partitionsMissing: ApiProblem = {
  error: 'invalid-replica-assignment',
  message: 'the partition numbers in the assignments must start at 0 and have no gaps',
};

function readAssignments(
  assignments: readonly { readonly brokerIds: readonly number[] }[],
): Result<readonly Assignment[], ApiProblem> {
  const read: Assignment[] = [];
  for (const { brokerIds } of assignments) {
    if (brokerIds.length === 0)
      return refused({ error: 'invalid-replica-assignment', message: 'a partition must have at least one replica' });
    const ids = brokerIds.map(parseBrokerId);
    const invalid = brokerIds.find((_, at) => ids[at]?.ok === false);
    if (invalid !== undefined)
      return refused({ error: 'invalid-replica-assignment', message: `broker ${invalid} does not exist` });
    read.push(ids.flatMap((id) => (id.ok ? [id.value] : [])));
  }
  return ok(read);
}

async function createPartitions(
  call: KafkaCall,
  { topics, timeoutMs, validateOnly }: RequestOf<typeof createPartitionsApi>,
): Promise<ResponseOf<typeof createPartitionsApi>> {
  const context = contextWithin(call, timeoutMs);
  const image = await call.metadata.read(context, 'linearizable');
  const changed = await changeTopics(
    topics,
    ({ name }) => name,
    async ({ name: askedName, count, assignments: asked }) => {
      const name = nameFromKafka(askedName);
      if (!image.ok) return image;
      const assignments = readAssignments(asked ?? []);
      if (!assignments.ok) return assignments;
      const current = findTopicByName(image.value, name);
      const added = count - (current?.partitions.length ?? 0);
      // The gRPC method UpdateTopic accepts a request that leaves the number of partitions unchanged, but Kafka rejects
      // it.
      if (current !== undefined && added === 0)
        return refused({ error: 'invalid-partitions', message: `topic ${name} already has ${count} partitions` });
      if (current !== undefined && added > 0 && asked !== null && asked.length !== added)
        return refused({
          error: 'invalid-replica-assignment',
          message: `the request adds ${added} partitions, but contains assignments for ${asked.length} partitions`,
        });
      const command = {
        type: 'update-topic',
        topic: { by: 'name', name, topicId: current?.topicId },
        partitionCount: count,
        assignments: assignments.value,
        configs: [],
        expectedRevision: undefined,
        validateOnly,
      } as const;
      const made = await call.metadata.change(context, 'topic-updated', { command, requestId: undefined, paths });
      if (made.ok && !validateOnly) {
        await call.metadata.read({ ...context, metadataRevision: made.value.revision }, 'local');
        await waitUntilServed(call, context, made.value.answer.topicId);
      }
      return made;
    },
  );
  return {
    results: changed.map(({ topic: { name }, result }) => ({
      name,
      ...errorFields(result),
    })),
  };
}

/**
 * Up to version 5 of DeleteTopics, the client sends topic names. In later versions, it sends topic names or topic ids.
 */
async function deleteTopics(
  call: KafkaCall,
  { topics, topicNames, timeoutMs }: RequestOf<typeof deleteTopicsApi>,
): Promise<ResponseOf<typeof deleteTopicsApi>> {
  const context = contextWithin(call, timeoutMs);
  const refs: TopicRef[] = [
    ...topicNames.map((name) => ({ by: 'name', name: nameFromKafka(name), topicId: undefined }) as const),
    ...topics.map(({ name, topicId }): TopicRef => {
      if (name === null) return { by: 'id', topicId };
      return { by: 'name', name: nameFromKafka(name), topicId: topicId === noTopicId ? undefined : topicId };
    }),
  ];
  const deleted = await changeTopics(
    refs,
    (topic) => (topic.by === 'name' ? topic.name : topic.topicId),
    async (topic) => {
      const hasOneKey = topic.by === 'name' ? topic.topicId === undefined : topic.topicId !== noTopicId;
      if (!hasOneKey)
        return refused({
          error: 'invalid-request',
          message: 'the request must contain either the name or the id of the topic',
        });
      const command = {
        type: 'delete-topic',
        topic,
        ifExists: false,
        expectedRevision: undefined,
        validateOnly: false,
      } as const;
      const made = await call.metadata.change(context, 'topic-deleted', { command, requestId: undefined, paths });
      if (!made.ok) return made;
      // This node waits until its copy of the metadata contains the deletion, so that later requests on this connection
      // do not find the topic.
      await call.metadata.read({ ...context, metadataRevision: made.value.revision }, 'local');
      return ok(made.value.answer);
    },
  );
  return {
    responses: deleted.map(({ topic, result }) => {
      const name = topic.by === 'name' ? nameInKafka(topic.name) : null;
      if (result.ok)
        return { name: result.value.name ?? name, topicId: result.value.topicId, errorCode: kafkaErrors.none };
      const isUnknownId = topic.by === 'id' && result.problem.error === 'unknown-topic';
      return {
        name,
        topicId: topic.topicId,
        errorCode: isUnknownId ? kafkaErrors.unknownTopicId : adminErrorCode(result.problem),
        errorMessage: messageForKafka(result.problem.message),
      };
    }),
  };
}

async function handleDeleteRecords(
  call: KafkaCall,
  { topics: asked, timeoutMs }: RequestOf<typeof deleteRecordsApi>,
): Promise<ResponseOf<typeof deleteRecordsApi>> {
  const topics = asked.map((topic) => {
    return { ...topic, partitions: lastOfEach(topic.partitions, ({ partitionIndex }) => partitionIndex) };
  });
  const known = call.metadata.find();
  // The broker reports POLICY_VIOLATION for a compacted topic only to clients that may describe the topic. Otherwise,
  // the error would show that a hidden topic exists.
  const image = known.ok ? visibleTo(call.context.identity, known.value.image) : undefined;
  const refusals = new Map(topics.map(({ name }) => [name, image && deletionErrorCode(image, name)]));
  const outcomeOf = await servePartitions(call, {
    topics: topics.filter(({ name }) => refusals.get(name) === undefined),
    read: ({ partitionIndex: partition, offset }) => {
      const before = offset === notChosen ? ok(undefined) : parseOffset(offset);
      return before.ok
        ? ok({ partition, before: before.value })
        : refused({ error: 'offset-out-of-range', message: `the offset ${offset} does not exist` });
    },
    serve: (host, partitions) =>
      deleteRecords(
        { ...call.log, host, context: call.context },
        // If the request has no timeout, the response waits until the records are deleted.
        { timeoutMs: timeoutMs > 0 ? timeoutMs : undefined, partitions },
      ),
  });
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((partition) => {
        const outcome = outcomeOf(partition);
        return {
          partitionIndex: partition.partitionIndex,
          lowWatermark: outcome.problem === undefined ? outcome.logStart : notChosen,
          errorCode: refusals.get(name) ?? partitionErrorCode({ name }, outcome),
        };
      }),
    })),
  };
}

/** Returns an error code if clients cannot delete records of the topic. */
function deletionErrorCode(image: MetadataImage, name: string): number | undefined {
  const topic = findTopicByName(image, nameFromKafka(name));
  if (topic === undefined) return undefined;
  if (isInternalTopic(topic.name)) return kafkaErrorCode('invalid-topic');
  return cleanupPolicy(image, topic.topicId).deletes ? undefined : kafkaErrors.policyViolation;
}

/** Maximum number of partitions in one response. */
const partitionsDescribedMax = 2000;

type DescribedTopic = ResponseOf<typeof describeTopicPartitionsApi>['topics'][number];

/**
 * Describes topics in alphabetical order. If the response is full, it ends with a cursor, and the client sends the
 * cursor in its next request.
 */
async function describeTopicPartitions(
  call: KafkaCall,
  { topics: asked, responsePartitionLimit, cursor }: RequestOf<typeof describeTopicPartitionsApi>,
): Promise<ResponseOf<typeof describeTopicPartitionsApi>> {
  const found = await call.metadata.read(call.context, 'local');
  if (!found.ok) return { topics: asked.map(({ name }) => missingRow(name, adminErrorCode(found.problem))) };
  const isCursorAsked = asked.length === 0 || asked.some(({ name }) => name === cursor?.topicName);
  if (cursor !== null && (cursor.partitionIndex < 0 || !isCursorAsked))
    return { topics: asked.map(({ name }) => missingRow(name, kafkaErrorCode('invalid-request'))) };
  const image = found.value;
  const names =
    asked.length === 0
      ? [...image.topicIdsByName.keys()].map(nameInKafka).sort()
      : [...new Set(asked.map(({ name }) => name))].sort();
  const described: DescribedTopic[] = [];
  let left = Math.min(Math.max(1, responsePartitionLimit), partitionsDescribedMax);
  for (const topicName of names) {
    if (cursor !== null && topicName < cursor.topicName) continue;
    if (left === 0) return { topics: described, nextCursor: { topicName, partitionIndex: 0 } };
    const topic = findTopicByName(image, nameFromKafka(topicName));
    if (topic === undefined) {
      const named = { by: 'name', name: nameFromKafka(topicName), topicId: undefined } as const;
      const { error } = checkTopicName(topicName).ok ? missingTopic(call.context, image, named) : invalidTopic;
      const topicAuthorizedOperations = allowedOperations(call, image, { resource: 'topic', name: topicName });
      described.push({ ...missingRow(topicName, kafkaErrorCode(error)), topicAuthorizedOperations });
      continue;
    }
    const from = cursor?.topicName === topicName ? Math.max(0, cursor.partitionIndex) : 0;
    const { partitions, ...row } = topicRow(call, image, topic);
    const shown = partitions.slice(from, from + left);
    described.push({
      ...row,
      partitions: shown.map((partition) => ({
        ...partition,
        eligibleLeaderReplicas: topic.partitions[partition.partitionIndex]?.eligible ?? [],
        lastKnownElr: [],
      })),
      topicAuthorizedOperations: allowedOperations(call, image, { resource: 'topic', name: topic.name }),
    });
    left -= shown.length;
    const next = from + shown.length;
    if (next < partitions.length) return { topics: described, nextCursor: { topicName, partitionIndex: next } };
  }
  return { topics: described };
}

const invalidTopic = { error: 'invalid-topic' } as const;

function missingRow(name: string, errorCode: number): DescribedTopic {
  return { errorCode, name, partitions: [] };
}

const electionNotNeeded = 84;
/** Error codes for a partition whose election failed. */
const noElection = { preferred: 80, unclean: 83 } as const;

async function electLeaders(
  call: KafkaCall,
  { electionType, topicPartitions, timeoutMs }: RequestOf<typeof electLeadersApi>,
): Promise<ResponseOf<typeof electLeadersApi>> {
  const context = contextWithin(call, timeoutMs);
  if (electionType < 0 || electionType > 1)
    return { errorCode: kafkaErrorCode('invalid-request'), replicaElectionResults: [] };
  const election = electionType === 0 ? 'preferred' : 'unclean';
  const image = await call.metadata.read(context, 'linearizable');
  const allowed = image.ok ? checkAccess(context, image.value, clusterAccess('alter')) : image;
  if (!image.ok || !allowed.ok)
    return { errorCode: allowed.ok ? kafkaErrors.none : adminErrorCode(allowed.problem), replicaElectionResults: [] };
  const asked = topicPartitions ?? topicsToElect(image.value, election);
  const results = [];
  for (const { topic, partitions } of asked) {
    const states = findTopicByName(image.value, nameFromKafka(topic))?.partitions ?? [];
    const needed = new Set(
      partitions.filter((index) => states[index] !== undefined && needsElection(states[index], election)),
    );
    const problems = await elect(call, context, { election, topic, partitions: [...needed] });
    if (!problems.ok) return { errorCode: adminErrorCode(problems.problem), replicaElectionResults: results };
    const partitionResult = partitions.map((partitionId) => {
      const isUnknown = states[partitionId] === undefined;
      const errorMessage = isUnknown ? `the partition ${topic}-${partitionId} does not exist` : null;
      if (isUnknown) return { partitionId, errorCode: kafkaErrorCode('unknown-topic'), errorMessage };
      if (!needed.has(partitionId)) return { partitionId, errorCode: electionNotNeeded, errorMessage };
      const message = problems.value.get(partitionId) ?? null;
      return {
        partitionId,
        errorCode: message === null ? kafkaErrors.none : noElection[election],
        errorMessage: message,
      };
    });
    results.push({ topic, partitionResult });
  }
  return { errorCode: kafkaErrors.none, replicaElectionResults: results };
}

type Election = ElectLeaders['election'];

function needsElection({ leader, replicas }: PartitionImage, election: Election): boolean {
  return election === 'preferred' ? leader !== replicas[0]?.brokerId : leader === undefined;
}

function topicsToElect({ topics }: MetadataImage, election: Election) {
  const found = [...topics.values()].map(({ name, partitions }) => ({
    topic: nameInKafka(name),
    partitions: [...partitions.keys()].filter((index) => {
      const partition = partitions[index];
      return partition !== undefined && needsElection(partition, election);
    }),
  }));
  return found.filter(({ partitions }) => partitions.length > 0);
}

/** Elects leaders, and returns an error for each partition whose election failed. */
async function elect(
  { metadata }: KafkaCall,
  context: RequestContext,
  {
    election,
    topic: askedName,
    partitions,
  }: Pick<ElectLeaders, 'election' | 'partitions'> & { readonly topic: string },
): Promise<Result<ReadonlyMap<number, string>, ApiProblem>> {
  const problems = new Map<number, string>();
  if (partitions.length === 0) return ok(problems);
  const name = nameFromKafka(askedName);
  const topic = { by: 'name', name, topicId: undefined } as const;
  const command = { type: 'elect-leaders', election, topic, partitions, validateOnly: false } as const;
  const send = () => metadata.change(context, 'leaders-elected', { command, requestId: undefined, paths });
  let made = await send();
  // One metadata command can elect only a limited number of leaders, so the broker may have to send several commands.
  while (made.ok && made.value.answer.electedCount > 0 && made.value.answer.leftCount > 0) made = await send();
  if (!made.ok) return made;
  const image = await metadata.read({ ...context, metadataRevision: made.value.revision }, 'local');
  if (!image.ok) return image;
  const states = findTopicByName(image.value, name)?.partitions;
  const problemOf = election === 'preferred' ? preferredElectionProblem : uncleanElectionProblem;
  for (const index of partitions) {
    const state = states?.[index];
    const problem = state === undefined ? 'the topic was deleted' : problemOf(image.value, state);
    if (problem !== undefined) problems.set(index, problem);
  }
  return ok(problems);
}

export const topicApis: readonly ServedApi[] = [
  handle(createTopicsApi, createTopics, { needsController: true }),
  handle(createPartitionsApi, createPartitions, { needsController: true }),
  handle(deleteTopicsApi, deleteTopics, { needsController: true }),
  handle(describeTopicPartitionsApi, describeTopicPartitions),
  handle(deleteRecordsApi, handleDeleteRecords),
  handle(electLeadersApi, electLeaders, { needsController: true }),
];
