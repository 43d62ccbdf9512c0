/**
 * Token buckets that limit operations, for example one bucket for the requests of each user. Each operation takes
 * tokens from its bucket, which fills again at a constant rate.
 */
const keysMax = 10_000;

export class RateLimits {
  /** For each key, the time on the monotonic clock at which its bucket is full again. */
  readonly #usedUntilMs = new Map<string, number>();

  /** Returns the time until the bucket of the key is full again. */
  usedMs(key: string, nowMs: number): number {
    return Math.max(0, (this.#usedUntilMs.get(key) ?? 0) - nowMs);
  }

  /**
   * Takes the tokens for one operation. `costMs` is the time in which the bucket regains these tokens. Returns the time
   * until the bucket is full again. The returned time can exceed `rememberedMs`, but the time stored in the bucket
   * cannot. A large operation therefore delays later operations by at most `rememberedMs`.
   */
  use(key: string, { costMs, nowMs, rememberedMs }: Readonly<Record<'costMs' | 'nowMs' | 'rememberedMs', number>>) {
    const usedMs = this.usedMs(key, nowMs) + costMs;
    if (this.#usedUntilMs.size >= keysMax && !this.#usedUntilMs.has(key)) this.#makeRoom(nowMs);
    this.#usedUntilMs.set(key, nowMs + Math.min(usedMs, rememberedMs));
    return usedMs;
  }

  /**
   * Removes the full buckets. If no bucket is full, the method removes half of the buckets, beginning with the fullest.
   * A removed bucket counts as full, so the emptier buckets must stay. Otherwise, a client could refill its own bucket
   * by using many other keys.
   */
  #makeRoom(nowMs: number): void {
    for (const [key, usedUntilMs] of this.#usedUntilMs) if (usedUntilMs <= nowMs) this.#usedUntilMs.delete(key);
    if (this.#usedUntilMs.size < keysMax) return;
    const sorted = [...this.#usedUntilMs].sort(([, one], [, other]) => one - other);
    for (const [key] of sorted.slice(0, keysMax / 2)) this.#usedUntilMs.delete(key);
  }
}
