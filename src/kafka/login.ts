/**
 * The login of a Kafka connection with SASL: SCRAM, PLAIN or OAUTHBEARER (RFC 7628). Clients can log in only over TLS.
 * A client with a certificate is already logged in. A client can log in again on the same connection (KIP-368), but only
 * as the same user.
 */
import type { Logins } from '../api/security/logins.ts';
import type { Login } from '../api/security/passwords.ts';
import type { ScramExchange } from '../api/security/scram.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import type { Identity } from '../base/identity.ts';
import { ok, refused, type Result } from '../base/result.ts';
import type { ScramMechanism } from '../metadata/access.ts';
import type { IncomingStream } from '../ports/stream.ts';

const plain = 'PLAIN';
const oauthBearer = 'OAUTHBEARER';
const passwordMechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512', plain] as const;
/** Separates the fields of an OAUTHBEARER message. */
const separator = '\u0001';
const bearerField = /^auth=bearer +/i;
const messageBytesMax = 16_384;

interface SaslReply {
  readonly message: string;
  /** The result of the login; undefined if the client must send another message. */
  readonly login?: Login;
}

interface LoginOptions {
  readonly incoming: Pick<IncomingStream, 'identity' | 'peer'>;
  /** Checks passwords and tokens. Simulations have no logins and leave this field undefined. */
  readonly logins: Logins | undefined;
  /**
   * Adds this connection to the user's connection count. Returns an error message if the user has too many connections.
   */
  readonly connectAs: (identity: Identity) => string | undefined;
  /** Called when the connection must end: after a failed login, a password change, or the expiry of the token. */
  readonly onInvalid: () => void;
}

export class ConnectionLogin {
  readonly #options: LoginOptions;
  #identity: Identity | undefined;
  /** The user of the first login with SASL. */
  #user: string | undefined;
  #mechanism: typeof plain | typeof oauthBearer | ScramExchange | undefined;
  #handshakeVersion: number | undefined;
  #endSession: () => void = () => {};
  #isClosed = false;

  constructor(options: LoginOptions) {
    this.#options = options;
    this.#identity = options.incoming.identity;
  }

  /** The user of the connection; undefined if the listener has no TLS. */
  get identity(): Identity | undefined {
    return this.#identity;
  }

  get mechanisms(): readonly string[] {
    const { logins } = this.#options;
    if (this.#identity === undefined || logins === undefined) return [];
    return logins.acceptsTokens ? [...passwordMechanisms, oauthBearer] : passwordMechanisms;
  }

  /** After version 0 of SaslHandshake, each frame is a SASL token without a Kafka header, until the login ends. */
  get expectsBareToken(): boolean {
    return this.#handshakeVersion === 0 && this.#mechanism !== undefined;
  }

  /** Selects the SASL mechanism of the login. Returns false if the client cannot use this mechanism. */
  choose(mechanism: string, handshakeVersion: number): boolean {
    const { logins } = this.#options;
    if (logins === undefined || !this.mechanisms.includes(mechanism)) return false;
    const isComplete = mechanism === plain || mechanism === oauthBearer;
    this.#mechanism = isComplete ? mechanism : logins.passwords.beginScram(mechanism as ScramMechanism);
    this.#handshakeVersion = handshakeVersion;
    return true;
  }

  /**
   * Handles a SASL message from the client. Returns the reply, or the reason why the login has failed. If the node
   * cannot check the login now, for example during startup or shutdown, the reason is undefined.
   */
  async continue(ownedMessage: Uint8Array): Promise<Result<SaslReply, string | undefined>> {
    const message = Buffer.from(ownedMessage).toString();
    const mechanism = this.#mechanism;
    const { logins, incoming } = this.#options;
    if (mechanism === undefined || logins === undefined) return refused('the client must first send SaslHandshake');
    if (ownedMessage.length > messageBytesMax) return this.#fail('the message is too long');
    if (mechanism === plain) return this.#checkPassword(logins, message);
    if (mechanism === oauthBearer) return this.#checkToken(logins, message);
    if (!mechanism.hasBegun) {
      const reply = mechanism.begin(message);
      return reply === undefined ? this.#fail('the first SCRAM message is not valid') : ok({ message: reply });
    }
    const finished = logins.passwords.finishScram(mechanism, message, incoming.peer);
    if (!finished.ok) return this.#fail(reasonOf(finished.problem));
    return this.#succeed(logins, finished.value.login, finished.value.reply);
  }

  end(): void {
    this.#isClosed = true;
    this.#endSession();
  }

  async #checkPassword(logins: Logins, message: string): Promise<Result<SaslReply, string | undefined>> {
    const [actsAs = '', user = '', password] = message.split('\0');
    if (password === undefined || (actsAs !== '' && actsAs !== user))
      return this.#fail('the PLAIN message is not valid');
    const checked = await logins.passwords.check({ user, password }, this.#options.incoming.peer);
    return checked.ok ? this.#succeed(logins, checked.value) : this.#fail(reasonOf(checked.problem));
  }

  #checkToken(logins: Logins, message: string): Result<SaslReply, string | undefined> {
    const [header = '', ...fields] = message.split(separator);
    const [, actsAs = ''] = /^n,(?:a=([^,]*))?,$/.exec(header) ?? [];
    const token = fields.find((field) => bearerField.test(field))?.replace(bearerField, '');
    if (token === undefined) return this.#fail('the OAUTHBEARER message contains no token');
    const checked = logins.checkToken(token, this.#options.incoming.peer);
    if (!checked.ok) return this.#fail(isFinal(checked.problem) ? checked.problem.message : undefined);
    if (actsAs !== '' && actsAs !== checked.value.user) return this.#fail('the token belongs to another user');
    return this.#succeed(logins, checked.value);
  }

  #succeed(logins: Logins, login: Login, message = ''): Result<SaslReply, string | undefined> {
    // The login has no effect if the client has closed the connection while the node checked the password.
    if (this.#isClosed) return this.#fail(undefined);
    this.#user ??= login.user;
    if (login.user !== this.#user)
      return this.#fail(`the connection belongs to the user ${this.#user}; open a new connection for ${login.user}`);
    const identity = { type: 'client', name: login.user } as const;
    const refusal = this.#options.connectAs(identity);
    if (refusal !== undefined) return this.#fail(refusal);
    this.#endSession();
    this.#mechanism = undefined;
    this.#identity = identity;
    this.#endSession = logins.beginSession(login, this.#options.onInvalid);
    return ok({ message, login });
  }

  #fail(why: string | undefined): Result<never, string | undefined> {
    this.#mechanism = undefined;
    this.#options.onInvalid();
    return refused(why);
  }
}

function isFinal({ error }: ApiProblem): boolean {
  return error === 'authentication-failed';
}

/**
 * Returns the error message for a failed login. Unlike in the gRPC API, the message for a wrong password contains no
 * advice. Returns undefined if the node could not check the password.
 */
function reasonOf(problem: ApiProblem): string | undefined {
  if (isFinal(problem)) return 'the user name or the password is wrong';
  return problem.error === 'limit-reached' ? problem.message : undefined;
}
