/**
 * Responses with large records, and with compressed batches that are much larger after decompression.
 */
import { expect, test } from 'vitest';
import type { TopicId } from '../../../src/base/ids.ts';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import { RecordPages, type RecordPageOptions } from '../../../src/api/record/render.ts';
import { BatchEncoder } from '../../../src/record/encoder.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import type { ReadResponse } from '../../../src/wire/api/records.ts';
import { batchOf, plainRecords } from '../../record/batch-fixture.ts';

const mebibyte = 1024 * 1024;

function pagesOf(batches: readonly Uint8Array[], options: Partial<RecordPageOptions> = {}): RecordPages {
  let next = offset(0);
  for (const batch of batches) {
    const header = new BatchHeader(batch);
    header.assign({ baseOffset: next, leaderEpoch: leaderEpoch(0) });
    next = offset(header.nextOffset);
  }
  const reader = {
    topicId: 'a'.repeat(32) as TopicId,
    partition: 0,
    next: offset(0),
    end: undefined,
    fromTimeMs: undefined,
    untilTimeMs: undefined,
    isOver: false,
  };
  const bytes = new Uint8Array(Buffer.concat(batches));
  return new RecordPages(
    reader,
    { ownedBatches: bytes },
    { rendering: 'text', responseBytesMax: mebibyte, ...options },
  );
}

function allOf(pages: RecordPages): readonly ReadResponse[] {
  const replies: ReadResponse[] = [];
  for (let page = pages.take(Infinity); page !== undefined; page = pages.take(Infinity)) replies.push(page);
  return replies;
}

test('of batches with several megabytes one is decompressed per reply, so that other reads get their turn', () => {
  // Each batch has a few hundred bytes, and its decompression takes tens of milliseconds.
  const value = 'x'.repeat(2 * mebibyte);
  const bomb = batchOf([{ key: null, value, timestampMs: 1 }], {}, 'zstd');
  expect(bomb.length).toBeLessThan(1000);
  const replies = allOf(pagesOf(Array.from({ length: 6 }, () => Uint8Array.from(bomb))));
  expect(replies.map(({ records, unreadable }) => [records.length, unreadable.length])).toEqual(
    Array.from({ length: 6 }, () => [0, 1]),
  );
});

test('the response contains only the start of the longest fields if the request limits the size of records', () => {
  const headers = [{ name: 'trace', value: '7' }];
  // Kafka clients write such records. The limit of the broker applies to the compressed size.
  const encoder = new BatchEncoder({ batchBytesTarget: mebibyte, batchBytesMax: 12 * mebibyte, codec: 'zstd' });
  encoder.append({ key: 'ada', value: 'ä'.repeat(5 * mebibyte), headers, timestampMs: 1 });
  const [reply] = allOf(pagesOf([encoder.finishOwned()], { recordBytesMax: 100 }));
  // The other fields have 9 bytes. Half of a character is omitted.
  expect(reply?.records).toMatchObject([
    { key: 'ada', value: 'ä'.repeat(45), headers, completeBytes: 10 * mebibyte + 9, notRendered: [] },
  ]);
  const [complete] = allOf(pagesOf([batchOf(plainRecords(2), {}, 'none')], { recordBytesMax: 100 }));
  expect(complete?.records[0]).not.toHaveProperty('completeBytes');
});

test('small compressed batches share a reply', () => {
  const batches = Array.from({ length: 10 }, () => batchOf(plainRecords(20), {}, 'zstd'));
  expect(allOf(pagesOf(batches)).map(({ records }) => records.length)).toEqual([200]);
});

test('a value with thousands of nested levels is returned as text instead of JSON', () => {
  const value = '['.repeat(10_000) + ']'.repeat(10_000);
  const [reply] = allOf(pagesOf([batchOf([{ key: null, value, timestampMs: 1 }], {}, 'none')], { rendering: 'json' }));
  expect(reply?.records[0]?.notRendered).toEqual([expect.stringContaining('more than 30 nested levels')]);
});

test('a JSON string of many megabytes causes no error', () => {
  const value = `"${'a'.repeat(12 * 1024 * 1024)}"`;
  const encoder = new BatchEncoder({ batchBytesTarget: mebibyte, batchBytesMax: 16 * mebibyte, codec: 'none' });
  encoder.append({ key: null, value, timestampMs: 1 });
  const [reply] = allOf(pagesOf([encoder.finishOwned({})], { rendering: 'json', responseBytesMax: 32 * mebibyte }));
  expect(reply?.records).toHaveLength(1);
});

test('a record with very many empty headers is skipped before a search reads its headers', () => {
  const headers = Array.from({ length: 10_001 }, () => ({ name: '', value: null }));
  const batch = batchOf([{ key: null, value: null, headers, timestampMs: 1 }], {}, 'zstd');
  const [reply] = allOf(pagesOf([batch], { matches: () => expect.unreachable() }));
  expect(reply?.records).toEqual([]);
  expect(reply?.unreadable[0]?.message).toContain('10001 headers');
});

test('empty records are divided into several responses', () => {
  const records = Array.from({ length: 10_000 }, () => ({ key: null, value: null, timestampMs: 1 }));
  expect(allOf(pagesOf([batchOf(records, {}, 'zstd')])).length).toBeGreaterThan(1);
});
