/**
 * Clients log in to a real node with passwords and tokens over TLS, and use only the topics that ACLs allow.
 */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Kafka, logLevel, type SASLOptions } from 'kafkajs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { connect } from '../../src/index.ts';
import { audience, claimsOf, createKey, issuer, keyFileOf, signToken } from '../adapters/tokens.ts';
import { ProcessFixture, type ServingNode } from './node-process.ts';

const bench = new ProcessFixture();
const folder = join(bench.folder(), 'security');
const password = 'planted-secret-7391';
const key = createKey('ES256', 'first');
const outputs: string[] = [];
let node: ServingNode;
let ca: Buffer;

beforeAll(async () => {
  expect((await bench.run(['security', 'init', '127.0.0.1', '--folder', folder])).exitCode).toBe(0);
  ca = readFileSync(join(folder, 'ca.crt'));
  const keys = join(folder, 'issuer.json');
  writeFileSync(keys, keyFileOf([key]));
  const tokens = [`token_issuer=${issuer}`, `token_audience=${audience}`, `token_keys=${keys}`];
  const settings = [`path=${folder}`, ...tokens].map((setting) => `security.${setting}`);
  node = await bench.serve(bench.folder(), [...settings, 'kafka.listen=127.0.0.1:0', 'log.level=debug']);
  for (const topic of ['orders', 'salaries', 'payments']) await admin(['topic', 'create', topic]);
});
afterAll(() => bench.stopAll());

async function admin(words: readonly string[], input?: string): Promise<string> {
  const login = ['-b', node.api, '--cert', join(folder, 'admin.pem'), '--timeout', '20s'];
  const { exitCode, stdout, stderr } = await bench.run([...login, ...words], {}, input);
  outputs.push(stdout, stderr);
  expect(exitCode, stderr).toBe(0);
  return stdout;
}

/** The node accepts the token for two to three seconds, because the time limit has a tolerance of ten seconds. */
function shortToken(): string {
  return signToken(key, claimsOf('bob', { exp: Math.floor(Date.now() / 1000) - 7 }));
}

test('clients of all APIs log in with tokens, and continue when their tokens expire', async () => {
  await admin(['acl', 'allow', 'bob', 'read,write', 'topic:payments']);
  const client = await connect({ brokers: [node.api], tls: { ca, token: shortToken }, timeoutMs: 5_000 });
  const sasl = { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: shortToken() }) } as const;
  const kafka = new Kafka({ brokers: [node.kafka], ssl: { ca }, sasl, logLevel: logLevel.NOTHING }).producer();
  await kafka.connect();
  const producer = client.producer();
  const values: string[] = [];
  const consumer = client.consumer({ topics: ['payments'] });
  const reading = (async () => {
    for await (const { value } of consumer) if (values.push(String(value)) === 20) return;
  })();
  for (let second = 0; second < 5; second += 0.5) {
    await producer.send('payments', { value: `library ${second}` });
    await kafka.send({ topic: 'payments', messages: [{ value: `kafka ${second}` }] });
    await pause(500);
  }
  await reading;
  expect(new Set(values).size).toBe(20);
  await expect(producer.send('salaries', { value: 'x' })).rejects.toThrow(/no permission/);
  await kafka.disconnect();

  const file = join(folder, 'token');
  writeFileSync(file, `${signToken(key, claimsOf('bob'))}\n`);
  const listed = await bench.run([
    '-b',
    node.api,
    '--ca',
    join(folder, 'ca.crt'),
    '--token-file',
    file,
    'topic',
    'list',
  ]);
  expect(listed.stdout, listed.stderr).toContain('payments');
  expect(listed.stdout).not.toContain('salaries');
  const listAsJson = async (token: string) => {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const url = `http://${node.http}/odradek.v1.TopicService/ListTopics`;
    return (await fetch(url, { method: 'POST', headers, body: '{}' })).text();
  };
  expect(await listAsJson(shortToken())).toContain('payments');
  expect(await listAsJson(`${shortToken()}x`)).toContain('the token is not valid');

  const stream = client.consumer({ topics: ['payments'], from: 'latest' }).next();
  await pause(200);
  const revokedAtMs = performance.now();
  writeFileSync(join(folder, 'revoked'), 'client/bob\n');
  await expect(stream).rejects.toThrow(/was revoked/);
  expect(performance.now() - revokedAtMs).toBeLessThan(10_000);
  await client.close();
  const [header = ''] = shortToken().split('.');
  expect(node.stdout).not.toContain(header);
  expect(node.events.map(({ msg }) => msg)).toContain('a client logged in with its token');
});

test('`broker remove` reminds the operator to revoke the certificate of the node', async () => {
  await admin(['broker', 'remove', '9', '--if-exists']);
  expect(outputs.at(-1)).toContain('add the line node/9 to the file security/revoked');
});

test('a command with a revoked certificate says that the node may have rejected the certificate', async () => {
  await bench.run(['security', 'admin', 'ada', '--folder', folder]);
  appendFileSync(join(folder, 'revoked'), 'admin/ada\n');
  const words = ['-b', node.api, '--cert', join(folder, 'ada.pem'), 'topic', 'list'];
  await expect
    .poll(async () => (await bench.run(words)).stderr)
    .toMatch(/no node answers.*\n {2}the node may have rejected your certificate/);
});

test('a command without credentials or without the CA explains which option is missing', async () => {
  const plain = await bench.run(['-b', node.api, 'topic', 'list']);
  expect(plain.stderr).toMatch(/accepts only clients with TLS.*\n.*--user NAME and --ca FILE/);
  expect(plain.exitCode).toBe(5);
  const words = ['-b', node.api, '--user', 'alice', 'topic', 'list'];
  const withoutCa = await bench.run(words, { ODRADEK_PASSWORD: password });
  expect(withoutCa.stderr).toMatch(/is not trusted.*\n.*--ca FILE/);
  expect(withoutCa.exitCode).toBe(5);
});

test('a command without the CA explains the missing option if the node also accepts clients without TLS', async () => {
  const migrating = await bench.serve(bench.folder(), [`security.path=${folder}`, 'security.accept_plaintext=true']);
  const words = ['-b', migrating.api, '--user', 'alice', 'topic', 'list'];
  expect((await bench.run(words, { ODRADEK_PASSWORD: password })).stderr).toMatch(/is not trusted.*\n.*--ca FILE/);
});

test('clients of both APIs log in with a password, and no output contains the password', async () => {
  await admin(['user', 'set', 'alice', '--password-stdin'], `${password}\n`);
  await admin(['acl', 'allow', 'alice', 'read,write', 'topic:orders']);

  const withPassword = (typed: string) =>
    connect({ brokers: [node.api], tls: { ca, login: { user: 'alice', password: typed } }, timeoutMs: 5_000 });
  const client = await withPassword(password);
  await client.producer().send('orders', { value: 'from the library' });
  const topics = [];
  for await (const { name } of client.admin().topics.list()) topics.push(name);
  expect(topics).toContain('orders');
  expect(topics).not.toContain('salaries');
  await expect(client.producer().send('salaries', { value: 'x' })).rejects.toThrow(/no permission/);
  await client.close();
  await expect(withPassword('another-password')).rejects.toThrow(/password is wrong/);

  for (const mechanism of ['plain', 'scram-sha-256', 'scram-sha-512'] as const) {
    const sasl = { mechanism, username: 'alice', password } as SASLOptions;
    const kafka = new Kafka({ brokers: [node.kafka], ssl: { ca }, sasl, logLevel: logLevel.NOTHING });
    const producer = kafka.producer({ allowAutoTopicCreation: false, retry: { retries: 0 } });
    await producer.connect();
    expect(await producer.send({ topic: 'orders', messages: [{ value: mechanism }] })).toMatchObject([
      { errorCode: 0 },
    ]);
    await expect(producer.send({ topic: 'salaries', messages: [{ value: 'x' }] })).rejects.toThrow(/[Aa]uthoriz/);
    await producer.disconnect();
  }
  const login = ['-b', node.api, '--ca', join(folder, 'ca.crt'), '--user', 'alice'];
  const written = await bench.run([...login, 'produce', 'orders'], { ODRADEK_PASSWORD: password }, 'typed\n');
  expect(written.exitCode, written.stderr).toBe(0);
  const denied = node.events.filter(({ msg }) => msg === 'rejected a request, because no ACL allows it');
  expect(denied.map(({ name, operation }) => [name, operation])).not.toContainEqual(['orders', 'describe-configs']);
  expect(await admin(['consume', 'orders'])).toBe('from the library\nplain\nscram-sha-256\nscram-sha-512\ntyped\n');

  const withoutName = await bench.run(['-b', node.api, 'acl', 'allow', 'alice', 'read', 'topic']);
  expect(withoutName.stderr).toContain('topic:NAME');
  await admin(['acl', 'delete', 'alice', 'all', 'topic:orders']);
  expect(await admin(['-o', 'json', 'acl', 'list'])).not.toContain('alice');
  for (const topic of ['orders', 'payments']) await admin(['acl', 'allow', 'alice', 'read,write', `topic:${topic}`]);
  await admin(['user', 'limit', 'alice', '--produce', '10MiB']);
  expect(await admin(['user', 'delete', 'alice'])).toContain('deleted from alice: password, 4 ACLs, limits\n');
  for (const list of [
    ['user', 'list'],
    ['user', 'limits'],
    ['acl', 'list'],
  ])
    expect(await admin(['-o', 'json', ...list])).not.toContain('alice');
  await expect(withPassword(password)).rejects.toThrow(/password is wrong/);

  const logs = node.events.filter(({ component }) => component === 'audit').map(({ msg }) => msg);
  expect(logs).toContain('a client logged in with its password');
  expect(logs).toContain('rejected a login with a wrong user name or password');
  await admin(['-o', 'json', 'user', 'list']);
  await admin(['quorum', 'shell', 'ls', 'records']);
  const records = await admin(['-o', 'json', 'rpc', 'odradek.v1.QuorumService/GetMetadataRecords']);
  const printed = await bench.run(['server', '--print-config', '--set', `security.path=${folder}`]);
  const everything = [...outputs, node.stdout, printed.stdout, (await node.page('/metrics')).text].join('\n');
  expect(everything).not.toContain(password);
  expect(everything).not.toContain('another-password');
  expect(everything).not.toContain('PRIVATE KEY');
  expect(records).not.toBe('');
});
