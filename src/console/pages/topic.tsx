/**
 * One topic: messages, partitions, consumer groups and configs.
 */
import type { JSX } from 'preact';
import { call, local } from '../api.ts';
import type { GroupSummary, LogDirs, Partition, PartitionLog, Topic } from '../api-types.ts';
import { Badge, DialogButton, Facts, FormDialog, InputField, LoadedPart, PageTitle, Tabs } from '../components.tsx';
import { int } from '../connect.ts';
import { formatBytes, formatCount } from '../format.ts';
import { useAddress, useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';
import { ConfigTable } from './configs.tsx';
import { GroupTable, loadGroups } from './groups.tsx';
import { MessagesTab } from './messages.tsx';

const tabNames = {
  messages: 'Records',
  partitions: 'Partitions',
  groups: 'Consumer groups',
  configs: 'Configs',
} as const;

export function TopicPage({ topic: name }: { readonly topic: string }): JSX.Element {
  const [, , tab = 'messages'] = useAddress().path;
  const load = async (signal: AbortSignal): Promise<Topic> => {
    const { topic } = await call<{ topic: Topic }>('TopicService/GetTopic', { name, ...local }, signal);
    return topic;
  };
  const state = useLoaded(load, { key: name, everyMs: 5000 });
  const tabs = Object.entries(tabNames).map(
    ([tabName, text]) => [tabName, { text, href: addressOf(['topics', name, tabName]) }] as const,
  );
  return (
    <>
      <p class="back">
        <a href={addressOf(['topics'])}>Topics</a>
      </p>
      <PageTitle title={`Topic ${name}`}>
        {state.value !== undefined && (
          <>
            <ChangeButton topic={state.value} reload={state.reload} />
            <DeleteButton name={name} />
          </>
        )}
      </PageTitle>
      <Tabs label="Parts of the topic" current={tab} tabs={Object.fromEntries(tabs)} />
      <LoadedPart of={state}>
        {(topic) => (
          <>
            {tab === 'messages' && <MessagesTab topic={topic} />}
            {tab === 'partitions' && <PartitionsTab topic={topic} reload={state.reload} />}
            {tab === 'groups' && <GroupsTab topic={topic} />}
            {tab === 'configs' && <ConfigTable resource={{ scope: 'CONFIG_SCOPE_TOPIC', name }} />}
          </>
        )}
      </LoadedPart>
    </>
  );
}

type PartitionRow = Partition & { readonly log: PartitionLog | undefined };

/** All columns of the partition table, except the column with the operations. */
const partitionColumns: readonly Column<PartitionRow>[] = [
  { title: 'Partition', width: 6, isNumber: true, cell: ({ partition }) => int(partition) },
  {
    title: 'Leader',
    width: 8,
    cell: ({ leaderId }) => (leaderId === undefined ? <Badge kind="critical">No leader</Badge> : `broker ${leaderId}`),
  },
  { title: 'Replicas', cell: (partition) => <Replicas partition={partition} /> },
  {
    title: 'First offset',
    width: 9,
    isNumber: true,
    cell: ({ log }) => (log === undefined ? '–' : formatCount(int(log.startOffset))),
  },
  {
    title: 'End offset',
    width: 9,
    isNumber: true,
    cell: ({ log }) => (log === undefined ? '–' : formatCount(int(log.endOffset))),
  },
  {
    title: 'Size',
    width: 7,
    isNumber: true,
    cell: ({ log }) => (log === undefined ? '–' : formatBytes(int(log.sizeBytes))),
  },
];

function Replicas({ partition }: { readonly partition: Partition }): JSX.Element {
  const { replicas = [], inSyncIds = [], asideIds = [], targetIds = [] } = partition;
  const ids = replicas.map(({ brokerId }) => int(brokerId));
  const working = ids.filter((id) => !asideIds.includes(id));
  const lists = [
    { kind: 'good', name: 'In sync', ids: working.filter((id) => inSyncIds.includes(id)) },
    { kind: 'warning', name: 'Not in sync', ids: working.filter((id) => !inSyncIds.includes(id)) },
    { kind: 'critical', name: 'Failed', ids: ids.filter((id) => asideIds.includes(id)) },
    { kind: 'notice', name: 'Moving to', ids: targetIds },
  ] as const;
  return (
    <span class="replicas">
      {lists
        .filter((list) => list.ids.length > 0)
        .map((list) => (
          <Badge key={list.name} kind={list.kind}>
            {list.name}: {list.ids.join(', ')}
          </Badge>
        ))}
    </span>
  );
}

function PartitionsTab({ topic, reload }: TopicActionProps): JSX.Element {
  const load = (signal: AbortSignal): Promise<LogDirs> =>
    call('ClusterService/DescribeLogDirs', { topic: topic.name }, signal);
  const reloadOn = `${topic.partitions?.length}`;
  const logDirs = useLoaded(load, { key: topic.name, reloadOn, everyMs: 5000 });
  const logs = (logDirs.value?.brokers ?? []).flatMap(({ logDirs: dirs = [] }) =>
    dirs.flatMap((dir) => dir.logs ?? []),
  );
  const leaderLogs = new Map(logs.filter(({ isLeader }) => isLeader).map((log) => [int(log.partition), log]));
  const rows = (topic.partitions ?? []).map((each) => ({ ...each, log: leaderLogs.get(int(each.partition)) }));
  const sum = (field: (log: PartitionLog) => number): number =>
    [...leaderLogs.values()].reduce((total, log) => total + field(log), 0);
  return (
    <>
      <Facts
        facts={{
          Partitions: formatCount(rows.length),
          ...(logDirs.value !== undefined && {
            'Records (at most)': formatCount(sum(({ startOffset, endOffset }) => int(endOffset) - int(startOffset))),
            'Size of the leaders': formatBytes(sum(({ sizeBytes }) => int(sizeBytes))),
            'Size of all replicas': formatBytes(logs.reduce((total, { sizeBytes }) => total + int(sizeBytes), 0)),
          }),
        }}
      />
      <LoadedPart of={logDirs}>
        {() => (
          <Table
            label="Partitions"
            columns={[
              ...partitionColumns,
              {
                title: 'Operations',
                width: 8,
                cell: (partition) => <MoveButton topic={topic.name} partition={partition} reload={reload} />,
              },
            ]}
            rows={rows}
            keyOf={({ partition }) => int(partition)}
            whenEmpty="The topic has no partitions."
          />
        )}
      </LoadedPart>
    </>
  );
}

interface MoveButtonProps {
  readonly topic: string;
  readonly partition: Partition;
  readonly reload: () => void;
}

function MoveButton({
  topic: name,
  partition: { partition = 0, replicas = [] },
  reload,
}: MoveButtonProps): JSX.Element {
  return (
    <DialogButton text="Move replicas" label={`Move the replicas of partition ${partition}`}>
      {(close) => (
        <FormDialog
          title={`Move the replicas of partition ${partition} of ${name}`}
          submit="Move replicas"
          onClose={close}
          onSubmit={async ({ brokers = '' }) => {
            const brokerIds = brokers.split(/[\s,]+/).filter((id) => id !== '');
            const partitions = [{ partition, brokerIds: brokerIds.map(Number) }];
            await call('ClusterService/AlterPartitionReassignments', { name, partitions });
            reload();
            return `The replicas of partition ${partition} are moving to the brokers ${brokerIds.join(', ')}.`;
          }}
        >
          <InputField
            label="Broker ids of the replicas"
            name="brokers"
            pattern="\s*\d+([\s,]+\d+)*\s*"
            defaultValue={replicas.map(({ brokerId }) => int(brokerId)).join(', ')}
            required
            help="The first broker is the preferred leader. The partition remains available while it moves."
          />
        </FormDialog>
      )}
    </DialogButton>
  );
}

function GroupsTab({ topic: { topicId } }: { readonly topic: Topic }): JSX.Element {
  const load = (signal: AbortSignal): Promise<readonly GroupSummary[]> =>
    loadGroups(signal, { topicId, includeLag: true });
  const groups = useLoaded(load, { key: topicId ?? '', everyMs: 5000 });
  return (
    <LoadedPart of={groups}>
      {(rows) => (
        <GroupTable
          groups={rows}
          whenEmpty="No consumer group has committed an offset for this topic. A group appears here after its first commit."
        />
      )}
    </LoadedPart>
  );
}

interface TopicActionProps {
  readonly topic: Topic;
  readonly reload: () => void;
}

function ChangeButton({ topic, reload }: TopicActionProps): JSX.Element {
  const { name, partitions = [] } = topic;
  const replicas = partitions[0]?.replicas?.length ?? 1;
  return (
    <DialogButton text="Change partitions and replicas">
      {(close) => (
        <FormDialog
          title={`Change topic ${name}`}
          submit="Change topic"
          onClose={close}
          onSubmit={async (fields) => {
            const partitionCount = Number(fields['partitions']);
            const replicationFactor = Number(fields['replicas']);
            await call('TopicService/UpdateTopic', {
              name,
              ...(partitionCount === partitions.length ? {} : { partitionCount }),
              ...(replicationFactor === replicas ? {} : { replicationFactor }),
            });
            reload();
            return `Topic ${name} was changed.`;
          }}
        >
          <InputField
            label="Partitions"
            name="partitions"
            type="number"
            min={partitions.length}
            defaultValue={`${partitions.length}`}
            required
            help="The number cannot decrease. After an increase, new records with the same key can go to a different partition."
          />
          <InputField
            label="Replicas of each partition"
            name="replicas"
            type="number"
            min={1}
            defaultValue={`${replicas}`}
            required
            help="The brokers copy the records to new replicas. The Operations page shows the progress."
          />
        </FormDialog>
      )}
    </DialogButton>
  );
}

function DeleteButton({ name }: { readonly name: string }): JSX.Element {
  return (
    <DialogButton text="Delete topic" isDangerous>
      {(close) => (
        <FormDialog
          title={`Delete topic ${name}`}
          submit="Delete topic"
          isDangerous
          onClose={close}
          onSubmit={async ({ typed }) => {
            if (typed !== name) throw new Error(`The name that you typed is not ${name}.`);
            await call('TopicService/DeleteTopic', { name });
            location.hash = addressOf(['topics']);
            return `Topic ${name} was deleted.`;
          }}
        >
          <p>The cluster deletes the topic and all its records. You cannot undo this change.</p>
          <InputField label={`Type ${name} to confirm`} name="typed" required />
        </FormDialog>
      )}
    </DialogButton>
  );
}
