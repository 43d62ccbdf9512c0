/**
 * Logs the outages of calls and partitions. The client logs a warning after a few seconds, and after that at most one
 * warning per minute. It also logs the end of the outage.
 */
import type { Facts } from '../base/assert.ts';
import type { Clock } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';

/** How long calls must keep failing before the client logs a warning. Most leader elections take less time. */
export const outageReportMs = 5_000;
/** Minimum time between two warnings, even if the outage is long or affects many partitions. */
const warningIntervalMs = 60_000;
/** Maximum time between two failures of a call in the same outage. After a longer gap, a new outage begins. */
const failureGapMsMax = 15_000;
const failingMax = 1_000;

interface OutageTexts {
  readonly warning: string;
  readonly recovery: string;
}

export class OutageLog {
  readonly #clock: Clock;
  readonly #eventLog: EventLog;
  readonly #texts: OutageTexts;
  readonly #failing = new Map<string, { sinceMs: number; latestMs: number }>();
  /**
   * The outages that the client has logged as warnings. Each value contains the details that the client logs when the
   * outage ends.
   */
  readonly #warned = new Map<string, Facts>();
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, eventLog }: { readonly clock: Clock; readonly eventLog: EventLog }, texts: OutageTexts) {
    this.#clock = clock;
    this.#eventLog = eventLog;
    this.#texts = texts;
  }

  /** Logs a warning if the calls with this name have been failing for `outageReportMs`. */
  onFailure(name: string, facts: Facts, why: string): void {
    const nowMs = this.#clock.monotonicMs();
    const known = this.#failing.get(name);
    if (known === undefined || nowMs - known.latestMs > failureGapMsMax) {
      if (this.#failing.size >= failingMax) this.#failing.clear();
      this.#failing.set(name, { sinceMs: nowMs, latestMs: nowMs });
      return;
    }
    known.latestMs = nowMs;
    if (nowMs - known.sinceMs >= outageReportMs) this.report(name, facts, why);
  }

  report(name: string, facts: Facts, why: string): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#warnedAtMs < warningIntervalMs) return;
    this.#warnedAtMs = nowMs;
    this.#warned.set(name, facts);
    this.#eventLog.emit('warn', this.#texts.warning, { ...facts, why });
  }

  onSuccess(name: string): void {
    this.#failing.delete(name);
    const facts = this.#warned.get(name);
    if (facts === undefined) return;
    this.#warned.clear();
    this.#warnedAtMs = Number.NEGATIVE_INFINITY;
    this.#eventLog.emit('info', this.#texts.recovery, facts);
  }
}
