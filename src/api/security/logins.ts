/**
 * Logins of clients without a certificate. gRPC clients send their password or their token with each call, in the header
 * `authorization` (RFC 7617, RFC 6750). When a login is no longer valid, its calls and connections end.
 */
import { networkOf } from '../../base/endpoint.ts';
import type { Identity } from '../../base/identity.ts';
import { PeerMemoryBudget } from '../../base/peer-budget.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { statusOf } from '../../base/status.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { refuseStream, type AcceptedStream, type StreamAcceptor, type StreamHandlers } from '../../ports/stream.ts';
import type { TokenVerifier } from '../../ports/token-verifier.ts';
import type { AuditLog } from '../server/audit.ts';
import { EarlyEvents } from '../server/early-events.ts';
import { statusOfProblem, type ApiProblem } from '../server/problems.ts';
import { hostOfPeer, type Login, type Passwords } from './passwords.ts';

interface LoginsOptions {
  readonly passwords: Passwords;
  /** Verifies the tokens of clients; undefined if the node accepts no tokens. */
  readonly tokens: TokenVerifier | undefined;
  readonly clock: Clock;
  readonly audit: AuditLog;
  /** Returns true for a revoked user. This field is undefined if the node has no list of revoked names. */
  readonly isRevoked: ((identity: Identity) => boolean) | undefined;
  readonly onBug: (bug: unknown) => void;
}

interface Session {
  readonly login: Login;
  readonly end: () => void;
}

const rememberedMax = 10_000;
/** How often the node checks that the logins of open calls and connections are still valid. */
const checkMs = 1000;
/**
 * Limits for the memory of messages that arrive before the node has checked the password. `connectionBytesMax` is the
 * limit for all clients of one network together.
 */
const earlyMessageLimits = { connectionBytesMax: 16 * 1024 * 1024, listenerBytesMax: 64 * 1024 * 1024 };
/**
 * Memory that a stored message needs in addition to its bytes. This overhead makes empty messages count towards the
 * memory limit. Flow control does not limit them.
 */
const messageOverheadBytes = 512;

export class Logins {
  readonly #options: LoginsOptions;
  readonly #sessions = new Set<Session>();
  readonly #earlyMessages = new PeerMemoryBudget(earlyMessageLimits);
  /** Logins with tokens. Each key is a hash of the client's address and the token together. */
  readonly #tokens = new Map<string, Login>();
  #timer: Timer | undefined;

  constructor(options: LoginsOptions) {
    this.#options = options;
  }

  get passwords(): Passwords {
    return this.#options.passwords;
  }

  get acceptsTokens(): boolean {
    return this.#options.tokens !== undefined;
  }

  /**
   * Verifies a token, and writes the login to the audit log. If the same address sends the same token again, the node
   * reuses the result of the first verification. `peer` is the address of the client.
   */
  checkToken(token: string, peer: string): Result<Login, ApiProblem> {
    const { tokens, audit, isRevoked, passwords } = this.#options;
    if (tokens === undefined) return refused(noTokens);
    if (!tokens.isReady) return refused(noKeys);
    const written = Buffer.from(`${hostOfPeer(peer)} ${token}`);
    const key = Buffer.from(passwords.functions.digest('sha256', written)).toString('base64');
    const known = this.#tokens.get(key);
    if (known?.isValid() === true) return ok(known);
    const verified = tokens.verify(token);
    const refuse = (why: string): Result<Login, ApiProblem> => {
      audit.onInvalidToken(peer, why);
      return refused({ error: 'authentication-failed', message: `the token is not valid: ${why}; get a new token` });
    };
    if (!verified.ok) return refuse(verified.problem);
    const { value } = verified;
    const identity = { type: 'client', name: value.user } as const;
    const login: Login = {
      user: value.user,
      remainingMs: () => value.remainingMs(),
      isValid: () => value.isValid() && isRevoked?.(identity) !== true,
    };
    if (!login.isValid()) return refuse(`the user ${value.user} was revoked`);
    if (this.#tokens.size >= rememberedMax) this.#tokens.clear();
    this.#tokens.set(key, login);
    audit.onLogin({ identity, peer }, 'token');
    return ok(login);
  }

  /**
   * Calls `end` once, as soon as the login becomes invalid. When the client's connection or RPC has ended, the caller
   * must run the returned function.
   */
  beginSession(login: Login, end: () => void): () => void {
    const session = { login, end };
    this.#sessions.add(session);
    this.#checkLater();
    return () => this.#sessions.delete(session);
  }

  /** Starts the timer for the next check of all logins. The timer runs only while clients are connected. */
  #checkLater(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#options.clock.callAfterMs(checkMs, () => {
      this.#timer = undefined;
      for (const session of this.#sessions) {
        if (session.login.isValid()) continue;
        this.#sessions.delete(session);
        session.end();
      }
      if (this.#sessions.size > 0) this.#checkLater();
    });
  }

  /** Wraps each method so that it checks the password or token of a client without a certificate. */
  accepting(methods: ReadonlyMap<string, StreamAcceptor>): ReadonlyMap<string, StreamAcceptor> {
    return new Map([...methods].map(([method, accept]) => [method, this.#accepting(accept)]));
  }

  #accepting(accept: StreamAcceptor): StreamAcceptor {
    return (incoming, stream) => {
      const { identity, headers, peer } = incoming;
      const { authorization = '' } = headers;
      const token = tokenIn(authorization);
      const password = passwordIn(authorization);
      if (identity?.type !== 'anonymous' || (token ?? password) === undefined) return accept(incoming, stream);
      const open = (login: Login): StreamHandlers => {
        const client = { ...incoming, identity: { type: 'client', name: login.user } } as const;
        return this.#withSession(login, stream, accept(client, stream));
      };
      if (password === undefined) return openIfValid(this.checkToken(token ?? '', peer), stream, open);
      const checked = this.passwords.check(password, peer);
      return checked instanceof Promise
        ? this.#openAfterCheck(checked, networkOf(hostOfPeer(peer)), stream, open)
        : openIfValid(checked, stream, open);
    };
  }

  #openAfterCheck(
    checking: Promise<Result<Login, ApiProblem>>,
    network: string,
    stream: AcceptedStream,
    open: (login: Login) => StreamHandlers,
  ): StreamHandlers {
    const budget = this.#earlyMessages;
    const early = new EarlyEvents();
    let storedBytes = 0;
    let isDecided = false;
    const decide = (checked: Result<Login, ApiProblem>): void => {
      if (isDecided) return;
      isDecided = true;
      budget.release(network, storedBytes);
      early.passTo(openIfValid(checked, stream, open));
    };
    checking.then(decide).catch(this.#options.onBug);
    return {
      onMessage(ownedMessage) {
        early.onMessage(ownedMessage);
        if (isDecided) return;
        const bytes = ownedMessage.length + messageOverheadBytes;
        storedBytes += bytes;
        if (!budget.reserve(network, bytes)) decide(refused(tooManyEarlyBytes));
      },
      onCredit: () => early.onCredit(),
      onEnd: () => early.onEnd(),
      onClose: (status) => early.onClose(status),
    };
  }

  #withSession(login: Login, stream: AcceptedStream, handlers: StreamHandlers): StreamHandlers {
    const end = this.beginSession(login, () => stream.close(loginEnded));
    return {
      onMessage: (ownedMessage) => handlers.onMessage(ownedMessage),
      onCredit: () => handlers.onCredit(),
      onEnd: () => handlers.onEnd(),
      onClose(status) {
        end();
        handlers.onClose(status);
      },
    };
  }
}

function passwordIn(authorization: string): Parameters<Passwords['check']>[0] | undefined {
  const [, encoded = ''] = /^basic ([\w+/=-]+)$/i.exec(authorization) ?? [];
  const [, user, password] = /^([^:]+):(.*)$/s.exec(Buffer.from(encoded, 'base64').toString()) ?? [];
  return user === undefined || password === undefined ? undefined : { user, password };
}

function tokenIn(authorization: string): string | undefined {
  return /^bearer ([\w.~+/=-]+)$/i.exec(authorization)?.[1];
}

function openIfValid(
  login: Result<Login, ApiProblem>,
  stream: AcceptedStream,
  open: (login: Login) => StreamHandlers,
): StreamHandlers {
  return login.ok ? open(login.value) : refuseStream(stream, statusOfProblem(login.problem));
}

/**
 * The status of a call whose login has ended. The code `unavailable` makes clients retry. A retry with the old password
 * or token fails with AUTHENTICATION_FAILED.
 */
const loginEnded = statusOf(
  'unavailable',
  'the token of this client has expired, or the password of the user was changed; repeat the call with a new token or password',
);

const noTokens: ApiProblem = {
  error: 'authentication-failed',
  message: 'this node accepts no tokens, because the setting security.token_issuer is empty',
};

const noKeys: ApiProblem = {
  error: 'node-starting',
  message: 'this node cannot check tokens yet, because the token issuer has not answered; retry',
  retryAfterMs: 1000,
};

const tooManyEarlyBytes: ApiProblem = {
  error: 'limit-reached',
  message: 'too many requests are waiting for a password check on this node; retry',
  retryAfterMs: 100,
};
