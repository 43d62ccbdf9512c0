/**
 * The list of topics, and the creation of a topic.
 */
import type { JSX } from 'preact';
import { call, listAll } from '../api.ts';
import type { LogDirs, TopicPage, TopicSummary } from '../api-types.ts';
import {
  Badge,
  DialogButton,
  Field,
  FormDialog,
  InputField,
  LoadedPart,
  PageTitle,
  type FieldValues,
} from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatBytes, formatCount } from '../format.ts';
import {
  setQuery,
  useAddress,
  useConsole,
  useLoaded,
  useMetadataRevision,
  useSilentNodes,
  withoutRevisionMs,
} from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';

export async function loadTopics(signal: AbortSignal): Promise<readonly TopicSummary[]> {
  const pages = await listAll<TopicPage>('TopicService/ListTopics', signal);
  return pages.flatMap(({ topics = [] }) => topics);
}

/**
 * Above this number of partitions in the cluster, the page shows no topic sizes. The response with the sizes of all
 * logs would be too large.
 */
const partitionsWithSizeMax = 2000;

const sizesMsMin = 60_000;
/**
 * The response with the log sizes lists every replica, so it is large in a cluster with many partitions. The interval
 * between two such requests therefore grows with the number of partitions.
 */
const sizesMsPerPartition = 300;

interface TopicSizes {
  /** For each topic, the total size and the number of the partitions whose leaders have answered. */
  readonly totals: ReadonlyMap<string, { readonly bytes: number; readonly partitionCount: number }>;
  readonly haveAllAnswered: boolean;
}

async function loadSizes(signal: AbortSignal): Promise<TopicSizes> {
  const { brokers = [] } = await call<LogDirs>('ClusterService/DescribeLogDirs', {}, signal);
  const totals = new Map<string, { bytes: number; partitionCount: number }>();
  for (const { topic = '', isLeader, sizeBytes } of brokers.flatMap(({ logDirs = [] }) =>
    logDirs.flatMap(({ logs = [] }) => logs),
  ))
    if (isLeader === true) {
      const { bytes = 0, partitionCount = 0 } = totals.get(topic) ?? {};
      totals.set(topic, { bytes: bytes + int(sizeBytes), partitionCount: partitionCount + 1 });
    }
  return { totals, haveAllAnswered: brokers.every(({ traffic }) => traffic !== undefined) };
}

function sizeColumn({ totals, haveAllAnswered }: TopicSizes): Column<TopicSummary> {
  const sizeOf = (topic: TopicSummary): number | undefined => {
    const { bytes = 0, partitionCount = 0 } = totals.get(topic.name) ?? {};
    return haveAllAnswered || partitionCount >= int(topic.partitionCount) ? bytes : undefined;
  };
  const cell = (topic: TopicSummary): string => {
    const bytes = sizeOf(topic);
    return bytes === undefined ? '-' : formatBytes(bytes);
  };
  return { title: 'Size', width: 7, isNumber: true, isOptional: true, cell, sortBy: (topic) => sizeOf(topic) ?? -1 };
}

const columns: readonly Column<TopicSummary>[] = [
  {
    title: 'Topic',
    cell: ({ name }) => <a href={addressOf(['topics', name])}>{name}</a>,
    sortBy: ({ name }) => name,
  },
  {
    title: 'Partitions',
    width: 7,
    isNumber: true,
    cell: ({ partitionCount }) => formatCount(int(partitionCount)),
    sortBy: ({ partitionCount }) => int(partitionCount),
  },
  {
    title: 'Replicas',
    width: 7,
    isNumber: true,
    isOptional: true,
    cell: ({ replicationFactor }) => int(replicationFactor),
    sortBy: ({ replicationFactor }) => int(replicationFactor),
  },
  {
    title: 'State',
    width: 15,
    cell: (topic) => <TopicState topic={topic} />,
    sortBy: ({ leaderlessCount, underReplicatedCount }) => -int(leaderlessCount) * 1e6 - int(underReplicatedCount),
  },
];

function TopicState({ topic }: { readonly topic: TopicSummary }): JSX.Element {
  const { leaderlessCount = 0, underReplicatedCount = 0 } = topic;
  if (leaderlessCount > 0) return <Badge kind="critical">{formatCount(leaderlessCount)} without leader</Badge>;
  if (underReplicatedCount > 0)
    return <Badge kind="warning">{formatCount(underReplicatedCount)} under-replicated</Badge>;
  return <>In sync</>;
}

export function TopicsPage(): JSX.Element {
  const { q = '' } = useAddress().query;
  // The list contains only metadata, so it changes only with the revision of the metadata.
  const revision = useMetadataRevision();
  const everyMs = revision === undefined ? withoutRevisionMs : 600_000;
  const topics = useLoaded(loadTopics, { key: 'topics', reloadOn: revision ?? '', everyMs });
  const hasNoLeader = useConsole().health.value?.findings?.some(({ code }) => code === 'NO_LEADER') ?? false;
  return (
    <>
      <PageTitle title="Topics" about="Topics store the records. Open a topic to read its records.">
        <DialogButton text="Create topic">
          {(close) => <CreateTopicDialog onClose={close} reload={topics.reload} />}
        </DialogButton>
      </PageTitle>
      {hasNoLeader && (
        <p class="message warning">The quorum has no leader, so the state of the topics can be outdated.</p>
      )}
      <LoadedPart of={topics}>
        {(all) => {
          const shown = all.filter(({ name }) => name.toLowerCase().includes(q.toLowerCase()));
          return (
            <>
              <ListFilter label="Filter by name" count={countOf(shown.length, 'topic')} />
              <TopicTable
                partitionCount={all.reduce((sum, { partitionCount }) => sum + int(partitionCount), 0)}
                topics={shown}
                whenEmpty={
                  all.length === 0
                    ? 'The cluster has no topics. Create a topic, or start a producer that creates its topic.'
                    : `No topic name contains "${q}". Change the filter.`
                }
              />
            </>
          );
        }}
      </LoadedPart>
    </>
  );
}

interface TopicTableProps {
  /** Number of partitions of all topics, including the topics that the table does not show. */
  readonly partitionCount: number;
  readonly topics: readonly TopicSummary[];
  readonly whenEmpty: string;
}

function TopicTable({ partitionCount, topics, whenEmpty }: TopicTableProps): JSX.Element {
  const hasSizes = partitionCount <= partitionsWithSizeMax;
  const load = hasSizes ? loadSizes : () => Promise.resolve(undefined);
  const everyMs = Math.max(sizesMsMin, sizesMsPerPartition * partitionCount);
  const reloadOn = `${partitionCount} ${useSilentNodes().join()}`;
  const { value: sizes } = useLoaded(load, { key: `${hasSizes}`, reloadOn, everyMs });
  return (
    <Table
      label="Topics"
      columns={sizes === undefined ? columns : [...columns, sizeColumn(sizes)]}
      rows={topics}
      keyOf={({ name }) => name}
      whenEmpty={whenEmpty}
    />
  );
}

/** Pressing `/` moves the focus to this filter. */
export function ListFilter({ label, count }: { readonly label: string; readonly count: string }): JSX.Element {
  const { q = '' } = useAddress().query;
  return (
    <div class="filter">
      <input
        type="search"
        aria-label={label}
        placeholder={`${label} (press /)`}
        value={q}
        onInput={(event) => setQuery({ q: event.currentTarget.value })}
      />
      <span class="quiet" role="status">
        {count}
      </span>
    </div>
  );
}

/** Each line contains a name and a value, such as `retention.ms=3600000`. */
function parseConfigs(text: string): Readonly<Record<string, string>> {
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  return Object.fromEntries(
    lines.map((line) => {
      const at = line.indexOf('=');
      if (at < 0) throw new Error(`The line "${line}" has no value. Write each config as name=value.`);
      return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
    }),
  );
}

function CreateTopicDialog({ onClose, reload }: { readonly onClose: () => void; readonly reload: () => void }) {
  const create = async ({ name = '', partitions = '', replicas = '', configs = '' }: FieldValues): Promise<string> => {
    const counts = {
      partitionCount: Number(partitions),
      ...(replicas === '' ? {} : { replicationFactor: Number(replicas) }),
    };
    await call('TopicService/CreateTopic', { topic: { name, ...counts, configs: parseConfigs(configs) } });
    reload();
    return `Topic ${name} was created.`;
  };
  return (
    <FormDialog title="Create a topic" submit="Create topic" onSubmit={create} onClose={onClose}>
      <InputField
        label="Name"
        name="name"
        required
        maxLength={249}
        pattern="[A-Za-z0-9._\-]+"
        help="Letters, digits, dots, dashes and underscores"
      />
      <InputField label="Partitions" name="partitions" type="number" min={1} defaultValue="1" required />
      <InputField
        label="Replicas of each partition"
        name="replicas"
        type="number"
        min={1}
        help="Default: 3, or the number of brokers if there are fewer than 3"
      />
      <Field label="Configs" help="One config per line, for example retention.ms=3600000">
        {(id, helpId) => <textarea id={id} aria-describedby={helpId} name="configs" rows={3} spellcheck={false} />}
      </Field>
    </FormDialog>
  );
}
