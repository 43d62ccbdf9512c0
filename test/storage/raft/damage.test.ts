/**
 * Tests a closed Raft store with damage at one position. The store must then reject the start with instructions, or
 * have exactly the old state.
 */
import { expect, test } from 'vitest';
import { logIndex, term } from '../../../src/base/positions.ts';
import type { KeyValueStores } from '../../../src/ports/key-value-store.ts';
import { entryKey, RaftDamageError } from '../../../src/storage/raft/records.ts';
import type { RaftChange } from '../../../src/storage/raft/store.ts';
import {
  applyToView,
  asBytes,
  drawOperation,
  drawPersist,
  emptyView,
  fingerprintOf,
  performOnStore,
  viewOf,
  type StoreView,
} from './store-model.ts';
import { testFolder, testLevelFolder, StorageHarness } from '../harness.ts';

type Damage = (harness: StorageHarness) => boolean;

const harms: Readonly<Record<string, Damage>> = {
  'a piece of the log of the key-value store': (harness) => harness.stores.damageLog(testLevelFolder),
  'a value in a table of the key-value store': (harness) => harness.stores.flipBit(testLevelFolder),
  'a bit of the sentinel': (harness) => harness.disk.flipBits(1, (path) => path.includes('/sentinel-')).length === 1,
  'a bit of the snapshot': (harness) => harness.disk.flipBits(1, (path) => path.endsWith('.snapshot')).length === 1,
};

/** Creates a store with random contents whose process has ended. */
async function storeAtRest(seed: number): Promise<{ readonly harness: StorageHarness; readonly view: StoreView }> {
  const harness = new StorageHarness(seed);
  const random = harness.random.fork('operations');
  let view = emptyView;
  for (let life = 0; life < 2; life += 1) {
    const { store } = await harness.waitFor(harness.openStore());
    for (let count = random.integerBelow(20); count > 0; count -= 1) {
      const operation = drawOperation(view, random);
      await harness.waitFor(performOnStore(store, operation));
      view = applyToView(view, operation);
    }
    harness.kill();
  }
  return { harness, view };
}

async function outcomeOf(harness: StorageHarness): Promise<string> {
  const opened = await harness.waitFor(harness.tryOpenStore());
  if (opened.ok) return fingerprintOf(await harness.waitFor(viewOf(opened.value.store)));
  expect(opened.problem.remedy).toContain('add the voter again with an empty directory');
  return 'refused';
}

for (const [what, harm] of Object.entries(harms)) {
  test(`damage to ${what} is rejected or repaired, and a second start gives the same result`, async () => {
    const outcomes = { refused: 0, same: 0 };
    for (let seed = 0; seed < 30; seed += 1) {
      const { harness, view } = await storeAtRest(seed);
      if (!harm(harness)) continue;
      const outcome = await outcomeOf(harness);
      expect(['refused', fingerprintOf(view)], `seed ${seed}`).toContain(outcome);
      if (outcome === 'refused') outcomes.refused += 1;
      else outcomes.same += 1;
      harness.kill();
      expect(await outcomeOf(harness), `seed ${seed}, second start`).toBe(outcome);
    }
    expect(outcomes.refused + outcomes.same).toBeGreaterThan(10);
    if (!what.includes('sentinel')) expect(outcomes.refused).toBeGreaterThan(2);
    if (!what.includes('snapshot')) expect(outcomes.same).toBeGreaterThan(2);
  });
}

/** Restores old contents of the key-value store, so that its last batches are missing. */
async function putBack(harness: StorageHarness, rows: Rows): Promise<void> {
  const level = await harness.waitFor(harness.ports.stores.open(testLevelFolder));
  const now = await harness.waitFor(level.range(everything));
  const removes = now.map(([key]) => ({ type: 'remove', key }) as const);
  const puts = rows.map(([key, value]) => ({ type: 'put', key, value }) as const);
  await harness.waitFor(level.batch([...removes, ...puts], { sync: true }));
  await harness.waitFor(level.close());
}

type Rows = readonly (readonly [string, Uint8Array])[];
const everything = { from: ' ', below: '~', entriesMax: 10_000 };

async function rowsOf(harness: StorageHarness): Promise<Rows> {
  const level = await harness.waitFor(harness.ports.stores.open(testLevelFolder));
  const rows = await harness.waitFor(level.range(everything));
  await harness.waitFor(level.close());
  return rows;
}

test('a lost last batch is repaired from the redo log, and a loss of more batches is rejected', async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const { harness, view: before } = await storeAtRest(seed);
    const random = harness.random.fork('tail');
    let view = before;
    const rowsBefore: Rows[] = [];
    for (let batch = 0; batch < 3; batch += 1) {
      rowsBefore.push(await rowsOf(harness));
      const { store } = await harness.waitFor(harness.openStore());
      const change = drawPersist(view, random);
      await harness.waitFor(performOnStore(store, change));
      view = applyToView(view, change);
      harness.kill();
    }
    for (const [batchesLost, expected] of [
      [1, fingerprintOf(view)],
      [2, 'refused'],
      [3, 'refused'],
    ] as const) {
      await putBack(harness, rowsBefore[3 - batchesLost] ?? []);
      expect(await outcomeOf(harness), `seed ${seed}, ${batchesLost} batches lost`).toBe(expected);
      harness.kill();
    }
  }
});

test('an old version of an entry that reappears is rejected at the start', async () => {
  const harness = new StorageHarness(5);
  const { store } = await harness.waitFor(harness.openStore());
  const [first, second] = rewrittenEntry;
  await harness.waitFor(store.persist(first));
  harness.kill();
  const older = (await rowsOf(harness)).find(([key]) => key === entryKey(1));
  const { store: again } = await harness.waitFor(harness.openStore());
  await harness.waitFor(again.persist(second));
  harness.kill();
  if (older === undefined) throw new Error('the entry is there');
  const level = await harness.waitFor(harness.ports.stores.open(testLevelFolder));
  await harness.waitFor(level.batch([{ type: 'put', key: older[0], value: older[1] }], { sync: true }));
  await harness.waitFor(level.close());
  expect(await outcomeOf(harness)).toBe('refused');
});

test('an old version of an entry that reappears while the store is open is not returned', async () => {
  const harness = new StorageHarness(5);
  const [first, second] = rewrittenEntry;
  let older: Rows = [];
  let isStale = false;
  /** A key-value store that returns old values because its tables are damaged. */
  const staleStores: KeyValueStores = {
    async open(path) {
      const level = await harness.ports.stores.open(path);
      return {
        get: (key) => level.get(key),
        batch: (writes, options) => level.batch(writes, options),
        close: () => level.close(),
        range: async (range) => (isStale ? older : level.range(range)),
      };
    },
  };
  const { store } = await harness.waitFor(harness.openStore({ stores: staleStores }));
  await harness.waitFor(store.persist(first));
  harness.kill();
  older = (await rowsOf(harness)).filter(([key]) => key === entryKey(1));
  const { store: again } = await harness.waitFor(harness.openStore({ stores: staleStores }));
  await harness.waitFor(again.persist(second));
  isStale = true;
  const read = again.entries({ from: logIndex(1), to: logIndex(1), bytesMax: 1000 });
  await expect(harness.waitFor(read)).rejects.toBeInstanceOf(RaftDamageError);
});

/** Writes an entry in one term and replaces the entry in the next term. */
const rewrittenEntry: readonly [RaftChange, RaftChange] = [
  {
    hardState: { term: term(1), votedFor: undefined },
    truncateFrom: undefined,
    entries: [{ index: logIndex(1), term: term(1), payload: asBytes('first') }],
  },
  {
    hardState: { term: term(2), votedFor: undefined },
    truncateFrom: logIndex(1),
    entries: [{ index: logIndex(1), term: term(2), payload: asBytes('second') }],
  },
];

for (const lost of ['level', 'sentinel-0', 'sentinel-1', 'both sentinels', 'meta'] as const) {
  test(`a directory that lost ${lost} is rejected, or has all entries`, async () => {
    const { harness, view } = await storeAtRest(11);
    const remove = (name: string): Promise<void> =>
      harness.waitFor(harness.ports.disk.removeFile(`${testFolder}/${name}`));
    if (lost === 'level') harness.stores.replace();
    else if (lost === 'both sentinels') {
      await remove('raft/sentinel-0');
      await remove('raft/sentinel-1');
    } else if (lost === 'meta') await remove('meta');
    else await remove(`raft/${lost}`);
    harness.kill();
    const outcome = await outcomeOf(harness).catch(String);
    if (lost === 'meta') expect(outcome).toContain('not-ours');
    else if (lost.startsWith('sentinel')) expect([fingerprintOf(view)]).toContain(outcome);
    else expect(outcome).toBe('refused');
  });
}
