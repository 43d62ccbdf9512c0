/**
 * Messages of `odradek.v1.QuorumService/GetMetadataRecords`, which streams the committed metadata log.
 */
import { assertUnreachable } from '../../base/assert.ts';
import { parsePosition } from '../../base/result.ts';
import { parseDirectoryId, parseVoterId } from '../../base/ids.ts';
import { parseLogIndex, parseTerm, type LogIndex } from '../../base/positions.ts';
import type { Codec } from '../../ports/codec.ts';
import type { Entry, EntryPayload, Voter } from '../../raft/entry.ts';
import { failUnknown, messageCodec, valueOrFail } from '../fields.ts';
import { odradek } from '../generated/messages.js';

const wire = odradek.v1;
type WireRecord = odradek.v1.MetadataRecord.$Properties;
type WireVoter = odradek.v1.MetadataVoter.$Properties;

export interface MetadataRecordsRequest {
  /** Index of the first requested record. If the index is 0, the response begins at the start of the log. */
  readonly fromIndex: LogIndex;
  /** Maximum number of records; 0 means no limit. */
  readonly limit: number;
  readonly follow: boolean;
}

export const metadataRecordsRequestCodec: Codec<MetadataRecordsRequest> = messageCodec(
  wire.GetMetadataRecordsRequest,
  (request) => ({ ...request }),
  (message) => ({
    fromIndex: valueOrFail('from_index', parseLogIndex(message.fromIndex)),
    limit: valueOrFail('limit', parsePosition<number>('count', message.limit)),
    follow: message.follow,
  }),
);

export const metadataRecordsResponseCodec: Codec<readonly Entry[]> = messageCodec(
  wire.GetMetadataRecordsResponse,
  (entries) => ({ records: entries.map(recordToWire) }),
  ({ records }) => records.map(recordFromWire),
);

function recordToWire({ index, term, payload }: Entry): WireRecord {
  switch (payload.type) {
    case 'no-op':
      return { index, term, leadershipBegan: true };
    case 'command':
      return { index, term, command: payload.bytes };
    case 'voters':
      return { index, term, voters: { voters: payload.voters.map(voterToWire) } };
    default:
      return assertUnreachable(payload);
  }
}

function recordFromWire(message: WireRecord): Entry {
  return {
    index: valueOrFail('records.index', parseLogIndex(message.index ?? 0)),
    term: valueOrFail('records.term', parseTerm(message.term ?? 0)),
    payload: payloadFromWire(message),
  };
}

function payloadFromWire({ leadershipBegan, command, voters }: WireRecord): EntryPayload {
  if (command) return { type: 'command', bytes: command };
  if (voters) return { type: 'voters', voters: (voters.voters ?? []).map(voterFromWire) };
  return leadershipBegan === true ? { type: 'no-op' } : failUnknown('records.payload');
}

function voterToWire({ voterId, directoryId, peerEndpoint, apiEndpoint }: Voter): WireVoter {
  return { nodeId: voterId, directoryId, peerEndpoint, apiEndpoint };
}

function voterFromWire(message: WireVoter): Voter {
  return {
    voterId: valueOrFail('voters.node_id', parseVoterId(message.nodeId)),
    directoryId: valueOrFail('voters.directory_id', parseDirectoryId(message.directoryId ?? '')),
    peerEndpoint: message.peerEndpoint ?? '',
    apiEndpoint: message.apiEndpoint ?? '',
  };
}
