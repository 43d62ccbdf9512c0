/**
 * Tests requests of users that a node forwards to another node.
 */
import { expect, test } from 'vitest';
import type { Identity } from '../../src/base/identity.ts';
import { nodeId } from '../../src/base/ids.ts';
import { logIndex } from '../../src/base/positions.ts';
import { metadataRecordsRequestCodec } from '../../src/wire/api/metadata-records.ts';
import { updateAclsRequestCodec, updateAclsResponseCodec } from '../../src/wire/api/security.ts';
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
