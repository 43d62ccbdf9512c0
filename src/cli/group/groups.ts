/**
 * `odradek group list`, `describe`, `lag` and `delete`.
 */
import { parseGroupId, type GroupId } from '../../base/ids.ts';
import type { TopicPartitions } from '../../client/admin/groups.ts';
import type {
  GroupDescription,
  GroupListing,
  GroupPartitionDescription,
  MemberDescription,
} from '../../wire/api/group-admin.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { CliError, suggestNearestName, usageError } from '../errors.ts';
import { confirmChange, readWholeNumber } from '../input.ts';
import {
  factLines,
  orDash,
  printDetails,
  printListing,
  repeatOutput,
  tableOf,
  type ListColumn,
  type WatchOptions,
} from '../output.ts';

export function readGroup(written: string): GroupId {
  const group = parseGroupId(written);
  if (group.ok) return group.value;
  throw usageError(
    `the group is ${JSON.stringify(written.slice(0, 64))}, which is not a valid name: use 1 to 255 printable characters`,
  );
}

/** Parses a value of `--topic`, such as `orders` (all partitions) or `orders:0,3`. */
export function readPartitions(written: string): TopicPartitions {
  const [topic = '', numbers, ...rest] = written.split(':');
  if (topic === '' || rest.length > 0)
    throw usageError(`--topic is ${JSON.stringify(written)}, which is not a topic or topic:partition[,partition...]`);
  const partitions = numbers === undefined ? [] : numbers.split(',').map((each) => readWholeNumber('--topic', each));
  return { topic, partitions };
}

const groupColumns: readonly ListColumn<GroupListing>[] = [
  { title: 'GROUP', cell: ({ group }) => group },
  { title: 'STATE', cell: ({ state }) => state },
  { title: 'MEMBERS', align: 'right', cell: ({ memberCount }) => String(memberCount) },
  { title: 'PARTITIONS', align: 'right', cell: ({ partitionCount }) => String(partitionCount) },
  { title: 'COORDINATOR', align: 'right', isWide: true, cell: ({ coordinatorId }) => String(coordinatorId) },
  { title: 'PROTOCOL TYPE', isWide: true, cell: ({ protocolType }) => orDash(protocolType) },
];

export async function listGroups(context: CommandContext): Promise<void> {
  await printListing(context, {
    rows: await listAll(context, ({ groups }) => groups.list()),
    columns: groupColumns,
    nameOf: ({ group }) => group,
    plain: (group) => group,
    whenEmpty: 'there are no consumer groups; a group is created by its first member or its first committed offset',
  });
}

/** Returns the description of a group. If the group does not exist, the error contains the most similar group name. */
export async function fetchGroup(context: CommandContext, name: string): Promise<GroupDescription> {
  try {
    return await callCluster(context, ({ groups }) => groups.get(readGroup(name)));
  } catch (error) {
    if (!(error instanceof CliError) || error.failure.reason !== 'GROUP_NOT_FOUND') throw error;
    const groups = await listAll(context, (admin) => admin.groups.list());
    throw suggestNearestName(
      error,
      name,
      groups.map(({ group }) => group),
    );
  }
}

const memberColumns: readonly ListColumn<MemberDescription>[] = [
  {
    title: 'MEMBER',
    cell: ({ memberId, instanceId }) => (instanceId === '' ? memberId : `${instanceId} (${memberId})`),
  },
  { title: 'CLIENT', cell: ({ clientId }) => orDash(clientId) },
  { title: 'HOST', cell: ({ host }) => orDash(host) },
  { title: 'ASSIGNED', cell: ({ assigned }) => partitionsText(assigned) },
  { title: 'REVOKING', cell: ({ revoking }) => partitionsText(revoking) },
  { title: 'SUBSCRIBED', isWide: true, cell: ({ topics }) => topics.join(', ') },
  { title: 'RACK', isWide: true, cell: ({ rack }) => orDash(rack) },
];

const partitionColumns: readonly ListColumn<GroupPartitionDescription>[] = [
  { title: 'TOPIC', cell: ({ topic }) => topic },
  { title: 'PARTITION', align: 'right', cell: ({ partition }) => String(partition) },
  { title: 'OFFSET', align: 'right', cell: ({ offset }) => orDash(offset) },
  { title: 'END', align: 'right', cell: ({ end }) => orDash(end) },
  { title: 'LAG', align: 'right', cell: ({ lag }) => orDash(lag) },
  { title: 'TIME LAG', align: 'right', cell: ({ lagMs }) => durationText(lagMs) },
  { title: 'MEMBER', cell: ({ memberId }) => orDash(memberId) },
  { title: 'NOTE', isWide: true, cell: ({ note }) => orDash(note) },
];

export async function describeGroup(context: CommandContext, name: string): Promise<void> {
  const group = await fetchGroup(context, name);
  await printDetails(context, { name, plain: group, text: (isWide) => groupText(group, isWide) });
}

function groupText(group: GroupDescription, isWide: boolean): string {
  const { members, partitions } = group;
  const output = isWide ? 'wide' : 'table';
  const facts = factLines([
    ['group', group.group],
    ['state', group.state],
    ['lag', String(group.totalLag)],
    ['epoch', String(group.epoch)],
    group.protocolType === ''
      ? ['assignor', group.assignor]
      : ['protocol', `${group.protocolType} ${group.protocol}`.trim()],
    ['coordinator', `broker ${group.coordinatorId}`],
  ]);
  const tables = [
    ...(members.length === 0 ? [] : [tableOf(memberColumns, members, output)]),
    ...(partitions.length === 0 ? [] : [tableOf(partitionColumns, partitions, output)]),
  ];
  return [facts, ...tables].join('\n');
}

export async function printLag(context: CommandContext, name: string, options?: WatchOptions): Promise<void> {
  await repeatOutput(context, options, async () => {
    const { partitions, totalLag } = await fetchGroup(context, name);
    return {
      name,
      plain: { group: name, totalLag, partitions },
      text: () =>
        partitions.length === 0
          ? 'the group has no committed offsets and no assigned partitions\n'
          : `${tableOf(partitionColumns, partitions)}\ntotal lag ${totalLag}\n`,
    };
  });
}

function partitionsText(assigned: MemberDescription['assigned']): string {
  return orDash(assigned.map(({ topic, partitions }) => `${topic}:${partitions.join(',')}`).join(' '));
}

const units = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'm'],
  [1000, 's'],
] as const;

/** Returns, for example, 1.5h. */
function durationText(ms: number | undefined): string {
  if (ms === undefined) return '-';
  const unit = units.find(([unitMs]) => ms >= unitMs);
  return unit === undefined ? `${ms}ms` : `${(ms / unit[0]).toFixed(ms < 10 * unit[0] ? 1 : 0)}${unit[1]}`;
}

interface DeleteOptions {
  readonly topic?: readonly string[];
  readonly yes?: boolean;
}

export async function deleteGroup(context: CommandContext, name: string, options: DeleteOptions): Promise<void> {
  const { topic = [] } = options;
  const group = readGroup(name);
  const partitions = topic.map(readPartitions);
  const target = partitions.length === 0 ? `group ${name}` : `offsets of group ${name}`;
  const deletedOffsets = await confirmChange(context.terminal, {
    action: `delete ${target}`,
    name,
    options,
    change: async (validateOnly) => {
      // The API cannot validate a deletion without executing it, so the dry run checks only that the group exists.
      if (validateOnly) await fetchGroup(context, name);
      else if (partitions.length === 0) await callCluster(context, ({ groups }) => groups.delete(group));
      else return callCluster(context, ({ groups }) => groups.deleteOffsets(group, partitions));
      return undefined;
    },
  });
  await printDetails(context, {
    name,
    plain: { group: name, deletedOffsets },
    text: () => `deleted ${target}${deletedOffsets === undefined ? '' : `: ${deletedOffsets}`}\n`,
  });
}
