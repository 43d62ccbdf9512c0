/**
 * Tests of consumers in a group, with a cluster in this process.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ConsumedRecord } from '../../../src/client/consumer/record.ts';
import type { Consumer } from '../../../src/client/consumer/consumer.ts';
import { OdradekClient } from '../../../src/client/client.ts';
import { startCluster, type TestCluster } from '../../../src/testing/cluster/test-cluster.ts';
import { wait } from '../../conformance/stream-grpc-fixture.ts';

let cluster: TestCluster;
let client: OdradekClient;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3 });
  client = await cluster.connect();
});

afterAll(() => cluster.close());

async function write(topic: string, partitions: number, count: number): Promise<void> {
  await client.admin().topics.create(topic, { partitions });
  await writeMore(topic, 0, count);
}

async function writeMore(topic: string, from: number, count: number): Promise<void> {
  await using producer = client.producer();
  for (let at = from; at < from + count; at += 1) void producer.send(topic, { key: `k${at}`, value: String(at) });
  await producer.flush();
}

function valueOf({ value }: ConsumedRecord): number {
  return Number(Buffer.from(value as Uint8Array).toString());
}

/** Reads the next records. Each record is finished when the consumer requests the next record. */
async function read(consumer: Consumer, count: number): Promise<number[]> {
  const values: number[] = [];
  while (values.length < count) {
    const record = await consumer.next({ timeoutMs: 20_000 });
    if (record === undefined) break;
    values.push(valueOf(record));
  }
  return values;
}

test('consumers of one group share the records, and another group gets all of them', async () => {
  await write('orders', 4, 100);
  await using first = client.consumer({ group: 'billing', topics: ['orders'] });
  expect(new Set(await read(first, 100)).size).toBe(100);
  // The last record is finished when the consumer requests the next record.
  expect(await first.next({ timeoutMs: 50 })).toBeUndefined();
  await first.commit();
  await first.close();
  await writeMore('orders', 100, 10);
  await using second = client.consumer({ group: 'billing', topics: ['orders'] });
  expect(Math.min(...(await read(second, 10)))).toBe(100);
  await using other = client.consumer({ group: 'shipping', topics: ['orders'] });
  expect(new Set(await read(other, 110)).size).toBe(110);
});

test('a consumer that joins gets its share, and no finished records of the first consumer', async () => {
  await write('parcels', 4, 40);
  const received = new Map<number, number>();
  const note = (record: ConsumedRecord): void => {
    received.set(valueOf(record), (received.get(valueOf(record)) ?? 0) + 1);
  };
  const revoked: number[] = [];
  const first = client.consumer({
    group: 'depot',
    topics: ['parcels'],
    onRevoked: (partitions) => void revoked.push(...partitions.map(({ partition }) => partition)),
  });
  const running = [first.run(note)];
  await expect.poll(() => received.size).toBe(40);
  const assigned: number[] = [];
  const second = client.consumer({
    group: 'depot',
    topics: ['parcels'],
    onAssigned: (partitions) => void assigned.push(...partitions.map(({ partition }) => partition)),
  });
  running.push(second.run(note));
  await expect.poll(() => assigned.length).toBe(2);
  expect(new Set(revoked)).toEqual(new Set(assigned));
  await writeMore('parcels', 40, 40);
  await expect.poll(() => received.size).toBe(80);
  expect([...received.values()].filter((times) => times !== 1)).toEqual([]);

  // Other members get the partitions of a closed consumer immediately.
  await second.close();
  await writeMore('parcels', 80, 40);
  await expect.poll(() => received.size, { timeout: 5_000 }).toBe(120);
  await first.close();
  await Promise.all(running);
});

test('a partition moves to a new member, also while the program pauses and resumes all partitions', async () => {
  await client.admin().topics.create('busy', { partitions: 2 });
  // All records are in the partition that will be revoked.
  const records = Array.from({ length: 3_000 }, (_, at) => ({ value: String(at), partition: 1 }));
  await client.producer().sendMany('busy', records);
  const first = client.consumer({ group: 'pausing', topics: ['busy'] });
  let calls = 0;
  const running = first.run(() => {
    calls += 1;
    return wait(5);
  });
  await expect.poll(() => calls).toBeGreaterThan(0);
  const over = new AbortController();
  const pausing = (async () => {
    while (!over.signal.aborted) {
      await first.pause();
      await first.resume();
      await wait(3);
    }
  })();
  const second = client.consumer({ group: 'pausing', topics: ['busy'] });
  expect(await second.next({ timeoutMs: 10_000 })).toMatchObject({ partition: 1 });
  over.abort();
  await Promise.all([pausing, first.close(), second.close(), running]);
});

test('when onRevoked fails, the consumer reports it, and other members get its partitions', async () => {
  await write('shelves', 2, 10);
  const onRevoked = (): Promise<void> => Promise.reject(new Error('the disk is full'));
  const first = client.consumer({ group: 'stock', topics: ['shelves'], onRevoked });
  let calls = 0;
  const failed = expect(first.run(() => void (calls += 1))).rejects.toThrow('the disk is full');
  await expect.poll(() => calls).toBe(10);
  const assigned: unknown[] = [];
  const onAssigned = (partitions: readonly unknown[]): void => void assigned.push(...partitions);
  await using second = client.consumer({ group: 'stock', topics: ['shelves'], onAssigned });
  const other = second.run(() => undefined);
  await failed;
  await first.close();
  await expect.poll(() => assigned.length).toBe(2);
  await second.close();
  await other;
});

test('unfinished records of a closed consumer are delivered again, and finished records are not', async () => {
  await write('tasks', 1, 10);
  const consumer = client.consumer({ group: 'workers', topics: ['tasks'] });
  // The fifth record is still in use, so it is not finished.
  expect(await read(consumer, 5)).toEqual([0, 1, 2, 3, 4]);
  await consumer.close();
  await using next = client.consumer({ group: 'workers', topics: ['tasks'] });
  expect(await read(next, 6)).toEqual([4, 5, 6, 7, 8, 9]);
});

test('with two consumers of one instance id the first ends with an error, and the second gets its partitions', async () => {
  await write('single', 2, 10);
  const options = { group: 'single', topics: ['single'], instanceId: 'shop-1' };
  const first = client.consumer(options);
  expect(await read(first, 10)).toHaveLength(10);
  await using second = client.consumer(options);
  expect(await read(second, 1)).toHaveLength(1);
  const ending = (async () => {
    for await (const _ of first);
  })();
  await expect(ending).rejects.toMatchObject({ code: 'fenced-instance-id' });
  await first.close();
  await writeMore('single', 10, 1);
  expect(await read(second, 10)).toHaveLength(10);
});

test('a waiting heartbeat gets its full wait time, however long the session is', async () => {
  const ports = await cluster.openMachine();
  const deadlinesMs: number[] = [];
  const channel: (typeof ports)['network']['channel'] = (endpoint) => {
    const real = ports.network.channel(endpoint);
    const open: (typeof real)['open'] = (method, options, handlers) => {
      if (method.endsWith('GroupHeartbeat')) deadlinesMs.push(options.deadlineMs ?? 0);
      return real.open(method, options, handlers);
    };
    return { endpoint, close: () => real.close(), open };
  };
  await using own = await OdradekClient.connect({ ...ports, network: { channel } }, { brokers: cluster.endpoints });
  const consumer = own.consumer({ group: 'patient', topics: ['orders'], sessionMs: 60_000 });
  await consumer.next({ timeoutMs: 20 });
  // The coordinator delays its reply for a fifth of the session.
  await expect.poll(() => Math.max(...deadlinesMs)).toBeGreaterThan(12_000);
});

test('a pattern subscribes to topics that are created later', async () => {
  await write('audit.eu', 1, 1);
  await using consumer = client.consumer({ group: 'auditors', topics: ['audit.*'] });
  expect(await read(consumer, 1)).toEqual([0]);
  await write('audit.us', 1, 1);
  expect(await consumer.next()).toMatchObject({ topic: 'audit.us', offset: 0 });
});

test.each([
  [{ sessionMs: 5 }, 'sessionMs is 5'],
  [{ commitEveryMs: 0 }, 'commitEveryMs is 0'],
  [{ until: 'end' as const }, 'until cannot be used with a consumer group'],
  [{ group: '' }, 'group is ""'],
])('a consumer of a group with %j is rejected with an explanation', (wrong, message) => {
  expect(() => client.consumer({ group: 'g', topics: ['orders'], ...wrong })).toThrow(message);
});

test('group options without a group are rejected, and so are invalid timeouts', () => {
  const often = { group: 'billing', topics: ['orders'], commitEveryMs: Infinity };
  expect(() => client.consumer(often)).toThrow('or false');
  expect(() => client.consumer({ topics: ['orders'], sessionMs: 10_000 })).toThrow(
    'the option sessionMs needs a consumer group',
  );
});
