/**
 * Tests requests of users that a node forwards to another node.
 */
import { expect, test } from 'vitest';
import type { Identity } from '../../src/base/identity.ts';
import { brokerId, nodeId } from '../../src/base/ids.ts';
import { logIndex } from '../../src/base/positions.ts';
import {
  drainBrokerRequestCodec,
  drainBrokerResponseCodec,
  getHealthRequestCodec,
  getHealthResponseCodec,
} from '../../src/wire/api/cluster.ts';
import { logDirsRequestCodec, logDirsResponseCodec } from '../../src/wire/api/node-admin.ts';
import { metadataRecordsRequestCodec } from '../../src/wire/api/metadata-records.ts';
import { updateAclsRequestCodec, updateAclsResponseCodec } from '../../src/wire/api/security.ts';
import { createTopicRequestCodec, createTopicResponseCodec } from '../../src/wire/api/topics.ts';
import { topicNamed } from '../api/admin-server.ts';
import { ClusterHarness } from './cluster-harness.ts';

const codecsOfAcls = [updateAclsRequestCodec, updateAclsResponseCodec] as const;

test('a stream through a node without a vote ends after the ACL of its client is deleted', async () => {
  let caller: Identity = { type: 'admin', name: 'root' };
  const cluster = new ClusterHarness(1, 1, ['quorum', 'broker'], 1, { securityPath: 'certificates' });
  cluster.simulation.network.identityOf = (machine) =>
    machine === 'caller'
      ? caller
      : { type: 'node', nodeId: nodeId(Number(machine.slice(1))), roles: ['broker', 'quorum'] };
  await cluster.run(20_000, () => [0, 1].every((at) => cluster.running[at]?.isServing === true));
  const changeAcl = (change: 'added' | 'removed', pattern: string) => {
    const resource = pattern === '*' ? 'cluster' : 'topic';
    const acl = { user: 'alice', permission: 'allow', operation: 'describe', resource, pattern } as const;
    caller = { type: 'admin', name: 'root' };
    const command = { type: 'update-acls', added: [], removed: [], validateOnly: false, [change]: [acl] } as const;
    return cluster.call(1, 'SecurityService/UpdateAcls', codecsOfAcls, { command, requestId: undefined });
  };
  await changeAcl('added', '*');
  await cluster.run(1_000);

  caller = { type: 'client', name: 'alice' };
  const records = cluster.open(2, 'odradek.v1.QuorumService/GetMetadataRecords');
  records.stream.send([metadataRecordsRequestCodec.encode({ fromIndex: logIndex(0), limit: 0, follow: true })]);
  records.stream.end();
  await cluster.run(1_000);
  expect(records.messages.length).toBeGreaterThan(0);
  expect(records.status).toBeUndefined();
  await changeAcl('removed', '*');
  await cluster.run(1_000);
  const { length } = records.messages;
  await changeAcl('added', 'orders');
  await cluster.run(1_000, () => records.status !== undefined);
  expect(records.status?.name).toBe('permission-denied');
  expect(records.messages).toHaveLength(length);
});

test('the log directories and the health of other brokers do not contain the names of hidden topics', async () => {
  let caller: Identity = { type: 'admin', name: 'root' };
  const cluster = new ClusterHarness(1, 1, ['quorum', 'broker'], 1, { securityPath: 'certificates' });
  cluster.simulation.network.identityOf = (machine) =>
    machine === 'caller'
      ? caller
      : { type: 'node', nodeId: nodeId(Number(machine.slice(1))), roles: ['broker', 'quorum'] };
  await cluster.run(20_000, () => [0, 1].every((at) => cluster.running[at]?.isServing === true));
  for (const name of ['orders', 'secret'])
    await cluster.call(1, 'TopicService/CreateTopic', [createTopicRequestCodec, createTopicResponseCodec], {
      command: topicNamed(name, { partitionCount: 1, replicationFactor: 2 }),
      requestId: undefined,
    });
  const acl = { user: 'alice', permission: 'allow', operation: 'describe' } as const;
  const added = [
    { ...acl, resource: 'cluster', pattern: '*' },
    { ...acl, resource: 'topic', pattern: 'orders' },
  ] as const;
  await cluster.call(1, 'SecurityService/UpdateAcls', codecsOfAcls, {
    command: { type: 'update-acls', added, removed: [], validateOnly: false },
    requestId: undefined,
  });
  await cluster.call(1, 'ClusterService/DrainBroker', [drainBrokerRequestCodec, drainBrokerResponseCodec], {
    command: { type: 'set-broker-draining', brokerId: brokerId(2), isDraining: true, validateOnly: false },
    requestId: undefined,
  });
  await cluster.run(1_000);

  caller = { type: 'client', name: 'alice' };
  const logDirsOf = async (topic: string) => {
    const request = { brokerId: undefined, topic, omitLogs: false };
    const codecs = [logDirsRequestCodec, logDirsResponseCodec] as const;
    return (await cluster.call(1, 'ClusterService/DescribeLogDirs', codecs, request)).flatMap(({ logDirs }) => logDirs);
  };
  expect
    .soft((await logDirsOf('')).flatMap(({ logs }) => logs.map(({ topic }) => topic)))
    .toEqual(['orders', 'orders']);
  expect.soft(await logDirsOf('secret')).toEqual(await logDirsOf('missing'));
  const codecs = [getHealthRequestCodec, getHealthResponseCodec] as const;
  const { findings } = await cluster.call(1, 'ClusterService/GetHealth', codecs, {});
  const blocked = findings.find(({ code }) => code === 'DRAIN_BLOCKED');
  expect(blocked?.subjects).toHaveLength(2);
  expect(blocked?.subjects).toContain('orders-0');
  expect(JSON.stringify(findings)).not.toContain('secret');
});
