import { expect, test } from 'vitest';
import { FetchSessions, type SessionFetch } from '../../src/kafka/fetch-sessions.ts';
import type { fetchApi } from '../../src/kafka/messages/data.ts';
import type { RequestOf } from '../../src/kafka/schema.ts';
import { noTopicId } from './kafka-client.ts';

type FetchRequest = RequestOf<typeof fetchApi>;

const sessionsMax = 1_000;
const partitionsMax = 100_000;
const unusedMsMin = 120_000;
const version = 11;
/** Session epoch of the first request. */
const start = 0;

function requestFor(sessionEpoch: number, more: { sessionId?: number; partitionCount?: number } = {}): FetchRequest {
  const { sessionId = 0, partitionCount = 1 } = more;
  const partitions = Array.from({ length: partitionCount }, (_, partition) => ({ partition, fetchOffset: 0 }));
  const topics = partitionCount === 0 ? [] : [{ topic: 'orders', topicId: noTopicId, partitions }];
  return { sessionId, sessionEpoch, topics, forgottenTopicsData: [] } as unknown as FetchRequest;
}

class Broker {
  nowMs = 0;
  #ids = 0;
  readonly #sessions = new FetchSessions(
    { integerBelow: () => this.#ids++, bytes: (length) => new Uint8Array(length) },
    () => this.nowMs,
  );

  start(request: FetchRequest): SessionFetch | number {
    const started = this.#sessions.start(request, version, undefined);
    return started.ok ? started.value : started.problem;
  }

  /** Returns the session id of the response, or an error code below 0. */
  fetch(request: FetchRequest): number {
    const started = this.start(request);
    return typeof started === 'number' ? -started : finish(started).sessionId;
  }
}

/** Completes the fetch as if all partitions were empty. */
function finish({ topics, finish: respond }: SessionFetch) {
  const responses = topics.map(({ partitions, ...topic }) => ({
    ...topic,
    partitions: partitions.map(({ partition: partitionIndex }) => {
      return { partitionIndex, errorCode: 0, highWatermark: 0, abortedTransactions: null, records: null };
    }),
  }));
  const { errorCode = 0, sessionId = 0, responses: sent } = respond(responses);
  return { errorCode, sessionId, partitionCount: sent.flatMap(({ partitions }) => partitions).length };
}

test('a new session replaces only a session without requests for two minutes', () => {
  const broker = new Broker();
  const ids = Array.from({ length: sessionsMax }, () => broker.fetch(requestFor(start)));
  expect(new Set(ids).size).toBe(sessionsMax);
  broker.nowMs = unusedMsMin;
  expect(broker.fetch(requestFor(start))).toBe(0);
  const [first = 0, second = 0] = ids;
  expect(broker.fetch(requestFor(1, { sessionId: first }))).toBe(first);
  broker.nowMs += 1;
  expect(broker.fetch(requestFor(start))).toBeGreaterThan(0);
  expect(broker.fetch(requestFor(2, { sessionId: first }))).toBe(first);
  expect(broker.fetch(requestFor(1, { sessionId: second }))).toBe(-70);
});

test('the partitions of all sessions together are limited', () => {
  const broker = new Broker();
  const half = { partitionCount: partitionsMax / 2 };
  const sessionId = broker.fetch(requestFor(start, half));
  expect(sessionId).toBeGreaterThan(0);
  expect(broker.fetch(requestFor(start, { partitionCount: partitionsMax / 2 + 1 }))).toBe(0);
  const other = broker.fetch(requestFor(start, half));
  expect(other).toBeGreaterThan(0);
  // The session grows beyond the limit, so the broker closes the session, and other sessions have room again.
  expect(broker.fetch(requestFor(1, { sessionId, partitionCount: partitionsMax / 2 + 1 }))).toBe(0);
  expect(broker.fetch(requestFor(start, half))).toBeGreaterThan(0);
});

test('a request fails if another request continues the session before its response', () => {
  const broker = new Broker();
  const sessionId = broker.fetch(requestFor(start));
  const waiting = broker.start(requestFor(1, { sessionId, partitionCount: 0 }));
  const next = broker.start(requestFor(2, { sessionId, partitionCount: 0 }));
  if (typeof waiting === 'number' || typeof next === 'number') throw new Error('both requests must be accepted');
  expect(finish(waiting).errorCode).toBe(71);
  expect(finish(next)).toEqual({ errorCode: 0, sessionId, partitionCount: 0 });
});

test('a session stores no topics without partitions, and the broker keeps no session with an invalid topic name', () => {
  const broker = new Broker();
  const request = (sessionEpoch: number, sessionId: number, topic: string, partitionCount: number): FetchRequest => {
    const asked = requestFor(sessionEpoch, { sessionId, partitionCount: Math.max(1, partitionCount) });
    const topics = asked.topics.map((one) => ({ ...one, topic, partitions: one.partitions.slice(0, partitionCount) }));
    return { ...asked, topics };
  };
  const sessionId = broker.fetch(requestFor(start));
  const next = broker.start(request(1, sessionId, 'empty', 0));
  if (typeof next === 'number') throw new Error('the request must be accepted');
  expect(next.topics.map(({ topic }) => topic)).toEqual(['orders']);
  const longName = 'x'.repeat(30_000);
  expect(broker.fetch(request(2, sessionId, longName, 1))).toBe(0);
  expect(broker.fetch(request(3, sessionId, 'orders', 1))).toBe(-70);
  const first = broker.start(request(start, 0, longName, 1));
  if (typeof first === 'number') throw new Error('the request must be accepted');
  expect(finish(first)).toEqual({ errorCode: 0, sessionId: 0, partitionCount: 1 });
});
