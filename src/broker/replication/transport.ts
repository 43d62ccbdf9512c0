/**
 * Exchanges messages with the replicas on other brokers. Batches and control messages use separate connections, so that
 * batches do not delay acknowledgements. If a broker cannot be reached, the transport drops the messages for that
 * broker. This is safe because replicas repeat lost messages.
 */
import type { BrokerEpoch, Offset } from '../../base/positions.ts';
import { topicIdPartitionText, type BrokerId, type TopicIdPartition } from '../../base/ids.ts';
import { ok, refused } from '../../base/result.ts';
import { statusOf, type Status } from '../../base/status.ts';
import type {
  ControlMessage,
  LocalBroker,
  PushMessage,
  ReadBatchesResponse,
  ReplicaLane,
} from '../../partition/messages.ts';
import type { Clock } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { Network, StreamAcceptor } from '../../ports/stream.ts';
import { acceptUnary, callUnary } from '../../ports/unary.ts';
import { RateLimiter } from './throttle.ts';
import { ControlQueue } from './control-queue.ts';
import {
  readBatchesMethod,
  replicateMethod,
  type PushLane as PushLaneName,
  type ReplicaCodec,
  type ReplicaPeerEvents,
  type ReplicaPeers,
} from './protocol.ts';
import { PushQueue } from './push-queue.ts';
import { ReplicaAcceptor, type CorruptPush } from './acceptor.ts';
import { ReplicaLink, replicaLinkLimitsDefault, type ReplicaLinkLimits } from './link.ts';

export interface ReplicaTransportLimits extends ReplicaLinkLimits {
  readonly controlMessagesMax: number;
  readonly pushesMax: number;
  readonly batchBytesMax: number;
}

export const replicaTransportLimitsDefault: ReplicaTransportLimits = {
  ...replicaLinkLimitsDefault,
  controlMessagesMax: 32_768,
  pushesMax: 32_768,
  batchBytesMax: 8 * 1024 * 1024,
};

export interface KnownBroker {
  readonly brokerEpoch: BrokerEpoch;
  readonly peerEndpoint: string;
}

export interface ReplicaTransportOptions {
  readonly clock: Clock;
  readonly network: Network;
  readonly codec: ReplicaCodec;
  readonly eventLog: EventLog;
  readonly limits: ReplicaTransportLimits;
  /** Maximum total rate at which this broker sends data to replicas that catch up; `Infinity` disables the limit. */
  readonly catchUpBytesPerSecond: () => number;
  /** Ids and epoch of this broker; undefined until this process has registered, and while the process stops. */
  readonly self: () => LocalBroker | undefined;
  readonly findBroker: (broker: BrokerId) => KnownBroker | undefined;
  readonly events: ReplicaPeerEvents;
  readonly onCorruptPush?: (corrupt: CorruptPush) => void;
  readonly onFault: (fault: unknown) => void;
}

const readBatchesMsMax = 10_000;
const otherCluster = statusOf('failed-precondition', 'this broker belongs to another cluster or is not registered yet');
const notReadable = statusOf('not-found', 'this broker has no readable batch at the requested offset');

/** Connections from this broker to another broker. If either broker registers again, new connections replace them. */
interface BrokerConnections {
  readonly broker: KnownBroker;
  readonly localBroker: LocalBroker;
  readonly links: readonly ReplicaLink[];
  readonly control: ControlQueue;
  readonly pushQueues: Readonly<Record<PushLaneName, PushQueue>>;
}

export class ReplicaTransport implements ReplicaPeers {
  readonly methods: ReadonlyMap<string, StreamAcceptor>;
  readonly #options: ReplicaTransportOptions;
  readonly #acceptor: ReplicaAcceptor;
  readonly #connections = new Map<BrokerId, BrokerConnections>();
  readonly #rateLimiters: Readonly<Record<PushLaneName, RateLimiter>>;
  readonly #logged = new Set<string>();
  #isClosed = false;

  constructor(options: ReplicaTransportOptions) {
    const { clock, limits, findBroker } = options;
    this.#options = options;
    this.#acceptor = new ReplicaAcceptor({
      ...options,
      self: () => (this.#isClosed ? undefined : options.self()),
      latestEpochOf: (broker) => findBroker(broker)?.brokerEpoch,
      onStreamLost: (broker) => this.#findConnections(broker)?.control.reportLoss(),
      onCorruptPush: (corrupt) => this.#onCorruptPush(corrupt),
      batchBytesMax: limits.batchBytesMax,
    });
    this.methods = new Map([
      [replicateMethod, this.#acceptor.accept],
      [readBatchesMethod, this.#serveReadBatches()],
    ]);
    this.#rateLimiters = {
      tail: new RateLimiter(clock, () => Number.POSITIVE_INFINITY),
      'catch-up': new RateLimiter(clock, options.catchUpBytesPerSecond),
    };
  }

  /** Number of bytes that this broker has sent to replicas that catch up. */
  get catchUpBytes(): number {
    return this.#rateLimiters['catch-up'].sentBytes;
  }

  send(to: BrokerId, key: TopicIdPartition, message: ControlMessage): void {
    this.#findConnections(to)?.control.enqueue(key, message);
  }

  push(
    to: BrokerId,
    key: TopicIdPartition,
    lane: PushLaneName,
    read: () => Promise<PushMessage | undefined>,
  ): Promise<boolean> {
    return this.#findConnections(to)?.pushQueues[lane].add(key, read) ?? Promise.resolve(false);
  }

  async readBatches(of: BrokerId, key: TopicIdPartition, from: Offset): Promise<ReadBatchesResponse | undefined> {
    const { findBroker, self: localBroker, network, codec } = this.#options;
    const [known, clusterId] = [findBroker(of), localBroker()?.clusterId];
    if (this.#isClosed || known === undefined || clusterId === undefined) return undefined;
    const channel = network.channel(known.peerEndpoint);
    const request = [codec.readBatchesRequest.encode({ clusterId, key, from })];
    const options = { deadlineMs: readBatchesMsMax, headers: {} };
    const reply = await callUnary(channel, { method: readBatchesMethod, request, options });
    channel.close();
    const batches = reply.ok ? codec.readBatchesResponse.decode(reply.value) : reply;
    return batches.ok ? batches.value : undefined;
  }

  /**
   * Closes each connection that belongs to an earlier registration of this broker or of the other broker. Call this
   * method after a metadata change.
   */
  closeStale(): void {
    for (const [broker, connections] of this.#connections)
      if (!this.#isCurrent(broker, connections)) this.#disconnect(broker, connections);
    this.#acceptor.closeStale();
  }

  close(): void {
    this.#isClosed = true;
    for (const [broker, connections] of this.#connections) this.#disconnect(broker, connections);
    this.#acceptor.closeStale();
  }

  #serveReadBatches(): StreamAcceptor {
    const { self, events, codec, onFault } = this.#options;
    return acceptUnary(async (_call, ownedRequest) => {
      const request = codec.readBatchesRequest.decode(ownedRequest);
      if (!request.ok) return refused(statusOf('invalid-argument', request.problem.why));
      const { clusterId, key, from } = request.value;
      if (this.#isClosed || clusterId !== self()?.clusterId) return refused(otherCluster);
      const batches = await events.readForPeer(key, from);
      return batches === undefined ? refused(notReadable) : ok([codec.readBatchesResponse.encode(batches)]);
    }, onFault);
  }

  #findConnections(to: BrokerId): BrokerConnections | undefined {
    const connections = this.#connections.get(to);
    if (connections !== undefined && this.#isCurrent(to, connections)) return connections;
    if (connections !== undefined) this.#disconnect(to, connections);
    const [localBroker, known] = [this.#options.self(), this.#options.findBroker(to)];
    if (this.#isClosed || localBroker === undefined || known === undefined) return undefined;
    const opened = this.#connect(to, known, localBroker);
    this.#connections.set(to, opened);
    return opened;
  }

  #isCurrent(broker: BrokerId, { broker: known, localBroker }: BrokerConnections): boolean {
    const newest = this.#options.findBroker(broker);
    return (
      newest?.brokerEpoch === known.brokerEpoch &&
      newest.peerEndpoint === known.peerEndpoint &&
      this.#options.self()?.brokerEpoch === localBroker.brokerEpoch
    );
  }

  #connect(to: BrokerId, known: KnownBroker, localBroker: LocalBroker): BrokerConnections {
    const { limits, codec, clock } = this.#options;
    const { clusterId, brokerId: from, brokerEpoch: fromEpoch } = localBroker;
    const links: ReplicaLink[] = [];
    const openLink = (lane: ReplicaLane, queue: () => ControlQueue | PushQueue): ReplicaLink => {
      const link = new ReplicaLink({
        ...this.#options,
        endpoint: known.peerEndpoint,
        hello: { clusterId, from, fromEpoch, to, toEpoch: known.brokerEpoch, lane },
        onRoom: () => queue().sendPending(),
        onLost: (status, hasLostMessages) => {
          queue().drop();
          control.reportLoss();
          this.#onLost(to, status, hasLostMessages);
        },
      });
      links.push(link);
      return link;
    };
    const openLane = (lane: PushLaneName): PushQueue => {
      const link = openLink(lane, () => queue);
      const queue: PushQueue = new PushQueue({
        clock,
        codec,
        link,
        rateLimiter: this.#rateLimiters[lane],
        pushesMax: limits.pushesMax,
        // The followers must learn that this broker has dropped pushes. The transport therefore tells the other broker
        // that the connection was lost, even if the cause was only a full queue. If the connection still works, the
        // transport sends this report after `redialMsMax`.
        onUnreachable: () =>
          control.reportLossLater(Math.ceil(link.redialInMs) || limits.redialMsMax, () =>
            this.#options.events.onLinkLost(to),
          ),
      });
      return queue;
    };
    const controlLink = openLink('control', () => control);
    const control: ControlQueue = new ControlQueue({
      clock,
      codec,
      link: controlLink,
      messagesMax: limits.controlMessagesMax,
    });
    return {
      broker: known,
      localBroker,
      links,
      control,
      pushQueues: { tail: openLane('tail'), 'catch-up': openLane('catch-up') },
    };
  }

  #disconnect(broker: BrokerId, { links, control, pushQueues }: BrokerConnections): void {
    this.#connections.delete(broker);
    for (const link of links) link.close();
    control.close();
    pushQueues.tail.drop();
    pushQueues['catch-up'].drop();
    if (!this.#isClosed) this.#options.events.onLinkLost(broker);
  }

  #onLost(broker: BrokerId, status: Status | undefined, hasLostMessages: boolean): void {
    if (status?.name === 'failed-precondition' || status?.name === 'not-found') {
      const facts = { broker, why: status.message };
      this.#logOnce(`${broker} ${status.message}`, 'info', 'another broker rejected a replication stream', facts);
    }
    if (hasLostMessages) this.#options.events.onLinkLost(broker);
  }

  #onCorruptPush(corrupt: CorruptPush): void {
    const { from, key, problem } = corrupt;
    const name = `${from} ${topicIdPartitionText(key)} ${problem.type}`;
    this.#logOnce(name, 'error', 'dropped corrupt batches from a leader', { ...corrupt });
    this.#options.onCorruptPush?.(corrupt);
  }

  #logOnce(name: string, ...event: Parameters<EventLog['emit']>): void {
    const loggedMax = 256;
    if (this.#logged.has(name) || this.#logged.size >= loggedMax) return;
    this.#logged.add(name);
    this.#options.eventLog.emit(...event);
  }
}
