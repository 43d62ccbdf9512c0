/**
 * The APIs that describe the storage directories, the producers and the quorum.
 */
import { localLogDirs } from '../api/cluster/node-methods.ts';
import { findPartitionHandle, type LocalBroker } from '../api/log/requests.ts';
import { missingTopic } from '../api/metadata/client.ts';
import { quorumServiceName } from '../api/quorum/service.ts';
import { checkAccess, clusterAccess, visibleTo } from '../api/server/access.ts';
import { remainingWaitMs } from '../api/server/call-timeout.ts';
import type { NodeMethod } from '../api/server/node-client.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import { hostAndPort } from '../base/endpoint.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { PartitionHandle } from '../broker/partition-handles.ts';
import { checkTopicName } from '../metadata/limits.ts';
import type { QuorumDescription } from '../quorum/client.ts';
import type { PartitionError } from '../wire/api/log-values.ts';
import { getQuorumRequestCodec, quorumResponseCodec, type GetQuorumResponse } from '../wire/api/quorum.ts';
import { nameFromKafka, nameInKafka } from './cluster-view.ts';
import { adminErrorCode, errorFields, kafkaErrorCode, kafkaErrors } from './errors.ts';
import { handle, type KafkaCall, type ServedApi } from './handler.ts';
import {
  alterReplicaLogDirsApi,
  describeLogDirsApi,
  describeProducersApi,
  describeQuorumApi,
} from './messages/cluster.ts';
import { partitionsByTopic } from './partitions.ts';
import { readBatch } from './record-search.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

/**
 * Returns a view of this broker with only the topics that the client may describe. Returns an error if the client has
 * no permission for the operation on the cluster.
 */
function findHost({ log, context }: KafkaCall, operation: 'describe' | 'alter'): Result<LocalBroker, ApiProblem> {
  const host = log.find();
  if (!host.ok) return host;
  const allowed = checkAccess(context, host.value.image, clusterAccess(operation));
  return allowed.ok ? ok({ ...host.value, image: visibleTo(context.identity, host.value.image) }) : allowed;
}

/** Describes the directories of this broker. A client must ask each broker separately. */
async function describeLogDirs(
  call: KafkaCall,
  { topics }: RequestOf<typeof describeLogDirsApi>,
): Promise<ResponseOf<typeof describeLogDirsApi>> {
  const host = findHost(call, 'describe');
  if (!host.ok) return { errorCode: adminErrorCode(host.problem), results: [] };
  const disk = call.vitals?.disk;
  const asked =
    topics === null ? undefined : new Map(topics.map(({ topic, partitions }) => [topic, new Set(partitions)]));
  const results = localLogDirs(host.value, host.value.image, '').map(({ directoryId: logDir, logs, freeBytes }) => {
    const byTopic = new Map<string, { partitionIndex: number; partitionSize: number }[]>();
    for (const { topic: name, partition, sizeBytes } of logs) {
      const topic = nameInKafka(name);
      if (asked !== undefined && asked.get(topic)?.has(partition) !== true) continue;
      const rows = byTopic.get(topic) ?? [];
      byTopic.set(topic, rows);
      rows.push({ partitionIndex: partition, partitionSize: sizeBytes });
    }
    return {
      errorCode: kafkaErrors.none,
      logDir,
      totalBytes: disk?.sizeBytes ?? -1,
      usableBytes: disk?.freeBytes ?? freeBytes ?? -1,
      topics: [...byTopic].map(([name, rows]) => ({
        name,
        // In Kafka, this lag shows how far the log end offset is behind the high watermark. The high watermark of a
        // replica never exceeds its log end offset, so the lag is 0.
        partitions: rows.map((row) => ({ ...row, offsetLag: 0, isFutureKey: false })),
      })),
    };
  });
  return { errorCode: kafkaErrors.none, results };
}

/**
 * Returns an error for each replica that is not already in the requested directory. Odradek cannot move a replica to
 * another directory of the same broker.
 */
async function alterReplicaLogDirs(
  call: KafkaCall,
  { dirs }: RequestOf<typeof alterReplicaLogDirsApi>,
): Promise<ResponseOf<typeof alterReplicaLogDirsApi>> {
  const host = findHost(call, 'alter');
  const known = host.ok ? localLogDirs(host.value, host.value.image, '') : [];
  const directories = new Set(known.map(({ directoryId }) => directoryId));
  const current = new Map<string, string>(
    known.flatMap(({ directoryId, logs }) =>
      logs.map(({ topic, partition }) => [`${nameInKafka(topic)}/${partition}`, directoryId] as const),
    ),
  );
  const codeOf = (path: string, partition: string): number => {
    if (!host.ok) return adminErrorCode(host.problem);
    if (![...directories].some((directoryId) => directoryId === path)) return kafkaErrors.logDirNotFound;
    const directoryId = current.get(partition);
    if (directoryId === undefined) return kafkaErrors.replicaNotAvailable;
    return directoryId === path ? kafkaErrors.none : kafkaErrorCode('storage-error');
  };
  return {
    results: dirs.flatMap(({ path, topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: Array.from(new Set(partitions), (partitionIndex) => {
          return { partitionIndex, errorCode: codeOf(path, `${name}/${partitionIndex}`) };
        }),
      })),
    ),
  };
}

/**
 * Maximum number of producers for which the response contains the time of the last batch. The broker must read each of
 * these batches from the log.
 */
const timedProducersMax = 100;

type ProducerRow = ResponseOf<typeof describeProducersApi>['topics'][number]['partitions'][number];

/** Describes the producers that the partition tracks for duplicate detection, and their open transactions. */
async function describeProducers(
  call: KafkaCall,
  { topics }: RequestOf<typeof describeProducersApi>,
): Promise<ResponseOf<typeof describeProducersApi>> {
  // A partition can have 10,000 producers, so its description can be large. The response therefore describes each
  // partition only once, even if the request repeats it.
  const asked = partitionsByTopic(topics);
  const described = [];
  for (const [name, partitionIndexes] of asked) {
    const partitions: ProducerRow[] = [];
    for (const partitionIndex of partitionIndexes) {
      const found = findProducers(call, name, partitionIndex);
      const activeProducers = found.ok ? await producerRows(call, found.value) : [];
      // `errorFields` can return NOT_CONTROLLER, but clients need NOT_LEADER_OR_FOLLOWER to look up the leader again.
      const errorCode = found.ok ? kafkaErrors.none : kafkaErrorCode(found.problem.error);
      partitions.push({ partitionIndex, ...errorFields(found), errorCode, activeProducers });
    }
    described.push({ name, partitions });
  }
  return { topics: described };
}

function findProducers(
  { log, context }: KafkaCall,
  name: string,
  partition: number,
): Result<PartitionHandle, PartitionError> {
  if (context.cancelled.aborted)
    return refused({ error: 'request-timed-out', message: 'the client has closed its connection' });
  const host = log.find();
  if (!host.ok) return host;
  if (!checkTopicName(name).ok) return refused({ error: 'invalid-topic', message: 'the name of the topic is invalid' });
  const image = visibleTo(context.identity, host.value.image);
  const topicId = image.topicIdsByName.get(nameFromKafka(name));
  if (topicId === undefined) return refused(missingTopic(context, image, { by: 'name', name, topicId }));
  return findPartitionHandle({ host: host.value, context }, { topicId, partition }, 'read');
}

async function producerRows(call: KafkaCall, handle: PartitionHandle): Promise<ProducerRow['activeProducers']> {
  const { producers } = handle;
  const rows = [];
  // Only the last producers in the list get a timestamp, because they have written most recently.
  for (const [at, { producerId, producerEpoch, batches }] of producers.entries()) {
    const last = batches.at(-1);
    const isTimed = last !== undefined && at >= producers.length - timedProducersMax;
    const batch = isTimed ? await readBatch(call, handle, last.baseOffset) : undefined;
    rows.push({
      producerId,
      producerEpoch,
      lastSequence: last?.lastSequence,
      lastTimestamp: batch?.producerId === producerId ? batch.maxTimestampMs : undefined,
      coordinatorEpoch: -1,
      currentTxnStartOffset: handle.findTransaction(producerId)?.firstOffset,
    });
  }
  return rows;
}

const getQuorumMethod: NodeMethod<undefined, GetQuorumResponse> = {
  name: `${quorumServiceName}/GetQuorum`,
  isWrite: false,
  request: getQuorumRequestCodec,
  reply: quorumResponseCodec,
};

/**
 * Gets the description of the quorum from the leader, because only the leader knows the log end offsets of the other
 * voters.
 */
async function readQuorum(call: KafkaCall): Promise<Result<QuorumDescription, ApiProblem>> {
  const { describeQuorum, nodes, context, clock } = call;
  const allowed = findHost(call, 'describe');
  if (!allowed.ok) return allowed;
  const known = describeQuorum();
  if (!known.ok) return known;
  const { voterId, leaderId, voters } = known.value;
  const leader = voters.find((voter) => voter.voterId === leaderId);
  if (leader === undefined || leaderId === voterId) return known;
  const waitMs = remainingWaitMs(context.deadlineAtMs, clock);
  const endpoints = { api: leader.apiEndpoint, peer: leader.peerEndpoint };
  return nodes.call(endpoints, getQuorumMethod, { context, request: undefined, waitMs });
}

/** Name of the topic that represents the log of the quorum in Kafka. The topic has only one partition. */
const metadataTopic = '__cluster_metadata';

async function handleDescribeQuorum(
  call: KafkaCall,
  { topics }: RequestOf<typeof describeQuorumApi>,
): Promise<ResponseOf<typeof describeQuorumApi>> {
  const quorum = await readQuorum(call);
  if (!quorum.ok) {
    return { ...errorFields(quorum), topics: [], nodes: [] };
  }
  const { leaderId, term, commitIndex, lastIndex, voters } = quorum.value;
  const nowMs = call.clock.wallMs();
  const currentVoters = voters.map(({ voterId, directoryId, matchedIndex, lastContactMs }) => {
    const logEndOffset = voterId === leaderId ? lastIndex : (matchedIndex ?? -1);
    const lastFetchTimestamp = lastContactMs === undefined ? -1 : Math.round(nowMs - lastContactMs);
    return {
      replicaId: voterId,
      replicaDirectoryId: directoryId,
      logEndOffset,
      lastFetchTimestamp,
      lastCaughtUpTimestamp: logEndOffset >= lastIndex ? lastFetchTimestamp : -1,
    };
  });
  const known = {
    errorCode: kafkaErrors.none,
    errorMessage: null,
    leaderId: leaderId ?? -1,
    leaderEpoch: term,
    highWatermark: commitIndex,
    currentVoters,
    observers: [],
  };
  const unknown = {
    errorCode: kafkaErrorCode('unknown-topic'),
    errorMessage: `only partition 0 of ${metadataTopic} has a quorum`,
    leaderId: -1,
    leaderEpoch: -1,
    highWatermark: -1,
    currentVoters: [],
    observers: [],
  };
  const asked = topics.map(({ topicName: name, partitions }) => {
    return { name, partitionIndexes: partitions.map(({ partitionIndex }) => partitionIndex) };
  });
  return {
    errorCode: kafkaErrors.none,
    errorMessage: null,
    topics: Array.from(partitionsByTopic(asked), ([topicName, partitions]) => ({
      topicName,
      partitions: Array.from(partitions, (partitionIndex) => ({
        partitionIndex,
        ...(topicName === metadataTopic && partitionIndex === 0 ? known : unknown),
      })),
    })),
    nodes: voters.map(({ voterId: nodeId, peerEndpoint }) => ({
      nodeId,
      listeners: [{ name: 'PEER', ...hostAndPort(peerEndpoint) }],
    })),
  };
}

export const clusterApis: readonly ServedApi[] = [
  handle(describeLogDirsApi, describeLogDirs),
  handle(alterReplicaLogDirsApi, alterReplicaLogDirs),
  handle(describeProducersApi, describeProducers),
  handle(describeQuorumApi, handleDescribeQuorum),
];
