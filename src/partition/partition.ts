/**
 * One replica of one partition. `events.ts` describes the contract between the core and the driver.
 */
import { assertUnreachable } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import type { StateMachine } from '../base/state-machine.ts';
import { PartitionCore } from './core.ts';
import type { PartitionEffect, PartitionEvent } from './events.ts';
import { expireFetches, onFetch, completeFetches, onDeleteRecords, onProduce, onRetention } from './client-requests.ts';
import {
  attach,
  becomeFollower,
  updateFollower,
  followerTickDueMs,
  onFollowerTick,
  onLeaderMessage,
} from './follower.ts';
import {
  becomeLeader,
  updateLeader,
  leaderTickDueMs,
  onLeaderTick,
  onMetadataAsLeader,
  onAttach,
  onProgress,
  onPushSent,
} from './leader.ts';
import type { PartitionMessage } from './messages.ts';
import { assertValidSuccessor, findReplica, isOnlyReplica, type PartitionMetadata } from './metadata.ts';
import type { PartitionOptions } from './options.ts';
import { idle } from './roles.ts';
import { PartitionView } from './view.ts';

export class Partition implements StateMachine<PartitionEvent, PartitionEffect> {
  readonly view: PartitionView;
  readonly #core: PartitionCore;

  constructor(options: PartitionOptions) {
    this.#core = new PartitionCore(options);
    this.view = new PartitionView(this.#core);
  }

  step(event: PartitionEvent): readonly PartitionEffect[] {
    const core = this.#core;
    handle(core, event);
    runRole(core);
    return core.takeEffects();
  }
}

function handle(core: PartitionCore, event: PartitionEvent): void {
  const { role, log, failure } = core;
  switch (event.type) {
    case 'tick':
      return onTick(core, event.nowMs);
    case 'metadata':
      return onMetadata(core, event.metadata);
    case 'message':
      return onMessage(core, event.from, event.message);
    case 'link-lost':
      return onLinkLost(core, event.broker);
    case 'produce':
      return onProduce(core, event);
    case 'fetch':
      return onFetch(core, event);
    case 'fetch-cancelled':
      return core.delayedFetches.remove(event.requestId);
    case 'delete-records':
      return onDeleteRecords(core, event);
    case 'retention':
      return onRetention(core, event.before);
    case 'compacted':
      return core.producers.transactions.forgetAborted(event.upTo);
    case 'pushed':
      return role.name === 'leader' ? onPushSent(role, event) : undefined;
    case 'in-sync-proposal-ended':
      return role.name === 'leader' ? role.inSync.onAnswered(event.partitionEpoch, event.outcome) : undefined;
    case 'log-moved':
      return log.onAdvanced(event);
    case 'log-truncated':
      // After a log failure, the driver opens the log again and creates a new core. The old core can therefore ignore
      // this event.
      return failure === 'log-failed' ? undefined : onTruncated(core, event);
    case 'log-start-written':
      return core.logStart.onWritten(event.logStartOffset);
    case 'dropped':
      log.onSegmentsDeleted(event.generation, event.localLogStartOffset);
      return core.producers.transactions.forgetAborted(log.localLogStartOffset);
    case 'log-failed':
      log.onFailed();
      return failure === 'log-failed' ? undefined : core.fail('log-failed');
    case 'damage-found':
      return failure === undefined ? onDamage(core) : undefined;
    case 'read-failed':
      // If no other replica is in sync, this damaged replica continues to lead with its readable records.
      return failure === undefined && hasOtherInSync(core) ? core.fail('damaged') : undefined;
    case 'repaired':
      return onRepaired(core, event);
    case 'damage-diverged':
      return truncateDamage(core, event);
    default:
      return assertUnreachable(event);
  }
}

type EventOf<Type extends PartitionEvent['type']> = Extract<PartitionEvent, { type: Type }>;

function onTruncated(core: PartitionCore, { generation, producers }: EventOf<'log-truncated'>): void {
  const { role, log } = core;
  log.onTruncated(generation);
  core.replaceProducers(producers);
  // The replica may have waited for the end of the truncation to start its new role.
  if (role.name !== 'follower') updateRole(core);
  // After the truncation, the follower compares its log with the leader's log again, because the logs may also differ
  // in an earlier epoch.
  else if (role.phase === 'truncating') attach(core, role);
}

function onDamage(core: PartitionCore): void {
  // Without metadata, the core does not know whether other replicas exist. The core marks the replica as damaged, and
  // reports the damage when it gets the metadata.
  if (core.metadata === undefined) return core.startDamaged();
  // A damaged replica continues to lead if it is the only replica of the partition.
  if (!isOnlyReplica(core.metadata, core.brokerId)) core.fail('damaged');
}

function onRepaired(core: PartitionCore, { epochs, producers }: EventOf<'repaired'>): void {
  if (core.failure !== 'damaged') return;
  core.failure = undefined;
  core.log.epochs.replace(epochs);
  core.replaceProducers(producers);
  core.emit({ type: 'replica-recovered' });
  updateRole(core);
}

/**
 * P9: truncates the log at the first batch that the leader does not have, because this batch was not committed. A
 * healthy follower finds this offset when it attaches to the leader, but a damaged replica does not attach.
 */
function truncateDamage(core: PartitionCore, { from, leaderEpoch }: EventOf<'damage-diverged'>): void {
  const { log, metadata } = core;
  const isCurrent = metadata?.leaderEpoch === leaderEpoch && metadata.leader !== core.brokerId;
  if (core.failure !== 'damaged' || !isCurrent || !log.isOpen) return;
  if (from < core.highWatermark || from < log.localLogStartOffset || from >= log.logEndOffset) return;
  log.truncate(from);
  core.emit({ type: 'truncate', generation: log.generation, end: from });
}

function hasOtherInSync({ metadata, brokerId }: PartitionCore): boolean {
  return metadata !== undefined && metadata.inSync.some((member) => member !== brokerId);
}

function runRole(core: PartitionCore): void {
  const { role } = core;
  if (role.name === 'leader') updateLeader(core, role);
  if (role.name === 'follower') updateFollower(core, role);
  completeFetches(core);
  let dueMs = core.delayedFetches.firstDeadlineMs;
  if (role.name === 'leader') dueMs = Math.min(dueMs, leaderTickDueMs(core, role));
  if (role.name === 'follower') dueMs = Math.min(dueMs, followerTickDueMs(core, role));
  core.scheduleTick(dueMs);
}

function onTick(core: PartitionCore, nowMs: number): void {
  core.onTick(nowMs);
  if (core.role.name === 'leader') onLeaderTick(core, core.role);
  if (core.role.name === 'follower') onFollowerTick(core, core.role);
  expireFetches(core);
}

/**
 * Ignores metadata from before the registration of this broker (P10). With older metadata, a leader that has lost
 * records could assign the same offsets again in the same leader epoch.
 */
function onMetadata(core: PartitionCore, metadata: PartitionMetadata): void {
  if (metadata.revision < core.brokerEpoch) return;
  assertValidSuccessor(core.metadata, metadata);
  core.metadata = metadata;
  core.clearLossOnRejoin(metadata);
  if (core.mustReportRecovered) core.emit({ type: 'replica-recovered' });
  core.mustReportRecovered = false;
  const { role } = core;
  const isSameEpoch = role.name !== 'idle' && role.leaderEpoch === metadata.leaderEpoch;
  const isHere = findReplica(metadata, core.brokerId)?.placedAt === core.placedAt;
  if (isSameEpoch && isHere && metadata.leader !== undefined) {
    if (role.name === 'leader') onMetadataAsLeader(core, role, metadata);
    return;
  }
  updateRole(core);
}

function updateRole(core: PartitionCore): void {
  const { metadata } = core;
  const isHere = metadata !== undefined && findReplica(metadata, core.brokerId)?.placedAt === core.placedAt;
  // A new leader epoch ends the failure `lost-records`. If this replica is elected again, it checks again whether it
  // may lead.
  if (core.failure === 'lost-records' && metadata !== undefined && metadata.leaderEpoch > (core.fencedEpoch ?? -1))
    core.failure = undefined;
  if (core.failure === 'damaged' && metadata !== undefined && isOnlyReplica(metadata, core.brokerId))
    core.failure = undefined;
  if (isHere && core.failure === 'damaged') core.reportFailure(metadata);
  if (!isHere || metadata.leader === undefined || core.failure !== undefined) return becomeIdle(core);
  if (metadata.leader !== core.brokerId) return becomeFollower(core, metadata, metadata.leader);
  // If a truncation is in progress, the replica waits until the truncation ends, and then selects its role again.
  if (core.log.isTruncating || metadata.leaderEpoch <= (core.fencedEpoch ?? -1)) return becomeIdle(core);
  becomeLeader(core, metadata);
}

function becomeIdle(core: PartitionCore): void {
  if (core.role.name === 'idle') return;
  core.changeRole(idle);
  core.emit({ type: 'became-idle' });
}

function onMessage(core: PartitionCore, from: BrokerId, message: PartitionMessage): void {
  const { role } = core;
  switch (message.type) {
    case 'attach':
      if (role.name === 'leader' && message.leaderEpoch <= role.leaderEpoch) return onAttach(core, role, from, message);
      return core.keepEarlyAttach(from, message);
    case 'progress':
      return role.name === 'leader' ? onProgress(core, role, from, message) : undefined;
    case 'push':
    case 'diverged':
    case 'reset':
      return role.name === 'follower' ? onLeaderMessage(core, role, from, message) : undefined;
    default:
      return assertUnreachable(message);
  }
}

function onLinkLost(core: PartitionCore, broker: BrokerId): void {
  const { role } = core;
  core.dropEarlyAttach(broker);
  if (role.name === 'leader') role.followers.get(broker)?.endSession();
  // When the connection ends, the leader ends the replication session. The follower must therefore attach again, even
  // if it is already attaching.
  if (role.name === 'follower' && role.leader === broker && role.phase !== 'truncating') attach(core, role);
}
