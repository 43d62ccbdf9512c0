/**
 * The order of the values in one partition, as far as the history shows it. This file also decides which values can
 * disappear because of compaction or retention.
 *
 * Offsets can have gaps because of compaction and transaction markers, so a missing offset is not an anomaly. If two
 * values have the same offset, the checker reports only this anomaly, and ignores both values in all other checks.
 */
import { countLeading } from '../../base/binary-search.ts';
import type { HistoryPartition } from './history.ts';
import { highestOffsetOf, type ObservedLog, type ObservedValue, type Place } from './observed-log.ts';

export interface VanishRules {
  /**
   * Topics with compaction. In these topics, a value can disappear if a later value has the same key. A tombstone can
   * always disappear.
   */
  readonly compactedTopics?: readonly string[];
  /** For each partition, the offset before which records were deleted, by retention or by a request. */
  readonly logStarts?: readonly (HistoryPartition & { readonly offset: number })[];
}

export class VersionOrder {
  readonly log: ObservedLog;
  readonly places: readonly Place[];
  readonly conflicts: readonly (readonly Place[])[];
  /**
   * Values that a consumer must not skip. Each of them was polled by a client, has a proven offset, and cannot have
   * been removed by compaction or retention.
   */
  readonly lasting: readonly Place[];
  readonly #conflicted = new Set<number>();
  readonly #start: number;
  readonly #keys: ReadonlyMap<string, KeySummary> | undefined;

  constructor(log: ObservedLog, { compactedTopics = [], logStarts = [] }: VanishRules) {
    this.log = log;
    this.places = [...log.values.values()]
      .flatMap(({ places }) => places)
      .sort((left, right) => left.offset - right.offset);
    this.conflicts = conflictsIn(this.places);
    for (const [place] of this.conflicts) if (place !== undefined) this.#conflicted.add(place.offset);
    const starts = logStarts.filter(({ topic, partition }) => topic === log.topic && partition === log.partition);
    this.#start = Math.max(0, ...starts.map(({ offset }) => offset));
    this.#keys = compactedTopics.includes(log.topic) ? summarizeKeys(log) : undefined;
    this.lasting = this.places.filter((place) => this.#lasts(place));
  }

  isConflicted(offset: number): boolean {
    return this.#conflicted.has(offset);
  }

  /**
   * Returns the items of `sorted` with an offset from `from` (inclusive) to `to` (exclusive). `sorted` must be sorted
   * by offset.
   */
  static between(sorted: readonly Place[], { from, to }: { from: number; to: number }): readonly Place[] {
    return sorted.slice(firstAtOrAbove(sorted, from), firstAtOrAbove(sorted, to));
  }

  static hasBetween(sorted: readonly Place[], { from, to }: { from: number; to: number }): boolean {
    return (sorted[firstAtOrAbove(sorted, from)]?.offset ?? Infinity) < to;
  }

  /** Returns true if compaction, retention or a request to delete records may have deleted the value. */
  mayVanish(value: ObservedValue): boolean {
    const offset = highestOffsetOf(value) ?? value.acknowledgedOffset;
    // A value with an unknown offset may be before the log start offset, so it may have been deleted.
    if (this.#start > 0 && (offset ?? 0) < this.#start) return true;
    const { key, tombstone } = value.terms;
    if (this.#keys === undefined) return false;
    if (tombstone === true) return true;
    const facts = key === undefined ? undefined : this.#keys.get(key);
    if (facts === undefined) return false;
    // Another value with the same key may have an unknown offset. That value could come later in the log and replace
    // this one.
    const others = facts.unplaced - (value.places.length === 0 ? 1 : 0);
    return others > 0 || facts.highest > (highestOffsetOf(value) ?? -1);
  }

  #lasts({ value, offset, polledLine }: Place): boolean {
    if (polledLine === undefined || this.#conflicted.has(offset)) return false;
    return value.writer !== undefined && value.writer.outcome !== 'fail' && !this.mayVanish(value);
  }
}

interface KeySummary {
  highest: number;
  unplaced: number;
}

function summarizeKeys(log: ObservedLog): ReadonlyMap<string, KeySummary> {
  const keys = new Map<string, KeySummary>();
  for (const value of log.values.values()) {
    const { key } = value.terms;
    if (key === undefined || value.writer?.outcome === 'fail') continue;
    const facts = keys.get(key) ?? { highest: -1, unplaced: 0 };
    keys.set(key, facts);
    const highest = highestOffsetOf(value);
    if (highest === undefined) facts.unplaced += 1;
    else facts.highest = Math.max(facts.highest, highest);
  }
  return keys;
}

function conflictsIn(sorted: readonly Place[]): (readonly Place[])[] {
  const conflicts: Place[][] = [];
  for (const [at, place] of sorted.entries()) {
    if (sorted[at - 1]?.offset !== place.offset) continue;
    const last = conflicts.at(-1);
    if (last?.[0]?.offset === place.offset) last.push(place);
    else conflicts.push([sorted[at - 1] as Place, place]);
  }
  return conflicts;
}

function firstAtOrAbove(sorted: readonly Place[], offset: number): number {
  return countLeading(sorted, (place) => place.offset < offset);
}
