/**
 * Messages of `odradek.v1.ClusterService` about brokers, the state of the cluster, and its health.
 */
import {
  parseBrokerId,
  parseClusterId,
  parseDirectoryId,
  parseIncarnationId,
  parseNodeId,
  parseVoterId,
  type BrokerId,
  type ClusterId,
  type NodeId,
  type VoterId,
} from '../../base/ids.ts';
import { parseBrokerEpoch, parseLogIndex, type LogIndex } from '../../base/positions.ts';
import type { RemoveBroker, SetBrokerDraining } from '../../metadata/commands.ts';
import type { BrokerImage, BrokerState } from '../../metadata/image.ts';
import type { Codec } from '../../ports/codec.ts';
import { messageCodec, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import {
  consistencyFromWire,
  consistencyToWire,
  count,
  enumNames,
  listRequestCodec,
  optionalFrom,
  requestIdFromWire,
  revisionFrom,
  type ConsistencyName,
} from '../request-fields.ts';

const wire = odradek.v1;

export interface ListBrokersResponse {
  readonly brokers: readonly BrokerImage[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export interface GetBrokerRequest {
  readonly brokerId: BrokerId;
  readonly consistency: ConsistencyName;
}

export interface GetBrokerResponse {
  readonly broker: BrokerImage;
  readonly revision: LogIndex;
}

const states = enumNames<BrokerState>({
  active: wire.BrokerState.BROKER_STATE_ACTIVE,
  fenced: wire.BrokerState.BROKER_STATE_FENCED,
  'shutting-down': wire.BrokerState.BROKER_STATE_SHUTTING_DOWN,
});

export const listBrokersRequestCodec = listRequestCodec(wire.ListBrokersRequest);

export const listBrokersResponseCodec: Codec<ListBrokersResponse> = messageCodec(
  wire.ListBrokersResponse,
  ({ brokers, nextPageToken, revision }) => ({
    brokers: brokers.map(brokerToWire),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    brokers: message.brokers.map(brokerFromWire),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

export const getBrokerRequestCodec: Codec<GetBrokerRequest> = messageCodec(
  wire.GetBrokerRequest,
  ({ brokerId, consistency }) => ({ brokerId, consistency: consistencyToWire(consistency) }),
  (message) => ({
    brokerId: valueOrFail('broker_id', parseBrokerId(message.brokerId)),
    consistency: consistencyFromWire(message.consistency),
  }),
);

export const getBrokerResponseCodec: Codec<GetBrokerResponse> = messageCodec(
  wire.GetBrokerResponse,
  ({ broker, revision }) => ({ broker: brokerToWire(broker), metadataRevision: revision }),
  (message) => ({ broker: brokerFromWire(message.broker ?? {}), revision: revisionFrom(message) }),
);

function brokerToWire(broker: BrokerImage): odradek.v1.Broker.$Properties {
  return {
    brokerId: broker.brokerId,
    state: states.toWire(broker.state),
    brokerEpoch: broker.brokerEpoch,
    incarnationId: broker.incarnation,
    rack: broker.rack ?? '',
    apiEndpoint: broker.endpoints.api,
    peerEndpoint: broker.endpoints.peer,
    kafkaEndpoint: broker.endpoints.kafka ?? '',
    directoryIds: [...broker.directories],
    leaderCount: broker.leaderCount,
    replicaCount: broker.replicaCount,
    features: broker.features.map((feature) => ({ ...feature })),
    isDraining: broker.isDraining,
  };
}

function brokerFromWire(message: odradek.v1.Broker.$Properties): BrokerImage {
  return {
    brokerId: valueOrFail('broker.broker_id', parseBrokerId(message.brokerId)),
    state: states.fromWire('broker.state', message.state),
    brokerEpoch: valueOrFail('broker.broker_epoch', parseBrokerEpoch(message.brokerEpoch ?? 0)),
    incarnation: valueOrFail('broker.incarnation_id', parseIncarnationId(message.incarnationId ?? '')),
    rack: message.rack ? message.rack : undefined,
    endpoints: {
      api: message.apiEndpoint ?? '',
      peer: message.peerEndpoint ?? '',
      kafka: message.kafkaEndpoint ? message.kafkaEndpoint : undefined,
    },
    directories: (message.directoryIds ?? []).map((id) => valueOrFail('broker.directory_ids', parseDirectoryId(id))),
    isDraining: message.isDraining ?? false,
    leaderCount: count('broker.leader_count', message.leaderCount),
    replicaCount: count('broker.replica_count', message.replicaCount),
    features: (message.features ?? []).map((feature) => ({
      name: feature.name ?? '',
      levelMin: count('broker.features.level_min', feature.levelMin),
      levelMax: count('broker.features.level_max', feature.levelMax),
    })),
  };
}

export interface DrainBrokerRequest {
  readonly command: SetBrokerDraining;
  readonly requestId: string | undefined;
}

export interface DrainBrokerResponse {
  readonly replicaCount: number;
  /** Number of replicas that must stay on the drained broker, because no other broker can take them. */
  readonly unmovableReplicaCount: number;
  readonly revision: LogIndex;
}

export interface RemoveBrokerRequest {
  readonly command: RemoveBroker;
  readonly requestId: string | undefined;
}

export const drainBrokerRequestCodec: Codec<DrainBrokerRequest> = messageCodec(
  wire.DrainBrokerRequest,
  ({ command: { brokerId, isDraining, validateOnly }, requestId }) => {
    return { brokerId, cancel: !isDraining, validateOnly, requestId: requestId ?? '' };
  },
  (message) => ({
    command: {
      type: 'set-broker-draining',
      brokerId: valueOrFail('broker_id', parseBrokerId(message.brokerId)),
      isDraining: !message.cancel,
      validateOnly: message.validateOnly,
    },
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const drainBrokerResponseCodec: Codec<DrainBrokerResponse> = messageCodec(
  wire.DrainBrokerResponse,
  ({ replicaCount, unmovableReplicaCount, revision }) => {
    return { replicaCount, unmovableReplicaCount, metadataRevision: revision };
  },
  (message) => ({
    replicaCount: count('replica_count', message.replicaCount),
    unmovableReplicaCount: count('unmovable_replica_count', message.unmovableReplicaCount),
    revision: revisionFrom(message),
  }),
);

export const removeBrokerRequestCodec: Codec<RemoveBrokerRequest> = messageCodec(
  wire.RemoveBrokerRequest,
  ({ command: { brokerId, ifExists, validateOnly }, requestId }) => {
    return { brokerId, ifExists, validateOnly, requestId: requestId ?? '' };
  },
  (message) => ({
    command: {
      type: 'remove-broker',
      brokerId: valueOrFail('broker_id', parseBrokerId(message.brokerId)),
      ifExists: message.ifExists,
      validateOnly: message.validateOnly,
    },
    requestId: requestIdFromWire(message.requestId),
  }),
);

export const removeBrokerResponseCodec: Codec<{ readonly revision: LogIndex }> = messageCodec(
  wire.RemoveBrokerResponse,
  ({ revision }) => ({ metadataRevision: revision }),
  (message) => ({ revision: revisionFrom(message) }),
);

export interface GetClusterRequest {
  readonly consistency: ConsistencyName;
}

export interface ClusterCounts {
  readonly voterCount: number;
  readonly brokerCount: number;
  readonly fencedBrokerCount: number;
  readonly topicCount: number;
  readonly partitionCount: number;
  readonly leaderlessPartitionCount: number;
  readonly underReplicatedPartitionCount: number;
}

export interface GetClusterResponse extends ClusterCounts {
  readonly clusterId: ClusterId;
  readonly controllerId: VoterId | undefined;
  readonly revision: LogIndex;
}

/** The severities, from the lowest to the highest. */
export type HealthSeverityName = 'notice' | 'warning' | 'critical';

export interface HealthFinding {
  /** Code of the finding, such as `BROKER_FENCED`. A code never changes, so programs can depend on it. */
  readonly code: string;
  readonly severity: HealthSeverityName;
  readonly summary: string;
  readonly remedy: string;
  /** If a finding affects many objects, the list contains only some of their names. */
  readonly subjects: readonly string[];
  readonly subjectCount: number;
}

export interface GetHealthRequest {
  /**
   * The node's copy of the cluster metadata must have at least this revision. If the copy is older, the node waits up
   * to `maxWaitMs` before it responds.
   */
  readonly revisionMin?: LogIndex;
  readonly maxWaitMs?: number;
}

export interface GetHealthResponse {
  /** The list begins with the most severe finding. */
  readonly findings: readonly HealthFinding[];
  /** Voters and brokers that do not respond. */
  readonly silentNodeIds: readonly NodeId[];
  readonly revision: LogIndex;
}

const severities = enumNames<HealthSeverityName>({
  notice: wire.HealthSeverity.HEALTH_SEVERITY_NOTICE,
  warning: wire.HealthSeverity.HEALTH_SEVERITY_WARNING,
  critical: wire.HealthSeverity.HEALTH_SEVERITY_CRITICAL,
});

export const getClusterRequestCodec: Codec<GetClusterRequest> = messageCodec(
  wire.GetClusterRequest,
  ({ consistency }) => ({ consistency: consistencyToWire(consistency) }),
  (message) => ({ consistency: consistencyFromWire(message.consistency) }),
);

export const getClusterResponseCodec: Codec<GetClusterResponse> = messageCodec(
  wire.GetClusterResponse,
  ({ revision, controllerId, ...cluster }) => ({
    ...cluster,
    controllerId: controllerId ?? null,
    metadataRevision: revision,
  }),
  (message) => ({
    clusterId: valueOrFail('cluster_id', parseClusterId(message.clusterId)),
    controllerId: optionalFrom(message.controllerId, (id) => valueOrFail('controller_id', parseVoterId(id))),
    voterCount: count('voter_count', message.voterCount),
    brokerCount: count('broker_count', message.brokerCount),
    fencedBrokerCount: count('fenced_broker_count', message.fencedBrokerCount),
    topicCount: count('topic_count', message.topicCount),
    partitionCount: count('partition_count', message.partitionCount),
    leaderlessPartitionCount: count('leaderless_partition_count', message.leaderlessPartitionCount),
    underReplicatedPartitionCount: count('under_replicated_partition_count', message.underReplicatedPartitionCount),
    revision: revisionFrom(message),
  }),
);

export const getHealthRequestCodec: Codec<GetHealthRequest> = messageCodec(
  wire.GetHealthRequest,
  ({ revisionMin = 0, maxWaitMs = 0 }) => ({ revisionMin, maxWaitMs }),
  ({ revisionMin, maxWaitMs }) => ({
    revisionMin: valueOrFail('revision_min', parseLogIndex(revisionMin)),
    maxWaitMs: count('max_wait_ms', maxWaitMs),
  }),
);

export const getHealthResponseCodec: Codec<GetHealthResponse> = messageCodec(
  wire.GetHealthResponse,
  ({ findings, silentNodeIds, revision }) => ({
    severity: findings[0] === undefined ? 0 : severities.toWire(findings[0].severity),
    findings: findings.map(findingToWire),
    metadataRevision: revision,
    silentNodeIds: [...silentNodeIds],
  }),
  (message) => ({
    findings: message.findings.map(findingFromWire),
    silentNodeIds: message.silentNodeIds.map((id) => valueOrFail('silent_node_ids', parseNodeId(id))),
    revision: revisionFrom(message),
  }),
);

function findingToWire(finding: HealthFinding): odradek.v1.HealthFinding.$Properties {
  return { ...finding, severity: severities.toWire(finding.severity), subjects: [...finding.subjects] };
}

function findingFromWire(message: odradek.v1.HealthFinding.$Properties): HealthFinding {
  return {
    code: message.code ?? '',
    severity: severities.fromWire('findings.severity', message.severity),
    summary: message.summary ?? '',
    remedy: message.remedy ?? '',
    subjects: message.subjects ?? [],
    subjectCount: count('findings.subject_count', message.subjectCount),
  };
}
