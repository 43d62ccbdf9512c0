/**
 * The leader: heartbeats, commits, proposals, voter changes, reads and leadership transfer. A later leader could
 * overwrite an entry of an earlier term, even if a majority has stored the entry. The leader therefore commits an entry
 * of an earlier term only together with an entry of its own term (R8, figure 8 of the Raft paper).
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { DirectoryId, VoterId } from '../base/ids.ts';
import { logIndex, nextIndex } from '../base/positions.ts';
import { refused, type Result } from '../base/result.ts';
import type { RaftCore } from './core.ts';
import { becomeFollower, campaign, committedByMajority, majorityOf, reachedByMajority } from './election.ts';
import { entryBytes, type Entry, type EntryPayload, type Voter } from './entry.ts';
import type { Proposal, ProposalId, ProposalProblem, ReadId, TransferOutcome, VoterChange } from './events.ts';
import { followLeader } from './follower.ts';
import type { AppendRejection, AppendReply, SnapshotChunkReply } from './messages.ts';
import {
  announceCommit,
  heartbeatTo,
  onAppendRejection,
  onAppendReply,
  onChunkReply,
  replicateTo,
  retrySnapshot,
} from './replication.ts';
import { Progress, type LeaderRole } from './roles.ts';
import { decideVoters, voterDifference } from './voter-sets.ts';

export type PeerReply = AppendReply | AppendRejection | SnapshotChunkReply;

export function onLeaderTick(core: RaftCore, role: LeaderRole): void {
  if (!hasMajorityContact(core, role)) {
    // The leader resigns if it has lost contact with a majority, because another voter may already be the leader of a
    // later term. `becomeFollower` also answers all pending proposals and reads.
    becomeFollower(core, core.term, undefined);
    return;
  }
  if (role.transfer !== undefined && core.nowMs >= role.transfer.deadlineMs) {
    endTransfer(core, role.transfer.target, 'timed-out');
    role.transfer = undefined;
  }
  if (core.nowMs < role.heartbeatDueMs) return;
  role.heartbeatDueMs = core.nowMs + core.limits.heartbeatMs;
  for (const progress of role.progress.values()) {
    heartbeatTo(core, role, progress);
    retrySnapshot(core, progress);
  }
}

export function onPeerReply(core: RaftCore, from: VoterId, fromDirectory: DirectoryId, reply: PeerReply): void {
  const { role } = core;
  if (role.name !== 'leader') return;
  const progress = role.progress.get(from);
  // If the directory id has changed, the disk of the peer was replaced. The leader ignores the reply, because the peer
  // may have lost entries that it acknowledged (R13).
  if (progress === undefined || progress.peer.directoryId !== fromDirectory) return;
  assert(
    reply.round <= role.round,
    'the heartbeat round of a reply must not be later than the round of the leader',
    () => ({
      round: reply.round,
      own: role.round,
    }),
  );
  progress.onContact(core.nowMs, reply.round);
  switch (reply.type) {
    case 'append-reply':
      onAppendReply(core, progress, reply);
      if (role.transfer?.target === from) transferWhenCaughtUp(core, role);
      break;
    case 'append-rejection':
      onAppendRejection(core, progress, reply);
      break;
    case 'snapshot-chunk-reply':
      onChunkReply(core, progress, reply);
      break;
    default:
      assertUnreachable(reply);
  }
}

/**
 * Advances the commit index, answers reads, and sends entries to the peers. The core calls this function in every step
 * of a leader, before it applies committed entries.
 */
export function updateLeader(core: RaftCore, role: LeaderRole): void {
  advanceCommit(core, role);
  advanceJoining(core, role);
  answerReads(core, role);
  for (const progress of role.progress.values()) {
    replicateTo(core, role, progress);
    announceCommit(core, role, progress);
  }
}

/** Ends a step of the leader. The leader resigns when it has applied a voter set that no longer contains the leader. */
export function endStepAsLeader(core: RaftCore, role: LeaderRole): void {
  if (!role.isEstablished && core.appliedIndex >= role.firstOwnIndex) {
    role.isEstablished = true;
    core.emit({ type: 'leadership-established', term: core.term, index: role.firstOwnIndex });
  }
  if (core.isVoter || core.appliedIndex < core.voterSets.current.index) return;
  // The committed voter set does not contain this leader. Before it resigns, the leader tells the voter with the most
  // complete log to start an election immediately. Without this message, the cluster would have no leader until an
  // election timeout has passed.
  const successor = mostUpToDateVoter(role);
  if (successor !== undefined) core.send(successor, { type: 'timeout-now', term: core.term });
  becomeFollower(core, core.term, undefined);
}

function advanceCommit(core: RaftCore, role: LeaderRole): void {
  const matched = core.voterSets.voters.map((voter) => {
    if (voter.voterId === core.voterId) return core.persistence.durableIndex;
    const progress = role.progress.get(voter.voterId);
    assert(progress?.isVoter === true, 'the leader must track the progress of every voter', () => ({ voter }));
    return progress.matchedIndex;
  });
  const candidate = committedByMajority(matched);
  if (candidate <= core.commitIndex) return;
  if (candidate < role.firstOwnIndex) return;
  assert(
    core.log.mustTermAt(candidate) === core.term,
    'R8: a leader must count replicas only for entries of its own term',
    () => ({
      candidate,
    }),
  );
  core.commitTo(candidate);
}

/**
 * Returns true if a majority of the voters has replied within one heartbeat interval plus the maximum election timeout.
 */
function hasMajorityContact(core: RaftCore, role: LeaderRole): boolean {
  const { heartbeatMs, electionTimeoutMsMax } = core.limits;
  const idleMsMax = heartbeatMs + electionTimeoutMsMax;
  const active = core.voterSets.voters.filter(({ voterId }) => {
    const progress = role.progress.get(voterId);
    return voterId === core.voterId || (progress !== undefined && core.nowMs - progress.lastContactMs < idleMsMax);
  });
  return active.length >= majorityOf(core.voterSets.voters.length);
}

export function onPropose(core: RaftCore, proposals: readonly Proposal[]): void {
  for (const { proposalId, bytes } of proposals) {
    const problem = findProposalProblem(core, bytes.length);
    if (problem === undefined) appendProposal(core, proposalId, { type: 'command', bytes });
    else core.emit({ type: 'proposal-refused', proposalId, problem });
  }
}

/**
 * Handles a request to change the voter set. A new voter copies the log before it joins the voter set. Without a copy
 * of the log, the voter could not acknowledge new entries (Raft thesis, section 4.2.1).
 */
export function onChangeVoters(core: RaftCore, proposalId: ProposalId, change: VoterChange): void {
  const { role } = core;
  const decided = decideChange(core, change);
  if (!decided.ok) core.emit({ type: 'proposal-refused', proposalId, problem: decided.problem });
  else if (role.name === 'leader' && change.type === 'add') startJoining(core, role, proposalId, change.voter);
  else if (role.name === 'leader') appendVoters(core, role, proposalId, decided.value);
}

function advanceJoining(core: RaftCore, role: LeaderRole): void {
  const { joining } = role;
  if (joining === undefined) return;
  const { proposalId, voter } = joining;
  const progress = role.progress.get(voter.voterId);
  assert(progress !== undefined && !progress.isVoter, 'the leader must track the progress of a joining voter', () => ({
    joining,
  }));
  if (core.nowMs >= joining.deadlineMs) {
    role.joining = undefined;
    role.progress.delete(voter.voterId);
    core.arePeersChanged = true;
    core.emit({ type: 'proposal-refused', proposalId, problem: { type: 'catch-up-timed-out' } });
    return;
  }
  if (progress.matchedIndex < joining.roundTargetIndex) return;
  if (core.nowMs - joining.roundStartMs >= core.limits.electionTimeoutMsMin) {
    joining.roundTargetIndex = core.log.lastIndex;
    joining.roundStartMs = core.nowMs;
    return;
  }
  if (role.transfer !== undefined || !core.proposals.checkRoom(0).ok) return;
  // The leader already checked this change when the request arrived. The change is still valid, because no other change
  // of the voter set starts while a voter is joining.
  const decided = decideVoters(core.voterSets.voters, { type: 'add', voter });
  assert(decided.ok, 'the change that adds a joining voter must still be valid');
  role.joining = undefined;
  appendVoters(core, role, proposalId, decided.value);
}

function startJoining(core: RaftCore, role: LeaderRole, proposalId: ProposalId, voter: Voter): void {
  const { nowMs, limits, log } = core;
  const deadlineMs = nowMs + limits.catchUpMsMax;
  role.joining = { proposalId, voter, deadlineMs, roundTargetIndex: log.lastIndex, roundStartMs: nowMs };
  const progress = new Progress({ peer: voter, isVoter: false, nextIndex: nextIndex(log.lastIndex), nowMs, limits });
  role.progress.set(voter.voterId, progress);
  heartbeatTo(core, role, progress);
  core.arePeersChanged = true;
}

function appendVoters(core: RaftCore, role: LeaderRole, proposalId: ProposalId, voters: readonly Voter[]): void {
  const before = core.voterSets.voters;
  assert(voterDifference(before, voters) <= 1, 'voters must change one at a time', () => ({ before, voters }));
  appendProposal(core, proposalId, { type: 'voters', voters });
  for (const [voterId, progress] of role.progress) {
    if (voters.some((voter) => voter.voterId === voterId)) progress.isVoter = true;
    else role.progress.delete(voterId);
  }
}

function appendProposal(core: RaftCore, proposalId: ProposalId, payload: EntryPayload): void {
  const entry: Entry = { index: nextIndex(core.log.lastIndex), term: core.term, payload };
  core.append(entry);
  core.proposals.add({ proposalId, index: entry.index, term: entry.term, bytes: entryBytes(entry) });
}

function findProposalProblem(core: RaftCore, bytes: number): ProposalProblem | undefined {
  const { role, leader } = core;
  const { commandBytesMax } = core.limits;
  if (role.name !== 'leader') return { type: 'not-leader', leader };
  if (role.transfer !== undefined) return { type: 'transfer-in-progress', target: role.transfer.target };
  if (bytes > commandBytesMax) return { type: 'command-too-large', bytesMax: commandBytesMax };
  const room = core.proposals.checkRoom(bytes);
  return room.ok ? undefined : room.problem;
}

/**
 * Rejects a voter change until the previous change and an entry of this term are both committed (R11). Without this
 * rule, two leaders could each append a voter set, and the majorities of the two sets might not overlap.
 */
function decideChange(core: RaftCore, change: VoterChange): Result<readonly Voter[], ProposalProblem> {
  const problem = findProposalProblem(core, 0);
  if (problem !== undefined) return refused(problem);
  if (!core.isTermCommitted) return refused({ type: 'term-not-committed' });
  const isJoining = core.role.name === 'leader' && core.role.joining !== undefined;
  if (isJoining || core.voterSets.current.index > core.commitIndex) return refused({ type: 'change-in-progress' });
  return decideVoters(core.voterSets.voters, change);
}

/**
 * Linearizable reads without clocks (Raft thesis, section 6.4; R10). The leader answers a read when two conditions
 * hold. First, the leader has committed an entry of its term. Second, a majority has answered a message that the leader
 * sent after the read arrived. If a heartbeat round is running when a read arrives, the read waits for the next round.
 * One round confirms all waiting reads.
 */
export function onRead(core: RaftCore, readId: ReadId): void {
  const { role, leader, limits } = core;
  if (role.name !== 'leader') {
    core.emit({ type: 'read-refused', readId, problem: { type: 'not-leader', leader } });
    return;
  }
  if (role.reads.confirming.length + role.reads.waiting.length >= limits.pendingReadsMax) {
    core.emit({ type: 'read-refused', readId, problem: { type: 'limit-reached', limit: 'pendingReadsMax' } });
    return;
  }
  const index = logIndex(Math.max(core.commitIndex, role.firstOwnIndex));
  role.reads.waiting.push({ readId, index });
  if (role.reads.confirming.length === 0) startRound(core, role);
}

function answerReads(core: RaftCore, role: LeaderRole): void {
  const { reads } = role;
  while (reads.confirming.length > 0) {
    if (confirmedRound(core, role) < reads.confirmRound || core.commitIndex < role.firstOwnIndex) return;
    for (const { readId, index } of reads.confirming) core.emit({ type: 'read-ready', readId, index });
    reads.confirming = [];
    if (reads.waiting.length > 0) startRound(core, role);
  }
}

function startRound(core: RaftCore, role: LeaderRole): void {
  role.round += 1;
  role.reads.confirming = role.reads.waiting;
  role.reads.confirmRound = role.round;
  role.reads.waiting = [];
  for (const progress of role.progress.values()) {
    if (progress.isVoter) heartbeatTo(core, role, progress);
  }
}

/**
 * Returns the latest heartbeat round that a majority of the voters has answered. The leader counts itself only if it is
 * in the current voter set.
 */
function confirmedRound(core: RaftCore, role: LeaderRole): number {
  const rounds = core.voterSets.voters.map((voter) =>
    voter.voterId === core.voterId ? role.round : (role.progress.get(voter.voterId)?.ackedRound ?? 0),
  );
  return reachedByMajority(rounds);
}

/**
 * Transfers the leadership to another voter, the target (Raft thesis, section 3.10). If the target does not win the
 * election within an election timeout, the old leader continues to lead.
 */
export function onTransfer(core: RaftCore, target: VoterId | undefined): void {
  const { role } = core;
  if (role.name !== 'leader') return endTransfer(core, target, 'not-leader');
  const chosen = target ?? mostUpToDateVoter(role);
  if (chosen === core.voterId) return endTransfer(core, target, 'already-leader');
  if (chosen === undefined || role.progress.get(chosen)?.isVoter !== true)
    return endTransfer(core, target, 'no-such-voter');
  // A second transfer request replaces the first request, because the first target may have failed.
  if (role.transfer !== undefined) endTransfer(core, role.transfer.target, 'timed-out');
  role.transfer = { target: chosen, deadlineMs: core.nowMs + core.limits.electionTimeoutMsMax };
  transferWhenCaughtUp(core, role);
}

function transferWhenCaughtUp(core: RaftCore, role: LeaderRole): void {
  if (role.transfer === undefined) return;
  const { target } = role.transfer;
  if (role.progress.get(target)?.matchedIndex === core.log.lastIndex)
    core.send(target, { type: 'timeout-now', term: core.term });
}

export function onTimeoutNow(core: RaftCore, from: VoterId): void {
  followLeader(core, from, 0);
  if (core.mayCampaign) campaign(core, true);
}

function mostUpToDateVoter(role: LeaderRole): VoterId | undefined {
  const voters = [...role.progress.values()].filter(({ isVoter }) => isVoter);
  return voters.toSorted((one, other) => other.matchedIndex - one.matchedIndex)[0]?.peer.voterId;
}

function endTransfer(core: RaftCore, target: VoterId | undefined, outcome: TransferOutcome): void {
  core.emit({ type: 'transfer-ended', target, outcome });
}
