import { expect, test } from 'vitest';
import { OdradekClient } from '../../src/client/client.ts';
import type { Network } from '../../src/ports/stream.ts';
import { startCluster, type TestCluster } from '../../src/testing/cluster/test-cluster.ts';
import { wait } from '../conformance/stream-grpc-fixture.ts';

/** A network that delays the metadata, or the replies of one method, until the test releases them. */
class LateNews implements Pick<Network, 'channel'> {
  readonly #network: Pick<Network, 'channel'>;
  #waiting: (() => void)[] | undefined;
  #method = '';

  constructor(network: Pick<Network, 'channel'>) {
    this.#network = network;
  }

  hold(method = '/WatchMetadata'): void {
    this.#method = method;
    this.#waiting = [];
  }

  letThrough(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const deliver of waiting) deliver();
  }

  channel(endpoint: string): ReturnType<Network['channel']> {
    const channel = this.#network.channel(endpoint);
    return {
      endpoint,
      close: () => channel.close(),
      open: (method, options, handlers) => {
        const onMessage = (ownedMessage: Uint8Array): void => {
          if (this.#waiting === undefined || !method.endsWith(this.#method)) handlers.onMessage(ownedMessage);
          else this.#waiting.push(() => handlers.onMessage(ownedMessage));
        };
        return channel.open(method, options, {
          onMessage,
          onCredit: () => handlers.onCredit(),
          onEnd: () => handlers.onEnd(),
          onClose: (status) => handlers.onClose(status),
        });
      },
    };
  }
}

class LateClient implements AsyncDisposable {
  readonly client: OdradekClient;
  readonly news: LateNews;

  private constructor(client: OdradekClient, news: LateNews) {
    this.client = client;
    this.news = news;
  }

  static async of(cluster: TestCluster): Promise<LateClient> {
    const ports = await cluster.openMachine();
    const news = new LateNews(ports.network);
    const client = await OdradekClient.connect({ ...ports, network: news }, { brokers: cluster.endpoints });
    return new LateClient(client, news);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.client.close();
  }
}

test('R9: new partitions are read from their first record on, however late a consumer learns of them', async () => {
  await using cluster = await startCluster();
  const others = await cluster.connect();
  const producer = others.producer();
  await producer.send('growing', { value: 'before' });
  await using late = await LateClient.of(cluster);
  const { client, news } = late;
  const consumer = client.consumer({ topics: ['growing'], from: 'latest' });
  expect(await consumer.next({ timeoutMs: 10 })).toBe(undefined);
  news.hold();
  await others.admin().topics.update('growing', { partitions: 2 });
  const { offset } = await producer.send('growing', { value: 'after', partition: 1 });
  news.letThrough();
  expect(await consumer.next()).toMatchObject({ partition: 1, offset });
});

test('a group reads a topic created later, however late its consumer learns of it, and survives the deletion of another topic', async () => {
  await using cluster = await startCluster();
  const others = await cluster.connect();
  const producer = others.producer();
  await producer.send('audit.eu', { value: 'before' });
  await using late = await LateClient.of(cluster);
  const { client, news } = late;
  const assigned: string[] = [];
  const consumer = client.consumer({
    group: 'auditors',
    topics: ['audit.*'],
    onAssigned: (partitions) => void assigned.push(...partitions.map(({ topic }) => topic)),
  });
  expect(await consumer.next()).toMatchObject({ topic: 'audit.eu' });
  news.hold();
  await producer.send('audit.us', { value: 'first' });
  const waiting = consumer.next();
  await expect.poll(() => assigned).toEqual(['audit.eu', 'audit.us']);
  news.letThrough();
  expect(await waiting).toMatchObject({ topic: 'audit.us' });
  await others.admin().topics.delete('audit.eu');
  const next = consumer.next();
  await expect(client.admin().topics.get('audit.eu')).rejects.toMatchObject({ code: 'unknown-topic' });
  await producer.send('audit.us', { value: 'second' });
  expect(await next).toMatchObject({ topic: 'audit.us', offset: 1 });
});

test('a deleted topic can be created and written again at once, even if the client has old metadata', async () => {
  await using cluster = await startCluster();
  await using late = await LateClient.of(cluster);
  const { client, news } = late;
  const { topics } = client.admin();
  const producer = client.producer();
  await topics.create('again');
  await producer.send('again', { value: 'before' });
  news.hold();
  await topics.delete('again');
  await topics.create('again');
  expect(await producer.send('again', { value: 'after' })).toMatchObject({ offset: 0 });
  news.letThrough();
});

test('new partitions can be written at once, even if the client has old metadata', async () => {
  await using cluster = await startCluster();
  await using late = await LateClient.of(cluster);
  const { client, news } = late;
  const { topics } = client.admin();
  await topics.create('growing');
  news.hold();
  const updating = topics.update('growing', { partitions: 2 });
  const impatient = topics.update('growing', { partitions: 2, timeoutMs: 50 });
  await expect(impatient).rejects.toMatchObject({ code: 'time-over', mayHaveHappened: true });
  const sending = updating.then(() => client.producer().send('growing', { value: 'x', partition: 1 }));
  await Promise.race([sending, wait(50)]);
  news.letThrough();
  expect(await sending).toMatchObject({ partition: 1, offset: 0 });
});

test('R9: a group that starts at the latest offset misses no record of a new partition', async () => {
  await using cluster = await startCluster();
  const others = await cluster.connect();
  const producer = others.producer();
  await producer.send('growing', { value: 'before' });
  await using late = await LateClient.of(cluster);
  const { client, news } = late;
  let assigned = 0;
  const onAssigned = ({ length }: { readonly length: number }): void => void (assigned += length);
  const consumer = client.consumer({ group: 'late', topics: ['growing'], from: 'latest', onAssigned });
  await expect.poll(() => consumer.next({ timeoutMs: 50 }).then(() => assigned)).toBe(1);
  news.hold('/GroupHeartbeat');
  await others.admin().topics.update('growing', { partitions: 2 });
  await producer.send('growing', { value: 'after', partition: 1 });
  news.letThrough();
  expect(await consumer.next({ timeoutMs: 5_000 })).toMatchObject({ partition: 1, offset: 0 });
});
