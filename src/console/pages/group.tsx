/**
 * One consumer group: its lag, its members, and the reset of its offsets.
 */
import type { JSX } from 'preact';
import { call } from '../api.ts';
import type { Group, GroupMember, GroupPartition, TopicPartitions } from '../api-types.ts';
import { Chart, useSamples } from '../chart.tsx';
import { DialogButton, Facts, FormDialog, LoadedPart, PageTitle, SelectField } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatCount, formatDuration } from '../format.ts';
import { useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';
import { GroupStateBadge } from './groups.tsx';
import { ResetDialog } from './reset-offsets.tsx';

export function GroupPage({ group: name }: { readonly group: string }): JSX.Element {
  const load = async (signal: AbortSignal): Promise<Group> => {
    const { group } = await call<{ group: Group }>('GroupService/GetGroup', { group: name }, signal);
    return group;
  };
  const state = useLoaded(load, { key: name, everyMs: 2000 });
  return (
    <>
      <p class="back">
        <a href={addressOf(['groups'])}>Consumer groups</a>
      </p>
      <PageTitle title={`Consumer group ${name}`}>
        {state.value !== undefined && <GroupActions group={state.value} reload={state.reload} />}
      </PageTitle>
      <LoadedPart of={state}>
        {(group) => (
          <>
            {(group.members ?? []).length > 0 && (
              <p class="about">To delete the group or its offsets, first stop the members of the group.</p>
            )}
            <GroupFacts group={group} />
            <div class="charts">
              {lagSeries.map((series) => (
                <LagChart key={series.name} group={group} {...series} />
              ))}
            </div>
            <h2>Partitions</h2>
            <Table
              label="Partitions"
              columns={partitionColumns}
              rows={group.partitions ?? []}
              keyOf={({ topic, partition }) => `${topic} ${partition}`}
              whenEmpty="The group has no partitions. The members get partitions when the subscribed topics exist."
            />
            <h2>Members</h2>
            <Table
              label="Members"
              columns={memberColumns}
              rows={group.members ?? []}
              keyOf={({ memberId }) => memberId}
              whenEmpty="The group has no members. Start a consumer with this group name."
            />
          </>
        )}
      </LoadedPart>
    </>
  );
}

function GroupFacts({ group }: { readonly group: Group }): JSX.Element {
  const { state, members = [], partitions = [], totalLag, coordinatorId, protocol = '', assignor = '' } = group;
  const oldestMs = longestLagMs(partitions);
  return (
    <Facts
      facts={{
        State: <GroupStateBadge state={state} />,
        Members: formatCount(members.length),
        Lag: countOf(int(totalLag), 'record'),
        'Oldest unprocessed record': oldestMs === undefined ? 'unknown' : agoText(oldestMs),
        Coordinator: `broker ${int(coordinatorId)}`,
        Assignor: group.protocolType ? protocol || 'none' : assignor.replace('ASSIGNOR_', '').toLowerCase(),
      }}
    />
  );
}

function agoText(ageMs: number): string {
  return ageMs === 0 ? 'none' : `${formatDuration(ageMs)} old`;
}

function longestLagMs(partitions: readonly GroupPartition[]): number | undefined {
  const known = partitions.flatMap(({ lagMs }) => (lagMs === undefined ? [] : [int(lagMs)]));
  return known.length === 0 ? undefined : Math.max(...known);
}

interface LagSeries {
  readonly name: string;
  readonly format: (value: number) => string;
  readonly scaleEndMin: number;
  readonly toValue: (group: Group) => number | null;
}

const lagSeries: readonly LagSeries[] = [
  {
    name: 'Lag in records',
    format: (value) => formatCount(Math.round(value)),
    scaleEndMin: 10,
    toValue: ({ totalLag }) => int(totalLag),
  },
  {
    name: 'Lag in time',
    format: formatDuration,
    scaleEndMin: 10_000,
    toValue: ({ partitions = [] }) => longestLagMs(partitions) ?? null,
  },
];

function LagChart({ group, name, toValue, ...scale }: LagSeries & { readonly group: Group }): JSX.Element {
  const samples = useSamples(group, (loaded) => [toValue(loaded)]);
  return <Chart label={`${name} of the group ${group.group}`} names={[name]} samples={samples} {...scale} />;
}

const partitionColumns: readonly Column<GroupPartition>[] = [
  {
    title: 'Topic',
    cell: ({ topic }) => <a href={addressOf(['topics', topic])}>{topic}</a>,
    sortBy: ({ topic }) => topic,
  },
  {
    title: 'Partition',
    width: 6,
    isNumber: true,
    cell: ({ partition }) => int(partition),
    sortBy: ({ partition }) => int(partition),
  },
  {
    title: 'Committed',
    width: 8,
    isNumber: true,
    isOptional: true,
    cell: ({ offset }) => (offset === undefined ? 'none' : formatCount(int(offset))),
  },
  {
    title: 'End',
    width: 8,
    isNumber: true,
    isOptional: true,
    cell: ({ endOffset }) => (endOffset === undefined ? 'unknown' : formatCount(int(endOffset))),
  },
  {
    title: 'Lag',
    width: 7,
    isNumber: true,
    cell: ({ lag }) => (lag === undefined ? 'unknown' : formatCount(int(lag))),
    sortBy: ({ lag }) => int(lag),
  },
  {
    title: 'Lag in time',
    width: 8,
    isNumber: true,
    cell: ({ lagMs }) => (lagMs === undefined ? 'unknown' : int(lagMs) === 0 ? '0 s' : formatDuration(int(lagMs))),
    sortBy: ({ lagMs }) => int(lagMs),
  },
  { title: 'Member', isOptional: true, cell: ({ memberId = '' }) => memberId || 'none' },
];

const memberColumns: readonly Column<GroupMember>[] = [
  { title: 'Member', cell: ({ memberId }) => memberId },
  { title: 'Client', isOptional: true, cell: ({ clientId = '' }) => clientId || '–' },
  { title: 'Address', width: 12, cell: ({ host = '' }) => host || '–' },
  { title: 'Partitions', cell: ({ assigned = [] }) => assigned.map(partitionsText).join('; ') || 'none' },
];

function partitionsText({ topic = '', partitions = [] }: TopicPartitions): string {
  return `${topic} ${partitions.join(', ')}`;
}

interface GroupActionsProps {
  readonly group: Group;
  readonly reload: () => void;
}

function GroupActions({ group, reload }: GroupActionsProps): JSX.Element {
  const { group: name, members = [], partitions = [] } = group;
  const committed = partitions.filter(({ offset }) => offset !== undefined);
  const topics = [...new Set(committed.map(({ topic }) => topic))];
  const stopMembers = members.length > 0 ? 'Stop the members of the group first.' : undefined;
  return (
    <>
      <DialogButton
        text="Reset offsets"
        disabledReason={partitions.length === 0 ? 'The group has no partitions.' : undefined}
      >
        {(close) => <ResetDialog group={group} onClose={close} reload={reload} />}
      </DialogButton>
      <DialogButton
        text="Delete offsets"
        isDangerous
        disabledReason={topics.length === 0 ? 'The group has no committed offsets.' : stopMembers}
      >
        {(close) => (
          <FormDialog
            title={`Delete offsets of ${name}`}
            submit="Delete offsets"
            isDangerous
            onClose={close}
            onSubmit={async ({ topic = '' }) => {
              await call('GroupService/DeleteOffsets', { group: name, partitions: [{ topic }] });
              reload();
              return `The offsets of ${name} for the topic ${topic} were deleted.`;
            }}
          >
            <p>Without a committed offset, a consumer starts at the offset that its settings select.</p>
            <SelectField label="Topic" name="topic" options={topics.map((topic) => [topic, topic] as const)} />
          </FormDialog>
        )}
      </DialogButton>
      <DialogButton text="Delete group" isDangerous disabledReason={stopMembers}>
        {(close) => (
          <FormDialog
            title={`Delete group ${name}`}
            submit="Delete group"
            isDangerous
            onClose={close}
            onSubmit={async () => {
              await call('GroupService/DeleteGroup', { group: name });
              location.hash = addressOf(['groups']);
              return `Group ${name} was deleted.`;
            }}
          >
            <p>The cluster deletes the group and its {countOf(committed.length, 'committed offset')}.</p>
          </FormDialog>
        )}
      </DialogButton>
    </>
  );
}
