/**
 * `odradek cluster info`, `cluster health` and `cluster features`.
 */
import type { GetClusterResponse, HealthFinding } from '../../wire/api/cluster.ts';
import type { ShownFeature } from '../../wire/api/configs.ts';
import type { Admin } from '../../client/admin/admin.ts';
import { OdradekError } from '../../client/errors.ts';
import { callCluster, isMakeQuorum, listAll, type CommandContext } from '../cluster-client.ts';
import { CliError } from '../errors.ts';
import { readWholeNumber } from '../input.ts';
import type { CommonOptions } from '../options.ts';
import {
  counted,
  factLines,
  printDetails,
  printListing,
  repeatOutput,
  type ListColumn,
  type WatchOptions,
} from '../output.ts';

export async function clusterInfo(context: CommandContext): Promise<void> {
  const cluster = await callCluster(context, (admin) => admin.cluster.get());
  const { clusterId, controllerId, brokerCount, fencedBrokerCount } = cluster;
  await printDetails(context, {
    name: clusterId,
    plain: plainCluster(cluster),
    text: () =>
      factLines([
        ['cluster', clusterId],
        ['controller', controllerId === undefined ? 'none' : `voter ${controllerId}`],
        ['voters', String(cluster.voterCount)],
        ['brokers', `${brokerCount} (${fencedBrokerCount} fenced)`],
        ['topics', String(cluster.topicCount)],
        ['partitions', String(cluster.partitionCount)],
        ['leaderless', String(cluster.leaderlessPartitionCount)],
        ['under-replicated', String(cluster.underReplicatedPartitionCount)],
        ['revision', String(cluster.revision)],
      ]),
  });
}

export function plainCluster({ revision, ...cluster }: GetClusterResponse): object {
  return { ...cluster, metadataRevision: revision };
}

const stoppedHint =
  'read the log of the node: a new cluster waits for all its voters, and the log lists the missing voters, such as missing=[3]';

/**
 * Prints the problems of the cluster. If one of these problems is critical, the command fails, so that a script can
 * test the exit code.
 */
export async function clusterHealth(context: CommandContext, options?: WatchOptions): Promise<void> {
  const withHint = { ...context, options: { ...context.options, stoppedHint } };
  let criticalCount = 0;
  await repeatOutput(context, options, async () => {
    const { findings, revision } = await callCluster(withHint, ({ cluster }) => cluster.healthReport());
    const severity = findings[0]?.severity;
    criticalCount = findings.filter((finding) => finding.severity === 'critical').length;
    return {
      name: severity ?? 'well',
      plain: { severity, findings, metadataRevision: revision },
      text: () => (findings.length === 0 ? 'the cluster reports no problems\n' : findings.map(findingText).join('\n')),
    };
  });
  if (criticalCount > 0)
    throw new CliError({ exit: 'failed', message: `the cluster has ${counted(criticalCount, 'critical problem')}` });
}

/**
 * Returns the nodes that do not respond. The set is empty if the user has no permission to read the health of the
 * cluster. Commands such as `quorum status` must also work without this permission.
 */
export async function fetchSilentNodes({ cluster }: Admin): Promise<ReadonlySet<number>> {
  try {
    const { silentNodeIds } = await cluster.healthReport();
    return new Set(silentNodeIds);
  } catch (error) {
    if (error instanceof OdradekError) return new Set();
    throw error;
  }
}

/** Returns a message that lists the nodes that do not respond, or an empty string if all nodes respond. */
export function silentNodesText(silentNodes: ReadonlySet<number>, options: CommonOptions): string {
  if (silentNodes.size === 0) return '';
  const nodes = [...silentNodes].toSorted((one, other) => one - other).map((id) => `node ${id}`);
  const next = isMakeQuorum(options)
    ? '`make quorum` starts a stopped node, or prints the commands that repair the voter'
    : '`odradek cluster health` prints more details';
  return `no response from ${nodes.join(', ')}; a node may have stopped, or the data folder of a voter was deleted or replaced\n  next: ${next}\n`;
}

function findingText({ severity, code, summary, remedy, subjects, subjectCount }: HealthFinding): string {
  const more = subjectCount > subjects.length ? ` and ${subjectCount - subjects.length} more` : '';
  const affected = subjects.length === 0 ? '' : `  affected: ${subjects.join(', ')}${more}\n`;
  return `${severity.toUpperCase()} ${code}: ${summary}\n${affected}  next: ${remedy}\n`;
}

const featureColumns: readonly ListColumn<ShownFeature>[] = [
  { title: 'FEATURE', cell: ({ name }) => name },
  { title: 'LEVEL', align: 'right', cell: ({ level }) => String(level) },
  { title: 'SUPPORTED', cell: ({ levelMin, levelMax }) => `${levelMin} to ${levelMax}` },
  { title: 'DESCRIPTION', isWide: true, cell: ({ doc }) => doc },
];

export async function listFeatures(context: CommandContext): Promise<void> {
  await printListing(context, {
    rows: await listAll(context, ({ cluster }) => cluster.features()),
    columns: featureColumns,
    nameOf: ({ name }) => name,
    plain: (feature) => feature,
    whenEmpty: 'this release has no feature levels',
  });
}

/**
 * Sets the level of a feature. `direction` is the name of the command that the user typed. Only `downgrade` may lower a
 * level.
 */
export async function setFeatureLevel(
  context: CommandContext,
  direction: 'upgrade' | 'downgrade',
  name: string,
  writtenLevel: string,
  { dryRun: validateOnly = false }: { readonly dryRun?: boolean },
): Promise<void> {
  const level = readWholeNumber('the level', writtenLevel);
  const { revision } = await callCluster(context, ({ cluster }) =>
    cluster.setFeatureLevel(name, level, { allowDowngrade: direction === 'downgrade', validateOnly }),
  );
  await printDetails(context, {
    name,
    plain: { name, level, changed: !validateOnly, metadataRevision: revision },
    text: () => `feature ${name} ${validateOnly ? 'would be' : 'is'} at level ${level}\n`,
  });
}
