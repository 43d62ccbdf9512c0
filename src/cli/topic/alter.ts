/**
 * `odradek topic alter`: adds partitions to a topic, and changes its replication factor and configs.
 */
import { updateTopicCommand, type UpdateTopicOptions } from '../../client/admin/topics.ts';
import type { ConfigChange } from '../../metadata/commands.ts';
import { printPlan } from '../cluster/move-plan.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { usageError } from '../errors.ts';
import { configsToSet, readAssignment, readOptionalCount, readOptionalNumber, warnIgnoredConfigs } from '../input.ts';
import { counted, printDetails } from '../output.ts';
import { inSyncMinConfig, notReady, readTopicConfig, warnLargeInSyncMin, withNearestTopic } from './topics.ts';

interface AlterOptions {
  readonly partitions?: string;
  readonly replicas?: string;
  /** The same option as `replicas`, with the name that Kafka uses. */
  readonly replicationFactor?: string;
  readonly config?: readonly string[];
  readonly reset?: readonly string[];
  readonly assignment?: readonly string[];
  readonly expectRevision?: string;
  readonly dryRun?: boolean;
  readonly plan?: boolean;
}

export async function alterTopic(context: CommandContext, name: string, options: AlterOptions): Promise<void> {
  const { config = [], reset = [], assignment = [], plan = false, dryRun: validateOnly = false } = options;
  const newValues = config.map(readTopicConfig);
  const configs: readonly ConfigChange[] = [...newValues, ...reset.map((each) => ({ name: each, value: undefined }))];
  const partitions = readOptionalCount('--partitions', options.partitions);
  const replicationFactor = readOptionalCount('--replicas', options.replicas ?? options.replicationFactor);
  if (configs.length === 0 && partitions === undefined && replicationFactor === undefined)
    throw usageError(
      'the command does not say what to change',
      `for example: odradek topic alter ${name} --partitions 6`,
    );
  const update = {
    partitions,
    replicationFactor,
    assignments: assignment.map(readAssignment),
    configs: configsToSet(configs),
    expectedRevision: readOptionalNumber('--expect-revision', options.expectRevision),
  };
  if (plan) return printPlan(context, [updateTopicCommand(name, update)]);
  const reply = await withNearestTopic(context, name, () =>
    callCluster(context, ({ topics }) => topics.update(name, { ...update, validateOnly, waitForLeaders: false })),
  );
  const { topicId, isReady, revision } = reply;
  const result = validateOnly ? 'would be changed' : 'was changed';
  const plain = { name, topicId, partitionCount: reply.partitionCount, altered: !validateOnly, isReady };
  const replicas = replicationFactor === undefined ? '' : `, ${counted(replicationFactor, 'replica')} each`;
  const size = counted(reply.partitionCount, 'partition') + replicas;
  const changes = [size];
  if (newValues.length > 0) changes.push(`set ${newValues.map((each) => each.name).join(', ')}`);
  if (reset.length > 0) changes.push(`reset ${reset.join(', ')}`);
  await printDetails(context, {
    name,
    plain: { ...plain, ...(replicationFactor !== undefined && { replicationFactor }), metadataRevision: revision },
    text: () => `topic ${name} ${result}: ${changes.join('; ')}${isReady || validateOnly ? '' : notReady}\n`,
  });
  if (replicationFactor !== undefined && !validateOnly)
    context.terminal.err(
      'new replicas protect the records only after they have copied the log; to see the progress, run: odradek partition moves\n',
    );
  warnIgnoredConfigs(context.terminal, update.configs);
  await checkInSyncMin(context, name, update);
}

async function checkInSyncMin(
  context: CommandContext,
  name: string,
  { configs = {}, replicationFactor }: UpdateTopicOptions,
): Promise<void> {
  const changed = configs[inSyncMinConfig];
  if (changed === null || (changed === undefined && replicationFactor === undefined)) return;
  // The command reads the topic only to decide whether to print a warning. A failed read is ignored, because the change
  // has already succeeded.
  const topic = await callCluster(context, ({ topics }) => topics.get(name)).catch(() => undefined);
  const replicaCount = replicationFactor ?? topic?.partitions[0]?.replicas.length;
  if (replicaCount !== undefined)
    warnLargeInSyncMin(context, changed ?? topic?.configs.get(inSyncMinConfig), replicaCount);
}
