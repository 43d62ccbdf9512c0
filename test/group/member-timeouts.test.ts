/**
 * Tests member sessions across changes of the coordinator.
 */
import { expect, test } from 'vitest';
import { memberId } from '../../src/base/ids.ts';
import { billing, CoordinatorHarness, heartbeat, spec } from './coordinator-harness.ts';

const sessionMs = 10_000;

function isMember(harness: CoordinatorHarness, name: string): boolean {
  return harness.table.get(billing)?.members.has(memberId(name)) === true;
}

/** Advances the time in steps. Member `b` sends heartbeats, but member `a` does not. */
function advanceWithHeartbeats(
  harness: CoordinatorHarness,
  b: ReturnType<CoordinatorHarness['heartbeat']>,
  ms: number,
): typeof b {
  let last = b;
  for (let left = ms; left > 0; left -= 500) {
    harness.advance(Math.min(500, left));
    last = harness.heartbeat('b', last.epoch, last.assigned);
  }
  return last;
}

test('a stopped member loses its partitions after one session, with any number of coordinator changes', () => {
  const harness = new CoordinatorHarness();
  harness.heartbeat('a', 0);
  let b = harness.heartbeat('b', 0);
  const stoppedMs = harness.nowMs;
  for (let turn = 0; turn < 3; turn += 1) {
    b = advanceWithHeartbeats(harness, b, 2_600);
    expect(isMember(harness, 'a'), 'the session has not timed out').toBe(true);
    harness.replaceCoordinator();
  }
  while (isMember(harness, 'a')) b = advanceWithHeartbeats(harness, b, 100);
  const keptMs = harness.nowMs - stoppedMs;
  expect(keptMs).toBeGreaterThanOrEqual(sessionMs);
  expect(keptMs).toBeLessThanOrEqual(sessionMs + 500);
});

test('G12: a dead member gets no new session if only the lease of the write that removes it is in the log', () => {
  const harness = new CoordinatorHarness();
  harness.heartbeat('a', 0);
  const b = advanceWithHeartbeats(harness, harness.heartbeat('b', 0), sessionMs - 2_000);
  harness.heartbeat('c', 0);
  advanceWithHeartbeats(harness, b, 2_000);
  harness.commitsAtOnce = false;
  // This write removes `a`, and has a lease because `c` is idle now.
  harness.advance(250);
  harness.writing = [];
  harness.commitWrite();
  harness.replaceCoordinator();
  expect(isMember(harness, 'a')).toBe(true);
  harness.commitsAtOnce = true;
  harness.advance(1_000);
  expect(isMember(harness, 'a')).toBe(false);
});

test('G12: a dead member gets no new session if the log rejects the write that removes it', () => {
  const harness = new CoordinatorHarness();
  harness.heartbeat('a', 0);
  advanceWithHeartbeats(harness, harness.heartbeat('b', 0), sessionMs);
  harness.commitsAtOnce = false;
  harness.advance(250);
  harness.rejectWrite();
  expect(isMember(harness, 'a')).toBe(true);
  harness.commitsAtOnce = true;
  harness.advance(250);
  expect(isMember(harness, 'a')).toBe(false);
});

test('G10: a member that is idle in the log gets an answer only when the log has it as active', () => {
  const harness = new CoordinatorHarness();
  const a = harness.heartbeat('a', 0);
  advanceWithHeartbeats(harness, harness.heartbeat('b', 0), 3_000);
  expect(harness.previousHeartbeats?.idle, 'the log lists the idle member').toMatchObject([{ memberId: 'a' }]);
  harness.commitsAtOnce = false;
  const call = harness.call(heartbeat('a', a.epoch, { owned: a.assigned }));
  expect(harness.outcomes.has(call)).toBe(false);
  const heartbeatMs = harness.nowMs;
  harness.commitWrite();
  expect(harness.outcomes.has(call)).toBe(true);
  harness.replaceCoordinator();
  harness.commitsAtOnce = true;
  harness.advance(sessionMs - 250);
  expect(isMember(harness, 'a'), 'the response gave the member a new session').toBe(true);
  expect(harness.nowMs).toBeLessThan(heartbeatMs + sessionMs);
});

test('G10: a write in flight when an idle member returns does not count against the member', () => {
  const harness = new CoordinatorHarness();
  const a = harness.heartbeat('a', 0, undefined, { spec: spec({ revocationMs: 60_000 }) });
  harness.commitsAtOnce = false;
  // This write lists `a` as idle and stays in flight.
  harness.advance(3_000);
  const call = harness.call(heartbeat('a', a.epoch, { owned: a.assigned }));
  harness.commitWrite();
  expect(harness.outcomes.has(call), 'the log still lists the member as idle').toBe(false);
  harness.commitWrite();
  expect(harness.outcomes.has(call)).toBe(true);
});

test('a member whose session ended without a coordinator gets a short time to return', () => {
  const harness = new CoordinatorHarness();
  const { epoch, assigned } = harness.heartbeat('a', 0);
  harness.nowMs += 2 * sessionMs;
  harness.replaceCoordinator();
  harness.advance(250);
  expect(harness.heartbeat('a', epoch, assigned).assigned).toEqual(assigned);
});

test('an idle group costs one write for all heartbeats of a round', () => {
  const harness = new CoordinatorHarness();
  const members = new Map([
    ['a', harness.heartbeat('a', 0)],
    ['b', harness.heartbeat('b', 0)],
  ]);
  harness.rebalance(members);
  const waitingCalls = new Map<string, number>();
  let calls = 0;
  const advanceWithCalls = (ms: number): void => {
    for (let left = ms; left > 0; left -= 250) {
      for (const [name, { epoch, assigned }] of members) {
        if (!harness.outcomes.has(waitingCalls.get(name) ?? -1) && waitingCalls.has(name)) continue;
        waitingCalls.set(name, harness.call(heartbeat(name, epoch, { owned: assigned, waitMs: 2_000 })));
        calls += 1;
      }
      harness.advance(250);
    }
  };
  advanceWithCalls(10_000);
  const [writesBefore, callsBefore] = [harness.log.length, calls];
  advanceWithCalls(60_000);
  expect(calls - callsBefore).toBeGreaterThanOrEqual(52);
  expect(harness.log.length - writesBefore).toBeLessThanOrEqual(30);
});
