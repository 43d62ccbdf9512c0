/**
 * Measures consumer groups on three real brokers: commits per second, time of a coordinator failover with a thousand
 * groups, memory of the groups, time of a rebalance with fifty members, and the effect of a blocked consumer on another
 * consumer.
 *
 * Run: node --import tsx test/bench/consumer-groups.ts, or with ONLY=stalled
 */
import { setTimeout as delay } from 'node:timers/promises';
import { groupId, type GroupId, type TopicId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import type { Consumer } from '../../src/client/consumer/consumer.ts';
import { connect, type OdradekClient } from '../../src/index.ts';
import { partitionOfKey } from '../../src/record/key-hash.ts';
import {
  commitRequestCodec,
  commitResponseCodec,
  fetchOffsetsRequestCodec,
  fetchOffsetsResponseCodec,
  findCoordinatorRequestCodec,
  findCoordinatorResponseCodec,
} from '../../src/wire/api/group-members.ts';
import { LocalQuorum } from '../chaos/local-quorum.ts';
import { RecordPartitions } from '../chaos/record-partitions.ts';
import { residentBytes } from '../speed/process-usage.ts';
import { median } from './percentile.ts';
import { cycleThrough } from './cycle.ts';

const mebibyte = 1024 * 1024;
const topic = 'orders';
const partitionCount = 100;
const groupCount = 1_000;
const offsetsPerGroup = 10;
const groupsPartitions = 12;
const commitMs = 5_000;
const inFlight = 64;
const memberCount = 50;
const recordCount = 400_000;
const rounds = 5;
const fillMs = 1_000;
/** `ONLY=stalled` runs only the part with the blocked consumer. */
const only = process.env['ONLY'] ?? '';
const takeoverMsMax = 2_000;

/** All groups have the same coordinator, so that the new coordinator has to read all groups. */
const groups = Array.from({ length: groupCount * groupsPartitions * 2 }, (_, at) => groupId(`group-${at}`))
  .filter((name) => partitionOfKey(Buffer.from(name), groupsPartitions) === 0)
  .slice(0, groupCount);

async function commit(places: RecordPartitions, { at, topicId }: { at: number; topicId: TopicId }, number: number) {
  const place = { topicId, topic, leaderEpoch: undefined, note: '' };
  const answer = await places.call(cycleThrough(places.endpoints, at), {
    method: 'odradek.v1.GroupService/CommitOffsets',
    request: {
      group: cycleThrough(groups, at),
      member: undefined,
      offsets: Array.from({ length: offsetsPerGroup }, (_, partition) => {
        return { ...place, partition, offset: offset(number) };
      }),
    },
    requestCodec: commitRequestCodec,
    replyCodec: commitResponseCodec,
    deadlineMs: 10_000,
  });
  if (!answer.ok) throw new Error(`a commit was refused: ${answer.problem.message}`);
}

async function measureCommits(places: RecordPartitions, topicId: TopicId): Promise<void> {
  let next = 0;
  const worker = async (isOver: () => boolean): Promise<void> => {
    while (!isOver()) {
      next += 1;
      await commit(places, { at: next, topicId }, next);
    }
  };
  // Each group commits once.
  await Promise.all(Array.from({ length: inFlight }, () => worker(() => next >= groupCount)));
  const [before, startMs] = [next, performance.now()];
  await Promise.all(Array.from({ length: inFlight }, () => worker(() => performance.now() - startMs > commitMs)));
  const perSecond = ((next - before) * 1000) / (performance.now() - startMs);
  console.log(
    `commits: ${perSecond.toFixed(0)}/s of ${offsetsPerGroup} offsets each, ${inFlight} in flight, to one coordinator`,
  );
}

async function findCoordinator(places: RecordPartitions, group: GroupId, at: number): Promise<number | undefined> {
  const found = await places.call(cycleThrough(places.endpoints, at), {
    method: 'odradek.v1.GroupService/FindCoordinator',
    request: [group],
    requestCodec: findCoordinatorRequestCodec,
    replyCodec: findCoordinatorResponseCodec,
    deadlineMs: 500,
  });
  return found.ok ? found.value[0]?.brokerId : undefined;
}

async function countOffsets(places: RecordPartitions, group: GroupId, at: number): Promise<number | undefined> {
  const committed = await places.call(cycleThrough(places.endpoints, at), {
    method: 'odradek.v1.GroupService/FetchOffsets',
    request: { group, topics: [] },
    requestCodec: fetchOffsetsRequestCodec,
    replyCodec: fetchOffsetsResponseCodec,
    deadlineMs: 5_000,
  });
  return committed.ok ? committed.value.length : undefined;
}

/** Returns the time from the election of the new leader to the first response that needs all groups. */
async function measureTakeover(quorum: LocalQuorum, places: RecordPartitions): Promise<void> {
  const group = cycleThrough(groups, 0);
  const former = await quorum.until('the groups have a coordinator', () => findCoordinator(places, group, 0));
  const broker = quorum.members.find(({ process: each }) => Number(each.voterId) === former);
  if (broker === undefined) throw new Error(`no node is broker ${former}`);
  const others = places.endpoints.filter((endpoint) => endpoint !== broker.process.addresses.api);
  const rest = new RecordPartitions(others);
  const killedMs = performance.now();
  await broker.process.kill();
  await quorum.until('another broker is the coordinator', async () => {
    const leader = await findCoordinator(rest, group, 0);
    return leader === undefined || leader === former ? undefined : leader;
  });
  const electedMs = performance.now();
  const count = await quorum.until('the new coordinator answers', () => countOffsets(rest, group, 0));
  const answeredMs = performance.now();
  if (count !== offsetsPerGroup) throw new Error(`the new coordinator knows ${count} offsets of ${offsetsPerGroup}`);
  const tookMs = answeredMs - electedMs;
  console.log(
    `takeover of ${groups.length} groups, ${groups.length * offsetsPerGroup} offsets: ${tookMs.toFixed(0)} ms from the election to ` +
      `the first answer (goal: ${takeoverMsMax}), ${(answeredMs - killedMs).toFixed(0)} ms since the broker was killed`,
  );
  if (tookMs > takeoverMsMax) process.exitCode = 1;
  rest.close();
  broker.process.start();
}

async function measureRebalance(client: OdradekClient): Promise<void> {
  const owned = new Map<number, Set<number>>();
  const join = (number: number): Consumer => {
    const own = new Set<number>();
    owned.set(number, own);
    const consumer = client.consumer({
      group: 'many',
      topics: [topic],
      from: 'latest',
      onAssigned: (partitions) => partitions.forEach(({ partition }) => own.add(partition)),
      onRevoked: (partitions) => partitions.forEach(({ partition }) => own.delete(partition)),
    });
    void consumer.next().catch(() => undefined);
    return consumer;
  };
  const isShared = (members: number): boolean => {
    const counts = [...owned.values()].map(({ size }) => size);
    const least = Math.floor(partitionCount / members);
    return counts.every((count) => count >= least) && counts.reduce((sum, count) => sum + count, 0) === partitionCount;
  };
  const until = async (members: number): Promise<string> => {
    const startMs = performance.now();
    while (!isShared(members)) {
      if (performance.now() - startMs > 60_000) throw new Error(`${members} members did not finish their rebalance`);
      await delay(5);
    }
    return `${(performance.now() - startMs).toFixed(0)} ms`;
  };
  const consumers = Array.from({ length: memberCount }, (_, at) => join(at));
  const together = await until(memberCount);
  consumers.push(join(memberCount));
  const oneMore = await until(memberCount + 1);
  const leaving = consumers.shift();
  const closed = leaving?.close();
  owned.delete(0);
  const oneLess = await until(memberCount);
  console.log(
    `rebalance, ${partitionCount} partitions: ${memberCount} members that join at once ${together}, one more ${oneMore}, one that is closed ${oneLess}`,
  );
  await Promise.all([closed, ...consumers.map((consumer) => consumer.close())]);
}

/** Runs with and without the blocked consumer in turn, so that other load on the machine affects both equally. */
async function measureStalled(client: OdradekClient): Promise<void> {
  const producer = client.producer();
  const value = 'x'.repeat(100);
  await producer.sendMany(
    'read',
    Array.from({ length: recordCount }, () => ({ value })),
  );
  const readAll = async (): Promise<number> => {
    const startMs = performance.now();
    let count = 0;
    for await (const batch of client.consumer({ topics: ['read'], until: 'end' }).batches()) count += batch.length;
    return (count * 1000) / (performance.now() - startMs);
  };
  await readAll();
  const [baseline, filling, withStalled]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < rounds; round += 1) {
    baseline.push(await readAll());
    const stalled = client.consumer({ group: `stalled-${round}`, topics: ['read'] });
    // The blocked consumer never finishes its first record, but receives records until its buffer is full.
    await stalled.next();
    filling.push(await readAll());
    await delay(fillMs);
    withStalled.push(await readAll());
    await stalled.close();
  }
  const figure = (rates: readonly number[]): string => {
    const more = (median(rates) / median(baseline) - 1) * 100;
    return `${median(rates).toFixed(0)} records/s (${more.toFixed(0)} %)`;
  };
  console.log(
    `alone ${median(baseline).toFixed(0)} records/s; with a stalled consumer ${figure(withStalled)}, while the buffer of the stalled consumer fills ${figure(filling)}`,
  );
}

const quorum = await LocalQuorum.start(3, { roles: 'quorum,broker' });
try {
  const endpoints = quorum.members.map(({ process: each }) => each.addresses.api);
  const client = await connect({ brokers: endpoints, timeoutMs: 30_000 });
  const made = await quorum.until('topics are created on three brokers', async () => {
    const { topics } = client.admin();
    await topics.create('read', { partitions: 4, ifNotExists: true }).catch(() => undefined);
    return topics.create(topic, { partitions: partitionCount, ifNotExists: true }).catch(() => undefined);
  });
  const { topicId } = made;
  if (topicId === undefined) throw new Error('the topic has no id');
  const resident = (): string =>
    quorum.members.map(({ process: each }) => `${(residentBytes(each.pid) / mebibyte).toFixed(0)} MiB`).join(', ');
  const places = new RecordPartitions(endpoints);
  console.log(`resident before: ${resident()}`);
  // The first group of a cluster creates the topic that stores all groups.
  await quorum.until('a group has a coordinator', () => findCoordinator(places, cycleThrough(groups, 0), 0));
  const parts: Readonly<Record<string, () => Promise<void>>> = {
    async commits() {
      await measureCommits(places, topicId);
      console.log(`resident with ${groups.length} groups, ${groups.length * offsetsPerGroup} offsets: ${resident()}`);
    },
    takeover: () => measureTakeover(quorum, places),
    rebalance: () => measureRebalance(client),
    stalled: () => measureStalled(client),
  };
  for (const [name, measure] of Object.entries(parts))
    if (only === '' || only.split(',').includes(name)) await measure();
  places.close();
  await client.close({ timeoutMs: 1_000 });
} finally {
  await quorum.end({ keepData: false });
}
// Idle channels would delay the end of the process.
process.exit();
