/**
 * Tests of the core that decides how a consumer reads one partition.
 */
import { expect, test } from 'vitest';
import { brokerId, nodeId } from '../../../src/base/ids.ts';
import { leaderEpoch, offset } from '../../../src/base/positions.ts';
import type { PartitionLeader } from '../../../src/client/cluster-view.ts';
import { OdradekError, type OdradekErrorCode } from '../../../src/client/errors.ts';
import {
  PartitionFetchState,
  type FetchRules,
  type FetchStateEffect,
  type FetchStateEvent,
  type LeaderQueryResult,
} from '../../../src/client/consumer/fetch-state.ts';
import type { ReadFrom } from '../../../src/client/topic-partition.ts';

const start: ReadFrom = { type: 'offset', offset: offset(10) };
const leaderOf = (epoch: number): PartitionLeader => ({
  brokerId: brokerId(nodeId(epoch + 1)),
  endpoint: `b${epoch}:7091`,
  leaderEpoch: leaderEpoch(epoch),
});

class Reader {
  nowMs = 1_000;
  readonly state: PartitionFetchState;
  #latest = 0;

  constructor(from: ReadFrom = start, rules: Partial<FetchRules> = {}) {
    this.state = new PartitionFetchState(from, {
      bufferBytesMax: 1_000,
      outageMsMax: 60_000,
      skipsMissing: false,
      ...rules,
    });
  }

  /** Returns a short description of each effect. */
  step(event: FetchStateEvent): readonly string[] {
    const effects = this.state.step(event, this.nowMs);
    for (const effect of effects) {
      if (effect.type === 'subscribe') this.#latest = effect.subscription;
      if (effect.type === 'query') this.#latest = effect.number;
    }
    return effects.map(describeEffect);
  }

  onLeader(epoch: number): readonly string[] {
    return this.step({ type: 'leader', leader: leaderOf(epoch) });
  }

  /** Receives records on the active subscription. */
  received(next: number, bytes = 100, epoch = 0, nearEndpoint?: string): readonly string[] {
    const received = { bytes, next: offset(next), epoch: leaderEpoch(epoch), nearEndpoint };
    return this.step({ type: 'received', subscription: this.#latest, received });
  }

  ended(code: OdradekErrorCode): readonly string[] {
    return this.step({ type: 'ended', subscription: this.#latest, error: new OdradekError({ code, message: code }) });
  }

  answered(result: LeaderQueryResult, unread = 10): readonly string[] {
    return this.step({ type: 'query-answered', query: this.#latest, result, unread: offset(unread) });
  }

  passed(ms: number): readonly string[] {
    this.nowMs += ms;
    return this.step({ type: 'tick' });
  }
}

function describeEffect(effect: FetchStateEffect): string {
  switch (effect.type) {
    case 'subscribe':
      return `subscribe from ${effect.from} at ${effect.endpoint}`;
    case 'query':
      return `query ${effect.query.type}`;
    case 'restart':
      return `restart at ${effect.at ?? '?'}`;
    case 'missed':
      return `missed ${effect.missing.reason} ${effect.missing.from}-${effect.missing.to}`;
    case 'fail':
      return `fail ${effect.failure.type}`;
    default:
      return effect.type;
  }
}

test('R1: each fetch subscription continues at the position of the previous one, at any leader', () => {
  const reader = new Reader();
  expect(reader.onLeader(0)).toEqual(['subscribe from 10 at b0:7091']);
  expect(reader.received(20)).toEqual([]);
  expect(reader.received(35)).toEqual([]);
  expect(reader.onLeader(1)).toEqual(['unsubscribe', 'query epoch-end']);
  expect(reader.answered({ type: 'epoch-end', end: offset(35) })).toEqual(['subscribe from 35 at b1:7091']);
  expect(reader.ended('leader-not-available')).toEqual(['subscribe from 35 at b1:7091']);
});

test('R1: a nearby replica continues at the position of the leader, and the leader at the position of the replica', () => {
  const reader = new Reader();
  reader.onLeader(0);
  expect(reader.received(20, 1, 0, 'near:7091')).toEqual(['unsubscribe', 'subscribe from 20 at near:7091']);
  expect(reader.received(30)).toEqual([]);
  // The log of the replica may be shorter than the part that the consumer has read from the leader.
  // The shorter log does not mean that records are lost.
  expect(reader.ended('offset-out-of-range')).toEqual(['subscribe from 30 at b0:7091']);
  expect(reader.received(40, 1, 0, 'near:7091')).toEqual([]);
  reader.passed(30_000);
  expect(reader.received(50, 1, 0, 'near:7091')).toEqual(['unsubscribe', 'subscribe from 50 at near:7091']);
  expect(reader.onLeader(1)).toEqual(['unsubscribe', 'query epoch-end']);
  expect(reader.answered({ type: 'epoch-end', end: offset(50) })).toEqual(['subscribe from 50 at b1:7091']);
});

test('R1: late messages and messages of an ended subscription are ignored', () => {
  const reader = new Reader();
  reader.onLeader(0);
  reader.step({ type: 'seek', to: { type: 'offset', offset: offset(50) } });
  const late = { bytes: 5, next: offset(11), epoch: leaderEpoch(0) };
  expect(reader.step({ type: 'received', subscription: 1, received: late })).toEqual([]);
  expect(reader.ended('unknown-topic')).toEqual(['subscribe from 50 at b0:7091']);
});

test('R2: deleted unread records are reported with their offsets and then skipped', () => {
  const reader = new Reader();
  reader.onLeader(0);
  expect(reader.ended('offset-out-of-range')).toEqual(['query range']);
  expect(reader.answered({ type: 'range', start: offset(40), end: offset(90) })).toEqual(['fail missing']);
  expect(reader.passed(60_000)).toEqual([]);
  expect(reader.step({ type: 'retry' })).toEqual(['subscribe from 40 at b0:7091']);

  const skipping = new Reader(start, { skipsMissing: true });
  skipping.onLeader(0);
  skipping.ended('offset-out-of-range');
  expect(skipping.answered({ type: 'range', start: offset(40), end: offset(90) })).toEqual([
    'missed deleted 10-40',
    'subscribe from 40 at b0:7091',
  ]);
});

test('R3: a consumer with a full buffer fetches again when half of it is consumed', () => {
  const reader = new Reader();
  reader.onLeader(0);
  expect(reader.received(20, 600)).toEqual([]);
  expect(reader.received(30, 600)).toEqual(['unsubscribe']);
  expect(reader.step({ type: 'consumed', bytes: 600 })).toEqual([]);
  expect(reader.step({ type: 'consumed', bytes: 600 })).toEqual(['subscribe from 30 at b0:7091']);
});

test('R4: a consumer detects an unclean election by its epoch, and fetches unread records again', () => {
  const reader = new Reader();
  reader.onLeader(3);
  reader.received(50, 100, 3);
  expect(reader.onLeader(5)).toEqual(['unsubscribe', 'query epoch-end']);
  expect(reader.answered({ type: 'epoch-end', end: offset(30) }, 20)).toEqual(['restart at 20', 'fail missing']);
  expect(reader.step({ type: 'retry' })).toEqual(['subscribe from 20 at b5:7091']);
});

test('R4: a committed epoch that is older than all records of the log is not reported as a loss', () => {
  const reader = new Reader({ type: 'offset', offset: offset(10), leaderEpoch: leaderEpoch(3) });
  expect(reader.onLeader(5)).toEqual(['query epoch-end']);
  expect(reader.answered({ type: 'epoch-end', end: undefined })).toEqual(['subscribe from 10 at b5:7091']);
});

test('R4: a consumer does not read from a leader whose epoch is below the committed epoch', () => {
  const reader = new Reader({ type: 'offset', offset: offset(10), leaderEpoch: leaderEpoch(3) });
  expect(reader.onLeader(2)).toEqual(['refresh-metadata']);
  expect(reader.passed(4_999)).toEqual([]);
  expect(reader.onLeader(3)).toEqual(['subscribe from 10 at b3:7091']);
  expect(reader.state.wakeAtMs).toBe(Infinity);
});

test('R4: a committed epoch that no leader reaches delays reading by 5 s, and is checked with a later leader', () => {
  const reader = new Reader({ type: 'offset', offset: offset(10), leaderEpoch: leaderEpoch(3) });
  expect(reader.onLeader(2)).toEqual(['refresh-metadata']);
  expect(reader.state.wakeAtMs).toBe(reader.nowMs + 5_000);
  expect(reader.passed(5_000)).toEqual(['subscribe from 10 at b2:7091']);
  expect(reader.onLeader(4)).toEqual(['unsubscribe', 'query epoch-end']);
  expect(reader.answered({ type: 'epoch-end', end: offset(7) })).toEqual(['restart at 7', 'fail missing']);
});

test('R5: a partition without a leader fails once after its timeout, and is retried when the program reads again', () => {
  const reader = new Reader();
  expect(reader.step({ type: 'leader', leader: undefined })).toEqual([]);
  expect(reader.passed(5_000)).toEqual(['report-outage']);
  expect(reader.state.wakeAtMs).toBe(61_000);
  expect(reader.passed(54_999)).toEqual([]);
  expect(reader.passed(1)).toEqual(['fail outage']);
  expect(reader.passed(60_000)).toEqual([]);
  expect(reader.step({ type: 'retry' })).toEqual([]);
  expect(reader.onLeader(1)).toEqual(['subscribe from 10 at b1:7091']);
});

test('a long outage of a partition is reported once, and so is its end, even without new records', () => {
  const reader = new Reader(start, { outageMsMax: 2 ** 40 });
  expect(reader.step({ type: 'leader', leader: undefined })).toEqual([]);
  expect(reader.state.wakeAtMs).toBe(reader.nowMs + 5_000);
  expect(reader.passed(5_000)).toEqual(['report-outage']);
  expect(reader.passed(60_000)).toEqual([]);
  expect(reader.onLeader(1)).toEqual(['subscribe from 10 at b1:7091']);
  expect(reader.state.wakeAtMs).toBe(reader.nowMs + 1_000);
  expect(reader.passed(1_000)).toEqual(['report-recovery']);
  expect(reader.state.wakeAtMs).toBe(Infinity);
  expect(reader.received(20)).toEqual([]);
});

test('a broker that rejects requests repeatedly gets them less and less often', () => {
  const reader = new Reader();
  reader.onLeader(0);
  expect(reader.ended('cannot-connect')).toEqual(['subscribe from 10 at b0:7091']);
  const pauses: number[] = [];
  for (let round = 0; round < 20; round += 1) {
    expect(reader.ended('cannot-connect')).toEqual([]);
    pauses.push(reader.state.wakeAtMs - reader.nowMs);
    expect(reader.passed(pauses.at(-1) ?? 0)).toEqual(['subscribe from 10 at b0:7091']);
  }
  expect(pauses).toEqual(pauses.toSorted((one, other) => one - other));
  expect([pauses[0], pauses.at(-1)]).toEqual([20, 500]);
});

test('permanent problems fail at once: a rejected request, a deleted topic', () => {
  const reader = new Reader();
  reader.onLeader(0);
  expect(reader.ended('invalid-request')).toEqual(['fail refused']);
  expect(new Reader().step({ type: 'deleted' })).toEqual(['fail deleted']);
});

test('a paused partition is unsubscribed, and continues at its position', () => {
  const reader = new Reader();
  reader.onLeader(0);
  reader.received(20);
  expect(reader.step({ type: 'pause' })).toEqual(['unsubscribe']);
  expect(reader.passed(3_600_000)).toEqual([]);
  expect(reader.step({ type: 'resume' })).toEqual(['subscribe from 20 at b0:7091']);
});
