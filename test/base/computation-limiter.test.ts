import { expect, test } from 'vitest';
import { ComputationLimiter } from '../../src/base/semaphore.ts';
import { ManualClock } from '../api/memory-call.ts';

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Each computation takes 10 ms. The limiter pauses after each computation with the name `long`. */
function harness() {
  const clock = new ManualClock();
  const turns = new ComputationLimiter(clock);
  const done: string[] = [];
  const ask = (peer: string, name: string): Promise<boolean> =>
    turns.run(peer, () => {
      done.push(`${peer} ${name}`);
      clock.advance(10);
      return name === 'long';
    });
  return { clock, done, ask };
}

test('with many requests at once, computations take one fifth of the process time, and connections take turns', async () => {
  const { clock, done, ask } = harness();
  for (let count = 0; count < 3; count += 1) void ask('greedy', 'long');
  void ask('other', 'long');
  await settled();
  expect(done).toEqual(['greedy long']);
  clock.advance(39);
  await settled();
  expect(done).toHaveLength(1);
  clock.advance(1);
  await settled();
  expect(done).toEqual(['greedy long', 'greedy long']);
  clock.advance(40);
  await settled();
  expect(done.at(-1)).toBe('other long');
});

test('a short computation does not make other requests wait', async () => {
  const { done, ask } = harness();
  await Promise.all([ask('one', 'page'), ask('one', 'page'), ask('two', 'page')]);
  expect(done).toHaveLength(3);
});

test('a failed computation releases its permit', async () => {
  const turns = new ComputationLimiter(new ManualClock());
  const failing = (): boolean => {
    throw new Error('a bug');
  };
  await expect(turns.run('unlucky', failing)).rejects.toThrow('a bug');
  let isDone = false;
  await turns.run('next', () => (isDone = true));
  expect(isDone).toBe(true);
});
