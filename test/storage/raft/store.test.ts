import { expect, test } from 'vitest';
import { FaultError, InvariantError } from '../../../src/base/assert.ts';
import { voterId } from '../../../src/base/ids.ts';
import { logIndex, term } from '../../../src/base/positions.ts';
import { crc32c } from '../../../src/record/crc32c.ts';
import { RaftDamageError, type RaftEntryRecord } from '../../../src/storage/raft/records.ts';
import type { RaftChange, RaftStore } from '../../../src/storage/raft/store.ts';
import { asBytes, viewOf } from './store-model.ts';
import { testLevelFolder, StorageHarness } from '../harness.ts';

function entry(index: number, entryTerm: number, text = `entry ${index}`): RaftEntryRecord {
  return { index: logIndex(index), term: term(entryTerm), payload: asBytes(text) };
}

function entriesTo(last: number, entryTerm: number, first = 1): readonly RaftEntryRecord[] {
  return Array.from({ length: last - first + 1 }, (_, at) => entry(first + at, entryTerm));
}

function change(parts: Partial<RaftChange>): RaftChange {
  return { hardState: undefined, truncateFrom: undefined, entries: [], ...parts };
}

const termOne = { term: term(1), votedFor: voterId(1) };
const termTwo = { term: term(2), votedFor: undefined };

async function storeWith(harness: StorageHarness, ...changes: RaftChange[]): Promise<RaftStore> {
  const { store } = await harness.waitFor(harness.openStore());
  for (const step of changes) await harness.waitFor(store.persist(step));
  return store;
}

async function snapshotAt(harness: StorageHarness, store: RaftStore, index: number, content = 'state'): Promise<void> {
  const writer = await harness.waitFor(store.beginSnapshot(logIndex(index), asBytes('voters')));
  await harness.waitFor(writer.append(asBytes(content)));
  expect(await harness.waitFor(store.finishSnapshot(writer))).toBe(true);
}

async function readAll(
  harness: StorageHarness,
  store: RaftStore,
  from: number,
  to: number,
): Promise<readonly number[]> {
  const read = await harness.waitFor(store.entries({ from: logIndex(from), to: logIndex(to), bytesMax: 1_000_000 }));
  return read.map(({ index }) => index);
}

test('a new store has no term, no vote and no entry', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness);
  expect(store.takeContent()).toEqual({
    hardState: { term: 0, votedFor: undefined },
    logStart: { index: 0, term: 0, chain: 0 },
    logLast: { index: 0, term: 0, chain: 0 },
    termRuns: [{ term: 0, firstIndex: 0 }],
    recentEntries: [],
    recovery: 'agree',
  });
  expect(store.snapshot).toBeUndefined();
});

test('term, vote and entries survive a power failure together', async () => {
  const harness = new StorageHarness(1);
  await storeWith(harness, change({ hardState: termOne, entries: entriesTo(3, 1) }));
  harness.powerFailure();
  const { store } = await harness.waitFor(harness.openStore());
  const content = store.takeContent();
  expect(content.hardState).toEqual(termOne);
  expect(content.recentEntries).toEqual(entriesTo(3, 1));
  expect(content.termRuns).toEqual([
    { term: 0, firstIndex: 0 },
    { term: 1, firstIndex: 1 },
  ]);
  expect(store.takeContent().recentEntries).toEqual([]);
});

test('a truncation and its replacement entries are one write', async () => {
  const harness = new StorageHarness(1);
  const replacement = change({ hardState: termTwo, truncateFrom: logIndex(3), entries: [entry(3, 2, 'other')] });
  await storeWith(harness, change({ hardState: termOne, entries: entriesTo(5, 1) }), replacement);
  harness.powerFailure();
  const { store } = await harness.waitFor(harness.openStore());
  const view = await harness.waitFor(viewOf(store));
  expect(view.entries).toEqual([...entriesTo(2, 1), entry(3, 2, 'other')]);
  expect(view.hardState).toEqual(termTwo);
});

test('an opened store lists every entry of the log in order and keeps the newest in memory', async () => {
  const harness = new StorageHarness(1);
  await storeWith(harness, change({ hardState: termOne, entries: entriesTo(100, 1) }));
  harness.kill();
  const seen: number[] = [];
  const opened = await harness.waitFor(
    harness.tryOpenStore({ recentBytesMax: 200, onEntry: ({ index }) => void seen.push(index) }),
  );
  if (!opened.ok) throw new Error(opened.problem.what);
  expect(seen).toEqual(Array.from({ length: 100 }, (_, at) => at + 1));
  const recent = opened.value.store.takeContent().recentEntries.map(({ index }) => index as number);
  expect(recent).toEqual([95, 96, 97, 98, 99, 100]);
});

test('reads are limited in bytes, return at least one entry, and nothing outside the log', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness, change({ hardState: termOne, entries: entriesTo(60, 1) }));
  const bounded = store.entries({ from: logIndex(2), to: logIndex(60), bytesMax: 100 });
  expect((await harness.waitFor(bounded)).map(({ index }) => index)).toEqual([2, 3, 4]);
  const tiny = store.entries({ from: logIndex(2), to: logIndex(60), bytesMax: 1 });
  expect((await harness.waitFor(tiny)).map(({ index }) => index)).toEqual([2]);
  expect(await readAll(harness, store, 58, 70)).toEqual([58, 59, 60]);
  expect(await readAll(harness, store, 61, 61)).toEqual([]);
  expect((await readAll(harness, store, 1, 60)).length).toBe(60);
});

test('entries in flight are not read before they are durable', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness, change({ hardState: termOne, entries: entriesTo(2, 1) }));
  const writing = store.persist(change({ entries: [entry(3, 1)] }));
  expect(await readAll(harness, store, 1, 3)).toEqual([1, 2]);
  await harness.waitFor(writing);
  expect(await readAll(harness, store, 1, 3)).toEqual([1, 2, 3]);
});

test('a read that meets a truncation returns only the remaining entries', async () => {
  const harness = new StorageHarness(1);
  for (let round = 0; round < 30; round += 1) {
    const store = await storeWith(harness, change({ hardState: termOne, entries: entriesTo(40, 1) }));
    const reading = store.entries({ from: logIndex(10), to: logIndex(40), bytesMax: 1_000_000 });
    const cut = change({ hardState: termTwo, truncateFrom: logIndex(20), entries: [entry(20, 2), entry(21, 2)] });
    const writing = store.persist(cut);
    const read = await harness.waitFor(reading);
    expect(read.map(({ index }) => index)).toEqual([10, 11, 12, 13, 14, 15, 16, 17, 18, 19]);
    await harness.waitFor(writing);
    harness.disk.replace();
    harness.stores.replace();
    harness.powerFailure();
  }
});

test('compaction removes the entries of the snapshot and keeps the term and hash chain before the log', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness, change({ hardState: termOne, entries: entriesTo(2500, 1) }));
  await snapshotAt(harness, store, 2400);
  const place = store.placeAt(logIndex(2300));
  await harness.waitFor(store.compact(logIndex(2300)));
  expect(store.placeAt(logIndex(2300))).toEqual(place);
  expect(store.placeAt(logIndex(2299))).toBeUndefined();
  expect(await readAll(harness, store, 2300, 2400)).toEqual([]);
  expect((await readAll(harness, store, 2301, 2500)).length).toBe(200);
  harness.powerFailure();
  const again = await harness.waitFor(harness.openStore());
  const { logStart: logStartOffset, termRuns } = again.store.takeContent();
  expect(logStartOffset).toEqual(place);
  expect(termRuns).toEqual([{ term: 1, firstIndex: 2300 }]);
  const level = await harness.waitFor(
    (async () => {
      await again.store.close();
      return harness.ports.stores.open(testLevelFolder);
    })(),
  );
  expect((await harness.waitFor(level.range({ from: ' ', below: '~', entriesMax: 10_000 }))).length).toBe(201);
});

test('a write that breaks the rules of Raft is never performed', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness, change({ hardState: termTwo, entries: entriesTo(3, 2) }));
  await snapshotAt(harness, store, 2);
  const broken: readonly RaftChange[] = [
    change({ hardState: termOne }),
    change({ entries: [entry(5, 2)] }),
    change({ entries: [entry(4, 1)] }),
    change({ entries: [entry(4, 3)] }),
    change({ truncateFrom: logIndex(4) }),
    change({ truncateFrom: logIndex(2) }),
  ];
  for (const step of broken) await expect(harness.waitFor(store.persist(step))).rejects.toBeInstanceOf(InvariantError);
  await expect(harness.waitFor(store.compact(logIndex(3)))).rejects.toBeInstanceOf(InvariantError);
  harness.powerFailure();
  const { store: again } = await harness.waitFor(harness.openStore());
  expect((await harness.waitFor(viewOf(again))).entries).toEqual(entriesTo(3, 2));
});

test('a vote is given only once in a term', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness, change({ hardState: termOne }));
  const second = change({ hardState: { term: term(1), votedFor: voterId(2) } });
  await expect(harness.waitFor(store.persist(second))).rejects.toThrow('a voter must not vote twice in a term');
});

for (const failing of ['sentinel', 'store'] as const) {
  test(`a failed sync of the ${failing} stops the store: no write and no read is answered afterwards`, async () => {
    const harness = new StorageHarness(3);
    const store = await storeWith(harness, change({ hardState: termOne, entries: entriesTo(2, 1) }));
    if (failing === 'store') harness.stores.failNext('sync');
    else harness.disk.failNext('sync', (path) => path.includes('sentinel'));
    const failed = harness.waitFor(store.persist(change({ entries: [entry(3, 1)] })));
    await expect(failed).rejects.toBeInstanceOf(FaultError);
    const later = harness.waitFor(store.persist(change({ entries: [entry(3, 1)] })));
    await expect(later).rejects.toBeInstanceOf(FaultError);
    await expect(readAll(harness, store, 1, 2)).rejects.toBeInstanceOf(FaultError);
    harness.powerFailure();
    const { store: again } = await harness.waitFor(harness.openStore());
    const { entries } = await harness.waitFor(viewOf(again));
    expect([2, 3]).toContain(entries.length);
    expect(entries).toEqual(entriesTo(entries.length, 1));
  });
}

test('a damaged entry is never returned, and stops the store', async () => {
  const harness = new StorageHarness(1);
  await storeWith(harness, change({ hardState: termOne, entries: entriesTo(9, 1) }));
  harness.kill();
  const { store } = await harness.waitFor(harness.openStore());
  expect(harness.stores.flipBit(testLevelFolder, (key) => key.endsWith('5'))).toBe(true);
  expect(await readAll(harness, store, 1, 4)).toEqual([1, 2, 3, 4]);
  await expect(readAll(harness, store, 1, 9)).rejects.toBeInstanceOf(RaftDamageError);
  await expect(readAll(harness, store, 1, 4)).rejects.toBeInstanceOf(RaftDamageError);
});

test('a closed store rejects all calls and can be opened again', async () => {
  const harness = new StorageHarness(1);
  const { store, directory } = await harness.waitFor(harness.openStore());
  await harness.waitFor(store.persist(change({ hardState: termOne })));
  await harness.waitFor(store.close());
  await harness.waitFor(directory.close());
  await expect(store.persist(change({ hardState: termTwo }))).rejects.toThrow('the raft store is closed');
  const again = await harness.waitFor(harness.openStore());
  expect(again.store.takeContent().hardState).toEqual(termOne);
});

test('concurrent writes are performed in order, and too many at once are a bug', async () => {
  const harness = new StorageHarness(1);
  const store = await storeWith(harness, change({ hardState: termOne }));
  const writes = entriesTo(20, 1).map((one) => store.persist(change({ entries: [one] })));
  await harness.waitFor(Promise.all(writes));
  expect((await readAll(harness, store, 1, 20)).length).toBe(20);
  const flood = Array.from({ length: 65 }, (_, at) => store.persist(change({ entries: [entry(21 + at, 1)] })));
  const outcomes = await harness.waitFor(Promise.allSettled(flood));
  expect(outcomes.filter(({ status }) => status === 'rejected').length).toBe(1);
});

test('a batch too large for the redo log also survives a power failure', async () => {
  const harness = new StorageHarness(1);
  const large = { ...entry(2, 1), payload: new Uint8Array(1_200_000).fill(7) };
  await storeWith(harness, change({ hardState: termOne, entries: [entry(1, 1), large] }));
  harness.powerFailure();
  const { store } = await harness.waitFor(harness.openStore());
  const { entries } = await harness.waitFor(viewOf(store));
  expect(entries.map(({ payload }) => crc32c(payload))).toEqual([entry(1, 1), large].map((e) => crc32c(e.payload)));
});

test('a temporary fault while the store opens is not damage, and the next start has all entries', async () => {
  const harness = new StorageHarness(1);
  await storeWith(harness, change({ hardState: termOne, entries: entriesTo(3, 1) }));
  harness.kill();
  harness.stores.failNext('read');
  await expect(harness.waitFor(harness.tryOpenStore())).rejects.toBeInstanceOf(FaultError);
  harness.kill();
  const { store } = await harness.waitFor(harness.openStore());
  expect((await harness.waitFor(viewOf(store))).entries).toEqual(entriesTo(3, 1));
});
