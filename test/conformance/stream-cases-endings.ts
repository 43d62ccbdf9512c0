/**
 * Rules about the end of streams: status, reset, deadline and limits. Both sides must get exactly one `onClose`, and no
 * other call after it.
 */
import { expect } from 'vitest';
import { statusOf, statusOk } from '../../src/base/status.ts';
import {
  conformanceLimits,
  patterned,
  type RecordedStream,
  sameBytes,
  type StreamHarness,
  type StreamCase,
  type Talk,
} from './stream-harness.ts';

/** One way to end a stream, and the statuses that each side may get. */
interface Ending {
  readonly name: string;
  readonly deadlineMs?: number;
  end(talk: Talk): void;
}

const endings: readonly Ending[] = [
  { name: 'closed as ok', end: ({ acceptor }) => acceptor.stream.close(statusOk) },
  { name: 'closed with an error', end: ({ acceptor }) => acceptor.stream.close(statusOf('aborted', 'why')) },
  { name: 'reset', end: ({ opener }) => opener.stream.reset() },
  { name: 'reset twice', end: ({ opener }) => (opener.stream.reset(), opener.stream.reset()) },
  {
    name: 'closed twice',
    end: ({ acceptor }) => (acceptor.stream.close(statusOk), acceptor.stream.close(statusOf('aborted', 'late'))),
  },
  {
    name: 'closed and reset at once',
    end: ({ opener, acceptor }) => (acceptor.stream.close(statusOk), opener.stream.reset()),
  },
  { name: 'ended, then closed', end: ({ opener, acceptor }) => (opener.stream.end(), acceptor.stream.close(statusOk)) },
  { name: 'past its deadline', deadlineMs: 1000, end: () => {} },
  { name: 'cut by its channel', end: ({ channel }) => channel.close() },
  { name: 'cut by its listener', end: ({ listener }) => void listener.close(0) },
  {
    name: 'too large a message',
    end: ({ opener }) => opener.stream.send([patterned(conformanceLimits.messageBytesMax + 1, 1)]),
  },
  {
    name: 'too large an answer',
    end: ({ acceptor }) => acceptor.stream.send([patterned(conformanceLimits.messageBytesMax + 1, 1)]),
  },
];

function closesOnceAndLast(heard: RecordedStream): boolean {
  return heard.count('close') === 1 && heard.calls.at(-1)?.type === 'close';
}

async function playEnding(harness: StreamHarness, ending: Ending): Promise<Talk> {
  const talk = await harness.talk({ deadlineMs: ending.deadlineMs });
  const { opener, acceptor } = talk;
  opener.stream.send([patterned(10, 1)]);
  acceptor.stream.send([patterned(10, 2)]);
  await harness.fixture.until('both have spoken', () =>
    [opener, acceptor].every(({ heard }) => heard.messages.length === 1),
  );
  ending.end(talk);
  await harness.untilClosed(opener, acceptor);
  return talk;
}

const everyEnding: readonly StreamCase[] = endings.map((ending) => ({
  promise: `a stream that was ${ending.name} closes once and last on both sides, and accepts no more messages`,
  ...(ending.deadlineMs === undefined ? {} : { isForCalls: true }),
  async play(harness) {
    const { opener, acceptor } = await playEnding(harness, ending);
    for (const { stream } of [opener, acceptor]) {
      expect(stream.creditBytes).toBe(0);
      stream.send([patterned(10, 3)]);
      stream.release(0);
    }
    opener.stream.end();
    opener.stream.reset();
    acceptor.stream.close(statusOk);
    await harness.fixture.settle();
    expect(closesOnceAndLast(opener.heard)).toBe(true);
    expect(closesOnceAndLast(acceptor.heard)).toBe(true);
  },
}));

export const endingCases: readonly StreamCase[] = [
  ...everyEnding,
  {
    promise: 'a status reaches the caller with its name, message and details',
    isForCalls: true,
    async play(harness) {
      const { channel } = await harness.talk();
      const statuses = [
        statusOf('failed-precondition', 'räumen, "dann" 50% weiter', patterned(300, 4)),
        statusOf('unavailable', 'back soon'),
        statusOk,
      ];
      for (const status of statuses) {
        const { opener, acceptor } = await harness.talkOn(channel);
        acceptor.stream.close(status);
        await harness.untilClosed(opener, acceptor);
        expect(opener.heard.closedAs?.name).toBe(status.name);
        expect(opener.heard.closedAs?.message).toBe(status.message);
        expect(opener.heard.closedAs?.details === undefined).toBe(status.details === undefined);
        const none = new Uint8Array();
        expect(sameBytes([opener.heard.closedAs?.details ?? none], [status.details ?? none])).toBe(true);
        expect(acceptor.heard.closedAs?.name).toBe(status.name);
      }
    },
  },
  {
    promise: 'a reset is CANCELLED on both sides',
    async play(harness) {
      const { opener, acceptor } = await harness.talk();
      opener.stream.reset();
      await harness.untilClosed(opener, acceptor);
      expect(opener.heard.closedAs?.name).toBe('cancelled');
      expect(acceptor.heard.closedAs?.name).toBe('cancelled');
    },
  },
  {
    promise: 'an expired deadline is DEADLINE_EXCEEDED on both sides',
    isForCalls: true,
    async play(harness) {
      const { opener, acceptor } = await harness.talk({ deadlineMs: 1000 });
      await harness.untilClosed(opener, acceptor);
      expect(opener.heard.closedAs?.name).toBe('deadline-exceeded');
      expect(acceptor.heard.closedAs?.name).toBe('deadline-exceeded');
    },
  },
  {
    promise: 'a message over the size limit never arrives, and the caller gets RESOURCE_EXHAUSTED',
    isForCalls: true,
    async play(harness) {
      const { channel } = await harness.talk();
      for (const speaker of ['opener', 'acceptor'] as const) {
        const talk = await harness.talkOn(channel);
        talk[speaker].stream.send([patterned(conformanceLimits.messageBytesMax + 1, 1)]);
        await harness.untilClosed(talk.opener, talk.acceptor);
        expect(talk.opener.heard.closedAs?.name).toBe('resource-exhausted');
        expect(talk.opener.heard.closedAs?.message).not.toBe('');
        expect(talk.acceptor.heard.closedAs?.name).not.toBe('ok');
        expect([...talk.opener.heard.messages, ...talk.acceptor.heard.messages]).toHaveLength(0);
      }
    },
  },
  {
    promise: 'a side that ended the stream itself gets only onClose',
    async play(harness) {
      const { opener, acceptor, channel } = await harness.talk();
      const other = await harness.talkOn(channel);
      for (let index = 0; index < 5; index += 1) {
        acceptor.stream.send([patterned(1000, index)]);
        other.opener.stream.send([patterned(1000, index)]);
      }
      opener.stream.reset();
      other.acceptor.stream.close(statusOk);
      await harness.untilClosed(opener, acceptor, other.opener, other.acceptor);
      expect(opener.heard.calls.map(({ type }) => type)).toEqual(['close']);
      expect(other.acceptor.heard.calls.map(({ type }) => type)).toEqual(['close']);
    },
  },
  {
    promise: 'no handler is called during a call on its own stream',
    async play(harness) {
      const { opener, acceptor, channel } = await harness.talk();
      const resetAtOnce = harness.open(channel);
      resetAtOnce.stream.reset();
      expect(resetAtOnce.heard.calls).toEqual([]);
      const quiet = (heard: RecordedStream, act: () => void): void => {
        const before = heard.calls.length;
        act();
        expect(heard.calls.length).toBe(before);
      };
      opener.heard.keepsBytes = true;
      acceptor.stream.send([patterned(100, 1)]);
      acceptor.stream.send([patterned(100, 2)]);
      await harness.fixture.until('they have arrived', () => opener.heard.messages.length === 2);
      quiet(opener.heard, () => opener.heard.releaseKept());
      quiet(opener.heard, () => opener.stream.send([patterned(5, 1)]));
      quiet(opener.heard, () => opener.stream.end());
      quiet(acceptor.heard, () => acceptor.stream.close(statusOk));
      await harness.untilClosed(opener, acceptor, resetAtOnce);
      quiet(opener.heard, () => opener.stream.reset());
      const silent = harness.open(harness.channel(harness.fixture.silentEndpoint()));
      expect(silent.heard.calls).toEqual([]);
      await harness.untilClosed(silent);
    },
  },
];
