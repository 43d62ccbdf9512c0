/**
 * Tests the repair of a damaged compacted log with a copy from another replica.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import { placeholderFrom } from '../../../src/record/compaction.ts';
import type { FetchBatches } from '../../../src/storage/log/repair.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { someTimeMs } from '../../record/batch-fixture.ts';
import { compactOnce, remainingRecords, keyedBatch, latestValues, recordsOf } from '../compaction/fixture.ts';
import { changeFile, logFolder, openLog, readAll, tinySettings } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const settings = { ...tinySettings, segmentBytesMax: 600, isCompacted: true };
const keys = ['a', 'b', 'c', 'd'];
const batches = Array.from({ length: 30 }, (_, at) => {
  const key = keys[(at * 7) % keys.length] ?? '';
  // The key is deleted and never written again, so that a compacted log no longer contains the key.
  const other = at === 2 ? 'gone=x' : at === 12 ? 'gone' : `only-${at}=x`;
  return keyedBatch({ at: at * 2, epoch: 1 + Math.floor(at / 9) }, [at % 5 === 4 ? key : `${key}=${at}`, other]);
});
const map = latestValues(batches.flatMap(({ ownedBytes }) => recordsOf(ownedBytes)));

interface Replica {
  readonly harness: StorageHarness;
  readonly log: PartitionLog;
}

/** Compacts all except the last batches twice, so that the tombstones are also deleted. */
async function replica(seed: number, compactedUpTo: number): Promise<Replica> {
  const harness = new StorageHarness(seed);
  const log = await harness.waitFor(openLog(harness, { settings }));
  for (const batch of batches) await harness.waitFor(log.append([batch]));
  await harness.waitFor(log.flush());
  for (const nowMs of [someTimeMs, someTimeMs + 5000])
    await harness.waitFor(compactOnce(log, { nowMs, below: offset(compactedUpTo) }));
  return { harness, log };
}

/** Answers like an undamaged replica. */
async function answersOf({ harness, log }: Replica): Promise<FetchBatches> {
  const held = await harness.waitFor(readAll(log, 100_000));
  return (from) => {
    const found = held.filter((bytes) => new BatchHeader(bytes).nextOffset > from).slice(0, 3);
    const [first, ...rest] = found;
    if (first === undefined) return Promise.resolve(new Uint8Array(0));
    const header = new BatchHeader(first);
    return Promise.resolve(Buffer.concat([header.baseOffset < from ? placeholderFrom(header, from) : first, ...rest]));
  };
}

async function damageSegment({ harness, log }: Replica, at: number): Promise<PartitionLog> {
  await harness.waitFor(log.close());
  harness.kill();
  const names = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) => name.endsWith('.log'));
  await changeFile(harness, names[at] ?? '', (bytes) => Uint8Array.from(bytes).fill(0xee, 30, 70));
  const again = await harness.waitFor(openLog(harness, { settings }));
  for (let from = again.localLogStartOffset; from < again.logEndOffset;) {
    const read = await harness.waitFor(again.read({ from, bytesMax: 1, check: 'whole' }));
    if (read.ok) from = read.value.nextOffset;
    else from = read.problem.type === 'damaged' ? read.problem.range.to : again.logEndOffset;
  }
  expect(again.damaged).toHaveLength(1);
  return again;
}

test.each([
  ['that has compacted more', 20, 60],
  ['that has compacted less', 60, 20],
  ['that has compacted nothing', 60, 0],
  ['that has compacted as much', 40, 40],
])('S14: a damaged log is restored from a replica %s', async (_how, ours, theirs) => {
  const fetch = await answersOf(await replica(1, theirs));
  for (let at = 0; ; at += 1) {
    const damaged = await replica(2, ours);
    const { harness } = damaged;
    const { epochs } = damaged.log;
    if (at >= damaged.log.segments.length) break;
    const log = await damageSegment(damaged, at);
    const [range] = log.damaged;
    if (range === undefined) throw new Error('it is damaged');
    expect(await harness.waitFor(log.repair(range, fetch)), `segment ${at}`).toEqual({ type: 'repaired' });
    expect([log.damaged, log.epochs]).toEqual([[], epochs]);
    expect(latestValues(await harness.waitFor(remainingRecords(log)))).toEqual(map);
    await harness.waitFor(log.close());
    harness.kill();
    const again = await harness.waitFor(openLog(harness, { settings }));
    expect([again.damaged, again.epochs]).toEqual([[], epochs]);
    expect(latestValues(await harness.waitFor(remainingRecords(again)))).toEqual(map);
  }
});

test('a restart replays the batches that a repair has copied from another replica', async () => {
  const fetch = await answersOf(await replica(1, 0));
  const damaged = await replica(2, 60);
  const log = await damageSegment(damaged, 0);
  await damaged.harness.waitFor(log.saveProducerSnapshot(() => new Uint8Array(1)));
  const [range] = log.damaged;
  if (range === undefined) throw new Error('it is damaged');
  expect(await damaged.harness.waitFor(log.repair(range, fetch))).toEqual({ type: 'repaired' });
  expect(await damaged.harness.waitFor(log.findProducerSnapshot())).toBeUndefined();
});

test('S14: a diverged replica repairs nothing, and the repair reports the first offset with another record', async () => {
  const damaged = await replica(2, 60);
  const log = await damageSegment(damaged, 0);
  const [range] = log.damaged;
  if (range === undefined) throw new Error('it is damaged');
  const others = batches.map((batch) =>
    batch.baseOffset < 34 ? batch : keyedBatch({ at: batch.baseOffset, epoch: 8 }, ['other=1', 'than=2']),
  );
  const fetch: FetchBatches = (from) => {
    const found = others.filter(({ nextOffset }) => nextOffset > from).slice(0, 3);
    return Promise.resolve(Buffer.concat(found.map(({ ownedBytes }) => ownedBytes)));
  };
  const refused = { type: 'refused', problem: { type: 'diverged', at: 34 } };
  expect(await damaged.harness.waitFor(log.repair(range, fetch))).toEqual(refused);
  expect(log.damaged).toEqual([range]);
});
