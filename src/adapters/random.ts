/**
 * Random numbers of the operating system, which are good enough for unique ids.
 */
import { randomFillSync, randomInt } from 'node:crypto';
import { assert } from '../base/assert.ts';
import type { Random } from '../ports/random.ts';

/** Largest range that `node:crypto` supports. */
const nodeBoundMax = 2 ** 48 - 1;
const twoTo32 = 2 ** 32;
const twoTo53 = 2 ** 53;

export class NodeRandom implements Random {
  integerBelow(bound: number): number {
    assert(
      Number.isSafeInteger(bound) && bound >= 1,
      'the bound of a random number must be a whole number from 1 to 2^53-1',
      () => ({
        bound,
      }),
    );
    if (bound <= nodeBoundMax) return randomInt(bound);
    // The loop skips random values of `fairBelow` or more, because these values would make small results more likely.
    const fairBelow = twoTo53 - (twoTo53 % bound);
    for (;;) {
      const drawn = randomInt(2 ** 21) * twoTo32 + randomInt(twoTo32);
      if (drawn < fairBelow) return drawn % bound;
    }
  }

  bytes(length: number): Uint8Array {
    return randomFillSync(new Uint8Array(length));
  }
}
