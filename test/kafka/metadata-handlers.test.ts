import { expect, test, vi } from 'vitest';
import type { ErrorName } from '../../src/base/errors.ts';
import { brokerId, type TopicId } from '../../src/base/ids.ts';
import { OrderedMap } from '../../src/base/ordered-map.ts';
import { ok, refused } from '../../src/base/result.ts';
import { decodeResponse, encodeRequest } from '../../src/kafka/codec.ts';
import type { KafkaCall } from '../../src/kafka/handler.ts';
import { describeClusterApi, metadataApi } from '../../src/kafka/messages/metadata.ts';
import { findNameProblem, metadataApis } from '../../src/kafka/metadata-handlers.ts';
import type { CreateTopic } from '../../src/metadata/commands.ts';
import { transactionsLevel } from '../../src/metadata/features.ts';
import { emptyImage } from '../../src/metadata/image.ts';
import type { MetadataRecord } from '../../src/metadata/records.ts';
import { ManualClock } from '../api/memory-call.ts';
import { imageAfter, registered, topicOf, unfenced } from '../metadata/image-fixture.ts';
import { noTopicId } from './kafka-client.ts';

/** Sends a metadata request for a missing topic. The quorum has no leader that can create the topic. */
async function requestMissingTopic(name: string, error: ErrorName) {
  const created: unknown[] = [];
  const metadata = {
    read: async () => ok(image),
    find: () => ok({ image }),
    change: async (_context: unknown, _type: unknown, { command }: { readonly command: CreateTopic }) => {
      created.push(command.name);
      return refused({ error, message: 'there is no controller' });
    },
  };
  const api = metadataApis.find((served) => served.api.name === 'Metadata');
  const notWanted = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  const request = { topics: [{ name, topicId: noTopicId }], ...notWanted };
  const frame = encodeRequest(metadataApi, { version: 4, correlationId: 1, clientId: 'test' }, request);
  const call: Partial<KafkaCall> = {
    version: 4,
    advertised: () => undefined,
    topicsOnFirstUse: true,
    clock: new ManualClock(),
    context: {} as KafkaCall['context'],
    metadata: metadata as unknown as KafkaCall['metadata'],
    describeQuorum: () => ok({ leaderId: 2, clusterId: 'test' } as never),
  };
  const reply = await api?.respond(Buffer.concat(frame), () => call as KafkaCall);
  if (reply?.type !== 'response') throw new Error('expected a response');
  const decoded = decodeResponse(metadataApi, 4, Buffer.concat(reply.ownedParts));
  if (!decoded.ok) throw new Error('the response is invalid');
  return { created, errorCode: decoded.value.response.topics[0]?.errorCode };
}

test.each([
  ['__consumer_offsets', '__groups'],
  ['__transaction_state', '__transactions'],
])('a metadata request for the missing topic %s creates the internal topic %s', async (name, internalName) => {
  expect(await requestMissingTopic(name, 'not-controller')).toMatchObject({ created: [internalName] });
});

test.each<ErrorName>(['not-controller', 'outcome-unknown', 'voter-change-refused'])(
  'clients repeat a metadata request after the error %s, because the response has the code LEADER_NOT_AVAILABLE',
  async (error) => {
    expect(await requestMissingTopic('orders', error)).toEqual({ created: ['orders'], errorCode: 5 });
  },
);

test('the broker reads the names of all topics once to find the topics with similar names', () => {
  const names = OrderedMap.empty<string, TopicId>().edit();
  for (const [at, name] of ['a.b', 'c_d', 'plain'].entries()) names.set(name, topicOf(at + 1));
  const topicIdsByName = names.finish();
  const keys = vi.spyOn(topicIdsByName, 'keys');
  const problemOf = (name: string) =>
    findNameProblem({ context: {} } as KafkaCall, { ...image, topicIdsByName }, name)?.message;
  expect(['a_b', 'c.d', 'a.b', 'x_y', 'plain2'].map(problemOf)).toEqual([
    'the name a_b is too similar to the name of the topic a.b',
    'the name c.d is too similar to the name of the topic c_d',
    undefined,
    undefined,
    undefined,
  ]);
  expect(keys).toHaveBeenCalledOnce();
});

const version = 2;
const withKafka = (number: number): MetadataRecord => {
  return { type: 'kafka-endpoint-set', brokerId: brokerId(number), endpoint: `b${number}:9092` };
};
const image = imageAfter([
  [1, 2, 3].map((number) => registered(number)),
  [withKafka(1), withKafka(2)],
  [unfenced(1), unfenced(3), { type: 'feature-level-set', name: 'metadata', level: transactionsLevel }],
]);

test.each([
  [false, [[1, false]]],
  [
    true,
    [
      [1, false],
      [2, true],
    ],
  ],
] as const)(
  'DescribeCluster with includeFencedBrokers=%s returns brokers with a Kafka listener',
  async (isWanted, rows) => {
    const api = metadataApis.find((served) => served.api.name === 'DescribeCluster');
    const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: isWanted };
    const frame = encodeRequest(describeClusterApi, { version, correlationId: 1, clientId: 'test' }, request);
    const call: Partial<KafkaCall> = {
      version,
      advertised: () => undefined,
      metadata: { read: async () => ok(image) } as unknown as KafkaCall['metadata'],
      describeQuorum: () => ok({ leaderId: 2, clusterId: 'test' } as never),
    };
    const reply = await api?.respond(Buffer.concat(frame), () => call as KafkaCall);
    if (reply?.type !== 'response') throw new Error('expected a response');
    const decoded = decodeResponse(describeClusterApi, version, Buffer.concat(reply.ownedParts));
    expect(decoded).toMatchObject({ ok: true, value: { response: { errorCode: 0, controllerId: 1 } } });
    if (decoded.ok) expect(decoded.value.response.brokers.map((row) => [row.brokerId, row.isFenced])).toEqual(rows);
  },
);

test('a node without metadata closes the connection after a Metadata request', async () => {
  const api = metadataApis.find((served) => served.api.name === 'Metadata');
  const notWanted = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  const header = { version: 4, correlationId: 1, clientId: 'test' };
  const frame = encodeRequest(metadataApi, header, { topics: null, ...notWanted });
  const metadata = { read: async () => ok(emptyImage) };
  const call = { version: 4, context: {}, metadata, describeQuorum: () => ok({}) } as unknown as KafkaCall;
  expect(await api?.respond(Buffer.concat(frame), () => call)).toMatchObject({ type: 'close' });
});
