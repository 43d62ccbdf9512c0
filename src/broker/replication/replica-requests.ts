/**
 * Handles client requests to one replica: passes each request to the partition core, and reads the records for the
 * fetches that the core allows.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import type { ProducerId } from '../../base/ids.ts';
import type { Offset } from '../../base/positions.ts';
import type { ReadBuffer } from '../../base/read-buffer.ts';
import type { IsolationLevel, AbortedTransaction } from '../../base/transactions.ts';
import { newBatch } from '../../partition/batch.ts';
import type {
  FetchProblem,
  FetchReadyEffect,
  PartitionEffect,
  PartitionEvent,
  RequestId,
} from '../../partition/events.ts';
import { canOtherReplicaLead } from '../../partition/metadata.ts';
import type { ProducerState } from '../../partition/producer-state.ts';
import type { OpenTransaction } from '../../partition/transactions.ts';
import type { PartitionView } from '../../partition/view.ts';
import type { Clock } from '../../ports/clock.ts';
import type { LogDisk } from '../../storage/log/disk.ts';
import type { PartitionLog } from '../../storage/log/log.ts';
import type { ReadProblem } from '../../storage/log/settings.ts';
import type {
  DeleteRecordsArguments,
  DeleteRecordsOutcome,
  EpochEndOutcome,
  EpochEndArguments,
  FetchArguments,
  FetchOutcome,
  ListOffsetOutcome,
  ReplicaPosition,
  ListOffsetArguments,
  PartitionHandle,
  PendingRequest,
  ProduceArguments,
  ProduceOutcome,
  SearchLimit,
} from '../partition-handles.ts';
import { AbortedSearch, searchReadBytes } from './aborted-search.ts';
import type { AppendStats } from './replica-pushes.ts';

export type RequestEndEffect = Extract<PartitionEffect, { readonly requestId: RequestId }>;

export interface ReplicaRequestsOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly appendStats: Pick<AppendStats, 'produceLatency'>;
  readonly view: PartitionView;
  readonly log: PartitionLog;
  readonly disk: Pick<LogDisk, 'isFull'>;
  readonly submit: (event: PartitionEvent) => boolean;
  readonly onDamage: (from: Offset, to: Offset) => void;
  readonly onReadFailed: (cause: unknown) => void;
}

interface WaitingFetch {
  readonly bytesMax: number;
  readonly isolation: IsolationLevel | undefined;
  readonly into: ReadBuffer | undefined;
  readonly searchLimit: SearchLimit;
  readonly resolve: (outcome: FetchOutcome) => void;
}

type FoundOffset = Omit<Extract<ListOffsetOutcome, { type: 'found' }>, 'offset'>;

const noLimit: SearchLimit = { remainingBytes: Infinity, isCancelled: () => false };
const overloaded = { type: 'limit-reached', limit: 'eventsWaitingMax' } as const;

export class ReplicaRequests implements PartitionHandle {
  readonly #options: ReplicaRequestsOptions;
  readonly #produces = new Map<RequestId, (outcome: ProduceOutcome) => void>();
  readonly #fetches = new Map<RequestId, WaitingFetch>();
  readonly #deletes = new Map<RequestId, (outcome: DeleteRecordsOutcome) => void>();
  #abortedSearch: AbortedSearch | undefined;
  /** The produce request whose latency is being measured. Only one request is measured at a time. */
  #measured: { readonly requestId: RequestId; readonly sinceMs: number } | undefined;
  #lastId = 0;
  #isOver = false;

  constructor(options: ReplicaRequestsOptions) {
    this.#options = options;
  }

  get logStartOffset(): Offset {
    return this.#options.view.logStartOffset;
  }

  get logPosition(): ReplicaPosition {
    const { logEndOffset: endOffset, latestEpoch: epoch } = this.#options.log;
    return { endOffset, epoch };
  }

  get producers(): readonly ProducerState[] {
    return this.#options.view.producerTable.producers;
  }

  get openTransactions(): readonly OpenTransaction[] {
    return this.#options.view.transactions.openTransactions;
  }

  findTransaction(producer: ProducerId): OpenTransaction | undefined {
    return this.#options.view.transactions.findOpen(producer);
  }

  produce(request: ProduceArguments, onOutcome: (outcome: ProduceOutcome) => void): void {
    const { acks, ownedBatch, leaderEpoch, deadlineMs, client, verification, transactionStart } = request;
    const { expectedEndOffset, isOwnerUnverified } = request;
    // If this replica is not the leader, the client needs the address of the leader rather than an error about the
    // disk.
    if (this.#options.disk.isFull && this.#options.view.role === 'leader' && request.usesDiskReserve !== true)
      return onOutcome({ type: 'refused', problem: { type: 'disk-full' } });
    const requestId = this.#nextId();
    if (acks !== 'none') this.#produces.set(requestId, onOutcome);
    if (acks === 'all') this.#measured ??= { requestId, sinceMs: this.#options.clock.monotonicMs() };
    const batch = newBatch(ownedBatch);
    const isQueued = this.#submit({
      type: 'produce',
      requestId,
      acks,
      batch,
      leaderEpoch,
      deadlineMs,
      client,
      verification,
      isOwnerUnverified,
      transactionStart,
      expectedEndOffset,
    });
    if (acks === 'none')
      onOutcome({ type: 'done', baseOffset: undefined, logStartOffset: this.#options.view.logStartOffset });
    else if (!isQueued) this.#onProduced(requestId, this.#findRefusal());
  }

  fetch(request: FetchArguments): PendingRequest<FetchOutcome> {
    const { from, bytesMin, bytesMax, allowFollower, isolation, leaderEpoch, deadlineMs, buffer } = request;
    const { searchLimit = noLimit } = request;
    const requestId = this.#nextId();
    const outcome = new Promise<FetchOutcome>((resolve) => {
      this.#fetches.set(requestId, { bytesMax, isolation, into: buffer, searchLimit, resolve });
    });
    const event = {
      type: 'fetch',
      requestId,
      from,
      bytesMin,
      allowFollower,
      isolation,
      leaderEpoch,
      deadlineMs,
    } as const;
    if (!this.#submit(event)) this.#onFetched(requestId, this.#findRefusal());
    return { outcome, cancel: () => this.#cancelFetch(requestId) };
  }

  async listOffset({ spec, leaderEpoch, isolation }: ListOffsetArguments): Promise<ListOffsetOutcome> {
    const { view } = this.#options;
    const problem = this.#isOver ? notHosted : view.findLeaderProblem(leaderEpoch);
    if (problem !== undefined) return { type: 'refused', problem };
    const { metadata } = view;
    const end = isolation === 'read-committed' ? view.visibleStableOffset : view.visibleHighWatermark;
    assert(metadata !== undefined && end !== undefined, 'an established leader must know its high watermark');
    const answer = { type: 'found', timestampMs: undefined, leaderEpoch: metadata.leaderEpoch } as const;
    switch (spec.type) {
      case 'earliest':
        return { ...answer, offset: view.logStartOffset };
      case 'latest':
        return { ...answer, offset: end };
      case 'at-time':
        return this.#findByTime(spec.timestampMs, end, answer);
      case 'latest-time':
        return this.#findLatestTime(end, answer);
      default:
        return assertUnreachable(spec);
    }
  }

  epochEnd({ epoch, leaderEpoch }: EpochEndArguments): EpochEndOutcome {
    const { view } = this.#options;
    const problem = this.#isOver ? notHosted : view.findLeaderProblem(leaderEpoch);
    if (problem !== undefined) return { type: 'refused', problem };
    const result = view.endOfEpoch(epoch);
    return { type: 'found', epoch: result?.epoch, endOffset: result?.end };
  }

  deleteRecords({ before, leaderEpoch, deadlineMs }: DeleteRecordsArguments): Promise<DeleteRecordsOutcome> {
    const requestId = this.#nextId();
    return new Promise((resolve) => {
      this.#deletes.set(requestId, resolve);
      if (!this.#submit({ type: 'delete-records', requestId, before, leaderEpoch, deadlineMs }))
        this.#onDeleted(requestId, this.#findRefusal());
    });
  }

  onRequestEnded(effect: RequestEndEffect): void {
    const { requestId } = effect;
    switch (effect.type) {
      case 'produce-done': {
        const { logStartOffset } = this.#options.view;
        return this.#onProduced(requestId, { type: 'done', baseOffset: effect.baseOffset, logStartOffset });
      }
      case 'produce-refused':
        return this.#onProduced(requestId, { type: 'refused', problem: effect.problem });
      case 'produce-outcome-unknown':
        return this.#onProduced(requestId, { type: 'outcome-unknown', why: effect.why });
      case 'fetch-ready':
        return this.#read(effect);
      case 'fetch-refused':
        return this.#onFetched(requestId, { type: 'refused', problem: effect.problem });
      case 'records-deleted':
        return this.#onDeleted(requestId, { type: 'done', logStartOffset: effect.logStartOffset });
      case 'delete-refused':
        return this.#onDeleted(requestId, { type: 'refused', problem: effect.problem });
      case 'delete-outcome-unknown':
        return this.#onDeleted(requestId, { type: 'outcome-unknown', why: effect.why });
      default:
        return assertUnreachable(effect);
    }
  }

  /** Unanswered produce requests get an unknown outcome, because other replicas may still commit their batches. */
  close(): void {
    this.#isOver = true;
    for (const requestId of this.#produces.keys())
      this.#onProduced(requestId, { type: 'outcome-unknown', why: 'leadership-lost' });
    for (const requestId of this.#fetches.keys()) this.#onFetched(requestId, { type: 'gone' });
    for (const requestId of this.#deletes.keys())
      this.#onDeleted(requestId, { type: 'outcome-unknown', why: 'leadership-lost' });
  }

  #submit(event: PartitionEvent): boolean {
    return !this.#isOver && this.#options.submit(event);
  }

  #nextId(): RequestId {
    this.#lastId += 1;
    return this.#lastId as RequestId;
  }

  #findRefusal(): { readonly type: 'refused'; readonly problem: typeof overloaded | typeof notHosted } {
    return { type: 'refused', problem: this.#isOver ? notHosted : overloaded };
  }

  #onProduced(requestId: RequestId, outcome: ProduceOutcome): void {
    const onOutcome = this.#produces.get(requestId);
    this.#produces.delete(requestId);
    if (this.#measured?.requestId === requestId) {
      const { clock, appendStats } = this.#options;
      const nowMs = clock.monotonicMs();
      if (outcome.type === 'done') appendStats.produceLatency.observe(nowMs - this.#measured.sinceMs, nowMs);
      this.#measured = undefined;
    }
    onOutcome?.(outcome);
  }

  #onFetched(requestId: RequestId, outcome: FetchOutcome): void {
    const waiting = this.#fetches.get(requestId);
    this.#fetches.delete(requestId);
    waiting?.resolve(outcome);
  }

  #onDeleted(requestId: RequestId, outcome: DeleteRecordsOutcome): void {
    const resolve = this.#deletes.get(requestId);
    this.#deletes.delete(requestId);
    resolve?.(outcome);
  }

  #cancelFetch(requestId: RequestId): void {
    if (!this.#fetches.has(requestId)) return;
    this.#options.submit({ type: 'fetch-cancelled', requestId });
    this.#onFetched(requestId, { type: 'gone' });
  }

  #read(ready: FetchReadyEffect): void {
    const { requestId, from, upTo } = ready;
    const waiting = this.#fetches.get(requestId);
    if (waiting === undefined) return;
    const { log, view } = this.#options;
    const answerNothing = (aborted: [] | undefined): void =>
      this.#onFetched(requestId, readOutcome(ready, new Uint8Array(0), from, aborted));
    if (from === upTo || waiting.bytesMax === 0) return answerNothing(undefined);
    const onFailed = (cause: unknown): void => {
      this.#onFetched(requestId, { type: 'gone' });
      this.#options.onReadFailed(cause);
    };
    const { segmentSwapCount } = log;
    const isCommitted = waiting.isolation === 'read-committed';
    // If the broker must search the log for aborted transactions, it reads every record of the response twice. To limit
    // this work, the broker returns fewer bytes in this response.
    const needsSearch = isCommitted && from < view.transactions.missingBelow;
    const bytesMax = needsSearch ? Math.min(searchReadBytes, waiting.bytesMax) : waiting.bytesMax;
    log.read({ from, bytesMax, below: upTo, check: 'whole', into: waiting.into }).then((read) => {
      if (!read.ok) return this.#onReadProblem(requestId, read.problem);
      const { ownedBytes, nextOffset } = read.value;
      const answer = (aborted: readonly AbortedTransaction[] | undefined): void => {
        // If compaction removes aborted records between the read and the search, the search does not find their
        // transactions. The method therefore reads the records again.
        if (aborted !== undefined && log.segmentSwapCount !== segmentSwapCount) return this.#read(ready);
        this.#onFetched(requestId, readOutcome(ready, ownedBytes, nextOffset, aborted));
      };
      if (!isCommitted) return answer(undefined);
      // If retention has deleted the segment during the read, the aborted transactions are no longer known.
      if (from < view.localLogStartOffset)
        return this.#onFetched(requestId, { type: 'refused', problem: this.#outOfRange() });
      const { transactions, highWatermark } = view;
      if (from >= transactions.missingBelow) return answer(transactions.abortedBetween(from, nextOffset));
      this.#abortedSearch ??= new AbortedSearch(log);
      this.#abortedSearch.find({ from, next: nextOffset, highWatermark }, waiting.searchLimit).then((found) => {
        if (!found.ok) this.#onReadProblem(requestId, found.problem);
        else if (found.value === undefined) answerNothing([]);
        else answer(found.value);
      }, onFailed);
    }, onFailed);
  }

  #onReadProblem(requestId: RequestId, problem: ReadProblem): void {
    if (problem.type !== 'damaged') return this.#onFetched(requestId, { type: 'refused', problem: this.#outOfRange() });
    const { from, to } = problem.range;
    const { metadata, brokerId } = this.#options.view;
    const canRetry = metadata !== undefined && canOtherReplicaLead(metadata, brokerId);
    this.#onFetched(requestId, { type: 'damaged', from, to, canRetry });
    this.#options.onDamage(from, to);
  }

  async #findByTime(timestampMs: number, below: Offset, answer: FoundOffset): Promise<ListOffsetOutcome> {
    const { view, log, onDamage, onReadFailed } = this.#options;
    const result = await log.findByTime(timestampMs, below, view.logStartOffset).catch(onReadFailed);
    // This replica has failed, so the client has to send the request to another replica.
    if (result === undefined) return { type: 'refused', problem: notHosted };
    if (!result.ok) {
      if (result.problem.type === 'damaged') onDamage(result.problem.range.from, result.problem.range.to);
      return { type: 'refused', problem: result.problem.type === 'damaged' ? notHosted : this.#outOfRange() };
    }
    if (result.value === undefined) return { ...answer, offset: undefined };
    const { baseOffset, maxTimestampMs } = result.value;
    return {
      ...answer,
      offset: baseOffset > view.logStartOffset ? baseOffset : view.logStartOffset,
      timestampMs: maxTimestampMs,
    };
  }

  /**
   * Finds the record with the latest timestamp in the log. If that record is deleted or not committed yet, a binary
   * search finds the latest timestamp among the records that clients can read.
   */
  async #findLatestTime(below: Offset, answer: FoundOffset): Promise<ListOffsetOutcome> {
    let latest: ListOffsetOutcome = { ...answer, offset: undefined };
    let wantedMs = this.#options.log.maxTimestampMs;
    // Invariant of the binary search: the latest timestamp among the readable records is at least `foundMs`, and less
    // than `missingMs`.
    let foundMs = -1;
    let missingMs = wantedMs + 1;
    while (foundMs + 1 < missingMs) {
      const found = await this.#findByTime(wantedMs, below, answer);
      if (found.type !== 'found') return found;
      if (found.offset === undefined) missingMs = wantedMs;
      else {
        latest = found;
        foundMs = found.timestampMs ?? wantedMs;
      }
      wantedMs = Math.floor((foundMs + missingMs) / 2);
    }
    return latest;
  }

  #outOfRange(): Extract<FetchProblem, { type: 'offset-out-of-range' }> {
    const { logStartOffset, highWatermark } = this.#options.view;
    return { type: 'offset-out-of-range', logStartOffset, highWatermark };
  }
}

const notHosted = { type: 'not-leader', leader: undefined, leaderEpoch: undefined } as const;

function readOutcome(
  { highWatermark, lastStableOffset, logStartOffset, leaderEpoch }: FetchReadyEffect,
  ownedBytes: Uint8Array,
  next: Offset,
  aborted: readonly AbortedTransaction[] | undefined,
): FetchOutcome {
  const offsets = { next, highWatermark, lastStableOffset, logStartOffset };
  return { type: 'read', ownedBytes, ...offsets, leaderEpoch, aborted };
}
