/**
 * A broker without partitions: it registers, follows the log and sends heartbeats. The simulation stops or crashes the
 * broker. Every process of the broker has a new incarnation. The broker has no listener, so the port checks of the
 * controller always find a closed port, even if the broker is only slow.
 */
import { InvariantError, FaultError } from '../../../src/base/assert.ts';
import type { BrokerEpoch } from '../../../src/base/positions.ts';
import {
  brokerId,
  directoryId,
  incarnationId,
  uniqueIdFromBytes,
  type BrokerId,
  type ClusterId,
  type IncarnationId,
} from '../../../src/base/ids.ts';
import type { FeatureDefinition } from '../../../src/metadata/features.ts';
import { delay } from '../../../src/ports/clock.ts';
import { MetadataObserver } from '../../../src/quorum/observer.ts';
import type { ProcessPorts, SimulatedProcess } from '../../../src/simulation/process.ts';
import type { Simulation } from '../../../src/simulation/simulation.ts';
import { metadataQuorumCodecs } from '../../../src/wire/internal/quorum.ts';
import type { ReferenceLog } from './reference-log.ts';

export interface StubBrokerOptions {
  readonly simulation: Simulation;
  readonly number: number;
  readonly rack: string | undefined;
  readonly voters: readonly string[];
  /** The cluster id is undefined until the cluster exists. */
  readonly clusterId: () => ClusterId | undefined;
  readonly log: ReferenceLog;
  /** Features of the release that the next process of a node runs. */
  readonly featuresOf: (name: string) => readonly FeatureDefinition[];
}

const heartbeatMs = 250;
const waitMs = 2000;

interface StubIncarnation {
  readonly start: number;
  readonly features: readonly FeatureDefinition[];
  readonly observer: MetadataObserver;
  readonly ports: ProcessPorts;
  epoch: BrokerEpoch | undefined;
  isLeaving: boolean;
}

export class StubBroker {
  readonly id: BrokerId;
  readonly process: SimulatedProcess;
  readonly #options: StubBrokerOptions;
  #life: StubIncarnation | undefined;

  constructor(options: StubBrokerOptions) {
    this.#options = options;
    this.id = brokerId(100 + options.number);
    this.process = options.simulation.addProcess(`b${options.number}`, (ports) => this.#boot(ports));
    this.process.start();
  }

  get observer(): MetadataObserver | undefined {
    return this.#running?.observer;
  }

  /**
   * Transfers the leaderships of the broker, removes its registration, and sends nothing until the process starts
   * again.
   */
  shutDown(): void {
    const life = this.#running;
    if (life?.epoch === undefined || life.isLeaving) return;
    const { epoch } = life;
    // The simulated broker stops immediately, although a paused process would stop later.
    life.isLeaving = true;
    this.process.run(() => {
      const request = {
        requestId: this.#draw(life),
        command: { type: 'shut-down-broker', brokerId: this.id, brokerEpoch: epoch },
      } as const;
      void life.observer.request(request, waitMs).then(() => this.#beat(life, epoch, true));
    });
  }

  get kafkaEndpoint(): string {
    return `b${this.#options.number}:9092`;
  }

  /** Returns true after the broker has removed its registration. Only a new process of the broker registers again. */
  registerAgainIfLeaving(): void {
    if (this.#running?.isLeaving !== true) return;
    this.process.crash();
    if (this.process.state === 'down') this.process.start();
  }

  get #running(): StubIncarnation | undefined {
    return this.process.state !== 'down' && this.#life?.start === this.process.starts ? this.#life : undefined;
  }

  async #boot(ports: ProcessPorts): Promise<void> {
    const { clusterId, voters, log, simulation, featuresOf } = this.#options;
    const start = this.process.starts;
    const features = featuresOf(this.process.name);
    let cluster = clusterId();
    while (cluster === undefined) {
      await delay(ports.clock, heartbeatMs);
      cluster = clusterId();
    }
    const observer = new MetadataObserver({
      ...ports,
      clusterId: cluster,
      voters,
      machine: log.makeMachine(this.process.name, features),
      codecs: metadataQuorumCodecs.service,
      follow: metadataQuorumCodecs.follow,
      onFatal: (fault) => {
        if (fault instanceof InvariantError)
          simulation.world.fail({ what: fault.message, facts: fault.facts, cause: fault });
        else if (fault instanceof FaultError) ports.exit(fault);
        else throw fault;
      },
    });
    observer.start();
    const life: StubIncarnation = { start, features, observer, ports, epoch: undefined, isLeaving: false };
    this.#life = life;
    await this.#live(life, cluster);
  }

  /**
   * Registers the broker and sends heartbeats until the process stops. The broker registers again when another
   * registration has replaced its registration.
   */
  async #live(life: StubIncarnation, clusterId: ClusterId): Promise<void> {
    const incarnation = incarnationId(this.#draw(life));
    while (!life.isLeaving) {
      life.epoch ??= await this.#register(life, clusterId, incarnation);
      const isInForce = life.epoch === undefined || (await this.#beat(life, life.epoch, false));
      if (!isInForce) life.epoch = undefined;
      await delay(life.ports.clock, heartbeatMs);
    }
  }

  /**
   * Returns undefined if a delayed command of an earlier process has replaced the registration. A registration is
   * rejected while the session of the earlier process is valid.
   */
  async #register(
    life: StubIncarnation,
    clusterId: ClusterId,
    incarnation: IncarnationId,
  ): Promise<BrokerEpoch | undefined> {
    const { number, rack } = this.#options;
    const { observer } = life;
    const command = {
      type: 'register-broker',
      brokerId: this.id,
      clusterId,
      incarnation,
      directories: [directoryId(number.toString(16).padStart(32, '0'))],
      rack,
      endpoints: { api: `b${number}:7091`, peer: `b${number}:7191` },
      features: life.features.map(({ name, levelMin, levelMax }) => ({ name, levelMin, levelMax })),
    } as const;
    const reply = await observer.request({ requestId: this.#draw(life), command }, waitMs);
    const isSeen = reply.type === 'done' && (await observer.waitUntilRevision(reply.revision, waitMs)).ok;
    const registration = isSeen ? observer.image.brokers.get(this.id) : undefined;
    return registration?.incarnation === incarnation ? registration.brokerEpoch : undefined;
  }

  /** Returns false if the registration is no longer valid. */
  async #beat({ observer }: StubIncarnation, brokerEpoch: BrokerEpoch, isLeaving: boolean): Promise<boolean> {
    const { revision } = observer.image;
    const { kafkaEndpoint } = this;
    const heartbeat = { brokerId: this.id, brokerEpoch, revision, isLeaving, kafkaEndpoint };
    const heard = await observer.heartbeat(heartbeat, waitMs);
    return heard === undefined || heard.state !== undefined;
  }

  #draw({ ports }: StubIncarnation): string {
    return uniqueIdFromBytes(ports.random.bytes(16));
  }
}
