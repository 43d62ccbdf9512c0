/**
 * Hash functions for passwords. PBKDF2 runs in the thread pool that Node.js also uses for disk operations. Callers must
 * therefore limit the number of calls that run at the same time.
 */
import { createHash, createHmac, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import type { PasswordHash } from '../ports/password-hash.ts';

const hashBytes = { sha256: 32, sha512: 64 } as const;
const deriveKey = promisify(pbkdf2);

export const nodePasswordHash: PasswordHash = {
  digest: (hash, bytes) => createHash(hash).update(bytes).digest(),
  authenticate: (hash, key, bytes) => createHmac(hash, key).update(bytes).digest(),
  derive: (hash, { password, salt, iterations }) => deriveKey(password, salt, iterations, hashBytes[hash], hash),
  isEqual: (one, other) => one.length === other.length && timingSafeEqual(one, other),
  secretBytes: (length) => randomBytes(length),
};
