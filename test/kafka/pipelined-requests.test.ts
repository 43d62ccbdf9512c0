import { expect, test } from 'vitest';
import { ok, refused } from '../../src/base/result.ts';
import { encodeRequest } from '../../src/kafka/codec.ts';
import { acceptKafka } from '../../src/kafka/connection.ts';
import type { KafkaContext } from '../../src/kafka/handler.ts';
import { apiVersionsApi } from '../../src/kafka/messages/metadata.ts';
import type { IncomingStream } from '../../src/ports/stream.ts';

const runPromiseCallbacks = () => new Promise((resolve) => setImmediate(resolve));

/** Opens a connection to a node whose turns of the event loop end only when the test calls `endTurn`. */
function connect() {
  const soon: (() => void)[] = [];
  const node = {
    clock: { monotonicMs: () => 0, callSoon: (action: () => void) => soon.push(action) },
    metadata: { find: () => refused({ error: 'node-starting', message: 'the node is starting' }) },
    quotas: { connect: () => ok(undefined), disconnect() {} },
    log: { streams: new Set() },
    calls: { ended() {} },
  };
  const seen = { responses: 0, isClosed: false };
  const stream = {
    creditBytes: 1,
    release() {},
    send: () => (seen.responses += 1),
    close: () => (seen.isClosed = true),
  };
  const accept = acceptKafka(node as unknown as KafkaContext);
  const connection = accept({ peer: 'client' } as IncomingStream, stream);
  const header = { version: 0, correlationId: 1, clientId: 'test' };
  const software = { clientSoftwareName: 'x', clientSoftwareVersion: '1' };
  const send = () => connection.onMessage(Buffer.concat(encodeRequest(apiVersionsApi, header, software)));
  const endTurn = async () => {
    for (const action of soon.splice(0)) action();
    await runPromiseCallbacks();
  };
  return { connection, seen, send, endTurn };
}

test('a connection starts its first request at once, and then one request in each turn of the event loop', async () => {
  const { seen, send, endTurn } = connect();
  send();
  await runPromiseCallbacks();
  expect(seen.responses).toBe(1);
  // Node.js can run promise callbacks between two reads of a socket in the same turn.
  send();
  send();
  await runPromiseCallbacks();
  expect(seen.responses).toBe(1);
  await endTurn();
  expect(seen.responses).toBe(2);
  await endTurn();
  expect(seen.responses).toBe(3);
});

test('a client that has closed its sending side gets the responses to all pipelined requests', async () => {
  const { connection, seen, send, endTurn } = connect();
  send();
  send();
  connection.onEnd();
  await runPromiseCallbacks();
  expect(seen).toEqual({ responses: 1, isClosed: false });
  await endTurn();
  expect(seen).toEqual({ responses: 2, isClosed: true });
});
