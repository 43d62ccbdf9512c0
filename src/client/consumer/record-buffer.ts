/**
 * Buffers the received records of one partition until the program reads them. Also tracks the offsets of records that
 * the program has read but not finished.
 */
import { assert } from '../../base/assert.ts';
import { offset, type Offset } from '../../base/positions.ts';
import { RingQueue } from '../../base/queue.ts';
import { AbortedBatches } from '../../record/aborted-batches.ts';
import type { RecordCursor, UnreadableRecords } from '../../record/cursor.ts';
import { decompressRecords } from '../../record/decompress.ts';
import { BatchHeader } from '../../record/header.ts';
import type { FetchResult } from '../../wire/api/log-values.ts';

/** Maximum number of unused entries at the start of the list `#others` of `UnfinishedOffsets`. */
const finishedOffsetsMax = 1_024;

/**
 * The offsets of the records that the program has read but not finished. A program can finish its records in any order.
 * Most programs have only one unfinished record at a time. That record's offset is in `#lowest`, and the list `#others`
 * stays empty.
 */
export class UnfinishedOffsets {
  #lowest: number | undefined;
  /** Offsets above `#lowest`, in ascending order. `#head` is the index of the first entry that is still needed. */
  #others: number[] = [];
  #head = 0;
  readonly #finished = new Set<number>();

  /** The lowest unfinished offset, or undefined if all offsets are finished. */
  get lowest(): number | undefined {
    return this.#lowest;
  }

  has(offset: number): boolean {
    return offset === this.#lowest || (this.#others.includes(offset, this.#head) && !this.#finished.has(offset));
  }

  add(offset: number): void {
    if (this.#lowest === undefined) this.#lowest = offset;
    else if (offset > (this.#others.at(-1) ?? this.#lowest)) this.#others.push(offset);
    else this.#addAgain(offset, this.#lowest);
  }

  /** Marks an offset as finished. The method ignores offsets that `clear` has removed. */
  finish(offset: number): void {
    const lowest = this.#lowest;
    if (lowest === undefined || offset < lowest) return;
    if (offset > lowest) this.#finished.add(offset);
    else if (this.#others.length === 0) this.#lowest = undefined;
    else this.#advance();
  }

  clear(): void {
    this.#lowest = undefined;
    this.#others = [];
    this.#head = 0;
    this.#finished.clear();
  }

  /** Inserts an offset out of order. This happens when the program reads an earlier record again. */
  #addAgain(offset: number, lowest: number): void {
    if (this.#finished.delete(offset)) return;
    this.#lowest = Math.min(offset, lowest);
    const other = Math.max(offset, lowest);
    this.#others.splice(this.#others.findLastIndex((before) => before < other) + 1, 0, other);
  }

  #advance(): void {
    do {
      this.#lowest = this.#others[this.#head];
      this.#head += 1;
    } while (this.#lowest !== undefined && this.#finished.delete(this.#lowest));
    if (this.#head < finishedOffsetsMax && this.#head < this.#others.length) return;
    this.#others = this.#others.slice(this.#head);
    this.#head = 0;
  }
}

interface ReceivedBatches extends Pick<FetchResult, 'next' | 'aborted'> {
  readonly ownedBytes: Uint8Array;
}

/** Maximum number of buffered messages. In practice, the buffer reaches its limit in bytes first. */
const messagesMax = 2 ** 30;
const messageOverheadBytes = 256;

/**
 * Holds the received records of one partition until the program reads them. The buffer verifies the checksum of a batch
 * only when the program reads the first record of the batch. The buffer reports unreadable records as a range of
 * offsets, and continues after this range.
 */
export class RecordBuffer {
  /** Called with the size of a message when all its records were read or dropped. */
  readonly #onConsumed: (bytes: number) => void;
  readonly #waiting = new RingQueue<ReceivedBatches>(messagesMax);
  #current: ReceivedBatches | undefined;
  #at = 0;
  #aborted = new AbortedBatches();
  #cursor: RecordCursor | undefined;
  #next: Offset = offset(0);
  #problem: UnreadableRecords | undefined;

  constructor(onConsumed: (bytes: number) => void) {
    this.#onConsumed = onConsumed;
  }

  get next(): Offset {
    return this.#next;
  }

  get hasMore(): boolean {
    return this.#current !== undefined || this.#waiting.length > 0;
  }

  /** Drops all buffered records. After this call, the buffer returns only records at or after the offset `next`. */
  restartAt(next: Offset): void {
    this.#cursor = undefined;
    this.#problem = undefined;
    this.#finishMessage();
    for (let message = this.#waiting.shift(); message !== undefined; message = this.#waiting.shift())
      this.#onConsumed(bufferBytes(message));
    this.#next = next;
  }

  push(received: ReceivedBatches): void {
    const queued = this.#waiting.push(received);
    assert(queued.ok, 'the number of buffered messages must not exceed its limit', { messagesMax });
  }

  /**
   * Returns a cursor at the next record. The result is undefined if the buffer is empty, or if the buffer has just
   * skipped unreadable records. Only in the second case does `takeProblem` return a problem.
   */
  takeNext(): RecordCursor | undefined {
    for (;;) {
      const cursor = this.#cursor ?? this.#openNext();
      if (cursor === undefined) return undefined;
      while (cursor.next()) {
        const at = cursor.offset;
        if (at < this.#next) continue;
        // The cursor has already checked the offset. The cast avoids a second check in the conversion function
        // `offset`.
        this.#next = (at + 1) as Offset;
        return cursor;
      }
      this.#cursor = undefined;
      if (cursor.problem === undefined) continue;
      this.#skip(cursor.problem);
      return undefined;
    }
  }

  takeProblem(): UnreadableRecords | undefined {
    const problem = this.#problem;
    this.#problem = undefined;
    return problem;
  }

  #openNext(): RecordCursor | undefined {
    for (;;) {
      if (this.#current !== undefined && this.#at >= this.#current.ownedBytes.length) this.#finishMessage();
      if (this.#current === undefined) this.#startMessage();
      if (this.#current === undefined) return undefined;
      const header = new BatchHeader(this.#current.ownedBytes, this.#at);
      this.#at += header.sizeBytes;
      if (this.#aborted.includes(header) || header.isControl || header.nextOffset <= this.#next) continue;
      const opened = header.checksumMatches() ? decompressRecords(header) : undefined;
      if (opened?.ok === true) {
        this.#cursor = opened.value;
        return opened.value;
      }
      this.#skip(opened?.problem ?? damaged(header));
      return undefined;
    }
  }

  #startMessage(): void {
    this.#current = this.#waiting.shift();
    this.#aborted = new AbortedBatches(this.#current?.aborted);
  }

  #finishMessage(): void {
    const message = this.#current;
    if (message === undefined) return;
    this.#current = undefined;
    this.#at = 0;
    // Compaction may have removed the last records of the message, so the records do not show where the next message
    // begins. `message.next` contains that offset.
    if (message.next > this.#next) this.#next = message.next;
    this.#onConsumed(bufferBytes(message));
  }

  #skip(problem: UnreadableRecords): void {
    this.#problem = problem;
    this.#next = offset(Math.max(this.#next, problem.lastOffset + 1));
  }
}

export function bufferBytes({ ownedBytes }: Pick<ReceivedBatches, 'ownedBytes'>): number {
  return ownedBytes.length + messageOverheadBytes;
}

function damaged({ baseOffset, lastOffset }: BatchHeader): UnreadableRecords {
  const why = 'their checksum does not match';
  return { type: 'garbage-records', why, firstOffset: offset(baseOffset), lastOffset: offset(lastOffset) };
}
