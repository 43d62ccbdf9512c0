/**
 * LogService/FetchStream: sends new batches of many partitions. If several partitions have new records, the stream
 * reads them in turn. After an error, the subscription of the partition ends, and the client decides how to continue.
 */
import { ReadBufferPool, type ReadBuffer } from '../../base/read-buffer.ts';
import { ok, type Result } from '../../base/result.ts';
import { statusOk } from '../../base/status.ts';
import type { FetchOutcome, PartitionHandle, PendingRequest } from '../../broker/partition-handles.ts';
import type { StreamHandlers } from '../../ports/stream.ts';
import {
  partitionsPerRequestMax,
  type FetchStreamRequest,
  type FetchResult,
  type PartitionError,
  type PartitionResult,
  type PartitionRef,
} from '../../wire/api/log-values.ts';
import { fetchStreamRequestCodec, fetchStreamResponseParts } from '../../wire/api/log.ts';
import { statusOfProblem, type ApiProblem } from '../server/problems.ts';
import type { OpenStream } from '../server/open-streams.ts';
import {
  batchesBytesMax,
  findPartitionHandle,
  fetchResult,
  newSearchLimit,
  readableEnd,
  partitionBytesDefault,
  currentProblem,
  type LocalBroker,
  type LogServiceContext,
} from './requests.ts';
import type { AdmittedCall, Method, ServiceHost } from '../server/services.ts';
import { requestFieldsMax, undecodable } from '../server/methods.ts';

const subscriptionsMax = partitionsPerRequestMax;
/** Maximum number of unfinished reads per stream. A read is finished when its batches have been sent. */
const readsMax = 2;
const spareBuffersMax = 16;

export function fetchStream(options: LogServiceContext): Method {
  const buffers = new ReadBufferPool(spareBuffersMax);
  return (call, host) => {
    const stream = new FetchStream({ ...options, buffers }, call, host);
    options.streams.add(stream);
    return stream;
  };
}

type FetchSubscription = FetchStreamRequest['subscribe'][number];

interface Subscription {
  readonly request: FetchSubscription;
  readonly partition: PartitionRef;
  from: FetchSubscription['from'];
  pending: PendingRequest<FetchOutcome> | undefined;
  isOver: boolean;
}

interface FoundPartition {
  readonly handle: PartitionHandle;
  readonly host: LocalBroker;
}

interface Reply {
  readonly subscription: Subscription;
  readonly result: PartitionResult<FetchResult>;
  readonly buffer: ReadBuffer | undefined;
}

class FetchStream implements StreamHandlers, OpenStream {
  readonly #options: LogServiceContext & { readonly buffers: ReadBufferPool };
  readonly #call: AdmittedCall;
  readonly #host: ServiceHost;
  readonly #subscriptions = new Map<string, Subscription>();
  /** Subscriptions that may have new records, in the order in which the stream will read them. */
  readonly #readable = new Set<Subscription>();
  #replies: Reply[] = [];
  #readsRunning = 0;
  /** If the user has exceeded its quota, the stream must wait. This promise resolves when the stream may read again. */
  #turn: Promise<void> | undefined;
  #hasEnded = false;
  #isClosed = false;

  constructor(
    options: LogServiceContext & { readonly buffers: ReadBufferPool },
    call: AdmittedCall,
    host: ServiceHost,
  ) {
    this.#options = options;
    this.#call = call;
    this.#host = host;
  }

  onMessage(ownedMessage: Uint8Array): void {
    if (this.#isClosed) return;
    const { context, stream } = this.#call;
    stream.release(ownedMessage.length);
    const call = fetchStreamRequestCodec.decode(ownedMessage, requestFieldsMax);
    if (!call.ok) return this.refuse(undecodable(context.method, call.problem));
    for (const partition of call.value.unsubscribe) this.#end(this.#subscriptions.get(nameOf(partition)));
    for (const request of call.value.subscribe) this.#subscribe(request);
    this.#sendReplies();
  }

  onCredit(): void {
    this.#sendReplies();
  }

  /** Sends the records that exist now, and then closes the stream. */
  onEnd(): void {
    this.#hasEnded = true;
    for (const subscription of this.#subscriptions.values()) {
      const { pending } = subscription;
      if (pending === undefined) continue;
      subscription.pending = undefined;
      pending.cancel();
      this.#readable.add(subscription);
    }
    this.#sendReplies();
  }

  onClose(): void {
    this.#close();
    this.#options.streams.delete(this);
  }

  refuse(problem: ApiProblem): void {
    if (this.#isClosed) return;
    this.#close();
    this.#call.stream.close(statusOfProblem(problem));
  }

  #close(): void {
    this.#isClosed = true;
    for (const subscription of this.#subscriptions.values()) this.#removeSubscription(subscription);
    this.#replies = [];
  }

  #subscribe(request: FetchSubscription): void {
    if (this.#isClosed) return;
    const partition = { topicId: request.topicId, partition: request.partition };
    this.#end(this.#subscriptions.get(nameOf(partition)));
    // A failed subscription counts towards the limit until its error is sent, because the unsent error also uses
    // memory.
    if (this.#subscriptions.size + this.#replies.length >= subscriptionsMax) return this.refuse(tooManySubscriptions);
    const subscription: Subscription = { request, partition, from: request.from, pending: undefined, isOver: false };
    this.#subscriptions.set(nameOf(partition), subscription);
    this.#wait(subscription);
  }

  #end(subscription: Subscription | undefined): void {
    if (subscription === undefined) return;
    this.#removeSubscription(subscription);
    this.#replies = this.#replies.filter((reply) => reply.subscription !== subscription);
  }

  #removeSubscription(subscription: Subscription): void {
    subscription.isOver = true;
    subscription.pending?.cancel();
    this.#readable.delete(subscription);
    this.#subscriptions.delete(nameOf(subscription.partition));
  }

  /** Waits for new records without reading them, so that a waiting subscription needs little memory. */
  #wait(subscription: Subscription): void {
    const found = this.#find(subscription.partition);
    if (!found.ok) return this.#sendProblem(subscription, found.problem);
    const { handle, host } = found.value;
    const pending = handle.fetch({ bytesMax: 0, deadlineMs: Infinity, ...fetchArguments(subscription) });
    subscription.pending = pending;
    pending.outcome
      .then((end) => {
        if (subscription.pending !== pending || subscription.isOver) return;
        subscription.pending = undefined;
        if (end.type === 'read') this.#readable.add(subscription);
        else this.#onFailedRead(subscription, host, end);
        this.#sendReplies();
      })
      .catch(this.#host.onBug);
  }

  #readWhenPermitted(subscription: Subscription): void {
    this.#readsRunning += 1;
    this.#options.readLimiter
      .run(this.#call.context.peer, async () => {
        if (!subscription.isOver) await this.#read(subscription);
      })
      .then(() => {
        const turn = this.#turn;
        this.#turn = undefined;
        // Other streams can read while this stream waits for the end of its quota delay.
        return turn === undefined ? this.#onReadDone() : turn.then(() => this.#onReadDone());
      })
      .catch(this.#host.onBug);
  }

  #onReadDone(): void {
    this.#readsRunning -= 1;
    this.#sendReplies();
  }

  async #read(subscription: Subscription): Promise<void> {
    // The node reads only as many bytes as the client can receive, so a slow client uses little memory.
    const { creditBytes } = this.#call.stream;
    if (creditBytes <= 0) {
      this.#readable.add(subscription);
      return;
    }
    const found = this.#find(subscription.partition);
    if (!found.ok) return this.#sendProblem(subscription, found.problem);
    const { handle, host } = found.value;
    const wanted = subscription.request.bytesMax ?? partitionBytesDefault;
    const { context } = this.#call;
    const bytesMax = Math.min(wanted, batchesBytesMax({ host, context, ...this.#options }), creditBytes);
    const buffer = this.#options.buffers.acquire();
    const searchLimit = newSearchLimit(() => subscription.isOver);
    const range = { bytesMax, ...fetchArguments(subscription) };
    const end = await handle.fetch({ ...range, deadlineMs: 0, buffer, searchLimit }).outcome;
    if (subscription.isOver) return;
    if (end.type !== 'read') return this.#onFailedRead(subscription, host, end);
    const { partition, request } = subscription;
    const rack = request.mayFollow ? context.rack : undefined;
    if (end.ownedBytes.length > 0)
      this.#replies.push({ subscription, result: fetchResult(host, rack, partition, end), buffer });
    else this.#options.buffers.release(buffer);
    const bytes = end.ownedBytes.length;
    this.#turn = this.#options.quotas.charge(context, host.image, { direction: 'fetch', bytes }) ?? this.#turn;
    subscription.from = end.next;
    if (end.next < (readableEnd(request.isolation, end) ?? end.next)) this.#readable.add(subscription);
    else if (this.#hasEnded) this.#removeSubscription(subscription);
    else this.#wait(subscription);
  }

  #find(partition: PartitionRef): Result<FoundPartition, PartitionError> {
    const host = this.#options.find();
    if (!host.ok) return host;
    const handle = findPartitionHandle({ host: host.value, context: this.#call.context }, partition, 'read');
    return handle.ok ? ok({ handle: handle.value, host: host.value }) : handle;
  }

  #onFailedRead(subscription: Subscription, host: LocalBroker, end: Exclude<FetchOutcome, { type: 'read' }>): void {
    this.#sendProblem(subscription, currentProblem({ find: this.#options.find, host }, subscription.partition, end));
  }

  #sendProblem(subscription: Subscription, problem: PartitionError): void {
    this.#end(subscription);
    this.#replies.push({ subscription, result: { ...subscription.partition, problem }, buffer: undefined });
  }

  #sendReplies(): void {
    const { stream } = this.#call;
    while (!this.#isClosed && stream.creditBytes > 0) {
      const reply = this.#replies.shift();
      if (reply !== undefined) {
        const { subscription, result, buffer } = reply;
        this.#options.traffic.onFetchReply(result);
        stream.send(fetchStreamResponseParts({ subscription: subscription.request.subscription, result }));
        // `send` has copied the bytes, so the next read can reuse the buffer.
        if (buffer !== undefined) this.#options.buffers.release(buffer);
        continue;
      }
      const [next] = this.#readable;
      if (next === undefined || this.#readsRunning >= readsMax) break;
      this.#readable.delete(next);
      this.#readWhenPermitted(next);
    }
    const isDone = this.#hasEnded && this.#subscriptions.size === 0 && this.#replies.length === 0;
    if (this.#isClosed || !isDone) return;
    this.#isClosed = true;
    stream.close(statusOk);
  }
}

function fetchArguments({ request: { mayFollow: allowFollower, leaderEpoch, isolation }, from }: Subscription) {
  return { from, allowFollower, leaderEpoch, isolation, bytesMin: 1 };
}

function nameOf({ topicId, partition }: PartitionRef): string {
  return `${topicId}-${partition}`;
}

const tooManySubscriptions: ApiProblem = {
  error: 'limit-reached',
  message: `a stream can read at most ${subscriptionsMax} partitions (subscriptionsMax); open another stream for the other partitions`,
  metadata: { limit: 'subscriptionsMax', value: String(subscriptionsMax) },
};
