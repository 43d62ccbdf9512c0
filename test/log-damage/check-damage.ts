/**
 * Checks the effect of one damage on a partition log: opens, reads and verifies the log, looks up timestamps, appends,
 * and opens the log again. The log must return every batch unchanged or report it as lost.
 */
import type { PartitionLog } from '../../src/storage/log/log.ts';
import type { StoredBatch } from '../../src/storage/segment/batch.ts';
import type { VerifiedLog } from '../../src/storage/log/verify.ts';
import { makeBatch } from '../storage/log/fixture.ts';
import {
  applyDamage,
  openDamaged,
  readPastDamage,
  textOf,
  verifyDamaged,
  type Damage,
  type DamageTemplate,
  type Read,
  type Verified,
} from './damaged-log.ts';
import type { MemoryDisk } from './memory-disk.ts';

/**
 * `reported`: the log reports damaged ranges. `dropped`: the log removed an unflushed end and reported it. `repaired`:
 * the log created the file again. `wrong`: any other outcome.
 */
export type DamageOutcome = 'refused' | 'carried nothing' | 'repaired' | 'reported' | 'dropped' | 'wrong';

export interface DamageCheck {
  readonly outcome: DamageOutcome;
  /** The reason for a wrong outcome. */
  readonly message: string;
}

export async function checkDamage(template: DamageTemplate, damage: Damage): Promise<DamageCheck> {
  try {
    const verified = await verifyDamaged(applyDamage(template, damage));
    return {
      outcome: await lookAt(template, applyDamage(template, damage), { path: damage.path, verified }),
      message: '',
    };
  } catch (fault) {
    return { outcome: 'wrong', message: String(fault) };
  }
}

async function lookAt(
  template: DamageTemplate,
  disk: MemoryDisk,
  { path, verified }: { readonly path: string; readonly verified: Verified },
): Promise<DamageOutcome> {
  const damagedText = textOf(disk.files.get(path) ?? new Uint8Array(0));
  const log = await openDamaged(disk);
  must(verified.ok === (log !== 'refused'), 'a log that a start refuses cannot be verified');
  if (log === 'refused') return 'refused';
  const read = await readPastDamage(log, 1);
  const lost = checkBatches(template, log, read);
  await checkTimes(template, log, lost);
  const isDamaged = log.damaged.length > 0;
  for (const range of read.refused)
    must(
      log.damaged.some((known) => known.from <= range.from && range.to <= known.to),
      'a rejected read reports its damage',
    );
  const { dropped, rebuilt } = log.report;
  const isRepaired = rebuilt.length > 0 || textOf(disk.files.get(path) ?? new Uint8Array(0)) !== damagedText;
  await checkSecondStart(template, log, { disk, lost });
  if (verified.ok) checkVerification(verified.value, { isDamaged, isDropped: dropped !== undefined });
  if (isDamaged) return 'reported';
  if (lost.length > 0 || dropped !== undefined) return 'dropped';
  return isRepaired ? 'repaired' : 'carried nothing';
}

/** `odradek storage verify` must report the damage that a start finds, and no other damage. */
function checkVerification(
  { findings }: VerifiedLog,
  { isDamaged, isDropped }: { readonly isDamaged: boolean; readonly isDropped: boolean },
): void {
  const reportsDamage = findings.some(({ isDamage }) => isDamage);
  must(reportsDamage === isDamaged, `verification reports ${reportsDamage ? 'damage' : 'no damage'}`);
  must(!isDropped || findings.length > 0, 'verification reports the batches that a start will remove');
}

/** Returns the batches that the log does not return. */
function checkBatches(
  { batches, flushed }: DamageTemplate,
  { report, logEndOffset }: PartitionLog,
  { served, refused }: Read,
): readonly StoredBatch[] {
  const texts = new Set(batches.map(({ ownedBytes }) => textOf(ownedBytes)));
  for (const text of served) must(texts.has(text), 'S2: the log serves only appended batches');
  const lost = batches.filter(({ ownedBytes }) => !served.has(textOf(ownedBytes)));
  for (const batch of lost) {
    const isRefused = refused.some(({ from, to }) => from < batch.nextOffset && batch.baseOffset < to);
    const isDropped = batch.baseOffset >= (report.dropped?.from ?? Infinity) && batches.indexOf(batch) >= flushed;
    // A file that ends exactly after a batch shows no sign of missing unflushed batches.
    const isForgotten = batch.baseOffset >= logEndOffset && batches.indexOf(batch) >= flushed;
    must(isRefused || isDropped || isForgotten, `S3: batch ${batch.baseOffset} is lost without a report`);
  }
  if (report.dropped !== undefined) {
    const durableEnd = batches[flushed - 1]?.nextOffset ?? 0;
    must(report.dropped.from >= durableEnd, 'S3: no durable batch is removed');
  }
  return lost;
}

async function checkTimes({ batches }: DamageTemplate, log: PartitionLog, lost: readonly StoredBatch[]): Promise<void> {
  for (const { maxTimestampMs } of batches.filter((_, at) => at % 5 === 0)) {
    const wanted = batches.find((batch) => batch.maxTimestampMs >= maxTimestampMs && !lost.includes(batch));
    const found = await log.findByTime(maxTimestampMs);
    const answer = found.ok ? found.value?.baseOffset : undefined;
    must(answer === wanted?.baseOffset, `a lookup returns ${answer} instead of ${wanted?.baseOffset}`);
  }
}

/** Appends the next batch at an unused offset, and opens the log again. */
async function checkSecondStart(
  { batches, flushed }: DamageTemplate,
  log: PartitionLog,
  { disk, lost }: { readonly disk: MemoryDisk; readonly lost: readonly StoredBatch[] },
): Promise<void> {
  const durableEnd = batches[flushed - 1]?.nextOffset ?? 0;
  must(log.logEndOffset >= durableEnd, 'S3: offsets below the durable offset are not assigned again');
  const next = makeBatch({ at: log.logEndOffset, epoch: 9 });
  await log.append([next]);
  const { damaged } = log;
  await log.close();
  const again = await openDamaged(disk);
  if (again === 'refused') throw new Error('the second start fails');
  const { served } = await readPastDamage(again, 2);
  const wanted = [...batches.filter((batch) => !lost.includes(batch)), next].map(({ ownedBytes }) =>
    textOf(ownedBytes),
  );
  must(
    served.size === wanted.length && wanted.every((text) => served.has(text)),
    'the second start serves the same batches',
  );
  must(JSON.stringify(again.damaged) === JSON.stringify(damaged), 'the second start reports the same damage');
}

function must(condition: boolean, promise: string): void {
  if (!condition) throw new Error(promise);
}
