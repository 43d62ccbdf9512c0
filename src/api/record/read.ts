/**
 * RecordService/Read: reads records from one partition at a time, and sends them as fast as the client can receive
 * them. With `follow`, the call waits for new records at the end of each partition. It keeps no records in memory while
 * it waits.
 */
import { offset, type Offset } from '../../base/positions.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { ComputationLimiter } from '../../base/semaphore.ts';
import { sumOf } from '../../base/sum-of.ts';
import type { RecordCursor } from '../../record/cursor.ts';
import type { FetchResult, OffsetSpec, PartitionRef } from '../../wire/api/log-values.ts';
import { readRequestCodec, readResponseCodec, type ReadRequest, type ReadResponse } from '../../wire/api/records.ts';
import { fetchBatches, listOffset, type LeaderReads } from '../log/leader-client.ts';
import { findNamedTopic } from '../metadata/auto-create.ts';
import { waitMsDefault } from '../server/call-timeout.ts';
import { serverStreamMethod, type ResponseSender, type StreamedCall } from '../server/methods.ts';
import type { OpenStream } from '../server/open-streams.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';
import type { Method } from '../server/services.ts';
import { noSuchPartition, problemAt, type RecordServiceContext } from './publish.ts';
import { RecordPages, type PartitionReadRange } from './render.ts';

const concurrentCallsMax = 16;

function leaderReads({ leaders, clock }: RecordServiceContext, context: RequestContext): LeaderReads {
  return { leaders, context, deadlineMs: clock.monotonicMs() + waitMsDefault };
}

async function findReadRanges(
  options: RecordServiceContext,
  context: RequestContext,
  request: ReadRequest,
): Promise<Result<readonly PartitionReadRange[], ApiProblem>> {
  const { topic, from, until } = request;
  const found = await findNamedTopic(options, context, { name: topic, createMissing: false });
  if (!found.ok) return found;
  const { topicId, partitions } = found.value.topic;
  const selected = request.partitions.length > 0 ? request.partitions : [...partitions.keys()];
  const missing = selected.find((partition) => partition >= partitions.length);
  if (missing !== undefined) return refused(noSuchPartition(topic, missing, partitions.length));
  if ((from.type === 'offset' || until.type === 'offset') && selected.length > 1)
    return refused(offsetsOfMany(topic, selected.length));
  const ranges: PartitionReadRange[] = [];
  for (let at = 0; at < selected.length; at += concurrentCallsMax) {
    const some = selected.slice(at, at + concurrentCallsMax);
    const reads = leaderReads(options, context);
    for (const range of await Promise.all(
      some.map((partition) => findReadRange(reads, { topicId, partition }, request)),
    )) {
      if (!range.ok) return range;
      ranges.push(range.value);
    }
  }
  return ok(ranges);
}

async function findReadRange(
  reads: LeaderReads,
  place: PartitionRef,
  { from, until, follow, topic }: ReadRequest,
): Promise<Result<PartitionReadRange, ApiProblem>> {
  const offsets: (Offset | undefined)[] = [];
  const specs: OffsetSpec[] = [{ type: 'earliest' }, { type: 'latest' }];
  if (from.type === 'time') specs.push({ type: 'at-time', timestampMs: from.timestampMs });
  for (const wanted of specs) {
    const found = await listOffset(reads, place, wanted, 'read-committed');
    if (!found.ok) return refused(problemAt(topic, place.partition, found.problem));
    offsets.push(found.value.offset);
  }
  const [start = offset(0), latest = start, atTime = latest] = offsets;
  if (from.type === 'offset' && (from.offset < start || from.offset > latest))
    return refused(outOfRange(topic, place.partition, start, latest));
  const starts = {
    start,
    offset: from.type === 'offset' ? from.offset : start,
    time: atTime,
    last: from.type === 'last' ? offset(Math.max(start, latest - from.count)) : latest,
  };
  const untilOffset = until.type === 'offset' ? until.offset : undefined;
  return ok({
    ...place,
    next: starts[from.type],
    end: follow ? untilOffset : offset(Math.min(latest, untilOffset ?? latest)),
    fromTimeMs: from.type === 'time' ? from.timestampMs : undefined,
    untilTimeMs: until.type === 'time' ? until.timestampMs : undefined,
    isOver: false,
  });
}

function offsetsOfMany(topic: string, count: number): ApiProblem {
  return {
    error: 'invalid-request',
    message: `an offset applies to one partition, but the request reads ${count} partitions of topic ${topic}; name one partition in the "partitions" field`,
    violations: [
      {
        field: 'partitions',
        description: 'the "partitions" field must name exactly one partition if the request has an offset',
      },
    ],
  };
}

function outOfRange(topic: string, partition: number, start: Offset, latest: Offset): ApiProblem {
  return {
    error: 'offset-out-of-range',
    message: `partition ${partition} of topic ${topic} has the offsets ${start} to ${latest}; choose an offset in this range`,
    metadata: { topic, partition: String(partition), log_start: String(start), end: String(latest) },
  };
}

const readBytesMax = 256 * 1024;
/** Part of the maximum response size that is reserved for the fields other than the records. */
const responseRoomBytes = 64 * 1024;
const followWaitMs = 5000;

export function readRecords(options: RecordServiceContext): Method {
  const limiter = new ComputationLimiter(options.clock);
  return serverStreamMethod(readRequestCodec, (call) => {
    const query = { request: call.request, limiter, encode: encodeRecords, onEnd() {} };
    return beginReading(options, query, call);
  });
}

function encodeRecords(page: ReadResponse): Uint8Array | undefined {
  return page.records.length + page.unreadable.length === 0 ? undefined : readResponseCodec.encode(page);
}

export interface ReadProgress {
  readonly searchedOffsets: number;
  readonly totalOffsets: number;
}

/**
 * A call of RecordService/Read or RecordService/Search. Both methods read records in the same way, but they send
 * different responses.
 */
export interface RecordQuery {
  readonly request: ReadRequest;
  readonly limiter: ComputationLimiter;
  /** The filter of a search. Without a filter, the client gets all records. */
  readonly matches?: (cursor: RecordCursor) => boolean;
  /**
   * Encodes a response with the records of `page`. Returns undefined if the client needs no response yet. After the
   * last record, `isLast` is true and `page` is empty.
   */
  readonly encode: (page: ReadResponse, findProgress: () => ReadProgress, isLast: boolean) => Uint8Array | undefined;
  readonly onEnd: () => void;
}

export function beginReading(
  options: RecordServiceContext,
  query: RecordQuery,
  call: StreamedCall<unknown>,
): ResponseSender {
  const stream = new RecordStream(options, query, call);
  options.log.streams.add(stream);
  stream.begin();
  return stream;
}

interface PendingBatches {
  readonly range: PartitionReadRange;
  readonly pages: RecordPages;
  readonly next: Offset;
  readonly hasMore: boolean;
}

class RecordStream implements ResponseSender, OpenStream {
  readonly #options: RecordServiceContext;
  readonly #query: RecordQuery;
  readonly #call: StreamedCall<unknown>;
  #ranges: readonly PartitionReadRange[] = [];
  /** Sum of the call's start offsets in all partitions. */
  #firstOffsets = 0;
  /** Partitions that may have unread records, in the order in which the call will read them. */
  readonly #readable = new Set<PartitionReadRange>();
  #rangesOpen = 0;
  #pending: PendingBatches | undefined;
  #recordsLeft: number;
  /** True while an asynchronous operation runs. When the operation ends, it calls `onRoom`. */
  #isBusy = true;

  constructor(options: RecordServiceContext, query: RecordQuery, call: StreamedCall<unknown>) {
    this.#options = options;
    this.#query = query;
    this.#call = call;
    this.#recordsLeft = query.request.limit ?? Number.POSITIVE_INFINITY;
  }

  begin(): void {
    const { context, onFault } = this.#call;
    findReadRanges(this.#options, context, this.#query.request)
      .then((ranges) => {
        this.#isBusy = false;
        if (!ranges.ok) return this.refuse(ranges.problem);
        this.#ranges = ranges.value;
        this.#firstOffsets = sumOf(ranges.value, ({ next }) => next);
        this.#rangesOpen = ranges.value.length;
        for (const range of ranges.value) this.#continue(range, true);
        this.onRoom();
      })
      .catch(onFault);
  }

  onRoom(): void {
    while (this.#call.canReply && !this.#isBusy) {
      if (this.#recordsLeft === 0 || this.#rangesOpen === 0) {
        this.#reply({ records: [], unreadable: [] }, true);
        return this.#call.finish();
      }
      const isSearch = this.#query.matches !== undefined;
      if (this.#pending !== undefined && (isSearch || this.#pending.pages.mustDecompress))
        this.#sendInTurn(this.#pending);
      else if (this.#pending !== undefined) this.#send(this.#pending);
      else {
        const [range] = this.#readable;
        if (range === undefined) return;
        this.#readable.delete(range);
        this.#read(range);
      }
    }
  }

  onEnd(): void {
    this.#options.log.streams.delete(this);
    this.#query.onEnd();
  }

  refuse(problem: ApiProblem): void {
    this.#call.refuse(problem);
  }

  #send({ range, pages, next, hasMore }: PendingBatches): void {
    const page = pages.take(this.#recordsLeft);
    if (page === undefined) {
      this.#pending = undefined;
      // After compaction, the last offsets of a batch may have no record. The read therefore continues after the end of
      // the batch, not after its last record.
      if (next > range.next) range.next = next;
      return this.#continue(range, hasMore);
    }
    this.#reply(page);
    this.#recordsLeft -= page.records.length;
  }

  #reply(page: ReadResponse, isLast = false): void {
    const reply = this.#query.encode(page, () => this.#progress, isLast);
    if (reply !== undefined) this.#call.reply(reply);
  }

  get #progress(): ReadProgress {
    const searched = sumOf(this.#ranges, ({ next, end = next, isOver }) => (isOver ? end : Math.min(next, end)));
    const total = sumOf(this.#ranges, ({ next, end = next }) => end);
    return { searchedOffsets: searched - this.#firstOffsets, totalOffsets: total - this.#firstOffsets };
  }

  /** Concurrent RPCs take turns, because searches and decompression use much processor time. */
  #sendInTurn(pending: PendingBatches): void {
    const { context, onFault } = this.#call;
    const { limiter, matches } = this.#query;
    this.#isBusy = true;
    const send = (): boolean => {
      if (this.#call.isOpen) this.#send(pending);
      return matches !== undefined || pending.pages.reachedDecompressionLimit;
    };
    limiter
      .run(context.peer, send)
      .then(() => {
        this.#isBusy = false;
        this.onRoom();
      })
      .catch(onFault);
  }

  #continue(range: PartitionReadRange, hasMore: boolean): void {
    if (range.isOver || (range.end !== undefined && range.next >= range.end)) this.#rangesOpen -= 1;
    else if (hasMore || !this.#query.request.follow) this.#readable.add(range);
    else this.#wait(range);
  }

  #read(range: PartitionReadRange): void {
    const { request, matches } = this.#query;
    const { rendering, follow, recordBytesMax } = request;
    const responseBytesMax = this.#options.log.messageBytesMax - responseRoomBytes;
    this.#isBusy = true;
    // A new leader needs some time before it can return existing records. Without `follow`, this fetch waits for the
    // records. With `follow`, this fetch returns immediately, and the method `#wait` waits instead.
    const maxWaitMs = follow ? 0 : followWaitMs;
    this.#fetch(range, maxWaitMs, readBytesMax)
      .then(async (read) => {
        if (!read.ok) await this.#onProblem(range, read.problem);
        this.#isBusy = false;
        if (read.ok) {
          const { next, lastStableOffset = next } = read.value;
          const pages = new RecordPages(range, read.value, { rendering, responseBytesMax, recordBytesMax, matches });
          this.#pending = { range, pages, next, hasMore: next < lastStableOffset };
        }
        this.onRoom();
      })
      .catch(this.#call.onFault);
  }

  /**
   * Sends a fetch that waits until the partition has new records. The method discards these records, so that the wait
   * needs little memory.
   */
  #wait(range: PartitionReadRange): void {
    this.#fetch(range, followWaitMs, 1)
      .then((read) => {
        if (!this.#call.isOpen) return;
        // If the wait for new records fails, the next read of the partition handles the error.
        this.#continue(range, !read.ok || read.value.ownedBatches.length > 0);
        this.onRoom();
      })
      .catch(this.#call.onFault);
  }

  async #onProblem(range: PartitionReadRange, problem: ApiProblem): Promise<void> {
    const { partition, next } = range;
    if (problem.error === 'offset-out-of-range') {
      const earliest = await listOffset(leaderReads(this.#options, this.#call.context), range, { type: 'earliest' });
      if (earliest.ok && earliest.value.offset !== undefined && earliest.value.offset > next) {
        const lastOffset = offset(earliest.value.offset - 1);
        const message =
          'these records were deleted before the client read them; reading continues with the first record that still exists';
        const unreadable = [{ partition, firstOffset: next, lastOffset, message }];
        this.#reply({ records: [], unreadable });
        range.next = earliest.value.offset;
        return this.#continue(range, true);
      }
    }
    this.refuse(problemAt(this.#query.request.topic, partition, problem));
  }

  #fetch(range: PartitionReadRange, maxWaitMs: number, bytesMax: number): Promise<Result<FetchResult, ApiProblem>> {
    const reads = leaderReads(this.#options, this.#call.context);
    return fetchBatches(reads, range, { from: range.next, bytesMax, maxWaitMs });
  }
}
