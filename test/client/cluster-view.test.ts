import { describe, expect, test } from 'vitest';
import { brokerId, topicId } from '../../src/base/ids.ts';
import { leaderEpoch, logIndex } from '../../src/base/positions.ts';
import { ClusterView, type KnownTopic } from '../../src/client/cluster-view.ts';
import type { MetadataChange } from '../../src/wire/api/metadata.ts';

const id = topicId('a'.repeat(32));
const brokers = [1, 2].map((number) => ({
  brokerId: brokerId(number),
  endpoint: `b${number}:7091`,
  rack: undefined,
}));

function topicLedBy(leader: number, epoch: number, partitionCount = 1, named = id): KnownTopic {
  const place = {
    leader: brokerId(leader),
    leaderEpoch: leaderEpoch(epoch),
    inSync: [],
    replicaIds: [],
  };
  return {
    isKnown: true,
    name: 'orders',
    topicId: named,
    partitions: Array.from({ length: partitionCount }, () => place),
  };
}

function change(revision: number, parts: Partial<MetadataChange>): MetadataChange {
  const nothing = { brokers: [], removedBrokerIds: [], topics: [], removedTopicIds: [] };
  return { ...nothing, isRestart: false, isComplete: true, revision: logIndex(revision), ...parts };
}

function viewWith(...topics: KnownTopic[]): ClusterView {
  const view = new ClusterView();
  view.onChange(change(10, { isRestart: true, brokers, topics }));
  return view;
}

describe('the metadata of the client', () => {
  test('uses the leader with the greater epoch', () => {
    const view = viewWith(topicLedBy(1, 5));
    const hint = { brokerId: brokerId(2), endpoint: 'b2:7091' };
    expect(view.onHint({ topicId: id, partition: 0 }, { ...hint, leaderEpoch: leaderEpoch(5) })).toBe(false);
    expect(view.onHint({ topicId: id, partition: 0 }, { ...hint, leaderEpoch: leaderEpoch(7) })).toBe(true);
    view.onChange(change(11, { topics: [topicLedBy(1, 6)] }));
    expect(view.findLeader({ topicId: id, partition: 0 })?.endpoint).toBe('b2:7091');
    view.onChange(change(12, { topics: [topicLedBy(1, 8)] }));
    expect(view.findLeader({ topicId: id, partition: 0 })?.endpoint).toBe('b1:7091');
  });

  test('is replaced by new complete metadata, except for newer leaders from error hints', () => {
    const other = topicId('b'.repeat(32));
    const view = viewWith(topicLedBy(1, 5), { ...topicLedBy(1, 1, 1, other), name: 'old' });
    const place = { topicId: id, partition: 0 };
    view.onHint(place, { brokerId: brokerId(2), endpoint: 'b2:7091', leaderEpoch: leaderEpoch(7) });
    view.onChange(change(20, { isRestart: true, isComplete: false, brokers, topics: [topicLedBy(1, 6)] }));
    expect(view.findTopic('old')).toBeDefined();
    expect(view.revision).toBe(10);
    view.onChange(change(20, {}));
    expect(view.findTopic('old')).toBeUndefined();
    expect(view.findLeader(place)?.endpoint).toBe('b2:7091');
    expect(view.revision).toBe(20);
  });

  test('drops an incomplete update when its watch ends', () => {
    const view = viewWith(topicLedBy(1, 5));
    view.onChange(change(20, { isRestart: true, isComplete: false }));
    view.onWatchLost();
    view.onChange(change(11, {}));
    expect(view.findTopic('orders')).toBeDefined();
  });

  test('maps a name to the next topic with that name, in any order of deletions', () => {
    const next = topicId('b'.repeat(32));
    const view = viewWith(topicLedBy(1, 5));
    view.onReply({ brokers, topics: [topicLedBy(2, 1, 3, next)], revision: logIndex(12) });
    expect(view.findTopicById(id)).toBeUndefined();
    view.onChange(change(11, { removedTopicIds: [id] }));
    expect(view.findTopic('orders')?.topicId).toBe(next);
    expect(view.findTopicById(id)).toBeUndefined();
  });

  test('does not restore a deleted topic from a delayed reply', () => {
    const next = topicId('b'.repeat(32));
    const view = viewWith(topicLedBy(1, 5));
    view.onChange(change(12, { removedTopicIds: [id], topics: [topicLedBy(2, 1, 3, next)] }));
    view.onReply({ brokers, topics: [topicLedBy(1, 5)], revision: logIndex(11) });
    expect(view.findTopic('orders')?.topicId).toBe(next);
    expect(view.findTopicById(id)).toBeUndefined();
  });

  test('keeps a topic from a reply when the watch restarts at a node that is behind', () => {
    const view = viewWith();
    view.onReply({ brokers, topics: [topicLedBy(1, 5)], revision: logIndex(20) });
    view.onChange(change(15, { isRestart: true, brokers }));
    expect(view.findTopic('orders')?.topicId).toBe(id);
    view.onChange(change(21, { isRestart: true, brokers }));
    expect(view.findTopic('orders')).toBeUndefined();
  });

  test('keeps added partitions when a node sends older metadata', () => {
    const view = viewWith(topicLedBy(1, 5, 2));
    view.onReply({ brokers, topics: [topicLedBy(1, 5, 4)], revision: logIndex(12) });
    view.onChange(change(11, { topics: [topicLedBy(1, 5, 2)] }));
    expect(view.findTopic('orders')?.partitions).toHaveLength(4);
  });
});
