/**
 * The interface between replicas and the transport to other brokers. The transport can lose messages, and the partition
 * core repeats them if necessary. For each received message, the transport has verified the sender, the broker epochs
 * and the batch checksums.
 */
import { assert } from '../../base/assert.ts';
import type { BrokerId, TopicId, TopicIdPartition } from '../../base/ids.ts';
import type { Offset } from '../../base/positions.ts';
import type { Result } from '../../base/result.ts';
import type { Status } from '../../base/status.ts';
import {
  partitionNumbersMax,
  type ControlMessage,
  type PartitionMessage,
  type PartitionMessageFrame,
  type PartitionNumber,
  type PushMessage,
  type ReadBatchesRequest,
  type ReadBatchesResponse,
  type ReplicaFrame,
  type ReplicaHello,
  type ReplicaHelloProblem,
} from '../../partition/messages.ts';
import type { Codec, Undecodable } from '../../ports/codec.ts';
import type { OwnedParts } from '../../ports/stream.ts';

/**
 * `tail` is the connection for batches to in-sync followers, and `catch-up` is the connection for batches to other
 * followers. With separate connections, catch-up does not delay the acknowledgement of new records.
 */
export type PushLane = 'tail' | 'catch-up';

export interface ReplicaPeers {
  /** The transport drops the message if no connection exists or the queue is full. */
  send(to: BrokerId, key: TopicIdPartition, message: Exclude<PartitionMessage, PushMessage>): void;
  /**
   * Sends the message that `read` returns. Calls `read` only when the connection can send more bytes, so only a few
   * messages are in memory. The promise resolves to false if the broker cannot be reached.
   */
  push(
    to: BrokerId,
    key: TopicIdPartition,
    lane: PushLane,
    read: () => Promise<PushMessage | undefined>,
  ): Promise<boolean>;
  /** Returns undefined if the broker does not respond, or if its replica does not have the batches. */
  readBatches(of: BrokerId, key: TopicIdPartition, from: Offset): Promise<ReadBatchesResponse | undefined>;
}

export interface ReplicaPeerEvents {
  onMessage(from: BrokerId, key: TopicIdPartition, message: PartitionMessage): void;
  /**
   * Called when a connection to another broker was lost. Messages between the replicas on the two brokers may be lost.
   */
  onLinkLost(broker: BrokerId): void;
  readForPeer(key: TopicIdPartition, from: Offset): Promise<ReadBatchesResponse | undefined>;
}

/**
 * The messages of a stream identify each partition by a number, because a number is much shorter than a topic id. When
 * a frame uses a number for the first time, the frame also contains the partition for this number.
 */
export class AssignedPartitionNumbers {
  readonly #numbers = new Map<TopicId, Map<number, number>>();
  readonly #numbersMax: number;
  #next = 0;

  constructor(numbersMax = partitionNumbersMax) {
    this.#numbersMax = numbersMax;
  }

  /**
   * Call this method before each frame. If fewer than `partitionsMax` unused numbers remain, the method frees all
   * numbers for reuse. The reset must happen between frames, because a number must refer to the same partition
   * throughout a frame.
   */
  beginFrame(partitionsMax: number): void {
    assert(
      partitionsMax <= this.#numbersMax,
      'the partition count of a frame must not exceed the limit on partition numbers per stream',
      {
        partitionsMax,
      },
    );
    if (this.#next + partitionsMax <= this.#numbersMax) return;
    this.#numbers.clear();
    this.#next = 0;
  }

  /**
   * Returns the number of the partition. If the partition had no number yet, the method also adds the number to
   * `newNumbers`. The next frame must include this list.
   */
  numberOf(key: TopicIdPartition, newNumbers: PartitionNumber[]): number {
    const known = this.#numbers.get(key.topicId)?.get(key.partition);
    if (known !== undefined) return known;
    const number = this.#next;
    assert(number < this.#numbersMax, 'a partition number must be below the limit of the stream', { number });
    this.#next += 1;
    const ofTopic = this.#numbers.get(key.topicId) ?? new Map<number, number>();
    this.#numbers.set(key.topicId, ofTopic.set(key.partition, number));
    newNumbers.push({ number, key });
    return number;
  }
}

export class ReceivedPartitionNumbers {
  readonly #keys: TopicIdPartition[] = [];

  /** Returns false if the sender skipped a number or used a number that is too high. */
  add({ number, key }: PartitionNumber): boolean {
    if (number > this.#keys.length || number >= partitionNumbersMax) return false;
    this.#keys[number] = key;
    return true;
  }

  find(number: number): TopicIdPartition | undefined {
    return this.#keys[number];
  }
}

export const readBatchesMethod = 'odradek.internal.v1.ReplicaService/ReadBatches';

/** Maximum size of the batches in a response. A response with a single batch may be larger. */
export const readBatchesBytesMax = 1024 * 1024;

export const replicateMethod = 'odradek.internal.v1.ReplicaService/Replicate';

export interface ReplicaCodec {
  readonly readBatchesRequest: Codec<ReadBatchesRequest>;
  readonly readBatchesResponse: Codec<ReadBatchesResponse>;
  encodeHello(hello: ReplicaHello): OwnedParts;
  encodeControl(
    numbers: readonly PartitionNumber[],
    messages: readonly PartitionMessageFrame<ControlMessage>[],
  ): OwnedParts;
  /** The encoded message refers to the bytes of the batches instead of copying them. */
  encodePush(numbers: readonly PartitionNumber[], message: PartitionMessageFrame<PushMessage>): OwnedParts;
  encodeAckRequest(): OwnedParts;
  encodeLoss(): OwnedParts;
  encodeClose(): OwnedParts;
  encodeAck(): OwnedParts;
  /** The result refers to the memory of `ownedBytes`. */
  decode(ownedBytes: Uint8Array): Result<ReplicaFrame, Undecodable>;
  statusOfHelloProblem(problem: ReplicaHelloProblem): Status;
}
