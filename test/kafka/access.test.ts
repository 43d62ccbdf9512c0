/**
 * Sends a request to every API of the Kafka protocol with each kind of client: without credentials, as a user without
 * and with the necessary ACL, and as an administrator. Also tests logins with SASL.
 */
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { inspect } from 'node:util';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { UserQuotas } from '../../src/api/log/quotas.ts';
import { OpenStreams } from '../../src/api/server/open-streams.ts';
import type { Identity } from '../../src/base/identity.ts';
import { groupId, nodeId } from '../../src/base/ids.ts';
import { OrderedMap } from '../../src/base/ordered-map.ts';
import { ok } from '../../src/base/result.ts';
import { servedApis } from '../../src/kafka/apis.ts';
import { decodeResponse, encodeRequest } from '../../src/kafka/codec.ts';
import { acceptKafka } from '../../src/kafka/connection.ts';
import type { KafkaContext } from '../../src/kafka/handler.ts';
import { fetchApi, initProducerIdApi, produceApi } from '../../src/kafka/messages/data.ts';
import { findCoordinatorApi } from '../../src/kafka/messages/groups.ts';
import { apiVersionsApi, metadataApi } from '../../src/kafka/messages/metadata.ts';
import { createAclsApi, saslAuthenticateApi, saslHandshakeApi } from '../../src/kafka/messages/security.ts';
import type { Api, Field, Fields } from '../../src/kafka/schema.ts';
import type { Acl, Quota } from '../../src/metadata/access.ts';
import { emptyImage } from '../../src/metadata/image.ts';
import { updateConfigsRequestCodec, updateConfigsResponseCodec } from '../../src/wire/api/configs.ts';
import {
  deletePasswordRequestCodec,
  deletePasswordResponseCodec,
  setPasswordRequestCodec,
  setPasswordResponseCodec,
  setQuotaRequestCodec,
  setQuotaResponseCodec,
  updateAclsRequestCodec,
  updateAclsResponseCodec,
} from '../../src/wire/api/security.ts';
import { createTopicRequestCodec, createTopicResponseCodec } from '../../src/wire/api/topics.ts';
import { sentenceCounter } from '../../src/simulation/trace.ts';
import { topicNamed } from '../api/admin-server.ts';
import { ManualClock, MemoryCall } from '../api/memory-call.ts';
import { silentLog } from '../conformance/stream-grpc-fixture.ts';
import { ClusterHarness, type CallerStream } from '../node/cluster-harness.ts';
import { publicMethods } from '../node/invalid-requests.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { noTopicId } from './kafka-client.ts';
import { apis } from './vectors.ts';

/** The ACLs that a user needs for each API. For an API without an entry, the user needs only credentials. */
const neededAcls: Readonly<Record<string, string>> = {
  AddOffsetsToTxn: 'write transactional-id, read group',
  AddPartitionsToTxn: 'write transactional-id, write topic',
  AlterClientQuotas: 'alter cluster',
  AlterConfigs: 'alter-configs topic',
  AlterPartitionReassignments: 'alter cluster',
  AlterReplicaLogDirs: 'alter cluster',
  AlterUserScramCredentials: 'alter cluster',
  ConsumerGroupDescribe: 'describe group',
  ConsumerGroupHeartbeat: 'read group',
  CreateAcls: 'alter cluster',
  CreatePartitions: 'alter topic',
  CreateTopics: 'create topic',
  DeleteAcls: 'alter cluster',
  DeleteGroups: 'delete group',
  DeleteRecords: 'delete topic',
  DeleteTopics: 'delete topic',
  DescribeAcls: 'describe cluster',
  DescribeClientQuotas: 'describe cluster',
  DescribeConfigs: 'describe-configs topic',
  DescribeGroups: 'describe group',
  DescribeLogDirs: 'describe cluster',
  DescribeProducers: 'read topic',
  DescribeQuorum: 'describe cluster',
  DescribeTopicPartitions: 'describe topic',
  DescribeTransactions: 'describe transactional-id',
  DescribeUserScramCredentials: 'describe cluster',
  ElectLeaders: 'alter cluster',
  EndTxn: 'write transactional-id',
  Fetch: 'read topic',
  Heartbeat: 'read group',
  IncrementalAlterConfigs: 'alter-configs topic',
  JoinGroup: 'read group',
  LeaveGroup: 'read group',
  ListOffsets: 'describe topic',
  Metadata: 'describe topic',
  OffsetCommit: 'read group, read topic',
  OffsetDelete: 'delete group, read topic',
  OffsetFetch: 'describe group',
  OffsetForLeaderEpoch: 'describe topic',
  Produce: 'write topic',
  SyncGroup: 'read group',
  TxnOffsetCommit: 'write transactional-id, read group, read topic',
  UpdateFeatures: 'alter cluster',
};
const withoutLogin = ['ApiVersions', 'SaslAuthenticate', 'SaslHandshake'];

/** Values of fields, by API or for all APIs. */
const values: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  all: {
    acks: -1,
    clientSoftwareVersion: '1',
    groupId: 'billing',
    groups: ['billing'],
    groupIds: ['billing'],
    groupsNames: ['billing'],
    host: '*',
    maxBytes: 1000,
    memberId: 'm1',
    operation: 3,
    partitionMaxBytes: 1000,
    patternType: 3,
    patternTypeFilter: 1,
    permissionType: 3,
    principal: 'User:bob',
    principalFilter: null,
    hostFilter: null,
    rebalanceTimeoutMs: 10_000,
    replicas: [1],
    resourcePatternType: 3,
    resourceType: 2,
    resourceTypeFilter: 2,
    responsePartitionLimit: 10,
    sessionTimeoutMs: 10_000,
    subscribedTopicRegex: null,
    subscribedTopicNames: [],
    topicPartitions: [],
    cursor: null,
    value: '1000',
  },
  AlterClientQuotas: { entityType: 'user', entityName: 'bob', key: 'producer_byte_rate', value: 5000, remove: false },
  AlterConfigs: { name: 'retention.ms' },
  IncrementalAlterConfigs: { name: 'retention.ms' },
  AlterReplicaLogDirs: { path: 'd' },
  AlterUserScramCredentials: {
    deletions: [],
    name: 'bob',
    mechanism: 1,
    iterations: 4096,
    salt: Buffer.from('salt'),
    saltedPassword: Buffer.alloc(32, 1),
  },
  CreatePartitions: { count: 5, assignments: null, validateOnly: true },
  CreateTopics: {
    name: 'new',
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
    validateOnly: true,
  },
  DeleteTopics: { name: 'absent', topicId: noTopicId, topicNames: ['absent'] },
  DescribeClientQuotas: { components: [] },
  DescribeUserScramCredentials: { users: null },
  ElectLeaders: { topicPartitions: [{ topic: 'orders', partitions: [0] }] },
  FindCoordinator: { key: 'billing', coordinatorKeys: ['billing'] },
  ListOffsets: { timestamp: -1 },
  Metadata: { topicId: noTopicId },
  OffsetFetch: { groups: [{ groupId: 'billing', memberId: null, memberEpoch: -1, topics: null }] },
  SaslHandshake: { mechanism: 'PLAIN' },
  SyncGroup: { protocolType: 'consumer', protocolName: 'range' },
};

function valueOf(api: Api, name: string, { type, nullableVersions }: Field): unknown {
  const ownValues = values[api.name] ?? {};
  for (const table of [ownValues, values['all'] ?? {}]) if (Object.hasOwn(table, name)) return table[name];
  if (typeof type === 'object') {
    if ('fields' in type) return requestFor(api, type.fields);
    const { elements } = type;
    return [
      typeof elements === 'string' ? valueOf(api, `${name}[]`, { type: elements } as Field) : requestFor(api, elements),
    ];
  }
  if (type === 'string') return /topic|name/i.test(name) ? 'orders' : nullableVersions === undefined ? 'x' : null;
  if (type === 'uuid') return topicId;
  if (type === 'bytes' || type === 'records') return Buffer.from('?');
  return type === 'bool' ? false : 0;
}

function requestFor(api: Api, fields: Fields): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, valueOf(api, name, field)]));
}

const admin: Identity = { type: 'admin', name: 'root' };
const alice: Identity = { type: 'client', name: 'alice' };
const anonymous: Identity = { type: 'anonymous' };
const authorizationErrors = new Set([29, 30, 31, 53]);

let caller: Identity | undefined = admin;
let cluster: ClusterHarness;
let topicId = '';

beforeAll(async () => {
  const node: Identity = { type: 'node', nodeId: nodeId(1), roles: ['quorum', 'broker'] };
  const changes = { securityPath: 'certificates', kafkaListen: 'n1:9092', acceptKafka };
  cluster = new ClusterHarness(1, 1, ['quorum', 'broker'], 0, changes);
  cluster.simulation.network.identityOf = (machine) => (machine === 'caller' ? caller : node);
  await cluster.run(10_000, () => cluster.running[0]?.isServing === true);
  const codecs = [createTopicRequestCodec, createTopicResponseCodec] as const;
  const command = topicNamed('orders', { partitionCount: 3 });
  topicId =
    (await cluster.call(1, 'TopicService/CreateTopic', codecs, { command, requestId: undefined })).topicId ?? '';
});

async function changeAcls(needed: string, change: 'added' | 'removed'): Promise<void> {
  const acls = needed.split(', ').map((written) => {
    const words = written.replace(/^deny /, '').split(' ');
    const [operation, resource, pattern = '*'] = words as [Acl['operation'], Acl['resource'], string?];
    const permission = written.startsWith('deny ') ? 'deny' : 'allow';
    return { user: 'alice', permission, operation, resource, pattern } as const;
  });
  const command = { type: 'update-acls', added: [], removed: [], validateOnly: false, [change]: acls } as const;
  const codecs = [updateAclsRequestCodec, updateAclsResponseCodec] as const;
  caller = admin;
  await cluster.call(1, 'SecurityService/UpdateAcls', codecs, { command, requestId: undefined });
}

function connectAs(identity: Identity): CallerStream {
  caller = identity;
  return cluster.open(1, 'kafka', 9092);
}

/** Returns undefined if the connection ends without a response. */
async function send(
  client: CallerStream,
  api: Api,
  version: number,
  request: Record<string, unknown>,
): Promise<object | undefined> {
  const before = client.messages.length;
  client.stream.send(encodeRequest(api, { version, correlationId: 1, clientId: 'test' }, request));
  await cluster.run(3_000, () => client.messages.length > before || client.status !== undefined);
  const frame = client.messages[before];
  const decoded = frame && decodeResponse(api, version, frame);
  return decoded?.ok === true ? decoded.value.response : undefined;
}

function errorCodesIn(response: unknown): readonly number[] {
  if (typeof response !== 'object' || response === null || ArrayBuffer.isView(response)) return [];
  return Object.entries(response).flatMap(([name, value]) =>
    /errorCode$/i.test(name) ? [value as number] : errorCodesIn(value),
  );
}

async function resultAs(identity: Identity, { api: { key }, versions }: (typeof served)[number]): Promise<string> {
  const api = apis.find((candidate) => candidate.key === key);
  if (api === undefined) throw new Error(`the API ${key} has no table`);
  const client = connectAs(identity);
  const response = await send(client, api, versions[1], requestFor(api, api.request));
  client.stream.reset();
  if (response === undefined) return 'closed';
  return errorCodesIn(response).some((code) => authorizationErrors.has(code)) ? 'denied' : 'ok';
}

function apiNamed(name: string): Api {
  const api = apis.find((one) => one.name === name);
  if (api === undefined) throw new Error(`the API ${name} has no table`);
  return api;
}

const served = [...servedApis.values()];

describe.each(served.map((one) => [one.api.name, one] as const))('%s', (name, one) => {
  test('accepts only clients with credentials and the necessary ACL', async () => {
    expect(await resultAs(anonymous, one)).toBe(withoutLogin.includes(name) ? 'ok' : 'closed');
    expect(await resultAs(admin, one)).toBe('ok');
    const needed = neededAcls[name];
    expect(await resultAs(alice, one)).toBe(needed === undefined ? 'ok' : 'denied');
    if (needed === undefined) return;
    await changeAcls(needed, 'added');
    expect(await resultAs(alice, one)).toBe('ok');
    await changeAcls(needed, 'removed');
    expect(await resultAs(alice, one)).toBe('denied');
  });
});

test('the table of ACLs contains only APIs that exist', () => {
  const names = served.map(({ api }) => api.name);
  expect([...Object.keys(neededAcls), ...withoutLogin].filter((name) => !names.includes(name))).toEqual([]);
});

test('a client that can only read a topic cannot write to it', async () => {
  const produce = served.find(({ api }) => api.name === 'Produce');
  if (produce === undefined) throw new Error('the broker serves Produce');
  await changeAcls('read topic', 'added');
  expect(await resultAs(alice, produce)).toBe('denied');
  await changeAcls('read topic', 'removed');
});

test('a client that can read a group and describe a topic cannot commit offsets for the topic', async () => {
  const commit = apis.find(({ name }) => name === 'OffsetCommit');
  if (commit === undefined) throw new Error('the API OffsetCommit has no table');
  await changeAcls('read group, describe topic', 'added');
  // Later versions contain the id of the topic instead of its name.
  const response = await send(connectAs(alice), commit, 9, requestFor(commit, commit.request));
  expect(errorCodesIn(response)).toEqual([29]);
  await changeAcls('read group, describe topic', 'removed');
});

test('a client without ACLs learns neither the names of groups nor which topics exist', async () => {
  caller = admin;
  const resource = { scope: 'group', groupId: groupId('secret-group') } as const;
  const configs = [{ name: 'group.consumer.session.timeout.ms', value: '50000' }];
  const update = { resource, configs, validateOnly: false, requestId: undefined };
  const codecs = [updateConfigsRequestCodec, updateConfigsResponseCodec] as const;
  await cluster.call(1, 'ClusterService/UpdateConfigs', codecs, update);
  const command = topicNamed('secret-topic', { configs: [{ name: 'cleanup.policy', value: 'compact' }] });
  const create = [createTopicRequestCodec, createTopicResponseCodec] as const;
  await cluster.call(1, 'TopicService/CreateTopic', create, { command, requestId: undefined });

  const listed = async (identity: Identity) =>
    JSON.stringify(await send(connectAs(identity), apiNamed('ListConfigResources'), 1, { resourceTypes: [32] }));
  expect(await listed(admin)).toContain('secret-group');
  expect(await listed(alice)).not.toContain('secret-group');
  const topics = ['secret-topic', 'missing'].map((name) => {
    return { name, partitions: [{ partitionIndex: 0, offset: 0 }] };
  });
  const deleted = await send(connectAs(alice), apiNamed('DeleteRecords'), 2, { topics, timeoutMs: 1000 });
  expect(errorCodesIn(deleted)).toEqual([29, 29]);
});

test('an ACL needs a name, and a prefix must not select only the Kafka name of an internal topic', async () => {
  const errorOf = async (resourceName: string) => {
    const acl = { resourceType: 2, resourceName, resourcePatternType: 4, principal: 'User:bob' };
    const creations = [{ ...acl, host: '*', operation: 3, permissionType: 2 }];
    return errorCodesIn(await send(connectAs(admin), createAclsApi, 3, { creations }))[0];
  };
  expect(await errorOf('shop-')).toBe(0);
  expect(await errorOf('')).toBe(42);
  expect(await errorOf('__consumer')).toBe(42);
});

async function setPassword(user: string, password: string): Promise<void> {
  caller = admin;
  const codecs = [setPasswordRequestCodec, setPasswordResponseCodec] as const;
  await cluster.call(1, 'SecurityService/SetPassword', codecs, { user, password, passwordHashes: [] });
}

async function authenticate(client: CallerStream, message: string): Promise<{ errorCode: number; text: string }> {
  const response = await send(client, saslAuthenticateApi, 2, { authBytes: Buffer.from(message) });
  const { errorCode, authBytes } = response as { errorCode: number; authBytes: Uint8Array };
  return { errorCode, text: Buffer.from(authBytes).toString() };
}

/** Sends a SASL token without a Kafka header. If the connection ends without a response, the error code is -1. */
async function sendBareToken(client: CallerStream, token: string): Promise<{ errorCode: number; text: string }> {
  const before = client.messages.length;
  client.stream.send([Buffer.from(token)]);
  await cluster.run(3_000, () => client.messages.length > before || client.status !== undefined);
  const frame = client.messages[before];
  if (frame === undefined) expect(client.status).toBeDefined();
  return { errorCode: frame === undefined ? -1 : 0, text: Buffer.from(frame ?? []).toString() };
}

/** Logs in as RFC 5802 describes. Returns the error code, and whether the broker has proved that it knows the password. */
async function scram(client: CallerStream, mechanism: string, user: string, password: string) {
  const finish = await beginScram(client, { mechanism, user, password });
  return finish();
}

/** Sends the first message of a SCRAM login, and returns a function that sends the second message. */
async function beginScram(client: CallerStream, login: Record<'mechanism' | 'user' | 'password', string>, version = 1) {
  const sendToken = version === 0 ? sendBareToken : authenticate;
  const { mechanism, user, password } = login;
  const [hash, length] = mechanism === 'SCRAM-SHA-256' ? (['sha256', 32] as const) : (['sha512', 64] as const);
  await send(client, saslHandshakeApi, version, { mechanism });
  const bare = `n=${user},r=abc`;
  const first = await sendToken(client, `n,,${bare}`);
  const [, nonce = '', salt = '', iterations = ''] = /^r=(.+),s=(.+),i=(\d+)$/.exec(first.text) ?? [];
  const salted = pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(iterations), length, hash);
  const hmac = (key: Uint8Array, text: string) => createHmac(hash, key).update(text).digest();
  const clientKey = hmac(salted, 'Client Key');
  return async (changeNonce = (received: string) => received) => {
    const prefix = `c=biws,r=${changeNonce(nonce)}`;
    const messages = `${bare},${first.text},${prefix}`;
    const signature = hmac(createHash(hash).update(clientKey).digest(), messages);
    const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] ?? 0))).toString('base64');
    const { errorCode, text } = await sendToken(client, `${prefix},p=${proof}`);
    const isProved = text === `v=${hmac(hmac(salted, 'Server Key'), messages).toString('base64')}`;
    return { errorCode, isProved };
  };
}

const allTopics = {
  topics: null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
};

test.each(['SCRAM-SHA-256', 'SCRAM-SHA-512'])(
  'a client logs in with %s, and only with its password',
  async (mechanism) => {
    await setPassword('carol', 'correct horse');
    const client = connectAs(anonymous);
    expect(await scram(client, mechanism, 'carol', 'correct horse')).toEqual({ errorCode: 0, isProved: true });
    expect(await send(client, metadataApi, 9, allTopics)).toMatchObject({ errorCode: 0 });
    for (const [user, password] of [
      ['carol', 'wrong horse'],
      ['unknown-user', 'correct horse'],
    ] as const) {
      const other = connectAs(anonymous);
      expect(await scram(other, mechanism, user, password)).toEqual({ errorCode: 58, isProved: false });
      await cluster.run(1_000, () => other.status !== undefined);
      expect(other.status).toBeDefined();
    }
  },
);

test('a SCRAM client can repeat its own nonce as librdkafka does, but cannot change the nonce in another way', async () => {
  await setPassword('judy', 'correct horse');
  const login = async (changeNonce: (received: string) => string, password = 'correct horse') => {
    const finish = await beginScram(connectAs(anonymous), { mechanism: 'SCRAM-SHA-256', user: 'judy', password });
    return finish(changeNonce);
  };
  expect(await login((nonce) => `abc${nonce}`)).toEqual({ errorCode: 0, isProved: true });
  expect((await login((nonce) => `abc${nonce}`, 'wrong horse')).errorCode).toBe(58);
  for (const changeNonce of [(nonce: string) => `xyz${nonce}`, (nonce: string) => `${nonce}abc`, () => 'abcabc'])
    expect((await login(changeNonce)).errorCode).toBe(58);
});

test('a SCRAM login fails if the password has changed since its first message', async () => {
  await setPassword('grace', 'correct horse');
  const login = { mechanism: 'SCRAM-SHA-256', user: 'grace', password: 'correct horse' };
  const finish = await beginScram(connectAs(anonymous), login);
  await setPassword('grace', 'another horse');
  expect(await finish()).toEqual({ errorCode: 58, isProved: false });
});

test('a client logs in with PLAIN, and its connection ends when its password is deleted', async () => {
  await setPassword('dave', 'correct horse');
  const login = async (password: string) => {
    const client = connectAs(anonymous);
    await send(client, saslHandshakeApi, 1, { mechanism: 'PLAIN' });
    return { client, ...(await authenticate(client, `\0dave\0${password}`)) };
  };
  expect((await login('wrong horse')).errorCode).toBe(58);
  const { client, errorCode } = await login('correct horse');
  expect(errorCode).toBe(0);
  expect(await send(client, metadataApi, 9, allTopics)).toMatchObject({ errorCode: 0 });
  caller = admin;
  const codecs = [deletePasswordRequestCodec, deletePasswordResponseCodec] as const;
  await cluster.call(1, 'SecurityService/DeletePassword', codecs, { user: 'dave' });
  await cluster.run(1_000, () => client.status !== undefined);
  expect(client.status).toBeDefined();
  expect((await login('correct horse')).errorCode).toBe(58);
});

test('a client that has sent many wrong passwords must wait, but the clients of other users need not wait', async () => {
  await setPassword('erin', 'correct horse');
  await setPassword('frank', 'correct horse');
  const login = async (user: string, password: string) => {
    const client = connectAs(anonymous);
    const { errorCode } = await scram(client, 'SCRAM-SHA-256', user, password);
    client.stream.reset();
    return errorCode;
  };
  for (let guess = 0; guess < 40; guess += 1) expect(await login('erin', `guess ${guess}`)).toBe(58);
  expect(await login('erin', 'correct horse')).toBe(58);
  expect(await login('frank', 'correct horse')).toBe(0);
  await cluster.run(5_000);
  expect(await login('erin', 'correct horse')).toBe(0);
});

describe('version 0 of SaslHandshake', () => {
  beforeAll(() => setPassword('heidi', 'correct horse'));
  const token = '\0heidi\0correct horse';

  async function beginPlain(): Promise<CallerStream> {
    const client = connectAs(anonymous);
    expect(await send(client, saslHandshakeApi, 0, { mechanism: 'PLAIN' })).toMatchObject({ errorCode: 0 });
    return client;
  }

  test('is in the response to ApiVersions, because librdkafka does not log in without it', async () => {
    const { apiKeys } = await ask<{ apiKeys: object[] }>(anonymous, apiVersionsApi.name, 0, {});
    expect(apiKeys).toContainEqual({ apiKey: saslHandshakeApi.key, minVersion: 0, maxVersion: 1 });
  });

  test('a client logs in with a bare PLAIN token, and then sends requests with headers', async () => {
    const client = await beginPlain();
    expect(await sendBareToken(client, token)).toEqual({ errorCode: 0, text: '' });
    expect(await send(client, metadataApi, 9, allTopics)).toMatchObject({ errorCode: 0 });
  });

  test.each(['SCRAM-SHA-256', 'SCRAM-SHA-512'])('a client logs in with bare %s tokens', async (mechanism) => {
    const client = connectAs(anonymous);
    const finish = await beginScram(client, { mechanism, user: 'heidi', password: 'correct horse' }, 0);
    expect(await finish()).toEqual({ errorCode: 0, isProved: true });
    expect(await send(client, metadataApi, 9, allTopics)).toMatchObject({ errorCode: 0 });
  });

  test.each([
    ['a wrong password', Buffer.from('\0heidi\0wrong horse')],
    ['an empty token', Buffer.alloc(0)],
    ['a token above the size limit', Buffer.from(`${token}\0`.padEnd(16_385))],
    ['a request', Buffer.concat(encodeRequest(metadataApi, { version: 9, correlationId: 1, clientId: '' }, allTopics))],
  ])('after %s, the connection ends without a response, and the next token is ignored', async (_, frame) => {
    const client = await beginPlain();
    client.stream.send([frame]);
    expect(await sendBareToken(client, token)).toEqual({ errorCode: -1, text: '' });
  });

  test('a client cannot send a bare token after an unsupported mechanism', async () => {
    const client = connectAs(anonymous);
    expect(await send(client, saslHandshakeApi, 0, { mechanism: 'GSSAPI' })).toMatchObject({ errorCode: 33 });
    expect((await sendBareToken(client, token)).errorCode).toBe(-1);
  });

  test('bare tokens count toward the limit of requests before the login', async () => {
    const client = connectAs(anonymous);
    for (let count = 0; count < 15; count += 1) await send(client, apiVersionsApi, 0, {});
    expect(await send(client, saslHandshakeApi, 0, { mechanism: 'PLAIN' })).toMatchObject({ errorCode: 0 });
    expect((await sendBareToken(client, token)).errorCode).toBe(-1);
  });

  test('wrong passwords in bare tokens count toward the same limit as with version 1', async () => {
    await setPassword('ivan', 'correct horse');
    const login = { mechanism: 'SCRAM-SHA-256', user: 'ivan' };
    for (let guess = 0; guess < 40; guess += 1) {
      const finish = await beginScram(connectAs(anonymous), { ...login, password: `guess ${guess}` }, 0);
      expect((await finish()).errorCode).toBe(-1);
    }
    expect((await scram(connectAs(anonymous), login.mechanism, 'ivan', 'correct horse')).errorCode).toBe(58);
  });
});

async function setQuota(quota: Partial<Quota> & Pick<Quota, 'user'>): Promise<void> {
  caller = admin;
  const codecs = [setQuotaRequestCodec, setQuotaResponseCodec] as const;
  const all = { produceBytesPerSecond: undefined, fetchBytesPerSecond: undefined, ...quota };
  await cluster.call(1, 'SecurityService/SetQuota', codecs, all);
}

test('a response contains the time for which the user must wait, and the connection starts no other request earlier', async () => {
  await setQuota({ user: 'alice', requestsPerSecond: 2 });
  const client = connectAs(alice);
  const responses = [];
  for (let request = 1; request <= 4; request += 1) responses.push(await send(client, metadataApi, 9, allTopics));
  const delaysMs = responses.map((response) => (response as { readonly throttleTimeMs: number }).throttleTimeMs);
  // The virtual time advances by a few milliseconds for each request.
  expect(delaysMs.map((delayMs) => Math.round(delayMs / 100))).toEqual([0, 0, 5, 5]);
  const beganMs = cluster.simulation.world.nowMs;
  await send(client, metadataApi, 9, allTopics);
  expect(cluster.simulation.world.nowMs - beganMs).toBeGreaterThan(400);
  client.stream.reset();
  await setQuota({ user: 'alice' });
});

test('the quota still applies after a client has closed its sending side', async () => {
  await setQuota({ user: 'alice', requestsPerSecond: 2 });
  const client = connectAs(alice);
  const request = encodeRequest(metadataApi, { version: 9, correlationId: 1, clientId: 'test' }, allTopics);
  for (let count = 1; count <= 10; count += 1) client.stream.send(request);
  client.stream.end();
  await cluster.run(1_000);
  expect(client.messages.length).toBeLessThan(7);
  await cluster.run(10_000, () => client.status !== undefined);
  expect([client.messages.length, client.status?.name]).toEqual([10, 'ok']);
  await setQuota({ user: 'alice' });
});

test('a user cannot use more connections than its quota allows', () => {
  const quota = { user: '*', produceBytesPerSecond: undefined, fetchBytesPerSecond: undefined, connectionsMax: 1 };
  const quotas = OrderedMap.empty<string, Quota>().edit();
  quotas.set(quota.user, quota);
  const image = { ...emptyImage, quotas: quotas.finish() };
  const accept = acceptKafka({
    quotas: new UserQuotas(new ManualClock()),
    metadata: { find: () => ok({ image }) },
    log: { streams: new OpenStreams() },
    clock: new ManualClock(),
    eventLog: silentLog,
  } as unknown as KafkaContext);
  /** Returns the message with which the broker closes the connection. */
  const connectFrom = (peer: string) => {
    const call = new MemoryCall(accept, { identity: alice, peer });
    call.message(Buffer.alloc(1));
    return call.status?.message;
  };
  expect(connectFrom('10.0.0.1:5000')).toContain('has no header');
  expect(connectFrom('10.0.0.1:5001')).toContain('connections_max=1');
});

test('clients without a login cannot use all connections', () => {
  const accept = acceptKafka({
    connectionsMax: 8,
    quotas: new UserQuotas(new ManualClock()),
    metadata: { find: () => ok({ image: emptyImage }) },
    log: { streams: new OpenStreams() },
    clock: new ManualClock(),
    eventLog: silentLog,
    logins: {},
  } as unknown as KafkaContext);
  const connectFrom = (port: number, identity: Identity) =>
    new MemoryCall(accept, { identity, peer: `10.0.0.1:${port}` });
  const calls = [anonymous, alice, anonymous, anonymous].map((identity, at) => connectFrom(at, identity));
  expect(calls.map(({ status }) => status?.name)).toEqual(['unauthenticated', undefined, undefined, undefined]);
});

test('a connection with a waiting request ends when the password of its user is deleted', async () => {
  const fetch = apis.find(({ name }) => name === 'Fetch');
  const version = served.find(({ api }) => api.name === 'Fetch')?.versions[1];
  if (fetch === undefined || version === undefined) throw new Error('the broker serves Fetch');
  await setPassword('alice', 'correct horse');
  await changeAcls('read topic', 'added');
  const client = connectAs(anonymous);
  await send(client, saslHandshakeApi, 1, { mechanism: 'PLAIN' });
  expect((await authenticate(client, '\0alice\0correct horse')).errorCode).toBe(0);
  const request = { ...requestFor(fetch, fetch.request), sessionEpoch: 0, maxWaitMs: 30_000, minBytes: 1 };
  client.stream.send(encodeRequest(fetch, { version, correlationId: 1, clientId: 'test' }, request));
  await cluster.run(1_000);
  expect(client.messages).toHaveLength(2);
  caller = admin;
  const codecs = [deletePasswordRequestCodec, deletePasswordResponseCodec] as const;
  await cluster.call(1, 'SecurityService/DeletePassword', codecs, { user: 'alice' });
  await cluster.run(1_000, () => client.status !== undefined);
  expect(client.status).toBeDefined();
  await changeAcls('read topic', 'removed');
});

/** Gives the ACLs to alice until the end of the test. */
async function allow(acls: string): Promise<void> {
  await changeAcls(acls, 'added');
  onTestFinished(() => changeAcls(acls, 'removed'));
}

/** Sends a request on a new connection. The fields that `fields` lacks get the values of `requestFor`. */
async function ask<Response = object>(identity: Identity, name: string, version: number, fields: object) {
  const api = apiNamed(name);
  const client = connectAs(identity);
  const response = await send(client, api, version, { ...requestFor(api, api.request), ...fields });
  client.stream.reset();
  if (response === undefined) throw new Error(`the broker did not respond to ${name}`);
  return response as Response;
}

/** Calls a gRPC method. Returns the name of the status, and the response or the error as text. */
async function callAs(identity: Identity, name: string, request: object): Promise<{ status: string; text: string }> {
  const method = publicMethods().find(({ path }) => path === `odradek.v1.${name}`);
  if (method === undefined) throw new Error(`the method ${name} does not exist`);
  caller = identity;
  const reply = await cluster.callUnary(1, method.path, method.request.encode(request).finish());
  return reply.ok
    ? { status: 'ok', text: Buffer.from(reply.value).toString() }
    : { status: reply.problem.name, text: reply.problem.message };
}

async function initProducer(transactionalId: string): Promise<number> {
  const administrator = connectAs(admin);
  const coordinator = { key: transactionalId, keyType: 1, coordinatorKeys: [] };
  for (let errorCode = -1; errorCode !== 0;)
    errorCode = errorCodesIn(await send(administrator, findCoordinatorApi, 2, coordinator))[0] ?? -1;
  const init = { transactionalId, transactionTimeoutMs: 60_000 };
  let producer = { errorCode: -1, producerId: -1 };
  while (producer.errorCode !== 0)
    producer = (await send(administrator, initProducerIdApi, 4, init)) as typeof producer;
  return producer.producerId;
}

/** Writes a transactional batch to the topic `orders`, and returns the error code. */
async function produceAs(identity: Identity, transactionalId: string | null, id: number, sequence = 0) {
  const records = Uint8Array.from(testBatch('record', { id, sequence, isTransactional: true }).ownedBytes);
  const topicData = [{ name: 'orders', topicId: noTopicId, partitionData: [{ index: 0, records }] }];
  return errorCodesIn(await ask(identity, produceApi.name, 12, { transactionalId, timeoutMs: 1000, topicData }))[0];
}

/** Adds an offset of the group `billing` to a transaction, and returns the error code. */
async function commitAs(identity: Identity, transactionalId: string, producerId: number) {
  const fields = { transactionalId, producerId, generationIdOrMemberEpoch: -1 };
  return errorCodesIn(await ask(identity, 'TxnOffsetCommit', 5, fields))[0];
}

describe('the transaction of another user', () => {
  beforeAll(async () => {
    await callAs(admin, 'GroupService/FetchOffsets', { group: 'billing' });
    await cluster.run(1_000);
  });

  test('a client cannot write records into the transaction of another user', async () => {
    const id = await initProducer('payments');
    await allow('write topic, write transactional-id own');
    expect(await produceAs(alice, null, id)).toBe(53);
    expect(await produceAs(alice, 'payments', id)).toBe(53);
    expect(await produceAs(alice, 'own', id)).toBe(48);
    expect(await produceAs(admin, 'payments', id)).toBe(0);
  });

  test('a client cannot add records to a transaction that another user has begun in the partition', async () => {
    const id = await initProducer('refunds');
    expect(await produceAs(admin, 'refunds', id)).toBe(0);
    await allow('write topic, write transactional-id own');
    expect(await produceAs(alice, 'own', id, 1)).toBe(48);
    await allow('write transactional-id refunds');
    expect(await produceAs(alice, 'refunds', id, 1)).toBe(0);
  });

  test('a client can continue its transaction on a broker that has not verified the transactional id', async () => {
    const id = await initProducer('orders-app');
    const partitions = { v3AndBelowTransactionalId: 'orders-app', v3AndBelowProducerId: id };
    expect(errorCodesIn(await ask(admin, 'AddPartitionsToTxn', 3, partitions))).toEqual([0]);
    expect(await produceAs(admin, null, id)).toBe(0);
    await allow('write topic, write transactional-id orders-app');
    expect(await produceAs(alice, 'orders-app', id, 1)).toBe(0);
  });

  test('a batch without a transactional id is rejected if an ACL denies one transactional id', async () => {
    const id = await initProducer('salaries');
    expect(await produceAs(admin, 'salaries', id)).toBe(0);
    await allow('write topic, write transactional-id, deny write transactional-id salaries');
    expect([await produceAs(alice, null, id, 1), await produceAs(alice, '', id, 1)]).toEqual([53, 53]);
  });

  test('TxnOffsetCommit cannot change the offsets in the transaction of another user', async () => {
    const id = await initProducer('invoices');
    await allow('read group, read topic, write transactional-id own');
    expect(await commitAs(alice, 'own', id)).toBe(48);
    expect(await commitAs(admin, 'invoices', id)).toBe(0);
    expect(await commitAs(alice, 'own', id)).toBe(48);
    expect(await commitAs(admin, 'invoices', id)).toBe(0);
  });

  test('TxnOffsetCommit rejects an empty transactional id', async () => {
    const id = await initProducer('taxes');
    expect(await commitAs(admin, 'taxes', id)).toBe(0);
    await allow('read group, read topic, write transactional-id, deny write transactional-id taxes');
    expect(await commitAs(alice, '', id)).toBe(48);
  });

  test('CommitOffsets rejects a producer id from a client', async () => {
    const producerId = await initProducer('receipts');
    expect(await commitAs(admin, 'receipts', producerId)).toBe(0);
    await allow('read group, read topic');
    const request = { group: 'billing', offsets: [{ topic: 'orders', offset: 7 }], producerId };
    expect((await callAs(alice, 'GroupService/CommitOffsets', request)).status).toBe('invalid-argument');
  });
});

test('GetTopic and CreateTopics return configs only with the permission to describe them', async () => {
  const create = async (name: string) => {
    const topics = [
      { name, numPartitions: 1, replicationFactor: 1, configs: [{ name: 'retention.ms', value: '7777' }] },
    ];
    return JSON.stringify(await ask(alice, 'CreateTopics', 7, { topics, validateOnly: false }));
  };
  const get = async () => (await callAs(alice, 'TopicService/GetTopic', { name: 'short' })).text;
  await allow('create topic, describe topic');
  expect(await create('short')).not.toContain('7777');
  expect(await get()).not.toContain('7777');
  await allow('describe-configs topic');
  expect(await create('short-too')).toContain('7777');
  expect(await get()).toContain('7777');
});

test('the changes of a request stop when its connection ends', async () => {
  await allow('create topic');
  const api = apiNamed('CreateTopics');
  const topics = Array.from({ length: 200 }, (_, at) => ({
    name: `late-${at}`,
    numPartitions: 1,
    replicationFactor: 1,
  }));
  const client = connectAs(alice);
  const request = { ...requestFor(api, api.request), topics, validateOnly: false };
  client.stream.send(encodeRequest(api, { version: 7, correlationId: 1, clientId: 'test' }, request));
  await cluster.run(10);
  client.stream.reset();
  await cluster.run(5_000);
  expect((await callAs(admin, 'TopicService/GetTopic', { name: 'late-0' })).status).toBe('ok');
  expect((await callAs(admin, 'TopicService/GetTopic', { name: 'late-199' })).status).toBe('not-found');
});

test('a topic with megabytes of configs is rejected before the command is sent', async () => {
  const configs = Array.from({ length: 100 }, (_, at) => ({ name: String(at).padEnd(15_000, 'x'), value: '1' }));
  const topics = [{ name: 'bulky', numPartitions: 1, replicationFactor: 1, configs }];
  expect(JSON.stringify(await ask(admin, 'CreateTopics', 7, { topics }))).toContain('send fewer configs');
});

test('a change of an internal topic also needs the permission for the cluster', async () => {
  await callAs(admin, 'GroupService/FindCoordinator', { groups: ['billing'] });
  const request = { name: '__groups', setConfigs: { 'retention.ms': '1000' }, validateOnly: true };
  await allow('all topic');
  expect((await callAs(alice, 'TopicService/UpdateTopic', request)).status).toBe('permission-denied');
  await allow('alter-configs cluster');
  expect((await callAs(alice, 'TopicService/UpdateTopic', request)).status).toBe('ok');
});

test('a client cannot use or close the fetch session of another user', async () => {
  await allow('read topic');
  const { sessionId } = await ask<{ sessionId: number }>(admin, 'Fetch', 12, {});
  const next = { sessionId, sessionEpoch: 1, forgottenTopicsData: [] };
  expect(await ask(alice, 'Fetch', 12, next)).toMatchObject({ errorCode: 70 });
  for (const sessionEpoch of [0, -1]) await ask(alice, 'Fetch', 12, { sessionId, sessionEpoch });
  expect(await ask(admin, 'Fetch', 12, next)).toMatchObject({ errorCode: 0, sessionId });
});

describe('a topic that the client cannot describe', () => {
  const hidden = 'hidden-topic';
  let hiddenId = '';
  const offsets = ['orders', hidden].map((topic) => ({ topic, offset: 0 }));

  beforeAll(async () => {
    caller = admin;
    const codecs = [createTopicRequestCodec, createTopicResponseCodec] as const;
    const request = { command: topicNamed(hidden), requestId: undefined };
    hiddenId = (await cluster.call(1, 'TopicService/CreateTopic', codecs, request)).topicId ?? '';
    await callAs(admin, 'GroupService/CommitOffsets', { group: 'source', offsets });
  });

  /** Checks that `read` returns the name of the topic to an administrator, but not to alice. */
  async function expectHidden(read: (identity: Identity) => Promise<object>): Promise<void> {
    const textFor = async (identity: Identity) => inspect(await read(identity), { depth: null });
    expect(await textFor(alice)).not.toContain(hidden);
    expect(await textFor(admin)).toContain(hidden);
  }

  test('ResetOffsets copies only the offsets of visible topics, and only from a visible group', async () => {
    await allow('read group copy, describe topic orders');
    const reset = () => callAs(alice, 'GroupService/ResetOffsets', { group: 'copy', likeGroup: 'source' });
    expect((await reset()).status).toBe('permission-denied');
    await allow('describe group source');
    expect((await reset()).status).toBe('permission-denied');
    await allow('read topic orders');
    expect((await reset()).status).toBe('ok');
    const { text } = await callAs(admin, 'GroupService/FetchOffsets', { group: 'copy' });
    expect(text).toContain('orders');
    expect(text).not.toContain(hidden);
  });

  test('ResetOffsets ignores the offsets of a topic that was just deleted', async () => {
    caller = admin;
    const codecs = [createTopicRequestCodec, createTopicResponseCodec] as const;
    await cluster.call(1, 'TopicService/CreateTopic', codecs, {
      command: topicNamed('short-lived'),
      requestId: undefined,
    });
    const offsets = ['orders', 'short-lived'].map((topic) => ({ topic, offset: 0 }));
    expect((await callAs(admin, 'GroupService/CommitOffsets', { group: 'old', offsets })).status).toBe('ok');
    expect((await callAs(admin, 'TopicService/DeleteTopic', { name: 'short-lived' })).status).toBe('ok');
    await allow('read group, read topic');
    const reset = await callAs(alice, 'GroupService/ResetOffsets', { group: 'new', likeGroup: 'old' });
    expect(reset).toMatchObject({ status: 'ok', text: expect.stringContaining('orders') as string });
  });

  test('the error of a commit does not contain the name for the id of the topic', async () => {
    await allow('read group, write transactional-id');
    const commit = { group: 'source', offsets: [{ topicId: hiddenId, offset: 1 }] };
    const transact = { transactionalId: 'app', requestNumber: 1, offsets: [commit] };
    for (const { status, text } of [
      await callAs(alice, 'GroupService/CommitOffsets', commit),
      await callAs(alice, 'TransactionService/Transact', transact),
    ]) {
      expect(status).toBe('permission-denied');
      expect(text).not.toContain(hidden);
    }
  });

  test('DeleteOffsets and GroupHeartbeat return the same error as for a missing topic', async () => {
    await allow('all group, describe topic orders');
    for (const topic of [hidden, 'missing']) {
      const partitions = [{ topic, partitions: [0] }];
      const deleted = await callAs(alice, 'GroupService/DeleteOffsets', { group: 'source', partitions });
      const beat = { group: 'source', memberId: 'm1', memberEpoch: 1, owned: partitions };
      const heartbeat = await callAs(alice, 'GroupService/GroupHeartbeat', beat);
      expect([deleted.status, heartbeat.status]).toEqual(['permission-denied', 'permission-denied']);
    }
  });

  test('WatchMetadata does not report changes of the topic', async () => {
    await allow('describe topic orders');
    caller = alice;
    const watch = cluster.open(1, 'odradek.v1.MetadataService/WatchMetadata');
    watch.stream.send([new Uint8Array()]);
    watch.stream.end();
    await cluster.run(500);
    const before = watch.messages.length;
    for (const name of [hidden, 'orders']) await callAs(admin, 'TopicService/UpdateTopic', { name, partitionCount: 9 });
    await cluster.run(500);
    const changes = watch.messages.slice(before).map((reply) => Buffer.from(reply).toString('hex'));
    expect(changes.length).toBeGreaterThan(0);
    expect(changes.join()).not.toContain(hiddenId);
    expect(changes.join()).not.toContain(Buffer.from(hiddenId).toString('hex'));
    watch.stream.reset();
  });

  test('a commit with the id of the topic and the name of another topic fails', async () => {
    const commit = { group: 'source', offsets: [{ topic: 'orders', topicId: hiddenId, offset: 1 }] };
    expect((await callAs(admin, 'GroupService/CommitOffsets', commit)).status).toBe('not-found');
  });

  test('a node does not forward a commit that has only a topic id that the node does not know', async () => {
    await allow('read group, read topic');
    const unknownId = `${hiddenId.startsWith('a') ? 'b' : 'a'}${hiddenId.slice(1)}`;
    const commit = { group: 'source', offsets: [{ topicId: unknownId, offset: 1 }] };
    expect((await callAs(alice, 'GroupService/CommitOffsets', commit)).text).toContain('refresh the metadata');
  });

  test('a heartbeat with the id of the topic does not confirm a guess of its name', async () => {
    await allow('read group');
    const replies = [];
    for (const topic of [hidden, 'wrong-guess']) {
      const owned = [{ topic, topicId: hiddenId, partitions: [0] }];
      const beat = { group: 'source', memberId: 'm1', memberEpoch: 1, owned };
      replies.push(await callAs(alice, 'GroupService/GroupHeartbeat', beat));
    }
    expect(replies[1]).toEqual(replies[0]);
  });

  test('DescribeProducers returns the same error as for a missing topic', async () => {
    const topics = [hidden, 'missing'].map((name) => ({ name, partitionIndexes: [0] }));
    expect(errorCodesIn(await ask(alice, 'DescribeProducers', 0, { topics }))).toEqual([29, 29]);
  });

  test('Produce and Fetch return the same error as for a missing topic', async () => {
    const errorsFor = async (name: string) => {
      const topicData = [{ name, topicId: noTopicId, partitionData: [{ index: 0, records: null }] }];
      const topics = [{ topic: name, partitions: [{ partition: 0, fetchOffset: -5, partitionMaxBytes: 1 }] }];
      const responses = [
        await ask(alice, 'Produce', 12, { topicData }),
        await ask(alice, 'Fetch', 12, { topics, sessionEpoch: -1 }),
      ];
      return JSON.stringify(responses).replaceAll(name, '');
    };
    expect(await errorsFor(hidden)).toBe(await errorsFor('missing'));
  });

  test('the subscriptions and assignments of other members do not contain the topic', async () => {
    await allow('read group');
    const member = { groupId: 'readers', rebalanceTimeoutMs: 10_000 };
    const join = { ...member, subscribedTopicNames: [hidden] };
    const { memberEpoch } = await ask<{ memberEpoch: number }>(admin, 'ConsumerGroupHeartbeat', 1, join);
    await expectHidden((identity) => ask(identity, 'ConsumerGroupDescribe', 1, { groupIds: ['readers'] }));
    const beat = await ask(alice, 'ConsumerGroupHeartbeat', 1, { ...member, memberEpoch, subscribedTopicNames: null });
    expect(JSON.stringify(beat)).not.toContain(hidden);
    const unchanged = {
      subscribedTopicNames: null,
      subscribedTopicRegex: null,
      rebalanceTimeoutMs: -1,
      rackId: null,
      serverAssignor: null,
      instanceId: null,
    };
    const plainBeat = await ask(alice, 'ConsumerGroupHeartbeat', 1, { ...member, memberEpoch, ...unchanged });
    expect(plainBeat).toMatchObject({ errorCode: 0, assignment: { topicPartitions: [] } });
    await expectHidden((identity) =>
      callAs(identity, 'GroupService/GroupHeartbeat', { group: 'readers', memberId: 'm1', memberEpoch }),
    );
  });

  test.each(['subscription', 'assignment'])('DescribeGroups omits the %s with the topic', async (groupId) => {
    await allow('describe group, describe topic orders');
    // These bytes are a subscription to one topic, and also an assignment without partitions of this topic.
    const bytesFor = (topic: string) =>
      Buffer.from([0, 0, 0, 0, 0, 1, 0, topic.length, ...Buffer.from(topic), 0, 0, 0, 0]);
    const [metadata, assignment] = (groupId === 'subscription' ? [hidden, 'orders'] : ['orders', hidden]).map(bytesFor);
    const join = { groupId, memberId: '', protocolType: 'consumer', protocols: [{ name: 'range', metadata }] };
    const { memberId, generationId } = await ask<Record<string, unknown>>(admin, 'JoinGroup', 3, join);
    await ask(admin, 'SyncGroup', 3, { groupId, memberId, generationId, assignments: [{ memberId, assignment }] });
    type Described = { groups: { members: Record<'memberMetadata' | 'memberAssignment', Uint8Array>[] }[] };
    await expectHidden(async (identity) => {
      const { groups } = await ask<Described>(identity, 'DescribeGroups', 5, { groups: [groupId] });
      return (
        groups[0]?.members.map((one) => Buffer.concat([one.memberMetadata, one.memberAssignment]).toString()) ?? []
      );
    });
  });

  test('the description of a transaction contains neither the topic nor hidden groups', async () => {
    await allow('describe transactional-id');
    const transactionalId = 'reports';
    const producerId = await initProducer(transactionalId);
    await ask(admin, 'AddPartitionsToTxn', 3, {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowTopics: [{ name: hidden, partitions: [0] }],
    });
    await ask(admin, 'AddOffsetsToTxn', 3, { transactionalId, producerId, groupId: `${hidden}-readers` });
    await expectHidden((identity) => ask(identity, 'DescribeTransactions', 0, { transactionalIds: [transactionalId] }));
    await expectHidden((identity) => callAs(identity, 'TransactionService/GetTransaction', { transactionalId }));
  });

  test('the list of transactions omits hidden transactional ids', async () => {
    await allow('describe cluster');
    await initProducer(`${hidden}-writer`);
    await expectHidden((identity) => callAs(identity, 'TransactionService/ListTransactions', {}));
  });

  test('DescribeLogDirs omits the topic', async () => {
    await allow('describe cluster');
    await expectHidden((identity) => ask(identity, 'DescribeLogDirs', 4, { topics: null }));
  });
});

test('the audit log contains aborted transactions', async () => {
  const transactionalId = 'audited';
  const producerId = await initProducer(transactionalId);
  await ask(admin, 'AddOffsetsToTxn', 3, { transactionalId, producerId, groupId: 'readers' });
  const countChanges = (): number =>
    cluster.simulation.world.reached.get(sentenceCounter('a client changed the cluster'));
  const before = countChanges();
  expect((await callAs(admin, 'TransactionService/AbortTransaction', { transactionalId })).status).toBe('ok');
  expect(countChanges()).toBe(before + 1);
});

test('a connection ends if its client sends many requests without a login', async () => {
  const client = connectAs(anonymous);
  const sendHandshake = () => send(client, saslHandshakeApi, 1, { mechanism: 'PLAIN' });
  for (let count = 0; count < 16; count += 1) expect(await sendHandshake()).toMatchObject({ errorCode: 0 });
  expect(await sendHandshake()).toBeUndefined();
  expect(client.status).toBeDefined();
});

test('the listener stores only small frames of a client until the client has logged in', async () => {
  const clock = new ManualClock();
  const accept = acceptKafka({
    connectionsMax: 8,
    quotas: new UserQuotas(clock),
    metadata: { find: () => ok({ image: emptyImage }) },
    log: { streams: new OpenStreams() },
    calls: { ended() {} },
    clock,
    eventLog: silentLog,
    logins: { acceptsTokens: true, checkToken: () => ok({ user: 'alice' }), beginSession: () => () => {} },
  } as unknown as KafkaContext);
  const limits: number[] = [];
  const setLoginBytesMax = (bytesMax: number) => void limits.push(bytesMax);
  const call = new MemoryCall((incoming, stream) => accept(incoming, { ...stream, setLoginBytesMax }), {
    identity: anonymous,
  });
  expect(limits).toEqual([16_384]);
  const header = { version: 1, correlationId: 1, clientId: 'test' };
  const authBytes = Buffer.from('n,,\u0001auth=Bearer alice\u0001\u0001');
  call.message(Buffer.concat(encodeRequest(saslHandshakeApi, header, { mechanism: 'OAUTHBEARER' })));
  call.message(Buffer.concat(encodeRequest(saslAuthenticateApi, header, { authBytes })));
  await expect.poll(() => call.sent).toHaveLength(2);
  expect(limits).toEqual([16_384, Infinity]);
});

test('a producer that is far above its quota waits, also on a new connection, and gets no error', async () => {
  await changeAcls('write topic', 'added');
  await setQuota({ user: 'alice', produceBytesPerSecond: 1024 });
  const produceOnNewConnection = async () => {
    const client = connectAs(alice);
    const records = Uint8Array.from(testBatch('x'.repeat(30_000)).ownedBytes);
    const topicData = [{ name: 'orders', topicId: noTopicId, partitionData: [{ index: 0, records }] }];
    const request = { transactionalId: null, acks: 1, timeoutMs: 1000, topicData };
    const beganMs = cluster.simulation.world.nowMs;
    client.stream.send(encodeRequest(produceApi, { version: 12, correlationId: 1, clientId: 'test' }, request));
    await cluster.run(30_000, () => client.messages.length > 0);
    const response = decodeResponse(produceApi, 12, client.messages[0] ?? new Uint8Array(0));
    client.stream.reset();
    return {
      errorCodes: errorCodesIn(response),
      seconds: Math.round((cluster.simulation.world.nowMs - beganMs) / 1000),
    };
  };
  expect(await produceOnNewConnection()).toEqual({ errorCodes: [0], seconds: 0 });
  expect(await produceOnNewConnection()).toEqual({ errorCodes: [0], seconds: 18 });
  await setQuota({ user: 'alice' });
  await changeAcls('write topic', 'removed');
});

test('a waiting fetch returns no records that are written after its user has lost the permission', async () => {
  await changeAcls('read topic', 'added');
  const client = connectAs(alice);
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }];
  const wait = { sessionEpoch: -1, maxWaitMs: 5_000, minBytes: 1_000_000 };
  const request = { ...requestFor(fetchApi, fetchApi.request), ...wait, topics: [{ topic: 'orders', partitions }] };
  client.stream.send(encodeRequest(fetchApi, { version: 12, correlationId: 1, clientId: 'test' }, request as never));
  await cluster.run(1_000);
  expect(client.messages).toEqual([]);
  await changeAcls('read topic', 'removed');
  await cluster.run(5_000, () => client.messages.length > 0);
  expect(errorCodesIn(decodeResponse(fetchApi, 12, client.messages[0] ?? new Uint8Array(0)))).toContain(29);
});

test('a quota above the largest exact number is stored as this number', async () => {
  const entity = [{ entityType: 'user', entityName: 'grace' }];
  const setRate = async (value: number) => {
    const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value, remove: false }] }];
    return errorCodesIn(await ask(admin, 'AlterClientQuotas', 1, { entries, validateOnly: false }));
  };
  expect([await setRate(2 ** 63), await setRate(Number.NaN)]).toEqual([[0], [42]]);
});
