/**
 * Validates messages from other voters. The core rejects an invalid message, so that the message cannot cause a failed
 * assertion.
 *
 * The core does not validate the contents of commands and snapshots, because a voter could not skip a committed entry
 * even if the entry were invalid.
 */
import { assertUnreachable } from '../base/assert.ts';
import type { VoterId } from '../base/ids.ts';
import type { LogIndex, Term } from '../base/positions.ts';
import type { RaftCore } from './core.ts';
import type { Voter } from './entry.ts';
import type { MessageProblem } from './events.ts';
import type { PeerReply } from './leader.ts';
import type { AppendRequest, RaftMessage, SnapshotChunkRequest } from './messages.ts';

/**
 * Highest term that a voter accepts in a message. The limit is far below the largest safe integer, so that later
 * elections can still increase the term.
 */
const termMax = 2 ** 52;

/**
 * Returns the reason why a message is invalid, or undefined. A message from an earlier term counts as valid, because
 * the core does not use its contents.
 */
export function findMessageProblem(core: RaftCore, from: VoterId, message: RaftMessage): MessageProblem | undefined {
  const { term } = message;
  if (term > termMax) return { field: 'term', value: term, why: 'the term is higher than the term limit' };
  if (term < core.term) return undefined;
  switch (message.type) {
    case 'append-request':
      return findOtherLeader(core, from, term) ?? findAppendProblem(core, from, message);
    case 'snapshot-chunk-request':
      return findOtherLeader(core, from, term) ?? findSnapshotProblem(core, from, message);
    case 'timeout-now':
      return findOtherLeader(core, from, term);
    case 'append-reply':
    case 'append-rejection':
    case 'snapshot-chunk-reply':
      return findReplyProblem(core, message);
    case 'pre-vote-request':
    case 'pre-vote-reply':
    case 'vote-request':
    case 'vote-reply':
      return undefined;
    default:
      return assertUnreachable(message);
  }
}

function findOtherLeader(core: RaftCore, from: VoterId, term: Term): MessageProblem | undefined {
  const { leader } = core;
  if (term > core.term) return undefined;
  if (leader === undefined || leader === from) return undefined;
  return { field: 'term', value: term, why: `voter ${leader} is already the leader of this term` };
}

function findAppendProblem(core: RaftCore, from: VoterId, message: AppendRequest): MessageProblem | undefined {
  const { previous, entries } = message;
  const { log, commitIndex } = core;
  const committedTerm = log.mustTermAt(commitIndex);
  if (previous.index > commitIndex && previous.term < committedTerm)
    return {
      field: 'previous.term',
      value: previous.term,
      why: 'the term is lower than the term of an earlier committed entry',
    };
  const sharedIndex = sharedWith(core, from, message.term);
  let { term } = previous;
  for (const entry of [previous, ...entries]) {
    if (entry.term < term || entry.term > message.term)
      return {
        field: 'entries.term',
        value: entry.term,
        why: 'the term is lower than the term of the previous entry, or higher than the term of the leader',
      };
    const own = entry.index <= sharedIndex ? log.termAt(entry.index) : undefined;
    if (own !== undefined && own !== entry.term)
      return {
        field: 'entries.term',
        value: entry.term,
        why: `entry ${entry.index} already has term ${own} and must not change`,
      };
    ({ term } = entry);
  }
  for (const { index, payload } of entries)
    if (payload.type === 'voters' && !isVoterSet(payload.voters))
      return { field: 'entries.voters', value: index, why: invalidVoterSet };
  return undefined;
}

function findSnapshotProblem(
  core: RaftCore,
  from: VoterId,
  { term, snapshot }: SnapshotChunkRequest,
): MessageProblem | undefined {
  const { lastIndex, lastTerm, voters } = snapshot;
  const { log, commitIndex } = core;
  const field = 'snapshot.last_term';
  if (lastTerm > term) return { field, value: lastTerm, why: 'the term is later than the term of the leader' };
  if (lastIndex > commitIndex && lastTerm < log.mustTermAt(commitIndex))
    return { field, value: lastTerm, why: 'the term is lower than the term of an earlier committed entry' };
  const own = lastIndex <= sharedWith(core, from, term) ? log.termAt(lastIndex) : undefined;
  if (own !== undefined && own !== lastTerm)
    return { field, value: lastTerm, why: `entry ${lastIndex} already has term ${own} and must not change` };
  return isVoterSet(voters) ? undefined : { field: 'snapshot.voters', value: voters.length, why: invalidVoterSet };
}

function sharedWith({ term, role, commitIndex }: RaftCore, from: VoterId, leaderTerm: Term): LogIndex {
  const isFollowed = leaderTerm === term && role.name === 'follower' && role.leader === from;
  return isFollowed && role.verifiedIndex > commitIndex ? role.verifiedIndex : commitIndex;
}

function findReplyProblem({ role, term, log }: RaftCore, reply: PeerReply): MessageProblem | undefined {
  if (role.name !== 'leader' || reply.term > term) return undefined;
  if (reply.round > role.round)
    return { field: 'round', value: reply.round, why: `the leader is in round ${role.round}` };
  if (reply.type === 'append-reply' && reply.matchedIndex > log.lastIndex)
    return { field: 'matched_index', value: reply.matchedIndex, why: `the log of the leader ends at ${log.lastIndex}` };
  return undefined;
}

const invalidVoterSet = 'a voter set must have at least one voter and no duplicates';

function isVoterSet(voters: readonly Voter[]): boolean {
  return voters.length > 0 && new Set(voters.map(({ voterId }) => voterId)).size === voters.length;
}
