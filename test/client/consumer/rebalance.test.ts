/**
 * Tests how long a partition is not read after a member of its group has left, in virtual time.
 */
import { beforeAll, expect, test } from 'vitest';
import type { Consumer } from '../../../src/client/consumer/consumer.ts';
import { delay } from '../../../src/ports/clock.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import { Simulation } from '../../../src/simulation/simulation.ts';
import { connectClient, startThreeNodes } from '../../sim/three-nodes.ts';

const partitionCount = 12;
const memberCount = 4;
const sessionMs = 5_000;
/** Interval between two records of a partition. */
const writeEveryMs = 100;
const moveMsMax = 1_000;

interface Handled {
  readonly by: string;
  readonly atMs: number;
}

/** Records which member processes each partition, and the time between two records of the partition. */
class Watch {
  readonly simulation: Simulation;
  readonly consumers = new Map<string, Consumer>();
  readonly #latest = new Map<number, Handled>();
  /** Times between two records of partitions that moved to another member, and of partitions that stayed. */
  moved: number[] = [];
  stayed: number[] = [];
  /** Members whose session expired although they were running. */
  readonly lost: string[] = [];

  constructor(simulation: Simulation) {
    this.simulation = simulation;
  }

  onRecord(by: string, partition: number): void {
    const atMs = this.simulation.world.nowMs;
    const before = this.#latest.get(partition);
    this.#latest.set(partition, { by, atMs });
    if (before !== undefined) (before.by === by ? this.stayed : this.moved).push(atMs - before.atMs);
  }

  get owners(): readonly string[] {
    return [...this.#latest.values()].map(({ by }) => by);
  }

  /** Runs the simulation until `isOver` returns true, and returns the longest times without a record. */
  async during(isOver: () => boolean): Promise<{ readonly movedMs: number; readonly stayedMs: number }> {
    this.moved = [];
    this.stayed = [];
    const { world } = this.simulation;
    const end = await this.simulation.run({ untilMs: world.nowMs + 60_000, until: isOver });
    expect([end, world.problem]).toEqual(['condition-holds', undefined]);
    return { movedMs: Math.max(0, ...this.moved), stayedMs: Math.max(0, ...this.stayed) };
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.simulation.world.nowMs + ms;
    await this.during(() => this.simulation.world.nowMs >= endMs);
  }

  isShared(members: number): boolean {
    const shares = new Map<string, number>();
    for (const owner of this.owners) shares.set(owner, (shares.get(owner) ?? 0) + 1);
    return (
      this.owners.length === partitionCount &&
      shares.size === members &&
      Math.max(...shares.values()) <= Math.ceil(partitionCount / members)
    );
  }
}

async function write(ports: ProcessPorts): Promise<void> {
  const client = await connectClient(ports);
  const { topics } = client.admin();
  while (
    (await topics.create('orders', { partitions: partitionCount, ifNotExists: true }).catch(() => undefined)) ===
    undefined
  )
    await delay(ports.clock, 100);
  const producer = client.producer();
  for (;;) {
    for (let partition = 0; partition < partitionCount; partition += 1)
      void producer.send('orders', { value: 'x', partition });
    await delay(ports.clock, writeEveryMs);
  }
}

let watch: Watch;

beforeAll(async () => {
  const simulation = new Simulation({ seed: 1 });
  watch = new Watch(simulation);
  startThreeNodes(simulation);
  simulation.addProcess('writer', write).start();
  for (let number = 1; number <= memberCount; number += 1) {
    const name = `member${number}`;
    const boot = async (ports: ProcessPorts): Promise<void> => {
      const onLost = (): void => void watch.lost.push(name);
      const consumer = (await connectClient(ports)).consumer({ group: 'tills', topics: ['orders'], sessionMs, onLost });
      watch.consumers.set(name, consumer);
      await consumer.run(({ partition }) => watch.onRecord(name, partition));
    };
    simulation.addProcess(name, boot).start();
  }
  await watch.during(() => watch.isShared(memberCount));
});

test('other members get the partitions of a closed member within a second, and keep reading their own', async () => {
  watch.simulation.mustFindProcess('member1').run(() => void watch.consumers.get('member1')?.close());
  const { movedMs, stayedMs } = await watch.during(() => watch.isShared(memberCount - 1));
  expect(movedMs).toBeLessThan(moveMsMax);
  expect(stayedMs).toBeLessThan(moveMsMax / 2);
});

test('other members get the partitions of a crashed member a second after its session, and keep reading their own', async () => {
  watch.simulation.mustFindProcess('member2').crash();
  const { movedMs, stayedMs } = await watch.during(() => watch.isShared(memberCount - 2));
  expect(movedMs).toBeLessThan(sessionMs + moveMsMax);
  expect(stayedMs).toBeLessThan(moveMsMax / 2);
});

test('a new member soon gets its share, also when a revocation meets a heartbeat response', async () => {
  const { simulation } = watch;
  const shares = new Map<string, number>();
  const join = (name: string): void => {
    const boot = async (ports: ProcessPorts): Promise<void> => {
      const client = await connectClient(ports);
      await client.admin().topics.create('unread', { partitions: partitionCount, ifNotExists: true });
      const note = (more: number): void => void shares.set(name, (shares.get(name) ?? 0) + more);
      const listeners = {
        onAssigned: (all: readonly unknown[]) => note(all.length),
        // Longer than sending the next heartbeat, and shorter than waiting for its reply.
        onRevoked: (all: readonly unknown[]) => delay(ports.clock, 1).then(() => note(-all.length)),
      };
      await client.consumer({ group: 'idle', topics: ['unread'], sessionMs, ...listeners }).run(() => undefined);
    };
    simulation.addProcess(name, boot).start();
  };
  const untilEachHas = async (share: number): Promise<number> => {
    const startMs = simulation.world.nowMs;
    await watch.during(() => [...shares.values()].every((count) => count === share));
    return simulation.world.nowMs - startMs;
  };
  for (const name of ['idler1', 'idler2']) {
    shares.set(name, 0);
    join(name);
  }
  await untilEachHas(partitionCount / 2);
  shares.set('idler3', 0);
  join('idler3');
  expect(await untilEachHas(partitionCount / 3)).toBeLessThan(moveMsMax / 2);
});

test('members keep their partitions while no coordinator is reachable for two fifths of a session', async () => {
  const { network } = watch.simulation;
  const nodes = ['n1', 'n2', 'n3'];
  for (let turn = 0; turn < 10; turn += 1) {
    for (const node of nodes) {
      network.cut('member3', node);
      network.cut(node, 'member3');
    }
    await watch.pass((2 * sessionMs) / 5);
    network.healAmong(new Set(['member3', ...nodes]));
    // The interval between heartbeats is a little more than a second.
    await watch.pass(sessionMs + turn * 130);
  }
  expect(watch.lost).toEqual([]);
});

test('G2: a member that was paused for longer than its session takes no partitions from an old response', async () => {
  const simulation = new Simulation({ seed: 1 });
  const { world } = simulation;
  const pass = (ms: number) => simulation.run({ untilMs: world.nowMs + ms });
  startThreeNodes(simulation);
  const assignedAtMs = new Map<string, number>();
  const start = (name: string) => {
    const member = simulation.addProcess(name, async (ports) => {
      const client = await connectClient(ports);
      if (name === 'first') await client.admin().topics.create('orders', { partitions: 1 });
      const onAssigned = (): void => void assignedAtMs.set(name, assignedAtMs.get(name) ?? world.nowMs);
      await client.consumer({ group: name, topics: ['orders'], sessionMs, onAssigned }).run(() => undefined);
    });
    member.start();
    return member;
  };
  await pass(5_000);
  start('first');
  await pass(5_000);
  // Each member is paused at another moment of its start, so some members are waiting for their committed offsets.
  const members = Array.from({ length: 60 }, (_, at) => start(`member${at}`));
  for (const member of members) {
    await pass(3);
    member.pause();
  }
  await pass(2 * sessionMs);
  const resumedMs = world.nowMs;
  for (const member of members) member.resume();
  await pass(sessionMs);
  expect(world.problem).toBeUndefined();
  expect([...assignedAtMs.values()]).not.toContain(resumedMs);
  expect(assignedAtMs.size).toBe(members.length + 1);
});
