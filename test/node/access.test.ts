/**
 * Calls every method of the gRPC API with each kind of client: without credentials, with the certificate of a node, as a
 * user without and with the necessary ACL, and as an administrator.
 */
import { beforeAll, describe, expect, test } from 'vitest';
import type { Identity } from '../../src/base/identity.ts';
import { groupId, nodeId } from '../../src/base/ids.ts';
import { logIndex, offset } from '../../src/base/positions.ts';
import type { Acl } from '../../src/metadata/access.ts';
import { getHealthRequestCodec, getHealthResponseCodec } from '../../src/wire/api/cluster.ts';
import { getGroupRequestCodec, getGroupResponseCodec } from '../../src/wire/api/group-admin.ts';
import {
  commitRequestCodec,
  commitResponseCodec,
  fetchOffsetsRequestCodec,
  fetchOffsetsResponseCodec,
  findCoordinatorRequestCodec,
  findCoordinatorResponseCodec,
} from '../../src/wire/api/group-members.ts';
import { deleteRecordsRequestCodec, deleteRecordsResponseCodec } from '../../src/wire/api/log.ts';
import { metadataRecordsRequestCodec } from '../../src/wire/api/metadata-records.ts';
import {
  createTopicRequestCodec,
  createTopicResponseCodec,
  getTopicRequestCodec,
  getTopicResponseCodec,
} from '../../src/wire/api/topics.ts';
import {
  listUsersRequestCodec,
  listUsersResponseCodec,
  setPasswordRequestCodec,
  setPasswordResponseCodec,
  updateAclsRequestCodec,
  updateAclsResponseCodec,
  type SetPasswordRequest,
} from '../../src/wire/api/security.ts';
import { topicNamed } from '../api/admin-server.ts';
import { ClusterHarness } from './cluster-harness.ts';
import { publicMethods } from './invalid-requests.ts';
import { denied, neededAcls, requestFor, withSeveralAcls } from './needed-acls.ts';

const admin: Identity = { type: 'admin', name: 'root' };
const alice: Identity = { type: 'client', name: 'alice' };

let caller: Identity | undefined = admin;
let cluster: ClusterHarness;
let topicId = '';

beforeAll(async () => {
  const node: Identity = { type: 'node', nodeId: nodeId(1), roles: ['quorum', 'broker'] };
  cluster = new ClusterHarness(1, 1, ['quorum', 'broker'], 0, { securityPath: 'certificates' });
  cluster.simulation.network.identityOf = (machine) => (machine === 'caller' ? caller : node);
  await cluster.run(10_000, () => cluster.running[0]?.isServing === true);
  const codecs = [createTopicRequestCodec, createTopicResponseCodec] as const;
  const command = topicNamed('orders', { partitionCount: 3 });
  const created = await cluster.call(1, 'TopicService/CreateTopic', codecs, { command, requestId: undefined });
  topicId = created.topicId ?? '';
});

async function changeAcl(needed: string, change: 'added' | 'removed'): Promise<void> {
  const [operation, resource] = needed.split(' ') as [Acl['operation'], Acl['resource']];
  const acl: Acl = { user: 'alice', permission: 'allow', operation, resource, pattern: '*' };
  const command = { type: 'update-acls', added: [], removed: [], validateOnly: false, [change]: [acl] } as const;
  const codecs = [updateAclsRequestCodec, updateAclsResponseCodec] as const;
  caller = admin;
  await cluster.call(1, 'SecurityService/UpdateAcls', codecs, { command, requestId: undefined });
}

/** Returns the status of a rejected call, `denied` if the response contains an error of a topic, and otherwise `ok`. */
async function resultAs(identity: Identity, method: (typeof methods)[number]): Promise<string> {
  caller = identity;
  const request = method.request.encode(requestFor(method.path, topicId)).finish();
  const { replies, status } = await cluster.stream(1, method.path, request, 400);
  if (status?.name === 'unauthenticated' || status?.name === 'permission-denied') return status.name;
  return replies.some((reply) => Buffer.from(reply).includes(denied)) ? 'permission-denied' : 'ok';
}

const methods = publicMethods();

describe.each(methods.map((method) => [method.path.replace('odradek.v1.', ''), method] as const))(
  '%s',
  (name, method) => {
    test('accepts only clients with credentials and the necessary ACL', async () => {
      expect(await resultAs({ type: 'anonymous' }, method)).toBe('unauthenticated');
      expect(await resultAs({ type: 'node', nodeId: nodeId(1), roles: ['quorum'] }, method)).toBe('permission-denied');
      expect(await resultAs(admin, method)).toBe('ok');
      const ofGroup = withSeveralAcls[name];
      if (ofGroup !== undefined) {
        await changeAcl(ofGroup, 'added');
        expect(await resultAs(alice, method)).toBe('permission-denied');
        await changeAcl('describe topic', 'added');
        const changesOffsets = name.endsWith('Offsets');
        expect(await resultAs(alice, method)).toBe(changesOffsets ? 'permission-denied' : 'ok');
        await changeAcl('read topic', 'added');
        expect(await resultAs(alice, method)).toBe('ok');
        await changeAcl(ofGroup, 'removed');
        expect(await resultAs(alice, method)).toBe('permission-denied');
        await changeAcl('describe topic', 'removed');
        await changeAcl('read topic', 'removed');
        return;
      }
      const needed = neededAcls[name];
      expect(await resultAs(alice, method)).toBe(needed === undefined ? 'ok' : 'permission-denied');
      if (needed === undefined) return;
      await changeAcl(needed, 'added');
      expect(await resultAs(alice, method)).toBe('ok');
      await changeAcl(needed, 'removed');
      expect(await resultAs(alice, method)).toBe('permission-denied');
    });
  },
);

test('only an administrator can read password hashes, and a user with the same hashes has the same password', async () => {
  const setPassword = async (request: Partial<SetPasswordRequest>) => {
    const complete = { user: 'carol', password: '', passwordHashes: [], ...request };
    const codecs = [setPasswordRequestCodec, setPasswordResponseCodec] as const;
    await cluster.call(1, 'SecurityService/SetPassword', codecs, complete);
  };
  const page = { size: undefined, token: '' };
  const listUsers = { page, consistency: 'linearizable', withPasswordHashes: true } as const;
  caller = admin;
  await setPassword({ password: 'a long password' });
  const codecs = [listUsersRequestCodec, listUsersResponseCodec] as const;
  const { users } = await cluster.call(1, 'SecurityService/ListUsers', codecs, listUsers);
  const passwordHashes = users.find(({ name }) => name === 'carol')?.passwordHashes ?? [];
  expect(passwordHashes).toHaveLength(2);
  await setPassword({ user: 'dave', passwordHashes });

  const statusOf = async (password: string) => {
    const authorization = `Basic ${Buffer.from(`dave:${password}`).toString('base64')}`;
    const call = cluster.open(1, 'odradek.v1.MetadataService/GetServerInfo', 7081, { authorization });
    call.stream.send([new Uint8Array(0)]);
    call.stream.end();
    await cluster.run(3_000, () => call.status !== undefined);
    return call.status?.name;
  };
  caller = { type: 'anonymous' };
  expect(await statusOf('another password')).toBe('unauthenticated');
  expect(await statusOf('a long password')).toBe('ok');

  await changeAcl('all cluster', 'added');
  caller = alice;
  const path = 'odradek.v1.SecurityService/ListUsers';
  const request = (withPasswordHashes: boolean) => listUsersRequestCodec.encode({ ...listUsers, withPasswordHashes });
  expect((await cluster.stream(1, path, request(false), 400)).status?.name).toBe('ok');
  expect((await cluster.stream(1, path, request(true), 400)).status?.name).toBe('permission-denied');
  await changeAcl('all cluster', 'removed');
});

test('a stream of metadata records ends after the ACL of its client is deleted', async () => {
  await changeAcl('describe cluster', 'added');
  caller = alice;
  const records = cluster.open(1, 'odradek.v1.QuorumService/GetMetadataRecords');
  records.stream.send([metadataRecordsRequestCodec.encode({ fromIndex: logIndex(0), limit: 0, follow: true })]);
  records.stream.end();
  await cluster.run(1_000);
  expect(records.status).toBeUndefined();
  await changeAcl('describe cluster', 'removed');
  await changeAcl('read group', 'removed');
  await cluster.run(1_000, () => records.status !== undefined);
  expect(records.status?.name).toBe('permission-denied');
});

test.each(['QuorumService/Snapshot', 'SecurityService/ListAcls'])(
  'a client cannot open a call of %s, and complete it after its ACL is deleted',
  async (method) => {
    await changeAcl('describe cluster', 'added');
    caller = alice;
    const held = cluster.open(1, `odradek.v1.${method}`);
    held.stream.send([new Uint8Array()]);
    await cluster.run(100);
    await changeAcl('describe cluster', 'removed');
    expect(held.status).toBeUndefined();
    held.stream.end();
    await cluster.run(1_000, () => held.status !== undefined);
    expect(held.status?.name).toBe('permission-denied');
  },
);

test('a user cannot make a call wait for the next change of the metadata', async () => {
  const command = topicNamed('parked', { partitionCount: 1 });
  const codecs = [getTopicRequestCodec, getTopicResponseCodec] as const;
  await changeAcl('create topic', 'added');
  const topic = { by: 'name', name: 'orders', topicId: undefined } as const;
  const { revision } = await cluster.call(1, 'TopicService/GetTopic', codecs, { topic, consistency: 'linearizable' });
  const createAt = async (wanted: number) => {
    caller = alice;
    const headers = { 'odradek-metadata-revision': String(wanted) };
    const call = cluster.open(1, 'odradek.v1.TopicService/CreateTopic', 7081, headers);
    call.stream.send([createTopicRequestCodec.encode({ command, requestId: undefined })]);
    call.stream.end();
    await cluster.run(500, () => call.status !== undefined);
    return call.status?.name;
  };
  expect(await createAt(revision + 1)).toBe('unavailable');
  expect(await createAt(revision)).toBe('ok');
  await changeAcl('create topic', 'removed');
});

test('a waiting GetHealth call fails if the awaited change deletes the ACL of its client', async () => {
  await changeAcl('describe cluster', 'added');
  const codecs = [getHealthRequestCodec, getHealthResponseCodec] as const;
  const { revision } = await cluster.call(1, 'ClusterService/GetHealth', codecs, {});
  caller = alice;
  const waiting = cluster.open(1, 'odradek.v1.ClusterService/GetHealth');
  waiting.stream.send([getHealthRequestCodec.encode({ revisionMin: logIndex(revision + 1), maxWaitMs: 5_000 })]);
  waiting.stream.end();
  await cluster.run(100);
  expect(waiting.status).toBeUndefined();
  await changeAcl('describe cluster', 'removed');
  await cluster.run(3_000, () => waiting.status !== undefined);
  expect(waiting.status?.name).toBe('permission-denied');
});

test('a client that can describe a group sees only the topics that it can describe', async () => {
  caller = admin;
  const commit = [commitRequestCodec, commitResponseCodec] as const;
  const offsets = [
    { topicId: undefined, topic: 'orders', partition: 0, offset: offset(0), leaderEpoch: undefined, note: '' },
  ];
  await cluster.call(1, 'GroupService/CommitOffsets', commit, {
    group: groupId('billing'),
    member: undefined,
    offsets,
  });
  const topicsSeen = async () => {
    caller = alice;
    const fetch = [fetchOffsetsRequestCodec, fetchOffsetsResponseCodec] as const;
    const fetched = await cluster.call(1, 'GroupService/FetchOffsets', fetch, {
      group: groupId('billing'),
      topics: [],
    });
    const group = [getGroupRequestCodec, getGroupResponseCodec] as const;
    const { partitions } = await cluster.call(1, 'GroupService/GetGroup', group, groupId('billing'));
    return [...fetched, ...partitions].map(({ topic }) => topic);
  };
  await changeAcl('describe group', 'added');
  expect(await topicsSeen()).toEqual([]);
  await changeAcl('describe topic', 'added');
  expect(await topicsSeen()).toEqual(['orders', 'orders']);
  await changeAcl('describe topic', 'removed');
  await changeAcl('describe group', 'removed');
});

test('a client cannot delete records of internal topics, even if an ACL allows it for all topics', async () => {
  caller = admin;
  const groups = [findCoordinatorRequestCodec, findCoordinatorResponseCodec] as const;
  await cluster.call(1, 'GroupService/FindCoordinator', groups, [groupId('billing')]);
  const topic = { by: 'name', name: '__groups', topicId: undefined } as const;
  const found = await cluster.call(1, 'TopicService/GetTopic', [getTopicRequestCodec, getTopicResponseCodec] as const, {
    topic,
    consistency: 'linearizable',
  });
  await changeAcl('delete topic', 'added');
  caller = alice;
  const partitions = [{ topicId: found.topic.topicId, partition: 0, before: undefined }];
  const codecs = [deleteRecordsRequestCodec, deleteRecordsResponseCodec] as const;
  const [deleted] = await cluster.call(1, 'LogService/DeleteRecords', codecs, { timeoutMs: undefined, partitions });
  expect(deleted?.problem?.error).toBe('invalid-topic');
  await changeAcl('delete topic', 'removed');
});

test('the audit log contains deleted records, deleted and changed offsets, and changed log levels', async () => {
  const changes: string[] = [];
  const call = async (path: string, request = requestFor(path, topicId)) => {
    const method = methods.find((one) => one.path === `odradek.v1.${path}`);
    caller = admin;
    await cluster.callUnary(1, `odradek.v1.${path}`, method?.request.encode(request).finish() ?? new Uint8Array(0));
    const lines = cluster.simulation.world.trace.lastLines().join('\n');
    changes.push(...Array.from(lines.matchAll(/user=admin root .* change=(\S+)/g), ([, change = '']) => change));
  };
  await call('LogService/DeleteRecords');
  for (const method of ['ResetOffsets', 'DeleteOffsets', 'DeleteGroup']) await call(`GroupService/${method}`);
  await call('ClusterService/SetLogLevel', { level: 1 });
  const expected = ['delete-records', 'reset-offsets', 'delete-offsets', 'delete-group', 'set-log-level'];
  expect([...new Set(changes)]).toEqual(expect.arrayContaining(expected));
});

test('the table of ACLs contains only methods that exist', () => {
  const names = methods.map(({ path }) => path.replace('odradek.v1.', ''));
  expect(Object.keys({ ...neededAcls, ...withSeveralAcls }).filter((name) => !names.includes(name))).toEqual([]);
});
