/**
 * Fixtures that run the stream suite on connections with frames (`Network.listenFrames`), and a TCP client for them.
 */
import { connect, Socket } from 'node:net';
import { connect as connectTls, createSecureContext } from 'node:tls';
import { FrameReader, otherFramesBytes } from '../../src/adapters/frame-listener.ts';
import { ReceiveWindow, SendWindow } from '../../src/adapters/grpc/flow-control.ts';
import { grpcNetwork } from '../../src/adapters/grpc/network.ts';
import { bytesOf, lengthPrefix } from '../../src/adapters/grpc/frames.ts';
import { assert } from '../../src/base/assert.ts';
import { hostAndPort } from '../../src/base/endpoint.ts';
import { statusOf, statusOk, type Status } from '../../src/base/status.ts';
import type { Channel, Network, OpenedStream, OwnedParts, StreamHandlers } from '../../src/ports/stream.ts';
import { pemOptions } from '../../src/adapters/tls.ts';
import type { GrpcNetworkOptions } from '../../src/adapters/grpc/options.ts';
import { conformanceNetworkOptions, grpcFixture, tlsNetworkOptions } from './stream-grpc-fixture.ts';
import { conformanceLimits, type StreamFixture } from './stream-harness.ts';

/** Replaces the listener of a network by its listener for frames, which has one acceptor for all connections. */
export function withFrames(network: Network, channel = (endpoint: string) => network.channel(endpoint)): Network {
  return {
    channel,
    listenFrames: (options) => network.listenFrames(options),
    listen({ endpoint, methods }) {
      const accept = [...methods.values()].at(-1);
      if (accept === undefined) throw new Error('the suite always has an acceptor');
      return network.listenFrames({ endpoint, accept });
    },
  };
}

/** The memory of a connection limits the size of a frame. */
function withFrameLimit(options: GrpcNetworkOptions): GrpcNetworkOptions {
  const connectionBytesMax = conformanceLimits.messageBytesMax + otherFramesBytes;
  return { ...options, listenerLimits: { ...options.listenerLimits, connectionBytesMax } };
}

export async function tcpFramesFixture(): Promise<StreamFixture> {
  const network = withFrames(
    grpcNetwork(withFrameLimit(conformanceNetworkOptions)),
    (endpoint) => new TcpFrameChannel(endpoint),
  );
  // The system stores some megabytes for each connection.
  return { ...(await grpcFixture()), network: () => network, transportBytesMax: 16 * 1024 * 1024 };
}

export async function tlsFramesFixture(): Promise<StreamFixture> {
  const options = withFrameLimit(tlsNetworkOptions());
  const { ca, identity } = options.channelTls ?? {};
  const secureContext = createSecureContext(pemOptions({ ca, key: identity?.key, cert: identity?.cert }));
  const secure = (socket: Socket): Socket => connectTls({ socket, secureContext, host: '127.0.0.1' });
  const network = withFrames(grpcNetwork(options), (endpoint) => new TcpFrameChannel(endpoint, secure));
  return { ...(await grpcFixture()), network: () => network, transportBytesMax: 16 * 1024 * 1024 };
}

export class TcpFrameChannel implements Channel {
  readonly endpoint: string;
  readonly #secure: (socket: Socket) => Socket;
  readonly #open = new Set<TcpFrameStream>();
  #isClosed = false;

  constructor(endpoint: string, secure = (socket: Socket) => socket) {
    this.endpoint = endpoint;
    this.#secure = secure;
  }

  open(_method: string, _options: unknown, handlers: StreamHandlers): OpenedStream {
    const socket = this.#isClosed ? new Socket() : connect({ ...hostAndPort(this.endpoint), noDelay: true });
    const sockets = { connection: socket, socket: this.#isClosed ? socket : this.#secure(socket) };
    const stream = new TcpFrameStream(sockets, handlers, () => this.#open.delete(stream));
    this.#open.add(stream);
    if (this.#isClosed) stream.reset(statusOf('unavailable', 'the channel is closed'));
    return stream;
  }

  close(why?: Status): void {
    this.#isClosed = true;
    for (const stream of this.#open) stream.reset(why);
  }
}

class TcpFrameStream implements OpenedStream {
  readonly #socket: Socket;
  readonly #connection: Socket;
  readonly #reader = new FrameReader(conformanceLimits.messageBytesMax);
  readonly #inflow: ReceiveWindow;
  readonly #outflow = new SendWindow(conformanceLimits.windowBytes);
  readonly #handlers: StreamHandlers;
  #hasEnded = false;
  #ownEnd: Status | undefined;
  #failure: Status | undefined;

  constructor(
    { socket, connection }: { readonly socket: Socket; readonly connection: Socket },
    handlers: StreamHandlers,
    onGone: () => void,
  ) {
    this.#connection = connection;
    this.#handlers = handlers;
    this.#socket = socket;
    this.#inflow = new ReceiveWindow(conformanceLimits.windowBytes, () => this.#readNext());
    this.#socket.on('data', (chunk) => {
      this.#reader.add(chunk);
      if (this.#inflow.isReading) this.#readNext();
      if (!this.#inflow.isReading) this.#socket.pause();
    });
    this.#socket.on('error', (error) => {
      this.#failure = statusOf('unavailable', error.message);
    });
    this.#socket.on('close', () => {
      this.#inflow.stop();
      onGone();
      const status = this.#ownEnd ?? this.#failure ?? statusOk;
      this.#ownEnd = status;
      handlers.onClose(status);
    });
    this.#inflow.pull();
  }

  get creditBytes(): number {
    return this.#ownEnd === undefined ? this.#outflow.creditBytes : 0;
  }

  send(ownedParts: OwnedParts): void {
    if (this.#ownEnd !== undefined) return;
    assert(!this.#hasEnded, 'no message may follow after the opener has ended its direction');
    assert(this.#outflow.creditBytes > 0, 'a message must not be sent without flow-control credit');
    const bytes = bytesOf(ownedParts);
    const prefix = Buffer.alloc(lengthPrefix.bytes);
    lengthPrefix.write(prefix, 0, bytes);
    this.#outflow.sent(bytes);
    this.#socket.write(Buffer.concat([prefix, ...ownedParts]), (error) => {
      if ((error ?? undefined) !== undefined || this.#ownEnd !== undefined) return;
      if (this.#outflow.written(bytes)) this.#handlers.onCredit();
    });
  }

  release(receivedBytes: number): void {
    this.#inflow.released(receivedBytes);
  }

  end(): void {
    this.#hasEnded = true;
    this.#socket.end();
  }

  reset(why = statusOf('cancelled', 'reset by the opener')): void {
    if (this.#ownEnd !== undefined) return;
    this.#ownEnd = why;
    this.#inflow.stop();
    this.#connection.resetAndDestroy();
  }

  #readNext(): void {
    const frame = this.#reader.next();
    if (frame === 'too-large') return this.reset(statusOf('resource-exhausted', 'the message is too large'));
    if (frame !== undefined) this.#inflow.received(frame.length, () => this.#handlers.onMessage(frame));
    else if (this.#socket.isPaused()) this.#socket.resume();
  }
}
