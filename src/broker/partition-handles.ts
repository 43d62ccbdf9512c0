/**
 * The interface between the gRPC services and the partitions of this broker. The caller must validate each request and
 * the checksums of its batches. A request throws an error only if the broker has failed.
 */
import type { LeaderEpoch, Offset } from '../base/positions.ts';
import type { ReadBuffer } from '../base/read-buffer.ts';
import type {
  Acks,
  DeleteProblem,
  EpochProblem,
  FetchProblem,
  FetchReadyEffect,
  LimitReached,
  NotLeader,
  ProduceProblem,
  UnknownReason,
} from '../partition/events.ts';
import type { ProducerState } from '../partition/producer-state.ts';
import type { OpenTransaction } from '../partition/transactions.ts';
import type { ProducerId, TopicIdPartition } from '../base/ids.ts';
import type { IsolationLevel, AbortedTransaction } from '../base/transactions.ts';

/** `deadlineMs` is a time on the monotonic clock. */
interface RequestTerms {
  /** This field is undefined if the client did not send an epoch. */
  readonly leaderEpoch: LeaderEpoch | undefined;
  readonly deadlineMs: number;
}

export type PartitionUnavailable =
  | { readonly type: 'not-hosted' }
  | { readonly type: 'opening' }
  /** The log is closed until the disk has free space. */
  | { readonly type: 'disk-full' }
  | { readonly type: 'no-such-partition' };

export interface ProduceArguments extends RequestTerms {
  readonly acks: Acks;
  /** The caller must not change the bytes of the batches after the call. */
  readonly ownedBatch: Uint8Array;
  /** Connection on which the client sent the batch; undefined if the broker itself writes the batch. */
  readonly client?: string | undefined;
  /**
   * The caller leaves this field undefined in its first attempt to write the batch. If the partition rejects this
   * attempt with the problem `unverified-transaction`, the caller asks the transaction coordinator whether the
   * transaction is open. The caller then repeats the request, and copies `verification` from the problem into this
   * field.
   */
  readonly verification?: number | undefined;
  /** If true, a batch without `verification` is rejected even if its transaction is already open in the partition. */
  readonly isOwnerUnverified?: boolean | undefined;
  /**
   * If true, the broker accepts the batch even when the disk is full. Only transaction markers and the records of the
   * transaction coordinator use this field. Transactions must be able to end on a full disk, because retention cannot
   * delete the records of an open transaction.
   */
  readonly usesDiskReserve?: boolean | undefined;
  /** For a transaction marker: the marker must end the transaction that starts at this offset. */
  readonly transactionStart?: Offset | undefined;
  /** If this field is set, the leader writes the batch only if the log end offset equals this value. */
  readonly expectedEndOffset?: Offset | undefined;
}

export type ProduceOutcome =
  /** `baseOffset` is undefined with acks=none, because the response does not wait for the append. */
  | { readonly type: 'done'; readonly baseOffset: Offset | undefined; readonly logStartOffset: Offset }
  | { readonly type: 'refused'; readonly problem: ProduceProblem | { readonly type: 'disk-full' } }
  | { readonly type: 'outcome-unknown'; readonly why: UnknownReason };

/**
 * Limits the search for aborted transactions. This search reads the log to find aborted transactions that are no longer
 * in memory.
 */
export interface SearchLimit {
  /** Number of bytes that the search may still read. */
  remainingBytes: number;
  readonly isCancelled: () => boolean;
}

export interface FetchArguments extends RequestTerms {
  readonly from: Offset;
  readonly bytesMin: number;
  /**
   * Maximum size of the returned batches. Only the first batch may exceed this limit. With the value 0, the fetch waits
   * for records, but returns no records.
   */
  readonly bytesMax: number;
  readonly allowFollower: boolean;
  /** The default is `read-uncommitted`. */
  readonly isolation?: IsolationLevel | undefined;
  /**
   * If this buffer is set, the broker reads the records into the buffer. The records are valid until the next use of
   * the buffer.
   */
  readonly buffer?: ReadBuffer;
  /**
   * If the search for aborted transactions reaches this limit, the fetch returns no records. The next fetch from the
   * same offset continues the search.
   */
  readonly searchLimit?: SearchLimit | undefined;
}

export type FetchOutcome =
  | (Pick<FetchReadyEffect, 'highWatermark' | 'lastStableOffset' | 'logStartOffset' | 'leaderEpoch'> & {
      readonly type: 'read';
      /**
       * Complete batches, in the same format as on the disk. The first batch may begin before the offset `from`. The
       * result is empty if no new records arrived before the deadline.
       */
      readonly ownedBytes: Uint8Array;
      readonly next: Offset;
      /**
       * Transactions whose records the consumer must skip. This field is undefined for the isolation level
       * `read-uncommitted`.
       */
      readonly aborted?: readonly AbortedTransaction[] | undefined;
    })
  | { readonly type: 'refused'; readonly problem: FetchProblem }
  /**
   * The records from `from` to `to` (exclusive) are damaged on this replica. `canRetry` is true if this replica stops
   * serving the partition, and another replica can serve the next fetch.
   */
  | { readonly type: 'damaged'; readonly from: Offset; readonly to: Offset; readonly canRetry: boolean }
  /** The fetch was cancelled, or the replica was removed, or the replica has failed. */
  | { readonly type: 'gone' };

export type OffsetSpec =
  | { readonly type: 'earliest' }
  /**
   * The high watermark, or the last stable offset with `read-committed`. A new consumer starts at this offset to read
   * only new records.
   */
  | { readonly type: 'latest' }
  /**
   * The first batch that contains a record with this timestamp or a later timestamp. The client then searches for the
   * record in this batch.
   */
  | { readonly type: 'at-time'; readonly timestampMs: number }
  | { readonly type: 'latest-time' };

export interface ListOffsetArguments extends Pick<RequestTerms, 'leaderEpoch'> {
  readonly spec: OffsetSpec;
  /** The default is `read-uncommitted`. */
  readonly isolation?: IsolationLevel | undefined;
}

export type ListOffsetOutcome =
  /** `offset` is undefined if all records are older than the requested time. */
  | {
      readonly type: 'found';
      readonly offset: Offset | undefined;
      readonly timestampMs: number | undefined;
      readonly leaderEpoch: LeaderEpoch;
    }
  | { readonly type: 'refused'; readonly problem: FetchProblem };

export type EpochEndArguments = { readonly epoch: LeaderEpoch } & Pick<RequestTerms, 'leaderEpoch'>;

export type EpochEndOutcome =
  /**
   * `epoch` and `endOffset` are undefined if all batches of the log have higher leader epochs than the requested epoch.
   */
  | { readonly type: 'found'; readonly epoch: LeaderEpoch | undefined; readonly endOffset: Offset | undefined }
  | {
      readonly type: 'refused';
      readonly problem: NotLeader | EpochProblem | LimitReached | { readonly type: 'recovering' };
    };

export interface DeleteRecordsArguments extends RequestTerms {
  /** The broker deletes the records below this offset. The default is the last stable offset. */
  readonly before: Offset | undefined;
}

export type DeleteRecordsOutcome =
  | { readonly type: 'done'; readonly logStartOffset: Offset }
  | { readonly type: 'refused'; readonly problem: DeleteProblem }
  | { readonly type: 'outcome-unknown'; readonly why: UnknownReason };

/** A request that the caller can cancel. After the request has ended, `cancel` has no effect. */
export interface PendingRequest<Outcome> {
  readonly outcome: Promise<Outcome>;
  cancel(): void;
}

/**
 * End of a log: the log end offset and the leader epoch of the last batch. If two replicas have the same end, their
 * logs are equal.
 */
export interface ReplicaPosition {
  readonly endOffset: Offset;
  /** The epoch is undefined if the log is empty. */
  readonly epoch: LeaderEpoch | undefined;
}

export interface PartitionHandle {
  readonly logStartOffset: Offset;
  readonly logPosition: ReplicaPosition;
  /** Producers of the partition, sorted by the offset of the last batch of each producer. */
  readonly producers: readonly ProducerState[];
  /** Open transactions in the partition, sorted by their first offset. */
  readonly openTransactions: readonly OpenTransaction[];
  findTransaction(producer: ProducerId): OpenTransaction | undefined;
  /**
   * Calls `onOutcome` once, possibly before `produce` returns. A callback is faster than a promise, and this method
   * runs for every batch.
   */
  produce(request: ProduceArguments, onOutcome: (outcome: ProduceOutcome) => void): void;
  fetch(request: FetchArguments): PendingRequest<FetchOutcome>;
  listOffset(request: ListOffsetArguments): Promise<ListOffsetOutcome>;
  epochEnd(request: EpochEndArguments): EpochEndOutcome;
  deleteRecords(request: DeleteRecordsArguments): Promise<DeleteRecordsOutcome>;
}

export interface ReplicaLogInfo {
  readonly key: TopicIdPartition;
  readonly sizeBytes: number;
  readonly segmentCount: number;
  readonly startOffset: Offset;
  readonly endOffset: Offset;
  readonly isLeader: boolean;
  /** This field is undefined if the topic is not compacted. */
  readonly compaction: CompactionInfo | undefined;
}

export interface CompactionInfo {
  /** The dirty bytes divided by the sum of dirty and compacted bytes, as in Kafka. */
  readonly dirtyRatio: number;
  readonly dirtyBytes: number;
  /** Time of the last compaction, by this broker's clock. It is undefined if the log was never compacted. */
  readonly compactedAtMs: number | undefined;
}

export interface PartitionHandles {
  logs(): Iterable<ReplicaLogInfo>;
  find(key: TopicIdPartition): PartitionHandle | PartitionUnavailable;
}
