/**
 * TLS for listeners. This code performs the handshakes, identifies the clients, and applies changed certificates while
 * the listener is open. The listener accepts and limits the TCP connections itself.
 */
import { constants, X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import { describeIdentity, parseIdentityUri, revocationName, type Identity } from '../base/identity.ts';
import { FairQueue } from '../base/semaphore.ts';
import { LimitedWarnings, type EventLog } from '../ports/event-log.ts';

/** Contents of PEM files, which can change at any time. */
export interface ListenerTls {
  readonly key: Uint8Array;
  readonly cert: Uint8Array;
  readonly clientCa: Uint8Array;
  /** Names of the nodes and users whose certificates were revoked, such as `admin/alice`. */
  readonly revoked?: ReadonlySet<string>;
}

interface TlsAcceptorOptions {
  readonly tls: ListenerTls;
  /** Names of the protocols for ALPN; an empty list disables ALPN. */
  readonly protocols: readonly string[];
  readonly isForNodes: boolean;
  readonly handshakeMsMax: number;
  /**
   * Maximum number of unfinished handshakes. Above this number, the acceptor closes the connection with the oldest
   * handshake, so that other clients can still connect.
   */
  readonly handshakesMax: number;
  readonly eventLog: EventLog;
  /** Called after a successful handshake. `connection` is the TCP connection below the TLS socket. */
  readonly onSecure: (socket: TLSSocket, identity: Identity, connection: Socket) => void;
  /**
   * Receives the connections of clients without TLS. If this function is undefined, the acceptor closes these
   * connections.
   */
  readonly onPlaintext?: ((connection: Socket) => void) | undefined;
}

interface SecureClient {
  readonly socket: TLSSocket;
  readonly identity: Identity;
  readonly expiresAtWallMs: number;
}

/** The first byte of a TLS connection. Connections with HTTP or the Kafka protocol begin with other bytes. */
const tlsFirstByte = 22;
const begunMax = 64;

/** Returns the length of the first message of a TLS client, or undefined if the message is not valid or too long. */
function helloBytes(received: Buffer): number | undefined {
  const headerBytes = 9;
  if (received.length < headerBytes) return headerBytes;
  const recordBytes = received.readUInt16BE(3);
  const messageBytes = 4 + received.readUIntBE(6, 3);
  return messageBytes > recordBytes || recordBytes > 16_384 ? undefined : 5 + recordBytes;
}

export class TlsAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #server: Server;
  /** Connections with an unfinished handshake, by `address:port`. */
  readonly #handshakes = new Map<string, Socket>();
  /** Clients that have completed the handshake, by `address:port`. */
  readonly #clients = new Map<string, SecureClient>();
  /** Addresses of the clients without TLS, in the form `address:port`. */
  readonly #plaintext = new Set<string>();
  /**
   * Handshakes that have not begun yet. Each entry is a function that begins one handshake. The keys are the clients'
   * IP addresses.
   */
  readonly #waiting = new FairQueue<string, () => void>();
  #isBeginning = false;
  /** Connections whose handshake waits for the second TLS message of the client. */
  readonly #begun = new Set<Socket>();
  readonly #warnings: LimitedWarnings;
  #cert: Uint8Array;
  #clientCa: Uint8Array;

  constructor(options: TlsAcceptorOptions) {
    const { tls, protocols, handshakeMsMax, eventLog } = options;
    this.#options = options;
    this.#warnings = new LimitedWarnings(eventLog, () => performance.now());
    this.#cert = tls.cert;
    this.#clientCa = tls.clientCa;
    this.#server = createServer({
      ...contextOptions(tls),
      requestCert: true,
      // `#onSecure` rejects invalid certificates itself, so that the event log contains the reason.
      rejectUnauthorized: false,
      handshakeTimeout: handshakeMsMax,
      ...(protocols.length > 0 && { ALPNProtocols: [...protocols] }),
    });
    this.#server.on('secureConnection', (socket) => this.#onSecure(socket));
    this.#server.on('tlsClientError', (error, socket) => this.#refuse(socket, 'handshake', error.message));
  }

  accept(socket: Socket): void {
    this.#useChangedCertificates();
    const peer = peerOf(socket);
    // If the listener has several addresses, two connections can come from the same address and port. The acceptor
    // closes the second connection. Otherwise, the second client would get the identity of the first client.
    const isKnown = [this.#handshakes, this.#clients, this.#plaintext].some((peers) => peers.has(peer ?? ''));
    if (peer === undefined || isKnown) return void socket.destroy();
    this.#handshakes.set(peer, socket);
    if (this.#handshakes.size > this.#options.handshakesMax) this.#closeOldestHandshake();
    socket.on('error', () => {});
    socket.on('close', () => {
      if (this.#handshakes.get(peer) === socket) this.#handshakes.delete(peer);
    });
    this.#awaitHello(peer, socket);
    return undefined;
  }

  #closeOldestHandshake(): void {
    const [oldest] = this.#handshakes;
    if (oldest === undefined) return;
    const [peer, socket] = oldest;
    this.#handshakes.delete(peer);
    socket.destroy();
  }

  /** Waits for the first message of a client. The node uses memory for TLS only after this message is complete. */
  #awaitHello(peer: string, socket: Socket): void {
    const { handshakeMsMax, onPlaintext } = this.#options;
    const timer = setTimeout(() => socket.destroy(), handshakeMsMax).unref();
    socket.once('close', () => clearTimeout(timer));
    let received: Buffer = Buffer.alloc(0);
    const onReadable = (): void => {
      const chunk = socket.read() as Buffer | null;
      // The client has closed its half of the connection.
      if (chunk === null) return void socket.destroy();
      received = Buffer.concat([received, chunk]);
      const isTls = received[0] === tlsFirstByte;
      const neededBytes = isTls ? helloBytes(received) : 1;
      if (neededBytes === undefined) return void socket.destroy();
      if (received.length < neededBytes) return undefined;
      socket.off('readable', onReadable);
      socket.unshift(received);
      if (isTls || onPlaintext === undefined)
        return this.#beginLater(socket.remoteAddress ?? '', () => {
          clearTimeout(timer);
          if (!socket.destroyed) this.#begin(socket);
        });
      clearTimeout(timer);
      this.#handshakes.delete(peer);
      this.#plaintext.add(peer);
      socket.once('close', () => this.#plaintext.delete(peer));
      return onPlaintext(socket);
    };
    socket.on('readable', onReadable);
  }

  /**
   * A handshake needs milliseconds of processor time. The acceptor begins only one handshake in each iteration of the
   * event loop. The node can therefore send its heartbeats even during a flood of handshakes. The client addresses are
   * served in round-robin order.
   */
  #beginLater(address: string, begin: () => void): void {
    this.#waiting.add(address, begin);
    if (this.#isBeginning) return;
    this.#isBeginning = true;
    const beginNext = (): void => {
      const next = this.#waiting.takeNext();
      this.#isBeginning = next !== undefined;
      if (next === undefined) return;
      next.item();
      setImmediate(beginNext);
    };
    setImmediate(beginNext);
  }

  /**
   * Begins a handshake. If more than `begunMax` handshakes are waiting for the client's second message, the method
   * closes the oldest of these connections. Without this limit, very many clients could send their second message at
   * the same time and block the event loop.
   */
  #begin(socket: Socket): void {
    this.#begun.add(socket);
    socket.once('close', () => this.#begun.delete(socket));
    const [oldest] = this.#begun;
    if (this.#begun.size > begunMax) oldest?.destroy();
    this.#server.emit('connection', socket);
  }

  /** Returns the identity of a client, or undefined for a client without TLS. `peer` has the form `address:port`. */
  identityOf(peer: string): Identity | undefined {
    if (this.#plaintext.has(peer)) return undefined;
    return this.#clients.get(peer)?.identity ?? { type: 'anonymous' };
  }

  /**
   * Closes the connections of clients whose certificate is no longer valid. The listener calls this function regularly.
   */
  checkCertificates(): void {
    this.#useChangedCertificates();
    const nowMs = Date.now();
    for (const { socket, identity, expiresAtWallMs } of this.#clients.values())
      if (expiresAtWallMs < nowMs || this.#isRevoked(identity)) socket.destroy();
  }

  /**
   * If a CA was removed, this method closes all connections. Each client must reconnect with a certificate from one of
   * the remaining CAs.
   */
  #useChangedCertificates(): void {
    const { tls } = this.#options;
    const { cert, clientCa } = tls;
    if (cert === this.#cert && clientCa === this.#clientCa) return;
    const mustClose = hasLostCa(this.#clientCa, clientCa);
    this.#cert = cert;
    this.#clientCa = clientCa;
    this.#server.setSecureContext(contextOptions(tls));
    if (!mustClose) return;
    for (const { socket } of this.#clients.values()) socket.destroy();
    // A handshake that has already begun would still accept certificates of the removed CA.
    for (const socket of this.#handshakes.values()) socket.destroy();
  }

  #isRevoked(identity: Identity): boolean {
    const name = revocationName(identity);
    return name !== undefined && this.#options.tls.revoked?.has(name) === true;
  }

  #onSecure(socket: TLSSocket): void {
    socket.on('error', () => {});
    const peer = peerOf(socket) ?? '';
    const connection = this.#handshakes.get(peer);
    if (connection === undefined) return void socket.destroy();
    this.#handshakes.delete(peer);
    this.#begun.delete(connection);
    const why = String(socket.authorizationError);
    if (!socket.authorized && why !== noCertificateError)
      return this.#refuse(socket, 'certificate', `the certificate is not valid: ${why}`);
    const certificate = verifiedCertificateOf(socket);
    const identity: Identity | undefined =
      certificate === undefined ? { type: 'anonymous' } : identityOfCertificate(certificate);
    if (identity === undefined)
      return this.#refuse(socket, 'identity', 'the certificate does not identify an Odradek node or user');
    if (this.#isRevoked(identity))
      return this.#refuse(socket, 'certificate', `the certificate of ${describeIdentity(identity)} was revoked`);
    if (this.#options.isForNodes && identity.type !== 'node')
      return this.#refuse(
        socket,
        'identity',
        `${describeIdentity(identity)} cannot use the peer port, which is only for nodes`,
      );
    const expiresAtWallMs = certificate === undefined ? Infinity : Date.parse(certificate.validTo);
    this.#clients.set(peer, { socket, identity, expiresAtWallMs });
    socket.on('close', () => {
      if (this.#clients.get(peer)?.socket === socket) this.#clients.delete(peer);
    });
    this.#options.onSecure(socket, identity, connection);
    return undefined;
  }

  #refuse(socket: TLSSocket, reason: 'handshake' | 'certificate' | 'identity', why: string): void {
    const client = socket.remoteAddress;
    socket.destroy();
    this.#warnings.emit(reason, 'rejected a TLS connection', { client, why });
  }
}

/** Returns the address of the client in the form `address:port`, or undefined if the connection is already closed. */
function peerOf({ remoteAddress, remotePort }: Socket): string | undefined {
  return remoteAddress === undefined ? undefined : `${remoteAddress}:${remotePort}`;
}

/**
 * Sessions cannot be resumed, because a resumed session would skip the check of the client's certificate. Clients cannot
 * renegotiate, because the limits for handshakes apply only to the first handshake of a connection.
 */
function contextOptions({ key, cert, clientCa }: ListenerTls): SecureContextOptions {
  const secureOptions = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;
  return { ...pemOptions({ key, cert, ca: clientCa }), secureOptions };
}

interface PemFiles {
  readonly key: Uint8Array | undefined;
  readonly cert: Uint8Array | undefined;
  readonly ca: Uint8Array | undefined;
}

export function pemOptions({ key, cert, ca }: PemFiles): SecureContextOptions {
  const pem = (bytes: Uint8Array | undefined): Buffer | undefined => bytes && Buffer.from(bytes);
  return { key: pem(key), cert: pem(cert), ca: pem(ca) };
}

/** Returns the certificates in a PEM file, without its keys and comments. */
export function certificatesIn(pem: Uint8Array): readonly string[] {
  return (
    Buffer.from(pem)
      .toString()
      .match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  );
}

/** Returns true if the PEM file `before` contains a CA that `after` no longer contains. */
export function hasLostCa(before: Uint8Array = noFile, after: Uint8Array = noFile): boolean {
  if (before === after) return false;
  const remaining = new Set(certificatesIn(after));
  return certificatesIn(before).some((ca) => !remaining.has(ca));
}

const noFile = new Uint8Array(0);

/**
 * Matches one subject alternative name. Node.js quotes a name that contains special characters, so a comma inside a DNS
 * name never splits that name.
 */
const alternativeName = /([\w ]+):("(?:[^"\\]|\\.)*"|[^",]*)(?:, |$)/y;

/** Node.js reports this error if the client has sent no certificate. */
const noCertificateError = 'UNABLE_TO_GET_ISSUER_CERT';

/**
 * Returns the certificate of the peer only if OpenSSL has verified it, because a malformed certificate can crash the
 * decoder of Node.js. The function avoids `getPeerX509Certificate`, which never frees the other certificates of the
 * chain.
 */
export function verifiedCertificateOf(socket: TLSSocket): X509Certificate | undefined {
  if (!socket.authorized) return undefined;
  // `getPeerCertificate` returns null if the socket is closed.
  const raw = (socket.getPeerCertificate() as { readonly raw?: Buffer } | null)?.raw;
  return raw === undefined ? undefined : new X509Certificate(raw);
}

/**
 * Returns the node or user to which the certificate belongs, or undefined if the certificate does not contain exactly
 * one identity.
 */
export function identityOfCertificate({ subjectAltName = '' }: X509Certificate): Identity | undefined {
  const identities: (Identity | undefined)[] = [];
  alternativeName.lastIndex = 0;
  while (alternativeName.lastIndex < subjectAltName.length) {
    const match = alternativeName.exec(subjectAltName);
    if (match === null) return undefined;
    const [, kind, name = ''] = match;
    if (kind === 'URI' && name.startsWith('odradek:')) identities.push(parseIdentityUri(name));
  }
  return identities.length === 1 ? identities[0] : undefined;
}
