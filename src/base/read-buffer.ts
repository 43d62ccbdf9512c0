/**
 * Reusable memory for reads. Node.js runs a full garbage collection whenever a few dozen megabytes of buffers have been
 * allocated. Without reuse, a reader of a whole log would spend most of its time on garbage collection.
 */
import { assert } from './assert.ts';

/**
 * Maximum size of the memory that `borrow` reuses. For a larger read, `borrow` allocates new memory, because such reads
 * are rare.
 */
const retainedBytesMax = 2 * 1024 * 1024;
const pageBytes = 4096;

export class ReadBuffer {
  #bytes = new Uint8Array(0);

  /**
   * Returns memory for a read at `position` in a file. The next read overwrites the result of the previous read.
   *
   * Many processors copy five times slower if the source and the destination have the same offset within a memory page
   * (4K aliasing). The source is the page cache, so `position` determines the source offset. The method chooses a
   * destination offset that differs from the source offset by half a page.
   */
  borrow(length: number, position: number): Uint8Array {
    if (length > retainedBytesMax) return new Uint8Array(length);
    if (this.#bytes.length < pageBytes + length)
      this.#bytes = new Uint8Array(pageBytes + Math.max(length, Math.min(2 * length, retainedBytesMax)));
    const shiftBytes = (position + pageBytes / 2) % pageBytes;
    return this.#bytes.subarray(shiftBytes, shiftBytes + length);
  }
}

export class ReadBufferPool {
  readonly #spareMax: number;
  readonly #spare: ReadBuffer[] = [];

  constructor(spareMax: number) {
    assert(spareMax >= 1, 'a pool must keep at least one buffer', { spareMax });
    this.#spareMax = spareMax;
  }

  acquire(): ReadBuffer {
    return this.#spare.pop() ?? new ReadBuffer();
  }

  /**
   * Returns a buffer to the pool. Before this call, all reads into the buffer must have ended. After this call, the
   * caller must not use the buffer.
   */
  release(buffer: ReadBuffer): void {
    assert(!this.#spare.includes(buffer), 'a buffer must be released only once');
    if (this.#spare.length < this.#spareMax) this.#spare.push(buffer);
  }
}
