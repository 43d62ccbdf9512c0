/**
 * Clients of a cluster in which one voter has restarted with an empty data folder, and has no metadata.
 */
import { expect, test } from 'vitest';
import { createContext } from '../../src/client/client.ts';
import { LogCluster } from '../node/log-cluster.ts';
import { ClientProcess } from './client-process.ts';

async function startWithEmptyNode(seed: number): Promise<ClientProcess> {
  const { cluster } = await new LogCluster(seed, [[1, 2, 3]]).start();
  const node = cluster.nodes[2];
  node?.powerCut();
  await cluster.run(5_000);
  node?.disk.replace();
  node?.stores.replace();
  node?.start();
  await cluster.run(15_000);
  expect(cluster.voters[2]?.metadata?.image.revision).toBe(0);
  return new ClientProcess(cluster);
}

test('a new client skips a node without metadata', async () => {
  const machine = await startWithEmptyNode(241);
  // Each client starts with a random node.
  for (let count = 0; count < 10; count += 1) {
    const client = await machine.connect();
    await machine.run(() => client.close());
  }
  expect(machine.output.filter((line) => line.startsWith('warn'))).toEqual([]);
});

test('a node without metadata does not tell a command that a topic is missing', async () => {
  const machine = await startWithEmptyNode(242);
  const find = (brokers: string[]) =>
    machine.run((ports) => {
      const { caller, metadata } = createContext(ports, { brokers, commandTimeoutMs: 10_000, onOldMetadata() {} });
      return metadata.findTopic('orders', caller.deadline({}, 'find the topic'));
    });
  await expect(find(['n3:7081'])).rejects.toMatchObject({ retriable: true });
  expect(await find(['n3:7081', 'n1:7081', 'n2:7081'])).toMatchObject({ name: 'orders' });
});
