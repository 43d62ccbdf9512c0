/**
 * Calls the program's record handler for each record. `OrderedScheduler` decides when the processing of a record can
 * start. `RecordProcessor` takes the records, calls the handler, and retries failed calls.
 */
import { assert } from '../../base/assert.ts';
import { Deadline } from '../deadline.ts';
import { describeValue, OdradekError } from '../errors.ts';
import { tracedProcess } from '../telemetry.ts';
import type { Fetcher, PartitionFetcher } from './fetcher.ts';
import type { ConsumedRecord } from './record.ts';

interface ScheduledItem<Item> {
  readonly item: Item;
  /** Items with the same key run one after the other; an item without a key does not wait. */
  readonly key: string | undefined;
}

class OrderedScheduler<Item> {
  readonly #concurrency: number;
  /** These items wait until an earlier item with the same key is completed. */
  readonly #waitingByKey = new Map<string, ScheduledItem<Item>[]>();
  #ready: ScheduledItem<Item>[] = [];
  #running = 0;
  #accepted = 0;

  constructor(concurrency: number) {
    this.#concurrency = concurrency;
  }

  get hasRoom(): boolean {
    const isFull = this.#accepted >= this.#concurrency * acceptedPerRunning;
    return !isFull && this.#running + this.#ready.length < this.#concurrency;
  }

  get isIdle(): boolean {
    return this.#running === 0;
  }

  add(item: Item, key: string | undefined): void {
    assert(this.hasRoom, 'an item must not be added to a full scheduler');
    this.#accepted += 1;
    const scheduled = { item, key };
    const waiting = key === undefined ? undefined : this.#waitingByKey.get(key);
    if (waiting !== undefined) {
      waiting.push(scheduled);
      return;
    }
    if (key !== undefined) this.#waitingByKey.set(key, []);
    this.#ready.push(scheduled);
  }

  /** Starts an item and returns it, or returns undefined if no item can start. */
  begin(): ScheduledItem<Item> | undefined {
    if (this.#running >= this.#concurrency) return undefined;
    const next = this.#ready.shift();
    if (next !== undefined) this.#running += 1;
    return next;
  }

  complete({ key }: ScheduledItem<Item>): void {
    assert(this.#running > 0, 'an item must run before it is completed');
    this.#running -= 1;
    this.#accepted -= 1;
    if (key === undefined) return;
    const next = this.#waitingByKey.get(key)?.shift();
    if (next === undefined) this.#waitingByKey.delete(key);
    else this.#ready.push(next);
  }

  drop(): void {
    this.#accepted = this.#running;
    this.#ready = [];
    for (const waiting of this.#waitingByKey.values()) waiting.length = 0;
  }
}

export interface RunOptions<Record = ConsumedRecord> {
  /** Maximum number of records that are processed at the same time. Default: 1. */
  readonly concurrency?: number;
  /**
   * Decides which records are processed in order: records of the same partition, records with the same key, or none.
   * Default: `partition`.
   */
  readonly orderBy?: 'partition' | 'key' | 'nothing';
  /** Number of additional attempts for a record after the record handler has failed. Default: 0. */
  readonly retries?: number;
  /** Delay before the first retry. The delay doubles with each retry. Default: 100 ms. */
  readonly retryPauseMs?: number;
  /**
   * The consumer calls this function when the last attempt to process a record has failed. The function can, for
   * example, send the record to another topic. The failed record counts as finished after this callback has ended.
   * Without this callback, `run` fails, and a later read returns the failed record again.
   */
  readonly onFailed?: (record: Record, error: unknown) => void | Promise<void>;
  /** Signal that ends `run`. The consumer finishes the records in progress first. */
  readonly signal?: AbortSignal;
}

export interface RunContext {
  /**
   * The signal fires when `run` is aborted or the consumer must close at once. After that, the consumer no longer needs
   * the result of the record handler.
   */
  readonly signal: AbortSignal;
  /** Number of the attempt to process this record, starting at 1. */
  readonly attempt: number;
}

export type RecordFunction<Record = ConsumedRecord> = (record: Record, context: RunContext) => unknown;

interface Item {
  readonly record: ConsumedRecord;
  readonly partition: PartitionFetcher;
}

/**
 * Maximum number of records that the scheduler accepts at the same time, as a multiple of `concurrency`. Some of these
 * records wait for an earlier record with the same key.
 */
const acceptedPerRunning = 16;

export class RecordProcessor {
  readonly #fetcher: Fetcher;
  readonly #scheduler: OrderedScheduler<Item>;
  readonly #recordFunction: RecordFunction;
  readonly #options: Required<Pick<RunOptions, 'orderBy' | 'retries' | 'retryPauseMs'>> & RunOptions;
  readonly #stopping = new AbortController();
  /** Expires when `stop` is called, so that `stop` also ends the wait before a retry. */
  readonly #time: Deadline;
  readonly #aborted = new AbortController();
  /** Records that are not finished, in the order in which the processor took them. */
  readonly #unfinished = new Set<Item>();
  #failure: { readonly error: unknown } | undefined;
  #onFinished: (() => void) | undefined;

  constructor(fetcher: Fetcher, handle: RecordFunction, options: RunOptions) {
    const { concurrency = 1, orderBy = 'partition', retries = 0, retryPauseMs = 100 } = options;
    if (!Number.isInteger(concurrency) || concurrency < 1)
      throw invalid(`concurrency is ${concurrency}; use a whole number of at least 1`);
    if (typeof handle !== 'function')
      throw invalid(
        `the first argument is ${describeValue(handle)}; use a function, such as run((record) => save(record))`,
      );
    if (!(retryPauseMs >= 0 && retryPauseMs < Infinity))
      throw invalid(`retryPauseMs is ${retryPauseMs}; use at least 0 milliseconds`);
    this.#fetcher = fetcher;
    this.#recordFunction = handle;
    this.#options = { ...options, orderBy, retries, retryPauseMs };
    const { signal } = this.#stopping;
    this.#time = new Deadline(fetcher.client.clock, { timeoutMs: Infinity, signal }, 'process records');
    this.#scheduler = new OrderedScheduler(concurrency);
  }

  /** Tells `run` not to process new records. `run` ends when the records in progress are finished. */
  stop(): void {
    this.#stopping.abort();
    this.#scheduler.drop();
    this.#onFinished?.();
  }

  /** Stops `run`, and also aborts the signal that was passed to the running record handlers. */
  abort(): void {
    this.#aborted.abort();
    this.stop();
  }

  async waitUntilOver(): Promise<void> {
    const { signal } = this.#options;
    const abort = (): void => this.abort();
    if (signal?.aborted === true) abort();
    signal?.addEventListener('abort', abort);
    try {
      await this.#takeAll();
    } finally {
      signal?.removeEventListener('abort', abort);
      this.#returnUnfinished();
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #takeAll(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted && !this.#fetcher.isOver) {
      if (!this.#scheduler.hasRoom) await this.#waitUntilFinished();
      else if (!this.#takeOne()) await this.#fetcher.waitReadable({ signal });
    }
    while (!this.#scheduler.isIdle) await this.#waitUntilFinished();
  }

  #takeOne(): boolean {
    try {
      const record = this.#fetcher.take();
      if (record === undefined) return false;
      const partition = this.#fetcher.latest;
      const item = { record, partition };
      partition.unfinished.add(record.offset);
      this.#unfinished.add(item);
      this.#scheduler.add(item, this.#orderKeyOf(record));
      this.#beginAll();
    } catch (error) {
      this.#fail(error);
    }
    return true;
  }

  #orderKeyOf(record: ConsumedRecord): string | undefined {
    const { orderBy } = this.#options;
    if (orderBy === 'partition') return `${record.topic}-${record.partition}`;
    const key = orderBy === 'key' ? record.keyBytes : null;
    return key === null ? undefined : `${record.topic}-${Buffer.from(key).toString('latin1')}`;
  }

  #beginAll(): void {
    for (let next = this.#scheduler.begin(); next !== undefined; next = this.#scheduler.begin()) {
      const begun = next;
      void this.#process(begun.item).then(() => {
        this.#scheduler.complete(begun);
        this.#beginAll();
        this.#onFinished?.();
      });
    }
  }

  /** Calls the program's record handler for one record, and retries failed calls. The promise never rejects. */
  async #process(item: Item): Promise<void> {
    const { record, partition } = item;
    if (partition.isRevoked) return;
    const { retries, retryPauseMs, onFailed } = this.#options;
    for (let attempt = 1; ; attempt += 1) {
      try {
        await this.#call(record, attempt);
        break;
      } catch (error) {
        if (attempt <= retries && !this.#stopping.signal.aborted) {
          await this.#time.sleep(retryPauseMs * 2 ** (attempt - 1));
          if (this.#time.findExpiry() === undefined) continue;
          // The program has stopped `run` during the delay. The next read returns this record again.
          return;
        }
        if (onFailed === undefined) return this.#fail(error);
        try {
          await onFailed(record, error);
          break;
        } catch (nextError) {
          return this.#fail(nextError);
        }
      }
    }
    partition.unfinished.finish(record.offset);
    this.#unfinished.delete(item);
  }

  /** Puts the unfinished records back into the buffers of their partitions, so that the program reads them again. */
  #returnUnfinished(): void {
    const items = [...this.#unfinished];
    for (const partition of new Set(items.map((item) => item.partition)))
      partition.returnRecords(items.filter((item) => item.partition === partition).map(({ record }) => record));
  }

  #call(record: ConsumedRecord, attempt: number): unknown {
    const { telemetry } = this.#fetcher.client;
    const call = (): unknown => this.#recordFunction(record, { signal: this.#aborted.signal, attempt });
    return telemetry === undefined ? call() : tracedProcess(telemetry, record, call);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.stop();
  }

  #waitUntilFinished(): Promise<void> {
    return new Promise((resolve) => {
      this.#onFinished = resolve;
    });
  }
}

function invalid(why: string): OdradekError {
  return new OdradekError({ code: 'invalid-request', message: `run: ${why}` });
}
