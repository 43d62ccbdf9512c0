/**
 * `odradek cluster upgrade`: compares the release of each node with the target release, and prints the next step of a
 * rolling upgrade. An operator performs the step and runs the command again. `--to` sets the target release, for
 * example the previous release to undo an upgrade. After `--finish` has raised the feature levels, the cluster cannot
 * return to the previous release.
 */
import { assertUnreachable } from '../../base/assert.ts';
import type { HealthFinding } from '../../wire/api/cluster.ts';
import type { ShownFeature } from '../../wire/api/configs.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { orDash, printDetails, tableOf, type ListColumn } from '../output.ts';
import { releaseVersion } from '../release.ts';
import { fetchServerInfo } from '../server/local-cluster.ts';

interface NodeRelease {
  readonly nodeId: number;
  readonly endpoint: string;
  readonly leadsQuorum: boolean;
  /** The release that the node runs, or undefined if the node does not answer. */
  readonly release: string | undefined;
}

export interface UpgradeState {
  readonly wanted: string;
  readonly nodes: readonly NodeRelease[];
  /** Problems of brokers, voters and partitions. */
  readonly problems: readonly HealthFinding[];
  readonly features: readonly ShownFeature[];
}

export type UpgradeStep =
  | { readonly type: 'start'; readonly nodeId: number }
  | { readonly type: 'wait'; readonly problem: HealthFinding }
  | { readonly type: 'install'; readonly nodeId: number }
  | { readonly type: 'finish' }
  | { readonly type: 'none' };

/**
 * Returns the next step of the upgrade. The leader of the quorum is upgraded last, so that the quorum elects a new
 * leader only once.
 */
export function nextUpgradeStep({ wanted, nodes, problems, features }: UpgradeState): UpgradeStep {
  const stopped = nodes.find(({ release }) => release === undefined);
  if (stopped !== undefined) return { type: 'start', nodeId: stopped.nodeId };
  const [problem] = problems;
  if (problem !== undefined) return { type: 'wait', problem };
  const others = nodes.filter(({ release }) => release !== wanted);
  const next = others.find(({ leadsQuorum }) => !leadsQuorum) ?? others[0];
  if (next !== undefined) return { type: 'install', nodeId: next.nodeId };
  return features.some(({ level, levelMax }) => level < levelMax) ? { type: 'finish' } : { type: 'none' };
}

interface UpgradeOptions {
  readonly to?: string;
  readonly finish?: boolean;
}

export async function upgradeCluster(context: CommandContext, { to, finish = false }: UpgradeOptions): Promise<void> {
  const state = await fetchState(context, to ?? releaseVersion());
  const newer = state.nodes.find(({ release }) => to === undefined && isNewer(release, state.wanted));
  if (newer !== undefined)
    throw usageError(
      `node ${newer.nodeId} runs release ${newer.release}, but this CLI is from the earlier release ${state.wanted}`,
      `to upgrade, use the CLI of the new release; to return to the earlier release, run: odradek cluster upgrade --to ${state.wanted}`,
    );
  const step = nextUpgradeStep(state);
  if (finish) {
    await finishUpgrade(context, state, step);
    return;
  }
  const { wanted, nodes } = state;
  await printDetails(context, {
    name: step.type,
    plain: { wantedRelease: wanted, nodes, next: step },
    text: () => `${tableOf(columns, nodes)}\n${stepText(step, state)}\n`,
  });
}

const columns: readonly ListColumn<NodeRelease>[] = [
  { title: 'NODE', align: 'right', cell: ({ nodeId }) => String(nodeId) },
  { title: 'API', cell: ({ endpoint }) => endpoint },
  { title: 'RELEASE', cell: ({ release }) => orDash(release) },
  { title: 'QUORUM', cell: ({ leadsQuorum }) => (leadsQuorum ? 'leader' : '-') },
];

function stepText(step: UpgradeStep, { wanted, nodes, features }: UpgradeState): string {
  const again = 'Then run this command again.';
  switch (step.type) {
    case 'start':
      return `Next: start node ${step.nodeId}, which is not responding. If the node does not start, read its log. ${again}`;
    case 'wait':
      return `Next: wait until this problem is solved: ${step.problem.summary}. ${again}\n  ${step.problem.remedy}`;
    case 'install': {
      const release = nodes.find(({ nodeId }) => nodeId === step.nodeId)?.release ?? '';
      const next = `Next: stop node ${step.nodeId} with SIGTERM, replace release ${release} with release ${wanted}, and start the node. ${again}`;
      return isNewer(release, wanted)
        ? `${next}\n  If release ${wanted} does not start because the feature levels were already raised, install release ${release} again.`
        : next;
    }
    case 'finish': {
      const levels = features.filter(({ level, levelMax }) => level < levelMax).map(levelText);
      return [
        `All nodes run release ${wanted}. You can still return to the earlier release, one node after the other.`,
        `Next: raise the feature levels (${levels.join(', ')}). After this step, a node cannot start with the earlier release.`,
        '  odradek cluster upgrade --finish',
      ].join('\n');
    }
    case 'none':
      return `All nodes run release ${wanted}, and all feature levels are raised. The upgrade is complete.`;
    default:
      return assertUnreachable(step);
  }
}

function levelText({ name, level, levelMax }: ShownFeature): string {
  return `${name} from ${level} to ${levelMax}`;
}

async function finishUpgrade(context: CommandContext, state: UpgradeState, step: UpgradeStep): Promise<void> {
  if (step.type !== 'finish' && step.type !== 'none')
    throw new CliError({
      exit: 'conflict',
      message: 'the upgrade cannot be finished yet',
      hint: stepText(step, state),
    });
  const raised = state.features.filter(({ level, levelMax }) => level < levelMax);
  for (const { name, levelMax } of raised)
    await callCluster(context, ({ cluster }) => cluster.setFeatureLevel(name, levelMax));
  await printDetails(context, {
    name: 'none',
    plain: { wantedRelease: state.wanted, raised: raised.map(({ name, levelMax: level }) => ({ name, level })) },
    text: () => `${['The upgrade is complete.', ...raised.map((each) => `Raised ${levelText(each)}.`)].join('\n')}\n`,
  });
}

/** The problems in this list do not block the upgrade, because they do not stop a replica or a voter. */
const harmlessProblems = ['CLOCK_SET', 'DISK_NEARLY_FULL', 'KAFKA_LISTENER_MISSING', 'NODE_LATE'];

async function fetchState(context: CommandContext, wanted: string): Promise<UpgradeState> {
  const [brokers, features, { voters, leaderId }, findings] = await Promise.all([
    listAll(context, ({ cluster }) => cluster.brokers()),
    listAll(context, ({ cluster }) => cluster.features()),
    callCluster(context, ({ cluster }) => cluster.quorum()),
    callCluster(context, ({ cluster }) => cluster.health()),
  ]);
  const endpoints = new Map<number, string>([
    ...voters.map(({ voterId, apiEndpoint }) => [voterId, apiEndpoint] as const),
    ...brokers.map(({ brokerId, endpoints: { api } }) => [brokerId, api] as const),
  ]);
  const nodes = await Promise.all(
    [...endpoints].map(async ([nodeId, endpoint]) => ({
      nodeId,
      endpoint,
      leadsQuorum: nodeId === leaderId,
      release: (await fetchServerInfo(context.network, endpoint, context.options.timeoutMs))?.version,
    })),
  );
  return {
    wanted,
    nodes: nodes.toSorted((one, other) => one.nodeId - other.nodeId),
    problems: findings.filter(({ severity, code }) => severity !== 'notice' && !harmlessProblems.includes(code)),
    features,
  };
}

/** Compares releases such as 0.2.0 and 0.10.0 by their numbers. */
function isNewer(release: string | undefined, than: string): boolean {
  return release !== undefined && release.localeCompare(than, 'en', { numeric: true }) > 0;
}
