/**
 * Replication from the leader to one peer, with appends or with a snapshot.
 *
 * The leader sends entries before they are durable on its own disk. `ProgressMode` describes the modes of replication.
 * In replicate mode, each heartbeat contains the position of the last sent entry (`previous`). The peer rejects the
 * heartbeat if it does not have this entry, so the leader can detect a lost append. In snapshot mode, `previous` has
 * index 0 and term 0. Every log matches this position, so the peer never rejects the heartbeat.
 */
import { assert } from '../base/assert.ts';
import type { VoterId } from '../base/ids.ts';
import { indexZero, logIndex, previousIndex, termZero } from '../base/positions.ts';
import type { RaftCore } from './core.ts';
import { entryBytes, type Entry } from './entry.ts';
import type { SnapshotChunk } from './events.ts';
import type { AppendRejection, AppendReply, SnapshotChunkReply } from './messages.ts';
import type { LeaderRole, Progress, SnapshotTransfer } from './roles.ts';

export function replicateTo(core: RaftCore, role: LeaderRole, progress: Progress): void {
  while (progress.nextIndex <= core.log.lastIndex) {
    const { mode } = progress;
    if (mode.name === 'snapshot' || (mode.name === 'probe' && mode.isWaiting)) return;
    if (mode.name === 'replicate' && !progress.hasRoom) return;
    if (previousIndex(progress.nextIndex) < core.log.previous.index) {
      startSnapshot(core, progress);
      return;
    }
    const { log, limits } = core;
    const range = { from: progress.nextIndex, to: log.lastIndex };
    const entries = log.recent({ ...range, bytesMax: limits.appendBytesMax, entriesMax: limits.appendEntriesMax });
    if (entries === undefined) {
      // In probe mode, the leader only searches for the last entry that both logs contain. An append without entries is
      // enough for this search.
      if (mode.name === 'probe') sendAppend(core, role, progress, []);
      else loadEntries(core, progress);
      return;
    }
    sendAppend(core, role, progress, entries);
  }
}

/** Sends a heartbeat to the peer. In every mode, the reply shows that the peer is still in contact with the leader. */
export function heartbeatTo(core: RaftCore, role: LeaderRole, progress: Progress): void {
  if (previousIndex(progress.nextIndex) < core.log.previous.index && progress.mode.name !== 'snapshot') {
    startSnapshot(core, progress);
  }
  sendAppend(core, role, progress, []);
}

/**
 * Sends a new commit index to the peer in an empty append. If other appends to this peer are in flight, the function
 * sends nothing, because the next append will contain the commit index.
 */
export function announceCommit(core: RaftCore, role: LeaderRole, progress: Progress): void {
  if (progress.mode.name !== 'replicate' || progress.inFlightCount > 0) return;
  if (progress.commitIndexSent < core.commitIndex) sendAppend(core, role, progress, []);
}

export function onAppendReply(core: RaftCore, progress: Progress, reply: AppendReply): void {
  assert(
    reply.matchedIndex <= core.log.lastIndex,
    'a follower must not acknowledge entries that its leader does not have',
    () => ({
      matchedIndex: reply.matchedIndex,
      lastIndex: core.log.lastIndex,
    }),
  );
  progress.onMatched(reply.matchedIndex);
  const { mode } = progress;
  if (mode.name === 'replicate') return;
  if (mode.name === 'probe') {
    if (progress.nextIndex === progress.matchedIndex + 1) progress.replicate();
    return;
  }
  // The peer may have received the missing entries in appends during the snapshot transfer. In that case, the peer does
  // not need the rest of the snapshot.
  const snapshotIndex = mode.transfer.snapshot?.lastIndex ?? Infinity;
  if (progress.matchedIndex >= core.log.previous.index) progress.replicate();
  // The peer has installed the whole snapshot. However, the leader compacted its log again during the transfer, so the
  // peer needs a newer snapshot.
  else if (progress.matchedIndex >= snapshotIndex) startSnapshot(core, progress);
}

export function onAppendRejection(core: RaftCore, progress: Progress, rejection: AppendRejection): void {
  const { rejectedIndex, hint } = rejection;
  const { mode, matchedIndex } = progress;
  if (mode.name === 'snapshot' || rejectedIndex <= matchedIndex) return;
  if (mode.name === 'replicate') {
    progress.probeFrom(logIndex(matchedIndex + 1));
    return;
  }
  // If the rejected index differs from the index of the current probe, the reply belongs to an earlier append.
  if (rejectedIndex !== progress.nextIndex - 1) return;
  const hintIndex = hint.index < core.log.previous.index ? hint.index : core.log.conflictHint(hint).index;
  const agreedIndex = Math.max(matchedIndex, Math.min(hintIndex, rejectedIndex - 1));
  progress.probeFrom(logIndex(agreedIndex + 1));
}

/**
 * Sends entries to the peer after the store has loaded them. The function sends nothing if the log changed during the
 * load, or if the peer now needs different entries.
 */
export function onLoadedToReplicate(core: RaftCore, to: VoterId, entries: readonly Entry[]): void {
  const { role } = core;
  const progress = role.name === 'leader' ? role.progress.get(to) : undefined;
  if (role.name !== 'leader' || progress === undefined) return;
  const { loadingFrom } = progress;
  progress.loadingFrom = undefined;
  if (progress.mode.name !== 'replicate') return;
  const first = entries[0];
  if (first === undefined) {
    // The store has compacted the requested entries, but has not reported the compaction yet. The entries no longer
    // exist, so the peer gets a snapshot instead.
    if (loadingFrom === progress.nextIndex) startSnapshot(core, progress);
    return;
  }
  if (first.index !== progress.nextIndex) return;
  if (!progress.hasRoom || entries.some((entry) => core.log.termAt(entry.index) !== entry.term)) return;
  sendAppend(core, role, progress, entries);
}

function loadEntries(core: RaftCore, progress: Progress): void {
  if (progress.loadingFrom !== undefined) return;
  const from = progress.nextIndex;
  progress.loadingFrom = from;
  const to = logIndex(Math.min(core.log.recentFirstIndex - 1, from + core.limits.appendEntriesMax - 1));
  const purpose = { type: 'replicate', to: progress.peer.voterId } as const;
  core.emit({ type: 'load-entries', purpose, from, to, bytesMax: core.limits.appendBytesMax });
}

function sendAppend(core: RaftCore, role: LeaderRole, progress: Progress, entries: readonly Entry[]): void {
  const { mode } = progress;
  const previous = { index: indexZero, term: termZero };
  if (mode.name !== 'snapshot') {
    previous.index = previousIndex(progress.nextIndex);
    previous.term = core.log.mustTermAt(previous.index);
  }
  assert(entries.length === 0 || mode.name !== 'snapshot', 'a peer must not get entries during a snapshot transfer');
  core.send(progress.peer.voterId, {
    type: 'append-request',
    term: core.term,
    previous,
    entries,
    commitIndex: core.commitIndex,
    round: role.round,
  });
  progress.commitIndexSent = core.commitIndex;
  if (mode.name === 'probe') mode.isWaiting = true;
  const last = entries.at(-1);
  if (last === undefined) return;
  assert(entries[0]?.index === previous.index + 1, 'an append must start directly after its `previous` entry', () => ({
    previous,
  }));
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  progress.onSent(last.index, bytes);
}

/**
 * Starts to send a snapshot to the peer. The leader sends each chunk when the peer has answered the previous chunk. The
 * transfer ends when the peer has installed the snapshot and sends an append reply.
 */
function startSnapshot(core: RaftCore, progress: Progress): void {
  loadChunk(core, progress, progress.sendSnapshot(core.nowMs));
}

export function onChunkLoaded(core: RaftCore, to: VoterId, chunk: SnapshotChunk | undefined): void {
  const { role, term } = core;
  const mode = role.name === 'leader' ? role.progress.get(to)?.mode : undefined;
  if (role.name !== 'leader' || mode?.name !== 'snapshot' || !mode.transfer.isLoading) return;
  const { transfer } = mode;
  transfer.isLoading = false;
  const isExpected =
    chunk !== undefined &&
    chunk.offset === transfer.offset &&
    (transfer.snapshot === undefined || transfer.snapshot.lastIndex === chunk.snapshot.lastIndex);
  if (!isExpected) {
    // A newer snapshot has replaced the snapshot of this transfer.
    // The next retry of the transfer starts with the newer snapshot.
    transfer.snapshot = undefined;
    transfer.offset = 0;
    transfer.sentEnd = 0;
    return;
  }
  transfer.snapshot = chunk.snapshot;
  transfer.sentEnd = Math.max(transfer.sentEnd, chunk.offset + chunk.bytes.length);
  transfer.sentMs = core.nowMs;
  const { snapshot, offset, bytes, isLast } = chunk;
  const { round } = role;
  core.send(to, { type: 'snapshot-chunk-request', term, round, snapshot, offset, bytes, isLast });
}

export function onChunkReply(core: RaftCore, progress: Progress, reply: SnapshotChunkReply): void {
  if (progress.mode.name !== 'snapshot') return;
  const { transfer } = progress.mode;
  if (transfer.snapshot?.lastIndex !== reply.snapshotIndex || transfer.isLoading) return;
  if (reply.nextOffset === transfer.offset || reply.nextOffset > transfer.sentEnd) return;
  transfer.offset = reply.nextOffset;
  loadChunk(core, progress, transfer);
}

/** Sends the current chunk of the snapshot again if the peer has not answered within an election timeout. */
export function retrySnapshot(core: RaftCore, progress: Progress): void {
  if (progress.mode.name !== 'snapshot') return;
  const { transfer } = progress.mode;
  if (transfer.isLoading || core.nowMs - transfer.sentMs < core.limits.electionTimeoutMsMin) return;
  loadChunk(core, progress, transfer);
}

function loadChunk(core: RaftCore, progress: Progress, transfer: SnapshotTransfer): void {
  transfer.isLoading = true;
  transfer.sentMs = core.nowMs;
  core.emit({
    type: 'load-snapshot-chunk',
    to: progress.peer.voterId,
    snapshotIndex: transfer.snapshot?.lastIndex,
    offset: transfer.offset,
    bytesMax: core.limits.snapshotChunkBytesMax,
  });
}
