/**
 * Types for the messages of `odradek.v1.LogService`, and conversions of their common fields.
 */
import { errorCodes, type ErrorName } from '../../base/errors.ts';
import { parseBrokerId, parseTopicId, type BrokerId, type TopicId } from '../../base/ids.ts';
import { parseLeaderEpoch, parseOffset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import type { AbortedTransaction, IsolationLevel } from '../../base/transactions.ts';
import { checkLength, failField, valueOrFail } from '../fields.ts';
import type { odradek } from '../generated/messages.js';
import { count, optionalFrom } from '../request-fields.ts';

export interface PartitionRef {
  readonly topicId: TopicId;
  readonly partition: number;
}

export interface PartitionWithLeaderEpoch extends PartitionRef {
  /**
   * Leader epoch that the client knows. If it is undefined, the broker does not compare it with the current leader
   * epoch.
   */
  readonly leaderEpoch: LeaderEpoch | undefined;
}

export interface BatchToWrite extends PartitionWithLeaderEpoch {
  readonly ownedBatch: Uint8Array;
  /**
   * The leader writes the batch only if the partition has this end offset. If the value is undefined, the leader does
   * not check the end offset.
   */
  readonly expectedEndOffset?: Offset | undefined;
}

export type AcksName = 'all' | 'leader' | 'none';

export interface ProduceRequest {
  readonly acks: AcksName;
  /** Maximum time to wait for the acknowledgement. If the timeout is undefined, the deadline of the call applies. */
  readonly timeoutMs: number | undefined;
  readonly partitions: readonly BatchToWrite[];
  /**
   * True if the broker must also add the partitions of this request to the transaction of the producer (KIP-890). The
   * field is set only for requests from Kafka clients.
   */
  readonly addsPartitions?: boolean;
  /** Transactional id of the producer. Requests over gRPC do not contain it. */
  readonly transactionalId?: string | undefined;
}

export interface LeaderHint {
  readonly brokerId: BrokerId | undefined;
  readonly leaderEpoch: LeaderEpoch | undefined;
  readonly endpoint: string;
}

export interface PartitionError {
  readonly error: ErrorName;
  readonly message: string;
  readonly leader?: LeaderHint | undefined;
  /** Positions of the invalid records in the batch, for Kafka clients. All other records of the batch are valid. */
  readonly invalidRecords?: readonly number[];
}

export type PartitionResult<Value> = PartitionRef &
  (({ readonly problem: PartitionError } & Partial<Value>) | ({ readonly problem: undefined } & Value));

export interface ProduceResult {
  readonly baseOffset: Offset | undefined;
  readonly logStart: Offset;
}

export interface FetchRequest {
  readonly maxWaitMs: number;
  readonly bytesMin: number;
  readonly bytesMax: number | undefined;
  readonly mayFollow: boolean;
  /** The default is `read-uncommitted`. */
  readonly isolation?: IsolationLevel | undefined;
  readonly partitions: readonly (PartitionWithLeaderEpoch & {
    readonly from: Offset;
    readonly bytesMax: number | undefined;
  })[];
}

export interface FetchResult {
  readonly ownedBatches: Uint8Array;
  readonly next: Offset;
  readonly highWatermark: Offset | undefined;
  readonly lastStableOffset: Offset | undefined;
  readonly logStartOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
  /**
   * Transactions whose records the consumer must skip. The field is undefined if the consumer reads uncommitted
   * records.
   */
  readonly aborted?: readonly AbortedTransaction[] | undefined;
  /**
   * A replica in the same rack as the client. The client can send its next fetch requests to this replica. The field is
   * undefined if the responding broker is already in that rack.
   */
  readonly nearest: NearReplica | undefined;
}

export interface NearReplica {
  readonly brokerId: BrokerId;
  readonly endpoint: string;
}

export type OffsetSpec =
  | { readonly type: 'earliest' }
  | { readonly type: 'latest' }
  | { readonly type: 'at-time'; readonly timestampMs: number };

export interface ListOffsetsRequest {
  /** The default is `read-uncommitted`. */
  readonly isolation?: IsolationLevel | undefined;
  readonly partitions: readonly (PartitionWithLeaderEpoch & { readonly wanted: OffsetSpec })[];
}

export interface OffsetResult {
  readonly offset: Offset | undefined;
  readonly timestampMs: number | undefined;
  readonly leaderEpoch: LeaderEpoch;
}

export interface EpochEndRequest {
  readonly partitions: readonly (PartitionWithLeaderEpoch & { readonly epoch: LeaderEpoch })[];
}

export interface EpochEndResult {
  readonly epoch: LeaderEpoch | undefined;
  readonly end: Offset | undefined;
}

export interface DeleteRecordsRequest {
  readonly timeoutMs: number | undefined;
  readonly partitions: readonly (PartitionRef & { readonly before: Offset | undefined })[];
}

export interface DeleteRecordsResult {
  readonly logStart: Offset;
}

export interface ProducerAsked {
  /** True if the client needs a producer id that is higher than all previously assigned ids in the cluster. */
  readonly newest: boolean;
}

export interface InitProducerResponse {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/**
 * A request or a response on a stream. The client chooses the number of the request, and the response has the same
 * number.
 */
export type Numbered<Value> = Value & { readonly number: number };

export interface FetchStreamRequest {
  readonly subscribe: readonly (FetchRequest['partitions'][number] & {
    /**
     * Number of the subscription, which the client chooses. Each response for this subscription contains the number.
     */
    readonly subscription: number;
    readonly mayFollow: boolean;
    /** The default is `read-uncommitted`. */
    readonly isolation?: IsolationLevel | undefined;
  })[];
  readonly unsubscribe: readonly PartitionRef[];
}

export interface FetchStreamResponse {
  readonly subscription: number;
  readonly result: PartitionResult<FetchResult>;
}

export const partitionsPerRequestMax = 1000;

export const nothing = new Uint8Array(0);

interface WirePlace {
  readonly topicId?: string | null;
  readonly partition?: number | null;
  readonly leaderEpoch?: number | null;
}

interface WirePartitionResult extends WirePlace {
  readonly error?: odradek.v1.ErrorCode | null;
  readonly message?: string | null;
  readonly leader?: odradek.v1.LeaderHint.$Properties | null;
}

export function placeFrom(wire: WirePlace, at: number): PartitionWithLeaderEpoch {
  return partitionWithLeaderEpochFrom(`partitions[${at}]`, wire);
}

export function partitionWithLeaderEpochFrom(field: string, wire: WirePlace): PartitionWithLeaderEpoch {
  const leaderEpoch = optionalFrom(wire.leaderEpoch, (value) => epochFrom(`${field}.leader_epoch`, value));
  return { leaderEpoch, ...partitionRefFrom(field, wire) };
}

/**
 * Returns the expected end offset of a batch. Error messages identify the batch as `list[at]`, where `list` is the name
 * of a repeated field.
 */
export function expectedEndOffsetFrom(
  list: string,
  at: number,
  { expectedEndOffset }: { readonly expectedEndOffset?: number | null },
): Offset | undefined {
  return optionalFrom(expectedEndOffset, (value) => offsetFrom(`${list}[${at}].expected_end_offset`, value));
}

export function partitionRefFrom(field: string, { topicId, partition }: WirePlace): PartitionRef {
  return { topicId: topicFrom(`${field}.topic_id`, topicId), partition: count(`${field}.partition`, partition) };
}

export function checkUniquePartitions<Wire extends WirePlace>(partitions: readonly Wire[]): readonly Wire[] {
  checkLength('partitions', partitions, partitionsPerRequestMax);
  const names = new Set<string>();
  for (const { topicId, partition } of partitions) {
    const name = `${topicId ?? ''}-${partition ?? 0}`;
    if (names.has(name)) return failField('partitions', name, 'must be unique');
    names.add(name);
  }
  return partitions;
}

const errorNames = new Map(Object.entries(errorCodes).map(([name, { code }]) => [code as number, name as ErrorName]));

export function partitionErrorToWire(problem: PartitionError | undefined): Omit<WirePartitionResult, keyof WirePlace> {
  if (problem === undefined) return {};
  const { error, message, leader } = problem;
  const hint =
    leader === undefined
      ? {}
      : {
          leader: {
            brokerId: leader.brokerId ?? null,
            leaderEpoch: leader.leaderEpoch ?? 0,
            endpoint: leader.endpoint,
          },
        };
  return { error: errorCodes[error].code, message, ...hint };
}

export function partitionResultFrom<Value>(wire: WirePartitionResult, value: Value): PartitionResult<Value> {
  const topicId = topicFrom('topic_id', wire.topicId);
  const partition = count('partition', wire.partition);
  const problem = partitionErrorFrom(wire);
  return { topicId, partition, problem, ...value };
}

export function partitionErrorFrom({ error, message, leader }: WirePartitionResult): PartitionError | undefined {
  const code = error ?? 0;
  if (code === 0) return undefined;
  // If this release does not know the error code, the error becomes `internal`.
  return { error: errorNames.get(code) ?? 'internal', message: message ?? '', leader: optionalFrom(leader, hintFrom) };
}

function hintFrom({ brokerId, leaderEpoch, endpoint }: odradek.v1.LeaderHint.$Properties): LeaderHint {
  return {
    brokerId: optionalFrom(brokerId, (value) => valueOrFail('leader.broker_id', parseBrokerId(value))),
    leaderEpoch: epochFrom('leader.leader_epoch', leaderEpoch),
    endpoint: endpoint ?? '',
  };
}

function topicFrom(field: string, value: string | null | undefined): TopicId {
  return valueOrFail(field, parseTopicId(value ?? ''));
}

export function offsetFrom(field: string, value: number | null | undefined): Offset {
  return valueOrFail(field, parseOffset(value ?? 0));
}

export function epochFrom(field: string, value: number | null | undefined): LeaderEpoch {
  return valueOrFail(field, parseLeaderEpoch(value ?? 0));
}

export function timeoutFrom(value: number): number | undefined {
  return count('timeout_ms', value) === 0 ? undefined : value;
}

export function limitFrom(field: string, value: number | null | undefined): number | undefined {
  const limit = count(field, value);
  return limit === 0 ? undefined : limit;
}
