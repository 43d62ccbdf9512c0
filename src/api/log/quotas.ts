/**
 * Quotas of users. Each node enforces them separately. If a user writes or reads too many bytes per second, the node
 * delays the responses. A client has a limited number of bytes in flight, so a delayed response also slows down the
 * next requests of this client. However, a client can avoid the delay, for example by cancelling its calls. The node
 * therefore stops writing or reading records for a user that is far above its quota. If a call exceeds the quota for
 * requests or connections, the node rejects the call.
 */
import { RateLimits } from '../../base/rate-limits.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { everyUser, type Quota } from '../../metadata/access.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { delay, type Clock } from '../../ports/clock.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { RequestContext } from '../server/request-context.ts';

export type TransferDirection = 'produce' | 'fetch';

/** Number of bytes that a client sends in one request, or receives in one response. */
export interface Transfer {
  readonly direction: TransferDirection;
  readonly bytes: number;
}

type Client = Pick<RequestContext, 'identity' | 'peer'>;
type Requester = Pick<RequestContext, 'identity'>;
type Quotas = Pick<MetadataImage, 'quotas'>;

/** The handlers of produce and fetch requests report the transferred bytes to this interface. */
export interface TransferQuotas {
  /**
   * Returns an error if the user is so far above its quota that even the maximum delay is too short. In that case, the
   * node must not write or read records for this user.
   */
  findProblem(requester: Requester, image: Quotas, direction: TransferDirection): ApiProblem | undefined;
  /**
   * Counts the bytes towards the quota. The promise resolves when the node may send the response. Returns undefined if
   * the response needs no delay.
   */
  charge(requester: Requester, image: Quotas, transfer: Transfer): Promise<void> | undefined;
}

/**
 * Size of a burst, in milliseconds of quota. For example, with a quota of 1 MB per second, the node does not delay the
 * first megabyte.
 */
const burstMs = 1000;
/** Maximum delay of a response. After a longer delay, clients would assume that the node does not respond. */
const delayMsMax = 10_000;

export class UserQuotas implements TransferQuotas {
  readonly #clock: Clock;
  readonly #limits = new RateLimits();
  /** Number of open calls, by user and then by connection (`address:port`). */
  readonly #connections = new Map<string, Map<string, number>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  charge(requester: Requester, image: Quotas, transfer: Transfer): Promise<void> | undefined {
    const delayMs = this.transferDelayMs(requester, image, transfer);
    return delayMs > 0 ? delay(this.#clock, delayMs) : undefined;
  }

  findProblem(requester: Requester, image: Quotas, direction: TransferDirection): ApiProblem | undefined {
    const limit = byteLimitOf(requester, image, direction);
    if (limit === undefined) return undefined;
    const waitMs = this.#limits.usedMs(limit.key, this.#clock.monotonicMs()) - burstMs - delayMsMax;
    return waitMs > 0 ? quotaExceeded(`${direction}_bytes_per_second`, limit.bytesPerSecond, waitMs) : undefined;
  }

  transferDelayMs(requester: Requester, image: Quotas, { direction, bytes }: Transfer): number {
    const limit = byteLimitOf(requester, image, direction);
    return limit === undefined ? 0 : this.#delayMs(limit.key, bytes / limit.bytesPerSecond, Infinity);
  }

  requestDelayMs({ identity }: Requester, image: Quotas): number {
    if (identity?.type !== 'client') return 0;
    const { requestsPerSecond } = quotaOf(identity.name, image) ?? {};
    if (requestsPerSecond === undefined) return 0;
    return this.#delayMs(requestKey(identity.name), 1 / requestsPerSecond, burstMs + delayMsMax);
  }

  /**
   * Counts an operation towards the quota. `seconds` is the time that the operation would take at the allowed rate.
   * Returns the delay for its response, which is at most `delayMsMax`.
   */
  #delayMs(key: string, seconds: number, rememberedMs: number): number {
    const usedMs = this.#limits.use(key, { costMs: 1000 * seconds, nowMs: this.#clock.monotonicMs(), rememberedMs });
    return Math.max(0, Math.min(usedMs - burstMs, delayMsMax));
  }

  /**
   * Returns an error if the node refuses the request. After a success, the caller must call `disconnect` when the
   * request has ended.
   */
  beginCall(client: Client, image: Quotas): Result<void, ApiProblem> {
    const { identity } = client;
    if (identity?.type !== 'client') return ok(undefined);
    const { requestsPerSecond } = quotaOf(identity.name, image) ?? {};
    const usedMs = this.#limits.usedMs(requestKey(identity.name), this.#clock.monotonicMs());
    if (requestsPerSecond !== undefined && usedMs > burstMs)
      return refused(quotaExceeded('requests_per_second', requestsPerSecond, usedMs - burstMs));
    const connected = this.connect(client, image);
    if (connected.ok) this.requestDelayMs(client, image);
    return connected;
  }

  /**
   * Returns an error if the user has too many connections. After a success, the caller must later call `disconnect`.
   */
  connect({ identity, peer }: Client, image: Quotas): Result<void, ApiProblem> {
    if (identity?.type !== 'client') return ok(undefined);
    const { connectionsMax } = quotaOf(identity.name, image) ?? {};
    const ofUser = this.#connections.get(identity.name) ?? new Map<string, number>();
    const calls = ofUser.get(peer) ?? 0;
    if (connectionsMax !== undefined && calls === 0 && ofUser.size >= connectionsMax)
      return refused(quotaExceeded('connections_max', connectionsMax, burstMs));
    this.#connections.set(identity.name, ofUser.set(peer, calls + 1));
    return ok(undefined);
  }

  disconnect({ identity, peer }: Client): void {
    const ofUser = identity?.type === 'client' ? this.#connections.get(identity.name) : undefined;
    if (identity?.type !== 'client' || ofUser === undefined) return;
    const calls = (ofUser.get(peer) ?? 1) - 1;
    if (calls > 0) ofUser.set(peer, calls);
    else ofUser.delete(peer);
    if (ofUser.size === 0) this.#connections.delete(identity.name);
  }
}

function quotaOf(user: string, { quotas }: Quotas): Quota | undefined {
  return quotas.size === 0 ? undefined : (quotas.get(user) ?? quotas.get(everyUser));
}

/**
 * The key of the token bucket contains the rate. A changed quota therefore gets a new bucket, and delays from the old
 * quota no longer apply.
 */
function byteLimitOf({ identity }: Requester, image: Quotas, direction: TransferDirection) {
  if (identity?.type !== 'client') return undefined;
  const bytesPerSecond = quotaOf(identity.name, image)?.[`${direction}BytesPerSecond`];
  if (bytesPerSecond === undefined) return undefined;
  return { key: `${direction} ${identity.name} ${bytesPerSecond}`, bytesPerSecond };
}

function requestKey(user: string): string {
  return `request ${user}`;
}

type QuotaField = `${TransferDirection}_bytes_per_second` | 'requests_per_second' | 'connections_max';

function quotaExceeded(limit: QuotaField, value: number, waitMs: number): ApiProblem {
  return {
    error: 'limit-reached',
    message: `the user has reached its quota on this node (${limit}=${value}); retry later, or ask an administrator for a higher quota`,
    metadata: { limit, value: String(value) },
    retryAfterMs: Math.ceil(waitMs),
  };
}
