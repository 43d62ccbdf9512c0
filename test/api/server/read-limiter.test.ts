import { expect, test } from 'vitest';
import { readsAtOnceMax, ReadLimiter } from '../../../src/api/server/read-limiter.ts';

/** Reads that the test completes one after the other. */
function harness() {
  const turns = new ReadLimiter();
  const begun: string[] = [];
  const ends: (() => void)[] = [];
  const ask = (peer: string): void =>
    void turns.run(peer, () => {
      begun.push(peer);
      return new Promise<void>((resolve) => ends.push(resolve));
    });
  const endOne = async (): Promise<void> => {
    ends.shift()?.();
    await new Promise(setImmediate);
  };
  return { turns, begun, ask, endOne };
}

test('few reads run at once, and connections take turns however many reads one of them sends', async () => {
  const { begun, ask, endOne } = harness();
  for (let count = 0; count < 100; count += 1) ask('greedy');
  ask('modest');
  ask('other');
  ask('modest');
  await new Promise(setImmediate);
  expect(begun).toEqual(Array.from({ length: readsAtOnceMax }, () => 'greedy'));
  for (let count = 0; count < 5; count += 1) await endOne();
  expect(begun.slice(readsAtOnceMax)).toEqual(['greedy', 'modest', 'other', 'greedy', 'modest']);
});

test('a failed read releases its permit', async () => {
  const { turns, begun, ask } = harness();
  const failing = () => Promise.reject(new Error('the disk says no'));
  for (let count = 0; count < 2 * readsAtOnceMax; count += 1)
    await expect(turns.run('unlucky', failing)).rejects.toThrow('the disk says no');
  ask('next');
  expect(begun).toEqual(['next']);
});
