/**
 * Requests to the coordinator of a group, the responses, and the reasons to reject a request. Every request can be
 * repeated without a request id: a heartbeat contains all partitions that the member owns, and a commit contains
 * absolute offsets.
 */
import type { GroupEpoch, GroupId, MemberId, ProducerId, TopicId } from '../base/ids.ts';
import type { LeaderEpoch, Offset } from '../base/positions.ts';
import type { EventTime } from '../base/state-machine.ts';
import type { TransactionOutcome } from '../base/transactions.ts';
import type {
  AssignorName,
  ClassicMember,
  ClassicProtocol,
  GroupLimits,
  GroupRecord,
  LeaseEntry,
  MemberSpec,
} from './records.ts';
import type { Group } from './table.ts';
import type { PartitionSet, TopicsView } from './topics.ts';

export type GroupCommand =
  | Heartbeat
  | ClassicCommand
  | LeaveGroup
  | CommitOffsets
  | CommitInTransaction
  | EndGroupTransaction
  | FetchOffsets
  | ResetOffsets
  | { readonly type: 'delete-offsets'; readonly groupId: GroupId; readonly partitions: PartitionSet }
  | { readonly type: 'delete-group'; readonly groupId: GroupId }
  | { readonly type: 'describe-group'; readonly groupId: GroupId }
  | ListGroups;

export interface ListGroups {
  readonly type: 'list-groups';
  /** If this field is set, the answer contains only the groups with a committed offset for this topic. */
  readonly topicId?: TopicId | undefined;
  /** If true, the answer contains the state of each group. */
  readonly withGroups?: boolean;
}

/** Epoch 0 means that the member joins the group and owns no partitions. */
export interface Heartbeat {
  readonly type: 'heartbeat';
  readonly groupId: GroupId;
  readonly memberId: MemberId;
  readonly epoch: GroupEpoch;
  /** A member sends its subscription when it joins, and later only after a change. */
  readonly spec: MemberSpec | undefined;
  /** Undefined if the member accepts the assignor of the group. */
  readonly assignor: AssignorName | undefined;
  /**
   * Partitions that the member owns, including the partitions that it has to revoke. The field is undefined if the
   * partitions have not changed since the previous heartbeat.
   */
  readonly owned: PartitionSet | undefined;
  /** Kafka clients send their instance id with each heartbeat. Other clients send it only in `spec`. */
  readonly instanceId?: string | undefined;
  /**
   * If false, the coordinator rejects a new member while another member with the same instance id is running.
   * Otherwise, the new member fences the running member. For Kafka clients, this field is always false.
   */
  readonly fencesInstance?: boolean | undefined;
  /** Maximum time for which the coordinator may delay the response while the assignment does not change. */
  readonly waitMs: number;
}

export interface LeaveGroup {
  readonly type: 'leave';
  readonly groupId: GroupId;
  readonly memberId: MemberId;
  readonly instanceId?: string | undefined;
  /**
   * True if a static member stops temporarily. The member keeps its partitions until it starts again or its session
   * times out.
   */
  readonly isTemporary?: boolean | undefined;
}

export type ClassicCommand = JoinClassic | SyncClassic | ClassicHeartbeat | LeaveClassic;

/** The coordinator answers when all members have joined, or when the rebalance timeout has passed. */
export interface JoinClassic extends Omit<ClassicMember, 'ownedAssignment'> {
  readonly type: 'join-classic';
  readonly groupId: GroupId;
  /**
   * This field is undefined if the client has no member id yet. In that case, the coordinator gives the new member the
   * id `newMemberId`.
   */
  readonly memberId: MemberId | undefined;
  readonly newMemberId: MemberId;
  /**
   * If true, a member without an id first gets only a member id, and joins the group with a second request. If the
   * first response is lost, the group then has no member whose id no client knows.
   */
  readonly joinsWithId: boolean;
  /** False if the client always computes a new assignment when it is the leader. */
  readonly canSkipAssignment: boolean;
  readonly protocolType: string;
  /** Time for which an empty group waits for more members before its first rebalance ends. */
  readonly initialDelayMs: number;
}

interface ClassicMemberRef {
  readonly groupId: GroupId;
  readonly memberId: MemberId;
  readonly instanceId: string | undefined;
  /** "Generation" is Kafka's name for the group epoch. */
  readonly generation: GroupEpoch;
}

/** The coordinator answers when the leader has sent the assignment of all members. */
export interface SyncClassic extends ClassicMemberRef {
  readonly type: 'sync-classic';
  readonly protocolType: string | undefined;
  readonly protocol: string | undefined;
  /** The leader sends the assignments of all members. Other members send an empty map. */
  readonly ownedAssignments: ReadonlyMap<MemberId, Uint8Array>;
}

export interface ClassicHeartbeat extends ClassicMemberRef {
  readonly type: 'classic-heartbeat';
}

export interface LeaveClassic {
  readonly type: 'leave-classic';
  readonly groupId: GroupId;
  readonly members: readonly LeavingMember[];
}

export interface LeavingMember {
  /** Undefined if the request names the member only by its instance id. */
  readonly memberId: MemberId | undefined;
  readonly instanceId: string | undefined;
}

export interface OffsetToCommit {
  readonly topicId: TopicId;
  readonly partition: number;
  readonly offset: Offset;
  readonly leaderEpoch: LeaderEpoch | undefined;
  readonly note: string;
}

export interface CommitOffsets {
  readonly type: 'commit-offsets';
  readonly groupId: GroupId;
  /**
   * Undefined if the client is not a member of the group. The coordinator accepts a commit from a non-member only while
   * the group has no members.
   */
  readonly member: CommittingMember | undefined;
  readonly offsets: readonly OffsetToCommit[];
  /** True if `offsets` contains a partition that is not in this broker's copy of the cluster metadata. */
  readonly hasUnknownPartition?: boolean;
}

/** The group commits the offsets when the transaction of the producer is committed. */
export interface CommitInTransaction extends Omit<CommitOffsets, 'type'> {
  readonly type: 'commit-in-transaction';
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /**
   * This field is undefined in the first attempt. The group coordinator may reject that attempt with
   * `unverified-transaction`. In that case, the broker asks the transaction coordinator whether the transaction is
   * open. Then the broker repeats the request with the confirmed transaction.
   */
  readonly verified: { readonly verification: number; readonly transaction: number } | undefined;
  /** If true, the coordinator requires `verified` even if the group already has offsets from this transaction. */
  readonly isOwnerUnverified?: boolean;
  /** True if this request also adds the group to the transaction of the producer (KIP-890). */
  readonly addsGroup?: boolean;
  /** Transactional id of the producer. Requests over gRPC do not contain it. */
  readonly transactionalId?: string;
}

export interface EndGroupTransaction {
  readonly type: 'end-transaction';
  readonly groupId: GroupId;
  readonly producerId: ProducerId;
  readonly transaction: number;
  readonly outcome: TransactionOutcome;
}

export interface FetchOffsets {
  readonly type: 'fetch-offsets';
  readonly groupId: GroupId;
  /** If this member is set, the coordinator checks that it belongs to the group, and that its epoch is current. */
  readonly member?: Pick<CommittingMember, 'memberId' | 'epoch'> | undefined;
}

export interface CommittingMember {
  readonly memberId: MemberId;
  /** For a classic member, the epoch is the generation in which the member has joined. */
  readonly epoch: GroupEpoch;
  readonly instanceId?: string | undefined;
  /**
   * Number of the commit, beginning with 1. A retry has the same number as the original commit. If the number is
   * undefined, each commit replaces the commits that arrived before it.
   */
  readonly number?: number | undefined;
}

/** With `force`, the coordinator fences all members, which then start again at the new offsets. */
export interface ResetOffsets {
  readonly type: 'reset-offsets';
  readonly groupId: GroupId;
  readonly offsets: readonly OffsetToCommit[];
  readonly force: boolean;
}

/**
 * `not-owned` means that the member does not own the partition, or that the member got the partition in a later epoch
 * than the epoch of the commit.
 */
export type CommitOutcome = 'committed' | 'not-owned';

export type GroupAnswer =
  | Assignment
  /** The reason why the coordinator could not remove the member; undefined if the member has left the group. */
  | { readonly type: 'left'; readonly problem: GroupRefusal | undefined }
  | ClassicGeneration
  | {
      readonly type: 'classic-assignment';
      readonly protocolType: string;
      readonly protocol: string;
      readonly ownedAssignment: Uint8Array;
    }
  | { readonly type: 'classic-alive' }
  /**
   * `problems` has one entry for each member in the request, in the same order. An entry is undefined if the member has
   * left the group.
   */
  | { readonly type: 'classic-left'; readonly problems: readonly (GroupRefusal | undefined)[] }
  | { readonly type: 'committed'; readonly outcomes: readonly CommitOutcome[] }
  /**
   * `offsets` does not contain partitions without a committed offset (G7). `unstable` contains the partitions with an
   * offset in an open transaction.
   */
  | { readonly type: 'offsets'; readonly offsets: Group['offsets']; readonly unstable: PartitionSet }
  | { readonly type: 'transaction-ended' }
  | { readonly type: 'reset'; readonly membersFenced: number }
  | { readonly type: 'deleted' }
  | { readonly type: 'group'; readonly group: Group; readonly state: GroupState }
  | { readonly type: 'groups'; readonly groups: readonly GroupSummary[] };

export interface Assignment {
  readonly type: 'assignment';
  readonly epoch: GroupEpoch;
  /**
   * Partitions that the member may process. The member revokes all other partitions, and confirms the revocation with
   * its next heartbeat.
   */
  readonly assigned: PartitionSet;
  readonly heartbeatMs: number;
}

export interface ClassicGeneration {
  readonly type: 'classic-generation';
  readonly memberId: MemberId;
  readonly generation: GroupEpoch;
  readonly protocolType: string;
  readonly protocol: string;
  readonly leader: MemberId;
  /** The response to the leader lists all members of the group. Other members get an empty list. */
  readonly members: readonly JoinedMember[];
  /** True if the group already has an assignment, and the leader must not compute a new assignment. */
  readonly isAssigned: boolean;
}

export interface JoinedMember extends Pick<ClassicProtocol, 'ownedMetadata'> {
  readonly memberId: MemberId;
  readonly instanceId: string | undefined;
}

export interface GroupSummary {
  readonly groupId: GroupId;
  readonly state: GroupState;
  /**
   * Type of the classic protocol, for example `consumer`. It is undefined if the group has never had classic members,
   * or if the coordinator now assigns the partitions of the group.
   */
  readonly protocolType: string | undefined;
  /** False if the group has never had members, and exists only because clients committed offsets. */
  readonly hasHadMembers: boolean;
  readonly memberCount: number;
  readonly partitionsWithOffset: number;
  /** State of the group; undefined if the request does not set `withGroups`. */
  readonly group: Group | undefined;
}

/** `rebalancing` means that at least one member has not reached its target assignment. */
export type GroupState = 'empty' | 'stable' | 'rebalancing';

/** The reason why the coordinator rejected a request. The request changed no state. */
export type GroupRefusal =
  | { readonly type: 'group-not-found'; readonly groupId: GroupId }
  /**
   * The group does not contain this member. The member timed out, revoked a partition too slowly, was removed, or never
   * joined.
   */
  | { readonly type: 'unknown-member'; readonly memberId: string }
  /** Another process has joined with the same instance id, so the process that sent this request has to stop. */
  | { readonly type: 'fenced-instance'; readonly instanceId: string }
  /** The new member cannot join, because a running member has the same instance id. */
  | { readonly type: 'instance-in-use'; readonly instanceId: string }
  /** The request contains an epoch that this member never got from the coordinator. */
  | { readonly type: 'fenced-member-epoch'; readonly epoch: GroupEpoch; readonly current: GroupEpoch }
  | { readonly type: 'group-active'; readonly members: number }
  /**
   * The offsets of this topic cannot be deleted, because members of the group still read the topic and commit new
   * offsets.
   */
  | { readonly type: 'topic-subscribed'; readonly topic: string }
  | { readonly type: 'other-protocol'; readonly members: number }
  /** A classic member commits an offset for a partition that this broker does not know. */
  | { readonly type: 'unknown-partition' }
  /** The transaction coordinator must first confirm that the transaction is open (T5). */
  | { readonly type: 'unverified-transaction'; readonly verification: number }
  /** A newer instance of the producer's program has taken over the transactional id. */
  | { readonly type: 'fenced-producer' }
  | ClassicRefusal
  | { readonly type: 'invalid'; readonly field: string; readonly why: string }
  | { readonly type: 'limit-reached'; readonly limit: keyof GroupLimits; readonly max: number };

export type ClassicRefusal =
  | { readonly type: 'member-id-required'; readonly memberId: MemberId }
  | { readonly type: 'inconsistent-protocol' }
  | { readonly type: 'illegal-generation'; readonly generation: GroupEpoch; readonly current: GroupEpoch }
  | { readonly type: 'rebalance-in-progress' };

export function limitReached(limits: GroupLimits, limit: keyof GroupLimits): GroupRefusal {
  return { type: 'limit-reached', limit, max: limits[limit] };
}

/**
 * Returns an error if the state has reached the limit. The check ignores the size of the request, so the last accepted
 * request can make the state larger than the limit.
 */
export function checkStateSize(
  { sizeBytes }: { readonly sizeBytes: number },
  limits: GroupLimits,
  limit: 'newStateBytesMax' | 'stateBytesMax',
): GroupRefusal | undefined {
  return sizeBytes >= limits[limit] ? limitReached(limits, limit) : undefined;
}

export function isStateSizeRefusal(refusal: GroupRefusal): boolean {
  return refusal.type === 'limit-reached' && ['newStateBytesMax', 'stateBytesMax'].includes(refusal.limit);
}

export type CoordinatorEvent = EventTime &
  (
    | { readonly type: 'call'; readonly callId: number; readonly command: GroupCommand }
    | { readonly type: 'caller-gone'; readonly callId: number }
    | { readonly type: 'topics'; readonly topics: TopicsView }
    | { readonly type: 'tick'; readonly offsetRetentionMs: number | undefined }
    | { readonly type: 'written' }
    /** The log has rejected the write in flight, and does not contain its records. */
    | { readonly type: 'write-refused' }
    /** Another broker became the leader of the partition, so the outcome of the write in flight is unknown. */
    | { readonly type: 'lost-leadership' }
  );

export type CoordinatorEffect =
  /**
   * Only one write is in flight. If `records` is empty, the driver writes only `lease`. This write verifies that this
   * broker is still the leader.
   */
  | { readonly type: 'write'; readonly records: readonly GroupRecord[]; readonly lease: LeaseEntry | undefined }
  | { readonly type: 'answer'; readonly callId: number; readonly outcome: CallOutcome };

export type CallOutcome =
  | { readonly type: 'done'; readonly answer: GroupAnswer }
  | { readonly type: 'refused'; readonly problem: GroupRefusal }
  /** The request had no effect, because the partition accepts no writes at the moment. */
  | { readonly type: 'not-written' }
  | { readonly type: 'not-coordinator' }
  | { readonly type: 'outcome-unknown' };
