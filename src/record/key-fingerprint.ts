/**
 * Calculates a fingerprint of 96 bits for each record key. To limit its memory use, compaction stores the fingerprints
 * instead of the keys, which can have any length.
 *
 * The hash function is HalfSipHash-2-4 with a third output word. Compaction would lose a record if two keys had the
 * same fingerprint. With ten million keys, the probability that two of them have the same fingerprint is 10^-15. The
 * hash function uses a secret, so that a malicious client cannot calculate two keys with the same fingerprint.
 */
export interface FingerprintSecret {
  readonly low: number;
  readonly high: number;
}

const initial2 = 0x6c_79_67_65;
const initial3 = 0x74_65_64_62;

export class KeyFingerprint {
  /** The fingerprint from the latest call of `take`, as three signed 32-bit integers. */
  first = 0;
  second = 0;
  third = 0;
  readonly #low: number;
  readonly #high: number;
  #v0 = 0;
  #v1 = 0;
  #v2 = 0;
  #v3 = 0;

  constructor({ low, high }: FingerprintSecret) {
    this.#low = low;
    this.#high = high;
  }

  /**
   * Calculates the fingerprint of a key. The method takes a position and a length, because creating a subarray for each
   * key would be slow.
   */
  take(borrowedBytes: Uint8Array, start: number, length: number): void {
    const end = start + length;
    this.#v0 = this.#low;
    this.#v1 = this.#high ^ 0xee;
    this.#v2 = initial2 ^ this.#low;
    this.#v3 = initial3 ^ this.#high;
    let at = start;
    for (; at + 4 <= end; at += 4) this.#mix(wordAt(borrowedBytes, at));
    let last = length << 24;
    for (let shift = 0; at < end; at += 1, shift += 8) last |= (borrowedBytes[at] as number) << shift;
    this.#mix(last);
    this.#v2 ^= 0xee;
    this.first = this.#squeeze();
    this.#v1 ^= 0xdd;
    this.second = this.#squeeze();
    this.#v1 ^= 0xcc;
    this.third = this.#squeeze();
  }

  #mix(word: number): void {
    this.#v3 ^= word;
    this.#rounds(2);
    this.#v0 ^= word;
  }

  #squeeze(): number {
    this.#rounds(4);
    return this.#v1 ^ this.#v3;
  }

  #rounds(count: number): void {
    let [v0, v1, v2, v3] = [this.#v0, this.#v1, this.#v2, this.#v3];
    for (let round = 0; round < count; round += 1) {
      v0 = (v0 + v1) | 0;
      v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
      v0 = (v0 << 16) | (v0 >>> 16);
      v2 = (v2 + v3) | 0;
      v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
      v2 = (v2 << 16) | (v2 >>> 16);
    }
    this.#v0 = v0;
    this.#v1 = v1;
    this.#v2 = v2;
    this.#v3 = v3;
  }
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}
