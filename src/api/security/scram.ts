/**
 * SCRAM (RFC 5802): the client proves that it knows a password without sending the password.
 */
import { isUserName } from '../../base/identity.ts';
import { credentialKey, type ScramCredential, type ScramMechanism } from '../../metadata/access.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { HashName, PasswordHash } from '../../ports/password-hash.ts';

const hashes: Readonly<Record<ScramMechanism, HashName>> = { 'SCRAM-SHA-256': 'sha256', 'SCRAM-SHA-512': 'sha512' };
export const scramMechanisms = Object.keys(hashes) as readonly ScramMechanism[];

const iterationsDefault = 8192;
const saltBytes = 16;
const nonceBytes = 18;
const keyBytes = 32;

/** Returns the credential that the cluster stores for a password. `saltedPassword` is the result of PBKDF2. */
export function credentialFrom(
  functions: PasswordHash,
  {
    saltedPassword,
    ...named
  }: Omit<ScramCredential, 'storedKey' | 'serverKey'> & { readonly saltedPassword: Uint8Array },
): ScramCredential {
  const hash = hashes[named.mechanism];
  const keyOf = (name: string): Uint8Array => functions.authenticate(hash, saltedPassword, Buffer.from(name));
  return { ...named, storedKey: functions.digest(hash, keyOf('Client Key')), serverKey: keyOf('Server Key') };
}

export function hashPassword(
  functions: PasswordHash,
  { user, password }: { readonly user: string; readonly password: string },
): Promise<readonly ScramCredential[]> {
  return Promise.all(
    scramMechanisms.map(async (mechanism) => {
      const salt = functions.secretBytes(saltBytes);
      const iterations = iterationsDefault;
      const saltedPassword = await functions.derive(hashes[mechanism], { password, salt, iterations });
      return credentialFrom(functions, { user, mechanism, salt, iterations, saltedPassword });
    }),
  );
}

export async function matchesPassword(
  functions: PasswordHash,
  credential: ScramCredential,
  password: string,
): Promise<boolean> {
  const { mechanism, salt, iterations, storedKey } = credential;
  const saltedPassword = await functions.derive(hashes[mechanism], { password, salt, iterations });
  return functions.isEqual(credentialFrom(functions, { ...credential, saltedPassword }).storedKey, storedKey);
}

/**
 * Name of a user without a password. The metadata contains a random credential for this user. For a login with an
 * unknown user name, every node calculates the same salt from this credential. If the nodes returned different salts,
 * an attacker would see that the name is unknown, because a real user has only one salt.
 */
export const saltUser = 'odradek.salts';

/** Adds the credential of `saltUser` if the metadata does not contain it yet. */
export function withSaltUser(
  functions: PasswordHash,
  { credentials: known }: Pick<MetadataImage, 'credentials'>,
  credentials: readonly ScramCredential[],
): readonly ScramCredential[] {
  const named = { user: saltUser, mechanism: 'SCRAM-SHA-256' } as const;
  return known.has(credentialKey(named)) || credentials.length === 0
    ? credentials
    : [...credentials, impossibleCredential(functions, functions.secretBytes(keyBytes), named)];
}

/**
 * Returns a credential that no password matches. An attacker cannot distinguish it from the credential of a user that
 * exists.
 */
export function impossibleCredential(
  functions: PasswordHash,
  secret: Uint8Array,
  named: Pick<ScramCredential, 'user' | 'mechanism'>,
): ScramCredential {
  const hash = hashes[named.mechanism];
  const salt = functions.authenticate(hash, secret, Buffer.from(credentialKey(named))).subarray(0, saltBytes);
  const storedKey = functions.authenticate(hash, secret, salt);
  return { ...named, salt, iterations: iterationsDefault, storedKey, serverKey: storedKey };
}

export interface ScramLogin {
  readonly credential: ScramCredential;
  /** The last message of the login, which the server sends to the client. */
  readonly reply: string;
}

interface ScramExchangeOptions {
  readonly functions: PasswordHash;
  readonly mechanism: ScramMechanism;
  readonly credentialOf: (user: string) => ScramCredential;
}

/** One login. The client sends two messages. */
export class ScramExchange {
  readonly #options: ScramExchangeOptions;
  #expected:
    | { readonly credential: ScramCredential; readonly prefixes: readonly string[]; readonly messages: string }
    | undefined;

  constructor(options: ScramExchangeOptions) {
    this.#options = options;
  }

  get hasBegun(): boolean {
    return this.#expected !== undefined;
  }

  get user(): string {
    return this.#expected?.credential.user ?? '';
  }

  /** Handles the first message of the client. Returns the reply, or undefined if the message is not valid. */
  begin(message: string): string | undefined {
    // In SCRAM, `actsAs` (the authzid) lets a client act on behalf of another user. The broker does not support this:
    // `actsAs` must not name a different user.
    const [, header = '', actsAs = '', bare = ''] = /^([ny],(?:a=([^,]*))?,)(.*)$/.exec(message) ?? [];
    const [, written, nonce] = /^n=([^,]+),r=([!-+\--~]+)(?:,|$)/.exec(bare) ?? [];
    const user = written?.replaceAll('=2C', ',').replaceAll('=3D', '=');
    if (user === undefined || !isUserName(user) || nonce === undefined) return undefined;
    if (actsAs !== '' && actsAs !== written) return undefined;
    const { functions, credentialOf } = this.#options;
    const credential = credentialOf(user);
    const fullNonce = `${nonce}${Buffer.from(functions.secretBytes(nonceBytes)).toString('base64')}`;
    const salt = Buffer.from(credential.salt).toString('base64');
    const reply = `r=${fullNonce},s=${salt},i=${credential.iterations}`;
    // Before release 2.6.1, librdkafka repeats its own nonce before the full nonce. Both forms contain the random nonce
    // of the server, so an attacker cannot replay a login.
    const binding = Buffer.from(header).toString('base64');
    const prefixes = [`c=${binding},r=${fullNonce}`, `c=${binding},r=${nonce}${fullNonce}`];
    this.#expected = { credential, prefixes, messages: `${bare},${reply}` };
    return reply;
  }

  /** Handles the second message of the client. Returns undefined if the password is wrong. */
  finish(message: string): ScramLogin | undefined {
    const expected = this.#expected;
    const [, prefix = '', written = ''] = /^(.*),p=([^,]+)$/.exec(message) ?? [];
    if (expected === undefined || !expected.prefixes.includes(prefix)) return undefined;
    const { functions, mechanism } = this.#options;
    const { credential } = expected;
    const messages = `${expected.messages},${prefix}`;
    const sign = (key: Uint8Array): Uint8Array => functions.authenticate(hashes[mechanism], key, Buffer.from(messages));
    const signature = sign(credential.storedKey);
    const proof = Buffer.from(written, 'base64');
    if (proof.length !== signature.length) return undefined;
    const clientKey = proof.map((byte, at) => byte ^ (signature[at] ?? 0));
    if (!functions.isEqual(functions.digest(hashes[mechanism], clientKey), credential.storedKey)) return undefined;
    return { credential, reply: `v=${Buffer.from(sign(credential.serverKey)).toString('base64')}` };
  }
}
