import { expect, test } from 'vitest';
import type { ErrorName } from '../../src/base/errors.ts';
import { refused } from '../../src/base/result.ts';
import { decodeResponse, encodeRequest } from '../../src/kafka/codec.ts';
import { dataApis } from '../../src/kafka/data-handlers.ts';
import { FetchSessions } from '../../src/kafka/fetch-sessions.ts';
import type { KafkaCall } from '../../src/kafka/handler.ts';
import { fetchApi, initProducerIdApi } from '../../src/kafka/messages/data.ts';
import { noTopicId } from './kafka-client.ts';

const version = 12;

test.each<[ErrorName, number]>([
  ['leader-not-available', 78],
  ['limit-reached', 78],
  ['request-timed-out', 78],
  ['not-leader', 6],
  ['storage-error', 56],
])('after the error %s, a Java consumer fetches again, because the response has the code %i', async (error, code) => {
  const api = dataApis.find((served) => served.api.name === 'Fetch');
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }];
  const topics = [{ topic: 'orders', topicId: noTopicId, partitions }];
  const request = { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [], replicaState: {} };
  const frame = encodeRequest(fetchApi, { version, correlationId: 1, clientId: 'test' }, request);
  const call: Partial<KafkaCall> = {
    version,
    context: { identity: undefined } as KafkaCall['context'],
    fetchSessions: new FetchSessions({ integerBelow: () => 1, bytes: (length) => new Uint8Array(length) }, () => 0),
    log: { find: () => refused({ error, message: 'the broker cannot read now' }) } as unknown as KafkaCall['log'],
  };
  const reply = await api?.respond(Buffer.concat(frame), () => call as KafkaCall);
  if (reply?.type !== 'response') throw new Error('expected a response');
  const decoded = decodeResponse(fetchApi, version, Buffer.concat(reply.ownedParts));
  expect(decoded).toMatchObject({ value: { response: { responses: [{ partitions: [{ errorCode: code }] }] } } });
});

test.each<ErrorName>(['not-controller', 'node-starting', 'node-stopping'])(
  'a producer without an id retries after the error %s, because the response has the code COORDINATOR_LOAD_IN_PROGRESS',
  async (error) => {
    const api = dataApis.find((served) => served.api.name === 'InitProducerId');
    const request = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1, producerEpoch: -1 };
    const frame = encodeRequest(initProducerIdApi, { version: 4, correlationId: 1, clientId: 'test' }, request);
    const call: Partial<KafkaCall> = {
      version: 4,
      log: {
        find: () => refused({ error, message: 'the broker has no producer ids' }),
      } as unknown as KafkaCall['log'],
    };
    const reply = await api?.respond(Buffer.concat(frame), () => call as KafkaCall);
    if (reply?.type !== 'response') throw new Error('expected a response');
    const decoded = decodeResponse(initProducerIdApi, 4, Buffer.concat(reply.ownedParts));
    expect(decoded).toMatchObject({ value: { response: { errorCode: 14 } } });
  },
);
