/**
 * Calls the broker that leads a partition, on behalf of a client of this node. `LeaderClient` retries a call until it
 * succeeds or times out, because the leader can change. All requests that it sends must therefore be safe to repeat.
 */
import { errorCodes, type ErrorAction } from '../../base/errors.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { IsolationLevel } from '../../base/transactions.ts';
import type { AclOperation } from '../../metadata/access.ts';
import type { BrokerImage } from '../../metadata/image.ts';
import { delay, type Clock } from '../../ports/clock.ts';
import type {
  FetchRequest,
  FetchResult,
  InitProducerResponse,
  ListOffsetsRequest,
  OffsetResult,
  OffsetSpec,
  PartitionRef,
  PartitionResult,
  ProducerAsked,
  ProduceRequest,
  ProduceResult,
} from '../../wire/api/log-values.ts';
import {
  fetchRequestCodec,
  fetchResponseCodec,
  initProducerRequestCodec,
  initProducerResponseCodec,
  listOffsetsRequestCodec,
  listOffsetsResponseCodec,
  produceRequestCodec,
  produceResponseCodec,
} from '../../wire/api/log.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { findTopicProblem } from '../server/access.ts';
import type { NodeClient, NodeMethod } from '../server/node-client.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import type { TransferDirection } from './quotas.ts';
import { produce, producedBytes, type LogCall, type LogServiceContext } from './requests.ts';
import { fetch, fetchedBytes, initProducer, listOffsets } from './service.ts';

interface LeaderClientOptions {
  readonly metadata: MetadataClient;
  readonly log: LogServiceContext;
  readonly nodes: NodeClient;
  readonly clock: Clock;
}

export interface LeaderMethod<Request, Reply> extends NodeMethod<Request, Reply> {
  /**
   * The ACLs must allow the client to perform this operation on the topic. The ACLs are checked only on the node that
   * the client has called.
   */
  readonly operation?: AclOperation;
  /** Selects the user quota for this method, and the bytes that count towards the quota. */
  readonly transfer?: {
    readonly direction: TransferDirection;
    readonly bytesOf: (request: Request, reply: Reply) => number;
  };
  handle(call: LogCall, request: Request): Promise<Result<Reply, ApiProblem>>;
}

export interface LeaderCall<Request> {
  readonly context: RequestContext;
  readonly partition: PartitionRef;
  /**
   * Creates a new request for each attempt, because the local broker takes ownership of the bytes of a request and
   * modifies them.
   */
  readonly makeRequest: (remainingMs: number) => Request;
  /** Deadline on the monotonic clock of this node. */
  readonly deadlineMs: number;
}

const retryMsMin = 10;
const retryMsMax = 200;
/** Additional time to wait for a response, because a broker may send its response exactly at the deadline. */
const responseMs = 500;
const retriedActions = new Set<ErrorAction>(['retry-same', 'refresh-metadata', 'resolve-outcome']);

export class LeaderClient {
  readonly #options: LeaderClientOptions;

  constructor(options: LeaderClientOptions) {
    this.#options = options;
  }

  /** Calls the leader of a partition at least once, even after the deadline. */
  call<Request, Reply>(
    method: LeaderMethod<Request, Reply>,
    call: LeaderCall<Request>,
  ): Promise<Result<Reply, ApiProblem>> {
    return this.#repeat(method, call, (leader) => this.callBroker(method, leader, call));
  }

  /** Calls a multi-partition method with a request for a single partition. */
  callForPartition<Request, Value>(
    method: LeaderMethod<Request, readonly PartitionResult<Value>[]>,
    call: LeaderCall<Request>,
  ): Promise<Result<Value, ApiProblem>> {
    return this.#repeat(method, call, async (leader) => {
      const results = await this.callBroker(method, leader, call);
      if (!results.ok) return results;
      const [result] = results.value;
      if (result === undefined)
        return refused({ error: 'internal', message: `the leader sent an empty response to ${method.name}; retry` });
      return result.problem === undefined ? ok(result as Value) : refused(result.problem);
    });
  }

  /** Calls one broker without a retry. */
  async callBroker<Request, Reply>(
    method: LeaderMethod<Request, Reply>,
    { brokerId, endpoints }: Pick<BrokerImage, 'brokerId' | 'endpoints'>,
    { context, makeRequest, deadlineMs }: Omit<LeaderCall<Request>, 'partition'>,
  ): Promise<Result<Reply, ApiProblem>> {
    const { log, clock } = this.#options;
    const remainingMs = Math.max(1, Math.ceil(deadlineMs - clock.monotonicMs()));
    const request = makeRequest(remainingMs);
    const host = log.find();
    if (!host.ok || host.value.brokerId !== brokerId)
      return this.#forward(method, endpoints, { context, request, waitMs: remainingMs + responseMs });
    // Each attempt gets a new abort signal, because otherwise every attempt would add event listeners to the signal of
    // the client.
    const ownContext = { ...context, deadlineAtMs: deadlineMs, cancelled: new AbortController().signal };
    return method.handle({ ...log, host: host.value, context: ownContext }, request);
  }

  /** The other broker does not know which user has sent the request, so this node enforces the quota of the user. */
  async #forward<Request, Reply>(
    method: LeaderMethod<Request, Reply>,
    endpoints: BrokerImage['endpoints'],
    call: { readonly context: RequestContext; readonly request: Request; readonly waitMs: number },
  ): Promise<Result<Reply, ApiProblem>> {
    const { log, nodes, metadata } = this.#options;
    const known = metadata.find();
    if (method.transfer === undefined || !known.ok) return nodes.call(endpoints, method, call);
    const { direction, bytesOf } = method.transfer;
    const { image } = known.value;
    const problem = log.quotas.findProblem(call.context, image, direction);
    if (problem !== undefined) return refused(problem);
    const reply = await nodes.call(endpoints, method, call);
    if (reply.ok)
      await log.quotas.charge(call.context, image, { direction, bytes: bytesOf(call.request, reply.value) });
    return reply;
  }

  async #repeat<Reply>(
    { operation }: Pick<LeaderMethod<never, never>, 'operation'>,
    { partition: { topicId, partition }, context, deadlineMs }: Omit<LeaderCall<never>, 'makeRequest'>,
    attempt: (leader: BrokerImage) => Promise<Result<Reply, ApiProblem>>,
  ): Promise<Result<Reply, ApiProblem>> {
    const { clock, metadata, nodes } = this.#options;
    let isUncertain = false;
    // If any attempt may have written the records, the error must tell the client that the outcome is unknown. The last
    // error could wrongly suggest that nothing was written.
    const fail = (last: ApiProblem): Result<never, ApiProblem> => refused(isUncertain ? outcomeUnknown(last) : last);
    for (let retryMs = retryMsMin; ; retryMs = Math.min(2 * retryMs, retryMsMax)) {
      const found = metadata.find();
      if (!found.ok) return fail(found.problem);
      const { image } = found.value;
      const { topics, brokers } = image;
      const state = topics.get(topicId)?.partitions[partition];
      if (state === undefined)
        return refused({
          error: 'unknown-topic',
          message: `topic ${topicId} has no partition ${partition}, or the topic was deleted`,
        });
      const problem = operation && findTopicProblem(context, image, { operation, topicId });
      if (problem !== undefined) return fail(problem);
      const leader = state.leader === undefined ? undefined : brokers.get(state.leader);
      const reply = leader === undefined ? refused(noLeader) : await attempt(leader);
      if (reply.ok) return reply;
      const { action } = errorCodes[reply.problem.error];
      isUncertain ||= action === 'resolve-outcome';
      const isLate = clock.monotonicMs() + retryMs >= deadlineMs || context.cancelled.aborted || nodes.isClosed;
      if (isLate || !retriedActions.has(action)) return fail(reply.problem);
      await delay(clock, retryMs);
    }
  }
}

const noLeader: ApiProblem = { error: 'leader-not-available', message: 'the partition has no leader; retry' };

function outcomeUnknown({ message }: ApiProblem): ApiProblem {
  return { error: 'outcome-unknown', message: `the outcome of the write is unknown; the last error was: ${message}` };
}

export const produceMethod: LeaderMethod<ProduceRequest, readonly PartitionResult<ProduceResult>[]> = {
  name: 'odradek.v1.LogService/Produce',
  isWrite: true,
  operation: 'write',
  transfer: { direction: 'produce', bytesOf: ({ partitions }) => producedBytes(partitions) },
  request: produceRequestCodec,
  reply: produceResponseCodec,
  handle: async (call, request) => ok(await produce(call, request)),
};

const fetchMethod: LeaderMethod<FetchRequest, readonly PartitionResult<FetchResult>[]> = {
  name: 'odradek.v1.LogService/Fetch',
  isWrite: false,
  operation: 'read',
  transfer: { direction: 'fetch', bytesOf: (_request, results) => fetchedBytes(results) },
  request: fetchRequestCodec,
  reply: fetchResponseCodec,
  handle: async (call, request) => ok(await fetch(call, request)),
};

export const listOffsetsMethod: LeaderMethod<ListOffsetsRequest, readonly PartitionResult<OffsetResult>[]> = {
  name: 'odradek.v1.LogService/ListOffsets',
  isWrite: false,
  operation: 'describe',
  request: listOffsetsRequestCodec,
  reply: listOffsetsResponseCodec,
  handle: async (call, request) => ok(await listOffsets(call, request)),
};

export const initProducerMethod: LeaderMethod<ProducerAsked, InitProducerResponse> = {
  name: 'odradek.v1.LogService/InitProducer',
  isWrite: false,
  request: initProducerRequestCodec,
  reply: initProducerResponseCodec,
  handle: ({ host }, request) => initProducer(host, request),
};

export interface LeaderReads {
  readonly leaders: LeaderClient;
  readonly context: RequestContext;
  /** Deadline on the monotonic clock of this node. */
  readonly deadlineMs: number;
}

export function listOffset(
  { leaders, ...call }: LeaderReads,
  { topicId, partition }: PartitionRef,
  wanted: OffsetSpec,
  isolation?: IsolationLevel,
): Promise<Result<OffsetResult, ApiProblem>> {
  const partitions = [{ topicId, partition, leaderEpoch: undefined, wanted }];
  return leaders.callForPartition(listOffsetsMethod, {
    ...call,
    partition: { topicId, partition },
    makeRequest: () => ({ isolation, partitions }),
  });
}

/** Reads batches with the isolation level `read-committed`. */
export function fetchBatches(
  { leaders, ...call }: LeaderReads,
  { topicId, partition }: PartitionRef,
  {
    maxWaitMs,
    ...range
  }: Pick<FetchRequest['partitions'][number], 'from' | 'bytesMax'> & Pick<FetchRequest, 'maxWaitMs'>,
): Promise<Result<FetchResult, ApiProblem>> {
  const partitions = [{ topicId, partition, leaderEpoch: undefined, ...range }];
  return leaders.callForPartition(fetchMethod, {
    ...call,
    partition: { topicId, partition },
    makeRequest: (): FetchRequest => ({
      maxWaitMs,
      bytesMin: 1,
      bytesMax: undefined,
      mayFollow: false,
      isolation: 'read-committed',
      partitions,
    }),
  });
}
