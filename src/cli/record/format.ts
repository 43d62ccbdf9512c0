/**
 * The output formats of `odradek consume`, and the parser for `odradek produce --format ndjson`. Both commands use the
 * same JSON lines. In JSON, a key or value is a string if its bytes are valid UTF-8. Otherwise, it is { "base64": "…"
 * }. A missing key or value is null.
 */
import { suggestion } from '../../base/nearest-name.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { ConsumedRecord } from '../../client/consumer/record.ts';
import type { FieldToWrite, NewHeader, NewRecord } from '../../record/new-record.ts';
import type { OutputFormat } from '../options.ts';
import { asJson, yamlPrinter } from '../output.ts';
import type { Terminal } from '../terminal.ts';

export type PrintedRecord = Pick<
  ConsumedRecord,
  'partition' | 'offset' | 'timestampMs' | 'keyBytes' | 'valueBytes' | 'headers'
>;

type PlainField = string | null | { readonly base64: string };

export function plainRecord({ partition, offset, timestampMs, keyBytes, valueBytes, headers }: PrintedRecord) {
  return {
    partition,
    offset,
    timestampMs,
    key: plainField(keyBytes),
    value: plainField(valueBytes),
    headers: headers.map(({ name, value }) => ({ name, value: plainField(value) })),
  };
}

const strictDecoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function plainField(bytes: Uint8Array | null): PlainField {
  if (bytes === null) return null;
  try {
    return strictDecoder.decode(bytes);
  } catch {
    return { base64: Buffer.from(bytes).toString('base64') };
  }
}

export interface ParsedRecord {
  readonly record: NewRecord;
  readonly partition: number | undefined;
}

const fieldNames = ['key', 'value', 'headers', 'timestampMs', 'partition', 'offset', 'topic'];

/**
 * Parses a line of the input. If the line is invalid, the result contains the reason, such as "is not a JSON object".
 * The caller writes the line number before this text.
 */
export function parseRecordLine(line: string, nowMs: number): Result<ParsedRecord, string> {
  const parsed = parseJson(line);
  if (!isObject(parsed)) return refused('is not a JSON object');
  const unknown = Object.keys(parsed).find((name) => !fieldNames.includes(name));
  if (unknown !== undefined) return refused(`has the unknown field ${unknown}${suggestion(unknown, fieldNames)}`);
  const { key = null, value, headers = [], timestampMs = nowMs, partition } = parsed;
  // In a compacted topic, a null value deletes the record's key, so a missing `value` field must not count as null. The
  // user must write null explicitly.
  if (value === undefined) return refused('has no value; write null for a record without a value');
  const [keyBytes, valueBytes] = [parseField(key), parseField(value)];
  if (keyBytes === undefined) return refused(`has a key that is not ${fieldFormat}`);
  if (valueBytes === undefined) return refused(`has a value that is not ${fieldFormat}`);
  if (!isWholeNumber(timestampMs)) return refused('has a timestampMs that is not a number of milliseconds since 1970');
  if (partition !== undefined && !isWholeNumber(partition))
    return refused('has a partition that is not a whole number');
  const newHeaders = Array.isArray(headers) ? headers.map(parseHeader) : [undefined];
  if (!newHeaders.every((header) => header !== undefined))
    return refused('has headers that are not a list of {"name": …, "value": …}');
  return ok({ record: { key: keyBytes, value: valueBytes, timestampMs, headers: newHeaders }, partition });
}

const fieldFormat = 'a string, null or {"base64": "…"}';

function parseJson(line: string): unknown {
  try {
    return JSON.parse(line) as unknown;
  } catch {
    return undefined;
  }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isWholeNumber(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function parseField(field: unknown): FieldToWrite | undefined {
  if (typeof field === 'string' || field === null) return field;
  if (!isObject(field) || Object.keys(field).length !== 1) return undefined;
  const { base64 } = field;
  if (typeof base64 !== 'string') return undefined;
  const bytes = Buffer.from(base64, 'base64');
  // `Buffer.from` ignores characters that are not base64. This comparison detects them.
  return bytes.toString('base64') === base64 ? bytes : undefined;
}

function parseHeader(header: unknown): NewHeader | undefined {
  if (!isObject(header)) return undefined;
  const [name, value] = [parseField(header['name']), parseField(header['value'] ?? null)];
  return name === undefined || name === null || value === undefined ? undefined : { name, value };
}

export interface RecordPrinter {
  /** Prints all records with one write. One write per record would use most of the command's run time. */
  print(records: readonly PrintedRecord[]): void;
  /** The caller must call `end` after the last record. */
  end(): void;
}

export async function recordPrinter(terminal: Terminal, output: OutputFormat): Promise<RecordPrinter> {
  if (output === 'json') return jsonArrayPrinter(terminal);
  if (output === 'table') return { print: (records) => terminal.out(valueLines(records)), end() {} };
  const asYaml = output === 'yaml' ? await yamlPrinter() : asJson;
  const textOf = output === 'yaml' ? (record: PrintedRecord) => asYaml([plainRecord(record)]) : texts[output];
  return {
    print: (records) => terminal.out(records.map(textOf).join('')),
    end() {},
  };
}

/** Returns the bytes of the values unchanged, because another program may read the output. */
function valueLines(records: readonly PrintedRecord[]): Buffer {
  const values = records.map(({ valueBytes }) => valueBytes ?? Buffer.of());
  const size = values.reduce((sum, { length }) => sum + length + 1, 0);
  const lines = Buffer.alloc(size, '\n');
  let at = 0;
  for (const value of values) {
    lines.set(value, at);
    at += value.length + 1;
  }
  return lines;
}

const texts: Readonly<Record<Exclude<OutputFormat, 'table' | 'json' | 'yaml'>, (record: PrintedRecord) => string>> = {
  wide(record) {
    const { partition, offset, timestampMs, key, value, headers } = plainRecord(record);
    const text = value === null ? '(tombstone)' : fieldText(value);
    const columns = [`${partition}:${offset}`, new Date(timestampMs).toISOString(), fieldText(key), text];
    return `${[...columns, ...headers.map((header) => `${header.name}=${fieldText(header.value)}`)].join('\t')}\n`;
  },
  ndjson: (record) => asJson(plainRecord(record)),
  name: ({ partition, offset }) => `${partition}:${offset}\n`,
};

/** Prints the records as one JSON array, and does not keep them in memory. */
function jsonArrayPrinter(terminal: Terminal): RecordPrinter {
  let separator = '[';
  return {
    print(records) {
      if (records.length === 0) return;
      terminal.out(separator + records.map((record) => asJson(plainRecord(record)).trimEnd()).join(','));
      separator = ',';
    },
    end: () => terminal.out(separator === '[' ? '[]\n' : ']\n'),
  };
}

function fieldText(field: PlainField): string {
  if (field === null) return '';
  return typeof field === 'string' ? field : `base64:${field.base64}`;
}
