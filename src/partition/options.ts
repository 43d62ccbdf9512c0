/** The options of a replica: its broker, its limits, and the state of the opened log. */
import { assert } from '../base/assert.ts';
import type { BrokerEpoch, LeaderEpoch, LogIndex, Offset } from '../base/positions.ts';
import type { EpochStart } from '../base/epoch-history.ts';
import type { BrokerId, DirectoryId } from '../base/ids.ts';
import type { ProducerTable } from './producer-state.ts';

export interface PartitionLimits {
  /** Maximum size of a push. A push with a single batch may be larger. */
  readonly pushBytesMax: number;
  /** Maximum number of bytes that the leader has sent but the follower has not written yet. */
  readonly followerWindowBytes: number;
  /**
   * If the follower does not reply within this time, the leader sends its high watermark and its log start offset
   * again.
   */
  readonly progressTimeoutMs: number;
  readonly attachRetryMs: number;
  readonly replicaLagMsMax: number;
  /**
   * The leader removes a follower from the in-sync replicas when the follower has been unreachable for this time. Until
   * then, every produce request waits for this follower. The time is therefore shorter than `replicaLagMsMax`.
   */
  readonly unreachableMsMax: number;
  readonly inSyncRetryMs: number;
  /**
   * After an unclean election, the new leader waits at most this long for the log end offsets of the other replicas.
   */
  readonly recoveryWaitMs: number;
  /**
   * Maximum number of produce requests that wait for an acknowledgement. At most half of these requests can belong to
   * one client.
   */
  readonly producesWaitingMax: number;
  readonly fetchesWaitingMax: number;
  readonly deletesWaitingMax: number;
  /** The leader rejects produce requests while more than this number of bytes is waiting to be written to the log. */
  readonly unwrittenBytesMax: number;
  /**
   * When the producer table has this number of producers, a new producer evicts a producer that has been idle for a
   * long time.
   */
  readonly producersMax: number;
  /**
   * Maximum number of aborted transactions that a replica stores in memory. Each takes 32 bytes. The replica finds
   * earlier aborted transactions in the log.
   */
  readonly abortedTransactionsMax: number;
  /** Number of recent batches that the producer table keeps for each producer, to detect retries. */
  readonly producerWindow: number;
}

const mebibyte = 1024 * 1024;

export const defaultPartitionLimits: PartitionLimits = {
  pushBytesMax: 512 * 1024,
  followerWindowBytes: 4 * mebibyte,
  progressTimeoutMs: 500,
  attachRetryMs: 500,
  replicaLagMsMax: 10_000,
  unreachableMsMax: 1_000,
  inSyncRetryMs: 500,
  recoveryWaitMs: 5000,
  producesWaitingMax: 8192,
  // This limit equals the default of `limits.calls_open`. Each waiting fetch keeps a call open. With default settings,
  // the node therefore refuses new calls before a partition can exceed this limit.
  fetchesWaitingMax: 16_384,
  deletesWaitingMax: 64,
  unwrittenBytesMax: 32 * mebibyte,
  producersMax: 10_000,
  abortedTransactionsMax: 10_000,
  producerWindow: 5,
};

/** State of a log directly after the broker has opened it. All records of the log are durable. */
export interface OpenedLog {
  readonly directory: DirectoryId;
  readonly placedAt: LogIndex;
  readonly generation: number;
  readonly localLogStartOffset: Offset;
  readonly logStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly epochs: readonly EpochStart[];
  readonly producers: ProducerTable;
  /** The stored high watermark may lie beyond the end of a log that lost records. */
  readonly highWatermark: Offset;
  /** True if the log lost records that may have been acknowledged. */
  readonly mayHaveLostRecords: boolean;
  /**
   * True if the log ended with an incomplete write. The records of this write were almost certainly not acknowledged.
   */
  readonly hadTornEnd: boolean;
  readonly isDamaged: boolean;
}

/**
 * The log may lack committed records. The records below the offset `upTo` were certainly committed, and later records
 * may have been committed as well. The replica must not lead while another replica may have the missing records.
 */
export interface PossibleLoss {
  readonly upTo: Offset;
  /** True if the only possible loss is an interrupted write. */
  readonly isUnlikely: boolean;
  /** True if the replica has left the in-sync replicas since the loss. */
  readonly leftInSync: boolean;
}

export interface ReopenedLog {
  /**
   * Leader epoch in which this replica must not lead again. This log may have lost records when its writes failed, and
   * other replicas may still have these records.
   */
  readonly lastLedEpoch: LeaderEpoch | undefined;
  /**
   * Id of the last replication session before the failure. The replica must continue with higher ids, because leaders
   * ignore sessions with the same or a lower id.
   */
  readonly session: number;
  /**
   * Reopening the log does not clear a possible loss. The field stays set until another leader has restored the
   * replica.
   */
  readonly possibleLoss: PossibleLoss | undefined;
}

export interface PartitionOptions {
  readonly brokerId: BrokerId;
  /** The core ignores metadata from before this registration. */
  readonly brokerEpoch: BrokerEpoch;
  /** State of the previous core, if the log failed and the driver opened it again in the same broker registration. */
  readonly reopened: ReopenedLog | undefined;
  readonly limits: PartitionLimits;
  readonly log: OpenedLog;
  readonly nowMs: number;
}

export function assertOptions({ limits, log }: PartitionOptions): void {
  for (const [name, value] of Object.entries(limits))
    assert(Number.isSafeInteger(value) && value >= 1, 'a limit must be a positive integer', { name, value });
  assert(log.localLogStartOffset <= log.logEndOffset, 'a log must not end before its start', () => ({ ...log }));
}
