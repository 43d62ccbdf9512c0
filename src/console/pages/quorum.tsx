/**
 * The voters of the metadata quorum.
 */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { call } from '../api.ts';
import type { Quorum, QuorumVoter } from '../api-types.ts';
import { Badge, DialogButton, Facts, FormDialog, LoadedPart, PageTitle, SelectField } from '../components.tsx';
import { int } from '../connect.ts';
import { shellCommands } from '../files.ts';
import { countOf, formatCount, formatDuration, formatTime, formatTimeZone } from '../format.ts';
import { useLoaded, useSilentNodes } from '../hooks.ts';
import { Table, type Column } from '../table.tsx';

function voterColumns({ leaderId }: Quorum): readonly Column<QuorumVoter>[] {
  return [
    { title: 'Voter', width: 5, cell: ({ nodeId }) => int(nodeId) },
    { title: 'State', width: 12, cell: (voter) => <VoterState voter={voter} leaderId={leaderId} /> },
    { title: 'Address for Odradek clients', width: 11, cell: ({ apiEndpoint = '' }) => apiEndpoint || '–' },
    { title: 'Address for other nodes', width: 11, isOptional: true, cell: ({ peerEndpoint = '' }) => peerEndpoint },
  ];
}

function progressColumns({ lastIndex }: Quorum): readonly Column<QuorumVoter>[] {
  return [
    {
      title: 'Lag (records)',
      width: 9,
      isNumber: true,
      cell: ({ matchedIndex }) =>
        matchedIndex === undefined ? 'unknown' : formatCount(Math.max(0, int(lastIndex) - int(matchedIndex))),
    },
    {
      title: 'Last message',
      width: 9,
      isNumber: true,
      cell: ({ lastContactMs }) =>
        lastContactMs === undefined ? 'unknown' : `${formatDuration(int(lastContactMs))} ago`,
    },
  ];
}

function VoterState({ voter, leaderId }: { readonly voter: QuorumVoter; readonly leaderId: number | undefined }) {
  const silentNodes = useSilentNodes();
  if (silentNodes.includes(int(voter.nodeId))) return <Badge kind="critical">No response</Badge>;
  if (leaderId === undefined) return <>Voter</>;
  return int(voter.nodeId) === int(leaderId) ? <Badge kind="good">Leader</Badge> : <>Follower</>;
}

interface VoterTableProps {
  readonly quorum: Quorum;
  readonly moreColumns?: readonly Column<QuorumVoter>[];
}

export function VoterTable({ quorum, moreColumns = [] }: VoterTableProps): JSX.Element {
  return (
    <Table
      label="Voters"
      columns={[...voterColumns(quorum), ...moreColumns]}
      rows={quorum.voters ?? []}
      keyOf={({ nodeId, directoryId }) => `${nodeId} ${directoryId}`}
      whenEmpty="The quorum has no voters yet. The first voter starts the quorum."
    />
  );
}

export function QuorumPage(): JSX.Element {
  const load = (signal: AbortSignal): Promise<Quorum> => call('QuorumService/GetQuorum', {}, signal);
  const state = useLoaded(load, { key: 'quorum', everyMs: 1000 });
  return (
    <>
      <PageTitle
        title="Quorum"
        about="The voters of the quorum store the metadata of the cluster, such as topics and configs. Each change needs a majority of the voters."
      >
        {state.value !== undefined && <TransferButton quorum={state.value} reload={state.reload} />}
      </PageTitle>
      <LoadedPart of={state}>
        {(quorum) => (
          <>
            <LeaderChange leaderId={quorum.leaderId} />
            <QuorumFacts quorum={quorum} />
            <VoterTable
              quorum={quorum}
              moreColumns={[
                ...progressColumns(quorum),
                {
                  title: 'Operations',
                  width: 8,
                  cell: (voter) => <RemoveButton quorum={quorum} voter={voter} reload={state.reload} />,
                },
              ]}
            />
            {quorum.leaderId !== undefined && int(quorum.leaderId) !== int(quorum.nodeId) && (
              <p class="quiet">
                Only the leader knows the lag and the last message of each voter. To see these values, open the console
                of node {quorum.leaderId}.
              </p>
            )}
            <p class="quiet">
              To add a voter, start a node with the quorum role, and run on any machine:{' '}
              <code>{shellCommands('odradek quorum add')}</code>
            </p>
          </>
        )}
      </LoadedPart>
    </>
  );
}

/** Shows the latest leader change that happened while the page was open. */
function LeaderChange({ leaderId }: { readonly leaderId: number | undefined }): JSX.Element | null {
  const [text, setText] = useState('');
  const last = useRef(leaderId);
  useEffect(() => {
    if (leaderId === undefined || leaderId === last.current) return;
    const time = `${formatTime(Date.now()).slice(11, 19)} ${formatTimeZone(Date.now())}`;
    if (last.current !== undefined) setText(`Node ${leaderId} replaced node ${last.current} as the leader at ${time}.`);
    last.current = leaderId;
  }, [leaderId]);
  return text === '' ? null : (
    <p class="message" role="status">
      {text}
    </p>
  );
}

function QuorumFacts({ quorum }: { readonly quorum: Quorum }): JSX.Element {
  const { leaderId, nodeId, term, commitIndex, firstIndex, lastIndex } = quorum;
  return (
    <Facts
      facts={{
        Leader: leaderId === undefined ? <Badge kind="critical">No leader</Badge> : `node ${leaderId}`,
        Term: formatCount(int(term)),
        'Commit index': formatCount(int(commitIndex)),
        'Log of this node': `${formatCount(int(firstIndex))} to ${formatCount(int(lastIndex))}`,
        'This node': `node ${int(nodeId)}`,
      }}
    />
  );
}

interface QuorumActionProps {
  readonly quorum: Quorum;
  readonly reload: () => void;
}

function TransferButton({ quorum, reload }: QuorumActionProps): JSX.Element {
  const others = (quorum.voters ?? []).filter(({ nodeId }) => int(nodeId) !== quorum.leaderId);
  const targets = others.map(({ nodeId }) => [`${int(nodeId)}`, `node ${int(nodeId)}`] as const);
  return (
    <DialogButton
      text="Transfer leadership to another voter"
      disabledReason={others.length === 0 ? 'The quorum has only one voter.' : undefined}
    >
      {(close) => (
        <FormDialog
          title="Transfer the leadership of the quorum"
          submit="Transfer leadership"
          onClose={close}
          onSubmit={async ({ target = '' }) => {
            await call('QuorumService/TransferLeadership', target === 'any' ? {} : { targetNodeId: Number(target) });
            reload();
            return 'The leadership was transferred.';
          }}
        >
          <SelectField
            label="New leader"
            name="target"
            options={[['any', 'The voter with the most complete log'], ...targets]}
          />
        </FormDialog>
      )}
    </DialogButton>
  );
}

interface RemoveButtonProps extends QuorumActionProps {
  readonly voter: QuorumVoter;
}

function RemoveButton({ quorum: { voters = [] }, voter, reload }: RemoveButtonProps): JSX.Element {
  const { nodeId = 0, directoryId } = voter;
  const remaining = voters.length - 1;
  /** If `fatalCount` voters fail, the quorum loses its majority and stops. */
  const fatalCount = Math.ceil(remaining / 2);
  return (
    <DialogButton
      text="Remove"
      label={`Remove voter ${nodeId}`}
      isDangerous
      disabledReason={remaining === 0 ? 'The quorum needs at least one voter.' : undefined}
    >
      {(close) => (
        <FormDialog
          title={`Remove voter ${nodeId}`}
          submit="Remove voter"
          isDangerous
          onClose={close}
          onSubmit={async () => {
            await call('QuorumService/RemoveVoter', { nodeId, directoryId });
            reload();
            return `Node ${nodeId} is no longer a voter.`;
          }}
        >
          <p class={fatalCount === 1 ? 'message warning' : ''}>
            The quorum will have {countOf(remaining, 'voter')}. It will stop when{' '}
            {fatalCount === 1 ? 'one voter fails' : `${fatalCount} voters fail`}.
          </p>
          <p>If the node is also a broker, drain it first. The broker stops working when its voter is removed.</p>
        </FormDialog>
      )}
    </DialogButton>
  );
}
