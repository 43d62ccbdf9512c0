/**
 * Sends a client's calls to its cluster. If a call fails, the client repeats the call on another node, until a node
 * answers or the deadline of the call expires.
 */
import { uniqueIdFromBytes } from '../base/ids.ts';
import { refused, type Result } from '../base/result.ts';
import type { Clock } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import { Deadline, jitteredRetryDelayMs, type DeadlineOptions } from './deadline.ts';
import { OdradekError } from './errors.ts';
import type { MethodCodecs, NodeChannels, NodeRequest, NodeSelector } from './nodes.ts';
import { OutageLog } from './outage-log.ts';

export interface NodeCall<Request, Reply> {
  /** Full name of the gRPC method, in the form package.Service/Method. */
  readonly method: string;
  readonly request: Request;
  readonly codecs: MethodCodecs<Request, Reply>;
  /**
   * Effect of the call, which decides whether the client can retry the call:
   * - `read`: the call changes no data, or the caller does not need to know its outcome, as with a heartbeat. The error
   *   of the call never reports an unknown outcome.
   * - `repeatable`: the call is a change that has the same result if the cluster receives it several times, for example
   *   because of its request id.
   * - `once`: the call is a change that the client does not repeat after a lost reply.
   */
  readonly effect: 'read' | 'repeatable' | 'once';
  /** How long the node may delay its reply. The client adds this time to the timeout of an attempt. */
  readonly waitMs?: number;
  /** Description of the call for error messages, such as "create the topic orders". */
  readonly purpose: string;
}

export interface ClusterCallsContext {
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly random: Random;
  readonly channels: NodeChannels;
  readonly nodes: NodeSelector;
  /**
   * Default timeout of a call. Only the `odradek` command sets this field. If the field is set, a call fails at once if
   * no node answers.
   */
  readonly commandTimeoutMs?: number | undefined;
  /**
   * Only the `odradek` command sets this function. If it is set, the client can read metadata even if the quorum has no
   * leader. The client accepts the possibly outdated metadata of a single node, and calls this function with that
   * node's address.
   */
  readonly onOldMetadata?: ((endpoint: string) => void) | undefined;
}

interface RepeatedCall<Value> {
  readonly attempt: () => Promise<Result<Value, OdradekError>>;
  readonly isRetriable: (error: OdradekError) => boolean;
  /**
   * Number of nodes that the client can call. When the client has called each of them without success, it waits before
   * the next attempt.
   */
  readonly nodeCount: () => number;
  readonly isChange?: boolean;
}

/** If a node has not answered after this time, the client calls the next node. */
export const attemptMsMax = 5_000;
/**
 * If a node reports that the quorum has no leader, the client requests the latest metadata from the other nodes. This
 * is the timeout for each of these requests. The timeout is short: if all requests fail, the client must still have
 * time to read the outdated metadata instead.
 */
const otherNodeMsMax = 500;

export class ClusterCalls {
  readonly #context: ClusterCallsContext;
  /** Addresses of the nodes that reported a quorum without a leader. */
  readonly #leaderless = new Set<string>();
  readonly #outages: OutageLog;
  #isClosed = false;

  constructor(context: ClusterCallsContext) {
    this.#context = context;
    this.#outages = new OutageLog(context, {
      warning: 'a call to the cluster is failing; the client keeps trying',
      recovery: 'a call to the cluster succeeds again',
    });
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Returns an id for a request. The cluster detects a repeated request by this id. */
  newRequestId(): string {
    return uniqueIdFromBytes(this.#context.random.bytes(16));
  }

  deadline({ timeoutMs = this.#context.commandTimeoutMs, ...options }: DeadlineOptions, purpose: string): Deadline {
    return new Deadline(this.#context.clock, { timeoutMs, ...options }, purpose);
  }

  /**
   * Calls a method, and repeats the call until its deadline if necessary. If `nodes` is set, the client calls only
   * these nodes.
   */
  call<Request, Reply>(
    call: NodeCall<Request, Reply>,
    options: DeadlineOptions = {},
    nodes: NodeSelector = this.#context.nodes,
  ): Promise<Reply> {
    const { effect, waitMs = 0 } = call;
    const time = this.deadline(options, call.purpose);
    return this.#callNodes(call, { time, nodes }, (request) => {
      const timeoutMs = effect === 'once' ? request.timeoutMs : Math.min(request.timeoutMs, waitMs + attemptMsMax);
      return this.#callNode({ ...request, timeoutMs });
    });
  }

  /**
   * Calls one node. If `onOldMetadata` is set, the client accepts outdated metadata from a node that has already
   * reported that the quorum has no leader.
   */
  async #callNode<Request, Reply>(call: NodeRequest<Request, Reply>): Promise<Result<Reply, OdradekError>> {
    const { channels, onOldMetadata } = this.#context;
    const { endpoint, request } = call;
    if (onOldMetadata === undefined || !readsLatestMetadata(request)) return channels.call(call);
    if (this.#leaderless.has(endpoint)) {
      const result = await channels.call({ ...call, request: { ...request, consistency: 'local' } });
      if (result.ok) onOldMetadata(endpoint);
      return result;
    }
    const timeoutMs = this.#leaderless.size === 0 ? call.timeoutMs : Math.min(call.timeoutMs / 4, otherNodeMsMax);
    const result = await channels.call({ ...call, timeoutMs });
    if (!result.ok && result.problem.code === 'not-controller') this.#leaderless.add(endpoint);
    return result;
  }

  /**
   * Calls a method that sends several replies. The promise resolves after the last reply. If the call fails after the
   * first reply, the client does not retry.
   */
  receive<Request, Reply>(
    call: NodeCall<Request, Reply>,
    onReply: (reply: Reply) => void,
    options: DeadlineOptions = {},
  ): Promise<undefined> {
    const { channels, nodes } = this.#context;
    const time = this.deadline(options, call.purpose);
    let hasReplied = false;
    const onNext = (reply: Reply): void => {
      hasReplied = true;
      onReply(reply);
    };
    return this.#callNodes(call, { time, nodes }, async (request) => {
      const result = await channels.receive(request, onNext);
      if (!result.ok && hasReplied) throw result.problem;
      return result;
    });
  }

  /**
   * Repeats `attempt` until it succeeds or returns a non-retriable error, or until the deadline expires. If `attempt`
   * throws an error, the method throws this error and does not retry.
   */
  async repeat<Value>(
    { attempt, isRetriable, nodeCount, isChange }: RepeatedCall<Value>,
    time: Deadline,
  ): Promise<Value> {
    const { commandTimeoutMs, random } = this.#context;
    let isUnknown = false;
    let hasAnswer = false;
    let latest: OdradekError | undefined;
    for (let attempts = 1; ; attempts += 1) {
      const end = this.#isClosed ? clientClosed(time.operation, latest) : time.findExpiry(latest, isChange);
      if (end !== undefined) throw end;
      const result = await attempt().catch((error: unknown) => {
        const hidesOutcome = isUnknown && error instanceof OdradekError && !error.mayHaveHappened;
        throw hidesOutcome ? unknownOutcome(error) : error;
      });
      if (result.ok) return result.value;
      const { problem } = result;
      isUnknown ||= problem.mayHaveHappened;
      hasAnswer ||= problem.code !== 'cannot-connect';
      // If a running node has returned an error, the method keeps that error instead of a later connection error. The
      // node's error explains the outage better.
      if (latest === undefined || hasNodeAnswered(problem) || !hasNodeAnswered(latest))
        // An earlier attempt of the call may still take effect, even if the last attempt was rejected.
        latest = isUnknown && !problem.mayHaveHappened ? unknownOutcome(problem) : problem;
      if (!isRetriable(problem)) throw latest;
      if (attempts % nodeCount() !== 0) continue;
      if (commandTimeoutMs !== undefined && !hasAnswer) throw latest;
      await time.sleep(jitteredRetryDelayMs(attempts / nodeCount(), random));
    }
  }

  #callNodes<Request, Reply, Value>(
    { method, request, codecs, effect, purpose }: NodeCall<Request, Reply>,
    { time, nodes }: { readonly time: Deadline; readonly nodes: NodeSelector },
    send: (request: NodeRequest<Request, Reply>) => Promise<Result<Value, OdradekError>>,
  ): Promise<Value> {
    const isChange = effect !== 'read';
    const attempt = async (): Promise<Result<Value, OdradekError>> => {
      const endpoint = nodes.current;
      const timeoutMs = time.remainingMs;
      const result = await time.race(send({ method, endpoint, isChange, request, codecs, timeoutMs }));
      if (result === undefined) {
        const message = `${endpoint} has not replied to ${method}`;
        return refused(new OdradekError({ code: 'time-over', message, mayHaveHappened: isChange }));
      }
      if (result.ok) {
        this.#outages.onSuccess(purpose);
        return result;
      }
      nodes.switchFrom(endpoint);
      const { problem } = result;
      // Does not log `cannot-connect`, because the metadata watch already logs that outage.
      if (problem.code !== 'cannot-connect' && isRetriable(problem))
        this.#outages.onFailure(purpose, { purpose }, problem.message);
      return result;
    };
    const isRetriable = (error: OdradekError): boolean =>
      error.mayHaveHappened ? effect === 'repeatable' : isTemporary(error);
    return this.repeat({ attempt, isRetriable, nodeCount: () => nodes.endpoints.length, isChange }, time);
  }
}

function readsLatestMetadata(request: unknown): boolean {
  return (
    typeof request === 'object' &&
    request !== null &&
    'consistency' in request &&
    request.consistency === 'linearizable'
  );
}

function hasNodeAnswered({ code, mayHaveHappened }: OdradekError): boolean {
  return mayHaveHappened || (code !== 'cannot-connect' && code !== 'time-over');
}

function isTemporary({ action, code }: OdradekError): boolean {
  // The quorum may keep rejecting a voter change or a leadership transfer for a long time. The client therefore reports
  // the error, and does not retry the call.
  if (code === 'voter-change-refused' || code === 'transfer-failed') return false;
  // The error `closed` can mean that the node has cancelled the call. In that case, a new attempt can succeed. If the
  // program has closed the client instead, `repeat` starts no new attempt.
  return action === 'retry-same' || code === 'node-stopping' || code === 'closed';
}

function clientClosed(purpose: string, latest: OdradekError | undefined): OdradekError {
  const mayHaveHappened = latest?.mayHaveHappened ?? false;
  const outcome = mayHaveHappened ? '; the outcome is unknown' : '';
  const message = `the client was closed before it could ${purpose}${outcome}`;
  return new OdradekError({ code: 'closed', message, mayHaveHappened, cause: latest });
}

export function unknownOutcome(cause: OdradekError): OdradekError {
  const { code, facts } = cause;
  const message = `${cause.message} (${code}), but an earlier attempt may have succeeded`;
  return new OdradekError({ code: 'outcome-unknown', message, mayHaveHappened: true, facts, cause });
}
