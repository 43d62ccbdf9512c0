/**
 * The follower role: attaches to the leader, truncates its log where the two logs diverge, appends pushed batches, and
 * reports progress.
 *
 * After any failure, such as a gap, a lost message or a new leader, the follower starts a new replication session.
 */
import { assert } from '../base/assert.ts';
import { offset, type Offset } from '../base/positions.ts';
import { findTruncationOffset } from './log-state.ts';
import type { PartitionCore } from './core.ts';
import type { BrokerId } from '../base/ids.ts';
import type { DivergedMessage, LeaderMessage, ProgressMessage, PushMessage, ResetMessage } from './messages.ts';
import type { MessageRejected } from './events.ts';
import type { PartitionMetadata } from './metadata.ts';
import type { FollowerRole } from './roles.ts';
import { TickTimer } from './delayed-requests.ts';
import type { ProducerTable, RecentBatch } from './producer-state.ts';

const attachBackoffDoublingsMax = 4;

export function becomeFollower(core: PartitionCore, { leaderEpoch }: PartitionMetadata, leader: BrokerId): void {
  const role: FollowerRole = {
    name: 'follower',
    leader,
    leaderEpoch,
    phase: 'attaching',
    attachTimer: new TickTimer(),
    unansweredAttaches: 0,
    leaderHighWatermark: offset(0),
    leaderLogStart: offset(0),
    bytesAtSessionStart: 0,
    isProgressDue: false,
    lastProgress: undefined,
  };
  core.changeRole(role);
  core.emit({ type: 'became-follower', leaderEpoch, leader });
  // The follower cannot attach while it is still truncating its log for an earlier leader.
  if (core.log.isTruncating) role.phase = 'truncating';
  else attach(core, role);
}

/**
 * Starts a new replication session. The attach message always contains the epoch of the last record in this log, even
 * if this epoch is old.
 */
export function attach(core: PartitionCore, role: FollowerRole): void {
  const { log, limits } = core;
  core.session += 1;
  role.phase = 'attaching';
  role.attachTimer.start();
  role.unansweredAttaches += 1;
  role.lastProgress = undefined;
  role.bytesAtSessionStart = log.bytes.total;
  core.send(role.leader, {
    type: 'attach',
    leaderEpoch: role.leaderEpoch,
    session: core.session,
    brokerEpoch: core.brokerEpoch,
    placedAt: core.placedAt,
    directory: core.directory,
    lastEpoch: log.epochs.latest,
    logEndOffset: log.logEndOffset,
    creditBytes: limits.followerWindowBytes,
  });
}

/**
 * P10, P20: a follower accepts messages only from the leader of its epoch, and only for its placement and its current
 * session.
 */
export function onLeaderMessage(core: PartitionCore, role: FollowerRole, from: BrokerId, message: LeaderMessage): void {
  if (from !== role.leader || message.leaderEpoch !== role.leaderEpoch) return;
  const isForThisLog = message.brokerEpoch === core.brokerEpoch && message.placedAt === core.placedAt;
  if (!isForThisLog || message.session !== core.session) {
    core.reportIgnored(from, message, core.placedAt);
    return;
  }
  if (role.phase === 'truncating') return;
  role.unansweredAttaches = 0;
  if (message.type === 'push') onPush(core, role, message);
  else if (message.type === 'reset') onReset(core, role, message);
  else if (role.phase === 'attaching') truncateToLeader(core, role, message);
}

export function updateFollower(core: PartitionCore, role: FollowerRole): void {
  if (role.phase !== 'following') return;
  const { log, logStart } = core;
  const known = offset(Math.min(role.leaderHighWatermark, log.written));
  if (known > core.highWatermark) core.advanceHighWatermark(known, role.leaderEpoch);
  const toWrite = logStart.nextToWrite();
  if (toWrite !== undefined) core.emit({ type: 'write-log-start', logStartOffset: toWrite });
  const agreed = offset(Math.min(role.leaderLogStart, logStart.written));
  if (logStart.commit(agreed)) core.emit({ type: 'delete-below', logStartOffset: agreed });
  // The leader may have ended the replication session without telling this follower. A follower that is not in sync
  // therefore attaches again after a timeout.
  if (core.metadata?.inSync.includes(core.brokerId) === true) role.attachTimer.stop();
  else if (!role.attachTimer.isRunning) role.attachTimer.start();
  reportProgress(core, role);
}

export function onFollowerTick(core: PartitionCore, role: FollowerRole): void {
  role.attachTimer.onTick(core.nowMs);
  if (role.phase !== 'truncating' && role.attachTimer.hasExpired(core.nowMs, retryMs(core, role))) attach(core, role);
}

export function followerTickDueMs(core: PartitionCore, role: FollowerRole): number {
  return role.attachTimer.dueMs(core.nowMs, retryMs(core, role));
}

/**
 * Returns the timeout after which the follower attaches again. Until the leader accepts the session, the timeout
 * doubles with each attempt, because the leader may be slow. In an accepted session, the timeout is long, because a new
 * session would make the leader send the same batches twice.
 */
function retryMs({ limits }: PartitionCore, { phase, unansweredAttaches }: FollowerRole): number {
  if (phase !== 'attaching') return limits.replicaLagMsMax;
  const doublings = Math.min(Math.max(0, unansweredAttaches - 1), attachBackoffDoublingsMax);
  return limits.attachRetryMs * 2 ** doublings;
}

function onPush(core: PartitionCore, role: FollowerRole, push: PushMessage): void {
  const { log } = core;
  if (push.from > log.logEndOffset) {
    // An earlier batch of this session is lost.
    // The attach message names the offset from which the leader must send again.
    if (role.phase === 'following') attach(core, role);
    return;
  }
  if (role.phase === 'attaching') {
    // The first push of a replication session begins at the end of this log, and proves that both logs are equal up to
    // this offset. The follower ignores pushes that begin at a lower offset.
    if (push.from < log.logEndOffset) return;
    role.phase = 'following';
  }
  role.attachTimer.stop();
  if (push.from === log.logEndOffset && !appendPushed(core, role, push)) return;
  if (push.highWatermark > role.leaderHighWatermark) role.leaderHighWatermark = push.highWatermark;
  if (push.logStartOffset > role.leaderLogStart) role.leaderLogStart = push.logStartOffset;
  // The log start offset must not exceed the end of the committed records of this replica.
  const startWanted = Math.min(push.proposedLogStart, role.leaderHighWatermark, log.written);
  core.logStart.propose(offset(startWanted));
  if (push.batches.length === 0) role.isProgressDue = true;
}

/**
 * Appends the batches of a push. Returns false if a batch does not continue the log. The follower then ignores this
 * batch and all later batches of the push.
 */
function appendPushed(core: PartitionCore, role: FollowerRole, push: PushMessage): boolean {
  const { log } = core;
  const appended = [];
  for (const batch of push.batches) {
    const { baseOffset, leaderEpoch } = batch;
    const isNext = baseOffset === log.logEndOffset && leaderEpoch >= (log.epochs.latest ?? 0);
    if (!isNext || leaderEpoch > role.leaderEpoch) break;
    log.append(batch);
    core.producers.replay(batch);
    appended.push(batch);
  }
  // P8: a follower that lacks committed records cannot join the in-sync replicas yet. No write waits for this follower,
  // so its flush is not urgent.
  const awaited = push.highWatermark > push.nextOffset ? 'more' : 'durable';
  if (appended.length > 0) core.emit({ type: 'append', batches: appended, awaited });
  if (appended.length === push.batches.length && log.logEndOffset === push.nextOffset) return true;
  core.emit({ type: 'push-refused', from: role.leader, logEndOffset: log.logEndOffset });
  // The follower waits before it attaches again, because the leader may send the same invalid data again.
  role.phase = 'attaching';
  role.attachTimer.start();
  return false;
}

function onReset(core: PartitionCore, role: FollowerRole, { logStartOffset, producers }: ResetMessage): void {
  const producer = producers.producers.find(({ batches }) => !endBefore(logStartOffset, batches));
  if (producer !== undefined) {
    const why = 'I3: the batches in the producer state must be in order and below the new log start offset';
    reject(core, role, { message: 'reset', field: 'producers', value: producer.producerId, why });
  } else if (mayGiveUpFrom(core, logStartOffset)) resetLog(core, role, logStartOffset, producers);
  else reject(core, role, { message: 'reset', field: 'start', value: logStartOffset, why: committedIsKept });
}

function endBefore(logStart: Offset, batches: readonly RecentBatch[]): boolean {
  let end = 0;
  for (const { baseOffset, nextOffset } of batches) {
    if (baseOffset < end || nextOffset <= baseOffset) return false;
    end = nextOffset;
  }
  return end <= logStart;
}

function truncateToLeader(core: PartitionCore, role: FollowerRole, { epoch, end }: DivergedMessage): void {
  const { log } = core;
  const newEnd = findTruncationOffset(log, { epoch, end });
  if (newEnd >= log.logEndOffset || !mayGiveUpFrom(core, newEnd)) {
    const why = newEnd >= log.logEndOffset ? 'P9: a truncation must shorten the log of the follower' : committedIsKept;
    reject(core, role, { message: 'diverged', field: 'end', value: end, why });
    return;
  }
  // If the logs diverge below the log start offset, the follower must remove all records of its log.
  if (newEnd < Math.max(log.localLogStartOffset, core.logStart.written)) {
    resetLog(core, role, newEnd, core.producers.snapshotBelow(newEnd));
    return;
  }
  discardFrom(core, role, newEnd);
  log.truncate(newEnd);
  core.emit({ type: 'truncate', generation: log.generation, end: newEnd });
}

/**
 * The follower must clear its log in two cases: the leader's log starts after the end of this log, or an unclean
 * election has discarded this log's records.
 */
function resetLog(core: PartitionCore, role: FollowerRole, logStartOffset: Offset, producers: ProducerTable): void {
  const { log } = core;
  discardFrom(core, role, logStartOffset);
  log.reset(logStartOffset);
  core.logStart.reset(logStartOffset);
  core.resetHighWatermark(logStartOffset);
  core.emit({ type: 'reset', generation: log.generation, logStartOffset, producers });
}

const committedIsKept = 'P9: a follower must not truncate committed records';

/**
 * Returns true if the follower may remove all records from the offset `end` on. The follower removes records below its
 * high watermark only after an unclean election (P9).
 */
function mayGiveUpFrom({ highWatermark, highWatermarkEpoch, metadata }: PartitionCore, end: Offset): boolean {
  return end >= highWatermark || (metadata?.uncleanEpoch ?? -1) > (highWatermarkEpoch ?? -1);
}

/**
 * Keeps the log unchanged and attaches again after the longest timeout, because the leader may repeat the same message.
 */
function reject(core: PartitionCore, role: FollowerRole, problem: Omit<MessageRejected, 'type' | 'from'>): void {
  core.emit({ type: 'message-rejected', from: role.leader, ...problem });
  role.phase = 'attaching';
  role.unansweredAttaches = attachBackoffDoublingsMax + 1;
  role.attachTimer.start();
}

function discardFrom(core: PartitionCore, role: FollowerRole, end: Offset): void {
  const { log, highWatermark } = core;
  assert(mayGiveUpFrom(core, end), committedIsKept, () => ({ end, watermark: highWatermark, role }));
  if (end < highWatermark) {
    core.emit({ type: 'possible-loss', leaderEpoch: role.leaderEpoch, from: end, to: log.logEndOffset });
    core.lowerHighWatermark(end);
  }
  role.phase = 'truncating';
  role.attachTimer.stop();
}

/**
 * Sends a progress message to the leader if necessary. This function runs last in a step, so that a single message
 * reports all changes of the step. A change that cannot advance the high watermark may wait until a later progress
 * message.
 */
function reportProgress(core: PartitionCore, role: FollowerRole): void {
  const { log, highWatermark, logStart, limits, metadata } = core;
  const receivedBytes = log.bytes.below(log.written) - role.bytesAtSessionStart;
  const message: ProgressMessage = {
    type: 'progress',
    leaderEpoch: role.leaderEpoch,
    session: core.session,
    brokerEpoch: core.brokerEpoch,
    placedAt: core.placedAt,
    // With `durability=replicated`, the leader counts written offsets. The follower confirms written offsets only after
    // it has learned this setting and created a marker file in the log's folder. That file shows that records may be
    // acknowledged before they are flushed.
    written: metadata?.durability === 'replicated' ? log.written : log.durable,
    durable: log.durable,
    highWatermark,
    logStartOffset: logStart.written,
    creditBytes: Math.max(0, receivedBytes) + limits.followerWindowBytes,
  };
  if (role.lastProgress !== undefined && !role.isProgressDue && !mustReport(core, role.lastProgress, message)) return;
  role.isProgressDue = false;
  role.lastProgress = message;
  core.send(role.leader, message);
}

function mustReport({ log, limits, metadata }: PartitionCore, last: ProgressMessage, now: ProgressMessage): boolean {
  const counted = metadata?.durability === 'replicated' ? 'written' : 'durable';
  if (now[counted] !== last[counted] || now.logStartOffset !== last.logStartOffset) return true;
  // The follower reports new credit early. Otherwise, the leader would pause although the follower's receive window has
  // free space.
  if (now.creditBytes - last.creditBytes >= limits.followerWindowBytes / 4) return true;
  // If a write or a flush is in progress, the follower waits for its result, and then reports all changes together.
  if (log[counted] < log.logEndOffset) return false;
  return now.written !== last.written || now.durable !== last.durable || now.highWatermark !== last.highWatermark;
}
