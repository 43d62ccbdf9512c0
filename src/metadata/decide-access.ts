/**
 * Decisions about ACLs, passwords and quotas.
 */
import { isUserName } from '../base/identity.ts';
import { ok, refused, type Result } from '../base/result.ts';
import { quoted } from '../base/status.ts';
import { aclKey, credentialKey, everyUser, type Acl, type ScramCredential } from './access.ts';
import type { DecisionResult, MetadataRefusal, SetQuota, UpdateAcls, UpdateCredentials } from './commands.ts';
import { checkMetadataLevel } from './decide-configs.ts';
import { accessControlLevel, requestQuotasLevel } from './features.ts';
import type { MetadataImage } from './image.ts';
import { metadataLimits } from './limits.ts';

const keyBytes = { 'SCRAM-SHA-256': 32, 'SCRAM-SHA-512': 64 } as const;

export function decideUpdateAcls(image: MetadataImage, { added, removed }: UpdateAcls): DecisionResult {
  const level = checkMetadataLevel(image, accessControlLevel);
  if (!level.ok) return level;
  const { aclsMax, aclsPerCommandMax } = metadataLimits;
  const count = added.length + removed.length;
  if (count === 0 || count > aclsPerCommandMax)
    return refused({ type: 'invalid', field: 'added', why: `the request must contain 1 to ${aclsPerCommandMax} ACLs` });
  for (const acl of added) {
    const why = findAclProblem(acl);
    if (why !== undefined) return refused({ type: 'invalid', field: 'added', why });
  }
  const isPresent = (acl: Acl): boolean => image.acls.has(aclKey(acl));
  const changes = new Map<string, { readonly acl: Acl; readonly isPresent: boolean }>([
    ...removed.filter(isPresent).map((acl) => [aclKey(acl), { acl, isPresent: false }] as const),
    ...added.map((acl) => [aclKey(acl), { acl, isPresent: true }] as const),
  ]);
  const records = [...changes.values()].filter((change) => change.isPresent !== isPresent(change.acl));
  if (records.some((change) => change.isPresent) && image.acls.size + records.length > aclsMax)
    return refused({ type: 'limit-reached', limit: 'aclsMax', max: aclsMax });
  return ok({
    answer: { type: 'access-updated' },
    records: records.map((change) => ({ type: 'acl-set', ...change })),
  });
}

function findAclProblem({ user, resource, pattern }: Acl): string | undefined {
  if (user !== everyUser && !isUserName(user)) return invalidUserName(user);
  if (resource === 'cluster') return pattern === '*' ? undefined : 'an ACL for the cluster must have the pattern *';
  const { aclPatternLengthMax } = metadataLimits;
  if (pattern.length > aclPatternLengthMax) return `a pattern has more than ${aclPatternLengthMax} characters`;
  return /^[^*\p{Cc}]+\*?$|^\*$/u.test(pattern)
    ? undefined
    : `the pattern ${JSON.stringify(pattern)} is invalid; use a full name, a prefix followed by "*", or "*" alone`;
}

export function decideUpdateCredentials(
  image: MetadataImage,
  { credentials, removed }: UpdateCredentials,
): DecisionResult {
  const level = checkMetadataLevel(image, accessControlLevel);
  if (!level.ok) return level;
  if (credentials.length + removed.length === 0)
    return refused({ type: 'invalid', field: 'credentials', why: 'the request contains no passwords' });
  for (const credential of credentials) {
    const checked = checkCredential(credential);
    if (!checked.ok) return checked;
  }
  const { credentialsMax } = metadataLimits;
  const isNew = credentials.filter((credential) => !image.credentials.has(credentialKey(credential)));
  if (Math.max(image.credentials.size + isNew.length, credentials.length + removed.length) > credentialsMax)
    return refused({ type: 'limit-reached', limit: 'credentialsMax', max: credentialsMax });
  return ok({
    answer: { type: 'access-updated' },
    records: [
      ...removed
        .filter((named) => image.credentials.has(credentialKey(named)))
        .map(({ user, mechanism }) => ({ type: 'credential-removed', user, mechanism }) as const),
      ...credentials.map((credential) => ({ type: 'credential-set', credential }) as const),
    ],
  });
}

function checkCredential(credential: ScramCredential): Result<void, MetadataRefusal> {
  const { user, mechanism, salt, iterations, storedKey, serverKey } = credential;
  const { iterationsMin, iterationsMax, saltBytesMax } = metadataLimits;
  const invalid = (field: string, why: string) => refused({ type: 'invalid', field, why } as const);
  if (!isUserName(user)) return invalid('user', invalidUserName(user));
  if (iterations < iterationsMin || iterations > iterationsMax)
    return invalid('iterations', `the number of iterations must be ${iterationsMin} to ${iterationsMax}`);
  if (salt.length === 0 || salt.length > saltBytesMax)
    return invalid('salt', `the salt must have 1 to ${saltBytesMax} bytes`);
  return storedKey.length === keyBytes[mechanism] && serverKey.length === keyBytes[mechanism]
    ? ok(undefined)
    : invalid('stored_key', `stored_key and server_key must have ${keyBytes[mechanism]} bytes`);
}

export function decideSetQuota(image: MetadataImage, { quota }: SetQuota): DecisionResult {
  const { user, produceBytesPerSecond, fetchBytesPerSecond, requestsPerSecond, connectionsMax } = quota;
  const limitsRequests = requestsPerSecond !== undefined || connectionsMax !== undefined;
  const level = checkMetadataLevel(image, limitsRequests ? requestQuotasLevel : accessControlLevel);
  if (!level.ok) return level;
  const { quotasMax, quotaBytesPerSecondMin: min } = metadataLimits;
  if (user !== everyUser && !isUserName(user))
    return refused({ type: 'invalid', field: 'user', why: invalidUserName(user) });
  const limits = [produceBytesPerSecond, fetchBytesPerSecond, requestsPerSecond, connectionsMax];
  if (!limits.every((limit) => limit === undefined || Number.isSafeInteger(limit)))
    return refused({ type: 'invalid', field: 'quota', why: 'a limit must be a whole number below 2^53' });
  if (Math.min(produceBytesPerSecond ?? min, fetchBytesPerSecond ?? min) < min)
    return refused({ type: 'invalid', field: 'quota', why: `a limit must be at least ${min} bytes per second` });
  if (Math.min(requestsPerSecond ?? 1, connectionsMax ?? 1) < 1)
    return refused({ type: 'invalid', field: 'quota', why: 'a limit for requests or connections must be at least 1' });
  if (image.quotas.size >= quotasMax && !image.quotas.has(user))
    return refused({ type: 'limit-reached', limit: 'quotasMax', max: quotasMax });
  return ok({ answer: { type: 'access-updated' }, records: [{ type: 'quota-set', quota }] });
}

function invalidUserName(user: string): string {
  return `${quoted(user)} is not a user name; use 1 to 64 characters: letters, digits and . _ @ -`;
}
