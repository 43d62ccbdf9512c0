import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { NodeCertificates } from '../../src/adapters/node-certificates.ts';
import { runCommandLine } from '../../src/cli/command-line.ts';
import { readCommonOptions } from '../../src/cli/options.ts';
import type { EventLog } from '../../src/ports/event-log.ts';
import { until } from '../conformance/stream-grpc-fixture.ts';
import { freePort } from '../e2e/node-process.ts';
import { RecordedTerminal } from './recorded-terminal.ts';

let root = '';
let folder = '';

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'odradek-security-'));
  folder = join(root, 'security');
  vi.stubEnv('ODRADEK_CONTEXTS', join(root, 'contexts.json'));
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(root, { recursive: true, force: true });
});

interface Outcome {
  readonly code: number;
  readonly terminal: RecordedTerminal;
}

async function odradek(terminal: RecordedTerminal, ...words: readonly string[]): Promise<Outcome> {
  return { code: await runCommandLine(words, terminal), terminal };
}

function security(...words: readonly string[]): Promise<Outcome> {
  return odradek(new RecordedTerminal(), 'security', ...words, '--folder', folder);
}

test('init creates keys that only their owner can read, and never replaces a CA', async () => {
  const first = await security('init', '127.0.0.1', '127.0.0.2');
  expect(first.code).toBe(0);
  expect(first.terminal.stdout).toContain('odradek context add prod 127.0.0.1:7081,127.0.0.2:7081 --cert');
  expect(readFileSync(join(folder, 'odradek.yaml'), 'utf8')).toContain('kafka:\n  listen: "127.0.0.1:9092"\n');
  const secrets = ['admin.pem', 'ca.key', 'node.pem'];
  expect(readdirSync(folder).sort()).toEqual([...secrets, 'ca.crt', 'odradek.yaml'].sort());
  for (const name of secrets) expect(statSync(join(folder, name)).mode & 0o077).toBe(0);
  const key = readFileSync(join(folder, 'ca.key'), 'utf8');
  const second = await security('init', '127.0.0.1');
  expect(second.code).toBe(4);
  expect(second.terminal.stderr).toContain('already contains a CA');
  expect(readFileSync(join(folder, 'ca.key'), 'utf8')).toBe(key);
});

test('an invitation works once, and only with its key', async () => {
  await security('init', '127.0.0.1', '127.0.0.2');
  const listen = `127.0.0.1:${await freePort()}`;
  const inviting = new RecordedTerminal();
  const invited = odradek(inviting, 'security', 'invite', '2', '--listen', listen, '--folder', folder);
  await until('the invitation is printed', () => inviting.stdout.includes('\n'));
  const invitation = inviting.stdout.trim().split(' ').at(-1) ?? '';
  const joiner = join(root, 'joiner');
  const join2 = (text: string) => odradek(new RecordedTerminal(), 'security', 'join', text, '--folder', joiner);

  const guessed = await join2(`${listen}/${Buffer.alloc(24).toString('base64url')}`);
  expect(guessed.code).toBe(6);
  expect(inviting.stderr).toContain('rejected a connection from 127.0.0.1, which did not present the invitation');
  // Two machines use the invitation at the same time.
  const codes = await Promise.all([join2(invitation), join2(invitation)].map(async (joined) => (await joined).code));
  expect(new Set(codes), 'an invitation signs one certificate').toEqual(new Set([0, 6]));
  expect((await invited).code).toBe(0);
  expect(new NodeCertificates(joiner).identity).toEqual({ type: 'node', nodeId: 2, roles: ['quorum', 'broker'] });
  expect(readdirSync(joiner).sort()).toEqual(['ca.crt', 'node.pem', 'odradek.yaml']);
  const again = await join2(invitation);
  expect(again.code).toBe(6);
  expect(again.terminal.stderr).toContain('an invitation works only once');
});

test('join tells the user to start a new node, but not a node that already had a certificate', async () => {
  await security('init', '127.0.0.1', '127.0.0.2');
  const inviteAndJoin = async (): Promise<string> => {
    const inviting = new RecordedTerminal();
    const listen = `127.0.0.1:${await freePort()}`;
    const invited = odradek(inviting, 'security', 'invite', '2', '--listen', listen, '--folder', folder);
    await until('the invitation is printed', () => inviting.stdout.includes('\n'));
    const invitation = inviting.stdout.trim().split(' ').at(-1) ?? '';
    const joining = new RecordedTerminal();
    await odradek(joining, 'security', 'join', invitation, '--folder', join(root, 'joiner'));
    await invited;
    return joining.stdout;
  };
  expect(await inviteAndJoin()).toContain('Start the node');
  await security('replace-ca');
  const renewed = await inviteAndJoin();
  expect(renewed).toContain('without a restart');
  expect(renewed).not.toContain('Start the node');
});

test('the certificate of a container is created on the machine with the CA, without the key of the CA', async () => {
  await security('init', 'node-1.example', 'node-2.example');
  expect((await security('node', '2')).code).toBe(0);
  expect((await security('node', '3')).code, 'the host of a node that is not a voter is unknown').toBe(2);
  const container = join(folder, 'node-2');
  expect(new NodeCertificates(container).identity).toEqual({ type: 'node', nodeId: 2, roles: ['quorum', 'broker'] });
  expect(readdirSync(container).sort()).toEqual(['ca.crt', 'node.pem', 'odradek.yaml']);
});

test('a node reads changed certificates, and keeps the old ones while the files are not valid', async () => {
  await security('init', '127.0.0.1');
  const certificates = new NodeCertificates(folder);
  const { listenerTls } = certificates;
  const logged: string[] = [];
  const eventLog: EventLog = { emit: (_level, text) => void logged.push(text), with: () => eventLog };
  certificates.watch(eventLog);
  const old = listenerTls.cert;
  const path = join(folder, 'node.pem');
  writeFileSync(path, 'incomplete');
  await until('the node finds the invalid file', () => logged.length === 1);
  expect(logged).toEqual(['the changed certificates are not valid, so the node keeps the old ones']);
  expect(listenerTls.cert).toBe(old);

  const other = join(root, 'other');
  await odradek(new RecordedTerminal(), 'security', 'init', '127.0.0.1', '--folder', other);
  const renewed = readFileSync(join(other, 'node.pem'));
  writeFileSync(path, renewed);
  await until('the node uses the new file', () => logged.length === 2);
  writeFileSync(join(folder, 'revoked'), 'admin/alice\nbob\n');
  await until('the node reads the revoked names', () => listenerTls.revoked?.has('admin/alice') === true);
  certificates.stop();
  const aboutNames = 'the file "revoked" contains invalid names, which have no effect';
  expect(logged.slice(1)).toEqual(['uses changed certificates', aboutNames]);
  expect(Buffer.compare(listenerTls.cert, renewed)).toBe(0);
});

test('a context stores the certificate in a file that only its owner can read', async () => {
  await security('init', '127.0.0.1');
  const cert = join(folder, 'admin.pem');
  const terminal = new RecordedTerminal();
  expect((await odradek(terminal, 'context', 'add', 'prod', 'a:1', '--cert', cert)).code).toBe(0);
  expect(statSync(join(root, 'contexts.json')).mode & 0o077).toBe(0);
  const { tls } = readCommonOptions({ output: 'table' });
  expect(String(tls?.identity?.key)).toContain('PRIVATE KEY');
  expect(String(tls?.ca)).toBe(readFileSync(join(folder, 'ca.crt'), 'utf8').trim());
  expect(readCommonOptions({ output: 'table', brokers: 'a:1' }).tls).toEqual(tls);
  expect(readCommonOptions({ output: 'table', brokers: 'a:1,b:2' }).tls).toBeUndefined();
  const named = readCommonOptions({ output: 'table', brokers: 'b:2', context: 'prod' });
  expect(named).toMatchObject({ brokers: ['b:2'], tls });
  await odradek(terminal, 'context', 'list', '-o', 'json');
  expect(terminal.stdout + terminal.stderr).not.toContain('PRIVATE KEY');
  await odradek(terminal, 'context', 'delete', 'prod');
  expect(readFileSync(join(root, 'contexts.json'), 'utf8')).not.toContain('PRIVATE KEY');
});
