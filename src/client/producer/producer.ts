/**
 * A producer sends records: one by one, many at once, or from a stream. A producer gives the guarantees C1 to C5 of
 * README.md.
 */
import type { ClientContext, ClientMember, CloseOptions } from '../context.ts';
import { Deadline, type CallOptions } from '../deadline.ts';
import { describeValue, OdradekError } from '../errors.ts';
import { tracedSend, tracedSendMany, type Telemetry } from '../telemetry.ts';
import {
  checkRecord,
  encoderOf,
  mapEach,
  type AnyIterable,
  type RecordToSend,
  type TypedRecord,
  type TypedTopic,
} from '../topic.ts';
import { SendManyProgress, type WrittenRecord } from './batch.ts';
import { ProducerContext } from './context.ts';
import { producerSettings, type ProducerOptions } from './options.ts';
import { TopicSender } from './sender.ts';

const closeTimeoutMsDefault = 10_000;
/** Each time `sendMany` has added this many bytes, it lets the event loop handle other events. */
const appendedPerTurnBytesMax = 1024 * 1024;
/**
 * Maximum number of records that wait in the stream that `writable` returns. At this limit, the stream pauses its
 * source until the producer has taken some records.
 */
const streamRecordsMax = 1_024;

export class Producer implements ClientMember, AsyncDisposable {
  readonly #client: ClientContext;
  readonly #context: ProducerContext;
  /**
   * The topics that the producer has looked up. A topic enters this map only after the calls that waited for its lookup
   * have added their records. So later calls cannot overtake the earlier calls.
   */
  readonly #topics = new Map<string, TopicSender>();
  readonly #lookups = new Map<string, Promise<TopicSender>>();
  readonly #senders = new Set<TopicSender>();
  #sendManyCalls = 0;
  #onSentMany: (() => void) | undefined;
  readonly #stopListening: () => void;
  #closing: Promise<void> | undefined;

  constructor(client: ClientContext, options: ProducerOptions) {
    this.#client = client;
    this.#context = new ProducerContext(client, producerSettings(options));
    this.#stopListening = client.metadata.onChange(() => this.#onMetadata());
  }

  /**
   * Sends a record. The promise resolves when the record is acknowledged. If the program sends several records without
   * awaiting each one, they share batches. If the buffer of the producer is full, `send` fails with `buffer-full`.
   * `sendMany` and `writable` wait instead.
   */
  send(topic: string, record: RecordToSend): Promise<WrittenRecord>;
  send<Key, Value>(
    topic: TypedTopic<unknown, unknown, Key, Value>,
    record: TypedRecord<Key, Value>,
  ): Promise<WrittenRecord>;
  send(topic: string | TypedTopic, record: RecordToSend): Promise<WrittenRecord> {
    if (typeof topic !== 'string') return this.#sendTyped(topic, record);
    const { telemetry } = this.#client;
    return telemetry === undefined ? this.#sendNow(topic, record) : this.#sendTraced(telemetry, topic, record);
  }

  /**
   * Sends a record with a trace. This code is not part of `send`, because a closure in `send` would allocate memory at
   * each call, even without telemetry.
   */
  #sendTraced(telemetry: Telemetry, topic: string, record: RecordToSend): Promise<WrittenRecord> {
    return tracedSend(telemetry, topic, record, (traced) => this.#sendNow(topic, traced));
  }

  #sendNow(topic: string, record: RecordToSend): Promise<WrittenRecord> {
    const sender = this.#topics.get(topic);
    return sender === undefined ? this.#sendWhenFound(topic, record) : this.#sendTo(sender, record);
  }

  /**
   * Sends many records. The promise resolves with the number of records when all of them are acknowledged. `sendMany`
   * waits while the buffer of the producer is full.
   */
  sendMany(topic: string, records: AnyIterable<RecordToSend>, options?: CallOptions): Promise<number>;
  sendMany<Key, Value>(
    topic: TypedTopic<unknown, unknown, Key, Value>,
    records: AnyIterable<TypedRecord<Key, Value>>,
    options?: CallOptions,
  ): Promise<number>;
  async sendMany(
    topic: string | TypedTopic,
    records: AnyIterable<RecordToSend>,
    options: CallOptions = {},
  ): Promise<number> {
    const encode = encoderOf(topic);
    checkRecords(records);
    const [name, encoded] = typeof topic === 'string' ? [topic, records] : [topic.name, mapEach(records, encode)];
    const { telemetry } = this.#client;
    const sendAll = (all: AnyIterable<RecordToSend>): Promise<number> => this.#sendAll(name, all, options);
    this.#sendManyCalls += 1;
    try {
      return await (telemetry === undefined ? sendAll(encoded) : tracedSendMany(telemetry, name, encoded, sendAll));
    } finally {
      this.#sendManyCalls -= 1;
      this.#onSentMany?.();
    }
  }

  async #sendTyped(topic: TypedTopic, record: RecordToSend): Promise<WrittenRecord> {
    return this.send(topic.name, encoderOf(topic)(record));
  }

  async #sendAll(topic: string, records: AnyIterable<RecordToSend>, options: CallOptions): Promise<number> {
    const time = new Deadline(this.#client.clock, { timeoutMs: Infinity, ...options }, `send records to ${topic}`);
    const known = this.#topics.get(topic);
    if (known !== undefined) return this.#sendAllTo(known, records, time);
    const lookup = this.#findTopic(topic);
    // A promise runs its `then` callbacks in the order in which they were added. So the callers that wait for this
    // lookup continue in the order of their calls.
    const sending = lookup.then((sender) => this.#sendAllTo(sender, records, time));
    sending.catch(() => {});
    if ((await time.race(lookup)) === undefined) throw time.findExpiry() ?? closed();
    return sending;
  }

  async #sendAllTo(sender: TopicSender, records: AnyIterable<RecordToSend>, time: Deadline): Promise<number> {
    const group = new SendManyProgress(time);
    group.check();
    try {
      if (Symbol.asyncIterator in records) await this.#appendEach(sender, records, group);
      else await this.#appendAll(sender, records, group);
    } catch (problem) {
      if (!(problem instanceof OdradekError)) {
        // The `records` iterable has thrown an error. `sendMany` waits until the earlier records are settled, and then
        // rethrows the error.
        await group.waitUntilSettled().catch(() => {});
        throw problem;
      }
      group.onRejected(problem);
    }
    return group.waitUntilSettled();
  }

  /**
   * Returns a stream that sends records. The stream accepts no records while the buffer of the producer is full. The
   * stream's `close` method resolves when all records are acknowledged. If a record fails, the stream ends with the
   * error of this record.
   */
  writable(topic: string): WritableStream<RecordToSend>;
  writable<Key, Value>(topic: TypedTopic<unknown, unknown, Key, Value>): WritableStream<TypedRecord<Key, Value>>;
  writable(given: string | TypedTopic): WritableStream<RecordToSend> {
    const topic = typeof given === 'string' ? given : given.name;
    const encode = encoderOf(given);
    const time = new Deadline(this.#client.clock, { timeoutMs: Infinity }, `send records to ${topic}`);
    const group = new SendManyProgress(time);
    const { memory } = this.#context;
    let sender: TopicSender | undefined;
    /** The partition in which the previous record opened a new batch; undefined if that record opened no batch. */
    let opened: number | undefined;
    const write = (record: RecordToSend): Promise<void> | undefined => {
      group.check();
      const turn = opened === undefined ? undefined : sender?.waitTurn(opened, group);
      opened = undefined;
      if (turn !== undefined) return turn.then(() => write(record));
      if (!memory.hasRoomForQueued) return memory.waitForRoom(time).then(() => write(record));
      if (sender !== undefined) opened = group.add(sender.append(encode(record)));
      return undefined;
    };
    return new WritableStream<RecordToSend>(
      {
        start: async () => {
          sender = await this.#findTopic(topic);
        },
        write,
        close: async () => {
          await group.waitUntilSettled();
        },
      },
      new CountQueuingStrategy({ highWaterMark: streamRecordsMax }),
    );
  }

  /**
   * Waits until all records sent so far are acknowledged or have failed. If a record fails, only the caller that sent
   * the record gets the error.
   */
  async flush(options: CallOptions = {}): Promise<void> {
    const time = new Deadline(this.#client.clock, options, 'flush the producer');
    await time.race(Promise.allSettled(this.#lookups.values()));
    this.#context.endTurn();
    await this.#context.flush(time);
  }

  /**
   * Closes the producer. Unsettled records can still be acknowledged within `timeoutMs` (default: 10 s). After this
   * time, the remaining records fail, and each error tells whether the record may have been written.
   */
  close({ timeoutMs = closeTimeoutMsDefault }: CloseOptions = {}): Promise<void> {
    this.#closing ??= this.#close(timeoutMs);
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(timeoutMs: number): Promise<void> {
    // After this line, a new record needs a lookup of its topic. The lookup fails, because the producer is closing.
    this.#topics.clear();
    const time = new Deadline(this.#client.clock, { timeoutMs }, 'close the producer');
    // `close` ignores the error of a failed record, because the caller that sent the record gets the error.
    await this.#waitUntilSent(time).catch(() => {});
    for (const sender of this.#senders) sender.failAll('closed');
    this.#stopListening();
    this.#context.close();
    // The topic lookups in progress fail, because the producer is closing.
    await Promise.allSettled(this.#lookups.values());
    this.#client.members.delete(this);
  }

  async #waitUntilSent(time: Deadline): Promise<void> {
    await time.waitFor({
      check: () => (this.#sendManyCalls === 0 ? true : undefined),
      listen: (onChange) => {
        this.#onSentMany = onChange;
        return () => (this.#onSentMany = undefined);
      },
    });
    await this.flush(time.remainingOptions);
  }

  #sendTo(sender: TopicSender, record: RecordToSend): Promise<WrittenRecord> {
    if (!this.#context.memory.hasRoom) return Promise.reject(this.#bufferFull());
    try {
      return sender.append(record).promiseForLatest();
    } catch (problem) {
      return Promise.reject(problem);
    }
  }

  async #sendWhenFound(topic: string, record: RecordToSend): Promise<WrittenRecord> {
    checkRecord(record);
    const { memory } = this.#context;
    if (!memory.hasRoom) throw this.#bufferFull();
    const recordBytes = (record.key?.length ?? 0) + (record.value?.length ?? 0);
    memory.reserve(recordBytes);
    let sender: TopicSender;
    try {
      sender = await this.#findTopic(topic);
    } finally {
      memory.release(recordBytes);
    }
    return this.#sendTo(sender, record);
  }

  async #appendAll(sender: TopicSender, records: Iterable<RecordToSend>, group: SendManyProgress): Promise<void> {
    const { memory } = this.#context;
    let turnEndBytes = memory.reservedBytesTotal + appendedPerTurnBytesMax;
    let latest: unknown;
    /** The partition in which the previous record opened a new batch; undefined if that record opened no batch. */
    let opened: number | undefined;
    for (const record of records) {
      // `sendMany` waits only if it has another record to add.
      const turn = opened === undefined ? undefined : sender.waitTurn(opened, group);
      if (turn !== undefined) {
        await turn;
        group.check();
        turnEndBytes = memory.reservedBytesTotal + appendedPerTurnBytesMax;
      }
      while (!memory.hasRoomForQueued) await memory.waitForRoom(group.time);
      const batch = sender.append(record);
      opened = group.add(batch);
      if (batch === latest) continue;
      latest = batch;
      if (memory.reservedBytesTotal < turnEndBytes) continue;
      // During this pause, the event loop handles answers of brokers.
      await new Promise<void>((resolve) => this.#client.clock.callSoon(resolve));
      group.check();
      turnEndBytes = memory.reservedBytesTotal + appendedPerTurnBytesMax;
    }
  }

  async #appendEach(sender: TopicSender, records: AsyncIterable<RecordToSend>, group: SendManyProgress): Promise<void> {
    const { memory } = this.#context;
    const source = records[Symbol.asyncIterator]();
    for (let opened: number | undefined; ;) {
      const next = await group.time.race(source.next());
      if (next?.done === true) return;
      try {
        group.check();
        if (next === undefined) throw closed();
        const turn = opened === undefined ? undefined : sender.waitTurn(opened, group);
        if (turn !== undefined) {
          await turn;
          group.check();
        }
        while (!memory.hasRoomForQueued) await memory.waitForRoom(group.time);
        opened = group.add(sender.append(next.value));
      } catch (problem) {
        // The method does not await `source.return()`, because the program's iterator may never resolve that promise.
        source.return?.().catch(() => {});
        throw problem;
      }
    }
  }

  /** Looks up a topic. If several callers wait for the same topic, they continue in the order of their calls. */
  #findTopic(topic: string): Promise<TopicSender> {
    if (this.#closing !== undefined) return Promise.reject(closed());
    const known = this.#topics.get(topic);
    if (known !== undefined) return Promise.resolve(known);
    const lookup = this.#lookups.get(topic) ?? this.#lookUp(topic);
    this.#lookups.set(topic, lookup);
    return lookup;
  }

  async #lookUp(topic: string): Promise<TopicSender> {
    const { clock, metadata } = this.#client;
    const { signal, settings } = this.#context;
    try {
      const options = { timeoutMs: settings.deliveryTimeoutMs, option: 'deliveryTimeoutMs', signal };
      const time = new Deadline(clock, options, `look up the topic ${topic}`);
      const found = await metadata.findTopic(topic, time, { createMissing: true });
      signal.throwIfAborted();
      const sender = new TopicSender(this.#context, found);
      this.#senders.add(sender);
      clock.callSoon(() => {
        this.#lookups.delete(topic);
        if (this.#closing === undefined && this.#senders.has(sender)) this.#topics.set(topic, sender);
      });
      return sender;
    } catch (problem) {
      this.#lookups.delete(topic);
      throw signal.aborted ? closed() : problem;
    }
  }

  #onMetadata(): void {
    const { view } = this.#client.metadata;
    for (const sender of this.#senders) {
      const topic = view.findTopicById(sender.topicId);
      if (topic !== undefined) {
        sender.onMetadata(topic);
        continue;
      }
      // The topic was deleted, and a new topic with the same name needs a new lookup.
      this.#senders.delete(sender);
      for (const [name, current] of this.#topics) if (current === sender) this.#topics.delete(name);
      sender.failAll('topic-deleted');
    }
  }

  #bufferFull(): OdradekError {
    const { bufferedBytesMax } = this.#context.settings;
    return new OdradekError({
      code: 'buffer-full',
      message: `the buffer of the producer is full: ${bufferedBytesMax} bytes (bufferedBytesMax) are not acknowledged; await earlier send() calls, or use sendMany() or writable(), which wait for free space`,
      facts: { bufferedBytesMax },
    });
  }
}

/**
 * Throws an error if `records` is not a list of records. A string is also rejected, because the producer would send one
 * record for each character.
 */
function checkRecords(records: unknown): void {
  const isIterable =
    typeof records === 'object' && records !== null && (Symbol.iterator in records || Symbol.asyncIterator in records);
  if (isIterable) return;
  throw new OdradekError({
    code: 'invalid-request',
    message: `sendMany: the records are ${describeValue(records)}; use a list, such as [{ key: 'u1', value: 'a coat' }]`,
  });
}

function closed(): OdradekError {
  return new OdradekError({
    code: 'closed',
    message: 'the producer was closed; create a new producer with client.producer()',
  });
}
