import { Client, credentials, type Metadata, status as grpcCodes } from '@grpc/grpc-js';
import { connect as connectHttp2, constants } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { grpcNetwork } from '../../../src/adapters/grpc/network.ts';
import type { GrpcNetworkOptions } from '../../../src/adapters/grpc/options.ts';
import { hostAndPort } from '../../../src/base/endpoint.ts';
import { assert, FaultError, type InvariantError } from '../../../src/base/assert.ts';
import { statusOf, statusOk } from '../../../src/base/status.ts';
import type { EventLog } from '../../../src/ports/event-log.ts';
import type { AcceptedStream, Channel, Listener, StreamAcceptor, StreamHandlers } from '../../../src/ports/stream.ts';
import { conformanceNetworkOptions, until, wait } from '../../conformance/stream-grpc-fixture.ts';
import { callWithoutReading } from '../../e2e/hostile-client.ts';
import { patterned, RecordedStream, sameBytes } from '../../conformance/stream-harness.ts';
import { makeTestAuthority } from '../certificates.ts';

const noOptions = { deadlineMs: undefined, headers: {} };
const quiet: StreamHandlers = { onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} };
const cleanups: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

interface World {
  readonly listener: Listener;
  readonly channel: Channel;
  readonly logged: readonly string[];
  readonly bugs: readonly InvariantError[];
}

async function world(acceptor: StreamAcceptor, changes: Partial<GrpcNetworkOptions> = {}): Promise<World> {
  const logged: string[] = [];
  const bugs: InvariantError[] = [];
  const eventLog: EventLog = {
    emit: (level, sentence) => void logged.push(`${level}: ${sentence}`),
    with: () => eventLog,
  };
  const network = grpcNetwork({
    ...conformanceNetworkOptions,
    eventLog,
    onFatal: (bug) => void bugs.push(bug),
    ...changes,
  });
  const listener = await network.listen({
    endpoint: '127.0.0.1:0',
    methods: new Map([['test.Stream/Talk', acceptor]]),
  });
  const channel = network.channel(listener.endpoint);
  cleanups.push(
    () => listener.close(0),
    () => channel.close(),
  );
  return { listener, channel, logged, bugs };
}

async function talk(channel: Channel): Promise<RecordedStream> {
  const heard = new RecordedStream();
  const stream = channel.open('test.Stream/Talk', noOptions, heard);
  heard.stream = stream;
  stream.send([patterned(10, 1)]);
  stream.end();
  await until('the stream has closed', () => heard.closedAs !== undefined);
  return heard;
}

const greet: StreamAcceptor = (_, stream) => ({
  ...quiet,
  onEnd() {
    stream.send([Buffer.from('welcome')]);
    stream.close(statusOk);
  },
});

function dial(listener: Listener): Promise<Socket> {
  const socket = connect(hostAndPort(listener.endpoint));
  cleanups.push(() => void socket.destroy());
  return new Promise((resolve) => socket.once('connect', () => resolve(socket)));
}

test('a listener on a public address without TLS is rejected, unless the insecure setting allows it', async () => {
  const beyond = { endpoint: '0.0.0.0:0', methods: new Map<string, StreamAcceptor>() };
  const refused = grpcNetwork(conformanceNetworkOptions).listen(beyond);
  await expect(refused).rejects.toThrow(FaultError);
  await expect(refused).rejects.toThrow(/without TLS/);

  const logLines: string[] = [];
  const eventLog: EventLog = {
    emit: (level, sentence) => void logLines.push(`${level}: ${sentence}`),
    with: () => eventLog,
  };
  const loud = grpcNetwork({ ...conformanceNetworkOptions, eventLog, insecureNetworkAllowed: true });
  await (await loud.listen(beyond)).close(0);
  expect(logLines).toHaveLength(1);
  expect(logLines[0]).toMatch(/^warn: clients without TLS can connect to a public address/);

  const authority = makeTestAuthority();
  const listenerTls = { ...authority.node(1), clientCa: authority.cert };
  const encrypted = grpcNetwork({ ...conformanceNetworkOptions, listenerTls });
  await (await encrypted.listen(beyond)).close(0);
});

test('a TLS stream checks the CA of the listener, and an unknown CA is UNAVAILABLE', async () => {
  const authority = makeTestAuthority();
  const listenerTls = { ...authority.node(1), clientCa: authority.cert };
  const { channel, listener } = await world(greet, {
    listenerTls,
    channelTls: { ca: authority.cert, identity: undefined },
  });
  expect((await talk(channel)).closedAs).toEqual(statusOk);

  for (const channelTls of [{ ca: makeTestAuthority().cert, identity: undefined }, undefined]) {
    const stranger = grpcNetwork({ ...conformanceNetworkOptions, channelTls }).channel(listener.endpoint);
    expect((await talk(stranger)).closedAs?.name).toBe('unavailable');
    stranger.close();
  }
});

const throwingPlaces: readonly [string, (fail: () => never) => StreamAcceptor][] = [
  ['acceptor', (fail) => () => fail()],
  ['onMessage', (fail) => () => ({ ...quiet, onMessage: fail })],
  ['onEnd', (fail) => () => ({ ...quiet, onEnd: fail })],
];

test.each(throwingPlaces)(
  'an acceptor whose %s throws ends its call with INTERNAL, and nothing else',
  async (_, acceptor) => {
    const { channel, logged, bugs } = await world(
      acceptor(() => {
        throw new Error('the secret reason');
      }),
    );
    for (const attempt of [1, 2]) {
      const { closedAs } = await talk(channel);
      expect(closedAs?.name).toBe('internal');
      expect(closedAs?.message).not.toContain('secret');
      expect(logged).toHaveLength(attempt);
    }
    expect(logged[0]).toBe('error: a stream handler threw an error, so the node closes the stream');
    expect(bugs).toEqual([]);
  },
);

test.each(throwingPlaces)(
  'an invariant violation in the %s of an acceptor reaches the process',
  async (_, acceptor) => {
    const { channel, bugs } = await world(acceptor(() => assert(false, 'the sky stays up') as never));
    expect((await talk(channel)).closedAs?.name).toBe('internal');
    expect(bugs.map(({ message }) => message)).toEqual(['broken: the sky stays up']);
  },
);

test('a stream handler that throws at the caller ends its own stream and no other', async () => {
  const { channel, logged } = await world((_, stream) => {
    stream.send([patterned(5, 1)]);
    return quiet;
  });
  const closed: string[] = [];
  channel.open('test.Stream/Talk', noOptions, {
    ...quiet,
    onMessage() {
      throw new Error('cannot bear it');
    },
    onClose: (status) => void closed.push(status.name),
  });
  const other = new RecordedStream();
  channel.open('test.Stream/Talk', noOptions, other);
  await until('the throwing stream has closed', () => closed.length > 0 && other.messages.length === 1);
  expect(closed).toEqual(['internal']);
  expect(other.count('close')).toBe(0);
  expect(logged).toEqual(['error: a stream handler threw an error, so the node closes the stream']);
});

test('a handler that throws in onClose affects nothing else', async () => {
  const fail = (): never => {
    throw new Error('too late');
  };
  const { channel, logged } = await world((_, stream) => {
    stream.close(statusOk);
    return { ...quiet, onClose: fail };
  });
  channel.open('test.Stream/Talk', noOptions, { ...quiet, onClose: fail });
  const fresh = grpcNetwork(conformanceNetworkOptions).channel(channel.endpoint);
  fresh.close();
  fresh.open('test.Stream/Talk', noOptions, { ...quiet, onClose: fail });
  await until('both are logged', () => logged.length === 2);
  expect((await talk(channel)).closedAs).toEqual(statusOk);
});

test('standard gRPC clients get plain gRPC: status, message and details in the trailers', async () => {
  const details = patterned(100, 3);
  const { listener } = await world((_, stream) => {
    stream.send([patterned(5, 1)]);
    stream.close(statusOf('failed-precondition', 'räumen: 100 %', details));
    return quiet;
  });
  const client = new Client(listener.endpoint, credentials.createInsecure());
  const same = (bytes: Buffer): Buffer => bytes;
  const call = client.makeBidiStreamRequest('/test.Stream/Talk', same, same);
  const outcome = await new Promise<{ code: number; details: string; metadata: Metadata }>((resolve) => {
    call.on('data', () => {});
    call.on('error', () => {});
    call.on('status', resolve);
  });
  expect(outcome.code).toBe(grpcCodes.FAILED_PRECONDITION);
  expect(outcome.details).toBe('räumen: 100 %');
  expect(sameBytes(outcome.metadata.get('grpc-status-details-bin') as Buffer[], [details])).toBe(true);
  client.close();
});

test('a status that is too large for a trailer arrives truncated', async () => {
  const { channel } = await world((_, stream) => {
    stream.close(statusOf('aborted', `half a pair \uD800 ${'x'.repeat(100_000)}`, new Uint8Array(100_000)));
    return quiet;
  });
  const { closedAs } = await talk(channel);
  expect(closedAs?.name).toBe('aborted');
  expect(closedAs?.message.startsWith('half a pair \uFFFD xxx')).toBe(true);
  expect(closedAs?.message.length).toBe(4096);
  expect(closedAs?.details).toBeUndefined();
});

test('an invalid endpoint fails its streams with UNAVAILABLE and names the endpoint', async () => {
  const channel = grpcNetwork(conformanceNetworkOptions).channel('not an endpoint');
  const { closedAs } = await talk(channel);
  expect(closedAs?.name).toBe('unavailable');
  expect(closedAs?.message).toContain('not an endpoint');
  channel.close();
});

test('at the limit of connections, the connection that is idle for the longest time is closed', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, connectionsMax: 2 };
  const { listener, logged, channel } = await world(greet, { listenerLimits });
  const sockets = [await dial(listener), await dial(listener), await dial(listener)];
  for (const socket of sockets) socket.resume();
  await until('the first one is closed', () => sockets[0]?.readyState === 'closed');
  expect(logged).toEqual([
    'warn: rejecting connections: too many connections are open, in total or from one client address',
  ]);
  // A client that keeps connections open does not lock out other clients.
  expect((await talk(channel)).closedAs?.name).toBe('ok');
  for (const socket of sockets) socket.destroy();
});

test('a connection without a handshake is closed after a timeout', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, handshakeMsMax: 50 };
  const { listener, channel } = await world((_, stream) => ({ ...quiet, onEnd: () => stream.close(statusOk) }), {
    listenerLimits,
  });
  const silent = await dial(listener);
  silent.resume();
  const held = new RecordedStream();
  channel.open('test.Stream/Talk', noOptions, held);
  await until('the silent one is cut', () => silent.readyState === 'closed' || silent.closed);
  expect(held.count('close')).toBe(0);
});

test('a connection without streams is closed after an idle timeout', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, connectionIdleMsMax: 50 };
  const { listener } = await world(greet, { listenerLimits });
  const session = connectHttp2(`http://${listener.endpoint}`);
  await until('the idle one is closed', () => session.closed || session.destroyed);
});

test('a connection without ping replies is closed together with its open streams', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, keepaliveMs: 300, keepaliveAnswerMsMax: 300 };
  const closes: string[] = [];
  const { listener, channel } = await world(
    ({ headers }) => ({ ...quiet, onClose: () => void closes.push(headers['from'] ?? 'silent caller') }),
    { listenerLimits },
  );
  const answering = new RecordedStream();
  channel.open('test.Stream/Talk', { ...noOptions, headers: { from: 'answering caller' } }, answering);
  const target = { endpoint: listener.endpoint, method: 'test.Stream/Talk' };
  const [silent] = await callWithoutReading(target, { connections: 1, streams: 1 });
  await until('a stream is closed', () => closes.length > 0);
  expect(closes).toEqual(['silent caller']);
  expect(await silent?.closesWithin(1000)).toBe(true);
  expect(answering.count('close')).toBe(0);
});

test.each([
  ['sets no deadline', {}],
  ['would wait for hours', { 'grpc-timeout': '5H' }],
])('a caller that never reads its response and %s loses the stream after the close', async (_, deadline) => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, closeFlushMsMax: 100 };
  const closes: string[] = [];
  const { listener } = await world(
    (_, stream: AcceptedStream) => {
      stream.send([patterned(500_000, 1)]);
      stream.close(statusOk);
      return { ...quiet, onClose: (status) => void closes.push(status.name) };
    },
    { listenerLimits },
  );
  const session = connectHttp2(`http://${listener.endpoint}`, { settings: { initialWindowSize: 1000 } });
  session.on('error', () => {});
  const request = session.request({
    ':method': 'POST',
    ':path': '/test.Stream/Talk',
    'content-type': 'application/grpc',
    te: 'trailers',
    ...deadline,
  });
  request.on('error', () => {});
  request.pause();
  await until('the stream is reset', () => request.closed);
  expect(request.rstCode).toBe(constants.NGHTTP2_CANCEL);
  await until('the acceptor gets the reason', () => closes.length === 1);
  expect(session.destroyed).toBe(false);
  session.destroy();
});

/** Opens a call that begins messages of this size and does not complete them. */
function beginMessages(listener: Listener, { streams, bytes }: { streams: number; bytes: number }) {
  const session = connectHttp2(`http://${listener.endpoint}`);
  cleanups.push(() => session.destroy());
  session.on('error', () => {});
  return Array.from({ length: streams }, () => {
    const request = session.request({
      ':method': 'POST',
      ':path': '/test.Stream/Talk',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    const outcome: { status: string; resetCode: number | undefined } = { status: '', resetCode: undefined };
    request.on('response', (headers) => (outcome.status = String(headers['grpc-status'])));
    request.on('error', () => {});
    request.on('close', () => (outcome.resetCode = request.rstCode));
    request.resume();
    const prefix = Buffer.from([0, 0, 0, 0, 0]);
    prefix.writeUInt32BE(bytes, 1);
    request.write(Buffer.concat([prefix, Buffer.alloc(bytes - 1)]));
    return outcome;
  });
}

const isOverBudget = ({ resetCode }: { readonly resetCode: number | undefined }): boolean =>
  resetCode === constants.NGHTTP2_ENHANCE_YOUR_CALM;

test('streams with large messages over the memory budget are rejected, and other streams are not', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, connectionBytesMax: 1_000_000 };
  const { listener, channel } = await world(greet, { listenerLimits });
  const outcomes = beginMessages(listener, { streams: 10, bytes: 300_000 });
  await until('some are refused', () => outcomes.filter(isOverBudget).length >= 7);
  await wait(100);
  expect(outcomes.filter(({ resetCode }) => resetCode === undefined).length).toBeGreaterThan(0);
  expect((await talk(channel)).closedAs).toEqual(statusOk);
});

test('a stream is reset if its caller fills the window with tiny frames while the handler does not read', async () => {
  const limits = { ...conformanceNetworkOptions.limits, windowBytes: 64 * 1024 };
  const { listener } = await world(() => ({ ...quiet, onMessage() {} }), { limits });
  const session = connectHttp2(`http://${listener.endpoint}`).on('error', () => {});
  cleanups.push(() => session.destroy());
  const headers = { ':method': 'POST', ':path': '/test.Stream/Talk', 'content-type': 'application/grpc' };
  const request = session.request(headers).on('error', () => {});
  const message = Buffer.alloc(5 + limits.windowBytes);
  message.writeUInt32BE(limits.windowBytes, 1);
  const write = (bytes: Uint8Array) => new Promise((resolve) => request.write(bytes, resolve));
  await write(message);
  for (let sent = 0; sent < 40_000 && !request.closed; sent += 1) await write(new Uint8Array(1));
  await expect.poll(() => request.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM);
});

test('the memory budget of a listener covers all its connections', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, listenerBytesMax: 1_000_000 };
  const { listener } = await world(greet, { listenerLimits });
  const outcomes = Array.from({ length: 10 }, () => beginMessages(listener, { streams: 1, bytes: 300_000 })).flat();
  await until('some are refused', () => outcomes.filter(isOverBudget).length >= 7);
  await wait(100);
  expect(outcomes.filter(({ resetCode }) => resetCode === undefined).length).toBeGreaterThan(0);
});

test('an incomplete message is cancelled after a timeout', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, messageMsMax: 100 };
  const { listener, channel } = await world(() => quiet, { listenerLimits });
  const idle = new RecordedStream();
  channel.open('test.Stream/Talk', noOptions, idle);
  const outcomes = beginMessages(listener, { streams: 2, bytes: 1000 });
  await until('both are refused', () =>
    outcomes.every(({ status }) => status === String(grpcCodes.RESOURCE_EXHAUSTED)),
  );
  expect(idle.count('close')).toBe(0);
});

test('a handler that keeps its window is not mistaken for a slow caller', async () => {
  const listenerLimits = { ...conformanceNetworkOptions.listenerLimits, messageMsMax: 100 };
  const kept = new RecordedStream();
  kept.keepsBytes = true;
  const { channel } = await world(() => kept, { listenerLimits });
  const heard = new RecordedStream();
  const stream = channel.open('test.Stream/Talk', noOptions, heard);
  while (stream.creditBytes > 0) {
    while (stream.creditBytes > 0) stream.send([patterned(10_000, 1)]);
    await wait(30);
  }
  await wait(1200);
  expect(heard.count('close')).toBe(0);
});
