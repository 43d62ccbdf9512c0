/**
 * Selects the batches of aborted transactions, which a consumer must skip. The consumer gets the batches of a partition
 * together with a list of the aborted transactions in these batches.
 */
import type { AbortedTransaction } from '../base/transactions.ts';
import type { BatchHeader } from './header.ts';

export class AbortedBatches {
  /** Aborted transactions that the consumer has not reached yet, sorted by their first offset. */
  readonly #later: AbortedTransaction[];
  readonly #producers = new Set<number>();

  constructor(aborted: readonly AbortedTransaction[] = []) {
    this.#later = [...aborted].sort((one, other) => one.firstOffset - other.firstOffset);
  }

  /** Call this method once for each batch, in order. Returns true if the batch belongs to an aborted transaction. */
  includes(header: BatchHeader): boolean {
    if (this.#later.length === 0 && this.#producers.size === 0) return false;
    for (
      let next = this.#later[0];
      next !== undefined && next.firstOffset <= header.lastOffset;
      next = this.#later[0]
    ) {
      this.#producers.add(next.producerId);
      this.#later.shift();
    }
    // A control batch ends the transaction of its producer.
    if (header.isControl) this.#producers.delete(header.producerId);
    return header.isTransactional && this.#producers.has(header.producerId);
  }
}
