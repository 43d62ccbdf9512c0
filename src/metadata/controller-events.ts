/**
 * Events and effects of the metadata controller, and the contract with its driver.
 *
 * Rules for the driver:
 * 1. The driver passes one event at a time to the controller, in order, together with the current image of the state
 *    machine as `committed`. The time `nowMs` never decreases.
 * 2. The driver sends `leads` when this voter is the leader and its state machine has applied the first entry of the
 *    new term. The driver sends `lost` when this voter no longer leads. The state machine applies the entries of the
 *    next leader only after `lost`.
 * 3. After a `schedule-batch`, the driver passes the events that are already waiting in the event loop, and then sends
 *    `batch-due`.
 * 4. The driver proposes the batches in order, and reports the outcome of each with `batch-ended`. The driver reports
 *    committed batches in the order of the log, after the state machine has applied them.
 * 5. The driver answers each `confirm` with `confirmed`. This event tells the controller whether this voter was still
 *    the leader when the driver received `confirm` (R10).
 */
import type { BrokerId } from '../base/ids.ts';
import type { BrokerEpoch, LogIndex } from '../base/positions.ts';
import type { MetadataRefusal, MetadataRequest } from './commands.ts';
import type { BrokerState, MetadataAnswer, MetadataImage } from './image.ts';
import type { MetadataBatch } from './records.ts';

export interface BrokerHeartbeat {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly revision: LogIndex;
  readonly isLeaving: boolean;
  /** Endpoint for Kafka clients; undefined if the broker has no Kafka listener. */
  readonly kafkaEndpoint?: string | undefined;
  /** Report about the logs and the disk space of the broker. Only some heartbeats contain this report. */
  readonly storage?: StorageReport | undefined;
}

export interface StorageReport {
  readonly freeBytes: number;
  /** Sizes of the partitions that the broker leads. The keys come from `topicIdPartitionText`. */
  readonly logBytes: ReadonlyMap<string, number>;
}

export interface PortCheckResult {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  /**
   * True if the machine of the broker has refused a connection to the broker's peer endpoint. A refused connection
   * means that the broker process has stopped. After a timeout or any other error, the value is false, because the
   * process may still be running.
   */
  readonly isClosed: boolean;
}

export type BatchOutcome =
  /** `isVoid` is true if the batch is in the log but has no effect, because an earlier batch is missing. */
  | { readonly type: 'committed'; readonly index: LogIndex; readonly isVoid: boolean }
  /**
   * The batch will never be in the log, because a limit was exceeded or this voter does not lead. `limit` is the name
   * of the exceeded limit.
   */
  | { readonly type: 'refused'; readonly limit: string | undefined }
  | { readonly type: 'unknown' };

export interface ControllerStep {
  readonly event: ControllerEvent;
  readonly nowMs: number;
  readonly committed: MetadataImage;
}

export type ControllerEvent =
  | { readonly type: 'leads' }
  | { readonly type: 'lost' }
  | { readonly type: 'request'; readonly callId: number; readonly request: MetadataRequest }
  | { readonly type: 'heartbeat'; readonly callId: number; readonly heartbeat: BrokerHeartbeat }
  | ({ readonly type: 'port-checked' } & PortCheckResult)
  | { readonly type: 'batch-due' }
  | { readonly type: 'batch-ended'; readonly batchId: number; readonly end: BatchOutcome }
  | { readonly type: 'confirmed'; readonly callId: number; readonly isLeader: boolean }
  | { readonly type: 'tick' };

export type RequestOutcome =
  | { readonly type: 'done'; readonly answer: MetadataAnswer; readonly revision: LogIndex }
  | { readonly type: 'refused'; readonly problem: MetadataRefusal; readonly revision: LogIndex }
  | { readonly type: 'not-leading' }
  | { readonly type: 'overloaded'; readonly limit: string }
  | { readonly type: 'outcome-unknown' };

export type HeartbeatOutcome =
  /** The controller has accepted the heartbeat. `state` is the state of the broker in the committed metadata. */
  | { readonly type: 'heard'; readonly state: BrokerState; readonly revision: LogIndex }
  /**
   * The broker must register again. Either another process has registered the same broker id, or this controller does
   * not know the registration yet.
   */
  | { readonly type: 'not-registered' }
  | { readonly type: 'not-leading' };

export type ControllerEffect =
  /**
   * The controller proposes the next batch only when the event `batch-due` arrives. Commands that arrive before this
   * event become part of the same batch.
   */
  | { readonly type: 'schedule-batch' }
  | { readonly type: 'propose'; readonly batchId: number; readonly batch: MetadataBatch }
  | { readonly type: 'confirm'; readonly callId: number }
  | { readonly type: 'answer'; readonly callId: number; readonly end: RequestOutcome }
  | { readonly type: 'answer-heartbeat'; readonly callId: number; readonly end: HeartbeatOutcome }
  /**
   * The broker has sent no heartbeat for some time. The driver connects to the peer endpoint of the broker, and reports
   * the result with `port-checked`.
   */
  | {
      readonly type: 'check-port';
      readonly brokerId: BrokerId;
      readonly brokerEpoch: BrokerEpoch;
      readonly endpoint: string;
    }
  /**
   * For `broker-fenced`, `broker-active`, `partitions-changed` and `moves-started`, the driver only writes a message to
   * the event log.
   */
  | { readonly type: 'broker-fenced'; readonly brokerId: BrokerId; readonly brokerEpoch: BrokerEpoch }
  | { readonly type: 'broker-active'; readonly brokerId: BrokerId; readonly brokerEpoch: BrokerEpoch }
  | ({ readonly type: 'partitions-changed' } & PartitionChangeCounts)
  | { readonly type: 'moves-started'; readonly reason: MoveReason; readonly partitions: number };

export type MoveReason = 'missing-replicas' | 'draining-broker' | 'racks' | 'balance';

export interface PartitionChangeCounts {
  /** Number of partitions whose leadership has returned to the preferred leader. */
  readonly preferred: number;
  /** Number of partitions that may have lost records because of an unclean election. */
  readonly unclean: number;
  /** Number of partitions with a new, empty replica on a replaced disk. */
  readonly placed: number;
  readonly reassigned: number;
}

/** A command or a heartbeat that another voter forwards to the controller. */
export type ControlCall =
  | { readonly type: 'request'; readonly request: MetadataRequest }
  | { readonly type: 'heartbeat'; readonly heartbeat: BrokerHeartbeat };

export type ControlReply = CommandReply | HeartbeatReply;

export interface CommandReply {
  readonly type: 'decided';
  readonly outcome:
    | { readonly type: 'done'; readonly answer: MetadataAnswer }
    | { readonly type: 'refused'; readonly problem: MetadataRefusal };
  readonly revision: LogIndex;
}

export interface HeartbeatReply {
  readonly type: 'heard';
  /** State of the broker in the committed metadata; undefined if the broker must register again. */
  readonly state: BrokerState | undefined;
  readonly revision: LogIndex;
}
