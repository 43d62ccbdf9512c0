/**
 * Requests that wait for an event or a deadline (Kafka: purgatory), and the timer of the core. The core has no clock,
 * and learns the time only from ticks. A `TickTimer` therefore starts at the first tick after `start()`.
 */
import { assert } from '../base/assert.ts';
import { ClientShares } from '../base/client-shares.ts';
import type { Offset } from '../base/positions.ts';
import { RingQueue } from '../base/queue.ts';
import type { RequestId } from './events.ts';

export class TickTimer {
  /**
   * Start time of the timer. The value is undefined if the timer is stopped. It is `begun` between `start()` and the
   * next tick.
   */
  #startedMs: number | 'begun' | undefined;

  get isRunning(): boolean {
    return this.#startedMs !== undefined;
  }

  start(): void {
    this.#startedMs = 'begun';
  }

  stop(): void {
    this.#startedMs = undefined;
  }

  onTick(nowMs: number): void {
    if (this.#startedMs === 'begun') this.#startedMs = nowMs;
  }

  hasExpired(nowMs: number, timeoutMs: number): boolean {
    // This comparison uses the same sum as `dueMs`.
    // With a subtraction, a rounding error could prevent the timer from ever firing, and the core would request ticks
    // forever.
    return typeof this.#startedMs === 'number' && nowMs >= this.#startedMs + timeoutMs;
  }

  /**
   * Returns the time at which the core needs its next tick. After `start()`, the timer needs a tick to get its start
   * time. The timer does not request this tick immediately, because each message would then cause an extra tick.
   * `nowMs` is the time of the last tick, so the result can be in the past if that tick was long ago.
   */
  dueMs(nowMs: number, timeoutMs: number): number {
    if (this.#startedMs === undefined) return Infinity;
    return this.#startedMs === 'begun' ? nowMs + timeoutMs / 8 : this.#startedMs + timeoutMs;
  }
}

export interface DelayedRequest {
  readonly requestId: RequestId;
  readonly deadlineMs: number;
}

export class DelayedRequests<Request extends DelayedRequest> {
  readonly #requests = new Map<RequestId, Request>();
  readonly #countMax: number;
  /** No delayed request has a deadline before this time. A request without a deadline has the deadline `Infinity`. */
  #firstDeadlineMs = Infinity;

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get count(): number {
    return this.#requests.size;
  }

  get firstDeadlineMs(): number {
    return this.#requests.size === 0 ? Infinity : this.#firstDeadlineMs;
  }

  /** Returns false if the limit of delayed requests is reached. */
  add(request: Request): boolean {
    if (this.#requests.size >= this.#countMax) return false;
    this.#firstDeadlineMs = Math.min(this.firstDeadlineMs, request.deadlineMs);
    this.#requests.set(request.requestId, request);
    return true;
  }

  remove(requestId: RequestId): void {
    this.#requests.delete(requestId);
  }

  complete(isDone: (request: Request) => boolean): void {
    for (const request of this.#requests.values()) if (isDone(request)) this.#requests.delete(request.requestId);
  }

  expire(nowMs: number, answer: (request: Request) => void): void {
    if (nowMs < this.#firstDeadlineMs || this.#requests.size === 0) return;
    this.#firstDeadlineMs = Infinity;
    for (const request of this.#requests.values()) {
      if (request.deadlineMs <= nowMs) {
        this.#requests.delete(request.requestId);
        answer(request);
      } else this.#firstDeadlineMs = Math.min(this.#firstDeadlineMs, request.deadlineMs);
    }
  }
}

// The produce requests that wait for an acknowledgement after the append. Requests with `acks=all` wait for the high
// watermark, and requests with `acks=leader` wait for the written offset. Each queue acknowledges its requests in the
// order of their arrival. Even the retry of a batch with a low offset waits for all earlier requests in its queue.

export interface DelayedProduce {
  readonly requestId: RequestId;
  readonly acks: 'leader' | 'all';
  readonly baseOffset: Offset;
  /** The request is complete when the high watermark or the written offset reaches this offset. */
  readonly nextOffset: Offset;
  readonly deadlineMs: number;
  readonly client: string | undefined;
}

export class DelayedProduces {
  readonly #countMax: number;
  readonly #queues: Readonly<Record<DelayedProduce['acks'], RingQueue<DelayedProduce>>>;
  readonly #byClient = new ClientShares();
  #firstDeadlineMs = Infinity;

  constructor(countMax: number) {
    this.#countMax = countMax;
    this.#queues = { leader: new RingQueue(countMax), all: new RingQueue(countMax) };
  }

  get count(): number {
    return this.#queues.leader.length + this.#queues.all.length;
  }

  /**
   * Returns true if the client may add a request. The queue must have more free entries than this client already uses.
   * One client can therefore use at most half of the queue.
   */
  hasRoomFor(client: string | undefined): boolean {
    const free = this.#countMax - this.count;
    return free > (client === undefined ? 0 : this.#byClient.usedBy(client));
  }

  get firstDeadlineMs(): number {
    return this.count === 0 ? Infinity : this.#firstDeadlineMs;
  }

  add(request: DelayedProduce): void {
    const { acks, client, deadlineMs } = request;
    assert(this.hasRoomFor(client), 'the caller must have checked that the queue has room', {
      countMax: this.#countMax,
    });
    this.#firstDeadlineMs = Math.min(this.firstDeadlineMs, deadlineMs);
    this.#queues[acks].push(request);
    if (client !== undefined) this.#byClient.take(client, 1);
  }

  complete(acks: DelayedProduce['acks'], reached: number, answer: (request: DelayedProduce) => void): void {
    const queue = this.#queues[acks];
    for (let first = queue.peek(); first !== undefined && first.nextOffset <= reached; first = queue.peek()) {
      queue.shift();
      this.#end(first, answer);
    }
  }

  completeAll(answer: (request: DelayedProduce) => void): void {
    this.complete('leader', Infinity, answer);
    this.complete('all', Infinity, answer);
  }

  expire(nowMs: number, answer: (request: DelayedProduce) => void): void {
    if (nowMs < this.#firstDeadlineMs) return;
    this.#firstDeadlineMs = Infinity;
    for (const queue of [this.#queues.leader, this.#queues.all]) {
      for (let remaining = queue.length; remaining > 0; remaining -= 1) {
        const request = queue.shift();
        assert(request !== undefined, 'a queue that is not empty must return a request');
        if (request.deadlineMs <= nowMs) {
          this.#end(request, answer);
          continue;
        }
        queue.push(request);
        this.#firstDeadlineMs = Math.min(this.#firstDeadlineMs, request.deadlineMs);
      }
    }
  }

  #end(request: DelayedProduce, answer: (request: DelayedProduce) => void): void {
    if (request.client !== undefined) this.#byClient.release(request.client, 1);
    answer(request);
  }
}
