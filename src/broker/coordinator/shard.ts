/**
 * A shard is the driver of one coordinator: it handles one partition of an internal topic while this broker leads the
 * partition. Consumer groups and transactional producers have different coordinators, but both kinds use the same
 * driver.
 */
import type { BrokerId } from '../../base/ids.ts';
import type { LeaderEpoch } from '../../base/positions.ts';
import type { StateMachine, EventTime } from '../../base/state-machine.ts';
import { Driver, driverLimitsDefault, type Outcome as EffectResult, type Schedule } from '../../drive/driver.ts';
import type { TopicImage } from '../../metadata/image.ts';
import { delay, type Clock, type Timer } from '../../ports/clock.ts';
import type { ProduceOutcome } from '../partition-handles.ts';
import { coordinatorPartitions, type CoordinatorPartition } from './find-coordinator.ts';

export interface CoordinatorCore<Event, Effect> extends StateMachine<Event, Effect> {
  readonly wantsTicks: boolean;
}

/** Creates the events that are common to group coordinators and transaction coordinators. */
export interface CoordinatorEvents<Command, Event> {
  call(moment: EventTime, callId: number, command: Command): Event;
  callerGone(moment: EventTime, callId: number): Event;
  tick(moment: EventTime): Event;
  written(moment: EventTime): Event;
  writeRefused(moment: EventTime): Event;
  lostLeadership(moment: EventTime): Event;
}

/** The shard returns one of these outcomes if the coordinator does not answer a request. */
export type ShardOutcome =
  | { readonly type: 'loading' }
  | { readonly type: 'overloaded' }
  | { readonly type: 'not-coordinator' }
  | { readonly type: 'outcome-unknown' };

/** Functions that the shard provides to perform the effects of its coordinator. */
export interface ShardActions<Answer, Event> {
  answer(callId: number, outcome: Answer): undefined;
  /** Waits for the end of a write, and returns the event that reports the outcome to the coordinator. */
  awaitWrite(writing: Promise<ProduceOutcome['type']>): Promise<Event | undefined>;
  /**
   * Returns false if the shard no longer uses this coordinator. This happens when the shard reloads the log, or when
   * another broker becomes the leader.
   */
  isCurrent(): boolean;
  /** Returns false if the event queue of the coordinator is full. */
  submit(eventAt: (moment: EventTime) => Event): boolean;
}

export interface ShardOptions<Command, Answer, Event extends object, Effect extends object> {
  readonly leaderEpoch: LeaderEpoch;
  readonly clock: Clock;
  readonly tickMs: number;
  readonly events: CoordinatorEvents<Command, Event>;
  /** Loads the log. Returns undefined if this broker is not yet ready to lead the partition. */
  readonly load: () => Promise<CoordinatorCore<Event, Effect> | undefined>;
  readonly perform: (effect: Effect, actions: ShardActions<Answer, Event>) => EffectResult<Event>;
  readonly onFatal: (fault: unknown) => void;
}

/** A running shard, which belongs to one leader epoch of its partition. */
interface StartedShard {
  readonly leaderEpoch: LeaderEpoch;
  stop(): void;
}

/** The shards of one internal topic. Each partition that this broker leads has one shard. */
export class CoordinatorShards<Shard extends StartedShard> {
  readonly #shards = new Map<number, Shard>();
  readonly #brokerId: BrokerId;
  readonly #start: (coordinator: CoordinatorPartition) => Shard;

  constructor(brokerId: BrokerId, start: (coordinator: CoordinatorPartition) => Shard) {
    this.#brokerId = brokerId;
    this.#start = start;
  }

  get all(): Iterable<Shard> {
    return this.#shards.values();
  }

  find(partition: number): Shard | undefined {
    return this.#shards.get(partition);
  }

  /** Starts and stops shards to match the partition leaders. Call this method after each change of the metadata. */
  update(topic: TopicImage | undefined): void {
    for (const coordinator of topic === undefined ? [] : coordinatorPartitions(topic)) {
      const { partition } = coordinator.key;
      const shard = this.#shards.get(partition);
      const leadsHere = coordinator.leader === this.#brokerId;
      if (shard !== undefined && (!leadsHere || shard.leaderEpoch !== coordinator.leaderEpoch)) {
        shard.stop();
        this.#shards.delete(partition);
      }
      if (leadsHere && !this.#shards.has(partition)) this.#shards.set(partition, this.#start(coordinator));
    }
  }

  stop(): void {
    for (const shard of this.#shards.values()) shard.stop();
    this.#shards.clear();
  }
}

const retryMs = 50;
const immediately: Schedule = { kind: 'now' };

/**
 * The driver of one coordinator. Until the log is loaded, the shard answers each request with `loading`. With a partly
 * loaded log, the coordinator could wrongly answer that a group has no committed offsets (G7). If the outcome of a
 * write is unknown, the shard loads the log again.
 */
export class CoordinatorShard<Command, Answer, Event extends object, Effect extends object> {
  readonly leaderEpoch: LeaderEpoch;
  readonly #options: ShardOptions<Command, Answer, Event, Effect>;
  readonly #waiting = new Map<number, (outcome: Answer | ShardOutcome) => void>();
  #core: CoordinatorCore<Event, Effect> | undefined;
  #driver: Driver<Event, Effect> | undefined;
  #timer: Timer | undefined;
  #calls = 0;
  #isOver = false;

  constructor(options: ShardOptions<Command, Answer, Event, Effect>) {
    this.leaderEpoch = options.leaderEpoch;
    this.#options = options;
    this.#start();
  }

  /** Undefined until the log is loaded. */
  get core(): CoordinatorCore<Event, Effect> | undefined {
    return this.#core;
  }

  /**
   * Passes a request to the coordinator. If `cancelled` is aborted, the outcome of the request is unknown, because the
   * coordinator may still process the request.
   */
  request(command: Command, cancelled?: AbortSignal): Promise<Answer | ShardOutcome> {
    if (this.#isOver) return Promise.resolve({ type: 'not-coordinator' });
    if (this.#driver === undefined) return Promise.resolve({ type: 'loading' });
    this.#calls += 1;
    const callId = this.#calls;
    return new Promise((resolve) => {
      this.#waiting.set(callId, resolve);
      cancelled?.addEventListener('abort', () => this.#onCallerGone(callId), { once: true });
      const isQueued = this.submit((moment) => this.#options.events.call(moment, callId, command));
      if (!isQueued) this.#resolve(callId, { type: 'overloaded' });
    });
  }

  submit(eventAt: (moment: EventTime) => Event): boolean {
    const { clock, tickMs } = this.#options;
    const isQueued = this.#driver?.submit(eventAt(this.#moment)).ok === true;
    if (this.#timer === undefined && this.#core?.wantsTicks === true)
      this.#timer = clock.callAfterMs(tickMs, () => this.#tick());
    return isQueued;
  }

  stop(): void {
    this.#isOver = true;
    this.#onLeadershipLost();
  }

  get #moment(): EventTime {
    const { clock } = this.#options;
    return { nowMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  #start(): void {
    this.#load().catch(this.#options.onFatal);
  }

  async #load(): Promise<void> {
    const { clock, load, perform, onFatal } = this.#options;
    for (;;) {
      const core = await load();
      if (this.#isOver) return;
      if (core === undefined) {
        await delay(clock, retryMs);
        continue;
      }
      const actions: ShardActions<Answer, Event> = {
        answer: (callId, outcome) => this.#resolve(callId, outcome),
        awaitWrite: (writing) => this.#awaitWrite(writing),
        isCurrent: () => this.#core === core,
        submit: (eventAt) => this.submit(eventAt),
      };
      this.#core = core;
      this.#driver = new Driver({
        machine: core,
        schedule: () => immediately,
        perform: (effect) => perform(effect, actions),
        onFatal,
        clock,
        limits: driverLimitsDefault,
      });
      // This tick is the coordinator's first event. It makes the coordinator complete the unfinished changes of the
      // previous coordinator.
      this.#tick();
      return;
    }
  }

  #tick(): void {
    this.#timer = undefined;
    this.submit((moment) => this.#options.events.tick(moment));
  }

  async #awaitWrite(writing: Promise<ProduceOutcome['type']>): Promise<Event | undefined> {
    const { events } = this.#options;
    const outcome = await writing;
    if (outcome === 'done') return events.written(this.#moment);
    if (outcome === 'refused') return events.writeRefused(this.#moment);
    // The outcome of the write is unknown, so the shard loads the log again.
    if (!this.#isOver) {
      this.#onLeadershipLost();
      this.#start();
    }
    return undefined;
  }

  #onLeadershipLost(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.submit((moment) => this.#options.events.lostLeadership(moment));
    const driver = this.#driver;
    this.#driver = undefined;
    this.#core = undefined;
    driver?.stop().catch(this.#options.onFatal);
    // Requests that are still in the event queue of the driver also need a response.
    for (const callId of this.#waiting.keys()) this.#resolve(callId, { type: 'not-coordinator' });
  }

  #onCallerGone(callId: number): void {
    if (!this.#waiting.has(callId)) return;
    this.#resolve(callId, { type: 'outcome-unknown' });
    this.submit((moment) => this.#options.events.callerGone(moment, callId));
  }

  #resolve(callId: number, outcome: Answer | ShardOutcome): undefined {
    const resolve = this.#waiting.get(callId);
    this.#waiting.delete(callId);
    resolve?.(outcome);
  }
}
