/**
 * Admin calls for the cluster as a whole: its health, brokers, configs, features and quorum.
 */
import { withLibraryNames } from '../../base/caller-names.ts';
import { parseDirectoryId, parseNodeId, parseVoterId, type DirectoryId, type VoterId } from '../../base/ids.ts';
import type { EventComponent, EventLevel } from '../../ports/event-log.ts';
import * as clusterApi from '../../wire/api/cluster.ts';
import * as configsApi from '../../wire/api/configs.ts';
import * as nodeApi from '../../wire/api/node-admin.ts';
import * as quorumApi from '../../wire/api/quorum.ts';
import type { ConsistencyName } from '../../wire/request-fields.ts';
import type { ClusterCalls } from '../cluster-calls.ts';
import type { CallOptions } from '../deadline.ts';
import {
  change,
  changeOnce,
  checkArgument,
  checkBrokerId,
  configChanges,
  current,
  list,
  read,
  type ChangeOptions,
  type ConfigsToSet,
} from './calls.ts';
import { groupIdOf } from './groups.ts';

type BrokerDetails = clusterApi.GetBrokerResponse['broker'];

/**
 * The resource that a config belongs to: a topic, a broker, a consumer group, or the cluster. The configs of the
 * cluster are the defaults for all topics, brokers and groups.
 */
export type ConfigOwner =
  | 'cluster'
  | { readonly topic: string }
  | { readonly broker: number }
  | { readonly group: string };

/** The node that `addVoter` adds to the quorum. */
export interface VoterToAdd {
  readonly id: number;
  /** Id of the node's storage directory: 32 hex digits. */
  readonly directoryId: string;
  readonly peerEndpoint: string;
  readonly apiEndpoint: string;
}

const service = 'odradek.v1.ClusterService';
const quorumService = 'odradek.v1.QuorumService';

export class AdminCluster {
  readonly #caller: ClusterCalls;

  constructor(caller: ClusterCalls) {
    this.#caller = caller;
  }

  /** Returns the id of the cluster, and how many nodes, topics and partitions the cluster has. */
  get(options: CallOptions = {}): Promise<clusterApi.GetClusterResponse> {
    const codecs = [clusterApi.getClusterRequestCodec, clusterApi.getClusterResponseCodec] as const;
    const call = { method: `${service}/GetCluster`, request: current, codecs, purpose: 'read the cluster' };
    return read(this.#caller, call, options);
  }

  /** Returns the problems of the cluster, with a remedy for each problem. The most severe problem comes first. */
  async health(options: CallOptions = {}): Promise<readonly clusterApi.HealthFinding[]> {
    const { findings } = await this.healthReport(options);
    return findings.map((finding) => ({ ...finding, remedy: withLibraryNames(finding.remedy) }));
  }

  /** Returns the same findings as `health`, together with the metadata revision that they are based on. */
  healthReport(options: CallOptions = {}): Promise<clusterApi.GetHealthResponse> {
    const codecs = [clusterApi.getHealthRequestCodec, clusterApi.getHealthResponseCodec] as const;
    const purpose = 'read the health of the cluster';
    return read(this.#caller, { method: `${service}/GetHealth`, request: {}, codecs, purpose }, options);
  }

  /**
   * Returns all brokers in the order of their ids. With the consistency `local`, the node that receives the call
   * answers from its own copy of the metadata, which can be outdated. With `local`, the call succeeds even if the
   * quorum has no leader.
   */
  brokers({
    consistency = 'linearizable',
    ...options
  }: CallOptions & { readonly consistency?: ConsistencyName } = {}): AsyncIterableIterator<BrokerDetails> {
    const codecs = [clusterApi.listBrokersRequestCodec, clusterApi.listBrokersResponseCodec] as const;
    const rows = ({ brokers }: clusterApi.ListBrokersResponse): readonly BrokerDetails[] => brokers;
    const call = {
      method: `${service}/ListBrokers`,
      request: { consistency },
      codecs,
      purpose: 'list the brokers',
      rows,
    };
    return list(this.#caller, call, options);
  }

  async broker(id: number, options: CallOptions = {}): Promise<BrokerDetails> {
    const request = { brokerId: checkBrokerId(id), ...current };
    const codecs = [clusterApi.getBrokerRequestCodec, clusterApi.getBrokerResponseCodec] as const;
    const call = { method: `${service}/GetBroker`, request, codecs, purpose: `read broker ${id}` };
    return (await read(this.#caller, call, options)).broker;
  }

  /**
   * Moves all replicas from a broker to other brokers. The cluster also stops assigning new replicas to the broker. The
   * option `cancel` stops an earlier drain: the broker keeps its remaining replicas, and can get new ones.
   */
  async drainBroker(
    id: number,
    { cancel = false, validateOnly = false, ...options }: ChangeOptions & { readonly cancel?: boolean } = {},
  ): Promise<clusterApi.DrainBrokerResponse> {
    const brokerId = checkBrokerId(id);
    const command = { type: 'set-broker-draining', brokerId, isDraining: !cancel, validateOnly } as const;
    const codecs = [clusterApi.drainBrokerRequestCodec, clusterApi.drainBrokerResponseCodec] as const;
    const call = { method: `${service}/DrainBroker`, request: { command }, codecs, purpose: `drain broker ${id}` };
    return change(this.#caller, call, options);
  }

  /**
   * Removes a broker from the cluster. The broker must not host any replicas. If the broker is running, its process
   * stops.
   */
  async removeBroker(
    id: number,
    { ifExists = false, validateOnly = false, ...options }: ChangeOptions & { readonly ifExists?: boolean } = {},
  ): Promise<configsApi.RevisionResponse> {
    const command = { type: 'remove-broker', brokerId: checkBrokerId(id), ifExists, validateOnly } as const;
    const codecs = [clusterApi.removeBrokerRequestCodec, clusterApi.removeBrokerResponseCodec] as const;
    const call = { method: `${service}/RemoveBroker`, request: { command }, codecs, purpose: `remove broker ${id}` };
    return change(this.#caller, call, options);
  }

  /** Returns the sizes of partition logs. By default, the result contains the logs of all topics on all brokers. */
  async logDirs({
    broker,
    topic = '',
    ...options
  }: CallOptions & { readonly broker?: number | undefined; readonly topic?: string } = {}): Promise<
    readonly nodeApi.BrokerLogDirs[]
  > {
    const request = { brokerId: broker === undefined ? undefined : checkBrokerId(broker), topic, omitLogs: false };
    const codecs = [nodeApi.logDirsRequestCodec, nodeApi.logDirsResponseCodec] as const;
    const purpose = 'read the log directories';
    return read(this.#caller, { method: `${service}/DescribeLogDirs`, request, codecs, purpose }, options);
  }

  /** Sets the log level of a node until the node restarts. By default, the level applies to all components. */
  async setLogLevel(
    node: number,
    level: EventLevel,
    { component, ...options }: CallOptions & { readonly component?: EventComponent | undefined } = {},
  ): Promise<void> {
    const nodeId = checkArgument(node, 'a node id; use a whole number of at least 1', parseNodeId);
    const codecs = [nodeApi.logLevelRequestCodec, nodeApi.logLevelResponseCodec] as const;
    const method = `${service}/SetLogLevel`;
    const purpose = `set the log level of node ${node}`;
    const call = { method, request: { nodeId, level, component }, codecs, purpose, effect: 'repeatable' } as const;
    await this.#caller.call(call, options);
  }

  /**
   * Returns configs with their values, sources and descriptions. With `names`, the method returns only the configs with
   * these names.
   */
  async configs(
    owner: ConfigOwner,
    { names = [], ...options }: CallOptions & { readonly names?: readonly string[] } = {},
  ): Promise<readonly configsApi.ConfigEntry[]> {
    const request = { resource: resourceOf(owner), names, ...current };
    const codecs = [configsApi.getConfigsRequestCodec, configsApi.getConfigsResponseCodec] as const;
    const call = { method: `${service}/GetConfigs`, request, codecs, purpose: 'read the configs' };
    return (await read(this.#caller, call, options)).configs;
  }

  /** Returns the definitions of all configs: types, limits, default values and descriptions. */
  configDefinitions(options: CallOptions = {}): AsyncIterableIterator<configsApi.ShownConfigDefinition> {
    const codecs = [
      configsApi.listConfigDefinitionsRequestCodec,
      configsApi.listConfigDefinitionsResponseCodec,
    ] as const;
    const rows = ({ definitions }: configsApi.ListConfigDefinitionsResponse) => definitions;
    const request = { scope: undefined };
    const purpose = 'list the config definitions';
    return list(this.#caller, { method: `${service}/ListConfigDefinitions`, request, codecs, purpose, rows }, options);
  }

  /** Changes configs. The value null removes a config, so that the default value applies again. */
  async setConfigs(
    owner: ConfigOwner,
    configs: ConfigsToSet,
    { validateOnly = false, ...options }: ChangeOptions = {},
  ): Promise<configsApi.RevisionResponse> {
    const request = { resource: resourceOf(owner), configs: configChanges(configs), validateOnly };
    const codecs = [configsApi.updateConfigsRequestCodec, configsApi.updateConfigsResponseCodec] as const;
    const call = { method: `${service}/UpdateConfigs`, request, codecs, purpose: 'change the configs' };
    return change(this.#caller, call, options);
  }

  features(options: CallOptions = {}): AsyncIterableIterator<configsApi.ShownFeature> {
    const codecs = [configsApi.listFeaturesRequestCodec, configsApi.listFeaturesResponseCodec] as const;
    const rows = ({ features }: configsApi.ListFeaturesResponse): readonly configsApi.ShownFeature[] => features;
    const call = { method: `${service}/ListFeatures`, request: current, codecs, purpose: 'list the features', rows };
    return list(this.#caller, call, options);
  }

  /** Sets the level of a feature. The call lowers a level only if `allowDowngrade` is true. */
  setFeatureLevel(
    name: string,
    level: number,
    {
      allowDowngrade = false,
      validateOnly = false,
      ...options
    }: ChangeOptions & { readonly allowDowngrade?: boolean } = {},
  ): Promise<configsApi.RevisionResponse> {
    const request = { updates: [{ name, level, allowDowngrade }], validateOnly };
    const codecs = [configsApi.updateFeaturesRequestCodec, configsApi.updateFeaturesResponseCodec] as const;
    const purpose = `set the level of the feature ${name}`;
    return change(this.#caller, { method: `${service}/UpdateFeatures`, request, codecs, purpose }, options);
  }

  /** Returns the voters of the metadata quorum, the quorum leader, and the log end offset of each voter. */
  quorum(options: CallOptions = {}): Promise<quorumApi.GetQuorumResponse> {
    const codecs = [quorumApi.getQuorumRequestCodec, quorumApi.quorumResponseCodec] as const;
    const call = { method: `${quorumService}/GetQuorum`, request: undefined, codecs, purpose: 'read the quorum' };
    return read(this.#caller, call, options);
  }

  /** Adds a running node to the voters of the metadata quorum. */
  async addVoter(
    { id, directoryId, ...endpoints }: VoterToAdd,
    { validateOnly = false, ...options }: ChangeOptions = {},
  ): Promise<quorumApi.VoterChangeResponse> {
    const voter = { voterId: checkVoterId(id), directoryId: checkDirectoryId(directoryId), ...endpoints };
    const request = { change: { type: 'add', voter }, validateOnly } as const;
    const codecs = [quorumApi.addVoterRequestCodec, quorumApi.addVoterResponseCodec] as const;
    const call = { method: `${quorumService}/AddVoter`, request, codecs, purpose: `add voter ${id}` };
    return changeOnce(this.#caller, call, options);
  }

  async removeVoter(
    { id, directoryId }: Pick<VoterToAdd, 'id' | 'directoryId'>,
    { validateOnly = false, ...options }: ChangeOptions = {},
  ): Promise<quorumApi.VoterChangeResponse> {
    const voter = { voterId: checkVoterId(id), directoryId: checkDirectoryId(directoryId) };
    const request = { change: { type: 'remove', ...voter }, validateOnly } as const;
    const codecs = [quorumApi.removeVoterRequestCodec, quorumApi.removeVoterResponseCodec] as const;
    const call = { method: `${quorumService}/RemoveVoter`, request, codecs, purpose: `remove voter ${id}` };
    return changeOnce(this.#caller, call, options);
  }

  /** Transfers the leadership of the quorum to another voter. By default, the most up-to-date voter is chosen. */
  async transferLeadership(to?: number, options: CallOptions = {}): Promise<void> {
    const request = { target: to === undefined ? undefined : checkVoterId(to) };
    const codecs = [quorumApi.transferLeadershipRequestCodec, quorumApi.transferLeadershipResponseCodec] as const;
    const method = `${quorumService}/TransferLeadership`;
    await changeOnce(this.#caller, { method, request, codecs, purpose: 'transfer the leadership' }, options);
  }
}

function checkVoterId(id: number): VoterId {
  return checkArgument(id, 'a voter id; use a whole number of at least 1', parseVoterId);
}

function checkDirectoryId(id: string): DirectoryId {
  return checkArgument(id, 'a directory id; use 32 hex digits', parseDirectoryId);
}

export function resourceOf(owner: ConfigOwner): configsApi.NamedResource {
  if (owner === 'cluster') return { scope: 'cluster' };
  if ('group' in owner) return { scope: 'group', groupId: groupIdOf(owner.group) };
  return 'topic' in owner
    ? { scope: 'topic', name: owner.topic }
    : { scope: 'broker', brokerId: checkBrokerId(owner.broker) };
}
