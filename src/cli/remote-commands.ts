/**
 * All commands that call a cluster, and the gRPC client that they use. If each command were imported separately, the
 * bundler would create dozens of small files, and the program would read them at every start.
 */
import { clientNetwork } from '../adapters/client-network.ts';
import { NodeClock } from '../adapters/clock.ts';
import { NodeRandom } from '../adapters/random.ts';
import type { CommandContext } from './cluster-client.ts';
import { createBackup, restoreBackup } from './cluster/backup.ts';
import { describeBroker, drainBroker, listBrokers, removeBroker, undrainBroker } from './cluster/brokers.ts';
import { clusterHealth, clusterInfo, listFeatures, setFeatureLevel } from './cluster/cluster.ts';
import { explainConfigs, setConfigs, showConfigs, unsetConfigs } from './cluster/configs.ts';
import { listLogDirs, setLogLevel } from './cluster/logs.ts';
import { addVoter, printQuorumStatus, removeVoter, transferLeadership } from './cluster/quorum.ts';
import { upgradeCluster } from './cluster/upgrade.ts';
import { deleteGroup, describeGroup, listGroups, printLag } from './group/groups.ts';
import { exportGroup, importGroup, resetGroup } from './group/reset.ts';
import type { CommonOptions } from './options.ts';
import { consume } from './record/consume.ts';
import { copyRecords } from './record/copy.ts';
import { produceRecords } from './record/produce.ts';
import { searchRecords } from './record/search.ts';
import { changeAcls, deleteUser, limitUser, listAcls, listLimits, listUsers, setPassword } from './security/access.ts';
import { findLocalCluster } from './server/local-cluster.ts';
import type { Terminal } from './terminal.ts';
import { benchConsume, benchLatency, benchProduce } from './tools/bench.ts';
import { runCheck } from './tools/check.ts';
import { runShell } from './tools/shell.ts';
import { balancePartitions } from './topic/balance.ts';
import { listMoves } from './topic/moves.ts';
import { electPartitionLeaders, listPartitions, movePartitions } from './topic/partitions.ts';
import { alterTopic } from './topic/alter.ts';
import { createTopic, deleteTopic, describeTopic, listTopics, fetchTopicNames } from './topic/topics.ts';
import { abortTransaction, describeTransaction, listTransactions } from './transaction/transactions.ts';

export async function realContext(terminal: Terminal, options: CommonOptions): Promise<CommandContext> {
  const network = clientNetwork(options.tls);
  const clock = new NodeClock();
  const startedAtMs = clock.monotonicMs();
  const found = await findLocalCluster(network, options);
  // The time spent in `findLocalCluster` counts towards the option --timeout.
  const timeoutMs = Math.max(1, Math.ceil(found.timeoutMs - (clock.monotonicMs() - startedAtMs)));
  return { terminal, options: { ...found, timeoutMs }, network, clock, random: new NodeRandom() };
}

/** The parameters of each function are a context, followed by the command-line arguments and options. */
export const remoteCommands = {
  abortTransaction,
  addVoter,
  alterTopic,
  balancePartitions,
  benchConsume,
  benchLatency,
  benchProduce,
  changeAcls,
  clusterHealth,
  clusterInfo,
  consume,
  copyRecords,
  createBackup,
  createTopic,
  deleteGroup,
  deleteTopic,
  deleteUser,
  describeBroker,
  describeGroup,
  describeTopic,
  describeTransaction,
  drainBroker,
  electPartitionLeaders,
  explainConfigs,
  exportGroup,
  importGroup,
  limitUser,
  listAcls,
  listBrokers,
  listFeatures,
  listGroups,
  listLimits,
  listLogDirs,
  listMoves,
  listPartitions,
  listTopics,
  listTransactions,
  listUsers,
  movePartitions,
  printLag,
  printQuorumStatus,
  produceRecords,
  removeBroker,
  removeVoter,
  resetGroup,
  restoreBackup,
  runCheck,
  runShell,
  searchRecords,
  setConfigs,
  setFeatureLevel,
  setLogLevel,
  setPassword,
  showConfigs,
  transferLeadership,
  undrainBroker,
  unsetConfigs,
  upgradeCluster,
} as const;

export type RemoteCommands = typeof remoteCommands;

/**
 * Returns the names of all topics. The list is empty if no cluster answers or if the search for a local cluster finds
 * several clusters.
 */
export async function topicNamesAt(terminal: Terminal, options: CommonOptions): Promise<readonly string[]> {
  return realContext(terminal, options).then(fetchTopicNames, () => []);
}
