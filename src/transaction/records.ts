/**
 * The state of a transactional producer, and the records that store it in the internal topic `__transactions`. The
 * records have the formats odradek.internal.v1.TransactionLogKey and TransactionLogValue. Each record describes one
 * producer completely, so the topic can be compacted.
 */
import type { GroupId, ProducerId, TopicIdPartition } from '../base/ids.ts';

export const transactionLimits = {
  /**
   * Maximum estimated memory for the state of all producers of one coordinator. One broker can run all twelve
   * coordinators, so twelve times this size must fit into the broker's heap.
   */
  stateBytesMax: 24 * 1024 * 1024,
  /**
   * At this size, the coordinator rejects new transactional ids. The rest of `stateBytesMax` is a reserve for the
   * transactions of existing producers.
   */
  newStateBytesMax: 20 * 1024 * 1024,
  transactionalIdsMax: 100_000,
  /** Maximum number of partitions and groups in one transaction. */
  participantsMax: 10_000,
  /**
   * Maximum number of groups in one transaction. All group names must fit into one record, and a name can have up to
   * 1 KB.
   */
  groupsMax: 1_000,
  transactionalIdLengthMax: 1_024,
  /** Maximum transaction timeout. Kafka's default maximum is 15 minutes, but Flink's default timeout is one hour. */
  timeoutMsMax: 3_600_000,
  /** If a producer has no transaction for this long, the coordinator deletes its state. */
  idleMsMax: 7 * 24 * 3_600_000,
  /** Replaces `idleMsMax` while the producers use more than three quarters of `newStateBytesMax`. */
  crowdedIdleMsMax: 3_600_000,
  answersWaitingMax: 20_000,
} as const;

export type TransactionLimits = { readonly [Name in keyof typeof transactionLimits]: number };

/**
 * The phases of a transaction, with the same names as in Kafka. In the phases `prepare-commit` and `prepare-abort`, the
 * outcome is decided, but some partitions may not have their markers yet.
 */
export type TransactionPhase =
  | 'empty'
  | 'ongoing'
  | 'prepare-commit'
  | 'prepare-abort'
  | 'complete-commit'
  | 'complete-abort';

export interface TransactionalProducer {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /**
   * Previous epoch of the producer. It is set only if the producer itself requested the current epoch. The coordinator
   * uses the previous epoch to detect a repeated request.
   */
  readonly replacedEpoch: number | undefined;
  readonly timeoutMs: number;
  /** Id of the latest transaction. The id increases with each transaction of the producer. */
  readonly transaction: number;
  readonly phase: TransactionPhase;
  /** Partitions of the latest transaction, even if this transaction has ended. */
  readonly partitions: readonly TopicIdPartition[];
  readonly groups: readonly GroupId[];
  /** Wall-clock time at which the current transaction started; undefined if there is none. */
  readonly startedMs: number | undefined;
  readonly changedMs: number;
  /** Number of the latest Transact request; undefined if the producer uses the Kafka protocol. */
  readonly requestNumber?: number | undefined;
}

export interface TransactionRecord {
  readonly type: 'producer';
  readonly transactionalId: string;
  /** State of the producer; undefined if the record deletes the producer. */
  readonly value: TransactionalProducer | undefined;
}

/** A coordinator writes this record to verify that it still leads the partition. */
export interface TransactionNoOp {
  readonly type: 'no-op';
}

export type TransactionLogEntry = TransactionRecord | TransactionNoOp;
