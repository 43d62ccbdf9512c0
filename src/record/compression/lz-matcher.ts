/**
 * Finds repeated bytes for LZ4 and Snappy. The search uses the first repetition that it finds, because a search for the
 * longest one would be slow.
 */

/** LZ4 and Snappy store the distance of a match in two bytes. */
const distanceMax = 0xffff;
/** Minimum length of a match in LZ4. Shorter matches would not make Snappy output smaller. */
export const matchBytesMin = 4;

const hashBits = 14;
/** An odd number close to (2^32 / golden ratio). With this factor, similar values get very different hashes (Knuth). */
const hashFactor = 0x9e3779b1;
/**
 * The search speeds up on data that does not compress well. After this many attempts without a match, it tests only
 * every second position. After twice as many attempts, it tests only every third position.
 */
const searchAttemptsMax = 64;

/**
 * For each hash value, the last position at which the hash value occurred. The table stores the position plus one,
 * because 0 stands for no position.
 */
const places = new Int32Array(1 << hashBits);

export interface MatchSink {
  /**
   * Handles a match: the data at `start` repeats the data at `start - distance`. `bytes` is the length of the match.
   */
  onMatch(start: number, distance: number, bytes: number): void;
}

export interface MatchBounds {
  readonly start: number;
  readonly end: number;
  /** A match must not begin in the last `freeTailBytes` bytes of the block. */
  readonly freeTailBytes: number;
  /** A match must not end in the last `literalTailBytes` bytes of the block. */
  readonly literalTailBytes: number;
}

export function findMatches(borrowedSource: Uint8Array, bounds: MatchBounds, sink: MatchSink): void {
  const { start, end, freeTailBytes, literalTailBytes } = bounds;
  const fields = new DataView(borrowedSource.buffer, borrowedSource.byteOffset, borrowedSource.byteLength);
  const startMax = end - freeTailBytes;
  const matchEndMax = end - literalTailBytes;
  places.fill(0);
  let failures = searchAttemptsMax;
  for (let at = start; at <= startMax;) {
    const word = fields.getInt32(at, true);
    const slot = Math.imul(word, hashFactor) >>> (32 - hashBits);
    const before = (places[slot] as number) - 1;
    places[slot] = at + 1;
    if (before < start || at - before > distanceMax || fields.getInt32(before, true) !== word) {
      at += Math.floor(failures / searchAttemptsMax);
      failures += 1;
      continue;
    }
    let matchEnd = at + matchBytesMin;
    let like = before + matchBytesMin;
    while (matchEnd < matchEndMax && borrowedSource[matchEnd] === borrowedSource[like]) {
      matchEnd += 1;
      like += 1;
    }
    sink.onMatch(at, at - before, matchEnd - at);
    at = matchEnd;
    failures = searchAttemptsMax;
  }
}

/** Up to this number of bytes, a loop copies faster than a built-in copy function. */
const loopBytesMax = 256;

/** Copies literals, the bytes outside of matches. The caller must ensure that the target has enough space. */
export function copyLiterals(target: Uint8Array, to: number, source: Uint8Array, from: number, bytes: number): void {
  if (bytes > loopBytesMax) target.set(source.subarray(from, from + bytes), to);
  else for (let at = 0; at < bytes; at += 1) target[to + at] = source[from + at] as number;
}

/**
 * Copies a match of length `bytes` to the position `to`. The source starts `distance` bytes before this position. If
 * `distance` is less than `bytes`, the source overlaps the target, so the copied pattern repeats.
 */
export function copyMatch(target: Uint8Array, to: number, distance: number, bytes: number): void {
  const from = to - distance;
  if (bytes > loopBytesMax && distance >= bytes) target.copyWithin(to, from, from + bytes);
  else for (let at = 0; at < bytes; at += 1) target[to + at] = target[from + at] as number;
}
