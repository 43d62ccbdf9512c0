/**
 * Implements the codecs that a voter needs (`quorum/codecs.ts`), and creates the gRPC status with which a voter rejects
 * a connection.
 */
import type { Status } from '../../base/status.ts';
import type { HelloProblem } from '../../raft/messages.ts';
import { describedQuorumCodec } from '../api/quorum.ts';
import { statusOfError } from '../error-details.ts';
import {
  controlCallCodec,
  controlReplyCodec,
  currentRevisionReplyCodec,
  decideManyReplyCodec,
  decideManyRequestCodec,
  decideReplyCodec,
  decideRequestCodec,
  followReplyCodec,
  followRequestCodec,
  heartbeatReplyCodec,
  heartbeatRequestCodec,
} from './control.ts';
import { leaderAnswerCodec, leaderCallCodec } from './leader-requests.ts';
import { metadataBatchCodec, metadataSnapshotCodec } from './metadata-log.ts';
import {
  bootstrapAnswerCodec,
  bootstrapQuestionCodec,
  entryPayloadCodec,
  foundingSetCodec,
  peerFrameCodec,
  peerReplyCodec,
  snapshotMetadataCodec,
} from './raft.ts';

export const raftQuorumCodecs = {
  frame: peerFrameCodec,
  reply: peerReplyCodec,
  introduceRequest: bootstrapQuestionCodec,
  introduceReply: bootstrapAnswerCodec,
  leaderRequest: leaderCallCodec,
  leaderReply: leaderAnswerCodec,
  statusOfHelloProblem,
  payload: entryPayloadCodec,
  snapshot: snapshotMetadataCodec,
  founding: foundingSetCodec,
} as const;

function statusOfHelloProblem({ type, ours, named }: HelloProblem): Status {
  const subject = { 'other-cluster': 'cluster', 'other-voter': 'voter', 'other-directory': 'directory' }[type];
  const remedy =
    type === 'other-directory'
      ? 'if the disk of the voter was replaced, remove the voter with its old directory id and add it again with its new directory id'
      : 'correct the peer endpoints in the configuration';
  return statusOfError(
    type === 'other-cluster' ? 'cluster-id-mismatch' : 'invalid-voter-key',
    `the request is for ${subject} ${named}, but this is ${subject} ${ours}: ${remedy}`,
    { ours, named },
  );
}

export const metadataQuorumCodecs = {
  log: { batch: metadataBatchCodec, snapshot: metadataSnapshotCodec },
  control: { call: controlCallCodec, reply: controlReplyCodec },
  service: {
    call: controlCallCodec,
    reply: controlReplyCodec,
    decideRequest: decideRequestCodec,
    decideReply: decideReplyCodec,
    decideManyRequest: decideManyRequestCodec,
    decideManyReply: decideManyReplyCodec,
    heartbeatRequest: heartbeatRequestCodec,
    heartbeatReply: heartbeatReplyCodec,
    currentRevisionReply: currentRevisionReplyCodec,
    description: describedQuorumCodec,
  },
  follow: {
    request: followRequestCodec,
    reply: followReplyCodec,
    statusOfHelloProblem: raftQuorumCodecs.statusOfHelloProblem,
  },
} as const;
