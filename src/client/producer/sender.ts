/**
 * `TopicSender` chooses the partition of each record. `PartitionSender` adds the record to a batch, and executes the
 * effects of the delivery core. The code in this file runs for every record.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import type { Timer } from '../../ports/clock.ts';
import { partitionOfKey } from '../../record/key-hash.ts';
import type { NewRecord } from '../../record/new-record.ts';
import type { KnownTopic, PartitionLeader } from '../cluster-view.ts';
import type { Deadline } from '../deadline.ts';
import { errorOfPartition, errorOfStatus, OdradekError, type OdradekErrorCode } from '../errors.ts';
import { outageReportMs } from '../outage-log.ts';
import { partitionKey, type PartitionName, type TopicPartition } from '../topic-partition.ts';
import type { RecordToSend } from '../topic.ts';
import { ProducerBatch, type SendManyProgress } from './batch.ts';
import type { ProducerContext } from './context.ts';
import {
  inFlightBatchesMax,
  PartitionDelivery,
  type AttemptFailure,
  type BatchOutcome,
  type DeliveryEffect,
  type DeliveryEvent,
} from './delivery.ts';
import { requestedPartition, StickyPartitioner } from './options.ts';
import { checkPartition, readRecord, type ScratchRecord } from './record.ts';
import { produceMethod } from './stream.ts';

type FailedOutcome = Extract<BatchOutcome, { type: 'failed' }>;

const failures: Readonly<Record<FailedOutcome['why'], readonly [code: OdradekErrorCode, text: string]>> = {
  refused: ['internal', 'was rejected'],
  'time-over': ['time-over', 'was not acknowledged in time'],
  closed: ['closed', 'was not acknowledged before the producer was closed'],
  'topic-deleted': ['unknown-topic', 'was not acknowledged before its topic was deleted'],
};

/**
 * Returns the error of a record that was not acknowledged. If no node responds, `outage` is the error of the metadata
 * watch. In that case, the message reports `outage` instead of the error of the last attempt.
 */
function errorOfOutcome(
  { why, mayBeWritten, latest }: FailedOutcome,
  { topic, partition }: PartitionName,
  outage: OdradekError | undefined,
): OdradekError {
  const place = { topic, partition };
  const cause = outage ?? (latest === undefined ? undefined : errorOfAttempt(latest, place));
  const [code, text] = failures[why];
  const reason = cause === undefined ? '' : `: ${cause.message}`;
  const outcome = mayBeWritten ? 'the record may have been written' : 'the record was not written';
  const definite = why === 'time-over' || why === 'refused' ? (cause?.code ?? code) : code;
  return new OdradekError({
    code: mayBeWritten ? 'outcome-unknown' : definite,
    message: `a record for partition ${partition} of ${topic} ${text}${reason}; ${outcome}`,
    mayHaveHappened: mayBeWritten,
    facts: why === 'time-over' ? { ...place, option: 'deliveryTimeoutMs' } : place,
    cause,
  });
}

export function errorOfAttempt(failure: AttemptFailure, place: PartitionName): OdradekError {
  if (failure.type === 'refused') return errorOfPartition(failure.problem, place);
  const call = { method: produceMethod, endpoint: 'the leader', isChange: !failure.isUnsent };
  return errorOfStatus(failure.status, call);
}

/**
 * When a partition has this number of unsettled batches, `sendMany` waits. With more batches, the records would no
 * longer be in the CPU cache when the client sends them.
 */
const unsettledBatchesMax = 2 * inFlightBatchesMax;

/**
 * A `sendMany` call waits in this queue after it has opened a new batch. It waits only while the partition has
 * `unsettledBatchesMax` unsettled batches. Without the queue, later calls with few records would overtake a call with
 * many records.
 */
export class AppendQueue {
  readonly #waiting = new Set<() => void>();
  #unsettled = 0;
  #settledSinceAdmitted = 0;

  onBatchOpened(): void {
    this.#unsettled += 1;
  }

  onSettled(): void {
    this.#unsettled -= 1;
    this.#settledSinceAdmitted += 1;
    for (const admit of this.#waiting) {
      // While the partition is at the limit `unsettledBatchesMax`, only one waiting call may continue for every two
      // batches that settle. This leaves room for the batches of `send` calls, which do not wait in this queue.
      if (this.#isFull && this.#settledSinceAdmitted < 2) break;
      this.#settledSinceAdmitted = 0;
      admit();
    }
  }

  /** Waits until the `sendMany` call can add more records. Returns undefined if the call can continue at once. */
  wait(time: Deadline): Promise<true> | undefined {
    if (!this.#isFull) return undefined;
    let isAdmitted = false;
    return time.waitFor({
      check: () => (isAdmitted ? true : undefined),
      listen: (onChange) => {
        const admit = (): void => {
          isAdmitted = true;
          onChange();
        };
        this.#waiting.add(admit);
        return () => this.#waiting.delete(admit);
      },
    });
  }

  /**
   * True if the partition has so many unsettled batches that `sendMany` calls must wait. Each waiting call has one
   * unsettled batch. That batch is not counted, so that the waiting calls do not block each other.
   */
  get #isFull(): boolean {
    return this.#unsettled - this.#waiting.size >= unsettledBatchesMax;
  }
}

/** Memory that a record needs in addition to its bytes, mostly for its promise. */
const recordOverheadBytes = 64;

class PartitionSender {
  readonly appendQueue = new AppendQueue();
  readonly #context: ProducerContext;
  readonly #place: TopicPartition;
  readonly #key: string;
  readonly #delivery: PartitionDelivery<ProducerBatch>;
  readonly #onSealed: () => void;
  #openBatch: ProducerBatch | undefined;
  #leader: PartitionLeader | undefined;
  #progressTimer: Timer | undefined;
  #hasWritten = false;
  /** The latest failed attempt. It is undefined if no attempt has failed since the last written batch. */
  #latestFailure: AttemptFailure | undefined;
  #isFull = false;
  #fullBytes = 0;
  /**
   * A batch is full when it uses this much memory. If the partition has rejected batches as too large, the limit is
   * half the size of the smallest rejected batch.
   */
  #memoryBytesMax = Infinity;

  constructor(context: ProducerContext, place: TopicPartition, onSealed: () => void) {
    this.#context = context;
    this.#place = place;
    this.#key = partitionKey(place);
    this.#onSealed = onSealed;
    this.#delivery = new PartitionDelivery(context.delivery);
    context.requestProducerId(this);
  }

  get isIdle(): boolean {
    return this.#openBatch === undefined && this.#delivery.isIdle;
  }

  get wakeAtMs(): number {
    return this.#delivery.wakeAtMs;
  }

  /** Throws an error if the record does not even fit into an empty batch. */
  append(borrowedRecord: NewRecord): ProducerBatch {
    if (this.#isFull) this.seal();
    let batch = this.#openBatch ?? this.#openNewBatch();
    let sizeBefore = batch.encoder.sizeBytesAtLeast;
    let outcome = batch.encoder.append(borrowedRecord);
    if (outcome === 'batch-full') {
      this.seal();
      batch = this.#openNewBatch();
      sizeBefore = batch.encoder.sizeBytesAtLeast;
      outcome = batch.encoder.append(borrowedRecord);
    }
    if (outcome !== 'appended') throw this.#tooLarge(batch);
    const { encoder } = batch;
    const sizeBytes = encoder.sizeBytesAtLeast;
    const memoryBytes = sizeBytes - sizeBefore + recordOverheadBytes;
    batch.memoryBytes += memoryBytes;
    this.#context.memory.reserve(memoryBytes);
    if (encoder.recordCount === 1) {
      this.appendQueue.onBatchOpened();
      this.#context.onBatchOpened(this, batch);
    } else if (sizeBytes >= this.#fullBytes || batch.memoryBytes >= this.#memoryBytesMax) this.#isFull = true;
    return batch;
  }

  onLeader(leader: PartitionLeader | undefined): void {
    const isSame = leader?.leaderEpoch === this.#leader?.leaderEpoch && leader?.endpoint === this.#leader?.endpoint;
    this.#leader = leader;
    if (!isSame) this.step({ type: 'leader', leader });
  }

  /** Logs a warning if the partition has records to write, but has accepted none of them for some seconds. */
  #watchProgress(): void {
    const { clock, metadata } = this.#context.client;
    this.#progressTimer = clock.callAfterMs(outageReportMs, () => {
      this.#progressTimer = undefined;
      if (this.isIdle) return;
      // If the whole cluster is unavailable, or if the producer has no producer id, another log message already reports
      // this problem.
      const isReported = metadata.outage !== undefined || !this.#context.hasProducerId;
      if (!this.#hasWritten && !isReported) this.#reportOutage();
      this.#hasWritten = false;
      this.#watchProgress();
    });
  }

  #reportOutage(): void {
    const { topic, partition } = this.#place;
    const failure = this.#latestFailure;
    const why =
      this.#leader === undefined
        ? 'the partition has no leader'
        : failure === undefined
          ? `the leader at ${this.#leader.endpoint} has not acknowledged the records; the partition may have too few in-sync replicas`
          : errorOfAttempt(failure, this.#place).message;
    this.#context.outages.report(this.#key, { topic, partition }, why);
  }

  failAll(why: 'closed' | 'topic-deleted'): void {
    this.#progressTimer?.cancel();
    this.seal();
    this.step({ type: 'give-up', why });
  }

  onTurnEnd(): void {
    if (this.#openBatch !== undefined) this.step({ type: 'batch-opened' });
  }

  seal(): void {
    const batch = this.#openBatch;
    if (batch === undefined) return;
    this.#openBatch = undefined;
    this.#isFull = false;
    const countedBytes = batch.encoder.sizeBytesAtLeast;
    batch.seal();
    // A non-ASCII character needs several bytes, so the exact size of a text is known only after it is encoded.
    const additionalBytes = batch.encoder.sizeBytes - countedBytes;
    batch.memoryBytes += additionalBytes;
    this.#context.memory.reserve(additionalBytes);
    this.#onSealed();
    this.step({ type: 'sealed', batch });
  }

  step(event: DeliveryEvent<ProducerBatch>): void {
    const effects = this.#delivery.step(event, this.#context.client.clock.monotonicMs());
    for (const effect of effects) this.#perform(effect);
    this.#context.onStepped(this);
  }

  #openNewBatch(): ProducerBatch {
    const { client, settings } = this.#context;
    const expiresAtMs = client.clock.monotonicMs() + settings.deliveryTimeoutMs;
    const batch = new ProducerBatch(this.#place.partition, this.#context.takeEncoder(), expiresAtMs);
    this.#openBatch = batch;
    this.#fullBytes = this.#context.fullBytes;
    if (this.#progressTimer === undefined) {
      this.#hasWritten = false;
      this.#watchProgress();
    }
    return batch;
  }

  #perform(effect: DeliveryEffect<ProducerBatch>): void {
    switch (effect.type) {
      case 'seal':
        return this.seal();
      case 'send': {
        const { attempt, batch, leader, producer } = effect;
        return this.#context.streamTo(leader.endpoint).send({
          topicId: this.#place.topicId,
          partition: this.#place.partition,
          leaderEpoch: leader.leaderEpoch,
          ownedBatch: batch.bytesWith(producer),
          onEnd: (end) => this.step({ type: 'ended', attempt, end }),
        });
      }
      case 'halve':
        return this.#halve(effect.batch);
      case 'settle': {
        const { batch, outcome } = effect;
        return this.#context.notifier.add({ bytes: batch.memoryBytes, notify: () => this.#settle(batch, outcome) });
      }
      case 'attempt-failed':
        return this.#onAttemptFailed(effect.end);
      case 'renew-producer':
        return this.#context.requestProducerId(this, effect.oldId);
      default:
        return assertUnreachable(effect);
    }
  }

  #halve(batch: ProducerBatch): void {
    const { topic, partition } = this.#place;
    const halves = batch.halve(() => this.#context.takeEncoder());
    if (batch.mayReuseEncoder) this.#context.returnEncoder(batch.encoder);
    // The two halves replace the original batch, so the number of batches increases by one.
    this.appendQueue.onBatchOpened();
    this.#context.onHalved(batch, halves);
    this.#memoryBytesMax = Math.min(this.#memoryBytesMax, halves[0].memoryBytes);
    const { eventLog } = this.#context.client;
    eventLog.emit('debug', 'the producer splits a batch that is too large for its topic', { topic, partition });
    this.step({ type: 'halved', batch, halves });
  }

  #settle(batch: ProducerBatch, outcome: BatchOutcome): void {
    assert(batch !== this.#openBatch, 'C1: a batch must be closed before it is acknowledged or fails');
    this.#context.memory.release(batch.memoryBytes);
    if (outcome.type === 'written') {
      this.#hasWritten = true;
      this.#latestFailure = undefined;
      this.#context.outages.onSuccess(this.#key);
      if (batch.mayReuseEncoder) this.#context.returnEncoder(batch.encoder);
      batch.settleWritten(outcome.baseOffset);
    } else batch.settleFailed(errorOfOutcome(outcome, this.#place, this.#context.client.metadata.outage));
    this.#context.onSettled(batch);
    this.appendQueue.onSettled();
  }

  #onAttemptFailed(failure: AttemptFailure): void {
    this.#latestFailure = failure;
    const { metadata, eventLog } = this.#context.client;
    const { topic, partition } = this.#place;
    const why = failure.type === 'refused' ? failure.problem.message : failure.status.message;
    eventLog.emit('debug', 'the producer sends a batch again', { topic, partition, why });
    metadata.onLeaderHint(this.#place, failure.type === 'refused' ? failure.problem.leader : undefined);
  }

  #tooLarge(batch: ProducerBatch): OdradekError {
    assert(batch.encoder.recordCount === 0, 'a record that fits into an empty batch must not be rejected as too large');
    this.#openBatch = undefined;
    this.#context.returnEncoder(batch.encoder);
    const { topic } = this.#place;
    const { recordBytesMax } = this.#context.settings;
    return new OdradekError({
      code: 'message-too-large',
      message: `a record for ${topic} is larger than the limit of this producer: ${recordBytesMax} bytes (recordBytesMax)`,
      facts: { topic, recordBytesMax },
    });
  }
}

export class TopicSender {
  readonly topicId: KnownTopic['topicId'];
  readonly #context: ProducerContext;
  readonly #name: string;
  readonly #senders: (PartitionSender | undefined)[] = [];
  readonly #partitioner: StickyPartitioner;
  #partitionCount: number;
  #ended: OdradekError | undefined;
  /** This object is reused for every record, which is safe because the encoder copies the fields of each record. */
  readonly #record: ScratchRecord = { key: null, value: null, timestampMs: 0, headers: undefined };

  constructor(context: ProducerContext, { name, topicId, partitions }: KnownTopic) {
    this.#context = context;
    this.#name = name;
    this.topicId = topicId;
    this.#partitionCount = partitions.length;
    const hasLeader = (partition: number): boolean => this.#leaderOf(partition) !== undefined;
    this.#partitioner = new StickyPartitioner(context.client.random, partitions.length, hasLeader);
  }

  /** Adds the record to a batch and returns the batch. Throws an error if the producer cannot send the record. */
  append(given: RecordToSend): ProducerBatch {
    if (this.#ended !== undefined) throw this.#ended;
    const record = readRecord(this.#name, given, this.#context, this.#record);
    const requested = requestedPartition(given);
    const partition =
      requested === undefined
        ? this.#choosePartition(record)
        : checkPartition(this.#name, requested, this.#partitionCount);
    return (this.#senders[partition] ?? this.#openPartition(partition)).append(record);
  }

  /**
   * Returns a promise that a `sendMany` call must await after it has opened a batch. Returns undefined if the call can
   * add more records at once.
   */
  waitTurn(partition: number, group: SendManyProgress): Promise<true> | undefined {
    return group.isSettled ? undefined : this.#senders[partition]?.appendQueue.wait(group.time);
  }

  onMetadata({ partitions }: KnownTopic): void {
    this.#partitionCount = partitions.length;
    for (const [partition, sender] of this.#senders.entries()) sender?.onLeader(this.#leaderOf(partition));
    // Records without a key go to the current partition. If it has no leader, later records go to another partition.
    if (this.#leaderOf(this.#partitioner.current) === undefined) this.#partitioner.switchPartition(partitions.length);
  }

  /** Fails all unsettled records of the topic, and rejects new records. */
  failAll(why: 'closed' | 'topic-deleted'): void {
    this.#ended = new OdradekError({
      code: failures[why][0],
      message: `cannot send more records to ${this.#name}: ${why === 'closed' ? 'the producer was closed' : 'the topic was deleted'}`,
      facts: { topic: this.#name },
    });
    for (const sender of this.#senders) sender?.failAll(why);
  }

  #choosePartition(record: NewRecord): number {
    const { partitioner } = this.#context.settings;
    const partitionCount = this.#partitionCount;
    if (typeof partitioner === 'function') {
      const { key, value, headers } = record;
      const chosen = partitioner({ topic: this.#name, key, value, headers, partitionCount });
      return checkPartition(this.#name, chosen, partitionCount);
    }
    if (partitioner === 'key-hash' && record.key !== null) return partitionOfKey(record.key, partitionCount);
    const { current } = this.#partitioner;
    if (partitioner === 'round-robin') this.#partitioner.switchPartition(partitionCount);
    return current;
  }

  #openPartition(partition: number): PartitionSender {
    const place = { topic: this.#name, topicId: this.topicId, partition };
    const onSealed = (): void => this.#partitioner.onBatchClosed(partition, this.#partitionCount);
    const sender = new PartitionSender(this.#context, place, onSealed);
    this.#senders[partition] = sender;
    sender.onLeader(this.#leaderOf(partition));
    return sender;
  }

  #leaderOf(partition: number): PartitionLeader | undefined {
    return this.#context.client.metadata.view.findLeader({ topicId: this.topicId, partition });
  }
}
