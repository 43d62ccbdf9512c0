/**
 * TransactionService/Transact: a whole transaction in one request. The coordinator of the transactional id begins the
 * transaction, writes the batches and the offsets, and ends the transaction. The transaction therefore ends even if the
 * client stops during the call.
 */
import { errorCodes, type ErrorAction } from '../../base/errors.ts';
import { topicIdPartitionText, type ProducerId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findCoordinatorPartition, findTransactionCoordinator } from '../../broker/coordinator/find-coordinator.ts';
import { transactLevel } from '../../metadata/features.ts';
import { isInternalTopic, type MetadataImage } from '../../metadata/image.ts';
import { delay } from '../../ports/clock.ts';
import { BatchHeader } from '../../record/header.ts';
import { checkProducedBatch } from '../../record/validate.ts';
import type { ProducerEpoch, TransactionAnswer } from '../../transaction/commands.ts';
import { transactionLimits, type TransactionPhase } from '../../transaction/records.ts';
import type { CommitOffsetsRequest } from '../../wire/api/group-members.ts';
import type { PartitionRef, ProduceRequest } from '../../wire/api/log-values.ts';
import {
  transactRequestCodec,
  transactResponseCodec,
  type BatchInTransaction,
  type TransactRequest,
} from '../../wire/api/transactions.ts';
import type { GroupServiceContext } from '../group/coordinator-client.ts';
import { commitMethod } from '../group/coordinator-methods.ts';
import { ensureGroupsTopic, ensureTransactionsTopic, groupsTopicMissing } from '../group/coordinator-topics.ts';
import { checkTopics } from '../group/requests.ts';
import { produceMethod, type LeaderMethod } from '../log/leader-client.ts';
import { batchProblem } from '../log/problems.ts';
import { findConditionProblem, producedBytes, type LogCall } from '../log/requests.ts';
import { findLevelProblem } from '../metadata/problems.ts';
import { internalTopicProblem } from '../metadata/client.ts';
import { checkAccess, findTopicProblem } from '../server/access.ts';
import { replyDeadlineMs } from '../server/call-timeout.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import { transactionProblem } from './problems.ts';

/**
 * Maximum number of batches for one partition. A partition detects a duplicate batch only among the latest five batches
 * of the producer.
 */
const batchesPerPartitionMax = 5;
/** The coordinator aborts a transaction that is still open after this time. */
const transactionTimeoutMs = 60_000;
/**
 * Interval between retries while the previous transaction is being completed. Completion usually takes a few
 * milliseconds.
 */
const retryMs = { min: 1, max: 50 } as const;

export async function transact(
  options: GroupServiceContext,
  context: RequestContext,
  request: TransactRequest,
): Promise<Result<undefined, ApiProblem>> {
  const { metadata, log, leaders, clock } = options;
  const method: LeaderMethod<TransactRequest, undefined> = {
    name: 'odradek.v1.TransactionService/Transact',
    isWrite: true,
    transfer: { direction: 'produce', bytesOf: ({ batches }) => producedBytes(batches) },
    request: transactRequestCodec,
    reply: transactResponseCodec,
    handle: (call, given) => runTransaction(options, call, given),
  };
  if (context.originalPeer !== undefined) {
    // Another node has forwarded this request. This node does not forward it again, because that could cause an endless
    // loop.
    const host = log.find();
    if (!host.ok) return host;
    const problem = findRequestProblem(host.value.image, request);
    return problem === undefined ? method.handle({ ...log, host: host.value, context }, request) : refused(problem);
  }
  const known = metadata.find();
  if (!known.ok) return known;
  const { image: before } = known.value;
  const problem = findAccessProblem(context, before, request) ?? findRequestProblem(before, request);
  if (problem !== undefined) return refused(problem);
  const groups = request.offsets.length === 0 ? known : await ensureGroupsTopic(metadata, context);
  if (!groups.ok) return groups;
  const image = await ensureTransactionsTopic(metadata, context);
  if (!image.ok) return image;
  const { transactionalId } = request;
  const partition = findTransactionCoordinator(image.value, transactionalId)?.key;
  if (partition === undefined) return refused(transactionProblem(transactionalId, { type: 'not-coordinator' }));
  const deadlineMs = replyDeadlineMs(context.deadlineAtMs, clock);
  return leaders.call(method, { context, partition, deadlineMs, makeRequest: () => request });
}

function findAccessProblem(
  context: RequestContext,
  image: MetadataImage,
  { transactionalId, batches, offsets }: TransactRequest,
): ApiProblem | undefined {
  const checks = [
    checkAccess(context, image, { operation: 'write', resource: 'transactional-id', name: transactionalId }),
    ...offsets.flatMap((commit) => [
      checkAccess(context, image, { operation: 'read', resource: 'group', name: commit.group }),
      checkTopics(context, image, commit.offsets, 'read'),
    ]),
  ];
  for (const check of checks) if (!check.ok) return check.problem;
  for (const { topicId } of batches) {
    const problem = findTopicProblem(context, image, { operation: 'write', topicId });
    if (problem !== undefined) return problem;
  }
  return undefined;
}

interface RunningTransaction {
  readonly options: GroupServiceContext;
  readonly call: LogCall;
  readonly producer: ProducerEpoch;
  readonly deadlineMs: number;
}

/**
 * Runs a transaction on its coordinator. A repeated request continues the transaction of the first attempt, or returns
 * its outcome.
 */
async function runTransaction(
  options: GroupServiceContext,
  call: LogCall,
  request: TransactRequest,
): Promise<Result<undefined, ApiProblem>> {
  const { transactionalId, batches, offsets } = request;
  const deadlineMs = replyDeadlineMs(call.context.deadlineAtMs, options.clock);
  const partitions = batchesByPartition(batches);
  const begun = await begin(options, call, { ...request, partitions, deadlineMs });
  if (!begun.ok) return begun;
  const { phase, producerId, producerEpoch } = begun.value;
  const producer = { producerId, producerEpoch };
  const running = { options, call, producer, deadlineMs };
  const parts =
    phase === 'ongoing'
      ? await Promise.all([
          ...partitions.map((each) => writeBatches(running, transactionalId, each)),
          ...offsets.map((commit) => commitOffsets(running, commit)),
        ])
      : [];
  const problem = parts.find((part) => part !== undefined);
  const outcome = problem === undefined ? 'commit' : 'abort';
  const ended = await call.host.transactions.request(transactionalId, {
    type: 'end',
    transactionalId,
    outcome,
    ...producer,
  });
  if (ended.type === 'done') {
    // Wait until all partitions know the outcome, so that this transaction no longer blocks consumers when the client
    // gets the response.
    await call.host.transactions.waitUntilApplied(transactionalId);
    return problem === undefined ? ok(undefined) : refused(abortedProblem(problem));
  }
  // Another attempt of the same request has committed the transaction.
  if (ended.type === 'refused' && ended.problem.type === 'invalid-state' && isCommitted(ended.problem.phase))
    return ok(undefined);
  return refused(transactionProblem(transactionalId, ended));
}

function isCommitted(phase: TransactionPhase): boolean {
  return phase === 'prepare-commit' || phase === 'complete-commit';
}

/**
 * This check runs on the forwarding node and again on the coordinator, because clients can also call the coordinator
 * directly.
 */
function findRequestProblem(image: MetadataImage, request: TransactRequest): ApiProblem | undefined {
  const { transactionalId, requestNumber, batches } = request;
  const { transactionalIdLengthMax: lengthMax } = transactionLimits;
  const invalid = (message: string): ApiProblem => ({ error: 'invalid-request', message });
  const levelProblem = findLevelProblem(image, transactLevel, 'Transact');
  if (levelProblem !== undefined) return levelProblem;
  if (transactionalId === '' || transactionalId.length > lengthMax)
    return invalid(`transactional_id must have 1 to ${lengthMax} characters`);
  if (requestNumber === 0) return invalid('request_number must be at least 1');
  for (const { topicId, partition, batches: ofPartition } of batchesByPartition(batches)) {
    const name = image.topics.get(topicId)?.name ?? '';
    // Internal topics contain the logs of coordinators, and a marker of this transaction would damage such a log.
    if (isInternalTopic(name)) return internalTopicProblem(name, 'write to another topic');
    if (ofPartition.length > batchesPerPartitionMax)
      return invalid(
        `the transaction has ${ofPartition.length} batches for partition ${partition} of topic ${name}, but the maximum is ${batchesPerPartitionMax}; send larger batches, or split the transaction`,
      );
  }
  // The batches may already be transactional: an earlier attempt of this request may have written the producer id into
  // the batch headers.
  const rules = { batchBytesMax: Infinity, mayBeTransactional: true, mayBeControl: false, producerTimes: undefined };
  for (const { ownedBatch, expectedEndOffset } of batches) {
    const checked = checkProducedBatch(ownedBatch, rules);
    if (!checked.ok) return batchProblem(checked.problem);
    const problem = findConditionProblem(image, expectedEndOffset);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

interface PartitionBatches extends PartitionRef {
  readonly batches: BatchInTransaction[];
}

function batchesByPartition(batches: readonly BatchInTransaction[]): readonly PartitionBatches[] {
  const byPartition = new Map<string, PartitionBatches>();
  for (const batch of batches) {
    const { topicId, partition } = batch;
    const place = { topicId, partition };
    const found = byPartition.get(topicIdPartitionText(place));
    if (found === undefined) byPartition.set(topicIdPartitionText(place), { ...place, batches: [batch] });
    else found.batches.push(batch);
  }
  return [...byPartition.values()];
}

interface TransactionToBegin extends Omit<TransactRequest, 'batches'> {
  readonly partitions: readonly PartitionBatches[];
  readonly deadlineMs: number;
}

async function begin(
  { clock }: GroupServiceContext,
  { host: { image, transactions, producerIds } }: LogCall,
  { transactionalId, requestNumber, partitions, offsets, deadlineMs }: TransactionToBegin,
): Promise<Result<Extract<TransactionAnswer, { type: 'begun' }>, ApiProblem>> {
  // The coordinator keeps `places` in memory, so `places` must not contain the batches.
  const places = partitions.map(({ topicId, partition }) => ({ topicId, partition }));
  const groups = [...new Set(offsets.map(({ group }) => group))];
  const coordinator = findTransactionCoordinator(image, transactionalId)?.key.partition;
  if (coordinator === undefined) return refused(transactionProblem(transactionalId, { type: 'not-coordinator' }));
  const command = { type: 'begin', transactionalId, requestNumber, timeoutMs: transactionTimeoutMs } as const;
  let newProducerId: ProducerId | undefined;
  for (let waitMs: number = retryMs.min; ; waitMs = Math.min(2 * waitMs, retryMs.max)) {
    const outcome = await transactions.request(transactionalId, {
      ...command,
      newProducerId,
      partitions: places,
      groups,
    });
    if (outcome.type === 'done' && outcome.answer.type === 'begun') return ok(outcome.answer);
    const refusal = outcome.type === 'refused' ? outcome.problem.type : undefined;
    if (refusal === 'needs-producer-id') {
      const taken = await producerIds.take({ newest: false, coordinator });
      if (!taken.ok) return refused(transactionProblem(transactionalId, { type: 'not-written' }));
      newProducerId = taken.value;
    } else if (refusal !== 'concurrent-transaction' || clock.monotonicMs() + waitMs >= deadlineMs)
      return refused(transactionProblem(transactionalId, outcome));
    else await delay(clock, waitMs);
  }
}

/**
 * Writes the batches of one partition. Each attempt uses the same sequence numbers, so the partition can detect
 * duplicates.
 */
async function writeBatches(
  { options: { leaders }, call: { context }, producer, deadlineMs }: RunningTransaction,
  transactionalId: string,
  { batches, ...place }: PartitionBatches,
): Promise<ApiProblem | undefined> {
  let baseSequence = 0;
  for (const { ownedBatch, expectedEndOffset } of batches) {
    const header = new BatchHeader(ownedBatch);
    header.setTransactional();
    header.setProducer({ id: producer.producerId, epoch: producer.producerEpoch, baseSequence });
    baseSequence += header.recordCount;
    const written = await leaders.callForPartition(produceMethod, {
      context,
      partition: place,
      deadlineMs,
      makeRequest: (timeoutMs): ProduceRequest => ({
        acks: 'all',
        timeoutMs,
        transactionalId,
        partitions: [{ ...place, leaderEpoch: undefined, expectedEndOffset, ownedBatch: Uint8Array.from(ownedBatch) }],
      }),
    });
    if (!written.ok) return written.problem;
  }
  return undefined;
}

async function commitOffsets(
  { options: { leaders }, call: { host, context }, producer, deadlineMs }: RunningTransaction,
  commit: CommitOffsetsRequest,
): Promise<ApiProblem | undefined> {
  const partition = findCoordinatorPartition(host.image, commit.group)?.key;
  if (partition === undefined) return groupsTopicMissing(commit.group);
  const makeRequest = () => ({ ...commit, producer });
  const committed = await leaders.call(commitMethod, { context, partition, deadlineMs, makeRequest });
  return committed.ok ? committed.value.find(({ problem }) => problem !== undefined)?.problem : committed.problem;
}

/**
 * These error actions tell a client to retry the request. But a retry cannot succeed after the transaction was aborted,
 * so the client gets the error `invalid-transaction-state` instead.
 */
const retryActions = new Set<ErrorAction>(['retry-same', 'refresh-metadata', 'resolve-outcome']);

function abortedProblem({ error, message }: ApiProblem): ApiProblem {
  const isTemporary = retryActions.has(errorCodes[error].action);
  return {
    error: isTemporary ? 'invalid-transaction-state' : error,
    message: `the transaction was aborted: ${message}`,
  };
}
