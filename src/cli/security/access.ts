/**
 * `odradek user` and `odradek acl`: manage the passwords, limits and access rules (ACLs) of users.
 */
import { randomBytes } from 'node:crypto';
import type { Admin } from '../../client/admin/admin.ts';
import { OdradekError } from '../../client/errors.ts';
import { aclKey, everyUser, type Acl, type AclOperation } from '../../metadata/access.ts';
import { metadataLimits } from '../../metadata/limits.ts';
import { allOf, callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { sizeText } from '../cluster/logs.ts';
import { CliError, usageError } from '../errors.ts';
import { readChoice } from '../options.ts';
import { counted, printDetails, printListing, type ListColumn } from '../output.ts';
import { byteSize } from '../setting-types.ts';

const passwordBytes = 18;

/**
 * Warns if the command has reached a node without using TLS. Either the node has no certificates, or it has the setting
 * `security.accept_plaintext`. In the second case, the node does check the clients that use TLS.
 */
function warnIfPlaintext({ terminal, options }: CommandContext): void {
  if (options.tls !== undefined) return;
  terminal.err(
    'the node does not enforce passwords, ACLs or limits for clients without TLS: these clients have full access\n' +
      '  to require TLS, follow "Change a running cluster to TLS" in cluster/README.md\n',
  );
}

export async function listUsers(context: CommandContext): Promise<void> {
  await printListing(context, {
    rows: await listAll(context, ({ security }) => security.users()),
    columns: [
      { title: 'USER', cell: ({ name }) => name },
      { title: 'MECHANISMS', cell: ({ mechanisms }) => mechanisms.join(', ') },
    ],
    nameOf: ({ name }) => name,
    plain: (user) => user,
    whenEmpty: 'no user has a password; set one with: odradek user set NAME',
  });
  warnIfPlaintext(context);
}

export async function setPassword(
  context: CommandContext,
  user: string,
  { passwordStdin = false }: { readonly passwordStdin?: boolean },
): Promise<void> {
  const typed = passwordStdin ? await context.terminal.readLine('') : undefined;
  if (passwordStdin && typed === undefined) throw usageError('the input contains no password');
  const password = typed?.toString() ?? randomBytes(passwordBytes).toString('base64url');
  const { revision } = await callCluster(context, ({ security }) => security.setPassword(user, password));
  const created = typed === undefined ? { password } : {};
  const shown = typed === undefined ? `password of ${user}: ${password}\n` : `the password of ${user} was set\n`;
  await printDetails(context, {
    name: user,
    plain: { user, ...created, metadataRevision: revision },
    text: () => shown,
  });
  warnIfPlaintext(context);
}

export async function deleteUser(context: CommandContext, user: string): Promise<void> {
  if (user === everyUser) throw usageError('* is not a user', 'delete the ACLs of all users with: odradek acl delete');
  // The command waits until the quorum has a leader. Without a leader, a node could answer with outdated ACLs.
  const deleted = await callCluster(context, ({ security }) => deleteAccess(security, user), { needsLeader: true });
  const { hasPassword, acls, hasLimits } = deleted;
  if (!hasPassword && acls === 0 && !hasLimits)
    throw new CliError({
      exit: 'not-found',
      message: `the user ${user} has no password, no ACLs and no limits`,
      hint: 'to list the users that have a password, run: odradek user list',
    });
  const parts = [...(hasPassword ? ['password'] : []), counted(acls, 'ACL'), ...(hasLimits ? ['limits'] : [])];
  await printDetails(context, {
    name: user,
    plain: { user, ...deleted },
    text: () =>
      `deleted from ${user}: ${parts.join(', ')}\n` +
      `if ${user} also has a certificate or tokens, revoke them: add client/${user} to the file security/revoked on each node\n`,
  });
  warnIfPlaintext(context);
}

interface DeletedAccess {
  readonly hasPassword: boolean;
  /** Number of deleted ACLs. */
  readonly acls: number;
  readonly hasLimits: boolean;
}

/** Deletes the password before the ACLs. Otherwise, the user could still log in after a deny ACL has been deleted. */
async function deleteAccess(security: Admin['security'], user: string): Promise<DeletedAccess> {
  const hasPassword = await security.deletePassword(user).then(
    () => true,
    (error: unknown) => {
      if (error instanceof OdradekError && error.code === 'not-found') return false;
      throw error;
    },
  );
  const acls = (await allOf(security.acls())).filter((acl) => acl.user === user);
  await updateAllAcls(security, 'remove', acls);
  const hasLimits = (await allOf(security.quotas())).some((quota) => quota.user === user);
  if (hasLimits) await security.setQuota({ user, produceBytesPerSecond: undefined, fetchBytesPerSecond: undefined });
  return { hasPassword, acls: acls.length, hasLimits };
}

/**
 * Adds or removes any number of ACLs. The function splits them into several requests if they exceed the cluster's limit
 * for one request.
 */
export async function updateAllAcls(
  security: Admin['security'],
  action: 'add' | 'remove',
  acls: readonly Acl[],
): Promise<void> {
  const { aclsPerCommandMax } = metadataLimits;
  for (let at = 0; at < acls.length; at += aclsPerCommandMax)
    await security.updateAcls({ [action]: acls.slice(at, at + aclsPerCommandMax) });
}

const countMax = 1_000_000;
const rateSetting = byteSize({ about: '', default: '1MiB', min: 1024, max: 1024 ** 4 });

function readRate(option: string, written: string | undefined): number | undefined {
  const rate = written === undefined ? undefined : rateSetting.read(written);
  if (rate === undefined || rate.ok) return rate?.value;
  throw usageError(`${option} is ${written}, which ${rate.problem}`);
}

function readCount(option: string, written: string | undefined): number | undefined {
  const count = written === undefined ? undefined : Number(written);
  if (count === undefined || (Number.isInteger(count) && count >= 1 && count <= countMax)) return count;
  throw usageError(`${option} is ${written}, which is not a whole number from 1 to ${countMax}`);
}

interface LimitOptions {
  readonly produce?: string;
  readonly consume?: string;
  readonly requests?: string;
  readonly connections?: string;
}

export async function limitUser(
  context: CommandContext,
  user: string,
  { produce, consume, requests, connections }: LimitOptions,
): Promise<void> {
  const quota = {
    user,
    produceBytesPerSecond: readRate('--produce', produce),
    fetchBytesPerSecond: readRate('--consume', consume),
    requestsPerSecond: readCount('--requests', requests),
    connectionsMax: readCount('--connections', connections),
  };
  const { revision } = await callCluster(context, ({ security }) => security.setQuota(quota));
  await printDetails(context, {
    name: user,
    plain: { ...quota, metadataRevision: revision },
    text: () =>
      `limits of ${user} on each broker: produce ${produce ?? 'none'}, consume ${consume ?? 'none'}, ` +
      `requests ${requests ?? 'none'}, connections ${connections ?? 'none'}\n`,
  });
  warnIfPlaintext(context);
}

export async function listLimits(context: CommandContext): Promise<void> {
  const rateText = (rate: number | undefined): string => (rate === undefined ? '-' : sizeText(rate));
  await printListing(context, {
    rows: await listAll(context, ({ security }) => security.quotas()),
    columns: [
      { title: 'USER', cell: ({ user }) => user },
      { title: 'PRODUCE/S', align: 'right', cell: ({ produceBytesPerSecond }) => rateText(produceBytesPerSecond) },
      { title: 'CONSUME/S', align: 'right', cell: ({ fetchBytesPerSecond }) => rateText(fetchBytesPerSecond) },
      { title: 'REQUESTS/S', align: 'right', cell: ({ requestsPerSecond }) => String(requestsPerSecond ?? '-') },
      { title: 'CONNECTIONS', align: 'right', cell: ({ connectionsMax }) => String(connectionsMax ?? '-') },
    ],
    nameOf: ({ user }) => user,
    plain: (quota) => quota,
    whenEmpty: 'no user has a limit; set one with: odradek user limit NAME --produce 10MiB',
  });
  warnIfPlaintext(context);
}

const aclColumns: readonly ListColumn<Acl>[] = [
  { title: 'USER', cell: ({ user }) => user },
  { title: 'PERMISSION', cell: ({ permission }) => permission },
  { title: 'OPERATION', cell: ({ operation }) => operation },
  { title: 'RESOURCE', cell: resourceText },
];

export async function listAcls(context: CommandContext): Promise<void> {
  const effect = context.options.tls === undefined ? '' : ', so only administrators can use topics and groups';
  await printListing(context, {
    rows: await listAll(context, ({ security }) => security.acls()),
    columns: aclColumns,
    nameOf: aclKey,
    plain: (acl) => acl,
    whenEmpty: `there are no ACLs${effect}; see: odradek acl allow --help`,
  });
  warnIfPlaintext(context);
}

type AclChange = 'allow' | 'deny' | 'delete';

export async function changeAcls(
  context: CommandContext,
  change: AclChange,
  user: string,
  operations: string,
  resource: string,
): Promise<void> {
  const acls = readAcls(user, operations, resource);
  const ofPermission = (permission: Acl['permission']): readonly Acl[] => acls.map((acl) => ({ ...acl, permission }));
  // When the command adds an allow ACL, it removes the deny ACL for the same operation, and vice versa.
  const [add, remove] =
    change === 'delete'
      ? [[], await findAcls(context, acls)]
      : [ofPermission(change), ofPermission(change === 'allow' ? 'deny' : 'allow')];
  const { revision } = await callCluster(context, ({ security }) => security.updateAcls({ add, remove }));
  const changed = change === 'delete' ? remove : acls;
  const result = { allow: 'allowed', deny: 'denied', delete: 'without an ACL' }[change];
  await printDetails(context, {
    name: user,
    plain: {
      user,
      change,
      operations: changed.map(({ operation }) => operation),
      resource,
      metadataRevision: revision,
    },
    text: () => `${counted(changed.length, 'operation')} of ${user} on ${resource}: ${result}\n`,
  });
  warnIfPlaintext(context);
}

/**
 * Returns the ACLs with the given users, resources and operations. The operation `all` selects ACLs with any operation.
 */
async function findAcls(
  context: CommandContext,
  selected: readonly Omit<Acl, 'permission'>[],
): Promise<readonly Acl[]> {
  const acls = await listAll(context, ({ security }) => security.acls());
  const found = acls.filter((acl) =>
    selected.some(
      ({ user, operation, resource, pattern }) =>
        acl.user === user &&
        acl.resource === resource &&
        acl.pattern === pattern &&
        (operation === 'all' || acl.operation === operation),
    ),
  );
  if (found.length > 0) return found;
  throw new CliError({
    exit: 'not-found',
    message: 'no ACL has this user, operation and resource',
    hint: 'list all ACLs with: odradek acl list',
  });
}

const aclOperations = [
  'all',
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'describe-configs',
  'alter-configs',
] as const satisfies readonly AclOperation[];

function readAcls(user: string, operations: string, written: string): readonly Omit<Acl, 'permission'>[] {
  const [, kind = 'cluster', pattern = '*'] = /^(topic|group|transactional-id):(.+)$/.exec(written) ?? [];
  const resource = kind as Acl['resource'];
  if (resource === 'cluster' && written !== 'cluster')
    throw usageError(
      `the resource is ${JSON.stringify(written)}, which is not topic:NAME, group:NAME, transactional-id:NAME or cluster`,
      "a * at the end of a name stands for any text, for example 'topic:shop-*'",
    );
  return operations.split(',').map((operation) => {
    return { user, operation: readChoice('the operation', operation.trim(), aclOperations), resource, pattern };
  });
}

function resourceText({ resource, pattern }: Acl): string {
  return resource === 'cluster' ? resource : `${resource}:${pattern}`;
}
