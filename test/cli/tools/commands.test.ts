/**
 * Tests commands that need no cluster, and options of all commands.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { errorCodes } from '../../../src/base/errors.ts';
import { clientErrorCodes } from '../../../src/client/errors.ts';
import { runCommandLine } from '../../../src/cli/command-line.ts';
import { readCommonOptions } from '../../../src/cli/options.ts';
import { readConfig } from '../../../src/cli/input.ts';
import { escapeControls, processTerminal } from '../../../src/cli/terminal.ts';
import { RecordedTerminal } from '../recorded-terminal.ts';

async function odradek(...words: string[]): Promise<{ out: string; err: string; code: number }> {
  const terminal = new RecordedTerminal();
  const code = await runCommandLine(words, terminal);
  return { out: terminal.stdout, err: terminal.stderr, code };
}

async function expectError(words: readonly string[], code: number, message: string): Promise<void> {
  const result = await odradek(...words);
  expect(result.code).toBe(code);
  expect(result.err).toContain(message);
}

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'odradek-contexts-'));
  vi.stubEnv('ODRADEK_CONTEXTS', join(folder, 'some', 'contexts.json'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

test('errors are listed completely, and one is found by its name or number in any spelling', async () => {
  const all = JSON.parse((await odradek('errors', '-o', 'json')).out) as readonly { reason: string }[];
  expect(all).toHaveLength(Object.keys({ ...errorCodes, ...clientErrorCodes }).length);
  const one = await odradek('errors', 'NOT_LEADER');
  expect(one.out).toContain(
    'next         fetch the metadata again, and send the request to the leader or coordinator in the new metadata',
  );
  expect([await odradek('errors', 'not-leader'), await odradek('errors', '6')]).toEqual([one, one]);
  expect((await odradek('errors', 'buffer-full')).out).toContain(
    'reason       BUFFER_FULL (only in the client library)',
  );
  expect(await odradek('errors', 'NOT_LEEDER')).toEqual({
    out: '',
    err: 'odradek: there is no error NOT_LEEDER; did you mean not-leader?\n  list all errors with: odradek errors\n  health problems, such as NO_LEADER, are explained in the output of `odradek cluster health`\n',
    code: 3,
  });
});

test('a message removes the progress line of the terminal first', () => {
  const written: string[] = [];
  const write = vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    written.push(String(text));
    return true;
  });
  const terminal = processTerminal();
  terminal.rewriteLine('7 records written');
  terminal.err('no node answers\n');
  terminal.err('a node answers again\n');
  write.mockRestore();
  expect(written.join('')).toBe('\r\u001B[K7 records written\r\u001B[Kno node answers\na node answers again\n');
});

test('a check with wrong arguments returns UNKNOWN to a monitoring system, not CRITICAL', async () => {
  await expectError(['check', 'quorum', '--nonsense'], 3, "unknown option '--nonsense'");
  await expectError(['-b', 'nonsense', 'check', 'quorum'], 3, 'which is not HOST:PORT');
  await expectError(['check', 'quorum', '-b'], 3, 'argument missing');
  await expectError(['check'], 3, 'Usage: odradek check');
  await expectError(['--context', 'check', 'context', 'nonsense'], 2, 'odradek context --help');
  expect(JSON.parse((await odradek('check', 'nonsense', '-o', 'json')).err)).toMatchObject({ error: { exitCode: 3 } });
});

test('a context names a cluster; the first context is active, and command options override it', async () => {
  const options = { output: 'table', timeout: '5s' };
  expect((await odradek('context', 'list', '-o', 'json')).out).toBe('[]\n');
  await odradek('context', 'add', 'prod', 'a:1,b:2');
  await odradek('context', 'add', 'stage', 'c:3');
  expect(readCommonOptions(options).brokers).toEqual(['a:1', 'b:2']);
  expect(readCommonOptions({ ...options, context: 'stage' }).brokers).toEqual(['c:3']);
  expect(readCommonOptions({ ...options, context: 'stage', brokers: 'd:4' }).brokers).toEqual(['d:4']);
  await odradek('context', 'use', 'stage');
  expect((await odradek('context', 'list')).out).toBe(
    'CURRENT  CONTEXT  BROKERS\n         prod     a:1,b:2\n*        stage    c:3\n',
  );
  vi.stubEnv('ODRADEK_BROKERS', 'e:5');
  expect(readCommonOptions(options).brokers).toEqual(['e:5']);
  vi.stubEnv('ODRADEK_BROKERS', undefined);
  await odradek('context', 'delete', 'stage');
  expect(readCommonOptions(options).brokers).toEqual(
    [7091, 7092, 7093, 7081, 7082, 7083].map((port) => `127.0.0.1:${port}`),
  );
  await expectError(['context', 'use', 'prd'], 3, 'mean prod?');
  expect(await odradek('context', 'add', 'x', 'nonsense')).toMatchObject({ code: 2 });
});

test("an option of Kafka's tools is rejected with the option that replaces it", async () => {
  await expectError(['consume', 'orders', '--from-beginning'], 2, 'use --from start');
  const hint = 'use -b HOST:PORT with the gRPC port';
  await expectError(['--bootstrap-server', 'a:9092', 'topic', 'list'], 2, hint);
  await expectError(['consume', 'orders', '--from-beginning', '--bootstrap-server=a:9092'], 2, hint);
  await expectError(['consume', '--topic', 'orders'], 2, 'after the command: odradek consume TOPIC');
  await expectError(['produce', '--topic=orders'], 2, 'after the command: odradek produce TOPIC');
});

test('produce with a record as an argument explains that records come from standard input', async () => {
  await expectError(['produce', 'greetings', 'hello'], 2, 'reads records from standard input');
});

test('the version is also an option, as in other programs', async () => {
  expect(await odradek('--version')).toEqual(await odradek('version'));
});

test('a config with two values is rejected', async () => {
  const twice = ['retention.ms=1', 'retention.ms=2'];
  const message = 'the command contains the config retention.ms twice';
  await expectError(['-b', '127.0.0.1:1', 'cluster', 'config', 'set', ...twice], 2, message);
  await expectError(
    ['-b', '127.0.0.1:1', 'topic', 'create', 'x', '-c', twice[0] ?? '', '-c', twice[1] ?? ''],
    2,
    message,
  );
});

test('each change of the contexts is confirmed, with the cluster that commands now use', async () => {
  const change = async (...words: string[]) => (await odradek('context', ...words)).out;
  expect(await change('add', 'prod', 'a:1,b:2')).toBe('context prod was added; commands connect to a:1,b:2\n');
  expect(await change('add', 'stage', 'c:3')).toBe(
    'context stage was added; use it with --context stage, or for all commands: odradek context use stage\n',
  );
  expect(await change('add', 'stage', 'c:4')).toMatch(/^context stage was changed; /);
  expect(await change('use', 'stage')).toBe('context stage is the current context; commands connect to c:4\n');
  expect(await change('delete', 'prod')).toBe('context prod was deleted; commands connect to c:4\n');
  expect(JSON.parse(await change('delete', 'stage', '-o', 'json'))).toEqual({ name: 'stage', current: null });
  vi.stubEnv('ODRADEK_BROKERS', 'e:5');
  expect(await change('add', 'prod', 'a:1')).toContain('; commands connect to e:5, because ODRADEK_BROKERS is set');
});

test('a damaged context file stops only commands that use a context', async () => {
  await odradek('context', 'add', 'prod', 'a:1');
  const path = process.env['ODRADEK_CONTEXTS'] ?? '';
  writeFileSync(path, '{');
  expect(await odradek('version')).toMatchObject({ code: 0 });
  await expectError(['topic', 'list'], 1, 'does not contain valid contexts');
  expect(readFileSync(path, 'utf8')).toBe('{');
});

test('shell completion offers commands and options, and nothing that is invalid at that position', async () => {
  const complete = async (...words: string[]) =>
    (await odradek('-b', '127.0.0.1:1', 'complete', '--', ...words)).out.split('\n').slice(0, -1);
  expect(await complete('co')).toEqual(['completion', 'config', 'consume', 'context', 'copy']);
  expect(await complete('-o', 'json', 'topic', 'de')).toEqual(['delete', 'describe']);
  expect(await complete('topic', 'create', '--pa')).toEqual(['--partitions']);
  expect(await complete('topic', 'create', '--partitions', '')).toEqual([]);
  expect(await complete('topic', 'describe', '')).toEqual([]);
  expect((await odradek('completion', 'bash')).out).toContain('complete -o default -F _odradek odradek');
  expect(await odradek('completion', 'tcsh')).toMatchObject({ code: 2 });
});

test('a method is found by the end of its name, and its request is validated before any call', async () => {
  const { out } = await odradek('rpc', 'GetTopic', '--example');
  expect(JSON.parse(out)).toEqual({ name: 'orders', topicId: '', consistency: 'CONSISTENCY_UNSPECIFIED' });
  expect((await odradek('rpc', '-o', 'name')).out).toContain('odradek.v1.QuorumService/GetQuorum\n');
  expect((await odradek('rpc', '-o', 'name')).out).not.toContain('internal');
  await expectError(['rpc', 'GetTopik'], 3, 'mean GetTopic?');
  await expectError(['rpc', 'GetTopic', '-d', '{"nam":"x"}'], 2, '--data is not a valid request');
});

test('every method has the example from the API guide', async () => {
  const guide = readFileSync(new URL('../../../proto/README.md', import.meta.url), 'utf8');
  const calls = Array.from(guide.matchAll(/^grpcurl -plaintext(?: -d '(.+)')? 127.0.0.1:7081 (\S+)$/gm));
  const methods = new Map(
    calls.toReversed().map(([, data = '{}', method = '']) => [method, JSON.parse(data) as object]),
  );
  const names = (await odradek('rpc', '-o', 'name')).out.trimEnd().split('\n');
  for (const name of names.filter((each) => each.startsWith('odradek.')))
    expect(JSON.parse((await odradek('rpc', name, '--example')).out), name).toMatchObject(
      methods.get(name) ?? { no: 1 },
    );
});

test('an option accepts a value that starts with a minus', async () => {
  const words = [
    ['group', 'reset', 'billing', '--to', '-10'],
    ['group', 'reset', 'billing', '--shift', '-100'],
    ['consume', 'orders', '--from', '-10'],
    ['consume', 'orders', '--from', '-10:-5'],
    ['topic', 'create', 'orders', '--config', 'retention.ms=-1'],
  ];
  // The options are valid, so the command tries to connect.
  for (const each of words) await expectError(['-b', '127.0.0.1:1', ...each], 6, 'no node answers at 127.0.0.1:1');
});

test('the error of an address without a node names the environment variable with the address', async () => {
  vi.stubEnv('ODRADEK_BROKERS', '127.0.0.1:1');
  await expectError(['topic', 'list'], 6, 'this address comes from ODRADEK_BROKERS');
  vi.stubEnv('ODRADEK_BROKERS', undefined);
});

test('a config accepts durations and sizes with units, and names the units', async () => {
  expect(['7d', '1.5h', '86400000', '-1'].map((value) => readConfig('', `retention.ms=${value}`).value)).toEqual([
    '604800000',
    '5400000',
    '86400000',
    '-1',
  ]);
  expect(readConfig('', 'segment.bytes=512MiB').value).toBe('536870912');
  expect(readConfig('', 'cleanup.policy=1d').value).toBe('1d');
  await expectError(
    ['topic', 'create', 'x', '-c', 'retention.ms=1 week'],
    2,
    'a duration such as 100ms, 5s, 10m, 2h or 7d',
  );
  await expectError(['cluster', 'config', 'set', 'segment.bytes=1GB'], 2, 'a size such as 64KiB, 8MiB or 1GiB');
});

test('control characters in received data are escaped on a terminal, and styles of the command stay', () => {
  const written = 'a\u001B]0;title\u0007b\u009B2J\u007F\u202Eend\r\n\tkeep\rgone\u001B[1mbold\u001B[22m é';
  expect(escapeControls(written)).toBe(
    'a\\u001b]0;title\\u0007b\\u009b2J\\u007f\\u202eend\r\n\tkeep\\u000dgone\u001B[1mbold\u001B[22m é',
  );
  expect(escapeControls(Buffer.from('x\u001B[2J'))).toBe('x\\u001b[2J');
});
