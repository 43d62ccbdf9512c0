/**
 * A core is a state machine that makes the decisions of a protocol without using the disk, the network or a clock. The
 * core returns its decisions as effects, and a driver performs the effects.
 */

export interface StateMachine<Event, Effect> {
  /** A core throws an error only for bugs, never for invalid input. */
  step(event: Event): readonly Effect[];
}

/**
 * `nowMs` comes from the monotonic clock and is used for timeouts. `wallMs` comes from the wall clock and is used for
 * stored timestamps.
 */
export interface EventTime {
  readonly nowMs: number;
  readonly wallMs: number;
}
