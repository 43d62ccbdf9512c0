/**
 * Read-only view of a replica, for the driver, the APIs and the invariants.
 */
import type { EpochEnd, EpochStart } from '../base/epoch-history.ts';
import type { BrokerEpoch, LeaderEpoch, LogIndex, Offset } from '../base/positions.ts';
import type { BrokerId } from '../base/ids.ts';
import type { ReplicationSession } from './messages.ts';
import { findServingLeader, type LeaderProblem, visibleHighWatermark } from './client-requests.ts';
import type { PartitionCore } from './core.ts';
import type { ReplicaFailure } from './events.ts';
import type { PartitionMetadata } from './metadata.ts';
import type { PartitionLimits, ReopenedLog } from './options.ts';
import type { ProducerTable } from './producer-state.ts';
import type { PartitionTransactions } from './transactions.ts';

export class PartitionView {
  readonly #core: PartitionCore;

  constructor(core: PartitionCore) {
    this.#core = core;
  }

  get brokerId(): BrokerId {
    return this.#core.brokerId;
  }

  get brokerEpoch(): BrokerEpoch {
    return this.#core.brokerEpoch;
  }

  get placedAt(): LogIndex {
    return this.#core.placedAt;
  }

  get limits(): PartitionLimits {
    return this.#core.limits;
  }

  get role(): 'idle' | 'follower' | 'leader' {
    return this.#core.role.name;
  }

  /** The leader epoch is undefined when the replica is idle. */
  get leaderEpoch(): LeaderEpoch | undefined {
    return this.#core.role.name === 'idle' ? undefined : this.#core.role.leaderEpoch;
  }

  get metadata(): PartitionMetadata | undefined {
    return this.#core.metadata;
  }

  /** The state that the replica's new core needs if the broker reopens the log without registering again. */
  get reopenState(): ReopenedLog {
    const { fencedEpoch, session, possibleLoss, role } = this.#core;
    // The driver may read this state after the log has failed, but before the core receives `log-failed`.
    return { lastLedEpoch: role.name === 'leader' ? role.leaderEpoch : fencedEpoch, session, possibleLoss };
  }

  get failure(): ReplicaFailure | undefined {
    return this.#core.failure;
  }

  get mayHaveLostRecords(): boolean {
    return this.#core.possibleLoss !== undefined;
  }

  get isEstablished(): boolean {
    return this.#core.role.name === 'leader' && this.#core.role.isEstablished;
  }

  get isRecovering(): boolean {
    return this.#core.role.name === 'leader' && this.#core.role.recovery !== undefined;
  }

  /** True if this replica is a follower and its log matches the log of the leader. */
  get isFollowing(): boolean {
    return this.#core.role.name === 'follower' && this.#core.role.phase === 'following';
  }

  get generation(): number {
    return this.#core.log.generation;
  }

  get isTruncating(): boolean {
    return this.#core.log.isTruncating;
  }

  get localLogStartOffset(): Offset {
    return this.#core.log.localLogStartOffset;
  }

  get logEndOffset(): Offset {
    return this.#core.log.logEndOffset;
  }

  get written(): Offset {
    return this.#core.log.written;
  }

  get durable(): Offset {
    return this.#core.log.durable;
  }

  get epochs(): readonly EpochStart[] {
    return this.#core.log.epochs.starts;
  }

  /**
   * Returns the end offset of a leader epoch. If a consumer has read records of this epoch beyond this offset, the
   * consumer knows that the log was truncated (KIP-320).
   */
  endOfEpoch(epoch: LeaderEpoch): EpochEnd | undefined {
    return this.#core.log.epochs.endOf(epoch, this.#core.log.logEndOffset);
  }

  findLeaderProblem(asked: LeaderEpoch | undefined): LeaderProblem | undefined {
    const served = findServingLeader(this.#core, asked);
    if (!('name' in served)) return served;
    return served.isEstablished ? undefined : { type: 'recovering' };
  }

  get highWatermark(): Offset {
    return this.#core.highWatermark;
  }

  get highWatermarkEpoch(): LeaderEpoch | undefined {
    return this.#core.highWatermarkEpoch;
  }

  /** High watermark that clients may see; undefined while a new leader does not know the high watermark. */
  get visibleHighWatermark(): Offset | undefined {
    return visibleHighWatermark(this.#core);
  }

  get lastStableOffset(): Offset {
    return this.#core.lastStableOffset;
  }

  /** Last stable offset that clients may see; undefined while a new leader does not know the high watermark. */
  get visibleStableOffset(): Offset | undefined {
    return this.visibleHighWatermark === undefined ? undefined : this.lastStableOffset;
  }

  get transactions(): Pick<
    PartitionTransactions,
    | 'findOpen'
    | 'openTransactions'
    | 'abortedBetween'
    | 'abortedBatches'
    | 'abortedFrom'
    | 'missingBelow'
    | 'coordinatorEpochOf'
  > {
    return this.#core.producers.transactions;
  }

  get logStartOffset(): Offset {
    return this.#core.logStart.committed;
  }

  get writtenLogStart(): Offset {
    return this.#core.logStart.written;
  }

  get producerTable(): ProducerTable {
    return this.#core.producers.snapshot();
  }

  producersBelow(start: Offset): ProducerTable {
    return this.#core.producers.snapshotBelow(start);
  }

  /**
   * Committed and proposed in-sync replicas. The high watermark depends on all of them. The list is empty if this
   * replica is not the leader.
   */
  get maximalInSync(): readonly BrokerId[] {
    return this.#core.role.name === 'leader' ? this.#core.role.inSync.maximal : [];
  }

  get delayedProduceCount(): number {
    return this.#core.role.name === 'leader' ? this.#core.role.delayedProduces.count : 0;
  }

  get delayedFetchCount(): number {
    return this.#core.delayedFetches.count;
  }

  isCurrentSession(broker: BrokerId, session: ReplicationSession): boolean {
    const { role } = this.#core;
    if (role.name !== 'leader' || role.leaderEpoch !== session.leaderEpoch) return false;
    return role.followers.get(broker)?.isCurrentSession(session) === true;
  }

  /**
   * Returns the offsets that each follower has confirmed to the leader. The list is empty if this replica is not the
   * leader.
   */
  followers() {
    const { role } = this.#core;
    if (role.name !== 'leader') return [];
    return [...role.followers.values()].map(({ replica, session, confirmed }) => {
      const isAttached = session !== undefined;
      return { brokerId: replica.brokerId, isAttached, written: confirmed?.written, durable: confirmed?.durable };
    });
  }
}
