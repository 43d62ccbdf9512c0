/**
 * The attacks of hostile, broken and careless clients on a gRPC endpoint. Each attack works with any endpoint and any
 * method, makes the given number of invalid calls, and returns their outcomes.
 *
 * No attack waits forever: if the listener leaves a stream open, the attack closes the stream and counts it as
 * `left open`. See also http2-frames.ts and hostile-callers.test.ts.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { gzipSync } from 'node:zlib';
import {
  callHeaders,
  endHeaders,
  frame,
  frameTypes,
  grpcFrame,
  headerBlock,
  preface,
  RawConnection,
} from './http2-frames.ts';

export interface Target {
  readonly endpoint: string;
  /** A method with one request message, for example grpc.health.v1.Health/Check. */
  readonly method: string;
}

/** Number of invalid calls per outcome: a gRPC status code (`status 3`), `closed`, `refused` or `left open`. */
export type Endings = ReadonlyMap<string, number>;

export interface Attack {
  readonly name: string;
  /** Correct outcomes of the attack. */
  readonly expected: readonly string[];
  /** Makes the given number of invalid calls. */
  readonly run: (target: Target, calls: number) => Promise<Endings>;
}

/** Longer than the response to any valid call takes, also on a busy machine. */
const answerMsMax = 8000;
const callsAtOnceMax = 64;
const anyStatus = Array.from({ length: 17 }, (_, code) => `status ${code}`);

class Tally {
  readonly endings = new Map<string, number>();

  count(ending: string): void {
    this.endings.set(ending, (this.endings.get(ending) ?? 0) + 1);
  }
}

/** Keeps one session to the endpoint, and opens a new session if the listener has closed the old session. */
class Sessions {
  readonly #endpoint: string;
  #session: ClientHttp2Session | undefined;

  constructor(endpoint: string) {
    this.#endpoint = endpoint;
  }

  current(): ClientHttp2Session {
    if (this.#session === undefined || this.#session.closed || this.#session.destroyed) {
      this.#session = connect(`http://${this.#endpoint}`, { maxSendHeaderBlockLength: 2 ** 24 });
      this.#session.on('error', () => {});
    }
    return this.#session;
  }

  end(): void {
    this.#session?.destroy();
  }
}

interface BadCall {
  readonly headers?: Readonly<Record<string, string | string[]>>;
  readonly body?: Uint8Array;
  /** The client does not end its side of the stream. */
  readonly unfinished?: boolean;
}

function makeBadCall(sessions: Sessions, { method }: Target, { headers, body, unfinished }: BadCall): Promise<string> {
  return new Promise((resolve) => {
    let status: string | undefined;
    let request;
    try {
      request = sessions.current().request({
        ':method': 'POST',
        ':path': `/${method}`,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...headers,
      });
    } catch {
      resolve('refused');
      return;
    }
    const timer = setTimeout(() => {
      request.close(constants.NGHTTP2_CANCEL);
      resolve('left open');
    }, answerMsMax);
    const heard = (fields: Readonly<Record<string, unknown>>): void => {
      if (fields['grpc-status'] !== undefined) status = `status ${Number(fields['grpc-status'])}`;
      else if (fields[':status'] !== undefined && fields[':status'] !== 200)
        status = `http ${Number(fields[':status'])}`;
    };
    request.on('response', heard);
    request.on('trailers', heard);
    request.on('error', () => {});
    request.on('close', () => {
      clearTimeout(timer);
      resolve(status ?? 'closed');
    });
    request.resume();
    if (body !== undefined) request.write(body);
    if (unfinished !== true) request.end();
    else request.on('end', () => request.close());
  });
}

/**
 * Makes a limited number of concurrent calls on one session, and opens a new session if the listener closes the
 * session.
 */
async function makeBadCalls(target: Target, calls: number, badCall: (index: number) => BadCall): Promise<Endings> {
  const tally = new Tally();
  const sessions = new Sessions(target.endpoint);
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < calls) {
      const index = next;
      next += 1;
      tally.count(await makeBadCall(sessions, target, badCall(index)));
    }
  };
  await Promise.all(Array.from({ length: Math.min(calls, callsAtOnceMax) }, worker));
  sessions.end();
  return tally.endings;
}

/**
 * Opens one plain connection per call. `break` sends the invalid bytes, and then the listener has some time to close
 * the connection.
 */
async function breakConnections(
  { endpoint }: Target,
  calls: number,
  speak: (connection: RawConnection, index: number) => Promise<void>,
): Promise<Endings> {
  const tally = new Tally();
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < calls) {
      const index = next;
      next += 1;
      const connection = await RawConnection.open(endpoint);
      await speak(connection, index);
      tally.count((await connection.closesWithin(answerMsMax)) ? 'closed' : 'left open');
      connection.destroy();
    }
  };
  await Promise.all(Array.from({ length: Math.min(calls, callsAtOnceMax) }, worker));
  return tally.endings;
}

const hello = Buffer.concat([preface, frame(frameTypes.settings, 0, 0)]);

/** Returns random protobuf tags, lengths and numbers, which are rarely a valid message. */
function malformedMessage(index: number): Uint8Array {
  const kinds = [
    () => randomBytes(randomInt(1, 200)),
    () => Buffer.from([0x0a, 0xff, 0xff, 0xff, 0xff, 0x7f]),
    () => Buffer.from([0x0a, 0x05, 0xc3, 0x28, 0xff, 0xfe, 0x00]),
    () => Buffer.alloc(50, 0x0b),
    () => Buffer.alloc(20, 0xff),
    () => Buffer.concat([Buffer.from([0x0a, 0x80, 0x10]), Buffer.alloc(2048, 0x41)]),
  ];
  return kinds[index % kinds.length]?.() ?? new Uint8Array();
}

const wrongFrames: readonly ((messageBytesMax: number) => Buffer)[] = [
  () => grpcFrame(Buffer.alloc(10), { length: 0xffff_ffff }),
  (messageBytesMax) => grpcFrame(Buffer.alloc(10), { length: messageBytesMax + 1 }),
  () => grpcFrame(randomBytes(100), { compressed: 1 }),
  () => grpcFrame(Buffer.alloc(3), { compressed: 255 }),
];

/** The compressed message is small, but the decompressed message is larger than every limit. */
const bomb = grpcFrame(gzipSync(Buffer.alloc(32 * 1024 * 1024)), { compressed: 1 });

const crookedHeaders: readonly Readonly<Record<string, string | string[]>>[] = [
  { 'grpc-timeout': '99999999H' },
  { 'grpc-timeout': 'soon' },
  { 'grpc-timeout': '-1S' },
  { 'grpc-encoding': 'rot13' },
  { 'content-type': 'text/html' },
  { 'content-type': 'application/grpc-web' },
  { ':path': '/' },
  { ':path': '/../../etc/passwd' },
  { ':path': `/${'x'.repeat(10_000)}` },
  { ':method': 'GET' },
  { ':authority': '\u00ff'.repeat(300) },
  { 'grpc-trace-bin': '!!!not base64!!!' },
  { __proto__x: 'polluted', constructor: 'polluted' },
  { 'grpc-status': '0' },
];

export const attacks: readonly Attack[] = [
  {
    name: 'malformed protobuf',
    // Random bytes are sometimes a valid message, which gets a normal response.
    expected: anyStatus,
    run: (target, calls) => makeBadCalls(target, calls, (index) => ({ body: grpcFrame(malformedMessage(index)) })),
  },
  {
    name: 'frames with a wrong length or compression flag',
    expected: [...anyStatus.slice(1), 'closed'],
    run: (target, calls) =>
      makeBadCalls(target, calls, (index) => ({
        body: wrongFrames[index % wrongFrames.length]?.(8 * 1024 * 1024) ?? Buffer.alloc(0),
        headers: index % 2 === 0 ? { 'grpc-encoding': 'gzip' } : {},
        // Some invalid frames keep the stream open, because a client may wait for a response after it has sent
        // everything.
        unfinished: index % wrongFrames.length < 2,
      })),
  },
  {
    name: 'decompression bombs',
    expected: [...anyStatus.slice(1), 'closed'],
    run: (target, calls) => makeBadCalls(target, calls, () => ({ body: bomb, headers: { 'grpc-encoding': 'gzip' } })),
  },
  {
    name: 'half a message',
    expected: [...anyStatus.slice(1), 'closed'],
    run: (target, calls) =>
      makeBadCalls(target, calls, () => ({ body: grpcFrame(Buffer.alloc(100), { length: 200 }) })),
  },
  {
    name: 'crooked headers',
    expected: [...anyStatus, 'http 415', 'closed', 'refused'],
    run: (target, calls) =>
      makeBadCalls(target, calls, (index) => ({
        headers: crookedHeaders[index % crookedHeaders.length] ?? {},
        body: grpcFrame(new Uint8Array()),
      })),
  },
  {
    name: 'many and large headers',
    expected: [...anyStatus.slice(1), 'closed', 'refused', 'http 431'],
    run: (target, calls) =>
      makeBadCalls(target, calls, (index) => ({
        headers:
          index % 2 === 0
            ? Object.fromEntries(Array.from({ length: 1000 }, (_, at) => [`x-flood-${at}`, 'y'.repeat(40)]))
            : { 'x-flood': 'y'.repeat(200_000) },
      })),
  },
  {
    name: 'streams opened and reset in a loop',
    expected: ['reset'],
    run: resetInALoop,
  },
  {
    name: 'random bytes, other protocols and broken prefaces',
    expected: ['closed'],
    run: (target, calls) =>
      breakConnections(target, calls, async (connection, index) => {
        const openings = [
          randomBytes(200),
          Buffer.from('GET / HTTP/1.1\r\nHost: odradek\r\n\r\n'),
          Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03, 0x03, ...randomBytes(500)]),
          Buffer.concat([preface.subarray(0, 20), randomBytes(50)]),
          Buffer.concat([preface, randomBytes(500)]),
        ];
        await connection.write(openings[index % openings.length] ?? preface);
      }),
  },
  {
    name: 'frames that break the rules of HTTP/2',
    expected: ['closed'],
    run: (target, calls) =>
      breakConnections(target, calls, async (connection, index) => {
        const faults = [
          frame(frameTypes.data, 0, 0, Buffer.alloc(10)),
          frame(frameTypes.window, 0, 0, Buffer.from([0x7f, 0xff, 0xff, 0xff])),
          frame(frameTypes.headers, endHeaders, 2, headerBlock(callHeaders(target.method, target.endpoint))),
          frame(frameTypes.settings, 0, 1),
          frame(frameTypes.settings, 0, 0, Buffer.from([0, 4, 0xff, 0xff, 0xff, 0xff])),
          frame(frameTypes.continuation, 0, 1, Buffer.alloc(10)),
          frame(frameTypes.headers, endHeaders, 1, Buffer.alloc(100, 0xff)),
          frame(frameTypes.ping, 0, 0, Buffer.alloc(3)),
        ];
        await connection.write(Buffer.concat([hello, faults[index % faults.length] ?? hello]));
      }),
  },
  {
    name: 'headers that never end',
    expected: ['closed'],
    run: (target, calls) =>
      breakConnections(target, calls, async (connection) => {
        const piece = headerBlock(Array.from({ length: 100 }, (_, at) => [`x-${at}`, 'y'.repeat(100)] as const));
        const start = headerBlock(callHeaders(target.method, target.endpoint));
        await connection.write(Buffer.concat([hello, frame(frameTypes.headers, 0, 1, start)]));
        for (let count = 0; count < 100 && !connection.isClosed; count += 1)
          await connection.write(frame(frameTypes.continuation, 0, 1, piece));
      }),
  },
];

/** Opens and resets many streams in each packet. If the listener closes the session, the attack opens a new session. */
async function resetInALoop({ endpoint, method }: Target, calls: number): Promise<Endings> {
  const tally = new Tally();
  const start = headerBlock(callHeaders(method, endpoint));
  const cancel = Buffer.from([0, 0, 0, 8]);
  for (let made = 0; made < calls;) {
    const connection = await RawConnection.open(endpoint);
    await connection.write(hello);
    for (let stream = 1; made < calls && !connection.isClosed && stream < 4000; stream += 200) {
      const packet: Buffer[] = [];
      for (let at = stream; at < stream + 200; at += 2) {
        packet.push(frame(frameTypes.headers, endHeaders, at, start), frame(frameTypes.reset, 0, at, cancel));
        tally.count('reset');
        made += 1;
      }
      await connection.write(Buffer.concat(packet));
    }
    await connection.closesWithin(20);
    connection.destroy();
  }
  return tally.endings;
}

/** Sends the preface, the header of a frame or a header block byte by byte, and never completes it. */
export async function slowloris(
  { endpoint, method }: Target,
  connections: number,
  timeoutMs: number,
): Promise<Endings> {
  const tally = new Tally();
  const unfinished = frame(frameTypes.headers, 0, 1, headerBlock(callHeaders(method, endpoint)));
  const speak = async (index: number): Promise<void> => {
    const connection = await RawConnection.open(endpoint);
    const slowly = index % 2 === 0 ? preface : unfinished;
    if (index % 2 === 1) await connection.write(hello);
    const stopAtMs = performance.now() + timeoutMs;
    for (let at = 0; at < slowly.length - 1 && performance.now() < stopAtMs && !connection.isClosed; at += 1) {
      await connection.write(slowly.subarray(at, at + 1));
      await connection.closesWithin(timeoutMs / slowly.length);
    }
    tally.count((await connection.closesWithin(Math.max(0, stopAtMs - performance.now()))) ? 'closed' : 'left open');
    connection.destroy();
  };
  await Promise.all(Array.from({ length: connections }, (_, index) => speak(index)));
  return tally.endings;
}

/** Opens connections that send the greeting and then nothing. */
export async function openIdleConnections({ endpoint }: Target, count: number): Promise<readonly RawConnection[]> {
  const connections: RawConnection[] = [];
  for (let index = 0; index < count; index += 1) {
    const connection = await RawConnection.open(endpoint);
    await connection.write(hello);
    connections.push(connection);
  }
  return connections;
}

/** Requests as much data as possible and reads nothing, because the window of the stream is zero. */
export async function callWithoutReading(
  { endpoint, method }: Target,
  { connections, streams }: { connections: number; streams: number },
  message: Uint8Array = new Uint8Array(),
): Promise<readonly RawConnection[]> {
  const noWindow = frame(frameTypes.settings, 0, 0, Buffer.from([0, 4, 0, 0, 0, 0]));
  const start = headerBlock(callHeaders(method, endpoint));
  const all: RawConnection[] = [];
  for (let index = 0; index < connections; index += 1) {
    const connection = await RawConnection.open(endpoint);
    const calls = Array.from({ length: streams }, (_, at) => [
      frame(frameTypes.headers, endHeaders, 2 * at + 1, start),
      frame(frameTypes.data, message.length > 0 ? 0 : 1, 2 * at + 1, grpcFrame(message)),
    ]).flat();
    await connection.write(Buffer.concat([preface, noWindow, ...calls]));
    all.push(connection);
  }
  return all;
}
