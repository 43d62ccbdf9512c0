/**
 * Sends a request to every API of the Kafka protocol with each kind of client: without credentials, as a user without
 * and with the necessary ACL, and as an administrator. Also tests logins with SASL.
 */
import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { beforeAll, describe, expect, test } from 'vitest';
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
import { initProducerIdApi, produceApi } from '../../src/kafka/messages/data.ts';
import { findCoordinatorApi } from '../../src/kafka/messages/groups.ts';
import { metadataApi } from '../../src/kafka/messages/metadata.ts';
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
import { topicNamed } from '../api/admin-server.ts';
import { ManualClock, MemoryCall } from '../api/memory-call.ts';
import { silentLog } from '../conformance/stream-grpc-fixture.ts';
import { ClusterHarness, type CallerStream } from '../node/cluster-harness.ts';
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
  OffsetCommit: 'read group, describe topic',
  OffsetDelete: 'delete group',
  OffsetFetch: 'describe group',
  OffsetForLeaderEpoch: 'describe topic',
  Produce: 'write topic',
  SyncGroup: 'read group',
  TxnOffsetCommit: 'write transactional-id, read group, describe topic',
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
    const [operation, resource, pattern = '*'] = written.split(' ') as [Acl['operation'], Acl['resource'], string?];
    return { user: 'alice', permission: 'allow', operation, resource, pattern } as const;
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

test('a client that can only read a group cannot commit offsets for a topic', async () => {
  const commit = apis.find(({ name }) => name === 'OffsetCommit');
  if (commit === undefined) throw new Error('the API OffsetCommit has no table');
  await changeAcls('read group', 'added');
  // Later versions contain the id of the topic instead of its name.
  const response = await send(connectAs(alice), commit, 9, requestFor(commit, commit.request));
  expect(errorCodesIn(response)).toEqual([29]);
  await changeAcls('read group', 'removed');
});

test('a client without ACLs learns neither the names of groups nor which topics exist', async () => {
  const apiNamed = (name: string) => {
    const api = apis.find((one) => one.name === name);
    if (api === undefined) throw new Error(`the API ${name} has no table`);
    return api;
  };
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

/** Logs in as RFC 5802 describes. Returns the error code, and whether the broker has proved that it knows the password. */
async function scram(client: CallerStream, mechanism: string, user: string, password: string) {
  const [hash, length] = mechanism === 'SCRAM-SHA-256' ? (['sha256', 32] as const) : (['sha512', 64] as const);
  await send(client, saslHandshakeApi, 1, { mechanism });
  const bare = `n=${user},r=abc`;
  const first = await authenticate(client, `n,,${bare}`);
  const [, nonce = '', salt = '', iterations = ''] = /^r=(.+),s=(.+),i=(\d+)$/.exec(first.text) ?? [];
  const salted = pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(iterations), length, hash);
  const hmac = (key: Uint8Array, text: string) => createHmac(hash, key).update(text).digest();
  const clientKey = hmac(salted, 'Client Key');
  const messages = `${bare},${first.text},c=biws,r=${nonce}`;
  const signature = hmac(createHash(hash).update(clientKey).digest(), messages);
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] ?? 0))).toString('base64');
  const { errorCode, text } = await authenticate(client, `c=biws,r=${nonce},p=${proof}`);
  const isProved = text === `v=${hmac(hmac(salted, 'Server Key'), messages).toString('base64')}`;
  return { errorCode, isProved };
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

async function setQuota(quota: Omit<Quota, 'produceBytesPerSecond' | 'fetchBytesPerSecond'>): Promise<void> {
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

test('a client cannot write records into the transaction of another user', async () => {
  const administrator = connectAs(admin);
  const coordinator = { key: 'payments', keyType: 1, coordinatorKeys: [] };
  for (let errorCode = -1; errorCode !== 0;)
    errorCode = errorCodesIn(await send(administrator, findCoordinatorApi, 2, coordinator))[0] ?? -1;
  const init = { transactionalId: 'payments', transactionTimeoutMs: 10_000 };
  let producer = { errorCode: -1, producerId: -1 };
  while (producer.errorCode !== 0)
    producer = (await send(administrator, initProducerIdApi, 4, init)) as typeof producer;
  const identity = { id: producer.producerId, sequence: 0, isTransactional: true };
  const records = testBatch('record', identity).ownedBytes;
  const errorOf = async (client: CallerStream, transactionalId: string | null) => {
    const partitionData = [{ index: 0, records: Uint8Array.from(records) }];
    const topicData = [{ name: 'orders', topicId: noTopicId, partitionData }];
    return errorCodesIn(
      await send(client, produceApi, 12, { transactionalId, acks: -1, timeoutMs: 1000, topicData }),
    )[0];
  };
  await changeAcls('write topic, write transactional-id own', 'added');
  const client = connectAs(alice);
  expect(await errorOf(client, null)).toBe(53);
  expect(await errorOf(client, 'payments')).toBe(53);
  expect(await errorOf(client, 'own')).toBe(48);
  expect(await errorOf(administrator, 'payments')).toBe(0);
  await changeAcls('write topic, write transactional-id own', 'removed');
});
