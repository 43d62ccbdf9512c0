/**
 * Runs a node with the real clock, disk, database and network. This file also writes the log messages of the node and
 * serves its HTTP pages.
 */
import { apiDescriptorSet } from '../../adapters/api-descriptor-set.ts';
import { NodeClock } from '../../adapters/clock.ts';
import { NodeDisk } from '../../adapters/disk/disk.ts';
import { nodeDiskFunctions, timedDiskFunctions } from '../../adapters/disk/functions.ts';
import { DiskWithoutSyncs, levelWithoutSyncs } from '../../adapters/disk/without-syncs.ts';
import { LogThresholds, openPinoEventLog } from '../../adapters/event-log.ts';
import { grpcNetwork, type GrpcNetwork } from '../../adapters/grpc/network.ts';
import { listenerLimitsDefault } from '../../adapters/grpc/options.ts';
import { HttpListener, type HttpListenOptions, type HttpPage } from '../../adapters/http/listener.ts';
import { NodeCertificates } from '../../adapters/node-certificates.ts';
import { nodePasswordHash } from '../../adapters/password-hash.ts';
import { LevelKeyValueStores, openLevelDatabase } from '../../adapters/leveldb/stores.ts';
import { NodeRandom } from '../../adapters/random.ts';
import { TokenIssuer } from '../../adapters/token-issuer.ts';
import { heapGrowthBytes, NodeVitals } from '../../adapters/vitals.ts';
import { FaultError } from '../../base/assert.ts';
import { hostAndPort, isLoopback } from '../../base/endpoint.ts';
import { identityUri, revocationName } from '../../base/identity.ts';
import { DurationHistogram, metricsContentType, MetricsPage, type MetricsSource } from '../../base/metrics.ts';
import { BrokerRemovedError } from '../../broker/lifecycle-driver.ts';
import type { NodeConfig, StoragePorts } from '../../node/config.ts';
import type { RunningNode } from '../../node/node.ts';
import { startWholeNode } from '../../node/start.ts';
import type { EventLevel, EventLog } from '../../ports/event-log.ts';
import { streamLimitsDefault } from '../../ports/stream.ts';
import { dim, ownProgramName, type Terminal } from '../terminal.ts';

/**
 * Converts a JSON line of the event log to text: `10:05:58.123 info  became leader  term=4 voter=1`. Other lines stay
 * unchanged.
 */
export function prettyLogLine(line: string, terminal: Terminal): string {
  const parsed = parseLogLine(line);
  if (parsed === undefined) return line;
  const { level, time, msg, ...facts } = parsed;
  const clock = time.slice('2026-01-01T'.length, -1);
  const details = Object.entries(facts).map(([name, value]) => `${dim(terminal, `${name}=`)}${factText(value)}`);
  return `${dim(terminal, clock)} ${level.padEnd(5)} ${msg}${details.length === 0 ? '' : '  '}${details.join(' ')}\n`;
}

interface LogLine {
  readonly level: string;
  readonly time: string;
  readonly msg: string;
}

function parseLogLine(line: string): LogLine | undefined {
  try {
    const parsed = JSON.parse(line) as Partial<LogLine>;
    const isEvent = [parsed.level, parsed.time, parsed.msg].every((value) => typeof value === 'string');
    return isEvent ? (parsed as LogLine) : undefined;
  } catch {
    return undefined;
  }
}

function factText(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}

interface HttpPort extends Pick<HttpListenOptions, 'endpoint' | 'security' | 'eventLog'> {
  readonly config: NodeConfig;
  /** Returns the running node, or undefined while the node is starting. */
  readonly findNode: () => RunningNode | undefined;
  readonly sources: readonly MetricsSource[];
  readonly onFatal: (fault: unknown) => void;
}

const plain = 'text/plain; charset=utf-8';
const noChanges = 'the HTTP port of this node is read-only; use the command line, or set http.allow_changes to true';

/**
 * Serves the public API as JSON, the web console, and the pages /metrics, /healthz and /readyz. While the node is not
 * ready, /readyz answers with status 503 and the reason.
 */
async function openHttpPort({ config, findNode, sources, onFatal, ...options }: HttpPort): Promise<HttpListener> {
  const pages = {
    '/metrics': (): HttpPage => {
      const page = new MetricsPage();
      for (const write of sources) write(page);
      findNode()?.writeMetrics(page);
      return { status: 200, contentType: metricsContentType, text: page.text() };
    },
    '/healthz': (): HttpPage => ({ status: 200, contentType: plain, text: 'ok\n' }),
    '/readyz': (): HttpPage => {
      const node = findNode();
      const why = node === undefined ? 'it is starting' : node.notReady;
      if (why === undefined) return { status: 200, contentType: plain, text: 'ok\n' };
      return { status: 503, contentType: plain, text: `the node is not ready: ${why}\n` };
    },
  };
  const { apiAdvertised, apiListen, connectionsMax, messageBytesMax, httpChangesAllowed } = config;
  const isReadOnly = httpChangesAllowed !== true && !isLoopback(hostAndPort(options.endpoint));
  const listener = new HttpListener({
    ...options,
    connectionsMax,
    pages,
    consoleFolder: new URL('../console/', import.meta.url),
    // The web console shows commands that begin with this name. The name is never the path of the program, because the
    // user of the console may be on another machine.
    commandName: ownProgramName() === 'npx odradek' ? 'npx odradek' : 'odradek',
    api: {
      descriptorSet: apiDescriptorSet,
      findMethods: () => findNode()?.clientMethods,
      hostNames: [options.endpoint, apiListen, apiAdvertised ?? apiListen].map((each) =>
        hostAndPort(each).host.toLowerCase(),
      ),
      readOnlyReason: isReadOnly ? noChanges : undefined,
      limits: { ...streamLimitsDefault, messageBytesMax },
      eventLog: options.eventLog,
      onFatal,
    },
  });
  await listener.listen();
  return listener;
}

interface RealNodeOptions {
  readonly config: NodeConfig;
  readonly dataFolder: string;
  /** True if the data is deleted when the process ends. In that case, the node does not need to flush its files. */
  readonly isEphemeral: boolean;
  readonly logLevel: EventLevel;
  readonly terminal: Terminal;
  readonly asPretty: boolean;
  /**
   * Called when the node is ready to serve clients. This callback must stop the node before its promise resolves.
   * `removed` resolves when the node must stop because it is no longer part of the cluster.
   */
  readonly whileServing: (node: RunningNode, emit: EmitInfo, removed: Promise<undefined>) => Promise<void>;
}

type EmitInfo = (sentence: string, facts: Readonly<Record<string, unknown>>) => void;

/**
 * Runs a node until the callback `whileServing` stops the node. The promise rejects if a component of the node fails.
 */
export async function openRealNode(options: RealNodeOptions): Promise<void> {
  const { config, terminal, asPretty, logLevel } = options;
  terminal.ignoreOutputErrors();
  const thresholds = new LogThresholds(logLevel);
  const eventLog = openPinoEventLog({
    thresholds,
    destination: { write: (line) => terminal.out(asPretty ? prettyLogLine(line, terminal) : line) },
  }).with({ node: config.nodeId });

  const { onFatal, failed, removed } = watchFaults(eventLog);
  const flushTimes = new DurationHistogram();
  const certificates = openCertificates(config);
  const tokens = await openTokenIssuer(config, eventLog);
  const ports = realPorts(options, { eventLog, onFatal, flushTimes, certificates, tokens });
  const { vitals, network } = ports;
  const networkLog = eventLog.with({ component: 'network' });
  let node: RunningNode | undefined;
  let http: HttpListener | undefined;
  const openHttp = async (endpoint: string): Promise<void> => {
    http = await openHttpPort({
      endpoint,
      config,
      findNode: () => node,
      sources: [
        (page) => page.writeHistogram('odradek_disk_flush_duration_seconds', {}, flushTimes),
        (page) => vitals.write(page),
        (page) => network.writeMetrics(page),
        (page) => http?.writeMetrics(page),
      ],
      security: certificates && httpSecurity(certificates, config, () => node),
      eventLog: networkLog,
      onFatal,
    });
  };
  const run = async (): Promise<void> => {
    certificates?.watch(networkLog);
    node = await startWholeNode({
      ports,
      config,
      thresholds,
      descriptorSet: apiDescriptorSet,
      onFatal,
      // The HTTP port is already open during startup, so that `/readyz` can report that the node is starting. The node
      // opens its API port before its HTTP port, because the start must fail if another node uses the API port.
      whenListening: async () => {
        if (config.httpListen !== undefined) await openHttp(config.httpListen);
      },
    });
    const emit: EmitInfo = (sentence, facts) => eventLog.emit('info', sentence, facts);
    emit('the node serves', {
      version: config.version,
      roles: config.roles.join(','),
      api: node.apiEndpoint,
      kafka: node.kafkaEndpoint,
      http: http?.endpoint,
      data: options.dataFolder,
    });
    await options.whileServing(node, emit, removed);
    http?.close();
    for (const files of [certificates, tokens]) files?.stop();
    vitals.stop();
  };
  await Promise.race([run(), failed]);
}

interface FaultWatch {
  readonly onFatal: (fault: unknown) => void;
  readonly failed: Promise<never>;
  readonly removed: Promise<undefined>;
}

/**
 * Turns a fatal error into a rejection of `failed`. The removal of the broker resolves `removed` instead. The whole
 * node can then stop, because the cluster never removes the broker of a voter.
 */
function watchFaults(eventLog: EventLog): FaultWatch {
  let onRemoved: (value: undefined) => void = () => {};
  let onFailed: (fault: Error) => void = () => {};
  const removed = new Promise<undefined>((resolve) => {
    onRemoved = resolve;
  });
  const failed = new Promise<never>((_, reject) => {
    onFailed = reject;
  });
  const onFatal = (fault: unknown): void => {
    if (fault instanceof BrokerRemovedError) {
      eventLog.emit('info', 'the broker was removed from the cluster');
      return onRemoved(undefined);
    }
    eventLog.emit('error', 'the node is stopping, because one of its components has failed', { fault });
    return onFailed(fault instanceof Error ? fault : new Error(String(fault)));
  };
  return { onFatal, failed, removed };
}

function httpSecurity(
  { listenerTls: tls }: NodeCertificates,
  { plaintextAllowed = false }: NodeConfig,
  findNode: () => RunningNode | undefined,
): HttpListenOptions['security'] {
  return {
    tls,
    publicPaths: ['/healthz', '/readyz'],
    mayRead: (identity) => identity.type === 'admin' || findNode()?.mayDescribeCluster(identity) === true,
    plaintextAllowed,
  };
}

/** Loads the public keys with which the node verifies tokens. Returns undefined if the node accepts no tokens. */
async function openTokenIssuer({ tokens }: NodeConfig, eventLog: EventLog): Promise<TokenIssuer | undefined> {
  const { issuer, audience, keys, userClaim = '' } = tokens ?? {};
  if (issuer === undefined || audience === undefined || keys === undefined) return undefined;
  const opened = new TokenIssuer({ issuer, audience, keys, userClaim });
  await opened.watch(eventLog);
  return opened;
}

interface RealPorts extends StoragePorts {
  readonly vitals: NodeVitals;
  readonly network: GrpcNetwork;
}

interface NodeEnvironment {
  readonly eventLog: EventLog;
  readonly onFatal: (bug: unknown) => void;
  readonly flushTimes: DurationHistogram;
  readonly certificates: NodeCertificates | undefined;
  readonly tokens: TokenIssuer | undefined;
}

/**
 * Loads the certificates of the node. Returns undefined if the node has no certificates, and throws a FaultError if the
 * node certificate belongs to another node.
 */
function openCertificates({ securityPath, nodeId, roles }: NodeConfig): NodeCertificates | undefined {
  if (securityPath === undefined) return undefined;
  const certificates = new NodeCertificates(securityPath);
  const { identity } = certificates;
  if (identity.nodeId !== nodeId || roles.some((role) => !identity.roles.includes(role)))
    throw new FaultError('the certificate belongs to a node with another id or other roles', {
      certificate: identityUri(identity),
      node: nodeId,
      roles: roles.join(','),
      remedy:
        'set node.id and node.roles to match the certificate, or create a certificate with `odradek security invite`',
    });
  return certificates;
}

function realPorts(
  { config, dataFolder, isEphemeral }: RealNodeOptions,
  { eventLog, onFatal, flushTimes, certificates, tokens }: NodeEnvironment,
): RealPorts {
  if (config.plaintextAllowed === true)
    eventLog.emit(
      'warn',
      'clients without TLS have full access to this node, until security.accept_plaintext is removed',
    );
  const clock = new NodeClock();
  const openDatabase = isEphemeral ? levelWithoutSyncs(openLevelDatabase) : openLevelDatabase;
  const disk = isEphemeral
    ? new DiskWithoutSyncs(dataFolder, nodeDiskFunctions)
    : new NodeDisk(dataFolder, timedDiskFunctions(nodeDiskFunctions, flushTimes));
  return {
    clock,
    vitals: new NodeVitals(clock, { dataFolder, heapRoomBytes: heapGrowthBytes(config.memory.listenerBytesMax) }),
    random: new NodeRandom(),
    passwordHash: nodePasswordHash,
    ...(tokens && { tokens }),
    ...(certificates && {
      isRevoked: (identity) => certificates.listenerTls.revoked?.has(revocationName(identity) ?? '') === true,
    }),
    disk,
    stores: new LevelKeyValueStores(dataFolder, openDatabase, disk),
    eventLog,
    network: grpcNetwork({
      limits: { ...streamLimitsDefault, messageBytesMax: config.messageBytesMax },
      listenerLimits: { ...listenerLimitsDefault, ...config.memory, connectionsMax: config.connectionsMax },
      eventLog: eventLog.with({ component: 'network' }),
      onFatal,
      listenerTls: certificates?.listenerTls,
      channelTls: certificates?.channelTls,
      insecureNetworkAllowed: config.insecureNetworkAllowed,
      plaintextAllowed: config.plaintextAllowed === true,
    }),
  };
}
