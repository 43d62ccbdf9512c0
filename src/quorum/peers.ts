/**
 * The connections between voters: this voter opens two streams to each peer, and also one channel for unary calls. This
 * voter also accepts the streams that the peers open.
 */
import { assert } from '../base/assert.ts';
import { mayActAs } from '../base/identity.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import { RingQueue } from '../base/queue.ts';
import { statusOf, statusOk, type Status } from '../base/status.ts';
import type { Clock } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import type {
  AcceptedStream,
  Channel,
  IncomingStream,
  Network,
  OpenedStream,
  StreamAcceptor,
  StreamHandlers,
} from '../ports/stream.ts';
import type { Voter } from '../raft/entry.ts';
import { findHelloProblem, type LocalVoter, type PeerHello, type RaftMessage } from '../raft/messages.ts';
import { peerMethods, type QuorumCodecs } from './codecs.ts';

export interface PeerStreamLimits {
  /** Maximum number of messages that wait on a slow stream. At this limit, the stream drops new messages. */
  readonly waitingMessagesMax: number;
  readonly waitingBytesMax: number;
  /** The delay between two connection attempts doubles from `redialMsMin` to `redialMsMax`. */
  readonly redialMsMin: number;
  readonly redialMsMax: number;
  readonly ackTimeoutMs: number;
}

export const peerStreamLimitsDefault: PeerStreamLimits = {
  waitingMessagesMax: 256,
  waitingBytesMax: 8 * 1024 * 1024,
  redialMsMin: 50,
  redialMsMax: 400,
  ackTimeoutMs: 2000,
};

interface PeerStreamOptions {
  readonly clock: Clock;
  readonly network: Network;
  readonly codecs: QuorumCodecs;
  readonly endpoint: string;
  readonly hello: PeerHello;
  readonly limits: PeerStreamLimits;
  readonly onMessage: (message: RaftMessage) => void;
  readonly onLost: (status: Status) => void;
}

interface OpenStream {
  readonly stream: OpenedStream;
  readonly channel: Channel;
  readonly openedMs: number;
  /** Time at which the first unacknowledged message was sent; undefined if the peer has acknowledged all messages. */
  unansweredSinceMs: number | undefined;
}

/**
 * A stream of messages to another voter (peer). Raft tolerates lost messages better than late messages, so the stream
 * drops messages while the peer is slow or unreachable. If the peer acknowledges no message for `ackTimeoutMs`, this
 * voter opens a new connection. The timeout is needed because the network may fail in only one direction. Such a
 * connection looks intact to the sender.
 */
class PeerStream {
  readonly #options: PeerStreamOptions;
  readonly #waiting: RingQueue<Uint8Array>;
  #waitingBytes = 0;
  #openStream: OpenStream | undefined;
  #redialMs: number;
  #redialAtMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(options: PeerStreamOptions) {
    this.#options = options;
    this.#waiting = new RingQueue(options.limits.waitingMessagesMax);
    this.#redialMs = options.limits.redialMsMin;
  }

  send(message: RaftMessage): void {
    const open = this.#ensureOpen();
    if (open === undefined) return;
    open.unansweredSinceMs ??= this.#options.clock.monotonicMs();
    const bytes = this.#options.codecs.frame.encode({ type: 'raft', message });
    if (this.#waiting.length === 0 && open.stream.creditBytes > 0) {
      open.stream.send([bytes]);
      return;
    }
    if (this.#waitingBytes + bytes.length > this.#options.limits.waitingBytesMax) return;
    if (this.#waiting.push(bytes).ok) this.#waitingBytes += bytes.length;
  }

  close(): void {
    this.#closed = true;
    this.#openStream?.channel.close();
    this.#detach();
  }

  #ensureOpen(): OpenStream | undefined {
    const { clock, limits } = this.#options;
    const nowMs = clock.monotonicMs();
    const current = this.#openStream;
    if (current !== undefined) {
      if (nowMs - (current.unansweredSinceMs ?? nowMs) < limits.ackTimeoutMs) return current;
      this.#detach();
      current.channel.close();
    }
    return this.#closed || nowMs < this.#redialAtMs ? undefined : this.#dial(nowMs);
  }

  #dial(openedMs: number): OpenStream | undefined {
    const { network, endpoint, codecs, hello } = this.#options;
    const channel = network.channel(endpoint);
    const stream = channel.open(
      peerMethods.converse,
      { deadlineMs: undefined, headers: {} },
      {
        onMessage: (ownedMessage) => this.#onMessage(channel, ownedMessage),
        onCredit: () => this.#flush(),
        onEnd() {},
        onClose: (status) => this.#onClose(channel, status),
      },
    );
    this.#openStream = { stream, channel, openedMs, unansweredSinceMs: undefined };
    stream.send([codecs.frame.encode({ type: 'hello', hello })]);
    return this.#openStream;
  }

  #onMessage(channel: Channel, ownedMessage: Uint8Array): void {
    const open = this.#openStream;
    if (open?.channel !== channel) return;
    open.stream.release(ownedMessage.length);
    open.unansweredSinceMs = undefined;
    const message = this.#options.codecs.reply.decode(ownedMessage);
    if (!message.ok) open.stream.reset();
    else if (message.value !== undefined) this.#options.onMessage(message.value);
  }

  #onClose(channel: Channel, status: Status): void {
    channel.close();
    if (this.#openStream?.channel !== channel) return;
    const { clock, limits, onLost } = this.#options;
    const nowMs = clock.monotonicMs();
    // If the stream worked for at least `redialMsMax`, the delay is reset to `redialMsMin`.
    const lasted = nowMs - this.#openStream.openedMs >= limits.redialMsMax;
    this.#redialMs = lasted ? limits.redialMsMin : Math.min(2 * this.#redialMs, limits.redialMsMax);
    this.#redialAtMs = nowMs + this.#redialMs;
    this.#detach();
    onLost(status);
  }

  #flush(): void {
    const stream = this.#openStream?.stream;
    if (stream === undefined) return;
    while (stream.creditBytes > 0) {
      const bytes = this.#waiting.shift();
      if (bytes === undefined) return;
      this.#waitingBytes -= bytes.length;
      stream.send([bytes]);
    }
  }

  #detach(): void {
    this.#openStream = undefined;
    this.#waiting.clear();
    this.#waitingBytes = 0;
  }
}

interface PeerAcceptorOptions {
  readonly clock: Pick<Clock, 'monotonicMs' | 'callAfterMs'>;
  readonly codecs: QuorumCodecs;
  readonly eventLog: EventLog;
  /**
   * Returns the local voter. Returns undefined until the voter belongs to a cluster, and after the voter has stopped.
   */
  readonly self: () => LocalVoter | undefined;
  readonly onMessage: (sender: PeerSender, message: RaftMessage) => void;
}

export interface PeerSender {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
}

/**
 * Maximum number of refused streams that the acceptor reports in the event log. The acceptor reports each problem of a
 * peer only once.
 */
const refusedPeersMax = 64;
/** A peer opens two streams. After the peer reconnects, its two old streams may still look open to this voter. */
const streamsPerVoterMax = 4;
/**
 * Minimum time between two acknowledgements on a stream. This time must be much shorter than `ackTimeoutMs`, and much
 * longer than the time between two messages.
 */
const ackIntervalMs = 250;
/** Time limit for the first message, which a peer sends immediately. */
const helloMsMax = 5_000;

interface AcceptedStreamState {
  readonly hello: PeerHello;
  ackedMs: number;
  receivedMs: number;
}

/**
 * Accepts the streams of other voters. The first message of a stream (hello) identifies the sender and the intended
 * receiver. If the hello is addressed to another cluster, voter or directory, the acceptor closes the stream with an
 * error and writes a message to the event log.
 */
export class PeerAcceptor {
  readonly #options: PeerAcceptorOptions;
  /** Each peer opens two streams, and one of them is for snapshots. */
  readonly #open = new Map<AcceptedStream, AcceptedStreamState>();
  readonly #refused = new Set<string>();

  constructor(options: PeerAcceptorOptions) {
    this.#options = options;
  }

  readonly accept: StreamAcceptor = (incoming, stream) => this.#handlers(incoming, stream);

  /**
   * Replies on a stream of the peer that has the directory id `to.directoryId` and flow-control credit. If several
   * streams qualify, the method takes the stream that the peer used last. If there is no such stream, the acceptor
   * drops the message.
   */
  answer(to: PeerSender, message: RaftMessage): void {
    const [stream] =
      this.#streamsOf(to.voterId).find(
        ([{ creditBytes }, { hello }]) => hello.fromDirectory === to.directoryId && creditBytes > 0,
      ) ?? [];
    stream?.send([this.#options.codecs.reply.encode(message)]);
  }

  /** Returns the peer's directory id on the stream that it used last, or undefined if it has no open stream. */
  latestDirectoryOf(peer: VoterId): DirectoryId | undefined {
    return this.#streamsOf(peer)[0]?.[1].hello.fromDirectory;
  }

  helloOf(peer: VoterId): PeerHello | undefined {
    return [...this.#open.values()].findLast(({ hello }) => hello.from === peer)?.hello;
  }

  close(): void {
    const open = [...this.#open.keys()];
    this.#open.clear();
    for (const stream of open) stream.close(statusOf('unavailable', 'the voter is stopping'));
  }

  /** Returns the open streams from the peer. The stream with the latest message comes first. */
  #streamsOf(peer: VoterId): readonly (readonly [AcceptedStream, AcceptedStreamState])[] {
    const streams = [...this.#open].filter(([, { hello }]) => hello.from === peer);
    return streams.sort(([, one], [, other]) => other.receivedMs - one.receivedMs);
  }

  #handlers(incoming: IncomingStream, accepted: AcceptedStream): StreamHandlers {
    const stream = closedOnce(accepted);
    let isFirst = true;
    const timer = this.#options.clock.callAfterMs(helloMsMax, () => {
      this.#refuse(stream, incoming, 'the peer did not send the hello message in time');
    });
    return {
      onMessage: (ownedMessage) => {
        timer.cancel();
        stream.release(ownedMessage.length);
        const frame = this.#options.codecs.frame.decode(ownedMessage);
        if (!frame.ok) this.#refuse(stream, incoming, frame.problem.why);
        else if (frame.value.type === 'hello' && isFirst) this.#onHello(incoming, stream, frame.value.hello);
        else if (frame.value.type === 'raft' && !isFirst) this.#onRaft(stream, frame.value.message);
        else
          this.#refuse(
            stream,
            incoming,
            'a stream must start with a hello message and must not contain a second hello',
          );
        isFirst = false;
      },
      onCredit() {},
      onEnd: () => stream.close(statusOk),
      onClose: () => {
        timer.cancel();
        this.#open.delete(stream);
      },
    };
  }

  #onRaft(stream: AcceptedStream, message: RaftMessage): void {
    const state = this.#open.get(stream);
    // The state is undefined if this voter has refused the stream. Messages that the peer sent before the refusal can
    // still arrive.
    if (state === undefined) return;
    const { hello } = state;
    const nowMs = this.#options.clock.monotonicMs();
    state.receivedMs = nowMs;
    if (nowMs - state.ackedMs >= ackIntervalMs && stream.creditBytes > 0) {
      state.ackedMs = nowMs;
      stream.send([this.#options.codecs.reply.encode(undefined)]);
    }
    this.#options.onMessage({ voterId: hello.from, directoryId: hello.fromDirectory }, message);
  }

  #onHello(incoming: IncomingStream, stream: AcceptedStream, hello: PeerHello): void {
    if (!mayActAs(incoming.identity, hello.from)) {
      this.#refuse(stream, incoming, `the certificate of the peer does not belong to node ${hello.from}`);
      return;
    }
    const self = this.#options.self();
    if (self === undefined) {
      stream.close(statusOf('unavailable', 'the voter is starting or stopping; try again'));
      return;
    }
    const problem = findHelloProblem(self, hello);
    if (problem === undefined) {
      this.#closeOldest(hello);
      this.#open.set(stream, { hello, ackedMs: Number.NEGATIVE_INFINITY, receivedMs: 0 });
      return;
    }
    this.#reportOnce(`${hello.from} ${hello.fromDirectory} ${problem.type}`, {
      from: hello.from,
      fromDirectory: hello.fromDirectory,
      peer: incoming.peer,
      problem,
    });
    stream.close(this.#options.codecs.statusOfHelloProblem(problem));
  }

  /**
   * If the peer has more than `streamsPerVoterMax` open streams, the method closes the oldest streams. The peer no
   * longer uses these streams, although they still look open to this voter.
   */
  #closeOldest({ from }: PeerHello): void {
    const earlier = [...this.#open].filter(([, { hello }]) => hello.from === from).map(([stream]) => stream);
    for (const stream of earlier.slice(0, Math.max(0, earlier.length + 1 - streamsPerVoterMax))) {
      this.#open.delete(stream);
      stream.close(statusOf('aborted', 'the voter has opened newer streams, which replace this stream'));
    }
  }

  #refuse(stream: AcceptedStream, incoming: IncomingStream, why: string): void {
    // The acceptor reports a refusal only once per host. It ignores the port, because a peer uses a different port for
    // each attempt. With one report per port, the acceptor would soon reach `refusedPeersMax`.
    const host = incoming.peer.slice(0, incoming.peer.lastIndexOf(':'));
    this.#reportOnce(`${host} unreadable`, { peer: incoming.peer, why });
    stream.close(statusOf('invalid-argument', `invalid stream between voters: ${why}`));
  }

  #reportOnce(key: string, facts: Readonly<Record<string, unknown>>): void {
    if (this.#refused.has(key) || this.#refused.size >= refusedPeersMax) return;
    this.#refused.add(key);
    this.#options.eventLog.emit('warn', 'refused a stream of a peer', facts);
  }
}

/**
 * Returns a stream that ignores the second call of `close`. The acceptor calls `close` twice if it refuses a stream and
 * the peer then ends the stream.
 */
function closedOnce(stream: AcceptedStream): AcceptedStream {
  let isClosed = false;
  return {
    get creditBytes() {
      return stream.creditBytes;
    },
    send: (ownedParts) => stream.send(ownedParts),
    release: (receivedBytes) => stream.release(receivedBytes),
    close(status) {
      if (!isClosed) stream.close(status);
      isClosed = true;
    },
  };
}

interface PeerConnectionsOptions {
  readonly clock: Clock;
  readonly network: Network;
  readonly eventLog: EventLog;
  readonly codecs: QuorumCodecs;
  readonly limits: PeerStreamLimits;
  readonly self: () => LocalVoter | undefined;
  /** The configured endpoint takes precedence over the endpoint in the voter set. */
  readonly configuredEndpoint: (voter: VoterId) => string | undefined;
  readonly metadataLevelMax?: number;
  readonly onMessage: (sender: PeerSender, message: RaftMessage) => void;
}

interface PeerStreams {
  readonly peer: Voter;
  readonly messages: PeerStream;
  readonly snapshots: PeerStream;
  requests: Channel | undefined;
}

/**
 * How long the channel for calls stays open after its peer was removed. During this time, responses can still arrive.
 */
const requestDrainMs = 5000;

const replyTypes: ReadonlySet<RaftMessage['type']> = new Set([
  'pre-vote-reply',
  'vote-reply',
  'append-reply',
  'append-rejection',
  'snapshot-chunk-reply',
]);

/** The connections to all other voters. Snapshots are sent on a separate stream, so they never delay a heartbeat. */
export class PeerConnections {
  readonly acceptor: PeerAcceptor;
  readonly #options: PeerConnectionsOptions;
  readonly #connections = new Map<VoterId, PeerStreams>();
  readonly #closing = new Set<Channel>();

  constructor(options: PeerConnectionsOptions) {
    this.#options = options;
    this.acceptor = new PeerAcceptor(options);
  }

  setPeers(peers: readonly Voter[]): void {
    for (const [voterId, connections] of this.#connections) {
      const peer = peers.find((candidate) => candidate.voterId === voterId);
      const { directoryId } = connections.peer;
      const isSame = peer?.directoryId === directoryId && this.#endpointOf(peer) === this.#endpointOf(connections.peer);
      if (isSame) continue;
      closeStreams(connections);
      this.#closeLater(connections.requests);
      this.#connections.delete(voterId);
    }
    for (const peer of peers) {
      if (this.#connections.has(peer.voterId)) continue;
      const [messages, snapshots] = [this.#makeStream(peer), this.#makeStream(peer)];
      this.#connections.set(peer.voterId, { peer, messages, snapshots, requests: undefined });
    }
  }

  /**
   * Sends a Raft message to a peer. If the disk of the peer was replaced, this voter learns the new directory id only
   * from the log. Until then, the peer refuses the streams of this voter. But if the peer leads, it cannot replicate
   * the log to this voter without replies. So a reply to an unknown directory id uses a stream that the peer has
   * opened.
   */
  send(to: VoterId, message: RaftMessage, toDirectory?: DirectoryId): void {
    const connections = this.#connections.get(to);
    const known = connections?.peer.directoryId;
    const followsSender = known === undefined || replyTypes.has(message.type);
    const directoryId = toDirectory ?? (followsSender ? this.acceptor.latestDirectoryOf(to) : undefined) ?? known;
    if (directoryId === undefined) return;
    if (connections === undefined || directoryId !== known) this.acceptor.answer({ voterId: to, directoryId }, message);
    else if (message.type === 'snapshot-chunk-request') connections.snapshots.send(message);
    else connections.messages.send(message);
  }

  callChannel(to: VoterId): Channel | undefined {
    const connections = this.#connections.get(to);
    if (connections === undefined) return undefined;
    connections.requests ??= this.#options.network.channel(this.#endpointOf(connections.peer));
    return connections.requests;
  }

  close(): void {
    for (const connections of this.#connections.values()) {
      closeStreams(connections);
      connections.requests?.close();
    }
    for (const calls of this.#closing) calls.close();
    this.#connections.clear();
    this.acceptor.close();
  }

  /**
   * Closes the channel to a removed peer after a delay. The peer may be a leader that has removed itself. Its response
   * to the removal request may still arrive on this channel.
   */
  #closeLater(calls: Channel | undefined): void {
    if (calls === undefined) return;
    this.#closing.add(calls);
    this.#options.clock.callAfterMs(requestDrainMs, () => {
      this.#closing.delete(calls);
      calls.close();
    });
  }

  #endpointOf(peer: Voter): string {
    return this.#options.configuredEndpoint(peer.voterId) ?? peer.peerEndpoint;
  }

  #makeStream(peer: Voter): PeerStream {
    const self = this.#options.self();
    assert(self !== undefined, 'a voter with peers must belong to a cluster', { peer: peer.voterId });
    const { voterId, directoryId } = peer;
    const lost = new Set<string>();
    return new PeerStream({
      ...this.#options,
      endpoint: this.#endpointOf(peer),
      hello: {
        clusterId: self.clusterId,
        from: self.voterId,
        fromDirectory: self.directoryId,
        to: voterId,
        toDirectory: directoryId,
        metadataLevelMax: this.#options.metadataLevelMax,
      },
      onMessage: (message) => this.#options.onMessage({ voterId, directoryId }, message),
      onLost: (status) => {
        if (status.name !== 'failed-precondition' || lost.has(status.message)) return;
        lost.add(status.message);
        this.#options.eventLog.emit('warn', 'a peer refuses the connection', { peer: voterId, why: status.message });
      },
    });
  }
}

function closeStreams({ messages, snapshots }: PeerStreams): void {
  messages.close();
  snapshots.close();
}
