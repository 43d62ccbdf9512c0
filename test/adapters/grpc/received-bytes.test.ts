import { expect, test } from 'vitest';
import { chunkOverheadBytes, ReceivedBytes } from '../../../src/adapters/grpc/flow-control.ts';
import { PeerMemoryBudget } from '../../../src/base/peer-budget.ts';
import { InvariantError } from '../../../src/base/assert.ts';

test('a memory budget counts each connection and all together, and subtracts released bytes', () => {
  const budget = new PeerMemoryBudget({ connectionBytesMax: 160, listenerBytesMax: 400 });
  expect(budget.reserve('a', 160)).toBe(true);
  expect(budget.reserve('a', 1)).toBe(false);
  expect(budget.reserve('b', 130)).toBe(true);
  expect(budget.reserve('c', 110)).toBe(false);
  budget.release('a', 161);
  expect(budget.reserve('c', 10)).toBe(true);
  budget.release('b', 130);
  budget.release('c', 120);
  expect(budget.bytes).toBe(0);
  expect(() => {
    budget.release('a', 1);
  }).toThrow(InvariantError);
});

test('connections with large messages leave memory to those with small ones', () => {
  const budget = new PeerMemoryBudget({ connectionBytesMax: 64, listenerBytesMax: 512 });
  for (let greedy = 0; greedy < 8; greedy += 1)
    for (let count = 0; count < 64; count += 1)
      if (!budget.reserve(`greedy ${greedy}`, 1)) budget.release(`greedy ${greedy}`, 1);
  for (let small = 0; small < 25; small += 1) expect(budget.reserve(`small ${small}`, 4)).toBe(true);
  expect(budget.reserve('large', 5)).toBe(false);
  expect(budget.refused.byListener).toBe(0);
});

test('received bytes count until their message is delivered', () => {
  const budget = new PeerMemoryBudget({ connectionBytesMax: 10_000, listenerBytesMax: 10_000 });
  const arrivals = new ReceivedBytes(budget, 'a');
  arrivals.onReceived(4000, 0);
  arrivals.onDelivered(2500, 0);
  expect(budget.bytes).toBe(1500);
  arrivals.onDelivered(1500, 0);
  expect(budget.bytes).toBe(0);
  arrivals.onReceived(7, 0);
  expect(budget.bytes).toBe(7 + chunkOverheadBytes);
  arrivals.close();
  expect(budget.bytes).toBe(0);
});

test('a message is incomplete from its first bytes on, but not while the handler does not read', () => {
  const arrivals = new ReceivedBytes(new PeerMemoryBudget({ connectionBytesMax: 100, listenerBytesMax: 100 }), 'a');
  expect(arrivals.incompleteForMs(1000)).toBe(0);
  arrivals.onReceived(10, 1000);
  arrivals.onReceived(10, 1500);
  expect(arrivals.incompleteForMs(1600)).toBe(600);
  arrivals.pause(1700);
  expect(arrivals.incompleteForMs(1800)).toBe(100);
  arrivals.onDelivered(10, 1900);
  expect(arrivals.incompleteForMs(2000)).toBe(100);
  arrivals.onDelivered(10, 2000);
  expect(arrivals.incompleteForMs(3000)).toBe(0);
});
