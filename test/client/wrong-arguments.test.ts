/**
 * Tests arguments of the wrong type, which JavaScript programs can pass, for example because another client expects
 * them.
 */
import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { OdradekClient } from '../../src/client/client.ts';
import { connect } from '../../src/index.ts';
import { string, topic } from '../../src/client/topic.ts';
import { startCluster, type TestCluster } from '../../src/testing/cluster/test-cluster.ts';

let cluster: TestCluster;
let client: OdradekClient;

beforeAll(async () => {
  cluster = await startCluster();
  client = await cluster.connect();
});
afterAll(() => cluster.close());

type AnyFunction = (...values: unknown[]) => Promise<unknown>;

const withTypes = topic('chats', { value: string() });
const kafkaMessage = { topic: 'orders', messages: [{ value: 'x' }] };

test.each<[call: string, values: unknown[], message: string]>([
  ['send', [kafkaMessage], 'the topic is an object; pass the topic first and the data second'],
  ['send', ['orders', 'text'], `the record is "text"; use an object, such as { key: 'u1', value: 'a coat' }`],
  ['send', ['orders', [{ value: 'x' }]], 'the record is a list; to send several records, use sendMany'],
  ['send', ['orders'], 'the record is undefined; use an object'],
  ['send', ['orders', { value: { total: 7 } }], 'its value is an object; keys, values and headers must be strings'],
  ['send', ['orders', { key: 7, value: 'x' }], 'its key is 7; keys, values and headers must be strings'],
  ['send', [withTypes, 'text'], 'the record is "text"'],
  ['sendMany', [kafkaMessage], 'the topic is an object'],
  ['sendMany', ['orders', 'text'], 'the records are "text"; use a list'],
  ['sendMany', ['orders', { value: 'x' }], 'the records are an object; use a list'],
  ['sendMany', ['orders', ['text']], 'the record is "text"'],
])('producer.%s rejects %j and says what it expects', async (call, values, message) => {
  const producer = client.producer();
  // The second call uses the cached topic, which needs other code than the first call.
  for (const _ of [1, 2]) {
    const sending = (producer as unknown as Record<string, AnyFunction>)[call]?.(...values);
    await expect(sending).rejects.toMatchObject({
      code: 'invalid-request',
      message: expect.stringContaining(message) as string,
    });
    await producer.send('orders', { value: 'valid' });
  }
});

test('a producer rejects a copy of a consumed record that has lost its key or its headers', async () => {
  const producer = client.producer();
  // A plain object may have a field with the name offset.
  const row = { offset: 7, value: 'old' };
  await producer.send('source', row);
  const record = await client.consumer({ topics: ['source'], until: 'end' }).next();
  if (record === undefined) throw new Error('the topic has no record');
  const copy = Object.assign({}, record as object, { value: 'new' });
  for (const target of ['copies', withTypes] as const)
    for (const changed of [copy, { ...copy, key: 'other' }])
      await expect((producer.send as AnyFunction)(target, changed)).rejects.toThrow('does not copy the key');
  await producer.send('copies', { ...copy, key: record.key, headers: record.headers });
  await producer.send('copies', record);
});

test.each<[options: unknown, message: string]>([
  [undefined, 'connect: brokers is undefined; use a list of addresses'],
  [
    { brokers: 'localhost:7091' },
    `brokers is "localhost:7091"; use a list of addresses as host:port, such as brokers: ['localhost:7091']`,
  ],
  [{ brokers: [7091] }, 'brokers contains 7091'],
  [{ brokers: [] }, 'brokers is empty'],
])('connect rejects %j and says what it expects', async (options, message) => {
  await expect((connect as unknown as AnyFunction)(options)).rejects.toMatchObject({
    code: 'invalid-request',
    message: expect.stringContaining(message) as string,
  });
});

test('other calls with the arguments of another client say what they expect', async () => {
  const consumer = client.consumer({ topics: ['orders'] }) as unknown as { run: AnyFunction };
  await expect(consumer.run({ eachMessage: () => {} })).rejects.toThrow(
    'the first argument is an object; use a function',
  );
  const { create } = client.admin().topics as unknown as { create: AnyFunction };
  await expect(create.call(client.admin().topics, { topic: 'orders' })).rejects.toThrow(
    'the name of the topic is an object',
  );
  expect(() => (client as unknown as { materialize: AnyFunction }).materialize('prices')).toThrow(
    'the topic is "prices"',
  );
});

test('an unknown topic is an error of the program, and a repeated call would fail as well', async () => {
  const lookups = [
    () => client.consumer({ topics: ['missing'], until: 'end' }).next(),
    () => client.admin().topics.get('missing'),
    () => client.admin().offsets.get('missing'),
  ];
  for (const lookUp of lookups)
    await expect(lookUp()).rejects.toMatchObject({ code: 'unknown-topic', action: 'fix-request', retriable: false });
});

test('a failed connection names the address and the next step in one line', async () => {
  const connecting = connect({ brokers: ['127.0.0.1:1'], timeoutMs: 1_000 });
  const error = (await connecting.catch((problem: unknown) => problem)) as Error;
  expect(error.cause).toBeUndefined();
  expect(error).toMatchObject({
    code: 'cannot-connect',
    message:
      'no node answers at 127.0.0.1:1 (connect ECONNREFUSED 127.0.0.1:1); start a cluster with `npx odradek dev` (port 7091) or `make quorum` (ports 7081 to 7083); if the cluster has several nodes, list the addresses of all nodes',
  });
});

test('a program without a log prints a warning at once if no broker answers', async () => {
  const warned = once(process, 'warning') as Promise<[Error]>;
  const connecting = connect({ brokers: ['127.0.0.1:1'], timeoutMs: 60_000 });
  connecting.catch(() => {});
  const [{ name, message }] = await warned;
  expect(name).toBe('OdradekWarning');
  expect(message).toContain(
    'no node of the cluster answers; the client keeps trying (why: 127.0.0.1:1 does not answer',
  );
  expect(message).toContain('ECONNREFUSED');
});
