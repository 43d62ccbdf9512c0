/**
 * `odradek copy`: copies the records of a topic to another topic. The command commits the offsets of the copied records
 * for a consumer group in the source cluster. With these offsets, the user can interrupt the copy and continue it
 * later. After a crash, the next run copies some records again.
 */
import type { PartitionOffsets } from '../../client/admin/offsets.ts';
import type { OdradekClient } from '../../client/client.ts';
import type { Consumer } from '../../client/consumer/consumer.ts';
import type { ConsumedRecord } from '../../client/consumer/record.ts';
import { recordBytesLimit } from '../../client/producer/options.ts';
import type { Position } from '../../client/topic-partition.ts';
import type { RecordToSend } from '../../client/topic.ts';
import type { Timer } from '../../ports/clock.ts';
import type { CodecName } from '../../record/compression/codecs.ts';
import { clientNetwork } from '../../adapters/client-network.ts';
import { callCluster, outageLog, outageMsMaxOf, withClient, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { readGroup } from '../group/groups.ts';
import { readCluster, type NamedCluster } from '../options.ts';
import { counted, printDetails } from '../output.ts';
import { StopSignals } from '../stop-signals.ts';
import type { FoundTopic } from '../topic/topics.ts';
import { BulkWriter } from './bulk-writer.ts';
import { waitForTopic } from './consume.ts';
import { readCodec } from './produce.ts';

interface CopyOptions {
  /**
   * Endpoints or context of the cluster that has the target topic. The field is undefined if both topics are in the
   * same cluster.
   */
  readonly to?: string;
  readonly follow?: boolean;
  readonly compression: string;
}

export async function copyRecords(
  context: CommandContext,
  source: string,
  target: string,
  { to, follow = false, compression }: CopyOptions,
): Promise<void> {
  const codec = readCodec(compression);
  const targetContext = to === undefined ? context : contextOf(context, readCluster('--to', to));
  const from = await waitForTopic(context, source);
  const into = await findTarget(targetContext, target, { cluster: to, partitionCount: from.partitionCount });
  if (from.topicId === into.topicId) throw usageError('the source and the target are the same topic');
  const positions = new CopyPositions(context, source, to === undefined ? target : `${target} at ${to}`);
  const keepsPartitions = from.partitionCount === into.partitionCount;
  const common = { context, positions, signals: new StopSignals(), codec, source, target, keepsPartitions, follow };
  const log = outageLog(context.terminal);
  await withClient(
    context,
    (reader) =>
      to === undefined
        ? new TopicCopy({ ...common, reader, writer: reader }).run()
        : withClient(targetContext, (writer) => new TopicCopy({ ...common, reader, writer }).run(), log),
    log,
  );
}

function contextOf(context: CommandContext, { brokers, tls = context.options.tls }: NamedCluster): CommandContext {
  const network = tls === context.options.tls ? context.network : clientNetwork(tls);
  return { ...context, network, options: { ...context.options, brokers, tls } };
}

/**
 * Returns the topic into which the command copies. The command does not create this topic, because the user must choose
 * its number of replicas and its configs.
 */
async function findTarget(
  targetContext: CommandContext,
  target: string,
  { cluster, partitionCount }: { readonly cluster: string | undefined; readonly partitionCount: number },
): Promise<FoundTopic> {
  try {
    return await waitForTopic(targetContext, target);
  } catch (error) {
    if (!(error instanceof CliError) || error.failure.exit !== 'not-found') throw error;
    const brokers = cluster === undefined ? '' : ` -b ${targetContext.options.brokers.join(',')}`;
    const hint = `create the topic with: odradek${brokers} topic create ${target} --partitions ${partitionCount}`;
    throw new CliError({ ...error.failure, hint }, error);
  }
}

const saveIntervalMs = 1_000;

class CopyPositions {
  readonly #context: CommandContext;
  readonly #source: string;
  readonly #group: ReturnType<typeof readGroup>;
  readonly #next = new Map<number, number>();
  #wasSaved = false;
  #timer: Timer | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(context: CommandContext, source: string, target: string) {
    this.#context = context;
    this.#source = source;
    this.#group = readGroup(`copy of ${source} to ${target}`);
  }

  /**
   * Returns the group's committed offset for each partition, or the start of the partition if there is no committed
   * offset.
   */
  async load(partitions: readonly PartitionOffsets[]): Promise<readonly Position[]> {
    const stored = await callCluster(this.#context, ({ groups }) => groups.offsets(this.#group));
    this.#wasSaved = stored.length > 0;
    return partitions.map(({ topic, partition, start }) => {
      const found = stored.find((each) => each.topic === topic && each.partition === partition);
      return { topic, partition, offset: found?.offset ?? start };
    });
  }

  /**
   * Sets the offset at which the copy continues. The command commits this offset in the cluster after `saveIntervalMs`.
   */
  advance(partition: number, next: number): void {
    this.#next.set(partition, next);
    this.#timer ??= this.#context.clock.callAfterMs(saveIntervalMs, () => {
      // If this commit fails, the command ignores the error. At the end of the copy, the command commits the offsets
      // again, and reports an error if that commit fails.
      this.save().catch(() => {});
    });
  }

  save(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#saving = this.#saving.catch(() => {}).then(() => this.#write());
    return this.#saving;
  }

  async #write(): Promise<void> {
    if (this.#next.size === 0) return;
    this.#wasSaved = true;
    const positions = [...this.#next].map(([partition, offset]) => ({ topic: this.#source, partition, offset }));
    await callCluster(this.#context, ({ groups }) => groups.resetOffsets(this.#group, { positions }));
  }

  async delete(): Promise<void> {
    this.#timer?.cancel();
    await this.#saving.catch(() => {});
    if (!this.#wasSaved) return;
    await callCluster(this.#context, ({ groups }) => groups.delete(this.#group));
  }
}

interface TopicCopyOptions {
  readonly context: CommandContext;
  readonly positions: CopyPositions;
  readonly signals: StopSignals;
  readonly reader: OdradekClient;
  readonly writer: OdradekClient;
  readonly codec: CodecName;
  readonly source: string;
  readonly target: string;
  readonly keepsPartitions: boolean;
  readonly follow: boolean;
}

const recordsAtOnceMax = 10_000;

class TopicCopy {
  readonly #options: TopicCopyOptions;
  #copied = 0;
  #isStopped = false;

  constructor(options: TopicCopyOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    const { context, positions, signals, reader, source, target, follow } = this.#options;
    const partitions = await reader.admin().offsets.get(source);
    const startPositions = await positions.load(partitions);
    const consumer = reader.consumer({
      topics: [source],
      positions: startPositions,
      ...(follow ? {} : { until: 'end' as const }),
      outageMsMax: outageMsMaxOf(context, follow),
      onMissing: ({ message }) => context.terminal.err(`${message}\n`),
    });
    void signals.waitUntilFirst().then(() => {
      this.#isStopped = true;
      return consumer.close();
    });
    const toCopy = partitions.reduce((sum, { end }, at) => sum + end - (startPositions[at]?.offset ?? 0), 0);
    try {
      await this.#copyAll(consumer, toCopy);
    } catch (problem) {
      // If this commit fails, the command ignores the error, and reports only the problem that stopped the copy.
      await positions.save().catch(() => {});
      throw problem;
    }
    const isComplete = !this.#isStopped;
    await (isComplete ? positions.delete() : positions.save());
    await printDetails(context, {
      name: target,
      plain: { source, target, records: this.#copied, isComplete },
      text: () => `${counted(this.#copied, 'record')} copied from ${source} to ${target}\n`,
    });
    if (isComplete || follow) return;
    const hint = 'run the same command again to continue';
    throw new CliError({ exit: 'interrupted', message: 'the copy is not complete', hint });
  }

  async #copyAll(consumer: Consumer, toCopy: number): Promise<void> {
    const { context, positions, writer: client, codec, target, keepsPartitions } = this.#options;
    const writer = new BulkWriter({
      context,
      client,
      topic: target,
      settings: { compression: codec, recordBytesMax: recordBytesLimit },
      inputFraction: () => this.#copied / toCopy,
      isTyped: false,
    });
    for await (const records of consumer.batches({ recordsMax: recordsAtOnceMax })) {
      await writer.write(records.map((record) => copyOf(record, keepsPartitions)));
      await writer.untilAcknowledged();
      this.#copied += records.length;
      for (const { partition, offset } of records) positions.advance(partition, offset + 1);
    }
    await writer.end();
  }
}

function copyOf(record: ConsumedRecord, keepsPartition: boolean): RecordToSend {
  const { keyBytes: key, valueBytes: value, headers, timestampMs, partition } = record;
  return { key, value, headers, timestampMs, partition: keepsPartition ? partition : undefined };
}
