/**
 * Runs cluster/local.mjs like `make quorum` and `make up`, with real processes, real disks and kill -9.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { root } from './built-program.ts';
import { ProcessFixture, freeQuorumPort, runProgram, type CommandResult } from './node-process.ts';

const bench = new ProcessFixture();
const dataOfQuorum = join(bench.folder(), 'data');
const dataOfCluster = join(bench.folder(), 'data');
let data = dataOfQuorum;
let firstPort = 0;

function local(...words: string[]): Promise<CommandResult> {
  return runLocal(process.execPath, [join(root, 'cluster/local.mjs'), ...words]);
}

async function runLocal(program: string, words: readonly string[]): Promise<CommandResult> {
  firstPort ||= await freeQuorumPort(13);
  return runProgram(program, words, {
    ODRADEK_LOCAL_DATA: data,
    ODRADEK_LOCAL_PORT: String(firstPort),
    ODRADEK_LOCAL_PROGRAM: bench.program,
  });
}

afterAll(async () => {
  await local('down');
  await bench.stopAll();
});

interface Quorum {
  readonly clusterId: string;
  readonly leaderId: number | null;
  readonly term: number;
}

async function quorumFrom(voter: number): Promise<Quorum> {
  const endpoint = `127.0.0.1:${firstPort + voter - 1}`;
  const { stdout, stderr } = await bench.run(['-b', endpoint, '-o', 'json', 'quorum', 'status']);
  if (stdout === '') throw new Error(stderr);
  return JSON.parse(stdout) as Quorum;
}

test('without a quorum the status command reports that there is none', async () => {
  const { exitCode, stderr } = await local('status');
  expect(exitCode).toBe(1);
  expect(stderr).toContain('make quorum');
});

test('three voters elect a leader, and a new leader when the first is killed', async () => {
  expect(await local('quorum')).toMatchObject({ exitCode: 0, stderr: '' });
  const before = await quorumFrom(1);
  const leader = before.leaderId ?? 0;
  process.kill(Number(readFileSync(join(data, `voter-${leader}.pid`), 'utf8')), 'SIGKILL');

  const { exitCode, stdout } = await local('status');
  expect(exitCode).toBe(0);
  const rows = stdout.split('\n').filter((line) => line.startsWith('voter '));
  expect(rows).toHaveLength(3);
  expect(rows[leader - 1]).toMatch(/ down +127\.0\.0\.1:\d+ +- +- +- +-$/);

  const survivor = leader === 1 ? 2 : 1;
  await expect
    .poll(async () => (await quorumFrom(survivor)).term, { timeout: 20_000, interval: 100 })
    .toBeGreaterThan(before.term);
  await expect
    .poll(async () => (await quorumFrom(survivor)).leaderId, { timeout: 20_000, interval: 100 })
    .not.toBeNull();
  const after = await quorumFrom(survivor);
  expect(after.clusterId).toBe(before.clusterId);
  expect(after.leaderId).not.toBe(leader);

  // Without a number, the script starts the existing voters, including the killed one.
  const again = await local('quorum');
  expect(again.exitCode).toBe(0);
  expect(again.stdout.match(/already running/g)).toHaveLength(2);
  expect((await quorumFrom(leader)).clusterId).toBe(before.clusterId);
});

test('a closed output pipe causes no stack trace, and the nodes continue', async () => {
  const command = '"$0" "$1" quorum | head -1; exit ${PIPESTATUS[0]}';
  const words = ['-c', command, process.execPath, join(root, 'cluster/local.mjs')];
  const { exitCode, stdout, stderr } = await runLocal('bash', words);
  expect({ exitCode, stderr }).toEqual({ exitCode: 0, stderr: '' });
  expect(stdout).toMatch(/^voter 1 .*\n$/);
});

test('the status comes from another node if the first node hangs', async () => {
  const pid = Number(readFileSync(join(data, 'voter-1.pid'), 'utf8'));
  process.kill(pid, 'SIGSTOP');
  try {
    await expect
      .poll(async () => (await quorumFrom(2)).leaderId ?? 0, { timeout: 20_000, interval: 100 })
      .toBeGreaterThan(1);
    const { exitCode, stdout } = await local('status');
    expect(exitCode).toBe(0);
    expect(stdout).toMatch(/^voter 1 +pid \d+ \(no answer\) /m);
    expect(stdout).toMatch(/^voter [23] .* leader /m);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
});

test('the status of nodes that do not respond is an error in readable text', async () => {
  const pids = [1, 2, 3].map((voter) => Number(readFileSync(join(data, `voter-${voter}.pid`), 'utf8')));
  for (const pid of pids) process.kill(pid, 'SIGSTOP');
  const { exitCode, stderr } = await local('status').finally(() => {
    for (const pid of pids) process.kill(pid, 'SIGCONT');
  });
  expect(exitCode).toBe(1);
  expect(stderr).toMatch(/^[^{]+\n {2}some nodes may have stopped: [^{]+\n$/);
});

test('logs are JSON lines in a pipe', async () => {
  const { stdout } = await local('logs');
  const nodes = stdout
    .trimEnd()
    .split('\n')
    .map((line) => (JSON.parse(line) as { node: number }).node);
  expect(new Set(nodes)).toEqual(new Set([1, 2, 3]));
});

test.runIf(existsSync('/usr/bin/script'))('logs are text on a terminal', async () => {
  const command = `'${process.execPath}' '${join(root, 'cluster/local.mjs')}' logs`;
  const { stdout } = await runLocal('timeout', ['5', 'script', '-qec', command, '/dev/null']);
  expect(stdout).toMatch(/^voter 3 {2}\d\d:\d\d:\d\d\.\d{3} info {2}\w/m);
  expect(stdout).not.toContain('{"level"');
});

test('a quorum of another size is rejected on the same data', async () => {
  const { exitCode, stderr } = await local('quorum', '1');
  expect(exitCode).toBe(1);
  expect(stderr).toContain('contains a quorum of 3');
});

// When the last voter is replaced, the leader has a directory id that is not in the first voter set of the cluster.
test.each([3, 2, 1])(
  'if the data folder of voter %i is deleted, the printed commands repair the quorum',
  async (id) => {
    process.kill(Number(readFileSync(join(data, `voter-${id}.pid`), 'utf8')), 'SIGKILL');
    await expect
      .poll(async () => (await local('status')).stdout, { timeout: 20_000 })
      .toMatch(new RegExp(`^voter ${id} +down `, 'm'));
    rmSync(join(data, `voter-${id}`), { recursive: true });
    const { exitCode, stderr } = await local('quorum');
    expect(exitCode).toBe(1);
    expect(stderr).toContain(`voter ${id} is running, but does not vote`);

    const [remove = [], add = []] = [...stderr.matchAll(/^ {2}npx odradek (.+)$/gm)].map(([, line]) =>
      line?.split(' '),
    );
    expect(await bench.run([...remove, '--yes', '--timeout', '30s'])).toMatchObject({ exitCode: 0 });
    expect(await bench.run([...add, '--timeout', '30s'])).toMatchObject({ exitCode: 0 });
    expect(await local('quorum')).toMatchObject({ exitCode: 0, stderr: '' });
  },
);

// The status command calls voter 1 first, but a removed follower does not learn that it was removed.
test('a removed voter is reported at once, and the printed command adds it again', async () => {
  const run = (...words: string[]) => bench.run(['-b', `127.0.0.1:${firstPort + 1}`, '--timeout', '30s', ...words]);
  if ((await quorumFrom(2)).leaderId === 1) await run('quorum', 'transfer', '2');
  expect(await run('quorum', 'remove', '1', '--yes')).toMatchObject({ exitCode: 0 });

  const { exitCode, stderr } = await local('quorum');
  expect(exitCode).toBe(1);
  expect(stderr).toContain('node 1 is running, but is not a voter any more');
  const { stdout } = await local('status');
  expect(stdout).toMatch(/^voter 1 .* removed /m);
  expect(stdout).toMatch(/^voter [23] .* leader /m);
  expect(stdout).toContain(stderr);

  const add = /^ {2}npx odradek (.+)$/m.exec(stderr)?.[1]?.split(' ') ?? [];
  expect(await bench.run([...add, '--timeout', '30s'])).toMatchObject({ exitCode: 0 });
  expect(await local('quorum')).toMatchObject({ exitCode: 0, stderr: '' });
});

test('a stop leaves the data and no process', async () => {
  const { exitCode, stdout } = await local('down');
  expect(exitCode).toBe(0);
  expect(stdout.match(/stopped/g)).toHaveLength(3);
  expect(existsSync(join(data, 'voter-1'))).toBe(true);
  expect(existsSync(join(data, 'voter-1.pid'))).toBe(false);
});

test('voters and brokers run in separate processes, and records survive the loss of a broker', async () => {
  data = dataOfCluster;
  const up = await local('up', '2');
  expect(up).toMatchObject({ exitCode: 0, stderr: '' });
  expect(up.stdout).toContain('3 voters and 2 brokers');
  const [first, second] = [11, 12].map((id) => `127.0.0.1:${firstPort + id - 1}`);
  const ask = (...words: string[]) => bench.run(['-b', `${first},${second}`, ...words], {}, 'a record\n');
  expect(await ask('topic', 'create', 'orders', '--replication-factor', '2')).toMatchObject({ exitCode: 0 });
  expect(await ask('produce', 'orders')).toMatchObject({ exitCode: 0 });
  process.kill(Number(readFileSync(join(data, 'broker-11.pid'), 'utf8')), 'SIGKILL');
  await expect.poll(async () => (await ask('consume', 'orders', '-n', '1')).stdout).toContain('a record');

  expect(await local('quorum')).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('make up') as string });
  const down = await local('down');
  expect(down.stdout.match(/stopped/g)).toHaveLength(4);
  expect(down.stdout).toContain('again with: make up');
});
