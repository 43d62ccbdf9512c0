/**
 * The Raft log of a voter: its bounds, the term of every entry, and its most recent entries.
 *
 *   previous | on disk only ......... | recent (in memory) ........... | last
 *              ^ firstIndex             ^ recentFirstIndex
 *
 * If the entries use too much memory, the log removes the oldest ones from memory. It removes only entries that are
 * applied and durable. When a slow follower needs the removed entries, the store loads them again.
 */
import { assert } from '../base/assert.ts';
import { logIndex, nextIndex, previousIndex, type LogIndex, type Term } from '../base/positions.ts';
import { entryBytes, type Entry, type LogPosition, type SnapshotMetadata, type TermStart } from './entry.ts';
import type { RaftInitialState } from './options.ts';

/**
 * Keeps the term of every log entry in memory. The table has one row per term, with the index of the first entry of
 * this term.
 */
export class TermHistory {
  /**
   * The rows are in ascending order of both index and term. The first row holds the term of the entry just before the
   * log start.
   */
  #starts: TermStart[];

  constructor(starts: readonly TermStart[]) {
    assert(starts.length >= 1, 'the log must know the term of the entry at firstIndex - 1');
    this.#starts = [];
    for (const start of starts) this.append(start.firstIndex, start.term);
  }

  get starts(): readonly TermStart[] {
    return this.#starts;
  }

  /** Returns the term of an entry. The caller must check that `index` is not after the end of the log. */
  termAt(index: LogIndex): Term | undefined {
    // Most callers need the terms of recent entries, so the search starts at the end.
    for (let row = this.#starts.length - 1; row >= 0; row -= 1) {
      const start = this.#row(row);
      if (start.firstIndex <= index) return start.term;
    }
    return undefined;
  }

  append(index: LogIndex, term: Term): void {
    const last = this.#starts.at(-1);
    assert(
      last === undefined || (index > last.firstIndex && term >= last.term),
      'terms must never decrease along a log',
      () => ({ index, term, last }),
    );
    if (last === undefined || term > last.term) this.#starts.push({ term, firstIndex: index });
  }

  truncateFrom(index: LogIndex): void {
    while (this.#row(this.#starts.length - 1).firstIndex >= index) {
      this.#starts.pop();
      assert(this.#starts.length >= 1, 'a truncation must keep the first row of the term history', () => ({ index }));
    }
  }

  /** Removes the terms of all entries before `previous`. The log then begins with the entry after `previous`. */
  startAfter(previous: LogPosition): void {
    const later = this.#starts.filter((start) => start.firstIndex > previous.index && start.term > previous.term);
    this.#starts = [{ term: previous.term, firstIndex: previous.index }, ...later];
  }

  lastIndexWithTermAtMost(term: Term, index: LogIndex): LogIndex | undefined {
    let upTo = index;
    for (let row = this.#starts.length - 1; row >= 0; row -= 1) {
      const start = this.#row(row);
      if (start.firstIndex > upTo) continue;
      if (start.term <= term) return upTo;
      if (start.firstIndex === 0) return undefined;
      upTo = logIndex(start.firstIndex - 1);
    }
    return undefined;
  }

  #row(at: number): TermStart {
    const start = this.#starts[at];
    assert(start !== undefined, 'the term history must have the requested row', () => ({
      at,
      rows: this.#starts.length,
    }));
    return start;
  }
}

/**
 * When the log removes entries from memory, unused slots remain at the start of the array `#recent`. If their number
 * exceeds this limit, the log copies the array without these slots.
 */
const droppedSlotsMax = 1024;

export class RaftLog {
  #previous: LogPosition;
  #lastIndex: LogIndex;
  #recent: Entry[];
  #dropped = 0;
  #recentBytes = 0;
  #history: TermHistory;

  constructor(initial: RaftInitialState) {
    const { firstIndex, lastIndex, recentEntries } = initial;
    assert(lastIndex + 1 >= firstIndex && firstIndex >= 1, 'firstIndex must be between 1 and lastIndex + 1', {
      firstIndex,
      lastIndex,
    });
    this.#history = new TermHistory(initial.termStarts);
    const index = previousIndex(firstIndex);
    const term = this.#history.termAt(index);
    assert(term !== undefined, 'the log must know the term of the entry at firstIndex - 1', { firstIndex });
    this.#previous = { index, term };
    this.#lastIndex = lastIndex;
    this.#recent = [...recentEntries];
    for (const entry of recentEntries) this.#recentBytes += entryBytes(entry);
    let expected: number = this.recentFirstIndex;
    assert(expected > index, 'recent entries must be in the log', { expected });
    for (const entry of recentEntries) {
      assert(entry.index === expected && this.termAt(entry.index) === entry.term, 'recent entries must match the log', {
        expected,
        found: entry.index,
      });
      expected += 1;
    }
  }

  /** Index and term of the entry before the first log entry. Both are 0 if no entry was compacted. */
  get previous(): LogPosition {
    return this.#previous;
  }

  get firstIndex(): LogIndex {
    return nextIndex(this.#previous.index);
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get last(): LogPosition {
    return { index: this.#lastIndex, term: this.mustTermAt(this.#lastIndex) };
  }

  get recentBytes(): number {
    return this.#recentBytes;
  }

  get recentFirstIndex(): LogIndex {
    return logIndex(this.#lastIndex + 1 - (this.#recent.length - this.#dropped));
  }

  termAt(index: LogIndex): Term | undefined {
    if (index < this.#previous.index || index > this.#lastIndex) return undefined;
    return this.#history.termAt(index);
  }

  mustTermAt(index: LogIndex): Term {
    const term = this.termAt(index);
    assert(term !== undefined, 'the log must have the term of every index within its bounds', () => ({
      index,
      previous: this.#previous,
      lastIndex: this.#lastIndex,
    }));
    return term;
  }

  holds(position: LogPosition): boolean {
    return this.termAt(position.index) === position.term;
  }

  isCoveredBy(candidateLast: LogPosition): boolean {
    const own = this.last;
    return candidateLast.term > own.term || (candidateLast.term === own.term && candidateLast.index >= own.index);
  }

  append(entry: Entry): void {
    assert(entry.index === this.#lastIndex + 1, 'entries must be appended without gaps', () => ({
      index: entry.index,
      lastIndex: this.#lastIndex,
    }));
    this.#history.append(entry.index, entry.term);
    this.#recent.push(entry);
    this.#recentBytes += entryBytes(entry);
    this.#lastIndex = entry.index;
  }

  truncateFrom(index: LogIndex): void {
    assert(index > this.#previous.index && index <= this.#lastIndex, 'a truncation must start within the log', () => ({
      index,
      previous: this.#previous,
      lastIndex: this.#lastIndex,
    }));
    const kept = Math.max(index - this.recentFirstIndex, 0) + this.#dropped;
    for (const entry of this.#recent.slice(kept)) this.#recentBytes -= entryBytes(entry);
    this.#recent.length = kept;
    this.#history.truncateFrom(index);
    this.#lastIndex = previousIndex(index);
  }

  compact(upTo: LogIndex): void {
    assert(upTo <= this.#lastIndex, 'a compaction must end within the log', () => ({
      upTo,
      lastIndex: this.#lastIndex,
    }));
    if (upTo <= this.#previous.index) return;
    const previous = { index: upTo, term: this.mustTermAt(upTo) };
    this.evict(upTo, 0);
    this.#previous = previous;
    this.#history.startAfter(previous);
  }

  evict(upTo: LogIndex, bytesMax: number): void {
    while (this.#recentBytes > bytesMax && this.recentFirstIndex <= Math.min(upTo, this.#lastIndex)) {
      const entry = this.#recent[this.#dropped];
      assert(entry !== undefined, 'a recent entry must be in memory');
      this.#recentBytes -= entryBytes(entry);
      this.#dropped += 1;
    }
    if (this.#dropped > droppedSlotsMax || this.#dropped === this.#recent.length) {
      this.#recent = this.#recent.slice(this.#dropped);
      this.#dropped = 0;
    }
  }

  reset(snapshot: SnapshotMetadata): void {
    this.#previous = { index: snapshot.lastIndex, term: snapshot.lastTerm };
    this.#lastIndex = snapshot.lastIndex;
    this.#history = new TermHistory([{ term: snapshot.lastTerm, firstIndex: snapshot.lastIndex }]);
    this.#recent = [];
    this.#dropped = 0;
    this.#recentBytes = 0;
  }

  /**
   * Returns entries of the range from `from` to `to`: as many as the limits allow, but at least one. Returns undefined
   * if the entry at `from` is not in memory.
   */
  recent({ from, to, bytesMax, entriesMax }: RecentRange): readonly Entry[] | undefined {
    assert(from <= to && to <= this.#lastIndex, 'a range of entries must be within the log', () => ({ from, to }));
    const recentFirst = this.recentFirstIndex;
    if (from < recentFirst) return undefined;
    const start = this.#dropped + (from - recentFirst);
    const endMax = start + Math.min(to - from + 1, entriesMax);
    let end = start;
    for (let bytes = 0; end < endMax; end += 1) {
      const entry = this.#recent[end];
      assert(entry !== undefined, 'recent entries must continue to the end of the log', () => ({ from, end }));
      bytes += entryBytes(entry);
      if (bytes > bytesMax && end > start) break;
    }
    return this.#recent.slice(start, end);
  }

  /**
   * Returns the last position at which this log and the log of another voter may still match. The search for the last
   * common entry can skip all later positions. `rejected` is a position in the other voter's log.
   */
  conflictHint(rejected: LogPosition): LogPosition {
    const upTo = logIndex(Math.min(rejected.index, this.#lastIndex));
    const index = this.#history.lastIndexWithTermAtMost(rejected.term, upTo);
    if (index === undefined || index < this.#previous.index) return this.#previous;
    return { index, term: this.mustTermAt(index) };
  }
}

interface RecentRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
  readonly entriesMax: number;
}
