/**
 * One broker: the logs on its disk, and its configs.
 */
import type { JSX } from 'preact';
import { call } from '../api.ts';
import type { LogDirs, PartitionLog } from '../api-types.ts';
import { Facts, LoadedPart, PageTitle, Tabs } from '../components.tsx';
import { int } from '../connect.ts';
import { formatBytes, formatCount } from '../format.ts';
import { useAddress, useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';
import { ConfigTable } from './configs.tsx';

export function BrokerPage({ id }: { readonly id: number }): JSX.Element {
  const [, , tab = 'replicas'] = useAddress().path;
  const tabOf = (name: string, text: string) => ({ text, href: addressOf(['brokers', `${id}`, name]) });
  return (
    <>
      <p class="back">
        <a href={addressOf(['brokers'])}>Brokers</a>
      </p>
      <PageTitle title={`Broker ${id}`} />
      <Tabs
        label="Parts of the broker"
        current={tab}
        tabs={{ replicas: tabOf('replicas', 'Replicas'), configs: tabOf('configs', 'Configs') }}
      />
      {tab === 'replicas' && <ReplicasTab id={id} />}
      {tab === 'configs' && <ConfigTable resource={{ scope: 'CONFIG_SCOPE_BROKER', name: `${id}` }} />}
    </>
  );
}

const columns: readonly Column<PartitionLog>[] = [
  {
    title: 'Topic',
    cell: ({ topic = '' }) => <a href={addressOf(['topics', topic, 'partitions'])}>{topic}</a>,
    sortBy: ({ topic = '' }) => topic,
  },
  { title: 'Partition', width: 6, isNumber: true, cell: ({ partition }) => int(partition) },
  { title: 'Role', width: 6, cell: ({ isLeader }) => (isLeader === true ? 'leader' : 'follower') },
  {
    title: 'Size',
    width: 7,
    isNumber: true,
    cell: ({ sizeBytes }) => formatBytes(int(sizeBytes)),
    sortBy: ({ sizeBytes }) => int(sizeBytes),
  },
  { title: 'Segments', width: 6, isNumber: true, isOptional: true, cell: ({ segmentCount }) => int(segmentCount) },
  {
    title: 'End offset',
    width: 9,
    isNumber: true,
    isOptional: true,
    cell: ({ endOffset }) => formatCount(int(endOffset)),
  },
];

const refreshMsMin = 10_000;
/**
 * Refresh interval per log in the list. A long list is loaded less often, so that many open pages do not slow down the
 * node.
 */
const refreshMsPerLog = 60;

function refreshMsOf({ brokers = [] }: LogDirs): number {
  const logCount = (brokers[0]?.logDirs ?? []).reduce((sum, { logs = [] }) => sum + logs.length, 0);
  return Math.max(refreshMsMin, refreshMsPerLog * logCount);
}

function ReplicasTab({ id: brokerId }: { readonly id: number }): JSX.Element {
  const load = (signal: AbortSignal): Promise<LogDirs> => call('ClusterService/DescribeLogDirs', { brokerId }, signal);
  const state = useLoaded(load, { key: `${brokerId}`, everyMs: refreshMsOf });
  return (
    <LoadedPart of={state}>
      {({ brokers = [] }) => {
        const { logDirs = [], message = '' } = brokers[0] ?? {};
        const logs = logDirs.flatMap((dir) => dir.logs ?? []);
        const free = logDirs.find(({ freeBytes }) => freeBytes !== undefined)?.freeBytes;
        if (message !== '') return <p class="message error">{message}</p>;
        return (
          <>
            <Facts
              facts={{
                Replicas: formatCount(logs.length),
                Size: formatBytes(logs.reduce((sum, { sizeBytes }) => sum + int(sizeBytes), 0)),
                'Free disk space': free === undefined ? 'unknown' : formatBytes(int(free)),
              }}
            />
            <Table
              label="Replicas"
              columns={columns}
              rows={logs}
              keyOf={({ topic, partition }) => `${topic} ${partition}`}
              whenEmpty="The broker has no replicas. The cluster places replicas of new topics on this broker."
            />
          </>
        );
      }}
    </LoadedPart>
  );
}
