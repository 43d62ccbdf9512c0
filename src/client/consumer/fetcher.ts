/**
 * Fetches the records of all partitions of a consumer. The program gets up to `recordsPerTurn` records of one partition
 * before the fetcher moves to the next partition. `PartitionFetcher` reads one partition and executes the effects of
 * `PartitionFetchState`.
 */
import { assert, assertUnreachable } from '../../base/assert.ts';
import { offset, type LeaderEpoch, type Offset } from '../../base/positions.ts';
import type { Timer } from '../../ports/clock.ts';
import { frameBatch } from '../../record/frame.ts';
import type { FetchResult, PartitionRef, PartitionResult } from '../../wire/api/log-values.ts';
import type { ClientContext } from '../context.ts';
import { Deadline, type CallOptions } from '../deadline.ts';
import { errorOfPartition, OdradekError } from '../errors.ts';
import { findEpochEnd, findOffset } from '../leader-calls.ts';
import { partitionKey, type PartitionName, type ReadFrom, type TopicPartition } from '../topic-partition.ts';
import type { TypedTopic } from '../topic.ts';
import type { AssignedPartition, AssignmentChange, PartitionOffset } from './assignment.ts';
import {
  PartitionFetchState,
  type FetchFailure,
  type FetchRules,
  type FetchStateEffect,
  type FetchStateEvent,
  type LeaderQuery,
  type LeaderQueryResult,
  type MissingRecords,
} from './fetch-state.ts';
import type { ConsumerSettings } from './options.ts';
import { ReceivedEpochs, type EpochRange } from './received-epochs.ts';
import { bufferBytes, RecordBuffer, UnfinishedOffsets } from './record-buffer.ts';
import { BatchSource, ConsumedRecord } from './record.ts';
import { FetchStream } from './stream.ts';

/** Number of records that the program gets from one partition before it gets records from the next partition. */
const recordsPerTurn = 1_000;
/** Minimum buffer size for each partition, even if the consumer reads very many partitions. */
const partitionBytesMin = 64 * 1024;
/** A batch cannot be larger than the largest gRPC message. */
const batchBytesMax = 64 * 1024 * 1024;

export class Fetcher {
  readonly client: ClientContext;
  readonly fetchRules: FetchRules;
  /** True if the consumer reads only the records that exist when it starts. */
  readonly readsToTheEnd: boolean;
  readonly #settings: ConsumerSettings;
  #isClosed = false;
  readonly #partitions = new Map<string, PartitionFetcher>();
  readonly #streams = new Map<string, FetchStream>();
  /** Partitions that have records or an error for the program. The program reads the partitions in this order. */
  readonly #readable = new Set<PartitionFetcher>();
  readonly #waiting = new Set<() => void>();
  /** Partitions that have reported an error to the program. They resume fetching at the program's next read. */
  readonly #reportedFailures = new Set<PartitionFetcher>();
  readonly #stopListening: () => void;
  #current: PartitionFetcher | undefined;
  #failure: { readonly error: unknown; readonly isPermanent: boolean } | undefined;
  #latest: PartitionFetcher | undefined;
  #recordsInTurn = 0;
  #onOver: (() => void) | undefined;
  #timer: Timer | undefined;
  #timerAtMs = Infinity;

  constructor(client: ClientContext, settings: ConsumerSettings) {
    this.client = client;
    this.#settings = settings;
    this.readsToTheEnd = settings.until === 'end';
    const { outageMsMax, onMissing, bufferBytes: bytesMax } = settings;
    const partitions = this.#partitions;
    this.fetchRules = {
      outageMsMax,
      skipsMissing: onMissing !== 'fail',
      get bufferBytesMax() {
        return Math.max(partitionBytesMin, bytesMax / Math.max(1, partitions.size));
      },
    };
    this.#stopListening = client.metadata.onChange(() => {
      for (const partition of partitions.values()) partition.onMetadata();
    });
  }

  get partitions(): readonly PartitionFetcher[] {
    return [...this.#partitions.values()];
  }

  get isOver(): boolean {
    if (this.#isClosed) return this.#readable.size === 0;
    return this.readsToTheEnd && this.partitions.every(({ isAtEnd }) => isAtEnd);
  }

  find(place: PartitionRef): PartitionFetcher | undefined {
    return this.#partitions.get(partitionKey(place));
  }

  change({ added, removed }: AssignmentChange): void {
    if (this.#isClosed) return;
    for (const place of removed) {
      const partition = this.find(place);
      partition?.revoke();
      this.#partitions.delete(partitionKey(place));
      if (partition !== undefined) this.#onUnreadable(partition);
    }
    for (const assigned of added) {
      const partition = new PartitionFetcher(this, assigned);
      this.#partitions.set(partitionKey(assigned.place), partition);
      partition.start();
    }
  }

  get latest(): PartitionFetcher {
    assert(this.#latest !== undefined, 'the fetcher must have returned a record before `latest` is read');
    return this.#latest;
  }

  /**
   * Returns the next received record, or undefined if none is left. Throws the error of a partition that has failed.
   */
  take(): ConsumedRecord | undefined {
    if (this.#failure !== undefined) {
      const { error, isPermanent } = this.#failure;
      if (!isPermanent) this.#failure = undefined;
      throw error;
    }
    if (this.#reportedFailures.size > 0) this.#retryFailed();
    for (;;) {
      const partition = this.#current ?? this.#startTurn();
      if (partition === undefined) return undefined;
      const record = partition.take();
      if (record === undefined) {
        this.#onUnreadable(partition);
        continue;
      }
      this.#latest = partition;
      this.#recordsInTurn += 1;
      if (this.#recordsInTurn >= recordsPerTurn) this.#endTurn(partition);
      return record;
    }
  }

  /**
   * Adds received records of the current partition to `records`. Stops when `records` has `recordsMax` elements, or
   * when the partition has reached its limit of `recordsPerTurn`. Throws the same errors as `take`.
   */
  takeMore(records: ConsumedRecord[], recordsMax: number): void {
    const partition = this.#current;
    if (partition === undefined) return;
    const before = records.length;
    const end = Math.min(recordsMax, before + recordsPerTurn - this.#recordsInTurn);
    try {
      while (records.length < end) {
        const record = partition.take();
        if (record === undefined) return;
        records.push(record);
      }
    } finally {
      this.#recordsInTurn += records.length - before;
      if (this.#recordsInTurn >= recordsPerTurn) this.#endTurn(partition);
    }
  }

  /**
   * Waits until the program can read records or an error. The wait also ends when the consumer has returned its last
   * record, and at the timeout.
   */
  waitReadable({ timeoutMs = Infinity, signal }: CallOptions): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        timer?.cancel();
        signal?.removeEventListener('abort', done);
        this.#waiting.delete(done);
        resolve();
      };
      const timer = timeoutMs < Infinity ? this.client.clock.callAfterMs(timeoutMs, done) : undefined;
      signal?.addEventListener('abort', done);
      this.#waiting.add(done);
      if (this.#failure !== undefined || this.#readable.size > 0 || this.isOver || signal?.aborted === true) done();
    });
  }

  /** After `close`, waits until the fetcher has no more records for the program. */
  waitOver(): Promise<void> {
    return new Promise((resolve) => {
      this.#onOver = resolve;
      if (this.isOver) resolve();
    });
  }

  /**
   * Stops fetching from all partitions. With `keepsReceived`, the program can still read the records that were already
   * received.
   */
  close(keepsReceived: boolean): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#timer?.cancel();
    for (const partition of this.#partitions.values()) partition.stop();
    for (const stream of this.#streams.values()) stream.close();
    this.#streams.clear();
    if (!keepsReceived) {
      this.#readable.clear();
      this.#current = undefined;
      this.#onOver?.();
    }
    this.#notifyWaiting();
  }

  /** After this call, every read throws `error`. */
  fail(error: unknown): void {
    this.#failure = { error, isPermanent: true };
    this.#notifyWaiting();
  }

  /** Sets an error that only the next read throws. The argument undefined removes this error. */
  setTemporaryError(error: OdradekError | undefined): void {
    if (this.#failure?.isPermanent === true) return;
    this.#failure = error && { error, isPermanent: false };
    if (error !== undefined) this.#notifyWaiting();
  }

  streamTo(endpoint: string): FetchStream {
    const known = this.#streams.get(endpoint);
    if (known !== undefined) return known;
    const stream = new FetchStream(this.client, endpoint);
    this.#streams.set(endpoint, stream);
    return stream;
  }

  onReadable(partition: PartitionFetcher): void {
    if (partition.isReadable) this.#readable.add(partition);
    else this.#onUnreadable(partition);
    if (partition.isReadable || this.isOver) this.#notifyWaiting();
  }

  onFailureReported(partition: PartitionFetcher): void {
    this.#reportedFailures.add(partition);
  }

  /** Updates the timer that all partitions share. */
  onTimerChanged({ wakeAtMs }: PartitionFetcher): void {
    if (wakeAtMs >= this.#timerAtMs || this.#isClosed) return;
    const { clock } = this.client;
    this.#timer?.cancel();
    this.#timerAtMs = wakeAtMs;
    this.#timer = clock.callAfterMs(Math.max(0, wakeAtMs - clock.monotonicMs()), () => {
      this.#timerAtMs = Infinity;
      for (const partition of this.#partitions.values()) partition.step({ type: 'tick' });
    });
  }

  onMissing(place: TopicPartition, missing: MissingRecords): void {
    const problem = errorOfFailure({ type: 'missing', missing }, place);
    this.client.eventLog.emit('warn', 'the consumer skips missing records', problem.facts);
    const { onMissing } = this.#settings;
    if (typeof onMissing === 'function') onMissing(problem);
  }

  /**
   * Handles an undecodable record. Throws `problem` if the option `onUndecodable` is `fail`, and otherwise logs a
   * warning.
   */
  onUndecodable(problem: OdradekError): void {
    const { onUndecodable } = this.#settings;
    if (onUndecodable === 'fail') throw problem;
    const { record: _, ...facts } = problem.facts;
    this.client.eventLog.emit('warn', 'the consumer skips undecodable records', facts);
    if (onUndecodable !== 'skip') onUndecodable(problem);
  }

  #retryFailed(): void {
    const failed = [...this.#reportedFailures];
    this.#reportedFailures.clear();
    for (const partition of failed) partition.retry();
  }

  #startTurn(): PartitionFetcher | undefined {
    const [next] = this.#readable;
    if (next !== undefined) this.#recordsInTurn = 0;
    this.#current = next;
    return next;
  }

  #endTurn(partition: PartitionFetcher): void {
    this.#current = undefined;
    this.#readable.delete(partition);
    if (partition.isReadable) this.#readable.add(partition);
  }

  #onUnreadable(partition: PartitionFetcher): void {
    this.#readable.delete(partition);
    if (this.#current === partition) this.#current = undefined;
    if (this.#onOver !== undefined && this.isOver) this.#onOver();
  }

  #notifyWaiting(): void {
    for (const done of this.#waiting) done();
  }
}

export class PartitionFetcher {
  readonly place: TopicPartition;
  /** Offsets of the records that the program has read but not finished. */
  readonly unfinished = new UnfinishedOffsets();
  /**
   * True if the partition belongs to another consumer now. In that case, this program must not process any more records
   * of the partition.
   */
  isRevoked = false;
  readonly #fetcher: Fetcher;
  readonly #topic: TypedTopic;
  readonly #isOfGroup: boolean;
  /**
   * True if the decoding of a key or value can fail. In that case, the fetcher decodes each record before the program
   * gets it.
   */
  readonly #decodesEarly: boolean;
  readonly #fetchState: PartitionFetchState;
  readonly #buffer: RecordBuffer;
  readonly #epochs = new ReceivedEpochs();
  /**
   * Records that `run` has left unfinished, in offset order. The program gets them again, before the records in the
   * buffer.
   */
  #returned: ConsumedRecord[] = [];
  #batchSource: BatchSource | undefined;
  #unsubscribeCurrent: (() => void) | undefined;
  #hasStartOffset = false;
  /** Each partition has its own signal, because Node.js warns when a signal has many listeners. */
  readonly #stopping = new AbortController();
  #isPausedForRevocation = false;
  #finishedTo = 0;
  /**
   * Offset at which reading ends. It is undefined if the consumer reads indefinitely, or if the offset is not known
   * yet.
   */
  #end: Offset | undefined;
  #failure: { readonly error: unknown } | undefined;
  #isOutageReported = false;

  constructor(fetcher: Fetcher, { place, topic, from, isOfGroup = false }: AssignedPartition) {
    this.#fetcher = fetcher;
    this.place = place;
    this.#topic = topic;
    this.#isOfGroup = isOfGroup;
    this.#decodesEarly = topic.key.accepts !== 'anything' || topic.value.accepts !== 'anything';
    this.#fetchState = new PartitionFetchState(from, fetcher.fetchRules);
    this.#buffer = new RecordBuffer((bytes) => this.step({ type: 'consumed', bytes }));
    if (from.type !== 'offset') return;
    this.#restartAt(from.offset);
    if (from.leaderEpoch !== undefined)
      this.#epochs.add({ epoch: from.leaderEpoch, from: from.offset - 1, to: from.offset });
  }

  /**
   * Offset before which the program has finished all records. It is undefined until the consumer knows where to start
   * reading.
   */
  get position(): number | undefined {
    if (!this.#hasStartOffset) return this.unfinished.lowest;
    const next = this.#returned[0]?.offset ?? this.#buffer.next;
    return Math.max(Math.min(this.unfinished.lowest ?? next, next), this.#finishedTo);
  }

  /** The position with its leader epoch. It is undefined until the consumer knows where to start reading. */
  get offsetToCommit(): PartitionOffset | undefined {
    const { place, position } = this;
    if (position === undefined) return undefined;
    return { ...place, offset: position, leaderEpoch: this.#epochs.epochBefore(position) };
  }

  /**
   * Marks all records up to `last` as finished, even if the program is still processing some of them. If `last` was
   * lost, the new records at the lost offsets stay unfinished (R4).
   */
  finishThrough(last: ConsumedRecord): void {
    const end = Math.min(last.offset + 1, this.#epochs.endOf(last.leaderEpoch));
    this.#finishedTo = Math.max(this.#finishedTo, end);
  }

  /** Returns true if the partition has unfinished records, and all of them are at the offset `first` or later. */
  canFinishFrom(first: number): boolean {
    const { lowest } = this.unfinished;
    return lowest !== undefined && (first <= lowest || this.#finishedTo > lowest);
  }

  get hasUnreportedLoss(): boolean {
    const error = this.#failure?.error;
    return error instanceof OdradekError && error.facts['reason'] === 'lost';
  }

  get wakeAtMs(): number {
    return this.#fetchState.wakeAtMs;
  }

  get isReadable(): boolean {
    const hasSomething = this.#returned.length > 0 || this.#buffer.hasMore || this.#failure !== undefined;
    return hasSomething && !this.#fetchState.isPaused;
  }

  get isAtEnd(): boolean {
    return (
      this.#end !== undefined && this.#hasStartOffset && this.#returned.length === 0 && this.#buffer.next >= this.#end
    );
  }

  start(): void {
    if (this.#fetcher.readsToTheEnd) this.#findEnd().catch((problem: unknown) => this.#fail(problem));
    this.onMetadata();
  }

  onMetadata(): void {
    const { view } = this.#fetcher.client.metadata;
    // A consumer in a group reports no error for a deleted topic, because the group revokes the partitions of that
    // topic.
    const isDeleted = view.findTopicById(this.place.topicId) === undefined && !this.#isOfGroup;
    this.step(isDeleted ? { type: 'deleted' } : { type: 'leader', leader: view.findLeader(this.place) });
  }

  pause(): void {
    this.step({ type: 'pause' });
    this.#fetcher.onReadable(this);
  }

  /** Pauses a partition that the consumer must soon release. The program cannot resume this partition. */
  pauseForRevocation(): void {
    this.#isPausedForRevocation = true;
    this.pause();
  }

  resume(): void {
    if (this.#isPausedForRevocation) return;
    this.step({ type: 'resume' });
    this.#fetcher.onReadable(this);
  }

  seek(to: ReadFrom): void {
    this.unfinished.clear();
    this.#returned = [];
    this.#finishedTo = 0;
    this.#epochs.truncateTo(0);
    this.#failure = undefined;
    this.#hasStartOffset = false;
    this.step({ type: 'seek', to });
  }

  /** Stops fetching new records. The program can still read the records that were already received. */
  stop(): void {
    this.#stopping.abort();
    this.#unsubscribe();
  }

  revoke(): void {
    this.isRevoked = true;
    this.stop();
  }

  /** Returns the next received record of this partition, or undefined if none is left. Throws each error once. */
  take(): ConsumedRecord | undefined {
    if (this.#returned.length > 0) return this.#returned.shift();
    while (!this.isAtEnd) {
      const cursor = this.#buffer.takeNext();
      if (cursor !== undefined) {
        if (cursor !== this.#batchSource?.cursor) this.#batchSource = new BatchSource(this.#topic, this.place, cursor);
        const record = new ConsumedRecord(this.#batchSource);
        if (!this.#decodesEarly || this.#isDecodable(record)) return record;
        continue;
      }
      const problem = this.#buffer.takeProblem();
      if (problem !== undefined) {
        const { why, firstOffset: from, lastOffset: to } = problem;
        this.#fetcher.onUndecodable(undecodable(this.place, { why, from, to }));
        continue;
      }
      if (this.#failure === undefined) return undefined;
      const { error } = this.#failure;
      this.#failure = undefined;
      this.#fetcher.onFailureReported(this);
      throw error;
    }
    return undefined;
  }

  /**
   * Puts unfinished records back into the buffer, so that the program reads them again. The method ignores records that
   * the program had read before it called `seek`, and lost records.
   */
  returnRecords(records: readonly ConsumedRecord[]): void {
    const unfinished = records.filter(({ offset: at }) => this.unfinished.has(at));
    for (const { offset: at } of unfinished) this.unfinished.finish(at);
    const kept = unfinished.filter((record) => record.offset < this.#epochs.endOf(record.leaderEpoch));
    this.#returned = [...this.#returned, ...kept].sort((left, right) => left.offset - right.offset);
    if (!this.#stopping.signal.aborted) this.#fetcher.onReadable(this);
  }

  /**
   * Continues to read the partition after an error. If the cause of the error still exists, the program gets the same
   * error again.
   */
  retry(): void {
    this.step({ type: 'retry' });
    this.onMetadata();
  }

  /**
   * Returns true if the key and the value can be decoded. The method checks a field only if its `decode` function can
   * throw an error.
   */
  #isDecodable(record: ConsumedRecord): boolean {
    const { key, value } = this.#topic;
    let field = 'key';
    try {
      if (key.accepts === undefined || (key.accepts === 'anything-but-null' && record.isKeyNull)) void record.key;
      field = 'value';
      if (value.accepts === undefined || (value.accepts === 'anything-but-null' && record.isValueNull))
        void record.value;
      return true;
    } catch (cause) {
      const reason = cause instanceof Error ? cause.message : String(cause);
      const why = `the record ${field} does not have the type that the topic defines: ${reason}`;
      const { offset: at } = record;
      this.#fetcher.onUndecodable(undecodable(this.place, { why, from: at, to: at, record, cause }));
      return false;
    }
  }

  #unsubscribe(): void {
    this.#unsubscribeCurrent?.();
    this.#unsubscribeCurrent = undefined;
  }

  step(event: FetchStateEvent): void {
    if (this.#stopping.signal.aborted) return;
    const effects = this.#fetchState.step(event, this.#fetcher.client.clock.monotonicMs());
    for (const effect of effects) this.#perform(effect);
    this.#fetcher.onTimerChanged(this);
  }

  #perform(effect: FetchStateEffect): void {
    switch (effect.type) {
      case 'subscribe':
        return this.#subscribe(effect);
      case 'unsubscribe':
        return this.#unsubscribe();
      case 'query': {
        const { number: query } = effect;
        this.#queryLeader(effect.query).then(
          (result) => this.step({ type: 'query-answered', query, result, unread: this.#buffer.next }),
          (problem: unknown) => this.step({ type: 'query-failed', query, error: asError(problem) }),
        );
        return;
      }
      case 'restart':
        return this.#restartAt(effect.at);
      case 'missed':
        return this.#onMissed(effect.missing);
      case 'report-outage':
        return this.#reportOutage(effect.error);
      case 'report-recovery':
        return this.#reportRecovery();
      case 'refresh-metadata':
        return this.#fetcher.client.metadata.refresh();
      case 'fail':
        return this.#fail(errorOfFailure(effect.failure, this.place));
      default:
        assertUnreachable(effect);
    }
  }

  #reportOutage(error: OdradekError | undefined): void {
    const { eventLog, metadata } = this.#fetcher.client;
    // The client reports an outage of the whole cluster once, not for each partition.
    if (metadata.outage !== undefined) return;
    const { topic, partition } = this.place;
    const why = error?.message ?? 'the partition has no leader';
    eventLog.emit('warn', 'a partition cannot be read; the consumer keeps trying', { topic, partition, why });
    this.#isOutageReported = true;
  }

  #reportRecovery(): void {
    const { topic, partition } = this.place;
    const { eventLog } = this.#fetcher.client;
    if (this.#isOutageReported)
      eventLog.emit('info', 'the consumer can read a partition again after an outage', { topic, partition });
    this.#isOutageReported = false;
  }

  /**
   * Reports missing records. If the program's `onMissing` callback throws an error, the next read throws this error.
   */
  #onMissed(missing: MissingRecords): void {
    try {
      this.#fetcher.onMissing(this.place, missing);
    } catch (error) {
      this.#failure = { error };
      this.#fetcher.onReadable(this);
    }
  }

  #subscribe({ subscription, from, leader, endpoint }: Extract<FetchStateEffect, { type: 'subscribe' }>): void {
    const { topicId, partition } = this.place;
    const { rack, metadata } = this.#fetcher.client;
    this.#unsubscribeCurrent = this.#fetcher.streamTo(endpoint).subscribe({
      topicId,
      partition,
      leaderEpoch: leader.leaderEpoch,
      from,
      bytesMax: undefined,
      mayFollow: rack !== undefined,
      isolation: 'read-committed',
      onReply: (result) => this.#onReply(subscription, from, result),
      onLost: (error) => {
        this.#unsubscribeCurrent = undefined;
        metadata.refresh();
        this.step({ type: 'ended', subscription, error });
      },
    });
  }

  #onReply(subscription: number, from: Offset, result: PartitionResult<FetchResult>): void {
    if (result.problem !== undefined) {
      const { leader } = result.problem;
      this.#unsubscribeCurrent = undefined;
      this.step({ type: 'ended', subscription, error: errorOfPartition(result.problem, this.place) });
      if (leader?.brokerId !== undefined) this.#fetcher.client.metadata.onLeaderHint(this.place, leader);
      return;
    }
    const { ownedBatches: ownedBytes, next, aborted, nearest } = result;
    const ranges = epochRangesOf(ownedBytes, from);
    const epoch = ranges.at(-1)?.epoch;
    if (epoch === undefined || next <= from) {
      this.#unsubscribe();
      const message = `cannot decode the batches that were fetched from partition ${this.place.partition} of ${this.place.topic}`;
      const error = new OdradekError({ code: 'unreadable-reply', message, facts: { ...this.place } });
      return this.step({ type: 'ended', subscription, error });
    }
    this.#epochs.dropBefore(this.position ?? 0);
    for (const range of ranges) this.#epochs.add(range);
    const batches = { ownedBytes, next, aborted };
    this.#buffer.push(batches);
    const received = { bytes: bufferBytes(batches), next, epoch, nearEndpoint: nearest?.endpoint };
    this.step({ type: 'received', subscription, received });
    this.#fetcher.onReadable(this);
  }

  async #queryLeader(query: LeaderQuery): Promise<LeaderQueryResult> {
    const { client, fetchRules } = this.#fetcher;
    const { topic, partition } = this.place;
    const options = { timeoutMs: fetchRules.outageMsMax, signal: this.#stopping.signal };
    const time = new Deadline(client.clock, options, `find an offset in partition ${partition} of ${topic}`);
    switch (query.type) {
      case 'place': {
        const found = await findOffset(client, this.place, query.spec, time);
        // If no record has this timestamp or a later one, reading starts at the end.
        const place = found.offset ?? (await findOffset(client, this.place, { type: 'latest' }, time)).offset;
        return { type: 'place', offset: place ?? offset(0) };
      }
      case 'epoch-end':
        return { type: 'epoch-end', end: (await findEpochEnd(client, this.place, query.epoch, time)).end };
      case 'range': {
        const start = await findOffset(client, this.place, { type: 'earliest' }, time);
        // The core treats a position above `end` as a loss of records. A valid position can be above the last stable
        // offset, so this query requests the high watermark (`read-uncommitted`).
        const end = await findOffset(client, this.place, { type: 'latest' }, time, 'read-uncommitted');
        return { type: 'range', start: start.offset ?? offset(0), end: end.offset ?? offset(0) };
      }
      default:
        return assertUnreachable(query);
    }
  }

  async #findEnd(): Promise<void> {
    const result = await this.#queryLeader({ type: 'place', spec: { type: 'latest' } });
    if (result.type === 'place') this.#end = result.offset;
    this.#fetcher.onReadable(this);
  }

  #restartAt(at: Offset | undefined): void {
    this.#hasStartOffset = at !== undefined;
    const next = at ?? offset(0);
    // After an unclean election, new records reuse the offsets from `next` on. The program has not finished them.
    this.#finishedTo = Math.min(this.#finishedTo, next);
    this.#returned = this.#returned.filter((record) => record.offset < next);
    this.#epochs.truncateTo(next);
    this.#buffer.restartAt(next);
    if (this.#hasStartOffset) this.#fetcher.onReadable(this);
  }

  #fail(problem: unknown): void {
    this.#failure = { error: asError(problem) };
    this.#fetcher.onReadable(this);
  }
}

function errorOfFailure(failure: FetchFailure, { topic, partition }: PartitionName): OdradekError {
  const where = `partition ${partition} of ${topic}`;
  const facts = { topic, partition };
  switch (failure.type) {
    case 'missing': {
      const { reason, from, to } = failure.missing;
      const what =
        reason === 'deleted'
          ? 'were deleted before the consumer read them'
          : 'were lost: the log now ends earlier, or has different records at these offsets';
      return new OdradekError({
        code: 'records-missing',
        message: `offsets ${from} to ${to - 1} of ${where} ${what}; read again to skip these offsets, or set onMissing`,
        facts: { ...facts, reason, from, to: to - 1 },
      });
    }
    case 'outage':
      return new OdradekError({
        code: failure.error?.code ?? 'leader-not-available',
        message: `no broker has served ${where} before the timeout: ${failure.error?.message ?? 'the partition has no leader'}`,
        facts: { ...facts, option: 'outageMsMax' },
        cause: failure.error,
      });
    case 'refused':
      return failure.error;
    case 'deleted':
      return new OdradekError({
        code: 'unknown-topic',
        message: `the topic ${topic} was deleted, or the client has lost its permission for the topic`,
        facts,
      });
    default:
      return assertUnreachable(failure);
  }
}

/** Records that cannot be decoded, with the offsets from `from` to `to` (both inclusive). */
interface UndecodableRange {
  readonly why: string;
  readonly from: number;
  readonly to: number;
  readonly record?: ConsumedRecord;
  readonly cause?: unknown;
}

function undecodable({ topic, partition }: PartitionName, range: UndecodableRange): OdradekError {
  const { why, from, to, record, cause } = range;
  const which = from === to ? `the record at offset ${from}` : `the records at offsets ${from} to ${to}`;
  return new OdradekError({
    code: 'undecodable',
    message: `cannot decode ${which} of partition ${partition} of ${topic}: ${why}; read again to continue after this error, or set onUndecodable`,
    facts: { topic, partition, from, to, record },
    cause,
  });
}

/**
 * Returns the offset range of each epoch, without the offsets before `start`. The result is empty if the bytes are not
 * complete batches.
 */
function epochRangesOf(borrowedBytes: Uint8Array, start: Offset): readonly EpochRange[] {
  const ranges: EpochRange[] = [];
  for (let at = 0; at < borrowedBytes.length;) {
    const header = frameBatch(borrowedBytes, at, batchBytesMax);
    if (!header.ok || header.value.leaderEpoch < 0) return [];
    const { leaderEpoch, baseOffset, nextOffset, sizeBytes } = header.value;
    const last = ranges.at(-1);
    if (last?.epoch === leaderEpoch) last.to = nextOffset;
    else ranges.push({ epoch: leaderEpoch as LeaderEpoch, from: Math.max(baseOffset, start), to: nextOffset });
    at += sizeBytes;
  }
  return ranges;
}

function asError(problem: unknown): OdradekError {
  if (problem instanceof OdradekError) return problem;
  throw problem;
}
