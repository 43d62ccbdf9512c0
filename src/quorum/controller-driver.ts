/**
 * The driver of the metadata controller. The driver passes requests and clock ticks to the controller, proposes the
 * controller's batches to Raft, and sends the replies.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import { isDialable } from '../base/endpoint.ts';
import { uniqueIdFromBytes } from '../base/ids.ts';
import { Driver, driverLimitsDefault, type DriverLimits, type Outcome } from '../drive/driver.ts';
import { MetadataController } from '../metadata/controller.ts';
import type {
  BatchOutcome,
  ControlCall,
  ControllerEffect,
  ControllerEvent,
  HeartbeatOutcome,
  MoveReason,
  RequestOutcome,
} from '../metadata/controller-events.ts';
import type { FeatureDefinition } from '../metadata/features.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import type { Network } from '../ports/stream.ts';
import { callUnary } from '../ports/unary.ts';
import type { LeaderRefusal, LeaderReply } from '../raft/leader-request.ts';
import type { ControlCodecs } from './codecs.ts';
import { controlMethods } from './control-service.ts';
import type { ControlOutcome } from './leader-client.ts';
import { ignoredBatchReply, type MetadataLogCodecs, type MetadataStateMachine } from './metadata-state-machine.ts';
import { notServing, refusedReply, type ControllerRaft, type LeaderOnlyService } from './raft-driver.ts';

interface ControllerDriverOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Pick<Network, 'channel'>;
  readonly eventLog: EventLog;
  readonly machine: MetadataStateMachine;
  readonly batchCodec: MetadataLogCodecs['batch'];
  readonly codecs: ControlCodecs;
  readonly quorum: ControllerRaft;
  readonly features: readonly FeatureDefinition[];
  readonly sessionMs: number;
  readonly onFatal: (fault: unknown) => void;
}

export const brokerSessionMsDefault = 1500;

/**
 * Maximum interval between two ticks of the controller. If the controller gets no event for two intervals, it assumes
 * that its process was paused.
 */
const tickMsMax = 250;
/** Delay before the next attempt to fence a broker whose session has ended. */
const tickMsMin = 100;
const portCheckMsMax = 500;
const pendingMax = 8192;
/**
 * Maximum number of batches in flight. The controller can propose the next batch while Raft commits the previous one.
 */
const proposedMax = 2;
/**
 * At most `pendingMax` requests are pending, and the event queue is larger than that. The queue therefore always has
 * room for the event that reports a loss of leadership.
 */
const limits: DriverLimits = { ...driverLimitsDefault, eventsWaitingMax: 16_384, effectsInFlightMax: 4 * pendingMax };

export class ControllerDriver implements LeaderOnlyService {
  readonly #options: ControllerDriverOptions;
  readonly #controller: MetadataController;
  readonly #driver: Driver<ControllerEvent, ControllerEffect>;
  readonly #pending = new Map<number, (outcome: ControlOutcome) => void>();
  #lastCallId = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: ControllerDriverOptions) {
    const { clock, random, machine, quorum, features, sessionMs, onFatal } = options;
    this.#options = options;
    this.#controller = new MetadataController({
      clusterId: quorum.clusterId,
      uniqueId: () => uniqueIdFromBytes(random.bytes(16)),
      integerBelow: (bound) => random.integerBelow(bound),
      peerMetadataLevels: () => quorum.peerMetadataLevels(),
      features,
      sessionMs,
      pendingMax,
      proposedMax,
      remember: machine.remember,
    });
    this.#driver = new Driver<ControllerEvent, ControllerEffect>({
      machine: {
        step: (event) => this.#controller.step({ event, nowMs: clock.monotonicMs(), committed: machine.image }),
      },
      schedule: () => ({ kind: 'now' }),
      perform: (effect) => this.#perform(effect),
      onFatal,
      clock,
      limits,
    });
  }

  onElected(): void {
    if (this.#isStopped) return;
    this.#mustSubmit({ type: 'leads' });
    this.#tick();
  }

  onDeposed(): void {
    this.#timer?.cancel();
    if (!this.#isStopped) this.#mustSubmit({ type: 'lost' });
  }

  async request(ownedRequest: Uint8Array): Promise<LeaderReply> {
    const call = this.#options.codecs.call.decode(ownedRequest);
    // A voter of a newer release may send a request type that this release does not know.
    if (!call.ok) return notServing;
    const outcome = await this.decide(call.value);
    if (outcome.type === 'not-served') return refusedReply(outcome.problem);
    if (outcome.type === 'outcome-unknown') return outcome;
    return { type: 'done', index: outcome.revision, reply: this.#options.codecs.reply.encode(outcome) };
  }

  /** Passes a decoded request to the controller. Callers on this node use this method to avoid encoding. */
  decide(call: ControlCall): Promise<ControlOutcome> {
    if (this.#isStopped) return Promise.resolve(notServed({ type: 'not-serving' }));
    const callId = (this.#lastCallId += 1);
    return new Promise((resolve) => {
      this.#pending.set(callId, resolve);
      if (this.#driver.submit({ ...call, callId }).ok) return;
      this.#resolve(callId, notServed({ type: 'limit-reached', limit: 'eventsWaitingMax' }));
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const callId of this.#pending.keys()) this.#resolve(callId, { type: 'outcome-unknown' });
    await this.#driver.stop();
  }

  #tick(): void {
    const { clock } = this.#options;
    this.#timer?.cancel();
    const leftMs = Math.ceil(this.#controller.nextDeadlineMs - clock.monotonicMs());
    this.#timer = clock.callAfterMs(leftMs > 0 ? Math.min(leftMs, tickMsMax) : tickMsMin, () => {
      if (this.#isStopped) return;
      this.#driver.submit({ type: 'tick' });
      this.#tick();
    });
  }

  #mustSubmit(event: ControllerEvent): void {
    const submitted = this.#driver.submit(event);
    assert(
      submitted.ok || submitted.problem === 'stopped',
      'the event queue must have room for a leader change event',
      {
        type: event.type,
      },
    );
  }

  #perform(effect: ControllerEffect): Outcome<ControllerEvent> {
    const { quorum, batchCodec, eventLog, clock } = this.#options;
    switch (effect.type) {
      case 'schedule-batch':
        return new Promise((resolve) => {
          clock.callSoon(() => resolve({ type: 'batch-due' }));
        });
      case 'propose': {
        const { batchId, batch } = effect;
        const ownedBytes = batchCodec.encode(batch);
        // If an unreadable entry were committed, all nodes would stop. They would stop again after every restart.
        const decoded = batchCodec.decode(ownedBytes);
        assert(decoded.ok, 'the controller must propose only entries that nodes can read', () => ({ ...decoded }));
        return quorum
          .propose(ownedBytes)
          .then((reply) => ({ type: 'batch-ended', batchId, end: outcomeOfBatch(reply) }));
      }
      case 'confirm':
        return quorum.readIndex().then(({ type }) => {
          return { type: 'confirmed', callId: effect.callId, isLeader: type === 'done' };
        });
      case 'answer':
        this.#resolve(effect.callId, outcomeOfRequest(effect.end));
        return undefined;
      case 'answer-heartbeat':
        this.#resolve(effect.callId, this.#outcomeOfHeartbeat(effect.end));
        return undefined;
      case 'check-port':
        return this.#checkPort(effect);
      case 'broker-fenced':
        eventLog.emit('info', 'fenced a broker', { broker: effect.brokerId, epoch: effect.brokerEpoch });
        return undefined;
      case 'broker-active':
        eventLog.emit('info', 'unfenced a broker', { broker: effect.brokerId, epoch: effect.brokerEpoch });
        return undefined;
      case 'partitions-changed': {
        const { preferred, unclean, placed, reassigned } = effect;
        if (placed > 0) eventLog.emit('info', 'placed new replicas on replaced disks', { partitions: placed });
        if (reassigned > 0) eventLog.emit('info', 'completed reassignments of partitions', { partitions: reassigned });
        if (preferred > 0) eventLog.emit('info', 'elected preferred leaders', { partitions: preferred });
        if (unclean === 0) return undefined;
        const message = 'elected leaders that may have lost acknowledged records (unclean leader election)';
        eventLog.emit('warn', message, { partitions: unclean });
        return undefined;
      }
      case 'moves-started':
        eventLog.emit('info', moveMessages[effect.reason], { partitions: effect.partitions });
        return undefined;
      default:
        return assertUnreachable(effect);
    }
  }

  /**
   * Calls a simple method of the broker, to find out whether the port of the broker is open. Any response, even an
   * error, shows that the port is open.
   */
  async #checkPort({ brokerId, brokerEpoch, endpoint }: PortCheck): Promise<ControllerEvent> {
    const result = { type: 'port-checked', brokerId, brokerEpoch } as const;
    // A broker can register an invalid endpoint. An invalid endpoint does not prove that the broker has stopped.
    if (!isDialable(endpoint)) return { ...result, isClosed: false };
    const { network, eventLog } = this.#options;
    const channel = network.channel(endpoint);
    const response = await callUnary(channel, {
      method: controlMethods.describe,
      request: [new Uint8Array(0)],
      options: { deadlineMs: portCheckMsMax, headers: {} },
    });
    channel.close();
    const isClosed = !response.ok && response.problem.isPortClosed === true;
    if (isClosed)
      eventLog.emit('info', 'a broker sends no heartbeats, and its port is closed', { broker: brokerId, endpoint });
    return { ...result, isClosed };
  }

  #resolve(callId: number, outcome: ControlOutcome): void {
    const resolve = this.#pending.get(callId);
    this.#pending.delete(callId);
    resolve?.(outcome);
  }

  #outcomeOfHeartbeat(end: HeartbeatOutcome): ControlOutcome {
    if (end.type === 'heard') return end;
    if (end.type === 'not-leading') return notLeading;
    return { type: 'heard', state: undefined, revision: this.#options.machine.image.revision };
  }
}

type PortCheck = Extract<ControllerEffect, { type: 'check-port' }>;

const moveMessages: Readonly<Record<MoveReason, string>> = {
  'missing-replicas': 'adding replicas to internal topics',
  'draining-broker': 'moving replicas away from draining brokers',
  racks: 'moving replicas to other racks',
  balance: 'moving replicas to brokers that have few replicas',
};

function outcomeOfRequest(end: RequestOutcome): ControlOutcome {
  switch (end.type) {
    case 'done':
      return { type: 'decided', outcome: { type: 'done', answer: end.answer }, revision: end.revision };
    case 'refused':
      return { type: 'decided', outcome: { type: 'refused', problem: end.problem }, revision: end.revision };
    case 'not-leading':
      return notLeading;
    case 'overloaded':
      return notServed({ type: 'limit-reached', limit: end.limit });
    case 'outcome-unknown':
      return end;
    default:
      return assertUnreachable(end);
  }
}

const notServed = (problem: LeaderRefusal): ControlOutcome => ({ type: 'not-served', problem });
const notLeading = notServed({ type: 'not-leader', leader: undefined });
function outcomeOfBatch(reply: LeaderReply): BatchOutcome {
  if (reply.type === 'outcome-unknown') return { type: 'unknown' };
  if (reply.type === 'done')
    return { type: 'committed', index: reply.index, isVoid: reply.reply[0] === ignoredBatchReply[0] };
  const { problem } = reply;
  if (problem.type === 'limit-reached') return { type: 'refused', limit: problem.limit };
  return { type: 'refused', limit: problem.type === 'command-too-large' ? 'commandBytesMax' : undefined };
}
