/**
 * Counts latencies in buckets with a width of one percent. The counts of any number of latencies need a few kilobytes,
 * so processes can send and add them.
 */

/** Number of latencies per bucket. A missing bucket has the count zero. */
export type LatencyCounts = Readonly<Record<number, number>>;

const shortestMs = 0.001;
const growth = Math.log(1.01);

export class Latencies {
  readonly #counts = new Map<number, number>();
  #total = 0;

  add(tookMs: number, count = 1): void {
    if (tookMs < 0) throw new Error(`the latency ${tookMs} ms is negative, because two clocks differ`);
    const bucket = Math.max(0, Math.ceil(Math.log(tookMs / shortestMs) / growth));
    this.#counts.set(bucket, (this.#counts.get(bucket) ?? 0) + count);
    this.#total += count;
  }

  addAll(counts: LatencyCounts): void {
    for (const [bucket, count] of Object.entries(counts)) {
      this.#counts.set(Number(bucket), (this.#counts.get(Number(bucket)) ?? 0) + count);
      this.#total += count;
    }
  }

  get counts(): LatencyCounts {
    return Object.fromEntries(this.#counts);
  }

  /**
   * Returns the latency that this share of the operations did not exceed, at most one percent too high. The result is
   * undefined if there were no operations.
   */
  at(share: number): number | undefined {
    let left = Math.ceil(this.#total * share);
    for (const bucket of [...this.#counts.keys()].sort((one, other) => one - other)) {
      left -= this.#counts.get(bucket) ?? 0;
      if (left <= 0) return shortestMs * Math.exp(bucket * growth);
    }
    return undefined;
  }
}

export function allOf(several: readonly Latencies[]): Latencies {
  const all = new Latencies();
  for (const each of several) all.addAll(each.counts);
  return all;
}
