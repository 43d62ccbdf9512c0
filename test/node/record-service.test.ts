/**
 * RecordService on complete nodes, including nodes that lead no partition.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { offset } from '../../src/base/positions.ts';
import { partitionOfKey } from '../../src/record/key-hash.ts';
import { odradek } from '../../src/wire/generated/messages.js';
import {
  publishRequestCodec,
  publishResponseCodec,
  readRequestCodec,
  readResponseCodec,
  type PublishRequest,
  type ReadRequest,
  type ReadResponse,
  type RecordToPublish,
  type RenderedRecord,
} from '../../src/wire/api/records.ts';
import { batchHeaderBytes } from '../../src/record/header.ts';
import { testBatch } from '../partition/batch-fixture.ts';
import { withNewChecksum } from '../record/batch-fixture.ts';
import { detailsOf } from '../api/service-fixture.ts';
import { LogCluster } from './log-cluster.ts';

const publishCodecs = [publishRequestCodec, publishResponseCodec] as const;
const replicated = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
];

function textRecord(value: string, more: Partial<RecordToPublish> = {}): RecordToPublish {
  return { key: null, value, headers: [], timestampMs: undefined, ...more };
}

function callOf(records: readonly RecordToPublish[], partition?: number): PublishRequest {
  return { topic: 'orders', partition, records };
}

const whole: ReadRequest = {
  topic: 'orders',
  partitions: [],
  from: { type: 'start' },
  until: { type: 'end' },
  limit: undefined,
  follow: false,
  rendering: 'text',
};

function textOfValue({ value }: RenderedRecord): string {
  return typeof value === 'string' ? value : '';
}

async function read(log: LogCluster, node: number, more: Partial<ReadRequest> = {}, forMs = 5_000) {
  const request = readRequestCodec.encode({ ...whole, ...more });
  const { replies, status } = await log.cluster.stream(node, 'odradek.v1.RecordService/Read', request, forMs);
  const pages = replies.map((bytes): ReadResponse => {
    const page = readResponseCodec.decode(bytes);
    assert(page.ok, 'a page can be read', { page });
    return page.value;
  });
  return {
    records: pages.flatMap(({ records }) => records),
    unreadable: pages.flatMap(({ unreadable }) => unreadable),
    status,
  };
}

test('records published through one node are read through any other, in order per partition', async () => {
  const log = await new LogCluster(11, replicated).start();
  for (const node of [1, 2, 3])
    for (const partition of [0, 1, 2]) {
      const records = [textRecord(`${node}a`), textRecord(`${node}b`)];
      const published = await log.cluster.call(
        node,
        'RecordService/Publish',
        publishCodecs,
        callOf(records, partition),
      );
      const first = (node - 1) * 2;
      expect(published).toMatchObject([
        { partition, offset: first, problem: undefined },
        { partition, offset: first + 1, problem: undefined },
      ]);
    }
  for (const node of [1, 2, 3]) {
    const { records, status } = await read(log, node);
    expect(status?.name).toBe('ok');
    for (const partition of [0, 1, 2])
      expect(records.filter((each) => each.partition === partition).map(({ value }) => value)).toEqual([
        '1a',
        '1b',
        '2a',
        '2b',
        '3a',
        '3b',
      ]);
  }
});

test('nodes without the broker role forward records too', async () => {
  const log = await new LogCluster(12, [[4], [5]], { separateBrokers: 2 }).start();
  await log.cluster.call(1, 'RecordService/Publish', publishCodecs, callOf([textRecord('x')], 1));
  const { records } = await read(log, 2);
  expect(records).toMatchObject([{ partition: 1, offset: 0, value: 'x' }]);
});

test('keys, repeated headers, timestamps, empty values and tombstones are read unchanged', async () => {
  const log = await new LogCluster(13).start();
  const headers = [
    { name: 'a', value: 'first' },
    { name: 'a', value: Uint8Array.of(0xff) },
    { name: 'b', value: null },
  ];
  const records = [
    textRecord('hello', { key: 'k1', headers }),
    { ...textRecord(''), key: '' },
    { ...textRecord('x'), key: 'k1', value: null },
    { ...textRecord('x'), value: Uint8Array.of(0xc3, 0x28) },
  ];
  const published = await log.cluster.call(1, 'RecordService/Publish', publishCodecs, callOf(records));
  expect(published[0]?.partition).toBe(partitionOfKey(new TextEncoder().encode('k1'), 3));
  expect(published[2]?.partition).toBe(published[0]?.partition);
  const shown = await read(log, 2);
  const at = (index: number): RenderedRecord | undefined => {
    const place = published[index];
    return shown.records.find(
      ({ partition, offset: found }) => partition === place?.partition && found === place.offset,
    );
  };
  expect(at(0)).toMatchObject({
    key: 'k1',
    value: 'hello',
    notRendered: ['the header "a" is not UTF-8 text, so it is returned as bytes'],
  });
  expect(
    at(0)?.headers.map(({ name, value }) => [name, typeof value === 'string' ? value : value && [...value]]),
  ).toEqual([
    ['a', 'first'],
    ['a', [0xff]],
    ['b', null],
  ]);
  expect(at(1)).toMatchObject({ key: '', value: '' });
  expect(at(2)).toMatchObject({ key: 'k1', value: null });
  expect(at(3)?.notRendered).toEqual(['the value is not UTF-8 text, so it is returned as bytes']);
  expect(Buffer.from(at(3)?.value as Uint8Array)).toEqual(Buffer.of(0xc3, 0x28));
});

test('JSON values are shown as JSON, and other values with the reason why they are not', async () => {
  const log = await new LogCluster(14).start();
  const values = ['{"total":9.5}', '12345678901234567890', 'plain', `${'['.repeat(50)}${']'.repeat(50)}`, '"\\ud800"'];
  await log.cluster.call(
    1,
    'RecordService/Publish',
    publishCodecs,
    callOf(
      values.map((each) => textRecord(each)),
      0,
    ),
  );
  const { records } = await read(log, 1, { rendering: 'json' });
  expect(records.map(({ value }) => value)).toEqual([{ json: { total: 9.5 } }, ...values.slice(1)]);
  expect(records.map(({ notRendered }) => notRendered.length)).toEqual([0, 1, 1, 1, 1]);
  expect((await read(log, 1, { rendering: 'bytes', limit: 1 })).records[0]?.value).toBeInstanceOf(Uint8Array);
});

test('a read starts and ends at the requested offset, timestamp and count', async () => {
  const log = await new LogCluster(15).start();
  const nowMs = log.cluster.simulation.world.nowMs;
  const values = ['a', 'b', 'c', 'd', 'e'].map((value, at) =>
    textRecord(value, { timestampMs: Math.floor(nowMs) + at * 10 }),
  );
  for (const each of values) await log.cluster.call(1, 'RecordService/Publish', publishCodecs, callOf([each], 0));
  const timeOf = (at: number): number => values[at]?.timestampMs ?? 0;
  const textsOf = async (more: Partial<ReadRequest>): Promise<string> =>
    (await read(log, 2, { partitions: [0], ...more })).records.map(textOfValue).join('');
  expect(await textsOf({ from: { type: 'offset', offset: offset(3) } })).toBe('de');
  expect(await textsOf({ from: { type: 'last', count: 2 } })).toBe('de');
  expect(await textsOf({ from: { type: 'last', count: 0 } })).toBe('');
  expect(await textsOf({ from: { type: 'time', timestampMs: timeOf(1) + 1 } })).toBe('cde');
  expect(await textsOf({ until: { type: 'offset', offset: offset(2) } })).toBe('ab');
  expect(await textsOf({ until: { type: 'time', timestampMs: timeOf(3) } })).toBe('abc');
  expect(await textsOf({ limit: 4 })).toBe('abcd');
  expect(await textsOf({ follow: true, until: { type: 'offset', offset: offset(5) } })).toBe('abcde');
});

test.each([
  ['an offset beyond the end', { partitions: [0], from: { type: 'offset', offset: offset(9) } }, 'OFFSET_OUT_OF_RANGE'],
  ['an offset of many partitions', { from: { type: 'offset', offset: offset(0) } }, 'INVALID_REQUEST'],
  ['a partition that is not there', { partitions: [7] }, 'INVALID_PARTITIONS'],
  ['a topic that is not there', { topic: 'clicks' }, 'UNKNOWN_TOPIC'],
] satisfies [string, Partial<ReadRequest>, string][])(
  'a read of %s is rejected with its reason',
  async (_what, more, reason) => {
    const log = await new LogCluster(16).start();
    const { status } = await read(log, 1, more);
    assert(status !== undefined, 'the stream has ended');
    expect(detailsOf(status).reason).toBe(reason);
  },
);

test('a following reader gets new records from every partition, up to the requested count', async () => {
  const log = await new LogCluster(17).start();
  const request = readRequestCodec.encode({ ...whole, follow: true, from: { type: 'last', count: 0 }, limit: 3 });
  const reader = log.cluster.open(3, 'odradek.v1.RecordService/Read');
  reader.stream.send([request]);
  reader.stream.end();
  await log.cluster.run(7_000);
  expect(reader.messages).toEqual([]);
  for (const partition of [0, 1, 2])
    await log.cluster.call(
      1,
      'RecordService/Publish',
      publishCodecs,
      callOf([textRecord(`to ${partition}`)], partition),
    );
  await log.cluster.run(2_000, () => reader.status !== undefined);
  expect(reader.status?.name).toBe('ok');
  const values = reader.messages.flatMap((bytes) => {
    const page = readResponseCodec.decode(bytes);
    return page.ok ? page.value.records.map(({ value }) => value) : [];
  });
  expect(values).toEqual(['to 0', 'to 1', 'to 2']);
});

test('unreadable records are reported with their offsets, and the read continues after them', async () => {
  const log = await new LogCluster(18).start();
  await log.produce(1, 0, testBatch('before'));
  const garbage = testBatch('garbage');
  garbage.ownedBytes.fill(0xff, batchHeaderBytes);
  await log.produce(1, 0, { ...garbage, ownedBytes: Uint8Array.from(withNewChecksum(garbage.ownedBytes)) });
  await log.produce(1, 0, testBatch('after'));
  const { records, unreadable, status } = await read(log, 2);
  expect(records.map(({ value }) => value)).toEqual(['before', 'after']);
  expect(unreadable).toMatchObject([{ partition: 0, firstOffset: 1, lastOffset: 1 }]);
  expect(status?.name).toBe('ok');
});

test('a leader failure during a publish loses no record and writes none twice', async () => {
  const log = await new LogCluster(19, replicated).start();
  const outcomes: string[] = [];
  const texts = Array.from({ length: 40 }, (_, at) => `r${at}`);
  for (const [at, text] of texts.entries()) {
    const request = publishRequestCodec.encode(callOf([textRecord(text)], 0));
    log.cluster.begin({ id: 2, method: 'odradek.v1.RecordService/Publish', request, deadlineMs: 20_000 }, (outcome) =>
      outcomes.push(outcome.ok ? 'ok' : `${outcome.problem.name} ${outcome.problem.message}`),
    );
    if (at === 20) log.cluster.nodes[0]?.powerCut();
    await log.cluster.run(3);
  }
  await log.cluster.run(25_000, () => outcomes.length === texts.length);
  expect(outcomes).toEqual(texts.map(() => 'ok'));
  const { records } = await read(log, 2, { partitions: [0] });
  expect(records.length).toBe(texts.length);
  expect(new Set(records.map(textOfValue))).toEqual(new Set(texts));
});

test('records that are too large together are rejected before any of them is written', async () => {
  const log = await new LogCluster(20).start();
  const large = 'x'.repeat(700_000);
  const records = [textRecord('small', { key: 'a' }), textRecord(large, { key: 'b' }), textRecord(large, { key: 'b' })];
  const refusal = await log.cluster.callUnary(
    1,
    'odradek.v1.RecordService/Publish',
    publishRequestCodec.encode(callOf(records)),
  );
  assert(!refusal.ok, 'it is refused');
  expect(detailsOf(refusal.problem)).toMatchObject({ reason: 'MESSAGE_TOO_LARGE' });
  expect((await read(log, 1)).records).toEqual([]);
  const unknown = odradek.v1.PublishRequest.encode({ topic: 'orders' }).finish();
  expect((await log.cluster.callUnary(1, 'odradek.v1.RecordService/Publish', unknown)).ok).toBe(false);
});
