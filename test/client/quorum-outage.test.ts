/**
 * Clients of a cluster that has lost the majority of its voters.
 */
import { expect, test, vi } from 'vitest';
import type { OdradekError } from '../../src/client/errors.ts';
import { delay } from '../../src/ports/clock.ts';
import { normalLinkConditions } from '../../src/simulation/network/links.ts';
import { LogCluster } from '../node/log-cluster.ts';
import { ClientProcess } from './client-process.ts';

async function startOutage(seed: number) {
  const log = await new LogCluster(seed, [[1, 2, 3]]).start();
  const machine = new ClientProcess(log.cluster);
  const client = await machine.connect({ brokers: ['n1:7081'] });
  const producer = client.producer();
  await machine.run(() => producer.send('orders', { value: 'before' }));
  const stopped = log.cluster.nodes.slice(1);
  for (const node of stopped) node.crash();
  const warnings = () => machine.output.filter((line) => line.startsWith('warn'));
  return { log, machine, client, producer, stopped, warnings };
}

test('without a quorum, a producer warns once that its record waits, and reports when the record is written', async () => {
  const { machine, producer, stopped, warnings } = await startOutage(231);
  let offset: number | undefined;
  await machine.run(({ clock }) => {
    void producer.send('orders', { value: 'during' }).then((written) => (offset = written.offset));
    return delay(clock, 50_000);
  });
  expect(warnings()).toEqual(['warn: the producer cannot write to a partition and keeps trying']);
  for (const node of stopped) node.start();
  await machine.run(({ clock }) => delay(clock, 20_000));
  expect(offset).toBe(1);
  expect(machine.output).toContain('info: the producer can write to a partition again after an outage');
});

test('without a quorum, a new member of a group waits with a warning, and then reads', async () => {
  const { machine, client, stopped, warnings } = await startOutage(232);
  const consumer = client.consumer({ group: 'billing', topics: ['orders'] });
  let value: string | undefined;
  await machine.run(({ clock }) => {
    void consumer.next().then((record) => (value = String(record?.value)));
    return delay(clock, 50_000);
  });
  expect(warnings()).toEqual(['warn: a call to the cluster is failing; the client keeps trying']);
  for (const node of stopped) node.start();
  await machine.run(({ clock }) => delay(clock, 30_000));
  expect(value).toBe('before');
  await machine.run(() => client.close());
});

test('without a quorum, a change fails with the reason and a known outcome, also on a slow network', async () => {
  const { machine, client, log } = await startOutage(234);
  // The remaining node first notices that the quorum has no leader.
  await log.cluster.run(10_000);
  log.cluster.simulation.network.links.setConditions({ ...normalLinkConditions, delayMsMin: 30 });
  for (const timeoutMs of [2_000, 5_000, 9_000]) {
    const create = () => client.admin().topics.create('new', { timeoutMs });
    const failed = await machine.run(() => create().catch((error: unknown) => error as OdradekError));
    expect(failed).toMatchObject({ code: 'not-controller', mayHaveHappened: false });
  }
});

test('a member that cannot join its group in time fails with a retriable error, and names the option', async () => {
  const { machine, client } = await startOutage(233);
  const consumer = client.consumer({ group: 'billing', topics: ['orders'], outageMsMax: 20_000 });
  const failed = await machine.run(() => consumer.next().catch((error: unknown) => error as OdradekError));
  expect(failed).toMatchObject({
    retriable: true,
    mayHaveHappened: false,
    facts: { option: 'outageMsMax' },
    message: expect.stringContaining('the quorum has no leader') as string,
  });
  const create = () => client.admin().topics.create('new', { timeoutMs: 3_000 });
  const error = await machine.run(() => create().catch((problem: unknown) => problem as OdradekError));
  expect(error).toMatchObject({ facts: { option: 'timeoutMs' } });
});

/** Stops the whole cluster while a member of a group has no partitions. */
async function stopClusterOfIdleMember(seed: number) {
  const log = await new LogCluster(seed, [[1, 2, 3]]).start();
  const machine = new ClientProcess(log.cluster);
  const client = await machine.connect({ brokers: ['n1:7081'] });
  const options = { group: 'billing', topics: ['orders'] };
  const owner = client.consumer(options);
  const onAssigned = vi.fn();
  const idle = client.consumer({ ...options, outageMsMax: 20_000, onAssigned });
  await machine.run(() => owner.next({ timeoutMs: 10_000 }));
  await machine.run(() => idle.next({ timeoutMs: 10_000 }));
  expect(onAssigned).not.toHaveBeenCalled();
  for (const node of log.cluster.nodes) node.crash();
  await machine.run(() => owner.close());
  const restart = async (): Promise<void> => {
    for (const node of log.cluster.nodes) node.start();
    await machine.run(() => client.producer().send('orders', { value: 'after' }));
    await log.cluster.run(15_000);
  };
  const read = () => machine.run(() => idle.next({ timeoutMs: 50_000 }));
  return { cluster: log.cluster, machine, idle, restart, read };
}

test('a member without partitions reports the outage of its coordinator, and reads after the outage', async () => {
  const { restart, read } = await stopClusterOfIdleMember(235);
  await expect(read()).rejects.toMatchObject({
    retriable: true,
    facts: { group: 'billing', option: 'outageMsMax' },
    message: expect.stringContaining('the connection was refused') as string,
  });
  await restart();
  expect(String((await read())?.value)).toBe('after');
});

test('a member does not report an outage of its coordinator that ended before the next read', async () => {
  const { cluster, restart, read } = await stopClusterOfIdleMember(236);
  await cluster.run(50_000);
  await restart();
  expect(String((await read())?.value)).toBe('after');
});

test('a closed member does not report the outage of its coordinator', async () => {
  const { cluster, machine, idle, read } = await stopClusterOfIdleMember(237);
  await cluster.run(50_000);
  await machine.run(() => idle.close());
  expect(await read()).toBeUndefined();
});
