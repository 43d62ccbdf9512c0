/**
 * The server side of a stream: an interceptor of grpc-js that handles the whole call. It also limits the memory and the
 * duration of the call. A normal grpc-js handler would read 16 messages ahead, even if the flow-control window is full.
 * These messages could use up to 128 MiB of memory.
 */
import { constants, type ServerHttp2Stream } from 'node:http2';
import { Metadata, ServerInterceptingCall } from '@grpc/grpc-js';
import { assert } from '../../base/assert.ts';
import type { Identity } from '../../base/identity.ts';
import type { PeerMemoryBudget } from '../../base/peer-budget.ts';
import { statusOf, type Status } from '../../base/status.ts';
import {
  messageTooLarge,
  type AcceptedStream,
  type OwnedParts,
  type StreamAcceptor,
  type StreamHandlers,
  type StreamLimits,
} from '../../ports/stream.ts';
import {
  firstCreditBytes,
  ReceivedBytes,
  ReceiveWindow,
  SendWindow,
  type Closable,
  type UnreadBudget,
} from './flow-control.ts';
import { bytesOf, writePieces, type FrameBlocks } from './frames.ts';
import type { HandlerFaults } from './handler-faults.ts';
import { http2StreamOf } from './internals.ts';
import type { ListenerLimits } from './options.ts';
import { toGrpcStatus, wantsLateStatus } from './status.ts';

/**
 * Limit for the buffered DATA frames of a stream. In a window of 1 MiB, only frames of at most 32 bytes can reach it. A
 * produce request is larger.
 */
const bufferedChunksMax = 32_768;
/** Size of the header of each gRPC message. */
const prefixBytes = 5;

export type GrpcServerCall = ConstructorParameters<typeof ServerInterceptingCall>[0];

export interface AcceptedStreamOptions {
  readonly method: string;
  readonly call: GrpcServerCall;
  readonly acceptor: StreamAcceptor;
  readonly limits: StreamLimits;
  readonly faults: HandlerFaults;
  readonly listenerLimits: ListenerLimits;
  readonly budget: PeerMemoryBudget;
  readonly unread: UnreadBudget;
  readonly frameBlocks: FrameBlocks;
  /** Returns the identity of the client with the address `peer`, or undefined if the listener has no TLS. */
  readonly identityOf: (peer: string) => Identity | undefined;
  readonly onOpen: (stream: GrpcAcceptedStream) => void;
  readonly onGone: (stream: GrpcAcceptedStream) => void;
}

/**
 * A client cancels a call at its deadline. The deadline on the server is slightly later, because the server starts its
 * timer when the call arrives. So if a cancellation arrives shortly before the server's deadline, the server reports
 * `deadline-exceeded`. This constant is the maximum time between the cancellation and that deadline.
 */
const deadlineSlackMsMax = 1000;

/**
 * After the server has sent the status, the client must end its half of the stream within this time. Otherwise, the
 * server resets the stream.
 */
const closeGraceMs = 2000;

export class GrpcAcceptedStream extends ServerInterceptingCall implements AcceptedStream, Closable {
  readonly #parts: AcceptedStreamOptions;
  readonly #outflow: SendWindow;
  readonly #inflow: ReceiveWindow;
  readonly #receivedBytes: ReceivedBytes;
  /** The HTTP/2 stream that carries the call. It is undefined if this version of grpc-js does not expose the stream. */
  readonly #http2Stream: ServerHttp2Stream | undefined;
  /** Address of the client. The stream stores the address, because a closed socket has no address. */
  readonly #peer: string;
  #handlers: StreamHandlers | undefined;
  #deadlineAtMs = Infinity;
  #deadlineSlackMs = 0;
  #lateStatus = false;
  #hasSent = false;
  /** The status with which this node has closed the stream. A closed stream neither sends nor delivers messages. */
  #ownEnd: Status | undefined;
  #closed = false;
  #isGone = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(parts: AcceptedStreamOptions) {
    super(parts.call);
    this.#parts = parts;
    this.#peer = parts.call.getPeer();
    this.#outflow = new SendWindow(parts.limits.windowBytes, firstCreditBytes);
    this.#inflow = new ReceiveWindow(parts.limits.windowBytes, () => parts.call.startRead());
    this.#receivedBytes = new ReceivedBytes(parts.budget, this.#peer);
    const http2Stream = http2StreamOf(parts.call);
    this.#http2Stream = http2Stream.ok ? http2Stream.value : undefined;
    if (this.#http2Stream !== undefined) this.#countChunks(this.#http2Stream);
    this.#http2Stream?.once('close', () => {
      clearTimeout(this.#timer);
      parts.unread.remove(this);
      this.#receivedBytes.close();
    });
  }

  /** grpc-js passes the parameter `listener`. The method ignores it, because this class handles the whole call. */
  override start(): void {
    this.#parts.call.start({
      onReceiveMetadata: (metadata: Metadata) => this.#accept(metadata),
      onReceiveMessage: (message: Uint8Array) => this.#received(message),
      onReceiveHalfClose: () => {
        if (!this.#isOver) this.#guarded((handlers) => handlers.onEnd());
      },
      onCancel: () => this.#finish(this.#endSeenFromHere()),
    });
  }

  get peer(): string {
    return this.#peer;
  }

  get creditBytes(): number {
    return this.#isOver ? 0 : this.#outflow.creditBytes;
  }

  send(borrowedParts: OwnedParts): void {
    if (this.#isOver) return;
    assert(this.#outflow.creditBytes > 0, 'a message must not be sent without flow-control credit', {
      method: this.#parts.method,
    });
    const bytes = bytesOf(borrowedParts);
    const { messageBytesMax } = this.#parts.limits;
    if (bytes > messageBytesMax) {
      this.close(messageTooLarge(bytes, messageBytesMax));
      return;
    }
    this.#outflow.sent(bytes);
    this.#parts.unread.onSent(this, bytes, performance.now());
    this.#write(borrowedParts, bytes);
    this.#hasSent = true;
  }

  #write(borrowedParts: OwnedParts, bytes: number): void {
    const { call, frameBlocks } = this.#parts;
    const http2Stream = this.#http2Stream;
    if (http2Stream === undefined) {
      call.sendMessage(Buffer.concat(borrowedParts), () => this.#written(bytes));
      return;
    }
    // The code below writes the message without grpc-js, so the headers must be sent explicitly before the first
    // message.
    if (!this.#hasSent) call.sendMetadata(new Metadata());
    const { pieces, blocks } = frameBlocks.copy(borrowedParts);
    writePieces(http2Stream, pieces, () => {
      frameBlocks.release(blocks);
      this.#written(bytes);
    });
  }

  release(receivedBytes: number): void {
    this.#inflow.released(receivedBytes);
  }

  close(status: Status): void {
    if (this.#isOver) return;
    this.#ownEnd = status;
    this.#inflow.stop();
    // If the client does not read the remaining messages in time, the server resets the stream to free their memory.
    const { closeFlushMsMax } = this.#parts.listenerLimits;
    if (this.#deadlineAtMs - Date.now() > closeFlushMsMax) this.#resetAfter(closeFlushMsMax);
    this.#parts.call.sendStatus(toGrpcStatus(status, this.#lateStatus && this.#hasSent));
  }

  /** Closes the stream if a message has been incomplete for too long. The listener calls this function regularly. */
  endIfPending(nowMs: number): void {
    const { messageMsMax } = this.#parts.listenerLimits;
    if (!this.#inflow.isReading) this.#receivedBytes.pause(nowMs);
    else if (this.#receivedBytes.incompleteForMs(nowMs) > messageMsMax)
      this.close(statusOf('resource-exhausted', `a message did not arrive completely within ${messageMsMax} ms`));
  }

  /** Passes `status` only to the handler, and not to the client, because the connection is closing. */
  abandon(status: Status): void {
    this.#inflow.stop();
    process.nextTick(() => this.#finish(status));
  }

  get #isOver(): boolean {
    return this.#closed || this.#ownEnd !== undefined;
  }

  #accept(metadata: Metadata): void {
    const { call, method, acceptor } = this.#parts;
    const deadlineAtMs = Number(call.getDeadline());
    this.#lateStatus = wantsLateStatus(metadata);
    this.#parts.onOpen(this);
    this.#setDeadline(deadlineAtMs);
    const incoming = {
      method,
      headers: headersOf(metadata),
      peer: this.#peer,
      identity: this.#parts.identityOf(this.#peer),
      authority: call.getHost(),
      deadlineMs: deadlineAtMs === Infinity ? undefined : Math.max(0, deadlineAtMs - Date.now()),
    };
    try {
      this.#handlers = acceptor(incoming, this);
    } catch (fault) {
      this.close(this.#parts.faults.handlerThrew(fault, { method, peer: incoming.peer }));
    }
    this.#inflow.pull();
  }

  #setDeadline(deadlineAtMs: number): void {
    if (deadlineAtMs === Infinity) return;
    const remainingMs = Math.max(0, deadlineAtMs - Date.now());
    this.#deadlineAtMs = deadlineAtMs;
    this.#deadlineSlackMs = Math.min(deadlineSlackMsMax, remainingMs / 4);
    // grpc-js ends a call at its deadline only if the client has received all sent data. This timer ends the call even
    // if the client has stopped reading.
    this.#setTimer(remainingMs, () => this.#extendDeadline());
  }

  #extendDeadline(): void {
    this.#resetAfter(this.#parts.listenerLimits.closeFlushMsMax);
    const late = statusOf('deadline-exceeded', 'the deadline of the caller has passed');
    if (this.#ownEnd === undefined) this.#parts.call.sendStatus(toGrpcStatus(late, false));
    this.#ownEnd = late;
    this.#inflow.stop();
    this.#notifyClosed(late);
  }

  /** Resets the stream after `delayMs`, even if messages are unsent or incomplete. */
  #resetAfter(delayMs: number): void {
    this.#setTimer(delayMs, () => this.#http2Stream?.close(constants.NGHTTP2_CANCEL));
  }

  #setTimer(delayMs: number, action: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(action, delayMs).unref();
  }

  #written(bytes: number): void {
    this.#parts.unread.onRead(this, bytes, performance.now());
    if (this.#closed) return;
    const creditIsBack = this.#outflow.written(bytes);
    if (creditIsBack && !this.#isOver) this.#guarded((handlers) => handlers.onCredit());
  }

  /**
   * Limits the number of buffered DATA frames. While the handler does not read, Node.js buffers one window of data,
   * with one object per frame. The method wraps `push`, because no event reports these frames.
   */
  #countChunks(stream: ServerHttp2Stream): void {
    let bufferedChunks = 0;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Uint8Array | null) => {
      bufferedChunks += 1;
      if (bufferedChunks === bufferedChunksMax) this.#reset('the caller has sent too many tiny frames');
      return bufferedChunks < bufferedChunksMax || chunk === null ? push(chunk) : false;
    };
    stream.on('data', (chunk: Uint8Array) => {
      if (!this.#isOver) bufferedChunks -= 1;
      this.#arrived(chunk.length);
    });
  }

  #arrived(bytes: number): void {
    if (this.#isOver || this.#receivedBytes.onReceived(bytes, performance.now())) return;
    this.#reset('partly received messages exceed the memory limit');
  }

  cutOff(): void {
    this.#reset('the caller reads too slowly, so unread data has reached the memory limit');
  }

  /**
   * The reset frees the memory immediately. In the client, grpc-js converts the error code of the reset to the status
   * `resource-exhausted`.
   */
  #reset(why: string): void {
    this.#ownEnd ??= statusOf('resource-exhausted', why);
    this.#inflow.stop();
    this.#http2Stream?.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  }

  #received(message: Uint8Array): void {
    this.#receivedBytes.onDelivered(prefixBytes + message.length, performance.now());
    this.#inflow.received(message.length, () => this.#guarded((handlers) => handlers.onMessage(message)));
  }

  #endSeenFromHere(): Status {
    const isLate = Date.now() >= this.#deadlineAtMs - this.#deadlineSlackMs;
    if (isLate) return statusOf('deadline-exceeded', 'the deadline of the caller has passed');
    return this.#ownEnd ?? statusOf('cancelled', 'the caller closed the stream');
  }

  #finish(status: Status): void {
    if (this.#isGone) return;
    this.#isGone = true;
    clearTimeout(this.#timer);
    // If the client does not end its half of the stream in time, the server resets the stream. The reset frees the
    // memory of an incomplete message.
    if (this.#http2Stream?.closed === false) this.#resetAfter(closeGraceMs);
    this.#inflow.stop();
    this.#parts.onGone(this);
    this.#notifyClosed(status);
  }

  #notifyClosed(status: Status): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#guarded((handlers) => handlers.onClose(status));
  }

  #guarded(callHandler: (handlers: StreamHandlers) => void): void {
    if (this.#handlers === undefined) return;
    try {
      callHandler(this.#handlers);
    } catch (fault) {
      const { method, faults } = this.#parts;
      this.close(faults.handlerThrew(fault, { method, peer: this.#peer }));
    }
  }
}

function headersOf(metadata: Metadata): Readonly<Record<string, string>> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(metadata.getMap())) if (typeof value === 'string') headers[name] = value;
  return headers;
}
