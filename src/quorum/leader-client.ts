/**
 * Sends requests to the leader of the quorum: to this voter if it leads, and otherwise to another voter. If the outcome
 * of a command is unknown, the client sends the command again. This is safe, because the controller executes each
 * request id only once. If the outcome of a voter change or a leadership transfer is unknown, the client does not
 * repeat the request.
 */
import type { ClusterId, VoterId } from '../base/ids.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { statusOf, type Status } from '../base/status.ts';
import type { ControlCall, ControlReply } from '../metadata/controller-events.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Channel, OwnedParts } from '../ports/stream.ts';
import { callUnary, type UnaryHandler } from '../ports/unary.ts';
import type { LeaderRefusal, LeaderReply, LeaderRequest } from '../raft/leader-request.ts';
import { peerMethods, type ControlCodecs, type QuorumCodecs } from './codecs.ts';
import { noLeader, notServing, outcomeUnknown } from './raft-driver.ts';

export interface LeaderClientOptions {
  readonly clock: Clock;
  readonly codecs: QuorumCodecs;
  readonly voterId: VoterId;
  /** Returns the cluster id; undefined until the voter has joined a cluster, and after the voter has stopped. */
  readonly clusterId: () => ClusterId | undefined;
  readonly leader: () => VoterId | undefined;
  readonly requestLocally: (call: LeaderRequest) => Promise<LeaderReply>;
  readonly channelTo: (voter: VoterId) => Channel | undefined;
}

/** Delay between two attempts while the quorum has no leader. */
const retryMs = 50;
/**
 * A linearizable read fails if the quorum has had no leader for this long. The limit is short, so that the client still
 * has time to repeat the read with the consistency `local`.
 */
const leaderlessReadMsMax = 2_000;

export class LeaderClient {
  readonly #options: LeaderClientOptions;
  readonly #retryDelays = new Set<() => void>();

  constructor(options: LeaderClientOptions) {
    this.#options = options;
  }

  /**
   * A voter change or a leadership transfer must start within `waitMs`, but can take longer. For all other requests,
   * the promise resolves within about `waitMs`.
   */
  async request(request: LeaderRequest, waitMs: number): Promise<LeaderReply> {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + waitMs;
    let isUnknown = false;
    let leaderAtMs = clock.monotonicMs();
    for (;;) {
      const reply = await this.#attempt(request, endMs - clock.monotonicMs());
      if (reply.type === 'outcome-unknown') isUnknown = true;
      const nowMs = clock.monotonicMs();
      if (this.#options.leader() !== undefined) leaderAtMs = nowMs;
      const isLeaderlessTooLong = request.type === 'read-index' && nowMs - leaderAtMs >= leaderlessReadMsMax;
      const isOver = isLeaderlessTooLong || nowMs + retryMs >= endMs || this.#options.clusterId() === undefined;
      if (isOver || !isRetriable(request, reply)) return isUnknown ? withUnknownOutcome(reply) : reply;
      await this.#delay();
    }
  }

  onLeaderElected(): void {
    for (const end of this.#retryDelays) end();
  }

  /** Handles a request that another voter has forwarded. This voter does not forward the request again. */
  readonly acceptForwarded: UnaryHandler = async (_call, ownedRequest): Promise<Result<OwnedParts, Status>> => {
    const { codecs, clusterId, requestLocally } = this.#options;
    const request = codecs.leaderRequest.decode(ownedRequest);
    if (!request.ok) return refused(statusOf('invalid-argument', request.problem.why));
    const ours = clusterId();
    if (ours === undefined) return ok([codecs.leaderReply.encode(notServing)]);
    const named = request.value.clusterId;
    if (named !== ours) return refused(codecs.statusOfHelloProblem({ type: 'other-cluster', ours, named }));
    return ok([codecs.leaderReply.encode(await requestLocally(request.value.request))]);
  };

  #delay(): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#retryDelays.delete(end);
        resolve();
      };
      const timer = this.#options.clock.callAfterMs(retryMs, end);
      this.#retryDelays.add(end);
    });
  }

  async #attempt(request: LeaderRequest, waitMs: number): Promise<LeaderReply> {
    const { leader, voterId, requestLocally, codecs, channelTo, clusterId } = this.#options;
    const to = leader();
    if (to === voterId) return requestLocally(request);
    const channel = to === undefined ? undefined : channelTo(to);
    const cluster = clusterId();
    if (to === undefined || channel === undefined || cluster === undefined) return noLeader;
    const response = await this.#whileLeading(
      to,
      callUnary(channel, {
        method: peerMethods.askLeader,
        request: [codecs.leaderRequest.encode({ clusterId: cluster, request })],
        options: { deadlineMs: Math.max(1, waitMs), headers: {} },
      }),
    );
    const reply = response?.ok === true ? codecs.leaderReply.decode(response.value) : undefined;
    return reply?.ok === true ? reply.value : outcomeUnknown;
  }

  /**
   * Waits for the response of the leader. A failed leader may never respond, so the promise resolves with undefined if
   * the leader changes first.
   */
  #whileLeading<Response>(leader: VoterId, response: Promise<Response>): Promise<Response | undefined> {
    return new Promise((resolve) => {
      let timer: Timer | undefined;
      const checkLeader = (): void => {
        const current = this.#options.leader();
        if (current !== undefined && current !== leader) resolve(undefined);
        else timer = this.#options.clock.callAfterMs(retryMs, checkLeader);
      };
      checkLeader();
      void response.then((outcome) => {
        timer?.cancel();
        resolve(outcome);
      });
    });
  }
}

/**
 * Builds the final reply after an earlier attempt had an unknown outcome. That attempt may still take effect. So if the
 * last attempt failed, the outcome of the whole request is unknown.
 */
function withUnknownOutcome(reply: LeaderReply): LeaderReply {
  return reply.type === 'done' ? { ...reply, followsUnknownOutcome: true } : outcomeUnknown;
}

const retriableProblems: ReadonlySet<LeaderRefusal['type']> = new Set([
  'not-leader',
  'transfer-in-progress',
  'term-not-committed',
]);

function isRetriable({ type }: LeaderRequest, reply: LeaderReply): boolean {
  if (reply.type === 'refused') return retriableProblems.has(reply.problem.type);
  return reply.type === 'outcome-unknown' && (type === 'control' || type === 'read-index');
}

export type ControlOutcome =
  | ControlReply
  | { readonly type: 'not-served'; readonly problem: LeaderRefusal }
  | { readonly type: 'outcome-unknown' };

export interface LocalController {
  /** Passes the call to the controller of this voter. If this voter does not lead, the result is `not-leader`. */
  readonly decide: (call: ControlCall) => Promise<ControlOutcome>;
  request(call: LeaderRequest, waitMs: number): Promise<LeaderReply>;
}

interface ControllerAccess {
  readonly quorum: LocalController;
  readonly codecs: ControlCodecs;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

export async function requestController(
  access: ControllerAccess,
  call: ControlCall,
  waitMs: number,
): Promise<ControlOutcome> {
  const { quorum, clock } = access;
  const endMs = clock.monotonicMs() + waitMs;
  const own = await quorum.decide(call);
  if (own.type === 'not-served' && own.problem.type === 'not-leader') return forward(access, call, waitMs);
  if (own.type !== 'outcome-unknown') return own;
  // This voter lost its leadership while it processed the request, so the outcome is unknown. This voter sends the same
  // request to the next leader. This is safe, because the controller executes each request id only once.
  const outcome = await forward(access, call, endMs - clock.monotonicMs());
  return outcome.type === 'not-served' || isRefusal(outcome) ? own : outcome;
}

async function forward(
  { quorum, codecs }: ControllerAccess,
  call: ControlCall,
  waitMs: number,
): Promise<ControlOutcome> {
  const reply = await quorum.request({ type: 'control', request: codecs.call.encode(call) }, waitMs);
  if (reply.type === 'refused') return { type: 'not-served', problem: reply.problem };
  if (reply.type === 'outcome-unknown') return reply;
  const decoded = codecs.reply.decode(reply.reply);
  // This node may be unable to decode the reply if the controller runs a newer release.
  if (!decoded.ok) return { type: 'outcome-unknown' };
  return reply.followsUnknownOutcome === true && isRefusal(decoded.value) ? { type: 'outcome-unknown' } : decoded.value;
}

/**
 * Returns true if the controller refused the last attempt. If an earlier attempt may still succeed, the caller must not
 * report this refusal as the result.
 */
function isRefusal(reply: ControlOutcome): boolean {
  return reply.type === 'decided' && reply.outcome.type === 'refused';
}
