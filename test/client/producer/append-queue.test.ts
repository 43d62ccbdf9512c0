import { setImmediate as laterTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { NodeClock } from '../../../src/adapters/clock.ts';
import { Deadline } from '../../../src/client/deadline.ts';
import { AppendQueue } from '../../../src/client/producer/sender.ts';

const time = new Deadline(new NodeClock(), { timeoutMs: Infinity }, 'send');

/** A partition whose broker acknowledges one batch at a time, and the callers that send to it. */
class Partition {
  readonly #line = new AppendQueue();
  readonly #batches: { readonly onSettled: () => void }[] = [];

  get ahead(): number {
    return this.#batches.length;
  }

  async answer(): Promise<void> {
    const batch = this.#batches.shift();
    this.#line.onSettled();
    batch?.onSettled();
    await laterTurn();
  }

  /** A caller that awaits each batch and never uses the queue. */
  sendOneByOne(): void {
    this.#line.onBatchOpened();
    this.#batches.push({ onSettled: () => this.sendOneByOne() });
  }

  async sendVeryMany(onBegun: () => void): Promise<never> {
    for (;;) {
      this.#line.onBatchOpened();
      this.#batches.push({ onSettled() {} });
      onBegun();
      await this.#line.wait(time);
    }
  }
}

test('senders with very many records take turns, and add as many records as were acknowledged', async () => {
  const partition = new Partition();
  const begun = [0, 0, 0];
  for (const caller of begun.keys()) void partition.sendVeryMany(() => (begun[caller] = (begun[caller] ?? 0) + 1));
  await laterTurn();
  const [before, ahead] = [[...begun], partition.ahead];
  for (let answers = 0; answers < 30; answers += 1) await partition.answer();
  const since = begun.map((count, caller) => count - (before[caller] ?? 0));
  expect(Math.min(...since)).toBeGreaterThanOrEqual(10);
  expect(partition.ahead).toBeLessThanOrEqual(ahead + 1);
});

test.each([1, 50])(
  '%i senders that await each record neither block a sender with many records, nor wait longer and longer for it',
  async (others) => {
    const partition = new Partition();
    for (let at = 0; at < others; at += 1) partition.sendOneByOne();
    let begun = 0;
    void partition.sendVeryMany(() => (begun += 1));
    for (let answers = 0; answers < 1_000; answers += 1) await partition.answer();
    expect(begun).toBeGreaterThan(400);
    expect(partition.ahead).toBeLessThan(2 * others + 15);
  },
);
