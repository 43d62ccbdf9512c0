/**
 * The first page: problems and their remedies, throughput, brokers and the quorum.
 */
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { call, isPermissionDenied, local } from '../api.ts';
import type { BrokerPage, Cluster, Health, HealthFinding, LogDirs, Quorum } from '../api-types.ts';
import { Chart, useSamples } from '../chart.tsx';
import { Badge, Facts, LoadedPart, PageTitle } from '../components.tsx';
import { int } from '../connect.ts';
import { shellCommands } from '../files.ts';
import { formatBytes, formatCount } from '../format.ts';
import { useConsole, useLoaded, useMetadataRevision } from '../hooks.ts';
import { BrokerTable } from './brokers.tsx';
import { VoterTable } from './quorum.tsx';

const severityKinds = {
  HEALTH_SEVERITY_NOTICE: { kind: 'notice', text: 'Notice' },
  HEALTH_SEVERITY_WARNING: { kind: 'warning', text: 'Warning' },
  HEALTH_SEVERITY_CRITICAL: { kind: 'critical', text: 'Critical' },
} as const;

interface ClusterState {
  readonly cluster: Cluster;
  readonly brokers: BrokerPage;
  readonly quorum: Quorum;
}

async function loadCluster(signal: AbortSignal): Promise<ClusterState> {
  const [cluster, brokers, quorum] = await Promise.all([
    call<Cluster>('ClusterService/GetCluster', local, signal),
    call<BrokerPage>('ClusterService/ListBrokers', { ...local, pageSize: 1000 }, signal),
    call<Quorum>('QuorumService/GetQuorum', {}, signal),
  ]);
  return { cluster, brokers, quorum };
}

export function OverviewPage(): JSX.Element {
  const { health } = useConsole();
  const revision = useMetadataRevision();
  const denial = isPermissionDenied(health.error) ? health.error.message : undefined;
  // The page reloads the cluster state when the health findings change. Other changes of the metadata can be frequent,
  // so the page checks for a new metadata revision only every 20 s.
  const findings = health.value?.findings?.map(({ code, subjectCount }) => `${code} ${subjectCount}`).join() ?? '';
  const last = useRef<{ readonly version: string; readonly state: ClusterState }>(undefined);
  const load = async (signal: AbortSignal): Promise<ClusterState> => {
    if (revision === undefined) return loadCluster(signal);
    const version = `${revision} ${findings}`;
    if (last.current?.version !== version) last.current = { version, state: await loadCluster(signal) };
    return last.current.state;
  };
  const state = useLoaded(load, { key: 'cluster', reloadOn: findings, everyMs: 20_000 });
  return (
    <>
      <PageTitle title="Overview" />
      {denial === undefined ? (
        <LoadedPart of={health}>{(value) => <Problems health={value} />}</LoadedPart>
      ) : (
        <p class="message">This page cannot show the problems and the throughput of the cluster: {denial}.</p>
      )}
      <LoadedPart of={state}>
        {({ cluster, brokers, quorum }) => (
          <>
            <ClusterFacts cluster={cluster} leaderId={quorum.leaderId} />
            {denial === undefined && (
              <>
                <h2>Throughput</h2>
                <Throughput />
              </>
            )}
            <h2>Brokers</h2>
            <BrokerTable brokers={brokers.brokers ?? []} />
            <h2>Quorum</h2>
            <VoterTable quorum={quorum} />
          </>
        )}
      </LoadedPart>
    </>
  );
}

function Problems({ health: { findings = [] } }: { readonly health: Health }): JSX.Element {
  if (findings.length === 0) return <p class="message good">No problems: all brokers and partitions work.</p>;
  return (
    <ul class="problems" aria-label="Problems">
      {findings.map((finding) => (
        <Problem key={finding.code} finding={finding} />
      ))}
    </ul>
  );
}

function Problem({ finding }: { readonly finding: HealthFinding }): JSX.Element {
  const { severity, summary, remedy, subjects = [], subjectCount = 0 } = finding;
  const { kind, text } = severityKinds[severity];
  const more = subjectCount - subjects.length;
  return (
    <li>
      <Badge kind={kind}>{text}</Badge>
      <div>
        <p>{sentence(summary)}</p>
        <p class="quiet">Remedy: {shellCommands(remedy)}</p>
        {subjects.length > 0 && (
          <p class="quiet">
            Affected: {subjects.join(', ')}
            {more > 0 && ` and ${formatCount(more)} more`}
          </p>
        )}
      </div>
    </li>
  );
}

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const throughputNames = ['Written', 'Read'];
/**
 * Interval between two requests for the throughput. The interval is long, because the node must query all other brokers
 * before each response.
 */
const throughputMs = 10_000;

function Throughput(): JSX.Element {
  const load = (signal: AbortSignal): Promise<LogDirs> =>
    call('ClusterService/DescribeLogDirs', { trafficOnly: true }, signal);
  const responseCount = useRef(0);
  const everyMs = (): number => {
    responseCount.current += 1;
    // A rate needs two responses, so the second request follows soon after the first response.
    return responseCount.current === 1 ? 1000 : throughputMs;
  };
  const { value } = useLoaded(load, { key: 'traffic', everyMs });
  const samples = useSamples(value, (now, before, elapsedMs) =>
    before === undefined ? undefined : ratesOf(now, before, elapsedMs / 1000),
  );
  return (
    <Chart
      label="Throughput of the cluster"
      names={throughputNames}
      format={(bytes) => `${formatBytes(bytes)}/s`}
      scaleEndMin={10_000}
      samples={samples}
    />
  );
}

function ratesOf(now: LogDirs, before: LogDirs, seconds: number): [number, number] {
  let [bytesIn, bytesOut] = [0, 0];
  for (const { brokerId, traffic } of now.brokers ?? []) {
    const earlier = before.brokers?.find((broker) => broker.brokerId === brokerId)?.traffic;
    if (traffic === undefined || earlier === undefined) continue;
    // The counters of a broker start at 0 again when the broker restarts.
    bytesIn += Math.max(0, int(traffic.bytesIn) - int(earlier.bytesIn));
    bytesOut += Math.max(0, int(traffic.bytesOut) - int(earlier.bytesOut));
  }
  return [bytesIn / seconds, bytesOut / seconds];
}

interface ClusterFactsProps {
  readonly cluster: Cluster;
  readonly leaderId: number | undefined;
}

function ClusterFacts({ cluster, leaderId }: ClusterFactsProps): JSX.Element {
  const count = (value: number | undefined): string => formatCount(int(value));
  // Without a quorum leader, the metadata does not record broker failures.
  const note = leaderId === undefined ? ' (can be outdated)' : '';
  return (
    <Facts
      facts={{
        Topics: count(cluster.topicCount),
        Partitions: count(cluster.partitionCount),
        'Partitions without leader': count(cluster.leaderlessPartitionCount) + note,
        'Under-replicated partitions': count(cluster.underReplicatedPartitionCount) + note,
        'Leader of the quorum': leaderId === undefined ? 'none' : `node ${leaderId}`,
      }}
    />
  );
}
