/**
 * `odradek topic`: creates, lists, describes, changes and deletes topics. Other commands find a topic with `lookUpTopic`.
 */
import { existsSync } from 'node:fs';
import type { TopicId } from '../../base/ids.ts';
import type { ConfigChange } from '../../metadata/commands.ts';
import { checkTopicName } from '../../metadata/limits.ts';
import { getMetadataRequestCodec, getMetadataResponseCodec } from '../../wire/api/metadata.ts';
import type { PartitionDescription, TopicDescription, TopicSummary } from '../../wire/api/topics.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import {
  compactionTimeText,
  dirtyRatioText,
  replicaLocations,
  warnUnavailableBrokers,
  type ReplicaLocation,
} from '../cluster/logs.ts';
import { CliError, suggestNearestName, usageError } from '../errors.ts';
import {
  configsToSet,
  confirmChange,
  readAssignment,
  readConfig,
  readOptionalCount,
  warnIgnoredConfigs,
} from '../input.ts';
import { counted, factLines, orDash, printDetails, printListing, tableOf, type ListColumn } from '../output.ts';

const topicColumns: readonly ListColumn<TopicSummary>[] = [
  { title: 'TOPIC', cell: ({ name }) => name },
  { title: 'PARTITIONS', align: 'right', cell: ({ partitionCount }) => String(partitionCount) },
  { title: 'REPLICAS', align: 'right', cell: ({ replicationFactor }) => String(replicationFactor) },
  { title: 'LEADERLESS', align: 'right', cell: ({ leaderlessCount }) => String(leaderlessCount) },
  { title: 'UNDER-REPLICATED', align: 'right', cell: ({ underReplicatedCount }) => String(underReplicatedCount) },
  { title: 'ID', isWide: true, cell: ({ topicId }) => topicId },
];

export async function listTopics(context: CommandContext): Promise<void> {
  await printListing(context, {
    rows: await listAll(context, ({ topics }) => topics.list()),
    columns: topicColumns,
    nameOf: ({ name }) => name,
    plain: (topic) => topic,
    whenEmpty: 'there are no topics; create one with: odradek topic create NAME',
  });
}

const topicNamesMsMax = 1_000;

/**
 * Returns all topic names, so that an error message can suggest a similar name. If the request for the topics fails,
 * the list is empty, so that the caller can report its own error.
 */
export async function fetchTopicNames(context: CommandContext): Promise<readonly string[]> {
  const timeoutMs = Math.min(context.options.timeoutMs, topicNamesMsMax);
  try {
    const topics = await listAll({ ...context, options: { ...context.options, timeoutMs } }, (admin) =>
      admin.topics.list(),
    );
    return topics.map((topic) => topic.name);
  } catch {
    return [];
  }
}

/**
 * Runs `action`. If `action` fails because the topic does not exist, the error contains the most similar topic name.
 */
export async function withNearestTopic<Value>(
  context: CommandContext,
  name: string,
  action: () => Promise<Value>,
): Promise<Value> {
  try {
    return await action();
  } catch (error) {
    if (!(error instanceof CliError) || error.failure.reason !== 'UNKNOWN_TOPIC') throw error;
    throw suggestNearestName(error, name, await fetchTopicNames(context));
  }
}

export interface FoundTopic {
  readonly topicId: TopicId;
  readonly partitionCount: number;
}

export interface TopicLookup {
  /** If true, `lookUpTopic` waits until the quorum has a leader. */
  readonly isForWriting?: boolean;
  /** If true, the cluster creates a missing topic, unless the config auto.create.topics.enable forbids it. */
  readonly createMissing?: boolean;
  /**
   * Total time that the caller spends on retries of a failed lookup. If this time expires, the error message recommends
   * a longer timeout.
   */
  readonly retryMsMax?: number;
}

export async function lookUpTopic(
  context: CommandContext,
  name: string,
  { isForWriting = false, createMissing = false, retryMsMax }: TopicLookup = {},
): Promise<FoundTopic> {
  const valid = checkTopicName(name);
  if (!valid.ok) {
    const isFile = isForWriting && existsSync(name);
    throw usageError(
      `the topic name ${JSON.stringify(name)} ${valid.problem}`,
      isFile ? 'to write the lines of a file: odradek produce TOPIC < FILE' : undefined,
    );
  }
  const page = { size: undefined, token: '' };
  const call = {
    method: 'odradek.v1.MetadataService/GetMetadata',
    request: { topics: [name], allTopics: false, createMissing, page, consistency: 'linearizable' },
    codecs: [getMetadataRequestCodec, getMetadataResponseCodec],
    effect: 'read',
    purpose: `look up the topic ${name}`,
  } as const;
  const { topics } = await callCluster(context, (_, { caller }) => caller.call(call), {
    needsLeader: isForWriting,
    retryMsMax,
  });
  const [topic] = topics;
  if (topic?.isKnown === true) return { topicId: topic.topicId, partitionCount: topic.partitions.length };
  const hint = `create the topic with: odradek topic create ${name}`;
  const unknown = new CliError({ exit: 'not-found', message: `there is no topic ${name}`, hint });
  throw suggestNearestName(unknown, name, await fetchTopicNames(context));
}

interface NumberedPartition extends PartitionDescription {
  readonly number: number;
}

const partitionColumns: readonly ListColumn<NumberedPartition>[] = [
  { title: 'PARTITION', align: 'right', cell: ({ number }) => String(number) },
  { title: 'LEADER', align: 'right', cell: ({ leader }) => (leader === undefined ? 'none' : String(leader)) },
  { title: 'EPOCH', align: 'right', cell: ({ leaderEpoch }) => String(leaderEpoch) },
  { title: 'REPLICAS', cell: ({ replicas }) => replicas.map(({ brokerId }) => brokerId).join(',') },
  { title: 'IN SYNC', cell: ({ inSync }) => orDash(inSync.join(',')) },
  { title: 'ELIGIBLE', isWide: true, cell: ({ eligible }) => orDash(eligible.join(',')) },
  { title: 'FAILED', isWide: true, cell: ({ failed }) => orDash(failed.join(',')) },
  { title: 'PARTITION EPOCH', align: 'right', isWide: true, cell: ({ partitionEpoch }) => String(partitionEpoch) },
  { title: 'DIRECTORIES', isWide: true, cell: ({ replicas }) => replicas.map(({ directory }) => directory).join(',') },
];

const compactionColumns: readonly ListColumn<ReplicaLocation>[] = [
  { title: 'PARTITION', align: 'right', cell: ({ partition }) => String(partition) },
  { title: 'BROKER', align: 'right', cell: ({ brokerId }) => String(brokerId) },
  { title: 'DIRTY', align: 'right', cell: ({ compaction }) => dirtyRatioText(compaction) },
  { title: 'COMPACTED', cell: ({ compaction }) => compactionTimeText(compaction) },
];

export async function describeTopic(context: CommandContext, name: string): Promise<void> {
  const topic = await withNearestTopic(context, name, () => callCluster(context, ({ topics }) => topics.get(name)));
  const logs = await fetchCompactedLogs(context, topic);
  const compaction = logs.map((log) => ({ partition: log.partition, brokerId: log.brokerId, ...log.compaction }));
  await printDetails(context, {
    name,
    plain: { ...plainTopic(topic), compaction, metadataRevision: topic.revision },
    text: (isWide) => topicText(topic, isWide) + (logs.length === 0 ? '' : `\n${tableOf(compactionColumns, logs)}`),
  });
}

/**
 * Returns the logs of a compacted topic on all brokers. For other topics, the function returns an empty list without
 * calling the cluster, because an unavailable broker would delay the command.
 */
async function fetchCompactedLogs(
  context: CommandContext,
  { name, configs }: TopicDescription,
): Promise<readonly ReplicaLocation[]> {
  if (configs.get('cleanup.policy')?.includes('compact') !== true) return [];
  const brokers = await callCluster(context, ({ cluster }) => cluster.logDirs({ topic: name }));
  warnUnavailableBrokers(context, brokers);
  const logs = replicaLocations(brokers).filter(({ compaction }) => compaction !== undefined);
  return logs.toSorted((one, other) => one.partition - other.partition || one.brokerId - other.brokerId);
}

function topicText(topic: TopicDescription, isWide: boolean): string {
  const facts = factLines([
    ['topic', topic.name],
    ['id', topic.topicId],
    ['partitions', String(topic.partitions.length)],
    ['last change', `metadata revision ${topic.changedRevision}`],
    ...topic.configs,
  ]);
  const rows = topic.partitions.map((partition, number) => ({ ...partition, number }));
  return `${facts}\n${tableOf(partitionColumns, rows, isWide ? 'wide' : 'table')}`;
}

export function plainTopic({ name, topicId, partitions, configs, changedRevision }: TopicDescription): object {
  return {
    name,
    topicId,
    changedRevision,
    configs: Object.fromEntries(configs),
    partitions: partitions.map(plainPartition),
  };
}

export function plainPartition(partition: PartitionDescription, number: number): object {
  const { leader, leaderEpoch, partitionEpoch, replicas, inSync, eligible, failed, recovery } = partition;
  return {
    partition: number,
    leaderId: leader,
    leaderEpoch,
    partitionEpoch,
    replicas: replicas.map(({ brokerId, directory }) => ({ brokerId, directoryId: directory })),
    inSyncIds: inSync,
    eligibleIds: eligible,
    asideIds: failed,
    isRecovering: recovery === 'recovering',
    uncleanEpochs: [partition.uncleanEpoch, partition.previousUncleanEpoch].filter((epoch) => epoch !== undefined),
  };
}

interface CreateOptions {
  readonly partitions?: string;
  readonly replicas?: string;
  /** The same option as `replicas`, with the name that Kafka uses. */
  readonly replicationFactor?: string;
  readonly config?: readonly string[];
  readonly assignment?: readonly string[];
  readonly ifNotExists?: boolean;
  readonly dryRun?: boolean;
}

export async function createTopic(context: CommandContext, name: string, options: CreateOptions): Promise<void> {
  const { ifNotExists = false, dryRun: validateOnly = false } = options;
  const creation = {
    partitions: readOptionalCount('--partitions', options.partitions),
    replicationFactor: readOptionalCount('--replicas', options.replicas ?? options.replicationFactor),
    assignments: (options.assignment ?? []).map(readAssignment),
    configs: configsToSet((options.config ?? []).map(readTopicConfig)),
    ifNotExists,
    validateOnly,
    waitForLeaders: false,
  };
  const reply = await callCluster(context, ({ topics }) => topics.create(name, creation));
  const { topicId, partitionCount, replicationFactor, created, isReady, revision } = reply;
  const size = `${counted(partitionCount, 'partition')}, ${counted(replicationFactor, 'replica')} each`;
  const result = created ? 'was created' : validateOnly ? 'would be created' : 'exists';
  await printDetails(context, {
    name,
    plain: { name, topicId, partitionCount, replicationFactor, created, isReady, metadataRevision: revision },
    text: () => `topic ${name} ${result}: ${size}${isReady || validateOnly ? '' : notReady}\n`,
  });
  if (!created && !validateOnly) return;
  warnIgnoredConfigs(context.terminal, creation.configs);
  warnLargeInSyncMin(context, creation.configs[inSyncMinConfig], replicationFactor);
}

/**
 * Warns if `min.insync.replicas` exceeds the replication factor. The effective minimum is then the replication factor.
 */
export function warnLargeInSyncMin({ terminal }: CommandContext, inSyncMin: unknown, replicaCount: number): void {
  if (Number(inSyncMin) > replicaCount)
    terminal.err(
      `${inSyncMinConfig} is ${Number(inSyncMin)}, but the topic has only ${counted(replicaCount, 'replica')}, so the effective value is ${replicaCount}\n`,
    );
}

export const inSyncMinConfig = 'min.insync.replicas';

export const notReady = '; some partitions do not accept records yet';

interface DeleteOptions {
  readonly ifExists?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export async function deleteTopic(context: CommandContext, name: string, options: DeleteOptions): Promise<void> {
  const { ifExists = false } = options;
  const { deleted, topicId, revision } = await confirmChange(context.terminal, {
    action: `delete topic ${name}`,
    name,
    options,
    change: (validateOnly) =>
      withNearestTopic(context, name, () =>
        callCluster(context, ({ topics }) => topics.delete(name, { ifExists, validateOnly })),
      ),
    hasEffect: (reply) => reply.topicId !== undefined,
  });
  const result = deleted ? 'was deleted' : topicId === undefined ? 'does not exist' : 'would be deleted';
  await printDetails(context, {
    name,
    plain: { name, topicId, deleted, metadataRevision: revision },
    text: () => `topic ${name} ${result}\n`,
  });
}

export function readTopicConfig(written: string): ConfigChange & { readonly value: string } {
  return readConfig('--config', written);
}
