import { EventEmitter } from 'node:events';
import type { Http2Server } from 'node:http2';
import { expect, test } from 'vitest';
import {
  scheduleStreamsFairly,
  callsPerTurnMax,
  newConnectionsPerTurnMax,
  refusedMax,
  resetsPerTurnMax,
} from '../../../src/adapters/grpc/stream-scheduler.ts';

class FakeSession {
  destroyed = false;
  readonly name: string;
  readonly socket: { readonly remoteAddress: string };

  constructor(name: string, remoteAddress = '10.0.0.1') {
    this.name = name;
    this.socket = { remoteAddress };
  }

  destroy(): void {
    this.destroyed = true;
  }
}

class FakeStream extends EventEmitter {
  closed = false;
  writableFinished = false;
  readonly destroyed = false;
  readonly session: FakeSession;

  constructor(session: FakeStream['session']) {
    super();
    this.session = session;
  }

  push(): boolean {
    return true;
  }

  resume(): this {
    return this;
  }

  close(): void {
    this.closed = true;
  }

  takeAnswer(): void {
    this.writableFinished = true;
    this.closed = true;
    this.emit('close');
  }
}

/** A server with a listener that records the connection of each stream. */
function listeningServer(waitingBytesMax = Infinity) {
  const server = new EventEmitter();
  const begun: string[] = [];
  server.on('stream', (stream: FakeStream, { verb }: { verb: string }) => begun.push(`${stream.session.name} ${verb}`));
  scheduleStreamsFairly(server as unknown as Http2Server, waitingBytesMax);
  const open = (session: FakeStream['session'], count = 1): readonly FakeStream[] =>
    Array.from({ length: count }, () => {
      const stream = new FakeStream(session);
      server.emit('stream', stream, { verb: 'asks' });
      return stream;
    });
  return { begun, open };
}

const nextTurn = (): Promise<unknown> => new Promise(setImmediate);
const greedy = new FakeSession('greedy');
const modest = new FakeSession('modest');

test('a new call starts at once, and one among hundreds of another connection is next', async () => {
  const { begun, open } = listeningServer();
  open(greedy, 100);
  expect(begun).toHaveLength(newConnectionsPerTurnMax);
  open(modest);
  await nextTurn();
  expect(begun.slice(newConnectionsPerTurnMax)).toEqual(['greedy asks', 'modest asks']);
  for (let turn = 0; turn < 100; turn += 1) await nextTurn();
  expect(begun).toHaveLength(101);
});

test('a connection with an earlier response does not wait behind new connections', async () => {
  const { begun, open } = listeningServer();
  open(modest).forEach((stream) => stream.takeAnswer());
  await nextTurn();
  open(greedy, 1000);
  begun.length = 0;
  open(modest, callsPerTurnMax);
  expect(begun).toEqual(Array.from({ length: callsPerTurnMax }, () => 'modest asks'));
});

test('calls that are reset before their turn never start, and their errors stop nothing', async () => {
  const { begun, open } = listeningServer();
  for (const stream of open(greedy, 1000).slice(newConnectionsPerTurnMax)) {
    stream.emit('error', new Error('reset'));
    stream.closed = true;
  }
  await nextTurn();
  open(modest);
  expect(begun.slice(newConnectionsPerTurnMax)).toEqual(['modest asks']);
});

const waitingBytesMax = 16 * 1024 * 1024;

test('many small connections of one network cannot displace a large connection of another network', async () => {
  const { open } = listeningServer(waitingBytesMax);
  const ordinary = open(modest, 1000);
  const flood = Array.from({ length: 100 }, (_, at) => open(new FakeSession('greedy', `2001:db8::${at}`), 100)).flat();
  await nextTurn();
  expect(flood.filter(({ closed }) => closed)).toHaveLength(resetsPerTurnMax);
  for (let turn = 0; turn < 100; turn += 1) await nextTurn();
  expect(ordinary.filter(({ closed }) => closed)).toHaveLength(0);
  expect(flood.filter(({ closed }) => !closed).length).toBeLessThan(4000);
});

test('after very many refused streams, connections of the same network that open many streams are closed', () => {
  const { open } = listeningServer(waitingBytesMax);
  for (let streams = 0; streams < 2 * refusedMax.sameNetwork; streams += 1000) open(new FakeSession('greedy'), 1000);
  const [large, small, other] = [new FakeSession('large'), new FakeSession('small'), new FakeSession('other', '::2')];
  open(large, 1000);
  open(small, callsPerTurnMax);
  open(other, 1000);
  expect([large, small, other].map(({ destroyed }) => destroyed)).toEqual([true, false, false]);
});

test('the number of refused streams has a limit even if each connection has its own network', () => {
  const { open } = listeningServer(waitingBytesMax);
  const count = refusedMax.everyNetwork / 1000 + 10;
  const sessions = Array.from({ length: count }, (_, at) => new FakeSession('greedy', `10.0.1.${at}`));
  for (const session of sessions) open(session, 1000);
  expect(sessions.at(-1)?.destroyed).toBe(true);
});

test('grpc-js receives neither binary headers nor invalid headers', () => {
  const server = new EventEmitter();
  const received: unknown[] = [];
  server.on('stream', (_stream, headers) => received.push(headers));
  scheduleStreamsFairly(server as unknown as Http2Server, Infinity);
  const valid = { ':path': '/a.B/C', authorization: 'Basic YTpi', 'set-cookie': ['a', 'b'] };
  server.emit('stream', new FakeStream(modest), { ...valid, 'x-bin': ',,,', '!0': 'a', secret: 'a\tb' });
  expect(received).toEqual([valid]);
});
