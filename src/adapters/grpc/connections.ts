/**
 * Accepts, counts and limits the connections of one listener. grpc-js has no limit for the number of connections or for
 * the duration of the HTTP/2 handshake.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { ClientShares } from '../../base/client-shares.ts';
import { formatEndpoint, type HostAndPort } from '../../base/endpoint.ts';
import { FaultError } from '../../base/assert.ts';
import { LimitedWarnings, type EventLog } from '../../ports/event-log.ts';
import type { ListenerLimits } from './options.ts';

export interface ConnectionsOptions {
  readonly limits: Pick<ListenerLimits, 'connectionsMax' | 'handshakeMsMax' | 'connectionIdleMsMax'>;
  readonly eventLog: EventLog;
  readonly onConnection: (socket: Socket) => void;
}

interface Connection {
  readonly socket: Socket;
  readonly address: string;
  readonly handshakeTimer: NodeJS.Timeout;
  greeted: boolean;
  openStreams: number;
  idleSinceMs: number;
}

/**
 * After grpc-js has asked the client to close an idle connection, the client must do so within this time. Otherwise,
 * the listener closes the connection.
 */
const closeGraceMs = 2000;

export class RejectedConnections {
  readonly #connectionsMax: number;
  readonly #warnings: LimitedWarnings;
  count = 0;

  constructor({ eventLog, connectionsMax }: { readonly eventLog: EventLog; readonly connectionsMax: number }) {
    this.#connectionsMax = connectionsMax;
    this.#warnings = new LimitedWarnings(eventLog, () => performance.now());
  }

  reject(socket: Socket): void {
    const listener = formatEndpoint({ host: socket.localAddress ?? '', port: socket.localPort ?? 0 });
    socket.destroy();
    this.count += 1;
    const sentence = 'rejecting connections: too many connections are open, in total or from one client address';
    this.#warnings.emit('limit', sentence, { listener, connectionsMax: this.#connectionsMax });
  }
}

export class ClientConnections {
  readonly #options: ConnectionsOptions;
  readonly #connections = new Map<string, Connection>();
  readonly #byAddress = new ClientShares();
  readonly #server: Server;
  readonly rejected: RejectedConnections;
  #onEmpty: (() => void) | undefined;

  constructor(options: ConnectionsOptions) {
    this.#options = options;
    const { eventLog, limits } = options;
    this.rejected = new RejectedConnections({ eventLog, connectionsMax: limits.connectionsMax });
    this.#server = createServer({ noDelay: true }, (socket) => this.accept(socket));
  }

  get open(): number {
    return this.#connections.size;
  }

  /** Resolves to the endpoint, which contains the port number that the listener actually uses. */
  listen({ host, port }: HostAndPort): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', (error) => {
        reject(new FaultError('cannot listen on the endpoint', { endpoint: formatEndpoint({ host, port }) }, error));
      });
      this.#server.listen({ host, port }, () => {
        const address = this.#server.address();
        const picked = typeof address === 'object' && address !== null ? address.port : port;
        resolve(formatEndpoint({ host, port: picked }));
      });
    });
  }

  /** Called when the client has sent its HTTP/2 settings, or its first HTTP/1.1 request. */
  onHandshake({ remoteAddress, remotePort }: Pick<Socket, 'remoteAddress' | 'remotePort'>): void {
    const connection = this.#connections.get(keyOf(remoteAddress, remotePort));
    if (connection === undefined) return;
    connection.greeted = true;
    clearTimeout(connection.handshakeTimer);
  }

  onStreamOpened(peer: string): void {
    const connection = this.#connections.get(peer);
    if (connection !== undefined) connection.openStreams += 1;
  }

  onStreamClosed(peer: string): void {
    const connection = this.#connections.get(peer);
    if (connection === undefined) return;
    connection.openStreams -= 1;
    if (connection.openStreams === 0) connection.idleSinceMs = performance.now();
  }

  stopAccepting(): void {
    this.#server.close();
    for (const { socket, greeted } of this.#connections.values()) if (!greeted) socket.destroy();
  }

  closeAll(): void {
    for (const { socket } of this.#connections.values()) socket.destroy();
  }

  /**
   * Resolves when the last connection has closed. The caller must call this method only once, after `stopAccepting`.
   */
  waitUntilEmpty(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#connections.size === 0) resolve();
      else this.#onEmpty = resolve;
    });
  }

  /**
   * Returns true if a client at this address can open another connection. If the connection limit is reached, the
   * method makes room: it closes the connection that has been idle longest.
   */
  #makeRoomFor(address: string): boolean {
    const free = this.#options.limits.connectionsMax - this.#connections.size;
    if (this.#byAddress.hasRoomForAddress(address, free)) return true;
    if (free > 0) return false;
    let idle: [key: string, connection: Connection] | undefined;
    for (const entry of this.#connections)
      if (entry[1].openStreams === 0 && entry[1].idleSinceMs < (idle?.[1].idleSinceMs ?? Infinity)) idle = entry;
    if (idle === undefined) return false;
    const [key, { socket }] = idle;
    this.#remove(key);
    this.rejected.reject(socket);
    return true;
  }

  #remove(key: string): void {
    const connection = this.#connections.get(key);
    if (connection === undefined) return;
    clearTimeout(connection.handshakeTimer);
    this.#connections.delete(key);
    this.#byAddress.release(connection.address, 1);
  }

  accept(socket: Socket): void {
    const address = socket.remoteAddress ?? '';
    const key = keyOf(socket.remoteAddress, socket.remotePort);
    // If the listener has several addresses, a client can open two connections from the same address and port. The
    // listener then rejects the second connection.
    if (this.#connections.has(key)) {
      socket.destroy();
      return;
    }
    if (!this.#makeRoomFor(address)) {
      this.rejected.reject(socket);
      return;
    }
    const handshakeTimer = setTimeout(() => socket.destroy(), this.#options.limits.handshakeMsMax).unref();
    this.#byAddress.take(address, 1);
    this.#connections.set(key, {
      socket,
      address,
      handshakeTimer,
      greeted: false,
      openStreams: 0,
      idleSinceMs: performance.now(),
    });
    // This handler does nothing, because the socket emits `close` after every error.
    socket.on('error', () => {});
    socket.on('close', () => {
      if (this.#connections.get(key)?.socket === socket) this.#remove(key);
      if (this.#connections.size === 0) this.#onEmpty?.();
    });
    this.#options.onConnection(socket);
  }

  /**
   * Closes idle connections that grpc-js does not close. In HTTP/2, a stream exists even while its headers are
   * incomplete. So if a client sends headers slowly, grpc-js never treats the connection as idle.
   */
  closeIdle(): void {
    const idleBeforeMs = performance.now() - this.#options.limits.connectionIdleMsMax - closeGraceMs;
    for (const { socket, openStreams, idleSinceMs } of this.#connections.values())
      if (openStreams === 0 && idleSinceMs < idleBeforeMs) socket.destroy();
  }
}

/** Returns the address in the format that `getPeer` of grpc-js uses. */
function keyOf(address: string | undefined, port: number | undefined): string {
  return `${address}:${port}`;
}
