/**
 * Limits the number of operations that run at the same time. Each operation has an owner, for example a connection. The
 * owners take turns, so an owner with many operations delays only its own operations.
 */
// tidy: synchronous-core: a semaphore returns promises to the callers that wait
import { assert } from './assert.ts';

/** A queue in which the owners of items take turns: the next item belongs to the owner that has waited longest. */
export class FairQueue<Owner, Item> {
  /** The map contains no owners without items. */
  readonly #items = new Map<Owner, Item[]>();

  has(owner: Owner): boolean {
    return this.#items.has(owner);
  }

  owners(): Iterable<Owner> {
    return this.#items.keys();
  }

  add(owner: Owner, item: Item): void {
    const items = this.#items.get(owner);
    if (items === undefined) this.#items.set(owner, [item]);
    else items.push(item);
  }

  takeAll(owner: Owner): readonly Item[] {
    const items = this.#items.get(owner) ?? [];
    this.#items.delete(owner);
    return items;
  }

  takeNext(): { readonly owner: Owner; readonly item: Item } | undefined {
    for (const [owner, items] of this.#items) {
      this.#items.delete(owner);
      const item = items.shift();
      if (items.length > 0) this.#items.set(owner, items);
      if (item !== undefined) return { owner, item };
    }
    return undefined;
  }
}

export class Semaphore {
  readonly #permits: number;
  readonly #waiting = new FairQueue<string, () => void>();
  #acquired = 0;

  constructor(permits: number) {
    assert(permits >= 1, 'a semaphore must have at least one permit', { permits });
    this.#permits = permits;
  }

  get isFree(): boolean {
    return this.#acquired < this.#permits;
  }

  async run<Value>(operation: () => Promise<Value>): Promise<Value> {
    await this.acquire();
    try {
      return await operation();
    } finally {
      this.release();
    }
  }

  /**
   * Acquires a permit for `owner`. Returns undefined if the caller gets the permit immediately. Otherwise, returns a
   * promise that resolves when the caller gets its permit.
   */
  acquire(owner = ''): Promise<void> | undefined {
    if (!this.isFree) return new Promise((resolve) => this.#waiting.add(owner, resolve));
    this.#acquired += 1;
    return undefined;
  }

  release(): void {
    assert(this.#acquired > 0, 'a caller must release a permit only once');
    // The semaphore gives the released permit directly to the next waiting caller, so that a new caller cannot take the
    // permit first.
    const next = this.#waiting.takeNext();
    if (next === undefined) this.#acquired -= 1;
    else next.item();
  }
}

interface LimiterClock {
  monotonicMs(): number;
  callAfterMs(delayMs: number, action: () => void): unknown;
}

/**
 * After a long computation, the pause is the computation time multiplied by this factor. Other work runs during the
 * pause.
 */
const pauseFactor = 4;

/**
 * Runs one long computation at a time. A computation blocks the event loop, so the limiter pauses between computations
 * to let other work run. Owners take turns.
 */
export class ComputationLimiter {
  readonly #clock: LimiterClock;
  readonly #semaphore = new Semaphore(1);

  constructor(clock: LimiterClock) {
    this.#clock = clock;
  }

  /** Runs `compute` when it is the turn of `owner`. Afterwards the limiter pauses, unless `compute` returned false. */
  async run<Value>(owner: string, compute: () => Value | Promise<Value>): Promise<Value> {
    const turn = this.#semaphore.acquire(owner);
    if (turn !== undefined) await turn;
    const startedMs = this.#clock.monotonicMs();
    let mustPause = true;
    try {
      const result = await compute();
      mustPause = result !== false;
      return result;
    } finally {
      const pauseMs = mustPause ? pauseFactor * (this.#clock.monotonicMs() - startedMs) : 0;
      if (pauseMs > 0) this.#clock.callAfterMs(pauseMs, () => this.#semaphore.release());
      else this.#semaphore.release();
    }
  }
}
