/**
 * The trace and the coverage counters of a simulation. The trace contains a line for each event, and the report of a
 * failing seed contains the last lines.
 */
import { assert } from '../base/assert.ts';

/**
 * Prefix of the counters for the results of random choices. All other coverage counters show how often the simulation
 * has reached an interesting situation. If a required counter is 0 after many seeds, the test campaign fails.
 */
const drawnPrefix = 'drawn: ';

export class CoverageCounters {
  readonly #counts = new Map<string, number>();

  count(name: string, times = 1): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + times);
  }

  /** Counts how often a random choice had this value, for the report of a test campaign. Returns the value. */
  drawn<Value extends string | number | boolean>(what: string, value: Value): Value {
    this.count(`${drawnPrefix}${what}: ${value}`);
    return value;
  }

  get(name: string): number {
    return this.#counts.get(name) ?? 0;
  }

  entries(): readonly (readonly [name: string, count: number])[] {
    return [...this.#counts].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  addAll(other: Iterable<readonly [name: string, count: number]>): void {
    for (const [name, count] of other) this.count(name, count);
  }
}

export function sentenceCounter(sentence: string): string {
  return `logged: ${sentence}`;
}

export function splitDrawn(counters: Iterable<readonly [name: string, count: number]>): {
  readonly drawn: ReadonlyMap<string, readonly (readonly [value: string, count: number])[]>;
  readonly others: readonly (readonly [name: string, count: number])[];
} {
  const drawn = new Map<string, (readonly [value: string, count: number])[]>();
  const others: (readonly [name: string, count: number])[] = [];
  for (const [name, count] of counters) {
    const at = name.lastIndexOf(': ');
    if (!name.startsWith(drawnPrefix)) {
      others.push([name, count]);
      continue;
    }
    const what = name.slice(drawnPrefix.length, at);
    drawn.set(what, [...(drawn.get(what) ?? []), [name.slice(at + 2), count]]);
  }
  return { drawn, others };
}

// The trace stores the last lines, and calculates a hash of all lines. Two runs of the same seed must have the same
// hash. Example of two lines, with the virtual time in milliseconds and the name of the machine:
//
// 1042.317 n2      crash
// 1042.902 n1      closed Register/Call to n2: unavailable

const bytesFoldedMax = 4096;

export interface TraceHash {
  /** 16 hex digits. */
  readonly hash: string;
  readonly lines: number;
}

interface TraceEntry {
  readonly atMs: number;
  readonly node: string;
  readonly text: string;
}

export class SimulationTrace {
  readonly #entriesKept: number;
  readonly #entries: TraceEntry[] = [];
  readonly #nowMs: () => number;
  readonly #observe: ((line: string) => void) | undefined;
  #lines = 0;
  #high = 0x6a09e667;
  #low = 0x3c6ef372;

  constructor(nowMs: () => number, options: { readonly linesKept: number; readonly observe?: (line: string) => void }) {
    assert(options.linesKept >= 1, 'a trace must keep at least one line', { linesKept: options.linesKept });
    this.#nowMs = nowMs;
    this.#entriesKept = options.linesKept;
    this.#observe = options.observe;
  }

  record(node: string, text: string): void {
    const entry: TraceEntry = { atMs: this.#nowMs(), node, text };
    this.#entries[this.#lines % this.#entriesKept] = entry;
    this.#lines += 1;
    this.foldNumber(entry.atMs * 1024);
    this.#foldText(node);
    this.#foldText(text);
    this.#observe?.(lineOf(entry));
  }

  /** Adds the number to the hash of the trace, but does not add a line. */
  foldNumber(value: number): void {
    this.#low = Math.imul(this.#low ^ (value | 0), 0x01000193) ^ (this.#high >>> 15);
    this.#high = Math.imul(this.#high ^ ((value / 2 ** 32) | 0), 0x5bd1e995) ^ (this.#low >>> 13);
  }

  /**
   * Adds the bytes of a message to the hash of the trace. For a long message, the method uses only some of the bytes,
   * because this is faster.
   */
  foldBytes(bytes: Uint8Array): void {
    let low = this.#low;
    let high = this.#high;
    const step = Math.ceil(bytes.length / bytesFoldedMax);
    for (let at = 0; at < bytes.length; at += step) {
      low = Math.imul(low ^ (bytes[at] as number), 0x01000193) ^ (high >>> 15);
      high = Math.imul(high, 0x5bd1e995) ^ (low >>> 13);
    }
    this.#low = low;
    this.#high = high;
  }

  get outcome(): TraceHash {
    const hex = (word: number): string => (word >>> 0).toString(16).padStart(8, '0');
    return { hash: hex(this.#high) + hex(this.#low), lines: this.#lines };
  }

  lastLines(): readonly string[] {
    const kept = Math.min(this.#lines, this.#entriesKept);
    return Array.from({ length: kept }, (_, at) =>
      lineOf(this.#entries[(this.#lines - kept + at) % this.#entriesKept] as TraceEntry),
    );
  }

  #foldText(text: string): void {
    let low = this.#low;
    let high = this.#high;
    for (let at = 0; at < text.length; at += 1) {
      low = Math.imul(low ^ text.charCodeAt(at), 0x01000193) ^ (high >>> 15);
      high = Math.imul(high, 0x5bd1e995) ^ (low >>> 13);
    }
    this.#low = low;
    this.#high = high;
  }
}

function lineOf({ atMs, node, text }: TraceEntry): string {
  return `${atMs.toFixed(3).padStart(12)} ${node.padEnd(8)} ${text}`;
}
