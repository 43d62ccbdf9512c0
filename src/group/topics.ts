/**
 * Functions for sets of partitions, and a function that finds the topics of a subscription.
 */
import type { TopicId } from '../base/ids.ts';
import { TopicRegex } from './topic-regex.ts';

/** Partition numbers of one topic: a `Set`, or the keys of a `Map`. */
export interface NumberSet {
  readonly size: number;
  has(partition: number): boolean;
  keys(): IterableIterator<number>;
}

/** Each topic in the map has at least one partition. */
export type PartitionSet = ReadonlyMap<TopicId, NumberSet>;

export const noPartitions: PartitionSet = new Map();

export function hasPartition(set: PartitionSet, topicId: TopicId, partition: number): boolean {
  return set.get(topicId)?.has(partition) ?? false;
}

export function countPartitions(set: PartitionSet): number {
  let count = 0;
  for (const numbers of set.values()) count += numbers.size;
  return count;
}

export function* partitionsIn(set: PartitionSet): IterableIterator<readonly [TopicId, number]> {
  for (const [topicId, numbers] of set) for (const partition of numbers.keys()) yield [topicId, partition];
}

export function partitionSetOf(partitions: Iterable<readonly [TopicId, number]>): ReadonlyMap<TopicId, Set<number>> {
  const set = new Map<TopicId, Set<number>>();
  for (const [topicId, partition] of partitions) {
    const numbers = set.get(topicId);
    if (numbers === undefined) set.set(topicId, new Set([partition]));
    else numbers.add(partition);
  }
  return set;
}

export function difference(set: PartitionSet, other: PartitionSet): PartitionSet {
  return filtered(set, (topicId, partition) => !hasPartition(other, topicId, partition));
}

export function intersection(set: PartitionSet, other: PartitionSet): PartitionSet {
  return filtered(set, (topicId, partition) => hasPartition(other, topicId, partition));
}

export function areEqual(set: PartitionSet, other: PartitionSet): boolean {
  if (set.size !== other.size || countPartitions(set) !== countPartitions(other)) return false;
  return difference(set, other).size === 0;
}

function filtered(set: PartitionSet, isKept: (topicId: TopicId, partition: number) => boolean): PartitionSet {
  const kept = new Map<TopicId, Set<number>>();
  for (const [topicId, numbers] of set) {
    const keptNumbers = new Set<number>();
    for (const partition of numbers.keys()) if (isKept(topicId, partition)) keptNumbers.add(partition);
    if (keptNumbers.size > 0) kept.set(topicId, keptNumbers);
  }
  return kept;
}

export interface TopicInfo {
  readonly topicId: TopicId;
  readonly name: string;
  readonly partitionCount: number;
  racksOf(partition: number): readonly string[];
}

export interface TopicsView {
  find(name: string): TopicInfo | undefined;
  findById(topicId: TopicId): TopicInfo | undefined;
  /** Returns the topics that a pattern can match: all except internal topics. */
  all(): Iterable<TopicInfo>;
  /** Returns the internal topics, with the names that Kafka clients see. */
  internal(): Iterable<TopicInfo>;
}

/**
 * Returns the regular expression in an element of a subscription, or undefined if the element is not enclosed in
 * slashes.
 */
export function regexIn(subscribed: string): string | undefined {
  return /^\/(.*)\/$/s.exec(subscribed)?.[1];
}

/** Returns true if the element of a subscription can match several topics. */
export function isPattern(subscribed: string): boolean {
  return regexIn(subscribed) !== undefined || subscribed.includes('*') || subscribed.includes('?');
}

/** Returns each topic once, sorted by name, and ignores names of topics that do not exist. */
export function matchTopics(view: TopicsView, subscription: readonly string[]): readonly TopicInfo[] {
  const matches = new Map<string, TopicInfo>();
  for (const name of subscription) {
    const regex = regexIn(name);
    if (regex !== undefined) {
      const parsed = TopicRegex.parse(regex);
      const addIfMatching = (topic: TopicInfo): void => {
        if (parsed.ok && parsed.value.matches(topic.name)) matches.set(topic.name, topic);
      };
      for (const topic of view.all()) addIfMatching(topic);
      // An internal topic matches only if the expression contains its name, because most applications cannot read its
      // records.
      for (const topic of view.internal()) if (regex.includes(topic.name)) addIfMatching(topic);
    } else if (isPattern(name)) {
      for (const topic of view.all()) if (matchesPattern(topic.name, name)) matches.set(topic.name, topic);
    } else {
      const topic = view.find(name);
      if (topic !== undefined) matches.set(name, topic);
    }
  }
  return [...matches.values()].sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** Returns true if the regular expression reaches its work limit before it has tested all topics. */
export function isTooComplex(view: TopicsView, regex: string): boolean {
  const parsed = TopicRegex.parse(regex);
  if (!parsed.ok) return false;
  for (const topic of view.all()) parsed.value.matches(topic.name);
  return parsed.value.isExhausted;
}

/**
 * In a pattern, `*` matches any number of characters, and `?` matches one character. If a character does not match, the
 * function backtracks to the last `*`, and lets it match one more character. It never backtracks to an earlier `*`, so
 * the run time is at most quadratic.
 */
export function matchesPattern(name: string, pattern: string): boolean {
  let at = 0;
  let patternAt = 0;
  let starAt = -1;
  let startedAt = 0;
  while (at < name.length) {
    if (pattern[patternAt] === '*') {
      starAt = patternAt;
      startedAt = at;
      patternAt += 1;
    } else if (pattern[patternAt] === '?' || pattern[patternAt] === name[at]) {
      at += 1;
      patternAt += 1;
    } else if (starAt >= 0) {
      startedAt += 1;
      at = startedAt;
      patternAt = starAt + 1;
    } else return false;
  }
  while (pattern[patternAt] === '*') patternAt += 1;
  return patternAt === pattern.length;
}
