/**
 * Transactions whose leader or coordinator does not answer in time.
 */
import { expect, onTestFinished, test, vi } from 'vitest';
import { ClusterCalls } from '../../src/client/cluster-calls.ts';
import type { Consumer } from '../../src/client/consumer/consumer.ts';
import type { ConsumedRecord } from '../../src/client/consumer/record.ts';
import { OdradekError } from '../../src/client/errors.ts';
import type { Transaction } from '../../src/client/transaction.ts';
import { delay } from '../../src/ports/clock.ts';
import { LogCluster } from '../node/log-cluster.ts';
import { ClientProcess } from './client-process.ts';

/** Starts a client that has written one record to each of two partitions. Each partition has only one replica. */
async function startClient(seed: number) {
  const log = await new LogCluster(seed, [[1], [2]]).start();
  const machine = new ClientProcess(log.cluster);
  const client = await machine.connect({ brokers: ['n3:7081'] });
  const write = (partition: number, value: string, timeoutMs?: number): Promise<void> =>
    client.transaction((transaction) => transaction.send('orders', { partition, value }), { timeoutMs });
  for (const partition of [0, 1]) await machine.run(() => write(partition, 'before'));
  return { log, machine, client, write, network: log.cluster.simulation.network };
}

test('the outcome of a transaction is unknown if its leader crashes before the answer, and the partition has no other leader', async () => {
  const { log, machine, write, network } = await startClient(241);
  network.cut('n1', 'client');
  const failed = machine.run(async ({ clock }) => {
    const failure = write(0, 'unknown', 40_000).catch((error: unknown) => error);
    await delay(clock, 1_000);
    log.cluster.nodes[0]?.crash();
    return failure;
  });
  expect(await failed).toMatchObject({
    code: 'outcome-unknown',
    mayHaveHappened: true,
    message: expect.stringContaining('has no leader') as string,
  });
});

test('a transaction waits until the delayed batch of an earlier failed transaction is written', async () => {
  const { log, machine, client, write, network } = await startClient(242);
  const clogMs = 4_000;
  network.links.link('client', 'n1').clog(clogMs);
  const startMs = log.cluster.simulation.world.nowMs;
  const failure = await machine.run(() => write(0, 'first', 1_000).catch((error: unknown) => error));
  expect(failure).toMatchObject({ mayHaveHappened: true });
  await machine.run(() => write(1, 'second'));
  expect(log.cluster.simulation.world.nowMs - startMs).toBeGreaterThan(clogMs);
  expect(await log.recordTexts(1, 0)).toEqual(['before', 'first']);
  await machine.run(() => client.close());
});

test.each([
  ['time-over', true],
  ['topic-authorization-failed', true],
  ['end-offset-conflict', false],
] as const)('after an attempt with an unknown outcome, the error %s has mayHaveHappened=%s', async (code, expected) => {
  const { machine, client } = await startClient(243);
  const call = vi.spyOn(ClusterCalls.prototype, 'call');
  onTestFinished(() => call.mockRestore());
  call.mockRejectedValueOnce(new OdradekError({ code: 'outcome-unknown', message: 'first', mayHaveHappened: true }));
  call.mockRejectedValueOnce(new OdradekError({ code, message: 'second' }));
  const failure = await machine.run(() =>
    client
      .transaction((transaction) => {
        for (const partition of [0, 1]) transaction.send('orders', { value: 'both', partition });
      })
      .catch((error: unknown) => error),
  );
  expect(failure).toMatchObject({ mayHaveHappened: expected, message: expect.stringContaining('second') as string });
});

test('a transaction times out without effect while it waits for an earlier transaction with an unknown outcome', async () => {
  const { log, machine, write, network } = await startClient(244);
  const { world } = log.cluster.simulation;
  const clogMs = 6_000;
  network.links.link('client', 'n1').clog(clogMs);
  const startMs = world.nowMs;
  const failureOf = (partition: number, value: string) =>
    machine.run(() => write(partition, value, 1_000).catch((error: unknown) => error));
  expect(await failureOf(0, 'first')).toMatchObject({ mayHaveHappened: true });
  expect(await failureOf(1, 'second')).toMatchObject({ code: 'time-over', mayHaveHappened: false });
  expect(world.nowMs - startMs).toBeLessThan(3_000);
  await machine.run(() => write(1, 'third'));
  expect(world.nowMs - startMs, 'the third transaction still waits for the first').toBeGreaterThan(clogMs);
  expect(await log.recordTexts(2, 1)).toEqual(['before', 'third']);
});

test('after a timeout in the queue, the consumer restarts only when the earlier transaction has ended', async () => {
  const { log, machine, client, write, network } = await startClient(245);
  const { world } = log.cluster.simulation;
  const clogMs = 6_000;
  network.links.link('client', 'n1').clog(clogMs);
  const startMs = world.nowMs;
  const onFailed = vi.fn((settled: Promise<void>) => settled.then(() => world.nowMs - startMs));
  const consumer = { offsetsAfter: () => ({ onFailed }) } as unknown as Consumer;
  await machine.run(() => write(0, 'first', 1_000).catch(() => {}));
  const commit = (transaction: Transaction): void => transaction.commit(consumer, {} as ConsumedRecord);
  const failure = await machine.run(() =>
    client.transaction(commit, { timeoutMs: 1_000 }).catch((error: unknown) => error),
  );
  expect(failure).toMatchObject({ code: 'time-over', mayHaveHappened: false });
  expect(onFailed).toHaveBeenCalledOnce();
  const settledAfterMs = await machine.run(async () => (await onFailed.mock.results[0]?.value) as number);
  expect(settledAfterMs).toBeGreaterThan(clogMs);
});
