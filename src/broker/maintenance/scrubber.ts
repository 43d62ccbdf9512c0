/**
 * Reads all logs of a broker repeatedly at a low rate. The goal is to find a flipped bit in old data while other
 * replicas still have the undamaged records. The scrubber repairs nothing. If a read finds damage, the log reports the
 * damage to the replica driver, and the driver starts the repair.
 */
import { ReadBuffer } from '../../base/read-buffer.ts';
import type { Offset } from '../../base/positions.ts';
import type { Clock, Timer } from '../../ports/clock.ts';

export interface ScrubRate {
  /** Rate at which the scrubber reads logs; 0 disables the scrubber. */
  readonly bytesPerSecond: number;
  /** Minimum time between the starts of two scans of all logs. */
  readonly roundMs: number;
}

export interface ScrubbedLog {
  readonly logEndOffset: Offset;
  /**
   * Reads one piece of the log, and returns the offset after the piece and the size of the piece in bytes. Returns
   * undefined at the end of the log, or if the log cannot be read now.
   */
  scrub(
    from: Offset | undefined,
    into: ReadBuffer,
  ): Promise<{ readonly next: Offset; readonly bytes: number } | undefined>;
}

export interface LogScrubberOptions {
  readonly clock: Clock;
  readonly rate: ScrubRate;
  readonly logs: () => readonly ScrubbedLog[];
  readonly onBug: (bug: unknown) => void;
}

export class LogScrubber {
  readonly #options: LogScrubberOptions;
  readonly #memory = new ReadBuffer();
  #remaining: ScrubbedLog[] = [];
  #from: Offset | undefined;
  /**
   * The log end offset at the start of the scan. Without this limit, a log that grows quickly would delay the scan of
   * all other logs.
   */
  #upTo: Offset | undefined;
  #roundBeganMs = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: LogScrubberOptions) {
    this.#options = options;
  }

  /**
   * The first scan starts only after `roundMs`, because the broker has just checked the end of each log during startup.
   */
  start(): void {
    const { clock, rate } = this.#options;
    if (rate.bytesPerSecond === 0) return;
    this.#roundBeganMs = clock.monotonicMs();
    this.#scheduleNext(rate.roundMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #scheduleNext(delayMs: number): void {
    if (this.#isStopped) return;
    this.#timer = this.#options.clock.callAfterMs(delayMs, () => {
      this.#scrubNext().catch(this.#options.onBug);
    });
  }

  async #scrubNext(): Promise<void> {
    const { rate, logs, clock } = this.#options;
    if (this.#remaining.length === 0) {
      this.#roundBeganMs = clock.monotonicMs();
      this.#remaining = [...logs()];
    }
    for (let log = this.#remaining.at(-1); log !== undefined && !this.#isStopped; log = this.#remaining.at(-1)) {
      this.#upTo ??= log.logEndOffset;
      const looked = await log.scrub(this.#from, this.#memory);
      const isOver = looked === undefined || looked.next >= this.#upTo;
      this.#from = isOver ? undefined : looked.next;
      if (isOver) {
        this.#remaining.pop();
        this.#upTo = undefined;
      }
      if (looked === undefined) continue;
      const paceMs = Math.ceil((looked.bytes * 1000) / rate.bytesPerSecond);
      return this.#scheduleNext(this.#remaining.length > 0 ? paceMs : Math.max(paceMs, this.#untilNextRoundMs()));
    }
    this.#scheduleNext(this.#untilNextRoundMs());
  }

  #untilNextRoundMs(): number {
    const { rate, clock } = this.#options;
    return Math.max(0, this.#roundBeganMs + rate.roundMs - clock.monotonicMs());
  }
}
