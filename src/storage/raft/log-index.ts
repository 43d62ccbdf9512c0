/**
 * An in-memory index with the start of each term and the chain value of each log entry. The chain value of an entry is
 * a checksum over this entry and all earlier entries. A damaged key-value store can return an old or wrong entry
 * without an error. The Raft store therefore calculates the chain value of each entry that it reads, and compares it
 * with the value in memory.
 */
import { assert } from '../../base/assert.ts';
import { logIndex, nextIndex, type LogIndex, type Term } from '../../base/positions.ts';
import { ok, type Result } from '../../base/result.ts';
import type { KeyValueStore } from '../../ports/key-value-store.ts';
import {
  chainAfter,
  decodeEntryRecord,
  entryKey,
  refusedAsDamaged,
  type ChainedEntry,
  type LogPlace,
  type RaftDamage,
  type RaftEntryRecord,
} from './records.ts';

export interface TermRun {
  readonly term: Term;
  readonly firstIndex: LogIndex;
}

export class RaftLogIndex {
  #start: LogPlace;
  /** The chain value of each entry after `start`, in order. */
  #chains: number[] = [];
  /** Ranges of entries with the same term. The first range includes the entry at `start`. */
  #termRuns: TermRun[];

  constructor(start: LogPlace) {
    this.#start = start;
    this.#termRuns = [{ term: start.term, firstIndex: start.index }];
  }

  get start(): LogPlace {
    return this.#start;
  }

  get last(): LogPlace {
    return this.placeAt(logIndex(this.#start.index + this.#chains.length));
  }

  /**
   * The ranges of entries with the same term. The result also includes the entry directly before the first log entry,
   * because the Raft core needs its term.
   */
  get termRuns(): readonly TermRun[] {
    return [...this.#termRuns];
  }

  /** Returns true if the index belongs to a log entry, or to the entry directly before the first log entry. */
  covers(index: LogIndex): boolean {
    return index >= this.#start.index && index <= this.#start.index + this.#chains.length;
  }

  placeAt(index: LogIndex): LogPlace {
    if (index === this.#start.index) return this.#start;
    const chain = this.#chains[index - this.#start.index - 1];
    assert(chain !== undefined, 'the log must contain an entry at this index', { index, start: this.#start.index });
    return { index, term: this.#termAt(index), chain };
  }

  static chained(after: LogPlace, entries: readonly RaftEntryRecord[]): readonly ChainedEntry[] {
    let previous = after;
    return entries.map((entry) => {
      assert(
        entry.index === nextIndex(previous.index),
        'the first new entry must follow the last entry without a gap',
        {
          index: entry.index,
          previous: previous.index,
        },
      );
      assert(
        entry.term >= previous.term,
        'the term of an entry must not be lower than the term of the previous entry',
        { index: entry.index },
      );
      const chain = chainAfter(previous.chain, entry);
      previous = { index: entry.index, term: entry.term, chain };
      return { ...entry, chain };
    });
  }

  append(place: LogPlace): void {
    const { index: lastIndex, term: lastTerm } = this.last;
    assert(place.index === nextIndex(lastIndex), 'the added entries must follow the last entry without a gap', {
      index: place.index,
      lastIndex,
    });
    assert(place.term >= lastTerm, 'the term of an entry must not be lower than the term of the previous entry', {
      index: place.index,
      lastTerm,
    });
    this.#chains.push(place.chain);
    if (place.term > lastTerm) this.#termRuns.push({ term: place.term, firstIndex: place.index });
  }

  truncateFrom(from: LogIndex): void {
    assert(from > this.#start.index, 'a truncation must not remove entries before the start of the log', { from });
    this.#chains.length = Math.min(this.#chains.length, from - this.#start.index - 1);
    this.#termRuns = this.#termRuns.filter((run, at) => at === 0 || run.firstIndex < from);
  }

  /** Removes all entries up to and including `start`. The log then begins at the next entry. */
  startAt(start: LogIndex): void {
    const place = this.placeAt(start);
    this.#chains = this.#chains.slice(start - this.#start.index);
    this.#termRuns = [
      { term: place.term, firstIndex: start },
      ...this.#termRuns.filter((run) => run.firstIndex > start),
    ];
    this.#start = place;
  }

  #termAt(index: LogIndex): Term {
    const run = this.#termRuns.findLast((candidate) => candidate.firstIndex <= index);
    assert(run !== undefined, 'every entry must have a term', { index });
    return run.term;
  }
}

export type EntryRow = readonly [key: string, value: Uint8Array];

const firstPageEntries = 16;
const pageEntriesMax = 256;

/**
 * Reads entries from the store, page by page, until the result has about `bytesMax` bytes. If the entries are large,
 * the next page contains fewer entries.
 */
export async function readRows(
  store: KeyValueStore,
  { from, below, bytesMax }: { from: LogIndex; below: LogIndex; bytesMax: number },
): Promise<readonly EntryRow[]> {
  const rows: EntryRow[] = [];
  let bytes = 0;
  let entriesMax = firstPageEntries;
  for (let next: number = from; next < below;) {
    const page = await store.range({ from: entryKey(next), below: entryKey(below), entriesMax });
    for (const row of page) {
      bytes += row[1].length;
      if (rows.length > 0 && bytes > bytesMax) return rows;
      rows.push(row);
    }
    if (page.length < entriesMax) return rows;
    next += page.length;
    const averageBytes = Math.max(1, Math.ceil(bytes / rows.length));
    entriesMax = Math.min(pageEntriesMax, Math.max(1, Math.floor((bytesMax - bytes) / averageBytes)));
  }
  return rows;
}

export function checkRead(
  log: RaftLogIndex,
  from: LogIndex,
  rows: readonly EntryRow[],
): Result<readonly RaftEntryRecord[], RaftDamage> {
  if (rows.length === 0) return refusedAsDamaged('a log entry is missing', { index: from });
  const entries: RaftEntryRecord[] = [];
  for (const [offset, [key, value]] of rows.entries()) {
    const index = logIndex(from + offset);
    if (key !== entryKey(index)) return refusedAsDamaged('a log entry is missing', { index, key });
    const decoded = decodeEntryRecord(value);
    if (!decoded.ok) return refusedAsDamaged(decoded.problem, { index });
    const { term, payload, chain } = decoded.value;
    if (decoded.value.index !== index || chain !== log.placeAt(index).chain)
      return refusedAsDamaged('a log entry differs from the entry that was written', { index });
    entries.push({ index, term, payload });
  }
  return ok(entries);
}
