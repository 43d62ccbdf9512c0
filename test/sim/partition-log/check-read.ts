/**
 * Checks the result of one read or lookup against the expected log. Other operations can run during the read, so the
 * check uses the expected state at the start and at the end of the read.
 */
import { assert } from '../../../src/base/assert.ts';
import { offset, type LeaderEpoch, type Offset } from '../../../src/base/positions.ts';
import type { Result } from '../../../src/base/result.ts';
import { frameBatch } from '../../../src/record/frame.ts';
import { BatchHeader, batchHeaderBytes } from '../../../src/record/header.ts';
import type { ReadProblem } from '../../../src/storage/log/settings.ts';
import type { ReadBatches, ReadRequest } from '../../../src/storage/log/reader.ts';
import type { TimedBatch, PartitionLog } from '../../../src/storage/log/log.ts';
import { storedBatchBytesMax, type StoredBatch } from '../../../src/storage/segment/batch.ts';
import type { ExpectedLog } from './expected-log.ts';

/** Expected state at the start of a read. */
export interface ReadStart {
  readonly batches: readonly StoredBatch[];
  /** The log must serve all batches below this offset. */
  readonly readable: Offset;
}

/** A failed log still serves its durable batches. A healthy log serves all written batches. */
export function readStart(expected: ExpectedLog, log: PartitionLog): ReadStart {
  const { written, durable } = log.position;
  return { batches: [...expected.batches], readable: log.failure === undefined ? written : durable };
}

/** Returns the offset of the next read. If the read reported a damaged range, the next read starts after this range. */
export function checkRead(
  { expected, log, start }: { expected: ExpectedLog; log: PartitionLog; start: ReadStart },
  request: ReadRequest,
  answer: Result<ReadBatches, ReadProblem>,
): Offset {
  const { from, bytesMax, below = Infinity, check } = request;
  const owed = owedFrom(expected, start, { from, below });
  const facts = () => ({ from, bytesMax, below, check, owed: owed?.baseOffset, readable: start.readable });
  if (!answer.ok) return checkRefusal({ expected, log }, from, { owed, problem: answer.problem });
  const { ownedBytes, nextOffset } = answer.value;
  const first = expected.batches.findIndex((batch) => batch.nextOffset > from);
  let bytesLeft = ownedBytes;
  let last: StoredBatch | undefined;
  for (let at = first; bytesLeft.length > 0; at += 1) {
    const wanted = expected.batches[at];
    const isSame =
      wanted !== undefined && Buffer.compare(wanted.ownedBytes, bytesLeft.subarray(0, wanted.ownedBytes.length)) === 0;
    // The reader validates the batches, and reads invalid batches again with validation by the log.
    if (!isSame && expected.isDamaged && check === 'stamps' && isNoticed(bytesLeft)) return nextOffset;
    assert(isSame, 'S2, S4: the log serves exactly the appended batches', () => ({
      ...facts(),
      wanted: wanted?.baseOffset,
      served: bytesLeft.length >= batchHeaderBytes ? new BatchHeader(bytesLeft).baseOffset : undefined,
    }));
    assert(wanted.nextOffset <= below, 'a read returns no batch after its end offset', facts);
    const isWithin = last === undefined || ownedBytes.length <= bytesMax;
    assert(isWithin, 'a read respects its byte limit', () => ({ ...facts(), bytes: ownedBytes.length }));
    bytesLeft = bytesLeft.subarray(wanted.ownedBytes.length);
    last = wanted;
  }
  assert(last !== undefined || owed === undefined, 'S1: written batches can be read', facts);
  assert(nextOffset === (last?.nextOffset ?? from), 'the next read starts at the end of the last one', facts);
  return nextOffset;
}

/** The frame and the checksum of a batch show flipped bits. */
function isNoticed(borrowedBytes: Uint8Array): boolean {
  const framed = frameBatch(borrowedBytes, 0, storedBatchBytesMax);
  return !framed.ok || !framed.value.checksumMatches();
}

function checkRefusal(
  { expected, log }: { expected: ExpectedLog; log: PartitionLog },
  from: Offset,
  { owed, problem }: { owed: StoredBatch | undefined; problem: ReadProblem },
): Offset {
  const facts = () => ({ from, problem, owed: owed?.baseOffset, localStart: log.localLogStartOffset });
  if (problem.type === 'damaged') {
    const { range } = problem;
    assert(expected.isDamaged, 'S3: an intact batch is not reported as damaged', facts);
    assert(range.from <= from && from < range.to, 'S3: a damaged range contains the requested offset', facts);
    assert(
      log.damaged.some((known) => known.from <= from && from < known.to),
      'S3: damage is reported',
      facts,
    );
    return range.to;
  }
  assert(owed === undefined || from < log.localLogStartOffset, 'S1: written batches can be read', facts);
  return from;
}

/** Returns the batch that the read must return first, or undefined if no batch is required. */
function owedFrom(
  expected: ExpectedLog,
  start: ReadStart,
  { from, below }: { readonly from: Offset; readonly below: number },
): StoredBatch | undefined {
  const first = start.batches.find(({ nextOffset }) => nextOffset > from);
  // A truncation may remove a whole damaged range.
  if (expected.isDamaged && expected.truncatedEnd < Infinity) return undefined;
  if (first === undefined || first.nextOffset > Math.min(start.readable, below, expected.truncatedEnd))
    return undefined;
  return expected.batches.includes(first) ? first : undefined;
}

/** Returns the oldest batch that matches and that the log may know. The lookup must not skip an earlier match. */
export function checkTimestampLookup(
  { expected, log, start }: { expected: ExpectedLog; log: PartitionLog; start: ReadStart },
  timestampMs: number,
  answer: Result<TimedBatch | undefined, ReadProblem>,
): void {
  const owed = start.batches.find(
    (batch) =>
      batch.maxTimestampMs >= timestampMs &&
      batch.baseOffset >= log.localLogStartOffset &&
      batch.nextOffset <= Math.min(start.readable, expected.truncatedEnd) &&
      expected.batches.includes(batch),
  );
  const facts = () => ({ timestampMs, answer, owed: owed?.baseOffset });
  if (!answer.ok) {
    // A truncation or a deletion ran during the lookup.
    assert(
      owed === undefined || answer.problem.type === 'offset-out-of-range',
      'a lookup finds an existing batch',
      facts,
    );
    return;
  }
  const found = answer.value;
  if (found !== undefined) {
    // Another batch may have had this offset when the lookup started.
    const isTrue = [...start.batches, ...expected.batches].some(
      ({ baseOffset, maxTimestampMs }) =>
        baseOffset === found.baseOffset && maxTimestampMs === found.maxTimestampMs && maxTimestampMs >= timestampMs,
    );
    assert(isTrue, 'S2: a lookup finds an appended batch that is new enough', facts);
  }
  if (expected.isDamaged || owed === undefined) return;
  assert(found !== undefined && found.baseOffset <= owed.baseOffset, 'a lookup skips no batch', facts);
}

/** Compares the leader epochs with the remaining batches. */
export function checkEpochEnd(
  { expected, log }: { expected: ExpectedLog; log: PartitionLog },
  asked: LeaderEpoch,
): void {
  const held = expected.batches.filter(({ baseOffset }) => baseOffset >= log.localLogStartOffset);
  const first = held[0];
  if (first === undefined || asked < first.leaderEpoch || expected.isDamaged || expected.truncatedEnd < Infinity)
    return;
  const epoch = held.findLast(({ leaderEpoch }) => leaderEpoch <= asked)?.leaderEpoch;
  const end = held.find(({ leaderEpoch }) => leaderEpoch > asked)?.baseOffset ?? log.logEndOffset;
  const found = log.endOfEpoch(asked);
  assert(found?.epoch === epoch && found?.end === offset(end), 'an epoch ends where the next one starts', () => ({
    asked,
    found,
    epoch,
    end,
  }));
}
