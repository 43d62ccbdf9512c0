/**
 * Tests a partition log with damaged bytes in its batches, its other files, and at its end.
 */
import { expect, test } from 'vitest';
import { offset, type Offset } from '../../../src/base/positions.ts';
import { position } from '../../../src/record/header.ts';
import { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { DamagedRange } from '../../../src/storage/segment/segment.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { batches, changeFile, logFolder, makeBatch, openLog, readAll, tinySettings } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

/** The first batches of the log, which are flushed. */
const flushed = 23;

async function leftBehind(how: 'closed' | 'killed'): Promise<StorageHarness> {
  const harness = new StorageHarness(5);
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(log.append(batches.slice(0, flushed)));
  await harness.waitFor(log.flush());
  await harness.waitFor(log.append(batches.slice(flushed)));
  if (how === 'closed') await harness.waitFor(log.close());
  harness.kill();
  return harness;
}

function flip(bytes: Uint8Array, bit: number): Uint8Array {
  const flipped = Uint8Array.from(bytes);
  flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
  return flipped;
}

interface Found {
  readonly served: ReadonlySet<string>;
  readonly refused: readonly DamagedRange[];
}

/** Reads the whole log and skips damaged ranges. */
async function readPastDamage(log: PartitionLog): Promise<Found> {
  const served = new Set<string>();
  const refused: DamagedRange[] = [];
  for (let at: Offset = log.localLogStartOffset; at < log.logEndOffset;) {
    const read = await log.read({ from: at, bytesMax: 1, check: 'whole' });
    if (read.ok) {
      if (read.value.ownedBytes.length === 0) break;
      served.add(textOf(read.value.ownedBytes));
      at = read.value.nextOffset;
    } else if (read.problem.type === 'damaged') {
      refused.push(read.problem.range);
      at = read.problem.range.to;
    } else throw new Error(read.problem.type);
  }
  return { served, refused };
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

/** The log must report every missing batch as damaged, or as removed if the batch was never flushed. */
function expectClassified(log: PartitionLog, { served, refused }: Found, at: string): readonly StoredBatch[] {
  const whole = new Set(batches.map(({ ownedBytes }) => textOf(ownedBytes)));
  for (const text of served) expect(whole.has(text), `S2: ${at}: every returned batch was appended`).toBe(true);
  const lost = batches.filter(({ ownedBytes }) => !served.has(textOf(ownedBytes)));
  for (const batch of lost) {
    const isDamaged = refused.some(({ from, to }) => from < batch.nextOffset && batch.baseOffset < to);
    const isDropped =
      batch.baseOffset >= (log.report.dropped?.from ?? Infinity) && !batches.slice(0, flushed).includes(batch);
    expect(isDamaged || isDropped, `S3: ${at}: batch ${batch.baseOffset} is reported`).toBe(true);
  }
  return lost;
}

test.each(['closed', 'killed'] as const)(
  'S2: no flipped bit of a log that was %s is served or costs more than its batch',
  async (how) => {
    const names = await stageNames(how);
    const flipsPerFile = Number(process.env['LOG_FLIPS'] ?? 8);
    const random = new SimulatedRandom(flipsPerFile);
    let damagedCount = 0;
    for (const { name, sizeBytes } of names)
      for (let count = 0; count < Math.min(flipsPerFile, sizeBytes * 8); count += 1) {
        const harness = await leftBehind(how);
        const bit = flipsPerFile > sizeBytes * 8 ? count : random.integerBelow(sizeBytes * 8);
        await changeFile(harness, name, (bytes) => flip(bytes, bit));
        const log = await harness.waitFor(openLog(harness));
        const lost = expectClassified(log, await harness.waitFor(readPastDamage(log)), `${name} bit ${bit}`);
        const isUnflushedTail = log.report.dropped !== undefined;
        // A batch after an offset gap, or at the start of an epoch, is valid only with its header checksum.
        const costs = name.endsWith('.stamps')
          ? lost.filter((batch) => !isEssential(batch) && batches.indexOf(batch) < flushed)
          : lost;
        if (!name.endsWith('.log'))
          expect(
            costs.map(({ baseOffset }) => baseOffset),
            `${name} bit ${bit}`,
          ).toEqual([]);
        else if (!isUnflushedTail) expect(lost.length, `${name} bit ${bit}`).toBe(1);
        damagedCount += lost.length;
        const next = makeBatch({ at: Math.max(log.logEndOffset, 100), epoch: 9 });
        await harness.waitFor(log.append([next]).then(() => log.flush()));
      }
    expect(damagedCount).toBeGreaterThan(0);
  },
);

function isEssential(batch: StoredBatch): boolean {
  const before = batches[batches.indexOf(batch) - 1];
  return before?.nextOffset !== batch.baseOffset || before.leaderEpoch !== batch.leaderEpoch;
}

async function stageNames(
  how: 'closed' | 'killed',
): Promise<readonly { readonly name: string; readonly sizeBytes: number }[]> {
  const harness = await leftBehind(how);
  const names = await harness.waitFor(harness.ports.disk.list(logFolder));
  const sized: { name: string; sizeBytes: number }[] = [];
  for (const name of names) {
    let sizeBytes = 0;
    await changeFile(harness, name, (bytes) => {
      sizeBytes = bytes.length;
      return bytes;
    });
    if (sizeBytes > 0) sized.push({ name, sizeBytes });
  }
  return sized;
}

async function lastLog(harness: StorageHarness): Promise<string> {
  const names = await harness.waitFor(harness.ports.disk.list(logFolder));
  return names.findLast((name) => name.endsWith('.log')) ?? '';
}

test('a last batch that is torn at any length is truncated, and nothing else', async () => {
  const tornBytes = batches.at(-1)?.ownedBytes.length ?? 0;
  for (let missing = 1; missing < tornBytes - 12; missing += 7) {
    const harness = await leftBehind('killed');
    await changeFile(harness, await lastLog(harness), (bytes) => bytes.slice(0, bytes.length - missing));
    const log = await harness.waitFor(openLog(harness));
    expect(log.logEndOffset).toBe(batches.at(-2)?.nextOffset);
    expect(log.report).toMatchObject({ damaged: [], dropped: { from: log.logEndOffset, bytes: tornBytes - missing } });
    const kept = await harness.waitFor(harness.ports.disk.list(logFolder));
    expect(kept).toContain(log.report.dropped?.savedAs);
    expect((await harness.waitFor(readAll(log))).length).toBe(batches.length - 1);
  }
});

test.each([
  ['zeros', 0],
  ['noise', 0xa7],
])('%s after the last batch are truncated', async (_, byte) => {
  const harness = await leftBehind('killed');
  await changeFile(harness, await lastLog(harness), (bytes) => Buffer.concat([bytes, new Uint8Array(300).fill(byte)]));
  const log = await harness.waitFor(openLog(harness));
  expect(log.report.dropped).toMatchObject({ from: batches.at(-1)?.nextOffset, bytes: 300 });
  expect(log.report.dropped?.savedAs === undefined).toBe(byte === 0);
  expect((await harness.waitFor(readAll(log))).map(textOf)).toEqual(
    batches.map(({ ownedBytes }) => textOf(ownedBytes)),
  );
});

test('S3: missing bytes below the durable offset are damage, and their offsets are not assigned again', async () => {
  const harness = await leftBehind('closed');
  await changeFile(harness, await lastLog(harness), (bytes) => bytes.slice(0, 20));
  const log = await harness.waitFor(openLog(harness));
  expect(log.logEndOffset).toBe(batches.at(-1)?.nextOffset);
  const found = await harness.waitFor(readPastDamage(log));
  expect(expectClassified(log, found, 'cut').length).toBeGreaterThan(0);
  expect(log.damaged).toEqual(found.refused);
});

test('damage found by a read is reported, and the next start knows it', async () => {
  const harness = await leftBehind('closed');
  await changeFile(harness, await lastLog(harness), (bytes) => flip(bytes, 8 * 70));
  const reported: DamagedRange[] = [];
  const log = await harness.waitFor(openLog(harness, { onDamage: (range) => reported.push(range) }));
  expect(log.damaged).toEqual([]);
  const { refused } = await harness.waitFor(readPastDamage(log));
  expect(refused.length).toBe(1);
  expect(reported).toEqual(refused);
  await harness.waitFor(log.close());
  harness.powerFailure();
  expect((await harness.waitFor(openLog(harness))).damaged).toEqual(refused);
});

test('damage in an unflushed last batch is removed when a start truncates that batch', async () => {
  const harness = await leftBehind('killed');
  const log = await harness.waitFor(openLog(harness));
  const last = makeBatch({ at: log.logEndOffset, epoch: 9 }, 'never flushed');
  await harness.waitFor(log.append([last]));
  await changeFile(harness, await lastLog(harness), (bytes) => flip(bytes, 8 * (bytes.length - 1)));
  expect((await harness.waitFor(readPastDamage(log))).refused).toEqual(log.damaged);
  expect(log.damaged).toMatchObject([{ from: last.baseOffset, to: last.nextOffset }]);
  harness.kill();
  const again = await harness.waitFor(openLog(harness));
  expect([again.logEndOffset, again.damaged]).toEqual([last.baseOffset, []]);
});

test('S3: records between two damaged batches are served, whichever damage was found first', async () => {
  const harness = await leftBehind('closed');
  const [first = ''] = (await harness.waitFor(harness.ports.disk.list(logFolder))).filter((name) =>
    name.endsWith('.log'),
  );
  const log = await harness.waitFor(openLog(harness, { settings: { ...tinySettings, indexEveryBytes: 4096 } }));
  for (const batch of [3, 1]) {
    await changeFile(harness, first, (bytes) => flip(bytes, 8 * (batch * (batches[0]?.ownedBytes.length ?? 0) + 70)));
    await harness.waitFor(readPastDamage(log));
  }
  const { served, refused } = await harness.waitFor(readPastDamage(log));
  expect([served.size, refused.map(({ from }) => from)]).toEqual([batches.length - 2, [2, 6]]);
});

test.each([
  ['checkpoint', 'checkpoint.copy'],
  ['checkpoint.copy', 'checkpoint'],
])('S8: a %s with a lost write is ignored, and the next start replaces it', async (stale, other) => {
  const harness = await leftBehind('closed');
  let old = new Uint8Array();
  await changeFile(harness, stale, (bytes) => (old = Uint8Array.from(bytes)));
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(log.advanceLogStart(offset(9)));
  await harness.waitFor(log.close());
  await changeFile(harness, stale, () => old);
  const found = await harness.waitFor(openLog(harness));
  expect(found.logStartOffset).toBe(offset(9));
  harness.kill();
  await changeFile(harness, other, (bytes) => flip(bytes, 99));
  expect((await harness.waitFor(openLog(harness))).logStartOffset).toBe(offset(9));
});

test('S8: a log with two damaged checkpoints is recovered from its batches', async () => {
  const harness = await leftBehind('closed');
  for (const name of ['checkpoint', 'checkpoint.copy']) await changeFile(harness, name, (bytes) => flip(bytes, 99));
  const log = await harness.waitFor(openLog(harness));
  expect(log.report.rebuilt).toContain('checkpoint');
  expect((await harness.waitFor(readAll(log))).length).toBe(batches.length);
  expect(log.logEndOffset).toBe(offset(batches.at(-1)?.nextOffset ?? 0));
});

test('missing side files are created again', async () => {
  const harness = await leftBehind('closed');
  const names = await harness.waitFor(harness.ports.disk.list(logFolder));
  for (const name of names.filter((found) => found.endsWith('index')))
    await harness.waitFor(harness.ports.disk.removeFile(`${logFolder}/${name}`));
  const log = await harness.waitFor(openLog(harness));
  for (const bytesMax of [1, 2, 500])
    expect((await harness.waitFor(readAll(log, bytesMax))).length).toBe(batches.length);
  expect(log.damaged).toEqual([]);
});

test.each([
  ['less', 1],
  ['more', 0x10],
  ['far more', 0x1000],
])('a damaged last offset hides no record: %s than the correct one', async (_, change) => {
  const harness = await leftBehind('closed');
  const spoiled = 20;
  await changeFile(harness, await lastLog(harness), (bytes) => {
    const at = Buffer.from(bytes).indexOf(batches[spoiled]?.ownedBytes ?? '') + position.lastOffsetDelta;
    const changed = Uint8Array.from(bytes);
    const view = new DataView(changed.buffer);
    view.setInt32(at, view.getInt32(at) ^ change);
    return changed;
  });
  const log = await harness.waitFor(openLog(harness));
  const from = offset((batches[spoiled]?.baseOffset ?? 0) + 1);
  expect(await harness.waitFor(log.read({ from, bytesMax: 1, check: 'whole' }))).toMatchObject({
    ok: false,
    problem: { type: 'damaged' },
  });
});
