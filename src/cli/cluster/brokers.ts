/**
 * `odradek broker list`, `describe`, `drain`, `undrain` and `remove`.
 */
import type { NodeId } from '../../base/ids.ts';
import type { BrokerImage } from '../../metadata/image.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { readBrokerId } from '../input.ts';
import { counted, factLines, printDetails, printListing, type ListColumn } from '../output.ts';
import { fetchSilentNodes, silentNodesText } from './cluster.ts';
import { printPlan, unmovableText } from './move-plan.ts';

type BrokerStatus = Omit<BrokerImage, 'state'> & { readonly state: BrokerImage['state'] | 'no-response' };

/**
 * Returns the status of the broker. The state is `no-response` if the broker does not respond. While the quorum has no
 * leader, the metadata can still contain the state `active` for a stopped broker.
 */
function statusOfBroker(broker: BrokerImage, silentNodes: ReadonlySet<number>): BrokerStatus {
  return silentNodes.has(broker.brokerId) ? { ...broker, state: 'no-response' } : broker;
}

const brokerColumns: readonly ListColumn<BrokerStatus>[] = [
  { title: 'BROKER', align: 'right', cell: ({ brokerId }) => String(brokerId) },
  { title: 'STATE', cell: stateText },
  { title: 'API', cell: ({ endpoints }) => endpoints.api },
  { title: 'RACK', cell: ({ rack }) => rack ?? '-' },
  { title: 'LEADERS', align: 'right', cell: ({ leaderCount }) => String(leaderCount) },
  { title: 'REPLICAS', align: 'right', cell: ({ replicaCount }) => String(replicaCount) },
  { title: 'PEER', isWide: true, cell: ({ endpoints }) => endpoints.peer },
  { title: 'KAFKA', isWide: true, cell: ({ endpoints }) => endpoints.kafka ?? '-' },
  { title: 'EPOCH', align: 'right', isWide: true, cell: ({ brokerEpoch }) => String(brokerEpoch) },
  { title: 'INCARNATION', isWide: true, cell: ({ incarnation }) => incarnation },
];

export async function listBrokers(context: CommandContext): Promise<void> {
  const brokers = await listAll(context, ({ cluster }) => cluster.brokers());
  const silentNodes = await callCluster(context, fetchSilentNodes);
  await printListing(context, {
    rows: brokers.map((broker) => statusOfBroker(broker, silentNodes)),
    columns: brokerColumns,
    nameOf: ({ brokerId }) => String(brokerId),
    plain: plainBroker,
    whenEmpty: 'no broker is registered',
  });
  context.terminal.err(silentNodesText(silentNodes, context.options));
}

export async function describeBroker(context: CommandContext, id: string): Promise<void> {
  const broker = await callCluster(context, async (admin) => {
    const found = await admin.cluster.broker(readBrokerId('the broker id', id));
    return statusOfBroker(found, await fetchSilentNodes(admin));
  });
  const features = broker.features.map(({ name, levelMin, levelMax }) => `${name} ${levelMin} to ${levelMax}`);
  await printDetails(context, {
    name: String(broker.brokerId),
    plain: plainBroker(broker),
    text: () =>
      factLines([
        ['broker', String(broker.brokerId)],
        ['state', stateText(broker)],
        ['api', broker.endpoints.api],
        ['peer', broker.endpoints.peer],
        ['kafka', broker.endpoints.kafka ?? '-'],
        ['rack', broker.rack ?? '-'],
        ['epoch', String(broker.brokerEpoch)],
        ['incarnation', broker.incarnation],
        ['directories', broker.directories.join(', ')],
        ['replicas', String(broker.replicaCount)],
        ['leaders', String(broker.leaderCount)],
        ['features', features.length === 0 ? '-' : features.join(', ')],
      ]),
  });
}

function stateText({ state, isDraining }: BrokerStatus): string {
  return isDraining ? `${state}, draining` : state;
}

export function fetchBroker(context: CommandContext, id: string): Promise<BrokerImage> {
  return callCluster(context, ({ cluster }) => cluster.broker(readBrokerId('the broker id', id)));
}

export function plainBroker(broker: BrokerStatus): object {
  const { incarnation, endpoints, directories } = broker;
  return {
    brokerId: broker.brokerId,
    state: broker.state,
    isDraining: broker.isDraining,
    brokerEpoch: broker.brokerEpoch,
    incarnationId: incarnation,
    rack: broker.rack,
    apiEndpoint: endpoints.api,
    peerEndpoint: endpoints.peer,
    kafkaEndpoint: endpoints.kafka ?? null,
    directoryIds: directories,
    leaderCount: broker.leaderCount,
    replicaCount: broker.replicaCount,
    features: broker.features,
  };
}

interface BrokerChangeOptions {
  readonly dryRun?: boolean;
  readonly plan?: boolean;
}

export function drainBroker(context: CommandContext, id: string, options: BrokerChangeOptions): Promise<void> {
  return setDraining(context, id, { ...options, isDraining: true });
}

export function undrainBroker(context: CommandContext, id: string, options: BrokerChangeOptions): Promise<void> {
  return setDraining(context, id, { ...options, isDraining: false });
}

async function setDraining(
  context: CommandContext,
  id: string,
  { isDraining, plan = false, dryRun: validateOnly = false }: BrokerChangeOptions & { readonly isDraining: boolean },
): Promise<void> {
  const brokerId = readBrokerId('the broker id', id);
  if (plan) return printPlan(context, [{ type: 'set-broker-draining', brokerId, isDraining, validateOnly: false }]);
  const { replicaCount, unmovableReplicaCount, revision } = await callCluster(context, ({ cluster }) =>
    cluster.drainBroker(brokerId, { cancel: !isDraining, validateOnly }),
  );
  const left = counted(replicaCount - unmovableReplicaCount, 'replica');
  const result = isDraining
    ? `broker ${id} ${validateOnly ? 'would drain' : 'is draining'}: ${left} to move to other brokers`
    : `broker ${id} ${validateOnly ? 'would keep' : 'keeps'} ${left}`;
  await printDetails(context, {
    name: id,
    plain: { brokerId, isDraining, replicaCount, unmovableReplicaCount, metadataRevision: revision },
    text: () => `${result}\n${unmovableText(brokerId, unmovableReplicaCount)}`,
  });
}

export async function removeBroker(
  context: CommandContext,
  id: string,
  { ifExists = false, dryRun: validateOnly = false }: BrokerChangeOptions & { readonly ifExists?: boolean },
): Promise<void> {
  const brokerId = readBrokerId('the broker id', id);
  const { revision } = await callCluster(context, ({ cluster }) =>
    cluster.removeBroker(brokerId, { ifExists, validateOnly }),
  );
  await printDetails(context, {
    name: id,
    plain: { brokerId, removed: !validateOnly, metadataRevision: revision },
    text: () => `broker ${id} ${validateOnly ? 'can be' : 'was'} removed\n`,
  });
  if (!validateOnly) remindToRevoke(context, brokerId);
}

/** Reminds the user to revoke the certificate of a removed node, because the cluster still trusts it. */
export function remindToRevoke({ options, terminal }: CommandContext, nodeId: NodeId): void {
  if (options.tls === undefined) return;
  terminal.err(
    `the certificate of node ${nodeId} is still valid; if the node will not return, add the line node/${nodeId} to the file security/revoked on every host\n`,
  );
}
