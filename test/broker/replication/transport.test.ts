/**
 * Tests the replication transport between two brokers: validated senders, message order, and reports of lost
 * connections.
 */
import { expect, test } from 'vitest';
import { brokerEpoch, offset } from '../../../src/base/positions.ts';
import { brokerId, clusterId } from '../../../src/base/ids.ts';
import type { LocalBroker, PushMessage } from '../../../src/partition/messages.ts';
import { SimulatedRandom } from '../../../src/simulation/random.ts';
import { withBitFlipped } from '../../record/batch-fixture.ts';
import { assignedBatches, oneOfEachMessage, pushOf } from '../../wire/internal/replication-values.ts';
import { attach, cluster, keyOf, progress, TransportHarness } from './transport-harness.ts';

const [first, second] = [brokerId(1), brokerId(2)];

test('every message type arrives unchanged, with its sender and its partition', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  const push = pushOf(assignedBatches(100, [2, 3]));
  harness.runOn(1, (transport) => {
    oneOfEachMessage().forEach((message, at) => transport.send(second, keyOf(at), message));
    void transport.push(second, keyOf(9), 'tail', () => Promise.resolve(push));
    void transport.push(second, keyOf(9), 'catch-up', () => Promise.resolve(push));
  });
  await harness.advance(100);
  const { received } = harness.broker(2);
  const sent = oneOfEachMessage().map((message, partition) => ({ from: 1, partition, message }));
  expect(received.filter(({ message }) => message.type !== 'push')).toEqual(sent);
  const pushes = received.filter(({ message }) => message.type === 'push');
  expect(pushes.map(({ from, partition }) => ({ from, partition }))).toEqual([
    { from: 1, partition: 9 },
    { from: 1, partition: 9 },
  ]);
  for (const { message } of pushes) expect(bytesOf(message as PushMessage).equals(bytesOf(push))).toBe(true);
  expect(harness.broker(1).channels).toBe(3);
});

function bytesOf({ batches }: PushMessage): Buffer {
  return Buffer.concat(batches.map(({ ownedBytes }) => ownedBytes));
}

test('messages of one turn to one broker are sent in one frame', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(50);
  const { sentMessages } = harness.broker(1);
  harness.runOn(1, (transport) => {
    for (let partition = 0; partition < 500; partition += 1) transport.send(second, keyOf(partition), progress(1));
  });
  await harness.advance(50);
  expect(harness.broker(2).received).toHaveLength(501);
  expect(harness.broker(1).sentMessages - sentMessages).toBe(1);
});

test('a newer total replaces an unsent older total of the same session only', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  harness.runOn(1, (transport) => {
    transport.send(second, keyOf(0), progress(1, 1));
    transport.send(second, keyOf(1), progress(5, 1));
    transport.send(second, keyOf(0), progress(2, 1));
    transport.send(second, keyOf(0), attach(2));
    transport.send(second, keyOf(0), progress(3, 2));
    transport.send(second, keyOf(0), progress(4, 2));
  });
  await harness.advance(50);
  expect(harness.broker(2).lines).toEqual(['1/0 progress 2', '1/1 progress 5', '1/0 attach 2', '1/0 progress 4']);
});

test('the queue for a blocked broker is limited, and the newest totals are still sent', async () => {
  const harness = new TransportHarness({
    windowBytes: 65_536,
    limits: { controlMessagesMax: 100, ackTimeoutMs: 600_000 },
  });
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(50);
  harness.simulation.mustFindProcess('b2').pause();
  for (let round = 1; round <= 400; round += 1) {
    harness.runOn(1, (transport) => {
      for (let partition = 0; partition < 150; partition += 1)
        transport.send(second, keyOf(partition), progress(round));
    });
    await harness.advance(1);
  }
  harness.simulation.mustFindProcess('b2').resume();
  await harness.advance(1000);
  const last = new Map(harness.broker(2).received.map(({ partition, message }) => [partition, message]));
  for (let partition = 0; partition < 100; partition += 1) expect(last.get(partition)).toEqual(progress(400));
  // One window of messages was in flight, and a hundred messages were queued.
  expect(harness.broker(2).received.length).toBeLessThan(4_000);
});

test('a broker with a wrong cluster, id or registration is rejected with the reason', async () => {
  const self: LocalBroker = { clusterId: cluster, brokerId: first, brokerEpoch: brokerEpoch(10) };
  const strangers: readonly (readonly [LocalBroker, RegExp])[] = [
    [
      { ...self, clusterId: clusterId('e'.repeat(32)) },
      /the request is for cluster e+, but this broker belongs to cluster c+/,
    ],
    [{ ...self, brokerId: brokerId(7) }, /broker 7 is not registered in the metadata of this broker/],
    [{ ...self, brokerEpoch: brokerEpoch(9) }, /has registered again with epoch 10: epoch 9 is fenced/],
    [{ ...self, brokerEpoch: brokerEpoch(11) }, /knows only epoch 10 of broker 1, not epoch 11/],
  ];
  for (const [stranger, why] of strangers) {
    const harness = new TransportHarness({
      self: (user) => (user.id === first ? stranger : { ...self, brokerId: user.id }),
    });
    await harness.advance(10);
    for (let round = 0; round < 20; round += 1) {
      harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
      await harness.advance(100);
    }
    expect(harness.broker(2).received).toEqual([]);
    expect(harness.broker(1).lostConnections.length).toBeGreaterThan(0);
    expect(harness.simulation.world.trace.lastLines().join('\n')).toMatch(why);
  }
});

test('a message for an earlier registration of a broker is not delivered', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  const known = harness.known.get(second);
  if (known === undefined) throw new Error('the second broker is known');
  // Only the first broker has this old metadata.
  harness.known.set(second, { ...known, brokerEpoch: brokerEpoch(8) });
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(100);
  expect(harness.broker(2).received).toEqual([]);
});

test('both sides close the streams of an old registration when they see the next one', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(50);
  expect(harness.broker(2).lines).toEqual(['1/0 attach 1']);
  // Another process has registered with the id of the first broker, and the first broker does not know that yet.
  harness.known.set(first, { brokerEpoch: brokerEpoch(20), peerEndpoint: 'elsewhere:7191' });
  harness.runOn(2, (transport) => transport.closeStale());
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(2)));
  await harness.advance(2000);
  expect(harness.broker(2).lines).toEqual(['1/0 attach 1']);
  expect(harness.broker(2).lostConnections).toEqual([1]);
  expect(harness.broker(1).lostConnections.length).toBeGreaterThan(0);
});

test('after a crash both sides see the lost connection, and it is open again soon', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  harness.runOn(2, (transport) => transport.send(first, keyOf(0), progress(1)));
  await harness.advance(100);
  harness.simulation.mustFindProcess('b1').crash();
  await harness.advance(500);
  expect(harness.broker(2).lostConnections).toContain(1);
  harness.runOn(2, (transport) => transport.send(first, keyOf(0), progress(2)));
  await harness.advance(500);
  harness.register(1, 15);
  harness.simulation.mustFindProcess('b1').start();
  await harness.advance(10);
  for (let round = 0; round < 15; round += 1) {
    harness.runOn(2, (transport) => transport.send(first, keyOf(0), progress(10 + round)));
    await harness.advance(100);
  }
  expect(harness.broker(1).lines.at(-1)).toBe('2/0 progress 24');
});

test('pushes to a stopped broker fail at once, and reconnects keep to the back-off', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  harness.simulation.mustFindProcess('b2').crash();
  const ends: boolean[] = [];
  for (let round = 0; round < 200; round += 1) {
    harness.runOn(1, (transport) => {
      const read = (): Promise<PushMessage> => Promise.resolve(pushOf(assignedBatches(0, [1])));
      void transport.push(second, keyOf(0), 'tail', read).then((end) => ends.push(end));
    });
    await harness.advance(50);
  }
  expect(ends).toHaveLength(200);
  expect(ends.filter((end) => !end).length).toBeGreaterThan(150);
  // Two lanes try to connect for ten seconds. After the first attempts, each lane makes at most one attempt per second.
  expect(harness.broker(1).channels).toBeLessThan(40);
});

test('a follower learns that pushes were lost, but not of each lost push', async () => {
  const harness = new TransportHarness({ limits: { pushesMax: 1 } });
  await harness.advance(10);
  const ends: boolean[] = [];
  // The receiver never reads these messages, so the stream accepts only a few messages.
  for (let round = 0; round < 100; round += 1) {
    harness.runOn(1, (transport) => {
      void transport.push(second, keyOf(0), 'tail', () => new Promise(() => {})).then((end) => ends.push(end));
    });
    await harness.advance(20);
  }
  expect(ends.length).toBeGreaterThan(90);
  expect(ends).not.toContain(true);
  // If the transport reported the loss immediately, the replica would reconnect and fail again.
  expect(harness.broker(2).lostConnections.length).toBeGreaterThan(0);
  expect(harness.broker(2).lostConnections.length).toBeLessThan(4);
  expect(harness.broker(1).lostConnections).toHaveLength(harness.broker(2).lostConnections.length);
});

test('a broker with a silently broken connection is given up, and connected again when it is back', async () => {
  const harness = new TransportHarness();
  const { network } = harness.simulation;
  network.behavior = { ...network.behavior, silenceUnnoticedChance: 1 };
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(100);
  network.cut('b1', 'b2');
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), progress(1)));
  await harness.advance(5000);
  expect(harness.broker(1).lostConnections).toEqual([2]);
  network.heal('b1', 'b2');
  await harness.advance(2000);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), progress(2)));
  await harness.advance(500);
  expect(harness.broker(2).lines.at(-1)).toBe('1/0 progress 2');
  // The first stream was half open until the second stream replaced it.
  expect(new Set(harness.broker(2).lostConnections)).toEqual(new Set([1]));
});

test('messages sent after a connection loss arrive as soon as a new connection is possible', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(1)));
  await harness.advance(2000);
  expect(harness.simulation.network.resetOne(new SimulatedRandom(1))).toBe(true);
  await harness.advance(1);
  expect(harness.broker(1).lostConnections).toContain(2);
  harness.runOn(1, (transport) => transport.send(second, keyOf(0), attach(2)));
  await harness.advance(100);
  expect(harness.broker(2).lines).toEqual(['1/0 attach 1', '1/0 attach 2']);
});

test('a push with a damaged batch is dropped and reported, and later pushes arrive', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  const [batch] = assignedBatches(100, [3]);
  if (batch === undefined) throw new Error('a batch was made');
  const damaged = { ...batch, ownedBytes: withBitFlipped(batch.ownedBytes, 70 * 8) };
  harness.runOn(1, (transport) => {
    void transport.push(second, keyOf(4), 'tail', () => Promise.resolve(pushOf([damaged])));
    void transport.push(second, keyOf(4), 'tail', () => Promise.resolve(pushOf([batch], { session: 8 })));
  });
  await harness.advance(100);
  expect(harness.broker(2).lines).toEqual(['1/4 push 8']);
  expect(harness.broker(2).corruptPushes).toEqual([
    { from: 1, key: keyOf(4), problem: { type: 'checksum-mismatch', at: 0 } },
  ]);
  expect(harness.broker(2).lostConnections).toEqual([]);
});

test('a thousand idle partitions send nothing and have no timer, and an idle connection stays open', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  for (const [from, to] of [
    [1, second],
    [2, first],
  ] as const)
    harness.runOn(from, (transport) => {
      for (let partition = 0; partition < 1000; partition += 1) {
        transport.send(to, keyOf(partition), progress(partition));
        void transport.push(to, keyOf(partition), 'tail', () => Promise.resolve(pushOf([])));
      }
    });
  await harness.advance(40_000);
  const sent = harness.brokers.map(({ sentMessages }) => sentMessages);
  expect(harness.brokers.map(({ received }) => received.length)).toEqual([2000, 2000]);
  await harness.advance(600_000);
  expect(harness.brokers.map(({ sentMessages }) => sentMessages)).toEqual(sent);
  expect(harness.brokers.map(({ timers }) => timers.size)).toEqual([0, 0]);
  expect(harness.brokers.map(({ lostConnections: lost }) => lost)).toEqual([[], []]);
  harness.runOn(1, (transport) => transport.send(second, keyOf(3), progress(5000)));
  await harness.advance(100);
  expect(harness.broker(2).lines.at(-1)).toBe('1/3 progress 5000');
});

test('the transport distinguishes partitions even if it has more partitions than partition numbers', async () => {
  const harness = new TransportHarness({ limits: { controlMessagesMax: 80_000 } });
  await harness.advance(10);
  harness.runOn(1, (transport) => {
    for (let partition = 0; partition < 70_000; partition += 1)
      transport.send(second, keyOf(partition), progress(partition));
  });
  await harness.advance(1000);
  harness.runOn(1, (transport) => {
    for (const partition of [0, 1, 69_999, 40_000]) transport.send(second, keyOf(partition), progress(partition));
  });
  await harness.advance(1000);
  const { received } = harness.broker(2);
  expect(received).toHaveLength(70_004);
  expect(
    received.every(({ partition, message }) => message.type === 'progress' && message.written === offset(partition)),
  ).toBe(true);
});

test('a closed transport ends its waiting pushes and delivers no more messages', async () => {
  const harness = new TransportHarness();
  await harness.advance(10);
  const ends: boolean[] = [];
  harness.runOn(1, (transport) => {
    transport.send(second, keyOf(0), attach(1));
    void transport.push(second, keyOf(0), 'tail', () => new Promise(() => {})).then((end) => ends.push(end));
  });
  harness.runOn(2, (transport) => transport.send(first, keyOf(0), attach(1)));
  await harness.advance(100);
  harness.runOn(1, (transport) => transport.close());
  harness.runOn(2, (transport) => transport.send(first, keyOf(0), attach(2)));
  await harness.advance(1000);
  expect(ends).toEqual([false]);
  expect(harness.broker(1).lines).toEqual(['2/0 attach 1']);
  expect(harness.broker(1).timers.size).toBe(0);
});
