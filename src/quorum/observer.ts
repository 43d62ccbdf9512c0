/**
 * Access to the cluster metadata for a node that is not a voter, such as a broker. The node replicates the committed
 * log from one voter, and sends commands to the voters.
 */
import { assert, assertUnreachable, FaultError } from '../base/assert.ts';
import type { ClusterId } from '../base/ids.ts';
import { nextIndex, type LogIndex } from '../base/positions.ts';
import { RingQueue } from '../base/queue.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { MetadataRequest } from '../metadata/commands.ts';
import type { BrokerHeartbeat, HeartbeatReply } from '../metadata/controller-events.ts';
import type { MetadataDelta, MetadataImage } from '../metadata/image.ts';
import { delay, type Clock, type Timer } from '../ports/clock.ts';
import type { Codec } from '../ports/codec.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import type { Channel, Network, OpenedStream } from '../ports/stream.ts';
import { callUnary } from '../ports/unary.ts';
import type { Entry } from '../raft/entry.ts';
import type { LeaderRefusal } from '../raft/leader-request.ts';
import type { FollowReply, FollowRequest } from '../raft/messages.ts';
import { controlMethods, keepaliveMs, type ControlServiceCodecs } from './control-service.ts';
import type { ControlOutcome } from './leader-client.ts';
import {
  replyOf,
  RevisionWaiters,
  type MetadataQuorum,
  type MetadataReply,
  type RevisionProblem,
} from './metadata-quorum.ts';
import type { MetadataStateMachine } from './metadata-state-machine.ts';
import { VoterSelector } from './voter-discovery.ts';

interface CommandStreamOptions {
  readonly clock: Pick<Clock, 'callSoon' | 'callAfterMs'>;
  readonly channel: Channel;
  readonly codecs: Pick<ControlServiceCodecs, 'decideManyRequest' | 'decideManyReply'>;
}

export type CommandOutcome = Exclude<ControlOutcome, HeartbeatReply>;

interface PendingCommand {
  readonly request: MetadataRequest;
  readonly resolve: (outcome: CommandOutcome) => void;
}

/** If a voter does not reply within this time, the observer sends the request to the next voter. */
export const replyTimeoutMs = 2_000;
/**
 * Time limit for a linearizable read. The limit is short, so that the client still has time to repeat the read with the
 * consistency `local`.
 */
const readMsMax = 3_000;
/** Maximum number of commands that wait for a reply. At this limit, the observer refuses new commands. */
const commandsWaitingMax = 4096;
const commandsPerMessageMax = 256;
/** Maximum size of a message that contains several commands. A command that is larger than this limit is sent alone. */
const sharedMessageBytesMax = 1024 * 1024;
/**
 * Maximum number of messages without a reply. At this limit, new commands wait. They are sent together when a reply
 * arrives.
 */
const messagesInFlightMax = 16;

/**
 * Sends commands to one voter. All commands from the same turn of the event loop are sent in one message. A separate
 * call for each command would need more processor time than the command itself. When the stream ends, every unanswered
 * command has an unknown outcome. A voter that has lost power does not close the stream, so the observer resets the
 * stream if no reply arrives in time.
 */
export class CommandStream {
  readonly #options: CommandStreamOptions;
  readonly #sent = new RingQueue<readonly PendingCommand[]>(messagesInFlightMax);
  #waiting: PendingCommand[] = [];
  #stream: OpenedStream | undefined;
  #replyTimer: Timer | undefined;
  #isSendScheduled = false;

  constructor(options: CommandStreamOptions) {
    this.#options = options;
  }

  /** Queues a command for sending. This method has no timeout, so the caller needs its own. */
  request(request: MetadataRequest): Promise<CommandOutcome> {
    if (this.#waiting.length >= commandsWaitingMax) return Promise.resolve(overloaded);
    return new Promise((resolve) => {
      this.#waiting.push({ request, resolve });
      if (this.#isSendScheduled) return;
      this.#isSendScheduled = true;
      this.#options.clock.callSoon(() => {
        this.#isSendScheduled = false;
        this.#send();
      });
    });
  }

  close(): void {
    const stream = this.#stream;
    this.#endAll();
    stream?.reset();
  }

  #send(): void {
    if (this.#waiting.length === 0) return;
    const stream = (this.#stream ??= this.#open());
    this.#startReplyTimer(stream);
    while (this.#waiting.length > 0 && stream.creditBytes > 0 && this.#sent.length < messagesInFlightMax) {
      const message = this.#takeMessage();
      stream.send([message]);
    }
  }

  #takeMessage(): Uint8Array {
    const { decideManyRequest } = this.#options.codecs;
    let count = Math.min(commandsPerMessageMax, this.#waiting.length);
    for (;;) {
      const commands = this.#waiting.slice(0, count);
      const message = decideManyRequest.encode(commands.map(({ request }) => request));
      if (count > 1 && message.length > sharedMessageBytesMax) {
        count >>= 1;
        continue;
      }
      this.#waiting = this.#waiting.slice(count);
      assert(this.#sent.push(commands).ok, 'the number of messages in flight must not exceed its limit', {
        messagesInFlightMax,
      });
      return message;
    }
  }

  #open(): OpenedStream {
    const stream = this.#options.channel.open(
      controlMethods.decideMany,
      { deadlineMs: undefined, headers: {} },
      {
        onMessage: (ownedMessage) => {
          if (this.#stream !== stream) return;
          stream.release(ownedMessage.length);
          this.#onReply(stream, ownedMessage);
        },
        onCredit: () => {
          if (this.#stream === stream) this.#send();
        },
        onEnd() {},
        onClose: () => {
          if (this.#stream === stream) this.#endAll();
        },
      },
    );
    return stream;
  }

  #onReply(stream: OpenedStream, ownedMessage: Uint8Array): void {
    const outcomes = this.#options.codecs.decideManyReply.decode(ownedMessage);
    if (!outcomes.ok) {
      stream.reset();
      return;
    }
    const commands = this.#sent.shift() ?? [];
    this.#cancelReplyTimer();
    // A voter of an earlier release replies only to the first command of a message.
    for (const [at, { resolve }] of commands.entries()) resolve(outcomes.value[at] ?? unknown);
    if (this.#sent.length > 0) this.#startReplyTimer(stream);
    this.#send();
  }

  #startReplyTimer(stream: OpenedStream): void {
    this.#replyTimer ??= this.#options.clock.callAfterMs(replyTimeoutMs, () => stream.reset());
  }

  #cancelReplyTimer(): void {
    this.#replyTimer?.cancel();
    this.#replyTimer = undefined;
  }

  #endAll(): void {
    this.#stream = undefined;
    this.#cancelReplyTimer();
    for (let commands = this.#sent.shift(); commands !== undefined; commands = this.#sent.shift())
      for (const { resolve } of commands) resolve(unknown);
    for (const { resolve } of this.#waiting.splice(0)) resolve(notSent);
  }
}

const unknown: CommandOutcome = { type: 'outcome-unknown' };
const notSent = { type: 'not-served', problem: { type: 'not-leader', leader: undefined } } as const;
const overloaded: CommandOutcome = {
  type: 'not-served',
  problem: { type: 'limit-reached', limit: 'commandsWaitingMax' },
};

interface MetadataObserverOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly eventLog: EventLog;
  readonly clusterId: ClusterId;
  /** Configured peer endpoints of voters. The endpoint of one voter is enough. */
  readonly voters: readonly string[];
  readonly machine: MetadataStateMachine;
  readonly codecs: Pick<
    ControlServiceCodecs,
    'decideManyRequest' | 'decideManyReply' | 'heartbeatRequest' | 'heartbeatReply' | 'currentRevisionReply'
  >;
  readonly follow: {
    readonly request: Pick<Codec<FollowRequest>, 'encode'>;
    readonly reply: Pick<Codec<FollowReply>, 'decode'>;
  };
  readonly onFatal: (fault: unknown) => void;
}

/** A connected voter sends a message at least every `keepaliveMs`. */
const voterTimeoutMs = 4 * keepaliveMs;
const retryMs = 50;
const snapshotBytesMax = 1024 * 1024 * 1024;

export class MetadataObserver implements MetadataQuorum {
  readonly #options: MetadataObserverOptions;
  readonly #voters: VoterSelector;
  readonly #revisionWaiters: RevisionWaiters;
  readonly #commands = new Map<Channel, CommandStream>();
  #stream: OpenedStream | undefined;
  #voterTimer: Timer | undefined;
  #retry: Timer | undefined;
  #pieces: Uint8Array[] = [];
  #isStopped = false;

  constructor(options: MetadataObserverOptions) {
    this.#options = options;
    this.#voters = new VoterSelector({ ...options, endpoints: options.voters });
    this.#revisionWaiters = new RevisionWaiters(options.machine, options.clock);
  }

  get image(): MetadataImage {
    return this.#options.machine.image;
  }

  start(): void {
    this.#followNext();
  }

  stop(): void {
    this.#isStopped = true;
    this.#voterTimer?.cancel();
    this.#retry?.cancel();
    this.#revisionWaiters.close();
    for (const commands of this.#commands.values()) commands.close();
    this.#voters.close();
  }

  updateVoters(endpoints: readonly string[]): void {
    this.#voters.update(endpoints);
  }

  waitUntilRevision(revision: LogIndex, waitMs: number): Promise<Result<MetadataImage, RevisionProblem>> {
    return this.#revisionWaiters.until(revision, waitMs);
  }

  onChange(listener: (delta: MetadataDelta) => void): () => void {
    return this.#options.machine.onChange(listener);
  }

  async request(request: MetadataRequest, waitMs: number): Promise<MetadataReply> {
    let reply: MetadataReply = notSent;
    let isUnknown = false;
    await this.#retryUntilAnswered(waitMs, async (channel, attemptMs) => {
      reply = replyOf(await this.#withDeadline(attemptMs, this.#commandsTo(channel).request(request)));
      const isDecided = reply.type === 'done' || reply.type === 'refused';
      isUnknown ||= reply.type === 'outcome-unknown';
      // An earlier attempt has an unknown outcome and may still take effect. The result is therefore unknown, even if
      // the last attempt was refused.
      if (isUnknown && reply.type !== 'done') reply = { type: 'outcome-unknown' };
      return isDecided;
    });
    return reply;
  }

  async currentRevision(waitMs: number): Promise<Result<LogIndex, LeaderRefusal>> {
    const { currentRevisionReply } = this.#options.codecs;
    const call = { method: controlMethods.currentRevision, request: new Uint8Array(0), codec: currentRevisionReply };
    const revision = await this.#call(call, Math.min(waitMs, readMsMax));
    return revision === undefined ? refused(notSent.problem) : ok(revision);
  }

  /** Sends a broker heartbeat to the controller. Returns undefined if no controller answered in time. */
  heartbeat(heartbeat: BrokerHeartbeat, waitMs: number): Promise<HeartbeatReply | undefined> {
    const { heartbeatRequest, heartbeatReply } = this.#options.codecs;
    const request = heartbeatRequest.encode(heartbeat);
    return this.#call({ method: controlMethods.heartbeat, request, codec: heartbeatReply }, waitMs);
  }

  async #call<Reply>(
    { method, request, codec }: { method: string; request: Uint8Array; codec: Pick<Codec<Reply>, 'decode'> },
    waitMs: number,
  ): Promise<Reply | undefined> {
    let reply: Reply | undefined;
    await this.#retryUntilAnswered(waitMs, async (channel, deadlineMs) => {
      const response = await callUnary(channel, { method, request: [request], options: { deadlineMs, headers: {} } });
      const decoded = response.ok ? codec.decode(response.value) : undefined;
      if (decoded?.ok === true) reply = decoded.value;
      return reply !== undefined;
    });
    return reply;
  }

  /**
   * Returns the stream for commands to this voter. The streams to other voters stay open, because those voters may
   * still reply to earlier commands.
   */
  #commandsTo(channel: Channel): CommandStream {
    const known = this.#commands.get(channel);
    if (known !== undefined) return known;
    const commands = new CommandStream({ ...this.#options, channel });
    this.#commands.set(channel, commands);
    return commands;
  }

  #withDeadline(waitMs: number, command: Promise<CommandOutcome>): Promise<CommandOutcome> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.callAfterMs(waitMs, () => resolve(unknown));
      void command.then((outcome) => {
        timer.cancel();
        resolve(outcome);
      });
    });
  }

  async #retryUntilAnswered(
    waitMs: number,
    isAnswered: (channel: Channel, attemptMs: number) => Promise<boolean>,
  ): Promise<void> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + waitMs;
    for (let leftMs = waitMs; leftMs > 0 && !this.#isStopped; leftMs = endMs - clock.monotonicMs()) {
      const channel = this.#voters.current;
      if (await isAnswered(channel, Math.max(1, Math.min(leftMs, replyTimeoutMs)))) return;
      this.#voters.switchFrom(channel);
      await delay(clock, retryMs);
    }
  }

  #followNext(): void {
    if (this.#isStopped) return;
    const { clusterId, follow, eventLog } = this.#options;
    const channel = this.#voters.current;
    let isOver = false;
    const stream = channel.open(
      controlMethods.follow,
      { deadlineMs: undefined, headers: {} },
      {
        onMessage: (ownedMessage) => {
          if (!isOver) this.#onPart(channel, ownedMessage);
          stream.release(ownedMessage.length);
        },
        onCredit() {},
        onEnd() {},
        onClose: ({ name, message }) => {
          isOver = true;
          if (this.#isStopped || this.#stream !== stream) return;
          const facts = { voter: channel.endpoint, status: name, message };
          eventLog.emit('debug', 'the stream from a voter ended; the observer switches to another voter', facts);
          this.#switchVoter(channel);
        },
      },
    );
    this.#stream = stream;
    this.#pieces = [];
    stream.send([follow.request.encode({ clusterId, revision: this.image.revision })]);
    this.#restartVoterTimer(channel);
  }

  #onPart(channel: Channel, ownedMessage: Uint8Array): void {
    const part = this.#options.follow.reply.decode(ownedMessage);
    if (!part.ok) return this.#switchVoter(channel);
    this.#restartVoterTimer(channel);
    try {
      return this.#handle(channel, part.value);
    } catch (fault) {
      this.#isStopped = true;
      return this.#options.onFatal(fault);
    }
  }

  #handle(channel: Channel, part: FollowReply): void {
    switch (part.type) {
      case 'alive':
        return undefined;
      case 'entries':
        return this.#applyEntries(channel, part.entries);
      case 'snapshot-piece':
        return this.#addPiece(part.piece, part.isLast);
      default:
        return assertUnreachable(part);
    }
  }

  #applyEntries(channel: Channel, entries: readonly Entry[]): void {
    let expected = nextIndex(this.image.revision);
    for (const { index } of entries) {
      // An entry is missing in the stream from this voter, so the observer switches to another voter.
      if (index !== expected) return this.#switchVoter(channel);
      expected = nextIndex(index);
    }
    const last = entries.at(-1);
    if (last === undefined) return undefined;
    const commands = entries.flatMap(({ index, term, payload }) =>
      payload.type === 'command' ? [{ index, term, bytes: payload.bytes }] : [],
    );
    this.#options.machine.apply(commands, last.index);
    return undefined;
  }

  #addPiece(piece: Uint8Array, isLast: boolean): void {
    this.#pieces.push(piece);
    const bytes = this.#pieces.reduce((sum, { length }) => sum + length, 0);
    if (bytes > snapshotBytesMax)
      throw new FaultError('a metadata snapshot exceeds the size limit', { bytes, bytesMax: snapshotBytesMax });
    if (!isLast) return;
    const snapshot = Buffer.concat(this.#pieces);
    this.#pieces = [];
    this.#options.machine.restore(snapshot);
  }

  #restartVoterTimer(channel: Channel): void {
    this.#voterTimer?.cancel();
    this.#voterTimer = this.#options.clock.callAfterMs(voterTimeoutMs, () => this.#switchVoter(channel));
  }

  #switchVoter(channel: Channel): void {
    const stream = this.#stream;
    this.#stream = undefined;
    this.#voterTimer?.cancel();
    stream?.reset();
    this.#voters.switchFrom(channel);
    this.#retry?.cancel();
    this.#retry = this.#options.clock.callAfterMs(retryMs, () => this.#followNext());
  }
}
