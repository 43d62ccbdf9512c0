import { expect, test } from 'vitest';
import { assert, FaultError, InvariantError } from '../../../src/base/assert.ts';
import { ok, refused } from '../../../src/base/result.ts';
import type { Method, Service } from '../../../src/api/server/services.ts';
import type { RequestContext } from '../../../src/api/server/request-context.ts';
import {
  requestArrivalMsMax,
  requestBytesMaxDefault,
  serverStreamMethod,
  unaryMethod,
  type UnaryOutcome,
} from '../../../src/api/server/methods.ts';
import { healthRequestCodec } from '../../../src/wire/api/grpc-services.ts';
import { detailsOf, malformedBytes, openHooks, testHost, TestServer } from '../service-fixture.ts';

const path = 'odradek.test.v1.EchoService/Echo';
const hello = healthRequestCodec.encode({ service: 'hello' });

/** Returns the text of the request, unless the test passes another handler. */
function echo(
  handle: (context: RequestContext, text: string) => UnaryOutcome<{ service: string }> = (_context, text) =>
    ok({ service: text }),
): Service {
  return {
    name: 'odradek.test.v1.EchoService',
    methods: {
      Echo: unaryMethod(healthRequestCodec, healthRequestCodec, (context, request) => handle(context, request.service)),
    },
  };
}

test('a unary call is answered with the encoded reply', async () => {
  const { status, reply } = await new TestServer([echo()]).callUnary(path, hello);
  expect(status.name).toBe('ok');
  expect(reply).toEqual(Buffer.from(hello));
});

test('a handler gets the caller, its address, and the deadline', async () => {
  const contexts: RequestContext[] = [];
  const server = new TestServer([
    echo((context, text) => {
      contexts.push(context);
      return ok({ service: text });
    }),
  ]);
  await server.callUnary(path, hello, {
    headers: { 'odradek-client-id': 'billing', 'odradek-rack': 'r1', 'odradek-metadata-revision': '42' },
    deadlineMs: 250,
  });
  expect(contexts[0]).toMatchObject({
    method: path,
    identity: undefined,
    clientId: 'billing',
    listener: 'api',
    rack: 'r1',
    peer: '127.0.0.1:50000',
    authority: 'node.example:7081',
    deadlineAtMs: 1250,
    metadataRevision: 42,
  });
});

test('a handler sees the cancellation when the caller cancels the call', () => {
  const contexts: RequestContext[] = [];
  const server = new TestServer([
    echo((context) => {
      contexts.push(context);
      return new Promise(() => {});
    }),
  ]);
  const call = server.call(path).message(hello).end();
  expect(contexts[0]?.cancelled.aborted).toBe(false);
  call.cancel();
  expect(contexts[0]?.cancelled.aborted).toBe(true);
});

test.each([
  ['odradek-metadata-revision', '-1'],
  ['odradek-metadata-revision', '9007199254740992'],
  ['odradek-metadata-revision', 'many'],
  ['odradek-client-id', 'x'.repeat(256)],
])('the header %s with the value %s is rejected by name', async (name, value) => {
  const { status } = await new TestServer([echo()]).callUnary(path, hello, { headers: { [name]: value } });
  expect(status.name).toBe('invalid-argument');
  expect(status.message).toContain(name);
  expect(detailsOf(status).metadata).toEqual({ header: name });
});

test('malformed bytes are rejected with the reason and never reach the handler', async () => {
  let reached = false;
  const server = new TestServer([
    echo((_context, text) => {
      reached = true;
      return ok({ service: text });
    }),
  ]);
  const { status } = await server.callUnary(path, malformedBytes);
  expect(status.name).toBe('invalid-argument');
  expect(status.message).toContain(path);
  const details = detailsOf(status);
  expect(details.reason).toBe('INVALID_REQUEST');
  expect(details.violations[0]?.description).toContain('out of range');
  expect(reached).toBe(false);
});

test('an error response contains the reason, its details, and the retry delay', async () => {
  const problem = {
    error: 'node-starting',
    message: 'voter 1 reads its log; retry soon',
    metadata: { voter: '1' },
    retryAfterMs: 1250,
  } as const;
  const { status } = await new TestServer([echo(() => refused(problem))]).callUnary(path, hello);
  expect(status.name).toBe('unavailable');
  expect(detailsOf(status)).toEqual({
    statusCode: 14,
    message: problem.message,
    reason: 'NODE_STARTING',
    metadata: { voter: '1' },
    retryAfterMs: 1250,
    violations: [],
  });
});

test('a fault of the node ends the call with INTERNAL, is logged, and stops nothing else', async () => {
  const server = new TestServer([
    echo(() => {
      throw new FaultError('the disk is gone', {});
    }),
  ]);
  const { status } = await server.callUnary(path, hello);
  expect(detailsOf(status).reason).toBe('INTERNAL');
  expect(status.message).not.toContain('disk');
  expect(server.host.eventLog.events).toEqual([{ level: 'error', sentence: 'request failed' }]);
  expect(server.host.bugs).toEqual([]);
});

test('an error in a request decoder ends the call with INTERNAL, and does not end the process', async () => {
  const decode = (): never => {
    throw new RangeError('Invalid time value');
  };
  const methods = { Echo: unaryMethod({ decode }, healthRequestCodec, () => ok({ service: '' })) };
  const server = new TestServer([{ ...echo(), methods }]);
  const { status } = await server.callUnary(path, hello);
  expect(server.host.bugs).toEqual([]);
  expect(detailsOf(status).reason).toBe('INTERNAL');
});

test('an error during a stream of responses ends only the call, unless an invariant is violated', async () => {
  const faults = [new RangeError('Maximum call stack size exceeded'), new InvariantError('broken', {})];
  const Echo = serverStreamMethod(healthRequestCodec, (call) => {
    call.onFault(faults.shift());
    return undefined;
  });
  const server = new TestServer([{ ...echo(), methods: { Echo } }]);
  expect(detailsOf((await server.callUnary(path, hello)).status).reason).toBe('INTERNAL');
  expect(server.host.bugs).toEqual([]);
  await server.callUnary(path, hello);
  expect(server.host.bugs).toHaveLength(1);
});

test('an invariant violation in a handler reaches the host', async () => {
  const server = new TestServer([
    echo((_context, text) => {
      assert(text === '', 'the request has no text');
      return ok({ service: text });
    }),
  ]);
  const { status } = await server.callUnary(path, hello);
  expect(status.name).toBe('internal');
  expect(server.host.bugs).toHaveLength(1);
});

test('the authorize hook rejects a call before the request is read', async () => {
  const denied = refused({ error: 'invalid-request', message: 'access denied' } as const);
  const server = new TestServer([echo()], testHost({ hooks: { ...openHooks, authorize: () => denied } }));
  const { status } = await server.callUnary(path, malformedBytes);
  expect(status.message).toBe('access denied');
});

test('a call is authorized again when its request is complete, and the method learns of the rejection', async () => {
  const events: string[] = [];
  const streaming: Service = {
    name: 'odradek.test.v1.StreamService',
    methods: {
      Talk: () => ({
        onMessage: () => void events.push('message'),
        onCredit() {},
        onEnd: () => void events.push('end'),
        onClose: ({ name }) => void events.push(name),
      }),
    },
  };
  const denied = refused({ error: 'cluster-authorization-failed', message: 'access denied' } as const);
  const server = new TestServer([streaming], testHost({ hooks: { ...openHooks, authorizeAgain: () => denied } }));
  const call = server.call('odradek.test.v1.StreamService/Talk').message(hello).end();
  expect((await call.closed()).message).toBe('access denied');
  expect(events).toEqual(['message', 'permission-denied']);
});

test('a method that throws at the start of a call releases the place of that call', () => {
  const broken: Service = {
    name: 'odradek.test.v1.BrokenService',
    methods: {
      Break: () => {
        throw new FaultError('this method does not start', {});
      },
    },
  };
  const server = new TestServer([broken, echo()], testHost({ callsOpenMax: 1 }));
  expect(() => server.call('odradek.test.v1.BrokenService/Break')).toThrow(FaultError);
  expect(server.call(path).status).toBeUndefined();
});

const endless = echo(() => new Promise(() => {}));

/** Opens calls until one is refused, and returns the number of accepted calls. */
function openAll(server: TestServer, peer: string, callsMax = Infinity): number {
  let count = 0;
  while (count < callsMax && server.call(path, { peer }).status === undefined) count += 1;
  return count;
}

test('calls beyond the limit are rejected until an open call ends, and the error says what to do', async () => {
  const server = new TestServer([endless], testHost({ callsOpenMax: 2 }));
  const first = server.call(path).message(hello).end();
  server.call(path);

  const status = await server.call(path).closed();
  expect(status.name).toBe('resource-exhausted');
  expect(status.message).toBe(
    '2 calls are open on this node (limits.calls_open=2); close unused streams, retry later, or raise the limit',
  );
  expect(detailsOf(status).metadata).toEqual({ limit: 'limits.calls_open', value: '2' });
  expect(detailsOf(status).retryAfterMs).toBe(100);

  first.cancel();
  expect(server.call(path).status).toBeUndefined();
});

test('connections with the maximum number of calls leave room for hundreds of ordinary clients', () => {
  const server = new TestServer([endless], testHost({ callsOpenMax: 16_384 }));
  expect(openAll(server, '127.0.0.1:1')).toBeGreaterThan(900);
  for (let port = 2; port <= 20; port += 1) openAll(server, `127.0.0.1:${port}`);
  for (let port = 1001; port <= 2000; port += 1) expect(openAll(server, `127.0.0.1:${port}`, 4)).toBe(4);
});

test('one address with any number of connections leaves half of the calls to other addresses', () => {
  const server = new TestServer([endless], testHost({ callsOpenMax: 1600 }));
  for (let port = 1; port <= 1000; port += 1) openAll(server, `10.0.0.1:${port}`);
  for (let port = 1; port <= 100; port += 1) expect(openAll(server, `10.0.0.2:${port}`, 3)).toBe(3);
});

const health: Service = { name: 'grpc.health.v1.Health', methods: { Check: endless.methods['Echo'] as Method } };

test('one address cannot use all calls with health checks', () => {
  const server = new TestServer([endless, health], testHost({ callsOpenMax: 1600 }));
  for (let port = 1; port <= 1000; port += 1)
    while (server.call('grpc.health.v1.Health/Check', { peer: `10.0.0.1:${port}` }).status === undefined);
  for (let port = 1; port <= 100; port += 1) expect(openAll(server, `10.0.0.2:${port}`, 3)).toBe(3);
});

test('when clients use all calls, health checks and calls from other nodes are still accepted', () => {
  const server = new TestServer([endless, health], testHost({ callsOpenMax: 320 }));
  for (let port = 1; port <= 100; port += 1) openAll(server, `127.0.0.1:${port}`);
  expect(server.call(path, { peer: '127.0.0.1:101' }).status?.name).toBe('resource-exhausted');
  expect(server.call('grpc.health.v1.Health/Check', { peer: '127.0.0.1:101' }).status).toBeUndefined();
  const headers = { 'odradek-asked-for': '127.0.0.1:1' };
  for (let count = 0; count < 19; count += 1)
    expect(server.call(path, { peer: '127.0.0.1:102', headers }).status).toBeUndefined();
});

test('a request over the size limit of its method is rejected on arrival, not stored until it is complete', async () => {
  const server = new TestServer([echo()]);
  const call = server.call(path).message(healthRequestCodec.encode({ service: 'x'.repeat(requestBytesMaxDefault) }));
  const status = await call.closed();
  expect(status.name).toBe('invalid-argument');
  expect(detailsOf(status).metadata).toEqual({ limit: 'requestBytesMax', value: String(requestBytesMaxDefault) });
});

test('a request that never completes is cancelled after its timeout', async () => {
  const server = new TestServer([echo()]);
  const call = server.call(path).message(hello);
  server.host.clock.advance(requestArrivalMsMax - 1);
  expect(call.status).toBeUndefined();
  server.host.clock.advance(1);
  expect((await call.closed()).name).toBe('deadline-exceeded');
});

test('a complete call leaves no timer behind', async () => {
  const server = new TestServer([echo()]);
  await server.callUnary(path, hello);
  expect(server.host.clock.waitingCount).toBe(0);
});
