/**
 * The producer table: the latest batches of each idempotent producer, which the leader uses to detect retries (I1, I2).
 *
 * The producer table depends only on the batches of the log and their order. The producer table includes uncommitted
 * batches, and is rebuilt when the log is truncated.
 *
 * A full table evicts a producer that has been idle for a long time. An evicted producer may still retry a batch, and
 * the leader must not write that batch twice. To recognise such retries, the table keeps the greatest id and the
 * greatest epoch of all evicted producers. The first batch of an unknown producer must have a greater id or a greater
 * epoch (I6). The epoch matters because some Kafka clients keep their producer id after an eviction and continue with
 * the next epoch. A producer with an open transaction is never evicted.
 */
import { assert } from '../base/assert.ts';
import { producerId, type ProducerId } from '../base/ids.ts';
import { offset, type Offset } from '../base/positions.ts';
import { isPosition } from '../base/result.ts';
import { sequenceCount, type AssignedBatch, type BatchProducer } from './batch.ts';
import { numbersOf, PartitionTransactions, transactionsFrom, type TransactionTable } from './transactions.ts';

export type SequenceProblem =
  | { readonly type: 'fenced-producer-epoch'; readonly producerEpoch: number }
  | { readonly type: 'out-of-order-sequence'; readonly expected: number }
  /**
   * The producer was evicted, or its earlier batches are missing. The producer needs a new producer id or a higher
   * epoch.
   */
  | { readonly type: 'unknown-producer' }
  /** The batch is in the log, but its offset is no longer in the table. */
  | { readonly type: 'duplicate-sequence' };

export interface RecentBatch {
  readonly baseSequence: number;
  readonly lastSequence: number;
  readonly baseOffset: Offset;
  readonly nextOffset: Offset;
}

export interface ProducerState {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /** Latest batches of this producer epoch, oldest first. A producer in the table always has at least one batch. */
  readonly batches: readonly RecentBatch[];
}

export interface ProducerTable {
  /** All producers, sorted by the position of their last batch in the log. */
  readonly producers: readonly ProducerState[];
  /** Greatest id of all evicted producers; undefined if no producer was evicted yet. */
  readonly evictedIdMax: ProducerId | undefined;
  /** Greatest epoch of all evicted producers; 0 if no producer was evicted yet. */
  readonly evictedEpochMax: number;
  /** This field is undefined if the log has no transactions. */
  readonly transactions?: TransactionTable | undefined;
}

export const emptyProducerTable: ProducerTable = { producers: [], evictedIdMax: undefined, evictedEpochMax: 0 };

type SequenceCheck =
  | { readonly type: 'next' }
  | { readonly type: 'duplicate'; readonly batch: RecentBatch }
  | SequenceProblem;

interface SequenceOptions {
  readonly producersMax: number;
  /** Number of recent batches that the table keeps for each producer, to detect retries. */
  readonly producerWindow: number;
  readonly abortedTransactionsMax: number;
  /** Sequence numbers wrap to 0 at this value (I4). */
  readonly modulus: number;
}

const next: SequenceCheck = { type: 'next' };

export class ProducerSequences {
  readonly transactions: PartitionTransactions;
  readonly #options: Omit<SequenceOptions, 'abortedTransactionsMax'>;
  readonly #producers = new Map<ProducerId, ProducerState>();
  #evictedIdMax: ProducerId | undefined;
  #evictedEpochMax: number;

  constructor(
    {
      producersMax = 10_000,
      producerWindow = 5,
      abortedTransactionsMax = 10_000,
      modulus = sequenceCount,
    }: Partial<SequenceOptions>,
    { producers, evictedIdMax, evictedEpochMax, transactions }: ProducerTable = emptyProducerTable,
  ) {
    this.transactions = new PartitionTransactions(transactions, abortedTransactionsMax);
    this.#options = { producersMax, producerWindow, modulus };
    this.#evictedIdMax = evictedIdMax;
    this.#evictedEpochMax = evictedEpochMax;
    for (const state of producers) {
      assert(state.batches.length > 0, 'a producer in the table must have a batch', () => ({ ...state }));
      this.#producers.set(state.producerId, state);
    }
    // The snapshot may contain too many producers if it was written by an Odradek release with a larger `producersMax`.
    while (this.#producers.size > this.#options.producersMax && this.#evictOldest());
  }

  snapshot(): ProducerTable {
    return this.#tableOf([...this.#producers.values()], this.transactions.snapshot());
  }

  /**
   * Returns the producer state before the offset `start`. The table includes producers whose batches are deleted,
   * because these producers may still retry.
   */
  snapshotBelow(start: Offset): ProducerTable {
    const producers = [...this.#producers.values()].flatMap((state) => {
      const batches = state.batches.filter(({ nextOffset }) => nextOffset <= start);
      return batches.length === 0 ? [] : [{ ...state, batches }];
    });
    return this.#tableOf(producers, this.transactions.snapshotBelowStart());
  }

  #tableOf(producers: readonly ProducerState[], transactions: TransactionTable | undefined): ProducerTable {
    const table = { producers, evictedIdMax: this.#evictedIdMax, evictedEpochMax: this.#evictedEpochMax };
    return transactions === undefined ? table : { ...table, transactions };
  }

  check(facts: BatchProducer): SequenceCheck {
    const known = this.#producers.get(facts.producerId);
    if (known === undefined) {
      const hasNewId = this.#evictedIdMax === undefined || facts.producerId > this.#evictedIdMax;
      const isNew = hasNewId || facts.producerEpoch > this.#evictedEpochMax;
      return isNew && facts.baseSequence === 0 ? next : { type: 'unknown-producer' };
    }
    if (facts.producerEpoch < known.producerEpoch)
      return { type: 'fenced-producer-epoch', producerEpoch: known.producerEpoch };
    if (facts.producerEpoch > known.producerEpoch)
      return facts.baseSequence === 0 ? next : { type: 'out-of-order-sequence', expected: 0 };
    return this.#checkSequence(known, facts);
  }

  replay(batch: AssignedBatch): void {
    const { isTransactional, marker, producer, baseOffset, nextOffset } = batch;
    if (producer === undefined) return;
    if (marker !== undefined) return this.transactions.end(producer, marker, baseOffset);
    if (isTransactional) this.transactions.begin(producer, baseOffset);
    const { producerId, producerEpoch, baseSequence, lastSequence } = producer;
    const known = this.#producers.get(producerId);
    const { producerWindow, producersMax } = this.#options;
    const hasRoom = producerWindow > 1 && known?.producerEpoch === producerEpoch;
    const kept = hasRoom ? known.batches.slice(1 - producerWindow) : [];
    const lastOffset = kept.at(-1)?.nextOffset ?? 0;
    assert(baseOffset >= lastOffset, 'I3: batches must be replayed in the order of the log', {
      baseOffset,
      lastOffset,
    });
    const batches = [...kept, { baseSequence, lastSequence, baseOffset, nextOffset }];
    // Deleting the old entry first ensures that the new entry becomes the last entry of the map.
    this.#producers.delete(producerId);
    this.#producers.set(producerId, { producerId, producerEpoch, batches });
    if (this.#producers.size > producersMax) this.#evictOldest();
  }

  /** Evicts a producer that has been idle for a long time. Returns false if every producer has an open transaction. */
  #evictOldest(): boolean {
    const oldest = this.#findOldest();
    if (oldest === undefined) return false;
    const { producerId: id, producerEpoch } = oldest;
    this.#producers.delete(id);
    if (this.#evictedIdMax === undefined || id > this.#evictedIdMax) this.#evictedIdMax = id;
    this.#evictedEpochMax = Math.max(producerEpoch, this.#evictedEpochMax);
    return true;
  }

  /**
   * Among the producers with epoch 0, returns the one that has been idle for the longest time. After its eviction, this
   * producer can continue in epoch 1. Producers in later epochs are chosen only if they fill half of the table.
   */
  #findOldest(): ProducerState | undefined {
    let oldest: ProducerState | undefined;
    let laterCount = 0;
    for (const state of this.#producers.values()) {
      if (this.transactions.findOpen(state.producerId) !== undefined) continue;
      if (state.producerEpoch === 0) return state;
      oldest ??= state;
      laterCount += 1;
      if (laterCount >= this.#options.producersMax / 2) break;
    }
    return oldest;
  }

  #checkSequence(known: ProducerState, facts: BatchProducer): SequenceCheck {
    const last = known.batches.at(-1);
    assert(last !== undefined, 'a producer in the table must have a batch', () => ({ ...known }));
    const expected = (last.lastSequence + 1) % this.#options.modulus;
    if (facts.baseSequence === expected) return next;
    const batch = known.batches.find(
      ({ baseSequence, lastSequence }) => baseSequence === facts.baseSequence && lastSequence === facts.lastSequence,
    );
    if (batch !== undefined) return { type: 'duplicate', batch };
    // If the sequence number is lower than expected, the log already contains the batch, because a producer sends its
    // batches in order.
    const isPast = this.#isBefore(facts.baseSequence, expected) && this.#isBefore(facts.lastSequence, expected);
    return isPast ? { type: 'duplicate-sequence' } : { type: 'out-of-order-sequence', expected };
  }

  #isBefore(sequence: number, expected: number): boolean {
    const { modulus } = this.#options;
    const behind = (expected - sequence + modulus) % modulus;
    return behind > 0 && behind <= modulus / 2;
  }
}

// The format of the producer table on the disk. The first byte is the version of the format (`form`). If a broker does
// not know the version, it replays the batches of the log. All integers are big-endian:
//
//   form 1 byte | producer count 4 bytes | producers | only in forms 2 and 3: greatest evicted producer id 8 bytes
//
//   producer: id 8 bytes | epoch 4 bytes | batch count 1 byte | batches
//   batch: first sequence 4 bytes | last sequence 4 bytes | base offset 8 bytes | next offset 8 bytes
//
// Form 3 has one more field at its end: the greatest evicted epoch, 4 bytes. Earlier releases can read only forms 1 and
// 2. The replica therefore writes form 1 until it evicts a producer, and form 2 until it evicts a producer with an
// epoch above 0.
//
// If the log has transactions, the replica writes form 4. Form 4 contains a producer table in form 1, 2 or 3, and then
// the transactions as a list of numbers (`numbersOf`):
//
//   form 1 byte | size of the table 8 bytes | table | numbers, 8 bytes each

const plainForm = 1;
const evictedForm = 2;
const evictedEpochForm = 3;
const transactionsForm = 4;
const headBytes = 5;
const producerBytes = 13;
const batchBytes = 24;
const endBytes = new Map([
  [plainForm, 0],
  [evictedForm, 8],
  [evictedEpochForm, 12],
]);
const batchesMax = 255;
const numberBytes = 8;
const twoTo32 = 2 ** 32;

export function encodeProducers({ transactions, ...table }: ProducerTable): Uint8Array {
  const encoded = encodeTable(table);
  if (transactions === undefined) return encoded;
  const numbers = numbersOf(transactions);
  const numbersAt = 1 + numberBytes + encoded.length;
  const bytes = new Uint8Array(numbersAt + numbers.length * numberBytes);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, transactionsForm);
  writePosition(view, 1, encoded.length);
  bytes.set(encoded, 1 + numberBytes);
  for (const [at, number] of numbers.entries()) writePosition(view, numbersAt + at * numberBytes, number);
  return bytes;
}

function encodeTable({ producers, evictedIdMax, evictedEpochMax }: ProducerTable): Uint8Array {
  const laterForm = evictedEpochMax > 0 ? evictedEpochForm : evictedForm;
  const form = evictedIdMax === undefined ? plainForm : laterForm;
  const sizeBytes = producers.reduce(
    (total, { batches }) => total + producerBytes + batches.length * batchBytes,
    headBytes + (endBytes.get(form) ?? 0),
  );
  const view = new DataView(new ArrayBuffer(sizeBytes));
  view.setUint8(0, form);
  view.setUint32(1, producers.length);
  let at = headBytes;
  for (const { producerId: id, producerEpoch, batches } of producers) {
    assert(batches.length > 0 && batches.length <= batchesMax, 'a producer must have between 1 and 255 batches', {
      id,
    });
    writePosition(view, at, id);
    view.setUint32(at + 8, producerEpoch);
    view.setUint8(at + 12, batches.length);
    at += producerBytes;
    for (const { baseSequence, lastSequence, baseOffset, nextOffset } of batches) {
      view.setUint32(at, baseSequence);
      view.setUint32(at + 4, lastSequence);
      writePosition(view, at + 8, baseOffset);
      writePosition(view, at + 16, nextOffset);
      at += batchBytes;
    }
  }
  if (evictedIdMax !== undefined) writePosition(view, at, evictedIdMax);
  if (form === evictedEpochForm) view.setUint32(at + 8, evictedEpochMax);
  assert(at + (endBytes.get(form) ?? 0) === sizeBytes, 'the encoded table must fill its buffer');
  return new Uint8Array(view.buffer);
}

/** Decodes a producer table, or returns undefined if it is malformed. The caller has verified the checksum. */
export function decodeProducers(borrowedBytes: Uint8Array): ProducerTable | undefined {
  const view = new DataView(borrowedBytes.buffer, borrowedBytes.byteOffset, borrowedBytes.byteLength);
  if (view.byteLength < headBytes) return undefined;
  const form = view.getUint8(0);
  if (form === transactionsForm) return decodeWithTransactions(borrowedBytes, view);
  const restBytes = endBytes.get(form);
  if (restBytes === undefined) return undefined;
  const producers: ProducerState[] = [];
  const count = view.getUint32(1);
  let at = headBytes;
  for (let number = 0; number < count; number += 1) {
    if (at + producerBytes > view.byteLength) return undefined;
    const id = readPosition(view, at);
    const producerEpoch = view.getUint32(at + 8);
    const batchCount = view.getUint8(at + 12);
    at += producerBytes;
    if (batchCount === 0 || at + batchCount * batchBytes > view.byteLength) return undefined;
    const batches: RecentBatch[] = [];
    for (let batch = 0; batch < batchCount; batch += 1, at += batchBytes) {
      const [base, next] = [readPosition(view, at + 8), readPosition(view, at + 16)];
      if (!isPosition(base) || !isPosition(next)) return undefined;
      const sequences = { baseSequence: view.getUint32(at), lastSequence: view.getUint32(at + 4) };
      batches.push({ ...sequences, baseOffset: offset(base), nextOffset: offset(next) });
    }
    if (!isPosition(id)) return undefined;
    producers.push({ producerId: producerId(id), producerEpoch, batches });
  }
  if (at + restBytes !== view.byteLength) return undefined;
  if (form === plainForm) return { ...emptyProducerTable, producers };
  const evicted = readPosition(view, at);
  const evictedEpochMax = form === evictedEpochForm ? view.getUint32(at + 8) : 0;
  return isPosition(evicted) ? { producers, evictedIdMax: producerId(evicted), evictedEpochMax } : undefined;
}

function decodeWithTransactions(borrowedBytes: Uint8Array, view: DataView): ProducerTable | undefined {
  if (view.byteLength < 1 + numberBytes) return undefined;
  const numbersAt = 1 + numberBytes + readPosition(view, 1);
  const numbersBytes = view.byteLength - numbersAt;
  if (!(numbersBytes >= 0) || numbersBytes % numberBytes !== 0) return undefined;
  // A table in `transactionsForm` cannot contain another table in that form.
  if (numbersAt === 1 + numberBytes || view.getUint8(1 + numberBytes) === transactionsForm) return undefined;
  const table = decodeProducers(borrowedBytes.subarray(1 + numberBytes, numbersAt));
  const numbers: number[] = [];
  for (let at = numbersAt; at < view.byteLength; at += numberBytes) numbers.push(readPosition(view, at));
  const transactions = numbers.every(isPosition) ? transactionsFrom(numbers) : undefined;
  return table === undefined || transactions === undefined ? undefined : { ...table, transactions };
}

function writePosition(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / twoTo32));
  view.setUint32(at + 4, value % twoTo32);
}

function readPosition(view: DataView, at: number): number {
  return view.getUint32(at) * twoTo32 + view.getUint32(at + 4);
}
