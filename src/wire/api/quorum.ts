/**
 * Messages of `odradek.v1.QuorumService`. `GetQuorumResponse` duplicates a type from `quorum/client.ts`, because the
 * client library must not import the folder `quorum`.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { isDialable } from '../../base/endpoint.ts';
import {
  parseClusterId,
  parseDirectoryId,
  parseVoterId,
  type ClusterId,
  type DirectoryId,
  type VoterId,
} from '../../base/ids.ts';
import { parseLogIndex, parseTerm, type LogIndex, type Term } from '../../base/positions.ts';
import { parsePosition } from '../../base/result.ts';
import type { Codec } from '../../ports/codec.ts';
import type { VoterChange } from '../../raft/events.ts';
import { emptyMessageCodec, failField, failUnknown, messageCodec, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count, revisionFrom } from '../request-fields.ts';

export type QuorumRoleName = 'follower' | 'candidate' | 'leader';

export interface GetQuorumResponse {
  readonly clusterId: ClusterId | undefined;
  readonly voterId: VoterId;
  readonly leaderId: VoterId | undefined;
  readonly term: Term;
  readonly role: QuorumRoleName;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly committedChain: number;
  readonly voters: readonly QuorumVoter[];
}

export interface QuorumVoter {
  readonly voterId: VoterId;
  readonly directoryId: DirectoryId | undefined;
  readonly peerEndpoint: string;
  readonly apiEndpoint: string;
  readonly matchedIndex: LogIndex | undefined;
  readonly lastContactMs: number | undefined;
}

export const getQuorumRequestCodec = emptyMessageCodec(odradek.v1.GetQuorumRequest);

export const quorumResponseCodec: Codec<GetQuorumResponse> = messageCodec(
  odradek.v1.GetQuorumResponse,
  quorumToWire,
  quorumFromWire,
);

export const describedQuorumCodec: Codec<GetQuorumResponse> = messageCodec(
  odradek.internal.v1.DescribeQuorumResponse,
  (reply) => ({ quorum: quorumToWire(reply) }),
  ({ quorum }) => quorumFromWire(quorum ?? {}),
);

type WireQuorum = odradek.v1.GetQuorumResponse.$Properties;

function quorumToWire(reply: GetQuorumResponse): WireQuorum {
  return {
    clusterId: reply.clusterId ?? '',
    nodeId: reply.voterId,
    leaderId: reply.leaderId ?? null,
    term: reply.term,
    commitIndex: reply.commitIndex,
    lastIndex: reply.lastIndex,
    voters: reply.voters.map(voterToWire),
    role: roleToWire(reply.role),
    firstIndex: reply.firstIndex,
    committedChain: reply.committedChain,
  };
}

function quorumFromWire(wire: WireQuorum): GetQuorumResponse {
  const clusterId = wire.clusterId ?? '';
  return {
    clusterId: clusterId === '' ? undefined : valueOrFail('cluster_id', parseClusterId(clusterId)),
    voterId: valueOrFail('node_id', parseVoterId(wire.nodeId)),
    leaderId: isAbsent(wire.leaderId) ? undefined : valueOrFail('leader_id', parseVoterId(wire.leaderId)),
    term: valueOrFail('term', parseTerm(wire.term)),
    role: roleFromWire(wire.role ?? odradek.v1.QuorumRole.QUORUM_ROLE_UNSPECIFIED),
    firstIndex: valueOrFail('first_index', parseLogIndex(wire.firstIndex)),
    lastIndex: valueOrFail('last_index', parseLogIndex(wire.lastIndex)),
    commitIndex: valueOrFail('commit_index', parseLogIndex(wire.commitIndex)),
    committedChain: wire.committedChain ?? 0,
    voters: (wire.voters ?? []).map(voterFromWire),
  };
}

function voterToWire(voter: QuorumVoter): odradek.v1.QuorumVoter.$Properties {
  return {
    nodeId: voter.voterId,
    directoryId: voter.directoryId ?? '',
    peerEndpoint: voter.peerEndpoint,
    matchedIndex: voter.matchedIndex ?? null,
    lastContactMs: voter.lastContactMs === undefined ? null : Math.round(voter.lastContactMs),
    apiEndpoint: voter.apiEndpoint,
  };
}

function voterFromWire(wire: odradek.v1.QuorumVoter.$Properties): QuorumVoter {
  const { directoryId, matchedIndex, lastContactMs } = wire;
  return {
    voterId: valueOrFail('voters.node_id', parseVoterId(wire.nodeId)),
    directoryId:
      isAbsent(directoryId) || directoryId === ''
        ? undefined
        : valueOrFail('voters.directory_id', parseDirectoryId(directoryId)),
    peerEndpoint: wire.peerEndpoint ?? '',
    apiEndpoint: wire.apiEndpoint ?? '',
    matchedIndex: isAbsent(matchedIndex) ? undefined : valueOrFail('voters.matched_index', parseLogIndex(matchedIndex)),
    lastContactMs: isAbsent(lastContactMs)
      ? undefined
      : valueOrFail('voters.last_contact_ms', parsePosition('duration', lastContactMs)),
  };
}

function roleToWire(role: QuorumRoleName): odradek.v1.QuorumRole {
  switch (role) {
    case 'follower':
      return odradek.v1.QuorumRole.QUORUM_ROLE_FOLLOWER;
    case 'candidate':
      return odradek.v1.QuorumRole.QUORUM_ROLE_CANDIDATE;
    case 'leader':
      return odradek.v1.QuorumRole.QUORUM_ROLE_LEADER;
    default:
      return assertUnreachable(role);
  }
}

function roleFromWire(wire: odradek.v1.QuorumRole): QuorumRoleName {
  if (wire === odradek.v1.QuorumRole.QUORUM_ROLE_FOLLOWER) return 'follower';
  if (wire === odradek.v1.QuorumRole.QUORUM_ROLE_CANDIDATE) return 'candidate';
  if (wire === odradek.v1.QuorumRole.QUORUM_ROLE_LEADER) return 'leader';
  return failUnknown('role', wire);
}

function isAbsent(value: unknown): value is undefined | null {
  return value === undefined || value === null;
}

const wire = odradek.v1;

export interface VoterAddition {
  readonly change: Extract<VoterChange, { type: 'add' }>;
  readonly validateOnly: boolean;
}

export interface VoterRemoval {
  readonly change: Extract<VoterChange, { type: 'remove' }>;
  readonly validateOnly: boolean;
}

export interface LeadershipTransfer {
  readonly target: VoterId | undefined;
}

/**
 * `index` is the index of the log entry that contains the new voter set, or 0 if the request did not change the voters.
 */
export interface VoterChangeResponse {
  readonly index: LogIndex;
}

export const addVoterRequestCodec: Codec<VoterAddition> = messageCodec(
  wire.AddVoterRequest,
  ({ change: { voter }, validateOnly }) => ({
    nodeId: voter.voterId,
    directoryId: voter.directoryId,
    peerEndpoint: voter.peerEndpoint,
    apiEndpoint: voter.apiEndpoint,
    validateOnly,
  }),
  (message) => ({
    change: {
      type: 'add',
      voter: {
        ...identityFrom(message),
        peerEndpoint: endpointFrom('peer_endpoint', message.peerEndpoint),
        apiEndpoint: endpointFrom('api_endpoint', message.apiEndpoint),
      },
    },
    validateOnly: message.validateOnly,
  }),
);

export const removeVoterRequestCodec: Codec<VoterRemoval> = messageCodec(
  wire.RemoveVoterRequest,
  ({ change: { voterId, directoryId }, validateOnly }) => ({ nodeId: voterId, directoryId, validateOnly }),
  (message) => ({ change: { type: 'remove', ...identityFrom(message) }, validateOnly: message.validateOnly }),
);

export const transferLeadershipRequestCodec: Codec<LeadershipTransfer> = messageCodec(
  wire.TransferLeadershipRequest,
  ({ target }) => ({ targetNodeId: target ?? null }),
  ({ targetNodeId }) => ({
    target:
      targetNodeId === undefined || targetNodeId === null
        ? undefined
        : valueOrFail('target_node_id', parseVoterId(targetNodeId)),
  }),
);

export const addVoterResponseCodec = changeResponseCodec(wire.AddVoterResponse);
export const removeVoterResponseCodec = changeResponseCodec(wire.RemoveVoterResponse);
export const transferLeadershipResponseCodec = emptyMessageCodec(wire.TransferLeadershipResponse);

interface ChangeResponseType {
  encode(message: { index: number }): { finish(): Uint8Array };
  decode(bytes: Uint8Array): { index: number };
}

function changeResponseCodec(type: ChangeResponseType): Codec<VoterChangeResponse> {
  return messageCodec(
    type,
    ({ index }) => ({ index }),
    ({ index }) => ({ index: valueOrFail('index', parseLogIndex(index)) }),
  );
}

function identityFrom(message: { readonly nodeId: number; readonly directoryId: string }): {
  readonly voterId: VoterId;
  readonly directoryId: Extract<VoterChange, { type: 'remove' }>['directoryId'];
} {
  return {
    voterId: valueOrFail('node_id', parseVoterId(message.nodeId)),
    directoryId: valueOrFail('directory_id', parseDirectoryId(message.directoryId)),
  };
}

/** Checks only that the endpoint has the format host:port. The leader checks later whether the voter responds. */
function endpointFrom(field: string, endpoint: string): string {
  return isDialable(endpoint) ? endpoint : failField(field, endpoint, 'must be host:port');
}

export interface SnapshotPiece {
  readonly revision: LogIndex;
  readonly piece: Uint8Array;
  readonly totalBytes: number;
  /** CRC-32C of the complete snapshot. Only the last piece of the snapshot contains the checksum. */
  readonly checksum: number | undefined;
}

export const snapshotRequestCodec = emptyMessageCodec(wire.SnapshotRequest);

export const snapshotResponseCodec: Codec<SnapshotPiece> = messageCodec(
  wire.SnapshotResponse,
  ({ revision, piece, totalBytes, checksum }) => ({
    metadataRevision: revision,
    piece,
    totalBytes,
    checksum: checksum ?? null,
  }),
  (message) => ({
    revision: revisionFrom(message),
    piece: message.piece,
    totalBytes: count('total_bytes', message.totalBytes),
    checksum: message.checksum ?? undefined,
  }),
);
