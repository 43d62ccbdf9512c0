/**
 * Types and functions that the cores of partitions, groups and transactions share.
 */
import type { Offset } from './positions.ts';

export type TransactionOutcome = 'commit' | 'abort';

/**
 * With `read-committed`, the consumer gets no records of open transactions, and must skip the records of aborted
 * transactions.
 */
export type IsolationLevel = 'read-uncommitted' | 'read-committed';

export interface AbortedTransaction {
  readonly producerId: number;
  /**
   * The consumer skips the producer's transactional batches from this offset up to the producer's next control batch.
   */
  readonly firstOffset: Offset;
}

const endsMax = 1000;

/**
 * Verifications of transactions (T5).
 *
 * A partition or a group must verify a transaction before it accepts the transaction's first records or offsets. This
 * means that the transaction coordinator must confirm that the transaction is open. If a transaction of the same
 * producer ends in the meantime, the confirmation is no longer valid: the producer may already have another
 * transaction.
 *
 * Each verification has a number. When a transaction ends, the number for new verifications increases. By comparing the
 * numbers, the broker can tell whether a transaction has ended since a verification began. The broker stores nothing
 * for a running verification, so even a client with many producers cannot fill the memory with verifications.
 */
export class TransactionVerifications<Key> {
  /**
   * For each producer, the lowest verification number that is still valid. A lower number means that a transaction of
   * the producer has ended since the verification began. The map is sorted by these numbers.
   */
  readonly #ends = new Map<Key, number>();
  #last = 0;
  /**
   * Verifications with a number below this value are not valid for any producer. `#ends` has a limited size. When an
   * entry is dropped from `#ends`, its number is stored here.
   */
  #validFrom = 0;

  /** Number for a verification that begins now. */
  get next(): number {
    return this.#last;
  }

  /**
   * Invalidates all verifications that began before this call. The numbers of new verifications are at least `from`.
   */
  restart(from = 0): void {
    this.#last = Math.max(this.#last + 1, Math.floor(from));
    this.#validFrom = this.#last;
    this.#ends.clear();
  }

  isValid(key: Key, verification: number | undefined): boolean {
    return verification !== undefined && verification >= Math.max(this.#validFrom, this.#ends.get(key) ?? 0);
  }

  /**
   * Invalidates all earlier verifications of one producer. The caller must call this method when a transaction of the
   * producer has ended.
   */
  end(key: Key): void {
    this.#last += 1;
    this.#ends.delete(key);
    this.#ends.set(key, this.#last);
    const [oldest] = this.#ends;
    if (this.#ends.size <= endsMax || oldest === undefined) return;
    this.#ends.delete(oldest[0]);
    this.#validFrom = oldest[1];
  }
}
