/**
 * Backs up a cluster while clients write and read, restores the backup into another cluster, and continues there.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { Kafka, logLevel } from 'kafkajs';
import { afterAll, expect, test, vi } from 'vitest';
import { connect, type OdradekClient } from '../../src/index.ts';
import { startCluster } from '../../src/testing/index.ts';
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

function expectPrivate(folder: string, files: readonly string[]): void {
  for (const file of files)
    expect(statSync(join(folder, file)).mode % 0o1000, `only the owner can read ${file}`).toBe(0o600);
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
    expectPrivate(folder, ['backup.json', 'topics/orders.ndjson.gz', 'topics/payments.ndjson.gz']);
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

async function withTwoClusters(
  work: (source: Cluster, target: Cluster, folder: string) => Promise<void>,
): Promise<void> {
  const start = async (): Promise<Cluster> => {
    const { api } = await bench.serve(bench.folder());
    const client = await connect({ brokers: [api] });
    // A topic can be created only after the broker has become active.
    await vi.waitFor(() => client.admin().topics.create(topic, { validateOnly: true }), { timeout: 30_000 });
    return { api, client };
  };
  const [source, target] = await Promise.all([start(), start()]);
  try {
    await work(source, target, join(bench.folder(), 'backup'));
  } finally {
    await Promise.all([source.client.close(), target.client.close()]);
  }
}

interface Cluster {
  readonly api: string;
  readonly client: OdradekClient;
}

async function contentOf({ client }: Cluster, name: string) {
  const records = [];
  for await (const { timestampMs, key, valueBytes } of client.consumer({ topics: [name], until: 'end' }))
    records.push({ timestampMs, key, bytes: valueBytes?.length });
  return { records, configs: Object.fromEntries((await client.admin().topics.get(name)).configs) };
}

test(
  'a restore keeps the records, timestamps and configs if the configs reject old records',
  { timeout: 120_000 },
  () =>
    withTwoClusters(async (source, target, folder) => {
      const laterConfigs = {
        compacted: { 'cleanup.policy': 'compact' },
        recent: { 'message.timestamp.before.max.ms': '5000' },
        small: { 'max.message.bytes': '1024' },
        stamped: { 'message.timestamp.type': 'log-append-time' },
        replicated: { 'min.insync.replicas': '3' },
        inheriting: {},
      };
      const admin = source.client.admin();
      const producer = source.client.producer({ compression: 'none' });
      for (const [name, configs] of Object.entries(laterConfigs)) {
        await admin.topics.create(name);
        for (const aheadMs of [-600_000, 600_000])
          await producer.send(name, { value: randomBytes(4096), timestampMs: Date.now() + aheadMs });
        await admin.topics.update(name, { configs: { 'segment.ms': '86400000', ...configs } });
      }
      await admin.cluster.setConfigs('cluster', { 'message.timestamp.after.max.ms': '0' });
      await run('-b', source.api, 'backup', 'create', folder);
      await run('-b', target.api, 'backup', 'restore', folder);
      for (const name of Object.keys(laterConfigs))
        expect(await contentOf(target, name), name).toEqual(await contentOf(source, name));
    }),
);

test(
  'a failed restore reports that it is incomplete, and works after the topics are deleted',
  { timeout: 120_000 },
  () =>
    withTwoClusters(async (source, target, folder) => {
      const names = ['first', 'second'];
      for (const name of names) await source.client.producer().send(name, { value: name });
      await run('-b', source.api, 'backup', 'create', folder);
      const path = join(folder, 'topics', 'second.ndjson.gz');
      const intact = readFileSync(path);
      const failures = [
        [gzipSync('{"partition":7,"value":"x"}\n'), 'cannot write to topic second'],
        [intact.subarray(0, 20), 'unexpected end of file'],
      ] as const;
      for (const [damaged, cause] of failures) {
        writeFileSync(path, damaged);
        const { exitCode, stderr } = await bench.run(['-b', target.api, 'backup', 'restore', folder]);
        expect(exitCode).not.toBe(0);
        expect(stderr).toContain(cause);
        expect(stderr).toMatch(/the restore is incomplete: .*temporary configs.*topic delete NAME/s);
        expect(stderr).not.toContain('no record was written');
        for (const name of names) await target.client.admin().topics.delete(name);
      }
      writeFileSync(path, intact);
      expect(await run('-b', target.api, 'backup', 'restore', folder)).toContain('copied 2 topics, 2 records');
    }),
);

test('a restore prints one notice if the cluster has enough brokers for more replicas', { timeout: 120_000 }, () =>
  withTwoClusters(async (source, single, folder) => {
    const names = ['first', 'second'];
    for (const name of names) await source.client.producer().send(name, { value: name });
    await run('-b', source.api, 'backup', 'create', folder);
    const noticesOf = async (api: string, ...options: readonly string[]): Promise<readonly string[]> => {
      const { exitCode, stderr } = await bench.run(['-b', api, 'backup', 'restore', folder, ...options]);
      expect(exitCode, stderr).toBe(0);
      return stderr.split('\n').filter((line) => line.includes('topic alter'));
    };
    expect(await noticesOf(single.api)).toEqual([]);
    await using larger = await startCluster({ brokers: 3, ports: true });
    const api = larger.endpoints.join(',');
    expect(await noticesOf(api)).toEqual([
      expect.stringMatching(/2 topics with fewer than 3 replicas.*3 active brokers.*topic alter NAME --replicas 3$/),
    ]);
    const admin = (await larger.connect()).admin();
    for (const name of names) await admin.topics.delete(name);
    expect(await noticesOf(api, '--replicas', '1'), 'the user has chosen the number of replicas').toEqual([]);
  }),
);
