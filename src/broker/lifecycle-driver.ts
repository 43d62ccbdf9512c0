/**
 * Driver of the broker lifecycle (lifecycle.ts): sends the registration, the heartbeats and the request for a
 * controlled shutdown to the controller.
 */
import { assertUnreachable, FaultError } from '../base/assert.ts';
import { indexZero, type BrokerEpoch } from '../base/positions.ts';
import type { BrokerId } from '../base/ids.ts';
import { Driver, driverLimitsDefault, type Outcome, type Schedule } from '../drive/driver.ts';
import type { RegisterBroker } from '../metadata/commands.ts';
import type { StorageReport } from '../metadata/controller-events.ts';
import type { BrokerState } from '../metadata/image.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import {
  BrokerLifecycle,
  describeRegistrationRefusal,
  type BrokerLifecycleEffect,
  type BrokerLifecycleEvent,
  type BrokerTiming,
  type FatalReason,
} from './lifecycle.ts';
import type { BrokerQuorum } from './metadata.ts';

export interface BrokerLifecycleDriverOptions {
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly quorum: BrokerQuorum;
  readonly registration: Omit<RegisterBroker, 'type'>;
  readonly kafkaEndpoint?: string | undefined;
  readonly timing: BrokerTiming;
  /**
   * Returns the free disk space and the log sizes for the next heartbeat, or undefined before the first check of the
   * disk.
   */
  readonly storageReport?: () => StorageReport | undefined;
  readonly onRegistered: (brokerEpoch: BrokerEpoch) => void;
  /**
   * Called if the controller rejected the registration, or if an invariant failed. Also called if this broker was
   * replaced by another process or removed from the cluster.
   */
  readonly onFatal: (fault: unknown) => void;
}

/** The broker cannot continue, because an operator has removed it from the cluster. */
export class BrokerRemovedError extends FaultError {}

const immediately: Schedule = { kind: 'now' };
/**
 * Number of timer events per heartbeat interval. The higher number, `joining`, applies during registration and
 * shutdown, when the broker must react quickly.
 */
const ticksPerHeartbeat = { joining: 5, active: 1 };
/**
 * Maximum time to wait for the response to a heartbeat. This time is shorter than the session timeout, so the broker
 * can send another heartbeat before its session ends.
 */
const heartbeatWaitMs = 1_000;
const requestWaitMs = 5_000;
/**
 * Interval between two heartbeats with a storage report. The other heartbeats omit the report, because it is large: it
 * lists the size of each log.
 */
const storageReportMs = 5_000;

export class BrokerLifecycleDriver {
  readonly #options: BrokerLifecycleDriverOptions;
  readonly #lifecycle: BrokerLifecycle;
  readonly #driver: Driver<BrokerLifecycleEvent, BrokerLifecycleEffect>;
  readonly #onEnded: (() => void)[] = [];
  #timer: Timer | undefined;
  #unsubscribe: () => void = () => {};
  #nextReportMs = 0;
  #isOver = false;

  constructor(options: BrokerLifecycleDriverOptions) {
    const { registration, kafkaEndpoint, timing, clock, onFatal } = options;
    const { brokerId, incarnation } = registration;
    this.#options = options;
    this.#lifecycle = new BrokerLifecycle({
      brokerId,
      incarnation,
      kafkaEndpoint,
      ...timing,
      nowMs: clock.monotonicMs(),
    });
    this.#driver = new Driver({
      machine: this.#lifecycle,
      schedule: () => immediately,
      perform: (effect) => this.#perform(effect),
      onFatal,
      clock,
      limits: driverLimitsDefault,
    });
  }

  /** Epoch of the current registration; undefined while the broker must not serve clients. */
  get epoch(): BrokerEpoch | undefined {
    return this.#lifecycle.epoch;
  }

  get state(): BrokerState | undefined {
    return this.#lifecycle.state;
  }

  start(): void {
    this.#unsubscribe = this.#options.quorum.onChange(() => this.#onImage());
    this.#onImage();
    this.#tick();
  }

  async leave(): Promise<void> {
    if (!this.#isOver) {
      const ended = new Promise<void>((resolve) => {
        this.#onEnded.push(resolve);
      });
      this.#driver.submit({ type: 'shut-down' });
      await ended;
    }
    await this.#driver.stop();
  }

  async stop(): Promise<void> {
    this.#end();
    await this.#driver.stop();
  }

  /**
   * Passes the newest metadata to the lifecycle core. Revision 0 means that this process has not received any metadata
   * yet.
   */
  #onImage(): void {
    const { image } = this.#options.quorum;
    if (this.#isOver || image.revision === indexZero) return;
    const registration = image.brokers.get(this.#options.registration.brokerId);
    this.#driver.submit({ type: 'image', revision: image.revision, registration });
  }

  #tick(): void {
    if (this.#isOver) return;
    const { clock, timing } = this.#options;
    // The driver must read the clock before it starts the timer. Otherwise, the next tick could come slightly before
    // the next heartbeat is due, and the heartbeat would wait for one more tick.
    const nowMs = clock.monotonicMs();
    const ticks = this.#lifecycle.state === 'active' ? ticksPerHeartbeat.active : ticksPerHeartbeat.joining;
    this.#timer = clock.callAfterMs(Math.ceil(timing.heartbeatMs / ticks), () => this.#tick());
    this.#driver.submit({ type: 'tick', nowMs });
  }

  #perform(effect: BrokerLifecycleEffect): Outcome<BrokerLifecycleEvent> {
    const { quorum, registration, eventLog } = this.#options;
    switch (effect.type) {
      case 'register':
        return this.#register(effect.requestId);
      case 'heartbeat':
        return quorum
          .heartbeat({ ...effect.heartbeat, storage: this.#dueReport() }, heartbeatWaitMs)
          .then((): BrokerLifecycleEvent => ({ type: 'heartbeat-ended' }));
      case 'transfer-leaderships':
        return this.#transferLeaderships(effect.requestId, effect.brokerEpoch);
      case 'left':
        this.#end();
        return undefined;
      case 'give-up':
        this.#end();
        this.#options.onFatal(faultFor(registration, effect.why));
        return undefined;
      case 'registered':
        eventLog.emit('info', 'the broker registered with the cluster', { brokerEpoch: effect.brokerEpoch });
        this.#options.onRegistered(effect.brokerEpoch);
        return undefined;
      case 'state-changed':
        eventLog.emit('info', stateMessages[effect.state], { brokerEpoch: effect.brokerEpoch });
        return undefined;
      case 'not-registered-yet':
        eventLog.emit('info', 'the controller rejected the registration; the broker will retry', {
          why: describeRegistrationRefusal(effect.refusal),
        });
        return undefined;
      default:
        return assertUnreachable(effect);
    }
  }

  #dueReport(): StorageReport | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#nextReportMs) return undefined;
    const report = this.#options.storageReport?.();
    if (report !== undefined) this.#nextReportMs = nowMs + storageReportMs;
    return report;
  }

  async #register(requestId: string): Promise<BrokerLifecycleEvent> {
    const { quorum, registration } = this.#options;
    const command = { type: 'register-broker', ...registration } as const;
    const reply = await quorum.request({ requestId, command }, requestWaitMs);
    return { type: 'register-ended', refusal: reply.type === 'refused' ? reply.problem : undefined };
  }

  async #transferLeaderships(requestId: string, brokerEpoch: BrokerEpoch): Promise<BrokerLifecycleEvent> {
    const { quorum, registration } = this.#options;
    const command = { type: 'shut-down-broker', brokerId: registration.brokerId, brokerEpoch } as const;
    const reply = await quorum.request({ requestId, command }, requestWaitMs);
    // The controller rejects the command `shut-down-broker` only if the registration was replaced or removed. In both
    // cases, the broker has no more leaderships to transfer.
    const revision = reply.type === 'done' || reply.type === 'refused' ? reply.revision : undefined;
    return { type: 'leaderships-transferred', revision };
  }

  #end(): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#unsubscribe();
    for (const ended of this.#onEnded.splice(0)) ended();
  }
}

const stateMessages: Readonly<Record<BrokerState, string>> = {
  fenced: 'the broker is fenced: its heartbeats did not arrive in time, and other brokers lead its partitions',
  active: 'the broker is active and can lead partitions',
  'shutting-down': 'the broker is shutting down and is transferring the leadership of its partitions',
};

function faultFor({ brokerId }: { brokerId: BrokerId }, why: FatalReason): FaultError {
  switch (why.type) {
    case 'refused':
      return new FaultError(describeRegistrationRefusal(why.refusal), { brokerId, refusal: why.refusal });
    case 'replaced':
      return new FaultError(`another process registered as broker ${brokerId}, so this process stops`, {
        incarnation: why.incarnation,
        brokerEpoch: why.brokerEpoch,
      });
    case 'removed':
      return new BrokerRemovedError(`broker ${brokerId} was removed from the cluster, so this process stops`, {
        brokerId,
      });
    default:
      return assertUnreachable(why);
  }
}
