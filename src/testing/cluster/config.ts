/**
 * Options of a test cluster, and the configuration of its nodes and machines.
 */
import type { NodeRole } from '../../base/identity.ts';
import { nodeId, voterId, type NodeId } from '../../base/ids.ts';
import type { NodeConfig } from '../../node/config.ts';
import {
  reliableDisk,
  reliableStore,
  type DiskLatency,
  type DiskSettings,
  type StoreSettings,
} from '../../simulation/storage/faults.ts';
import type { LinkConditions } from '../../simulation/network/links.ts';

export interface ClusterOptions {
  /** Number of brokers (default: 1). */
  readonly brokers?: number;
  /**
   * Number of voters. The default is 3 if the cluster has at least three brokers, and 1 otherwise. The first nodes of
   * the cluster are the voters.
   */
  readonly voters?: number;
  /** True if the cluster creates a missing topic when a client first uses the topic (default: true). */
  readonly topicsOnFirstUse?: boolean;
  /**
   * If true, each node also listens on a free local port, so that other programs on this machine can use the API.
   * `endpoints` contains these ports. With this option, the start of the cluster takes about a second.
   */
  readonly ports?: boolean;
  /**
   * If true, each broker listens for Kafka clients on a free port of this machine. `kafkaEndpoints` contains these
   * ports. With this option, the start of the cluster takes about a second.
   */
  readonly kafka?: boolean;
  /**
   * Racks of the nodes, in the order of the nodes. If the cluster has more nodes than racks, the list starts again from
   * the first rack.
   */
  readonly racks?: readonly string[];
  /**
   * After the last request of a client, an open cluster keeps the process running for this many milliseconds (default:
   * 35,000). This limit lets a test runner end even if a failed test has not closed its cluster. A cluster with `ports`
   * or `kafka` keeps the process running until it is closed.
   */
  readonly keepAliveMs?: number;
  /** Seed for random choices, such as the first leader among the voters (default: a new seed for each cluster). */
  readonly seed?: number;
}

const nodesMax = 9;
const apiPort = 7091;
const peerPort = 7191;
const kafkaPort = 9092;

export const nodeName = (id: number): string => `node-${id}`;

export function configsOf(options: ClusterOptions): readonly NodeConfig[] {
  const { brokers = 1, voters, racks = [], topicsOnFirstUse = true, kafka = false } = options;
  const votersCount = voters ?? (brokers < 3 ? 1 : 3);
  for (const [name, count] of Object.entries({ brokers, voters: votersCount }))
    if (!Number.isInteger(count) || count < 1 || count > nodesMax)
      throw new RangeError(`startCluster: ${name} is ${count}, but must be a whole number from 1 to ${nodesMax}`);
  const founders = Array.from({ length: votersCount }, (_, at) => ({
    voterId: voterId(at + 1),
    peerEndpoint: `${nodeName(at + 1)}:${peerPort}`,
  }));
  return Array.from({ length: Math.max(brokers, votersCount) }, (_, at) => {
    const id = at + 1;
    const roles: NodeRole[] = [];
    if (id <= votersCount) roles.push('quorum');
    if (id <= brokers) roles.push('broker');
    const rack = racks[at % racks.length];
    const kafkaListen = kafka && id <= brokers ? `${nodeName(id)}:${kafkaPort}` : undefined;
    const own = { rack, roles, voters: votersCount === 1 && id === 1 ? [] : founders, kafkaListen };
    return { ...configOf(nodeId(id), topicsOnFirstUse), ...own };
  });
}

function configOf(id: NodeId, topicsOnFirstUse: boolean): Omit<NodeConfig, 'rack' | 'roles' | 'voters'> {
  return {
    nodeId: id,
    version: 'test',
    apiListen: `${nodeName(id)}:${apiPort}`,
    peerListen: `${nodeName(id)}:${peerPort}`,
    httpListen: undefined,
    metricsByPartition: false,
    diskReserveBytes: 0,
    apiAdvertised: undefined,
    peerAdvertised: undefined,
    electionTiming: { heartbeatMs: 100, electionTimeoutMsMin: 300, electionTimeoutMsMax: 600 },
    catchUpBytesPerSecond: Number.MAX_SAFE_INTEGER,
    maintenanceRates: {
      // The brokers do not search for damaged records, because a simulated disk in a test cluster is never damaged.
      scrub: { bytesPerSecond: 0, roundMs: 3_600_000 },
      compaction: { bytesPerSecond: 64 * 1024 * 1024, keyBytesMax: 1024 * 1024, checkIntervalMs: 1_000 },
    },
    topicsOnFirstUse,
    messageBytesMax: 8 * 1024 * 1024,
    connectionsMax: 4096,
    memory: { connectionBytesMax: 64 * 1024 * 1024, listenerBytesMax: 512 * 1024 * 1024 },
    callsOpenMax: 16_384,
    stopGraceMs: 0,
    // Without this option, a node without TLS can listen only on loopback addresses. The address of a simulated machine
    // is not a loopback address. The option is safe here, because only this process can connect to these machines.
    insecureNetworkAllowed: true,
  };
}

/** Response time of the simulated disks and connections. The value is not 0, so that virtual time advances. */
const atOnceMs = 1 / 1024;
const atOnce: DiskLatency = { msMin: atOnceMs, msMean: 0 };

export const instantDisk: DiskSettings = {
  ...reliableDisk,
  latency: { read: atOnce, write: atOnce, sync: atOnce, folder: atOnce },
};
export const instantStore: StoreSettings = { ...reliableStore, latency: { read: atOnce, write: atOnce, sync: atOnce } };
export const instantLinks: LinkConditions = {
  delayMsMin: atOnceMs,
  delayMsMean: 0,
  heavyTailChance: 0,
  heavyTailFactor: 1,
};
