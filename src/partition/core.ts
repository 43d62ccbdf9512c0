/**
 * The state that all roles of a replica share, and the effects of the current step. Only the code in this file assigns
 * a new role to a replica.
 */
import { assert, type Facts } from '../base/assert.ts';
import type { BrokerId, DirectoryId, ProducerId } from '../base/ids.ts';
import { offset, type BrokerEpoch, type LeaderEpoch, type LogIndex, type Offset } from '../base/positions.ts';
import { TransactionVerifications } from '../base/transactions.ts';
import { DelayedRequests, type DelayedRequest } from './delayed-requests.ts';
import type { FetchEvent, NotLeader, PartitionEffect, ReplicaFailure, UnknownReason } from './events.ts';
import { ReplicaLog } from './log-state.ts';
import type { AttachMessage, PartitionMessage } from './messages.ts';
import type { PartitionMetadata } from './metadata.ts';
import {
  assertOptions,
  type OpenedLog,
  type PartitionLimits,
  type PartitionOptions,
  type PossibleLoss,
} from './options.ts';
import { ProducerSequences, type ProducerTable } from './producer-state.ts';
import { idle, type PartitionRole } from './roles.ts';

export interface DelayedFetch extends DelayedRequest {
  readonly event: FetchEvent;
  /**
   * The fetch waits until the log has this number of committed bytes (`log.bytes`). The number is a sum: the bytes
   * below the fetch offset, plus the minimum response size that the client requested.
   */
  readonly bytesMin: number;
}

/**
 * Maximum number of attach messages that this replica keeps until it learns their leader epoch. If a message is dropped
 * because of this limit, the follower attaches again later.
 */
const earlyAttachesMax = 16;

export class PartitionCore {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly directory: DirectoryId;
  readonly placedAt: LogIndex;
  readonly limits: PartitionLimits;
  readonly log: ReplicaLog;
  readonly logStart: LogStart;
  readonly delayedFetches: DelayedRequests<DelayedFetch>;
  readonly verifications = new TransactionVerifications<ProducerId>();
  producers: ProducerSequences;
  nowMs: number;
  metadata: PartitionMetadata | undefined;
  role: PartitionRole = idle;
  /**
   * Id of the latest replication session. The ids start again at 0 only after a new placement or a new broker
   * registration.
   */
  session: number;
  /** Id of the latest push. The ids start again at 0 only after the broker has registered again. */
  lastPushId = 0;
  /**
   * The current failure; undefined while the replica is healthy. A repair, a reopened log or a new election ends the
   * failure.
   */
  failure: ReplicaFailure | undefined;
  /** This replica must not lead again in this epoch, because its log may lack records that it wrote in the epoch. */
  fencedEpoch: LeaderEpoch | undefined;
  possibleLoss: PossibleLoss | undefined;
  /** Attach messages for an epoch that this replica does not know yet. */
  readonly #earlyAttaches = new Map<BrokerId, AttachMessage>();
  /**
   * True if the driver has reopened the log after a failure, and the core has not reported the recovery to the
   * controller yet.
   */
  mustReportRecovered: boolean;
  #highWatermark: Offset;
  #highWatermarkEpoch: LeaderEpoch | undefined;
  #effects: PartitionEffect[] = [];
  #wakeMs = Infinity;

  constructor(options: PartitionOptions) {
    assertOptions(options);
    const { limits, log } = options;
    this.brokerId = options.brokerId;
    this.brokerEpoch = options.brokerEpoch;
    this.directory = log.directory;
    this.placedAt = log.placedAt;
    this.limits = limits;
    this.nowMs = options.nowMs;
    this.fencedEpoch = options.reopened?.lastLedEpoch;
    this.session = options.reopened?.session ?? 0;
    this.log = new ReplicaLog(log);
    this.logStart = new LogStart(log);
    this.delayedFetches = new DelayedRequests(limits.fetchesWaitingMax);
    this.producers = new ProducerSequences(limits, log.producers);
    // Retention deletes only committed records, so the high watermark is at least the log start offset.
    const known = offset(Math.max(log.highWatermark, log.logStartOffset, log.localLogStartOffset));
    this.#highWatermark = known < log.logEndOffset ? known : log.logEndOffset;
    this.#highWatermarkEpoch = this.log.epochs.epochBefore(this.#highWatermark);
    const isLikely = known > log.logEndOffset || log.mayHaveLostRecords;
    this.possibleLoss = options.reopened?.possibleLoss;
    if (isLikely || log.hadTornEnd) this.possibleLoss = { upTo: known, isUnlikely: !isLikely, leftInSync: false };
    this.mustReportRecovered = options.reopened !== undefined;
    if (log.isDamaged) this.startDamaged();
  }

  /**
   * Marks the replica as damaged, and starts the repair. `reportFailure` reports the damage after the core has received
   * metadata.
   */
  startDamaged(): void {
    this.failure = 'damaged';
    this.emit({ type: 'repair' });
  }

  get highWatermark(): Offset {
    return this.#highWatermark;
  }

  /**
   * Latest leader epoch in which the high watermark was valid. Only an unclean election after this epoch can invalidate
   * the high watermark.
   */
  get highWatermarkEpoch(): LeaderEpoch | undefined {
    return this.#highWatermarkEpoch;
  }

  advanceHighWatermark(candidate: Offset, epoch: LeaderEpoch): void {
    const { highWatermark } = this;
    const { written, bytes } = this.log;
    const facts = (): Facts => ({ candidate, highWatermark, written });
    assert(candidate >= highWatermark, 'P2: the high watermark must not decrease', facts);
    assert(candidate <= written, 'P2: the high watermark must not be beyond the written offset', facts);
    this.#highWatermark = candidate;
    this.#highWatermarkEpoch = epoch;
    bytes.forgetBelow(candidate);
    this.producers.transactions.onHighWatermark(candidate);
  }

  /**
   * The last stable offset is never below the log start offset, even if a deleted transaction seems to be open. A
   * transaction seems to be open if its records are already deleted and an unclean election then removes its marker.
   */
  get lastStableOffset(): Offset {
    const stable = this.producers.transactions.lastStableOffset(this.#highWatermark);
    return stable < this.logStart.committed ? this.logStart.committed : stable;
  }

  /** Lowers the high watermark after an unclean election. The possible loss of records is reported (P12). */
  lowerHighWatermark(cut: Offset): void {
    if (cut < this.#highWatermark) this.#highWatermark = cut;
  }

  /** Sets the high watermark to the start of a log that was reset. All records below `start` are committed. */
  resetHighWatermark(start: Offset): void {
    assert(start >= this.#highWatermark, 'P9: a reset must not lower the high watermark', () => ({ start }));
    this.#highWatermark = start;
  }

  /**
   * P11: after a possible loss, another leader must add this replica to the in-sync replicas again. Only then is the
   * replica known to have all committed records. It is not enough that the replica is still in the in-sync list,
   * because the controller may not know about the loss yet.
   */
  clearLossOnRejoin({ inSync, leader }: PartitionMetadata): void {
    if (this.possibleLoss === undefined || leader === this.brokerId) return;
    if (!inSync.includes(this.brokerId)) this.possibleLoss = { ...this.possibleLoss, leftInSync: true };
    else if (this.possibleLoss.leftInSync && leader !== undefined) this.possibleLoss = undefined;
  }

  replaceProducers(table: ProducerTable): void {
    this.producers = new ProducerSequences(this.limits, table);
  }

  get leaderEpoch(): LeaderEpoch | undefined {
    return this.metadata?.leaderEpoch;
  }

  notLeader(): NotLeader {
    return { type: 'not-leader', leader: this.metadata?.leader, leaderEpoch: this.leaderEpoch };
  }

  /**
   * Keeps an attach message that arrives before the metadata of its leader epoch. Otherwise, the new leader would have
   * to wait until the follower attaches again after a timeout.
   */
  keepEarlyAttach(from: BrokerId, message: AttachMessage): void {
    if (message.leaderEpoch <= (this.leaderEpoch ?? -1)) return;
    const isKnown = this.#earlyAttaches.has(from);
    if (isKnown || this.#earlyAttaches.size < earlyAttachesMax) this.#earlyAttaches.set(from, message);
  }

  dropEarlyAttach(from: BrokerId): void {
    this.#earlyAttaches.delete(from);
  }

  takeEarlyAttaches(): readonly (readonly [from: BrokerId, message: AttachMessage])[] {
    const attaches = [...this.#earlyAttaches];
    this.#earlyAttaches.clear();
    return attaches;
  }

  emit(effect: PartitionEffect): void {
    this.#effects.push(effect);
  }

  send(to: BrokerId, message: PartitionMessage): void {
    assert(to !== this.brokerId, 'a replica must not send messages to itself');
    this.#effects.push({ type: 'send', to, message });
  }

  /**
   * Reports an ignored message only if it belongs to another placement (assignment of the replica to a broker). Within
   * one placement, lost and late messages are normal, and the core does not report them.
   */
  reportIgnored(from: BrokerId, { type: message, placedAt }: PartitionMessage, expected: LogIndex): void {
    if (placedAt !== expected) this.emit({ type: 'placement-rejected', from, message, placedAt, expected });
  }

  takeEffects(): readonly PartitionEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** Replaces the role of the replica, and answers all delayed requests of the old role. */
  changeRole(role: PartitionRole, why: UnknownReason = 'leadership-lost'): void {
    const before = this.role;
    if (before.name === 'leader') {
      before.delayedProduces.completeAll(({ requestId }) =>
        this.emit({ type: 'produce-outcome-unknown', requestId, why }),
      );
      before.delayedDeletes.complete(({ requestId }) => {
        this.emit({ type: 'delete-outcome-unknown', requestId, why });
        return true;
      });
    }
    this.role = role;
    const problem = this.notLeader();
    this.delayedFetches.complete(({ requestId }) => {
      this.emit({ type: 'fetch-refused', requestId, problem });
      return true;
    });
  }

  fail(reason: ReplicaFailure): void {
    assert(this.failure !== 'log-failed', 'after a log failure, a replica must not report another failure', () => ({
      reason,
    }));
    if (this.role.name === 'leader') this.fencedEpoch = this.role.leaderEpoch;
    this.failure = reason;
    this.changeRole(idle, reason === 'log-failed' ? 'log-failed' : 'leadership-lost');
    this.emit({ type: 'report-replica-failure', reason });
    if (reason === 'damaged') this.emit({ type: 'repair' });
    this.emit({ type: 'became-idle' });
  }

  /**
   * Reports the failure of this replica to the controller if the metadata still lists the replica as in sync. An
   * earlier report may have had no effect, because the controller ignores reports of earlier leader epochs.
   */
  reportFailure({ inSync, leader }: PartitionMetadata): void {
    const isCountedOn = leader !== undefined && inSync.includes(this.brokerId);
    if (isCountedOn && this.failure !== undefined) this.emit({ type: 'report-replica-failure', reason: this.failure });
  }

  scheduleTick(dueMs: number): void {
    if (dueMs >= this.#wakeMs) return;
    this.#wakeMs = dueMs;
    this.emit({ type: 'wake', atMs: dueMs });
  }

  onTick(nowMs: number): void {
    assert(nowMs >= this.nowMs, 'the time must not decrease', () => ({ nowMs, last: this.nowMs }));
    this.nowMs = nowMs;
    this.#wakeMs = Infinity;
  }
}

/**
 * The log start offset never decreases, even after a change of the leader (P15). The leader proposes a log start
 * offset, and every in-sync replica stores it durably. Then the leader commits the log start offset: consumers see it
 * in responses, and brokers may delete the segments below it.
 */
class LogStart {
  written: Offset;
  proposed: Offset;
  committed: Offset;
  #writing: Offset | undefined;

  constructor({ logStartOffset, localLogStartOffset }: OpenedLog) {
    this.written = logStartOffset;
    this.proposed = logStartOffset;
    // A broker deletes segments only below the committed log start offset, so `localLogStartOffset` counts as
    // committed. However, `committed` must not exceed the stored `logStartOffset`.
    this.committed = localLogStartOffset < logStartOffset ? localLogStartOffset : logStartOffset;
  }

  propose(start: Offset): void {
    if (start > this.proposed) this.proposed = start;
  }

  nextToWrite(): Offset | undefined {
    if (this.#writing !== undefined || this.proposed === this.written) return undefined;
    this.#writing = this.proposed;
    return this.#writing;
  }

  onWritten(start: Offset): void {
    // The log was reset during this write, so the written log start offset is no longer valid.
    if (start !== this.#writing) return;
    const { written } = this;
    assert(start > written, 'P15: the log start offset must not decrease', () => ({ start, written }));
    this.#writing = undefined;
    this.written = start;
  }

  commit(start: Offset): boolean {
    const { written, committed } = this;
    if (start <= committed) return false;
    assert(start <= written, 'P15: a log start offset must be stored before it is committed', () => ({
      start,
      written,
    }));
    this.committed = start;
    return true;
  }

  /** The caller has checked that the log start offset decreases only after an unclean election. */
  reset(start: Offset): void {
    this.written = start;
    this.proposed = start;
    this.committed = start;
    this.#writing = undefined;
  }
}
