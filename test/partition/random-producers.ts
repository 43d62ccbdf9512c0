/**
 * Idempotent producers for random runs, with acks=all. Each producer has up to five batches in flight, and sends them
 * again with the same sequence numbers until it gets a response. A producer that the partition has evicted continues
 * with a new id or with its next epoch, without its open batches.
 */
import { expect } from 'vitest';
import type { RequestId, PartitionEffect } from '../../src/partition/events.ts';
import { testBatch, textOf } from './batch-fixture.ts';
import { noDeadlineMs, type TestCluster } from './test-cluster.ts';
import type { TestReplica } from './test-replica.ts';

interface SentBatch {
  readonly sequence: number;
  readonly text: string;
  readonly records: number;
  isDone: boolean;
  offset: number | undefined;
  /** Attempts that may have appended the batch. */
  readonly unresolved: Set<RequestId>;
}

interface RandomProducer {
  readonly id: number;
  readonly epoch: number;
  isEvicted: boolean;
  nextSequence: number;
  readonly batches: SentBatch[];
}

const inFlightMax = 5;

export class RandomProducers {
  readonly #producers: RandomProducer[];
  readonly #evicted: RandomProducer[] = [];
  readonly #requests = new Map<RequestId, { readonly batch: SentBatch; readonly producer: RandomProducer }>();
  readonly #below: (bound: number) => number;

  constructor(count: number, integerBelow: (bound: number) => number) {
    this.#below = integerBelow;
    this.#producers = Array.from({ length: count }, (_, at) => newProducer(100 + at));
  }

  /** Returns a new batch, or a batch that the producer sends again. */
  send(cluster: TestCluster, to: TestReplica, deadlineMs: number): void {
    const producer = this.#producers[this.#below(this.#producers.length)];
    if (producer === undefined) return;
    const undone = producer.batches.filter(({ isDone }) => !isDone);
    const again = undone[this.#below(undone.length + 1)];
    if (again === undefined && undone.length >= inFlightMax) return;
    this.#send(cluster, to, producer, again ?? this.#newBatch(producer), deadlineMs);
  }

  onEffect(effect: PartitionEffect): void {
    if (effect.type === 'produce-refused') this.#onRefused(effect);
    if (effect.type !== 'produce-done') return;
    const batch = this.#requests.get(effect.requestId)?.batch;
    if (batch === undefined) return;
    if (batch.offset !== undefined) expect(effect.baseOffset, 'I2: a retry gets the first offset').toBe(batch.offset);
    batch.isDone = true;
    batch.offset = effect.baseOffset;
  }

  /** Returns the remaining batches of the producers in order. */
  finish(cluster: TestCluster, to: TestReplica): void {
    for (const producer of this.#producers) {
      for (const batch of producer.batches) {
        if (!batch.isDone) this.#send(cluster, to, producer, batch, noDeadlineMs);
      }
    }
  }

  /**
   * I1, P18: every batch is in the log once, in the order of the sequence numbers. I6: the last batches of an evicted
   * producer may be missing.
   */
  check(committed: readonly { readonly ownedBytes: Uint8Array }[]): void {
    const texts = committed.map(({ ownedBytes }) => textOf(ownedBytes).split('/')[0] ?? '');
    for (const { id, epoch, batches, isEvicted } of [...this.#producers, ...this.#evicted]) {
      const held = texts.filter((text) => text.startsWith(`p${id}.${epoch}-`));
      const sent = batches.filter(({ text, isDone, unresolved }) => {
        return !isEvicted || isDone || (unresolved.size > 0 && held.includes(text));
      });
      expect(held).toEqual(sent.map(({ text }) => text));
    }
  }

  /** P17: the rejected attempt has not appended the batch. */
  #onRefused({ requestId, problem }: Extract<PartitionEffect, { type: 'produce-refused' }>): void {
    const { batch, producer } = this.#requests.get(requestId) ?? {};
    batch?.unresolved.delete(requestId);
    const at = this.#producers.findIndex((each) => each === producer);
    if (problem.type !== 'unknown-producer' || producer === undefined || at < 0) return;
    // The first batch of the producer may still be in flight, so the second batch can arrive first.
    if (producer.batches.every(({ isDone }) => !isDone) && batch?.sequence !== 0) return;
    producer.isEvicted = true;
    this.#evicted.push(producer);
    this.#producers[at] =
      this.#below(2) === 0
        ? newProducer(producer.id, producer.epoch + 1)
        : newProducer(100 + this.#producers.length + this.#evicted.length - 1);
  }

  #newBatch(producer: RandomProducer): SentBatch {
    const sequence = producer.nextSequence;
    const records = 1 + this.#below(3);
    const batch = {
      sequence,
      text: `p${producer.id}.${producer.epoch}-${sequence}`,
      records,
      isDone: false,
      offset: undefined,
      unresolved: new Set<RequestId>(),
    };
    producer.nextSequence += records;
    producer.batches.push(batch);
    return batch;
  }

  #send(cluster: TestCluster, to: TestReplica, producer: RandomProducer, batch: SentBatch, deadlineMs: number): void {
    const { id, epoch } = producer;
    const bytes = testBatch(batch.text, { id, epoch, sequence: batch.sequence }, batch.records);
    const requestId = cluster.nextRequestId;
    this.#requests.set(requestId, { batch, producer });
    batch.unresolved.add(requestId);
    cluster.produce(to, bytes, { acks: 'all', deadlineMs });
  }
}

function newProducer(id: number, epoch = 0): RandomProducer {
  return { id, epoch, isEvicted: false, nextSequence: 0, batches: [] };
}
