/**
 * Backs up a cluster while clients write and read, restores the backup into another cluster, and continues there.
 */
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, expect, test } from 'vitest';
import { connect, type OdradekClient } from '../../src/index.ts';
import { ProcessFixture } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

const partitions = [0, 1, 2];
const topic = 'orders';

async function run(...words: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await bench.run(words);
  expect(exitCode, stderr).toBe(0);
  return stdout;
}

async function refusalOf(...words: readonly string[]): Promise<string> {
  const { exitCode, stderr } = await bench.run(words);
  expect(exitCode).toBe(4);
  return stderr;
}

async function hashesOf(client: OdradekClient) {
  const users = [];
  for await (const user of client.admin().security.users({ withPasswordHashes: true })) users.push(user);
  return users;
}

interface Loads {
  isOver: boolean;
}

/** Writes the numbers from 0 on, each to the next partition. */
async function write(client: OdradekClient, load: Loads): Promise<void> {
  const producer = client.producer();
  for (let first = 0; !load.isOver; first += 300) {
    const numbers = Array.from({ length: 300 }, (_, at) => first + at);
    await producer.sendMany(
      topic,
      numbers.map((number) => ({ value: String(number), partition: number % partitions.length })),
    );
    await delay(2);
  }
}

async function consume(client: OdradekClient, load: Loads): Promise<void> {
  const consumer = client.consumer({ topics: [topic], group: 'billing', commitEveryMs: 20 });
  for await (const _ of consumer.batches({ recordsMax: 100 })) {
    await delay(1);
    if (load.isOver) break;
  }
  await consumer.close();
}

/** Returns the values of each partition. The index of a value is its offset. */
async function readAll(client: OdradekClient, name = topic): Promise<readonly (readonly string[])[]> {
  const values: string[][] = partitions.map(() => []);
  const onMissing = 'skip';
  for await (const { partition, offset, valueBytes } of client.consumer({ topics: [name], until: 'end', onMissing }))
    (values[partition] ?? [])[offset] = Buffer.from(valueBytes ?? []).toString();
  return values;
}

/**
 * Writes a committed, an aborted and an open transaction to the topic `payments`, and one record after the open
 * transaction. Returns a function that commits the open transaction.
 */
async function writePayments(client: OdradekClient, broker: string): Promise<() => Promise<void>> {
  const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: 'payments', idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  const begin = async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: 'payments', messages: [{ value }] });
    return transaction;
  };
  await (await begin('committed')).commit();
  await (await begin('aborted')).abort();
  const open = await begin('open');
  await client.producer().send('payments', { value: 'later' });
  return async () => {
    await open.commit();
    await producer.disconnect();
  };
}

interface Group {
  readonly partition: number;
  readonly offset: number;
  readonly copiedBefore: number;
}

test(
  'a backup under load restores all records, and groups continue at the next record',
  { timeout: 120_000 },
  async () => {
    const source = await bench.serve(bench.folder(), ['kafka.listen=127.0.0.1:0']);
    const target = await bench.serve(bench.folder());
    const [from, to] = await Promise.all([source, target].map(({ api }) => connect({ brokers: [api] })));
    if (from === undefined || to === undefined) throw new Error('both clusters are connected');
    await run('-b', source.api, 'topic', 'create', topic, '--partitions', '3', '--config', 'retention.ms=2d');
    await run('-b', source.api, 'cluster', 'config', 'set', 'segment.ms=1h');
    await run('-b', source.api, 'acl', 'allow', 'shop', 'read,write', 'topic:orders');
    await run('-b', source.api, 'user', 'limit', 'shop', '--produce', '10MiB');
    await run('-b', source.api, 'user', 'set', 'shop');
    await run('-b', source.api, 'topic', 'create', 'payments', '--partitions', '1');
    const commitPayment = await writePayments(from, source.kafka);
    const load = { isOver: false };
    const clients = [write(from, load), consume(from, load)];
    // The group must have read the 50 records that the test deletes, and more than 50 records must remain.
    const countReadPartitions = async (): Promise<number> =>
      (await from.admin().groups.offsets('billing')).filter(({ offset }) => offset > 100).length;
    await expect.poll(countReadPartitions).toBe(partitions.length);
    await from.admin().offsets.deleteRecords({ topic, partition: 1 }, 50);
    const folder = join(bench.folder(), 'backup');
    await run('-b', source.api, 'backup', 'create', folder);
    load.isOver = true;
    await Promise.all([...clients, commitPayment()]);
    expect(await refusalOf('-b', source.api, 'backup', 'restore', folder)).toContain('has 2 topics and 1 user');
    await run('-b', target.api, 'user', 'set', 'shop');
    expect(await refusalOf('-b', target.api, 'backup', 'restore', folder)).toContain('has 0 topics and 1 user');
    await run('-b', target.api, 'user', 'delete', 'shop');
    const copied = await run('-b', target.api, 'backup', 'restore', folder);
    expect(copied).toMatch(/^copied 2 topics, \d+ records, 1 consumer group, 1 user, 2 ACLs$/m);

    const original = await readAll(from);
    const restored = await readAll(to);
    for (const partition of partitions) {
      const copied = restored[partition] ?? [];
      const start = partition === 1 ? 50 : 0;
      expect(copied.length).toBeGreaterThan(50);
      expect(copied).toEqual(original[partition]?.slice(start, start + copied.length));
    }
    expect((await readAll(from, 'payments')).flat().filter(Boolean)).toEqual(['committed', 'open', 'later']);
    expect(await readAll(to, 'payments')).toEqual([['committed'], [], []]);
    expect(statSync(join(folder, 'backup.json')).mode % 0o1000, 'only the owner can read the file').toBe(0o600);
    const [before, after] = await Promise.all([from, to].map(hashesOf));
    expect(after).toEqual(before);
    expect(after?.map(({ name, passwordHashes }) => [name, passwordHashes.length])).toEqual([['shop', 2]]);
    const { groups } = JSON.parse(readFileSync(join(folder, 'backup.json'), 'utf8')) as { groups: readonly Group[] };
    expect(groups).toHaveLength(partitions.length);
    const committed = (await run('-b', target.api, 'group', 'export', 'billing')).trim().split('\n');
    for (const { partition, offset, copiedBefore } of groups) {
      expect(JSON.parse(committed[partition] ?? '')).toMatchObject({ topic, partition, offset: copiedBefore });
      expect(copiedBefore).toBeLessThanOrEqual(restored[partition]?.length ?? 0);
      // The last record before the committed offset is the same in both clusters.
      expect(restored[partition]?.[copiedBefore - 1]).toBe(original[partition]?.[offset - 1]);
    }
    const configs = await run('-b', target.api, '-o', 'json', 'cluster', 'config', 'list', '--topic', topic);
    expect(JSON.parse(configs)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ name: 'retention.ms', value: '172800000', source: 'topic' }),
        expect.objectContaining({ name: 'segment.ms', value: '3600000', source: 'cluster' }),
      ]),
    );
    for (const list of ['acl list', 'user limits']) {
      const [before, after] = [
        await run('-b', source.api, ...list.split(' ')),
        await run('-b', target.api, ...list.split(' ')),
      ];
      expect(after).toContain('shop');
      expect(after).toBe(before);
    }
    await Promise.all([from.close(), to.close()]);
  },
);
