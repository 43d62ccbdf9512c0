/**
 * Kafka clients of the simulation: a producer that sends several batches without waiting, and a reader of one partition.
 * They find the leaders with metadata requests, and record all requests and responses.
 */
import { producerId } from '../../../src/base/ids.ts';
import { offset, type Offset } from '../../../src/base/positions.ts';
import { fetchApi, initProducerIdApi, produceApi } from '../../../src/kafka/messages/data.ts';
import { metadataApi } from '../../../src/kafka/messages/metadata.ts';
import { delay, type Clock } from '../../../src/ports/clock.ts';
import { BatchEncoder } from '../../../src/record/encoder.ts';
import { BatchHeader } from '../../../src/record/header.ts';
import { splitBatches } from '../../../src/record/decompress.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import type { HistoryAcks, HistoryLine } from '../../../src/testing/history/history.ts';
import { KafkaTestClient, noTopicId } from '../../kafka/kafka-client.ts';
import { valuesOf, type SendLine } from '../../testing/history/client.ts';
import { threeKafkaListeners } from '../three-nodes.ts';
import type { LogReaderOptions } from './log-reader.ts';
import { topic, type SendingWorld } from './sending-client.ts';

const responseMsMax = 2_000;
const retryMs = 50;
const producersMax = 3;
/** Kafka's producers have at most this number of requests in flight. */
const inFlightMax = 5;
const acksNumbers = { all: -1, leader: 1, none: 0 } as const;

const errors = { timedOut: 7, outOfOrder: 45, duplicate: 46, fenced: 47, unknownProducer: 59 } as const;
const fatalErrors = new Set<number>([errors.outOfOrder, errors.fenced, errors.unknownProducer]);

/** The connections of one program. A connection that does not respond in time is closed. */
export class KafkaConnections {
  readonly #ports: Pick<ProcessPorts, 'network' | 'clock'>;
  readonly #clients = new Map<string, KafkaTestClient>();
  #turn = 0;

  constructor(ports: Pick<ProcessPorts, 'network' | 'clock'>) {
    this.#ports = ports;
  }

  /** Returns a connection to any node. */
  any(): KafkaTestClient {
    this.#turn += 1;
    return this.to(threeKafkaListeners[this.#turn % threeKafkaListeners.length] ?? '');
  }

  /** Returns a connection to the leader of the partition, or undefined if no node knows the leader. */
  async toLeader(partition: number): Promise<KafkaTestClient | undefined> {
    const client = this.any();
    const found = await this.within(client, () =>
      client.call(metadataApi, 7, {
        topics: [{ topicId: noTopicId, name: topic }],
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }),
    );
    const leaderId = found?.topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId;
    const leader = found?.brokers.find(({ nodeId }) => nodeId === leaderId);
    return leader && this.to(`${leader.host}:${leader.port}`);
  }

  /** Returns undefined if the connection ends, or if the response takes too long. */
  async within<Response>(client: KafkaTestClient, call: () => Promise<Response>): Promise<Response | undefined> {
    const timer = this.#ports.clock.callAfterMs(responseMsMax, () => client.close());
    const response = await call().catch(() => undefined);
    timer.cancel();
    return response;
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  to(endpoint: string): KafkaTestClient {
    const known = this.#clients.get(endpoint);
    if (known !== undefined && known.closedAs === undefined) return known;
    const client = new KafkaTestClient(this.#ports.network, endpoint);
    this.#clients.set(endpoint, client);
    return client;
  }
}

interface PendingBatch {
  readonly value: string;
  readonly sequence: number;
  /** True if an attempt may have written the batch. */
  mayBeDone: boolean;
}

interface ProducerIdentity {
  readonly id: number;
  readonly epoch: number;
  readonly sequences: Map<number, number>;
}

export class KafkaSendingClient {
  readonly #world: SendingWorld;
  readonly #ports: ProcessPorts;

  constructor(world: SendingWorld, ports: ProcessPorts) {
    this.#world = world;
    this.#ports = ports;
  }

  async run(): Promise<void> {
    const count = this.#world.random.integerBetween(1, producersMax);
    await Promise.all(Array.from({ length: count }, () => new KafkaProducer(this.#world, this.#ports).run()));
  }
}

class KafkaProducer {
  readonly #world: SendingWorld;
  readonly #clock: Clock;
  readonly #connections: KafkaConnections;
  readonly #acks: HistoryAcks;
  readonly #isIdempotent: boolean;
  readonly #deliveryMsMax: number;
  readonly #encoder = new BatchEncoder({ batchBytesTarget: 16_384, batchBytesMax: 65_536 });
  #number: number;
  #identity: ProducerIdentity | undefined;

  constructor(world: SendingWorld, ports: ProcessPorts) {
    const { random, drawn, nextNumber } = world;
    this.#world = world;
    this.#clock = ports.clock;
    this.#connections = new KafkaConnections(ports);
    this.#acks = drawn('acks', random.pick(['all', 'all', 'all', 'leader', 'none'] as const));
    this.#isIdempotent = this.#acks === 'all' && random.chance(0.8);
    this.#deliveryMsMax = random.pick([1_500, 10_000, 120_000]);
    this.#number = nextNumber();
  }

  async run(): Promise<void> {
    const { random, partitionCount, nextValue, count, nextNumber } = this.#world;
    for (;;) {
      await delay(this.#clock, random.integerBelow(40));
      const partition = random.integerBelow(partitionCount);
      const wanted = this.#isIdempotent ? random.integerBetween(1, inFlightMax) : 1;
      const values = Array.from({ length: wanted }, nextValue).filter((value) => value !== undefined);
      for (const value of values)
        this.#addToHistory(partition, { type: 'invoke', value, acks: this.#acks, idempotent: this.#isIdempotent });
      if (values.length > 0 && !(await this.#deliver(partition, values))) {
        // The producer no longer knows its next sequence number.
        this.#identity = undefined;
        this.#number = nextNumber();
        count('producer closed');
      }
    }
  }

  /** Returns false if the outcome of a batch is unknown, or if the broker refuses the producer. */
  async #deliver(partition: number, values: readonly string[]): Promise<boolean> {
    const deadlineMs = this.#clock.monotonicMs() + this.#deliveryMsMax;
    const identity = await this.#identified(deadlineMs);
    const next = identity?.sequences.get(partition) ?? 0;
    let pending = values.map((value, at): PendingBatch => ({ value, sequence: next + at, mayBeDone: false }));
    identity?.sequences.set(partition, next + values.length);
    while (pending.length > 0) {
      const isLate = this.#clock.monotonicMs() > deadlineMs || (this.#isIdempotent && identity === undefined);
      const mustStop = isLate || (!this.#isIdempotent && pending.some(({ mayBeDone }) => mayBeDone));
      if (mustStop) return this.#giveUp(partition, pending, 'the outcome is unknown');
      const client = await this.#connections.toLeader(partition);
      const left = client === undefined ? pending : await this.#attempt(client, partition, pending, identity);
      if (left === 'refused') return false;
      pending = left;
      if (pending.length > 0) await delay(this.#clock, retryMs);
    }
    return true;
  }

  /** Sends all batches without waiting. Returns the batches that must be sent again. */
  async #attempt(
    client: KafkaTestClient,
    partition: number,
    pending: readonly PendingBatch[],
    identity: ProducerIdentity | undefined,
  ): Promise<PendingBatch[] | 'refused'> {
    for (const batch of pending) {
      const partitionData = [{ index: partition, records: this.#encode(batch, identity) }];
      const topicData = [{ name: topic, topicId: noTopicId, partitionData }];
      const request = { acks: acksNumbers[this.#acks], timeoutMs: responseMsMax / 2, topicData };
      if (client.canSend) client.send(produceApi, 9, request);
    }
    if (this.#acks === 'none') {
      for (const { value } of pending) this.#settle(partition, { type: 'ok', value }, 'written');
      return [];
    }
    const left: PendingBatch[] = [];
    for (const [at, batch] of pending.entries()) {
      const answer = await this.#connections.within(client, () => client.receive(produceApi, 9));
      const row = answer?.response.responses[0]?.partitionResponses[0];
      if (row?.errorCode === 0)
        this.#settle(partition, { type: 'ok', value: [row.baseOffset, batch.value] }, 'written');
      else if (row?.errorCode === errors.duplicate)
        this.#settle(partition, { type: 'ok', value: batch.value }, 'written');
      else if (row !== undefined && fatalErrors.has(row.errorCode) && left.length === 0) {
        // The earlier batches already have an outcome. The next request must not get the unread responses.
        client.close();
        this.#giveUp(partition, pending.slice(at), 'the broker refused the producer');
        return 'refused';
      } else {
        if (row === undefined || row.errorCode === errors.timedOut) batch.mayBeDone = true;
        left.push(batch);
      }
    }
    return left;
  }

  #encode({ value, sequence }: PendingBatch, identity: ProducerIdentity | undefined): Uint8Array {
    const timestampMs = 1_700_000_000_000 + Math.floor(this.#world.nowMs());
    this.#encoder.append({ key: null, value, timestampMs });
    if (identity === undefined) return this.#encoder.finishOwned({});
    const producer = { id: producerId(identity.id), epoch: identity.epoch, baseSequence: sequence };
    return this.#encoder.finishOwned({ producer });
  }

  /** Returns undefined if the producer is not idempotent, or if no broker assigns an id in time. */
  async #identified(deadlineMs: number): Promise<ProducerIdentity | undefined> {
    while (this.#isIdempotent && this.#identity === undefined && this.#clock.monotonicMs() < deadlineMs) {
      const client = this.#connections.any();
      const request = { transactionalId: null, transactionTimeoutMs: 0 };
      const assigned = await this.#connections.within(client, () => client.call(initProducerIdApi, 4, request));
      if (assigned?.errorCode === 0)
        this.#identity = { id: assigned.producerId, epoch: assigned.producerEpoch, sequences: new Map() };
      else await delay(this.#clock, retryMs);
    }
    return this.#identity;
  }

  #giveUp(partition: number, pending: readonly PendingBatch[], error: string): false {
    for (const { value, mayBeDone } of pending)
      this.#settle(
        partition,
        { type: mayBeDone ? 'info' : 'fail', value, error },
        mayBeDone ? 'unknown' : 'not written',
      );
    return false;
  }

  #settle(partition: number, line: SendLine, what: string): void {
    this.#addToHistory(partition, line);
    this.#world.count(what);
    this.#world.onSettled();
  }

  #addToHistory(partition: number, line: SendLine): void {
    const { nowMs, write } = this.#world;
    write({ t: Math.floor(nowMs()), process: this.#number, f: 'send', topic, partition, ...line });
  }
}

/** Reads one partition to its end, repeatedly. */
export class KafkaLogReader {
  readonly #options: LogReaderOptions;
  readonly #connections: KafkaConnections;
  #next: Offset = offset(0);
  /** High watermark in the last response. */
  #watermark = Infinity;

  constructor(options: LogReaderOptions) {
    this.#options = options;
    this.#connections = new KafkaConnections(options);
  }

  get hasReadAll(): boolean {
    return this.#next >= this.#watermark;
  }

  async run(): Promise<void> {
    const { partition, clock } = this.#options;
    this.#write({ f: 'assign', type: 'ok', value: [{ topic, partition, offset: 0 }] });
    let client: KafkaTestClient | undefined;
    for (;;) {
      client ??= await this.#connections.toLeader(partition);
      this.#write({ f: 'poll', type: 'invoke' });
      const read = client === undefined ? undefined : await this.#fetch(client);
      if (read === undefined) {
        client = undefined;
        this.#write({ f: 'poll', type: 'fail' });
        await delay(clock, retryMs);
        continue;
      }
      const { records, highWatermark } = read;
      this.#write({
        f: 'poll',
        type: 'ok',
        topic,
        partition,
        value: valuesOf(records ?? new Uint8Array(0), this.#next),
      });
      const last = splitBatches(records ?? new Uint8Array(0)).at(-1);
      if (last !== undefined) this.#next = offset(new BatchHeader(last).nextOffset);
      this.#watermark = highWatermark < 0 ? Infinity : highWatermark;
    }
  }

  /** Returns undefined if the broker does not lead the partition, or does not answer. */
  async #fetch(client: KafkaTestClient) {
    const range = { partition: this.#options.partition, fetchOffset: this.#next, partitionMaxBytes: 8192 };
    const request = {
      maxWaitMs: 300,
      minBytes: 1,
      topics: [{ topic, topicId: noTopicId, partitions: [range] }],
      forgottenTopicsData: [],
      replicaState: {},
    };
    const fetched = await this.#connections.within(client, () => client.call(fetchApi, 12, request));
    const found = fetched?.responses[0]?.partitions[0];
    return found?.errorCode === 0 ? found : undefined;
  }

  #write(line: object): void {
    const { nowMs, write, number } = this.#options;
    write({ t: Math.floor(nowMs()), process: number, ...line } as HistoryLine);
  }
}
