/**
 * Sends batches and high watermarks from a leader to its followers. The partition core decides which batches the leader
 * sends, and when.
 */
import { assert } from '../../base/assert.ts';
import type { BrokerId, TopicIdPartition } from '../../base/ids.ts';
import type { Offset } from '../../base/positions.ts';
import type { Outcome } from '../../drive/driver.ts';
import { assignedBatch, type AssignedBatch } from '../../partition/batch.ts';
import type { PartitionEvent, PushEffect } from '../../partition/events.ts';
import type { PushMessage } from '../../partition/messages.ts';
import { isFragile } from '../../partition/metadata.ts';
import type { PartitionView } from '../../partition/view.ts';
import type { Clock } from '../../ports/clock.ts';
import { splitBatches } from '../../record/decompress.ts';
import type { PartitionLog } from '../../storage/log/log.ts';
import type { ReplicaPeers } from './protocol.ts';
import { ProduceLatency } from './throttle.ts';

/**
 * Maximum size of the cached batches of one log. It equals the receive window of a follower (`followerWindowBytes`). If
 * a follower needs batches that are no longer in the cache, the leader reads them from disk.
 */
const logBytesMax = 4 * 1024 * 1024;
/**
 * Maximum size of the cached batches of all logs together. After the failure of another broker, many partitions can
 * have full caches at the same time, because their batches cannot be committed yet.
 */
const brokerBytesMax = 64 * 1024 * 1024;

export class AppendStats {
  readonly produceLatency = new ProduceLatency();
  totalBytes = 0;
  /**
   * Number of bytes that this broker, as the leader, has appended while followers were catching up. Each of these
   * followers must also receive the bytes, so the bytes count once for each follower.
   */
  catchUpBytes = 0;
  /**
   * Number of pushes to replicas that catch up. A push counts only if its partition would reject writes after the
   * failure of one more replica.
   */
  urgentPushes = 0;
  cachedBytes = 0;

  add(batches: readonly AssignedBatch[], catchUpFollowers: number): number {
    const bytes = batches.reduce((sum, { ownedBytes }) => sum + ownedBytes.length, 0);
    this.totalBytes += bytes;
    this.catchUpBytes += bytes * catchUpFollowers;
    return bytes;
  }

  reserve(bytes: number): boolean {
    if (this.cachedBytes + bytes > brokerBytesMax) return false;
    this.cachedBytes += bytes;
    return true;
  }

  release(bytes: number): void {
    assert(bytes <= this.cachedBytes, 'the cache must not release more bytes than it holds', () => ({
      bytes,
      kept: this.cachedBytes,
    }));
    this.cachedBytes -= bytes;
  }
}

export class RecentBatches {
  readonly #appended: AppendStats;
  /** There are no gaps between the offsets of the batches. */
  #batches: AssignedBatch[] = [];
  #bytes = 0;

  constructor(appended: AppendStats) {
    this.#appended = appended;
  }

  add(batches: readonly AssignedBatch[]): void {
    for (const batch of batches) {
      const { length } = batch.ownedBytes;
      const last = this.#batches.at(-1);
      if (last !== undefined && last.nextOffset !== batch.baseOffset) this.clear();
      while (this.#bytes + length > logBytesMax && this.#batches.length > 0) this.#drop(1);
      if (length > logBytesMax || !this.#appended.reserve(length)) {
        // This batch does not fit into the cache. All earlier batches are removed, because the cache must have no gaps.
        this.clear();
        continue;
      }
      this.#bytes += length;
      this.#batches.push(batch);
    }
  }

  /** Returns the cached batches starting at the offset `from`, or undefined if the batches must be read from disk. */
  find({
    from,
    bytesMax,
    leaderEpoch,
  }: Pick<PushEffect, 'from' | 'bytesMax' | 'leaderEpoch'>): readonly AssignedBatch[] | undefined {
    const start = this.#countBelow(from);
    const first = this.#batches[start];
    if (first?.baseOffset !== from || first.leaderEpoch !== leaderEpoch) return undefined;
    let end = start + 1;
    let bytes = first.ownedBytes.length;
    for (let next = this.#batches[end]; next !== undefined; next = this.#batches[end]) {
      bytes += next.ownedBytes.length;
      if (bytes > bytesMax) break;
      end += 1;
    }
    return this.#batches.slice(start, end);
  }

  dropBelow(committed: Offset): void {
    const count = this.#countBelow(committed);
    if (count > 0) this.#drop(count);
  }

  clear(): void {
    this.#appended.release(this.#bytes);
    this.#bytes = 0;
    this.#batches = [];
  }

  /**
   * Returns the number of cached batches below the offset. The offset must be the start of a batch, or the end of the
   * last batch.
   */
  #countBelow(offset: Offset): number {
    let low = 0;
    let high = this.#batches.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#batches[middle]?.baseOffset ?? offset) < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #drop(count: number): void {
    let bytes = 0;
    for (const { ownedBytes } of this.#batches.splice(0, count)) bytes += ownedBytes.length;
    this.#bytes -= bytes;
    this.#appended.release(bytes);
  }
}

/**
 * Delay before the leader sends a high watermark without batches. Often the leader sends a push during the delay. The
 * push contains the high watermark, so no separate message is needed. Without this delay, half of all messages between
 * replicas contained only a high watermark. The delay adds to the latency of consumers that read from a follower.
 */
const positionsDelayMs = 5;

interface DelayedPositions {
  message: PushMessage;
  /** True if a later push has already sent the high watermark to the follower. */
  isSuperseded: boolean;
}

export interface ReplicaPushesOptions {
  readonly clock: Pick<Clock, 'callAfterMs' | 'callSoon'>;
  readonly view: Pick<PartitionView, 'isCurrentSession' | 'metadata' | 'role' | 'highWatermark'>;
  readonly key: TopicIdPartition;
  readonly log: PartitionLog;
  readonly peers: ReplicaPeers;
  readonly appendStats: AppendStats;
  readonly onDamage: (from: Offset, to: Offset) => void;
  readonly onReadFailed: (cause: unknown) => void;
}

export class ReplicaPushes {
  readonly #options: ReplicaPushesOptions;
  readonly #lastPushes = new Map<BrokerId, PushEffect>();
  /** High watermarks that the leader has not sent yet. */
  readonly #positions = new Map<BrokerId, DelayedPositions>();
  #positionsDelay: Promise<void> | undefined;
  readonly #recentBatches: RecentBatches;
  /** Settles when all appended batches are in the log file, or when the append has failed. */
  #written = Promise.resolve();
  #isOver = false;

  constructor(options: ReplicaPushesOptions) {
    this.#options = options;
    this.#recentBatches = new RecentBatches(options.appendStats);
  }

  close(): void {
    this.#isOver = true;
    this.#recentBatches.clear();
  }

  /** Number of followers that are not in sync, and to which this leader sends batches. */
  get catchUpFollowers(): number {
    const { view } = this.#options;
    const { role, metadata } = view;
    if (role !== 'leader' || metadata === undefined || metadata.inSync.length === metadata.replicas.length) return 0;
    let count = 0;
    for (const [to, push] of this.#lastPushes)
      if (!metadata.inSync.includes(to) && view.isCurrentSession(to, push)) count += 1;
    return count;
  }

  /** Caches the batches if this replica is a leader with followers. `written` settles when the log has written them. */
  onAppending(batches: readonly AssignedBatch[], written: Promise<void>): void {
    this.#written = written;
    const { view } = this.#options;
    if (view.role !== 'leader' || view.metadata?.replicas.length === 1) return;
    this.#recentBatches.dropBelow(view.highWatermark);
    this.#recentBatches.add(batches);
  }

  onLeadershipEnded(): void {
    this.#recentBatches.clear();
  }

  async push(effect: PushEffect): Promise<PartitionEvent> {
    const { to, pushId, from, lane } = effect;
    const { peers, key, clock, view, appendStats } = this.#options;
    const read = { next: from, bytes: 0 };
    if (lane === 'catch-up' && view.metadata !== undefined && isFragile(view.metadata)) appendStats.urgentPushes += 1;
    this.#lastPushes.set(to, effect);
    const positions = this.#positions.get(to);
    if (positions !== undefined) positions.isSuperseded = true;
    this.#positions.delete(to);
    await new Promise<void>((resolve) => clock.callSoon(resolve));
    // If the batches are neither in the cache nor in the log file, the push waits here for the write. If the push
    // waited in the connection's queue, it would block other partitions.
    if (from >= this.#options.log.position.written && this.#recentBatches.find(effect) === undefined)
      await this.#written;
    const isSent = await peers.push(to, key, lane, async () => {
      const message = await this.#read(effect);
      if (message === undefined) return undefined;
      read.next = message.nextOffset;
      for (const { ownedBytes } of message.batches) read.bytes += ownedBytes.length;
      return message;
    });
    if (!isSent) return { type: 'link-lost', broker: to };
    return { type: 'pushed', to, pushId, ...read };
  }

  /**
   * Sends the high watermark through the same queue as the pushes. If the high watermark overtook a push, the follower
   * would assume that the push was lost. A newer high watermark replaces an older high watermark in the queue, so the
   * queue for a slow follower does not grow.
   */
  sendPositions(to: BrokerId, message: PushMessage): Outcome<PartitionEvent> {
    this.#recentBatches.dropBelow(this.#options.view.highWatermark);
    const before = this.#positions.get(to);
    if (before !== undefined && isSameSessionPosition(before.message, message)) {
      before.message = message;
      return undefined;
    }
    const waiting = { message, isSuperseded: false };
    this.#positions.set(to, waiting);
    return this.#sendPositionsLater(to, waiting);
  }

  async #sendPositionsLater(to: BrokerId, waiting: DelayedPositions): Promise<PartitionEvent | undefined> {
    const { peers, key, clock } = this.#options;
    this.#positionsDelay ??= new Promise((resolve) => {
      clock.callAfterMs(positionsDelayMs, () => {
        this.#positionsDelay = undefined;
        resolve();
      });
    });
    await this.#positionsDelay;
    const takeMessage = (): PushMessage | undefined => {
      if (this.#positions.get(to) === waiting) this.#positions.delete(to);
      return waiting.isSuperseded || this.#isOver ? undefined : waiting.message;
    };
    if (waiting.isSuperseded) return undefined;
    const isSent = await peers.push(to, key, this.#lastPushes.get(to)?.lane ?? 'tail', () =>
      Promise.resolve(takeMessage()),
    );
    takeMessage();
    return isSent ? undefined : { type: 'link-lost', broker: to };
  }

  /**
   * The leader verifies the checksums of batches that it reads from the disk. Batches in the cache are already
   * verified.
   */
  async #read(effect: PushEffect): Promise<PushMessage | undefined> {
    const { log, onDamage, onReadFailed, view } = this.#options;
    // The follower may have started a new session while this push was in the queue. In that case, it would drop the
    // push.
    if (this.#isOver || !view.isCurrentSession(effect.to, effect)) return undefined;
    const { from, bytesMax } = effect;
    const recent = this.#recentBatches.find(effect);
    const recentEnd = recent?.at(-1)?.nextOffset;
    if (recent !== undefined && recentEnd !== undefined) return pushMessage(effect, recent, recentEnd);
    // The cache may have dropped the batches while the push was in the queue. If the batches are not in the log file
    // yet, the method waits for the write.
    if (from >= log.position.written) await this.#written;
    const read = await log.read({ from, bytesMax, check: 'whole' }).catch(onReadFailed);
    if (read === undefined) return undefined;
    if (!read.ok) {
      if (read.problem.type === 'damaged') onDamage(read.problem.range.from, read.problem.range.to);
      return undefined;
    }
    const batches = splitBatches(read.value.ownedBytes).map(assignedBatch);
    return batches.length === 0 ? undefined : pushMessage(effect, batches, read.value.nextOffset);
  }
}

function pushMessage(effect: PushEffect, batches: readonly AssignedBatch[], nextOffset: Offset): PushMessage {
  const { leaderEpoch, brokerEpoch, placedAt, session } = effect;
  const { from, highWatermark, proposedLogStart, logStartOffset } = effect;
  const positions = { highWatermark, proposedLogStart, logStartOffset };
  return { type: 'push', leaderEpoch, brokerEpoch, placedAt, session, from, nextOffset, batches, ...positions };
}

function isSameSessionPosition(one: PushMessage, other: PushMessage): boolean {
  const isSameReplica = one.brokerEpoch === other.brokerEpoch && one.placedAt === other.placedAt;
  return (
    isSameReplica && one.leaderEpoch === other.leaderEpoch && one.session === other.session && one.from === other.from
  );
}
