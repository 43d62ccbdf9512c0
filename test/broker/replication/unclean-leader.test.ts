import { expect, test } from 'vitest';
import { brokerId } from '../../../src/base/ids.ts';
import { ReplicaHarness } from './replica-harness.ts';

test.each([
  { segmentBytesMax: 4_000, why: 'its log begins there' },
  { segmentBytesMax: 1_000_000, why: 'consumers must not read the remaining records' },
])(
  'P12: a replica whose log starts after the log end of an unclean leader restarts its log there: $why',
  async (settings) => {
    const { segmentBytesMax } = settings;
    const harness = await new ReplicaHarness({ replicas: 2, inSyncMin: 1, settings: { segmentBytesMax } }).start();
    await harness.produce(1, 'old');
    await harness.advance(100);
    await harness.stop(2);
    harness.controller.fence(brokerId(2));
    harness.publishMetadata();
    for (let at = 0; at < 30; at += 1) await harness.produce(1, `${at}`.padEnd(500, 'x'));
    const request = { before: undefined, leaderEpoch: undefined, deadlineMs: 1e9 };
    await harness.storage.waitFor(harness.handle(1).deleteRecords(request));
    await harness.advance(100);
    expect([harness.replica(1).log.localLogStartOffset > 5, harness.replica(1).view.logStartOffset]).toEqual([
      segmentBytesMax === 4_000,
      31,
    ]);
    await harness.stop(1);
    harness.controller.fence(brokerId(1));
    await harness.restart(2);
    harness.controller.electUnclean(brokerId(2));
    harness.publishMetadata();
    await harness.advance(6000);
    expect(await harness.produce(2, 'new')).toMatchObject({ type: 'done', baseOffset: 1 });
    await harness.restart(1);
    await harness.advance(3000);
    expect(harness.bugs).toEqual([]);
    expect(harness.controller.inSync).toEqual([1, 2]);
    // The rule also applies after a restart.
    await harness.stop(1);
    await harness.restart(1);
    await harness.advance(1000);
    for (const id of [1, 2]) {
      const { log, view } = harness.replica(id);
      expect([log.logEndOffset, log.logStartOffset, view.logStartOffset, view.mayHaveLostRecords]).toEqual([
        2,
        1,
        1,
        false,
      ]);
      expect(await harness.fetch(id, 1)).toMatchObject({ type: 'read', next: 2 });
    }
  },
);
