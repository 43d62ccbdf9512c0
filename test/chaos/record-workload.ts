/**
 * `make chaos KIND=records`: producers, consumers, a consumer group and a client that creates topics, on three nodes,
 * each a voter and a broker. Random nodes are killed or paused. The next fault starts when all replicas are in sync
 * again. At the end, all nodes restart from disk. The run then reads all records again, checks the history, and
 * compares the logs byte by byte.
 */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { TopicId } from '../../src/base/ids.ts';
import type { Offset } from '../../src/base/positions.ts';
import { parseLogFolderName } from '../../src/broker/metadata.ts';
import type { ConfigChange } from '../../src/metadata/commands.ts';
import { classifyFiles } from '../../src/storage/log/folder.ts';
import { segmentFileName } from '../../src/storage/segment/segment.ts';
import { LogHistoryChecker } from '../../src/testing/history/checker.ts';
import { ReplicaComparison } from './compare-replicas.ts';
import { describeTimes, oneFault, type OneFault, type FaultWorkloadOptions } from './fault-workload.ts';
import { onFreshQuorum, type LocalQuorum, type QuorumOptions } from './local-quorum.ts';
import { LibraryConsumer } from './library-consumer.ts';
import { BackgroundClients } from './background-clients.ts';
import { RecordConsumer } from './record-consumer.ts';
import { RecordPartitions } from './record-partitions.ts';
import { RecordProducer, type WorkloadContext } from './record-producer.ts';
import { Timeline } from './timeline.ts';

export const recordsWritableMsMax = 5_000;
const writableMsMedianMax = 3_000;
const partitionCount = 6;
const replicas = 3;
const producerCount = 6;
const producerPauseMsDefault = 2;
/** Each consumer reads all partitions from the first to the last record. */
const libraryConsumerCount = 2;
const settleMsMax = 60_000;
const lookMs = 50;

/** Performs one fault. Resolves with the time until all partitions accepted records again. */
export type FaultInjection = (fault: OneFault, problems: string[]) => Promise<number>;

/** Returns the problems that the run found. The result is empty if all checks passed. */
export function runRecordWorkload(options: FaultWorkloadOptions): Promise<readonly string[]> {
  // Killed and paused processes lose no written data, so all guarantees also hold for unflushed records.
  const durability = options.random.integerBelow(2) === 0 ? 'replicated' : 'flushed';
  options.print(`the topic has durability=${durability}`);
  const configs = [{ name: 'durability', value: durability }];
  return runRecordsDuring((fault) => oneFault(fault), options, { roles: 'quorum,broker' }, configs);
}

export function runRecordsDuring(
  injectFault: FaultInjection,
  options: FaultWorkloadOptions,
  nodes: QuorumOptions,
  configs: readonly ConfigChange[] = [],
): Promise<readonly string[]> {
  return onFreshQuorum(options.print, (quorum) => runOn(quorum, injectFault, options, configs), nodes);
}

async function runOn(
  quorum: LocalQuorum,
  injectFault: FaultInjection,
  options: FaultWorkloadOptions,
  configs: readonly ConfigChange[],
): Promise<readonly string[]> {
  const { print, durationMs } = options;
  const timeline = new Timeline(print);
  const problems: string[] = [];
  const places = new RecordPartitions(quorum.brokers.map(({ process: each }) => each.addresses.api));
  await quorum.until(
    'a topic on three brokers',
    async () => (await places.createTopic(partitionCount, replicas, configs)) || undefined,
  );
  await untilInSync(quorum, places);
  const workload = new RecordWorkload(options, places, timeline);
  const comparison = new ReplicaComparison(quorum, places.topicId);
  await workload.begin();
  const writableMs = await workload.faultsOn(quorum, injectFault, comparison, problems);
  await delay(Math.max(0, durationMs - timeline.nowMs));
  await workload.endWrites();
  timeline.print('all faults are over; kill -9 of all nodes, restart from disk, and read all records again');
  await Promise.all(quorum.members.map(({ process: each }) => each.kill()));
  for (const { process: each } of quorum.members) each.start();
  await untilInSync(quorum, places);
  problems.push(...(await workload.readAgain()), ...workload.judge());
  problems.push(...(await comparison.run(workload.committed, 'at the end')), ...compareLogs(quorum, places.topicId));
  writableMs.sort((left, right) => left - right);
  const { slowestMsMax = Infinity } = options;
  if (workload.slowestMs >= slowestMsMax)
    problems.push(`a record was acknowledged after ${workload.slowestMs.toFixed(0)} ms`);
  const median = writableMs[Math.floor((writableMs.length - 1) / 2)] ?? 0;
  if (median >= writableMsMedianMax) problems.push(`writable again after a median of ${median.toFixed(0)} ms`);
  print('');
  for (const line of workload.describe()) print(line);
  print(`${writableMs.length} faults; all partitions writable again after ${describeTimes(writableMs)}`);
  print(`${comparison.count} comparisons of two replicas' segment files`);
  print(timeline.describeMachine());
  places.close();
  return problems;
}

class RecordWorkload {
  readonly #options: FaultWorkloadOptions;
  readonly #timeline: Timeline;
  readonly #clients: WorkloadContext;
  readonly #checker = new LogHistoryChecker({ readToTheEnd: true, unknownShareMax: 0.5 });
  readonly #producers: RecordProducer[];
  readonly #consumers: RecordConsumer[] = [];
  readonly #libraryConsumers: LibraryConsumer[] = [];
  readonly #waiting = new Set<(partition: number, sentAtMs: number) => void>();
  /** Longest time from the start of a request to its acknowledgement. */
  slowestMs = 0;
  #others: BackgroundClients | undefined;
  #writing: Promise<unknown> = Promise.resolve();
  #reading: Promise<unknown> = Promise.resolve();
  #writersOver = false;
  #readersOver = false;
  #flaw: string | undefined;

  constructor(options: FaultWorkloadOptions, places: RecordPartitions, timeline: Timeline) {
    this.#options = options;
    this.#timeline = timeline;
    this.#clients = {
      places,
      random: options.random,
      producerPauseMs: options.producerPauseMs ?? producerPauseMsDefault,
      nowMs: () => timeline.nowMs,
      write: (line) => {
        const added = this.#checker.add(line);
        if (!added.ok) this.#flaw ??= `the history is invalid: ${added.problem.reason}`;
      },
      onAcknowledged: (partition, sentAtMs) => {
        this.slowestMs = Math.max(this.slowestMs, timeline.nowMs - sentAtMs);
        for (const onAcknowledged of this.#waiting) onAcknowledged(partition, sentAtMs);
      },
    };
    this.#producers = Array.from({ length: producerCount }, (_, at) => new RecordProducer(this.#clients, at + 1));
  }

  async begin(): Promise<void> {
    for (let at = 0; at < libraryConsumerCount; at += 1)
      this.#libraryConsumers.push(new LibraryConsumer(this.#clients, 300 + at));
    await Promise.all(this.#libraryConsumers.map((consumer) => consumer.begin()));
    this.#others = await BackgroundClients.begin(this.#clients.places.endpoints);
    for (let partition = 0; partition < partitionCount; partition += 1)
      this.#consumers.push(new RecordConsumer(this.#clients, 100 + partition, partition));
    this.#writing = Promise.all(this.#producers.map((producer) => producer.run(() => this.#writersOver)));
    this.#reading = Promise.all(this.#consumers.map((consumer) => consumer.run(() => this.#readersOver)));
  }

  async faultsOn(
    quorum: LocalQuorum,
    injectFault: FaultInjection,
    comparison: ReplicaComparison,
    problems: string[],
  ): Promise<number[]> {
    const { random, durationMs, faults } = this.#options;
    const timeline = this.#timeline;
    const writableMs: number[] = [];
    for (let fault = 1; fault <= faults; fault += 1) {
      await delay(Math.max(0, (durationMs * (fault - 0.5)) / faults - timeline.nowMs));
      const untilWritable = (): Promise<number> => this.#untilWritable();
      const tookMs = await injectFault({ fault, quorum, untilWritable, random, timeline }, problems);
      writableMs.push(tookMs);
      if (tookMs >= recordsWritableMsMax)
        problems.push(`a partition accepted no batch for ${tookMs.toFixed(0)} ms after fault ${fault}`);
      await untilInSync(quorum, this.#clients.places);
      problems.push(...(await comparison.run(this.committed, `after fault ${fault}`)));
    }
    return writableMs;
  }

  /** For each partition, an offset below which consumers have read all records. */
  get committed(): readonly Offset[] {
    return this.#consumers.map(({ next }) => next);
  }

  async endWrites(): Promise<void> {
    this.#writersOver = true;
    await this.#writing;
    this.#readersOver = true;
    await this.#reading;
  }

  /** Reads to the end with the existing consumers, and from the start with new consumers. */
  async readAgain(): Promise<readonly string[]> {
    const again = Array.from(
      { length: partitionCount },
      (_, partition) => new RecordConsumer(this.#clients, 200 + partition, partition),
    );
    const ended = await Promise.all(
      [...this.#consumers, ...again].map((consumer) => consumer.readToTheEnd(settleMsMax)),
    );
    if (!ended.every(Boolean)) return ['a partition could not be read to its end'];
    const ends = new Map(again.map(({ partition, next }) => [partition, next]));
    const caughtUp = await Promise.all(this.#libraryConsumers.map((consumer) => consumer.endAt(ends, settleMsMax)));
    const problems = (await this.#others?.endAt(ends, settleMsMax)) ?? [];
    return caughtUp.every(Boolean) ? problems : ['a consumer of the library did not reach the end', ...problems];
  }

  judge(): readonly string[] {
    const { holds, anomalies } = this.#checker.finish();
    const problems = this.#flaw === undefined ? [] : [this.#flaw];
    for (const { name, severity, ...rest } of anomalies)
      if (severity === 'violation') problems.push(`${name}: ${JSON.stringify(rest).slice(0, 300)}`);
    if (!holds && problems.length === 0) problems.push('the history contains anomalies');
    return problems;
  }

  describe(): readonly string[] {
    const records = this.#producers.reduce((sum, producer) => sum + producer.records, 0);
    const failures = this.#producers.reduce((sum, producer) => sum + producer.failures, 0);
    const polls = this.#consumers.reduce((sum, consumer) => sum + consumer.polls, 0);
    const read = this.#libraryConsumers.map((each) => `${each.records} with ${each.failures} errors`);
    return [
      `${records} records acknowledged, ${failures} with an error, ${polls} polls; all records read twice and checked`,
      `the slowest record was acknowledged after ${this.slowestMs.toFixed(0)} ms`,
      `consumers of the library read continuously: ${read.join(', ')}`,
      this.#others?.describe() ?? '',
    ];
  }

  /** Resolves when each partition has acknowledged a batch that was sent after this call. */
  #untilWritable(): Promise<number> {
    const startMs = this.#timeline.nowMs;
    const left = new Set(Array.from({ length: partitionCount }, (_, partition) => partition));
    return new Promise((resolve) => {
      const onAcknowledged = (partition: number, sentAtMs: number): void => {
        if (sentAtMs < startMs) return;
        left.delete(partition);
        if (left.size > 0) return;
        this.#waiting.delete(onAcknowledged);
        resolve(this.#timeline.nowMs - startMs);
      };
      this.#waiting.add(onAcknowledged);
    });
  }
}

async function untilInSync(quorum: LocalQuorum, places: RecordPartitions): Promise<void> {
  await quorum.until('all replicas are in sync', async () => {
    const isSeen = await places.refresh();
    const { partitions } = places;
    const isWhole = partitions.length === partitionCount && partitions.every(({ inSync }) => inSync === replicas);
    if (isSeen && isWhole && partitions.every(({ endpoint }) => endpoint !== undefined)) return true;
    await delay(lookMs);
    return undefined;
  });
}

/** P13: the logs of in-sync replicas are equal when no writes happen, with any segment sizes. */
function compareLogs(quorum: LocalQuorum, topicId: TopicId): readonly string[] {
  const hashes = quorum.brokers.map(({ process: each }) => {
    const folder = join(quorum.folder, String(each.voterId), 'broker/partitions');
    const logs = readdirSync(folder).flatMap((name) => {
      const key = parseLogFolderName(name)?.key;
      return key?.topicId === topicId ? [[key.partition, hashOf(join(folder, name))] as const] : [];
    });
    return new Map(logs);
  });
  const [first] = hashes;
  const problems: string[] = [];
  for (const [partition, hash] of first ?? [])
    if (hashes.some((others) => others.get(partition) !== hash))
      problems.push(`P13: the replicas of partition ${partition} differ on disk`);
  if ((first?.size ?? 0) !== partitionCount) problems.push(`${first?.size ?? 0} logs instead of ${partitionCount}`);
  return problems;
}

function hashOf(folder: string): string {
  const hash = createHash('sha256');
  for (const base of classifyFiles(readdirSync(folder)).bases)
    hash.update(readFileSync(join(folder, segmentFileName(base, 'log'))));
  return hash.digest('hex');
}
