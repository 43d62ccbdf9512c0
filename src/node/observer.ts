/**
 * Gives a node that is not a voter access to the quorum. The node finds the voters and follows their metadata log.
 */
import type { StreamAcceptor } from '../ports/stream.ts';
import { MetadataObserver } from '../quorum/observer.ts';
import { MetadataStateMachine } from '../quorum/metadata-state-machine.ts';
import { restrictToNodes } from '../quorum/peer-access.ts';
import { QuorumMonitor } from '../quorum/voter-discovery.ts';
import { metadataQuorumCodecs } from '../wire/internal/quorum.ts';
import type { NodeConfig, NodePorts } from './config.ts';
import type { NodeQuorum } from './node.ts';

interface ObserverStart {
  readonly ports: NodePorts;
  readonly config: NodeConfig;
  readonly peerMethods: ReadonlyMap<string, StreamAcceptor>;
  readonly onFatal: (fault: unknown) => void;
}

export async function startObserver({ ports, config, peerMethods, onFatal }: ObserverStart): Promise<NodeQuorum> {
  const eventLog = ports.eventLog.with({ component: 'quorum' });
  const listener = await ports.network.listen({
    endpoint: config.peerListen,
    isForNodes: true,
    methods: restrictToNodes(peerMethods),
  });
  const voters = config.voters.map(({ peerEndpoint }) => peerEndpoint);
  let observer: MetadataObserver | undefined;
  const monitor = new QuorumMonitor({
    ...ports,
    eventLog,
    voters,
    codec: metadataQuorumCodecs.service.description,
    onVoters: (endpoints) => observer?.updateVoters(endpoints),
  });
  monitor.start();
  const followed = monitor.waitUntilKnown().then((clusterId) => {
    eventLog.emit('info', 'this node follows the metadata of a cluster', { clusterId });
    observer = new MetadataObserver({
      ...ports,
      eventLog,
      clusterId,
      voters,
      machine: new MetadataStateMachine(metadataQuorumCodecs.log),
      codecs: metadataQuorumCodecs.service,
      follow: metadataQuorumCodecs.follow,
      onFatal,
    });
    observer.start();
    return { clusterId, quorum: observer, peerEndpoint: config.peerAdvertised ?? listener.endpoint };
  });
  return {
    get metadata() {
      return observer;
    },
    client: undefined,
    describe: () => monitor.description,
    brokerAccess: () => followed,
    async stop() {
      monitor.stop();
      observer?.stop();
      await listener.close(0);
    },
  };
}
