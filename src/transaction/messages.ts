/**
 * Messages between the transaction coordinator and the brokers that store the records and offsets of a transaction.
 */
import type { ClusterId } from '../base/ids.ts';
import type { LeaderEpoch, Offset } from '../base/positions.ts';
import type { TransactionOutcome } from '../base/transactions.ts';
import type { CheckTransaction, ProducerEpoch, TransactionParticipant } from './commands.ts';

export interface CheckTransactionRequest extends Omit<CheckTransaction, 'type'> {
  readonly clusterId: ClusterId;
}

/** Ends a transaction in one partition, or in one group. */
export interface ApplyOutcomeRequest extends ProducerEpoch {
  readonly clusterId: ClusterId;
  readonly participant: TransactionParticipant;
  readonly transaction: number;
  readonly coordinatorEpoch: LeaderEpoch;
  readonly outcome: TransactionOutcome;
  /** Start of the transaction, as reported in the partition's previous response. It is undefined in the first request. */
  readonly start: TransactionStart | undefined;
}

/** Identifies a transaction in a partition, so that a late marker does not end the next transaction (T4). */
export interface TransactionStart {
  readonly leaderEpoch: LeaderEpoch;
  /** First offset of the open transaction; undefined if the producer has no open transaction in this partition. */
  readonly firstOffset: Offset | undefined;
}

export interface ApplyOutcomeResponse {
  /** If this field is defined, the coordinator must send the request again with this value as `start`. */
  readonly start: TransactionStart | undefined;
}
