/**
 * A real broker in a simulated process. The object continues over all restarts of the broker. The broker follows the
 * quorum without a vote, registers, and keeps the replicas that the metadata assigns to the broker.
 */
import { InvariantError, FaultError } from '../../../src/base/assert.ts';
import type { BrokerEpoch } from '../../../src/base/positions.ts';
import {
  brokerId,
  incarnationId,
  nodeId,
  uniqueIdFromBytes,
  type BrokerId,
  type ClusterId,
  type TopicIdPartition,
} from '../../../src/base/ids.ts';
import { BrokerLifecycleDriver } from '../../../src/broker/lifecycle-driver.ts';
import { ReplicaManager } from '../../../src/broker/replica-manager.ts';
import type { PartitionWatch } from '../../../src/broker/replication/replica-driver.ts';
import { BatchingControllerClient } from '../../../src/broker/controller-client.ts';
import { ReplicaTransport, replicaTransportLimitsDefault } from '../../../src/broker/replication/transport.ts';
import { featureDefinitions } from '../../../src/metadata/features.ts';
import type { MetadataImage } from '../../../src/metadata/image.ts';
import { brokerTimingDefault } from '../../../src/node/broker.ts';
import { delay } from '../../../src/ports/clock.ts';
import { MetadataObserver } from '../../../src/quorum/observer.ts';
import { MetadataStateMachine } from '../../../src/quorum/metadata-state-machine.ts';
import type { PartitionLimits } from '../../../src/partition/options.ts';
import type { ProcessPorts, SimulatedProcess } from '../../../src/simulation/process.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { StorageDirectory } from '../../../src/storage/directory.ts';
import { metadataQuorumCodecs } from '../../../src/wire/internal/quorum.ts';
import { replicaFrameCodec } from '../../../src/wire/internal/replication.ts';
import { testCompaction } from '../../broker/compaction-settings.ts';

export interface BrokerUnderTestOptions {
  readonly simulation: Simulation;
  readonly number: number;
  /** Peer endpoints of the voters. */
  readonly voters: readonly string[];
  /** The cluster id is undefined until the cluster exists. */
  readonly clusterId: () => ClusterId | undefined;
  readonly watchOf: (key: TopicIdPartition) => PartitionWatch;
  readonly limits: Partial<PartitionLimits>;
  readonly onImage: (image: MetadataImage) => void;
}

export interface BrokerIncarnation {
  readonly start: number;
  readonly ports: ProcessPorts;
  readonly observer: MetadataObserver;
  /** The replica manager is undefined before the registration of the broker. */
  host: ReplicaManager | undefined;
}

const joinPollMs = 100;
const folder = 'broker';

export class BrokerUnderTest {
  readonly id: BrokerId;
  readonly process: SimulatedProcess;
  readonly #options: BrokerUnderTestOptions;
  #life: BrokerIncarnation | undefined;

  constructor(options: BrokerUnderTestOptions) {
    this.#options = options;
    this.id = brokerId(100 + options.number);
    this.process = options.simulation.addProcess(this.name, (ports) => this.#boot(ports));
    this.process.start();
  }

  get name(): string {
    return `b${this.#options.number}`;
  }

  /** The broker of the current process. The broker is undefined while its process is starting or stopped. */
  get life(): BrokerIncarnation | undefined {
    return this.process.state !== 'down' && this.#life?.start === this.process.starts ? this.#life : undefined;
  }

  async #boot(ports: ProcessPorts): Promise<void> {
    const start = this.process.starts;
    const onFatal = (fault: unknown): void => {
      if (fault instanceof InvariantError)
        this.#options.simulation.world.fail({ what: fault.message, facts: fault.facts, cause: fault });
      else if (fault instanceof FaultError) ports.exit(fault);
      else throw fault;
    };
    try {
      await this.#start(ports, start, onFatal);
    } catch (fault) {
      onFatal(fault);
    }
  }

  async #start(ports: ProcessPorts, start: number, onFatal: (fault: unknown) => void): Promise<void> {
    const { voters, onImage } = this.#options;
    const clusterId = await this.#untilFounded(ports);
    const { clock, random, disk } = ports;
    const opened = await StorageDirectory.open({ disk, folder, random, nodeId: nodeId(this.id), clusterId });
    if (!opened.ok) throw new FaultError('the directory of a broker belongs to it', { problem: opened.problem });
    const { directoryId } = opened.value;
    const observer = new MetadataObserver({
      ...ports,
      clusterId,
      voters,
      machine: new MetadataStateMachine(metadataQuorumCodecs.log),
      codecs: metadataQuorumCodecs.service,
      follow: metadataQuorumCodecs.follow,
      onFatal,
    });
    let onRegistered: (epoch: BrokerEpoch) => void = () => {};
    const registered = new Promise<BrokerEpoch>((resolve) => {
      onRegistered = resolve;
    });
    const member = this.#makeMember(ports, { clusterId, observer, onFatal, onRegistered, directoryId });
    const life: BrokerIncarnation = { start, ports, observer, host: undefined };
    const transport = new ReplicaTransport({
      ...ports,
      codec: replicaFrameCodec,
      limits: replicaTransportLimitsDefault,
      catchUpBytesPerSecond: () => Infinity,
      self: () =>
        member.epoch === undefined ? undefined : { clusterId, brokerId: this.id, brokerEpoch: member.epoch },
      findBroker: (id) => {
        const known = observer.image.brokers.get(id);
        return known && { brokerEpoch: known.brokerEpoch, peerEndpoint: known.endpoints.peer };
      },
      events: {
        onMessage: (from, key, message) => life.host?.onMessage(from, key, message),
        onLinkLost: (broker) => life.host?.onLinkLost(broker),
        readForPeer: (key, from) => life.host?.readForPeer(key, from) ?? Promise.resolve(undefined),
      },
      onFault: onFatal,
    });
    observer.onChange(({ after }) => {
      onImage(after);
      transport.closeStale();
    });
    await ports.network.listen({ endpoint: `${this.name}:7191`, methods: transport.methods });
    observer.start();
    member.start();
    this.#life = life;
    const brokerEpoch = await registered;
    const controller = new BatchingControllerClient({
      brokerId: this.id,
      brokerEpoch,
      quorum: observer,
      clock,
      requestId: () => uniqueIdFromBytes(random.bytes(16)),
    });
    life.host = await ReplicaManager.start({
      ...ports,
      ...this.#options,
      brokerId: this.id,
      brokerEpoch,
      directory: directoryId,
      folder: `${folder}/partitions`,
      maintenanceRates: { scrub: { bytesPerSecond: 1_000_000, roundMs: 2_000 }, compaction: testCompaction },
      quorum: observer,
      peers: transport,
      controller,
      onFatal,
    });
  }

  async #untilFounded({ clock }: ProcessPorts): Promise<ClusterId> {
    for (;;) {
      const clusterId = this.#options.clusterId();
      if (clusterId !== undefined) return clusterId;
      await delay(clock, joinPollMs);
    }
  }

  #makeMember({ clock, random, eventLog }: ProcessPorts, place: BrokerPlace): BrokerLifecycleDriver {
    return new BrokerLifecycleDriver({
      clock,
      eventLog,
      quorum: place.observer,
      registration: {
        brokerId: this.id,
        clusterId: place.clusterId,
        incarnation: incarnationId(uniqueIdFromBytes(random.bytes(16))),
        directories: [place.directoryId],
        rack: undefined,
        endpoints: { api: `${this.name}:7091`, peer: `${this.name}:7191` },
        features: featureDefinitions.map(({ name, levelMin, levelMax }) => ({ name, levelMin, levelMax })),
      },
      timing: brokerTimingDefault,
      onRegistered: place.onRegistered,
      onFatal: place.onFatal,
    });
  }
}

interface BrokerPlace {
  readonly clusterId: ClusterId;
  readonly observer: MetadataObserver;
  readonly directoryId: StorageDirectory['directoryId'];
  readonly onRegistered: (brokerEpoch: BrokerEpoch) => void;
  readonly onFatal: (fault: unknown) => void;
}
