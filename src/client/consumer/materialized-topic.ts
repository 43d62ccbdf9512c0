/**
 * A map with the latest value of each key of a topic. The client updates the map with each new record. The map is meant
 * for topics with `cleanup.policy=compact`, which keep the latest record of each key.
 */
import type { FieldToWrite } from '../../record/new-record.ts';
import type { ClientContext, ClientMember, CloseOptions } from '../context.ts';
import { Deadline, type CallOptions } from '../deadline.ts';
import { OdradekError } from '../errors.ts';
import type { TypedTopic } from '../topic.ts';
import type { Consumer } from './consumer.ts';
import type { ConsumerOptions } from './options.ts';
import type { ConsumedRecord } from './record.ts';

interface MaterializedTopicContext extends Pick<ClientContext, 'clock' | 'members'> {
  readonly consume: (options: ConsumerOptions<string>) => Consumer;
}

/** Partition and offset of a written record, as returned by `producer.send`. */
export interface WrittenPlace {
  readonly partition: number;
  /** Offset of the record; undefined if the broker did not return the offset, as with `acks: 'none'`. */
  readonly offset: number | undefined;
}

type Entry<Key, Value> = readonly [key: Key, value: Value];

/**
 * A map with the latest value of each key of a topic. If the client can no longer update the map, every read throws an
 * error instead of returning old values.
 */
export class MaterializedTopic<Key = unknown, Value = unknown, LookupKey = Key>
  implements ClientMember, AsyncDisposable, Iterable<Entry<Key, Value>>
{
  readonly #context: MaterializedTopicContext;
  readonly #topic: TypedTopic<Key, Value, LookupKey>;
  /** The latest record of each key. `nameOf` converts a record key to a string for this map. */
  readonly #entries = new Map<string, Entry<Key, Value>>();
  /** For each partition, the offset after the last record that `#apply` has processed. */
  readonly #next = new Map<number, number>();
  readonly #listeners = new Set<() => void>();
  #consumer: Consumer;
  #failure: OdradekError | undefined;

  private constructor(context: MaterializedTopicContext, topic: TypedTopic<Key, Value, LookupKey>) {
    this.#context = context;
    this.#topic = topic;
    this.#consumer = context.consume({ topics: [topic.name], until: 'end', onMissing: 'skip' });
  }

  /** The promise resolves when the map contains all existing records. */
  static async open<Key, Value, LookupKey>(
    context: MaterializedTopicContext,
    topic: TypedTopic<Key, Value, LookupKey>,
    options: CallOptions,
  ): Promise<MaterializedTopic<Key, Value, LookupKey>> {
    const time = new Deadline(context.clock, { timeoutMs: Infinity, ...options }, `read the topic ${topic.name}`);
    const map = new MaterializedTopic(context, topic);
    context.members.add(map);
    try {
      await time.race(map.#load());
      const end = time.findExpiry();
      if (end !== undefined) throw end;
    } catch (problem) {
      await map.close();
      throw problem;
    }
    return map;
  }

  /** Number of keys. */
  get size(): number {
    return this.#current.size;
  }

  get(key: LookupKey): Value | undefined {
    return this.#current.get(nameOf(this.#topic.key.encode(key)))?.[1];
  }

  has(key: LookupKey): boolean {
    return this.#current.has(nameOf(this.#topic.key.encode(key)));
  }

  [Symbol.iterator](): IterableIterator<Entry<Key, Value>> {
    return this.#current.values();
  }

  /** Calls the listener after each change of the map. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Waits until the map contains a given record. Pass the result of `producer.send` for that record. */
  async until({ partition, offset }: WrittenPlace, options: CallOptions = {}): Promise<void> {
    if (offset === undefined) {
      const message = 'the offset of the record is unknown; write the record with acks set to all or leader';
      throw new OdradekError({ code: 'invalid-request', message });
    }
    const time = new Deadline(this.#context.clock, options, `read offset ${offset} of topic ${this.#topic.name}`);
    await time.waitFor({
      check: () => this.#failure ?? ((this.#next.get(partition) ?? 0) > offset || undefined),
      listen: (onChange) => this.onChange(onChange),
    });
  }

  async close(options: CloseOptions = {}): Promise<void> {
    this.#fail(new OdradekError({ code: 'closed', message: `the map of topic ${this.#topic.name} was closed` }));
    this.#context.members.delete(this);
    await this.#consumer.close(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #current(): ReadonlyMap<string, Entry<Key, Value>> {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#entries;
  }

  async #load(): Promise<void> {
    for await (const records of this.#consumer.batches()) this.#apply(records);
    if (this.#failure !== undefined) throw this.#failure;
    const positions = await this.#consumer.positions();
    await this.#consumer.close();
    this.#consumer = this.#context.consume({ topics: [this.#topic.name], positions, onMissing: 'skip' });
    void this.#follow();
  }

  async #follow(): Promise<void> {
    try {
      for await (const records of this.#consumer.batches()) this.#apply(records);
    } catch (cause) {
      const code = cause instanceof OdradekError ? cause.code : 'undecodable';
      const message = `the map of topic ${this.#topic.name} can no longer be updated: ${String(cause)}`;
      this.#fail(new OdradekError({ code, message, cause }));
    }
  }

  #apply(records: readonly ConsumedRecord[]): void {
    for (const record of records) {
      const { partition, offset, keyBytes, isValueNull } = record;
      const name = nameOf(keyBytes);
      // The entries must be ordered by their last write. Deleting the old entry puts the new entry at the end of the
      // map.
      this.#entries.delete(name);
      if (!isValueNull) this.#entries.set(name, this.#entryOf(record));
      this.#next.set(partition, offset + 1);
    }
    for (const listener of this.#listeners) listener();
  }

  #entryOf({ partition, offset, keyBytes, valueBytes }: ConsumedRecord): Entry<Key, Value> {
    const { name, key, value } = this.#topic;
    try {
      return [key.decode(keyBytes), value.decode(valueBytes)];
    } catch (cause) {
      const message = `cannot decode offset ${offset} of partition ${partition} of topic ${name}: ${String(cause)}`;
      throw new OdradekError({ code: 'undecodable', message, cause });
    }
  }

  /** Keeps only the first failure, because later failures are usually consequences of the first failure. */
  #fail(failure: OdradekError): void {
    this.#failure ??= failure;
    for (const listener of this.#listeners) listener();
  }
}

/** Returns a string that identifies a key. Equal keys have the same string. */
function nameOf(field: FieldToWrite): string {
  if (field === null) return 'null';
  return `=${Buffer.from(field as Uint8Array).toString('latin1')}`;
}
