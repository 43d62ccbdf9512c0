/**
 * Producers and consumers of a simulated cluster, which record all requests and responses. The clients run outside of
 * the simulated machines, use the newest metadata of any broker, and call the partition handles directly.
 */
import { assert } from '../../../src/base/assert.ts';
import { offset, type Offset } from '../../../src/base/positions.ts';
import { producerId, type BrokerId, type TopicIdPartition } from '../../../src/base/ids.ts';
import type { PartitionHandle, ProduceOutcome } from '../../../src/broker/partition-handles.ts';
import { sequenceCount } from '../../../src/partition/batch.ts';
import type { Acks } from '../../../src/partition/events.ts';
import { BatchEncoder } from '../../../src/record/encoder.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import type { SimulatedWorld } from '../../../src/simulation/world.ts';
import type {
  HistoryAcks,
  HistoryLine,
  HistoryValue,
  LocatedValue,
  SendTerms,
} from '../../../src/testing/history/history.ts';
import { valuesOf, type PollLine, type SendLine } from '../../testing/history/client.ts';
import type { BrokerUnderTest } from './broker-under-test.ts';

/** State that all clients share. */
export interface ClientWorld {
  readonly world: SimulatedWorld;
  readonly random: SimulatedRandom;
  readonly brokers: readonly BrokerUnderTest[];
  readonly write: (partition: number, line: HistoryLine) => void;
  readonly leaderOf: (key: TopicIdPartition) => BrokerId | undefined;
  /** Each producer id is assigned only once. */
  readonly nextProducerId: () => number;
  /** Number of different keys. If undefined, the records have no key. */
  readonly keysCount: number | undefined;
}

export const topic = 'orders';
const waitMs = 2_000;
const retryMs = 100;
const attemptsMax = 40;
const encoder = new BatchEncoder({ batchBytesTarget: 16_384, batchBytesMax: 65_536 });

interface Send {
  readonly key: TopicIdPartition;
  readonly value: string;
  readonly batch: () => Uint8Array;
  /** True if an attempt may have appended the batch. */
  mayBeDone: boolean;
  attempts: number;
}

export class ClusterProducer {
  readonly number: number;
  readonly acks: Acks;
  readonly isIdempotent: boolean;
  readonly #shared: ClientWorld;
  #id: number;
  readonly #sequences = new Map<number, number>();
  #sending: Send | undefined;
  #values = 0;

  constructor(shared: ClientWorld, options: { number: number; acks: Acks; isIdempotent: boolean }) {
    this.#shared = shared;
    this.number = options.number;
    this.acks = options.acks;
    this.isIdempotent = options.isIdempotent;
    this.#id = shared.nextProducerId();
  }

  get isBusy(): boolean {
    return this.#sending !== undefined;
  }

  send(key: TopicIdPartition): void {
    if (this.#sending !== undefined) return;
    this.#values += 1;
    const value = `p${this.number}-${this.#values}`;
    const sequence = this.#sequences.get(key.partition) ?? 0;
    const producer = { id: producerId(this.#id), epoch: 0, baseSequence: sequence };
    // Each attempt has a separate copy of the bytes, because the leader writes the offsets into the batch.
    const terms = { acks: this.acks satisfies HistoryAcks, idempotent: this.isIdempotent, ...this.#drawKey() };
    const batch = (): Uint8Array => {
      const timestampMs = 1_700_000_000_000 + Math.floor(this.#shared.world.nowMs);
      const headers = terms.tombstone === true ? [{ name: 'value', value }] : [];
      encoder.append({ key: terms.key ?? null, value: terms.tombstone === true ? null : value, headers, timestampMs });
      return encoder.finishOwned(this.isIdempotent ? { producer } : {});
    };
    this.#sending = { key, value, batch, mayBeDone: false, attempts: 0 };
    this.#write(key, { type: 'invoke', value, ...terms });
    this.#attempt(this.#sending);
  }

  #drawKey(): Pick<SendTerms, 'key' | 'tombstone'> {
    const { keysCount, random } = this.#shared;
    return keysCount === undefined ? {} : { key: `k${random.integerBelow(keysCount)}`, tombstone: random.chance(0.2) };
  }

  #attempt(send: Send): void {
    if (send.attempts === attemptsMax) return this.#giveUp(send, 'no attempt was answered');
    send.attempts += 1;
    const { leaderOf, brokers, world } = this.#shared;
    const leader = brokers.find(({ id }) => id === leaderOf(send.key));
    const partitionHandle = partitionHandleOf(leader, send.key);
    if (leader === undefined || partitionHandle === undefined) return this.#again(send);
    let isEnded = false;
    const onEnd = (end: ProduceOutcome | undefined): void => {
      if (isEnded) return;
      isEnded = true;
      this.#onEnd(send, end);
    };
    const { process } = leader;
    const start = process.starts;
    // A request without a response may have succeeded.
    world.scheduler.after(2 * waitMs, () => onEnd(undefined));
    process.run(() => {
      const asked = { acks: this.acks, ownedBatch: send.batch(), leaderEpoch: undefined };
      const deadlineMs = leader.life?.ports.clock.monotonicMs() ?? 0;
      partitionHandle.produce({ ...asked, deadlineMs: deadlineMs + waitMs }, (end) => {
        if (process.starts === start) onEnd(end);
      });
    });
    return undefined;
  }

  #onEnd(send: Send, end: ProduceOutcome | undefined): void {
    const { reached } = this.#shared.world;
    reached.count(`cluster: produce ${end === undefined ? 'unanswered' : end.type}`);
    if (end?.type === 'done') {
      const { baseOffset } = end;
      const value = baseOffset === undefined ? send.value : ([baseOffset, send.value] as const);
      this.#sequences.set(send.key.partition, ((this.#sequences.get(send.key.partition) ?? 0) + 1) % sequenceCount);
      this.#sending = undefined;
      this.#write(send.key, { type: 'ok', value });
      return;
    }
    if (end?.type !== 'refused') send.mayBeDone = true;
    if (send.mayBeDone && !this.isIdempotent) this.#giveUp(send, 'outcome unknown');
    else if (end?.type === 'refused' && !passesByItself(end.problem.type)) {
      this.#giveUp(send, end.problem.type);
      this.#restart();
    } else this.#again(send);
  }

  #again(send: Send): void {
    this.#shared.world.scheduler.after(retryMs, () => this.#attempt(send));
  }

  #giveUp(send: Send, error: string): void {
    this.#sending = undefined;
    this.#write(send.key, { type: send.mayBeDone ? 'info' : 'fail', value: send.value, error });
    if (send.mayBeDone) this.#restart();
  }

  /**
   * Continues with a new producer id. After an unknown outcome, the producer does not know its next sequence number.
   */
  #restart(): void {
    this.#id = this.#shared.nextProducerId();
    this.#sequences.clear();
  }

  #write({ partition }: TopicIdPartition, ending: SendLine): void {
    const { world, write } = this.#shared;
    write(partition, { t: Math.floor(world.nowMs), process: this.number, f: 'send', topic, partition, ...ending });
  }
}

function passesByItself(problem: string): boolean {
  return !['out-of-order-sequence', 'unknown-producer', 'stale-producer-epoch'].includes(problem);
}

/** Reads one partition from the start, repeatedly, from the leader or from a follower. */
export class ClusterConsumer {
  readonly number: number;
  readonly key: TopicIdPartition;
  readonly #shared: ClientWorld;
  #next: Offset = offset(0);
  #isPolling = false;
  #isAssigned = false;
  /** High watermark in the latest response of a leader. */
  watermark: Offset | undefined;
  /** The records that the consumer has read: values by offset. */
  readonly values = new Map<number, HistoryValue>();

  constructor(shared: ClientWorld, number: number, key: TopicIdPartition) {
    this.#shared = shared;
    this.number = number;
    this.key = key;
  }

  get next(): Offset {
    return this.#next;
  }

  poll(allowFollower: boolean): void {
    if (this.#isPolling) return;
    const { brokers, leaderOf, random, world } = this.#shared;
    const broker = allowFollower ? random.pick(brokers) : brokers.find(({ id }) => id === leaderOf(this.key));
    const partitionHandle = partitionHandleOf(broker, this.key);
    if (broker === undefined || partitionHandle === undefined) return;
    if (!this.#isAssigned) this.#assign();
    this.#isPolling = true;
    this.#write({ type: 'invoke' });
    let isEnded = false;
    const end = (values: readonly LocatedValue[] | undefined): void => {
      if (isEnded) return;
      isEnded = true;
      this.#isPolling = false;
      world.reached.count(values === undefined ? 'cluster: poll failed' : 'cluster: poll done');
      if (values === undefined) this.#write({ type: 'fail' });
      else this.#write({ type: 'ok', topic, partition: this.key.partition, value: values });
    };
    world.scheduler.after(2 * waitMs, () => end(undefined));
    broker.process.run(() => {
      const deadlineMs = (broker.life?.ports.clock.monotonicMs() ?? 0) + waitMs / 4;
      const asked = {
        from: this.#next,
        bytesMin: 1,
        bytesMax: 8192,
        allowFollower,
        leaderEpoch: undefined,
        deadlineMs,
      };
      void partitionHandle.fetch(asked).outcome.then((fetched) => {
        if (isEnded) return;
        if (fetched.type !== 'read') return end(undefined);
        const values = valuesOf(fetched.ownedBytes, this.#next);
        if (allowFollower && values.length > 0 && broker.id !== leaderOf(this.key))
          world.reached.count('cluster: read from a follower');
        if (!allowFollower) this.watermark = fetched.highWatermark;
        assert(fetched.next >= this.#next, 'a fetch continues after the last record', () => ({ next: fetched.next }));
        this.#next = fetched.next;
        for (const [at, value] of values) this.values.set(at, value);
        end(values);
      });
    });
  }

  #assign(): void {
    this.#isAssigned = true;
    const { world, write } = this.#shared;
    const value = [{ topic, partition: this.key.partition, offset: 0 }];
    write(this.key.partition, { t: Math.floor(world.nowMs), process: this.number, f: 'assign', type: 'ok', value });
  }

  #write(ending: PollLine): void {
    const { world, write } = this.#shared;
    write(this.key.partition, { t: Math.floor(world.nowMs), process: this.number, f: 'poll', ...ending });
  }
}

function partitionHandleOf(broker: BrokerUnderTest | undefined, key: TopicIdPartition): PartitionHandle | undefined {
  const found = broker?.life?.host?.find(key);
  return found === undefined || 'type' in found ? undefined : found;
}
