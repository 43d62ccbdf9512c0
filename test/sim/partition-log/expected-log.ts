/**
 * A simple model of one log through all its restarts: its batches, the reported offsets, and the possible log start
 * offsets. A violation of the model throws an InvariantError.
 *
 * A log with flipped bits may reject reads of damaged batches. The log must still return all other batches correctly.
 */
import { assert } from '../../../src/base/assert.ts';
import type { Offset } from '../../../src/base/positions.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import type { LogPosition } from '../../../src/storage/log/positions.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import type { ProducerSnapshot } from '../../../src/storage/log/producer-snapshots.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';

/** The end of the log before this start, according to the state of its disk. */
export type LastEnd = 'new' | 'closed' | 'failed' | 'crashed' | 'lost power';

export class ExpectedLog {
  /** Batches in the log or in progress. The last batches may be lost when the process stops. */
  batches: StoredBatch[] = [];
  /** Offsets that the log has reported since its start. */
  position: LogPosition;
  localStart: Offset;
  partitionStart: Offset;
  /** The possible new log start offset, while the log start offset advances. */
  startsAtMost: { readonly local: Offset; readonly partition: Offset } | undefined;
  /** The target of the current truncation. During a truncation, the log can have the old or the new end. */
  truncatingTo: Offset | undefined;
  /** The target of the current reset. During a reset, the disk can contain the old or the new log. */
  restartingAt: Offset | undefined;
  /** Offset of the stored producer state, if no batch below this offset was truncated since the state was stored. */
  producersKeptAt: Offset | undefined;
  /** During the removal, the stored producer state may exist unchanged or be missing. */
  isBeingRemoved = false;
  wasOpened = false;
  lastEnd: LastEnd = 'new';
  isDamaged = false;
  /** Number of starts since the last complete start. An interrupted start may have removed batches without a report. */
  startsBegun = 0;

  constructor(startAt: Offset) {
    this.position = { generation: 0, written: startAt, durable: startAt };
    this.localStart = startAt;
    this.partitionStart = startAt;
  }

  /**
   * Returns true if the loss of batches is allowed: a crash may lose unwritten batches, and a power failure may lose
   * unflushed batches.
   */
  processEnded(ending: 'crashed' | 'lost power'): void {
    if (ending === 'lost power' || (this.lastEnd !== 'closed' && this.lastEnd !== 'lost power')) this.lastEnd = ending;
    if (ending === 'lost power') this.position = { ...this.position, written: this.position.durable };
  }

  hear(next: LogPosition): void {
    const { generation, written, durable } = this.position;
    const facts = { before: this.position, next };
    assert(next.durable <= next.written, 'S7: durable batches are written', facts);
    assert(next.generation >= generation, 'S13: generations only increase', facts);
    const isSame = next.generation === generation;
    assert(
      !isSame || (next.written >= written && next.durable >= durable),
      'S13: the end of a log does not go back',
      facts,
    );
    this.position = next;
  }

  /** Removes truncated batches from the model and returns them. */
  keptBelow(end: Offset): StoredBatch[] {
    return this.batches.filter(({ nextOffset }) => nextOffset <= end);
  }

  /** The log may already have removed the batches after this offset. */
  get truncatedEnd(): number {
    const { truncatingTo } = this;
    if (this.restartingAt !== undefined) return 0;
    return truncatingTo === undefined ? Infinity : (this.keptBelow(truncatingTo).at(-1)?.nextOffset ?? 0);
  }

  /** Removes all batches from the model. */
  restarted(start: Offset): void {
    this.batches = [];
    this.localStart = start;
    this.partitionStart = start;
    this.startsAtMost = undefined;
    this.producersKeptAt = start;
    this.restartingAt = undefined;
  }

  truncated(kept: StoredBatch[]): void {
    this.batches = kept;
    this.#forgetProducersBeyond(this.truncatingTo ?? 0);
    this.truncatingTo = undefined;
  }

  /**
   * The stored producer state must match this log at its offset. The last batch before the offset identifies the log.
   */
  checkProducers(log: PartitionLog, state: ProducerSnapshot | undefined): void {
    const { producersKeptAt } = this;
    const facts = () => ({
      found: state?.offset,
      text: state && textOf(state.ownedBytes),
      producersKeptAt,
      end: log.logEndOffset,
    });
    const isKept =
      this.isDamaged || producersKeptAt === undefined || (state !== undefined && state.offset >= producersKeptAt);
    assert(isKept, 'S1: the stored producer state exists', facts);
    if (state === undefined) return;
    const isTrue = textOf(state.ownedBytes) === this.producersAt(state.offset);
    assert(isTrue, 'S4: the producer state contains no truncated batch', facts);
  }

  /** Returns a text that identifies the history of the log up to this offset. */
  producersAt(at: Offset): string {
    const last = this.batches.findLast(({ nextOffset }) => nextOffset <= at);
    return `${at} ${last === undefined ? 'nothing' : new BatchHeader(last.ownedBytes).checksum}`;
  }

  /** Compares the log with all earlier reports. The reads of the workload check the batches. */
  checkOpened(log: PartitionLog): void {
    const { report, logEndOffset } = log;
    const { isDamaged: isRotten } = this;
    const facts = () => ({ report, logEnd: logEndOffset, position: this.position, truncatingTo: this.truncatingTo });
    assert(!report.wasCreated || !this.wasOpened, 'S1: an existing log is not created again', facts);
    if (!isRotten) {
      assert(
        report.damaged.length === 0 && log.damaged.length === 0,
        'S3: an intact batch is not reported as damaged',
        facts,
      );
      assert(report.lostStart === undefined, 'S3: no intact segment is reported as missing', facts);
      const isLost = report.rebuilt.includes('checkpoint') && this.wasOpened;
      assert(!isLost, 'S8: no crash damages both checkpoints', facts);
    }
    if (this.lastEnd === 'closed' && !isRotten)
      assert(report.scannedBytes === 0, 'a start after a clean shutdown reads no batches', facts);
    // A reset of an empty log to the same offset changes nothing.
    const wasReset = this.restartingAt !== this.localStart && this.restartingAt === log.localLogStartOffset;
    if (wasReset) this.restarted(log.localLogStartOffset);
    this.restartingAt = undefined;
    this.#checkStarts(log);
    this.#checkEnd(log);
    assert(
      log.position.written === logEndOffset && log.position.durable === logEndOffset,
      'all batches are durable when the log is open',
      facts,
    );
    assert(
      this.#hasForgotten(log) || log.position.generation >= this.position.generation,
      'S13: generations only increase',
      facts,
    );
    this.position = log.position;
    this.truncatingTo = undefined;
    this.startsAtMost = undefined;
    this.wasOpened = true;
    this.lastEnd = 'crashed';
    this.startsBegun = 0;
  }

  /**
   * Flipped bits have damaged both checkpoints. An interrupted start has created the checkpoints again, so the next
   * start reports nothing and finds generation 0.
   */
  #hasForgotten({ report, position }: PartitionLog): boolean {
    const mayBeUnreported = this.startsBegun > 1 && position.generation === 0;
    return this.isDamaged && (report.rebuilt.includes('checkpoint') || mayBeUnreported);
  }

  #forgetProducersBeyond(end: number): void {
    if ((this.producersKeptAt ?? 0) > end) this.producersKeptAt = undefined;
  }

  #checkStarts(log: PartitionLog): void {
    const { report, localLogStartOffset, logStartOffset } = log;
    const most = this.startsAtMost ?? { local: this.localStart, partition: this.partitionStart };
    const facts = () => ({
      localStart: localLogStartOffset,
      partitionStart: logStartOffset,
      most,
      known: [this.localStart, this.partitionStart],
    });
    const hasForgotten = this.#hasForgotten(log);
    const isBack = localLogStartOffset < this.localStart || logStartOffset < this.partitionStart;
    assert(hasForgotten || !isBack, 'S13: log start offsets never decrease', facts);
    const isLost = report.lostStart !== undefined || hasForgotten;
    assert(isLost || localLogStartOffset <= most.local, 'S1: the start of the log advances only on request', facts);
    assert(
      hasForgotten || logStartOffset <= most.partition,
      'S1: only the owner of the log changes the log start offset',
      facts,
    );
    this.localStart = localLogStartOffset;
    this.partitionStart = logStartOffset;
  }

  #checkEnd({ report, logEndOffset, localLogStartOffset, latestEpoch }: PartitionLog): void {
    const promised = Math.min(this.position.written, this.truncatedEnd);
    const lost = this.batches.filter(({ nextOffset }) => nextOffset > logEndOffset);
    for (const { baseOffset, nextOffset } of lost) {
      const facts = () => ({
        baseOffset,
        nextOffset,
        logEnd: logEndOffset,
        position: this.position,
        lastEnd: this.lastEnd,
        report,
      });
      // A truncation also removes a damaged range that extends beyond its end.
      const isReported =
        this.isDamaged &&
        (this.startsBegun > 1 || this.truncatingTo !== undefined || (report.dropped?.from ?? Infinity) <= baseOffset);
      assert(isReported || nextOffset > promised, 'S1: no reported batch is lost', facts);
      assert(baseOffset >= logEndOffset, 'S1: a batch is kept completely or not at all', facts);
    }
    this.batches = this.batches.slice(0, this.batches.length - lost.length);
    this.#forgetProducersBeyond(Math.min(logEndOffset, this.truncatingTo ?? logEndOffset));
    const last = this.batches.at(-1);
    if (this.isDamaged) return;
    const end = Math.max(last?.nextOffset ?? 0, localLogStartOffset);
    assert(logEndOffset === end, 'S1: a log ends at the end of an appended batch', () => ({
      logEnd: logEndOffset,
      end,
      localStart: localLogStartOffset,
    }));
    if (last !== undefined && last.nextOffset > localLogStartOffset)
      assert(latestEpoch === last.leaderEpoch, 'S13: the epoch of a log is the epoch of its last batch', {
        latestEpoch,
      });
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
}
