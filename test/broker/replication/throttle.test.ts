import { expect, test } from 'vitest';
import { CatchUpThrottle, ProduceLatency, RateLimiter } from '../../../src/broker/replication/throttle.ts';

const normalMs = 2;

/** Simulates a broker that sends as much as the throttle allows to a replica that catches up. */
class CatchUpSender {
  nowMs = 0;
  bytes = 0;
  sentBytes = 0;
  urgentPushes = 0;
  readonly latency = new ProduceLatency();
  bytesPerSecondMax = 3_200_000;
  readonly pace = new CatchUpThrottle({
    clock: { monotonicMs: () => this.nowMs },
    bytesPerSecondMax: () => this.bytesPerSecondMax,
    appendedBytes: () => this.bytes,
    sentBytes: () => this.sentBytes,
    urgentPushes: () => this.urgentPushes,
    produceLatency: () => this.latency,
  });

  /** Writes without catch-up for a minute. */
  static afterWrites(): CatchUpSender {
    const sender = new CatchUpSender();
    for (let second = 0; second < 60; second += 1) sender.write(1000);
    return sender;
  }

  /** The latencies are between half and one and a half times `latencyMs`. */
  pass(ms: number, { bytes = 0, latencyMs = normalMs, writes = 100, isUrgent = false } = {}): number {
    this.bytes += bytes;
    if (isUrgent) this.urgentPushes += 1;
    this.write(ms, latencyMs, writes);
    return this.pace.bytesPerSecond;
  }

  write(ms: number, latencyMs = normalMs, writes = 100): void {
    this.nowMs += ms;
    for (let write = 0; write < writes; write += 1)
      this.latency.observe(latencyMs * (0.5 + ((7 * this.latency.count) % 20) / 20), this.nowMs);
  }

  /** Sends for the given number of seconds. */
  sendFor(seconds: number, during: Parameters<CatchUpSender['pass']>[1] = {}): number {
    for (let second = 1; second < seconds; second += 1) this.pass(1000, during);
    return this.pass(1000, during);
  }
}

test('a follower that catches up starts slowly and soon gets the configured rate', () => {
  const sender = CatchUpSender.afterWrites();
  expect(sender.pass(1000)).toBe(100_000);
  expect(sender.sendFor(3)).toBeLessThan(400_000);
  expect(sender.sendFor(7)).toBe(3_200_000);
});

test('a new configured rate applies immediately', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  sender.sendFor(13);
  sender.bytesPerSecondMax = 300_000;
  expect(sender.pace.bytesPerSecond).toBe(300_000);
});

test('catch-up slows down while producers wait longer because of it, and never stops', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  sender.sendFor(12);
  expect(sender.sendFor(1, { latencyMs: 6 })).toBeCloseTo(0.6 * 3_200_000);
  expect(sender.sendFor(10, { latencyMs: 6 })).toBe(100_000);
  // After the first decrease, the rate increases in small steps.
  expect(sender.sendFor(10)).toBeLessThan(300_000);
  expect(sender.sendFor(40)).toBe(3_200_000);
});

test('a copy that protects a partition from one more failure keeps a quarter of the rate', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  expect(sender.sendFor(20, { latencyMs: 6, isUrgent: true })).toBe(800_000);
});

test('a latency that stays high at the lowest rate becomes the normal latency', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  expect(sender.sendFor(15, { latencyMs: 6 })).toBe(100_000);
  expect(sender.sendFor(80, { latencyMs: 6 })).toBe(3_200_000);
});

test('normal variation in producer latency does not slow down catch-up', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  for (let second = 0; second < 60; second += 1) sender.pass(1000, { latencyMs: 1.5 + (second % 5) / 4 });
  expect(sender.pass(1000)).toBe(3_200_000);
});

test.each([1, 20, 500])('random latencies of %i requests per second do not slow down catch-up', (perSecond) => {
  const sender = new CatchUpSender();
  let state = 1;
  const random = (): number => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
  const rates: number[] = [];
  for (let second = 0; second < 3_000; second += 1) {
    sender.nowMs += 1000;
    for (let write = 0; write < perSecond; write += 1) sender.latency.observe(-Math.log(random()), sender.nowMs);
    if (second >= 1_000) rates.push(sender.pace.bytesPerSecond);
  }
  const average = rates.reduce((sum, rate) => sum + rate, 0) / rates.length;
  expect(average).toBeGreaterThan(0.75 * sender.bytesPerSecondMax);
});

test('an old producer latency has no effect when there are no writes', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  expect(sender.sendFor(5, { latencyMs: 9 })).toBe(100_000);
  expect(sender.sendFor(50, { latencyMs: 9, writes: 0 })).toBe(3_200_000);
});

test('a follower that catches up gets more than the append rate, whatever the producer latency is', () => {
  const sender = CatchUpSender.afterWrites();
  sender.pass(1000);
  expect(sender.sendFor(10, { latencyMs: 50, bytes: 3_000_000 })).toBe(4_500_000);
  // Measurements of less than one second do not change the rate.
  expect(sender.pass(500, { latencyMs: 50 })).toBe(4_500_000);
  expect(sender.pass(600, { latencyMs: 50 })).toBe(100_000);
});

test('the measured rate is the average rate of the latest copies, without the pauses between them', () => {
  const sender = new CatchUpSender();
  const copyFor = (seconds: number, bytesPerSecond: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      sender.sentBytes += bytesPerSecond;
      sender.pass(1000);
    }
  };
  sender.pass(60_000);
  expect(sender.pace.rate.measuredBytesPerSecond).toBeUndefined();
  copyFor(10, 300_000);
  sender.pass(60_000);
  expect(sender.pace.rate.measuredBytesPerSecond).toBe(300_000);
  copyFor(600, 900_000);
  expect(sender.pace.rate.measuredBytesPerSecond).toBeGreaterThan(899_000);
});

test('the measured rate does not include the records that producers write during the copy', () => {
  const sender = new CatchUpSender();
  sender.pass(60_000);
  for (let second = 0; second < 10; second += 1) {
    sender.sentBytes += 900_000;
    sender.pass(1000, { bytes: 500_000 });
  }
  expect(sender.pace.rate.measuredBytesPerSecond).toBe(400_000);
});

test('the measured rate is a third of the sent bytes if producers wrote faster than the broker could send', () => {
  const sender = new CatchUpSender();
  sender.pass(60_000);
  sender.sentBytes += 300_000;
  sender.pass(1000, { bytes: 500_000 });
  expect(sender.pace.rate.measuredBytesPerSecond).toBe(100_000);
});

test('the normal latency is the 90th percentile of the latencies without catch-up', () => {
  const { latency, ...sender } = CatchUpSender.afterWrites();
  expect(latency.normalP90Ms).toBeGreaterThan(1.2 * normalMs);
  expect(latency.normalP90Ms).toBeLessThan(1.5 * normalMs);
  const before = latency.normalP90Ms;
  latency.ignoreUntil(sender.nowMs + 5_000);
  for (let write = 0; write < 100; write += 1) latency.observe(10 * normalMs, sender.nowMs + 4_000);
  expect(latency.normalP90Ms).toBe(before);
  latency.observe(10 * normalMs, sender.nowMs + 6_000);
  expect(latency.normalP90Ms).toBeCloseTo(1.05 * before);
});

test('a higher rate limit also shortens the wait after an earlier message', () => {
  let [nowMs, bytesPerSecond] = [0, 1_000];
  const limiter = new RateLimiter({ monotonicMs: () => nowMs }, () => bytesPerSecond);
  limiter.consume(100_100);
  expect(limiter.waitMs).toBe(100_000);
  nowMs = 50_000;
  expect(limiter.waitMs).toBe(50_000);
  bytesPerSecond = 100_000;
  expect(limiter.waitMs).toBe(500);
});
