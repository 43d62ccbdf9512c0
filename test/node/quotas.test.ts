/**
 * Tests the quotas for bytes on two brokers. The clients call node 1, which leads partition 0. Node 2 leads partition 1.
 */
import { beforeEach, expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import type { Identity } from '../../src/base/identity.ts';
import { brokerId, nodeId, type TopicId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import { fetchRequestCodec, fetchResponseCodec, fetchStreamRequestCodec } from '../../src/wire/api/log.ts';
import { publishRequestCodec, publishResponseCodec } from '../../src/wire/api/records.ts';
import {
  setQuotaRequestCodec,
  setQuotaResponseCodec,
  updateAclsRequestCodec,
  updateAclsResponseCodec,
} from '../../src/wire/api/security.ts';
import { createTopicRequestCodec, createTopicResponseCodec } from '../../src/wire/api/topics.ts';
import { topicNamed } from '../api/admin-server.ts';
import { ClusterHarness } from './cluster-harness.ts';

const admin: Identity = { type: 'admin', name: 'root' };
const alice: Identity = { type: 'client', name: 'alice' };
const bob: Identity = { type: 'client', name: 'bob' };
/** With her quota, alice needs almost a minute for a record of this size. */
const largeBytes = 50_000;

let caller: Identity = admin;
let cluster: ClusterHarness;
let topicId: TopicId;

beforeEach(async () => {
  caller = admin;
  cluster = new ClusterHarness(1, 1, ['quorum', 'broker'], 1, { securityPath: 'certificates' });
  cluster.simulation.network.identityOf = (machine) =>
    machine === 'caller'
      ? caller
      : { type: 'node', nodeId: nodeId(Number(machine.slice(1))), roles: ['broker', 'quorum'] };
  await cluster.run(20_000, () => [0, 1].every((at) => cluster.running[at]?.isServing === true));
  const command = topicNamed('orders', { partitionCount: 2, assignments: [[brokerId(1)], [brokerId(2)]] });
  const createCodecs = [createTopicRequestCodec, createTopicResponseCodec] as const;
  const created = await cluster.call(1, 'TopicService/CreateTopic', createCodecs, { command, requestId: undefined });
  assert(created.topicId !== undefined, 'a created topic has an id');
  ({ topicId } = created);
  const added = ['alice', 'bob'].map(
    (user) => ({ user, permission: 'allow', operation: 'all', resource: 'topic', pattern: '*' }) as const,
  );
  await cluster.call(1, 'SecurityService/UpdateAcls', [updateAclsRequestCodec, updateAclsResponseCodec], {
    command: { type: 'update-acls', added, removed: [], validateOnly: false },
    requestId: undefined,
  });
  await setQuota(1024);
});

async function setQuota(bytesPerSecond: number): Promise<void> {
  caller = admin;
  const quota = { user: 'alice', produceBytesPerSecond: bytesPerSecond, fetchBytesPerSecond: bytesPerSecond };
  await cluster.call(1, 'SecurityService/SetQuota', [setQuotaRequestCodec, setQuotaResponseCodec], quota);
}

function recordOf(partition: number, bytes: number) {
  const record = { key: null, value: 'x'.repeat(bytes), headers: [], timestampMs: undefined };
  return { topic: 'orders', partition, records: [record] };
}

/** Returns the offset of the record, and the duration of the call. */
async function publish(user: Identity, partition: number, bytes: number) {
  caller = user;
  const { world } = cluster.simulation;
  const startedMs = world.nowMs;
  const codecs = [publishRequestCodec, publishResponseCodec] as const;
  const [published] = await cluster.call(1, 'RecordService/Publish', codecs, recordOf(partition, bytes));
  return { offset: published?.offset, tookMs: world.nowMs - startedMs };
}

/** Sends a large record of alice, and does not wait for the delayed response. */
async function publishAndCancel(partition: number): Promise<void> {
  caller = alice;
  const request = publishRequestCodec.encode(recordOf(partition, largeBytes));
  await cluster.callUnary(1, 'odradek.v1.RecordService/Publish', request, 500);
}

test('the quota of a user applies to every partition, even if another node leads the partition', async () => {
  for (const partition of [0, 1]) {
    const published = await publish(alice, partition, 3000);
    expect(published.offset).toBe(0);
    expect(published.tookMs).toBeGreaterThan(1500);
  }
});

test.each([0, 1])('a user that cancels its calls writes no more than its quota to partition %i', async (partition) => {
  for (let call = 1; call <= 3; call += 1) {
    await publishAndCancel(partition);
    await cluster.run(10_000);
  }
  expect((await publish(bob, partition, 1)).offset).toBe(1);
  await cluster.run(30_000);
  expect((await publish(alice, partition, 1)).offset).toBe(2);
});

test('a user need not wait for its old quota after an administrator has raised the quota', async () => {
  await publishAndCancel(0);
  await setQuota(1_000_000);
  expect((await publish(alice, 1, 1)).tookMs).toBeLessThan(500);
});

test('the quota of one user does not delay the records of other users', async () => {
  await publishAndCancel(0);
  expect((await publish(bob, 0, 1)).tookMs).toBeLessThan(500);
});

test('a user that is far above its quota gets no records from new calls until its rate is low enough', async () => {
  await publish(bob, 0, largeBytes);
  caller = alice;
  const partition = { topicId, partition: 0, from: offset(0), leaderEpoch: undefined, bytesMax: 1000 };
  const fetchedBytes = async (): Promise<number | undefined> => {
    const limits = { maxWaitMs: 0, bytesMin: 1, bytesMax: 1000, mayFollow: false };
    const request = fetchRequestCodec.encode({ ...limits, partitions: [partition] });
    const reply = await cluster.callUnary(1, 'odradek.v1.LogService/Fetch', request, 15_000);
    const results = reply.ok ? fetchResponseCodec.decode(reply.value) : undefined;
    return results?.ok === true ? results.value[0]?.ownedBatches?.length : undefined;
  };
  expect(await fetchedBytes()).toBeGreaterThan(largeBytes);
  expect(await fetchedBytes()).toBe(0);

  const fetches = cluster.open(1, 'odradek.v1.LogService/FetchStream');
  const subscribe = [{ ...partition, subscription: 1, mayFollow: false }];
  fetches.stream.send([fetchStreamRequestCodec.encode({ subscribe, unsubscribe: [] })]);
  await cluster.run(10_000);
  expect(fetches.messages).toHaveLength(0);
  await cluster.run(30_000, () => fetches.messages.length > 0);
  expect(fetches.messages[0]?.length).toBeGreaterThan(largeBytes);
});
