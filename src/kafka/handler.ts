/**
 * Connects each API to its handler. A handler gets a decoded request and returns the values of the response.
 */
import type { LeaderClient } from '../api/log/leader-client.ts';
import type { Transfer, TransferDirection, TransferQuotas, UserQuotas } from '../api/log/quotas.ts';
import type { LogServiceContext } from '../api/log/requests.ts';
import type { MetadataClient } from '../api/metadata/client.ts';
import type { Logins } from '../api/security/logins.ts';
import type { AuditLog } from '../api/server/audit.ts';
import type { NodeClient } from '../api/server/node-client.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import type { RequestContext } from '../api/server/request-context.ts';
import type { CallMetrics } from '../api/server/services.ts';
import type { NodeId } from '../base/ids.ts';
import type { Result } from '../base/result.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { delay, type Clock } from '../ports/clock.ts';
import type { EventLog } from '../ports/event-log.ts';
import type { Random } from '../ports/random.ts';
import type { OwnedParts } from '../ports/stream.ts';
import type { Vitals } from '../ports/vitals.ts';
import type { QuorumDescription } from '../quorum/client.ts';
import { decodeRequest, encodeResponse, type RequestHeader } from './codec.ts';
import type { FetchSessions } from './fetch-sessions.ts';
import type { ConnectionLogin } from './login.ts';
import type { Api, Decoded, Encodable, Fields } from './schema.ts';

/** The objects of the node that the handlers use. The gRPC services use the same objects. */
export interface KafkaContext {
  readonly nodeId: NodeId;
  /**
   * Returns the address at which Kafka clients reach this node. Handlers need this function because the metadata may
   * not contain this address yet.
   */
  readonly advertised: () => string | undefined;
  /** Maximum number of connections of the listener. */
  readonly connectionsMax: number;
  readonly clock: Clock;
  /** Measures the size and the free space of the disk. Simulations leave this field undefined. */
  readonly vitals?: Pick<Vitals, 'disk'> | undefined;
  readonly random: Random;
  readonly eventLog: EventLog;
  readonly metadata: MetadataClient;
  /** The node setting topics.create_on_first_use (`api/metadata/auto-create.ts`). */
  readonly topicsOnFirstUse: boolean | undefined;
  readonly log: LogServiceContext;
  readonly leaders: LeaderClient;
  readonly nodes: NodeClient;
  /** Returns the state of the quorum, or an error while the node is starting or stopping. */
  readonly describeQuorum: () => Result<QuorumDescription, ApiProblem>;
  readonly calls: CallMetrics;
  readonly audit?: AuditLog;
  readonly quotas: UserQuotas;
  /** Checks passwords and tokens. Simulations have no logins and leave this field undefined. */
  readonly logins?: Logins | undefined;
  /** Reports a violated invariant in a handler. The node then ends its process. */
  readonly onBug: (bug: unknown) => void;
}

/** One request with the context of its client. */
export interface KafkaCall extends KafkaContext {
  readonly context: RequestContext;
  readonly version: number;
  readonly login: ConnectionLogin;
  readonly fetchSessions: FetchSessions;
  /** Counts the bytes and requests of the client for its quotas; undefined if the client has no quotas. */
  readonly throttle?: RequestThrottle | undefined;
}

/**
 * Calculates how long a client must wait when its user has exceeded a quota. The node responds immediately and includes
 * the wait time in the response. During this time, the node starts no further requests from the connection (KIP-219).
 */
export class RequestThrottle implements TransferQuotas {
  readonly #quotas: UserQuotas;
  delayMs = 0;

  constructor(quotas: UserQuotas) {
    this.#quotas = quotas;
  }

  onRequest(context: RequestContext, image: MetadataImage): void {
    this.delayMs = Math.max(this.delayMs, this.#quotas.requestDelayMs(context, image));
  }

  /** A produce request never gets a quota error. Instead, the connection delays the start of the request. */
  findProblem(
    requester: Pick<RequestContext, 'identity'>,
    image: Pick<MetadataImage, 'quotas'>,
    direction: TransferDirection,
  ) {
    return direction === 'produce' ? undefined : this.#quotas.findProblem(requester, image, direction);
  }

  charge(requester: Pick<RequestContext, 'identity'>, image: Pick<MetadataImage, 'quotas'>, transfer: Transfer) {
    this.delayMs = Math.max(this.delayMs, this.#quotas.transferDelayMs(requester, image, transfer));
    return undefined;
  }
}

/**
 * The outcome of a request for which the client expects no response. With `none`, the node sends nothing. With `close`,
 * the node closes the connection so that the client notices an error.
 */
export type WithoutResponse = 'none' | 'close';

/** The result of a request. `throttleMs` is the time for which the connection must not start further requests. */
export type ApiReply =
  | { readonly type: 'response'; readonly ownedParts: OwnedParts; readonly throttleMs?: number }
  | { readonly type: WithoutResponse; readonly throttleMs?: number }
  | { readonly type: 'invalid'; readonly why: string };

/** An API of the Kafka protocol with its handler. */
export interface ServedApi {
  readonly api: Pick<Api, 'key' | 'name' | 'versions'>;
  /** The lowest and the highest version that clients can use. */
  readonly versions: readonly [lowest: number, highest: number];
  /** True if several requests to this API can run at the same time on one connection. */
  readonly isConcurrent: boolean;
  /** Decodes and handles a request. `callOf` creates the context of the request from its header. */
  respond(ownedFrame: Uint8Array, callOf: (header: RequestHeader) => KafkaCall): Promise<ApiReply>;
}

/** Returns the name of an API in metrics, logs and `checkAccess`. */
export function methodOf({ api }: Pick<ServedApi, 'api'>): string {
  return `kafka/${api.name}`;
}

interface HandlerOptions {
  /** Versions that clients can use. If this field is undefined, clients can use all versions in `Api.versions`. */
  readonly versions?: Api['versions'];
  readonly isConcurrent?: boolean;
  /** True if the controller handles the request. While the quorum has no leader, the request waits. */
  readonly needsController?: boolean;
}

/** Maximum time for which a request waits for the controller. Most clients wait 30 seconds for a response. */
const controllerWaitMsMax = 25_000;
const controllerPollMs = 100;

/**
 * Waits until the quorum has a leader, but not longer than `controllerWaitMsMax`. Kafka's brokers wait too. Without the
 * wait, clients such as kafkajs and librdkafka would report NOT_CONTROLLER and would not retry.
 */
async function waitForController({ clock, metadata, context }: KafkaCall): Promise<void> {
  const deadlineAtMs = clock.monotonicMs() + controllerWaitMsMax;
  const asNode = { deadlineAtMs, metadataRevision: undefined, identity: undefined };
  while (!(await metadata.read(asNode, 'linearizable')).ok) {
    if (context.cancelled.aborted || clock.monotonicMs() + controllerPollMs >= deadlineAtMs) return;
    await delay(clock, controllerPollMs);
  }
}

export function handle<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  handler: (call: KafkaCall, request: Decoded<Request>) => Promise<Encodable<Response> | WithoutResponse>,
  { versions = api.versions, isConcurrent = false, needsController = false }: HandlerOptions = {},
): ServedApi {
  return {
    api,
    versions,
    isConcurrent,
    async respond(ownedFrame, callOf) {
      const decoded = decodeRequest(api, ownedFrame);
      if (!decoded.ok) return { type: 'invalid', why: decoded.problem.message };
      const { header, request } = decoded.value;
      // For a produce request, no `await` runs before the handler starts. The handlers therefore start in the order of
      // the requests, and the batches of a connection keep their order.
      const call = callOf(header);
      if (needsController) await waitForController(call);
      const response = await handler(call, request);
      const throttleMs = Math.ceil(call.throttle?.delayMs ?? 0);
      if (typeof response === 'string') return { type: response, throttleMs };
      const throttled = throttleMs === 0 ? response : { ...response, throttleTimeMs: throttleMs };
      return { type: 'response', ownedParts: encodeResponse(api, header, throttled), throttleMs };
    },
  };
}

/**
 * Returns the context of a request, with a deadline after `timeoutMs`. A timeout of 0 or less means no deadline: the
 * client gets the response when the change is complete.
 */
export function contextWithin({ clock, context }: KafkaCall, timeoutMs: number): RequestContext {
  return timeoutMs > 0 ? { ...context, deadlineAtMs: clock.monotonicMs() + timeoutMs } : context;
}

/** For one request, the broker sends at most this number of changes to the controller at the same time. */
const changesAtOnceMax = 100;

/** Calls `change` for each item, with limited concurrency. Returns the results in order. */
export async function changeEach<Item, Value>(
  items: readonly Item[],
  change: (item: Item) => Promise<Value>,
): Promise<Value[]> {
  const results: Value[] = [];
  for (let at = 0; at < items.length; at += changesAtOnceMax)
    results.push(...(await Promise.all(items.slice(at, at + changesAtOnceMax).map(change))));
  return results;
}
