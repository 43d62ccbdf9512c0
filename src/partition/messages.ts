/**
 * Messages between replicas, and the frames and requests that carry them between brokers. Replicas ignore messages from
 * other sessions. A lost, repeated or late message causes only a delay. Progress messages contain absolute offsets, so
 * a repeated progress message changes nothing.
 */
import type { BrokerId, ClusterId, DirectoryId, TopicIdPartition } from '../base/ids.ts';
import type { BrokerEpoch, LeaderEpoch, LogIndex, Offset } from '../base/positions.ts';
import type { AssignedBatch } from './batch.ts';
import type { ProducerTable } from './producer-state.ts';

export interface ReplicationSession {
  readonly leaderEpoch: LeaderEpoch;
  readonly brokerEpoch: BrokerEpoch;
  /** Metadata revision at which the follower's replica was assigned to its broker. */
  readonly placedAt: LogIndex;
  /** Session ids are unique within one placement and registration. */
  readonly session: number;
}

/** Follower to leader: starts a session, and reports the end of the follower's log. */
export interface AttachMessage extends ReplicationSession {
  readonly type: 'attach';
  /**
   * Only leaders of earlier releases use this field. These leaders identify the follower's log by `directory` instead
   * of `placedAt`.
   */
  readonly directory: DirectoryId;
  /** Leader epoch of the last record in the follower's log; undefined if this log is empty. */
  readonly lastEpoch: LeaderEpoch | undefined;
  readonly logEndOffset: Offset;
  /** Number of bytes that the leader may send before the next progress message. */
  readonly creditBytes: number;
}

/**
 * Leader to follower: the logs diverge. `epoch` is the highest epoch in the leader's log that does not exceed the
 * follower's last epoch. `end` is the end offset of `epoch` (KIP-279).
 */
export interface DivergedMessage extends ReplicationSession {
  readonly type: 'diverged';
  readonly epoch: LeaderEpoch;
  readonly end: Offset;
}

/** Leader to follower: remove all records and continue at `logStartOffset`. */
export interface ResetMessage extends ReplicationSession {
  readonly type: 'reset';
  readonly logStartOffset: Offset;
  /**
   * Producer state at `logStartOffset`. The follower needs this state to detect retries of batches below this offset.
   */
  readonly producers: ProducerTable;
}

export interface LeaderPositions {
  readonly highWatermark: Offset;
  /** The proposed log start offset. It is committed only after the in-sync replicas have stored it. */
  readonly proposedLogStart: Offset;
  readonly logStartOffset: Offset;
}

/**
 * Leader to follower: the next batches, if any, and the current offsets of the leader. The first push of a replication
 * session proves that both logs are equal up to `from`.
 */
export interface PushMessage extends ReplicationSession, LeaderPositions {
  readonly type: 'push';
  readonly from: Offset;
  readonly nextOffset: Offset;
  /** The receiver has validated the bytes of the batches. */
  readonly batches: readonly AssignedBatch[];
}

export interface ProgressMessage extends ReplicationSession {
  readonly type: 'progress';
  readonly written: Offset;
  readonly durable: Offset;
  /** The follower's current high watermark, and its durably stored log start offset. */
  readonly highWatermark: Offset;
  readonly logStartOffset: Offset;
  /** Number of bytes that the leader may send in the whole session. This number never decreases. */
  readonly creditBytes: number;
}

export type LeaderMessage = DivergedMessage | ResetMessage | PushMessage;
export type PartitionMessage = LeaderMessage | AttachMessage | ProgressMessage;

// The first frame of a stream between two brokers, and the validation of this frame. The receiver rejects messages from
// an old registration, because a broker may have lost records before it registered again.

/**
 * A broker opens up to three connections to another broker, so that large pushes do not delay other messages: `tail`
 * for pushes to in-sync followers, `catch-up` for pushes to other followers, and `control` for all other messages.
 */
export type ReplicaLane = 'control' | 'tail' | 'catch-up';

export interface ReplicaHello {
  readonly clusterId: ClusterId;
  readonly from: BrokerId;
  readonly fromEpoch: BrokerEpoch;
  readonly to: BrokerId;
  readonly toEpoch: BrokerEpoch;
  readonly lane: ReplicaLane;
}

export interface LocalBroker {
  readonly clusterId: ClusterId;
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
}

export type ReplicaHelloProblem =
  | { readonly type: 'other-cluster'; readonly ours: ClusterId; readonly named: ClusterId }
  | { readonly type: 'other-broker'; readonly ours: BrokerId; readonly named: BrokerId }
  /** The hello message names an earlier or later registration of the receiving broker. */
  | { readonly type: 'other-broker-epoch'; readonly ours: BrokerEpoch; readonly named: BrokerEpoch }
  | { readonly type: 'unknown-sender'; readonly from: BrokerId }
  /** The sender has registered again since it opened the stream. */
  | {
      readonly type: 'stale-broker-epoch';
      readonly from: BrokerId;
      readonly newest: BrokerEpoch;
      readonly named: BrokerEpoch;
    }
  /** This broker has not received the sender's registration yet. */
  | {
      readonly type: 'future-broker-epoch';
      readonly from: BrokerId;
      readonly newest: BrokerEpoch;
      readonly named: BrokerEpoch;
    };

export function findReplicaHelloProblem(
  self: LocalBroker,
  hello: ReplicaHello,
  newestOf: (broker: BrokerId) => BrokerEpoch | undefined,
): ReplicaHelloProblem | undefined {
  const { clusterId, from, fromEpoch: named, to, toEpoch } = hello;
  if (clusterId !== self.clusterId) return { type: 'other-cluster', ours: self.clusterId, named: clusterId };
  if (to !== self.brokerId) return { type: 'other-broker', ours: self.brokerId, named: to };
  if (toEpoch !== self.brokerEpoch) return { type: 'other-broker-epoch', ours: self.brokerEpoch, named: toEpoch };
  const newest = newestOf(from);
  if (newest === undefined) return { type: 'unknown-sender', from };
  if (named < newest) return { type: 'stale-broker-epoch', from, newest, named };
  return named > newest ? { type: 'future-broker-epoch', from, newest, named } : undefined;
}

// In each stream, the first frame for a partition (topic id and index) assigns a number to that partition. Later frames
// contain only this number.

/**
 * Each stream assigns the numbers from 0 to `partitionNumbersMax` - 1 to its partitions. After the last number, the
 * sender reuses the numbers, starting at 0.
 */
export const partitionNumbersMax = 65_536;

export interface PartitionNumber {
  readonly number: number;
  readonly key: TopicIdPartition;
}

export type ControlMessage = Exclude<PartitionMessage, PushMessage>;

/** A push whose batches are not validated yet. */
export interface UncheckedPush extends Omit<PushMessage, 'batches'> {
  readonly ownedBatches: Uint8Array;
}

export interface PartitionMessageFrame<Message> {
  readonly number: number;
  readonly message: Message;
}

export type ReplicaFrame =
  | { readonly type: 'hello'; readonly hello: ReplicaHello }
  | {
      readonly type: 'messages';
      /** True if the receiver must acknowledge this frame, so that the sender can detect a broken connection. */
      readonly requestsAck: boolean;
      /** True in the last frame before the sender closes an idle stream. */
      readonly isFinal: boolean;
      /**
       * True if the sender has noticed that a connection between the two brokers was lost. The receiver handles the
       * lost connection before it handles the messages of the frame.
       */
      readonly hasConnectionLoss: boolean;
      /**
       * Numbers that this frame assigns to partitions. The messages of this frame and of later frames use these
       * numbers.
       */
      readonly numbers: readonly PartitionNumber[];
      readonly messages: readonly PartitionMessageFrame<ControlMessage | UncheckedPush>[];
    };

// Batches that a replica reads from the log of another replica, to repair its own log. The replica that sent the
// request validates all bytes of the response.

export interface ReadBatchesRequest {
  readonly clusterId: ClusterId;
  readonly key: TopicIdPartition;
  readonly from: Offset;
}

export interface ReadBatchesResponse {
  /**
   * The bytes begin with the batch that contains the requested offset. If no batch contains that offset, the bytes
   * begin with the next batch. The bytes are empty when the log ends at or before the requested offset.
   */
  readonly ownedBatches: Uint8Array;
  /**
   * Leader epoch of the responding replica. The field is set only if the replica leads and knows that all records of
   * earlier leaders are committed.
   */
  readonly leaderEpoch: LeaderEpoch | undefined;
}
