/**
 * Runs random operations on a log and stops them by power failures and killed processes.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { FlushPolicy } from '../../../src/storage/log/settings.ts';
import { readWholeFile } from '../../../src/storage/atomic-file.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { retentionStart } from '../../../src/storage/log/settings.ts';
import { LogHistory, logFolder, makeBatch, openLog, readAll, tinySettings } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

const operationsPerLife = 25;
const policies: readonly FlushPolicy[] = [
  { type: 'each-append' },
  { type: 'never' },
  { type: 'every', bytes: 600, ms: 3 },
];

/** Opens the log, compares it with the model, and runs operations until the end or an interruption. */
async function liveOnce(history: LogHistory, random: SimulatedRandom): Promise<void> {
  const log = await history.open(random.pick(policies));
  for (let count = 0; count < operationsPerLife; count += 1) await operate(history, log, random);
  if (random.chance(0.7)) await log.close();
}

async function operate(history: LogHistory, log: PartitionLog, random: SimulatedRandom): Promise<void> {
  const kind = random.integerBelow(16);
  if (kind === 0) return log.flush();
  if (kind === 1) return log.roll();
  if (kind === 2) return truncate(history, log, random);
  if (kind === 3) return moveStarts(history, log, random);
  if (kind <= 5) return history.expectServed(log, random.pick([1, 300, 301, 5000]));
  const appends = Array.from({ length: random.integerBetween(1, 4) }, () =>
    log.append(
      Array.from({ length: random.integerBetween(1, 3) }, () => history.drawBatch(random)),
      random.pick(['durable', 'written', 'more']),
    ),
  );
  const written = Promise.all(appends);
  if (random.chance(0.5)) await written;
  else if (random.chance(0.3)) await log.flush();
}

async function truncate(history: LogHistory, log: PartitionLog, random: SimulatedRandom): Promise<void> {
  const { localLogStartOffset, logEndOffset } = log;
  const back = random.integerBelow(random.chance(0.7) ? 6 : 40);
  const to = offset(Math.max(localLogStartOffset, logEndOffset - back));
  history.truncatingTo = to;
  const end = await log.truncate(to);
  history.batches = history.keptBelow(to);
  history.truncatingTo = undefined;
  expect(end).toBeLessThanOrEqual(to);
  expect(end).toBeGreaterThanOrEqual(history.batches.at(-1)?.nextOffset ?? localLogStartOffset);
  await history.expectServed(log, 300);
}

async function moveStarts(history: LogHistory, log: PartitionLog, random: SimulatedRandom): Promise<void> {
  const below = log.position.durable;
  const partition = offset(Math.max(history.partitionStart, random.integerBelow(below + 1)));
  history.startingAtMost = { local: below, partition };
  await log.advanceLogStart(partition);
  if (random.chance(0.5))
    await log.advanceLocalLogStart(
      retentionStart({ bytesMax: random.integerBetween(500, 6000), keepFromMs: undefined, below }, log),
    );
  else await log.advanceLocalLogStart(offset(random.integerBelow(below + 1)));
  history.partitionStart = log.logStartOffset;
  history.localStart = log.localLogStartOffset;
  history.startingAtMost = undefined;
}

async function liveOften(seed: number, lives: number): Promise<number> {
  const history = new LogHistory(new StorageHarness(seed));
  const random = history.harness.random.fork('lives');
  let cuts = 0;
  for (let life = 0; life < lives; life += 1) {
    try {
      if (random.chance(0.3)) {
        await history.harness.waitFor(liveOnce(history, random));
        history.harness.kill();
        continue;
      }
      const outcome = await history.harness.interruptAfter(
        liveOnce(history, random),
        random.integerBelow(life % 3 === 2 ? 25 : 350),
      );
      if (outcome === 'cut') cuts += 1;
      else history.harness.powerFailure();
      history.cut();
    } catch (cause) {
      throw new Error(`seed ${seed}, life ${life}`, { cause });
    }
  }
  await history.harness.waitFor(liveOnce(history, random));
  return cuts;
}

test('S1: no power failure and no crash loses reported records or adds records that were never appended', async () => {
  const [from = 0, count = 6] = (process.env['LOG_SEEDS'] ?? '').split('+').filter(Boolean).map(Number);
  let cuts = 0;
  for (let seed = from; seed < from + count; seed += 1) cuts += await liveOften(seed, 10);
  expect(cuts).toBeGreaterThan(count);
});

test('a power failure while a start keeps the log end causes no damage', async () => {
  let cuts = 0;
  for (let seed = 0; seed < 4; seed += 1)
    for (let cutAt = 0; ; cutAt += 1) {
      const history = new LogHistory(new StorageHarness(seed));
      const { harness } = history;
      const random = harness.random.fork('batches');
      const log = await harness.waitFor(history.open({ type: 'never' }));
      await harness.waitFor(log.append(Array.from({ length: 4 }, () => history.drawBatch(random))));
      harness.kill();
      const outcome = await harness.interruptAfter(history.open({ type: 'never' }), cutAt);
      if (outcome !== 'cut') break;
      cuts += 1;
      history.cut();
      await harness.waitFor(history.open({ type: 'never' })).catch((cause: unknown) => {
        throw new Error(`seed ${seed}, power cut after ${cutAt} operations`, { cause });
      });
    }
  expect(cuts).toBeGreaterThan(50);
});

test('S1: a process killed while it opens a log leaves each batch in one segment file only', async () => {
  for (let killAt = 0; ; killAt += 1) {
    const harness = new StorageHarness(1);
    const batches = [0, 1, 2, 3].map((at) => makeBatch({ at }));
    const log = await harness.waitFor(openLog(harness));
    // The producer snapshot also writes the durable length of the segment.
    await harness.waitFor(log.append(batches.slice(0, 2)).then(() => log.saveProducerSnapshot(() => undefined)));
    await harness.waitFor(log.append(batches.slice(2)));
    harness.kill();
    const outcome = await harness.interruptAfter(openLog(harness), killAt, 'kill');
    const reopened = outcome === 'cut' ? await harness.waitFor(openLog(harness)) : outcome.value;
    const expected = Buffer.concat(batches.map(({ ownedBytes }) => ownedBytes)).toString('hex');
    expect(Buffer.concat(await harness.waitFor(readAll(reopened))).toString('hex')).toBe(expected);
    expect(await harness.waitFor(segmentFiles(harness)), `killed after ${killAt} operations`).toBe(expected);
    if (outcome !== 'cut') break;
  }
});

/** Returns the bytes of all segment files, from the oldest to the newest. */
async function segmentFiles(harness: StorageHarness): Promise<string> {
  const { disk } = harness.ports;
  const names = (await disk.list(logFolder)).filter((name) => name.endsWith('.log')).toSorted();
  const files = await Promise.all(names.map((name) => readWholeFile(disk, `${logFolder}/${name}`, 100_000)));
  return Buffer.concat(files.map((bytes) => bytes ?? new Uint8Array())).toString('hex');
}

test('the header checksum of a lost batch is not used for the batch at its place', async () => {
  for (let seed = 0; seed < 40; seed += 1) {
    const harness = new StorageHarness(seed);
    const first = await harness.waitFor(openLog(harness));
    await harness.waitFor(first.append([makeBatch({ at: 0 })]).then(() => first.close()));
    harness.kill();
    const second = await harness.waitFor(openLog(harness));
    await harness.interruptAfter(second.append([makeBatch({ at: 5, epoch: 2 })]), seed % 2);
    harness.powerFailure();
    const third = await harness.waitFor(openLog(harness));
    const batch = makeBatch({ at: 7, epoch: 3 });
    await harness.waitFor(third.append([batch]));
    expect((await harness.waitFor(readAll(third))).at(-1), `seed ${seed}`).toEqual(batch.ownedBytes);
  }
});

test('S1: flushed records survive a power failure directly after the flush', async () => {
  const settings = { ...tinySettings, flush: { type: 'never' } as const };
  for (let seed = 0; seed < 20; seed += 1) {
    const harness = new StorageHarness(seed);
    const log = await harness.waitFor(openLog(harness, { settings }));
    const written = log.append(
      [0, 1, 2, 3, 4].map((at) => makeBatch({ at })),
      'written',
    );
    await harness.waitFor(written.then(() => log.flush()));
    harness.powerFailure();
    expect((await harness.waitFor(openLog(harness))).logEndOffset, `seed ${seed}`).toBe(5);
  }
});

test('truncated records do not return after a power failure directly after the truncation', async () => {
  for (let seed = 0; seed < 20; seed += 1) {
    const harness = new StorageHarness(seed);
    const log = await harness.waitFor(openLog(harness));
    await harness.waitFor(log.append([0, 1, 2, 3, 4].map((at) => makeBatch({ at }))).then(() => log.flush()));
    await harness.waitFor(log.truncate(offset(2)));
    harness.powerFailure();
    expect((await harness.waitFor(openLog(harness))).logEndOffset, `seed ${seed}`).toBe(2);
  }
});
