/**
 * The interface to the hash functions for passwords.
 */
export type HashName = 'sha256' | 'sha512';

interface PasswordToHash {
  readonly password: string;
  readonly salt: Uint8Array;
  readonly iterations: number;
}

export interface PasswordHash {
  digest(hash: HashName, bytes: Uint8Array): Uint8Array;
  /** HMAC (RFC 2104). */
  authenticate(hash: HashName, key: Uint8Array, bytes: Uint8Array): Uint8Array;
  /** PBKDF2 (RFC 8018). One call takes milliseconds of CPU time. */
  derive(hash: HashName, password: PasswordToHash): Promise<Uint8Array>;
  /** Compares the bytes in constant time. */
  isEqual(one: Uint8Array, other: Uint8Array): boolean;
  /** Returns bytes that an attacker cannot predict. */
  secretBytes(length: number): Uint8Array;
}
