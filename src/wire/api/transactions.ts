/**
 * Messages of `odradek.v1.TransactionService`: whole transactions, and descriptions of transactions.
 */
import { parseBrokerId, parseProducerId, type BrokerId, type GroupId, type ProducerId } from '../../base/ids.ts';
import type { Codec } from '../../ports/codec.ts';
import type { TransactionPhase } from '../../transaction/records.ts';
import {
  checkLength,
  emptyMessageCodec,
  failField,
  messageCodec,
  timestampFromWire,
  timestampToWire,
  valueOrFail,
} from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  count,
  enumNames,
  optionalFrom,
  pageFromWire,
  pageToWire,
  textFrom,
  type PageRequest,
} from '../request-fields.ts';
import { commitFromWire, commitToWire, type CommitOffsetsRequest } from './group-members.ts';
import { groupFrom, partitionsFromWire, partitionsToWire, type PartitionSelector } from './group-values.ts';
import {
  expectedEndOffsetFrom,
  nothing,
  partitionRefFrom,
  partitionsPerRequestMax,
  type BatchToWrite,
} from './log-values.ts';

const v1 = odradek.v1;
const { TransactionPhase: Phase } = v1;

export interface TransactRequest {
  readonly transactionalId: string;
  readonly requestNumber: number;
  /** The node writes the producer id into these batches. */
  readonly batches: readonly BatchInTransaction[];
  readonly offsets: readonly CommitOffsetsRequest[];
}

export type BatchInTransaction = Omit<BatchToWrite, 'leaderEpoch'>;

export const groupsPerTransactionMax = 100;

export interface ListTransactionsRequest {
  readonly page: PageRequest;
  /**
   * Lists only the transactions in this partition of `__transactions`. If the field is undefined, the response contains
   * all transactions of the cluster.
   */
  readonly internalPartition: number | undefined;
}

export interface TransactionDescription {
  readonly transactionalId: string;
  readonly phase: TransactionPhase;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  readonly coordinatorId: BrokerId;
  readonly timeoutMs: number;
  /** Start time of the transaction; undefined if no transaction is open or ending. */
  readonly startedMs: number | undefined;
  /** Partitions that the transaction writes to. The response to ListTransactions does not contain this list. */
  readonly partitions: readonly PartitionSelector[];
  /** Groups whose offsets the transaction commits. The response to ListTransactions does not contain this list. */
  readonly groups: readonly GroupId[];
}

export interface ListTransactionsResponse {
  readonly transactions: readonly TransactionDescription[];
  readonly nextPageToken: string;
}

const phases = enumNames<TransactionPhase>({
  empty: Phase.TRANSACTION_PHASE_EMPTY,
  ongoing: Phase.TRANSACTION_PHASE_ONGOING,
  'prepare-commit': Phase.TRANSACTION_PHASE_PREPARE_COMMIT,
  'prepare-abort': Phase.TRANSACTION_PHASE_PREPARE_ABORT,
  'complete-commit': Phase.TRANSACTION_PHASE_COMPLETE_COMMIT,
  'complete-abort': Phase.TRANSACTION_PHASE_COMPLETE_ABORT,
});

export const transactRequestCodec: Codec<TransactRequest> = messageCodec(
  v1.TransactRequest,
  ({ batches, offsets, ...request }) => ({
    ...request,
    batches: batches.map(({ ownedBatch, expectedEndOffset, ...place }) => {
      return { ...place, expectedEndOffset: expectedEndOffset ?? null, batch: ownedBatch };
    }),
    offsets: offsets.map(commitToWire),
  }),
  ({ transactionalId, requestNumber, batches, offsets }) => {
    if (batches.length > 0) checkLength('batches', batches, partitionsPerRequestMax);
    if (offsets.length > 0) checkLength('offsets', offsets, groupsPerTransactionMax);
    return {
      transactionalId: textFrom('transactional_id', transactionalId),
      requestNumber: count('request_number', requestNumber),
      batches: batches.map((wire, at) => {
        const expectedEndOffset = expectedEndOffsetFrom('batches', at, wire);
        return { ...partitionRefFrom(`batches[${at}]`, wire), ownedBatch: wire.batch ?? nothing, expectedEndOffset };
      }),
      offsets: offsets.map(commitFromWire),
    };
  },
);

export const transactResponseCodec = emptyMessageCodec(v1.TransactResponse);

export const listTransactionsRequestCodec: Codec<ListTransactionsRequest> = messageCodec(
  v1.ListTransactionsRequest,
  ({ page, internalPartition }) => ({ ...pageToWire(page), internalPartition: internalPartition ?? null }),
  (message) => ({
    page: pageFromWire(message),
    internalPartition: optionalFrom(message.internalPartition, (value) => count('internal_partition', value)),
  }),
);

export const listTransactionsResponseCodec: Codec<ListTransactionsResponse> = messageCodec(
  v1.ListTransactionsResponse,
  ({ transactions, nextPageToken }) => ({ transactions: transactions.map(transactionToWire), nextPageToken }),
  ({ transactions, nextPageToken }) => ({ transactions: transactions.map(transactionFromWire), nextPageToken }),
);

export const getTransactionRequestCodec: Codec<string> = messageCodec(
  v1.GetTransactionRequest,
  (transactionalId) => ({ transactionalId }),
  ({ transactionalId }) => textFrom('transactional_id', transactionalId),
);

export const getTransactionResponseCodec: Codec<TransactionDescription> = messageCodec(
  v1.GetTransactionResponse,
  (transaction) => ({ transaction: transactionToWire(transaction) }),
  ({ transaction }) => transactionFromWire(transaction ?? failField('transaction', '', 'must not be empty')),
);

export const abortTransactionRequestCodec: Codec<string> = messageCodec(
  v1.AbortTransactionRequest,
  (transactionalId) => ({ transactionalId }),
  ({ transactionalId }) => textFrom('transactional_id', transactionalId),
);

export const abortTransactionResponseCodec: Codec<TransactionDescription> = messageCodec(
  v1.AbortTransactionResponse,
  (transaction) => ({ transaction: transactionToWire(transaction) }),
  ({ transaction }) => transactionFromWire(transaction ?? failField('transaction', '', 'must not be empty')),
);

function transactionToWire(transaction: TransactionDescription): odradek.v1.Transaction.$Properties {
  const { phase, startedMs, partitions, groups, ...rest } = transaction;
  return {
    ...rest,
    phase: phases.toWire(phase),
    startTime: startedMs === undefined ? null : timestampToWire(startedMs),
    partitions: partitions.map(partitionsToWire),
    groups: [...groups],
  };
}

function transactionFromWire(wire: odradek.v1.Transaction.$Properties): TransactionDescription {
  return {
    transactionalId: wire.transactionalId ?? '',
    phase: phases.fromWire('phase', wire.phase),
    producerId: valueOrFail('producer_id', parseProducerId(wire.producerId)),
    producerEpoch: count('producer_epoch', wire.producerEpoch),
    coordinatorId: valueOrFail('coordinator_id', parseBrokerId(wire.coordinatorId)),
    timeoutMs: count('timeout_ms', wire.timeoutMs),
    startedMs: optionalFrom(wire.startTime, (time) => timestampFromWire('start_time', time)),
    partitions: partitionsFromWire('partitions', wire.partitions ?? []),
    groups: (wire.groups ?? []).map((group) => groupFrom('groups', group)),
  };
}
