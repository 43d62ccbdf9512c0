/**
 * An assignment decides which partitions a consumer reads, and at which offsets the consumer starts. This file contains
 * the assignment of a consumer without a group. The file group.ts contains the assignment of a consumer in a group.
 */
import { offset, type LeaderEpoch } from '../../base/positions.ts';
import type { CommitOffsetsRequest } from '../../wire/api/group-members.ts';
import type { KnownTopic } from '../cluster-view.ts';
import type { ClientContext } from '../context.ts';
import type { Deadline } from '../deadline.ts';
import { OdradekError } from '../errors.ts';
import { partitionKey, readFrom, type ReadFrom, type TopicPartition } from '../topic-partition.ts';
import { asTopic, type TypedTopic } from '../topic.ts';
import type { ConsumerSettings } from './options.ts';

export interface AssignedPartition {
  readonly place: TopicPartition;
  readonly topic: TypedTopic;
  readonly from: ReadFrom;
  /** True if a consumer group has assigned the partition. The group revokes the partition when its topic is deleted. */
  readonly isOfGroup?: boolean;
}

export interface AssignmentChange {
  readonly added: readonly AssignedPartition[];
  readonly removed: readonly TopicPartition[];
}

export interface PartitionOffset extends TopicPartition {
  readonly offset: number;
  /** Leader epoch of the record before `offset`; undefined if the consumer does not know that epoch. */
  readonly leaderEpoch: LeaderEpoch | undefined;
}

export interface Assignment {
  /**
   * Starts the assignment. `onChange` is called with the first partitions before the promise resolves. Later, it is
   * called for each change of the assignment.
   */
  start(onChange: (change: AssignmentChange) => void, time: Deadline): Promise<void>;
  commit(offsets: readonly PartitionOffset[], time: Deadline): Promise<void>;
  /** Returns the request that commits the offsets in a transaction. */
  commitRequest(offsets: readonly PartitionOffset[]): CommitOffsetsRequest;
  onCommitted(offsets: readonly PartitionOffset[]): void;
  /**
   * After a failed transaction, the consumer reads these partitions again from their committed offsets. The promise
   * `settled` resolves when the transaction can no longer change the committed offsets.
   */
  restart(places: readonly TopicPartition[], settled: Promise<void>): void;
  stop(): void;
  /** Commits the offsets of finished records before the consumer leaves its group. The promise never rejects. */
  leave(): Promise<void>;
}

/**
 * Returns the metadata of a topic. If the topic does not exist, the function logs a warning and returns undefined. In
 * that case, the consumer waits until the topic is created.
 */
export async function findTopicOrWarn(
  { metadata, eventLog }: Pick<ClientContext, 'metadata' | 'eventLog'>,
  name: string,
  time: Deadline,
): Promise<KnownTopic | undefined> {
  try {
    return await metadata.findTopic(name, time);
  } catch (problem) {
    if (!(problem instanceof OdradekError) || problem.code !== 'unknown-topic') throw problem;
    eventLog.emit('warn', 'the consumer waits until its topic is created', { why: problem.message });
    return undefined;
  }
}

/**
 * The assignment of a consumer without a group: the partitions in the option `partitions`, or all partitions of its
 * topics.
 */
export class ManualAssignment implements Assignment {
  readonly #client: ClientContext;
  readonly #settings: ConsumerSettings;
  readonly #topics = new Map<KnownTopic['topicId'], TypedTopic>();
  readonly #missing = new Set<TypedTopic>();
  /** Partitions that this assignment has given to the consumer, including the partitions of deleted topics. */
  readonly #known = new Set<string>();
  #hasBegun = false;
  #isStopped = false;
  #stopListening: (() => void) | undefined;

  constructor(client: ClientContext, settings: ConsumerSettings) {
    this.#client = client;
    this.#settings = settings;
  }

  async start(onChange: (change: AssignmentChange) => void, time: Deadline): Promise<void> {
    const { metadata } = this.#client;
    for (const nameOrTopic of this.#settings.topics) {
      const topic = asTopic(nameOrTopic);
      const mayWait = this.#mayWaitFor(topic);
      const found = await (mayWait
        ? findTopicOrWarn(this.#client, topic.name, time)
        : metadata.findTopic(topic.name, time));
      if (found === undefined) this.#missing.add(topic);
      else {
        this.#topics.set(found.topicId, topic);
        this.#checkPartitions(found);
      }
    }
    const update = (): void => {
      const added = this.#findNewPartitions();
      if (added.length > 0) onChange({ added, removed: [] });
    };
    update();
    this.#hasBegun = true;
    if (!this.#isStopped) this.#stopListening = metadata.onChange(update);
  }

  commit(): Promise<void> {
    const message =
      'a consumer without a group cannot commit; store the result of positions(), and pass it to the next consumer in the option "positions"';
    return Promise.reject(new OdradekError({ code: 'invalid-request', message }));
  }

  commitRequest(): never {
    const message = 'a transaction can commit offsets only for a consumer in a group; set the consumer option "group"';
    throw new OdradekError({ code: 'invalid-request', message });
  }

  onCommitted(): void {}

  restart(): void {}

  stop(): void {
    this.#isStopped = true;
    this.#stopListening?.();
  }

  leave(): Promise<void> {
    return Promise.resolve();
  }

  /**
   * Returns true if the consumer may wait until the topic is created. A missing topic is an error if `until` is set, or
   * if `partitions` or `positions` names the topic.
   */
  #mayWaitFor({ name }: TypedTopic): boolean {
    const { until, partitions = [], positions = [] } = this.#settings;
    return until === undefined && ![...partitions, ...positions].some(({ topic }) => topic === name);
  }

  #findNewPartitions(): readonly AssignedPartition[] {
    const { view } = this.#client.metadata;
    for (const topic of this.#missing) {
      const created = view.findTopic(topic.name);
      if (created === undefined) continue;
      this.#missing.delete(topic);
      this.#topics.set(created.topicId, topic);
    }
    const { partitions: wanted } = this.#settings;
    const added: AssignedPartition[] = [];
    for (const [topicId, topic] of this.#topics) {
      const count = view.findTopicById(topicId)?.partitions.length ?? 0;
      for (let partition = 0; partition < count; partition += 1) {
        const place = { topic: topic.name, topicId, partition };
        const isWanted = wanted?.some((each) => each.topic === topic.name && each.partition === partition) ?? true;
        if (!isWanted || this.#known.has(partitionKey(place))) continue;
        this.#known.add(partitionKey(place));
        added.push({ place, topic, from: this.#startOf(place) });
      }
    }
    return added;
  }

  #startOf({ topic, partition }: TopicPartition): ReadFrom {
    const { from, positions } = this.#settings;
    const position = positions?.find((known) => known.topic === topic && known.partition === partition);
    if (position !== undefined) return { type: 'offset', offset: offset(position.offset) };
    // R9: if a partition was added after the start of the consumer, the consumer reads it from the first record.
    if (this.#hasBegun) return { type: 'earliest' };
    return readFrom(from);
  }

  #checkPartitions({ name, partitions: { length: count } }: KnownTopic): void {
    const { partitions = [], positions = [] } = this.#settings;
    const invalid = [...partitions, ...positions].find(
      ({ topic, partition }) => topic === name && !(partition < count),
    );
    if (invalid === undefined) return;
    const message = `consumer: there is no partition ${invalid.partition} of ${name}; the topic has ${count} partitions, numbered from 0`;
    throw new OdradekError({ code: 'invalid-request', message });
  }
}
