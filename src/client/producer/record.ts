/**
 * Checks the records that a program sends. TypeScript detects fields of the wrong type, but a JavaScript program can
 * still pass such fields. The code in this file runs for every record.
 */
import type { FieldToWrite, NewHeader, NewRecord } from '../../record/new-record.ts';
import { describeValue, OdradekError } from '../errors.ts';
import { checkRecord, headerList, type RecordToSend } from '../topic.ts';

export type ScratchRecord = { -readonly [Name in keyof NewRecord]: NewRecord[Name] };

/** Copies the fields of the record into `target`, so that the caller can reuse `target` for all records. */
export function readRecord(
  topic: string,
  given: RecordToSend,
  clock: { readonly wallMs: number },
  target: ScratchRecord,
): NewRecord {
  checkRecord(given);
  const { key = null, value, headers, timestampMs } = given;
  if (!isField(key)) throw wrongType(topic, `its key is ${describeValue(key)}`);
  if (!isField(value))
    throw Array.isArray(given)
      ? invalidRecord(topic, 'the record is a list; to send several records, use sendMany(topic, records)')
      : wrongType(topic, `its value is ${describeValue(value)}`);
  target.key = key;
  target.value = value;
  target.headers = headers === undefined ? undefined : checkHeaders(topic, headers);
  target.timestampMs = timestampMs === undefined ? clock.wallMs : checkTimestamp(topic, timestampMs);
  return target;
}

export function checkPartition(topic: string, partition: number, partitionCount: number): number {
  if (Number.isInteger(partition) && partition >= 0 && partition < partitionCount) return partition;
  throw invalidRecord(
    topic,
    `its partition is ${partition}, but the topic has ${partitionCount === 1 ? 'only partition 0' : `the partitions 0 to ${partitionCount - 1}`}`,
  );
}

function checkTimestamp(topic: string, timestampMs: number): number {
  if (Number.isInteger(timestampMs) && timestampMs >= 0 && timestampMs < 2 ** 48) return timestampMs;
  throw invalidRecord(topic, `its timestampMs is ${timestampMs}, which is not a time in whole milliseconds since 1970`);
}

function checkHeaders(topic: string, headers: NonNullable<RecordToSend['headers']>): readonly NewHeader[] {
  const list = headerList(headers);
  for (const { name, value } of list) {
    if (!isField(name)) throw wrongType(topic, `the name of one of its headers has the type ${typeof name}`);
    if (!isField(value)) throw wrongType(topic, `the type of its header ${String(name)} is ${typeof value}`);
  }
  return list;
}

function wrongType(topic: string, why: string): OdradekError {
  const types =
    'keys, values and headers must be strings, bytes or null; to send objects, define the topic with json()';
  return invalidRecord(topic, `${why}; ${types}`);
}

function invalidRecord(topic: string, why: string): OdradekError {
  return new OdradekError({
    code: 'invalid-request',
    message: `cannot send a record to ${topic}: ${why}`,
    facts: { topic },
  });
}

function isField(value: unknown): value is FieldToWrite {
  return typeof value === 'string' || value === null || value instanceof Uint8Array;
}
