/**
 * Tests the public interface of test clusters.
 */
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { connect } from '../../../src/index.ts';
import { startCluster } from '../../../src/testing/cluster/test-cluster.ts';
import { until, wait } from '../../conformance/stream-grpc-fixture.ts';
import { readLines, writeLines } from './records.ts';

test('a cluster of three accepts a record, and keeps it after the loss of any node', async () => {
  await using cluster = await startCluster({ brokers: 3 });
  await writeLines(cluster, 'orders', ['hello']);
  for (const node of cluster.nodes) {
    node.kill();
    expect(node.state).toBe('down');
    expect(cluster.endpoints).toHaveLength(2);
    expect(await readLines(cluster, 'orders')).toEqual(['hello']);
    await node.start();
  }
});

test('unsynced data may be lost in a power failure, and acknowledged records are kept', async () => {
  await using cluster = await startCluster();
  await writeLines(cluster, 'orders', ['hello']);
  const [node] = cluster.nodes;
  node?.cutPower();
  await node?.start();
  expect(await readLines(cluster, 'orders')).toEqual(['hello']);
});

test('a client may start before the nodes are back, and waits for them', async () => {
  await using cluster = await startCluster();
  const [node] = cluster.nodes;
  node?.kill();
  const connecting = cluster.connect();
  await Promise.race([connecting, wait(50)]);
  await node?.start();
  const client = await connecting;
  expect(await client.producer().send('orders', { value: 'hello' })).toMatchObject({ offset: 0 });
});

test('several clusters run at the same time, and a client ends with its cluster', async () => {
  const clusters = await Promise.all([startCluster(), startCluster({ brokers: 2, voters: 1 }), startCluster()]);
  const clients = await Promise.all(clusters.map((cluster) => cluster.connect()));
  await Promise.all(clusters.map((cluster) => cluster.close()));
  await Promise.all(clients.map((client) => client.close()));
  await expect(clusters[0].connect()).rejects.toThrow('the test cluster is closed');
});

test('one hundred clusters leave no handle and no timer', async () => {
  const count = (): number => process.getActiveResourcesInfo().length;
  await wait(50);
  const before = count();
  for (let round = 0; round < 100; round += 1) {
    const cluster = await startCluster();
    await cluster.connect();
    await cluster.close();
  }
  await until('nothing is left of them', () => count() <= before);
});

test('a cluster with ports is reachable for other programs, also after a restart', async () => {
  await using cluster = await startCluster({ ports: true });
  const brokers = cluster.endpoints;
  expect(brokers).toEqual([expect.stringMatching(/^127\.0\.0\.1:\d+$/)]);
  await (await connect({ brokers })).close();
  cluster.nodes[0]?.kill();
  await expect(connect({ brokers, timeoutMs: 1000 })).rejects.toMatchObject({ code: 'cannot-connect' });
  await cluster.nodes[0]?.start();
  expect(cluster.endpoints).toEqual(brokers);
  await using client = await connect({ brokers });
  expect(client).toBeDefined();
});

test('a consumer returns Buffers, with simulated and real connections, and with each compression', async () => {
  await using cluster = await startCluster({ ports: true });
  await using real = await connect({ brokers: cluster.endpoints });
  const simulated = await cluster.connect();
  for (const compression of ['none', 'gzip', 'lz4', 'zstd'] as const) {
    const value = 'x'.repeat(1_000);
    const producer = simulated.producer({ compression });
    await producer.send(compression, { key: 'k', value, headers: { trace: 't' } });
    await producer.close();
    for (const client of [real, simulated]) {
      for await (const records of client.consumer({ topics: [compression], until: 'end' }).batches()) {
        const fields = records.flatMap((record) => {
          const { key, keyBytes, valueBytes, headers } = record;
          return [key, keyBytes, record.value, valueBytes, headers[0]?.value];
        });
        expect(fields.map((field) => Buffer.isBuffer(field))).toEqual([true, true, true, true, true]);
        expect(fields.map(String)).toEqual(['k', 'k', value, value, 't']);
      }
    }
  }
});

test('an open cluster keeps the process running during calls, and not after them', () => {
  const program = `
    import { startCluster } from '${new URL('../../../src/testing/index.ts', import.meta.url).href}';
    const cluster = await startCluster({ keepAliveMs: 1_000 });
    const client = await cluster.connect();
    const consumer = client.consumer({ topics: ['orders'], group: 'shop' });
    await client.producer().send('orders', { value: 'a coat' });
    consumer.run(() => {});
    console.log('waiting');`;
  const words = ['--import', 'tsx', '--input-type=module', '--eval', program];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8', timeout: 50_000 });
  expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: 'waiting\n' });
  expect(stderr).toContain('the process is exiting while a test cluster is still open');
});

test('an invalid number of nodes is rejected with the valid range', async () => {
  await expect(startCluster({ brokers: 0 })).rejects.toThrow('must be a whole number from 1 to 9');
  await expect(startCluster({ voters: 2.5 })).rejects.toThrow('voters is 2.5');
});
