/**
 * Handles the partitions of a request: finds their topics, and converts the error of each partition.
 */
import type { LocalBroker } from '../api/log/requests.ts';
import { missingTopic } from '../api/metadata/client.ts';
import { canDescribeTopic } from '../api/server/access.ts';
import { groupBy } from '../base/group-by.ts';
import type { BrokerId, TopicId } from '../base/ids.ts';
import type { Result } from '../base/result.ts';
import type { PartitionError, PartitionRef, PartitionResult } from '../wire/api/log-values.ts';
import { findKafkaBroker, nameFromKafka, type KafkaBroker } from './cluster-view.ts';
import { kafkaErrorCode, kafkaErrors } from './errors.ts';
import type { KafkaCall } from './handler.ts';

/**
 * A topic of a request, with its partitions. Depending on the request version, either the topic name or the topic id is
 * empty.
 */
export interface AskedTopic<Partition> {
  readonly name: string;
  readonly topicId?: TopicId;
  readonly partitions: readonly Partition[];
}

/**
 * Removes repeated elements, such as partitions that a request contains several times. For each key, the function keeps
 * the last element, as Kafka does for most requests.
 */
export function lastOfEach<Element>(
  elements: readonly Element[],
  keyOf: (element: Element) => unknown,
): readonly Element[] {
  if (elements.length < 2) return elements;
  return [...new Map(elements.map((element) => [keyOf(element), element])).values()];
}

/**
 * Keeps the first two elements for each key. In some APIs, Kafka responds to every duplicate. Odradek responds to at
 * most two, so that a small request cannot cause a huge response.
 */
export function atMostTwice<Element>(elements: readonly Element[], keyOf: (element: Element) => unknown): Element[] {
  const counts = new Map<unknown, number>();
  return elements.filter((element) => {
    const key = keyOf(element);
    const count = (counts.get(key) ?? 0) + 1;
    counts.set(key, count);
    return count <= 2;
  });
}

/**
 * If a request contains a topic several times, this function merges its entries. `field` is the name of the list of
 * partitions. The merged list can contain a partition several times.
 */
export function mergeTopics<
  Field extends string,
  Topic extends Omit<AskedTopic<unknown>, 'partitions'> & Readonly<Record<Field, readonly unknown[]>>,
>(topics: readonly Topic[], field: Field): readonly Topic[] {
  const byTopic = groupBy(topics, ({ name, topicId }) => (name === '' ? topicId : name));
  if (byTopic.size === topics.length) return topics;
  return Array.from(byTopic.values(), (entries) => {
    return { ...(entries[0] as Topic), [field]: entries.flatMap((entry) => entry[field]) };
  });
}

/** Returns the partition numbers of each topic name, without repetitions. */
export function partitionsByTopic(
  topics: readonly { readonly name: string; readonly partitionIndexes: readonly number[] }[],
): ReadonlyMap<string, ReadonlySet<number>> {
  const merged = mergeTopics(topics, 'partitionIndexes');
  return new Map(merged.map(({ name, partitionIndexes }) => [name, new Set(partitionIndexes)]));
}

export type Outcome<Value> =
  | PartitionResult<Value>
  | { readonly topicId: undefined; readonly partition: undefined; readonly problem: PartitionError };

interface PartitionWork<Partition, Item extends Pick<PartitionRef, 'partition'>, Value> {
  readonly topics: readonly AskedTopic<Partition>[];
  /** Converts a partition of the request into an item for `serve`, or returns an error if a field is invalid. */
  readonly read: (partition: Partition) => Result<Item, PartitionError>;
  /** Returns one result per item, in the same order. */
  readonly serve: (
    host: LocalBroker,
    items: readonly (Item & PartitionRef)[],
  ) => Promise<readonly PartitionResult<Value>[]>;
}

/**
 * Calls `serve` once with all valid partitions of existing topics. Returns a function that finds the outcome of each
 * partition of the request. No `await` runs before the call of `serve`, so the batches of concurrent requests keep
 * their order.
 */
export async function servePartitions<Partition extends object, Item extends Pick<PartitionRef, 'partition'>, Value>(
  call: KafkaCall,
  { topics, read, serve }: PartitionWork<Partition, Item, Value>,
): Promise<(partition: Partition) => Outcome<Value>> {
  const host = call.log.find();
  const problems = new Map<Partition, PartitionError>();
  const known: Partition[] = [];
  const items: (Item & PartitionRef)[] = [];
  for (const topic of topics) {
    const topicId = host.ok ? findTopicId(call, host.value, topic) : undefined;
    let missing: PartitionError | undefined;
    for (const partition of topic.partitions) {
      const item = read(partition);
      if (!host.ok) problems.set(partition, host.problem);
      else if (topicId === undefined)
        problems.set(partition, (missing ??= missingTopicProblem(call, host.value, topic)));
      else if (!item.ok) problems.set(partition, item.problem);
      else {
        known.push(partition);
        items.push({ ...item.value, topicId });
      }
    }
  }
  const results = host.ok && items.length > 0 ? await serve(host.value, items) : [];
  const outcomes = new Map<Partition, PartitionResult<Value>>();
  for (const [at, result] of results.entries()) outcomes.set(known[at] as Partition, result);
  return (partition) =>
    outcomes.get(partition) ?? {
      topicId: undefined,
      partition: undefined,
      problem: problems.get(partition) ?? unknownTopic,
    };
}

/**
 * Returns the error for a missing or hidden topic. A client that may not describe the topic gets the same error whether
 * or not the topic exists.
 */
function missingTopicProblem(
  { context }: KafkaCall,
  { image }: LocalBroker,
  { name }: AskedTopic<unknown>,
): PartitionError {
  return name === ''
    ? unknownTopic
    : missingTopic(context, image, { by: 'name', name: nameFromKafka(name), topicId: undefined });
}

const unknownTopic: PartitionError = { error: 'unknown-topic', message: 'the topic does not exist' };

function findTopicId(
  { context }: KafkaCall,
  { image }: LocalBroker,
  { name, topicId }: AskedTopic<unknown>,
): TopicId | undefined {
  if (name !== '' && !canDescribeTopic(context.identity, image, nameFromKafka(name))) return undefined;
  const id = name === '' ? topicId : image.topicIdsByName.get(nameFromKafka(name));
  return id !== undefined && image.topics.has(id) ? id : undefined;
}

/** Returns the Kafka error code of a partition. An unknown topic id and an unknown topic name have different codes. */
export function partitionErrorCode({ name }: { readonly name: string }, { problem }: Outcome<unknown>): number {
  if (problem === undefined) return kafkaErrors.none;
  return problem.error === 'unknown-topic' && name === '' ? kafkaErrors.unknownTopicId : kafkaErrorCode(problem.error);
}

const errorsWithLeader = new Set(['not-leader', 'fenced-leader-epoch']);

/** The current leaders of the partitions that this broker does not lead, and the endpoints of these leaders. */
export class LeaderHints {
  readonly #call: KafkaCall;
  readonly #brokers = new Map<BrokerId, KafkaBroker>();

  constructor(call: KafkaCall) {
    this.#call = call;
  }

  get nodeEndpoints(): readonly KafkaBroker[] {
    return [...this.#brokers.values()];
  }

  /** Returns the current leader if the outcome has an error from `errorsWithLeader` and the leader is known. */
  find({
    topicId,
    partition,
    problem,
  }: Outcome<unknown>): { readonly leaderId: number; readonly leaderEpoch: number } | undefined {
    if (problem === undefined || topicId === undefined || !errorsWithLeader.has(problem.error)) return undefined;
    const host = this.#call.log.find();
    const state = host.ok ? host.value.image.topics.get(topicId)?.partitions[partition] : undefined;
    const leader = host.ok ? findKafkaBroker(this.#call, host.value.image, state?.leader) : undefined;
    if (state === undefined || leader === undefined) return undefined;
    this.#brokers.set(leader.nodeId, leader);
    return { leaderId: leader.nodeId, leaderEpoch: state.leaderEpoch };
  }
}
