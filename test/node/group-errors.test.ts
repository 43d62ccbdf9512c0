/**
 * Tests the errors of invalid requests for consumer groups.
 */
import { beforeAll, expect, test } from 'vitest';
import { createTopicResponseCodec, createTopicRequestCodec } from '../../src/wire/api/topics.ts';
import { odradek } from '../../src/wire/generated/messages.js';
import { topicNamed } from '../api/admin-server.ts';
import { ClusterHarness } from './cluster-harness.ts';

const { CommitOffsetsRequest, CommitOffsetsResponse, GroupHeartbeatRequest } = odradek.v1;
const cluster = new ClusterHarness(1, 1, ['quorum', 'broker']);
const group = 'billing';

async function beat(asked: odradek.v1.GroupHeartbeatRequest.$Properties): Promise<string> {
  const request = GroupHeartbeatRequest.encode({ group, ...asked }).finish();
  const answer = await cluster.callUnary(1, 'odradek.v1.GroupService/GroupHeartbeat', request);
  return answer.ok ? 'ok' : `${answer.problem.name}: ${answer.problem.message}`;
}

async function commit(asked: odradek.v1.CommitOffsetsRequest.$Properties): Promise<string> {
  const offsets = [{ topic: 'orders', offset: 1 }];
  const request = CommitOffsetsRequest.encode({ group, offsets, ...asked }).finish();
  const answer = await cluster.callUnary(1, 'odradek.v1.GroupService/CommitOffsets', request);
  if (!answer.ok) return `${answer.problem.name}: ${answer.problem.message}`;
  const [result] = CommitOffsetsResponse.decode(answer.value).results;
  return result?.message === '' ? 'ok' : `${result?.error}: ${result?.message}`;
}

beforeAll(async () => {
  await cluster.run(20_000, () => cluster.running[0]?.isServing === true);
  const command = topicNamed('orders', { partitionCount: 2, replicationFactor: 1 });
  await cluster.call(1, 'TopicService/CreateTopic', [createTopicRequestCodec, createTopicResponseCodec], {
    command,
    requestId: undefined,
  });
  const member = { topics: ['orders'] };
  expect(await beat({ memberId: 'first', member })).toBe('ok');
  expect(await beat({ memberId: 'second', member })).toBe('ok');
});

const words = (count: number): string[] => Array.from({ length: count }, (_, at) => `topic-${at}`);

test.each<[string, odradek.v1.GroupHeartbeatRequest.$Properties, string]>([
  [
    'an unknown member',
    { memberId: 'stranger', memberEpoch: 1 },
    'failed-precondition: group "billing" has no member stranger: the member sent no heartbeat within its session timeout, released a partition too late, or was removed; join again with member_epoch 0',
  ],
  [
    'an epoch that was never given',
    { memberId: 'first', memberEpoch: 99 },
    'failed-precondition: the request has member epoch 99, but the current epoch of this member in group "billing" is 1; join again with member_epoch 0',
  ],
  [
    'a member without information about itself',
    { memberId: 'third' },
    'invalid-argument: member is missing; a request to join the group must contain this field',
  ],
  [
    'no topics',
    { memberId: 'third', member: {} },
    'invalid-argument: member.topics must contain at least one topic or pattern',
  ],
  [
    'too many topics',
    { memberId: 'third', member: { topics: words(1_001) } },
    'resource-exhausted: group "billing" would exceed the limit topicsPerMemberMax, which is 1000; send a smaller request',
  ],
  [
    'a session too short',
    { memberId: 'third', member: { topics: ['orders'], sessionMs: 1 } },
    'invalid-argument: member.session_ms must be between 3000 and 1800000',
  ],
  [
    'no group',
    {
      group: '',
      memberId: 'third',
      member: { topics: ['orders'] },
    },
    'invalid-argument: odradek.v1.GroupService/GroupHeartbeat received an invalid request: group is "", but must be a group name: 1 to 255 characters, without control characters; correct the field group',
  ],
  [
    'a name that is too long',
    { group: 'g'.repeat(256), memberId: 'third', member: { topics: ['orders'] } },
    `invalid-argument: odradek.v1.GroupService/GroupHeartbeat received an invalid request: group is "${'g'.repeat(64)}", but must be a group name: 1 to 255 characters, without control characters; correct the field group`,
  ],
  [
    'a member id with a space',
    { memberId: 'a b', member: { topics: ['orders'] } },
    'invalid-argument: odradek.v1.GroupService/GroupHeartbeat received an invalid request: member_id is "a b", but must be a member id: 1 to 64 visible ASCII characters, without spaces; correct the field member_id',
  ],
])('a heartbeat with %s', async (_, request, message) => {
  expect(await beat(request)).toBe(message);
});

test.each<[string, odradek.v1.CommitOffsetsRequest.$Properties, string]>([
  [
    'by an unknown member',
    { memberId: 'stranger', memberEpoch: 1 },
    'failed-precondition: group "billing" has no member stranger: the member sent no heartbeat within its session timeout, released a partition too late, or was removed; join again with member_epoch 0',
  ],
  [
    'of an epoch that was never given',
    { memberId: 'first', memberEpoch: 99 },
    'failed-precondition: the request has member epoch 99, but the current epoch of this member in group "billing" is 1; join again with member_epoch 0',
  ],
  [
    'for a partition of another member',
    { memberId: 'second', memberEpoch: 1 },
    '113: partition 0 is no longer assigned to this member; send a heartbeat to get its current partitions',
  ],
  [
    'by a client outside of a group with members',
    {},
    'failed-precondition: group "billing" has 2 members; stop all members first, or call ResetOffsets with force=true',
  ],
  [
    'of a partition that is not there',
    { group: 'other', offsets: [{ topic: 'orders', partition: 7, offset: 1 }] },
    'not-found: topic orders has no partition 7; GetTopic returns its partitions',
  ],
  [
    'of a topic that is not there',
    { group: 'other', offsets: [{ topic: 'none', offset: 1 }] },
    'not-found: topic "none" does not exist; ListTopics lists all topics, and CreateTopic creates a topic',
  ],
  [
    'of nothing',
    { offsets: [] },
    'invalid-argument: odradek.v1.GroupService/CommitOffsets received an invalid request: offsets has 0 items, but must have 1 to 1000 items; correct the field offsets',
  ],
  [
    'below 0',
    { group: 'other', offsets: [{ topic: 'orders', offset: -1 }] },
    'invalid-argument: odradek.v1.GroupService/CommitOffsets received an invalid request: offsets[0].offset is -1, but must be an offset; correct the field offsets[0].offset',
  ],
  [
    'with a long note',
    { group: 'other', offsets: [{ topic: 'orders', offset: 1, note: 'n'.repeat(5_000) }] },
    'resource-exhausted: group "other" would exceed the limit noteLengthMax, which is 4096; send a smaller request',
  ],
])('a commit %s', async (_, request, message) => {
  expect(await commit(request)).toBe(message);
});
