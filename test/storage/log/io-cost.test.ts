/**
 * Counts the disk operations of a log, which do not depend on the speed of the machine.
 */
import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { ReadBufferPool, ReadBuffer } from '../../../src/base/read-buffer.ts';
import { LogDisk } from '../../../src/storage/log/disk.ts';
import type { LogPosition } from '../../../src/storage/log/positions.ts';
import { logSettingsDefault } from '../../../src/storage/log/settings.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { CountingDisk } from '../counting-disk.ts';
import { logFolder, makeBatch, openLog } from './fixture.ts';
import { StorageHarness } from '../harness.ts';

/** Opens a log, optionally with one flushed batch, and resets the counters. */
async function countedLog({ hasBatch = false } = {}): Promise<{
  harness: StorageHarness;
  disk: CountingDisk;
  log: PartitionLog;
}> {
  const harness = new StorageHarness(1);
  const disk = new CountingDisk(harness.ports.disk);
  const log = await harness.waitFor(openLog(harness, { on: new LogDisk(disk), settings: logSettingsDefault }));
  if (hasBatch) await harness.waitFor(log.append([makeBatch({ at: 0 })]).then(() => log.flush()));
  disk.calls.clear();
  return { harness, disk, log };
}

test('a flushed append is one write and one sync; the header checksum file is written a few times a second', async () => {
  const { harness, disk, log } = await countedLog({ hasBatch: true });
  const beganMs = harness.clock.monotonicMs();
  const appends = 100;
  for (let at = 1; at <= appends; at += 1) {
    await harness.waitFor(log.append([makeBatch({ at })]));
    await harness.waitFor(log.flush());
  }
  const seconds = (harness.clock.monotonicMs() - beganMs) / 1000;
  expect(disk.calls.get('write log')).toBe(appends);
  expect(disk.calls.get('sync log')).toBe(appends);
  expect(disk.calls.get('write stamps') ?? 0).toBeLessThanOrEqual(1 + 20 * seconds + appends / 128);
  expect(disk.calls.get('sync stamps')).toBeUndefined();

  disk.calls.clear();
  await harness.waitFor(new Promise<void>((resolve) => void harness.clock.callAfterMs(1000, resolve)));
  expect([...disk.calls]).toEqual([['write stamps', 1]]);
});

test('appends that all wait for the disk use one durable write, and otherwise a write without a sync', async () => {
  const { harness, disk, log } = await countedLog({ hasBatch: true });
  await harness.waitFor(Promise.all([1, 2].map((at) => log.append([makeBatch({ at })], 'durable'))));
  expect([log.position.durable, [...disk.calls]]).toEqual([3, [['write durably log', 1]]]);
  disk.calls.clear();
  await harness.waitFor(
    Promise.all([log.append([makeBatch({ at: 3 })], 'durable'), log.append([makeBatch({ at: 4 })])]),
  );
  expect([log.position.written, disk.calls.get('write log'), disk.calls.get('write durably log')]).toEqual([
    5,
    1,
    undefined,
  ]);
});

test('logs on one disk share its flushes, also if they wait for different levels of durability', async () => {
  const tookMs = async (awaited: 'durable' | 'written'): Promise<number> => {
    const harness = new StorageHarness(1);
    const on = new LogDisk(harness.ports.disk, { openFilesMax: 100, flushesMax: 2, indexBytesMax: 1_000_000 });
    const beganMs = harness.clock.monotonicMs();
    const useLog = async (number: number): Promise<void> => {
      const waiting: { readonly at: number; readonly resolve: () => void }[] = [];
      const onProgress = ({ durable }: LogPosition): void => {
        for (let first = waiting[0]; first !== undefined && first.at < durable; first = waiting[0]) {
          waiting.shift();
          first.resolve();
        }
      };
      const settings = logSettingsDefault;
      const log = await openLog(harness, { on, settings, onProgress, path: `${logFolder}-${number}` });
      const produce = async (): Promise<void> => {
        for (let round = 0; round < 40; round += 1) {
          const at = log.logEndOffset;
          const isDurable = new Promise<void>((resolve) => waiting.push({ at, resolve }));
          await log.append([makeBatch({ at })], awaited);
          await isDurable;
          await new Promise<void>((resolve) => void harness.clock.callAfterMs(0.3, resolve));
        }
      };
      await Promise.all([produce(), produce(), produce(), produce()]);
    };
    await harness.waitFor(Promise.all(Array.from({ length: 8 }, (_, number) => useLog(number))));
    return harness.clock.monotonicMs() - beganMs;
  };
  expect(await tookMs('durable')).toBeLessThan(1.1 * (await tookMs('written')));
});

test('appends of one turn are one write and one flush, from the first batch on', async () => {
  const { harness, disk, log } = await countedLog();
  const appended = Array.from({ length: 64 }, (_, at) => log.append([makeBatch({ at })]));
  await harness.waitFor(Promise.all(appended));
  while (log.position.durable < log.logEndOffset) await harness.waitFor(log.flush());
  expect([disk.calls.get('write log'), disk.calls.get('sync log')]).toEqual([1, 1]);
});

test('a log is read from start to end into one buffer', async () => {
  const harness = new StorageHarness(1);
  const log = await harness.waitFor(openLog(harness));
  await harness.waitFor(log.append(Array.from({ length: 60 }, (_, at) => makeBatch({ at }))));
  const into = new ReadBuffer();
  into.borrow(500, 0);
  const used = new Set<ArrayBufferLike>();
  for (let from = offset(0); from < log.logEndOffset;) {
    const read = await harness.waitFor(log.read({ from, bytesMax: 400, check: 'whole', into }));
    if (!read.ok) throw new Error(read.problem.type);
    used.add(read.value.ownedBytes.buffer);
    from = read.value.nextOffset;
  }
  expect(used.size).toBe(1);
});

test('a released read buffer is used by the next reader, and only a few buffers are kept', () => {
  const buffers = new ReadBufferPool(1);
  const [one, other] = [buffers.acquire(), buffers.acquire()];
  expect(one).not.toBe(other);
  buffers.release(one);
  expect(() => buffers.release(one)).toThrow('a buffer must be released only once');
  buffers.release(other);
  expect(buffers.acquire()).toBe(one);
  expect(buffers.acquire()).not.toBe(other);
});
