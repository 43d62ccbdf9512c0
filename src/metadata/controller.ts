/**
 * The metadata controller processes commands and tracks the sessions of brokers. The controller is active only on the
 * leader of the metadata quorum.
 */
import { assert, assertUnreachable } from '../base/assert.ts';
import type { BrokerId } from '../base/ids.ts';
import type { BrokerEpoch, LogIndex } from '../base/positions.ts';
import type { StateMachine } from '../base/state-machine.ts';
import type { DecideContext, MetadataRequest } from './commands.ts';
import type {
  BatchOutcome,
  BrokerHeartbeat,
  ControllerEffect,
  ControllerEvent,
  ControllerStep,
  HeartbeatOutcome,
  PortCheckResult,
  RequestOutcome,
  StorageReport,
} from './controller-events.ts';
import { decideFencing, decideKafkaEndpoint, decideUnfencing } from './decide-brokers.ts';
import { decideRequest, isAnswerTo } from './decide-command.ts';
import { decideFirstFeatures } from './decide-configs.ts';
import { emptyImage, type MetadataImage } from './image.ts';
import { MoveScheduler } from './move-scheduler.ts';
import { countChanges, PeriodicChanges } from './periodic-changes.ts';
import type { MetadataRecord } from './records.ts';
import type { RequestCacheLimits } from './replay.ts';
import { UncommittedImage, type PendingBatch } from './uncommitted-image.ts';

interface BrokerSession {
  readonly brokerId: BrokerId;
  readonly brokerEpoch: BrokerEpoch;
  readonly endMs: number;
  /** Time of the next port check. The time is infinite while a port check runs. */
  readonly nextCheckMs: number;
}

/**
 * If a broker sends no heartbeat for a third of its session timeout, the controller checks whether the port of the
 * broker is closed.
 */
const portChecksPerSession = 3;
/**
 * Maximum number of port checks that start at the same time. Without this limit, a controller that has lost its network
 * would try to connect to all brokers at once.
 */
const portChecksMax = 16;

/**
 * Tracks when each broker sent its last heartbeat. Heartbeats are not in the log, so a new controller waits a full
 * session timeout for the first heartbeat of every broker that is not fenced.
 */
class BrokerSessions {
  readonly #sessionMs: number;
  readonly #sessions = new Map<BrokerId, BrokerSession>();

  constructor(sessionMs: number) {
    assert(sessionMs > 0, 'the session timeout must be greater than 0');
    this.#sessionMs = sessionMs;
  }

  startAll(image: MetadataImage, nowMs: number): void {
    for (const { brokerId, brokerEpoch, state } of image.brokers.values())
      if (state !== 'fenced') this.extend(brokerId, brokerEpoch, nowMs);
  }

  extend(brokerId: BrokerId, brokerEpoch: BrokerEpoch, nowMs: number): void {
    const before = this.#sessions.get(brokerId);
    assert(before === undefined || before.brokerEpoch <= brokerEpoch, 'M5: broker epochs must increase', { brokerId });
    const nextCheckMs = nowMs + this.#sessionMs / portChecksPerSession;
    this.#sessions.set(brokerId, { brokerId, brokerEpoch, endMs: nowMs + this.#sessionMs, nextCheckMs });
  }

  /** Returns the brokers whose ports must be checked now. */
  startPortChecks(nowMs: number): readonly BrokerSession[] {
    const due = [...this.#sessions.values()].filter(({ endMs, nextCheckMs }) => nextCheckMs <= nowMs && nowMs < endMs);
    const started = due.slice(0, portChecksMax);
    for (const session of started) this.#sessions.set(session.brokerId, { ...session, nextCheckMs: Infinity });
    return started;
  }

  /** Ends the session if the port is closed, unless a heartbeat has arrived during the check. */
  endPortCheck({ brokerId, brokerEpoch, isClosed }: PortCheckResult, nowMs: number): void {
    const session = this.#sessions.get(brokerId);
    if (session?.brokerEpoch !== brokerEpoch || session.nextCheckMs !== Infinity) return;
    if (isClosed) this.expire(brokerId, nowMs);
    else this.#sessions.set(brokerId, { ...session, nextCheckMs: nowMs + this.#sessionMs / portChecksPerSession });
  }

  expire(brokerId: BrokerId, nowMs: number): void {
    const session = this.#sessions.get(brokerId);
    if (session !== undefined) this.#sessions.set(brokerId, { ...session, endMs: nowMs });
  }

  remove(brokerId: BrokerId): void {
    this.#sessions.delete(brokerId);
  }

  has(brokerId: BrokerId, nowMs: number): boolean {
    const session = this.#sessions.get(brokerId);
    return session !== undefined && session.endMs > nowMs;
  }

  /**
   * While the controller's process is paused, it cannot receive heartbeats. This method extends all sessions by the
   * length of the pause.
   */
  extendAllBy(pauseMs: number): void {
    for (const session of this.#sessions.values()) {
      const { brokerId, endMs, nextCheckMs } = session;
      this.#sessions.set(brokerId, { ...session, endMs: endMs + pauseMs, nextCheckMs: nextCheckMs + pauseMs });
    }
  }

  get nextDeadlineMs(): number {
    let nextMs = Infinity;
    for (const { endMs, nextCheckMs } of this.#sessions.values()) nextMs = Math.min(nextMs, endMs, nextCheckMs);
    return nextMs;
  }

  /**
   * Returns the expired sessions. A session stays in the list until the record that fences its broker is committed.
   * This lets the controller propose the record again if the first proposal fails.
   */
  expired(nowMs: number): readonly BrokerSession[] {
    const ended = [...this.#sessions.values()].filter(({ endMs }) => endMs <= nowMs);
    return ended.sort((a, b) => a.brokerId - b.brokerId);
  }
}

export interface ControllerOptions extends Omit<DecideContext, 'hasSession'> {
  readonly sessionMs: number;
  /** Maximum number of pending requests. At this limit, the controller refuses new requests. */
  readonly pendingMax: number;
  /**
   * Maximum number of proposed batches that are not committed yet. At this limit, new commands wait, and become part of
   * the next batch.
   */
  readonly proposedMax: number;
  /** Limits of the request cache. The state machine of the metadata must use the same limits. */
  readonly remember: RequestCacheLimits;
}

/** If at least this time passes between two events, the controller assumes that its process was paused. */
const processPauseMsMin = 500;

interface WaitingAnswer {
  /** The response. The controller sets its `revision` field when all `batchCount` batches are committed. */
  outcome: Extract<RequestOutcome, { type: 'done' | 'refused' }>;
  /** Number of batches that must be committed before the response is sent. */
  readonly batchCount: number;
  isConfirmed: boolean;
}

interface Leadership {
  readonly context: DecideContext;
  readonly uncommitted: UncommittedImage;
  readonly sessions: BrokerSessions;
  readonly waiting: Map<number, WaitingAnswer>;
  readonly periodicChanges: PeriodicChanges;
  readonly moveScheduler: MoveScheduler;
  readonly storage: Map<BrokerId, StorageReport>;
}

/**
 * The controller processes each command immediately, on an image that contains all uncommitted changes. The controller
 * sends the response when the batch of the command is committed (M2).
 *
 * Some requests, such as refused requests, change no metadata. Their response waits until all earlier batches are
 * committed and the quorum has confirmed that this voter still leads. Without this confirmation, a deposed controller
 * could refuse a request that is valid on the new controller.
 */
export class MetadataController implements StateMachine<ControllerStep, ControllerEffect> {
  readonly #options: ControllerOptions;
  #leadership: Leadership | undefined;
  #effects: ControllerEffect[] = [];
  #committed: MetadataImage = emptyImage;
  #nowMs = 0;
  #lastBatchId = 0;
  #isBatchScheduled = false;

  constructor(options: ControllerOptions) {
    this.#options = options;
  }

  /** The committed image together with all uncommitted changes; undefined if this voter does not lead. */
  get uncommitted(): MetadataImage | undefined {
    return this.#leadership?.uncommitted.image;
  }

  /** Time at which the next session expires or the next port check is due. */
  get nextDeadlineMs(): number {
    return this.#leadership?.sessions.nextDeadlineMs ?? Infinity;
  }

  step({ event, nowMs, committed }: ControllerStep): readonly ControllerEffect[] {
    assert(nowMs >= this.#nowMs, 'the time must not decrease', () => ({ nowMs, before: this.#nowMs }));
    const pauseMs = nowMs - this.#nowMs;
    if (pauseMs >= processPauseMsMin) this.#leadership?.sessions.extendAllBy(pauseMs);
    this.#nowMs = nowMs;
    this.#committed = committed;
    this.#leadership?.uncommitted.advanceTo(committed);
    this.#handle(event);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #handle(event: ControllerEvent): void {
    switch (event.type) {
      case 'leads':
        return this.#startLeading(this.#committed);
      case 'lost':
        return this.#stopLeading();
      case 'request':
        return this.#onRequest(event.callId, event.request);
      case 'heartbeat':
        return this.#answerHeartbeat(event.callId, this.#onHeartbeat(event.heartbeat));
      case 'port-checked':
        return this.#onPortChecked(event);
      case 'batch-due':
        return this.#onBatchDue();
      case 'batch-ended':
        return this.#onBatchEnded(event.batchId, event.end);
      case 'confirmed':
        return this.#onConfirmed(event.callId, event.isLeader);
      case 'tick':
        return this.#onTick();
      default:
        return assertUnreachable(event);
    }
  }

  #startLeading(committed: MetadataImage): void {
    assert(
      this.#leadership === undefined,
      'the controller must lose its leadership before it can become the leader again',
    );
    const sessions = new BrokerSessions(this.#options.sessionMs);
    sessions.startAll(committed, this.#nowMs);
    const leadership: Leadership = {
      context: { ...this.#options, hasSession: (brokerId) => sessions.has(brokerId, this.#nowMs) },
      uncommitted: new UncommittedImage(committed, this.#options.remember, () => (this.#lastBatchId += 1)),
      sessions,
      waiting: new Map(),
      periodicChanges: new PeriodicChanges(),
      moveScheduler: new MoveScheduler(),
      storage: new Map(),
    };
    this.#leadership = leadership;
    this.#initializeMetadata(leadership);
  }

  #initializeMetadata(leadership: Leadership): void {
    if (leadership.uncommitted.image.batchCount > 0) return;
    this.#propose(leadership, decideFirstFeatures(this.#options.features));
  }

  #stopLeading(): void {
    const leadership = this.#leadership;
    this.#leadership = undefined;
    for (const { requests } of leadership?.uncommitted.endAll() ?? [])
      for (const { callIds } of requests) this.#answerAll(callIds, { type: 'outcome-unknown' });
    for (const callId of leadership?.waiting.keys() ?? []) this.#answer(callId, { type: 'not-leading' });
  }

  #onRequest(callId: number, request: MetadataRequest): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return this.#answer(callId, { type: 'not-leading' });
    if (this.#answerRepeated(leadership, callId, request)) return undefined;
    const { uncommitted, waiting } = leadership;
    const { pendingMax } = this.#options;
    if (uncommitted.pendingRequestCount + waiting.size >= pendingMax)
      return this.#answer(callId, { type: 'overloaded', limit: 'pendingMax' });
    const decided = decideRequest(uncommitted.image, request, leadership.context);
    const { revision } = uncommitted.image;
    if (!decided.ok) return this.#confirm(leadership, callId, { type: 'refused', problem: decided.problem, revision });
    const { answer, records } = decided.value;
    if (records.length === 0) return this.#confirm(leadership, callId, { type: 'done', answer, revision });
    const { requestId } = request;
    uncommitted.append(records, { requestId, answer }, [callId]);
    this.#scheduleBatch();
    return undefined;
  }

  /** Answers a request whose id the controller has already seen, without executing the command again (M10). */
  #answerRepeated({ uncommitted }: Leadership, callId: number, { requestId, command }: MetadataRequest): boolean {
    const pending = uncommitted.findRequest(requestId);
    const cached = this.#committed.requests.byId.get(requestId);
    const answer = pending?.answered.answer ?? cached?.answer;
    if (answer === undefined) return false;
    const { revision } = this.#committed;
    if (!isAnswerTo(command, answer))
      this.#answer(callId, { type: 'refused', problem: { type: 'request-id-reused', requestId }, revision });
    else if (pending !== undefined) pending.callIds.push(callId);
    else this.#answer(callId, { type: 'done', answer, revision: cached?.index ?? revision });
    return true;
  }

  #propose({ uncommitted }: Leadership, records: readonly MetadataRecord[]): void {
    uncommitted.append(records, undefined, []);
    this.#scheduleBatch();
  }

  #scheduleBatch(): void {
    if (this.#isBatchScheduled) return;
    this.#isBatchScheduled = true;
    this.#effects.push({ type: 'schedule-batch' });
  }

  #onBatchDue(): void {
    this.#isBatchScheduled = false;
    if (this.#leadership !== undefined) this.#proposeBatches(this.#leadership);
  }

  /**
   * Proposes all waiting batches, unless `proposedMax` batches are still in progress. The controller calls this method
   * again when a batch in progress is committed or fails.
   */
  #proposeBatches({ uncommitted }: Leadership): void {
    if (uncommitted.proposedCount >= this.#options.proposedMax) return;
    for (const { batchId, batch } of uncommitted.takeOpenBatches())
      this.#effects.push({ type: 'propose', batchId, batch });
  }

  #confirm(leadership: Leadership, callId: number, end: WaitingAnswer['outcome']): void {
    const { batchCount } = leadership.uncommitted.image;
    leadership.waiting.set(callId, { outcome: end, batchCount, isConfirmed: false });
    leadership.uncommitted.last?.dependentCallIds.push(callId);
    this.#effects.push({ type: 'confirm', callId });
  }

  #onConfirmed(callId: number, isLeader: boolean): void {
    const leadership = this.#leadership;
    const waiting = leadership?.waiting.get(callId);
    if (leadership === undefined || waiting === undefined) return;
    waiting.isConfirmed = true;
    if (isLeader) this.#answerWaiting(leadership);
    else {
      leadership.waiting.delete(callId);
      this.#answer(callId, { type: 'not-leading' });
    }
  }

  #onBatchEnded(batchId: number, end: BatchOutcome): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    const [first, ...others] = leadership.uncommitted.endBatch(batchId, end, this.#committed);
    if (first === undefined) return;
    const failure = outcomeOfFailure(end);
    if (end.type === 'committed' && !end.isVoid) {
      for (const { answered, callIds } of first.requests)
        this.#answerAll(callIds, { type: 'done', answer: answered.answer, revision: end.index });
      this.#completeBatch(leadership, first, end.index);
    } else {
      for (const { callIds } of first.requests) this.#answerAll(callIds, failure);
      this.#dropWaiting(leadership);
    }
    // If a batch fails, every node ignores the later batches, because they depend on the failed batch.
    for (const { requests } of others) for (const { callIds } of requests) this.#answerAll(callIds, failure);
    this.#answerWaiting(leadership);
    if (!this.#isBatchScheduled) this.#proposeBatches(leadership);
  }

  #completeBatch(
    { sessions, waiting }: Leadership,
    { records, dependentCallIds }: PendingBatch,
    revision: LogIndex,
  ): void {
    for (const callId of dependentCallIds) {
      const answer = waiting.get(callId);
      if (answer !== undefined) answer.outcome = { ...answer.outcome, revision };
    }
    // The session of a broker starts with its registration.
    for (const record of records) {
      if (record.type !== 'broker-registered') continue;
      const broker = this.#committed.brokers.get(record.brokerId);
      if (broker !== undefined) sessions.extend(broker.brokerId, broker.brokerEpoch, this.#nowMs);
    }
  }

  #answerWaiting({ waiting, uncommitted }: Leadership): void {
    for (const [callId, answer] of waiting) {
      if (!answer.isConfirmed || uncommitted.isPendingUpTo(answer.batchCount)) continue;
      waiting.delete(callId);
      this.#answer(callId, answer.outcome);
    }
  }

  /** Answers `not-leading` to each request whose decision depends on a failed batch. The caller then retries. */
  #dropWaiting({ waiting, uncommitted }: Leadership): void {
    const { batchCount } = uncommitted.image;
    for (const [callId, answer] of waiting) {
      if (answer.batchCount <= batchCount) continue;
      waiting.delete(callId);
      this.#answer(callId, { type: 'not-leading' });
    }
  }

  #onHeartbeat(heartbeat: BrokerHeartbeat): HeartbeatOutcome {
    const { brokerId, brokerEpoch, revision, isLeaving } = heartbeat;
    const leadership = this.#leadership;
    if (leadership === undefined) return { type: 'not-leading' };
    const broker = this.#committed.brokers.get(brokerId);
    if (broker?.brokerEpoch !== brokerEpoch) return { type: 'not-registered' };
    if (isLeaving) {
      leadership.sessions.expire(brokerId, this.#nowMs);
      this.#fenceExpired(leadership);
    } else {
      leadership.sessions.extend(brokerId, brokerEpoch, this.#nowMs);
      if (heartbeat.storage !== undefined) leadership.storage.set(brokerId, heartbeat.storage);
      // The broker epoch is the log index of the registration. A broker that has applied the metadata log up to this
      // index has seen its registration, and knows that its earlier leaderships have ended.
      if (revision >= brokerEpoch) this.#onReadyBroker(leadership, heartbeat);
    }
    return { type: 'heard', state: broker.state, revision: this.#committed.revision };
  }

  #onTick(): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    this.#initializeMetadata(leadership);
    this.#fenceExpired(leadership);
    this.#checkPorts(leadership);
    const changes = leadership.periodicChanges.findDue(leadership.uncommitted.image, this.#nowMs);
    if (changes.length === 0) return this.#startMoves(leadership);
    this.#propose(leadership, changes);
    this.#effects.push({ type: 'partitions-changed', ...countChanges(changes) });
  }

  /**
   * Checks the ports of brokers that have sent no heartbeat for some time. If the port is closed, the process of the
   * broker has ended. If the broker is only slow or paused, its port is still open.
   */
  #checkPorts({ sessions }: Leadership): void {
    for (const { brokerId, brokerEpoch } of sessions.startPortChecks(this.#nowMs)) {
      const endpoint = this.#committed.brokers.get(brokerId)?.endpoints.peer;
      if (endpoint !== undefined) this.#effects.push({ type: 'check-port', brokerId, brokerEpoch, endpoint });
    }
  }

  #onPortChecked(result: PortCheckResult): void {
    const leadership = this.#leadership;
    if (leadership === undefined) return;
    leadership.sessions.endPortCheck(result, this.#nowMs);
    this.#fenceExpired(leadership);
  }

  #startMoves(leadership: Leadership): void {
    const { moveScheduler, storage, uncommitted } = leadership;
    const moves = moveScheduler.findDue(uncommitted.image, this.#nowMs, storage);
    if (moves.length === 0) return;
    this.#propose(
      leadership,
      moves.map(({ change }) => change),
    );
    for (const reason of new Set(moves.map((move) => move.reason)))
      this.#effects.push({
        type: 'moves-started',
        reason,
        partitions: moves.filter((move) => move.reason === reason).length,
      });
  }

  #fenceExpired(leadership: Leadership): void {
    const { sessions, uncommitted } = leadership;
    for (const { brokerId, brokerEpoch } of sessions.expired(this.#nowMs)) {
      const broker = this.#committed.brokers.get(brokerId);
      if (broker?.brokerEpoch !== brokerEpoch || broker.state === 'fenced') sessions.remove(brokerId);
      const records = decideFencing(uncommitted.image, brokerId, brokerEpoch);
      if (records.length === 0) continue;
      this.#propose(leadership, records);
      this.#effects.push({ type: 'broker-fenced', brokerId, brokerEpoch });
    }
  }

  #onReadyBroker(leadership: Leadership, heartbeat: BrokerHeartbeat): void {
    const { brokerId, brokerEpoch } = heartbeat;
    const { image } = leadership.uncommitted;
    const endpointRecords = decideKafkaEndpoint(image, heartbeat);
    const unfencingRecords = decideUnfencing(image, brokerId, brokerEpoch);
    if (endpointRecords.length + unfencingRecords.length === 0) return;
    this.#propose(leadership, [...endpointRecords, ...unfencingRecords]);
    if (unfencingRecords.length > 0) this.#effects.push({ type: 'broker-active', brokerId, brokerEpoch });
  }

  #answerAll(callIds: readonly number[], end: RequestOutcome): void {
    for (const callId of callIds) this.#answer(callId, end);
  }

  #answer(callId: number, end: RequestOutcome): void {
    this.#effects.push({ type: 'answer', callId, end });
  }

  #answerHeartbeat(callId: number, end: HeartbeatOutcome): void {
    this.#effects.push({ type: 'answer-heartbeat', callId, end });
  }
}

function outcomeOfFailure(end: BatchOutcome): RequestOutcome {
  switch (end.type) {
    case 'committed':
      return { type: 'not-leading' };
    case 'refused':
      return end.limit === undefined ? { type: 'not-leading' } : { type: 'overloaded', limit: end.limit };
    case 'unknown':
      return { type: 'outcome-unknown' };
    default:
      return assertUnreachable(end);
  }
}
