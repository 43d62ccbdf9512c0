/**
 * Admin calls for users: their passwords, access rules (ACLs) and quotas.
 */
import * as api from '../../wire/api/security.ts';
import type { ClusterCalls } from '../cluster-calls.ts';
import type { CallOptions } from '../deadline.ts';
import { change, changeOnce, current, list, type ChangeOptions } from './calls.ts';

type Acl = api.ListAclsResponse['acls'][number];
type Quota = api.ListQuotasResponse['quotas'][number];
type Changed = Promise<api.SecurityChanged>;
type PasswordHashes = api.UserWithPassword['passwordHashes'];

interface ListUsersOptions extends CallOptions {
  readonly withPasswordHashes?: boolean;
}

const service = 'odradek.v1.SecurityService';

export class AdminSecurity {
  readonly #caller: ClusterCalls;

  constructor(caller: ClusterCalls) {
    this.#caller = caller;
  }

  /** Returns the users that have a password. Only an administrator can use the option `withPasswordHashes`. */
  users({
    withPasswordHashes = false,
    ...options
  }: ListUsersOptions = {}): AsyncIterableIterator<api.UserWithPassword> {
    const codecs = [api.listUsersRequestCodec, api.listUsersResponseCodec] as const;
    const rows = ({ users }: api.ListUsersResponse): readonly api.UserWithPassword[] => users;
    const request = { ...current, withPasswordHashes };
    const call = { method: `${service}/ListUsers`, request, codecs, purpose: 'list the users', rows };
    return list(this.#caller, call, options);
  }

  /** Sets the password of a user. The nodes close all connections that still use the old password. */
  setPassword(user: string, password: string, options: CallOptions = {}): Changed {
    return this.#setPassword({ user, password, passwordHashes: [] }, options);
  }

  /** Sets the password of a user from password hashes. The method `users` returns the hashes of existing passwords. */
  setPasswordHashes(user: string, passwordHashes: PasswordHashes, options: CallOptions = {}): Changed {
    return this.#setPassword({ user, password: '', passwordHashes }, options);
  }

  #setPassword(request: api.SetPasswordRequest, options: CallOptions): Changed {
    const codecs = [api.setPasswordRequestCodec, api.setPasswordResponseCodec] as const;
    const purpose = `set the password of ${request.user}`;
    const call = { method: `${service}/SetPassword`, request, codecs, purpose };
    return this.#caller.call({ ...call, effect: 'repeatable' }, options);
  }

  deletePassword(user: string, options: CallOptions = {}): Changed {
    const codecs = [api.deletePasswordRequestCodec, api.deletePasswordResponseCodec] as const;
    const purpose = `delete the password of ${user}`;
    return changeOnce(
      this.#caller,
      { method: `${service}/DeletePassword`, request: { user }, codecs, purpose },
      options,
    );
  }

  acls(options: CallOptions = {}): AsyncIterableIterator<Acl> {
    const codecs = [api.listAclsRequestCodec, api.listAclsResponseCodec] as const;
    const rows = ({ acls }: api.ListAclsResponse): readonly Acl[] => acls;
    const call = { method: `${service}/ListAcls`, request: current, codecs, purpose: 'list the ACLs', rows };
    return list(this.#caller, call, options);
  }

  /** Adds the ACLs in `add` and removes the ACLs in `remove`, in one change. */
  updateAcls(
    { add = [], remove = [] }: { readonly add?: readonly Acl[]; readonly remove?: readonly Acl[] },
    { validateOnly = false, ...options }: ChangeOptions = {},
  ): Changed {
    const request = { command: { type: 'update-acls', added: add, removed: remove, validateOnly } } as const;
    const codecs = [api.updateAclsRequestCodec, api.updateAclsResponseCodec] as const;
    return change(
      this.#caller,
      { method: `${service}/UpdateAcls`, request, codecs, purpose: 'change the ACLs' },
      options,
    );
  }

  quotas(options: CallOptions = {}): AsyncIterableIterator<Quota> {
    const codecs = [api.listQuotasRequestCodec, api.listQuotasResponseCodec] as const;
    const rows = ({ quotas }: api.ListQuotasResponse): readonly Quota[] => quotas;
    const call = { method: `${service}/ListQuotas`, request: current, codecs, purpose: 'list the quotas', rows };
    return list(this.#caller, call, options);
  }

  /** Replaces the quota of a user. If `quota` contains no limit, the user has no quota after the call. */
  setQuota(quota: Quota, options: CallOptions = {}): Changed {
    const codecs = [api.setQuotaRequestCodec, api.setQuotaResponseCodec] as const;
    const purpose = `set the quota of ${quota.user}`;
    const call = { method: `${service}/SetQuota`, request: quota, codecs, purpose };
    return this.#caller.call({ ...call, effect: 'repeatable' }, options);
  }
}
