/**
 * Events that a campaign with partition logs must reach. A campaign without these events would not test them.
 */
import type { FaultError } from '../../../src/base/assert.ts';
import { findDiskError } from '../../../src/ports/disk.ts';
import type { OpenReport } from '../../../src/storage/log/settings.ts';
import type { LastEnd } from './expected-log.ts';

export const logCoverageCounters = [
  'log: opened, new',
  'log: opened, closed',
  'log: opened, failed',
  'log: opened, crashed',
  'log: opened, lost power',
  'log: start interrupted',
  'log: start scanned nothing',
  'log: start lost unflushed batches',
  'log: start kept unflushed batches',
  'log: start truncated the tail',
  'log: start rebuilt an index',
  'log: start rebuilt the checkpoint copy',
  'log: start rebuilt the checkpoint',
  'log: start finished a truncation',
  'log: start found a truncation that had not begun',
  'log: start found damage',
  'log: start found a damaged tail',
  'log: appended',
  'log: left a gap',
  'log: opened an epoch',
  'log: flushed',
  'log: rolled by its owner',
  'log: rolled by itself',
  'log: truncated',
  'log: truncated across segments',
  'log: truncated while it was read',
  'log: truncated below its start',
  'log: segments deleted by retention',
  'log: local start moved',
  'log: partition start moved',
  'log: settings changed',
  'log: freed disk space',
  'log: closed',
  'log: removed',
  'log: start found it removed',
  'log: producers kept',
  'log: producers found',
  'log: reset to a higher offset',
  'log: start finished a reset',
  'log: read',
  'log: read to its budget',
  'log: read nothing',
  'log: read out of range',
  'log: read while it had failed',
  'log: read found damage',
  'log: looked up a time',
  'log: found a time',
  'log: failed on a write',
  'log: failed on a sync',
  'log: failed on a full disk',
  'log: bit flipped in a log file',
  'log: bit flipped in a stamps file',
  'log: bit flipped in a checkpoint',
  'log: bit flipped in an index',
] as const;
export type LogCoverageCounter = (typeof logCoverageCounters)[number];

export function countersOfStart(report: OpenReport, lastEnd: LastEnd): readonly LogCoverageCounter[] {
  const seen: LogCoverageCounter[] = [`log: opened, ${lastEnd}`];
  if (report.scannedBytes === 0 && lastEnd === 'closed') seen.push('log: start scanned nothing');
  if (report.dropped !== undefined) seen.push('log: start truncated the tail');
  if (report.rebuilt.includes('index')) seen.push('log: start rebuilt an index');
  if (report.rebuilt.includes('checkpoint-copy')) seen.push('log: start rebuilt the checkpoint copy');
  if (report.rebuilt.includes('checkpoint')) seen.push('log: start rebuilt the checkpoint');
  if (report.damaged.length > 0) seen.push('log: start found damage');
  return seen;
}

export function counterOfFlip(path: string): LogCoverageCounter | undefined {
  if (path.endsWith('.log')) return 'log: bit flipped in a log file';
  if (path.endsWith('.stamps')) return 'log: bit flipped in a stamps file';
  if (/checkpoint(\.copy)?$/.test(path)) return 'log: bit flipped in a checkpoint';
  return path.endsWith('index') ? 'log: bit flipped in an index' : undefined;
}

export function counterOfFailure(fault: FaultError): LogCoverageCounter | undefined {
  const error = findDiskError(fault);
  if (error?.problem === 'full') return 'log: failed on a full disk';
  if (error?.facts['operation'] === 'sync') return 'log: failed on a sync';
  return error?.facts['operation'] === 'write' ? 'log: failed on a write' : undefined;
}
