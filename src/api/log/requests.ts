/**
 * Handles produce requests, and contains functions that all methods of LogService use.
 */
import { producerId, type BrokerId, type TopicId } from '../../base/ids.ts';
import type { PeerMemoryBudget } from '../../base/peer-budget.ts';
import { leaderEpoch, offset, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { IsolationLevel } from '../../base/transactions.ts';
import type { GroupCoordinators } from '../../broker/coordinator/groups.ts';
import type { FetchOutcome, PartitionHandle, PartitionHandles, SearchLimit } from '../../broker/partition-handles.ts';
import type { ProducerIdManager } from '../../broker/producer-id-manager.ts';
import type { TransactionCoordinators } from '../../broker/transaction/coordinators.ts';
import type { AclOperation } from '../../metadata/access.ts';
import { cleanupPolicy, configValue } from '../../metadata/configs.ts';
import { expectedEndOffsetLevel, hasMetadataLevel, transactionsLevel } from '../../metadata/features.ts';
import { isInternalTopic, type MetadataImage } from '../../metadata/image.ts';
import type { Clock } from '../../ports/clock.ts';
import { BatchHeader } from '../../record/header.ts';
import { checkKeyedRecords, checkProducedBatch, type ProduceRules } from '../../record/validate.ts';
import { transactionLimits } from '../../transaction/records.ts';
import type {
  FetchResult,
  NearReplica,
  PartitionError,
  PartitionRef,
  PartitionResult,
  ProduceRequest,
  ProduceResult,
} from '../../wire/api/log-values.ts';
import type { CatchUpRate } from '../../wire/api/node-admin.ts';
import { internalTopicProblem } from '../metadata/client.ts';
import { findLevelProblem } from '../metadata/problems.ts';
import { checkAccess, checkAllNames, findTopicProblem } from '../server/access.ts';
import type { ReadLimiter } from '../server/read-limiter.ts';
import type { OpenStreams } from '../server/open-streams.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { batchProblem, keyProblem, outcomeProblem, unavailableProblem } from './problems.ts';
import type { TransferQuotas } from './quotas.ts';
import type { LogMetrics } from './traffic.ts';

interface TopicRules {
  /** The topic name if the topic is internal, and otherwise undefined. Clients cannot write to internal topics. */
  readonly internalName: string | undefined;
  readonly batchBytesMax: number;
  readonly isAppendTime: boolean;
  readonly aheadMsMax: number;
  readonly behindMsMax: number;
  readonly needsKeys: boolean;
  readonly allowsTransactions: boolean;
}

const known = new WeakMap<MetadataImage, Map<TopicId, TopicRules>>();

function topicRules(image: MetadataImage, topicId: TopicId): TopicRules {
  let ofImage = known.get(image);
  if (ofImage === undefined) {
    ofImage = new Map();
    known.set(image, ofImage);
  }
  let rules = ofImage.get(topicId);
  if (rules === undefined) {
    rules = rulesFrom(image, topicId);
    ofImage.set(topicId, rules);
  }
  return rules;
}

function rulesFrom(image: MetadataImage, topicId: TopicId): TopicRules {
  const name = image.topics.get(topicId)?.name ?? '';
  const valueOf = (config: string): string => configValue(image, { scope: 'topic', topicId }, config);
  return {
    internalName: isInternalTopic(name) ? name : undefined,
    batchBytesMax: Number(valueOf('max.message.bytes')),
    isAppendTime: valueOf('message.timestamp.type') === 'log-append-time',
    aheadMsMax: Number(valueOf('message.timestamp.after.max.ms')),
    behindMsMax: Number(valueOf('message.timestamp.before.max.ms')),
    needsKeys: cleanupPolicy(image, topicId).compacts,
    allowsTransactions: hasMetadataLevel(image, transactionsLevel),
  };
}

/**
 * Returns a broker in the rack of the client: the leader if possible, otherwise a broker with an in-sync replica.
 * Returns undefined if the called broker is in this rack, or if the rack has no such broker.
 */
export function nearestReplica(
  image: MetadataImage,
  { topicId, partition }: PartitionRef,
  { asked, rack }: { readonly asked: BrokerId; readonly rack: string },
): NearReplica | undefined {
  if (image.brokers.get(asked)?.rack === rack) return undefined;
  const found = image.topics.get(topicId)?.partitions[partition];
  if (found === undefined) return undefined;
  const { leader, inSync } = found;
  const near = (leader === undefined ? inSync : [leader, ...inSync])
    .map((member) => image.brokers.get(member))
    .find((broker) => broker?.rack === rack && broker.state === 'active');
  return near && { brokerId: near.brokerId, endpoint: near.endpoints.api };
}

export interface LocalBroker {
  readonly brokerId: BrokerId;
  readonly partitionHandles: PartitionHandles;
  readonly producerIds: Pick<ProducerIdManager, 'take' | 'allocateFirst'>;
  readonly groups: GroupCoordinators;
  readonly transactions: TransactionCoordinators;
  /** Free space of the disk; undefined before the first check of the disk. */
  readonly freeBytes: number | undefined;
  readonly catchUpRate: () => CatchUpRate;
  readonly image: MetadataImage;
}

export interface LogServiceContext {
  /** Returns the broker of this node, or an error while the broker is not registered. */
  readonly find: () => Result<LocalBroker, ApiProblem>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs'>;
  readonly messageBytesMax: number;
  readonly streams: OpenStreams;
  readonly traffic: LogMetrics;
  readonly waiting: PeerMemoryBudget;
  readonly readLimiter: ReadLimiter;
  readonly quotas: TransferQuotas;
}

export const waitMsMax = 30_000;
export const partitionBytesDefault = 1024 * 1024;
/**
 * Approximate maximum number of bytes that a fetch scans for aborted transactions. For a longer transaction, the client
 * needs several fetches. Between these fetches, the broker can serve other clients.
 */
const searchBytesMax = 4 * 1024 * 1024;
/**
 * The metadata of this node may not contain the latest producer ids yet. For an unknown id, the node therefore asks the
 * client to retry. However, an id counts as never assigned if it exceeds the known ids by at least this number.
 */
const producerIdsAheadMax = 1_000_000;
/**
 * A produce request to compacted topics may expand to this size, plus `decompressedRatioMax` times its compressed size.
 * The limit is needed because decompression blocks the event loop. Decompression cannot pause, because the batches must
 * keep their order.
 */
const decompressedFreeBytes = 4 * 1024 * 1024;
const decompressedRatioMax = 20;
/** Part of the maximum response size that is reserved for the fields other than the batches. */
const responseRoomBytes = 256 * 1024;

export interface LogCall extends LogServiceContext {
  readonly host: LocalBroker;
  readonly context: RequestContext;
}

/**
 * Returns the earlier of two times on the monotonic clock: the end of the request's timeout, and the client's gRPC
 * deadline.
 */
export function deadlineOf({ clock, context }: LogCall, timeoutMs: number | undefined): number {
  const latest = clock.monotonicMs() + Math.min(timeoutMs ?? waitMsMax, waitMsMax);
  return Math.min(latest, context.deadlineAtMs ?? latest);
}

/** Returns the replica on this broker, or an error if the client has no permission for the operation. */
export function findPartitionHandle(
  { host: { partitionHandles, image }, context }: Pick<LogCall, 'host' | 'context'>,
  place: PartitionRef,
  operation: AclOperation,
): Result<PartitionHandle, PartitionError> {
  const problem = findTopicProblem(context, image, { operation, topicId: place.topicId });
  if (problem !== undefined) return refused(problem);
  const found = partitionHandles.find(place);
  return 'type' in found ? refused(unavailableProblem({ image, place }, found)) : ok(found);
}

export function producedBytes(partitions: readonly Pick<ProduceRequest['partitions'][number], 'ownedBatch'>[]): number {
  return partitions.reduce((sum, { ownedBatch }) => sum + ownedBatch.length, 0);
}

/**
 * After these errors, the broker tries to write the batch again, because both can be temporary. If the previous
 * transaction of a producer is still being completed, the partition rejects the first batch of the next transaction.
 * This leaves a gap in the sequence numbers, so the partition also rejects the following batches.
 */
const waitTypes: ReadonlySet<string> = new Set(['transaction-ending', 'out-of-order-sequence']);
const waitsMax = 5;

export async function produce(
  call: LogCall,
  { acks, timeoutMs, partitions, transactionalId, addsPartitions = false }: ProduceRequest,
): Promise<PartitionResult<ProduceResult>[]> {
  const { traffic, clock, waiting, context } = call;
  const arrivedMs = clock.monotonicMs();
  const deadlineMs = deadlineOf(call, timeoutMs);
  const bytes = producedBytes(partitions);
  const hasRoom = waiting.reserve(context.peer, bytes);
  const quotaProblem = call.quotas.findProblem(context, call.host.image, 'produce');
  const decompression = { remainingBytes: decompressedBytesMax(bytes) };
  // The code passes all batches to their partitions before the first `await`. Otherwise, the batches of a later request
  // could reach a partition first.
  const results = await Promise.all(
    partitions.map((batch): Promise<PartitionResult<ProduceResult>> => {
      const { ownedBatch, leaderEpoch, expectedEndOffset, ...place } = batch;
      if (quotaProblem !== undefined) return Promise.resolve({ ...place, problem: quotaProblem });
      if (!hasRoom) return Promise.resolve({ ...place, problem: tooManyBytesWaiting });
      const handle = findPartitionHandle(call, place, 'write');
      if (!handle.ok) return Promise.resolve({ ...place, problem: handle.problem });
      const problem =
        findConditionProblem(call.host.image, expectedEndOffset) ??
        prepareBatch(call, { acks, ownedBatch, transactionalId, ...place }, decompression);
      if (problem !== undefined) return Promise.resolve({ ...place, problem });
      return new Promise((resolve, reject) => {
        const isOwnerUnverified = needsOwnerCheck(call, place, { ownedBatch, transactionalId });
        const terms = {
          acks,
          ownedBatch,
          leaderEpoch,
          deadlineMs,
          client: context.peer,
          expectedEndOffset,
          isOwnerUnverified,
        };
        let waitsLeft = addsPartitions ? waitsMax : 0;
        handle.value.produce(terms, function onOutcome(end): void {
          const refusal = end.type === 'refused' ? end.problem : undefined;
          const isWaiting =
            waitsLeft > 0 &&
            refusal !== undefined &&
            waitTypes.has(refusal.type) &&
            new BatchHeader(ownedBatch).isTransactional;
          if ((isWaiting || refusal?.type === 'unverified-transaction') && clock.monotonicMs() < deadlineMs) {
            if (isWaiting) waitsLeft -= 1;
            const verification = refusal.type === 'unverified-transaction' ? refusal.verification : undefined;
            verifyTransaction(call, place, { ownedBatch, transactionalId, addsPartitions }).then((unverified) => {
              if (unverified !== undefined) resolve({ ...place, problem: unverified });
              else handle.value.produce({ ...terms, verification }, onOutcome);
            }, reject);
            return;
          }
          if (end.type !== 'done') return resolve({ ...place, problem: currentProblem(call, place, end) });
          traffic.onProduced(place.topicId, ownedBatch);
          return resolve({ problem: undefined, baseOffset: end.baseOffset, logStart: end.logStartOffset, ...place });
        });
      });
    }),
  );
  waiting.release(context.peer, bytes);
  traffic.onProduceReply(results, clock.monotonicMs() - arrivedMs);
  const chargedBytes = quotaProblem === undefined ? bytes : 0;
  const turn = call.quotas.charge(context, call.host.image, { direction: 'produce', bytes: chargedBytes });
  if (turn !== undefined) await turn;
  return results;
}

interface BatchToWrite extends Pick<ProduceRequest, 'transactionalId'> {
  readonly ownedBatch: Uint8Array;
}

/**
 * Returns true if the coordinator must confirm that the transactional id owns the producer id. The ACLs cover only
 * transactional ids, and a partition knows only producer ids. Without this check, a client could send another user's
 * producer id and write into that user's open transaction.
 */
function needsOwnerCheck(
  { host, context }: LogCall,
  participant: PartitionRef,
  { ownedBatch, transactionalId = '' }: BatchToWrite,
): boolean {
  if (context.identity?.type !== 'client' || transactionalId === '') return false;
  const { isTransactional, producerId: id } = new BatchHeader(ownedBatch);
  return (
    isTransactional && !host.transactions.isVerifiedOwner({ producerId: producerId(id), participant, transactionalId })
  );
}

/**
 * T5: asks the transaction coordinator whether the partition belongs to the open transaction of the producer. Returns
 * undefined if the partition can accept the batch.
 */
async function verifyTransaction(
  { find, host }: LogCall,
  { topicId, partition }: PartitionRef,
  { ownedBatch, transactionalId, addsPartitions = false }: BatchToWrite & Pick<ProduceRequest, 'addsPartitions'>,
): Promise<PartitionError | undefined> {
  const { producerId: id, producerEpoch } = new BatchHeader(ownedBatch);
  const current = find();
  const { transactions } = current.ok ? current.value : host;
  const terms = { participant: { topicId, partition }, addsParticipant: addsPartitions, transactionalId };
  const checked = await transactions.check({ producerId: producerId(id), producerEpoch, ...terms });
  if (checked === undefined || (addsPartitions && checked.state === 'ending'))
    return { error: 'leader-not-available', message: 'the transaction cannot begin in this partition yet; retry' };
  if (checked.state === 'open') return undefined;
  if (checked.state === 'fenced')
    return {
      error: 'fenced-producer-epoch',
      message: 'a newer producer uses this transactional id; stop the older producer',
    };
  return {
    error: 'invalid-transaction-state',
    message: 'the transaction is not open in this partition; abort the transaction, and begin a new one',
  };
}

/**
 * Returns an error if the request contains `expected_end_offset`, but some brokers of the cluster may not support this
 * field yet.
 */
export function findConditionProblem(
  image: MetadataImage,
  expectedEndOffset: Offset | undefined,
): PartitionError | undefined {
  return expectedEndOffset === undefined
    ? undefined
    : findLevelProblem(image, expectedEndOffsetLevel, 'expected_end_offset');
}

/**
 * Converts the outcome of a request to an error. The function uses the newest metadata, because the metadata may have
 * changed while the request was waiting.
 */
export function currentProblem(
  { find, host }: Pick<LogCall, 'find'> & { readonly host: Pick<LocalBroker, 'image'> },
  place: PartitionRef,
  end: Parameters<typeof outcomeProblem>[1],
): PartitionError {
  const current = find();
  return outcomeProblem({ image: current.ok ? current.value.image : host.image, place }, end);
}

const tooManyBytesWaiting: PartitionError = {
  error: 'limit-reached',
  message:
    'too many bytes are waiting for acknowledgements (limits.connection_memory, limits.memory); ' +
    'wait for responses, then retry',
};

function prepareBatch(
  { clock, host: { image, producerIds }, context }: LogCall,
  { topicId, acks, ownedBatch, transactionalId = '' }: PartitionRef & Pick<ProduceRequest, 'acks'> & BatchToWrite,
  decompression: { remainingBytes: number },
): PartitionError | undefined {
  const topic = topicRules(image, topicId);
  const { internalName, batchBytesMax, isAppendTime, aheadMsMax, behindMsMax } = topic;
  if (internalName !== undefined) return internalTopicProblem(internalName, 'write to another topic');
  const nowMs = clock.wallMs();
  const rules: ProduceRules = {
    batchBytesMax,
    // Without `acks=all`, a committed transaction could lose records when the leader changes.
    mayBeTransactional: topic.allowsTransactions && acks === 'all',
    mayBeControl: false,
    producerTimes: isAppendTime ? undefined : { nowMs, aheadMsMax, behindMsMax },
  };
  const checked = checkProducedBatch(ownedBatch, rules);
  if (!checked.ok) return batchProblem(checked.problem);
  const { producerId: id, isTransactional } = checked.value;
  // The length of the transactional id is limited, because the broker sends the transactional id to the coordinator
  // once for each batch.
  const lengthMax = transactionLimits.transactionalIdLengthMax;
  if (isTransactional && transactionalId.length > lengthMax)
    return { error: 'invalid-request', message: `the transactional id is longer than ${lengthMax} characters` };
  const allowed = isTransactional ? checkTransactionalId(context, image, transactionalId) : ok(undefined);
  if (!allowed.ok) return allowed.problem;
  // The metadata of this broker may lack the latest producer ids, so only a much higher id counts as never assigned. In
  // a new cluster, the first producer id is the current time in milliseconds. So if the metadata contains no ids yet,
  // the function compares the id with the current time.
  const assignedBelow = image.nextProducerId === 0 ? nowMs : image.nextProducerId;
  if (id >= assignedBelow + producerIdsAheadMax)
    return { error: 'unknown-producer', message: `producer id ${id} was never assigned; call InitProducer` };
  if (id >= image.nextProducerId) {
    producerIds.allocateFirst();
    return { error: 'metadata-behind', message: `this broker does not know producer id ${id} yet; retry` };
  }
  const keyProblem = topic.needsKeys ? findKeyProblem(checked.value, decompression) : undefined;
  if (keyProblem !== undefined) return keyProblem;
  if (isAppendTime) new BatchHeader(ownedBatch).setAppendTime(Math.floor(nowMs));
  return undefined;
}

/**
 * If the request contains no transactional id, the client needs the permission for all transactional ids. Otherwise,
 * the client could write batches with the producer id of another user.
 */
function checkTransactionalId(context: RequestContext, image: MetadataImage, name: string): Result<void, ApiProblem> {
  const access = { operation: 'write', resource: 'transactional-id', name } as const;
  return name === '' ? checkAllNames(context, image, access) : checkAccess(context, image, access);
}

function findKeyProblem(header: BatchHeader, decompression: { remainingBytes: number }): PartitionError | undefined {
  const { remainingBytes } = decompression;
  const bytesMax = decompressedBytesMax(header.sizeBytes);
  if (remainingBytes <= 0) return tooManyDecompressedBytes;
  const freeBytes = Math.min(remainingBytes, bytesMax);
  // The client can send any base offset, but `checkKeyedRecords` computes record offsets from it. Resetting these two
  // fields is safe: the leader overwrites them later, and the checksum does not cover them.
  header.assign({ baseOffset: offset(0), leaderEpoch: leaderEpoch(0) });
  const keyed = checkKeyedRecords(header, { freeBytes, ratioMax: 1, bytesMax: freeBytes });
  // If a batch is invalid, the number of its decompressed bytes is unknown. The function assumes that the batch has
  // used the whole limit.
  decompression.remainingBytes = keyed.ok ? remainingBytes - keyed.value : 0;
  if (keyed.ok) return undefined;
  const fitsAlone = keyed.problem.type === 'decompressed-too-large' && remainingBytes < bytesMax;
  return fitsAlone ? tooManyDecompressedBytes : keyProblem(keyed.problem);
}

const decompressedBytesMax = (bytes: number): number => decompressedFreeBytes + decompressedRatioMax * bytes;

const tooManyDecompressedBytes: PartitionError = {
  error: 'limit-reached',
  message:
    'the decompressed batches of this request are too large for a compacted topic; send this batch in its own request',
};

/** Returns the maximum size of the batches in one response. The size is 0 if the user is far above its quota. */
export function batchesBytesMax({ messageBytesMax, quotas, context, host }: LogCall): number {
  if (quotas.findProblem(context, host.image, 'fetch') !== undefined) return 0;
  return Math.max(1, messageBytesMax - responseRoomBytes);
}

export function newSearchLimit(isCancelled: () => boolean): SearchLimit {
  return { remainingBytes: searchBytesMax, isCancelled };
}

/**
 * Returns the offset up to which the client can read. Returns undefined if a newly elected leader does not know this
 * offset yet.
 */
export function readableEnd(
  isolation: IsolationLevel | undefined,
  result: Pick<Partial<FetchResult>, 'highWatermark' | 'lastStableOffset'> | undefined,
): Offset | undefined {
  return isolation === 'read-committed' ? result?.lastStableOffset : result?.highWatermark;
}

/** `rack` is undefined if the client reads only from leaders. */
export function fetchResult(
  { image, brokerId }: LocalBroker,
  rack: string | undefined,
  place: PartitionRef,
  end: Extract<FetchOutcome, { type: 'read' }>,
): PartitionResult<FetchResult> {
  const { ownedBytes: ownedBatches, next, highWatermark, lastStableOffset, logStartOffset, leaderEpoch } = end;
  const positions = { next, highWatermark, lastStableOffset, logStartOffset, leaderEpoch, aborted: end.aborted };
  const nearest = rack === undefined ? undefined : nearestReplica(image, place, { asked: brokerId, rack });
  return { problem: undefined, ownedBatches, nearest, ...place, ...positions };
}
