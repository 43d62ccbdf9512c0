/**
 * `odradek partition`: lists the partitions of all topics, elects their leaders, and moves their replicas.
 */
import { topicByName } from '../../client/admin/calls.ts';
import type { PartitionName } from '../../client/topic-partition.ts';
import type { PartitionLocation } from '../../wire/api/metadata.ts';
import type { ElectLeadersResponse } from '../../wire/api/topics.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { usageError } from '../errors.ts';
import { confirmChange, readBrokerId, readWholeNumber } from '../input.ts';
import { counted, printDetails, printListing, type ListColumn } from '../output.ts';
import { printPlan } from '../cluster/move-plan.ts';
import { withNearestTopic } from './topics.ts';

const columns: readonly ListColumn<PartitionLocation & PartitionName>[] = [
  { title: 'PARTITION', cell: nameOf },
  { title: 'LEADER', align: 'right', cell: ({ leader }) => (leader === undefined ? 'none' : String(leader)) },
  { title: 'REPLICAS', cell: ({ replicaIds }) => replicaIds.join(',') },
  { title: 'IN SYNC', cell: ({ inSync }) => inSync.join(',') },
  { title: 'EPOCH', align: 'right', isWide: true, cell: ({ leaderEpoch }) => String(leaderEpoch) },
];

interface ListOptions {
  readonly underReplicated?: boolean;
  readonly leaderless?: boolean;
  readonly movedLeader?: boolean;
}

/**
 * Prints the partitions that match at least one filter in `options`. Without a filter, the function prints all
 * partitions.
 */
export async function listPartitions(context: CommandContext, options: ListOptions): Promise<void> {
  const { underReplicated = false, leaderless = false, movedLeader = false } = options;
  const isFiltered = underReplicated || leaderless || movedLeader;
  const partitions = await listAll(context, (admin) => admin.partitions.list());
  await printListing(context, {
    rows: partitions.filter(
      ({ leader, inSync, replicaIds }) =>
        !isFiltered ||
        (underReplicated && inSync.length < replicaIds.length) ||
        (leaderless && leader === undefined) ||
        (movedLeader && leader !== replicaIds[0]),
    ),
    columns,
    nameOf,
    plain: ({ topic, partition, leader, leaderEpoch, replicaIds, inSync }) => {
      return { topic, partition, leaderId: leader, leaderEpoch, replicaIds, inSyncIds: inSync };
    },
    whenEmpty: isFiltered ? 'no partition matches' : 'there are no topics',
  });
}

function nameOf({ topic, partition }: PartitionName): string {
  return `${topic}-${partition}`;
}

interface ElectOptions {
  readonly partition?: readonly string[];
  readonly unclean?: boolean;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export async function electPartitionLeaders(
  context: CommandContext,
  topic: string | undefined,
  options: ElectOptions,
): Promise<void> {
  const { unclean = false, dryRun = false } = options;
  const partitions = (options.partition ?? []).map((each) => readWholeNumber('--partition', each));
  if (topic === undefined && (unclean || partitions.length > 0))
    throw usageError(
      `${unclean ? '--unclean' : '--partition'} requires the name of a topic`,
      'odradek partition elect TOPIC …',
    );
  const elect = (validateOnly: boolean): Promise<ElectLeadersResponse> =>
    withNearestTopic(context, topic ?? '', () =>
      callCluster(context, (admin) => admin.partitions.electLeaders({ topic, partitions, unclean, validateOnly })),
    );
  const reply =
    unclean && topic !== undefined
      ? await confirmChange(context.terminal, {
          action: `elect leaders for ${topic} that may be missing records`,
          name: topic,
          options,
          change: elect,
          hasEffect: ({ electedCount }) => electedCount > 0,
        })
      : await elect(dryRun);
  const { revision, ...plain } = reply;
  await printDetails(context, {
    name: topic ?? 'all',
    plain: { ...plain, metadataRevision: revision },
    text: () => electionText(reply, dryRun),
  });
}

function electionText(reply: ElectLeadersResponse, validateOnly: boolean): string {
  const { electedCount, leftCount, impossible, impossibleCount } = reply;
  const more = impossibleCount - impossible.length;
  return [
    `${counted(electedCount, 'partition')} ${validateOnly ? 'would get' : 'got'} a new leader\n`,
    ...impossible.map(({ topic, partition, message }) => `${topic}-${partition} has no new leader: ${message}\n`),
    ...(more > 0 ? [`no new leader for ${counted(more, 'more partition')}\n`] : []),
    ...(leftCount > 0 ? [`${counted(leftCount, 'more partition')} can get a new leader; run the command again\n`] : []),
  ].join('');
}

interface MoveOptions {
  readonly partition?: readonly string[];
  readonly to?: string;
  readonly cancel?: boolean;
  readonly dryRun?: boolean;
  readonly plan?: boolean;
}

export async function movePartitions(context: CommandContext, topic: string, options: MoveOptions): Promise<void> {
  const { partition: written = [], to, cancel = false, plan = false, dryRun: validateOnly = false } = options;
  if (written.length === 0 || cancel === (to !== undefined))
    throw usageError(
      'the command needs --partition, and either --to or --cancel',
      `odradek partition move ${topic} -p 0 --to 2,3,1`,
    );
  const numbers = written.map((each) => readWholeNumber('--partition', each));
  const brokerIds = to?.split(',').map((each) => readBrokerId('--to', each.trim()));
  if (plan) {
    const partitions = numbers.map((partition) => ({ partition, brokerIds }));
    return printPlan(context, [
      { type: 'alter-reassignments', topic: topicByName(topic), partitions, validateOnly: false },
    ]);
  }
  const moves = numbers.map((partition) => ({ partition, brokers: brokerIds }));
  const { revision } = await withNearestTopic(context, topic, () =>
    callCluster(context, (admin) => admin.partitions.move(topic, moves, { validateOnly })),
  );
  const verb = `${validateOnly ? 'would ' : ''}${brokerIds === undefined ? 'keep' : 'move'}`;
  const end = brokerIds === undefined ? 'the original replicas' : `to the brokers ${brokerIds.join(', ')}`;
  await printDetails(context, {
    name: topic,
    plain: { topic, partitions: numbers, brokerIds, metadataRevision: revision },
    text: () => numbers.map((partition) => `${nameOf({ topic, partition })}: ${verb} ${end}\n`).join(''),
  });
}
