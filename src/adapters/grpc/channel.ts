/**
 * A channel on grpc-js. `open` never throws an error. If a stream cannot be opened, `onClose` gets the reason in the
 * next turn of the event loop.
 */
import {
  CallCredentials,
  Channel as GrpcClientChannel,
  ChannelCredentials,
  credentials,
  Metadata,
} from '@grpc/grpc-js';
import { once } from 'node:events';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls, createSecureContext, type TLSSocket } from 'node:tls';
import { hostAndPort } from '../../base/endpoint.ts';
import { assert } from '../../base/assert.ts';
import { revocationName } from '../../base/identity.ts';
import { statusOf, type Status } from '../../base/status.ts';
import type { Channel, OpenedStream, StreamHandlers, StreamOptions } from '../../ports/stream.ts';
import { hasLostCa, identityOfCertificate, verifiedCertificateOf, pemOptions, type ListenerTls } from '../tls.ts';
import { deadlineMsMax } from './internals.ts';
import { HandlerFaults } from './handler-faults.ts';
import { GrpcOpenedStream } from './opened-stream.ts';
import { channelOptions, type ChannelTls, type GrpcNetworkOptions } from './options.ts';
import { requestLateStatus } from './status.ts';

export class GrpcChannel implements Channel {
  readonly endpoint: string;
  readonly #options: GrpcNetworkOptions;
  readonly #faults: HandlerFaults;
  readonly #streams = new Set<GrpcOpenedStream>();
  #channel: GrpcClientChannel | undefined;
  #closed = false;

  constructor(endpoint: string, options: GrpcNetworkOptions) {
    this.endpoint = endpoint;
    this.#options = options;
    this.#faults = new HandlerFaults(options);
  }

  open(method: string, options: StreamOptions, handlers: StreamHandlers): OpenedStream {
    if (this.#closed) return this.#refuse(statusOf('unavailable', 'this channel was closed'), method, handlers);
    const metadata = metadataOf(options.headers);
    let call;
    try {
      // grpc-js throws an error for an invalid endpoint. The handlers of the stream must get this error, so the channel
      // is created here and not in the constructor.
      this.#channel ??= connect(this.endpoint, this.#options);
      call = this.#channel.createCall(`/${method}`, deadlineOf(options), this.endpoint, null, undefined);
    } catch (fault) {
      const why = fault instanceof Error ? fault.message : String(fault);
      return this.#refuse(
        statusOf('unavailable', `cannot open a channel to ${this.endpoint}: ${why}`),
        method,
        handlers,
      );
    }
    const stream: GrpcOpenedStream = new GrpcOpenedStream({
      method,
      call,
      handlers,
      limits: this.#options.limits,
      faults: this.#faults,
      onGone: () => this.#streams.delete(stream),
    });
    this.#streams.add(stream);
    stream.start(metadata);
    return stream;
  }

  close(why = statusOf('cancelled', 'the channel was closed')): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const stream of this.#streams) stream.cancel(why);
    this.#channel?.close();
  }

  #refuse(status: Status, method: string, handlers: StreamHandlers): OpenedStream {
    process.nextTick(() => {
      try {
        handlers.onClose({ ...status, isUnsent: true });
      } catch (fault) {
        this.#faults.handlerThrew(fault, { method, peer: this.endpoint });
      }
    });
    return refusedStream;
  }
}

const refusedStream: OpenedStream = { creditBytes: 0, send() {}, release() {}, end() {}, reset() {} };

function connect(endpoint: string, options: GrpcNetworkOptions): GrpcClientChannel {
  // `hostAndPort` throws an error for an invalid endpoint. Without this error, grpc-js would try to connect forever.
  const { host } = hostAndPort(endpoint);
  const { channelTls } = options;
  const channelCredentials =
    channelTls === undefined ? credentials.createInsecure() : new TlsCredentials(host, channelTls, options);
  return new GrpcClientChannel(`dns:${endpoint}`, channelCredentials, channelOptions(options));
}

/** Interval between two checks of the certificate of a connected node. */
const certificateCheckMs = 1000;

/**
 * Replaces the credentials class of grpc-js. That class sends the host as the TLS server name, even if the host is an
 * IP address. RFC 6066 forbids an IP address as the server name, and Node.js 26 rejects it.
 */
class TlsCredentials extends ChannelCredentials {
  readonly #host: string;
  readonly #tls: ChannelTls;
  readonly #plaintextAllowed: boolean;
  /** TLS settings of the listeners of this node; undefined if this process is not a node. */
  readonly #listenerTls: ListenerTls | undefined;
  readonly #login: CallCredentials;

  constructor(host: string, tls: ChannelTls, { plaintextAllowed = false, listenerTls }: GrpcNetworkOptions) {
    super();
    this.#host = host;
    this.#tls = tls;
    this.#plaintextAllowed = plaintextAllowed;
    this.#listenerTls = listenerTls;
    this.#login = loginOf(tls);
  }

  override _isSecure(): boolean {
    return true;
  }

  override _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  override _createSecureConnector(): ReturnType<ChannelCredentials['_createSecureConnector']> {
    return {
      connect: (socket) => (this.#plaintextAllowed ? this.#connectToEither(socket) : this.#secure(socket)),
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => this.#login,
      destroy() {},
    };
  }

  /**
   * Connects with TLS. If the listener does not use TLS, the method connects again without TLS. If the certificate of
   * the listener is invalid, the method fails.
   */
  async #connectToEither(socket: Socket): Promise<{ readonly socket: Socket; readonly secure: boolean }> {
    const { remoteAddress: host, remotePort: port } = socket;
    try {
      return await this.#secure(socket);
    } catch (fault) {
      const { code = '' } = fault as NodeJS.ErrnoException;
      if (host === undefined || port === undefined || !/^(ERR_SSL_|ECONNRESET$|EPROTO$)/.test(code)) throw fault;
      const plain = connectTcp({ host, port });
      await once(plain, 'connect');
      return { socket: plain, secure: false };
    }
  }

  #secure(socket: Socket): Promise<{ readonly socket: Socket; readonly secure: true }> {
    const host = this.#host;
    const { ca, identity } = this.#tls;
    return new Promise((resolve, reject) => {
      const secureSocket = connectTls({
        socket,
        // Each connection uses the current certificates.
        secureContext: createSecureContext(pemOptions({ ca, key: identity?.key, cert: identity?.cert })),
        // The certificate must be valid for this host, even if the client sends no server name.
        host,
        ...(isIP(host) === 0 && { servername: host }),
        ALPNProtocols: ['h2'],
      });
      secureSocket.once('secureConnect', () => {
        if (this.#listenerTls !== undefined) this.#watchCertificate(secureSocket, ca);
        // If `#watchCertificate` has closed the connection, the event `error` rejects the promise.
        if (!secureSocket.destroyed) resolve({ socket: secureSocket, secure: true });
      });
      secureSocket.on('error', reject);
    });
  }

  /**
   * Closes the connection if the certificate of the other node is revoked, or if the operator removes one of the CAs in
   * `ca`. The parameter `ca` contains the CAs that were valid when the connection was opened. Nodes exchange records
   * and password hashes, so a connection to an untrusted node must not stay open.
   */
  #watchCertificate(socket: TLSSocket, ca: Uint8Array | undefined): void {
    const certificate = verifiedCertificateOf(socket);
    const identity = certificate && identityOfCertificate(certificate);
    const name = identity && revocationName(identity);
    const check = (): void => {
      const isRevoked = name !== undefined && this.#listenerTls?.revoked?.has(name) === true;
      if (isRevoked) socket.destroy(new Error(`the certificate of ${name} was revoked`));
      else if (hasLostCa(ca, this.#tls.ca)) socket.destroy(new Error('a CA was removed'));
    };
    const timer = setInterval(check, certificateCheckMs).unref();
    socket.once('close', () => clearInterval(timer));
    check();
  }
}

/**
 * Minimum time between two calls of the function `token`. During this time, all gRPC calls on a connection use the same
 * token.
 */
const tokenAgeMsMax = 1000;

/** Adds the password (RFC 7617) or the token (RFC 6750) to each call. grpc-js sends these credentials only over TLS. */
function loginOf({ login, token }: ChannelTls): CallCredentials {
  if (login === undefined && token === undefined) return CallCredentials.createEmpty();
  let latest: Promise<string> | undefined;
  let latestAtMs = 0;
  const currentToken = async (): Promise<string> =>
    (typeof token === 'function' ? await token() : (token ?? '')).trim();
  const headerValue = async (): Promise<string> => {
    if (login !== undefined) return `Basic ${Buffer.from(`${login.user}:${login.password}`).toString('base64')}`;
    const nowMs = performance.now();
    if (latest === undefined || nowMs - latestAtMs > tokenAgeMsMax) {
      latestAtMs = nowMs;
      latest = currentToken();
      latest.catch(() => (latest = undefined));
    }
    return `Bearer ${await latest}`;
  };
  return CallCredentials.createFromMetadataGenerator((_call, callback) => {
    const addHeader = async (): Promise<void> => {
      const metadata = new Metadata();
      metadata.set('authorization', await headerValue());
      callback(null, metadata);
    };
    addHeader().catch((fault: unknown) => callback(new Error(`cannot get a token: ${String(fault)}`)));
  });
}

function deadlineOf({ deadlineMs }: StreamOptions): number {
  return deadlineMs === undefined || deadlineMs > deadlineMsMax ? Infinity : Date.now() + deadlineMs;
}

function metadataOf(headers: StreamOptions['headers']): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(headers)) {
    assert(/^[a-z][a-z0-9_.-]*$/.test(name) && !name.endsWith('-bin'), 'header names must be lower-case words', {
      name,
    });
    assert(/^[\x20-\x7e]*$/.test(value), 'header values must be printable ASCII', { name });
    metadata.set(name, value);
  }
  requestLateStatus(metadata);
  return metadata;
}
