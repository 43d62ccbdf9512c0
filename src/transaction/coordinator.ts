/**
 * The core of the transaction coordinator. It runs on the leader of a partition of the internal topic `__transactions`,
 * and handles the transactional producers of that partition.
 *
 * The coordinator decides each request immediately, based on a table that includes all earlier decisions. Before it
 * responds, the coordinator waits for a write that began after the decision (T7). If the log rejects a write, the
 * coordinator reverts the decisions in that write and all later decisions.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { topicIdPartitionText, type ProducerId, type TopicIdPartition } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { StateMachine, EventTime } from '../base/state-machine.ts';
import type { TransactionOutcome } from '../base/transactions.ts';
import type {
  AddParticipants,
  BeginTransaction,
  CheckedTransaction,
  CheckTransaction,
  SendOutcomeEffect,
  EndTransaction,
  EndingTransaction,
  InitProducer,
  ProducerEpoch,
  TransactionAnswer,
  TransactionCallOutcome,
  TransactionCommand,
  TransactionEffect,
  TransactionEvent,
  TransactionParticipant,
  TransactionRefusal,
} from './commands.ts';
import {
  transactionLimits,
  type TransactionalProducer,
  type TransactionLimits,
  type TransactionLogEntry,
} from './records.ts';

export type TransactionalProducers = Map<string, TransactionalProducer>;

type Decided = Result<TransactionAnswer, TransactionRefusal>;

export const transactionTickMs = 250;
/**
 * A new coordinator waits this long before it aborts any transaction. Producers could not reach a coordinator during
 * the failover, and need some time to find the new one.
 */
const takeoverMs = 5_000;
/**
 * Epochs have 15 bits. The coordinator never assigns the last epoch, because aborting a transaction can need one more
 * epoch.
 */
const producerEpochMax = 2 ** 15 - 2;
const idleCheckMs = 60_000;
const noTransaction = { transaction: 0, phase: 'empty', partitions: [], requestNumber: undefined } as const;

class PendingWrite {
  readonly records = new Map<string, TransactionalProducer | undefined>();
  readonly before = new Map<string, TransactionalProducer | undefined>();
  readonly answers: { readonly callId: number; readonly outcome: TransactionCallOutcome }[] = [];
  readonly hanging: SendOutcomeEffect[] = [];
}

export class TransactionCoordinator implements StateMachine<TransactionEvent, TransactionEffect> {
  readonly #limits: TransactionLimits;
  readonly #producers: TransactionalProducers;
  readonly #idsByProducer = new Map<ProducerId, string>();
  /** Time on the monotonic clock at which the coordinator aborts an ongoing transaction. */
  readonly #deadlines = new Map<string, number>();
  /**
   * For each producer, the partitions that lack the marker of an earlier transaction. A producer with such a partition
   * cannot begin a transaction.
   */
  readonly #hanging = new Map<string, Set<string>>();
  /**
   * Transactions that have ended in all participants, but are not yet marked as complete. The log has rejected their
   * completion records, so the coordinator writes these records again.
   */
  readonly #unfinished = new Map<string, EndingTransaction>();
  /** Estimated memory for the state of all producers. */
  #sizeBytes = 0;
  #next = new PendingWrite();
  #inFlight: PendingWrite | undefined;
  #idleCheckedMs: number | undefined;
  #hasBegun = false;
  #isOver = false;
  #effects: TransactionEffect[] = [];

  constructor(producers: TransactionalProducers, limits: TransactionLimits = transactionLimits) {
    this.#producers = producers;
    this.#limits = limits;
  }

  get producers(): ReadonlyMap<string, TransactionalProducer> {
    return this.#producers;
  }

  get wantsTicks(): boolean {
    return this.#producers.size > 0;
  }

  step(event: TransactionEvent): readonly TransactionEffect[] {
    assert(!this.#isOver, 'a coordinator must not receive events after it was replaced', { type: event.type });
    this.#effects = [];
    if (!this.#hasBegun) this.#start(event);
    this.#handle(event);
    if (event.type !== 'lost-leadership') this.#write();
    return this.#effects;
  }

  /**
   * Takes over the transactions of the previous coordinator. The method restores their timeouts, and sends the outcomes
   * that are already decided.
   */
  #start(moment: EventTime): void {
    this.#hasBegun = true;
    for (const [transactionalId, producer] of this.#producers) {
      this.#idsByProducer.set(producer.producerId, transactionalId);
      this.#sizeBytes += producerBytes(transactionalId, producer);
      this.#restoreDeadline(transactionalId, producer, moment, takeoverMs);
      this.#sendOutcome(transactionalId, producer);
    }
  }

  #restoreDeadline(
    transactionalId: string,
    producer: TransactionalProducer,
    { nowMs, wallMs }: EventTime,
    remainingMsMin = 0,
  ): void {
    const { phase, timeoutMs, startedMs = wallMs } = producer;
    if (phase !== 'ongoing') return;
    // If the clock of the previous coordinator was ahead, `startedMs` can be in the future. The code therefore limits
    // the remaining time to the timeout.
    const remainingMs = Math.min(timeoutMs, Math.max(remainingMsMin, startedMs + timeoutMs - wallMs));
    this.#deadlines.set(transactionalId, nowMs + remainingMs);
  }

  #handle(event: TransactionEvent): void {
    switch (event.type) {
      case 'call':
        return this.#call(event.callId, event.command, event);
      case 'caller-gone':
        return undefined;
      case 'tick':
        return this.#tick(event);
      case 'written':
        return this.#onWritten();
      case 'write-refused':
        return this.#rollBack(event);
      case 'lost-leadership':
        return this.#onLeadershipLost();
      case 'outcome-applied':
        return this.#onOutcomeApplied(event, event);
      default:
        return assertUnreachable(event);
    }
  }

  #call(callId: number, command: TransactionCommand, moment: EventTime): void {
    const { answersWaitingMax: max } = this.#limits;
    const isFull = this.#next.answers.length >= max;
    const decided: Decided = isFull
      ? refused({ type: 'limit-reached', limit: 'answersWaitingMax', max })
      : this.#decide(command, moment);
    const outcome: TransactionCallOutcome = decided.ok
      ? { type: 'done', answer: decided.value }
      : { type: 'refused', problem: decided.problem };
    if (isFull) this.#effects.push({ type: 'answer', callId, outcome });
    else this.#next.answers.push({ callId, outcome });
  }

  #decide(command: TransactionCommand, moment: EventTime): Decided {
    switch (command.type) {
      case 'init-producer':
        return this.#initProducer(command, moment);
      case 'begin':
        return this.#begin(command, moment);
      case 'add':
        return this.#add(command, moment);
      case 'end':
        return this.#end(command, moment);
      case 'check':
        return ok({ type: 'checked', ...this.#check(command, moment) });
      case 'abort': {
        const known = this.#producers.get(command.transactionalId);
        if (known?.phase === 'ongoing') this.#abort(command.transactionalId, known, moment, true);
        return this.#describe(command.transactionalId);
      }
      case 'describe':
        return this.#describe(command.transactionalId);
      case 'list':
        return ok({ type: 'producers', producers: new Map(this.#producers) });
      default:
        return assertUnreachable(command);
    }
  }

  #describe(transactionalId: string): Decided {
    const producer = this.#producers.get(transactionalId);
    if (producer === undefined) return refused({ type: 'unknown-producer' });
    // After a transaction has ended, the coordinator still stores the partitions of that transaction. It needs them
    // only to write missing markers again.
    const partitions = producer.startedMs === undefined ? [] : producer.partitions;
    return ok({ type: 'description', producer: { ...producer, partitions } });
  }

  #initProducer(command: InitProducer, moment: EventTime): Decided {
    const { transactionalId, timeoutMs, newProducerId, current } = command;
    const { timeoutMsMax, transactionalIdsMax, newStateBytesMax } = this.#limits;
    if (timeoutMs <= 0 || timeoutMs > timeoutMsMax) return refused({ type: 'invalid-timeout', timeoutMs });
    const known = this.#producers.get(transactionalId);
    if (known === undefined) {
      if (this.#producers.size >= transactionalIdsMax)
        return refused({ type: 'limit-reached', limit: 'transactionalIdsMax', max: transactionalIdsMax });
      if (this.#sizeBytes >= newStateBytesMax)
        return refused({ type: 'limit-reached', limit: 'newStateBytesMax', max: newStateBytesMax });
      if (newProducerId === undefined) return refused({ type: 'needs-producer-id' });
      // A new producer has no previous epoch, so the code clears `current`. Otherwise, a later request in epoch 0 could
      // look like a retry.
      return this.#assign({ ...command, current: undefined }, { producerId: newProducerId, producerEpoch: 0 }, moment);
    }
    const { producerId, producerEpoch, phase } = known;
    if (current !== undefined) {
      // A producer retries the request if the response to the first attempt was lost.
      const isRetry = hasReplaced(known, current);
      if (isRetry && producerEpoch <= producerEpochMax) return ok({ type: 'producer', producerId, producerEpoch });
      if (!isRetry && (current.producerId !== producerId || current.producerEpoch !== producerEpoch))
        return refused({ type: 'producer-fenced', producerEpoch });
    }
    if (phase === 'ongoing') this.#abort(transactionalId, known, moment, current === undefined);
    if (phase === 'ongoing' || isEnding(known) || this.#hanging.has(transactionalId))
      return refused({ type: 'concurrent-transaction' });
    if (producerEpoch < producerEpochMax)
      return this.#assign(command, { producerId, producerEpoch: producerEpoch + 1 }, moment);
    if (newProducerId === undefined) return refused({ type: 'needs-producer-id' });
    return this.#assign(command, { producerId: newProducerId, producerEpoch: 0 }, moment);
  }

  #assign({ transactionalId, timeoutMs, current }: InitProducer, next: ProducerEpoch, { wallMs }: EventTime): Decided {
    const known: TransactionalProducer | typeof noTransaction = this.#producers.get(transactionalId) ?? noTransaction;
    const { transaction, phase, partitions, requestNumber } = known;
    const last = { transaction, phase, partitions, groups: [], startedMs: undefined, requestNumber };
    this.#put(transactionalId, {
      ...next,
      replacedEpoch: current?.producerEpoch,
      timeoutMs,
      ...last,
      changedMs: wallMs,
    });
    return ok({ type: 'producer', ...next });
  }

  /** Transact requests have numbers, so that a late copy of an earlier request does not run again. */
  #begin(command: BeginTransaction, moment: EventTime): Decided {
    const { transactionalId, requestNumber } = command;
    const latest = this.#producers.get(transactionalId)?.requestNumber ?? -1;
    if (requestNumber < latest) return refused({ type: 'older-request', latest });
    if (requestNumber > latest) {
      const started = this.#initProducer({ ...command, type: 'init-producer', current: undefined }, moment);
      if (!started.ok) return started;
      const { producerId, producerEpoch } = this.#find(transactionalId);
      const added = this.#add({ ...command, type: 'add', producerId, producerEpoch }, moment);
      if (!added.ok) return added;
      this.#put(transactionalId, { ...this.#find(transactionalId), requestNumber });
    }
    const { phase, producerId, producerEpoch } = this.#find(transactionalId);
    return ok({ type: 'begun', phase, producerId, producerEpoch });
  }

  #find(transactionalId: string): TransactionalProducer {
    const known = this.#producers.get(transactionalId);
    assert(known !== undefined, 'a producer must exist after it has begun a transaction', { transactionalId });
    return known;
  }

  #add(command: AddParticipants, { nowMs, wallMs }: EventTime): Decided {
    const found = this.#findProducer(command);
    if (!found.ok) return found;
    const { transactionalId, partitions, groups } = command;
    const known = found.value;
    if (isEnding(known) || this.#hanging.has(transactionalId)) return refused({ type: 'concurrent-transaction' });
    const isOngoing = known.phase === 'ongoing';
    const before = new Set(isOngoing ? known.partitions.map(topicIdPartitionText) : []);
    // A request can contain a partition twice, but the partition needs only one marker.
    const unique = new Map(partitions.map((partition) => [topicIdPartitionText(partition), partition]));
    const added = [...unique].filter(([text]) => !before.has(text)).map(([, partition]) => partition);
    const newGroups = [...new Set(groups)].filter((group) => !isOngoing || !known.groups.includes(group));
    if (isOngoing && added.length === 0 && newGroups.length === 0) return ok({ type: 'added' });
    const next: TransactionalProducer = {
      ...known,
      phase: 'ongoing',
      transaction: isOngoing ? known.transaction : known.transaction + 1,
      partitions: isOngoing ? [...known.partitions, ...added] : added,
      groups: isOngoing ? [...known.groups, ...newGroups] : newGroups,
      startedMs: isOngoing ? known.startedMs : wallMs,
      changedMs: wallMs,
    };
    const { participantsMax: max, groupsMax, stateBytesMax } = this.#limits;
    if (next.groups.length > groupsMax) return refused({ type: 'limit-reached', limit: 'groupsMax', max: groupsMax });
    if (next.partitions.length + next.groups.length > max)
      return refused({ type: 'limit-reached', limit: 'participantsMax', max });
    if (
      this.#sizeBytes >= stateBytesMax &&
      producerBytes(transactionalId, next) > producerBytes(transactionalId, known)
    )
      return refused({ type: 'limit-reached', limit: 'stateBytesMax', max: stateBytesMax });
    this.#put(transactionalId, next);
    if (!isOngoing) this.#deadlines.set(transactionalId, nowMs + known.timeoutMs);
    return ok({ type: 'added' });
  }

  #end(command: EndTransaction, { wallMs }: EventTime): Decided {
    const { transactionalId, outcome, renewal } = command;
    if (renewal !== undefined) return this.#endAndRenew(command, renewal, wallMs);
    const found = this.#findProducer(command);
    if (!found.ok) return found;
    const { phase, producerId, producerEpoch } = found.value;
    // If the request is a retry, the transaction already has the outcome.
    if (!hasOutcome(found.value, outcome)) {
      if (phase !== 'ongoing') return refused({ type: 'invalid-state', phase });
      this.#put(transactionalId, { ...found.value, phase: `prepare-${outcome}`, changedMs: wallMs });
    }
    return ok({ type: 'ended', producerId, producerEpoch });
  }

  /**
   * Ends the transaction, and gives the producer a new epoch. The epoch in the request shows whether the request is a
   * retry.
   */
  #endAndRenew(
    command: EndTransaction,
    { newProducerId }: NonNullable<EndTransaction['renewal']>,
    wallMs: number,
  ): Decided {
    const { transactionalId, outcome } = command;
    const before = this.#producers.get(transactionalId);
    if (before === undefined || !hasReplaced(before, command)) {
      const found = this.#findProducer(command);
      if (!found.ok) return found;
      const { phase, producerEpoch, transaction } = found.value;
      // The request is not a retry, so it is for the next transaction. That transaction cannot begin while the previous
      // one is still ending.
      if (isEnding(found.value)) return refused({ type: 'concurrent-transaction' });
      const isEmpty = phase !== 'ongoing';
      if (isEmpty && outcome === 'commit') return refused({ type: 'invalid-state', phase });
      // A producer can also abort an empty transaction, which has no partitions and no groups.
      const ended = isEmpty
        ? ({ phase: 'complete-abort', transaction: transaction + 1, partitions: [] } as const)
        : ({ phase: `prepare-${outcome}` } as const);
      const epochs = { producerEpoch: producerEpoch + 1, replacedEpoch: producerEpoch };
      this.#put(transactionalId, { ...found.value, ...epochs, ...ended, changedMs: wallMs });
    }
    const ended = this.#find(transactionalId);
    const { phase, producerId, producerEpoch } = ended;
    if (!hasOutcome(ended, outcome)) return refused({ type: 'invalid-state', phase });
    if (producerEpoch <= producerEpochMax) return ok({ type: 'ended', producerId, producerEpoch });
    // The producer has used all epochs and needs a new id. The id can change only after the markers are written,
    // because the markers need the old id.
    if (isEnding(ended)) return refused({ type: 'concurrent-transaction' });
    if (newProducerId === undefined) return refused({ type: 'needs-producer-id' });
    this.#put(transactionalId, { ...ended, producerId: newProducerId, producerEpoch: 0 });
    return ok({ type: 'ended', producerId: newProducerId, producerEpoch: 0 });
  }

  /** T6: only the latest instance of a program may change its transactions. */
  #findProducer(command: AddParticipants | EndTransaction): Result<TransactionalProducer, TransactionRefusal> {
    const known = this.#producers.get(command.transactionalId);
    if (known?.producerId !== command.producerId) return refused({ type: 'unknown-producer' });
    const { producerEpoch } = known;
    // A producer whose epoch is above the maximum is fenced. Its next marker would need an even higher epoch, which
    // does not fit into a batch.
    const isCurrent = producerEpoch === command.producerEpoch && producerEpoch <= producerEpochMax;
    return isCurrent ? ok(known) : refused({ type: 'producer-fenced', producerEpoch });
  }

  #check(command: CheckTransaction, moment: EventTime): Pick<CheckedTransaction, 'state' | 'transaction'> {
    const { producerId, producerEpoch, participant, openSince, addsParticipant = false } = command;
    const transactionalId = this.#idsByProducer.get(producerId);
    const known = transactionalId === undefined ? undefined : this.#producers.get(transactionalId);
    const isOwner = command.transactionalId === undefined || command.transactionalId === transactionalId;
    if (transactionalId === undefined || known === undefined || !isOwner) return { state: 'unknown', transaction: 0 };
    const { transaction, phase } = known;
    if (openSince === undefined && producerEpoch < known.producerEpoch) return { state: 'fenced', transaction };
    const hasParticipant = includesParticipant(known, participant);
    if (hasParticipant && isEnding(known)) return { state: 'ending', transaction };
    if (hasParticipant && phase === 'ongoing' && producerEpoch === known.producerEpoch)
      return { state: 'open', transaction };
    if (addsParticipant && producerEpoch === known.producerEpoch) {
      const participants =
        typeof participant === 'string'
          ? { partitions: [], groups: [participant] }
          : { partitions: [participant], groups: [] };
      const added = this.#add({ type: 'add', transactionalId, producerId, producerEpoch, ...participants }, moment);
      if (added.ok) return { state: 'open', transaction: this.#find(transactionalId).transaction };
      return { state: added.problem.type === 'concurrent-transaction' ? 'ending' : 'none', transaction };
    }
    if (openSince === undefined || typeof participant === 'string') return { state: 'none', transaction };
    // The coordinator writes a missing marker again only if the producer has no transaction in progress. Otherwise, the
    // partition leader asks again later.
    const hanging = this.#hanging.get(transactionalId) ?? new Set();
    const place = topicIdPartitionText(participant);
    if (phase !== 'ongoing' && !isEnding(known) && !hanging.has(place)) {
      this.#hanging.set(transactionalId, hanging.add(place));
      const participants = { partitions: [participant], groups: [] };
      const producer = { producerId, producerEpoch: known.producerEpoch };
      this.#next.hanging.push({
        type: 'send-outcome',
        transactionalId,
        transaction,
        // T3: if the marker of the last transaction is missing, the new marker must have the outcome of that
        // transaction.
        outcome: hasParticipant && phase === 'complete-commit' ? 'commit' : 'abort',
        openSince,
        hangingIn: participant,
        ...producer,
        ...participants,
      });
    }
    return { state: 'ending', transaction };
  }

  /**
   * Aborts the open transaction of the producer. If `isFenced` is true, the producer cannot begin another transaction
   * until it has sent InitProducer again.
   */
  #abort(transactionalId: string, known: TransactionalProducer, { wallMs }: EventTime, isFenced: boolean): void {
    const producerEpoch = known.producerEpoch + (isFenced ? 1 : 0);
    const replacedEpoch = isFenced ? undefined : known.replacedEpoch;
    this.#put(transactionalId, { ...known, producerEpoch, replacedEpoch, phase: 'prepare-abort', changedMs: wallMs });
  }

  #tick(moment: EventTime): void {
    const { nowMs, wallMs } = moment;
    for (const ending of this.#unfinished.values()) this.#onOutcomeApplied(ending, moment);
    this.#unfinished.clear();
    for (const [transactionalId, deadlineMs] of this.#deadlines) {
      const known = this.#producers.get(transactionalId);
      if (nowMs >= deadlineMs && known !== undefined) this.#abort(transactionalId, known, moment, true);
    }
    this.#idleCheckedMs ??= nowMs;
    if (nowMs - this.#idleCheckedMs < idleCheckMs) return;
    this.#idleCheckedMs = nowMs;
    for (const [transactionalId, known] of this.#producers) {
      const isIdle = known.phase !== 'ongoing' && !isEnding(known) && !this.#hanging.has(transactionalId);
      const { idleMsMax, crowdedIdleMsMax, newStateBytesMax } = this.#limits;
      const keptMs = this.#sizeBytes > 0.75 * newStateBytesMax ? Math.min(crowdedIdleMsMax, idleMsMax) : idleMsMax;
      if (isIdle && wallMs - known.changedMs > keptMs) this.#put(transactionalId, undefined);
    }
  }

  #onOutcomeApplied(ended: EndingTransaction, { wallMs }: EventTime): void {
    if (ended.hangingIn !== undefined) return this.#removeHanging(ended);
    const { transactionalId, transaction } = ended;
    const known = this.#producers.get(transactionalId);
    const isCurrent = known !== undefined && isEnding(known) && known.transaction === transaction;
    assert(
      isCurrent,
      'T3: the decided outcome of a transaction must be kept until all participants have ended the transaction',
      () => ({
        transactionalId,
        transaction,
        known,
      }),
    );
    const phase = known.phase === 'prepare-commit' ? 'complete-commit' : 'complete-abort';
    // The new state still contains the partitions of the transaction, because a partition that loses its marker needs
    // the outcome again.
    this.#put(transactionalId, { ...known, phase, groups: [], startedMs: undefined, changedMs: wallMs });
  }

  #removeHanging({ transactionalId, hangingIn }: EndingTransaction): void {
    const partitions = this.#hanging.get(transactionalId);
    if (hangingIn !== undefined) partitions?.delete(topicIdPartitionText(hangingIn));
    if (partitions?.size === 0) this.#hanging.delete(transactionalId);
  }

  #put(transactionalId: string, value: TransactionalProducer | undefined): void {
    const before = this.#producers.get(transactionalId);
    assert(isAllowed(before, value), 'T3: a decided outcome must never change', () => ({ before, value }));
    if (!this.#next.before.has(transactionalId)) this.#next.before.set(transactionalId, before);
    this.#next.records.set(transactionalId, value);
    this.#apply(transactionalId, value);
  }

  #apply(transactionalId: string, value: TransactionalProducer | undefined): void {
    const before = this.#producers.get(transactionalId);
    this.#sizeBytes += producerBytes(transactionalId, value) - producerBytes(transactionalId, before);
    if (before !== undefined) this.#idsByProducer.delete(before.producerId);
    if (value === undefined) this.#producers.delete(transactionalId);
    else {
      this.#producers.set(transactionalId, value);
      this.#idsByProducer.set(value.producerId, transactionalId);
    }
    if (value?.phase !== 'ongoing') this.#deadlines.delete(transactionalId);
  }

  #write(): void {
    const { records, answers, hanging } = this.#next;
    if (this.#inFlight !== undefined || records.size + answers.length + hanging.length === 0) return;
    this.#inFlight = this.#next;
    this.#next = new PendingWrite();
    const entries = Array.from(records, ([transactionalId, value]): TransactionLogEntry => {
      return { type: 'producer', transactionalId, value };
    });
    this.#effects.push({ type: 'write', records: entries.length > 0 ? entries : [{ type: 'no-op' }] });
  }

  #onWritten(): void {
    const write = this.#inFlight;
    assert(write !== undefined, 'a write must be in flight when its result arrives');
    this.#inFlight = undefined;
    for (const { callId, outcome } of write.answers) this.#effects.push({ type: 'answer', callId, outcome });
    for (const [transactionalId, value] of write.records)
      if (value !== undefined) this.#sendOutcome(transactionalId, value);
    this.#effects.push(...write.hanging);
  }

  /** T3: the participants end a transaction only after the log contains the decision. */
  #sendOutcome(transactionalId: string, producer: TransactionalProducer): void {
    if (!isEnding(producer)) return;
    const { producerId, producerEpoch, transaction, phase, partitions, groups } = producer;
    const outcome: TransactionOutcome = phase === 'prepare-commit' ? 'commit' : 'abort';
    const ending = { transactionalId, transaction, producerId, producerEpoch, outcome };
    this.#effects.push({ type: 'send-outcome', ...ending, partitions, groups, openSince: undefined });
  }

  #rollBack(moment: EventTime): void {
    assert(this.#inFlight !== undefined, 'a write must be in flight when its result arrives');
    const writes = [this.#next, this.#inFlight];
    this.#inFlight = undefined;
    this.#next = new PendingWrite();
    for (const { before, answers, hanging } of writes) {
      for (const [transactionalId, value] of before) {
        this.#apply(transactionalId, value);
        if (value !== undefined) this.#restoreDeadline(transactionalId, value, moment);
        if (value !== undefined && isEnding(value))
          this.#unfinished.set(transactionalId, { transactionalId, transaction: value.transaction });
      }
      for (const ending of hanging) this.#removeHanging(ending);
      for (const { callId } of answers)
        this.#effects.push({ type: 'answer', callId, outcome: { type: 'not-written' } });
    }
  }

  #onLeadershipLost(): void {
    this.#isOver = true;
    const answer = (write: PendingWrite | undefined, outcome: TransactionCallOutcome): void => {
      for (const { callId } of write?.answers ?? []) this.#effects.push({ type: 'answer', callId, outcome });
    };
    answer(this.#inFlight, { type: 'outcome-unknown' });
    answer(this.#next, { type: 'not-coordinator' });
  }
}

/**
 * T6: returns the state of a producer whose latest record was written before an unclean election. The lost records may
 * contain any later epoch, so the producer gets the highest possible epoch. This epoch fences all instances of the
 * program, and the next instance gets a new producer id. An open transaction is aborted, because the surviving record
 * may lack some of its participants.
 *
 * The coordinator does not have to write this state, because all later coordinators compute the same state (T3).
 */
export function afterUncleanElection(producer: TransactionalProducer): TransactionalProducer {
  const phase = producer.phase === 'ongoing' ? 'prepare-abort' : producer.phase;
  return { ...producer, producerEpoch: producerEpochMax + 1, replacedEpoch: undefined, phase };
}

/** Estimates the memory for the state of a producer. Each character of a string counts as two bytes. */
function producerBytes(transactionalId: string, producer: TransactionalProducer | undefined): number {
  if (producer === undefined) return 0;
  const groupsBytes = producer.groups.reduce((sum, group) => sum + 32 + 2 * group.length, 0);
  return 384 + 2 * transactionalId.length + 112 * producer.partitions.length + groupsBytes;
}

function hasOutcome({ phase }: TransactionalProducer, outcome: TransactionOutcome): boolean {
  return phase === `prepare-${outcome}` || phase === `complete-${outcome}`;
}

/**
 * Returns true if the current epoch of the producer has replaced the epoch `earlier`. Both epochs normally belong to
 * the same producer id, but a producer gets a new id after its last epoch.
 */
function hasReplaced({ producerId, replacedEpoch }: TransactionalProducer, earlier: ProducerEpoch): boolean {
  const hadThisId = earlier.producerId === producerId || earlier.producerEpoch === producerEpochMax;
  return earlier.producerEpoch === replacedEpoch && hadThisId;
}

function isEnding({ phase }: TransactionalProducer): boolean {
  return phase === 'prepare-commit' || phase === 'prepare-abort';
}

function includesParticipant(
  { partitions, groups }: TransactionalProducer,
  participant: TransactionParticipant,
): boolean {
  if (typeof participant === 'string') return groups.includes(participant);
  return partitions.some(
    (one: TopicIdPartition) => one.topicId === participant.topicId && one.partition === participant.partition,
  );
}

function isAllowed(before: TransactionalProducer | undefined, after: TransactionalProducer | undefined): boolean {
  if (before === undefined || !isEnding(before)) return true;
  return after?.phase === before.phase.replace('prepare', 'complete') && after.transaction === before.transaction;
}
