/**
 * Invariants of one replica and of all replicas of a partition. Tests and simulations check the invariants after every
 * step. The README of this folder lists the invariants by number.
 */
import { assert, type Facts } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import { offset, type LeaderEpoch, type Offset } from '../base/positions.ts';
import type { AssignedBatch } from './batch.ts';
import type { FetchReadyEffect, PartitionEffect, PartitionEvent, ProduceEvent, RequestId } from './events.ts';
import { CommittedHistory, DurableLogModel, findBatch, isSameBatch } from './invariant-model.ts';
import { isEnoughInSync, type PartitionMetadata } from './metadata.ts';
import { ProducerSequences, type ProducerState, type ProducerTable } from './producer-state.ts';
import type { PartitionTransactions } from './transactions.ts';
import type { PartitionView } from './view.ts';

type ReplicaState = ReturnType<typeof stateOf>;

function stateOf(view: PartitionView) {
  const { role, leaderEpoch, metadata, generation, isEstablished, highWatermarkEpoch } = view;
  const { logEndOffset, durable, highWatermark, lastStableOffset, logStartOffset, writtenLogStart } = view;
  const offsets = { logEndOffset, durable, highWatermark, lastStableOffset, logStartOffset, writtenLogStart };
  return {
    role,
    leaderEpoch,
    revision: metadata?.revision ?? 0,
    generation,
    isEstablished,
    highWatermarkEpoch,
    ...offsets,
  };
}

/** `hasPossibleLoss` is true if the step reported possible loss after an unclean election. */
function checkReplica(view: PartitionView, before: ReplicaState, hasPossibleLoss: boolean): ReplicaState {
  const after = stateOf(view);
  checkState(view, after);
  checkChange(view, before, after, hasPossibleLoss);
  return after;
}

function checkState(view: PartitionView, state: ReplicaState): void {
  const { logEndOffset, written, durable, highWatermark, limits, metadata, maximalInSync } = view;
  const facts = (): Facts => ({ broker: view.brokerId, ...state, written, epochs: view.epochs });
  assert(
    durable <= written && written <= logEndOffset,
    'the offsets must satisfy: log end offset >= written offset >= durable offset',
    facts,
  );
  assert(highWatermark <= written, 'P2: the high watermark must not be beyond the written offset', facts);
  assert(
    view.logStartOffset <= view.writtenLogStart,
    'P15: the committed log start offset must not exceed the stored log start offset',
    facts,
  );
  assert(view.logStartOffset <= highWatermark, 'P15: no record above the high watermark may be deleted', facts);
  assert(
    state.lastStableOffset <= highWatermark,
    'T2: the last stable offset must not be beyond the high watermark',
    facts,
  );
  assert((view.epochs.at(-1)?.start ?? 0) <= logEndOffset, 'P9: no epoch may start after the log end', facts);
  assert(
    view.delayedFetchCount <= limits.fetchesWaitingMax,
    'the number of delayed fetches must not exceed its limit',
    facts,
  );
  assert(
    view.delayedProduceCount <= limits.producesWaitingMax,
    'the number of delayed produce requests must not exceed its limit',
    facts,
  );
  assert(
    view.producerTable.producers.length <= limits.producersMax,
    'I6: the number of producers must not exceed its limit',
    facts,
  );
  if (state.role === 'idle') return;
  assert(
    state.revision >= view.brokerEpoch,
    'P10: a replica must not use metadata from before the registration of its broker',
    facts,
  );
  if (state.role !== 'leader') return;
  assert(
    metadata?.leader === view.brokerId,
    'P10: a replica may lead only if its latest metadata names it as the leader',
    facts,
  );
  const isComplete = metadata.inSync.every((member) => maximalInSync.includes(member));
  assert(isComplete, 'P5: the maximal in-sync set must include the committed in-sync set', facts);
  assert(new Set(maximalInSync).size === maximalInSync.length, 'P5: in-sync replicas must be unique', facts);
  assert(
    !view.isRecovering || view.delayedProduceCount === 0,
    'P12: a recovering leader must not serve requests',
    facts,
  );
  for (const follower of view.followers()) {
    const [confirmedWritten, confirmedDurable] = [follower.written ?? 0, follower.durable ?? 0];
    const isBehind = confirmedDurable <= confirmedWritten && confirmedWritten <= logEndOffset;
    assert(
      isBehind,
      'P10: the offsets that a follower confirms must satisfy: durable <= written <= log end offset of the leader',
      facts,
    );
  }
}

function checkChange(view: PartitionView, before: ReplicaState, after: ReplicaState, hasPossibleLoss: boolean): void {
  const facts = (): Facts => ({ broker: view.brokerId, before, after });
  assert(after.revision >= before.revision, 'P10: metadata revisions must not go back', facts);
  if (!hasPossibleLoss) {
    assert(after.highWatermark >= before.highWatermark, 'P2: the high watermark must not decrease', facts);
    // After an unclean election, the last stable offset may decrease, because the election can remove the marker of a
    // transaction.
    const isOutdated = (view.metadata?.uncleanEpoch ?? -1) > (before.highWatermarkEpoch ?? -1);
    assert(
      after.lastStableOffset >= before.lastStableOffset || isOutdated,
      'T2: the last stable offset must not decrease',
      facts,
    );
    assert(after.logStartOffset >= before.logStartOffset, 'P15: the log start offset must not decrease', facts);
    assert(
      after.writtenLogStart >= before.writtenLogStart,
      'P15: the stored log start offset must not decrease',
      facts,
    );
  }
  if (after.generation === before.generation) {
    assert(after.logEndOffset >= before.logEndOffset, 'P9: only a truncation may make a log shorter', facts);
    assert(after.durable >= before.durable, 'the durable offset must not go back', facts);
  }
  const isSameRole = before.role === after.role && before.leaderEpoch === after.leaderEpoch;
  if (after.role !== 'leader' || !isSameRole) return;
  assert(after.generation === before.generation, 'P9: a leader must not truncate its log', facts);
  assert(
    after.isEstablished || !before.isEstablished,
    'P2: once a leader has exposed its high watermark to clients, it must keep exposing it',
    facts,
  );
  if (after.highWatermark <= before.highWatermark || view.metadata === undefined) return;
  assert(
    isEnoughInSync(view.metadata),
    'P7: the high watermark may advance only while the ISR is large enough for `min.insync.replicas`',
    facts,
  );
}

// Every step is compared with a model of the written, committed and acknowledged records. The model is built from
// effects and disk reports, not from the state of the cores.

interface WatchedReplica {
  view: PartitionView;
  state: ReplicaState;
  readonly model: DurableLogModel;
  readonly produces: Map<RequestId, ProduceEvent>;
  steps: number;
  /** Batches below the local log start offset are deleted and exist only in the model. */
  localLogStartOffset: Offset;
  /**
   * End offset of the records that this replica wrote with `durability=replicated`. After a power failure, these
   * records may be missing, so the replica may lack committed records (P11).
   */
  unflushedEnd: Offset;
}

/** Metadata that the controller has committed. Some replicas may not have received this metadata yet. */
export interface CommittedByController {
  readonly metadata: PartitionMetadata;
  readonly eligible: readonly BrokerId[];
  /** Replicas that have failed or lost records. P6 does not apply to them. */
  readonly replicasWithLoss: Pick<ReadonlySet<BrokerId>, 'has'>;
}

export class PartitionClusterInvariants {
  readonly #replicas = new Map<string, WatchedReplica>();
  readonly history = new CommittedHistory();
  /** Broker and registration of the leader of each epoch. */
  readonly #leaderOfEpoch = new Map<LeaderEpoch, string>();
  readonly #written = new Map<string, AssignedBatch>();
  readonly #rejected = new WeakSet<Uint8Array>();
  #controller: CommittedByController | undefined;
  /** End offset of the records that were committed with `durability=replicated`. */
  #committedAsWritten: Offset = offset(0);
  #logStartOffset: Offset = offset(0);

  onStart(view: PartitionView, mayHaveLost = false): void {
    const key = placementKey(view);
    const before = this.#replicas.get(key);
    before?.model.onRestart(view, mayHaveLost);
    const model = before?.model ?? new DurableLogModel(view);
    const { localLogStartOffset } = view;
    const state = stateOf(view);
    const unflushedEnd = before?.unflushedEnd ?? offset(0);
    this.#replicas.set(key, { view, state, model, produces: new Map(), steps: 0, localLogStartOffset, unflushedEnd });
    this.#checkProducers(view, model);
  }

  /** True in tests that send invalid messages on purpose. */
  hasInvalidMessages = false;

  onController(facts: CommittedByController): void {
    this.#controller = facts;
    this.#checkMembers();
  }

  onStep(view: PartitionView, event: PartitionEvent, effects: readonly PartitionEffect[]): void {
    const replica = this.#replicas.get(placementKey(view));
    assert(replica !== undefined, 'a replica must start before its first step', () => ({ broker: view.brokerId }));
    const { model, produces } = replica;
    if (event.type === 'produce') produces.set(event.requestId, event);
    model.onEvent(event);
    for (const effect of effects) {
      this.#checkTruncation(replica, effect);
      model.onEffect(effect);
      if (effect.type === 'append') for (const batch of effect.batches) this.#checkAppended(view, batch);
    }
    const hasPossibleLoss = effects.some(({ type }) => type === 'possible-loss');
    // After a restart, events of the previous core may still arrive.
    // Only the state of the current core is compared with the model.
    replica.state = checkReplica(replica.view, replica.state, hasPossibleLoss);
    this.#checkCommitted(view, model);
    for (const effect of effects) this.#checkEffect(replica, effect);
    replica.steps += 1;
    replica.localLogStartOffset = view.localLogStartOffset;
    const isUnflushed = view.metadata?.durability === 'replicated' || view.written < replica.unflushedEnd;
    if (isUnflushed) replica.unflushedEnd = view.written;
    if (replica.steps % 16 === 0 || event.type === 'log-truncated') this.#checkProducers(view, model);
    this.#checkMembers();
  }

  #checkEffect(replica: WatchedReplica, effect: PartitionEffect): void {
    const { view, model } = replica;
    if (effect.type === 'became-leader') this.#checkElected(view, model);
    if (effect.type === 'message-rejected')
      assert(this.hasInvalidMessages, `a replica must send only valid messages: ${effect.why}`, () => ({ ...effect }));
    if (effect.type === 'leadership-established') this.#checkEstablished(view);
    if (effect.type === 'produce-done') this.#checkAcknowledged(replica, effect.requestId, effect.baseOffset);
    if (effect.type === 'fetch-ready') this.#checkRead(view, model, effect);
    if (effect.type === 'delete-below')
      this.#logStartOffset = offset(Math.max(this.#logStartOffset, effect.logStartOffset));
    if (effect.type === 'possible-loss') this.#onPossibleLoss(view, effect);
    // After the problem `unverified-transaction`, the driver sends the same batch again, so the batch does not count as
    // rejected.
    const isRejected = effect.type === 'produce-refused' && effect.problem.type !== 'unverified-transaction';
    const rejected = isRejected ? replica.produces.get(effect.requestId) : undefined;
    if (rejected !== undefined) this.#rejected.add(rejected.batch.ownedBytes);
  }

  /** P3: an offset and a leader epoch identify one batch on all replicas, even after restarts of the leader. */
  #checkAppended(view: PartitionView, batch: AssignedBatch): void {
    const key = `${batch.baseOffset}/${batch.leaderEpoch}`;
    const known = this.#written.get(key) ?? batch;
    const facts = (): Facts => ({ broker: view.brokerId, key });
    this.#written.set(key, known);
    assert(
      isSameBatch(known, batch),
      'P3: two different batches must not have the same offset and leader epoch',
      facts,
    );
    assert(!this.#rejected.has(batch.ownedBytes), 'P17: a rejected batch must not be appended', facts);
  }

  #checkElected(view: PartitionView, model: DurableLogModel): void {
    const { leaderEpoch } = view;
    assert(leaderEpoch !== undefined, 'a leader must have an epoch');
    const name = `${view.brokerId} in ${view.brokerEpoch}`;
    const facts = (): Facts => ({ leaderEpoch, name, logEndOffset: model.state.end, committed: this.history.end });
    assert(
      !this.#leaderOfEpoch.has(leaderEpoch),
      'P10: a leader epoch must have only one leader (one broker id and one broker epoch)',
      facts,
    );
    this.#leaderOfEpoch.set(leaderEpoch, name);
    if (view.isRecovering) return;
    for (const batch of this.history.before(leaderEpoch)) {
      const isDeleted = batch.nextOffset <= view.localLogStartOffset;
      const hasBatch = isDeleted || isSameBatch(findBatch(model.state.batches, batch.baseOffset), batch);
      assert(hasBatch, 'P1: a leader must have all committed records', () => ({
        ...facts(),
        missing: batch.baseOffset,
      }));
    }
  }

  #checkEstablished({ brokerId, leaderEpoch, highWatermark, logStartOffset }: PartitionView): void {
    const facts = (): Facts => ({ broker: brokerId, highWatermark, logStartOffset });
    const last = leaderEpoch === undefined ? undefined : this.history.before(leaderEpoch).at(-1);
    assert(highWatermark >= (last?.nextOffset ?? 0), 'P2: a new leader must not lower the high watermark', facts);
    assert(logStartOffset >= this.#logStartOffset, 'P15: a new leader must not lower the log start offset', facts);
  }

  /**
   * Checks the high watermark: only a leader may commit new batches, and the high watermark of a follower must not
   * exceed the end of the committed batches.
   */
  #checkCommitted(view: PartitionView, model: DurableLogModel): void {
    const { highWatermark, leaderEpoch } = view;
    const { history } = this;
    // A clean election chooses only a replica with all committed records. If this replica became the leader in a clean
    // election, its earlier high watermark is therefore still valid.
    const isLeading = view.role === 'leader' && !view.isRecovering;
    if (history.isOutdated(isLeading ? leaderEpoch : view.highWatermarkEpoch)) return;
    const facts = (): Facts => ({ broker: view.brokerId, highWatermark, committed: history.end });
    if (highWatermark > history.end) {
      assert(view.role === 'leader' && leaderEpoch !== undefined, 'P2: only a leader may commit records', facts);
      const batches = model.batchesFrom(history.end).filter(({ nextOffset }) => nextOffset <= highWatermark);
      history.extend(batches, highWatermark, leaderEpoch);
      if (view.metadata?.durability === 'replicated') this.#committedAsWritten = highWatermark;
    }
    const last = history.lastUpTo(highWatermark);
    if (last === undefined || last.nextOffset <= view.localLogStartOffset) return;
    // Checking the last batch is enough: two logs with the same last batch also have the same batches before it.
    const batch = findBatch(model.state.batches, last.baseOffset);
    assert(isSameBatch(batch, last), 'P3: logs must be equal below the high watermark', facts);
  }

  /**
   * P6: every replica that a clean election can choose has all committed records, with the durability that the topic
   * requires.
   */
  #checkMembers(): void {
    if (this.#controller === undefined) return;
    const { metadata, eligible, replicasWithLoss } = this.#controller;
    if (metadata.recovery === 'recovering') return;
    const last = this.history.lastUpTo(this.history.end);
    if (last === undefined) return;
    const { nextOffset } = last;
    for (const replicaMetadata of metadata.replicas) {
      const { brokerId } = replicaMetadata;
      const isElectable = metadata.inSync.includes(brokerId) || eligible.includes(brokerId);
      if (!isElectable || replicasWithLoss.has(brokerId)) continue;
      const replica = this.#replicas.get(placementKey(replicaMetadata));
      const log = replica?.model.state;
      const batch = log && findBatch(log.batches, last.baseOffset);
      const unflushedEnd = Math.max(this.#committedAsWritten, replica?.unflushedEnd ?? 0);
      const mustBeFlushed = metadata.durability === 'flushed' && nextOffset > unflushedEnd;
      const safeEnd = (mustBeFlushed ? log?.durable : log?.written) ?? 0;
      const isDeleted = (replica?.view.localLogStartOffset ?? 0) >= nextOffset;
      const hasBatch = isDeleted || (isSameBatch(batch, last) && safeEnd >= nextOffset);
      const facts = (): Facts => ({
        brokerId,
        safeEnd,
        committed: nextOffset,
        own: batch?.leaderEpoch,
        epoch: last.leaderEpoch,
      });
      assert(hasBatch, 'P6: an electable replica must have all committed records', facts);
    }
  }

  #checkAcknowledged({ view, model, produces }: WatchedReplica, requestId: RequestId, baseOffset: Offset): void {
    const request = produces.get(requestId);
    assert(request !== undefined, 'P17: a request must be answered only once', () => ({ requestId }));
    produces.delete(requestId);
    // The request may be a retry of an old batch. If that batch was deleted before this replica could copy it, only the
    // history contains it.
    const batch = findBatch(model.state.batches, baseOffset) ?? findBatch(this.history.batches, baseOffset);
    const { producer, offsetCount } = request.batch;
    const facts = (): Facts => ({ broker: view.brokerId, requestId, baseOffset, producer, found: batch?.producer });
    assert(batch !== undefined, 'P1: an acknowledged batch must be in the log', facts);
    const isSameSequence =
      producer === undefined ||
      (batch.producer?.producerId === producer.producerId && batch.producer.baseSequence === producer.baseSequence);
    assert(isSameSequence, 'I2: a produce response must contain the offset at which its batch is stored', facts);
    assert(
      batch.nextOffset - baseOffset === offsetCount,
      'I2: a produce response must contain the offset at which its batch is stored',
      facts,
    );
    if (request.acks !== 'all')
      assert(
        batch.nextOffset <= model.state.written,
        'a request with acks=leader must be answered after the leader has written the batch',
        facts,
      );
    else if (!this.history.isOutdated(view.highWatermarkEpoch)) this.history.acknowledge(batch, facts);
  }

  #checkRead(view: PartitionView, model: DurableLogModel, { from, upTo, highWatermark }: FetchReadyEffect): void {
    const { end, batches } = this.history;
    const facts = (): Facts => ({ broker: view.brokerId, from, upTo, highWatermark, committed: end });
    if (this.history.isOutdated(view.highWatermarkEpoch)) return;
    assert(from >= upTo || upTo <= end, 'P2: consumers must read only committed records', facts);
    assert(
      (highWatermark ?? 0) <= end,
      'P2: the high watermark in a fetch response must not be beyond the committed records',
      facts,
    );
    for (const batch of from < upTo ? model.state.batches : []) {
      if (batch.nextOffset <= from || batch.baseOffset >= upTo) continue;
      const isCommitted = isSameBatch(findBatch(batches, batch.baseOffset), batch);
      assert(isCommitted, 'P19: a fetch must return the committed batches', facts);
    }
  }

  /** P9: checks a truncation before the model applies it. */
  #checkTruncation({ view, model, localLogStartOffset }: WatchedReplica, effect: PartitionEffect): void {
    if (effect.type !== 'truncate' && effect.type !== 'reset') return;
    const from = effect.type === 'truncate' ? effect.end : offset(0);
    // Records below the log start offset already count as deleted, so a truncation may remove them.
    const keptFrom = Math.max(localLogStartOffset, effect.type === 'reset' ? effect.logStartOffset : 0);
    for (const batch of model.batchesFrom(from)) {
      if (batch.nextOffset <= keptFrom) continue;
      const isCommitted = this.history.isCommittedUpTo(view.leaderEpoch, batch);
      const facts = (): Facts => ({ broker: view.brokerId, effect, batch: batch.baseOffset });
      assert(!isCommitted, 'P9: committed records must not be truncated', facts);
    }
  }

  #onPossibleLoss(view: PartitionView, effect: Extract<PartitionEffect, { type: 'possible-loss' }>): void {
    const uncleanEpoch = this.#controller?.metadata.uncleanEpoch;
    const facts = (): Facts => ({ broker: view.brokerId, effect, uncleanEpoch });
    assert(uncleanEpoch !== undefined, 'P12: records may be lost only after an unclean election', facts);
    if (!view.isRecovering) return;
    this.history.discardFrom(effect.from, effect.leaderEpoch);
    this.#logStartOffset = offset(Math.min(this.#logStartOffset, view.logStartOffset));
  }

  /**
   * I3: the producer table of a replica equals the result of a replay of its batches. Exception: a truncation can
   * remove the batches that caused the eviction of a producer. In that case, only one of the two tables contains the
   * producer, and the other table must reject this producer's retries (I6).
   */
  #checkProducers(view: PartitionView, { state }: DurableLogModel): void {
    // The batches of an unreadable log cannot be replayed.
    // After the repair of the log, the producer table is checked again.
    if (view.isTruncating || view.failure === 'log-failed' || view.failure === 'damaged') return;
    const sequences = new ProducerSequences(view.limits, state.producers);
    for (const batch of state.batches) sequences.replay(batch);
    const [live, replayed] = [view.producerTable, sequences.snapshot()];
    const facts = (): Facts => ({ broker: view.brokerId, live, replayed });
    assert(isSameTable(live, replayed), 'I3: a replay of the log must give the same producer table', facts);
    assert(
      hasSameTransactions(view, sequences.transactions),
      'T2: a replay of the log must give the same transaction state',
      facts,
    );
  }
}

function placementKey({ brokerId, placedAt }: Pick<PartitionView, 'brokerId' | 'placedAt'>): string {
  return `${brokerId}/${placedAt}`;
}

/**
 * Deletion or compaction can remove the records of an aborted transaction. The replica's table may then lack this
 * transaction.
 */
function hasSameTransactions(
  { transactions, localLogStartOffset }: PartitionView,
  replayed: PartitionTransactions,
): boolean {
  const from = offset(Math.max(transactions.abortedFrom, replayed.abortedFrom, localLogStartOffset));
  const describe = (some: Pick<PartitionTransactions, 'openTransactions' | 'abortedBetween'>): string => {
    const aborted = some.abortedBetween(from, offset(Number.MAX_SAFE_INTEGER));
    return JSON.stringify([some.openTransactions, aborted.filter(({ firstOffset }) => firstOffset >= from)]);
  };
  return describe(transactions) === describe(replayed);
}

/**
 * Returns true if the tables agree. A producer that is in both tables must have equal entries. If a producer is in only
 * one table, the other table must reject this producer's retries.
 */
function isSameTable(live: ProducerTable, replayed: ProducerTable): boolean {
  if (live.evictedIdMax === undefined)
    return replayed.evictedIdMax === undefined && JSON.stringify(live.producers) === JSON.stringify(replayed.producers);
  const lastOf = ({ producerEpoch, batches }: ProducerState): string => JSON.stringify([producerEpoch, batches.at(-1)]);
  const isCovered = (one: ProducerTable, other: ProducerTable): boolean => {
    const known = new Map(other.producers.map((state) => [state.producerId, state]));
    return one.producers.every((state) => {
      const found = known.get(state.producerId);
      if (found !== undefined) return lastOf(state) === lastOf(found);
      return state.producerId <= (other.evictedIdMax ?? -1) && state.producerEpoch <= other.evictedEpochMax;
    });
  };
  return isCovered(live, replayed) && isCovered(replayed, live);
}
