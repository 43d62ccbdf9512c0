/**
 * The interface through which services use the metadata: requests to the controller, and this node's copy of the
 * cluster metadata.
 */
import type { LogIndex } from '../base/positions.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { MetadataRefusal, MetadataRequest } from '../metadata/commands.ts';
import type { BrokerHeartbeat, HeartbeatReply } from '../metadata/controller-events.ts';
import type { MetadataAnswer, MetadataDelta, MetadataImage } from '../metadata/image.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { LeaderRefusal } from '../raft/leader-request.ts';
import type { ControlCodecs } from './codecs.ts';
import { requestController, type ControlOutcome, type LocalController } from './leader-client.ts';
import type { MetadataStateMachine } from './metadata-state-machine.ts';

export type MetadataReply =
  /**
   * The change is visible in the metadata from `revision` on. If the request changed nothing, the response describes
   * the metadata at `revision`.
   */
  | { readonly type: 'done'; readonly answer: MetadataAnswer; readonly revision: LogIndex }
  /** The controller refused the request, so the request has no effect. */
  | { readonly type: 'refused'; readonly problem: MetadataRefusal; readonly revision: LogIndex }
  /** No controller accepted the request, so the request had no effect. */
  | { readonly type: 'not-served'; readonly problem: LeaderRefusal }
  /** The caller can send the request again with the same request id. */
  | { readonly type: 'outcome-unknown' };

export type RevisionProblem =
  /** The node did not reach the requested revision in time. `revision` is the revision that the node has now. */
  { readonly type: 'behind'; readonly revision: LogIndex } | { readonly type: 'stopping' };

export interface MetadataQuorum {
  /** This node's copy of the cluster metadata. The copy may be older than the leader's. */
  readonly image: MetadataImage;
  /** Sends a request to the controller. If no controller answers, the method stops retrying after `waitMs`. */
  request(request: MetadataRequest, waitMs: number): Promise<MetadataReply>;
  waitUntilRevision(revision: LogIndex, waitMs: number): Promise<Result<MetadataImage, RevisionProblem>>;
  /** Returns a revision that contains all changes that were acknowledged before this call. */
  currentRevision(waitMs: number): Promise<Result<LogIndex, LeaderRefusal>>;
  /** The listener must not throw an error. The returned function removes the listener. */
  onChange(listener: (delta: MetadataDelta) => void): () => void;
}

type Outcome = Result<MetadataImage, RevisionProblem>;

interface Wait {
  readonly revision: LogIndex;
  readonly timer: Timer;
  readonly resolve: (outcome: Outcome) => void;
}

/**
 * Maximum number of calls that wait for a revision. At this limit, a new call fails immediately with the result
 * `behind`.
 */
const waitsMax = 16_384;

export class RevisionWaiters {
  readonly #clock: Clock;
  readonly #machine: MetadataStateMachine;
  readonly #waits = new Set<Wait>();
  readonly #unsubscribe: () => void;
  #isClosed = false;

  constructor(machine: MetadataStateMachine, clock: Clock) {
    this.#clock = clock;
    this.#machine = machine;
    this.#unsubscribe = machine.onChange(({ after }) => {
      for (const wait of this.#waits) if (wait.revision <= after.revision) this.#end(wait, ok(after));
    });
  }

  until(revision: LogIndex, waitMs: number): Promise<Outcome> {
    const { image } = this.#machine;
    if (image.revision >= revision) return Promise.resolve(ok(image));
    if (this.#isClosed) return Promise.resolve(refused({ type: 'stopping' }));
    if (this.#waits.size >= waitsMax || waitMs <= 0) return Promise.resolve(refused(this.#behind()));
    return new Promise((resolve) => {
      const timer = this.#clock.callAfterMs(waitMs, () => this.#end(wait, refused(this.#behind())));
      const wait: Wait = { revision, resolve, timer };
      this.#waits.add(wait);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    for (const wait of this.#waits) this.#end(wait, refused({ type: 'stopping' }));
  }

  #behind(): RevisionProblem {
    return { type: 'behind', revision: this.#machine.image.revision };
  }

  #end(wait: Wait, outcome: Outcome): void {
    this.#waits.delete(wait);
    wait.timer.cancel();
    wait.resolve(outcome);
  }
}

interface VoterMetadataOptions {
  readonly quorum: LocalController;
  readonly machine: MetadataStateMachine;
  readonly codecs: ControlCodecs;
  readonly clock: Clock;
}

/**
 * Gives a voter access to the cluster metadata: requests go to the leader, and images come from the voter's own state
 * machine.
 */
export class VoterMetadata implements MetadataQuorum {
  readonly #options: VoterMetadataOptions;
  readonly #revisionWaiters: RevisionWaiters;

  constructor(options: VoterMetadataOptions) {
    this.#options = options;
    this.#revisionWaiters = new RevisionWaiters(options.machine, options.clock);
  }

  get image(): MetadataImage {
    return this.#options.machine.image;
  }

  async request(request: MetadataRequest, waitMs: number): Promise<MetadataReply> {
    return replyOf(await requestController(this.#options, { type: 'request', request }, waitMs));
  }

  waitUntilRevision(revision: LogIndex, waitMs: number): Promise<Result<MetadataImage, RevisionProblem>> {
    return this.#revisionWaiters.until(revision, waitMs);
  }

  async currentRevision(waitMs: number): Promise<Result<LogIndex, LeaderRefusal>> {
    const reply = await this.#options.quorum.request({ type: 'read-index' }, waitMs);
    if (reply.type === 'done') return ok(reply.index);
    return refused(reply.type === 'refused' ? reply.problem : { type: 'not-leader', leader: undefined });
  }

  /** Sends a broker heartbeat to the controller. Returns undefined if no controller answered in time. */
  async heartbeat(heartbeat: BrokerHeartbeat, waitMs: number): Promise<HeartbeatReply | undefined> {
    const outcome = await requestController(this.#options, { type: 'heartbeat', heartbeat }, waitMs);
    return outcome.type === 'heard' ? outcome : undefined;
  }

  onChange(listener: (delta: MetadataDelta) => void): () => void {
    return this.#options.machine.onChange(listener);
  }

  close(): void {
    this.#revisionWaiters.close();
  }
}

export function replyOf(outcome: ControlOutcome): MetadataReply {
  if (outcome.type === 'decided') return { ...outcome.outcome, revision: outcome.revision };
  // If the controller answers a metadata request with a heartbeat reply, it runs an incompatible release. The outcome
  // of the request is unknown.
  return outcome.type === 'heard' ? { type: 'outcome-unknown' } : outcome;
}
