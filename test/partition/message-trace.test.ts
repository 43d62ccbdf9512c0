/**
 * Compares the messages of replication with recorded traces, which also show readers how replication works. Each change
 * of a message changes a file in `message-traces`. Update the files with `vitest -u` only if every changed line is
 * intended.
 */
import { expect, test } from 'vitest';
import { offset } from '../../src/base/positions.ts';
import { PartitionMessageTrace } from './message-trace.ts';
import { TestCluster, type TestClusterOptions } from './test-cluster.ts';

function recorded(options: TestClusterOptions): { cluster: TestCluster; conversation: PartitionMessageTrace } {
  const conversation = new PartitionMessageTrace();
  const cluster = TestCluster.settled({ ...options, observe: conversation.observe });
  conversation.skip();
  return { cluster, conversation };
}

test('a batch from a producer to a waiting consumer, as recorded', async () => {
  const { cluster, conversation } = recorded({ replicas: 3 });
  conversation.print('a consumer waits at the end, and a producer sends a batch');
  cluster.fetch(cluster.leader(), offset(0), { deadlineMs: 5000 });
  cluster.produce(cluster.leader(), 'hello');
  cluster.deliverAll();
  await expect(conversation.toString()).toMatchFileSnapshot('message-traces/batch.txt');
});

test('a former leader whose log diverged, as recorded', async () => {
  const { cluster, conversation } = recorded({ replicas: 3 });
  cluster.write('shared');
  cluster.isolate(1);
  cluster.produce(cluster.replica(1), 'lost', { deadlineMs: 100 });
  conversation.skip();
  conversation.print('replica 1 appended a batch that no other replica has; replica 2 is elected');
  cluster.moveLeader(2);
  conversation.print('replica 1 is reachable again');
  cluster.reconnectAll();
  cluster.run(1000);
  await expect(conversation.toString()).toMatchFileSnapshot('message-traces/log-repair.txt');
});

test('a follower that leaves the in-sync replicas and joins them again, as recorded', async () => {
  const { cluster, conversation } = recorded({ replicas: 2, inSyncMin: 1 });
  conversation.print('replica 2 is disconnected, and a batch waits for it');
  cluster.isolate(2);
  cluster.produce(cluster.leader(), 'waits');
  cluster.run(10_500, 500);
  conversation.print('replica 2 is reachable again');
  cluster.reconnectAll();
  cluster.run(1000, 500);
  await expect(conversation.toString()).toMatchFileSnapshot('message-traces/in-sync-replicas.txt');
});
