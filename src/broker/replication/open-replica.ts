/**
 * Opens the log of a replica, and finds out what the partition core must know: the producer state, and whether records
 * may be lost or damaged.
 */
import { FaultError } from '../../base/assert.ts';
import type { DirectoryId } from '../../base/ids.ts';
import type { LogIndex, Offset } from '../../base/positions.ts';
import { ReadBuffer } from '../../base/read-buffer.ts';
import { ok, type Result } from '../../base/result.ts';
import { assignedBatch } from '../../partition/batch.ts';
import type { OpenedLog, PartitionLimits, ReopenedLog } from '../../partition/options.ts';
import { decodeProducers, ProducerSequences, type ProducerTable } from '../../partition/producer-state.ts';
import type { Timer } from '../../ports/clock.ts';
import { findDiskError } from '../../ports/disk.ts';
import { splitBatches } from '../../record/decompress.ts';
import { PartitionLog, type PartitionLogOptions } from '../../storage/log/log.ts';
import { isOutOfSpace, type OpenProblem } from '../../storage/log/settings.ts';
import { unflushedMarkerExists } from './unflushed-marker.ts';

/** State of a log that was closed because of a full disk. The broker needs this state to open the log again. */
export interface ReopenState {
  readonly reopened: ReopenedLog;
  /** All records below this offset were written to the log file. */
  readonly written: Offset;
  readonly highWatermark: Offset;
}

export interface ReplicaOptions {
  readonly directory: DirectoryId;
  readonly placedAt: LogIndex;
  readonly limits: PartitionLimits;
  readonly checkpointedHighWatermark: Offset;
  /**
   * True if the disk contains all writes of the previous broker process, including the writes that were not flushed.
   */
  readonly areUnflushedWritesKept: boolean;
  /** The state that the log had before it was closed. It is undefined if this process has never opened the log. */
  readonly reopenState: ReopenState | undefined;
}

export interface OpenedReplica {
  readonly log: PartitionLog;
  readonly openedLog: OpenedLog;
  readonly hasUnflushedMarker: boolean;
}

export async function openReplica(
  options: ReplicaOptions,
  logOptions: PartitionLogOptions,
): Promise<Result<OpenedReplica, OpenProblem>> {
  const log = await PartitionLog.open(logOptions);
  if (!log.ok) return log;
  const { directory, placedAt, limits, areUnflushedWritesKept, reopenState } = options;
  const knownHighWatermark = reopenState?.highWatermark ?? options.checkpointedHighWatermark;
  const { report, position, localLogStartOffset, logStartOffset, logEndOffset, epochs } = log.value;
  const producers = await replayProducers(log.value, limits).catch(async (cause: unknown) => {
    await log.value.close();
    throw cause;
  });
  const isNew = report.wasCreated && knownHighWatermark === 0;
  const hasUnflushedMarker = await unflushedMarkerExists(logOptions.on.disk, logOptions.path);
  // A marker file shows that the broker has acknowledged unflushed records. Earlier releases did not create this file,
  // so the function also checks the current flush setting of the log.
  const wasFlushed = logOptions.settings?.flush.type === 'each-append' && !hasUnflushedMarker;
  const lostUnflushed = !areUnflushedWritesKept && !isNew && !wasFlushed;
  const opened: OpenedLog = {
    directory,
    placedAt,
    generation: position.generation,
    localLogStartOffset,
    logStartOffset: logStartOffset,
    logEndOffset: logEndOffset,
    epochs,
    producers,
    highWatermark: knownHighWatermark,
    // In a reopened log, only missing records below the offset `written` count as lost. Later records were never
    // acknowledged.
    mayHaveLostRecords:
      report.lostStart !== undefined ||
      (reopenState === undefined ? lostUnflushed : logEndOffset < reopenState.written),
    hadTornEnd: reopenState === undefined && report.dropped !== undefined,
    // The replay of the producer state can find damage, so the log must be replayed before this check.
    isDamaged: log.value.damaged.length > 0,
  };
  return ok({ log: log.value, openedLog: opened, hasUnflushedMarker });
}

const replayBytes = 1024 * 1024;

/** Rebuilds the producer state from its last snapshot and from the batches after this snapshot (I3). */
export async function replayProducers(log: PartitionLog, limits: PartitionLimits): Promise<ProducerTable> {
  const saved = await log.findProducerSnapshot();
  const table = saved === undefined ? undefined : decodeProducers(saved.ownedBytes);
  const sequences = new ProducerSequences(limits, table);
  let from = table === undefined || saved === undefined ? log.localLogStartOffset : saved.offset;
  if (from < log.localLogStartOffset) from = log.localLogStartOffset;
  const into = new ReadBuffer();
  for (;;) {
    const read = await log.read({ from, bytesMax: replayBytes, check: 'whole', into });
    if (!read.ok) {
      // The replay skips damaged batches, because a damaged replica does not take part in replication.
      // After the repair, the broker replays the log again.
      if (read.problem.type !== 'damaged') return sequences.snapshot();
      from = read.problem.range.to;
      continue;
    }
    const { ownedBytes, nextOffset } = read.value;
    if (ownedBytes.length === 0) return sequences.snapshot();
    for (const bytes of splitBatches(ownedBytes)) {
      const batch = assignedBatch(bytes);
      if (batch.baseOffset >= from) sequences.replay(batch);
    }
    from = nextOffset;
  }
}

/**
 * A log that was closed for one of these reasons has lost no data, and the broker tries to open the log again. The
 * delay is longer after a read error than after a disk-full error, because more reads can make a disk problem worse.
 */
export const logCloseReasons = {
  full: {
    retryMs: 1000,
    closed: 'the disk is full: a log is closed until there is free space',
    reopened: 'reopened a log: the disk has free space again',
  },
  unreadable: {
    retryMs: 10_000,
    closed: 'could not read a log: the log stays closed until it is readable again',
    reopened: 'reopened a log: the log is readable again',
  },
} as const;

type LogCloseReason = keyof typeof logCloseReasons;

/**
 * Returns the reason for closing a log after a failure, or undefined if the contents of the disk are now unknown. With
 * unknown contents, the broker has to stop.
 */
export function logCloseReason(cause: unknown): LogCloseReason | undefined {
  if (isOutOfSpace(cause)) return 'full';
  const error = findDiskError(cause);
  return error?.problem === 'io' && error.facts['operation'] === 'read' ? 'unreadable' : undefined;
}

export interface ClosedLog {
  readonly reason: LogCloseReason;
  readonly reopenState: ReopenState | undefined;
  readonly timer: Timer;
  isWaiting: boolean;
}

/** Ignores the failure of a log operation, because the log also reports the failure to its driver. */
export function ignoreLogFault(cause: unknown): undefined {
  if (!(cause instanceof FaultError)) throw cause;
}
