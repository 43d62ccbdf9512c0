/**
 * The APIs that write, read and locate records: Produce, Fetch, ListOffsets, OffsetForLeaderEpoch and InitProducerId.
 * Each handler converts the request, calls the same function as LogService, and converts the results.
 */
import { findPartitionHandle, produce } from '../api/log/requests.ts';
import { epochEnds, fetch, initProducer, listOffsets } from '../api/log/service.ts';
import { errorCodes } from '../base/errors.ts';
import { leaderEpoch as leaderEpochOf, parseLeaderEpoch, parseOffset, type LeaderEpoch } from '../base/positions.ts';
import { ok, refused } from '../base/result.ts';
import type { IsolationLevel } from '../base/transactions.ts';
import type { OffsetSpec } from '../broker/partition-handles.ts';
import { codecNumberOf } from '../record/compression/codecs.ts';
import { batchHeaderBytes, BatchHeader, batchMagic } from '../record/header.ts';
import type { PartitionError, ProduceResult } from '../wire/api/log-values.ts';
import { fetchErrorCode, kafkaErrorCode, kafkaErrors, messageForKafka } from './errors.ts';
import { handle, type KafkaCall, type ServedApi, type WithoutResponse } from './handler.ts';
import { fetchApi, initProducerIdApi, listOffsetsApi, offsetForLeaderEpochApi, produceApi } from './messages/data.ts';
import {
  lastOfEach,
  LeaderHints,
  mergeTopics,
  partitionErrorCode,
  servePartitions,
  type Outcome,
} from './partitions.ts';
import { findRecordByTime } from './record-search.ts';
import type { RequestOf, ResponseOf } from './schema.ts';
import { initTransactionalProducer } from './transaction-handlers.ts';

/** This number means that an offset, timestamp, epoch or broker is missing. */
const none = -1;
const noBytes = new Uint8Array(0);
/**
 * Starting with this version of Produce, producers add partitions to a transaction without AddPartitionsToTxn
 * (KIP-890).
 */
const addsPartitionsFrom = 12;
/** Starting with this version of Fetch, consumers can read from followers. */
const followerFetchFrom = 11;

const acksNames = new Map([
  [-1, 'all'],
  [0, 'none'],
  [1, 'leader'],
] as const satisfies readonly (readonly [number, string])[]);

/**
 * Minimum timeout of a produce request. If a client sends a shorter timeout, the broker uses this minimum. The minimum
 * is necessary because the timeout includes the leader's own write. In Kafka, the timeout starts only after that write.
 */
const produceTimeoutMsMin = 1_000;
/** Starting with this version of Produce, clients support Zstandard. */
const zstdFrom = 7;

function findCodecProblem({ version }: KafkaCall, batch: Uint8Array): PartitionError | undefined {
  if (version >= zstdFrom || batch.length < batchHeaderBytes) return undefined;
  if (new BatchHeader(batch).codecNumber !== codecNumberOf('zstd')) return undefined;
  return { error: 'unsupported-compression', message: `Zstandard needs version ${zstdFrom} of Produce` };
}

/**
 * Returns true if the bytes are exactly one batch of version 2. A Produce request must contain one such batch for each
 * partition. If the check fails, the error must not be CORRUPT_MESSAGE, because clients would send the same bytes
 * again.
 */
function isOneBatch(batch: Uint8Array): boolean {
  const header = batch.length < batchHeaderBytes ? undefined : new BatchHeader(batch);
  return header?.magic === batchMagic && header.sizeBytes === batch.length;
}

function produceErrorCode(
  topic: { readonly name: string },
  outcome: Outcome<unknown>,
  batch: Uint8Array | null,
): number {
  const isInvalid = outcome.problem?.error === 'corrupt-batch' && !isOneBatch(batch ?? noBytes);
  return isInvalid ? kafkaErrorCode('invalid-record') : partitionErrorCode(topic, outcome);
}

async function handleProduce(
  call: KafkaCall,
  { acks, timeoutMs, topicData, transactionalId }: RequestOf<typeof produceApi>,
): Promise<ResponseOf<typeof produceApi> | WithoutResponse> {
  const acksName = acksNames.get(acks as -1 | 0 | 1);
  const topics = topicData.map(({ partitionData, ...topic }) => {
    return { ...topic, partitions: lastOfEach(partitionData, ({ index }) => index) };
  });
  const outcomeOf = await servePartitions(call, {
    topics,
    read: ({ index: partition, records }) => {
      const ownedBatch = records ?? noBytes;
      const problem = acksName === undefined ? invalidAcks(acks) : findCodecProblem(call, ownedBatch);
      return problem === undefined ? ok({ partition, leaderEpoch: undefined, ownedBatch }) : refused(problem);
    },
    serve: (host, partitions) =>
      produce(
        { ...call.log, host, context: call.context },
        {
          acks: acksName ?? 'all',
          timeoutMs: Math.max(produceTimeoutMsMin, timeoutMs),
          partitions,
          addsPartitions: call.version >= addsPartitionsFrom,
          transactionalId: transactionalId ?? undefined,
        },
      ),
  });
  // A producer with acks=0 gets no responses, so it notices an error only if the connection ends. A closed connection
  // makes the producer refresh its metadata.
  if (acksName === 'none')
    return topics.every(({ partitions }) => partitions.every((one) => isWrittenHere(call, outcomeOf(one))))
      ? 'none'
      : 'close';
  const leaders = new LeaderHints(call);
  const responses = topics.map(({ partitions, ...topic }) => ({
    ...topic,
    partitionResponses: partitions.map((one) => {
      const outcome = outcomeOf(one);
      return {
        index: one.index,
        errorCode:
          acksName === undefined ? kafkaErrors.invalidRequiredAcks : produceErrorCode(topic, outcome, one.records),
        baseOffset: outcome.problem === undefined ? (outcome.baseOffset ?? none) : none,
        logAppendTimeMs: outcome.problem === undefined ? appendTimeOf(one.records) : none,
        logStartOffset: logStartOf(call, outcome),
        recordErrors: (outcome.problem?.invalidRecords ?? []).map((batchIndex) => ({ batchIndex })),
        errorMessage: outcome.problem === undefined ? null : messageForKafka(outcome.problem.message),
        currentLeader: leaders.find(outcome),
      };
    }),
  }));
  return { responses, nodeEndpoints: leaders.nodeEndpoints };
}

/**
 * Returns true if this broker has written the batch. With acks=0, a replica that does not lead the partition drops the
 * batch and reports no error.
 */
function isWrittenHere({ log }: KafkaCall, { topicId, partition, problem }: Outcome<unknown>): boolean {
  const host = log.find();
  if (problem !== undefined || !host.ok) return false;
  const { image, brokerId } = host.value;
  return image.topics.get(topicId)?.partitions[partition]?.leader === brokerId;
}

/**
 * A response with one of these errors contains the log start offset. The Java producer needs this offset to begin a new
 * epoch after UNKNOWN_PRODUCER_ID. Without the offset, the producer sends the same batch again.
 */
const errorsWithLogStart: ReadonlySet<PartitionError['error']> = new Set([
  'fenced-producer-epoch',
  'invalid-record',
  'invalid-timestamp',
  'out-of-order-sequence',
  'unknown-producer',
]);

function logStartOf(call: KafkaCall, outcome: Outcome<ProduceResult>): number {
  if (outcome.problem === undefined) return outcome.logStart;
  return errorsWithLogStart.has(outcome.problem.error) ? findLogStart(call, outcome) : none;
}

function findLogStart({ log, context }: KafkaCall, { topicId, partition }: Outcome<unknown>): number {
  const host = log.find();
  if (topicId === undefined || !host.ok) return none;
  const handle = findPartitionHandle({ host: host.value, context }, { topicId, partition }, 'describe');
  return handle.ok ? handle.value.logStartOffset : none;
}

function invalidAcks(acks: number): PartitionError {
  return { error: 'invalid-request', message: `acks is ${acks}; use 0, 1 or -1 (all)` };
}

/**
 * Returns the time at which the broker appended the batch. The batch header contains this time only if the topic's
 * `message.timestamp.type` is `LogAppendTime`. Otherwise, the function returns -1.
 */
function appendTimeOf(batch: Uint8Array | null): number {
  const header = batch === null ? undefined : new BatchHeader(batch);
  return header?.hasAppendTime === true ? header.maxTimestampMs : none;
}

async function handleFetch(call: KafkaCall, request: RequestOf<typeof fetchApi>): Promise<ResponseOf<typeof fetchApi>> {
  const session = call.fetchSessions.start(request, call.version, call.context.identity);
  if (!session.ok) return { errorCode: session.problem, responses: [] };
  const { maxWaitMs, minBytes, maxBytes, rackId } = request;
  const topics = session.value.topics.map(({ topic: name, ...topic }) => ({ ...topic, name }));
  const mayFollow = call.version >= followerFetchFrom;
  const context = rackId === '' ? call.context : { ...call.context, rack: rackId };
  const outcomeOf = await servePartitions(call, {
    topics,
    read: ({ partition, fetchOffset, currentLeaderEpoch, partitionMaxBytes }) => {
      const from = parseOffset(fetchOffset);
      if (!from.ok) return refused(noSuchOffset(fetchOffset));
      const bytesMax = Math.max(0, partitionMaxBytes);
      return ok({ partition, from: from.value, leaderEpoch: epochOf(currentLeaderEpoch), bytesMax });
    },
    serve: async (host, partitions) => {
      const limits = { maxWaitMs: Math.max(0, maxWaitMs), bytesMin: minBytes, bytesMax: Math.max(0, maxBytes) };
      const isolation = isolationOf(request.isolationLevel);
      const results = await fetch({ ...call.log, host, context }, { ...limits, mayFollow, isolation, partitions });
      for (const result of results) call.log.traffic.onFetchReply(result);
      return results;
    },
  });
  const leaders = new LeaderHints(call);
  const responses = topics.map(({ partitions, name, ...topic }) => ({
    ...topic,
    topic: name,
    partitions: partitions.map((one) => {
      const outcome = outcomeOf(one);
      const row = { partitionIndex: one.partition, errorCode: fetchErrorCode(partitionErrorCode({ name }, outcome)) };
      if (outcome.problem !== undefined)
        return {
          ...row,
          highWatermark: none,
          abortedTransactions: outcome.problem.error === 'unknown-topic' ? [] : null,
          records: noBytes,
          currentLeader: leaders.find(outcome),
        };
      const { highWatermark = none, lastStableOffset = none, logStartOffset, ownedBatches, nearest } = outcome;
      const { aborted = request.isolationLevel === 0 ? null : [] } = outcome;
      return {
        ...row,
        highWatermark,
        lastStableOffset,
        logStartOffset,
        abortedTransactions: aborted,
        preferredReadReplica: nearest?.brokerId ?? none,
        records: ownedBatches,
      };
    }),
  }));
  return { ...session.value.finish(responses), nodeEndpoints: leaders.nodeEndpoints };
}

function isolationOf(level: number): IsolationLevel {
  return level === 0 ? 'read-uncommitted' : 'read-committed';
}

function noSuchOffset(wanted: number): PartitionError {
  return { error: 'offset-out-of-range', message: `the offset ${wanted} does not exist` };
}

function epochOf(value: number): LeaderEpoch | undefined {
  const epoch = parseLeaderEpoch(value);
  return epoch.ok ? epoch.value : undefined;
}

const firstEpoch = leaderEpochOf(0);

/** Special values in the field `timestamp` of ListOffsets. */
const latestTimestamp = -1;
const earliestTimestamp = -2;
const maxTimestamp = -3;
/** This value requests the first offset on the disk of the broker. */
const earliestLocalTimestamp = -4;
/**
 * These values request offsets in the tiered storage of Kafka. This broker has no tiered storage, so the response
 * contains no offset.
 */
const tieredTimestamps = [-5, -6] as const;

/** For each special timestamp, the first version of ListOffsets that supports it. */
const firstVersions = new Map([
  [latestTimestamp, 0],
  [earliestTimestamp, 0],
  [maxTimestamp, 7],
  [earliestLocalTimestamp, 8],
  [tieredTimestamps[0], 9],
  [tieredTimestamps[1], 11],
]);

function offsetSpecOf(timestamp: number): OffsetSpec {
  if (timestamp >= 0) return { type: 'at-time', timestampMs: timestamp };
  if (timestamp === latestTimestamp) return { type: 'latest' };
  if (timestamp === maxTimestamp) return { type: 'latest-time' };
  const isTiered = timestamp === tieredTimestamps[0] || timestamp === tieredTimestamps[1];
  return isTiered ? { type: 'at-time', timestampMs: Number.MAX_SAFE_INTEGER } : { type: 'earliest' };
}

async function handleListOffsets(
  call: KafkaCall,
  { topics: entries, isolationLevel }: RequestOf<typeof listOffsetsApi>,
): Promise<ResponseOf<typeof listOffsetsApi>> {
  const asked = mergeTopics(entries, 'partitions');
  const topics = asked.map((topic) => {
    return { ...topic, partitions: lastOfEach(topic.partitions, ({ partitionIndex }) => partitionIndex) };
  });
  // If a request contains a partition several times, Kafka returns an error for this partition.
  const repeated = new Set(asked.flatMap(({ partitions }, at) => findRepeated(partitions, topics[at]?.partitions)));
  const isSupported = (timestamp: number): boolean =>
    timestamp >= 0 || call.version >= (firstVersions.get(timestamp) ?? Infinity);
  const outcomeOf = await servePartitions(call, {
    topics,
    read: (one) => {
      const { partitionIndex: partition, timestamp, currentLeaderEpoch } = one;
      if (repeated.has(one)) return refused({ error: 'invalid-request', message: 'the partition occurs twice' });
      return isSupported(timestamp)
        ? ok({ partition, wanted: offsetSpecOf(timestamp), leaderEpoch: epochOf(currentLeaderEpoch) })
        : refused(unknownTimestamp(timestamp));
    },
    serve: async (host, partitions) => {
      const asked = { isolation: isolationOf(isolationLevel), partitions };
      const results = await listOffsets({ host, context: call.context }, asked);
      // For a search by timestamp, `listOffsets` returns only the first offset of a batch. `findRecordByTime` then
      // finds the record in this batch.
      return Promise.all(results.map((result, at) => findRecordByTime(call, host, result, partitions[at]?.wanted)));
    },
  });
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((one) => {
        const outcome = outcomeOf(one);
        const { offset: found, timestampMs, leaderEpoch } = outcome.problem === undefined ? outcome : {};
        return {
          partitionIndex: one.partitionIndex,
          errorCode: isSupported(one.timestamp)
            ? partitionErrorCode({ name }, outcome)
            : kafkaErrors.unsupportedVersion,
          timestamp: timestampMs ?? none,
          offset: found ?? none,
          leaderEpoch: found === undefined ? none : leaderEpoch,
        };
      }),
    })),
  };
}

type AskedOffset = RequestOf<typeof listOffsetsApi>['topics'][number]['partitions'][number];

/** Returns the elements of `unique` that occur several times in `partitions`. */
function findRepeated(partitions: readonly AskedOffset[], unique: readonly AskedOffset[] = []): readonly AskedOffset[] {
  if (partitions.length === unique.length) return [];
  const kept = new Set(unique);
  const indexes = new Set(partitions.filter((one) => !kept.has(one)).map(({ partitionIndex }) => partitionIndex));
  return unique.filter(({ partitionIndex }) => indexes.has(partitionIndex));
}

function unknownTimestamp(timestamp: number): PartitionError {
  return { error: 'invalid-request', message: `the timestamp ${timestamp} is not valid` };
}

async function handleEpochEnds(
  call: KafkaCall,
  { topics: asked }: RequestOf<typeof offsetForLeaderEpochApi>,
): Promise<ResponseOf<typeof offsetForLeaderEpochApi>> {
  const topics = asked.map(({ topic: name, partitions }) => ({ name, partitions }));
  const known = call.metadata.find();
  const currentEpochOf = ({ topicId, partition }: Outcome<unknown>): number => {
    const topic = known.ok && topicId !== undefined ? known.value.image.topics.get(topicId) : undefined;
    return topic?.partitions[partition ?? 0]?.leaderEpoch ?? Infinity;
  };
  const outcomeOf = await servePartitions(call, {
    topics,
    read: ({ partition, currentLeaderEpoch, leaderEpoch }) =>
      ok({ partition, epoch: epochOf(leaderEpoch) ?? firstEpoch, leaderEpoch: epochOf(currentLeaderEpoch) }),
    serve: async (host, partitions) => epochEnds({ host, context: call.context }, { partitions }),
  });
  return {
    topics: topics.map(({ name, partitions }) => ({
      topic: name,
      partitions: partitions.map((one) => {
        const outcome = outcomeOf(one);
        const isKnown = one.leaderEpoch >= 0 && one.leaderEpoch <= currentEpochOf(outcome);
        // If all epochs in the log are later than the requested epoch, the records of that epoch were deleted. In that
        // case, the end offset in the response is the log start offset, as in Kafka. If the response had no offset, a
        // consumer would assume a truncation and reset its position.
        const { epoch = one.leaderEpoch, end = findLogStart(call, outcome) } =
          outcome.problem === undefined && isKnown ? outcome : { epoch: none, end: none };
        return {
          partition: one.partition,
          errorCode: partitionErrorCode({ name }, outcome),
          leaderEpoch: epoch,
          endOffset: end,
        };
      }),
    })),
  };
}

async function handleInitProducerId(
  call: KafkaCall,
  request: RequestOf<typeof initProducerIdApi>,
): Promise<ResponseOf<typeof initProducerIdApi>> {
  const refuse = (errorCode: number) => ({ errorCode, producerId: none, producerEpoch: none });
  const { transactionalId, producerId, producerEpoch } = request;
  if ((producerId === none) !== (producerEpoch === none)) return refuse(errorCodes['invalid-request'].code);
  if (transactionalId !== null) return initTransactionalProducer(call, transactionalId, request);
  const host = call.log.find();
  // If the producer already has an id, its new id must be greater than all ids assigned so far, because partitions may
  // reject smaller ids.
  const assigned = host.ok ? await initProducer(host.value, { newest: producerId !== none }) : host;
  if (assigned.ok) return { errorCode: kafkaErrors.none, ...assigned.value };
  // As in Kafka, the error is COORDINATOR_LOAD_IN_PROGRESS while the broker has no producer ids to assign. Some
  // producers do not retry after other errors.
  return refuse(errorCodes['coordinator-loading'].code);
}

export const dataApis: readonly ServedApi[] = [
  handle(produceApi, handleProduce, { isConcurrent: true }),
  handle(fetchApi, handleFetch),
  handle(listOffsetsApi, handleListOffsets),
  handle(offsetForLeaderEpochApi, handleEpochEnds),
  handle(initProducerIdApi, handleInitProducerId),
];
