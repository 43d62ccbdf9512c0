import { expect, test } from 'vitest';
import { NodeClock } from '../../src/adapters/clock.ts';
import { nodePasswordHash } from '../../src/adapters/password-hash.ts';
import { GuessLimit } from '../../src/api/security/guess-limit.ts';
import { Logins } from '../../src/api/security/logins.ts';
import { Passwords } from '../../src/api/security/passwords.ts';
import type { MetadataClient } from '../../src/api/metadata/client.ts';
import { hashPassword, saltUser, withSaltUser } from '../../src/api/security/scram.ts';
import { AuditLog } from '../../src/api/server/audit.ts';
import { revocationName, type Identity } from '../../src/base/identity.ts';
import { ok, refused } from '../../src/base/result.ts';
import { credentialKey } from '../../src/metadata/access.ts';
import { emptyImage } from '../../src/metadata/image.ts';
import type { PasswordHash } from '../../src/ports/password-hash.ts';
import type { StreamAcceptor } from '../../src/ports/stream.ts';
import type { TokenVerifier } from '../../src/ports/token-verifier.ts';
import type { MetadataQuorum } from '../../src/quorum/metadata-quorum.ts';
import { silentLog } from '../conformance/stream-grpc-fixture.ts';
import { ManualClock, MemoryCall, RecordedEvents } from './memory-call.ts';

test('an attacker cannot try more passwords with other IPv6 addresses of the same network', () => {
  const limit = new GuessLimit(new ManualClock());
  for (let guess = 1; guess <= 30; guess += 1) {
    expect(limit.isReached(`2001:db8::${guess}`, 'alice')).toBe(false);
    limit.onWrongPassword(`2001:db8::${guess}`, 'alice');
  }
  expect(limit.isReached('2001:db8::5:6:7:8', 'alice')).toBe(true);
  expect(limit.isReached('[2001:db8:0:0:1::]', 'alice')).toBe(true);
  expect(limit.isReached('2001:db8:0:1::1', 'alice')).toBe(false);
  limit.onWrongPassword('::ffff:10.0.0.1', 'alice');
  expect(limit.isReached('::ffff:10.0.0.1', 'alice')).toBe(false);
});

test('an attacker cannot try more passwords of a user after wrong passwords of many other users', () => {
  const limit = new GuessLimit(new ManualClock());
  for (let guess = 1; guess <= 30; guess += 1) limit.onWrongPassword('10.0.0.1', 'alice');
  for (let user = 1; user <= 20_000; user += 1) limit.onWrongPassword('10.0.0.1', `user-${user}`);
  expect(limit.isReached('10.0.0.1', 'alice')).toBe(true);
});

/** The test does not need a slow hash function. */
const functions: PasswordHash = {
  ...nodePasswordHash,
  derive: (hash, { password, salt }) =>
    Promise.resolve(nodePasswordHash.authenticate(hash, salt, Buffer.from(password))),
};

/** Returns metadata with these users and their passwords. */
async function metadataWith(users: Readonly<Record<string, string>>): Promise<Pick<MetadataClient, 'find'>> {
  const credentials = emptyImage.credentials.edit();
  for (const [user, password] of Object.entries(users)) {
    const hashes = await hashPassword(functions, { user, password });
    for (const credential of withSaltUser(functions, emptyImage, hashes))
      credentials.set(credentialKey(credential), credential);
  }
  const image = { ...emptyImage, credentials: credentials.finish() };
  return { find: () => ok({ image, onChange: () => () => {} } as unknown as MetadataQuorum) };
}

function passwordsWith(options: Partial<ConstructorParameters<typeof Passwords>[0]>): Passwords {
  return new Passwords({
    functions,
    metadata: { find: () => refused({ error: 'node-starting', message: 'the test has no metadata' }) },
    clock: new NodeClock(),
    audit: new AuditLog(silentLog, () => 0),
    isRevoked: undefined,
    ...options,
  });
}

function loginsWith(options: Partial<ConstructorParameters<typeof Logins>[0]>): Logins {
  return new Logins({
    passwords: passwordsWith({}),
    tokens: undefined,
    clock: new NodeClock(),
    audit: new AuditLog(silentLog, () => 0),
    isRevoked: undefined,
    onBug: (bug) => expect.unreachable(String(bug)),
    ...options,
  });
}

async function errorOf(passwords: Passwords, password: string, peer: string): Promise<string | undefined> {
  const checked = await passwords.check({ user: 'alice', password }, peer);
  return checked.ok ? undefined : checked.problem.error;
}

test('an attacker cannot find the password that another client uses, and does not disturb this client', async () => {
  const passwords = passwordsWith({ metadata: await metadataWith({ alice: 'correct horse' }) });
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:5000')).toBeUndefined();
  for (let guess = 1; guess <= 30; guess += 1)
    expect(await errorOf(passwords, `guess ${guess}`, '10.0.0.1:6000')).toBe('authentication-failed');
  expect(await errorOf(passwords, 'guess 31', '10.0.0.1:6000')).toBe('limit-reached');
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:6000')).toBe('limit-reached');
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:5000')).toBeUndefined();
  expect(await errorOf(passwords, 'correct horse', '10.0.0.2:6000')).toBeUndefined();
});

test('a program that repeats an outdated password does not block other programs at its address', async () => {
  const passwords = passwordsWith({ metadata: await metadataWith({ alice: 'correct horse' }) });
  for (let attempt = 1; attempt <= 100; attempt += 1)
    expect(await errorOf(passwords, 'outdated horse', `10.0.0.1:${attempt}`)).toBe('authentication-failed');
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:5000')).toBeUndefined();
});

/** Returns a function that starts logins whose checks never end. The function returns how many of these logins wait. */
async function stalledLogins(): Promise<(peers: readonly string[]) => number> {
  const derive: PasswordHash['derive'] = () => new Promise(() => {});
  const passwords = passwordsWith({ functions: { ...functions, derive }, metadata: await metadataWith({}) });
  return (peers) =>
    peers.filter((peer) => passwords.check({ user: 'alice', password: 'guess' }, peer) instanceof Promise).length;
}

function peersOf(count: number, hostOf: (index: number) => string): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${hostOf(index + 1)}:5000`);
}

test('all addresses of an IPv6 network share one limit for waiting logins', async () => {
  const countWaiting = await stalledLogins();
  expect(countWaiting(peersOf(500, (index) => `2001:db8::${index}`))).toBe(100);
  expect(countWaiting(['2001:db8:0:1::1:5000'])).toBe(1);
});

test('the waiting logins of a node have a limit, and 100 networks cannot use it up', async () => {
  const countWaiting = await stalledLogins();
  let waiting = 0;
  for (let host = 1; host <= 100; host += 1) waiting += countWaiting(peersOf(100, () => `10.0.0.${host}`));
  expect(countWaiting(['10.0.1.1:5000'])).toBe(1);
  waiting += 1 + countWaiting(peersOf(5000, (index) => `2001:db8:${index}::1`));
  expect(waiting).toBe(2000);
});

test('a login that has been checked no longer counts as waiting', async () => {
  const passwords = passwordsWith({ metadata: await metadataWith({}), clock: new ManualClock() });
  for (let index = 1; index <= 2100; index += 1) {
    const checked = await passwords.check({ user: `user-${index}`, password: 'guess' }, '10.0.0.1:5000');
    expect(checked).toMatchObject({ problem: { error: 'authentication-failed' } });
  }
});

test('a very long password is rejected without waiting for a check', async () => {
  const passwords = passwordsWith({ metadata: await metadataWith({ alice: 'correct horse' }) });
  const checked = passwords.check({ user: 'alice', password: 'a'.repeat(1025) }, '10.0.0.1:5000');
  expect(checked).toMatchObject({ problem: { error: 'authentication-failed' } });
});

test('a stopping node does not reject a correct password as wrong', async () => {
  const { find } = await metadataWith({ alice: 'correct horse' });
  let isStopping = false;
  const stopping = refused({ error: 'node-stopping', message: 'this node is stopping' } as const);
  const passwords = passwordsWith({ metadata: { find: () => (isStopping ? stopping : find()) } });
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:5000')).toBeUndefined();
  isStopping = true;
  for (const peer of ['10.0.0.1:5000', '10.0.0.1:6000'])
    expect(await errorOf(passwords, 'correct horse', peer)).toBe('node-stopping');
});

test('a password that changes during its check gives no access', async () => {
  let metadata = await metadataWith({ alice: 'correct horse' });
  const changed = await metadataWith({ alice: 'another horse' });
  const derive: PasswordHash['derive'] = (hash, options) => {
    metadata = changed;
    return functions.derive(hash, options);
  };
  const passwords = passwordsWith({ functions: { ...functions, derive }, metadata: { find: () => metadata.find() } });
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:5000')).toBe('authentication-failed');
});

test('the audit log contains one login for each address and credential', async () => {
  let metadata = await metadataWith({ alice: 'correct horse' });
  const log = new RecordedEvents();
  const passwords = passwordsWith({ metadata: { find: () => metadata.find() }, audit: new AuditLog(log, () => 0) });
  const loginsAfter = async (peer: string) => {
    expect(await errorOf(passwords, 'correct horse', peer)).toBeUndefined();
    return log.events.length;
  };
  expect(await loginsAfter('10.0.0.1:5000')).toBe(1);
  expect(await loginsAfter('10.0.0.1:6000')).toBe(1);
  expect(await loginsAfter('10.0.0.2:5000')).toBe(2);
  metadata = await metadataWith({ alice: 'correct horse' });
  expect(await loginsAfter('10.0.0.2:5000')).toBe(3);
});

test('a revoked user cannot log in, and its open connections end', async () => {
  const revoked = new Set<string>();
  const isRevoked = (identity: Identity) => revoked.has(revocationName(identity) ?? '');
  const passwords = passwordsWith({ metadata: await metadataWith({ alice: 'correct horse' }), isRevoked });
  const login = await passwords.check({ user: 'alice', password: 'correct horse' }, '10.0.0.1:5000');
  if (!login.ok) throw new Error('the password is correct');
  const ended = new Promise<void>((resolve) => void loginsWith({ passwords }).beginSession(login.value, resolve));
  revoked.add('client/alice');
  await ended;
  expect(await errorOf(passwords, 'correct horse', '10.0.0.1:5000')).toBe('authentication-failed');
});

test('all nodes return the same salt for a user that does not exist', async () => {
  const metadata = await metadataWith({ alice: 'correct horse' });
  const [first, second] = [passwordsWith({ metadata }), passwordsWith({ metadata })];
  const saltOf = (passwords: Passwords, user: string) =>
    /s=([^,]+)/.exec(passwords.beginScram('SCRAM-SHA-512').begin(`n,,n=${user},r=abc`) ?? '')?.[1];
  expect(saltOf(first, 'bob')).toBeDefined();
  expect(saltOf(first, 'bob')).toBe(saltOf(second, 'bob'));
  expect(saltOf(first, 'bob')).not.toBe(saltOf(first, 'carol'));
});

test('a password of the user for salts is never valid, because the list of users does not contain this user', async () => {
  const passwords = passwordsWith({ metadata: await metadataWith({ [saltUser]: 'correct horse' }) });
  const login = await passwords.check({ user: saltUser, password: 'correct horse' }, '10.0.0.1:5000');
  expect(login.ok).toBe(false);
});

/** Returns a call of an anonymous client with this header. */
function callWith(logins: Logins, authorization: string, accept: StreamAcceptor): MemoryCall {
  const accepting = logins.accepting(new Map([['Service/Method', accept]])).get('Service/Method');
  if (accepting === undefined) throw new Error('the method exists');
  return new MemoryCall(accepting, {
    identity: { type: 'anonymous' },
    peer: '10.0.0.1:5000',
    headers: { authorization },
  });
}

test.each([
  ['large', { bytes: 8 * 1024 * 1024, count: 5 }],
  ['empty', { bytes: 0, count: 100_000 }],
])('a client cannot fill the memory with %s messages while the node checks its password', async (_kind, flood) => {
  const logins = loginsWith({ passwords: passwordsWith({ metadata: await metadataWith({}) }) });
  const callAs = (user: string) =>
    callWith(logins, `Basic ${Buffer.from(`${user}:wrong password`).toString('base64')}`, () => expect.unreachable());
  const call = callAs('alice');
  const message = new Uint8Array(flood.bytes);
  for (let count = 0; count < flood.count; count += 1) call.message(message);
  expect(call.status?.name).toBe('resource-exhausted');
  expect(call.releasedBytes).toBe(flood.count * flood.bytes);
  // The memory is free again for the next call from the same address.
  expect((await callAs('bob').message(message).closed()).name).toBe('unauthenticated');
});

/** Accepts each token as the name of its user, until `expired` contains the user. */
function tokensUntil(expired: ReadonlySet<string>): TokenVerifier {
  return {
    isReady: true,
    verify: (user) =>
      expired.has(user)
        ? refused('it has expired')
        : ok({ user, isValid: () => !expired.has(user), remainingMs: () => 1000 }),
  };
}

test('an open call ends when its token expires, and the same token gives no access later', async () => {
  const clock = new ManualClock();
  const expired = new Set<string>();
  const logins = loginsWith({ tokens: tokensUntil(expired), clock });
  const users: unknown[] = [];
  const accept: StreamAcceptor = ({ identity }) => {
    users.push(identity);
    return { onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} };
  };
  const call = callWith(logins, 'Bearer alice', accept);
  clock.advance(10_000);
  expect(call.status).toBeUndefined();
  expired.add('alice');
  clock.advance(1000);
  expect(call.status?.name).toBe('unavailable');
  expect(callWith(logins, 'Bearer alice', accept).status?.name).toBe('unauthenticated');
  expect(users).toEqual([{ type: 'client', name: 'alice' }]);
});

test('a revoked user cannot log in with a token, and its open calls end', () => {
  const clock = new ManualClock();
  const revoked = new Set<string>();
  const isRevoked = (identity: Identity) => revoked.has(revocationName(identity) ?? '');
  const logins = loginsWith({ tokens: tokensUntil(new Set()), clock, isRevoked });
  let ends = 0;
  const login = logins.checkToken('alice', '10.0.0.1:5000');
  if (!login.ok) throw new Error('the token is valid');
  logins.beginSession(login.value, () => (ends += 1));
  revoked.add('client/alice');
  for (let second = 0; second < 3; second += 1) clock.advance(1000);
  expect(ends).toBe(1);
  expect(logins.checkToken('alice', '10.0.0.1:5000').ok).toBe(false);
  expect(logins.checkToken('bob', '10.0.0.1:5000').ok).toBe(true);
});

test('a token cannot replace the identity of a certificate, and a node without an issuer accepts no token', () => {
  const seen: unknown[] = [];
  const accept: StreamAcceptor = ({ identity }) => {
    seen.push(identity);
    return { onMessage() {}, onCredit() {}, onEnd() {}, onClose() {} };
  };
  const accepting = loginsWith({ tokens: tokensUntil(new Set()) }).accepting(new Map([['Service/Method', accept]]));
  const bob: Identity = { type: 'client', name: 'bob' };
  const method = accepting.get('Service/Method') ?? accept;
  const call = new MemoryCall(method, { identity: bob, headers: { authorization: 'Bearer alice' } });
  expect(seen).toEqual([bob]);
  expect(call.status).toBeUndefined();
  expect(callWith(loginsWith({}), 'Bearer alice', accept).status?.name).toBe('unauthenticated');
});

test('a node without the keys of the issuer asks the client to retry, and does not reject the token', () => {
  const logins = loginsWith({
    tokens: { isReady: false, verify: () => expect.unreachable() },
    clock: new ManualClock(),
  });
  expect(logins.checkToken('alice', '10.0.0.1:5000')).toMatchObject({ problem: { error: 'node-starting' } });
});
