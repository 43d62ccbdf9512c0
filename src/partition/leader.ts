/**
 * The leader role, from the election until another replica leads.
 *
 * `updateLeader` runs after every event, in a fixed order: advance the log start offset and the high watermark, answer
 * delayed requests, propose changes of the in-sync replicas, push batches.
 */
import { assert } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import { offset, type Offset } from '../base/positions.ts';
import type { PartitionCore } from './core.ts';
import { DelayedProduces, DelayedRequests, TickTimer, type DelayedProduce } from './delayed-requests.ts';
import type { PartitionEvent } from './events.ts';
import { FollowerProgress, type FollowerSession, type SessionId } from './follower-progress.ts';
import { compareWithFollower } from './log-state.ts';
import type { AttachMessage, LeaderPositions, ProgressMessage, ReplicationSession } from './messages.ts';
import { findReplica, isEnoughInSync, type PartitionMetadata } from './metadata.ts';
import { InSyncReplicas, type LeaderRecovery, type LeaderRole } from './roles.ts';

export function becomeLeader(core: PartitionCore, metadata: PartitionMetadata): void {
  const { leaderEpoch } = metadata;
  const { log, limits, possibleLoss } = core;
  if (possibleLoss !== undefined && metadata.recovery === 'recovered') {
    if (mayOtherReplicasHold(core, possibleLoss, metadata)) {
      // This replica was elected cleanly, but it may lack committed records that another replica has. The replica
      // therefore does not lead in this epoch.
      core.fencedEpoch = leaderEpoch;
      core.fail('lost-records');
      return;
    }
    // P12: no other replica has the missing records, so the leader reports them as possibly lost.
    if (possibleLoss.upTo > log.logEndOffset)
      core.emit({ type: 'possible-loss', leaderEpoch, from: log.logEndOffset, to: possibleLoss.upTo });
    core.possibleLoss = undefined;
  }
  const { latest } = log.epochs;
  assert(
    (latest ?? -1) < leaderEpoch,
    'P10: a new leader must have a higher leader epoch than all records in its log',
    () => ({ latest, leaderEpoch }),
  );
  const role: LeaderRole = {
    name: 'leader',
    leaderEpoch,
    epochStartOffset: log.logEndOffset,
    logStartAtElection: core.logStart.written,
    isEstablished: false,
    recovery: metadata.recovery === 'recovering' ? beginRecovery(core) : undefined,
    followers: new Map(),
    inSync: new InSyncReplicas(metadata),
    delayedProduces: new DelayedProduces(limits.producesWaitingMax),
    delayedDeletes: new DelayedRequests(limits.deletesWaitingMax),
  };
  core.changeRole(role);
  // Transaction verifications from an earlier leadership of this replica are no longer valid. Other leaders may have
  // written markers in the meantime.
  core.verifications.restart();
  trackReplicas(core, role, metadata);
  core.emit({ type: 'became-leader', leaderEpoch, logEndOffset: log.logEndOffset });
  for (const [from, message] of core.takeEarlyAttaches()) onAttach(core, role, from, message);
}

/**
 * Returns true if another replica may have the records that this log has lost. If the only possible loss is the end of
 * an interrupted write, the function considers only electable replicas. Without this exception, an interrupted write
 * could leave the partition without a leader forever.
 */
function mayOtherReplicasHold(
  { brokerId }: PartitionCore,
  { isUnlikely }: { readonly isUnlikely: boolean },
  { replicas, electable }: PartitionMetadata,
): boolean {
  return isUnlikely ? electable.some((candidate) => candidate !== brokerId) : replicas.length > 1;
}

export function onMetadataAsLeader(core: PartitionCore, role: LeaderRole, metadata: PartitionMetadata): void {
  const { maximal } = role.inSync;
  role.inSync.onMetadata(metadata);
  for (const member of maximal) if (!role.inSync.isMember(member)) role.followers.get(member)?.onRemovedFromInSync();
  trackReplicas(core, role, metadata);
  if (role.recovery === undefined || metadata.recovery === 'recovering') return;
  role.recovery = undefined;
  core.possibleLoss = undefined;
}

export function updateLeader(core: PartitionCore, role: LeaderRole): void {
  for (const progress of role.followers.values()) updateFollowerState(core, progress);
  if (role.recovery !== undefined) {
    recover(core, role, role.recovery);
    return;
  }
  proposeLogStart(core, role);
  commitLogStart(core, role);
  advanceHighWatermark(core, role);
  if (role.isEstablished) completeRequests(core, role);
  updateInSync(core, role);
  for (const progress of role.followers.values()) pushTo(core, role, progress);
}

export function onLeaderTick(core: PartitionCore, role: LeaderRole): void {
  const { nowMs, limits } = core;
  const { retryTimer } = role.inSync;
  retryTimer.onTick(nowMs);
  if (retryTimer.hasExpired(nowMs, limits.inSyncRetryMs)) retryTimer.stop();
  role.recovery?.timer.onTick(nowMs);
  for (const progress of role.followers.values()) {
    progress.lagTimer.onTick(nowMs);
    progress.unreachableTimer.onTick(nowMs);
    progress.replyTimer.onTick(nowMs);
    if (progress.replyTimer.hasExpired(nowMs, limits.progressTimeoutMs)) resendPositions(core, role, progress);
  }
  role.delayedProduces.expire(nowMs, ({ requestId }) =>
    core.emit({ type: 'produce-outcome-unknown', requestId, why: 'timed-out' }),
  );
  role.delayedDeletes.expire(nowMs, ({ requestId }) =>
    core.emit({ type: 'delete-outcome-unknown', requestId, why: 'timed-out' }),
  );
}

export function leaderTickDueMs(core: PartitionCore, role: LeaderRole): number {
  const { nowMs, limits } = core;
  const { delayedProduces, delayedDeletes, inSync, recovery } = role;
  let dueMs = Math.min(
    delayedProduces.firstDeadlineMs,
    delayedDeletes.firstDeadlineMs,
    inSync.retryTimer.dueMs(nowMs, limits.inSyncRetryMs),
  );
  if (recovery !== undefined) dueMs = Math.min(dueMs, recovery.timer.dueMs(nowMs, limits.recoveryWaitMs));
  for (const { replica, lagTimer, unreachableTimer, replyTimer } of role.followers.values()) {
    dueMs = Math.min(dueMs, replyTimer.dueMs(nowMs, limits.progressTimeoutMs));
    // The leader sets no deadline for a follower that is already out of sync.
    if (!inSync.isMember(replica.brokerId)) continue;
    // An expired timer needs no further tick: the leader has already proposed new in-sync replicas and is waiting for
    // the controller.
    if (!lagTimer.hasExpired(nowMs, limits.replicaLagMsMax))
      dueMs = Math.min(dueMs, lagTimer.dueMs(nowMs, limits.replicaLagMsMax));
    if (!unreachableTimer.hasExpired(nowMs, limits.unreachableMsMax))
      dueMs = Math.min(dueMs, unreachableTimer.dueMs(nowMs, limits.unreachableMsMax));
  }
  return dueMs;
}

function trackReplicas(core: PartitionCore, role: LeaderRole, { replicas }: PartitionMetadata): void {
  for (const replica of replicas) {
    if (replica.brokerId === core.brokerId) continue;
    const known = role.followers.get(replica.brokerId);
    if (known !== undefined) known.onReplica(replica);
    else role.followers.set(replica.brokerId, new FollowerProgress(replica));
  }
  for (const brokerId of role.followers.keys())
    if (!replicas.some((replica) => replica.brokerId === brokerId)) role.followers.delete(brokerId);
}

/** Stops the reply timer when the follower has confirmed all records, the high watermark and the log start offset. */
function updateFollowerState(
  { metadata, log, highWatermark, logStart }: PartitionCore,
  progress: FollowerProgress,
): void {
  assert(metadata !== undefined, 'a leader must have metadata');
  const confirmedOffset = progress.offsetFor(metadata.durability);
  progress.updateLag(confirmedOffset, log.logEndOffset);
  const { session, confirmed } = progress;
  const isFullyInformed =
    confirmedOffset === log.logEndOffset &&
    session?.knownHighWatermark === highWatermark &&
    confirmed?.logStartOffset === logStart.proposed;
  if (session === undefined || isFullyInformed) progress.replyTimer.stop();
}

/**
 * A follower may have a higher log start offset than this leader, because an earlier leader proposed that offset. A
 * follower cannot lower its stored log start offset, so this leader proposes the higher offset too.
 */
function proposeLogStart(core: PartitionCore, role: LeaderRole): void {
  for (const { confirmed } of role.isEstablished ? role.followers.values() : [])
    if (confirmed !== undefined && confirmed.logStartOffset <= core.highWatermark)
      core.logStart.propose(confirmed.logStartOffset);
  const start = core.logStart.nextToWrite();
  if (start !== undefined) core.emit({ type: 'write-log-start', logStartOffset: start });
}

/** P15: the log start offset is committed when all in-sync replicas have stored it. */
function commitLogStart(core: PartitionCore, role: LeaderRole): void {
  const start = lowestInSyncOffset(core, role, core.logStart.written, ({ confirmed }) => confirmed?.logStartOffset);
  if (start !== undefined && core.logStart.commit(start)) core.emit({ type: 'delete-below', logStartOffset: start });
}

/**
 * Advances the high watermark to the lowest confirmed offset among the current and proposed in-sync replicas (P5). At
 * least `min.insync.replicas` replicas must be in sync (P7). The high watermark does not advance until all in-sync
 * replicas have every record of earlier leaders (P2).
 */
function advanceHighWatermark(core: PartitionCore, role: LeaderRole): void {
  const { metadata, log } = core;
  assert(metadata !== undefined, 'a leader must have metadata');
  const own = metadata.durability === 'flushed' ? log.durable : log.written;
  const committed = lowestInSyncOffset(core, role, own, (progress) => progress.offsetFor(metadata.durability));
  if (committed === undefined || committed < role.epochStartOffset) return;
  // Even if the high watermark does not change, this call updates the leader epoch that is stored with the high
  // watermark.
  if (committed >= core.highWatermark) core.advanceHighWatermark(committed, role.leaderEpoch);
  if (role.isEstablished) return;
  // The new leader does not wait for the log start offsets of the followers. Every in-sync replica has already stored
  // the committed log start offset.
  role.isEstablished = true;
  assert(
    core.highWatermark >= role.epochStartOffset,
    'P2: a leader must commit all records of earlier leaders before it exposes its high watermark to clients',
  );
  core.emit({ type: 'leadership-established', leaderEpoch: role.leaderEpoch, highWatermark: core.highWatermark });
}

/**
 * Returns the lowest confirmed offset among the current and proposed in-sync replicas. Returns undefined while fewer
 * than `min.insync.replicas` replicas are in sync (P7), or while an in-sync replica has confirmed no offset.
 */
function lowestInSyncOffset(
  core: PartitionCore,
  role: LeaderRole,
  own: Offset,
  positionOf: (progress: FollowerProgress) => Offset | undefined,
): Offset | undefined {
  const { metadata } = core;
  if (metadata === undefined || !isEnoughInSync(metadata)) return undefined;
  let lowest: number = own;
  for (const member of role.inSync.maximal) {
    if (member === core.brokerId) continue;
    const progress = role.followers.get(member);
    const position = progress === undefined ? undefined : positionOf(progress);
    if (position === undefined) return undefined;
    lowest = Math.min(lowest, position);
  }
  return offset(lowest);
}

/** P2, P10: a new leader acknowledges requests only after all records of earlier leaders are committed. */
function completeRequests(core: PartitionCore, role: LeaderRole): void {
  const done = ({ requestId, baseOffset }: DelayedProduce): void =>
    core.emit({ type: 'produce-done', requestId, baseOffset });
  role.delayedProduces.complete('all', core.highWatermark, done);
  role.delayedProduces.complete('leader', core.log.written, done);
  role.delayedDeletes.complete(({ requestId, before }) => {
    if (before > core.logStart.committed) return false;
    core.emit({ type: 'records-deleted', requestId, logStartOffset: core.logStart.committed });
    return true;
  });
}

// The leader pushes batches while it is still writing them to its own log. Each follower's flow control credit limits
// the bytes. For each follower, the driver reads the batches for one push, sends them, and continues without waiting
// for the reply.

/**
 * P10, P20: the leader ignores messages from another epoch, from another placement, and from brokers without a replica.
 */
export function onAttach(core: PartitionCore, role: LeaderRole, from: BrokerId, message: AttachMessage): void {
  const progress = role.followers.get(from);
  const { leaderEpoch, recovery } = role;
  if (message.leaderEpoch !== leaderEpoch || progress === undefined) return;
  if (progress.isStale(message)) {
    core.reportIgnored(from, message, progress.replica.placedAt);
    return;
  }
  if (recovery !== undefined) {
    recovery.attached.add(from);
    if (message.logEndOffset > recovery.highestLogEnd) recovery.highestLogEnd = message.logEndOffset;
    return;
  }
  const comparison = compareWithFollower(core.log, message);
  if (comparison.type === 'fits') {
    progress.attach(message);
    return;
  }
  progress.endSession();
  if (comparison.type === 'reset') sendReset(core, role, from, message);
  else core.send(from, { ...comparison, ...sessionFields(role, message) });
}

export function onProgress(core: PartitionCore, role: LeaderRole, from: BrokerId, message: ProgressMessage): void {
  const progress = role.followers.get(from);
  if (message.leaderEpoch !== role.leaderEpoch || progress === undefined) return;
  if (!progress.isCurrentSession(message)) {
    core.reportIgnored(from, message, progress.replica.placedAt);
    return;
  }
  const { written, durable } = message;
  const { logEndOffset } = core.log;
  if (written > logEndOffset || durable > written) {
    const problem =
      written > logEndOffset
        ? { field: 'written', value: written, why: `P10: the log of the leader ends at ${logEndOffset}` }
        : { field: 'durable', value: durable, why: `P10: the follower has written up to ${written}` };
    core.emit({ type: 'message-rejected', from, message: 'progress', ...problem });
    // The leader does not tell the follower that the session has ended. The follower attaches again only after it has
    // left the in-sync replicas.
    progress.endSession();
    return;
  }
  progress.confirm(message);
  progress.replyTimer.start();
}

export function onPushSent(role: LeaderRole, event: Extract<PartitionEvent, { type: 'pushed' }>): void {
  const session = role.followers.get(event.to)?.session;
  // The event belongs to an earlier replication session. The current session may have another push in progress.
  if (session === undefined || session.pushId !== event.pushId) return;
  assert(
    event.next >= session.sentOffset,
    'a push must not repeat batches that an earlier push of the session has sent',
    () => ({ ...event }),
  );
  session.pushId = undefined;
  session.isUnreadable = event.next === session.sentOffset;
  session.sentOffset = event.next;
  session.sentBytes += event.bytes;
}

/**
 * Sends the next batches to the follower. If no batch can be sent, the function sends only the high watermark and the
 * log start offset.
 */
function pushTo(core: PartitionCore, role: LeaderRole, progress: FollowerProgress): void {
  const { session, replica } = progress;
  if (session === undefined || session.pushId !== undefined) return;
  const { log, limits } = core;
  const roomBytes = session.isUnreadable ? 0 : session.grantedBytes - session.sentBytes;
  const needsReset = session.sentOffset < log.localLogStartOffset;
  if (needsReset || session.sentOffset >= log.logEndOffset || roomBytes <= 0) {
    if (arePositionsDue(core, session.lastSentPositions, needsReset)) pushPositions(core, role, progress, session);
    return;
  }
  const isTail = role.inSync.isMember(replica.brokerId);
  core.lastPushId += 1;
  session.pushId = core.lastPushId;
  session.lastSentPositions = leaderPositions(core);
  progress.replyTimer.start();
  core.emit({
    type: 'push',
    to: replica.brokerId,
    pushId: session.pushId,
    ...sessionFields(role, session),
    from: session.sentOffset,
    bytesMax: Math.min(roomBytes, limits.pushBytesMax),
    lane: isTail ? 'tail' : 'catch-up',
    ...session.lastSentPositions,
  });
}

/**
 * Sends the high watermark and the log start offset again if the follower has not confirmed them, because a message may
 * have been lost.
 */
function resendPositions(core: PartitionCore, role: LeaderRole, progress: FollowerProgress): void {
  const { session } = progress;
  if (session === undefined) return;
  session.isUnreadable = false;
  if (session.pushId !== undefined) progress.replyTimer.start();
  else pushPositions(core, role, progress, session);
}

function pushPositions(
  core: PartitionCore,
  role: LeaderRole,
  progress: FollowerProgress,
  session: FollowerSession,
): void {
  session.lastSentPositions = leaderPositions(core);
  progress.replyTimer.start();
  const to = progress.replica.brokerId;
  const { sentOffset } = session;
  if (sentOffset < core.log.localLogStartOffset) {
    sendReset(core, role, to, session);
    return;
  }
  const range = { from: sentOffset, nextOffset: sentOffset, batches: [] };
  core.send(to, { type: 'push', ...sessionFields(role, session), ...range, ...session.lastSentPositions });
}

/**
 * Tells the follower to remove all its records, because the leader's log no longer has the records that the follower
 * needs.
 */
function sendReset(core: PartitionCore, role: LeaderRole, to: BrokerId, session: SessionId): void {
  const logStartOffset = core.log.localLogStartOffset;
  const producers = core.producers.snapshotBelow(logStartOffset);
  core.send(to, { type: 'reset', ...sessionFields(role, session), logStartOffset, producers });
}

function sessionFields({ leaderEpoch }: LeaderRole, { brokerEpoch, placedAt, session }: SessionId): ReplicationSession {
  return { leaderEpoch, brokerEpoch, placedAt, session };
}

function leaderPositions({ highWatermark, logStart }: PartitionCore): LeaderPositions {
  return { highWatermark, proposedLogStart: logStart.proposed, logStartOffset: logStart.committed };
}

/**
 * Returns true if the leader must send its high watermark and its log start offset now. If the log contains uncommitted
 * records, the leader does not send the high watermark yet, because a newer value will follow soon. If these records
 * take long to commit, the leader sends the high watermark when the reply timer expires (P19).
 */
function arePositionsDue(
  { highWatermark, logStart, log }: PartitionCore,
  lastSent: LeaderPositions | undefined,
  needsReset: boolean,
): boolean {
  if (lastSent?.proposedLogStart !== logStart.proposed || lastSent.logStartOffset !== logStart.committed) return true;
  return lastSent.highWatermark !== highWatermark && (needsReset || highWatermark >= log.logEndOffset);
}

// A replica leaves the in-sync replicas when it has lagged for too long, or when it is unreachable. A replica joins the
// in-sync replicas when it has all records that may have been acknowledged (P8).

function updateInSync(core: PartitionCore, role: LeaderRole): void {
  const { metadata } = core;
  assert(metadata !== undefined, 'a leader must have metadata');
  if (!role.inSync.canPropose) return;
  const { committed } = role.inSync;
  const wanted = metadata.replicas.filter(({ brokerId }) => shouldBeInSync(core, role, brokerId));
  const isSame = wanted.length === committed.length && wanted.every(({ brokerId }) => committed.includes(brokerId));
  // The controller may have accepted an earlier proposal although no answer arrived. The proposed replicas therefore
  // count for the high watermark until the partition epoch changes. To get a new partition epoch, the leader sends
  // another proposal, even with the same replicas.
  if (isSame && !role.inSync.hasUncertainMembers) return;
  const members = wanted.map(({ brokerId }) => brokerId);
  proposeInSync(core, role, metadata, members);
}

function proposeInSync(
  core: PartitionCore,
  role: LeaderRole,
  metadata: PartitionMetadata,
  members: readonly BrokerId[],
): void {
  assert(members.includes(core.brokerId), 'P6: a leader must stay in the in-sync set', () => ({ members }));
  role.inSync.propose(members);
  const { leaderEpoch } = role;
  const { partitionEpoch } = metadata;
  const registered = members.map((brokerId) => {
    const replica = findReplica(metadata, brokerId);
    assert(replica !== undefined, 'in-sync replicas must be replicas of the partition', () => ({ brokerId }));
    const { placedAt } = replica;
    return { brokerId, brokerEpoch: brokerId === core.brokerId ? core.brokerEpoch : replica.brokerEpoch, placedAt };
  });
  const proposal = { leaderEpoch, partitionEpoch, members: registered, recovery: 'recovered' } as const;
  core.emit({ type: 'propose-in-sync', proposal });
}

function shouldBeInSync(core: PartitionCore, role: LeaderRole, brokerId: BrokerId): boolean {
  if (brokerId === core.brokerId) return true;
  const progress = role.followers.get(brokerId);
  if (progress === undefined || isOutOfSync(core, progress)) return false;
  return role.inSync.committed.includes(brokerId) || canJoinInSync(core, role, progress);
}

function isOutOfSync({ nowMs, limits }: PartitionCore, { lagTimer, unreachableTimer }: FollowerProgress): boolean {
  return (
    lagTimer.hasExpired(nowMs, limits.replicaLagMsMax) ||
    (lagTimer.isRunning && unreachableTimer.hasExpired(nowMs, limits.unreachableMsMax))
  );
}

/**
 * Returns true if the follower can join the in-sync replicas. P8: a new in-sync replica has all records below the high
 * watermark. It also has all records of earlier leader epochs, because the high watermark of a new leader can be too
 * low. P11, P20: the new in-sync replica has confirmed these records in its current placement and registration.
 */
function canJoinInSync(core: PartitionCore, role: LeaderRole, progress: FollowerProgress): boolean {
  const { metadata, highWatermark, logStart } = core;
  assert(metadata !== undefined, 'a leader must have metadata');
  const { replica, confirmed } = progress;
  const position = progress.offsetFor(metadata.durability);
  if (confirmed === undefined || position === undefined || !replica.isActive) return false;
  if (position < highWatermark || position < role.epochStartOffset) return false;
  // On a new leader, `logStart.committed` can be too low, because an earlier leader may have committed a higher log
  // start offset. The function therefore also checks `logStartAtElection`.
  return confirmed.logStartOffset >= logStart.committed && confirmed.logStartOffset >= role.logStartAtElection;
}

// Recovery after an unclean election (P12).
//
// The leader serves no request until the metadata shows that the recovery has ended. The leader reports a range of
// offsets as possibly lost: from `firstUncertainOffset` to the highest log end offset of the other replicas. The leader
// copies no records from other replicas: its own log is authoritative after the unclean election.

function beginRecovery({ log, possibleLoss }: PartitionCore): LeaderRecovery {
  const timer = new TickTimer();
  timer.start();
  const highestLogEnd = offset(Math.max(log.logEndOffset, possibleLoss?.upTo ?? 0));
  return { timer, attached: new Set(), highestLogEnd, isReported: false };
}

function recover(core: PartitionCore, role: LeaderRole, recovery: LeaderRecovery): void {
  const { metadata, nowMs, limits } = core;
  assert(metadata !== undefined, 'a leader must have metadata');
  const active = [...role.followers.values()].filter(({ replica }) => replica.isActive);
  const haveAllAttached = active.every(({ replica }) => recovery.attached.has(replica.brokerId));
  if (!haveAllAttached && !recovery.timer.hasExpired(nowMs, limits.recoveryWaitMs)) return;
  recovery.timer.stop();
  if (!recovery.isReported) {
    recovery.isReported = true;
    const from = firstUncertainOffset(core, metadata);
    assert(recovery.highestLogEnd >= from, 'P12: records below the high watermark must not be lost', { from });
    core.emit({ type: 'possible-loss', leaderEpoch: role.leaderEpoch, from, to: recovery.highestLogEnd });
    core.lowerHighWatermark(offset(Math.max(from, core.logStart.committed)));
  }
  if (role.inSync.canPropose) proposeInSync(core, role, metadata, metadata.inSync);
}

/**
 * Returns the first offset at which committed records may be lost. If this replica missed an earlier unclean election,
 * its whole log may differ from the log of the leader from that election. In that case, the function returns the start
 * of the log.
 */
function firstUncertainOffset(core: PartitionCore, { previousUncleanEpoch }: PartitionMetadata): Offset {
  const isOutdated = previousUncleanEpoch !== undefined && previousUncleanEpoch > (core.highWatermarkEpoch ?? -1);
  return isOutdated ? core.log.localLogStartOffset : core.highWatermark;
}
