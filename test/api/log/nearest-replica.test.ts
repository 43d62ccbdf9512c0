import { expect, test } from 'vitest';
import { partitionEpoch } from '../../../src/base/positions.ts';
import { brokerId } from '../../../src/base/ids.ts';
import { nearestReplica } from '../../../src/api/log/requests.ts';
import { createTopic, DecisionHarness } from '../../metadata/decide-fixture.ts';
import { brokers } from '../../metadata/image-fixture.ts';

/**
 * Brokers 1 and 2 are in rack a, broker 3 in rack b, and broker 4 has no rack. Broker 1 leads a partition on all
 * of them.
 */
function racked(): { readonly harness: DecisionHarness; readonly near: (asked: number, rack: string) => unknown } {
  const harness = new DecisionHarness();
  for (const [number, rack] of [
    [1, 'a'],
    [2, 'a'],
    [3, 'b'],
    [4, undefined],
  ] as const)
    harness.registerAndUnfence(number, 1, { rack });
  harness.request(createTopic('t', { assignments: [brokers(1, 2, 3, 4)] }));
  const topicId = harness.image.topicIdsByName.get('t');
  if (topicId === undefined) throw new Error('there is such a topic');
  const place = { topicId, partition: 0 };
  return { harness, near: (asked, rack) => nearestReplica(harness.image, place, { asked: brokerId(asked), rack }) };
}

test('a reader is directed to an in-sync replica in its rack, preferably the leader', () => {
  const { near } = racked();
  expect(near(1, 'b')).toEqual({ brokerId: 3, endpoint: 'b3:7091' });
  expect(near(3, 'a')).toEqual({ brokerId: 1, endpoint: 'b1:7091' });
  expect(near(4, 'b')).toEqual({ brokerId: 3, endpoint: 'b3:7091' });
});

test('a reader stays at its replica in its own rack, and when no replica is nearer', () => {
  const { near } = racked();
  expect(near(2, 'a')).toBeUndefined();
  expect(near(1, 'c')).toBeUndefined();
});

test('a reader is never directed to a replica that is fenced or out of sync', () => {
  const { harness, near } = racked();
  const topicId = harness.image.topicIdsByName.get('t');
  if (topicId === undefined) throw new Error('there is such a topic');
  const { leaderEpoch, partitionEpoch: before } = harness.partition('t');
  const epochs = { leaderEpoch, partitionEpoch: partitionEpoch(before + 1) };
  harness.replay([{ type: 'partition-changed', topicId, partition: 0, ...epochs, inSync: brokers(1, 2, 4) }]);
  expect(near(1, 'b')).toBeUndefined();
  const fenced = racked();
  fenced.harness.fence(3);
  expect(fenced.near(1, 'b')).toBeUndefined();
});
