/**
 * Messages between voters, and the entries and snapshots of the Raft log. Raft also stores entries and snapshots on
 * disk in this format.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parseClusterId, parseDirectoryId, parseVoterId, type VoterId } from '../../base/ids.ts';
import { parseLogIndex, parseTerm, type LogIndex, type Term } from '../../base/positions.ts';
import type { Codec } from '../../ports/codec.ts';
import type { FoundingSet, IntroduceReply, IntroduceRequest } from '../../raft/bootstrap.ts';
import type { Entry, EntryPayload, LogPosition, SnapshotMetadata, Voter } from '../../raft/entry.ts';
import type { PeerFrame, PeerHello, RaftMessage, SnapshotChunkRequest } from '../../raft/messages.ts';
import { failField, failUnknown, messageCodec, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count } from '../request-fields.ts';

const wire = odradek.internal.v1;
type WireVoter = odradek.internal.v1.RaftVoter.$Properties;
type WireVoterSet = odradek.internal.v1.RaftVoterSet.$Properties;
type WirePayload = odradek.internal.v1.RaftPayload.$Properties;
type WireEntry = odradek.internal.v1.RaftEntry.$Properties;
type WirePosition = odradek.internal.v1.RaftPosition.$Properties;
type WireSnapshot = odradek.internal.v1.RaftSnapshotMetadata.$Properties;
type WireFoundingSet = odradek.internal.v1.FoundingSet.$Properties;

export const entryPayloadCodec: Codec<EntryPayload> = messageCodec(wire.RaftPayload, payloadToWire, payloadFromWire);

export const foundingSetCodec: Codec<FoundingSet> = messageCodec(
  wire.FoundingSet,
  foundingSetToWire,
  foundingSetFromWire,
);

export const snapshotMetadataCodec: Codec<SnapshotMetadata> = messageCodec(
  wire.RaftSnapshotMetadata,
  snapshotToWire,
  snapshotFromWire,
);

export function voterToWire(voter: Voter): WireVoter {
  return { ...voter };
}

export function voterFromWire(message: WireVoter | null | undefined): Voter {
  return {
    voterId: valueOrFail('voter_id', parseVoterId(message?.voterId)),
    directoryId: valueOrFail('directory_id', parseDirectoryId(message?.directoryId ?? '')),
    peerEndpoint: message?.peerEndpoint ?? '',
    apiEndpoint: message?.apiEndpoint ?? '',
  };
}

export function entryToWire(entry: Entry): WireEntry {
  return { index: entry.index, term: entry.term, payload: payloadToWire(entry.payload) };
}

export function entryFromWire(message: WireEntry): Entry {
  return {
    index: valueOrFail('entry.index', parseLogIndex(message.index ?? 0)),
    term: valueOrFail('entry.term', parseTerm(message.term ?? 0)),
    payload: payloadFromWire(message.payload ?? {}),
  };
}

export function positionToWire(position: LogPosition): WirePosition {
  return { index: position.index, term: position.term };
}

export function positionFromWire(field: string, message: WirePosition | null | undefined): LogPosition {
  return {
    index: valueOrFail(`${field}.index`, parseLogIndex(message?.index ?? 0)),
    term: valueOrFail(`${field}.term`, parseTerm(message?.term ?? 0)),
  };
}

export function snapshotToWire(snapshot: SnapshotMetadata): WireSnapshot {
  return {
    lastIndex: snapshot.lastIndex,
    lastTerm: snapshot.lastTerm,
    voters: votersToWire(snapshot.voters),
    committedChain: snapshot.committedChain,
  };
}

export function snapshotFromWire(message: WireSnapshot | null | undefined): SnapshotMetadata {
  return {
    lastIndex: valueOrFail('snapshot.last_index', parseLogIndex(message?.lastIndex ?? 0)),
    lastTerm: valueOrFail('snapshot.last_term', parseTerm(message?.lastTerm ?? 0)),
    voters: votersFromWire(message?.voters),
    committedChain: message?.committedChain ?? 0,
  };
}

export function foundingSetToWire(set: FoundingSet): WireFoundingSet {
  return { clusterId: set.clusterId, voters: set.voters.map(voterToWire) };
}

/** The cluster id must be the hash of the voters. `checkFoundingSet` checks this later, so this function does not. */
export function foundingSetFromWire(message: WireFoundingSet): FoundingSet {
  return {
    clusterId: valueOrFail('cluster_id', parseClusterId(message.clusterId ?? '')),
    voters: (message.voters ?? []).map(voterFromWire),
  };
}

function votersToWire(voters: readonly Voter[]): WireVoterSet {
  return { voters: voters.map(voterToWire) };
}

function votersFromWire(message: WireVoterSet | null | undefined): readonly Voter[] {
  return (message?.voters ?? []).map(voterFromWire);
}

function payloadToWire(payload: EntryPayload): WirePayload {
  switch (payload.type) {
    case 'no-op':
      return { noOp: {} };
    case 'command':
      return { command: payload.bytes };
    case 'voters':
      return { voters: votersToWire(payload.voters) };
    default:
      return assertUnreachable(payload);
  }
}

function payloadFromWire(message: WirePayload): EntryPayload {
  if (message.noOp) return { type: 'no-op' };
  if (message.command) return { type: 'command', bytes: message.command };
  if (message.voters) return { type: 'voters', voters: votersFromWire(message.voters) };
  return failUnknown('payload');
}

export type WireRaftMessage = odradek.internal.v1.RaftMessage.$Properties;

export function raftMessageToWire(message: RaftMessage): WireRaftMessage {
  const { term } = message;
  switch (message.type) {
    case 'pre-vote-request':
      return { term, preVoteRequest: { last: positionToWire(message.last) } };
    case 'pre-vote-reply':
      return { term, preVoteReply: { requestTerm: message.requestTerm, granted: message.granted } };
    case 'vote-request':
      return { term, voteRequest: { last: positionToWire(message.last), isTransfer: message.isTransfer } };
    case 'vote-reply':
      return { term, voteReply: { granted: message.granted } };
    case 'append-request':
      return {
        term,
        appendRequest: {
          previous: positionToWire(message.previous),
          entries: message.entries.map(entryToWire),
          commitIndex: message.commitIndex,
          round: message.round,
        },
      };
    case 'append-reply':
      return { term, appendReply: { round: message.round, matchedIndex: message.matchedIndex } };
    case 'append-rejection': {
      const { round, rejectedIndex, hint } = message;
      return { term, appendRejection: { round, rejectedIndex, hint: positionToWire(hint) } };
    }
    case 'snapshot-chunk-request':
      return { term, snapshotChunkRequest: chunkToWire(message) };
    case 'snapshot-chunk-reply': {
      const { round, snapshotIndex, nextOffset } = message;
      return { term, snapshotChunkReply: { round, snapshotIndex, nextOffset } };
    }
    case 'timeout-now':
      return { term, timeoutNow: {} };
    default:
      return assertUnreachable(message);
  }
}

function chunkToWire(message: SnapshotChunkRequest): odradek.internal.v1.SnapshotChunkRequest.$Properties {
  const { round, snapshot, offset, bytes, isLast } = message;
  return { round, snapshot: snapshotToWire(snapshot), offset, content: bytes, isLast };
}

export function raftMessageFromWire(wire: WireRaftMessage | null | undefined): RaftMessage {
  const term = valueOrFail('term', parseTerm(wire?.term ?? 0));
  if (wire?.appendRequest) return appendRequestFromWire(term, wire.appendRequest);
  if (wire?.appendReply) {
    const { round, matchedIndex } = wire.appendReply;
    return {
      type: 'append-reply',
      term,
      round: count('round', round),
      matchedIndex: index('matched_index', matchedIndex),
    };
  }
  if (wire?.appendRejection) {
    const { round, rejectedIndex, hint } = wire.appendRejection;
    return {
      type: 'append-rejection',
      term,
      round: count('round', round),
      rejectedIndex: index('rejected_index', rejectedIndex),
      hint: positionFromWire('hint', hint),
    };
  }
  if (wire?.snapshotChunkRequest) return chunkFromWire(term, wire.snapshotChunkRequest);
  if (wire?.snapshotChunkReply) {
    const { round, snapshotIndex, nextOffset } = wire.snapshotChunkReply;
    return {
      type: 'snapshot-chunk-reply',
      term,
      round: count('round', round),
      snapshotIndex: index('snapshot_index', snapshotIndex),
      nextOffset: count('next_offset', nextOffset),
    };
  }
  return electionMessageFromWire(term, wire);
}

function electionMessageFromWire(term: Term, wire: WireRaftMessage | null | undefined): RaftMessage {
  if (wire?.preVoteRequest)
    return { type: 'pre-vote-request', term, last: positionFromWire('last', wire.preVoteRequest.last) };
  if (wire?.preVoteReply) {
    const { requestTerm, granted } = wire.preVoteReply;
    const requested = valueOrFail('request_term', parseTerm(requestTerm ?? 0));
    return { type: 'pre-vote-reply', term, requestTerm: requested, granted: granted ?? false };
  }
  if (wire?.voteRequest) {
    const { last, isTransfer } = wire.voteRequest;
    return { type: 'vote-request', term, last: positionFromWire('last', last), isTransfer: isTransfer ?? false };
  }
  if (wire?.voteReply) return { type: 'vote-reply', term, granted: wire.voteReply.granted ?? false };
  if (wire?.timeoutNow) return { type: 'timeout-now', term };
  return failUnknown('body');
}

function appendRequestFromWire(term: Term, wire: odradek.internal.v1.AppendRequest.$Properties): RaftMessage {
  const previous = positionFromWire('previous', wire.previous);
  const entries = (wire.entries ?? []).map(entryFromWire);
  entries.forEach((entry, at) => {
    if (entry.index !== previous.index + 1 + at)
      failField('entries.index', entry.index, `must follow the index ${previous.index + at}`);
  });
  return {
    type: 'append-request',
    term,
    previous,
    entries,
    commitIndex: index('commit_index', wire.commitIndex),
    round: count('round', wire.round),
  };
}

function chunkFromWire(term: Term, wire: odradek.internal.v1.SnapshotChunkRequest.$Properties): RaftMessage {
  return {
    type: 'snapshot-chunk-request',
    term,
    round: count('round', wire.round),
    snapshot: snapshotFromWire(wire.snapshot),
    offset: count('offset', wire.offset),
    bytes: wire.content ?? new Uint8Array(0),
    isLast: wire.isLast ?? false,
  };
}

function index(field: string, value: number | null | undefined): LogIndex {
  return valueOrFail(field, parseLogIndex(value ?? 0));
}

export const peerFrameCodec: Codec<PeerFrame> = messageCodec(
  wire.ConverseRequest,
  (frame) =>
    frame.type === 'hello' ? { hello: helloToWire(frame.hello) } : { raft: raftMessageToWire(frame.message) },
  (message): PeerFrame => {
    if (message.hello) return { type: 'hello', hello: helloFromWire(message.hello) };
    return { type: 'raft', message: raftMessageFromWire(message.raft) };
  },
);

/**
 * Messages from the voter that accepted the stream. A response without a Raft message (`undefined`) only shows that the
 * voter is running.
 */
export const peerReplyCodec: Codec<RaftMessage | undefined> = messageCodec(
  wire.ConverseResponse,
  (message) => (message === undefined ? {} : { raft: raftMessageToWire(message) }),
  ({ raft }) => (raft ? raftMessageFromWire(raft) : undefined),
);

export const bootstrapQuestionCodec: Codec<IntroduceRequest> = messageCodec(
  wire.IntroduceRequest,
  ({ voterId, directoryId, listed }) => ({ voterId, directoryId, listedVoterIds: [...listed] }),
  (message) => ({
    voterId: valueOrFail('voter_id', parseVoterId(message.voterId)),
    directoryId: valueOrFail('directory_id', parseDirectoryId(message.directoryId)),
    listed: listedFromWire(message.listedVoterIds),
  }),
);

export const bootstrapAnswerCodec: Codec<IntroduceReply> = messageCodec(
  wire.IntroduceResponse,
  answerToWire,
  answerFromWire,
);

function helloToWire(hello: PeerHello): odradek.internal.v1.PeerHello.$Properties {
  return {
    clusterId: hello.clusterId,
    fromVoterId: hello.from,
    fromDirectoryId: hello.fromDirectory,
    toVoterId: hello.to,
    toDirectoryId: hello.toDirectory,
    metadataLevelMax: hello.metadataLevelMax ?? null,
  };
}

function helloFromWire(message: odradek.internal.v1.PeerHello.$Properties): PeerHello {
  return {
    clusterId: valueOrFail('cluster_id', parseClusterId(message.clusterId ?? '')),
    from: valueOrFail('from_voter_id', parseVoterId(message.fromVoterId)),
    fromDirectory: valueOrFail('from_directory_id', parseDirectoryId(message.fromDirectoryId ?? '')),
    to: valueOrFail('to_voter_id', parseVoterId(message.toVoterId)),
    toDirectory: valueOrFail('to_directory_id', parseDirectoryId(message.toDirectoryId ?? '')),
    metadataLevelMax: message.metadataLevelMax ?? undefined,
  };
}

function answerToWire(answer: IntroduceReply): odradek.internal.v1.IntroduceResponse.$Properties {
  switch (answer.type) {
    case 'fresh':
      return { fresh: { directoryId: answer.directoryId, apiEndpoint: answer.apiEndpoint } };
    case 'member':
      return { member: foundingSetToWire(answer.founding) };
    case 'wait':
      return { wait: {} };
    case 'lists-differ':
      return { listsDiffer: { listedVoterIds: [...answer.listed] } };
    default:
      return assertUnreachable(answer);
  }
}

function answerFromWire(message: odradek.internal.v1.IntroduceResponse.$Properties): IntroduceReply {
  if (message.fresh)
    return {
      type: 'fresh',
      directoryId: valueOrFail('directory_id', parseDirectoryId(message.fresh.directoryId ?? '')),
      apiEndpoint: message.fresh.apiEndpoint ?? '',
    };
  if (message.member) return { type: 'member', founding: foundingSetFromWire(message.member) };
  if (message.wait) return { type: 'wait' };
  if (message.listsDiffer)
    return { type: 'lists-differ', listed: listedFromWire(message.listsDiffer.listedVoterIds ?? []) };
  return failUnknown('answer');
}

function listedFromWire(ids: readonly number[]): readonly VoterId[] {
  return ids.map((id) => valueOrFail('listed_voter_ids', parseVoterId(id)));
}
