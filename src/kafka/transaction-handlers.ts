/**
 * The APIs of transactional producers. A broker responds only for the producers that it coordinates. A Kafka client
 * searches for the coordinator before the first request, and again after the error NOT_COORDINATOR.
 */
import { ensureTransactionsTopic } from '../api/group/coordinator-topics.ts';
import { partitionExists, topicName } from '../api/group/requests.ts';
import type { LocalBroker } from '../api/log/requests.ts';
import { internalTopicProblem } from '../api/metadata/client.ts';
import { checkAccess, isAllowed } from '../api/server/access.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import { errorCodes } from '../base/errors.ts';
import { parseGroupId, parseProducerId, type ProducerId, type TopicIdPartition } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { coordinatorPartitions, findTransactionCoordinator } from '../broker/coordinator/find-coordinator.ts';
import type { TransactionOutcomes } from '../broker/transaction/coordinators.ts';
import type { Access } from '../metadata/access.ts';
import { hasMetadataLevel, transactionsLevel } from '../metadata/features.ts';
import { requestLimit, TopicRegex } from '../group/topic-regex.ts';
import { findTopicByName, isInternalTopic, transactionsTopic, type MetadataImage } from '../metadata/image.ts';
import { delay } from '../ports/clock.ts';
import type {
  AddParticipants,
  TransactionAnswer,
  TransactionCommand,
  TransactionRefusal,
} from '../transaction/commands.ts';
import { transactionLimits, type TransactionalProducer, type TransactionPhase } from '../transaction/records.ts';
import { nameFromKafka, nameInKafka } from './cluster-view.ts';
import { kafkaErrorCode, kafkaErrors } from './errors.ts';
import { findBroker, groupErrors } from './group-calls.ts';
import { handle, type KafkaCall, type ServedApi } from './handler.ts';
import type { initProducerIdApi } from './messages/data.ts';
import {
  addOffsetsToTxnApi,
  addPartitionsToTxnApi,
  describeTransactionsApi,
  endTxnApi,
  listTransactionsApi,
} from './messages/transactions.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

/** Error codes that only transactional producers get. */
const transactionErrors = {
  invalidProducerIdMapping: 49,
  invalidTransactionTimeout: 50,
  concurrentTransactions: 51,
  operationNotAttempted: 55,
  producerFenced: 90,
  transactionalIdNotFound: 105,
} as const;

/** From these versions on, clients know the error PRODUCER_FENCED. Older clients get INVALID_PRODUCER_EPOCH. */
const fencedErrorFrom = { initProducerId: 4, others: 2 } as const;

/** From this version of EndTxn on, the response contains a new producer epoch. */
const newEpochFrom = 5;

/** Maximum time for which a request waits while the coordinator loads the state of its producers. */
const loadingWaitMsMax = 5_000;
const loadingPollMs = 50;

export const transactionApis: readonly ServedApi[] = [
  handle(addPartitionsToTxnApi, addPartitions),
  handle(addOffsetsToTxnApi, async (call, request) => {
    const group = parseGroupId(request.groupId);
    if (!group.ok) return { errorCode: errorCodes['invalid-request'].code };
    const problem = findAccessProblem(call, { operation: 'read', resource: 'group', name: group.value });
    if (problem !== undefined) return { errorCode: kafkaErrorCode(problem.error) };
    const added = await addParticipants(call, request, { partitions: [], groups: [group.value] });
    return { errorCode: added.ok ? kafkaErrors.none : added.problem };
  }),
  handle(endTxnApi, endTransaction),
  handle(describeTransactionsApi, async (call, { transactionalIds }) => {
    const transactionStates = [];
    for (const transactionalId of new Set(transactionalIds))
      transactionStates.push(await describeTransaction(call, transactionalId));
    return { transactionStates };
  }),
  handle(listTransactionsApi, listTransactions),
];

/**
 * Returns metadata that contains the topic `__transactions`, or an error message. If the topic is missing, the function
 * first creates it.
 */
export async function findTransactionsTopic(call: KafkaCall): Promise<Result<MetadataImage, string>> {
  const known = call.metadata.find();
  if (known.ok && !hasMetadataLevel(known.value.image, transactionsLevel))
    return refused(`transactions need level ${transactionsLevel} of the feature "metadata"`);
  const image = await ensureTransactionsTopic(call.metadata, call.context);
  return image.ok ? image : refused(image.problem.message);
}

/** Assigns a producer id and an epoch to a transactional producer. */
export async function initTransactionalProducer(
  call: KafkaCall,
  transactionalId: string,
  request: RequestOf<typeof initProducerIdApi>,
): Promise<ResponseOf<typeof initProducerIdApi>> {
  const refuse = (errorCode: number) => ({ errorCode, producerId: -1, producerEpoch: -1 });
  const isValid = transactionalId !== '' && transactionalId.length <= transactionLimits.transactionalIdLengthMax;
  if (!isValid) return refuse(errorCodes['invalid-request'].code);
  const broker = findBroker(call);
  if (!broker.ok) return refuse(broker.problem.code);
  const coordinator = findTransactionCoordinator(broker.value.image, transactionalId);
  if (coordinator?.leader !== broker.value.brokerId) return refuse(errorCodes['not-coordinator'].code);
  const current = parseProducerId(request.producerId);
  const init = (newProducerId: ProducerId | undefined) =>
    callCoordinator(call, transactionalId, 'producer', {
      type: 'init-producer',
      transactionalId,
      timeoutMs: request.transactionTimeoutMs,
      newProducerId,
      current: current.ok ? { producerId: current.value, producerEpoch: request.producerEpoch } : undefined,
    });
  const result = await withProducerId(call, transactionalId, init);
  if (!result.ok) return refuse(codeOf(result.problem, call.version >= fencedErrorFrom.initProducerId));
  const { producerId, producerEpoch } = result.value;
  return { errorCode: kafkaErrors.none, producerId, producerEpoch };
}

type CommandResult<Answer> = Result<Answer, TransactionOutcomes | Denied>;

/**
 * Sends a command to the coordinator. If the coordinator replies that the producer needs a new producer id, the broker
 * sends the command again with a new id.
 */
async function withProducerId<Answer>(
  call: KafkaCall,
  transactionalId: string,
  send: (newProducerId: ProducerId | undefined) => Promise<CommandResult<Answer>>,
): Promise<CommandResult<Answer>> {
  const first = await send(undefined);
  if (first.ok || first.problem.type !== 'refused' || first.problem.problem.type !== 'needs-producer-id') return first;
  const broker = findBroker(call);
  const coordinator = broker.ok ? findTransactionCoordinator(broker.value.image, transactionalId) : undefined;
  if (!broker.ok || coordinator === undefined) return refused({ type: 'not-coordinator' });
  const taken = await broker.value.producerIds.take({ newest: false, coordinator: coordinator.key.partition });
  return taken.ok ? send(taken.value) : refused({ type: 'not-written' });
}

/**
 * Commits or aborts a transaction. From version 5 of EndTxn on, the producer continues in a new epoch after each
 * transaction (KIP-890).
 */
async function endTransaction(
  call: KafkaCall,
  { transactionalId, committed, ...request }: RequestOf<typeof endTxnApi>,
): Promise<ResponseOf<typeof endTxnApi>> {
  const id = parseProducerId(request.producerId);
  if (!id.ok) return { errorCode: transactionErrors.invalidProducerIdMapping };
  const producer = { transactionalId, producerId: id.value, producerEpoch: request.producerEpoch };
  const command = { type: 'end', outcome: committed ? 'commit' : 'abort', ...producer } as const;
  const ended = await withProducerId(call, transactionalId, (newProducerId) => {
    const renewal = call.version >= newEpochFrom ? { renewal: { newProducerId } } : {};
    return callCoordinator(call, transactionalId, 'ended', { ...command, ...renewal });
  });
  if (!ended.ok) return { errorCode: codeOf(ended.problem, call.version >= fencedErrorFrom.others) };
  const { producerId, producerEpoch } = ended.value;
  return { errorCode: kafkaErrors.none, producerId, producerEpoch };
}

/** Returns the error if the client does not have the permission `access`, and undefined if it does. */
export function findAccessProblem({ log, context }: KafkaCall, access: Access): ApiProblem | undefined {
  const broker = log.find();
  const allowed = broker.ok ? checkAccess(context, broker.value.image, access) : broker;
  return allowed.ok ? undefined : allowed.problem;
}

interface ProducerRequest {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** Adds partitions or groups to the transaction of a producer. Returns an error code if the coordinator rejects them. */
async function addParticipants(
  call: KafkaCall,
  { transactionalId, producerId, producerEpoch }: ProducerRequest,
  participants: Pick<AddParticipants, 'partitions' | 'groups'>,
): Promise<Result<void, number>> {
  const id = parseProducerId(producerId);
  if (!id.ok) return refused(transactionErrors.invalidProducerIdMapping);
  const producer = { transactionalId, producerId: id.value, producerEpoch };
  const result = await callCoordinator(call, transactionalId, 'added', { type: 'add', ...producer, ...participants });
  return result.ok ? ok(undefined) : refused(codeOf(result.problem, call.version >= fencedErrorFrom.others));
}

/** The client has no permission for the transactional id. */
interface Denied {
  readonly type: 'denied';
}

/**
 * All requests with a transactional id pass through this function, so it checks the client's permission for that id.
 */
async function callCoordinator<Type extends TransactionAnswer['type']>(
  call: KafkaCall,
  transactionalId: string,
  type: Type,
  command: TransactionCommand,
): Promise<Result<Extract<TransactionAnswer, { type: Type }>, TransactionOutcomes | Denied>> {
  const broker = findBroker(call);
  if (!broker.ok) return refused({ type: 'not-coordinator' });
  const operation = command.type === 'describe' ? 'describe' : 'write';
  const access = { operation, resource: 'transactional-id', name: transactionalId } as const;
  if (!checkAccess(call.context, broker.value.image, access).ok) return refused({ type: 'denied' });
  return untilLoaded(call, type, () => broker.value.transactions.request(transactionalId, command));
}

async function untilLoaded<Type extends TransactionAnswer['type']>(
  call: KafkaCall,
  type: Type,
  request: () => Promise<TransactionOutcomes>,
): Promise<Result<Extract<TransactionAnswer, { type: Type }>, TransactionOutcomes>> {
  let outcome = await request();
  for (let waitMs = loadingWaitMsMax; outcome.type === 'loading' && waitMs > 0; waitMs -= loadingPollMs) {
    await delay(call.clock, loadingPollMs);
    outcome = await request();
  }
  return outcome.type === 'done' && outcome.answer.type === type
    ? ok(outcome.answer as Extract<TransactionAnswer, { type: Type }>)
    : refused(outcome);
}

function codeOf(outcome: TransactionOutcomes | Denied, knowsFencedError: boolean): number {
  if (outcome.type === 'denied') return errorCodes['transactional-id-authorization-failed'].code;
  if (outcome.type === 'refused') return refusalCode(outcome.problem, knowsFencedError);
  if (outcome.type === 'loading') return errorCodes['coordinator-loading'].code;
  const isBusy = outcome.type === 'not-written' || outcome.type === 'overloaded';
  return errorCodes[isBusy ? 'coordinator-not-available' : 'not-coordinator'].code;
}

function refusalCode(refusal: TransactionRefusal, knowsFencedError: boolean): number {
  // The state of the coordinator has reached its size limit. A retry would not help, so the client gets a non-retriable
  // error.
  if (refusal.type === 'limit-reached' && ['newStateBytesMax', 'stateBytesMax'].includes(refusal.limit))
    return kafkaErrors.policyViolation;
  switch (refusal.type) {
    case 'invalid-timeout':
      return transactionErrors.invalidTransactionTimeout;
    case 'unknown-producer':
      return transactionErrors.invalidProducerIdMapping;
    case 'producer-fenced':
      return knowsFencedError ? transactionErrors.producerFenced : errorCodes['fenced-producer-epoch'].code;
    case 'concurrent-transaction':
      return transactionErrors.concurrentTransactions;
    case 'invalid-state':
      return errorCodes['invalid-transaction-state'].code;
    default:
      return kafkaErrorCode('limit-reached');
  }
}

async function addPartitions(
  call: KafkaCall,
  request: RequestOf<typeof addPartitionsToTxnApi>,
): Promise<ResponseOf<typeof addPartitionsToTxnApi>> {
  const {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics,
  } = request;
  const broker = findBroker(call);
  const found: TopicIdPartition[] = [];
  const errorsByTopic = (broker.ok ? topics : []).map(({ name, partitions }) => {
    const topic = nameFromKafka(name);
    // A transaction cannot contain an internal topic: the marker at the end of the transaction would damage the log of
    // a coordinator.
    const problem = isInternalTopic(topic)
      ? internalTopicProblem(topic, 'write to another topic')
      : findAccessProblem(call, { operation: 'write', resource: 'topic', name: topic });
    return partitions.map((partition) => {
      const place = findPlace(broker.ok ? broker.value : undefined, name, partition);
      if (problem !== undefined || place === undefined) return kafkaErrorCode(problem?.error ?? 'unknown-topic');
      found.push(place);
      return undefined;
    });
  });
  const added = errorsByTopic.some((errors) => errors.some((error) => error !== undefined))
    ? refused(transactionErrors.operationNotAttempted)
    : await addParticipants(call, { transactionalId, producerId, producerEpoch }, { partitions: found, groups: [] });
  return {
    resultsByTopicV3AndBelow: topics.map(({ name, partitions }, topicAt) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex, at) => {
        const code = added.ok ? kafkaErrors.none : added.problem;
        return { partitionIndex, partitionErrorCode: errorsByTopic[topicAt]?.[at] ?? code };
      }),
    })),
  };
}

function findPlace(broker: LocalBroker | undefined, name: string, partition: number): TopicIdPartition | undefined {
  const topicId = broker?.image.topicIdsByName.get(nameFromKafka(name));
  if (broker === undefined || topicId === undefined) return undefined;
  return partitionExists(broker.image, { topicId, partition }) ? { topicId, partition } : undefined;
}

const phaseNames: Readonly<Record<TransactionPhase, string>> = {
  empty: 'Empty',
  ongoing: 'Ongoing',
  'prepare-commit': 'PrepareCommit',
  'prepare-abort': 'PrepareAbort',
  'complete-commit': 'CompleteCommit',
  'complete-abort': 'CompleteAbort',
};

type TransactionRow = ResponseOf<typeof describeTransactionsApi>['transactionStates'][number];

async function describeTransaction(call: KafkaCall, transactionalId: string): Promise<TransactionRow> {
  const unknown = { transactionTimeoutMs: 0, transactionStartTimeMs: 0, producerId: 0, producerEpoch: 0 };
  const failed = { transactionalId, transactionState: '', ...unknown, topics: [] };
  if (transactionalId === '') return { ...failed, errorCode: errorCodes['invalid-request'].code };
  const found = await callCoordinator(call, transactionalId, 'description', { type: 'describe', transactionalId });
  const broker = findBroker(call);
  if (!found.ok || !broker.ok) {
    const isMissing = !found.ok && found.problem.type === 'refused';
    const errorCode = isMissing
      ? transactionErrors.transactionalIdNotFound
      : codeOf(found.ok ? { type: 'not-coordinator' } : found.problem, true);
    return { ...failed, errorCode };
  }
  const { producer } = found.value;
  return {
    errorCode: kafkaErrors.none,
    transactionalId,
    transactionState: phaseNames[producer.phase],
    transactionTimeoutMs: producer.timeoutMs,
    transactionStartTimeMs: producer.startedMs === undefined ? -1 : Math.floor(producer.startedMs),
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    topics: topicsOf(broker.value.image, producer),
  };
}

function topicsOf(image: MetadataImage, { partitions }: TransactionalProducer): TransactionRow['topics'] {
  const byTopic = new Map<string, number[]>();
  for (const { topicId, partition } of partitions) {
    const name = nameInKafka(topicName(image, topicId));
    byTopic.set(name, [...(byTopic.get(name) ?? []), partition]);
  }
  // A name is empty if the topic was deleted, or if the client has no permission to describe it. The response omits
  // these topics.
  return Array.from(byTopic, ([topic, numbers]) => ({ topic, partitions: numbers })).filter(
    ({ topic }) => topic !== '',
  );
}

/** Lists the transactions that this broker coordinates. Clients send this request to every broker. */
async function listTransactions(
  call: KafkaCall,
  { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern }: RequestOf<typeof listTransactionsApi>,
): Promise<ResponseOf<typeof listTransactionsApi>> {
  // As in Kafka, an empty pattern selects all transactions.
  const pattern = TopicRegex.parse(transactionalIdPattern || '.*', requestLimit);
  const broker = findBroker(call);
  const names = new Set(Object.values(phaseNames));
  const unknownStateFilters = stateFilters.filter((state) => !names.has(state));
  if (!broker.ok) return { errorCode: broker.problem.code, unknownStateFilters, transactionStates: [] };
  if (!pattern.ok)
    return { errorCode: groupErrors.invalidRegularExpression, unknownStateFilters, transactionStates: [] };
  const { image, brokerId, transactions } = broker.value;
  const topic = findTopicByName(image, transactionsTopic);
  const wantedStates = new Set(stateFilters);
  const wantedProducers = new Set(producerIdFilters);
  const transactionStates = [];
  for (const { key, leader } of topic === undefined ? [] : coordinatorPartitions(topic)) {
    if (leader !== brokerId) continue;
    const listed = await untilLoaded(call, 'producers', () => transactions.list(key.partition));
    if (!listed.ok) return { errorCode: codeOf(listed.problem, true), unknownStateFilters, transactionStates: [] };
    for (const [transactionalId, { producerId, phase, startedMs }] of listed.value.producers) {
      const access = { operation: 'describe', resource: 'transactional-id', name: transactionalId } as const;
      if (!isAllowed(call.context.identity, image, access)) continue;
      const transactionState = phaseNames[phase];
      const isLong =
        durationFilter < 0 || (startedMs !== undefined && call.clock.wallMs() - startedMs > durationFilter);
      const isWanted =
        pattern.value.matches(transactionalId) &&
        (wantedStates.size === 0 || wantedStates.has(transactionState)) &&
        (wantedProducers.size === 0 || wantedProducers.has(producerId));
      if (isLong && isWanted) transactionStates.push({ transactionalId, producerId, transactionState });
    }
  }
  if (pattern.value.isExhausted)
    return { errorCode: groupErrors.invalidRegularExpression, unknownStateFilters, transactionStates: [] };
  return { errorCode: kafkaErrors.none, unknownStateFilters, transactionStates };
}
