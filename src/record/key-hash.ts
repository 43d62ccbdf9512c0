/**
 * Selects the partition of a key with Murmur2, as Kafka's Java client does. Odradek's producer and the Java producer
 * therefore choose the same partition for a key.
 */
import { assert } from '../base/assert.ts';

const seed = 0x97_47_b2_8c;
const multiplier = 0x5b_d1_e9_95;
const asciiMax = 0x7f;

export function partitionOfKey(borrowedKey: Uint8Array | string, partitionCount: number): number {
  assert(partitionCount >= 1, 'a topic must have at least one partition', { partitionCount });
  if (partitionCount === 1) return 0;
  const hash = typeof borrowedKey === 'string' ? murmur2OfText(borrowedKey) : murmur2(borrowedKey);
  // The mask removes the sign bit of the hash, as Kafka does.
  return (hash & 0x7f_ff_ff_ff) % partitionCount;
}

export function murmur2(borrowedBytes: Uint8Array): number {
  const { length } = borrowedBytes;
  let hash = seed ^ length;
  let at = 0;
  for (; at + 4 <= length; at += 4) hash = mix(hash, lowFirst(borrowedBytes, at, 4));
  if (at < length) hash = Math.imul(hash ^ lowFirst(borrowedBytes, at, length - at), multiplier);
  return finish(hash);
}

/** Returns the hash of a text in UTF-8. A text with only ASCII characters needs no conversion. */
export function murmur2OfText(text: string): number {
  const { length } = text;
  let hash = seed ^ length;
  let letters = 0;
  let at = 0;
  for (; at + 4 <= length; at += 4) {
    const first = text.charCodeAt(at);
    const second = text.charCodeAt(at + 1);
    const third = text.charCodeAt(at + 2);
    const fourth = text.charCodeAt(at + 3);
    letters |= first | second | third | fourth;
    hash = mix(hash, first | (second << 8) | (third << 16) | (fourth << 24));
  }
  if (at < length) {
    let rest = 0;
    for (let from = at; from < length; from += 1) {
      const letter = text.charCodeAt(from);
      letters |= letter;
      rest |= letter << (8 * (from - at));
    }
    hash = Math.imul(hash ^ rest, multiplier);
  }
  return letters > asciiMax ? murmur2(Buffer.from(text)) : finish(hash);
}

function mix(hash: number, four: number): number {
  const mixed = Math.imul(four, multiplier);
  return Math.imul(hash, multiplier) ^ Math.imul(mixed ^ (mixed >>> 24), multiplier);
}

function finish(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 13), multiplier);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}

/** Reads a little-endian integer. A `DataView` would be slower, because it would allocate an object for each record. */
function lowFirst(bytes: Uint8Array, at: number, count: number): number {
  let number = 0;
  for (let byte = 0; byte < count; byte += 1) number |= (bytes[at + byte] as number) << (8 * byte);
  return number;
}
