/**
 * The lifecycle of a broker in its cluster: registered, fenced, active, shutting down, stopped. The lifecycle core
 * decides which requests the broker sends to the controller, and when.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { BrokerId, IncarnationId } from '../base/ids.ts';
import type { BrokerEpoch, LogIndex } from '../base/positions.ts';
import type { StateMachine } from '../base/state-machine.ts';
import type { MetadataRefusal } from '../metadata/commands.ts';
import type { BrokerHeartbeat } from '../metadata/controller-events.ts';
import type { BrokerImage, BrokerState } from '../metadata/image.ts';

export interface BrokerTiming {
  readonly heartbeatMs: number;
  readonly retryMs: number;
  /** Maximum duration of a controlled shutdown, in which the controller moves the leaderships of this broker. */
  readonly controlledShutdownMsMax: number;
}

/**
 * Returns true if a later attempt to register can succeed. This is the case if an earlier process with the same broker
 * id still has a session.
 */
export function isTemporaryRefusal(refusal: MetadataRefusal): boolean {
  return refusal.type === 'broker-id-in-use';
}

export function describeRegistrationRefusal(refusal: MetadataRefusal): string {
  const { type } = refusal;
  if (type === 'cluster-id-mismatch')
    return (
      `the data of this broker belongs to cluster ${refusal.named}, but the configured voters belong to cluster ` +
      `${refusal.ours}; correct the list of voters, or use an empty data folder`
    );
  if (type === 'broker-id-in-use')
    return (
      `another process runs as broker ${refusal.brokerId}; give each process a different node.id; if the other process has already stopped, wait until its ` +
      'session times out'
    );
  if (type === 'unsupported-feature-level')
    return (
      `this release supports the levels ${refusal.levelMin} to ${refusal.levelMax} of the feature ${refusal.name}, ` +
      `but the cluster uses level ${refusal.level}; upgrade this broker`
    );
  if (type === 'limit-reached')
    return `the cluster has reached its limit of ${refusal.max} brokers; remove a broker first`;
  if (type === 'invalid') return `${refusal.why}; correct this value in the configuration of this broker`;
  return `the controller rejected the registration: ${type}`;
}

interface BrokerLifecycleOptions extends BrokerTiming {
  readonly brokerId: BrokerId;
  readonly incarnation: IncarnationId;
  readonly kafkaEndpoint?: string | undefined;
  readonly nowMs: number;
}

export type BrokerLifecycleEvent =
  /** The metadata changed. `registration` is the entry for this broker id, and may belong to another process. */
  | { readonly type: 'image'; readonly revision: LogIndex; readonly registration: BrokerImage | undefined }
  | { readonly type: 'tick'; readonly nowMs: number }
  /**
   * `refusal` is the reason why the controller rejected the request. The reason is undefined if the controller accepted
   * the request, or if no controller responded.
   */
  | { readonly type: 'register-ended'; readonly refusal: MetadataRefusal | undefined }
  | { readonly type: 'heartbeat-ended' }
  | { readonly type: 'shut-down' }
  /**
   * The request to move the leaderships of this broker has ended. `revision` is a metadata revision that contains the
   * new leaders, or undefined if no controller responded.
   */
  | { readonly type: 'leaderships-transferred'; readonly revision: LogIndex | undefined };

export type BrokerLifecycleEffect =
  | { readonly type: 'register'; readonly requestId: string }
  | { readonly type: 'heartbeat'; readonly heartbeat: BrokerHeartbeat }
  | { readonly type: 'transfer-leaderships'; readonly requestId: string; readonly brokerEpoch: BrokerEpoch }
  | { readonly type: 'left' }
  | { readonly type: 'give-up'; readonly why: FatalReason }
  | { readonly type: 'registered'; readonly brokerEpoch: BrokerEpoch }
  | { readonly type: 'state-changed'; readonly brokerEpoch: BrokerEpoch; readonly state: BrokerState }
  | { readonly type: 'not-registered-yet'; readonly refusal: MetadataRefusal };

export type FatalReason =
  | { readonly type: 'refused'; readonly refusal: MetadataRefusal }
  | { readonly type: 'replaced'; readonly incarnation: IncarnationId; readonly brokerEpoch: BrokerEpoch }
  | { readonly type: 'removed' };

type Phase =
  | { readonly name: 'joining'; isRequestPending: boolean; dueMs: number }
  | { readonly name: 'member' }
  /**
   * In this phase, the controller is moving the leaderships of this broker. `doneAt` is a metadata revision that
   * contains the new leaders, or undefined until the controller has responded.
   */
  | {
      readonly name: 'transferring';
      readonly deadlineMs: number;
      isRequestPending: boolean;
      dueMs: number;
      doneAt: LogIndex | undefined;
    }
  | { readonly name: 'leaving'; readonly deadlineMs: number; hasSentLeaving: boolean }
  | { readonly name: 'over' };

const leavingHeartbeatMsMax = 1_000;

/**
 * Only the committed metadata decides the state of a broker. The responses of the controller are not reliable: they may
 * be late or lost, or come from an earlier controller. The broker serves clients only while the metadata contains its
 * registration. The process stops when the metadata contains another process with the same broker id.
 *
 * Each heartbeat contains the metadata revision of the broker. The controller activates the broker only when the broker
 * has received the revision with its own registration. From that revision, the broker learns that its earlier
 * leaderships have ended.
 */
export class BrokerLifecycle implements StateMachine<BrokerLifecycleEvent, BrokerLifecycleEffect> {
  readonly #options: BrokerLifecycleOptions;
  #phase: Phase;
  #nowMs: number;
  #revision: LogIndex | undefined;
  #registration: BrokerImage | undefined;
  #heartbeatDueMs = Number.NEGATIVE_INFINITY;
  #isHeartbeatPending = false;
  #effects: BrokerLifecycleEffect[] = [];

  constructor(options: BrokerLifecycleOptions) {
    assert(
      options.heartbeatMs > 0 && options.retryMs > 0,
      'the heartbeat interval and the retry delay must be greater than 0',
    );
    this.#options = options;
    this.#nowMs = options.nowMs;
    this.#phase = { name: 'joining', isRequestPending: false, dueMs: options.nowMs };
  }

  /** Epoch of the current registration; undefined while the broker must not serve clients. */
  get epoch(): BrokerEpoch | undefined {
    return this.#phase.name === 'over' ? undefined : this.#registration?.brokerEpoch;
  }

  get state(): BrokerState | undefined {
    return this.#registration?.state;
  }

  step(event: BrokerLifecycleEvent): readonly BrokerLifecycleEffect[] {
    if (this.#phase.name !== 'over') {
      this.#handle(event);
      this.#advance();
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #handle(event: BrokerLifecycleEvent): void {
    switch (event.type) {
      case 'image':
        return this.#onImage(event.revision, event.registration);
      case 'tick':
        assert(event.nowMs >= this.#nowMs, 'time must not go backwards', () => ({ nowMs: event.nowMs }));
        this.#nowMs = event.nowMs;
        return undefined;
      case 'register-ended':
        return this.#onRegisterEnded(event.refusal);
      case 'heartbeat-ended':
        this.#isHeartbeatPending = false;
        // After its last heartbeat, the broker stops without waiting for the response.
        // If the last heartbeat is lost, the controller fences the broker when its session times out.
        if (this.#phase.name === 'leaving' && this.#phase.hasSentLeaving) this.#finishShutdown();
        return undefined;
      case 'shut-down':
        return this.#onShutDown();
      case 'leaderships-transferred':
        return this.#onLeadershipsTransferred(event.revision);
      default:
        return assertUnreachable(event);
    }
  }

  #onImage(revision: LogIndex, registration: BrokerImage | undefined): void {
    assert(
      this.#revision === undefined || revision >= this.#revision,
      'M1: the metadata revision must not decrease',
      () => ({ revision }),
    );
    this.#revision = revision;
    const before = this.#registration;
    const isOwn = registration?.incarnation === this.#options.incarnation;
    if (before !== undefined && registration === undefined) return this.#fail({ type: 'removed' });
    if (before !== undefined && registration !== undefined && !isOwn) {
      const { incarnation, brokerEpoch } = registration;
      assert(brokerEpoch > before.brokerEpoch, 'M5: each new registration must have a higher epoch', () => ({
        brokerEpoch,
      }));
      return this.#fail({ type: 'replaced', incarnation, brokerEpoch });
    }
    this.#registration = isOwn ? registration : undefined;
    if (!isOwn) return undefined;
    const { brokerEpoch, state } = registration;
    assert(before === undefined || before.brokerEpoch === brokerEpoch, 'M5: a process must register only once');
    if (before === undefined) this.#effects.push({ type: 'registered', brokerEpoch });
    if (before !== undefined && before.state !== state)
      this.#effects.push({ type: 'state-changed', brokerEpoch, state });
    if (this.#phase.name === 'joining') this.#phase = { name: 'member' };
    return undefined;
  }

  #onRegisterEnded(refusal: MetadataRefusal | undefined): void {
    const phase = this.#phase;
    if (phase.name !== 'joining') return;
    phase.isRequestPending = false;
    phase.dueMs = this.#nowMs + this.#options.retryMs;
    if (refusal === undefined) return;
    if (isTemporaryRefusal(refusal)) this.#effects.push({ type: 'not-registered-yet', refusal });
    else this.#fail({ type: 'refused', refusal });
  }

  /** A broker that is not registered leads no partitions, so it stops immediately. */
  #onShutDown(): void {
    const phase = this.#phase;
    if (phase.name === 'joining') this.#finishShutdown();
    if (phase.name !== 'member') return;
    const deadlineMs = this.#nowMs + this.#options.controlledShutdownMsMax;
    this.#phase = { name: 'transferring', deadlineMs, isRequestPending: false, dueMs: this.#nowMs, doneAt: undefined };
  }

  #onLeadershipsTransferred(revision: LogIndex | undefined): void {
    const phase = this.#phase;
    if (phase.name !== 'transferring') return;
    phase.isRequestPending = false;
    phase.dueMs = this.#nowMs + this.#options.retryMs;
    phase.doneAt = revision;
  }

  #advance(): void {
    const phase = this.#phase;
    switch (phase.name) {
      case 'joining':
        return this.#registerWhenDue(phase);
      case 'member':
        return this.#heartbeatWhenDue(false);
      case 'transferring':
        return this.#transferLeaderships(phase);
      case 'leaving':
        return this.#sendLeavingHeartbeat(phase);
      case 'over':
        return undefined;
      default:
        return assertUnreachable(phase);
    }
  }

  /** The broker registers only after it has received metadata, because this process may already be registered. */
  #registerWhenDue(phase: Extract<Phase, { name: 'joining' }>): void {
    if (this.#revision === undefined || phase.isRequestPending || this.#nowMs < phase.dueMs) return;
    phase.isRequestPending = true;
    // All attempts use the same request id, so that the controller recognises a retry.
    this.#effects.push({ type: 'register', requestId: `${this.#options.incarnation}-register` });
  }

  #transferLeaderships(phase: Extract<Phase, { name: 'transferring' }>): void {
    const { doneAt, deadlineMs } = phase;
    const isDone = doneAt !== undefined && this.#revision !== undefined && this.#revision >= doneAt;
    const isOver = isDone || this.#nowMs >= deadlineMs || this.#registration === undefined;
    if (isOver) {
      this.#phase = { name: 'leaving', deadlineMs: this.#nowMs + leavingHeartbeatMsMax, hasSentLeaving: false };
      return this.#sendLeavingHeartbeat(this.#phase);
    }
    if (!phase.isRequestPending && doneAt === undefined && this.#nowMs >= phase.dueMs) {
      phase.isRequestPending = true;
      assert(this.#registration !== undefined, 'only a registered broker may transfer leaderships');
      const { brokerEpoch } = this.#registration;
      // Clients know the incarnation, so they could guess this request id. But a client cannot send this id, because
      // the API rejects request ids with a colon.
      const requestId = `${this.#options.incarnation}:hand-over`;
      this.#effects.push({ type: 'transfer-leaderships', requestId, brokerEpoch });
    }
    return this.#heartbeatWhenDue(false);
  }

  /** The broker sends the last heartbeat only after the previous heartbeat was answered or has timed out. */
  #sendLeavingHeartbeat(phase: Extract<Phase, { name: 'leaving' }>): void {
    if (this.#nowMs >= phase.deadlineMs || this.#registration === undefined) return this.#finishShutdown();
    if (this.#isHeartbeatPending) return undefined;
    this.#heartbeatDueMs = this.#nowMs;
    phase.hasSentLeaving = true;
    return this.#heartbeatWhenDue(true);
  }

  /** At most one heartbeat is in flight. The broker sends the next one only after a response or a timeout. */
  #heartbeatWhenDue(isLeaving: boolean): void {
    if (this.#isHeartbeatPending || this.#nowMs < this.#heartbeatDueMs || this.#registration === undefined) return;
    this.#isHeartbeatPending = true;
    this.#heartbeatDueMs = this.#nowMs + this.#options.heartbeatMs;
    const { brokerEpoch } = this.#registration;
    assert(this.#revision !== undefined, 'a registered broker must have metadata');
    const { brokerId, kafkaEndpoint } = this.#options;
    const heartbeat = { brokerId, brokerEpoch, revision: this.#revision, isLeaving, kafkaEndpoint };
    this.#effects.push({ type: 'heartbeat', heartbeat });
  }

  #finishShutdown(): void {
    this.#phase = { name: 'over' };
    this.#effects.push({ type: 'left' });
  }

  #fail(why: FatalReason): void {
    this.#phase = { name: 'over' };
    this.#registration = undefined;
    this.#effects.push({ type: 'give-up', why });
  }
}
