/**
 * The codecs that a voter needs. The code in `src/node` passes the codecs to the voter, so that `src/quorum` does not
 * import `src/wire`.
 */
import type { Status } from '../base/status.ts';
import type { ControlCall, ControlReply } from '../metadata/controller-events.ts';
import type { Codec } from '../ports/codec.ts';
import type { FoundingSet, IntroduceReply, IntroduceRequest } from '../raft/bootstrap.ts';
import type { EntryPayload, SnapshotMetadata } from '../raft/entry.ts';
import type { ForwardedRequest, LeaderReply } from '../raft/leader-request.ts';
import type { HelloProblem, PeerFrame, RaftMessage } from '../raft/messages.ts';

export interface ControlCodecs {
  readonly call: Codec<ControlCall>;
  readonly reply: Codec<ControlReply>;
}

export interface QuorumCodecs {
  // Codecs for messages between voters:
  readonly frame: Codec<PeerFrame>;
  /**
   * `undefined` stands for an acknowledgement without a Raft message. The acknowledgement tells the sender that the
   * stream still works.
   */
  readonly reply: Codec<RaftMessage | undefined>;
  readonly introduceRequest: Codec<IntroduceRequest>;
  readonly introduceReply: Codec<IntroduceReply>;
  readonly leaderRequest: Codec<ForwardedRequest>;
  readonly leaderReply: Codec<LeaderReply>;
  readonly statusOfHelloProblem: (problem: HelloProblem) => Status;
  // Codecs for files and log entries on disk:
  readonly payload: Codec<EntryPayload>;
  readonly snapshot: Codec<SnapshotMetadata>;
  readonly founding: Codec<FoundingSet>;
}

export const peerMethods = {
  converse: 'odradek.internal.v1.PeerService/Converse',
  introduce: 'odradek.internal.v1.PeerService/Introduce',
  askLeader: 'odradek.internal.v1.PeerService/AskLeader',
} as const;
