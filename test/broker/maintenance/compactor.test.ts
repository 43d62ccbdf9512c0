import { expect, test } from 'vitest';
import { offset } from '../../../src/base/positions.ts';
import { compactionPlanFor } from '../../../src/broker/maintenance/compactor.ts';
import {
  created,
  imageAfter,
  partitionCreated,
  partitionOn,
  registered,
  topicOf,
} from '../../metadata/image-fixture.ts';

test('T10: compaction stops before the segment with the first open transaction', () => {
  const resource = { scope: 'topic', topicId: topicOf(1) } as const;
  const compacted = { type: 'config-set', resource, name: 'cleanup.policy', value: 'compact' } as const;
  const image = imageAfter([[registered(1), created(1, 'accounts'), partitionCreated(1, partitionOn(1)), compacted]]);
  const segment = (base: number) => ({
    base: offset(base),
    next: offset(base + 10),
    sizeBytes: 1_000,
    maxTimestampMs: 1,
  });
  const planUpTo = (lastStableOffset: number): number | undefined => {
    const summary = {
      sealed: [segment(0), segment(10), segment(20)],
      active: { ...segment(30), firstTimestampMs: 1 },
      localLogStartOffset: offset(0),
      passes: [],
      generation: 0,
    };
    const replica = {
      key: { topicId: topicOf(1), partition: 0 },
      view: { metadata: { inSync: [1], replicas: [1] }, lastStableOffset: offset(lastStableOffset) },
      log: { failure: undefined, damaged: [], compaction: { summary } },
    };
    return compactionPlanFor(replica, image, 2)?.upTo;
  };
  expect([35, 30, 25, 5].map(planUpTo)).toEqual([30, 30, 20, 0]);
});
