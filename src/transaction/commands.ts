/**
 * Requests to the transaction coordinator, its responses, and the events and effects of its core. Every request is safe
 * to retry.
 */
import type { GroupId, ProducerId, TopicIdPartition } from '../base/ids.ts';
import type { Offset } from '../base/positions.ts';
import type { EventTime } from '../base/state-machine.ts';
import type { TransactionOutcome } from '../base/transactions.ts';
import type { TransactionalProducer, TransactionLimits, TransactionLogEntry } from './records.ts';

export interface ProducerEpoch {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
}

interface OfProducer extends ProducerEpoch {
  readonly transactionalId: string;
}

/** Either a partition that has records of a transaction, or a group that has offsets of a transaction. */
export type TransactionParticipant = TopicIdPartition | GroupId;

export type TransactionCommand =
  | InitProducer
  | BeginTransaction
  | AddParticipants
  | EndTransaction
  | CheckTransaction
  | { readonly type: 'describe'; readonly transactionalId: string }
  /** Aborts an open transaction and fences its producer. */
  | { readonly type: 'abort'; readonly transactionalId: string }
  | { readonly type: 'list' };

/**
 * Assigns a new epoch to the producer, so that earlier instances of the program can no longer write (T6). If an earlier
 * instance has an open transaction, the coordinator aborts the transaction first.
 */
export interface InitProducer {
  readonly type: 'init-producer';
  readonly transactionalId: string;
  readonly timeoutMs: number;
  /**
   * New producer id; undefined in the first attempt. A producer needs a new id if it is new or has used all epochs of
   * its previous id. In that case, the coordinator rejects the first attempt with `needs-producer-id`.
   */
  readonly newProducerId: ProducerId | undefined;
  /**
   * Current id and epoch of a running producer that requests a new epoch after an error. The field is undefined for a
   * program that has just started.
   */
  readonly current: ProducerEpoch | undefined;
}

/**
 * Begins the transaction of a Transact request, and aborts the open transaction of an earlier request. A repeated
 * request continues the transaction of the first attempt.
 */
export interface BeginTransaction extends Omit<InitProducer, 'type' | 'current'> {
  readonly type: 'begin';
  readonly requestNumber: number;
  readonly partitions: readonly TopicIdPartition[];
  readonly groups: readonly GroupId[];
}

/**
 * Adds partitions and groups to the open transaction of the producer. If the producer has no open transaction, the
 * request begins one.
 */
export interface AddParticipants extends OfProducer {
  readonly type: 'add';
  readonly partitions: readonly TopicIdPartition[];
  readonly groups: readonly GroupId[];
}

export interface EndTransaction extends OfProducer {
  readonly type: 'end';
  readonly outcome: TransactionOutcome;
  /**
   * If this field is defined, the producer gets a new epoch, so that a late request cannot join the next transaction
   * (KIP-890). `newProducerId` is undefined in the first attempt. If the producer has used all epochs of its id, the
   * coordinator rejects that attempt with `needs-producer-id`.
   */
  readonly renewal?: { readonly newProducerId: ProducerId | undefined };
}

/**
 * The leader of a partition, or the coordinator of a group, sends this request before it accepts the first records or
 * offsets of a transaction (T5).
 */
export interface CheckTransaction extends ProducerEpoch {
  readonly type: 'check';
  readonly participant: TransactionParticipant;
  /**
   * First offset of the open transaction of this producer. A partition sends this offset only if the transaction has
   * been open for a long time. A group coordinator sends 0 in the same case. If an unclean election has lost the marker
   * of the transaction, the coordinator writes the marker again (T9).
   */
  readonly openSince: Offset | undefined;
  /**
   * If true, the coordinator also adds the participant to the transaction, and begins a transaction if none is open
   * (KIP-890).
   */
  readonly addsParticipant?: boolean;
  /**
   * Transactional id in the request of the client; undefined if the request contains none. The check fails if the
   * producer has a different transactional id, because a client must not use the producer id of another user.
   */
  readonly transactionalId?: string | undefined;
}

export type TransactionAnswer =
  | ({ readonly type: 'producer' } & ProducerEpoch)
  | ({ readonly type: 'begun'; readonly phase: TransactionalProducer['phase'] } & ProducerEpoch)
  | { readonly type: 'added' }
  /**
   * The outcome of the transaction is decided, and can no longer change. `producerEpoch` is the epoch for the next
   * transaction.
   */
  | ({ readonly type: 'ended' } & ProducerEpoch)
  | CheckedTransaction
  | { readonly type: 'description'; readonly producer: TransactionalProducer }
  | { readonly type: 'producers'; readonly producers: ReadonlyMap<string, TransactionalProducer> };

export interface CheckedTransaction {
  readonly type: 'checked';
  /**
   * `open` means that the participant belongs to the current transaction, and `none` means that the participant belongs
   * to no transaction. `ending` means that the coordinator will write a marker. `fenced` means that the producer has a
   * newer epoch. `unknown` means that the coordinator does not know the producer.
   */
  readonly state: 'open' | 'ending' | 'none' | 'fenced' | 'unknown';
  /** Id of the current transaction of the producer. */
  readonly transaction: number;
}

/** A rejected request does not change any transaction of its producer. */
export type TransactionRefusal =
  | { readonly type: 'invalid-timeout'; readonly timeoutMs: number }
  /** The caller must send the request again with a new producer id. */
  | { readonly type: 'needs-producer-id' }
  /** The transactional id does not exist, or has another producer id. */
  | { readonly type: 'unknown-producer' }
  /** A newer instance of the program uses the transactional id. */
  | { readonly type: 'producer-fenced'; readonly producerEpoch: number }
  /** The coordinator has already received a Transact request with a higher number. */
  | { readonly type: 'older-request'; readonly latest: number }
  /** The previous transaction of the producer is still ending. */
  | { readonly type: 'concurrent-transaction' }
  /** The producer has no open transaction that the request could commit or abort. */
  | { readonly type: 'invalid-state'; readonly phase: TransactionalProducer['phase'] }
  | { readonly type: 'limit-reached'; readonly limit: keyof TransactionLimits; readonly max: number };

export type TransactionCallOutcome =
  | { readonly type: 'done'; readonly answer: TransactionAnswer }
  | { readonly type: 'refused'; readonly problem: TransactionRefusal }
  /**
   * The request had no effect, because the coordinator's partition of `__transactions` accepts no writes at the moment.
   */
  | { readonly type: 'not-written' }
  | { readonly type: 'not-coordinator' }
  | { readonly type: 'outcome-unknown' };

export type TransactionEvent = EventTime &
  (
    | { readonly type: 'call'; readonly callId: number; readonly command: TransactionCommand }
    | { readonly type: 'caller-gone'; readonly callId: number }
    | { readonly type: 'tick' }
    | { readonly type: 'written' }
    /** The log has rejected the in-flight write. None of its records are in the log. */
    | { readonly type: 'write-refused' }
    | { readonly type: 'lost-leadership' }
    /** All participants have applied the outcome of the transaction. */
    | ({ readonly type: 'outcome-applied' } & EndingTransaction)
  );

export interface EndingTransaction {
  readonly transactionalId: string;
  readonly transaction: number;
  /**
   * The partition in which the coordinator writes a missing marker again. The field is undefined when a transaction
   * ends normally.
   */
  readonly hangingIn?: TopicIdPartition | undefined;
}

export type TransactionEffect =
  /** At most one write is in flight at a time. */
  | { readonly type: 'write'; readonly records: readonly TransactionLogEntry[] }
  | { readonly type: 'answer'; readonly callId: number; readonly outcome: TransactionCallOutcome }
  /** The driver sends the outcome to all participants, and retries until all of them have ended the transaction. */
  | SendOutcomeEffect;

export interface SendOutcomeEffect extends EndingTransaction, ProducerEpoch {
  readonly type: 'send-outcome';
  readonly outcome: TransactionOutcome;
  /**
   * First offset of the transaction that must end. This offset prevents the partition from ending another transaction
   * of the producer (T4). The offset is defined only if the coordinator writes a missing marker again.
   */
  readonly openSince: Offset | undefined;
  readonly partitions: readonly TopicIdPartition[];
  readonly groups: readonly GroupId[];
}
