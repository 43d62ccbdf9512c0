/**
 * An immutable map that is sorted by its keys. `edit` returns a draft of the next version. The draft copies only the
 * chunks that it changes. Keys are compared with `<`, which does not depend on the locale. Every node therefore
 * iterates in the same order.
 */
import { assert } from './assert.ts';
import { countLeading } from './binary-search.ts';

export type OrderedKey = string | number;

interface Chunk<Key, Value> {
  readonly keys: Key[];
  readonly values: Value[];
}

const chunkKeysMax = 128;

export class OrderedMap<Key extends OrderedKey, Value> {
  /** No chunk is empty. All keys of a chunk are smaller than the keys of the next chunk. */
  readonly #chunks: readonly Chunk<Key, Value>[];
  readonly size: number;

  private constructor(chunks: readonly Chunk<Key, Value>[], size: number) {
    this.#chunks = chunks;
    this.size = size;
  }

  static empty<Key extends OrderedKey, Value>(): OrderedMap<Key, Value> {
    return new OrderedMap<Key, Value>([], 0);
  }

  get(key: Key): Value | undefined {
    return findValue(this.#chunks, key);
  }

  has(key: Key): boolean {
    return this.get(key) !== undefined;
  }

  *entries(from?: Key): IterableIterator<readonly [Key, Value]> {
    const start = from === undefined ? 0 : Math.max(0, lastAtOrBelow(this.#chunks, from));
    for (let number = start; number < this.#chunks.length; number += 1) {
      const { keys, values } = this.#chunks[number] as Chunk<Key, Value>;
      const first = from === undefined || number > start ? 0 : firstAtOrAbove(keys, from);
      for (let at = first; at < keys.length; at += 1) yield [keys[at] as Key, values[at] as Value];
    }
  }

  *values(): IterableIterator<Value> {
    for (const { values } of this.#chunks) yield* values;
  }

  *keys(): IterableIterator<Key> {
    for (const { keys } of this.#chunks) yield* keys;
  }

  edit(): OrderedMapDraft<Key, Value> {
    return new OrderedMapDraft(this, this.#chunks, (chunks, size) => new OrderedMap(chunks, size));
  }
}

/** Values must not be undefined, because `get` returns undefined for a missing key. */
export class OrderedMapDraft<Key extends OrderedKey, Value> {
  readonly #origin: OrderedMap<Key, Value>;
  readonly #make: (chunks: readonly Chunk<Key, Value>[], size: number) => OrderedMap<Key, Value>;
  /** Chunks that no other map uses. The draft may change these chunks in place. */
  readonly #owned = new Set<Chunk<Key, Value>>();
  #chunks: Chunk<Key, Value>[] | undefined;
  readonly #shared: readonly Chunk<Key, Value>[];
  #size: number;

  constructor(
    origin: OrderedMap<Key, Value>,
    shared: readonly Chunk<Key, Value>[],
    make: (chunks: readonly Chunk<Key, Value>[], size: number) => OrderedMap<Key, Value>,
  ) {
    this.#origin = origin;
    this.#shared = shared;
    this.#make = make;
    this.#size = origin.size;
  }

  get size(): number {
    return this.#size;
  }

  get(key: Key): Value | undefined {
    return findValue(this.#chunks ?? this.#shared, key);
  }

  firstKey(): Key | undefined {
    return (this.#chunks ?? this.#shared)[0]?.keys[0];
  }

  set(key: Key, value: Value): void {
    const chunks = this.#ownSpine();
    const number = Math.max(0, lastAtOrBelow(chunks, key));
    const chunk = this.#ownChunk(chunks, number);
    const at = firstAtOrAbove(chunk.keys, key);
    if (chunk.keys[at] === key) {
      chunk.values[at] = value;
      return;
    }
    chunk.keys.splice(at, 0, key);
    chunk.values.splice(at, 0, value);
    this.#size += 1;
    if (chunk.keys.length > chunkKeysMax) this.#split(chunks, number, at);
  }

  delete(key: Key): boolean {
    if (this.get(key) === undefined) return false;
    const chunks = this.#ownSpine();
    const number = lastAtOrBelow(chunks, key);
    const chunk = this.#ownChunk(chunks, number);
    const at = firstAtOrAbove(chunk.keys, key);
    chunk.keys.splice(at, 1);
    chunk.values.splice(at, 1);
    if (chunk.keys.length === 0) chunks.splice(number, 1);
    this.#size -= 1;
    return true;
  }

  /** Returns the new version of the map. The caller must not use the draft after this call. */
  finish(): OrderedMap<Key, Value> {
    const chunks = this.#chunks;
    if (chunks === undefined) return this.#origin;
    this.#owned.clear();
    this.#chunks = undefined;
    return this.#make(chunks, this.#size);
  }

  #ownSpine(): Chunk<Key, Value>[] {
    this.#chunks ??= [...this.#shared];
    return this.#chunks;
  }

  #ownChunk(chunks: Chunk<Key, Value>[], number: number): Chunk<Key, Value> {
    const chunk = chunks[number];
    if (chunk !== undefined && this.#owned.has(chunk)) return chunk;
    const copy = { keys: [...(chunk?.keys ?? [])], values: [...(chunk?.values ?? [])] };
    chunks[number] = copy;
    this.#owned.add(copy);
    return copy;
  }

  /**
   * Splits a chunk that is too large: its second half moves into a new chunk. If the inserted key is the last key of
   * the chunk, only this key moves. This way, chunks stay full when keys are inserted in increasing order.
   */
  #split(chunks: Chunk<Key, Value>[], number: number, insertedAt: number): void {
    const chunk = chunks[number];
    assert(chunk !== undefined && this.#owned.has(chunk), 'a draft of an ordered map must split only its own chunks');
    const cut = insertedAt === chunk.keys.length - 1 ? insertedAt : chunk.keys.length >> 1;
    const upper = { keys: chunk.keys.splice(cut), values: chunk.values.splice(cut) };
    assert(chunk.keys.length > 0 && upper.keys.length > 0, 'no chunk may be empty');
    this.#owned.add(upper);
    chunks.splice(number + 1, 0, upper);
  }
}

function findValue<Key extends OrderedKey, Value>(chunks: readonly Chunk<Key, Value>[], key: Key): Value | undefined {
  const chunk = chunks[lastAtOrBelow(chunks, key)];
  if (chunk === undefined) return undefined;
  const at = firstAtOrAbove(chunk.keys, key);
  return chunk.keys[at] === key ? chunk.values[at] : undefined;
}

/** Returns the index of the last chunk whose first key is at most `key`, or -1 if there is no such chunk. */
function lastAtOrBelow<Key extends OrderedKey>(chunks: readonly Chunk<Key, unknown>[], key: Key): number {
  return countLeading(chunks, ({ keys }) => (keys[0] as Key) <= key) - 1;
}

function firstAtOrAbove<Key extends OrderedKey>(keys: readonly Key[], key: Key): number {
  return countLeading(keys, (each) => each < key);
}
