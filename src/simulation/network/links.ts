/**
 * Network links between machines, one for each direction. A link that is cut or temporarily blocked (clogged) keeps the
 * sent bytes, as TCP does, and delivers them when the link opens again. A link never loses or reorders bytes.
 */
import { assert } from '../../base/assert.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedScheduler } from '../scheduler.ts';

export interface LinkConditions {
  readonly delayMsMin: number;
  /** Mean of the random delay that is added to `delayMsMin`. The random delay has an exponential distribution. */
  readonly delayMsMean: number;
  readonly heavyTailChance: number;
  readonly heavyTailFactor: number;
}

export const normalLinkConditions: LinkConditions = {
  delayMsMin: 0.2,
  delayMsMean: 0.5,
  heavyTailChance: 0,
  heavyTailFactor: 1,
};

const loopbackConditions: LinkConditions = {
  delayMsMin: 0.05,
  delayMsMean: 0.05,
  heavyTailChance: 0,
  heavyTailFactor: 1,
};

export interface LinkWaiter {
  onLinkOpen(): void;
}

export class SimulatedLink {
  readonly from: string;
  readonly to: string;
  conditions: LinkConditions;
  readonly #random: SimulatedRandom;
  readonly #scheduler: SimulatedScheduler;
  #isCut = false;
  #cutsSoFar = 0;
  #cloggedUntilMs = 0;
  #waiters = new Set<LinkWaiter>();

  constructor(
    { from, to, conditions }: { readonly from: string; readonly to: string; readonly conditions: LinkConditions },
    scheduler: SimulatedScheduler,
    random: SimulatedRandom,
  ) {
    this.from = from;
    this.to = to;
    this.conditions = conditions;
    this.#scheduler = scheduler;
    this.#random = random;
  }

  get isCut(): boolean {
    return this.#isCut;
  }

  /** While the link is cut, returns how many times it has been cut, including this time. Otherwise, returns 0. */
  get cutNumber(): number {
    return this.#isCut ? this.#cutsSoFar : 0;
  }

  get isOpen(): boolean {
    return !this.#isCut && this.#scheduler.nowMs >= this.#cloggedUntilMs;
  }

  drawDelayMs(): number {
    const { delayMsMin, delayMsMean, heavyTailChance, heavyTailFactor } = this.conditions;
    const delayMs = delayMsMin + this.#random.exponential(delayMsMean);
    return heavyTailChance > 0 && this.#random.chance(heavyTailChance) ? delayMs * heavyTailFactor : delayMs;
  }

  cut(): void {
    if (this.#isCut) return;
    this.#isCut = true;
    this.#cutsSoFar += 1;
  }

  clog(forMs: number): void {
    this.#cloggedUntilMs = Math.max(this.#cloggedUntilMs, this.#scheduler.nowMs + forMs);
    this.#scheduler.after(forMs, () => this.#wakeIfOpen());
  }

  heal(): void {
    this.#isCut = false;
    this.#cloggedUntilMs = 0;
    this.#wakeIfOpen();
  }

  wait(waiter: LinkWaiter): void {
    assert(!this.isOpen, 'a stream must not wait for a link that is already open', { from: this.from, to: this.to });
    this.#waiters.add(waiter);
  }

  #wakeIfOpen(): void {
    if (!this.isOpen) return;
    const woken = this.#waiters;
    this.#waiters = new Set();
    for (const waiter of woken) waiter.onLinkOpen();
  }
}

export class SimulatedLinks {
  readonly #scheduler: SimulatedScheduler;
  readonly #random: SimulatedRandom;
  readonly #links = new Map<string, SimulatedLink>();
  #conditions: LinkConditions = normalLinkConditions;

  constructor(scheduler: SimulatedScheduler, random: SimulatedRandom) {
    this.#scheduler = scheduler;
    this.#random = random;
  }

  link(from: string, to: string): SimulatedLink {
    const key = `${from}>${to}`;
    let link = this.#links.get(key);
    if (link === undefined) {
      const conditions = from === to ? loopbackConditions : this.#conditions;
      link = new SimulatedLink({ from, to, conditions }, this.#scheduler, this.#random.fork(key));
      this.#links.set(key, link);
    }
    return link;
  }

  /** Sets the delays of all links between machines, including links that are created later. */
  setConditions(conditions: LinkConditions): void {
    this.#conditions = conditions;
    for (const link of this.#links.values()) if (link.from !== link.to) link.conditions = conditions;
  }
}
