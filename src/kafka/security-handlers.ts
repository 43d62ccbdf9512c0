/**
 * The APIs for logins (SASL), ACLs and passwords. A listener without TLS has no access control, so these APIs respond
 * like a Kafka broker without an authorizer.
 */
import type { Login } from '../api/security/passwords.ts';
import { credentialFrom, withSaltUser } from '../api/security/scram.ts';
import { unknownUser, usersWithPassword } from '../api/security/service.ts';
import { updatePaths } from '../api/metadata/topic-service.ts';
import { checkAccess, clusterAccess } from '../api/server/access.ts';
import type { ApiProblem } from '../api/server/problems.ts';
import { groupBy } from '../base/group-by.ts';
import { ok, refused, type Result } from '../base/result.ts';
import {
  credentialKey,
  everyUser,
  type Acl,
  type Quota,
  type ScramCredential,
  type ScramMechanism,
} from '../metadata/access.ts';
import type { MetadataCommand } from '../metadata/commands.ts';
import type { MetadataImage } from '../metadata/image.ts';
import { metadataLimits } from '../metadata/limits.ts';
import { aclOperations, aclPermissions, aclResources } from '../wire/internal/access.ts';
import { nameFromKafka, nameInKafka, selectsOnlyKafkaName } from './cluster-view.ts';
import { adminErrorCode, errorFields, kafkaErrors, messageForKafka } from './errors.ts';
import { changeEach, handle, type KafkaCall, type ServedApi } from './handler.ts';
import {
  alterClientQuotasApi,
  alterUserScramCredentialsApi,
  createAclsApi,
  deleteAclsApi,
  describeAclsApi,
  describeClientQuotasApi,
  describeUserScramCredentialsApi,
  saslAuthenticateApi,
  saslHandshakeApi,
} from './messages/security.ts';
import { lastOfEach } from './partitions.ts';
import type { RequestOf, ResponseOf } from './schema.ts';

const securityErrors = {
  unsupportedSaslMechanism: 33,
  saslAuthenticationFailed: 58,
  resourceNotFound: 91,
} as const;

const noAccessControl = {
  errorCode: kafkaErrors.securityDisabled,
  errorMessage: 'access control is off, because this listener has no certificates',
} as const;

/** In a filter for ACLs, this number selects all values of a field. */
const any = 1;
/** In a filter for ACLs, this pattern type selects all ACLs that apply to the resource name. */
const matchingPattern = 2;
const literalPattern = 3;
const prefixedPattern = 4;
const clusterName = 'kafka-cluster';
const userPrefix = 'User:';

type AclRow = RequestOf<typeof createAclsApi>['creations'][number];
type AclFilter = RequestOf<typeof deleteAclsApi>['filters'][number];

function rowOf({ user, permission, operation, resource, pattern }: Acl): AclRow {
  const isPrefix = pattern !== '*' && pattern.endsWith('*');
  const name = isPrefix ? pattern.slice(0, -1) : resource === 'topic' ? nameInKafka(pattern) : pattern;
  return {
    resourceType: aclResources.toWire(resource),
    resourceName: resource === 'cluster' ? clusterName : name,
    resourcePatternType: isPrefix ? prefixedPattern : literalPattern,
    principal: `${userPrefix}${user}`,
    host: '*',
    operation: aclOperations.toWire(operation),
    permissionType: aclPermissions.toWire(permission),
  };
}

function aclOf(row: AclRow): Result<Acl, ApiProblem> {
  const { resourceName, resourcePatternType, principal, host } = row;
  const operation = aclOperations.find(row.operation);
  const resource = aclResources.find(row.resourceType);
  const permission = aclPermissions.find(row.permissionType);
  if (operation === undefined || resource === undefined || permission === undefined)
    return refused(
      invalid(
        'the operation or the resource type is not supported; use topics, groups, transactional ids or the cluster',
      ),
    );
  if (host !== '*') return refused(invalid(`the host is ${host}; ACLs apply to all hosts, so use *`));
  if (!principal.startsWith(userPrefix))
    return refused(invalid(`the principal ${principal} does not begin with User:`));
  const isPrefix = resourcePatternType === prefixedPattern;
  if ((!isPrefix && resourcePatternType !== literalPattern) || (resourceName.endsWith('*') && resourceName !== '*'))
    return refused(
      invalid('the pattern type must be LITERAL or PREFIXED; the name must not end with "*" unless it is exactly "*"'),
    );
  if (resourceName === '') return refused(invalid('the name of the resource is empty; to match all names, use "*"'));
  if (resource === 'topic' && isPrefix && selectsOnlyKafkaName(resourceName))
    return refused(invalid(`the prefix ${resourceName} selects internal topics; use their complete names`));
  const name = resource === 'topic' && !isPrefix ? nameFromKafka(resourceName) : resourceName;
  const pattern = resource === 'cluster' ? '*' : `${name}${isPrefix ? '*' : ''}`;
  return ok({ user: principal.slice(userPrefix.length), permission, operation, resource, pattern });
}

function invalid(message: string): ApiProblem {
  return { error: 'invalid-request', message };
}

function selects(filter: AclFilter, row: AclRow): boolean {
  const { resourceNameFilter: name, patternTypeFilter: type } = filter;
  const matchesName =
    type === matchingPattern
      ? name === null ||
        [name, '*'].includes(row.resourceName) ||
        (isPrefixed(row) && name.startsWith(row.resourceName))
      : [any, row.resourcePatternType].includes(type) && [null, row.resourceName].includes(name);
  return (
    matchesName &&
    [any, row.resourceType].includes(filter.resourceTypeFilter) &&
    [any, row.operation].includes(filter.operation) &&
    [any, row.permissionType].includes(filter.permissionType) &&
    [null, row.principal].includes(filter.principalFilter) &&
    [null, row.host].includes(filter.hostFilter)
  );
}

function isPrefixed({ resourcePatternType }: AclRow): boolean {
  return resourcePatternType === prefixedPattern;
}

/** Returns the metadata if the client has the permission to read ACLs and the names of users. */
async function readSecurity({ metadata, context }: KafkaCall): Promise<Result<MetadataImage, ApiProblem>> {
  const image = await metadata.read(context, 'linearizable');
  const allowed = image.ok ? checkAccess(context, image.value, clusterAccess('describe')) : image;
  return allowed.ok ? image : allowed;
}

async function describeAcls(
  call: KafkaCall,
  filter: RequestOf<typeof describeAclsApi>,
): Promise<ResponseOf<typeof describeAclsApi>> {
  if (call.context.identity === undefined) return { ...noAccessControl, resources: [] };
  const image = await readSecurity(call);
  const resources = new Map<string, { row: AclRow; acls: AclRow[] }>();
  for (const acl of image.ok ? image.value.acls.values() : []) {
    const row = rowOf(acl);
    if (!selects(filter, row)) continue;
    const key = `${row.resourceType} ${acl.pattern}`;
    const known = resources.get(key);
    if (known === undefined) resources.set(key, { row, acls: [row] });
    else known.acls.push(row);
  }
  return {
    ...errorFields(image),
    resources: Array.from(resources.values(), ({ row: { resourceType, resourceName, resourcePatternType }, acls }) => {
      return { resourceType, resourceName, patternType: resourcePatternType, acls };
    }),
  };
}

function change({ metadata, context }: KafkaCall, command: MetadataCommand): Promise<Result<unknown, ApiProblem>> {
  return metadata.change(context, 'access-updated', { command, requestId: undefined, paths: updatePaths });
}

async function createAcls(
  call: KafkaCall,
  { creations }: RequestOf<typeof createAclsApi>,
): Promise<ResponseOf<typeof createAclsApi>> {
  if (call.context.identity === undefined) return { results: creations.map(() => noAccessControl) };
  const acls = creations.map(aclOf);
  const added = acls.flatMap((acl) => (acl.ok ? [acl.value] : []));
  const command = { type: 'update-acls', added, removed: [], validateOnly: false } as const;
  const made = added.length === 0 ? ok(undefined) : await change(call, command);
  return { results: acls.map((acl) => errorFields(acl.ok ? made : acl)) };
}

/** Maximum number of filters in DeleteAcls. The broker compares each filter with each ACL. */
const aclFiltersMax = metadataLimits.aclsPerCommandMax;
const tooManyFilters = invalid(`the request has more than ${aclFiltersMax} filters`);

async function deleteAcls(
  call: KafkaCall,
  { filters }: RequestOf<typeof deleteAclsApi>,
): Promise<ResponseOf<typeof deleteAclsApi>> {
  if (call.context.identity === undefined)
    return { filterResults: filters.map(() => ({ ...noAccessControl, matchingAcls: [] })) };
  const image = filters.length > aclFiltersMax ? refused(tooManyFilters) : await readSecurity(call);
  const rows = image.ok ? Array.from(image.value.acls.values(), (acl) => ({ acl, row: rowOf(acl) })) : [];
  const selected = filters.map((filter) => rows.filter(({ row }) => selects(filter, row)).map(({ acl }) => acl));
  const command = {
    type: 'update-acls',
    added: [],
    removed: [...new Set(selected.flat())],
    validateOnly: false,
  } as const;
  const made = !image.ok ? image : command.removed.length === 0 ? ok(undefined) : await change(call, command);
  return {
    filterResults: selected.map((acls) => ({
      ...errorFields(made),
      matchingAcls: (made.ok ? acls : []).map((acl) => {
        const { resourcePatternType: patternType, ...row } = rowOf(acl);
        return { errorCode: kafkaErrors.none, errorMessage: null, patternType, ...row };
      }),
    })),
  };
}

/** The numbers that Kafka uses for the SCRAM mechanisms. */
const mechanisms = new Map<number, ScramMechanism>([
  [1, 'SCRAM-SHA-256'],
  [2, 'SCRAM-SHA-512'],
]);

async function describeUsers(
  call: KafkaCall,
  { users }: RequestOf<typeof describeUserScramCredentialsApi>,
): Promise<ResponseOf<typeof describeUserScramCredentialsApi>> {
  const image = await readSecurity(call);
  if (!image.ok) return { ...errorFields(image), results: [] };
  const { credentials } = image.value;
  const all = usersWithPassword(image.value).map(({ name }) => name);
  const asked = users === null || users.length === 0 ? all : users.map(({ name }) => name);
  return {
    ...errorFields(ok(undefined)),
    results: asked.map((user) => {
      const credentialInfos = Array.from(mechanisms, ([mechanism, name]) => {
        return { mechanism, iterations: credentials.get(credentialKey({ user, mechanism: name }))?.iterations ?? 0 };
      }).filter(({ iterations }) => iterations > 0);
      return {
        user,
        ...userErrorFields(user, credentialInfos.length > 0 ? ok(undefined) : refused(unknownUser(user))),
        credentialInfos,
      };
    }),
  };
}

function userErrorFields(user: string, result: Result<unknown, ApiProblem>) {
  if (result.ok) return errorFields(result);
  const { problem } = result;
  const errorCode = problem.error === 'not-found' ? securityErrors.resourceNotFound : adminErrorCode(problem);
  return { errorCode, errorMessage: `user ${user}: ${messageForKafka(problem.message)}` };
}

function unsupportedMechanism(mechanism: number): ApiProblem {
  return invalid(`the mechanism ${mechanism} is not supported; use 1 (SCRAM-SHA-256) or 2 (SCRAM-SHA-512)`);
}

async function alterUsers(
  call: KafkaCall,
  { deletions, upsertions }: RequestOf<typeof alterUserScramCredentialsApi>,
): Promise<ResponseOf<typeof alterUserScramCredentialsApi>> {
  const functions = call.logins?.passwords.functions;
  const image = await readSecurity(call);
  const deletionsByUser = groupBy(deletions, ({ name }) => name);
  const upsertionsByUser = groupBy(upsertions, ({ name }) => name);
  const names = [...new Set([...deletionsByUser.keys(), ...upsertionsByUser.keys()])];
  const alter = async (user: string): Promise<Result<unknown, ApiProblem>> => {
    if (!image.ok) return image;
    const removed: Pick<ScramCredential, 'user' | 'mechanism'>[] = [];
    const credentials: ScramCredential[] = [];
    for (const { mechanism: number } of deletionsByUser.get(user) ?? []) {
      const mechanism = mechanisms.get(number);
      if (mechanism === undefined) return refused(unsupportedMechanism(number));
      if (!image.value.credentials.has(credentialKey({ user, mechanism }))) return refused(unknownUser(user));
      removed.push({ user, mechanism });
    }
    for (const { mechanism: number, salt, iterations, saltedPassword } of upsertionsByUser.get(user) ?? []) {
      const mechanism = mechanisms.get(number);
      if (mechanism === undefined || functions === undefined) return refused(unsupportedMechanism(number));
      // `salt` points into the buffer of the request. Without a copy, the credential would keep this whole buffer in
      // memory.
      const named = { user, mechanism, salt: new Uint8Array(salt) };
      credentials.push(credentialFrom(functions, { ...named, iterations, saltedPassword }));
    }
    const withSalts = functions ? withSaltUser(functions, image.value, credentials) : credentials;
    return change(call, { type: 'update-credentials', credentials: withSalts, removed });
  };
  const results = await changeEach(names, alter);
  return { results: names.map((user, at) => ({ user, ...userErrorFields(user, results[at] ?? ok(undefined)) })) };
}

/** Only users can have quotas. As in Kafka, an empty user name stands for the default quota. */
const quotaEntity = 'user';
const quotaKeys = {
  producer_byte_rate: 'produceBytesPerSecond',
  consumer_byte_rate: 'fetchBytesPerSecond',
} as const satisfies Record<string, keyof Quota>;
type QuotaKey = keyof typeof quotaKeys;

/**
 * Match types in a filter for quotas: 0 selects one user by name, 1 selects the default quota, and 2 selects all users
 * and the default.
 */
const exactMatch = 0;
const defaultMatch = 1;

async function describeQuotas(
  call: KafkaCall,
  { components, strict }: RequestOf<typeof describeClientQuotasApi>,
): Promise<ResponseOf<typeof describeClientQuotasApi>> {
  const image = await readSecurity(call);
  if (!image.ok) return { ...errorFields(image), entries: null };
  const conditions = lastOfEach(components, ({ entityType }) => entityType);
  const isSelected = ({ user }: Quota): boolean =>
    (components.length > 0 || !strict) &&
    conditions.every(({ entityType, matchType, match }) => {
      if (entityType !== quotaEntity) return false;
      return matchType === exactMatch ? user === match : matchType !== defaultMatch || user === everyUser;
    });
  return {
    ...errorFields(ok(undefined)),
    entries: [...image.value.quotas.values()].filter(isSelected).map((quota) => ({
      entity: [{ entityType: quotaEntity, entityName: quota.user === everyUser ? null : quota.user }],
      values: Object.entries(quotaKeys).flatMap(([key, field]) => {
        const value = quota[field];
        return value === undefined ? [] : [{ key, value }];
      }),
    })),
  };
}

async function alterQuotas(
  call: KafkaCall,
  { entries, validateOnly }: RequestOf<typeof alterClientQuotasApi>,
): Promise<ResponseOf<typeof alterClientQuotasApi>> {
  const image = await readSecurity(call);
  const results = await changeEach(entries, async ({ entity, ops }): Promise<Result<unknown, ApiProblem>> => {
    if (!image.ok) return image;
    const [{ entityType, entityName } = { entityType: '', entityName: null }, ...more] = entity;
    const isKnown = ops.every(({ key }) => Object.hasOwn(quotaKeys, key));
    if (entityType !== quotaEntity || more.length > 0 || !isKnown) return refused(unsupportedQuota);
    const user = entityName ?? everyUser;
    const none = { user, produceBytesPerSecond: undefined, fetchBytesPerSecond: undefined };
    const changes: Partial<Record<keyof Quota, number | undefined>> = {};
    // Operators use the largest 64-bit number for an unlimited rate. The broker lowers it to the largest safe integer.
    for (const { key, value, remove } of ops)
      changes[quotaKeys[key as QuotaKey]] = remove ? undefined : Math.min(Math.floor(value), Number.MAX_SAFE_INTEGER);
    const quota = { ...(image.value.quotas.get(user) ?? none), ...changes, user };
    return validateOnly ? ok(undefined) : change(call, { type: 'set-quota', quota });
  });
  return { entries: entries.map(({ entity }, at) => ({ entity, ...errorFields(results[at] ?? ok(undefined)) })) };
}

const unsupportedQuota = invalid(
  `only user quotas are supported, with the keys ${Object.keys(quotaKeys).join(' and ')} (in bytes per second)`,
);

const lifetimeMsMax = 2 ** 31 - 1;

/**
 * Returns the time until the login expires, or 0 if the login has no time limit. Kafka clients log in again before the
 * login expires.
 */
function lifetimeMsOf(login: Login | undefined): number {
  if (login?.remainingMs === undefined) return 0;
  return Math.max(1, Math.min(lifetimeMsMax, Math.floor(login.remainingMs())));
}

/** A bare SASL token has no header. Access checks, limits and metrics treat the token as a SaslAuthenticate request. */
export const bareTokenHeader = { apiKey: saslAuthenticateApi.key, version: 0, correlationId: 0, clientId: null };

/** The response to a bare token cannot contain an error code, so a failed login only closes the connection. */
export const bareTokenApi: ServedApi = {
  api: saslAuthenticateApi,
  versions: saslAuthenticateApi.versions,
  isConcurrent: false,
  async respond(ownedFrame, callOf) {
    const { login, throttle } = callOf(bareTokenHeader);
    const reply = await login.continue(ownedFrame);
    if (!reply.ok) return { type: 'close' };
    const throttleMs = Math.ceil(throttle?.delayMs ?? 0);
    return { type: 'response', ownedParts: [Buffer.from(reply.value.message)], throttleMs };
  },
};

/** On a listener without TLS, the response to ApiVersions does not contain these APIs. */
export const loginApis: readonly ServedApi[] = [
  handle(describeClientQuotasApi, describeQuotas, { needsController: true }),
  handle(alterClientQuotasApi, alterQuotas, { needsController: true }),
  handle(saslHandshakeApi, async ({ login, version }, { mechanism }) => ({
    errorCode: login.choose(mechanism, version) ? kafkaErrors.none : securityErrors.unsupportedSaslMechanism,
    mechanisms: login.mechanisms,
  })),
  handle(saslAuthenticateApi, async ({ login }, { authBytes }) => {
    const reply = await login.continue(authBytes);
    if (reply.ok)
      return {
        errorCode: kafkaErrors.none,
        errorMessage: null,
        authBytes: Buffer.from(reply.value.message),
        sessionLifetimeMs: lifetimeMsOf(reply.value.login),
      };
    // The node cannot check the login now. Kafka clients retry a login after a closed connection, but not after an
    // error response.
    if (reply.problem === undefined) return 'close';
    return {
      errorCode: securityErrors.saslAuthenticationFailed,
      errorMessage: reply.problem,
      authBytes: new Uint8Array(0),
    };
  }),
  handle(describeUserScramCredentialsApi, describeUsers, { needsController: true }),
  handle(alterUserScramCredentialsApi, alterUsers, { needsController: true }),
];

export const aclApis: readonly ServedApi[] = [
  handle(describeAclsApi, describeAcls, { needsController: true }),
  handle(createAclsApi, createAcls, { needsController: true }),
  handle(deleteAclsApi, deleteAcls, { needsController: true }),
];
