/**
 * The interface to the network: bidirectional streams with flow control in bytes.
 *
 * A stream transfers messages in order in both directions, like a gRPC call.
 *
 * Flow control: `send` never waits. While `creditBytes` is positive, the sender may send one more message of any
 * allowed size. Without positive credit, the sender must wait for `onCredit`. The sender gets credit back only when the
 * receiver releases the received bytes. A slow receiver therefore uses no more memory than its window (`windowBytes`).
 *
 * Ownership: the bytes of a sent message belong to the stream. The sender must not change these bytes until the reply
 * to the message arrives. The bytes of a received message belong to the handler, which may keep or change them.
 */
import type { Identity } from '../base/identity.ts';
import { statusOf, type Status } from '../base/status.ts';

/**
 * The parts of one message. A sender can pass a header and a large payload as two parts, without copying them into one
 * array.
 */
export type OwnedParts = readonly Uint8Array[];

export interface StreamHandlers {
  /** Until the handler calls `release`, the bytes of the message count toward the limit `windowBytes`. */
  onMessage(ownedMessage: Uint8Array): void;
  /** The credit is positive again, so the handler can send more messages. */
  onCredit(): void;
  /** The client has called `end` and sends no more messages. `onEnd` is called only on the server. */
  onEnd(): void;
  /** The stream calls `onClose` exactly once, after all other handlers. */
  onClose(status: Status): void;
}

interface SharedHalf {
  /**
   * Number of bytes that the handler can still send. The number becomes negative if the handler sends a message that is
   * larger than the remaining credit. After the stream has closed, the number is 0.
   */
  readonly creditBytes: number;
  /** `send` asserts that the credit is positive. If the stream is closed, `send` drops the message without an error. */
  send(ownedParts: OwnedParts): void;
  /** Returns credit to the sender for bytes that the handler has processed. */
  release(receivedBytes: number): void;
}

export interface OpenedStream extends SharedHalf {
  end(): void;
  /**
   * Cancels the stream: the handlers of the client and of the server get `onClose` with `cancelled`. If the client has
   * already received a status from the server, the handlers get that status instead.
   */
  reset(): void;
}

export interface AcceptedStream extends SharedHalf {
  /** Copies the parts before it returns, so the caller can reuse the memory. */
  send(borrowedParts: OwnedParts): void;
  /** Delivers all sent messages, and then closes the stream. */
  close(status: Status): void;
  /**
   * Lowers the maximum size of received messages for a client that has not logged in; `Infinity` removes this limit.
   * The stream closes as soon as a length prefix announces a larger message. This method exists only on streams that
   * buffer incomplete frames (`listenFrames`). For other streams, the handler must itself check the size of complete
   * messages.
   */
  setLoginBytesMax?(bytesMax: number): void;
}

export interface StreamOptions {
  /** Maximum duration of the stream in milliseconds; undefined if the stream has no time limit. */
  readonly deadlineMs: number | undefined;
  /** Headers of the call, with lower-case names and printable ASCII values. */
  readonly headers: Readonly<Record<string, string>>;
}

/** A channel connects when its first stream opens, and connects again after the connection was lost. */
export interface Channel {
  readonly endpoint: string;
  /**
   * `method` has the form `package.Service/Method`. `open` never throws an error: `onClose` reports a failure, for
   * example as `unavailable`.
   */
  open(method: string, options: StreamOptions, handlers: StreamHandlers): OpenedStream;
  /** Ends the open streams with the status `why`. Without `why`, the status is `cancelled`. */
  close(why?: Status): void;
}

export interface IncomingStream {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly peer: string;
  /** The verified identity of the client; undefined if the listener has no TLS. */
  readonly identity: Identity | undefined;
  /** Host and port of the server, exactly as the client specified them. */
  readonly authority: string;
  /** Remaining milliseconds until the deadline of the caller; undefined if the call has no deadline. */
  readonly deadlineMs: number | undefined;
}

export type StreamAcceptor = (incoming: IncomingStream, stream: AcceptedStream) => StreamHandlers;

export interface ListenOptions {
  /** The endpoint on which to listen. If the port is 0, the listener chooses a free port. */
  readonly endpoint: string;
  /** The keys have the form `package.Service/Method`. Calls of other methods fail with `unimplemented`. */
  readonly methods: ReadonlyMap<string, StreamAcceptor>;
  /** If true, the listener closes TLS connections from clients that are not nodes of the cluster. */
  readonly isForNodes?: boolean;
}

export interface FrameListenOptions {
  /** The endpoint on which to listen. If the port is 0, the listener chooses a free port. */
  readonly endpoint: string;
  /** Accepts each connection as a stream with an empty method name and no headers. */
  readonly accept: StreamAcceptor;
}

export interface Listener {
  /** Endpoint of the listener, with the port that it uses. */
  readonly endpoint: string;
  /**
   * Closes the listener, and resolves when all open streams have ended. After `graceMs`, the listener resets the
   * streams that are still open.
   */
  close(graceMs: number): Promise<void>;
}

export interface Network {
  /** Every channel has its own connection, so a large transfer on one channel does not delay other channels. */
  channel(endpoint: string): Channel;
  /** The promise rejects with a FaultError if the listener cannot use the endpoint. */
  listen(options: ListenOptions): Promise<Listener>;
  /**
   * Listens on plain TCP for a protocol with length-prefixed messages, such as the Kafka protocol. Each connection is
   * one stream, and each message of the stream is one frame without its 4-byte length prefix. When the server closes a
   * connection, the status is not sent to the client.
   */
  listenFrames(options: FrameListenOptions): Promise<Listener>;
}

export interface StreamLimits {
  /**
   * Maximum size of a message. If a message is larger, the stream ends with `resource-exhausted` before the receiver
   * buffers the message.
   */
  readonly messageBytesMax: number;
  /**
   * Maximum number of received bytes per stream that the handler has not released yet. The credit of the sender never
   * exceeds this number.
   */
  readonly windowBytes: number;
}

export const streamLimitsDefault: StreamLimits = { messageBytesMax: 8 * 1024 * 1024, windowBytes: 1024 * 1024 };

/** The status of a stream that ends because a message is larger than `messageBytesMax`. */
export function messageTooLarge(bytes: number, messageBytesMax: number): Status {
  return statusOf('resource-exhausted', `a message of ${bytes} bytes exceeds the limit of ${messageBytesMax}`);
}

/**
 * Closes a stream whose call is rejected. If more messages arrive, the returned handlers drop them and release their
 * flow-control credit.
 */
export function refuseStream(stream: AcceptedStream, status: Status): StreamHandlers {
  stream.close(status);
  return { onMessage: (message) => stream.release(message.length), onCredit() {}, onEnd() {}, onClose() {} };
}
