import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, get } from 'node:https';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { HttpListener, type HttpListenOptions } from '../../../src/adapters/http/listener.ts';
import { hostAndPort } from '../../../src/base/endpoint.ts';
import type { Identity } from '../../../src/base/identity.ts';
import { silentLog } from '../../conformance/stream-grpc-fixture.ts';
import { makeTestAuthority, type KeyAndCertificate } from '../certificates.ts';

async function open(options: Pick<HttpListenOptions, 'pages'> & Partial<HttpListenOptions>): Promise<HttpListener> {
  const usual = { endpoint: '0.0.0.0:0', connectionsMax: 32, eventLog: silentLog, security: undefined };
  const listener = new HttpListener({ ...usual, ...options });
  await listener.listen();
  return listener;
}

test('a client that keeps many connections open does not lock out other clients', async () => {
  const page = () => ({ status: 200, contentType: 'text/plain', text: 'ok' }) as const;
  const pages = await open({ endpoint: '127.0.0.1:0', pages: { '/healthz': page } });
  const silent = Array.from({ length: 100 }, () => connect(hostAndPort(pages.endpoint)).on('error', () => {}));
  await Promise.all(silent.map((socket) => once(socket, 'connect')));
  const response = await fetch(`http://${pages.endpoint}/healthz`, { signal: AbortSignal.timeout(2_000) });
  expect(await response.text()).toBe('ok');
  for (const socket of silent) socket.destroy();
  pages.close();
});

test('beyond loopback, the pages use TLS, and only public pages work without a certificate and a permission', async () => {
  const authority = makeTestAuthority();
  const page = () => ({ status: 200, contentType: 'text/plain', text: 'ok' }) as const;
  const tls = { ...authority.node(1), clientCa: authority.cert };
  const mayRead = (identity: Identity) => identity.type === 'admin';
  const security = { tls, publicPaths: ['/healthz'], mayRead };
  const pages = await open({ pages: { '/healthz': page, '/metrics': page }, security });
  const { port } = hostAndPort(pages.endpoint);
  const statusOf = async (path: string, client?: KeyAndCertificate): Promise<number | undefined> => {
    const identity = client && { cert: Buffer.from(client.cert), key: Buffer.from(client.key) };
    const request = get({ host: '127.0.0.1', port, path, ca: Buffer.from(authority.cert), agent: false, ...identity });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    response.resume();
    return response.statusCode;
  };
  expect(await statusOf('/healthz')).toBe(200);
  expect(await statusOf('/metrics')).toBe(401);
  expect(await statusOf('/healthz', authority.client('shop'))).toBe(200);
  expect(await statusOf('/metrics', authority.client('shop'))).toBe(403);
  expect(await statusOf('/metrics', authority.admin('prometheus'))).toBe(200);
  pages.close();
});

test('an open connection ends after its certificate was revoked', async () => {
  const authority = makeTestAuthority();
  const revoked = new Set<string>();
  const tls = { ...authority.node(1), clientCa: authority.cert, revoked };
  const page = () => ({ status: 200, contentType: 'text/plain', text: 'ok' }) as const;
  const security = { tls, publicPaths: [], mayRead: () => true };
  const pages = await open({ pages: { '/metrics': page }, security });
  const { port } = hostAndPort(pages.endpoint);
  const { cert, key } = authority.admin('prometheus');
  const agent = new Agent({ keepAlive: true });
  const identity = { ca: Buffer.from(authority.cert), cert: Buffer.from(cert), key: Buffer.from(key) };
  const request = get({ host: '127.0.0.1', port, path: '/metrics', agent, ...identity });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  response.resume();
  const closed = once(response.socket, 'close');
  revoked.add('admin/prometheus');
  await closed;
  pages.close();
});

test('a client can send each request directly after the previous response, on one connection', async () => {
  const authority = makeTestAuthority();
  const page = () => ({ status: 200, contentType: 'text/plain', text: 'ok'.repeat(20_000) }) as const;
  const tls = { ...authority.node(1), clientCa: authority.cert };
  const pages = await open({
    pages: { '/healthz': page },
    security: { tls, publicPaths: ['/healthz'], mayRead: () => false },
  });
  const { port } = hostAndPort(pages.endpoint);
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ca: Buffer.from(authority.cert) });
  const sockets = new Set<unknown>();
  const requests = Array.from({ length: 100 }, () => get({ host: '127.0.0.1', port, path: '/healthz', agent }));
  await Promise.all(
    requests.map(async (request) => {
      const [response] = (await once(request, 'response')) as [IncomingMessage];
      sockets.add(response.socket);
      await once(response.resume(), 'end');
    }),
  );
  expect(sockets.size).toBe(1);
  pages.close();
});
