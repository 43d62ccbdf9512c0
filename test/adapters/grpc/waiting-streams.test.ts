import { once } from 'node:events';
import { connect, constants, type ClientHttp2Session } from 'node:http2';
import { expect, onTestFinished, test } from 'vitest';
import { grpcNetwork } from '../../../src/adapters/grpc/network.ts';
import { listenerLimitsDefault } from '../../../src/adapters/grpc/options.ts';
import { ok } from '../../../src/base/result.ts';
import { streamLimitsDefault } from '../../../src/ports/stream.ts';
import { acceptUnary } from '../../../src/ports/unary.ts';
import { conformanceNetworkOptions } from '../../conformance/stream-grpc-fixture.ts';

const { NGHTTP2_ENHANCE_YOUR_CALM, NGHTTP2_REFUSED_STREAM } = constants;
const mebibyte = 1024 * 1024;

/** Starts a listener that answers each complete request. Returns a function that opens a connection. */
async function listen(listenerBytesMax: number): Promise<() => Promise<ClientHttp2Session>> {
  const answer = acceptUnary(
    () => Promise.resolve(ok([new Uint8Array(1)])),
    (fault) => expect.unreachable(String(fault)),
  );
  const listener = await grpcNetwork({
    ...conformanceNetworkOptions,
    limits: streamLimitsDefault,
    listenerLimits: { ...listenerLimitsDefault, listenerBytesMax },
  }).listen({ endpoint: '127.0.0.1:0', methods: new Map([['test.Stream/Talk', answer]]) });
  onTestFinished(() => listener.close(0));
  return async () => {
    const session = connect(`http://${listener.endpoint}`, { maxSessionMemory: 1000 }).on('error', () => {});
    onTestFinished(() => session.destroy());
    await once(session, 'remoteSettings');
    return session;
  };
}

/** Opens all calls at once. Returns the gRPC status of each call, or the error code of its reset. */
async function outcomesOf(
  session: ClientHttp2Session,
  { calls, tokenBytes = 1, messageBytes = 1 }: { calls: number; tokenBytes?: number; messageBytes?: number },
): Promise<ReadonlySet<string | number>> {
  const frame = Buffer.alloc(5 + messageBytes);
  frame.writeUInt32BE(messageBytes, 1);
  const headers = {
    ':method': 'POST',
    ':path': '/test.Stream/Talk',
    'content-type': 'application/grpc',
    te: 'trailers',
    authorization: `Bearer ${'a'.repeat(tokenBytes)}`,
  };
  const call = (): Promise<string | number> =>
    new Promise((resolve) => {
      const request = session.request(headers).on('error', () => {});
      request.on('trailers', (trailers: Record<string, unknown>) =>
        resolve(`status ${String(trailers['grpc-status'])}`),
      );
      request.on('close', () => resolve(request.rstCode));
      request.resume().end(frame);
    });
  return new Set(await Promise.all(Array.from({ length: calls }, call)));
}

const answered = new Set(['status 0']);

test('1,000 calls at once with the longest token are answered', async () => {
  const open = await listen(listenerLimitsDefault.listenerBytesMax);
  expect(await outcomesOf(await open(), { calls: 1000, tokenBytes: 12_000, messageBytes: 1000 })).toEqual(answered);
});

test('a call with more than 16 KiB of headers is reset, and many such calls end their connection', async () => {
  const session = await (await listen(listenerLimitsDefault.listenerBytesMax))();
  expect(await outcomesOf(session, { calls: 1, tokenBytes: 60_000 })).toEqual(new Set([NGHTTP2_ENHANCE_YOUR_CALM]));
  expect(await outcomesOf(session, { calls: 1 })).toEqual(answered);
  await outcomesOf(session, { calls: 20, tokenBytes: 20_000 });
  await expect.poll(() => session.destroyed).toBe(true);
});

test.each([
  ['headers', { calls: 1000, tokenBytes: 15_000 }],
  ['messages', { calls: 500, messageBytes: 60_000 }],
])('waiting calls whose %s exceed the memory limit are refused, and other calls are answered', async (_kind, flood) => {
  const open = await listen(32 * mebibyte);
  const [modest, greedy, ...moreGreedy] = await Promise.all([open(), open(), open(), open()]);
  const floods = [greedy, ...moreGreedy].map((session) => outcomesOf(session, flood));
  const [others, ...flooded] = await Promise.all([outcomesOf(modest, { calls: 200 }), ...floods]);
  expect(flooded.flatMap((outcomes) => [...outcomes])).toContain(NGHTTP2_REFUSED_STREAM);
  expect(others).toEqual(answered);
  expect(await outcomesOf(greedy, { calls: 1000 })).toEqual(answered);
});
