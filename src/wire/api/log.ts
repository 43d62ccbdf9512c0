/**
 * Messages of `odradek.v1.LogService`. The codec never copies batches: a decoded request contains views of the received
 * bytes.
 */
import { parseBrokerId } from '../../base/ids.ts';
import type { IsolationLevel, AbortedTransaction } from '../../base/transactions.ts';
import type { Codec } from '../../ports/codec.ts';
import type { OwnedParts } from '../../ports/stream.ts';
import { messageCodec, decodeMessage, failField, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count, enumNames, optionalFrom } from '../request-fields.ts';
import { ReverseWriter } from '../reverse-writer.ts';
import {
  checkUniquePartitions,
  epochFrom,
  expectedEndOffsetFrom,
  limitFrom,
  nothing,
  offsetFrom,
  partitionErrorToWire,
  partitionRefFrom,
  partitionResultFrom,
  partitionsPerRequestMax,
  partitionWithLeaderEpochFrom,
  placeFrom,
  timeoutFrom,
  type AcksName,
  type DeleteRecordsRequest,
  type DeleteRecordsResult,
  type EpochEndRequest,
  type EpochEndResult,
  type FetchRequest,
  type FetchResult,
  type FetchStreamRequest,
  type FetchStreamResponse,
  type InitProducerResponse,
  type ListOffsetsRequest,
  type Numbered,
  type OffsetResult,
  type OffsetSpec,
  type PartitionResult,
  type PartitionWithLeaderEpoch,
  type ProducerAsked,
  type ProduceRequest,
  type ProduceResult,
} from './log-values.ts';

export interface ProduceFrame extends PartitionWithLeaderEpoch {
  readonly number: number;
  readonly acks: AcksName;
  readonly timeoutMs: number;
  readonly batchBytes: number;
}

const { Acks } = odradek.v1;
const acksNumbers = { all: Acks.ACKS_ALL, leader: Acks.ACKS_LEADER, none: Acks.ACKS_NONE } as const;

/**
 * Encodes the part of the message that precedes the batch. The caller sends the batch after this part, so the batch
 * does not have to be copied. If the leader epoch is undefined, the broker does not check it.
 */
export function produceFrameBefore(frame: ProduceFrame): Uint8Array {
  const writer = new ReverseWriter(frame.batchBytes);
  writer.close(4, 0);
  writer.number(3, frame.leaderEpoch ?? 0);
  writer.number(2, frame.partition);
  writer.bytes(1, Buffer.from(frame.topicId, 'latin1'));
  writer.close(4, 0);
  writer.number(3, frame.timeoutMs);
  writer.number(2, acksNumbers[frame.acks]);
  writer.number(1, frame.number);
  return writer.finishOwned();
}

const v1 = odradek.v1;

/**
 * Protobuf field numbers. `subscription` and `result` are fields of the response, and `batches` is a field of the
 * result.
 */
const fetchField = { subscription: 1, result: 2, batches: 6 } as const;

const acks = enumNames<AcksName>({ all: v1.Acks.ACKS_ALL, leader: v1.Acks.ACKS_LEADER, none: v1.Acks.ACKS_NONE });
const isolations = enumNames<IsolationLevel>({
  'read-uncommitted': v1.IsolationLevel.ISOLATION_LEVEL_READ_UNCOMMITTED,
  'read-committed': v1.IsolationLevel.ISOLATION_LEVEL_READ_COMMITTED,
});

export const produceRequestCodec: Codec<ProduceRequest> = messageCodec(
  v1.ProduceRequest,
  produceToWire,
  produceFromWire,
);

export const produceResponseCodec: Codec<readonly PartitionResult<ProduceResult>[]> = messageCodec(
  v1.ProduceResponse,
  (results) => ({ results: results.map(producedToWire) }),
  ({ results }) => results.map(producedFromWire),
);

export const produceStreamRequestCodec: Codec<Numbered<ProduceRequest>> = messageCodec(
  v1.ProduceStreamRequest,
  ({ number, ...call }) => ({ requestNumber: number, ...produceToWire(call) }),
  (message) => ({ number: count('request_number', message.requestNumber), ...produceFromWire(message) }),
);

export const produceStreamResponseCodec: Codec<
  Numbered<{ readonly results: readonly PartitionResult<ProduceResult>[] }>
> = messageCodec(
  v1.ProduceStreamResponse,
  ({ number, results }) => ({ requestNumber: number, results: results.map(producedToWire) }),
  ({ requestNumber, results }) => ({
    number: count('request_number', requestNumber),
    results: results.map(producedFromWire),
  }),
);

function produceToWire(call: ProduceRequest): odradek.v1.ProduceRequest.$Properties {
  return {
    acks: acks.toWire(call.acks),
    timeoutMs: call.timeoutMs ?? 0,
    partitions: call.partitions.map(({ ownedBatch, leaderEpoch, expectedEndOffset, ...place }) => {
      const conditions = { leaderEpoch: leaderEpoch ?? null, expectedEndOffset: expectedEndOffset ?? null };
      return { ...place, ...conditions, batch: ownedBatch };
    }),
  };
}

function produceFromWire({ acks: wireAcks, timeoutMs, partitions }: odradek.v1.ProduceRequest): ProduceRequest {
  return {
    acks: wireAcks === v1.Acks.ACKS_UNSPECIFIED ? 'all' : acks.fromWire('acks', wireAcks),
    timeoutMs: timeoutFrom(timeoutMs),
    partitions: checkUniquePartitions(partitions).map((wire, at) => {
      const expectedEndOffset = expectedEndOffsetFrom('partitions', at, wire);
      return { ownedBatch: wire.batch ?? nothing, expectedEndOffset, ...placeFrom(wire, at) };
    }),
  };
}

function producedToWire(part: PartitionResult<ProduceResult>): odradek.v1.ProduceResult.$Properties {
  const { topicId, partition, problem, baseOffset, logStart: logStartOffset } = part;
  return {
    topicId,
    partition,
    baseOffset: baseOffset ?? null,
    logStartOffset: logStartOffset ?? 0,
    ...partitionErrorToWire(problem),
  };
}

function producedFromWire(wire: odradek.v1.ProduceResult.$Properties): PartitionResult<ProduceResult> {
  return partitionResultFrom(wire, {
    baseOffset: optionalFrom(wire.baseOffset, (value) => offsetFrom('base_offset', value)),
    logStart: offsetFrom('log_start_offset', wire.logStartOffset),
  });
}

export const fetchRequestCodec: Codec<FetchRequest> = messageCodec(
  v1.FetchRequest,
  (call) => ({
    maxWaitMs: call.maxWaitMs,
    minBytes: call.bytesMin,
    maxBytes: call.bytesMax ?? 0,
    isolationLevel: isolationToWire(call.isolation),
    mayFollow: call.mayFollow,
    partitions: call.partitions.map(fetchParametersToWire),
  }),
  (message) => ({
    maxWaitMs: count('max_wait_ms', message.maxWaitMs),
    bytesMin: count('min_bytes', message.minBytes),
    bytesMax: limitFrom('max_bytes', message.maxBytes),
    mayFollow: message.mayFollow,
    isolation: isolationFrom('isolation_level', message.isolationLevel),
    partitions: checkUniquePartitions(message.partitions).map((wire, at) =>
      fetchParametersFromWire(`partitions[${at}]`, wire),
    ),
  }),
);

export const fetchResponseCodec: Codec<readonly PartitionResult<FetchResult>[]> = messageCodec(
  v1.FetchResponse,
  (results) => ({ results: results.map(fetchedToWire) }),
  ({ results }) => results.map(fetchedFromWire),
);

export const fetchStreamRequestCodec: Codec<FetchStreamRequest> = messageCodec(
  v1.FetchStreamRequest,
  ({ subscribe, unsubscribe }) => ({
    subscribe: subscribe.map(({ subscription, mayFollow, isolation, ...asked }) => {
      const isolationLevel = isolationToWire(isolation);
      return { subscription, mayFollow, isolationLevel, partition: fetchParametersToWire(asked) };
    }),
    unsubscribe: [...unsubscribe],
  }),
  ({ subscribe, unsubscribe }) => ({
    subscribe: subscribe.slice(0, partitionsPerRequestMax + 1).map(subscriptionFromWire),
    unsubscribe: unsubscribe.map((place, at) => partitionRefFrom(`unsubscribe[${at}]`, place)),
  }),
);

/**
 * Returns the encoded fields, followed by the batches. The batches do not have to be copied, because they are the last
 * field of the response.
 */
export function fetchStreamResponseParts({ subscription, result }: FetchStreamResponse): OwnedParts {
  const { batches, ...others } = fetchedToWire(result);
  const borrowedBatches = batches ?? nothing;
  const writer = new ReverseWriter(borrowedBatches.length);
  if (borrowedBatches.length > 0) writer.close(fetchField.batches, 0);
  writer.fields(v1.FetchResult.encode(others).finish());
  writer.close(fetchField.result, 0);
  writer.number(fetchField.subscription, subscription);
  return [writer.finishOwned(), borrowedBatches];
}

export const fetchStreamResponseCodec: Pick<Codec<FetchStreamResponse>, 'decode'> = {
  decode: (ownedBytes) =>
    decodeMessage(v1.FetchStreamResponse, ownedBytes, ({ subscription, result }) => ({
      subscription: count('subscription', subscription),
      result: fetchedFromWire(result ?? {}),
    })),
};

function subscriptionFromWire(
  { subscription, mayFollow: allowFollower, partition, isolationLevel }: odradek.v1.FetchSubscription.$Properties,
  at: number,
): FetchStreamRequest['subscribe'][number] {
  const field = `subscribe[${at}]`;
  return {
    subscription: count(`${field}.subscription`, subscription),
    mayFollow: allowFollower ?? false,
    isolation: isolationFrom(`${field}.isolation_level`, isolationLevel),
    ...fetchParametersFromWire(`${field}.partition`, partition ?? {}),
  };
}

function isolationToWire(isolation: IsolationLevel | undefined): odradek.v1.IsolationLevel {
  return isolation === undefined ? v1.IsolationLevel.ISOLATION_LEVEL_UNSPECIFIED : isolations.toWire(isolation);
}

function isolationFrom(field: string, level: odradek.v1.IsolationLevel | null | undefined): IsolationLevel | undefined {
  const { ISOLATION_LEVEL_UNSPECIFIED: missing } = v1.IsolationLevel;
  return (level ?? missing) === missing ? undefined : isolations.fromWire(field, level);
}

type FetchParameters = FetchRequest['partitions'][number];

function fetchParametersToWire({
  from,
  bytesMax,
  leaderEpoch,
  ...place
}: FetchParameters): odradek.v1.FetchPartition.$Properties {
  return { ...place, leaderEpoch: leaderEpoch ?? null, offset: from, maxBytes: bytesMax ?? 0 };
}

function fetchParametersFromWire(field: string, wire: odradek.v1.FetchPartition.$Properties): FetchParameters {
  return {
    ...partitionWithLeaderEpochFrom(field, wire),
    from: offsetFrom(`${field}.offset`, wire.offset),
    bytesMax: limitFrom(`${field}.max_bytes`, wire.maxBytes),
  };
}

function fetchedToWire(result: PartitionResult<FetchResult>): odradek.v1.FetchResult.$Properties {
  return {
    topicId: result.topicId,
    partition: result.partition,
    batches: result.ownedBatches ?? nothing,
    nextOffset: result.next ?? 0,
    highWatermark: result.highWatermark ?? null,
    lastStableOffset: result.lastStableOffset ?? null,
    logStartOffset: result.logStartOffset ?? 0,
    leaderEpoch: result.leaderEpoch ?? 0,
    aborted: [...(result.aborted ?? [])],
    ...partitionErrorToWire(result.problem),
    ...(result.nearest === undefined ? {} : { nearest: { ...result.nearest } }),
  };
}

function fetchedFromWire(wire: odradek.v1.FetchResult.$Properties): PartitionResult<FetchResult> {
  return partitionResultFrom(wire, {
    ownedBatches: wire.batches ?? nothing,
    next: offsetFrom('next_offset', wire.nextOffset),
    highWatermark: optionalFrom(wire.highWatermark, (value) => offsetFrom('high_watermark', value)),
    lastStableOffset: optionalFrom(wire.lastStableOffset, (value) => offsetFrom('last_stable_offset', value)),
    logStartOffset: offsetFrom('log_start_offset', wire.logStartOffset),
    leaderEpoch: epochFrom('leader_epoch', wire.leaderEpoch),
    aborted: abortedFrom(wire.aborted ?? []),
    nearest: optionalFrom(wire.nearest, ({ brokerId, endpoint }) => ({
      brokerId: valueOrFail('nearest.broker_id', parseBrokerId(brokerId)),
      endpoint: endpoint ?? '',
    })),
  });
}

function abortedFrom(
  wires: readonly odradek.v1.AbortedTransaction.$Properties[],
): readonly AbortedTransaction[] | undefined {
  if (wires.length === 0) return undefined;
  return wires.map(({ producerId, firstOffset }) => ({
    producerId: count('aborted.producer_id', producerId),
    firstOffset: offsetFrom('aborted.first_offset', firstOffset),
  }));
}

export const listOffsetsRequestCodec: Codec<ListOffsetsRequest> = messageCodec(
  v1.ListOffsetsRequest,
  ({ partitions, isolation }) => ({
    isolationLevel: isolationToWire(isolation),
    partitions: partitions.map(({ wanted, leaderEpoch, ...place }): odradek.v1.OffsetQuery.$Properties => {
      return { ...place, leaderEpoch: leaderEpoch ?? null, ...offsetSpecToWire(wanted) };
    }),
  }),
  ({ partitions, isolationLevel }) => ({
    isolation: isolationFrom('isolation_level', isolationLevel),
    partitions: checkUniquePartitions(partitions).map((wire, at) => ({
      ...placeFrom(wire, at),
      wanted: offsetSpecFrom(wire, at),
    })),
  }),
);

export const listOffsetsResponseCodec: Codec<readonly PartitionResult<OffsetResult>[]> = messageCodec(
  v1.ListOffsetsResponse,
  (results) => ({
    results: results.map(({ topicId, partition, problem, offset, timestampMs, leaderEpoch }) => ({
      topicId,
      partition,
      ...partitionErrorToWire(problem),
      offset: offset ?? null,
      timestampMs: timestampMs ?? null,
      leaderEpoch: leaderEpoch ?? 0,
    })),
  }),
  ({ results }) =>
    results.map((wire) =>
      partitionResultFrom(wire, {
        offset: optionalFrom(wire.offset, (value) => offsetFrom('offset', value)),
        timestampMs: wire.timestampMs ?? undefined,
        leaderEpoch: epochFrom('leader_epoch', wire.leaderEpoch),
      }),
    ),
);

export const epochEndRequestCodec: Codec<EpochEndRequest> = messageCodec(
  v1.GetEpochEndOffsetRequest,
  ({ partitions }) => ({
    partitions: partitions.map(({ leaderEpoch, ...asked }) => ({ ...asked, leaderEpoch: leaderEpoch ?? null })),
  }),
  ({ partitions }) => ({
    partitions: checkUniquePartitions(partitions).map((wire, at) => {
      return { ...placeFrom(wire, at), epoch: epochFrom(`partitions[${at}].epoch`, wire.epoch) };
    }),
  }),
);

export const epochEndResponseCodec: Codec<readonly PartitionResult<EpochEndResult>[]> = messageCodec(
  v1.GetEpochEndOffsetResponse,
  (results) => ({
    results: results.map(({ topicId, partition, problem, epoch, end }) => {
      return { topicId, partition, ...partitionErrorToWire(problem), epoch: epoch ?? null, endOffset: end ?? null };
    }),
  }),
  ({ results }) =>
    results.map((wire) =>
      partitionResultFrom(wire, {
        epoch: optionalFrom(wire.epoch, (value) => epochFrom('epoch', value)),
        end: optionalFrom(wire.endOffset, (value) => offsetFrom('end_offset', value)),
      }),
    ),
);

export const deleteRecordsRequestCodec: Codec<DeleteRecordsRequest> = messageCodec(
  v1.DeleteRecordsRequest,
  ({ timeoutMs, partitions }) => ({
    timeoutMs: timeoutMs ?? null,
    partitions: partitions.map(({ before, ...place }) => ({ ...place, beforeOffset: before ?? null })),
  }),
  (message) => ({
    timeoutMs: timeoutFrom(message.timeoutMs),
    partitions: checkUniquePartitions(message.partitions).map((wire, at) => {
      const field = `partitions[${at}]`;
      const before = optionalFrom(wire.beforeOffset, (value) => offsetFrom(`${field}.before_offset`, value));
      return { ...partitionRefFrom(field, wire), before };
    }),
  }),
);

export const deleteRecordsResponseCodec: Codec<readonly PartitionResult<DeleteRecordsResult>[]> = messageCodec(
  v1.DeleteRecordsResponse,
  (results) => ({
    results: results.map(({ topicId, partition, problem, logStart: logStartOffset }) => {
      return { topicId, partition, ...partitionErrorToWire(problem), logStartOffset: logStartOffset ?? 0 };
    }),
  }),
  ({ results }) =>
    results.map((wire) => partitionResultFrom(wire, { logStart: offsetFrom('log_start_offset', wire.logStartOffset) })),
);

export const initProducerRequestCodec: Codec<ProducerAsked> = messageCodec(
  v1.InitProducerRequest,
  (asked) => asked,
  ({ newest }) => ({ newest }),
);

export const initProducerResponseCodec: Codec<InitProducerResponse> = messageCodec(
  v1.InitProducerResponse,
  (reply) => reply,
  ({ producerId, producerEpoch }) => ({
    producerId: count('producer_id', producerId),
    producerEpoch: count('producer_epoch', producerEpoch),
  }),
);

function offsetSpecToWire(wanted: OffsetSpec): { earliest: true } | { latest: true } | { timestampMs: number } {
  if (wanted.type === 'at-time') return { timestampMs: wanted.timestampMs };
  return wanted.type === 'earliest' ? { earliest: true } : { latest: true };
}

interface WireOffsetSpec {
  readonly earliest?: boolean | null;
  readonly latest?: boolean | null;
  readonly timestampMs?: number | null;
}

function offsetSpecFrom(wire: WireOffsetSpec, at: number): OffsetSpec {
  if (wire.earliest === true) return { type: 'earliest' };
  if (wire.latest === true) return { type: 'latest' };
  if (typeof wire.timestampMs === 'number')
    return { type: 'at-time', timestampMs: count(`partitions[${at}].timestamp_ms`, wire.timestampMs) };
  return failField(`partitions[${at}]`, undefined, 'must have earliest, latest or timestamp_ms');
}
