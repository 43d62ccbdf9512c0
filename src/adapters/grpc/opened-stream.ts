/**
 * The client side of a stream on a grpc-js channel. grpc-js accepts only one message while it connects, so the stream
 * keeps further messages in a queue. The send credit of the stream limits the size of this queue.
 */
import type { Channel as GrpcClientChannel, Metadata, StatusObject } from '@grpc/grpc-js';
import type { ClientHttp2Stream } from 'node:http2';
import { assert } from '../../base/assert.ts';
import { RingQueue } from '../../base/queue.ts';
import { statusCodes, statusOf, type Status } from '../../base/status.ts';
import {
  messageTooLarge,
  type OpenedStream,
  type OwnedParts,
  type StreamHandlers,
  type StreamLimits,
} from '../../ports/stream.ts';
import type { HandlerFaults } from './handler-faults.ts';
import { ReceiveWindow, SendWindow } from './flow-control.ts';
import { bytesOf, ownedFrames, writePieces } from './frames.ts';
import { openedHttp2StreamOf } from './internals.ts';
import { fromGrpcStatus } from './status.ts';

/**
 * Maximum size of a write that combines several messages. The limit is half of the flow-control window. During the
 * write, the caller can use the other half for more messages.
 */
const writeBytesMax = 512 * 1024;
const writeMessagesMax = 1024;

export type GrpcCall = ReturnType<GrpcClientChannel['createCall']>;

export interface OpenedStreamOptions {
  readonly method: string;
  readonly call: GrpcCall;
  readonly handlers: StreamHandlers;
  readonly limits: StreamLimits;
  readonly faults: HandlerFaults;
  readonly onGone: () => void;
}

/** An empty message uses one byte of credit. Otherwise, any number of empty messages could wait in the queue. */
function creditFor(parts: OwnedParts): number {
  return Math.max(1, bytesOf(parts));
}

export class GrpcOpenedStream implements OpenedStream {
  readonly #parts: OpenedStreamOptions;
  readonly #outflow: SendWindow;
  readonly #inflow: ReceiveWindow;
  readonly #outbox: RingQueue<OwnedParts>;
  /**
   * The HTTP/2 stream that carries the call. It is undefined before the first message, and also if this version of
   * grpc-js does not expose the stream.
   */
  #http2Stream: ClientHttp2Stream | undefined;
  #writing = false;
  #ended = false;
  #halfClosed = false;
  /** The status with which this process has closed the stream. A closed stream neither sends nor delivers messages. */
  #ownEnd: Status | undefined;
  #closed = false;

  constructor(parts: OpenedStreamOptions) {
    this.#parts = parts;
    this.#outflow = new SendWindow(parts.limits.windowBytes);
    this.#inflow = new ReceiveWindow(parts.limits.windowBytes, () => parts.call.startRead());
    // Each message uses at least one byte of credit. The total credit is at most `windowBytes`, so a queue of this
    // length never overflows.
    this.#outbox = new RingQueue(parts.limits.windowBytes + 1);
  }

  start(metadata: Metadata): void {
    this.#parts.call.start(metadata, {
      onReceiveMetadata: () => {},
      onReceiveMessage: (message: Uint8Array) => this.#received(message),
      onReceiveStatus: (status) => this.#finish(status),
    });
    this.#inflow.pull();
  }

  get creditBytes(): number {
    return this.#isOver ? 0 : this.#outflow.creditBytes;
  }

  send(ownedParts: OwnedParts): void {
    if (this.#isOver) return;
    assert(!this.#ended, 'a client must not send a message after it has half-closed the stream', {
      method: this.#parts.method,
    });
    assert(this.#outflow.creditBytes > 0, 'a message must not be sent without flow-control credit', {
      method: this.#parts.method,
    });
    const bytes = creditFor(ownedParts);
    const { messageBytesMax } = this.#parts.limits;
    if (bytes > messageBytesMax) {
      this.cancel(messageTooLarge(bytes, messageBytesMax));
      return;
    }
    this.#outflow.sent(bytes);
    const queued = this.#outbox.push(ownedParts);
    assert(queued.ok, 'the queued messages of a stream must not exceed its window', { method: this.#parts.method });
    this.#writeNext();
  }

  release(receivedBytes: number): void {
    this.#inflow.released(receivedBytes);
  }

  end(): void {
    if (this.#isOver || this.#ended) return;
    this.#ended = true;
    this.#halfCloseIfDone();
  }

  reset(): void {
    this.cancel(statusOf('cancelled', 'the client reset the stream'));
  }

  cancel(status: Status): void {
    if (this.#isOver) return;
    this.#ownEnd = status;
    this.#inflow.stop();
    this.#outbox.clear();
    this.#parts.call.cancelWithStatus(statusCodes[status.name], status.message);
  }

  get #isOver(): boolean {
    return this.#closed || this.#ownEnd !== undefined;
  }

  #writeNext(): void {
    if (this.#writing) return;
    const first = this.#outbox.shift();
    if (first === undefined) return;
    this.#writing = true;
    const { call } = this.#parts;
    if (this.#http2Stream === undefined) {
      const bytes = creditFor(first);
      call.sendMessageWithContext({ callback: () => this.#written(bytes) }, Buffer.concat(first));
    } else this.#writeBelow(this.#http2Stream, first);
    // If this was the last message, the client closes its half of the stream immediately. A unary request therefore
    // needs only one packet.
    this.#halfCloseIfDone();
  }

  #writeBelow(http2Stream: ClientHttp2Stream, first: OwnedParts): void {
    const messages = [first];
    let bytes = creditFor(first);
    for (let next = this.#outbox.peek(); next !== undefined; next = this.#outbox.peek()) {
      const nextBytes = creditFor(next);
      if (bytes + nextBytes > writeBytesMax || messages.length === writeMessagesMax) break;
      messages.push(next);
      bytes += nextBytes;
      this.#outbox.shift();
    }
    // In Node.js, an HTTP/2 stream must not be closed inside its write callback.
    writePieces(http2Stream, ownedFrames(messages), () => process.nextTick(() => this.#written(bytes)));
  }

  #written(bytes: number): void {
    this.#writing = false;
    if (this.#isOver) return;
    const creditIsBack = this.#outflow.written(bytes);
    if (this.#http2Stream === undefined) {
      const below = openedHttp2StreamOf(this.#parts.call);
      if (below.ok) this.#http2Stream = below.value;
    }
    this.#writeNext();
    if (creditIsBack) this.#guarded(() => this.#parts.handlers.onCredit());
  }

  #halfCloseIfDone(): void {
    if (!this.#ended || this.#halfClosed || this.#outbox.length > 0) return;
    this.#halfClosed = true;
    this.#parts.call.halfClose();
  }

  #received(message: Uint8Array): void {
    this.#inflow.received(message.length, () => this.#guarded(() => this.#parts.handlers.onMessage(message)));
  }

  #finish(status: StatusObject): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#inflow.stop();
    this.#outbox.clear();
    this.#parts.onGone();
    this.#guarded(() => this.#parts.handlers.onClose(this.#ownEnd ?? fromGrpcStatus(status)));
  }

  #guarded(callHandler: () => void): void {
    try {
      callHandler();
    } catch (fault) {
      const { method, call, faults } = this.#parts;
      this.cancel(faults.handlerThrew(fault, { method, peer: call.getPeer() }));
    }
  }
}
