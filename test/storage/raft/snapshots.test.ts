import { expect, test } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { voterId } from '../../../src/base/ids.ts';
import { logIndex, term } from '../../../src/base/positions.ts';
import { DiskError } from '../../../src/ports/disk.ts';
import { RaftDamageError } from '../../../src/storage/raft/records.ts';
import { chunkBytes, type SnapshotChunk } from '../../../src/storage/raft/snapshots.ts';
import type { RaftStore } from '../../../src/storage/raft/store.ts';
import { asBytes, viewOf } from './store-model.ts';
import { testFolder, StorageHarness, type OpenedStore } from '../harness.ts';

const snapshotsFolder = `${testFolder}/raft/snapshots`;
const termOne = { term: term(1), votedFor: voterId(1) };

async function storeOfTen(harness: StorageHarness): Promise<OpenedStore> {
  const opened = await harness.waitFor(harness.openStore());
  const entries = Array.from({ length: 10 }, (_, at) => ({
    index: logIndex(at + 1),
    term: term(1),
    payload: asBytes(`entry ${at + 1}`),
  }));
  await harness.waitFor(opened.store.persist({ hardState: termOne, truncateFrom: undefined, entries }));
  return opened;
}

async function write(harness: StorageHarness, store: RaftStore, index: number, content: Uint8Array): Promise<boolean> {
  const writer = await harness.waitFor(store.beginSnapshot(logIndex(index), asBytes(`voters at ${index}`)));
  await harness.waitFor(writer.append(content));
  return harness.waitFor(store.finishSnapshot(writer));
}

function read(
  harness: StorageHarness,
  store: RaftStore,
  wanted: { index?: number; offset: number; bytesMax?: number },
): Promise<SnapshotChunk | undefined> {
  const snapshotIndex = wanted.index === undefined ? undefined : logIndex(wanted.index);
  const { offset, bytesMax = 1_000_000 } = wanted;
  return harness.waitFor(store.readSnapshotChunk({ snapshotIndex, offset, bytesMax }));
}

const theirPlace = { index: logIndex(20), term: term(3), chain: 77 };

function chunk(offset: number, text: string, isLast = false): SnapshotChunk {
  return { place: theirPlace, context: asBytes('their voters'), offset, bytes: asBytes(text), isLast };
}

async function filesOf(harness: StorageHarness): Promise<readonly string[]> {
  return harness.waitFor(harness.ports.disk.list(snapshotsFolder));
}

test('a snapshot is read in chunks of any size, each with a check', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  const content = new Uint8Array(chunkBytes * 2 + 5).map((_, at) => (at * 7) % 251);
  expect(await write(harness, store, 6, content)).toBe(true);
  const parts: Uint8Array[] = [];
  for (let offset = 0; offset < content.length;) {
    const part = await read(harness, store, { offset, bytesMax: 100_000 });
    if (part === undefined) throw new Error('the snapshot is held');
    expect(part.place).toEqual(store.placeAt(logIndex(6)));
    expect(part.offset).toBe(offset);
    offset += part.bytes.length;
    expect(part.isLast).toBe(offset === content.length);
    parts.push(part.bytes);
  }
  expect(Buffer.compare(Buffer.concat(parts), content)).toBe(0);
});

test('a read of a missing snapshot or beyond the end returns nothing', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  expect(await read(harness, store, { offset: 0 })).toBeUndefined();
  await write(harness, store, 6, asBytes('six'));
  expect(await read(harness, store, { index: 5, offset: 0 })).toBeUndefined();
  expect(await read(harness, store, { index: 6, offset: 4 })).toBeUndefined();
  expect(await read(harness, store, { index: 6, offset: 3 })).toMatchObject({ isLast: true, bytes: new Uint8Array() });
});

test('an empty snapshot has its context: the state before the first entry', async () => {
  const harness = new StorageHarness(1);
  const { store } = await harness.waitFor(harness.openStore());
  expect(await write(harness, store, 0, new Uint8Array())).toBe(true);
  harness.powerFailure();
  const { store: again } = await harness.waitFor(harness.openStore());
  expect(again.snapshot?.place).toEqual({ index: 0, term: 0, chain: 0 });
  expect(new TextDecoder().decode(again.snapshot?.context)).toBe('voters at 0');
  expect(await read(harness, again, { offset: 0 })).toMatchObject({ isLast: true });
});

test('an unfinished snapshot is removed at the next start, and the previous one is used', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  await write(harness, store, 3, asBytes('three'));
  const writer = await harness.waitFor(store.beginSnapshot(logIndex(8), asBytes('never')));
  await harness.waitFor(writer.append(new Uint8Array(chunkBytes * 2)));
  harness.kill();
  expect((await filesOf(harness)).length).toBe(2);
  const { store: again } = await harness.waitFor(harness.openStore());
  expect(again.snapshot?.place.index).toBe(3);
  expect((await filesOf(harness)).length).toBe(1);
});

test('the previous snapshot stays readable for a follower that still receives it', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  await write(harness, store, 3, asBytes('three'));
  await write(harness, store, 5, asBytes('five'));
  expect((await read(harness, store, { index: 3, offset: 0 }))?.bytes).toEqual(asBytes('three'));
  await write(harness, store, 7, asBytes('seven'));
  expect(await read(harness, store, { index: 3, offset: 0 })).toBeUndefined();
  expect((await read(harness, store, { index: 5, offset: 0 }))?.bytes).toEqual(asBytes('five'));
  expect((await read(harness, store, { offset: 0 }))?.bytes).toEqual(asBytes('seven'));
  expect((await filesOf(harness)).length).toBe(2);
});

test('received bytes with a gap are rejected with the expected offset', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  const receive = (part: SnapshotChunk): Promise<unknown> => harness.waitFor(store.receiveSnapshotChunk(part));
  expect(await receive(chunk(4, 'late'))).toEqual({ nextOffset: 0 });
  expect(await receive(chunk(0, 'abcd'))).toEqual({ nextOffset: 4 });
  expect(await receive(chunk(8, 'gap'))).toEqual({ nextOffset: 4 });
  expect(await receive(chunk(2, 'overlap'))).toEqual({ nextOffset: 4 });
  expect(await receive({ ...chunk(4, 'other'), place: { ...theirPlace, index: logIndex(21) } })).toEqual({
    nextOffset: 0,
  });
  expect(await receive(chunk(4, 'efgh', true))).toEqual({ nextOffset: 8 });
  await harness.waitFor(store.installSnapshot(logIndex(20), { term: term(3), votedFor: undefined }));
  expect((await read(harness, store, { offset: 0 }))?.bytes).toEqual(asBytes('abcdefgh'));
});

test('a chunk at offset zero restarts the transfer', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  await harness.waitFor(store.receiveSnapshotChunk(chunk(0, 'first attempt')));
  await harness.waitFor(store.receiveSnapshotChunk(chunk(0, 'second', true)));
  await harness.waitFor(store.installSnapshot(logIndex(20), { term: term(3), votedFor: undefined }));
  expect((await read(harness, store, { offset: 0 }))?.bytes).toEqual(asBytes('second'));
  expect((await filesOf(harness)).length).toBe(1);
});

test('an installed snapshot removes the whole log and sets the term in the same write', async () => {
  for (const index of [4, 20]) {
    const harness = new StorageHarness(1);
    const { store } = await storeOfTen(harness);
    const place = { index: logIndex(index), term: term(3), chain: 77 };
    await harness.waitFor(store.receiveSnapshotChunk({ ...chunk(0, 'theirs', true), place }));
    expect(store.takeContent().logLast.index).toBe(10);
    await harness.waitFor(store.installSnapshot(logIndex(index), { term: term(3), votedFor: undefined }));
    const next = { index: logIndex(index + 1), term: term(3), payload: asBytes('next') };
    await harness.waitFor(store.persist({ hardState: undefined, truncateFrom: undefined, entries: [next] }));
    harness.powerFailure();
    const view = await harness.waitFor(viewOf((await harness.waitFor(harness.openStore())).store));
    expect(view).toEqual({
      hardState: { term: 3, votedFor: undefined },
      logStart: place,
      entries: [next],
      snapshot: { place, context: 'their voters', content: asBytes('theirs') },
    });
  }
});

test('a snapshot is not installed before its last byte has arrived', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  await harness.waitFor(store.receiveSnapshotChunk(chunk(0, 'half')));
  const early = harness.waitFor(store.installSnapshot(logIndex(20), { term: term(3), votedFor: undefined }));
  await expect(early).rejects.toBeInstanceOf(InvariantError);
});

test('a local snapshot that is older than a received one is dropped', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  const writer = await harness.waitFor(store.beginSnapshot(logIndex(8), asBytes('ours')));
  await harness.waitFor(store.receiveSnapshotChunk(chunk(0, 'theirs', true)));
  await harness.waitFor(store.installSnapshot(logIndex(20), { term: term(3), votedFor: undefined }));
  expect(await harness.waitFor(store.finishSnapshot(writer))).toBe(false);
  expect(store.snapshot?.place).toEqual(theirPlace);
  expect((await filesOf(harness)).length).toBe(1);
});

test('a snapshot with a flipped bit is neither loaded at the start nor sent later', async () => {
  const isSnapshot = (path: string): boolean => path.endsWith('.snapshot');
  let atStart = 0;
  for (let seed = 0; seed < 40; seed += 1) {
    const harness = new StorageHarness(seed);
    const { store } = await storeOfTen(harness);
    await write(harness, store, 6, new Uint8Array(300).fill(seed));
    expect(harness.disk.flipBits(1, isSnapshot).length).toBe(1);
    const sent = await read(harness, store, { offset: 0 }).catch((fault: unknown) => fault);
    // The store reads the header only at the start. Later reads use the chunks on the disk and the header in memory.
    if (sent instanceof Error) expect(sent).toBeInstanceOf(RaftDamageError);
    else expect(sent).toMatchObject({ bytes: new Uint8Array(300).fill(seed) });
    harness.kill();
    const opened = await harness.waitFor(harness.tryOpenStore());
    if (!opened.ok) atStart += 1;
    expect(opened).toMatchObject({ ok: false, problem: { type: 'damaged' } });
  }
  expect(atStart).toBe(40);
});

test('a snapshot with a failed write is never finished', async () => {
  const harness = new StorageHarness(1);
  const { store } = await storeOfTen(harness);
  const writer = await harness.waitFor(store.beginSnapshot(logIndex(8), asBytes('voters')));
  harness.disk.failNext('write', (path) => path.includes('local'));
  await expect(harness.waitFor(writer.append(new Uint8Array(chunkBytes)))).rejects.toBeInstanceOf(DiskError);
  await expect(harness.waitFor(store.finishSnapshot(writer))).rejects.toBeInstanceOf(InvariantError);
  expect(store.snapshot).toBeUndefined();
});

test('a missing or truncated snapshot is damage', async () => {
  for (const harm of ['remove', 'cut'] as const) {
    const harness = new StorageHarness(1);
    const { store } = await storeOfTen(harness);
    await write(harness, store, 6, new Uint8Array(chunkBytes + 10));
    const path = `${snapshotsFolder}/${(await filesOf(harness))[0]}`;
    if (harm === 'remove') await harness.waitFor(harness.ports.disk.removeFile(path));
    else {
      const file = await harness.waitFor(harness.ports.disk.openFile(path, 'existing'));
      // The file ends between two chunks, so the remaining chunks are intact.
      await harness.waitFor(file.truncate((await harness.waitFor(file.sizeBytes())) - 22));
    }
    harness.kill();
    expect(await harness.waitFor(harness.tryOpenStore())).toMatchObject({ ok: false, problem: { type: 'damaged' } });
  }
});
