import { expect, test } from 'vitest';
import type { LogCall } from '../../../src/api/log/requests.ts';
import { fetch } from '../../../src/api/log/service.ts';
import { ReadLimiter } from '../../../src/api/server/read-limiter.ts';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import type { FetchArguments, FetchOutcome, PartitionHandle } from '../../../src/broker/partition-handles.ts';
import {
  created,
  imageAfter,
  partitionCreated,
  partitionOn,
  registered,
  topicOf,
} from '../../metadata/image-fixture.ts';
import { ManualClock } from '../memory-call.ts';

test('a fetch does not wait for new records while it searches for aborted transactions', async () => {
  const fetches: FetchArguments[] = [];
  const positions = { highWatermark: offset(9), lastStableOffset: offset(9), logStartOffset: offset(0) };
  const nothing = {
    type: 'read',
    ownedBytes: new Uint8Array(0),
    next: offset(2),
    leaderEpoch: leaderEpoch(1),
  } as const;
  const handle: Partial<PartitionHandle> = {
    fetch: (request) => {
      fetches.push(request);
      if (request.searchLimit !== undefined) request.searchLimit.remainingBytes = 0;
      const outcome: FetchOutcome = { ...nothing, ...positions, aborted: [] };
      return { outcome: Promise.resolve(outcome), cancel() {} };
    },
  };
  const image = imageAfter([[registered(1), created(1, 'orders'), partitionCreated(1, partitionOn(1))]]);
  const call = {
    clock: new ManualClock(),
    host: { image, partitionHandles: { find: () => handle } },
    context: { cancelled: new AbortController().signal, peer: 'consumer' },
    readLimiter: new ReadLimiter(),
    quotas: { findProblem() {}, charge() {} },
  } as object as LogCall;
  const partition = { topicId: topicOf(1), partition: 0, from: offset(2), leaderEpoch: undefined, bytesMax: 1_000 };
  const limits = { maxWaitMs: 500, bytesMin: 1, bytesMax: 1_000, mayFollow: false } as const;
  const results = await fetch(call, { ...limits, isolation: 'read-committed', partitions: [partition] });
  expect(results).toMatchObject([{ problem: undefined, next: 2, lastStableOffset: 9 }]);
  expect(fetches).toHaveLength(1);
});
