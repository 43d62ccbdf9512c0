/**
 * The stream on which a broker sends records to a consumer. After a connection loss, the next subscription opens a new
 * stream. The stream releases the flow-control credit of a message as soon as the message arrives. So the unread
 * records of one partition never block the stream for the other partitions. The subscriber must limit the number of
 * buffered bytes.
 */
import { oncePerTurn } from '../../base/once-per-turn.ts';
import { statusOf, type Status } from '../../base/status.ts';
import type { OpenedStream } from '../../ports/stream.ts';
import { fetchStreamRequestCodec, fetchStreamResponseCodec } from '../../wire/api/log.ts';
import type { FetchResult, FetchStreamRequest, PartitionRef, PartitionResult } from '../../wire/api/log-values.ts';
import type { ClientContext } from '../context.ts';
import { errorOfStatus, type OdradekError } from '../errors.ts';

interface Subscription extends Omit<FetchStreamRequest['subscribe'][number], 'subscription'> {
  readonly onReply: (result: PartitionResult<FetchResult>) => void;
  /** The connection to the broker was lost, and the subscription has ended. */
  readonly onLost: (error: OdradekError) => void;
}

const method = 'odradek.v1.LogService/FetchStream';

export class FetchStream {
  readonly #channels: ClientContext['channels'];
  readonly #endpoint: string;
  readonly #subscriptions = new Map<number, Subscription>();
  #stream: OpenedStream | undefined;
  #lastNumber = 0;
  #toSubscribe = new Map<number, Subscription>();
  #toUnsubscribe: PartitionRef[] = [];
  /** Calls `#flush` only once in each turn of the event loop, even if several subscriptions change in this turn. */
  readonly #flushSoon: () => void;

  constructor({ channels, clock }: ClientContext, endpoint: string) {
    this.#channels = channels;
    this.#endpoint = endpoint;
    this.#flushSoon = oncePerTurn(clock, () => this.#flush());
  }

  /** Returns a function that ends the subscription. */
  subscribe(subscription: Subscription): () => void {
    const number = (this.#lastNumber += 1);
    this.#subscriptions.set(number, subscription);
    this.#toSubscribe.set(number, subscription);
    this.#flushSoon();
    return () => {
      if (!this.#subscriptions.delete(number) || this.#toSubscribe.delete(number)) return;
      const { topicId, partition } = subscription;
      this.#toUnsubscribe.push({ topicId, partition });
      this.#flushSoon();
    };
  }

  close(): void {
    const stream = this.#stream;
    this.#stream = undefined;
    this.#subscriptions.clear();
    stream?.reset();
  }

  /**
   * Sends all new subscriptions and unsubscriptions in one message. The broker handles `unsubscribe` before
   * `subscribe`, so one message can renew a subscription.
   */
  #flush(): void {
    if (this.#toSubscribe.size === 0 && (this.#toUnsubscribe.length === 0 || this.#stream === undefined)) return;
    const stream = (this.#stream ??= this.#open());
    if (stream.creditBytes <= 0) return;
    const subscribe = [...this.#toSubscribe].map(([number, options]) => ({ ...options, subscription: number }));
    const unsubscribe = this.#toUnsubscribe;
    this.#toSubscribe = new Map();
    this.#toUnsubscribe = [];
    stream.send([fetchStreamRequestCodec.encode({ subscribe, unsubscribe })]);
  }

  #open(): OpenedStream {
    return this.#channels.openStream({
      endpoint: this.#endpoint,
      purpose: 'fetch',
      method,
      isCurrent: (stream) => stream === this.#stream,
      onMessage: (ownedMessage) => this.#onMessage(ownedMessage),
      onCredit: () => this.#flush(),
      onLost: (status) => this.#onLost(status),
    });
  }

  #onMessage(ownedMessage: Uint8Array): void {
    const reply = fetchStreamResponseCodec.decode(ownedMessage);
    if (!reply.ok) {
      const stream = this.#stream;
      this.#onLost(statusOf('internal', `the client cannot decode a message from the broker: ${reply.problem.why}`));
      stream?.reset();
      return;
    }
    const { subscription: number, result } = reply.value;
    // `subscription` is undefined if the message belongs to a subscription that has already ended.
    const subscription = this.#subscriptions.get(number);
    if (result.problem !== undefined) this.#subscriptions.delete(number);
    subscription?.onReply(result);
  }

  #onLost(status: Status): void {
    const lost = [...this.#subscriptions.values()];
    this.#stream = undefined;
    this.#subscriptions.clear();
    this.#toSubscribe = new Map();
    this.#toUnsubscribe = [];
    const error = errorOfStatus(status, { method, endpoint: this.#endpoint, isChange: false });
    for (const { onLost } of lost) onLost(error);
  }
}
