/**
 * `odradek search`: prints the records of a topic that match a text, a key or a header. The search runs on the node
 * that receives the request.
 */
import { offset } from '../../base/positions.ts';
import type { FieldToWrite } from '../../record/new-record.ts';
import {
  searchRequestCodec,
  searchResponseCodec,
  type ReadFrom,
  type ReadUntil,
  type RecordFilter,
  type RenderedRecord,
  type SearchResponse,
} from '../../wire/api/records.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { usageError } from '../errors.ts';
import { readOptionalNumber } from '../input.ts';
import { recordProgress } from '../output.ts';
import { recordPrinter, type PrintedRecord } from './format.ts';
import { parseOffsetRange, type OffsetSpec } from './offset-range.ts';

interface SearchOptions {
  readonly from: string;
  readonly limit: string;
  readonly partition?: string;
  readonly key?: string;
  readonly header?: string;
}

export async function searchRecords(
  context: CommandContext,
  topic: string,
  text: string | undefined,
  options: SearchOptions,
): Promise<void> {
  const filter = { text: text ?? '', key: options.key, header: parseHeader(options.header) };
  if (filter.text === '' && filter.key === undefined && filter.header === undefined)
    throw usageError('the search has no condition', 'add a text, --key or --header: odradek search orders "some text"');
  const { from, until } = parseOffsetRange('--from', options.from, context.clock.wallMs());
  const partition = readOptionalNumber('--partition', options.partition);
  const limit = readOptionalNumber('--limit', options.limit);
  const read = {
    topic,
    partitions: partition === undefined ? [] : [partition],
    from: readFrom(from),
    until: readUntil(until),
    // The command requests one more record than it prints, to find out whether the topic contains more matching
    // records.
    limit: limit === undefined ? undefined : limit + 1,
    follow: false,
    rendering: 'bytes',
  } as const;
  const { terminal, clock } = context;
  const printer = await recordPrinter(terminal, context.options.output);
  const progress = recordProgress(terminal, clock, 'read');
  let found = 0;
  const limitOrAll = limit ?? Infinity;
  const print = ({ records, unreadable, searchedOffsets, totalOffsets }: SearchResponse): void => {
    for (const each of unreadable)
      terminal.err(`partition ${each.partition}, offsets ${each.firstOffset} to ${each.lastOffset}: ${each.message}\n`);
    for (const record of records) {
      found += 1;
      if (found <= limitOrAll) printer.print([printedRecord(record)]);
    }
    progress.showText(
      `searched ${searchedOffsets} of ${totalOffsets} offsets, found ${Math.min(found, limitOrAll)} records`,
    );
  };
  const call = {
    method: 'odradek.v1.RecordService/Search',
    request: { read, filter },
    codecs: [searchRequestCodec, searchResponseCodec],
    effect: 'read',
    purpose: `search topic ${topic}`,
  } as const;
  try {
    await callCluster(context, (_, { caller }) => caller.receive(call, print, { timeoutMs: Infinity }));
  } finally {
    progress.end();
  }
  printer.end();
  if (found > limitOrAll)
    terminal.err('the topic contains more matching records; to print more of them, set --limit or --from\n');
}

function parseHeader(written: string | undefined): RecordFilter['header'] {
  if (written === undefined) return undefined;
  const [name = '', ...value] = written.split('=');
  return { name, value: value.length === 0 ? null : value.join('=') };
}

function readFrom(from: OffsetSpec): ReadFrom {
  if (from.type === 'offset') return { type: 'offset', offset: offset(from.offset) };
  if (from.type === 'before-end') return { type: 'last', count: from.count };
  return from.type === 'end' ? { type: 'last', count: 0 } : from;
}

function readUntil(until: OffsetSpec | undefined): ReadUntil {
  if (until === undefined || until.type === 'end') return { type: 'end' };
  if (until.type === 'offset') return { type: 'offset', offset: offset(until.offset) };
  if (until.type === 'time') return until;
  throw usageError('the end of a search must be an offset, a time or the end of the topic');
}

function printedRecord({ partition, offset, timestampMs, key, value, headers }: RenderedRecord): PrintedRecord {
  return {
    partition,
    offset,
    timestampMs: timestampMs ?? 0,
    keyBytes: bytesOf(key),
    valueBytes: value === null || typeof value === 'string' || value instanceof Uint8Array ? bytesOf(value) : null,
    headers: headers.map((header) => ({ name: header.name, value: bytesOf(header.value) })),
  };
}

function bytesOf(field: FieldToWrite): Buffer | null {
  return field === null ? null : Buffer.from(field as Uint8Array);
}
