/**
 * Tests the repair of damaged ranges with the records of another replica.
 */
import { describe, expect, test } from 'vitest';
import { offset, type Offset } from '../../../src/base/positions.ts';
import { SimulatedRandom } from '../../../src/simulation/random.ts';
import { logSettingsDefault } from '../../../src/storage/log/settings.ts';
import type { FetchBatches, RepairOutcome } from '../../../src/storage/log/repair.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { batches, changeFile, logFolder, makeBatch, openLog, readAll, tinySettings } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

/** Returns batches from an offset on, like an undamaged replica. */
function replicaWith(held: readonly StoredBatch[], bytesMax = 400): FetchBatches {
  return (from) => {
    const found = held.filter(({ nextOffset }) => nextOffset > from);
    let bytes = 0;
    const taken = found.filter(({ ownedBytes }, at) => (bytes += ownedBytes.length) <= bytesMax || at === 0);
    return Promise.resolve(Buffer.concat(taken.map(({ ownedBytes }) => ownedBytes)));
  };
}

const settings = { ...tinySettings, segmentBytesMax: 700 };

async function written(): Promise<StorageHarness> {
  const harness = new StorageHarness(5);
  const log = await harness.waitFor(openLog(harness, { settings }));
  await harness.waitFor(log.append(batches));
  await harness.waitFor(log.flush());
  await harness.waitFor(log.close());
  harness.kill();
  return harness;
}

function overwritten(bytes: Uint8Array, from: number, count: number): Uint8Array {
  return Uint8Array.from(bytes).fill(0xee, from, from + count);
}

async function findDamage(harness: StorageHarness, log: PartitionLog): Promise<void> {
  for (let at: Offset = log.localLogStartOffset; at < log.logEndOffset;) {
    const read = await harness.waitFor(log.read({ from: at, bytesMax: 1, check: 'whole' }));
    if (read.ok) at = read.value.nextOffset;
    else if (read.problem.type === 'damaged') at = read.problem.range.to;
    else throw new Error(read.problem.type);
  }
}

async function repairAll(log: PartitionLog, fetch: FetchBatches): Promise<readonly RepairOutcome[]> {
  const ends: RepairOutcome[] = [];
  for (let tries = 0; log.damaged.length > 0 && tries < 50; tries += 1) {
    const [range] = log.damaged;
    if (range === undefined) break;
    const end = await log.repair(range, fetch);
    ends.push(end);
    if (end.type !== 'repaired') break;
  }
  return ends;
}

async function expectWhole(harness: StorageHarness, log: PartitionLog): Promise<void> {
  const all = await harness.waitFor(readAll(log));
  expect(all.map((bytes) => Buffer.from(bytes))).toEqual(batches.map(({ ownedBytes }) => Buffer.from(ownedBytes)));
}

const epochStarts = [
  { epoch: 1, start: 0 },
  { epoch: 2, start: 16 },
  { epoch: 3, start: 35 },
  { epoch: 4, start: 51 },
];

describe('a damaged range', () => {
  test('S14: is restored with the batches of another replica, and stays restored after a restart', async () => {
    const harness = await written();
    const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) => name.endsWith('.log'));
    expect(names.length).toBeGreaterThan(2);
    for (const name of names) await changeFile(harness, name, (bytes) => overwritten(bytes, 100, 300));
    const log = await harness.waitFor(openLog(harness, { settings }));
    await findDamage(harness, log);
    expect(log.damaged.length).toBeGreaterThanOrEqual(names.length);
    const ends = await harness.waitFor(repairAll(log, replicaWith(batches)));
    expect(new Set(ends.map(({ type }) => type))).toEqual(new Set(['repaired']));
    await expectWhole(harness, log);
    expect(log.epochs).toEqual(epochStarts);
    await harness.waitFor(log.append([makeBatch({ at: 60, epoch: 4 }, 'after')]));
    await harness.waitFor(log.close());
    harness.kill();

    const again = await harness.waitFor(openLog(harness, { settings }));
    expect([again.damaged, again.epochs]).toEqual([[], epochStarts]);
    expect(await harness.waitFor(readAll(again))).toHaveLength(batches.length + 1);
  });

  test.each([
    ['cut off', (bytes: Uint8Array) => bytes.subarray(0, 150)],
    ['all zeros', (bytes: Uint8Array) => new Uint8Array(bytes.length)],
    ['empty', () => new Uint8Array(0)],
  ])('S14: is repaired where the file was %s', async (_, harm) => {
    for (const at of [0, 1, 2]) {
      const harness = await written();
      const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) => name.endsWith('.log'));
      await changeFile(harness, names[at] ?? '', harm);
      const log = await harness.waitFor(openLog(harness, { settings }));
      await findDamage(harness, log);
      expect(log.damaged.length).toBeGreaterThan(0);
      await harness.waitFor(repairAll(log, replicaWith(batches)));
      expect(log.damaged).toEqual([]);
      await expectWhole(harness, log);
    }
  });

  test('S14: is repaired where only header checksums for a gap or an epoch were lost', async () => {
    const harness = await written();
    const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) =>
      name.endsWith('.stamps'),
    );
    for (const name of names) await changeFile(harness, name, (bytes) => new Uint8Array(bytes.length));
    for (const name of await harness.waitFor(harness.ports.disk.list(logFolder)))
      if (name.endsWith('.index')) await harness.waitFor(harness.ports.disk.removeFile(`${logFolder}/${name}`));
    const log = await harness.waitFor(openLog(harness, { settings }));
    await findDamage(harness, log);
    expect(log.damaged.length).toBeGreaterThan(0);
    await harness.waitFor(repairAll(log, replicaWith(batches)));
    expect(log.damaged).toEqual([]);
    await expectWhole(harness, log);
  });

  test('S14: every flipped bit of a segment and its header checksums is repaired from another replica', async () => {
    const sample = new SimulatedRandom(7);
    for (let count = 0; count < 60; count += 1) {
      const harness = await written();
      const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) =>
        /\.(log|stamps)$/.test(name),
      );
      const name = sample.pick(names);
      await changeFile(harness, name, (bytes) => {
        if (bytes.length === 0) return bytes;
        const at = sample.integerBelow(bytes.length);
        return bytes.with(at, (bytes[at] ?? 0) ^ (1 << sample.integerBelow(8)));
      });
      const log = await harness.waitFor(openLog(harness, { settings }));
      await findDamage(harness, log);
      await harness.waitFor(repairAll(log, replicaWith(batches, 1)));
      expect(log.damaged, name).toEqual([]);
      await expectWhole(harness, log);
    }
  });

  test('S14: is not repaired with batches of another leader epoch, of other lengths, or with damage', async () => {
    const others: readonly (readonly [string, readonly StoredBatch[], string])[] = [
      ['epoch', batches.map((batch) => ({ ...batch, ownedBytes: withByte(batch.ownedBytes, 15, 9) })), 'other-epoch'],
      ['checksum', batches.map((batch) => ({ ...batch, ownedBytes: withByte(batch.ownedBytes, 70, 1) })), 'flawed'],
      ['length', batches.map(({ baseOffset, leaderEpoch }) => longer(baseOffset, leaderEpoch)), 'does-not-fit'],
    ];
    for (const [what, held, problem] of others) {
      const harness = await written();
      const [name = ''] = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((each) =>
        each.endsWith('.log'),
      );
      await changeFile(harness, name, (bytes) => overwritten(bytes, 100, 300));
      const log = await harness.waitFor(openLog(harness, { settings }));
      await findDamage(harness, log);
      const damaged = log.damaged;
      expect(damaged.length, what).toBeGreaterThan(0);
      const [end] = await harness.waitFor(repairAll(log, replicaWith(held)));
      expect(end, what).toMatchObject({ type: 'refused', problem: { type: problem } });
      expect(log.damaged, what).toEqual(damaged);
    }
  });

  test('stays unchanged when no replica has its batches, or when the log was truncated meanwhile', async () => {
    const harness = await written();
    const [name = ''] = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((each) =>
      each.endsWith('.log'),
    );
    await changeFile(harness, name, (bytes) => overwritten(bytes, 100, 300));
    const log = await harness.waitFor(openLog(harness, { settings }));
    await findDamage(harness, log);
    expect(await harness.waitFor(repairAll(log, () => Promise.resolve(undefined)))).toEqual([{ type: 'no-answer' }]);
    expect(await harness.waitFor(repairAll(log, replicaWith([])))).toMatchObject([{ type: 'no-bytes' }]);
    const [range] = log.damaged;
    if (range === undefined) throw new Error('a part is damaged');
    const cutting: FetchBatches = async (from) => {
      await log.truncate(offset(0));
      return replicaWith(batches)(from);
    };
    expect(await harness.waitFor(log.repair(range, cutting))).toEqual({ type: 'changed' });
    expect([log.logEndOffset, log.damaged]).toEqual([0, []]);
  });

  test('S14: is complete or still damaged after a power failure at any moment of the repair', async () => {
    let cuts = 0;
    for (let operation = 0; operation < 400; operation += 1) {
      const harness = await written();
      const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((each) => each.endsWith('.log'));
      await changeFile(harness, names[1] ?? '', (bytes) => overwritten(bytes, 100, 300));
      const opened = await harness.waitFor(openLog(harness, { settings }));
      await findDamage(harness, opened);
      const isCut = (await harness.interruptAfter(repairAll(opened, replicaWith(batches)), operation)) === 'cut';
      if (isCut) cuts += 1;
      const log = await harness.waitFor(openLog(harness, { settings }));
      await findDamage(harness, log);
      await harness.waitFor(repairAll(log, replicaWith(batches)));
      expect(log.damaged).toEqual([]);
      await expectWhole(harness, log);
      if (!isCut) break;
    }
    expect(cuts).toBeGreaterThan(5);
  });
});

function withByte(bytes: Uint8Array, at: number, value: number): Uint8Array {
  return Uint8Array.from(bytes).with(at, value);
}

function longer(at: Offset, epoch: number): StoredBatch {
  return makeBatch({ at, epoch, records: 2 }, 'more bytes than the damaged range');
}

test('S14: at the log end is not repaired with records of another leader, even if they fit', async () => {
  const harness = new StorageHarness(5);
  const log = await harness.waitFor(openLog(harness));
  const ours = batches.slice(0, 3);
  await harness.waitFor(log.append(ours));
  await harness.waitFor(log.flush());
  const [name = ''] = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((each) =>
    each.endsWith('.log'),
  );
  const last = ours.at(-1)?.ownedBytes.length ?? 0;
  await changeFile(harness, name, (bytes) => overwritten(bytes, bytes.length - last + 70, 1));
  await findDamage(harness, log);
  expect(log.damaged.map(({ to }) => to)).toEqual([log.logEndOffset]);
  const theirs = ours.map((batch, at) =>
    at < 2 ? batch : { ...batch, ownedBytes: withByte(batch.ownedBytes, 15, 9) },
  );
  const [end] = await harness.waitFor(repairAll(log, replicaWith(theirs)));
  expect(end).toMatchObject({ type: 'refused', problem: { type: 'other-epoch', leaderEpoch: 9 } });
  const [again] = await harness.waitFor(repairAll(log, replicaWith(ours)));
  expect(again).toEqual({ type: 'repaired' });
});

test('S14: with the start of an epoch is repaired only when the other replica confirms that epoch', async () => {
  const held = Array.from({ length: 5 }, (_, at) => makeBatch({ at, epoch: at < 3 ? 1 : 2 }));
  const harness = new StorageHarness(5);
  const first = await harness.waitFor(openLog(harness));
  await harness.waitFor(first.append(held));
  await harness.waitFor(first.flush());
  // After this wait, the durable length of the segment is on the disk.
  await harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(1000, resolve)));
  harness.kill();
  const [name = ''] = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((each) =>
    each.endsWith('.log'),
  );
  const before = Buffer.concat(held.slice(0, 3).map(({ ownedBytes }) => ownedBytes)).length;
  await changeFile(harness, name, (bytes) => overwritten(bytes, before + 70, 1));
  const log = await harness.waitFor(openLog(harness));
  expect(log.damaged).toMatchObject([{ from: 3, to: 4 }]);
  const whole = replicaWith(held);
  const silent: FetchBatches = (from) => (from === 4 ? Promise.resolve(undefined) : whole(from));
  expect(await harness.waitFor(repairAll(log, silent))).toEqual([{ type: 'no-answer' }]);
  expect(await harness.waitFor(repairAll(log, whole))).toEqual([{ type: 'repaired' }]);
  expect(log.epochs).toEqual([
    { epoch: 1, start: 0 },
    { epoch: 2, start: 3 },
  ]);
});

describe('a damaged range at the end of a newly opened log', () => {
  /** The whole last segment is lost, including the start of its epochs. */
  async function withLostEnd(): Promise<{ readonly harness: StorageHarness; readonly log: PartitionLog }> {
    const harness = new StorageHarness(5);
    const first = await harness.waitFor(openLog(harness));
    await harness.waitFor(first.append(batches.slice(0, 9)));
    await harness.waitFor(first.flush());
    await harness.waitFor(first.close());
    harness.kill();
    const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) => name.endsWith('.log'));
    await changeFile(harness, names.at(-1) ?? '', (bytes) => new Uint8Array(bytes.length));
    const log = await harness.waitFor(openLog(harness));
    await findDamage(harness, log);
    expect(log.damaged.at(-1)?.to).toBe(log.logEndOffset);
    return { harness, log };
  }

  test('S14: gets back the epochs that were lost with it', async () => {
    const { harness, log } = await withLostEnd();
    const ends = await harness.waitFor(repairAll(log, replicaWith(batches)));
    expect(ends.map(({ type }) => type)).toEqual(['repaired']);
    expect(log.epochs).toEqual(epochStarts.slice(0, 2));
    expect(await harness.waitFor(readAll(log))).toHaveLength(9);
  });
});

test('a log accepts appends while its last segment is repaired', async () => {
  const harness = new StorageHarness(5);
  const log = await harness.waitFor(openLog(harness, { settings: logSettingsDefault }));
  const chain = Array.from({ length: 20 }, (_, at) => makeBatch({ at }));
  await harness.waitFor(log.append(chain).then(() => log.flush()));
  await changeFile(harness, `${'0'.repeat(20)}.log`, (bytes) => overwritten(bytes, 300, 600));
  await findDamage(harness, log);
  const [range] = log.damaged;
  if (range === undefined) throw new Error('the overwritten range is damaged');
  const held = replicaWith(chain, 100);
  const end = await harness.waitFor(
    log.repair(range, async (from) => {
      await log.append([makeBatch({ at: log.logEndOffset })], 'durable');
      return held(from);
    }),
  );
  expect([end, log.damaged]).toEqual([{ type: 'repaired' }, []]);
  expect(log.position.durable).toBeGreaterThan(chain.length + 1);
});
