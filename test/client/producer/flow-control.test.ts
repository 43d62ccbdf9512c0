import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { Producer } from '../../../src/client/producer/producer.ts';
import { startCluster, type TestCluster } from '../../../src/testing/cluster/test-cluster.ts';

class CountedSource {
  taken = 0;
  readonly #count: number;

  constructor(count: number) {
    this.#count = count;
  }

  *records(): Generator<{ readonly value: string }, void> {
    for (; this.taken < this.#count; this.taken += 1) yield { value: 'x'.repeat(100) };
  }
}

/** Returns a producer that has written a record, and its broker, which is paused until `node.resume`. */
async function besidePausedBroker(
  cluster: TestCluster,
): Promise<{ readonly producer: Producer; readonly node: TestCluster['nodes'][number] | undefined }> {
  const client = await cluster.connect();
  const producer = client.producer({ batchBytes: 2_000 });
  await producer.send('orders', { value: 'first' });
  const [node] = cluster.nodes;
  node?.pause();
  return { producer, node };
}

test.each(['at once', 'one by one'])(
  'sendMany reads no more from a source with %s than it needs to keep the broker busy',
  async (given) => {
    await using cluster = await startCluster();
    const { producer, node } = await besidePausedBroker(cluster);
    const count = 2_000;
    const source = new CountedSource(count);
    async function* awaited() {
      yield* source.records();
    }
    const sent = producer.sendMany('orders', given === 'at once' ? source.records() : awaited());
    await delay(100);
    // Ten batches with at most twenty records each, and the open batch.
    expect(source.taken).toBeLessThanOrEqual(220);
    node?.resume();
    expect(await sent).toBe(count);
  },
);

test('sendMany ends at its timeout also during the topic lookup, and sends nothing afterwards', async () => {
  await using cluster = await startCluster();
  const client = await cluster.connect();
  const producer = client.producer();
  const [node] = cluster.nodes;
  node?.pause();
  const late = producer.sendMany('unknown', [{ value: 'late' }], { timeoutMs: 50 });
  await expect(late).rejects.toMatchObject({ code: 'time-over', mayHaveHappened: false });
  node?.resume();
  expect(await producer.send('unknown', { value: 'first' })).toMatchObject({ offset: 0 });
});

test('a stream reads no more from its source than it needs to keep the broker busy, including its own buffer', async () => {
  await using cluster = await startCluster();
  const { producer, node } = await besidePausedBroker(cluster);
  const source = new CountedSource(4_000);
  const sent = ReadableStream.from(source.records()).pipeTo(producer.writable('orders'));
  await delay(100);
  expect(source.taken).toBeLessThanOrEqual(220 + 1_024 + 2);
  node?.resume();
  await sent;
});

/** After an acknowledgement, a caller sends again immediately, and would always find space in the new batch. */
test('concurrent senders are served in turn, and none waits for repeated sends of the others', async () => {
  await using cluster = await startCluster();
  const client = await cluster.connect();
  // A batch contains the records of more than three calls, and there are four times as many callers as may be ahead.
  const producer = client.producer({ batchBytes: 52_000 });
  const records = Array.from({ length: 130 }, () => ({ value: 'x'.repeat(100) }));
  const served = Array.from({ length: 160 }, () => 0);
  let left = 8_000;
  const sendAgainAndAgain = async (_: number, caller: number): Promise<void> => {
    for (; left > 0; left -= 1) {
      await producer.sendMany('orders', records);
      served[caller] = (served[caller] ?? 0) + 1;
    }
  };
  await Promise.all(served.map(sendAgainAndAgain));
  expect(Math.min(...served)).toBeGreaterThan(Math.max(...served) / 3);
});

/** If sendMany waited for a turn of the event loop in between, it would send almost empty batches. */
test('sendMany accepts as many records in one turn when each goes to another partition', async () => {
  await using cluster = await startCluster();
  const client = await cluster.connect();
  await client.admin().topics.create('spread', { partitions: 50 });
  const producer = client.producer();
  await producer.send('spread', { value: 'first' });
  let turns = 0;
  let turnsAtEnd: number | undefined;
  function* keyed() {
    setImmediate(() => (turns += 1));
    for (let at = 0; at < 2_000; at += 1) yield { key: `${at}`, value: 'x'.repeat(100) };
    turnsAtEnd = turns;
  }
  expect(await producer.sendMany('spread', keyed())).toBe(2_000);
  expect(turnsAtEnd).toBe(0);
});

test('a record in a topic lookup fails when the producer is closed, and is not written later', async () => {
  await using cluster = await startCluster();
  const client = await cluster.connect();
  const producer = client.producer();
  await producer.send('orders', { value: 'first' });
  const [node] = cluster.nodes;
  node?.pause();
  const sent = producer.send('unknown', { value: 'late' });
  const many = producer.sendMany('unknown', [{ value: 'late' }]);
  const ends = Promise.allSettled([sent, many]);
  await producer.close({ timeoutMs: 50 });
  expect(await Promise.race([ends, delay(5)])).toMatchObject([
    { reason: { code: 'closed', mayHaveHappened: false } },
    { reason: { code: 'closed', mayHaveHappened: false } },
  ]);
  node?.resume();
  expect(await client.producer().send('unknown', { value: 'first' })).toMatchObject({ offset: 0 });
});
