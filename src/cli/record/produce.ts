/**
 * `odradek produce`: writes each line of the input as a record.
 */
import { refused } from '../../base/result.ts';
import { recordBytesLimit } from '../../client/producer/options.ts';
import type { RecordToSend } from '../../client/topic.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { codecNames, type CodecName } from '../../record/compression/codecs.ts';
import { outageLog, withClient, type CommandContext } from '../cluster-client.ts';
import { CliError, renderFailure, usageError } from '../errors.ts';
import { readNameAndValue, readOptionalNumber } from '../input.ts';
import { readChoice } from '../options.ts';
import { counted } from '../output.ts';
import { StopSignals } from '../stop-signals.ts';
import type { Terminal } from '../terminal.ts';
import { BulkWriter } from './bulk-writer.ts';
import { checkPartition, waitForTopic } from './consume.ts';
import { parseRecordLine, type ParsedRecord } from './format.ts';

interface RecordOptions {
  readonly format?: string;
  readonly key?: string;
  readonly keySeparator?: string;
  readonly header?: readonly string[];
  readonly tombstone?: boolean;
}

/**
 * `line` is a Buffer if the line is not valid UTF-8. The parser throws a CliError if the line is not a valid record.
 */
type LineParser = (line: string | Buffer, lineNumber: number) => ParsedRecord;

function lineParser(options: RecordOptions, clock: Clock): LineParser {
  const { key = null, keySeparator, header = [], tombstone = false } = options;
  const format = readChoice('--format', options.format ?? 'lines', ['lines', 'ndjson']);
  if (format === 'ndjson') {
    if (key !== null || keySeparator !== undefined || header.length > 0 || tombstone)
      throw usageError('--format ndjson does not work with --key, --key-separator, --header or --tombstone');
    return (line, lineNumber) => parseJsonLine(line, lineNumber, clock.wallMs());
  }
  if (tombstone && key === null) throw usageError('--tombstone requires the key to delete', 'add --key TEXT');
  if (key !== null && keySeparator !== undefined) throw usageError('--key and --key-separator cannot be used together');
  // Rejects an empty separator, which can come from an unset shell variable. It would give every record the same empty
  // key.
  if (keySeparator === '') throw usageError('--key-separator is empty', "for example: --key-separator ':'");
  const headers = header.map((written) => readNameAndValue('--header', written));
  return (line, lineNumber) => {
    const fields =
      keySeparator === undefined
        ? { key, value: tombstone ? null : line }
        : splitLine(line, { lineNumber, separator: keySeparator });
    // This function runs for each line, so it must be fast. The spread operator on `fields` would be several times
    // slower.
    return {
      record: { key: fields.key, value: fields.value, timestampMs: clock.wallMs(), headers },
      partition: undefined,
    };
  };
}

function splitLine(
  line: string | Buffer,
  { lineNumber, separator }: { readonly lineNumber: number; readonly separator: string },
): { readonly key: string | Buffer; readonly value: string | Buffer } {
  const at = line.indexOf(separator);
  if (at < 0)
    throw new CliError({
      exit: 'failed',
      message: `line ${lineNumber} does not contain the key separator ${JSON.stringify(separator)}`,
      hint: `${linesBefore(lineNumber)}; a line looks like key${separator}value`,
    });
  if (typeof line === 'string') return { key: line.slice(0, at), value: line.slice(at + separator.length) };
  return { key: line.subarray(0, at), value: line.subarray(at + Buffer.byteLength(separator)) };
}

function parseJsonLine(line: string | Buffer, lineNumber: number, nowMs: number): ParsedRecord {
  const parsed = typeof line === 'string' ? parseRecordLine(line, nowMs) : refused('is not valid UTF-8');
  if (parsed.ok) return parsed.value;
  throw new CliError({
    exit: 'failed',
    message: `line ${lineNumber} ${parsed.problem}`,
    hint: `${linesBefore(lineNumber)}; a line looks like {"key": "k", "value": "v"}, with optional headers and timestampMs`,
  });
}

function linesBefore(lineNumber: number): string {
  return lineNumber === 1 ? 'no record was written' : 'all earlier lines were written';
}

interface ProduceOptions extends RecordOptions {
  readonly partition?: string;
  readonly keepPartitions?: boolean;
  readonly compression?: string;
  readonly acks: string;
}

export async function produceRecords(context: CommandContext, topic: string, options: ProduceOptions): Promise<void> {
  const { keepPartitions = false, tombstone = false } = options;
  const acks = readChoice('--acks', options.acks, ['all', 'leader', 'none']);
  const compression = readCodec(options.compression ?? 'none');
  const onlyPartition = readOptionalNumber('--partition', options.partition);
  if (onlyPartition !== undefined && keepPartitions)
    throw usageError('--partition and --keep-partitions cannot be used together');
  const parseLine = lineParser(options, context.clock);
  const { partitionCount, firstLines } = await findOrCreateTopic(context, topic, tombstone);
  if (onlyPartition !== undefined) checkPartition('--partition', onlyPartition, partitionCount);
  const recordOf = (line: string | Buffer, lineNumber: number): RecordToSend => {
    const { record, partition } = parseLine(line, lineNumber);
    const { key, value, timestampMs, headers } = record;
    const chosen =
      keepPartitions && partition !== undefined
        ? checkPartition(`the partition of line ${lineNumber}`, partition, partitionCount)
        : onlyPartition;
    return { key, value, timestampMs, headers, partition: chosen };
  };
  const { terminal } = context;
  await withClient(
    context,
    async (client) => {
      const writer = new BulkWriter({
        context,
        client,
        topic,
        // The topic config `max.message.bytes` can be lower than `recordBytesLimit`. The command leaves that check to
        // the broker, because the user may not have permission to read the configs of the topic.
        settings: { acks, compression, recordBytesMax: recordBytesLimit },
        inputFraction: () => terminal.inputFraction,
        isTyped: terminal.canAsk,
      });
      const input = new InterruptibleInput(context, writer);
      let lineCount = 0;
      if (tombstone) await writer.write([recordOf('', 0)]);
      else
        for (
          let lines = firstLines ?? (await input.next(firstPrompt));
          lines !== undefined;
          lines = await input.next('> ')
        ) {
          const before = lineCount;
          lineCount += lines.length;
          await writer.write(recordsOf(lines, (line, at) => recordOf(line, before + at + 1), terminal));
        }
      const count = await writer.end();
      input.close();
      const result = `${counted(count, 'record')} written to ${topic}`;
      if (input.isInterrupted)
        throw new CliError({
          exit: 'interrupted',
          message: `interrupted: ${result}`,
          ...(!terminal.canAsk && { hint: 'the command has not read the rest of the input' }),
        });
      terminal.err(`${result}\n`);
    },
    outageLog(terminal),
  );
}

/** The command shows this prompt only if the user types the records. */
const firstPrompt = 'type one record per line; ctrl-D ends the input\n> ';

interface TopicToWrite {
  readonly partitionCount: number;
  /** Lines that `findOrCreateTopic` has read from the input before it created the topic. */
  readonly firstLines?: readonly (string | Buffer)[];
}

/** Creates a missing topic only if the command has a record or a tombstone to write. */
async function findOrCreateTopic(context: CommandContext, topic: string, hasRecord: boolean): Promise<TopicToWrite> {
  try {
    return await waitForTopic(context, topic, { isForWriting: true });
  } catch (error) {
    if (!(error instanceof CliError) || error.failure.exit !== 'not-found') throw error;
    const firstLines = hasRecord ? undefined : await context.terminal.readLines(firstPrompt);
    if (!hasRecord && firstLines === undefined) throw error;
    const { partitionCount } = await waitForTopic(context, topic, { isForWriting: true, createMissing: true });
    context.terminal.err(`created the topic ${topic}\n`);
    return { partitionCount, ...(firstLines !== undefined && { firstLines }) };
  }
}

/**
 * Converts each line only when the producer asks for the next record. If a line is invalid, the producer has already
 * accepted the earlier records, and still writes them.
 *
 * If the user types the lines, an invalid line does not end the command. Otherwise, the shell would run the next line.
 */
function* recordsOf(
  lines: readonly (string | Buffer)[],
  convert: (line: string | Buffer, at: number) => RecordToSend,
  terminal: Terminal,
): Generator<RecordToSend, void> {
  for (const [at, line] of lines.entries())
    try {
      yield convert(line, at);
    } catch (error) {
      if (!(error instanceof CliError) || !terminal.canAsk) throw error;
      const next = 'this line was not written; type it again, or end the input with ctrl-D';
      const hint = error.failure.hint === undefined ? next : `${error.failure.hint}\n${next}`;
      terminal.err(renderFailure({ ...error.failure, hint }, false));
    }
}

/** Time from the first ctrl-C until the command reports that it is still waiting for acknowledgements. */
const interruptReportMs = 3_000;

/**
 * Reads the input until its end or until ctrl-C. After the first ctrl-C, the command still writes the lines that it has
 * read. A second ctrl-C stops the command immediately.
 */
class InterruptibleInput {
  readonly #terminal: Terminal;
  #signals = new StopSignals();
  readonly #interrupted: Promise<undefined>;
  isInterrupted = false;
  #reportTimer: Timer | undefined;

  constructor({ terminal, clock }: CommandContext, writer: BulkWriter) {
    this.#terminal = terminal;
    this.#interrupted = this.#signals.waitUntilFirst().then(() => {
      this.isInterrupted = true;
      this.#reportTimer = clock.callAfterMs(interruptReportMs, () =>
        terminal.err('waiting until the last records are acknowledged; press ctrl-C again to stop immediately\n'),
      );
      this.#signals.close();
      this.#signals = new StopSignals();
      void this.#signals
        .waitUntilFirst()
        .then(() => writer.stop({ exit: 'interrupted', message: 'interrupted before all records were acknowledged' }));
      return undefined;
    });
  }

  /** Returns the next lines of the input, or undefined at the end of the input. */
  next(prompt: string): Promise<readonly (string | Buffer)[] | undefined> {
    return this.isInterrupted ? this.#interrupted : Promise.race([this.#interrupted, this.#terminal.readLines(prompt)]);
  }

  close(): void {
    this.#reportTimer?.cancel();
    this.#signals.close();
  }
}

export function readCodec(written: string): CodecName {
  return readChoice('--compression', written, codecNames);
}
