import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { apiDescriptorSet } from '../../../src/adapters/api-descriptor-set.ts';
import { ReplyConverter, type HttpApi } from '../../../src/adapters/http/json-api.ts';
import { ApiDescriptors, isReadOnly } from '../../../src/adapters/http/json-methods.ts';
import { HttpListener, type HttpListenOptions } from '../../../src/adapters/http/listener.ts';
import { hostAndPort } from '../../../src/base/endpoint.ts';
import type { Identity } from '../../../src/base/identity.ts';
import { ok, refused, type Result } from '../../../src/base/result.ts';
import { statusOf, statusOk, type Status } from '../../../src/base/status.ts';
import { streamLimitsDefault, type AcceptedStream, type StreamAcceptor } from '../../../src/ports/stream.ts';
import { acceptUnary } from '../../../src/ports/unary.ts';
import { publishRequestCodec, readRequestCodec, readResponseCodec } from '../../../src/wire/api/records.ts';
import { encodeErrorDetails, statusOfError } from '../../../src/wire/error-details.ts';
import { makeTestAuthority } from '../certificates.ts';
import { silentLog } from '../../conformance/stream-grpc-fixture.ts';
import { publicMethods } from '../../node/invalid-requests.ts';
import { answerTo, envelope, envelopesIn, JsonClient } from './json-client.ts';

const publish = 'RecordService/Publish';
const read = 'RecordService/Read';

/** Requests and final statuses that the handlers have received. */
const received: Uint8Array[] = [];
const closed: Status[] = [];
let answer: Result<Uint8Array, Status> = ok(new Uint8Array(0));
let onRead: (stream: AcceptedStream) => void = (stream) => stream.close(statusOk);
let acceptedReads = 0;
let readerIdentity: Identity | undefined;
let listener: HttpListener;
let client: JsonClient;

const acceptPublish = acceptUnary(
  (_call, ownedRequest) => {
    received.push(ownedRequest);
    return Promise.resolve(answer.ok ? ok([answer.value]) : answer);
  },
  (fault) => expect.unreachable(String(fault)),
);

const acceptRead: StreamAcceptor = ({ identity }, stream) => {
  acceptedReads += 1;
  readerIdentity = identity;
  return {
    onMessage(ownedMessage) {
      received.push(ownedMessage);
      stream.release(ownedMessage.length);
    },
    onCredit: () => onRead(stream),
    onEnd: () => onRead(stream),
    onClose: (status) => closed.push(status),
  };
};

const methods = new Map([
  [`odradek.v1.${publish}`, acceptPublish],
  [`odradek.v1.${read}`, acceptRead],
]);

async function listen(
  changes: Partial<HttpApi> = {},
  security?: NonNullable<HttpListenOptions['security']>,
): Promise<void> {
  listener = new HttpListener({
    endpoint: '127.0.0.1:0',
    connectionsMax: 100,
    eventLog: silentLog,
    pages: {},
    security,
    api: {
      descriptorSet: apiDescriptorSet,
      findMethods: () => methods,
      hostNames: ['broker-1.internal'],
      readOnlyReason: undefined,
      limits: streamLimitsDefault,
      eventLog: silentLog,
      onFatal: (fault) => expect.unreachable(String(fault)),
      ...changes,
    },
  });
  await listener.listen();
  client = new JsonClient(listener.endpoint);
}

beforeEach(async () => {
  received.length = 0;
  closed.length = 0;
  acceptedReads = 0;
  answer = ok(new Uint8Array(0));
  onRead = (stream) => stream.close(statusOk);
  await listen();
});

afterEach(() => {
  vi.useRealTimers();
  listener.close();
});

const record = { key: 'ada', bytes: Buffer.from([0xfb, 0xff]).toString('base64') };

test('a unary call has messages in the JSON format of Protocol Buffers', async () => {
  answer = ok(Buffer.from([0x0a, 0x06, 0x08, 0x01, 0x10, 0xff, 0xff, 0x03]));
  const { httpStatus, json } = await client.call(publish, { topic: 'orders', records: [record] });
  expect(httpStatus).toBe(200);
  expect(json).toEqual({ records: [{ partition: 1, offset: '65535' }] });
  const request = publishRequestCodec.decode(received[0] ?? new Uint8Array(0));
  expect(request).toMatchObject({ ok: true, value: { topic: 'orders' } });
  expect(Buffer.from(received[0] ?? []).includes(Buffer.from([0xfb, 0xff]))).toBe(true);
});

test('clients of the Connect protocol can also send binary messages', async () => {
  const reply = Buffer.from([0x0a, 0x06, 0x08, 0x01, 0x10, 0xff, 0xff, 0x03]);
  answer = ok(reply);
  const request = Buffer.from('\n\u0006orders');
  const unary = await client.send(publish, request, { 'content-type': 'application/proto' });
  expect(unary.headers['content-type']).toBe('application/proto');
  expect(unary.body).toEqual(reply);
  expect(Buffer.from(received[0] ?? [])).toEqual(request);
  onRead = (stream) => {
    stream.send([page('one')]);
    stream.close(statusOk);
  };
  const type = 'application/connect+proto';
  const streamed = await client.send(read, Buffer.concat([Buffer.from([0, 0, 0, 0, 8]), request]), {
    'content-type': type,
  });
  expect(streamed.headers['content-type']).toBe(type);
  expect(streamed.body.includes(Buffer.from(page('one')))).toBe(true);
  expect(streamed.body.subarray(-7)).toEqual(Buffer.from('\u0002\0\0\0\u0002{}'));
  expect(Buffer.from(received[1] ?? [])).toEqual(request);
});

test('a failed call returns the error with its details', async () => {
  answer = refused(statusOfError('unknown-topic', 'there is no topic orders', { topic: 'orders' }));
  const { httpStatus, json } = await client.call(publish, {});
  expect(httpStatus).toBe(404);
  expect(json).toMatchObject({ code: 'not_found', message: 'there is no topic orders' });
  const [detail] = json.details ?? [];
  expect(detail?.type).toBe('google.rpc.ErrorInfo');
  expect(detail?.debug).toEqual({ reason: 'UNKNOWN_TOPIC', domain: 'odradek', metadata: { topic: 'orders' } });
  expect(Buffer.from(detail?.value ?? '', 'base64').toString()).toContain('UNKNOWN_TOPIC');
});

test('a client without credentials gets the status 401', async () => {
  answer = refused(statusOf('unauthenticated', 'log in'));
  const { httpStatus, headers } = await client.send(publish, '{}');
  expect(httpStatus).toBe(401);
  expect(headers['www-authenticate']).toMatch(/^Basic /);
});

function page(text: string): Uint8Array {
  const record = { partition: 0, offset: 0, timestampMs: 0, key: null, value: text, headers: [], notRendered: [] };
  return readResponseCodec.encode({ records: [record as never], unreadable: [] });
}

test('a stream without credentials gets the status 401, so that a browser repeats it with credentials', async () => {
  onRead = (stream) => stream.close(statusOf('unauthenticated', 'log in'));
  const { httpStatus, headers, body } = await client.send(read, envelope({}), {
    'content-type': 'application/connect+json',
  });
  expect(httpStatus).toBe(401);
  expect(headers['www-authenticate']).toMatch(/^Basic /);
  expect(JSON.parse(body.toString())).toEqual({ code: 'unauthenticated', message: 'log in' });
});

test('a stream whose credentials become invalid after its first message ends with the error', async () => {
  onRead = (stream) => {
    stream.send([page('one')]);
    stream.close(statusOf('unauthenticated', 'log in'));
  };
  const [, last] = await client.stream(read, {});
  expect(last).toEqual({ flags: 2, json: { error: { code: 'unauthenticated', message: 'log in' } } });
});

test('a stream ends with a message that contains the error', async () => {
  onRead = (stream) => {
    stream.send([page('one')]);
    stream.close(statusOf('unavailable', 'the broker stops'));
  };
  const [first, last] = await client.stream(read, { topic: 'orders', fromOffset: '7' });
  expect(first).toMatchObject({ flags: 0, json: { records: [{ text: 'one' }] } });
  expect(last).toEqual({ flags: 2, json: { error: { code: 'unavailable', message: 'the broker stops' } } });
  expect(readRequestCodec.decode(received[0] ?? new Uint8Array(0))).toMatchObject({ value: { topic: 'orders' } });
  expect(closed).toMatchObject([{ name: 'unavailable' }]);
});

test('the node stops sending to a client that does not read, and ends the call when the client disconnects', async () => {
  let sentBytes = 0;
  const text = 'x'.repeat(10_000);
  onRead = (stream) => {
    for (; stream.creditBytes > 0; sentBytes += text.length) stream.send([page(text)]);
  };
  const opened = client.open(read, { 'content-type': 'application/connect+json' });
  opened.end(envelope({ topic: 'orders' }));
  const [response] = (await once(opened, 'response')) as [IncomingMessage];
  response.pause();
  let before = -1;
  while (before !== sentBytes) {
    before = sentBytes;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  expect(sentBytes).toBeGreaterThan(100_000);
  // The kernel buffers of both sockets can contain some megabytes.
  expect(sentBytes).toBeLessThan(20_000_000);
  expect(closed).toEqual([]);
  opened.destroy();
  await expect.poll(() => closed).toMatchObject([{ name: 'cancelled' }]);
});

test('a call ends at the deadline of the client', async () => {
  onRead = () => {};
  const [last] = await client.stream(read, {}, { 'connect-timeout-ms': '50' });
  expect(last).toMatchObject({ flags: 2, json: { error: { code: 'deadline_exceeded' } } });
  expect(closed).toMatchObject([{ name: 'deadline-exceeded' }]);
  expect((await client.call(publish, {}, { 'connect-timeout-ms': 'soon' })).httpStatus).toBe(400);
});

test.each([
  ['another origin', 403, 'from a web page at', { origin: 'http://evil.example' }],
  ['another port of this machine', 403, 'from a web page at', { origin: 'http://127.0.0.1:1' }],
  ['a page without an origin', 403, 'from a web page at', { origin: 'null' }],
  ['a name that an attacker has directed to this node', 403, 'does not have the host name', { host: 'evil.example' }],
  ['a form of a web page', 415, 'application/json', { 'content-type': 'text/plain' }],
  ['a compressed request', 415, 'compress', { 'content-encoding': 'gzip' }],
] as const)('the node rejects a request from %s', async (_, httpStatus, message, headers) => {
  const rejected = await client.call(publish, { topic: 'orders', records: [record] }, headers);
  expect(rejected.httpStatus).toBe(httpStatus);
  expect(rejected.json.message).toContain(message);
  expect(received).toEqual([]);
});

test('pages of the node can call the API under each name of the node', async () => {
  const { port } = new URL(`http://${listener.endpoint}`);
  for (const host of [listener.endpoint, `localhost:${port}`, `broker-1.internal:${port}`]) {
    const { httpStatus } = await client.send(publish, '{}', { host, origin: `http://${host}` });
    expect(httpStatus).toBe(200);
  }
});

test('an unknown method and a GET request get an error that names the remedy', async () => {
  const unknown = await client.call('RecordService/Publsh', {});
  expect(unknown).toMatchObject({ httpStatus: 404, json: { code: 'unimplemented' } });
  expect(unknown.json.message).toContain('did you mean odradek.v1.RecordService/Publish?');
  expect((await client.send(publish, '', {}, 'GET')).httpStatus).toBe(405);
});

const deepJson = `{"records":[{"json":${'['.repeat(1_000_000)}`;
const invalidBodies: readonly (readonly [what: string, message: string, body: string | Uint8Array])[] = [
  ['text that is not JSON', 'JSON', '{"topic":'],
  ['no text', 'JSON', ''],
  ['an unknown field', 'topics', '{"topics":["a"]}'],
  ['an offset that is not a number', 'partition', '{"partition":"first"}'],
  ['deep JSON', 'nested levels', deepJson],
  ['very many values', 'values', `{"records":[${'{},'.repeat(500_000)}{}]}`],
  ['invalid UTF-8', 'encoded data was not valid', Buffer.from([0x22, 0xff, 0x22])],
  ['too many bytes', 'send smaller requests', Buffer.alloc(3 * 1024 * 1024, 0x20)],
];

test.each(invalidBodies)('a request with %s is rejected', async (_, message, body) => {
  const opened = client.open(publish);
  opened.end(body);
  const { httpStatus, body: text } = await answerTo(opened);
  expect(httpStatus).toBe(400);
  expect(text.toString()).toContain(message);
  expect(received).toEqual([]);
});

test('brackets inside a text do not count as nested levels', async () => {
  const text = `${'['.repeat(1000)}"\\${'{'.repeat(1000)}`;
  expect((await client.call(publish, { records: [{ text }] })).httpStatus).toBe(200);
});

test('a request that arrives too slowly ends with an error', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const opened = client.open(read, { 'content-type': 'application/connect+json', 'content-length': 100 });
  opened.write(envelope({}));
  const slow = answerTo(opened);
  await vi.waitFor(() => expect(acceptedReads).toBe(1), 10_000);
  vi.advanceTimersByTime(30_000);
  expect(envelopesIn((await slow).body)).toMatchObject([{ flags: 2, json: { error: { code: 'deadline_exceeded' } } }]);
  expect(received).toEqual([]);
});

test.each([
  ['an incomplete length', Buffer.from([0, 0, 0])],
  ['a length beyond the end', Buffer.from([0, 0, 0, 1, 0, 0x7b])],
  ['an unknown flag', envelope({}, 1)],
])('a stream request with %s is rejected', async (_, body) => {
  const answered = await client.send(read, body, { 'content-type': 'application/connect+json' });
  expect(answered.body.toString()).toContain('invalid_argument');
  expect(received).toEqual([]);
});

test('a port without changes serves only methods that change nothing', async () => {
  listener.close();
  await listen({ readOnlyReason: 'ask the administrator' });
  const { httpStatus, json } = await client.call(publish, { topic: 'orders', records: [record] });
  expect(httpStatus).toBe(403);
  expect(json.message).toBe('odradek.v1.RecordService/Publish is disabled: ask the administrator');
  expect(received).toEqual([]);
  expect(await client.stream(read, { topic: 'orders' })).toEqual([{ flags: 2, json: {} }]);
});

test('the proto files mark exactly the methods that change nothing', () => {
  const names = new ApiDescriptors(apiDescriptorSet())
    .ownMethods()
    .filter(({ descriptor }) => isReadOnly(descriptor))
    .map(({ name }) => name.replace(/^.*\//, ''));
  // GetMetadata can create topics, and FindCoordinator can create the topic of the groups.
  const changing = /^(?:GetMetadata|FindCoordinator)$/;
  const isReading = (name: string): boolean =>
    /^(?:Get|List|Watch|Fetch|Read|Describe|Search|Snapshot)/.test(name) && !changing.test(name);
  const all = publicMethods().map(({ path }) => path.replace(/^.*\//, ''));
  expect(names.sort()).toEqual(all.filter(isReading).sort());
});

test('a node that starts asks the client to retry', async () => {
  listener.close();
  await listen({ findMethods: () => undefined });
  expect(await client.call(publish, {})).toMatchObject({ httpStatus: 503, json: { code: 'unavailable' } });
});

test('a node with certificates requires credentials on loopback addresses too', async () => {
  await client.stream(read, {});
  expect(readerIdentity).toBeUndefined();
  listener.close();
  const authority = makeTestAuthority();
  const tls = { ...authority.node(1), clientCa: authority.cert };
  await listen({}, { tls, publicPaths: [], mayRead: () => false });
  await client.stream(read, {});
  expect(readerIdentity).toEqual({ type: 'anonymous' });
});

test('a large response is converted again only if its bytes or its method differ, or after many other responses', () => {
  const converter = new ReplyConverter();
  const decode = vi.fn((bytes: Uint8Array) => ok(bytes[0] ?? 0));
  const newMethod = () => ({ reply: { encode: () => new Uint8Array(0), decode }, isUnary: true });
  const method = newMethod();
  const convert = (byte: number, called = method): unknown => converter.toJson(called, Buffer.alloc(10_000, byte));
  expect([1, 2, 1, 2].map((byte) => convert(byte))).toEqual(['1', '2', '1', '2'].map((text) => ok(Buffer.from(text))));
  expect(decode).toHaveBeenCalledTimes(2);
  convert(1, newMethod());
  expect(decode).toHaveBeenCalledTimes(3);
  for (let byte = 10; byte < 26; byte += 1) convert(byte);
  convert(1);
  expect(decode).toHaveBeenCalledTimes(20);
});

/** Sends several requests on a new connection, without waiting for the responses. */
function pipelineReads(count: number): Socket {
  const headers = 'host: localhost\r\ncontent-type: application/connect+json\r\ncontent-length: 0';
  const socket = connect(hostAndPort(listener.endpoint)).on('error', () => {});
  socket.write(`POST /odradek.v1.${read} HTTP/1.1\r\n${headers}\r\n\r\n`.repeat(count));
  return socket.resume();
}

test('a request that waits for the previous response leaves no open call when its connection closes', async () => {
  const socket = pipelineReads(2);
  onRead = () => socket.destroy();
  await vi.waitUntil(() => closed.length > 0, 60_000);
  expect(acceptedReads).toBe(1);
});

test('a request that arrives before the previous response is complete gets a response', async () => {
  const socket = pipelineReads(2);
  await vi.waitUntil(() => closed.length === 2, 60_000);
  expect(closed).toEqual([statusOk, statusOk]);
  socket.destroy();
});

test('the node closes a connection with many pipelined requests', async () => {
  const socket = pipelineReads(20);
  await vi.waitUntil(() => socket.destroyed || acceptedReads > 1, 60_000);
  expect(acceptedReads).toBeLessThanOrEqual(1);
});

test.each([
  ['without the header host', ''],
  ['with the header expect', 'host: localhost\r\nexpect: x\r\n'],
])('the node closes a connection with many pipelined requests %s', async (_, headers) => {
  const socket = connect(hostAndPort(listener.endpoint)).on('error', () => {});
  const responses: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => responses.push(chunk));
  socket.write(`GET / HTTP/1.1\r\n${headers}\r\n`.repeat(20));
  await vi.waitUntil(() => socket.destroyed || responses.length > 0, 60_000);
  expect(Buffer.concat(responses).toString()).not.toMatch(/HTTP\/1.1 (?:400|417)/);
});

const chunkedHeaders = 'host: localhost\r\ncontent-type: application/connect+json\r\ntransfer-encoding: chunked';
const oneByteChunk = '1\r\nx\r\n';

test('a request in chunks of one byte reaches the memory limit early', async () => {
  const socket = connect(hostAndPort(listener.endpoint)).on('error', () => {});
  socket.resume().write(`POST /odradek.v1.${read} HTTP/1.1\r\n${chunkedHeaders}\r\n\r\n`);
  await expect.poll(() => acceptedReads).toBe(1);
  socket.write(oneByteChunk.repeat(140_000));
  await expect.poll(() => closed).toMatchObject([{ name: 'resource-exhausted' }]);
  socket.destroy();
});

test('the node closes a connection whose waiting request has thousands of tiny chunks', async () => {
  onRead = () => {};
  const socket = pipelineReads(1);
  socket.write(`GET / HTTP/1.1\r\n${chunkedHeaders}\r\n\r\n${oneByteChunk.repeat(2_000)}`);
  await expect.poll(() => socket.destroyed).toBe(true);
});

test('the node stops parsing pipelined requests when it closes their connection', async () => {
  let parsed = 0;
  const count = (): void => void (parsed += 1);
  subscribe('http.server.request.start', count);
  onTestFinished(() => void unsubscribe('http.server.request.start', count));
  const socket = connect(hostAndPort(listener.endpoint)).on('error', () => {});
  socket.resume().write('GET / HTTP/1.1\r\n\r\n'.repeat(900));
  await expect.poll(() => socket.destroyed).toBe(true);
  expect(parsed).toBeGreaterThan(2);
  expect(parsed).toBeLessThan(200);
});

test('the node does not search for a similar method name for an anonymous client', async () => {
  const authority = makeTestAuthority();
  listener.close();
  await listen({}, { tls: { ...authority.node(1), clientCa: authority.cert }, publicPaths: [], mayRead: () => false });
  const { json } = await client.call('RecordService/Publsh', {});
  expect(json.message).toBe('the API has no method "odradek.v1.RecordService/Publsh"');
});

test.each([
  ['message', { message: '\ud800', metadata: {} }],
  ['metadata', { message: 'wrong name', metadata: { name: '\ud800' } }],
])('an error with a lone surrogate in its %s is sent without details', (_field, texts) => {
  const status = encodeErrorDetails({
    statusCode: 3,
    reason: 'WRONG',
    retryAfterMs: undefined,
    violations: [],
    ...texts,
  });
  expect(new ApiDescriptors(apiDescriptorSet()).errorDetails(status)).toEqual([]);
});
