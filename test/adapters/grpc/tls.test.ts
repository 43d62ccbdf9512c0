import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer, TLSSocket } from 'node:tls';
import { afterEach, expect, test, vi } from 'vitest';
import { grpcNetwork } from '../../../src/adapters/grpc/network.ts';
import { listenerLimitsDefault, type ChannelTls } from '../../../src/adapters/grpc/options.ts';
import { identityOfCertificate, type ListenerTls } from '../../../src/adapters/tls.ts';
import { hostAndPort } from '../../../src/base/endpoint.ts';
import type { Identity } from '../../../src/base/identity.ts';
import { statusOk } from '../../../src/base/status.ts';
import type { EventLog } from '../../../src/ports/event-log.ts';
import type { IncomingStream, Listener, StreamAcceptor, StreamHandlers } from '../../../src/ports/stream.ts';
import { conformanceNetworkOptions, until } from '../../conformance/stream-grpc-fixture.ts';
import { RecordedStream } from '../../conformance/stream-harness.ts';
import { makeTestAuthority } from '../certificates.ts';

const noOptions = { deadlineMs: undefined, headers: {} };
const quiet: StreamHandlers = { onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} };
const cleanups: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

test('a TLS channel sends the host name as server name, but never an IP address', async () => {
  const authority = makeTestAuthority();
  const { cert, key } = authority.node(1);
  const serverNames = new Set<string>();
  const server = createTlsServer({
    cert: Buffer.from(cert),
    key: Buffer.from(key),
    ALPNProtocols: ['h2'],
    // Called for each connection that sends a server name.
    SNICallback(name, callback) {
      serverNames.add(name);
      callback(null);
    },
  });
  server.listen(0, '127.0.0.1');
  cleanups.push(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const channelTls = { ca: authority.cert, identity: undefined };
  const network = grpcNetwork({ ...conformanceNetworkOptions, channelTls });
  const channels = ['127.0.0.1', 'localhost'].map((host) => network.channel(`${host}:${port}`));
  cleanups.push(() => channels.forEach((channel) => channel.close()));

  const connected = once(server, 'secureConnection') as Promise<[Socket]>;
  channels[0]?.open('test.Stream/Talk', noOptions, quiet);
  const [connection] = await connected;
  cleanups.push(() => void connection.destroy());
  channels[1]?.open('test.Stream/Talk', noOptions, quiet);
  await until('a server name arrives', () => serverNames.size > 0);
  expect([...serverNames]).toEqual(['localhost']);
});

test('a TLS channel rejects a certificate that was issued for another host', async () => {
  const authority = makeTestAuthority();
  const network = grpcNetwork({
    ...conformanceNetworkOptions,
    // The certificate is valid only for 127.0.0.1.
    listenerTls: { ...authority.node(1), clientCa: authority.cert },
    channelTls: { ca: authority.cert, identity: undefined },
  });
  const methods = new Map([['test.Stream/Talk', () => quiet]]);
  const listener = await network.listen({ endpoint: '127.0.0.1:0', methods });
  const channel = network.channel(`localhost:${hostAndPort(listener.endpoint).port}`);
  cleanups.push(
    () => listener.close(0),
    () => channel.close(),
  );
  const heard = new RecordedStream();
  channel.open('test.Stream/Talk', noOptions, heard);
  await until('the stream has closed', () => heard.closedAs !== undefined);
  expect(heard.closedAs?.name).toBe('unavailable');
  expect(heard.closedAs?.message).toMatch(/altnames/);
});

interface Outcome {
  readonly closedAs: string | undefined;
  readonly identity: Identity | undefined;
}

/** Calls the listener with a certificate, and returns the status and the identity that the listener has seen. */
async function callWith(
  listener: Listener,
  channelTls: ChannelTls,
  accepted: readonly IncomingStream[],
): Promise<Outcome> {
  const channel = grpcNetwork({ ...conformanceNetworkOptions, channelTls }).channel(listener.endpoint);
  const heard = new RecordedStream();
  const before = accepted.length;
  channel.open('test.Stream/Talk', noOptions, heard).end();
  await until('the stream has closed', () => heard.closedAs !== undefined);
  channel.close();
  return { closedAs: heard.closedAs?.name, identity: accepted[before]?.identity };
}

interface SecureListener {
  readonly listener: Listener;
  readonly accepted: IncomingStream[];
  readonly logged: string[];
}

async function listenSecurely(
  listenerTls: ListenerTls,
  isForNodes: boolean,
  endpoint = '127.0.0.1:0',
): Promise<SecureListener> {
  const accepted: IncomingStream[] = [];
  const logged: string[] = [];
  const eventLog: EventLog = {
    emit: (_level, _text, facts) => void logged.push(String(facts?.['why'])),
    with: () => eventLog,
  };
  const accept: StreamAcceptor = (incoming, stream) => {
    accepted.push(incoming);
    return { ...quiet, onEnd: () => stream.close(statusOk) };
  };
  const network = grpcNetwork({ ...conformanceNetworkOptions, eventLog, listenerTls });
  const methods = new Map([['test.Stream/Talk', accept]]);
  const listener = await network.listen({ endpoint, methods, isForNodes });
  cleanups.push(() => listener.close(0));
  return { listener, accepted, logged };
}

test('a stream has the identity in the certificate of its client', async () => {
  const authority = makeTestAuthority();
  const { listener, accepted } = await listenSecurely({ ...authority.node(1), clientCa: authority.cert }, false);
  const call = (identity: ChannelTls['identity']) => callWith(listener, { ca: authority.cert, identity }, accepted);
  const node = { type: 'node', nodeId: 7, roles: ['broker'] };
  expect(await call(authority.node(7, ['broker']))).toEqual({ closedAs: 'ok', identity: node });
  expect(await call(authority.admin('alice'))).toEqual({ closedAs: 'ok', identity: { type: 'admin', name: 'alice' } });
  expect(await call(undefined)).toEqual({ closedAs: 'ok', identity: { type: 'anonymous' } });
});

test('a listener closes a connection that has the address and port of another client', async () => {
  const authority = makeTestAuthority();
  const tls = { ...authority.node(1), clientCa: authority.cert };
  const { listener } = await listenSecurely(tls, false, '0.0.0.0:0');
  const { port } = hostAndPort(listener.endpoint);
  const from = { port, localAddress: '127.0.0.1' };
  const first = connect({ ...from, host: '127.0.0.1' });
  cleanups.push(() => void first.destroy());
  await once(first, 'connect');
  const second = connect({ ...from, host: '127.0.0.2', localPort: first.localPort });
  second.on('error', () => {});
  await once(second, 'close');
  expect(first.readyState).toBe('open');
});

test('a listener rejects certificates of another CA and expired certificates', async () => {
  const authority = makeTestAuthority();
  const { listener, accepted, logged } = await listenSecurely(
    { ...authority.node(1), clientCa: authority.cert },
    false,
  );
  for (const identity of [makeTestAuthority().admin('alice'), authority.admin('alice', -1)])
    expect(await callWith(listener, { ca: authority.cert, identity }, accepted)).toMatchObject({
      closedAs: 'unavailable',
    });
  expect(accepted).toEqual([]);
  expect(logged).toEqual(['the certificate is not valid: UNABLE_TO_VERIFY_LEAF_SIGNATURE']);
});

test('a listener does not call getPeerX509Certificate, which leaks the chain of a client', async () => {
  const authority = makeTestAuthority();
  const { listener, accepted } = await listenSecurely({ ...authority.node(1), clientCa: authority.cert }, false);
  const leaking = vi.spyOn(TLSSocket.prototype, 'getPeerX509Certificate');
  cleanups.push(() => leaking.mockRestore());
  const outcome = await callWith(listener, { ca: authority.cert, identity: authority.admin('alice') }, accepted);
  expect(outcome.identity).toEqual({ type: 'admin', name: 'alice' });
  expect(leaking).not.toHaveBeenCalled();
});

test('a listener does not decode a certificate that OpenSSL has not verified', async () => {
  const authority = makeTestAuthority();
  const { listener, accepted } = await listenSecurely({ ...authority.node(1), clientCa: authority.cert }, false);
  const decodedBy: (number | undefined)[] = [];
  const decode = Reflect.get(TLSSocket.prototype, 'getPeerCertificate');
  const decoding = vi.spyOn(TLSSocket.prototype, 'getPeerCertificate').mockImplementation(function (
    this: TLSSocket,
    detailed,
  ) {
    decodedBy.push(this.localPort);
    return decode.call(this, detailed);
  });
  cleanups.push(() => decoding.mockRestore());
  await callWith(listener, { ca: authority.cert, identity: makeTestAuthority().admin('alice') }, accepted);
  const anonymous = await callWith(listener, { ca: authority.cert }, accepted);
  expect(anonymous.identity).toEqual({ type: 'anonymous' });
  // The clients also decode a certificate: the verified certificate of the listener.
  expect(decodedBy).not.toContain(hostAndPort(listener.endpoint).port);
});

test('the port for nodes accepts only connections of nodes', async () => {
  const authority = makeTestAuthority();
  const { listener, accepted, logged } = await listenSecurely({ ...authority.node(1), clientCa: authority.cert }, true);
  const call = (identity: ChannelTls['identity']) => callWith(listener, { ca: authority.cert, identity }, accepted);
  expect(await call(authority.admin('alice'))).toMatchObject({ closedAs: 'unavailable' });
  expect(await call(undefined)).toMatchObject({ closedAs: 'unavailable' });
  expect(accepted).toEqual([]);
  expect(logged).toEqual(['admin alice cannot use the peer port, which is only for nodes']);
  expect(await call(authority.node(2))).toMatchObject({ closedAs: 'ok' });
});

test('a listener uses changed certificates, and closes all connections after the removal of a CA', async () => {
  const [first, second] = [makeTestAuthority(), makeTestAuthority()];
  let listenerTls = { ...first.node(1), clientCa: first.cert };
  const live: ListenerTls = {
    get key() {
      return listenerTls.key;
    },
    get cert() {
      return listenerTls.cert;
    },
    get clientCa() {
      return listenerTls.clientCa;
    },
  };
  const { listener, accepted } = await listenSecurely(live, false);
  const channelTls = { ca: first.cert, identity: first.admin('alice') };
  const channel = grpcNetwork({ ...conformanceNetworkOptions, channelTls }).channel(listener.endpoint);
  cleanups.push(() => channel.close());
  const open = new RecordedStream();
  channel.open('test.Stream/Talk', noOptions, open).send([Buffer.from('hello')]);
  await until('the stream is open', () => accepted.length === 1);

  listenerTls = { ...second.node(1), clientCa: Buffer.concat([first.cert, second.cert]) };
  const later = { ca: second.cert, identity: second.admin('bob') };
  expect(await callWith(listener, later, accepted)).toMatchObject({ closedAs: 'ok' });
  expect(open.closedAs).toBeUndefined();

  // The client has connected, but has not sent the first message of its handshake.
  const handshake = connect(hostAndPort(listener.endpoint)).on('error', () => {});
  cleanups.push(() => void handshake.destroy());
  await once(handshake, 'connect');
  listenerTls = { ...listenerTls, clientCa: second.cert };
  await until('the listener closes the connection of the old CA', () => open.closedAs !== undefined);
  // The time limit for handshakes is longer.
  await expect
    .poll(() => handshake.closed, { timeout: 3_000, message: 'the removal of a CA ends handshakes' })
    .toBe(true);
  const old = { ca: second.cert, identity: first.admin('alice') };
  expect(await callWith(listener, old, accepted)).toMatchObject({ closedAs: 'unavailable' });
});

test('a listener closes the connections of a revoked user, and accepts no new ones', async () => {
  const authority = makeTestAuthority();
  const revoked = new Set<string>();
  const listenerTls = { ...authority.node(1), clientCa: authority.cert, revoked };
  const { listener, accepted } = await listenSecurely(listenerTls, false);
  const channelTls = { ca: authority.cert, identity: authority.admin('alice') };
  const channel = grpcNetwork({ ...conformanceNetworkOptions, channelTls }).channel(listener.endpoint);
  cleanups.push(() => channel.close());
  const open = new RecordedStream();
  channel.open('test.Stream/Talk', noOptions, open).send([Buffer.from('hello')]);
  await until('the stream is open', () => accepted.length === 1);
  revoked.add('admin/alice');
  await until('the listener closes the connection', () => open.closedAs !== undefined);
  expect(await callWith(listener, channelTls, accepted)).toMatchObject({ closedAs: 'unavailable' });
  const bob = { ca: authority.cert, identity: authority.admin('bob') };
  expect(await callWith(listener, bob, accepted)).toMatchObject({ closedAs: 'ok' });
});

test.each(['another node is revoked', 'the CA of another node is removed'])(
  'a node closes its connection if %s, and opens no new one',
  async (reason) => {
    const [first, second] = [makeTestAuthority(), makeTestAuthority()];
    const { listener, accepted } = await listenSecurely({ ...second.node(2), clientCa: first.cert }, true);
    const revoked = new Set<string>();
    let ca: Uint8Array = Buffer.concat([first.cert, second.cert]);
    const identity = first.node(1);
    const channelTls = {
      identity,
      get ca() {
        return ca;
      },
    };
    const listenerTls = { ...identity, clientCa: ca, revoked };
    const network = grpcNetwork({ ...conformanceNetworkOptions, channelTls, listenerTls });
    const open = (): RecordedStream => {
      const channel = network.channel(listener.endpoint);
      cleanups.push(() => channel.close());
      const heard = new RecordedStream();
      channel.open('test.Stream/Talk', noOptions, heard).send([Buffer.from('hello')]);
      return heard;
    };
    const earlier = open();
    await until('the stream is open', () => accepted.length === 1);
    if (reason === 'another node is revoked') revoked.add('node/2');
    else ca = first.cert;
    await until('the node closes the connection', () => earlier.closedAs !== undefined);
    const later = open();
    await until('the new stream has closed', () => later.closedAs !== undefined);
    expect(later.closedAs?.message).toMatch(/the certificate of node\/2 was revoked|unable to verify/);
    expect(accepted).toHaveLength(1);
  },
);

test('during the change to TLS, a listener accepts clients without TLS, and a channel connects to every listener', async () => {
  const authority = makeTestAuthority();
  const plaintextAllowed = true;
  const listenerTls = { ...authority.node(1), clientCa: authority.cert };
  const channelTls = { ca: authority.cert, identity: authority.admin('alice') };
  const alice = { type: 'admin', name: 'alice' };
  const both = { listenerTls, channelTls, plaintextAllowed };
  const connections = [
    { listener: both, channel: {}, result: { closedAs: 'ok', identity: undefined } },
    { listener: both, channel: { channelTls }, result: { closedAs: 'ok', identity: alice } },
    { listener: both, channel: both, result: { closedAs: 'ok', identity: alice } },
    { listener: {}, channel: both, result: { closedAs: 'ok', identity: undefined } },
    { listener: { listenerTls }, channel: both, result: { closedAs: 'ok', identity: alice } },
    { listener: { listenerTls }, channel: {}, result: { closedAs: 'unavailable', identity: undefined } },
  ];
  for (const { listener: listenerOptions, channel: channelOptions, result } of connections) {
    const identities: (Identity | undefined)[] = [];
    const accept: StreamAcceptor = ({ identity }, stream) => {
      identities.push(identity);
      return { ...quiet, onEnd: () => stream.close(statusOk) };
    };
    const network = grpcNetwork({ ...conformanceNetworkOptions, ...listenerOptions });
    const listener = await network.listen({
      endpoint: '127.0.0.1:0',
      methods: new Map([['test.Stream/Talk', accept]]),
    });
    const channel = grpcNetwork({ ...conformanceNetworkOptions, ...channelOptions }).channel(listener.endpoint);
    const heard = new RecordedStream();
    channel.open('test.Stream/Talk', noOptions, heard).end();
    await until('the stream has closed', () => heard.closedAs !== undefined);
    expect({ closedAs: heard.closedAs?.name, identity: identities[0] }).toEqual(result);
    channel.close();
    await listener.close(0);
  }
});

test('clients that do not complete their TLS handshakes do not lock out other clients', async () => {
  const authority = makeTestAuthority();
  const listenerTls = { ...authority.node(1), clientCa: authority.cert };
  const listenerLimits = { ...listenerLimitsDefault, connectionsMax: 8 };
  const network = grpcNetwork({ ...conformanceNetworkOptions, listenerTls, listenerLimits });
  const listener = await network.listenFrames({ endpoint: '127.0.0.1:0', accept: () => quiet });
  cleanups.push(() => listener.close(0));
  for (let count = 0; count < 20; count += 1) {
    const silent = connect(hostAndPort(listener.endpoint)).on('error', () => {});
    cleanups.push(() => void silent.destroy());
    await once(silent, 'connect');
  }
  const client = connectTls({ ...hostAndPort(listener.endpoint), ca: Buffer.from(authority.cert) });
  cleanups.push(() => void client.destroy());
  await once(client, 'secureConnect');
});

test('a client with TLS 1.2 cannot renegotiate', async () => {
  const authority = makeTestAuthority();
  const listenerTls = { ...authority.node(1), clientCa: authority.cert };
  const network = grpcNetwork({ ...conformanceNetworkOptions, listenerTls });
  const listener = await network.listenFrames({ endpoint: '127.0.0.1:0', accept: () => quiet });
  cleanups.push(() => listener.close(0));
  const ca = Buffer.from(authority.cert);
  const client = connectTls({ ...hostAndPort(listener.endpoint), ca, maxVersion: 'TLSv1.2' }).resume();
  cleanups.push(() => void client.destroy());
  await once(client, 'secureConnect');
  const outcome = await new Promise((resolve) => {
    client.on('error', resolve);
    setImmediate(() => client.renegotiate({}, resolve));
  });
  expect(outcome).toMatchObject({ code: 'ERR_SSL_NO_RENEGOTIATION' });
});

test('a host name with the text of an identity gives no identity', () => {
  const subjectAltName = 'DNS:"a, URI:odradek://admin/mallory, DNS:b", URI:odradek://admin/alice';
  expect(identityOfCertificate({ subjectAltName } as X509Certificate)).toEqual({ type: 'admin', name: 'alice' });
  const twice = 'URI:odradek://admin/alice, URI:odradek://admin/bob';
  expect(identityOfCertificate({ subjectAltName: twice } as X509Certificate)).toBeUndefined();
});
