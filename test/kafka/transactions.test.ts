/**
 * Transactional Kafka producers on one node, request by request.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { producerId } from '../../src/base/ids.ts';
import type { CommandContext } from '../../src/cli/cluster-client.ts';
import { abortTransaction, describeTransaction, listTransactions } from '../../src/cli/transaction/transactions.ts';
import type { OdradekClient } from '../../src/client/client.ts';
import { describeProducersApi } from '../../src/kafka/messages/cluster.ts';
import { fetchApi, initProducerIdApi, listOffsetsApi, produceApi } from '../../src/kafka/messages/data.ts';
import { findCoordinatorApi, offsetFetchApi } from '../../src/kafka/messages/groups.ts';
import { apiVersionsApi } from '../../src/kafka/messages/metadata.ts';
import * as transactions from '../../src/kafka/messages/transactions.ts';
import { BatchEncoder } from '../../src/record/encoder.ts';
import { splitBatches } from '../../src/record/decompress.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { startCluster, type TestCluster } from '../../src/testing/index.ts';
import { RecordedTerminal } from '../cli/recorded-terminal.ts';
import { wait } from '../conformance/stream-grpc-fixture.ts';
import { KafkaTestClient, noTopicId } from './kafka-client.ts';

let cluster: TestCluster;
let client: OdradekClient;
let kafka: KafkaTestClient;

beforeAll(async () => {
  cluster = await startCluster({ kafka: true });
  client = await cluster.connect();
  const { network } = await cluster.openMachine();
  kafka = new KafkaTestClient(network, cluster.kafkaEndpoints[0] ?? '');
  for (const keyType of [0, 1]) {
    const request = { key: 'app', keyType, coordinatorKeys: [] };
    await untilReady(() => kafka.call(findCoordinatorApi, 2, request));
  }
});

afterAll(() => cluster.close());

/** Repeats a request while a coordinator is starting, or while the previous transaction is ending. */
async function untilReady<Reply extends { readonly errorCode: number }>(send: () => Promise<Reply>): Promise<Reply> {
  for (let attempts = 1; ; attempts += 1) {
    const reply = await send();
    if (![14, 15, 16, 51].includes(reply.errorCode) || attempts === 1_000) return reply;
    await wait(5);
  }
}

/** Runs a command of `odradek transaction`, and returns its output. */
async function odradek(command: (context: CommandContext) => Promise<void>): Promise<string> {
  const terminal = new RecordedTerminal();
  const { network, clock, random } = await cluster.openMachine();
  const options = { output: 'table', timeoutMs: 5_000, progressTimeoutMs: 5_000 } as const;
  await command({ terminal, network, clock, random, options: { ...options, brokers: cluster.endpoints } });
  return terminal.stdout;
}

interface Identity {
  readonly producerId: number;
  readonly producerEpoch: number;
}

class TestProducer {
  readonly #id: string;
  readonly #topic: string;
  readonly #version: 1 | 2;
  #identity: Identity = { producerId: -1, producerEpoch: -1 };
  #sequence = 0;

  /** `version` is the version of the transaction protocol. With version 2, the producer adds no partitions and groups. */
  constructor(id: string, topic: string, version: 1 | 2 = 1) {
    this.#id = id;
    this.#topic = topic;
    this.#version = version;
  }

  async init(): Promise<Identity> {
    const request = { transactionalId: this.#id, transactionTimeoutMs: 30_000 };
    this.#identity = await untilReady(() => kafka.call(initProducerIdApi, 4, request));
    this.#sequence = 0;
    return this.#identity;
  }

  async add(): Promise<number | undefined> {
    const request = {
      v3AndBelowTransactionalId: this.#id,
      v3AndBelowProducerId: this.#identity.producerId,
      v3AndBelowProducerEpoch: this.#identity.producerEpoch,
      v3AndBelowTopics: [{ name: this.#topic, partitions: [0] }],
    };
    const added = await untilReady(async () => {
      const reply = await kafka.call(transactions.addPartitionsToTxnApi, 3, request);
      return { errorCode: reply.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode ?? -1 };
    });
    return added.errorCode;
  }

  write(...values: readonly string[]): Promise<number | undefined> {
    return this.writeIn(this.#identity, values);
  }

  async writeIn(identity: Identity, values: readonly string[]): Promise<number | undefined> {
    const encoder = new BatchEncoder({ batchBytesTarget: 16_384, batchBytesMax: 16_384 });
    for (const value of values) encoder.append({ key: null, value, timestampMs: Date.now() });
    const { producerId: id, producerEpoch: epoch } = identity;
    const producer = { id: producerId(id), epoch, baseSequence: this.#sequence };
    const records = encoder.finishOwned({ producer, isTransactional: true });
    const topicData = [{ name: this.#topic, topicId: noTopicId, partitionData: [{ index: 0, records }] }];
    const request = { transactionalId: this.#id, acks: -1, timeoutMs: 5_000, topicData };
    const written = await kafka.call(produceApi, this.#version === 1 ? 9 : 12, request);
    const errorCode = written.responses[0]?.partitionResponses[0]?.errorCode;
    if (errorCode === 0) this.#sequence += values.length;
    return errorCode;
  }

  async commitOffset(group: string, committedOffset: number): Promise<number | undefined> {
    const producer = { transactionalId: this.#id, groupId: group, ...this.#identity };
    if (this.#version === 1) await untilReady(() => kafka.call(transactions.addOffsetsToTxnApi, 3, producer));
    const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: '' }];
    const topics = [{ name: this.#topic, topicId: noTopicId, partitions }];
    const version = this.#version === 1 ? 3 : 5;
    const committed = await kafka.call(transactions.txnOffsetCommitApi, version, { ...producer, topics });
    return committed.topics[0]?.partitions[0]?.errorCode;
  }

  async end(committed: boolean): Promise<number> {
    const request = { transactionalId: this.#id, committed, ...this.#identity };
    const version = this.#version === 1 ? 3 : 5;
    const { errorCode, ...next } = await untilReady(() => kafka.call(transactions.endTxnApi, version, request));
    if (this.#version === 2 && errorCode === 0) {
      this.#identity = next;
      this.#sequence = 0;
    }
    return errorCode;
  }
}

async function fetchFrom(topic: string, isolationLevel: number) {
  const range = { partition: 0, fetchOffset: 0, partitionMaxBytes: 100_000 };
  const topics = [{ topic, topicId: noTopicId, partitions: [range] }];
  const request = { maxWaitMs: 0, minBytes: 1, isolationLevel, topics, forgottenTopicsData: [], replicaState: {} };
  const found = (await kafka.call(fetchApi, 12, request)).responses[0]?.partitions[0];
  const batches = splitBatches(found?.records ?? new Uint8Array(0)).map((batch) => new BatchHeader(batch));
  return { ...found, offsets: batches.map(({ baseOffset }) => baseOffset) };
}

async function offsetOf(group: string, topic: string, requireStable = false) {
  const request = { groupId: group, topics: [{ name: topic, partitionIndexes: [0] }], requireStable, groups: [] };
  const row = (await kafka.call(offsetFetchApi, 7, request)).topics[0]?.partitions[0];
  return [row?.errorCode, row?.committedOffset];
}

/** Reads all records of a topic with the client library. */
async function valuesOf(topic: string): Promise<readonly unknown[]> {
  const values: unknown[] = [];
  const consumer = client.consumer({ topics: [topic], from: 'earliest', until: 'end' });
  for await (const record of consumer) values.push(Buffer.from(record.value ?? []).toString());
  return values;
}

test('T1: records and offsets of a transaction become visible together', async () => {
  await client.admin().topics.create('together', { partitions: 1 });
  const producer = new TestProducer('app', 'together');
  await producer.init();
  expect(await producer.add()).toBe(0);
  expect(await producer.write('a', 'b')).toBe(0);
  expect(await producer.commitOffset('copiers', 7)).toBe(0);
  expect(await fetchFrom('together', 1)).toMatchObject({ lastStableOffset: 0, highWatermark: 2, offsets: [] });
  expect(await fetchFrom('together', 0)).toMatchObject({ lastStableOffset: 0, offsets: [0] });
  expect(await valuesOf('together')).toEqual([]);
  expect([await offsetOf('copiers', 'together'), await offsetOf('copiers', 'together', true)]).toEqual([
    [0, -1],
    [88, -1],
  ]);
  expect(await producer.end(true)).toBe(0);
  // The next transaction begins after the previous one has ended in all its places.
  expect(await producer.add()).toBe(0);
  expect(await offsetOf('copiers', 'together', true)).toEqual([0, 7]);
  expect(await fetchFrom('together', 1)).toMatchObject({
    lastStableOffset: 3,
    abortedTransactions: [],
    offsets: [0, 2],
  });
  expect(await valuesOf('together')).toEqual(['a', 'b']);
});

test('a member of the client library waits only for transactions with offsets of its partitions', async () => {
  for (const topic of ['waiting', 'ordinary']) await client.admin().topics.create(topic, { partitions: 1 });
  await using plain = client.producer();
  await plain.send('ordinary', { value: 'first' });
  const producer = new TestProducer('waiting', 'waiting');
  await producer.init();
  await producer.add();
  await producer.write('a', 'b');
  await producer.commitOffset('waiters', 1);
  await using consumer = client.consumer({ group: 'waiters', topics: ['waiting', 'ordinary'], from: 'earliest' });
  const records = consumer[Symbol.asyncIterator]();
  const next = async () => Buffer.from((await records.next()).value?.value ?? []).toString();
  expect(await next()).toBe('first');
  await producer.end(true);
  expect(await next()).toBe('b');
});

test('consumers get the list of aborted transactions, and the client library skips their records', async () => {
  await client.admin().topics.create('aborted', { partitions: 1 });
  const producer = new TestProducer('aborting', 'aborted');
  const { producerId: id } = await producer.init();
  for (const isCommitted of [true, false, true]) {
    await producer.add();
    await producer.write(isCommitted ? 'visible' : 'aborted');
    await producer.end(isCommitted);
  }
  await producer.add();
  expect(await fetchFrom('aborted', 1)).toMatchObject({ abortedTransactions: [{ producerId: id, firstOffset: 2 }] });
  expect(await valuesOf('aborted')).toEqual(['visible', 'visible']);
  const partitions = [{ partitionIndex: 0, timestamp: -1 }];
  const latest = { replicaId: -1, isolationLevel: 1, timeoutMs: 0, topics: [{ name: 'aborted', partitions }] };
  expect((await kafka.call(listOffsetsApi, 5, latest)).topics[0]?.partitions[0]?.offset).toBe(6);
});

test('markers and aborted records after the committed offset of a group are no lag', async () => {
  await client.admin().topics.create('lag', { partitions: 1 });
  const producer = new TestProducer('lag', 'lag');
  await producer.init();
  const write = async (isCommitted: boolean): Promise<void> => {
    await producer.add();
    await producer.write('a');
    await producer.commitOffset('laggards', 1);
    await producer.end(isCommitted);
    // The next transaction begins after the partition has the marker.
    await producer.add();
  };
  const lags = async () => (await client.admin().groups.get('laggards')).partitions[0];
  await write(true);
  expect(await lags()).toMatchObject({ end: 2, lag: 0, lagMs: 0 });
  await write(false);
  expect(await lags()).toMatchObject({ end: 4, lag: 0, lagMs: 0 });
  await producer.write('open');
  expect(await lags()).toMatchObject({ lag: 1 });
});

test('producers with version 2 of the protocol add nothing before they write, and get a new epoch at the end', async () => {
  const versions = await kafka.call(apiVersionsApi, 4, { clientSoftwareName: 'test', clientSoftwareVersion: '1' });
  expect(versions.finalizedFeatures).toContainEqual({
    name: 'transaction.version',
    maxVersionLevel: 2,
    minVersionLevel: 2,
  });
  await client.admin().topics.create('second', { partitions: 1 });
  const producer = new TestProducer('second', 'second', 2);
  const first = await producer.init();
  expect([await producer.write('a'), await producer.write('b')]).toEqual([0, 0]);
  expect(await producer.commitOffset('seconds', 7)).toBe(0);
  expect(await producer.end(true)).toBe(0);
  expect([await producer.write('c'), await producer.end(false)]).toEqual([0, 0]);
  expect([await producer.write('d'), await producer.end(true)]).toEqual([0, 0]);
  // A late request of the first transaction cannot join a later transaction.
  expect(await producer.writeIn(first, ['late'])).toBe(47);
  expect(await producer.commitOffset('seconds', 8)).toBe(0);
  expect(await producer.end(false)).toBe(0);
  await expect.poll(() => offsetOf('seconds', 'second', true)).toEqual([0, 7]);
  expect(await valuesOf('second')).toEqual(['a', 'b', 'd']);
});

test('T5: a partition rejects records that do not belong to an open transaction', async () => {
  await client.admin().topics.create('late', { partitions: 1 });
  const producer = new TestProducer('late', 'late');
  await producer.init();
  expect(await producer.write('not added')).toBe(48);
  await producer.add();
  expect(await producer.write('added')).toBe(0);
  await producer.end(true);
  expect(await producer.write('ended')).toBe(48);
  expect(await valuesOf('late')).toEqual(['added']);
});

test('T6: a new instance of a program fences the earlier instance, and aborts its transaction', async () => {
  await client.admin().topics.create('fenced', { partitions: 1 });
  const [first, second] = [new TestProducer('one', 'fenced'), new TestProducer('one', 'fenced')];
  const { producerEpoch } = await first.init();
  await first.add();
  await first.write('first');
  expect((await second.init()).producerEpoch).toBeGreaterThan(producerEpoch);
  expect(await first.write('zombie')).toBe(47);
  expect(await first.end(true)).toBe(90);
  await second.add();
  await second.write('second');
  await second.end(true);
  await second.add();
  expect(await valuesOf('fenced')).toEqual(['second']);
});

test('a known producer gets a new epoch without a new producer id', async () => {
  const takeId = async (): Promise<number> => {
    const request = { transactionalId: null, transactionTimeoutMs: 1_000 };
    return (await kafka.call(initProducerIdApi, 4, request)).producerId;
  };
  const producer = new TestProducer('restarting', 'restarting');
  await producer.init();
  const before = await takeId();
  for (let restarts = 0; restarts < 3; restarts += 1) await producer.init();
  expect(await takeId()).toBe(before + 1);
});

test('tools can list and describe transactions', async () => {
  await client.admin().topics.create('listed', { partitions: 1 });
  const producer = new TestProducer('listed', 'listed');
  const { producerId: id, producerEpoch } = await producer.init();
  await producer.add();
  await producer.write('open');
  const filters = { stateFilters: ['Ongoing', 'Lost'], producerIdFilters: [id] };
  expect(await kafka.call(transactions.listTransactionsApi, 0, filters)).toMatchObject({
    errorCode: 0,
    unknownStateFilters: ['Lost'],
    transactionStates: [{ transactionalId: 'listed', producerId: id, transactionState: 'Ongoing' }],
  });
  const request = { transactionalIds: ['listed', 'missing'] };
  expect((await kafka.call(transactions.describeTransactionsApi, 0, request)).transactionStates).toMatchObject([
    { errorCode: 0, transactionState: 'Ongoing', producerEpoch, topics: [{ topic: 'listed', partitions: [0] }] },
    { errorCode: 105, transactionalId: 'missing' },
  ]);
  const described = { topics: [{ name: 'listed', partitionIndexes: [0] }] };
  expect((await kafka.call(describeProducersApi, 0, described)).topics[0]?.partitions[0]).toMatchObject({
    activeProducers: [{ producerId: id, currentTxnStartOffset: 0 }],
  });
  await producer.end(false);
});

test('operators list, describe and abort transactions', async () => {
  await client.admin().topics.create('stuck', { partitions: 1 });
  const producer = new TestProducer('stuck', 'stuck');
  const { producerId: id } = await producer.init();
  await producer.add();
  await producer.write('a');
  const listed = await odradek((context) => listTransactions(context));
  expect(listed).toMatch(/^TRANSACTIONAL ID +STATE +STARTED\n/);
  expect(listed).toMatch(/\nstuck +ongoing +\d{4}-/);
  expect(await odradek((context) => describeTransaction(context, 'stuck'))).toMatch(/partitions +stuck:0\n/);
  const { transactions: admin } = client.admin();
  expect(await admin.abort('stuck')).toMatchObject({ phase: 'prepare-abort', producerId: id, producerEpoch: 1 });
  expect(await producer.end(true)).toBe(90);
  await expect.poll(async () => (await admin.get('stuck')).phase).toBe('complete-abort');
  expect(await odradek((context) => abortTransaction(context, 'stuck', { yes: true }))).toMatch(
    /state +complete-abort/,
  );
  await expect(admin.get('missing')).rejects.toMatchObject({ code: 'not-found' });
});

test('requests for producers that do not exist are rejected', async () => {
  const unknown = { transactionalId: 'missing', producerId: 1, producerEpoch: 0, committed: true };
  expect((await untilReady(() => kafka.call(transactions.endTxnApi, 3, unknown))).errorCode).toBe(49);
  const tooLong = { transactionalId: 'slow', transactionTimeoutMs: 4_000_000 };
  expect((await untilReady(() => kafka.call(initProducerIdApi, 4, tooLong))).errorCode).toBe(50);
  await client.admin().topics.create('existing', { partitions: 1 });
  const missing = { name: 'no-topic', partitions: [0] };
  const request = {
    v3AndBelowTransactionalId: 'missing',
    v3AndBelowProducerId: 1,
    v3AndBelowProducerEpoch: 0,
    v3AndBelowTopics: [missing, { name: 'existing', partitions: [0] }],
  };
  const added = await kafka.call(transactions.addPartitionsToTxnApi, 3, request);
  const codes = added.resultsByTopicV3AndBelow.map(
    ({ resultsByPartition }) => resultsByPartition[0]?.partitionErrorCode,
  );
  expect(codes).toEqual([3, 55]);
});

test('a transaction cannot contain the log of a coordinator', async () => {
  for (const topic of ['__consumer_offsets', '__transaction_state']) {
    const producer = new TestProducer('marker', topic);
    await producer.init();
    expect(await producer.add()).toBe(17);
  }
});
