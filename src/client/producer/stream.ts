/**
 * The stream on which a producer sends its batches to one broker. Each request gets exactly one outcome. If a broker
 * does not answer within the timeout, the client closes the stream. The requests can then go to another broker.
 */
import { assert } from '../../base/assert.ts';
import { statusOf, type Status } from '../../base/status.ts';
import type { Timer } from '../../ports/clock.ts';
import type { OpenedStream } from '../../ports/stream.ts';
import { produceFrameBefore, produceStreamResponseCodec } from '../../wire/api/log.ts';
import type { AcksName, PartitionError, PartitionWithLeaderEpoch } from '../../wire/api/log-values.ts';
import type { ClientContext } from '../context.ts';
import type { AttemptOutcome } from './delivery.ts';

interface ProduceRequest extends PartitionWithLeaderEpoch {
  /** The bytes must not change before the request has ended. */
  readonly ownedBatch: Uint8Array;
  readonly onEnd: (outcome: AttemptOutcome) => void;
}

interface SentRequest extends ProduceRequest {
  readonly sentAtMs: number;
}

export const produceMethod = 'odradek.v1.LogService/ProduceStream';
/**
 * How long the broker waits for the in-sync replicas. After that, it replies that the outcome of the write is unknown.
 */
const attemptMsMax = 10_000;
/** After this time without an answer, the producer refreshes the metadata, because the leader may have changed. */
const lateMs = 1_000;
/** Extra time for the network, added to `attemptMsMax`. If no answer arrives by then, the client closes the stream. */
const networkMsMax = 2_000;

export class ProduceStream {
  readonly #context: ClientContext;
  readonly #endpoint: string;
  readonly #acks: AcksName;
  #stream: OpenedStream | undefined;
  /** Requests without an answer, in the order in which the client sent them. */
  readonly #sent = new Map<number, SentRequest>();
  /** These requests wait for flow-control credit. */
  #unsent: ProduceRequest[] = [];
  #lastNumber = 0;
  #ackTimer: Timer | undefined;

  constructor(context: ClientContext, endpoint: string, acks: AcksName) {
    this.#context = context;
    this.#endpoint = endpoint;
    this.#acks = acks;
  }

  /** Sends or queues the request. `onEnd` is never called before `send` returns. */
  send(request: ProduceRequest): void {
    const stream = (this.#stream ??= this.#open());
    if (this.#unsent.length > 0 || stream.creditBytes <= 0) this.#unsent.push(request);
    else this.#sendOnStream(stream, request);
  }

  close(): void {
    this.#stream?.reset();
  }

  #sendOnStream(stream: OpenedStream, request: ProduceRequest): void {
    const { clock } = this.#context;
    const number = (this.#lastNumber += 1);
    const { ownedBatch } = request;
    const batchBytes = ownedBatch.length;
    const header = produceFrameBefore({ number, acks: this.#acks, timeoutMs: attemptMsMax, batchBytes, ...request });
    this.#sent.set(number, { sentAtMs: clock.monotonicMs(), ...request });
    this.#ackTimer ??= clock.callAfterMs(lateMs, () => this.#checkOldest());
    stream.send([header, ownedBatch]);
  }

  #open(): OpenedStream {
    return this.#context.channels.openStream({
      endpoint: this.#endpoint,
      purpose: 'produce',
      method: produceMethod,
      isCurrent: (stream) => stream === this.#stream,
      onMessage: (ownedMessage) => this.#onMessage(ownedMessage),
      onCredit: () => this.#sendUnsent(),
      onLost: (status) => this.#onLost(status),
    });
  }

  #sendUnsent(): void {
    const stream = this.#stream;
    let sent = 0;
    for (const request of this.#unsent) {
      if (stream === undefined || stream.creditBytes <= 0) break;
      this.#sendOnStream(stream, request);
      sent += 1;
    }
    this.#unsent = this.#unsent.slice(sent);
  }

  #onMessage(ownedMessage: Uint8Array): void {
    const reply = produceStreamResponseCodec.decode(ownedMessage);
    const request = reply.ok ? this.#sent.get(reply.value.number) : undefined;
    const result = reply.ok ? reply.value.results[0] : undefined;
    if (!reply.ok || request === undefined || result === undefined)
      return this.#closeStream(statusOf('internal', `cannot decode the ${produceMethod} reply from ${this.#endpoint}`));
    this.#sent.delete(reply.value.number);
    if (this.#sent.size === 0) this.#stopAckTimer();
    return request.onEnd(outcomeOf(result.problem, result.baseOffset));
  }

  #closeStream(status: Status): void {
    const stream = this.#stream;
    this.#onLost(status);
    stream?.reset();
  }

  /**
   * Ends all requests after the stream was lost. The outcome of a sent request is unknown, but an unsent request had no
   * effect.
   */
  #onLost(status: Status): void {
    const sent = [...this.#sent.values()];
    const unsent = this.#unsent;
    this.#stream = undefined;
    this.#sent.clear();
    this.#unsent = [];
    this.#stopAckTimer();
    for (const { onEnd } of sent) onEnd({ type: 'lost', status, isUnsent: false });
    for (const { onEnd } of unsent) onEnd({ type: 'lost', status, isUnsent: true });
  }

  #checkOldest(): void {
    const { clock, metadata } = this.#context;
    const [oldest] = this.#sent.values();
    assert(oldest !== undefined, 'the ack timer must not run without requests in flight');
    const ageMs = clock.monotonicMs() - oldest.sentAtMs;
    if (ageMs < attemptMsMax + networkMsMax) {
      this.#ackTimer = clock.callAfterMs(Math.max(lateMs - ageMs, lateMs / 2), () => this.#checkOldest());
      if (ageMs >= lateMs) metadata.refresh();
      return;
    }
    this.#closeStream(statusOf('deadline-exceeded', `${this.#endpoint} has not answered for ${Math.round(ageMs)} ms`));
  }

  #stopAckTimer(): void {
    this.#ackTimer?.cancel();
    this.#ackTimer = undefined;
  }
}

function outcomeOf(problem: PartitionError | undefined, baseOffset: number | undefined): AttemptOutcome {
  if (problem === undefined) return { type: 'written', baseOffset };
  // The broker has already written this batch, but no longer knows its offset.
  if (problem.error === 'duplicate-sequence') return { type: 'written', baseOffset: undefined };
  return { type: 'refused', problem };
}
