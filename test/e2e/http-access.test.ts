/**
 * Calls every method of the API as JSON over HTTPS with each kind of client, as `test/node/access.test.ts` does over gRPC.
 */
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { apiDescriptorSet } from '../../src/adapters/api-descriptor-set.ts';
import { ApiDescriptors, jsonCodec } from '../../src/adapters/http/json-methods.ts';
import { assert } from '../../src/base/assert.ts';
import { hostAndPort } from '../../src/base/endpoint.ts';
import { answerTo, envelope } from '../adapters/http/json-client.ts';
import { publicMethods } from '../node/invalid-requests.ts';
import { denied, neededAcls, requestFor, withSeveralAcls } from '../node/needed-acls.ts';
import { ProcessFixture } from './node-process.ts';

const fixture = new ProcessFixture();
const user = 'carol';
const password = 'correct-horse';

type Caller = 'anonymous' | 'wrong password' | 'user' | 'node' | 'admin';
let agents: Readonly<Record<Caller, Agent>>;
let port = 0;
let topicId = '';

beforeAll(async () => {
  const folder = join(fixture.folder(), 'security');
  expect((await fixture.run(['security', 'init', '127.0.0.1', '--folder', folder])).exitCode).toBe(0);
  const node = await fixture.serve(fixture.folder(), [
    `security.path=${folder}`,
    'http.listen=0.0.0.0:0',
    'http.allow_changes=true',
  ]);
  port = hostAndPort(node.http).port;
  const ca = readFileSync(join(folder, 'ca.crt'));
  const [admin, ofNode] = ['admin.pem', 'node.pem'].map((name) => readFileSync(join(folder, name)));
  const withoutCertificate = new Agent({ ca, keepAlive: true });
  agents = {
    anonymous: withoutCertificate,
    'wrong password': withoutCertificate,
    user: withoutCertificate,
    node: new Agent({ ca, cert: ofNode, key: ofNode, keepAlive: true }),
    admin: new Agent({ ca, cert: admin, key: admin, keepAlive: true }),
  };
  topicId = await createTopic();
  await call('admin', 'odradek.v1.SecurityService/SetPassword', { user, password });
});

/** The broker can need a moment for its registration. */
async function createTopic(): Promise<string> {
  const request = { topic: { name: 'orders', partitionCount: 3 }, ifNotExists: true };
  const create = async (): Promise<string> => {
    const { httpStatus, text } = await call('admin', 'odradek.v1.TopicService/CreateTopic', request);
    expect(httpStatus, text).toBe(200);
    return (JSON.parse(text) as { topicId: string }).topicId;
  };
  return vi.waitFor(create, { timeout: 30_000 });
}

afterAll(async () => {
  for (const agent of Object.values(agents)) agent.destroy();
  await fixture.stopAll();
});

const responseMsMax = 30_000;

async function call(
  caller: Caller,
  method: string,
  message: unknown,
  { isStreaming = false, timeoutMs = responseMsMax } = {},
) {
  const login = { user: `${user}:${password}`, 'wrong password': `${user}:another` }[caller as string];
  const opened = request({
    host: '127.0.0.1',
    port,
    path: `/${method}`,
    method: 'POST',
    agent: agents[caller],
    ...(login !== undefined && { auth: login }),
    headers: {
      'content-type': isStreaming ? 'application/connect+json' : 'application/json',
      'connect-timeout-ms': String(timeoutMs),
    },
  });
  opened.end(isStreaming ? envelope(message) : JSON.stringify(message));
  const { httpStatus, body } = await answerTo(opened);
  return { httpStatus, text: body.toString() };
}

const descriptors = new Map(
  new ApiDescriptors(apiDescriptorSet()).ownMethods().map(({ name, descriptor }) => [name, descriptor]),
);

async function resultOf(
  caller: Caller,
  { path, request: type }: (typeof methods)[number],
  timeoutMs?: number,
): Promise<string> {
  const descriptor = descriptors.get(path);
  assert(descriptor !== undefined, 'the node serves every method as JSON', { path });
  const { input, methodKind } = descriptor;
  const json = jsonCodec(input).decode(type.encode(requestFor(path, topicId)).finish());
  const isStreaming = methodKind !== 'unary';
  // A watch has no end, and some calls wait for another node.
  const options = { isStreaming, timeoutMs: timeoutMs ?? (isStreaming ? 150 : 1000) };
  const { text } = await call(caller, path, json.ok ? json.value : {}, options);
  if (text.includes('"unauthenticated"')) return 'unauthenticated';
  if (text.includes('"permission_denied"') || text.includes(denied)) return 'permission-denied';
  return text.includes('"deadline_exceeded"') ? 'timeout' : 'ok';
}

/** On a busy machine, the short timeout can expire before the node has checked the password of the client. */
async function rejectionOf(caller: Caller, method: (typeof methods)[number]): Promise<string> {
  const result = await resultOf(caller, method);
  return result === 'timeout' ? resultOf(caller, method, responseMsMax) : result;
}

async function changeAcl(needed: string, change: 'added' | 'removed'): Promise<void> {
  const [operation = '', resource = ''] = needed.toUpperCase().replaceAll('-', '_').split(' ');
  const acl = {
    user,
    permission: 'ACL_PERMISSION_ALLOW',
    operation: `ACL_OPERATION_${operation}`,
    resource: `ACL_RESOURCE_${resource}`,
    pattern: '*',
  };
  const { httpStatus, text } = await call('admin', 'odradek.v1.SecurityService/UpdateAcls', { [change]: [acl] });
  expect(httpStatus, text).toBe(200);
}

const methods = publicMethods();
const accepted = ['ok', 'timeout'];

test.each(methods.map((method) => [method.path.replace('odradek.v1.', ''), method] as const))(
  '%s over HTTP accepts only clients with credentials and the necessary ACL',
  async (name, method) => {
    expect(await rejectionOf('anonymous', method)).toBe('unauthenticated');
    expect(await rejectionOf('node', method)).toBe('permission-denied');
    expect(await resultOf('admin', method)).toBeOneOf(accepted);
    const ofGroup = withSeveralAcls[name];
    const needed = ofGroup === undefined ? [neededAcls[name] ?? []].flat() : [ofGroup, 'read topic'];
    if (needed.length > 0) expect(await rejectionOf('user', method)).toBe('permission-denied');
    for (const acl of needed) await changeAcl(acl, 'added');
    expect(await resultOf('user', method)).toBeOneOf(accepted);
    for (const acl of needed) await changeAcl(acl, 'removed');
  },
);

test('a wrong password is rejected', async () => {
  const { httpStatus, text } = await call('wrong password', 'odradek.v1.TopicService/ListTopics', {});
  expect(httpStatus).toBe(401);
  expect(text).toContain('password is wrong');
});
