/**
 * Access rules (ACLs), as in Kafka: an ACL allows or denies one operation of a user on a topic, a group or the cluster.
 * An operation is denied unless an ACL allows it. An ACL that denies an operation overrides an ACL that allows it.
 */
import type { OrderedMap } from '../base/ordered-map.ts';

export type AclOperation =
  | 'all'
  | 'read'
  | 'write'
  | 'create'
  | 'delete'
  | 'alter'
  | 'describe'
  | 'describe-configs'
  | 'alter-configs';

export type AclResource = 'topic' | 'group' | 'transactional-id' | 'cluster';

export interface Acl {
  /** The user `*` stands for all users. */
  readonly user: string;
  readonly permission: 'allow' | 'deny';
  readonly operation: AclOperation;
  readonly resource: AclResource;
  /**
   * Name of a topic or a group, or a transactional id. A `*` at the end stands for any text. An ACL for the cluster has
   * the pattern `*`.
   */
  readonly pattern: string;
}

export function aclKey({ user, permission, operation, resource, pattern }: Acl): string {
  return [user, resource, permission, operation, pattern].join(' ');
}

/** Password hashes of RFC 5802. These values alone are not enough to log in. */
export interface ScramCredential {
  readonly user: string;
  readonly mechanism: ScramMechanism;
  readonly salt: Uint8Array;
  readonly iterations: number;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

/** The password hash of a user for one mechanism. */
export type MechanismHash = Omit<ScramCredential, 'user'>;

export type ScramMechanism = 'SCRAM-SHA-256' | 'SCRAM-SHA-512';

/**
 * The key consists of the user name, a space and the mechanism. User names contain no spaces, so two different
 * credentials never have the same key.
 */
export function credentialKey({ user, mechanism }: Pick<ScramCredential, 'user' | 'mechanism'>): string {
  return `${user} ${mechanism}`;
}

/**
 * Limits for the requests of a user. Each broker enforces the limits separately. If a field is undefined, the
 * corresponding limit does not apply.
 */
export interface Quota {
  /** The quota of the user `*` applies to each user that has no quota of its own. */
  readonly user: string;
  readonly produceBytesPerSecond: number | undefined;
  readonly fetchBytesPerSecond: number | undefined;
  /** The quota counts the calls of gRPC clients and the requests of Kafka clients. */
  readonly requestsPerSecond?: number | undefined;
  readonly connectionsMax?: number | undefined;
}

export function isUnlimited(quota: Quota): boolean {
  return Object.entries(quota).every(([name, value]) => name === 'user' || value === undefined);
}

/** Maps each operation to the operations that imply it. For example, an ACL for `read` also allows `describe`. */
const impliedBy: Partial<Record<AclOperation, readonly AclOperation[]>> = {
  describe: ['read', 'write', 'delete', 'alter', 'describe-configs', 'alter-configs'],
  'describe-configs': ['alter-configs'],
};

export interface Access {
  readonly operation: AclOperation;
  readonly resource: AclResource;
  /** A topic name, a group name or a transactional id; empty if the resource is the cluster. */
  readonly name: string;
}

export const everyUser = '*';
/** Value of `Access.name` that stands for all topics or all groups. Only ACLs with the pattern `*` match this value. */
export const everyName = '*';
const decisionsMax = 10_000;
/**
 * Maximum length of a topic or group name in the decision cache. Without this limit, clients could fill the memory with
 * long names.
 */
const rememberedNameLengthMax = 512;

/**
 * Decides whether the ACLs allow an operation. A cache stores each decision, so a repeated check needs only one lookup.
 */
export class AccessRules {
  readonly #byUser = new Map<string, Acl[]>();
  readonly #decisions = new Map<string, boolean>();

  constructor(acls: OrderedMap<string, Acl>) {
    for (const acl of acls.values()) {
      const ofUser = this.#byUser.get(acl.user);
      if (ofUser === undefined) this.#byUser.set(acl.user, [acl]);
      else ofUser.push(acl);
    }
  }

  allows(user: string, access: Access): boolean {
    if (access.name.length > rememberedNameLengthMax) return this.#decide(user, access);
    const key = `${user} ${access.operation} ${access.resource} ${access.name}`;
    const known = this.#decisions.get(key);
    if (known !== undefined) return known;
    const isAllowed = this.#decide(user, access);
    if (this.#decisions.size >= decisionsMax) this.#decisions.clear();
    this.#decisions.set(key, isAllowed);
    return isAllowed;
  }

  /** Returns true if the user can perform the operation on all resources of this type, including future ones. */
  allowsAll(user: string, operation: AclOperation, resource: AclResource): boolean {
    const ofUsers = [...(this.#byUser.get(user) ?? []), ...(this.#byUser.get(everyUser) ?? [])];
    const isDenied = ofUsers.some(
      (acl) => acl.resource === resource && acl.permission === 'deny' && ['all', operation].includes(acl.operation),
    );
    return !isDenied && this.allows(user, { operation, resource, name: everyName });
  }

  #decide(user: string, { operation, resource, name }: Access): boolean {
    const acls = [...(this.#byUser.get(user) ?? []), ...(this.#byUser.get(everyUser) ?? [])].filter(
      (acl) => acl.resource === resource && matches(acl.pattern, name),
    );
    const isOneOf = (operations: readonly AclOperation[], permission: Acl['permission']): boolean =>
      acls.some((acl) => acl.permission === permission && operations.includes(acl.operation));
    return (
      !isOneOf(['all', operation], 'deny') && isOneOf(['all', operation, ...(impliedBy[operation] ?? [])], 'allow')
    );
  }
}

function matches(pattern: string, name: string): boolean {
  return pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}
