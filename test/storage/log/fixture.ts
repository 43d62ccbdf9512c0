/**
 * Helpers for partition logs, and a simple model of their contents.
 */
import { expect } from 'vitest';
import { leaderEpoch, offset, type Offset } from '../../../src/base/positions.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import { LogDisk } from '../../../src/storage/log/disk.ts';
import type { LogPosition } from '../../../src/storage/log/positions.ts';
import { logSettingsDefault, type FlushPolicy, type LogSettings } from '../../../src/storage/log/settings.ts';
import { PartitionLog, type PartitionLogOptions } from '../../../src/storage/log/log.ts';
import { storedBatch, type StoredBatch } from '../../../src/storage/segment/batch.ts';
import { batchOf, someTimeMs } from '../../record/batch-fixture.ts';
import { testFolder, type StorageHarness } from '../harness.ts';

export const logFolder = `${testFolder}/partitions/orders-0`;

/** Small limits, so that a few batches trigger every operation. */
export const tinySettings: LogSettings = {
  ...logSettingsDefault,
  flush: { type: 'never' },
  segmentBytesMax: 1500,
  indexEveryBytes: 250,
  recoverBytesMax: 700,
  writeBytesMax: 600,
  removalDelayMs: 20,
  droppedFilesMax: 2,
};

export async function openLog(
  harness: StorageHarness,
  options: Partial<PartitionLogOptions> = {},
): Promise<PartitionLog> {
  const on = new LogDisk(harness.ports.disk, { openFilesMax: 3, flushesMax: 1, indexBytesMax: 2000 });
  const opened = await PartitionLog.open({
    on,
    path: logFolder,
    clock: harness.clock,
    settings: tinySettings,
    ...options,
  });
  if (!opened.ok) throw new Error(`the log is refused: ${JSON.stringify(opened.problem)}`);
  return opened.value;
}

export function makeBatch(
  place: { readonly at: number; readonly epoch?: number; readonly records?: number; readonly timestampMs?: number },
  text = 'some text',
): StoredBatch {
  const { at, epoch = 1, records = 1, timestampMs = someTimeMs } = place;
  const values = Array.from({ length: records }, (_, n) => ({ key: null, value: `${text} ${n}`, timestampMs }));
  const bytes = batchOf(values);
  new BatchHeader(bytes).assign({ baseOffset: offset(at), leaderEpoch: leaderEpoch(epoch) });
  return storedBatch(bytes);
}

/** Batches for several segments, with offset gaps and several epochs. */
export const batches: readonly StoredBatch[] = Array.from({ length: 26 }, (_, at) =>
  makeBatch({ at: at * 2 + (at > 9 ? 3 : 0), epoch: 1 + Math.floor(at / 8), records: 2 }, `record ${at}`),
);

/** Replaces the contents of a file in the folder of the log. */
export async function changeFile(
  harness: StorageHarness,
  name: string,
  change: (bytes: Uint8Array) => Uint8Array,
): Promise<void> {
  const write = async (): Promise<void> => {
    const file = await harness.ports.disk.openFile(`${logFolder}/${name}`, 'existing');
    const changed = change(await file.read(0, await file.sizeBytes()));
    await file.truncate(changed.length);
    await file.write(0, [changed]);
    await file.sync();
    await file.close();
  };
  await harness.waitFor(write());
}

/** Reads all batches of a log with the given read size. */
export async function readAll(
  log: PartitionLog,
  bytesMax = 500,
  from = log.localLogStartOffset,
): Promise<readonly Uint8Array[]> {
  const found: Uint8Array[] = [];
  for (let at: Offset = from; ;) {
    const read = await log.read({ from: at, bytesMax, check: bytesMax % 2 === 0 ? 'whole' : 'stamps' });
    if (!read.ok) throw new Error(`the read is refused: ${JSON.stringify(read.problem)}`);
    const { ownedBytes, nextOffset } = read.value;
    if (ownedBytes.length === 0) return found;
    for (let start = 0; start < ownedBytes.length;) {
      const end = start + new BatchHeader(ownedBytes, start).sizeBytes;
      found.push(ownedBytes.subarray(start, end));
      start = end;
    }
    at = nextOffset;
  }
}

/** A model of one log across restarts. */
export class LogHistory {
  readonly harness: StorageHarness;
  /** Appended batches. A crash can lose the last batches. */
  batches: StoredBatch[] = [];
  localStart = offset(0);
  partitionStart = offset(0);
  /**
   * The offsets that the log has reported. Records below `durable` must survive a power failure, and records below
   * `written` must survive a killed process.
   */
  durable = offset(0);
  written = offset(0);
  generation = 0;
  /** Set while the end or the start of the log changes, because both the old value and the new value are then valid. */
  truncatingTo: Offset | undefined;
  startingAtMost: { readonly local: Offset; readonly partition: Offset } | undefined;
  #made = 0;

  constructor(harness: StorageHarness) {
    this.harness = harness;
  }

  get end(): Offset {
    return this.batches.at(-1)?.nextOffset ?? this.localStart;
  }

  async open(flush: FlushPolicy): Promise<PartitionLog> {
    const settings = { ...tinySettings, flush };
    const log = await openLog(this.harness, { settings, onProgress: (position) => this.hear(position) });
    await this.#judge(log);
    return log;
  }

  hear({ generation, written, durable }: LogPosition): void {
    expect(generation).toBeGreaterThanOrEqual(this.generation);
    expect(durable).toBeLessThanOrEqual(written);
    if (generation === this.generation) expect(durable).toBeGreaterThanOrEqual(this.durable);
    Object.assign(this, { generation, written, durable });
  }

  drawBatch(random: SimulatedRandom): StoredBatch {
    const at = this.end + (random.chance(0.15) ? random.integerBetween(1, 5) : 0);
    const latest = this.batches.at(-1)?.leaderEpoch ?? 1;
    const epoch = latest + (random.chance(0.2) ? 1 : 0);
    this.#made += 1;
    const timestampMs = someTimeMs + this.#made * 10;
    const text = `${this.#made}`.padEnd(random.chance(0.05) ? 900 : random.integerBelow(200), 'x');
    const batch = makeBatch({ at, epoch, records: random.integerBetween(1, 3), timestampMs }, text);
    this.batches.push(batch);
    return batch;
  }

  /** Returns the batches that remain after a truncation. */
  keptBelow(to: Offset): StoredBatch[] {
    return this.batches.filter(({ nextOffset }) => nextOffset <= to);
  }

  async expectServed(log: PartitionLog, bytesMax: number): Promise<void> {
    const { written } = log.position;
    const wanted = this.batches.filter(
      ({ nextOffset }) => nextOffset > log.localLogStartOffset && nextOffset <= written,
    );
    const found = await readAll(log, bytesMax);
    expect(found.slice(0, wanted.length).map(asText)).toEqual(wanted.map(({ ownedBytes }) => asText(ownedBytes)));
  }

  /** Simulates a power failure, after which written records that were not durable can be missing. */
  cut(): void {
    this.written = this.durable;
  }

  /** Compares a reopened log with the model. */
  async #judge(log: PartitionLog): Promise<void> {
    const { damaged, lostStart } = log.report;
    expect({ damaged, lostStart }).toEqual({ damaged: [], lostStart: undefined });
    const most = this.startingAtMost ?? { local: this.localStart, partition: this.partitionStart };
    expectWithin(log.localLogStartOffset, this.localStart, most.local);
    expectWithin(log.logStartOffset, this.partitionStart, most.partition);
    const cutEnd =
      this.truncatingTo === undefined ? Infinity : (this.keptBelow(this.truncatingTo).at(-1)?.nextOffset ?? 0);
    const found = await readAll(log, 400);
    const held = this.batches.filter(({ nextOffset }) => nextOffset > log.localLogStartOffset);
    expect(found.map(asText)).toEqual(held.slice(0, found.length).map(({ ownedBytes }) => asText(ownedBytes)));
    const lost = held.slice(found.length).find(({ nextOffset }) => nextOffset <= Math.min(this.written, cutEnd));
    expect(lost, 'a batch below the reported offset is lost').toBeUndefined();
    this.batches = held.slice(0, found.length);
    this.localStart = log.localLogStartOffset;
    this.partitionStart = log.logStartOffset;
    this.truncatingTo = undefined;
    this.startingAtMost = undefined;
    this.hear(log.position);
  }
}

function expectWithin(found: Offset, least: Offset, most: Offset): void {
  expect(found).toBeGreaterThanOrEqual(least);
  expect(found).toBeLessThanOrEqual(most);
}

function asText(bytes: Uint8Array): string {
  const { baseOffset, leaderEpoch: epoch } = new BatchHeader(bytes);
  return `${baseOffset}/${epoch} ${Buffer.from(bytes).toString('latin1')}`;
}
