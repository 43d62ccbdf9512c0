/**
 * Reads the bytes that Kafka's consumers exchange through the coordinator of a classic group: subscriptions and
 * assignments. The fields have the same positions in all versions of this format.
 */
import type { TopicId } from '../base/ids.ts';
import { partitionSetOf, type PartitionSet } from './topics.ts';

export const consumerProtocolType = 'consumer';

/** Returns the topic names in a subscription, or undefined if the bytes are invalid. */
export function topicsOfSubscription(subscription: Uint8Array): readonly string[] | undefined {
  return readTopics(subscription, () => [])?.map(({ topic }) => topic);
}

/** Returns the topic names in an assignment, or undefined if the bytes are invalid. */
export function topicsOfAssignment(assignment: Uint8Array): readonly string[] | undefined {
  return readTopics(assignment, readPartitionNumbers)?.map(({ topic }) => topic);
}

/**
 * Returns the partitions in an assignment, or an empty set if the bytes are invalid. Skips unknown topics and negative
 * partition numbers.
 */
export function partitionsOfAssignment(
  assignment: Uint8Array,
  topicIdOf: (topic: string) => TopicId | undefined,
): PartitionSet {
  const topics = readTopics(assignment, readPartitionNumbers);
  return partitionSetOf(
    (topics ?? []).flatMap(({ topic, partitions }) => {
      const topicId = topicIdOf(topic);
      return topicId === undefined
        ? []
        : partitions.filter((partition) => partition >= 0).map((partition) => [topicId, partition] as const);
    }),
  );
}

function readPartitionNumbers(reader: Reader): readonly number[] {
  return Array.from({ length: reader.count() }, () => reader.int32());
}

function readTopics(
  bytes: Uint8Array,
  readPartitions: (reader: Reader) => readonly number[],
): readonly { readonly topic: string; readonly partitions: readonly number[] }[] | undefined {
  const reader = new Reader(bytes);
  try {
    reader.int16();
    return Array.from({ length: reader.count() }, () => {
      return { topic: reader.text(), partitions: readPartitions(reader) };
    });
  } catch (problem) {
    if (problem instanceof RangeError) return undefined;
    throw problem;
  }
}

/** All methods throw a `RangeError` if too few bytes remain. */
class Reader {
  readonly #view: DataView;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  int16(): number {
    this.#at += 2;
    return this.#view.getInt16(this.#at - 2);
  }

  int32(): number {
    this.#at += 4;
    return this.#view.getInt32(this.#at - 4);
  }

  /**
   * Reads the number of items in a list. Each item has at least 2 bytes, so the size of the message limits this number.
   */
  count(): number {
    const count = this.int32();
    if (count < 0 || 2 * count > this.#view.byteLength) throw new RangeError('the number of items is invalid');
    return count;
  }

  text(): string {
    const length = this.int16();
    if (length < 0 || this.#at + length > this.#view.byteLength) throw new RangeError('the length is invalid');
    const bytes = Buffer.from(this.#view.buffer, this.#view.byteOffset + this.#at, length);
    this.#at += length;
    return bytes.toString('utf8');
  }
}
