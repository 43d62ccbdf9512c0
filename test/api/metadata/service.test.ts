/**
 * MetadataService: server information, locations of partitions, and watches.
 */
import { describe, expect, test } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { brokerId } from '../../../src/base/ids.ts';
import { indexZero, logIndex, type LogIndex } from '../../../src/base/positions.ts';
import { brokersOf } from '../../../src/api/metadata/watch.ts';
import type { MetadataImage } from '../../../src/metadata/image.ts';
import {
  getMetadataResponseCodec,
  getMetadataRequestCodec,
  topicLocation,
  watchMetadataResponseCodec,
  watchMetadataRequestCodec,
  getServerInfoRequestCodec,
  serverInfoCodec,
  type BrokerAddress,
  type MetadataChange,
  type TopicLocation,
} from '../../../src/wire/api/metadata.ts';
import * as fc from '../../properties.ts';
import { AdminServer, topicNamed } from '../admin-server.ts';
import type { MemoryCall } from '../memory-call.ts';
import { detailsOf, malformedBytes, testHost, TestServer } from '../service-fixture.ts';

const get = [getMetadataRequestCodec, getMetadataResponseCodec] as const;
const nothingAsked = {
  topics: [],
  allTopics: false,
  page: { size: undefined, token: '' },
  consistency: 'linearizable',
  createMissing: false,
} as const;
const watchPath = 'odradek.v1.MetadataService/WatchMetadata';

test('GetServerInfo returns the id and release of the node', async () => {
  const { server } = new AdminServer();
  const request = getServerInfoRequestCodec.encode(undefined);
  const { reply } = await server.callUnary('odradek.v1.MetadataService/GetServerInfo', request);
  expect(serverInfoCodec.decode(reply ?? malformedBytes)).toMatchObject({
    ok: true,
    value: { version: '0.1.0', nodeId: 1, roles: ['quorum'], apiPackages: ['odradek.v1'] },
  });
});

describe('GetMetadata', () => {
  test('returns brokers and topic leaders, and an error for a missing topic', async () => {
    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders', { partitionCount: 2 }));
    server.fence(3);
    const asked = { ...nothingAsked, topics: ['orders', 'clicks'] };
    const reply = await server.call('MetadataService/GetMetadata', get, asked);
    expect(reply).toMatchObject({ clusterId: 'c'.repeat(32), controllerId: 1, nextPageToken: '' });
    expect(reply.brokers).toEqual([
      { brokerId: 1, endpoint: 'b1:7091', rack: undefined },
      { brokerId: 2, endpoint: 'b2:7091', rack: undefined },
    ]);
    const [orders, clicks] = reply.topics;
    expect(orders).toMatchObject({ isKnown: true, name: 'orders', partitions: { length: 2 } });
    expect(clicks).toEqual({ isKnown: false, name: 'clicks' });
  });

  test('returns only brokers when no topic is requested, and all topics in pages', async () => {
    const server = new AdminServer({ brokers: 1 });
    for (const name of ['a', 'b', 'c']) server.controller.requestOrFail(topicNamed(name));
    expect((await server.call('MetadataService/GetMetadata', get, nothingAsked)).topics).toEqual([]);
    const asked = { ...nothingAsked, allTopics: true, page: { size: 2, token: '' } };
    const first = await server.call('MetadataService/GetMetadata', get, asked);
    expect(first.topics.map(({ name }) => name)).toEqual(['a', 'b']);
    expect(first.nextPageToken).not.toBe('');
  });

  test('creates missing topics if the caller requests it, unless the node config forbids it', async () => {
    const wanted = { ...nothingAsked, topics: ['orders', 'clicks'], createMissing: true };
    const strict = new AdminServer({ brokers: 3, topicsOnFirstUse: false });
    expect(await strict.call('MetadataService/GetMetadata', get, wanted)).toMatchObject({
      topics: [{ isKnown: false }, { isKnown: false }],
    });

    const server = new AdminServer({ brokers: 3 });
    server.controller.requestOrFail(topicNamed('orders', { partitionCount: 2 }));
    expect(await server.call('MetadataService/GetMetadata', get, { ...wanted, createMissing: false })).toMatchObject({
      topics: [{ isKnown: true }, { isKnown: false }],
    });
    const { topics } = await server.call('MetadataService/GetMetadata', get, wanted);
    expect(topics).toMatchObject([
      { isKnown: true, name: 'orders', partitions: { length: 2 } },
      { isKnown: true, name: 'clicks', partitions: [{ replicaIds: { length: 3 } }] },
    ]);
    const again = await server.call('MetadataService/GetMetadata', get, wanted);
    expect(again.topics).toEqual(topics);
  });

  test('returns the reason why a topic cannot be created, at the requested name', async () => {
    const server = new AdminServer({ brokers: 1 });
    const wanted = { ...nothingAsked, topics: ['no such name'], createMissing: true };
    const details = await server.refusal('MetadataService/GetMetadata', getMetadataRequestCodec, wanted);
    expect(details).toMatchObject({ reason: 'INVALID_TOPIC' });
    expect(JSON.stringify(details)).toContain('"topics"');
  });

  test('tells callers to retry before the first broker registers, instead of rejecting a topic', async () => {
    const server = new AdminServer();
    const wanted = { ...nothingAsked, topics: ['orders'], createMissing: true };
    const details = await server.refusal('MetadataService/GetMetadata', getMetadataRequestCodec, wanted);
    expect(details).toMatchObject({ reason: 'NODE_STARTING', retryAfterMs: 100 });
  });

  test('ends a page early when its topics have very many partitions', async () => {
    const server = new AdminServer({ brokers: 1 });
    for (const name of ['a', 'b', 'c', 'd'])
      server.controller.requestOrFail(topicNamed(name, { partitionCount: 9000 }));
    const reply = await server.call('MetadataService/GetMetadata', get, { ...nothingAsked, allTopics: true });
    expect(reply.topics.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
    expect(reply.nextPageToken).not.toBe('');
  });
});

/** The metadata that a client builds from the messages of a watch. */
class Watcher {
  readonly call: MemoryCall;
  readonly brokers = new Map<number, BrokerAddress>();
  readonly topics = new Map<string, TopicLocation>();
  /** The latest revision that the client knows completely. */
  revision: LogIndex = indexZero;
  restarts = 0;
  #read = 0;

  constructor(call: MemoryCall) {
    this.call = call;
  }

  read(): readonly MetadataChange[] {
    const changes = this.call.sent.slice(this.#read).map((bytes) => {
      const change = watchMetadataResponseCodec.decode(bytes);
      assert(change.ok, 'a change can be read', { change });
      return change.value;
    });
    this.#read = this.call.sent.length;
    for (const change of changes) this.#learn(change);
    return changes;
  }

  #learn(change: MetadataChange): void {
    if (change.isRestart) {
      this.restarts += 1;
      this.brokers.clear();
      this.topics.clear();
    }
    for (const broker of change.brokers) this.brokers.set(broker.brokerId, broker);
    for (const id of change.removedBrokerIds) this.brokers.delete(id);
    for (const topic of change.topics) if (topic.isKnown) this.topics.set(topic.topicId, topic);
    for (const id of change.removedTopicIds) this.topics.delete(id);
    if (change.isComplete) this.revision = change.revision;
  }

  knows(image: MetadataImage): boolean {
    expect([...this.brokers.values()].sort((left, right) => left.brokerId - right.brokerId)).toEqual(brokersOf(image));
    const byId = [...this.topics].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, topic]) => topic);
    expect(byId).toEqual([...image.topics.values()].map(topicLocation));
    return true;
  }
}

async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn += 1) await Promise.resolve();
}

async function watchOf(server: AdminServer, fromRevision = 0, creditBytes = 1024 * 1024): Promise<Watcher> {
  const call = server.server.call(watchPath, { creditBytes });
  call.message(watchMetadataRequestCodec.encode({ fromRevision: logIndex(fromRevision) })).end();
  await settle();
  return new Watcher(call);
}

describe('WatchMetadata', () => {
  test('sends all metadata first, and then each change when it is committed', async () => {
    const server = new AdminServer({ brokers: 2 });
    server.controller.requestOrFail(topicNamed('orders'));
    const watcher = await watchOf(server);
    expect(watcher.read()).toMatchObject([{ isRestart: true, isComplete: true, topics: [{ name: 'orders' }] }]);
    server.controller.requestOrFail(topicNamed('clicks'));
    server.fence(2);
    const changes = watcher.read();
    expect(changes.map(({ topics }) => topics.map(({ name }) => name))).toEqual([['clicks'], expect.anything()]);
    expect(changes.at(-1)?.removedBrokerIds).toEqual([2]);
    expect(watcher.knows(server.controller.image)).toBe(true);
  });

  test('continues at the revision of a watcher, without sending all metadata again', async () => {
    const server = new AdminServer({ brokers: 1 });
    const first = await watchOf(server);
    server.controller.requestOrFail(topicNamed('orders'));
    first.read();
    const { revision } = first;
    first.call.cancel();
    server.controller.requestOrFail(topicNamed('clicks'));
    const second = await watchOf(server, revision);
    expect(second.read()).toMatchObject([{ isRestart: false, isComplete: true, topics: [{ name: 'clicks' }] }]);
    const nothingNew = await watchOf(server, server.controller.image.revision);
    expect(nothingNew.read()).toMatchObject([{ isRestart: false, isComplete: true, topics: [], brokers: [] }]);
  });

  test('sends all metadata again after a long disconnect, and after a snapshot', async () => {
    const server = new AdminServer({ brokers: 1 });
    server.controller.requestOrFail(topicNamed('orders'));
    const late = await watchOf(server, 1);
    expect(late.read()).toMatchObject([{ isRestart: true }]);
    server.controller.replaceImage(new AdminServer({ brokers: 3 }).controller.image);
    expect(late.read()).toMatchObject([{ isRestart: true, topics: [] }]);
    expect(late.knows(server.controller.image)).toBe(true);
  });

  test('a watcher with a newer revision than this node is told to retry', async () => {
    const server = new AdminServer();
    const { call } = await watchOf(server, server.controller.image.revision + 1);
    expect(detailsOf(await call.closed()).reason).toBe('METADATA_BEHIND');
  });

  test('a slow watcher gets several changes as one', async () => {
    const server = new AdminServer({ brokers: 1 });
    const watcher = await watchOf(server, 0, 1);
    expect(watcher.read()).toHaveLength(1);
    for (let at = 0; at < 50; at += 1) server.controller.requestOrFail(topicNamed(`t${at}`));
    expect(watcher.read()).toEqual([]);
    watcher.call.grantCredit(1024 * 1024);
    expect(watcher.read()).toMatchObject([{ topics: { length: 50 }, isComplete: true }]);
  });

  test('changes during the initial metadata are sent after it', async () => {
    const server = new AdminServer({ brokers: 1 });
    const { controller } = server;
    // The first topic fills one message, so the watch sends two messages.
    for (const name of ['big', 'small'])
      controller.requestOrFail(topicNamed(name, { partitionCount: name === 'big' ? 3000 : 1 }));
    const watcher = await watchOf(server, 0, 1);
    expect(watcher.read()).toMatchObject([{ isRestart: true, isComplete: false, topics: [{ name: 'big' }] }]);
    const nothingElse = { assignments: [], configs: [], expectedRevision: undefined, validateOnly: false };
    const topic = { by: 'name', name: 'big', topicId: undefined } as const;
    controller.requestOrFail({ type: 'update-topic', topic, partitionCount: 3001, ...nothingElse });
    watcher.call.grantCredit(10 * 1024 * 1024);
    expect(watcher.read().at(-1)).toMatchObject({ isComplete: true });
    expect(watcher.knows(controller.image)).toBe(true);
  });

  test('ends when the node stops, with the advice to use another node', async () => {
    const server = new AdminServer();
    const { call } = await watchOf(server);
    server.watches.close();
    expect(detailsOf(await call.closed()).reason).toBe('NODE_STOPPING');
    const late = await watchOf(server);
    expect(detailsOf(await late.call.closed()).reason).toBe('NODE_STOPPING');
  });

  test('a user with very many watches cannot block other users', async () => {
    const methods = { WatchMetadata: new AdminServer({ brokers: 1 }).watches.method };
    const server = new TestServer(
      [{ name: 'odradek.v1.MetadataService', methods }],
      testHost({ callsOpenMax: 16_384 }),
    );
    let port = 0;
    const watchAs = async (name: string): Promise<MemoryCall> => {
      port += 1;
      const call = server.call(watchPath, { identity: { type: 'client', name }, peer: `127.0.0.1:${port}` });
      call.message(watchMetadataRequestCodec.encode({ fromRevision: indexZero })).end();
      await settle();
      return call;
    };
    const first = await watchAs('mallory');
    while ((await watchAs('mallory')).status === undefined);
    expect(first.status).toBeUndefined();
    expect((await watchAs('alice')).status).toBeUndefined();
    expect(first.status?.name).toBe('resource-exhausted');
  });

  test('accepts one request, and needs one', async () => {
    const { server } = new AdminServer();
    const twice = server.call(watchPath).message(new Uint8Array(0)).message(new Uint8Array(0)).end();
    expect(detailsOf(await twice.closed()).reason).toBe('INVALID_REQUEST');
    expect(detailsOf(await server.call(watchPath).end().closed()).reason).toBe('INVALID_REQUEST');
    const malformed = server.call(watchPath).message(malformedBytes).end();
    expect(detailsOf(await malformed.closed()).reason).toBe('INVALID_REQUEST');
  });

  test('a watcher that has caught up has the correct metadata, whatever happened and however slowly it read', async () => {
    const action = fc.oneof(
      fc.record({ make: fc.nat(9), partitions: fc.integer({ min: 1, max: 900 }) }),
      fc.record({ drop: fc.nat(9) }),
      fc.record({ fence: fc.integer({ min: 1, max: 3 }) }),
      fc.record({ hear: fc.integer({ min: 1, max: 3 }) }),
      fc.record({ credit: fc.integer({ min: 1, max: 60_000 }) }),
      fc.constant({ snapshot: true as const }),
      fc.constant({ comeBack: true as const }),
    );
    await fc.assert(
      fc.asyncProperty(fc.array(action, { maxLength: 25 }), async (actions) => {
        const server = new AdminServer({ brokers: 3 });
        const { controller } = server;
        let watcher = await watchOf(server, 0, 2000);
        for (const step of actions) {
          if ('make' in step)
            controller.requestOrFail(
              topicNamed(`t${step.make}`, { partitionCount: step.partitions, replicationFactor: 1, ifNotExists: true }),
            );
          else if ('drop' in step) {
            const topic = { by: 'name', name: `t${step.drop}`, topicId: undefined } as const;
            const rest = { ifExists: true, expectedRevision: undefined, validateOnly: false };
            // If all brokers are fenced, no topic can be created, but topics can be deleted.
            controller.requestOrFail({ type: 'delete-topic', topic, ...rest });
          } else if ('fence' in step) server.fence(step.fence);
          else if ('hear' in step) controller.hear(brokerId(step.hear), false);
          else if ('credit' in step) watcher.call.grantCredit(step.credit);
          else if ('snapshot' in step) controller.replaceImage(controller.image);
          else {
            const known = watcher;
            known.read();
            known.call.cancel();
            watcher = await watchOf(server, known.revision, 2000);
            // The client keeps its metadata: the next stream adds to it, unless its first message is a restart.
            for (const [id, place] of known.brokers) watcher.brokers.set(id, place);
            for (const [id, place] of known.topics) watcher.topics.set(id, place);
          }
          if (controller.image.brokers.get(brokerId(1))?.state !== 'active') controller.hear(brokerId(1), false);
        }
        watcher.call.grantCredit(100 * 1024 * 1024);
        const last = watcher.read().at(-1);
        expect(last === undefined || last.isComplete).toBe(true);
        expect(watcher.knows(controller.image)).toBe(true);
        expect(server.host.bugs).toEqual([]);
      }),
      { numRuns: 60 },
    );
  });
});
