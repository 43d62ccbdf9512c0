/**
 * Checks passwords. gRPC clients send their password with each call, so the node remembers the passwords that it has
 * checked.
 */
import { ClientShares } from '../../base/client-shares.ts';
import { networkOf } from '../../base/endpoint.ts';
import { isUserName, type Identity } from '../../base/identity.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { ComputationLimiter } from '../../base/semaphore.ts';
import { credentialKey, type ScramCredential, type ScramMechanism } from '../../metadata/access.ts';
import type { Clock } from '../../ports/clock.ts';
import type { PasswordHash } from '../../ports/password-hash.ts';
import type { MetadataClient } from '../metadata/client.ts';
import type { AuditLog } from '../server/audit.ts';
import type { ApiProblem } from '../server/problems.ts';
import { hostOfCaller } from '../server/request-context.ts';
import { GuessLimit } from './guess-limit.ts';
import { impossibleCredential, matchesPassword, saltUser, ScramExchange, scramMechanisms } from './scram.ts';

interface PasswordsOptions {
  readonly functions: PasswordHash;
  readonly metadata: Pick<MetadataClient, 'find'>;
  readonly clock: Clock;
  readonly audit: AuditLog;
  /** Returns true for a revoked user. This field is undefined if the node has no list of revoked names. */
  readonly isRevoked: ((identity: Identity) => boolean) | undefined;
}

type NamedCredential = Pick<ScramCredential, 'user' | 'mechanism'>;

/** A client that has proved its identity with a password or a token. */
export interface Login {
  readonly user: string;
  /** Returns false after the end of the login, for example because the password has changed. */
  isValid(): boolean;
  /** Returns the time until the login ends; undefined if the login has no time limit. */
  remainingMs?(): number;
}

interface TypedPassword {
  readonly user: string;
  readonly password: string;
}

/** The stored result of a password check. */
interface CheckedLogin {
  readonly credential: ScramCredential;
  readonly isCorrect: boolean;
}

const rememberedMax = 10_000;
/** Maximum number of logins that can wait for a password check: per client network (`networkOf`), and in total. */
const waitingMax = 100;
const totalWaitingMax = 2000;
/**
 * The lower limit per network that applies while at least half of `totalWaitingMax` is used. A few networks therefore
 * cannot block all others.
 */
const crowdedWaitingMax = 2;
/**
 * Higher than the 256 characters that `SetPassword` accepts, because an imported hash can belong to a longer password.
 */
const passwordLengthMax = 1024;
const secretBytes = 32;

export class Passwords {
  readonly #options: PasswordsOptions;
  readonly #secret: Uint8Array;
  /** The results of password checks. The keys are hashes of the user name and the password (`#keyOf`). */
  readonly #checked = new Map<string, CheckedLogin>();
  /** The hash of the last correct login of each connection. The keys have the form `address:port`. */
  readonly #connections = new Map<string, string>();
  /** The addresses and credentials whose logins are already in the audit log. */
  readonly #audited = new Set<string>();
  /** Pauses after each check of a password, so that wrong passwords cannot use a whole processor. */
  readonly #limiter: ComputationLimiter;
  readonly #guesses: GuessLimit;
  /** Number of waiting logins of each network. */
  readonly #waiting = new ClientShares();
  #totalWaiting = 0;

  get functions(): PasswordHash {
    return this.#options.functions;
  }

  constructor(options: PasswordsOptions) {
    this.#options = options;
    this.#secret = options.functions.secretBytes(secretBytes);
    this.#guesses = new GuessLimit(options.clock);
    this.#limiter = new ComputationLimiter(options.clock);
  }

  /**
   * Returns the result of a login if the node can find it without hashing the password. `peer` is the address of the
   * client.
   *
   * If an address has sent too many wrong passwords for a user, the node blocks new logins of this user from this
   * address. Even the correct password is rejected. Otherwise, an attacker could continue to try passwords. Connections
   * on which the user has already logged in can continue.
   */
  #findResult(login: TypedPassword, peer: string): Result<Login, ApiProblem> | undefined {
    const { user, password } = login;
    if (!isUserName(user) || password.length > passwordLengthMax) return refused(wrongPassword);
    // While the node starts or stops, the node has no metadata, and cannot check passwords.
    const metadata = this.#options.metadata.find();
    if (!metadata.ok) return metadata;
    const key = this.#keyOf(login);
    const checked = this.#checked.get(key);
    const isCorrect = checked?.isCorrect === true && this.#isCurrent(checked.credential);
    const isOpen = this.#connections.get(peer) === key;
    if (isCorrect && isOpen) return ok(this.#auditedLogin(checked.credential, peer));
    if (!isOpen) this.#connections.delete(peer);
    if (this.#guesses.isReached(hostOfPeer(peer), user)) return refused(tooManyGuesses);
    if (isCorrect) {
      this.#rememberConnection(peer, key);
      return ok(this.#auditedLogin(checked.credential, peer));
    }
    // If a client repeats the same wrong password, the node counts it only once. The client may simply be a program
    // with an outdated password.
    const isWrong = checked?.isCorrect === false && this.#isEqual(checked.credential, this.#credentialOf(user));
    return isWrong ? refused(wrongPassword) : undefined;
  }

  /**
   * Returns a promise only if the password must be hashed. In all other cases, the method returns the result
   * synchronously. Most calls of an attacker need no hashing, so they are cheap for the node. `peer` is the address of
   * the client.
   */
  check(login: TypedPassword, peer: string): Result<Login, ApiProblem> | Promise<Result<Login, ApiProblem>> {
    const known = this.#findResult(login, peer);
    if (known !== undefined) return known;
    const network = networkOf(hostOfPeer(peer));
    const waiting = this.#waiting.usedBy(network);
    if (waiting >= waitingMax) return refused(tooManyLogins);
    if (this.#totalWaiting >= (waiting < crowdedWaitingMax ? totalWaitingMax : totalWaitingMax / 2))
      return refused(tooManyLoginsInTotal);
    // While this login waited, the node may have checked the same password for another login.
    return this.#inTurn(network, async () => this.#findResult(login, peer) ?? this.#verify(login, peer));
  }

  async #verify(login: TypedPassword, peer: string): Promise<Result<Login, ApiProblem>> {
    const { functions, audit } = this.#options;
    const { user, password } = login;
    const credential = this.#credentialOf(user);
    const isCorrect = await matchesPassword(functions, credential, password);
    const key = this.#keyOf(login);
    if (this.#checked.size >= rememberedMax) this.#checked.clear();
    this.#checked.set(key, { credential, isCorrect });
    if (!isCorrect) {
      this.#guesses.onWrongPassword(hostOfPeer(peer), user);
      audit.onFailedLogin(peer, user);
      return refused(wrongPassword);
    }
    // If the password has changed during the check, `#findResult` ignores the stored result, and the node checks the
    // password again.
    return this.#findResult(login, peer) ?? this.#verify(login, peer);
  }

  /** Returns the login, and writes it to the audit log once for each address and credential. */
  #auditedLogin(credential: ScramCredential, peer: string): Login {
    const { user, storedKey } = credential;
    const key = `${hostOfPeer(peer)} ${user} ${Buffer.from(storedKey).toString('base64')}`;
    if (!this.#audited.has(key)) {
      if (this.#audited.size >= rememberedMax) this.#audited.clear();
      this.#audited.add(key);
      this.#options.audit.onLogin({ identity: { type: 'client', name: user }, peer }, 'password');
    }
    return this.#loginWith(credential);
  }

  #loginWith(credential: ScramCredential): Login {
    return { user: credential.user, isValid: () => this.#isCurrent(credential) };
  }

  #rememberConnection(peer: string, key: string): void {
    if (this.#connections.size >= rememberedMax) this.#connections.clear();
    this.#connections.set(peer, key);
  }

  /** Checks the second message of a SCRAM login. `peer` is the address of the client, and `reply` is the last message to the client. */
  finishScram(
    exchange: ScramExchange,
    message: string,
    peer: string,
  ): Result<{ readonly login: Login; readonly reply: string }, ApiProblem> {
    const { audit } = this.#options;
    const { user } = exchange;
    const host = hostOfPeer(peer);
    if (this.#guesses.isReached(host, user)) return refused(tooManyGuesses);
    const finished = exchange.finish(message);
    // The password can change between the two messages of the client.
    if (finished === undefined || !this.#isCurrent(finished.credential)) {
      const metadata = this.#options.metadata.find();
      if (!metadata.ok) return metadata;
      this.#guesses.onWrongPassword(host, user);
      audit.onFailedLogin(peer, user);
      return refused(wrongPassword);
    }
    audit.onLogin({ identity: { type: 'client', name: user }, peer }, 'password');
    return ok({ login: this.#loginWith(finished.credential), reply: finished.reply });
  }

  beginScram(mechanism: ScramMechanism): ScramExchange {
    const { functions } = this.#options;
    const credentialOf = (user: string): ScramCredential =>
      this.#find({ user, mechanism }) ?? this.#impossible(user, mechanism);
    return new ScramExchange({ functions, mechanism, credentialOf });
  }

  #find({ user, mechanism }: NamedCredential): ScramCredential | undefined {
    // Clients must not log in as `saltUser`. The list of users does not contain this user, so administrators would not
    // notice its password.
    if (user === saltUser) return undefined;
    if (this.#options.isRevoked?.({ type: 'client', name: user }) === true) return undefined;
    return this.#inMetadata({ user, mechanism });
  }

  #inMetadata(named: NamedCredential): ScramCredential | undefined {
    const metadata = this.#options.metadata.find();
    return metadata.ok ? metadata.value.image.credentials.get(credentialKey(named)) : undefined;
  }

  #credentialOf(user: string): ScramCredential {
    return scramMechanisms.flatMap((mechanism) => this.#find({ user, mechanism }) ?? [])[0] ?? this.#impossible(user);
  }

  #impossible(user: string, mechanism: ScramMechanism = 'SCRAM-SHA-256'): ScramCredential {
    const secret = this.#inMetadata({ user: saltUser, mechanism: 'SCRAM-SHA-256' })?.storedKey ?? this.#secret;
    return impossibleCredential(this.#options.functions, secret, { user, mechanism });
  }

  #isCurrent(credential: ScramCredential): boolean {
    const current = this.#find(credential);
    return current !== undefined && this.#isEqual(current, credential);
  }

  #isEqual(one: ScramCredential, other: ScramCredential): boolean {
    return this.#options.functions.isEqual(one.storedKey, other.storedKey);
  }

  #keyOf({ user, password }: TypedPassword): string {
    const text = Buffer.from(JSON.stringify([user, password]));
    return Buffer.from(this.#options.functions.authenticate('sha256', this.#secret, text)).toString('base64');
  }

  /** Queues a password check and runs it. Clients from different networks take turns. */
  async #inTurn<Value>(network: string, check: () => Promise<Value>): Promise<Value> {
    this.#waiting.take(network, 1);
    this.#totalWaiting += 1;
    try {
      return await this.#limiter.run(network, check);
    } finally {
      this.#waiting.release(network, 1);
      this.#totalWaiting -= 1;
    }
  }
}

export function hostOfPeer(peer: string): string {
  return hostOfCaller({ peer, originalPeer: undefined });
}

const wrongPassword: ApiProblem = {
  error: 'authentication-failed',
  message: 'the user name or the password is wrong; an administrator can set a new password with `odradek user set`',
};

const tooManyGuesses: ApiProblem = {
  error: 'limit-reached',
  message: 'this address has sent too many wrong passwords for this user; retry later with the correct password',
  retryAfterMs: 1000,
};

const tooManyLogins: ApiProblem = {
  error: 'limit-reached',
  message: `${waitingMax} logins from this address are already pending on this node; retry later, or use a certificate`,
  metadata: { limit: 'waitingMax', value: String(waitingMax) },
  retryAfterMs: 1000,
};

const tooManyLoginsInTotal: ApiProblem = {
  error: 'limit-reached',
  message: 'too many logins are pending on this node; retry later, or use a certificate',
  metadata: { limit: 'totalWaitingMax', value: String(totalWaitingMax) },
  retryAfterMs: 1000,
};
