/**
 * odradek.v1.SecurityService: manages ACLs, passwords and quotas. Clients can call any node.
 */
import { isUserName } from '../../base/identity.ts';
import { ok, refused, type Result } from '../../base/result.ts';
import { quoted } from '../../base/status.ts';
import type { MechanismHash } from '../../metadata/access.ts';
import type { UpdateCredentials } from '../../metadata/commands.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { PasswordHash } from '../../ports/password-hash.ts';
import {
  deletePasswordRequestCodec,
  deletePasswordResponseCodec,
  listAclsRequestCodec,
  listAclsResponseCodec,
  listQuotasRequestCodec,
  listQuotasResponseCodec,
  listUsersRequestCodec,
  listUsersResponseCodec,
  setPasswordRequestCodec,
  setPasswordResponseCodec,
  setQuotaRequestCodec,
  setQuotaResponseCodec,
  updateAclsRequestCodec,
  updateAclsResponseCodec,
  type SetPasswordRequest,
  type UserWithPassword,
} from '../../wire/api/security.ts';
import type { MetadataClient } from '../metadata/client.ts';
import { checkCommand } from '../metadata/command-access.ts';
import { atField } from '../metadata/problems.ts';
import { updatePaths } from '../metadata/topic-service.ts';
import { pageOfFixed, pageOfNames } from '../server/list-page.ts';
import { unaryMethod } from '../server/methods.ts';
import type { ApiProblem } from '../server/problems.ts';
import type { Service } from '../server/services.ts';
import { hashPassword, saltUser, withSaltUser } from './scram.ts';

export const securityServiceName = 'odradek.v1.SecurityService';

const requestBytesMax = 1024 * 1024;

interface SecurityServiceOptions {
  readonly metadata: MetadataClient;
  /** Hash functions for passwords; undefined in simulations. */
  readonly passwordHash: PasswordHash | undefined;
}

export function securityService({ metadata, passwordHash }: SecurityServiceOptions): Service {
  return {
    name: securityServiceName,
    methods: {
      ListAcls: unaryMethod(listAclsRequestCodec, listAclsResponseCodec, async (context, { page, consistency }) => {
        const image = await metadata.read(context, consistency);
        if (!image.ok) return image;
        const { rows: acls, nextPageToken } = pageOfNames(image.value.acls, page);
        return ok({ acls, nextPageToken, revision: image.value.revision });
      }),
      UpdateAcls: unaryMethod(
        updateAclsRequestCodec,
        updateAclsResponseCodec,
        async (context, request) => {
          const made = await metadata.change(context, 'access-updated', { ...request, paths: updatePaths });
          return made.ok ? ok({ revision: made.value.revision }) : made;
        },
        requestBytesMax,
      ),
      ListUsers: unaryMethod(listUsersRequestCodec, listUsersResponseCodec, async (context, request) => {
        const { page, consistency, withPasswordHashes } = request;
        const { identity } = context;
        if (withPasswordHashes && identity !== undefined && identity.type !== 'admin')
          return refused(onlyForAdministrators);
        const image = await metadata.read(context, consistency);
        if (!image.ok) return image;
        const { rows: users, nextPageToken } = pageOfFixed(usersWithPassword(image.value, withPasswordHashes), page);
        return ok({ users, nextPageToken, revision: image.value.revision });
      }),
      ListQuotas: unaryMethod(listQuotasRequestCodec, listQuotasResponseCodec, async (context, request) => {
        const image = await metadata.read(context, request.consistency);
        if (!image.ok) return image;
        const { rows: quotas, nextPageToken } = pageOfNames(image.value.quotas, request.page);
        return ok({ quotas, nextPageToken, revision: image.value.revision });
      }),
      SetQuota: unaryMethod(setQuotaRequestCodec, setQuotaResponseCodec, async (context, quota) => {
        const change = { command: { type: 'set-quota', quota }, requestId: undefined, paths: updatePaths } as const;
        const made = await metadata.change(context, 'access-updated', change);
        return made.ok ? ok({ revision: made.value.revision }) : made;
      }),
      SetPassword: unaryMethod(setPasswordRequestCodec, setPasswordResponseCodec, async (context, request) => {
        const command = await passwordCommand(request, { metadata, passwordHash });
        if (!command.ok) return command;
        const change = { command: command.value, requestId: undefined, paths: updatePaths };
        const made = await metadata.change(context, 'access-updated', change);
        return made.ok ? ok({ revision: made.value.revision }) : made;
      }),
      DeletePassword: unaryMethod(
        deletePasswordRequestCodec,
        deletePasswordResponseCodec,
        async (context, { user }) => {
          const image = await metadata.read(context, 'linearizable');
          if (!image.ok) return image;
          const removed = [...image.value.credentials.values()].filter((credential) => credential.user === user);
          const command = { type: 'update-credentials', credentials: [], removed } as const;
          const change = { command, requestId: undefined, paths: updatePaths };
          const allowed = checkCommand(context, image.value, command);
          if (!allowed.ok) return allowed;
          if (removed.length === 0) return refused(unknownUser(user));
          const made = await metadata.change(context, 'access-updated', change);
          return made.ok ? ok({ revision: made.value.revision }) : made;
        },
      ),
    },
  };
}

/** Returns the command that sets a new password. The command also removes every hash of the old password. */
async function passwordCommand(
  request: SetPasswordRequest,
  { metadata, passwordHash }: SecurityServiceOptions,
): Promise<Result<UpdateCredentials, ApiProblem>> {
  const problem = findPasswordProblem(request);
  if (problem !== undefined) return refused(problem);
  if (passwordHash === undefined) return refused(noPasswords);
  const known = metadata.find();
  if (!known.ok) return known;
  const { user, passwordHashes } = request;
  const hashes =
    passwordHashes.length > 0
      ? passwordHashes.map((hash) => ({ ...hash, user }))
      : await hashPassword(passwordHash, request);
  const { image } = known.value;
  const removed = [...image.credentials.values()].filter(
    (old) => old.user === user && !hashes.some(({ mechanism }) => mechanism === old.mechanism),
  );
  return ok({ type: 'update-credentials', credentials: withSaltUser(passwordHash, image, hashes), removed });
}

/** Returns the users in the order of their names. */
export function usersWithPassword(
  { credentials }: MetadataImage,
  withPasswordHashes = false,
): readonly UserWithPassword[] {
  const users = new Map<string, MechanismHash[]>();
  for (const { user, ...hash } of credentials.values())
    if (user !== saltUser) users.set(user, [...(users.get(user) ?? []), hash]);
  return Array.from(users, ([name, hashes]) => ({
    name,
    mechanisms: hashes.map(({ mechanism }) => mechanism),
    passwordHashes: withPasswordHashes ? hashes : [],
  })).sort((one, other) => (one.name < other.name ? -1 : 1));
}

const onlyForAdministrators: ApiProblem = {
  error: 'cluster-authorization-failed',
  message: 'only an administrator with a certificate can read password hashes',
};

/** Returns an error if the user name or the password is not valid. The error does not contain the password. */
function findPasswordProblem({ user, password, passwordHashes }: SetPasswordRequest): ApiProblem | undefined {
  if (!isUserName(user))
    return atField(
      'invalid-request',
      'user',
      'a user name must have 1 to 64 characters: letters, digits, ".", "_", "@" or "-"',
    );
  if (passwordHashes.length > 0)
    return password === ''
      ? undefined
      : atField('invalid-request', 'password', 'the password must be empty if the request contains password hashes');
  return /^[\x20-\x7e]{8,256}$/.test(password)
    ? undefined
    : atField('invalid-request', 'password', 'a password must have 8 to 256 printable ASCII characters');
}

export function unknownUser(user: string): ApiProblem {
  return { error: 'not-found', message: `the user ${quoted(user)} has no password; ListUsers lists all users` };
}

const noPasswords: ApiProblem = {
  error: 'not-found',
  message: 'this node cannot hash passwords; call another node of the cluster',
};
