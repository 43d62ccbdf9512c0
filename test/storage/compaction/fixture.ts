/**
 * Helpers for compacted logs, and a simple model of their contents.
 */
import { expect } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { leaderEpoch, offset, type Offset } from '../../../src/base/positions.ts';
import type { BatchIdentity } from '../../../src/record/encoder.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import { isPlaceholder } from '../../../src/record/compaction.ts';
import type { CompactionOutcome } from '../../../src/storage/compaction/compaction.ts';
import { planCompaction, type CompactionPolicy } from '../../../src/storage/compaction/plan.ts';
import type { PartitionLog } from '../../../src/storage/log/log.ts';
import { storedBatch, type StoredBatch } from '../../../src/storage/segment/batch.ts';
import { batchOf, readBatch, someTimeMs } from '../../record/batch-fixture.ts';
import { readAll } from '../log/fixture.ts';

export interface KeyedRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
}

/** Creates records from texts: `k=v` sets a key, and `k` deletes it. */
export function keyedBatch(
  place: { readonly at: number; readonly epoch?: number },
  texts: readonly string[],
  identity: BatchIdentity = {},
): StoredBatch {
  const records = texts.map((text) => {
    const [key = '', value = null] = text.split('=');
    return { key, value, timestampMs: someTimeMs + place.at };
  });
  const bytes = batchOf(records, identity);
  new BatchHeader(bytes).assign({ baseOffset: offset(place.at), leaderEpoch: leaderEpoch(place.epoch ?? 1) });
  return storedBatch(bytes);
}

export function recordsOf(ownedBatch: Uint8Array): readonly KeyedRecord[] {
  const { seen, problem } = readBatch(ownedBatch);
  expect(problem).toBe(undefined);
  return seen.map(({ offset: at, key, value }) => ({ offset: at, key: key ?? '', value }));
}

export const compactImmediately: CompactionPolicy = {
  dirtyRatioMin: 0,
  lagMsMin: 0,
  lagMsMax: Number.MAX_SAFE_INTEGER,
  tombstoneMs: 1000,
};

export interface CompactOptions {
  readonly rule?: CompactionPolicy;
  readonly nowMs?: number;
  readonly below?: Offset;
  readonly isHeldByAll?: boolean;
  readonly keyBytesMax?: number;
  readonly remembered?: readonly number[];
  readonly isAborted?: (producerId: number, baseOffset: number) => boolean;
  readonly pace?: (bytes: number) => Promise<boolean>;
  /** Runs between the plan and the compaction pass. */
  readonly beforePass?: () => Promise<void>;
}

/** Runs one compaction pass if it is due. */
export async function compactOnce(
  log: PartitionLog,
  options: CompactOptions = {},
): Promise<CompactionOutcome | undefined> {
  const { rule = compactImmediately, nowMs = someTimeMs, below = log.logEndOffset, isHeldByAll = true } = options;
  const plan = planCompaction(rule, { ...log.compaction.summary, below, isHeldByAll }, nowMs);
  if (plan.nextAction !== 'compact') return undefined;
  await options.beforePass?.();
  return log.compaction.run({
    plan,
    nowMs,
    keyBytesMax: options.keyBytesMax ?? 1024 * 1024,
    secret: { low: 1, high: 2 },
    remembered: new Set(options.remembered),
    isAborted: options.isAborted,
    throttle: options.pace ?? (() => Promise.resolve(true)),
  });
}

/** Returns the records of a log and checks its order, epochs and checksums. */
export async function remainingRecords(log: PartitionLog): Promise<readonly KeyedRecord[]> {
  const batches = await readAll(log, 700);
  let end: number = log.localLogStartOffset;
  let epoch = 0;
  for (const bytes of batches) {
    const header = new BatchHeader(bytes);
    expect(header.checksumMatches()).toBe(true);
    assert(header.baseOffset === end, 'S16: a batch begins where the one before it ends', {
      at: header.baseOffset,
      end,
    });
    expect(header.leaderEpoch).toBeGreaterThanOrEqual(epoch);
    end = header.nextOffset;
    epoch = header.leaderEpoch;
  }
  expect(end).toBe(log.logEndOffset);
  return batches.flatMap((bytes) => recordsOf(bytes));
}

export function latestValues(records: readonly KeyedRecord[]): ReadonlyMap<string, string> {
  const map = new Map<string, string>();
  for (const { key, value } of records)
    if (value === null) map.delete(key);
    else map.set(key, value);
  return map;
}

/**
 * Describes the batches of a log in one line: `0:a=1` for a record, `(n)` for a placeholder batch with n offsets, `[]` for
 * a batch without records, and `marker n` for the marker of a transaction.
 */
export async function describeBatches(log: PartitionLog): Promise<string> {
  const batches = await readAll(log, 700);
  return batches
    .map((bytes) => {
      const header = new BatchHeader(bytes);
      if (header.isControl) return `marker ${header.baseOffset}`;
      if (isPlaceholder(header)) return `(${header.nextOffset - header.baseOffset})`;
      const records = recordsOf(bytes).map(
        ({ offset: at, key, value }) => `${at}:${key}${value === null ? '' : `=${value}`}`,
      );
      return `[${records.join(' ')}]`;
    })
    .join(' ');
}
