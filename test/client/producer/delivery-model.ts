/**
 * Runs the delivery core with a model of all possible events: lost connections, late and missing responses, late copies
 * of batches, leader changes that lose unacknowledged batches, evicted producers, errors of every kind, and timeouts.
 *
 * The model checks sequence numbers with the real code of brokers. At the end, the test compares the log with the
 * reported outcomes.
 */
import { assert } from '../../../src/base/assert.ts';
import type { ErrorName } from '../../../src/base/errors.ts';
import { brokerId, producerId } from '../../../src/base/ids.ts';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import {
  PartitionDelivery,
  type AttemptOutcome,
  type BatchOutcome,
  type ClosedBatch,
  type DeliveryEffect,
  type DeliveryEvent,
  type SequenceStamp,
} from '../../../src/client/producer/delivery.ts';
import type { AssignedBatch, BatchProducer } from '../../../src/partition/batch.ts';
import { ProducerSequences } from '../../../src/partition/producer-state.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';

interface ModelBatch extends ClosedBatch {
  readonly number: number;
  readonly isPoison: boolean;
  /** Distance to the number of the next batch. The distance shrinks when the core splits a batch. */
  readonly share: number;
}

/** A request in flight, or the response to this request. */
interface Copy {
  readonly attempt: number;
  readonly batch: ModelBatch;
  readonly producer: SequenceStamp;
  readonly epoch: number;
}

interface LogEntry extends AssignedBatch {
  /** Number of the batch; undefined for a batch of another producer. */
  readonly number: number | undefined;
  isCommitted: boolean;
}

const deliveryMsMax = 3_000;
const lingerMs = 5;
const producersMax = 2;

export class DeliveryModel {
  readonly #random: SimulatedRandom;
  readonly #delivery = new PartitionDelivery<ModelBatch>({
    lingerMs,
    deliveryMsMax,
    pauseMs: (failures) => {
      assert(Number.isInteger(failures) && failures >= 1, 'a pause follows a failure', { failures });
      return 5 * failures;
    },
  });
  readonly outcomes = new Map<number, BatchOutcome>();
  /** The batches that the partition contains. */
  log: LogEntry[] = [];
  sealed = 0;
  /** Number of new producer ids that were requested after an eviction. */
  renewals = 0;
  #numbers = 0;
  /** Maximum number of records in a batch of the topic. */
  #recordsMax: number;
  #nowMs = 0;
  #epoch = 1;
  #hasLeader = true;
  #gathering = 0;
  #gatheringSinceMs = 0;
  #sequences = new ProducerSequences({ producersMax });
  /** Ids are assigned in ascending order. */
  #latestProducerId = 7;
  /** Copies on the current connection, in order. */
  #copies: Copy[] = [];
  /** Copies on lost connections. Copies on lost connections arrive at any time, or never. */
  #strays: Copy[] = [];
  /** Batches that the partition has appended but not acknowledged yet. */
  #unanswered: { copy: Copy; baseOffset: number }[] = [];

  constructor(random: SimulatedRandom) {
    this.#random = random;
    this.#recordsMax = random.pick([3, Infinity]);
    this.#step({ type: 'producer', producerId: this.#latestProducerId });
    this.#announceLeader();
  }

  run(steps: number): void {
    for (let step = 0; step < steps; step += 1) this.#act();
    // All copies that can still arrive are delivered before and after the last batches fail.
    this.#copies.forEach((copy) => this.#strays.push(copy));
    this.#copies = [];
    this.#nowMs += 2 * deliveryMsMax;
    this.#step({ type: 'time' });
    for (const copy of this.#random.shuffled(this.#strays)) this.#arrive(copy);
  }

  get isIdle(): boolean {
    return this.#delivery.isIdle;
  }

  #act(): void {
    const random = this.#random;
    this.#nowMs += random.integerBelow(4);
    const what = random.integerBelow(100);
    if (what < 30) this.#gather();
    else if (what < 60) this.#arriveNext();
    else if (what < 80) this.#commitNext();
    else if (what < 84) this.#loseConnection();
    else if (what < 86) this.#changeLeader();
    else if (what < 88) this.#arriveStray();
    else if (what < 89) this.#nowMs += random.integerBelow(deliveryMsMax);
    else if (what < 91) this.#step({ type: 'flush' });
    else if (what < 93) this.#seal();
    // The config of the topic changes.
    else if (what < 94) this.#recordsMax = random.pick([1, 3, Infinity]);
    else if (what < 95) this.#arriveStrays();
    else if (what < 96) this.#writeAsOthers();
    if (this.#delivery.wakeAtMs <= this.#nowMs) this.#step({ type: 'time' });
    assert(this.#delivery.wakeAtMs > this.#nowMs, 'the time of the next event is in the future');
  }

  #gather(): void {
    if (this.#gathering === 0) this.#gatheringSinceMs = this.#nowMs;
    this.#gathering += 1;
    this.#step({ type: 'batch-opened' });
  }

  #seal(): void {
    if (this.#gathering === 0) return;
    const recordCount = this.#gathering;
    this.#gathering = 0;
    const isPoison = this.#random.chance(0.03);
    const batch = {
      number: this.#numbers++,
      recordCount,
      isPoison,
      share: 1,
      expiresAtMs: this.#gatheringSinceMs + deliveryMsMax,
    };
    this.sealed += 1;
    this.#step({ type: 'sealed', batch });
  }

  #step(event: DeliveryEvent<ModelBatch>): void {
    for (const effect of this.#delivery.step(event, this.#nowMs)) this.#perform(effect);
  }

  #perform(effect: DeliveryEffect<ModelBatch>): void {
    if (effect.type === 'seal') this.#seal();
    if (effect.type === 'halve') this.#halve(effect.batch);
    if (effect.type === 'renew-producer') {
      this.renewals += 1;
      this.#step({ type: 'producer', producerId: (this.#latestProducerId += 1) });
    }
    if (effect.type === 'settle') {
      assert(!this.outcomes.has(effect.batch.number), 'C1: a batch must not be settled twice', { ...effect });
      this.outcomes.set(effect.batch.number, effect.outcome);
    }
    if (effect.type !== 'send') return;
    const { attempt, batch, producer, leader } = effect;
    this.#copies.push({ attempt, batch, producer, epoch: leader.leaderEpoch });
    const underWay = [...this.#unanswered.map(({ copy }) => copy), ...this.#copies];
    const current = underWay.filter((each) => each.epoch === this.#epoch && !this.outcomes.has(each.batch.number));
    assert(new Set(current.map((each) => each.batch.number)).size <= 5, 'C5: at most five batches are in flight');
  }

  #halve(batch: ModelBatch): void {
    const middle = Math.ceil(batch.recordCount / 2);
    // The number of the second half is between the numbers of the first half and the next batch, so that the test can
    // check the order.
    const first = { ...batch, recordCount: middle, share: batch.share / 2 };
    const second = { ...first, recordCount: batch.recordCount - middle, number: batch.number + first.share };
    this.sealed += 1;
    this.#step({ type: 'halved', batch, halves: [first, second] });
  }

  #arriveNext(): void {
    const copy = this.#copies.shift();
    if (copy !== undefined) this.#arrive(copy);
  }

  #arriveStray(): void {
    const [copy] = this.#strays.splice(this.#random.integerBelow(this.#strays.length + 1), 1);
    if (copy !== undefined) this.#arrive(copy);
  }

  /** A connection that was blocked delivers its copies after the client has replaced it. */
  #arriveStrays(): void {
    for (const copy of this.#strays.splice(0)) this.#arrive(copy);
  }

  #arrive(copy: Copy): void {
    const { batch, producer, epoch } = copy;
    if (!this.#hasLeader || epoch !== this.#epoch) return this.#refuse(copy, 'not-leader');
    if (batch.isPoison) return this.#refuse(copy, 'invalid-record');
    if (batch.recordCount > this.#recordsMax) return this.#refuse(copy, 'message-too-large');
    if (this.#random.chance(0.02)) return this.#refuse(copy, 'limit-reached');
    const { recordCount } = batch;
    const { baseSequence } = producer;
    const facts = {
      producerId: producerId(producer.id),
      producerEpoch: producer.epoch,
      baseSequence,
      lastSequence: baseSequence + recordCount - 1,
    };
    const judged = this.#sequences.check(facts);
    if (judged.type === 'duplicate') return this.#await(copy, judged.batch.baseOffset);
    if (judged.type === 'duplicate-sequence') return this.#answer(copy, { type: 'written', baseOffset: undefined });
    if (judged.type !== 'next') return this.#refuse(copy, judged.type);
    return this.#await(copy, this.#append(facts, recordCount, batch.number));
  }

  #append(producer: BatchProducer, recordCount: number, number: number | undefined): number {
    const baseOffset = offset(this.log.at(-1)?.nextOffset ?? 0);
    const nextOffset = offset(baseOffset + recordCount);
    const stamped = { ownedBytes: new Uint8Array(0), maxTimestampMs: 0, leaderEpoch: leaderEpoch(this.#epoch) };
    const entry = {
      ...stamped,
      isTransactional: false,
      marker: undefined,
      baseOffset,
      nextOffset,
      producer,
      number,
      isCommitted: false,
    };
    this.log.push(entry);
    this.#sequences.replay(entry);
    return baseOffset;
  }

  /** One other producer does not evict the tested producer, but two other producers do. */
  #writeAsOthers(): void {
    for (let left = this.#random.integerBetween(1, producersMax); left > 0; left -= 1) {
      this.#latestProducerId += 1;
      const id = producerId(this.#latestProducerId);
      this.#append({ producerId: id, producerEpoch: 0, baseSequence: 0, lastSequence: 0 }, 1, undefined);
    }
  }

  #await(copy: Copy, baseOffset: number): void {
    this.#unanswered.push({ copy, baseOffset });
  }

  /** Commits the next batch and all batches before it. */
  #commitNext(): void {
    const next = this.#unanswered.shift();
    if (next === undefined) return;
    for (const entry of this.log) if (entry.baseOffset <= next.baseOffset) entry.isCommitted = true;
    this.#answer(next.copy, { type: 'written', baseOffset: next.baseOffset });
  }

  #refuse(copy: Copy, error: ErrorName): void {
    this.#answer(copy, { type: 'refused', problem: { error, message: error } });
  }

  /** Copies on lost connections get no response. Some responses report an unknown outcome. */
  #answer({ attempt }: Copy, end: AttemptOutcome): void {
    if (this.#lost.has(attempt)) return;
    const unknown = { error: 'outcome-unknown', message: 'outcome unknown' } as const;
    const isUnknown = end.type === 'written' && this.#random.chance(0.05);
    this.#step({ type: 'ended', attempt, end: isUnknown ? { type: 'refused', problem: unknown } : end });
  }

  readonly #lost = new Set<number>();

  #loseConnection(): void {
    const status = { name: 'unavailable', message: 'gone', details: undefined } as const;
    const copies = [...this.#unanswered.map(({ copy }) => copy), ...this.#copies];
    this.#strays.push(...this.#copies);
    this.#unanswered = [];
    this.#copies = [];
    for (const { attempt } of copies) this.#lost.add(attempt);
    for (const { attempt } of copies)
      this.#step({ type: 'ended', attempt, end: { type: 'lost', status, isUnsent: false } });
  }

  /** The new leader has all acknowledged batches, and some of the other batches. */
  #changeLeader(): void {
    const committed = this.log.filter(({ isCommitted }) => isCommitted).length;
    this.log = this.log.slice(0, this.#random.integerBetween(committed, this.log.length));
    this.#sequences = new ProducerSequences({ producersMax });
    for (const entry of this.log) this.#sequences.replay(entry);
    this.#epoch += 1;
    this.#hasLeader = this.#random.chance(0.8);
    for (const { copy } of this.#unanswered.splice(0)) this.#refuse(copy, 'outcome-unknown');
    if (this.#random.chance(0.5)) this.#strays.push(...this.#copies.splice(0));
    this.#announceLeader();
  }

  #announceLeader(): void {
    const leader = { brokerId: brokerId(1), endpoint: 'b1:7091', leaderEpoch: leaderEpoch(this.#epoch) };
    this.#step({ type: 'leader', leader: this.#hasLeader ? leader : undefined });
  }
}
