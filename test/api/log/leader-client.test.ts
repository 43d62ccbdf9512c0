import { expect, test, vi } from 'vitest';
import { LeaderClient, produceMethod } from '../../../src/api/log/leader-client.ts';
import { ok, refused } from '../../../src/base/result.ts';
import { topicOf } from '../../metadata/image-fixture.ts';

test('the outcome of a forwarded write stays unknown if the node stops before the retry', async () => {
  const topicId = topicOf(1);
  const image = { topics: new Map([[topicId, { partitions: [{ leader: 2 }] }]]), brokers: new Map([[2, {}]]) };
  const find = vi.fn().mockReturnValueOnce(ok({ image }));
  find.mockReturnValue(refused({ error: 'node-stopping', message: 'the node is stopping' }));
  const clock = { monotonicMs: () => 0, callAfterMs: (_ms: number, action: () => void) => queueMicrotask(action) };
  const leaders = new LeaderClient({ clock, metadata: { find }, nodes: { isClosed: false } } as never);
  vi.spyOn(leaders, 'callBroker').mockResolvedValue(refused({ error: 'outcome-unknown', message: 'no reply' }));
  const reply = await leaders.call(produceMethod, {
    context: { cancelled: new AbortController().signal } as never,
    partition: { topicId, partition: 0 },
    makeRequest: vi.fn(),
    deadlineMs: 1000,
  });
  expect(reply).toMatchObject({
    problem: { error: 'outcome-unknown', message: expect.stringContaining('the node is stopping') as string },
  });
});
