import { expect, test } from 'vitest';
import { logIndex } from '../../src/base/positions.ts';
import { SimulatedQuorum } from './simulated-quorum.ts';

test('a request that waits for a revision gets a matching image, or the revision of this node', async () => {
  const quorum = new SimulatedQuorum({ voters: 1 });
  quorum.start();
  await quorum.waitForLeader();
  const node = quorum.node(1);
  await quorum.count(node, 'a');
  const at = node.machine?.image.revision ?? 0;
  const outcomes: string[] = [];
  const wait = (revision: number, waitMs: number): void => {
    node.process.run(() => {
      void node.metadata?.waitUntilRevision(logIndex(revision), waitMs).then((outcome) => {
        outcomes.push(outcome.ok ? `${revision} at ${outcome.value.revision}` : `${revision} ${outcome.problem.type}`);
      });
    });
  };
  wait(at, 0);
  wait(at + 1, 60_000);
  wait(at + 2, 50);
  wait(at + 3, 0);
  await quorum.advance(100);
  expect(outcomes).toEqual([`${at} at ${at}`, `${at + 3} behind`, `${at + 2} behind`]);
  wait(at + 2, 60_000);
  await quorum.count(node, 'b');
  await quorum.waitUntil(() => outcomes.length === 4);
  expect(outcomes.at(-1)).toBe(`${at + 1} at ${at + 1}`);
  wait(at + 9, 60_000);
  node.process.run(() => {
    node.metadata?.close();
  });
  await quorum.waitUntil(() => outcomes.length === 6);
  expect(outcomes.slice(-2)).toEqual([`${at + 2} stopping`, `${at + 9} stopping`]);
});
