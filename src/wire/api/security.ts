/**
 * Messages of `odradek.v1.SecurityService`, which manages the passwords, ACLs and quotas of users.
 */
import type { LogIndex } from '../../base/positions.ts';
import type { Acl, MechanismHash, Quota } from '../../metadata/access.ts';
import type { UpdateAcls } from '../../metadata/commands.ts';
import type { Codec } from '../../ports/codec.ts';
import { messageCodec } from '../fields.ts';
import { odradek } from '../generated/messages.js';
import { aclFromWire, aclToWire, mechanismFrom, quotaFromWire, quotaToWire } from '../internal/access.ts';
import {
  consistencyFromWire,
  consistencyToWire,
  count,
  listRequestCodec,
  pageFromWire,
  pageToWire,
  requestIdFromWire,
  revisionFrom,
  type ListRequest,
} from '../request-fields.ts';

const wire = odradek.v1;

export interface ListAclsResponse {
  readonly acls: readonly Acl[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

interface UpdateAclsRequest {
  readonly command: UpdateAcls;
  readonly requestId: string | undefined;
}

export interface UserWithPassword {
  readonly name: string;
  readonly mechanisms: readonly string[];
  /** Password hashes of the user. The list is filled only if the request asks for them. */
  readonly passwordHashes: readonly MechanismHash[];
}

export interface ListUsersRequest extends ListRequest {
  readonly withPasswordHashes: boolean;
}

export interface ListUsersResponse {
  readonly users: readonly UserWithPassword[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export interface SetPasswordRequest {
  readonly user: string;
  readonly password: string;
  /** Password hashes from a backup. A request contains either a password or password hashes. */
  readonly passwordHashes: readonly MechanismHash[];
}

export interface SecurityChanged {
  readonly revision: LogIndex;
}

export const listAclsRequestCodec = listRequestCodec(wire.ListAclsRequest);

export const listUsersRequestCodec: Codec<ListUsersRequest> = messageCodec(
  wire.ListUsersRequest,
  ({ page, consistency, withPasswordHashes }) => ({
    ...pageToWire(page),
    consistency: consistencyToWire(consistency),
    withPasswordHashes,
  }),
  (message) => ({
    page: pageFromWire(message),
    consistency: consistencyFromWire(message.consistency),
    withPasswordHashes: message.withPasswordHashes,
  }),
);

export const listAclsResponseCodec: Codec<ListAclsResponse> = messageCodec(
  wire.ListAclsResponse,
  ({ acls, nextPageToken, revision }) => ({
    acls: acls.map(aclToWire),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    acls: message.acls.map(aclFromWire),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

export const updateAclsRequestCodec: Codec<UpdateAclsRequest> = messageCodec(
  wire.UpdateAclsRequest,
  ({ command: { added, removed, validateOnly }, requestId }) => ({
    added: added.map(aclToWire),
    removed: removed.map(aclToWire),
    validateOnly,
    requestId: requestId ?? '',
  }),
  ({ added, removed, validateOnly, requestId }) => ({
    command: {
      type: 'update-acls' as const,
      added: added.map(aclFromWire),
      removed: removed.map(aclFromWire),
      validateOnly,
    },
    requestId: requestIdFromWire(requestId),
  }),
);

const noBytes = new Uint8Array(0);

function hashFromWire(message: odradek.v1.PasswordHash.$Properties): MechanismHash {
  const { mechanism, salt, iterations, storedKey, serverKey } = message;
  return {
    mechanism: mechanismFrom(mechanism),
    salt: salt ?? noBytes,
    iterations: count('iterations', iterations),
    storedKey: storedKey ?? noBytes,
    serverKey: serverKey ?? noBytes,
  };
}

export const listUsersResponseCodec: Codec<ListUsersResponse> = messageCodec(
  wire.ListUsersResponse,
  ({ users, nextPageToken, revision }) => ({
    users: users.map(({ name, mechanisms, passwordHashes }) => ({
      name,
      mechanisms: [...mechanisms],
      passwordHashes: [...passwordHashes],
    })),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    users: message.users.map(({ name, mechanisms, passwordHashes }) => ({
      name: name ?? '',
      mechanisms: mechanisms ?? [],
      passwordHashes: (passwordHashes ?? []).map(hashFromWire),
    })),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

/** The codec does not validate the password, because its error message would reveal the password. */
export const setPasswordRequestCodec: Codec<SetPasswordRequest> = messageCodec(
  wire.SetPasswordRequest,
  ({ passwordHashes, ...request }) => ({ ...request, passwordHashes: [...passwordHashes] }),
  ({ user, password, passwordHashes }) => ({ user, password, passwordHashes: passwordHashes.map(hashFromWire) }),
);

export const deletePasswordRequestCodec: Codec<Pick<SetPasswordRequest, 'user'>> = messageCodec(
  wire.DeletePasswordRequest,
  (request) => ({ ...request }),
  ({ user }) => ({ user }),
);

function changedCodec(
  type:
    | typeof wire.UpdateAclsResponse
    | typeof wire.SetPasswordResponse
    | typeof wire.DeletePasswordResponse
    | typeof wire.SetQuotaResponse,
): Codec<SecurityChanged> {
  return messageCodec(
    type,
    ({ revision }) => ({ metadataRevision: revision }),
    (message) => ({ revision: revisionFrom(message) }),
  );
}

export const updateAclsResponseCodec = changedCodec(wire.UpdateAclsResponse);
export const setPasswordResponseCodec = changedCodec(wire.SetPasswordResponse);
export const deletePasswordResponseCodec = changedCodec(wire.DeletePasswordResponse);
export const setQuotaResponseCodec = changedCodec(wire.SetQuotaResponse);

export const listQuotasRequestCodec = listRequestCodec(wire.ListQuotasRequest);

export interface ListQuotasResponse {
  readonly quotas: readonly Quota[];
  readonly nextPageToken: string;
  readonly revision: LogIndex;
}

export const listQuotasResponseCodec: Codec<ListQuotasResponse> = messageCodec(
  wire.ListQuotasResponse,
  ({ quotas, nextPageToken, revision }) => ({
    quotas: quotas.map(quotaToWire),
    nextPageToken,
    metadataRevision: revision,
  }),
  (message) => ({
    quotas: message.quotas.map(quotaFromWire),
    nextPageToken: message.nextPageToken,
    revision: revisionFrom(message),
  }),
);

export const setQuotaRequestCodec: Codec<Quota> = messageCodec(
  wire.SetQuotaRequest,
  (quota) => ({ quota: quotaToWire(quota) }),
  ({ quota }) => quotaFromWire(quota),
);
