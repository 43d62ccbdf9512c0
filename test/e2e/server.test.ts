/**
 * Tests `odradek server` as a process: start, stop, data, and all start errors.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, openSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { ProcessFixture, freePort, freeQuorumPort } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

/** Every write to this device fails with the error "disk full". Some systems do not have this device. */
const fullDisk = '/dev/full';

interface Quorum {
  readonly clusterId: string;
  readonly leaderId: number | null;
  readonly term: number;
  readonly voters: readonly { readonly directoryId: string }[];
}

/** Repeats the request until the quorum has a leader, because a single voter needs a moment for its election. */
async function quorumAt(api: string): Promise<Quorum> {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const { stdout } = await bench.run(['-b', api, '-o', 'json', 'quorum', 'status']);
    const quorum = JSON.parse(stdout) as Quorum;
    if (quorum.leaderId !== null) return quorum;
  }
  throw new Error('no leader after 100 questions');
}

test('a node serves, prints its address, and stops with exit code 0 on the first signal', async () => {
  const node = await bench.serve(bench.folder());
  expect(node.api).toMatch(/^127\.0\.0\.1:\d+$/);
  expect((await quorumAt(node.api)).leaderId).toBe(1);
  expect(await node.end('SIGTERM')).toBe(0);
  const said = node.events.map(({ msg }) => msg);
  expect(said).toContain('the node stops');
  expect(said.at(-1)).toBe('the node has stopped');
  expect(node.events.filter(({ level }) => level !== 'info')).toEqual([]);
});

test('a node without settings is a voter and a broker, and creates topics on first use', async () => {
  const node = await bench.serve(bench.folder());
  expect(rolesOf(node)).toBe('quorum,broker');
  const written = await bench.run(['-b', node.api, 'produce', 'greetings'], {}, 'hello\n');
  expect(written).toMatchObject({
    exitCode: 0,
    stderr: 'created the topic greetings\n1 record written to greetings\n',
  });
  await bench.run(['-b', node.api, 'cluster', 'config', 'set', 'auto.create.topics.enable=false']);
  const refused = await bench.run(['-b', node.api, 'produce', 'others'], {}, 'hello\n');
  expect(refused).toMatchObject({ exitCode: 3 });
  expect(refused.stderr).toContain('there is no topic others');
});

test.each(['quorum', 'quorum,broker'])('a data folder that was used with the roles %s keeps them', async (roles) => {
  const folder = bench.folder();
  const first = await bench.serve(folder, [`node.roles=${roles}`]);
  // The test kills the node immediately, possibly before the broker has joined the cluster.
  expect(await first.end('SIGKILL')).toBe('SIGKILL');
  expect(rolesOf(await bench.serve(folder))).toBe(roles);
});

function rolesOf({ events }: { readonly events: readonly object[] }): unknown {
  const served = events.find((event) => 'msg' in event && event.msg === 'the node serves');
  return served && 'roles' in served ? served.roles : undefined;
}

test('a killed node continues with its cluster, its directory and a later term', async () => {
  const folder = bench.folder();
  const first = await bench.serve(folder);
  const before = await quorumAt(first.api);
  expect(await first.end('SIGKILL')).toBe('SIGKILL');
  const second = await bench.serve(folder);
  const after = await quorumAt(second.api);
  expect(after.clusterId).toBe(before.clusterId);
  expect(after.voters[0]?.directoryId).toBe(before.voters[0]?.directoryId);
  expect(after.term).toBeGreaterThan(before.term);
  expect(await second.end('SIGINT')).toBe(0);
});

test('a node continues when the reader of its log is closed', async () => {
  const node = await bench.serve(bench.folder(), ['stop.grace=1h']);
  const watch = bench.watchHealth(node.api);
  await watch.untilOpen();
  const exited = once(node.child, 'exit').then(() => 'ended');
  node.child.stdout?.destroy();
  // The node writes its last messages to a closed pipe, and must still wait for the open call.
  node.child.kill('SIGTERM');
  const waited = new Promise((resolve) => setTimeout(() => resolve('waits'), 1000));
  expect(await Promise.race([exited, waited])).toBe('waits');
  watch.close();
  await exited;
  expect(node.child.exitCode).toBe(0);
});

test.runIf(existsSync(fullDisk))('a node continues while the disk for its log is full', async () => {
  const api = `127.0.0.1:${await freeQuorumPort(1)}`;
  const settings = ['--data', bench.folder(), '--set', `api.listen=${api}`, '--set', 'peer.listen=127.0.0.1:0'];
  const log = openSync(fullDisk, 'w');
  const child = spawn(process.execPath, [bench.program, 'server', ...settings], { stdio: ['ignore', log, 'inherit'] });
  const exited = once(child, 'exit');
  onTestFinished(() => void child.kill('SIGKILL'));
  const ask = async () => (await bench.run(['-b', api, 'quorum', 'status'])).exitCode;
  await expect.poll(ask).toBe(0);
  child.kill('SIGTERM');
  expect(await exited).toEqual([0, null]);
});

test('a second signal stops a node that waits for open calls', async () => {
  const node = await bench.serve(bench.folder(), ['stop.grace=1h']);
  const watch = bench.watchHealth(node.api);
  await watch.untilOpen();
  const ended = node.end('SIGTERM');
  await expect.poll(() => node.events.map(({ msg }) => msg)).toContain('the node stops');
  expect(node.child.exitCode).toBeNull();
  node.child.kill('SIGTERM');
  expect(await ended).toBe(143);
  watch.close();
});

test('two processes never share a data folder', async () => {
  const folder = bench.folder();
  await bench.serve(folder);
  const second = await bench.run(['server', '--data', folder, ...freePorts]);
  expect(second.exitCode).toBe(4);
  expect(second.stderr).toContain('in use by another process');
});

test('a data folder belongs to one node', async () => {
  const folder = bench.folder();
  await (await bench.serve(folder)).end('SIGTERM');
  const other = await bench.run(['server', '--data', folder, '--set', 'node.id=2', ...freePorts]);
  expect(other.exitCode).toBe(4);
  expect(other.stderr).toContain('belongs to node 1, but this node is node 2');
});

const freePorts = ['--set', 'api.listen=127.0.0.1:0', '--set', 'peer.listen=127.0.0.1:0'];

test.each(['api.listen', 'peer.listen', 'kafka.listen', 'http.listen'])(
  'a port in use at %s is reported by name, with what to do',
  async (setting) => {
    const otherServer = createServer().listen(0, '127.0.0.1');
    await once(otherServer, 'listening');
    const address = otherServer.address();
    const taken = typeof address === 'object' ? `127.0.0.1:${address?.port}` : '';
    const { exitCode, stderr } = await bench.run([
      'server',
      '--data',
      bench.folder(),
      ...freePorts,
      '--set',
      `${setting}=${taken}`,
    ]);
    otherServer.close();
    expect(exitCode).toBe(4);
    expect(stderr).toContain(`odradek: another process uses ${taken}`);
    expect(stderr).toContain(`--set ${setting}=`);
  },
);

test('an impossible data folder is reported by name, with what to do', async () => {
  const file = join(bench.folder(), 'file');
  writeFileSync(file, '');
  const { exitCode, stderr } = await bench.run(['server', '--data', join(file, 'data'), ...freePorts]);
  expect(exitCode).toBe(1);
  expect(stderr).toContain(`odradek: cannot create the data folder ${join(file, 'data')}`);
});

test('unknown files in a data folder are not changed', async () => {
  const folder = bench.folder();
  mkdirSync(join(folder, 'quorum'));
  writeFileSync(join(folder, 'quorum/thesis.txt'), 'years of work');
  const { exitCode, stderr } = await bench.run(['server', '--data', folder, ...freePorts]);
  expect(exitCode).toBe(4);
  expect(stderr).toContain('thesis.txt');
});

test.each([
  [['--set', 'quorum.hearbeat=50ms'], 'there is no setting quorum.hearbeat; did you mean quorum.heartbeat?'],
  [['--set', 'api.listen=0.0.0.0:7081'], 'can be reached from other machines'],
  [['--set', 'quorum.election_timeout_min=100ms'], 'less than 2 heartbeats'],
  [['--config', '/nowhere/odradek.yaml'], 'cannot read the settings file /nowhere/odradek.yaml'],
  [['--set', 'quorum.voters=2@127.0.0.1:7182'], 'node 1 is not in quorum.voters, which contains 2'],
])('the options %j are rejected before the node starts', async (words, message) => {
  const { exitCode, stderr, stdout } = await bench.run(['server', '--data', '/nowhere/data', ...words]);
  expect(exitCode).toBe(2);
  expect(stderr).toContain(message);
  expect(stdout).toBe('');
});

test('cluster health points to the log of the node while a new cluster waits for its voters', async () => {
  const [peer, absent] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const node = await bench.serve(bench.folder(), [`quorum.voters=1@${peer},2@${absent}`, `peer.listen=${peer}`]);
  const { stderr } = await bench.run(['-b', node.api, '--timeout', '1s', 'cluster', 'health']);
  expect(stderr).toContain('read the log of the node');
  expect(stderr).not.toContain('cluster health');
  await node.end('SIGKILL');
});

test('a removed broker stops with exit code 0, and the broker of a voter cannot be removed', async () => {
  const peer = `127.0.0.1:${await freePort()}`;
  const voters = `quorum.voters=1@${peer}`;
  const voter = await bench.serve(bench.folder(), [voters, `peer.listen=${peer}`]);
  const broker = await bench.serve(bench.folder(), [voters, 'node.id=4', 'node.roles=broker']);
  await broker.waitForOutput('the broker registered with the cluster', 30_000);
  const remove = (id: string) => bench.run(['-b', voter.api, 'broker', 'remove', id, '--yes']);
  expect((await remove('1')).stderr).toContain('node 1 is also a voter');

  const closed = once(broker.child, 'close');
  expect((await remove('4')).exitCode).toBe(0);
  await closed;
  expect(broker.child.exitCode).toBe(0);
  const said = broker.events.map(({ msg }) => msg);
  expect(said).toContain('the broker was removed from the cluster');
  expect(said.at(-1)).toBe('the node has stopped');
  expect(broker.events.filter(({ level }) => level === 'error')).toEqual([]);
});

test('settings come from file, environment and flags, and are printed with their source', async () => {
  const file = join(bench.folder(), 'odradek.yaml');
  writeFileSync(file, 'quorum:\n  heartbeat: 40ms\nlog:\n  level: debug\n');
  const words = ['server', '--config', file, '--set', 'node.id=5', '--data', './d', '--print-config'];
  const { exitCode, stdout } = await bench.run(words, { ODRADEK_LOG__LEVEL: 'warn' });
  expect(exitCode).toBe(0);
  expect(stdout).toMatch(new RegExp(`heartbeat: 40ms +# ${file}:2`));
  expect(stdout).toMatch(/level: warn +# ODRADEK_LOG__LEVEL/);
  expect(stdout).toMatch(/id: 5 +# --set/);
  expect(stdout).toMatch(/path: .\/d +# --data/);
  expect(stdout).toMatch(/grace: 5s +# default/);
});
