/**
 * The interface that verifies JSON Web Tokens. Clients can log in with such a token.
 */
import type { Result } from '../base/result.ts';

export interface VerifiedToken {
  readonly user: string;
  /** Returns false after the token has expired, or after the issuer has withdrawn the key that signed the token. */
  isValid(): boolean;
  /** Returns the time until the token expires. */
  remainingMs(): number;
}

export interface TokenVerifier {
  /** False until the node has read the public keys of the issuer for the first time. */
  readonly isReady: boolean;
  /**
   * If the token is not valid, the result contains the reason, for example "its signature is wrong". The reason
   * contains no part of the token.
   */
  verify(token: string): Result<VerifiedToken, string>;
}
