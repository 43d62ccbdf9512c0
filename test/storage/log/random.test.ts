/**
 * Runs random operations on a log and compares it with an array of batches. The disk never fails, and the operations
 * run one after the other. `test/sim/partition-log` tests concurrency and disk failures.
 *
 * A failure prints the seed, the path and the shortest failing sequence. Set `LOG_WALKS` to change the number of runs.
 */
import { expect, test } from 'vitest';
import { leaderEpoch, offset, type Offset } from '../../../src/base/positions.ts';
import { LogDisk } from '../../../src/storage/log/disk.ts';
import type { LogSettings } from '../../../src/storage/log/settings.ts';
import { PartitionLog } from '../../../src/storage/log/log.ts';
import { retentionStart } from '../../../src/storage/log/settings.ts';
import type { StoredBatch } from '../../../src/storage/segment/batch.ts';
import { MemoryDisk } from '../../log-damage/memory-disk.ts';
import * as fc from '../../properties.ts';
import { someTimeMs } from '../../record/batch-fixture.ts';
import { makeBatch, readAll, tinySettings } from './fixture.ts';

type Step =
  | { readonly type: 'append'; readonly batches: readonly NewBatch[] }
  | { readonly type: 'truncate' | 'move local start' | 'move partition start' | 'reset'; readonly by: number }
  | { readonly type: 'retention'; readonly bytesMax: number | undefined; readonly ageMs: number | undefined }
  | { readonly type: 'roll' | 'flush' | 'close' | 'crash' }
  | { readonly type: 'settings'; readonly segmentBytesMax: number; readonly indexEveryBytes: number };

interface NewBatch {
  readonly gap: number;
  readonly epochsUp: number;
  readonly records: number;
  readonly valueBytes: number;
  readonly lateMs: number;
}

const newBatch: fc.Arbitrary<NewBatch> = fc.record({
  gap: fc.oneof({ weight: 4, arbitrary: fc.constant(0) }, fc.nat(5)),
  epochsUp: fc.oneof({ weight: 4, arbitrary: fc.constant(0) }, fc.nat(2)),
  records: fc.integer({ min: 1, max: 3 }),
  valueBytes: fc.oneof({ weight: 5, arbitrary: fc.nat(150) }, fc.nat(1500)),
  lateMs: fc.nat(40),
});
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 10,
    arbitrary: fc.record({
      type: fc.constant('append' as const),
      batches: fc.array(newBatch, { minLength: 1, maxLength: 5 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('truncate' as const), by: fc.nat(40) }) },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constantFrom('move local start' as const, 'move partition start' as const),
      by: fc.nat(60),
    }),
  },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('reset' as const), by: fc.nat(9) }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('retention' as const),
      bytesMax: fc.option(fc.nat(5000), { nil: undefined }),
      ageMs: fc.option(fc.nat(300), { nil: undefined }),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      type: fc.constantFrom('roll' as const, 'flush' as const, 'close' as const, 'crash' as const),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant('settings' as const),
      segmentBytesMax: fc.integer({ min: 200, max: 4000 }),
      indexEveryBytes: fc.integer({ min: 1, max: 800 }),
    }),
  },
);

class Walk {
  readonly #disk = new MemoryDisk();
  #settings: LogSettings = tinySettings;
  #log: PartitionLog | undefined;
  #batches: readonly StoredBatch[] = [];
  #partitionStart = 0;
  #localStart = 0;
  #made = 0;

  get #open(): PartitionLog {
    if (this.#log === undefined) throw new Error('a walk begins with a log');
    return this.#log;
  }

  async start(): Promise<void> {
    const on = new LogDisk(this.#disk, { openFilesMax: 3, flushesMax: 1, indexBytesMax: 500 });
    const clock = { monotonicMs: () => 0, callAfterMs: () => ({ cancel: () => {} }), callSoon: queueMicrotask };
    const opened = await PartitionLog.open({ on, path: 'log', clock, settings: this.#settings });
    if (!opened.ok) throw new Error('the log is refused');
    this.#log = opened.value;
    expect(opened.value.report).toMatchObject({ damaged: [], dropped: undefined, lostStart: undefined });
  }

  async take(next: Step): Promise<void> {
    const log = this.#open;
    switch (next.type) {
      case 'append':
        await log.append(next.batches.map((batch) => this.#make(batch)));
        break;
      case 'truncate':
        await this.#truncate(offset(Math.max(log.localLogStartOffset, log.logEndOffset - next.by)));
        break;
      case 'move local start':
        await log.flush().then(() => log.advanceLocalLogStart(offset(Math.min(log.logEndOffset, next.by))));
        this.#localStart = Math.max(this.#localStart, log.segments.findLast(({ base }) => base <= next.by)?.base ?? 0);
        break;
      case 'move partition start':
        await log.advanceLogStart(offset(next.by));
        this.#partitionStart = Math.max(this.#partitionStart, next.by);
        break;
      case 'reset':
        await this.#reset(offset(log.logEndOffset + next.by));
        break;
      case 'retention':
        await this.#letGo(next);
        break;
      case 'roll':
        await log.roll();
        break;
      case 'flush':
        await log.flush();
        expect(log.position.durable).toBe(log.logEndOffset);
        break;
      case 'close':
        await log.close();
        await this.start();
        expect(this.#open.report.scannedBytes).toBe(0);
        break;
      case 'crash':
        await this.start();
        break;
      case 'settings':
        this.#settings = { ...this.#settings, ...next };
        log.changeSettings(this.#settings);
    }
  }

  async check(): Promise<void> {
    const log = this.#open;
    const held = this.#batches.filter(({ baseOffset }) => baseOffset >= this.#localStart);
    expect([log.localLogStartOffset, log.logStartOffset]).toEqual([this.#localStart, this.#partitionStart]);
    expect(log.logEndOffset).toBe(Math.max(held.at(-1)?.nextOffset ?? 0, log.localLogStartOffset));
    for (const bytesMax of [1, 700])
      expect((await readAll(log, bytesMax)).map(textOf)).toEqual(held.map(({ ownedBytes }) => textOf(ownedBytes)));
    const timestampMs = held.at(held.length >> 1)?.maxTimestampMs ?? 0;
    const found = await log.findByTime(timestampMs);
    const wanted = held.find(({ maxTimestampMs }) => maxTimestampMs >= timestampMs);
    expect(found.ok && found.value?.baseOffset).toBe(wanted?.baseOffset);
    for (const epoch of new Set(held.map((batch) => batch.leaderEpoch))) {
      const end = held.find((batch) => batch.leaderEpoch > epoch)?.baseOffset ?? log.logEndOffset;
      expect(log.endOfEpoch(epoch)).toEqual({ epoch, end });
    }
  }

  #make({ gap, epochsUp, records, valueBytes, lateMs }: NewBatch): StoredBatch {
    const last = this.#batches.at(-1);
    this.#made += 1;
    const at = Math.max(last?.nextOffset ?? 0, this.#localStart) + gap;
    const epoch = leaderEpoch((last?.leaderEpoch ?? this.#open.latestEpoch ?? 1) + epochsUp);
    const timestampMs = someTimeMs + this.#made * 10 + lateMs;
    const batch = makeBatch({ at, epoch, records, timestampMs }, `${this.#made}`.padEnd(valueBytes, 'x'));
    this.#batches = [...this.#batches, batch];
    return batch;
  }

  async #truncate(to: Offset): Promise<void> {
    const end = await this.#open.truncate(to);
    this.#batches = this.#batches.filter(({ nextOffset }) => nextOffset <= to);
    expect(end).toBe(this.#open.logEndOffset);
  }

  async #reset(start: Offset): Promise<void> {
    await this.#open.resetTo(start, Uint8Array.of(1));
    this.#batches = [];
    this.#localStart = start;
    this.#partitionStart = start;
  }

  /** Returns the complete segments that retention deletes. */
  async #letGo({
    bytesMax,
    ageMs,
  }: {
    readonly bytesMax: number | undefined;
    readonly ageMs: number | undefined;
  }): Promise<void> {
    const log = this.#open;
    await log.flush();
    const { segments } = log;
    const keepFromMs = ageMs === undefined ? undefined : someTimeMs + this.#made * 10 - ageMs;
    for (const [at, { maxTimestampMs }] of segments.slice(0, -1).entries()) {
      const rest = segments.slice(at + 1).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      const isOld = keepFromMs !== undefined && maxTimestampMs < keepFromMs;
      if (!isOld && !(bytesMax !== undefined && rest >= bytesMax)) break;
      this.#localStart = segments[at + 1]?.base ?? 0;
    }
    await log.advanceLocalLogStart(retentionStart({ bytesMax, keepFromMs, below: log.logEndOffset }, log));
    expect(log.localLogStartOffset).toBe(this.#localStart);
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

test('after any operations a log contains the same batches as an array model', { timeout: 3_600_000 }, async () => {
  const walks = fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 40 }), async (steps) => {
    const walk = new Walk();
    await walk.start();
    for (const next of steps) {
      await walk.take(next);
      await walk.check();
    }
  });
  await fc.assert(walks, { numRuns: Number(process.env['LOG_WALKS'] ?? 25) });
});
