/**
 * The transactions of one partition: the open transactions, and the latest aborted transactions. Consumers must skip
 * the records of aborted transactions. `broker/replication/aborted-search.ts` finds earlier aborted transactions in the
 * log.
 *
 * Like the producer table, the transactions depend only on the batches of the log and their order (T2). A leader, a
 * follower and a replay therefore find the same last stable offset. The first transactional batch of a producer begins
 * a transaction, and the next marker of the producer ends it.
 */
import { assert } from '../base/assert.ts';
import { countLeading } from '../base/binary-search.ts';
import { coordinatorPartitionOf, producerId, transactionPartitions, type ProducerId } from '../base/ids.ts';
import { offset, type Offset } from '../base/positions.ts';
import type { AbortedTransaction } from '../base/transactions.ts';
import type { TransactionMarker } from '../record/marker.ts';
import type { BatchProducer } from './batch.ts';

export interface OpenTransaction {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly firstOffset: Offset;
}

interface EndedTransaction {
  readonly firstOffset: Offset;
  readonly markerOffset: Offset;
}

export interface TransactionTable {
  /** For each partition of `__transactions`, the highest coordinator epoch of all markers in the log. */
  readonly coordinatorEpochs: readonly number[];
  /** Open transactions, sorted by their first offset. */
  readonly open: readonly OpenTransaction[];
  /** Ended transactions, sorted by the offset of the marker. Some of these markers may still be uncommitted. */
  readonly ended: readonly EndedTransaction[];
  /**
   * Aborted transactions, sorted by the offset of the marker. Each transaction has four numbers: the producer id, the
   * first offset, the offset of the marker, and a lower bound. No transaction that ends later starts below this bound.
   */
  readonly aborted: readonly number[];
}

export const noTransactions: TransactionTable = {
  coordinatorEpochs: Array.from({ length: transactionPartitions }, () => 0),
  open: [],
  ended: [],
  aborted: [],
};
const abortedNumbers = 4;

export class PartitionTransactions {
  readonly #coordinatorEpochs: number[];
  readonly #open = new Map<ProducerId, OpenTransaction>();
  #ended: EndedTransaction[];
  /**
   * Four numbers for each aborted transaction, as in `TransactionTable.aborted`. A list of objects would need three
   * times as much memory.
   */
  #aborted: number[];
  readonly #abortedMax: number;
  #abortedFrom: Offset = offset(0);
  #missingBelow: Offset = offset(0);

  /** If the table has more than `abortedMax` aborted transactions, it removes the older half of them. */
  constructor(
    { coordinatorEpochs, open, ended, aborted }: TransactionTable = noTransactions,
    abortedMax: number = Infinity,
  ) {
    this.#abortedMax = abortedMax;
    this.#coordinatorEpochs = [...coordinatorEpochs];
    for (const transaction of open) this.#open.set(transaction.producerId, transaction);
    this.#ended = [...ended];
    this.#aborted = [...aborted];
    // `missingBelow` is not stored, so estimate it. A full table removes its older half, so a table that is at least
    // half full may lack older transactions. The markers of the removed transactions are below the first remaining
    // marker.
    if (this.abortedCount >= abortedMax / 2) this.#missingBelow = this.#abortedAt(0)[2];
  }

  get openCount(): number {
    return this.#open.size;
  }

  get abortedCount(): number {
    return this.#aborted.length / abortedNumbers;
  }

  /** The table contains only aborted transactions whose markers are at or after this offset. */
  get abortedFrom(): Offset {
    return offset(Math.max(this.#abortedFrom, this.#missingBelow));
  }

  /** Below this offset, the log may contain markers of aborted transactions that are no longer in this table. */
  get missingBelow(): Offset {
    return this.#missingBelow;
  }

  /** Open transactions, sorted by their first offset. */
  get openTransactions(): readonly OpenTransaction[] {
    return [...this.#open.values()];
  }

  findOpen(producer: ProducerId): OpenTransaction | undefined {
    return this.#open.get(producer);
  }

  /** Returns a copy of the table, or undefined if the table is empty. */
  snapshot(): TransactionTable | undefined {
    const isEmpty = this.#open.size === 0 && this.#ended.length === 0 && this.#aborted.length === 0;
    if (isEmpty && this.#coordinatorEpochs.every((epoch) => epoch === 0)) return undefined;
    return {
      coordinatorEpochs: [...this.#coordinatorEpochs],
      open: [...this.#open.values()],
      ended: [...this.#ended],
      aborted: [...this.#aborted],
    };
  }

  /**
   * Returns the transaction table as it was at the log start offset. All transactions below that offset have ended,
   * because the log never starts above the last stable offset.
   */
  snapshotBelowStart(): TransactionTable | undefined {
    if (this.#coordinatorEpochs.every((epoch) => epoch === 0)) return undefined;
    return { ...noTransactions, coordinatorEpochs: [...this.#coordinatorEpochs] };
  }

  /** Replays a transactional batch. */
  begin({ producerId, producerEpoch }: BatchProducer, baseOffset: Offset): void {
    const known = this.#open.get(producerId);
    if (known?.producerEpoch === producerEpoch) return;
    // If a transaction of an earlier producer epoch is still open, an unclean election has removed its marker. In that
    // case, the next marker ends both the old and the new transaction.
    const firstOffset = known?.firstOffset ?? baseOffset;
    this.#open.set(producerId, { producerId, producerEpoch, firstOffset });
  }

  /** Replays a marker. */
  end({ producerId }: BatchProducer, { outcome, coordinatorEpoch }: TransactionMarker, markerOffset: Offset): void {
    const coordinator = coordinatorPartitionOf(producerId);
    this.#coordinatorEpochs[coordinator] = Math.max(coordinatorEpoch, this.#coordinatorEpochs[coordinator] ?? 0);
    const known = this.#open.get(producerId);
    if (known === undefined) return;
    const { firstOffset } = known;
    this.#open.delete(producerId);
    this.#ended.push({ firstOffset, markerOffset });
    if (outcome === 'commit') return;
    const [oldest] = this.#open.values();
    const laterFrom = Math.min(oldest?.firstOffset ?? Infinity, markerOffset + 1);
    this.#aborted.push(producerId, firstOffset, markerOffset, laterFrom);
    if (this.abortedCount <= this.#abortedMax) return;
    const forgotten = this.abortedCount - Math.ceil(this.#abortedMax / 2);
    this.#missingBelow = offset(this.#abortedAt((forgotten - 1) * abortedNumbers)[2] + 1);
    this.#aborted.splice(0, forgotten * abortedNumbers);
  }

  /**
   * Returns the highest coordinator epoch seen in a marker from the `__transactions` partition that this producer uses.
   */
  coordinatorEpochOf(producer: ProducerId): number {
    return this.#coordinatorEpochs[coordinatorPartitionOf(producer)] ?? 0;
  }

  /**
   * Below this offset, all transactions are committed or aborted (T2). A marker at or above the high watermark does not
   * count, because a leader change can still remove it.
   */
  lastStableOffset(highWatermark: Offset): Offset {
    if (this.#open.size === 0 && this.#ended.length === 0) return highWatermark;
    const [oldest] = this.#open.values();
    let stable = highWatermark;
    if (oldest !== undefined && oldest.firstOffset < stable) stable = oldest.firstOffset;
    for (const { firstOffset, markerOffset } of this.#ended)
      if (markerOffset >= highWatermark && firstOffset < stable) stable = firstOffset;
    return stable;
  }

  onHighWatermark(highWatermark: Offset): void {
    const [first] = this.#ended;
    if (first === undefined || first.markerOffset >= highWatermark) return;
    this.#ended = this.#ended.filter(({ markerOffset }) => markerOffset >= highWatermark);
  }

  /** Returns the aborted transactions that may have records between the two offsets. */
  abortedBetween(from: Offset, next: Offset): readonly AbortedTransaction[] {
    const found: AbortedTransaction[] = [];
    for (let at = this.#indexOfMarker(from); at < this.#aborted.length; at += abortedNumbers) {
      const [producerId, firstOffset, , laterFrom] = this.#abortedAt(at);
      if (firstOffset < next) found.push({ producerId, firstOffset });
      if (laterFrom >= next) break;
    }
    return found;
  }

  /** Returns a function that tells whether a transactional batch belongs to an aborted transaction. */
  abortedBatches(): (producer: number, baseOffset: number) => boolean {
    const ranges = new Map<number, (readonly [firstOffset: number, markerOffset: number])[]>();
    for (let at = 0; at < this.#aborted.length; at += abortedNumbers) {
      const [producerId, firstOffset, markerOffset] = this.#abortedAt(at);
      const ofProducer = ranges.get(producerId) ?? [];
      ranges.set(producerId, ofProducer);
      ofProducer.push([firstOffset, markerOffset]);
    }
    return (producer, baseOffset) => {
      const ofProducer = ranges.get(producer) ?? [];
      const range = ofProducer[countLeading(ofProducer, ([, markerOffset]) => markerOffset < baseOffset)];
      return range !== undefined && range[0] <= baseOffset;
    };
  }

  /**
   * Removes the aborted transactions whose markers are below this offset, because the log no longer has their records.
   */
  forgetAborted(below: Offset): void {
    if (below <= this.#abortedFrom) return;
    this.#abortedFrom = below;
    if (below >= this.#missingBelow) this.#missingBelow = offset(0);
    this.#aborted.splice(0, this.#indexOfMarker(below));
  }

  /** Returns the index of the first aborted transaction whose marker is at or after the offset. */
  #indexOfMarker(from: Offset): number {
    let low = 0;
    let high = this.abortedCount;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#abortedAt(middle * abortedNumbers)[2] < from) low = middle + 1;
      else high = middle;
    }
    return low * abortedNumbers;
  }

  #abortedAt(at: number): readonly [ProducerId, Offset, Offset, number] {
    const [id, first, marker, laterFrom] = this.#aborted.slice(at, at + abortedNumbers);
    assert(
      id !== undefined && first !== undefined && marker !== undefined && laterFrom !== undefined,
      'the entry of an aborted transaction must have all four fields',
      { at },
    );
    return [id as ProducerId, first as Offset, marker as Offset, laterFrom];
  }
}

/**
 * Converts the table to a list of numbers for the disk. The list starts with the coordinator epochs. Next come the
 * counts of open, ended and aborted transactions, and then the transactions themselves.
 */
export function numbersOf({ coordinatorEpochs, open, ended, aborted }: TransactionTable): readonly number[] {
  return [
    ...coordinatorEpochs,
    open.length,
    ended.length,
    aborted.length / abortedNumbers,
    ...open.flatMap(({ producerId, producerEpoch, firstOffset }) => [producerId, producerEpoch, firstOffset]),
    ...ended.flatMap(({ firstOffset, markerOffset }) => [firstOffset, markerOffset]),
    ...aborted,
  ];
}

const openNumbers = 3;
const endedNumbers = 2;

/**
 * Reverses `numbersOf`. The list contains the counts of open, ended and aborted transactions, followed by their data.
 * Returns undefined if the list is too short or too long for these counts.
 */
export function transactionsFrom(numbers: readonly number[]): TransactionTable | undefined {
  const coordinatorEpochs = numbers.slice(0, transactionPartitions);
  const [openCount = NaN, endedCount = NaN, abortedCount = NaN, ...rest] = numbers.slice(transactionPartitions);
  const endedAt = openCount * openNumbers;
  const abortedAt = endedAt + endedCount * endedNumbers;
  if (rest.length !== abortedAt + abortedCount * abortedNumbers) return undefined;
  const groups = <Item>(from: number, to: number, size: number, read: (...group: number[]) => Item): Item[] =>
    Array.from({ length: (to - from) / size }, (_, at) =>
      read(...rest.slice(from + at * size, from + (at + 1) * size)),
    );
  return {
    coordinatorEpochs,
    open: groups(0, endedAt, openNumbers, (id = 0, producerEpoch = 0, first = 0) => {
      return { producerId: producerId(id), producerEpoch, firstOffset: offset(first) };
    }),
    ended: groups(endedAt, abortedAt, endedNumbers, (first = 0, marker = 0) => {
      return { firstOffset: offset(first), markerOffset: offset(marker) };
    }),
    aborted: rest.slice(abortedAt),
  };
}
