/**
 * Entries and snapshots of the metadata log. The Raft log stores these entries on disk, so every release must be able
 * to read old entries.
 */
import { parsePosition } from '../../base/result.ts';
import { parseLogIndex } from '../../base/positions.ts';
import type { AnsweredRequest, MetadataBatch, MetadataRecord } from '../../metadata/records.ts';
import type { MetadataSnapshot } from '../../metadata/snapshot.ts';
import type { Codec } from '../../ports/codec.ts';
import type { Entry } from '../../raft/entry.ts';
import { messageCodec, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { answerFromWire, answerToWire } from './metadata-results.ts';
import { recordFromWire, recordToWire } from './metadata-records.ts';

const wire = odradek.internal.v1;
type WireRequest = odradek.internal.v1.AnsweredRequest.$Properties;

export const metadataBatchCodec: Codec<MetadataBatch> = messageCodec(
  wire.MetadataBatch,
  ({ number, requests: [first, ...further], records }) => ({
    number,
    ...(first === undefined ? {} : { request: requestToWire(first) }),
    records: records.map(recordToWire),
    furtherRequests: further.map(requestToWire),
  }),
  ({ number, request, records, furtherRequests }) => ({
    number: valueOrFail('number', parsePosition<number>('batch number', number)),
    requests: request ? [request, ...furtherRequests].map(requestFromWire) : [],
    records: records.map(recordFromWire),
  }),
);

export const metadataSnapshotCodec: Codec<MetadataSnapshot> = messageCodec(
  wire.MetadataSnapshot,
  ({ revision, batchCount, records, requests }) => ({
    revision,
    batchCount,
    records: Array.from(records, recordToWire),
    requests: Array.from(requests, (request) => ({ ...requestToWire(request), index: request.index })),
  }),
  ({ revision, batchCount, records, requests }) => ({
    revision: valueOrFail('revision', parseLogIndex(revision)),
    batchCount: valueOrFail('batch_count', parsePosition<number>('number of batches', batchCount)),
    records: records.map(recordFromWire),
    requests: requests.map((request) => ({
      ...requestFromWire(request),
      index: valueOrFail('index', parseLogIndex(request.index)),
    })),
  }),
);

function requestToWire({ requestId, answer }: AnsweredRequest): WireRequest {
  return { requestId, answer: answerToWire(answer) };
}

function requestFromWire({ requestId, answer }: WireRequest): AnsweredRequest {
  return { requestId: requestId ?? '', answer: answerFromWire(answer ?? {}) };
}

const noBytes = new Uint8Array(0);

/** Removes the password hashes from metadata records, because clients can read these records. */
export function* hidePasswords(records: Iterable<MetadataRecord>): Iterable<MetadataRecord> {
  for (const record of records)
    yield record.type === 'credential-set'
      ? { ...record, credential: { ...record.credential, salt: noBytes, storedKey: noBytes, serverKey: noBytes } }
      : record;
}

/**
 * Every record with password hashes contains a mechanism name with this prefix. A log entry without this text has no
 * password hashes.
 */
const mechanismPrefix = 'SCRAM-';

export function withoutPasswords(entry: Entry): Entry {
  const { payload } = entry;
  if (payload.type !== 'command') return entry;
  const { buffer, byteOffset, byteLength } = payload.bytes;
  if (!Buffer.from(buffer, byteOffset, byteLength).includes(mechanismPrefix)) return entry;
  const batch = metadataBatchCodec.decode(payload.bytes);
  const bytes = batch.ok
    ? metadataBatchCodec.encode({ ...batch.value, records: [...hidePasswords(batch.value.records)] })
    : noBytes;
  return { ...entry, payload: { ...payload, bytes } };
}
