/**
 * The entries that `odradek storage dump` prints. The types define the JSON format of the entries, and `dumpLine`
 * returns the text format.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { LogCheckpoint } from '../../storage/log/checkpoint.ts';
import { counted } from '../output.ts';

/** Valid UTF-8 as text, and other bytes as base64. */
export type DumpedField = { readonly text: string } | { readonly base64: string } | null;

export type DumpEntry =
  | { readonly kind: 'file'; readonly path: string; readonly is: string; readonly sizeBytes: number }
  | {
      readonly kind: 'batch';
      readonly position: number;
      readonly sizeBytes: number;
      readonly baseOffset: number;
      readonly lastOffset: number;
      readonly recordCount: number;
      readonly leaderEpoch: number;
      readonly codec: string;
      readonly timestamps: 'producer' | 'append';
      readonly baseTimestampMs: number;
      readonly maxTimestampMs: number;
      readonly producer: { readonly id: number; readonly epoch: number; readonly baseSequence: number } | null;
      readonly isTransactional: boolean;
      readonly isControl: boolean;
      readonly hasDeleteHorizon: boolean;
    }
  | {
      readonly kind: 'record';
      readonly offset: number;
      readonly timestampMs: number;
      readonly key: DumpedField;
      readonly value: DumpedField;
      readonly headers: readonly { readonly name: DumpedField; readonly value: DumpedField }[];
    }
  /** Records that cannot be decoded, in a batch with a correct checksum. */
  | {
      readonly kind: 'unreadable-records';
      readonly firstOffset: number;
      readonly lastOffset: number;
      readonly why: string;
    }
  /**
   * A damaged part of a file. The offsets from `firstOffset` to `lastOffset` are missing. An unknown offset is null.
   */
  | {
      readonly kind: 'damage';
      readonly position: number;
      readonly endPosition: number;
      readonly firstOffset: number | null;
      readonly lastOffset: number | null;
      readonly why: string;
    }
  /**
   * Entry of a `.stamps` file: the checksum of a batch header, and the durable length of the segment. `batch` is null
   * in an entry without a checksum.
   */
  | {
      readonly kind: 'stamp';
      readonly position: number;
      readonly batch: { readonly position: number; readonly baseOffset: number } | null;
      readonly durable: { readonly position: number; readonly offset: number };
    }
  /** `covered` describes the part of the segment for which the index has entries. */
  | {
      readonly kind: 'index';
      readonly covered: { readonly bytes: number; readonly next: number; readonly maxTimestampMs: number };
      readonly everyBytes: number;
    }
  /**
   * An offset index entry contains the first offset of the batch at `position`. A time index entry contains the latest
   * timestamp before this batch.
   */
  | {
      readonly kind: 'index-entry';
      readonly position: number;
      readonly offset: number | null;
      readonly timestampMsBefore: number | null;
    }
  | { readonly kind: 'checkpoint'; readonly checkpoint: LogCheckpoint }
  /** Zeros at the end of the file, in space that is reserved for later batches. */
  | { readonly kind: 'unwritten'; readonly position: number; readonly endPosition: number };

const fieldLengthMax = 120;
/** The largest valid time of a JavaScript date. */
const dateMsMax = 8.64e15;

/**
 * Returns an entry as one line of text. The columns are not aligned, because alignment needs all entries in memory. A
 * segment can have millions of entries.
 */
export function dumpLine(entry: DumpEntry): string {
  switch (entry.kind) {
    case 'file':
      return `${entry.path}: ${entry.is}, ${entry.sizeBytes} bytes`;
    case 'batch':
      return `at ${entry.position}: ${batchFacts(entry).join(', ')}`;
    case 'record':
      return `  ${recordFacts(entry).join('  ')}`;
    case 'unreadable-records':
      return `  offsets ${entry.firstOffset}-${entry.lastOffset} cannot be decoded: ${entry.why}`;
    case 'damage':
      return `at ${entry.position}: DAMAGE up to position ${entry.endPosition}${missingOffsets(entry)}: ${entry.why}`;
    case 'unwritten':
      return `at ${entry.position}: reserved space without data, up to the end of the file at position ${entry.endPosition}`;
    case 'stamp':
      return `at ${entry.position}: ${headerChecksumText(entry)}, segment durable up to offset ${entry.durable.offset}`;
    case 'index':
      return `index of the first ${entry.covered.bytes} bytes of the segment, up to offset ${entry.covered.next}, with an entry every ${entry.everyBytes} bytes`;
    case 'index-entry':
      return `at ${entry.position}: ${indexEntryText(entry)}`;
    case 'checkpoint':
      return checkpointLines(entry.checkpoint);
    default:
      return assertUnreachable(entry);
  }
}

function headerChecksumText({ batch }: DumpEntry & { readonly kind: 'stamp' }): string {
  return batch === null ? 'no checksum' : `checksum of the batch at ${batch.position}, offset ${batch.baseOffset}`;
}

function indexEntryText({ offset, timestampMsBefore }: DumpEntry & { readonly kind: 'index-entry' }): string {
  if (offset !== null) return `offset ${offset}`;
  const hasTime = timestampMsBefore !== null && timestampMsBefore >= 0;
  return hasTime
    ? `latest timestamp before the batch: ${dateOf(timestampMsBefore)}`
    : 'no record before the batch has a timestamp';
}

function checkpointLines(checkpoint: LogCheckpoint): string {
  return Object.entries(checkpoint)
    .flatMap(([name, value]: [string, unknown]) =>
      Array.isArray(value)
        ? [`${name}: ${value.length}`, ...value.map((each) => `  ${JSON.stringify(each)}`)]
        : [`${name}: ${JSON.stringify(value)}`],
    )
    .join('\n');
}

function missingOffsets({ firstOffset, lastOffset }: DumpEntry & { readonly kind: 'damage' }): string {
  if (firstOffset === null && lastOffset === null) return '';
  return `, offsets ${firstOffset ?? '?'}-${lastOffset ?? '?'}`;
}

function batchFacts(batch: DumpEntry & { readonly kind: 'batch' }): string[] {
  const { baseOffset, lastOffset, recordCount, producer } = batch;
  const offsets = baseOffset === lastOffset ? `offset ${baseOffset}` : `offsets ${baseOffset}-${lastOffset}`;
  const facts = [
    offsets,
    counted(recordCount, 'record'),
    `${batch.sizeBytes} bytes`,
    `leader epoch ${batch.leaderEpoch}`,
  ];
  if (batch.codec !== 'none') facts.push(batch.codec);
  facts.push(
    batch.timestamps === 'append'
      ? `appended ${dateOf(batch.maxTimestampMs)}`
      : `timestamps up to ${dateOf(batch.maxTimestampMs)}`,
  );
  if (producer !== null)
    facts.push(`producer ${producer.id}, producer epoch ${producer.epoch}, base sequence ${producer.baseSequence}`);
  if (batch.isTransactional) facts.push('transactional');
  if (batch.isControl) facts.push('control');
  if (batch.hasDeleteHorizon) facts.push(`keeps tombstones until ${dateOf(batch.baseTimestampMs)}`);
  return facts;
}

function recordFacts({ offset, timestampMs, key, value, headers }: DumpEntry & { readonly kind: 'record' }): string[] {
  const facts = [`offset ${offset}`, dateOf(timestampMs), `key ${fieldText(key)}`, `value ${fieldText(value)}`];
  return [...facts, ...headers.map((header) => `${fieldText(header.name)}=${fieldText(header.value)}`)];
}

function fieldText(field: DumpedField): string {
  if (field === null) return 'null';
  const text = 'text' in field ? field.text : field.base64;
  const shown = text.slice(0, fieldLengthMax);
  const more = text.length === shown.length ? '' : ` and ${text.length - shown.length} more characters`;
  return ('text' in field ? JSON.stringify(shown) : `base64:${shown}`) + more;
}

function dateOf(timestampMs: number): string {
  return Math.abs(timestampMs) <= dateMsMax ? new Date(timestampMs).toISOString() : `${timestampMs} ms`;
}
