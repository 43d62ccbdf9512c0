/**
 * Tests that the push queue reads batches only when it can send them, keeps their order, and serves the partitions in
 * turn.
 */
import { expect, test } from 'vitest';
import { brokerId } from '../../../src/base/ids.ts';
import type { PushMessage } from '../../../src/partition/messages.ts';
import { assignedBatches, pushOf } from '../../wire/internal/replication-values.ts';
import { attach, keyOf, TransportHarness } from './transport-harness.ts';

const second = brokerId(2);

test('a push reads no batch before there is room to send it', async () => {
  const harness = new TransportHarness({ limits: { ackTimeoutMs: 600_000 } });
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(50);
  harness.simulation.mustFindProcess('b2').pause();
  let reads = 0;
  const ends: boolean[] = [];
  const large = pushOf(assignedBatches(0, [60_000]));
  expect(bytesOf(large).length).toBeGreaterThan(900_000);
  harness.runOn(1, (transport) => {
    for (let partition = 0; partition < 50; partition += 1)
      void transport
        .push(second, keyOf(partition), 'tail', () => {
          reads += 1;
          return Promise.resolve(large);
        })
        .then((end) => ends.push(end));
  });
  await harness.advance(5000);
  expect(reads).toBeLessThanOrEqual(4);
  harness.simulation.mustFindProcess('b2').resume();
  await harness.advance(5000);
  expect([reads, ends.length]).toEqual([50, 50]);
  expect(harness.broker(2).received.filter(({ message }) => message.type === 'push')).toHaveLength(50);
});

test('pushes in one queue are sent in request order, whichever read finishes first', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  let endRead: (message: PushMessage) => void = () => {};
  const slow = new Promise<PushMessage>((resolve) => {
    endRead = resolve;
  });
  harness.runOn(1, (transport) => {
    void transport.push(second, keyOf(0), 'tail', () => slow);
    void transport.push(second, keyOf(0), 'tail', () => Promise.resolve(pushOf([], { session: 2 })));
  });
  await harness.advance(50);
  harness.runOn(1, () => endRead(pushOf([], { session: 1 })));
  await harness.advance(50);
  expect(harness.broker(2).lines).toEqual(['1/0 push 1', '1/0 push 2']);
});

test('partitions in one push queue take turns, even if one partition has many pushes', async () => {
  const harness = new TransportHarness({ catchUpBytesPerSecond: 1_000_000 });
  await harness.advance(10);
  const batches = assignedBatches(0, [1000]);
  harness.runOn(1, (transport) => {
    const pushOn = (partition: number, left: number): void => {
      if (left === 0) return;
      void transport
        .push(second, keyOf(partition), 'catch-up', () => Promise.resolve(pushOf(batches)))
        .then(() => pushOn(partition, left - 1));
    };
    pushOn(0, 40);
    pushOn(1, 40);
    pushOn(2, 40);
  });
  await harness.advance(20_000);
  const order = harness.broker(2).received.map(({ partition }) => partition);
  expect(order).toHaveLength(120);
  for (let at = 0; at + 3 <= 90; at += 3) expect(new Set(order.slice(at, at + 3)).size).toBe(3);
});

test('catch-up keeps to its rate limit, and new batches and acknowledgements do not wait for it', async () => {
  const rate = 500_000;
  const harness = new TransportHarness({ catchUpBytesPerSecond: rate });
  await harness.advance(10);
  const large = pushOf(assignedBatches(0, [6000]));
  const largeBytes = bytesOf(large).length;
  const count = 40;
  harness.runOn(1, (transport) => {
    for (let partition = 0; partition < count; partition += 1)
      void transport.push(second, keyOf(partition), 'catch-up', () => Promise.resolve(large));
  });
  await harness.advance(100);
  harness.runOn(1, (transport) => {
    void transport.push(second, keyOf(99), 'tail', () => Promise.resolve(pushOf(assignedBatches(0, [1]))));
    transport.send(second, keyOf(99), attach(1));
  });
  await harness.advance(100);
  expect(harness.broker(2).lines.filter((line) => line.startsWith('1/99'))).toHaveLength(2);
  const startMs = harness.simulation.world.nowMs;
  const before = harness.broker(2).received.length;
  await harness.advance(4000);
  const rateSeen =
    ((harness.broker(2).received.length - before) * largeBytes) / ((harness.simulation.world.nowMs - startMs) / 1000);
  expect(rateSeen).toBeGreaterThan(rate * 0.7);
  expect(rateSeen).toBeLessThan(rate * 1.3);
  await harness.advance((count * largeBytes * 1000) / rate);
  expect(harness.broker(2).received).toHaveLength(count + 2);
});

test('a broker that accepts no data delays no other broker', async () => {
  const harness = new TransportHarness({ brokers: 3, limits: { ackTimeoutMs: 600_000 } });
  await harness.advance(10);
  const third = brokerId(3);
  const large = pushOf(assignedBatches(0, [30_000]));
  harness.simulation.mustFindProcess('b3').pause();
  harness.runOn(1, (transport) => {
    for (let partition = 0; partition < 100; partition += 1) {
      void transport.push(third, keyOf(partition), 'tail', () => Promise.resolve(large));
      transport.send(third, keyOf(partition), attach(1));
      void transport.push(second, keyOf(partition), 'tail', () => Promise.resolve(pushOf(assignedBatches(0, [1]))));
    }
  });
  await harness.advance(200);
  expect(harness.broker(2).received).toHaveLength(100);
  expect(harness.broker(3).received).toHaveLength(0);
});

function bytesOf({ batches }: PushMessage): Buffer {
  return Buffer.concat(batches.map(({ ownedBytes }) => ownedBytes));
}
