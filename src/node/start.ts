/**
 * Starts a node with the parts that its configuration requires: a voter or an observer, and a broker.
 */
import type { NodeRole } from '../base/identity.ts';
import type { NodeConfig, StoragePorts } from './config.ts';
import { brokerFolder, startBroker } from './broker.ts';
import { startNode, type NodeStart, type RunningNode } from './node.ts';
import { startObserver } from './observer.ts';
import { startVoter, voterFolder } from './voter.ts';

interface WholeNodeStart extends Pick<NodeStart, 'descriptorSet' | 'thresholds' | 'onFatal' | 'acceptKafka'> {
  readonly ports: StoragePorts;
  readonly config: NodeConfig;
  /** Called after the API listener has opened and before the quorum starts. */
  readonly whenListening?: () => Promise<void>;
}

/**
 * Returns the roles with which the node was last started. `names` are the names of the files and folders in the data
 * folder. If the data folder is new, the function returns both roles.
 */
export function rolesOfData(names: readonly string[]): readonly NodeRole[] {
  const roles: NodeRole[] = [];
  if (names.includes(voterFolder)) roles.push('quorum');
  if (names.includes(brokerFolder)) roles.push('broker');
  return roles.length > 0 ? roles : ['quorum', 'broker'];
}

export function startWholeNode(start: WholeNodeStart): Promise<RunningNode> {
  const { ports, config, onFatal, whenListening } = start;
  return startNode({
    ...start,
    async startQuorum(apiEndpoint, peerMethods) {
      await whenListening?.();
      // At the next start, `rolesOfData` detects the broker role from this folder.
      if (config.roles.includes('broker')) await ports.disk.makeFolder(brokerFolder);
      return config.roles.includes('quorum')
        ? startVoter({ ports, config, apiEndpoint, peerMethods, onFatal })
        : startObserver({ ports, config, peerMethods, onFatal });
    },
    startBroker: (context) => startBroker({ ports, config, onFatal, ...context }),
  });
}
