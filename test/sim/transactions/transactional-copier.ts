/**
 * A program that processes records exactly once: it reads the committed offset of its group, writes the next numbers to
 * all partitions of the output topic, and commits its new offset, in one transaction. After an error, the program starts
 * again with a new producer epoch. Two instances of the program can run at the same time, and fence each other.
 *
 * With version 2 of the protocol, the program sends some requests again later, as a slow network would. Version 1 does
 * not protect the next transaction against such copies (KIP-890).
 */
import { producerId } from '../../../src/base/ids.ts';
import { initProducerIdApi, produceApi } from '../../../src/kafka/messages/data.ts';
import { findCoordinatorApi, offsetFetchApi } from '../../../src/kafka/messages/groups.ts';
import {
  addOffsetsToTxnApi,
  addPartitionsToTxnApi,
  endTxnApi,
  txnOffsetCommitApi,
} from '../../../src/kafka/messages/transactions.ts';
import type { Api, Decoded, Encodable, Fields } from '../../../src/kafka/schema.ts';
import { delay } from '../../../src/ports/clock.ts';
import { BatchEncoder } from '../../../src/record/encoder.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import type { SimulatedRandom } from '../../../src/simulation/random.ts';
import { noTopicId, type KafkaTestClient } from '../../kafka/kafka-client.ts';
import { KafkaConnections } from '../client/kafka-programs.ts';
import { topic } from '../client/sending-client.ts';
import type { HistoryProcess, Outcome, TransactionHistory } from './transaction-history.ts';

export interface CopierWorld {
  /** The group of the program, which is also its transactional id. */
  readonly name: string;
  /** The partition whose committed offset contains the position of the program. */
  readonly partition: number;
  readonly partitionCount: number;
  readonly random: SimulatedRandom;
  readonly nowMs: () => number;
  readonly history: TransactionHistory;
  readonly count: (what: string) => void;
  /** False if the program should write no more numbers. */
  readonly mayContinue: () => boolean;
}

type Coordinator = 'group' | 'transaction';

interface Producer {
  /** Version of the transaction protocol. With version 2, the epoch changes after each transaction (KIP-890). */
  readonly version: 1 | 2;
  id: number;
  epoch: number;
  /** Next sequence number of each partition. */
  sequences: number[];
}

/** The program has to start again with a new epoch. */
class LostTransaction extends Error {}

const retryMs = 50;
const attemptsMax = 60;
const copyChance = 0.1;
const copyDelayMsMean = 100;
/** The coordinator is loading, moving or not available, or the previous transaction is still ending. */
const retriable = new Set([3, 5, 6, 7, 14, 15, 16, 19, 51, 56, 74, 75, 88]);
const ofCoordinator = new Set([14, 15, 16]);
const fenced = new Set([47, 90]);

export class TransactionalCopier {
  readonly #world: CopierWorld;
  readonly #ports: ProcessPorts;
  readonly #process: HistoryProcess;
  readonly #connections: KafkaConnections;
  readonly #coordinators = new Map<Coordinator, KafkaTestClient>();
  readonly #encoder = new BatchEncoder({ batchBytesTarget: 16_384, batchBytesMax: 65_536 });

  constructor(world: CopierWorld, ports: ProcessPorts) {
    this.#world = world;
    this.#ports = ports;
    this.#process = world.history.addProcess();
    this.#connections = new KafkaConnections(ports);
  }

  async run(): Promise<void> {
    const { count, mayContinue, random } = this.#world;
    let failures = 0;
    for (;;) {
      try {
        const producer = await this.#init();
        let position = await this.#committedOffset();
        for (let left = random.integerBetween(1, 30); left > 0; left -= 1) {
          while (!mayContinue()) await delay(this.#ports.clock, retryMs);
          position = await this.#copy(producer, position);
          failures = 0;
        }
      } catch (problem) {
        if (!(problem instanceof LostTransaction)) throw problem;
        count(problem.message);
        // Otherwise, two instances could fence each other again and again before one of them ends a transaction.
        failures += 1;
        await delay(this.#ports.clock, random.exponential(200 * failures));
      }
    }
  }

  /** Returns the position after the transaction. */
  async #copy(producer: Producer, position: number): Promise<number> {
    const { name, random, partitionCount, history, count } = this.#world;
    const next = position + random.integerBetween(1, 5);
    const values = Array.from({ length: next - position }, (_, at) => history.uniqueValue(position + at));
    const partitions = Array.from({ length: partitionCount }, (_, partition) => partition);
    const end = this.#process.beginTransaction([
      ...partitions.flatMap((partition) =>
        values.map((value) => ({ f: 'send' as const, topic, partition, key: name, value })),
      ),
      // The program polls no records, but two committed transactions must not have the same range of offsets.
      { f: 'commit', group: name, topic, partition: this.#world.partition, from: position, offset: next },
    ]);
    // The transaction cannot take effect before the program requests the commit.
    let outcome: Outcome = 'aborted';
    try {
      if (producer.version === 1) await this.#addPartitions(producer, partitions);
      await Promise.all(partitions.map((partition) => this.#produce(producer, partition, values)));
      await this.#commitOffset(producer, next);
      const committed = random.chance(0.8);
      if (committed) outcome = 'unknown';
      await this.#endTransaction(producer, committed);
      if (committed) outcome = 'committed';
    } finally {
      end(outcome);
      if (outcome === 'unknown') count('unknown outcome');
    }
    count(outcome);
    return outcome === 'committed' ? next : position;
  }

  async #endTransaction(producer: Producer, committed: boolean): Promise<void> {
    const identity = { producerId: producer.id, producerEpoch: producer.epoch };
    const request = { transactionalId: this.#world.name, committed, ...identity };
    this.#sendCopyLater(producer, 'transaction', (client) => client.call(endTxnApi, 5, request));
    const ended = await this.#call('transaction', endTxnApi, producer.version === 1 ? 3 : 5, request);
    if (producer.version === 2) {
      producer.id = ended.producerId;
      producer.epoch = ended.producerEpoch;
      producer.sequences = producer.sequences.map(() => 0);
      this.#world.count('new epoch after a transaction');
    }
  }

  async #init(): Promise<Producer> {
    const { name, partitionCount, random } = this.#world;
    const transactionTimeoutMs = random.pick([2_000, 10_000]);
    const request = { transactionalId: name, transactionTimeoutMs };
    const { producerId: id, producerEpoch: epoch } = await this.#call('transaction', initProducerIdApi, 4, request);
    const version = random.chance(0.5) ? 1 : 2;
    return { version, id, epoch, sequences: Array.from({ length: partitionCount }, () => 0) };
  }

  async #committedOffset(): Promise<number> {
    const { name, partition } = this.#world;
    for (let attempts = 0; attempts < attemptsMax; attempts += 1) {
      const topics = [{ name: topic, partitionIndexes: [partition] }];
      const fetched = await this.#call('group', offsetFetchApi, 7, {
        groupId: name,
        topics,
        requireStable: true,
        groups: [],
      });
      const row = fetched.topics[0]?.partitions[0];
      if (row?.errorCode === 0) return Math.max(0, row.committedOffset);
      this.#world.count('unstable offset');
      await delay(this.#ports.clock, retryMs);
    }
    throw new LostTransaction('no stable offset');
  }

  async #addPartitions(producer: Producer, partitions: readonly number[]): Promise<void> {
    const request = {
      v3AndBelowTransactionalId: this.#world.name,
      v3AndBelowProducerId: producer.id,
      v3AndBelowProducerEpoch: producer.epoch,
      v3AndBelowTopics: [{ name: topic, partitions }],
    };
    await this.#call('transaction', addPartitionsToTxnApi, 3, request, ({ resultsByTopicV3AndBelow: topics }) => {
      return topics[0]?.resultsByPartition.find(({ partitionErrorCode }) => partitionErrorCode !== 0)
        ?.partitionErrorCode;
    });
  }

  async #commitOffset(producer: Producer, next: number): Promise<void> {
    const { version, id, epoch } = producer;
    const { name, partition } = this.#world;
    const identity = { producerId: id, producerEpoch: epoch };
    if (version === 1)
      await this.#call('transaction', addOffsetsToTxnApi, 3, { transactionalId: name, groupId: name, ...identity });
    const partitions = [{ partitionIndex: partition, committedOffset: next, committedMetadata: '' }];
    const request = {
      transactionalId: name,
      groupId: name,
      ...identity,
      topics: [{ name: topic, topicId: noTopicId, partitions }],
    };
    const apiVersion = version === 1 ? 3 : 5;
    this.#sendCopyLater(producer, 'group', (client) => client.call(txnOffsetCommitApi, apiVersion, request));
    await this.#call('group', txnOffsetCommitApi, apiVersion, request, ({ topics: [ofTopic] }) => {
      return ofTopic?.partitions[0]?.errorCode;
    });
  }

  /** Sends the values in two batches, without waiting for the first response. */
  async #produce(producer: Producer, partition: number, values: readonly string[]): Promise<void> {
    const middle = this.#world.random.integerBetween(1, values.length);
    const ranges = [[0, middle] as const, [middle, values.length] as const].filter(([from, to]) => from < to);
    const sequence = producer.sequences[partition] ?? 0;
    const produceVersion = producer.version === 1 ? 9 : 12;
    const batches = ranges.map(([from, to]) => this.#encode(producer, sequence + from, values.slice(from, to)));
    producer.sequences[partition] = sequence + values.length;
    for (let attempts = 0; attempts < attemptsMax; attempts += 1) {
      const client = await this.#connections.toLeader(partition);
      if (client?.canSend === true) {
        // Partitions with the same leader share a connection. Each call must therefore take its place in the order of
        // the responses when it sends its request.
        const calls = batches.map((records) => {
          const topicData = [{ name: topic, topicId: noTopicId, partitionData: [{ index: partition, records }] }];
          const request = { transactionalId: this.#world.name, acks: -1, timeoutMs: 1_000, topicData };
          this.#sendCopyLater(producer, partition, (other) => other.call(produceApi, produceVersion, request));
          return this.#connections.within(client, () => client.call(produceApi, produceVersion, request));
        });
        const responses = await Promise.all(calls);
        const codes = responses.map((response) => response?.responses[0]?.partitionResponses[0]?.errorCode);
        // The broker already has the batch, if it reports a duplicate.
        if (codes.every((code) => code === 0 || code === 46)) return;
        const failure = codes.find((code) => code !== undefined && code !== 0 && code !== 46 && !retriable.has(code));
        if (failure !== undefined) throw new LostTransaction(`produce error ${failure}`);
      }
      await delay(this.#ports.clock, retryMs);
    }
    throw new LostTransaction('could not produce');
  }

  /** Sends the copy of a request on a new connection, to a coordinator or to the leader of a partition. */
  #sendCopyLater(
    producer: Producer,
    receiver: Coordinator | number,
    send: (client: KafkaTestClient) => Promise<unknown>,
  ): void {
    const { random, count } = this.#world;
    if (producer.version === 1 || !random.chance(copyChance)) return;
    const { epoch } = producer;
    const connections = new KafkaConnections(this.#ports);
    const sendCopy = async (): Promise<void> => {
      await delay(this.#ports.clock, random.exponential(copyDelayMsMean));
      const client = await (typeof receiver === 'number'
        ? connections.toLeader(receiver)
        : this.#findCoordinator(receiver, connections));
      const response = client && (await connections.within(client, () => send(client)));
      if (response !== undefined && producer.epoch > epoch) count('request of an earlier transaction');
      connections.close();
    };
    void sendCopy();
  }

  #encode(producer: Producer, baseSequence: number, values: readonly string[]): Uint8Array {
    const timestampMs = 1_700_000_000_000 + Math.floor(this.#world.nowMs());
    for (const value of values) this.#encoder.append({ key: this.#world.name, value, timestampMs });
    const identity = { id: producerId(producer.id), epoch: producer.epoch, baseSequence };
    return this.#encoder.finishOwned({ producer: identity, isTransactional: true });
  }

  /** Repeats the call until the coordinator accepts or refuses it. */
  async #call<Request extends Fields, Response extends Fields>(
    type: Coordinator,
    api: Api<Request, Response>,
    version: number,
    request: Encodable<Request>,
    errorOf: (response: Decoded<Response>) => number | undefined = (response) =>
      (response as { readonly errorCode?: number }).errorCode,
  ): Promise<Decoded<Response>> {
    for (let attempts = 0; attempts < attemptsMax; attempts += 1) {
      const client = this.#coordinators.get(type) ?? (await this.#findCoordinator(type, this.#connections));
      if (client !== undefined) this.#coordinators.set(type, client);
      const response = client && (await this.#connections.within(client, () => client.call(api, version, request)));
      const code = response === undefined ? 16 : (errorOf(response) ?? 0);
      if (response !== undefined && code === 0) return response;
      if (ofCoordinator.has(code)) this.#coordinators.delete(type);
      if (fenced.has(code)) throw new LostTransaction('fenced');
      if (!retriable.has(code)) throw new LostTransaction(`${api.name} error ${code}`);
      await delay(this.#ports.clock, retryMs);
    }
    throw new LostTransaction(`no response to ${api.name}`);
  }

  async #findCoordinator(type: Coordinator, connections: KafkaConnections): Promise<KafkaTestClient | undefined> {
    const client = connections.any();
    const request = { key: this.#world.name, keyType: type === 'group' ? 0 : 1, coordinatorKeys: [] };
    const found = await connections.within(client, () => client.call(findCoordinatorApi, 2, request));
    return found?.errorCode === 0 ? connections.to(`${found.host}:${found.port}`) : undefined;
  }
}
