/**
 * The brokers: state, replicas and disks, and the operations that remove a broker from the cluster.
 */
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import { call, local } from '../api.ts';
import type { Broker, BrokerPage, LogDirs } from '../api-types.ts';
import { Badge, DialogButton, FormDialog, InputField, LoadedPart, PageTitle, SelectField } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatBytes, formatCount } from '../format.ts';
import { useLoaded, useMetadataRevision, useSilentNodes, withoutRevisionMs, type Loaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';

const stateTexts = {
  BROKER_STATE_ACTIVE: { kind: 'good', text: 'Active' },
  BROKER_STATE_FENCED: { kind: 'critical', text: 'Fenced' },
  BROKER_STATE_SHUTTING_DOWN: { kind: 'warning', text: 'Shutting down' },
} as const;
const noResponse = { kind: 'critical', text: 'No response' } as const;

function BrokerState({ broker }: { readonly broker: Broker }) {
  const { brokerId = 0, state = 'BROKER_STATE_ACTIVE', isDraining = false } = broker;
  const silentNodes = useSilentNodes();
  // While the quorum has no leader, the metadata can still list a stopped broker as `active`. So the page does not show
  // the stored state if the broker does not respond.
  const { kind, text } = silentNodes.includes(brokerId) ? noResponse : stateTexts[state];
  return (
    <>
      <Badge kind={kind}>{text}</Badge> {isDraining && <Badge kind="notice">Draining</Badge>}
    </>
  );
}

const brokerColumns: readonly Column<Broker>[] = [
  {
    title: 'Broker',
    width: 4,
    cell: ({ brokerId = 0 }) => <a href={addressOf(['brokers', `${brokerId}`])}>{brokerId}</a>,
  },
  { title: 'State', width: 11, cell: (broker) => <BrokerState broker={broker} /> },
  {
    title: 'Leaders',
    width: 6,
    isNumber: true,
    isOptional: true,
    cell: ({ leaderCount }) => formatCount(int(leaderCount)),
  },
  {
    title: 'Replicas',
    width: 6,
    isNumber: true,
    isOptional: true,
    cell: ({ replicaCount }) => formatCount(int(replicaCount)),
  },
  { title: 'Address for Kafka clients', width: 11, cell: ({ kafkaEndpoint = '' }) => kafkaEndpoint || 'none' },
  { title: 'Address for Odradek clients', width: 12, cell: ({ apiEndpoint }) => apiEndpoint },
];

const rackColumn: Column<Broker> = { title: 'Rack', width: 5, isOptional: true, cell: ({ rack = '' }) => rack || '–' };

interface BrokerTableProps {
  readonly brokers: readonly Broker[];
  readonly moreColumns?: readonly Column<Broker>[];
}

export function BrokerTable({ brokers, moreColumns = [] }: BrokerTableProps): JSX.Element {
  const hasRacks = brokers.some(({ rack = '' }) => rack !== '');
  return (
    <Table
      label="Brokers"
      columns={[...brokerColumns, ...(hasRacks ? [rackColumn] : []), ...moreColumns]}
      rows={brokers}
      keyOf={({ brokerId = 0 }) => brokerId}
      whenEmpty="The cluster has no brokers. Start a node with the broker role."
    />
  );
}

export function BrokersPage(): JSX.Element {
  const load = (signal: AbortSignal): Promise<BrokerPage> =>
    call('ClusterService/ListBrokers', { ...local, pageSize: 1000 }, signal);
  // The list contains only metadata, so it changes only with the revision of the metadata.
  const revision = useMetadataRevision();
  const everyMs = revision === undefined ? withoutRevisionMs : 60_000;
  const brokers = useLoaded(load, { key: 'brokers', everyMs });
  // This code does not use `reloadOn`, which cancels the running request. If the metadata changed often, every request
  // could be cancelled.
  useEffect(brokers.reload, [revision]);
  const disks = useLoaded(loadDisks, { key: 'disks', everyMs: 30_000 });
  return (
    <>
      <PageTitle
        title="Brokers"
        about="Brokers are the nodes that store the records. To remove a broker, first drain it, and wait until it has no replicas."
      >
        <LogLevelButton />
      </PageTitle>
      <LoadedPart of={brokers}>
        {({ brokers: rows = [] }) => (
          <BrokerTable
            brokers={rows}
            moreColumns={[
              {
                title: 'Disk',
                width: 12,
                cell: ({ brokerId }) => <span class="wrapped">{diskText(disks, int(brokerId))}</span>,
              },
              {
                title: 'Operations',
                width: 14.5,
                cell: (broker) => <BrokerActions broker={broker} reload={brokers.reload} />,
              },
            ]}
          />
        )}
      </LoadedPart>
    </>
  );
}

function loadDisks(signal: AbortSignal): Promise<LogDirs> {
  return call('ClusterService/DescribeLogDirs', { omitLogs: true }, signal);
}

function diskText({ value }: Loaded<LogDirs>, id: number): string {
  const dirs = value?.brokers?.find(({ brokerId }) => int(brokerId) === id)?.logDirs ?? [];
  if (dirs.length === 0) return '–';
  const used = dirs.reduce((sum, { sizeBytes }) => sum + int(sizeBytes), 0);
  const free = dirs.map(({ freeBytes }) => freeBytes).find((bytes) => bytes !== undefined);
  const parts = [`${formatBytes(used)} used`, ...(free === undefined ? [] : [`${formatBytes(int(free))} free`])];
  // With no-break spaces, a line can end only after the comma.
  return parts.map((part) => part.replaceAll(' ', '\u00a0')).join(', ');
}

interface BrokerActionsProps {
  readonly broker: Broker;
  readonly reload: () => void;
}

function BrokerActions({ broker, reload }: BrokerActionsProps): JSX.Element {
  const { brokerId = 0, isDraining = false, replicaCount = 0 } = broker;
  return (
    <div class="actions">
      <DialogButton
        text={isDraining ? 'Cancel draining' : 'Drain'}
        label={`${isDraining ? 'Cancel draining' : 'Drain'} broker ${brokerId}`}
      >
        {(close) =>
          isDraining ? (
            <CancelDrainingDialog brokerId={brokerId} onClose={close} reload={reload} />
          ) : (
            <DrainDialog brokerId={brokerId} onClose={close} reload={reload} />
          )
        }
      </DialogButton>
      <DialogButton
        text="Remove"
        label={`Remove broker ${brokerId}`}
        isDangerous
        disabledReason={replicaCount > 0 ? 'Drain the broker first: the broker still has replicas.' : undefined}
      >
        {(close) => (
          <FormDialog
            title={`Remove broker ${brokerId}`}
            submit="Remove broker"
            isDangerous
            onClose={close}
            onSubmit={async () => {
              await call('ClusterService/RemoveBroker', { brokerId });
              reload();
              return `Broker ${brokerId} was removed.`;
            }}
          >
            <p>The cluster removes the broker. If the process of the broker is running, the process stops.</p>
          </FormDialog>
        )}
      </DialogButton>
    </div>
  );
}

interface DrainDialogProps {
  readonly brokerId: number;
  readonly onClose: () => void;
  readonly reload: () => void;
}

interface DrainResult {
  readonly replicaCount?: number;
  readonly unmovableReplicaCount?: number;
}

function DrainDialog({ brokerId, onClose, reload }: DrainDialogProps): JSX.Element {
  const drain = (options: object, signal?: AbortSignal): Promise<DrainResult> =>
    call('ClusterService/DrainBroker', { brokerId, ...options }, signal);
  const preview = useLoaded((signal) => drain({ validateOnly: true }, signal), { key: `${brokerId}` });
  return (
    <FormDialog
      title={`Drain broker ${brokerId}`}
      submit="Drain broker"
      onClose={onClose}
      onSubmit={async () => {
        const result = await drain({});
        reload();
        return `Broker ${brokerId} is draining. ${movesText(result)}`;
      }}
    >
      <LoadedPart of={preview}>
        {(result) => (
          <>
            <p class={int(result.unmovableReplicaCount) > 0 ? 'message warning' : ''}>{movesText(result)}</p>
            <p>The cluster places no new replicas on a draining broker. Clients can continue to work.</p>
          </>
        )}
      </LoadedPart>
    </FormDialog>
  );
}

function movesText({ replicaCount = 0, unmovableReplicaCount: unmovable = 0 }: DrainResult): string {
  const replicas = countOf(replicaCount, 'replica');
  if (replicaCount === 0) return 'The broker has no replicas, so you can remove it.';
  if (unmovable === 0) return `The cluster moves all ${replicas} of the broker to other brokers.`;
  const movable = replicaCount - unmovable;
  const others = movable === 0 ? '' : `The cluster still moves ${countOf(movable, 'other replica')}. `;
  return (
    `${formatCount(unmovable)} of ${replicas} cannot move, because no other active broker can receive them. A broker can ` +
    `have only one replica of each partition. ${others}To move all replicas, add a broker, or reduce the number of ` +
    'replicas of the topics.'
  );
}

function CancelDrainingDialog({ brokerId, onClose, reload }: DrainDialogProps): JSX.Element {
  return (
    <FormDialog
      title={`Cancel draining of broker ${brokerId}`}
      submit="Cancel draining"
      onClose={onClose}
      onSubmit={async () => {
        await call('ClusterService/DrainBroker', { brokerId, cancel: true });
        reload();
        return `Broker ${brokerId} is no longer draining.`;
      }}
    >
      <p>The broker keeps its remaining replicas. Replicas that have already moved do not return.</p>
    </FormDialog>
  );
}

function LogLevelButton(): JSX.Element {
  return (
    <DialogButton text="Set the log level of a node">
      {(close) => (
        <FormDialog
          title="Set the log level of a node"
          submit="Set log level"
          onClose={close}
          onSubmit={async ({ node = '', level }) => {
            const request = { ...(node === '' ? {} : { nodeId: Number(node) }), level };
            const { nodeId = 0 } = await call<{ nodeId?: number }>('ClusterService/SetLogLevel', request);
            return `The log level of node ${nodeId} was set. The level applies until the node restarts.`;
          }}
        >
          <InputField
            label="Node id"
            name="node"
            type="number"
            min={0}
            help="Leave empty for the node that serves this page"
          />
          <SelectField
            label="Log level"
            name="level"
            value="LOG_LEVEL_INFO"
            options={[
              ['LOG_LEVEL_DEBUG', 'debug: all messages'],
              ['LOG_LEVEL_INFO', 'info: normal events, warnings and errors'],
              ['LOG_LEVEL_WARN', 'warn: warnings and errors'],
              ['LOG_LEVEL_ERROR', 'error: only errors'],
            ]}
          />
        </FormDialog>
      )}
    </DialogButton>
  );
}
