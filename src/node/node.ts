/**
 * Starts the parts of a node in order, and stops the parts in the opposite order. The API listener starts first. If
 * another program uses the API port, startup therefore fails before the node writes any data.
 */
import { countAllPartitions, machineFindings } from '../api/cluster/health-findings.ts';
import { LeaderClient } from '../api/log/leader-client.ts';
import type { LocalBroker, LogServiceContext } from '../api/log/requests.ts';
import { UserQuotas } from '../api/log/quotas.ts';
import { LogMetrics } from '../api/log/traffic.ts';
import { MetadataClient } from '../api/metadata/client.ts';
import { MetadataWatches } from '../api/metadata/watch.ts';
import { Logins } from '../api/security/logins.ts';
import { Passwords } from '../api/security/passwords.ts';
import { clusterAccess, isAllowed } from '../api/server/access.ts';
import { remainingWaitMs } from '../api/server/call-timeout.ts';
import { AuditLog } from '../api/server/audit.ts';
import { ReadLimiter } from '../api/server/read-limiter.ts';
import { HealthStatuses } from '../api/server/health.ts';
import { NodeClient } from '../api/server/node-client.ts';
import { OpenStreams } from '../api/server/open-streams.ts';
import { statusOfProblem, type ApiProblem } from '../api/server/problems.ts';
import { accessHooks, CallMetrics } from '../api/server/services.ts';
import { assert, FaultError } from '../base/assert.ts';
import { formatEndpoint, hostAndPort } from '../base/endpoint.ts';
import type { Identity } from '../base/identity.ts';
import { brokerId, type ClusterId } from '../base/ids.ts';
import type { MetricsPage } from '../base/metrics.ts';
import { PeerMemoryBudget } from '../base/peer-budget.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { statusOf } from '../base/status.ts';
import type { BrokerQuorum } from '../broker/metadata.ts';
import { readBatchesMethod, replicateMethod } from '../broker/replication/protocol.ts';
import { checkTransactionMethod, applyOutcomeMethod } from '../broker/transaction/peers.ts';
import { delay } from '../ports/clock.ts';
import type { EventThresholds } from '../ports/event-log.ts';
import type { acceptKafka as acceptKafkaClients } from '../kafka/connection.ts';
import { refuseStream, type Listener, type StreamAcceptor, type StreamHandlers } from '../ports/stream.ts';
import type { QuorumClient, QuorumDescription } from '../quorum/client.ts';
import type { MetadataQuorum } from '../quorum/metadata-quorum.ts';
import type { BrokerStart, NodeBroker } from './broker.ts';
import { checkNodeConfig, type NodeConfig, type NodePorts } from './config.ts';
import { acceptLater } from './late-acceptor.ts';
import {
  brokerStarting,
  clusterUnknown,
  healthCheckedServices,
  noBroker,
  nodeServices,
  type NodeServiceContext,
  nodeStarting,
  nodeStopping,
  notAVoter,
} from './services.ts';

/** The node is either a voter (voter.ts) or an observer (observer.ts). */
export interface NodeQuorum {
  /** The metadata of the cluster; undefined until the node knows its cluster. */
  readonly metadata: MetadataQuorum | undefined;
  /** Sends requests to the leader of the quorum; undefined on an observer. */
  readonly client: QuorumClient | undefined;
  /**
   * Returns the voters and the leader of the quorum. On an observer, the result is undefined until another node has
   * responded.
   */
  describe(): QuorumDescription | undefined;
  /** Resolves when the node knows its cluster. Only nodes with the broker role need this function. */
  brokerAccess?(): Promise<BrokerQuorumAccess>;
  stop(): Promise<void>;
}

interface BrokerQuorumAccess {
  readonly clusterId: ClusterId;
  readonly quorum: BrokerQuorum;
  readonly peerEndpoint: string;
}

export interface NodeStart {
  /**
   * Accepts Kafka clients. If this function is missing, the node loads `kafka/connection.ts` when the first client
   * connects. Simulations pass the function, because they cannot control the real time that loading a file takes.
   */
  readonly acceptKafka?: typeof acceptKafkaClients;
  readonly ports: NodePorts;
  readonly config: NodeConfig;
  readonly descriptorSet: () => Uint8Array;
  /** The log levels of the node; undefined if its event log always contains all events. */
  readonly thresholds?: EventThresholds;
  /** Called after an error that the node cannot handle. `onFatal` must end the process. */
  readonly onFatal: (fault: unknown) => void;
  /** Starts the voter or the observer. The port for other nodes (`peer.listen`) serves `peerMethods`. */
  readonly startQuorum: (apiEndpoint: string, peerMethods: ReadonlyMap<string, StreamAcceptor>) => Promise<NodeQuorum>;
  /** Starts the broker. Only nodes with the broker role need this function. */
  readonly startBroker?: (context: Pick<BrokerStart, 'clusterId' | 'quorum' | 'endpoints'>) => Promise<NodeBroker>;
}

export interface RunningNode {
  /** Endpoint of the gRPC API. If the configured port is 0, the system has chosen the port number. */
  readonly apiEndpoint: string;
  /** Endpoint for Kafka clients; undefined if the node has no Kafka listener. */
  readonly kafkaEndpoint: string | undefined;
  readonly isServing: boolean;
  /**
   * The methods of the API port. They check the login and the permissions of each client. The keys have the form
   * `package.Service/Method`.
   */
  readonly clientMethods: ReadonlyMap<string, StreamAcceptor>;
  describeQuorum(): Result<QuorumDescription, ApiProblem>;
  /**
   * Returns true if the ACLs allow the client to describe the cluster. Returns false until the node has read the newest
   * ACLs.
   */
  mayDescribeCluster(identity: Identity): boolean;
  /** The reason why the node is not ready; undefined if the node can serve all requests. */
  readonly notReady: string | undefined;
  writeMetrics(page: MetricsPage): void;
  /** Stops the node. Open calls can continue for up to `graceMs`. */
  stop(graceMs: number): Promise<void>;
}

export async function startNode(start: NodeStart): Promise<RunningNode> {
  const rules = checkNodeConfig(start.config);
  assert(rules.ok, 'a node must start with a valid configuration', () => ({ rules }));
  const node = new Node(start);
  await node.open();
  return node;
}

const ignored: StreamHandlers = { onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} };
const newestAccessMs = 1_000;
const newestAccessRetryMs = 100;

class Node implements RunningNode {
  readonly #start: NodeStart;
  readonly #health = new HealthStatuses(healthCheckedServices);
  readonly #startedAtWallMs: number;
  readonly #metadata: MetadataClient;
  readonly #watches: MetadataWatches;
  readonly #streams = new OpenStreams();
  readonly #calls = new CallMetrics();
  readonly #logMetrics = new LogMetrics();
  readonly #log: LogServiceContext;
  readonly #nodes: NodeClient;
  readonly #leaders: LeaderClient;
  readonly #audit: AuditLog;
  readonly #quotas: UserQuotas;
  /** Checks the passwords and tokens of clients; undefined in simulations. */
  readonly #logins: Logins | undefined;
  #apiMethods: ReadonlyMap<string, StreamAcceptor> = new Map();
  #clientMethods: ReadonlyMap<string, StreamAcceptor> = new Map();
  #listener: Listener | undefined;
  #kafkaListener: Listener | undefined;
  #quorum: NodeQuorum | undefined;
  #starting: Promise<NodeBroker> | undefined;
  #broker: NodeBroker | undefined;
  #isStopping = false;
  /** True if the node has read the newest passwords and ACLs at least once after its start. */
  #hasNewestAccess = false;

  constructor(start: NodeStart) {
    const { ports, config } = start;
    this.#start = start;
    this.#startedAtWallMs = ports.clock.wallMs();
    this.#metadata = new MetadataClient({ ...ports, find: () => this.#findMetadata() });
    this.#watches = new MetadataWatches(this.#metadata);
    this.#quotas = new UserQuotas(ports.clock);
    this.#log = {
      find: () => this.#findLog(),
      clock: ports.clock,
      messageBytesMax: config.messageBytesMax,
      streams: this.#streams,
      traffic: this.#logMetrics,
      waiting: new PeerMemoryBudget(config.memory),
      readLimiter: new ReadLimiter(),
      quotas: this.#quotas,
    };
    this.#nodes = new NodeClient(ports.network, config.securityPath === undefined ? 'api' : 'peer');
    this.#leaders = new LeaderClient({ ...ports, metadata: this.#metadata, log: this.#log, nodes: this.#nodes });
    this.#audit = new AuditLog(ports.eventLog.with({ component: 'audit' }), () => ports.clock.monotonicMs());
    if (ports.passwordHash === undefined) return;
    const shared = { ...ports, audit: this.#audit, isRevoked: ports.isRevoked };
    const passwords = new Passwords({ ...shared, functions: ports.passwordHash, metadata: this.#metadata });
    this.#logins = new Logins({ ...shared, passwords, tokens: ports.tokens, onBug: start.onFatal });
  }

  get apiEndpoint(): string {
    assert(this.#listener !== undefined, 'the API listener of an open node must have an endpoint');
    return this.#listener.endpoint;
  }

  get kafkaEndpoint(): string | undefined {
    return this.#start.config.kafkaAdvertised ?? this.#kafkaListener?.endpoint;
  }

  get #advertised(): string {
    return this.#start.config.apiAdvertised ?? this.apiEndpoint;
  }

  get isServing(): boolean {
    return this.#broker?.partitions !== undefined && this.#broker.state === 'active';
  }

  get clientMethods(): ReadonlyMap<string, StreamAcceptor> {
    return this.#clientMethods;
  }

  get notReady(): string | undefined {
    const quorum = this.#servingQuorum();
    if (!quorum.ok) return quorum.problem.message;
    const isBroker = this.#start.config.roles.includes('broker');
    return isBroker && !this.isServing
      ? 'the broker has started, but has not registered with the controller yet'
      : undefined;
  }

  mayDescribeCluster(identity: Identity): boolean {
    const metadata = this.#findMetadata();
    return this.#hasNewestAccess && metadata.ok && isAllowed(identity, metadata.value.image, clusterAccess('describe'));
  }

  writeMetrics(page: MetricsPage): void {
    const { nodeId: node, version, roles, callsOpenMax, metricsByPartition } = this.#start.config;
    page.write('odradek_build_info', { version, node, roles: roles.join(',') }, 1);
    page.write('odradek_ready', {}, this.notReady === undefined);
    this.#calls.write(page, { listener: this.apiEndpoint, callsOpenMax });
    this.#log.waiting.write(page, this.apiEndpoint, 'produce');
    const quorum = this.describeQuorum();
    const isVoter = roles.includes('quorum');
    if (quorum.ok) writeQuorumMetrics(page, quorum.value, isVoter);
    const metadata = this.#findMetadata();
    if (!metadata.ok) return;
    const { image } = metadata.value;
    page.write('odradek_metadata_revision', {}, image.revision);
    page.write('odradek_partitions_offline', {}, countAllPartitions(image).leaderless);
    this.#logMetrics.write(page, image);
    this.#broker?.partitions?.writeMetrics(page, metricsByPartition);
    page.write('odradek_disk_full', {}, this.#isDiskFull);
  }

  get #isDiskFull(): boolean {
    return this.#broker?.partitions?.isDiskFull === true;
  }

  async open(): Promise<void> {
    this.#listener = await this.#listen();
    try {
      this.#kafkaListener = await this.#listenKafka();
      this.#quorum = await this.#start.startQuorum(this.#advertised, this.#peerMethods());
    } catch (fault) {
      await Promise.all([this.#listener.close(0), this.#kafkaListener?.close(0)]);
      throw fault;
    }
    this.#health.setAll('serving');
    if (this.#start.config.securityPath !== undefined) this.#readNewestAccess().catch(this.#start.onFatal);
    if (this.#start.config.roles.includes('broker')) this.#startBroker(this.#quorum).catch(this.#start.onFatal);
  }

  async #readNewestAccess(): Promise<void> {
    const { clock } = this.#start.ports;
    while (!this.#isStopping) {
      const deadlineAtMs = clock.monotonicMs() + newestAccessMs;
      const asNode = { deadlineAtMs, metadataRevision: undefined, identity: undefined };
      const newest = await this.#metadata.read(asNode, 'linearizable');
      this.#hasNewestAccess = newest.ok;
      if (newest.ok) return;
      await delay(clock, newestAccessRetryMs);
    }
  }

  /**
   * Rejects the calls of users until the node has read the newest metadata. At startup, the metadata on the disk can be
   * old. It can contain passwords and ACLs that were deleted while the node was down.
   */
  #refuseUsersAtStart(accept: StreamAcceptor): StreamAcceptor {
    return (incoming, stream) => {
      const type = incoming.identity?.type;
      if (this.#hasNewestAccess || (type !== 'client' && type !== 'anonymous')) return accept(incoming, stream);
      return refuseStream(stream, statusOfProblem(nodeStarting));
    };
  }

  /** Runs in the background, because the node may have to wait until a new cluster exists. */
  async #startBroker(node: NodeQuorum): Promise<void> {
    const { startBroker } = this.#start;
    assert(
      node.brokerAccess !== undefined && startBroker !== undefined,
      'every node with the broker role must have a function that starts the broker',
    );
    const { clusterId, quorum, peerEndpoint } = await node.brokerAccess();
    if (this.#isStopping) return;
    const endpoints = { api: this.#advertised, peer: peerEndpoint, kafka: this.kafkaEndpoint };
    this.#starting = startBroker({ clusterId, quorum, endpoints });
    this.#broker = await this.#starting;
  }

  describeQuorum(): Result<QuorumDescription, ApiProblem> {
    const quorum = this.#servingQuorum();
    if (!quorum.ok) return quorum;
    const description = quorum.value.describe();
    return description === undefined ? refused(clusterUnknown) : ok(description);
  }

  #findClient(): Result<QuorumClient, ApiProblem> {
    const quorum = this.#servingQuorum();
    if (!quorum.ok) return quorum;
    const { client } = quorum.value;
    return client === undefined ? refused(notAVoter(quorum.value.describe())) : ok(client);
  }

  #findMetadata(): Result<MetadataQuorum, ApiProblem> {
    const quorum = this.#servingQuorum();
    if (!quorum.ok) return quorum;
    return quorum.value.metadata === undefined ? refused(clusterUnknown) : ok(quorum.value.metadata);
  }

  /**
   * The listener for other nodes opens before the broker is registered. The node therefore looks up the broker's
   * handler of a method only when a call arrives.
   */
  #peerMethods(): ReadonlyMap<string, StreamAcceptor> {
    const acceptLater =
      (method: string): StreamAcceptor =>
      (incoming, stream) => {
        const accept = this.#broker?.partitions?.peerMethods.get(method);
        if (accept !== undefined) return accept(incoming, stream);
        stream.close(statusOf('unavailable', 'the broker of this node is not registered yet'));
        return ignored;
      };
    const isBroker = this.#start.config.roles.includes('broker');
    const methods = [replicateMethod, readBatchesMethod, checkTransactionMethod, applyOutcomeMethod];
    const ownMethods = (isBroker ? methods : []).map((method) => [method, acceptLater(method)] as const);
    // A node with certificates forwards client requests to another node's peer port (`peer.listen`), even if that node
    // has no certificates yet. The peer port therefore always serves the public API.
    const forwarded = [...this.#apiMethods].filter(([method]) => method.startsWith('odradek.v1.'));
    return new Map([...ownMethods, ...forwarded]);
  }

  #findLog(): Result<LocalBroker, ApiProblem> {
    const partitions = this.#broker?.partitions;
    const metadata = this.#quorum?.metadata;
    // A broker that is stopping still answers requests, so that clients learn the new leaders of its partitions.
    if (partitions !== undefined && metadata !== undefined) {
      const { partitionHandles, freeBytes, catchUpRate, producerIds, groups, transactions } = partitions;
      const coordinators = { producerIds, groups, transactions };
      const id = brokerId(this.#start.config.nodeId);
      return ok({ brokerId: id, partitionHandles, ...coordinators, freeBytes, catchUpRate, image: metadata.image });
    }
    const found = this.#findMetadata();
    if (!found.ok) return found;
    return refused(this.#start.config.roles.includes('broker') ? brokerStarting : noBroker);
  }

  #servingQuorum(): Result<NodeQuorum, ApiProblem> {
    if (this.#isStopping) return refused(nodeStopping);
    return this.#quorum === undefined ? refused(nodeStarting) : ok(this.#quorum);
  }

  async stop(graceMs: number): Promise<void> {
    assert(!this.#isStopping, 'a node must not be stopped twice');
    this.#isStopping = true;
    // The health status changes before the node closes open calls, so that load balancers have time to stop sending
    // requests.
    this.#health.setAll('not-serving');
    // The broker stops before the other parts of the node, because it needs these parts to transfer its leaderships.
    await (await this.#starting)?.stop();
    this.#quorum?.client?.records?.close();
    this.#watches.close();
    this.#streams.close();
    this.#nodes.close();
    await Promise.all([this.#listener?.close(graceMs), this.#kafkaListener?.close(graceMs)]);
    await this.#quorum?.stop();
  }

  async #listenKafka(): Promise<Listener | undefined> {
    const { ports, config, onFatal } = this.#start;
    const { kafkaListen, kafkaPortsMax = 1, nodeId, topicsOnFirstUse, connectionsMax } = config;
    if (kafkaListen === undefined) return undefined;
    const context = {
      nodeId,
      topicsOnFirstUse,
      connectionsMax,
      clock: ports.clock,
      vitals: ports.vitals,
      random: ports.random,
      eventLog: ports.eventLog.with({ component: 'kafka' }),
      metadata: this.#metadata,
      log: this.#log,
      leaders: this.#leaders,
      nodes: this.#nodes,
      calls: this.#calls,
      audit: this.#audit,
      quotas: this.#quotas,
      logins: this.#logins,
      advertised: () => this.kafkaEndpoint,
      describeQuorum: () => this.describeQuorum(),
      onBug: onFatal,
    };
    const accept =
      this.#start.acceptKafka?.(context) ??
      acceptLater(async () => (await import('../kafka/connection.ts')).acceptKafka(context), onFatal);
    const { host, port } = hostAndPort(kafkaListen);
    for (let attempt = 0; ; attempt += 1) {
      const endpoint = formatEndpoint({ host, port: port + attempt });
      try {
        return await ports.network.listenFrames({ endpoint, accept: this.#refuseUsersAtStart(accept) });
      } catch (fault) {
        if (!(fault instanceof FaultError) || attempt + 1 >= kafkaPortsMax) throw fault;
      }
    }
  }

  #listen(): Promise<Listener> {
    const { ports, config, descriptorSet, onFatal } = this.#start;
    const host = {
      clock: ports.clock,
      eventLog: ports.eventLog.with({ component: 'api' }),
      hooks: accessHooks(() => {
        const metadata = this.#findMetadata();
        return metadata.ok ? ok(metadata.value.image) : metadata;
      }, this.#quotas),
      audit: this.#audit,
      listener: 'api',
      onBug: onFatal,
      callsOpenMax: config.callsOpenMax,
      metrics: this.#calls,
    };
    const context: NodeServiceContext = {
      quorum: {
        describe: () => this.describeQuorum(),
        request: async (request, deadlineAtMs) => {
          const client = this.#findClient();
          return client.ok
            ? ok(await client.value.request(request, remainingWaitMs(deadlineAtMs, ports.clock)))
            : client;
        },
        records: () => {
          const client = this.#findClient();
          if (!client.ok) return client;
          return client.value.records === undefined ? refused(nodeStarting) : ok(client.value.records);
        },
        image: () => {
          const metadata = this.#findMetadata();
          return metadata.ok ? ok(metadata.value.image) : metadata;
        },
      },
      metadata: this.#metadata,
      topicsOnFirstUse: config.topicsOnFirstUse,
      log: this.#log,
      nodeId: config.nodeId,
      nodes: this.#nodes,
      leaders: this.#leaders,
      thresholds: this.#start.thresholds,
      watches: this.#watches,
      health: this.#health,
      ofMachine: () => machineFindings(config.nodeId, ports.vitals, this.#isDiskFull),
      descriptorSet,
      passwordHash: ports.passwordHash,
      describeNode: () => ({
        version: config.version,
        clusterId: this.#quorum?.describe()?.clusterId,
        nodeId: config.nodeId,
        roles: config.roles,
        apiPackages: ['odradek.v1'],
        messageBytesMax: config.messageBytesMax,
        startedAtWallMs: this.#startedAtWallMs,
      }),
    };
    this.#apiMethods = nodeServices(context, host);
    const methods = config.securityPath === undefined ? this.#apiMethods : refuseNodes(this.#apiMethods);
    const withLogins = this.#logins?.accepting(methods) ?? methods;
    this.#clientMethods = new Map(
      [...withLogins].map(([method, accept]) => [method, this.#refuseUsersAtStart(accept)]),
    );
    return ports.network.listen({ endpoint: config.apiListen, methods: this.#clientMethods });
  }
}

/**
 * Rejects callers that present a node certificate, so that a stolen node certificate gives no access to the API port.
 * Nodes call each other only on the peer port (`peer.listen`).
 */
function refuseNodes(methods: ReadonlyMap<string, StreamAcceptor>): ReadonlyMap<string, StreamAcceptor> {
  const refusing =
    (accept: StreamAcceptor): StreamAcceptor =>
    (incoming, stream) => {
      if (incoming.identity?.type !== 'node') return accept(incoming, stream);
      return refuseStream(
        stream,
        statusOf('permission-denied', 'a caller with a node certificate must use the peer port (peer.listen)'),
      );
    };
  return new Map([...methods].map(([method, accept]) => [method, refusing(accept)]));
}

function writeQuorumMetrics(page: MetricsPage, quorum: QuorumDescription, isVoter: boolean): void {
  const { term, leaderId, voterId, commitIndex, lastIndex, voters } = quorum;
  page.write('odradek_raft_term', {}, term);
  page.write('odradek_raft_leader', {}, leaderId ?? 0);
  page.write('odradek_raft_commit_index', {}, commitIndex);
  page.write('odradek_raft_last_index', {}, lastIndex);
  page.write('odradek_raft_is_leader', {}, isVoter && leaderId === voterId);
  // Only voters export the voter lag metric, because an observer does not know the current lag.
  if (!isVoter) return;
  for (const { voterId: voter, matchedIndex } of voters)
    if (matchedIndex !== undefined) page.write('odradek_raft_voter_lag_entries', { voter }, lastIndex - matchedIndex);
}
