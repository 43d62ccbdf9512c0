/**
 * Operations of the whole cluster: reassignments, leader elections, feature levels and configs.
 */
import type { JSX } from 'preact';
import { call, listAll, local } from '../api.ts';
import type { Feature, Reassignment, Transaction, TransactionPage } from '../api-types.ts';
import { DialogButton, FormDialog, InputField, LoadedPart, PageTitle, Tabs, Time } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatDuration } from '../format.ts';
import { useAddress, useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { Table, type Column } from '../table.tsx';
import { ConfigTable } from './configs.tsx';

const tabNames = {
  reassignments: 'Reassignments',
  transactions: 'Transactions',
  features: 'Feature levels',
  configs: 'Cluster configs',
} as const;

export function OperationsPage(): JSX.Element {
  const [, tab = 'reassignments'] = useAddress().path;
  const tabs = Object.entries(tabNames).map(
    ([name, text]) => [name, { text, href: addressOf(['operations', name]) }] as const,
  );
  return (
    <>
      <PageTitle title="Operations" />
      <Tabs label="Operations" current={tab} tabs={Object.fromEntries(tabs)} />
      {tab === 'reassignments' && <ReassignmentsTab />}
      {tab === 'transactions' && <TransactionsTab />}
      {tab === 'features' && <FeaturesTab />}
      {tab === 'configs' && <ConfigTable resource={{ scope: 'CONFIG_SCOPE_CLUSTER' }} />}
    </>
  );
}

interface ElectionResult {
  readonly electedCount?: number;
  readonly impossibleCount?: number;
  readonly impossible?: readonly { readonly message?: string }[];
}

function ElectionButton(): JSX.Element {
  return (
    <DialogButton text="Elect preferred leaders">
      {(close) => (
        <FormDialog
          title="Elect preferred leaders"
          submit="Elect leaders"
          onClose={close}
          onSubmit={async ({ name = '' }) => {
            const {
              electedCount,
              impossibleCount,
              impossible = [],
            } = await call<ElectionResult>('ClusterService/ElectLeaders', {
              kind: 'LEADER_ELECTION_KIND_PREFERRED',
              name,
            });
            const result = `${countOf(int(electedCount), 'partition')} got a new leader.`;
            if (int(impossibleCount) === 0) return result;
            return `${result} ${countOf(int(impossibleCount), 'election')} failed: ${impossible[0]?.message ?? ''}`;
          }}
        >
          <p>
            The first replica of each partition becomes its leader again, if this replica is in sync. After a broker has
            restarted, this spreads the load over all brokers.
          </p>
          <InputField label="Topic" name="name" help="Empty: all topics" />
        </FormDialog>
      )}
    </DialogButton>
  );
}

function ReassignmentsTab(): JSX.Element {
  const load = (signal: AbortSignal): Promise<{ reassignments?: readonly Reassignment[] }> =>
    call('ClusterService/ListPartitionReassignments', { ...local, pageSize: 1000 }, signal);
  const state = useLoaded(load, { key: 'reassignments', everyMs: 2000 });
  const list = (ids: readonly number[] = []): string => ids.join(', ') || '–';
  const columns: readonly Column<Reassignment>[] = [
    { title: 'Topic', cell: ({ topic = '' }) => <a href={addressOf(['topics', topic, 'partitions'])}>{topic}</a> },
    { title: 'Partition', width: 6, isNumber: true, cell: ({ partition }) => int(partition) },
    { title: 'Target replicas', width: 8, cell: ({ targetIds }) => list(targetIds) },
    { title: 'Adding', width: 6, isOptional: true, cell: ({ addingIds }) => list(addingIds) },
    { title: 'Removing', width: 6, isOptional: true, cell: ({ removingIds }) => list(removingIds) },
    { title: 'Waits for', cell: ({ waitingFor = '' }) => <span class="wrapped">{waitingFor}</span> },
    { title: 'Operations', width: 7, cell: (row) => <CancelButton reassignment={row} reload={state.reload} /> },
  ];
  return (
    <>
      <p class="bar">
        <ElectionButton />
      </p>
      <LoadedPart of={state}>
        {({ reassignments = [] }) => (
          <Table
            label="Reassignments"
            columns={columns}
            rows={reassignments}
            keyOf={({ topic, partition }) => `${topic} ${partition}`}
            whenEmpty="No partition is moving. Replicas move after you drain a broker, or change the replicas of a topic."
          />
        )}
      </LoadedPart>
    </>
  );
}

function CancelButton({ reassignment, reload }: { readonly reassignment: Reassignment; readonly reload: () => void }) {
  const { topic: name = '', partition = 0 } = reassignment;
  return (
    <DialogButton text="Cancel" label={`Cancel the reassignment of partition ${partition} of ${name}`}>
      {(close) => (
        <FormDialog
          title="Cancel a reassignment"
          submit="Cancel reassignment"
          onClose={close}
          onSubmit={async () => {
            const partitions = [{ partition, brokerIds: [] }];
            await call('ClusterService/AlterPartitionReassignments', { name, partitions });
            reload();
            return `Partition ${partition} of ${name} keeps its original replicas.`;
          }}
        >
          <p>
            Partition {partition} of {name} keeps its original replicas.
          </p>
        </FormDialog>
      )}
    </DialogButton>
  );
}

const phaseNames: Readonly<Record<string, string>> = {
  EMPTY: 'not started',
  ONGOING: 'open',
  PREPARE_COMMIT: 'committing',
  PREPARE_ABORT: 'aborting',
  COMPLETE_COMMIT: 'committed',
  COMPLETE_ABORT: 'aborted',
};

async function loadTransactions(signal: AbortSignal): Promise<readonly Transaction[]> {
  const pages = await listAll<TransactionPage>('TransactionService/ListTransactions', signal);
  return pages.flatMap(({ transactions = [] }) => transactions);
}

function Age({ timeMs }: { readonly timeMs: number }): JSX.Element {
  // The clock of the browser can be behind the clock of the broker.
  const ageMs = Math.max(0, Date.now() - timeMs);
  return <Time timeMs={timeMs}>{`${formatDuration(ageMs)} ago`}</Time>;
}

function TransactionsTab(): JSX.Element {
  const state = useLoaded(loadTransactions, { key: 'transactions', everyMs: 5000 });
  const phaseOf = ({ phase = '' }: Transaction): string =>
    phaseNames[phase.replace('TRANSACTION_PHASE_', '')] ?? 'unknown';
  const columns: readonly Column<Transaction>[] = [
    { title: 'Transactional id', cell: (row) => row.transactionalId, sortBy: (row) => row.transactionalId },
    { title: 'State', width: 10, cell: phaseOf, sortBy: phaseOf },
    {
      title: 'Started',
      width: 13,
      cell: ({ startTime }) => (startTime === undefined ? '–' : <Age timeMs={Date.parse(startTime)} />),
      sortBy: ({ startTime = '' }) => startTime,
    },
    { title: 'Producer id', width: 12, isNumber: true, isOptional: true, cell: ({ producerId }) => int(producerId) },
    { title: 'Coordinator', width: 7, isOptional: true, cell: ({ coordinatorId }) => `broker ${int(coordinatorId)}` },
    {
      title: 'Operations',
      width: 6,
      cell: (row) =>
        row.phase === 'TRANSACTION_PHASE_ONGOING' ? <AbortButton transaction={row} reload={state.reload} /> : '–',
    },
  ];
  return (
    <LoadedPart of={state}>
      {(transactions) => (
        <Table
          label="Transactions"
          columns={columns}
          rows={transactions}
          keyOf={({ transactionalId }) => transactionalId}
          whenEmpty="No producer has used a transactional id."
        />
      )}
    </LoadedPart>
  );
}

function AbortButton({ transaction, reload }: { readonly transaction: Transaction; readonly reload: () => void }) {
  const { transactionalId } = transaction;
  return (
    <DialogButton text="Abort" label={`Abort the transaction of ${transactionalId}`} isDangerous>
      {(close) => (
        <FormDialog
          title={`Abort the transaction of ${transactionalId}`}
          submit="Abort transaction"
          isDangerous
          onClose={close}
          onSubmit={async () => {
            await call('TransactionService/AbortTransaction', { transactionalId });
            reload();
            return `The transaction of ${transactionalId} was aborted.`;
          }}
        >
          <p>Consumers never see the records of the transaction. The producer gets an error and must start again.</p>
        </FormDialog>
      )}
    </DialogButton>
  );
}

function FeaturesTab(): JSX.Element {
  const load = (signal: AbortSignal): Promise<{ features?: readonly Feature[] }> =>
    call('ClusterService/ListFeatures', { ...local, pageSize: 1000 }, signal);
  const state = useLoaded(load, { key: 'features' });
  const columns: readonly Column<Feature>[] = [
    { title: 'Feature', width: 9, cell: ({ name }) => <code>{name}</code> },
    { title: 'Level', width: 5, isNumber: true, cell: ({ level }) => int(level) },
    { title: 'Highest level', width: 8, isNumber: true, cell: ({ levelMax }) => int(levelMax) },
    { title: 'Description', isOptional: true, cell: ({ doc = '' }) => <span class="wrapped">{doc}</span> },
    {
      title: 'Operations',
      width: 7,
      cell: (row) => (int(row.level) < int(row.levelMax) ? <RaiseButton feature={row} reload={state.reload} /> : '–'),
    },
  ];
  return (
    <LoadedPart of={state}>
      {({ features = [] }) => (
        <Table
          label="Feature levels"
          columns={columns}
          rows={features}
          keyOf={({ name }) => name}
          whenEmpty="This release has no features with levels."
        />
      )}
    </LoadedPart>
  );
}

function RaiseButton({ feature, reload }: { readonly feature: Feature; readonly reload: () => void }): JSX.Element {
  const { name, level = 0, levelMax = 0 } = feature;
  return (
    <DialogButton text="Raise" label={`Raise the level of ${name}`}>
      {(close) => (
        <FormDialog
          title={`Raise the level of ${name}`}
          submit="Raise level"
          onClose={close}
          onSubmit={async (fields) => {
            await call('ClusterService/UpdateFeatures', { updates: [{ name, level: Number(fields['level']) }] });
            reload();
            return `The feature ${name} has a new level.`;
          }}
        >
          <p>
            Raise the level after all nodes run the new release. Earlier releases cannot read the metadata afterwards,
            so you can no longer return to them.
          </p>
          <InputField
            label="New level"
            name="level"
            type="number"
            min={level + 1}
            max={levelMax}
            defaultValue={`${levelMax}`}
            required
          />
        </FormDialog>
      )}
    </DialogButton>
  );
}
