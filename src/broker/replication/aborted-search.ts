/**
 * Finds the aborted transactions of a partition by reading their markers from the log. To save memory, the partition
 * core stores only the latest aborted transactions.
 */
import type { Offset } from '../../base/positions.ts';
import { ReadBuffer } from '../../base/read-buffer.ts';
import { ok, type Result } from '../../base/result.ts';
import type { AbortedTransaction } from '../../base/transactions.ts';
import { assignedBatch } from '../../partition/batch.ts';
import { PartitionTransactions } from '../../partition/transactions.ts';
import type { PartitionView } from '../../partition/view.ts';
import { splitBatches } from '../../record/decompress.ts';
import type { PartitionLog } from '../../storage/log/log.ts';
import type { ReadProblem } from '../../storage/log/settings.ts';
import type { SearchLimit } from '../partition-handles.ts';

type ReadableLog = Pick<PartitionLog, 'read' | 'position' | 'localLogStartOffset'>;

type SearchResult = Result<readonly AbortedTransaction[] | undefined, ReadProblem>;

interface SearchRange {
  readonly from: Offset;
  readonly next: Offset;
  readonly highWatermark: Offset;
}

/** A search reads the log in pieces of this size. */
export const searchReadBytes = 1024 * 1024;
/**
 * Maximum number of concurrent scans of one log. Each scan serves one consumer. Other consumers wait until a scan ends.
 */
const scansMax = 16;
/**
 * An unfinished scan counts as abandoned if this many searches in a row have not used it. A new scan for another
 * consumer can then replace the abandoned scan.
 */
const abandonedAfter = 100;

/** The part of the log that the search has read for one consumer: from `from` up to `next`. */
interface Scan {
  readonly transactions: PartitionTransactions;
  from: Offset;
  next: Offset;
  /** True if the last search stopped at its limit. */
  isUnfinished: boolean;
  /** Value of `#searches` when a search last used this scan. */
  usedBy: number;
}

/**
 * A search finds the transactions in the requested range, and reads the log until it has found the marker of each
 * transaction. Consumers read a log in order, so each search continues the previous search of the same consumer. The
 * broker therefore reads the records of a long transaction only once for each consumer.
 */
export class AbortedSearch {
  readonly #log: ReadableLog;
  #generation = -1;
  /** Sorted by the time of their last use, oldest first. */
  #scans: Scan[] = [];
  #searches = 0;
  #last: Promise<unknown> = Promise.resolve();

  constructor(log: ReadableLog) {
    this.#log = log;
  }

  /**
   * Returns the aborted transactions that have records in the range, or undefined if the search must continue later.
   * The whole range must be below the last stable offset.
   */
  find(range: SearchRange, limit: SearchLimit): Promise<SearchResult> {
    const found = this.#last.then(() => this.#find(range, limit));
    this.#last = found.catch(() => {});
    return found;
  }

  async #find({ from, next, highWatermark }: SearchRange, limit: SearchLimit): Promise<SearchResult> {
    const scan = this.#scanAt(from);
    if (scan === undefined) return ok(undefined);
    const { transactions } = scan;
    scan.from = from;
    scan.isUnfinished = true;
    transactions.forgetAborted(from);
    const into = new ReadBuffer();
    while (scan.next < next || transactions.openTransactions.some(({ firstOffset }) => firstOffset < next)) {
      if (limit.remainingBytes <= 0 || limit.isCancelled()) return ok(undefined);
      const range = { from: scan.next, below: highWatermark, bytesMax: searchReadBytes };
      const read = await this.#log.read({ ...range, check: 'whole', into });
      if (!read.ok) return read;
      const { ownedBytes, nextOffset } = read.value;
      // An unclean election may have removed a marker. The search therefore stops at the high watermark, even if a
      // transaction has not ended.
      if (ownedBytes.length === 0) break;
      limit.remainingBytes -= ownedBytes.length;
      replay(transactions, ownedBytes, highWatermark);
      scan.next = nextOffset;
    }
    scan.isUnfinished = false;
    return ok(transactions.abortedBetween(from, next));
  }

  /**
   * Returns the scan that continues at the offset `from`, or a new scan. Returns undefined if all scans are still in
   * use by other consumers.
   */
  #scanAt(from: Offset): Scan | undefined {
    const { generation } = this.#log.position;
    if (generation !== this.#generation) this.#scans = [];
    this.#generation = generation;
    this.#searches += 1;
    const usable = this.#scans.filter((scan) => scan.from <= from && from <= scan.next);
    // If several scans include the offset `from`, this consumer continues the scan with the highest start offset. Scans
    // with lower start offsets belong to consumers that read older records.
    let scan = usable.toSorted((one, other) => other.from - one.from)[0];
    if (scan === undefined && this.#scans.length >= scansMax) {
      const oldest = this.#scans.find(
        ({ isUnfinished, usedBy }) => !isUnfinished || this.#searches - usedBy > abandonedAfter,
      );
      if (oldest === undefined) return undefined;
      this.#scans = this.#scans.filter((one) => one !== oldest);
    }
    scan ??= { transactions: new PartitionTransactions(), from, next: from, isUnfinished: true, usedBy: 0 };
    scan.usedBy = this.#searches;
    this.#scans = [...this.#scans.filter((one) => one !== scan), scan];
    return scan;
  }
}

interface CommittedLog {
  readonly log: ReadableLog;
  readonly view: Pick<PartitionView, 'highWatermark'> & {
    readonly transactions: Pick<PartitionTransactions, 'abortedBatches' | 'missingBelow'>;
  };
}

/**
 * Returns a function that tells whether a transactional batch belongs to an aborted transaction (T10). Returns
 * undefined if a part of the log is not readable, or if `throttle` stops the search.
 */
export async function findAllAborted(
  { log, view: { highWatermark, transactions: known } }: CommittedLog,
  throttle: (bytes: number) => Promise<boolean>,
): Promise<ReturnType<PartitionTransactions['abortedBatches']> | undefined> {
  if (known.missingBelow <= log.localLogStartOffset) return known.abortedBatches();
  const transactions = new PartitionTransactions();
  const into = new ReadBuffer();
  for (let from = log.localLogStartOffset; ;) {
    const read = await log.read({ from, below: highWatermark, bytesMax: searchReadBytes, check: 'whole', into });
    if (!read.ok) return undefined;
    const { ownedBytes, nextOffset } = read.value;
    if (ownedBytes.length === 0) return transactions.abortedBatches();
    replay(transactions, ownedBytes, highWatermark);
    from = nextOffset;
    if (!(await throttle(ownedBytes.length))) return undefined;
  }
}

function replay(transactions: PartitionTransactions, batches: Uint8Array, highWatermark: Offset): void {
  for (const bytes of splitBatches(batches)) {
    const { producer, marker, isTransactional, baseOffset } = assignedBatch(bytes);
    if (producer === undefined) continue;
    if (marker !== undefined) transactions.end(producer, marker, baseOffset);
    else if (isTransactional) transactions.begin(producer, baseOffset);
  }
  // `transactions` lists each ended transaction until its marker is committed. This call removes the transactions with
  // committed markers, so that this list does not grow with the log.
  transactions.onHighWatermark(highWatermark);
}
