/**
 * Events and effects of one replica: the contract between the core and its driver. The driver passes one event at a
 * time to the core, in the order in which the events happened.
 */
import type { EpochStart } from '../base/epoch-history.ts';
import type { BrokerId } from '../base/ids.ts';
import type {
  BrokerEpoch,
  LeaderEpoch,
  LogIndex,
  Offset,
  PartitionEpoch,
  RequiredDurability,
} from '../base/positions.ts';
import type { Branded } from '../base/result.ts';
import type { IsolationLevel } from '../base/transactions.ts';
import type { AssignedBatch, NewBatch } from './batch.ts';
import type { LeaderPositions, PartitionMessage, ReplicationSession } from './messages.ts';
import type { PartitionMetadata } from './metadata.ts';
import type { ProducerTable, SequenceProblem } from './producer-state.ts';

/** The id is unique among the pending requests of the driver. */
export type RequestId = Branded<number, 'RequestId'>;

export type Acks = 'none' | 'leader' | 'all';

interface Request {
  readonly requestId: RequestId;
  /** If the leader epoch is undefined, the client accepts any epoch. */
  readonly leaderEpoch: LeaderEpoch | undefined;
  /** A deadline in the past means that the request must not wait. */
  readonly deadlineMs: number;
}

export interface ProduceEvent extends Request {
  readonly type: 'produce';
  readonly acks: Acks;
  readonly batch: NewBatch;
  /** The client is undefined if the broker itself writes the batch. */
  readonly client?: string | undefined;
  /**
   * This field is undefined in the first attempt. If the core rejects the batch with `unverified-transaction`, the
   * broker asks the transaction coordinator whether the transaction is open. It then retries the batch with the
   * `verification` number from the rejection.
   */
  readonly verification?: number | undefined;
  /** If true, a batch without `verification` is rejected even if its transaction is already open in the partition. */
  readonly isOwnerUnverified?: boolean | undefined;
  /**
   * Only markers use this field. It is the first offset of the transaction that the marker must end (T4). If this field
   * is undefined, the producer must have no open transaction.
   */
  readonly transactionStart?: Offset | undefined;
  /**
   * The leader appends the batch only if the log end offset is equal to this offset. If this value is undefined, the
   * leader does not compare the offsets.
   */
  readonly expectedEndOffset?: Offset | undefined;
}

export interface FetchEvent extends Request {
  readonly type: 'fetch';
  readonly from: Offset;
  /** The default is `read-uncommitted`. */
  readonly isolation?: IsolationLevel | undefined;
  /**
   * If the record at the offset `from` is committed, the replica responds immediately, even with fewer bytes.
   * Otherwise, the fetch waits until this number of bytes is committed.
   */
  readonly bytesMin: number;
  readonly allowFollower: boolean;
}

export interface DeleteRecordsEvent extends Request {
  readonly type: 'delete-records';
  /**
   * The leader deletes the records below this offset. If the value is undefined, it deletes the records below the last
   * stable offset.
   */
  readonly before: Offset | undefined;
}

/**
 * The written or the durable offset of the log has advanced. `generation` counts how often the log has been truncated.
 * The core ignores an event from before the latest truncation.
 */
export interface LogAdvancedEvent {
  readonly type: 'log-moved';
  readonly generation: number;
  readonly written: Offset;
  readonly durable: Offset;
}

/**
 * `accepted` means that the change is in the quorum log, and the core will receive new metadata. `refused` means that
 * the controller did not make the change and never will. Every other outcome, such as a timeout or a changed partition
 * epoch, is `unknown`.
 */
export type ProposalOutcome = 'accepted' | 'refused' | 'unknown';

export type PartitionEvent =
  /** `nowMs` is the time of a monotonic clock, which can start at any value. */
  | { readonly type: 'tick'; readonly nowMs: number }
  /** The driver passes new metadata to the core in the order of the revisions. The driver may skip revisions. */
  | { readonly type: 'metadata'; readonly metadata: PartitionMetadata }
  /** The driver has verified the sender and validated the bytes of all batches. */
  | { readonly type: 'message'; readonly from: BrokerId; readonly message: PartitionMessage }
  /** The connection to `broker` was closed or replaced. Messages on this connection may be lost. */
  | { readonly type: 'link-lost'; readonly broker: BrokerId }
  // Requests:
  | ProduceEvent
  | FetchEvent
  | DeleteRecordsEvent
  | { readonly type: 'fetch-cancelled'; readonly requestId: RequestId }
  /** Retention asks the leader to raise the log start offset. Followers ignore this event. */
  | { readonly type: 'retention'; readonly before: Offset }
  /** Compaction has removed the records of all transactions that were aborted below this offset. */
  | { readonly type: 'compacted'; readonly upTo: Offset }
  // Results of effects:
  | LogAdvancedEvent
  /**
   * The truncation has ended, and the remaining log is durable. `producers` is the producer table of the remaining
   * batches.
   */
  | { readonly type: 'log-truncated'; readonly generation: number; readonly producers: ProducerTable }
  | { readonly type: 'log-start-written'; readonly logStartOffset: Offset }
  /**
   * `localLogStartOffset` is at or below the offset of the `delete-below` effect, because the log deletes only whole
   * segments.
   */
  | { readonly type: 'dropped'; readonly generation: number; readonly localLogStartOffset: Offset }
  /** The driver has read the batches below `next` and passed them to the connection. */
  | {
      readonly type: 'pushed';
      readonly to: BrokerId;
      readonly pushId: number;
      readonly next: Offset;
      readonly bytes: number;
    }
  | {
      readonly type: 'in-sync-proposal-ended';
      readonly partitionEpoch: PartitionEpoch;
      readonly outcome: ProposalOutcome;
    }
  // State of the log:
  /**
   * The log accepts no more appends, and it is unknown whether the last writes succeeded. After a log failure, the
   * driver opens the log again.
   */
  | { readonly type: 'log-failed' }
  | { readonly type: 'damage-found'; readonly from: Offset; readonly to: Offset }
  /** The disk returned an error during a read. The data may still be intact. */
  | { readonly type: 'read-failed' }
  /** `epochs` and `producers` describe the batches of the log after the repair. */
  | {
      readonly type: 'repaired';
      readonly epochs: readonly EpochStart[];
      readonly producers: ProducerTable;
    }
  /**
   * The leader of the given epoch has no batch at the offset `from`, or its batch differs from the batch of this
   * replica.
   */
  | { readonly type: 'damage-diverged'; readonly from: Offset; readonly leaderEpoch: LeaderEpoch };

// Duties of the driver.
// Every `step` returns effects, and the driver starts the effects in the listed order.
// The core returns an effect only after the driver has reported all events that the effect depends on.
// A driver may therefore delay effects or run them concurrently. The messages of `send` and `push` effects can be lost.
//
// 1. The driver passes events to the core one at a time, in order, and never while `step` runs. The driver creates the
//    core after the broker has registered and the log is open.
//
// 2. For each `append`, `truncate`, `reset` and `write-log-start` effect, the driver calls the log once, in the order
//    of the effects. The driver answers `truncate` and `reset` with `log-truncated`, after all earlier appends. The
//    driver reports `log-moved` when the written or durable offset of the log advances. The driver reports a failed
//    call of the log once with `log-failed`, and does not use this log again. The driver may open a failed log again in
//    the same registration only if the log has all records that the driver has reported as written. If the log lacks
//    such records, the broker must register again.
//
// 3. For `push`, the driver reads at least one whole batch from offset `from` on, up to `bytesMax` bytes. The driver
//    sends the batches together with the other fields of the effect, on the connection that `lane` selects.
//    The driver answers each `push` with `pushed`, even without a connection. The driver reports `damage-found` if the
//    bytes of a batch are damaged. If the batches are deleted, the driver sends no batches and answers with `next`
//    equal to `from`.
//
// 4. The driver sends the proposal of `propose-in-sync` to the controller and reports one outcome. A proposal without a
//    response has the outcome `unknown`.
//
// 5. The drivers of both brokers report `link-lost` when the connection between the brokers ends.
//
// 6. The driver delivers a tick soon after the time in the `wake` effect. An idle partition requests no tick.
//
// 7. The driver stores `view.highWatermark` from time to time. When the driver opens the log again, for example after a
//    restart, it passes the stored value to the new core.

/**
 * This replica does not lead the partition. The client should send the request to the broker in `leader`, if this field
 * is set.
 */
export type NotLeader = {
  readonly type: 'not-leader';
  readonly leader: BrokerId | undefined;
  readonly leaderEpoch: LeaderEpoch | undefined;
};

export type EpochProblem =
  | { readonly type: 'fenced-leader-epoch'; readonly leaderEpoch: LeaderEpoch }
  | { readonly type: 'unknown-leader-epoch'; readonly leaderEpoch: LeaderEpoch };

/** The request had no effect, because this replica has reached a limit. */
export type LimitReached = { readonly type: 'limit-reached'; readonly limit: string };

/** P17: if a request is rejected with one of these problems, its batch was not appended. */
export type ProduceProblem =
  | NotLeader
  | EpochProblem
  | LimitReached
  | SequenceProblem
  /** This replica leads, but must not serve requests before the end of its recovery. */
  | { readonly type: 'recovering' }
  | { readonly type: 'not-enough-in-sync'; readonly inSync: number; readonly needed: number }
  | { readonly type: 'offsets-exhausted' }
  | { readonly type: 'end-offset-conflict'; readonly logEndOffset: Offset }
  | TransactionProblem;

export type TransactionProblem =
  /** The coordinator must first confirm that the transaction is open. Then the driver sends the batch again (T5). */
  | { readonly type: 'unverified-transaction'; readonly verification: number }
  /** The transaction of an earlier producer epoch has not ended in this partition yet. */
  | { readonly type: 'transaction-ending' }
  /**
   * This partition already contains a marker with a higher coordinator epoch. The sender of the new marker is therefore
   * no longer the coordinator.
   */
  | { readonly type: 'fenced-coordinator'; readonly coordinatorEpoch: number }
  /**
   * The marker belongs to another transaction. If the producer has an open transaction, `transactionStart` is its first
   * offset.
   */
  | { readonly type: 'other-transaction'; readonly transactionStart: Offset | undefined };

/** Reason why the leader does not know whether a batch is committed, or whether records are deleted. */
export type UnknownReason = 'leadership-lost' | 'timed-out' | 'log-failed' | 'limit-reached';

export type FetchProblem =
  | NotLeader
  | EpochProblem
  | LimitReached
  | { readonly type: 'recovering' }
  | { readonly type: 'offset-out-of-range'; readonly logStartOffset: Offset; readonly highWatermark: Offset }
  /**
   * The records are below the local log start offset of this replica. Another replica may have the requested records.
   */
  | { readonly type: 'not-on-this-replica'; readonly localLogStartOffset: Offset };

export type DeleteProblem = Exclude<FetchProblem, { type: 'not-on-this-replica' }>;

/**
 * The driver reads the records from the offset `from` up to, but not including, `upTo`, and sends them to the client.
 * This range is empty if no record arrived before the deadline of the fetch.
 */
export interface FetchReadyEffect {
  readonly type: 'fetch-ready';
  readonly requestId: RequestId;
  readonly from: Offset;
  readonly upTo: Offset;
  /** The high watermark is undefined while a new leader does not know yet which records are committed (P2). */
  readonly highWatermark: Offset | undefined;
  /** All transactions below this offset are committed or aborted. */
  readonly lastStableOffset: Offset | undefined;
  readonly logStartOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * Proposes new in-sync replicas to the controller. The controller rejects the proposal if the partition already has a
 * later partition epoch.
 */
export interface InSyncProposal {
  readonly leaderEpoch: LeaderEpoch;
  readonly partitionEpoch: PartitionEpoch;
  /**
   * Proposed in-sync replicas. The controller rejects a replica if the replica's broker has registered again since the
   * leader made the proposal (KIP-903). The controller also rejects a replica that was removed from the broker and
   * later assigned to it again.
   */
  readonly members: readonly {
    readonly brokerId: BrokerId;
    readonly brokerEpoch: BrokerEpoch;
    readonly placedAt: LogIndex;
  }[];
  /** Ends the recovery of a leader after an unclean election. */
  readonly recovery: 'recovered';
}

export type ReplicaFailure = 'log-failed' | 'damaged' | 'lost-records';

export interface PushEffect extends ReplicationSession, LeaderPositions {
  readonly type: 'push';
  readonly pushId: number;
  readonly to: BrokerId;
  readonly from: Offset;
  readonly bytesMax: number;
  /**
   * Selects the connection for the push: `tail` for in-sync followers, and `catch-up` for all other followers. This
   * way, an out-of-sync follower does not delay the in-sync followers.
   */
  readonly lane: 'tail' | 'catch-up';
}

export interface ResetEffect {
  readonly type: 'reset';
  readonly generation: number;
  readonly logStartOffset: Offset;
  /** Producer state before the first batch of the new log. */
  readonly producers: ProducerTable;
}

export type PartitionEffect =
  // Effects on the log:
  | { readonly type: 'append'; readonly batches: readonly AssignedBatch[]; readonly awaited: RequiredDurability }
  | { readonly type: 'truncate'; readonly generation: number; readonly end: Offset }
  | ResetEffect
  /**
   * The driver waits until the log is durable up to `logStartOffset`, and then stores this offset. The effect deletes
   * no records.
   */
  | { readonly type: 'write-log-start'; readonly logStartOffset: Offset }
  /** Deletes the segments below this offset. Clients can no longer read them. The driver answers with `dropped`. */
  | { readonly type: 'delete-below'; readonly logStartOffset: Offset }
  /** Repairs the log. The driver answers with `repaired`, after all earlier effects on the log have finished. */
  | { readonly type: 'repair' }
  // Messages to other replicas:
  | { readonly type: 'send'; readonly to: BrokerId; readonly message: PartitionMessage }
  | PushEffect
  // Messages to the controller:
  | { readonly type: 'propose-in-sync'; readonly proposal: InSyncProposal }
  /**
   * After `lost-records`, a clean election must not choose this replica until another leader has restored its records.
   */
  | { readonly type: 'report-replica-failure'; readonly reason: ReplicaFailure }
  | { readonly type: 'replica-recovered' }
  // The next tick:
  | { readonly type: 'wake'; readonly atMs: number }
  // Responses to requests:
  | { readonly type: 'produce-done'; readonly requestId: RequestId; readonly baseOffset: Offset }
  | { readonly type: 'produce-refused'; readonly requestId: RequestId; readonly problem: ProduceProblem }
  | { readonly type: 'produce-outcome-unknown'; readonly requestId: RequestId; readonly why: UnknownReason }
  | FetchReadyEffect
  | { readonly type: 'fetch-refused'; readonly requestId: RequestId; readonly problem: FetchProblem }
  | { readonly type: 'records-deleted'; readonly requestId: RequestId; readonly logStartOffset: Offset }
  | { readonly type: 'delete-refused'; readonly requestId: RequestId; readonly problem: DeleteProblem }
  | { readonly type: 'delete-outcome-unknown'; readonly requestId: RequestId; readonly why: UnknownReason }
  // For each of the following effects, the driver writes a message to the event log, and does nothing else:
  | { readonly type: 'became-leader'; readonly leaderEpoch: LeaderEpoch; readonly logEndOffset: Offset }
  | { readonly type: 'became-follower'; readonly leaderEpoch: LeaderEpoch; readonly leader: BrokerId }
  | { readonly type: 'became-idle' }
  /** The leader knows that all records of earlier leaders are committed. */
  | { readonly type: 'leadership-established'; readonly leaderEpoch: LeaderEpoch; readonly highWatermark: Offset }
  /** Records in this range of offsets may be lost or replaced because of an unclean election (P12). */
  | { readonly type: 'possible-loss'; readonly leaderEpoch: LeaderEpoch; readonly from: Offset; readonly to: Offset }
  /** The follower ignored all or part of a push, and requests the records again. */
  | { readonly type: 'push-refused'; readonly from: BrokerId; readonly logEndOffset: Offset }
  | MessageRejected
  /** This replica ignored a message that belongs to an earlier or later placement (P20). */
  | {
      readonly type: 'placement-rejected';
      readonly from: BrokerId;
      readonly message: PartitionMessage['type'];
      readonly placedAt: LogIndex;
      readonly expected: LogIndex;
    };

/**
 * This replica has rejected an invalid message from another replica. The two replicas then start a new replication
 * session.
 */
export interface MessageRejected {
  readonly type: 'message-rejected';
  readonly from: BrokerId;
  readonly message: PartitionMessage['type'];
  readonly field: string;
  readonly value: number;
  readonly why: string;
}
