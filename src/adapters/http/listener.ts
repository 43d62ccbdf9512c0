/**
 * The HTTP port of a node. It serves the monitoring pages, the web console, and the public API as JSON. On loopback
 * addresses, the port has no TLS.
 */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { hostAndPort, isLoopback } from '../../base/endpoint.ts';
import type { Identity } from '../../base/identity.ts';
import type { MetricsPage } from '../../base/metrics.ts';
import type { EventLog } from '../../ports/event-log.ts';
import { ClientConnections } from '../grpc/connections.ts';
import { handshakeLimits } from '../grpc/options.ts';
import { HandlerFaults } from '../grpc/handler-faults.ts';
import { TlsAcceptor, type ListenerTls } from '../tls.ts';
import { ConsoleFiles } from './console-files.ts';
import type { HttpApi, HttpCall, JsonApi } from './json-api.ts';

export interface HttpPage {
  readonly status: 200 | 401 | 403 | 404 | 503;
  readonly contentType: string;
  readonly text: string;
}

interface HttpSecurity {
  readonly tls: ListenerTls;
  /** Pages that need no client certificate, such as the page for health checks. */
  readonly publicPaths: readonly string[];
  /** Decides whether a client with a certificate can read the pages that are not in `publicPaths`. */
  readonly mayRead: (identity: Identity) => boolean;
  /** If true, the port also accepts clients without TLS. These clients have full access. */
  readonly plaintextAllowed?: boolean;
}

export interface HttpListenOptions {
  readonly endpoint: string;
  readonly connectionsMax: number;
  readonly eventLog: EventLog;
  readonly pages: Readonly<Record<string, () => HttpPage>>;
  /** Certificates and access rules of the port; undefined if the node has no certificates. */
  readonly security: HttpSecurity | undefined;
  /** The public API as JSON; undefined if the port serves only `pages`. */
  readonly api?: HttpApi;
  /** Folder of the web console. The folder is missing if this build has no console. */
  readonly consoleFolder?: URL;
  /** The prefix of the commands that the console shows: `odradek` or `npx odradek`. */
  readonly commandName?: string;
}

const handshakeMsMax = 10_000;
const connectionIdleMsMax = 60_000;
/** A client must read a page or a file within this time. */
const pageMsMax = 60_000;
const sliceBytes = 2048;
const unreadChunksMax = 1024;
const sweepMs = 1_000;
/**
 * The node can respond before it has received the complete request. In that case, the client must send the rest within
 * this time. Otherwise, the node closes the connection.
 */
const closeGraceMs = 2_000;

export class HttpListener {
  #endpoint = '';
  readonly #options: HttpListenOptions;
  /**
   * By default, Node.js itself answers requests that have no `host` header, and requests that have an `expect` header.
   * Such requests would bypass the limit in `#serveInTurn`.
   */
  readonly #server = createServer({ keepAliveTimeout: connectionIdleMsMax, requireHostHeader: false })
    .on('request', (request, response) => this.#serveInTurn(limitUnreadChunks(request), response))
    .on('checkExpectation', (request) => request.socket.destroy());
  readonly #connections: ClientConnections;
  /** Accepts the TLS connections. The acceptor is undefined on loopback addresses and on nodes without certificates. */
  readonly #tls: TlsAcceptor | undefined;
  readonly #console: ConsoleFiles | undefined;
  /** Connections with a waiting request. The request waits until the previous response is complete. */
  readonly #waiting = new WeakSet<Socket>();
  #api: Promise<JsonApi> | undefined;
  #sweepTimer: NodeJS.Timeout | undefined;

  constructor(options: HttpListenOptions) {
    const { endpoint, security, eventLog, connectionsMax, consoleFolder, commandName, api } = options;
    this.#options = options;
    this.#console =
      consoleFolder &&
      new ConsoleFiles(consoleFolder, { 'read-only-reason': api?.readOnlyReason, 'command-name': commandName });
    const onReady = (socket: Socket): void => {
      this.#server.emit('connection', socket);
      parseInSlices(socket);
    };
    this.#tls =
      security === undefined || isLoopback(hostAndPort(endpoint))
        ? undefined
        : new TlsAcceptor({
            tls: security.tls,
            protocols: [],
            isForNodes: false,
            ...handshakeLimits({ connectionsMax, handshakeMsMax }),
            eventLog,
            onSecure: onReady,
            onPlaintext: security.plaintextAllowed === true ? onReady : undefined,
          });
    this.#connections = new ClientConnections({
      limits: { connectionsMax, handshakeMsMax, connectionIdleMsMax },
      eventLog,
      onConnection: (socket) => {
        this.#scheduleSweep();
        if (this.#tls === undefined) onReady(socket);
        else this.#tls.accept(socket);
      },
    });
  }

  /** The endpoint on which the port is open. If the configured port is 0, the system has chosen the port number. */
  get endpoint(): string {
    return this.#endpoint;
  }

  /** Opens the port. Rejects with a FaultError if the server cannot use the endpoint. */
  async listen(): Promise<void> {
    this.#endpoint = await this.#connections.listen(hostAndPort(this.#options.endpoint));
  }

  writeMetrics(page: MetricsPage): void {
    const { open: used, rejected } = this.#connections;
    const { connectionsMax: max } = this.#options;
    page.writeLimit({ limit: 'connections', listener: this.#endpoint }, { used, max, reached: rejected.count });
  }

  close(): void {
    clearTimeout(this.#sweepTimer);
    this.#connections.stopAccepting();
    this.#connections.closeAll();
  }

  /**
   * Schedules the next check of the time limits and the certificates of all connections. The checks stop when the last
   * connection has closed.
   */
  #scheduleSweep(): void {
    this.#sweepTimer ??= setTimeout(() => {
      this.#sweepTimer = undefined;
      this.#connections.closeIdle();
      this.#tls?.checkCertificates();
      if (this.#connections.open > 0) this.#scheduleSweep();
    }, sweepMs).unref();
  }

  /**
   * Serves a request only after the previous response of its connection is complete. A waiting response has no socket,
   * so Node.js 20 does not emit `close` for it when the connection closes. The call for that request would then
   * never end.
   *
   * One request is allowed to wait. This can happen without pipelining: a client can receive a response and send its
   * next request before Node.js reports the end of the write. If a second request has to wait, the client is using
   * pipelining, and the listener closes the connection.
   */
  #serveInTurn(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    if (socket.destroyed) return;
    if (response.socket !== null) return this.#serve(request, response);
    if (this.#waiting.has(socket)) return void socket.destroy();
    this.#waiting.add(socket);
    response.once('socket', () => {
      this.#waiting.delete(socket);
      this.#serveInTurn(request, response);
    });
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#connections.onHandshake(socket);
    this.#connections.onStreamOpened(peer);
    // Node.js emits `close` even if the client closes the connection before the response is complete.
    response.once('close', () => this.#connections.onStreamClosed(peer));
    response.once('finish', () => {
      if (request.complete) return;
      setTimeout(() => {
        if (!request.complete) socket.destroy();
      }, closeGraceMs).unref();
    });
    const [path = ''] = (request.url ?? '').split('?');
    const { api, pages } = this.#options;
    if (api !== undefined && path.startsWith('/odradek.'))
      return this.#callApi(api, { request, response, peer, method: path.slice(1), identity: this.#identityOf(peer) });
    const timer = setTimeout(() => socket.destroy(), pageMsMax).unref();
    response.once('close', () => clearTimeout(timer));
    if (request.method !== 'GET' && request.method !== 'HEAD') sendPage(request, response, this.#notFound(path));
    else if (Object.hasOwn(pages, path)) sendPage(request, response, this.#makePage(path, peer));
    else this.#sendFile(path, request, response);
  }

  /**
   * On a node with certificates, a client without TLS is anonymous and must log in with a password. This rule does not
   * apply if `plaintextAllowed` is true.
   */
  #identityOf(peer: string): Identity | undefined {
    const { security } = this.#options;
    if (this.#tls !== undefined) return this.#tls.identityOf(peer);
    return security === undefined || security.plaintextAllowed === true ? undefined : { type: 'anonymous' };
  }

  /**
   * Loads `json-api.ts` when the first JSON call arrives, because loading it earlier would slow down the start of the
   * node.
   */
  #callApi(api: HttpApi, call: HttpCall): void {
    this.#api ??= import('./json-api.ts').then(({ JsonApi }) => JsonApi.load(api));
    this.#api
      .then((loaded) => loaded.serve(call))
      .catch((fault: unknown) => {
        new HandlerFaults(api).handlerThrew(fault, call);
        call.response.destroy();
      });
  }

  #makePage(path: string, peer: string): HttpPage {
    const { pages, security } = this.#options;
    // If the port does not use TLS, `identity` is undefined, and every client can read all monitoring pages.
    const identity = this.#tls?.identityOf(peer);
    const isOpen = identity === undefined || security?.publicPaths.includes(path) === true;
    if (!isOpen && identity.type === 'anonymous') return certificateRequired;
    if (!isOpen && security?.mayRead(identity) !== true) return permissionRequired;
    return pages[path]?.() ?? this.#notFound(path);
  }

  #sendFile(path: string, request: IncomingMessage, response: ServerResponse): void {
    const sendNotFound = (): void => sendPage(request, response, this.#notFound(path));
    if (this.#console === undefined) sendNotFound();
    else
      this.#console.serve(path, request, response).then((isFile) => {
        if (!isFile) sendNotFound();
      }, sendNotFound);
  }

  #notFound(path: string): HttpPage {
    const hasNoConsole = path === '/' && this.#console !== undefined;
    const why = hasNoConsole ? 'this build has no web console' : 'page not found';
    const consolePage = this.#console === undefined || hasNoConsole ? [] : ['/'];
    const names = [...consolePage, ...Object.keys(this.#options.pages)].join(', ');
    return { status: 404, contentType: 'text/plain', text: `${why}; available: ${names}\n` };
  }
}

/**
 * The HTTP parser of Node.js always parses all data of one read, even after the connection was closed. One read can
 * contain thousands of pipelined requests. This function therefore passes the data to the parser in slices.
 */
function parseInSlices(socket: Socket): void {
  const parsers = socket.listeners('data');
  socket.removeAllListeners('data');
  socket.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length && !socket.destroyed; at += sliceBytes) {
      if (socket.isPaused()) return socket.unshift(chunk.subarray(at));
      for (const parse of parsers) parse.call(socket, chunk.subarray(at, at + sliceBytes));
    }
    return undefined;
  });
}

/**
 * Closes the connection if the body has too many unread chunks. Node.js stores each chunk as an object, but limits only
 * their total bytes, not their number.
 */
function limitUnreadChunks(request: IncomingMessage): IncomingMessage {
  let unreadChunks = 0;
  const push = request.push.bind(request);
  request.push = (chunk: Uint8Array | null) => {
    if (request.readableFlowing !== true) unreadChunks += 1;
    if (unreadChunks > unreadChunksMax) request.socket.destroy();
    return push(chunk);
  };
  return request;
}

function sendPage(request: IncomingMessage, response: ServerResponse, { status, contentType, text }: HttpPage): void {
  const headers = { 'content-type': contentType, 'content-length': Buffer.byteLength(text) };
  response.writeHead(status, { ...headers, 'x-content-type-options': 'nosniff' });
  response.end(request.method === 'HEAD' ? undefined : text);
}

const certificateRequired: HttpPage = {
  status: 401,
  contentType: 'text/plain',
  text: 'this page requires a client certificate\n',
};

const permissionRequired: HttpPage = {
  status: 403,
  contentType: 'text/plain',
  text: 'this page requires the permission to describe the cluster; an administrator can grant the permission with `odradek acl allow USER describe cluster`\n',
};
