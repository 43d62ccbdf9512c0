/**
 * The APIs with which a Kafka client finds brokers, topics and the leaders of partitions.
 */
import { ensureGroupsTopic } from '../api/group/coordinator-topics.ts';
import { createMissingTopics, createsTopics, readLatestMetadata } from '../api/metadata/auto-create.ts';
import { waitUntilServed } from '../api/metadata/topic-ready.ts';
import { missingTopic } from '../api/metadata/client.ts';
import { isAllowed, visibleTo } from '../api/server/access.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import { indexZero } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { AclOperation, AclResource } from '../metadata/access.ts';
import {
  findTopicByName,
  isInternalTopic,
  transactionsTopic,
  type MetadataImage,
  type PartitionImage,
  type TopicImage,
} from '../metadata/image.ts';
import { checkTopicName } from '../metadata/limits.ts';
import { aclOperations } from '../wire/internal/access.ts';
import { findKafkaBroker, kafkaBrokers, nameFromKafka, nameInKafka, noTopicId } from './cluster-view.ts';
import { kafkaErrorCode, kafkaErrors, topicCreationErrorCode } from './errors.ts';
import { handle, type KafkaCall, type ServedApi } from './handler.ts';
import { describeClusterApi, metadataApi } from './messages/metadata.ts';
import type { RequestOf, ResponseOf } from './schema.ts';
import { findTransactionsTopic } from './transaction-handlers.ts';

type WantedTopic = NonNullable<RequestOf<typeof metadataApi>['topics']>[number];
type TopicRow = ResponseOf<typeof metadataApi>['topics'][number];

/** Before this version of Metadata, clients do not know the error LISTENER_NOT_FOUND. */
const listenerNotFoundFrom = 6;

/** Kafka's responses do not list the allowed operations for transactional ids. */
type ListedResource = Exclude<AclResource, 'transactional-id'>;

/** For each kind of resource, the operations that a response can contain. */
const operations: Readonly<Record<ListedResource, readonly AclOperation[]>> = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'],
  group: ['read', 'delete', 'describe', 'describe-configs', 'alter-configs'],
  cluster: ['create', 'alter', 'describe', 'describe-configs', 'alter-configs'],
};
/** Operations on the cluster that need no ACL: ClusterAction and IdempotentWrite. */
const freeClusterOperations = (1 << 9) | (1 << 12);

/** The endpoint type that selects brokers in DescribeCluster. */
const brokerEndpoint = 1;
const controllerEndpoint = 2;

export const metadataApis: readonly ServedApi[] = [
  handle(metadataApi, async (call, request) => {
    const { version } = call;
    const isForAll = request.topics === null || (version === 0 && request.topics.length === 0);
    // If a request contains a topic twice, the response contains the topic once, as in Kafka.
    const wanted = isForAll ? null : [...new Map(request.topics.map((one) => [keyOf(one), one])).values()];
    const found = await readMetadata(call, wanted ?? []);
    if (!found.ok) return { brokers: [], topics: [], errorCode: kafkaErrorCode(found.problem.error) };
    // Empty metadata would tell the client that its topics do not exist. If the node closes the connection instead, the
    // client asks another broker.
    if (found.value.revision === indexZero) return 'close';
    let image = found.value;
    const topics: TopicRow[] = [];
    if (wanted === null) for (const topic of image.topics.values()) topics.push(topicRow(call, image, topic));
    for (const one of wanted ?? []) {
      const created = request.allowAutoTopicCreation ? await createIfMissing(call, image, one) : ok(image);
      if (created.ok) image = created.value;
      topics.push(created.ok ? wantedRow(call, image, one) : missingRow(one, topicCreationErrorCode(created.problem)));
    }
    return {
      ...clusterView(call, image),
      ...(request.includeClusterAuthorizedOperations && clusterOperations(call, image)),
      topics: topics.map((topic) => ({
        ...topic,
        ...(request.includeTopicAuthorizedOperations && {
          topicAuthorizedOperations: allowedOperations(call, image, { resource: 'topic', name: topic.name ?? '' }),
        }),
      })),
      errorCode: kafkaErrors.none,
    };
  }),
  handle(describeClusterApi, async (call, request) => {
    if (request.endpointType !== brokerEndpoint)
      return {
        errorCode:
          request.endpointType === controllerEndpoint
            ? kafkaErrors.mismatchedEndpointType
            : kafkaErrors.unsupportedEndpointType,
        errorMessage: 'the request was sent to a broker endpoint; use endpoint type 1 (broker)',
        clusterId: '',
        brokers: [],
      };
    const found = await call.metadata.read(call.context, 'local');
    if (!found.ok)
      return {
        errorCode: kafkaErrorCode(found.problem.error),
        errorMessage: found.problem.message,
        clusterId: '',
        brokers: [],
      };
    const { brokers, clusterId, controllerId } = clusterView(call, found.value, request.includeFencedBrokers);
    return {
      errorCode: kafkaErrors.none,
      endpointType: request.endpointType,
      clusterId: clusterId ?? '',
      controllerId,
      brokers: brokers.map(({ nodeId, ...place }) => ({ brokerId: nodeId, ...place })),
      ...(request.includeClusterAuthorizedOperations && clusterOperations(call, found.value)),
    };
  }),
];

/**
 * Returns this node's copy of the cluster metadata. If a requested topic is missing, the function reads the latest
 * metadata from the quorum, because another node may have just created the topic.
 */
async function readMetadata(
  call: KafkaCall,
  wanted: readonly WantedTopic[],
): Promise<Result<MetadataImage, ApiProblem>> {
  const local = await call.metadata.read(call.context, 'local');
  if (!local.ok || wanted.every((one) => findWanted(local.value, one) !== undefined)) return local;
  return readLatestMetadata(call, call.context);
}

/**
 * Before version 10 of Metadata, requests contain only topic names. If a request contains the name and the id of a
 * topic, the id selects the topic.
 */
function keyOf({ name, topicId }: WantedTopic): string {
  return topicId === noTopicId ? (name ?? '') : `id ${topicId}`;
}

function findWanted(image: MetadataImage, { name, topicId }: WantedTopic): TopicImage | undefined {
  return topicId === noTopicId ? findTopicByName(image, nameFromKafka(name ?? '')) : image.topics.get(topicId);
}

async function createIfMissing(
  call: KafkaCall,
  image: MetadataImage,
  wanted: WantedTopic,
): Promise<Result<MetadataImage, ApiProblem>> {
  const { name, topicId: wantedId } = wanted;
  const isMissing = name !== null && wantedId === noTopicId && findWanted(image, wanted) === undefined;
  if (!isMissing || !createsTopics(image, call.topicsOnFirstUse)) return ok(image);
  const topic = nameFromKafka(name);
  if (topic === transactionsTopic) {
    const found = await findTransactionsTopic(call);
    return found.ok ? found : ok(image);
  }
  if (isInternalTopic(topic)) return ensureGroupsTopic(call.metadata, call.context);
  const problem = findNameProblem(call, image, name);
  if (problem !== undefined) return refused(problem);
  const created = await createMissingTopics(call.metadata, call.context, image, [name]);
  const topicId = created.ok ? created.value.topicIdsByName.get(name) : undefined;
  // A producer writes to the new topic directly after this response. The broker therefore responds only when the new
  // partitions have leaders.
  if (topicId !== undefined) await waitUntilServed(call, call.context, topicId);
  return created;
}

/**
 * Topic names such as `a.b` and `a_b` would have the same metric names in Kafka. Kafka therefore rejects a new name if
 * it differs from an existing name only in `.` and `_`.
 */
export function findNameProblem({ context }: KafkaCall, image: MetadataImage, name: string): ApiProblem | undefined {
  const normalized = normalizedName(name);
  if (!normalized.includes('_') || image.topicIdsByName.has(name)) return undefined;
  const other = namesByNormalized(visibleTo(context.identity, image).topicIdsByName).get(normalized);
  if (other === undefined) return undefined;
  return { error: 'invalid-topic', message: `the name ${name} is too similar to the name of the topic ${other}` };
}

function normalizedName(name: string): string {
  return name.replaceAll('.', '_');
}

const normalizedNames = new WeakMap<MetadataImage['topicIdsByName'], ReadonlyMap<string, string>>();

/**
 * Returns the topic names that contain `.` or `_`, keyed by their normalized names. The function caches the result
 * until a topic is created or deleted, because a request can search for many names.
 */
function namesByNormalized(topicIdsByName: MetadataImage['topicIdsByName']): ReadonlyMap<string, string> {
  const known = normalizedNames.get(topicIdsByName);
  if (known !== undefined) return known;
  const names = new Map<string, string>();
  for (const name of topicIdsByName.keys()) if (/[._]/.test(name)) names.set(normalizedName(name), name);
  normalizedNames.set(topicIdsByName, names);
  return names;
}

function wantedRow(call: KafkaCall, image: MetadataImage, wanted: WantedTopic): TopicRow {
  const found = findWanted(image, wanted);
  if (found !== undefined) return topicRow(call, image, found);
  if (wanted.topicId !== noTopicId) return missingRow({ ...wanted, name: null }, kafkaErrors.unknownTopicId);
  if (wanted.name === null) return missingRow(wanted, kafkaErrorCode('unknown-topic'));
  if (!checkTopicName(wanted.name).ok) return missingRow(wanted, kafkaErrorCode('invalid-topic'));
  const topic = { by: 'name', name: nameFromKafka(wanted.name), topicId: undefined } as const;
  return missingRow(wanted, kafkaErrorCode(missingTopic(call.context, image, topic).error));
}

function missingRow({ name, topicId }: WantedTopic, errorCode: number): TopicRow {
  return { errorCode, name, topicId, partitions: [] };
}

export function topicRow(call: KafkaCall, image: MetadataImage, { name, topicId, partitions }: TopicImage): TopicRow {
  return {
    errorCode: kafkaErrors.none,
    name: nameInKafka(name),
    topicId,
    isInternal: isInternalTopic(name),
    partitions: partitions.map((partition, partitionIndex) => ({
      partitionIndex,
      ...partitionRow(call, image, partition),
    })),
  };
}

function partitionRow(
  call: KafkaCall,
  image: MetadataImage,
  { leader, leaderEpoch, replicas, inSync }: PartitionImage,
): Omit<TopicRow['partitions'][number], 'partitionIndex'> {
  const leaderId = findKafkaBroker(call, image, leader)?.nodeId;
  const isActive = leader !== undefined && image.brokers.get(leader)?.state !== 'fenced';
  const noLeader =
    isActive && call.version >= listenerNotFoundFrom
      ? kafkaErrors.listenerNotFound
      : kafkaErrorCode('leader-not-available');
  const replicaNodes = replicas.map(({ brokerId }) => brokerId);
  return {
    errorCode: leaderId === undefined ? noLeader : kafkaErrors.none,
    leaderId: leaderId ?? -1,
    leaderEpoch,
    replicaNodes,
    isrNodes: inSync,
    offlineReplicas: replicaNodes.filter((id) => (image.brokers.get(id)?.state ?? 'fenced') === 'fenced'),
  };
}

/** Each broker forwards requests to the controller, so the response can name any broker as the controller. */
function clusterView(call: KafkaCall, image: MetadataImage, includeFencedBrokers = false) {
  const described = kafkaBrokers(call, image);
  const active = described.filter(({ isFenced }) => !isFenced);
  const quorum = call.describeQuorum();
  const leaderId = quorum.ok ? quorum.value.leaderId : undefined;
  const controller = active.find(({ nodeId }) => Number(nodeId) === leaderId) ?? active[0];
  const clusterId = quorum.ok ? (quorum.value.clusterId ?? null) : null;
  const brokers = includeFencedBrokers ? described : active;
  return { brokers, clusterId, controllerId: controller?.nodeId ?? -1 };
}

/** Returns the operations that the client may perform, as a bit field. The bits are the operation numbers of Kafka. */
export function allowedOperations(
  { context }: KafkaCall,
  image: MetadataImage,
  { resource, name }: { readonly resource: ListedResource; readonly name: string },
): number {
  return operations[resource]
    .filter((operation) => isAllowed(context.identity, image, { operation, resource, name: nameFromKafka(name) }))
    .reduce((bits, operation) => bits | (1 << aclOperations.toWire(operation)), 0);
}

function clusterOperations(call: KafkaCall, image: MetadataImage): { readonly clusterAuthorizedOperations: number } {
  const bits = allowedOperations(call, image, { resource: 'cluster', name: '' });
  return { clusterAuthorizedOperations: bits | freeClusterOperations };
}
