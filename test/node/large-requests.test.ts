/**
 * Tests requests that are within the size limit of the listener, but would be expensive to decode.
 */
import { beforeAll, expect, test } from 'vitest';
import { requestFieldsMax } from '../../src/api/server/methods.ts';
import { ClusterHarness } from './cluster-harness.ts';

const cluster = new ClusterHarness(1, 1, ['quorum', 'broker']);
beforeAll(() => cluster.run(20_000, () => cluster.running[0]?.isServing === true));

/** Returns a request that contains only empty nested messages in one field. */
function emptyMessages(fieldNumber: number, count: number): Uint8Array {
  return Buffer.alloc(2 * count, Uint8Array.of((fieldNumber << 3) | 2, 0));
}

test.each([
  ['LogService/Produce', 3],
  ['LogService/ProduceStream', 4],
  ['LogService/FetchStream', 1],
  ['RecordService/Publish', 3],
  ['RecordService/Read', 1],
  ['TransactionService/Transact', 4],
])('%s stops decoding a request with too many fields', async (method, fieldNumber) => {
  const request = emptyMessages(fieldNumber, requestFieldsMax + 1);
  const { status } = await cluster.stream(1, `odradek.v1.${method}`, request, 1000);
  expect(status?.name).toBe('invalid-argument');
  expect(status?.message).toContain(`more than ${requestFieldsMax} fields`);
});

test('a method with a stream of responses rejects a request above 1 MiB without decoding it', async () => {
  const { status } = await cluster.stream(1, 'odradek.v1.RecordService/Read', emptyMessages(1, 600_000), 1000);
  expect(status?.message).toContain('has 1200000 bytes, but only 1048576 are allowed');
});
