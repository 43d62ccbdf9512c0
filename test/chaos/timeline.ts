/**
 * Prints lines with the time since the start, and measures how busy the machine was by the delays of its timers. Voters
 * that are delayed for longer than an election timeout start an election.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks';

const lateResolutionMs = 10;

export class Timeline {
  readonly #startedMs = performance.now();
  readonly #print: (line: string) => void;
  readonly #delays = monitorEventLoopDelay({ resolution: lateResolutionMs });

  constructor(print: (line: string) => void) {
    this.#print = print;
    this.#delays.enable();
  }

  /** Returns a summary of the delays for the end of a report, to distinguish a slow quorum from a busy machine. */
  describeMachine(): string {
    const lateMs = (nanoseconds: number): string => Math.max(0, nanoseconds / 1e6 - lateResolutionMs).toFixed(0);
    const { max } = this.#delays;
    return `timers of this program were up to ${lateMs(max)} ms late (p99: ${lateMs(this.#delays.percentile(99))} ms)`;
  }

  get nowMs(): number {
    return performance.now() - this.#startedMs;
  }

  print(line: string): void {
    this.printAt(this.nowMs, line);
  }

  printAt(atMs: number, line: string): void {
    this.#print(`${(atMs / 1000).toFixed(1).padStart(6)} s  ${line}`);
  }
}
