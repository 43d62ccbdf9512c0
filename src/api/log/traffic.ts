/**
 * Metrics of LogService: records and bytes by topic, the duration of produce requests, and errors. If a producer
 * repeats an acknowledged batch, the metrics count its records again.
 */
import { DurationHistogram, type MetricsPage } from '../../base/metrics.ts';
import type { ErrorName } from '../../base/errors.ts';
import type { TopicId } from '../../base/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { BatchHeader } from '../../record/header.ts';
import type { FetchResult, PartitionResult, ProduceResult } from '../../wire/api/log-values.ts';
import type { ClientTraffic } from '../../wire/api/node-admin.ts';
import { reasonOf } from '../server/problems.ts';

type TopicMetrics = { -readonly [Name in keyof ClientTraffic]: number };

type LogCallName = 'produce' | 'fetch';

export class LogMetrics {
  readonly #topics = new Map<TopicId, TopicMetrics>();
  /** Traffic of all topics, including deleted topics. */
  readonly #total: TopicMetrics = { recordsIn: 0, bytesIn: 0, bytesOut: 0 };
  readonly #refusals: Readonly<Record<LogCallName, Map<ErrorName, number>>> = { produce: new Map(), fetch: new Map() };
  readonly #produceTimes = new DurationHistogram();

  get total(): ClientTraffic {
    return { ...this.#total };
  }

  onProduced(topicId: TopicId, batch: Uint8Array): void {
    const recordCount = new BatchHeader(batch).lastOffsetDelta + 1;
    for (const traffic of [this.#topicOf(topicId), this.#total]) {
      traffic.recordsIn += recordCount;
      traffic.bytesIn += batch.length;
    }
  }

  onProduceReply(results: readonly PartitionResult<ProduceResult>[], durationMs: number): void {
    this.#produceTimes.observe(durationMs);
    for (const { problem } of results) if (problem !== undefined) this.#refused('produce', problem.error);
  }

  onFetchReply({ problem, topicId, ownedBatches }: PartitionResult<FetchResult>): void {
    if (problem !== undefined) this.#refused('fetch', problem.error);
    else if (ownedBatches.length > 0) {
      this.#topicOf(topicId).bytesOut += ownedBatches.length;
      this.#total.bytesOut += ownedBatches.length;
    }
  }

  /**
   * Writes the metrics of all topics, and removes the metrics of deleted topics. If a deleted topic is created again,
   * its metrics begin at 0.
   */
  write(page: MetricsPage, { topics }: MetadataImage): void {
    for (const [topicId, { recordsIn, bytesIn, bytesOut }] of this.#topics) {
      const topic = topics.get(topicId)?.name;
      if (topic === undefined) {
        this.#topics.delete(topicId);
        continue;
      }
      page.write('odradek_topic_records_in_total', { topic }, recordsIn);
      page.write('odradek_topic_bytes_in_total', { topic }, bytesIn);
      page.write('odradek_topic_bytes_out_total', { topic }, bytesOut);
    }
    page.writeHistogram('odradek_produce_duration_seconds', {}, this.#produceTimes);
    for (const [call, errors] of Object.entries(this.#refusals))
      for (const [error, count] of errors)
        page.write('odradek_partition_refusals_total', { call, error: reasonOf(error) }, count);
  }

  #refused(call: LogCallName, error: ErrorName): void {
    const errors = this.#refusals[call];
    errors.set(error, (errors.get(error) ?? 0) + 1);
  }

  #topicOf(topicId: TopicId): TopicMetrics {
    const known = this.#topics.get(topicId);
    if (known !== undefined) return known;
    const traffic = { recordsIn: 0, bytesIn: 0, bytesOut: 0 };
    this.#topics.set(topicId, traffic);
    return traffic;
  }
}
