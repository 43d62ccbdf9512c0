/**
 * Messages between nodes and the controller: commands, heartbeats, and the transfer of the metadata log to nodes that
 * are not voters.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import { parseBrokerEpoch, parseLogIndex, type LogIndex } from '../../base/positions.ts';
import { parseClusterId, parseTopicId, parseTopicIdPartition, topicIdPartitionText } from '../../base/ids.ts';
import type {
  BrokerHeartbeat,
  CommandReply,
  ControlCall,
  ControlReply,
  HeartbeatReply,
  StorageReport,
} from '../../metadata/controller-events.ts';
import type { MetadataRequest } from '../../metadata/commands.ts';
import type { Codec } from '../../ports/codec.ts';
import type { FollowReply, FollowRequest } from '../../raft/messages.ts';
import type { LeaderRefusal } from '../../raft/leader-request.ts';
import {
  decodeMessage,
  failUnknown,
  messageCodec,
  uniqueIdFromBytes,
  uniqueIdToBytes,
  valueOrFail,
} from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { count } from '../request-fields.ts';
import { answerFromWire, answerToWire, refusalFromWire, refusalToWire } from './metadata-results.ts';
import { commandFromWire, commandToWire } from './metadata-commands.ts';
import { brokerFrom, brokerStateFromWire, brokerStates } from './metadata-records.ts';
import { leaderRefusalFromWire, leaderRefusalToWire } from './leader-requests.ts';
import { entryFromWire, entryToWire } from './raft.ts';

const wire = odradek.internal.v1;
const notRegistered = wire.BrokerStateName.BROKER_STATE_NAME_UNSPECIFIED;
type WireDecided = odradek.internal.v1.DecideResponse.$Properties;
type WireHeartbeat = odradek.internal.v1.HeartbeatRequest.$Properties;
type WireHeartbeatReply = odradek.internal.v1.HeartbeatResponse.$Properties;

export const controlCallCodec: Codec<ControlCall> = messageCodec(
  wire.ControlCall,
  (call) =>
    call.type === 'request' ? { request: commandToWire(call.request) } : { heartbeat: heartbeatToWire(call.heartbeat) },
  ({ request, heartbeat }) => {
    if (request) return { type: 'request', request: commandFromWire(request) };
    if (heartbeat) return { type: 'heartbeat', heartbeat: heartbeatFromWire(heartbeat) };
    return failUnknown('call');
  },
);

export const controlReplyCodec: Codec<ControlReply> = messageCodec(
  wire.ControlReply,
  (reply) => (reply.type === 'decided' ? { decided: decidedToWire(reply) } : { heard: heartbeatReplyToWire(reply) }),
  ({ decided, heard }) => {
    if (decided) return decidedFromWire(decided);
    return heard ? heartbeatReplyFromWire(heard) : failUnknown('reply');
  },
);

export const decideRequestCodec: Codec<MetadataRequest> = messageCodec(
  wire.DecideRequest,
  (request) => ({ request: commandToWire(request) }),
  ({ request }) => commandFromWire(request),
);

export type DecideReply =
  | CommandReply
  | { readonly type: 'not-served'; readonly problem: LeaderRefusal }
  | { readonly type: 'outcome-unknown' };

export const decideReplyCodec: Codec<DecideReply> = messageCodec(
  wire.DecideResponse,
  decideReplyToWire,
  decideReplyFromWire,
);

export const decideManyRequestCodec: Codec<readonly MetadataRequest[]> = {
  encode([first, ...further]) {
    assert(first !== undefined, 'a list of commands must not be empty');
    const furtherRequests = further.map(commandToWire);
    return wire.DecideManyRequest.encode({ request: commandToWire(first), furtherRequests }).finish();
  },
  decode: (ownedBytes) =>
    decodeMessage(wire.DecideManyRequest, ownedBytes, ({ request, furtherRequests }) =>
      [request, ...furtherRequests].map(commandFromWire),
    ),
};

/** The list contains one reply for each command, in the order of the commands. */
export const decideManyReplyCodec: Codec<readonly DecideReply[]> = {
  encode([first, ...further]) {
    assert(first !== undefined, 'a list of results must not be empty');
    const furtherOutcomes = further.map(decideReplyToWire);
    return wire.DecideManyResponse.encode({ ...decideReplyToWire(first), furtherOutcomes }).finish();
  },
  decode: (ownedBytes) =>
    decodeMessage(wire.DecideManyResponse, ownedBytes, (message) =>
      [message, ...message.furtherOutcomes].map(decideReplyFromWire),
    ),
};

export const heartbeatRequestCodec: Codec<BrokerHeartbeat> = messageCodec(
  wire.HeartbeatRequest,
  heartbeatToWire,
  heartbeatFromWire,
);

export const heartbeatReplyCodec: Codec<HeartbeatReply> = messageCodec(
  wire.HeartbeatResponse,
  heartbeatReplyToWire,
  heartbeatReplyFromWire,
);

export const currentRevisionReplyCodec: Codec<LogIndex> = messageCodec(
  wire.GetCurrentRevisionResponse,
  (revision) => ({ revision }),
  ({ revision }) => revisionFrom(revision),
);

export const followRequestCodec: Codec<FollowRequest> = messageCodec(
  wire.FollowRequest,
  ({ clusterId, revision }) => ({ clusterId, revision }),
  ({ clusterId, revision }) => ({
    clusterId: valueOrFail('cluster_id', parseClusterId(clusterId)),
    revision: revisionFrom(revision),
  }),
);

export const followReplyCodec: Codec<FollowReply> = messageCodec(
  wire.FollowResponse,
  followPartToWire,
  ({ entries, snapshotPiece, isLastPiece }): FollowReply => {
    if (entries.length > 0) return { type: 'entries', entries: entries.map(entryFromWire) };
    const isPiece = snapshotPiece.length > 0 || isLastPiece;
    return isPiece ? { type: 'snapshot-piece', piece: snapshotPiece, isLast: isLastPiece } : { type: 'alive' };
  },
);

function followPartToWire(part: FollowReply): odradek.internal.v1.FollowResponse.$Properties {
  switch (part.type) {
    case 'alive':
      return {};
    case 'entries':
      return { entries: part.entries.map((entry) => entryToWire(entry)) };
    case 'snapshot-piece':
      return { snapshotPiece: part.piece, isLastPiece: part.isLast };
    default:
      return assertUnreachable(part);
  }
}

function decideReplyToWire(reply: DecideReply): WireDecided {
  switch (reply.type) {
    case 'decided':
      return decidedToWire(reply);
    case 'not-served':
      return { notServed: leaderRefusalToWire(reply.problem) };
    case 'outcome-unknown':
      return { outcomeUnknown: {} };
    default:
      return assertUnreachable(reply);
  }
}

function decideReplyFromWire(message: WireDecided): DecideReply {
  if (message.outcomeUnknown) return { type: 'outcome-unknown' };
  if (message.notServed) return { type: 'not-served', problem: leaderRefusalFromWire(message.notServed) };
  return decidedFromWire(message);
}

function decidedToWire({ outcome, revision }: CommandReply): WireDecided {
  switch (outcome.type) {
    case 'done':
      return { answer: answerToWire(outcome.answer), revision };
    case 'refused':
      return { refusal: refusalToWire(outcome.problem), revision };
    default:
      return assertUnreachable(outcome);
  }
}

function decidedFromWire({ answer, refusal, revision }: WireDecided): CommandReply {
  const at = revisionFrom(revision);
  if (answer) return { type: 'decided', outcome: { type: 'done', answer: answerFromWire(answer) }, revision: at };
  if (refusal)
    return { type: 'decided', outcome: { type: 'refused', problem: refusalFromWire(refusal) }, revision: at };
  return failUnknown('outcome');
}

function heartbeatToWire({ kafkaEndpoint, storage, ...heartbeat }: BrokerHeartbeat): WireHeartbeat {
  return {
    ...heartbeat,
    kafkaEndpoint: kafkaEndpoint ?? null,
    storage: storage === undefined ? null : storageToWire(storage),
  };
}

function storageToWire({ freeBytes, logBytes }: StorageReport): odradek.internal.v1.StorageReport.$Properties {
  return {
    freeBytes,
    logs: [...logBytes].flatMap(([name, sizeBytes]) => {
      const key = parseTopicIdPartition(name);
      return key === undefined ? [] : { topicId: uniqueIdToBytes(key.topicId), partition: key.partition, sizeBytes };
    }),
  };
}

function storageFromWire({ freeBytes, logs }: odradek.internal.v1.StorageReport.$Properties): StorageReport {
  const logBytes = (logs ?? []).map(({ topicId, partition, sizeBytes }) => {
    const key = { topicId: uniqueIdFromBytes('topic_id', topicId, parseTopicId), partition: partition ?? 0 };
    return [topicIdPartitionText(key), count('size_bytes', sizeBytes)] as const;
  });
  return { freeBytes: count('free_bytes', freeBytes), logBytes: new Map(logBytes) };
}

function heartbeatFromWire({
  brokerId,
  brokerEpoch,
  revision,
  isLeaving,
  kafkaEndpoint,
  storage,
}: WireHeartbeat): BrokerHeartbeat {
  return {
    brokerId: brokerFrom(brokerId),
    brokerEpoch: valueOrFail('broker_epoch', parseBrokerEpoch(brokerEpoch ?? 0)),
    revision: revisionFrom(revision),
    isLeaving: isLeaving ?? false,
    kafkaEndpoint: kafkaEndpoint ?? undefined,
    storage: storage ? storageFromWire(storage) : undefined,
  };
}

function heartbeatReplyToWire({ state, revision }: HeartbeatReply): WireHeartbeatReply {
  return {
    state: state === undefined ? notRegistered : brokerStates[state],
    revision,
  };
}

function heartbeatReplyFromWire({ state, revision }: WireHeartbeatReply): HeartbeatReply {
  const isKnown = (state ?? notRegistered) !== notRegistered;
  return { type: 'heard', state: isKnown ? brokerStateFromWire(state) : undefined, revision: revisionFrom(revision) };
}

function revisionFrom(value: number | null | undefined): LogIndex {
  return valueOrFail('revision', parseLogIndex(value ?? 0));
}
