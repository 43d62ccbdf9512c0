/**
 * The driver of the Raft core: passes events to the core, performs its effects, and answers requests from other
 * components of this node.
 *
 * All effects that depend on the state machine run one after the other, so a reply is never sent before its entry is
 * applied.
 */
import { assertUnreachable } from '../base/assert.ts';
import type { ClusterId, VoterId } from '../base/ids.ts';
import { indexZero, type LogIndex, type Term } from '../base/positions.ts';
import {
  Driver,
  driverLimitsDefault,
  watched,
  type DriverLimits,
  type Outcome,
  type StepWatch,
} from '../drive/driver.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { RaftView } from '../raft/core.ts';
import type { Voter } from '../raft/entry.ts';
import type { ProposalId, RaftEffect, RaftEvent, ReadId, TransferOutcome } from '../raft/events.ts';
import type { LeaderRefusal, LeaderReply, RaftRequest } from '../raft/leader-request.ts';
import type { RaftMessage } from '../raft/messages.ts';
import type { Raft } from '../raft/raft.ts';
import type { PeerConnections, PeerSender } from './peers.ts';
import type { SnapshotManager } from './snapshots.ts';
import type { VoterStore } from './voter-store.ts';

export type RaftWatch = StepWatch<RaftView, RaftEvent, RaftEffect>;

/**
 * Interface through which the metadata controller uses the Raft log. If this voter does not lead, the driver refuses
 * all requests.
 */
export interface ControllerRaft {
  readonly clusterId: ClusterId;
  /**
   * The promise resolves after the state machine has applied the command. Replies arrive in the order of the proposals.
   */
  propose(command: Uint8Array): Promise<LeaderReply>;
  /** Returns the commit index after a majority has confirmed that this voter is the leader (R10). */
  readIndex(): Promise<LeaderReply>;
  peerMetadataLevels(): ReadonlyMap<VoterId, number>;
}

export interface LeaderOnlyService {
  /**
   * The driver calls this method on a new leader, as soon as the state machine has applied all entries of earlier
   * leaders.
   */
  onElected(): void;
  /**
   * The driver calls this method when this voter no longer leads. The voter applies the entries of the next leader only
   * after this call.
   */
  onDeposed(): void;
  request(ownedRequest: Uint8Array): Promise<LeaderReply>;
  /** The promise resolves when all running requests have ended. */
  stop(): Promise<void>;
}

interface ProposeRequest {
  readonly type: 'propose';
  readonly command: Uint8Array;
}

interface PendingRequest {
  readonly resolve: (reply: LeaderReply) => void;
  readonly replyWhenStopped: LeaderReply;
}

export interface RaftDriverOptions {
  readonly raft: Raft;
  readonly watch: RaftWatch | undefined;
  readonly heartbeatMs: number;
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly store: VoterStore;
  readonly peers: Pick<PeerConnections, 'send' | 'setPeers'>;
  readonly snapshots: SnapshotManager;
  readonly controller: Pick<LeaderOnlyService, 'onElected' | 'onDeposed'>;
  /** The driver calls this function when the quorum has a leader that can answer requests. */
  readonly onLeader: () => void;
  readonly onFatal: (fault: unknown) => void;
}

/** Maximum number of ticks per heartbeat interval. A tick tells the core the current time. */
const ticksPerHeartbeat = 4;
/** The event queue has a high limit, because many Raft messages can arrive at the same time. */
const limits: DriverLimits = { ...driverLimitsDefault, eventsWaitingMax: 16_384 };
const loggedRejectionsMax = 256;
/** Request id of a leadership transfer. Only one transfer runs at a time, so all transfers can use the same id. */
const transferId = 0;

const machineEffects: ReadonlySet<RaftEffect['type']> = new Set([
  'apply',
  'restore-snapshot',
  'proposal-committed',
  'read-ready',
  'leadership-established',
]);

export const outcomeUnknown: LeaderReply = { type: 'outcome-unknown' };
export const refusedReply = (problem: LeaderRefusal): LeaderReply => ({ type: 'refused', problem });
export const notServing = refusedReply({ type: 'not-serving' });
export const noLeader = refusedReply({ type: 'not-leader', leader: undefined });

export class RaftDriver {
  readonly #options: RaftDriverOptions;
  readonly #driver: Driver<RaftEvent, RaftEffect>;
  /** The map needs no limit, because the Raft core limits the number of pending requests. */
  readonly #pending = new Map<number, PendingRequest>();
  #lastRequestId = transferId;
  readonly #tickMs: number;
  #lastTickMs = Number.NEGATIVE_INFINITY;
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined;
  #isControllerRunning = false;
  readonly #rejected = new Set<string>();
  #stopped = false;

  constructor(options: RaftDriverOptions) {
    this.#options = options;
    this.#tickMs = Math.max(1, Math.floor(options.heartbeatMs / ticksPerHeartbeat));
    this.#driver = new Driver({
      machine: watched(options.raft, options.watch),
      schedule: ({ type }) => (machineEffects.has(type) ? { kind: 'lane', lane: 'state machine' } : { kind: 'now' }),
      perform: (effect) => this.#perform(effect),
      onFatal: options.onFatal,
      clock: options.clock,
      limits,
    });
  }

  get view(): RaftView {
    return this.#options.raft.view;
  }

  start(peers: readonly Voter[]): void {
    this.#options.peers.setPeers(peers);
    this.#tick();
  }

  /** The promise resolves when all disk operations have ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.timer.cancel();
    for (const [requestId, { replyWhenStopped }] of this.#pending) this.#reply(requestId, replyWhenStopped);
    await this.#driver.stop();
  }

  /** The driver drops the message if the event queue is full. */
  onMessage({ voterId, directoryId }: PeerSender, message: RaftMessage): void {
    this.#submitTick();
    this.#driver.submit({ type: 'message', from: voterId, fromDirectory: directoryId, message });
  }

  /** Passes a request to the Raft core. If this voter does not lead, the reply is the error `not-leader`. */
  request(request: RaftRequest | ProposeRequest): Promise<LeaderReply> {
    if (this.#stopped) return Promise.resolve(notServing);
    const requestId = request.type === 'transfer' ? transferId : (this.#lastRequestId += 1);
    if (this.#pending.has(requestId)) return Promise.resolve(refusedReply({ type: 'change-in-progress' }));
    return new Promise((resolve) => {
      this.#pending.set(requestId, { resolve, replyWhenStopped: replyWhenStopped(request) });
      if (request.type !== 'propose') this.#submitTick();
      if (this.#driver.submit(eventOf(request, requestId)).ok) return;
      this.#reply(requestId, refusedReply({ type: 'limit-reached', limit: 'eventsWaitingMax' }));
    });
  }

  #reply(requestId: number, reply: LeaderReply): undefined {
    const pending = this.#pending.get(requestId);
    this.#pending.delete(requestId);
    pending?.resolve(reply);
  }

  #tick(): void {
    if (this.#stopped) return;
    this.#lastTickMs = this.#options.clock.monotonicMs();
    this.#driver.submit({ type: 'tick', nowMs: this.#lastTickMs });
    this.#scheduleTick();
  }

  /**
   * Tells the core the current time. The driver calls this method before it passes a message or a request to the core.
   * The core thus has the current time for each event, and an idle node needs no regular ticks.
   */
  #submitTick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#stopped || nowMs - this.#lastTickMs < this.#tickMs) return;
    this.#lastTickMs = nowMs;
    this.#driver.submit({ type: 'tick', nowMs });
  }

  /**
   * Sets a timer for the next deadline of the core. If a timer is already set for an earlier time, the driver keeps
   * that timer. When the timer fires, the driver calls this method again.
   */
  #scheduleTick(): void {
    const { wakeAtMs: atMs } = this.view;
    if (this.#stopped || atMs === Infinity || (this.#timer !== undefined && this.#timer.atMs <= atMs)) return;
    this.#timer?.timer.cancel();
    const { clock } = this.#options;
    // Until the core has processed the last tick, `wakeAtMs` can be in the past. A minimum delay keeps the timer from
    // firing again immediately.
    const delayMs = Math.max(this.#tickMs, Math.ceil(atMs - clock.monotonicMs()));
    const timer = clock.callAfterMs(delayMs, () => {
      this.#timer = undefined;
      this.#tick();
    });
    this.#timer = { atMs, timer };
  }

  #perform(effect: RaftEffect): Outcome<RaftEvent> {
    const { store, peers, snapshots } = this.#options;
    switch (effect.type) {
      case 'persist':
        return store.persist(effect).then(() => ({ type: 'persisted', sequence: effect.sequence }));
      case 'install-snapshot':
        return store.install(effect).then(() => ({ type: 'persisted', sequence: effect.sequence }));
      case 'store-snapshot-chunk': {
        const { snapshot, isLast } = effect.chunk;
        return store
          .storeChunk(effect.chunk)
          .then((nextOffset) => ({ type: 'snapshot-chunk-stored', snapshot, nextOffset, isLast }));
      }
      case 'load-entries':
        return store.entries(effect).then((entries) => ({ type: 'entries-loaded', purpose: effect.purpose, entries }));
      case 'load-snapshot-chunk':
        return store.loadChunk(effect).then((chunk) => ({ type: 'snapshot-chunk-loaded', to: effect.to, chunk }));
      case 'send':
        peers.send(effect.to, effect.message, effect.toDirectory);
        return undefined;
      case 'apply':
        snapshots.apply(effect.entries);
        return this.#writeSnapshotWhenDue();
      case 'restore-snapshot':
        return snapshots.restore(effect.snapshot).then(() => undefined);
      case 'proposal-committed':
        return this.#reply(effect.proposalId, doneReply(effect.index, snapshots.replyAt(effect.index)));
      case 'proposal-refused':
        return this.#reply(effect.proposalId, refusedReply(effect.problem));
      case 'proposal-outcome-unknown':
        return this.#reply(effect.proposalId, outcomeUnknown);
      case 'read-ready':
        return this.#reply(effect.readId, doneReply(effect.index));
      case 'read-refused':
        return this.#reply(effect.readId, refusedReply(effect.problem));
      case 'transfer-ended':
        return this.#reply(transferId, replyOfTransfer(effect.outcome));
      default:
        // The effect reports a new role or new peers. The next deadline of the core may now be earlier than the timer
        // that is already set.
        this.#scheduleTick();
        return this.#report(effect);
    }
  }

  /** Writes a snapshot if one is due. When the snapshot is durable, the driver reports it to the core. */
  #writeSnapshotWhenDue(): undefined {
    this.#options.snapshots.writeWhenDue()?.then(
      (event) => {
        if (event !== undefined) this.#driver.submit(event);
      },
      (fault: unknown) => {
        if (!this.#stopped) this.#options.onFatal(fault);
      },
    );
  }

  #startController(term: Term): void {
    // This voter may have lost its leadership before its state machine applied the first entry of the term.
    if (!this.view.isEstablished || this.view.term !== term) return;
    this.#isControllerRunning = true;
    this.#options.controller.onElected();
    this.#options.onLeader();
  }

  #report(effect: ReportEffect): undefined {
    const { eventLog, peers, controller, onLeader } = this.#options;
    switch (effect.type) {
      case 'became-follower':
        if (this.#isControllerRunning) controller.onDeposed();
        this.#isControllerRunning = false;
        eventLog.emit('info', 'became follower', { term: effect.term, leader: effect.leader });
        if (effect.leader !== undefined) onLeader();
        return;
      case 'became-candidate': {
        const { term, isPreVote } = effect;
        // A disconnected voter requests pre-votes twice per second. The driver logs these requests at the level
        // `debug`, so that they do not fill the event log.
        eventLog.emit(isPreVote ? 'debug' : 'info', 'requests votes', { term, isPreVote });
        return;
      }
      case 'became-leader':
        eventLog.emit('info', 'became leader of the quorum', { term: effect.term });
        return;
      case 'leadership-established':
        eventLog.emit('info', 'this voter committed its first entry as leader', {
          term: effect.term,
          index: effect.index,
        });
        this.#startController(effect.term);
        return;
      case 'peers-changed':
        peers.setPeers(effect.peers);
        return;
      case 'message-rejected': {
        const { type: _type, ...facts } = effect;
        const key = `${facts.from} ${facts.message} ${facts.field}`;
        if (this.#rejected.has(key) || this.#rejected.size >= loggedRejectionsMax) return;
        this.#rejected.add(key);
        eventLog.emit('warn', 'rejected an invalid message from another voter', facts);
        return;
      }
      case 'voters-changed': {
        const voters = effect.voters.map(({ voterId, directoryId }) => `${voterId}@${directoryId}`);
        eventLog.emit('info', 'the voter set changed', { index: effect.index, voters });
        return;
      }
      default:
        assertUnreachable(effect);
    }
  }
}

type ReportEffect = Extract<
  RaftEffect,
  { type: `became-${string}` | `${string}-changed` | 'leadership-established' | 'message-rejected' }
>;

function eventOf(request: RaftRequest | ProposeRequest, requestId: number): RaftEvent {
  switch (request.type) {
    case 'propose':
      return { type: 'propose', proposals: [{ proposalId: requestId as ProposalId, bytes: request.command }] };
    case 'read-index':
      return { type: 'read', readId: requestId as ReadId };
    case 'change-voters':
      return { type: 'change-voters', proposalId: requestId as ProposalId, change: request.change };
    case 'transfer':
      return { type: 'transfer', target: request.target };
    default:
      return assertUnreachable(request);
  }
}

/**
 * Returns the reply for a request that is still pending when the driver stops. The outcome of a proposal is unknown,
 * because other voters may still commit it.
 */
function replyWhenStopped({ type }: RaftRequest | ProposeRequest): LeaderReply {
  if (type === 'read-index') return notServing;
  return type === 'transfer' ? noLeader : outcomeUnknown;
}

function doneReply(index: LogIndex, reply: Uint8Array = new Uint8Array(0)): LeaderReply {
  return { type: 'done', index, reply };
}

function replyOfTransfer(outcome: TransferOutcome): LeaderReply {
  switch (outcome) {
    case 'done':
    case 'already-leader':
      return doneReply(indexZero);
    case 'timed-out':
      return refusedReply({ type: 'transfer-timed-out', target: undefined });
    case 'not-leader':
      return noLeader;
    case 'no-such-voter':
      return refusedReply({ type: 'not-a-voter' });
    default:
      return assertUnreachable(outcome);
  }
}
