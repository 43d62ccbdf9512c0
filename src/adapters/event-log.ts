/**
 * Writes the event log with pino. Each event becomes one line of JSON, with the message in the field `msg`. The log
 * writes lines synchronously, so the last lines before a crash are not lost.
 */
import { pino, type DestinationStream, type Logger } from 'pino';
import type { Facts } from '../base/assert.ts';
import type { EventComponent, EventLevel, EventLog, EventThresholds } from '../ports/event-log.ts';

const weight: Readonly<Record<EventLevel, number>> = { debug: 0, info: 1, warn: 2, error: 3 };

export class LogThresholds implements EventThresholds {
  #ofAll: EventLevel;
  readonly #ofComponents = new Map<unknown, EventLevel>();

  constructor(level: EventLevel) {
    this.#ofAll = level;
  }

  set(level: EventLevel, component: EventComponent | undefined): void {
    if (component !== undefined) this.#ofComponents.set(component, level);
    else {
      this.#ofAll = level;
      this.#ofComponents.clear();
    }
  }

  allows(level: EventLevel, component: unknown): boolean {
    return weight[level] >= weight[this.#ofComponents.get(component) ?? this.#ofAll];
  }
}

export interface PinoEventLogOptions {
  readonly thresholds: LogThresholds;
  /** Receives the lines of JSON. A destination can, for example, format them for a terminal. */
  readonly destination: DestinationStream;
}

export function openPinoEventLog({ thresholds, destination }: PinoEventLogOptions): EventLog {
  const options = {
    // `PinoEventLog` itself drops events below the configured log level, so pino must accept all levels.
    level: 'debug',
    // With `null`, pino does not add the process id and the host name to each line.
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  return new PinoEventLog(pino(options, destination), thresholds, {});
}

class PinoEventLog implements EventLog {
  readonly #logger: Logger;
  readonly #thresholds: LogThresholds;
  readonly #facts: Facts;

  constructor(logger: Logger, thresholds: LogThresholds, facts: Facts) {
    this.#logger = logger;
    this.#thresholds = thresholds;
    this.#facts = facts;
  }

  emit(level: EventLevel, sentence: string, facts: Facts = {}): void {
    if (this.#thresholds.allows(level, this.#facts['component']))
      this.#logger[level](fieldsOf({ ...this.#facts, ...facts }), sentence);
  }

  with(facts: Facts): EventLog {
    return new PinoEventLog(this.#logger, this.#thresholds, { ...this.#facts, ...facts });
  }
}

/**
 * Names of the fields that pino adds to each line. If a field of an event has the same name, the event log renames the
 * event's field.
 */
const ownFields = new Set(['level', 'time', 'msg']);

function fieldsOf(facts: Facts): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(facts).map(([name, value]) => [
      ownFields.has(name) ? `${name}Fact` : name,
      value instanceof Error ? errorFields(value) : value,
    ]),
  );
}

/** Copies the message and the cause of an Error into a plain object, because `JSON.stringify` would omit both. */
function errorFields(error: Error): Record<string, unknown> {
  const { name, message, stack, cause } = error;
  const facts = 'facts' in error ? { facts: error.facts } : {};
  const because = cause === undefined ? {} : { cause: cause instanceof Error ? errorFields(cause) : cause };
  return { name, message, ...facts, stack, ...because };
}
