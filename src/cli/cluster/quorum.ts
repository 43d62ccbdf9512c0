/**
 * `odradek quorum status`, `add`, `remove` and `transfer`.
 */
import { parseDirectoryId, parseVoterId, type DirectoryId, type VoterId } from '../../base/ids.ts';
import { OdradekError } from '../../client/errors.ts';
import type { GetQuorumResponse, QuorumVoter } from '../../wire/api/quorum.ts';
import { callCluster, type CommandContext } from '../cluster-client.ts';
import { CliError, usageError } from '../errors.ts';
import { confirmChange, readBrokerId, readId } from '../input.ts';
import { counted, orDash, printDetails, repeatOutput, tableOf, type ListColumn, type WatchOptions } from '../output.ts';
import { bold } from '../terminal.ts';
import { remindToRevoke } from './brokers.ts';
import { fetchSilentNodes, silentNodesText } from './cluster.ts';

export async function printQuorumStatus(context: CommandContext, options?: WatchOptions): Promise<void> {
  await repeatOutput(context, options, async () => {
    const status = await callCluster(context, async (admin, { nodes }): Promise<QuorumStatus> => {
      const quorum = await admin.cluster.quorum();
      // After a successful call, `nodes.current` is the endpoint of the node that has answered.
      const endpoint = nodes.current;
      const silentNodes = quorum.clusterId === undefined ? new Set<number>() : await fetchSilentNodes(admin);
      return { quorum, endpoint, silentNodes };
    });
    const { quorum, silentNodes } = status;
    return {
      name: quorum.clusterId ?? '',
      plain: { ...quorum, silentNodeIds: [...silentNodes] },
      text: () => statusText(status, context),
    };
  });
}

interface QuorumStatus {
  readonly quorum: GetQuorumResponse;
  readonly endpoint: string;
  readonly silentNodes: ReadonlySet<number>;
}

function statusText(status: QuorumStatus, { terminal, options }: CommandContext): string {
  const { quorum, endpoint, silentNodes } = status;
  const { leaderId, voters } = quorum;
  const leader = voters.find(({ voterId }) => voterId === leaderId);
  const facts: [string, string][] = [
    ['cluster', quorum.clusterId ?? 'no id yet'],
    [
      'leader',
      leaderId === undefined ? 'none' : `${leaderId}${leader === undefined ? '' : ` at ${leader.apiEndpoint}`}`,
    ],
    ['term', String(quorum.term)],
    ['committed', `${quorum.commitIndex} (the log contains entries ${quorum.firstIndex} to ${quorum.lastIndex})`],
    ['checksum', quorum.committedChain.toString(16).padStart(8, '0')],
    ['answered by', `voter ${quorum.voterId} (${quorum.role}) at ${endpoint}`],
  ];
  const head = facts.map(([name, value]) => `${bold(terminal, name.padEnd(12))} ${value}\n`).join('');
  const table =
    voters.length > 0
      ? tableOf(voterColumns(status), voters)
      : 'The voters have not formed a quorum yet. If all voters are running, repeat the command in a few seconds.\n';
  const silent = silentNodesText(silentNodes, options);
  const onlyLeader =
    leader === undefined || quorum.role === 'leader'
      ? ''
      : `\nto print the lag of the voters, call the leader: odradek -b ${leader.apiEndpoint} quorum status\n`;
  return `${head}\n${table}${onlyLeader}${silent === '' ? '' : `\n${silent}`}`;
}

/**
 * Returns the columns of the voter list. Only the leader knows the log position and the last contact of each voter. If
 * another node has answered, these two columns contain dashes.
 */
function voterColumns({ quorum, silentNodes }: QuorumStatus): readonly ListColumn<QuorumVoter>[] {
  const roleOf = ({ voterId }: QuorumVoter): string => {
    if (silentNodes.has(voterId)) return 'no-response';
    if (voterId === quorum.leaderId) return 'leader';
    return voterId === quorum.voterId ? quorum.role : 'voter';
  };
  return [
    { title: 'VOTER', align: 'right', cell: ({ voterId }) => String(voterId) },
    { title: 'ROLE', cell: roleOf },
    { title: 'API', cell: ({ apiEndpoint }) => apiEndpoint },
    { title: 'PEER', cell: ({ peerEndpoint }) => peerEndpoint },
    { title: 'LAST ENTRY', align: 'right', cell: ({ matchedIndex }) => orDash(matchedIndex) },
    {
      title: 'LAG',
      align: 'right',
      cell: ({ matchedIndex }) => (matchedIndex === undefined ? '-' : String(quorum.lastIndex - matchedIndex)),
    },
    {
      title: 'LAST CONTACT',
      align: 'right',
      cell: ({ lastContactMs }) => (lastContactMs === undefined ? '-' : `${lastContactMs}ms ago`),
    },
    { title: 'DIRECTORY ID', cell: ({ directoryId }) => orDash(directoryId) },
  ];
}

interface AddOptions {
  readonly directory: string;
  readonly peer: string;
  readonly api: string;
  readonly dryRun?: boolean;
}

export async function addVoter(context: CommandContext, id: string, options: AddOptions): Promise<void> {
  const { directory, peer: peerEndpoint, api: apiEndpoint, dryRun: validateOnly = false } = options;
  const voterId = readVoterId(id);
  const voter = { id: voterId, directoryId: readDirectory(directory), peerEndpoint, apiEndpoint };
  const { index } = await callCluster(context, ({ cluster }) => cluster.addVoter(voter, { validateOnly }));
  await printVoterChange(context, { voterId, index, validateOnly, change: 'was added to the quorum' });
}

interface RemoveOptions {
  readonly directory?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export async function removeVoter(context: CommandContext, id: string, options: RemoveOptions): Promise<void> {
  const { directory, dryRun = false } = options;
  const voterId = readVoterId(id);
  const directoryId = directory === undefined ? await fetchDirectory(context, voterId) : readDirectory(directory);
  const voter = { id: voterId, directoryId };
  await warnIfBrokerHasReplicas(context, id);
  const { index } = await confirmChange(context.terminal, {
    action: `remove voter ${voterId} from the quorum`,
    name: String(voterId),
    options,
    change: (validateOnly) => callCluster(context, ({ cluster }) => cluster.removeVoter(voter, { validateOnly })),
  });
  const change = 'was removed from the quorum';
  await printVoterChange(context, { voterId, index, validateOnly: dryRun, change });
  if (!dryRun) remindToRevoke(context, voterId);
}

/** A removed voter no longer receives the metadata log, so the cluster fences the broker on the same node. */
async function warnIfBrokerHasReplicas(context: CommandContext, id: string): Promise<void> {
  const replicaCount = await callCluster(context, async ({ cluster }) => {
    try {
      return (await cluster.broker(readBrokerId('the voter id', id))).replicaCount;
    } catch (error) {
      // The removal must also work if the node is not a broker, or if the user has no permission to read brokers.
      if (error instanceof OdradekError) return 0;
      throw error;
    }
  });
  if (replicaCount === 0) return;
  context.terminal.err(
    `warning: node ${id} is also a broker with ${counted(replicaCount, 'replica')}; after the removal, the broker is fenced until you add the voter again\n` +
      `  to remove the node permanently, first run \`odradek broker drain ${id}\`, and wait until the broker has no replicas\n`,
  );
}

interface VoterChange {
  readonly voterId: VoterId;
  readonly index: number;
  readonly validateOnly: boolean;
  readonly change: string;
}

function printVoterChange(context: CommandContext, { voterId, index, validateOnly, change }: VoterChange) {
  return printDetails(context, {
    name: String(voterId),
    plain: { voterId, index, changed: !validateOnly },
    text: () =>
      validateOnly
        ? 'the quorum allows this change\n'
        : `voter ${voterId} ${change} (record ${index} of the metadata log)\n`,
  });
}

export async function transferLeadership(context: CommandContext, id: string | undefined): Promise<void> {
  const voterId = id === undefined ? undefined : readVoterId(id);
  const { leaderId } = await callCluster(context, async ({ cluster }) => {
    await cluster.transferLeadership(voterId);
    return cluster.quorum();
  });
  await printDetails(context, {
    name: String(leaderId ?? ''),
    plain: { leaderId },
    text: () =>
      leaderId === undefined
        ? 'the leader has resigned; the voters will elect a new leader\n'
        : `voter ${leaderId} is the leader\n`,
  });
}

async function fetchDirectory(context: CommandContext, voterId: VoterId): Promise<DirectoryId> {
  const { voters } = await callCluster(context, ({ cluster }) => cluster.quorum());
  const directoryId = voters.find((voter) => voter.voterId === voterId)?.directoryId;
  if (directoryId !== undefined) return directoryId;
  const known = voters.map((voter) => voter.voterId).join(', ');
  throw new CliError({ exit: 'not-found', message: `the quorum has no voter ${voterId}; its voters are ${known}` });
}

function readVoterId(id: string): VoterId {
  return readId('the voter id', id, parseVoterId);
}

function readDirectory(written: string): DirectoryId {
  const directoryId = parseDirectoryId(written);
  if (directoryId.ok) return directoryId.value;
  throw usageError(
    `--directory is ${written}, which is not 32 hex digits`,
    'the log messages of a new voter contain its directory id in the field "ours"',
  );
}
