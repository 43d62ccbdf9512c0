/**
 * Planted bugs of compaction. Some of the planted bugs lost records in other systems. `breaks` matches the name of a
 * test.
 */
import type { Mutant } from './mutant.ts';

const histories =
  /S15: a power failure at any step|a power failure after any step|a checkpoint never refers to compacted/;

interface Plan extends Omit<Mutant, 'tests' | 'scenario'> {
  readonly by: 'compaction/compaction' | 'compaction/power-failures' | 'log/segment-copy';
}

const plans: readonly Plan[] = [
  {
    id: 'CL01',
    by: 'compaction/compaction',
    bug: 'a record is removed because of a later record that is uncommitted and may be truncated',
    file: 'src/storage/compaction/plan.ts',
    find: 'return next > below || ',
    replace: 'return ',
    breaks: /a record is removed only if its newer/,
  },
  {
    id: 'CL02',
    by: 'compaction/compaction',
    bug: 'a tombstone is removed as soon as it is the last record of its key',
    file: 'src/storage/compaction/batch-filter.ts',
    find: 'if (offset < tombstonesBelow) return false;',
    replace: 'if (offset >= tombstonesBelow) return false;',
    breaks: /a tombstone is kept for its retention/,
  },
  {
    id: 'CL03',
    by: 'compaction/compaction',
    bug: 'a tombstone is removed although a replica may not have it, and that replica restores the deleted record',
    file: 'src/storage/compaction/plan.ts',
    find: 'log.isHeldByAll ? shown : offset(0)',
    replace: 'shown',
    breaks: /a tombstone is kept for its retention/,
  },
  {
    id: 'CL04',
    by: 'compaction/compaction',
    bug: 'the last record of a key is removed too',
    file: 'src/storage/compaction/batch-filter.ts',
    find: 'if (latest(record) > offset) return false;',
    replace: 'if (latest(record) >= offset) return false;',
    breaks: /the last record of each key keeps/,
  },
  {
    id: 'CL05',
    by: 'compaction/compaction',
    bug: 'the sequence numbers of producers are removed together with their records',
    file: 'src/storage/compaction/batch-filter.ts',
    find: 'const isRemembered = filter.remembered.has(header.baseOffset);',
    replace: 'const isRemembered = filter.remembered.has(-1);',
    breaks: /compaction keeps the producer/,
  },
  {
    id: 'CL06',
    by: 'compaction/compaction',
    bug: 'a pass that ran out of memory for keys counts as a pass over the whole log',
    file: 'src/storage/compaction/compaction.ts',
    find: "if (stored === 'some') end = offset(",
    replace: "if (stored === 'some') end = upTo; else if (header.baseOffset < 0) end = offset(",
    breaks: /a compaction pass with a full/,
  },
  {
    id: 'CL07',
    by: 'compaction/compaction',
    bug: 'a log that is truncated during a pass loses the remaining records of some keys',
    file: 'src/storage/compaction/compaction.ts',
    find: 'if (!segmentsExist || !isWhole || generation() !== startGeneration) return false;',
    replace: 'if (!segmentsExist || !isWhole) return false;',
    breaks: /a log that is truncated during/,
  },
  {
    id: 'CL08',
    by: 'compaction/compaction',
    bug: 'a placeholder batch covers several epochs, so replicas cannot find where their logs diverge',
    file: 'src/storage/compaction/batch-filter.ts',
    find: 'run.leaderEpoch === place.leaderEpoch &&',
    replace: 'run.leaderEpoch <= place.leaderEpoch &&',
    breaks: /S16: a placeholder batch ends/,
  },
  {
    id: 'CL09',
    by: 'compaction/compaction',
    bug: 'a fetch from within a placeholder batch starts before the requested offset',
    file: 'src/storage/log/reader.ts',
    find: 'if (first.baseOffset < from && isPlaceholder(first))',
    replace: 'if (first.baseOffset < 0 && isPlaceholder(first))',
    breaks: /a placeholder batch can be read/,
  },
  {
    id: 'CL10',
    by: 'compaction/power-failures',
    bug: 'compacted files get their names before a checkpoint contains them',
    file: 'src/storage/compaction/segment-swap.ts',
    find: 'await folder.saveCheckpoint(begun);\n',
    replace: '',
    breaks: histories,
  },
  {
    id: 'CL11',
    by: 'compaction/power-failures',
    bug: 'compacted batches replace the old ones before they are durable',
    file: 'src/storage/compaction/segment-swap.ts',
    find: 'await Promise.all([this.#log.file.sync(), this.#headerChecksums.file.sync()]);',
    replace: '',
    breaks: histories,
  },
  {
    id: 'CL12',
    by: 'compaction/power-failures',
    bug: 'a start does not finish an interrupted segment swap',
    file: 'src/storage/compaction/segment-swap.ts',
    find: 'if (isBegun) await renameSwappedFiles(folder, found.swapping);',
    replace: '',
    breaks: histories,
  },
  {
    id: 'CL13',
    by: 'compaction/power-failures',
    bug: 'the names of compacted files are not durable when the checkpoint refers to them',
    file: 'src/storage/compaction/segment-swap.ts',
    find: `await folder.disk.syncFolder(folder.path);
  const swapping`,
    replace: 'const swapping',
    breaks: histories,
  },
  {
    id: 'CL14',
    by: 'log/segment-copy',
    bug: 'only the damaged range is copied from another compacted log, so tombstones between both logs are missing',
    file: 'src/storage/log/repair.ts',
    find: 'const behind = Math.max(range.to, compactedEndOffset(segments.compactionPasses));',
    replace: 'const behind = range.to;',
    breaks: /S14: a damaged log is restored from a replica/,
  },
  {
    id: 'CL15',
    by: 'log/segment-copy',
    bug: 'a damaged log is repaired with records of a diverged log',
    file: 'src/storage/log/repair.ts',
    find: 'const at = this.#firstDifference(theirs, last);',
    replace: 'const at = undefined as Offset | undefined;',
    breaks: /a diverged replica repairs nothing/,
  },
  {
    id: 'CL16',
    by: 'compaction/compaction',
    bug: 'after a truncation, compaction removes committed records at the offsets of earlier aborted records',
    file: 'src/storage/compaction/compaction.ts',
    find: 'const { from, generation: startGeneration } = plan;',
    replace: 'const { from } = plan; const startGeneration = generation();',
    breaks: /a compaction pass does not start if the log was truncated/,
  },
];

export const cleaningMutants: readonly Mutant[] = plans.map(({ by, ...plan }) => ({
  ...plan,
  tests: [`test/storage/${by}.test.ts`],
}));
