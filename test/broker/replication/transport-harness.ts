/**
 * Brokers with a real replication transport on the simulated network. Each broker records its messages and events, and
 * counts its timers and connections.
 */
import { expect } from 'vitest';
import { brokerEpoch, indexZero, leaderEpoch, offset } from '../../../src/base/positions.ts';
import {
  brokerId,
  clusterId,
  directoryId,
  topicId,
  type BrokerId,
  type TopicIdPartition,
} from '../../../src/base/ids.ts';
import type { CorruptPush } from '../../../src/broker/replication/acceptor.ts';
import {
  ReplicaTransport,
  replicaTransportLimitsDefault,
  type KnownBroker,
  type ReplicaTransportLimits,
} from '../../../src/broker/replication/transport.ts';
import type { AttachMessage, LocalBroker, PartitionMessage, ProgressMessage } from '../../../src/partition/messages.ts';
import type { Clock, Timer } from '../../../src/ports/clock.ts';
import { streamLimitsDefault, type Channel, type Network } from '../../../src/ports/stream.ts';
import type { ProcessPorts } from '../../../src/simulation/process.ts';
import { Simulation } from '../../../src/simulation/simulation.ts';
import { replicaFrameCodec } from '../../../src/wire/internal/replication.ts';

export const cluster = clusterId('c'.repeat(32));

export function keyOf(partition: number): TopicIdPartition {
  return { topicId: topicId('a'.repeat(32)), partition };
}

const message = { leaderEpoch: leaderEpoch(4), brokerEpoch: brokerEpoch(11), placedAt: indexZero, session: 1 };

export function attach(session: number): AttachMessage {
  const directory = directoryId('d'.repeat(32));
  return {
    type: 'attach',
    ...message,
    session,
    directory,
    lastEpoch: undefined,
    logEndOffset: offset(0),
    creditBytes: 10,
  };
}

export function progress(next: number, session = 1): ProgressMessage {
  const at = offset(next);
  return {
    type: 'progress',
    ...message,
    session,
    written: at,
    durable: at,
    highWatermark: at,
    logStartOffset: offset(0),
    creditBytes: 9,
  };
}

export interface ReceivedMessage {
  readonly from: number;
  readonly partition: number;
  readonly message: PartitionMessage;
}

/** One broker with all its registrations. */
export class TestBroker {
  readonly id: BrokerId;
  readonly received: ReceivedMessage[] = [];
  readonly lostConnections: number[] = [];
  readonly corruptPushes: CorruptPush[] = [];
  sentMessages = 0;
  channels = 0;
  readonly timers = new Set<Timer>();
  transport: ReplicaTransport | undefined;

  constructor(number: number) {
    this.id = brokerId(number);
  }

  get name(): string {
    return `b${this.id}`;
  }

  /** Short descriptions of the received messages. */
  get lines(): readonly string[] {
    return this.received.map(({ from, partition, message }) => {
      const detail = message.type === 'progress' ? message.written : message.session;
      return `${from}/${partition} ${message.type} ${detail}`;
    });
  }
}

export interface TransportHarnessOptions {
  readonly brokers?: number;
  readonly limits?: Partial<ReplicaTransportLimits>;
  readonly catchUpBytesPerSecond?: number;
  readonly windowBytes?: number;
  readonly self?: (user: TestBroker) => LocalBroker;
}

export class TransportHarness {
  readonly simulation: Simulation;
  readonly brokers: readonly TestBroker[];
  /** The newest metadata, which all brokers share. */
  readonly known = new Map<BrokerId, KnownBroker>();

  constructor(options: TransportHarnessOptions = {}) {
    const { brokers = 2, windowBytes } = options;
    const streamLimits = { ...streamLimitsDefault, windowBytes: windowBytes ?? streamLimitsDefault.windowBytes };
    this.simulation = new Simulation({ seed: 3, streamLimits });
    this.brokers = Array.from({ length: brokers }, (_, at) => new TestBroker(at + 1));
    for (const user of this.brokers) {
      this.known.set(user.id, { brokerEpoch: brokerEpoch(10), peerEndpoint: `${user.name}:7191` });
      this.simulation.addProcess(user.name, (ports) => this.#boot(user, ports, options));
    }
    for (const process of this.simulation.processes) process.start();
  }

  broker(number: number): TestBroker {
    const user = this.brokers[number - 1];
    if (user === undefined) throw new Error(`there is no broker ${number}`);
    return user;
  }

  /** Runs a function in the process of the broker. */
  runOn(number: number, act: (transport: ReplicaTransport) => void): void {
    const { name } = this.broker(number);
    this.simulation.mustFindProcess(name).run(() => {
      const { transport } = this.broker(number);
      if (transport === undefined) throw new Error('a process that runs has a transport');
      act(transport);
    });
  }

  async advance(ms: number): Promise<void> {
    await this.simulation.run({ untilMs: this.simulation.world.nowMs + ms });
    expect(this.simulation.world.problem).toBeUndefined();
  }

  /** Registers the broker again with the given epoch. The process of the broker uses the new registration. */
  register(number: number, epoch: number): void {
    const { id, name } = this.broker(number);
    this.known.set(id, { brokerEpoch: brokerEpoch(epoch), peerEndpoint: `${name}:7191` });
    for (const user of this.brokers) user.transport?.closeStale();
  }

  async #boot(
    user: TestBroker,
    ports: ProcessPorts,
    { limits, catchUpBytesPerSecond = Infinity, self }: TransportHarnessOptions,
  ): Promise<void> {
    user.timers.clear();
    const registeredEpoch = this.known.get(user.id)?.brokerEpoch ?? brokerEpoch(10);
    const transport = new ReplicaTransport({
      eventLog: ports.eventLog,
      clock: countedClock(user, ports.clock),
      network: countedNetwork(user, ports.network),
      codec: replicaFrameCodec,
      limits: { ...replicaTransportLimitsDefault, ...limits },
      catchUpBytesPerSecond: () => catchUpBytesPerSecond,
      self: () => self?.(user) ?? { clusterId: cluster, brokerId: user.id, brokerEpoch: registeredEpoch },
      findBroker: (broker) => this.known.get(broker),
      events: {
        onMessage: (from, { partition }, message) => void user.received.push({ from, partition, message }),
        onLinkLost: (broker) => void user.lostConnections.push(broker),
        readForPeer: () => Promise.resolve(undefined),
      },
      onFault: (fault) => {
        throw fault;
      },
      onCorruptPush: (corruptPushes) => void user.corruptPushes.push(corruptPushes),
    });
    user.transport = transport;
    await ports.network.listen({ endpoint: `${user.name}:7191`, methods: transport.methods });
  }
}

function countedClock({ timers }: TestBroker, clock: Clock): Clock {
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    callSoon: (action) => clock.callSoon(action),
    callAfterMs(delayMs, action) {
      const inner = clock.callAfterMs(delayMs, () => {
        timers.delete(timer);
        action();
      });
      const timer: Timer = {
        cancel() {
          timers.delete(timer);
          inner.cancel();
        },
      };
      timers.add(timer);
      return timer;
    },
  };
}

function countedNetwork(user: TestBroker, network: Network): Network {
  return {
    listen: (options) => network.listen(options),
    listenFrames: (options) => network.listenFrames(options),
    channel(endpoint): Channel {
      user.channels += 1;
      const channel = network.channel(endpoint);
      return {
        endpoint,
        close: () => channel.close(),
        open(method, options, handlers) {
          const stream = channel.open(method, options, handlers);
          return {
            get creditBytes() {
              return stream.creditBytes;
            },
            send(parts) {
              user.sentMessages += 1;
              stream.send(parts);
            },
            release: (bytes) => stream.release(bytes),
            end: () => stream.end(),
            reset: () => stream.reset(),
          };
        },
      };
    },
  };
}
