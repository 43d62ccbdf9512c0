import { expect, test } from 'vitest';
import { ok } from '../../../src/base/result.ts';
import type { LeaderClient } from '../../../src/api/log/leader-client.ts';
import { PublishQueues } from '../../../src/api/record/publish.ts';
import { topicOf } from '../../metadata/image-fixture.ts';

test('an acknowledgement without an offset, from another broker, is an unknown outcome', async () => {
  const leaders: Pick<LeaderClient, 'call' | 'callForPartition'> = {
    call: () => Promise.resolve(ok({ producerId: 1, producerEpoch: 0 }) as never),
    callForPartition: () => Promise.resolve(ok({ baseOffset: undefined }) as never),
  };
  const published = await new PublishQueues(leaders).publish({
    context: { cancelled: new AbortController().signal } as never,
    place: { topicId: topicOf(1), partition: 0 },
    recordCount: 1,
    encodeOwned: () => new Uint8Array(1),
    deadlineMs: 1000,
  });
  expect(published).toMatchObject({ ok: false, problem: { error: 'outcome-unknown' } });
});

test('a batch is not written if its call ends while the batch waits in the queue', async () => {
  const connection = new AbortController();
  let writes = 0;
  const queues = new PublishQueues({
    call: () => Promise.resolve(ok({ producerId: 1, producerEpoch: 0 }) as never),
    callForPartition() {
      writes += 1;
      connection.abort();
      return Promise.resolve(ok({ baseOffset: 0 }) as never);
    },
  });
  const batch = {
    context: { cancelled: connection.signal } as never,
    place: { topicId: topicOf(1), partition: 0 },
    recordCount: 1,
    encodeOwned: () => new Uint8Array(1),
    deadlineMs: 1000,
  };
  const outcomes = await Promise.all([queues.publish(batch), queues.publish(batch)]);
  expect([outcomes.map((outcome) => outcome.ok), writes]).toEqual([[true, false], 1]);
});
