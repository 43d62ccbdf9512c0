/**
 * Messages of `odradek.v1.RecordService`, and the conversion of `google.protobuf.Value` to JSON.
 */
import type { Offset } from '../../base/positions.ts';
import type { Codec } from '../../ports/codec.ts';
import type { FieldToWrite, NewHeader } from '../../record/new-record.ts';
import { checkLength, messageCodec, failField, timestampFromWire, timestampToWire } from '../fields.ts';
import { google, odradek } from '../generated/messages.js';
import { count, enumNames, optionalFrom, textFrom } from '../request-fields.ts';
import { limitFrom, offsetFrom, partitionErrorFrom, partitionErrorToWire, type PartitionError } from './log-values.ts';

export type JsonValue =
  | null
  | boolean
  | number
  | string
  | readonly JsonValue[]
  | { readonly [name: string]: JsonValue };

type WireValue = google.protobuf.Value.$Properties;

/**
 * Maximum nesting depth of a JSON value. protobufjs decodes messages up to a depth of 100, and each level of JSON
 * objects needs three nested protobuf messages.
 */
export const jsonDepthMax = 30;

export function jsonToWire(value: JsonValue): WireValue {
  if (value === null) return { nullValue: google.protobuf.NullValue.NULL_VALUE };
  if (typeof value === 'boolean') return { boolValue: value };
  if (typeof value === 'number') return { numberValue: value };
  if (typeof value === 'string') return { stringValue: value };
  if (isList(value)) return { listValue: { values: value.map(jsonToWire) } };
  // A client can send a field with the name `__proto__`. `fromEntries` stores it like any other field, whereas an
  // assignment would change the prototype of the object.
  const fields = Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, jsonToWire(inner)]));
  return { structValue: { fields } };
}

export function jsonFromWire(field: string, wire: WireValue): JsonValue {
  const { boolValue, numberValue, stringValue, structValue, listValue, nullValue } = wire;
  if (typeof boolValue === 'boolean') return boolValue;
  if (typeof numberValue === 'number')
    return Number.isFinite(numberValue) ? numberValue : failField(field, numberValue, 'must be a JSON number');
  if (typeof stringValue === 'string') return stringValue;
  if (structValue)
    return Object.fromEntries(
      Object.entries(structValue.fields ?? {}).map(([name, inner]) => [name, jsonFromWire(field, inner)]),
    );
  if (listValue) return (listValue.values ?? []).map((inner) => jsonFromWire(field, inner));
  return typeof nullValue === 'number' ? null : failField(field, undefined, 'must be a JSON value');
}

function isList(value: object): value is readonly JsonValue[] {
  return Array.isArray(value);
}

export interface PublishRequest {
  readonly topic: string;
  /** If the partition is undefined, the key of each record selects the partition. */
  readonly partition: number | undefined;
  readonly records: readonly RecordToPublish[];
}

export interface RecordToPublish {
  readonly key: FieldToWrite;
  readonly value: FieldToWrite;
  readonly headers: readonly NewHeader[];
  /** If the timestamp is undefined, the record gets the current time. */
  readonly timestampMs: number | undefined;
}

export type PublishedRecord = { readonly partition: number } & (
  | { readonly problem: undefined; readonly offset: Offset }
  | { readonly problem: PartitionError; readonly offset: undefined }
);

export type RenderingName = 'text' | 'json' | 'bytes';

export type ReadFrom =
  | { readonly type: 'start' }
  | { readonly type: 'offset'; readonly offset: Offset }
  | { readonly type: 'time'; readonly timestampMs: number }
  | { readonly type: 'last'; readonly count: number };

export type ReadUntil =
  | { readonly type: 'end' }
  | { readonly type: 'offset'; readonly offset: Offset }
  | { readonly type: 'time'; readonly timestampMs: number };

export interface ReadRequest {
  readonly topic: string;
  /** The partitions to read; an empty list selects all partitions of the topic. */
  readonly partitions: readonly number[];
  readonly from: ReadFrom;
  readonly until: ReadUntil;
  /** Maximum number of records in all responses together; undefined if there is no limit. */
  readonly limit: number | undefined;
  readonly follow: boolean;
  readonly rendering: RenderingName;
  /**
   * Maximum size of a record in the response. The node truncates larger records. The value is undefined if there is no
   * limit.
   */
  readonly recordBytesMax?: number | undefined;
}

/** The value of a record in the requested form; null if the record has no value. */
export type RenderedValue = FieldToWrite | { readonly json: JsonValue };

export interface RenderedRecord {
  readonly partition: number;
  readonly offset: Offset;
  /** Timestamp of the record; undefined if the timestamp is outside of the supported range. */
  readonly timestampMs: number | undefined;
  readonly key: FieldToWrite;
  readonly value: RenderedValue;
  readonly headers: readonly { readonly name: string; readonly value: FieldToWrite }[];
  /** Fields that the node could not convert to the requested form, each with the reason. */
  readonly notRendered: readonly string[];
  /** Original size of the record; undefined if the node has not truncated the record. */
  readonly completeBytes?: number | undefined;
}

export interface SkippedRecords {
  readonly partition: number;
  readonly firstOffset: Offset;
  readonly lastOffset: Offset;
  readonly message: string;
}

export interface ReadResponse {
  readonly records: readonly RenderedRecord[];
  readonly unreadable: readonly SkippedRecords[];
}

/** The conditions of a search. A record is found only if it meets all conditions that are set. */
export interface RecordFilter {
  /**
   * This text must occur in the key, in the value, or in a header value. If the text is empty, this condition does not
   * apply.
   */
  readonly text: string;
  readonly key: string | undefined;
  /** The record must have a header with this name and this value. If `value` is null, every value matches. */
  readonly header: { readonly name: string; readonly value: FieldToWrite } | undefined;
}

export interface SearchRequest {
  readonly read: ReadRequest;
  readonly filter: RecordFilter;
}

export interface SearchResponse extends ReadResponse {
  readonly searchedOffsets: number;
  readonly totalOffsets: number;
}

const v1 = odradek.v1;

export const recordsPerRequestMax = 1000;

const renderings = enumNames<RenderingName>({
  text: v1.RecordRendering.RECORD_RENDERING_TEXT,
  json: v1.RecordRendering.RECORD_RENDERING_JSON,
  bytes: v1.RecordRendering.RECORD_RENDERING_BYTES,
});

export const publishRequestCodec: Codec<PublishRequest> = messageCodec(
  v1.PublishRequest,
  ({ topic, partition, records }) => ({ topic, partition: partition ?? null, records: records.map(newRecordToWire) }),
  ({ topic, partition, records }) => {
    checkLength('records', records, recordsPerRequestMax);
    return {
      topic: textFrom('topic', topic),
      partition: optionalFrom(partition, (value) => count('partition', value)),
      records: records.map((record, at) => newRecordFromWire(`records[${at}]`, record)),
    };
  },
);

export const publishResponseCodec: Codec<readonly PublishedRecord[]> = messageCodec(
  v1.PublishResponse,
  (records) => ({
    records: records.map(({ partition, offset, problem }) => {
      const { error, message } = partitionErrorToWire(problem);
      return { partition, offset: offset ?? null, error: error ?? null, message: message ?? null };
    }),
  }),
  ({ records }) => records.map(publishedFromWire),
);

export const readRequestCodec: Codec<ReadRequest> = messageCodec(v1.ReadRequest, readToWire, readFromWire);

export const readResponseCodec: Codec<ReadResponse> = messageCodec(
  v1.ReadResponse,
  ({ records, unreadable: skipped }) => ({ records: records.map(recordToWire), unreadable: [...skipped] }),
  (message) => ({ records: message.records.map(recordFromWire), unreadable: message.unreadable.map(skippedFromWire) }),
);

export const searchRequestCodec: Codec<SearchRequest> = messageCodec(
  v1.SearchRequest,
  ({ read, filter: { text, key, header } }) => ({
    read: readToWire(read),
    filter: { text, key: key ?? null, header: header === undefined ? null : headerToWire(header) },
  }),
  ({ read, filter }) => {
    if (read?.follow === true)
      return failField('read.follow', true, 'must be false, because a search does not wait for new records');
    const { text = '', key, header } = filter ?? {};
    if (!text && typeof key !== 'string' && !header)
      return failField('filter', undefined, 'must have a condition: text, key or header');
    return {
      read: readFromWire(v1.ReadRequest.create(read ?? {})),
      filter: { text: text ?? '', key: key ?? undefined, header: header ? headerFromWire(header) : undefined },
    };
  },
);

export const searchResponseCodec: Codec<SearchResponse> = messageCodec(
  v1.SearchResponse,
  ({ records, unreadable, searchedOffsets, totalOffsets }) => ({
    records: records.map(recordToWire),
    unreadable: [...unreadable],
    searchedOffsets,
    totalOffsets,
  }),
  ({ records, unreadable, searchedOffsets, totalOffsets }) => ({
    records: records.map(recordFromWire),
    unreadable: unreadable.map(skippedFromWire),
    searchedOffsets: count('searched_offsets', searchedOffsets),
    totalOffsets: count('total_offsets', totalOffsets),
  }),
);

function readToWire(request: ReadRequest): odradek.v1.ReadRequest.$Properties {
  const { topic, partitions, from, until, limit, follow, rendering, recordBytesMax } = request;
  return {
    topic,
    partitions: [...partitions],
    ...fromToWire(from),
    ...untilToWire(until),
    limit: limit ?? 0,
    follow,
    rendering: renderings.toWire(rendering),
    recordBytesMax: recordBytesMax ?? 0,
  };
}

function readFromWire(message: odradek.v1.ReadRequest): ReadRequest {
  return {
    topic: textFrom('topic', message.topic),
    partitions: [...new Set(message.partitions.map((partition) => count('partitions', partition)))],
    from: fromFromWire(message),
    until: untilFromWire(message),
    limit: limitFrom('limit', message.limit),
    follow: message.follow,
    rendering:
      message.rendering === v1.RecordRendering.RECORD_RENDERING_UNSPECIFIED
        ? 'text'
        : renderings.fromWire('rendering', message.rendering),
    recordBytesMax: limitFrom('record_bytes_max', message.recordBytesMax),
  };
}

function newRecordToWire({ key, value, headers, timestampMs }: RecordToPublish): odradek.v1.PublishRecord.$Properties {
  const timestamp = timestampMs === undefined ? null : timestampToWire(timestampMs);
  return { ...keyToWire(key), ...valueToWire(value), headers: headers.map(headerToWire), timestamp };
}

function newRecordFromWire(field: string, wire: odradek.v1.PublishRecord.$Properties): RecordToPublish {
  return {
    key: wire.keyBytes ?? wire.key ?? null,
    value: newValueFromWire(field, wire),
    headers: (wire.headers ?? []).map(headerFromWire),
    timestampMs: optionalFrom(wire.timestamp, (value) => timestampFromWire(`${field}.timestamp`, value)),
  };
}

function newValueFromWire(
  field: string,
  { text, json, bytes, tombstone }: odradek.v1.PublishRecord.$Properties,
): FieldToWrite {
  if (tombstone === true) return null;
  if (json) return JSON.stringify(jsonFromWire(`${field}.json`, json));
  return bytes ?? text ?? failField(`${field}.text`, undefined, 'must have a value: text, json, bytes or tombstone');
}

function publishedFromWire(wire: odradek.v1.PublishedRecord.$Properties): PublishedRecord {
  const partition = count('records.partition', wire.partition);
  const problem = partitionErrorFrom(wire);
  if (problem !== undefined) return { partition, problem, offset: undefined };
  return { partition, problem, offset: offsetFrom('records.offset', wire.offset) };
}

function fromToWire(from: ReadFrom): odradek.v1.ReadRequest.$Properties {
  if (from.type === 'offset') return { fromOffset: from.offset };
  if (from.type === 'time') return { fromTime: timestampToWire(from.timestampMs) };
  return from.type === 'last' ? { fromLast: from.count } : {};
}

function fromFromWire({ fromOffset, fromTime, fromLast }: odradek.v1.ReadRequest): ReadFrom {
  if (fromTime) return { type: 'time', timestampMs: timestampFromWire('from_time', fromTime) };
  if (typeof fromLast === 'number') return { type: 'last', count: count('from_last', fromLast) };
  if (typeof fromOffset === 'number') return { type: 'offset', offset: offsetFrom('from_offset', fromOffset) };
  return { type: 'start' };
}

function untilToWire(until: ReadUntil): odradek.v1.ReadRequest.$Properties {
  if (until.type === 'offset') return { untilOffset: until.offset };
  return until.type === 'time' ? { untilTime: timestampToWire(until.timestampMs) } : {};
}

function untilFromWire({ untilOffset, untilTime }: odradek.v1.ReadRequest): ReadUntil {
  if (untilTime) return { type: 'time', timestampMs: timestampFromWire('until_time', untilTime) };
  if (typeof untilOffset === 'number') return { type: 'offset', offset: offsetFrom('until_offset', untilOffset) };
  return { type: 'end' };
}

function recordToWire(record: RenderedRecord): odradek.v1.ReadRecord.$Properties {
  const { partition, offset, timestampMs, key, value, headers, notRendered, completeBytes } = record;
  return {
    partition,
    offset,
    timestamp: timestampMs === undefined ? null : timestampToWire(timestampMs),
    ...keyToWire(key),
    ...valueToWire(value),
    headers: headers.map(headerToWire),
    notRendered: [...notRendered],
    completeBytes: completeBytes ?? null,
  };
}

function recordFromWire(wire: odradek.v1.ReadRecord.$Properties): RenderedRecord {
  const { json, bytes, text } = wire;
  return {
    partition: count('records.partition', wire.partition),
    offset: offsetFrom('records.offset', wire.offset),
    timestampMs: optionalFrom(wire.timestamp, (value) => timestampFromWire('records.timestamp', value)),
    key: wire.keyBytes ?? wire.key ?? null,
    value: json ? { json: jsonFromWire('records.json', json) } : (bytes ?? text ?? null),
    headers: (wire.headers ?? []).map(headerFromWire),
    notRendered: wire.notRendered ?? [],
    completeBytes: optionalFrom(wire.completeBytes, (value) => count('records.complete_bytes', value)),
  };
}

function skippedFromWire(wire: odradek.v1.UnreadableRecords.$Properties): SkippedRecords {
  return {
    partition: count('unreadable.partition', wire.partition),
    firstOffset: offsetFrom('unreadable.first_offset', wire.firstOffset),
    lastOffset: offsetFrom('unreadable.last_offset', wire.lastOffset),
    message: wire.message ?? '',
  };
}

function keyToWire(key: FieldToWrite): { key?: string; keyBytes?: Uint8Array } {
  if (key === null) return {};
  return typeof key === 'string' ? { key } : { keyBytes: key };
}

function valueToWire(value: RenderedValue): odradek.v1.ReadRecord.$Properties {
  if (value === null) return { tombstone: true };
  if (typeof value === 'string') return { text: value };
  return value instanceof Uint8Array ? { bytes: value } : { json: jsonToWire(value.json) };
}

function headerToWire({ name, value }: NewHeader): odradek.v1.RecordHeader.$Properties {
  const wireName = typeof name === 'string' ? name : new TextDecoder().decode(name);
  if (value === null) return { name: wireName };
  return typeof value === 'string' ? { name: wireName, text: value } : { name: wireName, bytes: value };
}

function headerFromWire({ name, text, bytes }: odradek.v1.RecordHeader.$Properties) {
  return { name: name ?? '', value: bytes ?? text ?? null };
}
