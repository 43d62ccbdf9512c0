/**
 * Transactions of the client library, with a cluster in this process.
 */
import { readFileSync } from 'node:fs';
import { runInNewContext } from 'node:vm';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { OdradekClient } from '../../src/client/client.ts';
import type { ConsumedRecord } from '../../src/client/consumer/record.ts';
import { callUnary } from '../../src/ports/unary.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { startCluster, type TestCluster } from '../../src/testing/index.ts';
import { transactRequestCodec } from '../../src/wire/api/transactions.ts';
import { wait } from '../conformance/stream-grpc-fixture.ts';

let cluster: TestCluster;
let client: OdradekClient;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3 });
  client = await cluster.connect();
});

afterAll(() => cluster.close());

const textOf = ({ valueBytes }: ConsumedRecord): string => Buffer.from(valueBytes ?? []).toString();

async function write(topic: string, values: readonly string[]): Promise<void> {
  await client.admin().topics.create(topic, { partitions: 3, ifNotExists: true });
  await using producer = client.producer();
  await producer.sendMany(
    topic,
    values.map((value) => ({ key: value, value })),
  );
}

async function readAll(topic: string): Promise<readonly string[]> {
  const values: string[] = [];
  for await (const record of client.consumer({ topics: [topic], until: 'end' })) values.push(textOf(record));
  return values.sort();
}

/** Returns the number of records that the group has committed in all partitions. */
async function committed(group: string): Promise<number> {
  const offsets = await client.admin().groups.offsets(group);
  return offsets.reduce((sum, { offset }) => sum + offset, 0);
}

const orders = Array.from({ length: 200 }, (_, at) => `order ${String(at).padStart(3, '0')}`);

test('the program of the guide writes one invoice for each order, although the program and a broker fail', async () => {
  await write('orders', orders);
  await client.admin().topics.create('invoices', { partitions: 3 });
  const guide = readFileSync(new URL('../../src/client/README.md', import.meta.url), 'utf8');
  const [, program = ''] = /```js\n(\/\/ Read, process, write[^]*?)```/.exec(guide) ?? [];
  expect(program).toContain('client.transaction');
  let processed = 0;
  const invoiceFor = (order: ConsumedRecord): string => {
    processed += 1;
    if (processed === 50) throw new Error('the printer has no paper');
    if (processed === 100) cluster.nodes[0]?.kill();
    return `invoice for ${textOf(order)}`;
  };
  const run = async (): Promise<void> => {
    const own = await cluster.connect();
    const end = new AbortController();
    const closeWhenDone = async (): Promise<void> => {
      while (!end.signal.aborted && (await committed('billing')) < orders.length) await wait(20);
      await own.close();
    };
    const closing = closeWhenDone();
    try {
      await (runInNewContext(`(async () => { ${program} })()`, { client: own, invoiceFor }) as Promise<void>);
    } finally {
      end.abort();
      await closing;
    }
  };
  await expect(run()).rejects.toThrow('the printer has no paper');
  await run();
  await cluster.nodes[0]?.start();
  expect(await readAll('invoices')).toEqual(orders.map((order) => `invoice for ${order}`));
});

test('a failed transaction writes nothing, and the consumer reads its records again', async () => {
  await write('tasks', ['a', 'b']);
  await using consumer = client.consumer({ group: 'workers', topics: ['tasks'] });
  const seen: string[] = [];
  while (seen.length < 4) {
    const task = await consumer.next({ timeoutMs: 5_000 });
    if (task === undefined) break;
    const isRepeated = seen.includes(textOf(task));
    seen.push(textOf(task));
    const done = client.transaction((transaction) => {
      transaction.commit(consumer, task);
      transaction.send('results', { value: textOf(task) });
      if (!isRepeated) throw new Error('the first attempt fails');
    });
    await (isRepeated ? done : expect(done).rejects.toThrow('the first attempt fails'));
  }
  expect(seen.sort()).toEqual(['a', 'a', 'b', 'b']);
  expect(await readAll('results')).toEqual(['a', 'b']);
  expect(await committed('workers')).toBe(2);
});

test('T1: if a transaction fails while its partition is revoked, the group does not skip its records', async () => {
  await write('jobs', orders);
  const options = { group: 'runners', topics: ['jobs'] };
  await using first = client.consumer(options);
  const batches = first.batches({ recordsMax: orders.length, waitMs: 30_000 });
  const { value: jobs = [] } = await batches.next();
  expect(jobs).toHaveLength(orders.length);
  await using second = client.consumer(options);
  // The first member keeps its revoked partition, because it has not finished the records.
  expect(await second.next({ timeoutMs: 1_500 })).toBeUndefined();
  const failed = client.transaction((transaction) => {
    transaction.commit(first, jobs);
    throw new Error('the program fails');
  });
  await expect(failed).rejects.toThrow('the program fails');
  void batches.next();
  expect(await second.next({ timeoutMs: 10_000 })).toMatchObject({ offset: 0 });
  expect(await committed('runners')).toBe(0);
});

test('a transaction without a valid offset commit writes no records', async () => {
  await write('parcels', ['a']);
  await client.admin().topics.create('labels');
  const consumer = client.consumer({ group: 'packers', topics: ['parcels'] });
  const received = await consumer.next();
  if (received === undefined) throw new Error('the topic has a record');
  await client.admin().groups.resetOffsets('packers', 'earliest', { partitions: [{ topic: 'parcels' }], force: true });
  const packed = client.transaction((transaction) => {
    transaction.commit(consumer, received);
    transaction.send('labels', { value: 'a' });
  });
  await expect(packed).rejects.toMatchObject({ mayHaveHappened: false, action: 'rejoin-group' });
  await consumer.close();
  expect(await readAll('labels')).toEqual([]);
});

test('a transaction commits records only in their order', async () => {
  await client.admin().topics.create('lines', { partitions: 1 });
  await using producer = client.producer();
  await producer.sendMany('lines', [{ value: 'a' }, { value: 'b' }]);
  await using consumer = client.consumer({ group: 'printers', topics: ['lines'] });
  const { value: lines = [] } = await consumer.batches({ waitMs: 500 }).next();
  const [first, second] = lines;
  if (first === undefined || second === undefined) throw new Error('the topic has two records');
  const commit = (record: ConsumedRecord) => client.transaction((transaction) => transaction.commit(consumer, record));
  await expect(commit(second)).rejects.toThrow('commit each record once, in order');
  // After the failed transaction, the consumer reads the records again.
  await expect(commit(first)).rejects.toThrow('do not process this record');
  const { value: again = [] } = await consumer.batches({ waitMs: 500 }).next();
  expect(again.map(textOf)).toEqual(['a', 'b']);
  for (const line of again) await commit(line);
  expect(await committed('printers')).toBe(2);
});

test('records that do not fit into one batch are written in their order', async () => {
  await client.admin().topics.create('pages', { partitions: 1, configs: { 'max.message.bytes': 20_000 } });
  const pages = Array.from({ length: 5 }, (_, at) => `${at}${'x'.repeat(9_000)}`);
  await client.transaction((transaction) => {
    for (const value of pages) transaction.send('pages', { value });
  });
  const read: string[] = [];
  for await (const record of client.consumer({ topics: ['pages'], until: 'end' })) read.push(textOf(record));
  expect(read).toEqual(pages);
});

test('a repeated request has no second effect, and a late copy of an earlier request has no effect', async () => {
  const { topicId } = await client.admin().topics.create('letters', { partitions: 1 });
  if (topicId === undefined) throw new Error('the topic has no id');
  const { network } = await cluster.openMachine();
  const transact = async (requestNumber: number, value: string): Promise<string> => {
    const encoder = new BatchEncoder({ batchBytesTarget: 1_024, batchBytesMax: 1_024 });
    encoder.append({ key: null, value, timestampMs: Date.now() });
    const batches = [{ topicId, partition: 0, ownedBatch: encoder.finishOwned() }];
    const request = transactRequestCodec.encode({ transactionalId: 'post', requestNumber, batches, offsets: [] });
    const method = 'odradek.v1.TransactionService/Transact';
    const options = { deadlineMs: 10_000, headers: {} };
    const endpoint = cluster.endpoints[requestNumber % cluster.endpoints.length] ?? '';
    const response = await callUnary(network.channel(endpoint), { method, request: [request], options });
    return response.ok ? 'committed' : response.problem.message;
  };
  expect([await transact(1, 'a'), await transact(1, 'a'), await transact(2, 'b')]).toEqual(
    Array.from({ length: 3 }, () => 'committed'),
  );
  expect(await transact(1, 'a')).toContain('the latest request with this transactional id has the request_number 2');
  expect(await readAll('letters')).toEqual(['a', 'b']);
});

test('a transaction with one batch needs no coordinator, and writes its records once although the leader fails', async () => {
  await client.admin().topics.create('stamps', { partitions: 1, replicationFactor: 3 });
  await using own = await cluster.connect({ clientId: 'collector' });
  const stamps = Array.from({ length: 30 }, (_, at) => `stamp ${String(at).padStart(2, '0')}`);
  for (const [at, value] of stamps.entries()) {
    const written = own.transaction((transaction) => transaction.send('stamps', { value }));
    if (at === 10) cluster.nodes[1]?.kill();
    if (at === 20) await cluster.nodes[1]?.start();
    if (at === 21) cluster.nodes[2]?.kill();
    await written;
  }
  await cluster.nodes[2]?.start();
  expect(await readAll('stamps')).toEqual(stamps);
  const ids: string[] = [];
  for await (const { transactionalId } of client.admin().transactions.list()) ids.push(transactionalId);
  expect(ids.filter((id) => id.startsWith('collector'))).toEqual([]);
});

test('a transaction fails if another program has written to a partition whose end offset it expects', async () => {
  await client.admin().topics.create('accounts', { partitions: 2 });
  const withdraw = async (value: string, end: number): Promise<void> =>
    client.transaction((transaction) => {
      transaction.expectEnd({ topic: 'accounts', partition: 0 }, end);
      for (const partition of [0, 1]) transaction.send('accounts', { partition, value });
    });
  await withdraw('a', 0);
  await expect(withdraw('b', 0)).rejects.toMatchObject({ code: 'end-offset-conflict', mayHaveHappened: false });
  const [account] = await client.admin().offsets.get('accounts', { partitions: [0] });
  await withdraw('c', account?.end ?? 0);
  expect(await readAll('accounts')).toEqual(['a', 'a', 'c', 'c']);
  const lacksRecord = client.transaction((transaction) =>
    transaction.expectEnd({ topic: 'accounts', partition: 0 }, 0),
  );
  await expect(lacksRecord).rejects.toThrow('writes no record to that partition');
});
