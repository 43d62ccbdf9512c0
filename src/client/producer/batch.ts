/**
 * One batch of a producer, and the callers that wait until its records are acknowledged. This code runs for every
 * record and must be fast, so it creates as few objects and promises as possible.
 */
import { assert } from '../../base/assert.ts';
import { decompressRecords } from '../../record/decompress.ts';
import type { BatchEncoder } from '../../record/encoder.ts';
import { BatchHeader } from '../../record/header.ts';
import type { Deadline } from '../deadline.ts';
import { OdradekError } from '../errors.ts';
import type { ClosedBatch, SequenceStamp } from './delivery.ts';

/** Partition and offset of a record that was sent. */
export class WrittenRecord {
  readonly partition: number;
  /**
   * The offset is undefined with `acks: 'none'`. It is also undefined for a duplicate batch if the broker no longer
   * knows the offset of the original.
   */
  readonly offset: number | undefined;

  constructor(partition: number, offset: number | undefined) {
    this.partition = partition;
    this.offset = offset;
  }
}

/**
 * Consecutive records of one `sendMany` call in a batch. The batch contains these records at the positions from `first`
 * (inclusive) to `end` (exclusive).
 */
interface GroupRun {
  readonly group: SendManyProgress;
  readonly first: number;
  end: number;
}

type Resolve = (written: WrittenRecord | Promise<WrittenRecord>) => void;

/**
 * The `resolve` function of the most recently created promise. All promises use the executor `storeResolve`, because a
 * separate closure for each promise would cost memory.
 */
let latestResolve: Resolve;
const storeResolve = (resolve: Resolve): void => {
  latestResolve = resolve;
};

export class ProducerBatch implements ClosedBatch {
  readonly partition: number;
  readonly expiresAtMs: number;
  readonly encoder: BatchEncoder;
  recordCount = 0;
  memoryBytes = 0;
  #ownedBytes: Uint8Array | undefined;
  #stamp: SequenceStamp | undefined;
  #timesSent = 0;
  #resolves: Resolve[] = [];
  /** For each function in `#resolves`, the position of its record in the batch. */
  #positions: number[] = [];
  #groupRuns: GroupRun[] = [];
  #latestRun: GroupRun | undefined;

  /** The encoder must be empty, and no other batch may use it until this batch is acknowledged or has failed. */
  constructor(partition: number, encoder: BatchEncoder, expiresAtMs: number) {
    this.partition = partition;
    this.encoder = encoder;
    this.expiresAtMs = expiresAtMs;
  }

  /**
   * True if the batch was sent only once. If it was sent several times, an earlier attempt may still be reading from
   * the encoder's buffer.
   */
  get mayReuseEncoder(): boolean {
    return this.#timesSent === 1;
  }

  promiseForLatest(): Promise<WrittenRecord> {
    const promise = new Promise<WrittenRecord>(storeResolve);
    this.#resolves.push(latestResolve);
    this.#positions.push(this.encoder.recordCount - 1);
    return promise;
  }

  /**
   * Assigns the latest record of this batch to `group`, which represents a `sendMany` call or a stream. Returns the
   * number of records in the batch.
   */
  assignLatestTo(group: SendManyProgress): number {
    const end = this.encoder.recordCount;
    const run = this.#latestRun;
    if (run !== undefined && run.group === group && run.end === end - 1) run.end = end;
    else this.#groupRuns.push((this.#latestRun = { group, first: end - 1, end }));
    return end;
  }

  seal(): void {
    this.recordCount = this.encoder.recordCount;
  }

  /**
   * Returns the encoded batch with the producer id, the epoch and the sequence number in `stamp`. If the stamp has
   * changed since the last attempt, the method copies the batch, because the network may still be using the old bytes.
   */
  bytesWith(stamp: SequenceStamp): Uint8Array {
    const before = this.#stamp;
    this.#stamp = stamp;
    this.#timesSent += 1;
    if (this.#ownedBytes === undefined) {
      this.#ownedBytes = this.encoder.finishBorrowed({ producer: stamp });
    } else if (before?.id !== stamp.id || before.epoch !== stamp.epoch || before.baseSequence !== stamp.baseSequence) {
      this.#ownedBytes = Uint8Array.from(this.#ownedBytes);
      new BatchHeader(this.#ownedBytes).setProducer(stamp);
    }
    return this.#ownedBytes;
  }

  settleWritten(baseOffset: number | undefined): void {
    const { partition } = this;
    const { resolves, positions, runs } = this.#removeCallers();
    // Unlike an iterator, a loop by index creates no object for each record.
    for (let at = 0; at < resolves.length; at += 1) {
      const offset = baseOffset === undefined ? undefined : baseOffset + (positions[at] as number);
      (resolves[at] as Resolve)(new WrittenRecord(partition, offset));
    }
    for (const { group, first, end } of runs) group.onWritten(end - first);
  }

  settleFailed(error: OdradekError): void {
    const { resolves, runs } = this.#removeCallers();
    if (resolves.length > 0) {
      const failed = Promise.reject(error);
      // Each caller gets its own promise, and handles its rejection. Without this line, Node.js would also report an
      // unhandled rejection of `failed`.
      failed.catch(() => {});
      for (const resolve of resolves) resolve(failed);
    }
    for (const { group, first, end } of runs) group.onFailed(end - first, error);
  }

  /**
   * Removes all references from the batch to the promises of its callers. A batch soon moves to the old generation of
   * the heap. Its references would keep the promises alive, so the garbage collector would have to copy them. Without
   * this method, garbage collection took half of the CPU time in a program that awaits each record.
   */
  #removeCallers() {
    const removed = { resolves: this.#resolves, positions: this.#positions, runs: this.#groupRuns };
    this.#resolves = [];
    this.#positions = [];
    this.#groupRuns = [];
    this.#latestRun = undefined;
    return removed;
  }

  /**
   * Creates two new batches. Each of them contains half of the records, and the callers that wait for these records.
   */
  halve(takeEncoder: () => BatchEncoder): readonly [ProducerBatch, ProducerBatch] {
    assert(this.#ownedBytes !== undefined, 'a batch must be sent before it is split');
    const opened = decompressRecords(new BatchHeader(this.#ownedBytes));
    assert(opened.ok, 'a producer must be able to read the batches that it has encoded');
    const cursor = opened.value;
    const middle = Math.ceil(this.recordCount / 2);
    const part = (first: number, end: number, memoryBytes: number): ProducerBatch => {
      const half = new ProducerBatch(this.partition, takeEncoder(), this.expiresAtMs);
      for (let at = first; at < end && cursor.next(); at += 1) {
        const { borrowedKey: key, borrowedValue: value, timestampMs } = cursor;
        const outcome = half.encoder.append({ key, value, timestampMs, headers: cursor.borrowedHeaders() });
        assert(outcome === 'appended', 'half of the records of a batch must fit into a new batch');
      }
      half.memoryBytes = memoryBytes;
      half.seal();
      half.#takeCallers(this, first, end);
      return half;
    };
    const memoryBytes = Math.floor(this.memoryBytes / 2);
    return [part(0, middle, memoryBytes), part(middle, this.recordCount, this.memoryBytes - memoryBytes)];
  }

  #takeCallers(whole: ProducerBatch, first: number, end: number): void {
    const isHere = (at: number): boolean => at >= first && at < end;
    this.#resolves = whole.#resolves.filter((_, at) => isHere(whole.#positions[at] as number));
    this.#positions = whole.#positions.filter(isHere).map((at) => at - first);
    this.#groupRuns = whole.#groupRuns
      .map((run) => ({ ...run, first: Math.max(run.first, first) - first, end: Math.min(run.end, end) - first }))
      .filter((run) => run.first < run.end);
  }
}

/** Counts the outcomes of the records of one `sendMany` call or stream. */
export class SendManyProgress {
  readonly time: Deadline;
  #added = 0;
  #written = 0;
  #notWritten = 0;
  #unknown = 0;
  #problem: OdradekError | undefined;
  #onSettled: (() => void) | undefined;

  constructor(time: Deadline) {
    this.time = time;
  }

  /**
   * Counts the latest record of `batch`. Returns the batch's partition if the batch has only this record, and undefined
   * otherwise.
   */
  add(batch: ProducerBatch): number | undefined {
    this.#added += 1;
    return batch.assignLatestTo(this) === 1 ? batch.partition : undefined;
  }

  /** Throws an error if a record has failed, or if the deadline has expired. */
  check(): void {
    const problem = this.#problem ?? this.time.findExpiry();
    if (problem !== undefined) throw problem;
  }

  get isSettled(): boolean {
    return this.#written + this.#notWritten + this.#unknown === this.#added;
  }

  onWritten(count: number): void {
    this.#written += count;
    if (this.isSettled) this.#onSettled?.();
  }

  onFailed(count: number, error: OdradekError): void {
    if (error.mayHaveHappened) this.#unknown += count;
    else this.#notWritten += count;
    this.#problem ??= error;
    if (this.isSettled) this.#onSettled?.();
  }

  onRejected(problem: OdradekError): void {
    this.#problem ??= problem;
  }

  /**
   * Waits for the outcomes of all records. Returns the number of records, or throws an error if a record has failed.
   */
  async waitUntilSettled(): Promise<number> {
    const count = await this.time.waitFor({
      check: () => (this.isSettled ? this.#written : undefined),
      listen: (onChange) => {
        this.#onSettled = onChange;
        return () => (this.#onSettled = undefined);
      },
      explain: () => this.#failure('the call has reached its timeout', undefined),
    });
    if (this.#problem !== undefined) throw this.#failure(this.#problem.message, this.#problem);
    return count;
  }

  #failure(why: string, cause: OdradekError | undefined): OdradekError {
    const written = this.#written;
    const mayBeWritten = this.#added - written - this.#notWritten;
    return new OdradekError({
      code: cause?.code ?? 'time-over',
      message: `${written} of ${this.#added} records were acknowledged, and ${mayBeWritten} more may have been written: ${why}`,
      // Acknowledged records also set `mayHaveHappened`, because a repeated `sendMany` call would write them twice.
      mayHaveHappened: written + mayBeWritten > 0,
      facts: { written, mayBeWritten, notWritten: this.#notWritten },
      cause,
    });
  }
}
