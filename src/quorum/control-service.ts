/**
 * The service that a voter offers to non-voting nodes: commands, heartbeats, the description of the quorum, and the
 * metadata log. Every voter sends the committed entries from its own log.
 */
import type { Identity } from '../base/identity.ts';
import { indexZero, logIndex, nextIndex, type LogIndex } from '../base/positions.ts';
import { RingQueue } from '../base/queue.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { statusOf, statusOk, type Status } from '../base/status.ts';
import type { MetadataRequest } from '../metadata/commands.ts';
import type { BrokerHeartbeat, HeartbeatReply } from '../metadata/controller-events.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Codec } from '../ports/codec.ts';
import type { AcceptedStream, IncomingStream, OwnedParts, StreamAcceptor, StreamHandlers } from '../ports/stream.ts';
import { acceptUnary } from '../ports/unary.ts';
import type { FollowReply, FollowRequest, HelloProblem } from '../raft/messages.ts';
import type { QuorumDescription } from './client.ts';
import type { ControlCodecs } from './codecs.ts';
import type { CommittedLog } from './committed-log.ts';
import { requestController, type ControlOutcome, type LocalController } from './leader-client.ts';
import { refuseBroker, refuseCommand } from './peer-access.ts';

export const requestsWaitingMax = 4096;

type Handle = (ownedRequest: Uint8Array, sender: IncomingStream) => Promise<Result<OwnedParts, Status>>;

/**
 * Answers the requests of a stream in order. The number of pending requests is limited, because each request holds
 * flow-control credit until its response is sent. If a request fails, the voter closes the stream with the error. In
 * that case, the sender does not know the outcome of the later requests.
 */
export function acceptInOrder(handle: Handle, onFault: (fault: unknown) => void): StreamAcceptor {
  return (incoming, stream) => new OrderedStream(stream, (request) => handle(request, incoming), onFault);
}

interface PendingRequest {
  readonly requestBytes: number;
  response: Result<OwnedParts, Status> | undefined;
}

class OrderedStream implements StreamHandlers {
  readonly #stream: AcceptedStream;
  readonly #handle: (ownedRequest: Uint8Array) => ReturnType<Handle>;
  readonly #onFault: (fault: unknown) => void;
  readonly #pending = new RingQueue<PendingRequest>(requestsWaitingMax);
  #hasEnded = false;
  #isClosed = false;

  constructor(
    stream: AcceptedStream,
    handle: (ownedRequest: Uint8Array) => ReturnType<Handle>,
    onFault: (fault: unknown) => void,
  ) {
    this.#stream = stream;
    this.#handle = handle;
    this.#onFault = onFault;
  }

  onMessage(ownedMessage: Uint8Array): void {
    if (this.#isClosed) return;
    const pending: PendingRequest = { requestBytes: ownedMessage.length, response: undefined };
    if (!this.#pending.push(pending).ok) {
      this.#close(
        statusOf(
          'resource-exhausted',
          `${requestsWaitingMax} requests are pending; send fewer requests at the same time`,
        ),
      );
      return;
    }
    this.#handle(ownedMessage).then(
      (response) => {
        pending.response = response;
        this.#flush();
      },
      (fault: unknown) => {
        this.#onFault(fault);
        this.#close(
          statusOf('internal', 'the request failed because of a fault of this node; see the log of the node'),
        );
      },
    );
  }

  onCredit(): void {
    this.#flush();
  }

  onEnd(): void {
    this.#hasEnded = true;
    this.#flush();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#pending.clear();
  }

  #flush(): void {
    while (!this.#isClosed) {
      const first = this.#pending.peek();
      if (first === undefined) {
        if (this.#hasEnded) this.#close(statusOk);
        return;
      }
      if (first.response === undefined || this.#stream.creditBytes <= 0) return;
      if (!first.response.ok) return this.#close(first.response.problem);
      this.#pending.shift();
      this.#stream.send(first.response.value);
      this.#stream.release(first.requestBytes);
    }
    return undefined;
  }

  #close(status: Status): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stream.close(status);
  }
}

export interface FollowServiceOptions {
  readonly clock: Clock;
  readonly codecs: {
    readonly request: Pick<Codec<FollowRequest>, 'decode'>;
    readonly reply: Pick<Codec<FollowReply>, 'encode'>;
    readonly statusOfHelloProblem: (problem: HelloProblem) => Status;
  };
  readonly describe: () => Pick<QuorumDescription, 'clusterId' | 'leaderId'>;
  readonly records: () => CommittedLog | undefined;
  readonly onFault: (fault: unknown) => void;
}

export const keepaliveMs = 500;
const observersMax = 1024;
const entriesBytesMax = 64 * 1024;
const pieceBytesMax = 256 * 1024;

function acceptObservers(options: FollowServiceOptions): StreamAcceptor {
  let observers = 0;
  return (_incoming, stream) => {
    observers += 1;
    const observer = new ObserverStream(options, stream, () => {
      observers -= 1;
    });
    if (observers > observersMax)
      observer.refuse(
        statusOf(
          'resource-exhausted',
          `the voter has reached its limit of ${observersMax} observers; use another voter`,
        ),
      );
    return observer;
  };
}

/**
 * Sends the metadata log to an observer. If the log no longer contains the first requested entry, the stream starts
 * with a snapshot. If this voter knows no leader, it closes the stream, because its log may be outdated.
 */
class ObserverStream implements StreamHandlers {
  readonly #options: FollowServiceOptions;
  readonly #stream: AcceptedStream;
  readonly #onClose: () => void;
  #records: CommittedLog | undefined;
  #next: LogIndex = indexZero;
  #pieces: Uint8Array[] = [];
  #isReading = false;
  #isOpen = true;
  #wasWithoutLeader = false;
  #timer: Timer | undefined;
  #unsubscribe: () => void = () => {};

  constructor(options: FollowServiceOptions, stream: AcceptedStream, onClose: () => void) {
    this.#options = options;
    this.#stream = stream;
    this.#onClose = onClose;
  }

  onMessage(ownedMessage: Uint8Array): void {
    this.#stream.release(ownedMessage.length);
    if (!this.#isOpen) return;
    const request = this.#options.codecs.request.decode(ownedMessage);
    if (!request.ok) this.refuse(statusOf('invalid-argument', request.problem.why));
    else if (this.#records !== undefined)
      this.refuse(statusOf('invalid-argument', 'the client must send exactly one request on this stream'));
    else this.#begin(request.value);
  }

  onCredit(): void {
    this.#run();
  }

  onEnd(): void {}

  onClose(): void {
    this.#end();
    this.#onClose();
  }

  refuse(status: Status): void {
    if (!this.#isOpen) return;
    this.#end();
    this.#stream.close(status);
  }

  #begin({ clusterId: named, revision }: FollowRequest): void {
    const { clusterId: ours } = this.#options.describe();
    const records = this.#options.records();
    if (ours === undefined || records === undefined) return this.refuse(notReady);
    if (revision === Number.MAX_SAFE_INTEGER)
      return this.refuse(statusOf('invalid-argument', `revision ${revision} is too large`));
    if (ours !== named)
      return this.refuse(this.#options.codecs.statusOfHelloProblem({ type: 'other-cluster', ours, named }));
    this.#records = records;
    this.#next = nextIndex(revision);
    this.#unsubscribe = records.onAppended(() => this.#run());
    this.#sendKeepalive();
    this.#run();
    return undefined;
  }

  #sendKeepalive(): void {
    this.#timer = this.#options.clock.callAfterMs(keepaliveMs, () => {
      const isLeaderless = this.#options.describe().leaderId === undefined;
      if (isLeaderless && this.#wasWithoutLeader) return this.refuse(disconnectedStatus);
      this.#wasWithoutLeader = isLeaderless;
      if (!isLeaderless && !this.#isReading && this.#stream.creditBytes > 0) this.#send({ type: 'alive' });
      return this.#sendKeepalive();
    });
  }

  #run(): void {
    const records = this.#records;
    if (!this.#isOpen || this.#isReading || records === undefined) return;
    if (records.isClosed) return this.refuse(notReady);
    while (this.#pieces.length > 0 && this.#stream.creditBytes > 0) this.#sendPiece();
    if (this.#pieces.length > 0 || this.#stream.creditBytes <= 0 || this.#next > records.lastIndex) return;
    this.#isReading = true;
    this.#read(records).then(() => {
      this.#isReading = false;
      this.#run();
    }, this.#options.onFault);
  }

  async #read(records: CommittedLog): Promise<void> {
    const run = await records.read(this.#next, entriesBytesMax);
    if (!this.#isOpen) return;
    if (!run.ok) await this.#readSnapshot(records);
    else if (run.value.length > 0) {
      this.#send({ type: 'entries', entries: run.value });
      this.#next = logIndex(this.#next + run.value.length);
    }
  }

  async #readSnapshot(records: CommittedLog): Promise<void> {
    const snapshot = await records.readSnapshot();
    // If the snapshot was replaced during the read, the method sends nothing. The next call reads the newer snapshot.
    if (snapshot === undefined || snapshot.lastIndex < this.#next) return;
    for (let at = 0; at < snapshot.content.length; at += pieceBytesMax)
      this.#pieces.push(snapshot.content.subarray(at, at + pieceBytesMax));
    this.#next = logIndex(snapshot.lastIndex + 1);
  }

  #sendPiece(): void {
    const piece = this.#pieces.shift();
    if (piece !== undefined) this.#send({ type: 'snapshot-piece', piece, isLast: this.#pieces.length === 0 });
  }

  #send(part: FollowReply): void {
    this.#stream.send([this.#options.codecs.reply.encode(part)]);
  }

  #end(): void {
    this.#isOpen = false;
    this.#pieces = [];
    this.#timer?.cancel();
    this.#unsubscribe();
  }
}

const notReady = statusOf('unavailable', 'this voter is starting or stopping; use another voter');
const disconnectedStatus = statusOf(
  'unavailable',
  'this voter has no leader and may be disconnected; use another voter',
);

export const controlMethods = {
  decide: 'odradek.internal.v1.ControlService/Decide',
  decideMany: 'odradek.internal.v1.ControlService/DecideMany',
  heartbeat: 'odradek.internal.v1.ControlService/Heartbeat',
  currentRevision: 'odradek.internal.v1.ControlService/GetCurrentRevision',
  describe: 'odradek.internal.v1.ControlService/DescribeQuorum',
  follow: 'odradek.internal.v1.ControlService/Follow',
} as const;

export interface ControlServiceCodecs extends ControlCodecs {
  readonly decideRequest: Codec<MetadataRequest>;
  readonly decideReply: Codec<Exclude<ControlOutcome, HeartbeatReply>>;
  readonly decideManyRequest: Codec<readonly MetadataRequest[]>;
  readonly decideManyReply: Codec<readonly Exclude<ControlOutcome, HeartbeatReply>[]>;
  readonly heartbeatRequest: Codec<BrokerHeartbeat>;
  readonly heartbeatReply: Codec<HeartbeatReply>;
  readonly currentRevisionReply: Codec<LogIndex>;
  readonly description: Codec<QuorumDescription>;
}

export interface ControlServiceOptions extends Omit<FollowServiceOptions, 'codecs'> {
  readonly quorum: LocalController;
  readonly describe: () => QuorumDescription;
  readonly codecs: ControlServiceCodecs;
  readonly follow: FollowServiceOptions['codecs'];
}

/** Time limit for calls without a deadline. */
const waitMsDefault = 5000;

export function controlService(options: ControlServiceOptions): ReadonlyMap<string, StreamAcceptor> {
  const { onFault, follow, codecs, describe, quorum } = options;
  const unary = (handle: (ownedRequest: Uint8Array, sender: Sender) => Response): StreamAcceptor =>
    acceptUnary(
      ({ incoming: { identity, deadlineMs } }, request) =>
        handle(request, { identity, waitMs: deadlineMs ?? waitMsDefault }),
      onFault,
    );
  return new Map([
    [controlMethods.decide, unary((request, sender) => decide(options, request, sender))],
    [
      controlMethods.decideMany,
      acceptInOrder((requests, { identity }) => decideMany(options, requests, identity), onFault),
    ],
    [controlMethods.heartbeat, unary((request, sender) => handleHeartbeat(options, request, sender))],
    [
      controlMethods.currentRevision,
      unary(async (_request, { waitMs }) => {
        const reply = await quorum.request({ type: 'read-index' }, waitMs);
        return reply.type === 'done' ? ok([codecs.currentRevisionReply.encode(reply.index)]) : refused(noController);
      }),
    ],
    [controlMethods.describe, unary(() => Promise.resolve(ok([codecs.description.encode(describe())])))],
    [controlMethods.follow, acceptObservers({ ...options, codecs: follow })],
  ]);
}

type Response = Promise<Result<OwnedParts, Status>>;

interface Sender {
  readonly identity: Identity | undefined;
  readonly waitMs: number;
}

async function decide(
  options: ControlServiceOptions,
  ownedRequest: Uint8Array,
  { identity, waitMs }: Sender,
): Response {
  const { codecs } = options;
  const request = codecs.decideRequest.decode(ownedRequest);
  if (!request.ok) return refused(statusOf('invalid-argument', request.problem.why));
  const problem = refuseCommand(identity, request.value.command);
  if (problem !== undefined) return refused(problem);
  return ok([codecs.decideReply.encode(await outcomeOf(options, request.value, waitMs))]);
}

async function decideMany(
  options: ControlServiceOptions,
  ownedRequests: Uint8Array,
  identity: Identity | undefined,
): Response {
  const { codecs } = options;
  const requests = codecs.decideManyRequest.decode(ownedRequests);
  if (!requests.ok) return refused(statusOf('invalid-argument', requests.problem.why));
  for (const { command } of requests.value) {
    const problem = refuseCommand(identity, command);
    if (problem !== undefined) return refused(problem);
  }
  const outcomes = await Promise.all(requests.value.map((request) => outcomeOf(options, request, waitMsDefault)));
  return ok([codecs.decideManyReply.encode(outcomes)]);
}

async function outcomeOf(
  options: ControlServiceOptions,
  request: MetadataRequest,
  waitMs: number,
): Promise<Exclude<ControlOutcome, HeartbeatReply>> {
  const outcome = await requestController(options, { type: 'request', request }, waitMs);
  return outcome.type === 'heard' ? { type: 'outcome-unknown' } : outcome;
}

async function handleHeartbeat(
  options: ControlServiceOptions,
  ownedRequest: Uint8Array,
  { identity, waitMs }: Sender,
): Response {
  const { codecs } = options;
  const heartbeat = codecs.heartbeatRequest.decode(ownedRequest);
  if (!heartbeat.ok) return refused(statusOf('invalid-argument', heartbeat.problem.why));
  const problem = refuseBroker(identity, heartbeat.value.brokerId);
  if (problem !== undefined) return refused(problem);
  const outcome = await requestController(options, { type: 'heartbeat', heartbeat: heartbeat.value }, waitMs);
  return outcome.type === 'heard' ? ok([codecs.heartbeatReply.encode(outcome)]) : refused(noController);
}

const noController = statusOf('unavailable', 'no controller answered in time; try again, or use another voter');
