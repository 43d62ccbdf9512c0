/**
 * Starts every call of the public API. This code limits the number of open calls and creates the request context. It
 * then runs the hooks for access and quotas, and calls the method.
 */
import { assert } from '../../base/assert.ts';
import { ClientShares } from '../../base/client-shares.ts';
import { DurationHistogram, type MetricsPage } from '../../base/metrics.ts';
import type { Result } from '../../base/result.ts';
import type { StatusName } from '../../base/status.ts';
import type { Clock } from '../../ports/clock.ts';
import type { EventLog } from '../../ports/event-log.ts';
import {
  refuseStream,
  type AcceptedStream,
  type IncomingStream,
  type StreamAcceptor,
  type StreamHandlers,
} from '../../ports/stream.ts';
import { emptyImage, type MetadataImage } from '../../metadata/image.ts';
import type { UserQuotas } from '../log/quotas.ts';
import { checkMethod } from './access.ts';
import type { AuditLog } from './audit.ts';
import { statusOfProblem, type ApiProblem } from './problems.ts';
import {
  hostOfCaller,
  mayForward,
  originalPeerHeader,
  requestContextOf,
  type RequestContext,
} from './request-context.ts';

export interface CallHooks {
  authorize(context: RequestContext): Result<void, ApiProblem>;
  /**
   * Checks the permission again when the client has sent its last message. Without this check, a client could open a
   * call now, and send the request after it has lost the permission.
   */
  authorizeAgain(context: RequestContext): Result<void, ApiProblem>;
  /** Runs when a call ends, if `authorize` has accepted the call. */
  onEnd?(context: RequestContext): void;
}

export function accessHooks(findImage: () => Result<MetadataImage, ApiProblem>, quotas?: UserQuotas): CallHooks {
  return {
    authorize(context) {
      const allowed = checkMethod(context, context.method, findImage);
      return allowed.ok && quotas !== undefined && context.identity?.type === 'client'
        ? quotas.beginCall(context, quotasIn(findImage()))
        : allowed;
    },
    authorizeAgain: (context) => checkMethod(context, context.method, findImage),
    onEnd: (context) => quotas?.disconnect(context),
  };
}

/** Without metadata, the node does not know the quotas, and applies none. */
function quotasIn(image: Result<MetadataImage, ApiProblem>): Pick<MetadataImage, 'quotas'> {
  return image.ok ? image.value : emptyImage;
}

interface MethodMetrics {
  readonly durations: DurationHistogram;
  readonly statuses: Map<StatusName, number>;
}

export class CallMetrics {
  readonly #methods = new Map<string, MethodMetrics>();
  open = 0;
  refused = 0;

  ended(method: string, status: StatusName, durationMs: number): void {
    let metrics = this.#methods.get(method);
    if (metrics === undefined) {
      metrics = { durations: new DurationHistogram(), statuses: new Map() };
      this.#methods.set(method, metrics);
    }
    metrics.durations.observe(durationMs);
    metrics.statuses.set(status, (metrics.statuses.get(status) ?? 0) + 1);
  }

  write(page: MetricsPage, { listener, callsOpenMax }: { listener: string; callsOpenMax: number }): void {
    page.writeLimit({ limit: 'calls_open', listener }, { used: this.open, max: callsOpenMax, reached: this.refused });
    for (const [method, { durations, statuses }] of this.#methods) {
      for (const [status, count] of statuses) page.write('odradek_calls_total', { method, status }, count);
      page.writeHistogram('odradek_call_duration_seconds', { method }, durations);
    }
  }
}

export interface ServiceHost {
  readonly clock: Clock;
  readonly eventLog: EventLog;
  readonly hooks: CallHooks;
  readonly audit?: AuditLog;
  readonly listener: string;
  /** Called when a bug was found. The function ends the process. */
  readonly onBug: (bug: unknown) => void;
  readonly callsOpenMax: number;
  readonly metrics: CallMetrics;
}

/** Handles a call after the hook `authorize` has accepted it. */
export type Method = (call: AdmittedCall, host: ServiceHost) => StreamHandlers;

export interface AdmittedCall {
  readonly context: RequestContext;
  readonly incoming: IncomingStream;
  readonly stream: AcceptedStream;
}

export interface Service {
  readonly name: string;
  readonly methods: Readonly<Record<string, Method>>;
}

export function serviceTable(services: readonly Service[], host: ServiceHost): ReadonlyMap<string, StreamAcceptor> {
  const openCalls = new OpenCalls(host);
  const table = new Map<string, StreamAcceptor>();
  for (const service of services) {
    for (const [name, method] of Object.entries(service.methods)) {
      const path = `${service.name}/${name}`;
      assert(!table.has(path), 'each method must have one implementation', { path });
      table.set(path, acceptorOf(method, host, openCalls));
    }
  }
  return table;
}

/**
 * Abort reason of the signal `cancelled`. Without an abort reason, each cancellation would create an error with a stack
 * trace.
 */
const callerGone = 'the caller has cancelled the call or lost its connection';

/** Creates the abort signal of a call only when a handler needs the signal, because most handlers never use it. */
export class Cancellation {
  #controller: AbortController | undefined;
  #isOver = false;

  signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#isOver) this.#controller.abort(callerGone);
    return this.#controller.signal;
  }

  fire(): void {
    this.#isOver = true;
    this.#controller?.abort(callerGone);
  }
}

/** One sixteenth of the call limit is reserved for health checks and for other nodes. */
const reservedPart = 16;
/**
 * One connection can use one sixteenth of the free capacity (the call limit minus the open calls). The limit of a
 * connection is never less than `callsPerConnectionMin` calls.
 */
const connectionPart = 16;
const callsPerConnectionMin = 8;

type Caller = Pick<IncomingStream, 'method' | 'headers' | 'peer' | 'identity'>;

/**
 * Clients can keep streams open forever, so each connection and each address gets only a share of the free capacity.
 */
class OpenCalls {
  readonly #openMax: number;
  readonly #metrics: CallMetrics;
  readonly #byConnection = new ClientShares();
  readonly #byAddress = new ClientShares();

  constructor({ callsOpenMax, metrics }: ServiceHost) {
    assert(callsOpenMax >= 1, 'a listener must accept at least one call', { callsOpenMax });
    this.#openMax = callsOpenMax;
    this.#metrics = metrics;
  }

  /** Counts a new call. Returns an error if the node refuses the call. */
  enter(caller: Caller): ApiProblem | undefined {
    const limit = this.#findLimit(caller);
    if (limit !== undefined) {
      this.#metrics.refused += 1;
      return tooManyCalls(limit, this.#openMax);
    }
    this.#metrics.open += 1;
    this.#byConnection.take(caller.peer, 1);
    this.#byAddress.take(addressOf(caller), 1);
    return undefined;
  }

  leave(caller: Caller): void {
    this.#metrics.open -= 1;
    this.#byConnection.release(caller.peer, 1);
    this.#byAddress.release(addressOf(caller), 1);
  }

  #findLimit(caller: Caller): string | undefined {
    const mayUseReserve = isForwarded(caller) || caller.method === 'grpc.health.v1.Health/Check';
    const reserved = mayUseReserve ? 0 : Math.floor(this.#openMax / reservedPart);
    const free = this.#openMax - reserved - this.#metrics.open;
    if (free <= 0) return `${this.#metrics.open} calls are open on this node`;
    if (isForwarded(caller)) return undefined;
    const ofConnection = this.#byConnection.usedBy(caller.peer);
    if (ofConnection >= Math.max(callsPerConnectionMin, free / connectionPart))
      return `${ofConnection} calls are open on this connection, which is the current limit per connection`;
    const address = addressOf(caller);
    if (this.#byAddress.hasRoomForAddress(address, free)) return undefined;
    return `${this.#byAddress.usedBy(address)} calls are open from address ${address}, which is the current limit per address`;
  }
}

/**
 * A node forwards the calls of many clients over one connection. The limits per connection and per address must not
 * apply to forwarded calls.
 */
function isForwarded({ headers, identity }: Caller): boolean {
  return mayForward(identity) && headers[originalPeerHeader] !== undefined;
}

function addressOf({ peer }: Caller): string {
  return hostOfCaller({ peer, originalPeer: undefined });
}

function tooManyCalls(why: string, openMax: number): ApiProblem {
  return {
    error: 'limit-reached',
    message: `${why} (limits.calls_open=${openMax}); close unused streams, retry later, or raise the limit`,
    metadata: { limit: 'limits.calls_open', value: String(openMax) },
    retryAfterMs: 100,
  };
}

function acceptorOf(method: Method, host: ServiceHost, openCalls: OpenCalls): StreamAcceptor {
  const { clock, hooks, listener, metrics, audit } = host;
  return (incoming, stream) => {
    const problem = openCalls.enter(incoming);
    if (problem !== undefined) return refuse(stream, problem);

    const arrivedMs = clock.monotonicMs();
    const cancellation = new Cancellation();
    let authorized: RequestContext | undefined;
    const start = (): StreamHandlers => {
      const context = requestContextOf({
        incoming,
        listener,
        clock,
        cancelled: () => cancellation.signal(),
        audit,
      });
      if (!context.ok) return refuse(stream, context.problem);
      const allowed = hooks.authorize(context.value);
      if (!allowed.ok) return refuse(stream, allowed.problem);
      authorized = context.value;
      return method({ context: context.value, incoming, stream }, host);
    };
    let handlers: StreamHandlers;
    try {
      handlers = start();
    } catch (fault) {
      // If `start` throws an error, the stream has no handlers and never calls `onClose`. In that case, the number of
      // open calls must be reduced here.
      openCalls.leave(incoming);
      if (authorized !== undefined) hooks.onEnd?.(authorized);
      throw fault;
    }
    return {
      onMessage: (ownedMessage) => handlers.onMessage(ownedMessage),
      onCredit: () => handlers.onCredit(),
      onEnd() {
        const allowed = authorized && hooks.authorizeAgain(authorized);
        if (allowed?.ok === false) {
          const started = handlers;
          handlers = { ...refuse(stream, allowed.problem), onClose: (status) => started.onClose(status) };
        }
        handlers.onEnd();
      },
      onClose(status) {
        openCalls.leave(incoming);
        if (authorized !== undefined) hooks.onEnd?.(authorized);
        metrics.ended(incoming.method, status.name, clock.monotonicMs() - arrivedMs);
        cancellation.fire();
        handlers.onClose(status);
      },
    };
  };
}

function refuse(stream: AcceptedStream, problem: ApiProblem): StreamHandlers {
  return refuseStream(stream, statusOfProblem(problem));
}
