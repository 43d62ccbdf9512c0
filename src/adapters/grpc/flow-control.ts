/**
 * Flow control for both directions of a stream, and the memory limits that a listener applies to all its streams.
 * `ReceiveWindow` requests one message at a time. It pauses while the handler has at least `windowBytes` unprocessed
 * bytes. During the pause, the HTTP/2 window fills up and stops the sender.
 */
import { assert } from '../../base/assert.ts';
import type { PeerMemoryBudget } from '../../base/peer-budget.ts';
import { statusOf } from '../../base/status.ts';

/** Send credit of a new stream. The credit grows when the client receives data. */
export const firstCreditBytes = 128 * 1024;

export class ReceiveWindow {
  readonly #windowBytes: number;
  /** Requests one message from the transport. The transport can deliver the message before `#startRead` returns. */
  readonly #startRead: () => void;
  #unreleasedBytes = 0;
  #reading = false;
  #pulling = false;
  #delivering = false;
  #pullIsDue = false;
  #stopped = false;

  constructor(windowBytes: number, startRead: () => void) {
    this.#windowBytes = windowBytes;
    this.#startRead = startRead;
  }

  get isReading(): boolean {
    return this.#reading;
  }

  /**
   * Requests messages until the window is full. One frame can contain thousands of small messages. A recursion would
   * overflow the stack, so the method uses a loop.
   */
  pull(): void {
    if (this.#pulling) return;
    this.#pulling = true;
    while (!this.#reading && !this.#stopped && this.#unreleasedBytes < this.#windowBytes) {
      this.#reading = true;
      this.#startRead();
    }
    this.#pulling = false;
  }

  received(bytes: number, deliver: () => void): void {
    if (this.#stopped) return;
    this.#reading = false;
    this.#unreleasedBytes += bytes;
    this.#delivering = true;
    deliver();
    this.#delivering = false;
    this.pull();
  }

  released(bytes: number): void {
    assert(bytes <= this.#unreleasedBytes, 'a handler must not release more bytes than it has received', () => ({
      bytes,
      unreleasedBytes: this.#unreleasedBytes,
    }));
    this.#unreleasedBytes -= bytes;
    if (this.#delivering || this.#reading || this.#pullIsDue) return;
    // Defers `pull`, because `pull` can deliver a message to the handler. The handler must not get a message while it
    // is calling `released`.
    this.#pullIsDue = true;
    process.nextTick(() => {
      this.#pullIsDue = false;
      this.pull();
    });
  }

  stop(): void {
    this.#stopped = true;
  }
}

/**
 * Calculates the send credit of a stream: the number of bytes that the stream can still send. Bytes that the transport
 * has not written yet reduce the credit. A stream can begin with a small credit, which grows when the transport writes
 * bytes. So if the receiver reads nothing, the stream uses little memory.
 */
export class SendWindow {
  readonly #windowBytes: number;
  /** Maximum number of unwritten bytes. This maximum grows when the receiver reads. */
  #earnedBytes: number;
  #unwrittenBytes = 0;

  constructor(windowBytes: number, firstBytes = windowBytes) {
    this.#windowBytes = windowBytes;
    this.#earnedBytes = Math.min(firstBytes, windowBytes);
  }

  get creditBytes(): number {
    return this.#earnedBytes - this.#unwrittenBytes;
  }

  sent(bytes: number): void {
    this.#unwrittenBytes += bytes;
  }

  /**
   * Counts bytes that the transport has written. Returns true if the stream had no credit before this call, and has
   * credit now.
   */
  written(bytes: number): boolean {
    assert(bytes <= this.#unwrittenBytes, 'the transport must not write more bytes than were sent', () => ({
      bytes,
      unwrittenBytes: this.#unwrittenBytes,
    }));
    const wasUsedUp = this.creditBytes <= 0;
    this.#unwrittenBytes -= bytes;
    this.#earnedBytes = Math.min(this.#earnedBytes + bytes, this.#windowBytes);
    return wasUsedUp && this.creditBytes > 0;
  }
}

/**
 * Memory that a header or a chunk of data needs in addition to its bytes. If this overhead were not counted, a client
 * that sends 1-byte chunks could use a hundred times the memory limit.
 */
export const chunkOverheadBytes = 128;

export class ReceivedBytes {
  readonly #budget: PeerMemoryBudget;
  readonly #peer: string;
  #bytes = 0;
  #overheadBytes = 0;
  #waitingSinceMs = 0;

  constructor(budget: PeerMemoryBudget, peer: string) {
    this.#budget = budget;
    this.#peer = peer;
  }

  /** Counts bytes that have arrived but have not reached the handler. Returns false if they exceed the memory limit. */
  onReceived(bytes: number, nowMs: number): boolean {
    if (this.#bytes === 0) this.#waitingSinceMs = nowMs;
    this.#bytes += bytes;
    this.#overheadBytes += chunkOverheadBytes;
    return this.#budget.reserve(this.#peer, bytes + chunkOverheadBytes);
  }

  /** Stops counting a message that has reached the handler. `frameBytes` includes the message prefix. */
  onDelivered(frameBytes: number, nowMs: number): void {
    this.#waitingSinceMs = nowMs;
    this.#release(Math.min(this.#bytes, frameBytes));
  }

  /**
   * Restarts the timeout of an incomplete message. While the handler is not reading, the sender cannot complete the
   * message, so that period must not count toward the timeout.
   */
  pause(nowMs: number): void {
    this.#waitingSinceMs = nowMs;
  }

  incompleteForMs(nowMs: number): number {
    return this.#bytes === 0 ? 0 : nowMs - this.#waitingSinceMs;
  }

  close(): void {
    this.#release(this.#bytes);
  }

  #release(bytes: number): void {
    this.#bytes -= bytes;
    this.#budget.release(this.#peer, bytes + this.#overheadBytes);
    this.#overheadBytes = 0;
  }
}

/** The status of a stream that `UnreadBudget` closes. */
export const clientTooSlow = statusOf(
  'resource-exhausted',
  'the client reads too slowly, so unread data has reached the memory limit',
);

export interface Closable {
  cutOff(): void;
}

interface Unread {
  bytes: number;
  sinceMs: number;
}

/** A client counts as stuck if it has unread data and has received nothing for this time. */
const unreadMsMax = 2000;

/**
 * Limits the total unread bytes in all streams of a listener. A byte is unread if the stream has sent it, but the
 * client has not received it yet. If the total exceeds `bytesMax`, the listener selects the stream whose client has
 * received nothing for the longest time. It closes this stream if the client is stuck (`unreadMsMax`). If the total
 * exceeds twice `bytesMax`, the listener closes this stream even if the client is not stuck.
 */
export class UnreadBudget {
  readonly bytesMax: number;
  bytes = 0;
  cutOffCount = 0;
  /** The first entry is the stream whose client has received nothing for the longest time. */
  readonly #streams = new Map<Closable, Unread>();

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  onSent(stream: Closable, bytes: number, nowMs: number): void {
    const unread = this.#streams.get(stream);
    if (unread === undefined) this.#streams.set(stream, { bytes, sinceMs: nowMs });
    else unread.bytes += bytes;
    this.bytes += bytes;
    if (this.bytes > this.bytesMax) this.#makeRoom(nowMs);
  }

  onRead(stream: Closable, bytes: number, nowMs: number): void {
    const unread = this.#streams.get(stream);
    if (unread === undefined) return;
    assert(bytes <= unread.bytes, 'a caller must not receive more bytes than were sent', () => ({
      bytes,
      unread: unread.bytes,
    }));
    this.#streams.delete(stream);
    this.bytes -= bytes;
    if (unread.bytes > bytes) this.#streams.set(stream, { bytes: unread.bytes - bytes, sinceMs: nowMs });
  }

  remove(stream: Closable): void {
    this.bytes -= this.#streams.get(stream)?.bytes ?? 0;
    this.#streams.delete(stream);
  }

  #makeRoom(nowMs: number): void {
    for (const [stream, { sinceMs }] of this.#streams) {
      const isStuck = nowMs - sinceMs > unreadMsMax;
      if (this.bytes <= this.bytesMax || (!isStuck && this.bytes <= 2 * this.bytesMax)) return;
      this.cutOffCount += 1;
      this.remove(stream);
      stream.cutOff();
    }
  }
}
