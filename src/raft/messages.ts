/**
 * The messages between voters, and the frames and requests of their connections. The sender stores a new term durably
 * before it sends a message with this term. Messages may be lost, repeated or reordered.
 */
import type { ClusterId, DirectoryId, VoterId } from '../base/ids.ts';
import type { LogIndex, Term } from '../base/positions.ts';
import type { Entry, LogPosition, SnapshotMetadata } from './entry.ts';

/** Asks a voter whether it would vote for the sender. The request changes no state of the receiver. */
export interface PreVoteRequest {
  readonly type: 'pre-vote-request';
  readonly term: Term;
  readonly last: LogPosition;
}

export interface PreVoteReply {
  readonly type: 'pre-vote-reply';
  readonly term: Term;
  readonly requestTerm: Term;
  readonly granted: boolean;
}

export interface VoteRequest {
  readonly type: 'vote-request';
  readonly term: Term;
  readonly last: LogPosition;
  /**
   * True if the leader has requested this election, in order to transfer its leadership. In that case, the other voters
   * accept the vote request even if they have recently heard from the leader.
   */
  readonly isTransfer: boolean;
}

export interface VoteReply {
  readonly type: 'vote-reply';
  readonly term: Term;
  readonly granted: boolean;
}

export interface AppendRequest {
  readonly type: 'append-request';
  readonly term: Term;
  /** Index and term of the entry before `entries`. Both are 0 before the first entry of the log. */
  readonly previous: LogPosition;
  readonly entries: readonly Entry[];
  /** The leader's commit index, which may be higher than the index of the last entry in this message. */
  readonly commitIndex: LogIndex;
  /**
   * Number of the leader's heartbeat round. The follower sends this number back, to prove that it has received a
   * message from this round.
   */
  readonly round: number;
}

export interface AppendReply {
  readonly type: 'append-reply';
  readonly term: Term;
  readonly round: number;
  /** The sender has durably stored the leader's log up to this index. */
  readonly matchedIndex: LogIndex;
}

export interface AppendRejection {
  readonly type: 'append-rejection';
  readonly term: Term;
  readonly round: number;
  readonly rejectedIndex: LogIndex;
  /** The last position at or below `rejectedIndex` at which the two logs may still match. */
  readonly hint: LogPosition;
}

/** A part of a snapshot for a follower. The leader sends the next part when the follower has confirmed this part. */
export interface SnapshotChunkRequest {
  readonly type: 'snapshot-chunk-request';
  readonly term: Term;
  readonly round: number;
  readonly snapshot: SnapshotMetadata;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/**
 * Confirms a chunk of a snapshot. For the last chunk, the follower sends an append reply instead, after it has
 * installed the snapshot.
 */
export interface SnapshotChunkReply {
  readonly type: 'snapshot-chunk-reply';
  readonly term: Term;
  readonly round: number;
  readonly snapshotIndex: LogIndex;
  /** Number of bytes of the snapshot that the follower has stored. The next chunk must begin at this offset. */
  readonly nextOffset: number;
}

/** Transfers the leadership to the receiver, which starts an election immediately. */
export interface TimeoutNow {
  readonly type: 'timeout-now';
  readonly term: Term;
}

export type RaftMessage =
  | PreVoteRequest
  | PreVoteReply
  | VoteRequest
  | VoteReply
  | AppendRequest
  | AppendReply
  | AppendRejection
  | SnapshotChunkRequest
  | SnapshotChunkReply
  | TimeoutNow;

/**
 * The first message on a stream between two voters. It identifies the sender and the receiver. A voter whose disk was
 * replaced has a new directory id.
 */
export interface PeerHello {
  readonly clusterId: ClusterId;
  readonly from: VoterId;
  readonly fromDirectory: DirectoryId;
  readonly to: VoterId;
  readonly toDirectory: DirectoryId;
  /**
   * Highest level of the feature `metadata` that the sender supports. The field is undefined if this level is lower
   * than 3.
   */
  readonly metadataLevelMax?: number | undefined;
}

/** A frame on the stream between two voters. The first frame is `hello`, and all other frames are Raft messages. */
export type PeerFrame =
  | { readonly type: 'hello'; readonly hello: PeerHello }
  | { readonly type: 'raft'; readonly message: RaftMessage };

export type HelloProblem =
  | { readonly type: 'other-cluster'; readonly ours: ClusterId; readonly named: ClusterId }
  | { readonly type: 'other-voter'; readonly ours: VoterId; readonly named: VoterId }
  | { readonly type: 'other-directory'; readonly ours: DirectoryId; readonly named: DirectoryId };

export interface LocalVoter {
  readonly clusterId: ClusterId;
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId;
}

export function findHelloProblem(self: LocalVoter, hello: PeerHello): HelloProblem | undefined {
  if (hello.clusterId !== self.clusterId)
    return { type: 'other-cluster', ours: self.clusterId, named: hello.clusterId };
  if (hello.to !== self.voterId) return { type: 'other-voter', ours: self.voterId, named: hello.to };
  if (hello.toDirectory !== self.directoryId)
    return { type: 'other-directory', ours: self.directoryId, named: hello.toDirectory };
  return undefined;
}

/** An observer's request for the metadata log. An observer is a node that follows the log but does not vote. */
export interface FollowRequest {
  readonly clusterId: ClusterId;
  /** Index of the last entry that the observer has; 0 if it has none. */
  readonly revision: LogIndex;
}

export type FollowReply =
  /** The voter sends this message regularly while it knows a leader but has no new entries for the observer. */
  | { readonly type: 'alive' }
  | { readonly type: 'entries'; readonly entries: readonly Entry[] }
  | { readonly type: 'snapshot-piece'; readonly piece: Uint8Array; readonly isLast: boolean };
