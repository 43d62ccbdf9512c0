import { expect, test } from 'vitest';
import { statusOk } from '../../src/base/status.ts';
import { acceptLater } from '../../src/node/late-acceptor.ts';
import type { AcceptedStream, IncomingStream, StreamAcceptor } from '../../src/ports/stream.ts';
import { MemoryCall } from '../api/memory-call.ts';

const stream: AcceptedStream = { creditBytes: 1, send() {}, release() {}, close() {} };
const incomingFrom = (peer: string): IncomingStream => {
  return { method: '', headers: {}, peer, identity: undefined, authority: '', deadlineMs: undefined };
};

test('events that arrive before the handlers are loaded reach the handlers in order', async () => {
  const events: string[] = [];
  const acceptor: StreamAcceptor = ({ peer }) => ({
    onMessage: ([byte]) => void events.push(`${peer} message ${byte}`),
    onCredit: () => void events.push(`${peer} credit`),
    onEnd: () => void events.push(`${peer} end`),
    onClose: ({ name }) => void events.push(`${peer} close ${name}`),
  });
  let loads = 0;
  const accept = acceptLater(
    async () => {
      loads += 1;
      return acceptor;
    },
    (fault) => void events.push(String(fault)),
  );
  const [a, b] = [accept(incomingFrom('a'), stream), accept(incomingFrom('b'), stream)];
  a.onMessage(Uint8Array.of(1));
  a.onMessage(Uint8Array.of(2));
  b.onEnd();
  b.onClose(statusOk);
  expect(events).toEqual([]);
  await expect.poll(() => events).toEqual(['a message 1', 'a message 2', 'b end', 'b close ok']);
  a.onMessage(Uint8Array.of(3));
  accept(incomingFrom('c'), stream).onCredit();
  expect(events.slice(4)).toEqual(['a message 3', 'c credit']);
  expect(loads).toBe(1);
});

test('a client cannot fill the memory with empty messages while the handlers are loaded', () => {
  const accept = acceptLater(
    () => new Promise(() => {}),
    (fault) => expect.unreachable(String(fault)),
  );
  const call = new MemoryCall(accept);
  for (let count = 0; count < 20_000 && call.status === undefined; count += 1) call.message(new Uint8Array(0));
  expect(call.status?.name).toBe('resource-exhausted');
});
