import { once } from 'node:events';
import { connect, Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { expect, test, vi } from 'vitest';
import { FrameListener } from '../../src/adapters/frame-listener.ts';
import { listenGrpc } from '../../src/adapters/grpc/listener.ts';
import { hostAndPort } from '../../src/base/endpoint.ts';
import type { EventLog } from '../../src/ports/event-log.ts';
import { conformanceNetworkOptions } from '../conformance/stream-grpc-fixture.ts';

test('a listener on localhost accepts connections on all loopback addresses', async () => {
  const listener = new FrameListener(conformanceNetworkOptions, () => ({
    onMessage() {},
    onCredit() {},
    onEnd() {},
    onClose() {},
  }));
  await listener.listen('localhost:0');
  const { host, port } = hostAndPort(listener.endpoint);
  expect(host).toBe('localhost');
  const addresses = Object.values(networkInterfaces()).flatMap((found) => found ?? []);
  for (const { address } of addresses.filter(({ address: found }) => ['127.0.0.1', '::1'].includes(found))) {
    const socket = connect({ host: address, port });
    await once(socket, 'connect');
    socket.destroy();
  }
  await listener.close(100);
});

test('an address gets as many frame connections as are still free', async () => {
  const { listenerLimits } = conformanceNetworkOptions;
  const options = { ...conformanceNetworkOptions, listenerLimits: { ...listenerLimits, connectionsMax: 8 } };
  let accepted = 0;
  const listener = new FrameListener(options, () => {
    accepted += 1;
    return { onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} };
  });
  await listener.listen('127.0.0.1:0');
  // The property `remoteAddress` cannot be replaced. Node.js reads it from this function.
  const internals = Socket.prototype as unknown as { _getpeername: () => object };
  const peerName = vi.spyOn(internals, '_getpeername').mockReturnValue({ address: '10.0.0.1', port: 7 });
  const sockets = Array.from({ length: 20 }, () => connect(hostAndPort(listener.endpoint)).on('error', () => {}));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  await expect.poll(() => accepted).toBe(4);
  peerName.mockRestore();
  for (const socket of sockets) socket.destroy();
  await listener.close(100);
  expect(accepted).toBe(4);
});

test('a frame connection is closed after an idle timeout', async () => {
  const { listenerLimits } = conformanceNetworkOptions;
  const options = { ...conformanceNetworkOptions, listenerLimits: { ...listenerLimits, connectionIdleMsMax: 50 } };
  const listener = new FrameListener(options, () => ({ onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} }));
  await listener.listen('127.0.0.1:0');
  const socket = connect(hostAndPort(listener.endpoint)).resume();
  await once(socket, 'close');
  await listener.close(100);
});

test('a listener names the wrong port if a client uses another protocol', async () => {
  const reasons: unknown[] = [];
  const eventLog: EventLog = {
    emit: (_level, _sentence, facts) => void reasons.push(facts?.['why']),
    with: () => eventLog,
  };
  const options = { ...conformanceNetworkOptions, eventLog };
  const reasonFor = async (endpoint: string, bytes: Uint8Array): Promise<unknown> => {
    const socket = connect(hostAndPort(endpoint))
      .on('error', () => {})
      .resume();
    socket.write(bytes);
    await once(socket, 'close');
    return reasons.pop();
  };
  // Each listener writes one warning of a kind per period.
  for (const [bytes, why] of [
    [Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), /uses HTTP, but this port is for Kafka clients/],
    [Buffer.of(22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3), /uses TLS, but this port does not/],
    [Buffer.of(127, 255, 255, 255), /the length of a message is 2147483647 bytes/],
  ] as const) {
    const listener = new FrameListener(options, () => ({ onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} }));
    await listener.listen('127.0.0.1:0');
    expect(await reasonFor(listener.endpoint, bytes)).toMatch(why);
    await listener.close(100);
  }
  const grpcListener = await listenGrpc(options, { endpoint: '127.0.0.1:0', methods: new Map() });
  // A request of the API ApiVersions (18), with the correlation id 1.
  const kafkaRequest = Buffer.of(0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255);
  expect(await reasonFor(grpcListener.endpoint, kafkaRequest)).toMatch(/Kafka clients use the port of kafka.listen/);
  await grpcListener.close(100);
});

test('before the login, a connection ends as soon as the length of a large frame arrives', async () => {
  const loginRequest = Buffer.of(0, 0, 0, 1, 7);
  const largeFrame = Buffer.concat([Buffer.of(0, 0, 0, 101), Buffer.alloc(101)]);
  const events: unknown[] = [];
  const listener = new FrameListener(conformanceNetworkOptions, (_incoming, stream) => {
    stream.setLoginBytesMax?.(100);
    return {
      onMessage({ length }) {
        events.push(length);
        stream.setLoginBytesMax?.(Infinity);
      },
      onCredit() {},
      onEnd() {},
      onClose: ({ message }) => void events.push(message),
    };
  });
  await listener.listen('127.0.0.1:0');
  const open = () => connect(hostAndPort(listener.endpoint)).on('error', () => {});
  const anonymous = open().end(largeFrame.subarray(0, 4)).resume();
  await vi.waitUntil(() => events.length > 0, 10_000);
  expect(events.splice(0)).toEqual([expect.stringContaining('101 bytes, and the limit is 100 before the login')]);
  const user = open().end(Buffer.concat([loginRequest, largeFrame]));
  await vi.waitUntil(() => events.length >= 2, 10_000);
  expect(events).toEqual([1, 101]);
  for (const socket of [anonymous, user]) socket.destroy();
  await listener.close(100);
});
