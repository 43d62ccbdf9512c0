/**
 * Elections: majorities, changes of role, and the requests and replies for votes. A voter first requests pre-votes, so
 * that it does not depose a healthy leader when it reconnects after a network failure.
 */
import { assert } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import { indexZero, logIndex, nextIndex, nextTerm, type LogIndex, type Term } from '../base/positions.ts';
import type { RaftCore } from './core.ts';
import type { NotLeader } from './events.ts';
import type { PreVoteReply, PreVoteRequest, RaftMessage, VoteReply, VoteRequest } from './messages.ts';
import { firstRound, Progress, type LeaderRole } from './roles.ts';

export function majorityOf(voterCount: number): number {
  assert(Number.isSafeInteger(voterCount) && voterCount >= 1, 'there must be at least one voter', () => ({
    voterCount,
  }));
  return Math.floor(voterCount / 2) + 1;
}

/** Returns the highest value that a majority of the voters has reached. `values` has one value for each voter. */
export function reachedByMajority(values: readonly number[]): number {
  const descending = [...values].sort((one, other) => other - one);
  const reached = descending[majorityOf(values.length) - 1];
  assert(reached !== undefined, 'a majority must not be larger than the voter set');
  return reached;
}

export function committedByMajority(matchedIndexes: readonly LogIndex[]): LogIndex {
  return logIndex(reachedByMajority(matchedIndexes));
}

/**
 * Returns the result of an election. The candidate has lost when even all remaining votes would not give it a majority.
 */
export function voteOutcome(votes: {
  readonly voterCount: number;
  readonly granted: number;
  readonly refused: number;
}): 'won' | 'lost' | 'open' {
  const { voterCount, granted, refused } = votes;
  assert(granted + refused <= voterCount, 'each voter must be counted only once', () => ({ ...votes }));
  if (granted >= majorityOf(voterCount)) return 'won';
  return voterCount - refused < majorityOf(voterCount) ? 'lost' : 'open';
}

/**
 * Makes this voter a follower of `leader`. The core also calls this function when a follower enters a new term, finds
 * its leader, or loses its leader.
 */
export function becomeFollower(core: RaftCore, term: Term, leader: VoterId | undefined): void {
  assert(term >= core.term, 'a voter must never return to an earlier term', () => ({ term, own: core.term }));
  const isNewTerm = term > core.term;
  if (core.role.name === 'leader') endLeadership(core, core.role, isNewTerm);
  if (isNewTerm) core.setHardState({ term, votedFor: undefined });
  core.role = {
    name: 'follower',
    leader,
    leaderContactMs: leader === undefined ? Number.NEGATIVE_INFINITY : core.nowMs,
    electionDeadlineMs: core.nextElectionDeadlineMs(),
    verifiedIndex: indexZero,
    round: 0,
    isAckDue: false,
    ackedIndex: indexZero,
    ackedRound: firstRound,
    incoming: undefined,
  };
  core.emit({ type: 'became-follower', term, leader });
}

/** Starts a pre-vote or an election. Only an election increases the term. */
function becomeCandidate(core: RaftCore, isPreVote: boolean): void {
  assert(core.mayCampaign, 'only voters may campaign');
  assert(core.role.name !== 'leader', 'a leader must not campaign');
  if (!isPreVote) core.setHardState({ term: nextTerm(core.term), votedFor: core.voterId });
  const electionDeadlineMs = core.candidacyDeadlineMs();
  core.role = { name: 'candidate', isPreVote, electionDeadlineMs, granted: new Set(), refused: new Set() };
  // A candidate counts its own pre-vote immediately, and its own vote when the vote is durable.
  if (isPreVote && core.isVoter) core.role.granted.add(core.voterId);
  core.emit({ type: 'became-candidate', term: core.term, isPreVote });
}

function becomeLeader(core: RaftCore): void {
  assert(core.role.name === 'candidate' && !core.role.isPreVote, 'only a candidate may become leader', () => ({
    role: core.role.name,
  }));
  assert(
    core.votedFor === core.voterId && core.persistence.isHardStateDurable,
    'a leader must have durably stored its vote for itself',
  );
  const { nowMs, limits, log } = core;
  const firstOwnIndex = nextIndex(log.lastIndex);
  const progress = new Map<VoterId, Progress>();
  for (const peer of core.voterSets.voters) {
    if (peer.voterId === core.voterId) continue;
    progress.set(peer.voterId, new Progress({ peer, isVoter: true, nextIndex: firstOwnIndex, nowMs, limits }));
  }
  core.role = {
    name: 'leader',
    firstOwnIndex,
    progress,
    heartbeatDueMs: nowMs + limits.heartbeatMs,
    round: firstRound,
    isEstablished: false,
    reads: { confirming: [], confirmRound: 0, waiting: [] },
    transfer: undefined,
    joining: undefined,
  };
  core.emit({ type: 'became-leader', term: core.term });
  core.append({ index: firstOwnIndex, term: core.term, payload: { type: 'no-op' } });
}

function endLeadership(core: RaftCore, role: LeaderRole, isNewTerm: boolean): void {
  const problem: NotLeader = { type: 'not-leader', leader: undefined };
  for (const { readId } of [...role.reads.confirming, ...role.reads.waiting]) {
    core.emit({ type: 'read-refused', readId, problem });
  }
  if (role.joining !== undefined) {
    core.emit({ type: 'proposal-refused', proposalId: role.joining.proposalId, problem });
    core.arePeersChanged = true;
  }
  for (const { proposalId } of core.proposals.takeAfter(core.commitIndex)) {
    core.emit({ type: 'proposal-outcome-unknown', proposalId });
  }
  if (role.transfer !== undefined) {
    const outcome = isNewTerm ? 'done' : 'timed-out';
    core.emit({ type: 'transfer-ended', target: role.transfer.target, outcome });
  }
}

/**
 * Returns true if this voter is the leader or has recently heard from one. In both cases, it rejects vote and pre-vote
 * requests (Raft thesis, sections 4.2.3 and 9.6). Without this rule, a voter that gets no heartbeats could cause one
 * election after another. Examples are a removed voter and a voter that the leader cannot reach.
 */
export function hasLeader(core: RaftCore): boolean {
  const { role, limits } = core;
  if (role.name === 'leader') return true;
  if (role.name === 'candidate') return false;
  return core.nowMs - role.leaderContactMs < limits.heartbeatMs + limits.electionTimeoutMsMin;
}

/**
 * Replies to a pre-vote request, even if the candidate is not in the local voter set. The entry that adds the candidate
 * may not have reached this voter yet (R12).
 */
export function onPreVoteRequest(core: RaftCore, from: VoterId, message: PreVoteRequest): void {
  const granted = message.term >= core.term && !hasLeader(core) && core.log.isCoveredBy(message.last);
  // The reply contains the current term of this voter. A candidate with a lower term adopts the term from the reply.
  const { term } = core;
  core.sendWhenDurable(from, { type: 'pre-vote-reply', term, requestTerm: message.term, granted });
}

export function onVoteRequest(core: RaftCore, from: VoterId, fromDirectory: DirectoryId, message: VoteRequest): void {
  const { role, term, votedFor } = core;
  let granted = false;
  if (role.name === 'follower' && role.leader === undefined && (votedFor === undefined || votedFor === from)) {
    granted = core.log.isCoveredBy(message.last);
    if (granted && votedFor === undefined) core.setHardState({ term, votedFor: from });
    if (granted) role.electionDeadlineMs = core.nextElectionDeadlineMs();
  }
  core.sendWhenDurable(from, { type: 'vote-reply', term, granted }, fromDirectory);
}

/**
 * Starts an election if this node is in the voter set. A node outside the voter set only waits until a leader contacts
 * it.
 */
export function onElectionTimeout(core: RaftCore): void {
  assert(core.role.name !== 'leader', 'a leader must have no election timeout');
  if (!core.mayCampaign) {
    if (core.role.name === 'candidate' || core.role.leader !== undefined) becomeFollower(core, core.term, undefined);
    else core.role.electionDeadlineMs = core.nextElectionDeadlineMs();
    return;
  }
  becomeCandidate(core, true);
  requestVotes(core, { type: 'pre-vote-request', term: core.term, last: core.log.last });
  countVotes(core);
}

/** Starts an election. The core sends the vote requests when the new term and the voter's own vote are durable. */
export function campaign(core: RaftCore, isTransfer: boolean): void {
  becomeCandidate(core, false);
  requestVotes(core, { type: 'vote-request', term: core.term, last: core.log.last, isTransfer });
}

export function onPreVoteReply(core: RaftCore, from: VoterId, fromDirectory: DirectoryId, reply: PreVoteReply): void {
  const { role } = core;
  if (role.name !== 'candidate' || !role.isPreVote || reply.requestTerm !== core.term) return;
  recordVote(core, from, fromDirectory, reply.granted);
}

export function onVoteReply(core: RaftCore, from: VoterId, fromDirectory: DirectoryId, reply: VoteReply): void {
  if (core.role.name !== 'candidate' || core.role.isPreVote) return;
  recordVote(core, from, fromDirectory, reply.granted);
}

export function countOwnVote(core: RaftCore): void {
  const { role } = core;
  if (role.name !== 'candidate' || role.isPreVote || !core.persistence.isHardStateDurable) return;
  assert(core.votedFor === core.voterId, 'a candidate must vote for itself');
  if (core.isVoter) role.granted.add(core.voterId);
  countVotes(core);
}

function recordVote(core: RaftCore, from: VoterId, fromDirectory: DirectoryId, granted: boolean): void {
  const { role } = core;
  // If the sender's directory id is not in the voter set, its disk was replaced. The vote of the sender does not count,
  // because a voter with a new directory id is a new voter (R13).
  if (!core.voterSets.includes(from, fromDirectory)) return;
  if (role.name !== 'candidate' || role.granted.has(from) || role.refused.has(from)) return;
  (granted ? role.granted : role.refused).add(from);
  countVotes(core);
}

function countVotes(core: RaftCore): void {
  const { role } = core;
  assert(role.name === 'candidate', 'only a candidate may count votes');
  const voterCount = core.voterSets.voters.length;
  const outcome = voteOutcome({ voterCount, granted: role.granted.size, refused: role.refused.size });
  if (outcome === 'open') return;
  if (outcome === 'lost') becomeFollower(core, core.term, undefined);
  else if (role.isPreVote) campaign(core, false);
  else becomeLeader(core);
}

function requestVotes(core: RaftCore, message: RaftMessage): void {
  for (const { voterId } of core.voterSets.voters) {
    if (voterId !== core.voterId) core.sendWhenDurable(voterId, message);
  }
}
