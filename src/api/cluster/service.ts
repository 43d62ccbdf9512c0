/**
 * odradek.v1.ClusterService: returns the state and the health of the cluster, and changes brokers, configs and
 * features. Clients can call any node.
 */
import type { Identity } from '../../base/identity.ts';
import type { BrokerId } from '../../base/ids.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import type { QuorumDescription } from '../../quorum/client.ts';
import {
  drainBrokerRequestCodec,
  drainBrokerResponseCodec,
  getBrokerResponseCodec,
  getBrokerRequestCodec,
  listBrokersResponseCodec,
  listBrokersRequestCodec,
  getClusterResponseCodec,
  getClusterRequestCodec,
  getHealthResponseCodec,
  getHealthRequestCodec,
  removeBrokerRequestCodec,
  removeBrokerResponseCodec,
  type HealthFinding,
} from '../../wire/api/cluster.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { findUnmovablePartitions } from '../../metadata/move-scheduler.ts';
import { checkAccess, clusterAccess, visibleTo } from '../server/access.ts';
import type { ApiProblem } from '../server/problems.ts';
import { configMethods } from './configs.ts';
import { electLeaders } from './elections.ts';
import { reassignmentMethods } from './reassignments.ts';
import { healthFindings, countAllPartitions } from './health-findings.ts';
import type { FindSilentNodes } from './silent-nodes.ts';
import { pageOfNumbers } from '../server/list-page.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { unknownBroker } from '../metadata/problems.ts';
import { updatePaths } from '../metadata/topic-service.ts';
import { notFounded } from '../quorum/problems.ts';
import type { Method, Service } from '../server/services.ts';
import { unaryMethod } from '../server/methods.ts';

export const clusterServiceName = 'odradek.v1.ClusterService';

interface ClusterServiceOptions {
  readonly metadata: MetadataClient;
  readonly describeQuorum: () => Result<QuorumDescription, ApiProblem>;
  readonly ofMachine: () => readonly HealthFinding[];
  readonly findSilentNodes: FindSilentNodes;
  /** Methods that must run on the node specified in the request (`node-methods.ts`). */
  readonly nodeMethods: Readonly<Record<string, Method>>;
}

export function clusterService(options: ClusterServiceOptions): Service {
  const { metadata, describeQuorum, ofMachine, findSilentNodes, nodeMethods } = options;
  return {
    name: clusterServiceName,
    methods: {
      GetCluster: unaryMethod(getClusterRequestCodec, getClusterResponseCodec, async (context, { consistency }) => {
        const image = await metadata.read(context, consistency);
        if (!image.ok) return image;
        const quorum = describeQuorum();
        if (!quorum.ok) return quorum;
        const { clusterId, leaderId, voters } = quorum.value;
        if (clusterId === undefined) return refused(notFounded);
        const { brokers, topics, partitionCount, revision } = image.value;
        const counts = countAllPartitions(image.value);
        return ok({
          clusterId,
          controllerId: leaderId,
          voterCount: voters.length,
          brokerCount: brokers.size,
          fencedBrokerCount: [...brokers.values()].filter(({ state }) => state === 'fenced').length,
          topicCount: topics.size,
          partitionCount,
          leaderlessPartitionCount: counts.leaderless,
          underReplicatedPartitionCount: counts.underReplicated,
          revision,
        });
      }),
      /** `GetHealth` needs no quorum. Without a quorum leader, the wait for `revisionMin` ends early. */
      GetHealth: unaryMethod(getHealthRequestCodec, getHealthResponseCodec, async (context, request) => {
        const { revisionMin, maxWaitMs = 0 } = request;
        const wait = { waitMs: maxWaitMs, endsEarly: () => !hasLeader(describeQuorum()) };
        if (revisionMin !== undefined) await metadata.waitForRevision(context, revisionMin, wait);
        const quorum = describeQuorum();
        if (!quorum.ok) return quorum;
        const found = metadata.find();
        if (!found.ok) return found;
        // The client may have lost its permission during the wait.
        const allowed = checkAccess(context, found.value.image, clusterAccess('describe'));
        if (!allowed.ok) return allowed;
        const image = withoutHiddenNames(context.identity, found.value.image);
        const silentNodes = await findSilentNodes(context, { quorum: quorum.value, image });
        const findings = healthFindings({ quorum: quorum.value, image, silentNodes, ofMachine: ofMachine() });
        return ok({ findings, silentNodeIds: [...silentNodes], revision: image.revision });
      }),
      ListBrokers: unaryMethod(listBrokersRequestCodec, listBrokersResponseCodec, async (context, request) => {
        const image = await metadata.read(context, request.consistency);
        if (!image.ok) return image;
        const page = pageOfNumbers(image.value.brokers, request.page);
        if (!page.ok) return page;
        return ok({
          brokers: page.value.rows,
          nextPageToken: page.value.nextPageToken,
          revision: image.value.revision,
        });
      }),
      GetBroker: unaryMethod(getBrokerRequestCodec, getBrokerResponseCodec, async (context, request) => {
        const image = await metadata.read(context, request.consistency);
        if (!image.ok) return image;
        const broker = image.value.brokers.get(request.brokerId);
        if (broker === undefined) return refused(unknownBroker(request.brokerId));
        return ok({ broker, revision: image.value.revision });
      }),
      ...brokerChangeMethods(metadata, describeQuorum),
      ElectLeaders: electLeaders(metadata),
      ...reassignmentMethods(metadata),
      ...configMethods(metadata),
      ...nodeMethods,
    },
  };
}

function hasLeader(quorum: Result<QuorumDescription, ApiProblem>): boolean {
  return quorum.ok && quorum.value.leaderId !== undefined;
}

/**
 * Replaces the name of a topic with its id if the client is not allowed to describe the topic. The function does not
 * remove such a topic. Otherwise, the cluster could appear healthy while this topic has a problem.
 */
function withoutHiddenNames(identity: Identity | undefined, image: MetadataImage): MetadataImage {
  const visible = visibleTo(identity, image);
  if (visible === image) return image;
  const topics = image.topics.edit();
  for (const topic of image.topics.values())
    if (!visible.topics.has(topic.topicId)) topics.set(topic.topicId, { ...topic, name: topic.topicId });
  return { ...visible, topics: topics.finish() };
}

function brokerChangeMethods(
  metadata: MetadataClient,
  describeQuorum: () => Result<QuorumDescription, ApiProblem>,
): Readonly<Record<string, Method>> {
  return {
    DrainBroker: unaryMethod(drainBrokerRequestCodec, drainBrokerResponseCodec, async (context, request) => {
      const made = await metadata.change(context, 'broker-changed', { ...request, paths: updatePaths });
      if (!made.ok) return made;
      const { revision } = made.value;
      const image = await metadata.read({ ...context, metadataRevision: revision }, 'local');
      if (!image.ok) return image;
      const { brokerId, isDraining } = request.command;
      const replicaCount = image.value.brokers.get(brokerId)?.replicaCount ?? 0;
      const unmovableReplicaCount = isDraining ? findUnmovablePartitions(image.value, brokerId).length : 0;
      return ok({ replicaCount, unmovableReplicaCount, revision });
    }),
    RemoveBroker: unaryMethod(removeBrokerRequestCodec, removeBrokerResponseCodec, async (context, request) => {
      const quorum = describeQuorum();
      if (!quorum.ok) return quorum;
      const { brokerId } = request.command;
      // Rejects the request if the node is also a voter: removing the broker would stop the whole process.
      if (quorum.value.voters.some(({ voterId }) => Number(voterId) === brokerId)) return refused(isVoter(brokerId));
      const made = await metadata.change(context, 'broker-changed', { ...request, paths: updatePaths });
      return made.ok ? ok({ revision: made.value.revision }) : made;
    }),
  };
}

function isVoter(brokerId: BrokerId): ApiProblem {
  return {
    error: 'invalid-request',
    message: `node ${brokerId} is also a voter; remove the voter first: odradek quorum remove ${brokerId}`,
    metadata: { broker_id: String(brokerId) },
  };
}
