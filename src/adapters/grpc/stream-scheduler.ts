/**
 * Limits the number of incoming calls that a grpc-js server starts in one iteration of the event loop. The calls wait
 * in a round-robin queue of connections. Without the limit, one packet could open and reset hundreds of streams, and
 * grpc-js needs about a millisecond for each stream.
 *
 * The scheduler also limits the memory of the calls that wait. No other limit counts these calls, and the node has not
 * checked their credentials yet.
 */
import {
  constants,
  type Http2Server,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { ClientShares } from '../../base/client-shares.ts';
import { networkOf } from '../../base/endpoint.ts';
import { FairQueue } from '../../base/semaphore.ts';
import { chunkOverheadBytes } from './flow-control.ts';

export const callsPerTurnMax = 16;
export const newConnectionsPerTurnMax = 2;
/**
 * Maximum size of the headers of a call. A token has at most 12,000 characters. The HTTP/2 setting for this limit is
 * not enough, because Node.js applies a setting only after the client has acknowledged it.
 */
const headerBytesMax = 16 * 1024;
/** Memory that a stream needs in addition to its headers and its data. */
const streamOverheadBytes = 4096;
/** A reset takes about 0.1 ms, so thousands of resets in one iteration would block the event loop. */
export const resetsPerTurnMax = 128;
/**
 * Limits for the number of refused streams, which use memory until they are reset. Above `sameNetwork`, the scheduler
 * closes a connection with many waiting calls if its network has refused streams. Above `everyNetwork`, it closes such
 * connections from any network.
 */
export const refusedMax = { sameNetwork: 10_000, everyNetwork: 30_000 };

interface Connection {
  readonly network: string;
  hasTakenAnswer: boolean;
  oversizedCalls: number;
  waitingCalls: number;
  waitingBytes: number;
}

interface Arrived {
  readonly stream: ServerHttp2Stream;
  /** Starts the call. Set to undefined when the call leaves the queue, to free the call's headers. */
  begin: (() => void) | undefined;
  bytes: number;
}

/** Adds the scheduler to the server. All other handlers of the event `stream` must already be registered. */
export function scheduleStreamsFairly(http2Server: Http2Server, waitingBytesMax: number): void {
  const begins = http2Server.listeners('stream');
  http2Server.removeAllListeners('stream');
  const turns = new StreamScheduler(waitingBytesMax);
  http2Server.on('stream', (stream, headers, flags, rawHeaders: readonly string[] = []) => {
    // An unhandled error ends the process, so the stream needs this handler until grpc-js starts the call.
    stream.on('error', ignoreError);
    const headerBytes = rawHeaders.reduce((bytes, text) => bytes + text.length, 0);
    if (headerBytes > headerBytesMax) {
      turns.refuseOversized(stream);
      return;
    }
    removeUnusableHeaders(headers);
    turns.add({
      stream,
      begin: () => begins.forEach((begin) => void begin.call(http2Server, stream, headers, flags, rawHeaders)),
      bytes: streamOverheadBytes + headerBytes + (rawHeaders.length / 2) * chunkOverheadBytes,
    });
  });
}

/**
 * Removes binary headers and headers that gRPC does not allow, because the node uses neither. grpc-js would create a
 * buffer for each comma in a binary header, and would print each invalid header to the standard error.
 */
function removeUnusableHeaders(headers: IncomingHttpHeaders): void {
  for (const name of Object.keys(headers)) {
    const isText = /^[:0-9a-z_.-]+$/.test(name) && !name.endsWith('-bin') && /^[ -~]*$/.test(String(headers[name]));
    if (!isText) Reflect.deleteProperty(headers, name);
  }
}

/** Defined outside the `stream` handler, because a closure would keep the headers of a refused stream in memory. */
function ignoreError(): void {}

type Line = FairQueue<Connection, Arrived>;

class StreamScheduler {
  readonly #waitingBytesMax: number;
  readonly #knownConnections: Line = new FairQueue();
  readonly #newConnections: Line = new FairQueue();
  readonly #connections = new WeakMap<Http2Session, Connection>();
  readonly #bytesByNetwork = new ClientShares();
  #waitingBytes = 0;
  /** The refused streams that the scheduler has not reset yet. */
  readonly #refused: { readonly stream: ServerHttp2Stream; readonly network: string }[] = [];
  readonly #refusedByNetwork = new ClientShares();
  #begun = 0;
  #newcomersBegun = 0;
  #isRunScheduled = false;

  constructor(waitingBytesMax: number) {
    this.#waitingBytesMax = waitingBytesMax;
  }

  add(arrived: Arrived): void {
    const { session } = arrived.stream;
    if (session === undefined) return;
    const connection = this.#connectionOf(session);
    if (this.#mustClose(connection)) {
      session.destroy();
      return;
    }
    // If a connection already has calls in `#newConnections`, its next call goes there too. This keeps its calls in
    // order.
    const isKnown = connection.hasTakenAnswer && !this.#newConnections.has(connection);
    (isKnown ? this.#knownConnections : this.#newConnections).add(connection, arrived);
    connection.waitingCalls += 1;
    this.#reserve(connection, arrived.bytes);
    this.#beginSome();
    if (arrived.begin === undefined) return;
    this.#countData(connection, arrived);
    this.#makeRoom();
  }

  /**
   * Resets a call with oversized headers, or closes the connection after too many such calls. With header compression,
   * a client can send such a call in a few bytes, and unlimited resets could block the event loop.
   */
  refuseOversized(stream: ServerHttp2Stream): void {
    const { session } = stream;
    if (session === undefined) return;
    const connection = this.#connectionOf(session);
    connection.oversizedCalls += 1;
    if (connection.oversizedCalls > callsPerTurnMax) session.destroy();
    else stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
  }

  #connectionOf(session: Http2Session): Connection {
    let connection = this.#connections.get(session);
    if (connection === undefined) {
      const network = networkOf(session.socket.remoteAddress ?? '');
      connection = { network, hasTakenAnswer: false, oversizedCalls: 0, waitingCalls: 0, waitingBytes: 0 };
      this.#connections.set(session, connection);
    }
    return connection;
  }

  #mustClose({ network, waitingCalls }: Connection): boolean {
    if (waitingCalls < callsPerTurnMax) return false;
    const hasRefused = this.#refusedByNetwork.usedBy(network) > 0;
    return this.#refused.length > (hasRefused ? refusedMax.sameNetwork : refusedMax.everyNetwork);
  }

  #beginSome(): void {
    while (this.#begun < callsPerTurnMax && this.#beginNext(this.#knownConnections)) this.#begun += 1;
    while (this.#newcomersBegun < newConnectionsPerTurnMax && this.#beginNext(this.#newConnections))
      this.#newcomersBegun += 1;
    if (this.#isRunScheduled || this.#begun + this.#newcomersBegun + this.#refused.length === 0) return;
    this.#isRunScheduled = true;
    setImmediate(() => {
      this.#isRunScheduled = false;
      this.#begun = 0;
      this.#newcomersBegun = 0;
      for (const { stream, network } of this.#refused.splice(0, resetsPerTurnMax)) {
        this.#refusedByNetwork.release(network, 1);
        stream.close(constants.NGHTTP2_REFUSED_STREAM);
      }
      this.#beginSome();
    });
  }

  /** Starts the next queued call whose stream is still open. Returns false if there is no such call. */
  #beginNext(line: Line): boolean {
    for (let next = line.takeNext(); next !== undefined; next = line.takeNext()) {
      const { owner: connection, item: arrived } = next;
      const { stream, begin } = arrived;
      this.#release(connection, arrived);
      if (stream.closed || stream.destroyed) continue;
      if (!connection.hasTakenAnswer)
        stream.once('close', () => {
          if (stream.writableFinished) connection.hasTakenAnswer = true;
        });
      begin?.();
      return true;
    }
    return false;
  }

  /**
   * Counts the data that Node.js buffers for a waiting stream. A listener of the event `data` would consume the data,
   * so the method wraps `push` instead.
   */
  #countData(connection: Connection, arrived: Arrived): void {
    const { stream } = arrived;
    const push = stream.push.bind(stream);
    stream.push = (chunk: Uint8Array | null) => {
      if (arrived.begin !== undefined && chunk !== null) {
        const bytes = chunk.length + chunkOverheadBytes;
        arrived.bytes += bytes;
        this.#reserve(connection, bytes);
        this.#makeRoom();
      }
      return push(chunk);
    };
  }

  #reserve(connection: Connection, bytes: number): void {
    connection.waitingBytes += bytes;
    this.#bytesByNetwork.take(connection.network, bytes);
    this.#waitingBytes += bytes;
  }

  #release(connection: Connection, arrived: Arrived): void {
    arrived.begin = undefined;
    connection.waitingCalls -= 1;
    connection.waitingBytes -= arrived.bytes;
    this.#bytesByNetwork.release(connection.network, arrived.bytes);
    this.#waitingBytes -= arrived.bytes;
  }

  /**
   * At the memory limit, refuses all waiting calls of the connection that uses the most memory. The resets are sent
   * later, because the HTTP/2 library may be reading a frame of one of these streams.
   */
  #makeRoom(): void {
    while (this.#waitingBytes > this.#waitingBytesMax) {
      const connection = [...this.#knownConnections.owners(), ...this.#newConnections.owners()].reduce((one, other) =>
        this.#usesMore(other, one) ? other : one,
      );
      for (const line of [this.#knownConnections, this.#newConnections])
        for (const arrived of line.takeAll(connection)) {
          this.#release(connection, arrived);
          // `resume` discards the data of the stream.
          this.#refused.push({ stream: arrived.stream.resume(), network: connection.network });
          this.#refusedByNetwork.take(connection.network, 1);
        }
    }
  }

  /**
   * Compares the memory use of the two networks first, so that an attacker gains nothing from many small connections.
   */
  #usesMore(one: Connection, other: Connection): boolean {
    const difference = this.#bytesByNetwork.usedBy(one.network) - this.#bytesByNetwork.usedBy(other.network);
    return difference === 0 ? one.waitingBytes > other.waitingBytes : difference > 0;
  }
}
