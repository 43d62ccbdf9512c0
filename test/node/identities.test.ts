import { expect, test } from 'vitest';
import type { Identity, NodeRole } from '../../src/base/identity.ts';
import { nodeId } from '../../src/base/ids.ts';
import { getServerInfoRequestCodec } from '../../src/wire/api/metadata.ts';
import { ClusterHarness } from './cluster-harness.ts';

const node = (id: number, ...roles: readonly NodeRole[]): Identity => ({ type: 'node', nodeId: nodeId(id), roles });

/** Starts voter 1 and broker 2, whose certificate has the given identity. */
function startWith(broker: Identity, caller: Identity = { type: 'admin', name: 'alice' }): ClusterHarness {
  const cluster = new ClusterHarness(1, 1, ['quorum', 'broker'], 1, { securityPath: 'certificates' });
  const identities: Readonly<Record<string, Identity>> = { n1: node(1, 'quorum', 'broker'), n2: broker, caller };
  cluster.simulation.network.identityOf = (machine) => identities[machine];
  return cluster;
}

test('a broker joins with its own certificate, and not with the certificate of another broker', async () => {
  const correctNode = startWith(node(2, 'broker'));
  await correctNode.run(10_000, () => correctNode.running[1]?.isServing === true);
  expect(correctNode.running[1]?.isServing).toBe(true);

  const impostor = startWith(node(3, 'broker'));
  await impostor.run(10_000);
  expect(impostor.running[0]?.isServing).toBe(true);
  expect(impostor.running[1]?.isServing).toBe(false);
});

test('an administrator can call the API, a client without a certificate cannot, and both cannot use the port for nodes', async () => {
  const method = 'odradek.v1.MetadataService/GetServerInfo';
  const request = getServerInfoRequestCodec.encode(undefined);
  const cluster = startWith(node(2, 'broker'));
  await cluster.run(3_000);
  expect((await cluster.callUnary(1, method, request)).ok).toBe(true);
  const peer = cluster.open(1, 'odradek.internal.v1.ControlService/Follow', 7181);
  await cluster.run(1_000, () => peer.status !== undefined);
  expect(peer.status?.name).toBe('permission-denied');

  const closed = startWith(node(2, 'broker'), { type: 'anonymous' });
  await closed.run(3_000);
  expect(await closed.callUnary(1, method, request)).toMatchObject({ problem: { name: 'unauthenticated' } });
});
