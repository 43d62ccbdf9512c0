/**
 * Tests crashes and durability. The invariants of test-cluster.ts know the contents of every disk. Each of these tests
 * fails with an InvariantError if a message reveals something that is not durable (R6, R7).
 */
import { expect, test } from 'vitest';
import { termsOf } from './log-fixture.ts';
import { TestCluster } from './test-cluster.ts';

test('an acknowledged command survives a power failure of all voters', () => {
  const cluster = new TestCluster({ voters: 3 });
  const leader = cluster.elect(1);
  const [id] = cluster.propose(leader, 'x');
  cluster.deliverAll();
  expect(leader.answers).toMatchObject([{ type: 'proposal-committed', proposalId: id }]);
  for (const voter of cluster.voters) voter.crash();
  cluster.drop();
  for (const voter of cluster.voters) voter.start();
  cluster.elect(3);
  expect(cluster.voters.map(({ state }) => state)).toEqual([['x'], ['x'], ['x']]);
});

test.each([
  { isWriteDone: true, last: 2 },
  { isWriteDone: false, last: 1 },
])('after a crash a write is complete or absent, done: $isWriteDone', ({ isWriteDone, last }) => {
  const cluster = new TestCluster({ voters: 3 });
  const leader = cluster.elect(1);
  const follower = cluster.voter(2);
  follower.isDiskFast = false;
  cluster.propose(leader, 'x');
  cluster.deliverAll();
  expect(follower.view.log.last.index).toBe(2);
  follower.crash(isWriteDone);
  follower.start();
  expect(follower.view.log.last.index).toBe(last);
});

test('a leader commits with the disks of a majority before its own write has finished', () => {
  const cluster = new TestCluster({ voters: 3 });
  const leader = cluster.elect(1);
  leader.isDiskFast = false;
  cluster.propose(leader, 'x');
  cluster.deliverAll();
  expect([leader.view.commitIndex, leader.view.persistence.durableIndex]).toEqual([2, 1]);
  // The leader applies the entry when the disk of the leader has stored it.
  expect([leader.state, cluster.voter(2).state]).toEqual([[], ['x']]);
  leader.completeAllWork();
  expect(leader.state).toEqual(['x']);
});

test('entries that replace other entries during a write are not durable when this write ends', () => {
  // R7: the ABA problem of asynchronous writes. The new entries have the same indexes as other entries before.
  const cluster = new TestCluster({ voters: 5 });
  const old = cluster.elect(1);
  const logEndHistory = cluster.voter(3);
  logEndHistory.isDiskFast = false;
  for (const id of [2, 4, 5]) cluster.disconnectLink(1, id);
  cluster.propose(old, 'a', 'b');
  cluster.deliverAll();
  expect(logEndHistory.work).toMatchObject([{ type: 'persist', entries: [{ index: 2 }, { index: 3 }] }]);

  // The next leader does not have the last two entries, and replaces them with its own entries.
  cluster.isolate(1);
  cluster.elect(2);
  expect(termsOf(logEndHistory)).toEqual([1, 2]);

  // The disk completes the first write only after the replacement.
  // The entries of the first write are no longer in the log.
  logEndHistory.completeWork();
  expect(logEndHistory.view.persistence.durableIndex).toBe(1);
  expect(logEndHistory.work).toMatchObject([{ type: 'persist', truncateFrom: 2, entries: [{ term: 2 }] }]);
  logEndHistory.completeAllWork();
  expect(logEndHistory.disk.entries.map(({ term }) => term)).toEqual([1, 2]);
});

test('a voter sends no term that is not durable yet', () => {
  // R6
  const cluster = new TestCluster({ voters: 3 });
  const leader = cluster.elect(1);
  const follower = cluster.voter(3);
  follower.isDiskFast = false;
  leader.step({ type: 'transfer', target: cluster.voter(2).voterId });
  cluster.deliverAll();
  expect(cluster.leader().voterId).toBe(2);
  cluster.heartbeat();
  expect(follower.view.term).toBe(2);
  expect(cluster.drop(({ from }) => from === 3)).toEqual([]);
  follower.crash();
  follower.start();
  expect(follower.view.term).toBe(1);
});

test('a candidate requests votes only after its own vote is durable', () => {
  const cluster = new TestCluster({ voters: 3 });
  const candidate = cluster.voter(1);
  candidate.isDiskFast = false;
  cluster.timeOut(1);
  cluster.deliverAll();
  expect([candidate.view.role.name, candidate.view.term]).toEqual(['candidate', 1]);
  expect(cluster.messages).toEqual([]);
  candidate.completeWork();
  expect(cluster.messages.map(({ message }) => message.type)).toEqual(['vote-request', 'vote-request']);
});

test('a vote is not sent after a later term has replaced it', () => {
  const cluster = new TestCluster({ voters: 5 });
  const voter = cluster.voter(5);
  voter.isDiskFast = false;
  cluster.timeOut(1);
  cluster.deliverAll(({ to, message }) => to !== 1 || message.type === 'pre-vote-reply');
  expect(voter.view.votedFor).toBe(1);
  cluster.voter(1).crash();
  cluster.drop();
  cluster.timeOut(2);
  cluster.deliverAll();
  cluster.timeOut(2);
  cluster.deliverAll();
  expect(voter.view.term).toBe(2);
  voter.completeWork();
  const sent = cluster.messages.filter(({ from, message }) => from === 5 && message.term < 2);
  expect(sent).toEqual([]);
});

test('a group of commands waits for one write, not for one write each', () => {
  const cluster = new TestCluster({ voters: 3 });
  const leader = cluster.elect(1);
  leader.isDiskFast = false;
  cluster.propose(leader, 'a');
  for (const command of ['b', 'c', 'd', 'e']) cluster.propose(leader, command);
  expect(leader.work).toMatchObject([{ type: 'persist', entries: [{ index: 2 }] }]);
  leader.completeWork();
  expect(leader.work).toMatchObject([
    { type: 'persist', entries: [{ index: 3 }, { index: 4 }, { index: 5 }, { index: 6 }] },
  ]);
});
