/**
 * Finds the nodes of the cluster that do not respond. A client gets the same answer from every node.
 *
 * The leader of the quorum knows when each voter last responded, and marks dead brokers as fenced in the metadata.
 * Without a leader, the metadata does not show which brokers have stopped, so the called node calls all other nodes
 * itself.
 */
import type { NodeId } from '../../base/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { Clock } from '../../ports/clock.ts';
import type { QuorumDescription } from '../../quorum/client.ts';
import { getQuorumRequestCodec, quorumResponseCodec } from '../../wire/api/quorum.ts';
import { replyWaitMs } from '../server/call-timeout.ts';
import type { NodeClient, NodeEndpoints } from '../server/node-client.ts';
import type { RequestContext } from '../server/request-context.ts';

/**
 * A voter counts as stopped if the leader has not heard from it for this long. The time is ten heartbeat intervals,
 * because a busy machine can miss a few heartbeats.
 */
const lastContactMsMax = 3_000;
/**
 * Maximum time to wait for the response of a node. If the process of the node has stopped, its machine refuses the
 * connection immediately.
 */
const responseMsMax = 1_500;

const getQuorumMethod = {
  name: 'odradek.v1.QuorumService/GetQuorum',
  isWrite: false,
  request: getQuorumRequestCodec,
  reply: quorumResponseCodec,
};

interface SilentNodesOptions {
  readonly nodeId: NodeId;
  readonly nodes: Pick<NodeClient, 'call'>;
  readonly clock: Clock;
}

interface ClusterView {
  readonly quorum: QuorumDescription;
  readonly image: MetadataImage;
}

export type FindSilentNodes = (context: RequestContext, view: ClusterView) => Promise<ReadonlySet<NodeId>>;

export function silentNodesFinder({ nodeId: ownId, nodes, clock }: SilentNodesOptions): FindSilentNodes {
  const askQuorum = (context: RequestContext, endpoints: NodeEndpoints) => {
    const waitMs = Math.min(responseMsMax, replyWaitMs(context.deadlineAtMs, clock) / 2);
    return nodes.call(endpoints, getQuorumMethod, { context, request: undefined, waitMs });
  };
  return async (context, { quorum, image }) => {
    if (quorum.leaderId !== undefined && quorum.role === 'leader') return silentVoters(quorum);
    const endpointsOf = new Map<NodeId, NodeEndpoints>([
      ...quorum.voters.map(({ voterId, apiEndpoint: api, peerEndpoint: peer }) => [voterId, { api, peer }] as const),
      // If a voter is also a broker, its broker endpoints take precedence. They are current, because a broker registers
      // them at each start.
      ...[...image.brokers.values()].map(({ brokerId: id, endpoints }) => [id, endpoints] as const),
    ]);
    endpointsOf.delete(ownId);
    const leader = quorum.leaderId === undefined ? undefined : endpointsOf.get(quorum.leaderId);
    if (leader !== undefined) {
      const response = await askQuorum(context, leader);
      if (response.ok && response.value.role === 'leader') return silentVoters(response.value);
    }
    const silent = await Promise.all(
      [...endpointsOf].map(async ([id, endpoints]) => {
        const response = await askQuorum(context, endpoints);
        // Only the error `leader-not-available` means that the node did not respond. Every other error is a response
        // from that node.
        const hasResponded = response.ok
          ? response.value.clusterId === quorum.clusterId
          : response.problem.error !== 'leader-not-available';
        return hasResponded ? [] : [id];
      }),
    );
    return new Set(silent.flat());
  };
}

function silentVoters({ voters }: QuorumDescription): ReadonlySet<NodeId> {
  const silent = voters.filter(({ lastContactMs = 0 }) => lastContactMs > lastContactMsMax);
  return new Set(silent.map(({ voterId }) => voterId));
}
