/**
 * Runs random operations on a compacted log and stops it at random steps by a power failure or a killed process. After
 * each start, the values of all keys must be correct.
 */
import { expect, test } from 'vitest';
import { offset, type Offset } from '../../../src/base/positions.ts';
import { reliableDisk } from '../../../src/simulation/storage/faults.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import { FileHandles } from '../../../src/storage/segment/file-handles.ts';
import { LogFolder } from '../../../src/storage/log/folder.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { verifyLog } from '../../../src/storage/log/verify.ts';
import { someTimeMs } from '../../record/batch-fixture.ts';
import {
  compactOnce,
  compactImmediately,
  remainingRecords,
  keyedBatch,
  latestValues,
  recordsOf,
  describeBatches,
  type KeyedRecord,
} from './fixture.ts';
import { logFolder, openLog, tinySettings } from '../log/fixture.ts';
import { StorageHarness } from '../harness.ts';

const operationsPerLife = 30;
const keys = ['a', 'b', 'c', 'd', 'e'];

class CompactedLife {
  readonly harness: StorageHarness;
  readonly random: SimulatedRandom;
  passes = 0;
  /** Appended batches. A crash can lose the last batches. */
  #batches: StoredBatch[] = [];
  #durable = offset(0);
  /** Set during a truncation, because both the old end and the new end are then valid. */
  #truncatingTo: Offset | undefined;
  /** Records below this offset are committed and never truncated. */
  #committed = offset(0);
  #nowMs = someTimeMs;
  /** Time of the first compaction after each tombstone. */
  readonly #shownSince = new Map<number, number>();
  #made = 0;

  constructor(seed: number) {
    this.harness = new StorageHarness(seed);
    this.random = this.harness.random.fork('life');
  }

  async live(): Promise<void> {
    const log = await openLog(this.harness, {
      settings: { ...tinySettings, segmentBytesMax: 900 },
      onProgress: ({ durable }) => (this.#durable = durable),
    });
    await this.#judge(log);
    for (let count = 0; count < operationsPerLife; count += 1) await this.#operate(log);
    await this.#judge(log);
    if (this.random.chance(0.5)) await log.close();
  }

  async #operate(log: PartitionLog): Promise<void> {
    const kind = this.random.integerBelow(12);
    if (kind === 0) await log.roll();
    else if (kind === 1) await this.#truncate(log);
    else if (kind === 2) {
      await log.flush();
      this.#committed = log.position.durable;
    } else if (kind <= 4) await this.#clean(log);
    else await log.append(Array.from({ length: this.random.integerBetween(1, 3) }, () => this.#draw()));
  }

  #draw(): StoredBatch {
    const last = this.#batches.at(-1);
    const epoch = (last?.leaderEpoch ?? 1) + (this.random.chance(0.1) ? 1 : 0);
    const texts = Array.from({ length: this.random.integerBetween(1, 3) }, () => {
      this.#made += 1;
      const key = this.random.pick(keys);
      return this.random.chance(0.3) ? key : `${key}=${this.#made}`;
    });
    const batch = keyedBatch({ at: last?.nextOffset ?? 0, epoch }, texts);
    this.#batches.push(batch);
    return batch;
  }

  async #truncate(log: PartitionLog): Promise<void> {
    const to = offset(Math.max(this.#committed, log.logEndOffset - this.random.integerBelow(8)));
    const kept = this.#batches.filter(({ nextOffset }) => nextOffset <= to);
    this.#truncatingTo = kept.at(-1)?.nextOffset ?? offset(0);
    const end = await log.truncate(to);
    this.#truncatingTo = undefined;
    this.#batches = kept;
    expect(end).toBe(kept.at(-1)?.nextOffset ?? 0);
  }

  async #clean(log: PartitionLog): Promise<void> {
    this.#nowMs += this.random.integerBelow(1500);
    const keyBytesMax = this.random.pick([1, 100_000]);
    const nowMs = this.#nowMs;
    const end = await compactOnce(log, { below: this.#committed, nowMs, keyBytesMax });
    if (end?.type !== 'compacted') return;
    this.passes += 1;
    for (const { offset: at, value } of this.#written())
      if (value === null && at < end.upTo && !this.#shownSince.has(at)) this.#shownSince.set(at, nowMs);
  }

  #written(): readonly KeyedRecord[] {
    return this.#batches.flatMap(({ ownedBytes }) => recordsOf(ownedBytes));
  }

  async #judge(log: PartitionLog): Promise<void> {
    expect(log.damaged).toEqual([]);
    expect(log.logEndOffset).toBeGreaterThanOrEqual(Math.min(this.#durable, this.#truncatingTo ?? Infinity));
    this.#truncatingTo = undefined;
    this.#durable = log.position.durable;
    this.#batches = this.#batches.filter(({ nextOffset }) => nextOffset <= log.logEndOffset);
    const written = this.#written();
    const kept = await remainingRecords(log);
    const known = new Map(written.map((record) => [record.offset, record]));
    for (const record of kept) expect(known.get(record.offset)).toEqual(record);
    expect(latestValues(kept)).toEqual(latestValues(written));
    const there = new Set(kept.map((record) => record.offset));
    for (const { offset: at, key } of lastOfEach(written)) {
      const sinceMs = this.#shownSince.get(at) ?? Infinity;
      const isOver = this.#nowMs - sinceMs >= compactImmediately.tombstoneMs;
      if (!isOver) expect(there.has(at), `the last record of ${key}, at ${at}`).toBe(true);
    }
  }
}

function lastOfEach(records: readonly KeyedRecord[]): readonly KeyedRecord[] {
  return [...new Map(records.map((record) => [record.key, record])).values()];
}

async function liveOften(seed: number, lives: number): Promise<{ cuts: number; passes: number }> {
  const life = new CompactedLife(seed);
  const { harness, random } = life;
  let cuts = 0;
  for (let number = 0; number < lives; number += 1)
    try {
      const outcome = await harness.interruptAfter(life.live(), random.integerBelow(700));
      if (outcome === 'cut') cuts += 1;
      else harness.kill();
    } catch (cause) {
      throw new Error(`seed ${seed}, life ${number}`, { cause });
    }
  await harness.waitFor(life.live());
  return { cuts, passes: life.passes };
}

test('S15: a power failure at any step of a compaction never loses the last record of a key or restores an old one', async () => {
  const [from = 0, count = 6] = (process.env['LOG_SEEDS'] ?? '').split('+').filter(Boolean).map(Number);
  const total = { cuts: 0, passes: 0 };
  for (let seed = from; seed < from + count; seed += 1) {
    const { cuts, passes } = await liveOften(seed, 12);
    total.cuts += cuts;
    total.passes += passes;
  }
  expect(total.cuts).toBeGreaterThan(count);
  expect(total.passes).toBeGreaterThan(count);
});

interface LogToClean {
  readonly harness: StorageHarness;
  readonly log: PartitionLog;
  readonly written: readonly KeyedRecord[];
}

async function logToClean(seed: number): Promise<LogToClean> {
  const harness = new StorageHarness(seed);
  const log = await harness.waitFor(openLog(harness));
  const written: KeyedRecord[] = [];
  for (const texts of [['a=1', 'b=1'], ['a=2'], ['c=1'], ['c'], ['b=2']]) {
    const batch = keyedBatch({ at: log.logEndOffset }, texts);
    written.push(...recordsOf(batch.ownedBytes));
    await harness.waitFor(log.append([batch]).then(() => log.roll()));
  }
  return { harness, log, written };
}

/** Verifies the log without opening it. */
async function damageIn(harness: StorageHarness): Promise<unknown> {
  const folder = new LogFolder(harness.ports.disk, logFolder, new FileHandles(harness.ports.disk, 3));
  const verified = await harness.waitFor(verifyLog(folder));
  return verified.ok && verified.value.findings.filter(({ isDamage }) => isDamage);
}

test('a power failure after any step of a compaction leaves the old segments or the new ones, and no damage', async () => {
  let cuts = 0;
  for (let cutAt = 0; ; cutAt += 1) {
    const { harness, log, written } = await logToClean(cutAt);
    const outcome = await harness.interruptAfter(compactOnce(log), cutAt);
    if (outcome !== 'cut') break;
    cuts += 1;
    expect(await damageIn(harness), `cut at ${cutAt}`).toEqual([]);
    const again = await harness.waitFor(openLog(harness));
    expect(again.damaged, `cut at ${cutAt}`).toEqual([]);
    const kept = await harness.waitFor(remainingRecords(again));
    expect(latestValues(kept)).toEqual(latestValues(written));
    // The next start must finish the same compaction.
    await harness.waitFor(compactOnce(again));
    expect(await harness.waitFor(describeBatches(again)), `cut at ${cutAt}`).toBe('(2) [2:a=2] (1) [4:c] [5:b=2]');
    expect(
      (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) => name.endsWith('.cleaned')),
    ).toEqual([]);
  }
  expect(cuts).toBeGreaterThan(30);
});

/** Counts the disk operations of a compaction until its checkpoint is renamed. */
async function stepsUntilReported(seed: number): Promise<number> {
  const { harness, log } = await logToClean(seed);
  const begunAt = harness.completions;
  const named: number[] = [];
  // The store writes the file under a temporary name and then renames it.
  harness.disk.failNext('folder', (path) => {
    if (path.endsWith('/checkpoint.partial')) named.push(harness.completions - begunAt);
    return false;
  });
  await harness.waitFor(compactOnce(log));
  return named[2] ?? 0;
}

test('a checkpoint never refers to compacted files whose names are not durable', async () => {
  for (let seed = 0; seed < 24; seed += 1) {
    const steps = await stepsUntilReported(seed);
    expect(steps).toBeGreaterThan(0);
    const { harness, log, written } = await logToClean(seed);
    // The checkpoint already has its final name. The power failure loses a random part of the other unsynced names.
    harness.disk.knobs = { ...reliableDisk, powerCut: { ...reliableDisk.powerCut, entrySurvives: 0.7 } };
    expect(await harness.interruptAfter(compactOnce(log), steps + 1 + (seed % 2))).toBe('cut');
    expect(await damageIn(harness), `seed ${seed}`).toEqual([]);
    const again = await harness.waitFor(openLog(harness));
    const kept = await harness.waitFor(remainingRecords(again));
    expect(latestValues(kept), `seed ${seed}`).toEqual(latestValues(written));
  }
});
