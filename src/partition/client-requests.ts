/**
 * Produce, delete and fetch requests of clients. If a produce request fails after the append, its outcome is unknown
 * (P17).
 */
import { assert } from '../base/assert.ts';
import { offset, type LeaderEpoch, type Offset } from '../base/positions.ts';
import { assignOffsets } from './batch.ts';
import type { DelayedFetch, PartitionCore } from './core.ts';
import type {
  DeleteProblem,
  DeleteRecordsEvent,
  EpochProblem,
  FetchEvent,
  FetchProblem,
  NotLeader,
  ProduceEvent,
  ProduceProblem,
  TransactionProblem,
} from './events.ts';
import type { TransactionMarker } from '../record/marker.ts';
import { inSyncNeeded, isEnoughInSync } from './metadata.ts';
import type { RecentBatch } from './producer-state.ts';
import type { LeaderRole } from './roles.ts';

export type LeaderProblem = NotLeader | EpochProblem | { readonly type: 'recovering' };

export function findServingLeader(
  core: PartitionCore,
  leaderEpoch: LeaderEpoch | undefined,
): LeaderRole | LeaderProblem {
  const { role } = core;
  if (role.name !== 'leader') return core.notLeader();
  const problem = checkLeaderEpoch(role.leaderEpoch, leaderEpoch);
  if (problem !== undefined) return problem;
  return role.recovery === undefined ? role : { type: 'recovering' };
}

function checkLeaderEpoch(own: LeaderEpoch, expected: LeaderEpoch | undefined): EpochProblem | undefined {
  if (expected === undefined || expected === own) return undefined;
  return { type: expected < own ? 'fenced-leader-epoch' : 'unknown-leader-epoch', leaderEpoch: own };
}

export function onProduce(core: PartitionCore, event: ProduceEvent): void {
  const { requestId, batch } = event;
  const reject = (problem: ProduceProblem): void => core.emit({ type: 'produce-refused', requestId, problem });
  const role = findServingLeader(core, event.leaderEpoch);
  if (!('name' in role)) return reject(role);
  if (batch.marker !== undefined) {
    const problem = findMarkerProblem(core, event, batch.marker) ?? findAppendProblem(core, role, event);
    return problem === undefined ? append(core, role, event) : reject(problem);
  }
  const sequence = batch.producer === undefined ? undefined : core.producers.check(batch.producer);
  // The leader first checks whether the batch is a duplicate. The errors below mean "nothing was written". These errors
  // would be wrong for a duplicate, whose records are already in the log.
  if (sequence?.type === 'duplicate') return answerDuplicate(core, role, event, sequence.batch);
  const unverified = batch.isTransactional ? findTransactionProblem(core, event) : undefined;
  if (unverified !== undefined) return reject(unverified);
  if (sequence !== undefined && sequence.type !== 'next') return reject(sequence);
  const problem = findAppendProblem(core, role, event);
  return problem === undefined ? append(core, role, event) : reject(problem);
}

function append(core: PartitionCore, role: LeaderRole, event: ProduceEvent): void {
  const { requestId, batch, acks, deadlineMs, client } = event;
  const assigned = assignOffsets(batch, core.log.logEndOffset, role.leaderEpoch);
  core.log.append(assigned);
  core.producers.replay(assigned);
  if (batch.marker !== undefined && batch.producer !== undefined) core.verifications.end(batch.producer.producerId);
  core.emit({ type: 'append', batches: [assigned], awaited: acks === 'all' ? 'durable' : 'written' });
  if (acks === 'none') return;
  const { baseOffset, nextOffset } = assigned;
  role.delayedProduces.add({ requestId, acks, baseOffset, nextOffset, deadlineMs, client });
}

/**
 * T5: the leader accepts the first batch of a transaction in this partition only after the transaction coordinator has
 * confirmed the transaction. If the sequence number of this batch is also wrong, the leader returns only the error
 * about the missing confirmation.
 */
function findTransactionProblem(
  core: PartitionCore,
  { batch: { producer }, verification, isOwnerUnverified }: ProduceEvent,
): ProduceProblem | undefined {
  assert(producer !== undefined, 'a transactional batch must have a producer');
  const { transactions } = core.producers;
  const { producerId, producerEpoch } = producer;
  const open = transactions.findOpen(producerId);
  if (open !== undefined) {
    if (isOwnerUnverified === true && verification === undefined && open.producerEpoch === producerEpoch)
      return { type: 'unverified-transaction', verification: core.verifications.next };
    if (open.producerEpoch === producerEpoch) return undefined;
    return producerEpoch > open.producerEpoch
      ? { type: 'transaction-ending' }
      : { type: 'fenced-producer-epoch', producerEpoch: open.producerEpoch };
  }
  if (!core.verifications.isValid(producerId, verification))
    return { type: 'unverified-transaction', verification: core.verifications.next };
  return transactions.openCount < core.limits.producersMax / 2
    ? undefined
    : { type: 'limit-reached', limit: 'openTransactionsMax' };
}

/**
 * T4: a late marker must not end a later transaction of the same producer. For example, an old coordinator may still
 * send markers after the new coordinator has ended the transaction.
 */
function findMarkerProblem(
  { producers: { transactions } }: PartitionCore,
  event: ProduceEvent,
  { coordinatorEpoch }: TransactionMarker,
): TransactionProblem | undefined {
  const { producer } = event.batch;
  assert(producer !== undefined, 'a marker must have a producer');
  const current = transactions.coordinatorEpochOf(producer.producerId);
  if (coordinatorEpoch < current) return { type: 'fenced-coordinator', coordinatorEpoch: current };
  const transactionStart = transactions.findOpen(producer.producerId)?.firstOffset;
  return transactionStart === event.transactionStart ? undefined : { type: 'other-transaction', transactionStart };
}

/**
 * Waits until the original batch is acknowledged, and then answers the duplicate with the offset of the original (I2).
 */
function answerDuplicate(core: PartitionCore, role: LeaderRole, event: ProduceEvent, original: RecentBatch): void {
  const { requestId, acks, deadlineMs, client } = event;
  const { baseOffset, nextOffset } = original;
  assert(nextOffset <= core.log.logEndOffset, 'I3: batches in the producer table must be in the log', { nextOffset });
  if (acks === 'none') return;
  if (!role.delayedProduces.hasRoomFor(client)) {
    core.emit({ type: 'produce-outcome-unknown', requestId, why: 'limit-reached' });
    return;
  }
  role.delayedProduces.add({ requestId, acks, baseOffset, nextOffset, deadlineMs, client });
}

function findAppendProblem(
  core: PartitionCore,
  role: LeaderRole,
  { acks, batch, client, expectedEndOffset }: ProduceEvent,
): ProduceProblem | undefined {
  const { metadata, limits, log } = core;
  assert(metadata !== undefined, 'a leader must have metadata');
  if (expectedEndOffset !== undefined && expectedEndOffset !== log.logEndOffset)
    return { type: 'end-offset-conflict', logEndOffset: log.logEndOffset };
  if (acks === 'all' && !isEnoughInSync(metadata))
    return { type: 'not-enough-in-sync', inSync: metadata.inSync.length, needed: inSyncNeeded(metadata) };
  if (acks !== 'none' && !role.delayedProduces.hasRoomFor(client))
    return { type: 'limit-reached', limit: 'producesWaitingMax' };
  if (log.unwrittenBytes >= limits.unwrittenBytesMax) return { type: 'limit-reached', limit: 'unwrittenBytesMax' };
  if (log.logEndOffset + batch.offsetCount > Number.MAX_SAFE_INTEGER) return { type: 'offsets-exhausted' };
  return undefined;
}

export function onDeleteRecords(core: PartitionCore, event: DeleteRecordsEvent): void {
  const { requestId, deadlineMs } = event;
  const reject = (problem: DeleteProblem): void => core.emit({ type: 'delete-refused', requestId, problem });
  const role = findServingLeader(core, event.leaderEpoch);
  if (!('name' in role)) return reject(role);
  // A new leader must not delete records before it knows the high watermark of earlier leaders.
  if (!role.isEstablished) return reject({ type: 'recovering' });
  const { lastStableOffset, logStart } = core;
  const before = event.before ?? lastStableOffset;
  if (before > lastStableOffset)
    return reject({
      type: 'offset-out-of-range',
      logStartOffset: logStart.committed,
      highWatermark: lastStableOffset,
    });
  if (!role.delayedDeletes.add({ requestId, deadlineMs, before }))
    return reject({ type: 'limit-reached', limit: 'deletesWaitingMax' });
  logStart.propose(before);
}

/** P15: retention deletes only records below the last stable offset. */
export function onRetention(core: PartitionCore, before: number): void {
  const { role, lastStableOffset } = core;
  if (role.name !== 'leader' || !role.isEstablished) return;
  core.logStart.propose(offset(Math.min(before, lastStableOffset)));
}

/** A new leader delays fetches until it knows the high watermark of earlier leaders (P2). */
export function onFetch(core: PartitionCore, event: FetchEvent): void {
  const { requestId, deadlineMs, from } = event;
  const problem = findFetchProblem(core, event) ?? findRangeProblem(core, from);
  if (problem !== undefined) return core.emit({ type: 'fetch-refused', requestId, problem });
  if (from < readableEnd(core, event) || deadlineMs <= core.nowMs) return answerFetch(core, event);
  const bytesMin = core.log.bytes.below(from) + event.bytesMin;
  if (core.delayedFetches.add({ requestId, deadlineMs, event, bytesMin })) return;
  core.emit({ type: 'fetch-refused', requestId, problem: { type: 'limit-reached', limit: 'fetchesWaitingMax' } });
}

/**
 * Answers the delayed fetches that no longer have to wait. This function runs after every step, because the high
 * watermark or the log start offset may have changed.
 */
export function completeFetches(core: PartitionCore): void {
  if (core.delayedFetches.count === 0) return;
  core.delayedFetches.complete((fetch) => {
    const problem = findRangeProblem(core, fetch.event.from);
    if (problem !== undefined) core.emit({ type: 'fetch-refused', requestId: fetch.requestId, problem });
    else if (isFetchReady(core, fetch)) answerFetch(core, fetch.event);
    else return false;
    return true;
  });
}

export function expireFetches(core: PartitionCore): void {
  core.delayedFetches.expire(core.nowMs, ({ event }) => answerFetch(core, event));
}

/** A new leader returns no high watermark until all records of earlier leaders are committed (P2). */
export function visibleHighWatermark(core: PartitionCore): Offset | undefined {
  return core.role.name === 'leader' && !core.role.isEstablished ? undefined : core.highWatermark;
}

function readableEnd(core: PartitionCore, { isolation }: FetchEvent): Offset {
  return isolation === 'read-committed' ? core.lastStableOffset : core.highWatermark;
}

function isFetchReady(core: PartitionCore, { event, bytesMin }: DelayedFetch): boolean {
  const end = readableEnd(core, event);
  if (end <= event.from) return false;
  return event.bytesMin <= 1 || core.log.bytes.below(end) >= bytesMin;
}

function answerFetch(core: PartitionCore, event: FetchEvent): void {
  const { requestId, from } = event;
  const { highWatermark, log, leaderEpoch } = core;
  assert(leaderEpoch !== undefined, 'a replica that serves a fetch must have a leader epoch');
  assert(highWatermark <= log.written, 'P2: the high watermark must not be beyond the written offset', {
    highWatermark,
  });
  const end = readableEnd(core, event);
  const upTo = from < end ? end : from;
  const visible = visibleHighWatermark(core);
  const lastStableOffset = visible === undefined ? undefined : core.lastStableOffset;
  const offsets = { highWatermark: visible, lastStableOffset, logStartOffset: core.logStart.committed };
  core.emit({ type: 'fetch-ready', requestId, from, upTo, ...offsets, leaderEpoch });
}

/** P19: a follower serves committed records only after its log agrees with the log of the leader. */
function findFetchProblem(core: PartitionCore, event: FetchEvent): FetchProblem | undefined {
  const { role } = core;
  if (role.name === 'follower' && event.allowFollower) {
    const problem = checkLeaderEpoch(role.leaderEpoch, event.leaderEpoch);
    if (problem !== undefined || role.phase === 'following') return problem;
  }
  const served = findServingLeader(core, event.leaderEpoch);
  return 'name' in served ? undefined : served;
}

/** Returns undefined if the fetch offset is valid, or if this replica cannot decide yet whether it is valid. */
function findRangeProblem(core: PartitionCore, from: Offset): FetchProblem | undefined {
  const { role, highWatermark, log, logStart } = core;
  const isLeader = role.name === 'leader';
  if (isLeader && !role.isEstablished) return undefined;
  const problem = { type: 'offset-out-of-range', logStartOffset: logStart.committed, highWatermark } as const;
  if (from < logStart.committed) return problem;
  if (from < log.localLogStartOffset)
    return { type: 'not-on-this-replica', localLogStartOffset: log.localLogStartOffset };
  // A follower accepts fetch offsets beyond the end of its log, because the leader may already have records at these
  // offsets.
  return isLeader && from > log.logEndOffset ? problem : undefined;
}
