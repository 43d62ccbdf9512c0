/**
 * Serves `odradek.v1.TransactionService`: lists, describes and aborts transactions. The transaction coordinators handle
 * the requests. `transact.ts` handles the method `Transact`, which runs a whole transaction in one request.
 */
import type { TopicId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { findTransactionCoordinator } from '../../broker/coordinator/find-coordinator.ts';
import { findTopicByName, transactionsTopic, type MetadataImage } from '../../metadata/image.ts';
import type { Codec } from '../../ports/codec.ts';
import type { TransactionalProducer } from '../../transaction/records.ts';
import type { PartitionSelector } from '../../wire/api/group-values.ts';
import {
  abortTransactionRequestCodec,
  abortTransactionResponseCodec,
  getTransactionRequestCodec,
  getTransactionResponseCodec,
  listTransactionsRequestCodec,
  listTransactionsResponseCodec,
  transactRequestCodec,
  transactResponseCodec,
  type ListTransactionsRequest,
  type ListTransactionsResponse,
  type TransactionDescription,
} from '../../wire/api/transactions.ts';
import { callEachCoordinator, type GroupServiceContext } from '../group/coordinator-client.ts';
import { topicName } from '../group/requests.ts';
import type { LeaderMethod } from '../log/leader-client.ts';
import type { LocalBroker } from '../log/requests.ts';
import { canDescribeTopic, checkAccess, isAllowed } from '../server/access.ts';
import { replyDeadlineMs } from '../server/call-timeout.ts';
import { pageOfFixed } from '../server/list-page.ts';
import { unaryMethod } from '../server/methods.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import type { Method, Service } from '../server/services.ts';
import { transactionProblem, unknownId } from './problems.ts';
import { transact } from './transact.ts';

export const transactionServiceName = 'odradek.v1.TransactionService';

type TransactionMethod = LeaderMethod<string, TransactionDescription> & {
  readonly request: Codec<string>;
  readonly reply: Codec<TransactionDescription>;
};

const getMethod: TransactionMethod = {
  name: `${transactionServiceName}/GetTransaction`,
  isWrite: false,
  request: getTransactionRequestCodec,
  reply: getTransactionResponseCodec,
  handle: ({ host }, transactionalId) => describeAfter(host, 'describe', transactionalId),
};

const abortMethod: TransactionMethod = {
  name: `${transactionServiceName}/AbortTransaction`,
  isWrite: true,
  request: abortTransactionRequestCodec,
  reply: abortTransactionResponseCodec,
  handle: ({ host }, transactionalId) => describeAfter(host, 'abort', transactionalId),
};

const listMethod: LeaderMethod<ListTransactionsRequest, ListTransactionsResponse> = {
  name: `${transactionServiceName}/ListTransactions`,
  isWrite: false,
  request: listTransactionsRequestCodec,
  reply: listTransactionsResponseCodec,
  async handle({ host }, { internalPartition = 0 }) {
    const outcome = await host.transactions.list(internalPartition);
    if (outcome.type !== 'done' || outcome.answer.type !== 'producers') return refused(transactionProblem('', outcome));
    const transactions = Array.from(outcome.answer.producers, ([transactionalId, producer]) => {
      return { ...describe(host, transactionalId, producer), partitions: [], groups: [] };
    });
    return ok({ transactions, nextPageToken: '' });
  },
};

export function transactionService(options: GroupServiceContext): Service {
  const forwarded = (method: TransactionMethod): Method =>
    unaryMethod(method.request, method.reply, (context, id) => callCoordinator(options, context, method, id));
  return {
    name: transactionServiceName,
    methods: {
      Transact: unaryMethod(
        transactRequestCodec,
        transactResponseCodec,
        (context, request) => transact(options, context, request),
        options.log.messageBytesMax,
      ),
      ListTransactions: unaryMethod(listTransactionsRequestCodec, listTransactionsResponseCodec, (context, request) =>
        listTransactions(options, context, request),
      ),
      GetTransaction: forwarded(getMethod),
      AbortTransaction: forwarded(abortMethod),
    },
  };
}

async function callCoordinator(
  { metadata, log, leaders, clock }: GroupServiceContext,
  context: RequestContext,
  method: TransactionMethod,
  transactionalId: string,
): Promise<Result<TransactionDescription, ApiProblem>> {
  if (context.originalPeer !== undefined) {
    // Another node has forwarded this request. This node does not forward it again, because that could cause an endless
    // loop.
    const host = log.find();
    return host.ok ? method.handle({ ...log, host: host.value, context }, transactionalId) : host;
  }
  const image = await metadata.read(context, 'local');
  if (!image.ok) return image;
  const operation = method.isWrite ? 'write' : 'describe';
  const access = { operation, resource: 'transactional-id', name: transactionalId } as const;
  const allowed = checkAccess(context, image.value, access);
  if (!allowed.ok) return allowed;
  const partition = findTransactionCoordinator(image.value, transactionalId)?.key;
  if (partition === undefined) return refused(unknownId(transactionalId));
  const deadlineMs = replyDeadlineMs(context.deadlineAtMs, clock);
  const reply = await leaders.call(method, { context, partition, deadlineMs, makeRequest: () => transactionalId });
  if (method === abortMethod) {
    const result = reply.ok ? 'done' : reply.problem.error;
    context.audit?.onChange(context, { change: 'abort-transaction', object: transactionalId, result });
  }
  if (!reply.ok) return reply;
  const { identity } = context;
  const partitions = reply.value.partitions.filter(({ topic }) => canDescribeTopic(identity, image.value, topic));
  const groups = reply.value.groups.filter((name) =>
    isAllowed(identity, image.value, { operation: 'describe', resource: 'group', name }),
  );
  return ok({ ...reply.value, partitions, groups });
}

async function listTransactions(
  options: GroupServiceContext,
  context: RequestContext,
  request: ListTransactionsRequest,
): Promise<Result<ListTransactionsResponse, ApiProblem>> {
  const { metadata, log } = options;
  const image = await metadata.read(context, 'local');
  if (!image.ok) return image;
  if (context.originalPeer !== undefined) {
    const host = log.find();
    return host.ok ? listMethod.handle({ ...log, host: host.value, context }, request) : host;
  }
  const topic = findTopicByName(image.value, transactionsTopic);
  const lists = await callEachCoordinator(options, context, listMethod, { ...request, topic });
  if (!lists.ok) return lists;
  const transactions = lists.value
    .flatMap((list) => list.transactions.map((one) => ({ ...one, name: one.transactionalId })))
    .filter(({ name }) =>
      isAllowed(context.identity, image.value, { operation: 'describe', resource: 'transactional-id', name }),
    )
    .toSorted((left, right) => (left.name < right.name ? -1 : 1));
  const { rows, nextPageToken } = pageOfFixed(transactions, request.page);
  return ok({ transactions: rows, nextPageToken });
}

/** Returns the state of the transaction after the command. */
async function describeAfter(
  host: LocalBroker,
  type: 'describe' | 'abort',
  transactionalId: string,
): Promise<Result<TransactionDescription, ApiProblem>> {
  const outcome = await host.transactions.request(transactionalId, { type, transactionalId });
  return outcome.type === 'done' && outcome.answer.type === 'description'
    ? ok(describe(host, transactionalId, outcome.answer.producer))
    : refused(transactionProblem(transactionalId, outcome));
}

function describe(
  { image, brokerId }: Pick<LocalBroker, 'image' | 'brokerId'>,
  transactionalId: string,
  producer: TransactionalProducer,
): TransactionDescription {
  const { producerId, producerEpoch, phase, timeoutMs, startedMs, groups } = producer;
  return {
    transactionalId,
    phase,
    producerId,
    producerEpoch,
    coordinatorId: brokerId,
    timeoutMs,
    startedMs,
    partitions: partitionsByTopic(image, producer.partitions),
    groups,
  };
}

function partitionsByTopic(
  image: MetadataImage,
  partitions: TransactionalProducer['partitions'],
): readonly PartitionSelector[] {
  const byTopic = new Map<TopicId, number[]>();
  for (const { topicId, partition } of partitions) {
    const ofTopic = byTopic.get(topicId);
    if (ofTopic === undefined) byTopic.set(topicId, [partition]);
    else ofTopic.push(partition);
  }
  return Array.from(byTopic, ([topicId, ofTopic]) => {
    return { topicId, topic: topicName(image, topicId), partitions: ofTopic };
  });
}
