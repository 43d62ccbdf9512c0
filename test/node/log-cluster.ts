/**
 * Complete nodes with a topic, and a client that writes and reads records.
 */
import { assert } from '../../src/base/assert.ts';
import { brokerId, type TopicId } from '../../src/base/ids.ts';
import { offset } from '../../src/base/positions.ts';
import type { ConfigChange } from '../../src/metadata/commands.ts';
import { splitBatches } from '../../src/record/decompress.ts';
import {
  fetchRequestCodec,
  fetchResponseCodec,
  produceRequestCodec,
  produceResponseCodec,
} from '../../src/wire/api/log.ts';
import type { FetchResult, PartitionResult, ProduceRequest, ProduceResult } from '../../src/wire/api/log-values.ts';
import {
  createTopicResponseCodec,
  createTopicRequestCodec,
  updateTopicResponseCodec,
  updateTopicRequestCodec,
} from '../../src/wire/api/topics.ts';
import { topicNamed } from '../api/admin-server.ts';
import { testBatch, textOf } from '../partition/batch-fixture.ts';
import { ClusterHarness } from './cluster-harness.ts';

const create = [createTopicRequestCodec, createTopicResponseCodec] as const;
const update = [updateTopicRequestCodec, updateTopicResponseCodec] as const;
const orders = { by: 'name', name: 'orders', topicId: undefined } as const;
export const produceCodecs = [produceRequestCodec, produceResponseCodec] as const;
export const fetchCodecs = [fetchRequestCodec, fetchResponseCodec] as const;

export class LogCluster {
  readonly cluster: ClusterHarness;
  topicId: TopicId | undefined;
  readonly #assignments: readonly (readonly number[])[];
  readonly #configs: Readonly<Record<string, string>>;
  readonly #hasSeparateBrokers: boolean;

  /** Starts three nodes with both roles, or three voters and `separateBrokers` brokers with the ids from 4. */
  constructor(
    seed: number,
    assignments: readonly (readonly number[])[] = [[1], [2], [3]],
    {
      separateBrokers = 0,
      configs = {},
    }: { separateBrokers?: number; configs?: Readonly<Record<string, string>> } = {},
  ) {
    this.#assignments = assignments;
    this.#configs = configs;
    this.#hasSeparateBrokers = separateBrokers > 0;
    this.cluster = new ClusterHarness(
      3,
      seed,
      separateBrokers > 0 ? ['quorum'] : ['quorum', 'broker'],
      separateBrokers,
    );
  }

  /** Creates a topic with its partitions on the given brokers, and waits until they are in sync. */
  async start(settleMs = 1_000): Promise<this> {
    const { cluster: whole } = this;
    const isUp = (at: number): boolean => whole.running[at] !== undefined;
    await whole.run(5_000, () => whole.nodes.every((_, at) => isUp(at)));
    // A broker that registers late would not lead the partitions that it should lead.
    const brokers = whole.running.slice(this.#hasSeparateBrokers ? 3 : 0);
    await whole.run(5_000, () => brokers.every((broker) => broker?.isServing));
    for (let tries = 0; tries < 50 && this.topicId === undefined; tries += 1) {
      await whole.run(200);
      const assignments = this.#assignments.map((ids) => ids.map(brokerId));
      // The records of test batches have timestamps of the year 1970.
      const configs = configChanges({ 'retention.ms': '-1', ...this.#configs });
      const unspecified = { partitionCount: undefined, replicationFactor: undefined };
      const command = topicNamed('orders', { ...unspecified, assignments, configs });
      const answer = await whole.callUnary(
        1,
        'odradek.v1.TopicService/CreateTopic',
        create[0].encode({ command, requestId: undefined }),
      );
      const made = answer.ok ? create[1].decode(answer.value) : answer;
      if (made.ok) this.topicId = made.value.topicId;
    }
    await whole.run(settleMs);
    return this;
  }

  async setTopicConfigs(configs: Readonly<Record<string, string>>): Promise<void> {
    const nothing = { partitionCount: undefined, assignments: [], expectedRevision: undefined, validateOnly: false };
    const command = { type: 'update-topic', topic: orders, ...nothing, configs: configChanges(configs) } as const;
    await this.cluster.call(2, 'TopicService/UpdateTopic', update, { command, requestId: undefined });
    // The brokers receive the change a moment later than the called voter.
    await this.cluster.run(100);
  }

  topicPartition(partition: number) {
    assert(this.topicId !== undefined, 'the topic is made');
    return { topicId: this.topicId, partition, leaderEpoch: undefined };
  }

  async produce(node: number, partition: number, batch = testBatch('x'), acks: ProduceRequest['acks'] = 'all') {
    const partitions = [{ ...this.topicPartition(partition), ownedBatch: batch.ownedBytes }];
    const [result] = await this.cluster.call(node, 'LogService/Produce', produceCodecs, {
      acks,
      timeoutMs: undefined,
      partitions,
    });
    assert(result !== undefined, 'one partition, one result');
    return result;
  }

  async fetch(node: number, partition: number, from: number, maxWaitMs = 0): Promise<PartitionResult<FetchResult>> {
    const partitions = [{ ...this.topicPartition(partition), from: offset(from), bytesMax: undefined }];
    const call = { maxWaitMs, bytesMin: 1, bytesMax: undefined, mayFollow: false, partitions };
    const [result] = await this.cluster.call(node, 'LogService/Fetch', fetchCodecs, call);
    assert(result !== undefined, 'one partition, one result');
    return result;
  }

  /** Returns the response to one attempt, or undefined if the node does not respond. */
  async tryProduce(
    node: number,
    partition: number,
    batch = testBatch('x'),
  ): Promise<PartitionResult<ProduceResult> | undefined> {
    const partitions = [{ ...this.topicPartition(partition), ownedBatch: batch.ownedBytes }];
    const request = produceRequestCodec.encode({ acks: 'all', timeoutMs: 2_000, partitions });
    const answer = await this.cluster.callUnary(node, 'odradek.v1.LogService/Produce', request, 2_500);
    const reply = answer.ok ? produceResponseCodec.decode(answer.value) : answer;
    return reply.ok ? reply.value[0] : undefined;
  }

  /** Reads all committed records. Each response ends at the end of a segment. */
  async recordTexts(node: number, partition: number, start = 0): Promise<readonly string[]> {
    const texts: string[] = [];
    for (let from = start; ;) {
      const { ownedBatches = new Uint8Array(0), next, problem } = await this.fetch(node, partition, from);
      texts.push(...splitBatches(ownedBatches).map(textOf));
      if (problem !== undefined || next === from) return texts;
      from = next;
    }
  }
}

export function configChanges(configs: Readonly<Record<string, string>>): readonly ConfigChange[] {
  return Object.entries(configs).map(([name, value]) => ({ name, value }));
}
