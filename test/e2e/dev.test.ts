/**
 * `odradek dev` as a process: start, write and read records, stop with ctrl-C.
 */
import { readdirSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { ProcessFixture, freeQuorumPort } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

test('a single-node dev cluster creates missing topics, and keeps their records', async () => {
  const port = await freeQuorumPort(1);
  const words = ['--data', bench.folder(), '--port', String(port)];
  const brokers = ['-b', `127.0.0.1:${port}`];
  const first = await bench.dev(words);
  expect(first.stdout).toContain(`a cluster of one node is ready at 127.0.0.1:${port}`);
  const written = await bench.run([...brokers, 'produce', 'greetings'], {}, 'hello\nworld\n');
  expect(written).toMatchObject({
    exitCode: 0,
    stderr: 'created the topic greetings\n2 records written to greetings\n',
  });
  expect(await bench.run([...brokers, 'consume', 'nothing'])).toMatchObject({ exitCode: 3 });
  expect(await first.end('SIGINT')).toBe(0);

  const second = await bench.dev(words);
  expect((await bench.run([...brokers, 'consume', 'greetings'])).stdout).toBe('hello\nworld\n');
  const conflict = await bench.run(['dev', '--ephemeral', '--port', String(port)]);
  expect(conflict).toMatchObject({ exitCode: 4 });
  expect(conflict.stderr).toContain(`another process uses 127.0.0.1:${port}`);
  // `make quorum` and `make up` do not use this port.
  expect(conflict.stderr).toContain('dev --port 7071');
  expect(await second.end('SIGTERM')).toBe(0);
});

test('a command with --user says that the node does not use TLS', async () => {
  const port = await freeQuorumPort(1);
  const cluster = await bench.dev(['--ephemeral', '--port', String(port)]);
  const listTopics = () =>
    bench.run(['-b', `127.0.0.1:${port}`, '--user', 'alice', 'topic', 'list'], { ODRADEK_PASSWORD: 'x' });
  const { exitCode, stderr } = await listTopics();
  expect(stderr).toContain(`the node at 127.0.0.1:${port} does not use TLS, but --user needs TLS`);
  expect(exitCode).toBe(5);
  await cluster.end('SIGINT');
  expect((await listTopics()).stderr).toContain('no node answers');
});

test('three nodes in one process replicate, and an ephemeral cluster leaves no files behind', async () => {
  const port = await freeQuorumPort(3);
  const temporary = bench.folder();
  const cluster = await bench.dev(['--brokers', '3', '--ephemeral', '--port', String(port)], { TMPDIR: temporary });
  const brokers = ['-b', `127.0.0.1:${port + 2}`];
  await bench.run([...brokers, 'produce', 'greetings'], {}, 'hello\n');
  const topic = await bench.run([...brokers, '-o', 'json', 'topic', 'describe', 'greetings']);
  expect(JSON.parse(topic.stdout)).toMatchObject({ partitions: [{ inSyncIds: { length: 3 } }] });
  expect(readdirSync(temporary)).toHaveLength(1);
  expect(await cluster.end('SIGINT')).toBe(0);
  expect(readdirSync(temporary)).toEqual([]);
});

test('ctrl-C stops the dev cluster also before it is ready', async () => {
  const words = ['--ephemeral', '--verbose', '--port', String(await freeQuorumPort(1))];
  const cluster = await bench.dev(words, {}, 'the node serves');
  expect(await cluster.end('SIGINT')).toBe(0);
});
