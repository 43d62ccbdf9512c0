/**
 * Requests that only the Raft leader can answer. A leader request has one of three outcomes: done, refused without an
 * effect, or unknown. After an unknown outcome, the sender may repeat a command, because the controller executes only
 * one request per request id.
 */
import type { ClusterId, VoterId } from '../base/ids.ts';
import type { LogIndex } from '../base/positions.ts';
import type { ProposalProblem, VoterChange } from './events.ts';

export type RaftRequest =
  | { readonly type: 'read-index' }
  | { readonly type: 'change-voters'; readonly change: VoterChange }
  | { readonly type: 'transfer'; readonly target: VoterId | undefined };

export type LeaderRequest =
  | RaftRequest
  /**
   * A request for the metadata controller. The encoded bytes contain the request id, by which the controller detects a
   * retry.
   */
  | { readonly type: 'control'; readonly request: Uint8Array };

export interface ForwardedRequest {
  readonly clusterId: ClusterId;
  readonly request: LeaderRequest;
}

/** The reason why a voter refused a request. The request had no effect. */
export type LeaderRefusal =
  | ProposalProblem
  | { readonly type: 'transfer-timed-out'; readonly target: VoterId | undefined }
  | { readonly type: 'not-serving' };

export type LeaderReply =
  /**
   * `index` is the index of the log entry that the request created. For a read, `index` is the commit index. For a
   * leadership transfer, it is 0. `followsUnknownOutcome` is true if the request was sent several times, and the
   * outcome of one attempt is unknown. A voter never sends this flag to another node.
   */
  | {
      readonly type: 'done';
      readonly index: LogIndex;
      readonly reply: Uint8Array;
      readonly followsUnknownOutcome?: true;
    }
  | { readonly type: 'refused'; readonly problem: LeaderRefusal }
  | { readonly type: 'outcome-unknown' };
