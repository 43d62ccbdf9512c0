import { expect, test } from 'vitest';
import { leaderEpoch } from '../../../src/base/positions.ts';
import { CoordinatorShard, type CoordinatorEvents } from '../../../src/broker/coordinator/shard.ts';
import { ManualClock } from '../../api/memory-call.ts';

const event = (): object => ({});
const events: CoordinatorEvents<object, object> = {
  call: event,
  callerGone: event,
  tick: event,
  written: event,
  writeRefused: event,
  lostLeadership: event,
};

test('G7: a shard returns no offsets until its log is loaded', async () => {
  const shard = new CoordinatorShard<object, object, object, object>({
    leaderEpoch: leaderEpoch(1),
    clock: new ManualClock(),
    tickMs: 250,
    events,
    load: () => new Promise(() => {}),
    perform: () => undefined,
    onFatal: (fault) => expect.unreachable(String(fault)),
  });
  expect(await shard.request({ type: 'fetch-offsets' })).toEqual({ type: 'loading' });
  shard.stop();
  expect(await shard.request({ type: 'fetch-offsets' })).toEqual({ type: 'not-coordinator' });
});
