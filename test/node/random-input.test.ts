/**
 * Sends well-formed messages with impossible values to every method of a cluster. No message may crash a node.
 *
 * The sender uses the identity of another node, so that its messages reach the cores. invalid-requests.test.ts tests
 * invalid protobuf messages.
 */
import { beforeAll, expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { leaderEpoch as epochOfNumber, offset } from '../../src/base/positions.ts';
import { BatchHeader } from '../../src/record/header.ts';
import { uniqueIdToBytes } from '../../src/wire/fields.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import * as fc from '../properties.ts';
import { descriptors, methodsOf, type PublicMethod } from './invalid-requests.ts';
import { LogCluster } from './log-cluster.ts';
import { randomMessage, type RightValues } from './random-messages.ts';

/** RANDOM_MESSAGES=n and RANDOM_SEED=n set the number of messages and the seed. */
const messageCount = Number(process.env['RANDOM_MESSAGES'] ?? 20);
const seed = Number(process.env['RANDOM_SEED'] ?? 1);
/** Replicas count their sessions from 1, so one of these numbers is the number of the current session. */
const sessions = Array.from({ length: 300 }, (_, at) => at + 1);
const lastOffset = offset(Number.MAX_SAFE_INTEGER);

interface Direction {
  readonly from: number;
  readonly to: number;
}

const directions: readonly Direction[] = [
  { from: 2, to: 1 },
  { from: 1, to: 2 },
  { from: 3, to: 2 },
];

/** Returns the messages of one call. */
type Call = (direction: Direction) => fc.Arbitrary<readonly Uint8Array[]>;

let log: LogCluster;

/** Starts three nodes. Broker 1 leads a partition with 20 records. */
async function startCluster(): Promise<void> {
  log = await new LogCluster(71, [[1, 2, 3]]).start();
  for (let number = 0; number < 20; number += 1) await log.produce(1, 0, testBatch(`record-${number}`));
}

beforeAll(startCluster);

/** Returns valid values for the current state of the cluster. */
function rightValues({ from, to }: Direction): RightValues {
  const quorum = log.cluster.voters[to - 1];
  const [description, image] = [quorum?.describe(), quorum?.metadata?.image];
  const { topicId } = log;
  assert(description !== undefined && image !== undefined && topicId !== undefined, 'the node knows its cluster');
  const partition = image.topics.get(topicId)?.partitions[0];
  const { leader, leaderEpoch = 0, partitionEpoch = 0, replicas = [] } = partition ?? {};
  const { clusterId, term, commitIndex, lastIndex, voters } = description;
  const directoryOf = (id: number): unknown => voters.find(({ voterId }) => voterId === id)?.directoryId ?? '';
  const epochOf = (id: number): unknown =>
    [...image.brokers.values()].find(({ brokerId }) => brokerId === id)?.brokerEpoch ?? 0;
  const indexes = [commitIndex - 1, commitIndex, lastIndex, lastIndex + 1];
  const offsets = [0, 7, 20, 21, lastOffset];
  const batches = [offset(20), lastOffset].map((baseOffset) => stamped(baseOffset, leaderEpoch));
  return {
    clusterId: [clusterId],
    fromVoterId: [from],
    fromDirectoryId: [directoryOf(from)],
    toVoterId: [to],
    toDirectoryId: [directoryOf(to)],
    fromBrokerId: [from],
    fromBrokerEpoch: [epochOf(from)],
    toBrokerId: [to],
    toBrokerEpoch: [epochOf(to)],
    voterId: [1, 2, 3, 4],
    brokerId: [1, 2, 3],
    // For messages between replicas, the value is the session of the follower.
    brokerEpoch: [epochOf(leader === to ? from : to)],
    placedAt: replicas.map(({ placedAt }) => placedAt),
    topicId: [topicId, uniqueIdToBytes(topicId)],
    topic: ['orders'],
    group: ['billing'],
    memberId: ['m1', 'm2'],
    partition: [0],
    number: [0],
    leaderEpoch: [leaderEpoch],
    partitionEpoch: [partitionEpoch],
    term: [term, term, term, term + 1],
    index: indexes,
    commitIndex: indexes,
    matchedIndex: indexes,
    rejectedIndex: indexes,
    lastIndex: indexes,
    // A node always applies committed records, even if their values are invalid.
    payload: [{ noOp: {} }],
    logEnd: offsets,
    next: offsets,
    end: offsets,
    offset: offsets,
    durable: [0, 7],
    from: [20, lastOffset],
    batches,
    batch: batches,
    timeoutMs: [0, 10],
    maxWaitMs: [0, 10],
  };
}

function stamped(baseOffset: ReturnType<typeof offset>, leaderEpoch: number): Uint8Array {
  const { ownedBytes } = testBatch('x');
  new BatchHeader(ownedBytes).assign({ baseOffset, leaderEpoch: epochOfNumber(leaderEpoch) });
  return ownedBytes;
}

function random(name: string, direction: Direction): fc.Arbitrary<object> {
  return randomMessage(descriptors.lookupType(`odradek.internal.v1.${name}`), rightValues(direction));
}

function encoded(name: string, message: object): Uint8Array {
  const type = descriptors.lookupType(`odradek.internal.v1.${name}`);
  return type.encode(type.fromObject(message)).finish();
}

/** These calls start with a hello or contain nested messages. Other calls send one random request. */
const calls: Readonly<Record<string, Call>> = {
  /** One message to a replica in each possible session. */
  'odradek.internal.v1.ReplicaService/Replicate': (direction) =>
    fc
      .tuple(random('ReplicaHello', direction), fc.constantFrom(2, 3), random('PartitionSaying', direction))
      .map(([hello, pushLane, body]) => [
        encoded('ReplicateRequest', { hello: { ...hello, lane: 'push' in body ? pushLane : 1 } }),
        encoded('ReplicateRequest', {
          numbers: [{ number: 0, topicId: log.topicId && uniqueIdToBytes(log.topicId), partition: 0 }],
          sayings: sessions.map((session) => ({ ...body, session })),
        }),
      ]),
  'odradek.internal.v1.PeerService/Converse': (direction) =>
    fc
      .tuple(random('PeerHello', direction), fc.array(random('RaftMessage', direction), { minLength: 1, maxLength: 4 }))
      .map(([hello, messages]) => [
        encoded('ConverseRequest', { hello }),
        ...messages.map((message) => encoded('ConverseRequest', { raft: message })),
      ]),
  'odradek.internal.v1.PeerService/AskLeader': (direction) =>
    fc
      .tuple(random('AskLeaderRequest', direction), random('ControlCall', direction))
      .map(([message, call]) => [
        encoded(
          'AskLeaderRequest',
          'control' in message ? { ...message, control: { request: encoded('ControlCall', call) } } : message,
        ),
      ]),
};

async function sendRandom({ path, request }: PublicMethod, count: number): Promise<void> {
  const port = path.startsWith('odradek.internal.') ? 7181 : 7081;
  const one: Call = (direction) =>
    randomMessage(request, rightValues(direction)).map((message) => [
      request.encode(request.fromObject(message)).finish(),
    ]);
  for (let number = 0; number < count; number += 1) {
    const direction = directions[number % directions.length] as Direction;
    const [messages = []] = fc.sample((calls[path] ?? one)(direction), { numRuns: 1, seed: seed * 100_000 + number });
    const { stream } = log.cluster.open(direction.to, path, port);
    for (const message of messages) stream.send([message]);
    stream.end();
    await log.cluster.run(30).catch((cause: unknown) => {
      throw new Error(`message ${number} crashed a node`, { cause });
    });
    stream.reset();
  }
  await log.cluster.run(1_000);
}

const all = [...methodsOf('odradek.v1'), ...methodsOf('odradek.internal.v1')];
const [conversations, requests] = [true, false].map((isOne) =>
  all.filter(({ path }) => /Replicate|Converse/.test(path) === isOne).map((method) => [method.path, method] as const),
);

test.each(requests ?? [])('%s: no request crashes a node', async (_path, method) => {
  await sendRandom(method, messageCount);
});

test.each(conversations ?? [])('%s: no message crashes a node, and invalid ones are logged', async (path, method) => {
  await startCluster();
  await sendRandom(method, 5 * messageCount);
  const { reached } = log.cluster.simulation.world;
  const peer = path.includes('Replicate') ? 'replica' : 'voter';
  expect(reached.get(`logged: rejected an invalid message from another ${peer}`)).toBeGreaterThan(0);
});
