import { readFileSync } from 'node:fs';
import { describe, expect, it, test } from 'vitest';
import { topicId } from '../../src/base/ids.ts';
import { ok, type Result } from '../../src/base/result.ts';
import { servedApis } from '../../src/kafka/apis.ts';
import {
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  readRequestStart,
  type MalformedFrame,
} from '../../src/kafka/codec.ts';
import { metadataApi } from '../../src/kafka/messages/metadata.ts';
import { deleteRecordsApi } from '../../src/kafka/messages/topics.ts';
import { addPartitionsToTxnApi } from '../../src/kafka/messages/transactions.ts';
import type { Api, RequestOf } from '../../src/kafka/schema.ts';
import * as fc from '../properties.ts';
import { apis, frameOf, valuesOf, vectors } from './vectors.ts';

const someTopic = { topicId: topicId('a1'.repeat(16)), name: 'orders' };
const flags = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: true };

function metadataRequest(version: number): Uint8Array {
  const header = { version, correlationId: 7, clientId: 'test' };
  return Buffer.concat(encodeRequest(metadataApi, header, { topics: [someTopic], ...flags }));
}

describe('the codec', () => {
  it('gives a field that the version does not have its default', () => {
    const frame = metadataRequest(0);
    expect(readRequestStart(frame)).toEqual({ apiKey: 3, version: 0, correlationId: 7 });
    const request: RequestOf<typeof metadataApi> = {
      topics: [{ topicId: topicId('0'.repeat(32)), name: 'orders' }],
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    };
    expect(decodeRequest(metadataApi, frame)).toEqual({
      ok: true,
      value: { header: { apiKey: 3, version: 0, correlationId: 7, clientId: 'test' }, request },
    });
  });

  it('writes the empty value where the version has no null', () => {
    const response = {
      brokers: [],
      topics: [{ errorCode: 3, name: null, topicId: someTopic.topicId, partitions: [] }],
    };
    const nameIn = (version: number): unknown => {
      const frame = Buffer.concat(encodeResponse(metadataApi, { version, correlationId: 1 }, response));
      const decoded = decodeResponse(metadataApi, version, frame);
      return decoded.ok ? decoded.value.response.topics[0]?.name : decoded.problem;
    };
    expect([nameIn(11), nameIn(12)]).toEqual(['', null]);
  });

  it('reads the largest 64-bit number as the largest safe number', () => {
    const partitions = [{ partitionIndex: 0, offset: 0 }];
    const header = { version: 0, correlationId: 1, clientId: null };
    const request = { topics: [{ name: 'a', partitions }], timeoutMs: 0 };
    const frame = Buffer.concat(encodeRequest(deleteRecordsApi, header, request));
    // The offset is in front of the timeout.
    frame.writeBigInt64BE(2n ** 63n - 1n, frame.length - 12);
    expect(decodeRequest(deleteRecordsApi, frame)).toMatchObject({
      value: { request: { topics: [{ partitions: [{ offset: Number.MAX_SAFE_INTEGER }] }] } },
    });
  });

  it('cuts a text that is too long for the protocol between two characters', () => {
    const response = { brokers: [], topics: [], clusterId: `a${'é'.repeat(20_000)}` };
    const frame = Buffer.concat(encodeResponse(metadataApi, { version: 9, correlationId: 1 }, response));
    const clusterId = `a${'é'.repeat(16_383)}`;
    expect(decodeResponse(metadataApi, 9, frame)).toMatchObject({ value: { response: { clusterId } } });
  });

  it('skips tagged fields that it does not know', () => {
    const frame = metadataRequest(13);
    // The message ends with the number of its tagged fields. Field 5 has three bytes.
    const longer = Buffer.concat([frame.subarray(0, -1), Buffer.from([1, 5, 3, 7, 7, 7])]);
    expect(decodeRequest(metadataApi, longer)).toEqual(decodeRequest(metadataApi, frame));
  });
});

describe('messages that Kafka has encoded', () => {
  it('cover every version of every API', () => {
    const expected = apis.flatMap(({ name, versions: [lowest, highest] }) =>
      Array.from({ length: highest - lowest + 1 }, (_, index) => `${name} ${lowest + index}`),
    );
    expect(new Set(vectors.map(({ api, version }) => `${api} ${version}`))).toEqual(new Set(expected));
  });

  it.each(apis)('of $name are encoded to the same bytes, and decoded to the same values', (api) => {
    for (const { kind, version, seed, body } of vectors.filter((vector) => vector.api === api.name)) {
      const values = valuesOf(kind === 'request' ? api.request : api.response, version, seed);
      const header = { version, correlationId: 1, clientId: null };
      const parts = kind === 'request' ? encodeRequest(api, header, values) : encodeResponse(api, header, values);
      const frame = frameOf(api, kind, version, body);
      expect(Buffer.concat(parts).toString('hex'), `${kind} ${version}`).toBe(Buffer.from(frame).toString('hex'));
      expect(decodeFrame(api, kind, version, frame), `${kind} ${version}`).toMatchObject({ ok: true, value: values });
    }
  });
});

function decodeFrame(api: Api, kind: string, version: number, frame: Uint8Array): Result<unknown, MalformedFrame> {
  if (kind === 'request') {
    const decoded = decodeRequest(api, frame);
    return decoded.ok ? ok(decoded.value.request) : decoded;
  }
  const decoded = decodeResponse(api, version, frame);
  return decoded.ok ? ok(decoded.value.response) : decoded;
}

test('the README lists all served APIs with their versions', () => {
  const guide = readFileSync(new URL('../../src/kafka/README.md', import.meta.url), 'utf8');
  const listed = [...guide.matchAll(/^\| (\d+ \| \w+ \| \d+ to \d+) \|/gm)].map(([, row]) => row);
  const served = [...servedApis.values()].sort((one, other) => one.api.key - other.api.key);
  expect(listed).toEqual(served.map(({ api, versions }) => `${api.key} | ${api.name} | ${versions.join(' to ')}`));
});

describe('a malformed message', () => {
  it('is rejected with the field and the reason', () => {
    expect(decodeRequest(metadataApi, metadataRequest(1).subarray(0, -3))).toEqual({
      ok: false,
      problem: {
        type: 'malformed-frame',
        message: 'Metadata request: topics.name: needs 6 bytes, but the message has only 3 more',
      },
    });
  });

  it('is rejected before memory is allocated for a huge array', () => {
    const manyTopics = Buffer.concat([metadataRequest(0).subarray(0, 14), Buffer.alloc(1_000_000)]);
    manyTopics.writeInt32BE(2 ** 31 - 1, 14);
    expect(decodeRequest(metadataApi, manyTopics)).toMatchObject({
      problem: {
        message: 'Metadata request: topics: has 2147483647 elements, but the message has only 999996 more bytes',
      },
    });
    manyTopics.writeInt32BE(400_000, 14);
    expect(decodeRequest(metadataApi, manyTopics)).toMatchObject({
      problem: { message: 'Metadata request: topics: the message has more than 250000 array elements' },
    });
  });

  it('is rejected if it has many partitions of topics with names that are too long', () => {
    const decodeTopics = (nameLength: number, partitionCounts: readonly number[]) => {
      const v3AndBelowTopics = partitionCounts.map((length) => {
        return { name: 'a'.repeat(nameLength), partitions: Array.from({ length }, (_, at) => at) };
      });
      const producer = { v3AndBelowTransactionalId: 't', v3AndBelowProducerId: 1, v3AndBelowProducerEpoch: 0 };
      const header = { version: 1, correlationId: 7, clientId: 'test' };
      const parts = encodeRequest(addPartitionsToTxnApi, header, { ...producer, v3AndBelowTopics });
      return decodeRequest(addPartitionsToTxnApi, Buffer.concat(parts));
    };
    expect(decodeTopics(255, [10_000]).ok).toBe(true);
    expect(decodeTopics(32_000, [50, 50]).ok).toBe(true);
    expect(decodeTopics(256, [50, 51])).toMatchObject({
      problem: {
        message:
          'AddPartitionsToTxn request: v3AndBelowTopics.name: is a name of 256 characters, but the maximum is 255 characters',
      },
    });
  });

  it('is rejected if it has many very long texts', () => {
    const decodeNames = (nameLength: number, length: number) => {
      const topics = Array.from({ length }, () => ({ ...someTopic, name: 'a'.repeat(nameLength) }));
      const header = { version: 1, correlationId: 7, clientId: 'test' };
      return decodeRequest(metadataApi, Buffer.concat(encodeRequest(metadataApi, header, { topics, ...flags })));
    };
    expect(decodeNames(16_000, 101).ok).toBe(true);
    expect(decodeNames(16_001, 100).ok).toBe(true);
    expect(decodeNames(16_001, 101)).toMatchObject({
      problem: {
        message:
          'Metadata request: topics.name: the message has more than 100 strings that are longer than 16000 characters',
      },
    });
  });

  it('causes no other error than a malformed frame', () => {
    const change = fc.record({ at: fc.nat(), byte: fc.constantFrom(0, 1, 2, 0x7f, 0x80, 0xff) });
    const changes = fc.array(change, { maxLength: 6 });
    const property = fc.property(fc.constantFrom(...vectors), changes, fc.nat(), (vector, changed, cut) => {
      const api = apis.find(({ name }) => name === vector.api) ?? metadataApi;
      const frame = frameOf(api, vector.kind, vector.version, vector.body);
      for (const { at, byte } of changed) frame[at % frame.length] = byte;
      const end = cut % 2 === 0 ? frame.length : cut % frame.length;
      const decoded = decodeFrame(api, vector.kind, vector.version, frame.subarray(0, end));
      if (!decoded.ok) expect(decoded.problem.message).toMatch(/^\w+ (request|response): [\w. ]+: /);
    });
    fc.assert(property, { numRuns: 20_000 });
  });
});
