/**
 * The list of consumer groups.
 */
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { listAll } from '../api.ts';
import type { GroupPage, GroupState, GroupSummary } from '../api-types.ts';
import { Badge, LoadedPart, PageTitle } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatCount } from '../format.ts';
import { useAddress, useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';
import { ListFilter } from './topics.tsx';

interface GroupSelection {
  /** Selects the groups that have committed an offset for this topic. The reported lag counts only this topic. */
  readonly topicId?: string | undefined;
  readonly includeLag?: boolean;
  /** Maximum age of the list. The node can return a list that it has created for an earlier request. */
  readonly maxAgeMs?: number;
}

export async function loadGroups(signal: AbortSignal, selection: GroupSelection): Promise<readonly GroupSummary[]> {
  const pages = await listAll<GroupPage>('GroupService/ListGroups', signal, selection);
  return pages.flatMap(({ groups = [] }) => groups);
}

const stateTexts = {
  GROUP_STATE_EMPTY: { kind: 'notice', text: 'No members' },
  GROUP_STATE_STABLE: { kind: 'good', text: 'Stable' },
  GROUP_STATE_REBALANCING: { kind: 'warning', text: 'Rebalancing' },
} as const;

export function GroupStateBadge({ state = 'GROUP_STATE_EMPTY' }: { readonly state: GroupState | undefined }) {
  const { kind, text } = stateTexts[state];
  return <Badge kind={kind}>{text}</Badge>;
}

const columns: readonly Column<GroupSummary>[] = [
  {
    title: 'Group',
    cell: ({ group }) => <a href={addressOf(['groups', group])}>{group}</a>,
    sortBy: ({ group }) => group,
  },
  {
    title: 'State',
    width: 8,
    cell: ({ state }) => <GroupStateBadge state={state} />,
    sortBy: ({ state = '' }) => state,
  },
  {
    title: 'Members',
    width: 7,
    isNumber: true,
    cell: ({ memberCount }) => formatCount(int(memberCount)),
    sortBy: ({ memberCount }) => int(memberCount),
  },
  {
    title: 'Lag in records',
    width: 10,
    isNumber: true,
    cell: ({ totalLag }) => (totalLag === undefined ? 'unknown' : formatCount(int(totalLag))),
    sortBy: ({ totalLag }) => int(totalLag),
  },
  {
    title: 'Committed partitions',
    width: 12,
    isNumber: true,
    isOptional: true,
    cell: ({ partitionCount }) => formatCount(int(partitionCount)),
    sortBy: ({ partitionCount }) => int(partitionCount),
  },
  {
    title: 'Coordinator',
    width: 8,
    isOptional: true,
    cell: ({ coordinatorId }) => `broker ${int(coordinatorId)}`,
    sortBy: ({ coordinatorId }) => int(coordinatorId),
  },
];

interface GroupTableProps {
  readonly groups: readonly GroupSummary[];
  readonly whenEmpty: string;
}

export function GroupTable({ groups, whenEmpty }: GroupTableProps): JSX.Element {
  return (
    <Table label="Consumer groups" columns={columns} rows={groups} keyOf={({ group }) => group} whenEmpty={whenEmpty} />
  );
}

const refreshMsMin = 10_000;
/**
 * Refresh interval per group in the list. A long list is loaded less often, so that many open pages do not slow down
 * the node.
 */
const refreshMsPerGroup = 12;

export function GroupsPage(): JSX.Element {
  const { q = '' } = useAddress().query;
  const refreshMs = useRef(refreshMsMin);
  const load = async (signal: AbortSignal, isRepeated: boolean): Promise<readonly GroupSummary[]> => {
    // With `maxAgeMs`, the node builds the list only once per interval, and all open pages share it.
    const loaded = await loadGroups(signal, { includeLag: true, maxAgeMs: isRepeated ? refreshMs.current : 0 });
    refreshMs.current = Math.max(refreshMsMin, refreshMsPerGroup * loaded.length);
    return loaded;
  };
  const groups = useLoaded(load, { key: 'groups', everyMs: () => refreshMs.current });
  return (
    <>
      <PageTitle
        title="Consumer groups"
        about="The consumers of a group share the partitions of their topics. The lag is the number of records that the group has not processed yet."
      />
      <LoadedPart of={groups}>
        {(all) => {
          const shown = all.filter(({ group }) => group.toLowerCase().includes(q.toLowerCase()));
          return (
            <>
              <ListFilter label="Filter by name" count={countOf(shown.length, 'group')} />
              <GroupTable
                groups={shown}
                whenEmpty={
                  all.length === 0
                    ? 'The cluster has no consumer groups. A group appears when its first consumer starts.'
                    : `No group name contains "${q}". Change the filter.`
                }
              />
            </>
          );
        }}
      </LoadedPart>
    </>
  );
}
