/**
 * odradek.v1.LogService: writes and reads the batches of the partitions on this broker. Each partition of a request has
 * its own result.
 */
import { ok, refused, type Result } from '../../base/result.ts';
import type { IsolationLevel } from '../../base/transactions.ts';
import type { OffsetSpec, SearchLimit } from '../../broker/partition-handles.ts';
import { isInternalTopic } from '../../metadata/image.ts';
import {
  deleteRecordsRequestCodec,
  deleteRecordsResponseCodec,
  epochEndRequestCodec,
  epochEndResponseCodec,
  fetchRequestCodec,
  fetchResponseCodec,
  initProducerResponseCodec,
  initProducerRequestCodec,
  listOffsetsRequestCodec,
  listOffsetsResponseCodec,
  produceRequestCodec,
  produceResponseCodec,
} from '../../wire/api/log.ts';
import {
  nothing,
  type DeleteRecordsResult,
  type DeleteRecordsRequest,
  type EpochEndRequest,
  type EpochEndResult,
  type FetchRequest,
  type FetchResult,
  type OffsetResult,
  type PartitionResult,
  type PartitionWithLeaderEpoch,
  type ProducerAsked,
  type InitProducerResponse,
} from '../../wire/api/log-values.ts';
import { internalTopicProblem } from '../metadata/client.ts';
import type { ApiProblem } from '../server/problems.ts';
import { fetchStream } from './fetch-stream.ts';
import {
  batchesBytesMax,
  deadlineOf,
  findPartitionHandle,
  fetchResult,
  newSearchLimit,
  readableEnd,
  partitionBytesDefault,
  currentProblem,
  produce,
  waitMsMax,
  type LogCall,
  type LocalBroker,
  type LogServiceContext,
} from './requests.ts';
import { partitionProblem } from './problems.ts';
import { produceStream } from './produce-stream.ts';
import type { Service } from '../server/services.ts';
import { unaryMethod } from '../server/methods.ts';

export const logServiceName = 'odradek.v1.LogService';

const replyBytesDefault = 4 * 1024 * 1024;

export function logService(options: LogServiceContext): Service {
  const withHost = async <Reply>(handle: (host: LocalBroker) => Promise<Reply>): Promise<Result<Reply, ApiProblem>> => {
    const host = options.find();
    return host.ok ? ok(await handle(host.value)) : host;
  };
  return {
    name: logServiceName,
    methods: {
      Produce: unaryMethod(
        produceRequestCodec,
        produceResponseCodec,
        (context, request) => withHost((host) => produce({ ...options, host, context }, request)),
        options.messageBytesMax,
      ),
      ProduceStream: produceStream(options),
      FetchStream: fetchStream(options),
      Fetch: unaryMethod(fetchRequestCodec, fetchResponseCodec, (context, request) =>
        withHost(async (host) => {
          const results = await fetch({ ...options, host, context }, request);
          for (const result of results) options.traffic.onFetchReply(result);
          return results;
        }),
      ),
      ListOffsets: unaryMethod(listOffsetsRequestCodec, listOffsetsResponseCodec, (context, request) =>
        withHost((host) => listOffsets({ host, context }, request)),
      ),
      GetEpochEndOffset: unaryMethod(epochEndRequestCodec, epochEndResponseCodec, (context, request) =>
        withHost((host) => Promise.resolve(epochEnds({ host, context }, request))),
      ),
      DeleteRecords: unaryMethod(deleteRecordsRequestCodec, deleteRecordsResponseCodec, (context, request) =>
        withHost((host) => deleteRecords({ ...options, host, context }, request)),
      ),
      InitProducer: unaryMethod(initProducerRequestCodec, initProducerResponseCodec, async (_context, request) => {
        const host = options.find();
        return host.ok ? initProducer(host.value, request) : host;
      }),
    },
  };
}

export async function initProducer(
  { producerIds }: LocalBroker,
  request: ProducerAsked,
): Promise<Result<InitProducerResponse, ApiProblem>> {
  const producerId = await producerIds.take(request);
  return producerId.ok ? ok({ producerId: producerId.value, producerEpoch: 0 }) : refused(noProducerId);
}

const noProducerId: ApiProblem = {
  error: 'not-controller',
  message: 'the controller did not assign a producer id in time; retry',
  retryAfterMs: 250,
};

/**
 * Reads batches from several partitions. If the partitions have fewer new bytes than `bytesMin`, the fetch waits up to
 * `maxWaitMs` for new records.
 */
export async function fetch(call: LogCall, request: FetchRequest): Promise<PartitionResult<FetchResult>[]> {
  const results = await fetchWhenReady(call, request);
  const bytes = fetchedBytes(results);
  const turn = call.quotas.charge(call.context, call.host.image, { direction: 'fetch', bytes });
  if (turn !== undefined) await turn;
  return results;
}

async function fetchWhenReady(call: LogCall, request: FetchRequest): Promise<PartitionResult<FetchResult>[]> {
  const { clock, context, readLimiter } = call;
  const isCancelled = (): boolean => context.cancelled.aborted;
  const searchLimit = newSearchLimit(isCancelled);
  const readNow = (current: LogCall) =>
    readLimiter.run(context.peer, () => readPartitions(current, request, searchLimit));
  const first = await readNow(call);
  const waitMs = Math.min(request.maxWaitMs, waitMsMax);
  const missingBytes = Math.max(1, request.bytesMin) - fetchedBytes(first);
  const hasProblem = first.some(({ problem }) => problem !== undefined);
  // If the search for aborted transactions has reached its limit, the fetch returns without waiting. The client's next
  // fetch continues the search.
  const isDone = missingBytes <= 0 || first.length === 0 || hasProblem || searchLimit.remainingBytes <= 0;
  if (isDone || waitMs <= 0 || isCancelled()) return first;
  const deadlineMs = Math.min(clock.monotonicMs() + waitMs, context.deadlineAtMs ?? Infinity);
  const waiting = request.partitions.flatMap((partition, at) => {
    // The first read has returned all records below this offset, so the node waits for records at this offset or above.
    const end = readableEnd(request.isolation, first[at]) ?? partition.from;
    const from = end > partition.from ? end : partition.from;
    const handle = findPartitionHandle(call, partition, 'read');
    const { mayFollow: allowFollower, isolation } = request;
    const terms = { bytesMin: missingBytes, bytesMax: 0, allowFollower, isolation, deadlineMs };
    return handle.ok ? [handle.value.fetch({ ...terms, from, leaderEpoch: partition.leaderEpoch })] : [];
  });
  const cancel = (): void => waiting.forEach((read) => read.cancel());
  context.cancelled.addEventListener('abort', cancel, { once: true });
  await Promise.race(waiting.map(({ outcome }) => outcome));
  context.cancelled.removeEventListener('abort', cancel);
  cancel();
  // The ACLs may have changed during the wait.
  const host = call.find();
  return isCancelled() || !host.ok ? first : readNow({ ...call, host: host.value });
}

/** The response contains the first batch even if this batch is larger than the maximum response size. */
async function readPartitions(
  call: LogCall,
  request: FetchRequest,
  searchLimit: SearchLimit,
): Promise<PartitionResult<FetchResult>[]> {
  const responseBytesMax = Math.min(request.bytesMax ?? replyBytesDefault, batchesBytesMax(call));
  const results: PartitionResult<FetchResult>[] = [];
  let bytes = 0;
  for (const partition of request.partitions) {
    const remainingBytes = Math.max(0, responseBytesMax - bytes);
    const result = await readPartition(call, request, partition, { remainingBytes, searchLimit });
    const isTooLarge = bytes > 0 && bytesIn(result) > remainingBytes;
    results.push(isTooLarge ? { ...result, ownedBatches: nothing, next: partition.from } : result);
    if (!isTooLarge) bytes += bytesIn(result);
  }
  return results;
}

async function readPartition(
  call: LogCall,
  { mayFollow: allowFollower, isolation, bytesMin }: FetchRequest,
  { from, leaderEpoch, bytesMax = partitionBytesDefault, ...place }: FetchRequest['partitions'][number],
  { remainingBytes, searchLimit }: { readonly remainingBytes: number; readonly searchLimit: SearchLimit },
): Promise<PartitionResult<FetchResult>> {
  const { host, context, clock } = call;
  const handle = findPartitionHandle(call, place, 'read');
  if (!handle.ok) return { ...place, problem: handle.problem };
  const terms = { bytesMin, bytesMax: Math.min(bytesMax, remainingBytes), allowFollower, isolation, leaderEpoch };
  const end = await handle.value.fetch({ ...terms, from, deadlineMs: clock.monotonicMs(), searchLimit }).outcome;
  if (end.type !== 'read') return { ...place, problem: currentProblem(call, place, end) };
  return fetchResult(host, allowFollower ? context.rack : undefined, place, end);
}

export function fetchedBytes(results: readonly PartitionResult<FetchResult>[]): number {
  return results.reduce((total, result) => total + bytesIn(result), 0);
}

function bytesIn({ ownedBatches }: PartitionResult<FetchResult>): number {
  return ownedBatches?.length ?? 0;
}

interface OffsetQueries {
  readonly isolation?: IsolationLevel | undefined;
  readonly partitions: readonly (PartitionWithLeaderEpoch & { readonly wanted: OffsetSpec })[];
}

type PartitionCall = Pick<LogCall, 'host' | 'context'>;

export function listOffsets(
  call: PartitionCall,
  { isolation, partitions }: OffsetQueries,
): Promise<PartitionResult<OffsetResult>[]> {
  const { image } = call.host;
  return Promise.all(
    partitions.map(async ({ wanted, leaderEpoch, ...place }): Promise<PartitionResult<OffsetResult>> => {
      const handle = findPartitionHandle(call, place, 'describe');
      if (!handle.ok) return { ...place, problem: handle.problem };
      const end = await handle.value.listOffset({ spec: wanted, leaderEpoch, isolation });
      if (end.type === 'refused') return { ...place, problem: partitionProblem({ image, place }, end.problem) };
      const { offset, timestampMs } = end;
      return { ...place, problem: undefined, offset, timestampMs, leaderEpoch: end.leaderEpoch };
    }),
  );
}

export function epochEnds(call: PartitionCall, { partitions }: EpochEndRequest): PartitionResult<EpochEndResult>[] {
  const { image } = call.host;
  return partitions.map(({ epoch, leaderEpoch, ...place }): PartitionResult<EpochEndResult> => {
    const handle = findPartitionHandle(call, place, 'describe');
    if (!handle.ok) return { ...place, problem: handle.problem };
    const end = handle.value.epochEnd({ epoch, leaderEpoch });
    if (end.type === 'refused') return { ...place, problem: partitionProblem({ image, place }, end.problem) };
    return { ...place, problem: undefined, epoch: end.epoch, end: end.endOffset };
  });
}

/** Maximum number of characters for the list of partitions in one entry of the audit log. */
const shownMax = 1000;

export async function deleteRecords(
  call: LogCall,
  { timeoutMs, partitions }: DeleteRecordsRequest,
): Promise<PartitionResult<DeleteRecordsResult>[]> {
  const { context, host } = call;
  const deadlineMs = deadlineOf(call, timeoutMs);
  const results = await Promise.all(
    partitions.map(async ({ before, ...place }): Promise<PartitionResult<DeleteRecordsResult>> => {
      const handle = findPartitionHandle(call, place, 'delete');
      if (!handle.ok) return { ...place, problem: handle.problem };
      // Clients cannot delete records of internal topics, which store data such as the committed offsets of all groups.
      // Without this check, an ACL for all topics would allow the deletion.
      const name = host.image.topics.get(place.topicId)?.name ?? '';
      if (isInternalTopic(name))
        return { ...place, problem: internalTopicProblem(name, 'its records cannot be deleted') };
      const end = await handle.value.deleteRecords({ before, leaderEpoch: undefined, deadlineMs });
      if (end.type === 'done') return { ...place, problem: undefined, logStart: end.logStartOffset };
      return { ...place, problem: currentProblem(call, place, end) };
    }),
  );
  const deleted = results.flatMap(({ problem, topicId, partition }) =>
    problem === undefined ? [`${host.image.topics.get(topicId)?.name ?? topicId}/${partition}`] : [],
  );
  const object = deleted.join(', ').slice(0, shownMax);
  if (deleted.length > 0) context.audit?.onChange(context, { change: 'delete-records', object, result: 'done' });
  return results;
}
