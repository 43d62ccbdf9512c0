/**
 * The uncommitted image: the committed image together with all decided batches that are not committed yet.
 *
 * The controller checks commands against this image. A command therefore sees the effects of earlier commands without
 * waiting for their disk writes.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { nextIndex, type LogIndex } from '../base/positions.ts';
import type { BatchOutcome } from './controller-events.ts';
import { hasMetadataLevel, sharedBatchesLevel } from './features.ts';
import type { MetadataImage } from './image.ts';
import type { AnsweredRequest, MetadataBatch, MetadataRecord } from './records.ts';
import { MetadataReplay, type RequestCacheLimits } from './replay.ts';

/**
 * If a batch contains several commands, it has at most `requestsPerBatchMax` requests, and at most
 * `recordsPerSharedBatchMax` records. Log entries therefore stay small.
 */
const requestsPerBatchMax = 256;
const recordsPerSharedBatchMax = 1024;

/**
 * Returns true if the records can be added to the batch. Some records use the index of their log entry as an id. If two
 * records need different ids, they must be in different batches (M8). If a batch has `dependentCallIds`, no records may
 * be added to it. The responses to these calls are already decided, and must match the image after the whole batch.
 */
function canShareBatch(
  image: MetadataImage,
  { requests, records, dependentCallIds }: PendingBatch,
  further: readonly MetadataRecord[],
): boolean {
  if (!hasMetadataLevel(image, sharedBatchesLevel)) return false;
  if (dependentCallIds.length > 0 || requests.length >= requestsPerBatchMax) return false;
  if (records.length + further.length > recordsPerSharedBatchMax) return false;
  // The removal of a broker needs a separate batch. The removal requires a replica count of 0, and this count is
  // updated only at the end of each batch.
  if ([...records, ...further].some(({ type }) => type === 'broker-removed')) return false;
  const identified = new Set(further.map(identifiedByRevision));
  identified.delete(undefined);
  return identified.size === 0 || !records.some((record) => identified.has(identifiedByRevision(record)));
}

/**
 * Some records use the index of their log entry as an id: as the broker epoch, as the revision of a topic, or as
 * `placedAt` of a replica (M19). For such a record, the function returns a key. Two records with the same key must be
 * in different batches.
 */
function identifiedByRevision(record: MetadataRecord): string | undefined {
  switch (record.type) {
    case 'broker-registered':
      return record.type;
    case 'topic-created':
    case 'partition-created':
      return record.topicId;
    case 'config-set':
      return record.resource.scope === 'topic' ? record.resource.topicId : undefined;
    case 'partition-changed':
      return record.replicas?.some(({ placedAt }) => placedAt === undefined) === true ? record.topicId : undefined;
    case 'broker-state-changed':
    case 'broker-draining-set':
    case 'broker-removed':
    case 'kafka-endpoint-set':
    case 'topic-deleted':
    case 'feature-level-set':
    case 'acl-set':
    case 'credential-set':
    case 'credential-removed':
    case 'quota-set':
    case 'producer-ids-allocated':
      return undefined;
    default:
      return assertUnreachable(record);
  }
}

export interface PendingRequest {
  readonly answered: AnsweredRequest;
  /** The calls that wait for the response: the first request and its retries. */
  readonly callIds: number[];
}

export interface PendingBatch {
  readonly batchId: number;
  readonly number: number;
  readonly requests: readonly PendingRequest[];
  readonly records: readonly MetadataRecord[];
  /**
   * Calls that changed no metadata. The controller sends their responses when this batch is committed, because the
   * responses describe an image that includes this batch.
   */
  readonly dependentCallIds: number[];
}

interface OwnedBatch extends PendingBatch {
  readonly requests: PendingRequest[];
  readonly records: MetadataRecord[];
  expectedIndex: LogIndex;
}

/**
 * Contains the batches that are not committed yet, and the image that includes them. When a batch fails, this class
 * also removes all later batches, because they depend on the failed batch. Broker epochs and some other ids are log
 * indexes, which this class predicts. A log entry can get a different index, for example after a voter change. If that
 * happens, the class rebuilds the image with the correct ids.
 */
export class UncommittedImage {
  #image: MetadataImage;
  readonly #limits: RequestCacheLimits;
  readonly #pending: OwnedBatch[] = [];
  readonly #byRequest = new Map<string, PendingRequest>();
  #proposedCount = 0;
  readonly #nextBatchId: () => number;

  /**
   * `nextBatchId` returns a new id at each call. Two uncommitted images of this process never use the same batch id.
   */
  constructor(committed: MetadataImage, limits: RequestCacheLimits, nextBatchId: () => number) {
    this.#image = committed;
    this.#limits = limits;
    this.#nextBatchId = nextBatchId;
  }

  /** The uncommitted image. Its request cache, however, contains only committed requests. */
  get image(): MetadataImage {
    return this.#image;
  }

  get pendingRequestCount(): number {
    return this.#byRequest.size;
  }

  get proposedCount(): number {
    return this.#proposedCount;
  }

  get hasOpenBatch(): boolean {
    return this.#pending.length > this.#proposedCount;
  }

  advanceTo(committed: MetadataImage): void {
    if (this.#pending.length === 0) this.#image = committed;
  }

  isPendingUpTo(batchCount: number): boolean {
    const [first] = this.#pending;
    return first !== undefined && first.number <= batchCount;
  }

  get last(): PendingBatch | undefined {
    return this.#pending.at(-1);
  }

  findRequest(requestId: string): PendingRequest | undefined {
    return this.#byRequest.get(requestId);
  }

  append(records: readonly MetadataRecord[], answered: AnsweredRequest | undefined, callIds: number[]): void {
    const batch = this.#batchFor(records);
    for (const record of records) batch.records.push(record);
    if (answered === undefined) return;
    const request = { answered, callIds };
    batch.requests.push(request);
    this.#byRequest.set(answered.requestId, request);
  }

  /**
   * Returns the batches that the controller has not proposed yet. No further commands can be added to these batches.
   */
  takeOpenBatches(): readonly { readonly batchId: number; readonly batch: MetadataBatch }[] {
    const open = this.#pending.slice(this.#proposedCount);
    this.#proposedCount = this.#pending.length;
    return open.map(({ batchId, number, requests, records }) => {
      return { batchId, batch: { number, requests: requests.map(({ answered }) => answered), records } };
    });
  }

  /** Removes a batch whose write has ended. If the write failed, the method also removes all later batches. */
  endBatch(batchId: number, end: BatchOutcome, committed: MetadataImage): readonly PendingBatch[] {
    const at = this.#pending.findIndex((pending) => pending.batchId === batchId);
    if (at < 0) return [];
    const isIn = end.type === 'committed' && !end.isVoid;
    assert(!isIn || at === 0, 'M2: batches must be committed in the order in which the controller created them', {
      batchId,
    });
    const ended = this.#take(at, isIn ? 1 : this.#pending.length);
    if (this.#pending.length === 0) this.#image = committed;
    else if (!isIn || ended[0]?.expectedIndex !== end.index) this.#rebuild(committed);
    return ended;
  }

  endAll(): readonly PendingBatch[] {
    return this.#take(0, this.#pending.length);
  }

  #take(from: number, count: number): readonly OwnedBatch[] {
    const taken = this.#pending.splice(from, count);
    this.#proposedCount -= Math.max(0, Math.min(taken.length, this.#proposedCount - from));
    for (const { requests } of taken) for (const { answered } of requests) this.#byRequest.delete(answered.requestId);
    return taken;
  }

  /** Returns the batch to which the caller must add the records. */
  #batchFor(records: readonly MetadataRecord[]): OwnedBatch {
    const replay = new MetadataReplay(this.#image, this.#limits);
    const open = this.hasOpenBatch ? this.#pending.at(-1) : undefined;
    if (open !== undefined && canShareBatch(this.#image, open, records)) {
      for (const record of records) replay.addRecord(record);
      this.#image = replay.finish().after;
      return open;
    }
    const expectedIndex = nextIndex(this.#image.revision);
    const number = this.#image.batchCount + 1;
    const isApplied = replay.addBatch(expectedIndex, { number, requests: [], records });
    assert(isApplied, 'M2: a new batch must follow the last batch');
    this.#image = replay.finish().after;
    const batchId = this.#nextBatchId();
    const batch: OwnedBatch = { batchId, number, requests: [], records: [], dependentCallIds: [], expectedIndex };
    this.#pending.push(batch);
    return batch;
  }

  /**
   * Builds the image again from the committed image and the pending batches. A pending batch can be in the committed
   * image before the driver reports it as committed. The method skips such a batch.
   */
  #rebuild(committed: MetadataImage): void {
    const replay = new MetadataReplay(committed, this.#limits);
    for (const pending of this.#pending) {
      if (pending.number <= committed.batchCount) continue;
      pending.expectedIndex = nextIndex(replay.revision);
      const { number, records, expectedIndex } = pending;
      const isApplied = replay.addBatch(expectedIndex, { number, requests: [], records });
      assert(isApplied, 'M2: a pending batch must follow the committed batches');
    }
    this.#image = replay.finish().after;
  }
}
