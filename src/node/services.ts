/**
 * The gRPC services of a node, and the errors that they return while the node cannot handle requests.
 */
import { nodeMethods } from '../api/cluster/node-methods.ts';
import { clusterService, clusterServiceName } from '../api/cluster/service.ts';
import { silentNodesFinder } from '../api/cluster/silent-nodes.ts';
import { groupService, groupServiceName } from '../api/group/service.ts';
import type { LeaderClient } from '../api/log/leader-client.ts';
import type { LogServiceContext } from '../api/log/requests.ts';
import { logService, logServiceName } from '../api/log/service.ts';
import type { MetadataClient } from '../api/metadata/client.ts';
import { metadataService, metadataServiceName } from '../api/metadata/service.ts';
import { waitUntilServed } from '../api/metadata/topic-ready.ts';
import { topicService, topicServiceName } from '../api/metadata/topic-service.ts';
import type { MetadataWatches } from '../api/metadata/watch.ts';
import { quorumService, quorumServiceName, type QuorumView } from '../api/quorum/service.ts';
import { recordService, recordServiceName } from '../api/record/service.ts';
import { securityService, securityServiceName } from '../api/security/service.ts';
import { methodAccess } from '../api/server/access.ts';
import { healthService, healthServiceName, type HealthStatuses } from '../api/server/health.ts';
import type { NodeClient } from '../api/server/node-client.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import { reflectionServiceNames, reflectionServices } from '../api/server/reflection.ts';
import { relayMethod } from '../api/server/relay.ts';
import { serviceTable, type Service, type ServiceHost } from '../api/server/services.ts';
import { transactionService, transactionServiceName } from '../api/transaction/service.ts';
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/ids.ts';
import { ok, refused } from '../base/result.ts';
import type { EventThresholds } from '../ports/event-log.ts';
import type { PasswordHash } from '../ports/password-hash.ts';
import type { StreamAcceptor } from '../ports/stream.ts';
import type { QuorumDescription } from '../quorum/client.ts';
import type { HealthFinding } from '../wire/api/cluster.ts';
import type { ServerInfo } from '../wire/api/metadata.ts';

/** A node starts in less than a second, so clients can retry after a short delay. */
export const nodeStarting: ApiProblem = {
  error: 'node-starting',
  message: 'this node is starting; retry',
  retryAfterMs: 100,
};

export const nodeStopping: ApiProblem = {
  error: 'node-stopping',
  message: 'this node is stopping; call another node of the cluster',
};

/** A voter returns this error while its cluster does not exist yet. A broker returns it until it has found a voter. */
export const clusterUnknown: ApiProblem = {
  error: 'node-starting',
  message:
    'this node has not found its cluster: the cluster does not exist yet, or no voter responds; start the voters, then retry',
  retryAfterMs: 250,
};

/** Returns the error for a request that only a voter can handle, such as a change of the quorum. */
export function notAVoter(quorum: QuorumDescription | undefined): ApiProblem {
  const voters = quorum?.voters.map(({ apiEndpoint }) => apiEndpoint).join(', ') ?? '';
  const message = `this node is not a voter; call a voter of its cluster${voters === '' ? '' : `: ${voters}`}`;
  return { error: 'not-controller', message };
}

/**
 * The broker returns this error until it is registered. It can register only when the cluster exists and the controller
 * responds.
 */
export const brokerStarting: ApiProblem = {
  error: 'node-starting',
  message:
    'the broker of this node has started, but has not registered with the controller yet; retry, or call another broker',
  retryAfterMs: 250,
};

export const noBroker: ApiProblem = {
  error: 'not-found',
  message:
    'this node does not have the broker role (node.roles), so it stores no partitions; find a broker with ListBrokers, and call that broker',
};

export const healthCheckedServices = [
  clusterServiceName,
  groupServiceName,
  logServiceName,
  metadataServiceName,
  quorumServiceName,
  recordServiceName,
  securityServiceName,
  topicServiceName,
  transactionServiceName,
] as const;

export interface NodeServiceContext {
  readonly quorum: QuorumView;
  readonly metadata: MetadataClient;
  readonly topicsOnFirstUse: boolean | undefined;
  readonly log: LogServiceContext;
  readonly nodeId: NodeId;
  readonly leaders: LeaderClient;
  readonly nodes: NodeClient;
  readonly thresholds: EventThresholds | undefined;
  readonly watches: MetadataWatches;
  readonly health: HealthStatuses;
  readonly descriptorSet: () => Uint8Array;
  readonly describeNode: () => ServerInfo;
  readonly ofMachine: () => readonly HealthFinding[];
  readonly passwordHash: PasswordHash | undefined;
}

/** An observer forwards these methods to the leader of the quorum, or to another voter if the quorum has no leader. */
const methodsOfVoters = ['AddVoter', 'RemoveVoter', 'TransferLeadership', 'GetMetadataRecords'] as const;

function quorumServiceOf({ quorum, nodes, describeNode }: NodeServiceContext): Service {
  const service = quorumService(quorum);
  if (describeNode().roles.includes('quorum')) return service;
  const findVoter = () => {
    const known = quorum.describe();
    if (!known.ok) return known;
    const { voters, leaderId } = known.value;
    const voter = voters.find(({ voterId }) => voterId === leaderId) ?? voters[0];
    if (voter === undefined) return refused(clusterUnknown);
    return ok(nodes.channelTo({ api: voter.apiEndpoint, peer: voter.peerEndpoint }));
  };
  const relayed = relayMethod(findVoter, () => quorum.image());
  const methods = Object.fromEntries(methodsOfVoters.map((name) => [name, relayed]));
  return { ...service, methods: { ...service.methods, ...methods } };
}

export function nodeServices(context: NodeServiceContext, host: ServiceHost): ReadonlyMap<string, StreamAcceptor> {
  const options = { ...context, clock: host.clock, describeQuorum: () => context.quorum.describe() };
  const names = [healthServiceName, ...reflectionServiceNames, ...healthCheckedServices].sort();
  const services: readonly Service[] = [
    quorumServiceOf(context),
    metadataService(options),
    topicService(context.metadata, (request, topicId) => waitUntilServed(options, request, topicId)),
    logService(context.log),
    recordService(options),
    groupService(options),
    transactionService(options),
    clusterService({ ...options, findSilentNodes: silentNodesFinder(options), nodeMethods: nodeMethods(options) }),
    securityService(options),
    healthService(context.health),
    ...reflectionServices({ descriptorSet: context.descriptorSet, services: names }),
  ];
  const table = serviceTable(services, host);
  for (const method of table.keys())
    assert(methodAccess.has(method), 'each method must define the permission that clients need', { method });
  return table;
}
