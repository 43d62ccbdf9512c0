/**
 * The state of a replica in each role (idle, follower, leader), and the leader's list of in-sync replicas.
 */
import { assert } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import type { LeaderEpoch, Offset, PartitionEpoch } from '../base/positions.ts';
import { TickTimer, type DelayedProduces, type DelayedRequest, type DelayedRequests } from './delayed-requests.ts';
import type { ProposalOutcome } from './events.ts';
import type { FollowerProgress } from './follower-progress.ts';
import type { ProgressMessage } from './messages.ts';
import type { PartitionMetadata } from './metadata.ts';

/**
 * An idle replica neither leads nor follows. A replica is idle if it has failed, or if the partition has no leader. It
 * is also idle if this broker has no current metadata or is not assigned to the partition.
 */
interface IdleRole {
  readonly name: 'idle';
}

export interface FollowerRole {
  readonly name: 'follower';
  readonly leader: BrokerId;
  readonly leaderEpoch: LeaderEpoch;
  /**
   * In the phase `attaching`, the follower waits until the leader accepts the session. In the phase `truncating`, it
   * removes records that differ from the leader's log.
   */
  phase: 'attaching' | 'truncating' | 'following';
  readonly attachTimer: TickTimer;
  unansweredAttaches: number;
  /** The leader's high watermark and the leader's log start offset may lie beyond the end of this replica's log. */
  leaderHighWatermark: Offset;
  leaderLogStart: Offset;
  bytesAtSessionStart: number;
  /** True if the leader expects a progress message even if no offset has changed. */
  isProgressDue: boolean;
  lastProgress: ProgressMessage | undefined;
}

export interface LeaderRole {
  readonly name: 'leader';
  readonly leaderEpoch: LeaderEpoch;
  /** Earlier leaders wrote the records below this offset. */
  readonly epochStartOffset: Offset;
  /**
   * Log start offset that this replica had stored when it became the leader. No earlier leader showed a higher log
   * start offset to clients.
   */
  readonly logStartAtElection: Offset;
  /** True when the high watermark has reached `epochStartOffset`, so all records of earlier leaders are committed. */
  isEstablished: boolean;
  recovery: LeaderRecovery | undefined;
  readonly followers: Map<BrokerId, FollowerProgress>;
  readonly inSync: InSyncReplicas;
  readonly delayedProduces: DelayedProduces;
  readonly delayedDeletes: DelayedRequests<DelayedRequest & { readonly before: Offset }>;
}

export interface LeaderRecovery {
  readonly timer: TickTimer;
  readonly attached: Set<BrokerId>;
  highestLogEnd: Offset;
  isReported: boolean;
}

export type PartitionRole = IdleRole | FollowerRole | LeaderRole;

export const idle: IdleRole = { name: 'idle' };

/**
 * The in-sync replicas, as the leader knows them. `committed` is the list in the metadata. `maximal` also contains the
 * replicas that the leader has proposed to add, because the controller may already have accepted the proposal.
 *
 * The high watermark waits for all replicas in `maximal`. A proposed replica stays in `maximal` until the leader
 * receives a new partition epoch. If the controller rejects the proposal, the leader removes the proposed replicas from
 * `maximal` immediately. Exception: they stay if the outcome of an earlier proposal is unknown.
 */
export class InSyncReplicas {
  #committed: readonly BrokerId[];
  #partitionEpoch: PartitionEpoch;
  #proposed = new Set<BrokerId>();
  #inFlight: readonly BrokerId[] | undefined;
  /**
   * True if the controller may have accepted a proposal, and the leader has not received the new partition epoch yet.
   */
  #isUncertain = false;
  readonly retryTimer = new TickTimer();

  constructor({ inSync, partitionEpoch }: PartitionMetadata) {
    this.#committed = inSync;
    this.#partitionEpoch = partitionEpoch;
  }

  get committed(): readonly BrokerId[] {
    return this.#committed;
  }

  get maximal(): readonly BrokerId[] {
    return this.#proposed.size === 0 ? this.#committed : [...this.#committed, ...this.#proposed];
  }

  get canPropose(): boolean {
    return this.#inFlight === undefined && !this.retryTimer.isRunning;
  }

  /** True if the high watermark still waits for proposed replicas, although no proposal is in flight. */
  get hasUncertainMembers(): boolean {
    return this.#inFlight === undefined && this.#proposed.size > 0;
  }

  isMember(broker: BrokerId): boolean {
    return this.#committed.includes(broker) || this.#proposed.has(broker);
  }

  onMetadata({ inSync, partitionEpoch }: PartitionMetadata): void {
    if (partitionEpoch === this.#partitionEpoch) return;
    assert(partitionEpoch > this.#partitionEpoch, 'P10: partition epochs must not go back', () => ({ partitionEpoch }));
    this.#committed = inSync;
    this.#partitionEpoch = partitionEpoch;
    this.#proposed.clear();
    this.#inFlight = undefined;
    this.#isUncertain = false;
    this.retryTimer.stop();
  }

  propose(members: readonly BrokerId[]): void {
    assert(this.canPropose, 'only one proposed ISR change may be in flight', () => ({ members }));
    this.#inFlight = members;
    for (const member of members) if (!this.#committed.includes(member)) this.#proposed.add(member);
  }

  onAnswered(partitionEpoch: PartitionEpoch, outcome: ProposalOutcome): void {
    if (partitionEpoch !== this.#partitionEpoch || this.#inFlight === undefined) return;
    this.#inFlight = undefined;
    if (outcome !== 'refused') this.#isUncertain = true;
    else if (!this.#isUncertain) this.#proposed.clear();
    // Start the retry timer even if the proposal was accepted. A new partition epoch stops the timer.
    this.retryTimer.start();
  }
}
