/**
 * A TCP listener for protocols whose messages begin with a 4-byte length, such as the Kafka protocol. The listener
 * stops reading from a connection while too many bytes are waiting for the handler.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { assert, FaultError } from '../base/assert.ts';
import { ClientShares } from '../base/client-shares.ts';
import { formatEndpoint, hostAndPort, type HostAndPort } from '../base/endpoint.ts';
import type { MetricsPage } from '../base/metrics.ts';
import { PeerMemoryBudget } from '../base/peer-budget.ts';
import type { Identity } from '../base/identity.ts';
import { statusOf, statusOk, type Status } from '../base/status.ts';
import { LimitedWarnings } from '../ports/event-log.ts';
import {
  messageTooLarge,
  type AcceptedStream,
  type Listener,
  type OwnedParts,
  type StreamAcceptor,
  type StreamHandlers,
} from '../ports/stream.ts';
import { RejectedConnections } from './grpc/connections.ts';
import {
  clientTooSlow,
  firstCreditBytes,
  ReceivedBytes,
  ReceiveWindow,
  SendWindow,
  UnreadBudget,
  type Closable,
} from './grpc/flow-control.ts';
import { bytesOf, FrameBlocks, lengthPrefix, writePieces } from './grpc/frames.ts';
import { HandlerFaults } from './grpc/handler-faults.ts';
import { handshakeLimits, refuseOpenNetwork, type GrpcNetworkOptions } from './grpc/options.ts';
import { TlsAcceptor } from './tls.ts';

const sweepMs = 1000;
/**
 * After the listener has closed its half of a connection, the client must close the other half within this time.
 * Otherwise, the listener closes the whole connection.
 */
const closeGraceMs = 2000;
const keepaliveMs = 30_000;
/**
 * Maximum size of a frame, as in Kafka (`socket.request.max.bytes`). A frame can contain batches for many partitions,
 * so a frame can be larger than a gRPC message.
 */
const frameBytesMax = 100 * 1024 * 1024;
/**
 * Memory that a connection needs in addition to its largest frame. Node.js reads up to 64 KiB at once, so one read can
 * also contain parts of other frames.
 */
export const otherFramesBytes = 128 * 1024;
/** Maximum total size of the unused memory blocks that the listener keeps for the next frames. */
const spareFrameBytesMax = 8 * 1024 * 1024;

interface ListenerParts {
  readonly options: GrpcNetworkOptions;
  readonly accept: StreamAcceptor;
  readonly faults: HandlerFaults;
  readonly arriving: PeerMemoryBudget;
  readonly unread: UnreadBudget;
  readonly frameBlocks: FrameBlocks;
  readonly frameBytesMax: number;
  readonly warnings: LimitedWarnings;
}

export class FrameListener implements Listener {
  #endpoint = '';
  readonly #parts: ListenerParts;
  readonly #server: Server;
  /** If the host is `localhost`, this server listens on `::1`, because some clients resolve `localhost` to IPv6. */
  readonly #ipv6Server: Server;
  readonly #tls: TlsAcceptor | undefined;
  /** All open connections with their streams. During the TLS handshake, a connection has no stream yet. */
  readonly #connections = new Map<Socket, FrameStream | undefined>();
  readonly #byAddress = new ClientShares();
  readonly #rejected: RejectedConnections;
  #sweepTimer: NodeJS.Timeout | undefined;
  #closing: Promise<void> | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(options: GrpcNetworkOptions, accept: StreamAcceptor) {
    const { listenerLimits, listenerTls, eventLog, plaintextAllowed = false } = options;
    this.#rejected = new RejectedConnections({ eventLog, connectionsMax: listenerLimits.connectionsMax });
    this.#tls =
      listenerTls &&
      new TlsAcceptor({
        tls: listenerTls,
        protocols: [],
        isForNodes: false,
        ...handshakeLimits(listenerLimits),
        eventLog,
        onSecure: (socket, identity, connection) => this.#start({ socket, connection, identity }),
        onPlaintext: plaintextAllowed
          ? (connection) => this.#start({ socket: connection, connection, identity: undefined })
          : undefined,
      });
    this.#parts = {
      options,
      accept,
      faults: new HandlerFaults(options),
      arriving: new PeerMemoryBudget(listenerLimits),
      unread: new UnreadBudget(listenerLimits.listenerBytesMax / 2),
      frameBlocks: new FrameBlocks(spareFrameBytesMax, lengthPrefix),
      frameBytesMax: Math.min(frameBytesMax, listenerLimits.connectionBytesMax - otherFramesBytes),
      warnings: new LimitedWarnings(eventLog, () => performance.now()),
    };
    // A client can end its half of the connection and still receive the responses to its requests.
    const settings = { noDelay: true, keepAlive: true, keepAliveInitialDelay: keepaliveMs, allowHalfOpen: true };
    this.#server = createServer(settings, (socket) => this.#accept(socket));
    this.#ipv6Server = createServer(settings, (socket) => this.#accept(socket));
  }

  get endpoint(): string {
    return this.#endpoint;
  }

  async listen(endpoint: string): Promise<void> {
    const { host, port } = hostAndPort(endpoint);
    refuseOpenNetwork({ host, port }, this.#parts.options);
    const isLocalhost = host === 'localhost';
    await startListening(this.#server, { host: isLocalhost ? '127.0.0.1' : host, port });
    const address = this.#server.address();
    const usedPort = typeof address === 'object' && address !== null ? address.port : port;
    if (isLocalhost)
      await startListening(this.#ipv6Server, { host: '::1', port: usedPort }).catch((fault: unknown) => {
        // If the machine does not support IPv6, the listener uses only 127.0.0.1.
        if (!isPortInUse(fault)) return;
        this.#server.close();
        throw fault;
      });
    this.#endpoint = formatEndpoint({ host, port: usedPort });
  }

  writeMetrics(page: MetricsPage): void {
    const listener = this.#endpoint;
    const { options, arriving, unread } = this.#parts;
    const { connectionsMax } = options.listenerLimits;
    const connections = { used: this.#connections.size, max: connectionsMax, reached: this.#rejected.count };
    page.writeLimit({ limit: 'connections', listener }, connections);
    arriving.write(page, listener, 'arriving');
    const { bytes: used, bytesMax: max, cutOffCount: reached } = unread;
    page.writeLimit({ limit: 'unread_bytes', listener }, { used, max, reached });
  }

  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#close(graceMs);
    return this.#closing;
  }

  async #close(graceMs: number): Promise<void> {
    this.#server.close();
    this.#ipv6Server.close();
    for (const [socket, stream] of this.#connections) if (stream === undefined) socket.destroy();
    if (this.#connections.size > 0) {
      const graceTimer = setTimeout(() => {
        const stopped = statusOf('unavailable', 'this node stopped listening');
        for (const stream of this.#connections.values()) stream?.cutOff(stopped);
      }, graceMs);
      await new Promise<void>((resolve) => (this.#onEmpty = resolve));
      clearTimeout(graceTimer);
    }
    clearTimeout(this.#sweepTimer);
  }

  #accept(connection: Socket): void {
    const address = connection.remoteAddress ?? '';
    const free = this.#parts.options.listenerLimits.connectionsMax - this.#connections.size;
    if (!this.#byAddress.hasRoomForAddress(address, free)) return this.#rejected.reject(connection);
    this.#byAddress.take(address, 1);
    this.#connections.set(connection, undefined);
    connection.on('close', () => {
      this.#byAddress.release(address, 1);
      this.#connections.delete(connection);
      if (this.#connections.size === 0) this.#onEmpty?.();
    });
    this.#scheduleSweep();
    if (this.#tls === undefined) this.#start({ socket: connection, connection, identity: undefined });
    else this.#tls.accept(connection);
  }

  #start(client: FrameClient): void {
    const stream = new FrameStream(client, this.#parts);
    this.#connections.set(client.connection, stream);
    stream.start();
  }

  /**
   * Schedules the next check of the time limits and the certificates of all connections. The checks stop when the last
   * connection has closed.
   */
  #scheduleSweep(): void {
    this.#sweepTimer ??= setTimeout(() => {
      this.#sweepTimer = undefined;
      const nowMs = performance.now();
      for (const stream of this.#connections.values()) stream?.checkTimeLimits(nowMs);
      this.#tls?.checkCertificates();
      if (this.#connections.size > 0) this.#scheduleSweep();
    }, sweepMs).unref();
  }
}

function startListening(server: Server, address: HostAndPort): Promise<void> {
  return new Promise((resolve, reject) => {
    const endpoint = formatEndpoint(address);
    server.once('error', (cause) => reject(new FaultError('cannot listen on the endpoint', { endpoint }, cause)));
    server.listen(address, resolve);
  });
}

function isPortInUse(fault: unknown): boolean {
  return fault instanceof FaultError && (fault.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE';
}

interface FrameClient {
  /** The TLS socket. If the listener has no TLS, this is the TCP connection. */
  readonly socket: Socket;
  readonly connection: Socket;
  readonly identity: Identity | undefined;
}

class FrameStream implements AcceptedStream, Closable {
  readonly #socket: Socket;
  readonly #connection: Socket;
  readonly #identity: Identity | undefined;
  readonly #parts: ListenerParts;
  /** Address of the client. The stream stores the address, because a closed socket has no address. */
  readonly #peer: string;
  readonly #reader: FrameReader;
  readonly #inflow: ReceiveWindow;
  readonly #outflow: SendWindow;
  readonly #receivedBytes: ReceivedBytes;
  #handlers: StreamHandlers | undefined;
  #activeAtMs = performance.now();
  #hasEnded = false;
  /** The status with which this node has closed the stream. A closed stream neither sends nor delivers frames. */
  #ownEnd: Status | undefined;
  #isGone = false;
  #timer: NodeJS.Timeout | undefined;

  constructor({ socket, connection, identity }: FrameClient, parts: ListenerParts) {
    const { limits } = parts.options;
    this.#socket = socket;
    this.#connection = connection;
    this.#identity = identity;
    this.#parts = parts;
    this.#peer = formatEndpoint({ host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 });
    this.#reader = new FrameReader(parts.frameBytesMax);
    this.#inflow = new ReceiveWindow(limits.windowBytes, () => this.#readNext());
    this.#outflow = new SendWindow(limits.windowBytes, firstCreditBytes);
    this.#receivedBytes = new ReceivedBytes(parts.arriving, this.#peer);
  }

  start(): void {
    const socket = this.#socket;
    const { localAddress: host = '', localPort: port = 0 } = socket;
    socket.on('data', (chunk) => this.#onData(chunk));
    socket.on('end', () => this.#onPeerEnd());
    // This handler does nothing, because the socket emits `close` after every error.
    socket.on('error', () => {});
    socket.on('close', () => this.#onSocketClosed());
    socket.pause();
    const authority = formatEndpoint({ host, port });
    try {
      this.#handlers = this.#parts.accept(
        {
          method: '',
          headers: {},
          peer: this.#peer,
          identity: this.#identity,
          authority,
          deadlineMs: undefined,
        },
        this,
      );
    } catch (fault) {
      this.close(this.#parts.faults.handlerThrew(fault, this.#facts));
    }
    this.#inflow.pull();
  }

  get creditBytes(): number {
    return this.#isOver ? 0 : this.#outflow.creditBytes;
  }

  send(borrowedParts: OwnedParts): void {
    if (this.#isOver) return;
    assert(this.#outflow.creditBytes > 0, 'a message must not be sent without flow-control credit', {
      peer: this.#peer,
    });
    const { unread, frameBlocks, frameBytesMax: max } = this.#parts;
    const bytes = bytesOf(borrowedParts);
    if (bytes > max) return this.close(messageTooLarge(bytes, max));
    this.#outflow.sent(bytes);
    unread.onSent(this, bytes, performance.now());
    const { pieces, blocks } = frameBlocks.copy(borrowedParts);
    writePieces(this.#socket, pieces, () => {
      frameBlocks.release(blocks);
      this.#onWritten(bytes);
    });
  }

  release(receivedBytes: number): void {
    this.#inflow.released(receivedBytes);
  }

  close(status: Status): void {
    if (this.#isOver) return;
    this.#ownEnd = status;
    this.#inflow.stop();
    // After this call, the socket sends the remaining frames and then closes this half of the connection.
    this.#socket.end(() => this.#destroyAfter(closeGraceMs));
    this.#destroyAfter(this.#parts.options.listenerLimits.closeFlushMsMax);
    // The listener must read the remaining bytes from the client. Otherwise, the system would reset the connection, and
    // the client could lose responses.
    this.#socket.resume();
  }

  setLoginBytesMax(bytesMax: number): void {
    this.#reader.frameBytesMax = Math.min(bytesMax, this.#parts.frameBytesMax);
  }

  cutOff(status = clientTooSlow): void {
    this.#ownEnd ??= status;
    this.#inflow.stop();
    // The reset of the connection tells the client that responses may be missing.
    this.#connection.resetAndDestroy();
  }

  checkTimeLimits(nowMs: number): void {
    const { messageMsMax, connectionIdleMsMax } = this.#parts.options.listenerLimits;
    if (!this.#inflow.isReading) this.#receivedBytes.pause(nowMs);
    else if (this.#receivedBytes.incompleteForMs(nowMs) > messageMsMax)
      this.#refuse('incomplete', `a message did not arrive completely within ${messageMsMax} ms`);
    if (nowMs - this.#activeAtMs > connectionIdleMsMax) this.close(statusOk);
  }

  get #isOver(): boolean {
    return this.#isGone || this.#ownEnd !== undefined;
  }

  get #facts(): { readonly method: string; readonly peer: string } {
    return { method: 'the connection', peer: this.#peer };
  }

  #onData(chunk: Buffer): void {
    if (this.#isOver) return;
    const nowMs = performance.now();
    this.#activeAtMs = nowMs;
    if (!this.#receivedBytes.onReceived(chunk.length, nowMs))
      return this.cutOff(statusOf('resource-exhausted', 'partly received messages exceed the memory limit'));
    this.#reader.add(chunk);
    if (this.#inflow.isReading) this.#readNext();
    if (!this.#inflow.isReading) this.#socket.pause();
  }

  #readNext(): void {
    const frame = this.#reader.next();
    if (frame === 'too-large') {
      const { refusedBytes, frameBytesMax: max } = this.#reader;
      const wrongPort = wrongPortText(refusedBytes);
      if (wrongPort !== undefined) return this.#refuse('wrong-port', wrongPort);
      const limit = max < this.#parts.frameBytesMax ? 'before the login' : '(limits.connection_memory)';
      const sizes = `${refusedBytes} bytes, and the limit is ${max} ${limit}`;
      return this.#refuse(
        'too-large',
        `the length of a message is ${sizes}; check that the client uses the Kafka protocol`,
      );
    }
    if (frame === undefined) {
      if (this.#socket.isPaused()) this.#socket.resume();
      return;
    }
    this.#receivedBytes.onDelivered(lengthPrefix.bytes + frame.length, performance.now());
    this.#inflow.received(frame.length, () => this.#guarded((handlers) => handlers.onMessage(frame)));
  }

  #refuse(reason: 'incomplete' | 'too-large' | 'wrong-port', why: string): void {
    this.#parts.warnings.emit(reason, 'closing a connection', { peer: this.#peer, why });
    this.close(statusOf('resource-exhausted', why));
  }

  /**
   * Tells the handler that the client has finished sending. The handler already has all complete frames, because the
   * socket emits `end` only after all bytes were read.
   */
  #onPeerEnd(): void {
    if (this.#isOver || this.#hasEnded) return;
    this.#hasEnded = true;
    this.#guarded((handlers) => handlers.onEnd());
  }

  #onWritten(bytes: number): void {
    this.#activeAtMs = performance.now();
    this.#parts.unread.onRead(this, bytes, this.#activeAtMs);
    const creditIsBack = this.#outflow.written(bytes);
    if (creditIsBack && !this.#isOver) this.#guarded((handlers) => handlers.onCredit());
  }

  #onSocketClosed(): void {
    clearTimeout(this.#timer);
    this.#isGone = true;
    this.#inflow.stop();
    this.#parts.unread.remove(this);
    this.#receivedBytes.close();
    const status = this.#ownEnd ?? statusOf('cancelled', 'the client closed the connection');
    this.#guarded((handlers) => handlers.onClose(status));
  }

  #destroyAfter(delayMs: number): void {
    clearTimeout(this.#timer);
    if (!this.#isGone) this.#timer = setTimeout(() => this.#socket.destroy(), delayMs).unref();
  }

  #guarded(callHandler: (handlers: StreamHandlers) => void): void {
    if (this.#handlers === undefined) return;
    try {
      callHandler(this.#handlers);
    } catch (fault) {
      this.close(this.#parts.faults.handlerThrew(fault, this.#facts));
    }
  }
}

/**
 * Returns an error message if the client uses HTTP or TLS instead of the Kafka protocol. `lengthBytes` contains the
 * first four bytes from the client. In the Kafka protocol, these bytes are the length of the first message.
 */
function wrongPortText(lengthBytes: number): string | undefined {
  const first = Buffer.alloc(lengthPrefix.bytes);
  first.writeUInt32BE(lengthBytes);
  if (['PRI ', 'GET ', 'POST'].includes(first.toString('latin1')))
    return 'the client uses HTTP, but this port is for Kafka clients; gRPC clients use the port of api.listen, such as 7091';
  // A TLS connection begins with a handshake record (22) of version 3.
  if (first[0] === 22 && first[1] === 3)
    return 'the client uses TLS, but this port does not; disable TLS in the client';
  return undefined;
}

const noBytes: Buffer = Buffer.alloc(0);
const frameMemoryMin = 64 * 1024;
/**
 * The buffer for an incomplete frame is at most this many times the size of the bytes received so far. Without this
 * limit, a client could send only the length of a large frame, and the listener would allocate memory for the whole
 * frame.
 */
const frameMemoryFactor = 4;

export class FrameReader {
  frameBytesMax: number;
  #chunk = noBytes;
  #at = 0;
  #prefixBytes = 0;
  #frameBytes = 0;
  /** Buffer for a frame that arrives in several chunks. The first `#filledBytes` bytes of the frame have arrived. */
  #frame = noBytes;
  #filledBytes = 0;

  constructor(frameBytesMax: number) {
    this.frameBytesMax = frameBytesMax;
  }

  /** Length of a frame that `next` has rejected because it is too large. */
  get refusedBytes(): number {
    return this.#frameBytes;
  }

  /**
   * Adds received bytes. Before this call, the caller must call `next` until the previous chunk has no more complete
   * frames.
   */
  add(ownedChunk: Buffer): void {
    assert(this.#at === this.#chunk.length, 'a connection must deliver all complete frames before it reads more bytes');
    this.#chunk = ownedChunk;
    this.#at = 0;
  }

  /** Returns the next frame, or undefined if the frame has not arrived completely. */
  next(): Uint8Array | 'too-large' | undefined {
    for (; this.#prefixBytes < lengthPrefix.bytes; this.#prefixBytes += 1) {
      const byte = this.#chunk[this.#at];
      if (byte === undefined) return this.#needMore();
      this.#at += 1;
      this.#frameBytes = this.#frameBytes * 256 + byte;
    }
    if (this.#frameBytes > this.frameBytesMax) return 'too-large';
    const missingBytes = this.#frameBytes - this.#filledBytes;
    const isComplete = this.#chunk.length - this.#at >= missingBytes;
    const end = isComplete ? this.#at + missingBytes : this.#chunk.length;
    const piece = this.#chunk.subarray(this.#at, end);
    this.#at = end;
    if (!isComplete) {
      this.#append(piece);
      return this.#needMore();
    }
    const frame = this.#filledBytes === 0 ? this.#ownFrame(piece) : this.#append(piece);
    this.#prefixBytes = 0;
    this.#frameBytes = 0;
    this.#frame = noBytes;
    this.#filledBytes = 0;
    return frame;
  }

  /**
   * Copies a small frame out of its chunk. Without the copy, a reference to the frame would keep the whole chunk in
   * memory.
   */
  #ownFrame(piece: Buffer): Uint8Array {
    return 2 * piece.length >= this.#chunk.length ? piece : Buffer.from(piece);
  }

  #append(piece: Buffer): Uint8Array {
    const filledBytes = this.#filledBytes + piece.length;
    if (filledBytes > this.#frame.length) {
      const memoryBytes = Math.max(frameMemoryMin, frameMemoryFactor * filledBytes);
      const grown = Buffer.allocUnsafeSlow(Math.min(this.#frameBytes, memoryBytes));
      grown.set(this.#frame.subarray(0, this.#filledBytes));
      this.#frame = grown;
    }
    this.#frame.set(piece, this.#filledBytes);
    this.#filledBytes = filledBytes;
    return this.#frame;
  }

  #needMore(): undefined {
    this.#chunk = noBytes;
    this.#at = 0;
    return undefined;
  }
}
