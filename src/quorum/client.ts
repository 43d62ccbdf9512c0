/**
 * The interface through which the gRPC services use the quorum. This file also defines the quorum description, which
 * the command line shows.
 */
import type { ClusterId, DirectoryId, VoterId } from '../base/ids.ts';
import type { LogIndex, Term } from '../base/positions.ts';
import type { LeaderRefusal, LeaderReply, LeaderRequest } from '../raft/leader-request.ts';
import type { CommittedLog } from './committed-log.ts';

export type QuorumRequest = LeaderRequest;
export type QuorumReply = LeaderReply;
export type QuorumRefusal = LeaderRefusal;

export interface QuorumClient {
  /** While the quorum has no leader, the client repeats the request until `waitMs` has passed. */
  request(request: QuorumRequest, waitMs: number): Promise<QuorumReply>;
  /** The committed entries of this voter's log; undefined until the voter belongs to a cluster. */
  readonly records: CommittedLog | undefined;
}

export interface QuorumDescription {
  /** The cluster id is undefined until the voters have created the cluster. */
  readonly clusterId: ClusterId | undefined;
  readonly voterId: VoterId;
  readonly leaderId: VoterId | undefined;
  readonly term: Term;
  readonly role: 'follower' | 'candidate' | 'leader';
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  /**
   * Checksum of all log entries up to `commitIndex`. Two voters with the same `commitIndex` must have the same
   * checksum.
   */
  readonly committedChain: number;
  readonly voters: readonly VoterDescription[];
}

export interface VoterDescription {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId | undefined;
  readonly peerEndpoint: string;
  readonly apiEndpoint: string;
  /**
   * Last log index that is durable on the described voter. Only the leader knows this index, so it is undefined in the
   * responses of other voters.
   */
  readonly matchedIndex: LogIndex | undefined;
  readonly lastContactMs: number | undefined;
}
