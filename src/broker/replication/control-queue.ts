/**
 * Sends control messages of replicas to one other broker. If the queue is full, it drops new messages, because replicas
 * repeat lost messages. Sometimes only one of the two brokers notices that a connection was lost. The queue therefore
 * tells the other broker each time a connection is lost. The queue repeats this report until the report arrives. No
 * other message is sent before this report.
 */
import { oncePerTurn } from '../../base/once-per-turn.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { ControlMessage, PartitionNumber, PartitionMessageFrame } from '../../partition/messages.ts';
import { topicIdPartitionText, type TopicIdPartition } from '../../base/ids.ts';
import type { ReplicaCodec } from './protocol.ts';
import type { ReplicaLink } from './link.ts';

export interface ControlQueueOptions {
  readonly clock: Pick<Clock, 'callSoon' | 'callAfterMs'>;
  readonly codec: ReplicaCodec;
  readonly link: ReplicaLink;
  readonly messagesMax: number;
}

interface Waiting {
  readonly key: TopicIdPartition;
  message: ControlMessage;
}

const frameMessagesMax = 1024;
/** The queue adds messages to a frame until the frame has at least this size. */
const frameBytesTarget = 256 * 1024;

export class ControlQueue {
  readonly #options: ControlQueueOptions;
  readonly #waiting: Waiting[] = [];
  readonly #latest = new Map<string, Waiting>();
  readonly #sendSoon: () => void;
  #hasUnreportedLoss = false;
  #retry: Timer | undefined;
  #lossDelay: Timer | undefined;

  constructor(options: ControlQueueOptions) {
    this.#options = options;
    this.#sendSoon = oncePerTurn(options.clock, () => this.sendPending());
  }

  enqueue(key: TopicIdPartition, message: ControlMessage): void {
    const keyText = topicIdPartitionText(key);
    const latest = this.#latest.get(keyText);
    if (latest !== undefined && isSuperseded(latest.message, message)) {
      latest.message = message;
      return;
    }
    if (this.#waiting.length >= this.#options.messagesMax) return;
    const waiting = { key, message };
    this.#waiting.push(waiting);
    this.#latest.set(keyText, waiting);
    this.#sendSoon();
  }

  /**
   * Tells the other broker that a connection between the two brokers was lost. If the connection that carries this
   * report is also lost, the queue sends another report.
   */
  reportLoss(): void {
    this.#hasUnreportedLoss = true;
    this.#sendSoon();
  }

  /**
   * Tells the other broker about a lost connection, after a delay. The other broker then ends all replication sessions
   * with this broker. `onReported` must end the same sessions on this broker. Without the delay, the replicas would
   * immediately start new sessions, which would also fail.
   */
  reportLossLater(afterMs: number, onReported: () => void): void {
    this.#lossDelay ??= this.#options.clock.callAfterMs(afterMs, () => {
      this.#lossDelay = undefined;
      this.reportLoss();
      onReported();
    });
  }

  /**
   * Sends the waiting messages. After the loss of a connection, the messages wait until the queue has told the other
   * broker about the loss. If the queue dropped these messages, the replicas would repeat them only after a timeout.
   */
  sendPending(): void {
    const { link, codec } = this.#options;
    if (this.#hasUnreportedLoss && !this.#sendLoss()) return undefined;
    while (this.#waiting.length > 0) {
      const numbers = link.open();
      if (numbers === undefined) return this.drop();
      if (!link.hasRoom) return undefined;
      const taken = this.#takeFrame();
      const newNumbers: PartitionNumber[] = [];
      numbers.beginFrame(taken.length);
      const messages: PartitionMessageFrame<ControlMessage>[] = taken.map(({ key, message }) => ({
        number: numbers.numberOf(key, newNumbers),
        message,
      }));
      link.send(codec.encodeControl(newNumbers, messages));
    }
    return undefined;
  }

  /**
   * Reports the connection loss to the other broker. Returns false if the report cannot be sent yet. All other messages
   * must then wait.
   */
  #sendLoss(): boolean {
    const { link, codec, clock } = this.#options;
    if (link.open() === undefined) {
      this.#retry ??= clock.callAfterMs(Math.ceil(link.redialInMs), () => {
        this.#retry = undefined;
        this.sendPending();
      });
      return false;
    }
    if (!link.hasRoom) return false;
    this.#hasUnreportedLoss = false;
    link.sendUntracked(codec.encodeLoss());
    return true;
  }

  close(): void {
    this.#hasUnreportedLoss = false;
    this.#retry?.cancel();
    this.#lossDelay?.cancel();
    this.drop();
  }

  drop(): void {
    this.#waiting.length = 0;
    this.#latest.clear();
  }

  #takeFrame(): readonly Waiting[] {
    let count = 0;
    let bytes = 0;
    while (count < Math.min(this.#waiting.length, frameMessagesMax) && bytes < frameBytesTarget) {
      const waiting = this.#waiting[count];
      if (waiting !== undefined) bytes += estimatedBytes(waiting.message);
      count += 1;
    }
    const taken = this.#waiting.splice(0, count);
    for (const waiting of taken) {
      const keyText = topicIdPartitionText(waiting.key);
      if (this.#latest.get(keyText) === waiting) this.#latest.delete(keyText);
    }
    return taken;
  }
}

function isSuperseded(earlier: ControlMessage, later: ControlMessage): boolean {
  return (
    earlier.type === 'progress' &&
    later.type === 'progress' &&
    earlier.session === later.session &&
    earlier.leaderEpoch === later.leaderEpoch &&
    earlier.brokerEpoch === later.brokerEpoch
  );
}

/** Only a reset message can be large, because it contains the producer table. */
function estimatedBytes(message: ControlMessage): number {
  const smallBytes = 128;
  if (message.type !== 'reset') return smallBytes;
  return message.producers.producers.reduce(
    (total, { batches }) => total + smallBytes + batches.length * 32,
    smallBytes,
  );
}
