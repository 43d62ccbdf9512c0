/**
 * A buffer for decompressed bytes. The buffer grows up to a maximum size. It never allocates more memory than this
 * size, even for a malicious batch.
 */

export type DecompressProblem = 'garbage' | 'too-large';

export class DecompressedBytes {
  readonly #bytesMax: number;
  #bytes: Uint8Array;
  #end = 0;

  constructor(bytesMax: number, firstBytes: number) {
    this.#bytesMax = bytesMax;
    this.#bytes = new Uint8Array(Math.min(firstBytes, bytesMax));
  }

  /**
   * The decompressed bytes. The caller must read this property again after each call of `reserve`, which can replace
   * the buffer with a larger one.
   */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get end(): number {
    return this.#end;
  }

  /**
   * Reserves space for `count` more bytes, or for fewer bytes if the buffer reaches its maximum size. Returns the end
   * of the reserved space.
   */
  reserve(count: number): number {
    const wanted = Math.min(this.#end + count, this.#bytesMax);
    if (wanted > this.#bytes.length) {
      const grown = new Uint8Array(Math.min(Math.max(wanted, this.#bytes.length * 2), this.#bytesMax));
      grown.set(this.#bytes.subarray(0, this.#end));
      this.#bytes = grown;
    }
    return wanted;
  }

  advanceTo(end: number): void {
    this.#end = end;
  }

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#end);
  }
}
