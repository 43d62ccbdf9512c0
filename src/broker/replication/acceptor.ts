/**
 * Accepts replication streams of other brokers, and validates their messages and batches.
 */
import { mayActAs, type Identity } from '../../base/identity.ts';
import type { BrokerId, TopicIdPartition } from '../../base/ids.ts';
import { parseLeaderEpoch, type BrokerEpoch } from '../../base/positions.ts';
import { isPosition, ok, refused, type Result } from '../../base/result.ts';
import { statusOf, statusOk, type Status } from '../../base/status.ts';
import { assignedBatch, type AssignedBatch } from '../../partition/batch.ts';
import {
  findReplicaHelloProblem,
  type LocalBroker,
  type PushMessage,
  type ReplicaFrame,
  type ReplicaHello,
  type ReplicaHelloProblem,
  type UncheckedPush,
} from '../../partition/messages.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import type { AcceptedStream, StreamAcceptor, StreamHandlers } from '../../ports/stream.ts';
import { frameBatch, type FrameProblem } from '../../record/frame.ts';
import { noProducer, type BatchHeader } from '../../record/header.ts';
import { ReceivedPartitionNumbers, type ReplicaCodec, type ReplicaPeerEvents } from './protocol.ts';

/** The field `at` is the byte position of the invalid batch within the message. */
export type PushProblem = { readonly at: number } & (
  | { readonly type: 'bad-frame'; readonly problem: FrameProblem }
  | { readonly type: 'checksum-mismatch' }
  /** The first batch does not start at the offset in the message, or a batch overlaps the previous batch. */
  | { readonly type: 'wrong-offset'; readonly baseOffset: number; readonly expected: number }
  /** The epoch of a batch is lower than the epoch of the previous batch, or higher than the epoch of the leader. */
  | { readonly type: 'wrong-epoch'; readonly leaderEpoch: number }
  | { readonly type: 'wrong-producer'; readonly producerId: number }
  | { readonly type: 'wrong-time' }
  | { readonly type: 'wrong-end'; readonly end: number; readonly next: number }
);

/**
 * Validates the batches of a push. The checksum of a batch does not include its offset or its epoch, so the function
 * checks these two values against the other batches and the message. The returned batches share the memory of the
 * message.
 */
export function checkPush(
  { ownedBatches, ...push }: UncheckedPush,
  batchBytesMax: number,
): Result<PushMessage, PushProblem> {
  const batches: AssignedBatch[] = [];
  let at = 0;
  while (at < ownedBatches.length) {
    const framed = frameBatch(ownedBatches, at, batchBytesMax);
    if (!framed.ok) return refused({ type: 'bad-frame', at, problem: framed.problem });
    const header = framed.value;
    const problem = findOffsetProblem(header, push, batches.at(-1)) ?? findContentProblem(header);
    if (problem !== undefined) return refused({ at, ...problem });
    const end = at + header.sizeBytes;
    batches.push(assignedBatch(ownedBatches.subarray(at, end)));
    at = end;
  }
  const end = batches.at(-1)?.nextOffset ?? push.from;
  return end > push.nextOffset
    ? refused({ type: 'wrong-end', at, end, next: push.nextOffset })
    : ok({ batches, ...push });
}

type PushProblemAtBatch<Problem = PushProblem> = Problem extends unknown ? Omit<Problem, 'at'> : never;

function findOffsetProblem(
  { baseOffset, leaderEpoch }: BatchHeader,
  push: Omit<UncheckedPush, 'ownedBatches'>,
  before: AssignedBatch | undefined,
): PushProblemAtBatch | undefined {
  // After compaction, there can be gaps between the offsets of two batches.
  const hasExpectedOffset = before === undefined ? baseOffset === push.from : baseOffset >= before.nextOffset;
  if (!hasExpectedOffset) return { type: 'wrong-offset', baseOffset, expected: before?.nextOffset ?? push.from };
  const isInOrder = leaderEpoch >= (before?.leaderEpoch ?? 0) && leaderEpoch <= push.leaderEpoch;
  return isInOrder && parseLeaderEpoch(leaderEpoch).ok ? undefined : { type: 'wrong-epoch', leaderEpoch };
}

/**
 * Checks not only the checksum but also the values in the header, because a producer can send invalid values with a
 * matching checksum.
 */
function findContentProblem(header: BatchHeader): PushProblemAtBatch | undefined {
  if (!header.checksumMatches()) return { type: 'checksum-mismatch' };
  const { producerId, producerEpoch, baseSequence, isControl, maxTimestampMs } = header;
  const isIdempotent = isPosition(producerId) && producerEpoch >= 0 && (baseSequence >= 0 || isControl);
  if (producerId !== noProducer && !isIdempotent) return { type: 'wrong-producer', producerId };
  return Number.isSafeInteger(maxTimestampMs) ? undefined : { type: 'wrong-time' };
}

/** A push with damaged batches. The batches were damaged on the leader or on the network. */
export interface CorruptPush {
  readonly from: BrokerId;
  readonly key: TopicIdPartition;
  readonly problem: PushProblem;
}

export interface ReplicaAcceptorOptions {
  readonly clock: Pick<Clock, 'callAfterMs'>;
  readonly codec: ReplicaCodec;
  readonly eventLog: EventLog;
  /** Ids and epoch of this broker; undefined until this process has registered, and while the process stops. */
  readonly self: () => LocalBroker | undefined;
  readonly latestEpochOf: (broker: BrokerId) => BrokerEpoch | undefined;
  readonly events: ReplicaPeerEvents;
  /** Called when a stream has ended without a close message. The sender may not have noticed the loss of the stream. */
  readonly onStreamLost: (broker: BrokerId) => void;
  /**
   * Called when the acceptor has dropped damaged batches. The follower notices the missing batches and requests them
   * again.
   */
  readonly onCorruptPush: (corrupt: CorruptPush) => void;
  readonly batchBytesMax: number;
}

/**
 * The acceptor writes each problem of a peer to the event log only once. This constant limits the total number of these
 * entries.
 */
const refusedMax = 64;
/**
 * Maximum time to wait for the first message of a stream. The sender sends this message immediately after it has opened
 * the stream.
 */
const helloMsMax = 5_000;

interface AcceptedCall {
  readonly peer: string;
  readonly identity: Identity | undefined;
  readonly stream: AcceptedStream;
  isClosed: boolean;
}

interface Sender {
  readonly hello: ReplicaHello;
  readonly numbers: ReceivedPartitionNumbers;
}

/**
 * Accepts the replication streams of other brokers. The first message of a stream identifies the sender and its
 * registration. A new stream replaces an open stream of the same sender and kind (`hello.lane`), because the sender has
 * lost the earlier stream.
 */
export class ReplicaAcceptor {
  readonly #options: ReplicaAcceptorOptions;
  readonly #senders = new Map<AcceptedCall, Sender>();
  readonly #refused = new Set<string>();

  constructor(options: ReplicaAcceptorOptions) {
    this.#options = options;
  }

  readonly accept: StreamAcceptor = ({ peer, identity }, stream) =>
    this.#handlers({ peer, identity, stream, isClosed: false });

  /**
   * Closes each stream that belongs to an earlier registration of the sender or of this broker. Call this method after
   * a metadata change and when the process stops.
   */
  closeStale(): void {
    for (const [call, { hello }] of this.#senders) {
      const problem = this.#findProblem(hello);
      if (problem !== undefined) this.#end(call, this.#statusOf(problem));
    }
  }

  #handlers(call: AcceptedCall): StreamHandlers {
    const timer = this.#options.clock.callAfterMs(helloMsMax, () =>
      this.#refuse(call, 'the sender did not send the hello message in time'),
    );
    return {
      onMessage: (ownedMessage) => {
        this.#onMessage(call, ownedMessage, timer);
        call.stream.release(ownedMessage.length);
      },
      onCredit() {},
      // Without a close message, the end of a stream counts as a connection loss.
      onEnd: () => this.#close(call, statusOk),
      onClose: () => {
        timer.cancel();
        this.#onLost(call);
      },
    };
  }

  #onMessage(call: AcceptedCall, ownedMessage: Uint8Array, timer: Timer): void {
    if (call.isClosed) return;
    const sender = this.#senders.get(call);
    const frame = this.#options.codec.decode(ownedMessage);
    if (!frame.ok) this.#refuse(call, frame.problem.why);
    else if ((frame.value.type === 'hello') !== (sender === undefined))
      this.#refuse(call, 'a stream must start with a hello message and must not contain a second hello');
    else if (frame.value.type === 'messages' && sender !== undefined) this.#onMessages(call, sender, frame.value);
    else if (frame.value.type === 'hello') {
      timer.cancel();
      this.#onHello(call, frame.value.hello);
    }
  }

  #onHello(call: AcceptedCall, hello: ReplicaHello): void {
    if (!mayActAs(call.identity, hello.from)) {
      this.#refuse(call, `the certificate of the sender does not belong to node ${hello.from}`);
      return;
    }
    const problem = this.#findProblem(hello);
    if (problem !== undefined) {
      // Most problems are temporary: one of the two brokers has not received the newest registrations yet, and the
      // sender retries. The acceptor logs a problem only if the sender has connected to a wrong address, because
      // retries cannot solve that problem.
      if (problem.type === 'other-cluster' || problem.type === 'other-broker')
        this.#reportOnce(`${hello.from} ${problem.type}`, { peer: call.peer, from: hello.from, problem });
      closeOnce(call, this.#statusOf(problem));
      return;
    }
    for (const [earlier, sender] of this.#senders) {
      if (sender.hello.from !== hello.from || sender.hello.lane !== hello.lane) continue;
      // The sender has opened a new stream, so it knows that the earlier stream is lost. If this broker also reported
      // the loss, the sender would end its new replication sessions.
      this.#senders.delete(earlier);
      closeOnce(earlier, statusOf('aborted', 'replaced by a later stream'));
    }
    this.#senders.set(call, { hello, numbers: new ReceivedPartitionNumbers() });
  }

  #onMessages(call: AcceptedCall, sender: Sender, frame: Extract<ReplicaFrame, { type: 'messages' }>): void {
    const { hello, numbers } = sender;
    const { events, batchBytesMax, onCorruptPush } = this.#options;
    if (!frame.numbers.every((named) => numbers.add(named))) {
      this.#refuse(call, 'the numbers that the stream assigns to partitions are not consecutive');
      return;
    }
    if (frame.hasConnectionLoss) events.onLinkLost(hello.from);
    for (const { number, message } of frame.messages) {
      const key = numbers.find(number);
      const isOnItsLane = (message.type === 'push') === (hello.lane !== 'control');
      if (key === undefined || !isOnItsLane) {
        this.#refuse(
          call,
          key === undefined
            ? 'a message uses a partition number that the stream has not assigned'
            : `a ${hello.lane} stream must not contain this type of message`,
        );
        return;
      }
      const checked = message.type === 'push' ? checkPush(message, batchBytesMax) : ok(message);
      if (checked.ok) events.onMessage(hello.from, key, checked.value);
      else onCorruptPush({ from: hello.from, key, problem: checked.problem });
      // The handler of the previous message may have closed this stream.
      if (call.isClosed) return;
    }
    if (frame.isFinal) this.#senders.delete(call);
    if (frame.requestsAck && call.stream.creditBytes > 0) call.stream.send(this.#options.codec.encodeAck());
  }

  #findProblem(hello: ReplicaHello): ReplicaHelloProblem | { readonly type: 'not-serving' } | undefined {
    const self = this.#options.self();
    if (self === undefined) return { type: 'not-serving' };
    return findReplicaHelloProblem(self, hello, this.#options.latestEpochOf);
  }

  #statusOf(problem: ReplicaHelloProblem | { readonly type: 'not-serving' }): Status {
    return problem.type === 'not-serving'
      ? statusOf('unavailable', 'the broker is starting or stopping; try again')
      : this.#options.codec.statusOfHelloProblem(problem);
  }

  #refuse(call: AcceptedCall, why: string): void {
    // The key for `#reportOnce` contains only the peer's host, so the event log gets one message per host. The port and
    // the error can change with each attempt of the peer.
    const { peer } = call;
    this.#reportOnce(`${peer.slice(0, peer.lastIndexOf(':'))} unreadable`, { peer, why });
    this.#close(call, statusOf('invalid-argument', `invalid replication stream: ${why}`));
  }

  #close(call: AcceptedCall, status: Status): void {
    closeOnce(call, status);
    this.#onLost(call);
  }

  /**
   * Closes a stream with a status. The sender receives this status, so this broker does not report the loss of the
   * stream to the sender.
   */
  #end(call: AcceptedCall, status: Status): void {
    const sender = this.#senders.get(call);
    this.#senders.delete(call);
    closeOnce(call, status);
    if (sender !== undefined) this.#options.events.onLinkLost(sender.hello.from);
  }

  #onLost(call: AcceptedCall): void {
    const sender = this.#senders.get(call);
    if (sender === undefined) return;
    this.#senders.delete(call);
    // This broker must first tell the sender about the lost stream. After that, the replicas may react to the loss and
    // send new messages.
    this.#options.onStreamLost(sender.hello.from);
    this.#options.events.onLinkLost(sender.hello.from);
  }

  #reportOnce(what: string, facts: Readonly<Record<string, unknown>>): void {
    if (this.#refused.has(what) || this.#refused.size >= refusedMax) return;
    this.#refused.add(what);
    this.#options.eventLog.emit('warn', 'rejected a replication stream from another broker', facts);
  }
}

/** Several events can end a stream, but the acceptor closes the stream only once. */
function closeOnce(call: AcceptedCall, status: Status): void {
  if (!call.isClosed) call.stream.close(status);
  call.isClosed = true;
}
