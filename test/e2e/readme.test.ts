/**
 * Runs the examples of the README, and the examples of the operations guide that start and stop nodes, in their order.
 *
 * The test uses other ports and folders than the guides, so that it does not affect a cluster of the developer. The
 * test sends each call of the guides to all three voters.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { root } from './built-program.ts';
import {
  askingCommand,
  exampleLines,
  isAsking,
  runExample,
  wordsOf,
  writtenEndpoint as written,
  type ExampleCommand,
} from './example-lines.ts';
import { ProcessFixture, freeQuorumPort, type CommandResult } from './node-process.ts';

const bench = new ProcessFixture();
const readme = readFileSync(join(root, 'README.md'), 'utf8');
const restartLines = exampleLines('cluster/README.md', 'bash');
const lines = [...exampleLines('README.md'), ...restartLines];
let port = 0;
let environment: Record<string, string> = {};
const outputs = new Map<string, string[]>();

beforeAll(async () => {
  port = await freeQuorumPort();
  const { PATH: path = '', HOME: home = '' } = process.env;
  environment = {
    PATH: path,
    HOME: home,
    ODRADEK_LOCAL_DATA: join(bench.folder(), 'data'),
    ODRADEK_LOCAL_PORT: String(port),
    ODRADEK_LOCAL_PROGRAM: bench.program,
    ODRADEK_BROKERS: `127.0.0.1:${port}`,
  };
});

afterAll(async () => {
  await run('make', ['down']);
  await bench.stopAll();
});

test('the README contains runnable lines of every kind', () => {
  for (const start of ['make ', 'grpcurl ', 'npx odradek '])
    expect(lines.filter((line) => line.startsWith(start)).length).toBeGreaterThan(1);
});

for (const [at, line] of lines.entries()) {
  test(`example ${at + 1} works: ${line}`, async () => {
    for (const { program, words } of commandsFor(line)) {
      const { exitCode, stdout, stderr } = await run(program, words);
      expect(exitCode, `${program} ${words.join(' ')}\n${stdout}${stderr}`).toBe(0);
      outputs.set(line, [...(outputs.get(line) ?? []), stdout]);
    }
  });
}

test('the README describes the output of its lines correctly', () => {
  const outputOf = (start: string, part: number): string => outputs.get(lineThatStarts(start))?.[part] ?? '';
  expect(outputOf('make quorum', 0)).toContain(`http://127.0.0.1:${port + 200}/`);
  expect(outputOf(`grpcurl -plaintext ${written} list`, 0)).toContain('odradek.v1.QuorumService');
  const quorum = JSON.parse(outputOf(`grpcurl -plaintext ${written} odradek.v1.QuorumService`, 0)) as Quorum;
  expect([1, 2, 3]).toContain(quorum.leaderId);
  const afterKill = outputOf('make status', 0);
  expect(afterKill).toMatch(/voter 1 .* down/);
  expect(afterKill).toContain(`cluster      ${quorum.clusterId}`);
  for (const at of [0, 1, 2]) expect(outputOf('npx odradek consume orders', at)).toMatch(/first\n(.|\n)*second\n/);
});

test('a restart keeps the cluster id and increases the term, and the voters then answer calls', () => {
  const outputOf = (start: string): readonly string[] =>
    outputs.get(restartLines.find((line) => line.startsWith(start)) ?? '') ?? [];
  const statuses = outputOf('npx odradek -o json quorum status').map((output) => JSON.parse(output) as Quorum);
  const [before, after] = [statuses.slice(0, 3), statuses.slice(3)];
  expect(after).toHaveLength(3);
  expect(new Set(statuses.map(({ clusterId }) => clusterId)).size).toBe(1);
  expect(Math.min(...after.map(({ term }) => term))).toBeGreaterThan(Math.max(...before.map(({ term }) => term)));
  expect(outputOf('grpcurl ').length).toBeGreaterThanOrEqual(3);
  for (const output of outputOf('grpcurl ')) expect(output).toMatch(/"status": *"SERVING"/);
  expect(outputOf('npx odradek server')[0]).toMatch(/heartbeat: 50ms +# --set/);
});

interface Quorum {
  readonly term: number;
  readonly clusterId: string;
  readonly leaderId: number;
}

function lineThatStarts(start: string): string {
  return lines.find((line) => line.startsWith(start)) ?? '';
}

/** Returns the commands that run an example with the ports and folders of this test. */
function commandsFor(line: string): readonly ExampleCommand[] {
  if (isAsking(line))
    return [0, 1, 2].map((further) => askingCommand(line, `127.0.0.1:${port + further}`, bench.program));
  const [first = '', ...words] = wordsOf(line);
  const api = `127.0.0.1:${port}`;
  if (first === 'make') return [{ program: 'make', words }];
  if (first === 'kill')
    return [{ program: 'bash', words: ['-c', line.replaceAll('data/', `${environment['ODRADEK_LOCAL_DATA']}/`)] }];
  if (first === 'printf')
    return [
      { program: 'bash', words: ['-c', line.replace('npx odradek', `${process.execPath} ${bench.program} -b ${api}`)] },
    ];
  if (line.startsWith('npx odradek '))
    return [{ program: process.execPath, words: [bench.program, ...words.slice(1)] }];
  throw new Error(`the test does not know how to run: ${line}`);
}

function run(program: string, words: readonly string[]): Promise<CommandResult> {
  return runExample({ program, words }, { environment });
}

test('every file linked in the README exists', () => {
  const targets = Array.from(readme.matchAll(/\]\(((?!http|#)[^)]+)\)/g), ([, target = '']) => target);
  expect(targets.length).toBeGreaterThan(3);
  for (const target of targets) expect(existsSync(join(root, target.replace(/#.*/, ''))), target).toBe(true);
});
