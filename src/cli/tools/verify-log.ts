/**
 * `odradek verify run` tests whether a running cluster loses records, and `odradek verify check` checks a history file
 * from any log broker.
 *
 * Each record value contains the id of the run, so that other programs can use the topic at the same time. The rest of
 * the value depends on the record number, so that the command detects a changed value.
 */
import { closeSync, createReadStream, openSync, writeSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { assert } from '../../base/assert.ts';
import type { OdradekClient } from '../../client/client.ts';
import { OdradekError } from '../../client/errors.ts';
import type { Producer } from '../../client/producer/producer.ts';
import type { Position } from '../../client/topic-partition.ts';
import { delay, type Clock } from '../../ports/clock.ts';
import { logAnomalies } from '../../testing/history/anomaly.ts';
import { LogHistoryChecker, type LogVerdict } from '../../testing/history/checker.ts';
import { formatHistoryLine } from '../../testing/history/format.ts';
import type { HistoryLine, HistoryValue, LocatedValue } from '../../testing/history/history.ts';
import { withClient, type CommandContext } from '../cluster-client.ts';
import { CliError } from '../errors.ts';
import { readOptionalNumber, readWholeNumber } from '../input.ts';
import type { OutputOptions } from '../options.ts';
import { counted, factLines, printDetails, progressLine, type Printing } from '../output.ts';
import type { Terminal } from '../terminal.ts';

const characters = 'abcdefghijklmnopqrstuvwxyz0123456789';

export class VerifyValues {
  readonly #prefix: string;
  readonly #bytes: number;
  readonly #filler: string;

  /** `bytes` is the size of each value. A value is larger if its run id and its record number need more space. */
  constructor(run: string, bytes: number) {
    this.#prefix = `verify-${run}:`;
    this.#bytes = bytes;
    this.#filler = characters.repeat(Math.ceil(bytes / characters.length) + 1);
  }

  textOf(number: number): string {
    const head = `${this.#prefix}${number}:`;
    const start = number % characters.length;
    return head + this.#filler.slice(start, start + Math.max(0, this.#bytes - head.length));
  }

  /**
   * Returns the record number, or a description if the value was changed. Returns undefined if another program wrote
   * the value.
   */
  read(borrowedValue: Uint8Array | null): HistoryValue | undefined {
    const text = borrowedValue === null ? '' : Buffer.from(borrowedValue).toString('latin1');
    if (!text.startsWith(this.#prefix)) return undefined;
    const number = Number.parseInt(text.slice(this.#prefix.length), 10);
    // The checker reports this text as a value that no producer has sent.
    return text === this.textOf(number) ? number : `changed value: ${text.slice(0, 100)}`;
  }
}

type WithoutTime<Line> = Line extends HistoryLine ? Omit<Line, 't'> : never;

const textBytesMax = 64 * 1024;

/** Checks the requests and responses of a run. With `--history`, the class also writes them to a file. */
class VerifyHistory {
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  readonly #checker = new LogHistoryChecker({ readToTheEnd: true, unknownShareMax: 0.5 });
  readonly #file: number | undefined;
  #text = '';

  constructor(clock: Clock, path: string | undefined) {
    this.#clock = clock;
    this.#startedAtMs = clock.monotonicMs();
    this.#file = path === undefined ? undefined : createFile(path);
  }

  write(event: WithoutTime<HistoryLine>): void {
    const t = Math.floor(this.#clock.monotonicMs() - this.#startedAtMs);
    const line = { t, ...event } as HistoryLine;
    const added = this.#checker.add(line);
    assert(added.ok, 'each line that the verifier adds to the history must be valid', {
      line,
      flaw: added.ok ? undefined : added.problem,
    });
    if (this.#file === undefined) return;
    this.#text += `${formatHistoryLine(line)}\n`;
    if (this.#text.length >= textBytesMax) this.#flush(this.#file);
  }

  finish(): LogVerdict {
    if (this.#file !== undefined) {
      this.#flush(this.#file);
      closeSync(this.#file);
    }
    return this.#checker.finish();
  }

  #flush(file: number): void {
    writeSync(file, this.#text);
    this.#text = '';
  }
}

function createFile(path: string): number {
  try {
    return openSync(path, 'wx');
  } catch (error) {
    const message = `cannot create ${path}: ${String(error)}`;
    throw new CliError({ exit: 'failed', message, hint: 'use the name of a new file' }, error);
  }
}

export interface VerifyTopicOptions {
  readonly count: string;
  readonly size: string;
  readonly rate?: string;
  readonly history?: string;
}

export async function verifyTopic(context: CommandContext, topic: string, options: VerifyTopicOptions): Promise<void> {
  const { clock, random, terminal } = context;
  const recordCount = readWholeNumber('--count', options.count);
  const bytes = readWholeNumber('--size', options.size);
  const rate = readOptionalNumber('--rate', options.rate) ?? Number.POSITIVE_INFINITY;
  await withClient(context, async (client) => {
    const progress = progressLine(terminal, clock);
    const verification = new Verification({
      client,
      clock,
      topic,
      recordCount,
      rate,
      values: new VerifyValues(Buffer.from(random.bytes(4)).toString('hex'), bytes),
      history: new VerifyHistory(clock, options.history),
      onProgress: (verb, count) => progress.show(`${count} of ${recordCount} records ${verb}`),
    });
    const { verdict, ...times } = await verification.run().finally(() => progress.end());
    await printVerdict(context, verdict, times);
  });
}

interface VerificationOptions {
  readonly client: OdradekClient;
  readonly clock: Clock;
  readonly topic: string;
  readonly recordCount: number;
  readonly rate: number;
  readonly values: VerifyValues;
  readonly history: VerifyHistory;
  readonly onProgress: (verb: 'written' | 'read', count: number) => void;
}

interface VerificationTimes {
  /** Longest time without an acknowledgement while records were in flight. */
  readonly longestPauseMs: number;
  readonly writtenInMs: number;
}

const writer = 0;
const reader = 1;
const inFlightMax = 20_000;
const progressInterval = 1024;

class Verification {
  readonly #options: VerificationOptions;
  readonly #producer: Producer;
  #partitionCount = 0;
  #inFlight = 0;
  #completed = 0;
  #lastCompletionMs = 0;
  #longestPauseMs = 0;
  #onCompletion: (() => void) | undefined;

  constructor(options: VerificationOptions) {
    this.#options = options;
    this.#producer = options.client.producer();
  }

  async run(): Promise<VerificationTimes & { readonly verdict: LogVerdict }> {
    const { client, clock, topic, history } = this.#options;
    const partitions = await client.admin().offsets.get(topic);
    this.#partitionCount = partitions.length;
    const startedAtMs = clock.monotonicMs();
    await this.#writeAll(startedAtMs);
    const writtenInMs = clock.monotonicMs() - startedAtMs;
    await this.#readBack(partitions.map(({ partition, end }) => ({ topic, partition, offset: end })));
    return { verdict: history.finish(), longestPauseMs: this.#longestPauseMs, writtenInMs };
  }

  async #writeAll(startedAtMs: number): Promise<void> {
    const { clock, recordCount, rate } = this.#options;
    for (let number = 0; number < recordCount; number += 1) {
      const aheadMs = (number / rate) * 1000 - (clock.monotonicMs() - startedAtMs);
      if (aheadMs > 1) await delay(clock, aheadMs);
      if (this.#inFlight >= inFlightMax) await this.#waitUntilInFlight(inFlightMax / 2);
      this.#send(number);
    }
    await this.#waitUntilInFlight(0);
    await this.#producer.close();
  }

  #send(number: number): void {
    const { clock, history, values, topic } = this.#options;
    const event = { process: writer, f: 'send', topic, partition: number % this.#partitionCount } as const;
    if (this.#inFlight === 0) this.#lastCompletionMs = clock.monotonicMs();
    this.#inFlight += 1;
    history.write({ ...event, type: 'invoke', value: number });
    this.#producer.send(topic, { value: values.textOf(number), partition: event.partition }).then(
      ({ offset }) => {
        history.write({ ...event, type: 'ok', value: offset === undefined ? number : [offset, number] });
        this.#complete();
      },
      (error: unknown) => {
        const isUnknown = !(error instanceof OdradekError) || error.mayHaveHappened;
        history.write({ ...event, type: isUnknown ? 'info' : 'fail', value: number, error: String(error) });
        this.#complete();
      },
    );
  }

  #complete(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - this.#lastCompletionMs);
    this.#lastCompletionMs = nowMs;
    this.#inFlight -= 1;
    this.#completed += 1;
    if (this.#completed % progressInterval === 0) this.#options.onProgress('written', this.#completed);
    this.#onCompletion?.();
  }

  #waitUntilInFlight(count: number): Promise<void> {
    return new Promise((resolve) => {
      this.#onCompletion = () => {
        if (this.#inFlight > count) return;
        this.#onCompletion = undefined;
        resolve();
      };
      this.#onCompletion();
    });
  }

  async #readBack(positions: readonly Position[]): Promise<void> {
    const { client, topic, history, values, onProgress } = this.#options;
    history.write({ process: reader, type: 'ok', f: 'assign', value: positions });
    const consumer = client.consumer({ topics: [topic], positions, until: 'end' });
    let count = 0;
    for await (const records of consumer.batches({ recordsMax: progressInterval })) {
      const byPartition = new Map<number, LocatedValue[]>();
      for (const { partition, offset, valueBytes } of records) {
        const value = values.read(valueBytes);
        if (value === undefined) continue;
        const located = byPartition.get(partition);
        if (located === undefined) byPartition.set(partition, [[offset, value]]);
        else located.push([offset, value]);
        count += 1;
      }
      const value = [...byPartition].map(([partition, located]) => ({ topic, partition, value: located }));
      history.write({ process: reader, type: 'invoke', f: 'poll' });
      history.write({ process: reader, type: 'ok', f: 'poll', value });
      onProgress('read', count);
    }
  }
}

/** Checks a history file and prints the result. src/testing/README.md describes the format of the file. */
export async function checkHistory(
  terminal: Terminal,
  options: OutputOptions,
  path: string,
  { toTheEnd = false }: { readonly toTheEnd?: boolean },
): Promise<void> {
  const checker = new LogHistoryChecker({ readToTheEnd: toTheEnd });
  try {
    for await (const line of createInterface({ input: createReadStream(path) })) {
      const added = checker.addText(line);
      if (!added.ok)
        throw new CliError({ exit: 'failed', message: `${path}, line ${added.problem.line}: ${added.problem.reason}` });
    }
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw new CliError({ exit: 'failed', message: `cannot read ${path}: ${String(error)}` }, error);
  }
  await printVerdict({ terminal, options }, checker.finish());
}

const violationsShownMax = 10;

async function printVerdict(
  printing: Printing,
  { holds, anomalies, summary }: LogVerdict,
  times?: VerificationTimes,
): Promise<void> {
  const { sends, valuesPolled, partitions } = summary;
  const facts: (readonly [string, string])[] = [
    ['partitions', String(partitions)],
    ['acknowledged', String(sends.ok)],
    ['rejected', String(sends.failed)],
    ['unknown result', `${sends.unknown}, of which ${sends.unknownPolled} were written`],
    ['read', String(valuesPolled)],
  ];
  if (times !== undefined)
    facts.push(['longest pause', `${Math.round(times.longestPauseMs)} ms without an acknowledgement`]);
  const violations = anomalies.filter(({ name }) => logAnomalies[name].severity === 'violation');
  const shown = violations.slice(0, violationsShownMax).map(({ name, explanation }) => `  ${name}: ${explanation}\n`);
  const result = holds
    ? 'correct: no record is lost, duplicated, changed or out of order\n'
    : `incorrect:\n${shown.join('')}`;
  await printDetails(printing, {
    name: holds ? 'holds' : 'broken',
    plain: { holds, ...summary, ...times, violations },
    text: () => `${factLines(facts)}\n${result}`,
  });
  if (!holds)
    throw new CliError({
      exit: 'damaged',
      message: `the log is incorrect: ${counted(violations.length, 'violation')}`,
    });
}
