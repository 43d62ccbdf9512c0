/**
 * The state that a leader keeps about one follower during one leader epoch.
 *
 * The replication session and the confirmed offsets are valid only until the replica is removed from its broker, or the
 * broker registers again (P11, P20). Within one epoch, a follower never truncates records that match the log of its
 * leader. Confirmed offsets therefore remain valid after a session ends. The follower must confirm its offsets again if
 * it attaches with a shorter log than before, or if it has left the in-sync replicas.
 */
import { assert } from '../base/assert.ts';
import type { Offset } from '../base/positions.ts';
import { TickTimer } from './delayed-requests.ts';
import type { AttachMessage, LeaderPositions, ProgressMessage, ReplicationSession } from './messages.ts';
import type { PartitionMetadata, ReplicaMetadata } from './metadata.ts';

interface ConfirmedOffsets {
  readonly written: Offset;
  readonly durable: Offset;
  readonly logStartOffset: Offset;
}

export type SessionId = Omit<ReplicationSession, 'leaderEpoch'>;

/** The logs of the leader and the follower are equal up to the log end offset in the attach message. */
export interface FollowerSession extends SessionId {
  /** Offset after the last batch that the driver has passed to the connection. */
  sentOffset: Offset;
  sentBytes: number;
  grantedBytes: number;
  pushId: number | undefined;
  /**
   * True if the driver could not read the batches of the last push. The leader retries the push when the reply timer
   * expires, because an immediate retry would cause a busy loop while the disk is failing.
   */
  isUnreadable: boolean;
  lastSentPositions: LeaderPositions | undefined;
  knownHighWatermark: Offset | undefined;
}

export class FollowerProgress {
  #replica: ReplicaMetadata;
  session: FollowerSession | undefined;
  confirmed: ConfirmedOffsets | undefined;
  /** The lag timer runs until the follower has all records that the leader had when the timer started. */
  readonly lagTimer = new TickTimer();
  #lagOffset: Offset | undefined;
  /**
   * Measures how long the follower has been without a working replication session. The timer runs even if the follower
   * has all records.
   */
  readonly unreachableTimer = new TickTimer();
  #attachesSinceProgress = 0;
  /**
   * Measures how long the leader has waited for the follower's next message. The timer stops when the follower has
   * confirmed all records, the high watermark and the log start offset.
   */
  readonly replyTimer = new TickTimer();

  constructor(replica: ReplicaMetadata) {
    this.#replica = replica;
  }

  get replica(): ReplicaMetadata {
    return this.#replica;
  }

  /** Discards the session and the confirmed offsets if the replica has a new placement or a new broker registration. */
  onReplica(replica: ReplicaMetadata): void {
    const isSame = this.#isFrom(replica);
    this.#replica = replica;
    if (isSame) return;
    this.confirmed = undefined;
    this.endSession();
  }

  /**
   * Discards the offsets that the follower has confirmed (P11). The follower may have left the in-sync replicas because
   * its disk is full or damaged. If the leader kept the confirmed offsets, it would add the damaged follower to the
   * in-sync replicas again. Every produce request would then wait for this follower. A healthy follower confirms its
   * offsets again, in reply to the next push.
   */
  onRemovedFromInSync(): void {
    this.confirmed = undefined;
    if (this.session !== undefined) this.session.lastSentPositions = undefined;
  }

  isCurrentSession(message: SessionId): boolean {
    return this.#isFrom(message) && this.session?.session === message.session;
  }

  /**
   * Returns true if the leader must ignore the attach message. Either the follower has already started a newer session,
   * or the placement or broker epoch in the message differs from the metadata.
   */
  isStale(message: SessionId): boolean {
    return !this.#isFrom(message) || (this.session !== undefined && message.session <= this.session.session);
  }

  attach({ brokerEpoch, placedAt, session, logEndOffset, creditBytes }: AttachMessage): void {
    this.#attachesSinceProgress += 1;
    // The follower's log can end below its confirmed offset. This happens if the log failed and its broker reopened it
    // without registering again.
    if (logEndOffset < (this.confirmed?.written ?? 0)) this.confirmed = undefined;
    this.session = {
      brokerEpoch,
      placedAt,
      session,
      sentOffset: logEndOffset,
      sentBytes: 0,
      grantedBytes: creditBytes,
      pushId: undefined,
      isUnreadable: false,
      lastSentPositions: undefined,
      knownHighWatermark: undefined,
    };
  }

  endSession(): void {
    this.session = undefined;
    this.replyTimer.stop();
  }

  /**
   * Stores the offsets that the follower has confirmed. A progress message contains absolute offsets and the total
   * credit of the session. These values only increase, so a late message does not change the state.
   */
  confirm({ written, durable, logStartOffset, highWatermark, creditBytes }: ProgressMessage): void {
    const { session, confirmed } = this;
    assert(session !== undefined, 'P10: a progress message must belong to a replication session');
    this.#attachesSinceProgress = 0;
    this.confirmed = {
      written: maxOffset(confirmed?.written, written),
      durable: maxOffset(confirmed?.durable, durable),
      logStartOffset: maxOffset(confirmed?.logStartOffset, logStartOffset),
    };
    session.grantedBytes = Math.max(session.grantedBytes, creditBytes);
    session.knownHighWatermark = maxOffset(session.knownHighWatermark, highWatermark);
  }

  /**
   * Returns the confirmed offset that counts for the high watermark with this durability. Returns undefined if the
   * follower has confirmed no offset in this epoch.
   */
  offsetFor(durability: PartitionMetadata['durability']): Offset | undefined {
    return durability === 'flushed' ? this.confirmed?.durable : this.confirmed?.written;
  }

  /**
   * While producers write, a follower never reaches the leader's log end offset. The lag timer therefore stops as soon
   * as the follower has all records that the leader had when the timer started.
   */
  updateLag(position: Offset | undefined, logEndOffset: Offset): void {
    if (this.#lagOffset !== undefined && (position ?? -1) >= this.#lagOffset) {
      this.#lagOffset = undefined;
      this.lagTimer.stop();
    }
    if (this.#lagOffset === undefined && (position === undefined || position < logEndOffset)) {
      this.#lagOffset = logEndOffset;
      this.lagTimer.start();
    }
    // Repeated attach messages show that the follower can reach the leader, but probably does not receive the replies.
    // The leader therefore treats this follower as unreachable.
    if (this.session !== undefined && this.#attachesSinceProgress <= 1) this.unreachableTimer.stop();
    else if (!this.unreachableTimer.isRunning) this.unreachableTimer.start();
  }

  #isFrom({ brokerEpoch, placedAt }: Pick<SessionId, 'brokerEpoch' | 'placedAt'>): boolean {
    return brokerEpoch === this.#replica.brokerEpoch && placedAt === this.#replica.placedAt;
  }
}

function maxOffset(one: Offset | undefined, other: Offset): Offset {
  return one !== undefined && one > other ? one : other;
}
