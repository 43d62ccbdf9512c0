/**
 * Limits of consumer groups, and the records that store groups in the internal topic. The records have the formats
 * odradek.internal.v1.GroupLogKey and GroupLogValue. Each record describes one object completely. Compaction therefore
 * does not change the state of the groups (G8). The coordinator can also revert a change by applying the previous
 * record of the object.
 */
import { assertUnreachable } from '../base/assert.ts';
import type { GroupEpoch, GroupId, MemberId, ProducerId, TopicId } from '../base/ids.ts';
import type { LeaderEpoch, Offset } from '../base/positions.ts';
import type { PartitionSet } from './topics.ts';

export const groupLimits = {
  /**
   * Maximum estimated memory for all groups of one coordinator. One broker can run all twelve coordinators, so its heap
   * must be large enough for twelve times this size.
   */
  stateBytesMax: 128 * 1024 * 1024,
  /** At this size, the coordinator rejects new groups. The rest of `stateBytesMax` is a reserve for existing groups. */
  newStateBytesMax: 120 * 1024 * 1024,
  groupsMax: 10_000,
  membersPerGroupMax: 1_000,
  topicsPerMemberMax: 1_000,
  /** Each rebalance builds an automaton for each regular expression. A Kafka client sends at most one. */
  regexesPerMemberMax: 4,
  /** Maximum total length of the topic names and patterns of one member. They must fit into one record. */
  subscriptionLengthMax: 256 * 1024,
  /** This limit keeps a rebalance fast, because each rebalance reads all partitions of the group. */
  partitionsPerGroupMax: 20_000,
  noteLengthMax: 4_096,
  sessionMsMin: 3_000,
  sessionMsMax: 30 * 60_000,
  revocationMsMax: 60 * 60_000,
  /**
   * Maximum number of heartbeats that wait for a delayed response. Above this limit, the coordinator answers heartbeats
   * immediately, so the members send heartbeats more often.
   */
  heartbeatsWaitingMax: 512,
  answersWaitingMax: 20_000,
  /**
   * Maximum total size of the member metadata in a classic group. The same limit applies to the total size of the
   * assignments. The metadata and the assignments must fit into one record together.
   */
  classicBytesMax: 2 * 1024 * 1024,
  /** Maximum size of the offsets of one group in one transaction. These offsets must fit into one record. */
  transactionBytesMax: 2 * 1024 * 1024,
} as const;

export type GroupLimits = { readonly [Name in keyof typeof groupLimits]: number };

export type GroupRecord =
  | { readonly type: 'group'; readonly groupId: GroupId; readonly value: GroupState | undefined }
  | {
      readonly type: 'member';
      readonly groupId: GroupId;
      readonly memberId: MemberId;
      readonly value: MemberState | undefined;
    }
  | {
      readonly type: 'offset';
      readonly groupId: GroupId;
      readonly topicId: TopicId;
      readonly partition: number;
      readonly value: CommittedOffset | undefined;
    }
  | {
      readonly type: 'transaction';
      readonly groupId: GroupId;
      readonly producerId: ProducerId;
      readonly value: TransactionOffsets | undefined;
    };

/** The group commits these offsets when the transaction of the producer is committed. */
export interface TransactionOffsets {
  readonly producerEpoch: number;
  /** Id of the transaction. The id increases with each transaction of the producer. */
  readonly transaction: number;
  readonly offsets: ReadonlyMap<TopicId, ReadonlyMap<number, CommittedOffset>>;
}

export type GroupLogEntry = GroupRecord | LeaseEntry;

export interface LeaseEntry {
  readonly type: 'lease';
  /**
   * The lease is undefined if the coordinator does not know the idle times of all members. It is also undefined in
   * records of earlier releases.
   */
  readonly value: CoordinatorLease | undefined;
}

/**
 * Tells the next coordinator how long each member has been idle, so that the session timers do not restart. The lease
 * contains durations instead of points in time, because the clocks of two brokers show different times. The lease
 * becomes invalid when a later coordinator writes to the log.
 */
export interface CoordinatorLease {
  /** How long after a write the coordinator answers heartbeats without writing again. */
  readonly leaseMs: number;
  /**
   * If one of these members sends a heartbeat, the coordinator first writes a new lease without the member, and then
   * responds.
   */
  readonly idleMembers: readonly MemberIdleTime[];
}

export interface MemberIdleTime {
  readonly groupId: GroupId;
  readonly memberId: MemberId;
  readonly idleMs: number;
}

export interface EncodedEntry {
  readonly key: Uint8Array;
  /** The value is null if the record deletes the object. */
  readonly value: Uint8Array | null;
}

export type AssignorName = 'balanced' | 'range' | 'rack';

export interface GroupState {
  readonly epoch: GroupEpoch;
  readonly assignor: AssignorName;
  /** Wall-clock time at which the group became empty; undefined while the group has members. */
  readonly emptySinceMs: number | undefined;
  /**
   * This field is undefined if the group has never had classic members, or if the coordinator now assigns the group's
   * partitions.
   */
  readonly classic?: ClassicState | undefined;
}

/**
 * State of a group with Kafka's classic protocol. One member, the leader, assigns the partitions, and the coordinator
 * stores the metadata and the assignment of each member unchanged. From the metadata of consumers, the coordinator
 * reads only the names of the topics.
 */
export interface ClassicState {
  /** Type of the members, such as `consumer` or `connect`. */
  readonly protocolType: string;
  /** Protocol that all members support. For consumers, this is the name of the assignor. */
  readonly protocol: string;
  /** In the phase `preparing`, members must join again. In `completing`, the leader has not sent the assignment yet. */
  readonly phase: 'preparing' | 'completing' | 'stable';
  /** This field is undefined only if the leader has left and the phase is `preparing`. */
  readonly leader: MemberId | undefined;
  readonly members: ReadonlyMap<MemberId, ClassicMember>;
}

export interface ClassicMember {
  readonly instanceId: string | undefined;
  readonly clientId: string;
  readonly host: string;
  readonly sessionMs: number;
  /** Maximum time for the member to join again after a rebalance has started. */
  readonly rebalanceMs: number;
  /** The protocols that the member supports, beginning with its preferred protocol. */
  readonly protocols: readonly ClassicProtocol[];
  /** Empty until the leader has assigned partitions to the member. */
  readonly ownedAssignment: Uint8Array;
}

export interface ClassicProtocol {
  readonly name: string;
  /** For a consumer, its subscription. Other types of members, such as `connect`, store their own data here. */
  readonly ownedMetadata: Uint8Array;
}

export interface MemberSpec {
  /**
   * Each element is the name of a topic, a pattern, or a regular expression between slashes. In a pattern, `*` matches
   * any number of characters, and `?` matches one character.
   */
  readonly topics: readonly string[];
  /** A consumer that joins again with the same instance id gets the same partitions. */
  readonly instanceId: string | undefined;
  readonly rack: string | undefined;
  readonly clientId: string;
  readonly host: string;
  readonly sessionMs: number;
  readonly revocationMs: number;
}

/**
 * Maps each partition to the epoch in which the member got it. A commit from an earlier epoch comes from an earlier
 * owner of the partition.
 */
export type OwnedPartitions = ReadonlyMap<TopicId, ReadonlyMap<number, GroupEpoch>>;

export interface MemberState extends MemberSpec {
  readonly epoch: GroupEpoch;
  /** Partitions that the member owns. No other member may own them. */
  readonly owned: OwnedPartitions;
  readonly revoking: PartitionSet;
  readonly target: PartitionSet;
}

export interface CommittedOffset {
  /** Offset of the first record that the consumer has not processed. */
  readonly offset: Offset;
  /**
   * Epoch of the last processed record; undefined if the consumer did not send it. The consumer needs this epoch to
   * detect that the log was truncated.
   */
  readonly leaderEpoch: LeaderEpoch | undefined;
  /** Text that the consumer stored together with the offset (Kafka: metadata). */
  readonly note: string;
  readonly committedMs: number;
  /**
   * The member that committed the offset, and the commit number. The field is undefined if the client does not number
   * its commits.
   */
  readonly by: NumberedCommit | undefined;
}

/** Identifies a commit. With the commit number, the coordinator detects a retry that arrives after a later commit. */
export interface NumberedCommit {
  readonly memberId: MemberId;
  readonly number: number;
}

export function recordKey(record: GroupRecord): string {
  switch (record.type) {
    case 'group':
      return `g ${record.groupId}`;
    case 'member':
      // A member id contains no space, so keys with the group id at the end are unique.
      return `m ${record.memberId} ${record.groupId}`;
    case 'offset':
      return `o ${record.topicId} ${record.partition} ${record.groupId}`;
    case 'transaction':
      return `t ${record.producerId} ${record.groupId}`;
    default:
      return assertUnreachable(record);
  }
}
