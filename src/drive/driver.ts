/**
 * A driver owns one core, which is a state machine without I/O (`base/state-machine.ts`). The driver passes one event
 * at a time to the core, and performs the effects that the core returns.
 *
 * The driver contains no protocol decisions. The function `schedule` defines which effects may run concurrently, and
 * the function `perform` executes an effect. The driver works synchronously until `perform` returns a promise. Each
 * test in `test/drive/driver.test.ts` verifies one rule of the driver.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { RingQueue } from '../base/queue.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { StateMachine } from '../base/state-machine.ts';
import type { Clock } from '../ports/clock.ts';

/**
 * Observes the decisions of a core, for example for the checks of a simulation. The functions of this interface must
 * not change the state of the core.
 */
export interface StepWatch<View, Event, Effect> {
  onStart(view: View): void;
  onStep(view: View, event: Event, effects: readonly Effect[]): void;
}

export function watched<View, Event, Effect>(
  core: StateMachine<Event, Effect> & { readonly view: View },
  watch: StepWatch<View, Event, Effect> | undefined,
): StateMachine<Event, Effect> {
  if (watch === undefined) return core;
  watch.onStart(core.view);
  return {
    step(event) {
      const effects = core.step(event);
      watch.onStep(core.view, event, effects);
      return effects;
    },
  };
}

/**
 * Defines when an effect runs, relative to other effects. `schedule` should return constant objects, because a new
 * object for every effect would cost CPU time.
 */
export type Schedule =
  /** The effect starts immediately. The effect may run concurrently with all other effects except barriers. */
  | { readonly kind: 'now' }
  /**
   * The effect joins the queue whose name is `lane`, and starts after the earlier effects in this queue have ended.
   * Effects in different queues run concurrently.
   */
  | { readonly kind: 'lane'; readonly lane: string }
  /**
   * The effect starts after all earlier effects have ended. Until a barrier ends, no other effect starts and the core
   * gets no event.
   */
  | { readonly kind: 'barrier' };

export interface DriverLimits {
  /**
   * Maximum number of submitted events that wait for the core. At this limit, `submit` fails with the result
   * `queue-full`.
   */
  readonly eventsWaitingMax: number;
  /**
   * Limit for the number of running and waiting effects, in all queues together. At this limit, newly submitted events
   * wait until an effect has ended. The core still gets the results of effects, and may return new effects for these
   * results. The driver therefore accepts up to twice this limit. More effects than that indicate a bug in the core.
   */
  readonly effectsInFlightMax: number;
  /** Maximum number of steps before the driver yields to the event loop. */
  readonly stepsPerTurnMax: number;
}

export const driverLimitsDefault: DriverLimits = {
  eventsWaitingMax: 4096,
  effectsInFlightMax: 1024,
  stepsPerTurnMax: 256,
};

/** Result of an effect: an event for the core, or undefined. */
export type Outcome<Event> = Event | undefined | Promise<Event | undefined>;

export interface DriverOptions<Event extends object, Effect extends object> {
  readonly machine: StateMachine<Event, Effect>;
  readonly schedule: (effect: Effect) => Schedule;
  readonly perform: (effect: Effect) => Outcome<Event>;
  /**
   * If a step or an effect throws an error, the driver stops and calls this function once with the error. The component
   * that uses the driver must then also stop.
   */
  readonly onFatal: (fault: unknown) => void;
  readonly clock: Pick<Clock, 'callSoon'>;
  readonly limits: DriverLimits;
}

export type SubmitProblem = 'queue-full' | 'stopped';

/** A queue of effects that run one after the other. The driver removes the queue when its last effect has ended. */
interface Lane<Effect> {
  readonly name: string;
  waiting: RingQueue<Effect> | undefined;
}

const accepted = ok(undefined);

export class Driver<Event extends object, Effect extends object> {
  readonly #options: DriverOptions<Event, Effect>;
  readonly #effectsMax: number;
  readonly #submitted: RingQueue<Event>;
  readonly #results: RingQueue<Event>;
  readonly #lanes = new Map<string, Lane<Effect>>();
  /**
   * Effects that the core returned in the last step. The effects at position `#effectAt` and later have not started.
   */
  #effects: readonly Effect[] = [];
  #effectAt = 0;
  #effectsRunning = 0;
  #effectsInLanes = 0;
  #barrierRunning = false;
  #state: 'open' | 'stopped' | 'failed' = 'open';
  /** True while a step or an effect runs synchronously. Events that are submitted during this time must wait. */
  #busy = false;
  #resumesSoon = false;
  #onSettled: (() => void)[] = [];

  constructor(options: DriverOptions<Event, Effect>) {
    assert(options.limits.effectsInFlightMax >= 1, 'a driver must allow at least one effect in flight');
    assert(options.limits.stepsPerTurnMax >= 1, 'a driver must allow at least one step per turn');
    this.#options = options;
    this.#submitted = new RingQueue(options.limits.eventsWaitingMax);
    this.#effectsMax = 2 * options.limits.effectsInFlightMax;
    this.#results = new RingQueue(this.#effectsMax);
  }

  get eventsWaiting(): number {
    return this.#submitted.length;
  }

  get effectsInFlight(): number {
    return this.#effectsRunning + this.#effectsInLanes;
  }

  /** Passes an event to the core immediately, or adds the event to the queue if the driver is busy. */
  submit(event: Event): Result<void, SubmitProblem> {
    if (this.#state !== 'open') return refused('stopped');
    const queued = this.#submitted.push(event);
    if (!queued.ok) return queued;
    if (!this.#busy) this.#drain();
    return accepted;
  }

  /**
   * Stops the driver and drops all waiting events and effects. The promise resolves when the running effects have
   * ended. An effect must not await `stop`.
   */
  stop(): Promise<void> {
    if (this.#state === 'open') this.#close('stopped');
    if (this.#effectsRunning === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onSettled.push(resolve);
    });
  }

  #drain(): void {
    if (this.#resumesSoon || this.#state !== 'open') return;
    this.#busy = true;
    try {
      let steps = 0;
      while (this.#startEffects()) {
        if (steps === this.#options.limits.stepsPerTurnMax) {
          this.#resumeSoon();
          return;
        }
        const event = this.#nextEvent();
        if (event === undefined) return;
        this.#effects = this.#options.machine.step(event);
        this.#effectAt = 0;
        steps += 1;
      }
    } catch (fault) {
      this.#fail(fault);
    } finally {
      this.#busy = false;
    }
  }

  /**
   * Returns the next event for the core. Results of effects have priority over submitted events, because they let the
   * core release resources.
   */
  #nextEvent(): Event | undefined {
    const result = this.#results.shift();
    if (result !== undefined) return result;
    if (this.effectsInFlight >= this.#options.limits.effectsInFlightMax) return undefined;
    return this.#submitted.shift();
  }

  #resumeSoon(): void {
    this.#resumesSoon = true;
    this.#options.clock.callSoon(() => {
      this.#resumesSoon = false;
      this.#drain();
    });
  }

  /**
   * Starts the effects of the last step, but stops at a barrier that must wait. The method returns true if all effects
   * have started.
   */
  #startEffects(): boolean {
    while (this.#effectAt < this.#effects.length) {
      if (this.#barrierRunning) return false;
      const effect = this.#effects[this.#effectAt] as Effect;
      const schedule = this.#options.schedule(effect);
      switch (schedule.kind) {
        case 'now':
          this.#effectAt += 1;
          this.#start(effect, undefined);
          break;
        case 'lane':
          this.#effectAt += 1;
          this.#enterLane(schedule.lane, effect);
          break;
        case 'barrier':
          if (this.#effectsRunning > 0) return false;
          this.#effectAt += 1;
          this.#barrierRunning = this.#start(effect, undefined);
          break;
        default:
          assertUnreachable(schedule);
      }
    }
    return !this.#barrierRunning && this.#state === 'open';
  }

  #enterLane(name: string, effect: Effect): void {
    const lane = this.#lanes.get(name);
    if (lane === undefined) {
      const opened: Lane<Effect> = { name, waiting: undefined };
      if (this.#start(effect, opened)) this.#lanes.set(name, opened);
      return;
    }
    lane.waiting ??= new RingQueue(this.#effectsMax);
    this.#effectsInLanes += 1;
    assert(this.effectsInFlight <= this.#effectsMax, 'a core must not have more effects in flight than its limit', {
      lane: name,
    });
    const queued = lane.waiting.push(effect);
    assert(queued.ok, 'a queue must have space for every effect that may be in flight', { lane: name });
  }

  /** Performs one effect. The method returns true if the effect is still running. */
  #start(effect: Effect, lane: Lane<Effect> | undefined): boolean {
    const outcome = this.#options.perform(effect);
    if (!(outcome instanceof Promise)) {
      this.#addResult(outcome);
      return false;
    }
    this.#effectsRunning += 1;
    assert(this.effectsInFlight <= this.#effectsMax, 'a core must not have more effects in flight than its limit');
    outcome.then(
      (event) => {
        this.#ended(lane, event);
      },
      (fault: unknown) => {
        this.#effectsRunning -= 1;
        this.#fail(fault);
        this.#settleWhenIdle();
      },
    );
    return true;
  }

  #addResult(event: Event | undefined): void {
    if (event === undefined || this.#state !== 'open') return;
    const queued = this.#results.push(event);
    assert(queued.ok, 'the number of waiting results must not be higher than the number of effects in flight', {
      waiting: this.#results.length,
    });
  }

  /** The driver calls this method when an asynchronous effect has succeeded. */
  #ended(lane: Lane<Effect> | undefined, event: Event | undefined): void {
    this.#effectsRunning -= 1;
    if (this.#state !== 'open') {
      this.#settleWhenIdle();
      return;
    }
    this.#busy = true;
    try {
      this.#addResult(event);
      // No other effect runs during a barrier. So if a barrier was running, it has now ended.
      this.#barrierRunning = false;
      if (lane !== undefined) this.#continueLane(lane);
    } catch (fault) {
      this.#fail(fault);
    } finally {
      this.#busy = false;
    }
    this.#drain();
  }

  #continueLane(lane: Lane<Effect>): void {
    for (let effect = lane.waiting?.shift(); effect !== undefined; effect = lane.waiting?.shift()) {
      this.#effectsInLanes -= 1;
      if (this.#start(effect, lane)) return;
    }
    if (this.#state === 'open')
      assert(this.#lanes.delete(lane.name), 'a queue of effects must exist until it is empty', { lane: lane.name });
  }

  #fail(fault: unknown): void {
    if (this.#state !== 'open') return;
    this.#close('failed');
    this.#options.onFatal(fault);
  }

  #close(state: 'stopped' | 'failed'): void {
    this.#state = state;
    this.#effects = [];
    this.#effectAt = 0;
    this.#effectsInLanes = 0;
    this.#submitted.clear();
    this.#results.clear();
    for (const lane of this.#lanes.values()) lane.waiting?.clear();
    this.#lanes.clear();
  }

  #settleWhenIdle(): void {
    if (this.#effectsRunning > 0) return;
    for (const settled of this.#onSettled.splice(0)) settled();
  }
}
