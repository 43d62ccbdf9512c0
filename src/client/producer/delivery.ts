/**
 * This core delivers the batches of one producer to one partition. It implements the guarantees C1 to C5 of README.md.
 * Several batches can be in flight, because the broker checks the order of their sequence numbers. If the core does not
 * know the next sequence number, it starts a new producer epoch. The broker then rejects delayed copies of batches with
 * the old epoch.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import { errorCodes, type ErrorName } from '../../base/errors.ts';
import type { Status } from '../../base/status.ts';
import type { PartitionError } from '../../wire/api/log-values.ts';
import type { PartitionLeader } from '../cluster-view.ts';

/**
 * A batch that accepts no more records. The core receives batch objects in events, and returns the same objects in
 * effects.
 */
export interface ClosedBatch {
  readonly recordCount: number;
  readonly expiresAtMs: number;
}

export interface DeliveryOptions {
  /**
   * Maximum time for which a batch waits for more records. A batch waits only while other batches of the partition are
   * in flight.
   */
  readonly lingerMs: number;
  /**
   * Maximum time from the first record of a batch until the batch is acknowledged. After this time, the batch fails.
   */
  readonly deliveryMsMax: number;
  /** Returns the delay before the next attempt. `failuresInARow` is at least 1. */
  readonly pauseMs: (failuresInARow: number) => number;
}

export type AttemptOutcome =
  /**
   * The broker has written the batch. `baseOffset` is undefined if the broker did not send the offset, as with
   * `acks: 'none'`.
   */
  | { readonly type: 'written'; readonly baseOffset: number | undefined }
  | { readonly type: 'refused'; readonly problem: PartitionError }
  /** The client has received no answer. `isUnsent` is true if the broker certainly did not receive the batch. */
  | { readonly type: 'lost'; readonly status: Status; readonly isUnsent: boolean };

export type AttemptFailure = Exclude<AttemptOutcome, { type: 'written' }>;

export type DeliveryEvent<Batch extends ClosedBatch = ClosedBatch> =
  /** The producer has opened a batch and added the first record to it. */
  | { readonly type: 'batch-opened' }
  | { readonly type: 'sealed'; readonly batch: Batch }
  | { readonly type: 'producer'; readonly producerId: number }
  /** The leader of the partition has changed. `leader` is undefined if the partition has no leader. */
  | { readonly type: 'leader'; readonly leader: PartitionLeader | undefined }
  | { readonly type: 'ended'; readonly attempt: number; readonly end: AttemptOutcome }
  /** The halves contain the records of the original batch, in their original order. */
  | { readonly type: 'halved'; readonly batch: Batch; readonly halves: readonly [Batch, Batch] }
  /** The core sends all its batches without waiting for `lingerMs`. */
  | { readonly type: 'flush' }
  | { readonly type: 'give-up'; readonly why: 'closed' | 'topic-deleted' }
  | { readonly type: 'time' };

/**
 * Producer id, producer epoch and first sequence number of a batch. A broker uses them to detect duplicate and missing
 * batches.
 */
export interface SequenceStamp {
  readonly id: number;
  readonly epoch: number;
  readonly baseSequence: number;
}

export type BatchOutcome =
  | { readonly type: 'written'; readonly baseOffset: number | undefined }
  | {
      readonly type: 'failed';
      readonly why: 'refused' | 'time-over' | 'closed' | 'topic-deleted';
      readonly mayBeWritten: boolean;
      readonly latest: AttemptFailure | undefined;
    };

export type DeliveryEffect<Batch extends ClosedBatch = ClosedBatch> =
  /**
   * Closes the open batch, so that no more records are added to it. The event `sealed` then passes this batch to the
   * core.
   */
  | { readonly type: 'seal' }
  | {
      readonly type: 'send';
      readonly attempt: number;
      readonly batch: Batch;
      readonly leader: PartitionLeader;
      readonly producer: SequenceStamp;
    }
  /** The batch is too large for its topic. The event `halved` must be the next event. */
  | { readonly type: 'halve'; readonly batch: Batch }
  | { readonly type: 'settle'; readonly batch: Batch; readonly outcome: BatchOutcome }
  /** The partition rejects the current producer id. The new id arrives in the event `producer`. */
  | { readonly type: 'renew-producer'; readonly oldId: number }
  /** An attempt has failed, possibly because of outdated metadata. The core will send the batch again. */
  | { readonly type: 'attempt-failed'; readonly end: AttemptFailure };

/** To detect duplicates, a broker remembers only this many batches of each producer. */
export const inFlightBatchesMax = 5;
/** After the highest sequence number, the numbers start again at 0. */
export const sequenceCount = 2 ** 31;
/** The producer epoch has two bytes in the batch format. */
export const producerEpochMax = 2 ** 15 - 1;

export const sequenceErrors: readonly ErrorName[] = [
  'out-of-order-sequence',
  'unknown-producer',
  'fenced-producer-epoch',
];

/** A batch whose outcome is not known yet. */
interface Entry<Batch> {
  readonly batch: Batch;
  /** Position of the batch among all batches that this producer has created for the partition. */
  readonly position: number;
  /** Sequence number of the first record. The number is valid only after the batch was sent. */
  baseSequence: number;
  /**
   * Value of `#numbering` when `baseSequence` was assigned. If `#numbering` has increased since then, `baseSequence`
   * belongs to an earlier producer epoch or id.
   */
  numbering: number;
  /** Id of the attempt in flight; undefined while the batch waits to be sent. */
  current: number | undefined;
  /** Attempts with an unknown outcome. If this map is empty, the batch is certainly not written. */
  readonly unresolved: Map<number, PartitionLeader>;
  latest: AttemptFailure | undefined;
}

export class PartitionDelivery<Batch extends ClosedBatch> {
  readonly #options: DeliveryOptions;
  /** Batches that are not acknowledged and have not failed, in the order of their records. */
  readonly #queue: Entry<Batch>[] = [];
  #effects: DeliveryEffect<Batch>[] = [];
  /** Time at which the open batch was created; undefined if no batch is open. */
  #openSinceMs: number | undefined;
  #isFlushing = false;
  #leader: PartitionLeader | undefined;
  #producerId: number | undefined;
  #epoch = 0;
  /** Increases with each new producer epoch and each new producer id. */
  #numbering = 1;
  /** Sequence number that the broker expects after the latest written batch; undefined if the number is unknown. */
  #nextSequence: number | undefined = 0;
  #lastWrittenPosition = -1;
  #nextPosition = 0;
  #attempts = 0;
  #failuresInARow = 0;
  #notBeforeMs = 0;

  constructor(options: DeliveryOptions) {
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#queue.length === 0 && this.#openSinceMs === undefined;
  }

  /** Time at which the core needs the next `time` event; Infinity if the core needs no `time` event. */
  get wakeAtMs(): number {
    return Math.min(this.#expiresAtMs, this.#nextSendAtMs);
  }

  step(event: DeliveryEvent<Batch>, nowMs: number): readonly DeliveryEffect<Batch>[] {
    this.#handle(event, nowMs);
    while (this.#queue[0] !== undefined && this.#queue[0].batch.expiresAtMs <= nowMs) this.#failFirst('time-over');
    while (Math.min(this.#nextSendAtMs, this.#expiresAtMs) <= nowMs) this.#sendNext();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #handle(event: DeliveryEvent<Batch>, nowMs: number): void {
    switch (event.type) {
      case 'batch-opened':
        this.#openSinceMs ??= nowMs;
        return;
      case 'sealed':
        this.#openSinceMs = undefined;
        this.#isFlushing = false;
        this.#queue.push(entryOf(event.batch, this.#nextPosition++));
        return;
      case 'producer':
        this.#producerId = event.producerId;
        return;
      case 'leader':
        return this.#onLeader(event.leader, nowMs);
      case 'ended':
        return this.#onEnded(event.attempt, event.end, nowMs);
      case 'halved':
        return this.#onHalved(event.batch, event.halves, nowMs);
      case 'flush':
        this.#isFlushing = true;
        return;
      case 'give-up':
        while (this.#queue.length > 0) this.#failFirst(event.why);
        return;
      case 'time':
        return;
      default:
        assertUnreachable(event);
    }
  }

  /** Sends all unsettled batches again to a new leader, because the previous leader may no longer answer. */
  #onLeader(leader: PartitionLeader | undefined, nowMs: number): void {
    const isNew = leader !== undefined && leader.leaderEpoch !== this.#leader?.leaderEpoch;
    this.#leader = leader;
    if (!isNew) return;
    this.#notBeforeMs = nowMs;
    this.#failuresInARow = 0;
    for (const entry of this.#queue) entry.current = undefined;
  }

  #onEnded(attempt: number, end: AttemptOutcome, nowMs: number): void {
    const at = this.#queue.findIndex(({ unresolved }) => unresolved.has(attempt));
    const entry = this.#queue[at];
    if (entry === undefined) return;
    if (end.type === 'written') {
      // The broker writes batches in order. So all earlier batches in the queue are written too, even if their answers
      // have not arrived yet. If the core sends an earlier batch again, the broker detects the duplicate.
      if (entry.position > this.#lastWrittenPosition && entry.numbering === this.#numbering) {
        this.#nextSequence = nextSequenceAfter(entry);
        this.#lastWrittenPosition = entry.position;
      }
      this.#failuresInARow = 0;
      this.#settle(at, end);
      return;
    }
    if (isCertainlyUndone(end)) entry.unresolved.delete(attempt);
    // After a leader change, the core ignores a failed attempt that went to the previous leader.
    if (entry.current !== attempt) return;
    entry.current = undefined;
    entry.latest = end;
    this.#onFailed(at, entry, end, nowMs);
  }

  #onFailed(at: number, entry: Entry<Batch>, end: AttemptFailure, nowMs: number): void {
    const error = end.type === 'refused' ? end.problem.error : undefined;
    if (at === 0 && error === 'message-too-large' && isDivisible(entry, nowMs)) {
      this.#notBeforeMs = Infinity;
      this.#effects.push({ type: 'halve', batch: entry.batch });
      return;
    }
    // Some errors are final, such as an invalid batch or a missing permission: no broker will accept the batch. After a
    // final error, the first batch in the queue fails at once. A later batch is sent again, because it must not fail
    // before the first batch.
    if (at === 0 && error !== undefined && isFinal(error)) return this.#failFirst('refused');
    if (at === 0) this.#failuresInARow += 1;
    this.#notBeforeMs = nowMs + this.#options.pauseMs(Math.max(1, this.#failuresInARow));
    this.#effects.push({ type: 'attempt-failed', end });
    if (at === 0 && error !== undefined && sequenceErrors.includes(error)) this.#onSequenceError(entry, error);
  }

  /**
   * Replaces a batch with its two halves. The halves use the sequence numbers of the original batch, so later batches
   * keep their numbers.
   */
  #onHalved(batch: Batch, [first, second]: readonly [Batch, Batch], nowMs: number): void {
    const [entry, next] = this.#queue;
    assert(entry?.batch === batch, 'C2: only the first batch of the queue may be split');
    const half = ((next?.position ?? this.#nextPosition) - entry.position) / 2;
    this.#queue.splice(0, 1, entryOf(first, entry.position), entryOf(second, entry.position + half));
    this.#notBeforeMs = nowMs;
  }

  /**
   * Handles a sequence error of the first batch in the queue. The broker accepts later batches only after this batch.
   */
  #onSequenceError(entry: Entry<Batch>, error: ErrorName): void {
    if (error === 'unknown-producer') this.#onUnknownProducer(entry);
    // A connection that seemed dead may still deliver an earlier request with this batch.
    // If the batch keeps its sequence number, the broker detects the duplicate.
    else if (this.#mayArriveLate) return;
    // The core starts a new epoch in two cases: an earlier attempt may have written the batch, or the broker has
    // rejected the number `#nextSequence`. Otherwise, the core resends the batch in the same epoch, with
    // `#nextSequence`.
    else if (entry.unresolved.size > 0 || entry.baseSequence === this.#nextSequence) this.#startNewEpoch();
  }

  /**
   * The partition does not know this producer. The partition has either evicted the producer to make room for others,
   * or lost some of the producer's batches.
   */
  #onUnknownProducer({ unresolved, baseSequence }: Entry<Batch>): void {
    // An earlier attempt may have written the batch. A retry with another sequence number could write it twice, so the
    // batch fails.
    if (unresolved.size > 0) this.#failFirst('refused');
    // When the new epoch has started, the broker rejects delayed requests with the old epoch. If the partition has
    // evicted the producer id, the broker also rejects the new epoch. The client then requests a new id.
    else if (baseSequence > 0) this.#startNewEpoch();
    else this.#renewProducer();
  }

  /**
   * True if the current leader may still receive and write a copy of a batch from an earlier attempt. Copies that were
   * sent to an earlier leader do not count: they contain an older leader epoch, so the current leader rejects them.
   */
  get #mayArriveLate(): boolean {
    const leaderEpoch = this.#leader?.leaderEpoch;
    return this.#queue.some(({ unresolved, current }) =>
      [...unresolved].some(([attempt, to]) => attempt !== current && to.leaderEpoch === leaderEpoch),
    );
  }

  #startNewEpoch(): void {
    if (this.#epoch === producerEpochMax) return this.#renewProducer();
    this.#numbering += 1;
    this.#nextSequence = 0;
    this.#epoch += 1;
  }

  #renewProducer(): void {
    const oldId = this.#producerId;
    assert(oldId !== undefined, 'a producer id must not be replaced before it was used');
    this.#numbering += 1;
    this.#nextSequence = 0;
    this.#epoch = 0;
    this.#producerId = undefined;
    this.#effects.push({ type: 'renew-producer', oldId });
  }

  /** Fails the first batch in the queue. A later batch cannot fail before the first batch is settled. */
  #failFirst(why: Extract<BatchOutcome, { type: 'failed' }>['why']): void {
    const [entry] = this.#queue;
    assert(entry !== undefined, 'C1: a batch must not fail after it was acknowledged or has failed');
    const mayBeWritten = entry.unresolved.size > 0;
    if (mayBeWritten && entry.position > this.#lastWrittenPosition) this.#nextSequence = undefined;
    this.#settle(0, { type: 'failed', why, mayBeWritten, latest: entry.latest });
  }

  #settle(at: number, outcome: BatchOutcome): void {
    const [entry] = this.#queue.splice(at, 1);
    assert(entry !== undefined, 'C1: a batch must have only one outcome', { at });
    this.#effects.push({ type: 'settle', batch: entry.batch, outcome });
  }

  get #expiresAtMs(): number {
    const [first] = this.#queue;
    if (first !== undefined) return first.batch.expiresAtMs;
    return this.#openSinceMs === undefined ? Infinity : this.#openSinceMs + this.#options.deliveryMsMax;
  }

  /** Time at which the core can send the next batch; Infinity if the core must wait for another event. */
  get #nextSendAtMs(): number {
    const since = this.#openSinceMs;
    const next = this.#queue.findIndex(({ current }) => current === undefined);
    if (this.#leader === undefined || this.#producerId === undefined) return Infinity;
    if (next >= 0) {
      // To keep the records in order, the core sends a batch only under two conditions: no later batch is in flight,
      // and all earlier batches belong to the current producer epoch.
      const mayGo =
        next < inFlightBatchesMax &&
        this.#queue.every(({ current, numbering }, at) =>
          at < next ? numbering === this.#numbering : current === undefined,
        );
      return mayGo ? this.#notBeforeMs : Infinity;
    }
    if (since === undefined || this.#queue.length >= inFlightBatchesMax) return Infinity;
    return this.#queue.length > 0 && !this.#isFlushing ? since + this.#options.lingerMs : since;
  }

  #sendNext(): void {
    const at = this.#queue.findIndex(({ current }) => current === undefined);
    const entry = this.#queue[at];
    if (entry === undefined) {
      this.#openSinceMs = undefined;
      this.#effects.push({ type: 'seal' });
      return;
    }
    entry.baseSequence = this.#sequenceFor(at, entry);
    entry.numbering = this.#numbering;
    if (this.#producerId === undefined || this.#leader === undefined) return;
    const attempt = (this.#attempts += 1);
    entry.current = attempt;
    entry.unresolved.set(attempt, this.#leader);
    const producer = { id: this.#producerId, epoch: this.#epoch, baseSequence: entry.baseSequence };
    this.#effects.push({ type: 'send', attempt, batch: entry.batch, leader: this.#leader, producer });
  }

  /**
   * Returns the sequence number for the next attempt to send a batch. If the batch may already be in the log, it keeps
   * its sequence number, so that the broker detects duplicates.
   */
  #sequenceFor(at: number, entry: Entry<Batch>): number {
    if (entry.numbering === this.#numbering && entry.unresolved.size > 0) return entry.baseSequence;
    const before = this.#queue[at - 1];
    // The sequence numbers continue after the previous batch in the queue. They continue at `#nextSequence` instead if
    // there is no previous batch, or if the producer knows that the previous batch was written.
    if (before !== undefined && before.position > this.#lastWrittenPosition) return nextSequenceAfter(before);
    if (this.#nextSequence === undefined) this.#startNewEpoch();
    return this.#nextSequence ?? 0;
  }
}

function entryOf<Batch>(batch: Batch, position: number): Entry<Batch> {
  const notSent = { baseSequence: 0, numbering: 0, current: undefined, latest: undefined };
  return { batch, position, unresolved: new Map(), ...notSent };
}

function isDivisible({ batch, unresolved }: Entry<ClosedBatch>, nowMs: number): boolean {
  return batch.recordCount > 1 && unresolved.size === 0 && batch.expiresAtMs > nowMs;
}

function isFinal(error: ErrorName): boolean {
  const { action, status } = errorCodes[error];
  return action === 'fix-request' || status === 'permission-denied';
}

function nextSequenceAfter<Batch extends ClosedBatch>({ baseSequence, batch }: Entry<Batch>): number {
  return (baseSequence + batch.recordCount) % sequenceCount;
}

/**
 * Returns true if the failed attempt has certainly not written the batch. After an `internal` error, the broker may
 * have written the batch.
 */
function isCertainlyUndone(end: AttemptFailure): boolean {
  if (end.type === 'lost') return end.isUnsent;
  const { error } = end.problem;
  return error !== 'internal' && errorCodes[error].action !== 'resolve-outcome';
}
