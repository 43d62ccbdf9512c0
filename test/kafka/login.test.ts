/**
 * Kafka clients log in with tokens (OAUTHBEARER), and log in again on the same connection.
 */
import { beforeEach, expect, test } from 'vitest';
import { nodePasswordHash } from '../../src/adapters/password-hash.ts';
import { Logins } from '../../src/api/security/logins.ts';
import { Passwords } from '../../src/api/security/passwords.ts';
import { AuditLog } from '../../src/api/server/audit.ts';
import { ok, refused } from '../../src/base/result.ts';
import { ConnectionLogin } from '../../src/kafka/login.ts';
import { ManualClock } from '../api/memory-call.ts';
import { silentLog } from '../conformance/stream-grpc-fixture.ts';

let clock: ManualClock;
let isClosed: boolean;
let login: ConnectionLogin;

/** Tokens have the form `user-seconds`. */
function verify(token: string) {
  const [user = '', seconds = '0'] = token.split('-');
  const endsAtMs = Number(seconds) * 1000;
  const remainingMs = () => endsAtMs - clock.monotonicMs();
  return remainingMs() > 0 ? ok({ user, remainingMs, isValid: () => remainingMs() > 0 }) : refused('it has expired');
}

beforeEach(() => {
  clock = new ManualClock();
  isClosed = false;
  const shared = { clock, audit: new AuditLog(silentLog, () => 0), isRevoked: undefined };
  const metadata = { find: () => refused({ error: 'node-starting', message: 'the test has no metadata' } as const) };
  const passwords = new Passwords({ ...shared, functions: nodePasswordHash, metadata });
  login = new ConnectionLogin({
    incoming: { identity: { type: 'anonymous' }, peer: '10.0.0.1:5000' },
    logins: new Logins({
      ...shared,
      passwords,
      tokens: { isReady: true, verify },
      onBug: (bug) => expect.unreachable(String(bug)),
    }),
    connectAs: () => undefined,
    onInvalid: () => (isClosed = true),
  });
});

async function logIn(message: string): Promise<number | string | undefined> {
  expect(login.choose('OAUTHBEARER', 1)).toBe(true);
  const reply = await login.continue(Buffer.from(message));
  return reply.ok ? reply.value.login?.remainingMs?.() : reply.problem;
}

test('a client logs in again before its token expires, and its connection ends with the last token', async () => {
  expect(login.mechanisms).toContain('OAUTHBEARER');
  expect(await logIn('n,,\u0001auth=Bearer alice-11\u0001\u0001')).toBe(10_000);
  expect(login.identity).toEqual({ type: 'client', name: 'alice' });
  clock.advance(9_000);
  expect(await logIn('n,a=alice,\u0001host=node1\u0001port=9092\u0001auth=Bearer alice-21\u0001\u0001')).toBe(11_000);
  clock.advance(10_000);
  expect(isClosed).toBe(false);
  clock.advance(2_000);
  expect(isClosed).toBe(true);
});

test('a client cannot log in again as another user', async () => {
  await logIn('n,,\u0001auth=Bearer alice-11\u0001\u0001');
  expect(await logIn('n,,\u0001auth=Bearer bob-11\u0001\u0001')).toMatch(/belongs to the user alice/);
  expect(login.identity).toEqual({ type: 'client', name: 'alice' });
  expect(isClosed).toBe(true);
});

test('a login of a closed connection opens no session', async () => {
  login.end();
  expect(await logIn('n,,\u0001auth=Bearer alice-11\u0001\u0001')).toBeUndefined();
  expect(login.identity).toEqual({ type: 'anonymous' });
});

test('a node without metadata does not report a wrong password, so that the client tries another broker', async () => {
  expect(login.choose('PLAIN', 1)).toBe(true);
  expect(await login.continue(Buffer.from('\0alice\0correct horse'))).toEqual(refused(undefined));
  expect(login.choose('SCRAM-SHA-256', 1)).toBe(true);
  const begun = await login.continue(Buffer.from('n,,n=alice,r=abc'));
  const nonce = /r=([^,]+)/.exec(begun.ok ? begun.value.message : '')?.[1];
  const proof = Buffer.alloc(32).toString('base64');
  expect(await login.continue(Buffer.from(`c=biws,r=${nonce},p=${proof}`))).toEqual(refused(undefined));
  expect(isClosed).toBe(true);
});

test.each([
  ['n,,\u0001auth=Bearer alice-1\u0001\u0001', /has expired/],
  ['n,a=root,\u0001auth=Bearer alice-11\u0001\u0001', /another user/],
  ['n,,\u0001auth=Basic alice-11\u0001\u0001', /contains no token/],
  ['alice-11', /contains no token/],
])('the login %j fails, and the connection ends', async (message, problem) => {
  expect(await logIn(message)).toMatch(problem);
  expect(isClosed).toBe(true);
  expect(login.identity).toEqual({ type: 'anonymous' });
});
