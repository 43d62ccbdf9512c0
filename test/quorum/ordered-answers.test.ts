/**
 * Tests requests on one stream that are handled concurrently and answered in order.
 */
import { expect, test } from 'vitest';
import { assert } from '../../src/base/assert.ts';
import { ok, refused, type Result } from '../../src/base/result.ts';
import { statusOf, type Status } from '../../src/base/status.ts';
import type { AcceptedStream, OwnedParts, StreamHandlers } from '../../src/ports/stream.ts';
import { acceptInOrder, requestsWaitingMax } from '../../src/quorum/control-service.ts';

type Answer = Result<OwnedParts, Status>;

/** A stream with requests that the test answers. */
class Harness {
  readonly sent: number[] = [];
  readonly faults: unknown[] = [];
  releasedBytes = 0;
  creditBytes = 1000;
  closedAs: Status | undefined;
  readonly #answer = new Map<number, { resolve(answer: Answer): void; reject(fault: unknown): void }>();
  readonly handlers: StreamHandlers;

  constructor() {
    const creditBytes = (): number => this.creditBytes;
    const stream: AcceptedStream = {
      get creditBytes() {
        return creditBytes();
      },
      send: ([part]) => this.sent.push(part?.[0] ?? -1),
      release: (bytes) => {
        this.releasedBytes += bytes;
      },
      close: (status) => {
        assert(this.closedAs === undefined, 'a stream is closed once');
        this.closedAs = status;
      },
    };
    const accept = acceptInOrder(
      (request) =>
        new Promise((resolve, reject) => {
          this.#answer.set(request[0] ?? -1, { resolve, reject });
        }),
      (fault) => this.faults.push(fault),
    );
    const incoming = {
      method: 'test/Many',
      headers: {},
      peer: 'a',
      identity: undefined,
      authority: 'b',
      deadlineMs: undefined,
    };
    this.handlers = accept(incoming, stream);
  }

  ask(...requests: readonly number[]): void {
    for (const request of requests) this.handlers.onMessage(Uint8Array.of(request, 0, 0));
  }

  async answer(request: number, answer: Answer = ok([Uint8Array.of(request)])): Promise<void> {
    this.#answer.get(request)?.resolve(answer);
    await settled();
  }

  async fail(request: number, fault: unknown): Promise<void> {
    this.#answer.get(request)?.reject(fault);
    await settled();
  }
}

/** Waits until all resolved promises have called their listeners. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 4; turn += 1) await Promise.resolve();
}

test('responses are sent in request order, whichever request completes first', async () => {
  const harness = new Harness();
  harness.ask(1, 2, 3);
  await harness.answer(3);
  await harness.answer(2);
  expect(harness.sent).toEqual([]);
  await harness.answer(1);
  expect(harness.sent).toEqual([1, 2, 3]);
});

test('a request releases its credit when its response is sent, and not before', async () => {
  const harness = new Harness();
  harness.ask(1, 2);
  await harness.answer(2);
  expect(harness.releasedBytes).toBe(0);
  harness.creditBytes = 0;
  await harness.answer(1);
  expect([harness.sent, harness.releasedBytes]).toEqual([[], 0]);
  harness.creditBytes = 1;
  harness.handlers.onCredit();
  expect([harness.sent, harness.releasedBytes]).toEqual([[1, 2], 6]);
});

test('the first rejected request ends the stream after earlier responses and drops later ones', async () => {
  const harness = new Harness();
  harness.ask(1, 2, 3);
  await harness.answer(3);
  await harness.answer(2, refused(statusOf('aborted', 'unknown outcome')));
  expect(harness.closedAs).toBeUndefined();
  await harness.answer(1);
  expect(harness.sent).toEqual([1]);
  expect(harness.closedAs).toMatchObject({ name: 'aborted' });
});

test('a caller that ends its requests gets all responses and then an OK status', async () => {
  const harness = new Harness();
  harness.ask(1);
  harness.handlers.onEnd();
  expect(harness.closedAs).toBeUndefined();
  await harness.answer(1);
  expect([harness.sent, harness.closedAs?.name]).toEqual([[1], 'ok']);
});

test('requests beyond the limit end the stream and are not started', () => {
  const harness = new Harness();
  for (let request = 0; request < requestsWaitingMax; request += 1) harness.ask(1);
  expect(harness.closedAs).toBeUndefined();
  harness.ask(1);
  expect(harness.closedAs).toMatchObject({ name: 'resource-exhausted' });
});

test('a fault is reported and ends the stream, and no response follows', async () => {
  const harness = new Harness();
  harness.ask(1, 2);
  await harness.fail(1, new Error('the disk is gone'));
  expect(harness.faults).toHaveLength(1);
  expect(harness.closedAs).toMatchObject({ name: 'internal' });
  await harness.answer(2);
  expect(harness.sent).toEqual([]);
});

test('responses to a disconnected caller are dropped', async () => {
  const harness = new Harness();
  harness.ask(1);
  harness.handlers.onClose(statusOf('cancelled', 'gone'));
  await harness.answer(1);
  expect([harness.sent, harness.closedAs]).toEqual([[], undefined]);
});
