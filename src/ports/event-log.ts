/**
 * The interface for the log messages of a process. A message is a constant sentence without values, so that equal
 * events have equal messages. A normal failover logs no message above the level `info`.
 */
import type { Facts } from '../base/assert.ts';

export type EventLevel = 'debug' | 'info' | 'warn' | 'error';

/** Parts of a node whose log level can be set separately. */
export const eventComponents = ['api', 'broker', 'network', 'partitions', 'quorum'] as const;
export type EventComponent = (typeof eventComponents)[number];

export interface EventThresholds {
  /** Sets the log level of a component, or of all components if `component` is undefined. */
  set(level: EventLevel, component: EventComponent | undefined): void;
}

export interface EventLog {
  emit(level: EventLevel, sentence: string, facts?: Facts): void;
  with(facts: Facts): EventLog;
}

const warningPeriodMs = 60_000;
const reasonsMax = 100;
const otherReasons = '';

/**
 * Limits the warnings that clients can cause: the log gets at most one warning per minute for each reason. After
 * `reasonsMax` different reasons in one minute, all further reasons share one warning.
 */
export class LimitedWarnings {
  readonly #eventLog: EventLog;
  readonly #nowMs: () => number;
  readonly #reasons = new Map<string, { readonly writtenAtMs: number; suppressedCount: number }>();

  constructor(eventLog: EventLog, nowMs: () => number) {
    this.#eventLog = eventLog;
    this.#nowMs = nowMs;
  }

  /**
   * Logs a warning, unless the limit suppresses it. `wanted` is the reason for the warning. The reason must not contain
   * text from clients that have not logged in. Otherwise, a client could send many different texts, reach `reasonsMax`,
   * and so hide other warnings.
   */
  emit(wanted: string, sentence: string, facts: Facts): void {
    const nowMs = this.#nowMs();
    const reason = this.#hasRoomFor(wanted, nowMs) ? wanted : otherReasons;
    const previous = this.#reasons.get(reason);
    if (previous !== undefined && nowMs - previous.writtenAtMs < warningPeriodMs) {
      previous.suppressedCount += 1;
      return;
    }
    this.#reasons.set(reason, { writtenAtMs: nowMs, suppressedCount: 0 });
    const { suppressedCount = 0 } = previous ?? {};
    this.#eventLog.emit('warn', sentence, suppressedCount === 0 ? facts : { ...facts, suppressedCount });
  }

  #hasRoomFor(reason: string, nowMs: number): boolean {
    if (this.#reasons.has(reason) || this.#reasons.size < reasonsMax) return true;
    for (const [old, { writtenAtMs }] of this.#reasons)
      if (old !== otherReasons && nowMs - writtenAtMs >= warningPeriodMs) this.#reasons.delete(old);
    return this.#reasons.size < reasonsMax;
  }
}
