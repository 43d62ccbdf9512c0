/**
 * Random numbers from a seed. `fork(label)` creates a generator that depends only on the seed, its label and the labels
 * of its parents. Forks therefore do not affect each other: if the network draws an additional random number, the disk
 * faults stay the same. The code uses only +, *, / and integer operations, because functions such as `Math.log` can
 * differ between machines and versions of V8.
 */
import { assert } from '../base/assert.ts';
import type { Random } from '../ports/random.ts';

const twoTo32 = 2 ** 32;

export class SimulatedRandom implements Random {
  readonly #seed: number;
  readonly #path: string;
  // The state of sfc32, a generator with 128 bits of state and a period of at least 2^32.
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  constructor(seed: number, path = '') {
    assert(Number.isSafeInteger(seed) && seed >= 0, 'a seed must be a whole number from 0 to 2^53-1', { seed });
    this.#seed = seed;
    this.#path = path;
    [this.#a, this.#b, this.#c] = mix(`${seed}${path}`);
    for (let round = 0; round < 12; round += 1) this.word();
  }

  fork(label: string): SimulatedRandom {
    assert(label !== '', 'a forked generator must have a label');
    return new SimulatedRandom(this.#seed, `${this.#path}/${label}`);
  }

  /** Returns a whole number from 0 to 2^32-1. */
  word(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0;
    return sum >>> 0;
  }

  integerBelow(bound: number): number {
    assert(
      Number.isSafeInteger(bound) && bound >= 1,
      'the bound of a random number must be a whole number from 1 to 2^53-1',
      () => ({
        bound,
      }),
    );
    const wide = bound > twoTo32;
    const range = wide ? 2 ** 53 : twoTo32;
    // The loop discards numbers that are `fairBelow` or higher. Otherwise, small results would be more likely than
    // large results.
    const fairBelow = range - (range % bound);
    for (;;) {
      const drawn = wide ? (this.word() % 2 ** 21) * twoTo32 + this.word() : this.word();
      if (drawn < fairBelow) return drawn % bound;
    }
  }

  /** Returns a whole number from `min` to `max` (both inclusive). */
  integerBetween(min: number, max: number): number {
    return min + this.integerBelow(max - min + 1);
  }

  bytes(length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at += 1) bytes[at] = this.word() & 0xff;
    return bytes;
  }

  /** Returns a number that is at least 0 and less than 1. */
  fraction(): number {
    return this.word() / twoTo32;
  }

  chance(probability: number): boolean {
    return this.fraction() < probability;
  }

  pick<Item>(items: readonly Item[]): Item {
    const item = items[this.integerBelow(items.length)];
    assert(item !== undefined, 'the list for a random choice must not be empty');
    return item;
  }

  shuffled<Item>(items: readonly Item[]): Item[] {
    const order = [...items];
    for (let last = order.length - 1; last > 0; last -= 1) {
      const other = this.integerBelow(last + 1);
      const moved = order[last];
      order[last] = order[other] as Item;
      order[other] = moved as Item;
    }
    return order;
  }

  /**
   * Returns a number from an exponential distribution: most numbers are small, and a few are many times the mean. The
   * result of `Math.log` can differ between machines, so the method approximates log2 by linear interpolation between
   * powers of two.
   */
  exponential(mean: number): number {
    const drawn = this.word() + 1;
    const power = 31 - Math.clz32(drawn === twoTo32 ? 0xffffffff : drawn);
    const between = drawn / 2 ** power - 1;
    return mean * (32 - power - between) * exponentialMeanCorrection;
  }

  /**
   * Returns a number with a random order of magnitude: a result between 1 and 2 is as likely as a result between 64 and
   * 128.
   */
  acrossMagnitudes(min: number, max: number): number {
    assert(min > 0 && max >= min, 'a range for acrossMagnitudes must be positive and not empty', { min, max });
    const doublings = 31 - Math.clz32(Math.min(max / min, 2 ** 31));
    const value = min * 2 ** this.integerBetween(0, doublings) * (1 + this.fraction());
    return Math.min(value, max);
  }
}

/**
 * Scales the result of `exponential` to the requested mean. For a uniform random x, the linear approximation of
 * -log2(x) has the mean 1.5 (exact logarithm: 1.4427).
 */
const exponentialMeanCorrection = 1 / 1.5;

function mix(text: string): [number, number, number] {
  let a = 0x9e3779b9;
  let b = 0x85ebca6b;
  let c = 0xc2b2ae35;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    a = Math.imul(a ^ unit, 0x01000193) ^ (c >>> 15);
    b = Math.imul(b ^ unit, 0x5bd1e995) ^ (a >>> 13);
    c = Math.imul(c ^ unit, 0x27d4eb2f) ^ (b >>> 16);
  }
  return [a | 0, b | 0, c | 0];
}
