/**
 * Writes many records for `odradek produce` and `odradek copy`, and counts the acknowledged records. The timeout
 * restarts whenever a write completes, so the command can write records for hours.
 */
import type { OdradekClient } from '../../client/client.ts';
import { OdradekError } from '../../client/errors.ts';
import type { ProducerOptions } from '../../client/producer/options.ts';
import type { Producer } from '../../client/producer/producer.ts';
import type { RecordToSend } from '../../client/topic.ts';
import { batchBytesLimit } from '../../metadata/configs.ts';
import type { Timer } from '../../ports/clock.ts';
import { failureOf, type CommandContext } from '../cluster-client.ts';
import { CliError, type CliFailure } from '../errors.ts';
import { counted, recordProgress, waitText, type RecordProgress } from '../output.ts';

export interface BulkWriterOptions {
  readonly context: CommandContext;
  readonly client: OdradekClient;
  readonly topic: string;
  readonly settings: Pick<ProducerOptions, 'acks' | 'compression' | 'recordBytesMax'>;
  /**
   * Returns the fraction of the input that has been read, from 0 to 1, or undefined if the size of the input is
   * unknown.
   */
  readonly inputFraction: () => number | undefined;
  /**
   * True if the user types the records. In that case, the class shows no progress line, because the line would
   * overwrite the typed text.
   */
  readonly isTyped: boolean;
}

const checkIntervalMs = 1_000;
/**
 * The command prints a message if no record is acknowledged for this duration. A normal leader election takes less
 * time.
 */
const reportAfterMs = 5_000;
/**
 * Timeout of the producer: twelve days. `BulkWriter` has its own, shorter timeout (`--timeout`), which must expire
 * first.
 */
const deliveryTimeoutMs = 2 ** 30;

export class BulkWriter {
  readonly #options: BulkWriterOptions;
  readonly #producer: Producer;
  readonly #progress: RecordProgress;
  #sent = 0;
  #written = 0;
  /** Number of records that the broker may have written although no acknowledgement arrived. */
  #uncertain = 0;
  /** For each unfinished call of `write`, the number of records that the command had sent before this call. */
  readonly #unacknowledged = new Set<number>();
  #openCalls = 0;
  #onCallEnd: () => void = () => {};
  #problem: unknown;
  #progressAtMs = 0;
  #timer: Timer | undefined;
  #hasReported = false;
  #stopReason: CliFailure | undefined;

  constructor(options: BulkWriterOptions) {
    const { client, context, settings } = options;
    this.#options = options;
    this.#producer = client.producer({ ...settings, deliveryTimeoutMs });
    this.#progress = recordProgress(context.terminal, context.clock, 'written');
  }

  /**
   * Passes the records to the producer. The promise resolves when the producer has accepted all of them. The promise
   * rejects if a record has failed.
   */
  async write(records: Iterable<RecordToSend>): Promise<void> {
    const before = this.#sent;
    this.#unacknowledged.add(before);
    if (this.#openCalls === 0) this.#progressAtMs = this.#options.context.clock.monotonicMs();
    this.#openCalls += 1;
    this.#timer ??= this.#startTimer();
    await new Promise<void>((resolve) => {
      this.#producer
        .sendMany(this.#options.topic, this.#counted(records, resolve))
        .then(
          (count) => {
            this.#written += count;
            this.#unacknowledged.delete(before);
          },
          (problem: unknown) => this.#onFailure(problem),
        )
        .finally(() => {
          this.#endCall();
          resolve();
        });
    });
    if (this.#problem !== undefined) await this.untilAcknowledged();
  }

  /**
   * Waits until each record is acknowledged or has failed. If a record has failed, the method throws an error after the
   * wait.
   */
  async untilAcknowledged(): Promise<void> {
    while (this.#openCalls > 0) await new Promise<void>((resolve) => (this.#onCallEnd = resolve));
    if (this.#problem === undefined) return;
    this.#close();
    throw this.#failure();
  }

  /** Returns the number of acknowledged records. */
  async end(): Promise<number> {
    await this.untilAcknowledged();
    this.#close();
    return this.#written;
  }

  /** Stops waiting for acknowledgements. The broker may still write the records that are not acknowledged. */
  stop(reason: CliFailure): void {
    this.#stopReason ??= reason;
    void this.#producer.close({ timeoutMs: 0 });
  }

  #close(): void {
    this.#timer?.cancel();
    this.#progress.end();
  }

  /**
   * Counts the records that the producer takes. Calls `onAccepted` at the end, unless the producer has rejected a
   * record.
   */
  *#counted(records: Iterable<RecordToSend>, onAccepted: () => void): Generator<RecordToSend, void> {
    try {
      for (const record of records) {
        this.#sent += 1;
        yield record;
      }
    } catch (invalidLine) {
      // The producer still writes the records before the invalid line.
      this.#problem ??= invalidLine;
    }
    onAccepted();
  }

  #onFailure(problem: unknown): void {
    if (problem instanceof OdradekError) {
      this.#written += Number(problem.facts['written'] ?? 0);
      this.#uncertain += Number(problem.facts['mayBeWritten'] ?? 0);
    }
    // In the error report, a failed write takes precedence over an invalid input line.
    if (this.#problem === undefined || !(this.#problem instanceof OdradekError)) this.#problem = problem;
  }

  #endCall(): void {
    const { context, inputFraction, isTyped } = this.#options;
    this.#openCalls -= 1;
    this.#progressAtMs = context.clock.monotonicMs();
    this.#hasReported = false;
    if (!isTyped) this.#progress.show(this.#written, inputFraction());
    this.#onCallEnd();
  }

  #startTimer(): Timer {
    return this.#options.context.clock.callAfterMs(checkIntervalMs, () => {
      this.#timer = this.#openCalls === 0 ? undefined : this.#startTimer();
      if (this.#openCalls > 0) this.#checkProgress();
    });
  }

  #checkProgress(): void {
    const { clock, terminal, options } = this.#options.context;
    const idleMs = clock.monotonicMs() - this.#progressAtMs;
    const limit = `${options.progressTimeoutMs / 1000}s`;
    if (idleMs >= options.progressTimeoutMs)
      this.stop({ exit: 'timeout', message: `no broker acknowledged a record for ${limit} (--timeout)` });
    else if (idleMs >= reportAfterMs && !this.#hasReported) {
      this.#hasReported = true;
      this.#progress.end();
      terminal.err(`no broker is acknowledging records; the command waits up to ${limit} (--timeout)\n`);
    } else if (idleMs >= checkIntervalMs && !this.#options.isTyped)
      this.#progress.showText(waitText('an acknowledgement', idleMs, options.progressTimeoutMs));
  }

  #failure(): unknown {
    const problem = this.#problem;
    // An error that is not an `OdradekError` means that a line of the input is invalid. The records before this line
    // are written.
    if (!(problem instanceof OdradekError)) return problem;
    const [inOrder = this.#sent] = this.#unacknowledged;
    const written = describeWritten({ written: this.#written, inOrder, uncertain: this.#uncertain });
    const reason = problem.cause instanceof OdradekError ? problem.cause : problem;
    const { options } = this.#options.context;
    const failure =
      this.#stopReason ??
      this.#tooLargeFailure(reason) ??
      failureOf(reason, { ...options, timeoutMs: options.progressTimeoutMs });
    const hint = failure.hint === undefined ? written : `${failure.hint}\n${written}`;
    return new CliError({ ...failure, hint }, problem);
  }

  #tooLargeFailure({ code, message, facts: { recordBytesMax } }: OdradekError): CliFailure | undefined {
    if (code !== 'message-too-large') return undefined;
    const { topic } = this.#options;
    return {
      exit: 'failed',
      // An error with `recordBytesMax` comes from the client library. Its message names an option that only the library
      // has, so the command replaces that message. Other messages are printed unchanged.
      message:
        recordBytesMax === undefined
          ? message
          : `record ${this.#sent} is larger than the ${Number(recordBytesMax)} bytes that topic ${topic} allows`,
      hint: `to raise the limit to its maximum, run: odradek topic alter ${topic} --config max.message.bytes=${batchBytesLimit / 1024}KiB`,
    };
  }
}

interface WrittenCounts {
  readonly written: number;
  /** The first `inOrder` records of the input are all acknowledged. */
  readonly inOrder: number;
  readonly uncertain: number;
}

function describeWritten({ written, inOrder, uncertain }: WrittenCounts): string {
  if (written === 0 && uncertain === 0) return 'no record was written';
  if (written === 0) return `no record was acknowledged, but ${counted(uncertain, 'record')} may have been written`;
  const isFirst = inOrder >= written;
  const first = written === 1 ? 'the first record was' : `the first ${written} records were`;
  const some = written === 1 ? '1 record was' : `${written} records were`;
  const including = isFirst || inOrder === 0 ? '' : `, including the first ${inOrder}`;
  const others = uncertain === 0 ? 'the other records were not' : `${uncertain} more may have been written`;
  return `${isFirst ? first : some} written${including}; ${others}`;
}
