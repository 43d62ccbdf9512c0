/**
 * Planted bugs of partition logs. `breaks` matches the name of a test.
 */
import type { Mutant } from './mutant.ts';

const flippedBit = /no flipped bit of a log that was/;

interface Plan extends Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'> {
  /** Test file below `test/storage`, without `.test.ts`. */
  readonly by:
    | 'log/io-cost'
    | 'log/repair'
    | 'log/log'
    | 'log/damage'
    | 'log/power-failures'
    | 'log/verify'
    | 'log/regressions';
}

const plans: readonly Plan[] = [
  {
    id: 'X52',
    by: 'log/damage',
    bug: 'a scan treats the first damaged batch as the end of the log, at any position',
    file: 'src/storage/log/loader.ts',
    find: 'const written = headerChecksums.durable(known);',
    replace: 'const written = known;',
    breaks: flippedBit,
  },
  {
    id: 'X55',
    by: 'log/damage',
    bug: 'a log with an unreadable checkpoint is treated as a new log',
    file: 'src/storage/log/loader.ts',
    find: 'if (newest === undefined && first === undefined) return',
    replace: 'if (newest === undefined) return',
    breaks: /S8: a log with two damaged checkpoints/,
  },
  {
    id: 'LG02',
    by: 'log/power-failures',
    bug: 'truncated records can reappear after a power failure',
    file: 'src/storage/log/truncation.ts',
    find: 'await file.truncate(Math.min(active.position, await file.sizeBytes()));\n    await file.sync();',
    replace: 'await file.truncate(Math.min(active.position, await file.sizeBytes()));',
    breaks: /truncated records do not return/,
  },
  {
    id: 'LG03',
    by: 'log/power-failures',
    bug: 'a flush does not cover the batches',
    file: 'src/storage/log/writer.ts',
    find: "[folder.use(active.base, 'log', (file) => file.sync()), this.#headerChecksums.sync()]",
    replace: '[this.#headerChecksums.sync()]',
    breaks: /S1: flushed records survive/,
  },
  {
    id: 'LG04',
    by: 'log/power-failures',
    bug: 'a start treats the copied end of a log as durable before the copy is renamed',
    file: 'src/storage/log/loader.ts',
    find: 'await saveSideFiles(folder, tail, tail.takeHeaderChecksums());',
    replace: 'await saveSideFiles(folder, tail, tail.finishHeaderChecksums());',
    breaks: /a power failure while a start/,
  },
  {
    id: 'LG05',
    by: 'log/power-failures',
    bug: 'a start keeps the header checksum of a batch that was never written',
    file: 'src/storage/log/loader.ts',
    find: 'if (sizeBytes % headerChecksumBytes === 0 && table.from(build.active.sizeBytes) === undefined) return sizeBytes;',
    replace: 'if (sizeBytes % headerChecksumBytes === 0) return sizeBytes;',
    breaks: /the header checksum of a lost/,
  },
  {
    id: 'LG06',
    by: 'log/damage',
    bug: 'a read skips a batch without checking that its length is correct',
    file: 'src/storage/log/reader.ts',
    find: '} else if (!checksumMatches(ownedBytes, at)) {',
    replace: '} else if (sizeBytes < 0) {',
    breaks: /a damaged last offset hides no record/,
  },
  {
    id: 'LG-verify-start',
    by: 'log/verify',
    bug: 'verification accepts a log whose first segments are missing',
    file: 'src/storage/log/verify.ts',
    find: "this.#add({ type: 'missing-records', isDamage: true, file, range, what: 'the first segments are missing' });",
    replace: 'void [file, range];',
    breaks: /a log without its first segments/,
  },
  {
    id: 'LG-verify-race',
    by: 'log/verify',
    bug: 'verification reports segments as missing that a running broker has just deleted',
    file: 'src/storage/log/verify.ts',
    find: 'return now?.sequence !== newerCheckpoint(before)?.sequence;',
    replace: 'return now === undefined;',
    breaks: /a segment that a running broker/,
  },
  {
    id: 'LG-verify-epochs',
    by: 'log/verify',
    bug: 'verification does not compare the epoch history with the batches',
    file: 'src/storage/log/verify.ts',
    find: 'if (this.#checkpoint.sequence === 0 || this.#epochs.epochAt(baseOffset) === leaderEpoch) return;',
    replace: 'if (leaderEpoch >= 0) return;',
    breaks: /an epoch history that contradicts/,
  },
  {
    id: 'ST28',
    by: 'log/repair',
    bug: 'a damaged range is repaired with batches of another leader epoch',
    file: 'src/storage/log/repair.ts',
    find: "if (isLater) return { type: 'other-epoch', baseOffset, leaderEpoch };",
    replace: 'if (isLater && leaderEpoch < 0) return undefined;',
    breaks: /S14: is not repaired with batches/,
  },
  {
    id: 'ST32',
    by: 'log/repair',
    bug: 'a damaged log end is repaired with unrelated batches of another leader',
    file: 'src/storage/log/repair.ts',
    find: 'new RangeRepair(request, segments.epochs)',
    replace: 'new RangeRepair({ range, isEndUnknown: range.to === segments.active.end.offset }, segments.epochs)',
    breaks: /S14: at the log end is not repaired/,
  },
  {
    id: 'ST29',
    by: 'log/repair',
    bug: 'a repaired range counts as intact before it is verified',
    file: 'src/storage/log/repair.ts',
    find: 'const rangeRepair = new RangeRepair(request, segments.epochs);',
    replace:
      'const rangeRepair = new RangeRepair(request, segments.epochs);\n    segments.replaceSealed(segments.sealed[0] as SegmentSummary, []);',
    breaks: /S14/,
  },
  {
    id: 'ST30',
    by: 'log/repair',
    bug: 'batches are restored beyond a truncation that happened during the repair',
    file: 'src/storage/log/repair.ts',
    find: "if (!segments.damaged.includes(range)) return { type: 'changed' };\n      if (ownedBytes === undefined)",
    replace: 'if (ownedBytes === undefined)',
    breaks: /cut meanwhile|truncated meanwhile/,
  },
  {
    id: 'ST31',
    by: 'log/repair',
    bug: 'the header checksums of repaired batches are not rebuilt',
    file: 'src/storage/log/repair.ts',
    find: 'await this.#replaceHeaderChecksums(rangeRepair, segment);',
    replace:
      'if (rangeRepair.isFull && segment.sizeBytes < 0) await this.#replaceHeaderChecksums(rangeRepair, segment);',
    breaks: /S14/,
  },
  {
    id: 'LG30',
    by: 'log/damage',
    bug: 'a batch that continues the offsets is accepted with any epoch',
    file: 'src/storage/log/reader.ts',
    find: ' || fields.getInt32(at + position.leaderEpoch) !== epoch',
    replace: ' || epoch === undefined',
    breaks: flippedBit,
  },
  {
    id: 'LG33',
    by: 'log/damage',
    bug: 'damaged ranges are not merged, and a reader continues after the wrong one',
    file: 'src/storage/log/segments.ts',
    find: 'return ranges.toSorted((one, other) => one.segment - other.segment || one.position - other.position);',
    replace: 'return ranges;',
    breaks: /between two damaged batches/,
  },
  {
    id: 'LG35',
    by: 'log/io-cost',
    bug: 'an append that needs no flush waits for the flush',
    file: 'src/storage/log/writer.ts',
    find: 'isAwaitedDurable &&\n      flushes.isFree',
    replace: 'flushes.isFree',
    breaks: /appends that all wait for the disk/,
  },
  {
    id: 'LG36',
    by: 'log/repair',
    bug: 'a durable write counts as a flush of earlier writes',
    file: 'src/storage/segment/file-handles.ts',
    find: 'if (this.isDirty) {',
    replace: 'if (this.isDirty && position < 0) {',
    breaks: /the file must have no other unsynced writes|a log accepts appends while its last/,
  },
  {
    id: 'LG38',
    by: 'log/power-failures',
    bug: 'a start after an interrupted start leaves copied batches in the old segment file too',
    file: 'src/storage/log/loader.ts',
    find: 'if (fileBytes <= end.position) return;',
    replace: 'if (fileBytes >= 0) return;',
    breaks: /leaves each batch in one segment file only/,
  },
  {
    id: 'LG37',
    by: 'log/io-cost',
    bug: 'a queued durable write does not include batches that arrive while it waits',
    file: 'src/storage/log/writer.ts',
    find: 'flushes.isFree &&',
    replace: '',
    breaks: /logs on one disk share its flushes/,
  },
  {
    id: 'LG34',
    by: 'log/damage',
    bug: 'truncated batches are still reported as damaged',
    file: 'src/storage/log/loader.ts',
    find: 'checkpoint.damaged.filter(({ from }) => from < kept.active.end.offset)',
    replace: 'checkpoint.damaged',
    breaks: /damage in an unflushed last batch/,
  },
  {
    id: 'LG31',
    by: 'log/io-cost',
    bug: 'the first batch of a burst is written and flushed alone',
    file: 'src/storage/log/writer.ts',
    find: 'this.#startNextSoon();',
    replace: 'this.#startNext();',
    breaks: /appends of one turn are one write/,
  },
  {
    id: 'LG29',
    by: 'log/io-cost',
    bug: 'the file of header checksums is written with every flush',
    file: 'src/storage/log/writer.ts',
    find: 'if (isFar || this.#headerChecksums.dueInMs === 0)',
    replace: 'if (isFar || this.#headerChecksums.dueInMs >= 0)',
    breaks: /a flushed append is one write and one sync/,
  },
  {
    id: 'LG39',
    by: 'log/regressions',
    bug: 'each call of roll waits in its own barrier',
    file: 'src/storage/log/log.ts',
    find: 'if (this.#pendingRoll !== undefined) return',
    replace: 'if (this.#pendingRoll === null) return',
    breaks: /share one pending roll/,
  },
  {
    id: 'LG40',
    by: 'log/regressions',
    bug: 'timestamps can start a new segment for each small batch',
    file: 'src/storage/log/settings.ts',
    find: 'segment.sizeBytes < smallSegmentBytes',
    replace: 'segment.sizeBytes < 0',
    breaks: /more than 256 small segments/,
  },
];

export const logMutants: readonly Mutant[] = plans.map(({ by, ...plan }) => ({
  ...plan,
  tests: [`test/storage/${by}.test.ts`],
}));
