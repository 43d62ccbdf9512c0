/**
 * A listener on a grpc-js server. The listener accepts connections with its own code (`connections.ts`). If its address
 * is not a loopback address, the listener requires TLS or the setting `insecureNetworkAllowed`.
 */
import type { Socket } from 'node:net';
import { type ConnectionInjector, Server, ServerCredentials } from '@grpc/grpc-js';
import { hostAndPort } from '../../base/endpoint.ts';
import { FaultError } from '../../base/assert.ts';
import { LimitedWarnings } from '../../ports/event-log.ts';
import type { MetricsPage } from '../../base/metrics.ts';
import type { Result } from '../../base/result.ts';
import { statusOf } from '../../base/status.ts';
import type { Listener, ListenOptions } from '../../ports/stream.ts';
import { GrpcAcceptedStream } from './accepted-stream.ts';
import { ClientConnections } from './connections.ts';
import { UnreadBudget } from './flow-control.ts';
import { HandlerFaults } from './handler-faults.ts';
import { FrameBlocks } from './frames.ts';
import {
  http2ServersOf,
  ignoreFarDeadlines,
  refuseCompression,
  widenConnectionWindow,
  widenStreamWindows,
  type MissingInternal,
} from './internals.ts';
import {
  type GrpcNetworkOptions,
  handshakeLimits,
  httpWindowBytes,
  refuseOpenNetwork,
  serverOptions,
  waitingBytesMax,
} from './options.ts';
import { PeerMemoryBudget } from '../../base/peer-budget.ts';
import { TlsAcceptor } from '../tls.ts';
import { scheduleStreamsFairly } from './stream-scheduler.ts';

export async function listenGrpc(
  options: GrpcNetworkOptions,
  { endpoint, methods, isForNodes = false }: ListenOptions,
): Promise<GrpcListener> {
  refuseOpenNetwork(hostAndPort(endpoint), options);
  const listener = new GrpcListener(options, methods, isForNodes);
  await listener.listen(endpoint);
  return listener;
}

const sweepMs = 500;
/** Error code that the HTTP/2 library reports if a connection does not begin with the HTTP/2 preface. */
const badClientMagic = -903;
/** Maximum total size of the unused memory blocks that the listener keeps for the next messages. */
const spareFrameBytesMax = 8 * 1024 * 1024;

export class GrpcListener implements Listener {
  #endpoint = '';
  readonly #options: GrpcNetworkOptions;
  readonly #server: Server;
  readonly #injector: ConnectionInjector;
  readonly #connections: ClientConnections;
  readonly #tls: TlsAcceptor | undefined;
  readonly #budget: PeerMemoryBudget;
  readonly #unread: UnreadBudget;
  readonly #frameBlocks = new FrameBlocks(spareFrameBytesMax);
  readonly #streams = new Set<GrpcAcceptedStream>();
  readonly #warnings: LimitedWarnings;
  #sweepTimer: NodeJS.Timeout | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: GrpcNetworkOptions, methods: ListenOptions['methods'], isForNodes: boolean) {
    const { listenerTls, listenerLimits, eventLog, plaintextAllowed = false } = options;
    this.#options = options;
    this.#warnings = new LimitedWarnings(eventLog, () => performance.now());
    this.#budget = new PeerMemoryBudget(options.listenerLimits);
    this.#unread = new UnreadBudget(options.listenerLimits.listenerBytesMax / 2);
    this.#server = this.#makeServer(methods);
    this.#expectInternal(widenStreamWindows(this.#server, httpWindowBytes(options.limits)));
    // grpc-js gets the decrypted connection, so it needs no certificates itself.
    this.#injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
    const onReady = (socket: Socket): void => this.#injector.injectConnection(socket);
    this.#tls =
      listenerTls &&
      new TlsAcceptor({
        tls: listenerTls,
        protocols: ['h2'],
        isForNodes,
        ...handshakeLimits(listenerLimits),
        eventLog,
        onSecure: onReady,
        onPlaintext: plaintextAllowed ? onReady : undefined,
      });
    this.#connections = new ClientConnections({
      limits: listenerLimits,
      eventLog,
      onConnection: (socket) => {
        this.#scheduleSweep();
        if (this.#tls === undefined) onReady(socket);
        else this.#tls.accept(socket);
      },
    });
    this.#configureHttp2Servers();
  }

  get endpoint(): string {
    return this.#endpoint;
  }

  async listen(endpoint: string): Promise<void> {
    this.#endpoint = await this.#connections.listen(hostAndPort(endpoint));
  }

  writeMetrics(page: MetricsPage): void {
    const listener = this.#endpoint;
    const { connectionsMax } = this.#options.listenerLimits;
    const { open, rejected } = this.#connections;
    page.writeLimit({ limit: 'connections', listener }, { used: open, max: connectionsMax, reached: rejected.count });
    this.#budget.write(page, listener, 'arriving');
    const { bytes: used, bytesMax: max, cutOffCount: reached } = this.#unread;
    page.writeLimit({ limit: 'unread_bytes', listener }, { used, max, reached });
  }

  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#close(graceMs);
    return this.#closing;
  }

  async #close(graceMs: number): Promise<void> {
    clearTimeout(this.#sweepTimer);
    this.#connections.stopAccepting();
    // `destroy` sends GOAWAY on all sessions, and closes each connection after its last stream.
    this.#injector.destroy();
    const graceTimer = setTimeout(() => {
      for (const stream of this.#streams) stream.abandon(statusOf('unavailable', 'this node stopped listening'));
      this.#connections.closeAll();
    }, graceMs);
    await this.#connections.waitUntilEmpty();
    clearTimeout(graceTimer);
    this.#server.forceShutdown();
  }

  /**
   * Schedules the next check of the time limits and the certificates of all connections. The checks stop when the last
   * connection has closed.
   */
  #scheduleSweep(): void {
    this.#sweepTimer ??= setTimeout(() => {
      this.#sweepTimer = undefined;
      this.#sweep();
      if (this.#connections.open > 0) this.#scheduleSweep();
    }, sweepMs).unref();
  }

  #sweep(): void {
    this.#connections.closeIdle();
    this.#tls?.checkCertificates();
    const nowMs = performance.now();
    for (const stream of this.#streams) stream.endIfPending(nowMs);
  }

  /** Applies settings for which grpc-js has no options. */
  #configureHttp2Servers(): void {
    const inside = http2ServersOf(this.#server);
    this.#expectInternal(inside);
    for (const http2Server of inside.ok ? inside.value : []) {
      refuseCompression(http2Server);
      ignoreFarDeadlines(http2Server);
      scheduleStreamsFairly(http2Server, waitingBytesMax(this.#options.listenerLimits));
      http2Server.on('session', (session) => {
        widenConnectionWindow(session, httpWindowBytes(this.#options.limits));
        session.once('remoteSettings', () => this.#connections.onHandshake(session.socket));
        const { remoteAddress, remotePort } = session.socket;
        session.once('error', ({ errno }: NodeJS.ErrnoException) => {
          if (errno !== badClientMagic) return;
          const peer = `${remoteAddress}:${remotePort}`;
          const why =
            'the client does not use HTTP/2; Kafka clients use the port of kafka.listen, such as 9092; a TLS client needs a port with TLS enabled';
          this.#warnings.emit('wrong-port', 'closing a connection', { peer, why });
        });
      });
    }
  }

  #makeServer(methods: ListenOptions['methods']): Server {
    const faults = new HandlerFaults(this.#options);
    const budget = this.#budget;
    const server = new Server({
      ...serverOptions(this.#options),
      interceptors: [
        ({ path }, call) => {
          const method = path.slice(1);
          const acceptor = methods.get(method);
          if (acceptor === undefined)
            throw new FaultError('grpc-js accepted a call of an unregistered method', { method });
          return new GrpcAcceptedStream({
            method,
            call,
            acceptor,
            limits: this.#options.limits,
            faults,
            listenerLimits: this.#options.listenerLimits,
            budget,
            unread: this.#unread,
            frameBlocks: this.#frameBlocks,
            identityOf: (peer) => this.#tls?.identityOf(peer),
            onOpen: (stream) => {
              this.#streams.add(stream);
              this.#connections.onStreamOpened(stream.peer);
            },
            onGone: (stream) => {
              if (this.#streams.delete(stream)) this.#connections.onStreamClosed(stream.peer);
            },
          });
        },
      ],
    });
    for (const method of methods.keys())
      server.register<Buffer, Buffer>(`/${method}`, () => {}, passThrough, passThrough, 'bidi');
    return server;
  }

  #expectInternal(outcome: Result<unknown, MissingInternal>): void {
    if (outcome.ok) return;
    this.#options.eventLog.emit(
      'warn',
      'this version of grpc-js is not fully supported: streams are slower, and some of their limits are not enforced',
      {
        missing: outcome.problem.field,
      },
    );
  }
}

function passThrough(message: Buffer): Buffer {
  return message;
}
