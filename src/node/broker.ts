/**
 * The broker of a node: its storage directory, its registration with the cluster, and its partitions.
 */
import { assert, FaultError } from '../base/assert.ts';
import type { BrokerEpoch } from '../base/positions.ts';
import type { MetricsPage } from '../base/metrics.ts';
import {
  brokerId,
  incarnationId,
  uniqueIdFromBytes,
  type BrokerId,
  type ClusterId,
  type DirectoryId,
} from '../base/ids.ts';
import { BrokerLifecycleDriver } from '../broker/lifecycle-driver.ts';
import type { BrokerTiming } from '../broker/lifecycle.ts';
import { GroupCoordinatorService } from '../broker/coordinator/groups.ts';
import type { PartitionHandles } from '../broker/partition-handles.ts';
import { CatchUpThrottle, ProduceLatency } from '../broker/replication/throttle.ts';
import { DiskSpaceMonitor, FullDiskReporter } from '../broker/maintenance/disk-space.ts';
import { ReplicaManager } from '../broker/replica-manager.ts';
import { ledLogBytes, writePartitionMetrics } from '../broker/metrics.ts';
import { ProducerIdManager } from '../broker/producer-id-manager.ts';
import { BatchingControllerClient } from '../broker/controller-client.ts';
import { ReplicaTransport, replicaTransportLimitsDefault } from '../broker/replication/transport.ts';
import { TransactionCoordinatorService } from '../broker/transaction/coordinators.ts';
import { catchUpBytesPerSecond, type BrokerQuorum } from '../broker/metadata.ts';
import type { StorageReport } from '../metadata/controller-events.ts';
import { featureDefinitions } from '../metadata/features.ts';
import type { BrokerEndpoints, BrokerState } from '../metadata/image.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { StreamAcceptor } from '../ports/stream.ts';
import { StorageDirectory, describeDirectoryProblem } from '../storage/directory.ts';
import type { CatchUpRate } from '../wire/api/node-admin.ts';
import { groupLogCodec } from '../wire/internal/group-records.ts';
import { replicaFrameCodec } from '../wire/internal/replication.ts';
import { transactionLogCodec, transactionServiceCodecs } from '../wire/internal/transactions.ts';
import type { NodeConfig, StoragePorts } from './config.ts';

export const brokerFolder = 'broker';
const partitionsFolder = 'partitions';

export interface BrokerStart {
  readonly ports: Omit<StoragePorts, 'stores'>;
  readonly config: NodeConfig;
  readonly clusterId: ClusterId;
  readonly quorum: BrokerQuorum;
  readonly endpoints: BrokerEndpoints;
  readonly onFatal: (fault: unknown) => void;
}

export interface NodeBroker {
  /** Epoch of the registration with the controller; undefined while the broker has no valid registration. */
  readonly epoch: BrokerEpoch | undefined;
  readonly state: BrokerState | undefined;
  /** The partitions on this broker; undefined until the broker is registered and has opened its logs. */
  readonly partitions: BrokerPartitions | undefined;
  /**
   * Tries to transfer all leaderships to other brokers, and then stops the broker. The transfer takes at most
   * `controlledShutdownMsMax`.
   */
  stop(): Promise<void>;
}

interface BrokerPartitions {
  readonly partitionHandles: PartitionHandles;
  readonly peerMethods: ReadonlyMap<string, StreamAcceptor>;
  readonly producerIds: ProducerIdManager;
  readonly groups: GroupCoordinatorService;
  readonly transactions: TransactionCoordinatorService;
  /** While the disk is full, the broker rejects records, but handles all other requests. */
  readonly isDiskFull: boolean;
  /** Free space on the disk; undefined before the first check of the disk. */
  readonly freeBytes: number | undefined;
  readonly catchUpRate: () => CatchUpRate;
  /** Returns the free disk space and the log sizes, or undefined before the first check of the disk. */
  storageReport(): StorageReport | undefined;
  /** Writes the metrics of the broker. If `forEach` is true, the method also writes the metrics of each partition. */
  writeMetrics(page: MetricsPage, forEach: boolean): void;
  stop(): Promise<void>;
}

/** The broker sends a heartbeat every 250 ms, and the controller fences a broker after 1500 ms without a heartbeat. */
export const brokerTimingDefault: BrokerTiming = { heartbeatMs: 250, retryMs: 250, controlledShutdownMsMax: 5_000 };

const logFolderChanges = {
  lost:
    'the folder broker/partitions is missing or empty: the cluster treats the replicas of this broker as lost, and ' +
    'this broker copies the records from other replicas; if the old folder still exists, restore it and restart',
  returned:
    'the old folder broker/partitions exists again: this broker uses the logs and the directory id from that old folder',
} as const;

export async function startBroker(start: BrokerStart): Promise<NodeBroker> {
  const { ports, config, clusterId, quorum, endpoints, onFatal } = start;
  const { disk, random, clock } = ports;
  const { nodeId, rack } = config;
  const { kafka, ...registeredEndpoints } = endpoints;
  assert(config.roles.includes('broker'), 'a node without the broker role must not start a broker', { nodeId });
  const opened = await StorageDirectory.open({ disk, folder: brokerFolder, random, nodeId, clusterId });
  if (!opened.ok)
    throw new FaultError(describeDirectoryProblem(brokerFolder, opened.problem), { problem: opened.problem });
  const directory = opened.value;
  const logFolder = await directory.openLogFolder(partitionsFolder);
  if (logFolder !== 'unchanged')
    ports.eventLog
      .with({ component: 'broker' })
      .emit('warn', logFolderChanges[logFolder], { brokerId: nodeId, directory: directory.directoryId });
  const requestId = (): string => uniqueIdFromBytes(random.bytes(16));
  let starting: Promise<BrokerPartitions> | undefined;
  let partitions: BrokerPartitions | undefined;
  const onRegistered = (brokerEpoch: BrokerEpoch): void => {
    const registration = { brokerId: brokerId(nodeId), brokerEpoch, directory: directory.directoryId, requestId };
    starting = startPartitions({ ...start, ...registration });
    starting.then((started) => {
      partitions = started;
    }, onFatal);
  };
  const lifecycle = new BrokerLifecycleDriver({
    clock,
    eventLog: ports.eventLog.with({ component: 'broker' }),
    quorum,
    registration: {
      brokerId: brokerId(nodeId),
      clusterId,
      // The new id tells the controller that the broker has restarted. The controller then ends all leaderships that
      // the broker had before the restart (M3).
      incarnation: incarnationId(requestId()),
      directories: [directory.directoryId],
      rack,
      endpoints: registeredEndpoints,
      features: featureDefinitions.map(({ name, levelMin, levelMax }) => ({ name, levelMin, levelMax })),
    },
    kafkaEndpoint: kafka,
    timing: brokerTimingDefault,
    storageReport: () => partitions?.storageReport(),
    onRegistered,
    onFatal,
  });
  lifecycle.start();
  return {
    get epoch() {
      return lifecycle.epoch;
    },
    get state() {
      return lifecycle.state;
    },
    get partitions() {
      return partitions;
    },
    async stop() {
      await lifecycle.leave();
      await (await starting)?.stop();
      await directory.close();
    },
  };
}

const noProduceLatency = new ProduceLatency();

interface PartitionsStart extends BrokerStart {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly directory: DirectoryId;
  readonly requestId: () => string;
}

async function startPartitions(start: PartitionsStart): Promise<BrokerPartitions> {
  const { ports, brokerId: id, brokerEpoch, quorum, requestId, directory, onFatal } = start;
  const { clock, disk } = ports;
  const eventLog = ports.eventLog.with({ component: 'partitions' });
  const opened: OpenedReplicas = {};
  const throttle = catchUpThrottle(start, opened);
  const transport = replicaTransport(start, { eventLog, throttle, manager: () => opened.manager });
  opened.transport = transport;
  const controller = new BatchingControllerClient({ brokerId: id, brokerEpoch, quorum, clock, requestId });
  const replicas = await ReplicaManager.start({
    brokerId: id,
    brokerEpoch,
    directory,
    disk,
    folder: `${brokerFolder}/${partitionsFolder}`,
    random: ports.random,
    maintenanceRates: start.config.maintenanceRates,
    limits: start.config.partitionLimits,
    quorum,
    peers: transport,
    controller,
    clock,
    eventLog,
    onFatal,
  });
  opened.manager = replicas;
  const diskSpace = monitorDiskSpace(start, replicas, new FullDiskReporter(id, controller));
  const stopObserving = quorum.onChange(() => transport.closeStale());
  const { groups, transactions } = startCoordinators(start, { eventLog, replicas });
  return {
    partitionHandles: replicas,
    peerMethods: new Map([...transport.methods, ...transactions.methods]),
    producerIds: new ProducerIdManager({ brokerId: id, brokerEpoch, quorum, clock, requestId }),
    groups,
    transactions,
    get isDiskFull() {
      return replicas.disk.isFull;
    },
    get freeBytes() {
      return diskSpace.freeBytes;
    },
    catchUpRate: () => throttle.rate,
    storageReport() {
      const { freeBytes } = diskSpace;
      return freeBytes === undefined ? undefined : { freeBytes, logBytes: ledLogBytes(replicas.drivers()) };
    },
    writeMetrics(page, forEach) {
      writePartitionMetrics(page, { drivers: replicas.drivers(), image: quorum.image, forEach, nowMs: clock.wallMs() });
      transactions.writeMetrics(page);
    },
    async stop() {
      stopObserving();
      await diskSpace.stop();
      controller.stop();
      transactions.stop();
      groups.stop();
      await replicas.stop();
      transport.close();
    },
  };
}

/** The fields are undefined until the broker has opened its logs. */
interface OpenedReplicas {
  manager?: ReplicaManager;
  transport?: ReplicaTransport;
}

function catchUpThrottle(
  { ports, brokerId, quorum, config }: PartitionsStart,
  opened: OpenedReplicas,
): CatchUpThrottle {
  const byDefault = config.catchUpBytesPerSecond;
  return new CatchUpThrottle({
    clock: ports.clock,
    bytesPerSecondMax: () => catchUpBytesPerSecond(quorum.image, { brokerId, byDefault }),
    sentBytes: () => opened.transport?.catchUpBytes ?? 0,
    appendedBytes: () => opened.manager?.appendStats.catchUpBytes ?? 0,
    urgentPushes: () => opened.manager?.appendStats.urgentPushes ?? 0,
    produceLatency: () => opened.manager?.appendStats.produceLatency ?? noProduceLatency,
  });
}

function startCoordinators(
  { ports: { clock, network }, clusterId, brokerId, quorum, onFatal }: PartitionsStart,
  { eventLog, replicas }: { readonly eventLog: EventLog; readonly replicas: ReplicaManager },
) {
  const common = { brokerId, quorum, partitionHandles: replicas, clock, eventLog, onFatal };
  const groups = new GroupCoordinatorService({ ...common, codec: groupLogCodec });
  const transactions = new TransactionCoordinatorService({
    ...common,
    clusterId,
    drivers: () => replicas.drivers(),
    groups,
    network,
    logCodec: transactionLogCodec,
    codecs: transactionServiceCodecs,
  });
  return { groups, transactions };
}

interface TransportContext {
  readonly eventLog: EventLog;
  readonly throttle: CatchUpThrottle;
  /** Returns the replica manager, or undefined until the broker has opened its logs. */
  readonly manager: () => ReplicaManager | undefined;
}

function replicaTransport(start: PartitionsStart, { eventLog, throttle, manager }: TransportContext): ReplicaTransport {
  const { ports, clusterId, brokerId, brokerEpoch, quorum, onFatal } = start;
  return new ReplicaTransport({
    clock: ports.clock,
    catchUpBytesPerSecond: () => throttle.bytesPerSecond,
    network: ports.network,
    codec: replicaFrameCodec,
    eventLog,
    limits: replicaTransportLimitsDefault,
    self: () => ({ clusterId, brokerId, brokerEpoch }),
    findBroker(id) {
      const broker = quorum.image.brokers.get(id);
      return broker && { brokerEpoch: broker.brokerEpoch, peerEndpoint: broker.endpoints.peer };
    },
    events: {
      onMessage: (from, key, message) => manager()?.onMessage(from, key, message),
      onLinkLost: (broker) => manager()?.onLinkLost(broker),
      readForPeer: (key, from) => manager()?.readForPeer(key, from) ?? Promise.resolve(undefined),
    },
    onFault: onFatal,
  });
}

function monitorDiskSpace(
  { ports, config, quorum, onFatal }: PartitionsStart,
  replicas: ReplicaManager,
  reporter: FullDiskReporter,
): DiskSpaceMonitor {
  const monitor = new DiskSpaceMonitor({
    ...ports,
    logs: replicas.disk,
    appendedBytes: () => replicas.appendStats.totalBytes,
    path: `${brokerFolder}/reserve`,
    reserveBytes: config.diskReserveBytes,
    onChecked: () => {
      const nowMs = ports.clock.monotonicMs();
      reporter.report({ image: quorum.image, drivers: replicas.drivers(), isFull: replicas.disk.isFull, nowMs });
    },
    onFatal,
  });
  monitor.start();
  return monitor;
}
