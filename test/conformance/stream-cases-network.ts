/**
 * Rules about channels and listeners: connections, errors and closing.
 */
import { expect } from 'vitest';
import { FaultError } from '../../src/base/assert.ts';
import { statusOf, statusOk } from '../../src/base/status.ts';
import { patterned, type StreamHarness, type StreamCase } from './stream-harness.ts';

/** Waits for a promise in the time of the fixture. */
async function settled<Value>(
  harness: StreamHarness,
  what: string,
  promise: Promise<Value>,
): Promise<PromiseSettledResult<Value>> {
  let result: PromiseSettledResult<Value> | undefined;
  void Promise.allSettled([promise]).then(([only]) => (result = only));
  await harness.fixture.until(what, () => result !== undefined);
  if (result === undefined) throw new Error('until returns when its condition holds');
  return result;
}

export const networkCases: readonly StreamCase[] = [
  {
    promise: 'an unknown method is rejected with UNIMPLEMENTED, and the message names it',
    isForCalls: true,
    async play(harness) {
      const { channel } = await harness.talk();
      const opener = harness.open(channel, {}, 'conformance.Stream/Whisper');
      await harness.untilClosed(opener);
      expect(opener.heard.closedAs?.name).toBe('unimplemented');
      expect(opener.heard.closedAs?.message).toContain('conformance.Stream/Whisper');
    },
  },
  {
    promise: 'an endpoint without a listener is UNAVAILABLE',
    async play(harness) {
      const opener = harness.open(harness.channel(harness.fixture.silentEndpoint()));
      opener.stream.send([patterned(10, 1)]);
      await harness.untilClosed(opener);
      expect(opener.heard.calls.map(({ type }) => type)).toEqual(['close']);
      expect(opener.heard.closedAs?.name).toBe('unavailable');
      expect(opener.heard.closedAs?.message).not.toBe('');
    },
  },
  {
    promise: 'a call to a closed port is marked as not sent, and a lost call is not',
    isForCalls: true,
    async play(harness) {
      const { listener, opener: lost } = await harness.talk();
      const unsent = harness.open(harness.channel(harness.fixture.silentEndpoint()));
      await settled(harness, 'the listener has closed', listener.close(0));
      await harness.untilClosed(unsent, lost);
      expect([unsent, lost].map(({ heard }) => heard.closedAs?.isUnsent === true)).toEqual([true, false]);
      expect([unsent, lost].map(({ heard }) => heard.closedAs?.isPortClosed === true)).toEqual([true, false]);
    },
  },
  {
    promise: 'a channel reconnects when its listener is back',
    async play(harness) {
      const { listener, channel, opener } = await harness.talk();
      await settled(harness, 'the listener has closed', listener.close(0));
      await harness.untilClosed(opener);
      const refused = harness.open(channel);
      await harness.untilClosed(refused);
      expect(refused.heard.closedAs?.name).toBe('unavailable');

      await harness.listen({}, listener.endpoint);
      const accepted = harness.accepted.length;
      let attempt = harness.open(channel);
      await harness.fixture.until('a stream is accepted again', () => {
        if (attempt.heard.closedAs !== undefined) attempt = harness.open(channel);
        return harness.accepted.length > accepted;
      });
    },
  },
  {
    promise: 'listening on an endpoint in use fails with a fault',
    async play(harness) {
      const { listener } = await harness.talk();
      const second = await settled(harness, 'the second listener is refused', harness.listen({}, listener.endpoint));
      expect(second.status === 'rejected' && second.reason instanceof FaultError).toBe(true);
    },
  },
  {
    promise: 'a closing listener accepts no new streams and lets open streams finish',
    async play(harness) {
      const { listener, channel, opener, acceptor } = await harness.talk();
      const closing = listener.close(60_000);
      await harness.fixture.settle();
      const late = harness.open(channel);
      await harness.untilClosed(late);
      expect(late.heard.closedAs?.name).toBe('unavailable');
      expect(harness.accepted).toHaveLength(1);

      opener.stream.send([patterned(10, 1)]);
      acceptor.stream.send([patterned(10, 2)]);
      await harness.fixture.until('both are heard', () =>
        [opener, acceptor].every(({ heard }) => heard.messages.length === 1),
      );
      acceptor.stream.close(statusOk);
      await harness.untilClosed(opener, acceptor);
      expect(opener.heard.closedAs).toEqual(statusOk);
      expect((await settled(harness, 'the listener has closed', closing)).status).toBe('fulfilled');
    },
  },
  {
    promise: 'a closing listener resets the streams that are open after its grace period',
    async play(harness) {
      const { listener, opener, acceptor } = await harness.talk();
      expect((await settled(harness, 'the listener has closed', listener.close(50))).status).toBe('fulfilled');
      expect(acceptor.heard.count('close')).toBe(1);
      await harness.untilClosed(opener);
      expect(['cancelled', 'unavailable']).toContain(opener.heard.closedAs?.name);
      expect(['cancelled', 'unavailable']).toContain(acceptor.heard.closedAs?.name);
    },
  },
  {
    promise: 'a listener without streams closes at once, also when it is closed twice',
    async play(harness) {
      const listener = await harness.listen();
      expect((await settled(harness, 'it has closed', listener.close(60_000))).status).toBe('fulfilled');
      expect((await settled(harness, 'it has closed', listener.close(60_000))).status).toBe('fulfilled');
    },
  },
  {
    promise: 'closing a channel resets its streams and prevents new ones',
    async play(harness) {
      const { channel, listener, opener, acceptor } = await harness.talk();
      const elsewhere = await harness.talkOn(harness.channel(listener.endpoint));
      channel.close();
      expect(opener.heard.calls).toEqual([]);
      await harness.untilClosed(opener, acceptor);
      expect(opener.heard.closedAs?.name).toBe('cancelled');
      expect(['cancelled', 'unavailable']).toContain(acceptor.heard.closedAs?.name);

      const late = harness.open(channel);
      late.stream.send([patterned(10, 1)]);
      expect(late.heard.calls).toEqual([]);
      await harness.untilClosed(late);
      expect(late.heard.closedAs?.name).toBe('unavailable');
      expect(harness.accepted).toHaveLength(2);
      expect(elsewhere.opener.heard.count('close')).toBe(0);
    },
  },
  {
    promise: 'streams of a channel that is closed with a reason get that reason',
    async play(harness) {
      const { channel, opener, acceptor } = await harness.talk();
      const lost = statusOf('unavailable', 'the connection was lost');
      channel.close(lost);
      await harness.untilClosed(opener, acceptor);
      expect(opener.heard.closedAs).toMatchObject(lost);
    },
  },
];
