/**
 * A connection to another broker for one kind of message: `tail`, `catch-up` or `control`. The connection opens on
 * demand and closes when it is idle. The machine of the other broker can disappear without closing the connection. The
 * link therefore requests acknowledgements and drops the connection after a timeout.
 */
import { assert } from '../../base/assert.ts';
import type { Status } from '../../base/status.ts';
import type { ReplicaHello } from '../../partition/messages.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Channel, Network, OpenedStream, OwnedParts } from '../../ports/stream.ts';
import { AssignedPartitionNumbers, replicateMethod, type ReplicaCodec } from './protocol.ts';

export interface ReplicaLinkLimits {
  /** Delay before the link connects again. The delay doubles after each failed attempt, up to `redialMsMax`. */
  readonly redialMsMin: number;
  readonly redialMsMax: number;
  readonly ackTimeoutMs: number;
  readonly idleMs: number;
}

export const replicaLinkLimitsDefault: ReplicaLinkLimits = {
  redialMsMin: 50,
  redialMsMax: 1000,
  ackTimeoutMs: 2000,
  idleMs: 30_000,
};

export interface ReplicaLinkOptions {
  readonly clock: Clock;
  readonly network: Network;
  readonly codec: ReplicaCodec;
  readonly limits: ReplicaLinkLimits;
  readonly endpoint: string;
  readonly hello: ReplicaHello;
  /** Called when flow control no longer blocks the stream. */
  readonly onRoom: () => void;
  /**
   * Called when the connection was lost, but not after `close` or an idle timeout. `hasLostMessages` is true if any
   * messages were sent on the connection, because they may not have arrived.
   */
  readonly onLost: (status: Status | undefined, hasLostMessages: boolean) => void;
}

class PeerConnection {
  readonly channel: Channel;
  readonly stream: OpenedStream;
  readonly openedMs: number;
  readonly numbers = new AssignedPartitionNumbers();
  /** True if the connection has sent messages that the replicas must repeat after a connection loss. */
  hasSentMessages = false;
  sentMs: number;
  /** True if data was sent after the last request for an acknowledgement. */
  hasUnacknowledged = false;
  ackRequestedMs: number | undefined;
  sentBytes = 0;
  /** Number of bytes that were sent before the last request for an acknowledgement. */
  ackRequestedBytes = 0;
  /** Size of the flow control window: the number of bytes that the stream may send without a window update. */
  readonly windowBytes: number;
  /** Number of bytes that this machine had sent to the network at the last check. */
  flushedBytes = 0;
  acknowledgedBytes = 0;
  blockedSinceMs: number | undefined;
  checkTimer: { readonly timer: Timer; readonly atMs: number } | undefined;

  constructor(channel: Channel, stream: OpenedStream, openedMs: number) {
    this.channel = channel;
    this.stream = stream;
    this.openedMs = openedMs;
    this.sentMs = openedMs;
    this.windowBytes = stream.creditBytes;
  }
}

export class ReplicaLink {
  readonly #options: ReplicaLinkOptions;
  #connection: PeerConnection | undefined;
  #redialMs: number;
  #redialAtMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: ReplicaLinkOptions) {
    this.#options = options;
    this.#redialMs = options.limits.redialMsMin;
  }

  /** Connects if necessary. Returns undefined while the link cannot connect. */
  open(): AssignedPartitionNumbers | undefined {
    return (this.#connection ?? this.#dial())?.numbers;
  }

  /** Milliseconds until the link may connect again, or 0 if it may connect now. */
  get redialInMs(): number {
    return Math.max(0, this.#redialAtMs - this.#options.clock.monotonicMs());
  }

  get hasRoom(): boolean {
    return this.#connection !== undefined && this.#connection.stream.creditBytes > 0;
  }

  send(ownedParts: OwnedParts): void {
    this.sendUntracked(ownedParts);
    if (this.#connection !== undefined) this.#connection.hasSentMessages = true;
  }

  /** Sends a message that belongs to no replica. Sending it does not set the argument `hasLostMessages` of `onLost`. */
  sendUntracked(ownedParts: OwnedParts): void {
    const connection = this.#connection;
    assert(connection !== undefined && this.hasRoom, 'a message must be sent only when the stream has credit');
    for (const { length } of ownedParts) connection.sentBytes += length;
    connection.stream.send(ownedParts);
    connection.sentMs = this.#options.clock.monotonicMs();
    if (connection.hasUnacknowledged) return;
    connection.hasUnacknowledged = true;
    this.#scheduleCheck(connection, this.#options.limits.ackTimeoutMs / 2);
  }

  close(): void {
    this.#isClosed = true;
    this.#detach()?.channel.close();
  }

  #dial(): PeerConnection | undefined {
    const { clock, network, endpoint, codec, hello } = this.#options;
    const openedMs = clock.monotonicMs();
    if (this.#isClosed || openedMs < this.#redialAtMs) return undefined;
    const channel = network.channel(endpoint);
    const stream = channel.open(
      replicateMethod,
      { deadlineMs: undefined, headers: {} },
      {
        onMessage: (ownedMessage) => this.#onAck(channel, ownedMessage.length),
        onCredit: () => {
          if (this.#connection?.channel === channel) this.#options.onRoom();
        },
        onEnd() {},
        onClose: (status) => this.#onClose(channel, status),
      },
    );
    const connection = new PeerConnection(channel, stream, openedMs);
    this.#connection = connection;
    // If the endpoint is invalid, flow control blocks the stream, and the stream later calls `onClose`.
    if (this.hasRoom) this.sendUntracked(codec.encodeHello(hello));
    return connection;
  }

  #onAck(channel: Channel, receivedBytes: number): void {
    const connection = this.#connection;
    if (connection?.channel !== channel) return;
    connection.stream.release(receivedBytes);
    connection.ackRequestedMs = undefined;
    connection.acknowledgedBytes = Math.max(connection.acknowledgedBytes, connection.ackRequestedBytes);
  }

  #onClose(channel: Channel, status: Status): void {
    channel.close();
    if (this.#connection?.channel === channel) this.#onLost(status);
  }

  #onLost(status: Status | undefined): void {
    const connection = this.#detach();
    if (connection === undefined) return;
    connection.channel.close();
    const { clock, limits, onLost } = this.#options;
    const nowMs = clock.monotonicMs();
    const wasStable = nowMs - connection.openedMs >= limits.redialMsMax;
    this.#redialMs = wasStable ? limits.redialMsMin : Math.min(2 * this.#redialMs, limits.redialMsMax);
    this.#redialAtMs = nowMs + this.#redialMs;
    onLost(status, connection.hasSentMessages);
  }

  #detach(): PeerConnection | undefined {
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.checkTimer?.timer.cancel();
    return connection;
  }

  #scheduleCheck(connection: PeerConnection, delayMs: number): void {
    const { clock } = this.#options;
    const atMs = clock.monotonicMs() + Math.ceil(delayMs);
    if (connection.checkTimer !== undefined && connection.checkTimer.atMs <= atMs) return;
    connection.checkTimer?.timer.cancel();
    const timer = clock.callAfterMs(Math.ceil(delayMs), () => {
      connection.checkTimer = undefined;
      if (this.#connection === connection) this.#checkLiveness(connection);
    });
    connection.checkTimer = { timer, atMs };
  }

  #checkLiveness(connection: PeerConnection): void {
    const { clock, codec, limits } = this.#options;
    const nowMs = clock.monotonicMs();
    const { creditBytes } = connection.stream;
    const leftBytes = connection.sentBytes + creditBytes - connection.windowBytes;
    // On a slow connection, the request for an acknowledgement waits behind data that was sent before it. The timeout
    // therefore starts again whenever the other broker has accepted more data. The last `windowBytes` bytes do not
    // count as accepted, because flow control lets the link send these bytes even if the other broker has crashed.
    const takenBytes = Math.max(connection.acknowledgedBytes, leftBytes - connection.windowBytes);
    if (takenBytes > connection.acknowledgedBytes && connection.ackRequestedMs !== undefined)
      connection.ackRequestedMs = nowMs;
    if (creditBytes > 0) connection.blockedSinceMs = undefined;
    else if (leftBytes > connection.flushedBytes) connection.blockedSinceMs = nowMs;
    else connection.blockedSinceMs ??= nowMs;
    connection.flushedBytes = leftBytes;
    connection.acknowledgedBytes = takenBytes;
    const waitingSinceMs = connection.ackRequestedMs ?? connection.blockedSinceMs;
    if (waitingSinceMs !== undefined) {
      const leftMs = waitingSinceMs + limits.ackTimeoutMs - nowMs;
      if (leftMs <= 0) this.#onLost(undefined);
      else this.#scheduleCheck(connection, leftMs);
    } else if (connection.hasUnacknowledged) {
      const request = codec.encodeAckRequest();
      for (const { length } of request) connection.sentBytes += length;
      connection.stream.send(request);
      connection.ackRequestedMs = nowMs;
      connection.ackRequestedBytes = connection.sentBytes;
      connection.hasUnacknowledged = false;
      this.#scheduleCheck(connection, limits.ackTimeoutMs / 2);
    } else if (nowMs - connection.sentMs < limits.idleMs) {
      this.#scheduleCheck(connection, connection.sentMs + limits.idleMs - nowMs);
    } else this.#closeIdle(connection);
  }

  /** Closes an idle connection: ends the stream, and closes the channel after `ackTimeoutMs`. */
  #closeIdle({ stream, channel }: PeerConnection): void {
    this.#detach();
    if (stream.creditBytes > 0) stream.send(this.#options.codec.encodeClose());
    stream.end();
    this.#options.clock.callAfterMs(this.#options.limits.ackTimeoutMs, () => channel.close());
  }
}
