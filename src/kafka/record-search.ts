/**
 * Finds the first record at or after a given timestamp. A timestamp lookup in a partition returns only the first offset
 * of the batch, but a Kafka client expects the offset of the record.
 */
import { findPartitionHandle, type LocalBroker } from '../api/log/requests.ts';
import type { Offset } from '../base/positions.ts';
import type { OffsetSpec, PartitionHandle } from '../broker/partition-handles.ts';
import { decompressRecords, type DecompressionLimits } from '../record/decompress.ts';
import { BatchHeader } from '../record/header.ts';
import type { OffsetResult, PartitionResult } from '../wire/api/log-values.ts';
import type { KafkaCall } from './handler.ts';

/**
 * These limits exist because decompression blocks the event loop. If a batch exceeds the limits, the client gets the
 * first offset of the batch.
 */
const decompressionLimits: DecompressionLimits = { freeBytes: 8 * 1024 * 1024, ratioMax: 1, bytesMax: 8 * 1024 * 1024 };

/**
 * Finds the first record at or after the requested timestamp, in the batch that starts at `found.offset`. If the client
 * did not search for a timestamp, the function returns `found` unchanged.
 */
export async function findRecordByTime(
  call: KafkaCall,
  host: LocalBroker,
  found: PartitionResult<OffsetResult>,
  wanted: OffsetSpec | undefined,
): Promise<PartitionResult<OffsetResult>> {
  if (found.problem !== undefined || found.offset === undefined) return found;
  const sinceMs = wanted?.type === 'at-time' ? wanted.timestampMs : found.timestampMs;
  if (sinceMs === undefined) return found;
  const handle = findPartitionHandle({ host, context: call.context }, found, 'describe');
  if (!handle.ok) return { ...found, problem: handle.problem };
  const batch = await readBatch(call, handle.value, found.offset);
  const records = batch && decompressRecords(batch, decompressionLimits);
  if (records?.ok !== true) return found;
  const cursor = records.value;
  while (cursor.next())
    if (cursor.offset >= found.offset && cursor.timestampMs >= sinceMs)
      return { ...found, offset: cursor.offset, timestampMs: cursor.timestampMs };
  return found;
}

/**
 * Returns the batch that contains the offset `from`. If compaction has removed that batch, the function returns the
 * next one. The result is undefined if no batch can be read, for example because the batch is not committed yet.
 */
export async function readBatch(
  { clock, context, log }: KafkaCall,
  handle: PartitionHandle,
  from: Offset,
): Promise<BatchHeader | undefined> {
  const range = { from, bytesMin: 1, bytesMax: 1 };
  const terms = { allowFollower: false, leaderEpoch: undefined, deadlineMs: clock.monotonicMs() };
  const read = await log.readLimiter.run(context.peer, () => handle.fetch({ ...range, ...terms }).outcome);
  return read.type === 'read' && read.ownedBytes.length > 0 ? new BatchHeader(read.ownedBytes) : undefined;
}
