/**
 * Sends invalid values in every field of the requests for consumer groups. The coordinator must respond to every
 * invalid request and continue.
 */
import { expect, test } from 'vitest';
import { groupEpoch, groupId, memberId } from '../../src/base/ids.ts';
import { heartbeatRequestCodec, heartbeatResponseCodec } from '../../src/wire/api/group-members.ts';
import { createTopicResponseCodec, createTopicRequestCodec } from '../../src/wire/api/topics.ts';
import { topicNamed } from '../api/admin-server.ts';
import { invalidMessages, invalidRequests, publicMethods } from './invalid-requests.ts';
import { ClusterHarness } from './cluster-harness.ts';

const sound: Readonly<Record<string, object>> = {
  GroupHeartbeat: { group: 'billing', memberId: 'm1', member: { topics: ['orders'] } },
  LeaveGroup: { group: 'billing', memberId: 'm2' },
  CommitOffsets: { group: 'billing', memberId: 'm1', memberEpoch: 1, offsets: [{ topic: 'orders', offset: 1 }] },
  ResetOffsets: { group: 'other', partitions: [{ topic: 'orders' }], earliest: true },
  DeleteOffsets: { group: 'other', partitions: [{ topic: 'orders' }] },
  DeleteGroup: { group: 'another' },
};

test('a coordinator survives every invalid value of every field, and rejects it with an explanation', async () => {
  const cluster = new ClusterHarness(1, 1, ['quorum', 'broker']);
  await cluster.run(20_000, () => cluster.running[0]?.isServing === true);
  const codecs = [createTopicRequestCodec, createTopicResponseCodec] as const;
  const command = topicNamed('orders', { partitionCount: 2, replicationFactor: 1 });
  await cluster.call(1, 'TopicService/CreateTopic', codecs, { command, requestId: undefined });

  let refusals = 0;
  for (const { path, request, isStreaming } of publicMethods()) {
    const [service, method = ''] = path.split('/');
    if (service !== 'odradek.v1.GroupService' || isStreaming) continue;
    const right = request.encode(sound[method] ?? { group: 'billing' }).finish();
    for (const { what, suffix } of [...invalidRequests(request), ...invalidMessages]) {
      const answer = await cluster.callUnary(1, path, Buffer.concat([right, suffix]));
      if (answer.ok) continue;
      refusals += 1;
      const { name, message } = answer.problem;
      expect(['internal', 'unknown', 'deadline-exceeded'], `${path} ${what}: ${message}`).not.toContain(name);
    }
  }
  expect(refusals).toBeGreaterThan(100);
  // The session of the member has expired, so the member joins again.
  const joined = await cluster.call(1, 'GroupService/GroupHeartbeat', [heartbeatRequestCodec, heartbeatResponseCodec], {
    group: groupId('billing'),
    memberId: memberId('m1'),
    epoch: groupEpoch(0),
    member: {
      topics: ['orders'],
      instanceId: undefined,
      sessionMs: 10_000,
      revocationMs: 1000,
      assignor: undefined,
    },
    owned: [],
    waitMs: 0,
  });
  expect(joined.assigned[0]?.partitions).toEqual([0, 1]);
});
