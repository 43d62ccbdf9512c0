/**
 * Starts the voter from the node configuration.
 */
import { assert } from '../base/assert.ts';
import { voterId } from '../base/ids.ts';
import type { StreamAcceptor } from '../ports/stream.ts';
import { brokerSessionMsDefault } from '../quorum/controller-driver.ts';
import { startMetadataVoter } from '../quorum/metadata-voter.ts';
import { peerStreamLimitsDefault } from '../quorum/peers.ts';
import { snapshotLimitsDefault } from '../quorum/snapshots.ts';
import { defaultRaftLimits } from '../raft/options.ts';
import { metadataQuorumCodecs, raftQuorumCodecs } from '../wire/internal/quorum.ts';
import type { NodeConfig, StoragePorts } from './config.ts';
import type { NodeQuorum } from './node.ts';

export const voterFolder = 'quorum';

export interface VoterStart {
  readonly ports: StoragePorts;
  readonly config: NodeConfig;
  readonly apiEndpoint: string;
  readonly peerMethods: ReadonlyMap<string, StreamAcceptor>;
  /** Called after an error that the voter cannot handle. `onFatal` must end the process. */
  readonly onFatal: (fault: unknown) => void;
}
export async function startVoter(start: VoterStart): Promise<NodeQuorum> {
  const { ports, config, apiEndpoint, peerMethods, onFatal } = start;
  const { voter, metadata, stop } = await startMetadataVoter({
    ports: { ...ports, eventLog: ports.eventLog.with({ component: 'quorum' }) },
    config: {
      voterId: voterId(config.nodeId),
      folder: voterFolder,
      peerListen: config.peerListen,
      peerEndpoint:
        config.voters.find((other) => other.voterId === config.nodeId)?.peerEndpoint ?? config.peerAdvertised,
      apiEndpoint,
      voters: config.voters,
      raftLimits: { ...defaultRaftLimits, ...config.electionTiming },
      snapshotLimits: snapshotLimitsDefault,
      streamLimits: peerStreamLimitsDefault,
    },
    codecs: raftQuorumCodecs,
    metadataCodecs: metadataQuorumCodecs,
    sessionMs: brokerSessionMsDefault,
    peerMethods,
    onFatal,
  });
  return {
    get metadata() {
      return voter.records === undefined ? undefined : metadata;
    },
    client: voter,
    describe: () => voter.describe(),
    async brokerAccess() {
      await voter.waitUntilJoined();
      const { clusterId } = voter.describe();
      assert(clusterId !== undefined, 'a voter must know the cluster id after it has joined the cluster');
      return { clusterId, quorum: metadata, peerEndpoint: voter.peerEndpoint };
    },
    stop,
  };
}
