/**
 * The follower: appends the leader's entries, installs snapshots from the leader, and acknowledges durable entries.
 * Every append gets a reply, even a heartbeat and a repeated append. The reply contains the index of the last entry
 * that is durable on the follower and matches the leader's log (R7).
 */
import { assert } from '../base/assert.ts';
import type { VoterId } from '../base/ids.ts';
import { logIndex, type LogIndex } from '../base/positions.ts';
import type { RaftCore } from './core.ts';
import { becomeFollower } from './election.ts';
import type { Entry, SnapshotMetadata } from './entry.ts';
import type { RaftEvent } from './events.ts';
import type { AppendRequest, SnapshotChunkRequest } from './messages.ts';
import type { FollowerRole } from './roles.ts';

/**
 * Records a message from the leader and resets the election timeout. If this voter is a candidate in the same term, it
 * becomes a follower.
 */
export function followLeader(core: RaftCore, from: VoterId, round: number): FollowerRole {
  assert(core.role.name !== 'leader', 'a term must have one leader', () => ({
    term: core.term,
    from,
    own: core.voterId,
  }));
  if (core.role.name === 'candidate' || core.role.leader === undefined) becomeFollower(core, core.term, from);
  const { role } = core;
  assert(role.name === 'follower' && role.leader === from, 'a term must have one leader', () => ({
    term: core.term,
    from,
  }));
  role.leaderContactMs = core.nowMs;
  role.electionDeadlineMs = core.nextElectionDeadlineMs();
  // Messages can arrive in the wrong order, so the follower keeps the highest heartbeat round that it has received.
  role.round = Math.max(role.round, round);
  return role;
}

export function onAppendRequest(core: RaftCore, from: VoterId, message: AppendRequest): void {
  const role = followLeader(core, from, message.round);
  // Committed entries always match the leader's log (R4), so the follower does not need to compare them.
  const isKnown = message.previous.index <= core.commitIndex;
  if (!isKnown && !core.log.holds(message.previous)) {
    const hint = core.log.conflictHint(message.previous);
    assert(hint.index >= core.commitIndex, 'logs must be equal up to the commit index', () => ({ hint }));
    const { term } = core;
    const rejectedIndex = message.previous.index;
    core.sendWhenDurable(from, { type: 'append-rejection', term, round: role.round, rejectedIndex, hint });
    return;
  }
  const lastFitting = appendFitting(core, message);
  const verified = Math.max(role.verifiedIndex, core.commitIndex, lastFitting);
  assert(verified <= core.log.lastIndex, 'a follower must have every verified entry in its log', () => ({ verified }));
  role.verifiedIndex = logIndex(verified);
  // Entries after `verifiedIndex` may differ from the leader's entries, so the follower must not commit them yet (R9).
  core.commitTo(logIndex(Math.min(message.commitIndex, role.verifiedIndex)));
  const isNews = lastFitting > core.persistence.durableIndex;
  if (!isNews || role.round > role.ackedRound) role.isAckDue = true;
}

/** Sends at most one append reply per step, after all other changes of the step. */
export function acknowledge(core: RaftCore): void {
  const { role, persistence } = core;
  if (role.name !== 'follower' || role.leader === undefined || !persistence.isHardStateDurable) return;
  const durable = Math.min(role.verifiedIndex, persistence.durableIndex);
  // While a snapshot replaces the log, `durable` can be lower than the index that the follower has already
  // acknowledged. The acknowledged entries are not lost, because the snapshot contains them.
  const matchedIndex = logIndex(persistence.isInstalling ? Math.max(durable, role.ackedIndex) : durable);
  assert(matchedIndex >= role.ackedIndex, 'an acknowledged index must never decrease', () => ({ matchedIndex }));
  if (!role.isAckDue && matchedIndex === role.ackedIndex) return;
  role.isAckDue = false;
  role.ackedIndex = matchedIndex;
  role.ackedRound = role.round;
  core.send(role.leader, { type: 'append-reply', term: core.term, round: role.round, matchedIndex });
}

/**
 * Appends the entries that are not in the log yet. Returns the index of the last entry that is known to match the
 * leader's log. An old append that arrives late contains only entries that the log already has, so it causes no
 * truncation (R9).
 */
function appendFitting(core: RaftCore, { previous, entries }: AppendRequest): LogIndex {
  let last = logIndex(previous.index);
  for (const entry of entries) {
    assert(entry.index === last + 1, 'the entries of an append must have no gaps', () => ({
      entry: entry.index,
      last,
    }));
    if (!hasEntry(core, entry)) {
      if (entry.index <= core.log.lastIndex) core.truncateFrom(entry.index);
      // Too many entries are waiting for the disk, so the follower ignores the remaining entries of this append. The
      // leader sends the ignored entries again later.
      if (core.persistence.unpersistedBytes >= core.limits.unpersistedBytesMax) break;
      core.append(entry);
    }
    last = entry.index;
  }
  return last;
}

function hasEntry(core: RaftCore, entry: Entry): boolean {
  if (entry.index < core.log.previous.index) return true;
  const term = core.log.termAt(entry.index);
  assert(entry.index > core.commitIndex || term === entry.term, 'a leader must never change committed entries', () => ({
    index: entry.index,
    term: entry.term,
    own: term,
  }));
  return term === entry.term;
}

/**
 * Receives a snapshot from the leader in chunks. When all chunks have arrived and no other write is in flight, the
 * snapshot replaces the log in one atomic write. If the log already has the last entry of the snapshot, the follower
 * keeps its log and ignores the snapshot (R14).
 */
export function onSnapshotChunk(core: RaftCore, from: VoterId, message: SnapshotChunkRequest): void {
  const role = followLeader(core, from, message.round);
  const { snapshot, offset, bytes, isLast } = message;
  if (hasSnapshotState(core, snapshot)) {
    skipSnapshot(core, role, snapshot);
    return;
  }
  // The follower ignores a chunk that arrives while the store writes another chunk. The leader sends the chunk again if
  // it gets no reply.
  if (core.isStoringChunk || role.incoming?.isComplete === true) return;
  // The leader may start the transfer again, for example after a restart.
  if (offset === 0 || !isSame(role.incoming?.snapshot, snapshot)) {
    role.incoming = { snapshot, nextOffset: 0, isComplete: false };
  }
  const { incoming } = role;
  assert(incoming !== undefined, 'the follower must be receiving a snapshot');
  if (offset !== incoming.nextOffset) {
    requestChunk(core, role);
    return;
  }
  core.isStoringChunk = true;
  core.emit({ type: 'store-snapshot-chunk', chunk: { snapshot, offset, bytes, isLast } });
}

export function onChunkStored(core: RaftCore, stored: Extract<RaftEvent, { type: 'snapshot-chunk-stored' }>): void {
  assert(core.isStoringChunk, 'a write of a snapshot chunk must be in progress when its completion is reported');
  core.isStoringChunk = false;
  const { role } = core;
  // A new leader may have started to send its own snapshot during the write. In that case, the stored chunk belongs to
  // the previous transfer.
  if (role.name !== 'follower' || role.incoming === undefined) return;
  if (!isSame(role.incoming.snapshot, stored.snapshot)) return;
  role.incoming.nextOffset = stored.nextOffset;
  role.incoming.isComplete = stored.isLast;
  if (!stored.isLast) requestChunk(core, role);
}

/**
 * Installs a completely received snapshot if no other write is in flight. The core calls this function in every step.
 */
export function installWhenIdle(core: RaftCore): void {
  const { role } = core;
  if (role.name !== 'follower' || role.incoming?.isComplete !== true || !core.persistence.isIdle) return;
  const { snapshot } = role.incoming;
  role.incoming = undefined;
  if (hasSnapshotState(core, snapshot)) {
    skipSnapshot(core, role, snapshot);
    return;
  }
  core.installSnapshot(snapshot);
  role.verifiedIndex = logIndex(Math.max(role.verifiedIndex, snapshot.lastIndex));
}

/**
 * Returns true if this voter does not need the snapshot, because its log contains the last entry of the snapshot. This
 * implies that the log also contains all earlier entries (R3).
 */
function hasSnapshotState(core: RaftCore, snapshot: SnapshotMetadata): boolean {
  if (snapshot.lastIndex <= core.commitIndex) return true;
  return core.log.holds({ index: snapshot.lastIndex, term: snapshot.lastTerm });
}

function skipSnapshot(core: RaftCore, role: FollowerRole, snapshot: SnapshotMetadata): void {
  role.incoming = undefined;
  role.verifiedIndex = logIndex(Math.max(role.verifiedIndex, snapshot.lastIndex));
  core.commitTo(snapshot.lastIndex);
  role.isAckDue = true;
}

function requestChunk(core: RaftCore, role: FollowerRole): void {
  const { leader, incoming } = role;
  if (leader === undefined || incoming === undefined) return;
  const { nextOffset, snapshot } = incoming;
  core.sendWhenDurable(leader, {
    type: 'snapshot-chunk-reply',
    term: core.term,
    round: role.round,
    snapshotIndex: snapshot.lastIndex,
    nextOffset,
  });
}

function isSame(one: SnapshotMetadata | undefined, other: SnapshotMetadata): boolean {
  return one?.lastIndex === other.lastIndex && one.lastTerm === other.lastTerm;
}
