/**
 * Runs random operations on a Raft store, with power failures after every step.
 */
import { expect, test } from 'vitest';
import { logIndex, term } from '../../../src/base/positions.ts';
import { redoBytesMax } from '../../../src/storage/raft/redo-log.ts';
import { StorageHarness, type OpenedStore } from '../harness.ts';
import {
  applyToView,
  drawOperation,
  emptyView,
  fingerprintOf,
  performOnStore,
  viewOf,
  type StoreView,
} from './store-model.ts';

interface History {
  readonly harness: StorageHarness;
  /** The state after the last acknowledged operation. */
  acknowledged: StoreView;
  /** The state after the interrupted operation. */
  inFlight: StoreView;
}

const operationsPerLife = 14;

/** Opens the store, compares it with the model, and runs operations until the end or a power failure. */
async function liveOnce(history: History, seed: number): Promise<void> {
  const { harness } = history;
  const opened: OpenedStore = await harness.openStore();
  const found = await viewOf(opened.store);
  expect([history.acknowledged, history.inFlight].map(fingerprintOf)).toContain(fingerprintOf(found));
  history.acknowledged = found;
  history.inFlight = found;
  const random = harness.random.fork(`operations ${seed}`);
  for (let count = 0; count < operationsPerLife; count += 1) {
    const operation = drawOperation(history.acknowledged, random);
    history.inFlight = applyToView(history.acknowledged, operation);
    await performOnStore(opened.store, operation);
    history.acknowledged = history.inFlight;
  }
  await opened.store.close();
  await opened.directory.close();
}

function newHistory(seed: number): History {
  return { harness: new StorageHarness(seed), acknowledged: emptyView, inFlight: emptyView };
}

test('after a power failure at any point the store has all acknowledged writes, and perhaps the one in flight', async () => {
  let cuts = 0;
  for (let seed = 0; seed < 2; seed += 1) {
    const uncut = newHistory(seed);
    await uncut.harness.waitFor(liveOnce(uncut, seed));
    for (let cutAt = 0; cutAt < uncut.harness.completions; cutAt += 1) {
      const history = newHistory(seed);
      const outcome = await history.harness.interruptAfter(liveOnce(history, seed), cutAt);
      expect(outcome, `seed ${seed}`).toBe('cut');
      cuts += 1;
      await history.harness.waitFor(liveOnce(history, seed + 1)).catch((cause: unknown) => {
        throw new Error(`seed ${seed}, power cut after ${cutAt} operations`, { cause });
      });
    }
  }
  expect(cuts).toBeGreaterThan(200);
});

test('repeated power failures, also during recovery, lose no acknowledged write', async () => {
  for (let seed = 100; seed < 120; seed += 1) {
    const history = newHistory(seed);
    const random = history.harness.random.fork('cuts');
    for (let life = 0; life < 8; life += 1) {
      const running = liveOnce(history, life);
      await history.harness
        .interruptAfter(running, random.integerBelow(life % 2 === 0 ? 120 : 25))
        .catch((cause: unknown) => {
          throw new Error(`seed ${seed}, life ${life}`, { cause });
        });
    }
    await history.harness.waitFor(liveOnce(history, 99));
  }
});

const largeBatch =
  'a batch too large for the sentinel is there or not after a power cut at any point, and never refused';

/** The result of a power failure is random, so a single seed may not detect a redo log that is written too early. */
test.each([1, 2, 3])(`${largeBatch}: seed %i`, async (seed) => {
  const lengths = new Set<number>();
  for (let cutAt = 40; ; cutAt += 1) {
    const harness = new StorageHarness(seed);
    const persisting = harness.openStore().then(({ store }) => persistLarge(store));
    const outcome = await harness.interruptAfter(persisting, cutAt);
    if (outcome !== 'cut') harness.powerFailure();
    const { store } = await harness.waitFor(harness.openStore());
    const { entries } = await harness.waitFor(viewOf(store));
    lengths.add(entries.length);
    if (outcome === 'cut') continue;
    expect(entries.length).toBe(3);
    break;
  }
  expect([...lengths].sort((a, b) => a - b)).toEqual([0, 1, 2, 3]);
});

async function persistLarge(store: OpenedStore['store']): Promise<void> {
  for (const [at, bytes] of [10, redoBytesMax + 1, 10].entries()) {
    const index = logIndex(at + 1);
    const entry = { index, term: term(1), payload: new Uint8Array(bytes).fill(index) };
    await store.persist({
      hardState: { term: term(1), votedFor: undefined },
      truncateFrom: undefined,
      entries: [entry],
    });
  }
}
