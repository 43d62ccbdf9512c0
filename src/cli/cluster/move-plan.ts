/**
 * The option `--plan` of commands that move replicas: predicts the moves without changing the cluster. The prediction
 * runs the controller's decision logic on a copy of the metadata.
 */
import { mapConcurrently } from '../../api/group/lag.ts';
import { unmovableReplicas } from '../../api/cluster/health-findings.ts';
import { metadataProblem, type FieldPaths } from '../../api/metadata/problems.ts';
import { topicIdPartitionText, type BrokerId } from '../../base/ids.ts';
import { indexZero } from '../../base/positions.ts';
import { OdradekError } from '../../client/errors.ts';
import type { DecideContext, MetadataCommand } from '../../metadata/commands.ts';
import type { StorageReport } from '../../metadata/controller-events.ts';
import { featureDefinitions, reassignmentLevel } from '../../metadata/features.ts';
import type { BrokerImage, MetadataImage, Reassignment } from '../../metadata/image.ts';
import { planMoves, type MovePlan, type PlannedMove } from '../../metadata/move-plan.ts';
import type { MetadataRecord } from '../../metadata/records.ts';
import { imageOf } from '../../metadata/snapshot.ts';
import type { BrokerLogDirs } from '../../wire/api/node-admin.ts';
import type { TopicDescription } from '../../wire/api/topics.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { CliError } from '../errors.ts';
import { counted, printDetails, tableOf, type ListColumn } from '../output.ts';
import { fetchConfigs } from './configs.ts';
import { replicaLocations, sizeText, warnUnavailableBrokers } from './logs.ts';

/**
 * Brokers with an old release do not report their copy rate, so the plan assumes this rate. The value is the default of
 * the setting `broker.catch_up_rate`.
 */
const rateDefault = 32 * 1024 * 1024;

const optionsOfFields: FieldPaths = {
  name: 'topic',
  partitionCount: '--partitions',
  replicationFactor: '--replicas',
  assignments: '--assignment',
  configs: '--config',
};

const columns: readonly ListColumn<PlannedMove>[] = [
  { title: 'PARTITION', cell: ({ topic, partition }) => `${topic}-${partition}` },
  { title: 'FROM', cell: ({ from }) => from.join(',') },
  { title: 'TO', cell: ({ to }) => to.join(',') },
  { title: 'COPIED', align: 'right', cell: ({ bytes }) => sizeText(bytes) },
  { title: 'START', align: 'right', cell: ({ startMs }) => secondsText(startMs) },
  { title: 'END', align: 'right', cell: ({ endMs }) => (endMs === undefined ? '-' : secondsText(endMs)) },
];

export async function printPlan(context: CommandContext, commands: readonly MetadataCommand[]): Promise<void> {
  const { moves, fragile, unmovable, bytesPerSecond, brokers } = await makePlan(context, commands);
  warnUnavailableBrokers(context, brokers);
  const bytes = moves.reduce((sum, move) => sum + move.bytes, 0);
  const durationMs = durationOf(moves);
  const summary =
    `${counted(moves.length, 'partition')}, ${sizeText(bytes)} to copy; takes ${secondsText(durationMs)} if each leader ` +
    `sends ${sizeText(bytesPerSecond)} per second\n`;
  const risk = fragile
    .filter(({ partitions }, at) => partitions > 0 || at > 0)
    .map(
      ({ atMs, partitions }) =>
        `from ${secondsText(atMs)} after the moves start: if an in-sync replica failed, ${counted(partitions, 'partition')} would reject records with acks=all\n`,
    );
  await printDetails(context, {
    name: 'plan',
    plain: { moves, fragile, unmovable, bytes, durationMs, bytesPerSecond },
    text: () => {
      const blocked = unmovable.map(({ brokerId, partitions }) => unmovableText(brokerId, partitions.length)).join('');
      return moves.length === 0
        ? `no replica would move\n${blocked}`
        : `${tableOf(columns, moves)}\n${summary}${waitingText(moves)}${blocked}${risk.join('')}`;
    },
  });
}

/** Returns a message about moves that wait for a stopped broker, or an empty text if there are no such moves. */
export function waitingText(moves: readonly PlannedMove[]): string {
  const waiting = moves.filter(({ endMs }) => endMs === undefined).length;
  return waiting === 0 ? '' : `${counted(waiting, 'partition')} cannot move until a stopped broker runs again\n`;
}

/**
 * Returns a message about replicas that cannot leave a draining broker, or an empty text if there are no such replicas.
 */
export function unmovableText(brokerId: BrokerId, count: number): string {
  if (count === 0) return '';
  const { summary, remedy } = unmovableReplicas(brokerId, count);
  return `${summary}\n  next: ${remedy}\n`;
}

export function durationOf(moves: readonly PlannedMove[]): number {
  return Math.max(0, ...moves.map(({ endMs = 0 }) => endMs));
}

export interface CalculatedPlan extends MovePlan {
  readonly bytesPerSecond: number;
  /** Number of bytes that the new replicas of moving partitions have already copied. */
  readonly copiedBytes: number;
  readonly brokers: readonly BrokerLogDirs[];
}

export async function makePlan(context: CommandContext, commands: readonly MetadataCommand[]): Promise<CalculatedPlan> {
  const { brokers, topics, logs } = await callCluster(context, async (admin) => {
    // The plan needs every broker that has a replica. The function lists the brokers before and after it fetches the
    // topics, because brokers can be added or removed in the meantime.
    const found = new Map<BrokerId, BrokerImage>();
    for await (const broker of admin.cluster.brokers()) found.set(broker.brokerId, broker);
    const names: string[] = [];
    for await (const { name } of admin.topics.list()) names.push(name);
    const descriptions = await mapConcurrently(names, (name) => unlessTopicDeleted(() => admin.topics.get(name)));
    for await (const broker of admin.cluster.brokers()) found.set(broker.brokerId, broker);
    const existing = descriptions.filter((topic) => topic !== undefined);
    return { brokers: [...found.values()], topics: existing, logs: await admin.cluster.logDirs() };
  });
  const image = copyMetadata(brokers, topics, await fetchConfigs(context, 'cluster'));
  const bytesPerSecond = expectedRate(logs);
  const copied = copiedBytesOf(image, logs);
  const request = { image, storage: storageOf(image, logs), copiedBytes: copied, commands, bytesPerSecond };
  const plan = planMoves({ ...request, context: planContext });
  if (plan.ok) {
    const copiedBytes = [...copied.values()].reduce((sum, bytes) => sum + bytes, 0);
    return { ...plan.value, bytesPerSecond, copiedBytes, brokers: logs };
  }
  const refusal = { type: 'refused', problem: plan.problem, revision: image.revision } as const;
  throw new CliError({ exit: 'failed', message: metadataProblem(refusal, optionsOfFields).message });
}

/** Returns the result of `action`, or undefined if the topic was deleted after the command listed the topics. */
export async function unlessTopicDeleted<Value>(action: () => Promise<Value>): Promise<Value | undefined> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof OdradekError && error.code === 'unknown-topic') return undefined;
    throw error;
  }
}

/**
 * If several brokers have the same load, the controller picks one of these brokers at random for a new replica. The
 * real moves can therefore differ from the plan.
 */
const planContext: DecideContext = {
  clusterId: '' as DecideContext['clusterId'],
  uniqueId: () => '',
  integerBelow: () => 0,
  hasSession: () => true,
  features: featureDefinitions,
  peerMetadataLevels: () => new Map(),
};

function copyMetadata(
  brokers: readonly BrokerImage[],
  topics: readonly TopicDescription[],
  configs: Awaited<ReturnType<typeof fetchConfigs>>,
): MetadataImage {
  const records: MetadataRecord[] = [{ type: 'feature-level-set', name: 'metadata', level: reassignmentLevel }];
  for (const broker of brokers) {
    const { brokerId, state, isDraining } = broker;
    records.push({ type: 'broker-registered', ...broker });
    if (isDraining) records.push({ type: 'broker-draining-set', brokerId, isDraining });
    if (state !== 'fenced') records.push({ type: 'broker-state-changed', brokerId, state });
  }
  const ofCluster = { scope: 'cluster' } as const;
  for (const { name, value, source } of configs)
    if (source === 'cluster') records.push({ type: 'config-set', resource: ofCluster, name, value });
  for (const { topicId, name, changedRevision, partitions, configs: own } of topics) {
    records.push({ type: 'topic-created', topicId, name, changedRevision });
    for (const partition of partitions) {
      const replicas = partition.replicas.map((replica) => ({
        ...replica,
        placedAt: indexZero,
        role: 'member' as const,
      }));
      records.push({ type: 'partition-created', topicId, partition: { ...partition, replicas } });
    }
    for (const [config, value] of own)
      records.push({ type: 'config-set', resource: { scope: 'topic', topicId }, name: config, value });
  }
  return imageOf({ revision: indexZero, batchCount: 0, records, requests: [] });
}

/**
 * Returns the average of the copy rates that the brokers have measured. If no broker has measured a rate yet, the
 * function returns the average of the configured maximum rates.
 */
function expectedRate(brokers: readonly BrokerLogDirs[]): number {
  const rates = brokers.flatMap(({ catchUpRate }) => catchUpRate ?? []);
  const measured = rates.flatMap(({ measuredBytesPerSecond }) => measuredBytesPerSecond ?? []);
  const used = measured.length > 0 ? measured : rates.map(({ bytesPerSecondMax }) => bytesPerSecondMax);
  if (used.length === 0) return rateDefault;
  return Math.max(1, Math.round(used.reduce((sum, rate) => sum + rate, 0) / used.length));
}

function storageOf(image: MetadataImage, brokers: readonly BrokerLogDirs[]): ReadonlyMap<BrokerId, StorageReport> {
  const reports = new Map(
    brokers.map(({ brokerId, logDirs }) => {
      const freeBytes = Math.min(...logDirs.map((dir) => dir.freeBytes ?? Infinity));
      return [brokerId, { freeBytes, logBytes: new Map<string, number>() }];
    }),
  );
  for (const { brokerId, topic, partition, sizeBytes, isLeader } of replicaLocations(brokers)) {
    const topicId = image.topicIdsByName.get(topic);
    if (!isLeader || topicId === undefined) continue;
    reports.get(brokerId as BrokerId)?.logBytes.set(topicIdPartitionText({ topicId, partition }), sizeBytes);
  }
  return reports;
}

/** Returns the sizes of the new replicas of partitions that are moving. The keys come from `topicIdPartitionText`. */
function copiedBytesOf(image: MetadataImage, brokers: readonly BrokerLogDirs[]): ReadonlyMap<string, number> {
  const copied = new Map<string, number>();
  for (const { brokerId, topic, partition, sizeBytes } of replicaLocations(brokers)) {
    const topicId = image.topicIdsByName.get(topic);
    const state = topicId === undefined ? undefined : image.topics.get(topicId)?.partitions[partition];
    const isNew = ({ adding }: Reassignment): boolean =>
      adding.some((id) => id === brokerId && !state?.inSync.includes(id));
    if (topicId === undefined || state?.reassignment === undefined || !isNew(state.reassignment)) continue;
    const key = topicIdPartitionText({ topicId, partition });
    copied.set(key, (copied.get(key) ?? 0) + sizeBytes);
  }
  return copied;
}

export function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
