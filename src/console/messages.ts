/**
 * Messages of a topic as the pages show them, and the conversion to the formats of the `odradek` command.
 */
import type { ReadRecord } from './api-types.ts';
import { int } from './connect.ts';
import { shellWord } from './format.ts';

/** A message key, a message value or a header value. Binary data is encoded as base64, as in the JSON API. */
export type Payload = { readonly text: string } | { readonly base64: string };

export interface Message {
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: Payload | undefined;
  /** Value of the message; undefined for a tombstone. */
  readonly value: Payload | undefined;
  readonly headers: readonly { readonly name: string; readonly value: Payload | undefined }[];
  /** Size of the whole message. It is set only if the longest fields were truncated in this object. */
  readonly completeBytes: number | undefined;
}

export function messageFrom(record: ReadRecord): Message {
  return {
    partition: int(record.partition),
    offset: int(record.offset),
    timestampMs: Date.parse(record.timestamp ?? ''),
    key: payloadFrom(record.key, record.keyBytes),
    value: payloadFrom(record.text, record.bytes),
    headers: (record.headers ?? []).map(({ name = '', text, bytes }) => ({ name, value: payloadFrom(text, bytes) })),
    completeBytes: record.completeBytes === undefined ? undefined : int(record.completeBytes),
  };
}

function payloadFrom(text: string | undefined, base64: string | undefined): Payload | undefined {
  if (text !== undefined) return { text };
  return base64 === undefined ? undefined : { base64 };
}

export function bytesOf(payload: Payload): Uint8Array<ArrayBuffer> {
  if ('text' in payload) return new TextEncoder().encode(payload.text);
  return Uint8Array.from(atob(payload.base64), (character) => character.charCodeAt(0));
}

/** Size of the key, the value and the headers in bytes. */
export function sizeOf({ key, value, headers, completeBytes }: Message): number {
  if (completeBytes !== undefined) return completeBytes;
  const fields = [key, value, ...headers.flatMap((header) => [{ text: header.name }, header.value])];
  return fields.reduce((sum, field) => sum + (field === undefined ? 0 : bytesOf(field).length), 0);
}

/** Returns lines that `odradek produce --format ndjson` can write to a topic. */
export function toJsonLines(messages: readonly Message[]): string {
  const field = (payload: Payload | undefined) => (payload && 'text' in payload ? payload.text : (payload ?? null));
  return messages
    .map(({ key, value, headers, completeBytes: _size, ...position }) => {
      const plainHeaders = headers.map((header) => ({ name: header.name, value: field(header.value) }));
      return `${JSON.stringify({ ...position, key: field(key), value: field(value), headers: plainHeaders })}\n`;
    })
    .join('');
}

/** Selects the messages that a page shows. The parameters of the URL contain the same values as text. */
export interface MessageView {
  readonly from: 'newest' | 'oldest' | 'offset' | 'time' | 'live';
  /** The page shows only messages of this partition. If the value is undefined, the page shows all partitions. */
  readonly partition: number | undefined;
  readonly offset: number;
  /** Local time, such as `2026-01-31T12:00`. */
  readonly time: string;
  readonly count: number;
  /**
   * The broker returns only messages that contain this text. If the value is undefined, the page shows all messages.
   */
  readonly filter: string | undefined;
  readonly filterBy: FilterName;
}

export const filterNames = { text: 'Key, value and headers', key: 'Whole key', header: 'Header' } as const;

type FilterName = keyof typeof filterNames;

export const viewNames = {
  newest: 'Newest records',
  oldest: 'Oldest records',
  offset: 'From an offset',
  time: 'From a time',
  live: 'New records, live',
} as const;

export const countDefault = 50;
const countMax = 1000;

export function viewFrom(query: Readonly<Record<string, string>>): MessageView {
  const { from = 'newest', partition, offset, time = '', count, filter, by = 'text' } = query;
  const number = (text: string | undefined): number => (/^\d{1,15}$/.test(text ?? '') ? Number(text) : 0);
  return {
    from: Object.hasOwn(viewNames, from) ? (from as MessageView['from']) : 'newest',
    // An offset is valid only in one partition, so a page that starts at an offset shows only one partition.
    partition: partition === undefined && from !== 'offset' ? undefined : number(partition),
    offset: number(offset),
    time,
    count: Math.min(countMax, Math.max(1, number(count) || countDefault)),
    filter,
    filterBy: Object.hasOwn(filterNames, by) ? (by as FilterName) : 'text',
  };
}

/** Maximum number of messages that the page shows in a search or in the live view. */
const keptMessagesMax = 500;
/**
 * Maximum total size of the messages on a page. To stay within this limit, the node sends only the start of large
 * messages.
 */
const pageBytesMax = 32_000_000;
const messageBytesMax = 100_000;

/**
 * Returns a request for RecordService/Read. The caller must add the name of the topic. `messagesMax` is the maximum
 * number of messages that the page keeps.
 */
export function readRequestOf(
  { from, partition, offset, time, count }: MessageView,
  messagesMax = keptMessagesMax,
): object {
  const starts = {
    newest: { fromLast: count },
    oldest: {},
    offset: { fromOffset: offset },
    time: { fromTime: timeOf(time).toISOString() },
    live: { fromLast: 0, follow: true },
  };
  return {
    ...starts[from],
    partitions: partition === undefined ? [] : [partition],
    rendering: 'RECORD_RENDERING_TEXT',
    recordBytesMax: Math.min(messageBytesMax, Math.floor(pageBytesMax / messagesMax)),
  };
}

/** Returns the request for RecordService/Search. A search for the newest messages reads the whole topic. */
export function searchRequestOf(topic: string, view: MessageView): object {
  const { filter = '', filterBy, from } = view;
  const position = from === 'newest' || from === 'live' ? 'oldest' : from;
  const [name = '', ...value] = filter.split('=');
  const header = { name, ...(value.length > 0 && { text: value.join('=') }) };
  const filters = { text: { text: filter }, key: { key: filter }, header: { header } };
  return { read: { topic, ...readRequestOf({ ...view, from: position }) }, filter: filters[filterBy] };
}

export function keepFirst(messages: readonly Message[]): readonly Message[] {
  return messages.slice(0, keptMessagesMax);
}

/**
 * Converts local time to a date. If the text contains no valid time, the function returns the start of the current
 * hour.
 */
function timeOf(time: string): Date {
  const parsed = new Date(time);
  return Number.isNaN(parsed.getTime()) ? new Date(Math.floor(Date.now() / 3_600_000) * 3_600_000) : parsed;
}

/** Returns the `odradek` command that prints the same messages. */
export function commandOf(topic: string, view: MessageView): string {
  const { from, partition, offset, time, count, filter, filterBy } = view;
  const starts = {
    newest: filter === undefined ? `-${count}` : 'start',
    oldest: 'start',
    offset: `${offset}`,
    time: `@${timeOf(time).toISOString()}`,
    live: filter === undefined ? 'end' : 'start',
  };
  const words = [`--from ${starts[from]}`];
  if (partition !== undefined) words.unshift(`--partition ${partition}`);
  if (filter !== undefined) {
    const condition = { text: '', key: '--key ', header: '--header ' }[filterBy] + shellWord(filter);
    return ['odradek search', shellWord(topic), condition, ...words].join(' ');
  }
  if (from === 'live') words.push('--follow');
  else if (from !== 'newest') words.push(`--limit ${count}`);
  return ['odradek consume', shellWord(topic), ...words].join(' ');
}

export interface MergedMessages {
  readonly messages: readonly Message[];
  readonly hasMore: boolean;
}

interface MergeOptions {
  /** Number of messages that were requested from each partition. */
  readonly countEach: number;
  readonly isNewest: boolean;
}

/**
 * Sorts messages by time. If a partition is only partly loaded, the merged list ends at the last loaded message of that
 * partition. Otherwise, the rest of the list could have gaps.
 */
export function mergePartitions(messages: readonly Message[], { countEach, isNewest }: MergeOptions): MergedMessages {
  const direction = isNewest ? -1 : 1;
  const sorted = messages.toSorted((left, right) => direction * compareMessages(left, right));
  const counts = new Map<number, number>();
  let end = sorted.length;
  for (const [at, { partition }] of sorted.entries()) {
    const count = (counts.get(partition) ?? 0) + 1;
    counts.set(partition, count);
    if (count === countEach) end = Math.min(end, at + 1);
  }
  // In a compacted topic, a request for the newest offsets can return fewer messages than requested, although the
  // partition has more.
  const hasMore =
    [...counts.values()].some((count) => count >= countEach) ||
    (isNewest && sorted.some(({ offset }) => offset >= countEach));
  return { messages: sorted.slice(0, end), hasMore };
}

export function compareMessages(left: Message, right: Message): number {
  return left.timestampMs - right.timestampMs || left.partition - right.partition || left.offset - right.offset;
}
