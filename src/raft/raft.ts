/**
 * The Raft core of one voter: `step` passes each event to its handler and returns the effects for the driver.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { VoterId } from '../base/ids.ts';
import type { StateMachine } from '../base/state-machine.ts';
import { RaftCore, type RaftView } from './core.ts';
import {
  becomeFollower,
  countOwnVote,
  hasLeader,
  onElectionTimeout,
  onPreVoteReply,
  onPreVoteRequest,
  onVoteReply,
  onVoteRequest,
} from './election.ts';
import type { RaftEffect, RaftEvent } from './events.ts';
import { acknowledge, installWhenIdle, onAppendRequest, onChunkStored, onSnapshotChunk } from './follower.ts';
import {
  endStepAsLeader,
  onChangeVoters,
  onLeaderTick,
  onPeerReply,
  onPropose,
  onRead,
  onTimeoutNow,
  onTransfer,
  updateLeader,
} from './leader.ts';
import { findMessageProblem } from './message-check.ts';
import type { RaftMessage } from './messages.ts';
import type { RaftOptions } from './options.ts';
import { onChunkLoaded, onLoadedToReplicate } from './replication.ts';

type ReceivedMessage = Extract<RaftEvent, { type: 'message' }>;

export class Raft implements StateMachine<RaftEvent, RaftEffect> {
  readonly #core: RaftCore;

  constructor(options: RaftOptions) {
    this.#core = new RaftCore(options);
  }

  get view(): RaftView {
    return this.#core;
  }

  step(event: RaftEvent): readonly RaftEffect[] {
    const core = this.#core;
    handle(core, event);
    completeStep(core);
    return core.takeEffects();
  }
}

function handle(core: RaftCore, event: RaftEvent): void {
  switch (event.type) {
    case 'tick':
      return onTick(core, event.nowMs);
    case 'message':
      return onMessage(core, event);
    case 'propose':
      return onPropose(core, event.proposals);
    case 'change-voters':
      return onChangeVoters(core, event.proposalId, event.change);
    case 'read':
      return onRead(core, event.readId);
    case 'transfer':
      return onTransfer(core, event.target);
    case 'persisted':
      core.onPersisted(event.sequence);
      core.sendDurable();
      return countOwnVote(core);
    case 'entries-loaded':
      return event.purpose.type === 'apply'
        ? core.onLoadedToApply(event.entries)
        : onLoadedToReplicate(core, event.purpose.to, event.entries);
    case 'snapshot-chunk-loaded':
      return onChunkLoaded(core, event.to, event.chunk);
    case 'snapshot-chunk-stored':
      return onChunkStored(core, event);
    case 'compacted':
      return core.onCompacted(event.snapshot, event.firstIndex);
    default:
      return assertUnreachable(event);
  }
}

/**
 * Ends a step: starts the next write, and applies committed entries. The core calls this function after every event.
 */
function completeStep(core: RaftCore): void {
  installWhenIdle(core);
  core.persist();
  if (core.role.name === 'leader') updateLeader(core, core.role);
  core.apply();
  if (core.role.name === 'leader') endStepAsLeader(core, core.role);
  // This is the second call of `persist` in this step. Since the first call, the leader may have appended a voter set
  // or the first entry of its term.
  core.persist();
  acknowledge(core);
  core.evict();
  if (core.arePeersChanged) announcePeers(core);
}

function onTick(core: RaftCore, nowMs: number): void {
  assert(nowMs >= core.nowMs, 'the time must not decrease', () => ({ nowMs, last: core.nowMs }));
  core.nowMs = nowMs;
  if (core.role.name === 'leader') onLeaderTick(core, core.role);
  else if (nowMs >= core.role.electionDeadlineMs) onElectionTimeout(core);
}

function onMessage(core: RaftCore, event: ReceivedMessage): void {
  const { from, message } = event;
  if (from === core.voterId) return;
  const problem = findMessageProblem(core, from, message);
  if (problem !== undefined) {
    core.emit({ type: 'message-rejected', from, message: message.type, ...problem });
    return;
  }
  if (message.type === 'pre-vote-request') {
    // This voter does not adopt the term of a pre-vote request (R15).
    onPreVoteRequest(core, from, message);
    return;
  }
  // A candidate can get a pre-vote from a voter with a lower term. The reply contains that lower term, but the pre-vote
  // still counts. If such a pre-vote did not count, a voter with the longest log and the highest term could never win
  // (RL4).
  if (message.term < core.term && message.type !== 'pre-vote-reply') {
    answerOldTerm(core, from, message);
    return;
  }
  if (message.term > core.term) {
    if (message.type === 'vote-request' && !message.isTransfer && hasLeader(core)) return;
    becomeFollower(core, message.term, undefined);
  }
  dispatch(core, event);
}

function dispatch(core: RaftCore, { from, fromDirectory, message }: ReceivedMessage): void {
  switch (message.type) {
    case 'vote-request':
      return onVoteRequest(core, from, fromDirectory, message);
    case 'pre-vote-reply':
      return onPreVoteReply(core, from, fromDirectory, message);
    case 'vote-reply':
      return onVoteReply(core, from, fromDirectory, message);
    case 'append-request':
      return onAppendRequest(core, from, message);
    case 'snapshot-chunk-request':
      return onSnapshotChunk(core, from, message);
    case 'timeout-now':
      return onTimeoutNow(core, from);
    case 'append-reply':
    case 'append-rejection':
    case 'snapshot-chunk-reply':
      return onPeerReply(core, from, fromDirectory, message);
    case 'pre-vote-request':
      return;
    default:
      return assertUnreachable(message);
  }
}

/** Handles a message from an earlier term: a request is rejected, and a reply is ignored (R16). */
function answerOldTerm(core: RaftCore, from: VoterId, message: RaftMessage): void {
  const { term } = core;
  if (message.type === 'vote-request') {
    core.sendWhenDurable(from, { type: 'vote-reply', term, granted: false });
  } else if (message.type === 'append-request') {
    const rejectedIndex = message.previous.index;
    core.sendWhenDurable(from, { type: 'append-rejection', term, round: 0, rejectedIndex, hint: core.log.previous });
  } else if (message.type === 'snapshot-chunk-request') {
    const snapshotIndex = message.snapshot.lastIndex;
    core.sendWhenDurable(from, { type: 'snapshot-chunk-reply', term, round: 0, snapshotIndex, nextOffset: 0 });
  }
}

function announcePeers(core: RaftCore): void {
  core.arePeersChanged = false;
  const joining = core.role.name === 'leader' ? core.role.joining?.voter : undefined;
  const all = joining === undefined ? core.voterSets.voters : [...core.voterSets.voters, joining];
  core.emit({ type: 'peers-changed', peers: all.filter((peer) => peer.voterId !== core.voterId) });
}
