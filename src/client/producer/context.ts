/**
 * The objects that are shared by all partitions of a producer: memory, streams to brokers, encoders, the producer id,
 * timers, and the delivery of results to the program.
 */
import { assert } from '../../base/assert.ts';
import { oncePerTurn } from '../../base/once-per-turn.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { BatchEncoder } from '../../record/encoder.ts';
import { initProducerRequestCodec, initProducerResponseCodec } from '../../wire/api/log.ts';
import type { ClientContext } from '../context.ts';
import { Deadline, jitteredRetryDelayMs, type CallOptions } from '../deadline.ts';
import { NodeSelector } from '../nodes.ts';
import { OutageLog } from '../outage-log.ts';
import type { ProducerBatch } from './batch.ts';
import type { DeliveryEvent, DeliveryOptions } from './delivery.ts';
import type { ProducerSettings } from './options.ts';
import { ProduceStream } from './stream.ts';

/**
 * `sendMany` and streams wait while more than this fraction of the memory is used. The rest of the memory is reserved
 * for `send`, which cannot wait and fails when the memory is full.
 */
const queuedShare = 3 / 4;

/** Counts the memory of all unsettled records. An unsettled record is not acknowledged yet, and has not failed. */
export class ProducerMemory {
  readonly #bytesMax: number;
  readonly #listeners = new Set<() => void>();
  #bytes = 0;
  /** Total size of all records that the program has sent with this producer, including acknowledged records. */
  reservedBytesTotal = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /**
   * True if `send` can add a record of any size. Because the size is not checked, the memory in use can exceed its
   * limit by one record.
   */
  get hasRoom(): boolean {
    return this.#bytes < this.#bytesMax;
  }

  /** True if `sendMany` and streams can add records. */
  get hasRoomForQueued(): boolean {
    return this.#bytes < this.#bytesMax * queuedShare;
  }

  reserve(bytes: number): void {
    this.#bytes += bytes;
    this.reservedBytesTotal += bytes;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
    assert(this.#bytes >= 0, 'C5: a producer must not release more memory than it has reserved', () => ({
      bytes,
      left: this.#bytes,
    }));
    if (!this.hasRoomForQueued) return;
    for (const onRoom of this.#listeners) onRoom();
  }

  /** Waits until `sendMany` and streams can add records. */
  waitForRoom(time: Deadline): Promise<true> {
    return time.waitFor({
      check: () => (this.hasRoomForQueued ? true : undefined),
      listen: (onRoom) => {
        this.#listeners.add(onRoom);
        return () => this.#listeners.delete(onRoom);
      },
    });
  }
}

/**
 * Limits the total size of the records whose `send` results the program gets in one turn of the event loop. Further
 * results wait for the next turn.
 */
const notifiedPerTurnBytesMax = 256 * 1024;
/** Maximum delay of a result. After this time, the limit `notifiedPerTurnBytesMax` does not apply to the result. */
const notifyDelayMsMax = 10;

interface PendingResult {
  readonly bytes: number;
  readonly notify: () => void;
}

/**
 * Limits the `send` results that the program gets in one turn of the event loop. A program usually sends a new record
 * when it gets a result. But the client transmits the new records only at the end of the turn. So with too many results
 * in one turn, the broker would be idle while the program adds new records.
 */
export class ResultNotifier {
  readonly #clock: Pick<Clock, 'callSoon' | 'monotonicMs'>;
  readonly #pending: (PendingResult & { readonly latestMs: number })[] = [];
  #notifiedBytes = 0;
  readonly #endTurnSoon: () => void;

  constructor(clock: Pick<Clock, 'callSoon' | 'monotonicMs'>) {
    this.#clock = clock;
    this.#endTurnSoon = oncePerTurn(clock, () => {
      this.#notifiedBytes = 0;
      if (this.#pending.length > 0) this.#notifySome();
    });
  }

  /** The program gets the results in the order in which they were added. */
  add({ bytes, notify }: PendingResult): void {
    this.#pending.push({ bytes, notify, latestMs: this.#clock.monotonicMs() + notifyDelayMsMax });
    if (this.#pending.length === 1) this.#notifySome();
  }

  notifyAll(): void {
    while (this.#pending.length > 0) this.#notifyNext();
  }

  #notifySome(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#endTurnSoon();
    for (let [next] = this.#pending; next !== undefined; [next] = this.#pending) {
      if (this.#notifiedBytes >= notifiedPerTurnBytesMax && nowMs < next.latestMs) return;
      this.#notifyNext();
    }
  }

  #notifyNext(): void {
    const result = this.#pending.shift();
    this.#notifiedBytes += result?.bytes ?? 0;
    result?.notify();
  }
}

const initProducer = {
  method: 'odradek.v1.LogService/InitProducer',
  codecs: [initProducerRequestCodec, initProducerResponseCodec],
  // The client may repeat this request after a lost reply. The producer id in the lost reply is wasted, but the cluster
  // has enough producer ids.
  effect: 'repeatable',
  purpose: 'get a producer id',
} as const;

/** Returns a new producer id. With `newest`, the id is greater than all ids that the cluster has assigned before. */
export async function requestProducerId(
  { caller, metadata, nodes, random }: ClientContext,
  newest: boolean,
  options: CallOptions,
): Promise<number> {
  // Only brokers assign producer ids. The configured addresses may belong to other nodes, so the client uses the
  // addresses of the brokers in the metadata.
  const { endpoints } = metadata.view;
  const brokers =
    endpoints.length === 0
      ? nodes
      : new NodeSelector(endpoints, () => endpoints, random.integerBelow(endpoints.length));
  const { producerId } = await caller.call({ ...initProducer, request: { newest } }, options, brokers);
  return producerId;
}

/**
 * Size limits of a new batch, as fractions of `batchBytes`. The array index is the number of other unsettled batches.
 * Smaller batches let the program and the broker work at the same time. With only one large batch, the program and the
 * broker would wait for each other.
 */
const fullShares = [1 / 4, 1 / 4, 1 / 2] as const;
/** Maximum number of unused encoders that the producer keeps. Each encoder keeps the memory of its largest batch. */
const spareEncodersMax = 32;

interface ActivePartition {
  readonly isIdle: boolean;
  readonly wakeAtMs: number;
  onTurnEnd(): void;
  step(event: DeliveryEvent<ProducerBatch>): void;
}

export class ProducerContext {
  readonly client: ClientContext;
  readonly settings: ProducerSettings;
  readonly memory: ProducerMemory;
  readonly notifier: ResultNotifier;
  /** Logs warnings about partitions that accept no records. */
  readonly outages: OutageLog;
  readonly delivery: DeliveryOptions;
  readonly #streams = new Map<string, ProduceStream>();
  readonly #encoders: BatchEncoder[] = [];
  readonly #active = new Set<ActivePartition>();
  /** Partitions for which the producer has opened a batch in this turn of the event loop. */
  #openedBatches: ActivePartition[] = [];
  readonly #endTurnSoon: () => void;
  /**
   * Batches that are not acknowledged yet. The map stores a number for each batch, and later batches have higher
   * numbers.
   */
  readonly #unsettled = new Map<ProducerBatch, number>();
  readonly #settledListeners = new Set<() => void>();
  #lastBatchNumber = 0;
  #timer: Timer | undefined;
  #timerAtMs = Infinity;
  #wallMs: number | undefined;
  #producerId: Promise<number | undefined> | undefined;
  #latestId: number | undefined;
  readonly #closing = new AbortController();

  constructor(client: ClientContext, settings: ProducerSettings) {
    this.client = client;
    this.settings = settings;
    this.memory = new ProducerMemory(settings.bufferedBytesMax);
    this.notifier = new ResultNotifier(client.clock);
    this.outages = new OutageLog(client, {
      warning: 'the producer cannot write to a partition and keeps trying',
      recovery: 'the producer can write to a partition again after an outage',
    });
    this.#endTurnSoon = oncePerTurn(client.clock, () => this.endTurn());
    this.delivery = {
      lingerMs: settings.lingerMs,
      deliveryMsMax: settings.deliveryTimeoutMs,
      pauseMs: (failures) => jitteredRetryDelayMs(failures, client.random),
    };
  }

  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  get hasProducerId(): boolean {
    return this.#latestId !== undefined;
  }

  /**
   * The producer reads the clock only once in each turn of the event loop, because a call for each record would be
   * slow.
   */
  get wallMs(): number {
    if (this.#wallMs === undefined) {
      this.#wallMs = Math.floor(this.client.clock.wallMs());
      this.#endTurnSoon();
    }
    return this.#wallMs;
  }

  streamTo(endpoint: string): ProduceStream {
    const known = this.#streams.get(endpoint);
    if (known !== undefined) return known;
    const stream = new ProduceStream(this.client, endpoint, this.settings.acks);
    this.#streams.set(endpoint, stream);
    return stream;
  }

  takeEncoder(): BatchEncoder {
    const { batchBytes, recordBytesMax, compression } = this.settings;
    const options = { batchBytesTarget: batchBytes, batchBytesMax: recordBytesMax, codec: compression };
    return this.#encoders.pop() ?? new BatchEncoder(options);
  }

  returnEncoder(encoder: BatchEncoder): void {
    if (this.#encoders.length < spareEncodersMax) this.#encoders.push(encoder);
  }

  /**
   * Passes the producer id to a partition. All partitions of a producer use the same id. `oldId` is an id that the
   * partition's leader has rejected. If the producer still uses `oldId`, the method first requests a new id.
   */
  requestProducerId(partition: ActivePartition, oldId?: number): void {
    if (oldId !== undefined && oldId === this.#latestId) this.#producerId = undefined;
    this.#producerId ??= this.#initProducer(oldId !== undefined);
    void this.#producerId.then((producerId) => {
      if (producerId !== undefined) partition.step({ type: 'producer', producerId });
    });
  }

  get fullBytes(): number {
    return this.settings.batchBytes * (fullShares[this.#unsettled.size] ?? 1);
  }

  onBatchOpened(partition: ActivePartition, batch: ProducerBatch): void {
    this.#unsettled.set(batch, (this.#lastBatchNumber += 1));
    this.#openedBatches.push(partition);
    this.#active.add(partition);
    this.#endTurnSoon();
  }

  /** Decides when the producer sends each batch that it has opened in this turn of the event loop. */
  endTurn(): void {
    this.#wallMs = undefined;
    const partitions = this.#openedBatches;
    this.#openedBatches = [];
    for (const partition of partitions) partition.onTurnEnd();
  }

  onStepped(partition: ActivePartition): void {
    if (partition.isIdle) this.#active.delete(partition);
    else this.#active.add(partition);
    if (this.#active.size === 0) this.#setTimer(Infinity);
    else if (partition.wakeAtMs < this.#timerAtMs) this.#setTimer(partition.wakeAtMs);
  }

  /** Sends all records without waiting for `lingerMs`, and waits until all batches are acknowledged or have failed. */
  flush(time: Deadline): Promise<true> {
    const latest = this.#lastBatchNumber;
    for (const partition of this.#active) partition.step({ type: 'flush' });
    return time.waitFor({
      check: () => {
        for (const number of this.#unsettled.values()) if (number <= latest) return undefined;
        return true;
      },
      listen: (onChange) => {
        this.#settledListeners.add(onChange);
        return () => this.#settledListeners.delete(onChange);
      },
    });
  }

  onHalved(batch: ProducerBatch, halves: readonly ProducerBatch[]): void {
    const number = this.#unsettled.get(batch) ?? this.#lastBatchNumber;
    this.#unsettled.delete(batch);
    for (const half of halves) this.#unsettled.set(half, number);
  }

  onSettled(batch: ProducerBatch): void {
    this.#unsettled.delete(batch);
    for (const onChange of this.#settledListeners) onChange();
  }

  close(): void {
    this.#closing.abort();
    this.#setTimer(Infinity);
    for (const stream of this.#streams.values()) stream.close();
    this.notifier.notifyAll();
  }

  /**
   * Requests a producer id, and retries until the cluster returns one. Returns undefined if the program closes the
   * producer first.
   */
  async #initProducer(newest: boolean): Promise<number | undefined> {
    const { clock, eventLog, random } = this.client;
    const { signal } = this;
    const time = new Deadline(clock, { timeoutMs: Infinity, signal }, initProducer.purpose);
    for (let attempts = 1; !signal.aborted; attempts += 1) {
      try {
        this.#latestId = await requestProducerId(this.client, newest, { signal });
        return this.#latestId;
      } catch (problem) {
        eventLog.emit('debug', 'the producer waits for a producer id', { problem });
        // `caller.call` waits and retries only after temporary errors. After other errors it fails at once, so this
        // loop needs its own delay.
        await time.sleep(jitteredRetryDelayMs(attempts, random));
      }
    }
    return undefined;
  }

  /** Sets the timer that all partitions of the producer share. */
  #setTimer(atMs: number): void {
    const { clock } = this.client;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#timerAtMs = atMs;
    if (atMs < Infinity)
      this.#timer = clock.callAfterMs(Math.max(0, atMs - clock.monotonicMs()), () => this.#onTimer());
  }

  #onTimer(): void {
    const nowMs = this.client.clock.monotonicMs();
    this.#timerAtMs = Infinity;
    let nextMs = Infinity;
    for (const partition of this.#active) {
      if (partition.wakeAtMs <= nowMs) partition.step({ type: 'time' });
      nextMs = Math.min(nextMs, partition.wakeAtMs);
    }
    if (nextMs < this.#timerAtMs) this.#setTimer(nextMs);
  }
}
