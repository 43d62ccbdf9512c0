/**
 * This core decides how a consumer reads one partition. It implements the guarantees R1 to R5 of README.md. The core
 * has at most one active subscription or query, and ignores the events of earlier subscriptions and queries.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import type { LeaderEpoch, Offset } from '../../base/positions.ts';
import type { OffsetSpec } from '../../wire/api/log-values.ts';
import type { PartitionLeader } from '../cluster-view.ts';
import { retryDelayMs } from '../deadline.ts';
import type { OdradekError } from '../errors.ts';
import { outageReportMs } from '../outage-log.ts';
import type { ReadFrom } from '../topic-partition.ts';

export type LeaderQuery =
  | { readonly type: 'place'; readonly spec: OffsetSpec }
  /** Finds the end offset of a leader epoch in the log of the current leader. */
  | { readonly type: 'epoch-end'; readonly epoch: LeaderEpoch }
  | { readonly type: 'range' };

export type LeaderQueryResult =
  | { readonly type: 'place'; readonly offset: Offset }
  | { readonly type: 'epoch-end'; readonly end: Offset | undefined }
  | { readonly type: 'range'; readonly start: Offset; readonly end: Offset };

export type FetchStateEvent =
  /**
   * The leader of the partition has changed. `leader` is undefined if the partition has no leader, or if the address of
   * the leader is unknown.
   */
  | { readonly type: 'leader'; readonly leader: PartitionLeader | undefined }
  | {
      readonly type: 'query-answered';
      readonly query: number;
      readonly result: LeaderQueryResult;
      readonly unread: Offset;
    }
  | { readonly type: 'query-failed'; readonly query: number; readonly error: OdradekError }
  | { readonly type: 'received'; readonly subscription: number; readonly received: ReceivedRecords }
  | { readonly type: 'ended'; readonly subscription: number; readonly error: OdradekError }
  | { readonly type: 'consumed'; readonly bytes: number }
  | { readonly type: 'seek'; readonly to: ReadFrom }
  | { readonly type: 'pause' | 'resume' | 'tick' }
  /** The program has received an error, and now requests further records. */
  | { readonly type: 'retry' }
  | { readonly type: 'deleted' };

interface ReceivedRecords {
  readonly bytes: number;
  readonly next: Offset;
  readonly epoch: LeaderEpoch;
  /** Endpoint of a replica in the rack of the consumer; undefined if the leader has named no such replica. */
  readonly nearEndpoint?: string | undefined;
}

export type FetchStateEffect =
  | {
      readonly type: 'subscribe';
      readonly subscription: number;
      readonly from: Offset;
      readonly leader: PartitionLeader;
      readonly endpoint: string;
    }
  | { readonly type: 'unsubscribe'; readonly subscription: number }
  | { readonly type: 'query'; readonly number: number; readonly query: LeaderQuery }
  /**
   * The consumer must drop all buffered records, and continue at the offset `at`. If `at` is undefined, a query must
   * first find the offset.
   */
  | { readonly type: 'restart'; readonly at: Offset | undefined }
  | { readonly type: 'missed'; readonly missing: MissingRecords }
  /** No broker has served the partition for `outageReportMs`. The core tries again until `outageMsMax` has passed. */
  | { readonly type: 'report-outage'; readonly error: OdradekError | undefined }
  | { readonly type: 'report-recovery' }
  | { readonly type: 'refresh-metadata' }
  /** The program gets the error after the buffered records. */
  | { readonly type: 'fail'; readonly failure: FetchFailure };

export type FetchFailure =
  | { readonly type: 'missing'; readonly missing: MissingRecords }
  /**
   * No broker has served the partition for `outageMsMax`. `error` is the last error of a broker, or undefined if no
   * broker sent an error.
   */
  | { readonly type: 'outage'; readonly error: OdradekError | undefined }
  | { readonly type: 'refused'; readonly error: OdradekError }
  | { readonly type: 'deleted' };

/** Missing records with the offsets from `from` (inclusive) to `to` (exclusive). */
export interface MissingRecords {
  /**
   * `deleted` means that retention or a request has deleted the records. `lost` means that the log ends before their
   * offsets, or contains other records there.
   */
  readonly reason: 'deleted' | 'lost';
  readonly from: Offset;
  readonly to: Offset;
}

export interface FetchRules {
  /** When the buffer reaches this size, fetching stops until the program has read half of the buffered bytes. */
  readonly bufferBytesMax: number;
  readonly outageMsMax: number;
  readonly skipsMissing: boolean;
}

interface Subscription {
  readonly number: number;
  readonly leader: PartitionLeader;
  /** Endpoint of the follower that serves the subscription; undefined if the leader serves it. */
  readonly nearEndpoint: string | undefined;
  readonly sinceMs: number;
}

interface Outage {
  readonly sinceMs: number;
  readonly retryAtMs: number;
  readonly attempts: number;
  readonly error: OdradekError | undefined;
  readonly isReported: boolean;
}

/**
 * An outage ends when a new subscription has stayed open for this time. If the subscription fails earlier, the outage
 * continues.
 */
const servedMsMin = 1_000;
/** How long the consumer reads from the leader after a nearby replica has failed. */
const nearestRetryMs = 30_000;
/**
 * How long the consumer waits for a leader with at least the committed epoch. The wait needs a limit, because a Kafka
 * client can commit an epoch that no leader has.
 */
const epochWaitMsMax = 5_000;

const noOutage = { attempts: 0, error: undefined, isReported: false } as const;

export class PartitionFetchState {
  readonly #rules: FetchRules;
  #from: ReadFrom;
  #leader: PartitionLeader | undefined;
  #subscription: Subscription | undefined;
  #pendingQuery: { readonly number: number; readonly leaderEpoch: LeaderEpoch | undefined } | undefined;
  /** Number of the latest subscription or query. An event with a lower number is outdated, and the core ignores it. */
  #lastNumber = 0;
  /** Leader epoch of the last received batch. Before the first batch, this is the committed leader epoch. */
  #epoch: LeaderEpoch | undefined;
  /** The latest leader epoch in which the core has checked the leader's log for lost records (R4). */
  #checkedEpoch: LeaderEpoch | undefined;
  /** End of the wait for the committed epoch. It is undefined before the wait, and 0 after the wait. */
  #epochWaitEndMs: number | undefined;
  #bufferedBytes = 0;
  #isFull = false;
  #isPaused = false;
  #hasFailed = false;
  #outage: Outage | undefined;
  #nearestEndpoint: string | undefined;
  #nearestNotBeforeMs = 0;
  #effects: FetchStateEffect[] = [];

  constructor(from: ReadFrom, rules: FetchRules) {
    this.#from = from;
    if (from.type === 'offset') this.#epoch = from.leaderEpoch;
    this.#rules = rules;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Time at which the core needs the next `tick` event; Infinity if the core needs no `tick` event. */
  get wakeAtMs(): number {
    if (!this.#needsMore) return Infinity;
    const mayRetry = this.#leader !== undefined && this.#pendingQuery === undefined;
    const waitEndMs = this.#epochWaitEndMs ?? 0;
    if (this.#outage === undefined) return mayRetry && waitEndMs > 0 ? waitEndMs : Infinity;
    const { sinceMs, retryAtMs, isReported } = this.#outage;
    if (this.#subscription !== undefined) return isReported ? this.#subscription.sinceMs + servedMsMin : Infinity;
    const nextReportMs = isReported ? Infinity : sinceMs + outageReportMs;
    const nextRetryMs = mayRetry ? Math.max(retryAtMs, waitEndMs) : Infinity;
    return Math.min(sinceMs + this.#rules.outageMsMax, nextReportMs, nextRetryMs);
  }

  step(event: FetchStateEvent, nowMs: number): readonly FetchStateEffect[] {
    this.#handle(event, nowMs);
    this.#checkSubscription();
    if (this.#subscription === undefined && this.#needsMore) this.#continue(nowMs);
    // If no new records arrive, the outage ends when the subscription has stayed open for `servedMsMin`.
    else if (this.#outage?.isReported === true && nowMs - (this.#subscription?.sinceMs ?? nowMs) >= servedMsMin)
      this.#endOutage();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  get #needsMore(): boolean {
    return !this.#hasFailed && !this.#isPaused && !this.#isFull;
  }

  #handle(event: FetchStateEvent, nowMs: number): void {
    switch (event.type) {
      case 'leader':
        this.#leader = event.leader;
        return;
      case 'query-answered':
        if (event.query === this.#pendingQuery?.number) this.#onQueryResult(event.result, event.unread);
        return;
      case 'query-failed':
        if (event.query === this.#pendingQuery?.number) this.#fail({ type: 'refused', error: event.error });
        return;
      case 'received':
        if (event.subscription === this.#subscription?.number) this.#onReceived(event.received, nowMs);
        return;
      case 'ended':
        if (event.subscription === this.#subscription?.number) this.#onEnded(event.error, nowMs);
        return;
      case 'consumed':
        return this.#onConsumed(event.bytes);
      case 'seek':
        return this.#seek(event.to);
      case 'retry':
        this.#hasFailed = false;
        this.#outage = undefined;
        return;
      case 'pause':
      case 'resume':
        this.#isPaused = event.type === 'pause';
        return;
      case 'deleted':
        return this.#fail({ type: 'deleted' });
      case 'tick':
        return;
      default:
        assertUnreachable(event);
    }
  }

  #checkSubscription(): void {
    const subscription = this.#subscription;
    if (subscription === undefined) return;
    const { leader } = subscription;
    const isLeading = leader.leaderEpoch === this.#leader?.leaderEpoch && leader.endpoint === this.#leader.endpoint;
    if (!isLeading) this.#nearestEndpoint = undefined;
    if (isLeading && this.#needsMore && subscription.nearEndpoint === this.#nearestEndpoint) return;
    this.#subscription = undefined;
    this.#effects.push({ type: 'unsubscribe', subscription: subscription.number });
  }

  #continue(nowMs: number): void {
    const leader = this.#leader;
    if (leader === undefined) this.#outage ??= { ...noOutage, sinceMs: nowMs, retryAtMs: nowMs };
    const outage = this.#outage;
    if (outage !== undefined && nowMs >= outage.sinceMs + this.#rules.outageMsMax)
      return this.#fail({ type: 'outage', error: outage.error });
    if (outage?.isReported === false && nowMs >= outage.sinceMs + outageReportMs) {
      this.#outage = { ...outage, isReported: true };
      this.#effects.push({ type: 'report-outage', error: outage.error });
    }
    if (leader === undefined || this.#pendingQuery !== undefined) return;
    if (outage !== undefined && nowMs < outage.retryAtMs) return;
    if (this.#from.type !== 'offset') return this.#query({ type: 'place', spec: this.#from });
    if (this.#waitForEpoch(leader, nowMs)) return;
    // R4: after a leader change, the core asks the new leader where the epoch of the last received batch ends. If the
    // epoch ends before the position of the consumer, an unclean election has removed records.
    const { leaderEpoch } = leader;
    if (this.#epoch !== undefined && this.#epoch < leaderEpoch && this.#checkedEpoch !== leaderEpoch)
      return this.#query({ type: 'epoch-end', epoch: this.#epoch });
    const number = (this.#lastNumber += 1);
    const nearEndpoint = this.#nearestEndpoint;
    this.#subscription = { number, leader, nearEndpoint, sinceMs: nowMs };
    const endpoint = nearEndpoint ?? leader.endpoint;
    this.#effects.push({ type: 'subscribe', subscription: number, from: this.#from.offset, leader, endpoint });
  }

  /**
   * Returns true while the core waits for a newer leader. R4: a leader is stale if its epoch is lower than the
   * committed epoch. The log of a stale leader can be too short, which would cause a false report of lost records.
   */
  #waitForEpoch({ leaderEpoch }: PartitionLeader, nowMs: number): boolean {
    const isStale = this.#epoch !== undefined && this.#epoch > leaderEpoch;
    if (isStale && this.#epochWaitEndMs === undefined) this.#effects.push({ type: 'refresh-metadata' });
    const endMs = this.#epochWaitEndMs ?? nowMs + epochWaitMsMax;
    this.#epochWaitEndMs = isStale && nowMs < endMs ? endMs : 0;
    return this.#epochWaitEndMs > 0;
  }

  #query(query: LeaderQuery): void {
    const number = (this.#lastNumber += 1);
    this.#pendingQuery = { number, leaderEpoch: this.#leader?.leaderEpoch };
    this.#effects.push({ type: 'query', number, query });
  }

  #onQueryResult(result: LeaderQueryResult, unread: Offset): void {
    const queriedEpoch = this.#pendingQuery?.leaderEpoch;
    this.#pendingQuery = undefined;
    if (result.type === 'place') return this.#restart(result.offset);
    assert(
      this.#from.type === 'offset',
      'R4: the consumer must know its offset before it compares the offset with the log',
    );
    const from = this.#from.offset;
    if (result.type === 'epoch-end') {
      // Only the epoch of this query counts as checked. If the leader has changed since, the core queries the new
      // leader too.
      this.#checkedEpoch = queriedEpoch;
      if (result.end !== undefined && result.end < from) this.#onLost(result.end, from, unread);
    } else if (from > result.end) this.#onLost(result.end, from, unread);
    else if (from < result.start) {
      this.#from = { type: 'offset', offset: result.start };
      this.#onMissing({ reason: 'deleted', from, to: result.start });
    }
  }

  /**
   * The log has lost the records from `from` to `to`. Reading restarts at `from`, or at `unread` if that offset is
   * lower.
   */
  #onLost(from: Offset, to: Offset, unread: Offset): void {
    this.#restart(unread < from ? unread : from);
    this.#onMissing({ reason: 'lost', from, to });
  }

  #restart(at: Offset): void {
    this.#from = { type: 'offset', offset: at };
    this.#epoch = undefined;
    this.#effects.push({ type: 'restart', at });
  }

  /**
   * R2: the consumer always reports missing records. If the report is an error, the program's next read continues after
   * the missing records.
   */
  #onMissing(missing: MissingRecords): void {
    if (this.#rules.skipsMissing) this.#effects.push({ type: 'missed', missing });
    else this.#fail({ type: 'missing', missing });
  }

  #onReceived({ bytes, next, epoch, nearEndpoint }: ReceivedRecords, nowMs: number): void {
    const from = this.#from;
    assert(
      from.type === 'offset' && next > from.offset,
      'R1: each response must increase the next offset to fetch',
      () => ({
        next,
        from,
      }),
    );
    this.#endOutage();
    this.#from = { type: 'offset', offset: next };
    this.#epoch = epoch;
    if (nearEndpoint !== undefined && nowMs >= this.#nearestNotBeforeMs) this.#nearestEndpoint = nearEndpoint;
    this.#bufferedBytes += bytes;
    // R3: the buffer can exceed its limit by the records that are already in flight.
    if (this.#bufferedBytes >= this.#rules.bufferBytesMax) this.#isFull = true;
  }

  #onConsumed(bytes: number): void {
    assert(bytes <= this.#bufferedBytes, 'R3: a record must be received before it is consumed', () => ({ bytes }));
    this.#bufferedBytes -= bytes;
    if (this.#bufferedBytes <= this.#rules.bufferBytesMax / 2) this.#isFull = false;
  }

  #onEnded(error: OdradekError, nowMs: number): void {
    const wasServed = nowMs - (this.#subscription?.sinceMs ?? nowMs) >= servedMsMin;
    const wasNear = this.#subscription?.nearEndpoint !== undefined;
    this.#subscription = undefined;
    if (wasNear) {
      // The core ignores the error of a nearby replica, and reads from the leader instead. The replica may have a
      // shorter log, so only the leader can decide that records are missing.
      this.#nearestEndpoint = undefined;
      this.#nearestNotBeforeMs = nowMs + nearestRetryMs;
      return;
    }
    if (error.code === 'offset-out-of-range') return this.#query({ type: 'range' });
    if (!error.retriable) return this.#fail({ type: 'refused', error });
    const before = (wasServed ? undefined : this.#outage) ?? { ...noOutage, sinceMs: nowMs };
    const attempts = before.attempts + 1;
    const pauseMs = attempts === 1 ? 0 : retryDelayMs(attempts - 1);
    this.#outage = { ...before, retryAtMs: nowMs + pauseMs, attempts, error };
  }

  #endOutage(): void {
    if (this.#outage?.isReported === true) this.#effects.push({ type: 'report-recovery' });
    this.#outage = undefined;
  }

  #seek(to: ReadFrom): void {
    this.#from = to;
    this.#pendingQuery = undefined;
    this.#epoch = undefined;
    this.#hasFailed = false;
    this.#outage = undefined;
    if (this.#subscription !== undefined)
      this.#effects.push({ type: 'unsubscribe', subscription: this.#subscription.number });
    this.#subscription = undefined;
    this.#effects.push({ type: 'restart', at: to.type === 'offset' ? to.offset : undefined });
  }

  /** Reports a failure to the program. R5: the program gets the error of an outage only once. */
  #fail(failure: FetchFailure): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#pendingQuery = undefined;
    this.#effects.push({ type: 'fail', failure });
  }
}
