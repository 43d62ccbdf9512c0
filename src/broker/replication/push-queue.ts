/**
 * Sends batches to one other broker over one connection, in the order in which they were added. The queue reads batches
 * only when the connection accepts more data. As a result, few messages are in memory, even if many partitions send
 * batches.
 */
import { RingQueue } from '../../base/queue.ts';
import type { PushMessage, PartitionNumber } from '../../partition/messages.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { throttleCheckMsMax, type RateLimiter } from './throttle.ts';
import type { TopicIdPartition } from '../../base/ids.ts';
import type { ReplicaCodec } from './protocol.ts';
import type { ReplicaLink } from './link.ts';

export interface PushQueueOptions {
  readonly clock: Pick<Clock, 'callAfterMs'>;
  readonly codec: ReplicaCodec;
  readonly link: ReplicaLink;
  readonly rateLimiter: RateLimiter;
  /** Maximum length of the queue. If the queue is full, a push fails as if the broker were unreachable. */
  readonly pushesMax: number;
  /** Called if the link cannot connect or the queue is full. */
  readonly onUnreachable: () => void;
}

interface QueuedPush {
  readonly key: TopicIdPartition;
  readonly read: () => Promise<PushMessage | undefined>;
  readonly onSent: (isSent: boolean) => void;
  readonly onFailed: (cause: unknown) => void;
  state: 'waiting' | 'reading' | 'read' | 'over';
  message: PushMessage | undefined;
}

/** Maximum number of pushes in memory: while the queue sends one push, it reads the batches of the next push. */
const readsMax = 2;

export class PushQueue {
  readonly #options: PushQueueOptions;
  readonly #waiting: RingQueue<QueuedPush>;
  readonly #reading: QueuedPush[] = [];
  #throttleTimer: Timer | undefined;

  constructor(options: PushQueueOptions) {
    this.#options = options;
    this.#waiting = new RingQueue(options.pushesMax);
  }

  add(key: TopicIdPartition, read: () => Promise<PushMessage | undefined>): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const push: QueuedPush = { key, read, onSent: resolve, onFailed: reject, state: 'waiting', message: undefined };
      if (this.#waiting.push(push).ok) this.sendPending();
      else {
        resolve(false);
        this.#options.onUnreachable();
      }
    });
  }

  sendPending(): void {
    this.#sendRead();
    while (this.#waiting.length > 0 && this.#reading.length < readsMax) {
      if (this.#options.link.open() === undefined) return this.#onUnreachable();
      if (!this.#options.link.hasRoom || this.#isThrottled()) return undefined;
      const push = this.#waiting.shift();
      if (push !== undefined) this.#startRead(push);
    }
    return undefined;
  }

  #onUnreachable(): void {
    this.drop();
    this.#options.onUnreachable();
  }

  drop(): void {
    this.#throttleTimer?.cancel();
    this.#throttleTimer = undefined;
    const dropped = this.#reading.splice(0);
    for (let push = this.#waiting.shift(); push !== undefined; push = this.#waiting.shift()) dropped.push(push);
    for (const push of dropped) {
      push.state = 'over';
      push.onSent(false);
    }
  }

  #startRead(push: QueuedPush): void {
    push.state = 'reading';
    this.#reading.push(push);
    push.read().then(
      (message) => this.#onRead(push, message),
      (cause: unknown) => {
        push.onFailed(cause);
        this.#onRead(push, undefined);
      },
    );
  }

  #onRead(push: QueuedPush, message: PushMessage | undefined): void {
    if (push.state === 'over') return;
    push.state = 'read';
    push.message = message;
    this.sendPending();
  }

  #sendRead(): void {
    const { link, codec, rateLimiter } = this.#options;
    for (let push = this.#reading[0]; push?.state === 'read'; push = this.#reading[0]) {
      const { key, message } = push;
      if (message !== undefined) {
        const numbers = link.open();
        if (numbers === undefined) return this.#onUnreachable();
        if (!link.hasRoom) return undefined;
        const newNumbers: PartitionNumber[] = [];
        numbers.beginFrame(1);
        const parts = codec.encodePush(newNumbers, { number: numbers.numberOf(key, newNumbers), message });
        for (const { length } of parts) rateLimiter.consume(length);
        link.send(parts);
      }
      this.#reading.shift();
      push.state = 'over';
      push.onSent(true);
    }
    return undefined;
  }

  #isThrottled(): boolean {
    const { rateLimiter, clock } = this.#options;
    const { waitMs } = rateLimiter;
    if (waitMs === 0) return false;
    this.#throttleTimer ??= clock.callAfterMs(Math.min(waitMs, throttleCheckMsMax), () => {
      this.#throttleTimer = undefined;
      this.sendPending();
    });
    return true;
  }
}
