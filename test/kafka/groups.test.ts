/**
 * Consumer groups of Kafka clients, request by request, and the same groups through the API of this project.
 */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { groupEpoch, groupId, memberId as toMemberId, topicId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import { partitionsOfAssignment } from '../../src/group/consumer-protocol.ts';
import * as groups from '../../src/kafka/messages/groups.ts';
import type { Decoded } from '../../src/kafka/schema.ts';
import type { Codec } from '../../src/ports/codec.ts';
import { callUnary } from '../../src/ports/unary.ts';
import { startCluster, type TestCluster } from '../../src/testing/index.ts';
import {
  deleteOffsetsRequestCodec,
  deleteOffsetsResponseCodec,
  getGroupRequestCodec,
  getGroupResponseCodec,
  listGroupsRequestCodec,
  listGroupsResponseCodec,
  resetRequestCodec,
  resetResponseCodec,
} from '../../src/wire/api/group-admin.ts';
import { commitRequestCodec, commitResponseCodec } from '../../src/wire/api/group-members.ts';
import type { PartitionSelector } from '../../src/wire/api/group-values.ts';
import { KafkaTestClient } from './kafka-client.ts';

let cluster: TestCluster;
let ordersId = topicId('0'.repeat(32));
const noId = ordersId;

beforeAll(async () => {
  cluster = await startCluster({ kafka: true });
  const client = await cluster.connect();
  await client.admin().topics.create('orders', { partitions: 2 });
  ordersId = (await client.admin().topics.get('orders')).topicId;
  await client.admin().cluster.setConfigs('cluster', { 'group.initial.rebalance.delay.ms': 0 });
  // The first request for a coordinator creates the internal topic.
  const kafka = await connect();
  await kafka.call(groups.findCoordinatorApi, 0, { key: 'any', coordinatorKeys: [] });
  const { groups: rows } = await untilLoaded(() =>
    kafka.call(groups.listGroupsApi, 0, { statesFilter: [], typesFilter: [] }),
  );
  expect(rows).toEqual([]);
});

/** Repeats a request while coordinators are loading their groups. */
async function untilLoaded<Reply extends { readonly errorCode: number }>(send: () => Promise<Reply>): Promise<Reply> {
  for (;;) {
    const reply = await send();
    if (![14, 15, 16].includes(reply.errorCode)) return reply;
  }
}

afterAll(() => cluster.close());

async function connect(): Promise<KafkaTestClient> {
  const { network } = await cluster.openMachine();
  const [endpoint = ''] = cluster.kafkaEndpoints;
  return new KafkaTestClient(network, endpoint);
}

async function callApi<Request, Reply>(
  method: string,
  request: Request,
  [requestCodec, replyCodec]: readonly [Codec<Request>, Codec<Reply>],
): Promise<Reply> {
  const { network } = await cluster.openMachine();
  const answer = await callUnary(network.channel(cluster.endpoints[0] ?? ''), {
    method: `odradek.v1.GroupService/${method}`,
    request: [requestCodec.encode(request)],
    options: { deadlineMs: 5_000, headers: {} },
  });
  if (!answer.ok) throw new Error(JSON.stringify(answer.problem));
  const reply = replyCodec.decode(answer.value);
  if (!reply.ok) throw new Error(JSON.stringify(reply.problem));
  return reply.value;
}

/** Version 0 and a list with the topic `orders`, as consumers write it. */
const ordersTopic = [0, 0, 0, 0, 0, 1, 0, 6, ...Buffer.from('orders')];
const noUserData = [255, 255, 255, 255];
const subscription = new Uint8Array([...ordersTopic, ...noUserData]);
/** Partitions 0 and 1. */
const assignment = new Uint8Array([...ordersTopic, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1, ...noUserData]);

type Joined = Decoded<(typeof groups.joinGroupApi)['response']>;

/** Joins as the only member, with a second request if the first response only contains the member id. */
async function join(client: KafkaTestClient, group: string, version = 9): Promise<Joined> {
  const request = {
    groupId: group,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription }],
  };
  const first = await client.call(groups.joinGroupApi, version, request);
  if (first.errorCode !== 79) return first;
  return client.call(groups.joinGroupApi, version, { ...request, memberId: first.memberId });
}

function sync(client: KafkaTestClient, group: string, { memberId, generationId }: Joined, version = 5) {
  const assignments = [{ memberId, assignment }];
  const protocol = { protocolType: 'consumer', protocolName: 'range' };
  return client.call(groups.syncGroupApi, version, {
    groupId: group,
    memberId,
    generationId,
    assignments,
    ...protocol,
  });
}

function commitRequest(
  group: string,
  { memberId, generationId }: Pick<Joined, 'memberId' | 'generationId'>,
  at: number,
) {
  const partitions = [{ partitionIndex: 0, committedOffset: at, committedMetadata: 'note' }];
  return {
    groupId: group,
    memberId,
    generationIdOrMemberEpoch: generationId,
    topics: [{ name: 'orders', topicId: ordersId, partitions }],
  };
}

const simpleConsumer = { memberId: '', generationId: -1 };

test.each([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])(
  'a member joins, commits and leaves with version %i of JoinGroup, and matching versions of the others',
  async (version) => {
    const client = await connect();
    const group = `versions-${version}`;
    const joined = await join(client, group, version);
    expect(joined).toMatchObject({ errorCode: 0, generationId: 1, protocolName: 'range', leader: joined.memberId });
    expect(joined.members).toMatchObject([{ memberId: joined.memberId, metadata: subscription }]);
    const upTo = (max: number): number => Math.min(version, max);
    expect(await sync(client, group, joined, upTo(5))).toMatchObject({ errorCode: 0, assignment });
    const { memberId, generationId } = joined;
    const heartbeat = { groupId: group, memberId, generationId };
    expect(await client.call(groups.heartbeatApi, upTo(4), heartbeat)).toMatchObject({ errorCode: 0 });
    const commitVersion = Math.max(2, version + 1);
    const committed = await client.call(groups.offsetCommitApi, commitVersion, commitRequest(group, joined, 7));
    expect(committed.topics).toMatchObject([{ partitions: [{ partitionIndex: 0, errorCode: 0 }] }]);

    const topics = [{ name: 'orders', topicId: ordersId, partitionIndexes: [0, 1] }];
    const fetchVersion = version + 1;
    const fetched = await client.call(groups.offsetFetchApi, fetchVersion, {
      groupId: group,
      topics,
      groups: [{ groupId: group, topics }],
    });
    const [row] = fetchVersion >= 8 ? (fetched.groups[0]?.topics ?? []) : fetched.topics;
    expect(row?.partitions).toMatchObject([
      { committedOffset: 7, metadata: 'note', errorCode: 0 },
      { committedOffset: -1, errorCode: 0 },
    ]);

    const leaving = { groupId: group, memberId, members: [{ memberId }] };
    expect(await client.call(groups.leaveGroupApi, upTo(5), leaving)).toMatchObject({ errorCode: 0 });
    expect(await client.call(groups.heartbeatApi, upTo(4), heartbeat)).toMatchObject({ errorCode: 25 });
  },
);

const coordinatorsByType = [
  [1, { errorCode: 0, nodeId: 1 }],
  [2, { errorCode: 42, nodeId: -1 }],
] as const;

test.each([0, 1, 2, 3, 4, 5])(
  'version %i of FindCoordinator returns the Kafka endpoint of the broker',
  async (version) => {
    const client = await connect();
    const reply = await client.call(groups.findCoordinatorApi, version, {
      key: 'any',
      coordinatorKeys: ['any', 'other'],
    });
    const [endpoint = ''] = cluster.kafkaEndpoints;
    const port = Number(endpoint.slice(endpoint.lastIndexOf(':') + 1));
    if (version < 4) expect(reply).toMatchObject({ errorCode: 0, nodeId: 1, port });
    else
      expect(reply.coordinators).toMatchObject([
        { key: 'any', errorCode: 0, nodeId: 1, port },
        { key: 'other', errorCode: 0, nodeId: 1, port },
      ]);
    for (const [keyType, expected] of version === 0 ? [] : coordinatorsByType) {
      const found = await client.call(groups.findCoordinatorApi, version, {
        key: 'x',
        keyType,
        coordinatorKeys: ['x'],
      });
      expect(version < 4 ? found : found.coordinators[0]).toMatchObject(expected);
    }
  },
);

test('a group of Kafka consumers is visible through GroupService, with members and assigned partitions', async () => {
  const client = await connect();
  const joined = await join(client, 'both');
  await sync(client, 'both', joined);
  const described = await callApi('GetGroup', groupId('both'), [getGroupRequestCodec, getGroupResponseCodec]);
  expect(described).toMatchObject({ state: 'stable', epoch: 1, protocolType: 'consumer', protocol: 'range' });
  expect(described.members).toMatchObject([
    {
      memberId: joined.memberId,
      clientId: 'test',
      topics: ['orders'],
      assigned: [{ topic: 'orders', partitions: [0, 1] }],
    },
  ]);
  expect(described.partitions).toMatchObject([{ memberId: joined.memberId }, { memberId: joined.memberId }]);
  const page = { size: 1000, token: '' };
  const listed = await callApi('ListGroups', { page, internalPartition: undefined }, [
    listGroupsRequestCodec,
    listGroupsResponseCodec,
  ]);
  expect(listed.groups).toContainEqual(
    expect.objectContaining({ group: 'both', protocolType: 'consumer', memberCount: 1 }),
  );
});

test('an offset that was committed through GroupService is visible to Kafka clients', async () => {
  const selected = {
    topicId: undefined,
    topic: 'orders',
    partition: 1,
    offset: offset(3),
    leaderEpoch: undefined,
    note: '',
  };
  const request = { group: groupId('other-api'), member: undefined, offsets: [selected] };
  await callApi('CommitOffsets', request, [commitRequestCodec, commitResponseCodec]);
  const client = await connect();
  const fetched = await client.call(groups.offsetFetchApi, 9, {
    groupId: '',
    topics: [],
    groups: [{ groupId: 'other-api', topics: null }],
  });
  expect(fetched.groups[0]?.topics).toMatchObject([
    { name: 'orders', partitions: [{ partitionIndex: 1, committedOffset: 3 }] },
  ]);
  const listed = await client.call(groups.listGroupsApi, 5, { statesFilter: ['empty'], typesFilter: ['classic'] });
  expect(listed.groups).toContainEqual(expect.objectContaining({ groupId: 'other-api', protocolType: '' }));
});

test('a classic member commits through GroupService only for partitions that exist', async () => {
  const admin = (await cluster.connect()).admin();
  await admin.topics.create('growing', { partitions: 1 });
  const client = await connect();
  const joined = await join(client, 'any-partition');
  await sync(client, 'any-partition', joined);
  const member = { memberId: toMemberId(joined.memberId), epoch: groupEpoch(joined.generationId), number: undefined };
  const place = { topicId: undefined, topic: 'growing', partition: 1 };
  const offsets = [{ ...place, offset: offset(3), leaderEpoch: undefined, note: '' }];
  const request = { group: groupId('any-partition'), member, offsets };
  const commit = () => callApi('CommitOffsets', request, [commitRequestCodec, commitResponseCodec]);
  await expect(commit()).rejects.toThrow(/unavailable.*a partition that this broker does not know/);

  await admin.topics.update('growing', { partitions: 2 });
  expect(await commit()).toMatchObject([{ partition: 1, problem: undefined }]);
});

test('a negative partition in the assignment of a classic member is ignored', () => {
  const bytes = new Uint8Array([...ordersTopic, 0, 0, 0, 2, 255, 255, 255, 255, 0, 0, 0, 0, ...noUserData]);
  expect(partitionsOfAssignment(bytes, () => ordersId)).toEqual(new Map([[ordersId, new Set([0])]]));
});

test('ResetOffsets and DeleteOffsets merge repeated selectors, and limit their number', async () => {
  const group = groupId('repeated');
  const byName: PartitionSelector = { topicId: undefined, topic: 'orders', partitions: [] };
  const repeated = [byName, byName, { topicId: ordersId, topic: '', partitions: [1, 1] }];
  const reset = (partitions: typeof repeated) => {
    const request = { group, partitions, to: { type: 'earliest' }, validateOnly: false, force: false } as const;
    return callApi('ResetOffsets', request, [resetRequestCodec, resetResponseCodec]);
  };
  const remove = (partitions: typeof repeated) =>
    callApi('DeleteOffsets', { group, partitions }, [deleteOffsetsRequestCodec, deleteOffsetsResponseCodec]);
  expect((await reset(repeated)).results).toMatchObject([{ partition: 0 }, { partition: 1 }]);
  expect(await remove([{ ...byName, partitions: [1, 1, 7] }])).toBe(1);
  expect(await remove(repeated)).toBe(1);

  const tooMany = Array.from({ length: 20_001 }, () => byName);
  await expect(reset(tooMany)).rejects.toThrow(/partitions has 20001 items/);
  await expect(remove(tooMany)).rejects.toThrow(/partitions has 20001 items/);
});

test('operators list, describe and delete groups, and cannot delete a group with members', async () => {
  const client = await connect();
  const joined = await join(client, 'admin');
  await sync(client, 'admin', joined);
  const listed = await client.call(groups.listGroupsApi, 5, { statesFilter: ['stable'], typesFilter: ['classic'] });
  expect(listed.groups).toContainEqual({
    groupId: 'admin',
    protocolType: 'consumer',
    groupState: 'Stable',
    groupType: 'classic',
  });
  const consumerType = await client.call(groups.listGroupsApi, 5, { statesFilter: [], typesFilter: ['consumer'] });
  expect(consumerType.groups.map((group) => group.groupId)).not.toContain('admin');

  const describe = (version: number, group: string) =>
    client.call(groups.describeGroupsApi, version, { groups: [group], includeAuthorizedOperations: true });
  expect((await describe(6, 'admin')).groups).toMatchObject([
    {
      errorCode: 0,
      groupState: 'Stable',
      protocolData: 'range',
      // The bits of READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS and ALTER_CONFIGS.
      authorizedOperations: 0b1101_0100_1000,
      members: [
        {
          memberId: joined.memberId,
          memberAssignment: assignment,
          clientHost: expect.stringMatching(/^\/\w/) as unknown,
        },
      ],
    },
  ]);
  expect((await describe(6, 'missing')).groups).toMatchObject([{ errorCode: 69, groupState: 'Dead' }]);
  expect((await describe(5, 'missing')).groups).toMatchObject([{ errorCode: 0, groupState: 'Dead' }]);

  const deletion = async () => (await client.call(groups.deleteGroupsApi, 2, { groupsNames: ['admin'] })).results;
  expect(await deletion()).toMatchObject([{ errorCode: 68 }]);
  const offsets = { groupId: 'admin', topics: [{ name: 'orders', partitions: [{ partitionIndex: 0 }] }] };
  expect(await client.call(groups.offsetDeleteApi, 0, offsets), 'a topic that the group reads').toMatchObject({
    errorCode: 0,
    topics: [{ partitions: [{ errorCode: 86 }] }],
  });
  const outside = await client.call(groups.offsetCommitApi, 8, commitRequest('admin', simpleConsumer, 1));
  expect(outside.topics[0]?.partitions, 'a client outside of the group').toMatchObject([{ errorCode: 25 }]);

  await client.call(groups.leaveGroupApi, 5, {
    groupId: 'admin',
    memberId: '',
    members: [{ memberId: joined.memberId }],
  });
  await client.call(groups.offsetCommitApi, 8, commitRequest('admin', simpleConsumer, 1));
  expect(await client.call(groups.offsetDeleteApi, 0, offsets)).toMatchObject({
    errorCode: 0,
    topics: [{ partitions: [{ errorCode: 0 }] }],
  });
  expect(await deletion()).toMatchObject([{ errorCode: 0 }]);
  expect(await deletion()).toMatchObject([{ errorCode: 69 }]);
});

test('a member with the consumer protocol reads offsets only with its current epoch', async () => {
  const client = await connect();
  const heartbeat = { groupId: 'reader', memberId: 'reader-1', memberEpoch: 0, rebalanceTimeoutMs: 10_000 };
  const joined = await client.call(groups.consumerGroupHeartbeatApi, 1, {
    ...heartbeat,
    subscribedTopicNames: ['orders'],
    topicPartitions: [],
  });
  expect(joined).toMatchObject({ errorCode: 0 });
  const read = async (member: { memberId?: string; memberEpoch?: number }) => {
    const asked = { groupId: 'reader', topics: null, ...member };
    return (await client.call(groups.offsetFetchApi, 9, { groupId: '', topics: [], groups: [asked] })).groups[0];
  };
  const { memberEpoch } = joined;
  expect(await read({ memberId: 'reader-1', memberEpoch })).toMatchObject({ errorCode: 0 });
  expect(await read({ memberId: 'reader-1', memberEpoch: memberEpoch + 1 })).toMatchObject({ errorCode: 113 });
  expect(await read({ memberId: 'reader-2', memberEpoch })).toMatchObject({ errorCode: 25 });
  expect(await read({}), 'an administrator').toMatchObject({ errorCode: 0 });
});

test('a request for many groups causes no warning of Node.js about too many listeners', async () => {
  const client = await connect();
  await client.call(groups.offsetCommitApi, 8, commitRequest('many-0', simpleConsumer, 1));
  const names = Array.from({ length: 30 }, (_, at) => `many-${at}`);
  const emitWarning = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => emitWarning.mockRestore());
  await client.call(groups.describeGroupsApi, 5, { groups: names, includeAuthorizedOperations: false });
  await client.call(groups.deleteGroupsApi, 2, { groupsNames: names });
  expect(emitWarning).not.toHaveBeenCalled();
});

test('a request that repeats a group gets its description and its offsets once', async () => {
  const client = await connect();
  await client.call(groups.offsetCommitApi, 8, commitRequest('repeated', simpleConsumer, 1));
  const names = ['repeated', 'repeated'];
  const described = await client.call(groups.describeGroupsApi, 5, {
    groups: names,
    includeAuthorizedOperations: false,
  });
  expect(described.groups).toMatchObject([{ groupId: 'repeated', groupState: 'Empty' }]);
  const fetched = await client.call(groups.offsetFetchApi, 9, {
    groupId: '',
    topics: [],
    groups: names.map((groupId) => ({ groupId, topics: null })),
  });
  expect(fetched.groups).toMatchObject([{ groupId: 'repeated', topics: [{ partitions: [{ committedOffset: 1 }] }] }]);
});

test('a consumer that assigns its partitions itself commits and reads offsets with any member id', async () => {
  const client = await connect();
  const consumer = { memberId: 'not-in-the-group', generationId: -1 };
  const committed = await client.call(groups.offsetCommitApi, 9, commitRequest('assigned', consumer, 4));
  expect(committed.topics[0]?.partitions).toMatchObject([{ errorCode: 0 }]);
  const asked = { groupId: 'assigned', memberId: consumer.memberId, memberEpoch: -1, topics: null };
  const fetched = await client.call(groups.offsetFetchApi, 9, { groupId: '', topics: [], groups: [asked] });
  expect(fetched.groups).toMatchObject([{ errorCode: 0, topics: [{ partitions: [{ committedOffset: 4 }] }] }]);
});

test('offsets can be deleted while the group has a member without a subscription', async () => {
  const client = await connect();
  await client.call(groups.offsetCommitApi, 9, commitRequest('no-topics', simpleConsumer, 1));
  const joined = await client.call(groups.joinGroupApi, 2, {
    groupId: 'no-topics',
    sessionTimeoutMs: 10_000,
    memberId: '',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: new Uint8Array([0, 0, 0, 0, 0, 0, ...noUserData]) }],
  });
  expect(joined).toMatchObject({ errorCode: 0 });
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0 }] }];
  expect(await client.call(groups.offsetDeleteApi, 0, { groupId: 'no-topics', topics })).toMatchObject({
    errorCode: 0,
    topics: [{ partitions: [{ errorCode: 0 }] }],
  });
});

test('a client reads the negative offset that it has committed', async () => {
  const client = await connect();
  for (const earliest of [-2, -1]) {
    const request = commitRequest('negative', simpleConsumer, earliest);
    const committed = await client.call(groups.offsetCommitApi, 9, request);
    expect(committed.topics[0]?.partitions).toMatchObject([{ errorCode: 0 }]);
    const asked = { groupId: 'negative', topics: null };
    const fetched = await client.call(groups.offsetFetchApi, 9, { groupId: '', topics: [], groups: [asked] });
    expect(fetched.groups[0]?.topics[0]?.partitions).toMatchObject([{ committedOffset: earliest, metadata: '' }]);
  }
});

test('a note that looks like a very large negative offset does not end the broker', async () => {
  const client = await connect();
  const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: 'Kafka offset -99999999999999999' }];
  const topics = [{ name: 'orders', topicId: noId, partitions }];
  await client.call(groups.offsetCommitApi, 9, { ...commitRequest('forged', simpleConsumer, 0), topics });
  const asked = { groupId: 'forged', topics: null };
  const fetched = await client.call(groups.offsetFetchApi, 9, { groupId: '', topics: [], groups: [asked] });
  expect(fetched.groups[0]?.topics[0]?.partitions).toMatchObject([{ committedOffset: Number.MIN_SAFE_INTEGER }]);
});

test('a commit has an error for each partition that cannot be committed', async () => {
  const client = await connect();
  const partition = (partitionIndex: number, committedMetadata = '') => ({
    partitionIndex,
    committedOffset: 1,
    committedMetadata,
  });
  const topics = [
    { name: 'orders', topicId: noId, partitions: [partition(0), partition(9), partition(1, 'x'.repeat(5_000))] },
    { name: 'missing', topicId: noId, partitions: [partition(0)] },
  ];
  const committed = await client.call(groups.offsetCommitApi, 8, { groupId: 'errors', memberId: '', topics });
  expect(committed.topics.map(({ partitions }) => partitions.map(({ errorCode }) => errorCode))).toEqual([
    [0, 3, 12],
    [3],
  ]);
});

test('invalid requests of members get the errors of Kafka', async () => {
  const client = await connect();
  const joined = await join(client, 'refused');
  const { memberId, generationId } = joined;
  const stale = { groupId: 'refused', memberId, generationId: generationId + 1 };
  expect(await client.call(groups.heartbeatApi, 4, stale)).toMatchObject({ errorCode: 22 });
  expect(await join(client, ''), 'a group without a name').toMatchObject({ errorCode: 24 });
  const joining = {
    groupId: 'refused',
    memberId: '',
    sessionTimeoutMs: 5_999,
    protocolType: 'consumer',
    protocols: [],
  };
  expect(await client.call(groups.joinGroupApi, 3, joining)).toMatchObject({ errorCode: 26 });
  const incompatible = { ...joining, sessionTimeoutMs: 10_000, protocols: [{ name: 'own', metadata: subscription }] };
  expect(await client.call(groups.joinGroupApi, 3, incompatible)).toMatchObject({ errorCode: 23 });
});

test('a member with the consumer protocol gets its partitions with heartbeats, and commits them', async () => {
  const client = await connect();
  const heartbeat = (memberEpoch: number, more = {}) =>
    client.call(groups.consumerGroupHeartbeatApi, 1, { groupId: 'modern', memberId: 'm1', memberEpoch, ...more });
  const joined = await heartbeat(0, {
    subscribedTopicNames: ['orders'],
    rebalanceTimeoutMs: 60_000,
    topicPartitions: [],
  });
  expect(joined).toMatchObject({
    errorCode: 0,
    memberId: 'm1',
    assignment: { topicPartitions: [{ topicId: ordersId, partitions: [0, 1] }] },
  });
  const { memberEpoch } = joined;
  expect(await heartbeat(memberEpoch)).toMatchObject({ errorCode: 0, memberEpoch });
  const member = { memberId: 'm1', generationId: memberEpoch };
  const committed = await client.call(groups.offsetCommitApi, 10, commitRequest('modern', member, 5));
  expect(committed.topics[0]?.partitions).toMatchObject([{ errorCode: 0 }]);

  const described = await client.call(groups.consumerGroupDescribeApi, 1, {
    groupIds: ['modern', 'missing'],
    includeAuthorizedOperations: false,
  });
  expect(described.groups).toMatchObject([
    {
      errorCode: 0,
      groupState: 'Stable',
      assignorName: 'uniform',
      members: [{ memberId: 'm1', subscribedTopicNames: ['orders'] }],
    },
    { errorCode: 69 },
  ]);
  expect(await join(client, 'modern'), 'G13: a classic member').toMatchObject({ errorCode: 23 });
  expect(await heartbeat(-1)).toMatchObject({ errorCode: 0 });
  expect(await heartbeat(memberEpoch)).toMatchObject({ errorCode: 25 });
  const empty = await client.call(groups.consumerGroupDescribeApi, 1, {
    groupIds: ['modern'],
    includeAuthorizedOperations: false,
  });
  expect(empty.groups, 'an empty group keeps its protocol').toMatchObject([{ errorCode: 0, groupState: 'Empty' }]);
  await join(client, 'modern');
  const joining = { subscribedTopicNames: ['orders'], rebalanceTimeoutMs: 60_000, topicPartitions: [] };
  expect(await heartbeat(0, joining)).toMatchObject({ errorCode: 69 });
});

test('the first member of a new cluster joins without an error while the coordinator loads', async () => {
  const fresh = await startCluster({ kafka: true });
  const { network } = await fresh.openMachine();
  const client = new KafkaTestClient(network, fresh.kafkaEndpoints[0] ?? '');
  await client.call(groups.findCoordinatorApi, 0, { key: 'first', coordinatorKeys: [] });
  expect(await join(client, 'first')).toMatchObject({ errorCode: 0, generationId: 1 });
  await fresh.close();
});

test('members with ids in Base64 share the partitions', async () => {
  const client = await connect();
  const join = (memberId: string) =>
    client.call(groups.consumerGroupHeartbeatApi, 1, {
      groupId: 'base64',
      memberEpoch: 0,
      memberId,
      subscribedTopicNames: ['orders'],
      rebalanceTimeoutMs: 60_000,
      topicPartitions: [],
    });
  expect(await join('rU+Ou4/UQ6qhsw==')).toMatchObject({ errorCode: 0, memberId: 'rU+Ou4/UQ6qhsw==' });
  expect(await join('s1+Ou4/UQ6qhsw==')).toMatchObject({ errorCode: 0, memberId: 's1+Ou4/UQ6qhsw==' });
  expect(await join('a member')).toMatchObject({ errorCode: 42 });
  const request = { groupIds: ['base64'], includeAuthorizedOperations: false };
  const { groups: rows } = await client.call(groups.consumerGroupDescribeApi, 1, request);
  const partitions = rows[0]?.members.map(({ targetAssignment }) => targetAssignment.topicPartitions[0]?.partitions);
  expect(partitions?.flat().sort()).toEqual([0, 1]);
  expect(partitions).toHaveLength(2);
});

test('a request of a member with the consumer protocol gets the error of Kafka if a field is missing or wrong', async () => {
  const client = await connect();
  const joining = { subscribedTopicNames: ['orders'], rebalanceTimeoutMs: 60_000, topicPartitions: [] };
  const request = { groupId: 'wrong', memberId: 'm1', memberEpoch: 0, ...joining };
  const invalid = [
    [42, { groupId: '' }],
    [42, { memberId: '' }],
    [42, { instanceId: '' }],
    [42, { rebalanceTimeoutMs: -1 }],
    [42, { topicPartitions: null }],
    [42, { subscribedTopicNames: null }],
    [42, { memberEpoch: -2 }],
    [42, { memberEpoch: -3 }],
    [69, { memberEpoch: -1 }],
    [112, { serverAssignor: 'sticky' }],
  ] as const;
  for (const [errorCode, wrong] of invalid)
    expect(
      await client.call(groups.consumerGroupHeartbeatApi, 1, { ...request, ...wrong }),
      JSON.stringify(wrong),
    ).toMatchObject({ errorCode });
  expect(await client.call(groups.consumerGroupHeartbeatApi, 1, request)).toMatchObject({ errorCode: 0 });
});

test('configs of the cluster set the heartbeat interval and the session timeout of the consumer protocol', async () => {
  const client = await connect();
  const { cluster: settings } = (await cluster.connect()).admin();
  const configs = { 'group.consumer.heartbeat.interval.ms': 1_000, 'group.consumer.session.timeout.ms': 4_000 };
  await settings.setConfigs('cluster', configs);
  const join = () =>
    client.call(groups.consumerGroupHeartbeatApi, 1, {
      groupId: 'configured',
      memberId: 'm1',
      memberEpoch: 0,
      subscribedTopicNames: ['orders'],
      rebalanceTimeoutMs: 60_000,
      topicPartitions: [],
    });
  expect(await join(), 'one fifth of the session timeout').toMatchObject({ heartbeatIntervalMs: 800 });
  await settings.setConfigs('cluster', { 'group.consumer.session.timeout.ms': 45_000 });
  expect(await join()).toMatchObject({ heartbeatIntervalMs: 1_000 });
});

test('a member with the consumer protocol can subscribe with a regular expression', async () => {
  const client = await connect();
  const heartbeat = (memberEpoch: number, more = {}) =>
    client.call(groups.consumerGroupHeartbeatApi, 1, { groupId: 'regex', memberId: 'm1', memberEpoch, ...more });
  const newMember = { rebalanceTimeoutMs: 60_000, topicPartitions: [] };
  expect(await heartbeat(0, { ...newMember, subscribedTopicRegex: 'ord(er' })).toMatchObject({
    errorCode: 128,
    errorMessage: 'the regular expression contains ( without )',
  });
  const joined = await heartbeat(0, { ...newMember, subscribedTopicRegex: '^ord(er|re)s$' });
  const assignment = { topicPartitions: [{ topicId: ordersId, partitions: [0, 1] }] };
  expect(joined).toMatchObject({ errorCode: 0, assignment });
  const request = { groupIds: ['regex'], includeAuthorizedOperations: true };
  const { groups: rows } = await client.call(groups.consumerGroupDescribeApi, 1, request);
  expect(rows, 'read, delete, describe, and describe and change configs').toMatchObject([
    { authorizedOperations: 0b1101_0100_1000 },
  ]);
  expect(rows[0]?.members).toMatchObject([{ subscribedTopicNames: [], subscribedTopicRegex: '^ord(er|re)s$' }]);
  const changed = await heartbeat(joined.memberEpoch, { subscribedTopicNames: ['missing'] });
  expect(changed).toMatchObject({ errorCode: 0, assignment });
  expect(await heartbeat(changed.memberEpoch, { subscribedTopicRegex: '' })).toMatchObject({
    errorCode: 0,
    assignment: { topicPartitions: [] },
  });
});

test('config group.initial.rebalance.delay.ms applies to the next empty group', async () => {
  const { cluster: settings } = (await cluster.connect()).admin();
  const delayed = await connect();
  await settings.setConfigs('cluster', { 'group.initial.rebalance.delay.ms': 60_000 });
  let hasJoined = false;
  const joining = join(delayed, 'delayed', 3).then(
    () => (hasJoined = true),
    () => undefined,
  );
  // The broker answers this request after it has received the other one.
  await (await connect()).call(groups.listGroupsApi, 0, { statesFilter: [], typesFilter: [] });
  await settings.setConfigs('cluster', { 'group.initial.rebalance.delay.ms': 0 });
  expect(await join(await connect(), 'at once', 3)).toMatchObject({ errorCode: 0 });
  expect(hasJoined).toBe(false);
  delayed.close();
  await joining;
});
