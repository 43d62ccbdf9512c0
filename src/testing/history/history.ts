/**
 * The format of a history. A history contains the requests that clients sent to a log, and the responses of the log.
 * Each line is a JSON object.
 *
 * Each call has two lines. The first line has the type `invoke`. The second line has the type `ok`, `fail` (the call
 * certainly had no effect) or `info` (the outcome is unknown). The README explains the format with examples.
 */

/**
 * The value of a record. Each value must be unique in its partition, because the checker finds records by their values.
 */
export type HistoryValue = string | number;
/** A value and its offset. */
export type LocatedValue = readonly [offset: number, value: HistoryValue];

/** A partition. If a topic is deleted and created again, the new topic must have another name in the history. */
export interface HistoryPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface HistoryMoment {
  /** Milliseconds since the start of the history. The time never decreases from one line to the next. */
  readonly t: number;
  /**
   * Id of a client, which is a number. A client can have many sends in flight, but only one poll or transaction. After
   * a `crash` line, a new client can use the same id.
   */
  readonly process: number;
}

/** Options of a send. Only the `invoke` line contains these options. */
export interface SendTerms {
  readonly key?: string;
  /** The default is `all`. With `leader` or `none`, a lost record has only the severity `noted`. */
  readonly acks?: HistoryAcks;
  /** The default is true. Without idempotence, duplicated and reordered records have only the severity `noted`. */
  readonly idempotent?: boolean;
  /**
   * True if the record is a tombstone, which deletes its key in a compacted topic. Compaction may later delete the
   * tombstone itself.
   */
  readonly tombstone?: boolean;
}
export type HistoryAcks = 'none' | 'leader' | 'all';

/** `error` is the reason for the failure or for the unknown outcome. The checker ignores this text. */
interface Ending {
  readonly error?: string;
}

export type SendLine = HistoryMoment &
  HistoryPartition & { readonly f: 'send' } & (
    | ({ readonly type: 'invoke'; readonly value: HistoryValue } & SendTerms)
    /**
     * The value and its offset. If the response contained no offset, for example with acks `none`, the line contains
     * only the value.
     */
    | { readonly type: 'ok'; readonly value: HistoryValue | LocatedValue }
    | ({ readonly type: 'fail' | 'info'; readonly value: HistoryValue } & Ending)
  );

export interface PolledPartition extends HistoryPartition {
  readonly value: readonly LocatedValue[];
}
/** The result from one partition or from several partitions. */
export type PollAnswer = PolledPartition | { readonly value: readonly PolledPartition[] };

export type PollLine = HistoryMoment & { readonly f: 'poll' } & (
    | ({ readonly type: 'invoke' } & Partial<HistoryPartition>)
    | ({ readonly type: 'ok' } & PollAnswer)
    | ({ readonly type: 'fail' | 'info' } & Ending)
  );

export type TransactionSend = HistoryPartition &
  Pick<SendTerms, 'key' | 'tombstone'> & { readonly f: 'send'; readonly value: HistoryValue | LocatedValue };
/**
 * A poll in a transaction. A history has one line for the start of a transaction (`invoke`), and one for its end. Only
 * the end line contains the result of the poll. The result is missing if the transaction failed before the poll.
 */
export type TransactionPoll = { readonly f: 'poll' } & (PollAnswer | { readonly value?: never });

/**
 * The input of a transaction: all records from the offset `from` (inclusive) to `offset` (exclusive). The transaction
 * commits `offset` for the consumer group.
 */
export type TransactionCommit = CommittedPartition & {
  readonly f: 'commit';
  readonly group: string;
  readonly from: number;
};

/** Both lines of a transaction contain the same sends in the same order. */
export type TransactionLine = HistoryMoment &
  Ending & {
    readonly f: 'txn';
    readonly type: 'invoke' | 'ok' | 'fail' | 'info';
    readonly value: readonly (TransactionSend | TransactionPoll | TransactionCommit)[];
  };

/**
 * An assigned partition. The client reads from `offset`. The default is the previous position of the client in this
 * partition. If the client has no previous position, the default is the start of the partition.
 */
export interface AssignedPartition extends HistoryPartition {
  readonly offset?: number;
}
export interface CommittedPartition extends HistoryPartition {
  readonly offset: number;
}

/** Assignments need no `invoke` line, because they do not change the log. */
export type AssignLine = HistoryMoment &
  Ending & {
    readonly f: 'assign';
    readonly type: 'invoke' | 'ok' | 'fail' | 'info';
    readonly value: readonly AssignedPartition[];
  };
/**
 * After this line, the consumer group chooses the partitions and offsets that the client reads. The subscription ends
 * at the client's next `assign` line.
 */
export type SubscribeLine = HistoryMoment &
  Ending & {
    readonly f: 'subscribe';
    readonly type: 'invoke' | 'ok' | 'fail' | 'info';
    readonly value: readonly string[];
  };
/** The client commits these offsets. The next consumer of the group starts at the committed offsets. */
export type CommitLine = HistoryMoment &
  Ending & {
    readonly f: 'commit';
    readonly type: 'invoke' | 'ok' | 'fail' | 'info';
    readonly value: readonly CommittedPartition[];
  };
/** The client has ended. The outcomes of the client's open calls stay unknown. */
export type CrashLine = HistoryMoment & Ending & { readonly f: 'crash'; readonly type: 'info' };
/** Describes a fault of the cluster in `value`. The checker ignores this text. */
export type FaultLine = HistoryMoment & { readonly f: 'fault'; readonly type: 'info'; readonly value: string };

export type HistoryLine =
  | SendLine
  | PollLine
  | TransactionLine
  | AssignLine
  | SubscribeLine
  | CommitLine
  | CrashLine
  | FaultLine;

/** The reason why the checker cannot check a history: a line has an invalid format or contradicts earlier lines. */
export interface HistoryFlaw {
  /** Number of the invalid line. The first line has the number 1. */
  readonly line: number;
  readonly reason: string;
}
