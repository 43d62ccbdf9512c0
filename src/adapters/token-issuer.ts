/**
 * Verifies JSON Web Tokens (RFC 7519) from one issuer. Every minute, the node reads the issuer's public keys (RFC 7517)
 * from a file or a URL. A login never causes a request to the issuer, so an attacker cannot overload the issuer with
 * logins.
 */
import { constants, createPublicKey, verify, type JsonWebKey, type KeyObject } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { isUserName } from '../base/identity.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { LimitedWarnings, type EventLog } from '../ports/event-log.ts';
import type { TokenVerifier, VerifiedToken } from '../ports/token-verifier.ts';

export interface TokenIssuerOptions {
  /** The claim `iss` of the tokens. */
  readonly issuer: string;
  /** The claim `aud` of the tokens. */
  readonly audience: string;
  /** Path or URL of the file with the public keys. */
  readonly keys: string;
  /** Name of the claim that contains the user name. */
  readonly userClaim: string;
}

interface Algorithm {
  readonly keyType: string;
  readonly hash: string | null;
  readonly options?: { readonly padding?: number; readonly saltLength?: number; readonly dsaEncoding?: 'ieee-p1363' };
}

/**
 * The allowed signature algorithms. All of them use a private key. Algorithms with a shared secret are not allowed,
 * because an attacker could use a public key of the issuer as the secret.
 */
const algorithms = new Map<unknown, Algorithm>([
  ['RS256', { keyType: 'rsa', hash: 'sha256' }],
  ['PS256', { keyType: 'rsa', hash: 'sha256', options: { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 32 } }],
  ['ES256', { keyType: 'ec prime256v1', hash: 'sha256', options: { dsaEncoding: 'ieee-p1363' } }],
  ['EdDSA', { keyType: 'ed25519', hash: null }],
]);

/**
 * The values of the header `typ` that the node accepts. For example, the node rejects a token of the type `logout+jwt`.
 */
const tokenTypes: readonly unknown[] = [undefined, 'JWT', 'at+jwt'];
const tokenLengthMax = 12_000;
/** Maximum difference between the clocks of the issuer and of the node. */
const clockSkewMs = 10_000;
const rsaBitsMin = 2048;

const refreshMs = 60_000;
const retryMs = 5_000;
/**
 * Maximum duration of a request for the public keys of the issuer. At startup, a node waits until the first request has
 * ended.
 */
const requestMsMax = 3_000;
const keyFileBytesMax = 1024 * 1024;

interface IssuerKey {
  readonly key: KeyObject;
  readonly keyType: string;
  readonly kid: unknown;
  /**
   * The only algorithm that may use this key. If the value is undefined, all algorithms for this key type are allowed.
   */
  readonly alg: unknown;
}

export class TokenIssuer implements TokenVerifier {
  readonly #options: TokenIssuerOptions;
  readonly #wallMs: () => number;
  /** The issuer's keys, indexed by the encoded public key. */
  #keys: ReadonlyMap<string, IssuerKey> = new Map();
  #isReady = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: TokenIssuerOptions, wallMs: () => number = Date.now) {
    this.#options = options;
    this.#wallMs = wallMs;
  }

  /**
   * Reads the public keys of the issuer now, and then regularly. The promise resolves after the first attempt, so that
   * the node can verify tokens as soon as it has started.
   */
  watch(eventLog: EventLog): Promise<void> {
    const warnings = new LimitedWarnings(eventLog, () => performance.now());
    const readAgain = (delayMs: number): void => {
      this.#timer = setTimeout(() => void read(), delayMs).unref();
    };
    const read = (): Promise<void> =>
      this.readKeys().then(
        () => readAgain(refreshMs),
        (fault: unknown) => {
          const facts = { keys: this.#options.keys, knownKeys: this.#keys.size, fault };
          warnings.emit(
            'keys',
            'cannot read the public keys of the token issuer; the node keeps the keys that it read earlier',
            facts,
          );
          readAgain(retryMs);
        },
      );
    return read();
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  /** Reads the public keys of the issuer. If this fails, the verifier continues to use the previous keys. */
  async readKeys(): Promise<void> {
    const { keys } = this.#options;
    this.#keys = keysIn(/^https?:/.test(keys) ? await download(keys) : await readFile(keys, 'utf8'));
    this.#isReady = true;
  }

  verify(token: string): Result<VerifiedToken, string> {
    if (token.length > tokenLengthMax) return refused(`it has more than ${tokenLengthMax} characters`);
    const [, header = '', payload = '', signature = ''] = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/.exec(token) ?? [];
    const { alg, kid, typ, crit } = objectIn(header);
    const algorithm = algorithms.get(alg);
    if (algorithm === undefined)
      return refused(`it is not signed with one of the algorithms ${[...algorithms.keys()].join(', ')}`);
    // The header `crit` lists extensions that the receiver of a token must support. The node supports no extensions, so
    // it rejects every token with this header.
    if (crit !== undefined || !tokenTypes.includes(typ))
      return refused('it has a type (typ) or an extension (crit) that this node does not support');
    const candidates = Array.from(this.#keys).filter(
      ([, one]) =>
        (kid === undefined || one.kid === kid) &&
        one.keyType === algorithm.keyType &&
        (one.alg === undefined || one.alg === alg),
    );
    const [candidate] = candidates;
    // The node never tries several keys for one token, because an attacker could overload the node with signature
    // checks.
    if (candidate === undefined || candidates.length > 1)
      return refused('its key id and algorithm do not match exactly one key of the issuer');
    const [keyId, { key }] = candidate;
    const signed = Buffer.from(`${header}.${payload}`);
    if (!verify(algorithm.hash, signed, { key, ...algorithm.options }, Buffer.from(signature, 'base64url')))
      return refused('its signature is wrong');
    return this.#checkClaims(objectIn(payload), () => this.#keys.has(keyId));
  }

  #checkClaims(claims: Claims, isTrusted: () => boolean): Result<VerifiedToken, string> {
    const { issuer, audience, userClaim } = this.#options;
    const { iss, aud, exp, nbf, [userClaim]: user } = claims;
    if (iss !== issuer) return refused('it has an issuer that this node does not accept');
    if (!(Array.isArray(aud) ? aud : [aud]).includes(audience))
      return refused('it has no audience that this node accepts');
    if (typeof exp !== 'number') return refused('it has no expiry time');
    const remainingMs = (): number => exp * 1000 - this.#wallMs();
    if (remainingMs() <= -clockSkewMs) return refused('it has expired');
    if (nbf !== undefined && (typeof nbf !== 'number' || nbf * 1000 - clockSkewMs > this.#wallMs()))
      return refused('it is not valid yet');
    if (typeof user !== 'string' || !isUserName(user)) return refused(`its claim ${userClaim} contains no user name`);
    return ok({ user, remainingMs, isValid: () => isTrusted() && remainingMs() > -clockSkewMs });
  }
}

/** A redirect is an error, so the node sends requests only to the configured URL. */
async function download(url: string): Promise<string> {
  const response = await fetch(url, { redirect: 'error', signal: AbortSignal.timeout(requestMsMax) });
  if (!response.ok || response.body === null)
    throw new Error(`the server responded with HTTP status ${response.status}`);
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body as AsyncIterable<Uint8Array>) {
    bytes += chunk.length;
    if (bytes > keyFileBytesMax) throw new Error(`the answer has more than ${keyFileBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString();
}

/** Ignores keys that are not for signatures, and keys that no supported algorithm uses. */
function keysIn(text: string): ReadonlyMap<string, IssuerKey> {
  const { keys } = JSON.parse(text) as { readonly keys?: unknown };
  if (!Array.isArray(keys)) throw new Error('the file contains no list with the name "keys"');
  const found = new Map<string, IssuerKey>();
  for (const jwk of keys as readonly JsonWebKey[]) {
    const key = publicKeyOf(jwk);
    if (key === undefined || (jwk['use'] ?? 'sig') !== 'sig') continue;
    const { asymmetricKeyType: type = '', asymmetricKeyDetails: { modulusLength = 0, namedCurve } = {} } = key;
    if (type === 'rsa' && modulusLength < rsaBitsMin) continue;
    const id = key.export({ type: 'spki', format: 'der' }).toString('base64');
    const keyType = namedCurve === undefined ? type : `${type} ${namedCurve}`;
    found.set(id, { key, keyType, kid: jwk['kid'], alg: jwk['alg'] });
  }
  return found;
}

function publicKeyOf(jwk: JsonWebKey): KeyObject | undefined {
  try {
    return createPublicKey({ key: jwk, format: 'jwk' });
  } catch {
    return undefined;
  }
}

type Claims = Readonly<Record<string, unknown>>;

/** Decodes one part of a token. Returns an empty object if the part is not a JSON object. */
function objectIn(part: string): Claims {
  try {
    const parsed: unknown = JSON.parse(Buffer.from(part, 'base64url').toString());
    return typeof parsed === 'object' && parsed !== null ? (parsed as Claims) : {};
  } catch {
    return {};
  }
}
