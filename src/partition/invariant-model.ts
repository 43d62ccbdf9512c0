/**
 * Models for the checks of `invariants.ts`: the committed history of a partition, and the expected contents of each
 * log.
 */
import { assert, type Facts } from '../base/assert.ts';
import { offset, type LeaderEpoch, type Offset } from '../base/positions.ts';
import type { AssignedBatch } from './batch.ts';
import type { PartitionEffect, PartitionEvent } from './events.ts';
import { emptyProducerTable, type ProducerTable } from './producer-state.ts';
import type { PartitionView } from './view.ts';

export class CommittedHistory {
  batches: AssignedBatch[] = [];
  acknowledged: AssignedBatch[] = [];
  end: Offset = offset(0);
  /** For each committed batch, the epoch of the leader that committed it. */
  #epochs: LeaderEpoch[] = [];
  /** Base offsets of committed batches, keyed by producer id, producer epoch and first sequence number. */
  readonly #sequences = new Map<string, Offset>();
  /** Leader epoch of the last unclean election that discarded records. */
  #uncleanEpoch: LeaderEpoch | undefined;

  /**
   * Returns the batches that were committed before the given leader epoch. The leader of this epoch must have all of
   * them.
   */
  before(epoch: LeaderEpoch): readonly AssignedBatch[] {
    const count = this.#epochs.findIndex((committedIn) => committedIn >= epoch);
    return count < 0 ? this.batches : this.batches.slice(0, count);
  }

  extend(batches: readonly AssignedBatch[], end: Offset, epoch: LeaderEpoch): void {
    assert(batches.at(-1)?.nextOffset === end, 'P2: a high watermark must be the end of a batch', () => ({ end }));
    for (const batch of batches) {
      const { baseOffset, nextOffset } = batch;
      assert(baseOffset === this.end, 'P13: committed batches must have no gaps', () => ({
        baseOffset,
        end: this.end,
      }));
      this.#addSequence(batch);
      this.batches.push(batch);
      this.#epochs.push(epoch);
      this.end = nextOffset;
    }
  }

  acknowledge(batch: AssignedBatch, facts: () => Facts): void {
    const isCommitted = isSameBatch(findBatch(this.batches, batch.baseOffset), batch);
    assert(isCommitted, 'P1: an acknowledged batch must be committed', facts);
    this.acknowledged.push(batch);
  }

  /**
   * Returns true if the batch was committed in the given leader epoch or earlier. A follower in the given epoch may
   * truncate a batch that was committed only in a later epoch.
   */
  isCommittedUpTo(epoch: LeaderEpoch | undefined, batch: AssignedBatch): boolean {
    const at = countUpTo(this.batches, batch.baseOffset) - 1;
    return isSameBatch(this.batches[at], batch) && (this.#epochs[at] ?? 0) <= (epoch ?? 0);
  }

  lastUpTo(end: Offset): AssignedBatch | undefined {
    let at = countUpTo(this.batches, end) - 1;
    while (at >= 0 && (this.batches[at]?.nextOffset ?? 0) > end) at -= 1;
    return this.batches[at];
  }

  /** P12: handles the report of an unclean election. Records at or above the given offset may be lost or replaced. */
  discardFrom(from: Offset, leaderEpoch: LeaderEpoch): void {
    this.#uncleanEpoch = leaderEpoch;
    // `from` can be a log start offset, so it may lie within a batch. The model keeps that batch.
    this.batches = this.batches.filter(({ baseOffset }) => baseOffset < from);
    this.#epochs.length = this.batches.length;
    this.acknowledged = this.acknowledged.filter(({ baseOffset }) => baseOffset < from);
    this.end = this.batches.at(-1)?.nextOffset ?? offset(Math.min(from, this.end));
    for (const [key, base] of this.#sequences) if (base >= this.end) this.#sequences.delete(key);
  }

  /**
   * Returns true if an unclean election happened after the given epoch. A high watermark from the given epoch may
   * include records that this election discarded.
   */
  isOutdated(highWatermarkEpoch: LeaderEpoch | undefined): boolean {
    return this.#uncleanEpoch !== undefined && (highWatermarkEpoch ?? -1) < this.#uncleanEpoch;
  }

  #addSequence({ marker, producer, baseOffset }: AssignedBatch): void {
    if (producer === undefined || marker !== undefined) return;
    const key = `${producer.producerId}/${producer.producerEpoch}/${producer.baseSequence}`;
    const first = this.#sequences.get(key);
    const facts = (): Facts => ({ key, first, second: baseOffset });
    assert(first === undefined, 'I1: the log must not contain the same producer batch twice', facts);
    this.#sequences.set(key, baseOffset);
  }
}

function countUpTo(batches: readonly AssignedBatch[], baseOffset: Offset): number {
  let low = 0;
  let high = batches.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((batches[middle]?.baseOffset ?? baseOffset) <= baseOffset) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function findBatch(batches: readonly AssignedBatch[], baseOffset: Offset): AssignedBatch | undefined {
  const found = batches[countUpTo(batches, baseOffset) - 1];
  return found?.baseOffset === baseOffset ? found : undefined;
}

export function isSameBatch(one: AssignedBatch | undefined, other: AssignedBatch): boolean {
  if (one === other) return true;
  if (one?.baseOffset !== other.baseOffset || one.leaderEpoch !== other.leaderEpoch) return false;
  const { ownedBytes } = one;
  if (ownedBytes === other.ownedBytes) return true;
  return ownedBytes.length === other.ownedBytes.length && ownedBytes.every((byte, at) => byte === other.ownedBytes[at]);
}

// The expected contents of one log. The model follows the effects of the core and the reports of the log, so that the
// checks can compare the model with the state of the core.

interface LogState {
  readonly generation: number;
  /** The expected batches of the log, possibly including batches that retention has deleted. */
  readonly batches: AssignedBatch[];
  /** Producer state before the first batch. */
  readonly producers: ProducerTable;
  end: Offset;
  written: Offset;
  durable: Offset;
}

export class DurableLogModel {
  #state: LogState;
  /** State of the log before the current truncation began. After a crash, the log may return to this state. */
  #untruncated: LogState | undefined;

  constructor({ logEndOffset, localLogStartOffset, generation }: PartitionView) {
    assert(logEndOffset === localLogStartOffset, 'P20: a newly placed replica must have an empty log');
    this.#state = emptyLog(generation, logEndOffset, emptyProducerTable);
  }

  get state(): Readonly<LogState> {
    return this.#state;
  }

  batchesFrom(end: Offset): readonly AssignedBatch[] {
    return this.#state.batches.filter(({ nextOffset }) => nextOffset > end);
  }

  onEffect(effect: PartitionEffect): void {
    if (effect.type === 'append') for (const batch of effect.batches) this.#append(batch);
    if (effect.type !== 'truncate' && effect.type !== 'reset') return;
    this.#untruncated ??= this.#state;
    const { generation } = effect;
    this.#state =
      effect.type === 'truncate'
        ? { ...upTo(this.#state, effect.end), generation }
        : emptyLog(generation, effect.logStartOffset, effect.producers);
  }

  onEvent(event: PartitionEvent): void {
    const state = this.#state;
    if (event.type === 'log-truncated') {
      // A truncation ends with a flush of the remaining log.
      this.#untruncated = undefined;
      state.written = state.end;
      state.durable = state.end;
    }
    if (event.type !== 'log-moved' || event.generation !== state.generation) return;
    state.written = offset(Math.max(state.written, event.written));
    state.durable = offset(Math.max(state.durable, event.durable));
    const { written, durable, end } = state;
    const isAppended = durable <= written && written <= end;
    assert(isAppended, 'the log must report only offsets that were appended', { written, durable, end });
  }

  /**
   * `mayHaveLost` is true if the disk has lost flushed data, or if records were acknowledged before they were flushed.
   */
  onRestart({ brokerId, generation, logEndOffset }: PartitionView, mayHaveLost: boolean): void {
    if (this.#untruncated !== undefined && generation <= this.#untruncated.generation) this.#state = this.#untruncated;
    this.#untruncated = undefined;
    const { end, durable } = this.#state;
    const facts = (): Facts => ({ broker: brokerId, logEndOffset, end, durable });
    assert(mayHaveLost || logEndOffset >= durable, 'P1: durable records must survive a restart', facts);
    assert(logEndOffset <= end, 'P13: a restart must not add records to the log', facts);
    this.#state = { ...upTo(this.#state, logEndOffset), generation, written: logEndOffset, durable: logEndOffset };
  }

  #append(batch: AssignedBatch): void {
    const { batches, end } = this.#state;
    const { baseOffset } = batch;
    assert(baseOffset === end, 'P13: a batch must start at the log end', () => ({ baseOffset, end }));
    batches.push(batch);
    this.#state.end = batch.nextOffset;
  }
}

function emptyLog(generation: number, start: Offset, producers: ProducerTable): LogState {
  return { generation, batches: [], producers, end: start, written: start, durable: start };
}

function upTo(state: LogState, end: Offset): LogState {
  const { written, durable } = state;
  const batches = state.batches.filter(({ nextOffset }) => nextOffset <= end);
  return { ...state, batches, end, written: written < end ? written : end, durable: durable < end ? durable : end };
}
