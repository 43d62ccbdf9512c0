/**
 * Tests a simulated world whose virtual time follows a test clock. The world must pass the stream suite.
 */
import { describe, expect, test } from 'vitest';
import type { Clock } from '../../src/ports/clock.ts';
import type { Network } from '../../src/ports/stream.ts';
import { NodeClock } from '../../src/adapters/clock.ts';
import { LiveTime } from '../../src/simulation/live-time.ts';
import type { ProcessPorts } from '../../src/simulation/process.ts';
import { Simulation } from '../../src/simulation/simulation.ts';
import { conformanceLimits, streamConformance, type StreamFixture } from '../conformance/stream.ts';
import { until, wait } from '../conformance/stream-grpc-fixture.ts';

const onProblem = (problem: unknown): void => {
  throw new Error('the world has a problem', { cause: problem });
};

async function liveFixture(): Promise<StreamFixture> {
  const simulation = new Simulation({ seed: 1, streamLimits: conformanceLimits });
  const time = new LiveTime({ world: simulation.world, clock: new NodeClock(), onProblem });
  const networks = new Map<string, Network>();
  for (const name of ['opener', 'acceptor'])
    simulation.addProcess(name, ({ network }) => void networks.set(name, network)).start();
  await until('both machines run', () => networks.size === 2);
  return {
    network: (process) => {
      const network = networks.get(process);
      if (network === undefined) throw new Error(`there is no machine ${process}`);
      return network;
    },
    endpoint: (process) => `${process}:0`,
    silentEndpoint: () => 'acceptor:9',
    until,
    settle: () => wait(20),
    transportBytesMax: 0,
    close: () => Promise.resolve(time.stop()),
  };
}

streamConformance('live simulated', liveFixture);

/** A clock that the test advances. */
class ManualClock implements Clock {
  nowMs = 5_000;
  readonly #timers = new Set<{ readonly dueMs: number; readonly action: () => void }>();

  monotonicMs(): number {
    return this.nowMs;
  }

  wallMs(): number {
    return 1_000_000 + this.nowMs;
  }

  callAfterMs(delayMs: number, action: () => void): { cancel(): void } {
    const timer = { dueMs: this.nowMs + delayMs, action };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  callSoon(action: () => void): void {
    this.callAfterMs(0, action);
  }

  get timers(): number {
    return this.#timers.size;
  }

  async pass(ms: number): Promise<void> {
    this.nowMs += ms;
    for (const timer of this.#timers) {
      if (timer.dueMs > this.nowMs) continue;
      this.#timers.delete(timer);
      timer.action();
    }
    await wait(5);
  }
}

interface Harness {
  readonly manualClock: ManualClock;
  readonly time: LiveTime;
  readonly ports: ProcessPorts;
}

async function harness(): Promise<Harness> {
  const simulation = new Simulation({ seed: 1 });
  const manualClock = new ManualClock();
  const time = new LiveTime({ world: simulation.world, clock: manualClock, onProblem });
  const ports = await new Promise<ProcessPorts>((resolve) => {
    simulation.addProcess('n1', resolve).start();
  });
  await wait(5);
  return { manualClock, time, ports };
}

describe('live time', () => {
  test('a scheduled action runs at its time, and not before', async () => {
    const { manualClock, ports } = await harness();
    const heard: string[] = [];
    for (const delayMs of [30, 10]) ports.clock.callAfterMs(delayMs, () => void heard.push(`after ${delayMs}`));
    await manualClock.pass(9);
    expect(heard).toEqual([]);
    await manualClock.pass(2);
    expect(heard).toEqual(['after 10']);
    await manualClock.pass(19);
    expect(heard).toEqual(['after 10', 'after 30']);
  });

  test('an external caller sees the current time, and schedules from there', async () => {
    const { manualClock, time, ports } = await harness();
    const clock = time.clockOf(ports);
    const beforeMs = clock.monotonicMs();
    await manualClock.pass(400);
    expect(clock.monotonicMs() - beforeMs).toBeCloseTo(400, 1);
    expect(clock.wallMs()).toBe(manualClock.wallMs());
    let isDue = false;
    clock.callAfterMs(100, () => (isDue = true));
    await manualClock.pass(90);
    expect(isDue).toBe(false);
    await manualClock.pass(11);
    expect(isDue).toBe(true);
  });

  test('simulated time stops while the thread is blocked, so no session expires', async () => {
    const { manualClock, time, ports } = await harness();
    const clock = time.clockOf(ports);
    const startMs = clock.monotonicMs();
    let beats = 0;
    const beat = (): void => {
      beats += 1;
      ports.clock.callAfterMs(100, beat);
    };
    ports.clock.callAfterMs(100, beat);
    await manualClock.pass(3_600_000);
    expect(beats).toBe(1);
    expect(clock.monotonicMs() - startMs).toBeLessThan(150);
    await manualClock.pass(100);
    expect(beats).toBe(2);
  });

  test('in fast mode the world does not wait, and real time continues afterwards', async () => {
    const { manualClock, time, ports } = await harness();
    let isSo = false;
    ports.clock.callAfterMs(5_000, () => (isSo = true));
    expect(await time.fastForwardUntil(() => isSo, 4_000)).toBe(false);
    expect(await time.fastForwardUntil(() => isSo, 4_000)).toBe(true);
    expect(manualClock.nowMs).toBe(5_000);
    let isLate = false;
    ports.clock.callAfterMs(50, () => (isLate = true));
    await manualClock.pass(40);
    expect(isLate).toBe(false);
    await manualClock.pass(11);
    expect(isLate).toBe(true);
  });

  test('a stopped world keeps no timer', async () => {
    const { manualClock, time, ports } = await harness();
    ports.clock.callAfterMs(50, () => expect.unreachable());
    await wait(5);
    expect(manualClock.timers).toBe(1);
    time.stop();
    expect(manualClock.timers).toBe(0);
    await manualClock.pass(100);
    expect(await time.fastForwardUntil(() => false, 10)).toBe(false);
  });
});
