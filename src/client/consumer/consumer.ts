/**
 * A consumer reads records. The program can iterate over single records or over batches, or it can pass a function that
 * `run` calls for each record. README.md describes the guarantees R1 to R9 of a consumer.
 */
import type { CommitOffsetsRequest } from '../../wire/api/group-members.ts';
import type { ClientContext, ClientMember } from '../context.ts';
import { Deadline, type CallOptions } from '../deadline.ts';
import { OdradekError } from '../errors.ts';
import { tracedProcess } from '../telemetry.ts';
import { checkOffset, readFrom, type LogBoundary, type PartitionName, type Position } from '../topic-partition.ts';
import type { Assignment, PartitionOffset } from './assignment.ts';
import type { Fetcher, PartitionFetcher } from './fetcher.ts';
import { RecordProcessor, type RecordFunction, type RunOptions } from './record-processor.ts';
import type { ConsumedRecord } from './record.ts';

export interface ConsumerCloseOptions {
  /**
   * Decides what `close` does with received records that the program has not read. Default: `finish-current`.
   * - `finish-current`: the program gets no more records. Functions that `run` has called can finish.
   * - `finish-fetched`: the program can still read all received records.
   * - `abort`: like `finish-current`, but the consumer also aborts the signal that `run` passes to its functions.
   */
  readonly drain?: 'finish-current' | 'finish-fetched' | 'abort';
  /** Time after which `close` ends, even if some records are not finished. Default: 10 s. */
  readonly timeoutMs?: number;
}

export interface BatchOptions {
  /** Maximum number of records in a batch. Default: 1,000. */
  readonly recordsMax?: number;
  /**
   * Maximum time to wait for more records after the first record of a batch. With the default of 0, a batch contains
   * only the records that the consumer has already received.
   */
  readonly waitMs?: number;
}

export interface NextOptions {
  /** Time after which `next` returns undefined. Default: no limit. */
  readonly timeoutMs?: number;
  /** Signal that aborts the call. */
  readonly signal?: AbortSignal;
}

export interface CommitOptions extends CallOptions {
  /**
   * Records to commit. The call also commits all earlier records of their partitions, even if the program is still
   * processing them. To process records at most once, commit each record before you process it. The commit fails if the
   * partition of a record was reassigned to another consumer.
   */
  readonly through?: ConsumedRecord | readonly ConsumedRecord[];
}

/**
 * Position at which reading continues: an offset, the first record, the next new record, or the first record at or
 * after a given timestamp.
 */
export type SeekTarget = number | LogBoundary | Date;

const closeTimeoutMsDefault = 10_000;
/**
 * `close` spends at most this fraction of its timeout waiting for running record handlers. The consumer needs the
 * remaining time to leave its group.
 */
const finishTimeShare = 0.9;
const batchRecordsDefault = 1_000;

/**
 * The latest records that a `for await` loop or `next` has given to the program. These records count as finished when
 * the program requests more records.
 */
class UnfinishedRecords {
  readonly #fetcher: Fetcher;
  /**
   * Partition of the first unfinished record of the loop. `#offset` is the lowest unfinished offset in this partition.
   */
  #partition: PartitionFetcher | undefined;
  #offset = 0;
  /**
   * The lowest unfinished offset in each partition except `#partition`. If a loop takes one record at a time, the map
   * stays empty.
   */
  readonly #others = new Map<PartitionFetcher, number>();

  constructor(fetcher: Fetcher) {
    this.#fetcher = fetcher;
  }

  take(): ConsumedRecord | undefined {
    const record = this.#fetcher.take();
    if (record === undefined) return undefined;
    const partition = this.#fetcher.latest;
    const lowest = partition === this.#partition ? this.#offset : this.#others.get(partition);
    if (lowest !== undefined) {
      if (lowest <= record.offset) return record;
      // After an unclean election, the next record can have a lower offset than the records that were already taken.
      partition.unfinished.finish(lowest);
    }
    partition.unfinished.add(record.offset);
    if (this.#partition === undefined || this.#partition === partition) {
      this.#partition = partition;
      this.#offset = record.offset;
    } else this.#others.set(partition, record.offset);
    return record;
  }

  /** Adds received records to `records`. If the method throws, the records already added stay in `records`. */
  takeInto(records: ConsumedRecord[], recordsMax: number): void {
    while (records.length < recordsMax) {
      const first = this.take();
      if (first === undefined) return;
      records.push(first);
      this.#fetcher.takeMore(records, recordsMax);
    }
  }

  finish(): void {
    if (this.#partition === undefined) return;
    this.#partition.unfinished.finish(this.#offset);
    this.#partition = undefined;
    if (this.#others.size === 0) return;
    for (const [partition, offset] of this.#others) partition.unfinished.finish(offset);
    this.#others.clear();
  }
}

/** The first offset and the last record of one partition in a list of records. */
interface RecordRange {
  readonly first: number;
  readonly last: ConsumedRecord;
}

type RecordRanges = ReadonlyMap<PartitionFetcher, RecordRange>;

/** Offsets that a transaction commits in the group of the consumer. */
export interface OffsetsInTransaction {
  /**
   * Returns the request that commits the offsets. Each attempt needs a new request, because the epoch of the group
   * member can change.
   */
  readonly request: () => CommitOffsetsRequest;
  readonly onCommitted: () => void;
  /**
   * Called when the transaction has failed. The promise `settled` resolves when the transaction can no longer take
   * effect. The consumer then returns the records of the transaction again.
   */
  readonly onFailed: (settled: Promise<void>) => void;
}

export class Consumer<Item extends ConsumedRecord = ConsumedRecord> implements ClientMember, AsyncDisposable {
  readonly #client: ClientContext;
  readonly #assignment: Assignment;
  readonly #fetcher: Fetcher;
  readonly #processors = new Map<RecordProcessor, Promise<void>>();
  readonly #unfinishedOfNext: UnfinishedRecords;
  /**
   * Contains the last records of each `for await` loop that has ended. The consumer marks these records as finished
   * when the program requests further records.
   */
  readonly #unfinished = new Set<UnfinishedRecords>();
  #starting: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  /** Aborts the start of the consumer if the program closes the consumer while it is still starting. */
  readonly #ended = new AbortController();

  constructor(client: ClientContext, assignment: Assignment, fetcher: Fetcher) {
    this.#client = client;
    this.#assignment = assignment;
    this.#fetcher = fetcher;
    this.#unfinishedOfNext = new UnfinishedRecords(fetcher);
  }

  /**
   * Iterates over the records in a `for await` loop. A record is finished when the loop requests the next record. The
   * loop ends when the consumer is closed. With `until: 'end'`, it also ends after the last existing record. The loop
   * throws an error if the consumer cannot continue. A later loop continues after the last record of the previous loop.
   */
  [Symbol.asyncIterator](): AsyncIterableIterator<Item, undefined> {
    const unfinishedRecords = this.#startLoop();
    return this.#iteratorOf(
      unfinishedRecords,
      () => unfinishedRecords.take() as Item | undefined,
      () => this.#nextRecord(unfinishedRecords, {}),
    );
  }

  /**
   * Returns the received records in batches, which is the fastest way to read. A batch is finished when the loop
   * requests the next batch.
   */
  batches({ recordsMax = batchRecordsDefault, waitMs = 0 }: BatchOptions = {}): AsyncIterableIterator<
    readonly Item[],
    undefined
  > {
    const unfinishedRecords = this.#startLoop();
    const { clock } = this.#client;
    /**
     * Stores an error that occurs after the batch has received its first record. The program gets the batch first, and
     * its next read throws the error.
     */
    let failure: { readonly error: unknown } | undefined;
    const fill = (batch: ConsumedRecord[]): void => {
      try {
        unfinishedRecords.takeInto(batch, recordsMax);
      } catch (error) {
        if (batch.length === 0) throw error;
        failure = { error };
      }
    };
    const takeNow = (): readonly ConsumedRecord[] | undefined => {
      if (failure !== undefined) {
        const { error } = failure;
        failure = undefined;
        throw error;
      }
      if (waitMs > 0) return undefined;
      const batch: ConsumedRecord[] = [];
      fill(batch);
      return batch.length === 0 ? undefined : batch;
    };
    const takeLater = async (): Promise<readonly ConsumedRecord[] | undefined> => {
      const first = await this.#nextRecord(unfinishedRecords, {});
      if (first === undefined) return undefined;
      const batch: ConsumedRecord[] = [first];
      const endMs = clock.monotonicMs() + waitMs;
      for (;;) {
        fill(batch);
        const timeoutMs = endMs - clock.monotonicMs();
        if (timeoutMs <= 0 || batch.length >= recordsMax || failure !== undefined || this.#fetcher.isOver) return batch;
        await this.#fetcher.waitReadable({ timeoutMs });
      }
    };
    return this.#iteratorOf(unfinishedRecords, takeNow, takeLater) as AsyncIterableIterator<readonly Item[], undefined>;
  }

  /**
   * Returns the next record. Returns undefined if the call times out or the consumer is closed. With `until: 'end'`, it
   * also returns undefined after the last existing record. The record is finished when the program requests the next
   * record.
   */
  async next(options: NextOptions = {}): Promise<Item | undefined> {
    this.#finishPrevious();
    return (this.#unfinishedOfNext.take() ?? (await this.#nextRecord(this.#unfinishedOfNext, options))) as
      | Item
      | undefined;
  }

  /**
   * Calls `handle` for each record, until the consumer is closed. With `until: 'end'`, `run` also ends after the last
   * existing record. A record is finished when its call of `handle` has ended. If `handle` fails for a record, `run`
   * fails with the same error, unless `retries` or `onFailed` is set.
   */
  async run(handle: RecordFunction<Item>, options: RunOptions<Item> = {}): Promise<void> {
    await this.#start({});
    this.#finishPrevious();
    const processor = new RecordProcessor(this.#fetcher, handle as RecordFunction, options as RunOptions);
    const over = processor.waitUntilOver();
    this.#processors.set(processor, over);
    try {
      await over;
    } finally {
      this.#processors.delete(processor);
    }
  }

  /**
   * Calls a function within the trace of a record. In a loop, call `traced` to continue the trace of each record. `run`
   * does this automatically.
   */
  async traced<Value>(record: Item, work: () => Value | Promise<Value>): Promise<Value> {
    const { telemetry } = this.#client;
    return telemetry === undefined ? work() : tracedProcess(telemetry, record, work);
  }

  /**
   * Returns one offset for each partition. The program has finished all records of the partition before that offset.
   * Another consumer can start at the returned offsets.
   */
  async positions(options: CallOptions = {}): Promise<readonly Position[]> {
    await this.#start(options);
    return this.#fetcher.partitions.flatMap(({ place: { topic, partition }, position }) =>
      position === undefined ? [] : [{ topic, partition, offset: position }],
    );
  }

  /** Commits `positions()` in the consumer group. A consumer also commits automatically every few seconds. */
  async commit({ through, ...options }: CommitOptions = {}): Promise<void> {
    await this.#start(options);
    const offsets =
      through === undefined
        ? this.#fetcher.partitions.flatMap(({ offsetToCommit }) => offsetToCommit ?? [])
        : this.#finishThrough([through].flat());
    await this.#assignment.commit(offsets, new Deadline(this.#client.clock, options, 'commit the offsets'));
  }

  /** Returns the offsets that `client.transaction` must commit after the program has processed the given records. */
  offsetsAfter(records: readonly ConsumedRecord[]): OffsetsInTransaction {
    const ignoreLost = (): void => {};
    return {
      request: () => {
        const ranges = this.#rangesOf(records);
        for (const [partition, { first }] of ranges)
          if (!partition.canFinishFrom(first)) throw notNextRecords(partition.place, first);
        return this.#assignment.commitRequest(offsetsOf(ranges));
      },
      onCommitted: () => {
        const ranges = this.#rangesOf(records, ignoreLost);
        this.#assignment.onCommitted(offsetsOf(ranges));
        for (const [partition, { last }] of ranges) partition.finishThrough(last);
      },
      onFailed: (settled) => {
        const partitions = this.#rangesOf(records, ignoreLost).keys();
        this.#assignment.restart(
          Array.from(partitions, ({ place }) => place),
          settled,
        );
      },
    };
  }

  /**
   * Continues reading a partition at the position `target`. The consumer drops the records that it has already received
   * from the partition.
   */
  async seek(name: PartitionName, target: SeekTarget, options: CallOptions = {}): Promise<void> {
    const to =
      typeof target === 'number' ? ({ type: 'offset', offset: checkOffset(target) } as const) : readFrom(target);
    await this.#start(options);
    for (const partition of this.#find([name])) partition.seek(to);
  }

  /** Stops reading the given partitions until `resume` is called. Default: all partitions. */
  async pause(names?: readonly PartitionName[], options: CallOptions = {}): Promise<void> {
    await this.#start(options);
    for (const partition of this.#find(names)) partition.pause();
  }

  /** Continues reading paused partitions. Default: all partitions. */
  async resume(names?: readonly PartitionName[], options: CallOptions = {}): Promise<void> {
    await this.#start(options);
    for (const partition of this.#find(names)) partition.resume();
  }

  /** Closes the consumer within `timeoutMs`. After that, `run` no longer calls the record handler. */
  close(options: ConsumerCloseOptions = {}): Promise<void> {
    this.#closing ??= this.#close(options);
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close({ drain = 'finish-current', timeoutMs = closeTimeoutMsDefault }: ConsumerCloseOptions): Promise<void> {
    const { clock } = this.#client;
    const time = new Deadline(clock, { timeoutMs }, 'close the consumer');
    const finishTime = new Deadline(clock, { timeoutMs: finishTimeShare * timeoutMs }, 'finish the records');
    const hasStarted = this.#starting !== undefined;
    this.#ended.abort();
    this.#assignment.stop();
    this.#fetcher.close(drain === 'finish-fetched');
    for (const processor of this.#processors.keys()) {
      if (drain === 'abort') processor.abort();
      else if (drain === 'finish-current') processor.stop();
    }
    await finishTime.race(Promise.allSettled([this.#fetcher.waitOver(), ...this.#processors.values()]));
    for (const processor of this.#processors.keys()) processor.abort();
    if (hasStarted) await time.race(this.#assignment.leave());
    this.#fetcher.close(false);
    this.#client.members.delete(this);
  }

  #startLoop(): UnfinishedRecords {
    this.#finishPrevious();
    return new UnfinishedRecords(this.#fetcher);
  }

  /**
   * After this call, all records that the program has received count as finished. The consumer calls this method when
   * the program requests more records. The request shows that the program has processed all earlier records.
   */
  #finishPrevious(): void {
    this.#unfinishedOfNext.finish();
    if (this.#unfinished.size === 0) return;
    for (const unfinishedRecords of this.#unfinished) unfinishedRecords.finish();
    this.#unfinished.clear();
  }

  /**
   * Creates an iterator that first asks `takeNow` for a value that has already arrived. If there is none, the iterator
   * waits for `takeLater`. If `takeLater` resolves to undefined, the loop ends.
   */
  #iteratorOf<Value>(
    unfinishedRecords: UnfinishedRecords,
    takeNow: () => Value | undefined,
    takeLater: () => Promise<Value | undefined>,
  ): AsyncIterableIterator<Value, undefined> {
    let hasEnded = false;
    return {
      // `next` is not an async function, because an additional promise for every record would be slow.
      next: () => {
        if (hasEnded) return Promise.resolve(resultOf<Value>(undefined));
        try {
          unfinishedRecords.finish();
          const value = takeNow();
          return value === undefined ? takeLater().then(resultOf) : Promise.resolve({ done: false, value });
        } catch (problem) {
          return Promise.reject(problem);
        }
      },
      // The loop may have ended with an error, before the program had processed the last record. The consumer therefore
      // marks this record as finished only when the program requests further records.
      return: () => {
        hasEnded = true;
        this.#unfinished.add(unfinishedRecords);
        return Promise.resolve(resultOf<Value>(undefined));
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  async #nextRecord(
    unfinishedRecords: UnfinishedRecords,
    { timeoutMs = Infinity, signal }: NextOptions,
  ): Promise<Item | undefined> {
    const time = new Deadline(this.#client.clock, { timeoutMs, signal }, 'read a record');
    await time.race(this.#start({}));
    for (;;) {
      const record = unfinishedRecords.take();
      if (record !== undefined) return record as Item;
      const { remainingMs } = time;
      if (this.#fetcher.isOver || remainingMs <= 0) return undefined;
      if (signal?.aborted === true)
        throw new OdradekError({
          code: 'aborted',
          message: 'stopped waiting for a record, because the AbortSignal was aborted',
        });
      await this.#fetcher.waitReadable({ timeoutMs: remainingMs, signal });
    }
  }

  /**
   * Starts the consumer if it has not started yet. All callers wait for the same start. If one caller times out or is
   * aborted, the other callers continue to wait. If no broker answers, the start fails after `outageMsMax`.
   */
  async #start(options: CallOptions): Promise<void> {
    if (this.#closing !== undefined) return;
    const { clock } = this.#client;
    const purpose = 'start the consumer';
    const { outageMsMax: timeoutMs } = this.#fetcher.fetchRules;
    this.#starting ??= this.#assignment
      .start(
        (change) => this.#fetcher.change(change),
        new Deadline(clock, { timeoutMs, option: 'outageMsMax', signal: this.#ended.signal }, purpose),
      )
      .catch((problem: unknown) => {
        this.#starting = undefined;
        // If the consumer was closed before it started, its loops end without an error.
        if (this.#closing === undefined) throw problem;
      });
    const time = new Deadline(clock, { timeoutMs: Infinity, ...options }, purpose);
    const hasStarted = await time.race(this.#starting.then(() => true));
    const end = hasStarted === true ? undefined : time.findExpiry();
    if (end !== undefined) throw end;
  }

  #finishThrough(records: readonly ConsumedRecord[]): readonly PartitionOffset[] {
    const ranges = this.#rangesOf(records);
    for (const [partition, { last }] of ranges) partition.finishThrough(last);
    return offsetsOf(ranges);
  }

  #rangesOf(records: readonly ConsumedRecord[], onLost: (record: ConsumedRecord) => void = refuseLost): RecordRanges {
    const ranges = new Map<PartitionFetcher, RecordRange>();
    const { partitions } = this.#fetcher;
    let latest: PartitionFetcher | undefined;
    for (const record of records) {
      if (latest === undefined || !record.isFrom(latest.place))
        latest = partitions.find(({ place }) => record.isFrom(place));
      if (latest === undefined) {
        onLost(record);
        continue;
      }
      const { offset } = record;
      const { first, last } = ranges.get(latest) ?? { first: offset, last: record };
      ranges.set(latest, { first: Math.min(first, offset), last: offset > last.offset ? record : last });
    }
    return ranges;
  }

  #find(names: readonly PartitionName[] | undefined): readonly PartitionFetcher[] {
    const { partitions } = this.#fetcher;
    if (names === undefined) return partitions;
    return names.map(({ topic, partition }) => {
      const found = partitions.find(({ place }) => place.topic === topic && place.partition === partition);
      if (found !== undefined) return found;
      const message = `this consumer does not read partition ${partition} of ${topic}`;
      throw new OdradekError({ code: 'invalid-request', message });
    });
  }
}

/**
 * Returns the offsets to commit. Each epoch comes from the consumed record, because an unclean election may have
 * replaced this record in the log (R4).
 */
function offsetsOf(ranges: RecordRanges): readonly PartitionOffset[] {
  return Array.from(ranges, ([{ place }, { last }]) => ({
    ...place,
    offset: last.offset + 1,
    leaderEpoch: last.leaderEpoch,
  }));
}

function refuseLost({ topic, partition, offset }: ConsumedRecord): never {
  throw new OdradekError({
    code: 'stale-member-epoch',
    message: `partition ${partition} of ${topic} was reassigned after the record at offset ${offset} was read; do not process this record`,
    facts: { topic, partition, offset },
  });
}

function notNextRecords({ topic, partition }: PartitionName, offset: number): OdradekError {
  return new OdradekError({
    code: 'invalid-request',
    message: `a transaction cannot commit the record at offset ${offset} of partition ${partition} of ${topic}: commit each record once, in order, and before the program reads the next records`,
    facts: { topic, partition, offset },
  });
}

function resultOf<Value>(value: Value | undefined): IteratorResult<Value, undefined> {
  return value === undefined ? { done: true, value: undefined } : { done: false, value };
}
