/**
 * Rules about flow control: how much a sender may send, and how much memory a slow reader uses.
 */
import { expect } from 'vitest';
import { InvariantError } from '../../src/base/assert.ts';
import { statusOk } from '../../src/base/status.ts';
import {
  conformanceLimits,
  patterned,
  type AcceptorSide,
  type OpenerSide,
  type StreamCase,
  type StreamHarness,
} from './stream-harness.ts';

const pieceBytes = 10_000;
const { windowBytes } = conformanceLimits;

/** Sends while the stream has credit, and returns the number of sent bytes when no more credit arrives. */
async function sendUntilStalled(harness: StreamHarness, { stream }: OpenerSide | AcceptorSide): Promise<number> {
  // A broken sender would never stop, so the limit is ten times the expected maximum.
  const sentBytesMax = 10 * (2 * windowBytes + harness.fixture.transportBytesMax);
  let sentBytes = 0;
  while (stream.creditBytes > 0 && sentBytes < sentBytesMax) {
    while (stream.creditBytes > 0 && sentBytes < sentBytesMax) {
      stream.send([patterned(pieceBytes, sentBytes / pieceBytes)]);
      sentBytes += pieceBytes;
    }
    await harness.fixture.settle();
  }
  return sentBytes;
}

/** The slow reader keeps its messages, and the other side continues to send. */
async function stallThenRelease(
  harness: StreamHarness,
  writer: OpenerSide | AcceptorSide,
  reader: AcceptorSide | OpenerSide,
): Promise<void> {
  reader.heard.keepsBytes = true;
  const sentBytes = await sendUntilStalled(harness, writer);
  expect(writer.stream.creditBytes).toBeLessThanOrEqual(0);
  expect(sentBytes).toBeGreaterThanOrEqual(windowBytes);
  expect(sentBytes).toBeLessThanOrEqual(windowBytes + pieceBytes + harness.fixture.transportBytesMax);
  expect(reader.heard.keptBytes).toBeGreaterThan(0);
  expect(reader.heard.keptBytes).toBeLessThanOrEqual(windowBytes + pieceBytes);
  expect(writer.heard.count('close')).toBe(0);

  const creditCalls = writer.heard.count('credit');
  reader.heard.releaseKept();
  await harness.fixture.until('credit is announced', () => writer.heard.count('credit') > creditCalls);
  expect(writer.stream.creditBytes).toBeGreaterThan(0);
  await harness.fixture.until('all have arrived', () => reader.heard.messages.length * pieceBytes === sentBytes);
  await harness.fixture.until('all credit is back', () => writer.stream.creditBytes === windowBytes);
}

export const creditCases: readonly StreamCase[] = [
  {
    promise: 'a new stream has its full window as credit, and every sent byte uses credit',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      for (const { stream, heard } of [opener, acceptor]) {
        expect(stream.creditBytes).toBe(windowBytes);
        stream.send([patterned(3000, 1), patterned(1000, 2)]);
        expect(stream.creditBytes).toBe(windowBytes - 4000);
        await harness.fixture.until('all credit is back', () => stream.creditBytes === windowBytes);
        expect(heard.count('credit')).toBe(0);
      }
    },
  },
  {
    promise: 'the last message of a window may exceed the credit, and onCredit reports when it is positive again',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      for (const { stream, heard } of [opener, acceptor]) {
        stream.send([patterned(windowBytes - 1, 1)]);
        stream.send([patterned(5000, 2)]);
        expect(stream.creditBytes).toBe(1 - 5000);
        await harness.fixture.until('all credit is back', () => stream.creditBytes === windowBytes);
        expect(heard.count('credit')).toBe(1);
      }
    },
  },
  {
    promise: 'sending without credit fails an assertion with a clear message',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      for (const { stream } of [opener, acceptor]) {
        stream.send([patterned(windowBytes, 1)]);
        expect(stream.creditBytes).toBe(0);
        expect(() => {
          stream.send([patterned(1, 2)]);
        }).toThrow(InvariantError);
      }
    },
  },
  {
    promise: 'sending after the end of the own side fails an assertion with a clear message',
    async play(harness) {
      const { opener } = await harness.talk();
      opener.stream.end();
      expect(() => {
        opener.stream.send([patterned(1, 1)]);
      }).toThrow(InvariantError);
    },
  },
  {
    promise: 'an acceptor that reads slowly holds no more than its window, and the caller continues when it reads on',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      await stallThenRelease(harness, opener, acceptor);
    },
  },
  {
    promise: 'a caller that reads slowly holds no more than its window, and the acceptor continues when it reads on',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      await stallThenRelease(harness, acceptor, opener);
    },
  },
  {
    promise: 'a blocked stream delays no other stream of its channel, and not its own other direction',
    async play(harness) {
      const { opener, acceptor, channel } = await harness.talk();
      acceptor.heard.keepsBytes = true;
      await sendUntilStalled(harness, opener);
      const other = await harness.talkOn(channel);
      for (const pair of [other, { opener: acceptor, acceptor: opener }]) {
        for (let round = 0; round < 5; round += 1) {
          const before = pair.acceptor.heard.messages.length;
          pair.opener.stream.send([patterned(windowBytes / 2, round)]);
          await harness.fixture.until('it has arrived', () => pair.acceptor.heard.messages.length > before);
          await harness.fixture.until('all credit is back', () => pair.opener.stream.creditBytes === windowBytes);
        }
      }
    },
  },
  {
    promise: 'a deadline ends a stream whose reader has stopped reading, although it was closed with OK',
    isForCalls: true,
    async play(harness) {
      const { opener, acceptor } = await harness.talk({ deadlineMs: 1000 });
      opener.heard.keepsBytes = true;
      await sendUntilStalled(harness, acceptor);
      acceptor.stream.close(statusOk);
      await harness.untilClosed(opener, acceptor);
      expect(opener.heard.closedAs?.name).toBe('deadline-exceeded');
      expect(acceptor.heard.closedAs?.name).toBe('deadline-exceeded');
    },
  },
  {
    promise: 'a blocked stream can still be reset, and the side that waits for credit gets only the end',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      opener.heard.keepsBytes = true;
      await sendUntilStalled(harness, acceptor);
      const creditCalls = acceptor.heard.count('credit');
      opener.stream.reset();
      await harness.untilClosed(opener, acceptor);
      expect(acceptor.heard.count('credit')).toBe(creditCalls);
      expect(acceptor.stream.creditBytes).toBe(0);
      expect(opener.stream.creditBytes).toBe(0);
    },
  },
];
