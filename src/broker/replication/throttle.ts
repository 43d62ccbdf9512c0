/**
 * Limits the bandwidth for replicas that catch up, and lowers the limit if catch-up increases the produce latency.
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../ports/clock.ts';

/**
 * Estimates the 90th percentile (p90) of the produce latency at times when no replica catches up. The estimate changes
 * by at most a few percent per second, so that short delays have no effect.
 */
export class ProduceLatency {
  count = 0;
  /** Number of requests that were much slower than the estimate. Without catch-up, such requests are rare. */
  slowCount = 0;
  /** Estimated 90th percentile of the latency. The value is 0 before the first measurement. */
  normalP90Ms = 0;
  #adjustedAtMs = 0;
  #countBefore = 0;
  /** Number of requests that were slower than the estimate, counted since the last adjustment. */
  #aboveCount = 0;
  /** The estimate does not change before this time, because catch-up may still affect the latency. */
  #normalFromMs = 0;

  observe(latencyMs: number, nowMs: number): void {
    if (this.normalP90Ms === 0) this.normalP90Ms = Math.max(latencyMs, latencyMsMin);
    const isDue = nowMs - this.#adjustedAtMs >= adjustIntervalMs && this.count - this.#countBefore >= requestsMin;
    if (isDue) this.#adjust(nowMs);
    this.count += 1;
    if (latencyMs > this.normalP90Ms) this.#aboveCount += 1;
    if (latencyMs > slowRatio * this.normalP90Ms) this.slowCount += 1;
  }

  ignoreUntil(nowMs: number): void {
    this.#normalFromMs = nowMs;
  }

  #adjust(nowMs: number): void {
    const isTooLow = this.#aboveCount > (this.count - this.#countBefore) / 10;
    if (nowMs >= this.#normalFromMs)
      this.normalP90Ms = Math.max(latencyMsMin, this.normalP90Ms * (isTooLow ? 1.05 : 0.95));
    this.#adjustedAtMs = nowMs;
    this.#countBefore = this.count;
    this.#aboveCount = 0;
  }
}

const latencyMsMin = 0.01;
const slowRatio = 1.3;
/**
 * The estimate changes only after this number of requests, because the 90th percentile of fewer requests is not
 * reliable.
 */
const requestsMin = 20;
const adjustIntervalMs = 1000;

/**
 * After a pause, the sender may send a burst. A burst contains at most the bytes that the rate limit allows in this
 * duration.
 */
const burstMs = 100;

/** The rate limit can change while a message waits, so the sender checks the limit again after this time. */
export const throttleCheckMsMax = 1_000;

/**
 * Limits the number of bytes that are sent per second. The size of a message is known only when the message is sent, so
 * the delay for its bytes applies to the next message.
 */
export class RateLimiter {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #bytesPerSecond: () => number;
  /** Number of bytes sent since the start of the broker. */
  sentBytes = 0;
  /**
   * Number of bytes sent in excess of the rate limit, calculated at `#updatedMs`. A negative number means unused
   * capacity.
   */
  #excessBytes = 0;
  #updatedMs = Number.NEGATIVE_INFINITY;

  /** `bytesPerSecond` returns the current rate limit, or `Infinity` if no limit applies. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, bytesPerSecond: () => number) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Milliseconds until the sender may send the next message. */
  get waitMs(): number {
    const bytesPerSecond = this.#update();
    return this.#excessBytes <= 0 ? 0 : Math.ceil((1000 * this.#excessBytes) / bytesPerSecond);
  }

  consume(bytes: number): void {
    this.sentBytes += bytes;
    if (this.#update() < Infinity) this.#excessBytes += bytes;
  }

  /** Returns the current rate limit. */
  #update(): number {
    const nowMs = this.#clock.monotonicMs();
    const bytesPerSecond = this.#bytesPerSecond();
    assert(bytesPerSecond > 0, 'a rate limit must be greater than 0', { bytesPerSecond });
    const burstBytes = bytesPerSecond < Infinity ? (bytesPerSecond * burstMs) / 1000 : 0;
    const allowedBytes = nowMs > this.#updatedMs ? ((nowMs - this.#updatedMs) * bytesPerSecond) / 1000 : 0;
    this.#excessBytes = Math.max(-burstBytes, this.#excessBytes - allowedBytes);
    this.#updatedMs = nowMs;
    return bytesPerSecond;
  }
}

const appendedRatioMin = 1.5;
/**
 * The initial and lowest catch-up rate, as a fraction of the configured maximum. This rate is too low to affect the
 * produce latency.
 */
const shareMin = 1 / 32;
/**
 * The lowest rate for an urgent catch-up, as a fraction of the configured maximum. A catch-up is urgent if the
 * partition would reject writes after the failure of one more replica.
 */
const urgentShareMin = 1 / 4;
/**
 * Factors by which the rate changes each second. Until its first decrease, the rate grows by the factor
 * `firstIncrease`. After that, it grows by the smaller factor `increase`.
 */
const firstIncrease = 1.5;
const increase = 1.1;
const decrease = 0.6;
/** The rate decreases while more than this share of the produce requests is slow. */
const slowShareMax = 0.1;
/**
 * Weight of the latest second in the moving average of slow requests. The average reduces the effect of a single slow
 * second.
 */
const lastSecondWeight = 0.4;
/** If the latest second had few requests, each request has this weight in the moving average of slow requests. */
const requestWeight = 0.01;
/** How long the old catch-up rate can still affect the produce latency after the rate has decreased. */
const settlingMs = 3_000;
/**
 * When the measured time reaches this value, the throttle halves the measured time and bytes, so that newer
 * measurements count more.
 */
const measuredMsMax = 60_000;

export interface CatchUpThrottleOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly bytesPerSecondMax: () => number;
  /** Number of bytes that were appended during catch-up, counted once for each follower that catches up. */
  readonly appendedBytes: () => number;
  /** Number of bytes that the broker has sent to replicas that catch up. */
  readonly sentBytes: () => number;
  /** Number of pushes for partitions that would reject writes after the failure of one more replica. */
  readonly urgentPushes: () => number;
  readonly produceLatency: () => Pick<ProduceLatency, 'count' | 'slowCount' | 'ignoreUntil'>;
}

/**
 * Limits the rate at which a broker sends data to replicas that catch up. Without a limit, a replica that is gigabytes
 * behind would use the disk and the processor that producers need. While produce latency is normal, the rate increases
 * up to the configured maximum. While produce latency is higher than normal, the rate decreases. The rate never falls
 * below a fixed fraction of the maximum. For each replica that catches up, the limit is also at least 1.5 times the
 * write rate of its partition. Otherwise, the replicas would never catch up.
 */
export class CatchUpThrottle {
  readonly #options: CatchUpThrottleOptions;
  #adjustedAtMs: number;
  #before: CatchUpCounts;
  #appendedPerSecond = 0;
  #share = shareMin;
  #slowShare = 0;
  #hasDecreased = false;
  /** Bytes that were sent and appended during recent catch-up. `ms` is the duration of this catch-up, without pauses. */
  readonly #measured = { sent: 0, appended: 0, ms: 0 };

  constructor(options: CatchUpThrottleOptions) {
    this.#options = options;
    this.#adjustedAtMs = options.clock.monotonicMs();
    this.#before = this.#count();
  }

  /**
   * Current rate limit for replicas that catch up. The limit is adjusted at most once per second, and only while this
   * broker sends catch-up data.
   */
  get bytesPerSecond(): number {
    const { clock, bytesPerSecondMax } = this.#options;
    const passedMs = clock.monotonicMs() - this.#adjustedAtMs;
    if (passedMs >= adjustIntervalMs) this.#adjust(passedMs);
    return Math.max(this.#share * bytesPerSecondMax(), appendedRatioMin * this.#appendedPerSecond);
  }

  /**
   * `measuredBytesPerSecond` is the average rate at which recent catch-up has reduced the lag of followers: the bytes
   * that the broker sent, minus the bytes that producers added. The rate is undefined before the first catch-up.
   */
  get rate(): { readonly bytesPerSecondMax: number; readonly measuredBytesPerSecond: number | undefined } {
    const { sent, appended, ms } = this.#measured;
    // An overloaded broker can send fewer bytes than producers add. A rate of 0 would make `--plan` predict endless
    // moves, even after the overload has ended. At least a third of the sent bytes therefore counts as progress.
    const bytes = sent - Math.min(appended, sent / appendedRatioMin);
    const measuredBytesPerSecond = ms === 0 ? undefined : Math.round((1000 * bytes) / ms);
    return { bytesPerSecondMax: this.#options.bytesPerSecondMax(), measuredBytesPerSecond };
  }

  #count(): CatchUpCounts {
    const { appendedBytes, sentBytes, urgentPushes, produceLatency } = this.#options;
    const { count, slowCount } = produceLatency();
    return { appended: appendedBytes(), sent: sentBytes(), urgent: urgentPushes(), requests: count, slow: slowCount };
  }

  #measure(passedMs: number, before: CatchUpCounts, now: CatchUpCounts): void {
    const measured = this.#measured;
    measured.sent += now.sent - before.sent;
    measured.appended += now.appended - before.appended;
    measured.ms += passedMs;
    if (measured.ms < measuredMsMax) return;
    measured.sent /= 2;
    measured.appended /= 2;
    measured.ms /= 2;
  }

  #countSlow(requests: number, slow: number): void {
    const weight = requests === 0 ? lastSecondWeight : Math.min(lastSecondWeight, requests * requestWeight);
    const share = requests === 0 ? 0 : slow / requests;
    this.#slowShare += weight * (share - this.#slowShare);
  }

  #adjust(passedMs: number): void {
    const before = this.#before;
    const now = this.#count();
    this.#before = now;
    this.#adjustedAtMs += passedMs;
    this.#appendedPerSecond = (1000 * (now.appended - before.appended)) / passedMs;
    if (passedMs >= 5 * adjustIntervalMs) {
      // After a pause in the catch-up, the rate restarts at its lowest value, because the previous rate may now be too
      // high and delay the producers.
      this.#share = shareMin;
      this.#slowShare = 0;
      this.#hasDecreased = false;
    } else {
      this.#measure(passedMs, before, now);
      this.#countSlow(now.requests - before.requests, now.slow - before.slow);
      const isSlower = this.#slowShare > slowShareMax;
      this.#hasDecreased ||= isSlower;
      this.#share *= isSlower ? decrease : this.#hasDecreased ? increase : firstIncrease;
    }
    const lowest = now.urgent > before.urgent ? urgentShareMin : shareMin;
    this.#share = Math.min(1, Math.max(lowest, this.#share));
    if (this.#share > shareMin) this.#options.produceLatency().ignoreUntil(this.#adjustedAtMs + settlingMs);
  }
}

interface CatchUpCounts {
  readonly appended: number;
  readonly sent: number;
  readonly urgent: number;
  readonly requests: number;
  readonly slow: number;
}
