/**
 * The `odradek` command as a process: output, errors, exit codes.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, existsSync, openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { outputFormats } from '../../src/cli/options.ts';
import { exampleConfig, settingTable } from '../../src/cli/server/setting-table.ts';
import { ProcessFixture, freePort } from './node-process.ts';

const bench = new ProcessFixture();
afterAll(() => bench.stopAll());

test('version prints one line for people and JSON for programs', async () => {
  const asText = await bench.run(['version']);
  expect(asText.stdout).toMatch(/^odradek \d+\.\d+\.\d+ \(API odradek\.v1; Node\.js [\d.]+, \w+-\w+\)\n$/);
  const forPrograms = await bench.run(['version', '-o', 'json']);
  expect(JSON.parse(forPrograms.stdout)).toMatchObject({ apiPackages: ['odradek.v1'] });
});

test('data is printed as YAML', async () => {
  const contexts = join(bench.folder(), 'contexts.json');
  writeFileSync(contexts, '{"brokers": {"here": "127.0.0.1:7081"}}');
  const ran = await bench.run(['context', 'list', '-o', 'yaml'], { ODRADEK_CONTEXTS: contexts });
  expect(ran).toMatchObject({ exitCode: 0, stderr: '' });
  expect(parse(ran.stdout)).toEqual([{ name: 'here', brokers: ['127.0.0.1:7081'], isCurrent: false }]);
});

test('an unknown command is rejected with the most similar one', async () => {
  const { exitCode, stderr } = await bench.run(['quorum', 'staus']);
  expect(exitCode).toBe(2);
  expect(stderr).toContain("unknown command 'staus'");
  expect(stderr).toContain('status');
});

test('the program without a command prints its help', async () => {
  const { exitCode, stdout } = await bench.run([]);
  expect(exitCode).toBe(0);
  expect(stdout).toMatch(/^Usage: .+ \[options\] \[command\]\n/);
});

test('a command group without a command prints its help and is a usage error', async () => {
  const { exitCode, stderr } = await bench.run(['quorum']);
  expect(exitCode).toBe(2);
  expect(stderr).toMatch(/^Usage: .+ quorum \[options\] \[command\]\n/);
});

test('an unreachable address is reported with what to type next, for people and for programs', async () => {
  const unused = `127.0.0.1:${await freePort()}`;
  const asText = await bench.run(['-b', unused, 'quorum', 'status']);
  expect(asText.exitCode).toBe(6);
  expect(asText.stdout).toBe('');
  expect(asText.stderr).toContain(`no node answers at ${unused} (connect ECONNREFUSED ${unused})`);
  expect(asText.stderr).toContain('make quorum');
  const forPrograms = await bench.run(['quorum', 'status', '-o', 'json'], { ODRADEK_BROKERS: unused });
  expect(forPrograms.exitCode).toBe(6);
  expect(JSON.parse(forPrograms.stderr)).toMatchObject({ error: { exit: 'unavailable', exitCode: 6 } });
});

test('a usage error is JSON when JSON output is requested', async () => {
  const { exitCode, stderr } = await bench.run(['quorum', 'status', '--nonsense', '-o', 'json']);
  expect(exitCode).toBe(2);
  expect(JSON.parse(stderr)).toMatchObject({ error: { exit: 'usage' } });
});

test('the example configuration equals the file in cluster/', async () => {
  expect((await bench.run(['config', 'example'])).stdout).toBe(exampleConfig(settingTable));
});

test('a closed output pipe ends the command without an error', async () => {
  const words = [bench.program, 'config', 'example'];
  const child = spawn('/bin/sh', ['-c', '"$0" "$@" | true', process.execPath, ...words], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  await once(child, 'close');
  expect(errors).toBe('');
});

test('a closed output pipe also ends a command for a topic named like a serving command', async () => {
  const node = await bench.serve(bench.folder());
  expect(await bench.run(['-b', node.api, 'produce', 'dev'], {}, 'first\n')).toMatchObject({ exitCode: 0 });
  const child = spawn(process.execPath, [bench.program, '-b', node.api, 'consume', 'dev', '--follow'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(child, 'exit');
  await once(child.stdout, 'data');
  child.stdout.destroy();
  await bench.run(['-b', node.api, 'produce', 'dev'], {}, 'second\n');
  expect(await ended).toEqual([0, null]);
});

test.runIf(existsSync('/dev/full'))('a command fails when its output cannot be written', async () => {
  const output = openSync('/dev/full', 'w');
  const child = spawn(process.execPath, [bench.program, 'config', 'example'], { stdio: ['ignore', output, 'pipe'] });
  let errors = '';
  child.stderr?.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  await once(child, 'close');
  expect(errors).toBe('odradek: cannot write the output: ENOSPC: no space left on device, write\n');
  expect(child.exitCode).toBe(1);
});

test.each(outputFormats)('a slow reader gets the complete output, as %s', async (format) => {
  const contexts = join(bench.folder(), 'contexts.json');
  const names = Array.from({ length: 10_000 }, (_, at) => `cluster-${at}`);
  writeFileSync(contexts, JSON.stringify({ brokers: Object.fromEntries(names.map((name) => [name, 'there:7091'])) }));
  const words = [bench.program, 'context', 'list', '-o', format];
  // The reader closes the pipe after the first byte, so the command must end at its second write.
  const reader = 'dd bs=1 count=1 2>/dev/null; sleep 0.1; cat';
  const child = spawn('/bin/sh', ['-c', `"$0" "$@" | (${reader})`, process.execPath, ...words], {
    env: { PATH: process.env['PATH'], ODRADEK_CONTEXTS: contexts },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
  await once(child, 'close');
  expect(output.match(/cluster-\d+/g)).toEqual(names);
});

test('a piped line ends only at its line feed, with any length', async () => {
  const node = await bench.serve(bench.folder());
  const values = ['10 %\r20 %', 'a\u2028b\u2029c', 'of Windows', '', 'x'.repeat(200_000), 'without an end'];
  const input = values.join('\n').replace('of Windows', 'of Windows\r');
  const { stderr } = await bench.run(['-b', node.api, 'produce', 'lines'], {}, input);
  expect(stderr).toBe('created the topic lines\n6 records written to lines\n');
  const { stdout } = await bench.run(['-b', node.api, '-o', 'json', 'consume', 'lines']);
  expect((JSON.parse(stdout) as { value: string }[]).map(({ value }) => value)).toEqual(values);
});

test('lines read before ctrl-C are written and counted', async () => {
  const node = await bench.serve(bench.folder());
  const child = spawn(process.execPath, [bench.program, '-b', node.api, 'produce', 'lines'], { stdio: 'pipe' });
  const closed = once(child, 'close');
  let errorOutput = '';
  child.stderr.on('data', (chunk: Buffer) => (errorOutput += chunk.toString()));
  child.stdin.write('first\n');
  const read = ['-b', node.api, 'consume', 'lines'];
  await expect.poll(async () => (await bench.run(read)).stdout).toBe('first\n');
  node.child.kill('SIGSTOP');
  child.stdin.write('second\n');
  await delay(100);
  child.kill('SIGINT');
  await delay(100);
  node.child.kill('SIGCONT');
  await closed;
  expect([child.exitCode, errorOutput]).toEqual([
    130,
    'created the topic lines\nodradek: interrupted: 2 records written to lines\n  the command has not read the rest of the input\n',
  ]);
  expect((await bench.run(read)).stdout).toBe('first\nsecond\n');
});

test('ctrl-C during an outage says how to stop at once, and a second ctrl-C does it', async () => {
  const node = await bench.serve(bench.folder());
  const child = spawn(process.execPath, [bench.program, '-b', node.api, 'produce', 'lines'], { stdio: 'pipe' });
  const closed = once(child, 'close');
  let printed = '';
  child.stderr.on('data', (chunk: Buffer) => (printed += chunk.toString()));
  child.stdin.write('first\n');
  await expect.poll(async () => (await bench.run(['-b', node.api, 'consume', 'lines'])).stdout).toBe('first\n');
  node.child.kill('SIGSTOP');
  child.stdin.write('second\n');
  await delay(100);
  child.kill('SIGINT');
  await expect.poll(() => printed).toContain('press ctrl-C again to stop immediately');
  child.kill('SIGINT');
  await closed;
  node.child.kill('SIGCONT');
  expect(child.exitCode).toBe(130);
  expect(printed).toContain(
    'interrupted before all records were acknowledged\n  the first record was written; 1 more may have been written\n',
  );
});

test('log files are read without a node, with any codec', async () => {
  const segment = join(bench.folder(), '00000000000000000100.log');
  copyFileSync(new URL('../record/golden/kafka-zstd.batch', import.meta.url), segment);
  const { stdout, exitCode } = await bench.run(['storage', 'dump', '--deep', '-o', 'ndjson', segment]);
  expect(exitCode).toBe(0);
  const found = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as { readonly kind: string });
  expect(found.map(({ kind }) => kind)).toEqual(['file', 'batch', ...new Array<string>(60).fill('record')]);
});

test('output without a terminal has no colours', async () => {
  const node = await bench.serve(bench.folder());
  const { stdout, exitCode } = await bench.run(['-b', node.api, 'quorum', 'status']);
  expect(exitCode).toBe(0);
  expect(stdout).toContain('answered by  voter 1');
  expect(stdout).not.toContain('\u001B');
});
