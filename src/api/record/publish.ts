/**
 * RecordService/Publish: combines records into batches and sends the batches to the leaders of their partitions. A
 * partition remembers a limited number of producers. This node therefore uses only one producer id for each pair of
 * user and partition.
 */
import { assert } from '../../base/assert.ts';
import type { ErrorName } from '../../base/errors.ts';
import { offsetAfter, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { configValue } from '../../metadata/configs.ts';
import type { Clock } from '../../ports/clock.ts';
import { BatchEncoder, type BatchIdentity } from '../../record/encoder.ts';
import { partitionOfKey } from '../../record/key-hash.ts';
import type { NewRecord } from '../../record/new-record.ts';
import type { PartitionRef, ProduceRequest } from '../../wire/api/log-values.ts';
import type { PublishedRecord, PublishRequest } from '../../wire/api/records.ts';
import { initProducerMethod, produceMethod, type LeaderClient } from '../log/leader-client.ts';
import type { LogServiceContext } from '../log/requests.ts';
import { findNamedTopic, type NamedTopic } from '../metadata/auto-create.ts';
import { callEnded, type MetadataClient } from '../metadata/client.ts';
import { findTopicProblem } from '../server/access.ts';
import { replyDeadlineMs } from '../server/call-timeout.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';

export interface RecordServiceContext {
  readonly metadata: MetadataClient;
  readonly log: LogServiceContext;
  readonly leaders: LeaderClient;
  readonly clock: Clock;
  readonly topicsOnFirstUse: boolean | undefined;
}

interface BatchToPublish {
  readonly context: RequestContext;
  readonly place: PartitionRef;
  readonly recordCount: number;
  readonly encodeOwned: (producer: BatchIdentity['producer']) => Uint8Array;
  readonly deadlineMs: number;
}

interface PublishQueue {
  /** Producer id and epoch for the next batch; undefined if the next batch needs a new producer id. */
  producer: { readonly id: number; readonly epoch: number } | undefined;
  isRejected: boolean;
  nextSequence: number;
  waiting: number;
  last: Promise<unknown>;
}

const queuesMax = 1000;
const waitingMax = 1000;
/** Highest sequence number that a producer can use. After this number, the queue uses a new producer id. */
const sequenceMax = 2 ** 31 - 1;

export class PublishQueues {
  readonly #leaders: Pick<LeaderClient, 'call' | 'callForPartition'>;
  readonly #queues = new Map<string, PublishQueue>();
  #callCount = 0;
  constructor(leaders: Pick<LeaderClient, 'call' | 'callForPartition'>) {
    this.#leaders = leaders;
  }

  /** Returns a new number for each Publish call. The number selects the partition for the records without a key. */
  nextCallNumber(): number {
    this.#callCount += 1;
    return this.#callCount;
  }

  /** Writes a batch, and returns the offset of its first record. */
  publish(batch: BatchToPublish): Promise<Result<Offset, ApiProblem>> {
    const queue = this.#queueOf(batch);
    if (queue.waiting >= waitingMax) return Promise.resolve(refused(tooManyCalls));
    queue.waiting += 1;
    const published = queue.last.then(() => this.#send(queue, batch)).finally(() => (queue.waiting -= 1));
    // If this batch fails, the queue still sends the next batch.
    queue.last = published.catch(() => undefined);
    return published;
  }

  /**
   * Each user has its own queues, because a quota delay blocks all batches in a queue, and must not affect other users.
   */
  #queueOf({ place: { topicId, partition }, context: { identity } }: BatchToPublish): PublishQueue {
    const name = `${topicId}-${partition} ${identity?.type === 'client' ? identity.name : ''}`;
    const queue = this.#queues.get(name) ?? {
      producer: undefined,
      isRejected: false,
      nextSequence: 0,
      waiting: 0,
      last: Promise.resolve(),
    };
    // Moves the queue to the end of the map, so that the least recently used queues are at the start.
    this.#queues.delete(name);
    this.#queues.set(name, queue);
    if (this.#queues.size > queuesMax) {
      const idle = [...this.#queues].find(([, { waiting }]) => waiting === 0);
      if (idle !== undefined) this.#queues.delete(idle[0]);
    }
    return queue;
  }

  async #send(queue: PublishQueue, batch: BatchToPublish): Promise<Result<Offset, ApiProblem>> {
    // A batch can wait in the queue for a long time. Meanwhile, the call can end because the user was revoked.
    if (batch.context.cancelled.aborted) return refused(callEnded);
    const published = await this.#sendOnce(queue, batch);
    // After an error from `producerErrors`, the log does not contain the batch. The node can send the batch again with
    // a new producer id.
    queue.isRejected = !published.ok && producerErrors.has(published.problem.error);
    return queue.isRejected ? this.#sendOnce(queue, batch) : published;
  }

  async #sendOnce(queue: PublishQueue, batch: BatchToPublish): Promise<Result<Offset, ApiProblem>> {
    const { context, place, recordCount, encodeOwned, deadlineMs } = batch;
    const call = { context, partition: place, deadlineMs };
    if (queue.producer === undefined || queue.nextSequence + recordCount > sequenceMax) {
      const makeRequest = () => ({ newest: queue.isRejected });
      const assigned = await this.#leaders.call(initProducerMethod, { ...call, makeRequest });
      if (!assigned.ok) return assigned;
      queue.producer = { id: assigned.value.producerId, epoch: assigned.value.producerEpoch };
      queue.nextSequence = 0;
    }
    const encoded = encodeOwned({ ...queue.producer, baseSequence: queue.nextSequence });
    const produced = await this.#leaders.callForPartition(produceMethod, {
      ...call,
      makeRequest: (timeoutMs): ProduceRequest => ({
        acks: 'all',
        timeoutMs,
        partitions: [{ ...place, leaderEpoch: undefined, ownedBatch: Uint8Array.from(encoded) }],
      }),
    });
    if (produced.ok && produced.value.baseOffset !== undefined) {
      queue.nextSequence += recordCount;
      return ok(produced.value.baseOffset);
    }
    // The next batch gets a new producer id, because the node does not know which sequence number the partition
    // expects.
    queue.producer = undefined;
    return produced.ok ? refused(noOffset) : produced;
  }
}

const producerErrors = new Set<ErrorName>(['unknown-producer', 'out-of-order-sequence']);

const noOffset: ApiProblem = {
  error: 'outcome-unknown',
  message: 'the response of the leader has no offset; read the partition to see whether the records were written',
};

const tooManyCalls: ApiProblem = {
  error: 'limit-reached',
  message: `${waitingMax} calls are already waiting to write to this partition; put more records into each call, or use LogService`,
};

interface PartitionRecords {
  readonly place: PartitionRef;
  readonly records: readonly NewRecord[];
  readonly positions: readonly number[];
}

export async function publishRecords(
  options: RecordServiceContext,
  queues: PublishQueues,
  context: RequestContext,
  request: PublishRequest,
): Promise<Result<readonly PublishedRecord[], ApiProblem>> {
  const { clock } = options;
  const deadlineMs = replyDeadlineMs(context.deadlineAtMs, clock);
  const found = await findNamedTopic(options, context, { name: request.topic, createMissing: true });
  if (!found.ok) return found;
  const { topic, image } = found.value;
  // The node checks the permission before it queues a batch. The produce call checks the permission too, but after a
  // failed produce call the queue needs a new producer id.
  const problem = findTopicProblem(context, image, { operation: 'write', topicId: topic.topicId });
  if (problem !== undefined) return refused(problem);
  const { partition } = request;
  if (partition !== undefined && partition >= topic.partitions.length)
    return refused(noSuchPartition(topic.name, partition, topic.partitions.length));
  const batchBytesMax = Number(configValue(image, { scope: 'topic', topicId: topic.topicId }, 'max.message.bytes'));
  const groups = groupByPartition(found.value, request, Math.floor(clock.wallMs()), queues.nextCallNumber());
  // The method checks all batches before it sends the first batch, so an invalid request writes no records.
  for (const group of groups)
    if (encode(group, batchBytesMax, undefined) === undefined) return refused(tooLarge(topic.name, batchBytesMax));
  const published = await Promise.all(
    groups.map((group) =>
      queues.publish({
        context,
        place: group.place,
        recordCount: group.records.length,
        encodeOwned(producer) {
          const batch = encode(group, batchBytesMax, producer);
          assert(batch !== undefined, 'a producer id must not change the size of a batch', { ...group.place });
          return batch;
        },
        deadlineMs,
      }),
    ),
  );
  return responseOf(topic.name, groups, published);
}

function groupByPartition(
  { topic: { topicId, partitions } }: NamedTopic,
  { partition, records }: PublishRequest,
  nowMs: number,
  callNumber: number,
): readonly PartitionRecords[] {
  const groups = new Map<number, { readonly records: NewRecord[]; readonly positions: number[] }>();
  for (const [position, { key, timestampMs = nowMs, ...record }] of records.entries()) {
    const hashed = key === null ? callNumber % partitions.length : partitionOfKey(bytesOf(key), partitions.length);
    const chosen = partition ?? hashed;
    const group = groups.get(chosen) ?? { records: [], positions: [] };
    groups.set(chosen, group);
    group.records.push({ ...record, key, timestampMs });
    group.positions.push(position);
  }
  return [...groups].map(([chosen, group]) => ({ place: { topicId, partition: chosen }, ...group }));
}

function bytesOf(key: Uint8Array | string): Uint8Array {
  return typeof key === 'string' ? new TextEncoder().encode(key) : key;
}

/** Encodes the records of one partition as a batch. Returns undefined if the records are too large for one batch. */
function encode(
  { records }: PartitionRecords,
  batchBytesMax: number,
  producer: BatchIdentity['producer'],
): Uint8Array | undefined {
  const encoder = new BatchEncoder({ batchBytesTarget: batchBytesMax, batchBytesMax });
  if (records.some((record) => encoder.append(record) !== 'appended')) return undefined;
  return encoder.finishOwned(producer === undefined ? {} : { producer });
}

/** Combines the outcomes of all batches into one response. Returns an error only if no batch was acknowledged. */
function responseOf(
  topic: string,
  groups: readonly PartitionRecords[],
  published: readonly Result<Offset, ApiProblem>[],
): Result<readonly PublishedRecord[], ApiProblem> {
  const records: PublishedRecord[] = [];
  for (const [at, { place, positions }] of groups.entries()) {
    const { partition } = place;
    const outcome = published[at];
    assert(outcome !== undefined, 'each batch must have an outcome', { ...place });
    for (const [index, position] of positions.entries())
      records[position] = outcome.ok
        ? { partition, problem: undefined, offset: offsetAfter(outcome.value, index) }
        : { partition, problem: problemAt(topic, partition, outcome.problem), offset: undefined };
  }
  const problems = records.flatMap(({ problem }) => problem ?? []);
  // If no batch succeeded, the whole request fails. If any batch has the error `outcome-unknown`, the request returns
  // this error. With any other error, the client would assume that no record was written.
  const problem = problems.find(({ error }) => error === 'outcome-unknown') ?? problems[0];
  return problem !== undefined && problems.length === records.length ? refused(problem) : ok(records);
}

export function problemAt(topic: string, partition: number, { error, message }: ApiProblem): ApiProblem {
  return { error, message: `partition ${partition} of topic ${topic}: ${message}` };
}

export function noSuchPartition(topic: string, partition: number, count: number): ApiProblem {
  const message = `topic ${topic} has no partition ${partition}; it has ${count} partitions, numbered from 0`;
  return { error: 'invalid-partitions', message, metadata: { topic, partition_count: String(count) } };
}

function tooLarge(topic: string, batchBytesMax: number): ApiProblem {
  return {
    error: 'message-too-large',
    message:
      `the records for one partition are larger than ${batchBytesMax} bytes, the maximum of topic ${topic} ` +
      '(max.message.bytes); send fewer records in each call',
    metadata: { topic, limit: 'max.message.bytes', value: String(batchBytesMax) },
  };
}
