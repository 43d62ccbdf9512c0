/**
 * Tests of the consumer API, with a cluster of three brokers.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { OdradekClient } from '../../../src/client/client.ts';
import { json, string, topic } from '../../../src/client/topic.ts';
import { startCluster, type TestCluster } from '../../../src/testing/cluster/test-cluster.ts';
import { wait } from '../../conformance/stream-grpc-fixture.ts';
import { writeLines } from '../../testing/cluster/records.ts';

let cluster: TestCluster;
let client: OdradekClient;

beforeAll(async () => {
  cluster = await startCluster({ brokers: 3 });
  client = await cluster.connect();
});
afterAll(() => cluster.close());

const numbered = (count: number, from = 0): string[] => Array.from({ length: count }, (_, at) => `${from + at}`);
const named = (name: string) => topic(name, { value: string() });

test('R1: a loop gets every record once and in order, including records written while it runs', async () => {
  await writeLines(cluster, 'loop', numbered(300));
  const consumer = client.consumer({ topics: [named('loop')] });
  const received: string[] = [];
  for await (const { value } of consumer) {
    if (received.push(value) === 300) await writeLines(cluster, 'loop', numbered(300, 300));
    if (received.length === 600) break;
  }
  expect(received).toEqual(numbered(600));
  await consumer.close();
});

test('a consumer that reads to the end stops there, and at once for an empty topic', async () => {
  await writeLines(cluster, 'end', numbered(5));
  const received: string[] = [];
  for await (const { value } of client.consumer({ topics: [named('end')], until: 'end' })) received.push(value);
  expect(received).toEqual(numbered(5));
  const late = client.consumer({ topics: [named('end')], from: 'latest', until: 'end' });
  expect(await late.next()).toBe(undefined);
});

test('R6: a record is finished when the loop requests the next one, and another consumer continues there', async () => {
  await writeLines(cluster, 'positions', numbered(5));
  const first = client.consumer({ topics: [named('positions')] });
  for await (const { value } of first) if (value === '2') break;
  const positions = await first.positions();
  expect(positions).toEqual([{ topic: 'positions', partition: 0, offset: 2 }]);
  expect((await first.next())?.value).toBe('3');
  const second = client.consumer({ topics: [named('positions')], positions });
  expect((await second.next())?.value).toBe('2');
});

test('R6: records received by one read method are finished when another read method continues', async () => {
  await writeLines(cluster, 'ways', numbered(5));
  const consumer = client.consumer({ topics: [named('ways')], until: 'end' });
  const position = async (): Promise<unknown> => (await consumer.positions())[0]?.offset;
  for await (const _ of consumer) break;
  expect([(await consumer.next())?.value, await position()]).toEqual(['1', 1]);
  for await (const { value } of consumer) {
    expect([value, await position()]).toEqual(['2', 2]);
    break;
  }
  await consumer.run(() => undefined);
  expect(await position()).toBe(5);
});

test('batches contain the available records, and wait for more if configured', async () => {
  await writeLines(cluster, 'batches', numbered(10));
  const consumer = client.consumer({ topics: [named('batches')] });
  const sizes: number[] = [];
  for await (const batch of consumer.batches({ recordsMax: 4 })) {
    sizes.push(batch.length);
    if (sizes.length === 3) break;
  }
  expect(sizes).toEqual([4, 4, 2]);
  const waiting = consumer.batches({ recordsMax: 2, waitMs: Infinity }).next();
  await writeLines(cluster, 'batches', ['a']);
  await writeLines(cluster, 'batches', ['b']);
  expect((await waiting).value?.map(({ value }) => value)).toEqual(['a', 'b']);
});

test('seek accepts an offset, a position or a timestamp; a paused partition returns no records', async () => {
  await writeLines(cluster, 'seek', numbered(5));
  const consumer = client.consumer({ topics: [named('seek')] });
  const place = { topic: 'seek', partition: 0 };
  const next = async (): Promise<string | undefined> => (await consumer.next({ timeoutMs: 200 }))?.value;
  expect(await next()).toBe('0');
  await consumer.seek(place, 3);
  expect(await next()).toBe('3');
  await consumer.seek(place, 'earliest');
  expect(await next()).toBe('0');
  await consumer.pause();
  expect(await next()).toBe(undefined);
  await consumer.resume();
  expect(await next()).toBe('1');
  await consumer.seek(place, new Date(Date.now() + 60_000));
  expect(await next()).toBe(undefined);
  await writeLines(cluster, 'seek', ['new']);
  expect(await next()).toBe('new');
  await expect(consumer.seek({ topic: 'seek', partition: 7 }, 0)).rejects.toThrow('does not read partition 7 of seek');
});

test('an invalid offset or timestamp is rejected with the valid values, and changes nothing', async () => {
  await writeLines(cluster, 'nowhere', numbered(2));
  const consumer = client.consumer({ topics: [named('nowhere')] });
  expect((await consumer.next())?.value).toBe('0');
  for (const offset of [-1, 1.5, Number.NaN]) {
    const place = { topic: 'nowhere', partition: 0 };
    const refused = { name: 'OdradekError', code: 'invalid-request' };
    await expect(consumer.seek(place, offset)).rejects.toMatchObject(refused);
    await expect(client.admin().offsets.deleteRecords(place, offset)).rejects.toMatchObject(refused);
    const never = new Date(Number.NaN);
    await expect(consumer.seek(place, never)).rejects.toMatchObject(refused);
    await expect(client.admin().offsets.at(place, never)).rejects.toMatchObject(refused);
  }
  expect((await consumer.next())?.value).toBe('1');
});

test('R7: with concurrent callbacks, records of one key are processed in order', async () => {
  const lines = numbered(60).map((at) => `${Number(at) % 5}:${at}`);
  await writeLines(cluster, 'keys', lines, ':');
  const consumer = client.consumer({ topics: [topic('keys', { key: string(), value: string() })], until: 'end' });
  const done = new Map<string, string[]>();
  const busy = new Set<string>();
  let most = 0;
  await consumer.run(
    async ({ key, value }) => {
      expect(busy.has(key)).toBe(false);
      busy.add(key);
      most = Math.max(most, busy.size);
      // The processing time varies, so that without the guarantee a later record would often overtake an earlier record
      // with the same key.
      await new Promise((resolve) => setTimeout(resolve, (Number(value) * 7) % 5));
      busy.delete(key);
      done.set(key, [...(done.get(key) ?? []), value]);
    },
    { concurrency: 5, orderBy: 'key' },
  );
  expect(most).toBeGreaterThan(1);
  for (const [key, values] of done) expect(values).toEqual(numbered(60).filter((at) => Number(at) % 5 === Number(key)));
  expect(await consumer.positions()).toEqual([{ topic: 'keys', partition: 0, offset: 60 }]);
});

test('R7: an undefined option of run is the same as a missing one', async () => {
  await writeLines(cluster, 'unspecified', numbered(20));
  const consumer = client.consumer({ topics: [named('unspecified')], until: 'end' });
  const options = { orderBy: undefined, retries: undefined, retryPauseMs: undefined } as object;
  let running = 0;
  await consumer.run(
    async () => {
      running += 1;
      await wait(0);
      expect(running).toBe(1);
      running -= 1;
    },
    { concurrency: 4, ...options },
  );
  await expect(consumer.run(() => undefined, { retryPauseMs: -1 })).rejects.toThrow('retryPauseMs is -1');
});

test('a failed callback is retried, then onFailed gets its record, or the run ends with the error', async () => {
  await writeLines(cluster, 'failing', numbered(3));
  const consumer = client.consumer({ topics: [named('failing')], until: 'end' });
  const given: string[] = [];
  const fail = ({ value }: { readonly value: string }): void => {
    given.push(value);
    if (value === '1') throw new Error('cannot digest 1');
  };
  const dead: string[] = [];
  await consumer.run(fail, { retries: 2, retryPauseMs: 1, onFailed: ({ value }) => void dead.push(value) });
  expect([given, dead]).toEqual([['0', '1', '1', '1', '2'], ['1']]);
  const strict = client.consumer({ topics: [named('failing')], until: 'end' });
  await expect(strict.run(fail)).rejects.toThrow('cannot digest 1');
  expect(await strict.positions()).toEqual([{ topic: 'failing', partition: 0, offset: 1 }]);
});

test('unfinished records of a run are delivered again to the next reader, and no others', async () => {
  const lines = numbered(200).map((at) => `${Number(at) % 3}:${at}`);
  await writeLines(cluster, 'left', lines, ':');
  const consumer = client.consumer({ topics: [topic('left', { key: string(), value: string() })], until: 'end' });
  const done: string[] = [];
  const work = async ({ value }: { readonly value: string }): Promise<void> => {
    await new Promise((resolve) => setTimeout(resolve, (Number(value) * 7) % 5));
    done.push(value);
  };
  const failing = consumer.run(
    (record) => {
      if (record.value === '40') throw new Error('no time for 40');
      return work(record);
    },
    { concurrency: 4, orderBy: 'key' },
  );
  await expect(failing).rejects.toThrow('no time for 40');
  const stop = new AbortController();
  const stopped = (record: { readonly value: string }): Promise<void> => {
    if (record.value === '80') stop.abort();
    return work(record);
  };
  await consumer.run(stopped, { concurrency: 4, orderBy: 'key', signal: stop.signal });
  expect(done.length).toBeLessThan(200);
  for await (const { value } of consumer) done.push(value);
  for (const key of [0, 1, 2])
    expect(done.filter((at) => Number(at) % 3 === key)).toEqual(numbered(200).filter((at) => Number(at) % 3 === key));
  expect(await consumer.positions()).toEqual([{ topic: 'left', partition: 0, offset: 200 }]);
});

test('a run that is closed during a retry pause ends at once, and its record is delivered to another consumer', async () => {
  await writeLines(cluster, 'trying', numbered(2));
  const consumer = client.consumer({ topics: [named('trying')] });
  let calls = 0;
  const failed: unknown[] = [];
  const work = (): never => {
    calls += 1;
    throw new Error('not yet');
  };
  const run = consumer.run(work, { retries: 9, retryPauseMs: 60_000, onFailed: (record) => void failed.push(record) });
  await expect.poll(() => calls).toBe(1);
  await consumer.close();
  await run;
  expect([calls, failed]).toEqual([1, []]);
  expect(await consumer.positions()).toMatchObject([{ offset: 0 }]);
});

test('R8: an invalid value is reported with its offset, and the consumer continues after it', async () => {
  await writeLines(cluster, 'typed', ['{"total":1}', 'nonsense', '{"total":3}']);
  const orders = topic('typed', { value: json<{ readonly total: number }>() });
  const strict = client.consumer({ topics: [orders] });
  expect((await strict.next())?.value.total).toBe(1);
  await expect(strict.next()).rejects.toMatchObject({ code: 'undecodable', facts: { from: 1, to: 1 } });
  expect((await strict.next())?.value.total).toBe(3);
  const reported: unknown[] = [];
  const lenient = client.consumer({
    topics: [orders],
    until: 'end',
    onUndecodable: ({ facts }) => reported.push(facts['from']),
  });
  const totals: number[] = [];
  for await (const { value } of lenient) totals.push(value.total);
  expect([totals, reported]).toEqual([[1, 3], [1]]);
});

test('R9: new partitions are read from their first record on', async () => {
  await writeLines(cluster, 'growing', ['a']);
  const consumer = client.consumer({ topics: [named('growing')], from: 'latest' });
  expect(await consumer.next({ timeoutMs: 10 })).toBe(undefined);
  await client.admin().topics.update('growing', { partitions: 3 });
  await writeLines(
    cluster,
    'growing',
    numbered(50).map((at) => `${at}:${at}`),
    ':',
  );
  const received = new Set<string>();
  while (received.size < 50) received.add((await consumer.next())?.value ?? '');
  expect(received.size).toBe(50);
});

test('a consumer creates no topic: it fails if it reads to the end, and otherwise waits for the topic', async () => {
  await writeLines(cluster, 'purchases', ['x']);
  const toEnd = client.consumer({ topics: ['purchase'], until: 'end' });
  await expect(toEnd.next()).rejects.toMatchObject({
    code: 'unknown-topic',
    message: 'there is no topic purchase; did you mean purchases?',
  });
  const waiting = client.consumer({ topics: [named('awaited')], from: 'latest' });
  expect(await waiting.next({ timeoutMs: 50 })).toBe(undefined);
  const names: string[] = [];
  for await (const { name } of client.admin().topics.list()) names.push(name);
  expect(names).not.toContain('awaited');
  await writeLines(cluster, 'awaited', ['first']);
  expect((await waiting.next())?.value).toBe('first');
});

test('invalid options are rejected with the valid values', () => {
  const consume = (options: object) => (): unknown => client.consumer({ topics: ['x'], ...options });
  expect(consume({ topics: [] })).toThrow('topics is empty');
  expect(consume({ topics: 'orders' })).toThrow('topics is "orders"; use a list');
  expect(consume({ topics: [{ topic: 'orders' }] })).toThrow('topics contains an object');
  expect(consume({ from: 'begin' })).toThrow('use earliest, latest, or a Date');
  expect(consume({ form: 'earliest' })).toThrow('there is no option form');
  expect(consume({ partitions: [{ topic: 'y', partition: 0 }] })).toThrow(
    'belongs to a topic that is not in the option topics: x',
  );
  expect(consume({ bufferBytes: 1 })).toThrow('use a number of at least 65536');
  expect(consume({ positions: [{ topic: 'x', partition: 0, offset: -1 }] })).toThrow('offset is -1');
});
